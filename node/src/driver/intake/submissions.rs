//! Runs the `submissions` thread, which verifies clients' transactions, inserts them into the mempool and
//! writes them to `pool.log`.
//!
//! ```text
//!   clients ──► backlog ──► verification threads ──► mempool ──► pool.log ──► responses
//!                           (several batches at once)
//! ```
//!
//! A client is told that its transaction is pending only after the log is synced. A single thread inserts,
//! syncs and responds, so the guarantee also holds for a duplicate: its first copy was synced earlier, or
//! is part of the same sync. Batches that are verified at the same time share one sync.

use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use crossbeam_channel::{Receiver, Select, TrySendError};
use synod_pool::journal::{JournalError, PoolLog};
use synod_pool::verify::Busy;
use synod_pool::{BlockCapacity, Insertion, Waiting};
use synod_types::{Transaction, TransactionId, VerifiedTransaction};
use tokio::sync::oneshot;

use super::Intake;
use super::backlog::{Backlog, SenderActivity};
use super::direct::OutgoingTransaction;
use super::inbox::Inbox;
use super::pipeline::Pipeline;
use super::shared_pool::{InsertResult, SubmitError};
use crate::driver::stall::{self, Activity};
use crate::driver::stop::StopHandle;

/// The capacity of the submission queue. Further submissions are rejected as `busy`.
pub(in crate::driver) const QUEUE: usize = 8_192;
/// The maximum number of transactions in one entry of the gossip queue.
const OUTGOING_GROUP: usize = 128;
/// A submitted transaction goes to a separate queue for high-gas transactions if its gas limit exceeds the
/// block gas limit divided by this number.
const HEAVY_PER_BLOCK: u64 = 64;
/// A submitted transaction with at most this gas limit never goes to the separate queue for high-gas
/// transactions, however low the block gas limit is.
const ORDINARY_GAS: u64 = 100_000;
/// The `submissions` thread verifies a group of up to this many transactions itself. A lone payment then
/// needs no thread hand-off, and waits only for clients' earlier batches.
const INLINE_GROUP: usize = 32;
/// A group with more transactions than this is divided among idle verification threads. Smaller batches
/// cost more per signature.
const SPLIT_ABOVE: usize = 512;

type SubmitResult = Result<AcceptedSubmission, SubmitError>;

/// The submissions whose signatures are verified together.
pub(super) struct SubmissionBatch {
    /// The index of the backlog that released the submissions.
    lane: usize,
    released_at: Instant,
    clients: Vec<SenderActivity>,
    replies: Vec<oneshot::Sender<SubmitResult>>,
}

/// A client's transaction, with the channel for the response.
pub(super) struct QueuedSubmission {
    /// The box keeps the transaction from being copied from queue to queue.
    pub(super) transaction: Box<Transaction>,
    pub(in crate::driver) reply: oneshot::Sender<SubmitResult>,
}

/// The result of successfully submitting a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::driver) struct AcceptedSubmission {
    pub(in crate::driver) id: TransactionId,
    /// True if the transaction was not already in the mempool.
    pub(in crate::driver) is_new: bool,
    /// The pending transaction that the submission replaced, if any.
    pub(in crate::driver) replaced: Option<TransactionId>,
    /// The reason why the transaction is still pending.
    pub(in crate::driver) waiting: Option<Waiting>,
}

impl Intake {
    /// Verifies a client's transaction, inserts it into the mempool and writes it to `pool.log`. Resubmitting
    /// a pending transaction has no effect (RPC-4).
    pub(in crate::driver) async fn submit(
        &self,
        transaction: Transaction,
    ) -> Result<AcceptedSubmission, SubmitError> {
        let (reply, answer) = oneshot::channel();
        let submission = QueuedSubmission { transaction: Box::new(transaction), reply };
        self.submissions.try_send(submission).map_err(|error| match error {
            TrySendError::Full(_) => SubmitError::Busy(Busy),
            TrySendError::Disconnected(_) => SubmitError::Stopping,
        })?;
        answer.await.unwrap_or(Err(SubmitError::Stopping))
    }

    /// Restores the transactions from `pool.log` after a restart, and returns their number.
    pub(in crate::driver) fn restore(&self, transactions: Vec<Transaction>) -> usize {
        let inserted = self.signatures.restore_logged(transactions);
        let restored = inserted.into_iter().flatten();
        let restored: Vec<OutgoingTransaction> =
            restored.map(|(verified, _)| to_outgoing(&verified)).collect();
        self.gossip(&restored);
        restored.len()
    }

    /// Sends encoded transactions to the peers.
    fn gossip(&self, transactions: &[OutgoingTransaction]) {
        for group in transactions.chunks(OUTGOING_GROUP) {
            if let Err(TrySendError::Full(_)) = self.outgoing.try_send(group.to_vec()) {
                tracing::debug!("transactions are not gossiped: the queue is full");
            }
        }
    }
}

/// The state of the thread that handles clients' transactions.
pub(super) struct SubmissionThread {
    pub(in crate::driver) intake: Intake,
    pub(in crate::driver) log: PoolLog,
    /// Two backpressure queues, one for ordinary transactions and one for high-gas transactions. A block
    /// holds few high-gas transactions, so their queue moves slowly and must not hold up ordinary ones.
    pub(super) backlogs: [Backlog<QueuedSubmission>; 2],
    pub(super) pipeline: Pipeline<SubmissionBatch>,
    /// True if the node limits its clients' submission rate to the chain's throughput. False under proof of
    /// work, where long waits are normal and fees decide what stays in the mempool.
    pub(super) is_paced: bool,
    pub(in crate::driver) stop: StopHandle,
}

impl SubmissionThread {
    /// Starts the `submissions` thread, which runs until the node stops. `moves` signals each new chain tip.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(super) fn spawn(
        self,
        submitted: Inbox<QueuedSubmission>,
        moves: Receiver<()>,
    ) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name("submissions".to_owned()).spawn(move || self.run(&submitted, &moves))
    }

    fn run(mut self, submitted: &Inbox<QueuedSubmission>, moves: &Receiver<()>) {
        // Submissions are collected until this time, because larger batches are cheaper to verify and sync.
        let mut collect_until = Instant::now();
        while !self.stop.is_stopping() {
            let execution_time = self.intake.execution.total(Instant::now());
            self.backlogs.iter_mut().for_each(|backlog| backlog.note_execution_time(execution_time));
            if moves.try_recv().is_ok() {
                self.note_tip();
            }
            let now = Instant::now();
            if collect_until <= now {
                self.hold(submitted.take_all());
                collect_until = now + self.release_groups(now);
            }
            self.admit_verified();
            self.intake.demand.tick();
            self.wait_for_work(submitted, moves, collect_until);
        }
    }

    /// Blocks until the thread may have work to do.
    fn wait_for_work(
        &self,
        submitted: &Inbox<QueuedSubmission>,
        moves: &Receiver<()>,
        collect_until: Instant,
    ) {
        let now = Instant::now();
        let mut timeout = self.intake.demand.until_tick();
        let mut events = Select::new();
        events.recv(self.stop.signal());
        if let Some(verdicts) = self.pipeline.oldest() {
            events.recv(verdicts);
        }
        if !self.backlogs.iter().all(Backlog::is_empty) {
            events.recv(moves);
        }
        // New submissions wake the thread only if it can start to verify them.
        if now < collect_until {
            timeout = timeout.min(collect_until - now);
        } else if self.can_release(now) {
            return;
        } else if self.has_capacity() {
            events.recv(submitted.signal());
        }
        // The caller checks every source of work, so it does not matter which one is ready.
        let _ = events.ready_timeout(timeout);
    }

    /// Returns true if the pipeline accepts another group. One group more than there are verification
    /// threads keeps them busy while this thread syncs the log.
    fn has_capacity(&self) -> bool {
        self.pipeline.len() <= self.intake.signatures.verifier().threads()
    }

    fn can_release(&self, now: Instant) -> bool {
        self.has_capacity() && self.backlogs.iter().any(|backlog| backlog.can_release(now))
    }

    /// Starts to verify the submissions that backpressure allows, and rejects those that have waited too
    /// long. Returns how long to collect submissions for the next group.
    fn release_groups(&mut self, now: Instant) -> Duration {
        let mut linger = Duration::ZERO;
        while self.has_capacity() {
            for lane in 0..self.backlogs.len() {
                let backlog = &mut self.backlogs[lane];
                let group = backlog.release(now);
                backlog.take_overdue(now).into_iter().for_each(reject_as_overloaded);
                if !group.is_empty() {
                    linger = backlog.batching_delay(now);
                    self.begin_verifying(lane, group);
                }
            }
            if !self.backlogs.iter().any(|backlog| backlog.can_release(now)) {
                if self.backlogs.iter().any(Backlog::is_holding) {
                    self.intake.route.note_overload(now);
                }
                return linger;
            }
        }
        // The pipeline is full. The waiting submissions follow as soon as it has capacity.
        Duration::ZERO
    }

    fn note_tip(&mut self) {
        let pool = self.intake.pool.lock();
        for backlog in &mut self.backlogs {
            backlog.on_new_tip(|id| pool.has(id), Instant::now());
        }
    }

    fn hold(&mut self, submissions: impl IntoIterator<Item = QueuedSubmission>) {
        let now = Instant::now();
        let heavy_gas = BlockCapacity::within(&self.intake.pool.rules().limits).gas.0 / HEAVY_PER_BLOCK;
        for submission in submissions {
            let lane = usize::from(submission.transaction.body().gas_limit.0 > heavy_gas.max(ORDINARY_GAS));
            self.backlogs[lane]
                .hold(submission.transaction.sender(), submission, now)
                .unwrap_or_else(reject_as_overloaded);
        }
    }

    /// Adds a group of submissions, which must not be empty, to the pipeline.
    fn begin_verifying(&mut self, lane: usize, group: Vec<(SenderActivity, QueuedSubmission)>) {
        // Without pacing, the backlog's limit never grows, and would allow only one group in the pipeline.
        if self.is_paced {
            self.backlogs[lane].begin_verifying(group.iter().map(|(client, _)| *client));
        }
        let verifier = self.intake.signatures.verifier();
        let idle_threads = verifier.threads().saturating_sub(self.pipeline.len());
        let batch_count = idle_threads.clamp(1, group.len().div_ceil(SPLIT_ABOVE));
        let batch_size = group.len().div_ceil(batch_count);
        let mut rest =
            group.into_iter().map(|(client, submission)| (client, *submission.transaction, submission.reply));
        for _ in 0..batch_count {
            let (clients, transactions, replies) = rest.by_ref().take(batch_size).collect();
            let batch = SubmissionBatch { lane, released_at: Instant::now(), clients, replies };
            if batch_size <= INLINE_GROUP {
                self.pipeline.push_verified(batch, verifier.verify(transactions));
            } else {
                self.pipeline.push(batch, verifier.queue(transactions));
            }
        }
    }

    /// Inserts the verified batches into the mempool in order, syncs them, and responds to their clients.
    fn admit_verified(&mut self) {
        let mut records = Vec::new();
        let mut responses = Vec::new();
        let mut releases = Vec::new();
        while let Some((batch, verdicts)) = self.pipeline.pop_verified() {
            releases.push((batch.lane, batch.released_at));
            if self.is_paced {
                self.backlogs[batch.lane].end_verifying(batch.clients.len());
            }
            let inserted = self.intake.signatures.insert_local(verdicts);
            let is_new =
                |insertion: &Insertion| !matches!(insertion, Insertion::Known { newly_local: false });
            let fresh = inserted.iter().flatten().filter(|(_, insertion)| is_new(insertion));
            let fresh: Vec<OutgoingTransaction> = fresh.map(|(verified, _)| to_outgoing(verified)).collect();
            // Gossip makes no durability guarantee, so it need not wait for the sync.
            self.intake.gossip(&fresh);
            records.extend(fresh.into_iter().map(|(_, bytes)| bytes));
            let answers = self.build_responses(batch.lane, batch.clients.into_iter().zip(inserted));
            responses.extend(batch.replies.into_iter().zip(answers));
        }
        // Respond only after the sync, so that every acknowledged transaction survives a crash.
        let synced = self.write_pool_log(&records).inspect_err(|error| self.stop.fail(error.to_string()));
        for (lane, released_at) in releases {
            self.backlogs[lane].note_admission_time(released_at.elapsed());
        }
        for (reply, response) in responses {
            // The client may have disconnected.
            let _ =
                reply.send(if synced.is_ok() { response } else { response.and(Err(SubmitError::Stopping)) });
        }
    }

    /// Builds the clients' responses for a batch of submissions. Also counts each new executable transaction
    /// towards the backpressure limit.
    fn build_responses(
        &mut self,
        lane: usize,
        group: impl Iterator<Item = (SenderActivity, InsertResult)>,
    ) -> Vec<SubmitResult> {
        let now = Instant::now();
        let pool = self.intake.pool.lock();
        let base_fee = self.intake.pool.base_fee();
        let answer = |(client, inserted): (SenderActivity, InsertResult)| {
            let (verified, insertion) = inserted?;
            let id = verified.id();
            let waiting = pool.waiting(verified.id(), base_fee);
            let Insertion::Added { replaced, .. } = insertion else {
                return Ok(AcceptedSubmission { id, is_new: false, replaced: None, waiting });
            };
            if self.is_paced && waiting == Some(Waiting::Turn) {
                self.backlogs[lane].note_admitted(client, verified.sender(), id, now);
            }
            Ok(AcceptedSubmission { id, is_new: true, replaced, waiting })
        };
        group.map(answer).collect()
    }

    fn write_pool_log(&mut self, transactions: &[Bytes]) -> Result<(), JournalError> {
        if transactions.is_empty() {
            return Ok(());
        }
        let pool = &self.intake.pool;
        let live_bytes = pool.lock().local_bytes();
        let live = || {
            // The log calls this between the append and a compaction.
            stall::note_progress();
            pool.lock().local().map(|verified| verified.transaction().clone()).collect()
        };
        stall::run_as_activity(Activity::Step, || {
            stall::watch_sync(|| self.log.record(transactions, live_bytes, live))
        })
    }
}

fn to_outgoing(verified: &VerifiedTransaction) -> OutgoingTransaction {
    (verified.id(), verified.transaction().to_bytes().into())
}

fn reject_as_overloaded(submission: QueuedSubmission) {
    // The client may have disconnected.
    let _ = submission.reply.send(Err(SubmitError::Overloaded));
}

#[cfg(test)]
#[path = "submissions_tests.rs"]
mod tests;
