//! Records a transaction instruction by instruction, up to a limit, for debugging.
//!
//! Each instruction is recorded before it runs. Its gas cost, and the value that `SLOAD` reads, are filled in
//! when the frame's next instruction begins or the frame ends.

use super::{CallEnd, CallStart, Step, Tracer};
use crate::halt::Halt;
use crate::machine::Status;
use crate::opcode;
use alloy_primitives::{Address, U256};

/// The trace of one executed instruction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepRecord {
    /// The call depth, which is 0 for the top-level frame.
    pub depth: usize,
    /// The instruction's position in the code.
    pub pc: usize,
    /// The instruction's mnemonic.
    pub name: &'static str,
    /// The remaining gas before the instruction.
    pub gas: u64,
    /// The instruction's gas cost. For a call, this includes the forwarded gas.
    pub cost: u64,
    /// The stack before the instruction, with the top item last. Empty if stack recording is disabled.
    pub stack: Vec<U256>,
    /// The memory before the instruction. Empty if memory recording is disabled.
    pub memory: Vec<u8>,
    /// The output of the frame's last call. Empty if return data recording is disabled.
    pub return_data: Vec<u8>,
    /// The transaction's gas refund counter before the instruction.
    pub refund: u64,
    /// The storage slot that the instruction read or wrote, if any.
    pub slot: Option<SlotAccess>,
    /// The exceptional halt that the instruction caused, if any.
    pub halt: Option<Halt>,
}

/// A storage slot after `SLOAD` or `SSTORE`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlotAccess {
    /// The account that owns the storage slot.
    pub account: Address,
    /// The slot's key.
    pub key: U256,
    /// The value that was read from or written to the slot.
    pub value: U256,
}

/// The options of the instruction tracer: what to record for each step, and the limits of the trace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StepOptions {
    /// Whether to record the stack.
    pub stack: bool,
    /// Whether to record the memory.
    pub memory: bool,
    /// The maximum number of instructions to record.
    pub steps: usize,
    /// The maximum total size of the trace, in bytes.
    pub bytes: usize,
}

/// A tracer that records each executed instruction until a limit is reached.
#[derive(Debug)]
pub struct StepTracer {
    options: StepOptions,
    has_return_data: bool,
    records: Vec<StepRecord>,
    bytes: usize,
    /// The remaining budget for recorded memory and return data, in bytes.
    data_left: usize,
    omitted: u64,
    /// The frames in progress, outermost first.
    frames: Vec<Frame>,
}

/// The tracer's state for a call frame in progress.
#[derive(Debug)]
struct Frame {
    account: Address,
    /// The index in `StepTracer::records` of the instruction that this call frame executed last.
    last: Option<usize>,
    /// The unused gas that this frame got back from its most recent nested call. It is needed to compute the
    /// call instruction's cost.
    returned: u64,
}

impl StepTracer {
    /// Creates an instruction tracer with the given options.
    pub fn new(options: StepOptions) -> Self {
        Self {
            options,
            has_return_data: false,
            records: Vec::new(),
            bytes: 0,
            data_left: usize::MAX,
            omitted: 0,
            frames: Vec::new(),
        }
    }

    /// Sets whether each step also records the return data of the frame's last call.
    #[must_use]
    pub fn with_return_data(self, has_return_data: bool) -> Self {
        Self { has_return_data, ..self }
    }

    /// Limits the total size of the memory and return data recorded across all steps.
    #[must_use]
    pub fn with_data_limit(self, bytes: usize) -> Self {
        Self { data_left: bytes, ..self }
    }

    /// Returns the recorded instructions, in execution order.
    pub fn records(&self) -> &[StepRecord] {
        &self.records
    }

    /// Returns the number of instructions that were omitted because of the limits.
    pub fn omitted(&self) -> u64 {
        self.omitted
    }

    /// Returns the storage slot that an instruction is about to access. For `SLOAD`, the value is a
    /// placeholder that is filled in later.
    fn slot_access(account: Address, step: &Step<'_>) -> Option<SlotAccess> {
        let [below @ .., key] = step.stack else { return None };
        let value = match step.opcode {
            opcode::SLOAD => U256::ZERO,
            opcode::SSTORE => *below.last()?,
            _ => return None,
        };
        Some(SlotAccess { account, key: *key, value })
    }
}

impl Tracer for StepTracer {
    const STEPS: bool = true;

    fn enter(&mut self, start: &CallStart<'_>) {
        self.frames.push(Frame { account: start.address, last: None, returned: 0 });
    }

    fn leave(&mut self, end: &CallEnd<'_>) {
        let Some(frame) = self.frames.pop() else { return };
        if let Some(last) = frame.last {
            let record = &mut self.records[last];
            record.cost = record.gas.saturating_add(frame.returned).saturating_sub(end.gas_left);
            if let Status::Halt(halt) = end.status {
                record.halt = Some(halt);
            }
        }
        if let Some(caller) = self.frames.last_mut() {
            caller.returned = end.gas_left;
        }
    }

    fn step(&mut self, step: &Step<'_>) {
        let Some(frame) = self.frames.last_mut() else { return };
        let returned = std::mem::take(&mut frame.returned);
        if let Some(last) = frame.last.take() {
            let record = &mut self.records[last];
            record.cost = record.gas.saturating_add(returned).saturating_sub(step.gas);
            if let (Some(slot), Some(top), "SLOAD") = (&mut record.slot, step.stack.last(), record.name) {
                slot.value = *top;
            }
        }
        let stack = if self.options.stack { step.stack } else { &[] };
        let memory = if self.options.memory { step.memory } else { &[] };
        let return_data = if self.has_return_data { step.return_data } else { &[] };
        let data = memory.len() + return_data.len();
        let bytes = size_of::<StepRecord>() + size_of_val(stack) + data;
        if self.records.len() >= self.options.steps
            || bytes > self.options.bytes - self.bytes
            || data > self.data_left
        {
            // Stop recording for good, so that the trace has no gaps.
            self.options.steps = self.records.len();
            self.omitted += 1;
            return;
        }
        self.bytes += bytes;
        self.data_left -= data;
        frame.last = Some(self.records.len());
        self.records.push(StepRecord {
            depth: step.depth,
            pc: step.pc,
            name: opcode::name(step.opcode),
            gas: step.gas,
            cost: 0,
            stack: stack.to_vec(),
            memory: memory.to_vec(),
            return_data: return_data.to_vec(),
            refund: step.refund,
            slot: Self::slot_access(frame.account, step),
            halt: None,
        });
    }
}
