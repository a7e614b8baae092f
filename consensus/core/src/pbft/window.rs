//! Computes the largest watermark window that PBFT can use for a given committee size (PBFT-5).

use super::messages::MESSAGE_LIMIT;

/// Returns the maximum distance between PBFT's low and high watermarks (the paper's L), in log slots. A
/// NEW-VIEW may carry certificates for every slot between them, and must still fit into one message.
pub(super) fn max_open_slots(quorum: usize) -> u64 {
    // The bytes for one slot: a prepared certificate in each of q VIEW-CHANGEs, and the repeated proposal.
    let of_slot = quorum * (64 * quorum + 160) + 160;
    let of_changes = quorum * (64 * quorum + 512);
    (MESSAGE_LIMIT.saturating_sub(of_changes) / of_slot) as u64
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use alloy_primitives::B256;
    use synod_types::{BlockHash, Epoch, Height, Position, Signature, Slot, codec};

    use super::super::messages::{
        CarriedOver, Choice, Message, NewView, Phase, Prepared, View, ViewChange, Vote,
    };
    use super::super::stage::Stage;
    use super::MESSAGE_LIMIT;
    use crate::committee::{Attested, Certificate, Config, Limits, MemberIndex, Signatures};

    /// Builds the largest valid NEW-VIEW message, in which every member of a quorum reports a prepared
    /// certificate for every slot between the watermarks.
    fn largest_new_view(config: &Config) -> Message {
        let quorum = config.committee.quorum() as u8;
        let signature = Signature([7; 64]);
        let signed = |count: u8| {
            Signatures::new(
                &(0..count).map(|member| (MemberIndex(member), signature)).collect::<BTreeMap<_, _>>(),
            )
        };
        let choice = |slot| Choice { view: View(u64::MAX - 1), slot: Slot(slot), digest: Some(B256::ZERO) };
        let vote =
            |slot| Vote { phase: Phase::PrePrepare, choice: choice(slot), member: MemberIndex(0), signature };
        let statement = Attested {
            position: Position { epoch: Epoch(u64::MAX), slot: Slot(1) },
            height: Height(u64::MAX),
            block_hash: BlockHash(B256::ZERO),
        };
        let stable = Some(Certificate { statement, signatures: signed(quorum) });
        let slots = || 2..2 + config.limits.window;
        let prepared = |slot| Prepared { pre_prepare: vote(slot), prepares: signed(quorum - 1) };
        let content = CarriedOver { view: View(u64::MAX), stable, prepared: slots().map(prepared).collect() };
        let change = |member| ViewChange { content: content.clone(), member: MemberIndex(member), signature };
        Message::NewView(NewView {
            view: View(u64::MAX),
            view_changes: (0..quorum).map(change).collect(),
            pre_prepares: slots().map(vote).collect(),
            signature,
        })
    }

    /// A7: a NEW-VIEW fits into a message for every size of committee.
    #[test]
    fn the_largest_new_view_fits_the_message_limit_for_every_committee_size() {
        for members in [4, 7, 10, 16, 21, 22, 31, 40, 64] {
            let config = Stage::with_members(members, 0, Limits::default()).config;
            let bytes = codec::encode(&largest_new_view(&config)).len();
            println!("n = {members}: window {}, NEW-VIEW of at most {bytes} bytes", config.limits.window);
            assert!(bytes <= MESSAGE_LIMIT, "n = {members}: {bytes} bytes");
            assert!(
                config.limits.window >= 2 * config.limits.in_flight,
                "n = {members}: the pipeline has room"
            );
            assert_eq!(
                config.limits.window < 256,
                members > 21,
                "n = {members}: only large committees need less"
            );
        }
    }
}
