//! Manages the `votes/` directory: creates it, moves it aside, and reads and writes its metadata files
//! (*notes*).
//!
//! The notes are separate from the journal, so that a command can write them while the node is running, and
//! older releases can still read the journal.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_api::types::NoVote;
use synod_files::read::{self, FileError};
use synod_types::hash::sha256;
use synod_types::{Address, B256};

use super::inject_write_fault;
use super::quarantine::has_lied;
use super::rule::{JournalBinding, JournalNotes};
use super::vote_journal::{JournalHeader, StoredJournal, VOTES};
use crate::driver::error::NodeError;
use crate::driver::storage::disk::rename_durably;

/// The directory to which a vote journal is moved when it must never be used again.
pub(super) const OUTDATED: &str = "votes.outdated";
/// The temporary directory in which a new vote journal is created.
const DRAFT: &str = "votes.new";
pub(super) const SEAT_NOTE: &str = "seat.json";
pub(super) const NEXT_NOTE: &str = "next.json";
pub(super) const NETWORK_NOTE: &str = "network.json";
const NOTE_LIMIT: usize = 1024;

/// The contents of `network.json`: the genesis hash that the vote journal belongs to. The checksum
/// distinguishes a damaged file from another network's file.
#[derive(PartialEq, Serialize, Deserialize)]
struct NetworkNote {
    genesis: B256,
    checksum: B256,
}

impl NetworkNote {
    fn of(genesis: B256) -> Self {
        Self { genesis, checksum: sha256(&[genesis.as_slice()]) }
    }
}

/// Reads the metadata files in `votes/`, or returns the reason why the node has no usable vote journal.
pub(super) fn read_notes(folder: &Path) -> Result<JournalNotes, NoVote> {
    let votes = folder.join(VOTES);
    if has_lied(folder) {
        return Err(NoVote::Lied);
    }
    if !votes.is_dir() {
        return Err(if folder.join(OUTDATED).is_dir() { NoVote::Outdated } else { NoVote::Missing });
    }
    Ok(JournalNotes {
        binding: read(&votes.join(SEAT_NOTE))?,
        next_key: read(&votes.join(NEXT_NOTE)).unwrap_or(None),
        genesis: read_genesis(&votes),
    })
}

pub(super) fn write_network_note(folder: &Path, genesis: B256) -> Result<(), NodeError> {
    write(&folder.join(VOTES).join(NETWORK_NOTE), &NetworkNote::of(genesis))
}

pub(super) fn write_seat_note(folder: &Path, binding: JournalBinding) -> Result<(), NodeError> {
    write(&folder.join(VOTES).join(SEAT_NOTE), &binding)
}

pub(super) fn write_next_key_note(folder: &Path, key: Address) -> Result<(), NodeError> {
    write(&folder.join(VOTES).join(NEXT_NOTE), &key)
}

/// Atomically creates an empty vote journal, moving any existing journal aside. `genesis` is `None` if the
/// journal's network does not exist yet.
pub(super) fn create_journal(
    folder: &Path,
    binding: JournalBinding,
    genesis: Option<B256>,
) -> Result<(), NodeError> {
    let draft = folder.join(DRAFT);
    let votes = folder.join(VOTES);
    if draft.exists() {
        fs::remove_dir_all(&draft).map_err(io_error_at(&draft))?;
    }
    StoredJournal::open(&draft, true)?
        .reset(JournalHeader { incarnation: binding.seat.incarnation, epoch: None })?;
    write(&draft.join(SEAT_NOTE), &binding)?;
    if let Some(genesis) = genesis {
        write(&draft.join(NETWORK_NOTE), &NetworkNote::of(genesis))?;
    }
    if votes.exists() {
        move_journal_aside(folder)?;
    }
    inject_write_fault()?;
    rename_durably(&draft, &votes)
}

/// Renames `votes/`, so that this member never votes with that journal again.
pub(super) fn move_journal_aside(folder: &Path) -> Result<(), NodeError> {
    let mut aside = folder.join(OUTDATED);
    for number in 2u64.. {
        if !aside.exists() {
            break;
        }
        aside = folder.join(format!("{OUTDATED}.{number}"));
    }
    inject_write_fault()?;
    rename_durably(&folder.join(VOTES), &aside)
}

/// Reads the genesis hash that the vote journal belongs to. A damaged metadata file is treated as absent, so
/// that it does not stop an otherwise intact member from voting.
fn read_genesis(votes: &Path) -> Option<B256> {
    let note: NetworkNote = read(&votes.join(NETWORK_NOTE)).ok()??;
    (note == NetworkNote::of(note.genesis)).then_some(note.genesis)
}

pub(super) fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, NoVote> {
    match read::read_text(path, NOTE_LIMIT) {
        Ok(text) => serde_json::from_str(&text).map(Some).map_err(|_| NoVote::Missing),
        Err(FileError::Read { source, .. }) if source.kind() == ErrorKind::NotFound => Ok(None),
        Err(_) => Err(NoVote::Missing),
    }
}

pub(super) fn write(path: &Path, note: &impl Serialize) -> Result<(), NodeError> {
    let text = serde_json::to_string(note).expect("a note always serializes") + "\n";
    inject_write_fault()?;
    synod_files::write::replace(path, text.as_bytes()).map_err(io_error_at(path))
}

fn io_error_at(path: &Path) -> impl Fn(std::io::Error) -> NodeError {
    move |error| NodeError::Folder { path: path.to_owned(), problem: error.to_string() }
}
