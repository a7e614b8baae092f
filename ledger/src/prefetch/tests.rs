//! Races prefetches against blocks, checkpoints, evictions, rewinds and pack cleaning. The oracle is a ledger
//! that has its whole state in memory.

use std::panic::{AssertUnwindSafe, catch_unwind};

use synod_log::disk::{Choices, SimDisk};
use synod_types::address::address_of;
use synod_types::amount::SYN;
use synod_types::transaction::{AccessListItem, SignedNative};
use synod_types::{
    B256, Genesis, Height, NativeTransaction, PublicKey, Signature, Transaction, U256, UnixMillis, mutant,
};

use super::queue::HINT_WEIGHT_LIMIT;
use super::workers::perform;
use super::*;
use crate::execution::Proposal;
use crate::state::StateRead;
use crate::state::item::keys_of;
use crate::testing::{genesis, log_of, unsigned};
use crate::trie::cold::{ColdPart, Subtrees};
use crate::{IndexFound, Ledger, MemoryHistory, Options, SimulatedIndex};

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
        if self.choices.below(25) == 0 {
            assert_eq!(self.ledger.view().entries(), self.oracle.view().entries());
        }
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

    /// Performs up to `steps` steps of the queued preloads on this thread.
    fn perform_preload(&self, prefetcher: &Prefetcher, steps: usize) {
        for work in std::iter::from_fn(|| prefetcher.0.take_preload()).take(steps) {
            prefetcher.0.push_parts(perform(work, &self.ledger.tree), None);
        }
    }

    /// Runs a whole preload, and returns how many funded accounts still lack their value, and their path.
    fn missing_after_preload(&self) -> (usize, usize) {
        let prefetcher = without_workers();
        prefetcher.0.begin_preload(self.ledger.state.cache(), PreloadScope::All);
        assert!(prefetcher.is_preloading());
        self.perform_preload(&prefetcher, usize::MAX);
        assert!(!prefetcher.is_preloading());
        self.count_uncached(&(0..ACCOUNTS).map(|number| Name::Account(address(number))).collect::<Vec<_>>())
    }

    /// Returns how many of `names` lack their value in memory, and how many lack their path.
    fn count_uncached(&self, names: &[Name]) -> (usize, usize) {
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
        let keys: Vec<_> =
            transactions.iter().map(|transaction| Name::Account(transaction.sender()).key()).collect();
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
            if !prefetcher.is_preloading() {
                pair.ledger.workers.begin_preload(pair.ledger.state.cache(), PreloadScope::All);
            }
            pair.step(transactions);
        }
        pair.finish();
    }
}

/// Runs preloads between blocks, checkpoints, evictions and rewinds, with caches of several sizes.
fn interleave_preloads() {
    for cache_bytes in [30_000, 120_000, 200_000, 260_000] {
        let options = Options { cache_bytes, checkpoint_every: 3, ..tight_options() };
        let mut pair = Pair::open(simulated(options), 1);
        let prefetcher = without_workers();
        for _ in 0..200 {
            if !prefetcher.is_preloading() {
                prefetcher.0.begin_preload(pair.ledger.state.cache(), PreloadScope::All);
            }
            let steps = pair.choices.below(30) as usize;
            pair.perform_preload(&prefetcher, steps);
            let transactions = pair.payments(6);
            pair.step(transactions);
        }
        pair.finish();
    }
}

#[test]
fn a_preload_changes_no_block_and_no_proof() {
    interleave_preloads();
}

#[test]
fn the_mutant_that_preloads_over_an_unwritten_change_dies() {
    assert!(catch_unwind(|| mutant::with("preload-overwrites", interleave_preloads)).is_err());
}

#[test]
fn a_start_after_many_changes_builds_the_whole_tree_and_after_few_only_their_paths() {
    for (payments, is_whole) in [(3, false), (100, true)] {
        let options = simulated(Options { cache_bytes: 200_000, ..tight_options() });
        let mut pair = Pair::open(options.clone(), 0);
        let transactions = pair.payments(payments);
        let block = pair.oracle.build(pair.proposal(transactions), 0).block;
        let genesis = Genesis::clone(pair.oracle.genesis());
        drop(pair);
        let (ledger, report) = Ledger::open(genesis, log_of(std::slice::from_ref(&block)), options).unwrap();
        assert_eq!((report.hash, report.index), (block.hash(), IndexFound::Used { height: Height(0) }));
        assert_eq!(ledger.tree.lock().trie.is_partial(), !is_whole);
    }
}

#[test]
fn a_preload_fills_the_pages_then_the_tree_and_then_the_maps() {
    let open = |state_bytes| {
        let cache_bytes = crate::block_cache::cache_bytes_for_state(state_bytes) as usize;
        Pair::open(simulated(Options { cache_bytes, ..tight_options() }), 0)
    };
    let pair = open(280_000);
    assert_eq!(pair.missing_after_preload(), (0, 0));
    assert!(!pair.ledger.tree.lock().trie.is_partial() && !pair.ledger.state.cache().is_complete());

    let (values, paths) = open(180_000).missing_after_preload();
    assert!(values > 300 && paths == 0, "{values} values and {paths} paths are missing");

    let pair = open(100_000);
    let (values, paths) = pair.missing_after_preload();
    assert!(values > 400 && (200..500).contains(&paths), "{values} values and {paths} paths are missing");
}

#[test]
fn an_eviction_from_the_tree_keeps_whole_paths_up_to_its_goal() {
    let pair = Pair::open(simulated(Options { cache_bytes: 280_000, ..tight_options() }), 0);
    pair.missing_after_preload();
    let mut tree = pair.ledger.tree.lock();
    let goal_bytes = tree.trie.filled_bytes() / 2;
    tree.trie.tick();
    assert_eq!(tree.trie.evict(0, goal_bytes), 0);
    assert!(tree.trie.filled_bytes().abs_diff(goal_bytes) < 1_000);
    let keys: Vec<_> = (0..ACCOUNTS).map(|number| Name::Account(address(number)).key()).collect();
    let gaps = tree.trie.gaps(&keys).len();
    assert!(gaps < 550, "{gaps} paths are incomplete");
}

#[test]
fn a_hint_names_the_record_of_a_claim() {
    let claim = synod_types::claim::Claim(B256::repeat_byte(9));
    let payment = Pair::open(tight_options(), 0).payment(claim.to_access_list());
    let names = super::referenced_state_entries(&mut [(payment.sender(), payment.body())].into_iter());
    let record = Name::Account(claim.name().record_address(payment.sender()));
    assert!(names.iter().any(|name| name.key() == record.key()));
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
        assert_eq!(pair.count_uncached(&names), (4, 4));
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
        assert_eq!(pair.count_uncached(&names), (0, 0));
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
    // Only the paths of the block will be recent.
    pair.ledger.tree.lock().trie.tick();
    pair.ledger.extend(pair.proposal(transactions)).unwrap();
    assert!(!prefetcher.0.is_open() && prefetcher.0.take_hint().is_none());
    pair.ledger.tree.lock().trie.evict(1, 0);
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
    let (values, paths) = pair.count_uncached(&names);
    assert!(values > 200 && paths > 150, "{values} values and {paths} paths are not loaded");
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
    pair.ledger.workers.load_entries(
        transactions.iter().map(|transaction| (transaction.sender(), transaction.body())),
        &pair.ledger.state.cache(),
    );
    assert!(
        catch_unwind(AssertUnwindSafe(|| pair.ledger.workers.load_paths(&keys, &pair.ledger.tree))).is_err()
    );
}
