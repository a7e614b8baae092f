//! Shared memory as the theory has it: atomic words, and processes that may stop after any operation.

use std::sync::atomic::{AtomicU64, Ordering};

use synod_types::mutant;
use thiserror::Error;

/// Why a process got no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Stopped {
    /// It crashed, and takes no further step.
    #[error("the process crashed")]
    Crashed,
    /// A number that must grow has reached its end. After 0 it would repeat numbers that were used before.
    #[error("the sequence numbers are used up")]
    UsedUp,
}

/// The result of an operation or of a whole algorithm.
pub type Answer<T = u64> = Result<T, Stopped>;

/// One atomic operation on one word.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Answers the word.
    Read,
    /// Replaces the word and tells nothing of what it held.
    Write(u64),
    /// Replaces the word and answers what it held.
    Swap(u64),
    /// Adds to the word and answers what it held.
    FetchAdd(u64),
    /// Replaces the word if it holds what is expected, and answers what it held.
    CompareAndSwap {
        /// The value that the word must hold.
        expected: u64,
        /// The value that replaces it.
        new: u64,
    },
}

/// Words that several processes share. All begin at 0.
pub trait Memory {
    /// Performs one operation. After a crash there is no answer, whether it took effect or not.
    ///
    /// # Errors
    /// When the process crashes.
    fn apply(&mut self, word: usize, operation: Operation) -> Answer;

    /// Reads a word.
    ///
    /// # Errors
    /// When the process crashes.
    fn read(&mut self, word: usize) -> Answer {
        self.apply(word, Operation::Read)
    }

    /// Writes a word.
    ///
    /// # Errors
    /// When the process crashes.
    fn write(&mut self, word: usize, value: u64) -> Answer<()> {
        self.apply(word, Operation::Write(value)).map(drop)
    }

    /// Writes `new` where `expected` stands, and answers what stood there.
    ///
    /// # Errors
    /// When the process crashes.
    fn compare_and_swap(&mut self, word: usize, expected: u64, new: u64) -> Answer {
        self.apply(word, Operation::CompareAndSwap { expected, new })
    }
}

/// An atomic word of a real machine, or of `loom`, which tries every order that the machine may choose.
pub trait Atomic {
    /// As [`AtomicU64::load`].
    fn load(&self, order: Ordering) -> u64;
    /// As [`AtomicU64::store`].
    fn store(&self, value: u64, order: Ordering);
    /// As [`AtomicU64::swap`].
    fn swap(&self, value: u64, order: Ordering) -> u64;
    /// As [`AtomicU64::fetch_add`].
    fn fetch_add(&self, value: u64, order: Ordering) -> u64;
    /// As [`AtomicU64::compare_exchange`].
    ///
    /// # Errors
    /// The value that the word holds instead.
    fn compare_exchange(
        &self,
        expected: u64,
        new: u64,
        success: Ordering,
        failure: Ordering,
    ) -> Result<u64, u64>;
}

impl Atomic for AtomicU64 {
    fn load(&self, order: Ordering) -> u64 {
        self.load(order)
    }

    fn store(&self, value: u64, order: Ordering) {
        self.store(value, order);
    }

    fn swap(&self, value: u64, order: Ordering) -> u64 {
        self.swap(value, order)
    }

    fn fetch_add(&self, value: u64, order: Ordering) -> u64 {
        self.fetch_add(value, order)
    }

    fn compare_exchange(
        &self,
        expected: u64,
        new: u64,
        success: Ordering,
        failure: Ordering,
    ) -> Result<u64, u64> {
        self.compare_exchange(expected, new, success, failure)
    }
}

/// The memory of a real machine, for one thread.
///
/// Reads and writes are sequentially consistent: the algorithms from registers alone write one word and then read
/// another, which weaker orders let a processor exchange. Where an operation reads and writes at once, acquire
/// and release are enough: a process that sees the effect also sees what was written before (SHM-3).
#[derive(Debug)]
pub struct Shared<'a, A>(pub &'a [A]);

impl<A: Atomic> Memory for Shared<'_, A> {
    fn apply(&mut self, word: usize, operation: Operation) -> Answer {
        use Ordering::{AcqRel, Acquire, Relaxed, SeqCst};
        let word = &self.0[word];
        let (both, failed) = if mutant!("shm-3-relaxed") { (Relaxed, Relaxed) } else { (AcqRel, Acquire) };
        Ok(match operation {
            Operation::Read => word.load(SeqCst),
            Operation::Write(value) => {
                word.store(value, SeqCst);
                0
            }
            Operation::Swap(value) => word.swap(value, both),
            Operation::FetchAdd(value) => word.fetch_add(value, both),
            Operation::CompareAndSwap { expected, new } => {
                word.compare_exchange(expected, new, both, failed).unwrap_or_else(|held| held)
            }
        })
    }
}
