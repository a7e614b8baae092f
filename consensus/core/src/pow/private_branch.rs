//! Detects that this node may be on a branch that the network does not share (POW-18).
//!
//! Having a peer proves nothing, because the peer may be on another branch. The node therefore tracks the highest
//! of its blocks that a peer is known to have, and compares its work with what the peers report. Both results are
//! only warnings. They never stop mining, because a dishonest peer can cause them.
//!
//! If no peer has a settled block, the wallet warns and keeps the payment's nonce, as for a block that is
//! settled only by time. A node with `p2p.solo` needs no peer to confirm its blocks.

use alloy_primitives::U256;
use synod_types::{BlockHash, mutant};

use super::header::work_of;
use super::timers::TimerKind;
use super::{Cx, ProofOfWork};
use crate::time::Time;

/// The pauses between the requests for the peers' tips after this node has mined a block. Gossip brings no
/// acknowledgement, and the regular polls are too slow for a wallet that waits for its receipt.
const POLL_PAUSES_MS: [u64; 4] = [100, 200, 400, 800];
/// The time after the last of those requests at which the block counts as private.
const LAST_RESPONSE_MS: u64 = 1_000;

/// How much of the executed chain the peers have.
#[derive(Debug, Default)]
pub(super) struct SharedPrefix {
    /// The height of the last executed block that a peer is known to have.
    height: u64,
    /// A later block for which this node awaits a peer's confirmation.
    awaited: Option<AwaitedBlock>,
}

#[derive(Debug)]
struct AwaitedBlock {
    height: u64,
    polls: usize,
    /// The time of the next poll or of the deadline, or `None` after the deadline.
    timer: Option<Time>,
}

impl SharedPrefix {
    pub(super) fn height(&self) -> u64 {
        self.height
    }

    /// True if the peers have had time to receive a block of this node, and none of them has it.
    pub(super) fn has_unshared_blocks(&self) -> bool {
        self.awaited.as_ref().is_some_and(|awaited| awaited.timer.is_none())
    }

    /// Notes that a peer has the executed chain up to `height`.
    pub(super) fn raise(&mut self, height: u64) {
        self.height = self.height.max(height);
    }

    /// Notes that the blocks above `height` were reverted.
    pub(super) fn rewind(&mut self, height: u64) {
        self.height = self.height.min(height);
    }
}

impl ProofOfWork {
    /// Notes how much of the executed chain a peer with the tip `hash` has.
    pub(super) fn note_peer_tip(&mut self, hash: BlockHash) {
        let tip = self.tree.tip().height;
        if mutant!("pow-18-any-peer-confirms") {
            return self.sharing.raise(tip);
        }
        if self.sharing.height >= tip {
            return;
        }
        let (fork, _) = self.tree.branch(hash, None);
        if let Some(height) = self.tree.chain_height(fork) {
            self.sharing.raise(height);
        }
    }

    /// Starts or ends the wait for a peer's confirmation of the newest blocks.
    pub(super) fn update_peer_confirmation_wait(&mut self, cx: &mut Cx<'_>) {
        let tip = self.tree.tip().height;
        let shared = self.sharing.height;
        let is_needed = shared < tip && !self.peers.is_empty();
        if let Some(ended) = self.sharing.awaited.take_if(|awaited| !is_needed || awaited.height <= shared)
            && let Some(at) = ended.timer
        {
            self.timers.clear(at, TimerKind::Sharing);
        }
        if is_needed && self.sharing.awaited.is_none() {
            let at = cx.now().plus_ms(POLL_PAUSES_MS[0]);
            self.timers.set(at, TimerKind::Sharing);
            self.sharing.awaited = Some(AwaitedBlock { height: tip, polls: 0, timer: Some(at) });
        }
    }

    pub(super) fn poll_for_peer_confirmation(&mut self, cx: &mut Cx<'_>) {
        let Some(awaited) = &mut self.sharing.awaited else { return };
        if awaited.polls == POLL_PAUSES_MS.len() {
            awaited.timer = None;
            return;
        }
        awaited.polls += 1;
        let at = cx.now().plus_ms(POLL_PAUSES_MS.get(awaited.polls).copied().unwrap_or(LAST_RESPONSE_MS));
        awaited.timer = Some(at);
        self.timers.set(at, TimerKind::Sharing);
        // These polls recur with every block. Thousands of them would queue up behind one slow upload.
        self.request_tips(|peer| !peer.polls.is_congested() || mutant!("pow-19-polls-queue-up"), cx);
    }

    /// Returns how much more work than this node's any peer has reported, in blocks of the tip's difficulty.
    pub(super) fn reported_lead_blocks(&self) -> u64 {
        let reported = self.peers.values().map(|peer| peer.reported_work).max().unwrap_or_default();
        let block_work = work_of(self.tree.tip().header.header()).0.max(U256::ONE);
        (reported.minus(self.advertised.work).0 / block_work).saturating_to()
    }
}
