//! Builds a traitor's messages under Multi-Paxos. Nothing is signed, so the traitor can claim anything in its own
//! name.

use synod_consensus_core::committee::{MemberIndex, Payload};
use synod_consensus_core::paxos::messages::{Ballot, Promise, Vote};
use synod_consensus_core::paxos::{Message, Paxos};

use super::{ATTACKED_SLOT, Adversary, Conspiracy};

pub(in crate::scene) struct PaxosAdversary;

impl Adversary<Paxos> for PaxosAdversary {
    fn messages(&self, conspiracy: &Conspiracy<'_>, to: MemberIndex, receiver: &Paxos) -> Vec<Message> {
        let promised = receiver.promises().promised;
        let mut messages = leader_messages(conspiracy, promised);
        if promised.member == to && promised.round > 0 {
            messages.extend(acceptor_messages(conspiracy, promised));
        }
        messages
    }
}

/// Returns the messages of the traitor's lowest ballot that a member with this promise follows.
fn leader_messages(conspiracy: &Conspiracy<'_>, promised: Ballot) -> Vec<Message> {
    let mut ballot = Ballot { round: promised.round.max(1), member: conspiracy.sender.index() };
    if ballot < promised {
        ballot.round += 1;
    }
    let mut messages = Vec::new();
    if ballot > promised {
        messages.push(Message::Prepare { ballot, from: ATTACKED_SLOT });
    }
    for value in &conspiracy.values {
        messages.push(Message::Accept { vote: vote(ballot, value), body: Some(value.clone()) });
    }
    messages.push(Message::Commit { ballot, through: ATTACKED_SLOT });
    messages
}

/// Returns the responses to the owner of `ballot`: promises that hide or invent a vote, and votes.
fn acceptor_messages(conspiracy: &Conspiracy<'_>, ballot: Ballot) -> Vec<Message> {
    let promise = |accepted| {
        Message::Promise(Promise { ballot, from: ATTACKED_SLOT, part: 0, parts: 1, trimmed: None, accepted })
    };
    let mut earlier = Ballot { member: conspiracy.sender.index(), ..ballot };
    if earlier > ballot {
        earlier.round -= 1;
    }
    let mut messages = vec![promise(Vec::new())];
    if earlier.round > 0 {
        messages.extend(conspiracy.values.iter().map(|value| promise(vec![vote(earlier, value)])));
    }
    messages.extend(conspiracy.values.iter().map(|value| Message::Accepted(vote(ballot, value))));
    messages
}

fn vote(ballot: Ballot, value: &Payload) -> Vote {
    Vote { ballot, slot: ATTACKED_SLOT, digest: Some(value.digest()) }
}
