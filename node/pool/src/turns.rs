//! Whose turn it is, and how long a leader has let that sender wait (PBFT-18, GEN-16).
//!
//! A wait counts from when a transaction became runnable, not from its arrival. So a sender cannot age a transaction
//! behind a missing nonce, and then blame the leader for it.
//!
//! Pools differ, and a user can make them differ on purpose. So a member that has waited *urges* the leader with its
//! first sender's transaction. The leader's pool takes that one whatever it holds, and serves it first.
//!
//! A leader holds back a transaction that would expire in flight. So an expiry ends a sender's turn like a block that
//! serves it, and an urged transaction is never displaced by a rival that the leader might have to hold back.

use synod_types::{Address, Height, TransactionId, UnixMillis, VerifiedTransaction};

use super::fees::BaseFee;
use super::queue::{Entry, Queue, last_height};
use super::{AccountView, Origin, Pool, Rejection};

/// A queue's first transaction, if the account's nonce and balance let it run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Head {
    ticket: u64,
    max_fee: u128,
    /// Since when it is runnable, alone or behind its sender's earlier transactions.
    runnable_since: UnixMillis,
    /// Since when it is the first of its queue.
    first_since: UnixMillis,
}

impl Head {
    /// The head after `before`.
    pub(super) fn after(before: Option<Self>, entry: &Entry, base_fee: &BaseFee, now: UnixMillis) -> Self {
        if let Some(same) = before.filter(|before| before.ticket == entry.ticket) {
            return same;
        }
        let carried = before.and_then(|before| before.paid_from(before.runnable_since, base_fee));
        let carried =
            if is_mutant("pbft-26-counts-from-arrival") { entry.received } else { carried.unwrap_or(now) };
        let runnable_since = carried.max(entry.received);
        Self { ticket: entry.ticket, max_fee: entry.max_fee, runnable_since, first_since: now }
    }

    /// `since`, or the later time from which it pays the base fee. `None` if it does not.
    fn paid_from(self, since: UnixMillis, base_fee: &BaseFee) -> Option<UnixMillis> {
        Some(base_fee.paid_since(self.max_fee)?.max(since))
    }
}

/// The turns that this pool watches, and those that other members have asked for.
#[derive(Debug, Default)]
pub(super) struct Turns {
    /// When a block last served the first sender in line.
    served_at: UnixMillis,
    /// The sender that this member last urged its leader with.
    urging: Option<Address>,
    /// The senders that are served first, one for each member that asked, in the order of the requests.
    pub(super) urged: Vec<(u8, Address)>,
}

impl Turns {
    pub(super) fn is_urged(&self, sender: &Address) -> bool {
        self.urged.iter().any(|(_, urged)| urged == sender)
    }

    pub(super) fn forget(&mut self, sender: &Address) {
        self.urged.retain(|(_, urged)| urged != sender);
    }
}

impl Pool {
    /// Since when a block could take the oldest transaction that can run now.
    pub fn oldest_executable(&self) -> Option<UnixMillis> {
        let heads = self.queues.values().filter_map(|queue| queue.head);
        heads.filter_map(|head| head.paid_from(head.runnable_since, &self.base_fee)).min()
    }

    /// The runnable sender that has been unserved for longest, and since when.
    fn first_in_line(&self) -> Option<(UnixMillis, &Address, &Queue)> {
        let waiting = self.queues.iter().filter_map(|(sender, queue)| {
            let head = queue.head?;
            Some((head.paid_from(head.first_since, &self.base_fee)?, sender, queue))
        });
        waiting.min_by_key(|(since, _, queue)| (*since, queue.turn))
    }

    /// Since when it is the turn of the first runnable sender. Only a block that serves the first one restarts this.
    pub fn turn_since(&self) -> Option<UnixMillis> {
        self.first_in_line().map(|(since, ..)| since.max(self.turns.served_at))
    }

    /// The transaction whose turn it is, to urge the leader with.
    pub fn urge_with(&mut self) -> Option<VerifiedTransaction> {
        let (_, sender, queue) = self.first_in_line()?;
        let sender = *sender;
        let transaction = queue.entries().first()?.transaction.clone();
        self.turns.urging = Some(sender);
        Some(transaction)
    }

    /// Notes the senders that new blocks have served. It is called before their transactions leave.
    pub(super) fn served(&mut self, included: &[(Address, TransactionId)], tip: Height, now: UnixMillis) {
        let has_expired = |watched: &Address| {
            let first = self.queues.get(watched).and_then(|queue| queue.entries().first());
            first.is_some_and(|entry| entry.last_height <= tip.0) && !is_mutant("expiry-keeps-turn")
        };
        let is_served =
            |watched: &Address| has_expired(watched) || included.iter().any(|(sender, _)| sender == watched);
        let was_urging = self.turns.urging.take_if(|sender| is_served(sender)).is_some();
        let is_first = self.first_in_line().is_some_and(|(_, first, _)| is_served(first));
        if was_urging || is_first || is_mutant("pbft-18-any-block-serves") {
            self.turns.served_at = now;
        }
        self.turns.urged.retain(|(_, sender)| !is_served(sender));
    }

    /// Takes the transaction that a member urges this leader with, and serves its sender first. It replaces a rival
    /// that cannot run, and the cheapest transactions make room for it.
    ///
    /// # Errors
    /// [`Rejection`], if no block could take it.
    pub fn urged(
        &mut self,
        member: u8,
        transaction: &VerifiedTransaction,
        now: UnixMillis,
        view: &impl AccountView,
    ) -> Result<(), Rejection> {
        let sender = transaction.sender();
        let is_runnable = transaction.body().nonce == view.account(&sender).nonce
            && transaction.body().max_fee >= self.base_fee.now()
            && !is_mutant("gen-16-rival-stays");
        while !self.may_serve(transaction) {
            let obstacle = match self.insert(transaction.clone(), Origin::Network, now, view) {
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
            self.remove(obstacle);
        }
        if !self.turns.is_urged(&sender) && !is_mutant("gen-16-urge-ignored") {
            self.turns.urged.retain(|(asker, _)| *asker != member);
            self.turns.urged.push((member, sender));
        }
        Ok(())
    }

    /// Whether the sender's first pending transaction can be proposed in place of the urged one.
    fn may_serve(&self, urged: &VerifiedTransaction) -> bool {
        let first = self.queues.get(&urged.sender()).and_then(|queue| queue.executable().next());
        first.is_some_and(|first| {
            first.max_fee >= self.base_fee.now() && !self.is_held_sooner(&first.transaction, urged)
        })
    }

    /// Whether the deadline of `rival` may make a leader hold it back while it could still propose `urged`.
    pub(super) fn is_held_sooner(&self, rival: &VerifiedTransaction, urged: &VerifiedTransaction) -> bool {
        let deadline = last_height(rival);
        deadline < last_height(urged) && self.is_near_deadline(deadline) && !is_mutant("held-rival-stays")
    }

    fn cheapest_id(&self) -> Option<TransactionId> {
        let tail = self.cheapest().next()?;
        Some(self.queues.get(&tail.sender)?.entry(tail.nonce)?.id)
    }
}

/// Whether a deliberate bug is on. Only this crate's own tests switch one on.
pub(super) fn is_mutant(id: &str) -> bool {
    cfg!(test) && synod_types::mutant::active(id)
}
