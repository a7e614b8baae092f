//! The RPC type for Merkle proofs that transactions are included in a block.

use serde::{Deserialize, Serialize};
use synod_types::proof::list;
use synod_types::{B256, Block, Bytes, Receipt, codec};

/// The result of `synod_inclusion`: transactions of one block and their receipts, with Merkle proofs. All
/// byte fields use the canonical encoding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InclusionView {
    /// The block's 80-byte header.
    pub header: Bytes,
    /// The block's encoded commitment: the record that holds the transactions root and the receipts root, and
    /// whose hash is in the header.
    pub commitment: Bytes,
    /// How many transactions the block has.
    pub count: u32,
    /// The indexes of the proven transactions in the block, in increasing order.
    pub indexes: Vec<u32>,
    /// The encoded transactions at `indexes`.
    pub transactions: Vec<Bytes>,
    /// The sibling hashes on the paths from the transactions to their Merkle root, level by level from the
    /// leaves, and from left to right.
    pub transactions_proof: Vec<B256>,
    /// The encoded receipts of the proven transactions.
    pub receipts: Vec<Bytes>,
    /// The sibling hashes on the paths from the receipts to their Merkle root.
    pub receipts_proof: Vec<B256>,
    /// The finality certificate of this block or of a descendant. `null` if there is none yet, or under proof
    /// of work.
    pub certificate: Option<Bytes>,
}

impl InclusionView {
    /// Builds the inclusion proof for the transactions at `indexes`. Indexes that are out of range are
    /// ignored.
    pub fn new(
        block: &Block,
        receipts: &[Receipt],
        mut indexes: Vec<u32>,
        certificate: Option<Bytes>,
    ) -> Self {
        indexes.retain(|index| (*index as usize) < block.transactions.len().min(receipts.len()));
        indexes.sort_unstable();
        indexes.dedup();
        Self {
            header: block.header.to_bytes().into(),
            commitment: codec::encode(&block.commitment).into(),
            count: u32::try_from(block.transactions.len()).unwrap_or(u32::MAX),
            transactions: encoded(&block.transactions, &indexes),
            transactions_proof: list::prove(&block.transactions, &indexes),
            receipts: encoded(receipts, &indexes),
            receipts_proof: list::prove(receipts, &indexes),
            indexes,
            certificate,
        }
    }
}

fn encoded<T: Serialize>(values: &[T], indexes: &[u32]) -> Vec<Bytes> {
    indexes.iter().map(|index| codec::encode(&values[*index as usize]).into()).collect()
}
