//! Decides whether a proof's block belongs to the caller's network.

use serde::Serialize;
use synod_consensus_core::committee::succession::follow_all;
use synod_consensus_core::committee::{Certificate, Committee, EpochRecord, Succession};
use synod_consensus_core::pow::Target;
use synod_types::{B256, BlockHash, Genesis, Header, Height, U256};

use super::{ClaimedBlock, ProofFile, ProofSubject};
use crate::check::proofs;

/// The basis on which a proof's block is trusted.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case", tag = "because")]
pub enum TrustBasis {
    /// The block header has a valid proof of work, which takes `work` hashes on average.
    Work { work: String },
    /// A quorum of the committee, which was verified from the genesis, certified the block as final.
    Certificate {
        signers: usize,
        members: usize,
        quorum: usize,
        epoch: u64,
        genesis: String,
        /// The fault assumption that must hold for the certificate to prove finality. Present only if the
        /// chain has used a consensus protocol that does not tolerate Byzantine validators.
        #[serde(skip_serializing_if = "Option::is_none")]
        assumes: Option<&'static str>,
        /// The first epoch whose consensus protocol did not tolerate Byzantine validators. Each committee
        /// certifies its successor, so all later certificates also rely on the honesty of that epoch's
        /// committee.
        #[serde(skip_serializing_if = "Option::is_none")]
        weakest: Option<Weakest>,
    },
    /// The block is trusted only because its hash is the one that the caller trusts.
    Hash,
}

/// The first epoch in a proof whose consensus protocol does not tolerate Byzantine members.
#[derive(Debug, Clone, Serialize)]
pub struct Weakest {
    pub epoch: u64,
    pub ordering: String,
}

/// The reason why a proof's block is not trusted.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    #[error("it is about block {0}, not about the trusted block")]
    OtherBlock(BlockHash),
    #[error("the block was produced by a committee, so its certificate must be checked")]
    NeedsGenesis,
    #[error("nothing shows that the mined block belongs to your network")]
    NeedsBlockHash(Height),
    #[error("{0}")]
    Invalid(String),
}

impl ProofFile {
    /// Establishes trust in the proof's block, through a certificate, a trusted hash or proof of work.
    pub fn establish_trust(
        &self,
        trusted: Option<BlockHash>,
        genesis: Option<&Genesis>,
    ) -> Result<TrustBasis, TrustError> {
        let block = &self.block;
        let hash = block.header.hash();
        if trusted.is_some_and(|trusted| trusted != hash) {
            return Err(TrustError::OtherBlock(hash));
        }
        if let Some(genesis) = genesis
            && let Some(first) = EpochRecord::first(genesis)
        {
            let (committee, weakest) =
                derive_committee(block, genesis.hash(), first).map_err(TrustError::Invalid)?;
            return verify_certificate(block, &committee, weakest).map_err(TrustError::Invalid);
        }
        // Work does not show a block's network: anyone can mine a private chain and pay any address on it. A genesis
        // does not help either, because a mined header names only its parent.
        let must_be_on_network = genesis.is_some() || matches!(self.subject, ProofSubject::Payment(_));
        match block.header.bits {
            // A committee's blocks have no proof of work, so their `bits` field is zero.
            0 if genesis.is_some() => Err(TrustError::Invalid(
                "the block was produced by a committee, but the genesis does not define one".to_owned(),
            )),
            0 if trusted.is_some() => Ok(TrustBasis::Hash),
            0 => Err(TrustError::NeedsGenesis),
            _ if trusted.is_none() && must_be_on_network => Err(TrustError::NeedsBlockHash(block.height)),
            _ if block.height == Height(0) => Ok(TrustBasis::Work { work: U256::ZERO.to_string() }),
            _ => {
                let work = verified_work(&block.header, hash).map_err(TrustError::Invalid)?;
                Ok(TrustBasis::Work { work: work.to_string() })
            }
        }
    }
}

/// Derives the block's committee by following the proof's committee changes from the genesis. Also returns
/// the first epoch whose protocol does not tolerate Byzantine members, if there is one.
fn derive_committee(
    claim: &ClaimedBlock,
    genesis: B256,
    first: EpochRecord,
) -> Result<(Committee, Option<EpochRecord>), String> {
    let ends: Result<Vec<_>, _> = claim.epochs.iter().map(|bytes| Succession::from_bytes(bytes)).collect();
    let ends = ends.map_err(|error| error.to_string())?;
    let mut records = std::iter::once(&first).chain(ends.iter().map(|end| &end.next));
    let weakest = records.find(|record| record.model.assumption().is_some()).cloned();
    let committee = follow_all(genesis, first, &ends).map_err(|error| error.to_string())?;
    Ok((committee, weakest))
}

fn verify_certificate(
    claim: &ClaimedBlock,
    committee: &Committee,
    weakest: Option<EpochRecord>,
) -> Result<TrustBasis, String> {
    let bytes = claim.certificate.as_ref().ok_or("it has no certificate")?;
    let certificate = Certificate::from_bytes(bytes).map_err(|error| format!("certificate: {error}"))?;
    proofs::verify_header_chain(&claim.header, &claim.headers, &certificate)
        .map_err(|error| error.to_string())?;
    certificate.verify(committee).map_err(|error| format!("certificate: {error}"))?;
    Ok(TrustBasis::Certificate {
        signers: certificate.signatures.count(),
        members: committee.len(),
        quorum: committee.quorum(),
        epoch: committee.epoch().0,
        genesis: committee.genesis().to_string(),
        assumes: weakest.as_ref().and_then(|record| record.model.assumption()),
        weakest: weakest.map(|record| Weakest { epoch: record.epoch.0, ordering: record.ordering }),
    })
}

/// Verifies the header's proof of work, and returns the expected number of hashes needed to meet its target.
fn verified_work(header: &Header, hash: BlockHash) -> Result<U256, String> {
    let target = Target::from_compact(header.bits).map_err(|error| error.to_string())?;
    if target.is_met_by(hash) {
        Ok(target.work().0)
    } else {
        Err("the block's hash does not meet its target".to_owned())
    }
}
