//! Describes the messages and journal records of PBFT and BPCon in readable text. A PBFT view corresponds to
//! a BPCon ballot.

use synod_consensus_core::views::messages::{Carried, Choice, Decision, NewView, View, ViewChange};
use synod_consensus_core::{bpcon, pbft};

use super::{
    DescribedMessage, Fact, Names, Words, Written, ask_payload, attestation, certificate, fact, payload,
    signers, sync_status, truncated_list,
};

fn choice(round: &str, choice: Choice, names: &mut Names) -> String {
    format!("{round} {}, slot {}, {}", choice.view, choice.slot, names.payload_name(choice.digest))
}

fn describe_choices(choices: impl Iterator<Item = Choice>, names: &mut Names) -> String {
    truncated_list(
        choices.map(|choice| format!("{} for slot {}", names.payload_name(choice.digest), choice.slot)),
    )
}

fn describe_view_change<C: Carried>(
    round: &str,
    verb: &str,
    change: &ViewChange<C>,
    names: &mut Names,
) -> String {
    format!("{round} {}, {verb} {}", change.view(), describe_choices(change.content.proven(), names))
}

fn describe_new_view<P, C>(round: &str, begun: &NewView<P, C>, names: &mut Names) -> String {
    let proposed = describe_choices(begun.pre_prepares.iter().map(|vote| vote.choice), names);
    format!("{round} {}, proposes {proposed}", begun.view)
}

fn decision(round: &str, decision: &Decision, names: &mut Names) -> String {
    format!("{}, signed by {}", choice(round, decision.choice, names), signers(&decision.commits))
}

fn complaint(round: &str, view: View) -> Words {
    Words::new("COMPLAINT", format!("{round} {view}"))
        .because("it no longer expects progress under this primary; a complaint binds nobody")
}

fn voted(verb: &str, round: &str, choice: Choice, names: &mut Names) -> Option<Fact> {
    let payload = names.payload_name(choice.digest);
    fact(format!("{verb} for slot {}", choice.slot), format!("{payload} in {round} {}", choice.view))
}

impl DescribedMessage for pbft::Message {
    fn words(&self, names: &mut Names) -> Words {
        match self {
            Self::PrePrepare { vote, .. } => Words::new("PRE-PREPARE", choice("view", vote.choice, names))
                .because("it is the primary of this view"),
            Self::Prepare(vote) => Words::new("PREPARE", choice("view", vote.choice, names))
                .because("it has accepted no other payload for this view and slot"),
            Self::Commit(vote) => Words::new("COMMIT", choice("view", vote.choice, names))
                .because("a quorum stands for this payload: unless too many lie, no other can be prepared"),
            Self::ViewChange(it) => {
                Words::new("VIEW-CHANGE", describe_view_change("view", "prepared", it, names))
                    .because("a quorum wants a new view; it votes in the old one no more")
            }
            Self::NewView(it) => Words::new("NEW-VIEW", describe_new_view("view", it, names))
                .because("it has a quorum's VIEW-CHANGEs, and must propose again what they have prepared"),
            Self::Decided(it) => Words::new("DECIDED", decision("view", it, names))
                .because("the receiver has missed this decision"),
            Self::Complaint(view) => complaint("view", *view),
            Self::AskBody { digest } => ask_payload(*digest, names),
            Self::Body(body) => payload(body, names),
            Self::Attestation(it) => attestation(it),
            Self::Certified(it) => certificate(it),
            Self::Standing(it) => sync_status(it.executed, it.certified),
        }
    }
}

impl Written for pbft::Record {
    fn fact(&self, names: &mut Names) -> Option<Fact> {
        match self {
            Self::Accepted(vote) => voted("accepted", "view", vote.choice, names),
            Self::Prepared(proof) => voted("prepared", "view", proof.choice(), names),
            Self::ViewChange(change) => fact("view", format!("{}, not yet begun", change.view())),
            Self::NewView(begun) => fact("view", begun.view.to_string()),
            Self::Body { .. } | Self::Stable(_) => None,
        }
    }
}

impl DescribedMessage for bpcon::Message {
    fn words(&self, names: &mut Names) -> Words {
        match self {
            Self::PrePrepare { vote, .. } => Words::new("PRE-PREPARE", choice("ballot", vote.choice, names))
                .because("it is the primary of this ballot"),
            Self::Echo(vote) => Words::new("ECHO", choice("ballot", vote.choice, names))
                .because("this is the first proposal that it got for this ballot and slot"),
            Self::Prepare(proof) => {
                let choice = choice("ballot", proof.choice(), names);
                let echoes = signers(&proof.echoes);
                Words::new("PREPARE", format!("{choice}, echoed by {echoes}"))
                    .because("a quorum's echoes prove that no other payload can get a quorum")
            }
            Self::Accepted(vote) => Words::new("ACCEPTED", choice("ballot", vote.choice, names))
                .because("it has checked the proof, and promised no higher ballot"),
            Self::Committed(it) => Words::new("COMMITTED", decision("ballot", it, names))
                .because("a quorum has accepted, and their signatures prove it"),
            Self::Promise(it) => Words::new("PROMISE", describe_view_change("ballot", "accepted", it, names))
                .because("it gives up the old ballot, and votes in it no more"),
            Self::NewBallot(it) => Words::new("NEW-BALLOT", describe_new_view("ballot", it, names))
                .because("it has a quorum's promises, and must propose again what they have accepted"),
            Self::Complaint(ballot) => complaint("ballot", *ballot),
            Self::AskBody { digest } => ask_payload(*digest, names),
            Self::Body(body) => payload(body, names),
            Self::Attestation(it) => attestation(it),
            Self::Certified(it) => certificate(it),
            Self::Standing(it) => sync_status(it.executed, it.certified),
        }
    }
}

impl Written for bpcon::Record {
    fn fact(&self, names: &mut Names) -> Option<Fact> {
        match self {
            Self::Echoed(vote) => voted("echoed", "ballot", vote.choice, names),
            Self::Accepted(proof) => voted("accepted", "ballot", proof.choice(), names),
            Self::Promised(promise) => fact("ballot", format!("{}, not yet begun", promise.view())),
            Self::NewBallot(begun) => fact("ballot", begun.view.to_string()),
            Self::Body { .. } | Self::Stable(_) => None,
        }
    }
}
