//! The table of models: which protocol is safe, and which is live, under each timing and each kind of fault.
//!
//! [`Cell::predicted`] follows from theory. [`Cell::run`] lets the simulator find out:
//! - A cell is *unsafe* if two honest members end a run with different blocks at the same height.
//! - It is *not live* if transactions still wait long after all faults but the cell's own have ended. Under asynchrony
//!   a scheduler keeps the members of a committee undecided for [`flp::STEPS`] messages.
//! - It is *live* if every run executes everything in time.
//!
//! Protocols whose members only crash get a small liar ([`two_faced`]) in the cells with lying members. Proof of
//! work has other bounds, and decides in another sense ([`miners`]).
//!
//! A new protocol is one line in [`ENTRIES`].

mod committees;
pub mod flp;
pub mod miners;
#[cfg(test)]
mod tests;
pub mod two_faced;

use std::fmt;

use serde::Serialize;

pub(super) use self::committees::Trial;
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

/// The maximum number of seeds in the search for a run that breaks an unsafe cell.
const SEARCH: u64 = 400;
/// The number of blocks that a committee decides before its faults end.
const BLOCKS: u64 = 8;

/// One protocol.
pub struct Entry {
    /// Its name.
    pub name: &'static str,
    subject: Subject,
    /// The faults that its committee tolerates. Proof of work has no committee.
    committee: Option<FaultModel>,
    /// A run with more events than this was cut off, and shows nothing.
    events: u64,
    /// Runs one seed. Also says how honest members came to disagree, if they did.
    run: fn(&Options, Trial) -> (Report, Option<String>),
}

/// The protocols of the table.
pub static ENTRIES: [Entry; 7] = [
    entry::<Pbft>(),
    entry::<Paxos>(),
    entry::<FastPaxos>(),
    entry::<Zab>(),
    entry::<Bpcon>(),
    entry::<EPaxos>(),
    miners::ENTRY,
];

/// A number of members, how many of them fail, and how.
type Row = (usize, usize, FaultModel);

/// Whether a cell is safe and live. An unsafe cell is not tested for liveness, because it has no single chain
/// that could grow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// Safe and live.
    Live,
    /// Safe, but it may stop making progress.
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

/// One protocol under one timing, with a number of faults of one kind.
#[derive(Clone, Copy)]
pub struct Cell {
    entry: &'static Entry,
    members: usize,
    faults: usize,
    kind: FaultModel,
    /// The members' knowledge of message delays.
    pub timing: Timing,
}

impl fmt::Debug for Cell {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.name())
    }
}

/// The result of a cell's runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Found {
    /// The cell.
    pub cell: String,
    /// The verdict of theory.
    pub predicted: Verdict,
    /// The verdict of the simulator.
    pub verdict: Verdict,
    /// How many runs there were.
    pub runs: u64,
    /// The seed of the run that decided it.
    pub seed: u64,
    /// The event in it that shows the verdict; none if all runs were live.
    pub evidence: Option<String>,
    /// The command that shows that run again.
    pub shown_by: String,
    /// A rule that broke although the protocol survives these faults.
    pub broken: Option<String>,
}

impl Found {
    /// Whether theory and simulator agree.
    pub fn holds(&self) -> bool {
        self.verdict == self.predicted && self.broken.is_none()
    }
}

/// All cells: several combinations of faults for each protocol, and every timing for each combination.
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
    /// The protocol's name.
    pub fn protocol(&self) -> &'static str {
        self.entry.name
    }

    /// The faults, as readable text.
    pub fn load(&self) -> String {
        format!("{} of {} {}", self.faults, self.members, self.act())
    }

    fn act(&self) -> &'static str {
        if self.kind == FaultModel::Crash { "stop" } else { "lie" }
    }

    /// The name on the command line.
    pub fn name(&self) -> String {
        let Self { entry, members, faults, timing, .. } = self;
        format!("{}-{faults}-of-{members}-{}-{}", entry.name, self.act(), timing.name())
    }

    /// The number of members that lie.
    fn liars(&self) -> usize {
        if self.kind == FaultModel::Byzantine { self.faults } else { 0 }
    }

    /// The verdict of theory.
    pub fn predicted(&self) -> Verdict {
        match self.entry.committee {
            Some(model) => committees::predicted(self, model),
            None => miners::predicted(self),
        }
    }

    /// Runs one seed. There is no verdict if the run broke a rule that the table does not cover.
    pub fn run_seed(&self, seed: u64, trace: bool) -> (Report, Option<Verdict>) {
        let (report, verdict, _) = self.try_seed(seed, trace);
        (report, verdict)
    }

    /// The same, with the event that shows the verdict.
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
            byzantine: Some(self.liars()),
            // Under asynchrony, the bound on delays never holds. Here it holds in the end, to show that the
            // members then decide.
            timing: Some(if delays_decisions { Timing::UnknownMoment } else { self.timing }),
            // Losing its memory is worse for a member than stopping, so it is not part of the table.
            without: vec![Fault::Wipe],
            only,
            blocks: BLOCKS,
            trace,
            ..Options::of(self.entry.subject, seed)
        };
        let trial = Trial { stopped: self.faults - self.liars(), delays_decisions };
        let (mut report, split) = (self.entry.run)(&options, trial);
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

    /// Runs `seeds` seeds. An unsafe cell gets more seeds, until one breaks it.
    pub fn run(&self, seeds: u64) -> Found {
        let is_unsafe = self.predicted() == Verdict::Unsafe;
        self.run_all(0..if is_unsafe { SEARCH } else { seeds })
    }

    /// Runs these seeds, up to the first that breaks the cell.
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
            // With too many liars, other rules may break first. Such a run gives no verdict.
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
