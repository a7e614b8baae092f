//! Tests that a ledger with a tiny cache on a faulty simulated disk returns the same results as a ledger that
//! keeps everything in memory.

mod cached_reads;
mod closing;
mod faults;
mod hostile;
mod receipts;
mod story;
mod used_nonces;

use std::assert_matches;

use synod_log::disk::{Disk, SimDisk};
use synod_types::{Height, U256, UnixMillis};

use self::story::{Machine, Story, people};
use crate::account_history::{MovementKind, MovementPlace, Movements};
use crate::execution::Proposal;
use crate::logs::{LogFilter, LogPlace};
use crate::state::{Record, StateRead};
use crate::testing::{account, genesis, key, log_of, signed, unsigned};
use crate::{IndexFound, Ledger, MemoryHistory, NoState, Options, RewindError};

#[test]
fn indexed_states_receipts_and_histories_match_an_in_memory_ledger() {
    let story = Story::new(90, None);
    let disk = SimDisk::new(0);
    let mut machine = Machine::start(&disk).unwrap();
    for upto in [2, 17, 50, 90] {
        machine.follow(&story.blocks[..upto]).unwrap();
        machine.compare(&story);
        drop(machine);
        machine = Machine::start(&disk).unwrap();
        machine.compare(&story);
    }
    assert_eq!(machine.report.replayed_from, Height(87));
    assert!(!machine.ledger.state.cache().is_complete(), "the state does not fit into the cache");
    let tables = disk.folder("index").folder("past").list().unwrap();
    assert!(tables.len() <= 16, "44 checkpoints of two tables were merged: {tables:?}");
}

#[test]
fn the_last_active_block_is_found_behind_empty_blocks_after_restarts_and_rewinds() {
    let chain_with = |active: &[u64]| {
        let mut ledger = Ledger::open(genesis(), MemoryHistory::default(), Options::new([1; 32])).unwrap().0;
        let rules = ledger.rules().clone();
        let block_at = |height| {
            let nonce = active.iter().position(|active| *active == height);
            let payment = |nonce| {
                signed(&rules, &key(0), unsigned(&rules, key(0).public(), nonce as u64, account(1), 1))
            };
            let proposal = Proposal {
                time: UnixMillis(ledger.head().time().0 + 2_000),
                proposer: account(9),
                fee_recipient: account(9),
                transactions: nonce.map(payment).into_iter().collect(),
            };
            let block = ledger.build(proposal, 0).block;
            ledger.append(&block, &()).unwrap();
            block
        };
        (1..=70).map(block_at).collect::<Vec<_>>()
    };
    let check = |machine: &Machine, active: &[u64]| {
        for to in 0..75 {
            let expected = active.iter().copied().rfind(|height| *height <= to).map(Height);
            assert_eq!(machine.ledger.reader().last_active_block(Height(to)).unwrap(), expected, "{to}");
        }
    };
    let disk = SimDisk::new(0);
    for active in [&[2, 3, 17, 40, 41, 69][..], &[2, 3, 17, 20]] {
        let mut machine = Machine::start(&disk).unwrap();
        machine.follow(&chain_with(active)).unwrap();
        check(&machine, active);
        drop(machine);
        check(&Machine::start(&disk).unwrap(), active);
    }
}

/// Over random chains with rewards, tips, failed calls, contracts that pay, and money that is burnt.
#[test]
fn an_accounts_history_sums_to_its_balance() {
    let story = Story::new(70, None);
    let mut machine = Machine::start(&SimDisk::new(0)).unwrap();
    machine.follow(&story.blocks).unwrap();
    let reader = machine.ledger.reader();
    let mut kinds = Vec::new();
    let entries = reader.view().entries();
    let created = story.ledger.reader().recent_blocks().into_iter().flat_map(|block| block.receipts.clone());
    for who in people()
        .chain(created.filter_map(|receipt| receipt.created))
        .chain(entries.accounts.iter().map(|(address, _)| *address))
    {
        let wanted = Movements { transactions: true, money: true, tokens: false };
        let mut gained = U256::ZERO;
        let mut lost = U256::ZERO;
        for mut movement in
            reader.movements(&who, wanted, MovementPlace::end_of(Height(70)), usize::MAX).unwrap()
        {
            if movement.kind == MovementKind::Transaction {
                let height = movement.place.height.0 as usize;
                let index = movement.place.index as usize;
                let transaction = &story.blocks[height - 1].transactions[index];
                let receipt = &reader.receipts(movement.place.height).unwrap().unwrap()[index];
                movement.from = Some(transaction.sender());
                movement.to = transaction.body().to;
                movement.value = if receipt.succeeded { transaction.body().value } else { U256::ZERO };
                lost += U256::from(
                    u128::from(movement.from == Some(who))
                        * u128::from(receipt.gas_used.0)
                        * receipt.effective_fee,
                );
            }
            gained += if movement.to == Some(who) { movement.value } else { U256::ZERO };
            lost += if movement.from == Some(who) { movement.value } else { U256::ZERO };
            kinds.push((movement.kind, movement.to.is_some()));
        }
        let immature = entries.records.iter().filter_map(|(_, record)| match record {
            Record::Reward(reward) if reward.recipient == who => Some(reward.amount),
            _ => None,
        });
        assert_eq!(gained - lost, reader.view().account(&who).balance + immature.sum::<U256>(), "{who}");
    }
    use MovementKind::{Contract, Genesis, Reward, Tips};
    for kind in [(Contract, true), (Contract, false), (Genesis, true), (Reward, true), (Tips, true)] {
        assert!(kinds.contains(&kind), "{kind:?}");
    }
}

#[test]
fn tokens_are_found_by_holder_and_events_by_contract() {
    let story = Story::new(40, None);
    let mut machine = Machine::start(&SimDisk::new(0)).unwrap();
    machine.follow(&story.blocks).unwrap();
    let reader = machine.ledger.reader();
    let from = LogPlace { height: Height(0), index: 0 };
    let filter = LogFilter { addresses: vec![story.contract], topics: Vec::new() };
    let events = reader.logs(&filter, from, Height(40), 10_000).unwrap().logs;
    assert_eq!(events, story.ledger.reader().logs(&filter, from, Height(40), 10_000).unwrap().logs);
    let of_two = events.iter().filter(|event| event.log.topics[1..].contains(&account(2).into_word()));
    let expected: Vec<_> =
        of_two.rev().map(|event| (event.place.height, U256::from_be_slice(&event.log.data))).collect();
    let wanted = Movements { transactions: false, money: false, tokens: true };
    let found = reader.movements(&account(2), wanted, MovementPlace::end_of(Height(40)), usize::MAX).unwrap();
    assert!(
        found.len() > 5
            && found.iter().all(
                |movement| (movement.kind, movement.token) == (MovementKind::Token, Some(story.contract))
            )
    );
    assert_eq!(
        found.iter().map(|movement| (movement.place.height, movement.value)).collect::<Vec<_>>(),
        expected
    );
}

/// POW-14: the earlier values take the accounts back. The other branch deploys the same code again.
#[test]
fn pow_14_a_deep_rewind_replays_nothing() {
    let first = Story::new(60, None);
    let disk = SimDisk::new(0);
    for fork in [58, 41, 0] {
        let other = Story::new(70, Some(fork));
        let mut machine = Machine::start(&disk).unwrap();
        machine.follow(&first.blocks).unwrap();
        let to = machine.ledger.reader().header_at(Height(fork)).unwrap().unwrap().hash();
        assert_eq!(machine.ledger.rewind(&to).unwrap().replayed_from, Height(fork));
        machine.follow(&other.blocks).unwrap();
        drop(machine);
        Machine::start(&disk).unwrap().compare(&other);
    }
}

#[test]
fn code_of_an_undone_block_is_stored_when_another_block_deploys_it() {
    let first = Story::new(2, None);
    let other = Story::new(20, Some(0));
    let disk = SimDisk::new(0);
    let mut machine = Machine::start(&disk).unwrap();
    machine.follow(&first.blocks).unwrap();
    machine.follow(&other.blocks).unwrap();
    drop(machine);
    let view = Machine::start(&disk).unwrap().ledger.view();
    assert!(view.code(&view.account(&other.contract).code_hash.unwrap()).is_some());
}

#[test]
fn a_lost_account_database_is_restored_from_a_snapshot_and_history_tables_are_kept() {
    let story = Story::new(50, None);
    let disk = SimDisk::new(0);
    let mut machine = Machine::start(&disk).unwrap();
    machine.follow(&story.blocks).unwrap();
    machine.snapshot(&story, 40).unwrap();
    drop(machine);
    disk.folder("index").folder("accounts").remove("batches").unwrap();
    let machine = Machine::start(&disk).unwrap();
    assert_eq!((machine.report.replayed_from, &machine.report.index), (Height(40), &IndexFound::Empty));
    assert_eq!(machine.ledger.reader().state_base(), Height(0));
    machine.compare(&story);
}

/// With a longer window than before, a rewind would not reach the tables.
#[test]
fn sto_4_no_table_reaches_above_the_checkpoint() {
    let story = Story::new(20, None);
    let folder = tempfile::tempdir().unwrap();
    let open = |layers| {
        let options = Options { layers, index: Some(folder.path().join("index")), ..Options::new([1; 32]) };
        Ledger::open(genesis(), log_of(&story.blocks), options).unwrap().0
    };
    open(2).close();
    std::fs::remove_dir_all(folder.path().join("index/accounts")).unwrap();
    assert_eq!(open(30).index.as_ref().unwrap().height(), Height(0));
}

#[test]
fn a_table_merge_without_enough_disk_space_writes_nothing() {
    use super::sorted_tables::{Compaction, SortedTables};
    let disk = SimDisk::new(0);
    let set =
        SortedTables::open("state", std::sync::Arc::new(super::files::On(disk.clone())), Default::default())
            .unwrap();
    (0..3).for_each(|height| set.add(height, height, std::iter::empty()).unwrap());
    let writes = disk.writes();
    let Ok(Compaction::NoRoom(bytes)) = set.merge_step(&|| 0) else { panic!("it does not wait") };
    assert_eq!(disk.writes(), writes);
    set.merge_step(&|| bytes).unwrap();
    assert_eq!(set.parts().len(), 1);
}

#[test]
fn pruned_heights_are_reported_as_pruned_and_cannot_be_rewound_to() {
    let story = Story::new(60, None);
    let disk = SimDisk::new(0);
    let mut machine = Machine::start(&disk).unwrap();
    machine.follow(&story.blocks).unwrap();
    machine.snapshot(&story, 50).unwrap();
    machine.prune(30, 40).unwrap();
    for _ in 0..2 {
        let reader = machine.ledger.reader();
        assert_eq!((reader.base(), reader.state_base()), (Height(30), Height(40)));
        let pruned = NoState::Pruned { asked: Height(39), oldest: Height(40), head: Height(60) };
        assert_eq!(reader.view_at(Height(39)).unwrap_err(), pruned);
        assert_eq!(
            (reader.block(&story.blocks[29].hash()).unwrap(), reader.receipts(Height(30)).unwrap()),
            (None, None)
        );
        machine.compare(&story);
        drop((machine, reader));
        machine = Machine::start(&disk).unwrap();
    }
    for height in [10, 35] {
        assert_matches!(machine.ledger.rewind(&story.blocks[height].hash()), Err(RewindError::BelowKept));
    }
    machine.compare(&story);
}

/// The slopes: by bytes and counts, so that a busy machine does not matter.
#[test]
fn memory_startup_work_and_pruned_disk_usage_do_not_grow_with_the_chain() {
    let story = Story::new(400, None);
    let disk = SimDisk::new(0);
    let size = |folder: SimDisk| {
        folder.list().unwrap().iter().map(|name| folder.bytes(name).unwrap().len()).sum::<usize>()
    };
    let mut figures = Vec::new();
    for upto in (40..=400).step_by(40) {
        let mut machine = Machine::start(&disk).unwrap();
        let frames = machine.frames_read;
        let replayed = machine.report.height.0 - machine.report.replayed_from.0;
        machine.follow(&story.blocks[..upto]).unwrap();
        machine.snapshot(&story, upto as u64 - 5).unwrap();
        machine.prune(upto as u64 - 30, upto as u64 - 30).unwrap();
        let segments =
            disk.folder("blocks").list().unwrap().iter().filter(|name| name.ends_with(".seg")).count();
        figures.push([
            frames,
            replayed,
            machine.ledger.tree.lock().trie.len() as u64,
            segments as u64,
            size(disk.folder("index").folder("past")) as u64,
        ]);
    }
    assert!(story.ledger.view().entries().accounts.len() > 500);
    for (at, name) in ["frames read", "blocks replayed", "leaves in memory", "segments", "bytes of tables"]
        .iter()
        .enumerate()
    {
        let most = |some: &[[u64; 5]]| some.iter().map(|figures| figures[at]).max().unwrap();
        assert!(most(&figures[5..]) <= most(&figures[..5]) * 3 / 2, "{name}: {figures:?}");
    }
}

/// STO-6: one thread appends, with checkpoints, merges and evictions. Another one reads old and new states all the time.
#[test]
fn sto_6_readers_see_whole_states_while_one_thread_writes() {
    let story = Story::new(80, None);
    let folder = tempfile::tempdir().unwrap();
    let mut machine = Machine::start_with(&SimDisk::new(0), Some(folder.path().join("index"))).unwrap();
    let reader = machine.ledger.reader();
    let oracle = story.ledger.reader();
    std::thread::scope(|scope| {
        let writing = scope.spawn(|| machine.follow(&story.blocks).unwrap());
        loop {
            let is_last = writing.is_finished();
            let head = reader.head().height().0;
            for height in [head, head / 2, head.saturating_sub(4)].map(Height) {
                let view = reader.view_at(height).unwrap();
                let expected = oracle.view_at(height).unwrap();
                assert!(people().all(|who| view.account(&who) == expected.account(&who)), "{height}");
                assert_eq!(view.entries().records, expected.entries().records);
            }
            if is_last {
                break;
            }
        }
    });
}

#[test]
fn a_payer_guessed_by_an_earlier_release_is_omitted_from_the_history() {
    use super::keys::{MONEY, place_bytes, read_movement};
    use crate::compact::put_number;
    let place = MovementPlace { height: Height(5), index: 0, part: 1 };
    let key = [&[MONEY], account(1).as_slice(), &place_bytes(place)].concat();
    let sides = |kind: u8, mark: u8| {
        let mut value = [&[kind, mark], account(2).as_slice(), &[1, 0]].concat();
        put_number(&mut value, U256::from(7));
        read_movement(&key, &value)
            .map(|movement| (movement.from, movement.to, movement.value.to::<u8>()))
            .unwrap()
    };
    let by_code = 0;
    let token = 4;
    assert_eq!(sides(by_code, 2), (None, Some(account(1)), 7));
    assert_eq!([sides(by_code, 3), sides(token, 2)], [(Some(account(2)), Some(account(1)), 7); 2]);
}
