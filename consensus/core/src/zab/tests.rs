//! Tests of one member under Zab, including ZooKeeper's published defects.
use std::assert_matches;

use synod_types::Slot;

use super::messages::{Basis, Entry, Message, Record, State, Vote};
use super::stage::{Stage, entry, point, zxid};
use super::zxid::{Point, ZabEpoch};
use super::*;
use crate::committee::stage::body;
use crate::committee::{Fault, History, Job};
use crate::drills::zab as drills;
use crate::protocol::Input;

/// ZooKeeper's published defects that led to these rules. Each has a drill here, which also catches the
/// mutant with its number.
macro_rules! zookeeper {
    ($($(#[$attribute:meta])* $name:ident: $drill:ident;)*) => {
        $($(#[$attribute])* #[test] fn $name() { assert!(drills::$drill()); })*
    };
}

zookeeper! {
    /// Transactions that were only in memory counted in the election, and servers diverged.
    zookeeper_2845_an_election_vote_reports_only_logged_proposals: an_election_vote_reports_only_logged_proposals;
    /// Followers acknowledged before the log was synced, so committed transactions could be lost.
    zookeeper_3911_acknowledgements_wait_for_the_journal: acknowledgements_wait_for_the_journal;
    /// `currentEpoch` was written before the history, so committed transactions were truncated after a crash.
    zookeeper_4643_the_history_is_journalled_before_the_current_epoch: the_history_is_journalled_before_the_current_epoch;
    /// ACK-LD left before the history was synced.
    zookeeper_4646_acknowledgements_wait_for_the_journal: acknowledgements_wait_for_the_journal;
    /// The ACK of a proposal left before the ACK of NEWLEADER.
    zookeeper_4685_no_proposal_is_acknowledged_before_the_history: no_proposal_is_acknowledged_before_the_history;
    /// A server logged requests for a role that it had left.
    zookeeper_4712_a_follower_discards_unlogged_proposals_when_it_loses_its_leader: a_follower_discards_unlogged_proposals_when_it_loses_its_leader;
    zookeeper_4712_an_election_vote_waits_for_the_journal_sync: an_election_vote_waits_for_the_journal_sync;
    /// A gap in a leader's messages became a gap in every log.
    zookeeper_4925_a_proposal_after_a_gap_is_neither_logged_nor_acknowledged: a_proposal_after_a_gap_is_neither_logged_nor_acknowledged;
    /// An interrupted synchronization left half of the history in memory.
    zookeeper_5094_an_interrupted_synchronisation_leaves_the_log_unchanged: an_interrupted_synchronisation_leaves_the_log_unchanged;
    /// Found by model checking the protocol's description: a follower that joined during synchronization
    /// missed proposals.
    zab_6_a_synchronising_follower_also_receives_new_proposals: a_synchronising_follower_also_receives_new_proposals;
    /// Found in the same way: a follower that joined late learned of too few commits.
    zab_6_a_late_follower_is_sent_the_leaders_newest_commit_index: a_late_follower_is_sent_the_leaders_newest_commit_index;
}

/// ZAB-6: a proposal that arrives twice, within the history and by itself, is logged once.
#[test]
fn zab_6_a_proposal_that_comes_twice_is_logged_once() {
    let mut stage = Stage::new(1);
    let one = body("one");
    let first = entry(1, 1, 1, &one);
    stage.follow(0, 1);
    stage.propose(0, first, &one);
    stage.receive_history(0, 1, Basis::Diff(Point::default()), vec![first]);
    stage.propose(0, first, &one);
    let logged = stage.records.iter().filter(|record| matches!(record, Record::Logged(_))).count();
    assert_eq!((logged, stage.last()), (1, point(1, 1, 1)));
    stage.receive(0, Message::CommitLeader { epoch: ZabEpoch(1), through: Slot(1) });
    assert_eq!(stage.appended.len(), 1);
}

/// ZAB-1: names are ordered by epoch, then counter. A leader whose counter is used up ends its epoch.
#[test]
fn zab_1_a_leader_starts_a_new_epoch_when_its_zxid_counter_runs_out() {
    assert!(zxid(1, u32::MAX) < zxid(2, 1) && zxid(2, 1) < zxid(2, 2));
    assert!(zxid(1, 7).is_followed_by(zxid(1, 8)) && zxid(1, 7).is_followed_by(zxid(4, 1)));
    assert!(!zxid(1, 7).is_followed_by(zxid(1, 9)) && !zxid(1, 7).is_followed_by(zxid(2, 2)));
    assert!(!zxid(1, u32::MAX).is_followed_by(zxid(1, 0)) && !zxid(2, 1).is_followed_by(zxid(1, 2)));
    let mut stage = Stage::with_members(3, 2, Limits { counter_limit: 2, ..Limits::default() });
    let epoch = stage.lead(&[0, 1]);
    for slot in 1..=2 {
        stage.offer_payload(&body(&slot.to_string()));
        stage.receive(0, Message::Ack { epoch, through: Slot(slot) });
        stage.execute(slot);
    }
    assert!(!stage.replica.protocol().is_leading(), "nothing is left to name the third by");
    let state = State { current: epoch, last: stage.last() };
    let supports = Some(MemberIndex(2));
    let vote = Vote { accepted: epoch, state: Some(state), supports, hears: 2 };
    stage.receive(0, Message::Vote(vote));
    stage.receive(0, Message::FollowerInfo { accepted: epoch, votes: true });
    assert_eq!(stage.last_new_epoch(), Some(ZabEpoch(epoch.0 + 1)));
}

/// ZAB-3: NEWEPOCH is above all epochs that the quorum accepted. A member that accepted a later one refuses
/// it.
#[test]
fn zab_3_a_new_epoch_is_higher_than_every_epoch_that_the_quorum_accepted() {
    let mut stage = Stage::new(2);
    let vote = Vote { supports: Some(MemberIndex(2)), ..Vote::default() };
    stage.receive(0, Message::Vote(vote));
    stage.receive(0, Message::FollowerInfo { accepted: ZabEpoch(7), votes: true });
    assert_eq!(stage.last_new_epoch(), Some(ZabEpoch(8)));
    let mut other = Stage::new(1);
    other.follow(0, 9);
    other.advance_ms(5_000);
    other.take_sent();
    other.receive(2, Message::Ping { epoch: ZabEpoch(5), through: Some(Slot(0)) });
    assert!(
        other.has_sent(|message| *message == Message::FollowerInfo { accepted: ZabEpoch(9), votes: true })
    );
    assert!(!other.has_sent(|message| matches!(message, Message::AckEpoch { .. })));
}

/// ZAB-4, ZAB-8: in one step, a follower cuts off the transactions that the leader lacks, and appends the
/// leader's.
#[test]
fn zab_4_a_follower_truncates_its_log_and_appends_the_leaders_entries_atomically() {
    let mut stage = Stage::new(1);
    let one = body("one");
    let two = body("two");
    let other = body("other");
    stage.receive_history(0, 1, Basis::Diff(Point::default()), Vec::new());
    stage.propose(0, entry(1, 1, 1, &one), &one);
    stage.propose(0, entry(1, 2, 2, &two), &two);
    stage.advance_ms(5_000);
    stage.receive(2, Message::Body(other.clone()));
    stage.receive_history(2, 2, Basis::Trunc(point(1, 1, 1)), vec![entry(2, 1, 2, &other)]);
    assert_eq!(stage.last(), point(1, 2, 2), "its body is awaited, and nothing is cut off before");
    stage.receive(2, Message::Body(other));
    assert_eq!(stage.last(), point(2, 1, 2));
    let log = stage.replica.protocol().promises().log;
    let current = ZabEpoch(2);
    stage.restart(History::default());
    let kept = stage.replica.protocol().promises();
    assert_eq!((kept.log, kept.current), (log, current), "the journal says the same");
}

/// GEN-13: a rewritten journal restores the same state.
#[test]
fn gen_13_a_compacted_journal_restores_the_same_epochs_and_log() {
    let limits = Limits { journal_bytes: 2_000, window: 12, in_flight: 6, ..Limits::default() };
    let mut stage = Stage::with_members(3, 1, limits);
    stage.receive_history(0, 3, Basis::Diff(Point::default()), Vec::new());
    for slot in 1..=30u32 {
        let payload = body(&slot.to_string());
        stage.propose(0, entry(3, slot, slot.into(), &payload), &payload);
        stage.receive(0, Message::CommitLeader { epoch: ZabEpoch(3), through: Slot(slot.into()) });
        stage.execute(slot.into());
        stage.receive(0, Message::Certified(stage.certificate(slot.into())));
    }
    assert!(stage.records.len() < 90, "it began anew: {}", stage.records.len());
    let before = stage.replica.protocol().promises();
    let certificate = Some(stage.certificate(30));
    let history = History { executed: Slot(30), certificate, ..History::default() };
    stage.restart(history);
    let after = stage.replica.protocol().promises();
    assert_eq!((before.accepted, before.current), (after.accepted, after.current));
    assert_eq!(before.log.last(), after.log.last());
}

/// Followers take no part in elections. So a member that does not hear its leader cannot depose it.
#[test]
fn a_follower_ignores_election_votes() {
    let mut stage = Stage::new(1);
    stage.receive_history(0, 1, Basis::Diff(Point::default()), Vec::new());
    stage.take_sent();
    let state = Some(State { current: ZabEpoch(9), last: point(9, 9, 9) });
    stage.receive(2, Message::Vote(Vote { state, hears: 3, ..Vote::default() }));
    assert_eq!(stage.take_sent(), []);
    assert_eq!(stage.status_fact("leader"), "none", "it is not established yet");
    stage.receive(0, Message::CommitLeader { epoch: ZabEpoch(1), through: Slot(0) });
    assert_eq!(
        (stage.status_fact("leader"), stage.status_fact("phase")),
        ("0".to_owned(), "broadcast".to_owned())
    );
}

/// Messages with invalid content are refused before they reach the machine.
#[test]
fn messages_out_of_bounds_are_refused() {
    let stage = Stage::new(1);
    let history = |entries: Vec<Entry>| Message::NewLeader {
        epoch: ZabEpoch(2),
        basis: Basis::Diff(Point::default()),
        entries,
    };
    let one = body("one");
    let refused = |message| stage.expect_rejection(0, message);
    let assert_fault =
        |message, expected: &str| assert_eq!(stage.expect_rejection(0, message).to_string(), expected);
    assert_fault(Message::NewEpoch { epoch: ZabEpoch(0) }, "uses epoch 0, which no leader has");
    let far = ZabEpoch(super::messages::EPOCH_LIMIT + 1);
    let info = Message::FollowerInfo { accepted: far, votes: true };
    assert_fault(info, &format!("uses epoch {far}, which no leader has"));
    assert_fault(history(vec![entry(1, 2, 2, &one)]), "sent a wrong history: it has a hole");
    assert_fault(history(vec![entry(3, 1, 1, &one)]), "sent a wrong history: it is later than its leader");
    let wrong = Message::Propose { entry: entry(1, 1, 1, &one), body: Some(body("other")) };
    assert_eq!(refused(wrong), Fault::WrongBody);
    let bad = body("bad");
    let invalid = Message::Propose { entry: entry(1, 1, 1, &bad), body: Some(bad) };
    assert_matches!(refused(invalid), Fault::InvalidPayload(_));
    let statement = stage.certificate(1).statement;
    let theirs = crate::committee::Attestation::new(&stage.committee, &stage.signers[2], statement);
    assert_eq!(refused(Message::Attestation(theirs)), Fault::Impersonation(MemberIndex(2)));
}

fn payload_requests(stage: &mut Stage) -> usize {
    stage.take_sent().iter().filter(|message| matches!(message, Message::AskBody { .. })).count()
}

#[test]
fn a_follower_repeats_its_request_as_soon_as_its_leader_has_reconnected() {
    let mut stage = Stage::new(1);
    stage.receive_history(0, 1, Basis::Diff(Point::default()), vec![entry(1, 1, 1, &body("one"))]);
    assert_eq!(payload_requests(&mut stage), 1);
    stage.step(Input::Disconnected(MemberIndex(0).peer()));
    assert_eq!(payload_requests(&mut stage), 0);
    stage.receive(0, Message::Ping { epoch: ZabEpoch(1), through: None });
    assert_eq!(payload_requests(&mut stage), 1);
}

#[test]
fn a_synchronised_follower_keeps_a_payload_that_arrives_after_its_history_has_expired() {
    let mut stage = Stage::new(1);
    let history = vec![entry(1, 1, 1, &body("one"))];
    stage.receive_history(0, 1, Basis::Diff(Point::default()), Vec::new());
    stage.receive_history(0, 1, Basis::Diff(Point::default()), history.clone());
    for _ in 0..5 {
        stage.advance_ms(300);
        stage.receive(0, Message::Ping { epoch: ZabEpoch(1), through: None });
    }
    stage.receive(0, Message::Body(body("one")));
    stage.receive_history(0, 1, Basis::Diff(Point::default()), history);
    assert_eq!(stage.last(), point(1, 1, 1));
}

#[test]
fn a_slow_download_postpones_the_block_fetch_for_as_long_as_it_has_taken() {
    let mut stage = Stage::new(1);
    stage.receive_history(0, 1, Basis::Diff(Point::default()), vec![entry(1, 1, 1, &body("one"))]);
    stage.receive(2, Message::Certified(stage.certificate(1)));
    stage.advance_ms(10_000);
    stage.receive(0, Message::Body(body("one")));
    stage.advance_ms(9_000);
    assert!(stage.jobs.is_empty());
    stage.advance_ms(2_000);
    assert_matches!(stage.jobs[..], [Job::Fetch { .. }]);
}

#[test]
fn the_block_fetch_waits_while_the_largest_payload_may_be_crossing_a_slow_link() {
    let mut stage = Stage::new(1);
    stage.receive_history(0, 1, Basis::Diff(Point::default()), vec![entry(1, 1, 1, &body("one"))]);
    stage.receive(2, Message::Certified(stage.certificate(1)));
    stage.advance_ms(120_000);
    assert!(stage.jobs.is_empty());
    stage.advance_ms(40_000);
    assert_matches!(stage.jobs[..], [Job::Fetch { .. }]);
}
