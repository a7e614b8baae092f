//! Tests that the ledger starts with the same contents whatever the index directory holds, and reports what
//! it found (STO-4).

use std::assert_matches;
use std::path::{Path, PathBuf};

use synod_ledger::testing::{account, extend, genesis, log_of};
use synod_ledger::{DiscardNotice, IndexFound, Ledger, MemoryHistory, OpenReport, Options, Progress};
use synod_types::{B256, Block, Genesis, Height};

type Chain = Ledger<MemoryHistory>;

fn start(history: MemoryHistory, index: &Path) -> (Chain, OpenReport) {
    let options =
        Options { layers: 4, checkpoint_every: 3, index: Some(index.to_owned()), ..Options::new([1; 32]) };
    Ledger::open(genesis(), history, options).unwrap()
}

fn folder() -> (tempfile::TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    let index = folder.path().join("index");
    (folder, index)
}

/// A chain of 40 blocks with its index written and closed.
fn build_indexed_chain(index: &Path) -> Vec<Block> {
    let (mut chain, report) = start(MemoryHistory::default(), index);
    assert_eq!(report.index, IndexFound::Empty);
    let blocks = extend(&mut chain, 40, 0);
    check(&chain, &blocks);
    chain.close();
    blocks
}

/// Checks that the ledger ends with `blocks`, has the right state root, and finds every transaction.
fn check(chain: &Chain, blocks: &[Block]) {
    assert_eq!(chain.head().hash, blocks.last().unwrap().hash());
    assert_eq!(chain.recount_root(), chain.head().commitment.state_root);
    let reader = chain.reader();
    let mut paid_by_four = Vec::new();
    for block in blocks {
        for (index, transaction) in (0..).zip(&block.transactions) {
            let rules = chain.rules();
            let checked = transaction.clone().verify(&rules.chain()).unwrap();
            let located = reader.transaction(&checked.id()).unwrap().unwrap();
            assert_eq!((located.height, located.index), (block.height(), index));
            assert_eq!(located.receipt.transaction, checked.id());
            if checked.sender() == account(4) || checked.body().to == Some(account(4)) {
                paid_by_four.push((block.height(), index));
            }
        }
        let receipts = reader.receipts(block.height()).unwrap().unwrap();
        assert_eq!(receipts.len(), block.transactions.len());
        let backwards: Vec<u32> = (0..=receipts.len() as u32).rev().collect();
        let mut some = reader
            .receipts_of(&reader.block_at(block.height()).unwrap().unwrap(), &backwards)
            .unwrap()
            .into_iter();
        assert_eq!(some.next(), Some(None), "there is no receipt behind the last");
        assert!(some.eq(receipts.into_iter().rev().map(Some)));
        assert_eq!(reader.block(&block.hash()).unwrap().as_ref(), Some(block));
    }
    let mut history = Vec::new();
    let mut before = None;
    loop {
        let page = reader.history(&account(4), before, 7).unwrap();
        before = page.last().copied();
        history.extend(page.iter().map(|entry| (entry.height, entry.index)));
        if page.len() < 7 {
            break;
        }
    }
    history.reverse();
    assert_eq!(history, paid_by_four);
}

#[test]
fn a_replay_reports_its_progress_after_each_block() {
    let (_folder, index) = folder();
    let blocks = build_indexed_chain(&index);
    let (sender, receiver) = std::sync::mpsc::sync_channel(100);
    let on_progress = Progress::new(move |reached, last| sender.send((reached.0, last.0)).unwrap());
    let options =
        Options { layers: 4, checkpoint_every: 3, index: Some(index), on_progress, ..Options::new([1; 32]) };
    drop(Ledger::open(genesis(), log_of(&blocks), options).unwrap());
    assert_eq!(receiver.iter().collect::<Vec<_>>(), [(37, 40), (38, 40), (39, 40), (40, 40)]);
}

#[test]
fn sto_4_a_good_index_is_used_and_only_the_rest_is_replayed() {
    let (_folder, index) = folder();
    let blocks = build_indexed_chain(&index);
    let (mut chain, report) = start(log_of(&blocks), &index);
    assert_eq!(report.index, IndexFound::Used { height: Height(36) });
    assert_eq!(report.replayed_from, Height(36));
    check(&chain, &blocks);
    let more = extend(&mut chain, 20, 0);
    check(&chain, &[blocks, more].concat());
}

#[test]
fn sto_4_a_missing_index_is_rebuilt() {
    let (_folder, index) = folder();
    let blocks = build_indexed_chain(&index);
    std::fs::remove_dir_all(&index).unwrap();
    let (chain, report) = start(log_of(&blocks), &index);
    assert_eq!((report.index, report.replayed_from), (IndexFound::Empty, Height(0)));
    check(&chain, &blocks);
}

#[test]
fn sto_4_an_older_index_catches_up() {
    let (_folder, index) = folder();
    let blocks = build_indexed_chain(&index);
    let (mut ahead, _) = start(log_of(&blocks), &index.with_file_name("ahead"));
    let more = extend(&mut ahead, 30, 0);
    let all = [blocks, more].concat();
    let (chain, report) = start(log_of(&all), &index);
    assert_eq!(report.index, IndexFound::Used { height: Height(36) });
    check(&chain, &all);
}

#[test]
fn sto_4_an_index_newer_than_the_log_is_rolled_back() {
    let (_folder, index) = folder();
    let blocks = build_indexed_chain(&index);
    let (chain, report) = start(log_of(&blocks[..20]), &index);
    assert_eq!((report.index, report.replayed_from), (IndexFound::Used { height: Height(20) }, Height(20)));
    check(&chain, &blocks[..20]);
}

/// The other branch has equal payments, so that only the blocks tell the branches apart.
fn start_on_another_branch() -> IndexFound {
    let (_folder, index) = folder();
    let blocks = build_indexed_chain(&index);
    let (mut other, _) = start(log_of(&blocks[..10]), &index.with_file_name("other"));
    let branch = [blocks[..10].to_vec(), extend(&mut other, 35, 1)].concat();
    let (chain, report) = start(log_of(&branch), &index);
    check(&chain, &branch);
    report.index
}

#[test]
fn sto_4_an_index_of_another_branch_is_rolled_back_to_the_fork() {
    assert_eq!(start_on_another_branch(), IndexFound::Used { height: Height(10) });
}

#[test]
fn sto_4_the_mutant_that_skips_the_branch_check_is_detected() {
    let found =
        std::panic::catch_unwind(|| synod_types::mutant::with("sto-4-branch", start_on_another_branch));
    assert_ne!(found.ok(), Some(IndexFound::Used { height: Height(10) }));
}

/// The folder comes from a node of another network, with as many blocks as this one has.
#[test]
fn sto_4_an_index_of_another_network_is_moved_aside() {
    let (_folder, index) = folder();
    let blocks = build_indexed_chain(&index);
    let other = Genesis { salt: B256::repeat_byte(4), ..genesis() };
    let options = Options { index: Some(index.clone()), ..Options::new([1; 32]) };
    let (chain, report) = Ledger::open(other, MemoryHistory::default(), options).unwrap();
    let IndexFound::Rebuilt { reason } = report.index else { panic!("{:?}", report.index) };
    assert!(reason.to_string().contains("another network"), "{reason}");
    assert_eq!((report.height, chain.recount_root()), (Height(0), chain.head().commitment.state_root));
    chain.close();
    // The folder that was moved aside is unchanged. Put back, it serves its own network.
    std::fs::remove_dir_all(&index).unwrap();
    std::fs::rename(index.with_file_name("index.aside"), &index).unwrap();
    let (chain, report) = start(log_of(&blocks), &index);
    assert_eq!(report.index, IndexFound::Used { height: Height(36) });
    check(&chain, &blocks);
}

/// One byte flipped, in many places of sled's file; and the file cut.
#[test]
fn sto_4_a_damaged_index_is_moved_aside_or_does_no_harm() {
    let (kept, index) = folder();
    let blocks = build_indexed_chain(&index);
    let copy = kept.path().join("copy");
    let mut rebuilt = 0;
    for case in 0..24 {
        let damaged = kept.path().join(format!("damaged-{case}"));
        copy_folder(&index, &copy);
        std::fs::rename(&copy, &damaged).unwrap();
        let file = damaged.join("accounts/db");
        let mut bytes = std::fs::read(&file).unwrap();
        // Most of the file is padding, where damage means nothing.
        let used: Vec<usize> = (0..bytes.len()).filter(|&at| bytes[at] != 0).collect();
        let at = used[used.len() * case / 24];
        match case % 3 {
            0 => bytes.truncate(at),
            1 => bytes[at] ^= 0x10,
            _ => bytes[at..].iter_mut().take(64).for_each(|byte| *byte = 0xa5),
        }
        std::fs::write(&file, bytes).unwrap();
        let (chain, report) = start(log_of(&blocks), &damaged);
        rebuilt += u32::from(report.replayed_from < Height(36));
        assert_eq!(chain.head().hash, blocks.last().unwrap().hash());
        assert_eq!(chain.recount_root(), chain.head().commitment.state_root);
    }
    assert!(rebuilt >= 4, "some damage was met: {rebuilt}");
}

#[test]
fn a_directory_without_a_valid_index_is_rebuilt() {
    let (_folder, index) = folder();
    std::fs::create_dir_all(index.join("accounts")).unwrap();
    std::fs::write(index.join("accounts/conf"), b"not sled's").unwrap();
    std::fs::write(index.join("accounts/db"), [7; 5000]).unwrap();
    let (mut chain, report) = start(MemoryHistory::default(), &index);
    assert_matches!(report.index, IndexFound::Rebuilt { .. }, "{report:?}");
    let blocks = extend(&mut chain, 12, 0);
    check(&chain, &blocks);
}

#[test]
fn damage_is_reported_before_the_rebuild_begins() {
    let (_folder, index) = folder();
    let blocks = build_indexed_chain(&index);
    std::fs::write(index.join("accounts.failed"), "a wrong checksum").unwrap();
    let (sender, events) = std::sync::mpsc::sync_channel(100);
    let progress_sender = sender.clone();
    let options = Options {
        index: Some(index),
        on_discard: DiscardNotice::new(move |reason| sender.send(reason.to_string()).unwrap()),
        on_progress: Progress::new(move |reached, _| {
            progress_sender.send(format!("block {reached}")).unwrap();
        }),
        ..Options::new([1; 32])
    };
    drop(Ledger::open(genesis(), log_of(&blocks), options).unwrap());
    let events: Vec<String> = events.try_iter().collect();
    assert!(events[0].contains("a wrong checksum"), "{events:?}");
    assert_eq!(events[1], "block 1");
}

/// POW-14: a rewind deeper than the window and the checkpoint.
#[test]
fn pow_14_a_rewind_below_the_checkpoint_rolls_the_index_back() {
    let (_folder, index) = folder();
    let (mut chain, _) = start(MemoryHistory::default(), &index);
    let blocks = extend(&mut chain, 40, 0);
    let rewound = chain.rewind(&blocks[9].hash()).unwrap();
    assert!(rewound.replayed);
    assert_eq!(rewound.blocks.len(), 30);
    check(&chain, &blocks[..10]);
    let branch = [blocks[..10].to_vec(), extend(&mut chain, 50, 1)].concat();
    check(&chain, &branch);
    chain.close();
    let (chain, report) = start(log_of(&branch), &index);
    assert_matches!(report.index, IndexFound::Used { .. }, "{report:?}");
    check(&chain, &branch);
}

/// A rewind deeper than the window, but not below the checkpoint: the replay starts from the checkpoint's state.
#[test]
fn pow_9_a_rewind_to_the_checkpoint_replays_from_it_and_keeps_the_index() {
    let (_folder, index) = folder();
    let mut blocks = build_indexed_chain(&index);
    let (mut chain, report) = start(log_of(&blocks), &index);
    let checkpoint = report.replayed_from;
    // Two more blocks leave the window, which is one too few for another checkpoint.
    blocks.extend(extend(&mut chain, 2, 0));
    let to = checkpoint.0 as usize + 1;
    let rewound = chain.rewind(&blocks[to - 1].hash()).unwrap();
    assert_eq!((rewound.replayed, rewound.replayed_from), (true, checkpoint));
    check(&chain, &blocks[..to]);
    let branch = [blocks[..to].to_vec(), extend(&mut chain, 20, 1)].concat();
    check(&chain, &branch);
    chain.close();
    let (chain, report) = start(log_of(&branch), &index);
    assert_matches!(report.index, IndexFound::Used { .. }, "{report:?}");
    check(&chain, &branch);
}

/// STO-5: a process whose index failed leaves a note, and the next start rebuilds the index.
#[test]
fn sto_5_an_index_that_failed_is_rebuilt_at_the_next_start() {
    let (folder, index) = folder();
    let blocks = build_indexed_chain(&index);
    std::fs::write(folder.path().join("index.failed"), "the index failed (the disk)").unwrap();
    let (chain, report) = start(log_of(&blocks), &index);
    let IndexFound::Rebuilt { reason } = report.index else { panic!("{:?}", report.index) };
    assert!(reason.to_string().contains("the disk"), "{reason}");
    assert_eq!(report.replayed_from, Height(0));
    check(&chain, &blocks);
    chain.close();
    let (_, report) = start(log_of(&blocks), &index);
    assert_matches!(report.index, IndexFound::Used { .. }, "{report:?}");
}

/// Rewinds three blocks, within the window, and continues on another branch.
fn reorganise() {
    let (_folder, index) = folder();
    let (mut chain, _) = start(MemoryHistory::default(), &index);
    let blocks = extend(&mut chain, 12, 0);
    let rewound = chain.rewind(&blocks[8].hash()).unwrap();
    assert!(!rewound.replayed);
    assert_eq!(chain.recount_root(), chain.head().commitment.state_root);
    let branch = [blocks[..9].to_vec(), extend(&mut chain, 5, 1)].concat();
    check(&chain, &branch);
}

#[test]
fn pow_9_the_mutant_that_drops_layers_out_of_order_is_detected() {
    reorganise();
    let died = std::panic::catch_unwind(|| synod_types::mutant::with("pow-9-layer-order", reorganise));
    assert!(died.is_err());
}

fn copy_folder(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_folder(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}
