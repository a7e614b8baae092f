//! Defines the kinds of faults that the simulator can inject, and the random subset that each seed enables
//! (swarm testing).

use serde::{Deserialize, Serialize};

use synod_consensus_core::random::Random;

/// The probability that a seed enables a kind of fault, in parts per million.
pub(crate) const FAULT_PPM: u64 = 400_000;

macro_rules! faults {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// A kind of fault that the simulator can inject.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Fault {
            $($(#[$doc])* $variant,)*
        }

        impl Fault {
            /// All kinds of faults.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Returns the fault's name on the command line.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

faults! {
    /// S-N1: long and different delays, so that messages overtake each other.
    Delay = "delay",
    /// S-N2: messages get lost.
    Loss = "loss",
    /// S-N3: messages come twice, some of them much later.
    Duplicate = "duplicate",
    /// S-N4: network messages are corrupted, truncated, extended or replaced with garbage in transit.
    Garble = "garble",
    /// S-N5: the network is split into two parts.
    Partition = "partition",
    /// S-N5: one direction between two groups is cut.
    OneWay = "one-way",
    /// S-N6: a link stalls, and then delivers everything at once.
    Clog = "clog",
    /// S-N7: a link has a small queue, and drops new messages when the queue is full. A committee's queues are
    /// also bounded in bytes.
    Capacity = "capacity",
    /// S-C1, S-D1, S-D2: a node loses power. Its unsynced writes are lost completely or in part.
    Crash = "crash",
    /// S-C2: all nodes lose power at once.
    PowerCut = "power-cut",
    /// S-C3: a node is paused for a while.
    Pause = "pause",
    /// S-C6: disk syncs are slow. A committee member's block execution may also hang for a while.
    SlowDisk = "slow-disk",
    /// S-D3: a sync fails; the node must stop, and starts again.
    SyncError = "sync-error",
    /// S-D4: a disk is full for a while, so writes are incomplete and nothing becomes durable.
    DiskFull = "disk-full",
    /// S-C4: a node comes back with an empty disk, as the same peer.
    Wipe = "wipe",
    /// S-C5: a node comes back with an older state of its disk, as from a restored snapshot.
    Rollback = "rollback",
    /// S-D5: a bit on a node's disk flips while the node is down. Simulated only with the production ledger
    /// (`--ledger real`).
    Rot = "rot",
    /// S-T1: clocks are wrong, drift, jump and stand still.
    Clock = "clock",
    /// S-P1: a miner keeps a branch to itself and releases it late.
    Selfish = "selfish",
    /// S-P1: the attacker's block times are as low or as high as they can be.
    Timewarp = "timewarp",
    /// S-P1: the attacker floods nodes with headers that have unknown parents or little proof of work.
    Flood = "flood",
    /// S-P1: the attacker publishes blocks that have valid headers but fail execution.
    InvalidBlock = "invalid-block",
    /// S-P1, S-B1: the attacker sends a valid header with a body that does not match it.
    WrongBody = "wrong-body",
    /// S-B4: the attacker announces block headers, but withholds the bodies.
    Withhold = "withhold",
    /// S-B9: a peer claims a chain with much work, and does not have it.
    Liar = "liar",
    /// S-P2: a node is connected only to the attacker.
    Eclipse = "eclipse",
    /// S-B1: a member sends conflicting messages to different members.
    Equivocate = "equivocate",
    /// S-B2: two copies of one member run with the same key, and each is connected to different members.
    Twins = "twins",
    /// S-B3: a member sends nothing to some others.
    Silence = "silence",
    /// S-B4: a member sends proposals without their payloads.
    WithholdBody = "withhold-body",
    /// S-B5: a member sends certificates with invalid signatures, or starts a new view with proposals that
    /// the protocol does not allow.
    BadCertificate = "bad-certificate",
    /// S-B6: a member votes for every proposal that it receives, in every view.
    DoubleVote = "double-vote",
    /// S-B7: a member floods the others with requests to change to arbitrary views.
    ViewSpam = "view-spam",
    /// S-B8: old messages are sent again.
    StaleReplay = "stale-replay",
    /// S-B9: a member sends wrong blocks to others that catch up.
    LyingSync = "lying-sync",
    /// S-B10: a primary is just fast enough to avoid a timeout, proposes small batches, and censors one
    /// client.
    SlowPrimary = "slow-primary",
    /// S-B11: a member that forgets its votes when it restarts.
    Amnesia = "amnesia",
    /// S-B12: a member slightly changes one field of its message, and signs the result.
    Mutation = "mutation",
    /// S-B13: a member sends statements in another member's name.
    Impersonation = "impersonation",
    /// S-B15: a primary proposes only blocks that execute no transactions.
    Stuffing = "stuffing",
    /// Injects nothing. Scripts may still name it, and its draw keeps the meaning of every seed.
    OldRelease = "old-release",
    /// S-N9: a member's download of certified blocks ends with only some of them, or none.
    FailedFetch = "failed-fetch",
}

impl Fault {
    /// True if the fault applies to proof-of-work networks.
    pub fn is_of_miners(self) -> bool {
        self <= Self::Eclipse
    }

    /// True if the fault applies to committee networks.
    pub fn is_of_committees(self) -> bool {
        let is_for_miners_alone = matches!(self, Self::Garble | Self::DiskFull | Self::Rollback | Self::Rot);
        !is_for_miners_alone && (self <= Self::Clock || self >= Self::Equivocate)
    }

    /// True if the fault applies to committees that run a crash-fault-tolerant protocol.
    pub fn is_of_crashes(self) -> bool {
        self.is_of_committees() && (self <= Self::Clock || self == Self::FailedFetch)
    }

    /// True if the fault requires a Byzantine committee member.
    pub fn is_lie(self) -> bool {
        (Self::Equivocate..=Self::Stuffing).contains(&self)
    }

    /// True if the fault can violate a bound on message delays.
    pub fn breaks_synchrony(self) -> bool {
        matches!(
            self,
            Self::Delay | Self::Loss | Self::Partition | Self::OneWay | Self::Clog | Self::Capacity
        )
    }
}

/// The kinds of faults that are enabled in one simulation run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Swarm(Vec<Fault>);

impl Swarm {
    /// Selects the kinds of faults for one simulation at random. Each kind that `can_happen` allows is
    /// enabled with a probability of 40 %, unless it is listed in `without`.
    ///
    /// The random search draws `FailedFetch` itself. Another draw here would change every measurement in the manual.
    pub fn draw(random: &mut Random, without: &[Fault], can_happen: fn(Fault) -> bool) -> Self {
        let classes =
            Fault::ALL.iter().copied().filter(|fault| can_happen(*fault) && *fault != Fault::FailedFetch);
        let drawn: Vec<Fault> = classes.filter(|_| random.chance(FAULT_PPM)).collect();
        Self::only(&drawn).without(without)
    }

    /// Creates a set of exactly the given faults.
    pub fn only(faults: &[Fault]) -> Self {
        Self(faults.to_vec()).without(&[Fault::OldRelease])
    }

    /// Enables one more kind of fault.
    pub(crate) fn add(&mut self, fault: Fault) {
        self.0.push(fault);
    }

    /// Removes the given kinds of faults from the set.
    pub fn without(self, classes: &[Fault]) -> Self {
        Self(self.0.into_iter().filter(|fault| !classes.contains(fault)).collect())
    }

    /// Keeps only the faults for which `keeps` returns true.
    pub(crate) fn filter(self, keeps: impl Fn(Fault) -> bool) -> Self {
        Self(self.0.into_iter().filter(|fault| keeps(*fault)).collect())
    }

    /// True if the given kind of fault is enabled.
    pub fn has(&self, fault: Fault) -> bool {
        self.0.contains(&fault)
    }

    /// Returns the enabled kinds of faults.
    pub fn faults(&self) -> &[Fault] {
        &self.0
    }
}
