//! Chooses the timestamps of this member's payloads (GEN-23 to GEN-27).
//!
//! A block's time never decreases, so one timestamp from a fast clock would end every time lock for good. A proposer
//! therefore stamps its own wall clock, but no more than the later of two limits:
//!
//! - **The majority.** The time that the clocks of a majority of the members have reached, its own included, plus
//!   10 s. A minority of fast or Byzantine clocks cannot raise this limit.
//! - **The chain.** The parent's time plus the monotonic time since. This limit keeps the chain's time running while
//!   the other clocks are slow or unknown.
//!
//! A slow clock at the leader would stop the chain's time, so that no deadline expires. The timestamp therefore also
//! has a floor: the later of the majority's time and the chain's time. Under PBFT and BPCon, a member does not vote for
//! a time that is far ahead of its own clock, so the floor never exceeds the time of the proposer's voters, which are
//! enough other members to complete a quorum. Without their readings, there is no floor.
//!
//! Every time that the member knows advances with its monotonic clock, so a jump of its wall clock moves no limit.
//! These rules bind only the proposer. No member rejects a payload because of them.
//!
//! Clocks are read at different moments. If one fast clock is corrected and another jumps ahead, their readings show
//! two fast clocks, although there never were two at once. Readings therefore count together only if each was
//! requested after the latest forward jump of all of their clocks. A member's first reading counts as a jump.
//!
//! A *leap* is a majority's time that is far ahead of both this member's clock and the chain. It is right if this clock
//! is slow and the chain has paused, but it does lasting harm if the other clocks have been corrected since they were
//! read. The member therefore reads them often while they show a leap, and takes it only from fresh readings. A payload
//! waits briefly for those.
//!
//! After a start or a jump of its clock, the member does not know how long the chain has paused. Until it has read
//! the other clocks, a long pause looks the same as its own clock being fast. A payload with the parent's time would
//! let a transaction pass a deadline that ended during the pause. The member therefore postpones such a payload while
//! it is not connected to a majority, without which the payload could not be decided anyway. A connected member
//! counts once its clock is known, and at the latest after 10 s, so no clock can stop the chain.

use std::collections::BTreeMap;

use synod_types::{UnixMillis, mutant};

use crate::time::Time;

/// The interval at which a member reads the clock of each connected member, in milliseconds.
pub const READING_INTERVAL_MS: u64 = 5_000;
/// The interval between readings that must confirm a jump, in milliseconds. It is not zero, because a Byzantine member
/// can report a jump every time.
const CONFIRMATION_INTERVAL_MS: u64 = 100;
/// A reading can support a leap for this long, in milliseconds.
const FRESH_MS: u64 = 1_000;
/// The longest time that a payload waits for readings that support a leap, in milliseconds.
pub const LEAP_WAIT_MS: u64 = 2_000;
/// A clock has jumped if it has gained more than this between two readings, in milliseconds.
const JUMP_MS: u64 = 1_000;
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

/// The size of a committee and of its quorum.
#[derive(Debug, Clone, Copy)]
pub struct Sizes {
    /// The number of members.
    pub members: usize,
    /// The number of members that decide a payload.
    pub quorum: usize,
}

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
    /// True if the readings showed a leap at the last update.
    shows_leap: bool,
    /// When the readings first showed a leap after this member's last block.
    leap_seen_at: Option<Time>,
}

#[derive(Debug, Clone, Copy)]
struct MemberClock {
    /// When the member connected, or when this member's own clock last jumped.
    awaited_since: Time,
    reading: Option<Reading>,
}

/// The latest response of another member's clock.
#[derive(Debug, Clone, Copy)]
struct Reading {
    /// The reported time, at the moment when the response arrived.
    reported: KnownTime,
    requested_at: Time,
    /// When the response arrived that showed the clock's latest forward jump, or else the first response.
    jumped_at: Time,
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
            shows_leap: false,
            leap_seen_at: None,
        }
    }

    /// Returns the timestamp for a payload, or `None` if the payload must be postponed (GEN-24).
    pub fn stamp(&self, sizes: Sizes, now: Time, wall: UnixMillis) -> Option<UnixMillis> {
        if mutant!("gen-23-own-clock") {
            return Some(wall);
        }
        let majority = sizes.majority();
        let majority_time = self.majority_time(sizes, now, wall);
        let is_leap_unconfirmed =
            self.shows_leap && !majority_time.is_some_and(|time| self.is_leap(time, now, wall));
        let may_wait = self.leap_seen_at.is_some_and(|seen_at| now.ms_since(seen_at) < LEAP_WAIT_MS);
        if is_leap_unconfirmed && may_wait && !mutant!("gen-27-never-waits") {
            return None;
        }
        let chain_limit = self.chain_limit(now);

        let ceiling = match majority_time {
            Some(reached) => chain_limit.max(plus_lead(reached)),
            None => {
                let may_have_paused = wall > plus_lead(chain_limit);
                if may_have_paused && self.count_present(now) < majority && !mutant!("gen-24-never-postpones")
                {
                    return None;
                }
                chain_limit
            }
        };
        let floor = self.floor(sizes.quorum, majority_time, now);
        Some(wall.min(ceiling).max(floor.unwrap_or_default()))
    }

    /// Sets the other members that are connected, and forgets the readings that no longer count. Call this before
    /// [`Self::stamp`].
    pub fn update(&mut self, sizes: Sizes, connected: &[M], now: Time, wall: UnixMillis) {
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
        self.shows_leap = self.do_readings_show_leap(sizes, now, wall);
        if self.shows_leap {
            self.leap_seen_at.get_or_insert(now);
        }
    }

    /// True if the clock of a connected member should be read now.
    pub fn is_reading_due(&self, member: M, now: Time) -> bool {
        let Some(reading) = self.members.get(&member).and_then(|clock| clock.reading) else { return true };
        let interval_ms = if self.is_confirmed(reading) && !self.shows_leap {
            READING_INTERVAL_MS
        } else {
            CONFIRMATION_INTERVAL_MS
        };
        now.ms_since(reading.reported.at) >= interval_ms
    }

    /// Records the time that a connected member has reported. The response arrived at `now`, so its delay only makes
    /// that member's clock look slower.
    pub fn record_reading(&mut self, member: M, requested_at: Time, reported: UnixMillis, now: Time) {
        let Some(clock) = self.members.get_mut(&member) else { return };
        let jumped_at = match clock.reading {
            Some(previous) if !previous.has_jumped_to(reported, now) => previous.jumped_at,
            _ => now,
        };
        clock.reading =
            Some(Reading { reported: KnownTime { time: reported, at: now }, requested_at, jumped_at });
    }

    /// Records the time of a block that this member has just appended.
    pub fn record_parent(&mut self, time: UnixMillis, now: Time) {
        self.parent = KnownTime { time, at: now };
        self.leap_seen_at = None;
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

    /// Returns the time that a majority has reached. A leap counts only if fresh readings show it (GEN-27).
    fn majority_time(&self, sizes: Sizes, now: Time, wall: UnixMillis) -> Option<UnixMillis> {
        if mutant!("gen-23-majority-ignored") {
            return None;
        }
        let mut readings = self.current_readings(now);
        let reached = time_reached_by(sizes.majority(), &readings, Some(wall), now)?;
        if !self.is_leap(reached, now, wall) || mutant!("gen-27-old-readings-leap") {
            return Some(reached);
        }
        readings.retain(|reading| now.ms_since(reading.reported.at) < FRESH_MS);
        time_reached_by(sizes.majority(), &readings, Some(wall), now)
    }

    /// True if the readings of a majority are a leap, even if those readings are old or unconfirmed.
    fn do_readings_show_leap(&self, sizes: Sizes, now: Time, wall: UnixMillis) -> bool {
        let times = self.current_readings(now).into_iter().map(|reading| reading.reported.advanced_to(now));
        times.filter(|time| self.is_leap(*time, now, wall)).count() >= sizes.majority()
    }

    fn is_leap(&self, time: UnixMillis, now: Time, wall: UnixMillis) -> bool {
        time > plus_lead(wall.max(self.chain_limit(now)))
    }

    fn current_readings(&self, now: Time) -> Vec<Reading> {
        self.members.values().filter_map(|clock| clock.current_reading(now)).collect()
    }

    /// Returns the earliest time that this member stamps, however slow its own clock is (GEN-25).
    fn floor(&self, quorum: usize, majority_time: Option<UnixMillis>, now: Time) -> Option<UnixMillis> {
        if mutant!("gen-25-no-floor") {
            return None;
        }
        // While a member is down, the slow clock may be one of the majority. The chain's time must then still run.
        let chain_limit =
            if mutant!("gen-25-only-the-majority") { UnixMillis(0) } else { self.chain_limit(now) };
        let known_time = majority_time.unwrap_or_default().max(chain_limit);
        if mutant!("gen-25-voters-ignored") {
            return Some(known_time);
        }
        // Without this limit, a chain whose time is ahead of the clocks would get no votes under PBFT and BPCon.
        let voters_time = time_reached_by(quorum.saturating_sub(1), &self.current_readings(now), None, now)?;
        // The voters alone may be a minority of fast clocks.
        Some(if mutant!("gen-25-only-the-voters") { voters_time } else { voters_time.min(known_time) })
    }

    /// True if a reading was requested after the latest forward jump of every connected member's clock.
    fn is_confirmed(&self, reading: Reading) -> bool {
        let mut readings = self.members.values().filter_map(|clock| clock.reading);
        readings.all(|other| other.jumped_at <= reading.requested_at)
    }

    /// Counts this member, and the connected members whose clocks are known or have had the time to become known.
    fn count_present(&self, now: Time) -> usize {
        let is_present = |clock: &&MemberClock| {
            let is_known = clock.reading.is_some_and(|reading| self.is_confirmed(reading));
            let is_overdue = now.ms_since(clock.awaited_since) >= FIRST_READING_MS;
            is_known || is_overdue && !mutant!("gen-24-waits-for-clocks")
        };
        self.members.values().filter(is_present).count() + 1
    }
}

impl MemberClock {
    fn current_reading(&self, now: Time) -> Option<Reading> {
        let is_current = |reading: &Reading| now.ms_since(reading.reported.at) < READING_LIFETIME_MS;
        self.reading.filter(|reading| is_current(reading) || mutant!("gen-23-readings-never-expire"))
    }
}

impl Reading {
    /// True if the clock is known to have been this far ahead at `moment` (GEN-26).
    fn covers(self, moment: Time) -> bool {
        (self.jumped_at..=self.requested_at).contains(&moment) || mutant!("gen-26-readings-of-any-moment")
    }

    /// True if the same clock must have jumped ahead in order to report `reported` by `now`. The time counts from
    /// this reading's request, so that a slow response does not look like a jump.
    fn has_jumped_to(self, reported: UnixMillis, now: Time) -> bool {
        let expected = KnownTime { time: self.reported.time, at: self.requested_at }.advanced_to(now);
        reported.0.saturating_sub(expected.0) > JUMP_MS && !mutant!("gen-26-jumps-unnoticed")
    }
}

impl KnownTime {
    fn advanced_to(self, now: Time) -> UnixMillis {
        let elapsed_ms = now.ms_since(self.at);
        let drift_ms = if mutant!("gen-23-drift-adds-up") { 0 } else { elapsed_ms / DRIFT_DIVISOR };
        UnixMillis(self.time.0.saturating_add(elapsed_ms - drift_ms))
    }
}

impl Sizes {
    fn majority(self) -> usize {
        if mutant!("gen-23-half-suffices") { self.members / 2 } else { self.members / 2 + 1 }
    }
}

/// Returns the latest time that `count` clocks have reached at once, or `None` if fewer clocks are known. This member's
/// clock is one of them if `own` is given.
fn time_reached_by(
    count: usize,
    readings: &[Reading],
    own: Option<UnixMillis>,
    now: Time,
) -> Option<UnixMillis> {
    let reached_at = |moment: Time| {
        let simultaneous = readings.iter().filter(|reading| reading.covers(moment));
        let mut times: Vec<UnixMillis> =
            simultaneous.map(|reading| reading.reported.advanced_to(now)).collect();
        times.extend(own);
        times.sort_unstable();
        times.get(times.len().checked_sub(count)?).copied()
    };
    // Readings that cover a common moment also cover the latest of their jumps. `now` serves a lone member.
    readings.iter().map(|reading| reading.jumped_at).chain([now]).filter_map(reached_at).max()
}

fn plus_lead(time: UnixMillis) -> UnixMillis {
    UnixMillis(time.0.saturating_add(LEAD_MS))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIZES: Sizes = Sizes { members: 4, quorum: 3 };
    const DAY_MS: u64 = 86_400_000;

    /// Reads the clocks that are due, every 50 ms. Returns the number of readings.
    fn read_clocks(
        member: &mut Timestamps<usize>,
        during_ms: std::ops::Range<u64>,
        clock: impl Fn(usize, u64) -> u64,
    ) -> usize {
        let mut count = 0;
        for ms in during_ms.step_by(50) {
            let now = Time(0).plus_ms(ms);
            let due: Vec<usize> = (0..3).filter(|other| member.is_reading_due(*other, now)).collect();
            for other in due {
                member.record_reading(other, now, UnixMillis(clock(other, ms)), now.plus_ms(20));
                count += 1;
            }
        }
        count
    }

    fn connected_member() -> Timestamps<usize> {
        let mut member = Timestamps::new(UnixMillis(0), Time(0));
        member.update(SIZES, &[0, 1, 2], Time(0), UnixMillis(DAY_MS));
        member
    }

    #[test]
    fn the_first_payload_after_a_pause_waits_until_second_readings_confirm_the_first() {
        let mut member = connected_member();
        let wall = UnixMillis(DAY_MS + 5_000);
        assert_eq!(read_clocks(&mut member, 0..100, |_, ms| DAY_MS + ms), 3);
        assert_eq!(member.stamp(SIZES, Time(0).plus_ms(100), UnixMillis(DAY_MS + 100)), None);
        assert_eq!(read_clocks(&mut member, 100..5_000, |_, ms| DAY_MS + ms), 3);
        assert_eq!(member.stamp(SIZES, Time(0).plus_ms(5_000), wall), Some(wall));
    }

    #[test]
    fn a_member_that_reports_a_jump_every_time_does_not_hide_the_other_clocks() {
        let mut member = connected_member();
        let clock = |other, ms| if other == 0 { DAY_MS * ms } else { DAY_MS + ms };
        let count = read_clocks(&mut member, 0..5_000, clock);
        assert!(count <= 3 * 50, "{count} readings");
        let stamp = member.stamp(SIZES, Time(0).plus_ms(5_000), UnixMillis(DAY_MS + 5_000));
        assert_eq!(stamp, Some(UnixMillis(DAY_MS + 5_000)));
    }
}
