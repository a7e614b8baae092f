//! Computes the largest window of slots that BPCon can use for a given committee size.

use super::messages::MESSAGE_LIMIT;

/// Returns the maximum number of log slots that may be open for voting at once. A NEW-BALLOT reports votes
/// for every open slot, and must still fit into one message.
pub(super) fn max_open_slots(quorum: usize) -> u64 {
    // Bytes for one slot: a proof and an echoed proposal in each of q promises, and the new proposal.
    let of_slot = quorum * (64 * quorum + 256) + 128;
    let of_promises = quorum * (64 * quorum + 512);
    (MESSAGE_LIMIT.saturating_sub(of_promises) / of_slot) as u64
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use alloy_primitives::B256;
    use synod_types::{BlockHash, Epoch, Height, Position, Signature, Slot, codec};

    use super::super::messages::{
        Ballot, CarriedOver, Choice, Message, NewBallot, Phase, Promise, Proof, Vote,
    };
    use super::super::stage::Stage;
    use super::MESSAGE_LIMIT;
    use crate::committee::{Attested, Certificate, Config, Limits, MemberIndex, Signatures};

    /// Builds the largest NEW-BALLOT message that an honest primary can send. In every open log slot, each
    /// member of the quorum reports one accepted proposal and an ECHO vote for another.
    fn largest_new_ballot(config: &Config) -> Message {
        let quorum = config.committee.quorum() as u8;
        let signature = Signature([7; 64]);
        let signed = || {
            let signed = (0..quorum).map(|member| (MemberIndex(member), signature));
            Signatures::new(&signed.collect::<BTreeMap<_, _>>())
        };
        let vote = |slot| {
            let choice = Choice { view: Ballot(u64::MAX - 1), slot: Slot(slot), digest: Some(B256::ZERO) };
            Vote { phase: Phase::PrePrepare, choice, member: MemberIndex(0), signature }
        };
        let statement = Attested {
            position: Position { epoch: Epoch(u64::MAX), slot: Slot(1) },
            height: Height(u64::MAX),
            block_hash: BlockHash(B256::ZERO),
        };
        let slots = || 2..2 + config.limits.window;
        let content = CarriedOver {
            view: Ballot(u64::MAX),
            stable: Some(Certificate { statement, signatures: signed() }),
            accepted: slots().map(|slot| Proof { pre_prepare: vote(slot), echoes: signed() }).collect(),
            echoed: slots().map(vote).collect(),
        };
        let promise = |member| Promise { content: content.clone(), member: MemberIndex(member), signature };
        Message::NewBallot(NewBallot {
            view: Ballot(u64::MAX),
            view_changes: (0..quorum).map(promise).collect(),
            pre_prepares: slots().map(vote).collect(),
            signature,
        })
    }

    /// A7: the NEW-BALLOT fits into a message for every committee size.
    #[test]
    fn the_largest_new_ballot_fits_the_message_limit_for_every_committee_size() {
        for members in [4, 7, 10, 16, 21, 31, 40, 64] {
            let config = Stage::with_members(members, 0, Limits::default()).config;
            let bytes = codec::encode(&largest_new_ballot(&config)).len();
            println!("n = {members}: window {}, NEW-BALLOT of at most {bytes} bytes", config.limits.window);
            assert!(bytes <= MESSAGE_LIMIT, "n = {members}: {bytes} bytes");
            assert!(
                config.limits.window >= 2 * config.limits.in_flight,
                "n = {members}: the pipeline has room"
            );
        }
    }
}
