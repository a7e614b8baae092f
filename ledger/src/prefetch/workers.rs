//! Runs the `prefetch` threads, and gives the ledger's thread access to them.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread::JoinHandle;

use foldhash::HashSet;
use synod_types::transaction::Body;
use synod_types::{Address, B256, Block};

use super::queue::{Queue, Work};
use super::{Prefetcher, PreloadScope, WORTH_A_WORKER, referenced_state_entries};
use crate::options::Options;
use crate::state::StateCache;
use crate::state::item::{Name, keys_of};
use crate::tree::{PATHS_PER_BATCH, SharedTree};
use crate::trie::trie_sort_key;

/// The ledger's prefetch threads. Dropping this value stops them, and waits until they have exited.
#[derive(Default)]
pub(crate) struct Workers {
    queue: Arc<Queue>,
    threads: Vec<JoinHandle<()>>,
}

impl Workers {
    pub(crate) fn prefetcher(&self) -> Prefetcher {
        Prefetcher(Arc::clone(&self.queue))
    }

    /// Starts the threads once a part of the state is only on disk. A simulated index never gets threads,
    /// so that simulations are deterministic.
    pub(crate) fn start_if_needed(&mut self, tree: &SharedTree, options: &Options) {
        if self.queue.is_open() || options.simulated.is_some() || !tree.lock().is_partial() {
            return;
        }
        self.queue.open();
        for _ in 0..options.threads.max(1) {
            let queue = Arc::clone(&self.queue);
            let tree = tree.clone();
            let builder = std::thread::Builder::new().name("prefetch".to_owned());
            self.threads.extend(builder.spawn(move || run(&queue, &tree)));
        }
        // If the system refuses all threads, the ledger loads everything itself.
        if self.threads.is_empty() {
            self.queue.close();
        }
    }

    /// Makes the workers preload the state of `cache` whenever they are idle. Does nothing if no worker runs.
    pub(crate) fn begin_preload(&self, cache: StateCache, scope: PreloadScope) {
        self.queue.begin_preload(cache, scope);
    }

    /// Loads the entries that `transactions` name and `cache` lacks, if there are enough to share out. Each
    /// transaction is given with its sender.
    pub(crate) fn load_entries<'a>(
        &self,
        mut transactions: impl Iterator<Item = (Address, Body<'a>)>,
        cache: &StateCache,
    ) {
        if !self.queue.is_open() {
            return;
        }
        let mut names = referenced_state_entries(&mut transactions);
        cache.retain_missing(&mut names);
        if names.len() >= WORTH_A_WORKER {
            self.queue.run_first_and_wait(vec![Work::Names(names)]);
        }
    }

    /// Loads the paths to the sorted `keys`. Unwinds if the account database is damaged.
    pub(crate) fn load_paths(&self, keys: &[B256], tree: &SharedTree) {
        if self.queue.is_open() && keys.len() > PATHS_PER_BATCH {
            let parts = keys.chunks(PATHS_PER_BATCH).map(|batch| Work::Paths(batch.to_vec()));
            self.queue.run_first_and_wait(parts.collect());
        }
        // If a worker could not read a path, the same failure now stops this thread.
        tree.load_paths(keys);
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        self.queue.close();
        for thread in self.threads.drain(..) {
            let _caught = thread.join();
        }
    }
}

fn run(queue: &Queue, tree: &SharedTree) {
    while let Some((work, waiter)) = queue.next() {
        // A failed read unwinds after it has called the index's failure callback (STO-5).
        let parts = catch_unwind(AssertUnwindSafe(|| perform(work, tree))).unwrap_or_default();
        if !parts.is_empty() {
            queue.push_parts(parts, waiter.as_ref());
        }
    }
}

/// Performs one step of prefetching, and returns the steps that follow from it.
pub(super) fn perform(work: Work, tree: &SharedTree) -> Vec<Work> {
    match work {
        Work::Block(bytes) => {
            let Ok(block) = Block::from_bytes(&bytes) else { return Vec::new() };
            batch_by_tree_key(
                referenced_state_entries(
                    &mut block
                        .transactions
                        .iter()
                        .map(|transaction| (transaction.sender(), transaction.body())),
                ),
                tree,
            )
        }
        Work::Names(names) => batch_by_tree_key(names, tree),
        Work::Entries(entries) => {
            load(&entries, tree);
            Vec::new()
        }
        Work::Paths(keys) => {
            tree.load_paths(&keys);
            Vec::new()
        }
        Work::Preload(preload) => preload.step(tree).map(Work::Preload).into_iter().collect(),
    }
}

/// Divides state entries into batches by tree key, so that two workers rarely need the same page.
fn batch_by_tree_key(mut names: Vec<Name>, tree: &SharedTree) -> Vec<Work> {
    let locked = tree.lock();
    let cache = locked.cache.clone();
    let has_all_paths = !locked.trie.is_partial();
    drop(locked);
    if has_all_paths {
        cache.retain_missing(&mut names);
    }
    let distinct: HashSet<&Name> = names.iter().collect();
    let distinct: Vec<Name> = distinct.into_iter().copied().collect();
    let mut entries: Vec<_> = keys_of(&distinct).into_iter().zip(distinct).collect();
    entries.sort_unstable_by_key(|(key, _)| trie_sort_key(key));
    entries.chunks(PATHS_PER_BATCH).map(|batch| Work::Entries(batch.to_vec())).collect()
}

fn load(entries: &[(B256, Name)], tree: &SharedTree) {
    let locked = tree.lock();
    let cache = locked.cache.clone();
    let wants_paths = locked.trie.is_partial() && locked.has_space_for_hints();
    drop(locked);
    for (key, name) in entries {
        cache.load(name, key);
    }
    if wants_paths {
        let keys: Vec<B256> = entries.iter().map(|(key, _)| *key).collect();
        tree.load_paths(&keys);
    }
}
