//! Solves consensus for n processes with n-register assignment, which writes n words atomically.
//!
//! Each process atomically writes its proposal, and writes its ID into one word for each pair of processes
//! that it belongs to. The later process of a pair overwrites the earlier one, so every process can tell
//! which was first.
//!
//! Herlihy's full construction serves 2n − 2 processes, and he proves that no more are possible. For n = 2,
//! this construction is equally strong.

use synod_types::mutant;

use super::memory::{Answer, Memory};

/// Shared memory that can write several words atomically. Only the simulated memory supports this, because
/// processors do not.
pub trait Assign: Memory {
    /// Writes several shared-memory locations in one atomic operation. Each entry of `words` is an address
    /// and its new value.
    ///
    /// # Errors
    /// Fails if the process crashes.
    fn assign(&mut self, words: &[(usize, u64)]) -> Answer<()>;
}

/// Runs consensus among `processes` processes, and returns the proposal of the process that wrote first.
///
/// # Errors
/// Fails if the process crashes.
pub fn decide(memory: &mut dyn Assign, me: usize, processes: usize, proposal: u64) -> Answer {
    let others = (0..processes).filter(|other| *other != me);
    let mut words: Vec<(usize, u64)> =
        others.map(|other| (pair_word_address(me, other), 1 + me as u64)).collect();
    words.insert(0, (me, proposal));
    if mutant!("assignment-one-by-one") {
        for (word, value) in words {
            memory.write(word, value)?;
        }
    } else {
        memory.assign(&words)?;
    }
    for candidate in 0..processes {
        if let Some(decided) = proposal_if_first(memory, candidate, processes)? {
            return Ok(decided);
        }
    }
    unreachable!("somebody was first: this process has written")
}

/// Returns the proposal of `candidate` if it wrote before all other processes.
fn proposal_if_first(memory: &mut dyn Assign, candidate: usize, processes: usize) -> Answer<Option<u64>> {
    let proposal = memory.read(candidate)?;
    if proposal == 0 {
        return Ok(None);
    }
    for other in (0..processes).filter(|other| *other != candidate) {
        let is_later =
            memory.read(other)? == 0 || memory.read(pair_word_address(candidate, other))? == 1 + other as u64;
        if !is_later {
            return Ok(None);
        }
    }
    Ok(Some(proposal))
}

/// Returns the address of the memory word that records which of two processes wrote last. Each pair of
/// processes has one such word, located after the words that hold the proposals.
fn pair_word_address(one: usize, other: usize) -> usize {
    let low = one.min(other);
    let high = one.max(other);
    100 + high * high + low
}
