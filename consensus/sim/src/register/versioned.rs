//! By versions, without a lock: safe, and a process that runs alone for a while decides.
//!
//! The procedure for a process with the number N: stop if the register's version is above N; write N there; read the
//! value; write ours only if it is unset. [`torn`] does this with four operations, and two processes can decide
//! differently. [`attempt`] does it in two halves, each of them atomic. The same two halves on a majority of several
//! machines are Paxos: see [`synod_consensus_core::paxos`], where they are called PREPARE and ACCEPT.

use synod_types::mutant;

use super::memory::{Answer, Memory, Stopped};

/// The state of one machine, in one word, so that it is read and written at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Register {
    /// The highest number that came: lower ones are refused.
    promised: u16,
    /// The number under which the value was written; 0 while it is unset.
    accepted: u16,
    value: u32,
}

/// One attempt with a number that no other process uses; `None` if a higher one came first.
///
/// `machines` are the registers that answer: the only one, or any majority of several.
///
/// # Errors
/// When the process crashes.
pub fn attempt(
    memory: &mut dyn Memory,
    machines: &[usize],
    number: u16,
    proposal: u32,
) -> Answer<Option<u32>> {
    // First half: no lower number can write any more, and what they wrote is told.
    let mut newest = Register::default();
    for machine in machines {
        let promise = |held| Register { promised: number, ..held };
        let Some(held) = update(memory, *machine, number, promise)? else { return Ok(None) };
        let is_newer = if mutant!("versioned-oldest-value") {
            held.accepted > 0 && (newest.accepted == 0 || held.accepted < newest.accepted)
        } else {
            held.accepted > newest.accepted
        };
        if is_newer {
            newest = held;
        }
    }
    // Second half: the newest value again, or ours if there is none.
    let is_unset = newest.accepted == 0 || mutant!("versioned-own-value");
    let value = if is_unset { proposal } else { newest.value };
    let accepted = Register { promised: number, accepted: number, value };
    for machine in machines {
        if update(memory, *machine, number, |_| accepted)?.is_none() {
            return Ok(None);
        }
    }
    Ok(Some(value))
}

/// Changes a register unless a higher number came first, as one operation; answers what it held.
fn update(
    memory: &mut dyn Memory,
    machine: usize,
    number: u16,
    change: impl Fn(Register) -> Register,
) -> Answer<Option<Register>> {
    loop {
        let word = memory.read(machine)?;
        let held = Register::from(word);
        if held.promised > number && !mutant!("versioned-late-write") {
            return Ok(None);
        }
        if memory.compare_and_swap(machine, word, change(held).into())? == word {
            return Ok(Some(held));
        }
    }
}

/// Attempts with higher and higher numbers until one succeeds. Two processes can stop each other for ever.
///
/// # Errors
/// When the process crashes, or has no number left.
pub fn decide(memory: &mut dyn Memory, machines: &[usize], me: u16, processes: u16, proposal: u32) -> Answer {
    let mut number = 1 + me;
    loop {
        if let Some(decided) = attempt(memory, machines, number, proposal)? {
            return Ok(decided.into());
        }
        number = number.checked_add(processes).ok_or(Stopped::UsedUp)?;
    }
}

/// The procedure with version and value in two words: **wrong**, and here to show it. 0 when it stops.
///
/// # Errors
/// When the process crashes.
pub fn torn(memory: &mut dyn Memory, number: u64, proposal: u64) -> Answer {
    const VERSION: usize = 0;
    const VALUE: usize = 1;
    if memory.read(VERSION)? > number {
        return Ok(0);
    }
    memory.write(VERSION, number)?;
    let value = memory.read(VALUE)?;
    if value != 0 {
        return Ok(value);
    }
    memory.write(VALUE, proposal)?;
    Ok(proposal)
}

/// The highest number that came to a register, and its value.
pub(crate) fn version_and_value(word: u64) -> (u16, u32) {
    let Register { promised, value, .. } = word.into();
    (promised, value)
}

impl From<u64> for Register {
    fn from(word: u64) -> Self {
        Self { promised: (word >> 48) as u16, accepted: (word >> 32) as u16, value: word as u32 }
    }
}

impl From<Register> for u64 {
    fn from(register: Register) -> Self {
        let Register { promised, accepted, value } = register;
        Self::from(promised) << 48 | Self::from(accepted) << 32 | Self::from(value)
    }
}
