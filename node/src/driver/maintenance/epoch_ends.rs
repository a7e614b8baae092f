//! Keeps a second copy of the certificate of each epoch's last block in `epochs/`. A lost certificate is
//! restored from the other copy, from a snapshot's proof, or from peers.

use std::path::PathBuf;

use synod_consensus_core::committee::{Certificate, Committee, Succession};
use synod_files::write::sync_folder;
use synod_types::{Epoch, Height, codec};

use super::peers::RepairClient;
use super::proofs::FinalityProofs;
use crate::driver::committee::catch_up::queries::{ANSWER_LIMIT, SnapshotOffer, SyncRequest};
use crate::driver::committee::proofs::epoch_ends::{EPOCHS, stored_ends, verified_successions};
use crate::driver::committee::proofs::snapshot::SnapshotProof;
use crate::driver::committee::wire;
use crate::driver::storage::archive_file::{ArchiveEntry, whole_archive};
use crate::driver::storage::jobs::JobError;

impl FinalityProofs {
    /// Returns the latest epoch that has definitely begun. An epoch has begun once the last block of the
    /// previous epoch is final.
    pub(in crate::driver) fn settled_epoch(&self) -> Epoch {
        let reader = self.chain.reader();
        let Some(record) = reader.record_after(&reader.head()) else { return Epoch(0) };
        let has_begun = record.base <= self.chain.settled_height();
        if has_begun { record.epoch } else { Epoch(record.epoch.0.saturating_sub(1)) }
    }

    /// Restores any lost proofs of the committee changes that led to `epoch`.
    pub(in crate::driver) fn restore_ends(&self, epoch: Epoch, peers: &RepairClient) -> Result<(), JobError> {
        let genesis = self.chain.reader().genesis();
        let is_whole = || self.epochs.successions(epoch).is_some();
        if !is_whole() {
            self.epochs.inherit(stored_ends(&self.folder, genesis));
        }
        let mut offers = peers.responses(SyncRequest::Snapshot);
        while !is_whole()
            && let Some(bytes) = offers.next()
        {
            let offer = codec::decode::<SnapshotOffer, ANSWER_LIMIT>(&bytes).ok();
            if let Some(proof) = offer.and_then(|offer| SnapshotProof::from_bytes(&offer.proof)) {
                self.epochs.inherit(verified_successions(genesis, proof.ends));
            }
        }
        drop(offers);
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
        Ok(is_whole().ok_or("the end of an epoch is lost, and no connected peer has sent it")?)
    }

    /// Ensures that the finality certificate of an epoch's last block is stored in both the certificate log
    /// and `epochs/`. If both copies are lost, fetches it from peers.
    fn restore_end(
        &self,
        height: Height,
        committee: &Committee,
        peers: &RepairClient,
    ) -> Result<(), JobError> {
        let block = self.chain.reader().block_at(height)?.ok_or("the last block of an epoch is missing")?;
        let epoch = committee.epoch();
        let hash = block.hash();
        let is_its_own = move |certificate: &Certificate| {
            (certificate.statement.height, certificate.statement.block_hash) == (height, hash)
        };
        let ask = |peer| {
            let query = wire::query_for_end(epoch, self.chain.reader().head().height());
            let sent = peers.exchange(peer, query, move |data| wire::certificate_in(data).filter(is_its_own));
            sent.filter(|certificate| certificate.verify(committee).is_ok())
        };
        let certificate = self.epochs.certificate_at(height).filter(is_its_own).or_else(|| peers.by_speed().find_map(ask)).ok_or_else(|| {
            format!("the certificate of block {height}, which ends an epoch, is lost, and no connected peer has sent it")
        })?;
        if self.certificates.covering(height).is_none_or(|stored| stored.statement.height != height) {
            self.certificates.store_durably(&certificate)?;
            tracing::warn!(%height, "the certificate of an epoch's last block was lost, and is stored again");
        }
        let bytes = whole_archive(
            committee.genesis(),
            &[ArchiveEntry::Block(Box::new(block)), ArchiveEntry::Certificate(certificate)],
        );
        if std::fs::read(self.file_of(height)).ok().as_ref() != Some(&bytes) {
            std::fs::create_dir_all(self.folder.join(EPOCHS))?;
            sync_folder(&self.folder)?;
            synod_files::write::replace(&self.file_of(height), &bytes)?;
        }
        Ok(())
    }

    /// Ensures that the proofs of committee changes up to height `floor` survive when their blocks are
    /// pruned.
    pub(in crate::driver) fn keep_ends(&self, floor: Height) -> Result<(), JobError> {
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
