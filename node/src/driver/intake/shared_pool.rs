//! Shares the mempool between the node's threads, together with its chain tip and this node's payloads in
//! flight.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crossbeam_channel::Sender;
use foldhash::{HashMap, HashMapExt};
use synod_ledger::Executed;
use synod_ledger::execution::committee::record_in_force;
use synod_ledger::execution::{LeftOut, Rules, fees, intrinsic_gas, permission};
use synod_ledger::state::{Account, StateRead, View};
use synod_pool::verify::{Busy, Verdicts};
use synod_pool::{
    AccountState, AccountView, ChainRules, Changed, Insertion, NewTip, Offers, Origin, Pool, PoolLimits,
    Rejection, ResetReport, Selection, Tip,
};
use synod_types::transaction::TransactionError;
use synod_types::{Address, B256, Bytes, Epoch, Genesis, Height, TransactionId, VerifiedTransaction};
use tokio::sync::{Notify, broadcast};

use crate::driver::clock::Clock;

/// The number of new transaction IDs buffered for subscribers. A subscriber that falls further behind misses
/// the oldest IDs.
const ARRIVALS: usize = 4_096;

/// The thread-safe wrapper around the mempool.
pub(in crate::driver) struct SharedPool {
    pool: Mutex<Pool>,
    /// The chain tip that the mempool is based on. It is replaced only while the mempool's lock is held.
    head: Mutex<MempoolTip>,
    /// The transactions that this node has proposed and that have not been executed yet.
    offers: Mutex<Offers>,
    /// The chain rules defined by the genesis.
    rules: Rules,
    /// Notifies the `submissions` thread of each new tip.
    moved: Sender<()>,
    arrivals: broadcast::Sender<TransactionId>,
    /// Signals that the mempool has transactions to resend to peers.
    resends: Notify,
    pub(super) clock: Clock,
}

/// The chain tip on which the mempool's contents are based.
#[derive(Clone)]
struct MempoolTip {
    view: View,
    height: Height,
    /// The chain rules that apply to the next block.
    rules: Arc<Rules>,
    epoch: Option<Epoch>,
}

impl MempoolTip {
    fn new(first: &Rules, view: &View, height: Height) -> Self {
        let rules = Arc::new(first.in_force(view).into_owned());
        let epoch = epoch_after(first, view);
        Self { view: view.clone(), height, rules, epoch }
    }

    fn chain_rules(&self) -> ChainRules {
        let has_committee = self.rules.committee.is_some();
        ChainRules { has_committee, ..ChainRules::under(&self.rules.settings(), intrinsic_gas) }
    }
}

fn epoch_after(rules: &Rules, view: &View) -> Option<Epoch> {
    record_in_force(rules, view).map(|record| record.epoch)
}

/// The reason why a submitted transaction was rejected.
#[derive(Debug, thiserror::Error)]
pub(in crate::driver) enum SubmitError {
    /// The transaction is malformed, or its signature is invalid.
    #[error(transparent)]
    Invalid(#[from] TransactionError),
    /// The mempool rejected the transaction, possibly because it is already in a block.
    #[error("{rejection}")]
    Pool { id: TransactionId, rejection: Box<Rejection> },
    /// The submission queue is full.
    #[error(transparent)]
    Busy(#[from] Busy),
    /// Clients are submitting transactions faster than the committee can order them.
    #[error("the transaction was rejected because the network receives more transactions than it can order")]
    Overloaded,
    /// The node is stopping, for example because writing `pool.log` failed.
    #[error("the node cannot store submitted transactions and is stopping")]
    Stopping,
}

/// The result of inserting one transaction into the mempool.
pub(super) type InsertResult = Result<(VerifiedTransaction, Insertion), SubmitError>;

impl SharedPool {
    /// Creates an empty mempool on top of `head`. `moved` is signalled after each tip change.
    pub(in crate::driver) fn new(
        genesis: &Genesis,
        limits: PoolLimits,
        head: &Executed,
        moved: Sender<()>,
        clock: Clock,
    ) -> Self {
        let rules = Rules::from(genesis);
        let head = MempoolTip::new(&rules, &head.view, head.height());
        let tip = Tip { height: head.height, base_fee: base_fee(&head.rules, &head.view, &clock) };
        Self {
            pool: Mutex::new(Pool::new(limits, head.chain_rules(), tip)),
            head: Mutex::new(head),
            offers: Mutex::default(),
            rules,
            moved,
            arrivals: broadcast::Sender::new(ARRIVALS),
            resends: Notify::new(),
            clock,
        }
    }

    /// Locks the mempool.
    pub(in crate::driver) fn lock(&self) -> MutexGuard<'_, Pool> {
        self.pool.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Inserts the valid transactions under a single lock. If any of them is new, also returns the number of
    /// bytes by which the mempool grew.
    pub(super) fn insert_all(
        &self,
        verdicts: Verdicts,
        origin: Origin,
    ) -> (Vec<InsertResult>, Option<usize>) {
        let read = self.read_ahead(verdicts.iter().flatten().map(VerifiedTransaction::sender));
        let now = self.clock.wall();
        let mut pool = self.lock();
        // Read the tip under the mempool's lock, so that the two are consistent.
        let head = self.head().clone();
        let before = pool.bytes();
        let mut is_news = false;
        let inserted = verdicts.into_iter().map(|verdict| {
            let verified = verdict.map_err(SubmitError::Invalid)?;
            let id = verified.id();
            let inserted = pool.insert(verified.clone(), origin, now, &TipAccounts(&head, &read)).map_err(
                |rejection| match rejection {
                    Rejection::Kind(error) => SubmitError::Invalid(error),
                    rejection => SubmitError::Pool { id, rejection: Box::new(rejection) },
                },
            )?;
            is_news |= matches!(inserted, Insertion::Added { .. });
            Ok((verified, inserted))
        });
        let inserted: Vec<InsertResult> = inserted.collect();
        (inserted, is_news.then(|| pool.bytes().saturating_sub(before)))
    }

    /// Checks a transaction against the state `view`, which may be newer than the mempool's tip, without adding it.
    pub(in crate::driver) fn check(
        &self,
        transaction: &VerifiedTransaction,
        view: View,
    ) -> Result<(), Rejection> {
        let read = ReadAhead::of(view.clone(), std::iter::once(transaction.sender()));
        let tip = MempoolTip { view, ..self.head().clone() };
        self.lock().check(transaction, &TipAccounts(&tip, &read))
    }

    /// Inserts a transaction that another validator has asked this node, as leader, to prioritise. Returns
    /// true if the request was accepted.
    pub(super) fn insert_urged(&self, member: u8, transaction: &VerifiedTransaction) -> bool {
        let read = self.read_ahead([transaction.sender()].into_iter());
        let now = self.clock.wall();
        let mut pool = self.lock();
        let head = self.head().clone();
        pool.urged(member, transaction, now, &TipAccounts(&head, &read)).is_ok()
    }

    /// Prefetches accounts at the chain tip. This may read from disk, so the mempool must not be locked.
    fn read_ahead(&self, accounts: impl Iterator<Item = Address>) -> ReadAhead {
        let MempoolTip { view, rules, .. } = self.head().clone();
        // Also prefetch each sender's allowlist entry.
        let accounts = accounts.inspect(|account| _ = rules.permissions.may_send(&view, account));
        ReadAhead::of(view.clone(), accounts)
    }

    /// Updates the mempool for a new chain tip. If reverted transactions were reinserted, the caller must
    /// notify the consensus thread.
    pub(in crate::driver) fn reset(
        &self,
        view: &View,
        height: Height,
        included: &[(Address, TransactionId)],
        reverted: Vec<VerifiedTransaction>,
        changed: Changed<'_>,
    ) -> ResetReport {
        // The accounts that new blocks modified are already in memory. After a reorganisation, every sender's
        // account may be needed, so prefetch them.
        let waiting = || self.lock().all().map(|listed| listed.transaction.sender()).collect::<Vec<_>>();
        let senders = if matches!(changed, Changed::Unknown) { waiting() } else { Vec::new() };
        let read = ReadAhead::of(
            view.clone(),
            senders.into_iter().chain(reverted.iter().map(VerifiedTransaction::sender)),
        );
        let before = self.head().clone();
        // The chain rules change only with the epoch, so they are reloaded only then.
        let is_new_epoch = before.epoch != epoch_after(&self.rules, view);
        let head = if is_new_epoch {
            MempoolTip::new(&self.rules, view, height)
        } else {
            MempoolTip { view: view.clone(), height, ..before }
        };
        let mut pool = self.lock();
        *self.head() = head.clone();
        let report = pool.reset(NewTip {
            tip: Tip { height, base_fee: self.base_fee() },
            view: &TipAccounts(&head, &read),
            changed,
            included,
            reverted,
            now: self.clock.wall(),
        });
        if is_new_epoch {
            let rules = head.chain_rules();
            let left = pool.amend(rules, &TipAccounts(&head, &read));
            if let Some((id, reason)) = left.first() {
                tracing::info!(transactions = left.len(), first = %id, %reason, "removed pending transactions that violate the new chain rules");
            }
        }
        let mut offers = self.offers();
        included.iter().for_each(|(_, id)| offers.included(*id));
        drop(offers);
        if pool.next_resend().is_some() {
            self.resends.notify_one();
        }
        drop(pool);
        // If the channel is full, a notification is already pending.
        let _ = self.moved.try_send(());
        if !report.returned.is_empty() {
            tracing::info!(
                transactions = report.returned.len(),
                "transactions of reverted blocks are back in the mempool"
            );
        }
        report
    }

    /// Returns the tip's height, and the base fee that the next block would have if it were built now.
    pub(in crate::driver) fn height_and_base_fee(&self) -> (Height, u128) {
        let head = self.head();
        (head.height, base_fee(&head.rules, &head.view, &self.clock))
    }

    /// Returns the chain rules that apply to the next block.
    pub(in crate::driver) fn rules(&self) -> Arc<Rules> {
        Arc::clone(&self.head().rules)
    }

    /// Returns the base fee that the next block would have if it were built now, in wei per gas.
    pub(in crate::driver) fn base_fee(&self) -> u128 {
        self.height_and_base_fee().1
    }

    /// Marks a payload's transactions as proposed, so that they are not selected again.
    pub(in crate::driver) fn mark_proposed(&self, digest: B256, selection: &Selection) {
        self.offers().propose(digest, selection);
    }

    /// Updates the mempool for the transactions that were in a decided proposal but were skipped at
    /// execution. Their senders may be throttled, and permanently invalid transactions are removed. `view` is
    /// the state after the resulting block.
    pub(in crate::driver) fn left_out(
        &self,
        digest: B256,
        left_out: &[(VerifiedTransaction, LeftOut)],
        view: &View,
    ) {
        if left_out.is_empty() {
            return;
        }
        let read = ReadAhead::of(view.clone(), left_out.iter().map(|(transaction, _)| transaction.sender()));
        let mut pool = self.lock();
        pool.left_out(&self.offers(), digest, left_out, |sender| read.accounts[sender].nonce);
    }

    /// Records that a proposed payload was executed or abandoned. Its remaining transactions can be proposed
    /// again.
    pub(in crate::driver) fn end_proposal(&self, digest: B256) {
        self.offers().end(digest);
    }

    /// Discards all of this node's outstanding proposals at the end of an epoch, so that their transactions
    /// can be proposed again.
    pub(in crate::driver) fn abandon_all_proposals(&self) {
        *self.offers() = Offers::default();
    }

    /// Waits until [`Pool::take_resends`] has transactions to resend.
    pub(super) async fn wait_for_resends(&self) {
        loop {
            let due_at = self.lock().next_resend();
            match due_at.map(|at| at.0.saturating_sub(self.clock.wall().0)) {
                Some(0) => return,
                Some(wait_ms) => tokio::time::sleep(Duration::from_millis(wait_ms)).await,
                None => self.resends.notified().await,
            }
        }
    }

    /// Returns true if the mempool can accept this many more bytes without evicting anything.
    pub(super) fn has_capacity_for(&self, bytes: usize) -> bool {
        let pool = self.lock();
        pool.bytes().saturating_add(bytes) <= pool.limits().bytes
    }

    /// Returns the entries whose transactions are not in the mempool.
    pub(super) fn filter_missing(&self, entries: &[(u64, TransactionId)]) -> Vec<(u64, TransactionId)> {
        let pool = self.lock();
        entries.iter().filter(|(_, id)| !pool.has(*id)).copied().collect()
    }

    /// Subscribes to the IDs of transactions that enter the mempool.
    pub(in crate::driver) fn arrivals(&self) -> broadcast::Receiver<TransactionId> {
        self.arrivals.subscribe()
    }

    /// Sends the IDs of the newly added transactions to subscribers.
    pub(super) fn notify_subscribers(&self, inserted: &[InsertResult]) {
        if self.arrivals.receiver_count() == 0 {
            return;
        }
        let added =
            inserted.iter().flatten().filter(|(_, insertion)| matches!(insertion, Insertion::Added { .. }));
        for (verified, _) in added {
            // The last listener may have left just before.
            let _ = self.arrivals.send(verified.id());
        }
    }

    pub(super) fn offers(&self) -> MutexGuard<'_, Offers> {
        self.offers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn head(&self) -> MutexGuard<'_, MempoolTip> {
        self.head.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Accounts that were prefetched before locking the mempool, with the state from which they were read.
struct ReadAhead {
    view: View,
    accounts: HashMap<Address, Account>,
}

impl ReadAhead {
    fn of(view: View, addresses: impl Iterator<Item = Address>) -> Self {
        let mut accounts = HashMap::with_capacity(addresses.size_hint().1.unwrap_or(0));
        for address in addresses {
            accounts.entry(address).or_insert_with(|| view.account(&address));
        }
        Self { view, accounts }
    }
}

/// The mempool's view of the accounts at the chain tip, which uses prefetched accounts where they are still
/// valid.
struct TipAccounts<'a>(&'a MempoolTip, &'a ReadAhead);

impl AccountView for TipAccounts<'_> {
    fn account(&self, address: &Address) -> AccountState {
        let Self(MempoolTip { view: tip, .. }, read) = self;
        let known = read
            .accounts
            .get(address)
            .and_then(|account| tip.roll_account_forward(&read.view, address, account.clone()));
        let account = known.unwrap_or_else(|| tip.account(address));
        AccountState { nonce: account.nonce, balance: account.balance, has_code: account.has_code() }
    }

    fn code(&self, address: &Address) -> Option<Bytes> {
        let tip = &self.0.view;
        tip.code(tip.account(address).code_hash.as_ref()?)
    }

    fn permits(&self, transaction: &VerifiedTransaction) -> Result<(), Rejection> {
        let MempoolTip { rules, view, .. } = self.0;
        rules.chain().takes(transaction).map_err(Rejection::Kind)?;
        permission::check(rules, view, transaction).map_err(|reason| {
            let sender = transaction.sender();
            Rejection::of(reason, sender, self.account(&sender).nonce)
        })
    }
}

/// Returns the base fee of a block built on this state at the current time.
fn base_fee(rules: &Rules, view: &View, clock: &Clock) -> u128 {
    fees::base_fee_at(rules, clock.wall(), &view.system())
}
