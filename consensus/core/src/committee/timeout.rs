//! Adapts the leader timeout to the network (GEN-14).
//!
//! The driver measures round-trip times and disk syncs ([`Measurements`]). They determine the *measured*
//! timeout, which the leader cannot influence. If recent decisions took longer than half of the measured
//! timeout, the timeout grows with them, up to twice the measured value. The timeout rises immediately, and
//! decays over a minute.
//!
//! ```text
//! measured = max(configured, 4 × round trip + 8 × sync + configured / 2)
//! ```
//!
//! The result is capped at 6.4 s or twice the configured timeout, whichever is greater. In addition, the
//! timeout doubles with each leader that fails, until a block is decided.

use synod_types::mutant;

use super::{Limits, MemberIndex};
use crate::time::Time;

/// The time in which a recorded peak latency decays to zero, in milliseconds.
const FADING_MS: u64 = 60_000;
/// The number of network round trips that the leader timeout allows for. A consensus decision takes up to
/// three round trips, plus five disk syncs. `SYNCS` allows for more than five, because a sync may queue
/// behind an earlier one.
const ROUND_TRIPS: u64 = 4;
const SYNCS: u64 = 8;
/// The round-trip time from which a network counts as high-latency, in milliseconds.
const FAR_MS: u64 = 20;

/// The network and disk latencies of a committee, as measured by one member's node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Measurements {
    /// How long a sync of this member's journal takes, in milliseconds.
    pub sync_ms: u64,
    /// The other members that are connected.
    pub members: Vec<Reach>,
}

/// The latencies and settings of a connected committee member. The local node determines `round_trip_ms`,
/// while the member reports the other values about itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reach {
    /// The index of the connected member.
    pub member: MemberIndex,
    /// The recent round-trip time to the member, in milliseconds.
    pub round_trip_ms: u64,
    /// The duration of a journal sync at the member, in milliseconds.
    pub sync_ms: u64,
    /// The member's minimum timeout, in milliseconds.
    pub timeout_ms: u64,
    /// True if the member is connected to a quorum.
    pub has_quorum: bool,
}

impl Reach {
    /// Creates an entry with default values, for a member that has not reported anything about itself.
    pub fn new(member: MemberIndex, round_trip_ms: u64) -> Self {
        let timeout_ms = Limits::USUAL_TIMEOUT_MS;
        Self { member, round_trip_ms, sync_ms: 0, timeout_ms, has_quorum: true }
    }
}

/// The highest recent value of a measurement, which decays linearly over time.
#[derive(Debug, Clone, Copy, Default)]
struct DecayingPeak {
    value: u64,
    at: Time,
}

impl DecayingPeak {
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

/// Computes a member's timeout from measured latencies and recent decision times.
#[derive(Debug, Clone)]
pub(crate) struct AdaptiveTimeout {
    /// The configured lower bound of the leader timeout. The next field, `ceiling_ms`, is its upper bound
    /// before exponential back-off.
    floor_ms: u64,
    ceiling_ms: u64,
    measurements: Measurements,
    /// The recent peak of the time that a consensus decision needs, as estimated from the round-trip and disk
    /// sync times of the fastest quorum.
    estimated_decision: DecayingPeak,
    /// The round-trip time within which a quorum responds, in milliseconds.
    round_trip_ms: u64,
    /// The longest time that a recent decision has taken.
    observed_decision: DecayingPeak,
}

impl AdaptiveTimeout {
    pub(crate) fn new(limits: &Limits) -> Self {
        Self {
            floor_ms: limits.base_timeout_ms,
            ceiling_ms: (limits.timeout_cap_ms / 4).max(limits.base_timeout_ms),
            measurements: Measurements::default(),
            estimated_decision: DecayingPeak::default(),
            round_trip_ms: 0,
            observed_decision: DecayingPeak::default(),
        }
    }

    /// Records new network and disk latencies. Only the fastest quorum of members counts, so f faulty members
    /// cannot inflate the timeout.
    pub(crate) fn record_measurements(&mut self, measurements: Measurements, quorum: usize, now: Time) {
        let of_quorum = |of: fn(&Reach) -> u64| {
            let mut all: Vec<u64> = measurements.members.iter().map(of).chain([0]).collect();
            all.sort_unstable();
            let last = if mutant!("gen-14-slowest-member") { all.len() } else { quorum };
            all.get(last.saturating_sub(1)).copied().unwrap_or(0)
        };
        let others = of_quorum(|reach| timeout_for_latency_ms(reach.round_trip_ms, reach.sync_ms));
        self.round_trip_ms = of_quorum(|reach| reach.round_trip_ms).min(self.ceiling_ms);
        let needed = others.max(timeout_for_latency_ms(self.round_trip_ms, measurements.sync_ms));
        self.estimated_decision.note(needed.min(self.ceiling_ms), now);
        self.measurements = measurements;
    }

    /// Records how long a pending transaction waited for the latest consensus decision. Long waits raise the
    /// timeout.
    pub(crate) fn record_decision_time(&mut self, waited_ms: u64, now: Time) {
        self.observed_decision.note(waited_ms.min(self.ceiling_ms).min(self.stretch_limit_ms(now) / 2), now);
    }

    /// Returns the timeout that follows from the measured network and disk latencies alone.
    pub(crate) fn latency_based_timeout_ms(&self, now: Time) -> u64 {
        (self.floor_ms / 2)
            .saturating_add(self.estimated_decision.value(now))
            .clamp(self.floor_ms, self.ceiling_ms)
    }

    /// Returns the maximum to which slow decisions can raise the timeout.
    fn stretch_limit_ms(&self, now: Time) -> u64 {
        if mutant!("gen-14-leader-stretches") {
            u64::MAX
        } else {
            self.latency_based_timeout_ms(now).saturating_mul(2)
        }
    }

    /// Returns the current timeout before any back-off.
    pub(crate) fn timeout_ms(&self, now: Time) -> u64 {
        if mutant!("gen-14-fixed-timeout") {
            return self.floor_ms;
        }
        self.latency_based_timeout_ms(now).max(2 * self.observed_decision.value(now)).min(self.ceiling_ms)
    }

    /// Returns the amount by which the timeout exceeds its configured minimum. The result is 0 on a fast
    /// network.
    pub(crate) fn excess_over_minimum_ms(&self, now: Time) -> u64 {
        self.timeout_ms(now) - self.floor_ms
    }

    /// Returns the shortest timeout of any member. Until the first measurement, the other members are assumed
    /// to use the default.
    pub(crate) fn shortest_member_timeout_ms(&self, members: usize) -> u64 {
        if members == 1 && !mutant!("gen-17-never-alone") {
            return self.floor_ms;
        }
        let claims = self.measurements.members.iter().map(|reach| reach.timeout_ms);
        let others = claims.min().unwrap_or(Limits::USUAL_TIMEOUT_MS);
        self.floor_ms.min(others.max(Limits::LEAST_TIMEOUT_MS))
    }

    /// Returns the round-trip time to a quorum on a high-latency network, and `None` on a fast network.
    pub(crate) fn slow_round_trip_ms(&self) -> Option<u64> {
        Some(self.round_trip_ms).filter(|ms| *ms >= FAR_MS)
    }

    /// Returns the longest round-trip time to any member. A Byzantine member can inflate this value, so only
    /// crash-fault-tolerant protocols use it.
    pub(crate) fn longest_round_trip_ms(&self) -> u64 {
        let all = self.measurements.members.iter().map(|reach| reach.round_trip_ms);
        all.max().unwrap_or(0).min(self.ceiling_ms)
    }

    /// Returns the measurements for a connected member.
    pub(crate) fn measurements_of(&self, member: MemberIndex) -> Option<&Reach> {
        self.measurements.members.iter().find(|reach| reach.member == member)
    }
}

fn timeout_for_latency_ms(round_trip_ms: u64, sync_ms: u64) -> u64 {
    round_trip_ms.saturating_mul(ROUND_TRIPS).saturating_add(sync_ms.saturating_mul(SYNCS))
}
