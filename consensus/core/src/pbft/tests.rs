//! Tests how a single PBFT member responds to each message.
use std::assert_matches;

use synod_types::{Epoch, Position, Slot};

use super::messages::{Choice, Message, Phase, ViewChange, Vote};
use super::stage::{Stage, choice, null_choice};
use super::*;
use crate::committee::stage::{WALL, body, hash};
use crate::committee::{
    Attestation, Certificate, CommitteeProtocol as _, Event, Fault, History, Job, MemberIndex, Outcome,
    Payload,
};
use crate::protocol::{Input, Peer};
use crate::views::plan::plan;

/// PBFT-2, PBFT-3, PBFT-4: the normal case for one payload, at a backup.
#[test]
fn pbft_3_a_backup_prepares_commits_delivers_and_attests() {
    let mut stage = Stage::new(1);
    let payload = body("one");
    let one = choice(0, 1, &payload);
    let vote = stage.vote(0, Phase::PrePrepare, one);
    stage.take_sent();
    stage.receive(0, Message::PrePrepare { vote, body: Some(payload.clone()) });
    assert!(stage.has_sent(|message| matches!(message, Message::Prepare(vote) if vote.choice == one)));
    assert_eq!(stage.records.len(), 2, "the body and the acceptance are written before that");
    stage.receive(2, Message::Prepare(stage.vote(2, Phase::Prepare, one)));
    assert!(stage.has_sent(|message| matches!(message, Message::Commit(vote) if vote.choice == one)));
    assert_matches!(stage.records.last(), Some(Record::Prepared(_)));
    stage.receive(0, Message::Commit(stage.vote(0, Phase::Commit, one)));
    assert!(stage.appended.is_empty(), "two commits are no quorum");
    stage.receive(0, Message::Commit(stage.vote(0, Phase::Commit, one)));
    assert!(stage.appended.is_empty(), "and one member has one vote (GEN-7)");
    stage.receive(2, Message::Commit(stage.vote(2, Phase::Commit, one)));
    let position = Position { epoch: Epoch(0), slot: Slot(1) };
    assert_eq!(stage.appended, [(position, payload.bytes().clone())]);
    stage.take_sent();
    stage.step(Input::Executed { position, block_hash: hash(1) });
    assert!(stage.has_sent(|message| matches!(message, Message::Attestation(_))));
    for member in [0, 3] {
        let statement = stage.certificate(1).statement;
        let attestation = Attestation::new(&stage.committee, &stage.signers[member], statement);
        stage.receive(member as u8, Message::Attestation(attestation));
    }
    assert!(
        stage.events.iter().any(|event| matches!(event, Event::Certified(known) if known.slot() == Slot(1)))
    );
    assert_eq!(stage.status_fact("certified"), "1");
}

#[test]
fn pbft_2_invalid_proposals_are_not_accepted() {
    let mut stage = Stage::new(1);
    let payload = body("one");
    let other = body("two");
    let vote = stage.vote(0, Phase::PrePrepare, choice(0, 1, &payload));
    let refused = stage.expect_rejection(0, Message::PrePrepare { vote, body: Some(other.clone()) });
    assert_eq!(refused, Fault::WrongBody);
    let bad = body("bad");
    let vote = stage.vote(0, Phase::PrePrepare, choice(0, 1, &bad));
    let refused = stage.expect_rejection(0, Message::PrePrepare { vote, body: Some(bad) });
    assert_matches!(refused, Fault::InvalidPayload(_));
    let foreign = stage.vote(2, Phase::PrePrepare, choice(0, 1, &payload));
    let not_its_own =
        Fault::AgainstTheRules("sent a vote that does not match its role or the message's phase".to_owned());
    assert_eq!(stage.expect_rejection(2, Message::PrePrepare { vote: foreign, body: None }), not_its_own);
    let own = stage.vote(0, Phase::Prepare, choice(0, 1, &payload));
    assert_eq!(stage.expect_rejection(0, Message::Prepare(own)), not_its_own, "the primary never prepares");
    let stolen = Vote { member: MemberIndex(3), ..stage.vote(2, Phase::Commit, choice(0, 1, &payload)) };
    assert_eq!(stage.expect_rejection(2, Message::Commit(stolen)), Fault::Impersonation(MemberIndex(3)));
    assert_eq!(stage.expect_rejection(3, Message::Commit(stolen)), Fault::BadSignature(MemberIndex(3)));
    // A new null request gets no vote, nor does a payload from the future. Neither is a fault.
    stage.receive(
        0,
        Message::PrePrepare { vote: stage.vote(0, Phase::PrePrepare, null_choice(0, 1)), body: None },
    );
    let late = [&(WALL.0 + 10_001).to_be_bytes()[..], b"late"].concat();
    let late = Payload::new(late.into()).unwrap();
    let vote = stage.vote(0, Phase::PrePrepare, choice(0, 2, &late));
    stage.receive(0, Message::PrePrepare { vote, body: Some(late) });
    assert!(!stage.has_sent(|message| matches!(message, Message::Prepare(_))));
    assert!(stage.accused.is_empty());
}

/// PBFT-2, PBFT-10: a member requests a missing body, and votes only once it has it.
#[test]
fn pbft_2_a_member_requests_a_missing_payload_and_votes_only_when_it_arrives() {
    let mut stage = Stage::new(1);
    let payload = body("one");
    let vote = stage.vote(0, Phase::PrePrepare, choice(0, 1, &payload));
    stage.receive(0, Message::PrePrepare { vote, body: None });
    assert!(stage.has_sent(|message| matches!(message, Message::AskBody { .. })));
    assert!(!stage.has_sent(|message| matches!(message, Message::Prepare(_))));
    stage.receive(3, Message::Body(body("unasked")));
    stage.receive(3, Message::Body(payload));
    assert!(stage.has_sent(|message| matches!(message, Message::Prepare(_))));
    assert_eq!(stage.replica.protocol().common().sizes()[0], 1, "a body that nobody asked for is dropped");
}

/// A9: two proposals for one slot are evidence, and only the first gets a vote.
#[test]
fn a9_an_equivocating_primary_is_caught_with_evidence() {
    let mut stage = Stage::new(1);
    for text in ["one", "two"] {
        let payload = body(text);
        let vote = stage.vote(0, Phase::PrePrepare, choice(0, 1, &payload));
        stage.receive(0, Message::PrePrepare { vote, body: Some(payload) });
    }
    let prepares = stage.sent.iter().filter(|(_, message)| matches!(message, Message::Prepare(_)));
    assert_eq!(prepares.count(), 1);
    let Some(Event::Caught(evidence)) = stage.events.last() else { panic!("nobody was caught") };
    assert!(evidence::is_proof(evidence, &stage.committee));
    assert_eq!(stage.accused, [(Peer(0), Fault::Contradiction)]);
    let mut blamed = evidence.clone();
    blamed.member = MemberIndex(2);
    assert!(!evidence::is_proof(&blamed, &stage.committee));
}

/// PBFT-18: a member gives up a silent primary after a timeout, but only while a transaction waits.
#[test]
fn pbft_18_a_silent_primary_causes_a_view_change_only_while_transactions_are_pending() {
    let mut stage = Stage::new(1);
    stage.advance_ms(5_000);
    assert!(!stage.has_sent(|message| matches!(message, Message::Complaint(_))), "a lull is no crime");
    stage.step(Input::Demand { oldest_since: Some(stage.now), turn_since: Some(stage.now), bytes: 10 });
    stage.advance_ms(399);
    assert!(!stage.has_sent(|message| matches!(message, Message::Complaint(_))));
    stage.advance_ms(2);
    assert!(stage.has_sent(|message| *message == Message::Complaint(View(0))));
    stage.receive(2, Message::Complaint(View(0)));
    assert_eq!(
        (stage.status_fact("view"), stage.status_fact("complains")),
        ("0".into(), "true".into()),
        "two are no quorum"
    );
    stage.receive(3, Message::Complaint(View(0)));
    assert!(
        stage.has_sent(|message| matches!(message, Message::ViewChange(change) if change.view() == View(1)))
    );
    // PBFT-6: it casts no vote during the view change.
    let payload = body("one");
    let vote = stage.vote(0, Phase::PrePrepare, choice(0, 1, &payload));
    stage.receive(0, Message::PrePrepare { vote, body: Some(payload) });
    assert!(!stage.has_sent(|message| matches!(message, Message::Prepare(_))));
    // GEN-8: it repeats its VIEW-CHANGE.
    stage.take_sent();
    stage.advance_ms(1_000);
    let repeated = stage.sent.iter().filter(|(_, message)| matches!(message, Message::ViewChange(_))).count();
    assert!((4..=20).contains(&repeated), "{repeated} times");
}

/// PBFT-8, PBFT-9, PBFT-22: gaps are filled with null requests, and the highest view wins.
#[test]
fn pbft_8_a_new_primary_must_repropose_the_highest_prepared_values_and_fill_gaps() {
    let mut stage = Stage::new(2);
    let old = body("old");
    let new = body("new");
    let first = stage.prepared(choice(0, 2, &old));
    let later = stage.prepared(choice(1, 2, &new));
    let fourth = stage.prepared(choice(0, 4, &old));
    for (member, prepared) in [(1, vec![first.clone(), fourth]), (3, vec![later])] {
        stage.receive(member, Message::ViewChange(stage.view_change(member, 2, prepared)));
    }
    let begun = stage.sent.iter().find_map(|(_, message)| match message {
        Message::NewView(new_view) => Some(new_view.clone()),
        _ => None,
    });
    let begun = begun.expect("f + 1 joined it, and three are a quorum");
    let proposed: Vec<Choice> = begun.pre_prepares.iter().map(|vote| vote.choice).collect();
    assert_eq!(proposed, [null_choice(2, 1), choice(2, 2, &new), null_choice(2, 3), choice(2, 4, &old)]);
    // A backup refuses a NEW-VIEW with any other proposals.
    let mut wrong = begun.clone();
    wrong.pre_prepares[1] = stage.vote(2, Phase::PrePrepare, null_choice(2, 2));
    let content = super::messages::NewView::content(wrong.view, &wrong.view_changes, &wrong.pre_prepares);
    wrong.signature = stage.signers[2].sign(&stage.committee, super::messages::NEW_VIEW_TAG, &content);
    assert!(
        stage.expect_rejection(2, Message::NewView(wrong)).to_string().starts_with("sent a wrong new view: ")
    );
    let mut backup = Stage::new(3);
    backup.receive(0, Message::NewView(begun));
    assert_eq!(backup.status_fact("view"), "2", "anybody may pass a new view on");
    let nulls = backup
        .sent
        .iter()
        .filter(|(_, message)| matches!(message, Message::Prepare(vote) if vote.choice.digest.is_none()));
    assert_eq!(nulls.count(), 2);
    assert!(backup.has_sent(|message| matches!(message, Message::AskBody { .. })));
}

/// Planning from unchecked view changes would allocate an entry for every slot up to the distant one.
#[test]
fn pbft_8_a_new_view_with_a_distant_slot_is_rejected_before_it_is_planned() {
    let stage = Stage::new(0);
    let mut changes: Vec<ViewChange> =
        (0..2).map(|member| stage.view_change(member, 1, Vec::new())).collect();
    changes.push(stage.view_change(2, 1, vec![stage.prepared(null_choice(0, 1_000_000))]));
    let new_view = NewView::new(&stage.committee, &stage.signers[1], View(1), changes, Vec::new());
    let fault = stage.expect_rejection(1, Message::NewView(new_view)).to_string();
    assert!(fault.ends_with("a certificate's slot or view is out of place"), "{fault}");
}

#[test]
fn pbft_8_a_new_view_starts_above_the_highest_checkpoint_in_any_view_change() {
    let stage = Stage::new(0);
    let mut changes: Vec<ViewChange> =
        (0..3).map(|member| stage.view_change(member, 1, Vec::new())).collect();
    changes[1].content.stable = Some(stage.certificate(7));
    changes[2].content.prepared = vec![stage.prepared(null_choice(0, 3)), stage.prepared(null_choice(0, 9))];
    let plan = plan(&changes);
    assert_eq!(plan.stable.as_ref().map(Certificate::slot), Some(Slot(7)));
    assert_eq!(plan.digests.iter().map(|(slot, _)| slot.0).collect::<Vec<_>>(), [8, 9]);
    assert_eq!(plan.last_slot(), Slot(9));
}

/// PBFT-12, PBFT-13: a member joins f + 1 others that want a higher view. The timer starts with the quorum,
/// and the back-off is capped.
#[test]
fn pbft_12_a_member_joins_a_view_change_that_f_plus_one_members_request() {
    let mut stage = Stage::new(0);
    stage.receive(2, Message::ViewChange(stage.view_change(2, 9, Vec::new())));
    assert_eq!(stage.status_fact("view"), "0", "one may be a liar");
    stage.receive(3, Message::ViewChange(stage.view_change(3, 5, Vec::new())));
    assert_eq!(stage.status_fact("view"), "5", "the smallest of them");
    stage.advance_ms(5_000);
    assert!(stage.has_sent(|message| *message == Message::Complaint(View(5))), "a quorum wants five or more");
    stage.receive(3, Message::Complaint(View(5)));
    assert_eq!(stage.status_fact("view"), "6", "a member that has left counts as complaining");
}

/// PBFT-14: a member in a lower view receives the proof of the current one.
#[test]
fn pbft_14_a_member_in_an_old_view_is_sent_the_new_view_message() {
    let mut stage = Stage::new(1);
    for member in [2, 3] {
        stage.receive(member, Message::ViewChange(stage.view_change(member, 1, Vec::new())));
    }
    assert_eq!(stage.status_fact("view_active"), "true", "member 1 leads view 1");
    stage.take_sent();
    stage.advance_ms(1_000);
    stage.take_sent();
    let payload = body("one");
    let vote = stage.vote(0, Phase::PrePrepare, choice(0, 1, &payload));
    stage.receive(0, Message::PrePrepare { vote, body: Some(payload) });
    assert!(stage.has_sent(|message| matches!(message, Message::NewView(_))));
}

/// A10, GEN-2: a member keeps all its promises after a power cut, even if the journal was compacted.
#[test]
fn a10_votes_survive_a_restart_and_are_not_contradicted() {
    for journal_bytes in [usize::MAX, 100] {
        let mut stage = Stage::with(1, Limits { journal_bytes, ..Limits::default() });
        for (slot, text) in [(1, "one"), (2, "two")] {
            let payload = body(text);
            let vote = stage.vote(0, Phase::PrePrepare, choice(0, slot, &payload));
            stage.receive(0, Message::PrePrepare { vote, body: Some(payload) });
        }
        let first = choice(0, 1, &body("one"));
        stage.receive(2, Message::Prepare(stage.vote(2, Phase::Prepare, first)));
        let before = stage.replica.protocol().promises();
        stage.restart(History::default());
        assert_eq!(stage.replica.protocol().promises(), before);
        assert!(stage.replica.protocol().has_body(choice(0, 2, &body("two"))));
        stage.take_sent();
        stage.advance_ms(1_000);
        assert!(stage.has_sent(|message| matches!(message, Message::Commit(vote) if vote.choice == first)));
        let other = body("other");
        let vote = stage.vote(0, Phase::PrePrepare, choice(0, 2, &other));
        stage.take_sent();
        stage.receive(0, Message::PrePrepare { vote, body: Some(other.clone()) });
        let lapse = |message: &Message| matches!(message, Message::Prepare(vote) if vote.choice.digest == Some(other.digest()));
        assert!(!stage.has_sent(lapse));
    }
}

/// PBFT-5: a proposal above the window is kept until the checkpoint arrives that its primary has already
/// seen.
#[test]
fn pbft_5_a_proposal_above_the_window_waits_for_the_checkpoint() {
    let mut stage = Stage::new(1);
    let payload = body("far");
    let far = choice(0, 20, &payload);
    stage
        .receive(0, Message::PrePrepare { vote: stage.vote(0, Phase::PrePrepare, far), body: Some(payload) });
    assert!(!stage.has_sent(|message| matches!(message, Message::Prepare(_))));
    stage.receive(2, Message::Certified(stage.certificate(10)));
    assert!(stage.has_sent(|message| matches!(message, Message::Prepare(vote) if vote.choice == far)));
}

/// PBFT-15: certified blocks that do not arrive are fetched. A certificate of another block halts the member.
#[test]
fn pbft_15_blocks_are_fetched_up_to_a_certificate() {
    let mut stage = Stage::new(1);
    stage.receive(2, Message::Certified(stage.certificate(9)));
    stage.advance_ms(200);
    let goal = stage.certificate(9);
    assert_eq!(stage.jobs, [Job::Fetch { certificate: goal.clone() }]);
    stage.step(Input::Done(Outcome::Installed { position: goal.statement.position, block_hash: hash(9) }));
    assert_eq!(stage.replica.protocol().common().executed(), Slot(9));
    let mut other = Stage::new(1);
    let position = goal.statement.position;
    other.step(Input::Done(Outcome::Installed { position, block_hash: hash(1) }));
    other.receive(2, Message::Certified(goal));
    assert!(other.events.iter().any(|event| matches!(event, Event::Diverged { .. })));
    assert!(other.replica.wake_at().is_none() && other.replica.protocol().common().halted().is_some());
}

/// PBFT-22, PBFT-4: the primary proposes a lone transaction at once, and then batches. It proposes nothing
/// while no transaction waits.
#[test]
fn pbft_22_the_primary_fills_its_pipeline_and_no_more() {
    let mut stage = Stage::new(0);
    assert!(stage.jobs.is_empty());
    stage.step(Input::Demand { oldest_since: Some(Time(0)), turn_since: Some(Time(0)), bytes: 100 });
    assert_eq!(stage.jobs.len(), 1);
    stage.step(Input::Done(Outcome::Assembled(Some(body("one")))));
    assert!(stage.has_sent(|message| matches!(message, Message::PrePrepare { body: Some(_), .. })));
    stage.step(Input::Demand { oldest_since: Some(Time(0)), turn_since: Some(Time(0)), bytes: 100 });
    assert_eq!(stage.jobs.len(), 1, "a small rest waits for the instance in flight");
    for count in 2..=6 {
        stage.step(Input::Demand { oldest_since: Some(Time(0)), turn_since: Some(Time(0)), bytes: 1 << 20 });
        assert_eq!(stage.jobs.len(), count);
        stage.step(Input::Done(Outcome::Assembled(Some(body(&count.to_string())))));
    }
    stage.step(Input::Demand { oldest_since: Some(Time(0)), turn_since: Some(Time(0)), bytes: 1 << 20 });
    assert_eq!(stage.jobs.len(), 6, "six are in flight");
}

/// A proposal that the next view does not carry over returns to the pool.
#[test]
fn a_proposal_dropped_by_a_view_change_returns_to_the_mempool() {
    let mut stage = Stage::new(0);
    stage.step(Input::Demand { oldest_since: Some(Time(0)), turn_since: Some(Time(0)), bytes: 100 });
    let lost = body("lost");
    stage.step(Input::Done(Outcome::Assembled(Some(lost.clone()))));
    let mut other = Stage::new(1);
    for member in [2, 3] {
        other.receive(member, Message::ViewChange(other.view_change(member, 1, Vec::new())));
    }
    let begun = other.take_sent().into_iter().find(|message| matches!(message, Message::NewView(_))).unwrap();
    stage.receive(1, begun);
    assert!(stage.events.contains(&Event::Abandoned { digest: lost.digest() }));
}

/// The last block of an epoch is attested, and nothing after it is decided.
#[test]
fn the_last_block_of_an_epoch_is_attested_and_no_further_block_follows() {
    let mut stage = Stage::new(0);
    stage.step(Input::Demand { oldest_since: Some(Time(0)), turn_since: Some(Time(0)), bytes: 1 << 20 });
    stage.step(Input::Done(Outcome::Assembled(Some(body("one")))));
    stage.step(Input::Demand { oldest_since: Some(Time(0)), turn_since: Some(Time(0)), bytes: 1 << 20 });
    stage.step(Input::Done(Outcome::Assembled(Some(body("two")))));
    let one = choice(0, 1, &body("one"));
    for member in [1, 2] {
        stage.receive(member, Message::Prepare(stage.vote(member, Phase::Prepare, one)));
        stage.receive(member, Message::Commit(stage.vote(member, Phase::Commit, one)));
    }
    let position = Position { epoch: Epoch(0), slot: Slot(1) };
    assert_eq!(stage.appended.len(), 1);
    stage.step(Input::Done(Outcome::Ended { position }));
    stage.step(Input::Executed { position, block_hash: hash(1) });
    assert!(stage.has_sent(|message| matches!(message, Message::Attestation(_))));
    assert_eq!(stage.replica.status().waits_for, "the next epoch");
    let jobs = stage.jobs.len();
    stage.step(Input::Demand { oldest_since: Some(Time(0)), turn_since: Some(Time(0)), bytes: 1 << 20 });
    assert_eq!(stage.jobs.len(), jobs);
}

/// PBFT-18: a member complains about a primary that leaves its first sender out, however full the batches are.
#[test]
fn pbft_18_a_member_complains_about_a_censoring_primary_but_not_about_a_busy_one() {
    let complains = |blocks: u64, is_served: bool| {
        let mut stage = Stage::with(1, Limits { batch_bytes: 8, ..Limits::default() });
        for slot in 1..=blocks {
            let turn_since = Some(if is_served { stage.now } else { Time(0) });
            stage.step(Input::Demand { oldest_since: Some(Time(0)), turn_since, bytes: 10 });
            stage.advance_ms(200);
            stage.decide_next(slot);
        }
        stage.has_sent(|message| matches!(message, Message::Complaint(_)))
    };
    assert!(!complains(7, false), "four timeouts are not over");
    assert!(complains(8, false));
    assert!(!complains(12, true));
}

/// A member that has left its view knows from the others' standings when they go on without it.
#[test]
fn pbft_14_the_status_reports_when_a_quorum_is_still_active_in_a_lower_view() {
    let mut stage = Stage::new(1);
    [2, 3].into_iter().for_each(|member| stage.receive(member, Message::Complaint(View(0))));
    let sync_status = |view, is_active| {
        Message::Standing(super::messages::ViewStatus {
            view: View(view),
            is_active,
            executed: Slot(0),
            certified: Slot(0),
        })
    };
    [0, 2, 3].into_iter().for_each(|member| stage.receive(member, sync_status(0, true)));
    assert_eq!(stage.status_fact("alone"), "true");
    stage.receive(2, sync_status(1, false));
    assert_eq!(stage.status_fact("alone"), "false");
}

/// GEN-3: a member without a signer follows, and sends no signature of its own.
#[test]
fn gen_3_a_learner_follows_and_does_not_vote() {
    let mut stage = Stage::new(1);
    stage.config.signer = None;
    stage.restart(History::default());
    let payload = body("one");
    let one = choice(0, 1, &payload);
    stage.take_sent();
    stage
        .receive(0, Message::PrePrepare { vote: stage.vote(0, Phase::PrePrepare, one), body: Some(payload) });
    for member in [0, 2, 3] {
        stage.receive(member, Message::Commit(stage.vote(member, Phase::Commit, one)));
    }
    assert_eq!(stage.appended.len(), 1);
    stage.step(Input::Executed { position: stage.appended[0].0, block_hash: hash(1) });
    stage.step(Input::Demand { oldest_since: Some(Time(0)), turn_since: Some(Time(0)), bytes: 5 });
    stage.advance_ms(3_000);
    assert!(stage.sent.iter().all(|(_, message)| matches!(
        message,
        Message::Standing(_) | Message::AskBody { .. } | Message::Decided(_)
    )));
}

/// Messages and records decode to the original value. Bytes with a trailing byte do not decode.
#[test]
fn cry_4_messages_and_records_have_one_encoding() {
    let stage = Stage::new(1);
    let payload = body("one");
    let one = choice(0, 1, &payload);
    let change = stage.view_change(2, 1, vec![stage.prepared(one)]);
    let messages = [
        Message::PrePrepare { vote: stage.vote(0, Phase::PrePrepare, one), body: Some(payload.clone()) },
        Message::Commit(stage.vote(0, Phase::Commit, null_choice(3, 4))),
        Message::ViewChange(change.clone()),
        Message::AskBody { digest: payload.digest() },
        Message::Certified(stage.certificate(3)),
    ];
    for message in messages {
        let bytes = synod_types::codec::encode(&message);
        let read = synod_types::codec::decode::<Message, MESSAGE_LIMIT>(&bytes).unwrap();
        assert_eq!(read, message);
        let longer = [&bytes[..], &[0]].concat();
        assert!(synod_types::codec::decode::<Message, MESSAGE_LIMIT>(&longer).is_err());
    }
    let record = Record::ViewChange(change);
    let bytes = synod_types::codec::encode(&record);
    assert_eq!(synod_types::codec::decode::<Record, MESSAGE_LIMIT>(&bytes).unwrap(), record);
    let vote = synod_types::codec::encode(&Message::Commit(stage.vote(0, Phase::Commit, null_choice(3, 4))));
    assert_eq!(vote.len(), 4 + 4 + 8 + 8 + 1 + 1 + 64, "a vote's bytes");
}

#[test]
fn pbft_17_a_retransmitted_view_change_is_verified_once() {
    let mut stage = Stage::new(3);
    let prepared: Vec<_> = (1..=10).map(|slot| stage.prepared(null_choice(0, slot))).collect();
    let change = stage.view_change(2, 1, prepared.clone());
    for _ in 0..5 {
        stage.receive(2, Message::ViewChange(change.clone()));
    }
    assert_eq!(stage.config.horizon.checked(), 21, "the message, ten certificates and ten proposals");

    stage.receive(2, Message::ViewChange(stage.view_change(2, 2, prepared.clone())));
    assert_eq!(stage.config.horizon.checked(), 22, "the next view carries the same certificates");

    let mut forged = prepared;
    forged[0].prepares = forged[1].prepares.clone();
    assert!(stage.is_refused(2, Message::ViewChange(stage.view_change(2, 3, forged))));
}

/// Two Byzantine members of four can push the others into the last possible view, which has no successor.
#[test]
fn a9_a_member_signs_only_one_view_change_for_the_last_view() {
    let mut stage = Stage::new(1);
    for member in [0, 2] {
        stage.receive(member, Message::ViewChange(stage.view_change(member, u64::MAX, Vec::new())));
    }
    for member in [0, 2, 3] {
        stage.receive(member, Message::Complaint(View(u64::MAX)));
    }
    stage.advance_ms(60_000);
    let view_changes = stage.records.iter().filter(|record| matches!(record, Record::ViewChange(_)));
    assert_eq!(view_changes.count(), 1);
}
