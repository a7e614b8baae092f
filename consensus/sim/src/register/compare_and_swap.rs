//! By compare-and-swap: wait-free for any number of processes (SHM-3).

use super::memory::{Answer, Memory};

/// The process that was first, counted from 1; 0 before.
const FIRST: usize = 0;

/// Decides what the first process proposes. Each process proposes at most once.
///
/// # Errors
/// When the process crashes.
pub fn decide(memory: &mut dyn Memory, me: usize, proposal: u64) -> Answer {
    memory.write(FIRST + 1 + me, proposal)?;
    match memory.compare_and_swap(FIRST, 0, 1 + me as u64)? {
        0 => Ok(proposal),
        first => memory.read(FIRST + first as usize),
    }
}
