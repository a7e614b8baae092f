//! Speeds up hot code by translating *segments* (branch-free runs of instructions) into register operations.
//!
//! The interpreter spends most of its time on mispredicted dispatch, and two thirds of all instructions only
//! push, move or drop a stack item. A segment needs no operations for those instructions, and checks the
//! stack limits only once, at its start.
//!
//! Translation never affects results. If the stack check fails, the interpreter runs the instructions instead
//! and finds the exact halt. Each operation first charges the gas of the preceding instructions, so it sees
//! the same remaining gas as when interpreted.
//!
//! Code is translated after it has run 32 times, and is kept in a cache of about 4 MiB for each fork.
//! Translation halves the time of compute-heavy code, without machine code or `unsafe`. Traces of
//! instructions and RPC calls always interpret the original code.

mod translate;

use super::arithmetic::{self, from_bool};
use super::{Stack, data, storage, word};
use crate::code::Code;
use crate::fork::ForkName;
use crate::frame::{Frame, Scope};
use crate::halt::Halt;
use crate::memory::saturating_usize;
use crate::{gas, opcode as op};
use alloy_primitives::U256;
use std::ops::Range;
pub(super) use translate::is_translated;

/// The index of a virtual register in translated EVM code. Registers overlay the EVM stack: register 0 is the
/// deepest stack item that the code segment uses, and registers above the top of the stack are scratch space.
type Register = u8;
pub(super) const REGISTERS: usize = 1 << Register::BITS;
/// The reserved register into which each translated operation loads its constant operand before it runs.
const CONSTANT: Register = Register::MAX;
/// The opcode that stands for a register-to-register copy in bytecode translated into register operations.
/// `DUP1` is free for this use, because translation removes all `DUP` instructions.
const COPY: u8 = op::DUP1;

pub(super) struct Segment {
    /// The key that identifies this translated code segment across all contracts: the contract's
    /// [`Code::cache_position`] plus the segment's first program counter.
    position: u64,
    /// The range of initial stack heights for which no instruction in the segment underflows or overflows the
    /// stack.
    heights: Range<usize>,
    /// The number of items that this code segment leaves on the stack. They replace its inputs, the top
    /// `heights.start` items.
    outputs: usize,
    operations: Box<[Operation]>,
    /// The gas to charge at the end of the code segment. It pays for trailing instructions, such as `POP` or
    /// `JUMP`, that produce no register operation.
    closing_gas: u16,
    end: End,
    end_operand: Register,
    /// The program counter after the segment's last instruction.
    next_pc: usize,
}

struct Operation {
    opcode: u8,
    /// The fixed gas to charge before this operation. It covers the operation's own instruction, and the
    /// preceding instructions that translation optimised away, such as `PUSH` and `SWAP`.
    base_gas: u16,
    inputs: [Register; 3],
    output: Register,
    constant: U256,
}

/// What happens after a segment, a straight-line sequence of EVM instructions translated into register
/// operations, has run.
#[derive(Clone, Copy)]
enum End {
    /// The next instruction cannot be translated into a register operation, so the bytecode interpreter takes
    /// over.
    Interpret,
    /// The segment reached a size limit, and execution falls through to the next segment.
    Continue,
    /// A `JUMP` to the dynamic destination in the `end_operand` register.
    Jump,
    /// A `JUMPI` to a constant, valid destination. The condition is in the `end_operand` register.
    Branch { if_zero: bool, target: usize },
}

/// The translated code of one VM, keyed first by fork and then by position.
///
/// A segment includes the gas of its instructions, which a fork may change, and one VM may execute blocks on
/// both sides of an upgrade. A frame selects its fork's table before it runs, so lookups compare no forks.
#[derive(Default)]
pub(crate) struct SegmentCache {
    by_fork: [Segments; ForkName::ALL.len()],
}

impl SegmentCache {
    /// Creates a cache that translates bytecode on its first execution.
    pub(crate) fn eager() -> Self {
        Self { by_fork: std::array::from_fn(|_| Segments { is_eager: true, ..Segments::default() }) }
    }

    /// Returns the segments that were translated under `fork`.
    #[inline]
    pub(crate) fn of_fork(&mut self, fork: ForkName) -> &mut Segments {
        &mut self.by_fork[fork as usize]
    }
}

/// A direct-mapped cache of hot EVM code that has been translated into register operations, shared by all
/// contracts. Each entry is one straight-line segment of code. The cache is cleared when it is full.
#[derive(Default)]
pub(crate) struct Segments {
    /// True if bytecode is translated into register operations on its first execution. By default, only
    /// frequently executed code is translated.
    is_eager: bool,
    lines: Vec<Line>,
    segments: Vec<Segment>,
    bytes: usize,
}

#[derive(Default, Clone, Copy)]
struct Line {
    segment: u16,
    misses: u16,
}

impl Segments {
    const LINES: usize = 1 << 15;
    const LIMIT_BYTES: usize = 4 << 20;
    /// The number of times that a code segment is interpreted before it is translated into faster register
    /// operations, counted as consecutive misses of its cache entry. By then, the gas paid for those
    /// executions covers the cost of translating.
    const HOT: u16 = 32;

    /// Returns the register operations for the code segment that starts at `pc`. Translates the segment if it
    /// has now run often enough, and returns `None` if it should still be interpreted.
    #[inline(always)]
    pub(super) fn get_or_translate(&mut self, code: &Code, pc: usize) -> Option<&Segment> {
        let position = code.cache_position? + pc as u64;
        if self.lines.is_empty() {
            self.lines = vec![Line::default(); Self::LINES];
        }
        let line = &mut self.lines[position as usize % Self::LINES];
        if self.segments.get(usize::from(line.segment)).is_none_or(|found| found.position != position) {
            line.misses += 1;
            if line.misses < Self::HOT && !self.is_eager {
                return None;
            }
            let segment = translate::segment(code, pc, position);
            if self.bytes > Self::LIMIT_BYTES {
                self.segments = Vec::new();
                self.bytes = 0;
            }
            self.bytes += size_of::<Segment>() + size_of_val(&*segment.operations);
            const { assert!(Self::LIMIT_BYTES / size_of::<Segment>() < u16::MAX as usize) };
            line.segment = self.segments.len() as u16;
            self.segments.push(segment);
        }
        line.misses = 0;
        self.segments.get(usize::from(line.segment))
    }

    /// Executes the frame's code in its faster, register-based form, from the current program counter.
    /// Returns when it reaches code that the bytecode interpreter must run.
    #[inline(never)]
    pub(super) fn run<T>(
        &mut self,
        frame: &mut Frame,
        stack: &mut Stack,
        scope: &mut Scope<'_, '_, T>,
    ) -> Result<(), Halt> {
        while let Some(segment) = self.get_or_translate(&frame.code, frame.pc)
            && segment.heights.contains(&frame.stack_height)
        {
            let base = frame.stack_height - segment.heights.start;
            let registers = stack[base..].first_chunk_mut().expect("there is room above a full stack");
            let mut gas = frame.gas;
            frame.stack_height = base + segment.outputs;
            frame.pc = segment.next_pc;
            for operation in &segment.operations {
                gas = operation.run(registers, frame, scope, gas)?;
            }
            frame.gas = gas::charge(gas, segment.closing_gas.into())?;
            let operand = registers[usize::from(segment.end_operand)];
            let target = match segment.end {
                End::Branch { if_zero, target } if operand.const_is_zero() == if_zero => target,
                End::Branch { .. } | End::Continue => continue,
                End::Jump => frame.code.jump_destination(&operand).ok_or(Halt::BadJump)?,
                End::Interpret => break,
            };
            frame.gas = gas::charge(frame.gas, op::properties(op::JUMPDEST).gas.into())?;
            frame.pc = target + 1;
        }
        Ok(())
    }
}

impl Operation {
    /// Executes the register operation, and returns the remaining gas.
    #[inline(always)]
    fn run<T>(
        &self,
        registers: &mut [U256; REGISTERS],
        frame: &Frame,
        scope: &mut Scope<'_, '_, T>,
        gas: u64,
    ) -> Result<u64, Halt> {
        let mut gas = gas::charge(gas, self.base_gas.into())?;
        registers[usize::from(CONSTANT)] = self.constant;
        let input = |n: usize| registers[usize::from(self.inputs[n])];
        let output = usize::from(self.output);
        // Each arm stores its own result, because the compiler would pass a value of the whole `match`
        // through memory.
        match self.opcode {
            op::ADD => registers[output] = input(0).wrapping_add(input(1)),
            op::MUL => registers[output] = input(0).wrapping_mul(input(1)),
            op::SUB => registers[output] = input(0).wrapping_sub(input(1)),
            op::DIV => registers[output] = arithmetic::div(&input(0), &input(1)),
            op::SDIV => registers[output] = arithmetic::sdiv(&input(0), &input(1)),
            op::MOD => registers[output] = arithmetic::rem(&input(0), &input(1)),
            op::SMOD => registers[output] = arithmetic::smod(&input(0), &input(1)),
            op::SIGNEXTEND => registers[output] = arithmetic::signextend(&input(0), &input(1)),
            op::LT => registers[output] = from_bool(input(0) < input(1)),
            op::GT => registers[output] = from_bool(input(0) > input(1)),
            op::SLT => registers[output] = from_bool(arithmetic::signed_cmp(&input(0), &input(1)).is_lt()),
            op::SGT => registers[output] = from_bool(arithmetic::signed_cmp(&input(0), &input(1)).is_gt()),
            op::EQ => registers[output] = from_bool(input(0).const_eq(&input(1))),
            op::AND => registers[output] = input(0) & input(1),
            op::OR => registers[output] = input(0) | input(1),
            op::XOR => registers[output] = input(0) ^ input(1),
            op::BYTE => registers[output] = arithmetic::byte(&input(0), &input(1)),
            op::SHL => registers[output] = arithmetic::shl(&input(0), &input(1)),
            op::SHR => registers[output] = arithmetic::shr(&input(0), &input(1)),
            op::SAR => registers[output] = arithmetic::sar(&input(0), &input(1)),
            op::ADDMOD => registers[output] = arithmetic::addmod(&input(0), &input(1), &input(2)),
            op::MULMOD => registers[output] = arithmetic::mulmod(&input(0), &input(1), &input(2)),
            op::ISZERO => registers[output] = from_bool(input(0).const_is_zero()),
            op::NOT => registers[output] = !input(0),
            op::KECCAK256 => {
                (gas, registers[output]) = data::keccak256(scope.memory, gas, &input(0), &input(1))?;
            }
            op::CALLER => registers[output] = word(&frame.caller),
            op::CALLVALUE => registers[output] = frame.value,
            op::CALLDATALOAD => registers[output] = data::call_data_word(scope, frame, &input(0)),
            op::CALLDATASIZE => registers[output] = U256::from(frame.input.len),
            op::MLOAD => {
                let offset = saturating_usize(&input(0));
                gas = scope.memory.expand(gas, offset, 32)?;
                registers[output] = scope.memory.word(offset);
            }
            op::MSTORE => {
                let offset = saturating_usize(&input(0));
                gas = scope.memory.expand(gas, offset, 32)?;
                scope.memory.set_word(offset, &input(1));
            }
            op::SLOAD => {
                registers[output] = input(0);
                gas = storage::sload(scope, frame, gas, &mut registers[output])?;
            }
            op::SSTORE if frame.is_static => {
                let is_wrong = synod_types::mutant!("evm-segment-wrong-static-halt");
                return Err(if is_wrong { Halt::OutOfGas } else { Halt::WriteInStaticFrame });
            }
            op::SSTORE => gas = storage::sstore(scope, frame, gas, &input(0), &input(1))?,
            COPY => registers[output] = input(0),
            _ => unreachable!("no other instruction becomes an operation"),
        }
        Ok(gas)
    }
}
