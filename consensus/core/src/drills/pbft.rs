//! Drills for PBFT: fixed single-member scenarios that detect mutants (deliberate bugs) which random
//! simulations miss. Each drill returns true if its rule holds.

use std::collections::BTreeMap;

use synod_types::{Epoch, Height, Position, Slot};

use crate::committee::bodies::Bodies;
use crate::committee::reads::{ReadRound, Stand};
use crate::committee::stage::{body, committee, hash};
use crate::committee::{
    Committee, CommitteeProtocol as _, FaultModel, History, MemberIndex, Outcome, Payload, Quorums,
    Signatures, Signer,
};
use crate::paxos::Paxos;
use crate::pbft::messages::{Choice, NEW_VIEW_TAG, Phase, Vote};
use crate::pbft::stage::{Stage, choice, null_choice};
use crate::pbft::{Limits, Message, Pbft, View};
use crate::protocol::Input;

/// Checks that in a committee of six, any two quorums share at least two members.
pub fn quorums_share_an_honest_member() -> bool {
    Quorums::new(6, FaultModel::Byzantine).is_ok_and(|sizes| 2 * sizes.quorum > 6 + sizes.faults)
}

/// A repeated signature counts only once.
pub fn a_repeated_signature_counts_only_once() -> bool {
    let (committee, signers) = committee::<Pbft>(4);
    let signed: BTreeMap<_, _> = [sign(&committee, &signers[0], &[7])].into();
    let signature = Signatures::new(&signed).parts().1[0];
    let repeated = Signatures::from_parts(1, vec![signature; 3]);
    repeated.verify(&committee, b"synod/drill/v1", &[7], 3).is_err()
}

fn sign(committee: &Committee, signer: &Signer, content: &[u8]) -> (MemberIndex, synod_types::Signature) {
    (signer.index(), signer.sign(committee, b"synod/drill/v1", content))
}

/// Returns the height that a linearisable read selects in a committee of three, where members 0 and 1 have
/// signed block 5. Member 2 reports height 2, and member 1 responds with `third`. A result below 5 would be a
/// stale read.
fn read_height_with(third: Stand) -> Option<Height> {
    let (committee, _) = committee::<Paxos>(3);
    let mut round = ReadRound::new(committee);
    round.count(MemberIndex(2), Stand { height: Height(2), ..STAND });
    round.count(MemberIndex(1), third);
    round.height()
}

const STAND: Stand = Stand { epoch: Epoch(0), votes: true, height: Height(5) };

/// Checks that a linearisable read waits for a quorum of responses, and uses the highest height among them.
pub fn a_linearisable_read_waits_for_a_quorum() -> bool {
    read_height_with(STAND) == Some(Height(5))
}

/// Checks that a linearisable read ignores a non-voting member, which may have forgotten what it signed.
pub fn a_linearisable_read_ignores_non_voting_members() -> bool {
    read_height_with(Stand { votes: false, height: Height(0), ..STAND }).is_none()
}

/// Checks that a linearisable read ignores responses from another epoch.
pub fn a_linearisable_read_ignores_responses_from_other_epochs() -> bool {
    read_height_with(Stand { epoch: Epoch(1), height: Height(0), ..STAND }).is_none()
}

/// A signature from one epoch is invalid in the next.
pub fn a_signature_is_invalid_in_another_epoch() -> bool {
    let (committee, signers) = committee::<Pbft>(4);
    let mut record = committee.record().clone();
    record.epoch = Epoch(1);
    let Ok(next) = Committee::new(committee.genesis(), record) else { return false };
    let (member, signature) = sign(&committee, &signers[0], &[7]);
    !next.verify(member, b"synod/drill/v1", &[7], &signature)
}

/// A member votes for only one of two proposals for the same view and slot.
pub fn a_member_votes_for_only_one_proposal_per_slot() -> bool {
    let mut stage = Stage::new(1);
    for text in ["one", "two"] {
        stage.propose(choice(0, 1, &body(text)), body(text));
    }
    stage.sent.iter().filter(|(_, message)| matches!(message, Message::Prepare(_))).count() == 1
}

/// Checks that a proposal too far ahead of the last stable checkpoint is buffered, and gets a vote once a
/// newer checkpoint arrives.
pub fn proposals_above_the_window_are_buffered_until_a_checkpoint() -> bool {
    let mut stage = Stage::new(1);
    let payload = body("far");
    let far = choice(0, 20, &payload);
    stage.propose(far, payload);
    stage.receive(2, Message::Certified(stage.certificate(10)));
    stage.has_sent(|message| matches!(message, Message::Prepare(vote) if vote.choice == far))
}

/// Checks that a member's memory stays bounded while its ledger lags, because it discards log slots far below
/// the newest finality certificate.
pub fn a_lagging_member_keeps_a_bounded_number_of_slots() -> bool {
    let mut stage = Stage::new(1);
    for slot in 1..=60 {
        let payload = body(&slot.to_string());
        let ahead = stage.certificate(slot);
        stage.propose(choice(0, slot, &payload), payload);
        stage.receive(2, Message::Certified(ahead));
    }
    let machine = stage.replica.protocol();
    let slots = machine.slots();
    let [bodies, ..] = machine.common().sizes();
    slots <= 36 && bodies <= 36
}

/// Checks that if a slot has two prepared certificates, the new view proposes the value from the higher view.
pub fn a_new_view_proposes_the_value_of_the_highest_view() -> bool {
    let mut stage = Stage::new(2);
    let old = body("old");
    let new = body("new");
    let first = stage.prepared(choice(0, 1, &old));
    let later = stage.prepared(choice(1, 1, &new));
    stage.receive(1, Message::ViewChange(stage.view_change(1, 2, vec![first])));
    stage.receive(3, Message::ViewChange(stage.view_change(3, 2, vec![later])));
    stage.has_sent(|message| match message {
        Message::NewView(begun) => begun.pre_prepares.iter().all(|vote| vote.choice == choice(2, 1, &new)),
        _ => false,
    })
}

/// Checks that a member moves directly to a higher view once f + 1 members (two of four) have requested it.
pub fn a_member_joins_a_view_change_requested_by_f_plus_one() -> bool {
    let mut stage = Stage::new(0);
    for member in [2, 3] {
        stage.receive(member, Message::ViewChange(stage.view_change(member, 3, Vec::new())));
    }
    stage.status_fact("view") == "3"
        && stage.sent.iter().filter(|(_, message)| matches!(message, Message::ViewChange(_))).count() == 1
}

/// Members complain about a primary that keeps deciding slots but leaves one transaction out.
pub fn members_complain_about_a_censoring_primary() -> bool {
    let mut stage = Stage::new(1);
    stage.step(Input::Demand { oldest_since: Some(stage.now), turn_since: Some(stage.now), bytes: 10 });
    for slot in 1..=12 {
        stage.advance_ms(200);
        stage.decide_next(slot);
    }
    stage.has_sent(|message| matches!(message, Message::Complaint(_)))
}

/// However many views fail, the timeout stays below its cap.
pub fn the_view_timeout_stays_below_its_cap() -> bool {
    let mut stage = Stage::with(0, Limits { timeout_cap_ms: 3_200, ..Limits::default() });
    for view in 1..=20 {
        for member in [2, 3] {
            stage.receive(member, Message::ViewChange(stage.view_change(member, view, Vec::new())));
        }
    }
    stage.status_fact("timeout_ms").parse().is_ok_and(|timeout: u64| timeout <= 3_200)
}

/// A member that has left a view does not vote before the next one begins, even if the next primary already
/// proposes.
pub fn a_member_does_not_vote_during_a_view_change() -> bool {
    let mut stage = Stage::new(3);
    for member in [0, 2] {
        stage.receive(member, Message::ViewChange(stage.view_change(member, 1, Vec::new())));
    }
    stage.propose(choice(1, 1, &body("early")), body("early"));
    stage.status_fact("view_active") == "false"
        && !stage.has_sent(|message| matches!(message, Message::Prepare(_)))
}

/// A view change that contains a certificate with too few prepares is rejected.
pub fn a_view_change_with_too_few_prepares_is_rejected() -> bool {
    let stage = Stage::new(1);
    let mut forged = stage.prepared(choice(0, 1, &body("forged")));
    let (_, signatures) = forged.prepares.parts();
    forged.prepares = Signatures::from_parts(0b10, vec![signatures[0]]);
    stage.is_refused(2, Message::ViewChange(stage.view_change(2, 1, vec![forged])))
}

/// Checks that a member that restarts with an old checkpoint in its block log still reports a value that it
/// prepared far above that checkpoint.
pub fn votes_survive_a_restart_that_loses_the_newest_certificate() -> bool {
    let mut stage = Stage::new(1);
    stage.receive(2, Message::Certified(stage.certificate(10)));
    let far = choice(0, 20, &body("far"));
    stage.propose(far, body("far"));
    stage.receive(2, Message::Prepare(stage.vote(2, Phase::Prepare, far)));
    // The block log had not stored that certificate.
    stage.restart(History::default());
    for member in [2, 3] {
        stage.receive(member, Message::ViewChange(stage.view_change(member, 2, Vec::new())));
    }
    stage.has_sent(|message| match message {
        Message::ViewChange(change) => change.content.prepared.iter().any(|known| known.choice() == far),
        _ => false,
    })
}

/// Builds the NEW-VIEW for view 1, in which member 2's VIEW-CHANGE reports `prepared`.
fn new_view_with_prepared(prepared: Option<Choice>) -> Message {
    let mut primary = Stage::new(1);
    let prepared = prepared.map(|choice| primary.prepared(choice)).into_iter().collect();
    primary.receive(2, Message::ViewChange(primary.view_change(2, 1, prepared)));
    primary.receive(0, Message::ViewChange(primary.view_change(0, 1, Vec::new())));
    let begun = primary.take_sent().into_iter().find(|message| matches!(message, Message::NewView(_)));
    begun.expect("f + 1 take the primary along, and three are a quorum")
}

/// Checks that a member that restarts from a compacted vote journal still knows the proposals in its view's
/// NEW-VIEW, and rejects a conflicting proposal.
pub fn the_proposals_of_a_new_view_survive_a_restart() -> bool {
    let mut stage = Stage::with(3, Limits { journal_bytes: 1, ..Limits::default() });
    stage.propose(choice(0, 1, &body("first")), body("first"));
    stage.receive(1, new_view_with_prepared(Some(choice(0, 1, &body("carried over")))));
    stage.restart(History::default());
    let other = choice(1, 1, &body("other"));
    stage.propose(other, body("other"));
    !stage.has_sent(|message| matches!(message, Message::Prepare(vote) if vote.choice == other))
}

/// Checks that a NEW-VIEW is rejected if it proposes a null request for a slot in which a value was prepared.
pub fn a_new_view_that_drops_a_prepared_value_is_rejected() -> bool {
    let stage = Stage::new(3);
    let Message::NewView(honest) = new_view_with_prepared(Some(choice(0, 1, &body("prepared")))) else {
        return false;
    };
    let mut lying = honest.clone();
    lying.pre_prepares = vec![stage.vote(1, Phase::PrePrepare, null_choice(1, 1))];
    lying.signature = stage.signers[1].sign(&stage.committee, NEW_VIEW_TAG, &lying.signed_content());
    !stage.is_refused(1, Message::NewView(honest)) && stage.is_refused(1, Message::NewView(lying))
}

/// After a restart, a member is still in the view that had begun.
pub fn the_current_view_survives_a_restart() -> bool {
    let mut stage = Stage::new(3);
    stage.receive(1, new_view_with_prepared(None));
    stage.restart(History::default());
    stage.status_fact("view") == "1" && stage.status_fact("view_active") == "true"
}

/// Checks that an unacknowledged vote is retransmitted at a bounded rate.
pub fn an_unacknowledged_vote_is_retransmitted() -> bool {
    let mut stage = Stage::new(1);
    stage.propose(choice(0, 1, &body("one")), body("one"));
    stage.take_sent();
    stage.advance_ms(1_000);
    let again = stage.sent.iter().filter(|(_, message)| matches!(message, Message::Prepare(_)));
    (2..=20).contains(&again.count())
}

/// Checks that a member enters a new view even if it lacks a transaction batch that the NEW-VIEW proposes,
/// and that it requests the batch.
pub fn a_missing_payload_does_not_block_a_new_view() -> bool {
    let mut stage = Stage::new(3);
    stage.receive(1, new_view_with_prepared(Some(choice(0, 1, &body("missing")))));
    let is_asked_for = stage.has_sent(|message| matches!(message, Message::AskBody { .. }));
    stage.status_fact("view") == "1" && is_asked_for
}

/// A slot that is executed but not certified is voted for again in the next view, and is not executed again.
pub fn an_uncertified_slot_gets_a_new_vote_but_is_not_executed_again() -> bool {
    let mut stage = Stage::new(3);
    execute(&mut stage, choice(0, 1, &body("one")), body("one"), [0, 1, 2]);
    let again = choice(1, 1, &body("one"));
    stage.receive(1, new_view_with_prepared(Some(choice(0, 1, &body("one")))));
    for member in [0, 1, 2] {
        stage.receive(member, Message::Commit(stage.vote(member, Phase::Commit, again)));
    }
    let is_voted_for =
        stage.has_sent(|message| matches!(message, Message::Prepare(vote) if vote.choice == again));
    is_voted_for && stage.appended.len() == 1
}

/// Proposes, decides and executes a payload.
fn execute(stage: &mut Stage, choice: Choice, payload: Payload, voters: [u8; 3]) {
    stage.propose(choice, payload);
    for member in voters {
        stage.receive(member, Message::Commit(stage.vote(member, Phase::Commit, choice)));
    }
    let position = Position { epoch: Epoch(0), slot: choice.slot };
    stage.step(Input::Executed { position, block_hash: hash(choice.slot.0) });
}

/// Checks that a member keeps the transaction batch of an executed block that is not final yet, even across a
/// journal compaction and a restart. Other members may still need to fetch the batch.
pub fn the_payload_of_a_non_final_block_survives_compaction() -> bool {
    let mut stage = Stage::with(1, Limits { journal_bytes: 1, ..Limits::default() });
    let payload = body("one");
    execute(&mut stage, choice(0, 1, &payload), payload.clone(), [0, 2, 3]);
    stage.propose(choice(0, 2, &body("two")), body("two"));
    let history =
        History { executed: Slot(1), block_hash: hash(1), uncertified: vec![hash(1)], ..History::default() };
    stage.restart(history);
    stage.receive(2, Message::AskBody { digest: payload.digest() });
    stage.has_sent(|message| matches!(message, Message::Body(known) if *known == payload))
}

/// Checks that a payload dropped by journal compaction is journalled again on the next vote for it. This
/// happens when a Byzantine primary proposes a decided payload again.
pub fn a_compacted_payload_is_journalled_again_on_the_next_vote() -> bool {
    let mut bodies = Bodies::default();
    let payload = body("one");
    let waited = bodies.hold(payload.clone(), Slot(1));
    let is_written = bodies.begin_journalling(payload.digest()).is_some();
    let is_left_out = bodies.payloads_for_compaction(Slot(1)).count() == 0;
    bodies.retain_through(payload.digest(), Slot(2));
    let is_written_again = bodies.begin_journalling(payload.digest()).is_some();
    let is_kept = bodies.payloads_for_compaction(Slot(1)).count() == 1;
    waited.is_empty()
        && is_written
        && is_left_out
        && is_written_again
        && is_kept
        && bodies.begin_journalling(payload.digest()).is_none()
}

/// Checks that if the COMMITs arrive before the proposal, the slot is executed when the proposal brings the
/// payload (PBFT-10).
pub fn a_committed_slot_is_executed_when_its_late_proposal_arrives() -> bool {
    let mut stage = Stage::new(1);
    let payload = body("one");
    let one = choice(0, 1, &payload);
    for member in [0, 2, 3] {
        stage.receive(member, Message::Commit(stage.vote(member, Phase::Commit, one)));
    }
    let is_early = !stage.appended.is_empty();
    stage.propose(one, payload);
    !is_early && stage.appended.len() == 1
}

/// Checks that a primary does not overlook transactions that arrive while the mempool is building a batch. If
/// the mempool reports its pending bytes during that time, the primary must not subtract the batch's size
/// from the new figure.
pub fn transactions_that_arrive_while_a_batch_is_built_are_not_overlooked() -> bool {
    let mut stage = Stage::new(0);
    let payload = body("one");
    let oldest_since = Some(stage.now);
    let bytes = payload.bytes().len() as u64;
    stage.step(Input::Demand { oldest_since, turn_since: oldest_since, bytes });
    stage.step(Input::Demand { oldest_since, turn_since: oldest_since, bytes });
    let first = choice(0, 1, &payload);
    stage.step(Input::Done(Outcome::Assembled(Some(payload))));
    for member in [1, 2, 3] {
        stage.receive(member, Message::Commit(stage.vote(member, Phase::Commit, first)));
    }
    stage.appended.len() == 1 && stage.jobs.len() == 2
}

/// Checks that a member that is the only one to move to the next view waits there for a quorum, instead of
/// timing out and requesting yet another view.
pub fn a_member_alone_in_a_view_change_waits_for_a_quorum() -> bool {
    let mut stage = Stage::new(2);
    for member in [0, 3] {
        stage.receive(member, Message::Complaint(View(0)));
    }
    stage.advance_ms(60_000);
    stage.status_fact("view") == "1" && !stage.has_sent(|message| matches!(message, Message::Complaint(_)))
}

/// A member that still votes in an old view is sent the NEW-VIEW of the current one.
pub fn a_member_in_an_old_view_is_sent_the_new_view() -> bool {
    let mut stage = Stage::new(3);
    stage.receive(1, new_view_with_prepared(None));
    stage.take_sent();
    stage.propose(choice(0, 1, &body("late")), body("late"));
    stage.has_sent(|message| matches!(message, Message::NewView(_)))
}

/// A vote with another member's signature is rejected.
pub fn a_vote_with_the_wrong_signer_is_rejected() -> bool {
    let stage = Stage::new(1);
    let vote = stage.vote(2, Phase::Commit, choice(0, 1, &body("one")));
    stage.is_refused(3, Message::Commit(Vote { member: MemberIndex(3), ..vote }))
}

/// A primary with nothing to propose is not replaced.
pub fn an_idle_primary_is_not_replaced() -> bool {
    let mut stage = Stage::new(1);
    stage.advance_ms(10_000);
    !stage.has_sent(|message| matches!(message, Message::Complaint(_)))
}

/// Checks that an idle member requests a view change if, and only if, its last executed block gets no
/// finality certificate. Covers both an ordinary block and the last block of an epoch.
pub fn a_missing_finality_certificate_triggers_a_view_change() -> bool {
    let leaves = |has_ended: bool, is_certified: bool| {
        let mut stage = Stage::new(1);
        execute(&mut stage, choice(0, 1, &body("one")), body("one"), [0, 2, 3]);
        stage.wait_after_block_one(has_ended, is_certified);
        stage.has_sent(|message| matches!(message, Message::Complaint(_)))
    };
    [false, true].into_iter().all(|has_ended| leaves(has_ended, false) && !leaves(has_ended, true))
}

/// A committed block in the current view resets the timeout to its base.
pub fn a_committed_block_resets_the_timeout() -> bool {
    let mut stage = Stage::new(3);
    for member in [0, 2] {
        stage.receive(member, Message::ViewChange(stage.view_change(member, 1, Vec::new())));
    }
    stage.receive(1, new_view_with_prepared(None));
    let doubled = stage.status_fact("timeout_ms");
    execute(&mut stage, choice(1, 1, &body("one")), body("one"), [0, 1, 2]);
    doubled == "800" && stage.status_fact("timeout_ms") == "400"
}

/// Checks that votes for log slots far ahead of the last stable checkpoint are dropped before their
/// signatures are verified.
pub fn votes_far_ahead_are_dropped_before_signature_verification() -> bool {
    let mut stage = Stage::new(1);
    let far = Message::Commit(stage.vote(2, Phase::Commit, choice(0, 1_000_000, &body("far"))));
    stage.receive_if_awaited(2, far);
    stage.config.horizon.checked() == 0
}

/// A repeated vote is recognised by its bytes, so its signature is checked only once. A copy with another
/// signature is checked.
pub fn a_repeated_vote_is_verified_only_once() -> bool {
    let mut stage = Stage::new(1);
    let vote = stage.vote(2, Phase::Commit, choice(0, 1, &body("one")));
    for _ in 0..100 {
        stage.receive_if_awaited(2, Message::Commit(vote));
    }
    let signature = stage.vote(3, Phase::Commit, vote.choice).signature;
    let is_forged = stage.is_refused(2, Message::Commit(Vote { signature, ..vote }));
    is_forged && stage.config.horizon.checked() == 2
}

/// Checks that a peer that repeatedly requests the same transaction batch receives it only once per leader
/// timeout.
pub fn a_peer_is_sent_the_same_payload_only_once_per_timeout() -> bool {
    let mut stage = Stage::new(1);
    let payload = body("one");
    stage.propose(choice(0, 1, &payload), payload.clone());
    let sent = |stage: &mut Stage| {
        for _ in 0..100 {
            stage.receive(2, Message::AskBody { digest: payload.digest() });
        }
        stage.take_sent().iter().filter(|message| matches!(message, Message::Body(_))).count()
    };
    let first = sent(&mut stage);
    stage.advance_ms(401);
    (first, sent(&mut stage)) == (1, 1)
}
