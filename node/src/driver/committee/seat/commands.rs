//! What an operator's commands do to a member's folder. Only they make a journal; a node never does.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use synod_ledger::disk::DiskError;
use synod_types::address::address_of;
use synod_types::committee::Member;
use synod_types::{Address, B256, Epoch, PublicKey};

use super::files::{self, OUTDATED};
use super::is_mutant;
use super::rule::{Baseline, Facts, MadeFor, Memory, Seat};
use super::vote_journal::{Owner, Stored, VOTES};
use crate::driver::error::NodeError;
use crate::driver::storage::disk::NodeDisk;
use crate::identity::{self, NEXT_VALIDATOR_KEY_FILE, VALIDATOR_KEY_FILE};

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

/// Why a member cannot rejoin with a folder.
#[derive(Debug)]
pub enum RejoinError {
    /// It can vote with the journal that it has.
    HasMemory,
    /// The node would not find the member's key. It may be in this other file.
    NoKey(Option<PathBuf>),
    /// The folder cannot be read or written.
    Folder(NodeError),
}

impl From<NodeError> for RejoinError {
    fn from(error: NodeError) -> Self {
        Self::Folder(error)
    }
}

/// Makes the empty vote journal of a key that was just created, and has never signed. No other key votes with it.
pub fn begin_seat(folder: &Path, key: &PublicKey) -> Result<(), NodeError> {
    begin_seat_in(folder, key, Epoch(0))
}

/// The same for a key that is no member now. A quorum must have confirmed that `first_epoch` has not begun.
pub fn begin_seat_in(folder: &Path, key: &PublicKey, first_epoch: Epoch) -> Result<(), NodeError> {
    files::make(folder, MadeFor { seat: Seat { key: address_of(key), incarnation: 0 }, first_epoch })
}

/// Begins an empty vote journal in a member's folder, for this incarnation of the key that the node finds there.
#[deprecated(since = "0.4.0", note = "`begin_seat` and `synod validator rejoin` bind the journal to its key")]
pub fn begin_member(folder: &Path, incarnation: u32) -> Result<(), NodeError> {
    Stored::open(&folder.join(VOTES), true)?.begin(Owner { incarnation, epoch: None }).map(drop)
}

/// Lets the journal go on under a key that was just created. It does nothing in a folder without a journal.
pub fn note_next_key(folder: &Path, key: &PublicKey) -> Result<(), NodeError> {
    if has_votes(folder) { files::note_next(folder, address_of(key)) } else { Ok(()) }
}

/// Whether a folder has a journal that may count.
pub fn has_votes(folder: &Path) -> bool {
    files::read_notes(folder).is_ok()
}

/// Reads whose vote journal a member's folder holds.
pub fn member_memory(folder: &Path) -> Result<MemberMemory, NodeError> {
    let votes = folder.join(VOTES);
    if !votes.is_dir() {
        return Ok(MemberMemory::Missing);
    }
    if is_in_use(&votes) {
        return Ok(MemberMemory::InUse);
    }
    let owner = Stored::open_if_whole(&votes, true)?.and_then(|stored| stored.owner());
    Ok(owner.map_or(MemberMemory::Missing, |owner| MemberMemory::Of(owner.incarnation)))
}

/// Whether `synod init` may complete a directory around its existing vote journal. The journal must be unused, as
/// `synod validator key` makes it, or name this genesis.
pub fn journal_fits_genesis(folder: &Path, genesis: B256) -> Result<bool, NodeError> {
    let Ok(notes) = files::read_notes(folder) else { return Ok(false) };
    let stored = Stored::open_if_whole(&folder.join(VOTES), true)?;
    let Some(owner) = stored.and_then(|stored| stored.owner()) else { return Ok(false) };
    let is_unused = owner.incarnation == 0 && (owner.epoch.is_none() || is_mutant("gen-3-init-any-journal"));
    Ok(is_unused || notes.genesis == Some(genesis))
}

/// Makes the journal with which `member` votes after `epoch`, and returns its incarnation. A quorum must have confirmed
/// that `epoch` is the present one.
pub fn prepare_rejoin(
    folder: &Path,
    member: &Member,
    epoch: Epoch,
    genesis: B256,
) -> Result<u32, RejoinError> {
    let lost = Seat::of(member);
    let votes = folder.join(VOTES);
    let address_in = |name| identity::address_in(&folder.join(name)).map_err(NodeError::from);
    let present = address_in(VALIDATOR_KEY_FILE)?;
    let next = address_in(NEXT_VALIDATOR_KEY_FILE)?;
    if ![present, next].contains(&Some(lost.key)) {
        return Err(RejoinError::NoKey(find_key(folder, lost.key)));
    }
    let incarnation = lost
        .incarnation
        .checked_add(1)
        .ok_or_else(|| NodeError::Damaged("too many incarnations".to_owned()))?;
    let wanted =
        MadeFor { seat: Seat { incarnation, ..lost }, first_epoch: Epoch(epoch.0.saturating_add(1)) };
    if is_in_use(&votes) {
        return Err(RejoinError::HasMemory);
    }
    if let Ok(notes) = files::read_notes(folder)
        && let Some(owner) = Stored::open_if_whole(&votes, true)?.and_then(|stored| stored.owner())
        && !Memory::new(owner, notes).is_of_other_network(genesis)
    {
        let memory = Memory::new(owner, notes);
        let facts = Facts { present, next, memory, baseline: Baseline::of(owner), shown: BTreeMap::new() };
        if facts.may_sign(lost, epoch.max(memory.earliest())).is_ok() {
            return Err(RejoinError::HasMemory);
        }
        if memory.notes.made_for == Some(wanted) {
            return Ok(incarnation);
        }
    }
    files::make(folder, wanted)?;
    Ok(incarnation)
}

fn is_in_use(votes: &Path) -> bool {
    votes.is_dir() && matches!(NodeDisk::open(votes, true), Err(DiskError::Locked { .. }))
}

/// Looks among the folder's former keys. The release 0.3.0 also put a next key aside with an outdated journal.
fn find_key(folder: &Path, key: Address) -> Option<PathBuf> {
    let mut places =
        std::fs::read_dir(folder).ok()?.flatten().filter_map(|entry| match entry.file_name().to_str()? {
            name if name.starts_with(OUTDATED) => Some(entry.path().join(NEXT_VALIDATOR_KEY_FILE)),
            name => name.starts_with("validator.").then(|| entry.path()),
        });
    places.find(|path| identity::address_in(path).is_ok_and(|found| found == Some(key)))
}
