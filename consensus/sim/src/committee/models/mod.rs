//! Builds the fault-model table, which shows whether each protocol is safe and live under each timing model
//! and kind of fault.
//!
//! [`Cell::predicted`] gives the outcome from theory, and [`Cell::run`] tests it in the simulator:
//! - A cell is *unsafe* if two honest members end a run with different blocks at the same height.
//! - A cell is *not live* if transactions are still pending long after all faults except the cell's own have
//!   ended. Under asynchrony, an adversarial scheduler prevents a committee from deciding for [`flp::STEPS`]
//!   messages.
//! - A cell is *live* if every run executes all transactions in time.
//!
//! In cells with Byzantine members, the crash-fault-tolerant protocols face a minimal equivocating member
//! ([`two_faced`]). Proof of work has different bounds and a different notion of decision ([`miners`]).
//!
//! To add a protocol, add a line to [`ENTRIES`].
//!
//! Liveness is not evaluated in an unsafe cell, which has no single chain. A transaction may stay pending for
//! 12 seconds after the temporary faults have ended if the delay bound is known, and otherwise for one
//! minute, because the members' timeouts must first grow. Proof of work gets 400 seconds, twice the expected
//! time for 100 blocks.

mod committees;
pub mod flp;
pub mod miners;
#[cfg(test)]
mod tests;
pub mod two_faced;

use std::fmt;

use serde::Serialize;

pub(super) use self::committees::CellConditions;
use self::committees::entry;
use crate::report::{Options, Report, Subject, Timing};
use crate::swarm::Fault;
use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::committee::FaultModel;
use synod_consensus_core::epaxos::EPaxos;
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::paxos::Paxos;
use synod_consensus_core::pbft::Pbft;
use synod_consensus_core::zab::Zab;

/// The maximum number of seeds to try when searching for a safety violation that theory predicts.
const SEARCH: u64 = 400;
/// The number of blocks that a simulated committee must decide before fault injection ends.
const BLOCKS: u64 = 8;

/// A protocol in the fault-model table.
pub struct Entry {
    /// The protocol's name.
    pub name: &'static str,
    subject: Subject,
    /// The kind of fault that the protocol's committee tolerates, or `None` for proof of work.
    committee: Option<FaultModel>,
    /// The maximum number of events in one simulation. A longer simulation is aborted, and counts as neither
    /// live nor stalled.
    events: u64,
    /// The function that simulates the protocol for one seed. It returns the report and, if honest members
    /// disagreed, a description of the disagreement.
    run: fn(&Options, CellConditions) -> (Report, Option<String>),
}

/// The protocols in the fault-model table.
pub static ENTRIES: [Entry; 7] = [
    entry::<Pbft>(),
    entry::<Paxos>(),
    entry::<FastPaxos>(),
    entry::<Zab>(),
    entry::<Bpcon>(),
    entry::<EPaxos>(),
    miners::ENTRY,
];

/// A row of the fault-model table: the number of members, the number of faulty members, and the kind of
/// fault.
type Row = (usize, usize, FaultModel);

/// Whether a protocol is safe and live under given faults and timing. Liveness is not reported for an unsafe
/// case, because the members no longer share one chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// The protocol is both safe and live.
    Live,
    /// The protocol is safe, but may stop making progress.
    NotLive,
    /// Honest members may decide differently.
    Unsafe,
}

impl fmt::Display for Verdict {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::Live => "safe, live",
            Self::NotLive => "safe, not live",
            Self::Unsafe => "unsafe",
        })
    }
}

/// A cell of the fault-model table: one protocol under one timing model, with a number of faults of one kind.
#[derive(Clone, Copy)]
pub struct Cell {
    entry: &'static Entry,
    members: usize,
    faults: usize,
    kind: FaultModel,
    /// The timing model: what the members can assume about message delays.
    pub timing: Timing,
}

impl fmt::Debug for Cell {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.name())
    }
}

/// The result of simulating one protocol under one combination of faults and network timing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Found {
    /// The name of the tested combination of protocol, faults and timing, such as
    /// `paxos-2-of-5-lie-synchronous`.
    pub cell: String,
    /// The outcome that theory predicts.
    pub predicted: Verdict,
    /// The outcome that the simulator observed.
    pub verdict: Verdict,
    /// The number of simulations that were run, each with its own seed.
    pub runs: u64,
    /// The seed of the run that determined the observed outcome.
    pub seed: u64,
    /// A description of the observed safety or liveness failure, or `None` if every simulation was safe and
    /// live.
    pub evidence: Option<String>,
    /// The command that reproduces the run that determined the outcome.
    pub shown_by: String,
    /// An invariant that was violated although the protocol should tolerate the injected faults.
    pub broken: Option<String>,
}

impl Found {
    /// True if the simulated outcome matches the theoretical prediction, and no other invariant was violated.
    pub fn holds(&self) -> bool {
        self.verdict == self.predicted && self.broken.is_none()
    }
}

/// Returns all cells of the fault-model table: every protocol with each fault combination and each timing
/// model.
pub fn cells() -> Vec<Cell> {
    let mut cells = Vec::new();
    for entry in &ENTRIES {
        for (members, faults, kind) in entry.committee.map_or(miners::ROWS, committees::rows) {
            let cell = |timing: &Timing| Cell { entry, members, faults, kind, timing: *timing };
            cells.extend(Timing::ALL.iter().map(cell));
        }
    }
    cells
}

impl Cell {
    /// Returns the protocol's name.
    pub fn protocol(&self) -> &'static str {
        self.entry.name
    }

    /// Describes how many members are faulty and in what way, for example "2 of 5 stop" for two crashes.
    pub fn load(&self) -> String {
        format!("{} of {} {}", self.faults, self.members, self.fault_verb())
    }

    fn fault_verb(&self) -> &'static str {
        if self.kind == FaultModel::Crash { "stop" } else { "lie" }
    }

    /// Returns the name that selects this test case in `synod sim table --only`.
    pub fn name(&self) -> String {
        let Self { entry, members, faults, timing, .. } = self;
        format!("{}-{faults}-of-{members}-{}-{}", entry.name, self.fault_verb(), timing.name())
    }

    /// Returns the number of Byzantine members.
    fn byzantine_count(&self) -> usize {
        if self.kind == FaultModel::Byzantine { self.faults } else { 0 }
    }

    /// Returns whether theory predicts that the protocol is safe and live under this case's faults and
    /// network timing.
    pub fn predicted(&self) -> Verdict {
        match self.entry.committee {
            Some(model) => committees::predicted(self, model),
            None => miners::predicted(self),
        }
    }

    /// Simulates this test case with one seed. The verdict is `None` if the simulation failed for a reason
    /// other than disagreement or lack of progress.
    pub fn run_seed(&self, seed: u64, trace: bool) -> (Report, Option<Verdict>) {
        let (report, verdict, _) = self.try_seed(seed, trace);
        (report, verdict)
    }

    /// Like `run_seed`, but also returns a description of the failure that the simulation found, if any.
    fn try_seed(&self, seed: u64, trace: bool) -> (Report, Option<Verdict>, Option<String>) {
        let is_unsafe = self.predicted() == Verdict::Unsafe;
        // Half of the asynchronous runs are ordinary ones, which test safety. The others are kept undecided.
        let delays_decisions = self.timing == Timing::Asynchronous && !is_unsafe && seed.is_multiple_of(2);
        let only = match (delays_decisions, is_unsafe) {
            (true, _) => Some(Vec::new()),
            (_, true) => Some(vec![Fault::Equivocate, Fault::DoubleVote, Fault::Delay, Fault::Loss]),
            _ => None,
        };
        let options = Options {
            nodes: Some(self.members),
            byzantine: Some(self.byzantine_count()),
            // Under asynchrony, the bound on delays never holds. Here it holds in the end, to show that the
            // members then decide.
            timing: Some(if delays_decisions { Timing::UnknownMoment } else { self.timing }),
            // Losing the vote journal is a worse fault than crashing, so it is not part of the table.
            without: vec![Fault::Wipe],
            only,
            blocks: BLOCKS,
            trace,
            ..Options::of(self.entry.subject, seed)
        };
        let conditions = CellConditions { stopped: self.faults - self.byzantine_count(), delays_decisions };
        let (mut report, split) = (self.entry.run)(&options, conditions);
        report.command = format!("synod sim table --only {} --seed {seed}", self.name());
        let undecided = report.coverage.get(flp::UNDECIDED);
        let is_cut_off = report.events > self.entry.events;
        let (verdict, evidence) = match (&report.violation, split, undecided) {
            (_, Some(split), _) => (Some(Verdict::Unsafe), Some(split)),
            (Some(late), ..) if late.oracle == "A6" && !is_cut_off => {
                (Some(Verdict::NotLive), Some(late.message.clone()))
            }
            (Some(other), ..) => (None, Some(other.message.clone())),
            (None, None, Some(messages)) => {
                (Some(Verdict::NotLive), Some(format!("{messages} messages arrived without a decision")))
            }
            (None, None, None) => (Some(Verdict::Live), None),
        };
        (report, verdict, evidence)
    }

    /// Simulates this test case with `seeds` different seeds. If theory predicts a safety violation, tries up
    /// to `SEARCH` seeds instead, and stops at the first violation.
    pub fn run(&self, seeds: u64) -> Found {
        let is_unsafe = self.predicted() == Verdict::Unsafe;
        self.run_all(0..if is_unsafe { SEARCH } else { seeds })
    }

    /// Runs the given seeds, and stops at the first run that is unsafe or violates another invariant
    /// unexpectedly.
    fn run_all(&self, seeds: impl Iterator<Item = u64>) -> Found {
        let predicted = self.predicted();
        let mut found = Found {
            cell: self.name(),
            predicted,
            verdict: Verdict::Live,
            runs: 0,
            seed: 0,
            evidence: None,
            shown_by: String::new(),
            broken: None,
        };
        for seed in seeds {
            let (report, verdict, evidence) = self.try_seed(seed, false);
            found.runs += 1;
            // With too many Byzantine members, other invariants may fail first. Such a run gives no verdict.
            let is_finding = verdict.is_none() && predicted != Verdict::Unsafe;
            if is_finding || found.runs == 1 || verdict.is_some_and(|verdict| verdict > found.verdict) {
                found.verdict = verdict.unwrap_or(found.verdict);
                found.seed = seed;
                found.evidence = evidence;
                found.shown_by = report.command;
            }
            if is_finding {
                found.broken = report.violation.map(|violation| violation.message);
            }
            if is_finding || found.verdict == Verdict::Unsafe {
                break;
            }
        }
        found
    }
}
