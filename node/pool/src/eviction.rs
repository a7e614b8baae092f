//! Decides which transactions leave a full pool.
//!
//! Only the last transaction of a queue may leave, so that no queue gets a gap. The cheapest one leaves
//! first. Those that no block could take now leave before all others, however much they offer, since such an
//! offer costs their sender nothing. No offer costs anything on a network without fees, so there the sender with the most
//! bytes in the pool loses a transaction.
//!
//! The index of last transactions costs time at every change. So it is made when the pool is half full, and dropped
//! when less than a quarter is left.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use synod_types::Address;

use super::Pool;
use super::queue::Queue;

/// The pool keeps room for this many senders.
const USUAL_SENDERS: usize = 4_096;

/// How valuable a transaction is for the pool. The lowest rank leaves first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    pub(super) executable: bool,
    /// Without fees: the sender's bytes up to this transaction.
    pub(super) share: Reverse<usize>,
    pub(super) max_fee: u128,
    pub(super) max_tip: u128,
    /// Of equal ones, the newest leaves first.
    pub(super) age: Reverse<u64>,
}

/// The last transaction of a queue.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tail {
    pub(super) rank: Rank,
    pub(super) sender: Address,
    pub(super) nonce: u64,
    pub(super) bytes: usize,
}

/// Brings a queue's entry in the index up to date.
pub(super) fn index(tails: &mut BTreeSet<Tail>, sender: Address, queue: &mut Queue, is_free: bool) {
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
    /// Makes the index once the pool is half full.
    pub(super) fn index_if_crowded(&mut self) {
        if self.tails.is_none() && self.bytes > self.limits.bytes / 2 {
            let tails = self.tails.insert(BTreeSet::new());
            self.queues.iter_mut().for_each(|(sender, queue)| index(tails, *sender, queue, self.rules.free));
        }
    }

    /// Drops the index once a crowd has left, and gives back the memory of its queues.
    pub(super) fn relax(&mut self) {
        if self.bytes < self.limits.bytes / 4 && self.tails.take().is_some() {
            self.queues.values_mut().for_each(|queue| queue.indexed_tail = None);
        }
        // A scan of the queues takes as long as their room is large.
        let needed = self.queues.len().max(USUAL_SENDERS);
        if self.queues.capacity() > 4 * needed {
            self.queues.shrink_to(needed);
        }
    }

    /// The last transactions of a crowded pool's queues, the cheapest first.
    pub(super) fn cheapest(&self) -> impl Iterator<Item = &Tail> {
        self.tails.iter().flatten()
    }

    /// The transactions that must leave to bring the pool within its limit. If the newcomer would have to
    /// leave itself, this is an error with its rank: no transaction leaves, and the newcomer is refused.
    pub(super) fn plan_eviction(&self, newcomer: (Address, u64)) -> Result<Vec<Tail>, Rank> {
        let mut victims = Vec::new();
        let mut excess = self.bytes.saturating_sub(self.limits.bytes);
        let mut indexed = self.cheapest().peekable();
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

    /// The fee that a newcomer must exceed while the pool is too full for another transaction of the largest
    /// size. 0 while it has room.
    pub fn fee_to_enter(&self) -> u128 {
        let room = self.limits.bytes.saturating_sub(self.bytes);
        let full = !self.rules.free && room < self.limits.transaction_bytes.min(self.limits.bytes / 8);
        let cheapest = self.cheapest().find(|tail| tail.rank.executable);
        cheapest.filter(|_| full).map_or(0, |tail| tail.rank.max_fee.saturating_add(1))
    }
}
