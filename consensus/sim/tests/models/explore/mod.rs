//! Explores every state that a small committee can reach, within bounds. This is a stateright model whose
//! members are the shipped machines behind the shipped replica, not a model of them.
//!
//! [`member`] drives a machine, and keeps its frames and blocks. [`system`] connects the members by a
//! network. [`verdict`] checks the properties. [`explored`] is the interface for an ordering, which
//! [`under_paxos`], [`under_fast_paxos`] and [`under_zab`] implement. Within the [`Bounds`](system::Bounds),
//! all events happen in every order. PBFT and BPCon have a search of their own, in [`byzantine`].
//!
//! - **Network**: messages arrive at any time, in any order, repeatedly, or never.
//! - **Time**: a member's clock advances by a whole timeout at once, and then all its timers are due. All
//!   configured times are 1 ms, so the random delays, which are below 1 ms, are 0.
//! - **Disk**: if a member will lose power, its frames and blocks take any time to reach the disk. A power
//!   cut destroys all unsynced data, and the member restarts by `recover` from the rest. If unsynced data
//!   survives a real power cut, that equals a sync just before the cut. The members that lose power are
//!   chosen at the start, in every combination.
//! - **Mempool**: each member has payloads of its own, one for each slot, and new ones after each restart.
//!
//! To keep the exploration finite, some messages and steps are left out or merged. A message that is left out
//! is never delivered. So all explored states are states of the real committee, and there are no false
//! alarms. These are the parts in which a bug could be missed:
//!
//! - Repetitions (`Connected`): no message gets lost here, so none needs to be repeated.
//! - STANDING and therefore CHOSEN; attestations and therefore certificates, trimming, fetched blocks
//!   (MPX-4), and the end of the epoch. CHOSEN repeats what its sender applied, so a wrong value is already
//!   found at the sender. The simulator covers all of these.
//! - HEARTBEAT, FOLLOWING, REFUSED: they raise a promise as PREPARE and ACCEPT do, or end a leadership or
//!   candidacy early. The exploration includes leaders and candidates that never learn of their end, and
//!   those that learn of their successor.
//! - WILLING is delivered together with the PROBE that it answers. It promises nothing. Only a WILLING that
//!   is outdated when PREPARE leaves is missed.
//! - Zab's votes are delivered as soon as they are sent. They promise nothing. Only elections by outdated
//!   votes are missed, and discovery compares the histories again (ZAB-2). PING and PONG are left out like
//!   HEARTBEAT: a leader hears its followers through their answers, and a late member joins through its vote.
//! - Under Fast Paxos, requests for payloads: the proposal that has the payload stays in the network. Also
//!   votes that reach a member after it has executed their slot.
//! - Zab with a power cut has too many states for a full exploration. There, the tests only search for
//!   mutants.
//! - A member that will not lose power syncs at once. To the other members, a slow disk looks like a slow
//!   message.
//! - A message is removed from the network once it can have no effect on its receiver any more (`has_no_effect`).
//!   This is checked for the current machine, and for the one that would remain after a power cut.
//!
//! States are distinguished by 64-bit hashes (stateright), and members by the SHA-256 of all state that
//! affects their future.
//!
//! SYNOD_EXPLORE_TIMEOUTS, SYNOD_EXPLORE_POWER_CUTS, SYNOD_EXPLORE_SLOTS and SYNOD_EXPLORE_CANDIDATES set other bounds.
#![allow(clippy::print_stdout)]

mod byzantine;
mod explored;
mod member;
mod system;
mod under_fast_paxos;
mod under_paxos;
mod under_zab;
mod verdict;

use std::collections::BTreeSet;

use stateright::{Checker, HasDiscoveries, Model};
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::paxos::Paxos;
use synod_consensus_core::zab::Zab;

use explored::Explored;
use system::{Bounds, System};
use verdict::{AGREEMENT, MEMORY, ONE_DECISION, PROMISES};

fn bounds(timeouts: u8, power_cuts: u8) -> Bounds {
    Bounds { members: 3, candidates: 3, proposers: 3, slots: 1, timeouts, power_cuts }
}

/// The bounds, with the environment's values where it has any.
fn with_env_overrides(bounds: Bounds) -> Bounds {
    let asked = |name: &str| std::env::var(name).ok().and_then(|text| text.parse().ok());
    Bounds {
        candidates: asked("SYNOD_EXPLORE_CANDIDATES").unwrap_or(bounds.candidates),
        slots: asked("SYNOD_EXPLORE_SLOTS").map_or(bounds.slots, u64::from),
        timeouts: asked("SYNOD_EXPLORE_TIMEOUTS").unwrap_or(bounds.timeouts),
        power_cuts: asked("SYNOD_EXPLORE_POWER_CUTS").unwrap_or(bounds.power_cuts),
        ..bounds
    }
}

/// Explores all states. No state may break a rule, and each expected event must happen in some state.
fn explore<P: Explored>(bounds: Bounds)
where
    System<P>: Send + Sync,
{
    let checker = System::<P>::new(bounds, None).checker().threads(1).spawn_bfs().join();
    let (members, messages) = checker.model().distinct_state_and_message_counts();
    println!(
        "{}: {bounds:?}: {} states, {} of them different, depth {}; {members} of single members, {messages} messages",
        P::NAME,
        checker.state_count(),
        checker.unique_state_count(),
        checker.max_depth(),
    );
    let found = checker.discoveries();
    for (name, happens) in verdict::properties::<P>(bounds) {
        let path = found.get(name).map_or_default(|path| path.clone().into_actions());
        let story = checker.model().describe_steps(&path);
        assert_eq!(found.contains_key(name), happens, "{name}; {} steps:\n{story}", path.len());
    }
}

/// Finds a path to a state that breaks the rule under a mutant. It is a shortest path, or one step longer.
fn assert_mutant_is_found<P: Explored>(bounds: Bounds, mutant: &'static str, rule: &'static str)
where
    System<P>: Send + Sync,
{
    let until = HasDiscoveries::AnyOf(BTreeSet::from([rule]));
    let checker = System::<P>::new(bounds, Some(mutant)).checker().threads(1).finish_when(until);
    let checker = checker.spawn_bfs().join();
    let states = checker.unique_state_count();
    let path = checker.discovery(rule).map(|path| path.into_actions());
    let path = path.unwrap_or_else(|| panic!("{mutant} survives {states} states: {rule}"));
    let story = checker.model().describe_steps(&path);
    println!("{mutant}: after {} steps ({states} states) it is not so that {rule}:\n{story}", path.len());
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn multi_paxos_is_safe_with_a_power_cut_at_any_point() {
    explore::<Paxos>(with_env_overrides(bounds(2, 1)));
}

#[test]
fn multi_paxos_is_safe_with_up_to_three_timeouts() {
    explore::<Paxos>(bounds(3, 0));
}

/// Two members compete for two slots. One fills the gap that the other left.
#[test]
#[ignore = "long: .ci/long runs it"]
fn multi_paxos_fills_gaps_in_two_slots() {
    explore::<Paxos>(Bounds { slots: 2, candidates: 2, ..bounds(2, 0) });
}

/// If a mutant survives, the exploration does not cover what it claims.
#[test]
#[ignore = "long: .ci/long runs it"]
fn the_safety_mutants_of_multi_paxos_are_found() {
    for (mutant, rule, power_cuts) in [
        ("gen-1-send-before-persist", AGREEMENT, 1),
        ("mpx-1-ballot-reuse", AGREEMENT, 1),
        ("mpx-2-accept-raises-nothing", PROMISES, 0),
        ("mpx-2-forget-accepted", AGREEMENT, 1),
        ("mpx-2-forget-promised", ONE_DECISION, 1),
        ("mpx-2-vote-without-body", PROMISES, 0),
        ("mpx-7-commit-across-ballots", AGREEMENT, 0),
    ] {
        assert_mutant_is_found::<Paxos>(bounds(2, power_cuts), mutant, rule);
    }
}

/// Bugs in the order, in promises with several parts and in gaps need a second slot.
#[test]
fn the_multi_paxos_mutants_that_need_two_slots_are_found() {
    for (mutant, rule) in [("mpx-3-truncated-promise", ONE_DECISION), ("delivered-out-of-order", MEMORY)] {
        assert_mutant_is_found::<Paxos>(Bounds { slots: 2, candidates: 2, ..bounds(2, 0) }, mutant, rule);
    }
}

/// Two members compete for the vote of a third, in as many epochs as three timeouts allow.
#[test]
#[ignore = "long: .ci/long runs it"]
fn zab_is_safe_with_up_to_three_timeouts() {
    explore::<Zab>(with_env_overrides(Bounds { candidates: 2, ..bounds(3, 0) }));
}

#[test]
fn the_safety_mutants_of_zab_are_found() {
    for (mutant, rule, timeouts, power_cuts) in [
        ("zab-10-one-fewer", AGREEMENT, 3, 0),
        ("zab-3-forget-accepted", PROMISES, 1, 1),
        ("zab-10-forget-logged", PROMISES, 1, 1),
        ("zab-4646-ack-leader-before-sync", PROMISES, 1, 1),
        ("zab-3911-ack-before-sync", PROMISES, 1, 1),
    ] {
        assert_mutant_is_found::<Zab>(Bounds { candidates: 2, ..bounds(timeouts, power_cuts) }, mutant, rule);
    }
}

/// Two of three members propose for one slot.
fn two_proposers(power_cuts: u8) -> Bounds {
    Bounds { candidates: 1, proposers: 2, ..bounds(1, power_cuts) }
}

#[test]
fn fast_paxos_is_safe_in_every_collision_of_two_payloads() {
    explore::<FastPaxos>(with_env_overrides(two_proposers(0)));
}

#[test]
fn the_safety_mutants_of_fast_paxos_are_found() {
    assert_mutant_is_found::<FastPaxos>(two_proposers(1), "fpx-4-forget-vote", PROMISES);
}
