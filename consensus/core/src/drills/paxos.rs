//! Drills for Multi-Paxos: fixed scenarios that detect mutants (deliberate bugs) which random simulations
//! rarely expose. Each drill returns true if its rule holds.

use synod_types::{Epoch, Position, Slot};

use crate::committee::stage::body;
use crate::committee::{History, Outcome};
use crate::paxos::Limits;
use crate::paxos::messages::{Message, Promise, Vote};
use crate::paxos::stage::{Stage, ballot, vote};
use crate::protocol::Input;

/// Returns the leader of a committee of three, elected after one acceptor reported the `accepted` votes.
fn leader_with_reported_votes(accepted: Vec<Vote>) -> Stage {
    let mut stage = Stage::new(0);
    stage.receive(1, Message::Heartbeat { ballot: ballot(5, 1) });
    stage.elect_as_leader(&[(1, accepted)]);
    stage
}

/// Checks that a member does not reuse a ballot after a restart (MPX-1).
pub fn a_ballot_is_not_reused_after_a_restart() -> bool {
    let mut stage = Stage::new(0);
    stage.run_pre_vote([1].into_iter());
    let first = stage.last_prepare_ballot();
    stage.restart(History::default());
    stage.take_sent();
    stage.run_pre_vote([1].into_iter());
    first.is_some() && stage.last_prepare_ballot() > first
}

/// Checks that if a member learns of a chosen slot before it receives the proposal, it delivers the slot when
/// the proposal brings the payload (MPX-8).
pub fn a_chosen_slot_is_delivered_when_its_late_proposal_arrives() -> bool {
    let mut stage = Stage::new(1);
    let payload = body("one");
    stage.receive(2, Message::Chosen { slot: Slot(1), digest: Some(payload.digest()) });
    let is_early = !stage.appended.is_empty();
    stage.receive(0, Message::Accept { vote: vote(1, 0, 1, &payload), body: Some(payload) });
    !is_early && stage.appended.len() == 1
}

/// Checks that accepting a proposal raises the promised ballot, so that lower ballots are rejected (MPX-2).
pub fn accepting_a_proposal_raises_the_promised_ballot() -> bool {
    let mut stage = Stage::new(1);
    let payload = body("one");
    stage.receive(2, Message::Accept { vote: vote(2, 2, 1, &payload), body: Some(payload.clone()) });
    stage.take_sent();
    let lower = vote(1, 0, 1, &body("two"));
    stage.receive(0, Message::Accept { vote: lower, body: Some(body("two")) });
    !stage.has_sent(|message| *message == Message::Accepted(lower))
}

/// Checks that a promise reports all accepted values, even if it needs several parts (MPX-3).
pub fn a_promise_reports_all_accepted_values() -> bool {
    let mut stage = Stage::new(1);
    let payload = body("one");
    for slot in 1..=5 {
        stage.receive(0, Message::Accept { vote: vote(1, 0, slot, &payload), body: Some(payload.clone()) });
    }
    stage.receive(2, Message::Prepare { ballot: ballot(2, 2), from: Slot(1) });
    let promised = stage.take_sent().into_iter().map(|message| match message {
        Message::Promise(promise) => promise.accepted.len(),
        _ => 0,
    });
    promised.sum::<usize>() == 5
}

/// Checks that a phase 1 promise includes a finality certificate in place of the log slots that its sender
/// has pruned (MPX-4).
pub fn a_promise_includes_a_certificate_for_pruned_slots() -> bool {
    let mut stage = Stage::new(1);
    let payload = body("one");
    for slot in 1..=3 {
        stage.receive(0, Message::Accept { vote: vote(1, 0, slot, &payload), body: Some(payload.clone()) });
    }
    stage.receive(0, Message::Certified(stage.certificate(2)));
    stage.receive(2, Message::Prepare { ballot: ballot(2, 2), from: Slot(1) });
    let has_certificate = |message: &Message| matches!(message, Message::Promise(Promise { trimmed: Some(known), .. }) if known.slot() == Slot(2));
    stage.has_sent(has_certificate)
}

/// Checks that a new leader proposes the reported value with the highest ballot (MPX-5).
pub fn a_new_leader_proposes_the_value_of_the_highest_ballot() -> bool {
    let mut stage = Stage::with(5, 0, Limits::default());
    stage.receive(1, Message::Heartbeat { ballot: ballot(5, 1) });
    let old = vote(1, 1, 1, &body("old"));
    let new = vote(2, 2, 1, &body("new"));
    let ours = stage.elect_as_leader(&[(1, vec![old]), (2, vec![new])]);
    let expected = Vote { ballot: ours, ..new };
    stage.has_sent(|message| matches!(message, Message::Accept { vote, .. } if *vote == expected))
}

/// Checks that a new leader fills gaps between the reported slots with no-ops (MPX-5).
pub fn a_new_leader_fills_gaps_with_no_ops() -> bool {
    let stage = leader_with_reported_votes(vec![vote(1, 1, 2, &body("two"))]);
    let is_noop = |message: &Message| matches!(message, Message::Accept { vote, .. } if vote.slot == Slot(1) && vote.digest.is_none());
    stage.has_sent(is_noop)
}

/// Checks that a new leader starts again with a higher ballot if it cannot obtain a transaction batch that an
/// acceptor reported in phase 1 (MPX-5).
pub fn a_leader_retries_phase_1_if_a_reported_payload_is_unavailable() -> bool {
    let mut stage = leader_with_reported_votes(vec![vote(1, 1, 1, &body("lost"))]);
    let Some(first) = stage.last_prepare_ballot() else { return false };
    for _ in 0..4 {
        stage.advance_ms(300);
        stage.receive(2, Message::Following { ballot: first });
    }
    stage.last_prepare_ballot() > Some(first)
}

/// MPX-6: two of five members vote in the new ballot, and two others in an older one. Votes of different
/// ballots do not add up to a quorum.
pub fn votes_of_different_ballots_do_not_form_one_quorum() -> bool {
    let mut stage = Stage::with(5, 0, Limits::default());
    let payload = body("one");
    let old = vote(1, 1, 1, &payload);
    stage.receive(1, Message::Heartbeat { ballot: ballot(5, 1) });
    let ours = stage.elect_as_leader(&[(1, vec![old]), (2, Vec::new())]);
    stage.receive(1, Message::Body(payload));
    stage.receive(1, Message::Accepted(Vote { ballot: ours, ..old }));
    stage.receive(2, Message::Accepted(old));
    stage.receive(3, Message::Accepted(old));
    stage.appended.is_empty()
}

/// Checks that a value reported in phase 1 is not delivered before a quorum accepts it in the new ballot
/// (MPX-6).
pub fn a_recovered_value_is_not_delivered_before_a_quorum_accepts_it() -> bool {
    let payload = body("one");
    let mut stage = leader_with_reported_votes(vec![vote(1, 1, 1, &payload)]);
    stage.receive(1, Message::Body(payload));
    stage.appended.is_empty()
}

/// Checks that a commit index applies only to values accepted in the same ballot (MPX-7).
pub fn a_commit_index_applies_only_to_values_of_its_ballot() -> bool {
    let mut stage = Stage::new(1);
    let payload = body("old");
    stage.receive(0, Message::Accept { vote: vote(1, 0, 1, &payload), body: Some(payload) });
    stage.receive(2, Message::Commit { ballot: ballot(2, 2), through: Slot(1) });
    stage.appended.is_empty()
}

/// Checks that log slots decided after the last block of a committee epoch are not passed to the ledger
/// (MPX-10).
pub fn slots_after_an_epochs_last_block_are_not_delivered() -> bool {
    let mut stage = Stage::new(1);
    stage.receive(0, Message::Chosen { slot: Slot(1), digest: None });
    let position = Position { epoch: Epoch(0), slot: Slot(1) };
    stage.step(Input::Done(Outcome::Ended { position }));
    stage.receive(0, Message::Chosen { slot: Slot(2), digest: None });
    stage.appended.len() == 1
}

/// Checks that a member that receives no messages never starts phase 1, and so cannot depose the leader
/// (MPX-12).
pub fn a_member_that_receives_nothing_never_starts_phase_1() -> bool {
    let mut stage = Stage::new(2);
    stage.advance_ms(30_000);
    stage.last_prepare_ballot().is_none()
}

/// Checks that a leader steps down when it loses its followers (MPX-12).
pub fn a_leader_without_followers_steps_down() -> bool {
    let mut stage = leader_with_reported_votes(Vec::new());
    stage.advance_ms(3_000);
    !stage.replica.protocol().is_leading()
}
