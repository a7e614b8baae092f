//! Reports the amount of pending transactions (the *demand*) to the consensus thread, and selects
//! transactions when the protocol requests them.
//!
//! The first pending transaction is reported immediately, and later reports follow only after another
//! [`NEWS_BYTES`] have arrived. Selecting transactions resets this, so the next transaction is again reported
//! immediately.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use synod_consensus_core::Time;
use synod_consensus_core::committee::Pickup;
use synod_pool::verify::Verdicts;
use synod_pool::{BlockCapacity, Origin, Waits};
use synod_types::{Height, TransactionId, UnixMillis, VerifiedTransaction};

use super::shared_pool::SharedPool;
use crate::driver::clock::Clock;
use crate::driver::ordering::{DemandBoard, PendingSummary};
use crate::test_network::given_blocks::{GivenQueue, NextProposal};

/// How often an idle node checks for a lower base fee.
const FEE_CHECK: Duration = Duration::from_millis(200);
/// The consensus thread is told the mempool's size again each time that this many bytes of new transactions
/// have arrived.
const NEWS_BYTES: usize = 64 * 1024;
/// Under protocols in which every validator proposes, the scan for proposable transactions stops at this many
/// bytes. Counting further is pointless, because one proposal cannot hold more.
const COUNTED_BYTES: usize = 2 * 1024 * 1024;

/// Reports the size and age of the pending transactions to the consensus thread.
pub(in crate::driver) struct DemandReport {
    pool: Arc<SharedPool>,
    /// The blocks from the test controls, which take precedence over the mempool.
    pub(in crate::driver) given: GivenQueue,
    board: DemandBoard,
    /// What the consensus thread was last told about pending transactions. The lock is held while a report is
    /// sent, so that a stale report cannot overwrite a newer one.
    last: Mutex<LastDemand>,
    /// The delay before this node proposes transactions that it received from peers.
    waits: Mutex<Waits>,
    clock: Clock,
}

/// What the consensus thread was last told about pending transactions, and how much has arrived since. Used
/// to decide when to tell it again.
#[derive(Debug, Default)]
struct LastDemand {
    /// True if the consensus thread already knows that transactions are waiting to be proposed. Reset
    /// whenever transactions are selected for a proposal.
    waits: bool,
    /// The total size of the transactions that have arrived since the consensus thread was last told the
    /// mempool's size.
    unreported_bytes: usize,
    /// Transactions received from peers may be proposed only after a delay. This is the time at which the
    /// next such delay ends.
    due_at: Option<UnixMillis>,
}

impl DemandReport {
    /// Creates the reporter. It writes the size and age of the pending transactions to `board`, which the
    /// consensus thread reads.
    ///
    /// # Errors
    /// Fails if the operating system cannot provide randomness.
    pub(in crate::driver) fn new(
        pool: Arc<SharedPool>,
        board: DemandBoard,
        clock: Clock,
    ) -> std::io::Result<Self> {
        let mut salt = [0; 8];
        getrandom::fill(&mut salt).map_err(std::io::Error::other)?;
        let waits = Waits { pickup: Pickup::AtOnce, salt: u64::from_be_bytes(salt), round_trip_ms: 0 };
        Ok(Self {
            pool,
            given: GivenQueue::default(),
            board,
            last: Mutex::default(),
            waits: Mutex::new(waits),
            clock,
        })
    }

    /// Reports the current size and age of the pending transactions to the consensus thread.
    pub(in crate::driver) fn report(&self) {
        self.report_locked(&mut self.last());
    }

    /// Returns the source of the payload that the protocol has requested for a height, if the chain ends at `head`.
    pub(in crate::driver) fn next_proposal(&self, head: Height, requested: Height) -> NextProposal {
        let pickup = self.waits().pickup;
        self.given.next_proposal(head, requested, pickup)
    }

    /// Counts bytes that have entered the mempool, and notifies the consensus thread if a report is due.
    pub(super) fn note_added(&self, bytes: usize, origin: Origin) {
        let mut last = self.last();
        if origin == Origin::Network && last.due_at.is_some() {
            // These transactions are delayed too, and a report is already scheduled for earlier transactions.
            return;
        }
        last.unreported_bytes = last.unreported_bytes.saturating_add(bytes);
        if !last.waits || last.unreported_bytes >= NEWS_BYTES {
            self.report_locked(&mut last);
        }
    }

    /// Returns the time until [`Self::tick`] must next be called.
    pub(super) fn until_tick(&self) -> Duration {
        let due_at = self.last().due_at;
        let wait_ms = due_at.map(|at| at.0.saturating_sub(self.clock.wall().0));
        let fee_check = synod_network::ticks::until_next(FEE_CHECK);
        wait_ms.map_or(fee_check, |wait_ms| fee_check.min(Duration::from_millis(wait_ms.max(1))))
    }

    /// Notifies the consensus thread if the passage of time has made transactions proposable: either the base
    /// fee has fallen, or the delay before proposing a peer's transaction has ended.
    pub(in crate::driver) fn tick(&self) {
        let is_due = self.last().due_at.is_some_and(|at| at <= self.clock.wall());
        if is_due { self.report() } else { self.report_if_base_fee_fell() }
    }

    /// Sets the policy for how soon this node proposes transactions that it received from peers.
    pub(in crate::driver) fn set_pickup(&self, pickup: Pickup) {
        self.waits().pickup = pickup;
        self.report();
    }

    /// Records the longest round-trip time to a member, which scales the delay before this node proposes
    /// peers' transactions.
    pub(in crate::driver) fn set_round_trip(&self, round_trip_ms: u64) {
        self.waits().round_trip_ms = round_trip_ms;
    }

    /// Selects transactions for a block on the current tip.
    pub(in crate::driver) fn select(&self, room: BlockCapacity, base_fee: u128) -> Vec<VerifiedTransaction> {
        self.last().waits = false;
        self.pool.lock().select(room, base_fee)
    }

    /// Selects the transactions for this node's next proposal. Skips those that it has already proposed, and
    /// those that recently came from a peer that is expected to propose them itself.
    pub(in crate::driver) fn select_beyond_offers(
        &self,
        room: BlockCapacity,
        base_fee: u128,
    ) -> Vec<VerifiedTransaction> {
        self.last().waits = false;
        let waits = *self.waits();
        let now = self.clock.wall();
        let pool = self.pool.lock();
        pool.select_due(&self.pool.offers(), waits, now, room, base_fee)
    }

    /// Returns true if a single leader currently proposes all transactions.
    pub(in crate::driver) fn has_one_proposer(&self) -> bool {
        self.waits().pickup == Pickup::AtOnce
    }

    /// Records that another member has proposed these transactions, so that this node delays proposing them.
    pub(in crate::driver) fn offered_elsewhere(&self, verdicts: &Verdicts) {
        if !self.has_one_proposer() {
            let ids = verdicts.iter().flatten().map(VerifiedTransaction::id);
            self.pool.lock().offered_elsewhere(ids, self.clock.wall());
        }
    }

    /// Records that a peer has sent these transactions to this node in particular, which then proposes them
    /// without the usual delay.
    pub(super) fn note_delegated(&self, ids: Vec<TransactionId>) {
        if !self.has_one_proposer() {
            self.pool.lock().note_delegated(ids);
            self.report();
        }
    }

    /// Reports transactions that have become executable because the base fee fell. The base fee falls over
    /// time, even without new blocks or transactions.
    fn report_if_base_fee_fell(&self) {
        let mut last = self.last();
        if !last.waits && self.pool.lock().base_fee() != self.pool.base_fee() {
            self.report_locked(&mut last);
        }
    }

    fn report_locked(&self, last: &mut LastDemand) {
        let mut demand = self.summarise_pending();
        let waits = *self.waits();
        let now = self.clock.wall();
        *last = LastDemand { waits: demand.bytes > 0, ..LastDemand::default() };
        if waits.pickup != Pickup::AtOnce {
            let due = self.pool.lock().due(&self.pool.offers(), waits, now, COUNTED_BYTES);
            demand.bytes = due.bytes as u64;
            *last = LastDemand { waits: due.bytes > 0, unreported_bytes: 0, due_at: due.next_at };
        }
        let given = self.given.demand(self.pool.height_and_base_fee().0, waits.pickup, self.clock.now());
        let given =
            given.map(|(since, bytes)| PendingSummary { oldest_since: Some(since), turn_since: None, bytes });
        self.board.write(given.unwrap_or(demand));
    }

    fn summarise_pending(&self) -> PendingSummary {
        let mut pool = self.pool.lock();
        pool.ask(self.pool.base_fee(), self.clock.wall());
        let bytes = pool.bytes().saturating_sub(self.pool.offers().bytes()) as u64;
        let wall = self.clock.wall();
        let now = self.clock.now();
        // The mempool uses wall-clock time, but the protocol's timers use the monotonic clock.
        let monotonic = |since: UnixMillis| {
            Time(now.0.saturating_sub(wall.0.saturating_sub(since.0).saturating_mul(1_000)))
        };
        let oldest_since = pool.oldest_executable().map(monotonic);
        let bytes = if oldest_since.is_some() { bytes } else { 0 };
        PendingSummary { oldest_since, turn_since: pool.turn_since().map(monotonic), bytes }
    }

    fn last(&self) -> MutexGuard<'_, LastDemand> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn waits(&self) -> MutexGuard<'_, Waits> {
        self.waits.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use synod_consensus_core::Input;
    use synod_consensus_core::agreement::Agreement;
    use synod_ledger::block_log::MemoryHistory;
    use synod_ledger::{Ledger, Options};
    use synod_pool::fixture::{Accounts, ROOM, Terms, verified};
    use synod_pool::{PoolLimits, Selection};

    use super::*;
    use crate::driver::ordering::queues;

    #[test]
    fn gen_15_a_payment_is_reported_at_once_while_the_one_before_is_in_flight() {
        let genesis = synod_ledger::testing::genesis();
        let clock = Clock::start();
        let ledger =
            Ledger::open(genesis.clone(), MemoryHistory::default(), Options::new([1; 32])).unwrap().0;
        let (inputs, inbox) = queues::<Agreement>();
        let (moved, _) = crossbeam_channel::bounded(1);
        let pool = Arc::new(SharedPool::new(&genesis, PoolLimits::default(), &ledger.head(), moved, clock));
        let demand = DemandReport::new(Arc::clone(&pool), inputs.demand, clock).unwrap();
        for sender in 1..=2 {
            let payment = verified(&Terms { sender, max_fee: 1 << 40, ..Terms::default() });
            pool.lock().insert(payment.clone(), Origin::Local, clock.wall(), &Accounts::funded()).unwrap();
            demand.note_added(payment.transaction().encoded_length(), Origin::Local);
            assert_matches!(inbox.take_demand(), Some(Input::Demand { bytes: 1.., .. }), "payment {sender}");
            pool.mark_proposed(
                payment.id().0,
                &Selection::new(demand.select_beyond_offers(ROOM, 0), genesis.chain_id),
            );
            demand.report();
        }
    }
}
