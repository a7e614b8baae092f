//! Decides when this node may propose transactions received from peers, under protocols in which every member
//! proposes.
//!
//! Locally submitted transactions are proposed immediately, as are all transactions while this node is the
//! only proposer. Other transactions first wait for a *pickup delay*, because the member that received them
//! from its client proposes them too, and two payloads with the same transactions would collide. If that
//! member is down, another member picks them up. Each node chooses its own pseudo-random delay. Transactions
//! that arrive within the same second get the same delay, so that a single member picks them all up.
//!
//! A non-voting node cannot propose its clients' transactions, so it *delegates* them to one member, which
//! proposes them immediately too.
//!
//! The delay restarts when another member proposes the transaction. Under load, a payload may take longer
//! than the delay to reach a block, and proposing its transactions again would add to the load. All delays
//! grow with the latency between the members ([`Pickup::wait_ms`]).
//!
//! A non-voting node delegates to its connected member with the lowest index. If it has none, or that member
//! hangs, the transaction waits at least 100 ms for a pickup.

use synod_consensus_core::committee::Pickup;
use synod_types::{TransactionId, UnixMillis};

use super::queue::Entry;
use super::{Offers, Origin, Pool};

/// Another validator may propose a transaction before it reaches this mempool. The mempool remembers the IDs
/// of at most this many such transactions.
const OFFERED_EARLY: usize = 8_192;

/// The parameters of the delay before this node may propose a transaction that it received from a peer.
#[derive(Debug, Clone, Copy, Default)]
pub struct Waits {
    /// How long the consensus protocol wants this node to wait before proposing transactions received from
    /// peers.
    pub pickup: Pickup,
    /// A per-node seed for the random delay before proposing a peer's transaction, so that nodes do not all
    /// propose it at once.
    pub salt: u64,
    /// The longest round-trip time to any member, in milliseconds.
    pub round_trip_ms: u64,
}

/// A summary of the transactions that this node may propose now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Due {
    /// The total size of the proposable transactions. Counting stops at the caller's limit.
    pub bytes: usize,
    /// The earliest time at which another transaction becomes eligible for proposal. Transactions from peers
    /// are delayed, so that the node that first received them can propose them.
    pub next_at: Option<UnixMillis>,
}

impl Waits {
    /// Returns the time from which this node may propose the transaction.
    fn ends_at(self, entry: &Entry) -> UnixMillis {
        let is_responsible = entry.origin == Origin::Local || (entry.is_delegated && entry.offered.is_none());
        if self.pickup == Pickup::AtOnce || is_responsible {
            return entry.received;
        }
        let (least, range) = self.pickup.wait_ms(self.round_trip_ms, entry.offered.is_some());
        let since = entry.waits_since().0;
        let drawn = ((since / 1_000) ^ self.salt).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        UnixMillis(since.saturating_add(least + drawn % range))
    }

    /// Returns true if the delay before proposing the transaction has elapsed, or if the clock was set back.
    fn is_over(self, entry: &Entry, now: UnixMillis) -> bool {
        now < entry.waits_since() || now >= self.ends_at(entry)
    }
}

impl Pool {
    /// Records that a peer has asked this node in particular to propose these pending transactions.
    pub fn note_delegated(&mut self, ids: impl IntoIterator<Item = TransactionId>) {
        for id in ids {
            if let Some((sender, nonce)) = self.ids.get(&id)
                && let Some(entry) = self.queues.get_mut(sender).and_then(|queue| queue.entry_mut(*nonce))
            {
                entry.is_delegated = true;
            }
        }
    }

    /// Records that another node has proposed these transactions, which restarts this node's delay before
    /// proposing them.
    pub fn offered_elsewhere(&mut self, ids: impl IntoIterator<Item = TransactionId>, now: UnixMillis) {
        for id in ids {
            let Some((sender, nonce)) = self.ids.get(&id) else {
                // The proposal arrived before the gossip. Many such transactions never reach the mempool,
                // because their block arrives first too.
                if self.offered_early.len() >= OFFERED_EARLY {
                    self.offered_early.clear();
                }
                self.offered_early.insert(id);
                continue;
            };
            let entry = self.queues.get_mut(sender).and_then(|queue| queue.entry_mut(*nonce));
            if let Some(entry) = entry {
                entry.offered = Some(now);
            }
        }
    }

    /// Returns the total size of the transactions that this node may propose now, and the time at which more
    /// become eligible. `offers` lists the transactions already proposed, which are excluded. Counting stops
    /// at `most` bytes.
    pub fn due(&self, offers: &Offers, waits: Waits, now: UnixMillis, most: usize) -> Due {
        let mut due = Due::default();
        for queue in self.queues_in_turn_order() {
            let entries = self.proposable(queue, offers);
            let payable = entries.take_while(|entry| {
                if let Some(ends_at) = self.delayed_until(entry, waits, now) {
                    due.next_at = Some(due.next_at.map_or(ends_at, |known| known.min(ends_at)));
                    return false;
                }
                entry.max_fee >= self.base_fee.current()
            });
            due.bytes += payable.map(|entry| entry.bytes).sum::<usize>();
            if due.bytes >= most {
                break;
            }
        }
        due
    }

    /// Returns the time at which this node may propose the transaction, or `None` if it may do so now.
    pub(super) fn delayed_until(&self, entry: &Entry, waits: Waits, now: UnixMillis) -> Option<UnixMillis> {
        if !waits.is_over(entry, now) {
            return Some(waits.ends_at(entry));
        }
        if waits.pickup == Pickup::AtOnce || !self.is_near_deadline(entry.last_height) {
            return None;
        }
        // Other members have an unknown number of payloads in flight. So a throttled sender's transaction with a near
        // deadline waits for a pause between blocks.
        let queue = self.queues.get(&entry.transaction.sender())?;
        let (pause_ms, _) = Pickup::Soon.wait_ms(waits.round_trip_ms, false);
        let quiet_at = UnixMillis(self.tip_moved_at.0.saturating_add(pause_ms));
        if self.throttled.contains(queue) && (self.tip_moved_at..quiet_at).contains(&now) {
            return Some(quiet_at);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::fixture::{Accounts, NOW, ROOM, Terms, pool, verified};
    use crate::{Insertion, PoolLimits};

    const MOST: usize = 1 << 20;
    const SOON: (u64, u64) = (100, 50);
    const LATE: (u64, u64) = (250, 400);

    fn later(ms: u64) -> UnixMillis {
        UnixMillis(NOW.0 + ms)
    }

    fn pool_with(terms: &[(Terms, Origin)]) -> (Pool, Vec<TransactionId>) {
        let mut pool = pool(PoolLimits::default());
        let insert = |(terms, origin): &(Terms, Origin)| {
            let transaction = verified(terms);
            let inserted = pool.insert(transaction.clone(), *origin, NOW, &Accounts::funded()).unwrap();
            assert_matches!(inserted, Insertion::Added { .. });
            transaction.id()
        };
        let ids = terms.iter().map(insert).collect();
        (pool, ids)
    }

    fn selected(pool: &Pool, waits: Waits, now: UnixMillis) -> Vec<TransactionId> {
        let selected = pool.select_due(&Offers::default(), waits, now, ROOM, 0);
        selected.iter().map(synod_types::VerifiedTransaction::id).collect()
    }

    #[test]
    fn a_member_proposes_its_own_clients_transactions_first_and_the_leader_takes_up_the_others() {
        let of = |sender| Terms { sender, ..Terms::default() };
        let (pool, ids) = pool_with(&[(of(1), Origin::Network), (of(2), Origin::Local)]);
        for salt in 0..200 {
            let waits = |pickup| Waits { pickup, salt, round_trip_ms: 0 };
            assert_eq!(selected(&pool, waits(Pickup::AtOnce), NOW).len(), 2);
            for (pickup, (least, range)) in [(Pickup::Soon, SOON), (Pickup::Late, LATE)] {
                assert_eq!(selected(&pool, waits(pickup), later(least - 1)), [ids[1]]);
                assert_eq!(selected(&pool, waits(pickup), later(least + range)).len(), 2);
                let due = pool.due(&Offers::default(), waits(pickup), NOW, MOST);
                let next_at = due.next_at.unwrap();
                assert!((later(least)..later(least + range)).contains(&next_at));
                assert_eq!(selected(&pool, waits(pickup), next_at).len(), 2, "it is told exactly when");
                let then = pool.due(&Offers::default(), waits(pickup), next_at, MOST);
                assert_eq!(then, Due { bytes: 2 * due.bytes, next_at: None });
            }
        }
        assert!(SOON.0 + SOON.1 < LATE.0, "the leader is always first");
    }

    #[test]
    fn a_proposal_by_another_member_restarts_the_pickup_delay_of_a_peers_transaction() {
        let of = |sender| Terms { sender, ..Terms::default() };
        let (mut pool, ids) = pool_with(&[(of(1), Origin::Network), (of(2), Origin::Local)]);
        let waits = Waits { pickup: Pickup::Late, salt: 3, round_trip_ms: 0 };
        pool.offered_elsewhere([ids[0], TransactionId::default()], later(200));
        assert_eq!(selected(&pool, waits, later(200 + LATE.0 - 1)), [ids[1]]);
        assert_eq!(selected(&pool, waits, later(200 + LATE.0 + LATE.1)).len(), 2);
        pool.offered_elsewhere([ids[1]], later(200));
        assert_eq!(selected(&pool, waits, later(200)), [ids[1]], "this node's own clients never wait");
    }

    #[test]
    fn a_transaction_that_arrives_after_another_member_proposed_it_is_delayed_as_already_proposed() {
        let mut pool = pool(PoolLimits::default());
        let transaction = verified(&Terms::default());
        pool.offered_elsewhere([transaction.id()], NOW);
        pool.insert(transaction, Origin::Network, NOW, &Accounts::funded()).unwrap();
        let waits = Waits { pickup: Pickup::Soon, salt: 3, round_trip_ms: 150 };
        assert_eq!([999, 1_050].map(|ms| selected(&pool, waits, later(ms)).len()), [0, 1]);
    }

    /// A node delays proposing transactions that came from peers. The same sender's later transactions must
    /// wait too, even if they were submitted locally.
    #[test]
    fn a_transaction_is_not_due_while_an_earlier_nonce_of_its_sender_is_delayed() {
        let of = |nonce| Terms { nonce, ..Terms::default() };
        let (pool, _) = pool_with(&[(of(0), Origin::Network), (of(1), Origin::Local)]);
        let waits = Waits { pickup: Pickup::Late, salt: 3, round_trip_ms: 0 };
        let due = pool.due(&Offers::default(), waits, NOW, MOST);
        assert_eq!((due.bytes, due.next_at.is_some()), (0, true));
        assert_eq!(selected(&pool, waits, NOW), []);
    }

    #[test]
    fn setting_the_clock_back_does_not_delay_proposals_for_long() {
        let (pool, ids) = pool_with(&[(Terms::default(), Origin::Network)]);
        let before = UnixMillis(NOW.0 - 3_600_000);
        assert_eq!(selected(&pool, Waits { pickup: Pickup::Late, salt: 3, round_trip_ms: 0 }, before), ids);
    }

    #[test]
    fn a_delegated_transaction_is_proposed_at_once_unless_another_member_has_proposed_it() {
        let of = |sender| (Terms { sender, ..Terms::default() }, Origin::Network);
        let (mut pool, ids) = pool_with(&[of(1), of(2), of(3)]);
        pool.offered_elsewhere([ids[1]], NOW);
        pool.note_delegated([ids[0], ids[1]]);
        let waits = Waits { pickup: Pickup::Late, salt: 3, round_trip_ms: 0 };
        assert_eq!(selected(&pool, waits, NOW), [ids[0]]);
    }
}
