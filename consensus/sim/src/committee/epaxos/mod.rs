//! Connects EPaxos to the simulator. The protocol tolerates crash faults, but not Byzantine faults.

mod judge;
#[cfg(feature = "mutants")]
pub mod mutants;

use std::collections::BTreeMap;

pub(super) use self::judge::Observed;
use super::models::two_faced::{Doubles, OtherStory, TwoFaced};
use super::ordering::Simulated;
use crate::report::Subject;
use synod_consensus_core::committee::{Committee, Evidence, MemberIndex, Payload};
use synod_consensus_core::epaxos::messages::{Ballot, Command, Id, Phase, State, Value};
use synod_consensus_core::epaxos::{EPaxos, Message, Vector};

/// The votes and promises that a simulated process has sent, and must still remember after a crash (A10).
#[derive(Debug, Clone, Default)]
pub struct Sent {
    /// The highest ballots and phase that the process has announced for each instance.
    instances: BTreeMap<Id, Said>,
    /// The instances that this simulated node has reported to its peers as having a decided position in the
    /// chain.
    covered: Option<Vector>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Said {
    promised: Ballot,
    accepted: Ballot,
    phase: Phase,
}

impl Said {
    fn is_remembered_in(&self, state: &State) -> bool {
        let is_committed = state.phase == Phase::Committed;
        let is_kept = state.promised >= self.promised && state.accepted >= self.accepted;
        is_committed || (is_kept && state.phase >= self.phase)
    }
}

/// The simulator tests failover by isolating the leader, but EPaxos has none. The member that proposed the
/// newest group of blocks stands in for it. While that member is isolated, the others must recover its
/// unfinished instances.
impl Simulated for EPaxos {
    const SUBJECT: Subject = Subject::EPaxos;
    const FIRST_VIEW: u64 = 0;
    const EVERYBODY_PROPOSES: bool = true;
    type Sent = Sent;
    type Judge = Observed;
    type Liar = TwoFaced;

    fn leadership(&self) -> Option<((u64, u8), MemberIndex)> {
        let last = self.cuts().last().map_or(0, |cut| cut.last().0);
        self.last_sealer().map(|member| ((last, member.0), member))
    }

    /// True if this member can still count the vote, because it has not promised a higher ballot for the
    /// instance.
    fn can_use(&self, vote: &Message) -> bool {
        let (id, ballot) = match vote {
            Message::PreAccepted { id, .. } => (id, Ballot::default()),
            Message::Accepted { id, ballot } => (id, *ballot),
            _ => return false,
        };
        self.remembered(*id).is_some_and(|state| state.promised <= ballot)
    }

    fn lost_promise(&self, sent: &Sent) -> Option<String> {
        let newest = self.cuts().last().map(|cut| &cut.covered);
        if let Some(shown) =
            sent.covered.as_ref().filter(|shown| !newest.is_some_and(|it| shown.is_within(it)))
        {
            return Some(format!("the cut {shown:?}"));
        }
        let open = sent.instances.iter().filter(|(id, _)| !self.is_covered(**id));
        let is_kept = |id: &Id, announced: &Said| {
            self.remembered(*id).is_some_and(|state| announced.is_remembered_in(state))
        };
        let lost = open.clone().find(|(id, announced)| !is_kept(id, announced));
        lost.map(|(id, announced)| format!("{announced:?} of {id}, which is {:?}", self.remembered(*id)))
    }

    fn is_proof(evidence: &Evidence, committee: &Committee) -> bool {
        evidence.is_double_attestation(committee)
    }

    fn kind(message: &Message) -> &'static str {
        match message {
            Message::PreAccept { .. } => "pre-accept",
            Message::PreAccepted { .. } => "pre-accepted",
            Message::Accept { .. } => "accept",
            Message::Accepted { .. } => "accepted",
            Message::Commit { .. } => "commit",
            Message::Attestation(_) => "attestation",
            Message::Recover { .. } | Message::Report { .. } | Message::Refused { .. } => "recovery",
            _ => "catching up",
        }
    }
}

impl OtherStory for EPaxos {
    fn proposed(message: &Message) -> Option<&Payload> {
        if let Message::PreAccept { body, .. } = message { body.as_ref() } else { None }
    }

    /// Makes a Byzantine member equivocate: rewrites a proposal or commit to name a conflicting transaction
    /// batch. Votes need no rewriting, because EPaxos votes name only the instance and not its value.
    fn retold(message: &Message, doubles: &Doubles) -> Option<Message> {
        let (Message::PreAccept { initial: value, .. }
        | Message::Accept { value, .. }
        | Message::Commit { value, .. }) = message
        else {
            return None;
        };
        let Command::Payload(digest) = value.command else { return None };
        let other = doubles.get(&digest)?;
        let value = Value { command: Command::Payload(other.digest()), deps: value.deps.clone() };
        Some(match message {
            Message::Accept { id, ballot, .. } => Message::Accept { id: *id, ballot: *ballot, value },
            Message::Commit { id, .. } => Message::Commit { id: *id, value },
            Message::PreAccept { id, .. } => {
                Message::PreAccept { id: *id, initial: value, body: Some(other.clone()) }
            }
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests;
