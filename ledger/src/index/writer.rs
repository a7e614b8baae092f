//! Writes checkpoints on a background thread, which merges and prunes the index tables in between. The ledger
//! blocks only if the writer falls behind.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use super::Index;
use crate::recent::{Executed, Extent};
use crate::store::StoreError;

/// Limits the queue of blocks that wait for the checkpoint writer thread, as a multiple of the number of
/// blocks per checkpoint. At the limit, the ledger waits for the writer. Large blocks make it wait sooner.
const BACKLOG_LIMIT: usize = 4;
/// The number of checkpoints that a replay may postpone. A crash leaves at most two unwritten.
const POSTPONED_LIMIT: usize = 3;
/// The disk space that a checkpoint may need for each unit of its blocks' weight, in bytes. New storage slots need
/// the most.
const DISK_BYTES_PER_WEIGHT: u64 = 8;
/// The interval at which an idle checkpoint writer checks for tables to prune or merge.
const PAUSE: Duration = Duration::from_millis(500);

type Job = Vec<Arc<Executed>>;

/// Writes blocks to the on-disk index in batches (checkpoints), on a background thread. It receives each
/// block once the block is too old to be rewound in memory.
pub(crate) struct Writer {
    index: Arc<Index>,
    every: Extent,
    waiting: Job,
    weight: usize,
    /// True while checkpoints wait for the end of a replay.
    is_postponed: bool,
    /// The job channel and handle of the background thread, or `None` if checkpoints are written
    /// synchronously.
    thread: Option<(SyncSender<Job>, JoinHandle<()>)>,
}

impl Writer {
    pub(crate) fn start(index: &Arc<Index>, every: Extent, has_thread: bool) -> Self {
        let thread = has_thread.then(|| {
            let (jobs, received) = sync_channel(0);
            let index = Arc::clone(index);
            let thread = std::thread::Builder::new().name("checkpoints".to_owned());
            (jobs, thread.spawn(move || run(&index, &received)).expect("the system can start a thread"))
        });
        Self { index: Arc::clone(index), every, waiting: Vec::new(), weight: 0, is_postponed: false, thread }
    }

    /// Postpones the background checkpoints until [`Self::resume`], so that they do not delay a start. A replay
    /// that is longer than any after a crash resumes them by itself.
    pub(crate) fn postpone(&mut self) {
        self.is_postponed = self.thread.is_some();
    }

    /// Begins to write the postponed blocks, as one checkpoint.
    pub(crate) fn resume(&mut self) {
        let is_due = self.waiting.len() >= self.every.blocks || self.weight >= self.every.weight;
        if !std::mem::take(&mut self.is_postponed) || !is_due {
            return;
        }
        // The excess counts towards the next checkpoint, so that no more than two are ever unwritten.
        let excess = self.weight.saturating_sub(self.every.weight);
        let job = std::mem::take(&mut self.waiting);
        self.start_checkpoint(job);
        self.weight = excess;
    }

    /// Queues the block `floor` for the on-disk index, and starts a checkpoint if enough blocks are queued.
    /// `weight` is the block's estimated replay cost. Once the index has failed, blocks are discarded.
    pub(crate) fn push(&mut self, floor: Arc<Executed>, weight: usize) {
        self.waiting.push(floor);
        self.weight += weight;
        let blocks = self.waiting.len();
        if self.is_postponed {
            if blocks / POSTPONED_LIMIT >= self.every.blocks * BACKLOG_LIMIT
                || self.weight / POSTPONED_LIMIT >= self.every.weight
            {
                self.resume();
            }
            return;
        }
        let is_heavy = self.weight >= self.every.weight;
        if blocks < self.every.blocks && !is_heavy {
            return;
        }
        let job = std::mem::take(&mut self.waiting);
        // While the backlog is small, keep queueing instead of waiting for a busy writer.
        let is_small = !is_heavy && blocks < self.every.blocks * BACKLOG_LIMIT;
        if is_small && let Some((jobs, _)) = &self.thread {
            match jobs.try_send(job) {
                Err(TrySendError::Full(refused)) => self.waiting = refused,
                _ => self.weight = 0,
            }
            return;
        }
        self.start_checkpoint(job);
    }

    fn start_checkpoint(&mut self, job: Job) {
        self.weight = 0;
        match &self.thread {
            _ if job.is_empty() || self.index.failure().is_some() => {}
            Some((jobs, _)) => drop(jobs.send(job)),
            None => drop(self.index.write(&job)),
        }
    }

    /// Writes the queued blocks and the following blocks `window` as one final checkpoint, and stops the writer
    /// thread. `weight` is the estimated replay cost of `window`.
    pub(crate) fn finish_with(mut self, window: Job, weight: usize) {
        self.index.begin_closing();
        // The window only saves a replay. It must not take the space that the node needs to start again.
        let needed_bytes = (self.weight + weight) as u64 * DISK_BYTES_PER_WEIGHT;
        if needed_bytes <= self.index.available_disk_bytes() {
            self.waiting.extend(window);
        }
        drop(self);
    }

    /// Stops the writer thread, and discards the queued blocks without writing them.
    pub(crate) fn abandon(mut self) {
        self.waiting.clear();
    }
}

fn run(index: &Index, jobs: &Receiver<Job>) {
    // Lower this thread to about half of a fair CPU share, so that block processing has priority. Outside
    // Linux, `nice` would affect the whole process. A failure only increases transaction latency during
    // checkpoints.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::nice(3);
    let work = || -> Result<(), StoreError> {
        let mut pause = PAUSE;
        loop {
            match jobs.recv_timeout(pause) {
                Ok(blocks) => index.write(&blocks)?,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            }
            pause = if index.compact()? { Duration::ZERO } else { PAUSE };
        }
    };
    // Errors have already triggered the failure callback (STO-5). Make a panic trigger it too.
    if catch_unwind(AssertUnwindSafe(work)).is_err() {
        index.mark_failed();
    }
}

/// Writes the queued blocks as a final checkpoint, and stops the writer thread.
impl Drop for Writer {
    fn drop(&mut self) {
        let rest = std::mem::take(&mut self.waiting);
        if !std::thread::panicking() {
            self.start_checkpoint(rest);
        }
        if let Some((jobs, thread)) = self.thread.take() {
            drop(jobs);
            let _caught = thread.join();
        }
    }
}
