//! Holds one sender's pending transactions in nonce order, and determines which of them the account can pay
//! for.

use std::cmp::Reverse;

use synod_types::{Address, TransactionId, U256, UnixMillis, VerifiedTransaction};

use super::eviction::{Rank, Tail};
use super::turns::Head;
use super::{AccountState, Arrival, Origin};

/// A pending transaction. The fields that mempool scans read are copied here to avoid a pointer dereference.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) transaction: VerifiedTransaction,
    pub(super) id: TransactionId,
    pub(super) nonce: u64,
    pub(super) max_fee: u128,
    /// The last block height at which the transaction is valid.
    pub(super) last_height: u64,
    /// The encoded size of the transaction, in bytes.
    pub(super) bytes: usize,
    /// The transaction's maximum cost: the gas limit times the fee, plus the value.
    pub(super) cost: U256,
    pub(super) received: UnixMillis,
    /// The transaction's arrival sequence number.
    pub(super) ticket: u64,
    pub(super) origin: Origin,
    /// The last known time at which another node proposed the transaction.
    pub(super) offered: Option<UnixMillis>,
    /// True if a peer has asked this node in particular to propose the transaction.
    pub(super) is_delegated: bool,
}

impl Entry {
    pub(super) fn new(transaction: VerifiedTransaction, cost: U256, arrival: Arrival, ticket: u64) -> Self {
        Self {
            id: transaction.id(),
            nonce: transaction.body().nonce,
            max_fee: transaction.body().max_fee,
            last_height: last_valid_height(&transaction),
            bytes: transaction.transaction().encoded_length(),
            transaction,
            cost,
            received: arrival.now,
            ticket,
            origin: arrival.origin,
            offered: None,
            is_delegated: false,
        }
    }

    /// Returns the time at which another node last proposed this transaction, or else its arrival time. This
    /// node waits for a while from that time before proposing the transaction itself.
    pub(super) fn waits_since(&self) -> UnixMillis {
        self.offered.unwrap_or(self.received)
    }

    /// Returns true if the transaction creates a contract or carries EIP-7702 authorizations, and may
    /// therefore change a nonce other than its own.
    pub(super) fn may_change_other_nonces(&self) -> bool {
        let body = self.transaction.body();
        body.to.is_none() || !body.authorizations.is_empty()
    }

    pub(super) fn local_bytes(&self) -> usize {
        if self.origin == Origin::Local { self.bytes } else { 0 }
    }
}

/// Returns the maximum cost of a transaction, or `None` if the cost overflows 256 bits.
pub(super) fn max_cost(transaction: &VerifiedTransaction, is_free: bool) -> Option<U256> {
    let cost = synod_vm::inclusion::highest_cost(&transaction.body(), is_free);
    U256::checked_from_limbs_slice(cost.as_limbs())
}

/// Returns the last block height at which a transaction is valid.
pub(super) fn last_valid_height(transaction: &VerifiedTransaction) -> u64 {
    transaction.body().valid_until.map_or(u64::MAX, |height| height.0)
}

/// One sender's pending transactions, in nonce order.
#[derive(Debug)]
pub(super) struct Queue {
    pub(super) sender: Address,
    /// The sender's account state at the chain tip.
    pub(super) account: AccountState,
    /// The sender's position in the round-robin order used to fill blocks.
    pub(super) turn: u64,
    /// The transactions in nonce order, none below the account's nonce. The vector starts with capacity 1 and
    /// shrinks as it empties. Otherwise a flood of senders with one transaction each would use many times the
    /// mempool's byte limit.
    entries: Vec<Entry>,
    /// This queue's entry in the mempool's eviction index, if the index exists.
    pub(super) indexed_tail: Option<Box<Tail>>,
    /// The number of this sender's transactions that do not wait for a missing nonce, as last added to the
    /// total in `Pool::unbroken`.
    pub(super) counted: usize,
    /// Records how long the queue's first transaction has been waiting for a block. `None` if that
    /// transaction is not executable.
    pub(super) head: Option<Head>,
    /// The state of the replacement rate limiter on networks without fees: the time at which the sender's
    /// allowance is fully restored.
    pub(super) replaced_until: UnixMillis,
}

impl Queue {
    pub(super) fn new(sender: Address, account: AccountState, turn: u64) -> Self {
        Self {
            sender,
            account,
            turn,
            entries: Vec::with_capacity(1),
            indexed_tail: None,
            counted: 0,
            head: None,
            replaced_until: UnixMillis(0),
        }
    }

    /// Returns all entries in nonce order.
    pub(super) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    pub(super) fn entry(&self, nonce: u64) -> Option<&Entry> {
        self.search_nonce(nonce).ok().map(|at| &self.entries[at])
    }

    pub(super) fn entry_mut(&mut self, nonce: u64) -> Option<&mut Entry> {
        self.search_nonce(nonce).ok().map(|at| &mut self.entries[at])
    }

    /// Adds an entry. The queue must not already contain its nonce.
    pub(super) fn insert(&mut self, entry: Entry) {
        let at =
            self.search_nonce(entry.nonce).expect_err("the earlier transaction with this nonce was removed");
        self.entries.insert(at, entry);
    }

    pub(super) fn remove(&mut self, nonce: u64) -> Option<Entry> {
        let entry = self.entries.remove(self.search_nonce(nonce).ok()?);
        self.shrink_if_sparse();
        Some(entry)
    }

    /// Removes the entries whose nonces are used, or at least `window` ahead of the account's. Returns them in
    /// nonce order.
    pub(super) fn remove_outside_window(&mut self, window: u64) -> Vec<Entry> {
        let next = self.account.nonce;
        let is_outside = |entry: &Entry| entry.nonce < next || entry.nonce - next >= window;
        // Most senders have one transaction, and then the block that includes it empties the queue.
        if self.entries.iter().all(is_outside) {
            return std::mem::take(&mut self.entries);
        }
        let removed = self.entries.extract_if(.., |entry| is_outside(entry)).collect();
        self.shrink_if_sparse();
        removed
    }

    fn shrink_if_sparse(&mut self) {
        if (1..self.entries.capacity() / 4).contains(&self.entries.len()) {
            self.entries.shrink_to_fit();
        }
    }

    /// Recomputes the transactions' costs after fees have been enabled or disabled.
    pub(super) fn reprice(&mut self, is_free: bool) {
        for entry in &mut self.entries {
            entry.cost = max_cost(&entry.transaction, is_free).unwrap_or(U256::MAX);
        }
    }

    fn search_nonce(&self, nonce: u64) -> Result<usize, usize> {
        self.entries.binary_search_by_key(&nonce, |entry| entry.nonce)
    }

    fn entries_below(&self, nonce: u64) -> &[Entry] {
        &self.entries[..self.entries.partition_point(|entry| entry.nonce < nonce)]
    }

    /// Returns the entries that a block could include now, ignoring the base fee. They run from the account's
    /// nonce to the first gap, for as long as the balance covers their cumulative maximum cost. For an
    /// account with code, at most one entry is returned.
    pub(super) fn executable(&self) -> impl Iterator<Item = &Entry> {
        let mut left = self.account.balance;
        let most = if self.account.has_code { 1 } else { usize::MAX };
        self.entries.iter().take(most).zip(self.account.nonce..).map_while(move |(entry, expected)| {
            left = left.checked_sub(entry.cost)?;
            (entry.nonce == expected).then_some(entry)
        })
    }

    /// Returns the number of entries that follow the account's nonce without a gap.
    pub(super) fn consecutive_count(&self) -> usize {
        self.entries.iter().zip(self.account.nonce..).take_while(|(held, next)| held.nonce == *next).count()
    }

    /// Returns the first nonce that neither the account nor a pending transaction has used.
    pub(super) fn next_nonce(&self) -> u64 {
        self.account.nonce.saturating_add(self.consecutive_count() as u64)
    }

    /// Returns the maximum total cost of the entries below `nonce`.
    pub(super) fn cost_below(&self, nonce: u64) -> U256 {
        self.entries_below(nonce).iter().fold(U256::ZERO, |sum, entry| sum.saturating_add(entry.cost))
    }

    /// Returns the queue's last entry as an eviction candidate.
    pub(super) fn tail(&self, sender: Address, is_free: bool) -> Option<Tail> {
        self.entries.last().map(|entry| self.tail_of(sender, entry, is_free))
    }

    /// Returns the last entry below `nonce` as an eviction candidate.
    pub(super) fn tail_below(&self, sender: Address, nonce: u64, is_free: bool) -> Option<Tail> {
        self.entries_below(nonce).last().map(|entry| self.tail_of(sender, entry, is_free))
    }

    fn tail_of(&self, sender: Address, entry: &Entry, is_free: bool) -> Tail {
        let share =
            || entry.bytes + self.entries_below(entry.nonce).iter().map(|below| below.bytes).sum::<usize>();
        let rank = Rank {
            executable: self.executable().any(|other| other.nonce == entry.nonce),
            share: Reverse(if is_free { share() } else { 0 }),
            max_fee: if is_free { 0 } else { entry.max_fee },
            max_tip: if is_free { 0 } else { entry.transaction.body().max_tip },
            age: Reverse(entry.ticket),
        };
        Tail { rank, sender, nonce: entry.nonce, bytes: entry.bytes }
    }
}
