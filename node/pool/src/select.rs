//! Selects a block's transactions, round robin across senders and in nonce order within each sender
//! (PBFT-19).
//!
//! A transaction reserves block capacity for its gas limit, but pays only for the gas that it uses. A few
//! cheap transactions could therefore fill many blocks. To counter this, blocks alternate between two orders
//! when not everything fits. In *weight* order, an ordinary payment overtakes any number of transactions with
//! higher gas limits. In *age* order, the sender that has waited longest goes first, while the block is still
//! empty, so heavy transactions never starve. Senders that another member has asked to prioritise (*urged*
//! senders) come first in both orders (GEN-16).
//!
//! A payment cannot overtake payloads that are already in flight, so heavy transactions may fill only a few
//! of those.
//!
//! A leader can have 16 payloads in flight, of which heavy transactions fill about two. Where every member
//! proposes, they fill one payload for each member. Between distant members, this lowers their throughput.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

use synod_consensus_core::committee::Pickup;
use synod_types::{Gas, UnixMillis, VerifiedTransaction};

use super::queue::{Entry, Queue};
use super::turns::is_mutant;
use super::{BlockCapacity, Offers, Pool, Waits};

/// A transaction with a gas limit above this value counts as heavy. The total gas of heavy transactions in
/// unexecuted proposals is capped, so that they cannot hold up ordinary payments for many blocks.
const HEAVY_GAS: Gas = Gas(1_000_000);

impl Pool {
    /// Selects the transactions for the next block at this base fee, in execution order.
    ///
    /// If a sender's next transaction does not fit or does not pay the base fee, the sender is skipped for
    /// this block, because its later nonces cannot run first.
    pub fn select(&self, room: BlockCapacity, base_fee: u128) -> Vec<VerifiedTransaction> {
        self.select_by_alternating_policy(self.height.0, &Offers::default(), room, |entry| {
            entry.max_fee >= base_fee
        })
    }

    /// Selects transactions like [`Pool::select`], but skips those already proposed in `offers`. The skipped
    /// transactions use no capacity in this block, and their senders' later transactions may be selected.
    pub fn select_beyond(
        &self,
        offers: &Offers,
        room: BlockCapacity,
        base_fee: u128,
    ) -> Vec<VerifiedTransaction> {
        self.select_due(offers, Waits::default(), UnixMillis(0), room, base_fee)
    }

    /// Selects transactions like [`Pool::select_beyond`], but also skips those that are delayed so that
    /// another node can propose them first.
    pub fn select_due(
        &self,
        offers: &Offers,
        waits: Waits,
        now: UnixMillis,
        room: BlockCapacity,
        base_fee: u128,
    ) -> Vec<VerifiedTransaction> {
        let heavy_blocks = if waits.pickup == Pickup::AtOnce { 2 } else { 1 };
        // Half a block is enough to keep a second transaction of that size out, so it counts as a whole one.
        let most_gas = room.gas.0.saturating_mul(heavy_blocks) - room.gas.0 / 2;
        let takes_heavy =
            LazyCell::new(|| self.heavy_gas(offers) <= most_gas || is_mutant("pbft-19-heavy-in-flight"));
        // Members time how long the urged senders and the first sender in line have waited, so these senders
        // are exempt from the limit.
        let first = self
            .queues_in_turn_order()
            .filter_map(|queue| queue.executable().next())
            .filter(|entry| entry.max_fee >= base_fee);
        let exempt = LazyCell::new(|| {
            first.take(self.turns.urged.len() + 1).map(|entry| entry.id).collect::<Vec<_>>()
        });
        let may_enter = |entry: &Entry| {
            entry.max_fee >= base_fee
                && self.delayed_until(entry, waits, now).is_none()
                && (entry.transaction.body().gas_limit <= HEAVY_GAS
                    || *takes_heavy
                    || exempt.contains(&entry.id))
        };
        // Several payloads are built on the same tip, so the height cannot be used to alternate between them.
        self.select_by_alternating_policy(offers.begun, offers, room, may_enter)
    }

    /// Returns the total gas limit of the proposed but unexecuted transactions that exceed `HEAVY_GAS`.
    fn heavy_gas(&self, offers: &Offers) -> u64 {
        let in_flight =
            self.queues_in_turn_order().flat_map(Queue::executable).filter(|entry| offers.has(entry.id));
        let declared = in_flight.map(|entry| entry.transaction.body().gas_limit);
        declared.filter(|gas| *gas > HEAVY_GAS).fold(0, |sum, gas| sum.saturating_add(gas.0))
    }

    /// Selects the transactions of one block or proposal. If not all transactions fit, two policies alternate
    /// according to `number`, the block's or proposal's sequence number. Odd numbers favour low gas limits,
    /// and even numbers favour the senders that have waited longest.
    fn select_by_alternating_policy(
        &self,
        number: u64,
        offers: &Offers,
        room: BlockCapacity,
        may_enter: impl Fn(&Entry) -> bool,
    ) -> Vec<VerifiedTransaction> {
        let senders = || {
            self.queues_in_turn_order()
                .map(|queue| self.proposable(queue, offers).take_while(|entry| may_enter(entry)))
        };
        let is_weighted = number % 2 == 1 || is_mutant("pbft-19-no-ageing");
        let (mut selected, is_everything) = select_round_robin(senders().collect(), room);
        if is_weighted && !is_everything && !is_mutant("pbft-19-no-weight") {
            // A member's request prioritises only the sender's first transaction.
            let is_owed = |queue: &Queue| {
                queue.entries().first().is_some_and(|first| {
                    self.turns.is_urged(&first.transaction.sender()) && !offers.has(first.id)
                })
            };
            let urged: Vec<bool> =
                self.queues_in_turn_order().take(self.turns.urged.len()).map(is_owed).collect();
            selected = select_by_gas_share(senders(), &urged, room);
        }
        selected.into_iter().map(|entry| entry.transaction.clone()).collect()
    }
}

/// Selects one transaction per sender in each round, until no more fit. Also returns whether all transactions
/// fitted.
fn select_round_robin<'a>(
    mut senders: Vec<impl Iterator<Item = &'a Entry>>,
    mut room: BlockCapacity,
) -> (Vec<&'a Entry>, bool) {
    let mut selected = Vec::new();
    let mut is_everything = true;
    while !senders.is_empty() {
        senders.retain_mut(|entries| {
            let Some(entry) = entries.next() else { return false };
            let fits = room.try_reserve(entry);
            if fits {
                selected.push(entry);
            }
            is_everything &= fits;
            fits
        });
    }
    (selected, is_everything)
}

/// Selects transactions by weighted fair queueing, so that senders get similar shares of the block's gas.
/// Each step takes the transaction that leaves its sender with the lowest sum of gas limits, and ties go to
/// the earlier sender. `urged` marks the senders that another validator has asked to prioritise; their first
/// transaction counts as zero gas.
fn select_by_gas_share<'a>(
    senders: impl Iterator<Item = impl Iterator<Item = &'a Entry>>,
    urged: &[bool],
    mut room: BlockCapacity,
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
        let Some(entry) = senders[place].next().filter(|entry| room.try_reserve(entry)) else { continue };
        selected.push(entry);
        turns.extend(senders[place].peek().map(|next| Reverse((weight.saturating_add(gas(next)), place))));
    }
    selected
}

impl BlockCapacity {
    /// Reserves block capacity for the entry. Returns false if the entry does not fit.
    fn try_reserve(&mut self, entry: &Entry) -> bool {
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
