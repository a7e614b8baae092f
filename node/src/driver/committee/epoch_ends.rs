//! Keeps the certificates of the epochs' last blocks. No later one covers them, nobody signs them again, and each snapshot,
//! archive and proof needs them.
//!
//! Each has a second copy in `epochs/`, with its block. A lost one comes from the other copy, from the proof of a snapshot, or
//! from peers.

use std::path::{Path, PathBuf};

use synod_consensus_core::committee::{Certificate, Committee, EpochRecord, Succession};
use synod_ledger::execution::committee::record_in_body;
use synod_types::{Block, Epoch, Genesis, Height, Transaction, codec};

use super::fetch::{ANSWER_LIMIT, Question};
use super::past::CommitteePast;
use super::proof::Proof;
use super::snapshot_sync::Offer;
use super::{first_committee, wire};
use crate::driver::archive::file::{Archive, Entry, whole_archive};
use crate::driver::storage::jobs::Failed;
use crate::driver::storage::repair::Peers;

const EPOCHS: &str = "epochs";

/// The record of the epoch that follows this block, if it ends one.
pub(in crate::driver) fn next_record(block: &Block) -> Option<EpochRecord> {
    record_in_body(
        block.transactions.iter().map(Transaction::body),
        block.commitment.next_committee,
        block.height(),
    )
}

/// The ends in a folder's `epochs/` and `snapshots/`, as far as they follow from the genesis.
pub(in crate::driver) fn stored_ends(folder: &Path, genesis: &Genesis) -> Vec<Succession> {
    let files =
        |name| std::fs::read_dir(folder.join(name)).into_iter().flatten().flatten().map(|file| file.path());
    let hash = genesis.hash();
    let read = |path: PathBuf| {
        let mut archive = Archive::open(&path, hash).ok()?;
        let (Entry::Block(block), Entry::Certificate(certificate)) =
            (archive.next().ok()??, archive.next().ok()??)
        else {
            return None;
        };
        let next = next_record(&block)?;
        Some(Succession { header: block.header, commitment: block.commitment, certificate, next })
    };
    let proofs = files("snapshots").filter(|path| path.extension().is_some_and(|kind| kind == "proof"));
    let proofs = proofs.filter_map(|path| Proof::from_bytes(&std::fs::read(path).ok()?));
    proven(genesis, files(EPOCHS).filter_map(read).chain(proofs.flat_map(|proof| proof.ends)).collect())
}

/// One end for each epoch from the first on, as far as they prove each other.
fn proven(genesis: &Genesis, mut ends: Vec<Succession>) -> Vec<Succession> {
    let Ok(Some(mut committee)) = first_committee(genesis) else { return Vec::new() };
    ends.sort_by_key(|end| end.next.epoch);
    ends.retain(|end| {
        end.next.epoch > committee.epoch() && end.follow(&committee).map(|next| committee = next).is_ok()
    });
    ends
}

impl CommitteePast {
    /// The newest epoch whose predecessor is known to have ended.
    pub(in crate::driver) fn settled_epoch(&self) -> Epoch {
        let reader = self.chain.reader();
        let Some(record) = reader.record_after(&reader.head()) else { return Epoch(0) };
        let has_begun = record.base <= self.chain.settled_height();
        if has_begun { record.epoch } else { Epoch(record.epoch.0.saturating_sub(1)) }
    }

    /// Gets back whatever is lost of the ends before an epoch.
    pub(in crate::driver) fn restore_ends(&self, epoch: Epoch, peers: &Peers) -> Result<(), Failed> {
        let (genesis, is_whole) =
            (self.chain.reader().genesis(), || self.epochs.successions(epoch).is_some());
        if !is_whole() {
            self.epochs.inherit(stored_ends(&self.folder, genesis));
        }
        for peer in peers.each().take_while(|_| !is_whole()) {
            let offer = peers.request(peer, Question::Snapshot);
            let offer = offer.and_then(|bytes| codec::decode::<Offer, ANSWER_LIMIT>(&bytes).ok());
            if let Some(proof) = offer.and_then(|offer| Proof::from_bytes(&offer.proof)) {
                self.epochs.inherit(proven(genesis, proof.ends));
            }
        }
        let records: Vec<_> = self.epochs.records().filter(|record| record.epoch <= epoch).collect();
        for pair in
            records.windows(2).rev().filter(|pair| Some(pair[0].base) > self.chain.blocks().base_height())
        {
            self.restore_end(
                pair[0].base,
                &Committee::new(self.chain.reader().rules().genesis, pair[1].clone())?,
                peers,
            )?;
        }
        Ok(is_whole()
            .then_some(())
            .ok_or("the end of an epoch is lost, and no connected peer has sent it")?)
    }

    /// Makes sure that the log and `epochs/` have the certificate with which a committee ended.
    fn restore_end(&self, height: Height, committee: &Committee, peers: &Peers) -> Result<(), Failed> {
        let block = self.chain.reader().block_at(height)?.ok_or("the last block of an epoch is missing")?;
        let (epoch, hash) = (committee.epoch(), block.hash());
        let is_its_own =
            move |one: &Certificate| (one.statement.height, one.statement.block_hash) == (height, hash);
        let ask = |peer| {
            let question = wire::question_for_end(epoch, self.chain.reader().head().height());
            let sent =
                peers.exchange(peer, question, move |data| wire::certificate_in(data).filter(is_its_own));
            sent.filter(|one| one.verify(committee).is_ok())
        };
        let certificate = self.epochs.certificate_at(height).filter(is_its_own).or_else(|| peers.each().find_map(ask)).ok_or_else(|| {
            format!("the certificate of block {height}, which ends an epoch, is lost, and no connected peer has sent it")
        })?;
        if self.certificates.covering(height).is_none_or(|stored| stored.statement.height != height) {
            self.certificates.secure(&certificate)?;
            tracing::warn!(%height, "the certificate of an epoch's last block was lost, and is stored again");
        }
        let bytes = whole_archive(
            committee.genesis(),
            &[Entry::Block(Box::new(block)), Entry::Certificate(certificate)],
        );
        if std::fs::read(self.file_of(height)).ok().as_ref() != Some(&bytes) {
            std::fs::create_dir_all(self.folder.join(EPOCHS))?;
            std::fs::File::open(&self.folder)?.sync_all()?;
            synod_files::write::replace(&self.file_of(height), &bytes)?;
        }
        Ok(())
    }

    /// Makes sure that the ends up to a height outlive their blocks.
    pub(in crate::driver) fn keep_ends(&self, floor: Height) -> Result<(), Failed> {
        let is_stored = |end: &Succession| {
            end.next.base <= self.chain.reader().base() || self.file_of(end.next.base).exists()
        };
        let ends = self.epochs.inherit_up_to(floor).filter(|ends| ends.iter().all(is_stored));
        Ok(ends.map(drop).ok_or("the end of an epoch is not in epochs/ yet")?)
    }

    fn file_of(&self, height: Height) -> PathBuf {
        self.folder.join(EPOCHS).join(format!("{height}.synod"))
    }
}
