//! Admits transactions. The checks have a fixed order: known or not, permission, the ledger's validation, funds,
//! replacement, capacity.

use synod_types::{TransactionId, U256, UnixMillis, VerifiedTransaction};

use super::queue::{Entry, cost};
use super::{AccountState, AccountView, Arrival, Insertion, Origin, Pool, Rejection};

/// Without fees, a sender may replace one transaction in this many milliseconds, and this many at once.
const REPLACEMENTS: (u64, u64) = (1_000, 16);

impl Pool {
    /// Adds a transaction. Adding one that is there already changes nothing (RPC-4).
    ///
    /// # Errors
    /// [`Rejection`]. The pool is then unchanged.
    pub fn insert(
        &mut self,
        transaction: VerifiedTransaction,
        origin: Origin,
        now: UnixMillis,
        view: &impl AccountView,
    ) -> Result<Insertion, Rejection> {
        if let Some(known) = self.recognise(transaction.id(), origin) {
            return Ok(known);
        }
        view.permits(&transaction)?;
        self.admit(transaction, Arrival { origin, now }, view, true)
    }

    fn recognise(&mut self, id: TransactionId, origin: Origin) -> Option<Insertion> {
        let (sender, nonce) = self.ids.get(&id)?;
        let entry = self.queues.get_mut(sender)?.entry_mut(*nonce)?;
        let newly_local = origin == Origin::Local && entry.origin == Origin::Network;
        if newly_local {
            entry.origin = Origin::Local;
            self.local_bytes += entry.bytes;
        }
        Some(Insertion::Known { newly_local })
    }

    /// [`Self::insert`] for an unknown transaction. With `funded`, the account must be able to pay for it
    /// now. A transaction from a reverted block may wait until the payment that funded it is included again.
    pub(super) fn admit(
        &mut self,
        transaction: VerifiedTransaction,
        arrival: Arrival,
        view: &impl AccountView,
        funded: bool,
    ) -> Result<Insertion, Rejection> {
        let sender = transaction.sender();
        let id = transaction.id();
        let account = view.account(&sender);
        self.validate(&transaction, account, view)?;
        let cost = self.check_funds(&transaction, account, funded)?;
        let existing = self.check_replacement(&transaction)?;
        let replaced_until = existing
            .filter(|_| self.rules.free)
            .map(|old| self.check_rate(&transaction, old, arrival))
            .transpose()?;

        self.now = arrival.now;
        self.refresh(sender, account);
        let nonce = transaction.body().nonce;
        let replaced = existing.and_then(|_| self.take(sender, nonce));
        let ticket = self.ticket();
        let offered = self.offered_early.remove(&transaction.id()).then_some(arrival.now);
        self.put(account, Entry { offered, ..Entry::new(transaction, cost, arrival, ticket) });
        self.settle(sender);
        self.index_if_crowded();
        match self.plan_eviction((sender, nonce)) {
            Ok(victims) => {
                let evicted = victims.iter().filter_map(|tail| self.take(tail.sender, tail.nonce));
                let evicted = evicted.map(|entry| entry.id).collect();
                for tail in &victims {
                    self.settle(tail.sender);
                }
                if let Some(existing) = existing {
                    self.replaced.note(existing, id);
                }
                if let Some((queue, until)) = self.queues.get_mut(&sender).zip(replaced_until) {
                    queue.replaced_until = until;
                }
                Ok(Insertion::Added { replaced: existing, evicted })
            }
            Err(rank) => {
                self.take(sender, nonce);
                if let Some(before) = replaced {
                    self.put(account, before);
                }
                self.settle(sender);
                let cheapest = self.cheapest().next().map_or(rank.max_fee, |tail| tail.rank.max_fee);
                Err(if self.rules.free { Rejection::ShareUsed } else { Rejection::PoolFull { cheapest } })
            }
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
        let cost = cost(transaction, self.rules.free).ok_or(refuse(U256::MAX))?;
        if funded && cost.checked_add(waiting).is_none_or(|sum| sum > balance) {
            return Err(refuse(cost));
        }
        Ok(cost)
    }

    /// The transaction that this one replaces, if any. It is an error if this one does not pay enough for
    /// that.
    fn check_replacement(
        &self,
        transaction: &VerifiedTransaction,
    ) -> Result<Option<TransactionId>, Rejection> {
        let body = transaction.body();
        let queue = self.queues.get(&transaction.sender());
        let Some(entry) = queue.and_then(|queue| queue.entry(body.nonce)) else { return Ok(None) };
        let existing = entry.id;
        let held = entry.transaction.body();
        let fee_needed = raised(held.max_fee);
        let tip_needed = raised(held.max_tip);
        let pays_too_little =
            body.max_fee < fee_needed || body.max_tip < tip_needed || held.max_fee == u128::MAX;
        if pays_too_little && !self.rules.free {
            return Err(Rejection::ReplacementUnderpriced { existing, fee_needed, tip_needed });
        }
        let is_urged = self.turns.is_urged(&transaction.sender());
        if is_urged && self.is_held_sooner(transaction, &entry.transaction) {
            return Err(Rejection::BeingProposed { existing });
        }
        Ok(Some(existing))
    }

    /// Without fees, no price orders the transactions with one nonce, and a replacement costs nothing. So a replaced one
    /// never returns, and the rate is limited. Returns the sender's next `replaced_until`.
    fn check_rate(
        &self,
        transaction: &VerifiedTransaction,
        existing: TransactionId,
        arrival: Arrival,
    ) -> Result<UnixMillis, Rejection> {
        if self.replaced.by(transaction.id()).is_some() {
            return Err(Rejection::WasReplaced { by: existing });
        }
        let (pause_ms, burst) = REPLACEMENTS;
        // Peers take all that the sender's node took, even if it arrives in a bunch.
        let burst = if arrival.origin == Origin::Local { burst } else { 2 * burst };
        let used = self.queues.get(&transaction.sender()).map_or(0, |queue| queue.replaced_until.0);
        let until = used.max(arrival.now.0).saturating_add(pause_ms);
        (until - arrival.now.0 <= burst * pause_ms)
            .then_some(UnixMillis(until))
            .ok_or(Rejection::ReplacedTooOften { existing })
    }

    /// Updates the account's state at the tip, and drops the transactions that can no longer be in a block
    /// because of it. Returns these. [`Self::settle`] was called.
    pub(super) fn refresh(&mut self, sender: synod_types::Address, account: AccountState) -> Vec<Entry> {
        let Some(queue) = self.queues.get_mut(&sender) else { return Vec::new() };
        if queue.account == account {
            return Vec::new();
        }
        queue.account = account;
        let window = self.limits.nonces_per_sender;
        let outside = |nonce: &u64| *nonce < account.nonce || *nonce - account.nonce >= window;
        let dropped: Vec<u64> = queue.entries().iter().map(|entry| entry.nonce).filter(outside).collect();
        let dropped = dropped.into_iter().filter_map(|nonce| self.take(sender, nonce)).collect();
        self.settle(sender);
        dropped
    }
}

/// The lowest fee that replaces `held`: 10 % more, and at least 1 more.
fn raised(held: u128) -> u128 {
    held.saturating_add(held.div_ceil(10).max(1))
}
