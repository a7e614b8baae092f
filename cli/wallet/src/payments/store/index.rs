//! The index of a journal, which lets a command read only the slots that it needs.
//!
//! ```text
//! pages of sorted (key, value) pairs | run summaries | checkpoint | offsets of the last two parts
//! ```
//!
//! Each part ends with a checksum. The file is replaced as a whole, and is rebuilt from the journal if it is missing or damaged.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

use alloy_primitives::FixedBytes;
use serde::{Deserialize, Serialize};
use synod_client::failure::Outcome;
use synod_files::write::{Durability, replace_with};
use synod_types::Address;
use synod_types::hash::sha256;

use super::log::{JournalFile, damaged_journal_error};
use super::summary::RunSummaries;
use crate::payments::journal::AccountState;
use crate::payments::name::RunMac;
use crate::payments::record::{Call, Payment, Slot};

const PAGE_ENTRIES: u64 = 256;
const ENTRY_BYTES: u64 = 16;
const CHECKSUM_BYTES: u64 = 4;
const FOOTER_BYTES: u64 = 16 + CHECKSUM_BYTES;
/// The maximum number of index pages cached in memory, which take 16 MiB in total.
const CACHED_PAGES: usize = 4_096;

/// A lookup key in the payment journal's index: a nonce, or a hash of a payment attribute such as the
/// recipient. Hashes can collide, so the caller must check each record that it finds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key(u64);

/// A key-value pair in the payment journal's index. For [`Key::nonce`] and [`Key::cancelled`], the value is a
/// record's byte offset in the journal file. For all other keys, it is the nonce of a matching payment.
pub(super) type IndexEntry = (Key, u64);

/// A summary of the payment journal up to the byte offset `position`. When the journal is opened, only the
/// lines after that offset are replayed. Earlier releases cannot parse a checkpoint, so they stop at the journal's header.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct IndexCheckpoint {
    pub(super) position: u64,
    pub(super) fingerprint: Option<u32>,
    /// The byte offsets of the journal records whose payments are unresolved or not yet irreversible.
    #[serde(rename = "open_records", alias = "open")]
    pub(super) open: Vec<u64>,
    /// `None` in an index of release 0.5.0.
    pub(super) account: Option<AccountState>,
    pub(super) entry_count: u64,
}

/// An open index file.
#[derive(Debug)]
pub(super) struct JournalIndex {
    file: File,
    pub(super) checkpoint: IndexCheckpoint,
    summaries: std::ops::Range<u64>,
    pages: HashMap<u64, Vec<IndexEntry>>,
}

impl Key {
    /// The highest index key that represents a nonce. All higher keys are hashes of other payment attributes.
    pub(super) const LAST_NONCE: Self = Self(u64::MAX >> 1);

    pub(super) fn nonce(nonce: u64) -> Self {
        Self(nonce).min(Self::LAST_NONCE)
    }

    /// Returns the index key for finding payments by their batch (run) name or idempotency key, ignoring
    /// case.
    pub(super) fn run(name: &str) -> Self {
        Self::hashed(&[b"run", name.to_lowercase().as_bytes()])
    }

    /// Returns the index key for finding the payments with the same recipient, value and data as `call`.
    pub(super) fn call(call: &Call) -> Self {
        Self::hashed(&[b"call", call.digest().as_slice()])
    }

    /// Returns the index key for finding salvaged payments that equal `call`.
    pub(super) fn salvaged(call: &Call) -> Self {
        Self::hashed(&[b"salvaged", call.digest().as_slice()])
    }

    /// Returns the index key for finding the names that were cancelled without a nonce, in one run or in all.
    pub(super) fn cancelled(run: Option<&str>) -> Self {
        Self::hashed(&[b"cancelled", run.unwrap_or_default().to_lowercase().as_bytes()])
    }

    /// Returns the index key for finding the payments from elsewhere whose claims belong to a run.
    pub(super) fn claimed_run(run: RunMac) -> Self {
        Self::hashed(&[b"claimed run", run.0.as_slice()])
    }

    /// Returns the index key for finding the payments from elsewhere whose tags have this MAC.
    pub(super) fn tag(mac: FixedBytes<7>) -> Self {
        Self::hashed(&[b"tag", mac.as_slice()])
    }

    /// Returns the index key for finding the transactions that have claimed a name, and have succeeded.
    pub(super) fn used_name() -> Self {
        Self::hashed(&[b"used name"])
    }

    /// Returns the index key for finding the payments from elsewhere that carry a claim or a tag.
    pub(super) fn foreign_name() -> Self {
        Self::hashed(&[b"foreign name"])
    }

    /// Returns the index key for finding the salvaged payments that carry no name.
    pub(super) fn unknown_name() -> Self {
        Self::hashed(&[b"nameless"])
    }

    /// Returns the nonce that a key up to [`Self::LAST_NONCE`] stands for.
    pub(super) fn to_nonce(self) -> u64 {
        self.0
    }

    /// Combines two index keys into one, which finds the payments that are in the given batch (`run`) and
    /// also have the given recipient, value and data (`call`).
    pub(super) fn run_and_call(run: Self, call: Self) -> Self {
        Self((run.0 ^ call.0) | !Self::LAST_NONCE.0)
    }

    /// Returns the index key for finding list payments whose recipient has the same first and last four hex
    /// digits as `address`.
    pub(super) fn similar_recipient(address: Address) -> Self {
        Self::hashed(&[b"recipient", &address[..2], &address[18..]])
    }

    fn hashed(parts: &[&[u8]]) -> Self {
        Self(decode_u64(&sha256(parts)[..8]) | !Self::LAST_NONCE.0)
    }
}

/// Appends to `entries` all index entries for the journal record `slot`, which is stored at byte `offset`.
pub(super) fn add_entries(entries: &mut Vec<IndexEntry>, slot: &Slot, offset: u64) {
    entries.push((Key::nonce(slot.nonce), offset));
    if slot.used_name().is_some() {
        entries.push((Key::used_name(), slot.nonce));
    }
    for (index, payment) in slot.payments.iter().enumerate() {
        let call = Key::call(&payment.call);
        let mut keys = vec![call];
        if payment.is_salvaged && (!payment.is_fetched || !slot.carries_name(index)) {
            keys.extend([Key::unknown_name(), Key::salvaged(&payment.call)]);
        }
        if let Some(origin) = &payment.origin {
            let run = Key::run(&origin.run);
            keys.extend([
                run,
                Key::run_and_call(run, call),
                Key::similar_recipient(payment.call.amount_sent().to),
            ]);
        } else if slot.carries_name(index) {
            keys.push(Key::foreign_name());
            keys.extend(slot.claim_of(index).map(|claim| Key::claimed_run(RunMac::of(claim))));
            keys.extend(slot.tag_of(index).map(|tag| Key::tag(tag.mac)));
        }
        entries.extend(keys.into_iter().map(|key| (key, slot.nonce)));
    }
}

/// Returns the index entries for a cancelled name without a nonce, whose record is stored at byte `offset`.
pub(super) fn cancelled_entries(payment: &Payment, offset: u64) -> impl Iterator<Item = IndexEntry> {
    let keys =
        payment.origin.iter().flat_map(|origin| [Key::cancelled(Some(&origin.run)), Key::cancelled(None)]);
    keys.map(move |key| (key, offset))
}

impl IndexCheckpoint {
    /// Fails if the journal was truncated or replaced. It may then lack payments, which would be made again.
    pub(super) fn require_same_journal(&self, log: &JournalFile) -> Outcome<()> {
        if log.fingerprint(self.position) == self.fingerprint {
            return Ok(());
        }
        Err(damaged_journal_error(
            log.path(),
            "the journal has lost or changed payments that its index knows",
        ))
    }
}

impl JournalIndex {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        let footer_start = length.saturating_sub(FOOTER_BYTES);
        let footer = read_section(&file, footer_start..footer_start + FOOTER_BYTES)?;
        let summaries = decode_u64(&footer[..8])..decode_u64(&footer[8..]);
        let checkpoint = serde_json::from_slice(&read_section(&file, summaries.end..footer_start)?)?;
        Ok(Self { file, checkpoint, summaries, pages: HashMap::new() })
    }

    /// Writes an index with the entries of `old` and the `new` ones. Only one page of `old` is in memory at a time.
    pub(super) fn write(
        path: &Path,
        old: Option<&Self>,
        mut new: Vec<IndexEntry>,
        runs: &RunSummaries,
        checkpoint: IndexCheckpoint,
    ) -> io::Result<()> {
        new.sort_unstable();
        let mut new = new.into_iter().peekable();
        let fill = |file: &File| {
            let mut writer = IndexWriter {
                output: BufWriter::new(file),
                page: Vec::new(),
                last: None,
                entry_count: 0,
                length: 0,
            };
            if let Some(old) = old {
                for page in 0..old.checkpoint.entry_count.div_ceil(PAGE_ENTRIES) {
                    for entry in old.read_page(page)? {
                        while let Some(earlier) = new.next_if(|next| *next < entry) {
                            writer.add(earlier)?;
                        }
                        writer.add(entry)?;
                    }
                }
            }
            new.try_for_each(|entry| writer.add(entry))?;
            writer.finish(runs, checkpoint)
        };
        replace_with(path, Durability::Synced, fill).map(drop)
    }

    pub(super) fn summaries(&self) -> io::Result<RunSummaries> {
        Ok(serde_json::from_slice(&read_section(&self.file, self.summaries.clone())?)?)
    }

    /// Returns the greatest index entry that sorts before `bound`, using a binary search over the pages.
    pub(super) fn entry_before(&mut self, bound: IndexEntry) -> io::Result<Option<IndexEntry>> {
        let mut pages = 0..self.checkpoint.entry_count.div_ceil(PAGE_ENTRIES);
        let mut found = None;
        while !pages.is_empty() {
            let middle = pages.start.midpoint(pages.end);
            let entries = self.page(middle)?;
            if entries[0] >= bound {
                pages.end = middle;
                continue;
            }
            found = Some(middle);
            pages.start = middle + 1;
        }
        let Some(page) = found else { return Ok(None) };
        let entries = self.page(page)?;
        Ok(entries[..entries.partition_point(|entry| *entry < bound)].last().copied())
    }

    fn page(&mut self, page: u64) -> io::Result<&[IndexEntry]> {
        if !self.pages.contains_key(&page) {
            if self.pages.len() >= CACHED_PAGES {
                self.pages.clear();
            }
            let entries = self.read_page(page)?;
            self.pages.insert(page, entries);
        }
        Ok(&self.pages[&page])
    }

    fn read_page(&self, page: u64) -> io::Result<Vec<IndexEntry>> {
        let start = page.saturating_mul(PAGE_ENTRIES * ENTRY_BYTES + CHECKSUM_BYTES);
        let count = PAGE_ENTRIES.min(self.checkpoint.entry_count - page * PAGE_ENTRIES);
        let bytes =
            read_section(&self.file, start..start.saturating_add(count * ENTRY_BYTES + CHECKSUM_BYTES))?;
        Ok(bytes
            .chunks(ENTRY_BYTES as usize)
            .map(|entry| (Key(decode_u64(&entry[..8])), decode_u64(&entry[8..])))
            .collect())
    }
}

struct IndexWriter<'a> {
    output: BufWriter<&'a File>,
    page: Vec<u8>,
    last: Option<IndexEntry>,
    entry_count: u64,
    length: u64,
}

impl IndexWriter<'_> {
    fn add(&mut self, entry: IndexEntry) -> io::Result<()> {
        if self.last.replace(entry) == Some(entry) {
            return Ok(());
        }
        let (Key(key), value) = entry;
        self.page.extend_from_slice(&key.to_be_bytes());
        self.page.extend_from_slice(&value.to_be_bytes());
        self.entry_count += 1;
        if self.entry_count.is_multiple_of(PAGE_ENTRIES) { self.end_page() } else { Ok(()) }
    }

    fn end_page(&mut self) -> io::Result<()> {
        let page = std::mem::take(&mut self.page);
        self.write_section(&page).map(drop)
    }

    fn finish(mut self, runs: &RunSummaries, checkpoint: IndexCheckpoint) -> io::Result<()> {
        self.end_page()?;
        let checkpoint = IndexCheckpoint { entry_count: self.entry_count, ..checkpoint };
        let summaries_start = self.write_section(&serde_json::to_vec(runs)?)?;
        let checkpoint_start = self.write_section(&serde_json::to_vec(&checkpoint)?)?;
        self.write_section(&[summaries_start.to_be_bytes(), checkpoint_start.to_be_bytes()].concat())?;
        self.output.flush()
    }

    /// Writes one section of the index file, followed by its checksum, and returns the section's byte offset.
    fn write_section(&mut self, bytes: &[u8]) -> io::Result<u64> {
        let start = self.length;
        self.output.write_all(bytes)?;
        self.output.write_all(&crc32fast::hash(bytes).to_be_bytes())?;
        self.length += bytes.len() as u64 + CHECKSUM_BYTES;
        Ok(start)
    }
}

/// Reads one section of the index file, verifies its trailing checksum, and returns the bytes without the
/// checksum.
fn read_section(file: &File, range: std::ops::Range<u64>) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; range.end.saturating_sub(range.start) as usize];
    file.read_exact_at(&mut bytes, range.start)?;
    let checksum = bytes.split_off(bytes.len().saturating_sub(CHECKSUM_BYTES as usize));
    if checksum != crc32fast::hash(&bytes).to_be_bytes() {
        return Err(io::ErrorKind::InvalidData.into());
    }
    Ok(bytes)
}

fn decode_u64(bytes: &[u8]) -> u64 {
    u64::from_be_bytes(bytes.try_into().expect("eight bytes"))
}
