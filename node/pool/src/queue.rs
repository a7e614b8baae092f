//! One sender's waiting transactions by nonce, and what its account can pay.

use std::cmp::Reverse;

use synod_types::{Address, TransactionId, U256, UnixMillis, VerifiedTransaction};

use super::eviction::{Rank, Tail};
use super::turns::Head;
use super::{AccountState, Arrival, Origin};

/// A waiting transaction. It repeats the fields that scans of the pool read, because the transaction itself is
/// elsewhere in memory.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) transaction: VerifiedTransaction,
    pub(super) id: TransactionId,
    pub(super) nonce: u64,
    pub(super) max_fee: u128,
    /// The last height at which it is valid.
    pub(super) last_height: u64,
    /// The length of its canonical encoding.
    pub(super) bytes: usize,
    /// The most that it can cost: gas limit times fee, plus the value.
    pub(super) cost: U256,
    pub(super) received: UnixMillis,
    /// Its number in the order of arrival.
    pub(super) ticket: u64,
    pub(super) origin: Origin,
    /// When another node last proposed it, as far as this one knows.
    pub(super) offered: Option<UnixMillis>,
}

impl Entry {
    pub(super) fn new(transaction: VerifiedTransaction, cost: U256, arrival: Arrival, ticket: u64) -> Self {
        Self {
            id: transaction.id(),
            nonce: transaction.body().nonce,
            max_fee: transaction.body().max_fee,
            last_height: last_height(&transaction),
            bytes: transaction.transaction().encoded_length(),
            transaction,
            cost,
            received: arrival.now,
            ticket,
            origin: arrival.origin,
            offered: None,
        }
    }

    /// Since when it waits for another node to propose it.
    pub(super) fn waits_since(&self) -> UnixMillis {
        self.offered.unwrap_or(self.received)
    }

    /// Whether it changes nonces besides its sender's next one: it creates a contract, or has authorizations.
    pub(super) fn sets_other_nonces(&self) -> bool {
        let body = self.transaction.body();
        body.to.is_none() || !body.authorizations.is_empty()
    }

    pub(super) fn local_bytes(&self) -> usize {
        if self.origin == Origin::Local { self.bytes } else { 0 }
    }
}

/// The most that a transaction can cost. `None` beyond 2^256.
pub(super) fn cost(transaction: &VerifiedTransaction, is_free: bool) -> Option<U256> {
    let cost = synod_vm::inclusion::highest_cost(&transaction.body(), is_free);
    U256::checked_from_limbs_slice(cost.as_limbs())
}

/// The last height at which a transaction is valid.
pub(super) fn last_height(transaction: &VerifiedTransaction) -> u64 {
    transaction.body().valid_until.map_or(u64::MAX, |height| height.0)
}

/// A sender's queue.
#[derive(Debug)]
pub(super) struct Queue {
    pub(super) sender: Address,
    /// The account at the tip.
    pub(super) account: AccountState,
    /// The sender's place in the line of senders.
    pub(super) turn: u64,
    /// The transactions by nonce, never below the account's nonce. Their memory grows from one entry and shrinks
    /// again. Otherwise a flood of senders with one transaction each would cost many times the pool's bytes.
    entries: Vec<Entry>,
    /// This queue's entry in the pool's eviction index, while there is one.
    pub(super) indexed_tail: Option<Box<Tail>>,
    /// Its part of the pool's count of unbroken transactions.
    pub(super) counted: usize,
    /// The first entry, if that is executable.
    pub(super) head: Option<Head>,
    /// Without fees: the time up to which the sender's replacements have used its rate.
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

    /// All entries, by nonce.
    pub(super) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    pub(super) fn entry(&self, nonce: u64) -> Option<&Entry> {
        self.place(nonce).ok().map(|at| &self.entries[at])
    }

    pub(super) fn entry_mut(&mut self, nonce: u64) -> Option<&mut Entry> {
        self.place(nonce).ok().map(|at| &mut self.entries[at])
    }

    /// Adds an entry, whose nonce must be free.
    pub(super) fn insert(&mut self, entry: Entry) {
        let at = self.place(entry.nonce).expect_err("the earlier transaction with this nonce was removed");
        self.entries.insert(at, entry);
    }

    pub(super) fn remove(&mut self, nonce: u64) -> Option<Entry> {
        let entry = self.entries.remove(self.place(nonce).ok()?);
        if (1..self.entries.capacity() / 4).contains(&self.entries.len()) {
            self.entries.shrink_to_fit();
        }
        Some(entry)
    }

    /// Computes the costs again, after fees have begun or ended.
    pub(super) fn reprice(&mut self, is_free: bool) {
        for entry in &mut self.entries {
            entry.cost = cost(&entry.transaction, is_free).unwrap_or(U256::MAX);
        }
    }

    fn place(&self, nonce: u64) -> Result<usize, usize> {
        self.entries.binary_search_by_key(&nonce, |entry| entry.nonce)
    }

    fn below(&self, nonce: u64) -> &[Entry] {
        &self.entries[..self.entries.partition_point(|entry| entry.nonce < nonce)]
    }

    /// The entries that a block could take now, if the base fee is low enough: all from the account's nonce
    /// up to the first gap, as far as the balance covers the highest cost of each and all before it. Of an account with
    /// code, only the first.
    pub(super) fn executable(&self) -> impl Iterator<Item = &Entry> {
        let mut left = self.account.balance;
        let most = if self.account.has_code { 1 } else { usize::MAX };
        self.entries.iter().take(most).zip(self.account.nonce..).map_while(move |(entry, expected)| {
            left = left.checked_sub(entry.cost)?;
            (entry.nonce == expected).then_some(entry)
        })
    }

    /// How many entries follow the account's nonce without a gap.
    pub(super) fn unbroken(&self) -> usize {
        self.entries.iter().zip(self.account.nonce..).take_while(|(held, next)| held.nonce == *next).count()
    }

    /// The next nonce after the account's unbroken run.
    pub(super) fn next_nonce(&self) -> u64 {
        self.account.nonce.saturating_add(self.unbroken() as u64)
    }

    /// The most that all entries below `nonce` can cost together.
    pub(super) fn cost_below(&self, nonce: u64) -> U256 {
        self.below(nonce).iter().fold(U256::ZERO, |sum, entry| sum.saturating_add(entry.cost))
    }

    /// The last entry, as the eviction index stores it.
    pub(super) fn tail(&self, sender: Address, is_free: bool) -> Option<Tail> {
        self.entries.last().map(|entry| self.tail_of(sender, entry, is_free))
    }

    /// The last entry that would be left without `nonce` and all above it.
    pub(super) fn tail_below(&self, sender: Address, nonce: u64, is_free: bool) -> Option<Tail> {
        self.below(nonce).last().map(|entry| self.tail_of(sender, entry, is_free))
    }

    fn tail_of(&self, sender: Address, entry: &Entry, is_free: bool) -> Tail {
        let share = || entry.bytes + self.below(entry.nonce).iter().map(|below| below.bytes).sum::<usize>();
        let rank = Rank {
            executable: self.executable().any(|one| one.nonce == entry.nonce),
            share: Reverse(if is_free { share() } else { 0 }),
            max_fee: if is_free { 0 } else { entry.max_fee },
            max_tip: if is_free { 0 } else { entry.transaction.body().max_tip },
            age: Reverse(entry.ticket),
        };
        Tail { rank, sender, nonce: entry.nonce, bytes: entry.bytes }
    }
}
