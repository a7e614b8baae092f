//! Requests payloads from the pool, and tracks this member's proposals until they are executed.
//!
//! A lone transaction is proposed at once. While instances are in flight, another one begins only when a good
//! part of a batch waits, so that batches fill up. A proposal that is not decided in its slot is given up,
//! and its transactions return to the pool.

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::common::Common;
use super::{CommitteeProtocol, Event, Job, Payload};
use crate::effects::{Context, Effect};
use crate::time::Time;

/// The pool's demand, as last reported.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Demand {
    /// The time since which the oldest transaction waits.
    pub(crate) oldest_since: Option<Time>,
    /// The bytes that are in no open proposal of this member.
    pub(crate) bytes: u64,
    /// Whether this report came after the last request to the pool. Then it may or may not include the payload
    /// that the pool returns.
    pub(super) is_newer: bool,
}

/// This member's proposals.
#[derive(Debug, Clone)]
pub(crate) struct Proposing {
    pub(crate) demand: Demand,
    /// The slot of the next proposal.
    pub(crate) next: Slot,
    /// A request to the pool is open.
    is_assembling: bool,
    /// This member's proposals that are not executed yet.
    own: BTreeMap<Slot, B256>,
}

impl Proposing {
    pub(crate) fn starting_at(next: Slot) -> Self {
        Self { demand: Demand::default(), next, is_assembling: false, own: BTreeMap::new() }
    }

    /// Takes the pool's answer to a request.
    pub(super) fn assembled(&mut self, payload: Option<&Payload>) {
        self.is_assembling = false;
        // One request too many costs little. One too few leaves a payload waiting.
        if !self.demand.is_newer || mutant!("demand-newer-word-lost") {
            let given = payload.map_or(u64::MAX, |payload| payload.bytes().len() as u64);
            self.demand.bytes = self.demand.bytes.saturating_sub(given);
        }
    }

    /// Whether this member has a proposal that is not executed yet.
    pub(crate) fn has_own(&self) -> bool {
        !self.own.is_empty()
    }

    /// Skips the slots up to this one, whose blocks were fetched. Returns this member's payloads for them.
    pub(super) fn skipped(&mut self, slot: Slot) -> Vec<B256> {
        self.next = self.next.max(Slot(slot.0 + 1));
        self.retain(|own, _| own > slot)
    }

    /// Gives up the proposals for which `is_kept` is false, and returns their digests.
    pub(crate) fn retain(&mut self, is_kept: impl Fn(Slot, B256) -> bool) -> Vec<B256> {
        let lost = self.own.extract_if(.., |slot, digest| !is_kept(*slot, *digest));
        lost.map(|(_, digest)| digest).collect()
    }

    /// Notes an executed slot. Returns this member's payload for it if another one was decided. The next
    /// proposal goes above the slot. In an executed slot it would be neither decided nor given up, and its
    /// transactions would never return to the pool.
    pub(super) fn executed(&mut self, slot: Slot, decided: Option<B256>) -> Option<B256> {
        self.next = self.next.max(Slot(slot.0 + 1));
        self.own.remove(&slot).filter(|digest| Some(*digest) != decided)
    }
}

impl Common {
    /// Whether one more instance may begin (PBFT-5, PBFT-22).
    pub(crate) fn has_room_at(&self, next: Slot) -> bool {
        let limits = &self.config.limits;
        next.0 <= self.executed.0.saturating_add(limits.in_flight)
            && next.0 <= self.certified().0.saturating_add(limits.window)
    }

    /// Requests a payload for the next slot from the pool, if enough bytes wait and one more instance may
    /// begin.
    pub(crate) fn ask_pool<P: CommitteeProtocol>(&mut self, next: Slot, cx: &mut Context<'_, P>) {
        let limits = &self.config.limits;
        let is_busy = next.0 > self.delivered.0 + 1;
        let needed = if is_busy { limits.eager_bytes } else { 1 };
        let is_early = self.proposing.is_assembling || self.proposing.demand.bytes < needed;
        if is_early || !self.has_room_at(next) {
            return;
        }
        self.proposing.is_assembling = true;
        self.proposing.demand.is_newer = false;
        let (max_bytes, max_transactions) = (limits.batch_bytes, limits.batch_transactions);
        cx.effect(Effect::Start(Job::Assemble { max_bytes, max_transactions }));
    }

    /// Notes this member's proposal for a slot. Returns the slots that waited for its body.
    pub(crate) fn place<P: CommitteeProtocol>(
        &mut self,
        payload: &Payload,
        slot: Slot,
        cx: &mut Context<'_, P>,
    ) -> BTreeSet<Slot> {
        let earlier = self.proposing.own.insert(slot, payload.digest());
        self.give_up(earlier, cx);
        self.bodies.hold(payload.clone(), slot)
    }

    /// Gives up payloads of this member that will not be decided in their slots.
    pub(crate) fn give_up<P: CommitteeProtocol>(
        &self,
        digests: impl IntoIterator<Item = B256>,
        cx: &mut Context<'_, P>,
    ) {
        for digest in digests {
            cx.tell(Event::Abandoned { digest });
        }
    }
}
