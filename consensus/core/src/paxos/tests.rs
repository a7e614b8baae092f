//! Tests how a single Multi-Paxos member responds to each message.
use std::assert_matches;

use synod_types::{Epoch, Position, Slot};

use super::messages::{Message, Promise, SyncStatus, Vote};
use super::prepare::values_to_repropose;
use super::stage::{Stage, ballot, vote};
use super::*;
use crate::ballots::ROUND_LIMIT;
use crate::ballots::promises::PART_LIMIT;
use crate::committee::rules::Rules as _;
use crate::committee::stage::{body, hash};
use crate::committee::{Certificate, Event, Fault, History, Job, Outcome};
use crate::protocol::Input;

fn is_accepted(wanted: Vote) -> impl Fn(&Message) -> bool {
    move |message| *message == Message::Accepted(wanted)
}

/// MPX-2, MPX-7: the normal case for one payload, at a follower.
#[test]
fn mpx_2_a_follower_accepts_learns_delivers_and_attests() {
    let mut stage = Stage::new(1);
    let payload = body("one");
    let one = vote(1, 0, 1, &payload);
    stage.receive(0, Message::Prepare { ballot: one.ballot, from: Slot(1) });
    assert_eq!(stage.records, [Record::Promised(one.ballot)], "before the promise is said");
    assert!(stage.has_sent(|message| matches!(message, Message::Promise(_))));
    stage.receive(0, Message::Accept { vote: one, body: Some(payload.clone()) });
    assert!(stage.has_sent(is_accepted(one)));
    assert_eq!(stage.records.len(), 3, "the body and the acceptance are written before that");
    assert!(stage.appended.is_empty(), "it does not know yet that it is chosen");
    stage.receive(0, Message::Commit { ballot: one.ballot, through: Slot(1) });
    let position = Position { epoch: Epoch(0), slot: Slot(1) };
    assert_eq!(stage.appended, [(position, payload.bytes().clone())]);
    stage.take_sent();
    stage.execute(1);
    assert!(stage.has_sent(|message| matches!(message, Message::Attestation(_))));
    let statement = stage.certificate(1).statement;
    let theirs = crate::committee::Attestation::new(&stage.committee, &stage.signers[0], statement);
    stage.receive(0, Message::Attestation(theirs));
    let is_certified = |event: &Event| matches!(event, Event::Certified(known) if known.slot() == Slot(1));
    assert!(stage.events.iter().any(is_certified), "two of three are a majority");
}

/// MPX-2: a member refuses ballots below its promise, and accepts equal or higher ones. The promise rises
/// with them.
#[test]
fn mpx_2_accepting_a_proposal_raises_the_promise_so_lower_ballots_are_rejected() {
    let mut stage = Stage::new(1);
    let payload = body("one");
    let low = vote(1, 0, 1, &payload);
    let high = vote(2, 2, 1, &payload);
    stage.receive(2, Message::Accept { vote: high, body: Some(payload.clone()) });
    assert!(stage.has_sent(is_accepted(high)));
    stage.take_sent();
    let refused = |ballot| Message::Refused { ballot, promised: high.ballot };
    stage.receive(0, Message::Accept { vote: low, body: None });
    stage.receive(0, Message::Prepare { ballot: low.ballot, from: Slot(1) });
    stage.receive(0, Message::Heartbeat { ballot: low.ballot });
    assert_eq!(stage.take_sent(), vec![refused(low.ballot); 3]);
    stage.receive(2, Message::Accept { vote: high, body: None });
    assert_eq!(stage.take_sent(), [Message::Accepted(high)], "a repetition is answered again");
    stage.restart(History::default());
    stage.take_sent();
    stage.receive(0, Message::Accept { vote: low, body: None });
    assert_eq!(stage.take_sent(), [refused(low.ballot)], "and the promise survives a power cut");
}

/// A member requests a missing body, and votes only once it has it.
#[test]
fn mpx_2_a_member_requests_a_missing_payload_and_votes_only_when_it_arrives() {
    let mut stage = Stage::new(1);
    let payload = body("one");
    let one = vote(1, 0, 1, &payload);
    stage.receive(0, Message::Accept { vote: one, body: None });
    assert!(
        stage.has_sent(|message| matches!(message, Message::AskBody { .. }))
            && !stage.has_sent(is_accepted(one))
    );
    stage.receive(2, Message::Body(body("unasked")));
    stage.receive(2, Message::Body(payload));
    assert!(stage.has_sent(is_accepted(one)));
    assert_eq!(stage.replica.protocol().common().sizes()[0], 1, "a body that nobody asked for is dropped");
}

/// MPX-1: a ballot is written before it is used, and is not used again after a restart.
#[test]
fn mpx_1_a_ballot_is_never_used_twice() {
    let mut stage = Stage::new(0);
    stage.run_pre_vote([1].into_iter());
    let first = stage.last_prepare_ballot().unwrap();
    assert_eq!(stage.records, [Record::Promised(first)]);
    stage.restart(History::default());
    stage.take_sent();
    stage.run_pre_vote([1].into_iter());
    assert!(stage.last_prepare_ballot().unwrap() > first);
}

/// MPX-12: if only one member has lost the leader, it gets no quorum, and so starts no ballot.
#[test]
fn mpx_12_the_pre_vote_stops_an_isolated_member_from_deposing_a_live_leader() {
    let mut stage = Stage::new(1);
    stage.receive(0, Message::Heartbeat { ballot: ballot(1, 0) });
    stage.take_sent();
    stage.receive(2, Message::Probe { ballot: ballot(2, 2) });
    assert!(stage.take_sent().is_empty(), "it hears its leader");
    stage.advance_ms(401);
    stage.take_sent();
    stage.receive(2, Message::Probe { ballot: ballot(2, 2) });
    assert!(stage.has_sent(|message| matches!(message, Message::Willing { .. })));
    let mut deaf = Stage::new(2);
    deaf.advance_ms(60_000);
    assert!(deaf.has_sent(|message| matches!(message, Message::Probe { .. })));
    assert!(deaf.last_prepare_ballot().is_none() && deaf.records.is_empty(), "it asks, and raises nothing");
}

/// MPX-12: nobody else can lead a committee of one, so its member does not wait for a leader after a restart.
#[test]
fn mpx_12_a_lone_member_leads_at_once_after_a_restart() {
    let mut stage = Stage::with(1, 0, super::Limits::default());
    stage.advance_ms(1);
    assert!(stage.replica.protocol().is_leading());
    stage.restart(crate::committee::History::default());
    stage.advance_ms(1);
    assert!(stage.replica.protocol().is_leading());
}

/// MPX-12: a leader that no quorum follows steps down.
#[test]
fn mpx_12_a_leader_without_followers_steps_down() {
    let mut stage = Stage::new(0);
    let ours = stage.elect_as_leader(&[(1, Vec::new())]);
    assert!(stage.replica.protocol().is_leading());
    for _ in 0..8 {
        stage.advance_ms(500);
        stage.receive(1, Message::Following { ballot: ours });
    }
    assert!(stage.replica.protocol().is_leading(), "one of two others is enough");
    stage.advance_ms(1_000);
    assert!(!stage.replica.protocol().is_leading());
}

/// MPX-12: the back-off doubles with each failed ballot.
#[test]
fn mpx_12_failed_ballots_back_off() {
    let mut stage = Stage::new(0);
    for failed in 1..4u64 {
        stage.take_sent();
        while stage.last_prepare_ballot().is_none() {
            stage.run_pre_vote([1].into_iter());
        }
        let lost = stage.last_prepare_ballot().unwrap();
        stage.receive(2, Message::Refused { ballot: lost, promised: ballot(lost.round + 5, 2) });
        assert_eq!(stage.status_fact("failed_ballots"), failed.to_string());
        assert_eq!(stage.status_fact("timeout_ms"), (400 << failed).to_string());
    }
}

/// MPX-3: a promise counts only when all its parts have arrived. A repetition that is divided differently
/// does not complete it.
#[test]
fn mpx_3_a_promise_counts_only_when_all_its_parts_have_arrived() {
    let mut stage = Stage::new(0);
    stage.receive(1, Message::Heartbeat { ballot: ballot(1, 1) });
    stage.run_pre_vote([1].into_iter());
    let ballot = stage.last_prepare_ballot().unwrap();
    let payload = body("one");
    let part = |part, slots: &[u64], trimmed: Option<Certificate>| {
        let accepted = slots.iter().map(|slot| vote(1, 1, *slot, &payload)).collect();
        Message::Promise(Promise { ballot, from: Slot(1), part, parts: 2, trimmed, accepted })
    };
    stage.receive(1, part(0, &[1, 2], None));
    stage.receive(1, part(0, &[1, 2], None));
    assert!(!stage.replica.protocol().is_leading());
    stage.receive(1, part(1, &[4], Some(stage.certificate(1))));
    assert!(!stage.replica.protocol().is_leading(), "slot 3 is in neither");
    stage.receive(1, part(0, &[2, 3], Some(stage.certificate(1))));
    assert!(stage.replica.protocol().is_leading());
    let proposed: Vec<u64> = stage.sent.iter().filter_map(|(_, message)| slot_of(message)).collect();
    assert_eq!(proposed, [2, 3, 4]);
}

fn slot_of(message: &Message) -> Option<u64> {
    if let Message::Accept { vote, .. } = message { Some(vote.slot.0) } else { None }
}

/// MPX-3: an acceptor reports all accepted values, in as many parts as needed.
#[test]
fn mpx_3_a_promise_reports_all_accepted_values_in_several_parts() {
    let mut stage = Stage::new(1);
    let payload = body("one");
    for slot in 1..=5 {
        stage.receive(0, Message::Accept { vote: vote(1, 0, slot, &payload), body: Some(payload.clone()) });
    }
    stage.take_sent();
    stage.receive(2, Message::Prepare { ballot: ballot(2, 2), from: Slot(2) });
    let promises = stage.take_sent().into_iter().filter_map(|message| match message {
        Message::Promise(promise) => Some(promise),
        _ => None,
    });
    let parts: Vec<(u32, u32, Vec<u64>)> = promises
        .map(|it| (it.part, it.parts, it.accepted.iter().map(|vote| vote.slot.0).collect()))
        .collect();
    assert_eq!(parts, [(0, 2, vec![2, 3]), (1, 2, vec![4, 5])]);
}

/// MPX-4: a certificate settles the slots that an acceptor has trimmed. The leader fetches them, and proposes
/// only above them.
#[test]
fn mpx_4_a_new_leader_fetches_trimmed_slots_instead_of_filling_them_with_no_ops() {
    let mut stage = Stage::new(0);
    stage.receive(1, Message::Heartbeat { ballot: ballot(1, 1) });
    stage.run_pre_vote([1].into_iter());
    let ballot = stage.last_prepare_ballot().unwrap();
    let payload = body("six");
    let accepted = vec![vote(1, 1, 6, &payload)];
    let trimmed = Some(stage.certificate(4));
    stage.take_sent();
    stage.receive(
        1,
        Message::Promise(Promise { ballot, from: Slot(1), part: 0, parts: 1, trimmed, accepted }),
    );
    let sent = stage.take_sent();
    let proposed: Vec<u64> = sent.iter().filter_map(slot_of).collect();
    assert_eq!(proposed, [5, 6], "a no-op for the gap above, nothing below");
    stage.advance_ms(110);
    assert_eq!(stage.jobs, [Job::Fetch { certificate: stage.certificate(4) }]);
    let position = Position { epoch: Epoch(0), slot: Slot(4) };
    stage.step(Input::Done(Outcome::Installed { position, block_hash: hash(4) }));
    assert_eq!(stage.replica.protocol().common().executed(), Slot(4));
}

/// MPX-4: an acceptor's promise has the certificate for its trimmed slots.
#[test]
fn mpx_4_a_promise_includes_the_certificate_for_trimmed_slots() {
    let mut stage = Stage::new(1);
    stage.receive(0, Message::Certified(stage.certificate(3)));
    stage.take_sent();
    stage.receive(2, Message::Prepare { ballot: ballot(2, 2), from: Slot(2) });
    let trimmed = stage.take_sent().into_iter().find_map(|message| match message {
        Message::Promise(promise) => promise.trimmed,
        _ => None,
    });
    assert_eq!(trimmed.map(|it| it.slot()), Some(Slot(3)));
}

/// MPX-5: the value of the highest ballot wins. A gap below the highest reported slot gets a no-op. The slots
/// above that one are free.
#[test]
fn mpx_5_the_highest_ballot_decides_and_gaps_are_filled() {
    let old = body("old");
    let new = body("new");
    let votes = [vote(2, 1, 2, &new), vote(1, 0, 2, &old), vote(1, 0, 4, &old), vote(9, 0, 1, &old)];
    let planned: Vec<_> = values_to_repropose(Slot(1), &votes).into_iter().collect();
    let digests = [Some(new.digest()), None, Some(old.digest())];
    assert_eq!(planned, [2, 3, 4].map(Slot).into_iter().zip(digests).collect::<Vec<_>>());
    assert!(values_to_repropose(Slot(7), &[]).is_empty());
}

/// MPX-5: a recovered value does not stop the leader if the only member with its body is down. The leader
/// starts another ballot, and the members that answer do not report the value.
#[test]
fn mpx_5_a_leader_retries_with_a_higher_ballot_if_a_reported_payload_is_unavailable() {
    let mut stage = Stage::new(0);
    stage.receive(1, Message::Heartbeat { ballot: ballot(1, 1) });
    let first = stage.elect_as_leader(&[(1, vec![vote(1, 1, 1, &body("lost"))])]);
    stage.take_sent();
    for _ in 0..4 {
        stage.advance_ms(300);
        stage.receive(2, Message::Following { ballot: first });
    }
    let second = stage.last_prepare_ballot().unwrap();
    assert!(second > first);
    stage.take_sent();
    stage.receive_promise(2, second, Vec::new());
    assert!(stage.replica.protocol().is_leading());
    stage.offer_payload(&body("new"));
    let is_fresh = |message: &Message| matches!(message, Message::Accept { vote, body: Some(_) } if vote.slot == Slot(1));
    assert!(stage.has_sent(is_fresh));
}

/// MPX-6: only a quorum in the new ballot chooses a recovered value. Votes of other ballots do not count.
#[test]
fn mpx_6_votes_of_two_ballots_are_never_counted_together() {
    let mut stage = Stage::with(5, 0, Limits { promise_part: 2, ..Limits::default() });
    stage.receive(1, Message::Heartbeat { ballot: ballot(1, 1) });
    let payload = body("one");
    let old = vote(1, 1, 1, &payload);
    let ours = stage.elect_as_leader(&[(1, vec![old]), (2, Vec::new())]);
    stage.receive(1, Message::Body(payload.clone()));
    let again = Vote { ballot: ours, ..old };
    stage.receive(1, Message::Accepted(again));
    stage.receive(1, Message::Accepted(again));
    stage.receive(2, Message::Accepted(old));
    stage.receive(3, Message::Accepted(old));
    assert!(stage.appended.is_empty(), "two of five in this ballot");
    stage.receive(4, Message::Accepted(again));
    assert_eq!(stage.appended.len(), 1);
}

/// MPX-7: a ballot's commit index does not cover another ballot's proposals.
#[test]
fn mpx_7_a_commit_index_does_not_commit_proposals_of_another_ballot() {
    let mut stage = Stage::new(1);
    let payload = body("old");
    stage.receive(0, Message::Accept { vote: vote(1, 0, 1, &payload), body: Some(payload.clone()) });
    stage.receive(2, Message::Commit { ballot: ballot(2, 2), through: Slot(1) });
    assert!(stage.appended.is_empty());
    stage.take_sent();
    stage.advance_ms(100);
    assert!(stage.has_sent(|message| matches!(message, Message::Standing(_))), "it asks instead");
    let other = body("new");
    stage.receive(2, Message::Chosen { slot: Slot(1), digest: Some(other.digest()) });
    stage.receive(2, Message::Body(other.clone()));
    assert_eq!(stage.appended[0].1, *other.bytes());
}

/// MPX-7: a commit index that arrives before its proposal is remembered.
#[test]
fn mpx_7_a_commit_index_that_arrives_before_its_proposal_still_commits_it() {
    let mut stage = Stage::new(1);
    let payload = body("one");
    stage.receive(0, Message::Commit { ballot: ballot(1, 0), through: Slot(1) });
    stage.receive(0, Message::Accept { vote: vote(1, 0, 1, &payload), body: Some(payload) });
    assert_eq!(stage.appended.len(), 1);
}

/// MPX-8: slots reach the ledger in order, even if they are chosen out of order.
#[test]
fn mpx_8_chosen_slots_are_delivered_in_order_once_the_gap_is_filled() {
    let mut stage = Stage::new(1);
    for slot in [3u64, 2] {
        let payload = body(&slot.to_string());
        stage.receive(0, Message::Chosen { slot: Slot(slot), digest: Some(payload.digest()) });
        stage.receive(0, Message::Body(payload));
    }
    assert!(stage.appended.is_empty());
    stage.receive(0, Message::Chosen { slot: Slot(1), digest: None });
    let slots: Vec<u64> = stage.appended.iter().map(|(position, _)| position.slot.0).collect();
    assert_eq!(slots, [1, 2, 3]);
    assert!(stage.appended[0].1.is_empty(), "a no-op is an empty block");
}

/// MPX-10: decisions after the epoch's last block are void. That block's certificate ends the epoch.
#[test]
fn mpx_10_slots_after_the_last_block_of_an_epoch_are_not_delivered() {
    let mut stage = Stage::new(1);
    stage.receive(0, Message::Chosen { slot: Slot(1), digest: None });
    let position = Position { epoch: Epoch(0), slot: Slot(1) };
    stage.step(Input::Done(Outcome::Ended { position }));
    stage.execute(1);
    stage.receive(0, Message::Chosen { slot: Slot(2), digest: None });
    assert_eq!(stage.appended.len(), 1);
    assert!(stage.replica.protocol().common().end_certificate().is_none());
    stage.receive(0, Message::Certified(stage.certificate(1)));
    assert_eq!(stage.replica.protocol().common().end_certificate().map(Certificate::slot), Some(Slot(1)));
    stage.take_sent();
    stage.advance_ms(5_000);
    assert!(!stage.has_sent(|message| matches!(message, Message::Probe { .. })), "nobody leads it any more");
}

/// An executed slot without a certificate is decided again, for members that lack its block.
#[test]
fn an_executed_slot_is_proposed_again_until_it_is_certified() {
    let mut stage = Stage::new(0);
    let payload = body("one");
    let first = stage.elect_as_leader(&[(1, Vec::new())]);
    stage.offer_payload(&payload);
    stage
        .receive(1, Message::Accepted(Vote { ballot: first, slot: Slot(1), digest: Some(payload.digest()) }));
    stage.execute(1);
    stage.restart(History {
        executed: Slot(1),
        block_hash: hash(1),
        uncertified: vec![hash(1)],
        ..History::default()
    });
    stage.take_sent();
    let second = stage.elect_as_leader(&[(2, Vec::new())]);
    let again = Vote { ballot: second, slot: Slot(1), digest: Some(payload.digest()) };
    assert!(stage.has_sent(|message| matches!(message, Message::Accept { vote, .. } if *vote == again)));
    stage.receive(2, Message::AskBody { digest: payload.digest() });
    assert!(stage.has_sent(|message| matches!(message, Message::Body(_))));
}

/// A proposal leaves before the leader's own acceptance is durable; its commit index does not.
#[test]
fn gen_1_votes_and_commits_wait_for_the_journal_sync_but_proposals_do_not() {
    let index = Message::Commit { ballot: ballot(1, 0), through: Slot(1) };
    let proposal = Message::Accept { vote: vote(1, 0, 1, &body("one")), body: None };
    assert!(Paxos::is_promise_free(&proposal));
    let accepted = Message::Accepted(vote(1, 0, 1, &body("one")));
    let chosen = Message::Chosen { slot: Slot(1), digest: None };
    let prepare = Message::Prepare { ballot: ballot(1, 0), from: Slot(1) };
    for promise in [index, accepted, chosen, prepare] {
        assert!(!Paxos::is_promise_free(&promise), "{promise:?}");
    }
}

#[test]
fn malformed_and_impersonated_messages_are_rejected() {
    let stage = Stage::new(1);
    let stolen = Message::Heartbeat { ballot: ballot(1, 2) };
    assert_eq!(stage.expect_rejection(0, stolen), Fault::Impersonation(crate::committee::MemberIndex(2)));
    for round in [0, ROUND_LIMIT + 1, u64::MAX] {
        let refused = stage.expect_rejection(0, Message::Probe { ballot: ballot(round, 0) });
        assert_eq!(refused.to_string(), format!("uses ballot {round}.0, which is invalid"));
    }
    let payload = body("one");
    let promise = |accepted, part| {
        let ballot = ballot(2, 1);
        Message::Promise(Promise { ballot, from: Slot(1), part, parts: 1, trimmed: None, accepted })
    };
    for wrong in [
        promise(Vec::new(), 1),
        promise(vec![vote(1, 0, 1, &payload); 2], 0),
        promise(vec![vote(3, 0, 1, &payload)], 0),
        promise(vec![vote(1, 0, u64::MAX, &payload)], 0),
        promise((0..=PART_LIMIT as u64).map(|slot| vote(1, 0, slot + 1, &payload)).collect(), 0),
    ] {
        assert!(stage.expect_rejection(0, wrong).to_string().starts_with("sent a wrong promise: "));
    }
    let bad = body("bad");
    let proposal = Message::Accept { vote: vote(1, 0, 1, &bad), body: Some(bad) };
    assert_matches!(stage.expect_rejection(0, proposal), Fault::InvalidPayload(_));
    let other = Message::Accept { vote: vote(1, 0, 1, &payload), body: Some(body("two")) };
    assert_eq!(stage.expect_rejection(0, other), Fault::WrongBody);
}

/// A compacted journal keeps all promises, and a restart restores them.
#[test]
fn gen_13_a_compacted_journal_restores_all_promises_and_votes() {
    let limits = Limits { journal_bytes: 600, ..Limits::default() };
    let mut stage = Stage::with(3, 1, limits);
    for slot in 1..=9u64 {
        let payload = body(&slot.to_string());
        stage.receive(0, Message::Accept { vote: vote(1, 0, slot, &payload), body: Some(payload) });
    }
    assert_matches!(stage.records[0], Record::Promised(_), "it began anew");
    let before = stage.replica.protocol().promises();
    stage.restart(History::default());
    assert_eq!(stage.replica.protocol().promises(), before);
    assert!(before.accepted.values().all(|vote| stage.replica.protocol().stands_on_body(*vote)));
}

/// A lagging member sends its standing, and receives the chosen values.
#[test]
fn a_lagging_member_is_sent_the_chosen_values() {
    let mut stage = Stage::new(1);
    stage.receive(0, Message::Chosen { slot: Slot(1), digest: None });
    stage.take_sent();
    let sync_status = SyncStatus { executed: Slot(0), certified: Slot(0) };
    stage.receive(2, Message::Standing(sync_status));
    assert_eq!(stage.take_sent(), [Message::Chosen { slot: Slot(1), digest: None }]);
}

/// Behind a gap, more chosen payloads arrive than a member holds without a vote. No certificate may ever come
/// for them, because it may need this member's attestation.
#[test]
fn a_chosen_payload_that_was_dropped_is_requested_again() {
    let mut stage = Stage::with(3, 1, Limits::default());
    let payloads: Vec<_> = (2..=70).map(|slot| (Slot(slot), body(&slot.to_string()))).collect();
    for (slot, payload) in &payloads {
        stage.receive(0, Message::Chosen { slot: *slot, digest: Some(payload.digest()) });
        stage.receive(0, Message::Body(payload.clone()));
    }
    stage.receive(0, Message::Chosen { slot: Slot(1), digest: None });
    assert_eq!(stage.appended.len(), 64, "the payload of slot 65 was dropped");
    for _ in 0..2 {
        stage.take_sent();
        stage.advance_ms(300);
        for (_, payload) in &payloads {
            if stage.has_sent(|message| *message == Message::AskBody { digest: payload.digest() }) {
                stage.receive(0, Message::Body(payload.clone()));
            }
        }
    }
    assert_eq!(stage.appended.len(), 70);
}
