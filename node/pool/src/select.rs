//! Selects a block's transactions: one from each sender in turn, and each sender's by nonce.

use synod_types::{UnixMillis, VerifiedTransaction};

use super::queue::Entry;
use super::{BlockRoom, Offers, Pool, Waits};

impl Pool {
    /// Transactions for the next block at this base fee, in the order in which they run.
    ///
    /// If a sender's next transaction does not fit or does not pay the base fee, the sender is skipped until
    /// the next block, because its later nonces cannot run first. The sender that has waited longest comes
    /// first, while the block is still empty, so that large transactions get their turn.
    pub fn select(&self, room: BlockRoom, base_fee: u128) -> Vec<VerifiedTransaction> {
        self.select_beyond(&Offers::default(), room, base_fee)
    }

    /// As [`Pool::select`], but without `offers`, which are in flight in earlier payloads. They use no room
    /// here, and their senders' next transactions may follow.
    pub fn select_beyond(
        &self,
        offers: &Offers,
        room: BlockRoom,
        base_fee: u128,
    ) -> Vec<VerifiedTransaction> {
        self.select_due(offers, Waits::default(), UnixMillis(0), room, base_fee)
    }

    /// As [`Pool::select_beyond`], but without transactions that still wait here for another node to propose them.
    pub fn select_due(
        &self,
        offers: &Offers,
        waits: Waits,
        now: UnixMillis,
        mut room: BlockRoom,
        base_fee: u128,
    ) -> Vec<VerifiedTransaction> {
        let may_enter = |entry: &Entry| entry.max_fee >= base_fee && waits.is_over(entry, now);
        let mut selected = Vec::new();
        let mut senders: Vec<_> = self.in_line().map(|queue| queue.executable()).collect();
        while !senders.is_empty() && room.transactions > 0 {
            senders.retain_mut(|entries| match entries.find(|entry| !offers.has(entry.id)) {
                Some(entry) if may_enter(entry) && room.take(entry) => {
                    selected.push(entry.transaction.clone());
                    true
                }
                _ => false,
            });
        }
        selected
    }
}

impl BlockRoom {
    /// Uses room for the entry, if there is enough.
    fn take(&mut self, entry: &Entry) -> bool {
        let gas = entry.transaction.body().gas_limit;
        let fits = self.transactions > 0 && gas <= self.gas && entry.bytes <= self.bytes;
        if fits {
            self.transactions -= 1;
            self.gas.0 -= gas.0;
            self.bytes -= entry.bytes;
        }
        fits
    }
}
