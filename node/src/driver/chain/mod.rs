//! Provides the rest of the node with read access to the chain's blocks, including the reverted ones.
//!
//! [`settling`] tracks which of these blocks are durable and settled.

mod settling;

use std::path::Path;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};

use synod_api::types::Cursor;
use synod_ledger::Reader;
use synod_ledger::block_log::HistoryError;
use synod_types::{Block, BlockHash, Header, Height};
use tokio::sync::watch;

use self::settling::{PowSettlement, SettlementRule};
use super::abandoned::AbandonedBranches;
use super::recent::RecentChanges;
use super::storage::block_log::SharedBlocks;
use super::storage::disk::NodeDisk;
use super::storage::jobs::JobTracker;
use crate::blocking::ThreadLimit;
use crate::rpc::backend::Tips;
use crate::rpc::changes::BlockTree;

/// The maximum number of threads in [`SharedChain::look_up`].
const LOOKUP_THREADS: usize = 4;

/// Read access to the chain, shared between the node's threads.
pub(crate) struct SharedChain {
    reader: Reader<SharedBlocks<NodeDisk>>,
    blocks: SharedBlocks<NodeDisk>,
    tips: watch::Sender<Tips>,
    /// Serialises the notifications of the head block and the last settled block. Both the consensus thread
    /// and the execution thread send them, and an older value must not overwrite a newer one.
    publishing: Mutex<()>,
    settling: SettlementRule,
    /// The height up to which the best chain is synced to disk. Readers see a block before its sync.
    durable: AtomicU64,
    /// The recent leader changes and recently reverted blocks.
    pub(super) recent: RecentChanges,
    pub(super) abandoned: AbandonedBranches,
    /// Tracks failures of the background storage jobs.
    pub(super) jobs: JobTracker,
    lookups: ThreadLimit,
}

impl SharedChain {
    /// Creates a view of the chain in `reader`, whose data directory is `folder`. Under proof of work, `headers`
    /// must contain all headers from height 1 on.
    pub(crate) fn new(
        reader: Reader<SharedBlocks<NodeDisk>>,
        blocks: SharedBlocks<NodeDisk>,
        headers: &[Header],
        folder: &Path,
    ) -> Self {
        let settling = if reader.rules().ordering.has_committee() {
            SettlementRule::Certified(AtomicU64::new(0))
        } else {
            SettlementRule::Mined(Box::new(PowSettlement::open(&reader, headers, folder)))
        };
        let head = reader.head();
        let start = Cursor { height: head.height(), hash: head.hash };
        let chain = Self {
            reader,
            blocks,
            tips: watch::channel(Tips { head: start, settled: start }).0,
            publishing: Mutex::default(),
            settling,
            durable: AtomicU64::new(start.height.0),
            recent: RecentChanges::default(),
            abandoned: AbandonedBranches::default(),
            jobs: JobTracker::default(),
            lookups: ThreadLimit::new(LOOKUP_THREADS),
        };
        chain.update_median_time();
        chain.publish();
        chain
    }

    /// Returns the ledger's reader.
    pub(crate) fn reader(&self) -> &Reader<SharedBlocks<NodeDisk>> {
        &self.reader
    }

    /// Runs a query that may read the disk, on behalf of an async task.
    pub(super) async fn look_up<T: Send + 'static>(
        self: &Arc<Self>,
        query: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> T {
        let chain = Arc::clone(self);
        self.lookups.run(move || query(&chain)).await
    }

    /// Returns the block log.
    pub(super) fn blocks(&self) -> &SharedBlocks<NodeDisk> {
        &self.blocks
    }

    /// Returns the height above which this node has all blocks and receipts. Never waits for the disk.
    pub(super) fn history_base(&self) -> Height {
        self.reader.base_with(self.blocks.base_height().unwrap_or_default())
    }

    /// Returns the lowest height whose state is available. Never waits for the disk.
    pub(super) fn state_base(&self) -> Height {
        self.reader.state_base_with(self.blocks.base_height().unwrap_or_default())
    }

    /// Captures the logs of the blocks above `fork`. This must precede the rewind, which deletes their receipts.
    pub(super) fn record_abandoned_branch(&self, fork: BlockHash) {
        let head = self.reader.head();
        let Some((fork_height, _)) = self.parent(fork) else { return };
        // An unreadable block is skipped. A client that needs its logs then gets an error.
        let blocks = (fork_height.0 + 1..=head.height().0).rev().map(Height).filter_map(|height| {
            Some((self.reader.block_at(height).ok()??, self.reader.receipts(height).ok()??))
        });
        self.abandoned.record(Cursor { height: head.height(), hash: head.hash }, blocks);
    }

    /// Returns a cursor (height and hash) for the best chain's block at `height`.
    pub(super) fn cursor_at(&self, height: Height) -> Option<Cursor> {
        self.hash_at(height).map(|hash| Cursor { height, hash })
    }

    /// Returns the hash of the best chain's block at `height`.
    pub(super) fn hash_at(&self, height: Height) -> Option<BlockHash> {
        if let Some(block) = self.reader.recent_block_at(height) {
            return Some(block.hash);
        }
        // Computing block 0 hashes the whole initial state, which would delay every start of a member.
        if height == Height(0)
            && let Some(child) = self.header_at(Height(1))
        {
            return Some(child.parent);
        }
        self.header_at(height).map(|header| header.hash())
    }

    /// Returns the header of the best chain's block at `height`.
    pub(super) fn header_at(&self, height: Height) -> Option<Header> {
        self.reader.header_at(height).ok().flatten()
    }

    /// Looks up a block by hash, including reverted blocks that are still in the log.
    ///
    /// # Errors
    /// Fails if the block log cannot be read.
    pub(super) fn block(&self, hash: BlockHash) -> Result<Option<Block>, HistoryError> {
        match self.reader.block(&hash)? {
            Some(block) => Ok(Some(block)),
            None => self.reverted_block(hash),
        }
    }

    /// Like [`Self::block`], but keeps a block of the best chain decoded for later requests.
    ///
    /// # Errors
    /// Fails if the block log cannot be read.
    pub(super) fn cached_block(&self, hash: BlockHash) -> Result<Option<Arc<Block>>, HistoryError> {
        match self.reader.cached_block(&hash)? {
            Some(block) => Ok(Some(block)),
            None => Ok(self.reverted_block(hash)?.map(Arc::new)),
        }
    }

    fn reverted_block(&self, hash: BlockHash) -> Result<Option<Block>, HistoryError> {
        Ok(self.blocks.any_block(hash)?.filter(|block| block.height() > self.reader.base()))
    }

    /// Returns true if the block is on the best chain.
    pub(crate) fn is_on_best_chain(&self, height: Height, hash: BlockHash) -> bool {
        self.hash_at(height) == Some(hash)
    }
}

impl BlockTree for SharedChain {
    fn parent(&self, hash: BlockHash) -> Option<(Height, BlockHash)> {
        if let Some(block) = self.reader.recent_block(&hash) {
            return Some((block.height(), block.header.parent));
        }
        let block = self.cached_block(hash).ok().flatten()?;
        Some((block.height(), block.header.parent))
    }

    fn best_at(&self, height: Height) -> Option<BlockHash> {
        self.hash_at(height)
    }
}
