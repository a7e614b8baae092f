//! Queues jobs for the prefetch workers. Jobs that the ledger waits for come before hints, and hints before
//! the preload.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use synod_types::{B256, Bytes};

use super::preload::{Preload, PreloadScope};
use crate::state::StateCache;
use crate::state::item::Name;

/// The maximum total weight of the queued hints. Above it, the oldest hints are dropped, because the ledger
/// has probably overtaken them.
pub(super) const HINT_WEIGHT_LIMIT: usize = 65_536;
/// The approximate size of a block of transfers for each account that it names, in bytes.
const BLOCK_BYTES_PER_NAME: usize = 128;

/// A step of prefetching.
#[derive(Debug)]
pub(super) enum Work {
    /// Decodes a block, and continues as for `Names`.
    Block(Bytes),
    /// Computes the tree keys of state entries, and divides the entries among the workers.
    Names(Vec<Name>),
    /// Loads the values and paths of state entries, which are sorted by tree key.
    Entries(Vec<(B256, Name)>),
    /// Loads the paths to sorted keys that a block changes.
    Paths(Vec<B256>),
    /// Loads the next part of the stored state.
    Preload(Preload),
}

impl Work {
    /// Returns the approximate number of state entries that the work covers.
    pub(super) fn weight(&self) -> usize {
        match self {
            Self::Block(bytes) => bytes.len() / BLOCK_BYTES_PER_NAME,
            Self::Names(names) => names.len(),
            Self::Entries(entries) => entries.len(),
            Self::Paths(keys) => keys.len(),
            Self::Preload(_) => 0,
        }
    }
}

/// A token that keeps the ledger waiting until all of its clones are dropped.
pub(super) type Waiter = SyncSender<()>;

#[derive(Debug, Default)]
pub(super) struct Queue {
    /// True while workers take jobs. It is cleared only under the lock, so that no worker misses the change.
    is_open: AtomicBool,
    jobs: Mutex<Jobs>,
    changed: Condvar,
    /// A token of which each unfinished preload holds a clone.
    preloading: Arc<()>,
}

#[derive(Debug, Default)]
struct Jobs {
    /// The jobs that the ledger waits for, which all belong to one block.
    urgent: VecDeque<(Work, Waiter)>,
    hints: VecDeque<Work>,
    hint_weight: usize,
    /// The unfinished preloads. After a deep rewind, that of the earlier state ends at its next step.
    preloads: VecDeque<Preload>,
}

impl Queue {
    pub(super) fn is_open(&self) -> bool {
        self.is_open.load(Ordering::Relaxed)
    }

    pub(super) fn open(&self) {
        self.is_open.store(true, Ordering::Relaxed);
    }

    /// Drops all jobs, and makes the workers exit.
    pub(super) fn close(&self) {
        let mut jobs = self.jobs();
        self.is_open.store(false, Ordering::Relaxed);
        *jobs = Jobs::default();
        self.changed.notify_all();
    }

    pub(super) fn push_hint(&self, work: Work) {
        let mut jobs = self.jobs();
        jobs.hint_weight += work.weight();
        jobs.hints.push_back(work);
        while jobs.hint_weight > HINT_WEIGHT_LIMIT {
            jobs.pop_hint();
        }
        drop(jobs);
        self.changed.notify_one();
    }

    pub(super) fn begin_preload(&self, cache: StateCache, scope: PreloadScope) {
        self.push_parts(vec![Work::Preload(Preload::new(cache, scope, Arc::clone(&self.preloading)))], None);
    }

    pub(super) fn is_preloading(&self) -> bool {
        Arc::strong_count(&self.preloading) > 1
    }

    /// Has the workers do `parts` before any hint, and waits until they have finished. The queue must be open.
    pub(super) fn run_first_and_wait(&self, parts: Vec<Work>) {
        let (waiter, finished) = sync_channel(0);
        self.push_parts(parts, Some(&waiter));
        drop(waiter);
        let _disconnected = finished.recv();
    }

    /// Puts the parts of a job at the front of the queue that the job came from.
    pub(super) fn push_parts(&self, parts: Vec<Work>, waiter: Option<&Waiter>) {
        let mut jobs = self.jobs();
        for part in parts.into_iter().rev() {
            match (part, waiter) {
                // After the queue has closed, a preload would keep the database open.
                (Work::Preload(_), _) if !self.is_open() => {}
                (Work::Preload(preload), _) => jobs.preloads.push_back(preload),
                (part, Some(waiter)) => jobs.urgent.push_front((part, waiter.clone())),
                (part, None) => {
                    jobs.hint_weight += part.weight();
                    jobs.hints.push_front(part);
                }
            }
        }
        drop(jobs);
        self.changed.notify_all();
    }

    /// Waits for the next job. Returns `None` once the queue is closed.
    pub(super) fn next(&self) -> Option<(Work, Option<Waiter>)> {
        let mut jobs = self.jobs();
        while self.is_open() {
            if let Some((work, waiter)) = jobs.urgent.pop_front() {
                return Some((work, Some(waiter)));
            }
            if let Some(work) = jobs.pop_hint().or_else(|| jobs.pop_preload()) {
                return Some((work, None));
            }
            jobs = self.changed.wait(jobs).unwrap_or_else(PoisonError::into_inner);
        }
        None
    }

    /// Removes and returns the oldest hint, so that a test can decide when it runs.
    #[cfg(test)]
    pub(super) fn take_hint(&self) -> Option<Work> {
        self.jobs().pop_hint()
    }

    /// Removes and returns the next step of a preload, so that a test can decide when it runs.
    #[cfg(test)]
    pub(super) fn take_preload(&self) -> Option<Work> {
        self.jobs().pop_preload()
    }

    fn jobs(&self) -> MutexGuard<'_, Jobs> {
        self.jobs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Jobs {
    fn pop_preload(&mut self) -> Option<Work> {
        self.preloads.pop_front().map(Work::Preload)
    }

    fn pop_hint(&mut self) -> Option<Work> {
        let work = self.hints.pop_front()?;
        self.hint_weight -= work.weight();
        Some(work)
    }
}
