//! Verifies hash-based proofs, which needs neither a node nor a committee.

use std::fmt::Display;

use serde::{Deserialize, Serialize};
use synod_api::types::{InclusionView, ProofView};
use synod_consensus_core::committee::Certificate;
use synod_types::block::HEADER_LENGTH;
use synod_types::codec::{self, BLOCK_LIMIT};
use synod_types::proof::account::{AccountProof, AccountProofError};
use synod_types::proof::list;
use synod_types::proof::path::Proof;
use synod_types::{BlockHash, Bytes, Commitment, Header, Height, Receipt, Transaction};

/// The contents of the file that `synod chain proof --payment` writes.
#[derive(Debug, Serialize, Deserialize)]
pub struct PaymentProof {
    #[serde(flatten)]
    pub inclusion: InclusionView,
    /// The headers after the payment's block, up to and including the certified block.
    pub headers: Vec<Bytes>,
    /// The proofs of all committee changes from the genesis up to the committee that signed the payment's
    /// certificate, oldest first.
    pub epochs: Vec<Bytes>,
}

/// The part of a block that an inclusion proof covers.
#[derive(Debug)]
pub struct Excerpt {
    pub header: Header,
    pub commitment: Commitment,
    /// The proven transactions and their receipts, ordered by their index in the block.
    pub entries: Vec<Entry>,
}

#[derive(Debug)]
pub struct Entry {
    pub index: u32,
    pub transaction: Transaction,
    pub receipt: Receipt,
}

/// The check that a proof has failed.
#[derive(Debug, thiserror::Error)]
pub enum InvalidProof {
    #[error("{part}: {problem}")]
    Undecodable { part: &'static str, problem: String },
    #[error(transparent)]
    Account(#[from] AccountProofError),
    #[error("its data about the block does not match the block's header")]
    OtherBlock,
    #[error("the commitment does not match the header")]
    OtherCommitment,
    #[error("the {list} are not those of block {height}")]
    NotInBlock { list: &'static str, height: Height },
    #[error("the headers up to the certified block do not form a chain")]
    BrokenHeaderChain,
    #[error("its certificate is for block {height} {hash}")]
    OtherCertifiedBlock { height: Height, hash: BlockHash },
}

/// Checks an account against the header in its proof.
pub fn account(view: &ProofView) -> Result<AccountProof, InvalidProof> {
    let proof = AccountProof {
        header: decode_header(&view.header)?,
        commitment: decode("commitment", &view.commitment)?,
        address: view.address,
        account: view.account.as_ref().map(|bytes| decode("account", bytes)).transpose()?.unwrap_or_default(),
        proof: Proof::from_bytes(&view.proof).map_err(|error| undecodable("proof", error))?,
    };
    let hash = proof.verify()?;
    if (view.block_hash, view.height, view.state_root)
        != (hash, proof.commitment.height, proof.commitment.state_root)
    {
        return Err(InvalidProof::OtherBlock);
    }
    Ok(proof)
}

/// Checks transactions and their receipts against the header in their proof.
pub fn inclusion(view: &InclusionView) -> Result<Excerpt, InvalidProof> {
    let header = decode_header(&view.header)?;
    let commitment = decode::<Commitment>("commitment", &view.commitment)?;
    if commitment.digest() != header.commitment {
        return Err(InvalidProof::OtherCommitment);
    }
    for (name, items, proof, root) in [
        ("transactions", &view.transactions, &view.transactions_proof, commitment.transactions_root),
        ("receipts", &view.receipts, &view.receipts_proof, commitment.receipts_root),
    ] {
        if !view.indexes.is_empty() && list::root(view.count, &view.indexes, items, proof) != Some(root) {
            return Err(InvalidProof::NotInBlock { list: name, height: commitment.height });
        }
    }
    let mut entries = Vec::new();
    for ((index, transaction), receipt) in view.indexes.iter().zip(&view.transactions).zip(&view.receipts) {
        entries.push(Entry {
            index: *index,
            transaction: decode("transaction", transaction)?,
            receipt: decode("receipt", receipt)?,
        });
    }
    Ok(Excerpt { header, commitment, entries })
}

/// Checks that the headers in `above` form a hash chain from `block` to the block that `certificate`
/// certifies.
pub fn verify_header_chain(
    block: &Header,
    above: &[Bytes],
    certificate: &Certificate,
) -> Result<(), InvalidProof> {
    let mut hash = block.hash();
    let certified = certificate.statement;
    for bytes in above {
        let next = decode_header(bytes)?;
        if next.parent != hash {
            return Err(InvalidProof::BrokenHeaderChain);
        }
        hash = next.hash();
    }
    if hash != certified.block_hash {
        return Err(InvalidProof::OtherCertifiedBlock {
            height: certified.height,
            hash: certified.block_hash,
        });
    }
    Ok(())
}

fn decode_header(bytes: &[u8]) -> Result<Header, InvalidProof> {
    bytes
        .try_into()
        .map(Header::from_bytes)
        .map_err(|_| undecodable("header", format!("not {HEADER_LENGTH} bytes")))
}

fn decode<T: Serialize + serde::de::DeserializeOwned>(
    part: &'static str,
    bytes: &[u8],
) -> Result<T, InvalidProof> {
    codec::decode::<T, { 4 * BLOCK_LIMIT }>(bytes).map_err(|error| undecodable(part, error))
}

fn undecodable(part: &'static str, problem: impl Display) -> InvalidProof {
    InvalidProof::Undecodable { part, problem: problem.to_string() }
}
