//! Runs a shared-memory algorithm one operation at a time.
//!
//! An algorithm's next operation depends only on the results of its earlier operations, so the list of those
//! results is the whole state of a process. To take a step, the algorithm is replayed from the list, performs
//! one more operation, and is then interrupted. A process that crashes takes no further step.

use std::collections::BTreeMap;

use super::memory::{Answer, Memory, Operation, Stopped};

/// Simulated shared memory that advances a process by exactly one operation. It replays the results of the
/// process's earlier operations, performs one new operation, and then interrupts the process.
pub(crate) struct Step<'a> {
    words: &'a mut BTreeMap<usize, u64>,
    pub(super) answers: &'a mut Vec<u64>,
    replayed: usize,
    is_taken: bool,
}

impl<'a> Step<'a> {
    pub(crate) fn new(words: &'a mut BTreeMap<usize, u64>, answers: &'a mut Vec<u64>) -> Self {
        Self { words, answers, replayed: 0, is_taken: false }
    }

    pub(super) fn replay_or_perform(
        &mut self,
        perform: impl FnOnce(&mut BTreeMap<usize, u64>) -> u64,
    ) -> Answer {
        if self.replayed == self.answers.len() {
            if self.is_taken {
                return Err(Stopped::Crashed);
            }
            self.is_taken = true;
            self.answers.push(perform(self.words));
        }
        self.replayed += 1;
        Ok(self.answers[self.replayed - 1])
    }
}

impl Memory for Step<'_> {
    fn apply(&mut self, word: usize, operation: Operation) -> Answer {
        self.replay_or_perform(|words| {
            let word = words.entry(word).or_default();
            let held = *word;
            match operation {
                Operation::Read => {}
                Operation::Write(value) => {
                    *word = value;
                    return 0;
                }
                Operation::Swap(value) => *word = value,
                Operation::FetchAdd(value) => *word = held.wrapping_add(value),
                Operation::CompareAndSwap { expected, new } if held == expected => *word = new,
                Operation::CompareAndSwap { .. } => {}
            }
            held
        })
    }
}
