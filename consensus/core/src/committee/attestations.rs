//! Counts attestations and forms block certificates, in the same way for every protocol.
//!
//! Once a block is durable locally, this member attests its hash. A quorum of matching attestations is a
//! certificate, which makes the block and all its ancestors final.
//!
//! If a certificate names a different block than this member has, the member halts: either more members are
//! faulty than the committee tolerates, or this machine has computed a wrong result.

use std::collections::BTreeMap;

use synod_types::{BlockHash, Slot, mutant};

use super::common::Common;
use super::{
    Attestation, Attested, Certificate, CommitteeMessage as _, CommitteeProtocol, Event, Evidence, Fault,
    History, MemberIndex, Signatures,
};
use crate::effects::Context;
use crate::protocol::Peer;

/// The number of slots below the newest finality certificate for which late block signatures are still
/// counted, so that those blocks can get their own certificates.
const LATE_SLOTS: u64 = 16;

/// The attestations (members' signatures on stored blocks) that this member has collected in the current
/// epoch.
#[derive(Debug, Clone, Default)]
pub(crate) struct Attestations {
    pub(super) by_slot: BTreeMap<Slot, BTreeMap<MemberIndex, Attestation>>,
    /// The hashes of this member's recent blocks, by slot.
    pub(super) own_hashes: BTreeMap<Slot, BlockHash>,
    /// The highest block certificate that this member knows.
    pub(super) newest: Option<Certificate>,
}

impl Attestations {
    /// Returns the slot of the newest block certificate, or 0 if there is no certificate.
    pub(crate) fn certified_slot(&self) -> Slot {
        self.newest.as_ref().map_or(Slot(0), Certificate::slot)
    }

    pub(crate) fn newest_certificate(&self) -> Option<&Certificate> {
        self.newest.as_ref()
    }

    /// Stores a certificate if it is newer than the current certificate. Returns whether it was stored.
    pub(crate) fn store_if_newer(&mut self, certificate: &Certificate) -> bool {
        let is_newer = certificate.slot() > self.certified_slot();
        // Anyone can replay an old certificate. Adopting it would move finality and the low watermark
        // backwards.
        if is_newer {
            self.newest = Some(certificate.clone());
        }
        is_newer
    }

    /// Returns this member's attestations (signatures on stored blocks) for blocks that are not final yet,
    /// oldest first.
    pub(crate) fn uncertified_by(&self, me: MemberIndex) -> impl Iterator<Item = Attestation> {
        let above = self.by_slot.range(Slot(self.certified_slot().0 + 1)..);
        above.filter_map(move |(_, by_member)| by_member.get(&me).copied())
    }

    /// Drops block hashes up to `floor`, and attestations that are too old to count.
    pub(crate) fn prune(&mut self, floor: Slot) {
        self.own_hashes = self.own_hashes.split_off(&Slot(floor.0 + 1));
        let late = self.certified_slot().0.saturating_sub(LATE_SLOTS);
        self.by_slot = self.by_slot.split_off(&Slot(late + 1));
    }
}

impl Common {
    /// Records the hash of this member's block for a slot. Halts the member if the newest finality
    /// certificate names a different block for that slot.
    pub(super) fn record_own_block<P: CommitteeProtocol>(
        &mut self,
        slot: Slot,
        block_hash: BlockHash,
        cx: &mut Context<'_, P>,
    ) {
        self.attestations.own_hashes.insert(slot, block_hash);
        for early in self.attestations.by_slot.get(&slot).into_iter().flat_map(BTreeMap::values) {
            self.report_dissent(early, cx);
        }
        let newest = self.attestations.newest_certificate().filter(|newest| newest.slot() == slot);
        if let Some(statement) = newest.map(|newest| newest.statement) {
            self.halt_if_block_differs(&statement, cx);
        }
    }

    /// Halts this member if its block differs from the certified block of the same slot.
    fn halt_if_block_differs<P: CommitteeProtocol>(&mut self, certified: &Attested, cx: &mut Context<'_, P>) {
        let slot = certified.position.slot;
        let theirs = certified.block_hash;
        if let Some(ours) = self.attestations.own_hashes.get(&slot).filter(|ours| **ours != theirs) {
            self.halt_on_divergence(slot, ours.to_string(), theirs.to_string(), cx);
        }
    }

    /// Halts this member, and reports the reason.
    pub(crate) fn halt_on_divergence<P: CommitteeProtocol>(
        &mut self,
        slot: Slot,
        ours: String,
        theirs: String,
        cx: &mut Context<'_, P>,
    ) {
        let position = self.position(slot);
        let height = self.height(slot);
        self.halted = Some(format!("slot {slot} holds {ours} here and {theirs} elsewhere"));
        cx.tell(Event::Diverged { position, ours, theirs, height });
    }

    /// Signs an attestation that a block is locally durable. A halted member signs nothing, because its
    /// signature could help to certify a wrong result.
    fn sign_attestation(&self, slot: Slot, block_hash: BlockHash) -> Option<Attestation> {
        let signer = self.config.signer.as_ref()?;
        if self.halted.is_some() {
            return None;
        }
        let statement = Attested { position: self.position(slot), height: self.height(slot), block_hash };
        Some(Attestation::new(&self.config.committee, signer, statement))
    }

    /// Signs and sends an attestation, which states that this member has stored the block durably. The
    /// recipient is the member that assembles finality certificates if the protocol has one, and otherwise
    /// every member. Returns whether the attestation completed a newer certificate.
    pub(super) fn attest<P: CommitteeProtocol>(
        &mut self,
        slot: Slot,
        block_hash: BlockHash,
        cx: &mut Context<'_, P>,
    ) -> bool {
        let Some(attestation) = self.sign_attestation(slot, block_hash) else { return false };
        match self.collector {
            None => cx.broadcast(P::Message::attestation(attestation)),
            Some(collector) if self.me() != Some(collector) => {
                cx.send(collector.peer(), P::Message::attestation(attestation));
            }
            Some(_) => {}
        }
        self.record_attestation(attestation, cx)
    }

    /// Marks a slot as the last of a group of blocks that share one finality certificate. Returns whether
    /// this completed a newer certificate.
    ///
    /// If this member has already stored the slot's block but knows no certificate for it, the member signs
    /// the block now. The block may have been fetched with a certificate, of which a power failure has since
    /// destroyed every copy.
    pub(crate) fn mark_last_of_certificate_group<P: CommitteeProtocol>(
        &mut self,
        slot: Slot,
        cx: &mut Context<'_, P>,
    ) -> bool {
        if let Some(ends) = &mut self.group_ends {
            ends.insert(slot);
        }
        let is_late = slot <= self.executed && slot > self.certified_slot();
        if !is_late {
            return false;
        }
        let block_hash = self.attestations.own_hashes.get(&slot).copied();
        block_hash.is_some_and(|block_hash| self.attest(slot, block_hash, cx))
    }

    /// Attests the uncertified blocks again after a restart. Returns whether this completed a newer
    /// certificate.
    ///
    /// If there are many such blocks, only the newest are attested, because their certificate covers all
    /// earlier blocks. The attestations are sent with the first retransmission.
    pub(crate) fn attest_uncertified_blocks<P: CommitteeProtocol>(
        &mut self,
        history: &History,
        cx: &mut Context<'_, P>,
    ) -> bool {
        let bound = usize::try_from(self.config.limits.window.saturating_mul(2)).unwrap_or(usize::MAX);
        let newest = &history.uncertified[history.uncertified.len().saturating_sub(bound)..];
        let first = self.executed.0.saturating_sub(newest.len() as u64).saturating_add(1);
        let mut has_new_certificate = false;
        for (slot, block_hash) in (first..).map(Slot).zip(newest) {
            self.record_own_block(slot, *block_hash, cx);
            if self.needs_attestation(slot)
                && let Some(attestation) = self.sign_attestation(slot, *block_hash)
            {
                has_new_certificate |= self.record_attestation(attestation, cx);
            }
        }
        if self.executed.0 > 0 {
            self.record_own_block(self.executed, history.block_hash, cx);
        }
        if !has_new_certificate {
            self.report_journalled_certificate(history, cx);
        }
        self.schedule_fetch_if_behind(cx.now());
        has_new_certificate
    }

    /// Reports the certificate that was restored from the vote journal, if the node has lost its own copy
    /// (GEN-22).
    ///
    /// The node syncs certificates later than the journal. This member ignores further copies of a
    /// certificate that it knows, so on an idle chain the node would never report the block as final again.
    fn report_journalled_certificate<P: CommitteeProtocol>(
        &self,
        history: &History,
        cx: &mut Context<'_, P>,
    ) {
        // A halted member has another block at that height, which the node must not report as final.
        if self.halted.is_some() || mutant!("gen-22-restored-silently") {
            return;
        }
        let stored = history.certificate.as_ref().map_or(Slot(0), Certificate::slot);
        let Some(newest) = self.attestations.newest_certificate() else { return };
        // An older block may not have been compared with the certificate. It becomes final with the last
        // block instead, which this member attests again.
        if newest.slot() <= stored || newest.slot() < self.executed {
            return;
        }
        // The journal may have been copied from another network. The node would store its certificate, and
        // every peer that received it would drop the connection.
        if newest.verify(&self.config.committee).is_ok() {
            cx.tell(Event::Certified(newest.clone()));
        }
    }

    /// Counts a member's verified attestation (signature on a stored block), and returns whether it completed
    /// a newer finality certificate. Ignores slots far below the newest certificate, and slots more than
    /// twice `Limits::window` above the last certified or locally executed slot.
    pub(crate) fn record_attestation<P: CommitteeProtocol>(
        &mut self,
        attestation: Attestation,
        cx: &mut Context<'_, P>,
    ) -> bool {
        self.report_dissent(&attestation, cx);
        let Attestation { statement, member, .. } = attestation;
        let slot = statement.position.slot;
        let low = self.certified_slot();
        let quorum = self.quorum();
        let high = low.max(self.executed).0.saturating_add(self.config.limits.window.saturating_mul(2));
        if slot.0.saturating_add(LATE_SLOTS) <= low.0 || slot.0 > high {
            return false;
        }
        let by_member = self.attestations.by_slot.entry(slot).or_default();
        // Only a member's first attestation counts. Otherwise a Byzantine member could withdraw its
        // signature, or support two blocks in turn.
        if let Some(known) = by_member.get(&member) {
            if known.statement != statement {
                let evidence = Evidence { member, first: known.into(), second: (&attestation).into() };
                self.report_equivocation(evidence, cx);
            }
            return false;
        }
        by_member.insert(member, attestation);
        let agreeing = by_member.values().filter(|known| known.statement == statement);
        // With less than a quorum for one hash, two different blocks could become final. With more, the
        // certificate has already been formed.
        if agreeing.clone().count() != quorum {
            return false;
        }
        let signed = agreeing.map(|known| (known.member, known.signature)).collect();
        let certificate = Certificate { statement, signatures: Signatures::new(&signed) };
        if slot > low {
            if self.collector.is_some() && self.collector == self.me() {
                cx.broadcast(P::Message::certified(certificate.clone()));
            }
            return self.adopt_certificate_if_newer(certificate, cx);
        }
        self.halt_if_block_differs(&statement, cx);
        cx.tell(Event::Certified(certificate));
        false
    }

    /// Reports a member that signed two conflicting statements.
    pub(crate) fn report_equivocation<P: CommitteeProtocol>(
        &self,
        evidence: Evidence,
        cx: &mut Context<'_, P>,
    ) {
        cx.accuse(evidence.member.peer(), Fault::Contradiction);
        cx.tell(Event::Caught(evidence));
    }

    /// Stores a certificate if it is newer than the current certificate. Returns true if it is newer and does
    /// not contradict this member's block.
    pub(crate) fn adopt_certificate_if_newer<P: CommitteeProtocol>(
        &mut self,
        certificate: Certificate,
        cx: &mut Context<'_, P>,
    ) -> bool {
        if !self.attestations.store_if_newer(&certificate) {
            return false;
        }
        let statement = certificate.statement;
        cx.tell(Event::Certified(certificate));
        self.halt_if_block_differs(&statement, cx);
        self.schedule_fetch_if_behind(cx.now());
        self.halted.is_none()
    }

    /// Sends the newest certificate to a peer, if it certifies a slot higher than `above`.
    pub(crate) fn send_newer_certificate<P: CommitteeProtocol>(
        &self,
        to: Peer,
        above: Slot,
        cx: &mut Context<'_, P>,
    ) {
        if let Some(newest) = self.attestations.newest_certificate().filter(|newest| newest.slot() > above) {
            cx.send(to, P::Message::certified(newest.clone()));
        }
    }
}
