//! Provides the rest of the node with read access to the chain: the ledger's reader, the cumulative work by
//! height, and tip notifications for subscribers.

use std::sync::atomic::{AtomicU64, Ordering as Atomic};
use std::sync::{Mutex, PoisonError, RwLock};

use alloy_primitives::U256;
use synod_consensus_core::pow::Target;
use synod_ledger::Reader;
use synod_ledger::block_log::HistoryError;
use synod_types::{Block, BlockHash, Header, Height};
use tokio::sync::watch;

use super::recent::Recent;
use super::storage::block_log::SharedBlocks;
use super::storage::disk::NodeDisk;
use super::storage::jobs::Jobs;
use crate::rpc::backend::Tips;
use crate::rpc::changes::BlockTree;
use crate::rpc::types::Cursor;

/// The number of confirmations of the `safe` block under proof of work.
pub(super) const SAFE_DEPTH: u64 = 6;

/// Read access to the chain, shared between the node's threads.
pub(super) struct Chain {
    reader: Reader<SharedBlocks<NodeDisk>>,
    blocks: SharedBlocks<NodeDisk>,
    /// The cumulative proof of work at each height of the best chain, starting at the genesis. `None` under a
    /// committee.
    work: Option<RwLock<Vec<U256>>>,
    tips: watch::Sender<Tips>,
    /// Serialises the notifications of the head block and the last settled block. Both the consensus thread
    /// and the execution thread send them, and an older value must not overwrite a newer one.
    publishing: Mutex<()>,
    settling: Settling,
    /// The height up to which the best chain is synced to disk. Readers see a block before its sync.
    durable: AtomicU64,
    /// The recent leader changes and recently reverted blocks.
    pub(super) recent: Recent,
    /// Tracks failures of the background storage jobs.
    pub(super) jobs: Jobs,
}

/// The rule that decides when a block counts as settled.
#[derive(Debug)]
enum Settling {
    /// Under proof of work, a block is settled at this depth. The depth is only informational, and does not
    /// prevent a deeper reorganisation.
    Depth(u64),
    /// Under a committee, blocks are final up to this height, which is that of the latest certificate.
    Certified(AtomicU64),
}

impl Chain {
    /// Creates a view of the chain in `reader`. Under proof of work, `headers` must contain all headers from
    /// height 1 on.
    pub(super) fn new(
        reader: Reader<SharedBlocks<NodeDisk>>,
        blocks: SharedBlocks<NodeDisk>,
        headers: &[Header],
    ) -> Self {
        let settling = match reader.rules().ordering.has_committee() {
            true => Settling::Certified(AtomicU64::new(0)),
            false => Settling::Depth(reader.rules().pow.settled_depth),
        };
        let mut work = vec![U256::ZERO];
        for header in headers {
            let below = *work.last().expect("the genesis block is there");
            work.push(below.saturating_add(work_of(header)));
        }
        let head = reader.head();
        let work = matches!(settling, Settling::Depth(_)).then(|| RwLock::new(work));
        let start = Cursor { height: head.height(), hash: head.hash };
        let chain = Self {
            reader,
            blocks,
            work,
            tips: watch::channel(Tips { head: start, settled: start }).0,
            publishing: Mutex::default(),
            settling,
            durable: AtomicU64::new(start.height.0),
            recent: Recent::default(),
            jobs: Jobs::default(),
        };
        chain.publish();
        chain
    }

    /// Returns the ledger's reader.
    pub(super) fn reader(&self) -> &Reader<SharedBlocks<NodeDisk>> {
        &self.reader
    }

    /// Returns the block log.
    pub(super) fn blocks(&self) -> &SharedBlocks<NodeDisk> {
        &self.blocks
    }

    /// Updates the cumulative work after a block was appended.
    pub(super) fn appended(&self, height: Height, header: &Header) {
        let Some(work) = &self.work else { return };
        let mut work = work.write().unwrap_or_else(PoisonError::into_inner);
        work.truncate(height.0 as usize);
        let below = *work.last().expect("the genesis block is there");
        work.push(below.saturating_add(work_of(header)));
    }

    /// Updates the cumulative work after all blocks above `height` were reverted.
    pub(super) fn rewound(&self, height: Height) {
        self.durable.fetch_min(height.0, Atomic::AcqRel);
        let Some(work) = &self.work else { return };
        work.write().unwrap_or_else(PoisonError::into_inner).truncate(height.0 as usize + 1);
    }

    /// Records that all appended blocks are durable, and notifies subscribers. Only the thread that owns the
    /// ledger may call this.
    pub(super) fn committed(&self) {
        self.durable.store(self.reader.head().height().0, Atomic::Release);
        self.publish();
    }

    /// Returns the height of the last block that would survive a power failure.
    pub(super) fn durable_height(&self) -> Height {
        self.reader.head().height().min(Height(self.durable.load(Atomic::Acquire)))
    }

    /// Notifies subscribers if the last durable or the last settled block has changed.
    fn publish(&self) {
        let _alone = self.publishing.lock().unwrap_or_else(PoisonError::into_inner);
        let previous = *self.tips.borrow();
        let settled = self.cursor_at(self.settled_height()).unwrap_or(previous.settled);
        let head = self.cursor_at(self.durable_height()).unwrap_or(previous.head);
        let tips = Tips { head, settled };
        self.tips.send_if_modified(|current| {
            let moved = *current != tips;
            *current = tips;
            moved
        });
    }

    /// Subscribes to changes of the head and the last settled block.
    pub(super) fn tips(&self) -> watch::Receiver<Tips> {
        self.tips.subscribe()
    }

    /// Returns the height of the block at `depth`, where the last durable block has depth 1.
    pub(super) fn at_depth(&self, depth: u64) -> Height {
        let head = self.durable_height().0;
        Height(head.saturating_sub(depth.saturating_sub(1)))
    }

    /// Returns the height of the last settled block.
    pub(super) fn settled_height(&self) -> Height {
        match &self.settling {
            Settling::Depth(depth) => self.at_depth(*depth),
            // The other members can certify a block before this node has synced it. A power failure would then
            // take a block from this node that it has reported as final.
            Settling::Certified(height) => self.durable_height().min(Height(height.load(Atomic::Acquire))),
        }
    }

    /// Returns the height of the `safe` block: the last certified block, or under proof of work the block at
    /// depth [`SAFE_DEPTH`].
    pub(super) fn safe_height(&self) -> Height {
        match self.settling {
            Settling::Depth(_) => self.at_depth(SAFE_DEPTH),
            Settling::Certified(_) => self.settled_height(),
        }
    }

    /// Records that the committee has certified all blocks up to `height`, and notifies subscribers.
    pub(super) fn certified(&self, height: Height) {
        if let Settling::Certified(known) = &self.settling
            && known.fetch_max(height.0, Atomic::AcqRel) < height.0
        {
            self.publish();
        }
    }

    /// Returns the cumulative work of the best chain up to `height`.
    pub(super) fn work_at(&self, height: Height) -> Option<U256> {
        let Some(work) = &self.work else { return Some(U256::ZERO) };
        let work = work.read().unwrap_or_else(PoisonError::into_inner);
        let recorded = height.0.min(work.len() as u64 - 1);
        let below = work[recorded as usize];
        drop(work);
        // Readers see new blocks a moment before their work is recorded.
        let add = |sum: U256, height| Some(sum.saturating_add(work_of(&self.header_at(Height(height))?)));
        (recorded + 1..=height.0).try_fold(below, add)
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
        self.header_at(height).map(|header| header.hash())
    }

    /// Returns the header of the best chain's block at `height`.
    pub(super) fn header_at(&self, height: Height) -> Option<Header> {
        self.reader.header_at(height).ok().flatten()
    }
}

impl Chain {
    /// Looks up a block by hash, including reverted blocks that are still in the log.
    ///
    /// # Errors
    /// Fails if the block log cannot be read.
    pub(super) fn block(&self, hash: BlockHash) -> Result<Option<Block>, HistoryError> {
        match self.reader.block(&hash)? {
            Some(block) => Ok(Some(block)),
            None => Ok(self.blocks.any_block(hash)?.filter(|block| block.height() > self.reader.base())),
        }
    }

    /// Returns true if the block is on the best chain.
    pub(super) fn is_best(&self, height: Height, hash: BlockHash) -> bool {
        self.hash_at(height) == Some(hash)
    }
}

impl BlockTree for Chain {
    fn parent(&self, hash: BlockHash) -> Option<(Height, BlockHash)> {
        if let Some(block) = self.reader.recent_block(&hash) {
            return Some((block.height(), block.header.parent));
        }
        let block = self.block(hash).ok().flatten()?;
        Some((block.height(), block.header.parent))
    }

    fn best_at(&self, height: Height) -> Option<BlockHash> {
        self.hash_at(height)
    }
}

fn work_of(header: &Header) -> U256 {
    Target::from_compact(header.bits).map_or(U256::ZERO, |target| target.work().0)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use synod_ledger::execution::Proposal;
    use synod_ledger::log::blocks::BlockLog;
    use synod_ledger::log::{LogOptions, Salt};
    use synod_ledger::{Ledger, LoggedHistory, Options, testing};
    use synod_types::genesis::{Member, Ordering};
    use synod_types::{Address, Genesis};

    use super::*;

    type Blocks = SharedBlocks<NodeDisk>;

    fn open_ledger(folder: &tempfile::TempDir) -> (Ledger<Blocks>, Blocks) {
        let member = |number| Member { name: format!("m{number}"), key: testing::key(number).public() };
        let genesis =
            Genesis { ordering: Ordering::Pbft, members: (0..4).map(member).collect(), ..testing::genesis() };
        let options =
            LogOptions { segment_bytes: 1 << 20, step_bytes: 4_096, ..LogOptions::blocks(Salt([1; 16])) };
        let log = BlockLog::create(NodeDisk::open(folder.path(), false).unwrap(), options).unwrap();
        let blocks = SharedBlocks::new(LoggedHistory::new(log, &genesis));
        let ledger = Ledger::open(genesis, blocks.clone(), Options::new([1; 32])).unwrap().0;
        (ledger, blocks)
    }

    fn append_empty_block(ledger: &mut Ledger<Blocks>) {
        let time = ledger.head().time();
        let proposer = Address::ZERO;
        ledger
            .extend(Proposal { time, proposer, fee_recipient: proposer, transactions: Vec::new() })
            .unwrap();
    }

    #[test]
    fn a_certified_block_is_neither_final_nor_announced_before_its_sync() {
        let folder = tempfile::tempdir().unwrap();
        let (mut ledger, blocks) = open_ledger(&folder);
        let chain = Chain::new(ledger.reader(), blocks, &[]);
        let reported = || {
            let tips = *chain.tips().borrow();
            [chain.settled_height(), chain.safe_height(), tips.settled.height, tips.head.height]
        };
        append_empty_block(&mut ledger);
        chain.certified(Height(1));
        assert_eq!(reported(), [Height(0); 4]);
        ledger.commit().unwrap();
        chain.committed();
        assert_eq!(reported(), [Height(1); 4]);
    }

    #[test]
    fn a_certified_block_stays_settled_while_another_thread_publishes() {
        let folder = tempfile::tempdir().unwrap();
        let (mut ledger, blocks) = open_ledger(&folder);
        for _ in 0..200 {
            append_empty_block(&mut ledger);
            ledger.commit().unwrap();
        }
        for _ in 0..200 {
            let chain = Chain::new(ledger.reader(), blocks.clone(), &[]);
            std::thread::scope(|scope| {
                let ordering = scope.spawn(|| {
                    for height in (1..=200).map(Height) {
                        chain.certified(height);
                        assert_eq!(chain.tips().borrow().settled.height, height);
                    }
                });
                while !ordering.is_finished() {
                    chain.publish();
                }
            });
        }
    }
}
