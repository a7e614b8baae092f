//! Drills for EPaxos: fixed scenarios that detect mutants (deliberate bugs) which random simulations rarely
//! expose. Each drill returns true if its rule holds.

use std::collections::BTreeMap;

use crate::committee::MemberIndex;
use crate::committee::stage::body;
use crate::epaxos::graph::largest_cut;
use crate::epaxos::messages::{Message, Phase, State, Value};
use crate::epaxos::recover::{RecoveryDecision, decide_recovery};
use crate::epaxos::stage::{Members, Stage, ballot, payload_id, value, vector_of};
use crate::epaxos::{Quorums, Vertex};

/// Checks that promising a recovery ballot does not change the ballot in which a value was accepted (EPX-5).
pub fn a_recovery_promise_keeps_the_accepted_ballot() -> bool {
    let mut stage = Stage::with(3, 1);
    let id = payload_id(1, 0);
    let one = body("one");
    stage.receive_proposal(0, 1, vec![0, 0, 0], &one);
    stage.receive(2, Message::Accept { id, ballot: ballot(1, 2), value: value(&one, vec![0, 0, 0]) });
    stage.receive(0, Message::Recover { id, ballot: ballot(3, 0) });
    stage.take_sent();
    stage.receive(2, Message::Recover { id, ballot: ballot(4, 2) });
    stage.has_sent(
        |message| matches!(message, Message::Report { state, .. } if state.accepted == ballot(1, 2)),
    )
}

/// Checks that an ACCEPT does not overwrite the stored initial proposal of an instance (EPX-5).
pub fn an_accept_does_not_overwrite_the_initial_proposal() -> bool {
    let mut stage = Stage::with(3, 1);
    let id = payload_id(1, 0);
    let one = body("one");
    stage.receive_proposal(0, 1, vec![0, 0, 0], &one);
    stage.receive(2, Message::Accept { id, ballot: ballot(1, 2), value: value(&one, vec![0, 0, 3]) });
    stage.durable_state(id).initial == Some(value(&one, vec![0, 0, 0]))
}

/// Checks that three of five members, although a classic quorum, cannot commit on the fast path (EPX-6).
pub fn a_classic_quorum_cannot_commit_on_the_fast_path() -> bool {
    let mut stage = Stage::with(5, 0);
    stage.offer_payload(&body("one"));
    for member in [1, 2] {
        stage.receive(member, Message::PreAccepted { id: payload_id(1, 0), deps: vector_of(vec![0; 5]) });
    }
    stage.sent_commits().is_empty()
}

/// Checks that the fast path requires the responses to match the coordinator's proposal, not only each other
/// (EPX-6).
pub fn the_fast_path_requires_responses_that_match_the_proposal() -> bool {
    let mut stage = Stage::with(3, 0);
    stage.offer_payload(&body("one"));
    stage.receive(1, Message::PreAccepted { id: payload_id(1, 0), deps: vector_of(vec![0, 1, 0]) });
    stage.sent_commits().is_empty()
}

/// Checks that a member does not report an executed and garbage-collected instance as unknown during recovery
/// (EPX-11).
pub fn a_garbage_collected_instance_is_not_reported_as_unknown() -> bool {
    let mut all = Members::new(3);
    all.0[0].offer_payload(&body("one"));
    all.exchange_messages(|_, to, _| to != 2);
    all.0[1].receive(2, Message::Recover { id: payload_id(1, 0), ballot: ballot(1, 2) });
    !all.0[1].has_sent(|message| matches!(message, Message::Report { .. }))
}

fn pre_accepted_state(deps: Vec<u64>) -> State {
    let one = body("one");
    let none = vec![0; deps.len()];
    let initial = Some(value(&one, none));
    let value = Some(value(&one, deps));
    State { phase: Phase::PreAccepted, value, initial, ..State::default() }
}

/// Checks that recovery does not adopt a pre-accepted value whose dependencies differ from the initial
/// proposal (EPX-20).
pub fn recovery_does_not_adopt_a_value_with_changed_dependencies() -> bool {
    let reports = BTreeMap::from([
        (MemberIndex(1), pre_accepted_state(vec![0, 0, 4])),
        (MemberIndex(2), State::default()),
    ]);
    decide_recovery(payload_id(1, 0), &reports, Quorums::new(3, 1)) == RecoveryDecision::Accept(Value::nop(3))
}

/// Checks that recovery rules out a fast-path commit if the coordinator itself reports the instance as only
/// pre-accepted (EPX-20).
pub fn a_pre_accepted_coordinator_rules_out_a_fast_commit() -> bool {
    let reports = [0, 1].map(|member| (MemberIndex(member), pre_accepted_state(vec![0; 3])));
    decide_recovery(payload_id(1, 0), &reports.into(), Quorums::new(3, 1))
        == RecoveryDecision::Accept(Value::nop(3))
}

/// Checks that a cut (a batch of instances to execute) never includes an instance without its dependencies
/// (EPX-32).
pub fn a_cut_includes_the_dependencies_of_its_instances() -> bool {
    let at = Vertex { number: 1, member: MemberIndex(0) };
    let from = vector_of(vec![0, 0]);
    let deps = vector_of(vec![0, 1]);
    largest_cut(&from, |other| (other == at).then_some(&deps)) == from
}
