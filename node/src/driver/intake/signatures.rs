//! Verifies transaction signatures, and inserts the valid transactions into the mempool.
//!
//! Each signature is verified only once (CRY-1): the validation of payloads and blocks reuses the cached
//! result. A peer that sends an invalid signature is penalised.

use std::sync::Arc;

use alloy_primitives::Bytes;
use synod_network::{Demerit, GossipId, Network, PeerName, Verdict};
use synod_pool::verify::{Busy, Verdicts, Verifier};
use synod_pool::{Insertion, Origin};
use synod_types::{Transaction, codec};

use super::demand::DemandReport;
use super::shared_pool::{InsertResult, SharedPool};

/// The maximum size of a gossiped batch of transactions, in bytes.
const BATCH_LIMIT: usize = 256 * 1024;
/// The size up to which a single transaction from a member is verified by the thread that has received it.
const INLINE_BYTES: usize = 1024;

/// Verifies the signature of every new transaction before it enters the mempool.
pub(in crate::driver) struct SignatureCheck {
    verifier: Verifier,
    pool: Arc<SharedPool>,
    demand: Arc<DemandReport>,
    /// The network handle, used to report gossip validation results and to penalise peers.
    network: Network,
}

impl SignatureCheck {
    pub(in crate::driver) fn new(
        verifier: Verifier,
        pool: Arc<SharedPool>,
        demand: Arc<DemandReport>,
        network: Network,
    ) -> Self {
        Self { verifier, pool, demand, network }
    }

    /// Verifies the transactions of a payload or block and waits for the results, without adding them to the
    /// mempool.
    pub(in crate::driver) fn verify(&self, transactions: Vec<Transaction>) -> Verdicts {
        self.verifier.verify(transactions)
    }

    /// Returns true if all signature verification threads are still running.
    pub(in crate::driver) fn are_threads_running(&self) -> bool {
        self.verifier.is_whole()
    }

    /// Returns the pool of threads that verifies signatures.
    pub(super) fn verifier(&self) -> &Verifier {
        &self.verifier
    }

    /// Inserts locally submitted transactions into the mempool, given the results of their verification.
    pub(super) fn insert_local(&self, verdicts: Verdicts) -> Vec<InsertResult> {
        self.admit(verdicts, Origin::Local)
    }

    /// Reinserts the transactions from `pool.log` after a restart, omitting those that were replaced.
    pub(super) fn restore_logged(&self, transactions: Vec<Transaction>) -> Vec<InsertResult> {
        let logged = self.verify(transactions).into_iter().flatten().collect();
        let kept = self.pool.lock().without_replaced(logged);
        self.admit(kept.into_iter().map(Ok).collect(), Origin::Local)
    }

    /// Queues a transaction that a member has asked this leader to prioritise, without blocking. If the
    /// verifier is busy, the transaction is dropped, and the member sends it again.
    pub(super) fn submit_prioritised(self: &Arc<Self>, from: PeerName, member: u8, bytes: &[u8]) {
        let Ok(transaction) = Transaction::from_bytes(bytes) else {
            return self.network.demote(from, Demerit::Invalid);
        };
        let check = Arc::clone(self);
        let take = move |verdicts: Verdicts| match verdicts.first() {
            Some(Ok(verified)) if check.pool.insert_urged(member, verified) => check.demand.report(),
            Some(Err(_)) => check.network.demote(from, Demerit::Invalid),
            _ => {}
        };
        let _ = self.verifier.offer(vec![transaction], take);
    }

    /// Queues a gossiped batch of transactions for verification without blocking, and later tells the gossip
    /// layer whether message `id` was valid. `is_everywhere` means that all peers already have the batch, so
    /// it is not relayed.
    pub(super) fn submit_gossiped(
        self: &Arc<Self>,
        id: GossipId,
        from: PeerName,
        data: &[u8],
        is_everywhere: bool,
    ) {
        if let Err(verdict) = self.queue_gossiped(id, from, data, is_everywhere) {
            self.network.report(id, verdict);
        }
    }

    /// Queues transactions that a peer sent directly to this node. They are not relayed, because that peer is
    /// responsible for spreading them.
    pub(super) fn submit_pushed(self: &Arc<Self>, from: PeerName, batch: &[Bytes]) {
        if self.queue_pushed(from, batch) == Err(Verdict::Reject) {
            self.network.demote(from, Demerit::Invalid);
        }
    }

    /// Verifies and inserts transactions fetched from a peer's mempool, blocking if necessary. Returns the
    /// number of new transactions, or `None` if any is malformed or has an invalid signature.
    pub(super) fn verify_and_insert_fetched(&self, transactions: &[Bytes]) -> Option<usize> {
        let verdicts = self.verifier.verify(read_batch(transactions).ok()?);
        let is_valid = verdicts.iter().all(Result::is_ok);
        let inserted = self.admit(verdicts, Origin::Network);
        let news =
            inserted.iter().flatten().filter(|(_, insertion)| matches!(insertion, Insertion::Added { .. }));
        let count = news.count();
        is_valid.then_some(count)
    }

    fn queue_gossiped(
        self: &Arc<Self>,
        id: GossipId,
        from: PeerName,
        data: &[u8],
        is_everywhere: bool,
    ) -> Result<(), Verdict> {
        let batch: Vec<Bytes> = codec::decode::<_, BATCH_LIMIT>(data).map_err(|_| Verdict::Reject)?;
        let transactions = read_batch(&batch)?;
        let check = Arc::clone(self);
        let on_verified = move |verdicts: Verdicts| {
            let verdict = check.admit_peer_batch(verdicts);
            if verdict == Verdict::Reject {
                check.network.demote(from, Demerit::Invalid);
            }
            let is_spared = is_everywhere && verdict == Verdict::Accept;
            check.network.report(id, if is_spared { Verdict::Ignore } else { verdict });
        };
        // Waking a verification thread costs as much as one signature. Only a member's batch can be everywhere, so
        // untrusted peers cannot occupy the calling thread.
        if is_everywhere && transactions.len() == 1 && data.len() <= INLINE_BYTES {
            on_verified(self.verifier.verify(transactions));
            return Ok(());
        }
        self.verifier.offer(transactions, on_verified).map_err(|Busy| Verdict::Ignore)
    }

    fn queue_pushed(self: &Arc<Self>, from: PeerName, batch: &[Bytes]) -> Result<(), Verdict> {
        let check = Arc::clone(self);
        let transactions = read_batch(batch)?;
        let on_verified = move |verdicts: Verdicts| {
            let ids: Vec<_> = verdicts.iter().flatten().map(|verified| verified.id()).collect();
            if check.admit_peer_batch(verdicts) == Verdict::Reject {
                check.network.demote(from, Demerit::Invalid);
            }
            check.demand.note_delegated(ids);
        };
        self.verifier.offer(transactions, on_verified).map_err(|Busy| Verdict::Ignore)
    }

    /// Inserts a peer's verified batch and returns the gossip validation result. A batch is relayed if all
    /// its signatures are valid and at least one transaction is new.
    fn admit_peer_batch(&self, verdicts: Verdicts) -> Verdict {
        let invalid = verdicts.iter().any(Result::is_err);
        let inserted = self.admit(verdicts, Origin::Network);
        let news =
            inserted.iter().flatten().any(|(_, insertion)| matches!(insertion, Insertion::Added { .. }));
        match (invalid, news) {
            (true, _) => Verdict::Reject,
            (false, true) => Verdict::Accept,
            (false, false) => Verdict::Ignore,
        }
    }

    /// Inserts the valid transactions. After unlocking the mempool, notifies the consensus thread and
    /// subscribers of any new transactions.
    fn admit(&self, verdicts: Verdicts, origin: Origin) -> Vec<InsertResult> {
        let (inserted, added_bytes) = self.pool.insert_all(verdicts, origin);
        if let Some(bytes) = added_bytes {
            self.demand.note_added(bytes, origin);
            self.pool.notify_subscribers(&inserted);
        }
        inserted
    }
}

fn read_batch(batch: &[Bytes]) -> Result<Vec<Transaction>, Verdict> {
    let read = batch.iter().map(|bytes| Transaction::from_bytes(bytes));
    read.collect::<Result<_, _>>().map_err(|_| Verdict::Reject)
}
