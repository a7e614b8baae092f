//! The thread that owns ordering.
//!
//! Only this thread steps the replica. Its inputs come from two bounded queues. Messages from the network may
//! be dropped when their queue is full, because protocols repeat what they need. Answers from the node's own
//! threads are never dropped. Their senders cannot block for good, because this thread never waits for them:
//! what it hands out is queued on their side without waiting, or kept in a backlog here.
//!
//! Records are written and synced before the effects that depend on them are released (GEN-1). A failed write
//! stops the node (GEN-4). Effects that depend on no record are released earlier, so that peers write their
//! records at the same time as this node.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, at, never, select};
use synod_consensus_core::journal::Durable;
use synod_consensus_core::{Effect, Input, Journal, Protocol, Replica, Status, Time};
use tokio::sync::watch;

use super::clock::Clock;
use super::error::NodeError;
use super::stop::Stop;

/// How many messages from the network may wait.
pub(super) const NETWORK_QUEUE: usize = 4096;
/// How many answers from the node's own threads may wait.
pub(super) const ANSWER_QUEUE: usize = 4096;

/// How many more waiting inputs join one group of records.
const GROUP: usize = 64;
/// SnapshotMaker a status costs as much as a step. So a busy thread makes one only this often, ...
const STATUS_PAUSE: Duration = Duration::from_millis(5);
/// ... once it is this far ahead of that pace.
const STATUS_BURST: Duration = Duration::from_secs(1);

/// Where the effects of ordering go. Its methods must not block.
pub(super) trait Outlet<P: Protocol>: Send + 'static {
    /// Carries out one effect or queues it. An effect that finds no room is returned. It is offered again
    /// after the next answer, before any other effect.
    fn carry_out(&mut self, effect: Effect<P>) -> Result<(), Box<Effect<P>>>;
}

/// A journal that the ordering thread writes.
pub trait RecordJournal<R>: Journal + Send + 'static {
    /// Writes the frame and syncs it.
    ///
    /// # Errors
    /// The disk failed, and the node must stop.
    fn write(&mut self, frame: &synod_consensus_core::journal::Frame<R>) -> Result<(), String>;
}

/// The demand for blocks: the transactions that wait in the pool, as reported to ordering.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Demand {
    /// Since when the oldest transaction waits that a block could take now.
    pub(super) oldest_since: Option<Time>,
    /// Since when it is the turn of the first sender in line.
    pub(super) turn_since: Option<Time>,
    /// Bytes of the transactions that are in no offer.
    pub(super) bytes: u64,
}

/// The replica that replaces one whose epoch is over, and what it needs.
pub(super) struct Next<P: Protocol, J> {
    pub(super) replica: Replica<P>,
    pub(super) journal: J,
    /// The new replica's messages from the network. Those for the old one are dropped.
    pub(super) network: Receiver<Input<P>>,
}

impl<P: Protocol, J> Next<P, J> {
    fn into_parts(self) -> (Replica<P>, Option<J>, Receiver<Input<P>>) {
        (self.replica, Some(self.journal), self.network)
    }
}

/// Starts the next replica. Called once the old journal is closed, because both may use the same log.
pub(super) type Begin<P, J> = Box<dyn FnOnce() -> Result<Next<P, J>, NodeError> + Send>;

/// Asked after each step whether another replica takes over. The old one's effects were carried out by then,
/// and those that found no room are void.
pub(super) type Successor<P, J> = Box<dyn FnMut(&Replica<P>) -> Option<Begin<P, J>> + Send>;

/// Where the pool reports what waits. Only the newest report counts, and it is never lost. If an old one
/// arrived last, a committee would wait for a leader that has nothing to propose.
#[derive(Debug, Clone)]
pub(super) struct DemandBoard {
    newest: Arc<Mutex<Option<Demand>>>,
    signal: Sender<()>,
}

impl DemandBoard {
    /// Replaces the last report. The caller must hold one lock while it reads the pool and writes here.
    pub(super) fn write(&self, demand: Demand) {
        *self.newest.lock().unwrap_or_else(PoisonError::into_inner) = Some(demand);
        // A signal that is still unread says the same.
        let _ = self.signal.try_send(());
    }
}

/// The queues into the ordering thread.
pub(super) struct Inputs<P: Protocol> {
    /// Messages and connections.
    pub(super) network: Sender<Input<P>>,
    /// Answers from the node's own threads.
    pub(super) answers: Sender<Input<P>>,
    /// Reports from the pool.
    pub(super) demand: DemandBoard,
}

impl<P: Protocol> Clone for Inputs<P> {
    fn clone(&self) -> Self {
        Self { network: self.network.clone(), answers: self.answers.clone(), demand: self.demand.clone() }
    }
}

/// The receiving ends of [`Inputs`].
pub(super) struct Inbox<P: Protocol> {
    network: Receiver<Input<P>>,
    answers: Receiver<Input<P>>,
    demand: Arc<Mutex<Option<Demand>>>,
    demand_signal: Receiver<()>,
}

impl<P: Protocol> Inbox<P> {
    /// The pool's newest report, if it was not read yet.
    pub(super) fn take_demand(&self) -> Option<Input<P>> {
        let newest = self.demand.lock().unwrap_or_else(PoisonError::into_inner).take();
        newest.map(|Demand { oldest_since, turn_since, bytes }| Input::Demand {
            oldest_since,
            turn_since,
            bytes,
        })
    }
}

pub(super) fn queues<P: Protocol>() -> (Inputs<P>, Inbox<P>) {
    let (network, network_inbox) = crossbeam_channel::bounded(NETWORK_QUEUE);
    let (answers, answers_inbox) = crossbeam_channel::bounded(ANSWER_QUEUE);
    let (signal, demand_signal) = crossbeam_channel::bounded(1);
    let newest = Arc::default();
    let demand = DemandBoard { newest: Arc::clone(&newest), signal };
    (
        Inputs { network, answers, demand },
        Inbox { network: network_inbox, answers: answers_inbox, demand: newest, demand_signal },
    )
}

/// The ordering thread's state.
pub(super) struct OrderingThread<P: Protocol, J, O> {
    /// The state machine.
    pub(super) replica: Replica<P>,
    /// Where its records go. `None` while one replica replaces another.
    pub(super) journal: Option<J>,
    pub(super) outlet: O,
    pub(super) inbox: Inbox<P>,
    pub(super) clock: Clock,
    /// Updated after a step, within [`STATUS_PAUSE`].
    pub(super) status: watch::Sender<Status>,
    /// Ends the node.
    pub(super) stop: Stop,
    /// Whether another replica takes over.
    pub(super) successor: Successor<P, J>,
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
    /// Starts the thread.
    ///
    /// # Errors
    /// The system has no thread left.
    pub(super) fn spawn(self) -> std::io::Result<JoinHandle<()>> {
        self.spawn_after(|| true)
    }

    /// Starts the thread, which first waits for `may_begin`.
    ///
    /// # Errors
    /// The system has no thread left.
    pub(super) fn spawn_after(
        self,
        may_begin: impl FnOnce() -> bool + Send + 'static,
    ) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name("ordering".to_owned()).spawn(move || {
            if may_begin() {
                self.run();
            }
        })
    }

    fn run(mut self) {
        let mut backlog = VecDeque::new();
        let mut paced = Instant::now();
        loop {
            self.release(&mut backlog);
            if let Err(reason) = self.write_records() {
                self.replica.stop(reason.clone());
                self.stop.fail(reason);
                return;
            }
            self.release(&mut backlog);
            if let Some(begin) = (self.successor)(&self.replica) {
                self.journal = None;
                match begin() {
                    Ok(next) => (self.replica, self.journal, self.inbox.network) = next.into_parts(),
                    Err(error) => return self.stop.fail(error.to_string()),
                }
                backlog.clear();
                continue;
            }
            let status_at = self.show_status(&mut paced);
            let Some(input) = self.next_input(status_at) else { return };
            self.step(input);
            // All inputs that wait already share one frame and one sync.
            for _ in 0..GROUP {
                let Some(input) = self.waiting_input() else { break };
                self.step(input);
            }
        }
    }

    /// Updates the status, or returns when to do so. `paced` advances by one pause for each update.
    fn show_status(&self, paced: &mut Instant) -> Option<Instant> {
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

    /// An input that has arrived already.
    fn waiting_input(&self) -> Option<Input<P>> {
        let answered = self.inbox.answers.try_recv().ok();
        answered.or_else(|| self.inbox.take_demand()).or_else(|| self.inbox.network.try_recv().ok())
    }

    /// Writes and syncs records until none is left.
    fn write_records(&mut self) -> Result<(), String> {
        let Some(journal) = &mut self.journal else { return Ok(()) };
        while let Some(frame) = self.replica.take_frame() {
            journal.write(&frame)?;
            self.replica.durable(&Durable::proven_by(journal));
        }
        Ok(())
    }

    /// Hands out effects in order. One that finds no room stays first in the backlog.
    fn release(&mut self, backlog: &mut VecDeque<Effect<P>>) {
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

    /// The next input, or `None` when the node stops. Answers come first, because peers may wait for what
    /// they release.
    fn next_input(&mut self, status_at: Option<Instant>) -> Option<Input<P>> {
        if self.stop.is_stopping() {
            return None;
        }
        if let Ok(input) = self.inbox.answers.try_recv() {
            return Some(input);
        }
        let due = self.replica.wake_at().map(|at| self.clock.instant(at));
        let wake = due.into_iter().chain(status_at).min().map_or_else(never, at);
        select! {
            recv(self.inbox.answers) -> input => input.ok(),
            recv(self.inbox.network) -> input => input.ok(),
            // Demand is reported again after each payload that was taken from the pool, and must not be read
            // before that payload.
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
#[allow(clippy::unwrap_used)]
mod tests {

    use serde::{Deserialize, Serialize};
    use synod_consensus_core::{Context, Frame, FrameNumber, Peer, Verified};
    use synod_types::{BlockHash, Height, Position, UnixMillis};

    use super::*;

    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    enum Word {
        Hint,
        Vote,
    }

    /// On any input it journals a vote, sends it, and then sends a hint.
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

    type Story = Sender<&'static str>;

    struct MemoryJournal(FrameNumber, Story);

    impl Journal for MemoryJournal {
        fn durable_through(&self) -> FrameNumber {
            self.0
        }
    }

    impl RecordJournal<u64> for MemoryJournal {
        fn write(&mut self, frame: &Frame<u64>) -> Result<(), String> {
            self.1.send("a sync").unwrap();
            self.0 = frame.number;
            Ok(())
        }
    }

    struct Mouth(Story);

    impl Outlet<Voter> for Mouth {
        fn carry_out(&mut self, effect: Effect<Voter>) -> Result<(), Box<Effect<Voter>>> {
            self.0
                .send(if matches!(effect, Effect::Broadcast(Word::Hint)) { "a hint" } else { "a vote" })
                .unwrap();
            Ok(())
        }
    }

    #[test]
    fn gen_1_what_promises_nothing_does_not_wait_for_the_disk() {
        let (story, told) = crossbeam_channel::bounded(8);
        let (inputs, inbox) = queues::<Voter>();
        let journal = MemoryJournal(FrameNumber(0), story.clone());
        let proof = Durable::proven_by(&journal);
        let replica = Replica::recover((), Vec::new(), (), &proof, 1, Time(0), UnixMillis(0));
        let status = watch::channel(replica.status()).0;
        let stop = Stop::new();
        let thread = OrderingThread {
            replica,
            journal: Some(journal),
            outlet: Mouth(story),
            inbox,
            clock: Clock::start(),
            status,
            stop: stop.clone(),
            successor: Box::new(|_| None),
        };
        let thread = thread.spawn().unwrap();
        inputs.answers.send(Input::Wake).unwrap();
        let patience = Duration::from_secs(60);
        let story: Vec<_> = (0..3).map(|_| told.recv_timeout(patience).unwrap()).collect();
        assert_eq!(story, ["a hint", "a sync", "a vote"]);
        stop.ask();
        thread.join().unwrap();
    }
}
