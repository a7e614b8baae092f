//! Model-checks the production Fast Paxos state machine.

use synod_consensus_core::Protocol;
use synod_consensus_core::committee::{Committee, CommitteeProtocol as _};
use synod_consensus_core::fast_paxos::{FastPaxos, Message, Promises, Record, Round};

use super::explored::{Explored, Vote};

impl Explored for FastPaxos {
    const FILLS_GAPS: bool = true;
    const HAS_FAST_ROUNDS: bool = true;

    /// A fast round needs three quarters of the members.
    fn quorum(committee: &Committee, vote: &Vote) -> usize {
        if vote.ballot.1 % 2 == 1 { committee.quorum() } else { (3 * committee.len()).div_ceil(4) }
    }

    /// Fast rounds get even numbers, and classic ones the odd numbers after them.
    fn votes(records: &[Record]) -> Vec<Vote> {
        let vote = |record: &Record| {
            let Record::Voted(vote) = record else { return None };
            let Round { ballot, is_classic } = vote.round;
            let ballot = (ballot.round, 2 * ballot.member.0 + u8::from(is_classic));
            Some(Vote { ballot, slot: vote.slot, value: vote.digest })
        };
        records.iter().filter_map(vote).collect()
    }

    fn is_left_out(message: &Message) -> bool {
        matches!(
            message,
            Message::Standing(_)
                | Message::Attestation(_)
                | Message::Heartbeat { .. }
                | Message::Following { .. }
                | Message::Refused { .. }
                | Message::AskBody { .. }
        )
    }

    fn is_heard_at_once(message: &Message) -> bool {
        matches!(message, Message::Willing { .. })
    }

    fn has_no_effect(&self, message: &Message) -> bool {
        let Promises { promised, voted, .. } = self.promises();
        let is_preparing = || self.status().facts.contains(&("phase", "preparing".to_owned()));
        match message {
            Message::Probe { ballot } | Message::Prepare { ballot, .. } => *ballot <= promised,
            Message::Any { ballot, .. } | Message::AnyUncoordinated { ballot, .. } => *ballot < promised,
            Message::Accept { vote, .. } => {
                vote.round.ballot < promised || voted.get(&vote.slot) == Some(vote)
            }
            Message::Promise(promise) => {
                promise.ballot < promised || (promise.ballot == promised && !is_preparing())
            }
            Message::Voted(vote) => vote.slot <= self.common().executed(),
            _ => false,
        }
    }
}
