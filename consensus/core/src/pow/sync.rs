//! Tracks peers, and synchronises headers with them (POW-5, P2P-9).
//!
//! A peer reports its tip on request, and by announcing blocks. If it claims more work than this node knows,
//! the node starts a *session*: a sequence of header requests that continues until the peer's tip is known.
//! Several sessions can run concurrently. Beyond a small number, one more starts per tip-polling interval
//! with a random peer, so a single honest peer among many dishonest ones is eventually queried. A peer that
//! fails to prove its claim is *demoted*: its claims are ignored for a period that doubles with each failure.
//!
//! A response has up to 160 kB, and a request cannot ask for less. On a slow link, the node therefore avoids
//! fetching the same headers twice (POW-19): a session skips the headers that other peers have sent, and ends
//! once it brings nothing new.
//!
//! Only the number of requested bodies adapts to a slow link. A node takes a short response of headers
//! as the end of the chain, and the request has no field for a count.

use synod_types::block::HEADER_LENGTH;
use synod_types::{BlockHash, Height, mutant};

use super::clock::PeerClock;
use super::compact::Work;
use super::header::HashedHeader;
use super::headers::HeaderAdmission;
use super::messages::{Fault, HEADERS_LIMIT, Message};
use super::orphans::ReceivedHeader;
use super::polls::TipPolls;
use super::timers::TimerKind;
use super::transfer::PeerTransfer;
use super::{Cx, ProofOfWork};
use crate::protocol::Peer;
use crate::time::Time;

/// The number of consecutive blocks at the start of a block locator, before the gaps start to double.
const LOCATOR_DENSE: u64 = 10;
/// The number of concurrent header syncs up to which a new sync starts immediately.
const SESSIONS_AT_ONCE: usize = 2;
/// The maximum number of times that the back-off period for a failing peer doubles.
const DEMOTION_DOUBLINGS: u32 = 3;
/// The number of peers that are polled for their tips in each interval.
const TIPS_ASKED: usize = 8;
/// The number of tip-polling intervals for which a peer counts as newly connected.
const NEW_PEER_INTERVALS: u32 = 2;
/// While slow sessions are running, the chance in each tip-polling interval that another session starts although
/// its peer seems no faster, in parts per million.
const EXTRA_SESSION_CHANCE: u64 = 125_000;
/// The longest pause between header requests to a peer whose chain continues in the future.
const EARLY_PAUSE_MS: u64 = 60_000;

/// The state of a connected peer.
#[derive(Debug, Default)]
pub(super) struct PeerState {
    /// The heaviest tip that the peer has advertised.
    pub(super) claim: Option<ClaimedTip>,
    /// The most work that the peer has advertised, even if it has failed to prove that work.
    pub(super) reported_work: Work,
    pub(super) session: Option<HeaderSync>,
    /// A session whose request was given up. It continues if the response arrives after all.
    pub(super) abandoned_session: Option<HeaderSync>,
    /// The last header that the peer has sent in any session.
    pub(super) last_header: Option<BlockHash>,
    /// Set while the peer's chain continues with headers that are too far in the future.
    early: Option<EarlyHeaders>,
    pub(super) transfer: PeerTransfer,
    pub(super) polls: TipPolls,
    /// The number of consecutive headers from this peer whose branches had no more total work than the local
    /// tip. Used to limit floods of cheap headers.
    pub(super) side_headers: usize,
    /// The number of low-work headers that the peer announced out of order, that is, after a header with at
    /// least as much total work. A high count indicates a flood.
    pub(super) out_of_order_headers: usize,
    /// The highest cumulative work of any header that the peer has forwarded.
    pub(super) forwarded_work: Work,
    /// The end of the back-off period, during which no headers or bodies are requested from the peer.
    pub(super) demoted_until: Time,
    pub(super) clock: Option<PeerClock>,
    failures: u32,
    /// The number of tip-polling intervals that have ended since the peer connected.
    intervals: u32,
}

impl PeerState {
    /// True if the peer has an open request for headers or bodies.
    pub(super) fn is_busy(&self) -> bool {
        self.session.is_some() || !self.transfer.bodies.is_empty()
    }

    /// True if a part of a response has arrived, and the rest is still to come.
    pub(super) fn is_sending_long_message(&self) -> bool {
        self.is_busy() && self.transfer.has_partial_response()
    }

    /// True if the peer has connected so recently that it may not have proved its work yet.
    pub(super) fn is_new(&self) -> bool {
        self.intervals < NEW_PEER_INTERVALS
    }

    /// Returns the highest rate at which the peer can be expected to respond, in bytes per second.
    pub(super) fn expected_rate(&self, now: Time, timeout_ms: u64) -> u64 {
        if self.is_busy() {
            self.transfer.current_rate(now, timeout_ms)
        } else {
            self.transfer.rate().unwrap_or(u64::MAX)
        }
    }
}

/// Headers that a peer has sent, and that this node cannot accept yet. Each new block of a peer with a fast
/// clock is an orphan here, and would otherwise fetch all these headers again.
#[derive(Debug, Clone, Copy)]
struct EarlyHeaders {
    /// The wall-clock time, in seconds, at which the last of the headers becomes acceptable.
    due_seconds: u64,
    /// The time at which the peer is asked again in any case, because its chain may have changed.
    retry_at: Time,
}

/// A tip that a peer claims to have.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClaimedTip {
    pub(super) hash: BlockHash,
    pub(super) height: u64,
    pub(super) work: Work,
}

/// A running header synchronisation with one peer.
#[derive(Debug)]
pub(super) struct HeaderSync {
    /// The last header that the peer has sent.
    pub(super) last: Option<BlockHash>,
    /// The number of low-work headers that the peer may still send in this sync. A header counts if its
    /// branch has no more total work than the local tip.
    pub(super) allowance: usize,
}

impl ProofOfWork {
    pub(super) fn on_connected(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        if self.peers.len() >= self.config.limits.peers {
            return;
        }
        self.on_disconnected(peer);
        self.peers.entry(peer).or_default().polls.send(peer, cx);
        cx.send(peer, self.tip_message());
    }

    pub(super) fn on_disconnected(&mut self, peer: Peer) {
        self.abandon_requests(peer);
        self.orphans.forget(peer);
        self.peers.remove(&peer);
    }

    /// Builds the `Tip` message for the heaviest block that this node has executed and stored. During a
    /// reorganisation the current tip is briefly lower, but the advertised work never decreases.
    pub(super) fn tip_message(&self) -> Message {
        let ClaimedTip { hash, height, work } = self.advertised;
        Message::Tip { block_hash: hash, height: Height(height), work }
    }

    pub(super) fn on_tip(&mut self, from: Peer, claim: ClaimedTip, cx: &mut Cx<'_>) {
        self.note_peer_tip(claim.hash);
        if let Some(peer) = self.peers.get_mut(&from) {
            peer.polls.note_response();
        }
        self.detect_lost_requests(from, cx);
        let Some(peer) = self.peers.get_mut(&from) else { return };
        peer.reported_work = peer.reported_work.max(claim.work);
        // A peer's advertised work only rises (P2P-9). An older message that arrives late changes nothing
        // (GEN-7).
        if peer.claim.is_some_and(|before| before.work > claim.work) {
            return;
        }
        peer.claim = Some(claim);
        if self.should_sync_headers_from(from, cx) && self.may_begin_header_sync_now(from, cx.now()) {
            self.begin_header_sync(from, cx);
        }
    }

    /// Raises a peer's known chain tip to a block that it has announced. The peer must have that block and
    /// all its ancestors.
    fn raise_peer_tip(&mut self, from: Peer, header: &HashedHeader) {
        let Some(rank) = self.tree.rank_of(header.hash()) else { return };
        let height = self.tree.node(header.hash()).map_or(0, |node| node.height);
        let Some(peer) = self.peers.get_mut(&from) else { return };
        if peer.claim.is_none_or(|before| before.work < rank.work) {
            peer.claim = Some(ClaimedTip { hash: header.hash(), height, work: rank.work });
        }
    }

    /// Handles a newly announced or mined block, which may be only a header.
    pub(super) fn on_new_block(&mut self, received: ReceivedHeader, cx: &mut Cx<'_>) {
        let header = received.header;
        let from = received.from;
        let orphan = received.clone();
        match self.admit_header_and_orphans(received, cx) {
            HeaderAdmission::Orphan => {
                // A peer's orphans are dropped when it disconnects. Those of a peer that is already gone
                // would stay for ever.
                let Some(from) = from.filter(|from| self.peers.contains_key(from)) else { return };
                self.orphans.insert(orphan);
                if self.has_bandwidth_for(from, cx.now()) {
                    self.begin_header_sync(from, cx);
                }
            }
            HeaderAdmission::Known => {
                if let Some(from) = from {
                    self.raise_peer_tip(from, &header);
                }
            }
            HeaderAdmission::Early | HeaderAdmission::Refused | HeaderAdmission::OverQuota => {}
        }
    }

    pub(super) fn on_ask_headers(&mut self, from: Peer, locator: &[BlockHash], cx: &mut Cx<'_>) {
        // During a reorganisation, the executed chain has less work than this node has advertised. The peer
        // would take its headers for a failure to prove that claim, and would penalise this node.
        let tip = self.tree.tip();
        let is_rewound = tip.work < self.advertised.work && self.tree.contains(self.advertised.hash);
        let end = if is_rewound { self.advertised.hash } else { tip.header.hash() };
        let limit = self.config.limits.headers_per_message.min(HEADERS_LIMIT);
        let headers = self.tree.headers_after(locator, end, limit);
        let bytes = headers.len() * HEADER_LENGTH;
        self.send_large_response(from, Message::Headers { headers }, bytes, cx);
    }

    pub(super) fn on_headers(&mut self, from: Peer, headers: &[HashedHeader], cx: &mut Cx<'_>) {
        // This is a response to an earlier request, perhaps from before a restart. The current request stays
        // open (GEN-7).
        if headers.first().is_some_and(|first| !self.tree.contains(first.parent())) {
            return;
        }
        if !self.take_as_response(from, headers, cx.now()) {
            return;
        }
        let is_redundant = headers.last().is_some_and(|last| self.tree.contains(last.hash()));
        if let Some(last) = headers.last() {
            self.infer_clock(from, last.header().time, cx);
        }
        for header in headers {
            let received = ReceivedHeader { header: *header, body: None, from: Some(from), asked: true };
            match self.admit_header_and_orphans(received, cx) {
                HeaderAdmission::Known => {}
                // This is not a fault. The remaining headers are requested once their timestamps are
                // acceptable.
                HeaderAdmission::Early => {
                    return self.postpone_header_sync(from, header.parent(), headers, cx);
                }
                HeaderAdmission::Orphan | HeaderAdmission::Refused => return self.fail_header_sync(from, cx),
                // This need not be the peer's fault, so it is not accused. But other peers get their turn
                // first.
                HeaderAdmission::OverQuota => {
                    self.end_header_sync(from);
                    return self.back_off_from_peer(from, cx.now());
                }
            }
        }
        self.continue_header_sync(from, headers, is_redundant, cx);
    }

    /// Returns true if `headers` are the response to a request of this node, and records the response.
    fn take_as_response(&mut self, from: Peer, headers: &[HashedHeader], now: Time) -> bool {
        let Some(peer) = self.peers.get_mut(&from) else { return false };
        let Some(session) = &peer.session else {
            peer.session = peer.abandoned_session.take();
            return peer.session.is_some();
        };
        // A request that was sent twice gets two responses. If the second one continued the session too, every
        // later request would also be sent twice.
        if headers.iter().any(|header| Some(header.hash()) == session.last) {
            return false;
        }
        peer.abandoned_session = None;
        let bytes = (headers.len() * HEADER_LENGTH) as u64;
        peer.transfer.note_response(bytes, now, self.config.limits.request_timeout_ms);
        true
    }

    /// Ends a session whose headers after `accepted` are too far in the future.
    fn postpone_header_sync(
        &mut self,
        from: Peer,
        accepted: BlockHash,
        headers: &[HashedHeader],
        cx: &Cx<'_>,
    ) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let latest = headers.last().map_or(0, |last| last.header().time);
        peer.session = None;
        peer.last_header = Some(accepted);
        peer.early = Some(EarlyHeaders {
            due_seconds: latest.saturating_sub(self.config.rules.future_limit_seconds).into(),
            retry_at: cx.now().plus_ms(EARLY_PAUSE_MS),
        });
    }

    /// Continues a header sync after a response. If the response had the maximum number of headers, requests
    /// the next ones, unless another peer has been faster. Otherwise the sync ends.
    fn continue_header_sync(
        &mut self,
        from: Peer,
        headers: &[HashedHeader],
        is_redundant: bool,
        cx: &mut Cx<'_>,
    ) {
        let last = headers.last().map(|header| header.hash());
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let claim = peer.claim;
        let session = peer.session.take();
        peer.last_header = last.or(peer.last_header);
        if let (Some(last), Some(session)) = (last, session)
            && headers.len() >= self.config.limits.headers_per_message.min(HEADERS_LIMIT)
        {
            if !is_redundant || self.active_header_transfers(cx.now()).is_empty() {
                self.ask_headers(from, Some(last), session.allowance, cx);
            }
            return;
        }
        let is_claim_resolved =
            claim.is_none_or(|claim| self.tree.contains(claim.hash) || !self.has_unknown_work(&claim));
        if is_claim_resolved {
            if let Some(peer) = self.peers.get_mut(&from) {
                peer.failures = 0;
            }
            return;
        }
        if last
            .is_some_and(|last| self.tree.rank_of(last).is_some_and(|rank| rank.work >= self.tree.tip().work))
        {
            // The peer's chain has changed since it advertised its tip, so wait for its next claim.
            if let Some(peer) = self.peers.get_mut(&from) {
                peer.claim = None;
            }
            return;
        }
        self.fail_header_sync(from, cx);
    }

    /// Starts a header sync with `peer`, unless a sync is already running or the peer is in a back-off
    /// period.
    fn begin_header_sync(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        let Some(state) = self.peers.get(&peer).filter(|state| may_begin_header_sync(state, cx)) else {
            return;
        };
        // The claimed height is no limit, because the peer's chain may have grown since its claim.
        let allowance = match &state.claim {
            Some(claim) if self.has_unknown_work(claim) => self.max_plausible_header_count(cx),
            _ => self.config.limits.side_headers_per_peer,
        };
        self.ask_headers(peer, None, allowance, cx);
    }

    fn ask_headers(&mut self, to: Peer, after: Option<BlockHash>, allowance: usize, cx: &mut Cx<'_>) {
        self.begin_request(to, cx);
        let locator = self.locator(after, self.peers.get(&to).and_then(|peer| peer.last_header));
        let Some(peer) = self.peers.get_mut(&to) else { return };
        peer.session = Some(HeaderSync { last: after, allowance });
        cx.send(to, Message::AskHeaders { locator });
    }

    fn end_header_sync(&mut self, peer: Peer) {
        if let Some(state) = self.peers.get_mut(&peer) {
            state.session = None;
        }
    }

    fn fail_header_sync(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        self.end_header_sync(peer);
        self.accuse(peer, Fault::EmptyPromise, cx);
        self.back_off_from_peer(peer, cx.now());
    }

    /// Stops sending requests to a peer for a back-off period, and forgets its advertised tip.
    pub(super) fn back_off_from_peer(&mut self, peer: Peer, now: Time) {
        let pause = self.config.limits.request_timeout_ms;
        if let Some(state) = self.peers.get_mut(&peer) {
            state.failures += 1;
            state.demoted_until = now.plus_ms(pause << state.failures.min(DEMOTION_DOUBLINGS));
            state.claim = None;
        }
    }

    /// Polls a few random peers for their tips, and starts another header sync if a peer is ahead. Polling
    /// recovers from lost announcements (GEN-8).
    pub(super) fn poll_tips_and_sync(&mut self, cx: &mut Cx<'_>) {
        let pause = self.config.limits.tip_interval_ms;
        let jitter = cx.random().below(pause / 4 + 1);
        self.timers.set(cx.now().plus_ms(pause + jitter), TimerKind::Tips);
        for peer in self.peers.values_mut() {
            peer.intervals = peer.intervals.saturating_add(1);
        }
        if mutant!("gen-8-no-retransmit") {
            return;
        }
        // A congested peer is polled too, because its earlier polls may have been lost.
        self.request_tips(|_| true, cx);
        let candidates: Vec<Peer> =
            self.peers.keys().copied().filter(|peer| self.should_sync_headers_from(*peer, cx)).collect();
        if let Some(peer) = cx.random().pick(&candidates)
            && (self.has_bandwidth_for(*peer, cx.now()) || cx.random().chance(EXTRA_SESSION_CHANCE))
        {
            self.begin_header_sync(*peer, cx);
        }
    }

    /// Asks a few random peers for their tips. Only peers that satisfy `is_eligible` are chosen.
    pub(super) fn request_tips(&mut self, is_eligible: impl Fn(&PeerState) -> bool, cx: &mut Cx<'_>) {
        if mutant!("gen-8-no-retransmit") {
            return;
        }
        // The response of a peer that is sending a long message would have to wait behind that message.
        let responsive = self.peers.iter_mut().filter(|(_, state)| !state.is_sending_long_message());
        let mut peers: Vec<_> = responsive.filter(|(_, state)| is_eligible(state)).collect();
        for _ in 0..TIPS_ASKED.min(peers.len()) {
            let chosen = cx.random().below(peers.len() as u64) as usize;
            let (peer, state) = peers.swap_remove(chosen);
            state.polls.send(*peer, cx);
        }
    }

    fn should_sync_headers_from(&self, peer: Peer, cx: &Cx<'_>) -> bool {
        let Some(state) = self.peers.get(&peer) else { return false };
        may_begin_header_sync(state, cx) && state.claim.is_some_and(|claim| self.has_unknown_work(&claim))
    }

    /// True if a session with `peer` need not wait for the next tip-polling interval.
    fn may_begin_header_sync_now(&self, peer: Peer, now: Time) -> bool {
        self.active_header_transfers(now).len() < SESSIONS_AT_ONCE && self.has_bandwidth_for(peer, now)
    }

    /// True unless the running sessions are slow, and another one with `peer` would probably only take
    /// bandwidth from them.
    fn has_bandwidth_for(&self, peer: Peer, now: Time) -> bool {
        let Some(candidate) = self.peers.get(&peer) else { return false };
        let timeout_ms = self.config.limits.request_timeout_ms;
        let running = self.active_header_transfers(now);
        let waits_ms = running.iter().map(|transfer| transfer.waited_ms(now));
        waits_ms.clone().all(|waited_ms| waited_ms < timeout_ms)
            || candidate.transfer.is_worth_adding(&running, waits_ms.min().unwrap_or(0), now, timeout_ms)
    }

    /// True if a peer's advertised tip has more work than every known block.
    fn has_unknown_work(&self, claim: &ClaimedTip) -> bool {
        let known = self.tree.heaviest_to_download().map_or(Work::default(), |rank| rank.work);
        claim.work > known.max(self.tree.heaviest_with_all_bodies().work) && !self.tree.contains(claim.hash)
    }

    /// Returns the transfers of the running sessions whose peers are not silent.
    fn active_header_transfers(&self, now: Time) -> Vec<&PeerTransfer> {
        let running = self.peers.values().filter(|peer| peer.session.is_some()).map(|peer| &peer.transfer);
        running.filter(|transfer| !transfer.is_silent(now, self.config.limits.request_timeout_ms)).collect()
    }

    /// True if this node is catching up: it is downloading the bodies of a heavier chain that is more than two
    /// blocks ahead of its tip. A claim without headers does not count, or any peer could stop the mining.
    pub(super) fn is_syncing(&self) -> bool {
        let tip = self.tree.tip();
        let wanted = self.tree.heaviest_to_download().filter(|rank| rank.work > tip.work);
        wanted.and_then(|rank| self.tree.node(rank.hash)).is_some_and(|node| node.height > tip.height + 2)
    }

    /// True if a peer that claims to be more than two blocks ahead has been asked for its headers.
    pub(super) fn is_fetching_headers(&self) -> bool {
        let is_ahead = |claim: ClaimedTip| claim.height > self.tree.tip().height + 2;
        self.peers.values().any(|peer| peer.session.is_some() && peer.claim.is_some_and(is_ahead))
    }

    /// Returns an upper bound on the number of blocks in any valid branch, given the time since the genesis.
    ///
    /// ASERT doubles the difficulty for each half-life by which a branch is ahead of the ideal block
    /// schedule. Mining after 128 doublings is infeasible, so no branch can be more than 128 half-lives
    /// ahead.
    fn max_plausible_header_count(&self, cx: &Cx<'_>) -> usize {
        let rule = &self.config.rules.asert;
        let age = cx.wall().seconds().saturating_sub(u64::from(self.config.rules.genesis.header().time));
        let ahead = 128 * u64::from(rule.half_life).div_ceil(u64::from(rule.spacing));
        usize::try_from(age / u64::from(rule.spacing) + ahead).unwrap_or(usize::MAX)
    }

    /// Builds a block locator: hashes at growing distances from `after`, or from the heaviest known header,
    /// down to the genesis block. `peers_branch` is a block that was on the peer's chain earlier.
    fn locator(&self, after: Option<BlockHash>, peers_branch: Option<BlockHash>) -> Vec<BlockHash> {
        let ready = self.tree.heaviest_with_all_bodies();
        let heaviest = self.tree.heaviest_to_download().map_or(ready, |wanted| wanted.max(ready));
        let mut at = after.unwrap_or(heaviest.hash);
        let mut locator = Vec::new();
        // Skip the headers that other peers have sent meanwhile, if this peer has them too.
        if self.tree.parent_context(at).is_some_and(|start| start.work < heaviest.work) {
            locator.push(heaviest.hash);
        }
        while (locator.len() as u64) < LOCATOR_DENSE && !self.tree.is_on_chain(at) {
            locator.push(at);
            let Some(node) = self.tree.node(at) else { break };
            at = node.header.parent();
        }
        // A peer on a side branch would otherwise send that whole branch again for each new block.
        let is_side_branch = |hash: &BlockHash| self.tree.contains(*hash) && !self.tree.is_on_chain(*hash);
        locator.extend(peers_branch.filter(|hash| is_side_branch(hash) && !locator.contains(hash)));
        let mut height = self.tree.chain_height(at).unwrap_or(self.tree.tip().height);
        let mut step = 1;
        while height > 0 {
            locator.extend(self.tree.chain_hash(height));
            if locator.len() as u64 >= LOCATOR_DENSE {
                step *= 2;
            }
            height = height.saturating_sub(step);
        }
        locator.push(self.config.rules.genesis.hash());
        locator
    }
}

/// True if a new session with the peer may begin.
fn may_begin_header_sync(peer: &PeerState, cx: &Cx<'_>) -> bool {
    let is_early = |early: EarlyHeaders| cx.wall().seconds() < early.due_seconds && cx.now() < early.retry_at;
    peer.session.is_none() && peer.demoted_until <= cx.now() && !peer.early.is_some_and(is_early)
}
