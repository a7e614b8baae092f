//! The status of a node, and its fees.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::genesis::Ordering;
use synod_types::{Address, B256, Height, U256, UnixMillis};

use super::block::BlockSummary;
use super::peer::{LinkView, ReachView};
use super::reorganisation::ReorganisationView;
use super::text;
use crate::diagnosis::{PeerFacts, of_isolation};

/// `synod_status`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusView {
    /// The software's version.
    pub version: String,
    /// The commit that the software was built from, if it is known.
    #[serde(default)]
    pub commit: Option<String>,
    /// The name that the operator gave the node.
    pub name: String,
    /// The chain's id.
    pub chain_id: u64,
    /// The network's name: the genesis hash.
    pub genesis_hash: B256,
    /// The ordering in force: `"pow"`, `"pbft"`, `"paxos"`, `"zab"`, `"fast-paxos"`, `"bpcon"`, `"epaxos"`.
    pub ordering: String,
    /// The ordering's own figures as texts by name: under PBFT the view, its primary and what is certified; under Zab
    /// the epoch, zxid and phase.
    #[serde(default)]
    pub facts: BTreeMap<String, String>,
    /// The event that ordering waits for.
    #[serde(default)]
    pub waits_for: String,
    /// Whether the genesis says that this is a test network.
    pub testnet: bool,
    /// The node's libp2p peer id.
    pub peer_id: String,
    /// The tip.
    pub head: BlockSummary,
    /// The height at depth 6.
    pub safe_height: Height,
    /// The highest settled height. Under a committee it is certified and final. Under proof of work it is at the depth
    /// that the genesis sets, and can still be reversed.
    pub settled_height: Height,
    /// How often settled blocks were reversed since the node started (POW-14).
    #[serde(default)]
    pub settled_reversals: u64,
    /// This node has only the blocks above this height: 0, that of the snapshot that it started from, or the last one
    /// that it has pruned.
    #[serde(default)]
    pub base_height: Height,
    /// The lowest height whose state it has; `null` from an earlier release, which has only the last few hundred.
    #[serde(default)]
    pub state_height: Option<Height>,
    /// The height of the newest snapshot that it offers to others.
    #[serde(default)]
    pub snapshot_height: Option<Height>,
    /// The tip's base fee, wei for each gas.
    #[serde(with = "text")]
    pub base_fee: u128,
    /// Work of the best chain, `0x` hex.
    pub work: U256,
    /// How many peers are connected.
    pub peers: u32,
    /// How many peers its settings name.
    #[serde(default)]
    pub configured_peers: u32,
    /// Whether the node has no peer although it has had peers or has configured ones. See [`StatusView::isolation`].
    #[serde(default)]
    pub isolated: bool,
    /// The reorganisations of the last day that dropped this node's blocks, settled blocks or transactions, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reorganisations: Vec<ReorganisationView>,
    /// Whether it and its peers can reach each other. Earlier releases leave it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reach: Option<ReachView>,
    /// The pending transactions.
    pub mempool: MempoolSummary,
    /// `null` when the node does not mine.
    pub mining: Option<MiningView>,
    /// `null` when the node is not behind.
    pub syncing: Option<SyncView>,
    /// When the node started.
    pub started_at: UnixMillis,
    /// Whether it is ready for transactions.
    pub ready: bool,
    /// Why it is not ready.
    #[serde(default)]
    pub reason: Option<String>,
    /// Problems, present or soon to come, the worst first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub concerns: Vec<Concern>,
    /// The peers that are connected or should be, and how their links behaved lately.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkView>,
    /// The node's clock when it answered; 0 from older nodes.
    #[serde(default)]
    pub clock: UnixMillis,
    /// Whether the node admits only callers with a token.
    #[serde(default)]
    pub tokens: bool,
    /// The time of a test network. Other networks and earlier releases leave it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test_time: Option<TestTimeView>,
}

/// How `synod testnet time` has moved a network's time. The node's `clock` includes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TestTimeView {
    /// How far the network is ahead of the real time, in milliseconds.
    pub ahead_ms: u64,
    /// The network's time right after its last move; 0 if there was none.
    pub moved_to: UnixMillis,
}

impl StatusView {
    /// The name of the fact behind [`StatusView::serves_chain`].
    #[doc(hidden)]
    pub const SERVES_CHAIN: &str = "serves_chain";

    /// False while the node repairs its block log or waits for disk space. The heights are only lower bounds then.
    pub fn serves_chain(&self) -> bool {
        self.facts.get(Self::SERVES_CHAIN).is_none_or(|serves| serves != "false")
    }

    /// The name of the fact that is present when `p2p.solo` declares the node deliberately alone.
    #[doc(hidden)]
    pub const SOLO: &str = "solo";

    /// The warning of an isolated node. Releases up to 0.4.0 report no isolation, so it is also derived from their counts
    /// of peers.
    pub fn isolation(&self) -> Option<Concern> {
        of_isolation(&PeerFacts {
            connected: self.peers,
            configured: self.configured_peers,
            has_had_peers: self.isolated,
            is_solo: self.facts.contains_key(Self::SOLO),
            is_mined: self.ordering == Ordering::Pow.name(),
        })
    }

    /// How far a test network's time was moved forward, in milliseconds.
    pub fn ahead_ms(&self) -> u64 {
        self.test_time.map_or(0, |time| time.ahead_ms)
    }

    /// The version with the commit, if that is known: `0.3.0+728a9f0`.
    pub fn full_version(&self) -> String {
        synod_types::version::with_commit(&self.version, self.commit.as_deref())
    }
}

/// A problem of a node or its committee that an operator should know about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Concern {
    /// The stable name for programs.
    pub code: String,
    /// Whether no payment becomes final here until this is fixed.
    pub stops: bool,
    /// The problem, in one sentence.
    pub sentence: String,
    /// The way to fix it.
    pub hint: String,
}

impl Concern {
    /// A concern with its stable code, its sentence and its hint.
    pub fn new(code: &str, stops: bool, sentence: String, hint: impl Into<String>) -> Self {
        Self { code: code.to_owned(), stops, sentence, hint: hint.into() }
    }
}

/// The size of the pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MempoolSummary {
    /// How many transactions are pending.
    pub transactions: u64,
    /// Their bytes.
    pub bytes: u64,
}

/// The node's own miner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MiningView {
    /// Whether it is mining now.
    pub enabled: bool,
    /// How many threads mine.
    pub threads: u32,
    /// Hashes a second, of all threads.
    pub hash_rate: u64,
    /// Hashes a second of each thread.
    #[serde(default)]
    pub hash_rates: Vec<u64>,
    /// Expected hashes for a block at the current target, as a decimal string.
    #[serde(with = "text")]
    pub difficulty: U256,
    /// The hashing kernel.
    pub kernel: String,
    /// The account that gets the rewards.
    #[serde(with = "text::checksummed")]
    pub reward_to: Address,
    /// Blocks found since the node started.
    pub blocks_found: u64,
}

/// The progress of a node that catches up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncView {
    /// The best height that peers announced.
    pub target_height: Height,
    /// The height reached.
    pub current_height: Height,
    /// The event that it waits for, in one sentence.
    pub waiting_for: String,
}

/// `synod_fees`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeesView {
    /// The tip's base fee, wei for each gas.
    #[serde(with = "text")]
    pub base_fee: u128,
    /// The base fee of a block on the tip at this moment.
    #[serde(with = "text")]
    pub next_base_fee: u128,
    /// A tip that gets into a block soon, wei for each gas.
    #[serde(with = "text")]
    pub suggested_tip: u128,
    /// The gas for each second of chain time at which the base fee stays the same.
    pub gas_target_per_second: u64,
    /// The next block's fork, which sets the gas of data and of code.
    #[serde(default)]
    pub fork: synod_types::ForkName,
    /// The highest gas limit of one transaction, if the network has a cap below that of a block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transaction_gas: Option<synod_types::Gas>,
    /// The height at which this was read.
    pub height: Height,
}
