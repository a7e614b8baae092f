//! Drills for Fast Paxos: fixed scenarios that detect mutants (deliberate bugs) which random simulations
//! rarely expose. Each drill returns true if its rule holds.

use synod_types::Slot;

use crate::committee::stage::body;
use crate::fast_paxos::coordinate::pick_safe_value;
use crate::fast_paxos::messages::Message;
use crate::fast_paxos::stage::{Stage, ballot, classic, fast};

/// FPX-1: in a fast round of three members, all three must vote for the same value.
pub fn two_of_three_votes_do_not_decide_a_fast_round() -> bool {
    let mut stage = Stage::with(3, 1);
    let first = ballot(1, 0);
    let one = body("one");
    stage.follow(first);
    stage.receive(2, Message::Propose { slot: Slot(1), body: Some(one.clone()) });
    stage.receive(2, Message::Voted(fast(first, 1, &one)));
    let is_early = !stage.appended.is_empty();
    stage.receive(0, Message::Voted(fast(first, 1, &one)));
    !is_early && stage.appended.len() == 1
}

/// Checks that a new leader opens fast rounds only above the slots that the promises report (FPX-3).
pub fn fast_rounds_open_only_above_the_reported_slots() -> bool {
    let mut stage = Stage::new(0);
    stage.receive(1, Message::Heartbeat { ballot: ballot(1, 1) });
    let ours = stage.elect_as_leader(&[(1, vec![fast(ballot(1, 1), 2, &body("one"))]), (2, Vec::new())]);
    stage.has_sent(|message| *message == Message::AnyUncoordinated { ballot: ours, from: Slot(3) })
}

/// Checks that a member votes at most once in each round of a slot (FPX-4).
pub fn a_member_votes_at_most_once_per_round() -> bool {
    let mut stage = Stage::new(1);
    let first = ballot(1, 0);
    stage.follow(first);
    stage.receive(2, Message::Propose { slot: Slot(1), body: Some(body("one")) });
    stage.receive(0, Message::Accept { vote: classic(first, 1, &body("one")), body: None });
    stage.receive(0, Message::Accept { vote: classic(first, 1, &body("two")), body: Some(body("two")) });
    stage.votes().len() == 2
}

/// Checks that recovery picks a value with two of three reported votes, because the fourth member's vote may
/// have chosen that value (FPX-5).
pub fn recovery_picks_the_value_that_may_have_been_chosen() -> bool {
    let first = ballot(1, 0);
    let one = body("one");
    let other = body("other");
    pick_safe_value(&[fast(first, 1, &other), fast(first, 1, &one), fast(first, 1, &one)])
        == Some(Some(one.digest()))
}

/// Checks that votes from a fast round and a classic round do not add up to a quorum (FPX-6).
pub fn fast_and_classic_votes_do_not_form_one_quorum() -> bool {
    let mut stage = Stage::new(1);
    let first = ballot(1, 0);
    let one = body("one");
    stage.follow(first);
    stage.receive(2, Message::Propose { slot: Slot(1), body: Some(one.clone()) });
    stage.receive(0, Message::Voted(classic(first, 1, &one)));
    stage.receive(2, Message::Voted(fast(first, 1, &one)));
    stage.appended.is_empty()
}

/// Checks that after a collision, a member waits for the votes of all four members before it picks a value
/// (uncoordinated recovery, FPX-8). Three votes are not enough, because members that saw different sets of
/// three could pick different values.
pub fn uncoordinated_recovery_waits_for_all_votes() -> bool {
    let mut stage = Stage::new(1);
    let first = ballot(1, 0);
    stage.receive(0, Message::AnyUncoordinated { ballot: first, from: Slot(1) });
    for (member, text) in [(0, "one"), (2, "two"), (3, "three")] {
        stage.receive(member, Message::Propose { slot: Slot(1), body: Some(body(text)) });
    }
    for (member, text) in [(2, "two"), (3, "three")] {
        stage.receive(member, Message::Voted(fast(first, 1, &body(text))));
    }
    let is_early = stage.votes().len() > 1;
    stage.receive(0, Message::Voted(fast(first, 1, &body("two"))));
    !is_early && stage.votes().last() == Some(&classic(first, 1, &body("two")))
}

/// Checks how a member responds when the leader proposes a no-op to fill a stalled slot (FPX-12). The member
/// must vote for the no-op if it lacks the transaction batch proposed for that slot, and for the batch if it
/// has it.
pub fn a_member_votes_for_the_no_op_only_if_it_lacks_the_payload() -> bool {
    let mut stage = Stage::new(1);
    let first = ballot(1, 0);
    let lost = body("lost");
    let here = body("here");
    stage.receive(3, Message::Voted(fast(first, 1, &lost)));
    stage.receive(2, Message::Propose { slot: Slot(2), body: Some(here.clone()) });
    for slot in [1, 2] {
        stage.receive(0, Message::Propose { slot: Slot(slot), body: None });
    }
    stage.follow(first);
    stage.votes().iter().map(|vote| vote.digest).eq([None, Some(here.digest())])
}
