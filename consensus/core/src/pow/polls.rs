//! Sends the requests for a peer's tip (*polls*), and counts those that have no response yet (POW-19).
//!
//! Polls and their responses can wait for minutes behind a large block, and then arrive all at once. A tip does
//! not say which poll it responds to, so only the count shows whether it may be the response to an old one.
//!
//! The count covers one connection, and a lost poll stays in it. A peer that has ignored a poll is therefore no longer
//! reported for losing requests, although the node still backs off from that peer.

use super::Cx;
use super::messages::Message;
use crate::protocol::Peer;

/// The number of polls in a row without a response at which a peer's link counts as congested.
const CONGESTED_POLLS: u32 = 8;

/// The polls that this node has sent to one peer.
#[derive(Debug, Default)]
pub(super) struct TipPolls {
    /// The number of polls that have no response yet.
    open: u32,
    /// The number of polls since the last response.
    since_last_response: u32,
}

impl TipPolls {
    /// Asks `peer` for its tip.
    pub(super) fn send(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        self.open = self.open.saturating_add(1);
        self.since_last_response = self.since_last_response.saturating_add(1);
        cx.send(peer, Message::AskTip);
    }

    /// Notes that the peer has reported its tip. A new peer does so once without a poll.
    pub(super) fn note_response(&mut self) {
        self.open = self.open.saturating_sub(1);
        self.since_last_response = 0;
    }

    pub(super) fn is_any_open(&self) -> bool {
        self.open > 0
    }

    /// True if further polls would probably only queue up behind the earlier ones.
    pub(super) fn is_congested(&self) -> bool {
        self.since_last_response >= CONGESTED_POLLS
    }
}
