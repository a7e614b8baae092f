//! Implements the operator commands that create or inspect a member's vote journal. Only these commands
//! create a journal; a running node never does.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use synod_log::disk::DiskError;
use synod_types::address::address_of;
use synod_types::committee::Member;
use synod_types::{Address, B256, Epoch, PublicKey};

use super::copies::identity::{confirm_journal_identity, unconfirmed_journal_identity};
use super::files::{self, NEXT_NOTE, OUTDATED};
use super::is_mutant;
use super::rule::{JournalBinding, JournalMetadata, StartupBaseline, VotingFacts, VotingIdentity};
use super::vote_journal::{StoredJournal, VOTES};
use crate::driver::error::NodeError;
use crate::driver::storage::disk::NodeDisk;
use crate::identity::{self, KeyPaths, NEXT_VALIDATOR_KEY_FILE};

/// The state of the vote journal in a member's data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberMemory {
    /// There is no vote journal, or the journal lacks the header that says whose votes it holds.
    Missing,
    /// The vote journal belongs to this incarnation (rejoin count) of the member.
    Of(u32),
    /// A running node has locked the vote journal.
    InUse,
}

/// The reason why a data directory cannot be prepared for rejoining the committee.
#[derive(Debug)]
pub enum RejoinError {
    /// The member does not need to rejoin, because it can vote with its existing journal.
    HasMemory,
    /// The member's key is not where the node expects it. The path, if any, is another file that holds the
    /// key.
    NoKey(Option<PathBuf>),
    /// The data directory cannot be read or written.
    Folder(NodeError),
}

impl From<NodeError> for RejoinError {
    fn from(error: NodeError) -> Self {
        Self::Folder(error)
    }
}

/// Creates an empty vote journal for a newly generated key that has never signed anything. No other key can
/// vote with this journal.
pub fn begin_seat(folder: &Path, key: &PublicKey) -> Result<(), NodeError> {
    let seat = VotingIdentity { key: address_of(key), incarnation: 0 };
    files::create_journal(folder, JournalBinding { seat, first_epoch: Epoch(0) }, None)
}

/// Creates an empty vote journal for a validator key that is not in the current committee. The journal can be
/// used in the network of `genesis`, from `first_epoch` on. The caller must have confirmed with a quorum that
/// this epoch has not begun, so that the key cannot have voted in it already.
pub fn create_journal_for_new_key(
    folder: &Path,
    key: &PublicKey,
    first_epoch: Epoch,
    genesis: B256,
) -> Result<(), NodeError> {
    let seat = VotingIdentity { key: address_of(key), incarnation: 0 };
    files::create_journal(folder, JournalBinding { seat, first_epoch }, Some(genesis))
}

/// Prepares a key rotation by recording that the newly generated `key` may take over the existing vote
/// journal. Does nothing if the data directory has no journal.
pub fn note_next_key(folder: &Path, key: &PublicKey) -> Result<(), NodeError> {
    if has_vote_journal(folder) { files::write_next_key_note(folder, address_of(key)) } else { Ok(()) }
}

/// Returns true if the data directory has a vote journal with readable metadata. The journal's records are
/// not checked.
pub fn has_vote_journal(folder: &Path) -> bool {
    files::read_notes(folder).is_ok()
}

/// Reports whether a data directory's vote journal is missing, locked by a running node, or available. For an
/// available journal, the result includes the member's incarnation (rejoin count).
pub fn member_memory(folder: &Path) -> Result<MemberMemory, NodeError> {
    let votes = folder.join(VOTES);
    if !votes.is_dir() {
        return Ok(MemberMemory::Missing);
    }
    if is_journal_locked(&votes) {
        return Ok(MemberMemory::InUse);
    }
    let header = StoredJournal::open_if_intact(&votes, true)?.and_then(|stored| stored.header());
    Ok(header.map_or(MemberMemory::Missing, |header| MemberMemory::Of(header.incarnation)))
}

/// Returns true if `synod init` may initialise a directory that already has a vote journal. The journal must
/// either be blank, as `synod validator key` creates it, or belong to this genesis.
pub fn journal_fits_genesis(folder: &Path, genesis: B256) -> Result<bool, NodeError> {
    let Ok(notes) = files::read_notes(folder) else { return Ok(false) };
    let stored = StoredJournal::open_if_intact(&folder.join(VOTES), true)?;
    let Some(header) = stored.and_then(|stored| stored.header()) else { return Ok(false) };
    let is_tied = JournalMetadata::new(header, notes).is_tied_to_network();
    let is_blank = header.incarnation == 0 && (!is_tied || is_mutant("gen-3-init-any-journal"));
    Ok(is_blank || notes.genesis == Some(genesis))
}

/// Creates an empty vote journal for a `member` that has lost its old one, and returns the member's new
/// incarnation (rejoin count). The journal is valid only after `epoch`. The caller must have confirmed with a
/// quorum that `epoch` is the current epoch.
pub fn prepare_rejoin(
    folder: &Path,
    member: &Member,
    epoch: Epoch,
    genesis: B256,
) -> Result<u32, RejoinError> {
    let lost = VotingIdentity::of(member);
    let votes = folder.join(VOTES);
    let mut keys = KeyPaths::of_folder(folder).validator_files().map_err(NodeError::from)?;
    if !keys.iter().any(|file| file.address == lost.key) {
        return Err(match keys.unreadable.pop() {
            Some(error) => RejoinError::Folder(error.into()),
            None => RejoinError::NoKey(find_key(folder, lost.key)),
        });
    }
    let current_key = keys.current.map(|file| file.address);
    let next_key = if current_key == Some(lost.key) {
        keys.pending.first().map(|file| file.address)
    } else {
        Some(lost.key)
    };
    let incarnation = lost
        .incarnation
        .checked_add(1)
        .ok_or_else(|| NodeError::Damaged("too many incarnations".to_owned()))?;
    let wanted = JournalBinding {
        seat: VotingIdentity { incarnation, ..lost },
        first_epoch: Epoch(epoch.0.saturating_add(1)),
    };
    // Replacing the journal of a running node would move its votes aside while it is still signing.
    if is_journal_locked(&votes) {
        return Err(RejoinError::HasMemory);
    }
    if let Ok(notes) = files::read_notes(folder)
        && let Some(header) = StoredJournal::open_if_intact(&votes, true)?.and_then(|stored| stored.header())
        && !JournalMetadata::new(header, notes).is_of_other_network(genesis)
    {
        let journal = JournalMetadata::new(header, notes);
        let facts = VotingFacts {
            current_key,
            next_key,
            journal,
            baseline: StartupBaseline::of(header),
            seen_signatures: BTreeMap::new(),
        };
        // Replacing a usable journal would take a working member's vote away until the committee admits the
        // new incarnation.
        if facts.may_sign(lost, epoch.max(journal.earliest_usable_epoch())).is_ok() {
            return Err(RejoinError::HasMemory);
        }
        if journal.notes.binding == Some(wanted) {
            // The node would not offer a copy before enough members have responded. An unused copy is as good as a new
            // journal. Replacing it could discard votes, because the node may begin the journal's first epoch meanwhile.
            if header.epoch.is_none()
                // A replacement key may have voted since the copy was made. Its note may be unreadable only for now.
                && matches!(votes.join(NEXT_NOTE).try_exists(), Ok(false))
                && let Some(identity) = unconfirmed_journal_identity(folder)
            {
                confirm_journal_identity(folder, &identity)?;
            }
            return Ok(incarnation);
        }
    }
    files::create_journal(folder, wanted, Some(genesis))?;
    Ok(incarnation)
}

fn is_journal_locked(votes: &Path) -> bool {
    votes.is_dir() && matches!(NodeDisk::open(votes, true), Err(DiskError::Locked { .. }))
}

/// Returns the path of a key file in the data directory that holds `key`. Searches the `validator.*` files
/// and the `votes.outdated` directories, into which release 0.3.0 moved `validator.next.key`.
fn find_key(folder: &Path, key: Address) -> Option<PathBuf> {
    let mut places =
        std::fs::read_dir(folder).ok()?.flatten().filter_map(|entry| match entry.file_name().to_str()? {
            name if name.starts_with(OUTDATED) => Some(entry.path().join(NEXT_VALIDATOR_KEY_FILE)),
            name => name.starts_with("validator.").then(|| entry.path()),
        });
    places.find(|path| identity::address_in(path).is_ok_and(|found| found == Some(key)))
}
