//! Contains the drills for the timestamps of payloads (GEN-23 to GEN-27).

use synod_types::UnixMillis;

use crate::committee::timestamps::{
    FIRST_READING_MS, LEAD_MS, LEAP_WAIT_MS, READING_LIFETIME_MS, Sizes, Timestamps,
};
use crate::time::Time;

/// The true time at which each drill starts.
const START_MS: u64 = 1_700_000_000_000;
const DAY_MS: u64 = 86_400_000;
const YEAR_MS: u64 = 365 * DAY_MS;
const PBFT: Sizes = Sizes { members: 4, quorum: 3 };

/// Half of the clocks cannot move the chain's time, but a majority can, and so can a committee's only member.
pub fn only_a_majority_of_clocks_moves_the_time() -> bool {
    let fast = time(YEAR_MS);
    let stamp = |others: &[UnixMillis]| member_that_reads(others).stamp(paxos(others.len() + 1), at(0), fast);
    stamp(&[time(0)]) == Some(time(LEAD_MS))
        && stamp(&[UnixMillis(u64::MAX), time(0), time(0)]) == Some(time(LEAD_MS))
        && stamp(&[fast, time(0)]) == Some(fast)
        && stamp(&[]) == Some(fast)
}

/// The proposer's clock is fast, and the only other member with a fast clock leaves.
pub fn a_disconnected_members_clock_does_not_count() -> bool {
    let mut member = member_that_reads(&[time(0), time(YEAR_MS)]);
    member.update(paxos(3), &[0], at(0), time(YEAR_MS));
    member.stamp(paxos(3), at(0), time(YEAR_MS)) == Some(time(LEAD_MS))
}

/// The proposer's clock is fast, and the only other member with a fast clock no longer responds.
pub fn an_old_reading_does_not_count() -> bool {
    let mut member = member_that_reads(&[time(0), time(YEAR_MS)]);
    let now = at(READING_LIFETIME_MS);
    read(&mut member, 0, time(READING_LIFETIME_MS), now);
    member.stamp(paxos(3), now, time(YEAR_MS)) == Some(time(READING_LIFETIME_MS + LEAD_MS))
}

/// One member corrects its fast clock, and the proposer's clock jumps ahead before it has read that clock again.
pub fn a_reading_from_before_a_jump_does_not_count() -> bool {
    let mut member = member_that_reads(&[time(0), time(YEAR_MS)]);
    member.update(paxos(3), &[0, 1], at(0), time(0));
    member.update(paxos(3), &[0, 1], at(0), time(YEAR_MS));
    read(&mut member, 0, time(0), at(0));
    member.stamp(paxos(3), at(0), time(YEAR_MS)) == Some(time(LEAD_MS))
}

/// The only other clock is a year behind, and the chain has been idle for a minute.
pub fn a_slow_clock_does_not_stop_an_idle_chains_time() -> bool {
    let mut member = member_that_reads(&[slow(0)]);
    read(&mut member, 0, slow(60_000), at(60_000));
    member.stamp(paxos(2), at(60_000), time(60_000)) >= Some(time(59_900))
}

/// The only other clock is a year behind, and each payload is built as soon as its parent is decided.
pub fn a_slow_clock_does_not_stop_a_busy_chains_time() -> bool {
    let mut member = member_that_reads(&[slow(0)]);
    let mut stamp = time(0);
    for ms in (0..=10_000).step_by(100) {
        member.record_parent(stamp, at(ms));
        stamp = member.stamp(paxos(2), at(ms), time(ms)).unwrap_or_default();
        member.record_proposal(stamp, at(ms));
    }
    stamp >= time(9_900)
}

/// The proposer's wall clock and monotonic clock both gain 100 parts per million, and it builds a block every day.
pub fn a_fast_quartz_gains_nothing_over_a_year() -> bool {
    let mut member = member_that_reads(&[time(0), time(0)]);
    (1..=365).map(|day| day * DAY_MS).all(|true_ms| {
        let own_ms = true_ms + true_ms / 10_000;
        read(&mut member, 0, time(true_ms), at(own_ms));
        read(&mut member, 1, time(true_ms), at(own_ms));
        let stamp = member.stamp(paxos(3), at(own_ms), time(own_ms)).unwrap_or_default();
        member.record_proposal(stamp, at(own_ms));
        member.record_parent(stamp, at(own_ms));
        (time(true_ms)..=time(true_ms + LEAD_MS)).contains(&stamp)
    })
}

/// All members restart after a year, and the first one has a pending transaction before it knows another clock.
pub fn the_first_payload_after_a_pause_has_the_right_time() -> bool {
    let mut member = member_that_reads(&[]);
    let alone = member.stamp(paxos(3), at(60_000), time(YEAR_MS));
    member.update(paxos(3), &[0], at(60_000), time(YEAR_MS));
    let connected = member.stamp(paxos(3), at(65_000), time(YEAR_MS));
    read(&mut member, 0, time(YEAR_MS), at(65_000));
    [alone, connected, member.stamp(paxos(3), at(65_000), time(YEAR_MS))] == [None, None, Some(time(YEAR_MS))]
}

/// The other members are connected, but never report their clocks.
pub fn unknown_clocks_do_not_stop_the_chain() -> bool {
    let mut member = member_that_reads(&[]);
    let right = member.stamp(paxos(3), at(0), time(0));
    member.update(paxos(3), &[0, 1], at(0), time(YEAR_MS));
    let fast = member.stamp(paxos(3), at(FIRST_READING_MS), time(YEAR_MS));
    right == Some(time(0)) && fast.is_some_and(|stamp| stamp <= time(FIRST_READING_MS))
}

/// The proposer's clock is a day behind the two others, which is how long the chain has paused.
pub fn a_slow_proposer_stamps_the_majoritys_time() -> bool {
    let member = member_that_reads(&[time(DAY_MS), time(DAY_MS)]);
    member.stamp(paxos(3), at(0), time(0)) == Some(time(DAY_MS))
}

/// One of four PBFT members is down, so the slow proposer's own clock is one of the majority.
pub fn a_slow_proposer_keeps_the_chains_time_running() -> bool {
    let member = member_that_reads(&[time(0), time(0)]);
    member.stamp(PBFT, at(10_000), slow(10_000)) >= Some(time(9_900))
}

/// The chain's time is a year ahead of all clocks, which have been corrected.
pub fn the_floor_is_a_time_that_a_quorum_votes_for() -> bool {
    let member = member_that_reads(&[slow(0), slow(0), UnixMillis(u64::MAX)]);
    member.stamp(PBFT, at(0), slow(0)) == Some(slow(0))
}

/// One other clock is fast, and it is all that the proposer needs for a quorum.
pub fn a_fast_minority_does_not_raise_the_floor() -> bool {
    let member = member_that_reads(&[time(0), time(YEAR_MS)]);
    member.stamp(paxos(3), at(0), time(0)) == Some(time(0))
}

/// One member corrects its fast clock, and another's clock jumps ahead before the first is read again.
pub fn clocks_that_were_fast_in_turn_are_no_majority() -> bool {
    let mut member = member_that_reads(&[time(0), time(YEAR_MS)]);
    read(&mut member, 0, time(YEAR_MS), at(500));
    let stale = member.stamp(paxos(3), at(500), time(500));
    let is_read_again = member.is_reading_due(1, at(500));
    read(&mut member, 1, time(YEAR_MS), at(500));
    let confirmed = member.stamp(paxos(3), at(500), time(500));
    stale <= Some(time(500)) && is_read_again && confirmed == Some(time(YEAR_MS))
}

/// Both other clocks were a year ahead when they were last read, and have been corrected since.
pub fn only_fresh_readings_support_a_leap() -> bool {
    let mut member = member_that_reads(&[time(YEAR_MS), time(YEAR_MS)]);
    member.update(paxos(3), &[0, 1], at(500), time(500));
    let is_read_again = member.is_reading_due(0, at(500));
    let waited_ms = 500 + LEAP_WAIT_MS;
    let stamp = member.stamp(paxos(3), at(waited_ms), time(waited_ms));
    is_read_again && stamp.is_some_and(|stamp| stamp <= time(waited_ms))
}

/// All members restart after a day, and the slow proposer has only its first readings of the other clocks.
pub fn a_slow_proposers_first_payload_waits_for_confirmed_readings() -> bool {
    let mut member = Timestamps::new(time(0), at(0));
    member.update(paxos(3), &[0, 1], at(0), time(0));
    for other in [0, 1] {
        member.record_reading(other, at(0), time(DAY_MS), at(10));
    }
    member.update(paxos(3), &[0, 1], at(10), time(10));
    let unconfirmed = member.stamp(paxos(3), at(10), time(10));
    for other in [0, 1] {
        read(&mut member, other, time(DAY_MS), at(200));
    }
    [unconfirmed, member.stamp(paxos(3), at(200), time(200))] == [None, Some(time(DAY_MS))]
}

/// Returns the sizes of a committee whose quorum is a majority.
fn paxos(members: usize) -> Sizes {
    Sizes { members, quorum: members / 2 + 1 }
}

/// Records a reading that takes no time, and therefore needs no second one to confirm it.
fn read(member: &mut Timestamps<usize>, other: usize, reported: UnixMillis, now: Time) {
    member.record_reading(other, now, reported, now);
}

/// Returns a member whose last block has the starting time, and that has just read these clocks of other members.
fn member_that_reads(clocks: &[UnixMillis]) -> Timestamps<usize> {
    let mut member = Timestamps::new(time(0), at(0));
    // A later update with any of the drills' clocks is then no jump ahead.
    member.update(paxos(clocks.len() + 1), &Vec::from_iter(0..clocks.len()), at(0), time(YEAR_MS));
    for (other, clock) in clocks.iter().enumerate() {
        read(&mut member, other, *clock, at(0));
    }
    member
}

fn at(ms: u64) -> Time {
    Time(0).plus_ms(ms)
}

fn time(ms: u64) -> UnixMillis {
    UnixMillis(START_MS + ms)
}

fn slow(ms: u64) -> UnixMillis {
    UnixMillis(START_MS - YEAR_MS + ms)
}
