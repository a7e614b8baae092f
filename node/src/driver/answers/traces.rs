//! Traces included transactions and simulated calls.

use synod_ledger::call_at_block::Watched;
use synod_types::TransactionId;
use synod_vm::tracer::{CallKind, CallRecord, CallTracer, Tracer};
use synod_vm::{Execution, Status};

use super::backend::NodeBackend;
use super::contracts::{count, log, reason};
use crate::rpc::Traced;
use crate::rpc::types::{ErrorCode, Refusal, TraceView, TracedCall};

/// The maximum number of calls in one trace. `TRACE_BYTES` limits the size of their data.
const TRACE_CALLS: usize = 10_000;
const TRACE_BYTES: usize = 4 * 1024 * 1024;

impl NodeBackend {
    /// Executes a transaction again, and records its calls.
    pub(super) fn trace_calls(&self, id: TransactionId) -> Result<TraceView, Refusal> {
        let watched = self.run_again(id, CallTracer::new(TRACE_CALLS, TRACE_BYTES))?;
        let Execution { status, gas_used, gas_refunded, .. } = &watched.execution;
        Ok(TraceView {
            id,
            height: watched.height,
            block_hash: watched.block_hash,
            index: watched.index,
            succeeded: *status == Status::Success,
            reason: self.failure(&watched.execution, || Traced::Transaction(id)),
            gas_used: *gas_used,
            gas_refunded: *gas_refunded,
            calls: watched.tracer.records().iter().map(traced).collect(),
            omitted: count(watched.tracer.omitted()),
        })
    }

    /// Re-executes an included transaction, or simulates a call, under a tracer.
    pub(super) fn run_traced<T: Tracer>(&self, what: &Traced, tracer: T) -> Result<(Execution, T), Refusal> {
        match what {
            Traced::Transaction(id) => {
                let watched = self.run_again(*id, tracer)?;
                Ok((watched.execution, watched.tracer))
            }
            Traced::Trial(trial) => self.run(trial, tracer).map(|(tried, tracer)| (tried.answer, tracer)),
        }
    }

    fn run_again<T: Tracer>(&self, id: TransactionId, tracer: T) -> Result<Watched<T>, Refusal> {
        let watched = self.bounded(|bounds| self.chain.reader().trace(&id, tracer, bounds))?;
        watched.ok_or_else(|| {
            if let Some(kept) = self.kept_from() {
                let pruned = super::refusals::pruned(kept);
                return Refusal {
                    message: format!("this transaction is unknown, or {}", pruned.message),
                    ..pruned
                };
            }
            Refusal::new(ErrorCode::NotFound, "this transaction is not in any block that this node knows")
                .hint("wait until it is included")
        })
    }
}

fn traced(call: &CallRecord) -> TracedCall {
    let status = call.status.unwrap_or(Status::Success);
    TracedCall {
        parent: call.parent.map(count),
        depth: count(call.depth),
        kind: kind(call.kind).to_owned(),
        caller: call.caller,
        address: call.address,
        code_address: call.code_address,
        value: call.value,
        gas: call.gas,
        gas_used: call.gas_used,
        input: call.input.clone(),
        output: call.output.clone(),
        succeeded: status == Status::Success,
        reason: reason(status, &call.output),
        logs: call.logs.iter().map(log).collect(),
        self_destructed_to: call.self_destruct.map(|(beneficiary, _)| beneficiary),
    }
}

fn kind(kind: CallKind) -> &'static str {
    match kind {
        CallKind::Call => "call",
        CallKind::CallCode => "call_code",
        CallKind::DelegateCall => "delegate_call",
        CallKind::StaticCall => "static_call",
        CallKind::Create => "create",
        CallKind::Create2 => "create2",
    }
}
