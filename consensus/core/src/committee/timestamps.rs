//! Chooses the timestamps of this member's payloads (GEN-23, GEN-24).
//!
//! A block's time never decreases, so one timestamp from a fast clock would end every time lock for good. A proposer
//! therefore stamps its own wall clock, but no more than the later of two limits:
//!
//! - **The majority.** The time that the clocks of a majority of the members have reached, its own included, plus
//!   10 s. A minority of fast or Byzantine clocks cannot raise this limit.
//! - **The chain.** The parent's time plus the monotonic time since. This limit keeps the chain's time running while
//!   the other clocks are slow or unknown.
//!
//! Every time that the member knows advances with its monotonic clock, so a jump of its wall clock moves no limit.
//! The rule binds only the proposer. No member rejects a payload because of it.
//!
//! After a start or a jump of its clock, the member does not know how long the chain has paused. Until it has read
//! the other clocks, a long pause looks the same as its own clock being fast. A payload with the parent's time would
//! let a transaction pass a deadline that ended during the pause. The member therefore postpones such a payload while
//! it is not connected to a majority, without which the payload could not be decided anyway. A connected member
//! counts once it has reported its clock, and at the latest after 10 s, so no clock can stop the chain.

use std::collections::BTreeMap;

use synod_types::{UnixMillis, mutant};

use crate::time::Time;

/// The interval at which a member reads the clock of each connected member, in milliseconds.
pub const READING_INTERVAL_MS: u64 = 5_000;
/// A reading counts for this long, in milliseconds, because the other member may have corrected its clock since.
pub const READING_LIFETIME_MS: u64 = 3 * READING_INTERVAL_MS;
/// How far a timestamp may be ahead of the majority's clocks, in milliseconds.
pub const LEAD_MS: u64 = 10_000;
/// The time that a newly connected member has to report its clock, in milliseconds. A member that can vote needs one
/// round trip. The limit is much longer, because the machines of a suspended committee resume at different moments.
pub const FIRST_READING_MS: u64 = 10_000;
/// A monotonic clock may run fast too. One part in this many of its time is not counted, which exceeds the error of
/// any working quartz. Otherwise that error would add up from block to block.
const DRIFT_DIVISOR: u64 = 1_000;

/// What a proposer knows about the time. `M` identifies another member.
#[derive(Debug, Clone)]
pub struct Timestamps<M> {
    /// The other members that are connected.
    members: BTreeMap<M, MemberClock>,
    parent: KnownTime,
    /// The timestamp of this member's last payload. The member learns of a parent only after it is decided, so the
    /// parent alone would lose the time of each decision, and a busy chain's time would almost stand still.
    last_proposal: Option<KnownTime>,
    /// This member's wall clock at the last update.
    own_clock: Option<KnownTime>,
}

#[derive(Debug, Clone, Copy)]
struct MemberClock {
    /// When the member connected, or when this member's own clock last jumped.
    awaited_since: Time,
    reading: Option<KnownTime>,
}

/// A wall-clock time that had been reached at a moment of the monotonic clock.
#[derive(Debug, Clone, Copy)]
struct KnownTime {
    time: UnixMillis,
    at: Time,
}

impl<M: Ord + Copy> Timestamps<M> {
    /// Creates the state of a member that starts at `now`, and whose last block has the time `parent`.
    pub fn new(parent: UnixMillis, now: Time) -> Self {
        Self {
            members: BTreeMap::new(),
            parent: KnownTime { time: parent, at: now },
            last_proposal: None,
            own_clock: None,
        }
    }

    /// Returns the timestamp for a payload in a committee of `committee_size` members, or `None` if the payload must
    /// be postponed (GEN-24).
    pub fn stamp(&self, committee_size: usize, now: Time, wall: UnixMillis) -> Option<UnixMillis> {
        if mutant!("gen-23-own-clock") {
            return Some(wall);
        }
        let majority =
            if mutant!("gen-23-half-suffices") { committee_size / 2 } else { committee_size / 2 + 1 };
        let chain_limit = self.chain_limit(now);
        if let Some(reached) = self.time_reached_by(majority, now, wall)
            && !mutant!("gen-23-majority-ignored")
        {
            return Some(wall.min(chain_limit.max(plus_lead(reached))));
        }
        let may_have_paused = wall > plus_lead(chain_limit);
        if may_have_paused && self.count_present(now) < majority && !mutant!("gen-24-never-postpones") {
            return None;
        }
        Some(wall.min(chain_limit))
    }

    /// Sets the other members that are connected, and forgets the readings that no longer count. Call this before
    /// [`Self::stamp`].
    pub fn update(&mut self, connected: &[M], now: Time, wall: UnixMillis) {
        // Earlier readings cannot confirm a jump. They would show the old time if all machines were suspended, and a
        // wrong time if another member has just corrected its fast clock.
        let previous = self.own_clock.replace(KnownTime { time: wall, at: now });
        let has_jumped = previous.is_some_and(|previous| wall > plus_lead(previous.advanced_to(now)));
        if has_jumped && !mutant!("gen-23-jump-keeps-readings") {
            self.members.clear();
        }
        // A member whose clock is fast may be stopped for that reason. Its reading must not support the next member
        // whose clock jumps.
        self.members.retain(|member, _| connected.contains(member) || mutant!("gen-23-absent-clock-counts"));
        for member in connected {
            self.members.entry(*member).or_insert(MemberClock { awaited_since: now, reading: None });
        }
    }

    /// Records the time that a connected member has reported. The response arrived at `now`, so its delay only makes
    /// that member's clock look slower.
    pub fn record_reading(&mut self, member: M, reported: UnixMillis, now: Time) {
        if let Some(clock) = self.members.get_mut(&member) {
            clock.reading = Some(KnownTime { time: reported, at: now });
        }
    }

    /// Records the time of a block that this member has just appended.
    pub fn record_parent(&mut self, time: UnixMillis, now: Time) {
        self.parent = KnownTime { time, at: now };
    }

    /// Records that this member has built a payload with a timestamp from [`Self::stamp`].
    pub fn record_proposal(&mut self, time: UnixMillis, now: Time) {
        if !mutant!("gen-23-decisions-take-no-time") {
            self.last_proposal = Some(KnownTime { time, at: now });
        }
    }

    fn chain_limit(&self, now: Time) -> UnixMillis {
        if mutant!("gen-23-chain-time-stands") {
            return self.parent.time;
        }
        let proposed = self.last_proposal.map(|proposal| proposal.advanced_to(now));
        self.parent.advanced_to(now).max(proposed.unwrap_or_default())
    }

    /// Returns the latest time that `count` clocks have reached, or `None` if fewer clocks are known.
    fn time_reached_by(&self, count: usize, now: Time, wall: UnixMillis) -> Option<UnixMillis> {
        let readings = self.members.values().filter_map(|clock| clock.current_reading(now));
        let mut times: Vec<UnixMillis> = readings.map(|reading| reading.advanced_to(now)).collect();
        times.push(wall);
        times.sort_unstable();
        let index = times.len().checked_sub(count)?;
        times.get(index).copied()
    }

    /// Counts this member, and the connected members that have reported their clocks or have had the time to do so.
    fn count_present(&self, now: Time) -> usize {
        let is_present = |clock: &&MemberClock| {
            let is_overdue = now.ms_since(clock.awaited_since) >= FIRST_READING_MS;
            clock.reading.is_some() || is_overdue && !mutant!("gen-24-waits-for-clocks")
        };
        self.members.values().filter(is_present).count() + 1
    }
}

impl MemberClock {
    fn current_reading(&self, now: Time) -> Option<KnownTime> {
        let is_current = |reading: &KnownTime| now.ms_since(reading.at) < READING_LIFETIME_MS;
        self.reading.filter(|reading| is_current(reading) || mutant!("gen-23-readings-never-expire"))
    }
}

impl KnownTime {
    fn advanced_to(self, now: Time) -> UnixMillis {
        let elapsed_ms = now.ms_since(self.at);
        let drift_ms = if mutant!("gen-23-drift-adds-up") { 0 } else { elapsed_ms / DRIFT_DIVISOR };
        UnixMillis(self.time.0.saturating_add(elapsed_ms - drift_ms))
    }
}

fn plus_lead(time: UnixMillis) -> UnixMillis {
    UnixMillis(time.0.saturating_add(LEAD_MS))
}
