//! Keeps mempools with different per-sender limits consistent.
//!
//! Every node accepts a sender's next [`COMMON_WINDOW`] nonces. A node may accept no more, and drop the
//! rest of a long queue. A leader cannot propose transactions that it dropped, and members that hold them
//! would blame the leader for the delay.
//!
//! When a block moves a transaction into the common window, the transaction is therefore treated as newly
//! arrived: its waiting time restarts, and peers that sync from this mempool see it again. Unless another
//! block advances the sender's queue soon, the node also resends the transaction to its peers.

use synod_types::{Address, UnixMillis, VerifiedTransaction};

use super::Pool;

/// Every mempool accepts at least this many nonces per sender, counted from the account's next nonce,
/// regardless of the node's settings.
pub const COMMON_WINDOW: u64 = 64;
/// The delays before the two attempts to resend transactions that peers may have dropped because their nonces
/// were too far ahead, in milliseconds. The delays start when a block brings those nonces within range. The
/// second attempt reaches peers that executed the block late. Both delays are shorter than the leader
/// timeout.
const RESEND_AFTER_MS: [u64; 2] = [40, 200];

/// The schedule for resending one sender's transactions. Peers may have dropped them because their nonces
/// were too far ahead, but the account's nonce has since advanced.
#[derive(Debug, Clone, Copy)]
pub(super) struct MovedUp {
    at: UnixMillis,
    /// The number of times that the sender's transactions have been resent.
    sent: usize,
}

impl MovedUp {
    fn due_at(self) -> UnixMillis {
        UnixMillis(self.at.0.saturating_add(RESEND_AFTER_MS[self.sent]))
    }
}

impl Pool {
    /// Returns the next time at which [`Self::take_resends`] has transactions to return.
    pub fn next_resend(&self) -> Option<UnixMillis> {
        self.moved_up.values().map(|moved| moved.due_at()).min()
    }

    /// Returns the transactions that are due to be gossiped again. Peers may have dropped them because their
    /// nonces were too far ahead, but can now accept them. The result is limited to about `bytes`; peers
    /// fetch the rest through mempool sync.
    pub fn take_resends(&mut self, now: UnixMillis, bytes: usize) -> Vec<VerifiedTransaction> {
        let mut due = Vec::new();
        let mut taken = 0;
        self.moved_up.retain(|sender, moved| {
            if now < moved.due_at() {
                return true;
            }
            let entries = self.queues.get(sender).into_iter().flat_map(|queue| queue.executable());
            for entry in entries.take(COMMON_WINDOW as usize) {
                if taken < bytes {
                    taken += entry.bytes;
                    due.push(entry.transaction.clone());
                }
            }
            moved.sent += 1;
            moved.sent < RESEND_AFTER_MS.len()
        });
        due
    }

    /// Handles the advance of a sender's account to `nonce`. Peers may have dropped transactions that were
    /// `COMMON_WINDOW` or more nonces ahead. Those that are now within this limit are treated as new
    /// arrivals, so that they are sent to peers again. The caller must then call [`Self::reindex_sender`].
    pub(super) fn requeue_entries_entering_window(&mut self, sender: Address, nonce: u64, now: UnixMillis) {
        let Some(queue) = self.queues.get(&sender) else { return };
        let from = queue.account.nonce.saturating_add(COMMON_WINDOW).max(nonce);
        for nonce in from..nonce.saturating_add(COMMON_WINDOW) {
            let Some(entry) = self.queues.get_mut(&sender).and_then(|queue| queue.entry_mut(nonce)) else {
                continue;
            };
            self.arrivals.remove(&entry.ticket);
            entry.ticket = self.next_ticket;
            entry.received = now;
            self.next_ticket += 1;
            self.arrivals.insert(entry.ticket, entry.id);
            self.moved_up.insert(sender, MovedUp { at: now, sent: 0 });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{Accounts, NOW, TIP, Terms, pool, verified};
    use crate::{Changed, NewTip, Origin, PoolLimits};

    fn after(millis: u64) -> UnixMillis {
        UnixMillis(NOW.0 + millis)
    }

    /// Returns a mempool that received 200 transactions from one sender, of which a block included the first
    /// `included` a minute later.
    fn pool_after_inclusion(included: u64) -> Pool {
        let mut pool = pool(PoolLimits::default());
        let mut accounts = Accounts::funded();
        for nonce in 0..200 {
            let transaction = verified(&Terms { nonce, ..Terms::default() });
            pool.insert(transaction, Origin::Network, NOW, &accounts).expect("all are held");
        }
        accounts.set(1, included, u128::MAX);
        let changed = Changed::Unknown;
        let now = after(60_000);
        pool.reset(NewTip { tip: TIP, view: &accounts, changed, included: &[], reverted: Vec::new(), now });
        pool
    }

    #[test]
    fn a_leader_is_not_blamed_for_the_time_in_which_it_could_not_hold_a_transaction() {
        assert_eq!(pool_after_inclusion(63).oldest_executable(), Some(NOW), "every pool held nonce 63");
        assert_eq!(pool_after_inclusion(64).oldest_executable(), Some(after(60_000)));
        let pool = pool_after_inclusion(10);
        let arrivals: Vec<u64> =
            pool.arrivals(0).map(|(_, listed)| listed.transaction.body().nonce).collect();
        assert_eq!(arrivals, (10..64).chain(74..200).chain(64..74).collect::<Vec<_>>());
    }

    #[test]
    fn transactions_that_enter_the_nonce_window_are_resent_twice() {
        let mut pool = pool_after_inclusion(64);
        assert_eq!(pool.next_resend(), Some(after(60_040)));
        let mut resent = |millis, bytes| -> Vec<u64> {
            pool.take_resends(after(millis), bytes)
                .iter()
                .map(|transaction| transaction.body().nonce)
                .collect()
        };
        assert!(resent(60_039, usize::MAX).is_empty());
        assert_eq!(resent(60_040, usize::MAX), (64..128).collect::<Vec<_>>());
        assert_eq!(resent(60_200, 1), [64]);
        assert_eq!((pool.next_resend(), pool_after_inclusion(200).next_resend()), (None, None));
    }
}
