//! Warns when a receipt under proof of work is less certain than its depth suggests.

use std::time::{Duration, Instant};

use synod_api::types::StatusView;
use synod_types::Height;

use super::Session;
use crate::text::escape_line;

/// How long a receipt waits for a peer to confirm its block. The node itself gives up a little earlier.
const SHARING_TIMEOUT: Duration = Duration::from_secs(3);
const SHARING_POLL: Duration = Duration::from_millis(50);

const ISOLATED: &str = "this node has no peer: the network has not confirmed its newest blocks, and may drop them and their payments";
const NOT_SHARED: &str = "no peer has confirmed the payment's block yet, so the network may drop it";
const LOW_WORK: &str = "the transaction is settled only by time: the difficulty is far below its recent level, so a \
                        few blocks mined elsewhere could still undo it. The wallet keeps watching it, \
                        and does not reuse its nonce";

impl Session {
    /// Warns if the network may not share a proof-of-work node's newest blocks, because a reorganisation may undo
    /// its receipts. Also warns if the receipt's block at `height` has not reached a peer or is settled only by
    /// time. Waits briefly for a peer to confirm a new block.
    pub fn warn_if_unconfirmed(&self, height: Option<Height>) {
        if self.network_has_committee() {
            return;
        }
        let Some(status) = self.wait_until_peer_has_block(height) else { return };
        if let Some(warning) = branch_warning(&status) {
            self.node.warn(warning);
        } else if no_peer_has_block(&status, height) {
            self.node.warn(NOT_SHARED.to_owned());
        }
        if let (Some(height), Some(by_work)) = (height, status.settled_by_work_height())
            && by_work < height
            && height <= status.settled_height
        {
            self.node.warn(LOW_WORK.to_owned());
        }
    }

    /// Returns the node's status once a peer has the block at `height`, the node warns, or the time is up.
    fn wait_until_peer_has_block(&self, height: Option<Height>) -> Option<StatusView> {
        let begun = Instant::now();
        loop {
            let status = self.node.status().ok()?;
            let keeps_waiting = no_peer_has_block(&status, height)
                && status.branch_warning().is_none()
                && begun.elapsed() < SHARING_TIMEOUT;
            if !keeps_waiting || self.node.pause(SHARING_POLL).is_err() {
                return Some(status);
            }
        }
    }
}

/// Returns the wallet's wording of the node's warning about its branch, if there is one.
pub(crate) fn branch_warning(status: &StatusView) -> Option<String> {
    let concern = status.branch_warning()?;
    Some(match status.isolation() {
        Some(_) => ISOLATED.to_owned(),
        None => format!("the node reports: {}", escape_line(&concern.sentence)),
    })
}

/// True if no peer is known to have the block at `height`. Receipts on a test network never wait for peers.
fn no_peer_has_block(status: &StatusView, height: Option<Height>) -> bool {
    !status.testnet && status.shared_height().zip(height).is_some_and(|(shared, height)| shared < height)
}
