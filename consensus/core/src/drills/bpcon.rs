//! Drills for BPCon: fixed single-member scenarios that detect mutants (deliberate bugs) which random
//! simulations miss. Each drill returns true if its rule holds.

use crate::bpcon::messages::{Choice, Message, NewBallot, Phase, Promise, Proof};
use crate::bpcon::stage::{Stage, choice, null_choice};
use crate::bpcon::{Ballot, Limits};
use crate::committee::stage::body;
use crate::committee::{History, MemberIndex, Signatures};

/// Checks that a member echoes only one of two proposals for the same ballot and slot.
pub fn a_member_echoes_only_one_proposal_per_slot() -> bool {
    let mut stage = Stage::new(1);
    for text in ["one", "two"] {
        stage.propose(choice(0, 1, &body(text)), &body(text));
    }
    stage.sent_votes(Phase::Echo).len() == 1
}

/// Checks that a member does not echo a proposal whose payload is missing.
pub fn a_proposal_without_its_payload_is_not_echoed() -> bool {
    let mut stage = Stage::new(1);
    let vote = stage.pre_prepare(choice(0, 1, &body("one")));
    stage.receive(0, Message::PrePrepare { vote, body: None });
    stage.sent_votes(Phase::Echo).is_empty()
}

fn refuses_echoes(stage: &Stage, echoes: Signatures) -> bool {
    let proof = stage.proof(choice(0, 1, &body("one")));
    stage.is_refused(0, Message::Prepare(Proof { echoes, ..proof }))
}

/// Checks that a PREPARE with fewer echoes than a quorum is rejected.
pub fn a_prepare_without_a_quorum_of_echoes_is_rejected() -> bool {
    let stage = Stage::new(1);
    refuses_echoes(&stage, stage.signatures(Phase::Echo, choice(0, 1, &body("one")), 1))
}

/// Checks that one member's echo counts only once, even if a proof repeats it three times.
pub fn a_repeated_echo_counts_only_once() -> bool {
    let stage = Stage::new(1);
    let once = stage.signatures(Phase::Echo, choice(0, 1, &body("one")), 1);
    refuses_echoes(&stage, Signatures::from_parts(1, vec![once.parts().1[0]; 3]))
}

/// Checks that three echoes are not a quorum in a committee of six.
pub fn three_echoes_are_not_a_quorum_of_six_members() -> bool {
    let stage = Stage::with_members(6, 1, Limits::default());
    refuses_echoes(&stage, stage.signatures(Phase::Echo, choice(0, 1, &body("one")), 3))
}

/// Returns a primary whose proposal has a quorum of echoes, and has been accepted by the primary and by
/// `others`.
fn accepted_by(others: &[u8]) -> Stage {
    let mut stage = Stage::new(0);
    let payload = body("one");
    let one = choice(0, 1, &payload);
    stage.offer_payload(&payload);
    for member in [1, 2] {
        stage.receive(member, Message::Echo(stage.vote(member, Phase::Echo, one)));
    }
    for member in others {
        stage.receive(*member, Message::Accepted(stage.vote(*member, Phase::Accept, one)));
    }
    stage
}

/// Checks that two acceptances do not decide a slot in a committee of four, but three do.
pub fn f_plus_one_acceptances_do_not_decide_a_slot() -> bool {
    accepted_by(&[1]).appended.is_empty() && accepted_by(&[1, 2]).appended.len() == 1
}

/// Checks that the primary sends the commit certificate of a decided slot.
pub fn the_primary_sends_the_commit_certificate() -> bool {
    accepted_by(&[1, 2]).has_sent(|message| matches!(message, Message::Committed(_)))
}

/// Checks that a NEW-BALLOT is rejected if it proposes a no-op for a slot in which a value was accepted.
pub fn a_new_ballot_that_drops_an_accepted_value_is_rejected() -> bool {
    let stage = Stage::new(3);
    let honest = stage.new_ballot(1, &[stage.proof(choice(0, 1, &body("accepted")))]);
    let nothing = vec![stage.pre_prepare(null_choice(1, 1))];
    let promises = honest.view_changes.clone();
    let lying = NewBallot::new(&stage.committee, &stage.signers[1], Ballot(1), promises, nothing);
    !stage.is_refused(1, Message::NewBallot(honest)) && stage.is_refused(1, Message::NewBallot(lying))
}

/// Checks that if promises report two proofs for a slot, the new primary proposes the value from the higher
/// ballot.
pub fn a_new_leader_proposes_the_value_of_the_highest_ballot() -> bool {
    let mut stage = Stage::new(2);
    let old = choice(0, 1, &body("old"));
    let new = choice(1, 1, &body("new"));
    stage.receive(1, Message::Promise(stage.promise(1, 2, vec![stage.proof(old)])));
    stage.receive(3, Message::Promise(stage.promise(3, 2, vec![stage.proof(new)])));
    let forced = Choice { view: Ballot(2), ..new };
    stage.has_sent(|message| match message {
        Message::NewBallot(begun) => begun.pre_prepares.iter().all(|vote| vote.choice == forced),
        _ => false,
    })
}

/// A promise must be signed by the member that it names.
pub fn a_promise_with_the_wrong_signer_is_rejected() -> bool {
    let stage = Stage::new(1);
    let promise = stage.promise(2, 1, Vec::new());
    stage.is_refused(3, Message::Promise(Promise { member: MemberIndex(3), ..promise }))
}

/// A promise that contains a proof with too few echoes is rejected.
pub fn a_promise_with_too_few_echoes_is_rejected() -> bool {
    let stage = Stage::new(1);
    let one = choice(0, 1, &body("forged"));
    let forged = Proof { echoes: stage.signatures(Phase::Echo, one, 1), ..stage.proof(one) };
    stage.is_refused(2, Message::Promise(stage.promise(2, 1, vec![forged])))
}

/// Checks that a member's PROMISE still reports an accepted proposal after a restart in which the block log
/// lost the newest finality certificate.
pub fn votes_survive_a_restart_that_loses_the_newest_certificate() -> bool {
    let mut stage = Stage::new(1);
    stage.receive(2, Message::Certified(stage.certificate(10)));
    let far = choice(0, 20, &body("far"));
    stage.propose(far, &body("far"));
    stage.receive(0, Message::Prepare(stage.proof(far)));
    // The block log had not stored that certificate.
    stage.restart(History::default());
    for member in [2, 3] {
        stage.receive(member, Message::Promise(stage.promise(member, 2, Vec::new())));
    }
    stage.has_sent(|message| match message {
        Message::Promise(promise) => promise.content.accepted.iter().any(|proof| proof.choice() == far),
        _ => false,
    })
}

/// A member that has left a ballot does not vote before the next one begins, even if the next primary already
/// proposes.
pub fn a_member_does_not_vote_during_a_ballot_change() -> bool {
    let mut stage = Stage::new(3);
    for member in [0, 2] {
        stage.receive(member, Message::Promise(stage.promise(member, 1, Vec::new())));
    }
    stage.propose(choice(1, 1, &body("early")), &body("early"));
    stage.status_fact("ballot_active") == "false" && stage.sent_votes(Phase::Echo).is_empty()
}

/// After a restart, a member is still in the ballot that had begun.
pub fn the_current_ballot_survives_a_restart() -> bool {
    let mut stage = Stage::new(3);
    stage.receive(1, Message::NewBallot(stage.new_ballot(1, &[])));
    stage.restart(History::default());
    stage.status_fact("ballot") == "1" && stage.status_fact("ballot_active") == "true"
}

/// If a primary collects votes but withholds the commit certificate, members send their votes to everyone.
pub fn votes_are_broadcast_if_the_primary_withholds_the_certificate() -> bool {
    let mut stage = Stage::new(1);
    let one = choice(0, 1, &body("one"));
    stage.propose(one, &body("one"));
    stage.receive(0, Message::Prepare(stage.proof(one)));
    stage.advance_ms(300);
    stage.sent.iter().any(|(to, message)| to.is_none() && matches!(message, Message::Accepted(_)))
}

/// Checks that a member joins a ballot change once f + 1 members (two of four) have requested it.
pub fn a_member_joins_a_ballot_change_requested_by_f_plus_one() -> bool {
    let mut stage = Stage::new(0);
    for member in [2, 3] {
        stage.receive(member, Message::Promise(stage.promise(member, 3, Vec::new())));
    }
    stage.status_fact("ballot") == "3"
        && stage.sent.iter().filter(|(_, message)| matches!(message, Message::Promise(_))).count() == 1
}

/// Checks that a member that is the only one to move to the next ballot waits there for a quorum, instead of
/// timing out and requesting yet another ballot.
pub fn a_member_alone_in_a_ballot_change_waits_for_a_quorum() -> bool {
    let mut stage = Stage::new(2);
    for member in [0, 3] {
        stage.receive(member, Message::Complaint(crate::bpcon::Ballot(0)));
    }
    stage.advance_ms(60_000);
    stage.status_fact("ballot") == "1" && !stage.has_sent(|message| matches!(message, Message::Complaint(_)))
}

/// A member that still votes in an old ballot is sent the NEW-BALLOT of the current one.
pub fn a_member_in_an_old_ballot_is_sent_the_new_ballot() -> bool {
    let mut stage = Stage::new(3);
    stage.receive(1, Message::NewBallot(stage.new_ballot(1, &[])));
    stage.take_sent();
    stage.propose(choice(0, 1, &body("late")), &body("late"));
    stage.has_sent(|message| matches!(message, Message::NewBallot(_)))
}

/// Checks that an idle member requests a new primary if, and only if, its last executed block gets no
/// finality certificate. Covers both an ordinary block and the last block of an epoch.
pub fn a_missing_finality_certificate_triggers_a_ballot_change() -> bool {
    let leaves = |has_ended: bool, is_certified: bool| {
        let mut stage = Stage::new(1);
        let one = choice(0, 1, &body("one"));
        stage.propose(one, &body("one"));
        stage.receive(0, stage.decision(one));
        stage.execute(1);
        stage.wait_after_block_one(has_ended, is_certified);
        stage.has_sent(|message| matches!(message, Message::Complaint(_)))
    };
    [false, true].into_iter().all(|has_ended| leaves(has_ended, false) && !leaves(has_ended, true))
}

/// Checks that an unacknowledged vote is retransmitted.
pub fn an_unacknowledged_vote_is_retransmitted() -> bool {
    let mut stage = Stage::new(1);
    stage.propose(choice(0, 1, &body("one")), &body("one"));
    stage.take_sent();
    stage.advance_ms(390);
    !stage.sent_votes(Phase::Echo).is_empty()
}

/// Checks that a primary that restarts from a compacted journal proposes in the first free slot of its
/// ballot, even if it echoed a higher slot in an earlier ballot.
pub fn a_restarted_primary_proposes_in_the_first_free_slot() -> bool {
    let mut stage = Stage::with(1, Limits { journal_bytes: 1, ..Limits::default() });
    stage.propose(choice(0, 3, &body("three")), &body("three"));
    for member in [2, 3] {
        stage.receive(member, Message::Promise(stage.promise(member, 1, Vec::new())));
    }
    stage.restart(History::default());
    stage.offer_payload(&body("one"));
    stage.has_sent(|message| matches!(message, Message::PrePrepare { vote, .. } if vote.choice.slot.0 == 1))
}
