//! Drills for Zab: fixed scenarios that detect mutants (deliberate bugs) which random simulations rarely
//! expose. Each drill returns true if its rule holds. A ZOOKEEPER number names the ZooKeeper bug that a drill
//! reproduces.

use synod_types::{Epoch, Position, Slot};

use crate::committee::stage::body;
use crate::committee::{Event, History, Job, MemberIndex, Outcome};
use crate::protocol::{Input, Protocol};
use crate::zab::messages::{Basis, Entry, Message, Record, State, Vote};
use crate::zab::stage::{Stage, entry, point};
use crate::zab::{Limits, Point, Zab, ZabEpoch};

/// Returns a member that follows member 0 in Zab epoch 1 and has committed one transaction.
fn with_one_committed() -> Stage {
    let mut stage = synced_follower();
    let payload = body("one");
    stage.propose(0, entry(1, 1, 1, &payload), &payload);
    stage.receive(0, Message::Commit { epoch: ZabEpoch(1), through: Slot(1) });
    stage
}

/// Returns a member with an empty log that follows member 0 in the broadcast phase of Zab epoch 1.
fn synced_follower() -> Stage {
    let mut stage = Stage::new(1);
    stage.receive_history(0, 1, Basis::Diff(Point::default()), Vec::new());
    stage.receive(0, Message::CommitLeader { epoch: ZabEpoch(1), through: Slot(0) });
    stage
}

/// Lets the member lose its leader, and returns the log state that it reports in its election vote.
fn state_in_next_election_vote(stage: &mut Stage) -> Option<State> {
    stage.take_sent();
    stage.advance_ms(5_000);
    stage.sent.iter().rev().find_map(|(_, message)| match message {
        Message::Vote(vote) => vote.state,
        _ => None,
    })
}

/// Checks that a prospective leader does not send NEWLEADER if a follower has a newer history (ZAB-2).
pub fn a_leader_with_an_older_history_does_not_send_new_leader() -> bool {
    let mut stage = Stage::new(2);
    let epoch = stage.start_discovery(&[0, 1]);
    let state = State { current: ZabEpoch(0), last: point(0, 1, 1) };
    stage.receive(0, Message::AckEpoch { epoch, counts: true, state });
    !stage.has_sent(|message| matches!(message, Message::NewLeader { .. }))
}

/// ZAB-2, ZOOKEEPER-2845: a proposal that a member has received but not logged is not part of its history.
pub fn an_election_vote_reports_only_logged_proposals() -> bool {
    let mut stage = with_one_committed();
    let late = entry(1, 2, 2, &body("two"));
    stage.receive(0, Message::Propose { entry: late, body: None });
    state_in_next_election_vote(&mut stage).is_some_and(|state| state.last == point(1, 1, 1))
}

/// Checks that a member's ACKEPOCH counts for only one prospective leader per Zab epoch (ZAB-3).
pub fn an_epoch_is_promised_to_only_one_leader() -> bool {
    let mut stage = Stage::new(1);
    stage.follow(0, 4);
    stage.advance_ms(5_000);
    stage.take_sent();
    stage.follow(2, 4);
    let counts = |message: &Message| matches!(message, Message::AckEpoch { counts: true, .. });
    stage.has_sent(|message| matches!(message, Message::AckEpoch { .. })) && !stage.has_sent(counts)
}

/// ZAB-4, ZOOKEEPER-4643: a member writes the new epoch only after it has the complete history.
pub fn the_history_is_journalled_before_the_current_epoch() -> bool {
    let mut stage = Stage::new(1);
    stage.receive_history(0, 1, Basis::Diff(Point::default()), vec![entry(1, 1, 1, &body("one"))]);
    stage.restart(History::default());
    let before = stage.replica.protocol().promises().current;
    stage.receive_history(0, 1, Basis::Diff(Point::default()), vec![entry(1, 1, 1, &body("one"))]);
    stage.receive(0, Message::Body(body("one")));
    let kinds = stage.records.iter().map(|record| match record {
        Record::Accepted { .. } => 'a',
        Record::Body { .. } => 'b',
        Record::Logged(_) => 'l',
        Record::Current(_) => 'c',
        _ => '?',
    });
    before == ZabEpoch(0) && kinds.collect::<String>().ends_with("blc")
}

/// Checks that acknowledgements are sent only after the journal is synced (ZAB-4, ZOOKEEPER-3911 and 4646).
pub fn acknowledgements_wait_for_the_journal() -> bool {
    let epoch = ZabEpoch(1);
    let through = Slot(1);
    let acknowledged = [Message::Ack { epoch, through }, Message::AckLeader { epoch, through }];
    !acknowledged.iter().any(Zab::is_promise_free)
}

/// Checks that proposals received during synchronisation are acknowledged only after NEWLEADER is
/// acknowledged (ZAB-4, ZOOKEEPER-4685).
pub fn no_proposal_is_acknowledged_before_the_history() -> bool {
    let mut stage = Stage::new(1);
    let one = body("one");
    let two = body("two");
    stage.receive_history(0, 1, Basis::Diff(Point::default()), vec![entry(1, 1, 1, &one)]);
    stage.propose(0, entry(1, 2, 2, &two), &two);
    let is_early = stage.has_sent(|message| matches!(message, Message::Ack { .. }));
    stage.receive(0, Message::Body(one));
    let acknowledged: Vec<Message> = stage.take_sent();
    let of = |wanted: &Message| acknowledged.iter().position(|message| message == wanted);
    let leader = Message::AckLeader { epoch: ZabEpoch(1), through: Slot(1) };
    let epoch = ZabEpoch(1);
    let proposal = Message::Ack { epoch, through: Slot(2) };
    !is_early && of(&leader).is_some() && of(&leader) < of(&proposal)
}

/// Checks that a leader's current epoch survives a restart (ZAB-5).
pub fn a_leaders_current_epoch_survives_a_restart() -> bool {
    let mut stage = Stage::new(2);
    let epoch = stage.lead(&[0, 1]);
    stage.restart(History::default());
    stage.replica.protocol().promises().current == epoch
}

/// Checks that a follower that was sent NEWLEADER also receives the proposals made while it synchronises
/// (ZAB-6).
pub fn a_synchronising_follower_also_receives_new_proposals() -> bool {
    let mut stage = Stage::new(2);
    let epoch = stage.start_discovery(&[0, 1]);
    for member in [0, 1] {
        stage.receive(member, Message::AckEpoch { epoch, counts: true, state: State::default() });
    }
    stage.receive(0, Message::AckLeader { epoch, through: Slot(0) });
    stage.take_sent();
    stage.offer_payload(&body("one"));
    let late = MemberIndex(1).peer();
    stage.sent.is_empty()
        || stage
            .sent
            .iter()
            .any(|(to, message)| *to == Some(late) && matches!(message, Message::Propose { .. }))
}

/// Checks that a follower that joins late learns of all commits: COMMIT-LD must name the leader's newest
/// committed slot, not just the end of the history with which the leader started (ZAB-6).
pub fn a_late_follower_is_sent_the_leaders_newest_commit_index() -> bool {
    let mut stage = Stage::new(2);
    let epoch = stage.lead(&[0]);
    stage.offer_payload(&body("one"));
    stage.receive(0, Message::Ack { epoch, through: Slot(1) });
    stage.receive(1, Message::FollowerInfo { accepted: ZabEpoch(0), votes: true });
    stage.receive(1, Message::AckEpoch { epoch, counts: true, state: State::default() });
    stage.take_sent();
    stage.receive(1, Message::AckLeader { epoch, through: Slot(1) });
    stage.has_sent(|message| *message == Message::CommitLeader { epoch, through: Slot(1) })
}

/// ZAB-7, ZOOKEEPER-4925: a proposal after a gap is neither logged nor acknowledged, and a history with a gap
/// is rejected.
pub fn a_proposal_after_a_gap_is_neither_logged_nor_acknowledged() -> bool {
    let mut stage = with_one_committed();
    let two = body("two");
    let three = body("three");
    stage.take_sent();
    stage.propose(0, entry(1, 3, 3, &three), &three);
    let is_skipped =
        stage.last() != point(1, 1, 1) || stage.has_sent(|message| matches!(message, Message::Ack { .. }));
    let history = Message::NewLeader {
        epoch: ZabEpoch(1),
        basis: Basis::Diff(point(1, 1, 1)),
        entries: vec![entry(1, 3, 3, &three)],
    };
    let is_refused = stage.is_refused(0, history);
    stage.propose(0, entry(1, 2, 2, &two), &two);
    !is_skipped && is_refused && stage.last() == point(1, 3, 3)
}

/// ZAB-8: TRUNC never removes a committed transaction.
pub fn truncation_never_removes_a_committed_transaction() -> bool {
    let mut stage = with_one_committed();
    stage.advance_ms(5_000);
    stage.receive_history(2, 2, Basis::Trunc(Point::default()), Vec::new());
    stage.events.iter().any(|event| matches!(event, Event::Diverged { .. })) && stage.last() == point(1, 1, 1)
}

/// Checks that a stale TRUNC from the same leader does not remove transactions that the follower has
/// acknowledged since (ZAB-8).
pub fn a_stale_truncation_keeps_acknowledged_transactions() -> bool {
    let mut stage = Stage::new(1);
    let one = body("one");
    let two = body("two");
    let three = body("three");
    stage.receive_history(0, 1, Basis::Diff(Point::default()), Vec::new());
    stage.propose(0, entry(1, 1, 1, &one), &one);
    stage.propose(0, entry(1, 2, 2, &two), &two);
    stage.advance_ms(5_000);
    stage.receive_history(2, 2, Basis::Trunc(point(1, 1, 1)), Vec::new());
    stage.propose(2, entry(2, 1, 2, &three), &three);
    stage.advance_ms(5_000);
    stage.receive_history(2, 2, Basis::Trunc(point(1, 1, 1)), Vec::new());
    stage.last() == point(2, 1, 2)
}

/// Checks that an interrupted synchronisation leaves the follower's history unchanged (ZAB-8,
/// ZOOKEEPER-5094).
pub fn an_interrupted_synchronisation_leaves_the_log_unchanged() -> bool {
    let mut stage = with_one_committed();
    stage.advance_ms(5_000);
    let two = body("two");
    let three = body("three");
    let entries = vec![entry(2, 1, 2, &two), entry(2, 2, 3, &three)];
    stage.receive_history(2, 2, Basis::Diff(point(1, 1, 1)), entries);
    stage.receive(2, Message::Body(two));
    let kept = stage.records.clone();
    state_in_next_election_vote(&mut stage).is_some_and(|state| state.last == point(1, 1, 1))
        && stage.records == kept
}

/// Checks that a follower discards a proposal whose transaction batch is still missing when the leader is
/// lost. The proposal must not be logged when the batch arrives later (ZAB-9, ZOOKEEPER-4712).
pub fn a_follower_discards_unlogged_proposals_when_it_loses_its_leader() -> bool {
    let mut stage = with_one_committed();
    let two = body("two");
    let three = body("three");
    stage.receive(0, Message::Propose { entry: entry(1, 2, 2, &two), body: None });
    stage.propose(0, entry(1, 3, 3, &three), &three);
    stage.advance_ms(5_000);
    stage.receive(0, Message::Body(two));
    stage.last() == point(1, 1, 1)
}

/// Checks that an election vote, which describes the log, is sent only after the log is durable (ZAB-9,
/// ZOOKEEPER-4712).
pub fn an_election_vote_waits_for_the_journal_sync() -> bool {
    !Zab::is_promise_free(&Message::Vote(Vote::default()))
}

/// Checks that a leader steps down when it loses its followers (ZAB-10).
pub fn a_leader_without_followers_steps_down() -> bool {
    let mut stage = Stage::new(2);
    stage.lead(&[0, 1]);
    let did_lead = stage.replica.protocol().is_leading();
    stage.advance_ms(3_000);
    did_lead && !stage.replica.protocol().is_leading()
}

/// Checks that a member that joins an election late follows a candidate that has already moved on to Zab's
/// discovery phase. The member could not count a quorum itself, because the candidate's supporters have
/// stopped sending votes.
pub fn a_late_voter_follows_a_candidate_that_is_already_in_discovery() -> bool {
    let mut stage = Stage::with_members(5, 3, Limits::default());
    let supports = Some(MemberIndex(4));
    let looks = Vote { supports, state: Some(State::default()), hears: 5, ..Vote::default() };
    stage.receive(4, Message::Vote(looks));
    let informs = |stage: &Stage| stage.has_sent(|message| matches!(message, Message::FollowerInfo { .. }));
    let counts = !informs(&stage);
    stage.receive(4, Message::Vote(Vote { hears: Vote::GATHERS, ..looks }));
    counts && informs(&stage)
}

/// Checks that a follower abandons a silent leader quickly, even after many failed attempts have lengthened
/// the timeout.
pub fn a_follower_abandons_a_silent_leader_quickly() -> bool {
    let limits = Limits { timeout_cap_ms: 6_400, ..Limits::default() };
    let base = limits.base_timeout_ms;
    let cap = limits.timeout_cap_ms;
    let mut stage = Stage::with_members(3, 1, limits);
    for epoch in 1..=12 {
        stage.follow(0, epoch);
        stage.advance_ms(2 * cap);
    }
    stage.follow(0, 13);
    stage.advance_ms(2 * base);
    let is_patient = stage.status_fact("phase") != "election";
    stage.advance_ms(cap / 2);
    is_patient && stage.status_fact("phase") == "election"
}

/// Checks that a follower's timeout does not keep doubling when its attempts to join a leader fail
/// immediately, here because the leader offers an outdated Zab epoch.
pub fn join_attempts_that_fail_immediately_do_not_double_the_timeout() -> bool {
    let mut stage = Stage::new(1);
    stage.follow(0, 9);
    stage.advance_ms(5_000);
    let base = Limits::default().base_timeout_ms;
    for _ in 0..20 {
        stage.receive(0, Message::Ping { epoch: ZabEpoch(9), through: None });
        stage.receive(0, Message::NewEpoch { epoch: ZabEpoch(3) });
    }
    stage.receive(0, Message::Ping { epoch: ZabEpoch(9), through: None });
    let follows = stage.status_fact("phase") == "discovery";
    stage.advance_ms(8 * base);
    follows && stage.status_fact("phase") == "election"
}

/// Checks that when a former leader's proposal is truncated from its log, the transactions return to the
/// mempool.
pub fn truncated_transactions_return_to_the_mempool() -> bool {
    let mut stage = Stage::new(1);
    let epoch = stage.lead(&[0]);
    let payload = body("one");
    stage.offer_payload(&payload);
    let is_logged = stage.last() == point(epoch.0, 1, 1);
    stage.advance_ms(60_000);
    stage.receive_history(2, epoch.0 + 1, Basis::Trunc(Point::default()), Vec::new());
    let free = Event::Abandoned { digest: payload.digest() };
    is_logged && stage.last() == Point::default() && stage.events.contains(&free)
}

/// Checks that a prospective leader returns to election when a member that it needs has already promised a
/// later Zab epoch.
pub fn a_leader_with_an_outdated_epoch_returns_to_election() -> bool {
    let mut stage = Stage::with_members(5, 3, Limits::default());
    let epoch = stage.start_discovery(&[0, 1]);
    let gathers = stage.status_fact("phase") == "discovery";
    let late = Vote { accepted: ZabEpoch(epoch.0 + 10), state: Some(State::default()), ..Vote::default() };
    stage.receive(2, Message::Vote(late));
    gathers && stage.status_fact("phase") == "election"
}

/// Checks that a member without a leader fetches the certified blocks, as it must when all other members have
/// moved to the next committee epoch.
pub fn a_member_without_a_leader_fetches_certified_blocks() -> bool {
    let mut stage = Stage::new(1);
    let certificate = stage.certificate(3);
    stage.receive(0, Message::Certified(certificate));
    stage.advance_ms(500);
    let is_patient = stage.jobs.is_empty();
    stage.advance_ms(5_000);
    is_patient && stage.jobs.iter().any(|job| matches!(job, Job::Fetch { .. }))
}

/// Checks that log slots decided after the last block of a committee epoch are not passed to the ledger.
pub fn slots_after_an_epochs_last_block_are_not_delivered() -> bool {
    let mut stage = with_one_committed();
    let two = body("two");
    stage.step(Input::Done(Outcome::Ended { position: Position { epoch: Epoch(0), slot: Slot(1) } }));
    stage.propose(0, entry(1, 2, 2, &two), &two);
    stage.receive(0, Message::Commit { epoch: ZabEpoch(1), through: Slot(2) });
    stage.appended.len() == 1
}

/// Checks that a member sends even a large payload of a certified block, because a follower would not fetch that block.
pub fn a_follower_is_sent_even_large_final_payloads() -> bool {
    let payload = body(&"x".repeat(2 * Limits::default().final_payload_bytes));
    let mut stage = synced_follower();
    stage.propose(0, entry(1, 1, 1, &payload), &payload);
    stage.receive(0, Message::Commit { epoch: ZabEpoch(1), through: Slot(1) });
    stage.execute(1);
    stage.receive(0, Message::Certified(stage.certificate(1)));
    stage.receive(2, Message::AskBody { digest: payload.digest() });
    stage.has_sent(|message| matches!(message, Message::Body(_)))
}

/// Returns two entries whose payloads the member under test has not received.
fn two_entries() -> Vec<Entry> {
    vec![entry(1, 1, 1, &body("one")), entry(1, 2, 2, &body("two"))]
}

/// Delivers `count` heartbeats of member 0, each after a silence of `gap_ms`.
fn receive_heartbeats(stage: &mut Stage, count: usize, gap_ms: u64) {
    for _ in 0..count {
        stage.advance_ms(gap_ms);
        stage.receive(0, Message::Ping { epoch: ZabEpoch(1), through: Some(Slot(2)) });
    }
}

/// True if the member has requested exactly these payloads since the last call, all from member 0.
fn has_requested(stage: &mut Stage, texts: &[&str]) -> bool {
    let leader = Some(MemberIndex(0).peer());
    let expected = texts.iter().map(|text| (leader, Message::AskBody { digest: body(text).digest() }));
    stage.sent.drain(..).filter(|(_, message)| matches!(message, Message::AskBody { .. })).eq(expected)
}

/// Checks that a follower repeats a lost request to its leader after one timeout, and the next one as soon as that
/// payload arrives. The rule holds for certified blocks, in both the synchronisation and the broadcast phase.
pub fn a_follower_repeats_a_lost_request() -> bool {
    let mut synchronising = Stage::new(1);
    synchronising.receive_history(0, 1, Basis::Diff(Point::default()), two_entries());
    let mut synchronised = synced_follower();
    for entry in two_entries() {
        synchronised.receive(0, Message::Propose { entry, body: None });
    }
    [synchronising, synchronised].into_iter().all(|mut stage| {
        stage.receive(0, Message::Certified(stage.certificate(2)));
        receive_heartbeats(&mut stage, 3, 100);
        let requests_once = has_requested(&mut stage, &["one", "two"]);
        receive_heartbeats(&mut stage, 2, 100);
        let repeats_first = has_requested(&mut stage, &["one"]);
        stage.receive(0, Message::Body(body("one")));
        requests_once && repeats_first && has_requested(&mut stage, &["two"])
    })
}

/// Checks that a follower does not repeat its requests merely because a busy link has delivered nothing for long.
pub fn a_silent_link_causes_no_repeated_request() -> bool {
    let mut stage = Stage::new(1);
    stage.receive_history(0, 1, Basis::Diff(Point::default()), two_entries());
    receive_heartbeats(&mut stage, 1, 8_000);
    stage.receive_history(0, 1, Basis::Diff(Point::default()), two_entries());
    has_requested(&mut stage, &["one", "two"])
}

/// Checks that a leader steps down once it has used up its epoch's counter.
pub fn a_leader_steps_down_when_its_zxid_counter_runs_out() -> bool {
    let mut stage = Stage::with_members(3, 2, Limits { counter_limit: 1, ..Limits::default() });
    let epoch = stage.lead(&[0, 1]);
    let was_leading = stage.replica.protocol().is_leading();
    stage.offer_payload(&body("one"));
    stage.receive(0, Message::Ack { epoch, through: Slot(1) });
    stage.execute(1);
    was_leading && !stage.replica.protocol().is_leading()
}
