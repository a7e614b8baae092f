//! Drills for BPCon: fixed single-member scenarios that detect mutants (deliberate bugs) which random
//! simulations miss. Each drill returns true if its rule holds.

use crate::bpcon::messages::{Choice, Message, NewBallot, Phase, Promise, Proof};
use crate::bpcon::stage::{Stage, choice, null};
use crate::bpcon::{Ballot, Limits};
use crate::committee::stage::body;
use crate::committee::{History, MemberIndex, Signatures};

/// Checks that a member echoes only one of two proposals for the same ballot and slot.
pub fn one_echo_for_each_slot() -> bool {
    let mut stage = Stage::new(1);
    for text in ["one", "two"] {
        stage.propose(choice(0, 1, &body(text)), &body(text));
    }
    stage.votes(Phase::Echo).len() == 1
}

/// Checks that a member does not echo a proposal whose payload is missing.
pub fn echoes_stand_on_bodies() -> bool {
    let mut stage = Stage::new(1);
    let vote = stage.pre_prepare(choice(0, 1, &body("one")));
    stage.receive(0, Message::PrePrepare { vote, body: None });
    stage.votes(Phase::Echo).is_empty()
}

fn refuses_echoes(stage: &Stage, echoes: Signatures) -> bool {
    let proof = stage.proof(choice(0, 1, &body("one")));
    stage.is_refused(0, Message::Prepare(Proof { echoes, ..proof }))
}

/// Checks that a PREPARE with fewer echoes than a quorum is rejected.
pub fn nothing_is_accepted_without_proof() -> bool {
    let stage = Stage::new(1);
    refuses_echoes(&stage, stage.signed(Phase::Echo, choice(0, 1, &body("one")), 1))
}

/// Checks that one member's echo counts only once, even if a proof repeats it three times.
pub fn one_signer_proves_nothing() -> bool {
    let stage = Stage::new(1);
    let once = stage.signed(Phase::Echo, choice(0, 1, &body("one")), 1);
    refuses_echoes(&stage, Signatures::from_parts(1, vec![once.parts().1[0]; 3]))
}

/// Checks that three echoes are not a quorum in a committee of six.
pub fn proofs_of_six_need_four() -> bool {
    let stage = Stage::with_members(6, 1, Limits::default());
    refuses_echoes(&stage, stage.signed(Phase::Echo, choice(0, 1, &body("one")), 3))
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
pub fn f_plus_one_decide_nothing() -> bool {
    accepted_by(&[1]).appended.is_empty() && accepted_by(&[1, 2]).appended.len() == 1
}

/// Checks that the primary sends the commit certificate of a decided slot.
pub fn the_primary_tells_what_is_decided() -> bool {
    accepted_by(&[1, 2]).has_sent(|message| matches!(message, Message::Committed(_)))
}

/// Checks that a NEW-BALLOT is rejected if it proposes a no-op for a slot in which a value was accepted.
pub fn a_new_primary_cannot_choose() -> bool {
    let stage = Stage::new(3);
    let honest = stage.new_ballot(1, &[stage.proof(choice(0, 1, &body("accepted")))]);
    let nothing = vec![stage.pre_prepare(null(1, 1))];
    let promises = honest.view_changes.clone();
    let lying = NewBallot::new(&stage.committee, &stage.signers[1], Ballot(1), promises, nothing);
    !stage.is_refused(1, Message::NewBallot(honest)) && stage.is_refused(1, Message::NewBallot(lying))
}

/// Checks that if promises report two proofs for a slot, the new primary proposes the value from the higher
/// ballot.
pub fn the_highest_ballot_wins() -> bool {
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
pub fn promises_are_signed() -> bool {
    let stage = Stage::new(1);
    let promise = stage.promise(2, 1, Vec::new());
    stage.is_refused(3, Message::Promise(Promise { member: MemberIndex(3), ..promise }))
}

/// A promise that contains a proof with too few echoes is rejected.
pub fn forged_proofs_are_not_carried_over() -> bool {
    let stage = Stage::new(1);
    let one = choice(0, 1, &body("forged"));
    let forged = Proof { echoes: stage.signed(Phase::Echo, one, 1), ..stage.proof(one) };
    stage.is_refused(2, Message::Promise(stage.promise(2, 1, vec![forged])))
}

/// Checks that a member's PROMISE still reports an accepted proposal after a restart in which the block log
/// lost the newest finality certificate.
pub fn a_lost_certificate_loses_no_vote() -> bool {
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
pub fn nobody_votes_between_ballots() -> bool {
    let mut stage = Stage::new(3);
    for member in [0, 2] {
        stage.receive(member, Message::Promise(stage.promise(member, 1, Vec::new())));
    }
    stage.propose(choice(1, 1, &body("early")), &body("early"));
    stage.status_fact("ballot_active") == "false" && stage.votes(Phase::Echo).is_empty()
}

/// After a restart, a member is still in the ballot that had begun.
pub fn a_restart_knows_the_ballot() -> bool {
    let mut stage = Stage::new(3);
    stage.receive(1, Message::NewBallot(stage.new_ballot(1, &[])));
    stage.restart(History::default());
    stage.status_fact("ballot") == "1" && stage.status_fact("ballot_active") == "true"
}

/// If a primary collects votes but withholds the commit certificate, members send their votes to everyone.
pub fn a_silent_collector_is_passed_over() -> bool {
    let mut stage = Stage::new(1);
    let one = choice(0, 1, &body("one"));
    stage.propose(one, &body("one"));
    stage.receive(0, Message::Prepare(stage.proof(one)));
    stage.advance_ms(300);
    stage.sent.iter().any(|(to, message)| to.is_none() && matches!(message, Message::Accepted(_)))
}

/// Checks that a member joins a ballot change once f + 1 members (two of four) have requested it.
pub fn f_plus_one_take_one_along() -> bool {
    let mut stage = Stage::new(0);
    for member in [2, 3] {
        stage.receive(member, Message::Promise(stage.promise(member, 3, Vec::new())));
    }
    stage.status_fact("ballot") == "3"
        && stage.sent.iter().filter(|(_, message)| matches!(message, Message::Promise(_))).count() == 1
}

/// Checks that a member that is the only one to move to the next ballot waits there for a quorum, instead of
/// timing out and requesting yet another ballot.
pub fn a_lone_wish_goes_no_further() -> bool {
    let mut stage = Stage::new(2);
    for member in [0, 3] {
        stage.receive(member, Message::Complaint(crate::bpcon::Ballot(0)));
    }
    stage.advance_ms(60_000);
    stage.status_fact("ballot") == "1" && !stage.has_sent(|message| matches!(message, Message::Complaint(_)))
}

/// A member that still votes in an old ballot is sent the NEW-BALLOT of the current one.
pub fn whoever_is_behind_is_shown_the_ballot() -> bool {
    let mut stage = Stage::new(3);
    stage.receive(1, Message::NewBallot(stage.new_ballot(1, &[])));
    stage.take_sent();
    stage.propose(choice(0, 1, &body("late")), &body("late"));
    stage.has_sent(|message| matches!(message, Message::NewBallot(_)))
}

/// Checks that an idle member requests a new primary if, and only if, its last executed block gets no
/// finality certificate. Covers both an ordinary block and the last block of an epoch.
pub fn a_ballot_without_certificates_is_left() -> bool {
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
pub fn what_is_pending_is_said_again() -> bool {
    let mut stage = Stage::new(1);
    stage.propose(choice(0, 1, &body("one")), &body("one"));
    stage.take_sent();
    stage.advance_ms(390);
    !stage.votes(Phase::Echo).is_empty()
}

/// Checks that a primary that restarts from a compacted journal proposes in the first free slot of its
/// ballot, even if it echoed a higher slot in an earlier ballot.
pub fn a_restart_leaves_no_gap() -> bool {
    let mut stage = Stage::with(1, Limits { journal_bytes: 1, ..Limits::default() });
    stage.propose(choice(0, 3, &body("three")), &body("three"));
    for member in [2, 3] {
        stage.receive(member, Message::Promise(stage.promise(member, 1, Vec::new())));
    }
    stage.restart(History::default());
    stage.offer_payload(&body("one"));
    stage.has_sent(|message| matches!(message, Message::PrePrepare { vote, .. } if vote.choice.slot.0 == 1))
}
