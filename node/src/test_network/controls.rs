//! The operations with which the gateway of `synod testnet up --test-controls` steers a node: setting its clock,
//! checking a transaction, and making it propose given blocks.
//!
//! No operation bypasses consensus or removes anything. The committee votes on a given block as on any other.
//! A node accepts the operations only if it belongs to a test network with a committee, listens on loopback alone,
//! and has found [`SECRET_FILE`] in its data directory at startup. Each request must present that secret.

use serde::{Deserialize, Serialize};
use synod_api::types::{ApiError, ErrorCode, FeesView, text};
use synod_types::{B256, Block, Bytes, Gas, Height, Transaction, UnixMillis};

/// The name of the file in the data directory that holds the secret, as 0x and 64 hex digits.
pub const SECRET_FILE: &str = "test-controls.secret";
/// The path of the file with a running gateway's URL, relative to the test network's directory.
pub const GATEWAY_URL_FILE: &str = "gateway/url";
/// The maximum number of blocks in one request.
pub const MAX_BLOCKS: u64 = 500;
/// The latest time of a block or a clock, in seconds. A header stores its time in 32 bits.
pub const LATEST_SECONDS: u64 = u32::MAX as u64;

/// An operation that needs the secret.
#[derive(Debug, Clone)]
pub enum Operation {
    /// Puts the node's clock at least this many milliseconds ahead of the machine's clock.
    SetClock {
        /// The offset from the machine's clock.
        ahead_ms: u64,
    },
    /// Checks a transaction as the mempool would, without adding it. Without a transaction, only the secret is checked.
    Check(Option<Box<Transaction>>),
    /// Makes the node propose these blocks, instead of the transactions in its mempool.
    Propose(GivenBlocks),
}

/// Consecutive blocks for a member to propose. They replace the blocks of an earlier request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GivenBlocks {
    /// The height of the first block. A height that another block has taken is skipped.
    pub height: Height,
    /// The number of blocks.
    pub count: u64,
    /// The time of the first block.
    pub time: UnixMillis,
    /// The time between two blocks.
    pub interval_ms: u64,
    /// The transactions of the first block, encoded as for `synod_submit`. The other blocks are empty.
    pub transactions: Vec<Bytes>,
    /// True if another member has received the same blocks. A standby member responds at once. It ignores the blocks
    /// under EPaxos, where each member would otherwise add its own copy.
    pub standby: bool,
}

impl GivenBlocks {
    /// Returns the height of the last block.
    pub fn last_height(&self) -> Height {
        Height(self.height.0.saturating_add(self.count.saturating_sub(1)))
    }

    /// Returns the time of the block at `height`.
    pub fn time_at(&self, height: Height) -> UnixMillis {
        let earlier_blocks = height.0.saturating_sub(self.height.0);
        UnixMillis(self.time.0.saturating_add(self.interval_ms.saturating_mul(earlier_blocks)))
    }
}

/// A block without its transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// The block's height.
    pub height: Height,
    /// The block's hash, in the byte order of the Ethereum methods.
    pub hash: B256,
    /// The block's time.
    pub time: UnixMillis,
    /// The block's base fee, in wei per unit of gas.
    #[serde(with = "text")]
    pub base_fee: u128,
    /// The highest sum of the gas limits of the block's transactions.
    pub gas_limit: Gas,
}

impl From<&Block> for Head {
    fn from(block: &Block) -> Self {
        Self {
            height: block.height(),
            hash: block.hash().0,
            time: block.time(),
            base_fee: block.commitment.base_fee,
            gas_limit: block.commitment.gas_limit,
        }
    }
}

/// The result of `synod_test_check`: what the next transaction builds on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainState {
    /// The latest block.
    pub head: Head,
    /// The current fees.
    pub fees: FeesView,
    /// The next nonce of the requested account, without pending transactions.
    pub nonce: u64,
}

/// The result of `synod_test_propose`: the final block at the last given height. Another proposal may have taken that height.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DecidedBlock {
    /// The block itself.
    pub head: Head,
    /// The id of each transaction, and whether it has succeeded.
    pub outcomes: Vec<(B256, bool)>,
}

/// Returns the error of a node that does not accept the operations.
pub(crate) fn unavailable_error() -> ApiError {
    ApiError::new(ErrorCode::Unavailable, "this node has no test controls")
        .hint("only the nodes of `synod testnet up --test-controls` have them")
}
