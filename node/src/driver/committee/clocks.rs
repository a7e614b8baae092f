//! Reads the other members' wall clocks, in order to limit this member's timestamps and to warn about wrong clocks.
//!
//! The rule for timestamps, which also says when a clock must be read, is in
//! [`synod_consensus_core::committee::timestamps`].
//!
//! That rule gets all times without the offset of a test network. `synod testnet time` therefore moves the readings
//! and the parent's time at the same moment as the clocks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use synod_consensus_core::Time;
use synod_consensus_core::committee::timestamps::{READING_LIFETIME_MS, Sizes, Timestamps};
use synod_consensus_core::pow::ClockReading;
use synod_network::{Network, PeerName};
use synod_types::UnixMillis;
use tokio::task::JoinSet;

use super::epoch::{EpochState, SharedEpoch};
use crate::driver::clock::Clock;
use crate::driver::peer_clock;

/// How often the task looks for due requests, for a new epoch, and for a jump of this node's clock.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// The pause before a failed request is repeated, in milliseconds.
const RETRY_MS: u64 = 1_000;

/// This node's knowledge of the connected members' clocks. Clones share their state.
#[derive(Debug, Clone)]
pub(in crate::driver) struct MemberClocks {
    clock: Clock,
    state: Arc<Mutex<ClockState>>,
}

#[derive(Debug)]
struct ClockState {
    timestamps: Timestamps<PeerName>,
    offsets: BTreeMap<PeerName, ClockOffsets>,
    /// True if the ledger's thread has postponed a proposal, and has not been told to try again.
    is_proposal_postponed: bool,
    /// The offset of a test network when it was last read, in milliseconds.
    test_offset_ms: u64,
    /// Until this time, a reading may be from before the last change of that offset.
    old_offset_until: Time,
}

/// The number of seconds by which a member's clock was ahead in the last two readings.
#[derive(Debug, Clone, Copy)]
struct ClockOffsets {
    previous: Option<i64>,
    latest: i64,
}

impl MemberClocks {
    /// Creates the state of a node whose last block has the time `parent`.
    pub(in crate::driver) fn new(clock: Clock, parent: UnixMillis) -> Self {
        let timestamps = Timestamps::new(without_test_offset(clock, parent), clock.now());
        let state = ClockState::new(timestamps, clock.test_time().ahead_ms);
        Self { clock, state: Arc::new(Mutex::new(state)) }
    }

    /// Returns the timestamp for this member's next payload. After `None`, [`Self::run`] reports when to try again.
    pub(super) fn stamp(&self, epoch: &EpochState) -> Option<UnixMillis> {
        let mut state = self.state();
        let (wall, ahead_ms) = self.clock.wall_and_test_offset();
        state.update(epoch, self.clock.now(), wall);
        let stamp = state.stamp(epoch.committee().sizes(), self.clock.now(), wall, ahead_ms);
        state.is_proposal_postponed = stamp.is_none();
        stamp
    }

    /// Records the time of a block that this node has just appended.
    pub(super) fn record_parent(&self, time: UnixMillis) {
        self.state().timestamps.record_parent(without_test_offset(self.clock, time), self.clock.now());
    }

    /// Records the timestamp of a payload that this node has just built.
    pub(super) fn record_proposal(&self, time: UnixMillis) {
        self.state().timestamps.record_proposal(without_test_offset(self.clock, time), self.clock.now());
    }

    /// Returns the number of seconds by which a member's clock is ahead of this node's. The smaller of two
    /// readings counts, so that clocks which are set a moment apart cause no warning.
    pub(super) fn ahead_seconds(&self, member: PeerName) -> Option<i64> {
        let ClockOffsets { previous, latest } = *self.state().offsets.get(&member)?;
        Some(std::cmp::min_by_key(previous?, latest, |seconds| seconds.unsigned_abs()))
    }

    /// Reads the members' clocks until the future is dropped. Each member has at most one open request, and a silent
    /// member delays no other member's reading.
    ///
    /// `resume` tells the ledger's thread to try a postponed proposal again, and returns false if that thread is busy.
    pub(in crate::driver) async fn run(
        self,
        shared_epoch: SharedEpoch,
        network: Network,
        resume: impl Fn() -> bool,
    ) {
        let clock = self.clock;
        let mut requests = JoinSet::new();
        let mut requested = BTreeSet::new();
        let mut retries: BTreeMap<PeerName, Time> = BTreeMap::new();
        loop {
            let epoch = shared_epoch.current();
            let now = clock.now();
            retries.retain(|_, at| now < *at);
            for member in self.due_members(&epoch) {
                if !retries.contains_key(&member) && requested.insert(member) {
                    let network = network.clone();
                    requests
                        .spawn(async move { (member, now, peer_clock::read(&network, member, clock).await) });
                }
            }
            self.resume_postponed_proposal(&resume);
            tokio::select! {
                Some(Ok((member, requested_at, reading))) = requests.join_next() => {
                    requested.remove(&member);
                    if let Some(reading) = reading {
                        self.record_reading(member, requested_at, reading);
                    } else {
                        retries.insert(member, clock.now().plus_ms(RETRY_MS));
                    }
                }
                () = epoch.members.next_introduction() => {}
                () = synod_network::ticks::sleep(CHECK_INTERVAL) => {}
            }
        }
    }

    /// Returns the connected members whose clocks must be read now.
    fn due_members(&self, epoch: &EpochState) -> Vec<PeerName> {
        let mut state = self.state();
        let now = self.clock.now();
        let (wall, test_offset_ms) = self.clock.wall_and_test_offset();
        state.note_test_offset(test_offset_ms, now);
        let mut members = state.update(epoch, now, wall);
        members.retain(|member| state.timestamps.is_reading_due(*member, now));
        members
    }

    fn record_reading(&self, member: PeerName, requested_at: Time, reading: ClockReading) {
        let reported = without_test_offset(self.clock, reading.reported);
        let mut state = self.state();
        state.timestamps.record_reading(member, requested_at, reported, self.clock.now());
        let previous = state.offsets.get(&member).map(|offsets| offsets.latest);
        let latest = reading.ahead_seconds().saturating_neg();
        state.offsets.insert(member, ClockOffsets { previous, latest });
    }

    fn resume_postponed_proposal(&self, resume: impl Fn() -> bool) {
        let mut state = self.state();
        // If the thread is busy, the next check tries again.
        if state.is_proposal_postponed && resume() {
            state.is_proposal_postponed = false;
        }
    }

    fn state(&self) -> MutexGuard<'_, ClockState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClockState {
    fn new(timestamps: Timestamps<PeerName>, test_offset_ms: u64) -> Self {
        let offsets = BTreeMap::new();
        Self { timestamps, offsets, is_proposal_postponed: false, test_offset_ms, old_offset_until: Time(0) }
    }

    /// Returns the timestamp for a payload, including the offset of a test network. `wall` lacks that offset.
    fn stamp(
        &mut self,
        sizes: Sizes,
        now: Time,
        wall: UnixMillis,
        test_offset_ms: u64,
    ) -> Option<UnixMillis> {
        self.note_test_offset(test_offset_ms, now);
        let mut stamp = self.timestamps.stamp(sizes, now, wall)?;
        // The other members may have got the new offset first. Their clocks then looked fast, and a timestamp that
        // followed them would contain the offset twice.
        if now < self.old_offset_until {
            stamp = stamp.min(wall);
        }
        Some(UnixMillis(stamp.0.saturating_add(test_offset_ms)))
    }

    fn note_test_offset(&mut self, test_offset_ms: u64, now: Time) {
        if self.test_offset_ms != test_offset_ms {
            self.test_offset_ms = test_offset_ms;
            self.old_offset_until = now.plus_ms(READING_LIFETIME_MS);
        }
    }

    /// Forgets the clocks of the members that have left, and returns the other members that are connected.
    fn update(&mut self, epoch: &EpochState, now: Time, wall: UnixMillis) -> Vec<PeerName> {
        // A second node with this member's key must not count as a second clock.
        let others = epoch.committee().indexes().filter(|member| Some(*member) != epoch.config.me());
        let members: Vec<PeerName> = others.filter_map(|member| epoch.members.peer(member)).collect();
        self.timestamps.update(epoch.committee().sizes(), &members, now, wall);
        self.offsets.retain(|peer, _| members.contains(peer));
        members
    }
}

fn without_test_offset(clock: Clock, time: UnixMillis) -> UnixMillis {
    UnixMillis(time.0.saturating_sub(clock.test_time().ahead_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_offset_that_reaches_the_other_members_first_counts_once() {
        let wall = UnixMillis(1_000_000);
        let offset_ms = 86_400_000;
        let moved = UnixMillis(wall.0 + offset_ms);
        let others = [1, 2].map(|byte| PeerName::from_bytes([byte; 32]));
        let mut state = ClockState::new(Timestamps::new(wall, Time(0)), 0);
        let sizes = Sizes { members: 3, quorum: 2 };
        state.timestamps.update(sizes, &others, Time(0), wall);
        for member in others {
            state.timestamps.record_reading(member, Time(0), moved, Time(0));
        }

        assert_eq!(state.stamp(sizes, Time(0), wall, 0), Some(moved));
        assert_eq!(state.stamp(sizes, Time(0), wall, offset_ms), Some(moved));
    }

    #[test]
    fn a_clock_offset_is_reported_after_two_readings_and_cleared_by_one() {
        let own = UnixMillis(1_000_000);
        let clocks = MemberClocks::new(Clock::start(), own);
        let member = PeerName::from_bytes([1; 32]);
        let reported = [-600, 0, 600, 601, 0].map(|seconds| {
            let reported = UnixMillis(own.0.saturating_add_signed(seconds * 1_000));
            clocks.record_reading(member, Time(0), ClockReading { requested: own, reported, received: own });
            clocks.ahead_seconds(member)
        });
        assert_eq!(reported, [None, Some(0), Some(0), Some(600), Some(0)]);
    }
}
