//! Drills of EPaxos: short tests for deliberate bugs that only a rare sequence of events would show in a run.

use std::collections::BTreeMap;

use crate::committee::MemberIndex;
use crate::committee::stage::body;
use crate::epaxos::graph::largest_cut;
use crate::epaxos::messages::{Message, Phase, State, Value};
use crate::epaxos::recover::{Verdict, conclude};
use crate::epaxos::stage::{Members, Stage, ballot, payload, reach, value};
use crate::epaxos::{Quorums, Vertex};

/// EPX-5.
pub fn what_was_accepted_keeps_its_ballot() -> bool {
    let mut stage = Stage::with(3, 1);
    let id = payload(1, 0);
    let one = body("one");
    stage.hear_proposal(0, 1, vec![0, 0, 0], &one);
    stage.hear(2, Message::Accept { id, ballot: ballot(1, 2), value: value(&one, vec![0, 0, 0]) });
    stage.hear(0, Message::Recover { id, ballot: ballot(3, 0) });
    stage.take_said();
    stage.hear(2, Message::Recover { id, ballot: ballot(4, 2) });
    stage.has_said(|said| matches!(said, Message::Report { state, .. } if state.accepted == ballot(1, 2)))
}

/// EPX-5.
pub fn what_was_proposed_stays() -> bool {
    let mut stage = Stage::with(3, 1);
    let id = payload(1, 0);
    let one = body("one");
    stage.hear_proposal(0, 1, vec![0, 0, 0], &one);
    stage.hear(2, Message::Accept { id, ballot: ballot(1, 2), value: value(&one, vec![0, 0, 3]) });
    stage.remembered(id).initial == Some(value(&one, vec![0, 0, 0]))
}

/// EPX-6: three of five members are a quorum, but too few to commit after one exchange.
pub fn a_quorum_does_not_commit_at_once() -> bool {
    let mut stage = Stage::with(5, 0);
    stage.offer(&body("one"));
    for member in [1, 2] {
        stage.hear(member, Message::PreAccepted { id: payload(1, 0), deps: reach(vec![0; 5]) });
    }
    stage.commits().is_empty()
}

/// EPX-6: the answers must match the coordinator's proposal, not only each other.
pub fn answers_are_compared_with_the_proposal() -> bool {
    let mut stage = Stage::with(3, 0);
    stage.offer(&body("one"));
    stage.hear(1, Message::PreAccepted { id: payload(1, 0), deps: reach(vec![0, 1, 0]) });
    stage.commits().is_empty()
}

/// EPX-11.
pub fn a_covered_instance_is_not_unknown() -> bool {
    let mut all = Members::new(3);
    all.0[0].offer(&body("one"));
    all.talk(|_, to, _| to != 2);
    all.0[1].hear(2, Message::Recover { id: payload(1, 0), ballot: ballot(1, 2) });
    !all.0[1].has_said(|said| matches!(said, Message::Report { .. }))
}

fn reported(deps: Vec<u64>) -> State {
    let one = body("one");
    let none = vec![0; deps.len()];
    let initial = Some(value(&one, none));
    let value = Some(value(&one, deps));
    State { phase: Phase::PreAccepted, value, initial, ..State::default() }
}

/// EPX-20.
pub fn what_one_member_added_is_not_adopted() -> bool {
    let reports =
        BTreeMap::from([(MemberIndex(1), reported(vec![0, 0, 4])), (MemberIndex(2), State::default())]);
    conclude(payload(1, 0), &reports, Quorums::new(3, 1)) == Verdict::Accept(Value::nop(3))
}

/// EPX-20.
pub fn a_coordinator_that_reports_did_not_commit() -> bool {
    let reports = [0, 1].map(|member| (MemberIndex(member), reported(vec![0; 3])));
    conclude(payload(1, 0), &reports.into(), Quorums::new(3, 1)) == Verdict::Accept(Value::nop(3))
}

/// EPX-32.
pub fn a_cut_depends_on_nothing_above_it() -> bool {
    let at = Vertex { number: 1, member: MemberIndex(0) };
    let from = reach(vec![0, 0]);
    let deps = reach(vec![0, 1]);
    largest_cut(&from, |other| (other == at).then_some(&deps)) == from
}
