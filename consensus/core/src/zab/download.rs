//! Downloads the payloads that a follower lacks from its leader (GEN-8, GEN-15).
//!
//! A follower needs these payloads for its log even if their blocks are certified, because a certificate names no
//! zxid. The follower requests a few payloads in log order, and another as soon as one arrives.
//!
//! A leader silently drops what exceeds its quota or its send queue, so requests also time out. The follower then
//! begins again with a single request. A link delivers in order, and a payload in transit holds up the heartbeats
//! behind it. The timer therefore runs only while the leader's messages arrive, and a slow link gets no second copy.
//!
//! On such a link, the missing heartbeats also make the follower leave its leader. The download outlives that change
//! of role, because each payload would otherwise arrive unwanted and be requested again.

use std::collections::VecDeque;

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::messages::{Entry, Message};
use super::{Cx, Limits, Zab, ZabRole};
use crate::committee::{MemberIndex, Payload};
use crate::protocol::Peer;
use crate::time::Time;

/// The maximum number of outstanding requests. With the default limits, their payloads fit into a send queue.
const REQUEST_LIMIT: usize = 6;
/// The maximum number of times that the request timeout doubles.
const BACK_OFF_LIMIT: u32 = 4;
/// The number of timeouts for which a download may stand still before a leaderless member fetches blocks.
const TRANSIT_TIMEOUTS: u64 = 64;
/// The speed of the slowest link on which a requested payload is awaited, which is 128 kbit/s.
const SLOWEST_BYTES_PER_MS: u64 = 16;

/// A follower's outstanding requests for payloads.
#[derive(Debug, Clone)]
pub(super) struct PayloadDownload {
    /// The leader that received the requests.
    source: MemberIndex,
    /// The digests of the requested payloads, oldest request first.
    requested: VecDeque<B256>,
    /// The number of requests that may be outstanding now. It is 0 while the source is disconnected.
    window: usize,
    began_at: Time,
    /// When the last requested payload arrived.
    received_at: Time,
    /// The time of the source's last message, or of the oldest request if that is later.
    heard_at: Time,
    /// How long other messages have been arriving instead of the payload of the oldest request.
    overtaken_ms: u64,
    /// How long the last payload held up the source's other messages.
    transit_ms: u64,
    /// The number of times that the request timeout is doubled.
    back_off: u32,
}

impl Zab {
    /// Requests the earliest payloads that this follower lacks, as far as the window allows.
    pub(super) fn request_missing_payloads(&mut self, cx: &mut Cx<'_>) {
        let Some((leader, missing)) = self.missing_entries() else { return };
        for entry in &missing {
            self.common.bodies.mark_missing(entry.digest, entry.slot);
        }
        if let Some(download) = &mut self.download {
            download.retain_requests(|digest| self.common.bodies.slots_waiting_for(*digest).next().is_some());
        }
        if missing.is_empty() {
            self.download.take_if(|download| download.requested.is_empty());
            return;
        }
        self.download.take_if(|download| download.source != leader);
        let download = self.download.get_or_insert_with(|| PayloadDownload::new(leader, cx.now()));
        for entry in missing {
            if download.begin_request(entry.digest, cx.now()) {
                cx.send(leader.peer(), Message::AskBody { digest: entry.digest });
            }
        }
    }

    /// Returns the leader, and the next entries for this follower's log whose payloads are missing. Returns `None`
    /// until a leader has sent its history.
    fn missing_entries(&self) -> Option<(MemberIndex, Vec<Entry>)> {
        let ZabRole::Following(following) = &self.role else { return None };
        let is_missing = |entry: &&Entry| self.common.bodies.get(entry.digest).is_none();
        if let Some(staged) = &following.staged {
            return Some((following.leader, staged.entries.iter().filter(is_missing).copied().collect()));
        }
        if !following.is_synced {
            return None;
        }
        // Payloads from further ahead could be evicted before the log reaches them.
        let last = Slot(self.log.last().slot.0.saturating_add(self.common.limits().in_flight));
        let next = following.waiting.range(..=last).map(|(_, entry)| entry);
        Some((following.leader, next.filter(is_missing).copied().collect()))
    }

    /// Advances the request timer if the message comes from the member that owes payloads.
    pub(super) fn advance_download_timer(&mut self, from: MemberIndex, message: &Message, now: Time) {
        let Some(download) = self.download.as_mut().filter(|download| download.source == from) else {
            return;
        };
        let silence_ms = now.ms_since(download.heard_at);
        download.heard_at = now;
        download.window = download.window.max(1);
        match message {
            Message::Body(payload) => download.on_payload(payload, silence_ms),
            // A block fetch shares the link, and repeated requests would slow it down.
            _ if self.common.fetching.is_some() => {}
            _ => download.on_other_message(silence_ms, self.common.limits()),
        }
    }

    /// True if the download will probably continue, although this member has no leader now.
    ///
    /// A payload in transit explains a silent leader. After a payload, the member also gets as much time to join a leader
    /// again as the download has taken so far, because that is what fetching the same transactions would waste.
    pub(super) fn is_downloading(&self, now: Time) -> bool {
        let Some(download) = &self.download else { return false };
        // A leader that has left the committee epoch is silent too, but will never send the payloads.
        if self.common.is_superseded && !mutant!("gen-8-download-outlives-epoch") {
            return false;
        }
        let limits = self.common.limits();
        let longest_ms = limits.base_timeout_ms.saturating_mul(TRANSIT_TIMEOUTS).min(limits.timeout_cap_ms);
        // One payload can take longer than any leader timeout. A disconnection ends this wait, because it ends the requests.
        let transit_limit_ms = longest_ms.max(limits.batch_bytes as u64 / SLOWEST_BYTES_PER_MS);
        let is_in_transit =
            !download.requested.is_empty() && now.ms_since(download.heard_at) < transit_limit_ms;
        let invested_ms = download.received_at.ms_since(download.began_at);
        is_in_transit || now.ms_since(download.received_at) < invested_ms.min(longest_ms)
    }

    /// Gives up the requests to a member that has disconnected, and sends no more until its next message.
    pub(super) fn suspend_download_from(&mut self, peer: Peer) {
        if let Some(download) = self.download.as_mut().filter(|download| download.source.peer() == peer) {
            download.requested.clear();
            download.window = 0;
        }
    }

    /// Forgets all missing payloads and their requests.
    pub(super) fn cancel_download(&mut self) {
        self.download = None;
        self.common.bodies.cancel_requests();
        self.common.bodies.pin([]);
    }
}

impl PayloadDownload {
    fn new(source: MemberIndex, now: Time) -> Self {
        Self {
            source,
            requested: VecDeque::new(),
            window: REQUEST_LIMIT,
            began_at: now,
            received_at: now,
            heard_at: now,
            overtaken_ms: 0,
            transit_ms: 0,
            back_off: 0,
        }
    }

    /// Records a request, and returns true, unless the payload is already requested or the window is full.
    fn begin_request(&mut self, digest: B256, now: Time) -> bool {
        let is_full = self.requested.len() >= self.window && !mutant!("gen-8-all-requests-at-once");
        if is_full || self.requested.contains(&digest) {
            return false;
        }
        if self.requested.is_empty() {
            self.heard_at = now;
            self.overtaken_ms = 0;
        }
        self.requested.push_back(digest);
        true
    }

    /// Ends the requests for which `is_kept` is false. The timer restarts only if the oldest request has ended, so that
    /// later payloads cannot hide its loss.
    fn retain_requests(&mut self, is_kept: impl Fn(&B256) -> bool) {
        if !self.requested.front().is_some_and(&is_kept) {
            self.overtaken_ms = 0;
        }
        self.requested.retain(is_kept);
    }

    fn on_payload(&mut self, payload: &Payload, silence_ms: u64) {
        if !self.requested.contains(&payload.digest()) {
            return;
        }
        self.retain_requests(|digest| *digest != payload.digest());
        self.window = REQUEST_LIMIT.min(self.window + 1);
        self.back_off = self.back_off.saturating_sub(1);
        self.transit_ms = silence_ms;
        self.received_at = self.heard_at;
    }

    /// Counts the time since the source's previous message, and gives the requests up as lost after a timeout.
    fn on_other_message(&mut self, silence_ms: u64, limits: &Limits) {
        if self.requested.is_empty() || mutant!("gen-8-follower-asks-once") {
            return;
        }
        // A gap of more than two heartbeats means that the link was busy.
        let longest_gap_ms =
            if mutant!("gen-15-silence-is-loss") { u64::MAX } else { limits.base_interval_ms().div_ceil(2) };
        self.overtaken_ms += silence_ms.min(longest_gap_ms);
        if self.overtaken_ms >= self.timeout_ms(limits) {
            self.requested.clear();
            self.window = 1;
            self.back_off = BACK_OFF_LIMIT.min(self.back_off + 1);
        }
    }

    /// Returns the request timeout, which is at least the period of the leader's quota. After a slow payload, the
    /// timeout also allows for the messages that have queued up behind it.
    fn timeout_ms(&self, limits: &Limits) -> u64 {
        let wanted_ms = limits.timeout_ms(self.back_off).max(self.transit_ms / 2);
        wanted_ms.min(limits.timeout_cap_ms / 4).max(limits.base_timeout_ms)
    }
}
