//! Implements the fork choice: appends and rewinds blocks until the heaviest branch with all its bodies is
//! executed (POW-2, POW-9).
//!
//! The tip moves only to a branch with strictly more work, so the first-seen branch wins a tie. To
//! reorganise, the node rewinds to the fork point and appends the other branch. If the ledger rejects a
//! block, that block and its descendants are marked invalid, and the heaviest remaining branch
//! is chosen. That may be the old branch, which is still in the block log. A reorganisation can have any
//! depth, because `settled` is only informational (POW-14).
//!
//! A branch whose bodies do not fit into memory is executed while it is fetched, because its headers have
//! already proved its work. If its bodies stop arriving, the old branch is again the heaviest complete
//! branch, and the node returns to it.

use std::collections::VecDeque;

use synod_types::{BlockHash, Epoch, Height, Position, Slot, mutant};

use super::messages::{Event, Fault, Message, Record};
use super::sync::ClaimedTip;
use super::tree::ForkChoiceRank;
use super::{Cx, ProofOfWork};
use crate::effects::Effect;

/// The blocks that the ledger is executing, and those that it will get next.
#[derive(Debug, Default)]
pub(super) struct ExecutionQueue {
    /// The blocks that were passed to the ledger and whose results are outstanding.
    in_flight: VecDeque<BlockHash>,
    /// The blocks to append after the in-flight blocks, up to `target`.
    route: VecDeque<BlockHash>,
    target: BlockHash,
    /// The highest height that has reached the settled depth. A reorganisation below that height lowers it.
    /// The reported settled height also depends on work ([`super::settlement`]).
    settled: u64,
    /// True while a branch that is too large for memory is executed as it is downloaded.
    is_streaming_branch: bool,
}

impl ExecutionQueue {
    /// Creates the state at startup, with the tip at `height`.
    pub(super) fn new(height: u64, settled_depth: u64) -> Self {
        Self { settled: height.saturating_sub(settled_depth), ..Self::default() }
    }

    pub(super) fn settled(&self) -> u64 {
        self.settled
    }

    /// Whether blocks are being executed or about to be.
    pub(super) fn is_busy(&self) -> bool {
        !self.in_flight.is_empty() || !self.route.is_empty()
    }

    fn abandon_planned_blocks(&mut self) {
        self.route.clear();
        self.target = BlockHash::default();
    }
}

/// Returns the position of the block at `height`. Under proof of work, the slot equals the height.
pub fn position(height: u64) -> Position {
    Position { epoch: Epoch(0), slot: Slot(height) }
}

impl ProofOfWork {
    /// Applies the fork choice: reverts and executes blocks to move the tip towards the branch with the most
    /// work whose bodies are all available.
    pub(super) fn apply_fork_choice(&mut self, cx: &mut Cx<'_>) {
        let target = self.choose_tip();
        if target.hash != self.chain.target && !self.plan_execution_to(target, cx) {
            return;
        }
        self.append_next_blocks(cx);
    }

    /// Returns the block that should become the tip. That is normally the heaviest block with all bodies
    /// available, or the last downloaded block of a branch that is too large for memory.
    fn choose_tip(&mut self) -> ForkChoiceRank {
        self.chain.is_streaming_branch |= self.bodies.exceeds_budget(self.config.limits.body_bytes);
        if self.chain.is_streaming_branch {
            let wanted = self.tree.heaviest_to_download();
            if let (Some(missing), Some(wanted)) = (self.downloads.first_missing(), wanted)
                && wanted.hash == self.downloads.tip()
                && let Some(below) = self.tree.node(missing).map(|node| node.header.parent())
                && let Some(rank) = self.tree.rank_of(below)
            {
                return rank;
            }
            self.chain.is_streaming_branch = false;
        }
        self.tree.heaviest_with_all_bodies()
    }

    /// Plans which blocks to execute to make `target` the tip, and reverts to the fork point if needed.
    /// Returns `false` if the target has no more work than the current tip, or if the ledger must first
    /// finish blocks of another branch.
    fn plan_execution_to(&mut self, target: ForkChoiceRank, cx: &mut Cx<'_>) -> bool {
        let planned = self.chain.in_flight.back().copied().unwrap_or(self.tree.tip().header.hash());
        let Some(current) = self.tree.rank_of(planned) else { return false };
        // Equal work is no reason to switch, or a miner could undo a block with a later one of the same work.
        if target.work <= current.work && !self.chain.is_streaming_branch {
            self.chain.route.clear();
            return false;
        }
        let (fork, mut path) = self.tree.branch(target.hash, None);
        let in_flight = &self.chain.in_flight;
        let is_extension = fork == self.tree.tip().header.hash()
            && path.len() >= in_flight.len()
            && path.iter().zip(in_flight).all(|(left, right)| left == right);
        // The fork point is computed from the executed tip, which the blocks in flight are about to move.
        if !is_extension && !in_flight.is_empty() {
            return false;
        }
        let fork_height = self.tree.chain_height(fork).expect("a branch forks from the executed chain");
        if fork_height < self.tree.tip().height {
            self.rewind(fork, fork_height, cx);
        }
        path.drain(..self.chain.in_flight.len());
        self.chain.route = path.into();
        self.chain.target = target.hash;
        true
    }

    fn rewind(&mut self, fork: BlockHash, fork_height: u64, cx: &mut Cx<'_>) {
        let undone = self.tree.rewind_chain(fork_height);
        let depth = undone.len() as u64;
        self.sharing.rewind(fork_height);
        let mut to = position(fork_height);
        let mut block_hash = fork;
        if mutant!("pow-9-rewind-too-little") && depth > 1 {
            to = position(fork_height + 1);
            block_hash = *undone.last().expect("some were undone");
        }
        cx.effect(Effect::Rewind { to, block_hash });
        cx.tell(Event::Reorganised { fork, fork_height: Height(fork_height), depth });
        if fork_height < self.chain.settled {
            self.chain.settled = fork_height;
            if !mutant!("pow-14-silent-reversal") {
                cx.tell(Event::SettledReversed { depth });
            }
        }
    }

    /// Passes the next planned blocks to the ledger while their bodies are in memory. A body that is not in
    /// memory is first loaded from the block log.
    fn append_next_blocks(&mut self, cx: &mut Cx<'_>) {
        while self.chain.in_flight.len() < self.config.limits.appends_in_flight
            && let Some(hash) = self.chain.route.front().copied()
        {
            let Some(node) = self.tree.node(hash) else { return self.chain.abandon_planned_blocks() };
            let height = node.height;
            let Some(body) = self.bodies.body(hash) else {
                if !node.logged {
                    return self.chain.abandon_planned_blocks();
                }
                return self.load_body(hash, None, cx);
            };
            let settled = height.saturating_sub(self.config.rules.settled_depth).max(self.chain.settled);
            cx.effect(Effect::Append {
                position: position(height),
                block_hash: Some(hash),
                body: body.bytes().clone(),
                digest: None,
                settled: position(settled),
            });
            self.chain.route.pop_front();
            self.chain.in_flight.push_back(hash);
        }
    }

    /// True if the block is being executed or is queued for execution.
    pub(super) fn is_scheduled(&self, hash: BlockHash) -> bool {
        self.chain.in_flight.contains(&hash) || self.chain.route.contains(&hash)
    }

    /// Handles a block that the ledger has executed and made durable.
    ///
    /// # Panics
    /// Panics if the block is not the oldest block in flight.
    pub(super) fn on_executed(&mut self, hash: BlockHash, cx: &mut Cx<'_>) {
        let due = self.chain.in_flight.pop_front();
        assert_eq!(due, Some(hash), "the ledger answers appends in order");
        self.tree.mark_body_logged(hash);
        self.tree.extend_chain(hash, self.config.limits.recent_blocks);
        let tip = self.tree.tip();
        let height = tip.height;
        let work = tip.work;
        if tip.from.is_some() {
            self.sharing.raise(height);
        }
        let settled = height.saturating_sub(self.config.rules.settled_depth);
        self.chain.settled = self.chain.settled.max(settled);
        if work > self.advertised.work {
            self.advertised = ClaimedTip { hash, height, work };
            self.announce_tip(cx);
        }
    }

    /// Announces the tip, if it is the heaviest block that this node knows.
    ///
    /// A node forwards a block only after it has executed it and made it durable. That costs each hop an
    /// execution and a sync. In return, honest nodes never forward an invalid block, so a node that does is
    /// at fault. Peers can fetch every announced block, and a power cut undoes no announcement.
    fn announce_tip(&mut self, cx: &mut Cx<'_>) {
        let tip = self.tree.tip();
        let known =
            self.tree.heaviest_to_download().into_iter().chain([self.tree.heaviest_with_all_bodies()]);
        if known.max().is_some_and(|rank| rank.work > tip.work) {
            return;
        }
        let header = tip.header;
        let body = self.bodies.body(header.hash());
        match body.filter(|body| body.bytes().len() <= self.config.limits.inline_body_bytes) {
            Some(body) => cx.broadcast(Message::NewBlock(body.clone())),
            None => cx.broadcast(Message::NewHeader(header)),
        }
    }

    /// Handles a block that the ledger rejected, and marks it and its descendants as permanently invalid
    /// (POW-7). Results are still expected for blocks that were queued before it, but not for later ones,
    /// which the ledger drops silently.
    pub(super) fn on_block_rejected(&mut self, hash: BlockHash, reason: String, cx: &mut Cx<'_>) {
        let before = self.chain.in_flight.iter().take_while(|appended| **appended != hash).count();
        self.chain.in_flight.truncate(before);
        self.chain.abandon_planned_blocks();
        let Some(node) = self.tree.node(hash) else { return };
        let height = Height(node.height);
        let from = node.from;
        self.invalid_blocks.insert(hash);
        if !mutant!("gen-2-forget-condemned") {
            cx.persist(Record::InvalidBlock { block_hash: hash });
        }
        for removed in self.tree.remove_subtree(hash) {
            self.forget_block(removed);
        }
        if let Some(from) = from {
            self.accuse(from, Fault::InvalidBlock(hash), cx);
        }
        cx.tell(Event::InvalidBlock { block_hash: hash, height, reason });
    }
}
