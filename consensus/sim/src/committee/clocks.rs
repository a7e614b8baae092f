//! Lets the simulated members read each other's clocks, as the node's driver does, and checks the chain's time (A16).
//!
//! The checks use the simulator's true time and each clock's true offset, which no member knows:
//!
//! - No block and no honest payload is more than 10 s ahead of an offset that a majority of the clocks has had.
//! - No payload is more than 10 s behind the slowest clock, even after a long pause of all members. A member that lies
//!   about its clock or does not respond can cause that, so runs with such members omit this check.

use std::collections::BTreeMap;

use synod_types::UnixMillis;

use super::application::{Chain, Node};
use super::{EPOCH_MS, World};
use crate::swarm::Fault;
use synod_consensus_core::committee::MemberIndex;
use synod_consensus_core::committee::timestamps::{
    LEAD_MS, READING_INTERVAL_MS, READING_LIFETIME_MS, Timestamps,
};
use synod_consensus_core::time::Time;

/// The length of a pause of all members, and the error of the clock that a Byzantine member reports.
const DAY_MS: u64 = 86_400_000;

/// A process's knowledge of the time, which is lost in a crash.
pub(super) struct ClockReader {
    timestamps: Timestamps<MemberIndex>,
    /// When each connected member's clock was last read.
    read_at: BTreeMap<MemberIndex, Time>,
}

/// The true history of the clocks, against which timestamps are checked.
#[derive(Default)]
pub(super) struct ClockHistory {
    /// The time that has passed while all members were down, in addition to the scheduler's time.
    paused_ms: u64,
    /// Each process's earlier offsets, with the time until which another member may hold a reading of them.
    earlier_offsets: Vec<(usize, i64, Time)>,
    /// The greatest offset that a majority of a committee's clocks has had, or 0 if that is greater.
    majority_offset_ms: i64,
    /// The least offset that any clock has had, or 0 if that is less.
    slowest_offset_ms: i64,
    /// The time of each block of the honest members, by height.
    block_times: BTreeMap<u64, UnixMillis>,
}

impl ClockReader {
    pub(super) fn new(parent: UnixMillis, now: Time) -> Self {
        Self { timestamps: Timestamps::new(parent, now), read_at: BTreeMap::new() }
    }
}

impl<C: Chain> World<C> {
    /// Returns the wall-clock time of a process, including its clock skew.
    pub(super) fn wall_clock(&self, at: usize) -> UnixMillis {
        self.true_time_plus(self.processes[at].clock_ms)
    }

    /// Sets the offset of a process's wall clock from the true time.
    pub(super) fn set_clock(&mut self, at: usize, offset_ms: i64) {
        let now = self.scheduler.now();
        let earlier_ms = std::mem::replace(&mut self.processes[at].clock_ms, offset_ms);
        // A node reads all clocks again when its own has jumped.
        self.processes[at].clock_reader.read_at.clear();
        self.clocks.earlier_offsets.retain(|(_, _, until)| now <= *until);
        self.clocks.earlier_offsets.push((at, earlier_ms, now.plus_ms(READING_LIFETIME_MS)));
        self.clocks.slowest_offset_ms = self.clocks.slowest_offset_ms.min(offset_ms);
        self.note_majority_offset(at);
    }

    /// Lets a day pass while all processes are down.
    pub(super) fn pause_all_members(&mut self) {
        self.clocks.paused_ms += DAY_MS;
        self.count_coverage("long pause");
    }

    /// Gives a starting process the time of its last block, and no readings.
    pub(super) fn start_clock_reader(&mut self, at: usize) {
        let parent = self.block_time(self.processes[at].node.length());
        self.processes[at].clock_reader = ClockReader::new(parent, self.scheduler.now());
    }

    /// Reads the clocks of the newly connected members, and of those whose reading is due again.
    pub(super) fn read_member_clocks(&mut self, at: usize) {
        let now = self.scheduler.now();
        for member in self.note_connected_members(at) {
            let other = usize::from(member.0);
            let read_at = self.processes[at].clock_reader.read_at.get(&member);
            let is_due = read_at.is_none_or(|read_at| now.ms_since(*read_at) >= READING_INTERVAL_MS);
            if !is_due || self.processes[other].paused_until > now {
                continue;
            }
            let reported = self.reported_clock(other);
            let reader = &mut self.processes[at].clock_reader;
            reader.timestamps.record_reading(member, reported, now);
            reader.read_at.insert(member, now);
        }
    }

    /// Returns the timestamp for a process's next payload, or `None` if the process postpones the payload.
    pub(super) fn choose_timestamp(&mut self, at: usize) -> Option<UnixMillis> {
        self.note_connected_members(at);
        let wall = self.wall_clock(at);
        let process = &self.processes[at];
        let stamp =
            process.clock_reader.timestamps.stamp(process.committee.len(), self.scheduler.now(), wall);
        match stamp {
            None => self.count_coverage("payload postponed"),
            Some(stamp) if stamp.0 + LEAD_MS < wall.0 => self.count_coverage("fast clock capped"),
            Some(_) => {}
        }
        stamp
    }

    /// Records and checks the timestamp of a payload that a process has built.
    pub(super) fn note_payload_time(&mut self, at: usize, time: UnixMillis) {
        self.processes[at].clock_reader.timestamps.record_proposal(time, self.scheduler.now());
        self.check_not_ahead(at, time);
        let are_clocks_known = self.byzantine_count() == 0 && !self.swarm.has(Fault::Pause);
        let earliest = self.true_time_plus(self.clocks.slowest_offset_ms - LEAD_MS.cast_signed());
        if are_clocks_known && time < earliest {
            let behind_ms = self.true_time_plus(0).0 - time.0;
            self.report_violation("A16", || {
                format!("process {at} stamps a time that is {behind_ms} ms behind")
            });
        }
    }

    /// Records and checks the time of the block that a process has just built from a payload with this timestamp.
    pub(super) fn note_block_time(&mut self, at: usize, stamp: Option<UnixMillis>) {
        let height = self.processes[at].node.length();
        let time = self.block_time(height - 1).max(stamp.unwrap_or_default());
        if self.processes[at].is_honest() {
            self.clocks.block_times.insert(height, time);
            self.check_not_ahead(at, time);
        }
        self.processes[at].clock_reader.timestamps.record_parent(time, self.scheduler.now());
    }

    /// Tells a process the time of the last block that it has fetched.
    pub(super) fn note_fetched_block_time(&mut self, at: usize) {
        let time = self.block_time(self.processes[at].node.length());
        self.processes[at].clock_reader.timestamps.record_parent(time, self.scheduler.now());
    }

    fn check_not_ahead(&mut self, at: usize, time: UnixMillis) {
        self.note_majority_offset(at);
        let latest = self.true_time_plus(self.clocks.majority_offset_ms.saturating_add_unsigned(LEAD_MS));
        if time > latest && !self.exceeds_fault_tolerance() {
            let ahead_ms = time.0 - self.true_time_plus(0).0;
            self.report_violation("A16", || {
                format!("process {at} has a timestamp that is {ahead_ms} ms ahead, which no majority of clocks was")
            });
        }
    }

    /// Notes the offset that a majority of the clocks in a process's committee has reached.
    fn note_majority_offset(&mut self, at: usize) {
        let members = self.processes[at].committee.indexes();
        let mut offsets: Vec<i64> = members.map(|member| self.greatest_recent_offset(member)).collect();
        offsets.sort_unstable();
        let reached_ms = offsets[(offsets.len() - 1) / 2];
        self.clocks.majority_offset_ms = self.clocks.majority_offset_ms.max(reached_ms);
    }

    /// Returns the greatest offset of a member's clock that another member may still rely on.
    fn greatest_recent_offset(&self, member: MemberIndex) -> i64 {
        if !self.is_honest(member) {
            return i64::MAX;
        }
        let at = usize::from(member.0);
        let now = self.scheduler.now();
        let earlier = self.clocks.earlier_offsets.iter();
        let recent = earlier.filter(|(process, _, until)| *process == at && now <= *until);
        recent.map(|(_, offset_ms, _)| *offset_ms).fold(self.processes[at].clock_ms, i64::max)
    }

    /// Tells a process which other members it can exchange messages with, and returns them.
    fn note_connected_members(&mut self, at: usize) -> Vec<MemberIndex> {
        let process = &self.processes[at];
        let is_connected = |member: &MemberIndex| {
            let other = usize::from(member.0);
            *member != process.member
                && self.processes[other].replica.is_some()
                && self.network.connects(at, other)
        };
        let connected: Vec<MemberIndex> = process.committee.indexes().filter(is_connected).collect();
        let wall = self.wall_clock(at);
        let reader = &mut self.processes[at].clock_reader;
        reader.timestamps.update(&connected, self.scheduler.now(), wall);
        reader.read_at.retain(|member, _| connected.contains(member));
        connected
    }

    /// Returns the time that a process reports. The seed decides whether Byzantine members report a time that is a
    /// day ahead or a day behind.
    fn reported_clock(&self, at: usize) -> UnixMillis {
        if self.processes[at].is_honest() {
            return self.wall_clock(at);
        }
        let day_ms = DAY_MS.cast_signed();
        self.true_time_plus(if self.seed.is_multiple_of(2) { day_ms } else { -day_ms })
    }

    fn block_time(&self, height: u64) -> UnixMillis {
        let known = self.clocks.block_times.range(..=height).next_back();
        known.map_or(UnixMillis(EPOCH_MS), |(_, time)| *time)
    }

    fn true_time_plus(&self, offset_ms: i64) -> UnixMillis {
        let true_ms = EPOCH_MS + self.clocks.paused_ms + self.scheduler.now().0 / 1000;
        UnixMillis(true_ms.saturating_add_signed(offset_ms))
    }
}
