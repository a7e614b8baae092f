//! Keeps pools with different limits in step.
//!
//! Every node holds a sender's next [`COMMON_WINDOW`] nonces. Earlier releases hold no more, and drop the rest of a long
//! queue. A leader cannot propose what it dropped, and members that hold it would blame that leader.
//!
//! So a transaction that a block moves up into the common window arrives anew: its wait begins now, and peers that read
//! this pool find it again. If no further block moves the sender's queue soon, the node also sends it to its peers.

use synod_types::{Address, UnixMillis, VerifiedTransaction};

use super::Pool;

/// How many nonces of a sender every pool holds, whatever its release and its settings.
pub const COMMON_WINDOW: u64 = 64;
/// When a sender's transactions are sent again, in milliseconds after the block that moved them up. A peer that has not
/// executed that block yet drops them once more, so there is a second time. Both are before a leader's timeout.
const RESEND_AFTER_MS: [u64; 2] = [40, 200];

/// A sender whose transactions moved into the common window.
#[derive(Debug, Clone, Copy)]
pub(super) struct MovedUp {
    at: UnixMillis,
    /// How often they were sent since.
    sent: usize,
}

impl MovedUp {
    fn due_at(self) -> UnixMillis {
        UnixMillis(self.at.0.saturating_add(RESEND_AFTER_MS[self.sent]))
    }
}

impl Pool {
    /// When [`Self::take_resends`] has something.
    pub fn next_resend(&self) -> Option<UnixMillis> {
        self.moved_up.values().map(|moved| moved.due_at()).min()
    }

    /// The transactions that peers may have dropped and can hold now, up to about `bytes`. The rest is skipped: peers
    /// fetch it at their own pace.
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

    /// Renews the arrival of the transactions that enter the common window when the account's nonce becomes `nonce`.
    /// [`Self::settle`] must follow.
    pub(super) fn move_up(&mut self, sender: Address, nonce: u64, now: UnixMillis) {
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

    /// A pool with 200 transactions of one sender, after a block that took the first `included` a minute later.
    fn moved(included: u64) -> Pool {
        let mut pool = pool(PoolLimits::default());
        let mut accounts = Accounts::rich();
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
        assert_eq!(moved(63).oldest_executable(), Some(NOW), "every pool held nonce 63");
        assert_eq!(moved(64).oldest_executable(), Some(after(60_000)));
        let pool = moved(10);
        let arrivals: Vec<u64> = pool.arrivals(0).map(|(_, one)| one.transaction.body().nonce).collect();
        assert_eq!(arrivals, (10..64).chain(74..200).chain(64..74).collect::<Vec<_>>());
    }

    #[test]
    fn transactions_that_moved_up_are_sent_again_twice() {
        let mut pool = moved(64);
        assert_eq!(pool.next_resend(), Some(after(60_040)));
        let mut resent = |millis, bytes| -> Vec<u64> {
            pool.take_resends(after(millis), bytes).iter().map(|one| one.body().nonce).collect()
        };
        assert!(resent(60_039, usize::MAX).is_empty());
        assert_eq!(resent(60_040, usize::MAX), (64..128).collect::<Vec<_>>());
        assert_eq!(resent(60_200, 1), [64]);
        assert_eq!((pool.next_resend(), moved(200).next_resend()), (None, None));
    }
}
