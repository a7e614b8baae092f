//! Records how much of a journal was synced, so that lost records are not mistaken for an interrupted write.
//!
//! The number is written after each sync of the journal, but is not synced itself. After a power cut it may be
//! too low, and never too high.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use synod_client::failure::{Failure, Outcome};
use synod_files::read::read_bytes;
use synod_files::write::{Existing, write_private};

use super::log::{JournalFile, checked_json, checksum, damaged_journal_error, disk_error};

const FILE_LIMIT: usize = 64;

/// A journal's length file, open for writing. The caller must hold the journal's lock.
#[derive(Debug)]
pub(super) struct SyncedLength {
    file: File,
    path: PathBuf,
}

/// The length that a journal must have, according to its length file.
pub(super) enum ExpectedLength {
    AtLeast(u64),
    /// There is no file, as with a journal of release 0.5.0.
    Unrecorded,
    Unreadable,
}

impl SyncedLength {
    pub(super) fn open(journal: &Path) -> Outcome<Self> {
        if !matches!(read(journal), ExpectedLength::AtLeast(_)) {
            replace(journal, 0)?;
        }
        let path = length_file_path(journal);
        let file = File::options().write(true).open(&path).map_err(|error| Failure::file(&path, &error))?;
        Ok(Self { file, path })
    }

    pub(super) fn record(&self, length: u64) -> Outcome<()> {
        self.file
            .write_all_at(format_length_line(length).as_bytes(), 0)
            .map_err(|error| disk_error(&self.path, &error))
    }
}

impl ExpectedLength {
    /// Fails if the journal, which has been read to its end, may have lost synced records.
    pub(super) fn check(self, log: &JournalFile, path: &Path) -> Outcome<()> {
        let is_whole = match self {
            Self::AtLeast(length) => log.position >= length,
            Self::Unrecorded => could_be_truncated_record(&log.tail()?),
            Self::Unreadable => log.position > 0 && log.tail()?.is_empty(),
        };
        if is_whole {
            return Ok(());
        }
        Err(damaged_journal_error(
            path,
            &format!("the records after byte {} are missing or unreadable", log.position),
        ))
    }
}

pub(super) fn read(journal: &Path) -> ExpectedLength {
    let path = length_file_path(journal);
    if path.metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
        return ExpectedLength::Unrecorded;
    }
    let bytes = read_bytes(&path, FILE_LIMIT).unwrap_or_default();
    let length = checked_json(bytes.trim_ascii_end()).and_then(|json| serde_json::from_slice(json).ok());
    length.map_or(ExpectedLength::Unreadable, ExpectedLength::AtLeast)
}

/// Replaces the length file durably.
pub(super) fn replace(journal: &Path, length: u64) -> Outcome<()> {
    let path = length_file_path(journal);
    write_private(&path, format_length_line(length).as_bytes(), Existing::Replace)
        .map_err(|error| disk_error(&path, &error))
}

/// Returns true if `tail` is empty, or could be the beginning of a record.
fn could_be_truncated_record(tail: &[u8]) -> bool {
    tail.iter().take(8).all(u8::is_ascii_hexdigit) && !tail.contains(&0) && !tail.contains(&0xff)
}

fn length_file_path(journal: &Path) -> PathBuf {
    journal.with_extension("length")
}

/// Every line has the same width, so that it can be overwritten in place.
fn format_length_line(length: u64) -> String {
    let number = format!("{length:>20}");
    format!("{}{number}\n", checksum(number.as_bytes()))
}
