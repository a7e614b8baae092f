//! Questions that the pool answers.

use synod_types::{Address, TransactionId, U256, UnixMillis, VerifiedTransaction};

use super::queue::Entry;
use super::{Origin, Pool, PoolLimits};

/// A waiting transaction, as lists show it.
#[derive(Debug, Clone, Copy)]
pub struct Listed<'a> {
    /// The transaction.
    pub transaction: &'a VerifiedTransaction,
    /// Bytes of its canonical encoding.
    pub bytes: usize,
    /// When it arrived.
    pub received: UnixMillis,
    /// Whether it was submitted here or came from a peer.
    pub origin: Origin,
}

impl<'a> From<&'a Entry> for Listed<'a> {
    fn from(entry: &'a Entry) -> Self {
        Self {
            transaction: &entry.transaction,
            bytes: entry.bytes,
            received: entry.received,
            origin: entry.origin,
        }
    }
}

impl Pool {
    /// How many transactions wait.
    pub fn len(&self) -> usize {
        self.ids.len()
    }

    /// How many of them follow their account's nonce without a gap.
    pub fn unbroken(&self) -> usize {
        self.unbroken
    }

    /// Whether a waiting transaction creates a contract or has authorizations, and so changes another nonce than its own.
    pub fn sets_other_nonces(&self) -> bool {
        self.nonce_setters > 0
    }

    /// Whether none waits.
    pub fn is_empty(&self) -> bool {
        self.ids.is_empty()
    }

    /// Bytes of all waiting transactions.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Bytes of the transactions that were submitted to this node.
    pub fn local_bytes(&self) -> usize {
        self.local_bytes
    }

    /// How many senders have waiting transactions.
    pub fn senders(&self) -> usize {
        self.queues.len()
    }

    /// The pool's bounds.
    pub fn limits(&self) -> &PoolLimits {
        &self.limits
    }

    /// Whether a transaction waits here.
    pub fn has(&self, id: TransactionId) -> bool {
        self.ids.contains_key(&id)
    }

    /// A waiting transaction.
    pub fn find(&self, id: TransactionId) -> Option<Listed<'_>> {
        let (sender, nonce) = self.ids.get(&id)?;
        self.queues.get(sender)?.entry(*nonce).map(Listed::from)
    }

    /// The transactions after a place in the order of arrival, each with its own place. Places begin at 1,
    /// and this pool never uses one twice.
    pub fn arrivals(&self, after: u64) -> impl Iterator<Item = (u64, Listed<'_>)> {
        let behind = self.arrivals.range(after.saturating_add(1)..);
        behind.filter_map(|(place, id)| Some((*place, self.find(*id)?)))
    }

    /// The transaction that replaced one that waited here. `None` if that is not known.
    pub fn replaced_by(&self, id: TransactionId) -> Option<TransactionId> {
        self.replaced.by(id)
    }

    /// All waiting transactions, by sender and nonce.
    pub fn all(&self) -> impl Iterator<Item = Listed<'_>> {
        self.sorted_senders().into_iter().flat_map(|sender| self.of_sender(sender))
    }

    /// One sender's waiting transactions, by nonce.
    pub fn of_sender(&self, sender: Address) -> impl Iterator<Item = Listed<'_>> {
        self.queues.get(&sender).into_iter().flat_map(|queue| queue.entries().iter().map(Listed::from))
    }

    /// The transactions that were submitted to this node, by sender and nonce. The pool log must keep them.
    pub fn local(&self) -> impl Iterator<Item = &VerifiedTransaction> {
        self.all().filter(|one| one.origin == Origin::Local).map(|one| one.transaction)
    }

    /// The sender's next nonce after its waiting transactions, up to the first gap. `None` when none wait.
    pub fn next_nonce(&self, sender: Address) -> Option<u64> {
        self.queues.get(&sender).map(super::queue::Queue::next_nonce)
    }

    /// The most that the sender's waiting transactions can cost, in wei.
    pub fn outgoing(&self, sender: Address) -> U256 {
        self.queues.get(&sender).map_or(U256::ZERO, |queue| queue.cost_below(u64::MAX))
    }

    /// The value that waiting transactions send to an account, in wei.
    pub fn incoming(&self, account: Address) -> U256 {
        self.incoming.get(&account).copied().unwrap_or_default()
    }
}
