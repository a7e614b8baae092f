//! Defines the file format of chain archives. Blocks are stored in ascending order of height, each followed
//! by its certificate if it has one.
//!
//! ```text
//! "SYNODARC"  version u32  genesis hash [32]
//! each entry: kind u8 (1 block, 2 certificate, 3 end)  length u32  the canonical bytes  8 bytes of their SHA-256
//! ```
//!
//! Version 2 closes with an *end entry*, which holds the height (u64) and hash of the last block, or zeros if there is no
//! block. Without that entry, the archive counts as truncated. Version 1 has no end entry, so a truncation between two entries
//! goes unnoticed. The files in `epochs/` keep version 1, which older releases can read.

use std::fs::File;
use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};

use synod_consensus_core::committee::Certificate;
use synod_log::blocks::Tip;
use synod_types::codec::{self, BLOCK_LIMIT, DecodeError};
use synod_types::hash::sha256;
use synod_types::{B256, Block, Height};

use crate::driver::error::NodeError;
use crate::is_mutant;

const MAGIC: &[u8; 8] = b"SYNODARC";
const VERSION: u32 = 2;
const VERSION_WITHOUT_END: u32 = 1;
/// The kind of an entry that holds a block.
pub const BLOCK: u8 = 1;
/// The kind of an entry that holds a certificate.
pub const CERTIFICATE: u8 = 2;
/// The kind of the end entry.
const END: u8 = 3;

pub(crate) enum ArchiveEntry {
    Block(Box<Block>),
    Certificate(Certificate),
}

impl ArchiveEntry {
    fn decode(kind: u8, bytes: &[u8]) -> Result<Self, DecodeError> {
        match kind {
            BLOCK => Block::from_bytes(bytes).map(|block| Self::Block(Box::new(block))),
            CERTIFICATE => codec::decode::<_, BLOCK_LIMIT>(bytes).map(Self::Certificate),
            _ => Err(DecodeError::Malformed(format!("unknown entry kind {kind}"))),
        }
    }
}

/// Encodes the header of an archive.
pub fn encode_header(genesis: B256) -> Vec<u8> {
    header_of_version(VERSION, genesis)
}

fn header_of_version(version: u32, genesis: B256) -> Vec<u8> {
    [&MAGIC[..], &version.to_be_bytes(), genesis.as_slice()].concat()
}

/// Encodes the end entry of an archive with this `last` block.
pub(crate) fn encode_end(last: Option<Tip>) -> Vec<u8> {
    let (height, hash) = last.map_or((0, B256::ZERO), |last| (last.height.0, last.hash.0));
    encode_entry(END, &[&height.to_be_bytes()[..], hash.as_slice()].concat())
}

/// Encodes one entry of an archive, with its length and checksum.
pub fn encode_entry(kind: u8, bytes: &[u8]) -> Vec<u8> {
    [&[kind][..], &(bytes.len() as u32).to_be_bytes(), bytes, &sha256(&[bytes])[..8]].concat()
}

/// Encodes a small archive of version 1 entirely in memory.
pub(in crate::driver) fn whole_archive(genesis: B256, entries: &[ArchiveEntry]) -> Vec<u8> {
    let encoded = entries.iter().flat_map(|archived| match archived {
        ArchiveEntry::Block(block) => encode_entry(BLOCK, &block.to_bytes()),
        ArchiveEntry::Certificate(certificate) => encode_entry(CERTIFICATE, &certificate.to_bytes()),
    });
    header_of_version(VERSION_WITHOUT_END, genesis).into_iter().chain(encoded).collect()
}

/// A sequential reader of an archive file.
pub(crate) struct ArchiveReader {
    path: PathBuf,
    file: BufReader<File>,
    /// The file offset after the last complete block or certificate that was read.
    pub(crate) offset: u64,
    /// True if the file ended inside an entry or without its end entry, as happens when an export is interrupted.
    pub(crate) is_cut: bool,
    /// True if the archive must have an end entry, which has not been read yet.
    expects_end: bool,
    last_block: Option<Tip>,
}

impl ArchiveReader {
    pub(crate) fn open(path: &Path, genesis: B256) -> Result<Self, ArchiveError> {
        match Self::open_any(path)? {
            (archive, found) if found == genesis => Ok(archive),
            (archive, _) => Err(archive.unreadable_error("this is an archive of another network".to_owned())),
        }
    }

    /// Opens an archive of any network, and also returns its genesis hash.
    pub(crate) fn open_any(path: &Path) -> Result<(Self, B256), ArchiveError> {
        let file = BufReader::with_capacity(1 << 20, File::open(path).map_err(failed(path))?);
        let mut archive = Self {
            path: path.to_owned(),
            file,
            offset: 44,
            is_cut: false,
            expects_end: false,
            last_block: None,
        };
        let found = archive.read(44)?;
        let has_version = |version| found.starts_with(&header_of_version(version, B256::ZERO)[..12]);
        archive.expects_end = has_version(VERSION);
        let problem = match found.len() {
            44 if has_version(VERSION) || has_version(VERSION_WITHOUT_END) => {
                return Ok((archive, B256::from_slice(&found[12..])));
            }
            44 if found.starts_with(MAGIC) => "a later version of synod wrote this archive: update synod",
            _ if [&[0x1f, 0x8b][..], &[0x28, 0xb5, 0x2f, 0xfd], b"\xfd7zXZ", b"PK"]
                .iter()
                .any(|magic| found.starts_with(magic)) =>
            {
                "this file is compressed: unpack it first"
            }
            _ => "this file is not an archive written by `synod chain export`",
        };
        Err(archive.unreadable_error(problem.to_owned()))
    }

    /// Reads the next entry, or returns `None` at the end of the archive.
    pub(crate) fn next(&mut self) -> Result<Option<ArchiveEntry>, ArchiveError> {
        let head = self.read(5)?;
        let [kind, length @ ..]: [u8; 5] = head[..].try_into().unwrap_or_default();
        let length = u32::from_be_bytes(length) as usize;
        if kind == END && self.expects_end {
            return self.read_end(head).map(|()| None);
        }
        let rest = self.read(length.min(BLOCK_LIMIT) + 8)?;
        if head.len() < 5 || is_truncated(kind, length, &rest) {
            let lacks_end = self.expects_end && !is_mutant("archive-end-optional");
            self.is_cut = !head.is_empty() || lacks_end;
            return Ok(None);
        }
        let bytes = rest.split_at_checked(length).filter(|(bytes, sum)| **sum == sha256(&[bytes])[..8]);
        let entry = bytes.and_then(|(bytes, _)| ArchiveEntry::decode(kind, bytes).ok());
        let entry = entry.ok_or_else(|| self.damage_error())?;
        if let ArchiveEntry::Block(block) = &entry {
            self.last_block = Some(Tip { height: block.height(), hash: block.hash() });
        }
        self.offset += 5 + rest.len() as u64;
        Ok(Some(entry))
    }

    /// Checks that the rest of the file, of which `found` has been read, is the end entry for the last block.
    fn read_end(&mut self, mut found: Vec<u8>) -> Result<(), ArchiveError> {
        let expected = encode_end(self.last_block);
        // Reading more than the entry reveals any bytes after it.
        found.extend(self.read(expected.len())?);
        if !expected.starts_with(&found) && !is_mutant("archive-any-end") {
            return Err(self.damage_error());
        }
        self.is_cut = found.len() < expected.len();
        self.expects_end = self.is_cut;
        Ok(())
    }

    /// Reads up to `length` bytes, or fewer at the end of the file.
    fn read(&mut self, length: usize) -> Result<Vec<u8>, ArchiveError> {
        let mut bytes = Vec::with_capacity(length);
        (&mut self.file).take(length as u64).read_to_end(&mut bytes).map_err(failed(&self.path))?;
        Ok(bytes)
    }

    fn damage_error(&self) -> ArchiveError {
        self.unreadable_error(format!("it is damaged at byte {}: use another copy", self.offset))
    }

    fn unreadable_error(&self, problem: String) -> ArchiveError {
        ArchiveError::Unreadable { path: self.path.clone(), problem }
    }
}

/// Returns true if an archive entry is incomplete because the file was cut short. `rest` holds the bytes
/// after the entry's kind and length.
///
/// A corrupt length field can also point beyond the end of the file. The cases are told apart by decoding
/// `rest`: if it holds a complete value that is shorter than `length`, the length is wrong.
fn is_truncated(kind: u8, length: usize, rest: &[u8]) -> bool {
    if length > BLOCK_LIMIT || rest.len() >= length + 8 {
        return false;
    }
    if let Some((bytes, partial_checksum)) = rest.split_at_checked(length) {
        return ArchiveEntry::decode(kind, bytes).is_ok() && sha256(&[bytes]).starts_with(partial_checksum);
    }
    matches!(kind, BLOCK | CERTIFICATE)
        && matches!(ArchiveEntry::decode(kind, rest), Err(DecodeError::Malformed(_)))
}

/// An error from exporting, checking or importing an archive.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The node's data directory cannot be opened or written.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The archive file cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// The path of the archive.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The file is damaged, or is not an archive of this network.
    #[error("{path}: {problem}")]
    Unreadable {
        /// The path of the archive.
        path: PathBuf,
        /// A description of what is wrong with the file.
        problem: String,
    },
    /// A block is invalid or cannot be verified.
    #[error("block {height} {problem}")]
    Refused {
        /// The height of the rejected block.
        height: Height,
        /// The reason why the block was rejected.
        problem: String,
    },
    /// An export cannot continue an archive, because the archive's last block is not on the node's chain.
    #[error("block {last} of the archive is not on this node's chain, which ends at block {tip}")]
    OtherBranch {
        /// The height of the archive's last block.
        last: Height,
        /// The height of the node's last block.
        tip: Height,
    },
    /// Required blocks are missing from the archives or the node.
    #[error("{0}")]
    Missing(String),
    /// The logs in the data directory cannot be read at all.
    #[error("{0}")]
    Damaged(String),
    /// The disk of this data directory filled up during an import.
    #[error("the disk of {0} is full, so the import stopped")]
    DiskFull(PathBuf),
    /// An export stopped before its last block. The blocks that it wrote are verified.
    #[error("the archive is incomplete, and ends at block {last}: {problem}")]
    Incomplete {
        /// The height of the archive's last block.
        last: Height,
        /// The reason why the export stopped early.
        problem: String,
    },
}

pub(crate) fn failed(path: &Path) -> impl Fn(std::io::Error) -> ArchiveError {
    move |source| ArchiveError::File { path: path.to_owned(), source }
}

#[cfg(test)]
mod tests {
    use synod_consensus_core::committee::{Attested, Signatures};

    use super::*;

    /// Returns an archive with a block and a certificate, and the offsets of the two entries.
    fn sample() -> (Vec<u8>, [usize; 2]) {
        let block = synod_ledger::execution::genesis_block(&synod_ledger::testing::genesis());
        let statement = Attested {
            position: block.commitment.position,
            height: block.height(),
            block_hash: block.hash(),
        };
        let certificate = Certificate { statement, signatures: Signatures::from_parts(0, Vec::new()) };
        let entries = [ArchiveEntry::Block(Box::new(block)), ArchiveEntry::Certificate(certificate)];
        let offsets = [0, 1].map(|count| whole_archive(B256::ZERO, &entries[..count]).len());
        (whole_archive(B256::ZERO, &entries), offsets)
    }

    fn is_cut(bytes: &[u8]) -> Result<bool, ArchiveError> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), bytes).unwrap();
        let mut archive = ArchiveReader::open(file.path(), B256::ZERO)?;
        while archive.next()?.is_some() {}
        Ok(archive.is_cut)
    }

    #[test]
    fn an_archive_that_ends_anywhere_within_an_entry_is_incomplete() {
        let (bytes, offsets) = sample();
        for end in offsets[0]..bytes.len() {
            assert_eq!(is_cut(&bytes[..end]).unwrap(), !offsets.contains(&end), "{end} bytes");
        }
    }

    /// Returns the sample as an archive of version 2, and the offset of its end entry.
    fn sample_with_end() -> (Vec<u8>, usize) {
        let block = synod_ledger::execution::genesis_block(&synod_ledger::testing::genesis());
        let end = encode_end(Some(Tip { height: block.height(), hash: block.hash() }));
        let (bytes, [first_entry, _]) = sample();
        ([&encode_header(B256::ZERO), &bytes[first_entry..], &end].concat(), bytes.len())
    }

    #[test]
    fn an_archive_of_version_2_is_incomplete_wherever_it_is_cut() {
        let (bytes, _) = sample_with_end();
        let finds_every_cut = || (44..bytes.len()).all(|end| is_cut(&bytes[..end]).unwrap());
        assert!(!is_cut(&bytes).unwrap());
        assert!(finds_every_cut());
        assert!(!synod_types::mutant::with("archive-end-optional", finds_every_cut));
    }

    #[test]
    fn the_end_entry_must_name_the_last_block_and_close_the_file() {
        let (bytes, end) = sample_with_end();
        for wrong in [[&bytes[..end], &encode_end(None)].concat(), [&bytes[..], &[0]].concat()] {
            assert!(is_cut(&wrong).is_err());
            assert!(synod_types::mutant::with("archive-any-end", || is_cut(&wrong).is_ok()));
        }
    }

    #[test]
    fn any_flipped_bit_in_a_length_is_reported_as_corruption() {
        let (bytes, offsets) = sample();
        for offset in offsets {
            for bit in 0..32 {
                let mut corrupt = bytes.clone();
                corrupt[offset + 1 + bit / 8] ^= 1 << (bit % 8);
                assert!(is_cut(&corrupt).is_err(), "bit {bit} of the entry at {offset}");
            }
        }
    }
}
