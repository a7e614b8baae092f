//! Plays the shared-memory consensus algorithms as scenes, one memory operation at a time.

use std::collections::BTreeMap;

use super::Stage;
use super::script::{self, Line};
use super::story::{Kind, Log, State};
use crate::register::step::Step;
use crate::register::{Answer, Memory, Operation, compare_and_swap, lock, versioned};
use crate::words::list;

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
    fn word(self, word: usize, held: u64) -> (String, String) {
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
        let content = |held| algorithm.word(word, held).1;
        let (name, held) = algorithm.word(word, answer);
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
        log.operate(at, count, text);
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

    fn perform(&mut self, line: &Line, log: &mut Log) -> Result<bool, String> {
        let count = self.processes.len();
        match line.verb.as_str() {
            "submit" => {
                let (letter, to) = line.submitted(count)?;
                for at in to {
                    if self.processes[at].proposal.replace(letter).is_some() {
                        return Err(format!("process {at} has a proposal already"));
                    }
                    log.note(Kind::Act, at, format!("wants {}", value(letter.into())));
                }
            }
            "step" => self.step(script::member(&line.words(), count)?, log)?,
            "crash" => {
                for at in script::members(&line.words(), count)? {
                    if std::mem::replace(&mut self.processes[at].is_down, true) {
                        return Err(format!("process {at} has crashed"));
                    }
                    log.note(Kind::Act, at, "crashes");
                }
            }
            _ => return Err(line.unknown()),
        }
        Ok(false)
    }

    fn possible(&self) -> Vec<String> {
        let alive = self.processes.iter().enumerate().filter(|(_, it)| !it.is_down && it.ended.is_none());
        let next = |(at, process): (usize, &Process)| match process.proposal {
            Some(_) => format!("step {at}"),
            None => format!("submit A to {at}"),
        };
        let crash = alive.clone().next().map(|_| format!("crash {}", list(alive.clone().map(|it| it.0))));
        alive.map(next).chain(crash).collect()
    }

    fn states(&self) -> Vec<State> {
        let process = |process: &Process| State {
            role: if process.is_down { "down" } else { "" },
            facts: process.proposal.map(|it| ("wants".to_owned(), value(it.into()))).into_iter().collect(),
            decided: Some(process.ended.filter(|it| *it != 0).map(value).into_iter().collect()),
        };
        let words = self.words.iter().map(|(word, held)| self.algorithm.word(*word, *held));
        self.processes
            .iter()
            .map(process)
            .chain([State { facts: words.collect(), ..State::default() }])
            .collect()
    }
}
