//! Stateless validation of BPCon messages.
//!
//! The checks run outside the consensus thread, in this order: membership, cheap bounds, signatures, meaning
//! (PBFT-17). The same proof or promise can arrive from several members and again inside a NEW-BALLOT, but is
//! verified only once.

use synod_types::{codec, mutant};

use super::messages::{CarriedOver, Choice, Decision, Message, NewBallot, Phase, Promise, Proof, Vote};
use crate::committee::fault::{check_digest, check_sender_is_author};
use crate::committee::{Committee, Config, Fault, MemberIndex, Signer};
use crate::views::messages::{Carried as _, Phase as _};
use crate::views::plan::plan;

/// True if the message may be useful to this member and is worth verifying. Only the primary needs ECHO
/// votes. Votes, proofs and decisions are skipped if their log slot is too old or too far ahead. All other
/// messages pass.
pub(super) fn is_worth_verifying(config: &Config, message: &Message) -> bool {
    let leads = |choice: Choice| {
        let me = config.signer.as_ref().map(Signer::index);
        me == Some(choice.view.primary(&config.committee))
    };
    let slot = match message {
        Message::Echo(vote) if !leads(vote.choice) => return false,
        Message::PrePrepare { vote, .. } | Message::Echo(vote) | Message::Accepted(vote) => vote.choice.slot,
        Message::Prepare(proof) => proof.choice().slot,
        Message::Committed(decision) => decision.choice.slot,
        Message::Attestation(_)
        | Message::Promise(_)
        | Message::NewBallot(_)
        | Message::AskBody { .. }
        | Message::Body(_)
        | Message::Certified(_)
        | Message::Standing(_)
        | Message::Complaint(_) => return true,
    };
    config.horizon.contains_slot(slot)
}

/// Validates a message received from member `from`.
pub(super) fn check(config: &Config, from: MemberIndex, message: &Message) -> Result<(), Fault> {
    match message {
        Message::PrePrepare { vote, body } => {
            check_sender_is_author(from, vote.member)?;
            check_digest(vote.choice.digest, body.as_ref())?;
            check_pre_prepare(config, vote)
        }
        Message::Echo(vote) => check_vote(config, from, vote, Phase::Echo),
        Message::Accepted(vote) => check_vote(config, from, vote, Phase::Accept),
        Message::Prepare(_) if mutant!("bpx-2-unproven") => Ok(()),
        Message::Prepare(proof) => check_proof(config, proof),
        Message::Committed(decision) => check_decision(&config.committee, decision),
        Message::Promise(promise) => {
            check_sender_is_author(from, promise.member)?;
            check_promise(config, promise)
        }
        Message::NewBallot(new_ballot) => check_new_ballot(config, new_ballot),
        Message::AskBody { .. }
        | Message::Body(_)
        | Message::Attestation(_)
        | Message::Certified(_)
        | Message::Standing(_)
        | Message::Complaint(_) => Ok(()),
    }
}

fn wrong_role_fault() -> Fault {
    Fault::AgainstTheRules("sent a vote that does not match its role or the message's phase".to_owned())
}

fn check_vote(config: &Config, from: MemberIndex, vote: &Vote, phase: Phase) -> Result<(), Fault> {
    check_sender_is_author(from, vote.member)?;
    if vote.phase == phase { check_signature(config, vote) } else { Err(wrong_role_fault()) }
}

fn check_signature(config: &Config, vote: &Vote) -> Result<(), Fault> {
    config.horizon.check_once("vote", vote, || {
        vote.is_signed(&config.committee).ok_or(Fault::BadSignature(vote.member))
    })
}

/// Checks that the primary of the ballot signed a proposal. Any member may forward it.
fn check_pre_prepare(config: &Config, vote: &Vote) -> Result<(), Fault> {
    let is_primary = vote.choice.view.primary(&config.committee) == vote.member;
    if vote.phase == Phase::PrePrepare && is_primary {
        check_signature(config, vote)
    } else {
        Err(wrong_role_fault())
    }
}

/// Checks the primary's signature on a proposal, and that a quorum echoed exactly that proposal (BPX-2).
fn check_proof(config: &Config, proof: &Proof) -> Result<(), Fault> {
    let committee = &config.committee;
    config.horizon.check_once("proof", proof, || {
        check_pre_prepare(config, &proof.pre_prepare)?;
        let content = codec::encode(&proof.choice());
        Ok(proof.echoes.verify(committee, Phase::Echo.tag(), &content, committee.quorum())?)
    })
}

/// Checks that a commit certificate has ACCEPTED signatures from a quorum (BPX-3).
fn check_decision(committee: &Committee, decision: &Decision) -> Result<(), Fault> {
    let content = codec::encode(&decision.choice);
    let needed = if mutant!("bpx-3-few") { committee.faults() + 1 } else { committee.quorum() };
    let verify = |phase: Phase| decision.commits.verify(committee, phase.tag(), &content, needed);
    if mutant!("bpx-3-echoes-decide") && verify(Phase::Echo).is_ok() {
        return Ok(());
    }
    Ok(verify(Phase::Accept)?)
}

fn check_promise(config: &Config, promise: &Promise) -> Result<(), Fault> {
    let committee = &config.committee;
    let content = &promise.content;
    if !committee.has(promise.member) {
        return Err(Fault::NotAMember);
    }
    let accepted = content.accepted.iter().map(Proof::choice);
    let echoed = content.echoed.iter().map(|vote| vote.choice);
    let window = config.limits.window;
    if content.view.0 == 0
        || !are_sorted_and_in_window(accepted, content, window)
        || !are_sorted_and_in_window(echoed, content, window)
    {
        return Err(Fault::malformed("promise", "its ballot, or what it carries over, is out of place"));
    }
    config.horizon.check_once("promise", promise, || {
        if !promise.is_signed(committee) && !mutant!("bpx-4-unsigned") {
            return Err(Fault::BadSignature(promise.member));
        }
        if let Some(certificate) = &content.stable {
            certificate.verify(committee)?;
        }
        if mutant!("bpx-5-unchecked") {
            return Ok(());
        }
        // With a forged proof of a high ballot, one Byzantine member could displace a decided value (BPX-5).
        content.accepted.iter().try_for_each(|proof| check_proof(config, proof))?;
        content.echoed.iter().try_for_each(|vote| check_pre_prepare(config, vote))
    })
}

/// True if the proposals listed in a PROMISE are from lower ballots, have strictly increasing slots, and are
/// at most `window` slots past the PROMISE's finality certificate. A valid list therefore has at most
/// `window` entries.
fn are_sorted_and_in_window(
    choices: impl Iterator<Item = Choice>,
    content: &CarriedOver,
    window: u64,
) -> bool {
    let low = content.stable_slot();
    let mut last = low;
    for Choice { view: ballot, slot, .. } in choices {
        if slot <= last || slot.0 > low.0.saturating_add(window) || ballot >= content.view {
            return false;
        }
        last = slot;
    }
    true
}

/// Checks that a NEW-BALLOT has a quorum of valid promises, and exactly the proposals that follow from them
/// (BPX-4).
fn check_new_ballot(config: &Config, new_ballot: &NewBallot) -> Result<(), Fault> {
    let NewBallot { view: ballot, view_changes: promises, pre_prepares, signature } = new_ballot;
    let committee = &config.committee;
    let primary = ballot.primary(&config.committee);
    if promises.len() < committee.quorum() || promises.len() > committee.len() {
        return Err(Fault::malformed("NEW-BALLOT", "it has no quorum of promises"));
    }
    // Otherwise a Byzantine primary could fill the quorum with copies of one promise, or with old promises
    // that predate a decision.
    if promises.array_windows().any(|[previous, next]| previous.member >= next.member)
        || promises.iter().any(|promise| promise.view() != *ballot)
    {
        return Err(Fault::malformed(
            "NEW-BALLOT",
            "its promises are not from distinct members, or are for another ballot",
        ));
    }
    if !committee.verify(primary, CarriedOver::NEW_VIEW_TAG, &new_ballot.signed_content(), signature) {
        return Err(Fault::BadSignature(primary));
    }
    // Only valid promises bound the size of the plan.
    promises.iter().try_for_each(|promise| check_promise(config, promise))?;
    // The receiver repeats the primary's computation, so a Byzantine primary cannot drop a decided value.
    let is_planned = plan(promises).choices(*ballot).eq(pre_prepares.iter().map(|vote| vote.choice));
    if !is_planned && !mutant!("bpx-4-not-forced") {
        return Err(Fault::malformed("NEW-BALLOT", "its proposals do not follow from its promises"));
    }
    pre_prepares.iter().try_for_each(|vote| check_pre_prepare(config, vote))
}
