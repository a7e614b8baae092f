//! Simulates the network of a scene: replicas, and the messages between them. A protocol message is delivered
//! only when the script says so.
//!
//! Disk writes are instant, and housekeeping messages such as heartbeats arrive immediately. There is one
//! clock, but a member's timers fire only in its `timeout` and `repeat` steps. Retransmissions are dropped if
//! they are redundant, or during a `timeout` step. The asynchronous model allows all of this, as long as no message
//! is dropped for ever. A `timeout` step that yields nothing new therefore ends with a retransmission.

mod injection;
mod possible_moves;
mod reasons;
mod steps;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use synod_consensus_core::{Durable, Effect, Input, Peer, Protocol, Replica, Status, Time};
use synod_types::UnixMillis;

use self::reasons::Reasons;
use super::decisions::Decision;
use super::moves::Move;
use super::stage::Stage;
use super::story::{Kind, Log, Ticket};
use crate::journal::ModelJournal;
use crate::pow::EPOCH_MS;
use crate::words::{
    DescribedMessage, Fact, Names, Vertex, Written, calls_for_new_leader, is_housekeeping, restarts_handshake,
};

/// The maximum number of messages and timer events that the replicas may process in one step of a scripted
/// scenario. The limit stops replicas that keep responding to each other for ever.
const INPUTS: usize = 20_000;

/// Tells the reader that a `repeat` line has done more than its name says.
const TIMED_OUT: &str = "waits so long that its timeout fires, and calls for a new leader";

type MessageOf<H> = <<H as Host>::Ordering as Protocol>::Message;

/// The environment in which consensus replicas run during a scripted scenario. It provides their mempools and
/// ledgers.
pub(super) trait Host: Sized {
    type Ordering: Protocol<Message: DescribedMessage, Record: Written>;
    /// The noun by which a scenario's text output refers to a participant, such as "member" or "miner".
    const MEMBER: &'static str;
    /// True if a scenario's text output should say what each idle replica is waiting for, as reported in the
    /// replica's status.
    const TELLS_WAITS: bool = true;

    /// Returns the configuration and the block history with which a replica starts.
    fn start(&mut self, at: usize) -> (Config<Self>, <Self::Ordering as Protocol>::History);
    /// Performs an action that replica `at` has requested, such as appending a block. Requests to send
    /// messages are handled by the network instead.
    fn carry_out(network: &mut Network<Self>, at: usize, effect: Effect<Self::Ordering>, log: &mut Log);
    /// Plays a move that does not concern the network, such as `submit`.
    fn perform(network: &mut Network<Self>, action: &Move, log: &mut Log) -> Result<(), String>;
    /// Returns the moves of this environment, such as `submit`, that are possible for running replica `at`.
    fn moves(&self, at: usize) -> Vec<Move>;
    /// Erases the blocks of replica `at`.
    fn wipe(&mut self, at: usize);
    /// Returns the values that replica `at` has decided, or its chain of blocks.
    fn decisions(&self, at: usize) -> Vec<Decision>;
    /// Returns the name of a value in the mempool of member `at` that an honest `leader` does not have.
    fn value_unknown_to(&self, _at: usize, _leader: usize) -> Option<&str> {
        None
    }
    /// Returns facts that explain the decisions of member `at`, as pairs of a subject and a value.
    fn remarks(&self, _at: usize) -> Vec<(String, String)> {
        Vec::new()
    }
    fn graph(&self) -> Vec<Vertex> {
        Vec::new()
    }
    fn lies(&self, _at: usize) -> bool {
        false
    }
    /// True if the script chooses this member's messages. The member's replica then takes no more inputs.
    fn is_traitor(&self, _at: usize) -> bool {
        false
    }
    /// Shows a replica's message to the traitors, who may reuse its signatures.
    fn overhear(&mut self, _message: &MessageOf<Self>) {}
    /// Returns the messages that traitor `from` can send to member `to`, whose state is `receiver`.
    fn traitor_messages(&self, _from: usize, _to: usize, _receiver: &Self::Ordering) -> Vec<MessageOf<Self>> {
        Vec::new()
    }
    /// Returns the message with its block altered, or `None` if the message has no block with a payment.
    fn tampered(_message: &MessageOf<Self>, _names: &mut Names) -> Option<MessageOf<Self>> {
        None
    }
    /// Returns the messages that are actually sent instead of `message`. They differ only if the sender is
    /// Byzantine.
    fn alter(&mut self, _at: usize, _to: usize, message: MessageOf<Self>) -> Vec<MessageOf<Self>> {
        vec![message]
    }
    /// Returns the extra messages that a Byzantine member sends in response to a received message.
    fn echo(&mut self, _at: usize, _heard: &MessageOf<Self>) -> Vec<MessageOf<Self>> {
        Vec::new()
    }
}

pub(super) type Config<H> = <<H as Host>::Ordering as Protocol>::Config;

struct Member<P: Protocol> {
    /// The running replica and its configuration, or `None` while the member is down.
    running: Option<(Replica<P>, P::Config)>,
    journal: ModelJournal<P::Record>,
    facts: Vec<Fact>,
}

/// A protocol message that has been sent, but not yet delivered or dropped.
struct InFlight<M> {
    from: usize,
    to: usize,
    message: M,
    text: String,
    /// The handle with which this message's delivery or loss is recorded in the scenario's event log. `None`
    /// if the message is hidden from the output.
    ticket: Option<Ticket>,
    is_delayed: bool,
}

/// Which retransmitted messages the simulated network drops: all of them, only copies of messages that have
/// already arrived, or none.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Lost {
    All,
    Needless,
    None,
}

/// For each protocol message sent so far, keyed by sender, receiver and text: true if it has been delivered.
/// Used to recognise retransmissions.
type SentMessages = BTreeMap<(usize, usize, String), bool>;

enum Work<P: Protocol> {
    Input(usize, Input<P>),
    Deliver(InFlight<P::Message>),
}

pub(super) struct Network<H: Host> {
    pub(super) host: H,
    pub(super) names: Names,
    pub(super) now: Time,
    /// The messages that each replica has sent and received. The scenario's text output uses them to explain
    /// why the replica acts as it does.
    pub(super) reasons: Vec<Reasons>,
    members: Vec<Member<H::Ordering>>,
    flights: Vec<InFlight<MessageOf<H>>>,
    work: VecDeque<Work<H::Ordering>>,
    cuts: BTreeSet<(usize, usize)>,
    sent: SentMessages,
    /// True if a protocol message other than housekeeping (such as a heartbeat) has been sent in this step.
    has_news: bool,
    lost_repeats: Lost,
    /// True if a retransmission has been dropped in this step.
    has_lost_repeat: bool,
}

impl<H: Host + 'static> Network<H> {
    pub(super) fn open(host: H, names: Names, count: usize, log: &mut Log) -> Result<Box<dyn Stage>, String> {
        let member = |_| Member { running: None, journal: ModelJournal::default(), facts: Vec::new() };
        let mut network = Self {
            host,
            names,
            now: Time(0),
            reasons: (0..count).map(|_| Reasons::default()).collect(),
            members: (0..count).map(member).collect(),
            flights: Vec::new(),
            work: VecDeque::new(),
            cuts: BTreeSet::new(),
            sent: BTreeMap::new(),
            has_news: false,
            lost_repeats: Lost::Needless,
            has_lost_repeat: false,
        };
        (0..count).for_each(|at| network.start(at, log));
        network.process_queued_inputs(log)?;
        Ok(Box::new(network))
    }
}

impl<H: Host> Network<H> {
    pub(super) fn count(&self) -> usize {
        self.members.len()
    }

    pub(super) fn wall(&self) -> UnixMillis {
        UnixMillis(EPOCH_MS + self.now.0 / 1000)
    }

    /// Fails unless all of these members run their own replicas.
    pub(super) fn check_running(&self, members: &[usize]) -> Result<(), String> {
        for at in members {
            if self.members[*at].running.is_none() {
                return Err(format!("{} {at} is down", H::MEMBER));
            }
            if self.host.is_traitor(*at) {
                return Err(format!("{} {at} is a traitor, and acts only through `send`", H::MEMBER));
            }
        }
        Ok(())
    }

    /// Delivers the messages that wait for traitors, who read every message at once.
    pub(super) fn deliver_to_traitors(&mut self) {
        let flights = self.flights.extract_if(.., |flight| self.host.is_traitor(flight.to));
        self.work.extend(flights.map(Work::Deliver));
    }

    /// Returns the running members to which member `at` is connected.
    pub(super) fn peers(&self, at: usize) -> Vec<usize> {
        let is_linked =
            |other: &usize| self.members[*other].running.is_some() && !self.cuts.contains(&(at, *other));
        (0..self.count()).filter(|other| *other != at).filter(is_linked).collect()
    }

    pub(super) fn feed(&mut self, at: usize, input: Input<H::Ordering>) {
        self.work.push_back(Work::Input(at, input));
    }

    /// Processes all queued inputs, and the housekeeping messages that they cause, until the members are
    /// idle.
    pub(super) fn process_queued_inputs(&mut self, log: &mut Log) -> Result<(), String> {
        for _ in 0..INPUTS {
            log.spend_work(1)?;
            match self.work.pop_front() {
                None => return Ok(()),
                Some(Work::Input(at, input)) => {
                    self.step(at, input, log);
                }
                Some(Work::Deliver(flight)) => self.receive(flight, log),
            }
        }
        Err(format!("the members do not come to rest within {INPUTS} messages"))
    }

    fn start(&mut self, at: usize, log: &mut Log) {
        let (config, history) = self.host.start(at);
        let now = self.now;
        let wall = self.wall();
        let member = &mut self.members[at];
        let records = member.journal.records();
        let proof = Durable::proven_by(&member.journal);
        let replica = Replica::recover(config.clone(), records, history, &proof, at as u64, now, wall);
        member.running = Some((replica, config));
        self.perform_effects(at, log);
        for other in self.peers(at) {
            self.notify_both_ends(at, other, Input::Connected);
        }
    }

    fn notify_both_ends(&mut self, one: usize, other: usize, input: fn(Peer) -> Input<H::Ordering>) {
        self.feed(one, input(Peer(other as u64)));
        self.feed(other, input(Peer(one as u64)));
    }

    /// Passes one input to a replica. Returns true if the input changes what the replica is shown to wait for.
    fn step(&mut self, at: usize, input: Input<H::Ordering>, log: &mut Log) -> bool {
        let wall = self.wall();
        let Some((replica, _)) = &mut self.members[at].running else { return false };
        if self.host.is_traitor(at) {
            return false;
        }
        let before = replica.status();
        replica.step(input, self.now, wall);
        let after = replica.status();
        if is_active_leader(&before) != is_active_leader(&after) {
            log.note(Kind::Know, at, if is_active_leader(&after) { "leads now" } else { "leads no more" });
        }
        self.perform_effects(at, log);
        H::TELLS_WAITS && before.waits_for != after.waits_for
    }

    fn perform_effects(&mut self, at: usize, log: &mut Log) {
        let Member { running: Some((replica, _)), journal, facts } = &mut self.members[at] else { return };
        if let Some(frame) = replica.take_frame() {
            for fact in frame.records.iter().filter_map(|record| record.fact(&mut self.names)) {
                if !facts.contains(&fact) && !self.host.lies(at) {
                    log.note(Kind::Write, at, format!("{} = {}", fact.subject, fact.value));
                }
                match facts.iter_mut().find(|known| known.subject == fact.subject) {
                    Some(known) => *known = fact,
                    None => facts.push(fact),
                }
            }
            journal.write(frame);
            replica.durable(&journal.sync());
        }
        let effects: Vec<_> = std::iter::from_fn(|| replica.next_effect()).collect();
        for effect in effects {
            match effect {
                Effect::Send { to, message } => self.send_from_replica(at, to.0 as usize, message, log),
                Effect::Broadcast(message) => {
                    (0..self.count()).for_each(|to| self.send_from_replica(at, to, message.clone(), log));
                }
                Effect::Accuse { peer, fault } => {
                    log.note(Kind::Object, at, format!("accuses {peer}: it {fault}"));
                }
                other => H::carry_out(self, at, other, log),
            }
        }
    }

    fn send_from_replica(&mut self, from: usize, to: usize, message: MessageOf<H>, log: &mut Log) {
        self.host.overhear(&message);
        if !self.host.lies(from) {
            let words = message.words(&mut self.names);
            self.reasons[from].record_explanation(&words, self.members.len());
            let is_repeating = self.lost_repeats == Lost::None;
            if is_repeating && calls_for_new_leader(words.name) && !log.has_noted(from, TIMED_OUT) {
                log.note(Kind::Know, from, TIMED_OUT);
            }
        }
        if self.peers(from).contains(&to) {
            for message in self.host.alter(from, to, message) {
                self.post(from, to, message, log);
            }
        }
    }

    fn post(&mut self, from: usize, to: usize, message: MessageOf<H>, log: &mut Log) {
        let words = message.words(&mut self.names);
        let text = words.to_string();
        let is_chore = is_housekeeping(words.name);
        if restarts_handshake(words.name) {
            // The new handshake may consist of the same messages as the last one. If they were dropped as repeats, a
            // follower could never rejoin its leader.
            forget_sent(&mut self.sent, &|sender, receiver| {
                [(from, to), (to, from)].contains(&(sender, receiver))
            });
        }
        let is_lost = match self.sent.get(&(from, to, text.clone())) {
            Some(true) => self.lost_repeats != Lost::None,
            Some(false) => self.lost_repeats == Lost::All,
            None => false,
        };
        if self.flights.iter().any(|it| (it.from, it.to, &it.message) == (from, to, &message)) {
            // The same message is still on its way.
            self.has_news |= !is_lost;
            return;
        }
        let ticket =
            (log.includes_housekeeping() || !(is_chore || is_lost)).then(|| log.send(from, to, text.clone()));
        if ticket.is_some() && !self.host.lies(from) {
            let is_repeat = self.sent.contains_key(&(from, to, text.clone()));
            log.explain_last_event(self.reasons[from].for_message(&text, is_repeat));
        }
        let flight = InFlight { from, to, message, text, ticket, is_delayed: false };
        if is_lost {
            self.has_lost_repeat = true;
            flight.mark(Kind::Lose, log);
        } else if is_chore {
            self.work.push_back(Work::Deliver(flight));
        } else {
            self.has_news = true;
            self.sent.insert((from, to, flight.text.clone()), false);
            self.flights.push(flight);
            self.deliver_to_traitors();
        }
    }

    fn receive(&mut self, flight: InFlight<MessageOf<H>>, log: &mut Log) {
        flight.mark(Kind::Receive, log);
        let InFlight { from, to, message, text, ticket, .. } = flight;
        self.sent.entry((from, to, text.clone())).and_modify(|has_arrived| *has_arrived = true);
        if self.host.is_traitor(to) {
            return;
        }
        let before = log.events().len();
        let mut has_new_status = false;
        let Some((_, config)) = &self.members[to].running else { return };
        let why = if ticket.is_none() { message.words(&mut self.names).why } else { "" };
        let echoes = self.host.echo(to, &message);
        let peer = Peer(from as u64);
        if H::Ordering::awaits(config, &message) {
            match H::Ordering::check(config, peer, message) {
                Ok(message) => {
                    self.reasons[to].note_received(from, &text);
                    has_new_status = self.step(to, Input::Message { from: peer, message }, log);
                }
                Err(fault) => log.note(Kind::Object, to, format!("refuses it: {from} {fault}")),
            }
        }
        for echo in echoes {
            self.post(to, from, echo, log);
        }
        if ticket.is_none() && (has_new_status || log.events().len() > before) {
            log.record_housekeeping_receipt(before, from, to, text, why);
        }
    }
}

/// Forgets the messages whose sender and receiver satisfy `is_forgotten`. The predicate is a trait object, so that
/// the map's removal code is compiled once for all protocols.
fn forget_sent(sent: &mut SentMessages, is_forgotten: &dyn Fn(usize, usize) -> bool) {
    sent.retain(|(from, to, _), _| !is_forgotten(*from, *to));
}

/// Returns true if the replica reports that it is the leader, and that its view or ballot is established
/// rather than still being set up.
fn is_active_leader(status: &Status) -> bool {
    let facts = &status.facts;
    let has_fact =
        |names: [&str; 2], value| facts.iter().any(|(name, is)| names.contains(name) && is == value);
    has_fact(["is_leader", "is_primary"], "true") && !has_fact(["view_active", "ballot_active"], "false")
}

impl<M> InFlight<M> {
    fn mark(&self, kind: Kind, log: &mut Log) {
        if let Some(ticket) = &self.ticket {
            log.record_message_event(kind, ticket);
        }
    }
}
