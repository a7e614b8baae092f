//! Tracks which sender must be served next and how long the leader has kept it waiting, to detect censorship
//! (PBFT-18, GEN-16).
//!
//! The waiting time starts when a transaction becomes executable, not when it arrives. A sender therefore
//! cannot age a transaction behind a missing nonce and then blame the leader for the delay.
//!
//! Mempools differ, and a user can make them differ on purpose. A member that has waited for a while
//! therefore *urges* the leader: it sends the transaction of its longest-waiting sender. The leader's mempool
//! accepts that transaction even if it is full or holds a conflicting one that cannot run, and serves the
//! sender first.
//!
//! A leader holds back a transaction that would expire in flight. An expiry therefore ends a sender's turn
//! just as an inclusion does, and an urged transaction is never replaced by one that the leader might have to
//! hold back.

use std::cell::Cell;

use synod_types::{Address, Height, TransactionId, UnixMillis, VerifiedTransaction};

use super::fees::BaseFee;
use super::queue::{Entry, Queue, last_valid_height};
use super::{AccountView, Origin, Pool, Rejection};

/// Records how long a sender's first pending transaction has been waiting for a block. The record exists only
/// while the transaction has the account's next nonce and the balance covers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Head {
    ticket: u64,
    max_fee: u128,
    /// The time since which the transaction has been executable, either directly or after its sender's
    /// earlier transactions.
    runnable_since: UnixMillis,
    /// The time at which the transaction reached the front of its sender's queue.
    first_since: UnixMillis,
}

impl Head {
    /// Returns the waiting-time record for `entry`, the first transaction in its sender's queue. `before` is
    /// the record of the transaction that was first until now. Time spent waiting behind that transaction is
    /// carried over.
    pub(super) fn after(before: Option<Self>, entry: &Entry, base_fee: &BaseFee, now: UnixMillis) -> Self {
        if let Some(same) = before.filter(|before| before.ticket == entry.ticket) {
            return same;
        }
        let carried = before.and_then(|before| before.payable_since(before.runnable_since, base_fee));
        let carried =
            if is_mutant("pbft-26-counts-from-arrival") { entry.received } else { carried.unwrap_or(now) };
        let runnable_since = carried.max(entry.received);
        Self { ticket: entry.ticket, max_fee: entry.max_fee, runnable_since, first_since: now }
    }

    /// Returns the later of `since` and the time from which the transaction has covered the base fee. Returns
    /// `None` if it does not cover the current base fee.
    fn payable_since(self, since: UnixMillis, base_fee: &BaseFee) -> Option<UnixMillis> {
        Some(base_fee.affordable_since(self.max_fee)?.max(since))
    }
}

/// The longest waits among the senders whose first transaction is executable and covers the base fee.
#[derive(Debug, Clone, Copy)]
struct LongestWaits {
    /// The earliest time since which a transaction has been executable.
    runnable_since: UnixMillis,
    /// The earliest time since which a transaction has been first in its queue, with that queue's turn and sender.
    first: (UnixMillis, u64, Address),
}

impl LongestWaits {
    fn of(queue: &Queue, base_fee: &BaseFee) -> Option<Self> {
        let head = queue.head?;
        Some(Self {
            runnable_since: head.payable_since(head.runnable_since, base_fee)?,
            first: (head.payable_since(head.first_since, base_fee)?, queue.turn, queue.sender),
        })
    }

    fn merge(self, other: Self) -> Self {
        Self {
            runnable_since: self.runnable_since.min(other.runnable_since),
            first: self.first.min(other.first),
        }
    }
}

/// The state used to detect and prevent censorship by the leader. A validator that sees a sender wait too
/// long asks the leader to prioritise that sender. This struct tracks both the requests sent and those
/// received.
#[derive(Debug, Default)]
pub(super) struct Turns {
    /// The last time at which a block included a transaction of the longest-waiting sender.
    served_at: UnixMillis,
    /// The sender that this member last asked the leader to prioritise.
    urging: Option<Address>,
    /// The senders that other members have asked this node to prioritise, as (member index, sender) in
    /// request order. Each member has at most one entry.
    pub(super) urged: Vec<(u8, Address)>,
    /// The result of the last scan of all senders, while it is valid. The node asks for it whenever transactions
    /// have arrived, and a flood of new senders would otherwise cost quadratic time.
    longest_waits: Cell<Option<Option<LongestWaits>>>,
}

impl Turns {
    /// Records that the head of `queue` has replaced `before`.
    pub(super) fn note_head(&mut self, before: Option<Head>, queue: &Queue, base_fee: &BaseFee) {
        if before == queue.head {
            return;
        }
        if before.is_some() {
            self.forget_waits();
        } else if let Some(known) = self.longest_waits.get_mut() {
            *known =
                known.iter().copied().chain(LongestWaits::of(queue, base_fee)).reduce(LongestWaits::merge);
        }
    }

    /// Records that a wait may have ended, or that the senders' order has changed.
    pub(super) fn forget_waits(&mut self) {
        self.longest_waits.set(None);
    }

    pub(super) fn is_urged(&self, sender: &Address) -> bool {
        self.urged.iter().any(|(_, urged)| urged == sender)
    }

    pub(super) fn forget(&mut self, sender: &Address) {
        self.urged.retain(|(_, urged)| urged != sender);
    }
}

impl Pool {
    /// Returns the time since which the oldest executable transaction has been eligible for a block.
    pub fn oldest_executable(&self) -> Option<UnixMillis> {
        self.longest_waits().map(|waits| waits.runnable_since)
    }

    /// Returns the sender whose executable transaction has waited longest, with the start of the wait.
    pub(super) fn longest_waiting_sender(&self) -> Option<(UnixMillis, Address)> {
        let (since, _, sender) = self.longest_waits()?.first;
        Some((since, sender))
    }

    fn longest_waits(&self) -> Option<LongestWaits> {
        let waits = self.turns.longest_waits.get().unwrap_or_else(|| self.scan_waits());
        self.turns.longest_waits.set(Some(waits));
        waits
    }

    fn scan_waits(&self) -> Option<LongestWaits> {
        #[cfg(test)]
        crate::tests::waits::count_scan();
        let waits = self.queues.values().filter_map(|queue| LongestWaits::of(queue, &self.base_fee));
        waits.reduce(LongestWaits::merge)
    }

    /// Returns the time since which the leader has been expected to include a transaction of the
    /// longest-waiting sender. Blocks that include only other senders do not reset this time, so a long wait
    /// indicates censorship.
    pub fn turn_since(&self) -> Option<UnixMillis> {
        self.longest_waiting_sender().map(|(since, _)| since.max(self.turns.served_at))
    }

    /// Returns the longest-waiting sender's next transaction, so that this member can ask the leader to
    /// prioritise it.
    pub fn urge_with(&mut self) -> Option<VerifiedTransaction> {
        let (_, sender) = self.longest_waiting_sender()?;
        let transaction = self.queues.get(&sender)?.entries().first()?.transaction.clone();
        self.turns.urging = Some(sender);
        Some(transaction)
    }

    /// Updates the censorship-detection state for the senders included in new blocks. Must be called before
    /// their transactions are removed.
    pub(super) fn record_served_senders(
        &mut self,
        included: &[(Address, TransactionId)],
        tip: Height,
        now: UnixMillis,
    ) {
        let has_expired = |watched: &Address| {
            let first = self.queues.get(watched).and_then(|queue| queue.entries().first());
            first.is_some_and(|entry| entry.last_height <= tip.0) && !is_mutant("expiry-keeps-turn")
        };
        let is_served =
            |watched: &Address| has_expired(watched) || included.iter().any(|(sender, _)| sender == watched);
        let was_urging = self.turns.urging.take_if(|sender| is_served(sender)).is_some();
        let is_first = self.longest_waiting_sender().is_some_and(|(_, first)| is_served(&first));
        if was_urging || is_first || is_mutant("pbft-18-any-block-serves") {
            self.turns.served_at = now;
        }
        self.turns.urged.retain(|(_, sender)| !is_served(sender));
    }

    /// Handles another validator's request that this node, as leader, prioritise a transaction. The
    /// transaction's sender moves to the front of the selection order. If necessary, the transaction replaces
    /// an unexecutable one with the same nonce, or evicts the cheapest transactions from a full mempool.
    ///
    /// # Errors
    /// Returns a [`Rejection`] if no block could include the transaction.
    pub fn urged(
        &mut self,
        member: u8,
        transaction: &VerifiedTransaction,
        now: UnixMillis,
        view: &impl AccountView,
    ) -> Result<(), Rejection> {
        let sender = transaction.sender();
        let is_runnable = transaction.body().nonce == view.account(&sender).nonce
            && transaction.body().max_fee >= self.base_fee.current()
            && !is_mutant("gen-16-rival-stays");
        while !self.has_proposable_alternative(transaction) {
            let blocking = match self.insert(transaction.clone(), Origin::Network, now, view) {
                Ok(_) => break,
                Err(
                    Rejection::ReplacementUnderpriced { existing, .. }
                    | Rejection::WasReplaced { by: existing }
                    | Rejection::ReplacedTooOften { existing },
                ) if is_runnable => existing,
                Err(full @ (Rejection::PoolFull { .. } | Rejection::ShareUsed)) if is_runnable => {
                    self.cheapest_id().ok_or(full)?
                }
                Err(rejection) => return Err(rejection),
            };
            self.remove(blocking);
        }
        if !self.turns.is_urged(&sender) && !is_mutant("gen-16-urge-ignored") {
            self.turns.urged.retain(|(asker, _)| *asker != member);
            self.turns.urged.push((member, sender));
        }
        Ok(())
    }

    /// Returns true if the mempool already holds a proposable transaction from the sender of `urged`. Another
    /// validator has asked to prioritise `urged`, and including the sender's pending transaction satisfies
    /// that request too.
    fn has_proposable_alternative(&self, urged: &VerifiedTransaction) -> bool {
        let first = self.queues.get(&urged.sender()).and_then(|queue| queue.executable().next());
        first.is_some_and(|first| {
            first.max_fee >= self.base_fee.current() && !self.risks_expiring_before(&first.transaction, urged)
        })
    }

    /// Returns true if `rival` expires before `urged` does, and so soon that the leader might be unable to
    /// propose it. `urged` is a transaction that a validator has asked to prioritise, and `rival` is an
    /// alternative from the same sender.
    pub(super) fn risks_expiring_before(
        &self,
        rival: &VerifiedTransaction,
        urged: &VerifiedTransaction,
    ) -> bool {
        let deadline = last_valid_height(rival);
        deadline < last_valid_height(urged)
            && self.is_near_deadline(deadline)
            && !is_mutant("held-rival-stays")
    }

    fn cheapest_id(&self) -> Option<TransactionId> {
        let tail = self.eviction_candidates().next()?;
        Some(self.queues.get(&tail.sender)?.entry(tail.nonce)?.id)
    }
}

/// Returns true if the deliberate bug (mutant) `id` is enabled. Only this crate's tests enable mutants.
pub(super) fn is_mutant(id: &str) -> bool {
    cfg!(test) && synod_types::mutant::active(id)
}
