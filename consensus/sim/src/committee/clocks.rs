//! Lets the simulated members read each other's clocks, as the node's driver does, and checks the chain's time (A16).
//!
//! The checks use the simulator's true time and each clock's true offset, which no member knows:
//!
//! - No block and no honest payload is more than 10 s ahead of an offset that a majority of the clocks has had at once.
//! - No payload is more than 10 s behind the slowest clock, even after a long pause of all members.
//! - Once a proposer has read the clocks of a quorum, its own slow clock holds back none of its payloads.
//!
//! A member that lies about its clock or does not respond can delay the time, so runs with such members omit the last
//! two checks.

use std::collections::BTreeMap;

use synod_types::UnixMillis;

use super::application::{Chain, Node};
use super::{EPOCH_MS, World};
use crate::swarm::Fault;
use synod_consensus_core::committee::MemberIndex;
use synod_consensus_core::committee::timestamps::{LEAD_MS, READING_LIFETIME_MS, Timestamps};
use synod_consensus_core::time::Time;

/// The length of a pause of all members, and the error of the clock that a Byzantine member reports.
const DAY_MS: u64 = 86_400_000;
/// The error of a clock that is never corrected.
const SLOW_OFFSET_MS: i64 = -3_600_000;
/// The greatest error of a clock that works.
pub(super) const SKEW_MS: u64 = 4_500;
/// The time in which a process confirms a changed reading, which takes two rounds of probes.
const CONFIRMATION_MS: u64 = 1_500;

/// A process's knowledge of the time, which is lost in a crash.
pub(super) struct ClockReader {
    timestamps: Timestamps<MemberIndex>,
    /// The true offset of each connected member's clock when it was last read. Only the checks use it.
    read_offsets: BTreeMap<MemberIndex, i64>,
    /// When the process last read a new offset, or its own clock was set.
    changed_at: Time,
    /// The timestamp of the process's last payload, and when it was built.
    last_payload: Option<(UnixMillis, Time)>,
}

/// The true history of the clocks, against which timestamps are checked.
#[derive(Default)]
pub(super) struct ClockHistory {
    /// The time that has passed while all members were down, in addition to the scheduler's time.
    paused_ms: u64,
    /// When each process's fast clock was last set back.
    corrected_at: BTreeMap<usize, Time>,
    /// The greatest offset that a majority of a committee's clocks has had, or 0 if that is greater.
    majority_offset_ms: i64,
    /// The least offset that any clock has had, or 0 if that is less.
    slowest_offset_ms: i64,
    /// The time of each block of the honest members, by height.
    block_times: BTreeMap<u64, UnixMillis>,
}

impl ClockReader {
    pub(super) fn new(parent: UnixMillis, now: Time) -> Self {
        let timestamps = Timestamps::new(parent, now);
        Self { timestamps, read_offsets: BTreeMap::new(), changed_at: now, last_payload: None }
    }

    fn forget_disconnected(&mut self, connected: &[MemberIndex]) {
        self.read_offsets.retain(|member, _| connected.contains(member));
    }
}

impl<C: Chain> World<C> {
    /// Returns the wall-clock time of a process, including its clock skew.
    pub(super) fn wall_clock(&self, at: usize) -> UnixMillis {
        self.true_time_plus(self.processes[at].clock_ms)
    }

    /// True if a process's clock stays an hour behind, also after the other faults have ended. The first leader is the
    /// first member under most orderings, and the last one under Zab.
    pub(super) fn has_slow_clock(&self, at: usize) -> bool {
        let slow = match self.seed % 6 {
            1 => 0,
            4 => self.committee.len() - 1,
            _ => return false,
        };
        at == slow && self.swarm.has(Fault::Clock)
    }

    /// Sets the offset of a process's wall clock from the true time.
    pub(super) fn set_clock(&mut self, at: usize, offset_ms: i64) {
        let now = self.scheduler.now();
        let offset_ms = if self.has_slow_clock(at) { SLOW_OFFSET_MS } else { offset_ms };
        let is_fast = |offset_ms: i64| offset_ms > SKEW_MS.cast_signed();
        // No reader can notice a clock that is corrected and becomes fast again between two readings.
        let corrected_at = self.clocks.corrected_at.get(&at);
        if is_fast(offset_ms) && corrected_at.is_some_and(|at| now.ms_since(*at) < READING_LIFETIME_MS) {
            return;
        }

        let earlier_ms = std::mem::replace(&mut self.processes[at].clock_ms, offset_ms);
        if is_fast(earlier_ms) && offset_ms < earlier_ms {
            self.clocks.corrected_at.insert(at, now);
        }
        self.processes[at].clock_reader.changed_at = now;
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
            let is_due = self.processes[at].clock_reader.timestamps.is_reading_due(member, now);
            if !is_due || self.processes[other].paused_until > now {
                continue;
            }
            let reported = self.reported_clock(other);
            let offset_ms = self.processes[other].clock_ms;
            let reader = &mut self.processes[at].clock_reader;
            // The response takes a moment, so the first reading of a jump confirms nothing.
            reader.timestamps.record_reading(member, Time(now.0.saturating_sub(1)), reported, now);
            if reader.read_offsets.insert(member, offset_ms) != Some(offset_ms) {
                reader.changed_at = now;
            }
        }
    }

    /// Returns the timestamp for a process's next payload, or `None` if the process postpones the payload.
    pub(super) fn choose_timestamp(&mut self, at: usize) -> Option<UnixMillis> {
        self.note_connected_members(at);
        let wall = self.wall_clock(at);
        let process = &self.processes[at];
        let stamp =
            process.clock_reader.timestamps.stamp(process.committee.sizes(), self.scheduler.now(), wall);
        match stamp {
            None => self.count_coverage("payload postponed"),
            Some(stamp) if stamp.0 + LEAD_MS < wall.0 => self.count_coverage("fast clock capped"),
            Some(stamp) if stamp.0 > wall.0 + LEAD_MS => self.count_coverage("slow clock raised"),
            Some(_) => {}
        }
        stamp
    }

    /// Records and checks the timestamp of a payload that a process has built.
    pub(super) fn note_payload_time(&mut self, at: usize, time: UnixMillis) {
        self.check_not_ahead(at, time);
        let are_clocks_known = self.byzantine_count() == 0 && !self.swarm.has(Fault::Pause);
        let slowest = self.true_time_plus(self.clocks.slowest_offset_ms);
        let expected = slowest.max(self.time_known_to(at).unwrap_or_default());
        if are_clocks_known && time.0 + LEAD_MS < expected.0 {
            let behind_ms = expected.0 - time.0;
            self.report_violation("A16", format!("process {at} stamps a time that is {behind_ms} ms behind"));
        }

        let now = self.scheduler.now();
        let reader = &mut self.processes[at].clock_reader;
        reader.timestamps.record_proposal(time, now);
        reader.last_payload = Some((time, now));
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

    /// Returns the time that a proposer must have learned from the other clocks and from its own last payload, or
    /// `None` while it is not connected to a quorum, or has not had the time to read a changed clock.
    fn time_known_to(&self, at: usize) -> Option<UnixMillis> {
        let now = self.scheduler.now();
        let process = &self.processes[at];
        let reader = &process.clock_reader;
        let is_current = |(member, offset_ms): (&MemberIndex, &i64)| {
            self.processes[usize::from(member.0)].clock_ms == *offset_ms
        };
        if now.ms_since(reader.changed_at) < CONFIRMATION_MS || !reader.read_offsets.iter().all(is_current) {
            return None;
        }

        let mut offsets: Vec<i64> = reader.read_offsets.values().copied().collect();
        offsets.sort_unstable();
        let voters_ms = *offsets.iter().rev().nth(process.committee.quorum().checked_sub(2)?)?;
        offsets.push(process.clock_ms);
        offsets.sort_unstable();
        let majority_ms = *offsets.iter().rev().nth(process.committee.len() / 2)?;
        let running = reader.last_payload.map(|(time, built_at)| UnixMillis(time.0 + now.ms_since(built_at)));
        let known = self.true_time_plus(majority_ms).max(running.unwrap_or_default());
        Some(known.min(self.true_time_plus(voters_ms)))
    }

    fn check_not_ahead(&mut self, at: usize, time: UnixMillis) {
        self.note_majority_offset(at);
        // A reader may miss the small steps of working clocks.
        let majority_ms = self.clocks.majority_offset_ms.max(SKEW_MS.cast_signed());
        let latest = self.true_time_plus(majority_ms.saturating_add_unsigned(LEAD_MS));
        if time > latest && !self.exceeds_fault_tolerance() {
            let ahead_ms = time.0 - self.true_time_plus(0).0;
            let message = format!(
                "process {at} has a timestamp that is {ahead_ms} ms ahead, which no majority of clocks was"
            );
            self.report_violation("A16", message);
        }
    }

    /// Notes the offset that a majority of the clocks in a process's committee has reached.
    fn note_majority_offset(&mut self, at: usize) {
        let members = self.processes[at].committee.indexes();
        let offset_of = |member: MemberIndex| {
            if self.is_honest(member) { self.processes[usize::from(member.0)].clock_ms } else { i64::MAX }
        };
        let mut offsets: Vec<i64> = members.map(offset_of).collect();
        offsets.sort_unstable();
        let reached_ms = offsets[(offsets.len() - 1) / 2];
        self.clocks.majority_offset_ms = self.clocks.majority_offset_ms.max(reached_ms);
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
        let sizes = process.committee.sizes();
        let wall = self.wall_clock(at);
        let reader = &mut self.processes[at].clock_reader;
        reader.timestamps.update(sizes, &connected, self.scheduler.now(), wall);
        reader.forget_disconnected(&connected);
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
