//! Defines the options and the results of simulation runs.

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
    /// A committee of three to five members that repeatedly switches its consensus protocol.
    Switching,
}

impl Subject {
    /// All protocols that the simulator can run.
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

    /// True if the protocol is simulated with crash faults only, and no Byzantine members.
    pub fn is_of_crashes(self) -> bool {
        !matches!(self, Self::Pow | Self::Pbft | Self::Bpcon)
    }

    /// Returns the protocol's name on the command line.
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

/// The timing model: what the members can assume about message delays (S-N8).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Timing {
    /// Every message arrives within a limit that the members know.
    Synchronous,
    /// Message delays are unbounded. Only safety is checked.
    Asynchronous,
    /// Partial synchrony: a known delay bound holds only after an unknown global stabilisation time.
    UnknownMoment,
    /// Partial synchrony: a delay bound eventually holds, but the members do not know its value.
    UnknownBound,
}

impl Timing {
    /// All timing models.
    pub const ALL: &[Self] =
        &[Self::Synchronous, Self::Asynchronous, Self::UnknownMoment, Self::UnknownBound];

    /// Returns the timing model's name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Synchronous => "synchronous",
            Self::Asynchronous => "asynchronous",
            Self::UnknownMoment => "unknown-moment",
            Self::UnknownBound => "unknown-bound",
        }
    }
}

/// The options of one simulation run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options {
    /// The protocol to simulate.
    #[serde(default)]
    pub subject: Subject,
    /// The seed, which determines everything random.
    pub seed: u64,
    /// The number of committee members, or of honest nodes under proof of work. If `None`, the seed selects
    /// it.
    pub nodes: Option<usize>,
    /// The number of Byzantine members. If `None`, the seed selects a number that the committee tolerates.
    #[serde(default)]
    pub byzantine: Option<usize>,
    /// The timing model. If `None`, the seed selects it.
    #[serde(default)]
    pub timing: Option<Timing>,
    /// The chain height at which the simulator stops injecting faults, and starts to check that the network
    /// recovers.
    pub blocks: u64,
    /// The kinds of faults that must not be injected.
    pub without: Vec<Fault>,
    /// If set, exactly these kinds of faults are enabled, instead of a random subset.
    pub only: Option<Vec<Fault>>,
    /// Whether to keep a readable trace.
    pub trace: bool,
    /// True if the simulated nodes use the production ledger and storage code instead of a simplified
    /// in-memory model.
    #[serde(default)]
    pub real: bool,
    /// The mutant (deliberate bug) to enable. Requires a build with the `mutants` feature.
    pub mutant: Option<String>,
}

impl Options {
    /// The default chain height at which a simulation stops injecting faults.
    pub const BLOCKS: u64 = 24;

    /// Returns the default options for a proof-of-work run with the given seed.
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

    /// Returns the default options for the given protocol and seed.
    pub fn of(subject: Subject, seed: u64) -> Self {
        Self { subject, ..Self::seed(seed) }
    }

    /// Returns the default options for a PBFT run with the given seed.
    pub fn pbft(seed: u64) -> Self {
        Self { subject: Subject::Pbft, ..Self::seed(seed) }
    }

    /// Returns the options for a proof-of-work run that uses the real ledger instead of the model.
    pub fn real(seed: u64) -> Self {
        Self { real: true, ..Self::seed(seed) }
    }

    /// Returns the `synod sim` command that reproduces this run.
    pub fn command(&self) -> String {
        let subject = self.subject.name();
        let mut command =
            format!("synod sim --ordering {subject} --seed {} --blocks {}", self.seed, self.blocks);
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

/// A violation of an invariant during a simulation run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The ID of the violated invariant, such as `A1` or `A5`.
    pub oracle: String,
    /// A description of the violation.
    pub message: String,
    /// The virtual time of the violation, in milliseconds.
    pub at_ms: u64,
}

/// The results of one simulation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The options with which the simulation ran.
    pub options: Options,
    /// The number of committee members, or of honest nodes under proof of work.
    pub nodes: usize,
    /// The classes of faults that could happen in the run.
    pub faults: Vec<Fault>,
    /// The SHA-256 hash of all simulation events. Simulations with the same seed and options must give the
    /// same hash.
    pub trace_hash: String,
    /// The number of events.
    pub events: u64,
    /// Virtual time that passed, in milliseconds.
    pub virtual_ms: u64,
    /// The final chain height: the lowest tip under proof of work, or the highest honest tip under a
    /// committee.
    pub blocks: u64,
    /// The chain height at which fault injection stopped, or `None` if the simulation ended before that.
    #[serde(default)]
    pub healed_height: Option<u64>,
    /// How often each noteworthy situation, such as a crash or a view change, occurred in the simulation.
    /// Used to check test coverage (A15).
    pub coverage: BTreeMap<String, u64>,
    /// The invariant that the run violated, if any.
    pub violation: Option<Violation>,
    /// The command that reproduces the run.
    pub command: String,
    /// The readable trace, if it was asked for.
    pub trace: Vec<String>,
    /// The events behind the lines of `trace`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trace_events: Vec<crate::trace::TraceEvent>,
}

/// Converts a run's coverage counters to the form in [`Report::coverage`].
pub(crate) fn with_owned_names(coverage: BTreeMap<&str, u64>) -> BTreeMap<String, u64> {
    coverage.into_iter().map(|(name, count)| (name.to_owned(), count)).collect()
}

impl Report {
    /// True if the simulation was too uneventful to be a meaningful test. That is the case with fewer than 20
    /// blocks, or without a leader change. Under proof of work, a reorganisation and a recovery from the
    /// faults are required instead of the leader change.
    pub fn is_short(&self) -> bool {
        let saw = |name| self.coverage.contains_key(name);
        let is_without_story = match self.options.subject {
            Subject::Pow => !saw("reorg") || !saw("healing"),
            _ => !saw("view change"),
        };
        self.blocks < 20 || is_without_story
    }
}

/// The aggregated results of a range of seeds. Passing the report to `run_range` again resumes the range.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeReport {
    /// The next seed to run.
    pub next_seed: u64,
    /// The number of completed runs.
    pub runs: u64,
    /// The total number of events in the completed runs.
    pub events: u64,
    /// The number of simulations that passed but tested little: they produced fewer than 20 blocks, or lacked
    /// a leader change (under proof of work, a reorganisation or a recovery).
    pub short_runs: u64,
    /// For each noteworthy situation, such as a crash or a view change, the number of simulations in which it
    /// occurred (A15).
    pub coverage: BTreeMap<String, u64>,
    /// The reports of the simulations that violated an invariant, up to [`RangeReport::VIOLATIONS`] of them.
    pub violations: Vec<Report>,
}

impl RangeReport {
    /// The maximum number of failed simulations whose full reports are kept.
    pub const VIOLATIONS: usize = 16;

    /// Creates an empty report for a range that begins at `seed`.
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
