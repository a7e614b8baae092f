//! Translates EVM instructions into register operations, by executing them symbolically.

use super::{CONSTANT, COPY, End, Operation, Register, Segment, arithmetic};
use crate::code::Code;
use crate::interpreter::STACK_LIMIT;
use crate::opcode::{self as op, Opcode};
use alloy_primitives::U256;

/// The maximum number of items, counted from the top of the EVM stack on entry, that a translated code
/// segment can access. `SLOTS` limits these items plus those that the segment pushes.
const DEPTH: usize = 48;
const SLOTS: usize = 80;
const INSTRUCTION_LIMIT: usize = 256;
/// The maximum number of register operations in one translated code segment.
///
/// Each operation needs a register for its result, and registers are numbered with one byte. The limit
/// reserves two registers per stack slot (the slot and a copy), and three for the operations that the last
/// instruction may add.
const OPERATION_LIMIT: usize = CONSTANT as usize - 2 * SLOTS - 3;

#[derive(Clone, Copy, PartialEq)]
enum Value {
    /// The value that the given stack slot held at the start of the segment.
    Slot(usize),
    /// The value computed by an earlier register operation, given by its index in the code segment being
    /// translated.
    Result(usize),
    Constant(U256),
}

/// A translated operation with symbolic operands, before registers are assigned.
struct Draft {
    opcode: u8,
    base_gas: u16,
    inputs: [Option<Value>; 3],
    /// The stack slot that receives the operation's result, or `None` if the result goes to a scratch
    /// register.
    slot: Option<usize>,
}

struct Translator<'c> {
    code: &'c Code,
    pc: usize,
    stack: Vec<Value>,
    drafts: Vec<Draft>,
    /// The fixed gas of the instructions translated since the last register operation was emitted. The next
    /// operation charges it.
    pending_gas: u16,
    end_operand: Option<Value>,
}

/// Returns true if this opcode can be translated into register operations as part of a straight-line code
/// segment. Returns false for jumps, and for opcodes that only the interpreter supports.
pub(in crate::interpreter) const fn is_translated(opcode: u8) -> bool {
    matches!(opcode, op::ADD..=op::MULMOD | op::SIGNEXTEND | op::LT..=op::SAR | op::KECCAK256 | op::JUMPDEST
        | op::CALLER..=op::CALLDATASIZE | op::POP..=op::MSTORE | op::SLOAD | op::SSTORE | op::PUSH0..=op::SWAP16)
}

/// Translates the straight-line EVM code that starts at `pc` into register operations. The translation
/// continues across unconditional jumps to constant destinations.
#[cold]
pub(super) fn segment(code: &Code, pc: usize, position: u64) -> Segment {
    let stack = (0..DEPTH).map(Value::Slot).collect();
    let mut this = Translator { code, pc, stack, drafts: Vec::new(), pending_gas: 0, end_operand: None };
    let mut lowest = DEPTH;
    let mut highest = DEPTH;
    let mut end = End::Continue;
    for _ in 0..INSTRUCTION_LIMIT {
        let opcode = code.padded()[this.pc];
        if !(is_translated(opcode)
            || opcode == op::JUMP
            || opcode == op::JUMPI && this.constant_jump_target().is_some())
        {
            end = End::Interpret;
            break;
        }
        let row = op::properties(opcode);
        let height = this.stack.len();
        if !(usize::from(row.inputs)..SLOTS).contains(&height) || this.drafts.len() >= OPERATION_LIMIT {
            break;
        }
        this.pending_gas += row.gas;
        lowest = lowest.min(height - usize::from(row.inputs));
        if let Some(jump) = this.translate_instruction(opcode, row) {
            end = jump;
            break;
        }
        highest = highest.max(this.stack.len());
    }
    let operand = this.end_operand.map(|operand| this.preserve_across_write_back(operand));
    this.write_back(lowest);
    let register = |value| this.register(value, lowest);
    let operation = |(index, draft): (usize, &Draft)| Operation {
        opcode: draft.opcode,
        base_gas: draft.base_gas,
        inputs: draft.inputs.map(|input| input.map_or(CONSTANT, register)),
        output: register(Value::Result(index)),
        constant: draft.inputs.iter().flatten().find_map(Value::constant).unwrap_or_default(),
    };
    Segment {
        position,
        heights: DEPTH - lowest..STACK_LIMIT - (highest - DEPTH) + 1,
        outputs: this.stack.len() - lowest,
        operations: this.drafts.iter().enumerate().map(operation).collect(),
        closing_gas: this.pending_gas,
        end,
        end_operand: operand.map_or(CONSTANT, register),
        next_pc: this.pc,
    }
}

impl Translator<'_> {
    /// Translates one EVM instruction into register operations. If it is a jump that ends the code segment,
    /// returns the kind of jump.
    fn translate_instruction(&mut self, opcode: u8, row: Opcode) -> Option<End> {
        let data = &self.code.padded()[self.pc + 1..][..row.immediate.into()];
        self.pc += 1 + data.len();
        let height = self.stack.len();
        let deepest = height - usize::from(row.inputs);
        match opcode {
            op::POP | op::JUMPDEST => self.stack.truncate(deepest),
            op::PUSH0..=op::PUSH32 => self.stack.push(Value::Constant(U256::from_be_slice(data))),
            op::DUP1..=op::DUP16 => self.stack.push(self.stack[deepest]),
            op::SWAP1..=op::SWAP16 => self.stack.swap(deepest, height - 1),
            op::JUMP | op::JUMPI => {
                let target = self.constant_jump_target();
                let operand = self.stack[deepest];
                self.stack.truncate(deepest);
                match target {
                    Some(target) if opcode == op::JUMP => self.pc = target,
                    Some(target) => return Some(self.translate_conditional_jump(operand, target)),
                    None => {
                        self.end_operand = Some(operand);
                        return Some(End::Jump);
                    }
                }
            }
            _ => {
                let inputs =
                    std::array::from_fn(|n| if n < row.inputs.into() { self.stack.pop() } else { None });
                let result = self.compute(opcode, inputs);
                if row.outputs == 1 {
                    self.stack.push(result);
                }
            }
        }
        None
    }

    /// Returns the top stack item as a code offset, if it is a constant and a valid jump destination.
    fn constant_jump_target(&self) -> Option<usize> {
        self.code.jump_destination(&self.stack.last()?.constant()?)
    }

    /// Translates a conditional jump. Directly preceding `ISZERO` operations are folded into the condition,
    /// unless their results are still on the stack.
    fn translate_conditional_jump(&mut self, mut condition: Value, target: usize) -> End {
        let mut if_zero = false;
        while let Some(&Draft { opcode: op::ISZERO, base_gas, inputs: [Some(input), ..], .. }) =
            self.drafts.last()
            && condition == Value::Result(self.drafts.len() - 1)
            && !self.stack.contains(&condition)
        {
            self.drafts.pop();
            self.pending_gas += base_gas;
            condition = input;
            if_zero = !if_zero;
        }
        self.end_operand = Some(condition);
        End::Branch { if_zero, target }
    }

    /// Returns a register value equal to `value` that stays valid after [`Self::write_back`] overwrites the
    /// stack slots. Copies `value` to a scratch register if necessary.
    fn preserve_across_write_back(&mut self, value: Value) -> Value {
        match value {
            Value::Result(_) => value,
            Value::Slot(slot) if self.stack.get(slot).is_none_or(|now| *now == value) => value,
            _ => self.copy(value, None),
        }
    }

    fn compute(&mut self, opcode: u8, mut inputs: [Option<Value>; 3]) -> Value {
        if let [Some(Value::Constant(a)), Some(Value::Constant(b)), None] = inputs {
            // Fold the operations with which compilers build masks and offsets from constants.
            match opcode {
                op::ADD => return Value::Constant(a.wrapping_add(b)),
                op::MUL => return Value::Constant(a.wrapping_mul(b)),
                op::SUB => return Value::Constant(a.wrapping_sub(b)),
                op::SHL => return Value::Constant(arithmetic::shl(&a, &b)),
                _ => {}
            }
        }
        // An operation can embed only one constant, so load any others into registers first.
        for input in inputs.iter_mut().flatten().filter(|input| input.constant().is_some()).skip(1) {
            *input = self.copy(*input, None);
        }
        let charges_late = synod_types::mutant!("evm-segment-charges-late");
        let base_gas = if charges_late { 0 } else { std::mem::take(&mut self.pending_gas) };
        self.drafts.push(Draft { opcode, base_gas, inputs, slot: None });
        Value::Result(self.drafts.len() - 1)
    }

    /// Emits an operation that copies `value` to `slot` or to a scratch register, and returns the copy.
    fn copy(&mut self, value: Value, slot: Option<usize>) -> Value {
        self.drafts.push(Draft { opcode: COPY, base_gas: 0, inputs: [Some(value), None, None], slot });
        Value::Result(self.drafts.len() - 1)
    }

    /// Arranges for the segment's final values to end up in their stack slots. An operation writes directly
    /// to its slot if no later operation reads the slot's old value. All other values are copied at the end.
    fn write_back(&mut self, lowest: usize) {
        let mut changed = Vec::new();
        for slot in lowest..self.stack.len() {
            match self.stack[slot] {
                Value::Slot(from) if from == slot => {}
                moved @ Value::Slot(_) => changed.push((slot, self.copy(moved, None))),
                value => changed.push((slot, value)),
            }
        }
        let mut last_read = [0; SLOTS];
        for (index, draft) in self.drafts.iter().enumerate() {
            for input in &draft.inputs {
                if let Some(Value::Slot(slot)) = input {
                    last_read[*slot] = index;
                }
            }
        }
        for (slot, value) in changed {
            match value {
                Value::Result(index) if last_read[slot] <= index && self.drafts[index].slot.is_none() => {
                    self.drafts[index].slot = Some(slot);
                }
                _ => _ = self.copy(value, Some(slot)),
            }
        }
    }

    fn register(&self, value: Value, lowest: usize) -> Register {
        let register = match value {
            Value::Slot(slot) => slot - lowest,
            Value::Result(index) => self.drafts[index].slot.map_or(SLOTS + index, |slot| slot - lowest),
            Value::Constant(_) => return CONSTANT,
        };
        register.try_into().expect("the limits leave a register for each value")
    }
}

impl Value {
    fn constant(&self) -> Option<U256> {
        if let Self::Constant(constant) = self { Some(*constant) } else { None }
    }
}
