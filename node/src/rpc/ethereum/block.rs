//! The JSON representation of a block in the Ethereum RPC.
//!
//! The roots are not derived with Ethereum's trie. As a special case, an empty block shows Ethereum's
//! empty-trie hash as its `transactionsRoot` and `receiptsRoot`.

use alloy_primitives::{Address, B64, B256, Bloom, Bytes, U64, U128, U256, b256};
use serde::Serialize;
use synod_consensus_core::pow::Target;
use synod_ledger::execution::contract::prev_randao;
use synod_ledger::simulated_blocks::SimulatedBlock;
use synod_types::{Block, BlockHash, TransactionId};

use super::transaction::{Style, TransactionAnswer};

/// The hash of an empty list of uncles.
const NO_UNCLES: B256 = b256!("1dcc4de8dec75d7aab85b567b6ccd41ad312451b948a7413f0a142fd40d49347");
/// The root of Ethereum's empty trie. The go-ethereum client rejects an empty block that has any other
/// transactions root.
const EMPTY_ROOT: B256 = b256!("56e81f171bcc55a6ff8345e692c0f86e5b48e01b996cadc001622fb5e363b421");

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct BlockAnswer {
    /// The block's hash, or `None` for the pending block.
    hash: Option<B256>,
    parent_hash: B256,
    sha3_uncles: B256,
    miner: Address,
    state_root: B256,
    transactions_root: B256,
    receipts_root: B256,
    logs_bloom: Bloom,
    difficulty: U256,
    number: U64,
    gas_limit: U64,
    gas_used: U64,
    timestamp: U64,
    extra_data: Bytes,
    mix_hash: B256,
    nonce: Option<B64>,
    base_fee_per_gas: U128,
    size: U64,
    #[serde(skip_serializing_if = "Option::is_none")]
    transactions: Option<Transactions>,
    uncles: Vec<B256>,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(super) enum Transactions {
    Hashes(Vec<TransactionId>),
    Whole(Vec<TransactionAnswer>),
}

impl BlockAnswer {
    /// Converts a block to the Ethereum RPC format, with either its full transactions or their hashes. `hash`
    /// is `None` for the pending block.
    pub(super) fn new(block: &Block, hash: Option<BlockHash>, full: bool, style: Style) -> Self {
        let transactions = if full {
            Transactions::Whole(
                (0..).map_while(|index| TransactionAnswer::in_block(block, hash, index, style)).collect(),
            )
        } else {
            Transactions::Hashes(
                block.transactions.iter().map(|transaction| transaction.id(style.chain.genesis)).collect(),
            )
        };
        let head = Self::header_only(block);
        Self {
            hash: hash.map(|hash| hash.0),
            nonce: hash.and(head.nonce),
            transactions: Some(transactions),
            ..head
        }
    }

    /// Converts a block that `eth_simulateV1` produced to the Ethereum RPC format. The simulation computes no
    /// Merkle roots, so they are zero. An empty block gets Ethereum's empty-trie root for its transactions
    /// and receipts.
    pub(super) fn simulated(simulated: &SimulatedBlock, transactions: Transactions) -> Self {
        let SimulatedBlock { block, hash, parent, calls } = simulated;
        let root = if calls.is_empty() { EMPTY_ROOT } else { B256::ZERO };
        Self {
            hash: Some(*hash),
            parent_hash: *parent,
            sha3_uncles: NO_UNCLES,
            miner: block.coinbase,
            state_root: B256::ZERO,
            transactions_root: root,
            receipts_root: root,
            logs_bloom: alloy_primitives::logs_bloom(calls.iter().flat_map(|call| &call.execution.logs)),
            difficulty: U256::ZERO,
            number: U64::from(block.number),
            gas_limit: U64::from(block.gas_limit),
            gas_used: U64::from(calls.iter().map(|call| call.execution.gas_used).sum::<u64>()),
            timestamp: U64::from(block.time_seconds),
            extra_data: Bytes::new(),
            mix_hash: block.prev_randao,
            nonce: Some(B64::ZERO),
            base_fee_per_gas: block.base_fee.saturating_to(),
            size: U64::ZERO,
            transactions: Some(transactions),
            uncles: Vec::new(),
        }
    }

    /// Converts a block to the Ethereum RPC format without its transactions, as sent to `newHeads`
    /// subscribers.
    pub(super) fn header_only(block: &Block) -> Self {
        let bound = &block.commitment;
        let root = |root| if block.transactions.is_empty() { EMPTY_ROOT } else { root };
        let work = Target::from_compact(block.header.bits).map_or(U256::ZERO, |target| target.work().0);
        Self {
            hash: Some(block.hash().0),
            parent_hash: block.header.parent.0,
            sha3_uncles: NO_UNCLES,
            miner: bound.fee_recipient,
            state_root: bound.state_root,
            transactions_root: root(bound.transactions_root),
            receipts_root: root(bound.receipts_root),
            logs_bloom: bound.logs_bloom,
            difficulty: work,
            number: U64::from(block.height().0),
            gas_limit: U64::from(bound.gas_limit.0),
            gas_used: U64::from(bound.gas_used.0),
            timestamp: U64::from(block.time().seconds()),
            extra_data: Bytes::new(),
            mix_hash: prev_randao(&block.header.parent),
            nonce: Some(B64::from(u64::from(block.header.nonce).to_be_bytes())),
            base_fee_per_gas: U128::from(bound.base_fee),
            size: U64::from(block.encoded_length()),
            transactions: None,
            uncles: Vec::new(),
        }
    }
}
