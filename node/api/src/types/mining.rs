//! Templates for outside miners, and their solutions.

use serde::{Deserialize, Serialize};
use synod_types::{Address, B256, BlockHash, Bytes, Height, U256};

use super::text;

/// `synod_template`: work for a miner.
///
/// The miner writes its extra nonce, big-endian, over the last eight bytes of `commitment`, puts the
/// SHA-256 of the result at bytes 36 to 68 of `header`, its time in seconds at 68 to 72 and its nonce at 76
/// to 80 (both little-endian), and looks for SHA-256d of the header, read as a little-endian number, not
/// above `target`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TemplateView {
    /// The template's id, which a solution must name.
    pub template_id: String,
    /// The height of the next block.
    pub height: Height,
    /// The block below.
    #[serde(with = "text")]
    pub parent: BlockHash,
    /// The target in compact form.
    pub bits: u32,
    /// The target as a number, `0x` hex.
    pub target: B256,
    /// The commitment's canonical bytes; its last eight are the extra nonce.
    pub commitment: Bytes,
    /// The 80-byte header with extra nonce and nonce 0.
    pub header: Bytes,
    /// The earliest time, in seconds since the Unix epoch, that the header may carry.
    pub min_time: u32,
    /// The latest time, in seconds, that other nodes accept now.
    pub max_time: u32,
    /// The time to ask for a new template, in milliseconds since the Unix epoch.
    pub expires_at: u64,
    /// How many transactions the block would hold.
    pub transactions: u32,
    /// The block's reward and tips, in wei.
    #[serde(with = "text")]
    pub pays: U256,
    /// The account that it pays.
    #[serde(with = "text::checksummed")]
    pub reward_to: Address,
}

/// The outcome of a solution.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SolveOutcome {
    /// The block is on the node's chain.
    Accepted,
    /// The template is of an older tip or unknown, or the chain did not take the block.
    Stale,
    /// This solution was submitted before.
    Duplicate,
    /// The header's hash is above the target, or its time out of bounds.
    Wrong,
}

/// `synod_solve`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SolveView {
    /// The outcome.
    pub outcome: SolveOutcome,
    /// The block's hash, unless the template is unknown.
    #[serde(with = "text::option")]
    pub block_hash: Option<BlockHash>,
    /// The block's height, unless the template is unknown.
    pub height: Option<Height>,
    /// One sentence when it was not accepted.
    pub reason: Option<String>,
}
