//! Caches block bodies under proof of work, and serves them to peers (POW-6).

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use alloy_primitives::Bytes;
use synod_types::{BlockHash, mutant};

use super::body::Body;
use super::messages::{Fault, Message};
use super::orphans::ReceivedHeader;
use super::{Cx, ProofOfWork};
use crate::effects::Effect;
use crate::protocol::Peer;

/// The maximum number of concurrent body reads from the block log on behalf of peers.
const LOADS: usize = 64;

/// The bodies in memory, and those that are being read from the block log.
#[derive(Debug, Default)]
pub(super) struct BodyCache {
    held: BTreeMap<BlockHash, Body>,
    /// The hashes of the held bodies, in order of arrival.
    order: VecDeque<BlockHash>,
    bytes: usize,
    /// The peers that wait for a body that is being read from the log.
    loads: BTreeMap<BlockHash, BTreeSet<Peer>>,
}

impl BodyCache {
    pub(super) fn body(&self, hash: BlockHash) -> Option<&Body> {
        self.held.get(&hash)
    }

    /// True if the block bodies in memory take more than `budget` bytes.
    pub(super) fn exceeds_budget(&self, budget: usize) -> bool {
        self.bytes > budget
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
    pub(super) fn store_body(&mut self, received: ReceivedHeader, cx: &mut Cx<'_>) {
        let Some(body) = received.body else { return };
        let hash = body.hash();
        let is_new = self.tree.node(hash).is_some_and(|node| !node.held && !node.logged);
        if !is_new {
            return;
        }
        // Any peer can attach wrong content to a valid header. If the ledger rejected that content, the real
        // block would be marked invalid, and this node would leave the network's chain (POW-6).
        if body.mismatch().is_some() && !mutant!("pow-6-mismatch-condemns") {
            if let Some(peer) = received.from {
                self.accuse(peer, Fault::WrongBody, cx);
            }
            return;
        }
        self.downloads.finish(hash);
        self.bodies.insert(body);
        self.tree.mark_body_in_memory(hash);
        self.evict_bodies();
    }

    /// Responds to a peer's body request. Only blocks that are executed and locally durable are served.
    pub(super) fn on_ask_body(&mut self, from: Peer, hash: BlockHash, cx: &mut Cx<'_>) {
        let is_served = match self.tree.node(hash) {
            Some(node) => node.logged,
            None => self.tree.contains(hash),
        };
        if is_served && let Some(body) = self.bodies.body(hash) {
            return self.send_large_response(from, Message::Body(body.clone()), body.bytes().len(), cx);
        }
        if !is_served || (self.bodies.loads.len() >= LOADS && !self.bodies.loads.contains_key(&hash)) {
            return cx.send(from, Message::NoBody { block_hash: hash });
        }
        self.load_body(hash, Some(from), cx);
    }

    /// Reads a body from the log, for a peer or for this node.
    pub(super) fn load_body(&mut self, hash: BlockHash, reader: Option<Peer>, cx: &mut Cx<'_>) {
        if !self.bodies.loads.contains_key(&hash) {
            cx.effect(Effect::Load { block_hash: hash });
        }
        self.bodies.loads.entry(hash).or_default().extend(reader);
    }

    pub(super) fn on_loaded(&mut self, hash: BlockHash, bytes: Option<Bytes>, cx: &mut Cx<'_>) {
        let Some(readers) = self.bodies.loads.remove(&hash) else { return };
        let body = bytes.and_then(|bytes| Body::from_bytes(bytes).ok()).filter(|body| body.hash() == hash);
        for reader in readers {
            match &body {
                Some(body) => {
                    self.send_large_response(reader, Message::Body(body.clone()), body.bytes().len(), cx);
                }
                None => cx.send(reader, Message::NoBody { block_hash: hash }),
            }
        }
        match body {
            Some(body) if !self.tree.is_on_chain(hash) && self.bodies.body(hash).is_none() => {
                self.bodies.insert(body);
                self.tree.mark_body_in_memory(hash);
            }
            None if !self.tree.is_on_chain(hash) => self.tree.mark_body_not_logged(hash),
            _ => {}
        }
    }

    /// Evicts bodies until the cache fits its budget. Executed bodies go first, because the block log has
    /// them, followed by bodies of branches that are not being fetched.
    fn evict_bodies(&mut self) {
        let budget = self.config.limits.body_bytes;
        if !self.bodies.exceeds_budget(budget) {
            return;
        }
        // Drop a little more than needed, so that the next body does not start this search again.
        let budget = budget / 8 * 7;
        let plan: BTreeSet<BlockHash> = self.tree.branch(self.downloads.tip(), None).1.into_iter().collect();
        for executed_only in [true, false] {
            let candidates: Vec<BlockHash> = self.bodies.order.iter().copied().collect();
            for hash in candidates {
                if !self.bodies.exceeds_budget(budget) {
                    break;
                }
                let is_logged = self.tree.node(hash).is_none_or(|node| node.logged);
                if is_logged || !(executed_only || plan.contains(&hash) || self.is_scheduled(hash)) {
                    self.bodies.remove(hash);
                    self.tree.mark_body_evicted(hash);
                }
            }
        }
        let held = &self.bodies.held;
        self.bodies.order.retain(|hash| held.contains_key(hash));
    }

    /// Drops the cached body and the download state of a block whose header was removed from the block tree.
    pub(super) fn forget_block(&mut self, hash: BlockHash) {
        self.downloads.forget(hash);
        self.bodies.remove(hash);
    }
}
