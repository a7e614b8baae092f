//! Drills for the adaptive timeout, payloads in transit, and complaints about the primary. The member under
//! test runs PBFT. Each drill returns true if its rule holds.

use crate::committee::stage::body;
use crate::committee::{
    CommitteeMessage as _, CommitteeProtocol, Limits, Measurements, MemberIndex, Outcome, Reach,
};
use crate::pbft::messages::Phase;
use crate::pbft::stage::{Stage, choice};
use crate::pbft::{Message, View};
use crate::protocol::Input;

/// Creates member 1 with the given latency measurements for members 0, 2 and 3.
fn stage_with_latencies(others: [fn(MemberIndex) -> Reach; 3]) -> Stage {
    let mut stage = Stage::new(1);
    let members =
        [0, 2, 3].into_iter().zip(others).map(|(member, reach)| reach(MemberIndex(member))).collect();
    stage.step(Input::Done(Outcome::Measured(Measurements { sync_ms: 0, members })));
    stage
}

fn low_latency(member: MemberIndex) -> Reach {
    Reach::new(member, 1)
}

fn high_latency(member: MemberIndex) -> Reach {
    Reach::new(member, 300)
}

fn report_pending_transaction(stage: &mut Stage) {
    stage.step(Input::Demand { oldest_since: Some(stage.now), turn_since: Some(stage.now), bytes: 10 });
}

/// Checks that the timeout depends on the fastest quorum, so that one member cannot inflate it by responding
/// late or claiming a slow disk.
pub fn one_slow_member_cannot_inflate_the_timeout() -> bool {
    let slow = |member| Reach { sync_ms: u64::MAX, ..Reach::new(member, u64::MAX) };
    stage_with_latencies([slow, low_latency, low_latency]).status_fact("timeout_ms") == "400"
        && stage_with_latencies([slow, high_latency, low_latency]).status_fact("timeout_ms") == "1400"
}

/// Checks that a primary that always decides just in time can at most double the timeout, and that the
/// timeout shrinks again afterwards.
pub fn a_slow_leader_doubles_the_timeout_at_most() -> bool {
    let mut stage = stage_with_latencies([low_latency; 3]);
    for slot in 1..=8 {
        report_pending_transaction(&mut stage);
        stage.advance_ms(stage.status_fact("timeout_ms").parse().unwrap_or(0) * 9 / 10);
        stage.decide_next(slot);
    }
    let stretched = stage.status_fact("timeout_ms");
    stage.step(Input::Demand { oldest_since: None, turn_since: None, bytes: 0 });
    stage.advance_ms(5_000);
    let soon: u64 = stage.status_fact("timeout_ms").parse().unwrap_or(0);
    stage.advance_ms(30_000);
    stretched == "800" && (700..800).contains(&soon) && stage.status_fact("timeout_ms") == "400"
}

/// Checks that on a slow network, a member waits before it requests a decided payload, which may still be in
/// transit.
pub fn a_payload_in_transit_is_not_requested() -> bool {
    let mut stage = stage_with_latencies([high_latency; 3]);
    for member in [0, 2, 3] {
        stage.receive(member, Message::Commit(stage.vote(member, Phase::Commit, choice(0, 1, &body("one")))));
    }
    let mut asked_within = |ms| {
        stage.advance_ms(ms);
        stage.take_sent().iter().filter(|message| matches!(message, Message::AskBody { .. })).count()
    };
    (asked_within(400), asked_within(400)) == (0, 1)
}

/// Checks that a request for a payload gets a certificate in response if, and only if, the payload is large and final,
/// and the member has all blocks up to that certificate.
pub fn a_request_for_a_large_final_payload_gets_a_certificate() -> bool {
    let respond = |text: &str, certified_slot: Option<u64>| {
        let payload = body(text);
        let first = choice(0, 1, &payload);
        let mut stage = Stage::with(1, Limits { final_payload_bytes: 16, ..Limits::default() });
        stage.propose(first, payload.clone());
        for member in [0, 2, 3] {
            stage.receive(member, Message::Commit(stage.vote(member, Phase::Commit, first)));
        }
        stage.execute(1);
        if let Some(slot) = certified_slot {
            stage.receive(2, Message::Certified(stage.certificate(slot)));
        }
        stage.take_sent();
        stage.receive(3, Message::AskBody { digest: payload.digest() });
        stage.take_sent()
    };
    let large = "more than sixteen bytes";
    matches!(respond(large, Some(1))[..], [Message::Certified(_)])
        && matches!(respond(large, None)[..], [Message::Body(_)])
        && matches!(respond(large, Some(2))[..], [Message::Body(_)])
        && matches!(respond("small", Some(1))[..], [Message::Body(_)])
}

/// Checks that a new primary proposes no new transactions until the proposal that it inherited from the
/// previous view has been executed.
pub fn a_new_primary_executes_inherited_slots_before_it_proposes() -> bool {
    let mut stage = Stage::new(1);
    let payload = body("one");
    stage.propose(choice(0, 1, &payload), payload.clone());
    stage.step(Input::Demand { oldest_since: Some(stage.now), turn_since: Some(stage.now), bytes: 1 << 20 });
    for member in [2, 3] {
        let carried = vec![stage.prepared(choice(0, 1, &payload))];
        stage.receive(member, Message::ViewChange(stage.view_change(member, 1, carried)));
    }
    let early = stage.jobs.len();
    for member in [0, 2, 3] {
        stage.receive(member, Message::Commit(stage.vote(member, Phase::Commit, choice(1, 1, &payload))));
    }
    stage.execute(1);
    (early, stage.jobs.len()) == (0, 1)
}

/// Checks that after a large payload, a primary waits a bounded time for the next payload to fill up. A
/// single payment on a quiet chain and a full batch do not get this delay.
pub fn a_loaded_primary_waits_for_the_next_payload_to_fill() -> bool {
    const SLOW_BLOCK_MS: u64 = 40;
    linger_ms(SLOW_BLOCK_MS, 20_000, Some(30), 200) == Some(30)
        && linger_ms(SLOW_BLOCK_MS, 20_000, Some(130), 200) == Some(20)
        && linger_ms(SLOW_BLOCK_MS, 20_000, None, 200) == Some(150)
        && linger_ms(SLOW_BLOCK_MS, 200, None, 200) == Some(50)
        && linger_ms(SLOW_BLOCK_MS, 200, Some(30), 200) == Some(0)
        && linger_ms(SLOW_BLOCK_MS, 20_000, Some(30), 1 << 20) == Some(0)
}

/// Checks that a primary with little work pipelines large payloads like small ones, however distant the members are.
pub fn network_latency_alone_does_not_delay_proposals() -> bool {
    linger_ms(2, 20_000, None, 200) == Some(50) && linger_ms(2, 20_000, Some(130), 200) == Some(0)
}

/// Returns how long a distant primary delays its third payload. Its first block takes `execution_ms` to execute.
/// The second payload has `payload_bytes`, and is decided after `decision_ms`, if at all.
fn linger_ms(
    execution_ms: u64,
    payload_bytes: usize,
    decision_ms: Option<u64>,
    waiting_bytes: u64,
) -> Option<u64> {
    let decide = |stage: &mut Stage, decided| {
        for member in [1, 2, 3] {
            stage.receive(member, Message::Commit(stage.vote(member, Phase::Commit, decided)));
        }
    };
    let mut stage = Stage::new(0);
    let members = (1..4).map(MemberIndex).map(high_latency).collect();
    stage.step(Input::Done(Outcome::Measured(Measurements { sync_ms: 0, members })));
    stage.offer_payload(&body("first"));
    decide(&mut stage, choice(0, 1, &body("first")));
    stage.advance_ms(execution_ms);
    stage.execute(1);

    let payload = body(&"x".repeat(payload_bytes));
    stage.offer_payload(&payload);
    if let Some(decision_ms) = decision_ms {
        stage.advance_ms(decision_ms);
        decide(&mut stage, choice(0, 2, &payload));
    }
    stage.jobs.clear();
    let since = Some(stage.now);
    stage.step(Input::Demand { oldest_since: since, turn_since: since, bytes: waiting_bytes });
    (0..200).find(|_| {
        let has_asked = !stage.jobs.is_empty();
        stage.advance_ms(1);
        has_asked
    })
}

/// Checks that a primary that restarts from a compacted journal proposes in the first free slot of its view,
/// even if it accepted a higher slot in an earlier view.
pub fn a_restarted_primary_proposes_in_the_first_free_slot() -> bool {
    let mut stage = Stage::with(1, crate::pbft::Limits { journal_bytes: 1, ..Default::default() });
    stage.propose(choice(0, 3, &body("three")), body("three"));
    for member in [2, 3] {
        stage.receive(member, Message::ViewChange(stage.view_change(member, 1, Vec::new())));
    }
    stage.restart(crate::committee::History::default());
    stage.offer_payload(&body("one"));
    stage.has_sent(|message| matches!(message, Message::PrePrepare { vote, .. } if vote.choice.slot.0 == 1))
}

/// Checks that a member ignores a single complaint about the primary but joins f + 1 complaints, which
/// completes a quorum and starts a view change.
pub fn f_plus_one_complaints_start_a_view_change() -> bool {
    let mut stage = stage_with_latencies([low_latency; 3]);
    stage.receive(2, Message::Complaint(View(0)));
    let is_calm =
        !stage.has_sent(|message| matches!(message, Message::Complaint(_) | Message::ViewChange(_)));
    stage.receive(3, Message::Complaint(View(0)));
    is_calm && stage.status_fact("view") == "1"
}

/// Checks that failed block fetches back off, and that a new connection triggers an immediate retry.
pub fn failed_fetches_back_off() -> bool {
    let mut stage = Stage::new(1);
    stage.receive(2, Message::Certified(stage.certificate(1)));
    let mut fetches = 0;
    for _ in 0..300 {
        stage.advance_ms(100);
        if stage.jobs.pop().is_some() {
            fetches += 1;
            let (position, block_hash) = Default::default();
            stage.step(Input::Done(Outcome::Installed { position, block_hash }));
        }
    }
    stage.step(Input::Connected(MemberIndex(2).peer()));
    stage.advance_ms(1);
    (8..=12).contains(&fetches) && stage.jobs.len() == 1
}

/// Checks that a non-voting node fetches a certified block at once, unless its last fetch has failed.
pub fn a_learner_fetches_a_certified_block_immediately() -> bool {
    fn learner_fetch_backs_off<P: CommitteeProtocol>() -> bool {
        let mut stage = crate::committee::stage::Stage::<P>::with_members(4, 1, Limits::default());
        stage.restart_as_learner();
        stage.receive(2, P::Message::certified(stage.certificate(1)));
        stage.advance_ms(1);
        let is_prompt = stage.jobs.pop().is_some();

        let (position, block_hash) = Default::default();
        stage.step(Input::Done(Outcome::Installed { position, block_hash }));
        stage.receive(2, P::Message::certified(stage.certificate(2)));
        stage.advance_ms(50);
        let backs_off = stage.jobs.is_empty();
        stage.advance_ms(100);
        is_prompt && backs_off && stage.jobs.len() == 1
    }
    // Zab decides by itself when to fetch. The other protocols share PBFT's rule.
    learner_fetch_backs_off::<crate::pbft::Pbft>() && learner_fetch_backs_off::<crate::zab::Zab>()
}
