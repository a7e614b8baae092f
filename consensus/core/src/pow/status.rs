//! Reports the status of a proof-of-work node, and provides read access to its chain state.

use synod_types::{BlockHash, Height};

use super::chain::position;
use super::compact::Work;
use super::sync::PeerState;
use super::{ProofOfWork, Protocol, Status};

/// The last block of a chain, with its height and cumulative work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tip {
    /// The hash of the tip.
    pub block_hash: BlockHash,
    /// The height of the tip.
    pub height: Height,
    /// The cumulative work of the chain up to the tip.
    pub work: Work,
}

/// The confirmations of a block: how many blocks, and how much work, lie on top of it (POW-12).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Confirmations {
    /// The number of confirmations, which is 1 for the tip.
    pub depth: u64,
    /// The total work of the blocks built on top of the block.
    pub work_on_top: Work,
}

impl ProofOfWork {
    /// Returns the tip of the executed chain.
    pub fn tip(&self) -> Tip {
        let node = self.tree.tip();
        Tip { block_hash: node.header.hash(), height: Height(node.height), work: node.work }
    }

    /// Returns the heaviest block whose branch has all its bodies available. The executed tip moves towards
    /// this block.
    pub fn heaviest_complete(&self) -> Tip {
        let hash = self.tree.heaviest_with_all_bodies().hash;
        let node = self.tree.node(hash).expect("ready blocks are nodes");
        Tip { block_hash: hash, height: Height(node.height), work: node.work }
    }

    /// Returns the confirmations of a block, or `None` if the block is not on the executed chain.
    pub fn confirmations(&self, block_hash: BlockHash) -> Option<Confirmations> {
        if !self.tree.is_on_chain(block_hash) {
            return None;
        }
        let block = self.tree.parent_context(block_hash)?;
        let tip = self.tree.tip();
        Some(Confirmations { depth: tip.height - block.height + 1, work_on_top: tip.work.minus(block.work) })
    }

    /// Returns the recent blocks whose branches have all their bodies available, including executed blocks.
    pub fn complete_blocks(&self) -> impl Iterator<Item = BlockHash> {
        self.tree.complete_blocks()
    }

    /// Returns the number of side-branch headers that `Limits::side_headers` does not limit, because their branches
    /// have as much work as the tip.
    pub fn heavy_side_headers(&self) -> usize {
        self.tree.heavy_side_count()
    }

    /// Whether the block is remembered as invalid.
    pub fn is_marked_invalid(&self, block_hash: BlockHash) -> bool {
        self.invalid_blocks.contains(block_hash)
    }

    /// True while blocks are being executed, or are queued for execution, to bring the tip to the best
    /// downloaded branch.
    pub fn is_executing(&self) -> bool {
        self.chain.is_busy()
    }

    /// Returns the numbers of tree nodes, side-branch headers, orphans, known invalid blocks and outstanding
    /// body requests.
    pub fn sizes(&self) -> [usize; 5] {
        let (nodes, side) = self.tree.total_and_side_counts();
        [nodes, side, self.orphans.len(), self.invalid_blocks.len(), self.downloads.open_request_count()]
    }

    pub(super) fn describe(&self) -> Status {
        let tip = self.tip();
        let [_, side, orphans, invalid_blocks, requested] = self.sizes();
        let clocks = self.compare_with_peer_clocks();
        Status {
            protocol: Self::NAME,
            position: position(tip.height.0),
            block_hash: tip.block_hash,
            settled: position(self.chain.settled()),
            best_height: Height(self.best_header_height()),
            waits_for: self.describe_wait(),
            facts: vec![
                ("work", tip.work.0.to_string()),
                ("peers", self.peers.len().to_string()),
                ("caught_up_with_peers", self.count_peers_not_ahead().to_string()),
                ("side_headers", side.to_string()),
                ("orphans", orphans.to_string()),
                ("condemned", invalid_blocks.to_string()),
                ("bodies_requested", requested.to_string()),
                ("mining", self.mining.is_on().to_string()),
                ("clock_ahead_seconds", clocks.ahead_of_majority.to_string()),
                ("clock_disputed_seconds", clocks.ahead_of_half.to_string()),
                ("shared_height", self.sharing.height().to_string()),
                ("private_branch", self.sharing.has_unshared_blocks().to_string()),
                ("proven_height", self.proven_height().to_string()),
                ("outweighed", self.knows_heavier_chain().to_string()),
                ("fetching_headers", self.is_fetching_headers().to_string()),
                ("peer_lead_blocks", self.reported_lead_blocks().to_string()),
            ],
        }
    }

    /// Returns the number of peers that have advertised a tip with no more work than the executed chain has, or
    /// that have had time to prove more work and have not done so.
    fn count_peers_not_ahead(&self) -> usize {
        let work = self.tree.tip().work;
        let has_proof = self.knows_heavier_chain() || self.chain.is_busy();
        let is_caught_up = |peer: &&PeerState| {
            peer.claim.is_some_and(|claim| claim.work <= work) || !has_proof && !peer.is_new()
        };
        self.peers.values().filter(is_caught_up).count()
    }

    /// Returns the greatest height of a heavier chain whose headers a peer has sent, even if its bodies are
    /// unavailable. Returns the tip's height if there is no such chain.
    fn proven_height(&self) -> u64 {
        self.heavier_heights().max().unwrap_or(self.tree.tip().height)
    }

    /// True if this node has the headers of a chain with more work than its own.
    fn knows_heavier_chain(&self) -> bool {
        self.tree.heaviest_to_download().is_some_and(|rank| rank.work > self.tree.tip().work)
            || self.heavier_heights().next().is_some()
    }

    /// Returns the height of each peer's last header that has more work than the tip.
    fn heavier_heights(&self) -> impl Iterator<Item = u64> {
        let sent = self.peers.values().filter_map(|peer| self.tree.node(peer.last_header?));
        sent.filter(|node| node.work > self.tree.tip().work).map(|node| node.height)
    }

    fn best_header_height(&self) -> u64 {
        let best =
            self.tree.heaviest_to_download().into_iter().chain([self.tree.heaviest_with_all_bodies()]).max();
        best.and_then(|rank| self.tree.node(rank.hash)).map_or(0, |node| node.height)
    }

    fn describe_wait(&self) -> String {
        let height = self.tree.tip().height;
        let best = self.best_header_height();
        if self.chain.is_busy() {
            return format!("the ledger to execute blocks after {height}");
        }
        if best > height && self.downloads.open_request_count() > 0 {
            return format!(
                "{} block bodies from peers ({height} of {best})",
                self.downloads.open_request_count()
            );
        }
        if self.is_syncing() || self.is_fetching_headers() {
            return "headers from peers".to_owned();
        }
        match (self.mining.is_on(), self.peers.is_empty()) {
            (true, _) => format!("a solution for block {}, by this node or a peer", height + 1),
            (false, true) => "peers (none is connected, and this node does not mine)".to_owned(),
            (false, false) => format!("a peer to mine block {}", height + 1),
        }
    }
}
