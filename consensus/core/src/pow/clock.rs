//! Estimates how far the local clock is from those of other nodes.
//!
//! A block that a peer announces was found moments ago, so its time is close to the present. A node whose
//! clock is behind refuses such blocks (POW-3), and without this figure its operator would not know why. The
//! figure is the median over the peers, since one peer may lie. It is only a report, and no rule depends on
//! it.

use synod_types::UnixMillis;

use super::ProofOfWork;
use crate::protocol::Peer;

impl ProofOfWork {
    /// Notes the time of a fresh block.
    pub(super) fn note_time(&mut self, from: Peer, block_seconds: u32, wall: UnixMillis) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let wall = i64::try_from(wall.seconds()).unwrap_or(i64::MAX);
        peer.clock_ahead_seconds = Some(wall.saturating_sub(i64::from(block_seconds)));
    }

    /// By how many seconds this node's clock is ahead of the blocks that peers pass on; negative when it is behind.
    pub(super) fn clock_ahead_seconds(&self) -> Option<i64> {
        let told: Vec<i64> = self.peers.values().filter_map(|peer| peer.clock_ahead_seconds).collect();
        synod_types::median(&told)
    }
}
