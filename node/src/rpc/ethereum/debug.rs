//! The `debug_trace*` methods, which trace the calls, instructions or accessed state of a transaction, a
//! simulated call or a whole block.

use std::cell::Cell;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use synod_api::types::{ApiError, BlockReference, ErrorCode};
use synod_types::TransactionId;
use synod_vm::Execution;
use synod_vm::tracer::{Accessed, StepOptions, StepTracer, Tracer};

use super::blocks::block_with_receipts;
use super::call_tree::{self, CallTreeOptions};
use super::overrides::{BlockObject, StateObject, overrides};
use super::prestate::{self, PrestateOptions};
use super::reference::Reference;
use super::request::Unsigned;
use super::{struct_logs, with_geth_state_wording, with_geth_wording};
use crate::rpc::backend::{Backend, TraceWith, Traced};
use crate::rpc::context::{Answer, Call, RAISE_RESPONSE_LIMIT, json};

/// The maximum number of instructions in a trace. `STEPS_BYTES` limits the size of their records.
pub(super) const STEPS: usize = 100_000;
const STEPS_BYTES: usize = 64 * 1024 * 1024;

/// The options of the `debug_trace*` methods. Options that do not affect the output, such as `timeout`, are
/// ignored.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct TraceOptions {
    tracer: Option<String>,
    tracer_config: Option<TracerConfig>,
    disable_stack: bool,
    disable_storage: bool,
    enable_memory: bool,
    enable_return_data: bool,
    /// The maximum number of instructions to record, or 0 for all.
    limit: usize,
    state_overrides: Option<StateObject>,
    block_overrides: Option<BlockObject>,
    tx_index: Option<serde::de::IgnoredAny>,
}

/// The combined `tracerConfig` options of all tracers. Each tracer reads only its own options.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
struct TracerConfig {
    #[serde(flatten)]
    calls: CallTreeOptions,
    #[serde(flatten)]
    prestate: PrestateOptions,
}

/// The transactions to trace.
enum Subject {
    One(Traced),
    Block(Reference),
}

/// One transaction's entry in the trace of a block.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct BlockItem {
    tx_hash: TransactionId,
    result: Box<RawValue>,
}

pub(super) async fn transaction(mut call: Call<'_>) -> Answer {
    let hash: B256 = call.arguments.required()?;
    let options = call.arguments.optional()?.unwrap_or_default();
    let max_bytes = call.limits().response_bytes as usize;
    call.execute(move |backend| {
        trace(backend, &Subject::One(Traced::Transaction(TransactionId(hash))), &options, max_bytes)
    })
    .await
}

pub(super) async fn call(mut call: Call<'_>) -> Answer {
    let request: Unsigned = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or_default();
    let mut options: TraceOptions = call.arguments.optional()?.unwrap_or_default();
    if options.tx_index.is_some() {
        let sentence = "txIndex is not supported: a call runs on the state after a whole block";
        return Err(ApiError::new(ErrorCode::Unavailable, sentence)
            .hint("for the state before a block, name its parent"));
    }
    let overrides = overrides(options.state_overrides.take(), options.block_overrides.take())?;
    let simulation = request.into_simulation_at(at, overrides, call.backend())?;
    let max_bytes = call.limits().response_bytes as usize;
    call.execute(move |backend| {
        trace(backend, &Subject::One(Traced::Simulation(Box::new(simulation))), &options, max_bytes)
    })
    .await
}

pub(super) async fn block(mut call: Call<'_>) -> Answer {
    let at: Reference = call.arguments.required()?;
    let options = call.arguments.optional()?.unwrap_or_default();
    let max_bytes = call.limits().response_bytes as usize;
    call.execute(move |backend| trace(backend, &Subject::Block(at), &options, max_bytes)).await
}

fn trace(backend: &dyn Backend, subject: &Subject, options: &TraceOptions, max_bytes: usize) -> Answer {
    let config = options.tracer_config.unwrap_or_default();
    match options.tracer.as_deref() {
        Some("callTracer") => {
            let tracer = || call_tree::tracer(config.calls, max_bytes);
            let logs = Cell::new(if config.calls.with_log { subject.logs_before(backend)? } else { 0 });
            subject.execute_and_trace(backend, max_bytes, tracer, |execution, calls| {
                call_tree::serialize_call_tree(
                    execution,
                    calls,
                    config.calls,
                    logs.replace(logs.get() + execution.logs.len()),
                )
            })
        }
        Some("prestateTracer") => {
            subject.execute_and_trace(backend, max_bytes, Accessed::default, |execution, accessed| {
                prestate::serialize_prestate(execution, accessed, config.prestate)
            })
        }
        None | Some("") => trace_instructions(backend, subject, options, max_bytes),
        Some(_) => {
            let sentence =
                "this node has the callTracer, the prestateTracer and the struct logger, and no other tracer";
            Err(ApiError::new(ErrorCode::Unavailable, sentence))
        }
    }
}

fn trace_instructions(
    backend: &dyn Backend,
    subject: &Subject,
    options: &TraceOptions,
    max_bytes: usize,
) -> Answer {
    let wanted = if options.limit == 0 { usize::MAX } else { options.limit };
    let stack = !options.disable_stack;
    let return_data = options.enable_return_data;
    let parts = struct_logs::Parts { stack, storage: !options.disable_storage, return_data };
    let tracer = || {
        let recorded = StepOptions {
            stack,
            memory: options.enable_memory,
            steps: wanted.min(STEPS),
            bytes: STEPS_BYTES,
        };
        StepTracer::new(recorded).with_return_data(return_data).with_data_limit(struct_logs::DATA_BYTES)
    };
    subject.execute_and_trace(backend, max_bytes, tracer, |execution, steps| {
        if steps.omitted() > 0 && steps.records().len() < wanted {
            return Err(struct_logs::trace_too_large_error());
        }
        struct_logs::serialize_steps(execution, steps.records(), parts)
    })
}

impl Subject {
    /// Returns the number of logs that earlier transactions emitted in the traced transaction's block.
    fn logs_before(&self, backend: &dyn Backend) -> Result<usize, ApiError> {
        let Self::One(Traced::Transaction(id)) = self else { return Ok(0) };
        let Some(height) = backend.transaction(*id)?.height else { return Ok(0) };
        let Some((_, receipts)) = block_with_receipts(backend, BlockReference::Height(height))? else {
            return Ok(0);
        };
        let earlier = receipts.iter().take_while(|receipt| receipt.transaction != *id);
        Ok(earlier.map(|receipt| receipt.logs.len()).sum())
    }

    /// Executes the transactions, and serialises the trace of each with `write`.
    fn execute_and_trace<T: Tracer>(
        &self,
        backend: &dyn Backend,
        max_bytes: usize,
        tracer: impl Fn() -> T,
        write: impl Fn(&Execution, &T) -> Answer,
    ) -> Answer
    where
        dyn Backend: TraceWith<T>,
    {
        let block = match self {
            Self::One(what) => {
                let (execution, tracer) =
                    backend.execute_with_tracer(what, tracer()).map_err(with_geth_wording)?;
                return write(&execution, &tracer);
            }
            Self::Block(at) => match at.resolve_unless_pending(backend) {
                Some(at) => backend.whole_block(at).map_err(with_geth_state_wording)?,
                None => backend.pending_block()?.0.into(),
            },
        };
        let mut items = Vec::new();
        let mut bytes = 0;
        let mut each = |tx_hash, execution, tracer| {
            let result = write(&execution, &tracer).and_then(|result| {
                bytes += result.get().len();
                if bytes > max_bytes {
                    Err(traces_too_large_error())
                } else {
                    Ok(BlockItem { tx_hash, result })
                }
            });
            items.push(result);
            items.last().is_some_and(Result::is_ok)
        };
        backend.execute_block_with_tracer(&block, &tracer, &mut each).map_err(with_geth_state_wording)?;
        Ok(json(&items.into_iter().collect::<Result<Vec<_>, _>>()?))
    }
}

fn traces_too_large_error() -> ApiError {
    ApiError::new(
        ErrorCode::LimitExceeded,
        format!("the block's traces do not fit in one response; {RAISE_RESPONSE_LIMIT}"),
    )
    .hint("trace its transactions one by one with debug_traceTransaction")
}
