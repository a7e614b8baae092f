//! `debug_traceTransaction` and `debug_traceCall`: the calls or the instructions of a transaction.

use alloy_primitives::B256;
use serde::Deserialize;
use synod_types::TransactionId;
use synod_vm::tracer::{StepOptions, StepTracer};

use super::call_tree::{self, CallTreeOptions};
use super::overrides::{BlockObject, StateObject, overrides};
use super::reference::Reference;
use super::request::Unsigned;
use super::{as_tools_know_it, struct_logs};
use crate::rpc::backend::{Backend, Traced};
use crate::rpc::context::{Answer, Call};
use crate::rpc::types::{ErrorCode, Refusal};

/// The most steps of one trace, and the most bytes of their records.
pub(super) const STEPS: usize = 100_000;
const STEPS_BYTES: usize = 64 * 1024 * 1024;

/// The form of the trace. Options that do not change it, such as `timeout`, are ignored.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct TraceOptions {
    tracer: Option<String>,
    tracer_config: Option<CallTreeOptions>,
    disable_stack: bool,
    disable_storage: bool,
    enable_memory: bool,
    enable_return_data: bool,
    /// The most steps; 0 means all.
    limit: usize,
    state_overrides: Option<StateObject>,
    block_overrides: Option<BlockObject>,
}

pub(super) async fn transaction<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let hash: B256 = call.arguments.required()?;
    let options = call.arguments.optional()?.unwrap_or_default();
    trace(call, Traced::Transaction(TransactionId(hash)), options).await
}

pub(super) async fn call<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let request: Unsigned = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or_default();
    let mut options: TraceOptions = call.arguments.optional()?.unwrap_or_default();
    let overrides = overrides(options.state_overrides.take(), options.block_overrides.take())?;
    let trial = request.trial(at.made(call.backend()), overrides)?;
    trace(call, Traced::Trial(Box::new(trial)), options).await
}

async fn trace<B: Backend>(call: Call<'_, B>, what: Traced, options: TraceOptions) -> Answer {
    match options.tracer.as_deref() {
        Some("callTracer") => {
            let shape = options.tracer_config.unwrap_or_default();
            call.execute(move |backend| {
                let (execution, calls) =
                    backend.watch(&what, call_tree::tracer(shape)).map_err(as_tools_know_it)?;
                call_tree::write(&execution, &calls, shape)
            })
            .await
        }
        None | Some("") => {
            let wanted = if options.limit == 0 { usize::MAX } else { options.limit };
            let recorded = StepOptions {
                stack: !options.disable_stack,
                memory: options.enable_memory,
                steps: wanted.min(STEPS),
                bytes: STEPS_BYTES,
            };
            let parts = struct_logs::Parts {
                stack: !options.disable_stack,
                storage: !options.disable_storage,
                return_data: options.enable_return_data,
            };
            call.execute(move |backend| {
                let tracer = StepTracer::new(recorded).with_return_data(parts.return_data);
                let (execution, steps) = backend.watch(&what, tracer).map_err(as_tools_know_it)?;
                if steps.omitted() > 0 && steps.records().len() < wanted {
                    return Err(struct_logs::too_long());
                }
                struct_logs::write(&execution, steps.records(), parts)
            })
            .await
        }
        Some(_) => {
            let sentence = "this node has the callTracer and the struct logger, and no other tracer";
            Err(Refusal::new(ErrorCode::Unavailable, sentence))
        }
    }
}
