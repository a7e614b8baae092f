//! Decides which block bodies to request, and from which peers (POW-5, POW-19).
//!
//! Only the branch with the most work is fetched, in order from its fork point, and from the two fastest peers
//! that have it. A body that is late is also requested from a faster peer, and the first copy is used.
//!
//! A miner may publish a header without its body. If no peer has a body, its branch is set aside for a while,
//! and the next heaviest branch is fetched.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use synod_types::{BlockHash, mutant};

use super::body::Body;
use super::messages::Message;
use super::orphans::ReceivedHeader;
use super::sync::PeerState;
use super::timers::TimerKind;
use super::transfer::PeerTransfer;
use super::{Cx, ProofOfWork};
use crate::protocol::Peer;
use crate::time::Time;

/// How long to wait before requesting a block body again after no peer could supply it, as a multiple of the
/// request timeout. A body counts as unavailable after the same time if its peers stay silent.
const RETRY_TIMEOUTS: u64 = 5;
/// The number of peers from which bodies are normally requested at the same time.
const SOURCES: usize = 2;
/// A peer that is this many times slower than another one would only delay the download.
const SLOW_PEER_FACTOR: u64 = 8;

/// The requests for missing bodies.
#[derive(Debug, Default)]
pub(super) struct BodyDownloads {
    /// For each missing body, the peers that were asked for it, and when.
    requests: BTreeMap<BlockHash, BTreeMap<Peer, Time>>,
    /// For each missing body, the peers that do not have it. The entry is removed when the body arrives, or when
    /// its download is suspended because no peer is left to try.
    tried: BTreeMap<BlockHash, BTreeSet<Peer>>,
    /// The tip of the branch that is being fetched.
    tip: BlockHash,
    /// The blocks of that branch from the first missing body on, in ascending order.
    path: VecDeque<BlockHash>,
}

/// The result of looking for a peer to request a body from.
enum BodySource {
    Found(Peer),
    /// The suitable peers are busy.
    Later,
    /// No further peer has the body.
    Nobody,
}

impl BodyDownloads {
    /// Returns the number of missing bodies that have an open request.
    pub(super) fn open_request_count(&self) -> usize {
        self.requests.len()
    }

    /// Returns the tip of the branch that is being fetched.
    pub(super) fn tip(&self) -> BlockHash {
        self.tip
    }

    /// Returns the lowest block with a missing body on the branch that is being fetched.
    pub(super) fn first_missing(&self) -> Option<BlockHash> {
        self.path.front().copied()
    }

    /// Closes one peer's request for a body.
    pub(super) fn close(&mut self, hash: BlockHash, peer: Peer) {
        let Some(asked) = self.requests.get_mut(&hash) else { return };
        asked.remove(&peer);
        if asked.is_empty() {
            self.requests.remove(&hash);
        }
    }

    /// Notes that a body is no longer missing.
    pub(super) fn finish(&mut self, hash: BlockHash) {
        self.requests.remove(&hash);
        self.tried.remove(&hash);
    }

    /// Notes that a block was removed from the block tree.
    pub(super) fn forget(&mut self, hash: BlockHash) {
        self.finish(hash);
        if self.tip == hash || self.path.contains(&hash) {
            self.tip = BlockHash::default();
            self.path.clear();
        }
    }
}

impl ProofOfWork {
    pub(super) fn on_body(&mut self, from: Peer, body: Body, cx: &mut Cx<'_>) {
        let hash = body.hash();
        let bytes = body.bytes().len() as u64;
        let header = *body.header();
        if self.tree.contains(hash) {
            self.store_body(ReceivedHeader { header, body: Some(body), from: Some(from), asked: true }, cx);
        }
        let limits = &self.config.limits;
        if let Some(state) = self.peers.get_mut(&from)
            && state.transfer.bodies.remove(&hash)
        {
            state.transfer.note_response(bytes, cx.now(), limits.request_timeout_ms);
            state.transfer.adapt_window(bytes, limits.request_timeout_ms, limits.requests_per_peer);
        }
        // A body that matches its header has already closed all its requests.
        self.note_failed_request(hash, from);
    }

    pub(super) fn on_no_body(&mut self, from: Peer, hash: BlockHash, cx: &mut Cx<'_>) {
        if let Some(state) = self.peers.get_mut(&from)
            && state.transfer.bodies.remove(&hash)
        {
            state.transfer.begin(cx.now());
        }
        self.note_failed_request(hash, from);
    }

    fn note_failed_request(&mut self, hash: BlockHash, failed: Peer) {
        if self.downloads.requests.get(&hash).is_some_and(|asked| asked.contains_key(&failed)) {
            self.downloads.close(hash, failed);
            self.downloads.tried.entry(hash).or_default().insert(failed);
        }
    }

    /// Requests missing bodies of the heaviest branch, as many as the limits allow.
    pub(super) fn request_bodies(&mut self, cx: &mut Cx<'_>) {
        let Some(rank) = self.tree.heaviest_to_download() else { return };
        if rank.work <= self.tree.tip().work {
            return;
        }
        self.plan_branch(rank.hash);
        if self.bodies.exceeds_budget(self.config.limits.body_bytes) {
            return;
        }
        let limit = self.config.limits.requests;
        for index in 0..self.downloads.path.len().min(2 * limit) {
            let hash = self.downloads.path[index];
            let is_requested = self.downloads.requests.contains_key(&hash);
            if is_requested && !self.is_request_overdue(hash, cx.now()) || self.has_body(hash) {
                continue;
            }
            if !is_requested && self.downloads.open_request_count() >= limit {
                return;
            }
            match self.find_source(hash, cx) {
                BodySource::Found(peer) => self.request_body(hash, peer, cx),
                BodySource::Nobody if self.is_withheld(hash, cx.now()) => {
                    return self.suspend_download(hash, cx);
                }
                BodySource::Later if !is_requested => return,
                BodySource::Later | BodySource::Nobody => {}
            }
        }
    }

    /// Extends or recomputes the list of bodies to download for the branch that ends at `tip`.
    fn plan_branch(&mut self, tip: BlockHash) {
        if self.downloads.tip != tip {
            let (below, path) = self.tree.branch(tip, Some(self.downloads.tip));
            if below != self.downloads.tip || self.downloads.path.is_empty() {
                self.downloads.path = self.tree.branch(tip, None).1.into();
                // Requests for another branch must not use up the limit, because a peer can delay them for long.
                let BodyDownloads { path, requests, .. } = &mut self.downloads;
                requests.retain(|hash, _| path.contains(hash));
            } else {
                self.downloads.path.extend(path);
            }
            self.downloads.tip = tip;
        }
        while self.downloads.first_missing().is_some_and(|hash| self.has_body(hash)) {
            self.downloads.path.pop_front();
        }
    }

    fn has_body(&self, hash: BlockHash) -> bool {
        self.tree.node(hash).map_or_else(|| self.tree.contains(hash), |node| node.held || node.logged)
    }

    /// Returns the time since the latest open request for a body, or `None` if there is no such request.
    fn request_age_ms(&self, hash: BlockHash, now: Time) -> Option<u64> {
        self.downloads.requests.get(&hash)?.values().map(|asked_at| now.ms_since(*asked_at)).min()
    }

    fn is_request_overdue(&self, hash: BlockHash, now: Time) -> bool {
        let timeout_ms = self.config.limits.request_timeout_ms;
        self.request_age_ms(hash, now).is_some_and(|age_ms| age_ms >= timeout_ms)
            && !mutant!("pow-19-waits-for-slow-peer")
    }

    /// True if a body has no open request, or if every peer that was asked for it has long been silent.
    fn is_withheld(&self, hash: BlockHash, now: Time) -> bool {
        let timeout_ms = self.config.limits.request_timeout_ms;
        let transfers = self.peers.values().map(|state| &state.transfer);
        let mut asked = transfers.filter(|transfer| transfer.bodies.contains(&hash));
        asked.all(|transfer| {
            transfer.is_silent(now, timeout_ms) && transfer.waited_ms(now) >= RETRY_TIMEOUTS * timeout_ms
        })
    }

    fn find_source(&self, hash: BlockHash, cx: &mut Cx<'_>) -> BodySource {
        let now = cx.now();
        let candidates = self.fastest_peers_with(hash, cx);
        let Some((_, fastest)) = candidates.first() else { return BodySource::Nobody };
        let timeout_ms = self.config.limits.request_timeout_ms;
        let best_rate = fastest.transfer.rate().map_or(0, |_| fastest.expected_rate(now, timeout_ms));
        let usable = candidates.into_iter().take(SOURCES).filter(|(_, state)| {
            state.expected_rate(now, timeout_ms) >= best_rate / SLOW_PEER_FACTOR
                && state.transfer.has_capacity(self.config.limits.requests_per_peer)
                && self.is_worth_requesting_from(&state.transfer, hash, now)
        });
        let least_busy = usable.min_by_key(|(_, state)| state.transfer.bodies.len());
        least_busy.map_or(BodySource::Later, |(peer, _)| BodySource::Found(peer))
    }

    /// Returns the peers that should have a body and were not asked for it yet, fastest first. An unmeasured
    /// peer counts as the fastest, so that every peer gets measured while the download is slow.
    fn fastest_peers_with(&self, hash: BlockHash, cx: &mut Cx<'_>) -> Vec<(Peer, &PeerState)> {
        let now = cx.now();
        let Some(node) = self.tree.node(hash) else { return Vec::new() };
        let tried = self.downloads.tried.get(&hash);
        let mut candidates: Vec<(Peer, &PeerState)> = self
            .peers
            .iter()
            .filter(|(peer, state)| {
                state.demoted_until <= now
                    && !tried.is_some_and(|tried| tried.contains(peer))
                    && !state.transfer.bodies.contains(&hash)
                    && (node.from == Some(**peer) || state.claim.is_some_and(|claim| claim.work >= node.work))
            })
            .map(|(peer, state)| (*peer, state))
            .collect();
        if candidates.len() > 1 {
            let mut turn = cx.random().below(candidates.len() as u64) as usize;
            if mutant!("gen-11-hash-order") {
                turn = synod_types::mutant::disorder() as usize % candidates.len();
            }
            candidates.rotate_left(turn);
        }
        let timeout_ms = self.config.limits.request_timeout_ms;
        candidates.sort_by_key(|(_, state)| {
            let is_idle = state.transfer.bodies.is_empty();
            (state.transfer.losses, Reverse(state.expected_rate(now, timeout_ms)), is_idle)
        });
        candidates
    }

    /// True if a request to this peer is worth the share of this node's bandwidth that it takes from the others.
    fn is_worth_requesting_from(&self, candidate: &PeerTransfer, hash: BlockHash, now: Time) -> bool {
        let timeout_ms = self.config.limits.request_timeout_ms;
        let mut sending: Vec<&PeerTransfer> = self.peers.values().map(|state| &state.transfer).collect();
        sending.retain(|other| !other.bodies.is_empty() && !other.is_silent(now, timeout_ms));
        if candidate.bodies.is_empty() && sending.len() >= SOURCES {
            let waited_ms = sending.iter().map(|other| other.waited_ms(now)).min().unwrap_or(0);
            if !candidate.is_worth_adding(&sending, waited_ms, now, timeout_ms) {
                return false;
            }
        }
        let Some(age_ms) = self.request_age_ms(hash, now) else { return true };
        sending.retain(|other| other.bodies.contains(&hash));
        candidate.is_worth_adding(&sending, age_ms, now, timeout_ms)
    }

    fn request_body(&mut self, hash: BlockHash, peer: Peer, cx: &mut Cx<'_>) {
        self.begin_request(peer, cx);
        let Some(state) = self.peers.get_mut(&peer) else { return };
        state.transfer.bodies.insert(hash);
        self.downloads.requests.entry(hash).or_default().insert(peer, cx.now());
        cx.send(peer, Message::AskBody { block_hash: hash });
    }

    fn suspend_download(&mut self, hash: BlockHash, cx: &mut Cx<'_>) {
        let pause = self.config.limits.request_timeout_ms * RETRY_TIMEOUTS;
        self.downloads.tried.remove(&hash);
        self.tree.suspend_downloads(hash);
        self.timers.set(cx.now().plus_ms(pause), TimerKind::Retry(hash));
    }
}
