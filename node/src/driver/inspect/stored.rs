//! The blocks and certificates in a node's folder, for an audit. Reading changes nothing there and takes no lock,
//! so the node may run meanwhile, or be too damaged to start. Damaged records are left out.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use synod_consensus_core::committee::{Certificate, Succession};
use synod_ledger::disk::RealDisk;
use synod_ledger::execution::committee::record_in_body;
use synod_ledger::log::blocks::Record;
use synod_ledger::log::{FrameNumber, LogError, LogOptions, ReadOnlyLog, Salt};
use synod_types::{Block, BlockHash, Epoch, Genesis, Height, Transaction};

use crate::driver::committee::proofs::sealed_certificates::decode;
use crate::driver::storage::block_log::BLOCKS;
use crate::home::{HomeError, read_genesis};

/// Nothing is written, so nothing needs salt.
const SALT: Salt = Salt([0; 16]);

/// Why a folder cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum StoredChainError {
    /// It is not a node's folder.
    #[error(transparent)]
    Home(#[from] HomeError),
    /// A log's folder is missing.
    #[error("{0} is missing")]
    Missing(PathBuf),
    /// A log is unreadable.
    #[error("{path}: {source}")]
    Log {
        /// The log's folder.
        path: PathBuf,
        /// The problem.
        source: LogError,
    },
}

/// A node's chain and certificates, as they were when they were read.
#[derive(Debug)]
pub struct StoredChain {
    genesis: Genesis,
    blocks: BTreeMap<Height, BlockHash>,
    /// The last blocks of the epochs.
    ends: BTreeMap<Height, Block>,
    certificates: ReadOnlyLog<RealDisk>,
    /// The certified heights, each with the frames that hold its certificates.
    certified: BTreeSet<(Height, FrameNumber)>,
    damaged: u64,
}

impl StoredChain {
    /// Reads a node's folder.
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
                    // A committee's chain never rewinds, except when the node cuts it before damage.
                    Record::Rewound(to) => drop(blocks.split_off(&Height(to.height.0.saturating_add(1)))),
                    Record::Restarted(from) => blocks = BTreeMap::from([(from.height, from.hash)]),
                }
            }
        })?;
        let damaged = log.damaged() + certificates.damaged();
        Ok(Self { genesis, blocks, ends, certificates, certified, damaged })
    }

    /// The network.
    pub fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// How many damaged records were left out. Each holds a group of blocks or certificates.
    pub fn damaged(&self) -> u64 {
        self.damaged
    }

    /// The tip's height.
    pub fn tip(&self) -> Height {
        self.blocks.last_key_value().map_or(Height(0), |(height, _)| *height)
    }

    /// The height of the newest certificate.
    pub fn certified(&self) -> Height {
        self.certified.last().map_or(Height(0), |(height, _)| *height)
    }

    /// The lowest known block from `height` on.
    pub fn block_from(&self, height: Height) -> Option<(Height, BlockHash)> {
        self.blocks.range(height..).next().map(|(height, hash)| (*height, *hash))
    }

    /// All certificates of the lowest certified height from `height` on. Two of them may name different blocks,
    /// if the node received both.
    pub fn certificates_from(&self, height: Height) -> Vec<Certificate> {
        let Some((first, _)) = self.certified.range((height, FrameNumber(0))..).next() else {
            return Vec::new();
        };
        let frames = self.certified.range((*first, FrameNumber(0))..=(*first, FrameNumber(u64::MAX)));
        let payloads = frames.filter_map(|(_, number)| self.certificates.read(*number).ok());
        let all = payloads.flat_map(|payload| decode(&payload));
        all.filter(|certificate| certificate.statement.height == *first).collect()
    }

    /// The ends of the epochs whose last blocks are here, oldest first.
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
