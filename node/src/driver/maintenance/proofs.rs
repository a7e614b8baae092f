//! Handles the certificate-related parts of maintenance: builds finality proofs for snapshots, and seals,
//! checks and prunes old certificates.

use std::path::PathBuf;
use std::sync::Arc;

use synod_log::LogError;
use synod_types::{B256, Commitment, Height};

use crate::driver::chain::SharedChain;
use crate::driver::committee::epoch::StoredEpochs;
use crate::driver::committee::proofs::certificates::CertificateStore;
use crate::driver::committee::proofs::snapshot::{LINKS, SnapshotProof};
use crate::driver::error::NodeError;
use crate::driver::storage::disk::NodeDisk;

#[derive(Clone)]
pub(in crate::driver) struct FinalityProofs {
    /// The node's data directory.
    pub(in crate::driver) folder: PathBuf,
    pub(in crate::driver) chain: Arc<SharedChain>,
    pub(in crate::driver) certificates: CertificateStore<NodeDisk>,
    pub(in crate::driver) epochs: StoredEpochs,
}

impl FinalityProofs {
    /// Builds the encoded proof that `block` is final, which is stored with a snapshot of that block. Returns
    /// `None` for an epoch's last block, so that no snapshot is taken there. That block's state already holds
    /// the next committee, so a node starting from it would not know the committee that certified it.
    pub(in crate::driver) fn proof(&self, block: &Commitment) -> Option<Vec<u8>> {
        let certificate = self.certificates.covering(block.height)?;
        if block.next_committee != B256::ZERO {
            return None;
        }
        let certified = certificate.statement.height;
        let epoch = certificate.statement.position.epoch;
        if epoch != block.position.epoch || certified.0 - block.height.0 > LINKS {
            return None;
        }
        let headers = (block.height.0 + 1..=certified.0).map(|above| self.chain.header_at(Height(above)));
        Some(
            SnapshotProof {
                ends: self.epochs.successions(epoch)?,
                certificate,
                headers: headers.collect::<Option<_>>()?,
            }
            .to_bytes(),
        )
    }

    /// Returns true if the snapshot at `height` must be postponed, because its finality proof cannot be built
    /// yet. Either the nearest certificate is for a block that this node does not have yet, or `height` is
    /// the tip and ends an epoch.
    pub(in crate::driver) fn is_too_early_for(&self, height: Height) -> bool {
        let head = self.chain.reader().head();
        let ends_an_epoch = height == head.height() && head.commitment.next_committee != B256::ZERO;
        ends_an_epoch
            || self
                .certificates
                .covering(height)
                .is_some_and(|certificate| certificate.statement.height > head.height())
    }

    /// Removes the segments of the certificate log that lie entirely below `height`.
    pub(in crate::driver) fn remove_below(&self, height: Height) -> Result<(), NodeError> {
        self.certificates.remove_below(height).map_err(NodeError::Certificates)
    }

    /// Seals the next full segment of the certificate log. Returns false if no segment is due.
    pub(in crate::driver) fn seal_next(&self) -> Result<bool, LogError> {
        self.certificates.seal_next()
    }

    /// Checks a fraction of the certificate log's old segments for damage, and repairs their index tables.
    /// The segments are divided into `shares` groups by segment number, and `share` selects the group.
    pub(in crate::driver) fn check(&self, share: u32, shares: u32) -> Result<(), LogError> {
        let sealed = self.certificates.sealed();
        let own = sealed.summaries(|all| {
            all.iter()
                .filter(|summary| summary.begin.segment % shares == share % shares)
                .copied()
                .collect::<Vec<_>>()
        });
        for summary in own {
            match sealed.check(&summary) {
                Ok(None) => {}
                _ if summary.begin.segment < sealed.floor().segment => {}
                Ok(Some(table)) => sealed.replace_table(&summary, &table)?,
                Err(error) => {
                    tracing::warn!(%error, "some old certificates are damaged: later ones cover their blocks");
                }
            }
        }
        Ok(())
    }
}
