//! Records the call tree of a transaction, with the gas of each call.
//!
//! The tree is stored as a flat list in call order, in which each record holds its parent's index. Even a
//! chain of 1,025 calls can thus be printed and dropped without recursion. The number of records and the
//! amount of data are limited, and omitted records are counted.

use super::{CallEnd, CallKind, CallStart, Tracer};
use crate::machine::Status;
use alloy_primitives::{Address, Bytes, Log, U256};

/// The trace of one call or contract creation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallRecord {
    /// The index of the calling frame's record, or `None` for the top-level call.
    pub parent: Option<usize>,
    /// The instruction that started the call or creation.
    pub kind: CallKind,
    /// The call depth, which is 0 for the top-level call.
    pub depth: usize,
    /// The address that `CALLER` returned in the called code.
    pub caller: Address,
    /// The account whose storage the code used; for a creation, the new contract.
    pub address: Address,
    /// The account whose code ran.
    pub code_address: Address,
    /// The call's value, in wei.
    pub value: U256,
    /// The gas that was available to the call.
    pub gas: u64,
    /// The gas that the call used, including its nested calls.
    pub gas_used: u64,
    /// The call data or init code, or empty if the tracer's data limit was reached.
    pub input: Bytes,
    /// The return or revert data, or empty if the tracer's data limit was reached.
    pub output: Bytes,
    /// The outcome of the call, or `None` while it is still running.
    pub status: Option<Status>,
    /// The logs that this frame emitted directly. They are recorded even if this call or an ancestor later
    /// reverts.
    pub logs: Vec<Log>,
    /// The position of each entry of `logs` relative to other calls and logs.
    pub log_order: Vec<LogOrder>,
    /// The code that a creation deployed, or empty if the tracer's data limit was reached.
    pub deployed: Bytes,
    /// The beneficiary and the amount in wei, if the frame executed `SELFDESTRUCT`.
    pub self_destruct: Option<(Address, U256)>,
    /// True if the called account had no code, and is not a precompile.
    pub no_code: bool,
    /// The contract whose code ran, if the account at `code_address` delegates its code (EIP-7702).
    pub delegate: Option<Address>,
}

/// The position of a log relative to its frame's calls and to the transaction's other logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogOrder {
    /// The number of recorded calls that the emitting frame made before this log.
    pub calls_before: usize,
    /// The number of earlier logs in the transaction, excluding those already reverted.
    pub logs_before: usize,
}

/// The tracer's state for a call that is still in progress.
#[derive(Debug)]
struct Running {
    /// The call's index in `CallTracer::records`, or `None` if it was not recorded because the trace had
    /// reached its limit on calls.
    record: Option<usize>,
    calls: usize,
    logs_at_start: usize,
}

/// A tracer that records a transaction's call tree.
#[derive(Debug)]
pub struct CallTracer {
    records: Vec<CallRecord>,
    /// The calls in progress, outermost first.
    open: Vec<Running>,
    /// The number of logs emitted so far that have not been reverted.
    logs: usize,
    records_limit: usize,
    bytes_left: usize,
    omitted: usize,
    lacks_data: bool,
    keeps_logs: bool,
}

impl Default for CallTracer {
    fn default() -> Self {
        Self::new(10_000, 16 << 20)
    }
}

impl CallTracer {
    /// Creates a tracer that records at most `records_limit` calls and `bytes_limit` bytes of their data.
    pub fn new(records_limit: usize, bytes_limit: usize) -> Self {
        Self {
            records: Vec::new(),
            open: Vec::new(),
            logs: 0,
            records_limit,
            bytes_left: bytes_limit,
            omitted: 0,
            lacks_data: false,
            keeps_logs: true,
        }
    }

    /// Turns off the recording of event logs, so that they do not count towards the trace's size limit.
    #[must_use]
    pub fn without_logs(self) -> Self {
        Self { keeps_logs: false, ..self }
    }

    /// Returns the recorded calls, in the order in which they started.
    pub fn records(&self) -> &[CallRecord] {
        &self.records
    }

    /// Returns the number of calls that were omitted because of the record limit.
    pub fn omitted(&self) -> usize {
        self.omitted
    }

    /// Returns true if any inputs, outputs or logs were dropped because of the data limit.
    pub fn lacks_data(&self) -> bool {
        self.lacks_data
    }

    /// Returns the index of the innermost running call's record, if that call is recorded.
    fn current(&self) -> Option<usize> {
        self.open.last()?.record
    }

    fn copy_within_budget(&mut self, data: &[u8]) -> Bytes {
        if self.try_reserve(data.len()) { Bytes::copy_from_slice(data) } else { Bytes::new() }
    }

    /// Deducts `bytes` from the data budget and returns true. If the budget is too small, marks the trace as
    /// incomplete and returns false.
    fn try_reserve(&mut self, bytes: usize) -> bool {
        let left = self.bytes_left.checked_sub(bytes);
        self.bytes_left = left.unwrap_or(self.bytes_left);
        self.lacks_data |= left.is_none();
        left.is_some()
    }
}

impl Tracer for CallTracer {
    const STEPS: bool = false;

    fn enter(&mut self, start: &CallStart<'_>) {
        if self.records.len() == self.records_limit {
            self.omitted += 1;
            return self.open.push(Running { record: None, calls: 0, logs_at_start: self.logs });
        }
        let record = CallRecord {
            parent: self.current(),
            kind: start.kind,
            depth: start.depth,
            caller: start.caller,
            address: start.address,
            code_address: start.code_address,
            value: start.value,
            gas: start.gas,
            gas_used: 0,
            input: self.copy_within_budget(start.input),
            output: Bytes::new(),
            status: None,
            logs: Vec::new(),
            log_order: Vec::new(),
            deployed: Bytes::new(),
            self_destruct: None,
            no_code: false,
            delegate: None,
        };
        if let Some(caller) = self.open.last_mut() {
            caller.calls += 1;
        }
        self.open.push(Running { record: Some(self.records.len()), calls: 0, logs_at_start: self.logs });
        self.records.push(record);
    }

    fn no_code(&mut self) {
        if let Some(index) = self.current() {
            self.records[index].no_code = true;
        }
    }

    fn delegated(&mut self, delegate: &Address) {
        if let Some(index) = self.current() {
            self.records[index].delegate = Some(*delegate);
        }
    }

    fn deployed(&mut self, code: &[u8]) {
        if let Some(index) = self.current() {
            self.records[index].deployed = self.copy_within_budget(code);
        }
    }

    fn leave(&mut self, end: &CallEnd<'_>) {
        let Some(running) = self.open.pop() else { return };
        if end.status != Status::Success {
            self.logs = running.logs_at_start;
        }
        let Some(index) = running.record else { return };
        let output = self.copy_within_budget(end.output);
        let record = &mut self.records[index];
        record.gas_used = record.gas.saturating_sub(end.gas_left);
        record.output = output;
        record.status = Some(end.status);
    }

    fn log(&mut self, log: &Log) {
        if !self.keeps_logs {
            return;
        }
        self.logs += 1;
        let Some(&Running { record: Some(index), calls, .. }) = self.open.last() else { return };
        if self.try_reserve(size_of::<Log>() + size_of_val(log.data.topics()) + log.data.data.len()) {
            self.records[index].logs.push(log.clone());
            self.records[index].log_order.push(LogOrder { calls_before: calls, logs_before: self.logs - 1 });
        }
    }

    fn self_destruct(&mut self, _contract: &Address, beneficiary: &Address, balance: &U256) {
        if let Some(index) = self.current() {
            self.records[index].self_destruct = Some((*beneficiary, *balance));
        }
    }
}
