//! Reads the other members' wall clocks, in order to limit this member's timestamps and to warn about wrong clocks.
//!
//! A clock is read when its member connects, then at intervals, and again when this node's own clock jumps. The rule
//! for timestamps is in [`synod_consensus_core::committee::timestamps`]. Members of release 0.6.0 and earlier reject
//! the request, so their clocks stay unknown.
//!
//! That rule gets all times without the offset of a test network. `synod testnet time` therefore moves the readings
//! and the parent's time at the same moment as the clocks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use synod_consensus_core::Time;
use synod_consensus_core::committee::timestamps::{READING_INTERVAL_MS, Timestamps};
use synod_consensus_core::pow::ClockReading;
use synod_network::{Network, PeerName};
use synod_types::UnixMillis;
use tokio::task::JoinSet;

use super::epoch::{EpochState, SharedEpoch};
use crate::driver::clock::{Clock, JumpDetector};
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
        let state = ClockState { timestamps, offsets: BTreeMap::new(), is_proposal_postponed: false };
        Self { clock, state: Arc::new(Mutex::new(state)) }
    }

    /// Returns the timestamp for this member's next payload. After `None`, [`Self::run`] reports when to try again.
    pub(super) fn stamp(&self, epoch: &EpochState) -> Option<UnixMillis> {
        let mut state = self.state();
        let (wall, ahead_ms) = self.clock.wall_and_test_offset();
        state.update(epoch, self.clock.now(), wall);
        let stamp = state.timestamps.stamp(epoch.committee().len(), self.clock.now(), wall);
        state.is_proposal_postponed = stamp.is_none();
        stamp.map(|stamp| UnixMillis(stamp.0.saturating_add(ahead_ms)))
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
        let mut jumps = JumpDetector::new(clock);
        let mut requests = JoinSet::new();
        let mut requested = BTreeSet::new();
        let mut next_requests: BTreeMap<PeerName, Time> = BTreeMap::new();
        loop {
            let epoch = shared_epoch.current();
            let members = self.state().update(&epoch, clock.now(), clock.wall_and_test_offset().0);
            next_requests.retain(|peer, at| members.contains(peer) && clock.now() < *at);
            // All clocks may have jumped together, for example because their machine was suspended.
            if jumps.has_jumped() {
                jumps.reset();
                next_requests.clear();
            }
            for member in members {
                if !next_requests.contains_key(&member) && requested.insert(member) {
                    let network = network.clone();
                    requests.spawn(async move { (member, peer_clock::read(&network, member, clock).await) });
                }
            }
            self.resume_postponed_proposal(&resume);
            tokio::select! {
                Some(Ok((member, reading))) = requests.join_next() => {
                    requested.remove(&member);
                    let pause_ms = if reading.is_some() { READING_INTERVAL_MS } else { RETRY_MS };
                    next_requests.insert(member, clock.now().plus_ms(pause_ms));
                    if let Some(reading) = reading {
                        self.record_reading(member, reading);
                    }
                }
                () = epoch.members.next_introduction() => {}
                () = synod_network::ticks::sleep(CHECK_INTERVAL) => {}
            }
        }
    }

    fn record_reading(&self, member: PeerName, reading: ClockReading) {
        let reported = without_test_offset(self.clock, reading.reported);
        let mut state = self.state();
        state.timestamps.record_reading(member, reported, self.clock.now());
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
    /// Forgets the clocks of the members that have left, and returns the other members that are connected.
    fn update(&mut self, epoch: &EpochState, now: Time, wall: UnixMillis) -> Vec<PeerName> {
        // A second node with this member's key must not count as a second clock.
        let others = epoch.committee().indexes().filter(|member| Some(*member) != epoch.config.me());
        let members: Vec<PeerName> = others.filter_map(|member| epoch.members.peer(member)).collect();
        self.timestamps.update(&members, now, wall);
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
    fn a_clock_offset_is_reported_after_two_readings_and_cleared_by_one() {
        let own = UnixMillis(1_000_000);
        let clocks = MemberClocks::new(Clock::start(), own);
        let member = PeerName::from_bytes([1; 32]);
        let reported = [-600, 0, 600, 601, 0].map(|seconds| {
            let reported = UnixMillis(own.0.saturating_add_signed(seconds * 1_000));
            clocks.record_reading(member, ClockReading { requested: own, reported, received: own });
            clocks.ahead_seconds(member)
        });
        assert_eq!(reported, [None, Some(0), Some(0), Some(600), Some(0)]);
    }
}
