//! Opens the node's block log, and shares it between the ledger, which writes it, and the readers.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_ledger::BlockHistory;
use synod_ledger::block_log::{HistoryError, LoggedHistory, Undecoded, header_of};
use synod_log::blocks::{BlockLog, BlockLogError, OpenedBlocks, Tip, open_sealed};
use synod_log::disk::{Disk, DiskError, PendingSync};
use synod_log::sealed::SealedSegments;
use synod_log::{Durable, LogError, LogOptions, Salt};
use synod_types::{Block, BlockHash, Genesis, Header, Height};

use super::disk::{NodeDisk, open_disk};
use crate::config::Config;
use crate::driver::error::{NodeError, random_bytes};

/// The name of the block log's directory within the data directory.
pub(crate) const BLOCKS: &str = "blocks";
/// The maximum number of reverted blocks that are read at startup.
const UNDONE: usize = 1_024;

/// A shared handle to the block log. The ledger writes through it, and readers use it to look up blocks,
/// including reverted blocks.
#[derive(Debug)]
pub struct SharedBlocks<D: Disk> {
    log: Arc<Mutex<LoggedHistory<D>>>,
    /// A copy of the log's base. The log stays locked during a write, which never ends on a hung disk, and the
    /// node's status must still be able to report that.
    base: Arc<Mutex<Option<Tip>>>,
}

impl<D: Disk> Clone for SharedBlocks<D> {
    fn clone(&self) -> Self {
        Self { log: Arc::clone(&self.log), base: Arc::clone(&self.base) }
    }
}

impl<D: Disk> SharedBlocks<D> {
    /// Wraps a block log so that it can be shared between threads.
    pub fn new(blocks: LoggedHistory<D>) -> Self {
        Self { base: Arc::new(Mutex::new(blocks.base())), log: Arc::new(Mutex::new(blocks)) }
    }

    fn lock(&self) -> MutexGuard<'_, LoggedHistory<D>> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Looks up a committed block by hash, whether or not it is on the best chain.
    pub fn any_block(&self, hash: BlockHash) -> Result<Option<Block>, HistoryError> {
        let stored = self.lock().log().block_with(hash)?;
        stored.map(|stored| Ok(Block::from_bytes(&stored.bytes)?)).transpose()
    }

    /// Returns the headers of the most recently reverted blocks, in arrival order. Fork choice needs them at
    /// startup: if a power failure interrupted a reorganisation, the reverted branch may have more work than
    /// the stored part of the new one.
    pub fn undone(&self) -> Result<Vec<Header>, HistoryError> {
        let blocks = self.lock();
        let stored = blocks.log().off_chain(UNDONE)?.into_iter();
        let off = stored.filter(|stored| !blocks.log().is_on_chain(stored.block));
        off.map(|stored| Ok(Block::from_bytes(&stored.bytes)?.header)).collect()
    }

    /// Returns the chain's headers from height 1 on. Under proof of work, this includes the headers of pruned
    /// blocks.
    pub fn headers(&self) -> Result<Vec<Header>, HistoryError> {
        self.headers_after(Vec::new())
    }

    /// Extends `headers`, which must start at height 1, with the rest of the chain's headers.
    pub(in crate::driver) fn headers_after(
        &self,
        mut headers: Vec<Header>,
    ) -> Result<Vec<Header>, HistoryError> {
        headers.reserve_exact((self.height().0 as usize).saturating_sub(headers.len()));
        let next = Height(headers.len() as u64 + 1);
        self.lock().log().heads_from(next, &mut |head| headers.extend(header_of(head)))?;
        Ok(headers)
    }

    /// Returns the log's sealed (full and indexed) segments, if sealing is enabled.
    pub fn sealed(&self) -> Option<Arc<SealedSegments<D>>> {
        self.lock().log().sealed().cloned()
    }

    /// Returns the height just below the log's first block, or `None` if the log starts at block 1.
    pub fn base_height(&self) -> Option<Height> {
        self.base().map(|base| base.height)
    }

    /// Writes an index table for each full segment of the block log that is ready for one. This is called
    /// sealing, and lets startup skip the segment.
    pub fn seal(&self) -> Result<(), HistoryError> {
        let Some(sealed) = self.sealed() else { return Ok(()) };
        while sealed.seal_next().map_err(BlockLogError::from)? {}
        self.shrink(Height(0))
    }

    /// Removes the sealed segments below `height` from the log. See [`LoggedHistory::shrink`].
    pub fn shrink(&self, height: Height) -> Result<(), HistoryError> {
        let mut log = self.lock();
        let shrunk = log.shrink(height);
        *self.base.lock().unwrap_or_else(PoisonError::into_inner) = log.base();
        shrunk
    }
}

impl<D: Disk> BlockHistory for SharedBlocks<D> {
    type Durable = Durable;
    type Error = HistoryError;

    fn append(&mut self, block: &Block) -> Result<(), HistoryError> {
        self.lock().append(block)
    }

    fn rewind(&mut self, to: Height) -> Result<(), HistoryError> {
        self.lock().rewind(to)
    }

    fn commit(&mut self) -> Result<Durable, HistoryError> {
        let sync = self.lock().write()?;
        // The lock is released here, so that readers do not wait for the disk.
        let synced = sync.map_or(Ok(()), |sync| sync());
        self.lock().finish_commit(synced)
    }

    fn write(&mut self) -> Result<Option<PendingSync>, HistoryError> {
        self.lock().write()
    }

    fn finish_commit(&mut self, synced: Result<(), DiskError>) -> Result<Durable, HistoryError> {
        self.lock().finish_commit(synced)
    }

    fn height(&self) -> Height {
        self.lock().height()
    }

    fn base(&self) -> Option<Tip> {
        *self.base.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_on_chain(&self, height: Height, hash: &BlockHash) -> bool {
        self.lock().is_on_chain(height, hash)
    }

    fn block_with(&self, hash: &BlockHash) -> Result<Option<Block>, HistoryError> {
        self.lock().block_with(hash)
    }

    fn block_at(&self, height: Height) -> Result<Option<Block>, HistoryError> {
        self.lock().block_at(height)
    }

    fn header_at(&self, height: Height) -> Result<Option<Header>, HistoryError> {
        self.lock().header_at(height)
    }

    fn read_at(&self, height: Height) -> Result<Option<Undecoded<HistoryError>>, HistoryError> {
        self.lock().read_at(height)
    }

    fn prepare(&mut self) -> Result<bool, HistoryError> {
        self.lock().prepare()
    }
}

/// Opens the block log called `name` in the data directory. First writes the index table of any full segment
/// that lacks one, such as a segment written by an earlier release. The progress callback `sealing` receives
/// the number of bytes indexed so far.
pub(crate) fn open_log(
    config: &Config,
    genesis: &Genesis,
    name: &str,
    sealing: &mut dyn FnMut(u64),
) -> Result<OpenedBlocks<NodeDisk>, NodeError> {
    let disk = open_disk(&config.folder.join(name), config.storage.sync)?;
    let options = LogOptions::blocks(Salt(random_bytes()?));
    let is_mined = !genesis.ordering.has_committee();
    let sealed = open_sealed(disk.clone(), options, is_mined).map_err(BlockLogError::from)?;
    loop {
        match sealed.seal_next() {
            Ok(true) => sealing(
                u64::from(sealed.boundary().segment - sealed.floor().segment)
                    * u64::from(options.segment_bytes),
            ),
            // Stop sealing on damage or a full disk. Opening the log reports the damage, and needs no free
            // space.
            Ok(false) | Err(LogError::Damaged { .. }) => break,
            Err(LogError::Disk(error)) if error.is_no_space() => break,
            Err(error) => return Err(BlockLogError::from(error).into()),
        }
    }
    Ok(BlockLog::open_after(disk, options, sealed)?)
}
