//! Records the identity of `votes/` in `votes/identity.json`, so that a node notices a copy of its vote journal.
//!
//! The identity is the directory's inode and creation time, which no copy preserves. The device number is left out,
//! because it can change whenever a volume is attached. The first start writes the file, so `synod init` can create
//! a data directory on another machine. A journal without the file counts as intact, unless its
//! [`Marker`] shows a restore.

use std::fmt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_consensus_core::FrameNumber;
use synod_types::Height;

use crate::driver::committee::seat::files;
use crate::driver::committee::seat::marker::{Marker, file_identity};
use crate::driver::committee::seat::vote_journal::VOTES;
use crate::driver::error::NodeError;
use crate::driver::storage::disk::failed;

const IDENTITY_NOTE: &str = "identity.json";
/// The bits of [`IdentityNote::recent_changes`] that are kept. A member restarts at the end of each wait, so four
/// starts are needed to see two changes in a row.
const RECENT_STARTS: u8 = 0b1111;

/// The inode and creation time of `votes/`, in the form that the operator passes to `synod node confirm-move`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectoryIdentity(String);

impl DirectoryIdentity {
    /// Returns the identity of the vote journal in the data directory `folder`.
    ///
    /// # Errors
    /// Fails if there is no journal, or on an I/O error.
    pub fn of_journal(folder: &Path) -> Result<Self, NodeError> {
        let votes = folder.join(VOTES);
        let metadata = votes.metadata().map_err(failed(&votes))?;
        Ok(Self(file_identity(&metadata)))
    }
}

impl fmt::Display for DirectoryIdentity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// Returns the identity of the vote journal in the data directory `folder`, if that journal is a copy with which the
/// node may not vote yet.
pub fn unconfirmed_journal_identity(folder: &Path) -> Option<DirectoryIdentity> {
    let identity = DirectoryIdentity::of_journal(folder).ok()?;
    let note = IdentityNote::read(folder)?;
    (!note.confirms(&identity)).then_some(identity)
}

/// Lets the node in `folder` vote with the journal that has this `identity`. The caller must know that the journal
/// holds all of the member's votes.
///
/// # Errors
/// Fails on an I/O error.
pub fn confirm_journal_identity(folder: &Path, identity: &DirectoryIdentity) -> Result<(), NodeError> {
    let mut note = IdentityNote::read(folder).unwrap_or_default();
    // The markers that have shown the copy would begin another wait. Without a new one, the restore of a backup from
    // before the next start could go unnoticed.
    if !note.confirms(identity) {
        Marker::replace_all(&folder.join(VOTES), FrameNumber(0))?;
        note.has_marker = true;
    }
    note.confirm(identity);
    note.write(folder)
}

/// Makes the vote journal in `folder` count as intact, wherever it is copied before the next start. This is only for
/// test networks, whose members are all restored together or are Byzantine on purpose.
///
/// # Errors
/// Fails on an I/O error.
pub fn forget_journal_identity(folder: &Path) -> std::io::Result<()> {
    Marker::remove_all(&folder.join(VOTES))?;
    match std::fs::remove_file(note_path(folder)) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// The contents of `identity.json`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct IdentityNote {
    /// The identity with which the node may vote.
    confirmed: Option<DirectoryIdentity>,
    /// The identity that the latest start has found.
    last_seen: Option<DirectoryIdentity>,
    /// One bit for each recent start, which is set if that start found a new identity. The latest start is bit 0.
    recent_changes: u8,
    pub(super) baseline: Option<CopyBaseline>,
    /// True once the journal has a durable marker. Release 0.9.0 does not write this field.
    #[serde(default)]
    pub(super) has_marker: bool,
}

/// How far a copied data directory had come when the wait began.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CopyBaseline {
    /// The number of the vote journal's last frame.
    pub(super) last_frame: u64,
    /// The highest block that the copy had stored or voted on.
    pub(super) height: Height,
}

impl IdentityNote {
    pub(super) fn of_first_start(identity: &DirectoryIdentity) -> Self {
        Self { confirmed: Some(identity.clone()), last_seen: Some(identity.clone()), ..Self::default() }
    }

    /// Reads the note, or returns `None` if there is none. A damaged note confirms no identity.
    pub(super) fn read(folder: &Path) -> Option<Self> {
        files::read(&note_path(folder)).unwrap_or_else(|_| Some(Self::default()))
    }

    pub(super) fn write(&self, folder: &Path) -> Result<(), NodeError> {
        files::write(&note_path(folder), self)
    }

    pub(super) fn confirms(&self, identity: &DirectoryIdentity) -> bool {
        self.confirmed.as_ref() == Some(identity)
    }

    pub(super) fn confirm(&mut self, identity: &DirectoryIdentity) {
        self.confirmed = Some(identity.clone());
        self.baseline = None;
    }

    pub(super) fn revoke_confirmation(&mut self) {
        self.confirmed = None;
    }

    /// Records that a start has found `identity`.
    pub(super) fn count_start(&mut self, identity: &DirectoryIdentity) {
        let has_changed = self.last_seen.as_ref() != Some(identity);
        self.recent_changes = (self.recent_changes << 1 | u8::from(has_changed)) & RECENT_STARTS;
        self.last_seen = Some(identity.clone());
    }

    /// Returns true if several recent starts have found a new identity.
    pub(super) fn is_unstable(&self) -> bool {
        self.recent_changes.count_ones() > 1
    }
}

fn note_path(folder: &Path) -> PathBuf {
    folder.join(VOTES).join(IDENTITY_NOTE)
}
