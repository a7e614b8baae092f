//! Compares the local clock with the clocks of the peers (POW-17).
//!
//! Nodes whose clocks differ by more than the future limit defer each other's blocks (POW-3), and this comparison
//! tells their operators why. Every node has one vote, including this one, so a single wrong or dishonest peer
//! cannot put the blame on a correct clock. The result is only a warning, and no consensus rule depends on it.
//!
//! Clocks are read every 10 s. The future limit is `pow.future_limit_seconds` in the genesis: 15 s, or 5 s on
//! a test network.

use synod_types::{UnixMillis, mutant};

use super::{Cx, ProofOfWork};
use crate::protocol::Peer;

/// A change of the wall clock against the monotonic clock by more than this makes earlier comparisons void.
const JUMP_MS: u64 = 2_000;

/// A peer's wall clock, between two readings of the local wall clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockReading {
    /// The local clock when the request was sent.
    pub requested: UnixMillis,
    /// The clock that the peer reported.
    pub reported: UnixMillis,
    /// The local clock when the response arrived.
    pub received: UnixMillis,
}

impl ClockReading {
    /// Returns the least number of seconds by which the local clock is ahead, or a negative number if it is
    /// behind. The time that the messages took therefore never looks like a wrong clock.
    pub fn ahead_seconds(&self) -> i64 {
        let ahead_ms = self.requested.min(self.received).0.saturating_sub(self.reported.0);
        let behind_ms = self.reported.0.saturating_sub(self.requested.max(self.received).0);
        let rounded_seconds = |ms: u64| (ms.saturating_add(500) / 1_000).cast_signed();
        rounded_seconds(ahead_ms) - rounded_seconds(behind_ms)
    }
}

/// The latest comparison with one peer's clock.
#[derive(Debug, Clone, Copy)]
pub(super) struct PeerClock {
    /// The number of seconds by which the local clock is ahead.
    ahead_seconds: i64,
    /// The local wall clock minus the monotonic clock at the time of the comparison.
    wall_offset_ms: i64,
    /// False if the difference was inferred from the peer's blocks.
    is_reading: bool,
}

/// The result of the vote among the clocks. Both numbers are negative if the local clock is behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ClockVote {
    /// The least number of seconds by which the local clock is ahead of more than half of all clocks.
    pub(super) ahead_of_majority: i64,
    /// The least number of seconds by which the local clock is ahead of half of all clocks.
    pub(super) ahead_of_half: i64,
}

impl ProofOfWork {
    /// Notes the current offset of the wall clock, in order to recognise jumps.
    pub(super) fn note_wall_clock(&mut self, cx: &Cx<'_>) {
        self.wall_offset_ms = cx.wall().0.cast_signed().wrapping_sub((cx.now().0 / 1_000).cast_signed());
    }

    pub(super) fn on_clock_read(&mut self, peer: Peer, reading: ClockReading) {
        let Some(state) = self.peers.get_mut(&peer) else { return };
        let ahead_seconds = reading.ahead_seconds();
        state.clock =
            Some(PeerClock { ahead_seconds, wall_offset_ms: self.wall_offset_ms, is_reading: true });
    }

    /// Infers the clock of a peer that has provided no reading, from the latest timestamp of
    /// its own chain. The peer has accepted that block, so its clock is at most the future limit behind. An old
    /// timestamp says nothing about the peer's clock.
    pub(super) fn infer_clock(&mut self, peer: Peer, block_seconds: u32, cx: &Cx<'_>) {
        let Some(state) = self.peers.get_mut(&peer) else { return };
        if state.clock.is_some_and(|clock| clock.is_reading) {
            return;
        }
        let earliest = block_seconds.saturating_sub(self.config.rules.future_limit_seconds);
        let ahead_seconds = -u64::from(earliest).saturating_sub(cx.wall().seconds()).cast_signed();
        state.clock =
            Some(PeerClock { ahead_seconds, wall_offset_ms: self.wall_offset_ms, is_reading: false });
    }

    /// Takes the median of all clocks. A peer whose clock is unknown counts as agreeing with this node.
    pub(super) fn compare_with_peer_clocks(&self) -> ClockVote {
        let is_current = |clock: &PeerClock| clock.wall_offset_ms.abs_diff(self.wall_offset_ms) <= JUMP_MS;
        let known = self.peers.values().map(|peer| peer.clock.filter(is_current));
        let mut offsets: Vec<i64> = known.map(|clock| clock.map_or(0, |clock| clock.ahead_seconds)).collect();
        if offsets.is_empty() || !mutant!("pow-17-own-clock-has-no-vote") {
            offsets.push(0);
        }
        offsets.sort_unstable();
        let lower = offsets[(offsets.len() - 1) / 2];
        let upper = offsets[offsets.len() / 2];
        ClockVote {
            ahead_of_majority: 0.clamp(lower, upper),
            ahead_of_half: if lower.unsigned_abs() > upper.unsigned_abs() { lower } else { upper },
        }
    }
}
