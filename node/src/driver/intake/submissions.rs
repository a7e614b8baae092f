//! The thread that takes clients' transactions: checks them, puts them into the pool, and writes the pool log.
//!
//! A client hears that its transaction is pending only after the log is synced. One thread does all of this, so
//! that also holds for a client that submits the same transaction meanwhile. Submissions that arrive together
//! share one check and one sync.

use std::thread::JoinHandle;
use std::time::Instant;

use alloy_primitives::Bytes;
use crossbeam_channel::{Receiver, TrySendError, never, select};
use synod_types::{Transaction, TransactionId, VerifiedTransaction};
use tokio::sync::{oneshot, watch};

use super::Intake;
use super::backlog::{Backlog, Client};
use super::direct::Outgoing;
use super::shared_pool::{Inserted, Refused};
use crate::driver::stop::Stop;
use crate::mempool::journal::{JournalError, PoolLog};
use crate::mempool::verify::Busy;
use crate::mempool::{BlockRoom, Insertion, Waiting};

/// How many submissions may wait for this thread. More are refused as busy.
pub(in crate::driver) const QUEUE: usize = 8_192;
/// The most transactions in one entry of the queue for gossip.
const OUTGOING_GROUP: usize = 128;
/// A transaction is heavy if a block has gas for fewer than this many of it.
const HEAVY_PER_BLOCK: u64 = 64;
/// Up to this much gas is never heavy, however small the blocks are.
const ORDINARY_GAS: u64 = 100_000;

/// A client's transaction, and where the answer goes.
pub(super) struct Submission {
    pub(super) transaction: Transaction,
    pub(in crate::driver) reply: oneshot::Sender<Result<Submitted, Refused>>,
}

/// The result of a submission.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::driver) struct Submitted {
    pub(in crate::driver) id: TransactionId,
    /// Whether the pool did not have it before.
    pub(in crate::driver) is_new: bool,
    /// The transaction that it replaced.
    pub(in crate::driver) replaced: Option<TransactionId>,
    /// What it waits for.
    pub(in crate::driver) waiting: Option<Waiting>,
}

impl Intake {
    /// Takes a client's transaction: checks it, puts it into the pool and writes it to the pool log.
    /// Submitting it again while it waits changes nothing (RPC-4).
    pub(in crate::driver) async fn submit(&self, transaction: Transaction) -> Result<Submitted, Refused> {
        let (reply, answer) = oneshot::channel();
        self.submissions.try_send(Submission { transaction, reply }).map_err(|error| match error {
            TrySendError::Full(_) => Refused::Busy(Busy),
            TrySendError::Disconnected(_) => Refused::Stopping,
        })?;
        answered(answer, self.running.clone()).await
    }

    /// Restores transactions from the pool log after a restart. The nonce check refuses those that the chain
    /// has by now.
    pub(in crate::driver) fn restore(&self, transactions: Vec<Transaction>) -> usize {
        let inserted = self.signatures.take_logged(transactions);
        let restored = inserted.into_iter().flatten();
        let restored: Vec<Outgoing> = restored.map(|(one, _)| encoded(&one)).collect();
        self.gossip(&restored);
        restored.len()
    }

    /// Sends encoded transactions to the peers.
    fn gossip(&self, transactions: &[Outgoing]) {
        for group in transactions.chunks(OUTGOING_GROUP) {
            if let Err(TrySendError::Full(_)) = self.outgoing.try_send(group.to_vec()) {
                tracing::debug!("transactions are not gossiped: the queue is full");
            }
        }
    }
}

/// Waits for an answer while the thread runs. What is still in its queue when it ends is neither answered nor dropped.
async fn answered(
    answer: oneshot::Receiver<Result<Submitted, Refused>>,
    mut running: watch::Receiver<()>,
) -> Result<Submitted, Refused> {
    tokio::select! {
        biased;
        answer = answer => answer.unwrap_or(Err(Refused::Stopping)),
        _ = running.changed() => Err(Refused::Stopping),
    }
}

/// The thread's state.
pub(super) struct Submissions {
    pub(in crate::driver) intake: Intake,
    pub(in crate::driver) log: PoolLog,
    /// One for ordinary transactions, and one for heavy ones. Blocks take few of those, and the others pass them in
    /// the pool, so they must not wait behind them here.
    pub(super) backlogs: [Backlog<Submission>; 2],
    /// Whether the backlog is limited. On a mined chain long waits are normal, and fees decide what stays in the pool.
    pub(super) is_paced: bool,
    pub(in crate::driver) stop: Stop,
    /// Never sends. It is dropped when the thread ends.
    pub(super) _running: watch::Sender<()>,
}

impl Submissions {
    /// Starts the thread. It takes submissions until the node stops. `moves` signals each new tip.
    ///
    /// # Errors
    /// The system has no thread left.
    pub(in crate::driver) fn spawn(
        self,
        submitted: Receiver<Submission>,
        moves: Receiver<()>,
    ) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name("submissions".to_owned()).spawn(move || self.run(&submitted, &moves))
    }

    fn run(mut self, submitted: &Receiver<Submission>, moves: &Receiver<()>) {
        let idle = never();
        let mut next_group = Instant::now();
        loop {
            let pause = self.intake.demand.until_tick();
            let first = select! {
                recv(submitted) -> one => one.ok(),
                recv(if self.backlogs.iter().all(Backlog::is_empty) { &idle } else { moves }) -> _ => {
                    self.note_tip();
                    None
                }
                recv(self.stop.signal()) -> _ => return,
                default(pause) => None,
            };
            if first.is_some() {
                std::thread::sleep(next_group.saturating_duration_since(Instant::now()).min(pause));
            }
            self.hold(first);
            while !self.stop.is_stopping() {
                let now = Instant::now();
                if moves.try_recv().is_ok() {
                    self.note_tip();
                }
                self.hold(submitted.try_iter().take(QUEUE));
                for lane in 0..self.backlogs.len() {
                    let backlog = &mut self.backlogs[lane];
                    let group = backlog.release(now);
                    backlog.overdue(now).into_iter().for_each(refuse);
                    if !group.is_empty() {
                        next_group = now + backlog.linger(now);
                        self.take_group(lane, group);
                    }
                }
                self.intake.demand.tick();
                if !self.backlogs.iter().any(|backlog| backlog.has_more(Instant::now())) {
                    break;
                }
            }
        }
    }

    fn note_tip(&mut self) {
        let pool = self.intake.pool.lock();
        for backlog in &mut self.backlogs {
            backlog.moved(|id| pool.has(id), Instant::now());
        }
    }

    fn hold(&mut self, submissions: impl IntoIterator<Item = Submission>) {
        let now = Instant::now();
        let heavy_gas = BlockRoom::within(&self.intake.pool.rules().limits).gas.0 / HEAVY_PER_BLOCK;
        for one in submissions {
            let lane = usize::from(one.transaction.body().gas_limit.0 > heavy_gas.max(ORDINARY_GAS));
            self.backlogs[lane].hold(one.transaction.sender(), one, now).unwrap_or_else(refuse);
        }
    }

    fn take_group(&mut self, lane: usize, group: Vec<(Client, Submission)>) {
        let (transactions, replies): (Vec<_>, Vec<_>) =
            group.into_iter().map(|(client, one)| (one.transaction, (client, one.reply))).unzip();
        let inserted = self.intake.signatures.take_local(transactions);
        let is_new = |insertion: &Insertion| !matches!(insertion, Insertion::Known { newly_local: false });
        let fresh = inserted.iter().flatten().filter(|(_, insertion)| is_new(insertion));
        let fresh: Vec<Outgoing> = fresh.map(|(verified, _)| encoded(verified)).collect();
        // Gossip promises nothing, so it need not wait for the sync.
        self.intake.gossip(&fresh);
        let answers = self.answers(lane, replies.iter().map(|(client, _)| *client).zip(inserted));
        let fresh: Vec<Bytes> = fresh.into_iter().map(|(_, bytes)| bytes).collect();
        let kept = self.journal(&fresh).inspect_err(|error| self.stop.fail(error.to_string()));
        for ((_, reply), answer) in replies.into_iter().zip(answers) {
            // The client may have disconnected.
            let _ = reply.send(if kept.is_ok() { answer } else { answer.and(Err(Refused::Stopping)) });
        }
    }

    /// The answers for clients. New transactions that wait only for their turn join the backlog.
    fn answers(
        &mut self,
        lane: usize,
        group: impl Iterator<Item = (Client, Inserted)>,
    ) -> Vec<Result<Submitted, Refused>> {
        let now = Instant::now();
        let pool = self.intake.pool.lock();
        let base_fee = self.intake.pool.base_fee();
        let answer = |(client, inserted): (Client, Inserted)| {
            let (verified, insertion) = inserted?;
            let id = verified.id();
            let waiting = pool.waiting(verified.id(), base_fee);
            let Insertion::Added { replaced, .. } = insertion else {
                return Ok(Submitted { id, is_new: false, replaced: None, waiting });
            };
            if self.is_paced && waiting == Some(Waiting::Turn) {
                self.backlogs[lane].entered(client, verified.sender(), id, now);
            }
            Ok(Submitted { id, is_new: true, replaced, waiting })
        };
        group.map(answer).collect()
    }

    fn journal(&mut self, transactions: &[Bytes]) -> Result<(), JournalError> {
        if transactions.is_empty() {
            return Ok(());
        }
        self.log.append(transactions)?;
        if !self.log.is_due(self.intake.pool.lock().local_bytes()) {
            return Ok(());
        }
        let live: Vec<Transaction> =
            self.intake.pool.lock().local().map(|one| one.transaction().clone()).collect();
        self.log.compact(&live)
    }
}

fn encoded(verified: &VerifiedTransaction) -> Outgoing {
    (verified.id(), verified.transaction().to_bytes().into())
}

fn refuse(submission: Submission) {
    // The client may have disconnected.
    let _ = submission.reply.send(Err(Refused::Overloaded));
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn a_submission_that_stays_in_the_queue_is_refused_when_the_thread_ends() {
        let (_queued, answer) = oneshot::channel();
        let (_, running) = watch::channel(());
        let answer = tokio::time::timeout(Duration::from_secs(30), answered(answer, running)).await;
        assert!(matches!(answer, Ok(Err(Refused::Stopping))));
    }

    #[tokio::test]
    async fn the_last_answer_of_the_thread_counts() {
        let (reply, answer) = oneshot::channel();
        let (_, running) = watch::channel(());
        assert!(reply.send(Err(Refused::Overloaded)).is_ok());
        assert!(matches!(answered(answer, running).await, Err(Refused::Overloaded)));
    }
}
