//! Describes the messages and journal records of Multi-Paxos and Fast Paxos in readable text.

use alloy_primitives::B256;
use synod_consensus_core::ballots::Ballot;
use synod_consensus_core::{fast_paxos, paxos};
use synod_types::Slot;

use super::{
    DescribedMessage, Fact, Names, Words, Written, ask_payload, attestation, certificate, fact, payload,
    sync_status, truncated_list,
};

fn of_ballot(name: &'static str, ballot: Ballot) -> Words {
    Words::new(name, format!("ballot {ballot}"))
}

fn probe(ballot: Ballot) -> Words {
    of_ballot("PROBE", ballot).because("a candidate first asks whether a majority would follow it")
}

fn willing(ballot: Ballot) -> Words {
    of_ballot("WILLING", ballot).because(
        "a candidate first asks who would follow it; WILLING says yes, but unlike PROMISE it binds nobody",
    )
}

fn prepare(ballot: Ballot) -> Words {
    of_ballot("PREPARE", ballot).because("a new leader must first learn what earlier ballots may have chosen")
}

fn promise(ballot: Ballot, accepted: impl Iterator<Item = String>) -> Words {
    Words::new("PROMISE", format!("ballot {ballot}, accepted {}", truncated_list(accepted)))
        .because("it has seen no higher ballot; from now on it refuses lower ones")
}

fn refused(ballot: Ballot, promised: Ballot) -> Words {
    Words::new("REFUSED", format!("ballot {ballot}, promised {promised}"))
        .because("it has promised a higher ballot")
}

fn chosen(slot: Slot, digest: Option<B256>, names: &mut Names) -> Words {
    Words::new("CHOSEN", format!("slot {slot}, {}", names.payload_name(digest)))
        .because("the receiver has missed this decision")
}

impl DescribedMessage for paxos::Message {
    fn words(&self, names: &mut Names) -> Words {
        let mut voted = |name, vote: &paxos::messages::Vote| {
            let payload = names.payload_name(vote.digest);
            Words::new(name, format!("ballot {}, slot {}, {payload}", vote.ballot, vote.slot))
        };
        match self {
            Self::Probe { ballot } => probe(*ballot),
            Self::Willing { ballot } => willing(*ballot),
            Self::Prepare { ballot, .. } => prepare(*ballot),
            Self::Promise(it) => promise(
                it.ballot,
                it.accepted.iter().map(|vote| {
                    format!("{} for slot {} in {}", names.payload_name(vote.digest), vote.slot, vote.ballot)
                }),
            ),
            Self::Refused { ballot, promised } => refused(*ballot, *promised),
            Self::Accept { vote, body: Some(_) } => voted("ACCEPT", vote)
                .because("a majority has promised its ballot, and reported no value for this slot"),
            Self::Accept { vote, .. } if vote.digest.is_none() => voted("ACCEPT", vote)
                .because("the promises leave no payload for this slot, and the log must have no gap"),
            Self::Accept { vote, body: None } => voted("ACCEPT", vote)
                .because("this value may be chosen already: among the promises, it has the highest ballot"),
            Self::Accepted(vote) => voted("ACCEPTED", vote).because("it has promised no higher ballot"),
            Self::Heartbeat { ballot } => of_ballot("HEARTBEAT", *ballot),
            Self::Following { ballot } => of_ballot("FOLLOWING", *ballot),
            Self::Commit { ballot, through } => {
                Words::new("COMMIT", format!("ballot {ballot}, slot {through}"))
                    .because("a majority, itself included, has accepted in this ballot")
            }
            Self::Chosen { slot, digest } => chosen(*slot, *digest, names),
            Self::AskBody { digest } => ask_payload(*digest, names),
            Self::Body(body) => payload(body, names),
            Self::Attestation(it) => attestation(it),
            Self::Certified(it) => certificate(it),
            Self::Standing(it) => sync_status(it.executed, it.certified),
        }
    }
}

impl Written for paxos::Record {
    fn fact(&self, names: &mut Names) -> Option<Fact> {
        match self {
            Self::Promised(ballot) => fact("promised", format!("ballot {ballot}")),
            Self::Accepted(vote) => fact(
                format!("slot {}", vote.slot),
                format!("accepted {} in ballot {}", names.payload_name(vote.digest), vote.ballot),
            ),
            Self::Body { .. } | Self::Stable(_) => None,
        }
    }
}

impl DescribedMessage for fast_paxos::Message {
    fn words(&self, names: &mut Names) -> Words {
        let mut voted = |name, vote: &fast_paxos::messages::Vote| {
            Words::new(
                name,
                format!("{}, slot {}, {}", vote.round, vote.slot, names.payload_name(vote.digest)),
            )
        };
        match self {
            Self::Probe { ballot } => probe(*ballot),
            Self::Willing { ballot } => willing(*ballot),
            Self::Prepare { ballot, .. } => prepare(*ballot),
            Self::Promise(it) => promise(
                it.ballot,
                it.accepted.iter().map(|vote| {
                    format!("{} for slot {} in {}", names.payload_name(vote.digest), vote.slot, vote.round)
                }),
            ),
            Self::Refused { ballot, promised } => refused(*ballot, *promised),
            Self::Any { ballot, from } | Self::AnyUncoordinated { ballot, from } => {
                Words::new("ANY", format!("ballot {ballot}, from slot {from} on"))
                    .because("a majority reported no vote for these slots, so any value is safe")
            }
            Self::Propose { slot, body } => {
                let payload = names.payload_name(body.as_ref().map(|body| body.digest()));
                Words::new("PROPOSE", format!("slot {slot}, {payload}"))
                    .because("in a fast round every member may propose, for a slot that seems free")
            }
            Self::Accept { vote, .. } => voted("ACCEPT", vote)
                .because("a classic round has one value: the leader's pick from the votes that it knows"),
            Self::Voted(vote) if vote.round.is_classic => voted("VOTED", vote)
                .because("a classic round has one value, which follows from the votes before it"),
            Self::Voted(vote) => {
                voted("VOTED", vote).because("this is the first value that it got for the slot")
            }
            Self::Heartbeat { ballot } => of_ballot("HEARTBEAT", *ballot),
            Self::Following { ballot } => of_ballot("FOLLOWING", *ballot),
            Self::Chosen { slot, digest } => chosen(*slot, *digest, names),
            Self::AskBody { digest } => ask_payload(*digest, names),
            Self::Body(body) => payload(body, names),
            Self::Attestation(it) => attestation(it),
            Self::Certified(it) => certificate(it),
            Self::Standing(it) => sync_status(it.executed, it.certified),
        }
    }
}

impl Written for fast_paxos::Record {
    fn fact(&self, names: &mut Names) -> Option<Fact> {
        match self {
            Self::Promised(ballot) => fact("promised", format!("ballot {ballot}")),
            Self::Voted(vote) => fact(
                format!("slot {}", vote.slot),
                format!("voted for {} in {}", names.payload_name(vote.digest), vote.round),
            ),
            Self::Body { .. } | Self::Stable(_) => None,
        }
    }
}
