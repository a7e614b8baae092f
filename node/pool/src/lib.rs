//! The mempool, which holds verified transactions until they are included in a block.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! - Each sender has a queue ordered by nonce, which extends a limited number of nonces beyond the account's
//!   nonce, by default 1,024 (CRY-5).
//! - There is one transaction per sender and nonce (CRY-3). A replacement must raise both the fee and the tip
//!   by at least 10%.
//! - Senders are served round robin, each in nonce order. A sender whose transaction was included in a block
//!   moves to the back of the rotation. A higher fee does not buy an earlier turn; only a committee member
//!   can request one (`turns`). If not all transactions fit, every second block weights the turns by declared
//!   gas (`select`).
//! - A delegated account (EIP-7702) gets one transaction into a block at a time. Its code can spend its
//!   balance, so there is no guarantee that it can pay for a second transaction.
//! - Admission uses the ledger's own checks (`validation`), and a proposer holds back transactions that its
//!   payloads in flight would invalidate (`hold_back`). Senders therefore cannot have transactions ordered
//!   for free.
//! - When the mempool is full, fees decide what is evicted. The cheapest transaction at the end of a queue
//!   goes first, and transactions that cannot be in the next block go before all others.
//! - On a network without fees, prices are ignored. A full mempool evicts from the sender with the most
//!   pending bytes, and replacements are rate-limited.
//! - The contents after a tip change depend only on the new tip and the previous contents (POW-10).
//!   Transactions from reverted blocks are reinserted in nonce order, and those that conflict with the new
//!   chain are removed (POW-9).
//!
//! The mempool itself is deterministic: it uses no clock (the time is passed in), threads or I/O. Signatures
//! are checked beforehand, in [`verify`]. Local submissions are also persisted, in [`journal`].
//!
//! Fees are compared by `max_fee` and then by `max_tip`, regardless of the current base fee. This order never
//! changes, so nothing has to be re-sorted. A transaction that can pay a high base fee frees its space by
//! being included.

mod admission;
mod api_errors;
mod eviction;
mod fees;
pub mod fixture;
mod hold_back;
pub mod journal;
mod limits;
mod listing;
mod nonce_window;
mod offers;
mod pickup;
mod queue;
mod rejection;
mod replaced;
mod reset;
mod select;
mod turns;
mod validation;
pub mod verify;
mod waiting;

#[cfg(test)]
mod tests;

use std::collections::hash_map::Entry as MapEntry;
use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashMap;
use synod_types::{Address, Bytes, Height, TransactionId, U256, UnixMillis, VerifiedTransaction};

pub use limits::{BlockCapacity, ChainRules, PoolLimits};
pub use listing::Listed;
pub use nonce_window::COMMON_WINDOW;
pub use offers::{Offers, Selection};
pub use pickup::{Due, Waits};
pub use rejection::Rejection;
pub use reset::{Changed, NewTip, ResetReport};
pub use verify::Verdicts;
pub use waiting::Waiting;

use eviction::Tail;
use fees::BaseFee;
use queue::{Entry, Queue};
use replaced::Replaced;
use turns::{Head, Turns};

/// An account's state at the chain tip.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AccountState {
    /// The nonce of the account's next transaction.
    pub nonce: u64,
    /// The account's spendable balance, in wei.
    pub balance: U256,
    /// True if the account has code. A sender with code is a delegated account (EIP-7702).
    pub has_code: bool,
}

/// Read access to the account states at the chain tip.
pub trait AccountView {
    /// Returns the state of an account. A nonexistent account has nonce 0 and balance 0.
    fn account(&self, address: &Address) -> AccountState;

    /// Returns the account's code. If the view does not provide it, an account with code is assumed to be
    /// delegated (EIP-7702).
    fn code(&self, _address: &Address) -> Option<Bytes> {
        None
    }

    /// Checks that the chain's current rules permit the sender to send this transaction.
    ///
    /// # Errors
    /// Returns the reason if the transaction is not permitted.
    fn permits(&self, _transaction: &VerifiedTransaction) -> Result<(), Rejection> {
        Ok(())
    }
}

/// The properties of the chain tip that the mempool needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tip {
    /// The height of the tip block.
    pub height: Height,
    /// The expected base fee of the next block, in wei per gas.
    pub base_fee: u128,
}

/// Where a transaction came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// The transaction was submitted to this node. It is written to `pool.log` and resubmitted after a
    /// restart.
    Local,
    /// The transaction came from a peer or from a reverted block.
    Network,
}

/// The result of inserting a transaction into the mempool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Insertion {
    /// The transaction is new.
    Added {
        /// The replaced transaction with the same sender and nonce, if there was one.
        replaced: Option<TransactionId>,
        /// The transactions that were evicted to free up space.
        evicted: Vec<TransactionId>,
    },
    /// The transaction was already in the mempool.
    Known {
        /// True if the transaction first came from a peer and has now been submitted locally, so it must be
        /// written to `pool.log`.
        newly_local: bool,
    },
}

/// The mempool: pending transactions, queued by sender and nonce.
#[derive(Debug)]
pub struct Pool {
    limits: PoolLimits,
    rules: ChainRules,
    /// The height of the tip.
    height: Height,
    base_fee: BaseFee,
    /// Each sender's pending transactions. To keep the mempool deterministic, nothing may depend on the
    /// iteration order of this map, `ids` or `incoming`.
    queues: HashMap<Address, Queue>,
    ids: HashMap<TransactionId, (Address, u64)>,
    /// Transactions in the order of arrival.
    arrivals: BTreeMap<u64, TransactionId>,
    /// The round-robin order in which senders' transactions are selected for blocks.
    line: BTreeMap<u64, Address>,
    /// The eviction index: the last transaction of each sender's queue, in eviction order. `None` until the
    /// mempool is half full.
    tails: Option<BTreeSet<Tail>>,
    expiries: BTreeSet<(Height, Address, u64)>,
    /// The total value that pending transactions send to each account. Sums are modulo 2^256, so that the
    /// order of additions and subtractions does not matter.
    incoming: HashMap<Address, U256>,
    bytes: usize,
    local_bytes: usize,
    /// The number of pending transactions that do not wait for a missing earlier nonce of their sender.
    unbroken: usize,
    /// The number of pending transactions that create a contract or carry EIP-7702 authorizations.
    nonce_setters: usize,
    replaced: Replaced,
    /// The senders whose transactions must be gossiped again. Peers may drop a transaction whose nonce is too
    /// far ahead of its account's nonce, and a recent block has brought these senders' transactions back
    /// within that limit.
    moved_up: BTreeMap<Address, nonce_window::MovedUp>,
    turns: Turns,
    throttled: hold_back::Throttled,
    /// The time at which the chain tip last changed.
    tip_moved_at: UnixMillis,
    /// The IDs of transactions that another validator has proposed, but that have not reached this mempool
    /// yet.
    offered_early: std::collections::BTreeSet<TransactionId>,
    /// The time of the latest insertion or tip change.
    now: UnixMillis,
    /// The next sequence number, used for both the senders' round-robin positions and the transactions'
    /// arrival order.
    next_ticket: u64,
}

impl Pool {
    /// Creates an empty mempool on top of `tip`.
    pub fn new(limits: PoolLimits, rules: ChainRules, tip: Tip) -> Self {
        Self {
            limits,
            rules,
            height: tip.height,
            base_fee: BaseFee::new(tip.base_fee),
            queues: HashMap::default(),
            ids: HashMap::default(),
            arrivals: BTreeMap::new(),
            line: BTreeMap::new(),
            tails: None,
            expiries: BTreeSet::new(),
            incoming: HashMap::default(),
            bytes: 0,
            local_bytes: 0,
            unbroken: 0,
            nonce_setters: 0,
            replaced: Replaced::default(),
            moved_up: BTreeMap::new(),
            turns: Turns::default(),
            throttled: hold_back::Throttled::default(),
            tip_moved_at: UnixMillis(0),
            offered_early: std::collections::BTreeSet::new(),
            now: UnixMillis(0),
            next_ticket: 1,
        }
    }

    /// Unconditionally removes a transaction from the mempool, and returns it.
    pub fn remove(&mut self, id: TransactionId) -> Option<VerifiedTransaction> {
        let (sender, nonce) = *self.ids.get(&id)?;
        let entry = self.remove_entry(sender, nonce)?;
        self.reindex_sender(sender);
        Some(entry.transaction)
    }

    fn take_ticket(&mut self) -> u64 {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        ticket
    }

    /// Adds a transaction to its sender's queue and to every index except the eviction index (`tails`). The
    /// caller must then call [`Self::reindex_sender`], which updates the eviction index.
    fn add_entry(&mut self, account: AccountState, entry: Entry) {
        let sender = entry.transaction.sender();
        let nonce = entry.nonce;
        self.ids.insert(entry.id, (sender, nonce));
        self.arrivals.insert(entry.ticket, entry.id);
        if let Some(height) = entry.transaction.body().valid_until {
            self.expiries.insert((height, sender, nonce));
        }
        self.update_incoming_value(&entry, U256::wrapping_add);
        self.nonce_setters += usize::from(entry.may_change_other_nonces());
        self.bytes += entry.bytes;
        self.local_bytes += entry.local_bytes();
        if let Some(queue) = self.queues.get_mut(&sender) {
            return queue.insert(entry);
        }
        let turn = self.take_ticket();
        self.line.insert(turn, sender);
        self.queues.entry(sender).insert_entry(Queue::new(sender, account, turn)).into_mut().insert(entry);
    }

    /// Removes a transaction from its sender's queue and from every index except the eviction index
    /// (`tails`). The caller must then call [`Self::reindex_sender`], which updates the eviction index.
    fn remove_entry(&mut self, sender: Address, nonce: u64) -> Option<Entry> {
        let entry = self.queues.get_mut(&sender)?.remove(nonce)?;
        self.unindex_entry(sender, &entry);
        Some(entry)
    }

    /// Removes an entry that has left its sender's queue from every index except the eviction index.
    fn unindex_entry(&mut self, sender: Address, entry: &Entry) {
        self.ids.remove(&entry.id);
        self.arrivals.remove(&entry.ticket);
        if let Some(height) = entry.transaction.body().valid_until {
            self.expiries.remove(&(height, sender, entry.nonce));
        }
        self.update_incoming_value(entry, U256::wrapping_sub);
        self.nonce_setters -= usize::from(entry.may_change_other_nonces());
        self.bytes -= entry.bytes;
        self.local_bytes -= entry.local_bytes();
    }

    fn update_incoming_value(&mut self, entry: &Entry, change: fn(U256, U256) -> U256) {
        let body = entry.transaction.body();
        let Some(to) = body.to else { return };
        if body.value.is_zero() {
            return;
        }
        match self.incoming.entry(to) {
            MapEntry::Vacant(slot) => _ = slot.insert(change(U256::ZERO, body.value)),
            MapEntry::Occupied(mut slot) => match change(*slot.get(), body.value) {
                U256::ZERO => _ = slot.remove(),
                sum => _ = slot.insert(sum),
            },
        }
    }

    /// Recomputes the data derived from a sender's queue: its first executable transaction, its entry in the
    /// eviction index, and its count of consecutive nonces. Removes the queue if it is empty.
    fn reindex_sender(&mut self, sender: Address) {
        let Some(queue) = self.queues.get_mut(&sender) else { return };
        let unbroken = queue.consecutive_count();
        self.unbroken = self.unbroken + unbroken - queue.counted;
        queue.counted = unbroken;
        let head =
            queue.executable().next().map(|entry| Head::after(queue.head, entry, &self.base_fee, self.now));
        let before = std::mem::replace(&mut queue.head, head);
        self.turns.note_head(before, queue, &self.base_fee);
        if let Some(tails) = &mut self.tails {
            eviction::update_index(tails, sender, queue, self.rules.free);
        }
        if queue.entries().is_empty() {
            self.line.remove(&queue.turn);
            self.queues.remove(&sender);
            self.moved_up.remove(&sender);
            self.turns.forget(&sender);
        }
    }

    /// Returns the senders with pending transactions, sorted by address.
    fn sorted_senders(&self) -> Vec<Address> {
        let mut senders: Vec<Address> = self.queues.keys().copied().collect();
        senders.sort_unstable();
        senders
    }

    /// Returns the senders' queues in the order in which they are selected for blocks.
    fn queues_in_turn_order(&self) -> impl Iterator<Item = &Queue> {
        let urged = self.turns.urged.iter().map(|(_, sender)| sender);
        let others = self.line.values().filter(|sender| !self.turns.is_urged(sender));
        urged.chain(others).filter_map(|sender| self.queues.get(sender))
    }

    /// Returns the latest known base fee of the next block, in wei per gas.
    pub fn base_fee(&self) -> u128 {
        self.base_fee.current()
    }

    /// Updates the base fee as of `now`. The base fee falls over time even when no blocks are produced.
    pub fn ask(&mut self, base_fee: u128, now: UnixMillis) {
        if base_fee != self.base_fee.current() {
            self.turns.forget_waits();
        }
        self.base_fee.set(base_fee, now);
    }

    fn next_height(&self) -> Height {
        Height(self.height.0.saturating_add(1))
    }
}

/// The arrival time and origin of a transaction.
#[derive(Debug, Clone, Copy)]
struct Arrival {
    origin: Origin,
    now: UnixMillis,
}
