//! A block, as Ethereum's tools read it.

use alloy_primitives::{Address, B64, B256, Bloom, Bytes, U64, U128, U256, b256};
use serde::Serialize;
use synod_consensus_core::pow::Target;
use synod_ledger::execution::contract::prev_randao;
use synod_types::transaction::Chain;
use synod_types::{Block, TransactionId, UnixMillis};

use super::transaction::TransactionAnswer;

/// The hash of a list without uncles.
const NO_UNCLES: B256 = b256!("1dcc4de8dec75d7aab85b567b6ccd41ad312451b948a7413f0a142fd40d49347");
/// The root of Ethereum's empty trie. Go's client refuses a block without transactions that has another one.
const EMPTY_ROOT: B256 = b256!("56e81f171bcc55a6ff8345e692c0f86e5b48e01b996cadc001622fb5e363b421");

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct BlockAnswer {
    /// The next block has none yet.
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
enum Transactions {
    Hashes(Vec<TransactionId>),
    Whole(Vec<TransactionAnswer>),
}

impl BlockAnswer {
    /// A block with its transactions, whole or by their hashes.
    pub(super) fn new(block: &Block, full: bool, chain: Chain) -> Self {
        let transactions = if full {
            Transactions::Whole(
                (0..).map_while(|index| TransactionAnswer::in_block(block, index, chain)).collect(),
            )
        } else {
            Transactions::Hashes(block.transactions.iter().map(|one| one.id(chain.genesis)).collect())
        };
        Self { transactions: Some(transactions), ..Self::head(block) }
    }

    /// The next block as far as it is known: empty, on top of `head`.
    pub(super) fn next(head: &Block, base_fee: u128, now: UnixMillis) -> Self {
        Self {
            hash: None,
            parent_hash: head.hash().0,
            transactions_root: EMPTY_ROOT,
            receipts_root: EMPTY_ROOT,
            logs_bloom: Bloom::ZERO,
            number: U64::from(head.height().0.saturating_add(1)),
            gas_used: U64::ZERO,
            timestamp: U64::from(now.max(head.time()).seconds()),
            mix_hash: prev_randao(&head.hash()),
            nonce: None,
            base_fee_per_gas: U128::from(base_fee),
            size: U64::ZERO,
            transactions: Some(Transactions::Hashes(Vec::new())),
            ..Self::head(head)
        }
    }

    /// A block without its transactions, as subscribers get new heads.
    pub(super) fn head(block: &Block) -> Self {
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
            size: U64::from(block.to_bytes().len()),
            transactions: None,
            uncles: Vec::new(),
        }
    }
}
