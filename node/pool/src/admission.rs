//! Admits transactions to the mempool. The checks run in a fixed order: duplicates, permission, the ledger's
//! validation, funds, replacement rules and capacity.

use synod_types::{Address, TransactionId, U256, UnixMillis, VerifiedTransaction};

use super::eviction::{Rank, Tail};
use super::queue::{Entry, max_cost};
use super::{AccountState, AccountView, Arrival, Insertion, Origin, Pool, Rejection};

/// The per-sender rate limit for replacing transactions on a network without fees, as (milliseconds per
/// replacement, burst size).
const REPLACEMENTS: (u64, u64) = (1_000, 16);

impl Pool {
    /// Adds a transaction to the mempool. Adding a transaction that is already present is idempotent (RPC-4).
    ///
    /// # Errors
    /// Returns a [`Rejection`] if the transaction is not admitted. The mempool is then unchanged.
    pub fn insert(
        &mut self,
        transaction: VerifiedTransaction,
        origin: Origin,
        now: UnixMillis,
        view: &impl AccountView,
    ) -> Result<Insertion, Rejection> {
        self.insert_dyn(transaction, origin, now, view)
    }

    /// Implements [`Self::insert`] without a type parameter, so that the code is compiled in this crate.
    fn insert_dyn(
        &mut self,
        transaction: VerifiedTransaction,
        origin: Origin,
        now: UnixMillis,
        view: &dyn AccountView,
    ) -> Result<Insertion, Rejection> {
        if let Some(known) = self.note_resubmission(transaction.id(), origin) {
            return Ok(known);
        }
        view.permits(&transaction)?;
        self.admit(transaction, Arrival { origin, now }, view, true)
    }

    /// Checks a transaction's permission, validity and funds like [`Self::insert`], but does not add it.
    ///
    /// # Errors
    /// Returns the [`Rejection`] of the first check that fails.
    pub fn check(&self, transaction: &VerifiedTransaction, view: &dyn AccountView) -> Result<(), Rejection> {
        view.permits(transaction)?;
        let account = view.account(&transaction.sender());
        self.validate(transaction, account, view)?;
        self.check_funds(transaction, account, true).map(drop)
    }

    fn note_resubmission(&mut self, id: TransactionId, origin: Origin) -> Option<Insertion> {
        let (sender, nonce) = self.ids.get(&id)?;
        let entry = self.queues.get_mut(sender)?.entry_mut(*nonce)?;
        let newly_local = origin == Origin::Local && entry.origin == Origin::Network;
        if newly_local {
            entry.origin = Origin::Local;
            self.local_bytes += entry.bytes;
        }
        Some(Insertion::Known { newly_local })
    }

    /// Implements [`Self::insert`] for a transaction that is not yet in the mempool.
    ///
    /// If `funded` is true, the sender's current balance must cover the transaction. Transactions from
    /// reverted blocks skip this check: the sender's funds may have come from a transfer that was also
    /// reverted and will be included again.
    pub(super) fn admit(
        &mut self,
        transaction: VerifiedTransaction,
        arrival: Arrival,
        view: &dyn AccountView,
        funded: bool,
    ) -> Result<Insertion, Rejection> {
        let sender = transaction.sender();
        let id = transaction.id();
        let account = view.account(&sender);
        self.validate(&transaction, account, view)?;
        let cost = self.check_funds(&transaction, account, funded)?;
        let existing = self.check_replacement(&transaction)?;
        let replaced_until = match existing {
            Some(old) if self.rules.free => Some(self.check_replacement_rate(&transaction, old, arrival)?),
            _ => None,
        };

        self.now = arrival.now;
        self.update_account(sender, account);
        let nonce = transaction.body().nonce;
        let replaced = if existing.is_some() { self.remove_entry(sender, nonce) } else { None };
        self.insert_tentatively(transaction, cost, arrival, account);

        // Capacity can be checked only after the insertion. A transaction's eviction rank depends on its
        // sender's queue, and a replacement also changes the size of the mempool and the ranks of the
        // sender's later transactions. If the newcomer would itself be evicted, the insertion is rolled back.
        // Otherwise the mempool would exceed its limit, or a rejected replacement would remove the original
        // transaction.
        let victims = match self.plan_eviction((sender, nonce)) {
            Ok(victims) => victims,
            Err(rank) => {
                self.roll_back_insertion(sender, nonce, account, replaced);
                return Err(self.capacity_rejection(&rank));
            }
        };
        let evicted = self.evict(&victims);
        if let Some(old) = existing {
            self.record_replacement(sender, old, id, replaced_until);
        }
        Ok(Insertion::Added { replaced: existing, evicted })
    }

    /// Adds a transaction without checking the size limit, and updates the eviction index. The caller must
    /// then evict other transactions or roll the insertion back.
    fn insert_tentatively(
        &mut self,
        transaction: VerifiedTransaction,
        cost: U256,
        arrival: Arrival,
        account: AccountState,
    ) {
        let sender = transaction.sender();
        let ticket = self.take_ticket();
        let offered = self.offered_early.remove(&transaction.id()).then_some(arrival.now);
        self.add_entry(account, Entry { offered, ..Entry::new(transaction, cost, arrival, ticket) });
        self.reindex_sender(sender);
        self.build_index_if_half_full();
    }

    /// Removes a tentatively inserted transaction, and restores the transaction that it replaced, if any.
    fn roll_back_insertion(
        &mut self,
        sender: Address,
        nonce: u64,
        account: AccountState,
        replaced: Option<Entry>,
    ) {
        self.remove_entry(sender, nonce);
        if let Some(original) = replaced {
            self.add_entry(account, original);
        }
        self.reindex_sender(sender);
    }

    /// Returns the error for a transaction of this `rank` that does not fit into the full mempool. Must be
    /// called after the rollback, so that the reported fee is that of a transaction that remains.
    fn capacity_rejection(&self, rank: &Rank) -> Rejection {
        if self.rules.free {
            return Rejection::ShareUsed;
        }
        let cheapest = self.eviction_candidates().next().map_or(rank.max_fee, |tail| tail.rank.max_fee);
        Rejection::PoolFull { cheapest }
    }

    /// Removes `victims` from the mempool, and returns their IDs.
    fn evict(&mut self, victims: &[Tail]) -> Vec<TransactionId> {
        let evicted = victims.iter().filter_map(|tail| self.remove_entry(tail.sender, tail.nonce));
        let evicted = evicted.map(|entry| entry.id).collect();
        for tail in victims {
            self.reindex_sender(tail.sender);
        }
        evicted
    }

    /// Records that `new` has replaced `old`. On a network without fees, `replaced_until` is the new state of
    /// the sender's rate limiter.
    fn record_replacement(
        &mut self,
        sender: Address,
        old: TransactionId,
        new: TransactionId,
        replaced_until: Option<UnixMillis>,
    ) {
        self.replaced.note(old, new);
        if let Some((queue, until)) = self.queues.get_mut(&sender).zip(replaced_until) {
            queue.replaced_until = until;
        }
    }

    fn check_funds(
        &self,
        transaction: &VerifiedTransaction,
        account: AccountState,
        funded: bool,
    ) -> Result<U256, Rejection> {
        let queue = self.queues.get(&transaction.sender());
        let waiting = queue.map_or(U256::ZERO, |queue| queue.cost_below(transaction.body().nonce));
        let balance = account.balance;
        let refuse = |cost| Rejection::InsufficientFunds { cost, waiting, balance };
        let cost = max_cost(transaction, self.rules.free).ok_or(refuse(U256::MAX))?;
        if funded && cost.checked_add(waiting).is_none_or(|sum| sum > balance) {
            return Err(refuse(cost));
        }
        Ok(cost)
    }

    /// Returns the ID of the pending transaction that `transaction` would replace, if any. Fails if the
    /// replacement is not allowed, for example because it is underpriced.
    fn check_replacement(
        &self,
        transaction: &VerifiedTransaction,
    ) -> Result<Option<TransactionId>, Rejection> {
        let body = transaction.body();
        let queue = self.queues.get(&transaction.sender());
        let Some(entry) = queue.and_then(|queue| queue.entry(body.nonce)) else { return Ok(None) };
        let existing = entry.id;
        let held = entry.transaction.body();
        let fee_needed = min_replacement_fee(held.max_fee);
        let tip_needed = min_replacement_fee(held.max_tip);
        let pays_too_little =
            body.max_fee < fee_needed || body.max_tip < tip_needed || held.max_fee == u128::MAX;
        if pays_too_little && !self.rules.free {
            return Err(Rejection::ReplacementUnderpriced { existing, fee_needed, tip_needed });
        }
        let is_urged = self.turns.is_urged(&transaction.sender());
        if is_urged && self.risks_expiring_before(transaction, &entry.transaction) {
            return Err(Rejection::BeingProposed { existing });
        }
        Ok(Some(existing))
    }

    /// Checks that a pending transaction may be replaced on a network without fees. Returns the new state of
    /// the sender's rate limiter (`replaced_until`).
    ///
    /// On such a network, replacing is free, and no fee decides between two transactions with the same nonce.
    /// Replacements are therefore rate-limited, and a replaced transaction is never admitted again.
    fn check_replacement_rate(
        &self,
        transaction: &VerifiedTransaction,
        existing: TransactionId,
        arrival: Arrival,
    ) -> Result<UnixMillis, Rejection> {
        if self.replaced.latest_replacement(transaction.id()).is_some() {
            return Err(Rejection::WasReplaced { by: existing });
        }
        let (pause_ms, burst) = REPLACEMENTS;
        // Peers allow a larger burst, so that they accept everything the sender's node accepted even if it
        // arrives all at once.
        let burst = if arrival.origin == Origin::Local { burst } else { 2 * burst };
        let used = self.queues.get(&transaction.sender()).map_or(0, |queue| queue.replaced_until.0);
        let until = used.max(arrival.now.0).saturating_add(pause_ms);
        if until - arrival.now.0 <= burst * pause_ms {
            Ok(UnixMillis(until))
        } else {
            Err(Rejection::ReplacedTooOften { existing })
        }
    }

    /// Updates the sender's account state, then removes and returns the transactions whose nonces are now out
    /// of range. Calls [`Self::reindex_sender`], so the caller does not have to.
    pub(super) fn update_account(&mut self, sender: Address, account: AccountState) -> Vec<Entry> {
        let Some(queue) = self.queues.get_mut(&sender) else { return Vec::new() };
        if queue.account == account {
            return Vec::new();
        }
        queue.account = account;
        let dropped = queue.remove_outside_window(self.limits.nonces_per_sender);
        for entry in &dropped {
            self.unindex_entry(sender, entry);
        }
        self.reindex_sender(sender);
        dropped
    }
}

/// Returns the minimum fee for replacing a transaction whose fee is `held`: 10% more, and at least 1 wei
/// more.
fn min_replacement_fee(held: u128) -> u128 {
    held.saturating_add(held.div_ceil(10).max(1))
}
