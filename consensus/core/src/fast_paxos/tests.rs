//! Tests how a single Fast Paxos member responds to each message.
use std::assert_matches;

use synod_types::{Epoch, Position, Slot};

use super::coordinate::pick_safe_value;
use super::messages::{Message, Vote};
use super::stage::{Stage, ballot, classic, fast};
use super::*;
use crate::committee::stage::body;
use crate::committee::{Fault, History, Payload};
use crate::protocol::{Input, Peer};

/// FPX-1: the required quorum sizes, and both inequalities for all committee sizes.
#[test]
fn fpx_1_classic_and_fast_quorums_intersect_for_every_committee_size() {
    let sizes = |members, faults| {
        let Quorums { classic, fast, .. } = Quorums::new(members, faults);
        (classic, fast)
    };
    assert_eq!([sizes(3, 1), sizes(4, 1), sizes(5, 2), sizes(5, 1)], [(2, 3), (3, 3), (3, 4), (4, 4)]);
    assert_eq!([sizes(6, 2), sizes(7, 2), sizes(7, 3), sizes(9, 4)], [(4, 5), (5, 5), (4, 6), (5, 7)]);
    for members in 1..=64 {
        let Quorums { classic, fast, .. } = Quorums::new(members, (members - 1) / 2);
        assert!(2 * classic > members && 2 * fast + classic > 2 * members, "n = {members}");
    }
}

/// FPX-2: a ballot's classic round follows its fast one, and no other round lies between.
#[test]
fn fpx_2_a_classic_round_sorts_between_its_fast_round_and_the_next_ballot() {
    let one = ballot(3, 1);
    let other = ballot(3, 2);
    assert!(Round::fast(one) < Round::classic(one) && Round::classic(one) < Round::fast(other));
}

/// FPX-4: the normal case of one payload, at a member that did not propose it.
#[test]
fn fpx_4_a_member_votes_for_the_first_proposal_and_decides_on_a_fast_quorum() {
    let mut stage = Stage::new(1);
    let first = ballot(1, 0);
    let one = body("one");
    let other = body("other");
    stage.receive(2, Message::Propose { slot: Slot(1), body: Some(one.clone()) });
    assert!(stage.votes().is_empty(), "no round is open");
    stage.follow(first);
    assert_eq!(stage.votes(), [fast(first, 1, &one)]);
    assert_eq!(stage.records.len(), 3, "the promise, the body and the vote are written before that");
    stage.receive(3, Message::Propose { slot: Slot(1), body: Some(other) });
    assert_eq!(stage.votes().len(), 1, "one vote for each round");
    stage.receive(2, Message::Voted(fast(first, 1, &one)));
    assert!(stage.appended.is_empty(), "two of four decide nothing");
    stage.receive(3, Message::Voted(fast(first, 1, &one)));
    let position = Position { epoch: Epoch(0), slot: Slot(1) };
    assert_eq!(stage.appended, [(position, one.bytes().clone())]);
}

/// FPX-4: a member remembers its vote after a power cut.
#[test]
fn fpx_4_a_vote_survives_a_power_cut() {
    let mut stage = Stage::new(1);
    let first = ballot(1, 0);
    let one = body("one");
    let other = body("other");
    stage.follow(first);
    stage.receive(2, Message::Propose { slot: Slot(1), body: Some(one.clone()) });
    let before = stage.replica.protocol().promises();
    stage.restart(History::default());
    assert_eq!(stage.replica.protocol().promises(), before);
    stage.take_sent();
    stage.follow(first);
    stage.receive(3, Message::Propose { slot: Slot(1), body: Some(other) });
    assert!(stage.votes().is_empty(), "it has voted in this round");
}

/// For a member that missed the proposal, a vote replaces it.
#[test]
fn a_member_that_missed_the_proposal_votes_for_the_value_in_a_peers_vote() {
    let mut stage = Stage::new(1);
    let first = ballot(1, 0);
    let one = body("one");
    stage.follow(first);
    stage.receive(3, Message::Voted(fast(first, 1, &one)));
    assert!(stage.has_sent(|message| matches!(message, Message::AskBody { .. })) && stage.votes().is_empty());
    stage.receive(3, Message::Body(one.clone()));
    assert_eq!(stage.votes(), [fast(first, 1, &one)]);
}

/// FPX-5: the leader proposes the value that may be chosen already, otherwise the one with the most votes.
#[test]
fn fpx_5_recovery_picks_the_value_that_may_already_be_chosen() {
    let old = ballot(1, 0);
    let new = ballot(2, 1);
    let one = body("one");
    let other = body("other");
    assert_eq!(pick_safe_value(&[]), None, "nobody voted");
    let votes = [fast(old, 1, &other), fast(old, 1, &one), fast(old, 1, &one)];
    assert_eq!(pick_safe_value(&votes), Some(Some(one.digest())), "the fourth may have voted for it, too");
    assert_eq!(
        pick_safe_value(&votes[..1]),
        Some(Some(other.digest())),
        "chosen it cannot be, but it is there"
    );
    let later = [fast(old, 1, &one), fast(old, 1, &one), classic(new, 1, &other)];
    assert_eq!(pick_safe_value(&later), Some(Some(other.digest())), "the later round counts");
}

/// FPX-3: the leader proposes the reported values and fills gaps. Only the slots above are open.
#[test]
fn fpx_3_a_new_leader_opens_the_fast_round_only_above_all_reported_slots() {
    let mut stage = Stage::new(0);
    let one = body("one");
    stage.receive(1, Message::Heartbeat { ballot: ballot(1, 1) });
    let ours = stage.elect_as_leader(&[(1, vec![fast(ballot(1, 1), 2, &one)]), (2, Vec::new())]);
    let gap = Vote { digest: None, ..classic(ours, 1, &one) };
    assert_eq!(stage.sent_classic_proposals(), [gap, classic(ours, 2, &one)]);
    assert!(stage.has_sent(|message| *message == Message::AnyUncoordinated { ballot: ours, from: Slot(3) }));
}

/// FPX-7: two payloads collide in one slot. The leader picks one by the votes, in the classic round.
#[test]
fn fpx_7_the_leader_resolves_a_collision_in_a_classic_round() {
    let mut stage = Stage::new(0);
    stage.step(Input::Disconnected(Peer(3)));
    let ours = stage.elect_as_leader(&[(1, Vec::new()), (2, Vec::new())]);
    let one = body("one");
    let other = body("other");
    stage.receive(1, Message::Propose { slot: Slot(1), body: Some(one.clone()) });
    stage.receive(1, Message::Voted(fast(ours, 1, &one)));
    stage.receive(2, Message::Propose { slot: Slot(1), body: Some(other.clone()) });
    stage.receive(2, Message::Voted(fast(ours, 1, &other)));
    assert!(stage.sent_classic_proposals().is_empty(), "the fourth vote may still decide");
    stage.receive(3, Message::Voted(fast(ours, 1, &other)));
    let [recovery] = stage.sent_classic_proposals()[..] else {
        panic!("one proposal: {:?}", stage.sent_classic_proposals())
    };
    assert!(recovery.round.is_classic);
    stage.receive(1, Message::Voted(recovery));
    assert!(stage.appended.is_empty());
    stage.receive(2, Message::Voted(recovery));
    assert_eq!(stage.appended.len(), 1);
    assert_eq!(
        (stage.status_fact("collisions"), stage.status_fact("recoveries")),
        ("1".to_owned(), "1".to_owned())
    );
}

/// A member that has voted for `one` in a round with uncoordinated recovery, and holds `other`, too.
fn stage_with_collision(one: &Payload, other: &Payload) -> Stage {
    let mut stage = Stage::new(1);
    stage.receive(0, Message::AnyUncoordinated { ballot: ballot(1, 0), from: Slot(1) });
    stage.receive(2, Message::Propose { slot: Slot(1), body: Some(one.clone()) });
    stage.receive(3, Message::Propose { slot: Slot(1), body: Some(other.clone()) });
    stage
}

/// FPX-8: two members vote for each payload. Both sides pick the same one, without a proposal of the leader.
#[test]
fn fpx_8_members_resolve_a_collision_without_the_leader() {
    let first = ballot(1, 0);
    let a = body("one");
    let b = body("other");
    let picked = classic(first, 1, if a.digest() < b.digest() { &a } else { &b });
    for (one, other) in [(&a, &b), (&b, &a)] {
        let mut stage = stage_with_collision(one, other);
        for (member, payload) in [(0, other), (2, one), (3, other)] {
            assert_eq!(stage.votes().len(), 1);
            stage.receive(member, Message::Voted(fast(first, 1, payload)));
        }
        assert_eq!(stage.votes(), [fast(first, 1, one), picked]);
        stage.receive(2, Message::Voted(picked));
        stage.receive(3, Message::Voted(picked));
        assert_eq!(stage.appended.len(), 1);
    }
}

/// FPX-8: a member that missed a fast vote learns the picked value from a classic one.
#[test]
fn fpx_8_a_member_that_missed_fast_votes_adopts_the_value_of_a_classic_vote() {
    let first = ballot(1, 0);
    let one = body("one");
    let other = body("other");
    let mut stage = stage_with_collision(&one, &other);
    stage.receive(3, Message::Voted(classic(first, 1, &other)));
    assert_eq!(stage.votes(), [fast(first, 1, &one), classic(first, 1, &other)]);
}

/// FPX-8: the fourth vote stays away. Another member may have it, so the leader may pick only in a new ballot.
#[test]
fn fpx_8_the_leader_resolves_a_collision_in_a_new_ballot_if_a_vote_is_missing() {
    let mut stage = Stage::new(0);
    let first = stage.elect_as_leader(&[(1, Vec::new()), (2, Vec::new())]);
    let one = body("one");
    let other = body("other");
    stage.receive(1, Message::Propose { slot: Slot(1), body: Some(one.clone()) });
    let votes = [(1, fast(first, 1, &one)), (2, fast(first, 1, &other))];
    for _ in 0..4 {
        votes.iter().for_each(|(member, vote)| stage.receive(*member, Message::Voted(*vote)));
        stage.advance_ms(100);
    }
    assert!(stage.sent_classic_proposals().is_empty());
    let next = ballot(first.round + 1, 0);
    votes.iter().for_each(|(member, vote)| stage.receive_promise(*member, next, vec![*vote]));
    assert_eq!(stage.sent_classic_proposals(), [classic(next, 1, &one)]);
    assert!(stage.has_sent(|message| *message == Message::Any { ballot: next, from: Slot(2) }));
}

/// FPX-6: votes of a fast round and of the classic one after it do not add up.
#[test]
fn fpx_6_fast_and_classic_votes_do_not_add_up_to_a_quorum() {
    let mut stage = Stage::new(1);
    let first = ballot(1, 0);
    let one = body("one");
    stage.follow(first);
    stage.receive(2, Message::Propose { slot: Slot(1), body: Some(one.clone()) });
    stage.receive(0, Message::Voted(classic(first, 1, &one)));
    stage.receive(2, Message::Voted(fast(first, 1, &one)));
    assert!(stage.appended.is_empty());
}

/// FPX-9: after many collisions, only the leader proposes. It opens a fast round again after a while.
#[test]
fn fpx_9_after_many_collisions_the_leader_proposes_alone() {
    let mut stage = Stage::new(0);
    let first = stage.elect_as_leader(&[(1, Vec::new()), (2, Vec::new())]);
    for slot in 1..=3 {
        let one = body(&format!("one {slot}"));
        let other = body(&format!("other {slot}"));
        stage.receive(1, Message::Propose { slot: Slot(slot), body: Some(one.clone()) });
        for (member, payload) in [(1, &one), (2, &other), (3, &other)] {
            stage.receive(member, Message::Voted(fast(first, slot, payload)));
        }
    }
    let asks = |message: &Message| matches!(message, Message::Prepare { ballot, .. } if *ballot > first);
    assert!(stage.has_sent(asks), "a ballot whose fast round stays closed");
}

/// FPX-12: member 3 has voted for its own payload, which nobody received, and has crashed.
#[test]
fn fpx_12_the_leader_proposes_a_no_op_if_the_only_holder_of_a_payload_crashed() {
    let mut stage = Stage::new(0);
    let ours = stage.elect_as_leader(&[(1, Vec::new()), (2, Vec::new())]);
    let lost = fast(ours, 1, &body("lost"));
    stage.receive(3, Message::Voted(lost));
    let wait = |stage: &mut Stage, tenths| {
        for _ in 0..tenths {
            stage.advance_ms(100);
            [1, 2].into_iter().for_each(|member| stage.receive(member, Message::Following { ballot: ours }));
        }
        stage.has_sent(|message| *message == Message::Propose { slot: Slot(1), body: None })
    };
    assert!(!wait(&mut stage, 5), "the payload may still be on its way");
    assert!(wait(&mut stage, 30));
    let no_op = Vote { digest: None, ..lost };
    assert_eq!(stage.votes().first(), Some(&no_op));
    [1, 2].into_iter().for_each(|member| stage.receive(member, Message::Voted(no_op)));
    assert_eq!(stage.appended.len(), 1);
}

#[test]
fn a_new_leader_waits_for_the_payload_of_an_old_slot_before_it_starts_another_ballot() {
    let mut stage = Stage::new(0);
    let old = fast(ballot(1, 1), 1, &body("missing"));
    stage.receive(1, Message::Heartbeat { ballot: ballot(1, 1) });
    stage.receive(1, Message::Voted(old));
    let ours = stage.elect_as_leader(&[(1, vec![old]), (2, Vec::new())]);
    let is_later_prepare =
        |message: &Message| matches!(message, Message::Prepare { ballot, .. } if *ballot > ours);
    assert!(!stage.has_sent(is_later_prepare));

    for _ in 0..600 {
        stage.advance_ms(100);
        [1, 2].into_iter().for_each(|member| stage.receive(member, Message::Following { ballot: ours }));
    }
    assert!(stage.has_sent(is_later_prepare));
}

/// A leader whose fast quorum misses one vote decides with a classic one.
#[test]
fn the_leader_falls_back_to_a_classic_round_if_no_fast_quorum_votes() {
    let mut stage = Stage::with(5, 0);
    stage.step(Input::Disconnected(Peer(4)));
    let ours = stage.elect_as_leader(&[(1, Vec::new()), (2, Vec::new())]);
    let one = body("one");
    stage.receive(1, Message::Propose { slot: Slot(1), body: Some(one.clone()) });
    for member in [1, 2] {
        stage.receive(member, Message::Voted(fast(ours, 1, &one)));
    }
    assert!(stage.appended.is_empty() && stage.sent_classic_proposals().is_empty());
    for _ in 0..3 {
        for member in [1, 2, 3] {
            stage.receive(member, Message::Following { ballot: ours });
        }
        stage.advance_ms(100);
    }
    assert_eq!(stage.sent_classic_proposals()[0], classic(ours, 1, &one));
}

#[test]
fn malformed_and_impersonated_messages_are_rejected() {
    let stage = Stage::new(1);
    let bad = body("bad");
    assert_eq!(
        stage.expect_rejection(0, Message::Any { ballot: ballot(1, 2), from: Slot(1) }),
        Fault::Impersonation(MemberIndex(2))
    );
    let vote = fast(ballot(1, 0), 1, &bad);
    let fault_text = stage.expect_rejection(0, Message::Accept { vote, body: None }).to_string();
    assert_eq!(fault_text, "sent a wrong proposal: its round is fast");
    let invalid = Message::Propose { slot: Slot(1), body: Some(bad) };
    assert_matches!(stage.expect_rejection(0, invalid), Fault::InvalidPayload(_));
}
