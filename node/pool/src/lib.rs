//! The transaction pool: verified transactions that wait for a block.
//!
//! - Each sender has a queue by nonce, at most 64 ahead of its account (CRY-5).
//! - There is one transaction for each sender and nonce (CRY-3). Another one replaces it only if it pays at
//!   least 10 % more, in both fee and tip.
//! - Senders are served round robin, each by nonce. A sender whose transaction entered a block goes to the
//!   end of the line. A higher fee does not bring an earlier turn. Only a committee's member can ask for one (`turns`).
//!   If not all fit, every second block weights the turns by declared gas (`select`).
//! - An account that delegates (EIP-7702) has one transaction in a block at a time. Its code can spend its money, so
//!   nothing says that it can pay for a second one.
//! - Admission uses the ledger's own checks (`validation`), and a proposer holds back what its payloads in flight would
//!   invalidate (`hold_back`). So senders cannot have transactions ordered for free.
//! - Fees decide which transactions stay when the pool is full. The cheapest last transaction of a queue
//!   leaves first, and those that could not be in the next block leave before all others.
//! - On a network without fees, prices decide nothing. The sender with the most waiting bytes loses a transaction when
//!   the pool is full, and replacements are limited in rate.
//! - The pool after a new tip depends only on the tip and the pool before it (POW-10). Transactions of
//!   reverted blocks return in nonce order, and those that conflict with the new chain leave (POW-9).
//!
//! The pool itself is deterministic: no clock (the time is passed in), no thread, no I/O. Signatures are
//! checked before, in [`verify`]. Local submissions are also written to a log, in [`journal`].
//!
//! Fees are compared by `max_fee`, then by `max_tip`, independent of the current base fee. This order never
//! changes, so nothing has to be sorted again. A transaction that pays a high base fee makes room by being
//! included.

mod admission;
mod eviction;
mod fees;
#[doc(hidden)]
pub mod fixture;
mod hold_back;
pub mod journal;
mod limits;
mod listing;
mod offers;
mod pickup;
mod queue;
mod refusals;
mod rejection;
mod replaced;
mod reset;
mod select;
mod turns;
mod validation;
pub mod verify;
mod waiting;
mod window;

#[cfg(test)]
mod tests;

use std::collections::hash_map::Entry as Place;
use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashMap;
use synod_types::{Address, Bytes, Height, TransactionId, U256, UnixMillis, VerifiedTransaction};

pub use limits::{BlockRoom, ChainRules, PoolLimits};
pub use listing::Listed;
pub use offers::{Offers, Selection};
pub use pickup::{Due, Waits};
pub use rejection::Rejection;
pub use reset::{Changed, NewTip, ResetReport};
pub use verify::Verdicts;
pub use waiting::Waiting;
pub use window::COMMON_WINDOW;

use eviction::Tail;
use fees::BaseFee;
use queue::{Entry, Queue};
use replaced::Replaced;
use turns::{Head, Turns};

/// An account's state at the tip.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AccountState {
    /// The next nonce.
    pub nonce: u64,
    /// The amount that it can spend, in wei.
    pub balance: U256,
    /// Whether it has code. A sender with code delegates (EIP-7702).
    pub has_code: bool,
}

/// The accounts at the tip.
pub trait AccountView {
    /// The account. One that does not exist has nonce and balance 0.
    fn account(&self, address: &Address) -> AccountState;

    /// The code of an account that has some. If a view does not provide it, the account is assumed to delegate.
    fn code(&self, _address: &Address) -> Option<Bytes> {
        None
    }

    /// Checks whether the chain's present rules let the sender send this transaction.
    ///
    /// # Errors
    /// Why they do not.
    fn permits(&self, _transaction: &VerifiedTransaction) -> Result<(), Rejection> {
        Ok(())
    }
}

/// The tip, as far as the pool needs it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tip {
    /// Its height.
    pub height: Height,
    /// The expected base fee of the next block, in wei for each unit of gas.
    pub base_fee: u128,
}

/// Where a transaction came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// Submitted to this node. It is written to the pool log, and submitted again after a restart.
    Local,
    /// From a peer, or from a reverted block.
    Network,
}

/// The result of an insertion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Insertion {
    /// The transaction is new.
    Added {
        /// The transaction with the same sender and nonce that it replaced.
        replaced: Option<TransactionId>,
        /// Those that left to make room.
        evicted: Vec<TransactionId>,
    },
    /// The transaction was in the pool already.
    Known {
        /// It first came from the network and was now submitted here, so it must be written to the pool log.
        newly_local: bool,
    },
}

/// The pool.
#[derive(Debug)]
pub struct Pool {
    limits: PoolLimits,
    rules: ChainRules,
    /// The height of the tip.
    height: Height,
    base_fee: BaseFee,
    /// Nothing may depend on the order of these, of `ids` or of `incoming`.
    queues: HashMap<Address, Queue>,
    ids: HashMap<TransactionId, (Address, u64)>,
    /// Transactions in the order of arrival.
    arrivals: BTreeMap<u64, TransactionId>,
    /// Senders in the order in which they are served.
    line: BTreeMap<u64, Address>,
    /// The last transaction of each queue. The first of these is evicted first. Only a crowded pool keeps this index.
    tails: Option<BTreeSet<Tail>>,
    expiries: BTreeSet<(Height, Address, u64)>,
    /// The values that waiting transactions send to each account. Sums are modulo 2^256, so that the order of
    /// additions and subtractions does not matter.
    incoming: HashMap<Address, U256>,
    bytes: usize,
    local_bytes: usize,
    /// How many transactions follow their account's nonce without a gap.
    unbroken: usize,
    /// How many transactions create a contract or have authorizations.
    nonce_setters: usize,
    replaced: Replaced,
    /// The senders whose transactions moved into the common window, until these were sent to peers again.
    moved_up: BTreeMap<Address, window::MovedUp>,
    turns: Turns,
    throttled: hold_back::Throttled,
    /// When the tip last moved.
    tip_moved_at: UnixMillis,
    /// Transactions that another member has proposed, and that have not arrived here yet.
    offered_early: std::collections::BTreeSet<TransactionId>,
    /// The time of the last insertion or tip.
    now: UnixMillis,
    /// One counter numbers both turns and arrivals.
    next_ticket: u64,
}

impl Pool {
    /// An empty pool on `tip`.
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

    /// Removes a transaction, whatever it waits for.
    pub fn remove(&mut self, id: TransactionId) -> Option<VerifiedTransaction> {
        let (sender, nonce) = *self.ids.get(&id)?;
        let entry = self.take(sender, nonce)?;
        self.settle(sender);
        Some(entry.transaction)
    }

    fn ticket(&mut self) -> u64 {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        ticket
    }

    /// Adds an entry to its queue and to all indexes except `tails`. [`Self::settle`] must follow.
    fn put(&mut self, account: AccountState, entry: Entry) {
        let sender = entry.transaction.sender();
        let nonce = entry.nonce;
        self.ids.insert(entry.id, (sender, nonce));
        self.arrivals.insert(entry.ticket, entry.id);
        if let Some(height) = entry.transaction.body().valid_until {
            self.expiries.insert((height, sender, nonce));
        }
        self.credit(&entry, U256::wrapping_add);
        self.nonce_setters += usize::from(entry.sets_other_nonces());
        self.bytes += entry.bytes;
        self.local_bytes += entry.local_bytes();
        if let Some(queue) = self.queues.get_mut(&sender) {
            return queue.insert(entry);
        }
        let turn = self.ticket();
        self.line.insert(turn, sender);
        self.queues.entry(sender).insert_entry(Queue::new(sender, account, turn)).into_mut().insert(entry);
    }

    /// Removes an entry from its queue and from all indexes except `tails`. [`Self::settle`] must follow.
    fn take(&mut self, sender: Address, nonce: u64) -> Option<Entry> {
        let entry = self.queues.get_mut(&sender)?.remove(nonce)?;
        self.ids.remove(&entry.id);
        self.arrivals.remove(&entry.ticket);
        if let Some(height) = entry.transaction.body().valid_until {
            self.expiries.remove(&(height, sender, nonce));
        }
        self.credit(&entry, U256::wrapping_sub);
        self.nonce_setters -= usize::from(entry.sets_other_nonces());
        self.bytes -= entry.bytes;
        self.local_bytes -= entry.local_bytes();
        Some(entry)
    }

    fn credit(&mut self, entry: &Entry, change: fn(U256, U256) -> U256) {
        let body = entry.transaction.body();
        let Some(to) = body.to.filter(|_| !body.value.is_zero()) else { return };
        match self.incoming.entry(to) {
            Place::Vacant(place) => _ = place.insert(change(U256::ZERO, body.value)),
            Place::Occupied(mut place) => match change(*place.get(), body.value) {
                U256::ZERO => _ = place.remove(),
                sum => _ = place.insert(sum),
            },
        }
    }

    /// Updates what the pool knows of the queue: its head, its entry in `tails`, and its unbroken run. Removes an
    /// empty queue.
    fn settle(&mut self, sender: Address) {
        let Some(queue) = self.queues.get_mut(&sender) else { return };
        let unbroken = queue.unbroken();
        self.unbroken = self.unbroken + unbroken - queue.counted;
        queue.counted = unbroken;
        let head =
            queue.executable().next().map(|entry| Head::after(queue.head, entry, &self.base_fee, self.now));
        queue.head = head;
        if let Some(tails) = &mut self.tails {
            eviction::index(tails, sender, queue, self.rules.free);
        }
        if queue.entries().is_empty() {
            self.line.remove(&queue.turn);
            self.queues.remove(&sender);
            self.moved_up.remove(&sender);
            self.turns.forget(&sender);
        }
    }

    /// The senders with waiting transactions, by address.
    fn sorted_senders(&self) -> Vec<Address> {
        let mut senders: Vec<Address> = self.queues.keys().copied().collect();
        senders.sort_unstable();
        senders
    }

    /// The queues, in the order in which they are served.
    fn in_line(&self) -> impl Iterator<Item = &Queue> {
        let urged = self.turns.urged.iter().map(|(_, sender)| sender);
        let others = self.line.values().filter(|sender| !self.turns.is_urged(sender));
        urged.chain(others).filter_map(|sender| self.queues.get(sender))
    }

    /// The next block's base fee, as the pool last heard of it, in wei for each unit of gas.
    pub fn base_fee(&self) -> u128 {
        self.base_fee.now()
    }

    /// Sets the base fee from `now` on. It falls while there are no blocks.
    pub fn ask(&mut self, base_fee: u128, now: UnixMillis) {
        self.base_fee.set(base_fee, now);
    }

    fn next_height(&self) -> Height {
        Height(self.height.0.saturating_add(1))
    }
}

/// When and from where a transaction came.
#[derive(Debug, Clone, Copy)]
struct Arrival {
    origin: Origin,
    now: UnixMillis,
}
