//! Traces included transactions and simulated calls.

use synod_api::types::{ApiError, CONSOLE_ADDRESS, ErrorCode, TraceEffects, TraceView, TracedCall};
use synod_ledger::call_at_block::Watched;
use synod_types::{Block, TransactionId};
use synod_vm::tracer::{CallKind, CallRecord, CallTracer, Tracer};
use synod_vm::{Execution, Halt, Status};

use super::backend::NodeBackend;
use super::contracts::{log_view, revert_or_halt_reason, saturating_u32};
use crate::rpc::backend::{Simulation, TraceApi, TraceWith, Traced, pruned_block_error};
use crate::rpc::catalogue::precompile_at;

/// The maximum number of calls in one trace. `TRACE_BYTES` limits the size of their data.
const TRACE_CALLS: usize = 10_000;
const TRACE_BYTES: usize = 4 * 1024 * 1024;
/// The gas that some proxy contracts keep for themselves when they forward a call.
const PROXY_RESERVE_GAS: u64 = 10_000;

impl TraceApi for NodeBackend {
    fn trace(&self, id: TransactionId) -> Result<TraceView, ApiError> {
        let watched = self.replay_with_tracer(id, CallTracer::new(TRACE_CALLS, TRACE_BYTES))?;
        let Execution { status, gas_used, gas_refunded, .. } = &watched.execution;
        let mut trace = TraceView {
            id,
            height: watched.height,
            block_hash: watched.block_hash,
            index: watched.index,
            succeeded: *status == Status::Success,
            reason: self.failure_reason(&watched.execution, || Traced::Transaction(id)),
            gas_used: *gas_used,
            gas_refunded: *gas_refunded,
            calls: traced_calls(watched.tracer.records()),
            omitted: saturating_u32(watched.tracer.omitted()),
            cause: None,
            lacks_data: watched.tracer.lacks_data(),
            effects: TraceEffects::default(),
        };
        let fork = self.intake.pool.rules().forks.at(watched.height);
        for call in &mut trace.calls {
            call.precompile = precompile_at(call.code_address, fork);
        }
        trace.derive_effects();
        if let Some(index) = trace.find_cause() {
            trace.cause = Some(saturating_u32(index));
            // A proxy passes an inner halt on as a revert without data.
            if trace.reason.is_none() && watched.execution.output.is_empty() {
                trace.reason = trace.calls[index].halt_reason().map(str::to_owned);
            }
        }
        Ok(trace)
    }
}

impl<T: Tracer> TraceWith<T> for NodeBackend {
    fn execute_with_tracer(&self, what: &Traced, tracer: T) -> Result<(Execution, T), ApiError> {
        match what {
            Traced::Transaction(id) => {
                let watched = self.replay_with_tracer(*id, tracer)?;
                Ok((watched.execution, watched.tracer))
            }
            Traced::Simulation(simulation) => self
                .simulate_with_tracer(simulation, tracer)
                .map(|(outcome, tracer)| (outcome.answer, tracer)),
        }
    }

    fn execute_block_with_tracer(
        &self,
        block: &Block,
        tracer: &dyn Fn() -> T,
        each: &mut dyn FnMut(TransactionId, Execution, T) -> bool,
    ) -> Result<(), ApiError> {
        self.run_within_rpc_limits(|bounds| self.chain.reader().trace_block(block, bounds, tracer, each))
    }
}

impl NodeBackend {
    /// Returns why a simulated call failed. A proxy or a factory passes an inner halt on as a revert without
    /// data, so such a call may be simulated again under a tracer.
    pub(super) fn simulation_failure(
        &self,
        execution: &Execution,
        simulation: &Simulation,
    ) -> Option<String> {
        let is_empty_revert = execution.status == Status::Revert && execution.output.is_empty();
        if !is_empty_revert || !simulation.explains_inner_halt {
            return self.failure_reason(execution, || Traced::Simulation(simulation.clone().into()));
        }
        let tracer = CallTracer::new(TRACE_CALLS, TRACE_BYTES).without_logs();
        let (_, tracer) = self.simulate_with_tracer(simulation, tracer).ok()?;
        let calls = traced_calls(tracer.records());
        let cause = TracedCall::find_cause(&calls, saturating_u32(tracer.omitted()))?;
        calls[cause].halt_reason().map(str::to_owned)
    }

    fn replay_with_tracer<T: Tracer>(&self, id: TransactionId, tracer: T) -> Result<Watched<T>, ApiError> {
        let watched = self.run_within_rpc_limits(|bounds| self.chain.reader().trace(&id, tracer, bounds))?;
        watched.ok_or_else(|| {
            if let Some(kept) = self.oldest_kept_height() {
                let pruned = pruned_block_error(kept);
                return ApiError {
                    message: format!("this transaction is unknown, or {}", pruned.message),
                    ..pruned
                };
            }
            ApiError::new(ErrorCode::NotFound, "this transaction is not in any block that this node knows")
                .hint("wait until it is included")
        })
    }
}

/// Converts the recorded calls of a trace to their RPC representation. A call may run out of gas because a
/// calling contract capped its gas, as Solidity's `transfer` does. Its failure reason then says so, since
/// raising the transaction's gas limit would not help.
fn traced_calls(records: &[CallRecord]) -> Vec<TracedCall> {
    let mut calls = Vec::new();
    let mut limited: Vec<bool> = Vec::new();
    for record in records {
        let is_limited =
            record.parent.is_some_and(|parent| limited[parent] || has_withheld_gas(&records[parent], record));
        let mut call = traced_call(record);
        if is_limited && record.status == Some(Status::Halt(Halt::OutOfGas)) {
            call.reason = Some("out of gas: a calling contract limited the gas of this call".to_owned());
        }
        limited.push(is_limited);
        calls.push(call);
    }
    calls
}

/// Returns whether `caller` kept clearly more gas from `inner` than the 1/64 that EIP-150 always retains.
fn has_withheld_gas(caller: &CallRecord, inner: &CallRecord) -> bool {
    let unused = |call: &CallRecord| call.gas.saturating_sub(call.gas_used);
    unused(caller).saturating_sub(unused(inner)) > inner.gas / 63 + PROXY_RESERVE_GAS
}

fn traced_call(call: &CallRecord) -> TracedCall {
    let status = call.status.unwrap_or(Status::Success);
    TracedCall {
        parent: call.parent.map(saturating_u32),
        depth: saturating_u32(call.depth),
        kind: call_kind_name(call.kind).to_owned(),
        caller: call.caller,
        address: call.address,
        code_address: call.code_address,
        value: call.value,
        gas: call.gas,
        gas_used: call.gas_used,
        input: call.input.clone(),
        output: call.output.clone(),
        succeeded: status == Status::Success,
        reason: revert_or_halt_reason(status, &call.output),
        logs: call.logs.iter().map(log_view).collect(),
        log_positions: call.log_order.iter().map(|order| saturating_u32(order.calls_before)).collect(),
        self_destructed_to: call.self_destruct.map(|(beneficiary, _)| beneficiary),
        self_destructed_value: call.self_destruct.map(|(_, balance)| balance),
        undone: false,
        no_code: call.no_code && call.input.len() >= 4 && call.code_address != CONSOLE_ADDRESS,
        precompile: None,
        delegate: call.delegate,
        implementations: Vec::new(),
    }
}

fn call_kind_name(kind: CallKind) -> &'static str {
    match kind {
        CallKind::Call => "call",
        CallKind::CallCode => "call_code",
        CallKind::DelegateCall => "delegate_call",
        CallKind::StaticCall => "static_call",
        CallKind::Create => "create",
        CallKind::Create2 => "create2",
    }
}
