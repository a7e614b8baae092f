//! The block log as the ledger uses it: the interface, the log on disk, and one in memory.

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;

use synod_types::block::HEADER_LENGTH;
use synod_types::codec::{self, DecodeError};
use synod_types::{Block, BlockHash, Genesis, Header, Height};

use crate::disk::{Disk, DiskError, PendingSync};
use crate::execution::genesis_block;
use crate::log::blocks::{BlockLog, BlockLogError, Tip};
use crate::log::{Durable, LogError};

/// A block that was read but not decoded yet.
pub type Undecoded<E> = Box<dyn FnOnce() -> Result<Block, E> + Send>;

/// A log of blocks and rewinds. After a restart it contains what was committed.
pub trait BlockHistory {
    /// Proof that everything so far is durable.
    type Durable;
    /// Why the log failed. Every such error stops the ledger (GEN-4).
    type Error: std::error::Error + Send + Sync + 'static;

    /// Adds a block on top, in the open group.
    fn append(&mut self, block: &Block) -> Result<(), Self::Error>;

    /// Removes every block above `to`, in the open group. `to` is below the tip. Height 0 is the genesis
    /// block, which is never in the log.
    fn rewind(&mut self, to: Height) -> Result<(), Self::Error>;

    /// Makes the open group durable.
    fn commit(&mut self) -> Result<Self::Durable, Self::Error>;

    /// Writes the open group, and returns the sync that it still needs. The caller runs the sync, then passes
    /// its result to [`BlockHistory::finish_commit`]. In between, only reads are allowed. So a lock around
    /// the history need not be held while the disk syncs.
    ///
    /// # Errors
    /// The log failed.
    fn write(&mut self) -> Result<Option<PendingSync>, Self::Error> {
        Ok(None)
    }

    /// Completes [`BlockHistory::write`].
    ///
    /// # Errors
    /// The log failed, or the sync did, which stops the log (GEN-4).
    fn finish_commit(&mut self, synced: Result<(), DiskError>) -> Result<Self::Durable, Self::Error> {
        assert!(synced.is_ok(), "without a pending sync there is no failed one");
        self.commit()
    }

    /// The height of the top block. 0 when there is none.
    fn height(&self) -> Height;

    /// The snapshot's block that the log builds on. `None` when it builds on the genesis.
    fn base(&self) -> Option<Tip> {
        None
    }

    /// Whether the current chain's block at this height (from 1) has this hash.
    fn is_on_chain(&self, height: Height, hash: &BlockHash) -> bool;

    /// The block with this hash, if it is on the current chain.
    fn block_with(&self, hash: &BlockHash) -> Result<Option<Block>, Self::Error>;

    /// The current chain's block at a height, from 1.
    fn block_at(&self, height: Height) -> Result<Option<Block>, Self::Error>;

    /// The header of the current chain's block at a height, from 1.
    ///
    /// # Errors
    /// The log failed.
    fn header_at(&self, height: Height) -> Result<Option<Header>, Self::Error> {
        Ok(self.block_at(height)?.map(|block| block.header))
    }

    /// As [`BlockHistory::block_at`], but the block is decoded only when the result is called. Decoding a
    /// large block takes many times longer than reading it, and a lock around the history need not be held
    /// for that.
    ///
    /// # Errors
    /// The log failed.
    fn read_at(&self, height: Height) -> Result<Option<Undecoded<Self::Error>>, Self::Error> {
        let block = self.block_at(height)?;
        Ok(block.map(|block| -> Undecoded<Self::Error> { Box::new(move || Ok(block)) }))
    }

    /// Does one step of preparing space for the log, while the node is idle. Returns true while there is more
    /// to do.
    fn prepare(&mut self) -> Result<bool, Self::Error>;
}

/// The block log on a disk. Blocks that are not committed yet are also kept in memory, so that they can be
/// read.
#[derive(Debug)]
pub struct LoggedHistory<D: Disk> {
    log: BlockLog<D>,
    genesis: BlockHash,
    base: Option<Tip>,
    /// The tip, including blocks that are not committed.
    tip: Tip,
    /// The committed chain equals the current one up to this height.
    committed: Height,
    /// The blocks above it, which are not committed yet.
    staged: BTreeMap<Height, Block>,
}

/// Why the block log cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The log failed.
    #[error(transparent)]
    Log(#[from] BlockLogError),
    /// A block in the log cannot be decoded, although its checksum is right.
    #[error("a block in the log cannot be decoded ({0}): use the version that wrote it")]
    Decode(#[from] DecodeError),
}

impl HistoryError {
    /// Whether the disk is full. Nothing is lost then.
    pub fn is_no_space(&self) -> bool {
        matches!(self, Self::Log(BlockLogError::Log(LogError::Disk(error))) if error.is_no_space())
    }
}

impl<D: Disk> LoggedHistory<D> {
    /// The history in an open log, for the network of `genesis`.
    pub fn new(log: BlockLog<D>, genesis: &Genesis) -> Self {
        // If the first block cannot be read, the replay of the chain reports it.
        let (first, base) = log.base().ok().flatten().map_or((None, None), |base| match base.height {
            Height(0) => (Some(base.hash), None),
            // No rewind leads down to the genesis block then.
            _ => (Some(BlockHash::default()), Some(base)),
        });
        let genesis = first.unwrap_or_else(|| genesis_block(genesis).hash());
        let tip = log.tip().unwrap_or(Tip { height: Height(0), hash: genesis });
        Self { log, genesis, base, tip, committed: tip.height, staged: BTreeMap::new() }
    }

    /// The log.
    pub fn log(&self) -> &BlockLog<D> {
        &self.log
    }

    /// Lets the log drop what it knows of newly sealed segments. Then removes those with nothing of the chain from
    /// `height` on. The caller must have a durable snapshot at or above it (GEN-13).
    ///
    /// # Errors
    /// The log failed.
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
            Some(block) => Ok(block.hash()),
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
        self.staged.insert(tip.height, block.clone());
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
            Some(block) => block.hash() == *hash,
            None => height <= self.committed && self.log.is_on_chain(Tip { height, hash: *hash }),
        }
    }

    fn block_with(&self, hash: &BlockHash) -> Result<Option<Block>, HistoryError> {
        if let Some(block) = self.staged.values().find(|block| block.hash() == *hash) {
            return Ok(Some(block.clone()));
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
        if let Some(block) = self.staged.get(&height).cloned() {
            return Ok(Some(Box::new(move || Ok(block))));
        }
        if height == Height(0) || height > self.committed {
            return Ok(None);
        }
        let bytes = self.log.block_at(height)?.bytes;
        Ok(Some(Box::new(move || Ok(Block::from_bytes(&bytes)?))))
    }

    fn prepare(&mut self) -> Result<bool, HistoryError> {
        Ok(self.log.prepare_ahead()?)
    }
}

/// The header with which a block's bytes begin.
///
/// # Errors
/// They are too short.
pub fn header_of(bytes: &[u8]) -> Result<Header, DecodeError> {
    codec::decode::<Header, HEADER_LENGTH>(bytes.get(..HEADER_LENGTH).unwrap_or_default())
}

/// A log in memory. It is lost with the process.
#[derive(Debug, Clone, Default)]
pub struct MemoryHistory {
    base: Option<Tip>,
    blocks: Vec<Block>,
    heights: HashMap<BlockHash, Height>,
}

impl MemoryHistory {
    /// An empty log that builds on a snapshot's block.
    pub fn above(base: Tip) -> Self {
        Self { base: Some(base), ..Self::default() }
    }

    /// How many blocks up to a height are in this log.
    fn held(&self, height: Height) -> usize {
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
        for block in self.blocks.split_off(self.held(to)) {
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
        Ok(self.held(height).checked_sub(1).and_then(|index| self.blocks.get(index)).cloned())
    }
}
