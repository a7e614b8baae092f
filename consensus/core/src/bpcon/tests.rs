//! Tests how a single BPCon member responds to each message.
use std::assert_matches;

use synod_types::{Epoch, Position, Slot};

use super::messages::{CarriedOver, Choice, Phase, Proof, Vote};
use super::stage::{Stage, choice, null_choice};
use super::*;
use crate::committee::stage::{WALL, body, hash};
use crate::committee::{
    self, Attestation, Certificate, CommitteeProtocol as _, Event, Fault, History, Outcome, Payload,
    Signatures,
};
use crate::protocol::Input;
use crate::views::plan::plan;

/// BPX-1, BPX-3: the normal case of one payload, at a member that is not the primary.
#[test]
fn bpx_3_a_member_echoes_accepts_delivers_and_attests_to_the_primary_alone() {
    let mut stage = Stage::new(1);
    let payload = body("one");
    let one = choice(0, 1, &payload);
    stage.take_sent();
    stage.propose(one, &payload);
    assert_eq!(stage.sent_votes(Phase::Echo), [one]);
    assert_eq!(stage.records.len(), 2, "the body and the echo are written before that");
    stage.receive(0, Message::Prepare(stage.proof(one)));
    assert_eq!(stage.sent_votes(Phase::Accept), [one]);
    assert_matches!(stage.records.last(), Some(Record::Accepted(_)));
    stage.receive(0, stage.decision(one));
    let position = Position { epoch: Epoch(0), slot: Slot(1) };
    assert_eq!(stage.appended, [(position, payload.bytes().clone())]);
    stage.execute(1);
    assert!(stage.has_sent(|message| matches!(message, Message::Attestation(_))));
    assert!(
        stage.sent.iter().all(|(to, _)| *to == Some(Peer(0))),
        "all of it to the primary: {:?}",
        stage.sent
    );
    stage.receive(0, Message::Certified(stage.certificate(1)));
    assert_eq!(stage.status_fact("certified"), "1");
}

/// A6: a slot may be decided without its primary if another process has the same key. The primary proposes
/// its next payload in a later slot. In an executed slot, the payload would be neither decided nor given up.
#[test]
fn a6_a_primary_proposes_nothing_for_an_executed_slot() {
    let mut stage = Stage::new(0);
    let others = body("of its twin");
    let own = body("its own");
    stage.receive(1, stage.decision(choice(0, 1, &others)));
    stage.receive(1, Message::Body(others));
    stage.execute(1);
    stage.offer_payload(&own);
    let proposed = stage.sent.iter().filter_map(|(_, message)| match message {
        Message::PrePrepare { vote, .. } => Some(vote.choice),
        _ => None,
    });
    assert_eq!(proposed.collect::<Vec<_>>(), [choice(0, 2, &own)]);
}

/// BPX-2, BPX-3: the same at the primary, which answers with three certificates.
#[test]
fn bpx_2_the_primary_gathers_echoes_acceptances_and_attestations() {
    let mut stage = Stage::new(0);
    let payload = body("one");
    let one = choice(0, 1, &payload);
    stage.offer_payload(&payload);
    assert!(stage.has_sent(|message| matches!(message, Message::PrePrepare { body: Some(_), .. })));
    for _ in 0..2 {
        stage.receive(1, Message::Echo(stage.vote(1, Phase::Echo, one)));
        assert!(
            !stage.has_sent(|message| matches!(message, Message::Prepare(_))),
            "one member has one echo (GEN-7)"
        );
    }
    stage.receive(2, Message::Echo(stage.vote(2, Phase::Echo, one)));
    assert!(stage.has_sent(|message| matches!(message, Message::Prepare(proof) if proof.choice() == one)));
    for member in [1, 3] {
        assert!(stage.appended.is_empty());
        stage.receive(member, Message::Accepted(stage.vote(member, Phase::Accept, one)));
    }
    assert_eq!(stage.appended.len(), 1);
    stage.receive(2, Message::Accepted(stage.vote(2, Phase::Accept, one)));
    stage.execute(1);
    for member in [1, 3, 2] {
        let statement = stage.certificate(1).statement;
        let attestation = Attestation::new(&stage.committee, &stage.signers[member], statement);
        stage.receive(member as u8, Message::Attestation(attestation));
    }
    let count =
        |wanted: fn(&Message) -> bool| stage.sent.iter().filter(|(_, message)| wanted(message)).count();
    assert_eq!(count(|message| matches!(message, Message::Committed(_))), 1, "each certificate is sent once");
    assert_eq!(count(|message| matches!(message, Message::Certified(_))), 1);
    assert_eq!(count(|message| matches!(message, Message::Attestation(_))), 0);
}

#[test]
fn bpx_1_invalid_proposals_are_not_echoed() {
    let mut stage = Stage::new(1);
    let payload = body("one");
    let other = body("two");
    let one = choice(0, 1, &payload);
    let vote = stage.pre_prepare(one);
    assert_eq!(stage.expect_rejection(0, Message::PrePrepare { vote, body: Some(other) }), Fault::WrongBody);
    let bad = body("bad");
    let vote = stage.pre_prepare(choice(0, 1, &bad));
    let refused = stage.expect_rejection(0, Message::PrePrepare { vote, body: Some(bad) });
    assert_matches!(refused, Fault::InvalidPayload(_));
    let not_its_own =
        Fault::AgainstTheRules("sent a vote that does not match its role or the message's phase".to_owned());
    let foreign = stage.vote(2, Phase::PrePrepare, one);
    assert_eq!(stage.expect_rejection(2, Message::PrePrepare { vote: foreign, body: None }), not_its_own);
    assert_eq!(stage.expect_rejection(2, Message::Accepted(stage.vote(2, Phase::Echo, one))), not_its_own);
    let stolen = Vote { member: MemberIndex(3), ..stage.vote(2, Phase::Accept, one) };
    assert_eq!(stage.expect_rejection(2, Message::Accepted(stolen)), Fault::Impersonation(MemberIndex(3)));
    assert_eq!(stage.expect_rejection(3, Message::Accepted(stolen)), Fault::BadSignature(MemberIndex(3)));
    // New proposals that are empty or from the future are not echoed. Neither is a fault.
    stage.receive(0, Message::PrePrepare { vote: stage.pre_prepare(null_choice(0, 1)), body: None });
    let late = [&(WALL.0 + 10_001).to_be_bytes()[..], b"late"].concat();
    let late = Payload::new(late.into()).unwrap();
    stage.propose(choice(0, 2, &late), &late);
    assert!(stage.sent_votes(Phase::Echo).is_empty() && stage.accused.is_empty());
    // A proven proposal is accepted even if its time is ahead of this member's clock.
    stage.receive(0, Message::Prepare(stage.proof(choice(0, 2, &late))));
    assert_eq!(stage.sent_votes(Phase::Accept), [choice(0, 2, &late)]);
}

/// S-B5: a proof with any error is refused.
#[test]
fn bpx_2_a_prepare_with_an_invalid_echo_proof_is_rejected() {
    let stage = Stage::new(1);
    let one = choice(0, 1, &body("one"));
    let other = choice(0, 1, &body("other"));
    let good = stage.proof(one);
    let with = |echoes| Message::Prepare(Proof { echoes, ..good.clone() });
    let (bits, list) = good.echoes.parts();
    for wrong in [
        stage.signatures(Phase::Echo, one, 2),
        stage.signatures(Phase::Echo, other, 3),
        stage.signatures(Phase::Accept, one, 3),
        stage.signatures(Phase::Echo, choice(4, 1, &body("one")), 3),
        Signatures::from_parts(0b1, vec![list[0]; 3]),
        Signatures::from_parts(bits | 1 << 40, [list, list].concat()[..4].to_vec()),
    ] {
        assert!(stage.is_refused(0, with(wrong.clone())), "{wrong:?}");
    }
    let foreign = Proof { pre_prepare: stage.vote(2, Phase::PrePrepare, one), ..good.clone() };
    assert!(stage.is_refused(0, Message::Prepare(foreign)), "not its primary's");
    assert!(!stage.is_refused(2, Message::Prepare(good)), "anybody may pass a proof on");
}

/// BPX-1: a member asks for a missing payload, and votes once it has it.
#[test]
fn bpx_1_a_member_requests_a_missing_payload_and_votes_only_when_it_arrives() {
    let mut stage = Stage::new(1);
    let payload = body("one");
    let one = choice(0, 1, &payload);
    stage.receive(0, Message::PrePrepare { vote: stage.pre_prepare(one), body: None });
    stage.receive(0, Message::Prepare(stage.proof(one)));
    assert!(stage.has_sent(|message| matches!(message, Message::AskBody { .. })));
    assert!(stage.sent_votes(Phase::Echo).is_empty() && stage.sent_votes(Phase::Accept).is_empty());
    stage.receive(3, Message::Body(body("unasked")));
    stage.receive(3, Message::Body(payload));
    assert!(stage.sent_votes(Phase::Echo).is_empty(), "what is proven needs no echo");
    assert_eq!(stage.sent_votes(Phase::Accept), [one]);
    assert_eq!(stage.replica.protocol().common().sizes()[0], 1, "a body that nobody asked for is dropped");
}

/// The evidence that this member reported last.
fn last_evidence(stage: &Stage) -> committee::Evidence {
    let found = stage.events.iter().rev().find_map(|event| match event {
        Event::Caught(evidence) => Some(evidence.clone()),
        _ => None,
    });
    found.expect("somebody was caught")
}

/// A9: a primary sends different proposals to different members. The proof of one of them exposes the primary
/// to members that got the other. These members accept the proven one.
#[test]
fn a9_a_primary_that_equivocates_is_caught_by_its_own_proof() {
    let mut stage = Stage::new(1);
    let mine = body("mine");
    let proven = body("proven");
    stage.propose(choice(0, 1, &mine), &mine);
    stage.receive(0, Message::Prepare(stage.proof(choice(0, 1, &proven))));
    let evidence = last_evidence(&stage);
    let proves = evidence::proves(&evidence, &stage.committee).unwrap();
    assert_eq!(proves, "sent two PRE-PREPARE votes for slot 1 of view 0");
    assert_eq!(stage.accused, [(Peer(0), Fault::Contradiction)]);
    let blamed = committee::Evidence { member: MemberIndex(2), ..evidence };
    assert_eq!(evidence::proves(&blamed, &stage.committee), None);
    stage.receive(3, Message::Body(proven.clone()));
    assert_eq!(stage.sent_votes(Phase::Accept), [choice(0, 1, &proven)]);
}

/// A9: neither proposal got a quorum. Members that leave the ballot report the proposals that they echoed.
#[test]
fn a9_promises_in_a_ballot_change_expose_an_equivocating_primary() {
    let mut one = Stage::new(1);
    let mut other = Stage::new(2);
    one.propose(choice(0, 1, &body("one")), &body("one"));
    other.propose(choice(0, 1, &body("other")), &body("other"));
    one.step(Input::Demand { oldest_since: Some(one.now), turn_since: Some(one.now), bytes: 10 });
    one.advance_ms(500);
    [2, 3].into_iter().for_each(|member| one.receive(member, Message::Complaint(Ballot(0))));
    let promise = one.take_sent().into_iter().find(|message| matches!(message, Message::Promise(_))).unwrap();
    other.receive(1, promise);
    assert!(evidence::proves(&last_evidence(&other), &other.committee).is_some());
    assert_eq!(other.accused, [(Peer(0), Fault::Contradiction)], "the liar, and not who showed it");
}

/// Equal bytes that were valid as one kind of statement are checked again as another.
#[test]
fn pbft_17_the_verification_cache_distinguishes_equal_bytes_of_different_kinds() {
    let horizon = crate::views::horizon::Horizon::default();
    assert_eq!(horizon.check_once("vote", &7_u8, || Ok::<(), ()>(())), Ok(()));
    assert_eq!(horizon.check_once("vote", &7_u8, || Err(())), Ok(()));
    assert_eq!(horizon.check_once("proof", &7_u8, || Err(())), Err(()));
}

/// A9: a member's promises must include the proposals that it accepted before. Otherwise it lied.
#[test]
fn a9_a_promise_that_omits_an_accepted_proposal_is_byzantine_evidence() {
    let mut stage = Stage::new(0);
    let one = choice(0, 1, &body("one"));
    stage.receive(2, Message::Accepted(stage.vote(2, Phase::Accept, one)));
    stage.receive(2, Message::Promise(stage.promise(2, 1, vec![stage.proof(one)])));
    assert!(stage.accused.is_empty());
    stage.receive(3, Message::Accepted(stage.vote(3, Phase::Accept, one)));
    stage.receive(3, Message::Promise(stage.promise(3, 1, Vec::new())));
    let proves = evidence::proves(&last_evidence(&stage), &stage.committee).unwrap();
    assert_eq!(proves, "left its ACCEPTED for slot 1 of view 0 out of a later view change");
}

/// BPX-7: a member leaves a silent primary after a timeout, but only while transactions wait.
#[test]
fn bpx_7_a_silent_primary_causes_a_ballot_change_only_while_transactions_are_pending() {
    let mut stage = Stage::new(1);
    stage.advance_ms(5_000);
    assert!(!stage.has_sent(|message| matches!(message, Message::Complaint(_))), "a lull is no crime");
    stage.step(Input::Demand { oldest_since: Some(stage.now), turn_since: Some(stage.now), bytes: 10 });
    stage.advance_ms(399);
    assert!(!stage.has_sent(|message| matches!(message, Message::Complaint(_))));
    stage.advance_ms(2);
    assert!(stage.has_sent(|message| *message == Message::Complaint(Ballot(0))));
    stage.receive(2, Message::Complaint(Ballot(0)));
    assert_eq!(stage.status_fact("ballot"), "0", "two are no quorum");
    stage.receive(3, Message::Complaint(Ballot(0)));
    assert!(
        stage.has_sent(|message| matches!(message, Message::Promise(known) if known.view() == Ballot(1)))
    );
    // BPX-6: between ballots, it does not vote.
    stage.propose(choice(0, 1, &body("one")), &body("one"));
    stage.receive(0, Message::Prepare(stage.proof(choice(0, 1, &body("one")))));
    assert!(stage.sent_votes(Phase::Echo).is_empty() && stage.sent_votes(Phase::Accept).is_empty());
    // GEN-8: it repeats its promise.
    stage.take_sent();
    stage.advance_ms(1_000);
    let repeated = stage.sent.iter().filter(|(_, message)| matches!(message, Message::Promise(_))).count();
    assert!((4..=20).contains(&repeated), "{repeated} times");
}

/// BPX-4, BPX-5: gaps get empty payloads, the highest ballot wins, and the primary has no choice.
#[test]
fn bpx_4_a_new_primary_must_repropose_the_highest_accepted_values_and_fill_gaps() {
    let mut stage = Stage::new(2);
    let old = body("old");
    let new = body("new");
    let first = stage.proof(choice(0, 2, &old));
    let later = stage.proof(choice(1, 2, &new));
    let fourth = stage.proof(choice(0, 4, &old));
    stage.receive(1, Message::Promise(stage.promise(1, 2, vec![first, fourth])));
    stage.receive(3, Message::Promise(stage.promise(3, 2, vec![later])));
    let begun = stage.sent.iter().find_map(|(_, message)| match message {
        Message::NewBallot(new_ballot) => Some(new_ballot.clone()),
        _ => None,
    });
    let begun = begun.expect("f + 1 take it along, and three are a quorum");
    let proposed: Vec<Choice> = begun.pre_prepares.iter().map(|vote| vote.choice).collect();
    let forced = [null_choice(2, 1), choice(2, 2, &new), null_choice(2, 3), choice(2, 4, &old)];
    assert_eq!(proposed, forced);
    let mut wrong = begun.pre_prepares.clone();
    wrong[1] = stage.pre_prepare(null_choice(2, 2));
    let promises = begun.view_changes.clone();
    let wrong = NewBallot::new(&stage.committee, &stage.signers[2], Ballot(2), promises, wrong);
    let refused = stage.expect_rejection(2, Message::NewBallot(wrong)).to_string();
    assert!(refused.ends_with("its proposals do not follow from its promises"), "{refused}");
    let mut backup = Stage::new(3);
    backup.receive(0, Message::NewBallot(begun));
    assert_eq!(backup.status_fact("ballot"), "2", "anybody may pass the beginning of a ballot on");
    assert_eq!(
        backup.sent_votes(Phase::Echo),
        [null_choice(2, 1), null_choice(2, 3)],
        "the others wait for their bodies"
    );
    assert!(backup.has_sent(|message| matches!(message, Message::AskBody { .. })));
}

/// BPX-5: a promise with an invalid proof is refused. It does not count as a promise without accepted
/// proposals.
#[test]
fn bpx_5_a_promise_out_of_bounds_or_with_a_wrong_proof_is_refused() {
    let stage = Stage::new(1);
    let one = choice(0, 1, &body("one"));
    let refuses = |promise| stage.is_refused(2, Message::Promise(promise));
    assert!(!refuses(stage.promise(2, 1, vec![stage.proof(one)])));
    let short = Proof { echoes: stage.signatures(Phase::Echo, one, 2), ..stage.proof(one) };
    assert!(refuses(stage.promise(2, 1, vec![short])));
    assert!(refuses(stage.promise(2, 1, vec![stage.proof(one), stage.proof(one)])), "one for each slot");
    assert!(refuses(stage.promise(2, 1, vec![stage.proof(choice(1, 1, &body("one")))])), "of a lower ballot");
    assert!(refuses(stage.promise(2, 1, vec![stage.proof(choice(0, 13, &body("far")))])), "in the window");
    assert!(refuses(stage.promise(2, 0, Vec::new())), "ballot 0 needs none");
    let echoed = |vote| {
        let content = CarriedOver { view: Ballot(1), stable: None, accepted: Vec::new(), echoed: vec![vote] };
        refuses(Promise::new(&stage.committee, &stage.signers[2], content))
    };
    assert!(!echoed(stage.pre_prepare(one)));
    assert!(echoed(stage.vote(3, Phase::PrePrepare, one)), "only primaries propose");
}

/// Planning from unchecked promises would allocate an entry for every slot up to the distant one.
#[test]
fn bpx_4_a_new_ballot_with_a_distant_slot_is_rejected_before_it_is_planned() {
    let stage = Stage::new(0);
    let mut promises: Vec<Promise> = (0..2).map(|member| stage.promise(member, 1, Vec::new())).collect();
    promises.push(stage.promise(2, 1, vec![stage.proof(null_choice(0, 1_000_000))]));
    let new_ballot = NewBallot::new(&stage.committee, &stage.signers[1], Ballot(1), promises, Vec::new());
    let fault = stage.expect_rejection(1, Message::NewBallot(new_ballot)).to_string();
    assert!(fault.ends_with("is out of place"), "{fault}");
}

#[test]
fn bpx_4_a_new_ballot_starts_above_the_highest_certificate_in_any_promise() {
    let stage = Stage::new(0);
    let mut promises: Vec<Promise> = (0..3).map(|member| stage.promise(member, 1, Vec::new())).collect();
    promises[1].content.stable = Some(stage.certificate(7));
    promises[2].content.accepted = vec![stage.proof(null_choice(0, 3)), stage.proof(null_choice(0, 9))];
    let plan = plan(&promises);
    assert_eq!(plan.stable.as_ref().map(Certificate::slot), Some(Slot(7)));
    assert_eq!(plan.digests.iter().map(|(slot, _)| slot.0).collect::<Vec<_>>(), [8, 9]);
    assert_eq!(plan.last_slot(), Slot(9));
}

/// BPX-7: the primary gathers votes but withholds the certificates. After half a timeout, members send their
/// votes to each other.
#[test]
fn bpx_7_members_broadcast_their_votes_if_the_primary_withholds_certificates() {
    let mut stage = Stage::new(1);
    let one = choice(0, 1, &body("one"));
    stage.propose(one, &body("one"));
    stage.receive(0, Message::Prepare(stage.proof(one)));
    let to_all = |stage: &Stage, wanted: fn(&Message) -> bool| {
        stage.sent.iter().any(|(to, message)| to.is_none() && wanted(message))
    };
    stage.advance_ms(199);
    assert!(!to_all(&stage, |_| true), "{:?}", stage.sent);
    stage.advance_ms(1);
    assert!(to_all(&stage, |message| matches!(message, Message::Accepted(_))));
    for member in [2, 3] {
        stage.receive(member, Message::Accepted(stage.vote(member, Phase::Accept, one)));
    }
    assert_eq!(stage.appended.len(), 1);
    assert!(
        !stage.has_sent(|message| matches!(message, Message::Committed(_))),
        "that is the primary's to tell"
    );
    stage.execute(1);
    stage.take_sent();
    stage.advance_ms(200);
    assert!(to_all(&stage, |message| matches!(message, Message::Attestation(_))));
}

/// BPX-7: a member joins f + 1 others that want a higher ballot. The timer starts once a quorum wants it.
#[test]
fn bpx_7_a_member_joins_a_ballot_change_that_f_plus_one_members_request() {
    let mut stage = Stage::new(0);
    stage.receive(2, Message::Promise(stage.promise(2, 9, Vec::new())));
    assert_eq!(stage.status_fact("ballot"), "0", "one may be a liar");
    stage.receive(3, Message::Promise(stage.promise(3, 5, Vec::new())));
    assert_eq!(stage.status_fact("ballot"), "5", "the smallest of them");
    stage.advance_ms(5_000);
    assert!(
        stage.has_sent(|message| *message == Message::Complaint(Ballot(5))),
        "a quorum wants five or more"
    );
    stage.receive(3, Message::Complaint(Ballot(5)));
    assert_eq!(stage.status_fact("ballot"), "6", "a member that has left counts as complaining");
}

/// A10, GEN-2: a member keeps all its promises after a power cut, even if the journal was rewritten.
#[test]
fn a10_votes_survive_a_restart_and_are_not_contradicted() {
    for journal_bytes in [usize::MAX, 100] {
        let mut stage = Stage::with(1, Limits { journal_bytes, ..Limits::default() });
        for (slot, text) in [(1, "one"), (2, "two")] {
            stage.propose(choice(0, slot, &body(text)), &body(text));
        }
        let first = choice(0, 1, &body("one"));
        stage.receive(0, Message::Prepare(stage.proof(first)));
        let before = stage.replica.protocol().promises();
        stage.restart(History::default());
        assert_eq!(stage.replica.protocol().promises(), before);
        assert!(stage.replica.protocol().has_body(choice(0, 2, &body("two"))));
        stage.take_sent();
        stage.advance_ms(300);
        assert!(stage.sent_votes(Phase::Accept).contains(&first), "it says so again");
        let other = choice(0, 2, &body("other"));
        stage.propose(other, &body("other"));
        assert!(!stage.sent_votes(Phase::Echo).contains(&other));
    }
}

/// GEN-9, A7: decisions arrive, but not their payloads. Slots more than a window below the newest certificate
/// are fetched as blocks.
#[test]
fn gen_9_a_member_that_lags_asks_for_few_bodies() {
    let mut stage = Stage::new(1);
    for slot in 1..=60 {
        stage.receive(0, stage.decision(choice(0, slot, &body(&slot.to_string()))));
        stage.receive(0, Message::Certified(stage.certificate(slot)));
    }
    let machine = stage.replica.protocol();
    let [_, wanted, _] = machine.common().sizes();
    assert!(
        (1..=32).contains(&wanted) && machine.slots() <= 32,
        "{wanted} bodies, {} slots",
        machine.slots()
    );
}

/// GEN-3: a learner follows the chain, and sends nothing that is signed.
#[test]
fn gen_3_a_learner_follows_and_does_not_vote() {
    let mut stage = Stage::new(1);
    stage.config.signer = None;
    stage.restart(History::default());
    let one = choice(0, 1, &body("one"));
    stage.take_sent();
    stage.propose(one, &body("one"));
    stage.receive(0, Message::Prepare(stage.proof(one)));
    stage.receive(0, stage.decision(one));
    assert_eq!(stage.appended.len(), 1);
    stage.execute(1);
    stage.step(Input::Demand { oldest_since: Some(Time(0)), turn_since: Some(Time(0)), bytes: 5 });
    stage.advance_ms(3_000);
    let is_unsigned = |message: &Message| matches!(message, Message::Standing(_) | Message::AskBody { .. });
    assert!(stage.sent.iter().all(|(_, message)| is_unsigned(message)));
}

/// The last block of an epoch is attested, and nothing after it is decided.
#[test]
fn the_last_block_of_an_epoch_is_attested_and_no_further_block_follows() {
    let mut stage = Stage::new(1);
    let one = choice(0, 1, &body("one"));
    let two = choice(0, 2, &body("two"));
    stage.propose(one, &body("one"));
    stage.receive(0, stage.decision(one));
    let position = stage.appended[0].0;
    stage.step(Input::Done(Outcome::Ended { position }));
    stage.step(Input::Executed { position, block_hash: hash(1) });
    assert!(stage.has_sent(|message| matches!(message, Message::Attestation(_))));
    assert_eq!(stage.replica.status().waits_for, "the next epoch");
    stage.propose(two, &body("two"));
    stage.receive(0, stage.decision(two));
    assert!(!stage.sent_votes(Phase::Echo).contains(&two) && stage.appended.len() == 1);
}

/// PBFT-17: only the primary checks echoes, and no member checks votes for slots that it does not keep.
#[test]
fn pbft_17_irrelevant_and_repeated_messages_cost_no_signature_check() {
    let mut stage = Stage::new(1);
    let one = choice(0, 1, &body("one"));
    let far = choice(0, 1_000_000, &body("far"));
    stage.receive_if_awaited(2, Message::Echo(stage.vote(2, Phase::Echo, one)));
    stage.receive_if_awaited(0, Message::Prepare(stage.proof(far)));
    assert_eq!(stage.config.horizon.checked(), 0);
    let promise = Message::Promise(stage.promise(2, 1, vec![stage.proof(one)]));
    stage.receive(2, promise.clone());
    let checked = stage.config.horizon.checked();
    stage.receive(2, promise);
    assert_eq!(stage.config.horizon.checked(), checked, "a promise is checked once");
}
