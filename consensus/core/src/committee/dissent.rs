//! Detects members that attest other blocks than this member has computed (GEN-21).
//!
//! Members that execute one payload differently still agree on the order. If no hash has a quorum, no
//! certificate forms, and so no member notices that it has diverged. A *hash split* is a slot for which more
//! than n − quorum members attest another hash, so that this member's block cannot be certified.
//!
//! This module only reports. It keeps no state, and never affects a vote.
//!
//! Absent members do not count, and a certificate for the block clears the alarm. With a lower threshold, or
//! if the alarm stopped the voting, the tolerated Byzantine members could take nodes out of service.

use synod_types::{Slot, mutant};

use super::{Attestation, CommitteeProtocol, Common, Event, MemberIndex};
use crate::effects::Context;

impl Common {
    /// Reports a verified attestation if this member has another block in its slot.
    pub(super) fn report_dissent<P: CommitteeProtocol>(
        &self,
        attestation: &Attestation,
        cx: &mut Context<'_, P>,
    ) {
        let slot = attestation.statement.position.slot;
        let theirs = attestation.statement.block_hash;
        if let Some(&ours) = self.attestations.own_hashes.get(&slot)
            && ours != theirs
        {
            cx.tell(Event::Dissent { member: attestation.member, height: self.height(slot), ours, theirs });
        }
    }

    /// Returns the status entries that describe a hash split: its height, and the indexes of the members that
    /// attest another hash. There are no entries without a split.
    pub(super) fn hash_split_status_entries(&self) -> Vec<(&'static str, String)> {
        let Some((slot, members)) = self.hash_split() else { return Vec::new() };
        let members: Vec<String> = members.iter().map(|member| member.0.to_string()).collect();
        vec![("hash_split_height", self.height(slot).to_string()), ("hash_split_members", members.join(","))]
    }

    /// Returns the lowest uncertified slot with a hash split, and the members that attest another hash.
    fn hash_split(&self) -> Option<(Slot, Vec<MemberIndex>)> {
        // With a lower threshold, the tolerated Byzantine members could take every node out of service.
        let tolerated =
            if mutant!("gen-21-any-dissent") { 0 } else { self.config.committee.len() - self.quorum() };
        let certified = if mutant!("gen-21-never-cleared") { Slot(0) } else { self.certified_slot() };
        self.attestations.by_slot.range(Slot(certified.0.saturating_add(1))..).find_map(
            |(slot, attestations)| {
                let ours = self.attestations.own_hashes.get(slot)?;
                let differing =
                    attestations.values().filter(|attestation| attestation.statement.block_hash != *ours);
                let members: Vec<MemberIndex> = differing.map(|attestation| attestation.member).collect();
                (members.len() > tolerated).then_some((*slot, members))
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use synod_types::Height;

    use super::super::stage::{Stage, hash};
    use super::super::{Attested, CommitteeMessage, Limits};
    use super::*;
    use crate::pbft::Pbft;

    /// Returns member 0 of four, after it has executed the first block.
    fn after_first_block<P: CommitteeProtocol>() -> Stage<P> {
        let mut stage = Stage::with_members(4, 0, Limits::default());
        stage.execute(1);
        stage
    }

    fn attest_other_hash<P: CommitteeProtocol>(stage: &mut Stage<P>, member: u8, slot: u64) {
        let statement = Attested { block_hash: hash(99), ..stage.certificate(slot).statement };
        let attestation = Attestation::new(&stage.committee, &stage.signers[usize::from(member)], statement);
        stage.receive(member, P::Message::attestation(attestation));
    }

    fn is_split<P: CommitteeProtocol>(stage: &Stage<P>) -> bool {
        stage.replica.status().facts.iter().any(|(name, _)| *name == "hash_split_height")
    }

    #[test]
    fn gen_21_an_attestation_of_a_different_block_hash_is_reported_whenever_it_arrives() {
        let mut stage = after_first_block::<Pbft>();
        attest_other_hash(&mut stage, 3, 1);
        attest_other_hash(&mut stage, 3, 2);
        (2..=20).for_each(|slot| stage.execute(slot));
        stage.receive(1, CommitteeMessage::certified(stage.certificate(20)));
        attest_other_hash(&mut stage, 3, 3);
        stage.events.retain(|event| matches!(event, Event::Dissent { .. }));
        let dissent = |slot| Event::Dissent {
            member: MemberIndex(3),
            height: Height(slot),
            ours: hash(slot),
            theirs: hash(99),
        };
        assert_eq!(stage.events, [1, 2, 3].map(dissent));
    }

    #[test]
    fn gen_21_absent_members_and_dissent_in_different_slots_are_not_reported_as_a_hash_split() {
        let mut stage = after_first_block::<Pbft>();
        stage.execute(2);
        attest_other_hash(&mut stage, 2, 1);
        attest_other_hash(&mut stage, 3, 2);
        assert!(!is_split(&stage));
        assert!(mutant::with("gen-21-any-dissent", || is_split(&stage)));
    }

    fn stage_with_hash_split<P: CommitteeProtocol>() -> Stage<P> {
        let mut stage = after_first_block::<P>();
        attest_other_hash(&mut stage, 2, 1);
        attest_other_hash(&mut stage, 3, 1);
        assert_eq!(
            [stage.status_fact("hash_split_height"), stage.status_fact("hash_split_members")],
            ["1", "2,3"]
        );
        stage
    }

    #[test]
    fn gen_21_every_protocol_reports_the_height_and_members_of_a_block_hash_split() {
        stage_with_hash_split::<Pbft>();
        stage_with_hash_split::<crate::bpcon::Bpcon>();
        stage_with_hash_split::<crate::paxos::Paxos>();
        stage_with_hash_split::<crate::fast_paxos::FastPaxos>();
        stage_with_hash_split::<crate::zab::Zab>();
        stage_with_hash_split::<crate::epaxos::EPaxos>();
    }

    #[test]
    fn gen_21_a_member_keeps_signing_during_a_split_and_a_certificate_ends_it() {
        let mut stage = stage_with_hash_split::<Pbft>();
        stage.take_sent();
        stage.execute(2);
        assert!(stage.has_sent(|message| message.as_attestation().is_some()));
        stage.receive(1, CommitteeMessage::certified(stage.certificate(2)));
        assert!(!is_split(&stage));
        assert!(mutant::with("gen-21-never-cleared", || is_split(&stage)));
    }
}
