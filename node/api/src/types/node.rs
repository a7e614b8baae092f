//! RPC types for a node's status and for the current fees.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::genesis::Ordering;
use synod_types::{Address, B256, Height, U256, UnixMillis};

use super::block::BlockSummary;
use super::peer::{LinkView, ReachView};
use super::reorganisation::ReorganisationView;
use super::text;
use crate::diagnosis::{PEER_AHEAD, PRIVATE_BRANCH, PeerFacts, may_be_on_own_branch, of_isolation};

/// The result of `synod_status`: the node's identity, chain tip, peers and health.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusView {
    /// The software's version.
    pub version: String,
    /// The commit that the software was built from, if it is known.
    pub commit: Option<String>,
    /// The name that the operator gave the node.
    pub name: String,
    /// The chain's id.
    pub chain_id: u64,
    /// The genesis hash, which identifies the network.
    pub genesis_hash: B256,
    /// The current consensus protocol: `"pow"`, `"pbft"`, `"paxos"`, `"zab"`, `"fast-paxos"`, `"bpcon"` or
    /// `"epaxos"`.
    pub ordering: String,
    /// Protocol-specific state as key-value strings. For example, PBFT reports its view, its primary and what
    /// is certified, and Zab reports its epoch, zxid and phase.
    pub facts: BTreeMap<String, String>,
    /// A description of the event that the consensus protocol is waiting for.
    pub waits_for: String,
    /// Whether the genesis says that this is a test network.
    pub testnet: bool,
    /// The node's libp2p peer id.
    pub peer_id: String,
    /// The block at the chain tip.
    pub head: BlockSummary,
    /// The height of the `safe` block, which under proof of work has at least 6 confirmations.
    pub safe_height: Height,
    /// The highest settled height. Under a committee it is certified and final. Under proof of work it has at
    /// least the depth that the genesis sets, and can still be reversed; see [`StatusView::reliable_height`].
    pub settled_height: Height,
    /// The number of times that a reorganisation reverted settled (deeply confirmed) blocks since the node
    /// started (rule POW-14).
    pub settled_reversals: u64,
    /// The height above which this node has all blocks. It is the height of the snapshot that the node
    /// started from or of the last pruned block, and otherwise 0.
    pub base_height: Height,
    /// The lowest height whose state the node can serve. `null` until the node has opened its ledger.
    pub state_height: Option<Height>,
    /// The height of the newest state snapshot that the node offers to peers.
    pub snapshot_height: Option<Height>,
    /// The base fee of the newest block, in wei per unit of gas.
    #[serde(with = "text")]
    pub base_fee: u128,
    /// The cumulative work of the best chain, as `0x`-prefixed hex.
    pub work: U256,
    /// How many peers are connected.
    pub peers: u32,
    /// The number of peers listed in the node's configuration.
    pub configured_peers: u32,
    /// True if the node has no connected peer, although it has had peers or has peers configured. See
    /// [`StatusView::isolation`].
    pub isolated: bool,
    /// The reorganisations of the last day that dropped this node's blocks, settled blocks or transactions, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reorganisations: Vec<ReorganisationView>,
    /// Information on whether the node and its peers can reach each other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reach: Option<ReachView>,
    /// The size of the mempool.
    pub mempool: MempoolSummary,
    /// The status of the built-in miner, or `null` if the node does not mine.
    pub mining: Option<MiningView>,
    /// The sync progress, or `null` if the node is not behind its peers.
    pub syncing: Option<SyncView>,
    /// When the node started.
    pub started_at: UnixMillis,
    /// True if the node is ready to process transactions.
    pub ready: bool,
    /// The reason why the node is not ready.
    pub reason: Option<String>,
    /// The node's current and imminent problems, most severe first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub concerns: Vec<Concern>,
    /// Recent link statistics for each peer that is connected or should be.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkView>,
    /// The node's clock at the time of the response.
    pub clock: UnixMillis,
    /// True if the node requires an access token.
    pub tokens: bool,
    /// The clock offset of a test network. Other networks omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_time: Option<TestTimeView>,
    /// The cache of the state. A node that has not opened its ledger omits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cache: Option<CacheView>,
}

/// The size of a node's state cache, and the work of its account database since the node started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CacheView {
    /// The setting `storage.cache`, in bytes.
    pub bytes: u64,
    /// The size of a cache that would hold the whole state, in bytes.
    pub needed_bytes: u64,
    /// True while the node fills its cache in the background.
    pub preloading: bool,
    /// How often the node has written the state's changes to the database.
    pub checkpoints: u64,
    /// The number of buckets written. A bucket is a page of up to 32 state entries.
    pub buckets_written: u64,
    /// The number of pages that were read from disk because they were not cached.
    pub pages_missed: u64,
    /// The memory of the node's machine or container when the node started, in bytes, if the system reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_limit_bytes: Option<u64>,
    /// The number of entries in the state at the last checkpoint, such as accounts, records of payment names and storage
    /// slots. Releases before 0.10.0 omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_entries: Option<u64>,
}

/// The offset that `synod testnet time` has applied to a test network's clocks. The status's `clock` includes
/// the offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TestTimeView {
    /// How far the network is ahead of the real time, in milliseconds.
    pub ahead_ms: u64,
    /// The network's time immediately after it was last moved forward, or 0 if it was never moved.
    pub moved_to: UnixMillis,
}

impl StatusView {
    /// The key of the entry in the status's `facts` map that says whether the node can currently serve chain
    /// data. See [`StatusView::serves_chain`].
    #[doc(hidden)]
    pub const SERVES_CHAIN: &str = "serves_chain";

    /// Returns false while the node is repairing its block log or waiting for disk space. The heights in the
    /// status are then only lower bounds.
    pub fn serves_chain(&self) -> bool {
        self.facts.get(Self::SERVES_CHAIN).is_none_or(|serves| serves != "false")
    }

    /// The key in `facts` that is present if `p2p.solo` declares that the node is meant to run without peers.
    #[doc(hidden)]
    pub const SOLO: &str = "solo";

    /// The key in `facts` that is present while an external miner requests templates from the node.
    #[doc(hidden)]
    pub const EXTERNAL_MINER: &str = "external_miner";

    /// Returns true if an external miner, such as `synod mine`, is working for the node.
    pub fn has_external_miner(&self) -> bool {
        self.facts.contains_key(Self::EXTERNAL_MINER)
    }

    /// Returns a warning if the node is isolated from its peers.
    pub fn isolation(&self) -> Option<Concern> {
        of_isolation(&self.peer_facts())
    }

    fn peer_facts(&self) -> PeerFacts {
        PeerFacts {
            connected: self.peers,
            configured: self.configured_peers,
            has_had_peers: self.isolated,
            is_solo: self.facts.contains_key(Self::SOLO),
            is_mined: self.ordering == Ordering::Pow.name(),
        }
    }

    /// Returns true if a proof-of-work node may be on a fork that no other node has, so that even its deeply
    /// confirmed blocks may be reverted. The risk exists while the node has no peers, and after it reconnects
    /// until it has caught up with at least one peer, or the peers have failed to prove more work.
    pub fn may_be_on_own_branch(&self) -> bool {
        let has_caught_up = self.facts.get("caught_up_with_peers").is_none_or(|count| count != "0");
        may_be_on_own_branch(&self.peer_facts(), has_caught_up)
    }

    /// Returns a warning if the network may not share a proof-of-work node's newest blocks: the node is isolated,
    /// no peer has those blocks, or a peer reports more work.
    pub fn branch_warning(&self) -> Option<Concern> {
        if self.ordering != Ordering::Pow.name() {
            return None;
        }
        let is_about_branch =
            |concern: &&Concern| [PEER_AHEAD, PRIVATE_BRANCH].contains(&concern.code.as_str());
        self.isolation().or_else(|| self.concerns.iter().find(is_about_branch).cloned())
    }

    /// Returns the height up to which a peer is known to have a proof-of-work node's chain. Returns `None` if the
    /// node has no peer or needs none, or does not report that height.
    pub fn shared_height(&self) -> Option<Height> {
        if self.peers == 0 || self.facts.contains_key(Self::SOLO) {
            return None;
        }
        self.height_fact("shared_height")
    }

    /// The key in `facts` of [`StatusView::settled_by_work_height`].
    #[doc(hidden)]
    pub const SETTLED_BY_WORK: &str = "settled_by_work_height";

    /// Returns the height of the last block that has both the settled depth and enough work on top. The node has
    /// settled any later blocks only by time. Returns `None` under a committee.
    pub fn settled_by_work_height(&self) -> Option<Height> {
        self.height_fact(Self::SETTLED_BY_WORK)
    }

    /// Returns the height of the last settled block that needs no warning. Under proof of work, that block has
    /// enough work on top, and a peer has it too. No block is reliable while the node knows a heavier chain.
    pub fn reliable_height(&self) -> Height {
        if self.is_fact_true("outweighed") {
            return Height(0);
        }
        let limits = [self.settled_by_work_height(), self.shared_height()];
        limits.into_iter().flatten().fold(self.settled_height, Height::min)
    }

    /// Returns the height of the heaviest chain whose headers a peer has sent to a proof-of-work node. Unlike the
    /// heights that peers report, it is proven. Returns `None` under a committee.
    pub fn proven_height(&self) -> Option<Height> {
        self.height_fact("proven_height")
    }

    /// Returns true while a proof-of-work node waits for the headers of a longer chain that a peer reports.
    pub fn is_fetching_headers(&self) -> bool {
        self.is_fact_true("fetching_headers")
    }

    /// The key in `facts` that is present while a proof-of-work node downloads the chain, until it has caught up
    /// with a peer for the first time since it started.
    #[doc(hidden)]
    pub const FIRST_DOWNLOAD: &str = "first_download";

    /// The key in `facts` of the mean gap between the recent blocks of a proof-of-work chain, without pauses.
    #[doc(hidden)]
    pub const RECENT_GAP: &str = "recent_gap_seconds";

    /// Returns true if a proof-of-work node knows of a chain with more work, which it has not executed yet.
    #[doc(hidden)]
    pub fn is_downloading(&self) -> bool {
        self.syncing.is_some() || self.is_fetching_headers() || self.is_fact_true("outweighed")
    }

    fn is_fact_true(&self, name: &str) -> bool {
        self.facts.get(name).is_some_and(|value| value == "true")
    }

    fn height_fact(&self, name: &str) -> Option<Height> {
        self.facts.get(name)?.parse().ok().map(Height)
    }

    /// Returns how far a test network's time was moved forward, in milliseconds.
    pub fn ahead_ms(&self) -> u64 {
        self.test_time.map_or(0, |time| time.ahead_ms)
    }

    /// Returns the version followed by the commit, if known, such as `0.3.0+728a9f0`.
    pub fn full_version(&self) -> String {
        synod_types::version::with_commit(&self.version, self.commit.as_deref())
    }
}

/// A problem of a node or its committee that an operator should know about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Concern {
    /// The stable, machine-readable code of the problem.
    pub code: String,
    /// True if the problem prevents transactions from becoming final on this node.
    pub stops: bool,
    /// The problem, in one sentence.
    pub sentence: String,
    /// Advice on how to fix the problem.
    pub hint: String,
    /// True if `hint` advises a member to rejoin. It is known only where the concern was computed.
    #[serde(skip)]
    pub advises_rejoin: bool,
}

impl Concern {
    /// Creates a health warning from its machine-readable code, its description and advice for the operator.
    /// `stops` is true if the problem prevents transactions from becoming final.
    pub fn new(code: &str, stops: bool, sentence: String, hint: impl Into<String>) -> Self {
        Self { code: code.to_owned(), stops, sentence, hint: hint.into(), advises_rejoin: false }
    }
}

/// The size of the mempool.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MempoolSummary {
    /// How many transactions are pending.
    pub transactions: u64,
    /// The total size of the pending transactions, in bytes.
    pub bytes: u64,
}

/// The status of the node's built-in miner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MiningView {
    /// True if the miner is currently running.
    pub enabled: bool,
    /// How many threads mine.
    pub threads: u32,
    /// The total hashes per second of all threads.
    pub hash_rate: u64,
    /// The hashes per second of each thread.
    pub hash_rates: Vec<u64>,
    /// Expected hashes for a block at the current target, as a decimal string.
    #[serde(with = "text")]
    pub difficulty: U256,
    /// The name of the SHA-256 implementation (kernel) that the miner uses.
    pub kernel: String,
    /// The account that gets the rewards.
    #[serde(with = "text::checksummed")]
    pub reward_to: Address,
    /// Blocks found since the node started.
    pub blocks_found: u64,
}

/// The progress of a node that is catching up with its peers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncView {
    /// The best height that peers announced.
    pub target_height: Height,
    /// The height that the node has reached.
    pub current_height: Height,
    /// A description of what the sync is waiting for.
    pub waiting_for: String,
}

/// The result of `synod_fees`: the current base fee and a suggested priority fee.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeesView {
    /// The base fee of the newest block, in wei per unit of gas.
    #[serde(with = "text")]
    pub base_fee: u128,
    /// The base fee that the next block would have if it were built now.
    #[serde(with = "text")]
    pub next_base_fee: u128,
    /// A priority fee (tip) that should get a transaction included soon, in wei per unit of gas.
    #[serde(with = "text")]
    pub suggested_tip: u128,
    /// The gas usage per second of chain time at which the base fee stays constant.
    pub gas_target_per_second: u64,
    /// The EVM fork of the next block, which determines the gas cost of call data and code.
    pub fork: synod_types::ForkName,
    /// The highest gas limit of one transaction, if the network has a cap below that of a block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transaction_gas: Option<synod_types::Gas>,
    /// The chain height at which the fees were read.
    pub height: Height,
}
