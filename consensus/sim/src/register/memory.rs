//! Defines the theoretical shared-memory model: atomic words, and processes that may crash after any
//! operation.

use std::sync::atomic::{AtomicU64, Ordering};

use synod_types::mutant;
use thiserror::Error;

/// The reason why a process stopped without a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Stopped {
    /// The process crashed, and takes no further step.
    #[error("the process crashed")]
    Crashed,
    /// The algorithm's sequence or version number has reached its maximum. Wrapping around is unsafe, because
    /// a reused number would make an old write look like a new one.
    #[error("the sequence numbers are used up")]
    UsedUp,
}

/// The result of a shared-memory operation or algorithm. An error means that the process stopped, for example
/// in a simulated crash.
pub type Answer<T = u64> = Result<T, Stopped>;

/// An atomic operation on one 64-bit word of shared memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Returns the word's value.
    Read,
    /// Overwrites the word without returning its previous value.
    Write(u64),
    /// Overwrites the word and returns its previous value.
    Swap(u64),
    /// Adds to the word and returns its previous value.
    FetchAdd(u64),
    /// Overwrites the word if it holds the expected value, and returns its previous value.
    CompareAndSwap {
        /// The value that the word must hold.
        expected: u64,
        /// The value to store if the comparison succeeds.
        new: u64,
    },
}

/// Memory words that several processes share. All words are initially 0.
pub trait Memory {
    /// Performs one atomic operation and returns its result.
    ///
    /// # Errors
    /// Fails if the process crashes. The operation may or may not have taken effect.
    fn apply(&mut self, word: usize, operation: Operation) -> Answer;

    /// Reads a word.
    ///
    /// # Errors
    /// Fails if the process crashes.
    fn read(&mut self, word: usize) -> Answer {
        self.apply(word, Operation::Read)
    }

    /// Writes a word.
    ///
    /// # Errors
    /// Fails if the process crashes.
    fn write(&mut self, word: usize, value: u64) -> Answer<()> {
        self.apply(word, Operation::Write(value)).map(drop)
    }

    /// Writes `new` if the word holds `expected`, and returns the word's previous value.
    ///
    /// # Errors
    /// Fails if the process crashes.
    fn compare_and_swap(&mut self, word: usize, expected: u64, new: u64) -> Answer {
        self.apply(word, Operation::CompareAndSwap { expected, new })
    }
}

/// A 64-bit atomic integer. The trait lets the algorithms run on both the standard library's atomics and
/// those of the `loom` model checker.
pub trait Atomic {
    /// Loads the value, like [`AtomicU64::load`].
    fn load(&self, order: Ordering) -> u64;
    /// Stores a value, like [`AtomicU64::store`].
    fn store(&self, value: u64, order: Ordering);
    /// Stores a value and returns the previous value, like [`AtomicU64::swap`].
    fn swap(&self, value: u64, order: Ordering) -> u64;
    /// Adds to the value and returns the previous value, like [`AtomicU64::fetch_add`].
    fn fetch_add(&self, value: u64, order: Ordering) -> u64;
    /// Stores `new` if the value equals `expected`, like [`AtomicU64::compare_exchange`].
    ///
    /// # Errors
    /// Returns the current value if it differs from `expected`.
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

/// One thread's handle to shared memory that consists of real atomics.
///
/// Reads and writes are sequentially consistent, because the register-only algorithms write one word and then
/// read another, which weaker orderings allow the processor to reorder. Read-modify-write operations need
/// only acquire and release: a process that sees their effect also sees everything written before (SHM-3).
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
