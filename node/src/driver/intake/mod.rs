//! Admits transactions from clients and peers to the mempool, and notifies the consensus thread.
//!
//! ```text
//!   clients ──► submissions ──┬──► signatures ──► pool ──► demand ──► ordering
//!   peers' gossip, pool_sync ─┘
//! ```
//!
//! [`Intake`] gives the node's threads access to three components:
//!
//! - [`SignatureCheck`] verifies each signature once (CRY-1), and inserts the valid transactions.
//! - [`SharedPool`] holds the mempool, its chain tip, and the payloads in flight.
//! - [`DemandReport`] tells the consensus thread how much is pending. On a network with test controls, that includes
//!   the blocks in [`crate::test_network::given_blocks`].
//!
//! Two threads and a task use these components:
//!
//! - [`submissions`] takes clients' transactions from its [`mod@inbox`] and writes `pool.log`. [`backlog`] applies
//!   backpressure under overload, and [`pipeline`] keeps the batches in order while they are verified.
//! - [`batches`] gossips clients' transactions. Under load, it sends them only to the proposer ([`direct`]).
//! - [`pool_sync`] fetches the transactions that gossip missed from peers' mempools.
//!
//! Locks are taken in this order: the last demand report, the mempool, and then the tip or the payloads in
//! flight.

mod backlog;
mod batches;
mod demand;
mod direct;
mod execution_timer;
pub(super) mod fuzzing;
#[cfg(test)]
mod golden;
mod inbox;
mod pipeline;
mod pool_sync;
mod shared_pool;
mod signatures;
mod submissions;

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Instant;

use alloy_primitives::Bytes;
use crossbeam_channel::{Sender, bounded};
use synod_ledger::Executed;
use synod_ledger::execution::Rules;
use synod_network::{GossipId, Network, PeerName};
use synod_pool::PoolLimits;
use synod_pool::journal::PoolLog;
use synod_pool::verify::Verifier;
use synod_types::Genesis;
use tokio::task::AbortHandle;

use self::backlog::Backlog;
use self::batches::BatchForwarder;
pub(super) use self::demand::DemandReport;
use self::direct::OutgoingTransaction;
pub(super) use self::direct::{CurrentProposer, ProposerRoute};
use self::execution_timer::ExecutionTimer;
use self::inbox::{InboxSender, inbox};
use self::pipeline::Pipeline;
use self::pool_sync::PoolSync;
pub(super) use self::shared_pool::{SharedPool, SubmitError};
pub(super) use self::signatures::SignatureCheck;
pub(super) use self::submissions::AcceptedSubmission;
use self::submissions::{QueuedSubmission, SubmissionThread};
use super::clock::Clock;
use super::ordering::DemandBoard;
use super::stop::StopHandle;

/// The capacity of the gossip queue, in groups of transactions. Excess groups are dropped, and peers later
/// fetch them from the mempool ([`pool_sync`]).
const OUTGOING: usize = 128;

/// A handle to the transaction admission pipeline. Clones share their state.
#[derive(Clone)]
pub(super) struct Intake {
    pub(super) signatures: Arc<SignatureCheck>,
    pub(super) pool: Arc<SharedPool>,
    pub(super) demand: Arc<DemandReport>,
    pub(super) route: Arc<ProposerRoute>,
    pub(super) execution: Arc<ExecutionTimer>,
    network: Network,
    /// The input queue of the [`submissions`] thread.
    submissions: Arc<InboxSender<QueuedSubmission>>,
    /// The input queue of the [`batches`] thread, which forwards transactions to peers.
    outgoing: Sender<Vec<OutgoingTransaction>>,
}

/// A function that encodes a batch of transactions as a direct message between a committee's nodes.
pub(super) type EncodeBatch = fn(Vec<Bytes>) -> Bytes;

/// The arguments of [`Intake::start`].
pub(super) struct IntakeParts<'a> {
    pub(super) genesis: &'a Genesis,
    /// The number of threads that verify signatures.
    pub(super) threads: usize,
    pub(super) limits: PoolLimits,
    pub(super) log: PoolLog,
    /// The chain tip at startup.
    pub(super) head: &'a Executed,
    pub(super) network: &'a Network,
    pub(super) encode: EncodeBatch,
    /// The shared value through which the mempool tells the consensus thread the size and age of its pending
    /// transactions.
    pub(super) board: DemandBoard,
    pub(super) clock: Clock,
    pub(super) stop: &'a StopHandle,
}

/// The threads and the task that admit and forward transactions. They run until the node stops.
pub(super) struct IntakeWorkers {
    pub(super) threads: [JoinHandle<()>; 2],
    pub(super) pool_sync: AbortHandle,
}

impl Intake {
    /// Creates an empty mempool and starts its worker threads and task. Must be called inside a tokio
    /// runtime.
    ///
    /// # Errors
    /// Fails if the operating system cannot provide a thread or randomness.
    pub(super) fn start(parts: IntakeParts<'_>) -> std::io::Result<(Self, IntakeWorkers)> {
        let IntakeParts { genesis, threads, limits, log, head, network, encode, board, clock, stop } = parts;
        let has_committee = genesis.ordering.has_committee();
        let (outgoing, queued) = bounded(OUTGOING);
        let (submissions, submitted) = inbox(submissions::QUEUE);
        let (moved, moves) = bounded(1);

        let verifier = Verifier::start(threads, Rules::from(genesis).chain_for_signatures())?;
        let pool = Arc::new(SharedPool::new(genesis, limits, head, moved, clock));
        let demand = Arc::new(DemandReport::new(Arc::clone(&pool), board, clock)?);
        let signatures =
            Arc::new(SignatureCheck::new(verifier, Arc::clone(&pool), Arc::clone(&demand), network.clone()));
        let intake = Self {
            signatures,
            pool,
            demand,
            route: Arc::default(),
            execution: Arc::default(),
            network: network.clone(),
            submissions: Arc::new(submissions),
            outgoing,
        };

        let batches = BatchForwarder {
            encode,
            network: network.clone(),
            route: Arc::clone(&intake.route),
            execution: Arc::clone(&intake.execution),
            pool: Arc::clone(&intake.pool),
        };
        let batches = batches.spawn(queued, stop.clone())?;
        let submissions = SubmissionThread {
            intake: intake.clone(),
            log,
            backlogs: [Instant::now(); 2].map(Backlog::new),
            pipeline: Pipeline::default(),
            is_paced: has_committee,
            stop: stop.clone(),
        };
        let submissions = submissions.spawn(submitted, moves)?;
        let pool_sync = PoolSync {
            intake: intake.clone(),
            network: network.clone(),
            encode,
            has_committee,
            stop: stop.clone(),
        };
        Ok((intake, IntakeWorkers { threads: [batches, submissions], pool_sync: pool_sync.spawn() }))
    }
}

/// Handles peers' messages about transactions; see [`synod_pool`].
pub(crate) trait TransactionHandler: Send + 'static {
    /// Handles a gossiped batch of transactions. The implementation must report the gossip validation result
    /// for `id`.
    fn on_gossip(&self, id: GossipId, from: PeerName, data: Bytes);

    /// Handles a gossiped batch that need not be relayed, because its sender has already sent it to all of
    /// this node's peers.
    fn on_gossip_to_all(&self, id: GossipId, from: PeerName, data: Bytes) {
        self.on_gossip(id, from, data);
    }
    /// Handles a committee member's request that this leader prioritise a transaction.
    fn on_urge(&self, _from: PeerName, _member: u8, _transaction: &[u8]) {}
    /// Responds to a peer's request for the contents of the mempool. Returns `None` if the request is
    /// malformed.
    fn on_mempool_request(&self, query: &[u8]) -> Option<Bytes>;

    /// Handles pending transactions that a peer sent directly to this node.
    fn on_direct_batch(&self, from: PeerName, batch: Vec<Bytes>);
}

impl TransactionHandler for Intake {
    fn on_gossip(&self, id: GossipId, from: PeerName, data: Bytes) {
        self.signatures.submit_gossiped(id, from, &data, false);
    }

    fn on_gossip_to_all(&self, id: GossipId, from: PeerName, data: Bytes) {
        self.signatures.submit_gossiped(id, from, &data, true);
    }

    fn on_urge(&self, from: PeerName, member: u8, transaction: &[u8]) {
        self.signatures.submit_prioritised(from, member, transaction);
    }

    fn on_mempool_request(&self, query: &[u8]) -> Option<Bytes> {
        pool_sync::answer(
            &self.pool.lock(),
            query,
            self.pool.clock.wall(),
            self.network.is_busy_downloading(),
        )
    }

    fn on_direct_batch(&self, from: PeerName, batch: Vec<Bytes>) {
        self.signatures.submit_pushed(from, &batch);
    }
}
