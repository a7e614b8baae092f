//! Solves consensus with a lock. The algorithm is safe, but if the lock holder crashes, all other processes
//! wait for ever (SHM-2).

use synod_types::mutant;

use super::memory::{Answer, Memory};

const LOCK: usize = 0;
const VALUE: usize = 1;

/// Returns the decided value, which is `proposal` unless another value was decided earlier.
///
/// # Errors
/// Fails if the process crashes. If it holds the lock at that point, no other process can ever acquire the
/// lock.
pub fn decide(memory: &mut dyn Memory, proposal: u64) -> Answer {
    lock(memory)?;
    let mut decided = memory.read(VALUE)?;
    if decided == 0 {
        memory.write(VALUE, proposal)?;
        decided = proposal;
    }
    memory.write(LOCK, 0)?;
    Ok(decided)
}

fn lock(memory: &mut dyn Memory) -> Answer<()> {
    if mutant!("shm-2-look-then-lock") {
        while memory.read(LOCK)? != 0 {}
        return memory.write(LOCK, 1);
    }
    while memory.compare_and_swap(LOCK, 0, 1)? != 0 {}
    Ok(())
}
