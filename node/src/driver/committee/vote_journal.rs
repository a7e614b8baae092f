//! A member's vote journal: its promises, by epoch and incarnation. Commands and hints call it the member's
//! memory.
//!
//! `votes/` is one journal. Its first record names the owner: an incarnation, and the epoch of the promises
//! after it. A new epoch begins with a frame that replaces all earlier ones, since no promise outlives its
//! epoch. The journal does not count if its incarnation is not the one in the committee's record, or if the
//! block log has not reached its epoch. The node then follows and does not vote (GEN-3).

use std::path::Path;
use std::time::Instant;

use serde::{Deserialize, Serialize};
use synod_consensus_core::agreement::Record;
use synod_consensus_core::committee::{Committee, Signer};
use synod_consensus_core::{Frame, FrameNumber, Journal};
use synod_ledger::disk::DiskError;
use synod_ledger::log::{LogOptions, Salt};
use synod_types::{Epoch, SecretKey};

use super::survey::SyncTimes;
use crate::driver::liar;
use crate::driver::ordering::RecordJournal;
use crate::driver::start::{NodeError, random};
use crate::driver::storage::disk::{NodeDisk, open_disk, rename_durably};
use crate::driver::storage::records::DiskRecords;
use crate::identity::NEXT_VALIDATOR_KEY_FILE;

/// A member's journal in its folder.
pub(in crate::driver) const VOTES: &str = "votes";
/// Where it goes when it is found to be an older copy.
const OUTDATED: &str = "votes.outdated";
/// The journal of a node without a vote. Nothing depends on it.
const FOLLOWER: &str = "follower";

/// The owner of a journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Owner {
    incarnation: u32,
    /// The epoch of the promises that follow. `None` before the first epoch.
    epoch: Option<Epoch>,
}

/// A record of the journal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum Kept {
    Owner(Owner),
    Said(Record),
}

/// The open journal of one epoch.
#[derive(Debug)]
pub(in crate::driver) struct VoteJournal {
    log: DiskRecords<NodeDisk, Kept>,
    owner: Owner,
    /// Where the durations of its syncs are noted.
    pub(super) syncs: SyncTimes,
}

/// What [`VoteJournal::open`] found.
pub(in crate::driver) struct Opened {
    pub(in crate::driver) journal: VoteJournal,
    /// The promises of this epoch.
    pub(in crate::driver) records: Vec<Record>,
    /// Signs this node's votes, if it may vote.
    pub(in crate::driver) signer: Option<Signer>,
    /// Whether this node votes with a journal that had named no epoch yet. Then it has never signed anything.
    pub(in crate::driver) is_unused: bool,
}

/// Why a member must not vote with the journal in its folder.
#[derive(Debug, thiserror::Error)]
enum VoidJournal {
    #[error("this member has lied (`synod testnet attack`), so its votes are void")]
    Lied,
    #[error("votes/ is missing, so this member's promises are unknown")]
    Missing,
    #[error(
        "this folder is an older copy, so votes/ lacked promises; `synod validator rejoin NAME` begins a new one"
    )]
    Outdated,
    #[error("votes/ does not name its owner")]
    NoOwner,
    #[error(
        "votes/ belongs to incarnation {found} of this member, and the committee expects incarnation {expected}"
    )]
    OtherIncarnation { found: u32, expected: u32 },
    #[error("votes/ holds promises of epoch {promised}, but the block log has only reached epoch {reached}")]
    LaterEpoch { promised: Epoch, reached: Epoch },
}

fn open(folder: &Path, sync: bool) -> Result<(DiskRecords<NodeDisk, Kept>, Vec<Kept>), NodeError> {
    let disk = open_disk(folder, sync)?;
    Ok(DiskRecords::open(disk, LogOptions::votes(Salt(random()?)), newest)?)
}

/// The records from the last owner on.
fn newest(mut records: Vec<Kept>) -> Vec<Kept> {
    let last = records.iter().rposition(|kept| matches!(kept, Kept::Owner(_)));
    records.split_off(last.unwrap_or(0))
}

fn owner(records: &[Kept]) -> Option<Owner> {
    match records.first() {
        Some(Kept::Owner(owner)) => Some(*owner),
        _ => None,
    }
}

/// Begins an empty vote journal in a member's folder, for this incarnation. It is called once, when a network or a
/// member is made, and never by a node. If a node has lost its journal, nobody knows what it promised, and it
/// must not vote (GEN-3). Such a member comes back with the next incarnation.
///
/// # Errors
/// [`NodeError`].
pub fn begin_member(folder: &Path, incarnation: u32) -> Result<(), NodeError> {
    let (log, _) = open(&folder.join(VOTES), true)?;
    let mut journal = VoteJournal::new(log, Owner { incarnation, epoch: None });
    journal.begin()
}

/// The vote journal in a member's folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberMemory {
    /// There is none, or it does not name its owner.
    Missing,
    /// It belongs to this incarnation.
    Of(u32),
    /// A running node uses it.
    InUse,
}

/// Reads whose vote journal a member's folder holds.
///
/// # Errors
/// [`NodeError`].
pub fn member_memory(folder: &Path) -> Result<MemberMemory, NodeError> {
    let votes = folder.join(VOTES);
    if !votes.is_dir() {
        return Ok(MemberMemory::Missing);
    }
    if matches!(NodeDisk::open(&votes, true), Err(DiskError::Locked { .. })) {
        return Ok(MemberMemory::InUse);
    }
    let (_, records) = open(&votes, true)?;
    Ok(owner(&newest(records)).map_or(MemberMemory::Missing, |owner| MemberMemory::Of(owner.incarnation)))
}

/// Whether a folder has a journal that may count.
pub(super) fn has_votes(folder: &Path) -> bool {
    folder.join(VOTES).is_dir() && !liar::has_lied(folder)
}

/// Whether a folder's journal is as it was made, with the first incarnation. It must be closed.
pub(super) fn is_untouched(folder: &Path) -> bool {
    let first = Some(Owner { incarnation: 0, epoch: None });
    has_votes(folder)
        && open(&folder.join(VOTES), true).is_ok_and(|(_, records)| owner(&newest(records)) == first)
}

/// Makes sure that this member never votes with its journal again, or with a next key that it may have used.
pub(super) fn put_aside(folder: &Path) -> Result<(), NodeError> {
    let (votes, next, mut aside) =
        (folder.join(VOTES), folder.join(NEXT_VALIDATOR_KEY_FILE), folder.join(OUTDATED));
    while aside.exists() {
        aside.as_mut_os_string().push("+");
    }
    if next.exists() {
        rename_durably(&next, &votes.join(NEXT_VALIDATOR_KEY_FILE))?;
    }
    rename_durably(&votes, &aside)
}

impl VoteJournal {
    fn new(log: DiskRecords<NodeDisk, Kept>, owner: Owner) -> Self {
        Self { log, owner, syncs: SyncTimes::default() }
    }
    /// Opens this node's promises in the committee's epoch. A node that is no member, or whose journal belongs
    /// to another incarnation, gets a follower's journal.
    ///
    /// # Errors
    /// [`NodeError`].
    pub(in crate::driver) fn open(
        folder: &Path,
        sync: bool,
        committee: &Committee,
        key: Option<&SecretKey>,
    ) -> Result<Opened, NodeError> {
        if let Some(signer) = key.and_then(|key| Signer::new(committee, key.clone())) {
            let incarnation = committee.record().members[usize::from(signer.index().0)].incarnation;
            match Self::open_votes(folder, sync, committee.epoch(), incarnation)? {
                Ok(opened) => return Ok(Opened { signer: Some(signer), ..opened }),
                Err(reason) => tracing::error!("{reason}: this node follows the committee and does not vote"),
            }
        } else {
            tracing::warn!(
                "validator.key is not the key of a member: this node follows the committee and does not vote"
            );
        }
        let (log, _) = open(&folder.join(FOLLOWER), sync)?;
        let mut journal = Self::new(log, Owner { incarnation: 0, epoch: Some(committee.epoch()) });
        journal.begin()?;
        Ok(Opened { journal, records: Vec::new(), signer: None, is_unused: false })
    }

    /// The member's own journal, or the reason why it does not count.
    fn open_votes(
        folder: &Path,
        sync: bool,
        epoch: Epoch,
        incarnation: u32,
    ) -> Result<Result<Opened, VoidJournal>, NodeError> {
        let path = folder.join(VOTES);
        if liar::has_lied(folder) {
            return Ok(Err(VoidJournal::Lied));
        }
        if !path.is_dir() {
            return Ok(Err(if folder.join(OUTDATED).is_dir() {
                VoidJournal::Outdated
            } else {
                VoidJournal::Missing
            }));
        }
        let (log, records) = open(&path, sync)?;
        let mut records = newest(records);
        let Some(found) = owner(&records) else { return Ok(Err(VoidJournal::NoOwner)) };
        if found.incarnation != incarnation {
            return Ok(Err(VoidJournal::OtherIncarnation {
                found: found.incarnation,
                expected: incarnation,
            }));
        }
        if let Some(promised) = found.epoch.filter(|promised| *promised > epoch) {
            return Ok(Err(VoidJournal::LaterEpoch { promised, reached: epoch }));
        }
        let mut journal = Self::new(log, Owner { incarnation, epoch: Some(epoch) });
        if found.epoch != Some(epoch) {
            journal.begin()?;
            records.clear();
        }
        let said = |kept| match kept {
            Kept::Said(record) => Some(record),
            Kept::Owner(_) => None,
        };
        let records = records.into_iter().filter_map(said).collect();
        Ok(Ok(Opened { journal, records, signer: None, is_unused: found.epoch.is_none() }))
    }

    /// Writes the owner, and removes everything before it.
    fn begin(&mut self) -> Result<(), NodeError> {
        let number = self.log.durable_through().next();
        let frame = Frame { number, records: vec![Kept::Owner(self.owner)], restates: true };
        self.log.write(&frame).map_err(NodeError::Memory)
    }
}

impl Journal for VoteJournal {
    fn durable_through(&self) -> FrameNumber {
        self.log.durable_through()
    }
}

impl RecordJournal<Record> for VoteJournal {
    fn write(&mut self, frame: &Frame<Record>) -> Result<(), String> {
        let owner = frame.restates.then_some(Kept::Owner(self.owner));
        let said = frame.records.iter().cloned().map(Kept::Said);
        let records = owner.into_iter().chain(said).collect();
        let began = Instant::now();
        self.log.write(&Frame { number: frame.number, records, restates: frame.restates })?;
        self.syncs.note(began.elapsed());
        Ok(())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::driver::committee::fixture::Four;
    use synod_consensus_core::committee::Certificate;
    use synod_consensus_core::pbft;
    use synod_types::{B256, BlockHash};

    fn key() -> SecretKey {
        SecretKey::from_seed(&[2; 32])
    }

    fn at(epoch: u64, incarnation: u32) -> Committee {
        let mut record = Four::new(1).committee.record().clone();
        record.epoch = Epoch(epoch);
        record.members[1].incarnation = incarnation;
        Committee::new(B256::repeat_byte(1), record).unwrap()
    }

    fn remembered(folder: &Path, epoch: u64, incarnation: u32) -> Option<usize> {
        let opened = VoteJournal::open(folder, false, &at(epoch, incarnation), Some(&key())).unwrap();
        opened.signer.map(|_| opened.records.len())
    }

    fn promise(folder: &Path, epoch: u64, incarnation: u32, restates: bool) {
        let mut journal =
            VoteJournal::open(folder, false, &at(epoch, incarnation), Some(&key())).unwrap().journal;
        let certificate: Certificate = Four::new(1).certificate(1, BlockHash(B256::ZERO));
        let number = journal.durable_through().next();
        journal
            .write(&Frame {
                number,
                records: vec![Record::Pbft(pbft::Record::Stable(certificate))],
                restates,
            })
            .unwrap();
    }

    #[test]
    fn gen_3_a_member_votes_only_with_the_memory_of_its_incarnation() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        assert_eq!(remembered(folder, 0, 0), None, "there is no memory yet");
        assert_eq!(member_memory(folder).unwrap(), MemberMemory::Missing);
        begin_member(folder, 0).unwrap();
        assert_eq!(remembered(folder, 0, 0), Some(0));
        promise(folder, 0, 0, false);
        assert_eq!(remembered(folder, 0, 0), Some(1));
        promise(folder, 0, 0, true);
        assert_eq!(remembered(folder, 0, 0), Some(1), "restated records are there once, with their owner");
        assert_eq!(
            remembered(folder, 3, 1),
            None,
            "after the member rejoined, its old memory does not count"
        );
        begin_member(folder, 1).unwrap();
        assert_eq!(member_memory(folder).unwrap(), MemberMemory::Of(1));
        assert_eq!(remembered(folder, 2, 0), None, "not before the committee has the new incarnation");
        assert_eq!(remembered(folder, 3, 1), Some(0));
    }

    #[test]
    fn promises_end_with_their_epoch_and_never_come_back() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        begin_member(folder, 0).unwrap();
        promise(folder, 0, 0, false);
        assert_eq!(remembered(folder, 1, 0), Some(0));
        promise(folder, 1, 0, false);
        assert_eq!(remembered(folder, 1, 0), Some(1));
        assert_eq!(remembered(folder, 0, 0), None, "the block log is behind the promises");
        assert_eq!(remembered(folder, 1, 0), Some(1), "it has caught up");
    }
}
