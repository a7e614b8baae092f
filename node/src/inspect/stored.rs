//! Reads the blocks and certificates in a data directory for an audit. Reading changes nothing and takes no
//! lock, so the node may be running, or too damaged to start. Damaged records are skipped.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use synod_consensus_core::committee::{Certificate, Succession};
use synod_ledger::execution::committee::record_in_body;
use synod_log::blocks::Record;
use synod_log::disk::RealDisk;
use synod_log::{FrameNumber, LogError, LogOptions, ReadOnlyLog, Salt};
use synod_types::{Block, BlockHash, Epoch, Genesis, Height, Transaction};

use crate::driver::committee::proofs::sealed_certificates::decode;
use crate::driver::storage::block_log::BLOCKS;
use crate::home::{HomeError, read_genesis};

/// A dummy value for the salt in the log's options. The salt is used only when writing, and this module only
/// reads.
const SALT: Salt = Salt([0; 16]);

/// An error from reading the chain in a data directory.
#[derive(Debug, thiserror::Error)]
pub enum StoredChainError {
    /// The path is not a node's data directory.
    #[error(transparent)]
    Home(#[from] HomeError),
    /// A log's directory is missing.
    #[error("{0} is missing")]
    Missing(PathBuf),
    /// A log is unreadable.
    #[error("{path}: {source}")]
    Log {
        /// The log's directory.
        path: PathBuf,
        /// The underlying error.
        source: LogError,
    },
}

/// A point-in-time view of the blocks and certificates in a data directory.
#[derive(Debug)]
pub struct StoredChain {
    genesis: Genesis,
    blocks: BTreeMap<Height, BlockHash>,
    /// The last block of each epoch, by height.
    ends: BTreeMap<Height, Block>,
    certificates: ReadOnlyLog<RealDisk>,
    /// The certified heights, each with the log frames that hold its certificates.
    certified: BTreeSet<(Height, FrameNumber)>,
    damaged: u64,
}

impl StoredChain {
    /// Reads the block log and the certificate log of a data directory.
    pub fn read(folder: &Path) -> Result<Self, StoredChainError> {
        let genesis = read_genesis(folder)?;
        let mut certified = BTreeSet::new();
        let mut bases = BTreeSet::new();
        let votes = LogOptions::votes(SALT);
        let certificates = open(&folder.join("certificates"), votes, &mut |number, payload| {
            for statement in decode(payload).into_iter().map(|certificate| certificate.statement) {
                certified.insert((statement.height, number));
                if statement.position.epoch > Epoch(0) {
                    bases.insert(Height(statement.height.0.saturating_sub(statement.position.slot.0)));
                }
            }
        })?;
        let mut blocks = BTreeMap::new();
        let mut ends = BTreeMap::new();
        let log = open(&folder.join(BLOCKS), LogOptions::blocks(SALT), &mut |_, payload| {
            let mut rest = payload;
            while let Some((record, length)) = Record::decode(rest) {
                rest = rest.get(length..).unwrap_or_default();
                match record {
                    Record::Appended { block, bytes, .. } => {
                        blocks.insert(block.height, block.hash);
                        let end = bases.contains(&block.height).then(|| Block::from_bytes(bytes).ok());
                        ends.extend(end.flatten().map(|end| (block.height, end)));
                    }
                    // A committee's chain is rewound only when the node truncates a damaged log.
                    Record::Rewound(to) => drop(blocks.split_off(&Height(to.height.0.saturating_add(1)))),
                    Record::Restarted(from) => blocks = BTreeMap::from([(from.height, from.hash)]),
                }
            }
        })?;
        let damaged = log.damaged() + certificates.damaged();
        Ok(Self { genesis, blocks, ends, certificates, certified, damaged })
    }

    /// Returns the network's genesis.
    pub fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// Returns the number of damaged log records that were skipped. Each record holds a group of blocks or
    /// certificates.
    pub fn damaged(&self) -> u64 {
        self.damaged
    }

    /// Returns the height of the chain tip.
    pub fn tip(&self) -> Height {
        self.blocks.last_key_value().map_or(Height(0), |(height, _)| *height)
    }

    /// Returns the height of the newest certificate.
    pub fn certified(&self) -> Height {
        self.certified.last().map_or(Height(0), |(height, _)| *height)
    }

    /// Returns the height and hash of the lowest stored block at or above `height`.
    pub fn block_from(&self, height: Height) -> Option<(Height, BlockHash)> {
        self.blocks.range(height..).next().map(|(height, hash)| (*height, *hash))
    }

    /// Finds the first height at or above `height` that has a finality certificate, and returns all
    /// certificates stored for it. After a fork, they may certify different blocks.
    pub fn certificates_from(&self, height: Height) -> Vec<Certificate> {
        let Some((first, _)) = self.certified.range((height, FrameNumber(0))..).next() else {
            return Vec::new();
        };
        let frames = self.certified.range((*first, FrameNumber(0))..=(*first, FrameNumber(u64::MAX)));
        let payloads = frames.filter_map(|(_, number)| self.certificates.read(*number).ok());
        let all = payloads.flat_map(|payload| decode(&payload));
        all.filter(|certificate| certificate.statement.height == *first).collect()
    }

    /// Returns the proofs of the committee changes whose blocks are stored, oldest first.
    pub fn successions(&self) -> Vec<Succession> {
        let succession = |(height, block): (&Height, &Block)| {
            let bodies = block.transactions.iter().map(Transaction::body);
            let next = record_in_body(bodies, block.commitment.next_committee, *height)?;
            let hash = block.header.hash();
            let mut certificates = self.certificates_from(*height).into_iter();
            let certificate = certificates.find(|certificate| certificate.statement.block_hash == hash)?;
            Some(Succession { header: block.header, commitment: block.commitment.clone(), certificate, next })
        };
        self.ends.iter().filter_map(succession).collect()
    }
}

fn open(
    path: &Path,
    options: LogOptions,
    visit: &mut dyn FnMut(FrameNumber, &[u8]),
) -> Result<ReadOnlyLog<RealDisk>, StoredChainError> {
    if !path.is_dir() {
        return Err(StoredChainError::Missing(path.to_owned()));
    }
    let disk = RealDisk::open_to_read(path).map_err(LogError::from);
    let log = disk.and_then(|disk| ReadOnlyLog::open(disk, options, visit));
    log.map_err(|source| StoredChainError::Log { path: path.to_owned(), source })
}
