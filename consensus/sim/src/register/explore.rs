//! Explores every interleaving of a few shared-memory processes, one operation at a time.
//!
//! [`Step`] lets a process perform one operation. A process that crashes takes no further step.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::assignment::Assign;
use super::memory::{Answer, Memory, Operation, Stopped};
use super::step::Step;

/// The code of a process. It must be deterministic, and depend only on the results of its memory operations.
pub(super) type Algorithm<'a> = Box<dyn Fn(&mut Step<'_>) -> Answer + 'a>;

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Process {
    answers: Vec<u64>,
    decided: Option<u64>,
}

/// One state in the exhaustive search: the contents of shared memory, and the progress of each process.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct World {
    words: BTreeMap<usize, u64>,
    processes: Vec<Process>,
}

impl World {
    pub(super) fn new(processes: usize) -> Self {
        Self { words: BTreeMap::new(), processes: vec![Process::default(); processes] }
    }

    /// Lets a process perform its next operation.
    pub(super) fn step(&mut self, algorithms: &[Algorithm<'_>], who: usize) {
        let Process { answers, decided } = &mut self.processes[who];
        assert_eq!(*decided, None, "process {who} has ended");
        let mut step = Step::new(&mut self.words, answers);
        match algorithms[who](&mut step) {
            Ok(value) => *decided = Some(value),
            Err(Stopped::Crashed) => {}
            Err(Stopped::UsedUp) => panic!("process {who} has no number left"),
        }
    }

    pub(super) fn undecided(&self) -> impl Iterator<Item = usize> {
        let open = |who: &usize| self.processes[*who].decided.is_none();
        (0..self.processes.len()).filter(open)
    }

    pub(super) fn decided(&self, who: usize) -> Option<u64> {
        self.processes[who].decided
    }

    pub(super) fn steps(&self, who: usize) -> usize {
        self.processes[who].answers.len()
    }

    /// Returns how many steps process `who` needs to decide if no other process runs from this state on, or
    /// `None` if it needs more than `time_limit` steps. If the process had given up without a decision, it is
    /// resumed first.
    pub(super) fn steps_to_decide_alone(
        &self,
        algorithms: &[Algorithm<'_>],
        who: usize,
        time_limit: usize,
    ) -> Option<usize> {
        let mut world = self.clone();
        world.processes[who].decided = None;
        (1..=time_limit).find(|_| {
            world.step(algorithms, who);
            assert!(!world.disagrees(), "process {who} alone decides something else");
            world.decided(who).is_some()
        })
    }

    /// True if two processes have decided different values. The value 0 means no decision.
    fn disagrees(&self) -> bool {
        let decided = self.processes.iter().filter_map(|process| process.decided);
        decided.filter(|value| *value != 0).collect::<BTreeSet<u64>>().len() > 1
    }
}

/// The result of exploring every interleaving of the processes: the reachable states, and any disagreement
/// that was found.
pub(super) struct Explored {
    pub(super) worlds: BTreeSet<World>,
    /// True if some process reached the step limit, so that the exploration is incomplete.
    pub(super) is_cut: bool,
    /// A shortest schedule after which two processes decided differently.
    pub(super) disagreement: Option<Vec<usize>>,
}

impl Explored {
    /// Returns the largest number of steps that any process took.
    pub(super) fn steps(&self) -> usize {
        let steps = |world: &World| world.processes.iter().map(|process| process.answers.len()).max();
        self.worlds.iter().filter_map(steps).max().unwrap_or(0)
    }

    /// Returns the decisions in each explored state in which every process has decided.
    pub(super) fn final_decisions(&self) -> impl Iterator<Item = Vec<u64>> {
        let decided = |world: &World| world.processes.iter().map(|process| process.decided).collect();
        self.worlds.iter().filter_map(decided)
    }
}

/// Runs the algorithms in every interleaving, each for at most `bound` steps.
pub(super) fn explore(algorithms: &[Algorithm<'_>], bound: usize) -> Explored {
    let start = World::new(algorithms.len());
    let mut found = Explored { worlds: BTreeSet::new(), is_cut: false, disagreement: None };
    let mut queue = VecDeque::from([(start.clone(), Vec::new())]);
    found.worlds.insert(start);
    while let Some((world, schedule)) = queue.pop_front() {
        if found.disagreement.is_none() && world.disagrees() {
            found.disagreement = Some(schedule.clone());
        }
        for who in world.undecided() {
            if world.steps(who) == bound {
                found.is_cut = true;
                continue;
            }
            let mut next = world.clone();
            next.step(algorithms, who);
            if found.worlds.insert(next.clone()) {
                queue.push_back((next, [&schedule[..], &[who]].concat()));
            }
        }
    }
    found
}

/// Runs an adversarial scheduler that looks one step ahead, and never lets a process decide while another can
/// move without deciding. Returns the number of steps until a decision is unavoidable, or `limit`.
pub(super) fn steps_under_adversarial_scheduler(algorithms: &[Algorithm<'_>], limit: usize) -> usize {
    let mut world = World::new(algorithms.len());
    let mut last = 0;
    for steps in 0..limit {
        let candidates = (0..algorithms.len()).map(|offset| (last + offset) % algorithms.len());
        let mut moves = candidates.map(|who| {
            let mut next = world.clone();
            next.step(algorithms, who);
            (who, next)
        });
        let Some((who, next)) = moves.find(|(who, next)| next.decided(*who).is_none()) else { return steps };
        last = who;
        world = next;
    }
    limit
}

/// A shared-memory wrapper that keeps the state space of spin loops finite. A failed compare-and-swap is not
/// recorded in the process's history, so every retry starts from the same state.
pub(super) struct Waiting<'a, 'b>(pub(super) &'a mut Step<'b>);

impl Memory for Waiting<'_, '_> {
    fn apply(&mut self, word: usize, operation: Operation) -> Answer {
        let held = self.0.apply(word, operation)?;
        match operation {
            Operation::CompareAndSwap { expected, .. } if held != expected => {
                self.0.answers.pop();
                Err(Stopped::Crashed)
            }
            _ => Ok(held),
        }
    }
}

impl Assign for Step<'_> {
    fn assign(&mut self, written: &[(usize, u64)]) -> Answer<()> {
        let assigned = self.replay_or_perform(|words| {
            words.extend(written.iter().copied());
            0
        });
        assigned.map(drop)
    }
}
