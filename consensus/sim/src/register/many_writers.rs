//! A register for many writers, made of one register for each (SHM-4).
//!
//! A writer reads all stamps and writes a higher one. The register's value is the one with the highest stamp; of equal
//! stamps the higher writer's counts. Two reads with equal stamps saw the same write, even if the value went from A to B
//! and back between them.

use synod_types::mutant;

use super::memory::{Answer, Memory};
use super::reused::successor;

/// One write. The order of stamps is the order of writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Stamped {
    /// Higher than all that the writer saw.
    pub sequence: u32,
    /// The process that wrote it.
    pub writer: usize,
    /// The value.
    pub value: u32,
}

/// Reads the register.
///
/// # Errors
/// When the process crashes.
pub fn read(memory: &mut dyn Memory, writers: usize) -> Answer<Stamped> {
    let mut newest = Stamped::default();
    for writer in 0..writers {
        newest = newest.max(read_one(memory, writer)?);
    }
    Ok(newest)
}

/// Writes the register.
///
/// # Errors
/// When the process crashes, or after 2³² − 1 writes.
pub fn write(memory: &mut dyn Memory, writers: usize, me: usize, value: u32) -> Answer<()> {
    let seen = if mutant!("shm-4-own-sequence") { read_one(memory, me)? } else { read(memory, writers)? };
    let sequence = successor(seen.sequence)?;
    memory.write(me, u64::from(sequence) << 32 | u64::from(value))
}

fn read_one(memory: &mut dyn Memory, writer: usize) -> Answer<Stamped> {
    let word = memory.read(writer)?;
    Ok(Stamped { sequence: (word >> 32) as u32, writer, value: word as u32 })
}
