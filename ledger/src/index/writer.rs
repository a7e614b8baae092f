//! Writes checkpoints on a thread of its own, and merges and prunes tables in between. The ledger waits only when the
//! next checkpoint is due before the last one is written.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use super::Index;
use crate::recent::{Executed, Extent};
use crate::store::StoreError;

/// So many times the blocks of a checkpoint may wait for the writer, as long as they are light.
const PATIENCE: usize = 4;
/// How often an idle writer looks for something to prune.
const PAUSE: Duration = Duration::from_millis(500);

type Job = Vec<Arc<Executed>>;

/// The blocks below the window that are not yet in a checkpoint, and the thread that writes them.
pub(crate) struct Writer {
    index: Arc<Index>,
    every: Extent,
    waiting: Job,
    weight: usize,
    /// `None` if the caller's thread writes.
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
        Self { index: Arc::clone(index), every, waiting: Vec::new(), weight: 0, thread }
    }

    /// Adds a block that became the window's floor. After a failure the index keeps its reason, and takes nothing.
    pub(crate) fn push(&mut self, floor: Arc<Executed>, weight: usize) {
        self.waiting.push(floor);
        self.weight += weight;
        let blocks = self.waiting.len();
        let is_heavy = self.weight >= self.every.weight;
        if blocks < self.every.blocks && !is_heavy {
            return;
        }
        let job = std::mem::take(&mut self.waiting);
        if let Some((jobs, _)) =
            self.thread.as_ref().filter(|_| !is_heavy && blocks < self.every.blocks * PATIENCE)
        {
            match jobs.try_send(job) {
                Err(TrySendError::Full(refused)) => self.waiting = refused,
                _ => self.weight = 0,
            }
            return;
        }
        self.hand_over(job);
    }

    fn hand_over(&mut self, job: Job) {
        self.weight = 0;
        match &self.thread {
            _ if job.is_empty() || self.index.failure().is_some() => {}
            Some((jobs, _)) => drop(jobs.send(job)),
            None => drop(self.index.write(&job)),
        }
    }

    /// Ends the thread and drops the waiting blocks.
    pub(crate) fn abandon(mut self) {
        self.waiting.clear();
    }
}

fn run(index: &Index, jobs: &Receiver<Job>) {
    // On busy cores, blocks go first, and this thread gets half of a fair share. Other systems would lower the
    // priority of the whole process. Without it, payments only wait longer during a checkpoint.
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
    // An error has sounded the alarm (STO-5). A panic must do so, too.
    if catch_unwind(AssertUnwindSafe(work)).is_err() {
        index.fail();
    }
}

/// Writes the waiting blocks, and ends the thread.
impl Drop for Writer {
    fn drop(&mut self) {
        let rest = std::mem::take(&mut self.waiting);
        if !std::thread::panicking() {
            self.hand_over(rest);
        }
        if let Some((jobs, thread)) = self.thread.take() {
            drop(jobs);
            let _caught = thread.join();
        }
    }
}
