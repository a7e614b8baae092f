//! Where transactions enter the pool, from clients and from gossip, and leave for peers.
//!
//! Each signature is checked once, here (CRY-1). Clients' transactions pass through [`submissions`], and are
//! gossiped in [`batches`].

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use alloy_primitives::Bytes;
use crossbeam_channel::{Sender, TrySendError};
use synod_consensus::Time;
use synod_consensus::committee::Pickup;
use synod_ledger::execution::{Rules, fees, intrinsic_gas};
use synod_ledger::state::{StateRead, View};
use synod_types::codec;
use synod_types::transaction::TransactionError;
use synod_types::{
    Address, B256, Genesis, Height, Transaction, TransactionId, UnixMillis, VerifiedTransaction,
};
use tokio::sync::{broadcast, oneshot};
use tokio::task::AbortHandle;

use super::backlog::Backlog;
use super::batches::{self, BATCH_BYTES};
use super::pool_sync::{self, PoolSync};
use super::submissions::{self, Submission, Submissions};
use crate::driver::clock::Clock;
use crate::driver::ordering::{Demand, DemandBoard};
use crate::driver::stop::Stop;
use crate::mempool::journal::PoolLog;
use crate::mempool::verify::{Busy, Verdicts, Verifier};
use crate::mempool::{
    AccountState, AccountView, BlockRoom, ChainRules, Changed, Insertion, NewTip, Offers, Origin, Pool,
    PoolLimits, Rejection, ResetReport, Tip, Waiting, Waits,
};
use crate::network::{Demerit, GossipId, Network, PeerName, Verdict};

/// How many groups of transactions may wait to be gossiped, and their largest size. More are dropped, and peers
/// fetch them from the pool ([`pool_sync`]).
const OUTGOING: usize = 128;
const OUTGOING_GROUP: usize = 128;
/// The largest gossiped batch, in bytes.
const BATCH_LIMIT: usize = 256 * 1024;
/// How many ids of new transactions are kept for listeners. A listener that is further behind misses the oldest.
const ARRIVALS: usize = 4_096;
/// How often an idle node checks for a lower base fee.
const LOOK: Duration = Duration::from_millis(200);
/// Ordering gets a new report after this many bytes of new transactions.
const NEWS_BYTES: usize = 64 * 1024;
/// Where every member proposes, demand is counted up to this many bytes: a payload holds no more.
const COUNTED_BYTES: usize = 2 * 1024 * 1024;

/// The tip's accounts, as the pool asks for them.
pub(in crate::driver) struct TipAccounts<'a>(pub(in crate::driver) &'a View);

impl AccountView for TipAccounts<'_> {
    fn account(&self, address: &Address) -> AccountState {
        let account = self.0.account(address);
        AccountState { nonce: account.nonce, balance: account.balance }
    }
}

/// Why a submission is refused.
#[derive(Debug, thiserror::Error)]
pub(in crate::driver) enum Refused {
    /// Its form or its signature is invalid.
    #[error(transparent)]
    Invalid(#[from] TransactionError),
    /// The pool's rules refuse it. The chain may have it already.
    #[error("{rejection}")]
    Pool { id: TransactionId, rejection: Box<Rejection> },
    /// Too many submissions wait.
    #[error(transparent)]
    Busy(#[from] Busy),
    /// Clients submit more than the committee orders.
    #[error("the network gets more transactions than it can order, so this one was not taken")]
    Overloaded,
    /// The pool log failed, and the node is stopping.
    #[error("the node cannot keep submissions and is stopping")]
    Stopping,
}

/// The result of a submission.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::driver) struct Submitted {
    pub(in crate::driver) id: TransactionId,
    /// The transaction that it replaced.
    pub(in crate::driver) replaced: Option<TransactionId>,
    /// What it waits for.
    pub(in crate::driver) waiting: Option<Waiting>,
}

/// The pool's answer to one transaction.
pub(in crate::driver) type Inserted = Result<(VerifiedTransaction, Insertion), Refused>;

/// The chain's tip, as the pool last heard of it.
struct Head {
    view: View,
    height: Height,
}

/// The last report of demand to ordering.
#[derive(Debug, Default)]
struct Told {
    /// It was told that something waits, and has taken nothing since.
    waits: bool,
    /// Bytes that arrived since then.
    untold: usize,
    /// When this node may propose the next transaction of another node's client.
    due_at: Option<UnixMillis>,
}

/// Where transactions enter the pool.
pub(in crate::driver) struct Door {
    pool: Mutex<Pool>,
    submissions: Sender<Submission>,
    /// Tells the thread of submissions that the tip has moved.
    moved: Sender<()>,
    head: Mutex<Head>,
    rules: Rules,
    verifier: Verifier,
    outgoing: Sender<Vec<Bytes>>,
    network: Network,
    ordering: DemandBoard,
    told: Mutex<Told>,
    offers: Mutex<Offers>,
    waits: Mutex<Waits>,
    arrivals: broadcast::Sender<TransactionId>,
    clock: Clock,
    stop: Stop,
}

/// Everything that [`Door::open`] needs.
pub(in crate::driver) struct Parts {
    pub(in crate::driver) genesis: Genesis,
    pub(in crate::driver) log: PoolLog,
    /// The tip's state at the start.
    pub(in crate::driver) view: View,
    pub(in crate::driver) height: Height,
    pub(in crate::driver) network: Network,
    /// Ordering, which must hear that transactions wait.
    pub(in crate::driver) ordering: DemandBoard,
    pub(in crate::driver) clock: Clock,
    /// Ends the node.
    pub(in crate::driver) stop: Stop,
    /// How many threads check signatures.
    pub(in crate::driver) threads: usize,
}

impl Door {
    /// Opens the pool, and starts the threads that take and gossip submissions, and the task that fetches from
    /// peers. Must be called inside a tokio runtime.
    ///
    /// # Errors
    /// The system has no thread or randomness left.
    pub(in crate::driver) fn open(
        parts: Parts,
    ) -> std::io::Result<(Arc<Self>, [JoinHandle<()>; 2], AbortHandle)> {
        let (outgoing, queued) = crossbeam_channel::bounded(OUTGOING);
        let (submissions, submitted) = crossbeam_channel::bounded(submissions::QUEUE);
        let (moved, moves) = crossbeam_channel::bounded(1);
        let rules = Rules::from(&parts.genesis);
        let verifier = Verifier::start(parts.threads, rules.chain())?;
        let tip = Tip { height: parts.height, base_fee: base_fee(&rules, &parts.view, &parts.clock) };
        let pool = Pool::new(PoolLimits::default(), ChainRules::of(&parts.genesis, intrinsic_gas), tip);
        let gossip = parts.network.clone();
        let tell = match parts.genesis.ordering.has_committee() {
            true => pool_sync::directly(gossip.clone()),
            false => pool_sync::by_gossip(gossip.clone()),
        };
        let stop = parts.stop.clone();
        let mut salt = [0; 8];
        getrandom::fill(&mut salt).map_err(std::io::Error::other)?;
        let waits = Waits { pickup: Pickup::AtOnce, salt: u64::from_be_bytes(salt) };
        let door = Arc::new(Self {
            pool: Mutex::new(pool),
            submissions,
            moved,
            head: Mutex::new(Head { view: parts.view, height: parts.height }),
            rules,
            verifier,
            outgoing,
            network: parts.network,
            ordering: parts.ordering,
            told: Mutex::default(),
            offers: Mutex::default(),
            waits: Mutex::new(waits),
            arrivals: broadcast::Sender::new(ARRIVALS),
            clock: parts.clock,
            stop: parts.stop,
        });
        let batches = std::thread::Builder::new()
            .name("batches".to_owned())
            .spawn(move || batches::gossip(&queued, &gossip, &stop))?;
        let backlog = Backlog::new(std::time::Instant::now());
        let is_paced = parts.genesis.ordering.has_committee();
        let taking = Submissions {
            door: Arc::clone(&door),
            log: parts.log,
            backlog,
            is_paced,
            stop: door.stop.clone(),
        };
        let submissions = std::thread::Builder::new()
            .name("submissions".to_owned())
            .spawn(move || taking.run(&submitted, &moves))?;
        let (network, stop) = (door.network.clone(), door.stop.clone());
        let pool_sync = PoolSync { door: Arc::clone(&door), network, tell, stop }.spawn();
        Ok((door, [batches, submissions], pool_sync))
    }

    /// The pool, for reading and selecting.
    pub(in crate::driver) fn pool(&self) -> MutexGuard<'_, Pool> {
        self.pool.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The threads that check signatures.
    pub(in crate::driver) fn verifier(&self) -> &Verifier {
        &self.verifier
    }

    fn head(&self) -> MutexGuard<'_, Head> {
        self.head.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a client's transaction: checks it, puts it into the pool and writes it to the pool log.
    /// Submitting it again while it waits changes nothing (RPC-4).
    ///
    /// # Errors
    /// [`Refused`].
    pub(in crate::driver) async fn submit(&self, transaction: Transaction) -> Result<Submitted, Refused> {
        let (reply, answer) = oneshot::channel();
        self.submissions.try_send(Submission { transaction, reply }).map_err(|error| match error {
            TrySendError::Full(_) => Refused::Busy(Busy),
            TrySendError::Disconnected(_) => Refused::Stopping,
        })?;
        answer.await.unwrap_or(Err(Refused::Stopping))
    }

    /// How long nothing changes by itself.
    pub(in crate::driver) fn pause(&self) -> Duration {
        let due_at = self.told().due_at;
        let wait_ms = due_at.map(|at| at.0.saturating_sub(self.clock.wall().0));
        wait_ms.map_or(LOOK, |wait_ms| LOOK.min(Duration::from_millis(wait_ms.max(1))))
    }

    /// Reports what time alone has changed.
    pub(in crate::driver) fn look(&self) {
        let is_due = self.told().due_at.is_some_and(|at| at <= self.clock.wall());
        if is_due { self.tell_ordering() } else { self.look_at_the_fee() }
    }

    /// The base fee falls with time, even while no transaction arrives and no block is made. This reports the
    /// transactions that can now pay it.
    fn look_at_the_fee(&self) {
        let mut told = self.told();
        if !told.waits && self.pool().base_fee() != self.base_fee() {
            self.tell(&mut told);
        }
    }

    /// Restores transactions from the pool log after a restart. The nonce check refuses those that the chain
    /// has by now.
    pub(in crate::driver) fn restore(&self, transactions: Vec<Transaction>) -> usize {
        let inserted = self.insert_all(self.verifier.verify(transactions), Origin::Local);
        let restored = inserted.into_iter().flatten();
        let restored: Vec<Bytes> = restored.map(|(one, _)| one.transaction().to_bytes().into()).collect();
        self.gossip(&restored);
        restored.len()
    }

    /// Puts valid transactions into the pool, under one lock.
    pub(in crate::driver) fn insert_all(&self, verdicts: Verdicts, origin: Origin) -> Vec<Inserted> {
        let (now, mut pool) = (self.clock.wall(), self.pool());
        // Read under the pool's lock, so that pool and view belong to the same tip.
        let view = self.head().view.clone();
        let (before, mut is_news) = (pool.bytes(), false);
        let inserted = verdicts.into_iter().map(|verdict| {
            let verified = verdict.map_err(Refused::Invalid)?;
            let id = verified.id();
            let inserted = pool
                .insert(verified.clone(), origin, now, &TipAccounts(&view))
                .map_err(|rejection| Refused::Pool { id, rejection: Box::new(rejection) })?;
            is_news |= matches!(inserted, Insertion::Added { .. });
            Ok((verified, inserted))
        });
        let inserted: Vec<Inserted> = inserted.collect();
        let more = pool.bytes().saturating_sub(before);
        drop(pool);
        if is_news {
            self.tell_of(more, origin);
            self.tell_listeners(&inserted);
        }
        inserted
    }

    /// The ids of transactions as they enter the pool.
    pub(in crate::driver) fn arrivals(&self) -> broadcast::Receiver<TransactionId> {
        self.arrivals.subscribe()
    }

    fn tell_listeners(&self, inserted: &[Inserted]) {
        if self.arrivals.receiver_count() == 0 {
            return;
        }
        let added = inserted.iter().flatten().filter(|(_, one)| matches!(one, Insertion::Added { .. }));
        for (verified, _) in added {
            // The last listener may have left just before.
            let _ = self.arrivals.send(verified.id());
        }
    }

    /// Reports to ordering what waits.
    pub(in crate::driver) fn tell_ordering(&self) {
        self.tell(&mut self.told());
    }

    /// Counts new bytes. Ordering hears of the first transaction at once, and again after [`NEWS_BYTES`].
    fn tell_of(&self, bytes: usize, origin: Origin) {
        let mut told = self.told();
        if origin == Origin::Network && told.due_at.is_some() {
            // It waits here, too, and those that came before it are due first.
            return;
        }
        told.untold = told.untold.saturating_add(bytes);
        if !told.waits || told.untold >= NEWS_BYTES {
            self.tell(&mut told);
        }
    }

    fn tell(&self, told: &mut Told) {
        let mut demand = self.demand();
        let (waits, now) = (*self.waits(), self.clock.wall());
        *told = Told { waits: demand.oldest_since.is_some(), ..Told::default() };
        if waits.pickup != Pickup::AtOnce {
            let due = self.pool().due(&self.offers(), waits, now, COUNTED_BYTES);
            demand.bytes = due.bytes as u64;
            *told = Told { waits: due.bytes > 0, untold: 0, due_at: due.next_at };
        }
        self.ordering.write(demand);
    }

    /// Changes when this node proposes other nodes' transactions.
    pub(in crate::driver) fn pick_up(&self, pickup: Pickup) {
        self.waits().pickup = pickup;
        self.tell_ordering();
    }

    fn waits(&self) -> MutexGuard<'_, Waits> {
        self.waits.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn told(&self) -> MutexGuard<'_, Told> {
        self.told.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn demand(&self) -> Demand {
        let mut pool = self.pool();
        pool.ask(self.base_fee(), self.clock.wall());
        let bytes = pool.bytes().saturating_sub(self.offers().bytes()) as u64;
        let oldest = pool.oldest_executable();
        let age = oldest.map(|since| self.clock.wall().0.saturating_sub(since.0));
        let now = self.clock.now();
        let since = age.map(|age_ms| Time(now.0.saturating_sub(age_ms.saturating_mul(1_000))));
        Demand { oldest_since: since, bytes: if since.is_some() { bytes } else { 0 } }
    }

    fn offers(&self) -> MutexGuard<'_, Offers> {
        self.offers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends encoded transactions to the peers.
    pub(in crate::driver) fn gossip(&self, transactions: &[Bytes]) {
        for group in transactions.chunks(OUTGOING_GROUP) {
            if let Err(TrySendError::Full(_)) = self.outgoing.try_send(group.to_vec()) {
                tracing::debug!("transactions are not gossiped: the queue is full");
            }
        }
    }

    /// Selects transactions for a block on the current tip.
    pub(in crate::driver) fn select(&self, room: BlockRoom, base_fee: u128) -> Vec<VerifiedTransaction> {
        self.told().waits = false;
        self.pool().select(room, base_fee)
    }

    /// Selects transactions for the next payload, without those in payloads that are in flight, and those that
    /// another member should propose.
    pub(in crate::driver) fn select_beyond_offers(
        &self,
        room: BlockRoom,
        base_fee: u128,
    ) -> Vec<VerifiedTransaction> {
        self.told().waits = false;
        let (waits, now) = (*self.waits(), self.clock.wall());
        let pool = self.pool();
        pool.select_due(&self.offers(), waits, now, room, base_fee)
    }

    /// Marks the transactions of a proposed payload as in flight.
    pub(in crate::driver) fn offered(&self, digest: B256, transactions: &[VerifiedTransaction]) {
        let pool = self.pool();
        let sized = |one: &VerifiedTransaction| {
            pool.has(one.id()).then(|| (one.id(), one.transaction().encoded_length()))
        };
        self.offers().begin(digest, transactions.iter().filter_map(sized));
    }

    /// Another member has proposed these transactions.
    pub(in crate::driver) fn offered_elsewhere(&self, verdicts: &Verdicts) {
        let proposes_alone = self.waits().pickup == Pickup::AtOnce;
        if !proposes_alone {
            let ids = verdicts.iter().flatten().map(VerifiedTransaction::id);
            self.pool().offered_elsewhere(ids, self.clock.wall());
        }
    }

    /// A payload is in a block, or never will be. Its remaining transactions can be proposed again.
    pub(in crate::driver) fn offer_ended(&self, digest: B256) {
        self.offers().end(digest);
    }

    /// Proposals end with their epoch, so all transactions can be proposed again.
    pub(in crate::driver) fn give_up_offers(&self) {
        *self.offers() = Offers::default();
    }

    /// Brings the pool to a new tip.
    pub(in crate::driver) fn reset(
        &self,
        view: &View,
        height: Height,
        included: &[(Address, TransactionId)],
        reverted: Vec<VerifiedTransaction>,
        changed: Changed<'_>,
    ) -> ResetReport {
        let mut pool = self.pool();
        *self.head() = Head { view: view.clone(), height };
        let report = pool.reset(NewTip {
            tip: Tip { height, base_fee: self.base_fee() },
            view: &TipAccounts(view),
            changed,
            included,
            reverted,
            now: self.clock.wall(),
        });
        let mut offers = self.offers();
        included.iter().for_each(|(_, id)| offers.included(*id));
        drop(offers);
        drop(pool);
        // A signal that is still unread says the same.
        let _ = self.moved.try_send(());
        if !report.returned.is_empty() {
            tracing::info!(
                transactions = report.returned.len(),
                "transactions of reverted blocks are back in the pool"
            );
            self.tell_ordering();
        }
        report
    }

    /// The tip's height, and the base fee of a block that were made on it now.
    pub(in crate::driver) fn expectation(&self) -> (Height, u128) {
        let head = self.head();
        (head.height, base_fee(&self.rules, &head.view, &self.clock))
    }

    /// The base fee of a block that were made now, in wei for each unit of gas.
    pub(in crate::driver) fn base_fee(&self) -> u128 {
        self.expectation().1
    }

    fn take_batch(self: &Arc<Self>, id: GossipId, from: PeerName, data: &[u8]) -> Result<(), Verdict> {
        let batch: Vec<Bytes> = codec::decode::<_, BATCH_LIMIT>(data).map_err(|_| Verdict::Reject)?;
        let transactions = read_batch(&batch)?;
        let door = self.clone();
        let judge = move |verdicts: Verdicts| {
            let verdict = door.take_verdicts(verdicts);
            if verdict == Verdict::Reject {
                door.network.demote(from, Demerit::Invalid);
            }
            door.network.report(id, verdict);
        };
        self.verifier.offer(transactions, judge).map_err(|Busy| Verdict::Ignore)
    }

    /// Whether the pool has room for this many bytes without evicting anything.
    pub(in crate::driver) fn has_room(&self, bytes: usize) -> bool {
        let pool = self.pool();
        pool.bytes().saturating_add(bytes) <= pool.limits().bytes
    }

    /// Which of these are not in this pool.
    pub(in crate::driver) fn lacking(&self, entries: &[(u64, TransactionId)]) -> Vec<(u64, TransactionId)> {
        let pool = self.pool();
        entries.iter().filter(|(_, id)| !pool.has(*id)).copied().collect()
    }

    /// Batches for peers that cannot ask for them: transactions that were submitted here and stand after a
    /// place.
    pub(in crate::driver) fn batches(&self, after: u64) -> Vec<(u64, Vec<Bytes>)> {
        pool_sync::batches(&self.pool(), after, self.clock.wall(), BATCH_BYTES)
    }

    /// Takes transactions that were fetched from a peer's pool, once the checking threads have time. Returns
    /// how many were new, or `None` when one is malformed or has an invalid signature.
    pub(in crate::driver) fn take_fetched(&self, transactions: &[Bytes]) -> Option<usize> {
        let verdicts = self.verifier.verify(read_batch(transactions).ok()?);
        let is_valid = verdicts.iter().all(Result::is_ok);
        let inserted = self.insert_all(verdicts, Origin::Network);
        let news = inserted.iter().flatten().filter(|(_, one)| matches!(one, Insertion::Added { .. }));
        let count = news.count();
        is_valid.then_some(count)
    }

    /// Takes transactions that a peer of the first release sent from its pool. They are not passed on,
    /// because that peer sends them to everybody it connects to.
    fn take_told(self: &Arc<Self>, from: PeerName, batch: &[Bytes]) -> Result<(), Verdict> {
        let (door, transactions) = (self.clone(), read_batch(batch)?);
        let judge = move |verdicts: Verdicts| {
            if door.take_verdicts(verdicts) == Verdict::Reject {
                door.network.demote(from, Demerit::Invalid);
            }
        };
        self.verifier.offer(transactions, judge).map_err(|Busy| Verdict::Ignore)
    }

    /// A batch is passed on when all its signatures are valid and at least one transaction is new.
    fn take_verdicts(&self, verdicts: Verdicts) -> Verdict {
        let invalid = verdicts.iter().any(Result::is_err);
        let inserted = self.insert_all(verdicts, Origin::Network);
        let news = inserted.iter().flatten().any(|(_, one)| matches!(one, Insertion::Added { .. }));
        match (invalid, news) {
            (true, _) => Verdict::Reject,
            (false, true) => Verdict::Accept,
            (false, false) => Verdict::Ignore,
        }
    }
}

/// Where messages about transactions go; see [`crate::mempool`].
pub(in crate::driver) trait TransactionHandler: Send + 'static {
    /// A batch came by gossip. The implementation reports a verdict for `id`.
    fn gossiped(&self, id: GossipId, from: PeerName, data: Bytes);

    /// A peer asks about this pool. `None` when the question is malformed.
    fn asked(&self, question: &[u8]) -> Option<Bytes>;

    /// A peer sends transactions that wait in its pool.
    fn told(&self, from: PeerName, batch: Vec<Bytes>);
}

impl TransactionHandler for Arc<Door> {
    fn gossiped(&self, id: GossipId, from: PeerName, data: Bytes) {
        if let Err(verdict) = self.take_batch(id, from, &data) {
            self.network.report(id, verdict);
        }
    }

    fn asked(&self, question: &[u8]) -> Option<Bytes> {
        pool_sync::answer(&self.pool(), question, self.clock.wall())
    }

    fn told(&self, from: PeerName, batch: Vec<Bytes>) {
        if self.take_told(from, &batch) == Err(Verdict::Reject) {
            self.network.demote(from, Demerit::Invalid);
        }
    }
}

/// The base fee of a block that were made on this state now.
fn base_fee(rules: &Rules, view: &View, clock: &Clock) -> u128 {
    fees::base_fee_at(rules, clock.wall(), &view.system())
}

fn read_batch(batch: &[Bytes]) -> Result<Vec<Transaction>, Verdict> {
    let read = batch.iter().map(|bytes| Transaction::from_bytes(bytes));
    read.collect::<Result<_, _>>().map_err(|_| Verdict::Reject)
}
