//! Defines receipts, which record the results of executed transactions.
//!
//! A receipt records that the EVM halted, but not why. `synod_trace` finds the cause by executing the
//! transaction again, unless the block's state is pruned. A contract creation's return data is omitted,
//! because it is the deployed code.

use alloy_primitives::{Address, B256, Bloom, BloomInput, Bytes};
use serde::{Deserialize, Serialize};

use crate::codec::fixed;
use crate::number::Gas;
use crate::transaction::TransactionId;

/// An event that a contract emitted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Log {
    /// The address of the contract that emitted the event.
    #[serde(with = "fixed")]
    pub address: Address,
    /// The event's indexed topics, at most four.
    #[serde(with = "fixed::list")]
    pub topics: Vec<B256>,
    /// The event's non-indexed data.
    pub data: Bytes,
}

/// The result of one transaction. Its canonical bytes are a leaf of the block's receipts root.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The transaction's id.
    pub transaction: TransactionId,
    /// True if the transaction succeeded. A failed transaction still pays for its gas.
    pub succeeded: bool,
    /// Gas used by this transaction.
    pub gas_used: Gas,
    /// The effective gas price (base fee plus tip), in wei per gas.
    pub effective_fee: u128,
    /// The address of the contract that the transaction created, if any.
    #[serde(with = "fixed::option")]
    pub created: Option<Address>,
    /// The transaction's return or revert data, truncated to 1 KiB.
    pub output: Bytes,
    /// The events that the transaction emitted. A failed transaction has no events.
    pub logs: Vec<Log>,
}

/// Returns the bloom filter of the addresses and topics in the receipts' logs.
pub fn logs_bloom(receipts: &[Receipt]) -> Bloom {
    let mut bloom = Bloom::ZERO;
    for log in receipts.iter().flat_map(|receipt| &receipt.logs) {
        bloom.accrue(BloomInput::Raw(log.address.as_slice()));
        for topic in &log.topics {
            bloom.accrue(BloomInput::Raw(topic.as_slice()));
        }
    }
    bloom
}
