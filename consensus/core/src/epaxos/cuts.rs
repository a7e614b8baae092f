//! Applies cuts, and sends them to members that missed them (EPX-11).
//!
//! A cut is an agreed set of committed instances whose payloads become the next blocks. Applying a cut
//! assigns slots to the payloads and drops the state of the instances.

use alloy_primitives::B256;
use synod_types::Slot;

use super::messages::{Command, Cut, Id, Kind, Message, Phase, Record};
use super::vector::Vector;
use super::{Cx, EPaxos, InstanceState};
use crate::committee::rules::Rules as _;
use crate::protocol::Peer;

/// The maximum number of cuts (batches of executed instances) in one response to a lagging member.
const CUTS_PER_RESPONSE: usize = 8;

impl EPaxos {
    pub(super) fn newest_cut(&self) -> &Cut {
        self.cuts.last_key_value().map(|(_, cut)| cut).expect("there is always one")
    }

    /// Returns, for each member, the number of its highest executed EPaxos instance of the given kind.
    pub(super) fn executed_instances(&self, kind: Kind) -> &Vector {
        match kind {
            Kind::Payload => &self.newest_cut().covered,
            Kind::Seal => &self.newest_cut().seals,
        }
    }

    /// True if this member does not know which EPaxos instances have been executed. This happens when it has
    /// downloaded blocks, but has not yet received the cut (list of ordered instances) that produced them.
    /// Always false on a non-voting node, which tracks no instances.
    pub(super) fn lacks_current_cut(&self) -> bool {
        self.common.is_voter() && self.newest_cut().last() < self.common.delivered
    }

    /// Returns the slot that this member's next payload gets if no other member proposes.
    pub(super) fn expected_slot(&self) -> Slot {
        let me = self.common.me();
        let own = self.open.iter().filter(|(id, _)| id.kind == Kind::Payload && Some(id.at.member) == me);
        let pending = own.filter(|(_, instance)| !instance.is_committed_as_no_op()).count();
        Slot(self.newest_cut().last().0 + 1 + pending as u64)
    }

    /// Applies the next cut (batch of instances to execute). The cut is made durable before its first block.
    pub(super) fn apply_cut(&mut self, cut: Cut, cx: &mut Cx<'_>) {
        self.persist(Record::Cut(cut.clone()), cx);
        let own = self.store_cut(cut.clone());
        self.assign_slots(&cut, cx);
        self.track_own_payloads(own, &cut, cx);
        if !cut.payloads.is_empty() && self.common.mark_last_of_certificate_group(cut.last(), cx) {
            self.on_new_certificate(cx);
        }
        self.failed = self.failed.saturating_sub(1);
        self.unsealed_since = None;
        self.needs_execution_check = true;
        self.track_dependencies(cx);
        self.common.retransmission.reset_back_off();
        if let Some(ahead) = self.ahead.take() {
            self.on_cut(ahead, cx);
        }
    }

    /// Stores a cut (an agreed group of instances to execute next), and drops those instances' voting state.
    /// Returns the digests of the transaction batches that this member proposed in them, except batches that
    /// were replaced by no-ops.
    pub(super) fn store_cut(&mut self, mut cut: Cut) -> Vec<B256> {
        let last = cut.last();
        for (slot, digest) in cut.slots() {
            self.common.bodies.assign_slot(digest, slot);
        }
        let is_covered = |id: &Id| match id.kind {
            Kind::Payload => cut.covered.covers(id.at),
            Kind::Seal => cut.seals.covers(id.at),
        };
        let covered: Vec<(Id, InstanceState)> = self.open.extract_if(.., |id, _| is_covered(id)).collect();
        let mut own = Vec::new();
        for (id, instance) in covered {
            let Some(digest) = instance.payload() else { continue };
            let is_elsewhere = || self.open.values().any(|other| other.payload() == Some(digest));
            if !cut.payloads.contains(&digest) && !is_elsewhere() {
                self.common.bodies.assign_slot(digest, last);
            }
            if Some(id.at.member) == self.common.me() && !instance.is_committed_as_no_op() {
                own.push(digest);
            }
        }
        if !cut.payloads.is_empty()
            && let Some(ends) = &mut self.common.group_ends
        {
            ends.insert(last);
        }
        // Seals that released no payload may be executed here, but not at the cut's sender.
        let newest = self.newest_cut();
        cut.covered.join(&newest.covered);
        cut.seals.join(&newest.seals);
        match self.cuts.get_mut(&last) {
            Some(known) => (known.covered, known.seals) = (cut.covered, cut.seals),
            None => drop(self.cuts.insert(last, cut)),
        }
        own
    }

    /// Tracks this member's own transaction batches from the moment that a cut orders them until they are
    /// executed. If a batch's block has already been downloaded from peers, its transactions are released to
    /// the mempool instead, which drops the executed ones.
    fn track_own_payloads(&mut self, own: Vec<B256>, cut: &Cut, cx: &mut Cx<'_>) {
        for digest in own {
            let slot =
                cut.slots().find(|(slot, payload)| *payload == digest && *slot > self.common.delivered);
            match (slot, self.common.bodies.get(digest).cloned()) {
                (Some((slot, _)), Some(body)) => drop(self.common.record_own_proposal(&body, slot, cx)),
                _ => self.common.abandon_payloads([digest], cx),
            }
        }
    }

    /// Assigns log slots to all transaction batches that are ordered but not yet passed to the ledger, and
    /// requests the missing batches from peers.
    pub(super) fn assign_pending_slots(&mut self, cx: &mut Cx<'_>) {
        let waiting = self.cuts.range(Slot(self.common.delivered.0 + 1)..).map(|(_, cut)| cut.clone());
        for cut in waiting.collect::<Vec<Cut>>() {
            self.assign_slots(&cut, cx);
        }
    }

    /// Assigns log slots to the transaction batches in a cut (an agreed group of batches), and requests the
    /// missing batches from peers. Skips batches that the ledger already has.
    fn assign_slots(&mut self, cut: &Cut, cx: &mut Cx<'_>) {
        let delivered = self.common.delivered;
        for (slot, digest) in cut.slots().filter(|(slot, _)| *slot > delivered) {
            if let Some(missing) = self.common.decide(slot, Some(digest), cx) {
                self.want_body(missing, slot, cx);
            }
        }
    }

    /// Handles a cut (batch of instances to execute) from a peer: applies the cut if it is next, or buffers
    /// it if earlier cuts are missing.
    pub(super) fn on_cut(&mut self, cut: Cut, cx: &mut Cx<'_>) {
        let newest = self.newest_cut();
        let last = newest.last();
        let here = newest.last().max(self.common.delivered);
        let adds = !cut.covered.is_within(&newest.covered) || !cut.seals.is_within(&newest.seals);
        if cut.last() < here || (cut.last() == last && !adds) {
            return;
        }
        // Applying a cut drops the instances of all earlier cuts. After a gap, this member could no longer
        // derive the blocks in that gap from them.
        if cut.first.0 <= here.0 + 1 {
            self.apply_cut(cut, cx);
        } else if self.ahead.as_ref().is_none_or(|ahead| ahead.last() < cut.last()) {
            self.ahead = Some(cut);
            // The next retransmission requests the earlier cuts.
            self.common.retransmission.schedule_now(cx.now());
        }
    }

    /// Sends a lagging member the cuts (agreed groups of transaction batches) from its last slot, `here`,
    /// onwards. If those cuts have been pruned, sends the newest finality certificate and the cut that ends
    /// at its block, so that the member can download the blocks instead.
    pub(super) fn send_cuts(&self, to: Peer, here: Slot, cx: &mut Cx<'_>) {
        let mut later = self.cuts.range(here..).map(|(_, cut)| cut).peekable();
        if later.peek().is_some_and(|next| next.first.0 <= here.0.saturating_add(1)) {
            later.take(CUTS_PER_RESPONSE).for_each(|cut| cx.send(to, Message::Cut(cut.clone())));
            return;
        }
        if let Some(cut) = self.cuts.get(&self.common.certified_slot()) {
            self.common.send_newer_certificate(to, here, cx);
            cx.send(to, Message::Cut(cut.clone()));
        }
    }
}

impl InstanceState {
    /// Returns the digest of the payload initially proposed in this instance, or of its current value if the
    /// initial proposal is unknown.
    fn payload(&self) -> Option<B256> {
        let value = self.state.initial.as_ref().or(self.state.value.as_ref())?;
        if let Command::Payload(digest) = value.command { Some(digest) } else { None }
    }

    fn is_committed_as_no_op(&self) -> bool {
        let command = self.state.value.as_ref().map(|value| &value.command);
        self.state.phase == Phase::Committed && command == Some(&Command::Nop)
    }
}
