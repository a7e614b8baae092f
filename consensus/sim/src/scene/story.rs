//! Defines the story: the step-by-step record of a scene (scripted scenario) or a simulation run. The text
//! output, the diagram and the interactive player all render this record.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::words::Vertex;

/// What a member waits for if it must fetch a value before it can continue.
pub(super) const MISSING_VALUE: &str =
    "a value that it knows only by its hash; its next timeout fetches the value";

/// A part of what a member waits for if the leader lacks its pending value. Real nodes forward transactions to
/// each other, but the members of a scene do not.
pub(super) const LEADER_LACKS: &str = "but that leader lacks";

/// The step-by-step record of a scripted protocol scenario or a simulation, from which the text output and
/// the diagrams are rendered.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Story {
    /// The name of the built-in scenario, or of the script file, that produced this record.
    pub name: String,
    /// The title shown to the reader.
    pub title: String,
    /// The topic, such as "Paxos", under which the HTML player lists this scenario. Set only when all
    /// built-in scenarios are shown together.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<&'static str>,
    /// The sections of the scenario. Each `protocol` line of the script starts a new section, with fresh
    /// participants.
    pub acts: Vec<Act>,
    /// The script author's summary of what the scenario demonstrates. It is accurate only if all of the
    /// script's `expect` assertions held, that is, if `unmet` is empty.
    pub shows: String,
    /// The script's `expect` assertions that failed, each with what happened instead.
    pub unmet: Vec<String>,
    /// The script's `expect` assertions that test nothing, because they name something that cannot happen.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A section of a scripted scenario, in which one set of participants runs one protocol from its initial
/// state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Act {
    /// The name of the protocol that the members run.
    pub protocol: String,
    /// The names of the participants. Events and states refer to participants by their index in this list.
    pub cast: Vec<String>,
    /// The steps in order. The first step shows the members' initial state.
    pub steps: Vec<Step>,
    /// A sentence that summarises what the members finally decided.
    pub result: String,
    /// Sentences about the members that cannot continue until the script fires their timeout.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub advice: Vec<String>,
}

/// A group of events that are shown together, with the members' resulting states.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Step {
    /// The number of the script line or trace line that caused this step.
    pub line: usize,
    /// Commentary to show before this step, such as the text of the script's `say` lines.
    pub note: String,
    /// The step's events, described in English sentences for the reader.
    #[serde(rename = "told")]
    pub narration: Vec<Paragraph>,
    /// The step's events, in order.
    pub events: Vec<Event>,
    /// Each member's state after the step.
    pub states: Vec<State>,
    /// The EPaxos dependency graph or the proof-of-work block tree after the step.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub graph: Vec<Vertex>,
    /// The receipts of background messages, such as heartbeats, that changed a member's state and are not among
    /// `events`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub background: Vec<Event>,
    /// True if the script marks this step as the one in which the protocol stops an attack.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_defence: bool,
}

/// A paragraph of a scenario's text output, which describes a protocol event and its effects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Paragraph {
    /// The opening sentence, such as `Member 1 gets PREPARE(ballot 1.0) from 0`.
    pub head: String,
    /// The effects that follow the opening sentence, such as `sends PROMISE(…) to 0`.
    pub lines: Vec<String>,
}

/// An event at one member, such as sending a message or deciding a value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Event {
    /// The kind of event.
    pub kind: Kind,
    /// The member at which the event happens. For a lost or delayed message, this is the sender.
    pub member: usize,
    /// The text shown for the event. It describes the message or the record written to disk, if there is one.
    /// Otherwise it is a phrase that follows the participant's name, such as "crashes".
    pub text: String,
    /// For a message event, the member at the other end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<usize>,
    /// An ID that links the send, receive, loss and delay events of one message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<usize>,
    /// An explanation of the protocol rule behind the event. It is given only the first time that the rule
    /// applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

/// The kind of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// The script acts on the member, for example with a client request, a timeout or a crash.
    Act,
    /// The member sends a message.
    Send,
    /// The member receives a message.
    Receive,
    /// A message from the member is lost.
    Lose,
    /// A message from the member is delayed.
    Delay,
    /// The process performs an operation on shared memory.
    Operate,
    /// The member writes a journal record to disk.
    Write,
    /// The member decides a value.
    Decide,
    /// The member detects a fault, or abandons a proposal, block or attempt.
    Object,
    /// The member learns something, or keeps waiting.
    Know,
}

/// A snapshot of a member's state, for display.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct State {
    /// The member's role: `leads`, `lies` (Byzantine), `down`, or an empty string.
    pub role: &'static str,
    /// What the member has stored or knows, as pairs of a subject and a value.
    pub facts: Vec<(String, String)>,
    /// The member's decisions in order, or a miner's chain. `None` for a participant that makes no decisions.
    pub decided: Option<Vec<String>>,
}

/// Collects the events, such as messages and decisions, of the current step of a scripted scenario.
pub(super) struct Log {
    all: bool,
    events: Vec<Event>,
    messages: usize,
    reasons: BTreeSet<&'static str>,
    background: Vec<Event>,
    /// The work that the rest of the script may take, counted in inputs to replicas.
    work_left: usize,
}

impl Log {
    pub(super) fn new(all: bool) -> Self {
        Self {
            all,
            events: Vec::new(),
            messages: 0,
            reasons: BTreeSet::new(),
            background: Vec::new(),
            work_left: usize::MAX,
        }
    }

    pub(super) fn with_work_limit(work_left: usize) -> Self {
        Self { work_left, ..Self::new(false) }
    }

    pub(super) fn spend_work(&mut self, work: usize) -> Result<(), String> {
        let left = self.work_left.checked_sub(work);
        self.work_left =
            left.ok_or("the game has become too long to replay; remove some moves, such as idle timeouts")?;
        Ok(())
    }

    /// True if the log includes housekeeping messages such as heartbeats.
    pub(super) fn includes_housekeeping(&self) -> bool {
        self.all
    }

    pub(super) fn note(&mut self, kind: Kind, member: usize, text: impl Into<String>) {
        self.events.push(Event { kind, member, text: text.into(), peer: None, message: None, why: None });
    }

    /// True if the current step has an event with this text at this member.
    pub(super) fn has_noted(&self, member: usize, text: &str) -> bool {
        self.events.iter().any(|event| event.member == member && event.text == text)
    }

    /// Attaches an explanation to the last event, unless the same explanation was given before.
    pub(super) fn explain_last_event(&mut self, why: &'static str) {
        if let Some(last) = self.events.last_mut()
            && !why.is_empty()
            && self.reasons.insert(why)
        {
            last.why = Some(why.to_owned());
        }
    }

    pub(super) fn forget_reasons(&mut self) {
        self.reasons.clear();
    }

    /// Records that a message is sent, and returns a handle for the message's later events.
    pub(super) fn send(&mut self, from: usize, to: usize, text: String) -> Ticket {
        self.messages += 1;
        let ticket = Ticket { number: self.messages, from, to, text };
        self.record_message_event(Kind::Send, &ticket);
        ticket
    }

    /// Records that a message is sent, received, lost or delayed.
    pub(super) fn record_message_event(&mut self, kind: Kind, ticket: &Ticket) {
        let Ticket { number, from, to, text } = ticket.clone();
        let (member, peer) = if kind == Kind::Receive { (to, from) } else { (from, to) };
        self.events.push(Event { kind, member, text, peer: Some(peer), message: Some(number), why: None });
    }

    /// Records a message that is sent and received in the same step.
    pub(super) fn record_instant_delivery(&mut self, from: usize, to: usize, text: String) {
        let ticket = self.send(from, to, text);
        self.record_message_event(Kind::Receive, &ticket);
    }

    /// Records that a normally hidden message, such as a heartbeat, has changed its receiver's state. The receipt
    /// becomes an event if it triggered the events from index `first` onwards, and the reader would otherwise see
    /// no cause for them. Any other receipt is listed in the step's background.
    pub(super) fn record_housekeeping_receipt(
        &mut self,
        first: usize,
        from: usize,
        to: usize,
        text: String,
        why: &'static str,
    ) {
        let (before, effects) = self.events.split_at(first);
        let has_cause = |event: &Event| event.member == to && matches!(event.kind, Kind::Act | Kind::Receive);
        if !effects.is_empty() && !before.iter().any(has_cause) {
            self.messages += 1;
            self.record_message_event(Kind::Receive, &Ticket { number: self.messages, from, to, text });
            self.explain_last_event(why);
            self.events[first..].rotate_right(1);
            return;
        }
        let why = (!why.is_empty()).then(|| why.to_owned());
        let receipt = Event { kind: Kind::Receive, member: to, text, peer: Some(from), message: None, why };
        if !self.background.contains(&receipt) {
            self.background.push(receipt);
        }
    }

    /// Records that a process performed a shared-memory operation. Diagrams show the memory as an extra
    /// participant, whose index is `memory`.
    pub(super) fn record_memory_operation(&mut self, member: usize, memory: usize, text: String) {
        self.events.push(Event {
            kind: Kind::Operate,
            member,
            text,
            peer: Some(memory),
            message: None,
            why: None,
        });
    }

    pub(super) fn events(&self) -> &[Event] {
        &self.events
    }

    pub(super) fn take_background(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.background)
    }

    pub(super) fn take(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }
}

/// A handle to a message whose sending has been recorded in the log.
#[derive(Debug, Clone)]
pub(super) struct Ticket {
    number: usize,
    from: usize,
    to: usize,
    text: String,
}
