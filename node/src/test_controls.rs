//! The two operations with which the gateway of `synod testnet up --test-controls` steers a node: setting its clock,
//! and making it propose given blocks.
//!
//! Neither operation bypasses consensus or removes anything. The committee votes on a given block as on any other.
//! A node accepts the operations only if it belongs to a test network with a committee, listens on loopback alone,
//! and has found [`SECRET_FILE`] in its data directory at startup. Each request must present that secret.

use serde::{Deserialize, Serialize};
use synod_api::types::{ErrorCode, Refusal};
use synod_types::codec::TRANSACTION_LIMIT;
use synod_types::ethereum::EthereumTransaction;
use synod_types::transaction::TransactionError;
use synod_types::{Bytes, Height, UnixMillis};

/// The name of the file in the data directory that holds the secret, as 0x and 64 hex digits.
pub const SECRET_FILE: &str = "test-controls.secret";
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
    /// The signed Ethereum transactions of the first block. The other blocks are empty.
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

/// Decodes a transaction for a given block, and recovers its sender.
///
/// # Errors
/// Fails if the transaction is too large or malformed.
pub fn decode_transaction(raw: Bytes) -> Result<EthereumTransaction, Refusal> {
    if raw.len() > TRANSACTION_LIMIT {
        let message = format!("oversized data: a transaction is at most {TRANSACTION_LIMIT} bytes");
        return Err(Refusal::new(ErrorCode::TooLarge, message));
    }
    EthereumTransaction::from_raw(raw).map_err(|error| Refusal::from(&TransactionError::from(error)))
}

/// Returns the error of a node that does not accept the operations.
pub(crate) fn unavailable_error() -> Refusal {
    Refusal::new(ErrorCode::Unavailable, "this node has no test controls")
        .hint("only the nodes of `synod testnet up --test-controls` have them")
}
