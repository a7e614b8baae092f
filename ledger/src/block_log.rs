//! Defines the ledger's interface to the block log, with an on-disk and an in-memory implementation.

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;

use synod_log::blocks::{BlockLog, BlockLogError, Tip};
use synod_log::disk::{Disk, DiskError, PendingSync};
use synod_log::{Durable, LogError};
use synod_types::block::HEADER_LENGTH;
use synod_types::codec::{self, DecodeError};
use synod_types::{Block, BlockHash, Genesis, Header, Height};

use crate::execution::genesis_block;

/// A closure that decodes a block whose bytes have already been read from the log.
pub type Undecoded<E> = Box<dyn FnOnce() -> Result<Block, E> + Send>;

/// The ledger's interface to a log of blocks and chain rewinds. Only committed changes survive a restart.
pub trait BlockHistory {
    /// A token that proves that all committed changes are durable.
    type Durable;
    /// An error from the log. Any such error stops the ledger (GEN-4).
    type Error: std::error::Error + Send + Sync + 'static;

    /// Appends a block to the chain, staging it for the next commit.
    fn append(&mut self, block: &Block) -> Result<(), Self::Error>;

    /// Stages the removal of all blocks above height `to`, which must be below the tip. Height 0 is the
    /// genesis block, which is never stored in the log.
    fn rewind(&mut self, to: Height) -> Result<(), Self::Error>;

    /// Makes all staged changes durable.
    fn commit(&mut self) -> Result<Self::Durable, Self::Error>;

    /// Writes the staged changes, and returns a closure that syncs them to disk.
    ///
    /// The caller runs the closure and passes its result to [`BlockHistory::finish_commit`]. Only reads are
    /// allowed in between. This split lets the caller release its lock on the log during the sync.
    ///
    /// # Errors
    /// Fails if the log cannot be written.
    fn write(&mut self) -> Result<Option<PendingSync>, Self::Error> {
        Ok(None)
    }

    /// Completes the commit that [`BlockHistory::write`] began.
    ///
    /// # Errors
    /// Fails if the log or the sync failed, which stops the log permanently (GEN-4).
    fn finish_commit(&mut self, synced: Result<(), DiskError>) -> Result<Self::Durable, Self::Error> {
        assert!(synced.is_ok(), "without a pending sync there is no failed one");
        self.commit()
    }

    /// Returns the height of the chain's tip, or 0 if the log is empty.
    fn height(&self) -> Height;

    /// Returns the block directly below the oldest stored block, if the log starts from a snapshot or was
    /// pruned. Returns `None` if the log starts from the genesis.
    fn base(&self) -> Option<Tip> {
        None
    }

    /// Returns true if the current chain's block at `height` (at least 1) has this hash.
    fn is_on_chain(&self, height: Height, hash: &BlockHash) -> bool;

    /// Returns the block with this hash, if it is on the current chain.
    fn block_with(&self, hash: &BlockHash) -> Result<Option<Block>, Self::Error>;

    /// Returns the current chain's block at `height`. The genesis block is not stored in the log.
    fn block_at(&self, height: Height) -> Result<Option<Block>, Self::Error>;

    /// Returns the header of the current chain's block at `height` (at least 1).
    ///
    /// # Errors
    /// Fails if the log cannot be read.
    fn header_at(&self, height: Height) -> Result<Option<Header>, Self::Error> {
        Ok(self.block_at(height)?.map(|block| block.header))
    }

    /// Reads a block like [`BlockHistory::block_at`], but returns a closure that decodes it. Decoding a large
    /// block is much slower than reading it, so the caller can release its lock on the log first.
    ///
    /// # Errors
    /// Fails if the log cannot be read.
    fn read_at(&self, height: Height) -> Result<Option<Undecoded<Self::Error>>, Self::Error> {
        let block = self.block_at(height)?;
        Ok(block.map(|block| -> Undecoded<Self::Error> { Box::new(move || Ok(block)) }))
    }

    /// Performs one step of preallocating space for the log, and returns true if more steps remain. Call this
    /// method while the node is idle.
    fn prepare(&mut self) -> Result<bool, Self::Error>;
}

/// The on-disk block log. Uncommitted blocks are also kept in memory, so that they can be read.
#[derive(Debug)]
pub struct LoggedHistory<D: Disk> {
    log: BlockLog<D>,
    genesis: BlockHash,
    base: Option<Tip>,
    /// The tip of the chain, including uncommitted blocks.
    tip: Tip,
    /// The height of the last block of the current chain that has been synced to disk.
    committed: Height,
    /// The blocks of the current chain that are not committed yet.
    staged: BTreeMap<Height, StagedBlock>,
}

/// An uncommitted block. It is kept in its encoded form, because it is rarely read before the commit.
#[derive(Debug)]
struct StagedBlock {
    header: Header,
    hash: BlockHash,
    bytes: Vec<u8>,
}

/// An error from reading or writing the ledger's block log.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The underlying block log failed.
    #[error(transparent)]
    Log(#[from] BlockLogError),
    /// A block in the log cannot be decoded, although its checksum is right.
    #[error("a block in the log cannot be decoded ({0}): use the version that wrote it")]
    Decode(#[from] DecodeError),
}

impl HistoryError {
    /// Returns true if the error is a full disk, in which case no data was lost.
    pub fn is_no_space(&self) -> bool {
        matches!(self, Self::Log(BlockLogError::Log(LogError::Disk(error))) if error.is_no_space())
    }
}

impl<D: Disk> LoggedHistory<D> {
    /// Wraps an open block log that belongs to the network of `genesis`.
    pub fn new(log: BlockLog<D>, genesis: &Genesis) -> Self {
        // If the first block cannot be read, the replay of the chain reports it.
        let (first, base) = log.base().ok().flatten().map_or((None, None), |base| match base.height {
            Height(0) => (Some(base.hash), None),
            // This log can never be rewound to the genesis block, so a placeholder saves computing its hash.
            _ => (Some(BlockHash::default()), Some(base)),
        });
        let genesis = first.unwrap_or_else(|| genesis_block(genesis).hash());
        let tip = log.tip().unwrap_or(Tip { height: Height(0), hash: genesis });
        Self { log, genesis, base, tip, committed: tip.height, staged: BTreeMap::new() }
    }

    /// Returns the underlying block log.
    pub fn log(&self) -> &BlockLog<D> {
        &self.log
    }

    /// Prunes the log by deleting the segment files that contain no chain block at or above `height`. The
    /// caller must have a durable snapshot at or above that height (GEN-13).
    ///
    /// Also frees the in-memory index of segments that have since been indexed on disk.
    ///
    /// # Errors
    /// Fails if the block log fails.
    pub fn shrink(&mut self, height: Height) -> Result<(), HistoryError> {
        self.log.forget_sealed();
        let first = self.log.heights().start;
        let removed = self.log.remove_below(height);
        if self.log.heights().start != first {
            self.base = self.log.base()?.filter(|base| base.height > Height(0));
        }
        removed?;
        Ok(())
    }

    fn hash_at(&self, height: Height) -> Result<BlockHash, HistoryError> {
        if height == Height(0) {
            return Ok(self.genesis);
        }
        match self.staged.get(&height) {
            Some(block) => Ok(block.hash),
            None => match self.base.filter(|base| base.height == height) {
                Some(base) => Ok(base.hash),
                None => Ok(self.log.block_at(height)?.block.hash),
            },
        }
    }
}

impl<D: Disk> BlockHistory for LoggedHistory<D> {
    type Durable = Durable;
    type Error = HistoryError;

    fn append(&mut self, block: &Block) -> Result<(), HistoryError> {
        let tip = Tip { height: block.height(), hash: block.hash() };
        let bytes = block.to_bytes();
        let staged = self.log.append(tip, block.header.parent, &bytes);
        if let Err(BlockLogError::Log(LogError::TooLarge { .. })) = staged {
            self.commit()?;
            self.log.append(tip, block.header.parent, &bytes)?;
        } else {
            staged?;
        }
        self.tip = tip;
        self.staged.insert(tip.height, StagedBlock { header: block.header, hash: tip.hash, bytes });
        Ok(())
    }

    fn rewind(&mut self, to: Height) -> Result<(), HistoryError> {
        let tip = Tip { height: to, hash: self.hash_at(to)? };
        self.log.rewind(tip)?;
        self.tip = tip;
        self.committed = self.committed.min(to);
        self.staged.split_off(&Height(to.0 + 1));
        Ok(())
    }

    fn commit(&mut self) -> Result<Durable, HistoryError> {
        let sync = self.write()?;
        let synced = sync.map_or(Ok(()), |sync| sync());
        self.finish_commit(synced)
    }

    fn write(&mut self) -> Result<Option<PendingSync>, HistoryError> {
        Ok(self.log.write()?)
    }

    fn finish_commit(&mut self, synced: Result<(), DiskError>) -> Result<Durable, HistoryError> {
        let durable = self.log.finish_commit(synced)?;
        self.committed = self.tip.height;
        self.staged.clear();
        Ok(durable)
    }

    fn height(&self) -> Height {
        self.tip.height
    }

    fn base(&self) -> Option<Tip> {
        self.base
    }

    fn is_on_chain(&self, height: Height, hash: &BlockHash) -> bool {
        match self.staged.get(&height) {
            Some(block) => block.hash == *hash,
            None => height <= self.committed && self.log.is_on_chain(Tip { height, hash: *hash }),
        }
    }

    fn block_with(&self, hash: &BlockHash) -> Result<Option<Block>, HistoryError> {
        if let Some(block) = self.staged.values().find(|block| block.hash == *hash) {
            return Ok(Some(Block::from_bytes(&block.bytes)?));
        }
        let Some(stored) = self.log.block_with(*hash)? else {
            return Ok(None);
        };
        let on_chain = stored.block.height <= self.committed && self.log.is_on_chain(stored.block);
        if on_chain { Ok(Some(Block::from_bytes(&stored.bytes)?)) } else { Ok(None) }
    }

    fn block_at(&self, height: Height) -> Result<Option<Block>, HistoryError> {
        self.read_at(height)?.map(|decode| decode()).transpose()
    }

    fn header_at(&self, height: Height) -> Result<Option<Header>, HistoryError> {
        match self.staged.get(&height) {
            Some(block) => Ok(Some(block.header)),
            None if height == Height(0) || height > self.committed => Ok(None),
            None => Ok(Some(header_of(&self.log.head_at(height)?)?)),
        }
    }

    fn read_at(&self, height: Height) -> Result<Option<Undecoded<HistoryError>>, HistoryError> {
        let bytes = match self.staged.get(&height) {
            Some(block) => block.bytes.clone(),
            None if height == Height(0) || height > self.committed => return Ok(None),
            None => self.log.block_at(height)?.bytes,
        };
        Ok(Some(Box::new(move || Ok(Block::from_bytes(&bytes)?))))
    }

    fn prepare(&mut self) -> Result<bool, HistoryError> {
        Ok(self.log.prepare_ahead()?)
    }
}

/// Decodes the header at the start of an encoded block.
///
/// # Errors
/// Fails if `bytes` is shorter than a header.
pub fn header_of(bytes: &[u8]) -> Result<Header, DecodeError> {
    codec::decode::<Header, HEADER_LENGTH>(bytes.get(..HEADER_LENGTH).unwrap_or_default())
}

/// A block log that is kept only in memory.
#[derive(Debug, Clone, Default)]
pub struct MemoryHistory {
    base: Option<Tip>,
    blocks: Vec<Block>,
    heights: HashMap<BlockHash, Height>,
}

impl MemoryHistory {
    /// Creates an empty log whose chain continues from the snapshot block `base`.
    pub fn above(base: Tip) -> Self {
        Self { base: Some(base), ..Self::default() }
    }

    /// Returns the number of blocks that this log stores up to and including `height`.
    fn block_count_through(&self, height: Height) -> usize {
        let below = self.base.map_or(0, |base| base.height.0);
        height.0.saturating_sub(below) as usize
    }
}

impl BlockHistory for MemoryHistory {
    type Durable = ();
    type Error = Infallible;

    fn append(&mut self, block: &Block) -> Result<(), Infallible> {
        self.heights.insert(block.hash(), block.height());
        self.blocks.push(block.clone());
        Ok(())
    }

    fn rewind(&mut self, to: Height) -> Result<(), Infallible> {
        for block in self.blocks.split_off(self.block_count_through(to)) {
            self.heights.remove(&block.hash());
        }
        Ok(())
    }

    fn commit(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn height(&self) -> Height {
        Height(self.base.map_or(0, |base| base.height.0) + self.blocks.len() as u64)
    }

    fn base(&self) -> Option<Tip> {
        self.base
    }

    fn is_on_chain(&self, height: Height, hash: &BlockHash) -> bool {
        self.heights.get(hash) == Some(&height)
    }

    fn block_with(&self, hash: &BlockHash) -> Result<Option<Block>, Infallible> {
        self.heights.get(hash).map_or(Ok(None), |height| self.block_at(*height))
    }

    fn prepare(&mut self) -> Result<bool, Infallible> {
        Ok(false)
    }

    fn block_at(&self, height: Height) -> Result<Option<Block>, Infallible> {
        Ok(self.block_count_through(height).checked_sub(1).and_then(|index| self.blocks.get(index)).cloned())
    }
}
