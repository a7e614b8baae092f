//! Reads and writes the payment journal's file. Each line holds one record, as a checksum followed by JSON.
//!
//! Lines are only appended, and the newest line for a nonce supersedes the earlier ones. A crash can only
//! truncate the last line, which is then dropped. Any other damage stops the wallet, because it could not
//! tell which payments were made.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_client::failure::{Failure, Outcome};

use crate::payments::record::Slot;
use crate::tokens::asset::Transfer;

/// The maximum length of a line in the payment journal, in bytes. A line holds all transactions for one
/// nonce, and this limit allows hundreds of fee bumps of the largest transaction.
const LINE_LIMIT: u64 = 256 * 1024 * 1024;
/// The length of a line's checksum and of the space after it.
const PREFIX: usize = 9;

/// One record of the payment journal, stored as one line of its file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant, reason = "nearly all records are slots")]
pub(super) enum Record<'a> {
    /// The complete new state of one nonce's payments, which supersedes earlier lines for that nonce.
    Slot(Cow<'a, Slot>),
    /// The user has started to pay these transfers from a payment list again, with `--again`.
    RepeatBegun(Vec<Transfer>),
    /// The repeated payment of these transfers (`--again`) is complete, and the user has seen the result.
    RepeatFinished(Vec<Transfer>),
}

/// An open journal file.
#[derive(Debug)]
pub(super) struct Log {
    file: File,
    path: PathBuf,
    /// The byte offset just after the last complete journal line that was read or written.
    pub(super) position: u64,
}

impl Log {
    pub(super) fn open(path: &Path, is_writable: bool) -> Outcome<Self> {
        let opened = File::options()
            .read(true)
            .write(is_writable)
            .create(is_writable)
            .truncate(false)
            .mode(0o600)
            .open(path);
        let file = opened.map_err(|error| Failure::file(path, &error))?;
        Ok(Self { file, path: path.to_owned(), position: 0 })
    }

    /// Takes an exclusive lock on the journal file. Other processes and threads cannot write to the journal
    /// until the returned handle is dropped.
    pub(super) fn lock(&self) -> Outcome<File> {
        let locked = File::options().write(true).open(&self.path).and_then(|file| file.lock().map(|()| file));
        locked.map_err(|error| self.failure(&error))
    }

    /// Reads the journal records that have not been read yet, and passes each to `apply` with its byte
    /// offset.
    pub(super) fn read_new(&mut self, mut apply: impl FnMut(u64, Record<'_>)) -> Outcome<()> {
        let mut reader = BufReader::new(&self.file);
        reader.seek(SeekFrom::Start(self.position)).map_err(|error| self.failure(&error))?;
        while let Some((record, length)) = self.read_line(&mut reader, self.position)? {
            apply(self.position, record);
            self.position += length;
        }
        Ok(())
    }

    /// Reads the record of one nonce's payments from the journal line at byte `offset`.
    pub(super) fn slot_at(&self, offset: u64) -> Outcome<Slot> {
        let mut reader = BufReader::with_capacity(2_048, &self.file);
        reader.seek(SeekFrom::Start(offset)).map_err(|error| self.failure(&error))?;
        match self.read_line(&mut reader, offset)? {
            Some((Record::Slot(slot), _)) => Ok(slot.into_owned()),
            _ => Err(damaged(&self.path, &format!("the record at byte {offset} is missing"))),
        }
    }

    /// Appends records to the journal file, and returns their byte offsets. The caller must hold the file
    /// lock, and must have read all existing lines.
    pub(super) fn append<'a>(&mut self, records: impl Iterator<Item = Record<'a>>) -> Outcome<Vec<u64>> {
        // The previous line end is written again, in case an editor has removed it.
        let start = self.position.saturating_sub(1);
        let mut bytes = if self.position > 0 { vec![b'\n'] } else { Vec::new() };
        let mut offsets = Vec::new();
        for record in records {
            offsets.push(start + bytes.len() as u64);
            let json = serde_json::to_vec(&record).expect("a record always serializes");
            bytes.extend_from_slice(checksum(&json).as_bytes());
            bytes.extend_from_slice(&json);
            bytes.push(b'\n');
        }
        let write = || {
            if self.file.metadata()?.len() > self.position {
                self.file.set_len(self.position)?;
            }
            self.file.write_all_at(&bytes, start)
        };
        write().map_err(|error| self.failure(&error))?;
        self.position = start + bytes.len() as u64;
        Ok(offsets)
    }

    pub(super) fn sync(&self) -> Outcome<()> {
        self.file.sync_data().map_err(|error| self.failure(&error))
    }

    /// Returns a checksum of up to 1 KiB of the journal before byte offset `end`, excluding the final
    /// newline. The index stores this checksum to detect a journal that was truncated or replaced.
    pub(super) fn fingerprint(&self, end: u64) -> Option<u32> {
        let start = end.saturating_sub(1_024);
        let mut bytes = vec![0; (end - start).saturating_sub(1) as usize];
        self.file.read_exact_at(&mut bytes, start).ok()?;
        Some(crc32fast::hash(&bytes))
    }

    /// Reads the next journal record, and returns it with the length of its line. Returns `None` at the end
    /// of the file, or if the last line is truncated.
    fn read_line(&self, reader: &mut impl BufRead, offset: u64) -> Outcome<Option<(Record<'static>, u64)>> {
        let mut line = Vec::new();
        reader.take(LINE_LIMIT).read_until(b'\n', &mut line).map_err(|error| self.failure(&error))?;
        let is_last = line.pop_if(|last| *last == b'\n').is_none() && (line.len() as u64) < LINE_LIMIT;
        let damage = |problem: &str| damaged(&self.path, &format!("the record at byte {offset} {problem}"));
        let Some(json) = checked_json(&line) else {
            let has_damaged_end = line.split_last().is_some_and(|(_, rest)| checked_json(rest).is_some());
            return if is_last && !has_damaged_end {
                Ok(None)
            } else {
                Err(damage("does not match its checksum"))
            };
        };
        match serde_json::from_slice(json) {
            Ok(Record::Slot(slot)) if !slot.is_consistent() => Err(damage("contradicts itself")),
            Ok(record) => Ok(Some((record, line.len() as u64 + 1))),
            Err(error) => Err(damage(&format!("may come from a later release: {error}"))),
        }
    }

    fn failure(&self, error: &io::Error) -> Failure {
        Failure::file(&self.path, error)
            .hint("run the same command again once the disk works; nothing is paid twice")
    }
}

/// Builds the error for a damaged payment journal, which advises restoring a backup.
pub(super) fn damaged(path: &Path, problem: &str) -> Failure {
    Failure::failed("journal_damaged", format!("{}: {problem}", path.display())).hint(
        "restore the file from a backup; without it, the wallet does not know which payments it has made",
    )
}

fn checksum(json: &[u8]) -> String {
    format!("{:08x} ", crc32fast::hash(json))
}

fn checked_json(line: &[u8]) -> Option<&[u8]> {
    let (prefix, json) = line.split_at_checked(PREFIX)?;
    (prefix == checksum(json).as_bytes()).then_some(json)
}
