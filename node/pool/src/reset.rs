//! Updates the mempool for a new chain tip: removes included transactions and reinserts reverted ones (POW-9,
//! POW-10).

use std::collections::BTreeMap;

use foldhash::HashSet;
use synod_types::{Address, TransactionId, UnixMillis, VerifiedTransaction};

use super::queue::Entry;
use super::{AccountView, Arrival, ChainRules, Insertion, Origin, Pool, Rejection, Tip};

/// The accounts affected by a change of the chain tip.
#[derive(Debug, Clone, Copy)]
pub enum Changed<'a> {
    /// The changed accounts are unknown, so every sender in the mempool is looked up.
    Unknown,
    /// All accounts that the disconnected or connected blocks modified.
    Accounts(&'a [Address]),
}

/// A change of the chain tip. It is applied in one step, however many blocks were disconnected and connected.
#[derive(Debug)]
pub struct NewTip<'a, V> {
    /// The new tip.
    pub tip: Tip,
    /// The account states at the new tip.
    pub view: &'a V,
    /// The accounts that may have changed.
    pub changed: Changed<'a>,
    /// The sender and ID of each transaction in the blocks that were added to the chain, in order.
    pub included: &'a [(Address, TransactionId)],
    /// The transactions of the blocks that a reorganisation removed from the chain, lowest block first.
    pub reverted: Vec<VerifiedTransaction>,
    /// The current time.
    pub now: UnixMillis,
}

/// The effect of a tip change on the mempool.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ResetReport {
    /// The transactions that left the mempool because the new blocks include them.
    pub included: Vec<TransactionId>,
    /// The transactions removed because another transaction used their nonce.
    pub conflicted: Vec<TransactionId>,
    /// The transactions removed because their `valid_until` height has passed.
    pub expired: Vec<TransactionId>,
    /// The transactions removed for lack of space, or because a reorganisation left their nonces too far
    /// ahead of the account's.
    pub dropped: Vec<TransactionId>,
    /// The transactions reinserted from disconnected blocks.
    pub returned: Vec<TransactionId>,
    /// The transactions from disconnected blocks that could not be reinserted, each with the reason.
    pub not_returned: Vec<(TransactionId, Rejection)>,
}

impl Pool {
    /// Updates the mempool for a new chain tip. The result depends only on the tip and the mempool's previous
    /// contents.
    pub fn reset<V: AccountView>(&mut self, new: NewTip<'_, V>) -> ResetReport {
        let mut report = ResetReport::default();
        self.record_served_senders(new.included, new.tip.height, new.now);
        self.tip_moved_at = new.now;
        self.height = new.tip.height;
        self.now = new.now;
        self.ask(new.tip.base_fee, new.now);
        let included: HashSet<TransactionId> = new.included.iter().map(|(_, id)| *id).collect();
        let mut rivals = Rivals::of(new.included);
        self.remove_expired(&mut report);
        for sender in self.affected_senders(new.changed) {
            let account = new.view.account(&sender);
            let before = self.queues.get(&sender).map_or(account.nonce, |queue| queue.account.nonce);
            self.requeue_entries_entering_window(sender, account.nonce, new.now);
            for entry in self.update_account(sender, account) {
                if included.contains(&entry.id) {
                    report.included.push(entry.id);
                    continue;
                }
                report.record_removal(&entry, account.nonce);
                if let Some(rival) = rivals.find(&entry, before, account.nonce) {
                    self.replaced.note(entry.id, rival);
                }
            }
        }
        self.move_senders_to_back(new.included);
        self.reinsert_reverted(new.reverted, new.view, new.now, &included, &mut report);
        self.shrink_if_sparse();
        report
    }

    /// Applies the chain rules of a new epoch, and returns the transactions removed because they violate
    /// those rules. Call this after [`Self::reset`].
    pub fn amend(&mut self, rules: ChainRules, view: &impl AccountView) -> Vec<(TransactionId, Rejection)> {
        self.rules = rules;
        self.queues.values_mut().for_each(|queue| queue.reprice(rules.free));
        let mut left = Vec::new();
        for sender in self.sorted_senders() {
            let queue = &self.queues[&sender];
            let refused = queue.entries().iter().filter_map(|entry| {
                let verdict = view
                    .permits(&entry.transaction)
                    .and_then(|()| self.validate(&entry.transaction, queue.account, view));
                Some((entry.nonce, verdict.err()?))
            });
            for (nonce, rejection) in refused.collect::<Vec<_>>() {
                left.extend(self.remove_entry(sender, nonce).map(|entry| (entry.id, rejection)));
            }
            self.reindex_sender(sender);
        }
        left
    }

    fn affected_senders(&self, changed: Changed<'_>) -> Vec<Address> {
        match changed {
            Changed::Unknown => self.sorted_senders(),
            Changed::Accounts(accounts) => {
                accounts.iter().filter(|account| self.queues.contains_key(*account)).copied().collect()
            }
        }
    }

    fn remove_expired(&mut self, report: &mut ResetReport) {
        let next = self.next_height();
        while let Some(&(height, sender, nonce)) = self.expiries.first() {
            if height >= next {
                break;
            }
            if let Some(entry) = self.remove_entry(sender, nonce) {
                report.expired.push(entry.id);
            }
            self.reindex_sender(sender);
        }
    }

    /// Moves the senders of included transactions to the back of the round-robin order.
    fn move_senders_to_back(&mut self, included: &[(Address, TransactionId)]) {
        self.turns.forget_waits();
        for (sender, _) in included {
            let turn = self.take_ticket();
            let Some(queue) = self.queues.get_mut(sender) else { continue };
            self.line.remove(&queue.turn);
            queue.turn = turn;
            self.line.insert(turn, *sender);
        }
    }

    fn reinsert_reverted(
        &mut self,
        mut reverted: Vec<VerifiedTransaction>,
        view: &impl AccountView,
        now: UnixMillis,
        included: &HashSet<TransactionId>,
        report: &mut ResetReport,
    ) {
        // The sort is stable. Each sender's transactions are in nonce order, and otherwise the blocks' order
        // stays.
        reverted.sort_by_key(|transaction| transaction.body().nonce);
        for transaction in reverted {
            let id = transaction.id();
            if included.contains(&id) || self.ids.contains_key(&id) {
                continue;
            }
            let arrival = Arrival { origin: Origin::Network, now };
            match self.admit(transaction, arrival, view, false) {
                Ok(Insertion::Added { replaced, evicted }) => {
                    report.returned.push(id);
                    report.dropped.extend(replaced.into_iter().chain(evicted));
                }
                Ok(Insertion::Known { .. }) => {}
                Err(rejection) => report.not_returned.push((id, rejection)),
            }
        }
        let present = std::mem::take(&mut report.returned);
        report.returned = present.into_iter().filter(|id| self.ids.contains_key(id)).collect();
    }
}

/// An index of newly included transactions by sender, used to find which of them took a pending transaction's
/// nonce.
struct Rivals<'a> {
    included: &'a [(Address, TransactionId)],
    by_sender: Option<BTreeMap<Address, Vec<TransactionId>>>,
}

impl<'a> Rivals<'a> {
    fn of(included: &'a [(Address, TransactionId)]) -> Self {
        Self { included, by_sender: None }
    }

    /// Returns the newly included transaction that has the same sender and nonce as the pending `entry`.
    ///
    /// The account's nonce has risen from `before` to `account_nonce`. A sender's included transactions
    /// normally have consecutive nonces, so the match is found by counting back from the last one. Returns
    /// `None` if the nonce rose by more than the number of those transactions, which happens when EIP-7702
    /// authorizations or delegated code use up nonces.
    fn find(&mut self, entry: &Entry, before: u64, account_nonce: u64) -> Option<TransactionId> {
        let from_the_end = usize::try_from(account_nonce.checked_sub(entry.nonce)?).ok()?;
        let by_sender = self.by_sender.get_or_insert_with(|| {
            let mut by_sender = BTreeMap::<_, Vec<_>>::new();
            for (sender, id) in self.included {
                by_sender.entry(*sender).or_default().push(*id);
            }
            by_sender
        });
        let ids = by_sender.get(&entry.transaction.sender())?;
        if account_nonce.saturating_sub(before) > ids.len() as u64 {
            return None;
        }
        let rival = *ids.get(ids.len().checked_sub(from_the_end)?)?;
        (rival != entry.id).then_some(rival)
    }
}

impl ResetReport {
    fn record_removal(&mut self, entry: &Entry, account_nonce: u64) {
        let id = entry.id;
        if entry.nonce < account_nonce {
            self.conflicted.push(id);
        } else {
            self.dropped.push(id);
        }
    }
}
