//! Downloads, caches and serves block bodies under proof of work (POW-5, POW-6).
//!
//! Only the branch with the most work is fetched, in order from its fork point. A miner may publish a header
//! without its body. If no peer has a body, its branch is set aside for a while, and the next heaviest branch
//! is fetched.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use alloy_primitives::Bytes;
use synod_types::{BlockHash, mutant};

use super::body::Body;
use super::messages::{Fault, Message};
use super::orphans::Newcomer;
use super::timers::Timer;
use super::{Cx, ProofOfWork};
use crate::effects::Effect;
use crate::protocol::Peer;
use crate::time::Time;

/// How long to wait before requesting a block body again after no peer could supply it, as a multiple of the
/// request timeout.
const RETRY_TIMEOUTS: u64 = 5;
/// The maximum number of concurrent body reads from the block log on behalf of peers.
const LOADS: usize = 64;

/// Bodies in memory, and requests for missing ones.
#[derive(Debug, Default)]
pub(super) struct Bodies {
    held: BTreeMap<BlockHash, Body>,
    /// The hashes of the held bodies, in order of arrival.
    order: VecDeque<BlockHash>,
    bytes: usize,
    requests: BTreeMap<BlockHash, Request>,
    /// For each missing block body, the peers that failed to deliver it. The entry is removed when the body
    /// arrives, or when its download is suspended because no peer is left to try.
    tried: BTreeMap<BlockHash, BTreeSet<Peer>>,
    /// The download plan: the heaviest branch's tip, and its blocks with missing bodies in ascending order.
    plan: Plan,
    /// The peers that wait for a body that is being read from the log.
    loads: BTreeMap<BlockHash, BTreeSet<Peer>>,
}

#[derive(Debug)]
struct Request {
    peer: Peer,
    deadline: Time,
}

#[derive(Debug, Default)]
struct Plan {
    tip: BlockHash,
    path: VecDeque<BlockHash>,
}

impl Bodies {
    pub(super) fn body(&self, hash: BlockHash) -> Option<&Body> {
        self.held.get(&hash)
    }

    /// True if the block bodies in memory take more than `budget` bytes.
    pub(super) fn is_over(&self, budget: usize) -> bool {
        self.bytes > budget
    }

    /// Returns the number of outstanding body requests.
    pub(super) fn requested(&self) -> usize {
        self.requests.len()
    }

    /// Returns the tip of the branch that is being fetched, and the branch's lowest block with a missing
    /// body.
    pub(super) fn planned(&self) -> Option<(BlockHash, BlockHash)> {
        Some((self.plan.tip, *self.plan.path.front()?))
    }

    fn insert(&mut self, body: Body) {
        let hash = body.hash();
        self.bytes += body.bytes().len();
        if self.held.insert(hash, body).is_none() {
            self.order.push_back(hash);
        }
    }

    fn remove(&mut self, hash: BlockHash) -> bool {
        let Some(body) = self.held.remove(&hash) else { return false };
        self.bytes -= body.bytes().len();
        true
    }
}

impl ProofOfWork {
    /// Stores the body of a newly received block, if the body is new and matches the header.
    pub(super) fn take_body(&mut self, newcomer: Newcomer, cx: &mut Cx<'_>) {
        let Some(body) = newcomer.body else { return };
        let hash = body.hash();
        let is_new = self.tree.node(hash).is_some_and(|node| !node.held && !node.logged);
        if !is_new {
            return;
        }
        if body.mismatch().is_some() && !mutant!("pow-6-mismatch-condemns") {
            if let Some(peer) = newcomer.from {
                self.accuse(peer, Fault::WrongBody, cx);
            }
            return;
        }
        self.end_request(hash);
        self.bodies.tried.remove(&hash);
        self.bodies.insert(body);
        self.tree.hold_body(hash);
        self.evict_bodies();
    }

    pub(super) fn on_body(&mut self, from: Peer, body: Body, cx: &mut Cx<'_>) {
        let hash = body.hash();
        let is_wrong = body.mismatch().is_some();
        let header = *body.header();
        if self.tree.contains(hash) {
            self.take_body(Newcomer { header, body: Some(body), from: Some(from), asked: true }, cx);
        }
        if is_wrong {
            self.ask_another(hash, from, cx);
        }
    }

    pub(super) fn on_no_body(&mut self, from: Peer, hash: BlockHash, cx: &mut Cx<'_>) {
        self.ask_another(hash, from, cx);
    }

    /// Responds to a peer's body request. Only blocks that are executed and locally durable are served.
    pub(super) fn on_ask_body(&mut self, from: Peer, hash: BlockHash, cx: &mut Cx<'_>) {
        let is_served = match self.tree.node(hash) {
            Some(node) => node.logged,
            None => self.tree.contains(hash),
        };
        if let Some(body) = self.bodies.body(hash).filter(|_| is_served) {
            return cx.send(from, Message::Body(body.clone()));
        }
        if !is_served || (self.bodies.loads.len() >= LOADS && !self.bodies.loads.contains_key(&hash)) {
            return cx.send(from, Message::NoBody { block_hash: hash });
        }
        self.load(hash, Some(from), cx);
    }

    /// Reads a body from the log, for a peer or for this node.
    pub(super) fn load(&mut self, hash: BlockHash, reader: Option<Peer>, cx: &mut Cx<'_>) {
        if !self.bodies.loads.contains_key(&hash) {
            cx.effect(Effect::Load { block_hash: hash });
        }
        self.bodies.loads.entry(hash).or_default().extend(reader);
    }

    pub(super) fn on_loaded(&mut self, hash: BlockHash, bytes: Option<Bytes>, cx: &mut Cx<'_>) {
        let Some(readers) = self.bodies.loads.remove(&hash) else { return };
        let body = bytes.and_then(|bytes| Body::from_bytes(bytes).ok()).filter(|body| body.hash() == hash);
        for reader in readers {
            let answer = match &body {
                Some(body) => Message::Body(body.clone()),
                None => Message::NoBody { block_hash: hash },
            };
            cx.send(reader, answer);
        }
        match body {
            Some(body) if !self.tree.is_on_chain(hash) && self.bodies.body(hash).is_none() => {
                self.bodies.insert(body);
                self.tree.hold_body(hash);
            }
            None if !self.tree.is_on_chain(hash) => self.tree.lose_body(hash),
            _ => {}
        }
    }

    /// Requests missing bodies of the heaviest branch, as many as the limits allow.
    pub(super) fn request_bodies(&mut self, cx: &mut Cx<'_>) {
        let Some(rank) = self.tree.heaviest_wanted() else { return };
        if rank.0 <= self.tree.tip().work {
            return;
        }
        self.plan_branch(rank.2);
        let limits = &self.config.limits;
        let room = limits.requests.saturating_sub(self.bodies.requests.len());
        if room == 0 || self.bodies.is_over(limits.body_bytes) {
            return;
        }
        let window = limits.requests * 2;
        let missing: Vec<BlockHash> = self
            .bodies
            .plan
            .path
            .iter()
            .take(window)
            .copied()
            .filter(|hash| !self.bodies.held.contains_key(hash) && !self.bodies.requests.contains_key(hash))
            .take(room)
            .collect();
        for hash in missing {
            if !self.request(hash, cx) {
                break;
            }
        }
    }

    /// Extends or recomputes the list of bodies to download for the branch that ends at `tip`.
    fn plan_branch(&mut self, tip: BlockHash) {
        if self.bodies.plan.tip != tip {
            let (below, path) = self.tree.branch(tip, Some(self.bodies.plan.tip));
            if below != self.bodies.plan.tip || self.bodies.plan.path.is_empty() {
                self.bodies.plan.path = self.tree.branch(tip, None).1.into();
            } else {
                self.bodies.plan.path.extend(path);
            }
            self.bodies.plan.tip = tip;
        }
        let tree = &self.tree;
        let is_here =
            |hash: &BlockHash| tree.node(*hash).map_or(tree.contains(*hash), |node| node.held || node.logged);
        while self.bodies.plan.path.front().is_some_and(is_here) {
            self.bodies.plan.path.pop_front();
        }
    }

    /// Requests the body from a peer that should have it and was not tried yet. Returns `false` if all such
    /// peers are busy.
    fn request(&mut self, hash: BlockHash, cx: &mut Cx<'_>) -> bool {
        let Some(node) = self.tree.node(hash) else { return true };
        let tried = self.bodies.tried.get(&hash);
        let able: Vec<(&Peer, usize)> = self
            .peers
            .iter()
            .filter(|(peer, state)| {
                state.demoted_until <= cx.now()
                    && !tried.is_some_and(|tried| tried.contains(peer))
                    && (node.from == Some(**peer) || state.claim.is_some_and(|claim| claim.work >= node.work))
            })
            .map(|(peer, state)| (peer, state.requests))
            .collect();
        if able.is_empty() {
            self.give_up(hash, cx);
            return true;
        }
        let limit = self.config.limits.requests_per_peer;
        let least = able.iter().map(|(_, requests)| *requests).min().unwrap_or(0);
        if least >= limit {
            return false;
        }
        let mut free: Vec<Peer> =
            able.iter().filter(|(_, busy)| *busy == least).map(|(peer, _)| **peer).collect();
        if mutant!("gen-11-hash-order") {
            let turn = synod_types::mutant::disorder() as usize % free.len();
            free.rotate_left(turn);
        }
        let peer = *cx.random().pick(&free).expect("the least busy peers are some");
        let deadline = cx.now().plus_ms(self.config.limits.request_timeout_ms);
        self.bodies.requests.insert(hash, Request { peer, deadline });
        self.timers.set(deadline, Timer::Body(hash));
        if let Some(state) = self.peers.get_mut(&peer) {
            state.requests += 1;
        }
        cx.send(peer, Message::AskBody { block_hash: hash });
        true
    }

    fn end_request(&mut self, hash: BlockHash) -> Option<Request> {
        let request = self.bodies.requests.remove(&hash)?;
        self.timers.clear(request.deadline, Timer::Body(hash));
        if let Some(state) = self.peers.get_mut(&request.peer) {
            state.requests -= 1;
        }
        Some(request)
    }

    pub(super) fn body_timed_out(&mut self, hash: BlockHash, cx: &mut Cx<'_>) {
        let Some(peer) = self.bodies.requests.get(&hash).map(|request| request.peer) else { return };
        self.accuse(peer, Fault::TimedOut(self.config.limits.request_timeout_ms), cx);
        self.ask_another(hash, peer, cx);
    }

    /// Requests a body from another peer after the `failed` peer did not deliver it.
    fn ask_another(&mut self, hash: BlockHash, failed: Peer, cx: &mut Cx<'_>) {
        if self.bodies.requests.get(&hash).is_none_or(|request| request.peer != failed) {
            return;
        }
        self.end_request(hash);
        self.bodies.tried.entry(hash).or_default().insert(failed);
        // If all other peers are busy, a later step requests it again.
        self.request(hash, cx);
    }

    /// Moves the requests of a disconnected peer to other peers.
    pub(super) fn requests_lost(&mut self, peer: Peer, cx: &mut Cx<'_>) {
        let lost: Vec<BlockHash> = self
            .bodies
            .requests
            .iter()
            .filter(|(_, request)| request.peer == peer)
            .map(|(hash, _)| *hash)
            .collect();
        for hash in lost {
            self.ask_another(hash, peer, cx);
        }
    }

    fn give_up(&mut self, hash: BlockHash, cx: &mut Cx<'_>) {
        let pause = self.config.limits.request_timeout_ms * RETRY_TIMEOUTS;
        self.bodies.tried.remove(&hash);
        self.tree.stall(hash);
        self.timers.set(cx.now().plus_ms(pause), Timer::Retry(hash));
    }

    /// Evicts bodies until the cache fits its budget. Executed bodies go first, because the block log has
    /// them, followed by bodies of branches that are not being fetched.
    fn evict_bodies(&mut self) {
        let budget = self.config.limits.body_bytes;
        if !self.bodies.is_over(budget) {
            return;
        }
        // Drop a little more than needed, so that the next body does not start this search again.
        let budget = budget / 8 * 7;
        let plan: BTreeSet<BlockHash> = self.tree.branch(self.bodies.plan.tip, None).1.into_iter().collect();
        for executed_only in [true, false] {
            let candidates: Vec<BlockHash> = self.bodies.order.iter().copied().collect();
            for hash in candidates {
                if !self.bodies.is_over(budget) {
                    break;
                }
                let is_logged = self.tree.node(hash).is_none_or(|node| node.logged);
                if is_logged || !(executed_only || plan.contains(&hash) || self.is_scheduled(hash)) {
                    self.bodies.remove(hash);
                    self.tree.drop_body(hash);
                }
            }
        }
        let held = &self.bodies.held;
        self.bodies.order.retain(|hash| held.contains_key(hash));
    }

    /// Drops the cached body and the download state of a block whose header was removed from the block tree.
    pub(super) fn forget_block(&mut self, hash: BlockHash) {
        self.end_request(hash);
        self.bodies.tried.remove(&hash);
        self.bodies.remove(hash);
        if self.bodies.plan.tip == hash || self.bodies.plan.path.contains(&hash) {
            self.bodies.plan = Plan::default();
        }
    }
}
