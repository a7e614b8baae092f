//! Checks signatures, and inserts the valid transactions into the pool.
//!
//! Each signature is checked once, here (CRY-1): the checks of payloads and blocks find the remembered verdict. A
//! peer that sends an invalid signature is demoted.

use std::sync::Arc;

use alloy_primitives::Bytes;
use synod_types::{Transaction, codec};

use super::demand::DemandReport;
use super::shared_pool::{Inserted, SharedPool};
use crate::mempool::verify::{Busy, Verdicts, Verifier};
use crate::mempool::{Insertion, Origin};
use crate::network::{Demerit, GossipId, Network, PeerName, Verdict};

/// The largest gossiped batch, in bytes.
const BATCH_LIMIT: usize = 256 * 1024;

/// The check that every new transaction passes on its way into the pool.
pub(in crate::driver) struct SignatureCheck {
    verifier: Verifier,
    pool: Arc<SharedPool>,
    demand: Arc<DemandReport>,
    /// For verdicts on gossip, and demerits.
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

    /// Checks the transactions of a payload or a block, and waits for the verdicts. They do not enter the pool.
    pub(in crate::driver) fn verify(&self, transactions: Vec<Transaction>) -> Verdicts {
        self.verifier.verify(transactions)
    }

    /// Whether all threads that check signatures still run.
    pub(in crate::driver) fn is_whole(&self) -> bool {
        self.verifier.is_whole()
    }

    /// Takes the transactions of this node's clients, and waits for the check.
    pub(super) fn take_local(&self, transactions: Vec<Transaction>) -> Vec<Inserted> {
        self.admit(self.verify(transactions), Origin::Local)
    }

    /// Takes the pool log's transactions after a restart, without those that were replaced.
    pub(super) fn take_logged(&self, transactions: Vec<Transaction>) -> Vec<Inserted> {
        let logged = self.verify(transactions).into_iter().flatten().collect();
        let kept = self.pool.lock().without_replaced(logged);
        self.admit(kept.into_iter().map(Ok).collect(), Origin::Local)
    }

    /// Takes a transaction that a member urges this leader with, without waiting. If the checking threads are busy, it
    /// is dropped, and the member sends it again.
    pub(super) fn take_urged(self: &Arc<Self>, from: PeerName, member: u8, bytes: &[u8]) {
        let Ok(transaction) = Transaction::from_bytes(bytes) else {
            return self.network.demote(from, Demerit::Invalid);
        };
        let check = Arc::clone(self);
        let take = move |verdicts: Verdicts| match verdicts.first() {
            Some(Ok(verified)) if check.pool.urged(member, verified) => check.demand.report(),
            Some(Err(_)) => check.network.demote(from, Demerit::Invalid),
            _ => {}
        };
        let _ = self.verifier.offer(vec![transaction], take);
    }

    /// Takes a gossiped batch without waiting, and reports a verdict for `id`. With `is_everywhere`, it is not passed on.
    pub(super) fn take_gossiped(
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

    /// Takes transactions that a peer sent to this node alone. They are not passed on: that peer sees to it.
    pub(super) fn take_pushed(self: &Arc<Self>, from: PeerName, batch: &[Bytes]) {
        if self.queue_pushed(from, batch) == Err(Verdict::Reject) {
            self.network.demote(from, Demerit::Invalid);
        }
    }

    /// Takes transactions that were fetched from a peer's pool, once the checking threads have time. Returns
    /// how many were new, or `None` when one is malformed or has an invalid signature.
    pub(super) fn take_fetched(&self, transactions: &[Bytes]) -> Option<usize> {
        let verdicts = self.verifier.verify(read_batch(transactions).ok()?);
        let is_valid = verdicts.iter().all(Result::is_ok);
        let inserted = self.admit(verdicts, Origin::Network);
        let news = inserted.iter().flatten().filter(|(_, one)| matches!(one, Insertion::Added { .. }));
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
        let judge = move |verdicts: Verdicts| {
            let verdict = check.take_verdicts(verdicts);
            if verdict == Verdict::Reject {
                check.network.demote(from, Demerit::Invalid);
            }
            let is_spared = is_everywhere && verdict == Verdict::Accept;
            check.network.report(id, if is_spared { Verdict::Ignore } else { verdict });
        };
        self.verifier.offer(transactions, judge).map_err(|Busy| Verdict::Ignore)
    }

    fn queue_pushed(self: &Arc<Self>, from: PeerName, batch: &[Bytes]) -> Result<(), Verdict> {
        let check = Arc::clone(self);
        let transactions = read_batch(batch)?;
        let judge = move |verdicts: Verdicts| {
            if check.take_verdicts(verdicts) == Verdict::Reject {
                check.network.demote(from, Demerit::Invalid);
            }
        };
        self.verifier.offer(transactions, judge).map_err(|Busy| Verdict::Ignore)
    }

    /// A batch is passed on when all its signatures are valid and at least one transaction is new.
    fn take_verdicts(&self, verdicts: Verdicts) -> Verdict {
        let invalid = verdicts.iter().any(Result::is_err);
        let inserted = self.admit(verdicts, Origin::Network);
        let news = inserted.iter().flatten().any(|(_, one)| matches!(one, Insertion::Added { .. }));
        match (invalid, news) {
            (true, _) => Verdict::Reject,
            (false, true) => Verdict::Accept,
            (false, false) => Verdict::Ignore,
        }
    }

    /// Inserts the valid transactions. Ordering and the listeners hear of new ones once the pool is unlocked.
    fn admit(&self, verdicts: Verdicts, origin: Origin) -> Vec<Inserted> {
        let (inserted, added_bytes) = self.pool.insert_all(verdicts, origin);
        if let Some(bytes) = added_bytes {
            self.demand.added(bytes, origin);
            self.pool.announce(&inserted);
        }
        inserted
    }
}

fn read_batch(batch: &[Bytes]) -> Result<Vec<Transaction>, Verdict> {
    let read = batch.iter().map(|bytes| Transaction::from_bytes(bytes));
    read.collect::<Result<_, _>>().map_err(|_| Verdict::Reject)
}
