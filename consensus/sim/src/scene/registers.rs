//! Plays the shared-memory consensus algorithms as scenes, one memory operation at a time.

use std::collections::BTreeMap;

use super::moves::Move;
use super::stage::Stage;
use super::story::{Kind, Log, State};
use crate::register::step::Step;
use crate::register::{Answer, Memory, Operation, compare_and_swap, lock, versioned};

/// The maximum number of memory operations that one process may perform.
const OPERATIONS: usize = 200;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Algorithm {
    Lock,
    CompareAndSwap,
    Torn,
    Versions,
}

#[derive(Debug, Clone, Default)]
struct Process {
    proposal: Option<u8>,
    answers: Vec<u64>,
    /// The process's decision once it has finished, or 0 if it aborted.
    ended: Option<u64>,
    is_down: bool,
}

pub(super) struct Registers {
    algorithm: Algorithm,
    words: BTreeMap<usize, u64>,
    processes: Vec<Process>,
}

/// A shared-memory wrapper that records the last operation and its result, so that they can be shown to the
/// reader.
struct Watched<'a> {
    step: Step<'a>,
    last: Option<(usize, Operation, u64)>,
}

impl Memory for Watched<'_> {
    fn apply(&mut self, word: usize, operation: Operation) -> Answer {
        let answer = self.step.apply(word, operation)?;
        self.last = Some((word, operation, answer));
        Ok(answer)
    }
}

fn value(letter: u64) -> String {
    if letter == 0 { "unset".to_owned() } else { char::from(letter as u8).to_string() }
}

impl Algorithm {
    fn run(self, memory: &mut dyn Memory, me: usize, processes: usize, proposal: u8) -> Answer {
        match self {
            Self::Lock => lock::decide(memory, proposal.into()),
            Self::CompareAndSwap => compare_and_swap::decide(memory, me, proposal.into()),
            Self::Torn => versioned::torn(memory, me as u64 + 1, proposal.into()),
            Self::Versions => versioned::decide(memory, &[0], me as u16, processes as u16, proposal.into()),
        }
    }

    /// Returns the display name and the formatted content of a memory word.
    fn describe_word(self, word: usize, held: u64) -> (String, String) {
        let (name, content) = match (self, word) {
            (Self::Lock, 0) => ("lock", if held == 0 { "free" } else { "taken" }.to_owned()),
            (Self::Torn, 0) => ("version", held.to_string()),
            (Self::Lock | Self::Torn, _) => ("value", value(held)),
            (Self::CompareAndSwap, 0) if held == 0 => ("winner", "nobody".to_owned()),
            (Self::CompareAndSwap, 0) => ("winner", format!("process {}", held - 1)),
            (Self::CompareAndSwap, _) => return (format!("proposal of {}", word - 1), value(held)),
            (Self::Versions, _) => {
                let (version, letter) = versioned::version_and_value(held);
                ("register", format!("[version {version}, {}]", value(letter.into())))
            }
        };
        (name.to_owned(), content)
    }
}

impl Registers {
    pub(super) fn open(algorithm: Algorithm, count: usize) -> Result<Box<dyn Stage>, String> {
        Ok(Box::new(Self { algorithm, words: BTreeMap::new(), processes: vec![Process::default(); count] }))
    }

    /// Describes a process's next operation, by running that operation on a copy of the memory.
    fn next_operation(&self, at: usize) -> Option<String> {
        let mut process = self.processes[at].clone();
        if process.is_down || process.ended.is_some() {
            return None;
        }
        let mut words = self.words.clone();
        let mut memory = Watched { step: Step::new(&mut words, &mut process.answers), last: None };
        // Only the operation matters here, and not whether the process would finish with it.
        let _ = self.algorithm.run(&mut memory, at, self.processes.len(), process.proposal?);
        let (word, operation, held) = memory.last?;
        let verb = match operation {
            Operation::CompareAndSwap { .. } => "CAS",
            Operation::Write(_) => "WRITE",
            _ => "READ",
        };
        Some(format!("{verb}({})", self.algorithm.describe_word(word, held).0))
    }

    fn process_state(&self, at: usize) -> State {
        let process = &self.processes[at];
        let wants = process.proposal.map(|letter| ("wants".to_owned(), value(letter.into())));
        let waits_for = self
            .next_operation(at)
            .map(|operation| ("waits for".to_owned(), format!("its turn to run {operation}")));
        State {
            role: if process.is_down { "down" } else { "" },
            facts: wants.into_iter().chain(waits_for).collect(),
            decided: Some(process.ended.filter(|it| *it != 0).map(value).into_iter().collect()),
        }
    }

    fn step(&mut self, at: usize, log: &mut Log) -> Result<(), String> {
        let count = self.processes.len();
        let algorithm = self.algorithm;
        let process = &mut self.processes[at];
        let proposal = process.proposal.ok_or(format!("process {at} has nothing to propose yet"))?;
        if process.is_down || process.ended.is_some() {
            return Err(format!("process {at} has {}", if process.is_down { "crashed" } else { "ended" }));
        }
        if process.answers.len() == OPERATIONS {
            return Err(format!("a process takes at most {OPERATIONS} steps"));
        }
        let mut memory = Watched { step: Step::new(&mut self.words, &mut process.answers), last: None };
        process.ended = algorithm.run(&mut memory, at, count, proposal).ok();
        let Some((word, operation, answer)) = memory.last else { return Ok(()) };
        let content = |held| algorithm.describe_word(word, held).1;
        let (name, held) = algorithm.describe_word(word, answer);
        let text = match operation {
            Operation::CompareAndSwap { expected, new } if expected == answer => {
                format!("CAS({name}: {held} → {}), which succeeds", content(new))
            }
            Operation::CompareAndSwap { expected, new } => {
                format!("CAS({name}: {} → {}), which fails: it is {held}", content(expected), content(new))
            }
            Operation::Write(new) => format!("WRITE({name}: {})", content(new)),
            _ => format!("READ({name}), which finds {held}"),
        };
        log.record_memory_operation(at, count, text);
        match process.ended {
            Some(0) => log.note(Kind::Object, at, "gives up: a higher version came first"),
            Some(decided) => log.note(Kind::Decide, at, format!("decides {}", value(decided))),
            None => {}
        }
        Ok(())
    }
}

impl Stage for Registers {
    fn cast(&self) -> Vec<String> {
        (0..self.processes.len()).map(|at| format!("process {at}")).chain(["memory".to_owned()]).collect()
    }

    fn member_count(&self) -> usize {
        self.processes.len()
    }

    fn perform(&mut self, action: &Move, log: &mut Log) -> Result<bool, String> {
        match action {
            Move::Submit { letter, to, account: None } => {
                for &at in to {
                    if self.processes[at].proposal.replace(*letter).is_some() {
                        return Err(format!("process {at} has a proposal already"));
                    }
                    log.note(Kind::Act, at, format!("wants {}", value((*letter).into())));
                }
            }
            Move::Submit { .. } => {
                return Err("this protocol has no accounts: leave out `touching`".to_owned());
            }
            Move::Step(at) => self.step(*at, log)?,
            Move::Crash(members) => {
                for &at in members {
                    if std::mem::replace(&mut self.processes[at].is_down, true) {
                        return Err(format!("process {at} has crashed"));
                    }
                    log.note(Kind::Act, at, "crashes");
                }
            }
            _ => return Err(action.unsupported_error()),
        }
        Ok(false)
    }

    fn moves(&mut self) -> Vec<Move> {
        let mut moves = Vec::new();
        for (at, process) in self.processes.iter().enumerate() {
            if process.is_down || process.ended.is_some() {
                continue;
            }
            if process.proposal.is_none() {
                moves.extend(b"AB".map(|letter| Move::Submit { letter, to: vec![at], account: None }));
            } else if process.answers.len() < OPERATIONS {
                moves.push(Move::Step(at));
            }
            moves.push(Move::Crash(vec![at]));
        }
        moves
    }

    fn states(&self) -> Vec<State> {
        let words = self.words.iter().map(|(word, held)| self.algorithm.describe_word(*word, *held));
        (0..self.processes.len())
            .map(|at| self.process_state(at))
            .chain([State { facts: words.collect(), ..State::default() }])
            .collect()
    }
}
