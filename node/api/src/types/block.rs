//! RPC types for block references, block summaries and full blocks.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use synod_types::{
    Address, B256, Block, BlockHash, Bloom, Gas, Height, Position, TransactionId, U256, UnixMillis,
};

use super::text;
use super::transaction::TransactionView;

/// Identifies a block in a request: `synod_block("latest")`, `synod_block(17)`, `synod_block("0x…")`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlockReference {
    /// The block at the chain tip.
    Latest,
    /// The newest block that is unlikely to be reverted: the block with 6 confirmations under proof of work,
    /// or the newest final block under a committee.
    Safe,
    /// The highest settled block: final under a committee, or deeply confirmed under proof of work.
    Settled,
    /// The genesis block.
    Genesis,
    /// The block at this height on the best chain.
    Height(Height),
    /// The block with this hash, on any branch that the node stores.
    Hash(BlockHash),
}

impl fmt::Display for BlockReference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Latest => formatter.write_str("latest"),
            Self::Safe => formatter.write_str("safe"),
            Self::Settled => formatter.write_str("settled"),
            Self::Genesis => formatter.write_str("genesis"),
            Self::Height(height) => height.fmt(formatter),
            Self::Hash(hash) => hash.fmt(formatter),
        }
    }
}

/// The error for a string that is not a valid block reference.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "a block is named by latest, safe, settled, genesis, its height, or 0x and the 64 hex digits of its hash"
)]
pub struct BlockReferenceError;

impl FromStr for BlockReference {
    type Err = BlockReferenceError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "latest" => Ok(Self::Latest),
            "safe" => Ok(Self::Safe),
            "settled" | "finalized" => Ok(Self::Settled),
            "genesis" => Ok(Self::Genesis),
            _ => match text.strip_prefix("0x") {
                Some(digits) if digits.len() == 64 => {
                    text.parse().map(Self::Hash).map_err(|_| BlockReferenceError)
                }
                Some(_) => Err(BlockReferenceError),
                None => {
                    if !text.bytes().all(|byte| byte.is_ascii_digit()) {
                        return Err(BlockReferenceError);
                    }
                    text.parse().map(|height| Self::Height(Height(height))).map_err(|_| BlockReferenceError)
                }
            },
        }
    }
}

impl Serialize for BlockReference {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Height(height) => serializer.serialize_u64(height.0),
            other => serializer.collect_str(other),
        }
    }
}

impl<'de> Deserialize<'de> for BlockReference {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Either {
            Number(u64),
            Text(String),
        }
        match Either::deserialize(deserializer).map_err(|_| serde::de::Error::custom(BlockReferenceError))? {
            Either::Number(height) => Ok(Self::Height(Height(height))),
            Either::Text(text) => text.parse().map_err(serde::de::Error::custom),
        }
    }
}

/// A short summary of a block, for use in lists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockSummary {
    /// The block's hash.
    #[serde(with = "text")]
    pub hash: BlockHash,
    /// The block's height.
    pub height: Height,
    /// The hash of the parent block.
    #[serde(with = "text")]
    pub parent: BlockHash,
    /// The block's timestamp, in milliseconds since the Unix epoch.
    pub time: UnixMillis,
    /// The number of transactions in the block.
    pub transactions: u32,
    /// The total gas that the block's transactions used.
    pub gas_used: Gas,
    /// The account that received the block's tips and reward.
    #[serde(with = "text::checksummed")]
    pub fee_recipient: Address,
}

/// The result of `synod_active_blocks`: the newest blocks that have transactions. The blocks between them are
/// empty.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActiveBlocks {
    /// The blocks, newest first.
    pub blocks: Vec<BlockSummary>,
    /// The parameter `below` for the next page, or `null` if the node has no older block with transactions.
    pub next_below: Option<Height>,
    /// The chain height at which the page was read.
    pub height: Height,
    /// The lowest block that the node stores. Nothing is known about earlier blocks.
    pub oldest_height: Height,
}

/// The decoded fields of the 80-byte block header.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeaderView {
    /// The header's version.
    pub version: u32,
    /// The hash of the parent block.
    #[serde(with = "text")]
    pub parent: BlockHash,
    /// The SHA-256 hash of the block's commitment, which holds the roots and the other block fields.
    pub commitment: B256,
    /// The block's timestamp, in whole seconds since the Unix epoch.
    pub time: u32,
    /// The proof-of-work target in compact form.
    pub bits: u32,
    /// The proof-of-work nonce.
    pub nonce: u32,
    /// The 80 bytes of the header, as `0x`-prefixed hex.
    pub raw: String,
}

/// The block fields that do not fit in the 80-byte header, such as the Merkle roots and the gas figures. The
/// header contains their hash.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitmentView {
    /// The version of the block format.
    pub format: u32,
    /// The consensus sequence number at which the block's transactions were decided.
    pub position: Position,
    /// The millisecond part of the block's timestamp. The header holds the whole seconds.
    pub millis: u16,
    /// The Merkle root of the encoded transactions.
    pub transactions_root: B256,
    /// Root of the state after the block.
    pub state_root: B256,
    /// The Merkle root of the encoded receipts.
    pub receipts_root: B256,
    /// The Bloom filter of the block's event logs.
    pub logs_bloom: Bloom,
    /// Gas used by all transactions.
    pub gas_used: Gas,
    /// The block's gas limit.
    pub gas_limit: Gas,
    /// The base fee: the wei burnt for each unit of gas.
    #[serde(with = "text")]
    pub base_fee: u128,
    /// The account that proposed the block.
    #[serde(with = "text::checksummed")]
    pub proposer: Address,
    /// The account that received the block's tips and reward.
    #[serde(with = "text::checksummed")]
    pub fee_recipient: Address,
    /// The hash of the next epoch's committee (validator set). It is zero unless this block is the last of
    /// its epoch.
    pub next_committee: B256,
    /// A second proof-of-work nonce, which extends the search space of the header's nonce.
    #[serde(with = "text")]
    pub extra_nonce: u64,
}

/// A block's transactions, either as ids or in full.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum BlockTransactions {
    /// Only the transaction ids, returned for `full: false`.
    #[serde(with = "text::list")]
    Ids(Vec<TransactionId>),
    /// The full transactions, returned for `full: true`.
    Full(Vec<TransactionView>),
}

/// The result of `synod_block`: a block with its header, commitment and transactions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockView {
    /// The block's hash.
    #[serde(with = "text")]
    pub hash: BlockHash,
    /// The block's height.
    pub height: Height,
    /// The block's timestamp, in milliseconds since the Unix epoch.
    pub time: UnixMillis,
    /// The 80-byte header, from which the block's hash is computed.
    pub header: HeaderView,
    /// The block fields that the header includes only by hash, such as the Merkle roots and the gas figures.
    pub commitment: CommitmentView,
    /// The transactions, in order.
    pub transactions: BlockTransactions,
    /// The size of the block's canonical encoding, in bytes.
    pub size: u32,
    /// The number of confirmations: 1 for the chain tip, and 0 for a block that is not on the best chain.
    pub depth: u64,
    /// True if the block is final or, under proof of work, deeply confirmed. Under proof of work a settled
    /// block can still be reverted (rule POW-14).
    pub settled: bool,
    /// The cumulative work of the chain up to and including this block, as `0x`-prefixed hex.
    pub work: U256,
    /// The block reward that the fee recipient received in addition to the tips, in wei.
    #[serde(with = "text")]
    pub reward: U256,
}

impl BlockView {
    /// Creates a view of `block`. Fields that cannot be derived from the block alone are zero.
    #[doc(hidden)]
    pub fn new(block: &Block, full: bool, genesis: B256) -> Self {
        let ids = block.transactions.iter().map(|transaction| transaction.id(genesis));
        let transactions = if full {
            let views = block
                .transactions
                .iter()
                .zip(ids)
                .map(|(transaction, id)| TransactionView::new(transaction, id, transaction.sender()));
            BlockTransactions::Full(views.collect())
        } else {
            BlockTransactions::Ids(ids.collect())
        };
        Self {
            hash: block.hash(),
            height: block.height(),
            time: block.time(),
            header: HeaderView {
                version: block.header.version,
                parent: block.header.parent,
                commitment: block.header.commitment,
                time: block.header.time,
                bits: block.header.bits,
                nonce: block.header.nonce,
                raw: alloy_primitives::hex::encode_prefixed(block.header.to_bytes()),
            },
            commitment: commitment(block),
            transactions,
            size: u32::try_from(block.to_bytes().len()).unwrap_or(u32::MAX),
            depth: 0,
            settled: false,
            work: U256::ZERO,
            reward: U256::ZERO,
        }
    }
}

fn commitment(block: &Block) -> CommitmentView {
    let commitment = &block.commitment;
    CommitmentView {
        format: commitment.format,
        position: commitment.position,
        millis: commitment.millis,
        transactions_root: commitment.transactions_root,
        state_root: commitment.state_root,
        receipts_root: commitment.receipts_root,
        logs_bloom: commitment.logs_bloom,
        gas_used: commitment.gas_used,
        gas_limit: commitment.gas_limit,
        base_fee: commitment.base_fee,
        proposer: commitment.proposer,
        fee_recipient: commitment.fee_recipient,
        next_committee: commitment.next_committee,
        extra_nonce: commitment.extra_nonce,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_reference_is_parsed_from_a_tag_height_or_hash() {
        let hash = BlockHash(B256::repeat_byte(7));
        for (json, reference) in [
            ("\"latest\"".to_owned(), BlockReference::Latest),
            ("17".to_owned(), BlockReference::Height(Height(17))),
            ("\"17\"".to_owned(), BlockReference::Height(Height(17))),
            (format!("\"{hash}\""), BlockReference::Hash(hash)),
        ] {
            assert_eq!(serde_json::from_str::<BlockReference>(&json).unwrap(), reference, "{json}");
        }
        for json in ["\"\"", "\"0x12\"", "-1", "null", "\"+5\"", "1e3", "\"tip\"", "[]"] {
            assert!(serde_json::from_str::<BlockReference>(json).is_err(), "{json}");
        }
    }

    #[test]
    fn block_references_round_trip() {
        for reference in [BlockReference::Settled, BlockReference::Height(Height(3)), BlockReference::Genesis]
        {
            let json = serde_json::to_string(&reference).unwrap();
            assert_eq!(serde_json::from_str::<BlockReference>(&json).unwrap(), reference);
            assert_eq!(reference.to_string().parse(), Ok(reference));
        }
    }
}
