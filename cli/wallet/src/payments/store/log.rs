//! Reads and writes the payment journal's file. Each line holds one record, as a CRC-32 in eight hex digits, a
//! space and JSON.
//!
//! - The first record is a header, at which earlier releases stop.
//! - A `slot` record holds all payments and transactions of one nonce.
//! - An `unsigned` record holds a payment without a nonce.
//! - A `group` record makes the following records count only together.
//!
//! Lines are only appended, and the newest line for a nonce supersedes the earlier ones. A crash can only
//! truncate the last write, which is then dropped whole. Any other damage stops the wallet, because it could
//! not tell which payments were made.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, sync_folder, write_private};

use super::length;
use crate::payments::journal::{Journal, JournalRecord};
use crate::payments::record::Slot;

/// The maximum length of a line in the payment journal, in bytes. A line holds all transactions for one
/// nonce, and this limit allows hundreds of fee bumps of the largest transaction.
const LINE_LIMIT: u64 = 256 * 1024 * 1024;
/// The length of a line's checksum and of the space after it.
const PREFIX: usize = 9;

/// A record of the current format, or of an earlier one.
pub(super) trait Line: DeserializeOwned {
    /// For a record that begins a group, returns the number of records in that group.
    fn group_size(&self) -> Option<usize>;
    fn is_consistent(&self) -> bool;
}

impl Line for JournalRecord<'static> {
    fn group_size(&self) -> Option<usize> {
        if let Self::Group(size) = self { Some(*size) } else { None }
    }

    fn is_consistent(&self) -> bool {
        let Self::Slot(slot) = self else { return true };
        Slot::are_consistent(slot.payments.len(), &slot.attempts)
    }
}

/// An open journal file.
#[derive(Debug)]
pub(super) struct JournalFile {
    file: File,
    path: PathBuf,
    /// The byte offset just after the last complete journal line that was read or written.
    pub(super) position: u64,
}

impl JournalFile {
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

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Takes an exclusive lock on the journal file. Other processes and threads cannot write to the journal
    /// until the returned handle is dropped.
    pub(super) fn lock(&self) -> Outcome<File> {
        let locked = File::options().write(true).open(&self.path).and_then(|file| file.lock().map(|()| file));
        locked.map_err(|error| self.failure(&error))
    }

    /// Reads the journal records that have not been read yet, and passes each to `apply` with its byte
    /// offset.
    pub(super) fn read_new<R: Line>(&mut self, mut apply: impl FnMut(u64, R)) -> Outcome<()> {
        let mut reader = BufReader::new(&self.file);
        reader.seek(SeekFrom::Start(self.position)).map_err(|error| self.failure(&error))?;
        let mut end = self.position;
        let mut group = Vec::new();
        let mut group_size = 1;
        while let Some((record, length)) = self.read_line::<R>(&mut reader, end)? {
            match record.group_size() {
                Some(size) => group_size = size,
                None => group.push((end, record)),
            }
            end += length;
            if group.len() >= group_size {
                for (offset, record) in group.drain(..) {
                    apply(offset, record);
                }
                self.position = end;
                group_size = 1;
            }
        }
        Ok(())
    }

    /// Passes every intact record of a damaged journal to `apply`.
    pub(super) fn read_intact<R: Line>(&self, mut apply: impl FnMut(R)) -> Outcome<()> {
        let mut reader = BufReader::new(&self.file);
        loop {
            let mut line = Vec::new();
            (&mut reader)
                .take(LINE_LIMIT)
                .read_until(b'\n', &mut line)
                .map_err(|error| self.failure(&error))?;
            if line.is_empty() {
                return Ok(());
            }
            // Zeros may have replaced the previous line's end.
            for json in line.trim_ascii_end().split(|byte| *byte == 0).filter_map(checked_json) {
                match serde_json::from_slice::<R>(json) {
                    Ok(record) if !record.is_consistent() => {}
                    Ok(record) => apply(record),
                    Err(error) => return Err(self.unknown_record_error(&error)),
                }
            }
        }
    }

    /// Returns the first bytes after the last complete write.
    pub(super) fn tail(&self) -> Outcome<Vec<u8>> {
        let mut file = &self.file;
        let mut tail = Vec::new();
        let read = file
            .seek(SeekFrom::Start(self.position))
            .and_then(|_| file.take(LINE_LIMIT).read_to_end(&mut tail));
        read.map(|_| tail).map_err(|error| self.failure(&error))
    }

    /// Reads the record of one nonce's payments from the journal line at byte `offset`.
    pub(super) fn slot_at(&self, offset: u64) -> Outcome<Slot> {
        match self.record_at(offset)? {
            JournalRecord::Slot(slot) => Ok(slot.into_owned()),
            _ => Err(self.missing_record_error(offset)),
        }
    }

    pub(super) fn record_at<R: Line>(&self, offset: u64) -> Outcome<R> {
        let mut reader = BufReader::with_capacity(2_048, &self.file);
        reader.seek(SeekFrom::Start(offset)).map_err(|error| self.failure(&error))?;
        self.read_line(&mut reader, offset)?
            .map(|(record, _)| record)
            .ok_or_else(|| self.missing_record_error(offset))
    }

    /// Appends records to the journal file, and returns their byte offsets. The caller must hold the file
    /// lock, and must have read all existing lines.
    pub(super) fn append(&mut self, records: &[JournalRecord<'_>]) -> Outcome<Vec<u64>> {
        // The previous line end is written again, in case an editor has removed it.
        let start = self.position.saturating_sub(1);
        let mut bytes = if self.position > 0 { vec![b'\n'] } else { Vec::new() };
        let mut offsets = Vec::new();
        if records.len() > 1 {
            push_line(&mut bytes, &JournalRecord::Group(records.len()));
        }
        for record in records {
            offsets.push(start + bytes.len() as u64);
            push_line(&mut bytes, record);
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
    fn read_line<R: Line>(&self, reader: &mut impl BufRead, offset: u64) -> Outcome<Option<(R, u64)>> {
        let mut line = Vec::new();
        reader.take(LINE_LIMIT).read_until(b'\n', &mut line).map_err(|error| self.failure(&error))?;
        let is_last = line.pop_if(|last| *last == b'\n').is_none() && (line.len() as u64) < LINE_LIMIT;
        let damage = |problem: &str| {
            damaged_journal_error(&self.path, &format!("the record at byte {offset} {problem}"))
        };
        let Some(json) = checked_json(&line) else {
            let has_damaged_end = line.split_last().is_some_and(|(_, rest)| checked_json(rest).is_some());
            return if is_last && !has_damaged_end {
                Ok(None)
            } else {
                Err(damage("does not match its checksum"))
            };
        };
        match serde_json::from_slice::<R>(json) {
            Ok(record) if !record.is_consistent() => Err(damage("contradicts itself")),
            Ok(record) => Ok(Some((record, line.len() as u64 + 1))),
            Err(error) => Err(self.unknown_record_error(&error)),
        }
    }

    fn unknown_record_error(&self, error: &serde_json::Error) -> Failure {
        damaged_journal_error(&self.path, &format!("a record may come from a later release: {error}"))
            .hint("use the release that wrote this journal")
    }

    fn missing_record_error(&self, offset: u64) -> Failure {
        damaged_journal_error(&self.path, &format!("the record at byte {offset} is missing"))
    }

    fn failure(&self, error: &io::Error) -> Failure {
        disk_error(&self.path, error)
    }
}

/// Returns true if the file at `path` begins as a journal of the current format does.
pub(super) fn has_header(path: &Path) -> bool {
    let mut header = Vec::new();
    push_line(&mut header, &JournalRecord::Header);
    let header = header.trim_ascii_end();
    let mut found = vec![0; header.len()];
    File::open(path).and_then(|file| file.read_exact_at(&mut found, 0)).is_ok() && found == header
}

/// Replaces the file at `path` with the loaded records of `journal`, durably and as a whole.
pub(super) fn replace(path: &Path, journal: &Journal) -> Outcome<()> {
    let mut bytes = Vec::new();
    for record in journal.all_records() {
        push_line(&mut bytes, &record);
    }
    // The index and the length describe the old file, and would make the new one look damaged.
    let index = path.with_extension("index");
    if index.exists() {
        fs::remove_file(&index).map_err(|error| Failure::file(&index, &error))?;
    }
    length::replace(path, 0)?;
    write_private(path, &bytes, Existing::Replace).map_err(|error| disk_error(path, &error))?;
    length::replace(path, bytes.len() as u64)
}

/// Copies the journal at `path` durably to a file whose extension is `label` and a number, and returns that file's path.
pub(super) fn keep_copy(path: &Path, label: &str) -> Outcome<PathBuf> {
    let copy = || {
        let mut names = (1..u32::MAX).map(|number| path.with_extension(format!("{label}-{number}")));
        let copy = names.find(|name| !name.exists()).ok_or(io::ErrorKind::AlreadyExists)?;
        fs::copy(path, &copy)?;
        File::open(&copy)?.sync_all()?;
        sync_folder(path.parent().expect("the journal is in a directory"))?;
        Ok(copy)
    };
    copy().map_err(|error| Failure::file(path, &error))
}

/// Builds the error for a journal's file that the disk fails to read or write.
pub(super) fn disk_error(path: &Path, error: &io::Error) -> Failure {
    Failure::file(path, error).hint("run the same command again once the disk works; nothing is paid twice")
}

/// Builds the error for a damaged payment journal.
pub(super) fn damaged_journal_error(path: &Path, problem: &str) -> Failure {
    let account = path.file_stem().unwrap_or_default().display();
    Failure::failed(codes::JOURNAL_DAMAGED, format!("{}: {problem}", path.display())).hint(format!(
        "without this journal, payments could be repeated; restore a backup if you have one, and in any case run \
         `synod wallet salvage --from {account}`"
    ))
}

/// Appends a record's line to `bytes`.
pub(super) fn push_line(bytes: &mut Vec<u8>, record: &JournalRecord<'_>) {
    let json = serde_json::to_vec(record).expect("a record always serializes");
    bytes.extend_from_slice(checksum(&json).as_bytes());
    bytes.extend_from_slice(&json);
    bytes.push(b'\n');
}

pub(super) fn checksum(json: &[u8]) -> String {
    format!("{:08x} ", crc32fast::hash(json))
}

pub(super) fn checked_json(line: &[u8]) -> Option<&[u8]> {
    let (prefix, json) = line.split_at_checked(PREFIX)?;
    (prefix == checksum(json).as_bytes()).then_some(json)
}
