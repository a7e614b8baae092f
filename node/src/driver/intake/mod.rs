//! Takes transactions from clients and peers into the pool, and tells ordering that they wait.
//!
//! ```text
//!   clients ──► submissions ──┬──► signatures ──► pool ──► demand ──► ordering
//!   peers' gossip, pool_sync ─┘
//! ```
//!
//! Three types do the work, and [`Intake`] hands them to the node's threads:
//!
//! - [`SignatureCheck`] checks each signature once (CRY-1), and inserts the valid transactions.
//! - [`SharedPool`] is the pool, the tip that it belongs to, and the payloads in flight.
//! - [`DemandReport`] tells ordering how much waits.
//!
//! Two threads and a task feed them:
//!
//! - [`submissions`] takes clients' transactions and writes the pool log. [`backlog`] slows clients down under
//!   overload.
//! - [`batches`] gossips clients' transactions. Under load it sends them to the proposer alone ([`direct`]).
//! - [`pool_sync`] fetches from peers' pools what gossip did not deliver.
//!
//! Locks are taken in this order: the last demand, the pool, then the tip or the offers.

mod backlog;
mod batches;
mod demand;
mod direct;
mod pool_sync;
mod shared_pool;
mod signatures;
mod submissions;

use std::num::NonZero;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Instant;

use alloy_primitives::Bytes;
use crossbeam_channel::{Sender, bounded};
use synod_ledger::Executed;
use synod_ledger::execution::Rules;
use synod_types::Genesis;
use tokio::sync::watch;
use tokio::task::AbortHandle;

use self::backlog::Backlog;
use self::batches::Batches;
pub(super) use self::demand::DemandReport;
use self::direct::Outgoing;
pub(super) use self::direct::{Proposer, Route};
use self::pool_sync::PoolSync;
pub(super) use self::shared_pool::{Refused, SharedPool};
pub(super) use self::signatures::SignatureCheck;
pub(super) use self::submissions::Submitted;
use self::submissions::{Submission, Submissions};
use super::clock::Clock;
use super::ordering::DemandBoard;
use super::stop::Stop;
use crate::mempool::PoolLimits;
use crate::mempool::journal::PoolLog;
use crate::mempool::verify::Verifier;
use crate::network::{GossipId, Network, PeerName};

/// How many groups of transactions may wait to be gossiped. More are dropped, and peers fetch them from the pool
/// ([`pool_sync`]).
const OUTGOING: usize = 128;

/// A handle to the intake. Clones share everything.
#[derive(Clone)]
pub(super) struct Intake {
    pub(super) signatures: Arc<SignatureCheck>,
    pub(super) pool: Arc<SharedPool>,
    pub(super) demand: Arc<DemandReport>,
    pub(super) route: Arc<Route>,
    /// The queue into the thread of [`submissions`].
    submissions: Sender<Submission>,
    /// Closes when that thread ends.
    running: watch::Receiver<()>,
    /// The queue into the thread of [`batches`].
    outgoing: Sender<Vec<Outgoing>>,
}

/// Makes the direct message in which a committee's nodes send each other transactions.
pub(super) type EncodeBatch = fn(Vec<Bytes>) -> Bytes;

/// Everything that [`Intake::start`] needs.
pub(super) struct Parts<'a> {
    pub(super) genesis: &'a Genesis,
    pub(super) limits: PoolLimits,
    pub(super) log: PoolLog,
    /// The chain's tip at the start.
    pub(super) head: &'a Executed,
    pub(super) network: &'a Network,
    pub(super) encode: EncodeBatch,
    /// Where ordering reads how much waits.
    pub(super) board: DemandBoard,
    pub(super) clock: Clock,
    pub(super) stop: &'a Stop,
}

/// The intake's threads and its task. They run until the node stops.
pub(super) struct IntakeWorkers {
    pub(super) threads: [JoinHandle<()>; 2],
    pub(super) pool_sync: AbortHandle,
}

impl Intake {
    /// Makes an empty pool, and starts the threads and the task. Must be called inside a tokio runtime.
    ///
    /// # Errors
    /// The system has no thread or randomness left.
    pub(super) fn start(parts: Parts<'_>) -> std::io::Result<(Self, IntakeWorkers)> {
        let Parts { genesis, limits, log, head, network, encode, board, clock, stop } = parts;
        let has_committee = genesis.ordering.has_committee();
        let (outgoing, queued) = bounded(OUTGOING);
        let (submissions, submitted) = bounded(submissions::QUEUE);
        let (moved, moves) = bounded(1);

        let threads = thread::available_parallelism().map_or(1, NonZero::get);
        let verifier = Verifier::start(threads, Rules::from(genesis).chain_for_signatures())?;
        let pool = Arc::new(SharedPool::new(genesis, limits, head, moved, clock));
        let demand = Arc::new(DemandReport::new(Arc::clone(&pool), board, clock)?);
        let signatures =
            Arc::new(SignatureCheck::new(verifier, Arc::clone(&pool), Arc::clone(&demand), network.clone()));
        let (runs, running) = watch::channel(());
        let intake = Self { signatures, pool, demand, route: Arc::default(), submissions, running, outgoing };

        let batches = Batches {
            encode,
            network: network.clone(),
            route: Arc::clone(&intake.route),
            pool: Arc::clone(&intake.pool),
        };
        let batches = batches.spawn(queued, stop.clone())?;
        let submissions = Submissions {
            intake: intake.clone(),
            _running: runs,
            log,
            backlogs: [Instant::now(); 2].map(Backlog::new),
            is_paced: has_committee,
            stop: stop.clone(),
        };
        let submissions = submissions.spawn(submitted, moves)?;
        let send = if has_committee {
            pool_sync::directly(network.clone(), encode)
        } else {
            pool_sync::by_gossip(network.clone())
        };
        let pool_sync = PoolSync {
            intake: intake.clone(),
            network: network.clone(),
            send,
            has_committee,
            stop: stop.clone(),
        };
        Ok((intake, IntakeWorkers { threads: [batches, submissions], pool_sync: pool_sync.spawn() }))
    }
}

/// Takes peers' messages about transactions; see [`crate::mempool`].
pub(super) trait TransactionHandler: Send + 'static {
    /// A batch came by gossip. The implementation reports a verdict for `id`.
    fn gossiped(&self, id: GossipId, from: PeerName, data: Bytes);

    /// The same, for a batch that its sender has given to all peers of this node. It need not be passed on.
    fn gossiped_to_all(&self, id: GossipId, from: PeerName, data: Bytes) {
        self.gossiped(id, from, data);
    }
    /// A member of the committee asks this leader to serve a transaction first.
    fn urged(&self, _from: PeerName, _member: u8, _transaction: &[u8]) {}
    /// A peer asks about this pool. `None` when the question is malformed.
    fn asked(&self, question: &[u8]) -> Option<Bytes>;

    /// A peer sends transactions that wait in its pool, to this node alone.
    fn pushed(&self, from: PeerName, batch: Vec<Bytes>);
}

impl TransactionHandler for Intake {
    fn gossiped(&self, id: GossipId, from: PeerName, data: Bytes) {
        self.signatures.take_gossiped(id, from, &data, false);
    }

    fn gossiped_to_all(&self, id: GossipId, from: PeerName, data: Bytes) {
        self.signatures.take_gossiped(id, from, &data, true);
    }

    fn urged(&self, from: PeerName, member: u8, transaction: &[u8]) {
        self.signatures.take_urged(from, member, transaction);
    }

    fn asked(&self, question: &[u8]) -> Option<Bytes> {
        pool_sync::answer(&self.pool.lock(), question, self.pool.clock.wall())
    }

    fn pushed(&self, from: PeerName, batch: Vec<Bytes>) {
        self.signatures.take_pushed(from, &batch);
    }
}
