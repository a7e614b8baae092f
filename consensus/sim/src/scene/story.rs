//! A story: what happened in a scene or a run. Text, diagram and player all show this one value.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::words::Vertex;

/// A scene or a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Story {
    /// The scene's name, or its file's.
    pub name: String,
    /// Its title.
    pub title: String,
    /// Its part of the course, if it is shown among the course's scenes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<&'static str>,
    /// One for each `protocol` line.
    pub acts: Vec<Act>,
    /// Its point, in its author's words. They hold only if nothing is `unmet`.
    pub shows: String,
    /// The `expect` lines that did not come true, with what happened instead.
    pub unmet: Vec<String>,
}

/// One set of members, from their start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Act {
    /// What they run.
    pub protocol: String,
    /// Their names. Events and states use their positions here.
    pub cast: Vec<String>,
    /// The first step is their start.
    pub steps: Vec<Step>,
    /// What they have decided in the end.
    pub result: String,
}

/// Things that happen at the same time.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Step {
    /// Its line in the script, or in the trace.
    pub line: usize,
    /// The author's words before it.
    pub note: String,
    /// The events in sentences.
    pub told: Vec<Paragraph>,
    /// The events, in order.
    pub events: Vec<Event>,
    /// Each member's state afterwards.
    pub states: Vec<State>,
    /// EPaxos' dependencies or the miners' tree, afterwards.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub graph: Vec<Vertex>,
}

/// A cause and its effects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Paragraph {
    /// `Member 1 gets PREPARE(ballot 1.0) from 0`.
    pub head: String,
    /// `sends PROMISE(…) to 0`.
    pub lines: Vec<String>,
}

/// One thing that happens at a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Event {
    /// Its kind.
    pub kind: Kind,
    /// Where it happens. For a message that is lost or delayed, its sender.
    pub member: usize,
    /// The message or record in words. Otherwise a clause with the member as its subject.
    pub text: String,
    /// The other end of a message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<usize>,
    /// The number that all events of one message share.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<usize>,
    /// The rule that allows it, the first time that the rule is used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

/// The kind of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// The script makes something happen to the member: a client, a timeout, a crash.
    Act,
    /// It sends a message.
    Send,
    /// It gets a message.
    Receive,
    /// Its message is lost.
    Lose,
    /// Its message is held back.
    Delay,
    /// It performs an operation on shared memory.
    Operate,
    /// It makes a record durable.
    Write,
    /// It decides.
    Decide,
    /// It finds a fault, or gives something up.
    Object,
    /// It learns something, or goes on waiting.
    Know,
}

/// A member at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct State {
    /// `leads`, `lies`, `down`, or nothing.
    pub role: &'static str,
    /// What it has on disk or knows, by subject.
    pub facts: Vec<(String, String)>,
    /// Its decisions in order, or a miner's chain; `None` if it is nobody who decides.
    pub decided: Option<Vec<String>>,
}

/// Collects the events of a step.
pub(super) struct Log {
    all: bool,
    events: Vec<Event>,
    messages: usize,
    reasons: BTreeSet<&'static str>,
}

impl Log {
    pub(super) fn new(all: bool) -> Self {
        Self { all, events: Vec::new(), messages: 0, reasons: BTreeSet::new() }
    }

    /// Whether housekeeping is told.
    pub(super) fn is_all(&self) -> bool {
        self.all
    }

    pub(super) fn note(&mut self, kind: Kind, member: usize, text: impl Into<String>) {
        self.events.push(Event { kind, member, text: text.into(), peer: None, message: None, why: None });
    }

    /// Gives the last event its reason, unless that was given before.
    pub(super) fn because(&mut self, why: &'static str) {
        if let Some(last) = self.events.last_mut().filter(|_| !why.is_empty() && self.reasons.insert(why)) {
            last.why = Some(why.to_owned());
        }
    }

    pub(super) fn forget_reasons(&mut self) {
        self.reasons.clear();
    }

    /// Notes that a message leaves.
    pub(super) fn send(&mut self, from: usize, to: usize, text: String) -> Ticket {
        self.messages += 1;
        let ticket = Ticket { number: self.messages, from, to, text };
        self.mark(Kind::Send, &ticket);
        ticket
    }

    /// Notes what becomes of a message.
    pub(super) fn mark(&mut self, kind: Kind, ticket: &Ticket) {
        let Ticket { number, from, to, text } = ticket.clone();
        let (member, peer) = if kind == Kind::Receive { (to, from) } else { (from, to) };
        self.events.push(Event { kind, member, text, peer: Some(peer), message: Some(number), why: None });
    }

    /// Notes a message that arrives at once.
    pub(super) fn pass(&mut self, from: usize, to: usize, text: String) {
        let ticket = self.send(from, to, text);
        self.mark(Kind::Receive, &ticket);
    }

    /// Tells a hidden message after all, if the events from `first` on would otherwise have no cause.
    pub(super) fn reveal(&mut self, first: usize, from: usize, to: usize, text: String) {
        let (before, effects) = self.events.split_at(first);
        let has_cause = |event: &Event| event.member == to && matches!(event.kind, Kind::Act | Kind::Receive);
        if !effects.is_empty() && !before.iter().any(has_cause) {
            self.messages += 1;
            self.mark(Kind::Receive, &Ticket { number: self.messages, from, to, text });
            self.events[first..].rotate_right(1);
        }
    }

    /// Notes an operation on the memory at this position of the cast.
    pub(super) fn operate(&mut self, member: usize, memory: usize, text: String) {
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

    pub(super) fn take(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }
}

/// A message that was told to leave.
#[derive(Debug, Clone)]
pub(super) struct Ticket {
    number: usize,
    from: usize,
    to: usize,
    text: String,
}
