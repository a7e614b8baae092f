//! Records the events of a simulation run as a hash and, optionally, as text. Running a seed twice gives the
//! same hash (A11).
//!
//! Each line of text has the time, followed by a delivered message (`0 -> 1: COMMIT(view 0, slot 1, A)`), an
//! action of a process (`1 decides A for slot 1`), or a change of the network. A star marks a Byzantine
//! process.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use synod_consensus_core::committee;
use synod_consensus_core::time::Time;

use crate::words::{Names, Words, list};

/// The record of a simulation's events: a running SHA-256 hash for checking determinism and, optionally, a
/// readable log.
pub struct Trace {
    hasher: Sha256,
    batch: Vec<u8>,
    lines: Option<Vec<TraceEvent>>,
    events: u64,
    names: Names,
    liars: BTreeSet<usize>,
}

/// One line of a readable trace, as a value from which diagrams are drawn.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceEvent {
    /// The virtual time, in microseconds.
    pub at_us: u64,
    /// The process that acts, or that sent the message. `None` for a change of the network.
    pub process: Option<TracedProcess>,
    /// What kind of event this is.
    pub kind: TraceKind,
    /// The message, or a phrase that follows the process's name.
    pub text: String,
}

/// A process that a trace mentions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TracedProcess {
    /// The process's number.
    pub index: usize,
    /// True if the process is Byzantine.
    pub is_byzantine: bool,
}

/// The kind of an event in a trace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TraceKind {
    /// A message is delivered.
    Message {
        /// The receiver.
        to: TracedProcess,
        /// The message's type, such as `COMMIT`.
        name: String,
    },
    /// The process decides a value, or moves its tip.
    Decision,
    /// The process learns that a block is final.
    Finality,
    /// The process learns of a new leader.
    NewLeader,
    /// The process detects a fault, or undoes blocks.
    Objection,
    /// The process goes down.
    Stop,
    /// The process starts again.
    Restart,
    /// A Byzantine process changes its attack.
    NewAttack,
    /// Any other event.
    Other,
}

impl TraceKind {
    pub(crate) fn of_committee_event(event: &committee::Event) -> Self {
        match event {
            committee::Event::Certified(_) => Self::Finality,
            committee::Event::LeaderChanged { .. } => Self::NewLeader,
            committee::Event::Caught(_) | committee::Event::Diverged { .. } => Self::Objection,
            _ => Self::Other,
        }
    }
}

impl fmt::Display for TraceEvent {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} ", Time(self.at_us))?;
        if let Some(process) = self.process {
            write!(formatter, "{process} ")?;
        }
        if let TraceKind::Message { to, .. } = self.kind {
            write!(formatter, "-> {to}: ")?;
        }
        formatter.write_str(&self.text)
    }
}

impl fmt::Display for TracedProcess {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", self.index, if self.is_byzantine { "*" } else { "" })
    }
}

/// The number of event bytes that are buffered before they are hashed.
const BATCH: usize = 4096;
/// The maximum number of lines kept in a text trace.
const LINES: usize = 2_000_000;

impl Trace {
    /// Creates an empty trace. If `with_text` is true, the trace keeps readable lines as well as the hash.
    pub fn new(with_text: bool) -> Self {
        Self {
            hasher: Sha256::new(),
            batch: Vec::with_capacity(BATCH + 64),
            lines: with_text.then(Vec::new),
            events: 0,
            names: Names::default(),
            liars: BTreeSet::new(),
        }
    }

    /// Adds an event to the trace's hash. `detail` is any number that distinguishes it from similar events,
    /// such as the sender of a message.
    pub fn event(&mut self, at: Time, kind: u8, node: usize, detail: u64) {
        self.events += 1;
        self.batch.extend_from_slice(&at.0.to_be_bytes());
        self.batch.extend_from_slice(&[kind, node as u8]);
        self.batch.extend_from_slice(&detail.to_be_bytes());
        if self.batch.len() >= BATCH {
            self.hasher.update(&self.batch);
            self.batch.clear();
        }
    }

    /// Adds a readable line about the network. `line` is called only if the trace keeps text.
    pub fn line(&mut self, at: Time, line: impl FnOnce() -> String) {
        if let Some(lines) = self.lines.as_mut().filter(|lines| lines.len() < LINES) {
            lines.push(TraceEvent { at_us: at.0, process: None, kind: TraceKind::Other, text: line() });
        }
    }

    /// Adds a line of text for a delivered message.
    pub(crate) fn record_delivery(
        &mut self,
        at: Time,
        from: usize,
        to: usize,
        words: impl FnOnce(&mut Names) -> Words,
    ) {
        if self.lines.is_some() {
            let words = words(&mut self.names);
            let to = TracedProcess { index: to, is_byzantine: self.liars.contains(&to) };
            let kind = TraceKind::Message { to, name: words.name.to_owned() };
            self.record_action(at, from, kind, |_| words.to_string());
        }
    }

    /// Adds a line of text that describes an action of a process.
    pub(crate) fn record_action(
        &mut self,
        at: Time,
        process: usize,
        kind: TraceKind,
        clause: impl FnOnce(&mut Names) -> String,
    ) {
        if let Some(lines) = self.lines.as_mut().filter(|lines| lines.len() < LINES) {
            let process = Some(TracedProcess { index: process, is_byzantine: self.liars.contains(&process) });
            lines.push(TraceEvent { at_us: at.0, process, kind, text: clause(&mut self.names) });
        }
    }

    /// Marks a process as Byzantine in this and all later lines of the trace.
    pub(crate) fn mark_byzantine(&mut self, at: Time, process: usize, clause: &str) {
        self.liars.insert(process);
        self.record_action(at, process, TraceKind::Other, |_| clause.to_owned());
    }

    /// Adds a line of text for cut links, which are given as pairs of a sender and a receiver.
    pub(crate) fn record_cut_links(&mut self, at: Time, directions: &[(usize, usize)]) {
        self.line(at, || {
            let receivers = |from| list(directions.iter().filter(|it| it.0 == from).map(|it| it.1));
            let mut sides: Vec<(Vec<usize>, String)> = Vec::new();
            for from in directions.iter().map(|it| it.0).collect::<BTreeSet<_>>() {
                match sides.iter_mut().find(|(_, to)| *to == receivers(from)) {
                    Some((side, _)) => side.push(from),
                    None => sides.push((vec![from], receivers(from))),
                }
            }
            let sides: Vec<_> =
                sides.iter().map(|(from, to)| format!(" from {} to {to}", list(from))).collect();
            format!("cut{}", if sides.is_empty() { " nowhere".to_owned() } else { sides.join(";") })
        });
    }

    /// Returns the number of recorded events.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// Returns the hash of all events, and the lines of text.
    pub fn finish(self) -> (String, Vec<String>) {
        let (hash, events) = self.into_events();
        (hash, events.iter().map(TraceEvent::to_string).collect())
    }

    /// Returns the hash of all events, and the events that have a line of text.
    pub(crate) fn into_events(mut self) -> (String, Vec<TraceEvent>) {
        self.hasher.update(&self.batch);
        let hash: [u8; 32] = self.hasher.finalize().into();
        (alloy_primitives::hex::encode(hash), self.lines.unwrap_or_default())
    }
}
