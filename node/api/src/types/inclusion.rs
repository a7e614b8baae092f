//! Proofs that transactions are in a block.

use serde::{Deserialize, Serialize};
use synod_types::proof::list;
use synod_types::{B256, Block, Bytes, Receipt, codec};

/// `synod_inclusion`: transactions of one block and their receipts, with a proof. All bytes are canonical.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InclusionView {
    /// The block's 80-byte header.
    pub header: Bytes,
    /// Its commitment, which has the roots of both lists.
    pub commitment: Bytes,
    /// How many transactions the block has.
    pub count: u32,
    /// The places of the proven ones, in increasing order.
    pub indexes: Vec<u32>,
    /// The transactions at these places.
    pub transactions: Vec<Bytes>,
    /// The other hashes on their way to the root: level by level from the leaves, and from left to right.
    pub transactions_proof: Vec<B256>,
    /// Their receipts.
    pub receipts: Vec<Bytes>,
    /// The other hashes on the receipts' way to their root.
    pub receipts_proof: Vec<B256>,
    /// The certificate of this block or of a later one; `null` if there is none yet, and under proof of work.
    pub certificate: Option<Bytes>,
}

impl InclusionView {
    /// The proof for those of `indexes` that the block has.
    #[doc(hidden)]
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
