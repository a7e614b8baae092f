//! Searches the states of the committee breadth-first, and compares the result with random runs.
//!
//! A state consists only of the honest members' summaries. The network and the adversary have no state of
//! their own, because the available messages follow from what the honest members have signed.

use std::collections::VecDeque;

use synod_consensus_core::Random;
use synod_consensus_core::views::View;
use synod_sim::committee::view_based::ViewBased;

use super::adversary::Adversary;
use super::honest::{Honest, Rule, Shared, Step, Summary, Violation};
use super::messages::{Kind, Meaning, MessageSet, ids};
use super::moves::{LocalId, Moves};
use super::setting::{Bounds, Map, Setting, Value};

/// The number of steps that a random run attempts.
const RUN_STEPS: usize = 600;

type State<const HONEST: usize> = [LocalId; HONEST];

/// A search of a committee with `HONEST` honest members.
pub(super) struct Search<P: ViewBased, const HONEST: usize> {
    pub(super) moves: Moves<P>,
    adversary: Adversary,
    initial: State<HONEST>,
    /// Every state that was reached, with its predecessor.
    reached: Map<State<HONEST>, State<HONEST>>,
    /// The messages that were available in some state.
    ever_available: MessageSet,
}

impl<P: ViewBased, const HONEST: usize> Search<P, HONEST> {
    pub(super) fn new(bounds: Bounds, byzantine: &[u8]) -> Self {
        let mut shared = Shared::new(Setting::new::<P>(bounds, byzantine));
        assert_eq!(shared.setting.honest.len(), HONEST);
        let adversary = Adversary::new(&shared.setting, &mut shared.messages);
        let members = std::array::from_fn(|index| Honest::new(&shared.setting, shared.setting.honest[index]));
        let mut moves = Moves::new(shared);
        let initial = members.map(|member| moves.intern_member(member));
        Self { moves, adversary, initial, reached: Map::new(), ever_available: MessageSet::ZERO }
    }

    /// Visits every state, and returns their number. A violation's description lists the moves that lead to
    /// it.
    pub(super) fn run(&mut self) -> Result<usize, Violation> {
        self.reached.insert(self.initial, self.initial);
        let mut queue = VecDeque::from([self.initial]);
        while let Some(state) = queue.pop_front() {
            if let Err(Violation { rule, description }) = self.expand(state, &mut queue) {
                return Err(Violation { rule, description: self.path_to(state) + &description });
            }
        }
        Ok(self.reached.len())
    }

    /// True if a message with this meaning was available in some state.
    pub(super) fn has_seen(&self, meaning: Meaning) -> bool {
        ids(self.ever_available).into_iter().any(|id| self.moves.shared.messages.label(id).meaning == meaning)
    }

    /// Delivers single messages in random order, to machines that keep everything that they buffer. Panics
    /// if the run breaks a rule, or reaches a state that [`Self::run`] has missed. Returns true if the run
    /// gets as far as a commit certificate of the last view.
    pub(super) fn compare_with_random_run(&mut self, seed: u64) -> bool {
        let mut random = Random::new(seed);
        let mut state = self.initial;
        let mut members = state.map(|id| self.moves.member(id).clone());
        let mut log = Vec::new();
        for _ in 0..RUN_STEPS {
            let index = random.below(HONEST as u64) as usize;
            let mut member = members[index].clone();
            let incoming = self.available(state) & !member.summary.signed;
            let mut steps = self.moves.spontaneous_steps(&member.summary);
            // Frequent timeouts and restarts would all be used up before the first quorum forms.
            if random.below(1 + seed % 8) != 0 {
                steps.retain(|step| !matches!(step, Step::Timeout | Step::Restart));
            }
            steps.extend(ids(incoming).into_iter().map(Step::Receive));
            let step = steps[random.below(steps.len() as u64) as usize];
            log.push(self.moves.describe(member.me, &[step]));
            let outcome = member.take_step(step, &mut self.moves.shared);
            assert!(outcome.is_ok(), "seed {seed}: {outcome:?} after {log:#?}");
            let mut next = state;
            if member.summary != members[index].summary {
                next[index] = self.moves.intern_member(member.clone());
            }
            if !self.is_in_bounds(next) {
                log.pop();
                continue;
            }
            assert!(
                self.reached.contains_key(&next),
                "seed {seed}: the search misses the state after {log:#?}"
            );
            state = next;
            members[index] = member;
        }
        let last_view = View(self.moves.shared.setting.bounds.last_view);
        let decisions = self.moves.shared.messages.groups[&(Kind::Decision, last_view)];
        !(self.available(state) & decisions).is_zero()
    }

    /// Queues the new successors of a state, and checks agreement.
    fn expand(&mut self, state: State<HONEST>, queue: &mut VecDeque<State<HONEST>>) -> Result<(), Violation> {
        let available = self.available(state);
        self.ever_available |= available;
        let mut decisions = Vec::new();
        for (index, from) in state.into_iter().enumerate() {
            for to in self.moves.successors(from, available)?.into_iter().chain([from]) {
                let member = self.moves.member(to);
                if let Some(value) = member.summary.executed.or(member.summary.certified) {
                    decisions.push((member.me, value));
                }
                let mut next = state;
                next[index] = to;
                if to != from && self.is_in_bounds(next) {
                    self.reached.entry(next).or_insert_with(|| {
                        queue.push_back(next);
                        state
                    });
                }
            }
        }
        // Moves of different members are independent, so any two of these decisions can happen together.
        decisions.dedup();
        for (one, value) in &decisions {
            let conflict = decisions.iter().find(|(other, theirs)| other != one && theirs != value);
            if let Some((other, theirs)) = conflict {
                let description =
                    format!("member {one} decides {value:?}, and member {other} decides {theirs:?}");
                return Err(Violation { rule: Rule::Agreement, description });
            }
        }
        Ok(())
    }

    fn is_in_bounds(&self, state: State<HONEST>) -> bool {
        let shared = &self.moves.shared;
        let bounds = shared.setting.bounds;
        let mut restarts = 0;
        for summary in self.summaries(state) {
            if summary.is_past_slot || (summary.executed.is_some() && !bounds.after_decision) {
                return false;
            }
            restarts += summary.restarts.len();
        }
        // The payloads are symmetric, so the first one that an honest member signs is called A.
        let signed = self.signed(state);
        let is_mirrored =
            shared.messages.any_is_about(signed, Value::B) && !shared.messages.any_is_about(signed, Value::A);
        restarts <= bounds.restarts && !is_mirrored
    }

    fn summaries(&self, state: State<HONEST>) -> impl Iterator<Item = &Summary> {
        state.into_iter().map(|id| &self.moves.member(id).summary)
    }

    fn signed(&self, state: State<HONEST>) -> MessageSet {
        self.summaries(state).fold(MessageSet::ZERO, |signed, summary| signed | summary.signed)
    }

    fn available(&mut self, state: State<HONEST>) -> MessageSet {
        let signed = self.signed(state);
        let shared = &mut self.moves.shared;
        self.adversary.available(&shared.setting, &mut shared.messages, signed)
    }

    /// Describes the moves from the initial state to `state`, one on each line.
    fn path_to(&mut self, state: State<HONEST>) -> String {
        let before = self.reached[&state];
        let Some((from, to)) = before.into_iter().zip(state).find(|(from, to)| from != to) else {
            return String::new();
        };
        let available = self.available(before);
        format!("{}{}\n", self.path_to(before), self.moves.describe_move(from, to, available))
    }
}
