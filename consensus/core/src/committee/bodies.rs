//! Stores payloads (proposal bodies) by digest, requests missing payloads, and serves payloads to peers. Each
//! payload is journalled once.
//!
//! A member that has voted for a payload keeps it until the slot is executed and certified, even if a
//! different payload is decided. It may hold the last copy, which another member could need.
//!
//! A member that lacks a proposed payload first waits for as long as the proposer's copy should take. Members
//! that are all directly connected do not relay each other's large payloads. If they also have no peers
//! outside the committee, they relay none.
//!
//! A request for the large payload of a certified block gets the certificate in response. The lagging member then
//! fetches the block, and does not receive the same transactions twice. Zab is the exception, because its followers
//! need the payloads for their logs.

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::common::Common;
use super::{CommitteeMessage as _, CommitteeProtocol, MemberIndex, Payload};
use crate::effects::Context;
use crate::protocol::Peer;
use crate::time::Time;

/// The maximum number of proposed transaction batches that this member keeps in memory without having voted
/// for them.
const UNVOTED_LIMIT: usize = 64;

#[derive(Debug, Clone)]
struct HeldPayload {
    payload: Payload,
    /// The highest slot for which the payload was proposed.
    slot: Slot,
    /// True if this member has voted for the payload.
    is_voted_for: bool,
    /// True if the current journal contains the payload. Compaction omits payloads that are no longer needed.
    is_journalled: bool,
}

/// The request state of a missing payload.
#[derive(Debug, Clone, Default)]
struct MissingPayload {
    slots: BTreeSet<Slot>,
    /// The number of times that the payload has been requested.
    request_count: usize,
    /// When the payload was first found to be missing, or was last requested.
    since: Option<Time>,
}

/// The payloads served to one member within one timeout, for rate limiting.
#[derive(Debug, Clone)]
struct ServedQuota {
    since: Time,
    bytes: usize,
    bodies: BTreeSet<B256>,
}

/// The payloads (proposed transaction batches) that this member holds or still has to fetch, indexed by
/// digest.
#[derive(Debug, Clone, Default)]
pub(crate) struct Bodies {
    held: BTreeMap<B256, HeldPayload>,
    wanted: BTreeMap<B256, MissingPayload>,
    quotas: BTreeMap<Peer, ServedQuota>,
    /// The digests of the payloads that are exempt from `UNVOTED_LIMIT`.
    pinned: BTreeSet<B256>,
}

impl Bodies {
    /// Stores a payload. The number of payloads that this member has not voted for is limited.
    ///
    /// Returns the slots that were waiting for the payload. The caller must resume them, because the payload
    /// is not requested again.
    #[must_use]
    pub(crate) fn hold(&mut self, payload: Payload, slot: Slot) -> BTreeSet<Slot> {
        let digest = payload.digest();
        let unblocked = self.wanted.remove(&digest).map_or_default(|wanted| wanted.slots);
        if let Some(held) = self.held.get_mut(&digest) {
            held.slot = held.slot.max(slot);
            return unblocked;
        }
        if !self.pinned.contains(&digest) {
            self.evict_down_to(UNVOTED_LIMIT - 1);
        }
        self.held.insert(digest, HeldPayload { payload, slot, is_voted_for: false, is_journalled: false });
        unblocked
    }

    /// Evicts the payloads of the highest slots until at most `count` evictable payloads remain.
    fn evict_down_to(&mut self, count: usize) {
        // Evicting a payload that this member has voted for could destroy the last copy of a decided value.
        let mut evictable: Vec<(Slot, B256)> = self
            .held
            .iter()
            .filter(|(digest, held)| !held.is_voted_for && !self.pinned.contains(*digest))
            .map(|(digest, held)| (held.slot, *digest))
            .collect();
        evictable.sort_unstable();
        for (_, digest) in evictable.iter().skip(count) {
            self.held.remove(digest);
        }
    }

    /// Protects exactly these payloads from eviction. A Zab follower must hold all payloads of its leader's history
    /// before it may vote for any of them. The leader's window bounds their number.
    pub(crate) fn pin(&mut self, digests: impl IntoIterator<Item = B256>) {
        if !mutant!("gen-8-history-is-evicted") {
            self.pinned = digests.into_iter().collect();
        }
        self.evict_down_to(UNVOTED_LIMIT);
    }

    /// Stores a requested payload, and returns the slots that were waiting for it. Drops an unsolicited
    /// payload.
    pub(crate) fn hold_if_requested(&mut self, payload: Payload) -> BTreeSet<Slot> {
        let last = self.slots_waiting_for(payload.digest()).last();
        last.map_or_default(|slot| self.hold(payload, slot))
    }

    pub(crate) fn get(&self, digest: B256) -> Option<&Payload> {
        self.held.get(&digest).map(|held| &held.payload)
    }

    /// Records that log slot `slot` also needs the transaction batch with this digest, so that the batch is
    /// not pruned before that slot.
    pub(crate) fn retain_through(&mut self, digest: B256, slot: Slot) {
        if let Some(held) = self.held.get_mut(&digest) {
            held.slot = held.slot.max(slot);
        }
    }

    /// Records the log slot of a transaction batch whose position was still unknown when it was proposed, as
    /// under EPaxos.
    pub(crate) fn assign_slot(&mut self, digest: B256, slot: Slot) {
        if let Some(held) = self.held.get_mut(&digest) {
            held.slot = slot;
        }
    }

    /// Marks a payload as voted for. Returns the payload if it must still be written to the journal.
    pub(crate) fn begin_journalling(&mut self, digest: B256) -> Option<Payload> {
        let held = self.held.get_mut(&digest)?;
        held.is_voted_for = true;
        let was_journalled = std::mem::replace(&mut held.is_journalled, true);
        if was_journalled {
            return None;
        }
        Some(held.payload.clone())
    }

    /// Restores a payload from the journal.
    pub(crate) fn restore(&mut self, payload: Payload, slot: Slot) {
        let held = HeldPayload { slot, is_voted_for: true, is_journalled: true, payload };
        self.held.insert(held.payload.digest(), held);
    }

    /// Returns the payloads to keep when the journal is compacted: those that this member voted for in slots
    /// above `slot`. Any other payload is journalled again if the member later votes for it.
    pub(crate) fn payloads_for_compaction(&mut self, slot: Slot) -> impl Iterator<Item = (Slot, Payload)> {
        for held in self.held.values_mut() {
            let is_needed = held.is_voted_for && held.slot > slot;
            held.is_journalled = is_needed || (held.is_journalled && mutant!("gen-13-body-was-journalled"));
        }
        let needed = self.held.values().filter(move |held| held.is_voted_for && held.slot > slot);
        needed.map(|held| (held.slot, held.payload.clone()))
    }

    /// Prunes the stored transaction batches. Batches of slots up to `floor` are always dropped. Batches of
    /// slots up to `executed` are dropped, oldest first, until at most `retained` bytes of them remain.
    pub(crate) fn prune(&mut self, executed: Slot, floor: Slot, retained: usize) {
        self.held.retain(|_, held| held.slot > floor);
        // Members drop the bodies of slots up to the floor. These slots are fetched as blocks.
        let needed_above = executed.max(floor);
        self.wanted.retain(|_, wanted| wanted.slots.last().is_some_and(|slot| *slot > needed_above));
        let mut done: Vec<(Slot, usize, B256)> = self
            .held
            .iter()
            .filter(|(_, held)| held.slot <= executed)
            .map(|(digest, held)| (held.slot, held.payload.bytes().len(), *digest))
            .collect();
        done.sort_unstable();
        let mut bytes: usize = done.iter().map(|(_, length, _)| length).sum();
        for (_, length, digest) in done {
            if bytes <= retained {
                break;
            }
            bytes -= length;
            self.held.remove(&digest);
        }
    }

    /// Returns the highest slot of any held payload, ignoring payloads that have no slot yet.
    pub(crate) fn last_slot(&self) -> Slot {
        self.held.values().map(|held| held.slot).filter(|slot| slot.0 < u64::MAX).max().unwrap_or(Slot(0))
    }

    /// Returns the number of held payloads and the number of missing payloads.
    pub(crate) fn held_and_missing_counts(&self) -> (usize, usize) {
        (self.held.len(), self.wanted.len())
    }

    pub(crate) fn is_missing_any(&self) -> bool {
        !self.wanted.is_empty()
    }

    /// Records that a slot is missing a payload. Returns true if no other slot was waiting for that payload.
    pub(crate) fn mark_missing(&mut self, digest: B256, slot: Slot) -> bool {
        let wanted = self.wanted.entry(digest).or_default();
        let is_first = wanted.slots.is_empty();
        wanted.slots.insert(slot);
        is_first
    }

    /// Returns the slots that are waiting for a missing payload.
    pub(crate) fn slots_waiting_for(&self, digest: B256) -> impl Iterator<Item = Slot> {
        self.wanted.get(&digest).into_iter().flat_map(|wanted| wanted.slots.iter().copied())
    }

    /// Returns the digests of all missing payloads.
    pub(crate) fn missing(&self) -> Vec<B256> {
        self.wanted.keys().copied().collect()
    }

    /// Cancels all payload requests, because the proposals that needed the payloads were abandoned.
    pub(crate) fn cancel_requests(&mut self) {
        self.wanted.clear();
    }
}

impl Common {
    /// Requests a missing payload from one member. Successive calls try the known holders first, and then all
    /// members in turn. On a slow network, each request is delayed to give the payload time to arrive.
    pub(crate) fn ask_for_body<P: CommitteeProtocol>(
        &mut self,
        digest: B256,
        mut holders: Vec<MemberIndex>,
        cx: &mut Context<'_, P>,
    ) {
        let all = self.config.committee.indexes();
        let me = self.config.me();
        let now = cx.now();
        let transit_ms = self.payload_transit_ms(cx.now());
        if self.awaits_block_fetch(digest) {
            return;
        }
        let Some(wanted) = self.bodies.wanted.get_mut(&digest) else { return };
        if now < wanted.since.get_or_insert(now).plus_ms(transit_ms) {
            return;
        }
        wanted.since = Some(now);
        if wanted.request_count >= holders.len() {
            holders.extend(all);
        }
        holders.retain(|holder| Some(*holder) != me);
        if let Some(holder) = holders.get(wanted.request_count % holders.len().max(1)) {
            cx.send(holder.peer(), P::Message::ask_body(digest));
        }
        wanted.request_count += 1;
    }

    /// True if the request for a payload must not be repeated, because this member is catching up by fetching
    /// certified blocks.
    ///
    /// Every repetition brings another copy of the payload. On a slow link, the copies would crowd out the block
    /// fetch, which unlike these requests waits for as long as data arrives.
    fn awaits_block_fetch(&self, digest: B256) -> bool {
        let Some(wanted) = self.bodies.wanted.get(&digest) else { return false };
        let is_certified = wanted.slots.last().is_some_and(|slot| *slot <= self.certified_slot());
        let is_fetched = self.fetching.is_some() || is_certified && !self.retransmission.has_fetch_failed();
        wanted.request_count > 0 && is_fetched
    }

    /// Sends a transaction batch to the member that requested it, subject to a rate limit (PBFT-17).
    ///
    /// Within one leader timeout, a member gets each batch at most once, and nothing more after it has
    /// received as many bytes as a leader may have in flight. The limit is needed because a request of a few
    /// bytes can cause a response of megabytes.
    pub(crate) fn serve_body<P: CommitteeProtocol>(
        &mut self,
        digest: B256,
        to: Peer,
        cx: &mut Context<'_, P>,
    ) {
        let now = cx.now();
        let limits = &self.config.limits;
        if self
            .in_flight
            .proposed_at(digest)
            .is_some_and(|at| now < at.plus_ms(2 * self.payload_transit_ms(now)))
        {
            // The proposal is probably still in transit to the requester.
            return;
        }
        let full = limits.batch_bytes.saturating_mul(limits.in_flight as usize);
        let Some(held) = self.bodies.held.get(&digest) else { return };
        let is_left_to_fetch = self.is_left_to_block_fetch(held);
        let fresh = || ServedQuota { since: now, bytes: 0, bodies: BTreeSet::new() };
        let share = self.bodies.quotas.entry(to).or_insert_with(fresh);
        if share.since.plus_ms(limits.base_timeout_ms) <= now {
            *share = fresh();
        }
        let is_used_up = share.bytes >= full || share.bodies.contains(&digest);
        if is_used_up && !mutant!("pbft-17-serve-all") {
            return;
        }
        share.bodies.insert(digest);
        if is_left_to_fetch {
            self.send_newer_certificate(to, Slot(0), cx);
        } else {
            share.bytes += held.payload.bytes().len();
            cx.send(to, P::Message::body(held.payload.clone()));
        }
    }

    /// True if a member that lacks this payload must fetch its block instead.
    ///
    /// Such a member learns of the certificate, and begins a fetch unless the payload arrives at once. On a slow
    /// link, sending the payload too would double the time that the member needs to catch up.
    fn is_left_to_block_fetch(&self, held: &HeldPayload) -> bool {
        if !self.fetches_certified_blocks || mutant!("gen-15-sends-final-payloads") {
            return false;
        }
        let is_large = held.payload.bytes().len() > self.config.limits.final_payload_bytes;
        let is_final = held.slot <= self.certified_slot()
            && self.decided(held.slot) == Some(Some(held.payload.digest()));
        // This member may be the requester's only peer, so it must have every block up to the certificate.
        let can_serve_fetch = self.certified_slot() <= self.executed;
        is_large && is_final && can_serve_fetch
    }
}
