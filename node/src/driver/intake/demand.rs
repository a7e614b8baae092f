//! Tells ordering how much waits in the pool, and selects the transactions that ordering then asks for.
//!
//! Ordering hears of the first waiting transaction at once, and then only after [`NEWS_BYTES`] more. A selection
//! uses the last report up, so the next transaction is again reported at once.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use synod_consensus_core::Time;
use synod_consensus_core::committee::Pickup;
use synod_types::{UnixMillis, VerifiedTransaction};

use super::shared_pool::SharedPool;
use crate::driver::clock::Clock;
use crate::driver::ordering::{Demand, DemandBoard};
use crate::mempool::verify::Verdicts;
use crate::mempool::{BlockRoom, Origin, Waits};

/// How often an idle node checks for a lower base fee.
const FEE_CHECK: Duration = Duration::from_millis(200);
/// Ordering gets a new report after this many bytes of new transactions.
const NEWS_BYTES: usize = 64 * 1024;
/// Where every member proposes, demand is counted up to this many bytes: a payload holds no more.
const COUNTED_BYTES: usize = 2 * 1024 * 1024;

/// Reports demand to ordering.
pub(in crate::driver) struct DemandReport {
    pool: Arc<SharedPool>,
    board: DemandBoard,
    /// Locked while a report is made, so that no older report arrives last.
    last: Mutex<LastDemand>,
    /// How long other nodes' transactions wait before this node proposes them.
    waits: Mutex<Waits>,
    clock: Clock,
}

/// The last report, and what has changed since.
#[derive(Debug, Default)]
struct LastDemand {
    /// Ordering heard that something waits outside the payloads in flight, and has selected nothing since.
    waits: bool,
    /// Bytes that arrived after the report.
    unreported_bytes: usize,
    /// When this node may propose the next transaction of another node's client.
    due_at: Option<UnixMillis>,
}

impl DemandReport {
    /// # Errors
    /// The system has no randomness left.
    pub(in crate::driver) fn new(
        pool: Arc<SharedPool>,
        board: DemandBoard,
        clock: Clock,
    ) -> std::io::Result<Self> {
        let mut salt = [0; 8];
        getrandom::fill(&mut salt).map_err(std::io::Error::other)?;
        let waits = Waits { pickup: Pickup::AtOnce, salt: u64::from_be_bytes(salt), round_trip_ms: 0 };
        Ok(Self { pool, board, last: Mutex::default(), waits: Mutex::new(waits), clock })
    }

    /// Reports what waits now.
    pub(in crate::driver) fn report(&self) {
        self.report_locked(&mut self.last());
    }

    /// Counts bytes that have entered the pool, and reports them if a report is due.
    pub(super) fn added(&self, bytes: usize, origin: Origin) {
        let mut last = self.last();
        if origin == Origin::Network && last.due_at.is_some() {
            // These must wait for their pickup, too, and earlier transactions are due first.
            return;
        }
        last.unreported_bytes = last.unreported_bytes.saturating_add(bytes);
        if !last.waits || last.unreported_bytes >= NEWS_BYTES {
            self.report_locked(&mut last);
        }
    }

    /// The time until [`Self::tick`] must be called.
    pub(super) fn until_tick(&self) -> Duration {
        let due_at = self.last().due_at;
        let wait_ms = due_at.map(|at| at.0.saturating_sub(self.clock.wall().0));
        wait_ms.map_or(FEE_CHECK, |wait_ms| FEE_CHECK.min(Duration::from_millis(wait_ms.max(1))))
    }

    /// Reports what time alone has changed: a pickup is due, or the base fee has fallen.
    pub(in crate::driver) fn tick(&self) {
        let is_due = self.last().due_at.is_some_and(|at| at <= self.clock.wall());
        if is_due { self.report() } else { self.check_base_fee() }
    }

    /// Changes when this node proposes other nodes' transactions.
    pub(in crate::driver) fn pick_up(&self, pickup: Pickup) {
        self.waits().pickup = pickup;
        self.report();
    }

    /// Notes the longest round trip to a member, which lengthens the wait before such a proposal.
    pub(in crate::driver) fn measured(&self, round_trip_ms: u64) {
        self.waits().round_trip_ms = round_trip_ms;
    }

    /// Selects transactions for a block on the current tip.
    pub(in crate::driver) fn select(&self, room: BlockRoom, base_fee: u128) -> Vec<VerifiedTransaction> {
        self.last().waits = false;
        self.pool.lock().select(room, base_fee)
    }

    /// Selects transactions for the next payload, without those in payloads that are in flight, and those that
    /// another member should propose.
    pub(in crate::driver) fn select_beyond_offers(
        &self,
        room: BlockRoom,
        base_fee: u128,
    ) -> Vec<VerifiedTransaction> {
        self.last().waits = false;
        let waits = *self.waits();
        let now = self.clock.wall();
        let pool = self.pool.lock();
        pool.select_due(&self.pool.offers(), waits, now, room, base_fee)
    }

    /// Whether one member proposes all transactions.
    pub(in crate::driver) fn has_one_proposer(&self) -> bool {
        self.waits().pickup == Pickup::AtOnce
    }

    /// Another member has proposed these transactions.
    pub(in crate::driver) fn offered_elsewhere(&self, verdicts: &Verdicts) {
        if !self.has_one_proposer() {
            let ids = verdicts.iter().flatten().map(VerifiedTransaction::id);
            self.pool.lock().offered_elsewhere(ids, self.clock.wall());
        }
    }

    /// The base fee falls with time, even while no transaction arrives and no block is made. This reports the
    /// transactions that can now pay it.
    fn check_base_fee(&self) {
        let mut last = self.last();
        if !last.waits && self.pool.lock().base_fee() != self.pool.base_fee() {
            self.report_locked(&mut last);
        }
    }

    fn report_locked(&self, last: &mut LastDemand) {
        let mut demand = self.measure();
        let waits = *self.waits();
        let now = self.clock.wall();
        *last = LastDemand { waits: demand.bytes > 0, ..LastDemand::default() };
        if waits.pickup != Pickup::AtOnce {
            let due = self.pool.lock().due(&self.pool.offers(), waits, now, COUNTED_BYTES);
            demand.bytes = due.bytes as u64;
            *last = LastDemand { waits: due.bytes > 0, unreported_bytes: 0, due_at: due.next_at };
        }
        self.board.write(demand);
    }

    fn measure(&self) -> Demand {
        let mut pool = self.pool.lock();
        pool.ask(self.pool.base_fee(), self.clock.wall());
        let bytes = pool.bytes().saturating_sub(self.pool.offers().bytes()) as u64;
        let wall = self.clock.wall();
        let now = self.clock.now();
        let monotonic = |since: UnixMillis| {
            Time(now.0.saturating_sub(wall.0.saturating_sub(since.0).saturating_mul(1_000)))
        };
        let oldest_since = pool.oldest_executable().map(monotonic);
        let bytes = if oldest_since.is_some() { bytes } else { 0 };
        Demand { oldest_since, turn_since: pool.turn_since().map(monotonic), bytes }
    }

    fn last(&self) -> MutexGuard<'_, LastDemand> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn waits(&self) -> MutexGuard<'_, Waits> {
        self.waits.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use synod_consensus_core::Input;
    use synod_consensus_core::agreement::Agreement;
    use synod_ledger::history::MemoryHistory;
    use synod_ledger::{Ledger, Options};

    use super::*;
    use crate::driver::ordering::queues;
    use crate::mempool::fixture::{Accounts, ROOM, Terms, verified};
    use crate::mempool::{PoolLimits, Selection};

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
            pool.lock().insert(payment.clone(), Origin::Local, clock.wall(), &Accounts::rich()).unwrap();
            demand.added(payment.transaction().encoded_length(), Origin::Local);
            assert!(
                matches!(inbox.take_demand(), Some(Input::Demand { bytes: 1.., .. })),
                "payment {sender}"
            );
            pool.offered(
                payment.id().0,
                &Selection::new(demand.select_beyond_offers(ROOM, 0), genesis.chain_id),
            );
            demand.report();
        }
    }
}
