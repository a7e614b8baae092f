//! RPC types for submitting transactions and inspecting the mempool.

use serde::{Deserialize, Serialize};
use synod_types::{Address, Height, TransactionId, U256};

use super::text;

/// The status of a submitted transaction that the node accepted (rule RPC-4).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SubmitOutcome {
    /// The transaction was added to the mempool, or was already there.
    Pending,
    /// The transaction is already in a block of the best chain. The block is not necessarily final.
    Included,
}

/// The result of `synod_submit`. Submitting the same transaction again returns its current status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubmitView {
    /// The transaction's id.
    #[serde(with = "text")]
    pub id: TransactionId,
    /// Whether the transaction is pending or already in a block.
    pub outcome: SubmitOutcome,
    /// The height of the transaction's block, if the transaction is included.
    pub height: Option<Height>,
    /// The number of confirmations, if the transaction is included. A transaction in the newest block has 1.
    pub depth: Option<u64>,
    /// The pending transaction with the same sender and nonce that this transaction replaced.
    #[serde(default, with = "text::option")]
    pub replaced: Option<TransactionId>,
    /// The reason why the transaction cannot be included in the next block yet.
    #[serde(default)]
    pub reason: Option<String>,
}

/// A pending transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolEntry {
    /// The transaction's id.
    #[serde(with = "text")]
    pub id: TransactionId,
    /// The sender's address.
    #[serde(with = "text::checksummed")]
    pub sender: Address,
    /// The transaction's nonce.
    #[serde(with = "text::exact")]
    pub nonce: u64,
    /// The recipient's address, or `null` for a contract creation.
    #[serde(with = "text::checksummed::option")]
    pub to: Option<Address>,
    /// The amount in wei.
    #[serde(with = "text")]
    pub value: U256,
    /// The maximum fee per unit of gas, in wei.
    #[serde(with = "text")]
    pub max_fee: u128,
    /// The maximum priority fee (tip) per unit of gas, in wei.
    #[serde(with = "text")]
    pub max_tip: u128,
    /// The transaction's gas limit.
    #[serde(with = "text::exact")]
    pub gas_limit: u64,
    /// The size of the transaction's canonical encoding, in bytes.
    pub size: u32,
    /// The time since the transaction entered the mempool, in milliseconds.
    pub waiting_ms: u64,
    /// True if a client submitted the transaction directly to this node.
    pub local: bool,
    /// The reason why the transaction cannot be included in the next block yet.
    pub reason: Option<String>,
}

/// The result of `synod_pool`: mempool statistics and up to 1,000 pending transactions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolView {
    /// The total number of transactions in the mempool.
    pub transactions: u64,
    /// The total size of the transactions in the mempool, in bytes.
    pub bytes: u64,
    /// The mempool's capacity, in bytes.
    pub bytes_limit: u64,
    /// How many senders have pending transactions.
    pub senders: u64,
    /// The lowest fee per unit of gas, in wei, that the full mempool accepts. 0 while the mempool has free
    /// space.
    #[serde(with = "text")]
    pub fee_to_enter: u128,
    /// The pending transactions, ordered by sender and nonce.
    pub entries: Vec<PoolEntry>,
    /// True if more transactions are pending than `entries` lists.
    pub truncated: bool,
}
