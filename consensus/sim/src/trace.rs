//! Records the events of a simulation run as a hash and, optionally, as text. Running a seed twice gives the
//! same hash (A11).
//!
//! Each line of text has the time, followed by a delivered message (`0 -> 1: COMMIT(view 0, slot 1, A)`), an
//! action of a process (`1 decides A for slot 1`), or a change of the network. A star marks a Byzantine
//! process.

use std::collections::BTreeSet;

use sha2::{Digest, Sha256};

use synod_consensus_core::time::Time;

use crate::words::{Names, Words, list};

/// The record of a simulation's events: a running SHA-256 hash for checking determinism and, optionally, a
/// readable log.
pub struct Trace {
    hasher: Sha256,
    batch: Vec<u8>,
    lines: Option<Vec<String>>,
    events: u64,
    names: Names,
    liars: BTreeSet<usize>,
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

    /// Adds a readable line. `line` is called only if the trace keeps text.
    pub fn line(&mut self, at: Time, line: impl FnOnce() -> String) {
        if let Some(lines) = self.lines.as_mut().filter(|lines| lines.len() < LINES) {
            lines.push(format!("{at:>12} {}", line()));
        }
    }

    /// Adds a line of text for a delivered message.
    pub(crate) fn message(
        &mut self,
        at: Time,
        from: usize,
        to: usize,
        words: impl FnOnce(&mut Names) -> Words,
    ) {
        let star = self.star(to);
        self.deed(at, from, |names| format!("-> {to}{star}: {}", words(names)));
    }

    /// Adds a line of text that describes an action of a process.
    pub(crate) fn deed(&mut self, at: Time, process: usize, clause: impl FnOnce(&mut Names) -> String) {
        if self.lines.is_some() {
            let star = self.star(process);
            let clause = clause(&mut self.names);
            self.line(at, || format!("{process}{star} {clause}"));
        }
    }

    /// Marks a process as Byzantine in this and all later lines of the trace.
    pub(crate) fn liar(&mut self, at: Time, process: usize, clause: &str) {
        self.liars.insert(process);
        self.deed(at, process, |_| clause.to_owned());
    }

    /// Adds a line of text for cut links, which are given as pairs of a sender and a receiver.
    pub(crate) fn cut(&mut self, at: Time, directions: &[(usize, usize)]) {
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

    fn star(&self, process: usize) -> &'static str {
        if self.liars.contains(&process) { "*" } else { "" }
    }

    /// Returns the number of recorded events.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// Returns the hash of all events, and the lines of text.
    pub fn finish(mut self) -> (String, Vec<String>) {
        self.hasher.update(&self.batch);
        let hash: [u8; 32] = self.hasher.finalize().into();
        (alloy_primitives::hex::encode(hash), self.lines.unwrap_or_default())
    }
}
