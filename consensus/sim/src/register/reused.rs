//! Reuses one word for repeated consensus, and shows why the word needs a sequence number (SHM-4).
//!
//! A slow process sees that the word is undecided. Meanwhile the other processes decide, and reset the word
//! for the next decision. The word now looks unchanged, so the slow process writes its stale proposal into
//! the new decision. This is the ABA problem. An increasing sequence number distinguishes the two decisions.

use synod_types::mutant;

use super::memory::{Answer, Memory, Stopped};

const WORD: usize = 0;

/// Packs the sequence number of a consensus instance and its decided value into one 64-bit word. The value is
/// 0 while the instance is undecided.
fn pack_word(number: u32, value: u32) -> u64 {
    let number = if mutant!("shm-4-no-number") { 0 } else { number };
    u64::from(number) << 32 | u64::from(value)
}

/// Proposes `value` in consensus instance `number`, and returns the decided value. All instances reuse one
/// word of shared memory, so the result is `None` if a later instance has already taken it over.
///
/// # Errors
/// Fails if the process crashes.
pub fn decide(memory: &mut dyn Memory, number: u32, value: u32) -> Answer<Option<u32>> {
    let open = pack_word(number, 0);
    let held = memory.compare_and_swap(WORD, open, pack_word(number, value))?;
    if held == open {
        return Ok(Some(value));
    }
    let decided = held as u32;
    Ok((held == pack_word(number, decided)).then_some(decided))
}

/// Resets the shared memory word for the next consensus instance, after instance `number` has decided
/// `value`. Returns the next instance's number.
///
/// # Errors
/// Fails if the process crashes, or after 2³² instances.
pub fn open_next(memory: &mut dyn Memory, number: u32, value: u32) -> Answer<u32> {
    let next = if mutant!("shm-4-wraps") { number.wrapping_add(1) } else { successor(number)? };
    memory.compare_and_swap(WORD, pack_word(number, value), pack_word(next, 0))?;
    Ok(next)
}

/// Returns the next sequence number. Fails on overflow, because numbers must never be reused.
pub(super) fn successor(number: u32) -> Answer<u32> {
    number.checked_add(1).ok_or(Stopped::UsedUp)
}
