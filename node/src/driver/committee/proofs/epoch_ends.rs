//! Reads the certificates of each epoch's last block. These certificates are irreplaceable: no later
//! certificate covers them, nobody signs them again, and every snapshot, archive and proof needs them.
//!
//! A second copy of each is kept in `epochs/`, together with its block.

use std::path::{Path, PathBuf};

use synod_consensus_core::committee::{Certificate, Committee, EpochRecord, RecordError, Succession};
use synod_files::listing;
use synod_ledger::execution::committee::record_in_body;
use synod_ledger::snapshot::{Manifest, Snapshots};
use synod_types::{Block, Genesis, Height, Transaction};

use super::certificates::CertificateStore;
use super::snapshot::SnapshotProof;
use crate::driver::chain::SharedChain;
use crate::driver::error::NodeError;
use crate::driver::storage::archive_file::{ArchiveEntry, ArchiveReader};
use crate::driver::storage::disk::NodeDisk;

pub(in crate::driver) const EPOCHS: &str = "epochs";

/// If `block` ends an epoch, returns the members and consensus protocol of the next epoch.
pub(crate) fn next_record(block: &Block) -> Option<EpochRecord> {
    record_in_body(
        block.transactions.iter().map(Transaction::body),
        block.commitment.next_committee,
        block.height(),
    )
}

/// Reads the proofs of committee changes from `epochs/` and `snapshots/`, keeping those that can be verified
/// from the genesis.
pub(crate) fn stored_ends(folder: &Path, genesis: &Genesis) -> Vec<Succession> {
    verified_successions(genesis, unverified_ends(folder, genesis))
}

/// Reads the proofs of committee changes from `epochs/` and `snapshots/`, in no particular order.
pub(in crate::driver) fn unverified_ends(folder: &Path, genesis: &Genesis) -> Vec<Succession> {
    let files =
        |name| listing::read_dir(folder.join(name)).into_iter().flatten().flatten().map(|file| file.path());
    let hash = genesis.hash();
    let read = |path: PathBuf| {
        let mut archive = ArchiveReader::open(&path, hash).ok()?;
        let (ArchiveEntry::Block(block), ArchiveEntry::Certificate(certificate)) =
            (archive.next().ok()??, archive.next().ok()??)
        else {
            return None;
        };
        let next = next_record(&block)?;
        Some(Succession { header: block.header, commitment: block.commitment, certificate, next })
    };
    let proofs = files("snapshots").filter(|path| path.extension().is_some_and(|kind| kind == "proof"));
    let proofs = proofs.filter_map(|path| SnapshotProof::from_bytes(&std::fs::read(path).ok()?));
    files(EPOCHS).filter_map(read).chain(proofs.flat_map(|proof| proof.ends)).collect()
}

/// Verifies proofs of committee changes starting from the genesis committee, and returns the longest valid
/// sequence, with one proof per epoch.
pub(in crate::driver) fn verified_successions(
    genesis: &Genesis,
    mut ends: Vec<Succession>,
) -> Vec<Succession> {
    let Ok(Some(mut committee)) = first_committee(genesis) else { return Vec::new() };
    ends.sort_by_key(|end| end.next.epoch);
    ends.retain(|end| {
        end.next.epoch > committee.epoch() && end.follow(&committee).map(|next| committee = next).is_ok()
    });
    ends
}

/// Returns the genesis committee, or `None` under proof of work.
///
/// # Errors
/// Returns a [`RecordError`] if the genesis does not describe a valid committee.
pub(crate) fn first_committee(genesis: &Genesis) -> Result<Option<Committee>, RecordError> {
    EpochRecord::first(genesis).map(|record| Committee::new(genesis.hash(), record)).transpose()
}

/// Returns the proofs of past committee changes, read from the newest snapshot that has a valid finality
/// proof. A node without its earliest blocks cannot derive these proofs from its chain. The snapshot's
/// certificate is also added to the certificate store.
///
/// The list is empty if the node has all blocks or no snapshot is usable. Missing proofs are restored later
/// in the background.
pub(crate) fn successions_from_snapshot(
    chain: &SharedChain,
    snapshots: &Snapshots<NodeDisk>,
    certificates: &CertificateStore<NodeDisk>,
) -> Result<Vec<Succession>, NodeError> {
    let base = chain.reader().base();
    if base == Height(0) {
        return Ok(Vec::new());
    }
    let is_usable = |manifest: &&Manifest| chain.is_on_best_chain(manifest.height(), manifest.hash());
    let read = |manifest: &Manifest| {
        let proof = SnapshotProof::from_bytes(&snapshots.proof(manifest.height()).ok()?)?;
        proof.proves(chain.reader().genesis(), manifest.height(), manifest.hash()).then_some(proof)
    };
    let Some(SnapshotProof { ends, certificate, .. }) =
        snapshots.manifests().iter().rev().filter(is_usable).find_map(read)
    else {
        return Ok(Vec::new());
    };
    let is_newer = |newest: &Certificate| newest.statement.height >= certificate.statement.height;
    if !certificates.newest().as_ref().is_some_and(is_newer) {
        certificates.store_durably(&certificate).map_err(NodeError::Certificates)?;
    }
    Ok(ends)
}
