//! Decides which transactions are evicted from a full mempool.
//!
//! Only the last transaction of a sender's queue (its *tail*) may be evicted, so that eviction never creates
//! a nonce gap. The cheapest tail is evicted first. Transactions that are not currently executable are
//! evicted before all others, whatever fee they offer, because such an offer costs the sender nothing. On a
//! network without fees, the sender with the most bytes in the mempool loses a transaction instead.
//!
//! Maintaining the index of tails slows down every change. The index is therefore built when the mempool is
//! half full, and dropped when usage falls below a quarter.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use synod_types::Address;

use super::Pool;
use super::queue::Queue;

/// The number of senders for which the mempool keeps capacity allocated when it shrinks.
const USUAL_SENDERS: usize = 4_096;

/// The eviction priority of a transaction. The transaction with the lowest rank is evicted first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    pub(super) executable: bool,
    /// The total size in bytes of the sender's pending transactions up to this one. On a network without
    /// fees, a full mempool evicts a transaction of the sender with the largest total. Other networks do not
    /// use this field.
    pub(super) share: Reverse<usize>,
    pub(super) max_fee: u128,
    pub(super) max_tip: u128,
    /// The arrival sequence number, reversed so that the newest of otherwise equal transactions is evicted
    /// first.
    pub(super) age: Reverse<u64>,
}

/// An eviction candidate: the last transaction in a sender's queue.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tail {
    pub(super) rank: Rank,
    pub(super) sender: Address,
    pub(super) nonce: u64,
    pub(super) bytes: usize,
}

/// Updates a sender's entry in the eviction index.
pub(super) fn update_index(tails: &mut BTreeSet<Tail>, sender: Address, queue: &mut Queue, is_free: bool) {
    let tail = queue.tail(sender, is_free);
    if queue.indexed_tail.as_deref() == tail.as_ref() {
        return;
    }
    if let Some(old) = &queue.indexed_tail {
        tails.remove(old);
    }
    tails.extend(tail.clone());
    queue.indexed_tail = tail.map(Box::new);
}

impl Pool {
    /// Builds the eviction index once the mempool is more than half full.
    pub(super) fn build_index_if_half_full(&mut self) {
        if self.tails.is_none() && self.bytes > self.limits.bytes / 2 {
            let tails = self.tails.insert(BTreeSet::new());
            self.queues
                .iter_mut()
                .for_each(|(sender, queue)| update_index(tails, *sender, queue, self.rules.free));
        }
    }

    /// Drops the eviction index once the mempool is less than a quarter full, and releases unused capacity.
    pub(super) fn shrink_if_sparse(&mut self) {
        if self.bytes < self.limits.bytes / 4 && self.tails.take().is_some() {
            self.queues.values_mut().for_each(|queue| queue.indexed_tail = None);
        }
        // Iterating over the map takes time proportional to its capacity, not its length.
        let needed = self.queues.len().max(USUAL_SENDERS);
        if self.queues.capacity() > 4 * needed {
            self.queues.shrink_to(needed);
        }
    }

    /// Returns the eviction candidates, cheapest first. Empty unless the eviction index has been built.
    pub(super) fn eviction_candidates(&self) -> impl Iterator<Item = &Tail> {
        self.tails.iter().flatten()
    }

    /// Returns the transactions to evict to bring the mempool within its size limit. If `newcomer` itself
    /// would be evicted, returns its rank as an error; the caller then rejects it and evicts nothing.
    pub(super) fn plan_eviction(&self, newcomer: (Address, u64)) -> Result<Vec<Tail>, Rank> {
        let mut victims = Vec::new();
        let mut excess = self.bytes.saturating_sub(self.limits.bytes);
        let mut indexed = self.eviction_candidates().peekable();
        let mut exposed: BTreeSet<Tail> = BTreeSet::new();
        while excess > 0 {
            let from_exposed = match (exposed.first(), indexed.peek()) {
                (Some(one), Some(other)) => one < *other,
                (one, _) => one.is_some(),
            };
            let next = if from_exposed { exposed.pop_first() } else { indexed.next().cloned() };
            let Some(tail) = next else { break };
            if (tail.sender, tail.nonce) == newcomer {
                return Err(tail.rank);
            }
            excess = excess.saturating_sub(tail.bytes);
            let queue = &self.queues[&tail.sender];
            exposed.extend(queue.tail_below(tail.sender, tail.nonce, self.rules.free));
            victims.push(tail);
        }
        Ok(victims)
    }

    /// Returns the fee that a new transaction must offer when the mempool has no space for another
    /// maximum-size transaction. Returns 0 while there is space.
    pub fn fee_to_enter(&self) -> u128 {
        let room = self.limits.bytes.saturating_sub(self.bytes);
        let full = !self.rules.free && room < self.limits.transaction_bytes.min(self.limits.bytes / 8);
        if !full {
            return 0;
        }
        let cheapest = self.eviction_candidates().find(|tail| tail.rank.executable);
        cheapest.map_or(0, |tail| tail.rank.max_fee.saturating_add(1))
    }
}
