//! Checks that a command decides alike with a partly and a fully loaded journal.
//!
//! Each command of a random walk runs a second time, with the same inputs, on a [`Store`] whose index covers the whole
//! journal. That store starts with only the open payments in memory, so a forgotten load changes a decision.

use super::commands::Command;
use super::full_scenario;
use super::records::Records;
use super::search::Scenario;
use super::world::{Event, World};
use crate::payments::engine::Action;
use crate::payments::mutants::Mutant;
use crate::payments::store::Store;

#[test]
#[ignore = "model checker: .ci/system runs it"]
fn a_partly_loaded_journal_gives_the_same_decisions() {
    check_walks(80);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_partly_loaded_journal_gives_the_same_decisions_on_many_walks() {
    check_walks(2_500);
}

#[test]
#[ignore = "model checker: .ci/system runs it"]
fn the_comparison_detects_a_forgotten_load() {
    let scenario = Scenario {
        mutant: Some(Mutant::UnseenRowsStayOnDisk),
        forms: super::SEND_AND_LIST.to_vec(),
        ..full_scenario(true, true)
    };
    assert!((1..=2_000).any(|seed| compare_walk(&scenario, seed).is_err()));
}

fn check_walks(count: u64) {
    for seed in super::seeds(count) {
        for (has_committee, has_rule) in super::NETWORKS {
            if let Err(difference) = compare_walk(&full_scenario(has_committee, has_rule), seed) {
                panic!(
                    "committee: {has_committee}; rule: {has_rule}; {difference}\nreplay: SYNOD_SEED={seed} SYNOD_PAYMENT_WALKS=1 cargo \
                     test -p synod-wallet --lib partly_loaded"
                );
            }
        }
    }
}

/// Repeats one walk, and describes the first difference.
fn compare_walk(scenario: &Scenario, seed: u64) -> Result<(), String> {
    let (_, events) = scenario.random_path(seed);
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut world = World::new(scenario.has_committee, scenario.has_rule);
    let mut partial: Option<Command<Store>> = None;
    for (position, event) in events.iter().copied().enumerate() {
        let mut whole = world.command.clone();
        let input = world.apply(event);
        match (event, &mut whole, &mut partial) {
            (Event::Begin(_), ..) => {
                let path = directory.path().join(format!("{position}.journal"));
                partial = start_on_store(&world, &path);
            }
            (Event::Report, Some(whole), Some(partial)) => {
                whole.print_results();
                partial.print_results();
            }
            (Event::Crash, ..) => partial = None,
            (_, _, Some(partial)) => input.into_iter().for_each(|input| partial.step(input)),
            _ => {}
        }
        if let (Some(whole), Some(partial)) = (world.command.as_ref().or(whole.as_ref()), &partial) {
            compare(whole, partial)
                .map_err(|problem| format!("{problem}\nafter {:#?}", &events[..=position]))?;
        }
        if world.command.is_none() {
            partial = None;
        }
    }
    Ok(())
}

/// Starts the world's new command a second time. Returns `None` if the journal has no finished payment.
fn start_on_store(world: &World, path: &std::path::Path) -> Option<Command<Store>> {
    let line = world.command.as_ref()?.line;
    let journal = &world.homes[line.home];
    if journal.slots().count() == journal.open_slots().count() {
        return None;
    }
    let store = Store::create_indexed(path, journal).expect("the journal can be written");
    Some(Command::start(line, store, &world.network, world.command_count - 1))
}

fn compare(whole: &Command, partial: &Command<Store>) -> Result<(), String> {
    // A whole journal makes the engine also look up old payments that do not concern the command.
    let are_both_queries =
        matches!((&whole.action, &partial.action), (Action::Observe(_), Action::Observe(_)));
    if whole.action != partial.action && !are_both_queries {
        return Err(format!("the action is {:?} instead of {:?}", partial.action, whole.action));
    }
    if (whole.request_count, whole.payments()) != (partial.request_count, partial.payments()) {
        return Err(format!("the payments are {:?} instead of {:?}", partial.payments(), whole.payments()));
    }
    if whole.notices != partial.notices {
        return Err(format!("the notices are {:?} instead of {:?}", partial.notices, whole.notices));
    }
    let loaded = partial.journal.loaded();
    for slot in loaded.slots().chain(whole.journal.open_slots()) {
        let [actual, expected] = [loaded, &whole.journal].map(|journal| journal.slot(slot.nonce));
        if actual != expected {
            return Err(format!("a slot is {actual:?} instead of {expected:?}"));
        }
    }
    if !loaded.needing_attention().eq(whole.journal.needing_attention())
        || loaded.account != whole.journal.account
    {
        return Err("the listed payments or the stopped runs differ".to_owned());
    }
    Ok(())
}
