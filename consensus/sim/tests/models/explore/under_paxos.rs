//! Model-checks the production Multi-Paxos state machine.

use synod_consensus_core::Protocol;
use synod_consensus_core::committee::CommitteeProtocol as _;
use synod_consensus_core::paxos::{Ballot, Message, Paxos, Promises, Record};

use super::explored::{Explored, Vote};

impl Explored for Paxos {
    const FILLS_GAPS: bool = true;

    fn votes(records: &[Record]) -> Vec<Vote> {
        let vote = |record: &Record| {
            let Record::Accepted(vote) = record else { return None };
            let ballot = (vote.ballot.round, vote.ballot.member.0);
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
        )
    }

    fn is_heard_at_once(message: &Message) -> bool {
        matches!(message, Message::Willing { .. })
    }

    fn has_no_effect(&self, message: &Message) -> bool {
        let Promises { promised, accepted, .. } = self.promises();
        let has_left = |ballot: Ballot, phase: &str| {
            ballot < promised
                || (ballot == promised && !self.status().facts.contains(&("phase", phase.to_owned())))
        };
        match message {
            Message::Probe { ballot } | Message::Prepare { ballot, .. } => *ballot <= promised,
            Message::Accept { vote, .. } => vote.ballot < promised || accepted.get(&vote.slot) == Some(vote),
            Message::Commit { ballot, through } => {
                *ballot < promised || (*ballot == promised && *through <= self.common().executed())
            }
            Message::Promise(promise) => has_left(promise.ballot, "preparing"),
            Message::Accepted(vote) => {
                has_left(vote.ballot, "leading") || vote.slot <= self.common().executed()
            }
            _ => false,
        }
    }
}
