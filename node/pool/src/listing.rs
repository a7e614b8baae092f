//! Provides read-only queries on the mempool.

use synod_types::{Address, TransactionId, U256, UnixMillis, VerifiedTransaction};

use super::queue::Entry;
use super::{Origin, Pool, PoolLimits};

/// A pending transaction with its metadata, as returned by mempool queries.
#[derive(Debug, Clone, Copy)]
pub struct Listed<'a> {
    /// The pending transaction.
    pub transaction: &'a VerifiedTransaction,
    /// The encoded size of the transaction, in bytes.
    pub bytes: usize,
    /// The time at which the transaction arrived.
    pub received: UnixMillis,
    /// Whether the transaction was submitted locally or came from a peer.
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
    /// Returns the number of pending transactions.
    pub fn len(&self) -> usize {
        self.ids.len()
    }

    /// Returns the number of pending transactions that do not wait for a missing earlier nonce of their
    /// sender.
    pub fn unbroken(&self) -> usize {
        self.unbroken
    }

    /// Returns true if any pending transaction creates a contract or carries EIP-7702 authorizations, and may
    /// therefore change a nonce other than its own.
    pub fn sets_other_nonces(&self) -> bool {
        self.nonce_setters > 0
    }

    /// Returns true if there are no pending transactions.
    pub fn is_empty(&self) -> bool {
        self.ids.is_empty()
    }

    /// Returns the total size of all pending transactions, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the total size of the locally submitted pending transactions, in bytes.
    pub fn local_bytes(&self) -> usize {
        self.local_bytes
    }

    /// Returns the number of senders with pending transactions.
    pub fn senders(&self) -> usize {
        self.queues.len()
    }

    /// Returns the mempool's size limits.
    pub fn limits(&self) -> &PoolLimits {
        &self.limits
    }

    /// Returns true if the transaction is in the mempool.
    pub fn has(&self, id: TransactionId) -> bool {
        self.ids.contains_key(&id)
    }

    /// Looks up a pending transaction by its ID.
    pub fn find(&self, id: TransactionId) -> Option<Listed<'_>> {
        let (sender, nonce) = self.ids.get(&id)?;
        self.queues.get(sender)?.entry(*nonce).map(Listed::from)
    }

    /// Returns the transactions whose arrival sequence number is greater than `after`, each with its number.
    /// Sequence numbers start at 1 and are never reused by this mempool.
    pub fn arrivals(&self, after: u64) -> impl Iterator<Item = (u64, Listed<'_>)> {
        let behind = self.arrivals.range(after.saturating_add(1)..);
        behind.filter_map(|(place, id)| Some((*place, self.find(*id)?)))
    }

    /// Returns the ID of the transaction that replaced `id`, or `None` if no replacement is known.
    pub fn replaced_by(&self, id: TransactionId) -> Option<TransactionId> {
        self.replaced.latest_replacement(id)
    }

    /// Returns all pending transactions, sorted by sender and nonce.
    pub fn all(&self) -> impl Iterator<Item = Listed<'_>> {
        self.sorted_senders().into_iter().flat_map(|sender| self.of_sender(sender))
    }

    /// Returns one sender's pending transactions in nonce order.
    pub fn of_sender(&self, sender: Address) -> impl Iterator<Item = Listed<'_>> {
        self.queues.get(&sender).into_iter().flat_map(|queue| queue.entries().iter().map(Listed::from))
    }

    /// Returns the locally submitted transactions, sorted by sender and nonce. `pool.log` must retain these.
    pub fn local(&self) -> impl Iterator<Item = &VerifiedTransaction> {
        self.all().filter(|listed| listed.origin == Origin::Local).map(|listed| listed.transaction)
    }

    /// Returns the sender's first unused nonce, counting pending transactions up to the first gap. Returns
    /// `None` if the sender has no pending transactions.
    pub fn next_nonce(&self, sender: Address) -> Option<u64> {
        self.queues.get(&sender).map(super::queue::Queue::next_nonce)
    }

    /// Returns the maximum total cost of the sender's pending transactions, in wei.
    pub fn outgoing(&self, sender: Address) -> U256 {
        self.queues.get(&sender).map_or(U256::ZERO, |queue| queue.cost_below(u64::MAX))
    }

    /// Returns the total value that pending transactions send to `account`, in wei.
    pub fn incoming(&self, account: Address) -> U256 {
        self.incoming.get(&account).copied().unwrap_or_default()
    }
}
