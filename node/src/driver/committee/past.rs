//! A committee's part in snapshots and pruning: the proof of a snapshot, the ends of epochs, and old certificates.

use std::path::PathBuf;
use std::sync::Arc;

use synod_ledger::log::LogError;
use synod_types::{B256, Commitment, Height};

use super::certificates::Certificates;
use super::epoch::Epochs;
use super::proof::{LINKS, Proof};
use crate::driver::archive::file::{Entry, whole_archive};
use crate::driver::chain::Chain;
use crate::driver::start::NodeError;
use crate::driver::storage::disk::NodeDisk;

/// The folder for the last block of each epoch, once the blocks around it are pruned.
const EPOCHS: &str = "epochs";

#[derive(Clone)]
pub(in crate::driver) struct CommitteePast {
    /// The node's folder.
    pub(super) folder: PathBuf,
    pub(super) chain: Arc<Chain<NodeDisk>>,
    pub(super) certificates: Certificates<NodeDisk>,
    pub(super) epochs: Epochs<NodeDisk>,
}

impl CommitteePast {
    /// The proof that a block is final. An epoch's last block gets none, and so no snapshot: a node that began there would
    /// need a certificate by the previous committee.
    pub(in crate::driver) fn proof(&self, block: &Commitment) -> Option<Vec<u8>> {
        let certificate =
            self.certificates.covering(block.height).filter(|_| block.next_committee == B256::ZERO)?;
        let (certified, epoch) = (certificate.statement.height, certificate.statement.position.epoch);
        if epoch != block.position.epoch || certified.0 - block.height.0 > LINKS {
            return None;
        }
        let headers = (block.height.0 + 1..=certified.0).map(|above| self.chain.header_at(Height(above)));
        Some(
            Proof {
                ends: self.epochs.successions(epoch)?,
                certificate,
                headers: headers.collect::<Option<_>>()?,
            }
            .to_bytes(),
        )
    }

    /// Keeps the epochs' last blocks up to a height, with their certificates. Returns false if one of them is missing.
    pub(in crate::driver) fn keep_ends(&self, floor: Height) -> Result<bool, NodeError> {
        let Some(ends) = self.epochs.inherit_up_to(floor) else { return Ok(false) };
        let (folder, reader) = (self.folder.join(EPOCHS), self.chain.reader());
        for end in ends.into_iter().filter(|end| end.next.base > reader.base()) {
            let path = folder.join(format!("{}.synod", end.next.base));
            let Some(block) = reader.block_at(end.next.base)?.filter(|_| !path.exists()) else { continue };
            let entries = [Entry::Block(Box::new(block)), Entry::Certificate(end.certificate)];
            let written = std::fs::create_dir_all(&folder)
                .and_then(|()| std::fs::File::open(&self.folder)?.sync_all())
                .and_then(|()| {
                    synod_files::write::replace(&path, &whole_archive(reader.rules().genesis, &entries))
                });
            written.map_err(|error| NodeError::Folder { path, problem: error.to_string() })?;
        }
        Ok(true)
    }

    /// Removes the segments whose certificates are all below a height.
    pub(in crate::driver) fn remove_below(&self, height: Height) -> Result<(), NodeError> {
        match self.certificates.remove_below(height) {
            Err(LogError::Disk(error)) if error.is_no_space() => Ok(()),
            removed => removed.map_err(NodeError::Certificates),
        }
    }

    /// Shelves a segment of certificates. Returns whether one was due.
    pub(in crate::driver) fn shelve_next(&self) -> Result<bool, LogError> {
        self.certificates.shelve_next()
    }

    /// Checks one of `shares` parts of the shelved certificates.
    pub(in crate::driver) fn check(&self, share: u32, shares: u32) -> Result<(), LogError> {
        let shelf = self.certificates.shelf();
        let own = shelf.summaries(|all| {
            all.iter().filter(|one| one.begin.segment % shares == share % shares).copied().collect::<Vec<_>>()
        });
        for summary in own {
            match shelf.check(&summary) {
                Ok(None) => {}
                _ if summary.begin.segment < shelf.floor().segment => {}
                Ok(Some(table)) => shelf.replace_table(&summary, &table)?,
                Err(error) => {
                    tracing::warn!(%error, "some old certificates are damaged: later ones cover their blocks");
                }
            }
        }
        Ok(())
    }
}
