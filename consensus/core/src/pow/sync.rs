//! Tracks peers, and synchronises headers with them (POW-5, P2P-9).
//!
//! A peer reports its tip on request, and by announcing blocks. If it claims more work than this node knows,
//! the node starts a *session*: a sequence of header requests that continues until the peer's tip is known.
//! Several sessions can run concurrently. Beyond a small number, one more starts per tip-polling interval
//! with a random peer, so a single honest peer among many dishonest ones is eventually queried. A peer that
//! fails to prove its claim is *demoted*: its claims are ignored for a period that doubles with each failure.

use synod_types::{BlockHash, Height, mutant};

use super::compact::Work;
use super::header::HashedHeader;
use super::headers::Verdict;
use super::messages::{Fault, HEADERS_LIMIT, Message};
use super::orphans::Newcomer;
use super::timers::Timer;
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

/// The state of a connected peer.
#[derive(Debug, Default)]
pub(super) struct PeerState {
    /// The heaviest tip that the peer has advertised.
    pub(super) claim: Option<Claim>,
    pub(super) session: Option<Session>,
    /// The number of consecutive headers from this peer whose branches had no more total work than the local
    /// tip. Used to limit floods of cheap headers.
    pub(super) side_headers: usize,
    /// The number of low-work headers that the peer announced out of order, that is, after a header with at
    /// least as much total work. A high count indicates a flood.
    pub(super) steps_back: usize,
    /// The highest cumulative work of any header that the peer has forwarded.
    pub(super) passed_on: Work,
    /// The number of outstanding body requests to the peer.
    pub(super) requests: usize,
    /// The end of the back-off period, during which no headers or bodies are requested from the peer.
    pub(super) demoted_until: Time,
    /// The number of seconds by which the local clock was ahead of the peer's latest announced block.
    pub(super) clock_ahead_seconds: Option<i64>,
    failures: u32,
}

/// A tip that a peer claims to have.
#[derive(Debug, Clone, Copy)]
pub(super) struct Claim {
    pub(super) hash: BlockHash,
    pub(super) height: u64,
    pub(super) work: Work,
}

/// A running header synchronisation with one peer.
#[derive(Debug)]
pub(super) struct Session {
    deadline: Time,
    /// The last header that the peer has sent.
    pub(super) last: Option<BlockHash>,
    /// The number of low-work headers that the peer may still send in this sync. A header counts if its
    /// branch has no more total work than the local tip.
    pub(super) allowance: usize,
}

impl ProofOfWork {
    pub(super) fn connected(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        if self.peers.len() >= self.config.limits.peers {
            return;
        }
        self.disconnected(peer, cx);
        self.peers.insert(peer, PeerState::default());
        cx.send(peer, Message::AskTip);
        cx.send(peer, self.own_tip());
    }

    pub(super) fn disconnected(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        self.end_session(peer);
        self.orphans.forget(peer);
        self.peers.remove(&peer);
        self.requests_lost(peer, cx);
    }

    /// Builds the `Tip` message for the heaviest block that this node has executed and stored. During a
    /// reorganisation the current tip is briefly lower, but the advertised work never decreases.
    pub(super) fn own_tip(&self) -> Message {
        let Claim { hash, height, work } = self.advertised;
        Message::Tip { block_hash: hash, height: Height(height), work }
    }

    pub(super) fn on_tip(&mut self, from: Peer, claim: Claim, cx: &mut Cx<'_>) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        // A peer's advertised work only rises (P2P-9). An older message that arrives late changes nothing
        // (GEN-7).
        if peer.claim.is_some_and(|before| before.work > claim.work) {
            return;
        }
        peer.claim = Some(claim);
        if self.is_worth_asking(from, cx.now()) && self.sessions_running() < SESSIONS_AT_ONCE {
            self.begin_session(from, cx);
        }
    }

    /// Raises a peer's known chain tip to a block that it has announced. The peer must have that block and
    /// all its ancestors.
    fn claims_at_least(&mut self, from: Peer, header: &HashedHeader) {
        let Some(rank) = self.tree.rank_of(header.hash()) else { return };
        let height = self.tree.node(header.hash()).map_or(0, |node| node.height);
        let Some(peer) = self.peers.get_mut(&from) else { return };
        if peer.claim.is_none_or(|before| before.work < rank.0) {
            peer.claim = Some(Claim { hash: header.hash(), height, work: rank.0 });
        }
    }

    /// Handles a newly announced or mined block, which may be only a header.
    pub(super) fn introduce(&mut self, newcomer: Newcomer, cx: &mut Cx<'_>) {
        let header = newcomer.header;
        let from = newcomer.from;
        let orphan = newcomer.clone();
        match self.admit(newcomer, cx) {
            Verdict::Orphan => {
                // A peer's orphans are dropped when it disconnects. Those of a peer that is already gone
                // would stay for ever.
                let Some(from) = from.filter(|from| self.peers.contains_key(from)) else { return };
                self.orphans.insert(orphan);
                self.begin_session(from, cx);
            }
            Verdict::Known => {
                if let Some(from) = from {
                    self.claims_at_least(from, &header);
                }
            }
            Verdict::Early | Verdict::Refused | Verdict::NoRoom => {}
        }
    }

    pub(super) fn on_ask_headers(&mut self, from: Peer, locator: &[BlockHash], cx: &mut Cx<'_>) {
        let fork = locator.iter().find_map(|hash| self.tree.chain_height(*hash)).unwrap_or(0);
        let limit = self.config.limits.headers_per_message.min(HEADERS_LIMIT) as u64;
        let headers =
            (fork + 1..=fork.saturating_add(limit)).map_while(|height| self.tree.chain_header(height));
        let headers = headers.collect();
        cx.send(from, Message::Headers { headers });
    }

    pub(super) fn on_headers(&mut self, from: Peer, headers: &[HashedHeader], cx: &mut Cx<'_>) {
        // This is a response to an earlier request, perhaps from before a restart. The current request keeps
        // its deadline (GEN-7).
        if headers.first().is_some_and(|first| !self.tree.contains(first.parent())) {
            return;
        }
        // Ignore a response that arrives too late. The peer is queried again when it claims more work.
        let Some(session) = self.end_session(from) else { return };
        let Some(peer) = self.peers.get_mut(&from) else { return };
        peer.session = Some(session);
        for header in headers {
            let newcomer = Newcomer { header: *header, body: None, from: Some(from), asked: true };
            match self.admit(newcomer, cx) {
                Verdict::Known => {}
                // This is not a fault. The remaining headers are requested once their timestamps are
                // acceptable.
                Verdict::Early => {
                    self.end_session(from);
                    return;
                }
                Verdict::Orphan | Verdict::Refused => return self.fail_session(from, cx),
                // This need not be the peer's fault, so it is not accused. But other peers get their turn
                // first.
                Verdict::NoRoom => {
                    self.end_session(from);
                    return self.demote(from, cx.now());
                }
            }
        }
        self.go_on_after(from, headers, cx);
    }

    /// Continues a header sync after a response. If the response had the maximum number of headers, requests
    /// the next ones. Otherwise the sync ends.
    fn go_on_after(&mut self, from: Peer, headers: &[HashedHeader], cx: &mut Cx<'_>) {
        let last = headers.last().map(|header| header.hash());
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let claim = peer.claim;
        let session = peer.session.take();
        if let (Some(last), Some(session)) = (last, session)
            && headers.len() >= self.config.limits.headers_per_message.min(HEADERS_LIMIT)
        {
            return self.ask_headers(from, Some(last), session.allowance, cx);
        }
        let is_kept = claim.is_none_or(|claim| self.tree.contains(claim.hash) || !self.is_news(&claim));
        if is_kept {
            if let Some(peer) = self.peers.get_mut(&from) {
                peer.failures = 0;
            }
            return;
        }
        if last.is_some_and(|last| self.tree.rank_of(last).is_some_and(|rank| rank.0 >= self.tree.tip().work))
        {
            // The peer's chain has changed since it advertised its tip, so wait for its next claim.
            if let Some(peer) = self.peers.get_mut(&from) {
                peer.claim = None;
            }
            return;
        }
        self.fail_session(from, cx);
    }

    /// Starts a header sync with `peer`, unless a sync is already running or the peer is in a back-off
    /// period.
    pub(super) fn begin_session(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        let Some(state) = self.peers.get(&peer) else { return };
        if state.session.is_some() || state.demoted_until > cx.now() {
            return;
        }
        // The claimed height is no limit, because the peer's chain may have grown since its claim.
        let allowance = match &state.claim {
            Some(claim) if self.is_news(claim) => self.headers_by_schedule(cx),
            _ => self.config.limits.side_headers_per_peer,
        };
        self.ask_headers(peer, None, allowance, cx);
    }

    fn ask_headers(&mut self, to: Peer, after: Option<BlockHash>, allowance: usize, cx: &mut Cx<'_>) {
        let deadline = cx.now().plus_ms(self.config.limits.request_timeout_ms);
        let locator = self.locator(after);
        let Some(peer) = self.peers.get_mut(&to) else { return };
        peer.session = Some(Session { deadline, last: after, allowance });
        self.timers.set(deadline, Timer::Headers(to));
        cx.send(to, Message::AskHeaders { locator });
    }

    /// Removes and returns the running header sync with a peer, and cancels its timeout.
    fn end_session(&mut self, peer: Peer) -> Option<Session> {
        let session = self.peers.get_mut(&peer)?.session.take()?;
        self.timers.clear(session.deadline, Timer::Headers(peer));
        Some(session)
    }

    pub(super) fn headers_timed_out(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        if self.end_session(peer).is_some() {
            self.accuse(peer, Fault::TimedOut(self.config.limits.request_timeout_ms), cx);
            self.demote(peer, cx.now());
        }
    }

    fn fail_session(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        self.end_session(peer);
        self.accuse(peer, Fault::EmptyPromise, cx);
        self.demote(peer, cx.now());
    }

    /// Stops sending requests to a peer for a back-off period, and forgets its advertised tip.
    pub(super) fn demote(&mut self, peer: Peer, now: Time) {
        let pause = self.config.limits.request_timeout_ms;
        if let Some(state) = self.peers.get_mut(&peer) {
            state.failures += 1;
            state.demoted_until = now.plus_ms(pause << state.failures.min(DEMOTION_DOUBLINGS));
            state.claim = None;
        }
    }

    /// Polls a few random peers for their tips, and starts another header sync if a peer is ahead. Polling
    /// recovers from lost announcements (GEN-8).
    pub(super) fn ask_tips(&mut self, cx: &mut Cx<'_>) {
        let pause = self.config.limits.tip_interval_ms;
        let jitter = cx.random().below(pause / 4 + 1);
        self.timers.set(cx.now().plus_ms(pause + jitter), Timer::Tips);
        if mutant!("gen-8-no-retransmit") {
            return;
        }
        let mut peers: Vec<Peer> = self.peers.keys().copied().collect();
        for _ in 0..TIPS_ASKED.min(peers.len()) {
            let chosen = cx.random().below(peers.len() as u64) as usize;
            cx.send(peers.swap_remove(chosen), Message::AskTip);
        }
        let worthy: Vec<Peer> =
            self.peers.keys().copied().filter(|peer| self.is_worth_asking(*peer, cx.now())).collect();
        if let Some(peer) = cx.random().pick(&worthy) {
            self.begin_session(*peer, cx);
        }
    }

    fn is_worth_asking(&self, peer: Peer, now: Time) -> bool {
        let Some(state) = self.peers.get(&peer) else { return false };
        state.session.is_none()
            && state.demoted_until <= now
            && state.claim.is_some_and(|claim| self.is_news(&claim))
    }

    /// True if a peer's advertised tip has more work than every known block.
    fn is_news(&self, claim: &Claim) -> bool {
        let known = self.tree.heaviest_wanted().map_or(Work::default(), |rank| rank.0);
        claim.work > known.max(self.tree.heaviest_ready().0) && !self.tree.contains(claim.hash)
    }

    fn sessions_running(&self) -> usize {
        self.peers.values().filter(|peer| peer.session.is_some()).count()
    }

    /// True if this node is catching up: it is downloading the headers or bodies of a chain that is more than
    /// two blocks ahead of its tip.
    pub(super) fn is_syncing(&self) -> bool {
        let tip = self.tree.tip().height;
        let is_ahead = |height: u64| height > tip + 2;
        let wanted = self.tree.heaviest_wanted().filter(|rank| rank.0 > self.tree.tip().work);
        let wanted = wanted.and_then(|rank| self.tree.node(rank.2)).is_some_and(|node| is_ahead(node.height));
        wanted
            || self
                .peers
                .values()
                .any(|peer| peer.session.is_some() && peer.claim.is_some_and(|claim| is_ahead(claim.height)))
    }

    /// Returns an upper bound on the number of blocks in any valid branch, given the time since the genesis.
    ///
    /// ASERT doubles the difficulty for each half-life by which a branch is ahead of the ideal block
    /// schedule. Mining after 128 doublings is infeasible, so no branch can be more than 128 half-lives
    /// ahead.
    fn headers_by_schedule(&self, cx: &Cx<'_>) -> usize {
        let rule = &self.config.rules.asert;
        let age = cx.wall().seconds().saturating_sub(u64::from(self.config.rules.genesis.header().time));
        let ahead = 128 * u64::from(rule.half_life).div_ceil(u64::from(rule.spacing));
        usize::try_from(age / u64::from(rule.spacing) + ahead).unwrap_or(usize::MAX)
    }

    /// Builds a block locator: hashes at growing distances from `after`, or from the heaviest known header,
    /// down to the genesis block.
    fn locator(&self, after: Option<BlockHash>) -> Vec<BlockHash> {
        let heaviest = self.tree.heaviest_wanted().into_iter().chain([self.tree.heaviest_ready()]).max();
        let mut at = after.or(heaviest.map(|rank| rank.2)).unwrap_or(self.config.rules.genesis.hash());
        let mut locator = Vec::new();
        while (locator.len() as u64) < LOCATOR_DENSE && !self.tree.is_on_chain(at) {
            locator.push(at);
            let Some(node) = self.tree.node(at) else { break };
            at = node.header.parent();
        }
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
