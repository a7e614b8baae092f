//! Races prefetches against blocks, checkpoints, evictions, rewinds and pack cleaning. The oracle is a ledger
//! that has its whole state in memory.

#![allow(clippy::unwrap_used)]

use std::panic::{AssertUnwindSafe, catch_unwind};

use synod_types::address::address_of;
use synod_types::amount::SYN;
use synod_types::transaction::{AccessListItem, SignedNative};
use synod_types::{
    B256, Genesis, Height, NativeTransaction, PublicKey, Signature, Transaction, U256, UnixMillis, mutant,
};

use super::queue::HINT_WEIGHT_LIMIT;
use super::workers::perform;
use super::*;
use crate::disk::{Choices, SimDisk};
use crate::execution::Proposal;
use crate::state::StateRead;
use crate::state::item::keys_of;
use crate::testing::{genesis, unsigned};
use crate::trie::cold::{ColdPart, Subtrees};
use crate::{Ledger, MemoryHistory, Options, SimulatedIndex};

/// The number of funded accounts. Payments also create half as many again.
const ACCOUNTS: u64 = 600;

fn public(number: u64) -> PublicKey {
    PublicKey(U256::from(number).to_be_bytes())
}

fn address(number: u64) -> Address {
    address_of(&public(number))
}

/// Returns options under which checkpoints and evictions happen every few blocks.
fn tight_options() -> Options {
    Options { layers: 2, checkpoint_every: 1, cache_bytes: 100_000, ..Options::new([1; 32]) }
}

fn simulated(options: Options) -> Options {
    Options { simulated: Some(SimulatedIndex(SimDisk::new(0))), ..options }
}

/// Returns a prefetcher whose hints stay in its queue.
fn without_workers() -> Prefetcher {
    let prefetcher = Prefetcher::default();
    prefetcher.0.open();
    prefetcher
}

/// The ledger under test and its oracle, which follow the same random chain.
struct Pair {
    ledger: Ledger<MemoryHistory>,
    oracle: Ledger<MemoryHistory>,
    choices: Choices,
    shallow_rewinds: u32,
    deep_rewinds: u32,
}

impl Pair {
    fn open(options: Options, seed: u64) -> Self {
        let alloc = (0..ACCOUNTS).map(|number| (address(number), U256::from(SYN))).collect();
        let genesis = Genesis { alloc, ..genesis() };
        let open = |options| Ledger::open(genesis.clone(), MemoryHistory::default(), options).unwrap().0;
        let oracle = open(Options { threads: 1, ..Options::new([1; 32]) });
        Self {
            ledger: open(options),
            oracle,
            choices: Choices::new(seed),
            shallow_rewinds: 0,
            deep_rewinds: 0,
        }
    }

    fn payment(&mut self, access_list: Vec<AccessListItem>) -> VerifiedTransaction {
        let from = self.choices.below(ACCOUNTS);
        let to = address(self.choices.below(ACCOUNTS * 3 / 2));
        let nonce = self.oracle.view().account(&address(from)).nonce;
        let rules = self.oracle.rules();
        let transaction = NativeTransaction { access_list, ..unsigned(rules, public(from), nonce, to, 1) };
        let signed = SignedNative { transaction, signature: Signature([0; 64]) };
        Transaction::Native(signed).accepted_before(rules.genesis)
    }

    fn payments(&mut self, count: u64) -> Vec<VerifiedTransaction> {
        (0..count).map(|_| self.payment(Vec::new())).collect()
    }

    fn proposal(&self, transactions: Vec<VerifiedTransaction>) -> Proposal {
        let time = UnixMillis(self.oracle.head().time().0 + 2_000);
        Proposal { time, proposer: address(0), fee_recipient: address(0), transactions }
    }

    /// Appends `transactions`, builds a template from them, or rewinds. Then compares the two ledgers.
    fn step(&mut self, transactions: Vec<VerifiedTransaction>) {
        let proposal = self.proposal(transactions);
        match self.choices.below(20) {
            0 => self.rewind(5),
            1 | 2 => self.rewind(1),
            3 => {
                assert_eq!(
                    self.ledger.build(proposal.clone(), 0).block,
                    self.oracle.build(proposal, 0).block
                );
            }
            _ => {
                self.ledger.extend(proposal.clone()).unwrap();
                self.oracle.extend(proposal).unwrap();
            }
        }
        let witness = address(self.choices.below(ACCOUNTS));
        assert_eq!(self.ledger.proof(&witness), self.oracle.proof(&witness));
    }

    fn rewind(&mut self, blocks: u64) {
        let height = Height(self.oracle.head().height().0.saturating_sub(blocks));
        let hash = self.oracle.reader().header_at(height).unwrap().unwrap().hash();
        self.oracle.rewind(&hash).unwrap();
        if self.ledger.rewind(&hash).unwrap().replayed {
            self.deep_rewinds += 1;
        } else {
            self.shallow_rewinds += 1;
        }
    }

    /// Compares every account, and checks that the run included everything that a prefetch can race.
    fn finish(&self) {
        for account in (0..ACCOUNTS * 3 / 2).map(address) {
            assert_eq!(self.ledger.proof(&account), self.oracle.proof(&account));
        }
        assert_eq!(self.ledger.index_failure(), None);
        assert!(self.shallow_rewinds > 0 && self.deep_rewinds > 0);
        assert!(self.ledger.state.cache().stored().unwrap().has_cleaned_packs());
    }

    /// Performs the queued hints on this thread.
    fn perform_hints(&self, prefetcher: &Prefetcher) {
        while let Some(work) = prefetcher.0.take_hint() {
            prefetcher.0.push_parts(perform(work, &self.ledger.tree), None);
        }
    }

    /// Returns how many of `names` lack their value in memory, and how many lack their path.
    fn missing(&self, names: &[Name]) -> (usize, usize) {
        let mut uncached = names.to_vec();
        self.ledger.state.cache().retain_missing(&mut uncached);
        (uncached.len(), self.ledger.tree.lock().trie.gaps(&keys_of(names)).len())
    }
}

/// Plays a worker that finds its gaps, and is then suspended for up to 40 steps before it reads them.
fn race_suspended_prefetches() {
    let mut pair = Pair::open(simulated(tight_options()), 1);
    let mut suspended = Vec::new();
    for now in 0..300 {
        let count = 1 + pair.choices.below(4);
        let transactions = pair.payments(count);
        let keys: Vec<_> = transactions.iter().map(|one| Name::Account(one.sender()).key()).collect();
        let mut tree = pair.ledger.tree.lock();
        suspended.push((now + pair.choices.below(40), tree.trie.gaps(&keys), tree.cache.stored().unwrap()));
        for (_, gaps, stored) in suspended.extract_if(.., |(due, ..)| *due == now) {
            tree.trie.graft(&Subtrees::load(gaps, &*stored));
        }
        drop(tree);
        pair.step(transactions);
    }
    pair.finish();
}

#[test]
fn a_suspended_prefetch_changes_no_block_and_no_proof() {
    race_suspended_prefetches();
}

#[test]
fn the_mutant_that_attaches_a_stale_subtree_dies() {
    assert!(catch_unwind(|| mutant::with("prefetch-stale-subtree", race_suspended_prefetches)).is_err());
}

#[test]
fn workers_that_race_the_ledger_change_no_block_and_no_proof() {
    let seeds = std::env::var("SYNOD_STORE_SEEDS").map_or(2, |text| text.parse().unwrap());
    for (seed, threads) in synod_hostile::seed_range(seeds).zip([1, 16].into_iter().cycle()) {
        let folder = tempfile::tempdir().unwrap();
        let index = Some(folder.path().join("index"));
        let mut pair = Pair::open(Options { index, threads, ..tight_options() }, seed);
        let prefetcher = pair.ledger.reader().prefetcher();
        assert!(prefetcher.0.is_open());
        for step in 0..1_200 {
            // A few seeds need more steps to include both kinds of rewind.
            if step >= 120 && pair.shallow_rewinds > 0 && pair.deep_rewinds > 0 {
                break;
            }
            let count = 1 + pair.choices.below(10);
            let transactions = pair.payments(count);
            prefetcher.hint(&transactions);
            prefetcher.hint(&pair.payments(4));
            pair.step(transactions);
        }
        pair.finish();
    }
}

#[test]
fn a_hint_loads_the_sender_the_recipient_and_the_access_list() {
    for is_block in [false, true] {
        let mut pair = Pair::open(simulated(tight_options()), 0);
        let slots: Vec<_> = (0..8).map(B256::repeat_byte).collect();
        let payment = pair.payment(vec![AccessListItem { address: address(7), slots: slots.clone() }]);
        let mut names =
            [payment.sender(), payment.body().to.unwrap(), address(7)].map(Name::Account).to_vec();
        names.push(Name::Record(RecordKey::Slot(address(7), slots[5])));
        assert_eq!(pair.missing(&names), (4, 4));
        let prefetcher = without_workers();
        if is_block {
            let mut block = pair.oracle.beginning.block().clone();
            block.transactions.push(payment.into_transaction());
            prefetcher.hint_block(&vec![0xff; 2_000].into());
            prefetcher.hint_block(&block.to_bytes().into());
        } else {
            prefetcher.hint([&payment]);
        }
        pair.perform_hints(&prefetcher);
        assert_eq!(pair.missing(&names), (0, 0));
    }
}

#[test]
fn a_lone_payment_wakes_no_worker() {
    let prefetcher = without_workers();
    prefetcher.hint(&Pair::open(tight_options(), 0).payments(1));
    assert!(prefetcher.0.take_hint().is_none());
}

#[test]
fn workers_run_only_from_the_first_eviction_until_the_ledger_closes() {
    let folder = tempfile::tempdir().unwrap();
    let index = Some(folder.path().join("index"));
    let mut pair = Pair::open(Options { index, ..Options::new([1; 32]) }, 0);
    let prefetcher = pair.ledger.reader().prefetcher();
    let transactions = pair.payments(10);
    prefetcher.hint(&transactions);
    pair.ledger.extend(pair.proposal(transactions)).unwrap();
    assert!(!prefetcher.0.is_open() && prefetcher.0.take_hint().is_none());
    pair.ledger.tree.lock().trie.evict(1);
    pair.ledger.extend(pair.proposal(Vec::new())).unwrap();
    assert!(prefetcher.0.is_open());
    pair.ledger.close();
    assert!(!prefetcher.0.is_open());
}

#[test]
fn a_flood_of_hints_is_cut_to_the_limits_of_the_queue() {
    let slots = vec![B256::ZERO; 2 * NAME_LIMIT];
    let payment = Pair::open(tight_options(), 0).payment(vec![AccessListItem { address: address(1), slots }]);
    let prefetcher = without_workers();
    for _ in 0..10 {
        prefetcher.hint([&payment]);
    }
    let weights: Vec<_> = std::iter::from_fn(|| prefetcher.0.take_hint()).map(|work| work.weight()).collect();
    assert_eq!(weights, [NAME_LIMIT; HINT_WEIGHT_LIMIT / NAME_LIMIT]);
}

#[test]
fn hints_that_are_never_executed_do_not_load_the_whole_state() {
    let mut pair = Pair::open(simulated(tight_options()), 0);
    let prefetcher = without_workers();
    prefetcher.hint(&pair.payments(5 * ACCOUNTS));
    pair.perform_hints(&prefetcher);
    let names: Vec<_> = (0..ACCOUNTS).map(|number| Name::Account(address(number))).collect();
    let (values, paths) = pair.missing(&names);
    assert!(values > 200 && paths > 200, "{values} values and {paths} paths are not loaded");
}

#[test]
fn a_failed_database_stops_the_ledger_and_does_not_leave_it_waiting_for_workers() {
    let folder = tempfile::tempdir().unwrap();
    let index = Some(folder.path().join("index"));
    let mut pair = Pair::open(Options { index, cache_bytes: 0, threads: 1, ..tight_options() }, 0);
    let stored = pair.ledger.state.cache().stored().unwrap();
    assert!(catch_unwind(AssertUnwindSafe(|| stored.differs())).is_err());
    let keys: Vec<_> = (0..50).map(B256::repeat_byte).collect();
    let transactions = pair.payments(20);
    pair.ledger.workers.load_entries(&transactions, &pair.ledger.state.cache());
    assert!(
        catch_unwind(AssertUnwindSafe(|| pair.ledger.workers.load_paths(&keys, &pair.ledger.tree))).is_err()
    );
}
