//! The options of a run, and its results.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::swarm::Fault;

/// The protocol whose networks are simulated.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Subject {
    /// Proof of work.
    #[default]
    Pow,
    /// A committee under PBFT.
    Pbft,
    /// A committee under Multi-Paxos.
    Paxos,
    /// A committee under Zab.
    Zab,
    /// A committee under Fast Paxos.
    #[serde(rename = "fast-paxos")]
    FastPaxos,
    /// A committee under BPCon.
    Bpcon,
    /// A committee under EPaxos.
    EPaxos,
    /// A committee of four that changes its ordering repeatedly.
    Switching,
}

impl Subject {
    /// All of them.
    pub const ALL: &[Self] = &[
        Self::Pow,
        Self::Pbft,
        Self::Paxos,
        Self::Zab,
        Self::FastPaxos,
        Self::Bpcon,
        Self::EPaxos,
        Self::Switching,
    ];

    /// Whether its members crash but never lie.
    pub fn is_of_crashes(self) -> bool {
        !matches!(self, Self::Pow | Self::Pbft | Self::Bpcon)
    }

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Pow => "pow",
            Self::Pbft => "pbft",
            Self::Paxos => "paxos",
            Self::Zab => "zab",
            Self::FastPaxos => "fast-paxos",
            Self::Bpcon => "bpcon",
            Self::EPaxos => "epaxos",
            Self::Switching => "switching",
        }
    }
}

/// The members' knowledge of the network's delays (S-N8).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Timing {
    /// Every message arrives within a limit that the members know.
    Synchronous,
    /// There is no limit. Only safety is checked.
    Asynchronous,
    /// The limit holds only from an unknown moment on.
    UnknownMoment,
    /// After some time a limit holds, which the members do not know.
    UnknownBound,
}

impl Timing {
    /// All of them.
    pub const ALL: &[Self] =
        &[Self::Synchronous, Self::Asynchronous, Self::UnknownMoment, Self::UnknownBound];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Synchronous => "synchronous",
            Self::Asynchronous => "asynchronous",
            Self::UnknownMoment => "unknown-moment",
            Self::UnknownBound => "unknown-bound",
        }
    }
}

/// One run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options {
    /// The protocol.
    #[serde(default)]
    pub subject: Subject,
    /// The seed, which determines everything random.
    pub seed: u64,
    /// The number of honest nodes under proof of work, or of members; drawn from the seed if absent.
    pub nodes: Option<usize>,
    /// How many members lie. If absent, the seed draws a number that the committee tolerates.
    #[serde(default)]
    pub byzantine: Option<usize>,
    /// The members' knowledge of delays; drawn from the seed if absent.
    #[serde(default)]
    pub timing: Option<Timing>,
    /// The heaviest chain's height at which faults end and healing begins.
    pub blocks: u64,
    /// Classes of faults that are left out.
    pub without: Vec<Fault>,
    /// Exactly these classes of faults, instead of a random subset.
    pub only: Option<Vec<Fault>>,
    /// Whether to keep a readable trace.
    pub trace: bool,
    /// Whether to run whole nodes instead of the model ledger.
    #[serde(default)]
    pub real: bool,
    /// The mutant that is switched on, in a build with the feature `mutants`.
    pub mutant: Option<String>,
}

impl Options {
    /// The height at which the faults of an ordinary run end.
    pub const BLOCKS: u64 = 24;

    /// An ordinary run of a seed under proof of work.
    pub fn seed(seed: u64) -> Self {
        Self {
            subject: Subject::Pow,
            seed,
            nodes: None,
            byzantine: None,
            timing: None,
            blocks: Self::BLOCKS,
            without: Vec::new(),
            only: None,
            trace: false,
            real: false,
            mutant: None,
        }
    }

    /// An ordinary run of a seed.
    pub fn of(subject: Subject, seed: u64) -> Self {
        Self { subject, ..Self::seed(seed) }
    }

    /// An ordinary run of a committee under PBFT.
    pub fn pbft(seed: u64) -> Self {
        Self { subject: Subject::Pbft, ..Self::seed(seed) }
    }

    /// A run of a seed with whole nodes.
    pub fn real(seed: u64) -> Self {
        Self { real: true, ..Self::seed(seed) }
    }

    /// The command that repeats this run.
    pub fn command(&self) -> String {
        let subject = self.subject.name();
        let mut command =
            format!("synod sim --protocol {subject} --seed {} --blocks {}", self.seed, self.blocks);
        let names = |faults: &[Fault]| faults.iter().map(|fault| fault.name()).collect::<Vec<_>>().join(",");
        if let Some(nodes) = self.nodes {
            command += &format!(" --nodes {nodes}");
        }
        if let Some(byzantine) = self.byzantine {
            command += &format!(" --byzantine {byzantine}");
        }
        if let Some(timing) = self.timing {
            command += &format!(" --timing {}", timing.name());
        }
        if !self.without.is_empty() {
            command += &format!(" --without {}", names(&self.without));
        }
        if let Some(only) = &self.only {
            command += &format!(" --only {}", if only.is_empty() { "none".to_owned() } else { names(only) });
        }
        if self.real {
            command += " --ledger real";
        }
        if let Some(mutant) = &self.mutant {
            command += &format!(" --mutant {mutant}");
        }
        command + " --trace"
    }
}

/// A broken rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The rule's number: A1, A5, …
    pub oracle: String,
    /// A description of the violation.
    pub message: String,
    /// When, in virtual milliseconds.
    pub at_ms: u64,
}

/// The results of one run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The run.
    pub options: Options,
    /// How many honest nodes there were.
    pub nodes: usize,
    /// The classes of faults that could happen in the run.
    pub faults: Vec<Fault>,
    /// SHA-256 over all events.
    pub trace_hash: String,
    /// The number of events.
    pub events: u64,
    /// Virtual time that passed, in milliseconds.
    pub virtual_ms: u64,
    /// The lowest height at the end.
    pub blocks: u64,
    /// The height at which the faults ended; `None` if the run ended before.
    #[serde(default)]
    pub healed_height: Option<u64>,
    /// How often each named event happened (A15).
    pub coverage: BTreeMap<String, u64>,
    /// The broken rule, if any.
    pub violation: Option<Violation>,
    /// The command that repeats it.
    pub command: String,
    /// The readable trace, if it was asked for.
    pub trace: Vec<String>,
}

impl Report {
    /// Whether the run is too short to say much.
    pub fn is_short(&self) -> bool {
        let saw = |name| self.coverage.contains_key(name);
        let is_without_story = match self.options.subject {
            Subject::Pow => !saw("reorg") || !saw("healing"),
            _ => !saw("view change"),
        };
        self.blocks < 20 || is_without_story
    }
}

/// The results of many runs. A range continues where it stopped if it gets its own report again.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeReport {
    /// The next seed.
    pub next_seed: u64,
    /// Runs so far.
    pub runs: u64,
    /// Events so far.
    pub events: u64,
    /// Successful runs that decided fewer than twenty blocks, or saw no reorganisation, healing or view
    /// change.
    pub short_runs: u64,
    /// In how many runs each named event happened (A15).
    pub coverage: BTreeMap<String, u64>,
    /// The runs that broke a rule, at most [`RangeReport::VIOLATIONS`].
    pub violations: Vec<Report>,
}

impl RangeReport {
    /// How many violations are kept.
    pub const VIOLATIONS: usize = 16;

    /// A range that begins at `seed`.
    pub fn starting_at(seed: u64) -> Self {
        Self { next_seed: seed, ..Self::default() }
    }

    /// Adds the results of a run.
    pub fn add(&mut self, report: Report) {
        self.next_seed = self.next_seed.max(report.options.seed.saturating_add(1));
        self.runs += 1;
        self.events += report.events;
        self.short_runs += u64::from(report.violation.is_none() && report.is_short());
        for name in report.coverage.keys() {
            *self.coverage.entry(name.clone()).or_default() += 1;
        }
        if report.violation.is_some() && self.violations.len() < Self::VIOLATIONS {
            self.violations.push(report);
        }
    }

    /// Adds the results of another worker for other seeds.
    pub fn merge(&mut self, other: Self) {
        self.next_seed = self.next_seed.max(other.next_seed);
        self.runs += other.runs;
        self.events += other.events;
        self.short_runs += other.short_runs;
        for (name, count) in other.coverage {
            *self.coverage.entry(name).or_default() += count;
        }
        let room = Self::VIOLATIONS.saturating_sub(self.violations.len());
        self.violations.extend(other.violations.into_iter().take(room));
    }
}
