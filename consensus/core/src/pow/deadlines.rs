//! Ends the requests that a peer will not respond to (POW-19, GEN-8).
//!
//! Requests time out on lack of progress, and that timeout must be long enough for a slow link. Lost requests
//! are found sooner with a probe: a peer responds in order, so if it reports its tip while an earlier request is
//! still open, that request or its response was dropped. If the probe is lost too, the regular polls repeat it.
//!
//! While older polls are open, the tip may respond to one of them instead. Such a loss is *unproven*: the node repeats
//! the request and prefers other peers, but does not report a fault.

use synod_types::mutant;

use super::messages::{Fault, Message};
use super::timers::TimerKind;
use super::{Cx, ProofOfWork};
use crate::protocol::Peer;

/// The number of times in a row that a peer may lose its requests before it counts as unresponsive.
const LOSSES_LIMIT: u32 = 3;

impl ProofOfWork {
    /// Prepares for a request to `peer`. Call this before the request is recorded.
    pub(super) fn begin_request(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        if let Some(state) = self.peers.get_mut(&peer).filter(|state| !state.is_busy()) {
            state.transfer.begin(cx.now());
        }
        self.schedule_deadline_check(cx);
    }

    /// Sends a response that may be long enough to delay this node's own requests to `peer`.
    pub(super) fn send_large_response(
        &mut self,
        peer: Peer,
        response: Message,
        bytes: usize,
        cx: &mut Cx<'_>,
    ) {
        if let Some(state) = self.peers.get_mut(&peer) {
            state.transfer.note_upload(bytes, cx.now());
        }
        cx.send(peer, response);
    }

    pub(super) fn on_receiving(&mut self, peer: Peer, bytes: u64, cx: &mut Cx<'_>) {
        if let Some(state) = self.peers.get_mut(&peer).filter(|state| state.is_busy()) {
            state.transfer.note_partial(bytes, cx.now());
        }
    }

    /// Probes the peers that make no progress, and gives up those that have stalled.
    pub(super) fn check_deadlines(&mut self, cx: &mut Cx<'_>) {
        self.is_deadline_check_scheduled = false;
        let timeout_ms = self.config.limits.request_timeout_ms;
        // Peers that send at the same time share this node's link, so each of them makes progress less often.
        let sending = self.peers.values().filter(|state| state.is_sending_long_message()).count();
        let stall_ms = self.config.limits.stall_timeout_ms * sending.max(1) as u64;
        let mut stalled = Vec::new();
        for (peer, state) in self.peers.iter_mut().filter(|(_, state)| state.is_busy()) {
            let needs_probe = state.transfer.quiet_ms(cx.now()) >= timeout_ms
                && !state.transfer.is_probed
                && !state.is_sending_long_message();
            let is_past_deadline =
                mutant!("pow-19-fixed-deadline") && state.transfer.waited_ms(cx.now()) >= timeout_ms;
            if state.transfer.has_stalled(cx.now(), stall_ms) || is_past_deadline {
                stalled.push(*peer);
            } else if needs_probe && !mutant!("gen-8-no-retransmit") {
                state.transfer.is_probed = true;
                state.polls.send(*peer, cx);
            }
        }
        for peer in stalled {
            self.abandon_requests(peer);
            self.accuse(peer, Fault::TimedOut(stall_ms), cx);
            self.back_off_from_peer(peer, cx.now());
        }
        if self.peers.values().any(|state| state.is_busy()) {
            self.schedule_deadline_check(cx);
        }
    }

    /// Handles a tip that may be the response to a probe.
    pub(super) fn detect_lost_requests(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        let Some(state) = self.peers.get_mut(&peer) else { return };
        if !state.is_busy() || !state.transfer.is_probed {
            return;
        }
        state.transfer.losses += 1;
        let losses = state.transfer.losses;
        // An honest peer that is still responding to older polls has not reached the request yet.
        let is_proven = !state.polls.is_any_open() || mutant!("pow-19-old-tip-blames");
        if is_proven {
            state.transfer.proven_losses += 1;
        }
        let proven_losses = state.transfer.proven_losses;
        self.abandon_requests(peer);
        if is_proven && proven_losses >= LOSSES_LIMIT {
            self.accuse(peer, Fault::TimedOut(self.config.limits.request_timeout_ms), cx);
        }
        // Unproven losses count too. Otherwise a peer could avoid the back-off by ignoring one poll.
        if losses >= LOSSES_LIMIT {
            self.back_off_from_peer(peer, cx.now());
        }
    }

    /// Closes all open requests to a peer, so that they can be sent again. Late responses are still used.
    pub(super) fn abandon_requests(&mut self, peer: Peer) {
        let Some(state) = self.peers.get_mut(&peer) else { return };
        if let Some(session) = state.session.take() {
            state.abandoned_session = Some(session);
        }
        for hash in state.transfer.abandon() {
            self.downloads.close(hash, peer);
        }
    }

    fn schedule_deadline_check(&mut self, cx: &mut Cx<'_>) {
        if !std::mem::replace(&mut self.is_deadline_check_scheduled, true) {
            let pause_ms = self.config.limits.request_timeout_ms.div_ceil(2);
            self.timers.set(cx.now().plus_ms(pause_ms), TimerKind::Deadlines);
        }
    }
}
