//! The format of an archive. Blocks come in the order of their heights, each followed by its certificate if it has one.
//!
//! ```text
//! "SYNODARC"  version u32  genesis hash [32]
//! each entry: kind u8 (1 block, 2 certificate)  length u32  the canonical bytes  8 bytes of their SHA-256
//! ```

use std::fs::File;
use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};

use synod_consensus_core::committee::Certificate;
use synod_types::codec::{self, BLOCK_LIMIT, DecodeError};
use synod_types::hash::sha256;
use synod_types::{B256, Block, Height};

use crate::driver::error::NodeError;

const MAGIC: &[u8; 8] = b"SYNODARC";
const VERSION: u32 = 1;
pub(in crate::driver) const BLOCK: u8 = 1;
pub(in crate::driver) const CERTIFICATE: u8 = 2;

pub(in crate::driver) enum Entry {
    Block(Box<Block>),
    Certificate(Certificate),
}

impl Entry {
    fn decode(kind: u8, bytes: &[u8]) -> Result<Self, DecodeError> {
        match kind {
            BLOCK => Block::from_bytes(bytes).map(|block| Self::Block(Box::new(block))),
            CERTIFICATE => codec::decode::<_, BLOCK_LIMIT>(bytes).map(Self::Certificate),
            _ => Err(DecodeError::Malformed(format!("no entry has the kind {kind}"))),
        }
    }
}

pub(in crate::driver) fn beginning(genesis: B256) -> Vec<u8> {
    [&MAGIC[..], &VERSION.to_be_bytes(), genesis.as_slice()].concat()
}

pub(in crate::driver) fn entry(kind: u8, bytes: &[u8]) -> Vec<u8> {
    [&[kind][..], &(bytes.len() as u32).to_be_bytes(), bytes, &sha256(&[bytes])[..8]].concat()
}

/// A short archive.
pub(in crate::driver) fn whole_archive(genesis: B256, entries: &[Entry]) -> Vec<u8> {
    let encoded = entries.iter().flat_map(|one| match one {
        Entry::Block(block) => entry(BLOCK, &block.to_bytes()),
        Entry::Certificate(certificate) => entry(CERTIFICATE, &certificate.to_bytes()),
    });
    beginning(genesis).into_iter().chain(encoded).collect()
}

/// Reads an archive from its beginning.
pub(in crate::driver) struct Archive {
    path: PathBuf,
    file: BufReader<File>,
    /// The end of the last whole entry.
    pub(in crate::driver) offset: u64,
    /// Whether the file ended within an entry, as after an export that was interrupted.
    pub(in crate::driver) is_cut: bool,
}

impl Archive {
    pub(in crate::driver) fn open(path: &Path, genesis: B256) -> Result<Self, ArchiveError> {
        match Self::open_any(path)? {
            (archive, found) if found == genesis => Ok(archive),
            (archive, _) => Err(archive.unreadable("this is an archive of another network".to_owned())),
        }
    }

    /// Also returns the hash of its genesis.
    pub(in crate::driver) fn open_any(path: &Path) -> Result<(Self, B256), ArchiveError> {
        let file = BufReader::with_capacity(1 << 20, File::open(path).map_err(failed(path))?);
        let mut archive = Self { path: path.to_owned(), file, offset: 44, is_cut: false };
        let found = archive.read(44)?;
        let expected = beginning(B256::ZERO);
        let problem = match found.len() {
            44 if found[..12] == expected[..12] => return Ok((archive, B256::from_slice(&found[12..]))),
            44 if found.starts_with(MAGIC) => "a later version of synod wrote this archive: update synod",
            _ if [&[0x1f, 0x8b][..], &[0x28, 0xb5, 0x2f, 0xfd], b"\xfd7zXZ", b"PK"]
                .iter()
                .any(|magic| found.starts_with(magic)) =>
            {
                "this file is compressed: unpack it first"
            }
            _ => "this is no archive of `synod chain export`",
        };
        Err(archive.unreadable(problem.to_owned()))
    }

    /// The next entry; `None` at the end.
    pub(in crate::driver) fn next(&mut self) -> Result<Option<Entry>, ArchiveError> {
        let head = self.read(5)?;
        let [kind, length @ ..]: [u8; 5] = head[..].try_into().unwrap_or_default();
        let length = u32::from_be_bytes(length) as usize;
        let rest = self.read(length.min(BLOCK_LIMIT) + 8)?;
        if head.len() < 5 || is_truncated(kind, length, &rest) {
            self.is_cut = !head.is_empty();
            return Ok(None);
        }
        let bytes = rest.split_at_checked(length).filter(|(bytes, sum)| **sum == sha256(&[bytes])[..8]);
        let entry = bytes.and_then(|(bytes, _)| Entry::decode(kind, bytes).ok());
        let entry = entry.ok_or_else(|| {
            self.unreadable(format!("it is damaged at byte {}: use another copy", self.offset))
        })?;
        self.offset += 5 + rest.len() as u64;
        Ok(Some(entry))
    }

    /// At most so many bytes.
    fn read(&mut self, length: usize) -> Result<Vec<u8>, ArchiveError> {
        let mut bytes = Vec::with_capacity(length);
        (&mut self.file).take(length as u64).read_to_end(&mut bytes).map_err(failed(&self.path))?;
        Ok(bytes)
    }

    fn unreadable(&self, problem: String) -> ArchiveError {
        ArchiveError::Unreadable { path: self.path.clone(), problem }
    }
}

/// Whether the file ends within an entry, rather than having a corrupt length that points beyond its end. `rest` follows the
/// entry's kind and length. An encoding delimits itself, so a whole value shows what the length should have been.
fn is_truncated(kind: u8, length: usize, rest: &[u8]) -> bool {
    if length > BLOCK_LIMIT || rest.len() >= length + 8 {
        return false;
    }
    if let Some((bytes, partial_checksum)) = rest.split_at_checked(length) {
        return Entry::decode(kind, bytes).is_ok() && sha256(&[bytes]).starts_with(partial_checksum);
    }
    matches!(kind, BLOCK | CERTIFICATE) && matches!(Entry::decode(kind, rest), Err(DecodeError::Malformed(_)))
}

/// Why an archive is not written or read. Each sentence says what to do.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The node's folder.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The archive's file.
    #[error("{path}: {source}")]
    File {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The file is no archive of this network, or a damaged one.
    #[error("{path}: {problem}")]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The problem.
        problem: String,
    },
    /// A block is not proven, or is wrong.
    #[error("block {height} {problem}")]
    Refused {
        /// Its height.
        height: Height,
        /// The problem.
        problem: String,
    },
    /// Blocks that are needed are not there.
    #[error("{0}")]
    Missing(String),
    /// The logs in the node's folder cannot be read at all.
    #[error("{0}")]
    Damaged(String),
    /// The disk of this data directory filled up during an import.
    #[error("the disk of {0} is full, so the import stopped")]
    DiskFull(PathBuf),
    /// An export has not reached its last block. What it wrote is proven.
    #[error("the archive is incomplete, and ends at block {last}: {problem}")]
    Incomplete {
        /// The archive's last block.
        last: Height,
        /// The problem.
        problem: String,
    },
}

pub(in crate::driver) fn failed(path: &Path) -> impl Fn(std::io::Error) -> ArchiveError {
    move |source| ArchiveError::File { path: path.to_owned(), source }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use synod_consensus_core::committee::{Attested, Signatures};

    use super::*;

    /// An archive with a block and a certificate, and the offsets of the two entries.
    fn sample() -> (Vec<u8>, [usize; 2]) {
        let block = synod_ledger::execution::genesis_block(&synod_ledger::testing::genesis());
        let statement = Attested {
            position: block.commitment.position,
            height: block.height(),
            block_hash: block.hash(),
        };
        let certificate = Certificate { statement, signatures: Signatures::from_parts(0, Vec::new()) };
        let entries = [Entry::Block(Box::new(block)), Entry::Certificate(certificate)];
        let offsets = [0, 1].map(|count| whole_archive(B256::ZERO, &entries[..count]).len());
        (whole_archive(B256::ZERO, &entries), offsets)
    }

    fn is_cut(bytes: &[u8]) -> Result<bool, ArchiveError> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), bytes).unwrap();
        let mut archive = Archive::open(file.path(), B256::ZERO)?;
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

    #[test]
    fn any_flipped_bit_in_a_length_is_damage() {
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
