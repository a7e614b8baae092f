//! Builds a multi-writer register from one single-writer register per process (SHM-4).
//!
//! A writer reads all timestamps and writes a higher one. The register's value is the value with the highest
//! timestamp, and the higher writer ID breaks ties. Two reads with equal timestamps saw the same write, so a
//! change from A to B and back to A is always detected.

use synod_types::mutant;

use super::memory::{Answer, Memory};
use super::reused::successor;

/// A written value with its timestamp. Timestamps order the writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Stamped {
    /// The write's sequence number, which is higher than any that the writer had seen.
    pub sequence: u32,
    /// The process that wrote the value.
    pub writer: usize,
    /// The written value.
    pub value: u32,
}

/// Reads the multi-writer register.
///
/// # Errors
/// Fails if the process crashes.
pub fn read(memory: &mut dyn Memory, writers: usize) -> Answer<Stamped> {
    let mut newest = Stamped::default();
    for writer in 0..writers {
        newest = newest.max(read_one(memory, writer)?);
    }
    Ok(newest)
}

/// Writes the multi-writer register.
///
/// # Errors
/// Fails if the process crashes, or after 2³² − 1 writes.
pub fn write(memory: &mut dyn Memory, writers: usize, me: usize, value: u32) -> Answer<()> {
    let seen = if mutant!("shm-4-own-sequence") { read_one(memory, me)? } else { read(memory, writers)? };
    let sequence = successor(seen.sequence)?;
    memory.write(me, u64::from(sequence) << 32 | u64::from(value))
}

fn read_one(memory: &mut dyn Memory, writer: usize) -> Answer<Stamped> {
    let word = memory.read(writer)?;
    Ok(Stamped { sequence: (word >> 32) as u32, writer, value: word as u32 })
}
