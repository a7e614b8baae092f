//! The JSON representation of receipts and logs in the Ethereum RPC.

use alloy_primitives::{Address, B256, Bloom, Bytes, U64, U128};
use serde::{Serialize, Serializer};
use synod_api::types::LogItem;
use synod_ledger::logs::FoundLog;
use synod_types::receipt::logs_bloom;
use synod_types::{Block, BlockHash, Height, Log, Receipt, TransactionId};

use super::transaction::Style;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct LogAnswer {
    address: Address,
    topics: Vec<B256>,
    data: Bytes,
    block_hash: B256,
    block_number: U64,
    block_timestamp: U64,
    transaction_hash: TransactionId,
    transaction_index: U64,
    log_index: U64,
    removed: bool,
}

impl LogAnswer {
    /// Marks the log as removed, because its block has left the chain.
    pub(super) fn into_removed(self) -> Self {
        Self { removed: true, ..self }
    }

    /// Returns true if the log belongs to the block with this hash.
    pub(super) fn is_in_block(&self, block: B256) -> bool {
        self.block_hash == block
    }

    /// Returns the approximate size of the log in memory, in bytes.
    pub(super) fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.data.len()
    }
}

impl From<LogItem> for LogAnswer {
    fn from(item: LogItem) -> Self {
        Self {
            address: item.log.address,
            topics: item.log.topics,
            data: item.log.data,
            block_hash: item.block_hash.0,
            block_number: U64::from(item.height.0),
            block_timestamp: U64::from(item.time.seconds()),
            transaction_hash: item.transaction,
            transaction_index: U64::from(item.transaction_index),
            log_index: U64::from(item.index),
            removed: false,
        }
    }
}

impl From<&FoundLog> for LogAnswer {
    fn from(found: &FoundLog) -> Self {
        Self {
            address: found.log.address,
            topics: found.log.topics.clone(),
            data: found.log.data.clone(),
            block_hash: found.block_hash.0,
            block_number: U64::from(found.place.height.0),
            block_timestamp: U64::from(found.time.seconds()),
            transaction_hash: found.transaction,
            transaction_index: U64::from(found.transaction_index),
            log_index: U64::from(found.place.index),
            removed: false,
        }
    }
}

/// A receipt's event logs. Each log is expanded to its larger RPC form only during serialisation, so that a
/// receipt that exceeds the response limit fails before all its logs are expanded.
#[derive(Debug, PartialEq, Eq)]
struct Logs {
    /// A template from which each of the receipt's logs is built. It holds the block and transaction fields
    /// that all the logs share, and the index of the first log.
    first: LogAnswer,
    logs: Vec<Log>,
}

impl Logs {
    fn iter(&self) -> impl Iterator<Item = LogAnswer> {
        self.logs.iter().cloned().enumerate().map(|(index, Log { address, topics, data })| {
            let log_index = self.first.log_index + U64::from(index);
            LogAnswer { address, topics, data, log_index, ..self.first }
        })
    }
}

impl Serialize for Logs {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ReceiptAnswer {
    r#type: U64,
    transaction_hash: TransactionId,
    transaction_index: U64,
    block_hash: B256,
    block_number: U64,
    from: Address,
    to: Option<Address>,
    cumulative_gas_used: U64,
    gas_used: U64,
    effective_gas_price: U128,
    contract_address: Option<Address>,
    logs: Logs,
    logs_bloom: Bloom,
    status: U64,
    /// The revert data, as in Besu's receipts.
    #[serde(skip_serializing_if = "Option::is_none")]
    revert_reason: Option<Bytes>,
}

impl ReceiptAnswer {
    /// Returns the height of the receipt's block.
    pub(super) fn height(&self) -> Height {
        Height(self.block_number.to())
    }
}

/// Converts all receipts of a block to the Ethereum RPC format, in order. `hash` is the block's hash, or
/// `None` for the pending block, whose receipts get a zero block hash.
pub(super) fn of_block(
    block: &Block,
    hash: Option<BlockHash>,
    receipts: &[Receipt],
    style: Style,
) -> Vec<ReceiptAnswer> {
    index_receipts(receipts)
        .filter_map(|indexed| receipt_object(block, hash.unwrap_or_default(), indexed, style))
        .collect()
}

/// Returns the receipt of a block's transaction at `index`, in the Ethereum RPC format.
pub(super) fn of_transaction(
    block: &Block,
    receipts: &[Receipt],
    index: u32,
    style: Style,
) -> Option<ReceiptAnswer> {
    receipt_object(block, block.hash(), index_receipts(receipts).nth(index as usize)?, style)
}

/// A receipt with its index, and the gas used and logs emitted before it in its block.
struct IndexedReceipt<'a> {
    receipt: &'a Receipt,
    index: u32,
    gas_before: u64,
    logs_before: u32,
}

fn index_receipts(receipts: &[Receipt]) -> impl Iterator<Item = IndexedReceipt<'_>> {
    let mut gas_before = 0;
    let mut logs_before = 0;
    (0..).zip(receipts).map(move |(index, receipt)| {
        let indexed = IndexedReceipt { receipt, index, gas_before, logs_before };
        gas_before += indexed.receipt.gas_used.0;
        logs_before += indexed.receipt.logs.len() as u32;
        indexed
    })
}

fn receipt_object(
    block: &Block,
    block_hash: BlockHash,
    indexed: IndexedReceipt<'_>,
    style: Style,
) -> Option<ReceiptAnswer> {
    let IndexedReceipt { receipt, index, gas_before, logs_before } = indexed;
    let transaction = block.transactions.get(index as usize)?;
    let first = LogAnswer {
        address: Address::ZERO,
        topics: Vec::new(),
        data: Bytes::new(),
        block_hash: block_hash.0,
        block_number: U64::from(block.height().0),
        block_timestamp: U64::from(block.time().seconds()),
        transaction_hash: receipt.transaction,
        transaction_index: U64::from(index),
        log_index: U64::from(logs_before),
        removed: false,
    };
    Some(ReceiptAnswer {
        r#type: style.type_of(transaction),
        transaction_hash: receipt.transaction,
        transaction_index: U64::from(index),
        block_hash: block_hash.0,
        block_number: U64::from(block.height().0),
        from: transaction.sender(),
        to: transaction.body().to,
        cumulative_gas_used: U64::from(gas_before + receipt.gas_used.0),
        gas_used: U64::from(receipt.gas_used.0),
        effective_gas_price: U128::from(receipt.effective_fee),
        contract_address: receipt.created,
        logs_bloom: logs_bloom(std::slice::from_ref(receipt)),
        logs: Logs { first, logs: receipt.logs.clone() },
        status: U64::from(u8::from(receipt.succeeded)),
        revert_reason: (!receipt.succeeded && !receipt.output.is_empty()).then(|| receipt.output.clone()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_pool::fixture::{CHAIN, Terms, signed};
    use synod_types::{Commitment, Gas, Header};

    const STYLE: Style = Style { chain: CHAIN, native_as_type_2: false };

    /// A block whose transactions used 21,000, 21,001 and 21,002 gas and emitted no event, one, and two.
    fn block() -> (Block, Vec<Receipt>) {
        let transactions = (0..3).map(|nonce| signed(&Terms { nonce, ..Terms::default() })).collect();
        let commitment = Commitment {
            format: 1,
            height: Height(5),
            gas_used: Gas(63_003),
            gas_limit: Gas(100_000),
            base_fee: 1,
            ..Commitment::default()
        };
        let parent = BlockHash::default();
        let header =
            Header { version: 1, parent, commitment: commitment.digest(), time: 5, bits: 0, nonce: 0 };
        let log = Log { address: Address::ZERO, topics: Vec::new(), data: Bytes::new() };
        let receipt = |index: u8| Receipt {
            transaction: TransactionId(B256::with_last_byte(index)),
            succeeded: true,
            gas_used: Gas(21_000 + u64::from(index)),
            effective_fee: 1,
            created: None,
            output: Bytes::new(),
            logs: vec![log.clone(); usize::from(index)],
        };
        (Block { header, commitment, transactions }, [0, 1, 2].map(receipt).to_vec())
    }

    #[test]
    fn cumulative_gas_and_log_indexes_count_from_the_start_of_the_block() {
        let (block, receipts) = block();
        let all = of_block(&block, Some(block.hash()), &receipts, STYLE);
        let gas: Vec<u64> = all.iter().map(|receipt| receipt.cumulative_gas_used.to()).collect();
        assert_eq!(gas, [21_000, 42_001, 63_003]);
        let logs = all.iter().flat_map(|receipt| receipt.logs.iter());
        let numbers: Vec<(u64, u64)> =
            logs.map(|log| (log.transaction_index.to(), log.log_index.to())).collect();
        assert_eq!(numbers, [(1, 0), (2, 1), (2, 2)]);
        for (index, receipt) in (0..).zip(&all) {
            assert_eq!(of_transaction(&block, &receipts, index, STYLE).as_ref(), Some(receipt));
        }
        assert_eq!(of_transaction(&block, &receipts, 3, STYLE), None);
    }
}
