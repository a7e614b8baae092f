//! Implements the instructions that read or copy bytes: push data, call data, code, return data, memory
//! copies, hashing and logs.
//!
//! Call data and code read as zeros past their end. Reading past the end of the return data halts the frame
//! (EVM-8).

use crate::frame::{Frame, Scope, Source};
use crate::gas;
use crate::halt::Halt;
use crate::memory::{Memory, checked_usize, saturating_usize};
use crate::tracer::Tracer;
use alloy_primitives::{Log, LogData, U256, keccak256 as keccak};

/// Returns the `length` bytes of push data at `pc` as a word.
#[inline(always)]
pub(super) fn read_push_data(code: &[u8], pc: usize, length: usize) -> U256 {
    let window = code[pc..].first_chunk::<32>().expect("the code is padded");
    super::arithmetic::shr(&U256::from(256 - 8 * length), &U256::from_be_bytes(*window))
}

/// Expands memory to cover the range given by two stack items, and returns (remaining gas, offset, length).
/// An empty range is free at any offset (EVM-1).
#[inline(always)]
pub(super) fn expand_for_range(
    memory: &mut Memory,
    gas: u64,
    offset: &U256,
    len: &U256,
) -> Result<(u64, usize, usize), Halt> {
    let len = checked_usize(len).ok_or(Halt::OutOfGas)?;
    if len == 0 {
        return Ok((gas, 0, 0));
    }
    let offset = saturating_usize(offset);
    Ok((memory.expand(gas, offset, len)?, offset, len))
}

/// Charges for expanding memory and copying `len` bytes into it. Returns (remaining gas, offset, length).
#[inline(always)]
fn charge_copy(
    memory: &mut Memory,
    gas: u64,
    offset: &U256,
    len: &U256,
) -> Result<(u64, usize, usize), Halt> {
    let (gas, offset, len) = expand_for_range(memory, gas, offset, len)?;
    Ok((gas::charge(gas, gas::per_word(len, gas::COPY_WORD))?, offset, len))
}

/// Copies from `source` into memory, for `CODECOPY` and similar instructions. The operands are memory offset,
/// source offset and length.
#[inline(never)]
pub(super) fn copy(memory: &mut Memory, gas: u64, operands: [&U256; 3], source: &[u8]) -> Result<u64, Halt> {
    let [offset, from, len] = operands;
    let (gas, offset, len) = charge_copy(memory, gas, offset, len)?;
    memory.copy_padded(offset, len, source, saturating_usize(from));
    Ok(gas)
}

/// Implements `KECCAK256`, and returns the remaining gas and the hash.
#[inline(never)]
pub(super) fn keccak256(
    memory: &mut Memory,
    gas: u64,
    offset: &U256,
    len: &U256,
) -> Result<(u64, U256), Halt> {
    let (gas, offset, len) = expand_for_range(memory, gas, offset, len)?;
    let gas = gas::charge(gas, gas::per_word(len, gas::KECCAK_WORD))?;
    Ok((gas, keccak(memory.slice(offset, len)).into()))
}

/// Implements `CALLDATALOAD`: returns the call data word at offset `at`, padded with zeros past the end.
#[inline(always)]
pub(super) fn call_data_word<T>(scope: &Scope<'_, '_, T>, frame: &Frame, at: &U256) -> U256 {
    let Some(rest) = checked_usize(at).and_then(|at| scope.input(frame).get(at..)) else { return U256::ZERO };
    match rest.first_chunk::<32>() {
        Some(whole) => U256::from_be_bytes(*whole),
        None => {
            let mut word = [0; 32];
            word[..rest.len()].copy_from_slice(rest);
            U256::from_be_bytes(word)
        }
    }
}

/// Implements `CALLDATACOPY`, whose operands are memory offset, data offset and length.
#[inline(never)]
pub(super) fn call_data_copy<T>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    operands: [&U256; 3],
) -> Result<u64, Halt> {
    let input = frame.input;
    if input.source == Source::Transaction {
        let data = &scope.environment.data[input.start..input.start + input.len];
        return copy(scope.memory, gas, operands, data);
    }
    let [offset, from, len] = operands;
    let (gas, offset, len) = charge_copy(scope.memory, gas, offset, len)?;
    scope.memory.copy_from_callers(offset, len, (input.start, input.len), saturating_usize(from));
    Ok(gas)
}

/// Implements `RETURNDATACOPY`. Reading past the end of the return data halts the frame (EIP-211, EVM-8).
#[inline(never)]
pub(super) fn return_data_copy<T>(
    scope: &mut Scope<'_, '_, T>,
    gas: u64,
    operands: [&U256; 3],
) -> Result<u64, Halt> {
    let [offset, from, len] = operands;
    let end = checked_usize(from).zip(checked_usize(len)).and_then(|(from, len)| from.checked_add(len));
    if end.is_none_or(|end| end > scope.return_data.len()) {
        return Err(Halt::ReturnDataOutOfBounds);
    }
    copy(scope.memory, gas, [offset, from, len], scope.return_data)
}

/// Implements `MCOPY` (EIP-5656), whose operands are destination, source and length. Memory expands to cover
/// both ranges (EVM-11).
#[inline(never)]
pub(super) fn mcopy(memory: &mut Memory, gas: u64, operands: [&U256; 3]) -> Result<u64, Halt> {
    let [to, from, len] = operands;
    let (gas, _, _) = expand_for_range(memory, gas, to.max(from), len)?;
    let len = checked_usize(len).ok_or(Halt::OutOfGas)?;
    let gas = gas::charge(gas, gas::per_word(len, gas::COPY_WORD))?;
    memory.copy_within(saturating_usize(to), saturating_usize(from), len);
    Ok(gas)
}

/// Implements `LOG0` to `LOG4`, which emit an event with the given topics.
#[inline(never)]
pub(super) fn log<T: Tracer>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    offset: &U256,
    len: &U256,
    topics: &[U256],
) -> Result<u64, Halt> {
    let (gas, offset, len) = expand_for_range(scope.memory, gas, offset, len)?;
    let gas = gas::charge(gas, (len as u64).saturating_mul(gas::LOG_BYTE))?;
    let topics = topics.iter().map(|topic| (*topic).into()).collect();
    let data = scope.memory.slice(offset, len).to_vec().into();
    let log = Log { address: frame.address, data: LogData::new_unchecked(topics, data) };
    scope.tracer.log(&log);
    scope.journal.log(log);
    Ok(gas)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::code::Code;

    /// EVM-12: push data is the big-endian bytes after the opcode, with zeros past the end of the code.
    #[test]
    fn evm_12_push_data_of_every_length_is_read_correctly() {
        let bytes: Vec<u8> = (1..=40).collect();
        let code = Code::new(&bytes);
        for length in 1..=32 {
            for at in 0..=bytes.len() {
                let read: Vec<u8> = (at..at + length).map(|i| bytes.get(i).copied().unwrap_or(0)).collect();
                assert_eq!(read_push_data(code.padded(), at, length), U256::from_be_slice(&read), "{at}");
            }
        }
    }
}
