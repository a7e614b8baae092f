//! RPC types for transactions, their receipts and their status.

use serde::{Deserialize, Serialize};
use synod_types::claim::NAME_USED_REASON;
use synod_types::receipt::revert_data;
use synod_types::{
    Address, B256, BlockHash, Bytes, Gas, Height, Log, PublicKey, Receipt, Transaction, TransactionId, U256,
    UnixMillis,
};

use super::contract::revert_reason;
use super::text;

/// An entry of an access list (EIP-2930).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessView {
    /// The address of the accessed account.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The accessed storage slots of the account.
    pub slots: Vec<B256>,
}

/// The decoded fields of a transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionView {
    /// The transaction's id.
    #[serde(with = "text")]
    pub id: TransactionId,
    /// The transaction's format: `"native"` or `"ethereum"`.
    pub kind: String,
    /// The sender's address.
    #[serde(with = "text::checksummed")]
    pub sender: Address,
    /// The signer's public key. `null` for an Ethereum transaction, which does not contain the key.
    pub public_key: Option<PublicKey>,
    /// The nonce: the number of earlier transactions from the sender.
    #[serde(with = "text::exact")]
    pub nonce: u64,
    /// The maximum fee per unit of gas, including the tip, in wei.
    #[serde(with = "text")]
    pub max_fee: u128,
    /// The maximum priority fee (tip) per unit of gas, in wei.
    #[serde(with = "text")]
    pub max_tip: u128,
    /// The maximum gas that the transaction may use.
    #[serde(with = "text::exact")]
    pub gas_limit: u64,
    /// The recipient's address, or `null` for a contract creation.
    #[serde(with = "text::checksummed::option")]
    pub to: Option<Address>,
    /// The amount in wei.
    #[serde(with = "text")]
    pub value: U256,
    /// The call data, or the init code of a contract creation.
    pub data: Bytes,
    /// The transaction's access list (EIP-2930).
    pub access_list: Vec<AccessView>,
    /// The last height at which the transaction may be included.
    #[serde(with = "text::exact::option")]
    pub valid_until: Option<u64>,
    /// The canonical encoding of the signed transaction, which `synod_submit` accepts.
    pub raw: Bytes,
}

impl TransactionView {
    /// Creates the view of a transaction whose id and sender are already known.
    pub fn new(transaction: &Transaction, id: TransactionId, sender: Address) -> Self {
        let body = transaction.body();
        let access = |item: &synod_types::transaction::AccessListItem| AccessView {
            address: item.address,
            slots: item.slots.clone(),
        };
        Self {
            id,
            kind: transaction.kind().to_owned(),
            sender,
            public_key: transaction.public_key(),
            nonce: body.nonce,
            max_fee: body.max_fee,
            max_tip: body.max_tip,
            gas_limit: body.gas_limit.0,
            to: body.to,
            value: body.value,
            data: body.data.clone(),
            access_list: body.access_list.iter().map(access).collect(),
            valid_until: body.valid_until.map(|height| height.0),
            raw: transaction.to_bytes().into(),
        }
    }
}

/// An event of a contract.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogView {
    /// The address of the contract that emitted the event.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The event's indexed topics, at most four.
    pub topics: Vec<B256>,
    /// The event's non-indexed data.
    pub data: Bytes,
}

impl From<&Log> for LogView {
    fn from(log: &Log) -> Self {
        Self { address: log.address, topics: log.topics.clone(), data: log.data.clone() }
    }
}

/// The outcome of a transaction in its block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceiptView {
    /// True if the transaction succeeded. A failed transaction still pays for its gas.
    pub succeeded: bool,
    /// The gas that the transaction used.
    pub gas_used: Gas,
    /// Wei paid for each unit of gas, base fee and tip together.
    #[serde(with = "text")]
    pub effective_fee: u128,
    /// The whole fee, in wei: gas used times the effective fee.
    #[serde(with = "text")]
    pub fee: U256,
    /// The address of the contract that the transaction created.
    #[serde(with = "text::checksummed::option")]
    pub created: Option<Address>,
    /// Up to 1 KiB of the return data or revert data.
    pub output: Bytes,
    /// The failure reason decoded from the revert data, if any. `synod_trace` gives more detail.
    #[serde(default)]
    pub reason: Option<String>,
    /// The events that the transaction emitted.
    pub logs: Vec<LogView>,
}

impl ReceiptView {
    /// Returns true if the transaction failed with `name_used`, as [`Receipt::is_name_used`] defines it.
    pub fn is_name_used(&self) -> bool {
        !self.succeeded && self.output == revert_data(NAME_USED_REASON)
    }
}

impl From<&Receipt> for ReceiptView {
    fn from(receipt: &Receipt) -> Self {
        Self {
            succeeded: receipt.succeeded,
            gas_used: receipt.gas_used,
            effective_fee: receipt.effective_fee,
            fee: U256::from(receipt.gas_used.0).saturating_mul(U256::from(receipt.effective_fee)),
            created: receipt.created,
            output: receipt.output.clone(),
            reason: if receipt.succeeded { None } else { revert_reason(&receipt.output) },
            logs: receipt.logs.iter().map(LogView::from).collect(),
        }
    }
}

/// The status of a transaction on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TransactionStatus {
    /// The transaction is in this node's mempool.
    Pending,
    /// The transaction is in a block of the best chain. The block is not necessarily final.
    Included,
    /// This node has never seen the transaction, has dropped it from the mempool, or no longer indexes the
    /// block that contains it.
    Unknown,
}

/// The result of `synod_transaction`: a transaction's status as of `tip_height`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionStatusView {
    /// The requested transaction id.
    #[serde(with = "text")]
    pub id: TransactionId,
    /// Whether the transaction is pending, included or unknown.
    pub status: TransactionStatus,
    /// The transaction, when it is known.
    pub transaction: Option<TransactionView>,
    /// The transaction's receipt, if the transaction is included.
    pub receipt: Option<ReceiptView>,
    /// The hash of the transaction's block.
    #[serde(with = "text::option")]
    pub block_hash: Option<BlockHash>,
    /// The height of the transaction's block.
    pub height: Option<Height>,
    /// The timestamp of the transaction's block.
    pub block_time: Option<UnixMillis>,
    /// The transaction's zero-based index in its block.
    pub index: Option<u32>,
    /// The number of confirmations, which is 1 if the transaction is in the newest block.
    pub depth: Option<u64>,
    /// The total work of the blocks after the transaction's block, as `0x`-prefixed hex (rule POW-12).
    #[serde(default)]
    pub work_on_top: Option<U256>,
    /// True if the transaction's block is final or, under proof of work, at the settlement depth that the
    /// genesis sets. Under proof of work the block can still be reverted.
    pub settled: bool,
    /// The reason why a pending transaction is not in a block yet.
    pub reason: Option<String>,
    /// For an unknown transaction, the id of its replacement with the same sender and nonce, if the node
    /// remembers one. At most one of the two transactions can be in the chain.
    #[serde(default, with = "text::option")]
    pub replaced_by: Option<TransactionId>,
    /// The height of the chain tip at which the status was read.
    pub tip_height: Height,
}
