//! Estimates the memory that decoded blocks, transactions and receipts use, for the limits of caches.

use synod_types::{B256, Block, Log, Receipt, Transaction};

/// The memory that an allocation needs in addition to its content.
const ALLOCATION_OVERHEAD_BYTES: usize = 48;

pub(crate) fn block_bytes(block: &Block) -> usize {
    let spare_capacity = block.transactions.capacity() - block.transactions.len();
    size_of::<Block>()
        + size_of::<Transaction>() * spare_capacity
        + block.transactions.iter().map(transaction_bytes).sum::<usize>()
}

/// Estimates a transaction's memory use. An Ethereum transaction holds both its raw bytes and its decoded fields.
pub(crate) fn transaction_bytes(transaction: &Transaction) -> usize {
    size_of::<Transaction>() + 2 * (transaction.encoded_length() + ALLOCATION_OVERHEAD_BYTES)
}

pub(crate) fn receipt_bytes(receipt: &Receipt) -> usize {
    let log_bytes = |log: &Log| {
        size_of::<B256>() * log.topics.capacity() + log.data.len() + 2 * ALLOCATION_OVERHEAD_BYTES
    };
    size_of::<Receipt>()
        + receipt.output.len()
        + 2 * ALLOCATION_OVERHEAD_BYTES
        + size_of::<Log>() * receipt.logs.capacity()
        + receipt.logs.iter().map(log_bytes).sum::<usize>()
}
