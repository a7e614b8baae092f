//! Builds and verifies evidence of Byzantine behaviour in view-based protocols. Each of these pairs of signed
//! statements proves that their signer is faulty:
//!
//! - two votes for different digests in the same phase, view and slot;
//! - two different VIEW-CHANGEs, or two different NEW-VIEWs, for the same view;
//! - a vote in the last phase, and a VIEW-CHANGE for a later view that omits the proof behind that vote.
//!   Either the member voted after it had left the view (PBFT-6), or it withheld the proof (PBFT-7);
//! - attestations of two different blocks for the same position.

use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_types::codec;

use super::messages::{Carried, Choice, NewView, Phase, View, ViewChange, Vote};
use crate::committee::{Committee, Evidence, SignedStatement};

/// The maximum size of a signed statement in evidence, in bytes.
pub const STATEMENT_LIMIT: usize = 4 * 1024 * 1024;

impl<P: Phase> From<&Vote<P>> for SignedStatement {
    fn from(vote: &Vote<P>) -> Self {
        let content = codec::encode(&vote.choice).into();
        Self { tag: vote.phase.tag().into(), content, signature: vote.signature }
    }
}

impl<C: Carried> From<&ViewChange<C>> for SignedStatement {
    fn from(change: &ViewChange<C>) -> Self {
        let content = codec::encode(&change.content).into();
        Self { tag: C::VIEW_CHANGE_TAG.into(), content, signature: change.signature }
    }
}

impl<P: Phase, C: Carried> From<&NewView<P, C>> for SignedStatement {
    fn from(new_view: &NewView<P, C>) -> Self {
        let content = new_view.signed_content().into();
        Self { tag: C::NEW_VIEW_TAG.into(), content, signature: new_view.signature }
    }
}

/// Whether two votes contradict each other.
pub fn is_double<P: Phase>(first: &Vote<P>, second: &Vote<P>) -> bool {
    let is_same_phase = (first.member, first.phase) == (second.member, second.phase);
    is_same_phase && are_conflicting(first.choice, second.choice)
}

fn are_conflicting(first: Choice, second: Choice) -> bool {
    (first.view, first.slot) == (second.view, second.slot) && first.digest != second.digest
}

/// True if a member's VIEW-CHANGE omits a proposal for which that member had cast its final vote (COMMIT or
/// ACCEPTED). Such an omission proves that the member is faulty.
pub fn is_forgotten<P: Phase, C: Carried>(carried: &C, vote: &Vote<P>) -> bool {
    vote.phase == P::ALL[2] && omits_vote(carried, vote.choice)
}

fn omits_vote<C: Carried>(carried: &C, voted: Choice) -> bool {
    let keeps = |choice: Choice| choice.slot == voted.slot && (choice.view > voted.view || choice == voted);
    voted.view < carried.view() && voted.slot > carried.stable_slot() && !carried.proven().any(keeps)
}

/// Builds evidence from two conflicting votes.
pub fn of_votes<P: Phase>(first: &Vote<P>, second: &Vote<P>) -> Evidence {
    Evidence { member: first.member, first: first.into(), second: second.into() }
}

/// Builds evidence from two different VIEW-CHANGEs for the same view.
pub fn of_view_changes<C: Carried>(first: &ViewChange<C>, second: &ViewChange<C>) -> Evidence {
    Evidence { member: first.member, first: first.into(), second: second.into() }
}

/// Builds evidence from two different NEW-VIEWs for the same view.
pub fn of_new_views<P: Phase, C: Carried>(
    first: &NewView<P, C>,
    second: &NewView<P, C>,
    committee: &Committee,
) -> Evidence {
    let member = first.view.primary(committee);
    Evidence { member, first: first.into(), second: second.into() }
}

/// Builds evidence from a vote and a later VIEW-CHANGE that omits the proposal voted for.
pub fn of_forgotten<P: Phase, C: Carried>(change: &ViewChange<C>, vote: &Vote<P>) -> Evidence {
    Evidence { member: change.member, first: change.into(), second: vote.into() }
}

/// Describes the misbehaviour that the evidence proves, or returns `None` if the evidence is invalid.
/// Verification needs only the committee.
pub fn proves<P: Phase, C: Carried + DeserializeOwned>(
    evidence: &Evidence,
    committee: &Committee,
) -> Option<String> {
    if evidence.is_double_attestation(committee) {
        return Some("attested two blocks at one place".to_owned());
    }
    verify_double_vote::<P>(evidence, committee)
        .or_else(|| verify_double_view_change::<C>(evidence, committee))
        .or_else(|| verify_double_new_view::<C>(evidence, committee))
        .or_else(|| verify_omitted_vote::<P, C>(evidence, committee))
}

/// Decodes a statement, provided that the accused member signed it with the given domain tag.
fn decode_if_signed<T: Serialize + DeserializeOwned>(
    evidence: &Evidence,
    statement: &SignedStatement,
    tag: &'static [u8],
    committee: &Committee,
) -> Option<T> {
    let content = codec::decode::<T, STATEMENT_LIMIT>(&statement.content).ok()?;
    statement.is_by(evidence.member, tag, committee).then_some(content)
}

fn verify_double_vote<P: Phase>(evidence: &Evidence, committee: &Committee) -> Option<String> {
    P::ALL.into_iter().find_map(|phase| {
        let first: Choice = decode_if_signed(evidence, &evidence.first, phase.tag(), committee)?;
        let second: Choice = decode_if_signed(evidence, &evidence.second, phase.tag(), committee)?;
        let Choice { view, slot, .. } = first;
        are_conflicting(first, second)
            .then(|| format!("sent two {phase} votes for slot {slot} of view {view}"))
    })
}

fn verify_double_view_change<C: Carried + DeserializeOwned>(
    evidence: &Evidence,
    committee: &Committee,
) -> Option<String> {
    let first: C = decode_if_signed(evidence, &evidence.first, C::VIEW_CHANGE_TAG, committee)?;
    let second: C = decode_if_signed(evidence, &evidence.second, C::VIEW_CHANGE_TAG, committee)?;
    (first.view() == second.view() && first != second)
        .then(|| format!("carried two different things over into view {}", first.view()))
}

fn verify_double_new_view<C: Carried>(evidence: &Evidence, committee: &Committee) -> Option<String> {
    let view = |statement: &SignedStatement| {
        let view_bytes = statement.content.first_chunk::<8>()?;
        if !statement.is_by(evidence.member, C::NEW_VIEW_TAG, committee) {
            return None;
        }
        Some(View(u64::from_be_bytes(*view_bytes)))
    };
    let one = view(&evidence.first)?;
    let other = view(&evidence.second)?;
    (one == other && evidence.first.content != evidence.second.content)
        .then(|| format!("began view {one} in two ways"))
}

fn verify_omitted_vote<P: Phase, C: Carried + DeserializeOwned>(
    evidence: &Evidence,
    committee: &Committee,
) -> Option<String> {
    let phase = P::ALL[2];
    let carried: C = decode_if_signed(evidence, &evidence.first, C::VIEW_CHANGE_TAG, committee)?;
    let voted: Choice = decode_if_signed(evidence, &evidence.second, phase.tag(), committee)?;
    let Choice { view, slot, .. } = voted;
    omits_vote(&carried, voted)
        .then(|| format!("left its {phase} for slot {slot} of view {view} out of a later view change"))
}
