//! Persists locally submitted transactions in `pool.log`, so that they survive a restart.
//!
//! The file starts with a header that identifies the format and the chain. Each following frame holds a
//! length, the first eight bytes of a SHA-256 checksum, and a transaction's canonical bytes. A submission is
//! appended and synced before the client gets a response. After a restart, the logged transactions are
//! resubmitted unless their nonces have been used in the meantime, so frames never need to be deleted. The log
//! ends at the first incomplete frame, which belongs to a submission that was never acknowledged.
//!
//! The file's size is bounded. When it exceeds twice the size of the pending transactions plus `SLACK`, it is
//! rewritten under another name, synced and renamed (GEN-12). After a failed write or sync, the log rejects
//! all further writes (GEN-4).
//!
//! The rewrite keeps no transaction that a block has included. If a reorganisation reverts that block, the
//! transaction is not logged again, because a starting node also reads the reverted blocks in its block log.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use foldhash::HashMap;
use synod_types::codec::TRANSACTION_LIMIT;
use synod_types::hash::{sha256, sha256_each};
use synod_types::{Address, B256, Transaction};

use synod_files::full_disk;
use synod_files::write::{self, Durability};

const MAGIC: &[u8; 8] = b"synpool1";
/// The size of the file header: the magic bytes and the genesis hash.
const HEAD: usize = 8 + 32;
/// The size of a frame header: the length and the checksum.
const FRAME_HEAD: usize = 4 + 8;
/// The file is compacted when it exceeds twice the size of the pending transactions by this many bytes.
const SLACK: u64 = 4 * 1024 * 1024;
/// The maximum size of `pool.log` in bytes, which is enough for any mempool. Data beyond this limit is not
/// read.
const LONGEST: u64 = 192 * 1024 * 1024;
/// The number of transactions that compaction encodes and hashes at a time.
const REWRITE_GROUP: usize = 32;

/// An error from reading or writing `pool.log`.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// An I/O operation failed.
    #[error("pool.log: {0}; free up space or repair the disk, then restart the node")]
    Disk(#[from] io::Error),
    /// The file belongs to another chain.
    #[error(
        "pool.log belongs to another chain: start the node in its own data directory, or move the file away, which \
         drops its pending transactions"
    )]
    OtherChain,
    /// An earlier write failed, so the file's content is unknown.
    #[error("an earlier write to pool.log failed: restart the node")]
    Failed,
    /// The file has reached its size limit.
    #[error("pool.log is full")]
    Full,
}

/// The contents recovered from `pool.log` at startup.
#[derive(Debug, Default)]
pub struct Recovered {
    /// The logged transactions in arrival order. Their signatures must be verified again.
    pub transactions: Vec<Transaction>,
    /// The number of bytes truncated from the end of the file because of an incomplete frame.
    pub torn_bytes: u64,
}

impl Recovered {
    /// Returns the transactions that are worth a signature check. Most of the log has usually been included in
    /// blocks, which `next_nonce` shows for each sender.
    ///
    /// Transactions that share a nonce are all returned, so that the mempool can still tell which replaced which.
    pub fn into_unfinished(self, next_nonce: impl Fn(&Address) -> u64) -> Vec<Transaction> {
        let slots: Vec<(Address, u64)> = self
            .transactions
            .iter()
            .map(|transaction| (transaction.sender(), transaction.body().nonce))
            .collect();
        let mut counts = HashMap::<_, usize>::default();
        for slot in &slots {
            *counts.entry(slot).or_default() += 1;
        }

        let mut unfinished = Vec::new();
        for (transaction, slot @ (sender, nonce)) in self.transactions.into_iter().zip(&slots) {
            if *nonce >= next_nonce(sender) || counts[slot] > 1 {
                unfinished.push(transaction);
            }
        }
        unfinished
    }
}

/// An open `pool.log`, the append-only log of locally submitted transactions.
#[derive(Debug)]
pub struct PoolLog {
    path: PathBuf,
    file: File,
    genesis: B256,
    length: u64,
    /// The size limit, which is [`LONGEST`] outside tests.
    longest: u64,
    sync: bool,
    failed: bool,
}

impl PoolLog {
    /// Opens or creates the log for the chain with this genesis hash, and truncates any incomplete frame. If
    /// `sync` is false, writes are never synced, which is meant for tests and benchmarks.
    pub fn open(path: &Path, genesis: B256, sync: bool) -> Result<(Self, Recovered), JournalError> {
        let mut file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        let mut bytes = Vec::new();
        (&mut file).take(LONGEST).read_to_end(&mut bytes)?;
        let whole_length = file.metadata()?.len();
        let (recovered, length) = read_log(&bytes, genesis)?;
        let mut log = Self {
            path: path.to_owned(),
            file,
            genesis,
            length: length as u64,
            longest: LONGEST,
            sync,
            failed: false,
        };
        if length == 0 {
            log.reset_to_header()?;
        } else {
            if whole_length != log.length {
                log.file.set_len(log.length)?;
            }
            // The previous process may have been killed between a write and its sync. A client that submits
            // one of those transactions again is acknowledged without a further write.
            log.sync_file()?;
            log.sync_folder()?;
        }
        log.file.seek(SeekFrom::Start(log.length))?;
        let torn_bytes = whole_length.saturating_sub(length as u64);
        Ok((log, Recovered { transactions: recovered, torn_bytes }))
    }

    /// Appends canonically encoded transactions with a single sync. They are durable when the call returns.
    ///
    /// # Errors
    /// Returns a [`JournalError`] if the log is full or the write fails. After a failed write or sync, every
    /// later call fails.
    pub fn append<B: AsRef<[u8]>>(&mut self, transactions: &[B]) -> Result<(), JournalError> {
        if self.failed {
            return Err(JournalError::Failed);
        }
        let frames = encode_frames(transactions);
        if self.length + frames.len() as u64 > self.longest {
            return Err(JournalError::Full);
        }
        let written = full_disk::fail_if_simulated().and_then(|()| self.file.write_all(&frames));
        let written = written.and_then(|()| self.sync_file());
        self.failed = written.is_err();
        written?;
        self.length += frames.len() as u64;
        Ok(())
    }

    /// Appends transactions like [`Self::append`], and compacts the file if it is full or has grown enough.
    /// `live` returns all pending transactions, including the new ones, and `live_bytes` is their size.
    ///
    /// # Errors
    /// Returns a [`JournalError`] if writing fails.
    pub fn record<B: AsRef<[u8]>>(
        &mut self,
        transactions: &[B],
        live_bytes: usize,
        live: impl FnOnce() -> Vec<Transaction>,
    ) -> Result<(), JournalError> {
        let needs_compaction = match self.append(transactions) {
            Ok(()) => self.is_due(live_bytes),
            // The new transactions are among the live ones, so the compaction writes and syncs them.
            Err(JournalError::Full) => true,
            Err(error) => return Err(error),
        };
        if needs_compaction {
            self.compact(&live())?;
        }
        Ok(())
    }

    /// Returns true if the file has grown enough to need [`Self::compact`]. `live_bytes` is the size of the
    /// transactions that are still pending.
    pub fn is_due(&self, live_bytes: usize) -> bool {
        self.length > (live_bytes as u64).saturating_mul(2).saturating_add(SLACK)
    }

    /// Rewrites the file so that it contains only the `live` transactions.
    ///
    /// # Errors
    /// Returns a [`JournalError`] if writing fails. The old file is then kept, and the log rejects further
    /// writes.
    pub fn compact<'a>(
        &mut self,
        live: impl IntoIterator<Item = &'a Transaction>,
    ) -> Result<(), JournalError> {
        if self.failed {
            return Err(JournalError::Failed);
        }
        let rewritten = self.rewrite(live);
        self.failed = rewritten.is_err();
        Ok(rewritten?)
    }

    /// Returns the file's length in bytes.
    pub fn length(&self) -> u64 {
        self.length
    }

    fn rewrite<'a>(&mut self, live: impl IntoIterator<Item = &'a Transaction>) -> io::Result<()> {
        let durability = if self.sync { Durability::Synced } else { Durability::Unsynced };
        let mut length = HEAD as u64;
        let fresh = write::replace_with(&self.path, durability, |fresh| {
            let mut writer = io::BufWriter::new(fresh);
            writer.write_all(&file_header(self.genesis))?;
            let mut live = live.into_iter().map(Transaction::to_bytes).peekable();
            while live.peek().is_some() {
                let group: Vec<_> = live.by_ref().take(REWRITE_GROUP).collect();
                let frames = encode_frames(&group);
                writer.write_all(&frames)?;
                length += frames.len() as u64;
            }
            writer.flush()
        })?;
        self.file = fresh;
        self.length = length;
        Ok(())
    }

    fn reset_to_header(&mut self) -> io::Result<()> {
        self.file.set_len(0)?;
        self.file.seek(SeekFrom::Start(0))?;
        self.file.write_all(&file_header(self.genesis))?;
        self.sync_file()?;
        self.sync_folder()?;
        self.length = HEAD as u64;
        Ok(())
    }

    fn sync_file(&self) -> io::Result<()> {
        if self.sync { self.file.sync_data() } else { Ok(()) }
    }

    fn sync_folder(&self) -> io::Result<()> {
        if !self.sync {
            return Ok(());
        }
        match self.path.parent() {
            Some(folder) if folder.as_os_str().is_empty() => synod_files::write::sync_folder(Path::new(".")),
            Some(folder) => synod_files::write::sync_folder(folder),
            None => Ok(()),
        }
    }
}

fn file_header(genesis: B256) -> Vec<u8> {
    [MAGIC.as_slice(), genesis.as_slice()].concat()
}

/// Returns the concatenated frames of encoded transactions.
fn encode_frames<B: AsRef<[u8]>>(transactions: &[B]) -> Vec<u8> {
    let encodings = transactions.iter().map(B::as_ref);
    let checksums = sha256_each(encodings.clone(), |bytes, message| message.extend_from_slice(bytes));
    let mut frames = Vec::with_capacity(encodings.clone().map(|bytes| FRAME_HEAD + bytes.len()).sum());
    for (bytes, checksum) in encodings.zip(checksums) {
        let length = u32::try_from(bytes.len()).expect("transactions are at most 128 KiB");
        frames.extend_from_slice(&length.to_be_bytes());
        frames.extend_from_slice(&checksum[..8]);
        frames.extend_from_slice(bytes);
    }
    frames
}

/// Parses the log, and returns the transactions in its complete frames and the offset at which those frames
/// end. The offset is 0 if the file header is incomplete.
fn read_log(bytes: &[u8], genesis: B256) -> Result<(Vec<Transaction>, usize), JournalError> {
    let expected = file_header(genesis);
    if bytes.len() < HEAD && expected.starts_with(bytes) {
        return Ok((Vec::new(), 0));
    }
    if !bytes.starts_with(&expected) {
        return Err(JournalError::OtherChain);
    }
    let mut transactions = Vec::new();
    let mut end = HEAD;
    while let Some((transaction, length)) = read_frame(&bytes[end..]) {
        transactions.push(transaction);
        end += length;
    }
    Ok((transactions, end))
}

fn read_frame(bytes: &[u8]) -> Option<(Transaction, usize)> {
    let (frame_head, rest) = bytes.split_at_checked(FRAME_HEAD)?;
    let length = u32::from_be_bytes(frame_head[..4].try_into().ok()?) as usize;
    if length > TRANSACTION_LIMIT {
        return None;
    }
    let body = rest.get(..length)?;
    if sha256(&[body])[..8] != frame_head[4..] {
        return None;
    }
    Some((Transaction::from_bytes(body).ok()?, FRAME_HEAD + length))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::fixture::{GENESIS, Terms, signed};

    fn samples(count: u64) -> Vec<Transaction> {
        (0..count).map(|nonce| signed(&Terms { nonce, ..Terms::default() })).collect()
    }

    fn open(path: &Path) -> (PoolLog, Recovered) {
        PoolLog::open(path, GENESIS, false).unwrap()
    }

    fn append(log: &mut PoolLog, transaction: &Transaction) {
        log.append(&[transaction.to_bytes()]).unwrap();
    }

    #[test]
    fn sto_1_cut_at_every_byte_the_whole_frames_before_the_cut_survive() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("pool.log");
        let submitted = samples(4);
        let mut ends = vec![HEAD as u64];
        let (mut log, _) = open(&path);
        for transaction in &submitted {
            append(&mut log, transaction);
            ends.push(log.length());
        }
        let whole = std::fs::read(&path).unwrap();
        for cut in 0..=whole.len() {
            std::fs::write(&path, &whole[..cut]).unwrap();
            let (mut log, recovered) = open(&path);
            let expected = ends.iter().filter(|end| **end <= cut as u64).count().saturating_sub(1);
            assert_eq!(recovered.transactions, submitted[..expected], "cut at {cut}");
            // New submissions follow those that survived.
            append(&mut log, &submitted[3]);
            let (_, again) = open(&path);
            assert_eq!(again.transactions.len(), expected + 1, "cut at {cut}");
            assert_eq!(again.torn_bytes, 0);
        }
    }

    #[test]
    fn only_unused_nonces_and_replacements_are_verified_after_a_restart() {
        let mut transactions = samples(100);
        let replacement = signed(&Terms { nonce: 7, max_fee: 200, ..Terms::default() });
        transactions.push(replacement.clone());
        let expected =
            [transactions[7].clone(), transactions[98].clone(), transactions[99].clone(), replacement];
        let recovered = Recovered { transactions, torn_bytes: 0 };
        assert_eq!(recovered.into_unfinished(|_| 98), expected);
    }

    #[test]
    fn a_full_log_is_compacted_and_keeps_the_new_transactions() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("pool.log");
        let submitted = samples(3);
        let (mut log, _) = open(&path);
        append(&mut log, &submitted[0]);
        append(&mut log, &submitted[1]);
        log.longest = log.length();

        let new = [submitted[2].to_bytes()];
        assert_matches!(log.append(&new), Err(JournalError::Full));
        let live = &submitted[1..];
        log.record(&new, 2 * new[0].len(), || live.to_vec()).unwrap();
        assert_eq!(open(&path).1.transactions, live);
    }

    #[test]
    fn sto_1_a_flipped_byte_ends_the_log_there_and_never_changes_a_transaction() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("pool.log");
        let submitted = samples(2);
        let (mut log, _) = open(&path);
        let bytes: Vec<_> = submitted.iter().map(Transaction::to_bytes).collect();
        log.append(&bytes).unwrap();
        let whole = std::fs::read(&path).unwrap();
        for at in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[at] ^= 0x40;
            match read_log(&flipped, GENESIS) {
                Ok((found, end)) => assert!(submitted.starts_with(&found) && end >= HEAD, "byte {at}"),
                Err(error) => assert!(at < HEAD && matches!(error, JournalError::OtherChain)),
            }
        }
    }

    #[test]
    fn another_chains_log_is_refused_and_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("pool.log");
        append(&mut open(&path).0, &samples(1)[0]);
        let before = std::fs::read(&path).unwrap();
        let refused = PoolLog::open(&path, B256::ZERO, false);
        assert_matches!(refused, Err(JournalError::OtherChain));
        assert_eq!(std::fs::read(&path).unwrap(), before);
    }

    #[test]
    fn gen_13_compaction_bounds_the_file_and_keeps_pending_transactions() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("pool.log");
        let submitted = samples(3);
        let (mut log, _) = open(&path);
        let mut longest = 0;
        for round in 0..20_000 {
            append(&mut log, &submitted[round % 3]);
            longest = longest.max(log.length());
            if log.is_due(600) {
                log.compact(&submitted[..2]).unwrap();
            }
        }
        assert!(longest < SLACK + 2048, "{longest}");
        log.compact(&submitted[..2]).unwrap();
        append(&mut log, &submitted[2]);
        drop(log);
        assert_eq!(open(&path).1.transactions, submitted);
        assert!(!folder.path().join("pool.log.new").exists());
    }
}
