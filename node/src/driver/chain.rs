//! The chain as the rest of the node reads it: the ledger's reader, cumulative work by height, and the tips
//! that subscribers follow.

use std::sync::atomic::{AtomicU64, Ordering as Atomic};
use std::sync::{Mutex, PoisonError, RwLock};

use alloy_primitives::U256;
use synod_consensus_core::pow::Target;
use synod_ledger::Reader;
use synod_ledger::history::HistoryError;
use synod_types::{Block, BlockHash, Header, Height};
use tokio::sync::watch;

use super::recent::Recent;
use super::storage::block_log::SharedBlocks;
use super::storage::disk::NodeDisk;
use super::storage::jobs::Jobs;
use crate::rpc::backend::Tips;
use crate::rpc::changes::BlockTree;
use crate::rpc::types::Cursor;

/// How deep the `safe` block is.
pub(super) const SAFE_DEPTH: u64 = 6;

/// The readers' side of the ledger.
pub(super) struct Chain {
    reader: Reader<SharedBlocks<NodeDisk>>,
    blocks: SharedBlocks<NodeDisk>,
    /// Cumulative work up to each height of the best chain, from the genesis block on. A committee's chain has none.
    work: Option<RwLock<Vec<U256>>>,
    tips: watch::Sender<Tips>,
    /// Held from reading the tips to sending them. Ordering and execution both publish, and older tips must not
    /// arrive last.
    publishing: Mutex<()>,
    settling: Settling,
    /// The last changes of leader, and the last blocks that left the chain.
    pub(super) recent: Recent,
    /// The background jobs on the stored chain that are failing.
    pub(super) jobs: Jobs,
}

/// When a block counts as settled.
#[derive(Debug)]
enum Settling {
    /// At this depth, under proof of work. It is a report, never a lock.
    Depth(u64),
    /// Up to this height, under a committee: certified blocks are final.
    Certified(AtomicU64),
}

impl Chain {
    /// The chain of `reader`. Under proof of work, `headers` are all of its headers from height 1 on.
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
            recent: Recent::default(),
            jobs: Jobs::default(),
        };
        chain.publish();
        chain
    }

    /// The ledger, for reading.
    pub(super) fn reader(&self) -> &Reader<SharedBlocks<NodeDisk>> {
        &self.reader
    }

    /// The block log.
    pub(super) fn blocks(&self) -> &SharedBlocks<NodeDisk> {
        &self.blocks
    }

    /// Records that a block was put on top.
    pub(super) fn appended(&self, height: Height, header: &Header) {
        let Some(work) = &self.work else { return };
        let mut work = work.write().unwrap_or_else(PoisonError::into_inner);
        work.truncate(height.0 as usize);
        let below = *work.last().expect("the genesis block is there");
        work.push(below.saturating_add(work_of(header)));
    }

    /// Records that all blocks above `height` were taken back.
    pub(super) fn rewound(&self, height: Height) {
        let Some(work) = &self.work else { return };
        work.write().unwrap_or_else(PoisonError::into_inner).truncate(height.0 as usize + 1);
    }

    /// Tells subscribers the new tips.
    pub(super) fn publish(&self) {
        let _alone = self.publishing.lock().unwrap_or_else(PoisonError::into_inner);
        let head = self.reader.head();
        let settled = self.cursor_at(self.settled_height()).unwrap_or(self.tips.borrow().settled);
        let tips = Tips { head: Cursor { height: head.height(), hash: head.hash }, settled };
        self.tips.send_if_modified(|current| {
            let moved = *current != tips;
            *current = tips;
            moved
        });
    }

    /// The newest block and the newest settled one, as they move.
    pub(super) fn tips(&self) -> watch::Receiver<Tips> {
        self.tips.subscribe()
    }

    /// The height at this depth. Depth 1 is the tip.
    pub(super) fn at_depth(&self, depth: u64) -> Height {
        let head = self.reader.head().height().0;
        Height(head.saturating_sub(depth.saturating_sub(1)))
    }

    /// The highest settled block's height.
    pub(super) fn settled_height(&self) -> Height {
        match &self.settling {
            Settling::Depth(depth) => self.at_depth(*depth),
            Settling::Certified(height) => {
                self.reader.head().height().min(Height(height.load(Atomic::Acquire)))
            }
        }
    }

    /// The highest safe block's height: certified, or [`SAFE_DEPTH`] deep.
    pub(super) fn safe_height(&self) -> Height {
        match self.settling {
            Settling::Depth(_) => self.at_depth(SAFE_DEPTH),
            Settling::Certified(_) => self.settled_height(),
        }
    }

    /// Records that a committee certified all blocks up to `height`, and tells subscribers.
    pub(super) fn certified(&self, height: Height) {
        if let Settling::Certified(known) = &self.settling
            && known.fetch_max(height.0, Atomic::AcqRel) < height.0
        {
            self.publish();
        }
    }

    /// Cumulative work up to a height of the best chain.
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

    /// The block of the best chain at a height, as a cursor.
    pub(super) fn cursor_at(&self, height: Height) -> Option<Cursor> {
        self.hash_at(height).map(|hash| Cursor { height, hash })
    }

    /// The hash of the best chain's block at a height.
    pub(super) fn hash_at(&self, height: Height) -> Option<BlockHash> {
        if let Some(block) = self.reader.recent_block_at(height) {
            return Some(block.hash);
        }
        self.header_at(height).map(|header| header.hash())
    }

    /// The header of the best chain's block at a height.
    pub(super) fn header_at(&self, height: Height) -> Option<Header> {
        self.reader.header_at(height).ok().flatten()
    }
}

impl Chain {
    /// A block on the best chain, or one that left it and is still in the log.
    ///
    /// # Errors
    /// The log's.
    pub(super) fn block(&self, hash: BlockHash) -> Result<Option<Block>, HistoryError> {
        match self.reader.block(&hash)? {
            Some(block) => Ok(Some(block)),
            None => Ok(self.blocks.any_block(hash)?.filter(|block| block.height() > self.reader.base())),
        }
    }

    /// Whether a block is on the best chain.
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

    #[test]
    fn a_certified_block_stays_settled_while_another_thread_publishes() {
        let member = |number| Member { name: format!("m{number}"), key: testing::key(number).public() };
        let genesis =
            Genesis { ordering: Ordering::Pbft, members: (0..4).map(member).collect(), ..testing::genesis() };
        let options =
            LogOptions { segment_bytes: 1 << 20, step_bytes: 4_096, ..LogOptions::blocks(Salt([1; 16])) };
        let folder = tempfile::tempdir().unwrap();
        let log = BlockLog::create(NodeDisk::open(folder.path(), false).unwrap(), options).unwrap();
        let blocks = SharedBlocks::new(LoggedHistory::new(log, &genesis));
        let mut ledger = Ledger::open(genesis, blocks.clone(), Options::new([1; 32])).unwrap().0;
        for _ in 0..200 {
            let time = ledger.head().time();
            let proposer = Address::ZERO;
            ledger
                .extend(Proposal { time, proposer, fee_recipient: proposer, transactions: Vec::new() })
                .unwrap();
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
