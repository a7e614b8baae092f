//! Collects Parity's flat list of traces while a transaction runs.
//!
//! The traces are in depth-first order. Each has a `traceAddress`, which is the path of child indexes that leads to it
//! from the transaction's own call. A self-destruct counts as the last child of the call that executed it.
//!
//! Only traces that match the filter and lie on the requested page are stored. The size limit therefore applies to
//! the result, and a transaction with many unrelated calls cannot make its block untraceable.

use alloy_primitives::{Address, U256};
use synod_api::types::ApiError;
use synod_vm::Status;
use synod_vm::fork::{Fork, ForkName};
use synod_vm::tracer::{CallEnd, CallStart, Tracer};

use super::filter::TraceFilter;
use super::flat_trace::{FlatTrace, sender};
use super::json_list::too_many_traces;

/// A lower bound for the JSON of a trace, without its data and its `traceAddress`.
const MIN_TRACE_BYTES: usize = 200;

/// The traces that a request asks for.
#[derive(Clone, Copy)]
pub(super) struct TraceSelection<'a> {
    pub(super) filter: &'a TraceFilter,
    /// If set, inner calls to this fork's precompiles are omitted unless they transfer value.
    pub(super) hidden_precompiles: Option<ForkName>,
    /// The maximum size of the response.
    pub(super) max_bytes: usize,
}

/// A tracer that stores the selected traces of one transaction.
pub(crate) struct FlatTracer<'a> {
    selection: TraceSelection<'a>,
    /// The number of matching traces so far, including those of earlier transactions.
    match_count: u64,
    /// The number of open calls whose match is provisional.
    provisional_matches: u64,
    /// The stored traces, each with its index among all matching traces.
    stored: Vec<(u64, FlatTrace)>,
    /// A lower bound for the JSON of the stored traces.
    bytes: usize,
    /// The calls in progress, outermost first.
    open: Vec<OpenCall>,
}

#[derive(Default)]
struct OpenCall {
    address: Address,
    children: u32,
    /// The number of stored traces that precede this call.
    position: usize,
    is_stored: bool,
    /// True for a creation that matches only by its new address, which it loses if it halts.
    is_provisional: bool,
    deployed_code: Option<Vec<u8>>,
}

impl<'a> FlatTracer<'a> {
    pub(super) fn new(selection: TraceSelection<'a>, earlier_matches: u64) -> Self {
        Self {
            selection,
            match_count: earlier_matches,
            provisional_matches: 0,
            stored: Vec::new(),
            bytes: 0,
            open: Vec::new(),
        }
    }

    pub(super) fn match_count(&self) -> u64 {
        self.match_count
    }

    /// Returns the traces on the requested page, or an error if they exceed the size limit.
    pub(super) fn into_traces(self) -> Result<impl Iterator<Item = FlatTrace>, ApiError> {
        if self.bytes > self.selection.max_bytes {
            return Err(too_many_traces(self.selection.max_bytes));
        }
        let page = self.selection.filter.page();
        Ok(self.stored.into_iter().filter(move |(index, _)| page.contains(index)).map(|(_, trace)| trace))
    }

    /// Counts a matching trace, and stores it if it can end up on the page. Returns true if it was stored.
    fn add_match(&mut self, data_bytes: usize, trace: impl FnOnce(Vec<u32>) -> FlatTrace) -> bool {
        let index = self.match_count;
        self.match_count += 1;
        let page = self.selection.filter.page();
        if index < page.start || index - self.provisional_matches >= page.end {
            return false;
        }
        if !self.reserve(MIN_TRACE_BYTES + 2 * (data_bytes + self.open.len())) {
            return false;
        }
        let trace_address = self.open.iter().map(|call| call.children - 1).collect();
        self.stored.push((index, trace(trace_address)));
        true
    }

    /// Takes back the match of a creation that has halted. The matches inside it move up by one.
    fn withdraw_match(&mut self, call: &OpenCall) {
        self.match_count -= 1;
        if call.is_stored {
            self.stored.remove(call.position);
        }
        for (index, _) in &mut self.stored[call.position..] {
            *index -= 1;
        }
    }

    fn reserve(&mut self, bytes: usize) -> bool {
        self.bytes = self.bytes.saturating_add(bytes);
        self.bytes <= self.selection.max_bytes
    }

    fn count_child(&mut self) {
        if let Some(parent) = self.open.last_mut() {
            parent.children += 1;
        }
    }

    fn is_hidden_precompile_call(&self, call: &CallStart<'_>) -> bool {
        let is_precompile = |fork| Fork::named(fork).precompile(&call.code_address).is_some();
        call.depth > 0 && call.value.is_zero() && self.selection.hidden_precompiles.is_some_and(is_precompile)
    }
}

impl Tracer for FlatTracer<'_> {
    const STEPS: bool = false;

    fn enter(&mut self, start: &CallStart<'_>) {
        let mut call =
            OpenCall { address: start.address, position: self.stored.len(), ..OpenCall::default() };
        if !self.is_hidden_precompile_call(start) {
            self.count_child();
            let filter = self.selection.filter;
            if filter.matches(sender(start), Some(start.code_address)) {
                call.is_stored = self.add_match(start.input.len(), |path| FlatTrace::of_call(start, path));
                call.is_provisional = start.kind.is_creation() && !filter.matches(sender(start), None);
                self.provisional_matches += u64::from(call.is_provisional);
            }
        }
        self.open.push(call);
    }

    fn deployed(&mut self, code: &[u8]) {
        if let Some(call) = self.open.last_mut() {
            call.deployed_code = Some(code.to_vec());
        }
    }

    fn leave(&mut self, end: &CallEnd<'_>) {
        let Some(call) = self.open.pop() else { return };
        self.provisional_matches -= u64::from(call.is_provisional);
        let output = call.deployed_code.as_deref().unwrap_or(end.output);
        if call.is_provisional && matches!(end.status, Status::Halt(_)) {
            self.withdraw_match(&call);
        } else if call.is_stored && self.reserve(2 * output.len()) {
            let (_, trace) = &mut self.stored[call.position];
            trace.finish(call.address, &CallEnd { output, ..*end }, call.children);
        }
    }

    fn self_destruct(&mut self, contract: &Address, beneficiary: &Address, balance: &U256) {
        self.count_child();
        if self.selection.filter.matches(*contract, Some(*beneficiary)) {
            self.add_match(0, |path| FlatTrace::of_self_destruct(*contract, *beneficiary, *balance, path));
        }
    }
}
