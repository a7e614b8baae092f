//! Defines receipts, which record the results of executed transactions.
//!
//! A receipt records that the EVM halted, but not why. `synod_trace` finds the cause by executing the
//! transaction again, unless the block's state is pruned. A contract creation's return data is omitted,
//! because it is the deployed code.

use alloy_primitives::{Address, B256, Bloom, BloomInput, Bytes};
use serde::{Deserialize, Serialize};

use crate::claim::NAME_USED_REASON;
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

impl Receipt {
    /// Returns true if the transaction failed because its [payment name](crate::claim) had succeeded before.
    ///
    /// Under the rule `payment_names`, no contract can cause this result. Without the rule, a contract can imitate it.
    pub fn is_name_used(&self) -> bool {
        !self.succeeded && self.output == revert_data(NAME_USED_REASON)
    }
}

/// Encodes the ledger's own reason for a failure as a Solidity `Error(string)` revert, which all tools can show.
#[doc(hidden)]
pub fn revert_data(reason: &str) -> Bytes {
    const ERROR: [u8; 4] = [0x08, 0xc3, 0x79, 0xa0];
    let word = |number: usize| B256::left_padding_from(&number.to_be_bytes()).0;
    let padding = vec![0; reason.len().next_multiple_of(32) - reason.len()];
    [&ERROR[..], &word(32), &word(reason.len()), reason.as_bytes(), &padding].concat().into()
}

/// Returns the bloom filter of the addresses and topics in the receipts' logs.
pub fn logs_bloom(receipts: &[Receipt]) -> Bloom {
    let mut bloom = Bloom::ZERO;
    // Most events repeat a contract, a signature or a sender. Remembering the newest value for each last byte spares
    // their hashes.
    let mut newest: [&[u8]; 256] = [&[]; 256];
    for log in receipts.iter().flat_map(|receipt| &receipt.logs) {
        for value in log.topics.iter().map(B256::as_slice).chain([log.address.as_slice()]) {
            let remembered = &mut newest[usize::from(value[value.len() - 1])];
            if *remembered != value {
                *remembered = value;
                bloom.accrue(BloomInput::Raw(value));
            }
        }
    }
    bloom
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bloom_has_every_value_even_if_values_repeat_or_end_alike() {
        let log = |number: u8| Log {
            address: Address::left_padding_from(&[number % 3, 7]),
            topics: vec![B256::with_last_byte(7), B256::left_padding_from(&[number, number % 2])],
            data: Bytes::new(),
        };
        let receipt = Receipt {
            transaction: TransactionId::default(),
            succeeded: true,
            gas_used: Gas(0),
            effective_fee: 0,
            created: None,
            output: Bytes::new(),
            logs: (0..20).map(log).collect(),
        };
        let mut expected = Bloom::ZERO;
        for log in &receipt.logs {
            expected.accrue_raw_log(log.address, &log.topics);
        }
        assert_eq!(logs_bloom(&[receipt]), expected);
    }
}
