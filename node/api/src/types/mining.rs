//! RPC types for external miners: block templates and submitted solutions.

use serde::{Deserialize, Serialize};
use synod_types::{Address, B256, BlockHash, Bytes, Height, U256};

use super::text;

/// The result of `synod_template`: a block template to mine.
///
/// The miner proceeds as follows:
///
/// 1. Write the extra nonce, big-endian, over the last eight bytes of `commitment`.
/// 2. Put the SHA-256 hash of the result at bytes 36 to 68 of `header`.
/// 3. Put the time in seconds at bytes 68 to 72, and the nonce at bytes 76 to 80, both little-endian.
/// 4. Search for a header whose SHA-256d hash, read as a little-endian number, is at most `target`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TemplateView {
    /// The template's id, which must be submitted with a solution.
    pub template_id: String,
    /// The height of the next block.
    pub height: Height,
    /// The hash of the parent block.
    #[serde(with = "text")]
    pub parent: BlockHash,
    /// The proof-of-work target in Bitcoin's compact form.
    pub bits: u32,
    /// The proof-of-work target as a 256-bit number, in `0x`-prefixed hex.
    pub target: B256,
    /// The encoded block fields whose hash goes into the header (the commitment). The last eight bytes are an
    /// extra nonce that the miner may vary.
    pub commitment: Bytes,
    /// The 80-byte header, with both the nonce and the extra nonce set to 0.
    pub header: Bytes,
    /// The earliest time, in seconds since the Unix epoch, that the header may carry.
    pub min_time: u32,
    /// The latest header time that other nodes currently accept, in seconds since the Unix epoch.
    pub max_time: u32,
    /// The time at which the miner should request a new template, in milliseconds since the Unix epoch.
    pub expires_at: u64,
    /// How many transactions the block would hold.
    pub transactions: u32,
    /// The block's reward and tips, in wei.
    #[serde(with = "text")]
    pub pays: U256,
    /// The account that receives the block's reward and tips.
    #[serde(with = "text::checksummed")]
    pub reward_to: Address,
}

/// The outcome of submitting a proof-of-work solution.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SolveOutcome {
    /// The block is on the node's chain.
    Accepted,
    /// The template is unknown or builds on an earlier tip, or the chain rejected the block.
    Stale,
    /// This solution was submitted before.
    Duplicate,
    /// The header's hash is above the target, or its time out of bounds.
    Wrong,
}

/// The result of `synod_solve`, which submits a proof-of-work solution.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SolveView {
    /// Whether the solution was accepted.
    pub outcome: SolveOutcome,
    /// The block's hash, unless the template is unknown.
    #[serde(with = "text::option")]
    pub block_hash: Option<BlockHash>,
    /// The block's height, unless the template is unknown.
    pub height: Option<Height>,
    /// An explanation, if the solution was not accepted.
    pub reason: Option<String>,
}
