//! The call tree of a transaction, with gas.
//!
//! The tree is a flat list in the order in which the calls started, and each record has its parent's index.
//! So even a chain of 1,025 calls can be printed and dropped without recursion. The number of records and the
//! amount of data are limited; omitted records are counted.

use super::{CallEnd, CallKind, CallStart, Tracer};
use crate::machine::Status;
use alloy_primitives::{Address, Bytes, Log, U256};

/// One call or creation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallRecord {
    /// The index of the calling record; `None` for the transaction's own call.
    pub parent: Option<usize>,
    /// The instruction that made it.
    pub kind: CallKind,
    /// 0 for the transaction's own.
    pub depth: usize,
    /// The caller as seen by the code.
    pub caller: Address,
    /// The account whose storage the code used; for a creation, the new contract.
    pub address: Address,
    /// The account whose code ran.
    pub code_address: Address,
    /// The value, in wei.
    pub value: U256,
    /// The gas that it received.
    pub gas: u64,
    /// The gas that it used, including its inner calls.
    pub gas_used: u64,
    /// The call data or init code; empty if the limit for data was reached.
    pub input: Bytes,
    /// The output; empty if the limit for data was reached.
    pub output: Bytes,
    /// How it ended; `None` while it is running.
    pub status: Option<Status>,
    /// The logs that it wrote itself. If it or a call above it fails, they are undone.
    pub logs: Vec<Log>,
    /// The place of each of them.
    pub log_order: Vec<LogOrder>,
    /// The code that a creation stored; empty if the limit for data was reached.
    pub deployed: Bytes,
    /// If it destroyed itself: the account that received its balance, and the balance in wei.
    pub self_destruct: Option<(Address, U256)>,
}

/// The place of a log among calls and logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogOrder {
    /// How many recorded calls its own call made before it.
    pub calls_before: usize,
    /// How many logs of the transaction came before it, without those that were undone by then.
    pub logs_before: usize,
}

/// A call that has not ended.
#[derive(Debug)]
struct Running {
    /// `None` if it is not recorded.
    record: Option<usize>,
    calls: usize,
    logs_at_start: usize,
}

/// Records the call tree.
#[derive(Debug)]
pub struct CallTracer {
    records: Vec<CallRecord>,
    /// The running calls, lowest first.
    open: Vec<Running>,
    /// How many logs stand so far.
    logs: usize,
    records_limit: usize,
    bytes_left: usize,
    omitted: usize,
    lacks_data: bool,
}

impl Default for CallTracer {
    fn default() -> Self {
        Self::new(10_000, 16 << 20)
    }
}

impl CallTracer {
    /// Records at most `records_limit` calls and `bytes_limit` bytes of their data.
    pub fn new(records_limit: usize, bytes_limit: usize) -> Self {
        Self {
            records: Vec::new(),
            open: Vec::new(),
            logs: 0,
            records_limit,
            bytes_left: bytes_limit,
            omitted: 0,
            lacks_data: false,
        }
    }

    /// The calls, in the order in which they started.
    pub fn records(&self) -> &[CallRecord] {
        &self.records
    }

    /// How many calls were omitted because of the limit.
    pub fn omitted(&self) -> usize {
        self.omitted
    }

    /// Whether inputs, outputs or logs of recorded calls are missing because of the limit for data.
    pub fn lacks_data(&self) -> bool {
        self.lacks_data
    }

    /// The record of the call that runs.
    fn current(&self) -> Option<usize> {
        self.open.last()?.record
    }

    fn keep(&mut self, data: &[u8]) -> Bytes {
        if self.has_room(data.len()) { Bytes::copy_from_slice(data) } else { Bytes::new() }
    }

    /// Uses room for this many bytes, if there is enough.
    fn has_room(&mut self, bytes: usize) -> bool {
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
            input: self.keep(start.input),
            output: Bytes::new(),
            status: None,
            logs: Vec::new(),
            log_order: Vec::new(),
            deployed: Bytes::new(),
            self_destruct: None,
        };
        if let Some(caller) = self.open.last_mut() {
            caller.calls += 1;
        }
        self.open.push(Running { record: Some(self.records.len()), calls: 0, logs_at_start: self.logs });
        self.records.push(record);
    }

    fn deployed(&mut self, code: &[u8]) {
        if let Some(index) = self.current() {
            self.records[index].deployed = self.keep(code);
        }
    }

    fn leave(&mut self, end: &CallEnd<'_>) {
        let Some(running) = self.open.pop() else { return };
        if end.status != Status::Success {
            self.logs = running.logs_at_start;
        }
        let Some(index) = running.record else { return };
        let output = self.keep(end.output);
        let record = &mut self.records[index];
        record.gas_used = record.gas.saturating_sub(end.gas_left);
        record.output = output;
        record.status = Some(end.status);
    }

    fn log(&mut self, log: &Log) {
        self.logs += 1;
        let Some(&Running { record: Some(index), calls, .. }) = self.open.last() else { return };
        if self.has_room(size_of::<Log>() + size_of_val(log.data.topics()) + log.data.data.len()) {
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
