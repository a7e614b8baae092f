//! Solves consensus with test-and-set, swap or fetch-and-add, which is wait-free for two processes but not
//! for three.
//!
//! The first process learns that it won. A later process learns only that it lost, and adopts the other
//! process's proposal. With three processes, a loser cannot tell which of the other two won.

use super::memory::{Answer, Memory, Operation};

const ORDER: usize = 0;

/// The atomic operation with which two racing processes find out which of them came first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Object {
    /// Sets a bit, and returns whether the bit was already set.
    TestAndSet,
    /// Stores the process's ID, and returns the previously stored ID.
    Swap,
    /// Increments a counter, and returns its previous value.
    FetchAndAdd,
}

/// Runs consensus between two processes, and returns the first process's proposal. `me` is 0 or 1.
///
/// # Errors
/// Fails if the process crashes.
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
