//! Solves consensus with compare-and-swap, which is wait-free for any number of processes (SHM-3).

use super::memory::{Answer, Memory};

/// The address of the word that holds the winning process's number, counted from 1. The word is 0 until a
/// process wins.
const FIRST: usize = 0;

/// Runs consensus, and returns the proposal of the process whose compare-and-swap succeeded. Each process may
/// propose at most once.
///
/// # Errors
/// Fails if the process crashes.
pub fn decide(memory: &mut dyn Memory, me: usize, proposal: u64) -> Answer {
    memory.write(FIRST + 1 + me, proposal)?;
    match memory.compare_and_swap(FIRST, 0, 1 + me as u64)? {
        0 => Ok(proposal),
        first => memory.read(FIRST + first as usize),
    }
}
