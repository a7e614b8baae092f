//! By test-and-set, swap or fetch-and-add: wait-free for two processes, and for no third.
//!
//! The first process learns that it is first. Another one learns only that it is not, and takes the proposal of the
//! other. With three processes there are two others.

use super::memory::{Answer, Memory, Operation};

const ORDER: usize = 0;

/// The operation that tells the first process that it is the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Object {
    /// Sets a bit and answers whether it was set.
    TestAndSet,
    /// Puts one's own name and answers the last one.
    Swap,
    /// Counts.
    FetchAndAdd,
}

/// Decides what the first of two processes proposes. `me` is 0 or 1.
///
/// # Errors
/// When the process crashes.
pub fn decide(memory: &mut dyn Memory, object: Object, me: usize, proposal: u64) -> Answer {
    memory.write(ORDER + 1 + me, proposal)?;
    let operation = match object {
        Object::TestAndSet => Operation::Swap(1),
        Object::Swap => Operation::Swap(1 + me as u64),
        Object::FetchAndAdd => Operation::FetchAdd(1),
    };
    match memory.apply(ORDER, operation)? {
        0 => Ok(proposal),
        _ => memory.read(ORDER + 1 + (1 - me)),
    }
}
