//! Tests of members under EPaxos, step by step. They include the published bugs of other implementations.
use std::assert_matches;
use std::cell::Cell;

use std::collections::BTreeMap;

use super::messages::{Command, Kind, Phase, State, Value};
use super::recover::{RecoveryDecision, decide_recovery};
use super::stage::{Members, Stage, ballot, payload_id, value, vector_of};
use super::*;
use crate::committee::rules::Rules as _;
use crate::committee::stage::body;
use crate::committee::{Event, Fault, History, Job, Measurements, Outcome, Payload, Reach};
use crate::protocol::{Input, Peer};

fn deliver_all(_: u8, _: u8, _: &Message) -> bool {
    true
}

#[test]
fn an_uncontended_payload_commits_on_the_fast_path_and_every_member_executes_it() {
    for members in [1, 2, 3, 5, 7] {
        let mut all = Members::new(members);
        all.0[0].offer_payload(&body("one"));
        all.exchange_messages(deliver_all);
        for stage in &all.0 {
            assert_eq!(stage.appended.len(), 1, "n = {members}");
            assert_eq!(stage.replica.protocol().slots(), 2, "two cuts, and nothing open");
        }
        assert_eq!(all.0[0].replica.protocol().exchanges(), (1, 0));
    }
}

/// Concurrent payloads that interfere get the same order at all members.
#[test]
fn epx_3_concurrent_conflicting_payloads_get_the_same_order_at_every_member() {
    for members in [3_u8, 4, 5] {
        let mut all = Members::new(members);
        for round in 0..6 {
            for at in 0..members {
                all.0[usize::from(at)].offer_payload(&body(&format!("{round} of {at}")));
            }
            all.exchange_messages(deliver_all);
            all.exchange_messages_for_ms(100, deliver_all);
        }
        all.exchange_messages_for_ms(1_000, deliver_all);
        let chains = all.chains();
        assert_eq!(chains[0].len(), 6 * usize::from(members));
        assert!(chains.iter().all(|chain| *chain == chains[0]), "n = {members}");
        assert!(
            all.0.iter().any(|stage| stage.replica.protocol().exchanges().1 > 0),
            "some needed two exchanges"
        );
    }
}

/// A published bug (Sutra 2019): one variable held both the promised and the accepted ballot. So an old value
/// seemed newer than a later one.
#[test]
fn epx_5_a_promise_does_not_raise_the_accepted_ballot() {
    let mut stage = Stage::with(3, 1);
    let id = payload_id(1, 0);
    let one = body("one");
    stage.receive_proposal(0, 1, vec![0, 0, 0], &one);
    let accept = Message::Accept { id, ballot: ballot(1, 2), value: value(&one, vec![0, 0, 0]) };
    stage.receive(2, accept);
    stage.receive(0, Message::Recover { id, ballot: ballot(3, 0) });
    stage.receive(2, Message::Recover { id, ballot: ballot(4, 2) });
    let state = stage.durable_state(id);
    assert_eq!((state.accepted, state.promised), (ballot(1, 2), ballot(4, 2)));
    let reported = |message: &Message| matches!(message, Message::Report { state, .. } if state.accepted == ballot(1, 2));
    assert!(stage.has_sent(reported));
    let accepted = |round, body| State {
        accepted: ballot(round, 2),
        promised: ballot(9, 2),
        phase: Phase::Accepted,
        value: Some(value(body, vec![0, 0, 0])),
        initial: None,
    };
    let reports =
        BTreeMap::from([(MemberIndex(1), accepted(1, &one)), (MemberIndex(2), accepted(2, &body("new")))]);
    assert_eq!(
        decide_recovery(id, &reports, Quorums::new(3, 1)),
        RecoveryDecision::Accept(value(&body("new"), vec![0, 0, 0]))
    );
}

fn pre_accepted(body: &Payload, initial: Vec<u64>, deps: Vec<u64>) -> State {
    State {
        phase: Phase::PreAccepted,
        value: Some(value(body, deps)),
        initial: Some(value(body, initial)),
        ..State::default()
    }
}

/// A published bug: a recovery adopted dependencies that only one member had added. The coordinator may have
/// committed without them.
#[test]
fn epx_20_recovery_never_adopts_dependencies_that_only_one_member_added() {
    let id = payload_id(1, 0);
    let one = body("one");
    let quorums = Quorums::new(3, 1);
    let added = pre_accepted(&one, vec![0, 0, 0], vec![0, 0, 4]);
    let reports = |second: State| BTreeMap::from([(MemberIndex(1), added.clone()), (MemberIndex(2), second)]);
    assert_eq!(
        decide_recovery(id, &reports(State::default()), quorums),
        RecoveryDecision::Accept(Value::nop(3))
    );
    let untouched = pre_accepted(&one, vec![0, 0, 0], vec![0, 0, 0]);
    let proposed = RecoveryDecision::Accept(value(&one, vec![0, 0, 0]));
    assert_eq!(decide_recovery(id, &reports(untouched.clone()), quorums), proposed, "it may be committed");
    let with_coordinator = BTreeMap::from([(MemberIndex(0), untouched.clone()), (MemberIndex(1), untouched)]);
    assert_eq!(
        decide_recovery(id, &with_coordinator, quorums),
        RecoveryDecision::Accept(Value::nop(3)),
        "it is not, and never will"
    );
}

/// A published bug: the check whether enough members agree looked at the wrong ones, and always passed.
#[test]
fn epx_20_recovery_counts_only_reports_that_match_the_initial_proposal() {
    let id = payload_id(1, 0);
    let one = body("one");
    let quorums = Quorums::new(5, 2);
    let states = [
        pre_accepted(&one, vec![0; 5], vec![0; 5]),
        pre_accepted(&one, vec![0; 5], vec![0, 0, 0, 0, 1]),
        State::default(),
    ];
    let reports: BTreeMap<_, _> = (1..).map(MemberIndex).zip(states.clone()).collect();
    assert_eq!(
        decide_recovery(id, &reports, quorums),
        RecoveryDecision::Accept(Value::nop(5)),
        "one of three agrees"
    );
    let [first, _, last] = states;
    let reports: BTreeMap<_, _> = (1..).map(MemberIndex).zip([first.clone(), first, last]).collect();
    assert_eq!(decide_recovery(id, &reports, quorums), RecoveryDecision::Accept(value(&one, vec![0; 5])));
}

/// A published bug: the answer to a proposal was not durable, and a power cut erased it.
#[test]
fn epx_5_a_pre_accept_response_is_the_same_after_a_restart() {
    let mut stage = Stage::with(3, 1);
    let id = payload_id(1, 0);
    let one = body("one");
    stage.receive_proposal(2, 1, vec![0, 0, 0], &body("other"));
    stage.receive_proposal(0, 1, vec![0, 0, 0], &one);
    let sent = stage.take_sent();
    let answer = Message::PreAccepted { id, deps: vector_of(vec![0, 0, 1]) };
    assert!(sent.contains(&answer), "{sent:?}");
    stage.restart(History::default());
    stage.take_sent();
    stage.receive_proposal(0, 1, vec![0, 0, 0], &one);
    assert!(stage.has_sent(|message| *message == answer), "the same answer to the same question");
}

/// A published bug: the coordinator acted on a commit that was not durable, and a recovery found another
/// value. Here the coordinator commits, sends the commit to one member, crashes, restarts, and answers a
/// recovery.
#[test]
fn epx_5_a_restarted_coordinator_reports_its_commit_to_a_recovery() {
    let mut all = Members::new(3);
    all.0[0].offer_payload(&body("one"));
    let is_seal =
        |message: &Message| matches!(message, Message::PreAccept { id, .. } if id.kind == Kind::Seal);
    all.exchange_messages(|_, to, message| {
        !is_seal(message) && (!matches!(message, Message::Commit { .. }) || to == 1)
    });
    let id = payload_id(1, 0);
    assert_eq!(all.0[0].durable_state(id).phase, Phase::Committed);
    assert_eq!(all.0[2].durable_state(id).phase, Phase::PreAccepted);
    all.0[0].restart(History::default());
    all.0[0].take_sent();
    all.0[0].receive(2, Message::Recover { id, ballot: ballot(1, 2) });
    assert_eq!(all.0[0].sent_commits(), [(id, value(&body("one"), vec![0, 0, 0]))]);
    all.exchange_messages_for_ms(3_000, deliver_all);
    let chains = all.chains();
    assert!(chains.iter().all(|chain| chain.len() == 1 && *chain == chains[0]), "{chains:?}");
}

/// A published bug: execution blocked on an instance that was not committed, and so did the recovery of this
/// instance.
#[test]
fn epx_8_an_uncommitted_dependency_that_blocks_execution_is_recovered() {
    let mut all = Members::new(3);
    all.0[0].offer_payload(&body("lost"));
    all.exchange_messages(|from, to, _| (from, to) == (0, 1));
    // Member 0 never returns. Member 1 received its payload, so the payload of member 1 depends on it.
    let among_others = |from: u8, to: u8, _: &Message| from != 0 && to != 0;
    all.0[1].offer_payload(&body("one"));
    all.exchange_messages(among_others);
    assert!(all.0[1].appended.is_empty(), "the payload that it depends on is not committed");
    all.exchange_messages_for_ms(4_000, among_others);
    let chains = all.chains();
    assert!(chains[1].contains(body("one").bytes()) && chains[1] == chains[2], "{chains:?}");
}

/// A committed payload depends on one that this member only heard of. After a power cut it still takes over
/// the missing one, because nothing can be cut before that.
#[test]
fn epx_8_a_missing_dependency_is_recovered_after_a_restart() {
    let mut stage = Stage::with(3, 1);
    let one = body("one");
    stage.receive_proposal(2, 1, vec![0, 0, 0], &one);
    stage.receive(2, Message::Commit { id: payload_id(1, 2), value: value(&one, vec![1, 0, 0]) });
    stage.restart(History::default());
    stage.take_sent();
    stage.advance_ms(4_000);
    assert!(
        stage.has_sent(|message| matches!(message, Message::Recover { id, .. } if *id == payload_id(1, 0)))
    );
}

/// When a connection breaks, the lowest remaining member takes over at once.
#[test]
fn epx_8_the_lowest_member_at_once_recovers_the_instances_of_a_disconnected_member() {
    let mut all = Members::new(3);
    all.0[2].offer_payload(&body("left"));
    all.exchange_messages(|from, _, message| from == 2 && matches!(message, Message::PreAccept { .. }));
    for at in [0, 1] {
        all.0[at].step(Input::Disconnected(Peer(2)));
    }
    let takes_over = |stage: &Stage| stage.has_sent(|message| matches!(message, Message::Recover { .. }));
    assert!(takes_over(&all.0[0]) && !takes_over(&all.0[1]));
    all.exchange_messages(|from, to, _| from != 2 && to != 2);
    assert_eq!(all.0[0].appended.len(), 1, "without a timeout");
    assert_eq!(all.0[1].appended.len(), 1);
}

/// A member dies after any number of its messages. The others decide their next payload without any timer.
#[test]
fn epx_8_the_next_payload_is_decided_without_a_timeout_after_a_member_crashes() {
    let places = [(0, 1, 2), (0, 2, 1), (2, 0, 1), (2, 1, 0)];
    for ((dead, next, other), heard) in
        places.into_iter().flat_map(|it| (0..25).map(move |heard| (it, heard)))
    {
        let mut all = Members::new(3);
        all.0[usize::from(dead)].offer_payload(&body("left"));
        let left = [Cell::new(heard % 5), Cell::new(heard / 5)];
        all.exchange_messages(|from, to, _| {
            let left = &left[usize::from(usize::from(to) == next)];
            from != dead || left.replace(left.get() - 1) > 0
        });
        for at in [next, other] {
            all.0[at].step(Input::Disconnected(Peer(dead.into())));
        }
        all.0[next].offer_payload(&body("next"));
        for _ in 0..4 {
            all.exchange_messages(|from, to, _| from != dead && to != dead);
            all.0.iter_mut().for_each(|stage| stage.advance_ms(0));
        }
        let chains = all.chains();
        let is_decided = chains[next].contains(body("next").bytes()) && chains[next] == chains[other];
        assert!(is_decided, "{dead} died, {next} proposed, case {heard}: {chains:?}");
    }
}

/// No id is used twice, because a member remembers its proposals after a power cut.
#[test]
fn epx_5_an_instance_id_is_not_reused_after_a_restart() {
    let mut stage = Stage::with(3, 0);
    stage.offer_payload(&body("one"));
    stage.restart(History::default());
    stage.take_sent();
    stage.offer_payload(&body("two"));
    let second =
        |message: &Message| matches!(message, Message::PreAccept { id, .. } if *id == payload_id(2, 0));
    let first = |message: &Message| matches!(message, Message::PreAccept { id, body: Some(_), .. } if *id == payload_id(1, 0));
    assert!(stage.has_sent(second) && !stage.has_sent(first));
}

/// EPX-6: a dependency that the coordinator did not know costs a second exchange, and is part of the
/// committed value.
#[test]
fn epx_6_a_dependency_unknown_to_the_coordinator_forces_the_slow_path() {
    let mut stage = Stage::with(3, 0);
    let one = body("one");
    stage.offer_payload(&one);
    let id = payload_id(1, 0);
    stage.receive(1, Message::PreAccepted { id, deps: vector_of(vec![0, 1, 0]) });
    let is_second = |message: &Message| matches!(message, Message::Accept { .. });
    assert!(
        !stage.has_sent(is_second) && stage.sent_commits().is_empty(),
        "the third member may still agree"
    );
    stage.receive(2, Message::PreAccepted { id, deps: vector_of(vec![0, 1, 0]) });
    let both = value(&one, vec![0, 1, 0]);
    let accept = Message::Accept { id, ballot: ballot(0, 0), value: both.clone() };
    assert!(stage.has_sent(|message| *message == accept));
    stage.receive(1, Message::Accepted { id, ballot: ballot(0, 0) });
    assert_eq!(stage.sent_commits(), [(id, both)]);
}

/// A member that is gone is not waited for.
#[test]
fn epx_6_the_slow_path_starts_at_once_when_the_awaited_member_disconnects() {
    let mut stage = Stage::with(3, 0);
    stage.offer_payload(&body("one"));
    stage.receive(1, Message::PreAccepted { id: payload_id(1, 0), deps: vector_of(vec![0, 1, 0]) });
    stage.step(Input::Disconnected(Peer(2)));
    assert!(stage.has_sent(|message| matches!(message, Message::Accept { .. })));
}

/// Each member reports when it picks up other nodes' transactions. The lowest connected one does so first.
#[test]
fn the_lowest_connected_member_is_first_to_propose_other_nodes_transactions() {
    let reported_pickups = |stage: &Stage| {
        let pickups = stage.events.iter().filter_map(|event| match event {
            Event::Pickup(pickup) => Some(*pickup),
            _ => None,
        });
        pickups.collect::<Vec<_>>()
    };
    let mut all = Members::new(3);
    assert_eq!([reported_pickups(&all.0[0]), reported_pickups(&all.0[1])], [[Pickup::Soon], [Pickup::Late]]);
    all.0[1].step(Input::Disconnected(Peer(0)));
    all.0[1].advance_ms(2_000);
    assert_eq!(reported_pickups(&all.0[1]), [Pickup::Late, Pickup::AtOnce, Pickup::Soon]);
}

/// EPX-7: when an instance is given up, its payload goes back to the pool.
#[test]
fn epx_7_a_payload_replaced_by_a_no_op_returns_to_the_mempool() {
    let mut stage = Stage::with(3, 0);
    let one = body("one");
    stage.offer_payload(&one);
    stage.receive(1, Message::Commit { id: payload_id(1, 0), value: Value::nop(3) });
    assert!(stage.events.contains(&Event::Abandoned { digest: one.digest() }));
}

/// EPX-11: a member that asks about a covered instance gets the cut.
#[test]
fn epx_11_a_request_about_an_executed_instance_gets_its_cut_in_response() {
    let mut all = Members::new(3);
    all.0[0].offer_payload(&body("one"));
    all.exchange_messages(|_, to, _| to != 2);
    assert!(all.0[2].appended.is_empty());
    all.0[1].receive(2, Message::Recover { id: payload_id(1, 0), ballot: ballot(1, 2) });
    let is_cut =
        |message: &Message| matches!(message, Message::Cut(cut) if cut.payloads == [body("one").digest()]);
    assert!(all.0[1].has_sent(is_cut) && all.0[1].sent_commits().is_empty());
    all.exchange_messages(deliver_all);
    assert_eq!(all.0[2].appended.len(), 1, "the cut is enough");
}

/// A member that lags far behind fetches blocks, and continues from the cut that ends with them.
#[test]
fn epx_32_a_lagging_member_fetches_blocks_and_resumes_from_their_cut() {
    let mut all = Members::new(3);
    for round in 0..50 {
        all.0[0].offer_payload(&body(&format!("{round}")));
        all.exchange_messages(|_, to, _| to != 2);
    }
    all.exchange_messages_for_ms(200, deliver_all);
    let goal = all.0[2]
        .jobs
        .iter()
        .find_map(|job| if let Job::Fetch { certificate } = job { Some(certificate.clone()) } else { None });
    let goal = goal.expect("it fetches blocks").statement;
    let installed = Outcome::Installed { position: goal.position, block_hash: goal.block_hash };
    all.0[2].step(Input::Done(installed));
    all.exchange_messages_for_ms(400, deliver_all);
    all.0[2].offer_payload(&body("after"));
    all.exchange_messages_for_ms(400, deliver_all);
    for stage in &all.0 {
        assert_eq!(stage.appended.last().unwrap().1, *body("after").bytes());
    }
}

/// Only a cut's last block is attested.
#[test]
fn epx_32_only_the_last_block_of_a_cut_is_attested() {
    let mut stage = Stage::with(3, 2);
    let one = body("one");
    let two = body("two");
    stage.receive_proposal(0, 1, vec![0, 0, 0], &one);
    stage.receive_proposal(1, 1, vec![1, 0, 0], &two);
    stage.receive(0, Message::Commit { id: payload_id(1, 0), value: value(&one, vec![0, 0, 0]) });
    stage.receive(1, Message::Commit { id: payload_id(1, 1), value: value(&two, vec![1, 0, 0]) });
    let seal = messages::Id { kind: Kind::Seal, ..payload_id(1, 0) };
    let command = Command::Seal(vector_of(vec![1, 1, 0]));
    stage.receive(0, Message::Commit { id: seal, value: Value { command, deps: vector_of(vec![0, 0, 0]) } });
    assert_eq!(stage.appended.len(), 2);
    let attests = |stage: &Stage| stage.has_sent(|message| matches!(message, Message::Attestation(_)));
    stage.execute(1);
    assert!(!attests(&stage));
    stage.restart(History {
        executed: Slot(1),
        uncertified: vec![crate::committee::stage::hash(1)],
        ..History::default()
    });
    stage.advance_ms(100);
    assert!(!attests(&stage) && stage.appended.len() == 3, "the second block is made again");
    stage.execute(2);
    assert!(attests(&stage));
}

/// A member fetched blocks, and a power cut erased their certificate at all members. The member attests the
/// last block once it gets the cut that ends there.
#[test]
fn epx_32_a_cut_that_is_learned_late_is_attested() {
    let mut stage = Stage::with(3, 2);
    let block_hash = crate::committee::stage::hash(1);
    stage.restart(History {
        executed: Slot(1),
        block_hash,
        uncertified: vec![block_hash],
        ..History::default()
    });
    let attests = |stage: &Stage| stage.has_sent(|message| matches!(message, Message::Attestation(_)));
    assert!(!attests(&stage));
    let covered = vector_of(vec![1, 0, 0]);
    let seals = vector_of(vec![1, 0, 0]);
    let cut = messages::Cut { first: Slot(1), payloads: vec![body("one").digest()], covered, seals };
    stage.receive(0, Message::Cut(cut));
    assert!(attests(&stage));
}

#[test]
fn malformed_and_impersonated_messages_are_rejected() {
    let stage = Stage::with(3, 1);
    let one = body("one");
    let propose = |id, initial| Message::PreAccept { id, initial, body: None };
    let of = |deps| value(&one, deps);
    assert_eq!(
        stage.expect_rejection(0, propose(payload_id(1, 2), of(vec![0; 3]))),
        Fault::Impersonation(MemberIndex(2))
    );
    assert!(stage.is_refused(0, propose(payload_id(0, 0), of(vec![0; 3]))), "numbers begin at 1");
    assert!(
        stage.is_refused(0, propose(payload_id(2, 0), of(vec![0; 3]))),
        "it depends on the one before it"
    );
    assert!(stage.is_refused(0, propose(payload_id(1, 0), of(vec![0; 2]))), "a row is missing");
    assert!(stage.is_refused(0, propose(payload_id(1, 0), of(vec![0, u64::MAX, 0]))));
    let seal = Value { command: Command::Seal(vector_of(vec![1; 3])), deps: vector_of(vec![0; 3]) };
    assert!(stage.is_refused(0, propose(payload_id(1, 0), seal)), "a seal among payloads");
    let bad = body("bad");
    let invalid =
        Message::PreAccept { id: payload_id(1, 0), initial: value(&bad, vec![0; 3]), body: Some(bad) };
    assert_matches!(stage.expect_rejection(0, invalid), Fault::InvalidPayload(_));
    let accept = Message::Accept { id: payload_id(1, 0), ballot: ballot(0, 0), value: of(vec![0; 3]) };
    assert!(
        stage.is_refused(2, accept.clone()) && !stage.is_refused(0, accept),
        "the lowest ballot is the coordinator's"
    );
}

/// Members are 300 ms apart, there and back. Returns the first seal after two payloads, `gap_ms` apart, and how long it
/// has waited.
fn first_seal_and_delay_ms(gap_ms: u64, is_answered: bool) -> (Command, u64) {
    let mut stage = Members::new(3).0.remove(0);
    let members = [1, 2].map(|member| Reach::new(MemberIndex(member), 300)).to_vec();
    stage.step(Input::Done(Outcome::Measured(Measurements { sync_ms: 0, members })));
    stage.offer_payload(&body("one"));
    stage.advance_ms(gap_ms);
    stage.offer_payload(&body("two"));
    stage.advance_ms(300 - gap_ms);
    let answer =
        |number| Message::PreAccepted { id: payload_id(number, 0), deps: vector_of(vec![number - 1, 0, 0]) };
    stage.receive(1, answer(1));
    for waited_ms in (0..300).step_by(10) {
        if waited_ms == gap_ms && is_answered {
            stage.receive(1, answer(2));
        }
        if let Some(seal) = stage.durable_state(messages::Id { kind: Kind::Seal, ..payload_id(1, 0) }).value {
            return (seal.command, waited_ms);
        }
        stage.advance_ms(10);
    }
    panic!("no seal within a round trip");
}

#[test]
fn gen_15_a_seal_waits_at_most_half_a_round_trip_for_the_next_payload_to_commit() {
    let sealing = |payloads| Command::Seal(vector_of(vec![payloads, 0, 0]));
    assert_eq!(first_seal_and_delay_ms(70, true), (sealing(2), 70));
    assert_eq!(first_seal_and_delay_ms(70, false), (sealing(1), 150));
    assert_eq!(first_seal_and_delay_ms(200, true), (sealing(1), 0));
    assert_eq!(
        synod_types::mutant::with("gen-15-seal-never-waits", || first_seal_and_delay_ms(70, true)),
        (sealing(1), 0)
    );
}
