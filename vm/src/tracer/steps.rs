//! Single steps of a transaction, for debugging: one record for each instruction, up to a limit.
//!
//! An instruction is recorded before it runs. Its cost, and the value that `SLOAD` reads, are known when the next
//! instruction of the same frame begins, or when the frame ends.

use super::{CallEnd, CallStart, Step, Tracer};
use crate::halt::Halt;
use crate::machine::Status;
use crate::opcode;
use alloy_primitives::{Address, U256};

/// One instruction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepRecord {
    /// 0 for the transaction's own frame.
    pub depth: usize,
    /// The instruction's position in the code.
    pub pc: usize,
    /// Its name.
    pub name: &'static str,
    /// The gas left before it.
    pub gas: u64,
    /// The gas that it used. For a call this includes the gas that it forwarded.
    pub cost: u64,
    /// The stack before it; the last item is the top. Empty unless it is recorded.
    pub stack: Vec<U256>,
    /// The memory before it. Empty unless it is recorded.
    pub memory: Vec<u8>,
    /// The output of the frame's last call. Empty unless it is recorded.
    pub return_data: Vec<u8>,
    /// The transaction's refund counter before it.
    pub refund: u64,
    /// The storage slot that it read or wrote.
    pub slot: Option<SlotAccess>,
    /// Why it failed, if it did.
    pub halt: Option<Halt>,
}

/// A storage slot after `SLOAD` or `SSTORE`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlotAccess {
    /// The account whose storage it is.
    pub account: Address,
    /// The slot's key.
    pub key: U256,
    /// Its value.
    pub value: U256,
}

/// The parts of each step to record, and the limits of the whole record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StepOptions {
    /// Whether to record the stack.
    pub stack: bool,
    /// Whether to record the memory.
    pub memory: bool,
    /// The most steps.
    pub steps: usize,
    /// The most bytes of all records together.
    pub bytes: usize,
}

/// Records the first steps of a transaction, up to a limit.
#[derive(Debug)]
pub struct StepTracer {
    options: StepOptions,
    has_return_data: bool,
    records: Vec<StepRecord>,
    bytes: usize,
    /// How many more bytes of memory and returned data may be recorded.
    data_left: usize,
    omitted: u64,
    /// The running frames, lowest first.
    frames: Vec<Frame>,
}

/// A running frame.
#[derive(Debug)]
struct Frame {
    account: Address,
    /// The index of its last instruction's record.
    last: Option<usize>,
    /// The gas that came back from the last instruction's call.
    returned: u64,
}

impl StepTracer {
    /// Records as much as `options` says.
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

    /// Whether to record the output of the last call, too.
    #[must_use]
    pub fn with_return_data(self, has_return_data: bool) -> Self {
        Self { has_return_data, ..self }
    }

    /// Limits the recorded memory and returned data of all steps together.
    #[must_use]
    pub fn with_data_limit(self, bytes: usize) -> Self {
        Self { data_left: bytes, ..self }
    }

    /// The steps in order.
    pub fn records(&self) -> &[StepRecord] {
        &self.records
    }

    /// How many steps were omitted because of the limits.
    pub fn omitted(&self) -> u64 {
        self.omitted
    }

    /// The slot that an instruction is about to access. The value that `SLOAD` reads is not known yet.
    fn slot(account: Address, step: &Step<'_>) -> Option<SlotAccess> {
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
            // Nothing is recorded after a gap.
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
            slot: Self::slot(frame.account, step),
            halt: None,
        });
    }
}
