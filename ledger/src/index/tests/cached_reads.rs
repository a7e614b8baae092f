//! Tests that cached blocks, receipts and traces spare work, and are never stale.

use std::cell::Cell;
use std::sync::Arc;

use synod_log::disk::{Choices, Disk, SimDisk};
use synod_types::{Block, Height, TransactionId, UnixMillis};
use synod_vm::Execution;
use synod_vm::tracer::NoTracer;

use super::story::{Machine, Story, people};
use crate::execution::Proposal;
use crate::logs::{FoundLog, LogFilter, LogPlace};
use crate::testing::{account, genesis, key, signed, unsigned};
use crate::{BlockHistory, Bounds, Ledger, MemoryHistory, Options, Reader};

/// A ledger cache whose share for blocks holds a whole story.
const LARGE_CACHE_BYTES: usize = 64 << 20;
const UNLIMITED: Bounds<'_> = Bounds { gas: u64::MAX, memory_bytes: usize::MAX, is_time_up: &|| false };

/// Executes a block's transactions in one pass, which uses no saved progress.
fn executions(story: &Story, block: &Block) -> Vec<(TransactionId, Execution)> {
    let mut all = Vec::new();
    let collect = |id, execution, NoTracer| {
        all.push((id, execution));
        true
    };
    story.ledger.reader().trace_block(block, &UNLIMITED, || NoTracer, collect).unwrap();
    all
}

fn events<H: BlockHistory>(
    reader: &Reader<H>,
    filter: &LogFilter,
    from: Height,
    to: Height,
) -> Vec<FoundLog> {
    let mut found = Vec::new();
    let mut next = Some(LogPlace { height: from, index: 0 });
    while let Some(place) = next {
        let page = reader.logs(filter, place, to, 25).unwrap();
        found.extend(page.logs);
        next = page.next;
    }
    found
}

/// Compares the cached reads at every height with `story`, which also leaves them in the cache.
fn compare_cached_reads(machine: &Machine, story: &Story, choices: &mut Choices) {
    let reader = machine.ledger.reader();
    let oracle = story.ledger.reader();
    let head = reader.head().height();
    for block in &story.blocks {
        let height = block.height();
        let cached = reader.cached_block_at(height).ok().flatten();
        assert_eq!(cached.as_deref(), reader.block_at(height).ok().flatten().as_ref(), "{height}");
        if height <= reader.base() || height > head {
            assert!(reader.cached_block(&block.hash()).unwrap().is_none(), "{height}");
            assert!(reader.cached_receipts(block).unwrap().is_none(), "{height}");
            continue;
        }
        assert_eq!(reader.cached_block(&block.hash()).unwrap().as_deref(), Some(block));
        assert_eq!(reader.header_at(height).unwrap(), Some(block.header));
        assert_eq!(
            *reader.cached_receipts(block).unwrap().unwrap(),
            oracle.receipts(height).unwrap().unwrap()
        );
        let (id, expected) = executions(story, block).swap_remove(choices.below(4) as usize);
        let traced = reader.trace(&id, NoTracer, &UNLIMITED).ok().flatten().map(|traced| traced.execution);
        assert_eq!(traced, (height > reader.state_base()).then_some(expected), "{height}");
    }
    let first = Height(reader.base().0 + 1);
    let to_one_payee =
        vec![vec![], vec![], vec![people().nth(choices.below(8) as usize).unwrap().into_word()]];
    for topics in [Vec::new(), to_one_payee] {
        let filter = LogFilter { addresses: vec![story.contract], topics };
        assert_eq!(events(&reader, &filter, first, head), events(&oracle, &filter, first, head));
    }
}

#[test]
fn cached_reads_match_the_chain_through_reorganisations_snapshots_and_pruning() {
    let stories = [None, Some(33), Some(41), Some(46)].map(|fork| Story::new(48, fork));
    for (seed, cache_bytes) in [(0, LARGE_CACHE_BYTES), (1, LARGE_CACHE_BYTES), (2, 1 << 20)] {
        let mut choices = Choices::new(seed);
        let mut machine = Machine::start_with_cache(&SimDisk::new(seed), None, cache_bytes).unwrap();
        for round in 0..10 {
            let story = &stories[choices.below(4) as usize];
            machine.follow(&story.blocks).unwrap();
            compare_cached_reads(&machine, story, &mut choices);
            // Receipts that were requested for a reverted block must not be served once that block returns.
            for other in stories.iter().flat_map(|other| &other.blocks) {
                machine.ledger.reader().cached_receipts(other).unwrap();
                let found = machine.ledger.reader().cached_block(&other.hash()).unwrap();
                assert!(found.is_none() || story.blocks.contains(other));
            }
            if round == 5 {
                machine.snapshot(story, 32).unwrap();
                machine.prune(28, 31).unwrap();
                assert!(machine.ledger.log().base().is_some(), "a segment was removed");
            }
            let shorter = &story.blocks[40 + choices.below(7) as usize];
            machine.ledger.rewind(&shorter.hash()).unwrap();
            machine.ledger.commit().unwrap();
            compare_cached_reads(&machine, story, &mut choices);
        }
    }
}

#[test]
fn an_old_block_and_its_receipts_are_decoded_once() {
    let story = Story::new(20, None);
    let mut machine = Machine::start_with_cache(&SimDisk::new(0), None, LARGE_CACHE_BYTES).unwrap();
    machine.follow(&story.blocks).unwrap();
    let reader = machine.ledger.reader();
    assert!(reader.recent_block_at(Height(5)).is_none());
    let block = reader.cached_block_at(Height(5)).unwrap().unwrap();
    assert!(Arc::ptr_eq(&block, &reader.cached_block_at(Height(5)).unwrap().unwrap()));
    assert!(Arc::ptr_eq(&block, &reader.cached_block(&block.hash()).unwrap().unwrap()));
    let [first, second] = [(); 2].map(|()| reader.cached_receipts(&block).unwrap().unwrap());
    assert_eq!(first.as_ptr(), second.as_ptr());
}

#[test]
fn damage_to_a_cached_block_is_still_found_on_disk() {
    let story = Story::new(48, None);
    let disk = SimDisk::new(0);
    let mut machine = Machine::start_with_cache(&disk, None, LARGE_CACHE_BYTES).unwrap();
    machine.follow(&story.blocks).unwrap();
    compare_cached_reads(&machine, &story, &mut Choices::new(0));
    let sealed = machine.ledger.log().log().sealed().cloned().unwrap();
    let summary = sealed.summary(sealed.floor().segment).unwrap();
    assert!(sealed.check(&summary).is_ok());

    let blocks = disk.folder("blocks");
    let segment = blocks.list().unwrap().into_iter().filter(|name| name.ends_with(".seg")).min().unwrap();
    let root = story.blocks[1].commitment.state_root;
    let offset =
        blocks.bytes(&segment).unwrap().windows(root.len()).position(|bytes| bytes == root.as_slice());
    assert!(blocks.flip(&segment, offset.unwrap() as u64, 1));
    assert!(sealed.check(&summary).is_err());
    assert!(machine.ledger.reader().block_at(Height(2)).is_err());
}

#[test]
fn clients_that_trace_a_block_in_order_replay_each_transaction_once() {
    const TRANSFERS: usize = 60;
    let mut ledger = Ledger::open(genesis(), MemoryHistory::default(), Options::new([1; 32])).unwrap().0;
    let rules = ledger.rules().clone();
    let transfer = |nonce| signed(&rules, &key(0), unsigned(&rules, key(0).public(), nonce, account(1), 1));
    let proposal = Proposal {
        time: UnixMillis(ledger.head().time().0 + 2_000),
        proposer: account(9),
        fee_recipient: account(9),
        transactions: (0..TRANSFERS as u64).map(transfer).collect(),
    };
    let executed = ledger.extend(proposal).unwrap().executed;
    // The time is checked before each replayed transaction, and at most once in a traced transfer.
    let checks = Cell::new(0);
    let is_time_up = || {
        checks.set(checks.get() + 1);
        false
    };
    let bounds = Bounds { is_time_up: &is_time_up, ..UNLIMITED };
    let trace = |index: usize| {
        ledger.reader().trace(&executed.transactions[index].id, NoTracer, &bounds).unwrap().unwrap();
    };
    for index in 0..TRANSFERS / 2 {
        trace(index + TRANSFERS / 2);
        trace(index);
    }
    assert!((TRANSFERS..3 * TRANSFERS).contains(&checks.get()), "{}", checks.get());
}
