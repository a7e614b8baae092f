//! RPC types for the search for the transactions that have used an account's nonces.

use serde::{Deserialize, Serialize};
use synod_types::{Height, TransactionId};

use super::text;

/// The result of `synod_nonce_uses`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NonceUsesPage {
    /// The nonces whose transactions were found, in ascending order.
    pub items: Vec<NonceUse>,
    /// The cursor with which the same request continues, or `null` if the search is complete.
    pub next_cursor: Option<String>,
    /// The height of the last block that was searched.
    pub height: Height,
    /// The height above which the node has all blocks.
    pub base_height: Height,
}

impl NonceUsesPage {
    /// The maximum number of nonces in one request.
    pub const MAX_NONCES: usize = 5_000;
}

/// A nonce of an account, and the executed transaction that has used it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NonceUse {
    /// The nonce.
    #[serde(with = "text::exact")]
    pub nonce: u64,
    /// The transaction's id.
    #[serde(with = "text")]
    pub id: TransactionId,
    /// The height of the transaction's block.
    pub height: Height,
    /// The transaction's index in its block.
    pub index: u32,
    /// True if an EIP-7702 authorisation in the transaction has used the nonce. The transaction itself then has
    /// another nonce, and may have another sender.
    pub is_authorization: bool,
}
