//! Counts attestations and forms certificates, in the same way under every ordering.
//!
//! Once a block is durable here, this member attests its hash. A quorum of equal attestations is a
//! certificate. The newest certificate settles everything below it. If a certificate names another block than
//! this member has, either more members fail than the committee tolerates, or this machine computes wrongly.
//! So this member halts.

use std::collections::BTreeMap;

use synod_types::{BlockHash, Slot};

use super::common::Common;
use super::{
    Attestation, Attested, Certificate, CommitteeMessage as _, CommitteeProtocol, Event, Evidence, Fault,
    History, MemberIndex, Signatures,
};
use crate::effects::Context;
use crate::protocol::Peer;

/// How far below the newest certificate a slot can still get a certificate of its own.
const LATE: u64 = 16;

/// The attestations of one epoch, as one member knows them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Attestations {
    pub(super) said: BTreeMap<Slot, BTreeMap<MemberIndex, Attestation>>,
    /// The blocks of recent slots.
    pub(super) hashes: BTreeMap<Slot, BlockHash>,
    /// The newest certificate.
    pub(super) newest: Option<Certificate>,
}

impl Attestations {
    /// The slot of the newest certificate.
    pub(crate) fn certified(&self) -> Slot {
        self.newest.as_ref().map_or(Slot(0), Certificate::slot)
    }

    pub(crate) fn newest(&self) -> Option<&Certificate> {
        self.newest.as_ref()
    }

    /// Stores a certificate if it is newer than the known one, and returns whether it is.
    pub(crate) fn adopt(&mut self, certificate: &Certificate) -> bool {
        let is_newer = certificate.slot() > self.certified();
        if is_newer {
            self.newest = Some(certificate.clone());
        }
        is_newer
    }

    /// This member's attestations that no certificate covers, oldest first.
    pub(crate) fn uncertified_by(&self, me: MemberIndex) -> impl Iterator<Item = Attestation> {
        let above = self.said.range(Slot(self.certified().0 + 1)..);
        above.filter_map(move |(_, said)| said.get(&me).copied())
    }

    /// Drops blocks up to `floor`, and attestations that are too old to count.
    pub(crate) fn forget(&mut self, floor: Slot) {
        self.hashes = self.hashes.split_off(&Slot(floor.0 + 1));
        let late = self.certified().0.saturating_sub(LATE);
        self.said = self.said.split_off(&Slot(late + 1));
    }
}

impl Common {
    /// Notes the block of a slot, and compares it with the newest certificate.
    pub(super) fn note_block<P: CommitteeProtocol>(
        &mut self,
        slot: Slot,
        block_hash: BlockHash,
        cx: &mut Context<'_, P>,
    ) {
        self.attestations.hashes.insert(slot, block_hash);
        let newest = self.attestations.newest().filter(|newest| newest.slot() == slot);
        if let Some(statement) = newest.map(|newest| newest.statement) {
            self.compare(&statement, cx);
        }
    }

    /// Halts if this member has another block than a certificate.
    fn compare<P: CommitteeProtocol>(&mut self, certified: &Attested, cx: &mut Context<'_, P>) {
        let slot = certified.position.slot;
        let theirs = certified.block_hash;
        if let Some(ours) = self.attestations.hashes.get(&slot).filter(|ours| **ours != theirs) {
            self.diverge(slot, ours.to_string(), theirs.to_string(), cx);
        }
    }

    /// Halts this member, and reports the reason.
    pub(crate) fn diverge<P: CommitteeProtocol>(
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

    /// Signs that a block is durable here. A member that halted signs nothing, because its signature could help to
    /// certify a wrong result.
    fn sign(&self, slot: Slot, block_hash: BlockHash) -> Option<Attestation> {
        let signer = self.config.signer.as_ref().filter(|_| self.halted.is_none())?;
        let statement = Attested { position: self.position(slot), height: self.height(slot), block_hash };
        Some(Attestation::new(&self.config.committee, signer, statement))
    }

    /// Signs that a block is durable here, and sends the attestation to all members, or only to the collector
    /// if there is one. Returns whether this completed a newer certificate.
    pub(super) fn attest<P: CommitteeProtocol>(
        &mut self,
        slot: Slot,
        block_hash: BlockHash,
        cx: &mut Context<'_, P>,
    ) -> bool {
        let Some(attestation) = self.sign(slot, block_hash) else { return false };
        match self.collector {
            None => cx.broadcast(P::Message::attestation(attestation)),
            Some(collector) if self.me() != Some(collector) => {
                cx.send(collector.peer(), P::Message::attestation(attestation));
            }
            Some(_) => {}
        }
        self.count(attestation, cx)
    }

    /// Notes that a slot ends a group of blocks. If its block is already durable here, this member attests it
    /// now, because a power cut may have destroyed every copy of the certificate that the block came with.
    /// Returns whether this completed a newer certificate.
    pub(crate) fn end_group<P: CommitteeProtocol>(&mut self, slot: Slot, cx: &mut Context<'_, P>) -> bool {
        if let Some(ends) = &mut self.group_ends {
            ends.insert(slot);
        }
        let is_late = slot <= self.executed && slot > self.certified();
        let block_hash = self.attestations.hashes.get(&slot).copied().filter(|_| is_late);
        block_hash.is_some_and(|block_hash| self.attest(slot, block_hash, cx))
    }

    /// Attests the uncertified blocks again after a start. If there are many, it attests only the newest
    /// ones, because their certificate covers all blocks below. The first repetition sends the attestations.
    /// Returns whether this completed a newer certificate.
    pub(crate) fn restore_blocks<P: CommitteeProtocol>(
        &mut self,
        history: &History,
        cx: &mut Context<'_, P>,
    ) -> bool {
        let bound = usize::try_from(self.config.limits.window.saturating_mul(2)).unwrap_or(usize::MAX);
        let newest = &history.uncertified[history.uncertified.len().saturating_sub(bound)..];
        let first = self.executed.0.saturating_sub(newest.len() as u64).saturating_add(1);
        let mut has_settled = false;
        for (slot, block_hash) in (first..).map(Slot).zip(newest) {
            self.note_block(slot, *block_hash, cx);
            if self.is_attested(slot)
                && let Some(attestation) = self.sign(slot, *block_hash)
            {
                has_settled |= self.count(attestation, cx);
            }
        }
        if self.executed.0 > 0 {
            self.note_block(self.executed, history.block_hash, cx);
        }
        self.watch_for_lag(cx.now());
        has_settled
    }

    /// Counts a checked attestation, of this member or another one. Ignores slots far below the newest
    /// certificate, and slots more than two windows above the last one that is certified or executed here.
    /// Returns whether it completed a newer certificate.
    pub(crate) fn count<P: CommitteeProtocol>(
        &mut self,
        attestation: Attestation,
        cx: &mut Context<'_, P>,
    ) -> bool {
        let Attestation { statement, member, .. } = attestation;
        let slot = statement.position.slot;
        let low = self.certified();
        let quorum = self.quorum();
        let high = low.max(self.executed).0.saturating_add(self.config.limits.window.saturating_mul(2));
        if slot.0.saturating_add(LATE) <= low.0 || slot.0 > high {
            return false;
        }
        let said = self.attestations.said.entry(slot).or_default();
        if let Some(known) = said.get(&member) {
            if known.statement != statement {
                let evidence = Evidence { member, first: known.into(), second: (&attestation).into() };
                self.catch(evidence, cx);
            }
            return false;
        }
        said.insert(member, attestation);
        let agreeing = said.values().filter(|known| known.statement == statement);
        if agreeing.clone().count() != quorum {
            return false;
        }
        let signed = agreeing.map(|known| (known.member, known.signature)).collect();
        let certificate = Certificate { statement, signatures: Signatures::new(&signed) };
        if slot > low {
            if self.collector.is_some() && self.collector == self.me() {
                cx.broadcast(P::Message::certified(certificate.clone()));
            }
            return self.adopt(certificate, cx);
        }
        self.compare(&statement, cx);
        cx.tell(Event::Certified(certificate));
        false
    }

    /// Reports a member that contradicted itself.
    pub(crate) fn catch<P: CommitteeProtocol>(&self, evidence: Evidence, cx: &mut Context<'_, P>) {
        cx.accuse(evidence.member.peer(), Fault::Contradiction);
        cx.tell(Event::Caught(evidence));
    }

    /// Stores a certificate if it is newer than the known one. Returns whether it is, and does not contradict
    /// this member's block.
    pub(crate) fn adopt<P: CommitteeProtocol>(
        &mut self,
        certificate: Certificate,
        cx: &mut Context<'_, P>,
    ) -> bool {
        if !self.attestations.adopt(&certificate) {
            return false;
        }
        let statement = certificate.statement;
        cx.tell(Event::Certified(certificate));
        self.compare(&statement, cx);
        self.watch_for_lag(cx.now());
        self.halted.is_none()
    }

    /// Sends the newest certificate to a member that knows none above `above`.
    pub(crate) fn show_certificate<P: CommitteeProtocol>(
        &self,
        to: Peer,
        above: Slot,
        cx: &mut Context<'_, P>,
    ) {
        if let Some(newest) = self.attestations.newest().filter(|newest| newest.slot() > above) {
            cx.send(to, P::Message::certified(newest.clone()));
        }
    }
}
