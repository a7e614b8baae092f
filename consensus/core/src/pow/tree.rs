//! Holds the tree of known headers, with their cumulative work and the availability of their bodies (POW-2,
//! POW-5).
//!
//! Every header in the tree is valid. A block is *complete* when the node has its body and the bodies of all
//! its ancestors, in memory or in the block log. Only a complete block can become the tip. The tree therefore
//! keeps two sets sorted by work: `ready`, from which the tip is chosen, and `wanted`, from which the next
//! bodies to fetch are chosen. The first-seen block wins a tie, and height is irrelevant.
//!
//! The recent part of the executed chain is the *spine*, and the older part is the [`OldHeaders`]. All other
//! headers are on side branches. Their number is limited, and those with the least work are dropped first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use alloy_primitives::U256;
use synod_types::{BlockHash, Header, mutant};

use super::compact::Work;
use super::config::{Parent, Rules};
use super::header::{HashedHeader, MEDIAN_SPAN, median_time, work_of};
use super::trunk::OldHeaders;
use crate::protocol::Peer;

/// A validated header in the block tree, with its metadata.
#[derive(Debug)]
pub(super) struct TreeNode {
    pub(super) header: HashedHeader,
    pub(super) height: u64,
    /// The cumulative work up to this block, excluding the genesis block.
    pub(super) work: Work,
    /// Times of this block and its ancestors, newest first.
    times: [u32; MEDIAN_SPAN],
    /// The total of the forgiven seconds on this branch (POW-15).
    forgiven_seconds: u32,
    /// The header's arrival sequence number, which breaks ties in work.
    arrival: u64,
    children: Vec<BlockHash>,
    /// The peer that sent the header, or `None` for this node's own blocks.
    pub(super) from: Option<Peer>,
    /// The body is in memory.
    pub(super) held: bool,
    /// The body is in the block log.
    pub(super) logged: bool,
    complete: bool,
    /// No peer delivered the body, so it is not requested for a while.
    pub(super) stalled: bool,
}

/// The data about a parent block that is needed to validate a child's header. The parent may be at any depth.
#[derive(Debug, Clone, Copy)]
pub(super) struct ParentContext {
    pub(super) hash: BlockHash,
    pub(super) time: u32,
    pub(super) height: u64,
    pub(super) work: Work,
    times: [u32; MEDIAN_SPAN],
    forgiven_seconds: u32,
    complete: bool,
}

impl ParentContext {
    /// Returns what the rules need in order to check or build a child of this block.
    pub(super) fn as_parent(&self) -> Parent {
        Parent {
            height: self.height,
            time: self.time,
            median_time: median_time(&self.times[..MEDIAN_SPAN.min(self.height as usize + 1)]),
            forgiven_seconds: self.forgiven_seconds,
        }
    }
}

/// The fork-choice sort key of a block: more work ranks higher, and earlier arrival breaks ties. The derived
/// comparison depends on the order of the fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ForkChoiceRank {
    pub(super) work: Work,
    arrival: Reverse<u64>,
    pub(super) hash: BlockHash,
}

/// The tree of all known valid headers, including the executed chain and its side branches.
#[derive(Debug)]
pub(super) struct HeaderTree {
    nodes: BTreeMap<BlockHash, TreeNode>,
    trunk: OldHeaders,
    /// The recent blocks of the executed chain, lowest first. The list is never empty, and older blocks are
    /// in `trunk`.
    spine: VecDeque<BlockHash>,
    ready: BTreeSet<ForkChoiceRank>,
    wanted: BTreeSet<ForkChoiceRank>,
    arrivals: u64,
    /// The number of side-branch blocks that triggers the next pruning pass.
    forget_at: usize,
}

impl HeaderTree {
    /// Builds the tree at startup from the executed chain in the block log.
    pub(super) fn new(rules: &Rules, chain: &[Header], recent_blocks: u64) -> Self {
        let genesis = rules.genesis;
        let mut tree = Self {
            nodes: BTreeMap::new(),
            trunk: OldHeaders::new(rules.counted_gap_seconds),
            spine: VecDeque::new(),
            ready: BTreeSet::new(),
            wanted: BTreeSet::new(),
            arrivals: 0,
            forget_at: 0,
        };
        let deep = chain.len().saturating_sub(recent_blocks as usize);
        if deep > 0 {
            tree.trunk.push(&genesis);
            chain[..deep - 1].iter().for_each(|header| tree.trunk.push(&HashedHeader::new(*header)));
            tree.prepend_executed(HashedHeader::new(chain[deep - 1]));
        } else {
            tree.prepend_executed(genesis);
        }
        for header in &chain[deep..] {
            let header = HashedHeader::new(*header);
            tree.insert(header, None);
            tree.mark_body_logged(header.hash());
            tree.extend_chain(header.hash(), u64::MAX);
        }
        tree
    }

    /// Prepends an executed block to the recent part of the chain, directly above the older blocks in
    /// `trunk`.
    fn prepend_executed(&mut self, header: HashedHeader) {
        let node = self.executed_node(header, self.trunk.len());
        self.ready.insert(rank(&node));
        self.spine.push_front(header.hash());
        self.nodes.insert(header.hash(), node);
    }

    /// Builds the tree node for an executed block, deriving its total work and recent timestamps from its
    /// ancestors' headers in `trunk`.
    fn executed_node(&mut self, header: HashedHeader, height: u64) -> TreeNode {
        let below =
            height.checked_sub(1).map(|below| (self.trunk.work_at(below), self.trunk.times_at(below)));
        let (work, times) = match below {
            Some((work, times)) => {
                (work.plus(work_of(header.header())), with_newest_time(times, header.header().time))
            }
            None => (Work::default(), with_newest_time([0; MEDIAN_SPAN], header.header().time)),
        };
        let forgiven_seconds = height.checked_sub(1).map_or(0, |below| {
            self.trunk
                .forgiven_seconds_at(below)
                .saturating_add(self.trunk.forgiven_seconds_between(times[1], times[0]))
        });
        self.arrivals += 1;
        TreeNode {
            header,
            height,
            work,
            times,
            forgiven_seconds,
            arrival: self.arrivals,
            children: self.spine.front().copied().into_iter().collect(),
            from: None,
            held: false,
            logged: true,
            complete: true,
            stalled: false,
        }
    }

    /// Returns a block's header and metadata. Returns `None` if the block is unknown, or so old that only its
    /// header is kept.
    pub(super) fn node(&self, hash: BlockHash) -> Option<&TreeNode> {
        self.nodes.get(&hash)
    }

    /// Whether the header is known.
    pub(super) fn contains(&self, hash: BlockHash) -> bool {
        self.nodes.contains_key(&hash) || self.trunk.height_of(hash).is_some()
    }

    /// Returns the data about a known block that is needed to validate a child's header.
    pub(super) fn parent_context(&self, hash: BlockHash) -> Option<ParentContext> {
        if let Some(node) = self.nodes.get(&hash) {
            return Some(ParentContext {
                hash,
                time: node.header.header().time,
                height: node.height,
                work: node.work,
                times: node.times,
                forgiven_seconds: node.forgiven_seconds,
                complete: node.complete,
            });
        }
        let height = self.trunk.height_of(hash)?;
        let times = self.trunk.times_at(height);
        let work = self.trunk.work_at(height);
        let forgiven_seconds = self.trunk.forgiven_seconds_at(height);
        Some(ParentContext { hash, time: times[0], height, work, times, forgiven_seconds, complete: true })
    }

    /// Returns the tip of the executed chain.
    pub(super) fn tip(&self) -> &TreeNode {
        let hash = self.spine.back().expect("the spine is never empty");
        self.nodes.get(hash).expect("the spine's blocks are nodes")
    }

    /// Whether the block is executed and on the chain.
    pub(super) fn is_on_chain(&self, hash: BlockHash) -> bool {
        match self.nodes.get(&hash) {
            Some(node) => self.chain_hash(node.height) == Some(hash),
            None => self.trunk.height_of(hash).is_some(),
        }
    }

    /// Returns the hash of the executed chain's block at `height`.
    pub(super) fn chain_hash(&self, height: u64) -> Option<BlockHash> {
        match height.checked_sub(self.trunk.len()) {
            Some(above) => self.spine.get(usize::try_from(above).ok()?).copied(),
            None => self.trunk.hash(height),
        }
    }

    /// Returns the executed chain's header at `height`.
    pub(super) fn chain_header(&self, height: u64) -> Option<HashedHeader> {
        match self.trunk.header(height) {
            Some(header) => Some(HashedHeader::new(*header)),
            None => Some(self.nodes.get(&self.chain_hash(height)?)?.header),
        }
    }

    /// Returns the height of a block if it is on the executed chain.
    pub(super) fn chain_height(&self, hash: BlockHash) -> Option<u64> {
        match self.nodes.get(&hash) {
            Some(node) => (self.chain_hash(node.height) == Some(hash)).then_some(node.height),
            None => self.trunk.height_of(hash),
        }
    }

    /// Adds a validated header to the tree.
    ///
    /// # Panics
    /// Panics if the header's parent is unknown.
    pub(super) fn insert(&mut self, header: HashedHeader, from: Option<Peer>) {
        let parent = self.parent_context(header.parent()).expect("a header is inserted above a known one");
        let forgiven = self.trunk.forgiven_seconds_between(parent.time, header.header().time);
        self.arrivals += 1;
        let node = TreeNode {
            header,
            height: parent.height + 1,
            work: parent.work.plus(work_of(header.header())),
            times: with_newest_time(parent.times, header.header().time),
            forgiven_seconds: parent.forgiven_seconds.saturating_add(forgiven),
            arrival: self.arrivals,
            children: Vec::new(),
            from,
            held: false,
            logged: false,
            complete: false,
            stalled: self.nodes.get(&parent.hash).is_some_and(|node| node.stalled),
        };
        if let Some(above) = self.nodes.get_mut(&parent.hash) {
            above.children.push(header.hash());
        }
        if !node.stalled {
            self.wanted.insert(rank(&node));
        }
        self.nodes.insert(header.hash(), node);
    }

    /// Returns the heaviest block whose branch has all its bodies available.
    pub(super) fn heaviest_with_all_bodies(&self) -> ForkChoiceRank {
        *self.ready.last().expect("executed blocks are ready")
    }

    /// Returns the heaviest block whose branch has a missing body, ignoring branches whose download is
    /// suspended.
    pub(super) fn heaviest_to_download(&self) -> Option<ForkChoiceRank> {
        self.wanted.last().copied()
    }

    /// Returns all recent blocks whose branches have all their bodies available, in order of increasing work.
    pub(super) fn complete_blocks(&self) -> impl Iterator<Item = BlockHash> {
        self.ready.iter().map(|rank| rank.hash)
    }

    /// Returns a block's fork-choice sort key (total work, then arrival order). Returns `None` if the block
    /// is unknown, or so old that only its header is kept.
    pub(super) fn rank_of(&self, hash: BlockHash) -> Option<ForkChoiceRank> {
        self.nodes.get(&hash).map(rank)
    }

    /// Notes that the body is in memory.
    pub(super) fn mark_body_in_memory(&mut self, hash: BlockHash) {
        let Some(node) = self.nodes.get_mut(&hash) else { return };
        node.held = true;
        self.resume_downloads(hash);
        self.propagate_completeness(hash);
    }

    /// Notes that the body is durable in the block log.
    pub(super) fn mark_body_logged(&mut self, hash: BlockHash) {
        let Some(node) = self.nodes.get_mut(&hash) else { return };
        node.logged = true;
        self.propagate_completeness(hash);
    }

    /// Notes that the body is no longer in memory.
    pub(super) fn mark_body_evicted(&mut self, hash: BlockHash) {
        let Some(node) = self.nodes.get_mut(&hash) else { return };
        node.held = false;
        self.mark_incomplete_if_body_is_missing(hash);
    }

    /// Notes that the block log does not have the body.
    pub(super) fn mark_body_not_logged(&mut self, hash: BlockHash) {
        let Some(node) = self.nodes.get_mut(&hash) else { return };
        node.logged = false;
        self.mark_incomplete_if_body_is_missing(hash);
    }

    /// Marks a block as ready for execution if its body and all its ancestors' bodies are available, and then
    /// checks its descendants.
    fn propagate_completeness(&mut self, hash: BlockHash) {
        let mut open = vec![hash];
        while let Some(hash) = open.pop() {
            let Some(node) = self.nodes.get(&hash) else { continue };
            let is_parent_complete =
                self.parent_context(node.header.parent()).is_some_and(|parent| parent.complete);
            // If a branch with a missing body counted as complete, a miner could withhold that body and make
            // this node revert its chain for a branch that it cannot execute.
            if node.complete || !is_parent_complete || !(node.held || node.logged) {
                continue;
            }
            let node = self.nodes.get_mut(&hash).expect("found just before");
            node.complete = true;
            self.wanted.remove(&rank(node));
            self.ready.insert(rank(node));
            open.extend_from_slice(&node.children);
        }
    }

    fn mark_incomplete_if_body_is_missing(&mut self, hash: BlockHash) {
        if self.nodes.get(&hash).is_none_or(|node| node.held || node.logged) {
            return;
        }
        for hash in self.subtree(hash) {
            let Some(node) = self.nodes.get_mut(&hash) else { continue };
            if std::mem::take(&mut node.complete) {
                self.ready.remove(&rank(node));
                if !node.stalled {
                    self.wanted.insert(rank(node));
                }
            }
        }
    }

    /// Suspends the download of a block's body, and of its descendants' bodies.
    pub(super) fn suspend_downloads(&mut self, hash: BlockHash) {
        for hash in self.subtree(hash) {
            let Some(node) = self.nodes.get_mut(&hash) else { continue };
            node.stalled = true;
            self.wanted.remove(&rank(node));
        }
    }

    /// Allows requests for the block's body again.
    pub(super) fn resume_downloads(&mut self, hash: BlockHash) {
        if self.nodes.get(&hash).is_none_or(|node| !node.stalled) {
            return;
        }
        for hash in self.subtree(hash) {
            let Some(node) = self.nodes.get_mut(&hash) else { continue };
            node.stalled = false;
            if !node.complete {
                self.wanted.insert(rank(node));
            }
        }
    }

    /// Removes an invalid block and its descendants (POW-7).
    pub(super) fn remove_subtree(&mut self, hash: BlockHash) -> Vec<BlockHash> {
        let removed = self.subtree(hash);
        let parent = self.nodes.get(&hash).map(|node| node.header.parent());
        if let Some(parent) = parent.and_then(|parent| self.nodes.get_mut(&parent)) {
            parent.children.retain(|child| *child != hash);
        }
        for hash in &removed {
            if let Some(node) = self.nodes.remove(hash) {
                self.ready.remove(&rank(&node));
                self.wanted.remove(&rank(&node));
            }
        }
        removed
    }

    /// Returns the block and its descendants, parents first.
    fn subtree(&self, hash: BlockHash) -> Vec<BlockHash> {
        let mut found = vec![hash];
        let mut next = 0;
        while let Some(hash) = found.get(next) {
            if let Some(node) = self.nodes.get(hash) {
                let children = node.children.clone();
                found.extend(children);
            }
            next += 1;
        }
        found
    }

    /// Returns the fork point of `hash` from the executed chain, and the blocks from there to `hash`, lowest
    /// first. If the walk reaches `stop` first, `stop` takes the place of the fork point.
    pub(super) fn branch(&self, hash: BlockHash, stop: Option<BlockHash>) -> (BlockHash, Vec<BlockHash>) {
        let mut at = hash;
        let mut path = Vec::new();
        while Some(at) != stop && !self.is_on_chain(at) {
            let Some(node) = self.nodes.get(&at) else { break };
            path.push(at);
            at = node.header.parent();
        }
        path.reverse();
        (at, path)
    }

    /// Returns up to `limit` headers of the chain that ends at `end`, which may be on a side branch. They follow
    /// the first block of `locator` that is on that chain, or else the genesis block.
    pub(super) fn headers_after(
        &self,
        locator: &[BlockHash],
        end: BlockHash,
        limit: usize,
    ) -> Vec<HashedHeader> {
        let (fork, side_branch) = self.branch(end, None);
        let Some(fork_height) = self.chain_height(fork) else { return Vec::new() };
        let side_block_at = |height: u64| {
            let index = usize::try_from(height.checked_sub(fork_height + 1)?).ok()?;
            self.node(*side_branch.get(index)?)
        };
        let height_of = |hash: &BlockHash| match self.chain_height(*hash) {
            Some(height) => (height <= fork_height).then_some(height),
            None => {
                let height = self.node(*hash)?.height;
                (side_block_at(height)?.header.hash() == *hash).then_some(height)
            }
        };
        let header_at = |height| {
            if height <= fork_height {
                self.chain_header(height)
            } else {
                Some(side_block_at(height)?.header)
            }
        };
        let known_height = locator.iter().find_map(height_of).unwrap_or(0);
        (known_height + 1..).take(limit).map_while(header_at).collect()
    }

    /// Makes an executed block the tip. Blocks deeper than `recent_blocks` move to the compact store of old
    /// headers.
    ///
    /// # Panics
    /// Panics if the block's parent is not the tip.
    pub(super) fn extend_chain(&mut self, hash: BlockHash, recent_blocks: u64) {
        let tip = self.tip().header.hash();
        let node = self.nodes.get(&hash).expect("an executed block is a node");
        assert_eq!(node.header.parent(), tip, "the ledger executes blocks on the tip");
        self.spine.push_back(hash);
        while self.spine.len() as u64 > recent_blocks.max(1) {
            let deep = self.spine.pop_front().expect("longer than one");
            let node = self.nodes.remove(&deep).expect("the spine's blocks are nodes");
            self.ready.remove(&rank(&node));
            self.trunk.push(&node.header);
        }
    }

    /// Undoes the executed chain down to `height`; returns the undone blocks, highest first.
    pub(super) fn rewind_chain(&mut self, height: u64) -> Vec<BlockHash> {
        while self.trunk.len() > height {
            let header = self.trunk.pop().expect("as long as it says");
            self.prepend_executed(header);
        }
        let mut undone = Vec::new();
        while self.tip().height > height {
            undone.extend(self.spine.pop_back());
        }
        undone
    }

    /// Drops the branches with the least work, once more than `bound` blocks are off the executed chain.
    /// Branches with as much work as the tip and the ancestors of `protected` are kept. Returns the dropped
    /// blocks.
    pub(super) fn forget_light_branches(&mut self, bound: usize, protected: &[BlockHash]) -> Vec<BlockHash> {
        let off_spine = self.nodes.len() - self.spine.len();
        if off_spine <= self.forget_at.max(bound) {
            return Vec::new();
        }
        let kept = self.indispensable_blocks(protected);
        let mut light: Vec<ForkChoiceRank> = self
            .nodes
            .values()
            .filter(|node| !kept.contains(&node.header.hash()) && !self.is_on_chain(node.header.hash()))
            .map(rank)
            .collect();
        light.sort_unstable();
        let surplus = light.len().saturating_sub(bound / 2);
        let mut forgotten = Vec::new();
        for ForkChoiceRank { hash, .. } in light {
            if forgotten.len() >= surplus {
                break;
            }
            if self.nodes.contains_key(&hash) {
                forgotten.extend(self.remove_subtree(hash));
            }
        }
        self.forget_at = self.nodes.len() - self.spine.len() + bound / 2;
        forgotten
    }

    /// Returns the number of blocks on side branches that have as much work as the tip.
    pub(super) fn heavy_side_count(&self) -> usize {
        self.indispensable_blocks(&[]).into_iter().filter(|hash| !self.is_on_chain(*hash)).count()
    }

    /// Returns the blocks with as much work as the tip, the `protected` blocks, and their ancestors down to the
    /// executed chain.
    fn indispensable_blocks(&self, protected: &[BlockHash]) -> BTreeSet<BlockHash> {
        let tip = self.tip().work;
        let heavy = self.nodes.values().filter(|node| node.work >= tip).map(|node| node.header.hash());
        let mut kept = BTreeSet::new();
        for hash in heavy.chain(protected.iter().copied()) {
            let mut at = hash;
            while let Some(node) = self.nodes.get(&at) {
                if !kept.insert(at) || self.is_on_chain(at) {
                    break;
                }
                at = node.header.parent();
            }
        }
        kept
    }

    /// Returns the number of tree nodes, and how many of them are on side branches.
    pub(super) fn total_and_side_counts(&self) -> (usize, usize) {
        (self.nodes.len(), self.nodes.len() - self.spine.len())
    }
}

fn rank(node: &TreeNode) -> ForkChoiceRank {
    let work = if mutant!("pow-2-height") { Work(U256::from(node.height)) } else { node.work };
    ForkChoiceRank { work, arrival: Reverse(node.arrival), hash: node.header.hash() }
}

fn with_newest_time(times: [u32; MEDIAN_SPAN], time: u32) -> [u32; MEDIAN_SPAN] {
    let mut shifted = [time; MEDIAN_SPAN];
    shifted[1..].copy_from_slice(&times[..MEDIAN_SPAN - 1]);
    shifted
}
