//! Requests payloads from the mempool, and tracks this member's proposals until they are executed.
//!
//! A single transaction is proposed immediately. While instances are in flight, another instance begins only
//! when a substantial batch is pending, so that batches fill up. On a high-latency network, smaller payloads
//! are also proposed a few times per round trip. A proposal that is not decided in its slot is abandoned, and
//! its transactions return to the mempool.
//!
//! After a large payload, the leader *lingers*: it waits briefly so that the next payload also fills up.
//! Otherwise, voting on many small blocks takes CPU time away from transactions. Busy members also appear to
//! have high latency, which would make blocks smaller still. The wait follows the time that the leader itself
//! needs for a block. A wait that followed the network's delay would sustain itself at a moderate load, because
//! each wait would collect the next large payload.
//!
//! The minimum interval between proposals and the empty blocks on an idle chain are the proposer's policy.
//! Other members do not enforce them.
//!
//! A payload is large from 16 KiB, about 70 transfers. Every block costs the same votes and syncs, and
//! signatures are cheaper in large batches, but a longer linger would add latency at a moderate load. The
//! linger ends early once another large payload is pending. Protocols in which every member proposes do not
//! linger. Fast Paxos also does not pipeline while several members propose, because their payloads would
//! compete for the same slots.

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::common::Common;
use super::{CommitteeProtocol, Event, Job, Limits, MemberIndex, Payload};
use crate::effects::{Context, Effect};
use crate::time::Time;

/// The number of small payloads that may be proposed per round trip on a high-latency network.
const SMALL_PAYLOADS: u64 = 6;
/// After a large payload, the interval until the next proposal is this multiple of the time that the leader needs
/// to execute and store a block. The intervals therefore shrink unless execution takes a good part of its time.
const LINGER_PER_EXECUTION: u64 = 8;
/// The linger is at most this multiple of the large payload's decision time, and at most `LONGEST_LINGER_MS`.
const LINGER_PER_DECISION: u64 = 2;
const LONGEST_LINGER_MS: u64 = 150;

/// The mempool's latest report on its pending transactions.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct MempoolDemand {
    /// The time since which the oldest executable transaction has been pending.
    pub(crate) oldest_since: Option<Time>,
    /// The time since which the next sender in the mempool's queue has been waiting to be served.
    pub(crate) turn_since: Option<Time>,
    /// The size in bytes of the pending transactions that are not in an open proposal of this member.
    pub(crate) bytes: u64,
    /// True if this mempool report arrived after the proposer last requested a transaction batch. It is then
    /// unknown whether `bytes` still includes that batch.
    pub(super) is_newer: bool,
}

/// The state of this member as a proposer.
#[derive(Debug, Clone)]
pub(crate) struct ProposerState {
    pub(crate) demand: MempoolDemand,
    /// The slot of the next proposal.
    pub(crate) next: Slot,
    /// True while a payload request to the mempool is outstanding.
    is_assembling: bool,
    /// This member's proposals that are not executed yet.
    own: BTreeMap<Slot, B256>,
    /// When this member last received a payload from the mempool.
    proposed_at: Option<Time>,
    /// When this member last received a payload of at least `linger_after_bytes` from the mempool.
    large_at: Option<Time>,
    /// The latest end of the leader's pause after its last large payload. It is set once that payload is decided.
    lingers_until: Option<Time>,
    /// The moving average of the time that this member needs to execute and store a block, in microseconds.
    execution_us: u64,
    /// When the last block became durable, or this member started.
    pub(super) block_at: Time,
    /// The wake-up time for a delayed proposal.
    pub(super) due: Option<Time>,
}

impl ProposerState {
    pub(crate) fn starting_at(next: Slot, now: Time) -> Self {
        let demand = MempoolDemand::default();
        let own = BTreeMap::new();
        Self {
            demand,
            next,
            is_assembling: false,
            own,
            proposed_at: None,
            large_at: None,
            lingers_until: None,
            execution_us: 0,
            block_at: now,
            due: None,
        }
    }

    /// True if `at` has been reached. Otherwise schedules a wake-up for that time.
    fn is_due_or_schedule_wake(&mut self, at: Time, now: Time) -> bool {
        if at > now {
            self.due = Some(self.due.map_or(at, |due| due.min(at)));
        }
        at <= now
    }

    /// Handles the mempool's response to a payload request.
    pub(super) fn on_assembled(&mut self, payload: Option<&Payload>, limits: &Limits, now: Time) {
        self.is_assembling = false;
        self.proposed_at = payload.map(|_| now).or(self.proposed_at);
        if payload.is_some_and(|payload| payload.bytes().len() >= limits.linger_after_bytes) {
            self.large_at = Some(now);
            self.lingers_until = None;
        }
        // If in doubt, overestimate the pending bytes: an extra request is cheap, but a missed request leaves
        // transactions waiting.
        if !self.demand.is_newer || mutant!("demand-newer-word-lost") {
            let given = payload.map_or(u64::MAX, |payload| payload.bytes().len() as u64);
            self.demand.bytes = self.demand.bytes.saturating_sub(given);
        }
    }

    /// Records that the ledger has worked on one block from `since` until `now`.
    pub(super) fn note_execution(&mut self, since: Time, now: Time) {
        // Without the limit, one stalled sync would delay many later proposals.
        let longest_us = 2 * LONGEST_LINGER_MS * 1_000 / LINGER_PER_EXECUTION;
        self.execution_us = self.execution_us.midpoint(now.0.saturating_sub(since.0).min(longest_us));
    }

    /// Whether this member has a proposal that is not executed yet.
    pub(crate) fn has_open_proposal(&self) -> bool {
        !self.own.is_empty()
    }

    /// Skips the slots up to `slot`, whose blocks were fetched from peers. Returns the digests of this
    /// member's proposals for those slots.
    pub(super) fn skip_through(&mut self, slot: Slot) -> Vec<B256> {
        self.next = self.next.max(Slot(slot.0 + 1));
        self.retain(|own, _| own > slot)
    }

    /// Gives up the proposals for which `is_kept` is false, and returns their digests.
    pub(crate) fn retain(&mut self, is_kept: impl Fn(Slot, B256) -> bool) -> Vec<B256> {
        let lost = self.own.extract_if(.., |slot, digest| !is_kept(*slot, *digest));
        lost.map(|(_, digest)| digest).collect()
    }

    /// Records an executed slot. Returns the digest of this member's proposal for the slot if a different
    /// payload was decided.
    ///
    /// The next proposal must use a higher slot. A proposal in an executed slot would be neither decided nor
    /// abandoned, so its transactions would never return to the mempool.
    pub(super) fn on_executed(&mut self, slot: Slot, decided: Option<B256>) -> Option<B256> {
        self.next = self.next.max(Slot(slot.0 + 1));
        self.own.remove(&slot).filter(|digest| Some(*digest) != decided)
    }
}

impl Common {
    /// True if log slot `next` may be proposed: it is neither too far ahead of the last executed block nor
    /// too far ahead of the last final block (PBFT-5, PBFT-22).
    pub(crate) fn may_propose_at(&self, next: Slot) -> bool {
        let limits = &self.config.limits;
        next.0 <= self.executed.0.saturating_add(limits.in_flight)
            && next.0 <= self.certified_slot().0.saturating_add(limits.window)
    }

    /// Requests a payload for the next slot from the mempool, if enough bytes are pending and another
    /// instance may begin.
    pub(crate) fn request_payload<P: CommitteeProtocol>(&mut self, next: Slot, cx: &mut Context<'_, P>) {
        self.request_payload_expecting(next, next, cx);
    }

    /// Like [`Self::request_payload`], for a protocol that assigns the slot later, and expects it to be `expected`.
    pub(crate) fn request_payload_expecting<P: CommitteeProtocol>(
        &mut self,
        next: Slot,
        expected: Slot,
        cx: &mut Context<'_, P>,
    ) {
        let is_busy = next.0 > self.delivered.0 + 1;
        if !is_busy {
            self.in_flight.clear();
        }
        if self.proposing.is_assembling || !self.may_propose_at(next) {
            return;
        }
        let Some(pause_ms) = self.pause_before_proposal(is_busy) else { return };
        let at = self.proposing.proposed_at.map_or(cx.now(), |at| at.plus_ms(pause_ms));
        if self.proposing.is_due_or_schedule_wake(at, cx.now()) {
            let limits = &self.config.limits;
            let max_bytes = self.in_flight.max_payload_bytes(limits);
            let max_transactions = limits.batch_transactions;
            let height = self.height(expected);
            self.start_assembly(Job::Assemble { height, max_bytes, max_transactions }, cx);
        }
    }

    /// Returns the delay in milliseconds between the last proposal and the next, or `None` if too few bytes
    /// are pending or too many are in flight.
    fn pause_before_proposal(&self, is_busy: bool) -> Option<u64> {
        let limits = &self.config.limits;
        let waiting = self.proposing.demand.bytes;
        if waiting == 0 || (is_busy && self.in_flight.is_full()) {
            return None;
        }
        let cap_ms = if mutant!("gen-17-any-interval") { u64::MAX } else { limits.shortest_timeout_ms / 2 };
        let interval_ms = limits.block_interval_ms.min(cap_ms);
        if !is_busy || self.has_enough_pending_bytes() {
            return Some(interval_ms);
        }
        let distance_ms = self.timeout.slow_round_trip_ms()?;
        if mutant!("gen-15-one-small-payload") {
            return None;
        }
        Some(interval_ms.max(distance_ms / SMALL_PAYLOADS))
    }

    /// True if enough bytes are pending to justify a proposal without waiting for more.
    fn has_enough_pending_bytes(&self) -> bool {
        let limits = &self.config.limits;
        self.proposing.demand.bytes >= limits.eager_bytes.min(self.in_flight.max_payload_bytes(limits) as u64)
    }

    /// True if the leader should delay its next proposal so that the payload can fill up (GEN-15).
    fn should_linger(&mut self, next: Slot, now: Time) -> bool {
        let Some(since) = self.proposing.large_at else { return false };
        let mut longest_ms = LONGEST_LINGER_MS.min(self.config.limits.shortest_timeout_ms / 2);
        if !mutant!("gen-15-lingers-for-the-network") {
            longest_ms = longest_ms.min(self.proposing.execution_us * LINGER_PER_EXECUTION / 1_000);
        }
        let latest = since.plus_ms(longest_ms);
        let is_decided = next.0 <= self.delivered.0 + 1;
        if is_decided {
            let pause_ms = now.ms_since(since).saturating_mul(LINGER_PER_DECISION);
            self.proposing.lingers_until.get_or_insert(since.plus_ms(pause_ms));
        }
        let until = self.proposing.lingers_until.map_or(latest, |until| until.min(latest));
        !self.has_enough_pending_bytes()
            && !self.proposing.is_due_or_schedule_wake(until, now)
            && !mutant!("gen-15-no-linger")
    }

    /// Requests an empty payload if no block has been produced for the heartbeat interval (GEN-17).
    pub(crate) fn request_heartbeat<P: CommitteeProtocol>(&mut self, next: Slot, cx: &mut Context<'_, P>) {
        let is_idle =
            next.0 == self.executed.0 + 1 && self.may_propose_at(next) && !self.proposing.is_assembling;
        let Some(idle_ms) = self.config.limits.idle_block_ms else { return };
        if !is_idle {
            return;
        }
        let last = self.proposing.block_at.max(self.proposing.proposed_at.unwrap_or_default());
        if self.proposing.is_due_or_schedule_wake(last.plus_ms(idle_ms), cx.now())
            && !mutant!("gen-17-no-heartbeat")
        {
            self.start_assembly(Job::Heartbeat, cx);
        }
    }

    /// Proposes the heartbeat block (the periodic empty block of an idle chain) if `proposer` has failed to
    /// do so. Used in protocols where every member may propose (GEN-18). Each member waits for a different
    /// time, so that only one of them steps in.
    pub(crate) fn request_heartbeat_for<P: CommitteeProtocol>(
        &mut self,
        proposer: MemberIndex,
        next: Slot,
        cx: &mut Context<'_, P>,
    ) {
        let Some((since, me)) = self.heartbeat_overdue_since(proposer).zip(self.me()) else { return };
        let wait_ms = self.limits().base_timeout_ms.saturating_mul(me.0.into());
        if self.proposing.is_due_or_schedule_wake(since.plus_ms(wait_ms), cx.now()) {
            self.request_heartbeat(next, cx);
        }
    }

    /// Requests the leader's next transaction batch from the mempool. The request waits until the proposals
    /// inherited from an earlier leader are executed, because the mempool would otherwise return their
    /// transactions a second time.
    pub(crate) fn request_payload_as_leader<P: CommitteeProtocol>(
        &mut self,
        next: Slot,
        cx: &mut Context<'_, P>,
    ) {
        let open = next.0.saturating_sub(self.executed.0 + 1);
        if open <= self.proposing.own.len() as u64 || mutant!("gen-15-proposes-beside-carried") {
            if !self.should_linger(next, cx.now()) {
                self.request_payload(next, cx);
            }
            self.request_heartbeat(next, cx);
        }
    }

    fn start_assembly<P: CommitteeProtocol>(&mut self, job: Job, cx: &mut Context<'_, P>) {
        self.proposing.is_assembling = true;
        self.proposing.demand.is_newer = false;
        cx.effect(Effect::Start(job));
    }

    /// Records that a quorum has received a payload. If this member proposed the payload, the elapsed time
    /// adjusts the size of later payloads.
    pub(crate) fn note_payload_reached_quorum(&mut self, digest: B256, now: Time) {
        let target_ms = self.timeout.latency_based_timeout_ms(now) * 3 / 4;
        self.in_flight.on_decided(digest, target_ms, &self.config.limits, now);
    }

    /// Records this member's proposal for a slot. Returns the slots that were waiting for the same payload.
    pub(crate) fn record_own_proposal<P: CommitteeProtocol>(
        &mut self,
        payload: &Payload,
        slot: Slot,
        cx: &mut Context<'_, P>,
    ) -> BTreeSet<Slot> {
        let earlier = self.proposing.own.insert(slot, payload.digest());
        self.abandon_payloads(earlier, cx);
        self.bodies.hold(payload.clone(), slot)
    }

    /// Abandons payloads of this member that will not be decided in their slots, so that their transactions
    /// return to the mempool.
    pub(crate) fn abandon_payloads<P: CommitteeProtocol>(
        &mut self,
        digests: impl IntoIterator<Item = B256>,
        cx: &mut Context<'_, P>,
    ) {
        for digest in digests {
            self.in_flight.on_abandoned(digest);
            cx.tell(Event::Abandoned { digest });
        }
    }
}
