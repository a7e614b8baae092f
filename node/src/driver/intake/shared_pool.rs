//! The pool as the node's threads share it, with the tip that it belongs to and the payloads in flight.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crossbeam_channel::Sender;
use synod_ledger::Executed;
use synod_ledger::execution::committee::record_in_force;
use synod_ledger::execution::{LeftOut, Rules, fees, intrinsic_gas, permission};
use synod_ledger::state::{Account, StateRead, View};
use synod_types::transaction::TransactionError;
use synod_types::{Address, B256, Bytes, Epoch, Genesis, Height, TransactionId, VerifiedTransaction};
use tokio::sync::{Notify, broadcast};

use crate::driver::clock::Clock;
use crate::mempool::verify::{Busy, Verdicts};
use crate::mempool::{
    AccountState, AccountView, ChainRules, Changed, Insertion, NewTip, Offers, Origin, Pool, PoolLimits,
    Rejection, ResetReport, Selection, Tip,
};

/// How many ids of new transactions are kept for listeners. A listener that is further behind misses the oldest.
const ARRIVALS: usize = 4_096;

/// The pool behind its lock.
pub(in crate::driver) struct SharedPool {
    pool: Mutex<Pool>,
    /// Replaced only under the pool's lock.
    head: Mutex<Head>,
    /// The transactions in this node's payloads that are in flight.
    offers: Mutex<Offers>,
    /// The rules of the genesis.
    rules: Rules,
    /// Tells the thread of submissions that the tip has moved.
    moved: Sender<()>,
    arrivals: broadcast::Sender<TransactionId>,
    /// Signals that the pool has transactions to send again.
    resends: Notify,
    pub(super) clock: Clock,
}

/// The chain's tip, as the pool last heard of it.
#[derive(Clone)]
struct Head {
    view: View,
    height: Height,
    /// The rules of the next block.
    rules: Arc<Rules>,
    epoch: Option<Epoch>,
}

impl Head {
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

/// The pool's answer to one transaction.
pub(super) type Inserted = Result<(VerifiedTransaction, Insertion), Refused>;

impl SharedPool {
    /// An empty pool on this tip. `moved` gets a signal after each new tip.
    pub(in crate::driver) fn new(
        genesis: &Genesis,
        limits: PoolLimits,
        head: &Executed,
        moved: Sender<()>,
        clock: Clock,
    ) -> Self {
        let rules = Rules::from(genesis);
        let head = Head::new(&rules, &head.view, head.height());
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

    /// Locks the pool.
    pub(in crate::driver) fn lock(&self) -> MutexGuard<'_, Pool> {
        self.pool.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Inserts the valid transactions under one lock. If any is new, also returns by how many bytes the pool grew.
    pub(super) fn insert_all(&self, verdicts: Verdicts, origin: Origin) -> (Vec<Inserted>, Option<usize>) {
        let read = self.read_ahead(verdicts.iter().flatten().map(VerifiedTransaction::sender));
        let now = self.clock.wall();
        let mut pool = self.lock();
        // Read under the pool's lock, so that pool and view belong to the same tip.
        let head = self.head().clone();
        let before = pool.bytes();
        let mut is_news = false;
        let inserted = verdicts.into_iter().map(|verdict| {
            let verified = verdict.map_err(Refused::Invalid)?;
            let id = verified.id();
            let inserted = pool.insert(verified.clone(), origin, now, &TipAccounts(&head, &read)).map_err(
                |rejection| match rejection {
                    Rejection::Kind(error) => Refused::Invalid(error),
                    rejection => Refused::Pool { id, rejection: Box::new(rejection) },
                },
            )?;
            is_news |= matches!(inserted, Insertion::Added { .. });
            Ok((verified, inserted))
        });
        let inserted: Vec<Inserted> = inserted.collect();
        (inserted, is_news.then(|| pool.bytes().saturating_sub(before)))
    }

    /// Takes a transaction that a member urges this leader with. Returns whether its sender is now served first.
    pub(super) fn urged(&self, member: u8, transaction: &VerifiedTransaction) -> bool {
        let read = self.read_ahead([transaction.sender()].into_iter());
        let now = self.clock.wall();
        let mut pool = self.lock();
        let head = self.head().clone();
        pool.urged(member, transaction, now, &TipAccounts(&head, &read)).is_ok()
    }

    /// Reads accounts at the tip. That may need the disk, so the pool must not be locked.
    fn read_ahead(&self, accounts: impl Iterator<Item = Address>) -> ReadAhead {
        let Head { view, rules, .. } = self.head().clone();
        // Reading an entry of the list brings it into memory.
        let accounts = accounts.inspect(|account| _ = rules.permissions.may_send(&view, account));
        ReadAhead::of(view.clone(), accounts)
    }

    /// Brings the pool to a new tip. If transactions have returned to it, the caller reports the new demand.
    pub(in crate::driver) fn reset(
        &self,
        view: &View,
        height: Height,
        included: &[(Address, TransactionId)],
        reverted: Vec<VerifiedTransaction>,
        changed: Changed<'_>,
    ) -> ResetReport {
        // The accounts that the new blocks wrote are in memory. After a rewind, any sender's may be needed.
        let waiting = |_| self.lock().all().map(|listed| listed.transaction.sender()).collect::<Vec<_>>();
        let senders = matches!(changed, Changed::Unknown).then_some(()).map(waiting).unwrap_or_default();
        let read = ReadAhead::of(
            view.clone(),
            senders.into_iter().chain(reverted.iter().map(VerifiedTransaction::sender)),
        );
        let before = self.head().clone();
        let is_new_epoch = before.epoch != epoch_after(&self.rules, view);
        let head = if is_new_epoch {
            Head::new(&self.rules, view, height)
        } else {
            Head { view: view.clone(), height, ..before }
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
                tracing::info!(transactions = left.len(), first = %id, %reason, "new rules removed waiting transactions");
            }
        }
        let mut offers = self.offers();
        included.iter().for_each(|(_, id)| offers.included(*id));
        drop(offers);
        if pool.next_resend().is_some() {
            self.resends.notify_one();
        }
        drop(pool);
        // A signal that is still unread says the same.
        let _ = self.moved.try_send(());
        if !report.returned.is_empty() {
            tracing::info!(
                transactions = report.returned.len(),
                "transactions of reverted blocks are back in the pool"
            );
        }
        report
    }

    /// The tip's height, and the base fee of a block made on it now.
    pub(in crate::driver) fn height_and_base_fee(&self) -> (Height, u128) {
        let head = self.head();
        (head.height, base_fee(&head.rules, &head.view, &self.clock))
    }

    /// The rules of the next block.
    pub(in crate::driver) fn rules(&self) -> Arc<Rules> {
        Arc::clone(&self.head().rules)
    }

    /// The base fee of a block made now, in wei for each unit of gas.
    pub(in crate::driver) fn base_fee(&self) -> u128 {
        self.height_and_base_fee().1
    }

    /// Marks the transactions of a proposed payload as in flight.
    pub(in crate::driver) fn offered(&self, digest: B256, selection: &Selection) {
        self.offers().propose(digest, selection);
    }

    /// Handles the transactions that a block left out of a payload. `view` is the state after that block.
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

    /// A payload is in a block, or never will be. Its remaining transactions can be proposed again.
    pub(in crate::driver) fn offer_ended(&self, digest: B256) {
        self.offers().end(digest);
    }

    /// Proposals end with their epoch, so all transactions can be proposed again.
    pub(in crate::driver) fn give_up_offers(&self) {
        *self.offers() = Offers::default();
    }

    /// Returns when [`Pool::take_resends`] has something.
    pub(super) async fn resends_due(&self) {
        loop {
            let due_at = self.lock().next_resend();
            match due_at.map(|at| at.0.saturating_sub(self.clock.wall().0)) {
                Some(0) => return,
                Some(wait_ms) => tokio::time::sleep(Duration::from_millis(wait_ms)).await,
                None => self.resends.notified().await,
            }
        }
    }

    /// Whether the pool has room for this many bytes without evicting anything.
    pub(super) fn has_room(&self, bytes: usize) -> bool {
        let pool = self.lock();
        pool.bytes().saturating_add(bytes) <= pool.limits().bytes
    }

    /// Which of these are not in this pool.
    pub(super) fn lacking(&self, entries: &[(u64, TransactionId)]) -> Vec<(u64, TransactionId)> {
        let pool = self.lock();
        entries.iter().filter(|(_, id)| !pool.has(*id)).copied().collect()
    }

    /// The ids of transactions as they enter the pool.
    pub(in crate::driver) fn arrivals(&self) -> broadcast::Receiver<TransactionId> {
        self.arrivals.subscribe()
    }

    /// Sends the ids of the new transactions to the listeners.
    pub(super) fn announce(&self, inserted: &[Inserted]) {
        if self.arrivals.receiver_count() == 0 {
            return;
        }
        let added = inserted.iter().flatten().filter(|(_, one)| matches!(one, Insertion::Added { .. }));
        for (verified, _) in added {
            // The last listener may have left just before.
            let _ = self.arrivals.send(verified.id());
        }
    }

    pub(super) fn offers(&self) -> MutexGuard<'_, Offers> {
        self.offers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn head(&self) -> MutexGuard<'_, Head> {
        self.head.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Accounts that were read before the pool was locked, and the tip at that time.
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

/// The tip's accounts, as the pool asks for them.
struct TipAccounts<'a>(&'a Head, &'a ReadAhead);

impl AccountView for TipAccounts<'_> {
    fn account(&self, address: &Address) -> AccountState {
        let Self(Head { view: tip, .. }, read) = self;
        let known = read
            .accounts
            .get(address)
            .and_then(|account| tip.carried_from(&read.view, address, account.clone()));
        let account = known.unwrap_or_else(|| tip.account(address));
        AccountState { nonce: account.nonce, balance: account.balance, has_code: account.has_code() }
    }

    fn code(&self, address: &Address) -> Option<Bytes> {
        let tip = &self.0.view;
        tip.code(tip.account(address).code_hash.as_ref()?)
    }

    fn permits(&self, transaction: &VerifiedTransaction) -> Result<(), Rejection> {
        let Head { rules, view, .. } = self.0;
        rules.chain().takes(transaction).map_err(Rejection::Kind)?;
        permission::check(rules, view, transaction).map_err(|reason| {
            let sender = transaction.sender();
            Rejection::of(reason, sender, self.account(&sender).nonce)
        })
    }
}

/// The base fee of a block made on this state now.
fn base_fee(rules: &Rules, view: &View, clock: &Clock) -> u128 {
    fees::base_fee_at(rules, clock.wall(), &view.system())
}
