//! Tracks how far the best chain is durable, safe and settled, and notifies subscribers when that changes.
//!
//! No block is reported before it is synced to this node's disk. Under proof of work, blocks settle by the
//! cumulative work, so this module tracks that too.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering as Atomic};
use std::sync::{Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use alloy_primitives::U256;
use synod_consensus_core::pow::Target;
use synod_consensus_core::pow::settlement::{ReportedHeights, SettledHeights, Settlement};
use synod_ledger::Reader;
use synod_types::{Header, Height};
use tokio::sync::watch;

use super::SharedChain;
use crate::driver::clock::Clock;
use crate::driver::storage::block_log::SharedBlocks;
use crate::driver::storage::disk::NodeDisk;
use crate::driver::storage::held;
use crate::driver::storage::watched::WatchedFiles;
use crate::rpc::backend::Tips;

/// The number of ancestors whose median timestamp a block's timestamp must exceed (POW-3).
const MEDIAN_SPAN: usize = 11;

/// The rule that decides when a block counts as settled.
pub(super) enum SettlementRule {
    /// Under proof of work, blocks settle by depth and work, which does not prevent a deeper reorganisation.
    Mined(Box<PowSettlement>),
    /// Under a committee, blocks are final up to this height, which is that of the latest certificate.
    Certified(AtomicU64),
}

/// The state of settling under proof of work.
pub(super) struct PowSettlement {
    /// Covers all appended blocks, even before they are durable.
    settlement: RwLock<Settlement>,
    /// The heights as of the last commit, or as of the time when the node lost its peers.
    reported: Mutex<ReportedHeights>,
    /// While settling is held, the height of the last block that a peer is known to have.
    shared_height: AtomicU64,
    watched_files: Mutex<WatchedFiles>,
    /// The median timestamp of the last blocks as of the last commit, in Unix seconds.
    median_time: AtomicU64,
}

impl PowSettlement {
    fn reported(&self) -> MutexGuard<'_, ReportedHeights> {
        self.reported.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn settlement(&self) -> RwLockReadGuard<'_, Settlement> {
        self.settlement.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn settlement_mut(&self) -> RwLockWriteGuard<'_, Settlement> {
        self.settlement.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn watched_files(&self) -> MutexGuard<'_, WatchedFiles> {
        self.watched_files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Applies the rule to the chain in `reader`, whose `headers` begin at height 1.
    pub(super) fn open(reader: &Reader<SharedBlocks<NodeDisk>>, headers: &[Header], folder: &Path) -> Self {
        let (watched_files, settlement) = WatchedFiles::open(folder, reader.genesis(), headers);
        let mut reported = ReportedHeights::new(settlement.heights(), held::read(folder, headers));
        // The miner may find a block before the node knows whether it has peers.
        if !reader.genesis().testnet {
            reported.hold();
        }
        Self {
            reported: Mutex::new(reported),
            shared_height: AtomicU64::new(0),
            settlement: RwLock::new(settlement),
            watched_files: Mutex::new(watched_files),
            median_time: AtomicU64::new(0),
        }
    }
}

impl SharedChain {
    /// Updates the cumulative work after a block was appended.
    pub(in crate::driver) fn on_appended(&self, header: &Header, clock: &Clock) {
        if let SettlementRule::Mined(mined) = &self.settling {
            mined.settlement_mut().append(header, clock.now(), clock.wall());
        }
    }

    /// Updates the cumulative work and the settled heights after all blocks above `height` were reverted.
    pub(in crate::driver) fn on_rewound(&self, height: Height) {
        self.durable.fetch_min(height.0, Atomic::AcqRel);
        let SettlementRule::Mined(mined) = &self.settling else { return };
        mined.settlement_mut().rewind(height);
        mined.watched_files().note_rewind();
        let left = mined.settlement().heights();
        mined.reported().rewind(left);
        mined.shared_height.fetch_min(height.0, Atomic::AcqRel);
    }

    /// Records that all appended blocks are durable, and notifies subscribers. Only the thread that owns the
    /// ledger may call this.
    pub(in crate::driver) fn on_committed(&self) {
        self.durable.store(self.reader.head().height().0, Atomic::Release);
        if let SettlementRule::Mined(mined) = &self.settling {
            // Only this thread takes the write lock, so the read lock delays nobody while the disk is busy.
            mined.watched_files().store(&mined.settlement(), |height| self.hash_at(height));
            let heights = mined.settlement().heights();
            mined.reported().commit(heights);
        }
        self.update_median_time();
        self.publish();
    }

    /// Recalculates [`Self::median_time`], for which older headers may have to be read from the disk.
    pub(super) fn update_median_time(&self) {
        let SettlementRule::Mined(mined) = &self.settling else { return };
        let head = self.reader.head();
        let heights = (0..=head.height().0).rev().take(MEDIAN_SPAN);
        let mut times: Vec<u32> = heights.filter_map(|at| Some(self.header_at(Height(at))?.time)).collect();
        times.sort_unstable();
        let median = times.get(times.len() / 2).copied().unwrap_or(head.header.time);
        mined.median_time.store(median.into(), Atomic::Release);
    }

    /// Returns the Unix time that the next mined block's timestamp must exceed, or `None` under a committee. Never
    /// waits for the disk.
    pub(in crate::driver) fn median_time(&self) -> Option<u64> {
        let SettlementRule::Mined(mined) = &self.settling else { return None };
        Some(mined.median_time.load(Atomic::Acquire))
    }

    /// Returns the height of the last block that would survive a power failure.
    pub(in crate::driver) fn durable_height(&self) -> Height {
        self.reader.head().height().min(Height(self.durable.load(Atomic::Acquire)))
    }

    /// Notifies subscribers if the last durable or the last settled block has changed.
    pub(super) fn publish(&self) {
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
    pub(in crate::driver) fn tips(&self) -> watch::Receiver<Tips> {
        self.tips.subscribe()
    }

    /// Returns the height of the last settled block.
    pub(in crate::driver) fn settled_height(&self) -> Height {
        match &self.settling {
            SettlementRule::Mined(mined) => mined.reported().get().settled.min(self.durable_height()),
            // The other members can certify a block before this node has synced it. A power failure would then
            // take a block from this node that it has reported as final.
            SettlementRule::Certified(height) => {
                self.durable_height().min(Height(height.load(Atomic::Acquire)))
            }
        }
    }

    /// Returns the height of the last settled block, without those that proof of work has settled only by time.
    pub(in crate::driver) fn firmly_settled_height(&self) -> Height {
        match &self.settling {
            SettlementRule::Mined(mined) => mined.reported().get().settled_by_work.min(self.durable_height()),
            SettlementRule::Certified(_) => self.settled_height(),
        }
    }

    /// Returns the height of the `safe` block, which under a committee is the last certified block.
    pub(in crate::driver) fn safe_height(&self) -> Height {
        match &self.settling {
            SettlementRule::Mined(mined) => mined.reported().get().safe.min(self.durable_height()),
            SettlementRule::Certified(_) => self.settled_height(),
        }
    }

    /// Returns the heights up to which snapshots may be made and blocks may be pruned. While settling is held, these
    /// include the deep blocks that a peer has, so that a node also prunes during a long download.
    pub(in crate::driver) fn maintenance_heights(&self) -> SettledHeights {
        let mut heights = SettledHeights {
            safe: self.safe_height(),
            settled: self.settled_height(),
            settled_by_work: self.firmly_settled_height(),
        };
        if let SettlementRule::Mined(mined) = &self.settling {
            let shared = self.durable_height().min(Height(mined.shared_height.load(Atomic::Acquire)));
            let of_chain = mined.reported().of_chain();
            heights.settled = heights.settled.max(of_chain.settled.min(shared));
            heights.settled_by_work = heights.settled_by_work.max(of_chain.settled_by_work.min(shared));
        }
        heights
    }

    /// Keeps a mined chain's safe and settled heights from rising, and returns them (POW-20). A peer is known to have
    /// the chain up to `shared_height`. Never waits for the disk.
    pub(in crate::driver) fn hold_settling(&self, shared_height: Height) -> Option<SettledHeights> {
        let SettlementRule::Mined(mined) = &self.settling else { return None };
        mined.shared_height.store(shared_height.0, Atomic::Release);
        Some(mined.reported().hold())
    }

    /// True between [`Self::hold_settling`] and [`Self::release_settling`].
    pub(in crate::driver) fn is_settling_held(&self) -> bool {
        matches!(&self.settling, SettlementRule::Mined(mined) if mined.reported().is_held())
    }

    /// Lets the safe and settled heights follow the chain again, and notifies subscribers.
    pub(in crate::driver) fn release_settling(&self) {
        let SettlementRule::Mined(mined) = &self.settling else { return };
        mined.reported().release();
        self.publish();
    }

    /// Estimates for how many seconds of mining some blocks will have the settled depth, but lack the work. Returns
    /// `None` if there are no such blocks.
    pub(in crate::driver) fn low_work_seconds(&self) -> Option<u64> {
        let SettlementRule::Mined(mined) = &self.settling else { return None };
        mined.settlement().low_work_seconds()
    }

    /// Returns the mean gap between the recently mined blocks, without pauses.
    pub(in crate::driver) fn recent_gap_seconds(&self) -> Option<u64> {
        let SettlementRule::Mined(mined) = &self.settling else { return None };
        mined.settlement().recent_gap_seconds()
    }

    /// Records that the committee has certified all blocks up to `height`, and notifies subscribers.
    pub(in crate::driver) fn on_certified(&self, height: Height) {
        if let SettlementRule::Certified(known) = &self.settling
            && known.fetch_max(height.0, Atomic::AcqRel) < height.0
        {
            self.publish();
        }
    }

    /// Returns the cumulative work of the best chain up to `height`.
    pub(in crate::driver) fn work_at(&self, height: Height) -> Option<U256> {
        let SettlementRule::Mined(mined) = &self.settling else { return Some(U256::ZERO) };
        let settlement = mined.settlement();
        let recorded = height.min(settlement.height());
        let below = settlement.work_at(recorded)?.0;
        drop(settlement);
        // Readers see new blocks a moment before their work is recorded.
        let add = |sum: U256, height| {
            Some(sum.saturating_add(work_of(&self.reader.recent_block_at(Height(height))?.header)))
        };
        (recorded.0 + 1..=height.0).try_fold(below, add)
    }
}

fn work_of(header: &Header) -> U256 {
    Target::from_compact(header.bits).map_or(U256::ZERO, |target| target.work().0)
}

#[cfg(test)]
mod tests {
    use synod_ledger::execution::Proposal;
    use synod_ledger::{Ledger, LoggedHistory, Options, testing};
    use synod_log::blocks::BlockLog;
    use synod_log::{LogOptions, Salt};
    use synod_types::genesis::Ordering;
    use synod_types::{Address, Genesis};

    use super::*;

    type Blocks = SharedBlocks<NodeDisk>;

    fn open_ledger(folder: &tempfile::TempDir) -> (Ledger<Blocks>, Blocks) {
        let genesis =
            Genesis { ordering: Ordering::Pbft, members: testing::four_members(0), ..testing::genesis() };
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
        let chain = SharedChain::new(ledger.reader(), blocks, &[], folder.path());
        let reported = || {
            let tips = *chain.tips().borrow();
            [chain.settled_height(), chain.safe_height(), tips.settled.height, tips.head.height]
        };
        append_empty_block(&mut ledger);
        chain.on_certified(Height(1));
        assert_eq!(reported(), [Height(0); 4]);
        ledger.commit().unwrap();
        chain.on_committed();
        assert_eq!(reported(), [Height(1); 4]);
    }

    #[test]
    fn block_0_is_the_settled_block_of_a_long_chain_without_certificates() {
        let folder = tempfile::tempdir().unwrap();
        let (mut ledger, blocks) = open_ledger(&folder);
        let genesis_hash = ledger.head().hash;
        while ledger.reader().recent_block_at(Height(0)).is_some() {
            append_empty_block(&mut ledger);
            ledger.commit().unwrap();
        }
        let chain = SharedChain::new(ledger.reader(), blocks, &[], folder.path());
        let settled = chain.tips().borrow().settled;
        assert_eq!((settled.height, settled.hash), (Height(0), genesis_hash));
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
            let chain = SharedChain::new(ledger.reader(), blocks.clone(), &[], folder.path());
            std::thread::scope(|scope| {
                let ordering = scope.spawn(|| {
                    for height in (1..=200).map(Height) {
                        chain.on_certified(height);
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
