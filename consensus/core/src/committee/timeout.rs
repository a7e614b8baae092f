//! Fits the timeout to the network (GEN-14).
//!
//! The driver measures the links and the disks ([`Measurements`]). They give the *measured* timeout, on which the
//! leader has no influence. If decisions have recently taken longer than half of it, the timeout follows them, up to
//! twice the measured one. It rises at once, and shrinks over a minute.

use synod_types::mutant;

use super::{Limits, MemberIndex};
use crate::time::Time;

/// The time in which a peak fades, in milliseconds.
const FADING_MS: u64 = 60_000;
/// A decision takes up to three round trips and five syncs, and a sync may wait for an earlier one.
const ROUND_TRIPS: u64 = 4;
const SYNCS: u64 = 8;
/// Members are far apart from this round trip on, in milliseconds.
const FAR_MS: u64 = 20;

/// The links and disks of a committee, as one member's driver has measured them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Measurements {
    /// How long a sync of this member's journal takes, in milliseconds.
    pub sync_ms: u64,
    /// The other members that are connected.
    pub members: Vec<Reach>,
}

/// A connected member. Apart from the round trip and the release, these are its own claims.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reach {
    /// The member.
    pub member: MemberIndex,
    /// The recent round trip to it, in milliseconds.
    pub round_trip_ms: u64,
    /// How long a sync takes there, in milliseconds.
    pub sync_ms: u64,
    /// Its shortest timeout, in milliseconds.
    pub timeout_ms: u64,
    /// Whether it is connected to a quorum.
    pub has_quorum: bool,
    /// Whether its release knows no complaints (PBFT-25).
    pub is_old: bool,
}

impl Reach {
    /// A member that has said nothing about itself.
    pub fn new(member: MemberIndex, round_trip_ms: u64) -> Self {
        let timeout_ms = Limits::USUAL_TIMEOUT_MS;
        Self { member, round_trip_ms, sync_ms: 0, timeout_ms, has_quorum: true, is_old: false }
    }
}

/// The highest recent value.
#[derive(Debug, Clone, Copy, Default)]
struct Peak {
    value: u64,
    at: Time,
}

impl Peak {
    fn value(self, now: Time) -> u64 {
        let left_ms = FADING_MS.saturating_sub(now.ms_since(self.at));
        self.value.saturating_mul(left_ms) / FADING_MS
    }

    fn note(&mut self, value: u64, now: Time) {
        if value > self.value(now) {
            *self = Self { value, at: now };
        }
    }
}

/// One member's knowledge of how fast its committee can be.
#[derive(Debug, Clone)]
pub(crate) struct AdaptiveTimeout {
    /// The timeout is never shorter, nor longer before a back-off.
    floor_ms: u64,
    ceiling_ms: u64,
    measurements: Measurements,
    /// The time that the links and disks of a quorum need for a decision.
    needed: Peak,
    /// The round trip in which a quorum answers.
    round_trip_ms: u64,
    /// The time that decisions have taken.
    taken: Peak,
}

impl AdaptiveTimeout {
    pub(crate) fn new(limits: &Limits) -> Self {
        Self {
            floor_ms: limits.base_timeout_ms,
            ceiling_ms: (limits.timeout_cap_ms / 4).max(limits.base_timeout_ms),
            measurements: Measurements::default(),
            needed: Peak::default(),
            round_trip_ms: 0,
            taken: Peak::default(),
        }
    }

    /// Takes the driver's measurements. Only the fastest quorum counts, so f members cannot stretch the timeout.
    pub(crate) fn measured(&mut self, measurements: Measurements, quorum: usize, now: Time) {
        let of_quorum = |of: fn(&Reach) -> u64| {
            let mut all: Vec<u64> = measurements.members.iter().map(of).chain([0]).collect();
            all.sort_unstable();
            let last = if mutant!("gen-14-slowest-member") { all.len() } else { quorum };
            all.get(last.saturating_sub(1)).copied().unwrap_or(0)
        };
        let others = of_quorum(|reach| needed_ms(reach.round_trip_ms, reach.sync_ms));
        self.round_trip_ms = of_quorum(|reach| reach.round_trip_ms).min(self.ceiling_ms);
        let needed = others.max(needed_ms(self.round_trip_ms, measurements.sync_ms));
        self.needed.note(needed.min(self.ceiling_ms), now);
        self.measurements = measurements;
    }

    /// Notes how long a transaction has waited for the next decision.
    pub(crate) fn decided_after(&mut self, waited_ms: u64, now: Time) {
        self.taken.note(waited_ms.min(self.ceiling_ms).min(self.stretched_ms(now) / 2), now);
    }

    /// The timeout that the links and disks justify.
    pub(crate) fn measured_ms(&self, now: Time) -> u64 {
        (self.floor_ms / 2).saturating_add(self.needed.value(now)).clamp(self.floor_ms, self.ceiling_ms)
    }

    /// The timeout that slow decisions can cause.
    fn stretched_ms(&self, now: Time) -> u64 {
        if mutant!("gen-14-leader-stretches") { u64::MAX } else { self.measured_ms(now).saturating_mul(2) }
    }

    /// The timeout before any back-off.
    pub(crate) fn timeout_ms(&self, now: Time) -> u64 {
        if mutant!("gen-14-fixed-timeout") {
            return self.floor_ms;
        }
        self.measured_ms(now).max(2 * self.taken.value(now)).min(self.ceiling_ms)
    }

    /// By how much the timeout exceeds its floor. It is 0 on a fast network.
    pub(crate) fn slack_ms(&self, now: Time) -> u64 {
        self.timeout_ms(now) - self.floor_ms
    }

    /// The shortest timeout among the members. Until the first measurement, they may all have the usual one.
    pub(crate) fn shortest_ms(&self, members: usize) -> u64 {
        if members == 1 && !mutant!("gen-17-never-alone") {
            return self.floor_ms;
        }
        let claims = self.measurements.members.iter().map(|reach| reach.timeout_ms);
        let others = claims.min().unwrap_or(Limits::USUAL_TIMEOUT_MS);
        self.floor_ms.min(others.max(Limits::LEAST_TIMEOUT_MS))
    }

    /// The round trip in which a quorum answers, if the members are far apart.
    pub(crate) fn distance_ms(&self) -> Option<u64> {
        Some(self.round_trip_ms).filter(|ms| *ms >= FAR_MS)
    }

    /// The longest round trip. A liar can stretch it, so only orderings that trust their members use it.
    pub(crate) fn farthest_ms(&self) -> u64 {
        let all = self.measurements.members.iter().map(|reach| reach.round_trip_ms);
        all.max().unwrap_or(0).min(self.ceiling_ms)
    }

    /// What is known about a connected member.
    pub(crate) fn reach(&self, member: MemberIndex) -> Option<&Reach> {
        self.measurements.members.iter().find(|reach| reach.member == member)
    }
}

fn needed_ms(round_trip_ms: u64, sync_ms: u64) -> u64 {
    round_trip_ms.saturating_mul(ROUND_TRIPS).saturating_add(sync_ms.saturating_mul(SYNCS))
}
