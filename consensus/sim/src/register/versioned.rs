//! Solves consensus with version numbers instead of a lock. The algorithm is safe and obstruction-free: a
//! process that runs alone for long enough decides.
//!
//! A process with version number N aborts if the register's version is above N. Otherwise it writes N, reads
//! the value, and writes its own proposal only if the value is unset. [`torn`] uses four separate operations
//! for this, so two processes can decide differently. [`attempt`] uses two phases, each of which is atomic.
//! The same two phases on a majority of several machines are Paxos: see [`synod_consensus_core::paxos`],
//! where they are called PREPARE and ACCEPT.

use synod_types::mutant;

use super::memory::{Answer, Memory, Stopped};

/// The state of one Paxos-style acceptor, packed into one word so that it is read and written atomically.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Register {
    /// The highest version number seen. Lower numbers are rejected.
    promised: u16,
    /// The version number with which the value was written, or 0 while the value is unset.
    accepted: u16,
    value: u32,
}

/// Makes one Paxos-style attempt to decide a value, with a version (ballot) number that no other process
/// uses. Returns `None` if a process with a higher number pre-empted the attempt.
///
/// `machines` lists the registers that act as acceptors: either the only register, or any majority of
/// several.
///
/// # Errors
/// Fails if the process crashes.
pub fn attempt(
    memory: &mut dyn Memory,
    machines: &[usize],
    number: u16,
    proposal: u32,
) -> Answer<Option<u32>> {
    // Phase 1: block all lower numbers, and learn what they have written.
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
    // Phase 2: write the newest value again, or our proposal if there is none.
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

/// Atomically changes a register unless it has seen a higher version number. Returns the previous content if
/// the change was made.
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

/// Retries with increasing version numbers until an attempt succeeds. Two processes can pre-empt each other
/// for ever.
///
/// # Errors
/// Fails if the process crashes or runs out of version numbers.
pub fn decide(memory: &mut dyn Memory, machines: &[usize], me: u16, processes: u16, proposal: u32) -> Answer {
    let mut number = 1 + me;
    loop {
        if let Some(decided) = attempt(memory, machines, number, proposal)? {
            return Ok(decided.into());
        }
        number = number.checked_add(processes).ok_or(Stopped::UsedUp)?;
    }
}

/// A **deliberately incorrect** consensus algorithm, for teaching. It checks the version number and writes
/// the value in separate operations, so two racing processes can decide different values. Returns 0 if a
/// higher version aborts the attempt.
///
/// # Errors
/// Fails if the process crashes.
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

/// Unpacks a register's highest version number and its value.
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
