//! Selects a block's transactions: one from each sender in turn, and each sender's by nonce (PBFT-19).
//!
//! A transaction takes room for the gas that it declares, but pays only for the gas that it uses. So a few cheap ones
//! can fill many blocks. If not everything fits, blocks therefore alternate between two orders. By *weight*, an ordinary
//! payment passes any number of heavier transactions. By *age*, the sender that has waited longest comes first, while
//! the block is still empty, so heavy transactions never starve. Urged senders come first in both (GEN-16).
//!
//! A payment cannot pass the payloads that are in flight. So heavy transactions may fill only a few of them.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

use synod_consensus_core::committee::Pickup;
use synod_types::{Gas, UnixMillis, VerifiedTransaction};

use super::queue::{Entry, Queue};
use super::turns::is_mutant;
use super::{BlockRoom, Offers, Pool, Waits};

/// A transaction that declares more gas is heavy.
const HEAVY_GAS: Gas = Gas(1_000_000);

impl Pool {
    /// Transactions for the next block at this base fee, in the order in which they run.
    ///
    /// If a sender's next transaction does not fit or does not pay the base fee, the sender is skipped until
    /// the next block, because its later nonces cannot run first.
    pub fn select(&self, room: BlockRoom, base_fee: u128) -> Vec<VerifiedTransaction> {
        self.select_numbered(self.height.0, &Offers::default(), room, |entry| entry.max_fee >= base_fee)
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
        room: BlockRoom,
        base_fee: u128,
    ) -> Vec<VerifiedTransaction> {
        let heavy_blocks = if waits.pickup == Pickup::AtOnce { 2 } else { 1 };
        // Half a block is enough to keep a second transaction of that size out, so it counts as a whole one.
        let most_gas = room.gas.0.saturating_mul(heavy_blocks) - room.gas.0 / 2;
        let takes_heavy =
            LazyCell::new(|| self.heavy_gas(offers) <= most_gas || is_mutant("pbft-19-heavy-in-flight"));
        // Members time the urged senders and the first in line, so those never wait for this limit.
        let first = self
            .in_line()
            .filter_map(|queue| queue.executable().next())
            .filter(|entry| entry.max_fee >= base_fee);
        let exempt = LazyCell::new(|| {
            first.take(self.turns.urged.len() + 1).map(|entry| entry.id).collect::<Vec<_>>()
        });
        let may_enter = |entry: &Entry| {
            entry.max_fee >= base_fee
                && self.pickup_at(entry, waits, now).is_none()
                && (entry.transaction.body().gas_limit <= HEAVY_GAS
                    || *takes_heavy
                    || exempt.contains(&entry.id))
        };
        // Several payloads are made on one tip, so its height cannot number them.
        self.select_numbered(offers.begun, offers, room, may_enter)
    }

    /// The gas that the heavy transactions in flight declare.
    fn heavy_gas(&self, offers: &Offers) -> u64 {
        let in_flight = self.in_line().flat_map(Queue::executable).filter(|entry| offers.has(entry.id));
        let declared = in_flight.map(|entry| entry.transaction.body().gas_limit);
        declared.filter(|gas| *gas > HEAVY_GAS).fold(0, |sum, gas| sum.saturating_add(gas.0))
    }

    /// Selects for the block or payload with this number. Odd ones go by weight.
    fn select_numbered(
        &self,
        number: u64,
        offers: &Offers,
        room: BlockRoom,
        may_enter: impl Fn(&Entry) -> bool,
    ) -> Vec<VerifiedTransaction> {
        let senders = || {
            self.in_line().map(|queue| self.proposable(queue, offers).take_while(|entry| may_enter(entry)))
        };
        let is_weighted = number % 2 == 1 || is_mutant("pbft-19-no-ageing");
        let (mut selected, is_everything) = by_age(senders().collect(), room);
        if is_weighted && !is_everything && !is_mutant("pbft-19-no-weight") {
            // A member asks for one transaction, not for those behind it.
            let is_owed = |queue: &Queue| {
                queue.entries().first().is_some_and(|first| {
                    self.turns.is_urged(&first.transaction.sender()) && !offers.has(first.id)
                })
            };
            let urged: Vec<bool> = self.in_line().take(self.turns.urged.len()).map(is_owed).collect();
            selected = by_weight(senders(), &urged, room);
        }
        selected.into_iter().map(|entry| entry.transaction.clone()).collect()
    }
}

/// One transaction of each sender in line, round after round. Also returns whether all have found room.
fn by_age<'a>(
    mut senders: Vec<impl Iterator<Item = &'a Entry>>,
    mut room: BlockRoom,
) -> (Vec<&'a Entry>, bool) {
    let mut selected = Vec::new();
    let mut is_everything = true;
    while !senders.is_empty() {
        senders.retain_mut(|entries| {
            let Some(entry) = entries.next() else { return false };
            let fits = room.take(entry);
            selected.extend(fits.then_some(entry));
            is_everything &= fits;
            fits
        });
    }
    (selected, is_everything)
}

/// The next transaction is the one with which its sender has declared the least gas in this block. The place in line
/// breaks ties. `urged` marks the places whose first transaction weighs nothing.
fn by_weight<'a>(
    senders: impl Iterator<Item = impl Iterator<Item = &'a Entry>>,
    urged: &[bool],
    mut room: BlockRoom,
) -> Vec<&'a Entry> {
    let gas = |entry: &Entry| entry.transaction.body().gas_limit.0;
    let mut senders: Vec<_> = senders.map(Iterator::peekable).collect();
    let firsts = senders.iter_mut().enumerate().filter_map(|(place, entries)| {
        let weight = if urged.get(place) == Some(&true) { 0 } else { gas(entries.peek()?) };
        Some(Reverse((weight, place)))
    });
    let mut turns = firsts.collect::<BinaryHeap<_>>();
    let mut selected = Vec::new();
    while room.transactions > 0
        && let Some(Reverse((weight, place))) = turns.pop()
    {
        let Some(entry) = senders[place].next().filter(|entry| room.take(entry)) else { continue };
        selected.push(entry);
        turns.extend(senders[place].peek().map(|next| Reverse((weight.saturating_add(gas(next)), place))));
    }
    selected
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
