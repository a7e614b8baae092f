//! Runs the consensus thread (named `ordering`), which owns the consensus replica.
//!
//! Only this thread steps the replica. Its inputs come from two bounded queues. Network messages may be
//! dropped when their queue is full, because the protocols retransmit what they need. Results from the node's
//! other threads are never dropped. Those threads cannot deadlock with this thread, because it never waits
//! for them: each effect is either queued without blocking or kept in a local backlog.
//!
//! Journal records are written and synced before the effects that depend on them are released (GEN-1). A
//! failed write stops the node (GEN-4). Effects that depend on no record are released first, so that peers
//! can sync their records in parallel with this node.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, at, never, select};
use synod_consensus_core::journal::Durable;
use synod_consensus_core::{Effect, Input, Journal, Protocol, Replica, Status, Time};
use synod_log::LogError;
use tokio::sync::watch;

use super::clock::Clock;
use super::error::NodeError;
use super::stall::{self, Activity};
use super::stop::StopHandle;

/// The capacity of the consensus thread's queue of network messages.
pub(super) const NETWORK_QUEUE: usize = 4096;
/// The capacity of the consensus thread's queue of results from the node's other threads.
pub(super) const ANSWER_QUEUE: usize = 4096;

/// The maximum number of additional queued inputs that are processed before the journal is synced.
const INPUTS_PER_SYNC: usize = 64;
/// The minimum average interval at which the consensus thread publishes its status for the RPC. Building the
/// status costs as much as handling a message, so it is rate-limited.
const STATUS_PAUSE: Duration = Duration::from_millis(25);
/// The burst allowance of the rate limit on publishing the consensus status. After a quiet period,
/// `STATUS_BURST / STATUS_PAUSE` updates may be published without delay.
const STATUS_BURST: Duration = Duration::from_secs(5);

/// Performs the effects that the consensus protocol requests, such as sending messages and appending blocks.
/// Implementations must not block.
pub(crate) trait Outlet<P: Protocol>: Send + 'static {
    /// Performs or queues one action (effect) that the consensus protocol has requested. If the destination's
    /// queue is full, returns the effect as the error. The caller retries it after the next input, ahead of
    /// any later effect.
    fn carry_out(&mut self, effect: Effect<P>) -> Result<(), Box<Effect<P>>>;
}

/// A durable journal to which the consensus thread writes the protocol's records.
pub trait RecordJournal<R>: Journal + Send + 'static {
    /// Writes a frame of records and syncs it to disk.
    ///
    /// # Errors
    /// Fails on an I/O error, after which the node must stop.
    fn write(&mut self, frame: &synod_consensus_core::journal::Frame<R>) -> Result<(), LogError>;

    /// Records outside the journal how far it is durable, so that a later restore can be noticed. If the journal postpones
    /// this, it returns the time at which to call again.
    fn record_progress(&mut self) -> Option<Instant> {
        None
    }
}

/// A summary of the mempool's pending transactions, which tells the consensus protocol when a block is
/// needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PendingSummary {
    /// The time since which the oldest executable transaction has been pending.
    pub(crate) oldest_since: Option<Time>,
    /// The time since which the leader has been expected to include a transaction of the longest-waiting
    /// sender. A long wait indicates censorship.
    pub(crate) turn_since: Option<Time>,
    /// The total size of the pending transactions that this node has not proposed yet.
    pub(crate) bytes: u64,
}

/// The replica, journal and input queue for the next epoch.
pub(crate) struct NextEpoch<P: Protocol, J> {
    pub(super) replica: Replica<P>,
    pub(super) journal: J,
    /// The new replica's queue of network messages. Messages queued for the old replica are dropped.
    pub(super) network: Receiver<Input<P>>,
}

impl<P: Protocol, J> NextEpoch<P, J> {
    fn into_parts(self) -> (Replica<P>, Option<J>, Receiver<Input<P>>) {
        (self.replica, Some(self.journal), self.network)
    }
}

/// A callback that starts the consensus state machine of the next epoch. It is called after the old epoch's
/// vote journal has been closed, because the new epoch may reopen the same files.
pub(super) type BeginEpoch<P, J> = Box<dyn FnOnce() -> Result<NextEpoch<P, J>, NodeError> + Send>;

/// A callback that checks, after each consensus step, whether the current epoch has ended. If so, it returns
/// a function that starts the next epoch's state machine. Any actions of the old state machine that are still
/// waiting for queue space are then discarded.
pub(super) type EpochEndHook<P, J> = Box<dyn FnMut(&Replica<P>) -> Option<BeginEpoch<P, J>> + Send>;

/// A mailbox through which the mempool tells the consensus thread the size and age of its pending
/// transactions. It holds one value, so the newest report is never dropped as it could be from a full queue.
/// With a stale report, a validator might expect a block from a leader that has nothing to propose.
#[derive(Debug, Clone)]
pub(crate) struct DemandBoard {
    newest: Arc<Mutex<Option<PendingSummary>>>,
    signal: Sender<()>,
}

impl DemandBoard {
    /// Publishes the size and age of the pending transactions, replacing any unread report. The caller must
    /// hold a lock from reading the mempool until this call returns, so that an older report cannot overwrite
    /// a newer one.
    pub(crate) fn write(&self, demand: PendingSummary) {
        *self.newest.lock().unwrap_or_else(PoisonError::into_inner) = Some(demand);
        // If the channel is full, a notification is already pending.
        let _ = self.signal.try_send(());
    }
}

/// The sending ends of the consensus thread's input queues.
pub(crate) struct OrderingInputs<P: Protocol> {
    /// The queue for peers' messages and connection events.
    pub(crate) network: Sender<Input<P>>,
    /// The queue for task results from the node's other threads.
    pub(crate) answers: Sender<Input<P>>,
    /// The mailbox through which the mempool reports the size and age of its pending transactions.
    pub(crate) demand: DemandBoard,
}

impl<P: Protocol> Clone for OrderingInputs<P> {
    fn clone(&self) -> Self {
        Self { network: self.network.clone(), answers: self.answers.clone(), demand: self.demand.clone() }
    }
}

/// The receiving ends of [`OrderingInputs`].
pub(crate) struct OrderingInbox<P: Protocol> {
    network: Receiver<Input<P>>,
    answers: Receiver<Input<P>>,
    demand: Arc<Mutex<Option<PendingSummary>>>,
    demand_signal: Receiver<()>,
}

impl<P: Protocol> OrderingInbox<P> {
    /// Takes the mempool's latest report of the size and age of its pending transactions, or returns `None`
    /// if it has already been read.
    pub(super) fn take_demand(&self) -> Option<Input<P>> {
        let newest = self.demand.lock().unwrap_or_else(PoisonError::into_inner).take();
        newest.map(|PendingSummary { oldest_since, turn_since, bytes }| Input::Demand {
            oldest_since,
            turn_since,
            bytes,
        })
    }
}

pub(crate) fn queues<P: Protocol>() -> (OrderingInputs<P>, OrderingInbox<P>) {
    let (network, network_inbox) = crossbeam_channel::bounded(NETWORK_QUEUE);
    let (answers, answers_inbox) = crossbeam_channel::bounded(ANSWER_QUEUE);
    let (signal, demand_signal) = crossbeam_channel::bounded(1);
    let newest = Arc::default();
    let demand = DemandBoard { newest: Arc::clone(&newest), signal };
    (
        OrderingInputs { network, answers, demand },
        OrderingInbox { network: network_inbox, answers: answers_inbox, demand: newest, demand_signal },
    )
}

/// The state of the thread that runs the consensus protocol.
pub(crate) struct OrderingThread<P: Protocol, J, O> {
    /// The consensus protocol's state machine.
    pub(crate) replica: Replica<P>,
    /// The journal for the replica's durable records. `None` only while switching to the next epoch's
    /// replica.
    pub(crate) journal: Option<J>,
    pub(crate) outlet: O,
    pub(crate) inbox: OrderingInbox<P>,
    pub(crate) clock: Clock,
    /// Publishes the replica's status, at most [`STATUS_PAUSE`] after each step.
    pub(crate) status: watch::Sender<Status>,
    /// The node's shutdown handle.
    pub(crate) stop: StopHandle,
    /// The callback that checks whether the next epoch's replica should take over.
    pub(crate) successor: EpochEndHook<P, J>,
}

impl<P, J, O> OrderingThread<P, J, O>
where
    P: Protocol + Send + 'static,
    P::Message: Send,
    P::Record: Send,
    P::Job: Send,
    P::Outcome: Send,
    P::Event: Send,
    P::Fault: Send,
    J: RecordJournal<P::Record>,
    O: Outlet<P>,
{
    /// Starts the `ordering` thread.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(crate) fn spawn(self) -> std::io::Result<JoinHandle<()>> {
        self.spawn_after(|| true)
    }

    /// Starts the `ordering` thread, which first calls `may_begin` and runs the protocol only if that returns
    /// true.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(super) fn spawn_after(
        self,
        may_begin: impl FnOnce() -> bool + Send + 'static,
    ) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name(stall::ORDERING_THREAD.to_owned()).spawn(move || {
            if may_begin() {
                stall::run_as_activity(Activity::Step, || self.run());
            }
        })
    }

    fn run(mut self) {
        let mut backlog = VecDeque::new();
        let mut paced = Instant::now();
        loop {
            self.release_effects(&mut backlog);
            // Effects that need no sync were released above. Sync now, and then release the effects that
            // depend on the records.
            if let Err(error) = self.write_records() {
                // The records may not be on disk. If their votes were sent anyway, the member could
                // contradict them after a restart.
                self.replica.stop(error.to_string());
                self.stop.fail(error.to_string());
                return;
            }
            self.release_effects(&mut backlog);
            if let Some(begin) = (self.successor)(&self.replica) {
                self.journal = None;
                match begin() {
                    Ok(next) => (self.replica, self.journal, self.inbox.network) = next.into_parts(),
                    Err(error) => return self.stop.fail(error.to_string()),
                }
                backlog.clear();
                continue;
            }
            let status_at = self.publish_status(&mut paced);
            let progress_at = self.journal.as_mut().and_then(J::record_progress);
            let retry_at = status_at.into_iter().chain(progress_at).min();
            let Some(input) = stall::run_as_activity(Activity::Idle, || self.next_input(retry_at)) else {
                return;
            };
            self.step(input);
            // Process the inputs that are already queued too, so that they share one journal frame and one
            // sync.
            for _ in 0..INPUTS_PER_SYNC {
                let Some(input) = self.queued_input() else { break };
                self.step(input);
            }
        }
    }

    /// Publishes the replica's status, or returns the time to retry if the rate limit is exceeded. `paced` is
    /// the rate limiter's state, and advances by `STATUS_PAUSE` per update.
    fn publish_status(&self, paced: &mut Instant) -> Option<Instant> {
        let now = Instant::now();
        if *paced > now + STATUS_BURST {
            return Some(now + STATUS_PAUSE);
        }
        *paced = now.max(*paced) + STATUS_PAUSE;
        self.status.send_replace(self.replica.status());
        None
    }

    fn step(&mut self, input: Input<P>) {
        self.replica.step(input, self.clock.now(), self.clock.wall());
    }

    /// Returns an input that is already queued, without blocking.
    fn queued_input(&self) -> Option<Input<P>> {
        let answered = self.inbox.answers.try_recv().ok();
        answered.or_else(|| self.inbox.take_demand()).or_else(|| self.inbox.network.try_recv().ok())
    }

    /// Writes and syncs all of the replica's outstanding journal records.
    fn write_records(&mut self) -> Result<(), LogError> {
        let Some(journal) = &mut self.journal else { return Ok(()) };
        while let Some(frame) = self.replica.take_frame() {
            journal.write(&frame)?;
            self.replica.durable(&Durable::proven_by(journal));
        }
        Ok(())
    }

    /// Performs, in order, the actions (effects) that the consensus state machine has ready, such as sending
    /// messages. If a destination's queue is full, that effect and all later ones stay in `backlog` for the
    /// next call.
    fn release_effects(&mut self, backlog: &mut VecDeque<Effect<P>>) {
        while let Some(effect) = self.replica.next_effect() {
            backlog.push_back(effect);
        }
        while let Some(effect) = backlog.pop_front() {
            if let Err(effect) = self.outlet.carry_out(effect) {
                backlog.push_front(*effect);
                return;
            }
        }
    }

    /// Waits for the next input, or returns `None` when the node stops. Results from the node's other threads
    /// have priority, because peers may be waiting for the messages that they trigger.
    fn next_input(&mut self, retry_at: Option<Instant>) -> Option<Input<P>> {
        if self.stop.is_stopping() {
            return None;
        }
        if let Ok(input) = self.inbox.answers.try_recv() {
            return Some(input);
        }
        let due = self.replica.wake_at().map(|at| self.clock.instant(at));
        let wake = due.into_iter().chain(retry_at).min().map_or_else(never, at);
        select! {
            recv(self.inbox.answers) -> input => input.ok(),
            recv(self.inbox.network) -> input => input.ok(),
            // Demand is reported again after each assembled payload, and that payload must be processed
            // first.
            recv(self.inbox.demand_signal) -> _ => match self.inbox.answers.try_recv() {
                Ok(answer) => Some(answer),
                Err(_) => Some(self.inbox.take_demand().unwrap_or(Input::Wake)),
            },
            recv(self.stop.signal()) -> _ => None,
            recv(wake) -> _ => Some(Input::Wake),
        }
    }
}

#[cfg(test)]
mod tests {

    use serde::{Deserialize, Serialize};
    use synod_consensus_core::{Context, Frame, FrameNumber, Peer, Verified};
    use synod_test_features::wait::DEADLINE;
    use synod_types::{BlockHash, Height, Position, UnixMillis};

    use super::*;

    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    enum Word {
        Hint,
        Vote,
    }

    /// A dummy consensus protocol. On any input it writes a journal record and sends two messages: a `Vote`,
    /// which must wait for the disk sync, and a `Hint`, which need not.
    #[derive(Debug)]
    struct Voter;

    impl Protocol for Voter {
        const NAME: &'static str = "voter";
        type Config = ();
        type Message = Word;
        type Record = u64;
        type History = ();
        type Job = ();
        type Outcome = ();
        type Event = ();
        type Fault = String;

        fn check((): &(), _: Peer, _: Word) -> Result<Verified<Word>, String> {
            Err("it takes no messages".to_owned())
        }

        fn is_promise_free(message: &Word) -> bool {
            matches!(message, Word::Hint)
        }

        fn recover((): (), _: Vec<u64>, (): (), _: &mut Context<'_, Self>) -> Self {
            Self
        }

        fn step(&mut self, _: Input<Self>, context: &mut Context<'_, Self>) {
            context.persist(1);
            context.broadcast(Word::Vote);
            context.broadcast(Word::Hint);
        }

        fn wake_at(&self) -> Option<Time> {
            None
        }

        fn status(&self) -> Status {
            Status {
                protocol: Self::NAME,
                position: Position::default(),
                block_hash: BlockHash::default(),
                settled: Position::default(),
                best_height: Height::default(),
                waits_for: String::new(),
                facts: Vec::new(),
            }
        }
    }

    type EventLog = Sender<&'static str>;

    struct MemoryJournal(FrameNumber, EventLog);

    impl Journal for MemoryJournal {
        fn durable_through(&self) -> FrameNumber {
            self.0
        }
    }

    impl RecordJournal<u64> for MemoryJournal {
        fn write(&mut self, frame: &Frame<u64>) -> Result<(), LogError> {
            self.1.send("a sync").unwrap();
            self.0 = frame.number;
            Ok(())
        }
    }

    struct RecordingOutlet(EventLog);

    impl Outlet<Voter> for RecordingOutlet {
        fn carry_out(&mut self, effect: Effect<Voter>) -> Result<(), Box<Effect<Voter>>> {
            self.0
                .send(if matches!(effect, Effect::Broadcast(Word::Hint)) { "a hint" } else { "a vote" })
                .unwrap();
            Ok(())
        }
    }

    #[test]
    fn gen_1_only_votes_wait_for_the_journal_sync() {
        let (story, recorded) = crossbeam_channel::bounded(8);
        let (inputs, inbox) = queues::<Voter>();
        let journal = MemoryJournal(FrameNumber(0), story.clone());
        let proof = Durable::proven_by(&journal);
        let replica = Replica::recover((), Vec::new(), (), &proof, 1, Time(0), UnixMillis(0));
        let status = watch::channel(replica.status()).0;
        let stop = StopHandle::new();
        let thread = OrderingThread {
            replica,
            journal: Some(journal),
            outlet: RecordingOutlet(story),
            inbox,
            clock: Clock::start(),
            status,
            stop: stop.clone(),
            successor: Box::new(|_| None),
        };
        let thread = thread.spawn().unwrap();
        inputs.answers.send(Input::Wake).unwrap();
        let story: Vec<_> = (0..3).map(|_| recorded.recv_timeout(DEADLINE).unwrap()).collect();
        assert_eq!(story, ["a hint", "a sync", "a vote"]);
        stop.request();
        thread.join().unwrap();
    }
}
