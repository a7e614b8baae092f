//! One word that decides again and again, and why it is numbered (SHM-4).
//!
//! A slow process finds the word open. Meanwhile the others decide, and open the word for the next decision. The word looks
//! as before, and the slow process puts its old proposal into the new decision. This is the ABA problem. A number that only
//! grows distinguishes the two decisions.

use synod_types::mutant;

use super::memory::{Answer, Memory, Stopped};

const WORD: usize = 0;

/// The word: the decision's number, and what was decided or 0.
fn word(number: u32, value: u32) -> u64 {
    let number = if mutant!("shm-4-no-number") { 0 } else { number };
    u64::from(number) << 32 | u64::from(value)
}

/// Proposes `value` in the decision `number`, and returns the decided value. `None` if that decision is over.
///
/// # Errors
/// When the process crashes.
pub fn decide(memory: &mut dyn Memory, number: u32, value: u32) -> Answer<Option<u32>> {
    let open = word(number, 0);
    let held = memory.compare_and_swap(WORD, open, word(number, value))?;
    if held == open {
        return Ok(Some(value));
    }
    let decided = held as u32;
    Ok((held == word(number, decided)).then_some(decided))
}

/// Opens the word for the next decision, after `number` decided `value`.
///
/// # Errors
/// When the process crashes, or after 2³² decisions.
pub fn open_next(memory: &mut dyn Memory, number: u32, value: u32) -> Answer<u32> {
    let next = if mutant!("shm-4-wraps") { number.wrapping_add(1) } else { successor(number)? };
    memory.compare_and_swap(WORD, word(number, value), word(next, 0))?;
    Ok(next)
}

/// The next number. There is none after the last one, because 0 was used before.
pub(super) fn successor(number: u32) -> Answer<u32> {
    number.checked_add(1).ok_or(Stopped::UsedUp)
}
