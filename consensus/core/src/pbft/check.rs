//! Stateless validation of PBFT messages. The checks run outside the consensus thread, in this order:
//! membership, cheap bounds, signatures, meaning (PBFT-17).

use synod_types::{Slot, codec, mutant};

use super::messages::{Choice, Decision, Message, NEW_VIEW_TAG, NewView, Phase, Prepared, ViewChange, Vote};
use crate::committee::fault::{check_digest, check_sender_is_author};
use crate::committee::{Committee, Config, Fault, MemberIndex, Payload};
use crate::views::messages::{Carried as _, Phase as _};
use crate::views::plan::plan;

/// True if the message may be useful to this member and is worth verifying. Votes and decisions are skipped
/// if their log slot is too old or too far ahead. All other messages pass.
pub(super) fn is_worth_verifying(config: &Config, message: &Message) -> bool {
    let slot = match message {
        Message::PrePrepare { vote, .. } | Message::Prepare(vote) | Message::Commit(vote) => vote.choice.slot,
        Message::Decided(decision) => decision.choice.slot,
        Message::Attestation(_)
        | Message::ViewChange(_)
        | Message::NewView(_)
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
    let committee = &config.committee;
    match message {
        Message::PrePrepare { vote, body } => check_pre_prepare(config, from, vote, body.as_ref()),
        Message::Prepare(vote) => {
            let is_primary = vote.choice.view.primary(committee) == vote.member;
            // A signature of another phase would make the prepared certificate invalid, and a PREPARE from
            // the primary would count the primary twice.
            if vote.phase != Phase::Prepare || (is_primary && !mutant!("pbft-3-primary-prepares")) {
                return Err(wrong_role_fault());
            }
            check_vote(config, from, vote)
        }
        // A signed PREPARE must not count as a COMMIT: the resulting commit certificate would convince no
        // other member.
        Message::Commit(vote) if vote.phase != Phase::Commit => Err(wrong_role_fault()),
        Message::Commit(vote) => check_vote(config, from, vote),
        Message::ViewChange(change) => {
            check_sender_is_author(from, change.member)?;
            check_view_change(config, change)
        }
        Message::NewView(new_view) => check_new_view(config, new_view),
        Message::Decided(decision) => check_decision(committee, decision),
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

fn check_vote(config: &Config, from: MemberIndex, vote: &Vote) -> Result<(), Fault> {
    check_sender_is_author(from, vote.member)?;
    if mutant!("pbft-16-trust-links") {
        return Ok(());
    }
    // The connection identifies the sender, but votes are forwarded in certificates. One invalid signature
    // would make the other members reject this member's VIEW-CHANGE.
    check_signature(config, vote)
}

fn check_signature(config: &Config, vote: &Vote) -> Result<(), Fault> {
    config.horizon.check_once("vote", vote, || {
        vote.is_signed(&config.committee).ok_or(Fault::BadSignature(vote.member))
    })
}

fn check_pre_prepare(
    config: &Config,
    from: MemberIndex,
    vote: &Vote,
    body: Option<&Payload>,
) -> Result<(), Fault> {
    // Without this check, any member could propose, and split the backups' votes under an honest primary.
    if vote.phase != Phase::PrePrepare || vote.choice.view.primary(&config.committee) != vote.member {
        return Err(wrong_role_fault());
    }
    check_digest(vote.choice.digest, body)?;
    check_vote(config, from, vote)
}

/// Checks that a commit certificate has a quorum of COMMIT signatures for one proposal.
fn check_decision(committee: &Committee, decision: &Decision) -> Result<(), Fault> {
    let content = codec::encode(&decision.choice);
    let verify = |phase: Phase| decision.commits.verify(committee, phase.tag(), &content, committee.quorum());
    if mutant!("pbft-3-prepares-decide") && verify(Phase::Prepare).is_ok() {
        return Ok(());
    }
    Ok(verify(Phase::Commit)?)
}

/// Checks a prepared certificate: the primary's pre-prepare, and enough prepares from backups to complete a
/// quorum (PBFT-3, PBFT-7).
fn check_prepared(config: &Config, prepared: &Prepared) -> Result<(), Fault> {
    let committee = &config.committee;
    let Prepared { pre_prepare, prepares } = prepared;
    let primary = pre_prepare.choice.view.primary(committee);
    if pre_prepare.phase != Phase::PrePrepare || pre_prepare.member != primary {
        return Err(Fault::malformed("view change", "a pre-prepare is not from the primary of its view"));
    }
    // Counting the primary twice would leave the certificate one member short of a quorum, so two values
    // could be prepared in one view.
    if prepares.has(primary) && !mutant!("pbft-3-primary-prepares") {
        return Err(Fault::malformed(
            "view change",
            "a prepared certificate contains a prepare from the primary",
        ));
    }
    config.horizon.check_once("prepared", prepared, || {
        check_signature(config, pre_prepare)?;
        let content = codec::encode(&pre_prepare.choice);
        Ok(prepares.verify(committee, Phase::Prepare.tag(), &content, committee.quorum() - 1)?)
    })
}

fn check_view_change(config: &Config, change: &ViewChange) -> Result<(), Fault> {
    let committee = &config.committee;
    let content = &change.content;
    if !committee.has(change.member) {
        return Err(Fault::NotAMember);
    }
    let stable = content.stable_slot();
    let window = config.limits.window;
    if content.view.0 == 0 || content.prepared.len() as u64 > window {
        return Err(Fault::malformed("view change", "its view or its length is out of bounds"));
    }
    let mut last = stable;
    for prepared in &content.prepared {
        let Choice { view, slot, .. } = prepared.choice();
        // The plan takes each slot's certificate of the highest earlier view, and fills the gaps below the
        // last slot. A certificate outside these bounds could distort or inflate that plan.
        if slot <= last || slot.0 > stable.0.saturating_add(window) || view >= content.view {
            return Err(Fault::malformed("view change", "a certificate's slot or view is out of place"));
        }
        last = slot;
    }
    // A VIEW-CHANGE can hold hundreds of signatures, and is retransmitted several times a second. Verifying
    // each copy can take longer than the pause between copies, so that the view change would never finish.
    config.horizon.check_once("view change", change, || {
        if !change.is_signed(committee) {
            return Err(Fault::BadSignature(change.member));
        }
        // A forged checkpoint would make the new view skip slots that are not final.
        if let Some(certificate) = &content.stable {
            certificate.verify(committee)?;
        }
        if mutant!("pbft-7-unchecked") {
            return Ok(());
        }
        // With a forged certificate of a high view, one Byzantine member could replace a decided value.
        content.prepared.iter().try_for_each(|prepared| check_prepared(config, prepared))
    })
}

/// Checks that a NEW-VIEW contains a quorum of valid view changes (the paper's V), and exactly the
/// pre-prepares that follow from them (the paper's O) (PBFT-8).
fn check_new_view(config: &Config, new_view: &NewView) -> Result<(), Fault> {
    let committee = &config.committee;
    let view = new_view.view;
    let primary = view.primary(committee);
    let changes = &new_view.view_changes;
    // With less than a quorum, a Byzantine primary could leave out every member that has prepared a decided
    // value.
    if changes.len() < committee.quorum() || changes.len() > committee.len() {
        return Err(Fault::malformed("new view", "it has no quorum of view changes"));
    }
    // A repeated member would fake the quorum, and a VIEW-CHANGE for an earlier view omits what its sender
    // has prepared since.
    if changes.array_windows().any(|[previous, next]| previous.member >= next.member)
        || changes.iter().any(|change| change.view() != view)
    {
        return Err(Fault::malformed(
            "new view",
            "its view changes are not from distinct members, or are for another view",
        ));
    }
    // Any member may forward a NEW-VIEW, so without the signature any member could also start the view with a
    // quorum of its own choice.
    if !committee.verify(primary, NEW_VIEW_TAG, &new_view.signed_content(), &new_view.signature) {
        return Err(Fault::BadSignature(primary));
    }
    // Only valid view changes bound the size of the plan.
    changes.iter().try_for_each(|change| check_view_change(config, change))?;
    let planned = plan(changes);
    let is_planned = planned.choices(view).eq(new_view.pre_prepares.iter().map(|vote| vote.choice));
    // Without this check, a Byzantine primary could attach valid VIEW-CHANGEs and still propose another value
    // for a decided slot.
    if !is_planned && !mutant!("pbft-8-verify-o-off") {
        return Err(Fault::malformed("new view", "its proposals do not follow from its view changes"));
    }
    for vote in &new_view.pre_prepares {
        if vote.phase != Phase::PrePrepare || vote.member != primary || vote.choice.slot == Slot(0) {
            return Err(Fault::malformed(
                "new view",
                "a proposal is not a valid pre-prepare from the primary",
            ));
        }
        check_signature(config, vote)?;
    }
    Ok(())
}
