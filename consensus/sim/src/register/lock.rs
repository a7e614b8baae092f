//! By a lock: safe, but if its holder stops, all others wait for ever (SHM-2).

use synod_types::mutant;

use super::memory::{Answer, Memory};

const LOCK: usize = 0;
const VALUE: usize = 1;

/// Decides `proposal`, unless something was decided before.
///
/// # Errors
/// When the process crashes. If it holds the lock then, no other process ever gets it.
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
