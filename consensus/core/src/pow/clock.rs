//! Estimates the offset between the local clock and the clocks of other nodes.
//!
//! A newly announced block was mined moments ago, so its timestamp is close to the current time. A node whose
//! clock is behind rejects such blocks (POW-3), and this estimate tells the operator why. The estimate is the
//! median over all peers, because a single peer may be dishonest. It is only informational, and no consensus
//! rule depends on it.

use synod_types::UnixMillis;

use super::ProofOfWork;
use crate::protocol::Peer;

impl ProofOfWork {
    /// Records the offset between the local clock and the timestamp of a block that a peer has just
    /// announced.
    pub(super) fn note_time(&mut self, from: Peer, block_seconds: u32, wall: UnixMillis) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let wall = i64::try_from(wall.seconds()).unwrap_or(i64::MAX);
        peer.clock_ahead_seconds = Some(wall.saturating_sub(i64::from(block_seconds)));
    }

    /// Returns how many seconds the local clock is ahead of newly announced blocks, as the median over all
    /// peers. The result is negative if the clock is behind.
    pub(super) fn clock_ahead_seconds(&self) -> Option<i64> {
        let told: Vec<i64> = self.peers.values().filter_map(|peer| peer.clock_ahead_seconds).collect();
        synod_types::median(&told)
    }
}
