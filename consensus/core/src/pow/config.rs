//! Defines the proof-of-work rules that all nodes of a network share ([`Rules`]), and the limits that each
//! node chooses ([`Limits`]).
//!
//! # Pauses (POW-15)
//!
//! With `pow.forgive_pauses`, the difficulty rule counts at most one half-life between two blocks, or 20
//! intervals if that is longer. With the default rules and unchanged hash power, which normally finds 120
//! blocks an hour, any long pause halves the difficulty, and the first hour has 190 blocks. Without the rule,
//! a pause of 9 hours lowers the difficulty to 1/500 (1,080 blocks in the first hour), and a week or a year
//! to the minimum of 1/1,024 (19,827 and 21,557 blocks). The `pow_15` tests calculate these figures.
//!
//! The rule has two limits:
//!
//! - A miner who backdates blocks can spread the pause over many short gaps, and so still collect its
//!   rewards. That gains no more than on a network without the rule. Nodes cannot reject a block for being
//!   old, because a new node receives only old blocks.
//! - After a very large miner has left, the difficulty halves at most once with each block, so it recovers
//!   more slowly.

use synod_types::Header;
use synod_types::genesis::ProofOfWork;

use super::asert::Asert;
use synod_types::mutant;

use super::compact::{CompactError, Target};
use super::header::HashedHeader;
use super::header::HeaderError;

/// The proof-of-work configuration of one node.
#[derive(Debug, Clone)]
pub struct Config {
    /// The consensus rules, which are identical on all nodes of the network.
    pub rules: Rules,
    /// This node's size limits and timeouts.
    pub limits: Limits,
    /// True if this node assembles block templates, either for its own miner or for external miners.
    pub mines: bool,
}

/// The proof-of-work consensus rules of a network.
#[derive(Debug, Clone)]
pub struct Rules {
    /// The header of the genesis block, which needs no proof of work.
    pub genesis: HashedHeader,
    /// The difficulty rule.
    pub asert: Asert,
    /// The maximum number of seconds by which a header's timestamp may be ahead of the local clock.
    pub future_limit_seconds: u32,
    /// The depth at which a block is reported as settled (sufficiently confirmed).
    pub settled_depth: u64,
    /// True if a block's timestamp must be at least its parent's timestamp.
    pub monotonic_time: bool,
    /// The maximum number of seconds between two blocks that the difficulty rule counts, or `None` on a network
    /// that forgives no pauses (POW-15).
    pub counted_gap_seconds: Option<u32>,
}

/// The facts about a block that the rules need in order to check or build its child.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Parent {
    /// The block's height.
    pub height: u64,
    /// The block's timestamp, in seconds.
    pub time: u32,
    /// The median timestamp of the last eleven blocks up to this block.
    pub median_time: u32,
    /// The sum of [`Rules::forgiven_seconds`] over this block and its ancestors.
    pub forgiven_seconds: u32,
}

/// The reason why a genesis has invalid proof-of-work parameters.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RulesError {
    /// `pow.limit_bits` is not a valid compact target.
    #[error("genesis.json: pow.limit_bits: {0}")]
    Limit(CompactError),
    /// `pow.bits` is not a valid compact target, or is easier than the limit.
    #[error("genesis.json: pow.bits: {0}")]
    Bits(CompactError),
}

impl Rules {
    /// Builds the rules from the genesis parameters and the genesis block's header.
    ///
    /// # Errors
    /// Returns a [`RulesError`] that names the invalid field.
    pub fn new(parameters: &ProofOfWork, genesis: &Header) -> Result<Self, RulesError> {
        let limit = Target::from_compact(parameters.limit_bits).map_err(RulesError::Limit)?;
        let anchor = Target::from_compact_within(parameters.bits, limit).map_err(RulesError::Bits)?;
        Ok(Self {
            genesis: HashedHeader::new(*genesis),
            asert: Asert {
                anchor_height: 0,
                anchor_parent_time: i64::from(genesis.time) - i64::from(parameters.spacing_seconds),
                anchor_target: anchor,
                spacing: parameters.spacing_seconds,
                half_life: parameters.half_life_seconds,
                limit,
            },
            future_limit_seconds: parameters.future_limit_seconds,
            settled_depth: parameters.settled_depth,
            monotonic_time: parameters.monotonic_time,
            counted_gap_seconds: parameters.counted_gap_seconds(),
        })
    }

    /// Returns the part of the gap between a block and its parent that the difficulty rule does not count.
    pub fn forgiven_seconds(&self, parent_time: u32, time: u32) -> u32 {
        forgiven_seconds(self.counted_gap_seconds, parent_time, time)
    }

    /// Returns the target for a child of `parent`.
    ///
    /// Forgiven time only ever lowers the target. No choice of timestamps therefore makes a block cheaper than
    /// on a network that forgives nothing.
    pub fn next_target(&self, parent: &Parent) -> Target {
        self.asert.next_target(parent.height, parent.time.saturating_sub(parent.forgiven_seconds))
    }

    /// Checks that a header has the required difficulty and a valid timestamp.
    ///
    /// # Errors
    /// Returns the rule that the header violates.
    pub fn check_header(&self, header: &Header, parent: &Parent) -> Result<(), HeaderError> {
        let Parent { time, median_time: median, .. } = *parent;
        let expected = self.next_target(parent).to_compact();
        // The proof of work is checked only against the header's own target. Without this comparison, a miner
        // could choose an easier one.
        if header.bits != expected {
            return Err(HeaderError::WrongBits { found: header.bits, expected });
        }
        let lowest = if mutant!("pow-3-median-off-by-one") { median } else { median.saturating_add(1) };
        if header.time < lowest {
            return Err(HeaderError::TooOld { time: header.time, median });
        }
        if self.monotonic_time && header.time < time && !mutant!("pow-3-time-goes-back") {
            return Err(HeaderError::BeforeParent { time: header.time, parent: time });
        }
        Ok(())
    }

    /// Returns the highest (easiest) target that the network allows.
    pub fn limit(&self) -> Target {
        self.asert.limit
    }
}

/// Implements [`Rules::forgiven_seconds`] for the given [`Rules::counted_gap_seconds`].
pub(super) fn forgiven_seconds(counted_gap_seconds: Option<u32>, parent_time: u32, time: u32) -> u32 {
    match counted_gap_seconds {
        Some(counted) if !mutant!("pow-15-pause-repaid") => {
            time.saturating_sub(parent_time).saturating_sub(counted)
        }
        _ => 0,
    }
}

/// The size limits and timeouts of a proof-of-work node. They may differ between nodes, and bound every queue
/// and map that the protocol keeps in memory (A7).
#[derive(Debug, Clone)]
pub struct Limits {
    /// The maximum number of headers in one response.
    pub headers_per_message: usize,
    /// The maximum total number of side-branch headers. Beyond this limit, the branches with the least work
    /// are dropped.
    pub side_headers: usize,
    /// The maximum number of consecutive headers accepted from one peer whose branches have no more total
    /// work than the local tip. The limit prevents flooding with cheap headers (POW-5).
    pub side_headers_per_peer: usize,
    /// The maximum total number of orphan headers, whose parents are unknown (POW-8).
    pub orphans: usize,
    /// The maximum number of orphan headers from one peer.
    pub orphans_per_peer: usize,
    /// The maximum total size of the block bodies held in memory, in bytes.
    pub body_bytes: usize,
    /// The size in bytes of the largest block that is announced in full. Larger blocks are announced by
    /// header, and peers fetch the body.
    pub inline_body_bytes: usize,
    /// The maximum number of missing bodies that are requested at once.
    pub requests: usize,
    /// The maximum number of outstanding body requests to one peer. A slow peer gets fewer.
    pub requests_per_peer: usize,
    /// The maximum number of blocks passed to the ledger whose results are outstanding.
    pub appends_in_flight: usize,
    /// The maximum number of peers whose state is tracked.
    pub peers: usize,
    /// The maximum number of invalid block hashes that are remembered (POW-7).
    pub invalid_blocks: usize,
    /// The time in milliseconds after which a request without a response may also be sent to another peer.
    pub request_timeout_ms: u64,
    /// The time in milliseconds after which a peer's requests are given up if nothing of a response arrives.
    /// The timeout is multiplied by the number of peers that are sending long messages.
    pub stall_timeout_ms: u64,
    /// The interval in milliseconds at which peers are polled for their tips, to recover from lost
    /// announcements (GEN-8).
    pub tip_interval_ms: u64,
    /// The interval in milliseconds at which the block template is rebuilt with a new timestamp and new
    /// transactions.
    pub template_interval_ms: u64,
    /// The minimum time between two block templates in milliseconds, however often the mempool changes.
    pub template_pause_ms: u64,
    /// The number of recent best-chain blocks that are kept with their full metadata. Older blocks are kept
    /// as bare headers.
    pub recent_blocks: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            headers_per_message: 2_000,
            side_headers: 20_000,
            side_headers_per_peer: 6_000,
            orphans: 128,
            orphans_per_peer: 16,
            body_bytes: 64 * 1024 * 1024,
            inline_body_bytes: 256 * 1024,
            requests: 32,
            requests_per_peer: 16,
            appends_in_flight: 16,
            peers: 256,
            invalid_blocks: 1_024,
            request_timeout_ms: 2_000,
            stall_timeout_ms: 30_000,
            tip_interval_ms: 5_000,
            template_interval_ms: 3_000,
            template_pause_ms: 250,
            recent_blocks: 2_048,
        }
    }
}
