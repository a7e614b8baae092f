//! Tests that safety depends on Δ. The tests explore every behaviour of one Byzantine member among three,
//! first with all messages on time, and then with one late message.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::rc::Rc;

use synod_types::mutant;

use super::member::{Member, Phase};
use super::messages::Value;
use super::network::{Network, Sent};
use crate::choices::Choices;

const A: Value = Value(0);
const B: Value = Value(1);
const ITERATION: [Phase; 4] = [Phase::Status, Phase::Propose, Phase::Vote, Phase::Notify];

/// The rule that is broken, if any.
fn violated_property(network: &Network) -> Option<&'static str> {
    let decided: BTreeSet<Value> = network.honest().iter().filter_map(Member::decided).collect();
    let inputs: BTreeSet<Value> = network.honest().iter().map(Member::input).collect();
    if decided.len() > 1 {
        return Some("agreement");
    }
    (inputs.len() == 1 && !decided.is_subset(&inputs)).then_some("validity")
}

/// The rounds that led to a state, the last one first.
struct Story {
    sent: Vec<Sent>,
    before: Option<Rc<Story>>,
}

impl fmt::Display for Story {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.before.iter().try_for_each(|before| before.fmt(formatter))?;
        let sent: Vec<String> = self.sent.iter().map(Sent::to_string).collect();
        writeln!(formatter, "  {}", sent.join(", "))
    }
}

/// The result of a search.
#[derive(Default)]
struct Found {
    states: usize,
    /// The most lies and delays that one round offered.
    choices: u64,
    /// A shortest story for each broken rule.
    broken: BTreeMap<&'static str, Rc<Story>>,
}

impl Found {
    fn size(&self) -> String {
        format!("{} states, up to {} choices in a round (bound {CHOICES})", self.states, self.choices)
    }
}

/// More choices in one round fail a search: if it were cut short, it would prove nothing.
const CHOICES: u64 = 100_000;

/// Every lie and every leader over so many iterations, and every way for one message of the phase `late` to be late.
/// Ends early when `is_enough` rules are broken.
fn search(late: Option<Phase>, iterations: usize, is_enough: usize) -> Found {
    let mut found = Found::default();
    for inputs in [[A, A], [A, B]] {
        let mut states = BTreeMap::from([(Network::new(&inputs, late), None)]);
        for phase in [Phase::Input].into_iter().chain(ITERATION.repeat(iterations)) {
            let mut next = BTreeMap::new();
            for (network, before) in &states {
                if found.broken.len() == is_enough {
                    return found;
                }
                let choices = Choices::every(CHOICES, |choices| {
                    let mut network = network.clone();
                    let sent = network.step(phase, choices);
                    let story = || Rc::new(Story { sent, before: before.clone() });
                    match violated_property(&network) {
                        Some(rule) => {
                            found.broken.entry(rule).or_insert_with(story);
                        }
                        None => {
                            next.entry(network).or_insert_with(|| Some(story()));
                        }
                    }
                });
                found.choices = found.choices.max(choices);
            }
            found.states += next.len();
            states = next;
        }
    }
    found
}

fn assert_safe_without_late_messages(iterations: usize) {
    let found = search(None, iterations, 1);
    println!("all messages in time: {} of 3 members in {iterations} iterations", found.size());
    assert!(found.broken.is_empty());
}

/// One late message of this phase breaks exactly these rules. The search ends after `is_enough` of them.
fn assert_late_message_breaks(late: Phase, rules: &[&str], is_enough: usize) {
    let found = search(Some(late), 2, is_enough);
    println!("one late message of {late:?}: {} in 2 iterations", found.size());
    for (rule, story) in &found.broken {
        println!("{rule} is broken:\n{story}");
    }
    assert!(found.broken.keys().eq(rules), "{late:?}");
}

#[test]
fn add_1_the_protocol_is_safe_with_timely_messages_and_one_late_input_breaks_validity() {
    assert_safe_without_late_messages(1);
    assert_late_message_breaks(Phase::Input, &["validity"], 1);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn add_1_a_late_message_in_each_phase_breaks_only_the_expected_property() {
    assert_safe_without_late_messages(3);
    assert_late_message_breaks(Phase::Input, &["validity"], 2);
    assert_late_message_breaks(Phase::Status, &[], 2);
    assert_late_message_breaks(Phase::Propose, &[], 2);
    assert_late_message_breaks(Phase::Vote, &["agreement"], 2);
    assert_late_message_breaks(Phase::Notify, &["agreement"], 2);
}

#[test]
fn add_1_every_mutant_of_the_protocol_is_detected() {
    for wrong in ["add-1-small-quorum", "add-1-no-lock", "add-1-votes-tell-nothing"] {
        let found = mutant::with(wrong, || search(None, 2, 1));
        assert!(!found.broken.is_empty(), "{wrong} survives {} states", found.states);
    }
}

/// Larger committees, with drawn lies: safe, and decided in 10 rounds on average, as the paper expects.
#[test]
fn add_1_a_decision_takes_ten_rounds_on_average() {
    const SEEDS: u64 = 2_000;
    for honest in [2, 3, 4] {
        let mut rounds = 0;
        for seed in 0..SEEDS {
            let choices = &mut Choices::seeded(seed);
            let inputs: Vec<Value> = (0..honest).map(|_| [A, B][choices.one_of(2)]).collect();
            let mut network = Network::new(&inputs, None);
            let mut phases = [Phase::Input].into_iter().chain(ITERATION.into_iter().cycle()).take(400);
            while network.honest().iter().any(|member| member.decided().is_none()) {
                network.step(phases.next().expect("a decision in 100 iterations"), choices);
                rounds += 1;
                assert_eq!(violated_property(&network), None, "seed {seed}");
            }
        }
        let average = rounds as f64 / SEEDS as f64;
        println!("{} members: {average:.1} rounds over {SEEDS} seeds", 2 * honest - 1);
        assert!(average <= 10.0);
    }
}
