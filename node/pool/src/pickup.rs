//! When this node proposes other nodes' transactions, in committees where every member proposes.
//!
//! A transaction that a client submitted here is proposed at once, and so is every transaction while this node proposes
//! alone. Others wait first: the member whose client submitted them proposes them, too, and two payloads with the same
//! transactions would collide. If that member is down, one of the others takes them up. Everything that arrived within
//! one second waits equally long, so that one member takes up all of it, and each node draws its own time.
//!
//! When another member proposes a transaction, the wait begins anew. Under load, a payload may take longer to its block
//! than the wait, and members that proposed its transactions again would add to the load. All waits grow with the distance
//! between the members ([`Pickup::wait_ms`]).

use synod_consensus_core::committee::Pickup;
use synod_types::{TransactionId, UnixMillis};

use super::queue::Entry;
use super::{Offers, Origin, Pool};

/// How many proposed transactions are remembered before they arrive.
const OFFERED_EARLY: usize = 8_192;

/// How long other nodes' transactions wait here.
#[derive(Debug, Clone, Copy, Default)]
pub struct Waits {
    /// The wait that the ordering protocol asks for.
    pub pickup: Pickup,
    /// This node's own number, so that no two nodes draw the same times.
    pub salt: u64,
    /// The longest round trip to a member, in milliseconds.
    pub round_trip_ms: u64,
}

/// The transactions that this node may propose now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Due {
    /// Their bytes, up to the limit that was asked for.
    pub bytes: usize,
    /// When the next one may be proposed, if that is later.
    pub next_at: Option<UnixMillis>,
}

impl Waits {
    /// When this node may propose the entry.
    fn ends_at(self, entry: &Entry) -> UnixMillis {
        if self.pickup == Pickup::AtOnce || entry.origin == Origin::Local {
            return entry.received;
        }
        let (least, range) = self.pickup.wait_ms(self.round_trip_ms, entry.offered.is_some());
        let since = entry.waits_since().0;
        let drawn = ((since / 1_000) ^ self.salt).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        UnixMillis(since.saturating_add(least + drawn % range))
    }

    /// Whether the wait is over. If the clock was set back, it counts as over.
    fn is_over(self, entry: &Entry, now: UnixMillis) -> bool {
        now < entry.waits_since() || now >= self.ends_at(entry)
    }
}

impl Pool {
    /// Another node has proposed these transactions. This one waits once more before it does.
    pub fn offered_elsewhere(&mut self, ids: impl IntoIterator<Item = TransactionId>, now: UnixMillis) {
        for id in ids {
            let Some((sender, nonce)) = self.ids.get(&id) else {
                // The proposal was faster than gossip. Many of these never arrive, because a block is faster, too.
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

    /// The transactions that this node may propose now, without those in `offers`. Counting stops at `most` bytes.
    pub fn due(&self, offers: &Offers, waits: Waits, now: UnixMillis, most: usize) -> Due {
        let mut due = Due::default();
        for queue in self.in_line() {
            let entries = self.proposable(queue, offers);
            let payable = entries.take_while(|entry| {
                if let Some(ends_at) = self.pickup_at(entry, waits, now) {
                    due.next_at = Some(due.next_at.map_or(ends_at, |known| known.min(ends_at)));
                    return false;
                }
                entry.max_fee >= self.base_fee.now()
            });
            due.bytes += payable.map(|entry| entry.bytes).sum::<usize>();
            if due.bytes >= most {
                break;
            }
        }
        due
    }

    /// When this node may propose the entry, if it may not do so now.
    pub(super) fn pickup_at(&self, entry: &Entry, waits: Waits, now: UnixMillis) -> Option<UnixMillis> {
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
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::fixture::{Accounts, NOW, ROOM, Terms, pool, verified};
    use crate::{Insertion, PoolLimits};

    const MOST: usize = 1 << 20;
    const SOON: (u64, u64) = (100, 50);
    const LATE: (u64, u64) = (250, 400);

    fn later(ms: u64) -> UnixMillis {
        UnixMillis(NOW.0 + ms)
    }

    fn filled(terms: &[(Terms, Origin)]) -> (Pool, Vec<TransactionId>) {
        let mut pool = pool(PoolLimits::default());
        let insert = |(terms, origin): &(Terms, Origin)| {
            let transaction = verified(terms);
            let inserted = pool.insert(transaction.clone(), *origin, NOW, &Accounts::rich()).unwrap();
            assert!(matches!(inserted, Insertion::Added { .. }));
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
        let (pool, ids) = filled(&[(of(1), Origin::Network), (of(2), Origin::Local)]);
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
    fn a_transaction_that_another_member_proposed_waits_once_more() {
        let of = |sender| Terms { sender, ..Terms::default() };
        let (mut pool, ids) = filled(&[(of(1), Origin::Network), (of(2), Origin::Local)]);
        let waits = Waits { pickup: Pickup::Late, salt: 3, round_trip_ms: 0 };
        pool.offered_elsewhere([ids[0], TransactionId::default()], later(200));
        assert_eq!(selected(&pool, waits, later(200 + LATE.0 - 1)), [ids[1]]);
        assert_eq!(selected(&pool, waits, later(200 + LATE.0 + LATE.1)).len(), 2);
        pool.offered_elsewhere([ids[1]], later(200));
        assert_eq!(selected(&pool, waits, later(200)), [ids[1]], "this node's own clients never wait");
    }

    #[test]
    fn a_transaction_whose_proposal_came_first_waits_as_a_proposed_one() {
        let mut pool = pool(PoolLimits::default());
        let transaction = verified(&Terms::default());
        pool.offered_elsewhere([transaction.id()], NOW);
        pool.insert(transaction, Origin::Network, NOW, &Accounts::rich()).unwrap();
        let waits = Waits { pickup: Pickup::Soon, salt: 3, round_trip_ms: 150 };
        assert_eq!([999, 1_050].map(|ms| selected(&pool, waits, later(ms)).len()), [0, 1]);
    }

    /// A later nonce cannot run before the one that waits.
    #[test]
    fn a_transaction_behind_one_that_waits_is_not_counted() {
        let of = |nonce| Terms { nonce, ..Terms::default() };
        let (pool, _) = filled(&[(of(0), Origin::Network), (of(1), Origin::Local)]);
        let waits = Waits { pickup: Pickup::Late, salt: 3, round_trip_ms: 0 };
        let due = pool.due(&Offers::default(), waits, NOW, MOST);
        assert_eq!((due.bytes, due.next_at.is_some()), (0, true));
        assert_eq!(selected(&pool, waits, NOW), []);
    }

    #[test]
    fn a_clock_that_was_set_back_makes_nothing_wait_for_long() {
        let (pool, ids) = filled(&[(Terms::default(), Origin::Network)]);
        let before = UnixMillis(NOW.0 - 3_600_000);
        assert_eq!(selected(&pool, Waits { pickup: Pickup::Late, salt: 3, round_trip_ms: 0 }, before), ids);
    }
}
