//! Measures one peer's responses, so that requests fit the link to that peer (POW-19).
//!
//! A peer responds in order over one stream, and a full block can take minutes on a slow link. A late response
//! is therefore no fault, and its request stays open. Lateness only decides whether another peer is asked too:
//!
//! - A peer is *late* once its next response has taken longer than the request timeout.
//! - A late peer is *silent* if nothing of that response has arrived, and its known rate does not explain that.
//! - A peer has *stalled* when nothing has arrived for much longer. Only that is reported as a fault, and
//!   not while the request may still be waiting behind this node's own responses to that peer.
//!
//! Each peer is asked for as many blocks as it sends in 2 s, and has stalled after 30 s without progress. A
//! node thus synchronises over a link of 128 kbit/s, even if blocks are full.

use std::collections::BTreeSet;

use synod_types::BlockHash;

use super::messages::MESSAGE_LIMIT;
use crate::time::Time;

/// The network reports the progress of a message in pieces of about this size.
const PIECE_BYTES: u64 = 64 * 1024;
/// The maximum number of bytes to request from one peer at once. A peer drops responses beyond twice as much.
const WINDOW_BYTES: u64 = 8 * 1024 * 1024;
/// The number of bodies that are requested at once from a peer that has not responded yet.
const FIRST_WINDOW: usize = 2;
/// A known rate excuses a peer's silence for at most this many request timeouts.
const EXCUSED_TIMEOUTS: u64 = 4;
/// Bytes that complete no response count as progress only up to this total. Otherwise a peer could keep a
/// request open for ever by sending other messages.
const UNANSWERED_BYTES_LIMIT: u64 = 3 * MESSAGE_LIMIT as u64;
/// The lowest rate at which the network keeps a connection, in bytes per second.
const LOWEST_RATE: u64 = 2_000;
/// A peer is much faster than others if its rate is this many times theirs.
const MUCH_FASTER: u64 = 2;
/// The factor by which the wait before trying an unmeasured peer grows with each peer that is already sending.
const CROWDING_FACTOR: u64 = 16;

/// The requests that are open at one peer, and the measurements of its responses.
#[derive(Debug, Default)]
pub(super) struct PeerTransfer {
    /// The bodies that the peer still has to send, even if another peer has sent them meanwhile.
    pub(super) bodies: BTreeSet<BlockHash>,
    /// The number of times in a row that the peer's requests seemed lost.
    pub(super) losses: u32,
    /// The number of those losses at which the peer had responded to every poll.
    pub(super) proven_losses: u32,
    /// True if the peer was asked for its tip after its last progress.
    pub(super) is_probed: bool,
    /// When the peer could begin with the response that is due next.
    waiting_since: Time,
    progress_at: Time,
    /// The received size of the message that is arriving.
    partial_bytes: u64,
    /// The time by which this node's responses have reached the peer, even at the lowest rate.
    uploaded_by: Time,
    unanswered_bytes: u64,
    sample_bytes: u64,
    sample_ms: u64,
    /// The measured rate in bytes per second, or `None` while all transfers were too short to measure.
    rate: Option<u64>,
    window: Option<usize>,
}

impl PeerTransfer {
    /// Notes a request to a peer that had no open request.
    pub(super) fn begin(&mut self, now: Time) {
        if now > self.waiting_since {
            self.sample_bytes = 0;
            self.sample_ms = 0;
        }
        self.await_next_response(now);
    }

    /// Notes that `bytes` of an incomplete message have arrived so far.
    pub(super) fn note_partial(&mut self, bytes: u64, now: Time) {
        let added = bytes.checked_sub(self.partial_bytes).unwrap_or(bytes);
        self.unanswered_bytes = self.unanswered_bytes.saturating_add(added);
        if added > 0 && self.unanswered_bytes <= UNANSWERED_BYTES_LIMIT {
            self.partial_bytes = bytes;
            self.progress_at = now;
            self.is_probed = false;
        }
    }

    /// Notes that this node sends the peer a response of `bytes`, behind which later requests must wait.
    pub(super) fn note_upload(&mut self, bytes: usize, now: Time) {
        let duration_ms = |bytes: u64| bytes * 1_000 / LOWEST_RATE;
        let end = self.uploaded_by.max(now).plus_ms(duration_ms(bytes as u64));
        self.uploaded_by = end.min(now.plus_ms(duration_ms(2 * WINDOW_BYTES)));
    }

    /// Notes that a message is complete, whether or not it is a response.
    pub(super) fn note_complete_message(&mut self) {
        self.partial_bytes = 0;
    }

    /// Notes a complete response of `bytes`.
    pub(super) fn note_response(&mut self, bytes: u64, now: Time, timeout_ms: u64) {
        self.sample_bytes += bytes;
        self.sample_ms += now.ms_since(self.waiting_since);
        if self.sample_ms >= timeout_ms / 2 {
            let measured = self.sample_bytes * 1_000 / self.sample_ms.max(1);
            self.rate = Some(self.rate.map_or(measured, |earlier| earlier.midpoint(measured)));
            self.sample_bytes = 0;
            self.sample_ms = 0;
        }
        self.losses = 0;
        self.proven_losses = 0;
        self.await_next_response(now);
    }

    /// Adjusts the window to as many bodies of `body_bytes` as the peer sends within one request timeout.
    pub(super) fn adapt_window(&mut self, body_bytes: u64, timeout_ms: u64, limit: usize) {
        let bytes = self.rate.map_or(WINDOW_BYTES, |rate| (rate * timeout_ms / 1_000).min(WINDOW_BYTES));
        let fitting = usize::try_from(bytes / body_bytes.max(1)).unwrap_or(usize::MAX);
        let grown = self.window.unwrap_or(FIRST_WINDOW) + 1;
        self.window = Some(grown.min(fitting).min(limit).max(1));
    }

    /// Notes that the open requests will get no response, and returns the bodies among them.
    pub(super) fn abandon(&mut self) -> BTreeSet<BlockHash> {
        self.window = Some(1);
        std::mem::take(&mut self.bodies)
    }

    /// True if one more body may be requested.
    pub(super) fn has_capacity(&self, limit: usize) -> bool {
        self.bodies.len() < self.window.unwrap_or(FIRST_WINDOW).min(limit)
    }

    pub(super) fn has_partial_response(&self) -> bool {
        self.partial_bytes > 0
    }

    pub(super) fn rate(&self) -> Option<u64> {
        self.rate
    }

    /// Returns the time for which the next response has been due.
    pub(super) fn waited_ms(&self, now: Time) -> u64 {
        now.ms_since(self.waiting_since)
    }

    /// Returns the time since anything of a response has arrived.
    pub(super) fn quiet_ms(&self, now: Time) -> u64 {
        now.ms_since(self.progress_at)
    }

    /// True if the peer, which must have an open request, has stalled.
    pub(super) fn has_stalled(&self, now: Time, stall_timeout_ms: u64) -> bool {
        let since = if self.has_partial_response() {
            self.progress_at
        } else {
            self.progress_at.max(self.uploaded_by)
        };
        now.ms_since(since) >= stall_timeout_ms
    }

    /// True if the peer, which must have an open request, is silent.
    pub(super) fn is_silent(&self, now: Time, timeout_ms: u64) -> bool {
        let piece_ms = self.rate.map_or(0, |rate| PIECE_BYTES * 1_000 / rate.max(1));
        let excused_ms = piece_ms.min(EXCUSED_TIMEOUTS * timeout_ms);
        !self.has_partial_response() && self.waited_ms(now) >= timeout_ms + excused_ms
    }

    /// Returns the highest rate that a peer with an open request can have, in bytes per second.
    pub(super) fn current_rate(&self, now: Time, timeout_ms: u64) -> u64 {
        let measured = self.rate.unwrap_or(u64::MAX);
        let waited_ms = self.waited_ms(now);
        if waited_ms < timeout_ms {
            return measured;
        }
        if self.is_silent(now, timeout_ms) {
            return 0;
        }
        measured.min((self.partial_bytes + PIECE_BYTES) * 1_000 / waited_ms.max(1))
    }

    /// True if this peer is worth asking in addition to the peers that are `sending`, of which the latest was
    /// asked `waited_ms` ago.
    ///
    /// If this node's own link is the bottleneck, every further peer only slows the others down, until all of
    /// them stall. A peer is therefore added only if it is known to be much faster, or after a wait that grows
    /// with the number of peers.
    pub(super) fn is_worth_adding(
        &self,
        sending: &[&Self],
        waited_ms: u64,
        now: Time,
        timeout_ms: u64,
    ) -> bool {
        let Some(others) = sending.len().checked_sub(1) else { return true };
        let rates = sending.iter().map(|other| other.current_rate(now, timeout_ms));
        let total = rates.fold(0, u64::saturating_add);
        if self.rate.is_some_and(|rate| rate / MUCH_FASTER >= total) {
            return true;
        }
        // A measured peer waits longer, but not for ever, because the others can fake their rates.
        let steps = others as u32 + if self.rate.is_some() { 2 } else { 0 };
        waited_ms >= timeout_ms.saturating_mul(CROWDING_FACTOR.saturating_pow(steps))
    }

    fn await_next_response(&mut self, now: Time) {
        self.waiting_since = now;
        self.progress_at = now;
        self.partial_bytes = 0;
        self.unanswered_bytes = 0;
        self.is_probed = false;
    }
}
