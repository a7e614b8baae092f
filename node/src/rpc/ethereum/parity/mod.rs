//! The Parity-style `trace_*` methods, which indexers use. The results have the same format as anvil's.
//!
//! The node stores no traces, so each request executes its transactions again under a tracer. A result is either
//! complete or an error, because an indexer would mistake a shortened list for the whole.
//!
//! As in anvil, `trace_replayBlockTransactions` omits a contract's calls to precompiles unless they carry a
//! value. The other methods include those calls, so a call's `traceAddress` can differ between methods. On a
//! node that started from a snapshot, `trace_filter` without `fromBlock` fails, because it starts at `earliest`.
//!
//! # Differences from anvil 1.7
//!
//! - For an unknown transaction or block, the methods return `null`, whereas anvil returns an empty list.
//! - `trace_replayBlockTransactions` rejects the opcode-level trace type, `vmTrace`.
//! - If an existing contract self-destructs and names itself as the beneficiary, the trace's `address` is
//!   that contract. anvil can report the caller instead.
//! - If a contract is created at a funded address and self-destructs in its constructor, `stateDiff` shows
//!   the lost balance. anvil omits that change.
//! - If a contract tries to transfer value inside a static call, the trace's error is
//!   `StateChangeDuringStaticCall`, whereas anvil reports `CallNotAllowedInsideStatic`.

mod filter;
mod flat_trace;
mod flat_tracer;
mod json_list;
mod state_diff;

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use alloy_primitives::{Address, B256, Bytes};
use serde::{Deserialize, Serialize};
use synod_api::types::{ApiError, BlockReference, ErrorCode};
use synod_types::{Block, Height, TransactionId};
use synod_vm::Execution;

use self::filter::TraceFilter;
use self::flat_trace::FlatTrace;
pub(crate) use self::flat_tracer::FlatTracer;
use self::flat_tracer::TraceSelection;
use self::json_list::JsonList;
use self::state_diff::StateDiff;
use super::reference::Reference;
use super::{logs, none_if_not_found, with_geth_state_wording};
use crate::rpc::backend::{Backend, Traced};
use crate::rpc::changes::chain_changed_error;
use crate::rpc::context::{Answer, Call};

/// The maximum number of blocks in the range of `trace_filter`.
pub(super) const FILTER_BLOCKS: u64 = 1_000;
/// The time limit of a `trace_filter` request. It is checked before each block, and the request fails if it
/// has passed.
pub(super) const FILTER_TIMEOUT: Duration = Duration::from_secs(5);

/// The block and index of a traced transaction. The numbers are plain JSON numbers, unlike the hex quantities
/// of the `eth_*` methods.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
struct Location {
    block_hash: B256,
    block_number: u64,
    transaction_hash: TransactionId,
    transaction_position: u32,
}

#[derive(Serialize)]
struct LocatedTrace {
    #[serde(flatten)]
    trace: FlatTrace,
    #[serde(flatten)]
    location: Location,
}

/// An output that `trace_replayBlockTransactions` can be asked for.
#[derive(PartialEq, Deserialize)]
#[serde(rename_all = "camelCase")]
enum TraceType {
    Trace,
    StateDiff,
    VmTrace,
}

/// One transaction in the result of `trace_replayBlockTransactions`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Replay<'a> {
    output: &'a Bytes,
    state_diff: Option<StateDiff>,
    trace: JsonList,
    /// The instruction-level trace. It is always `null`, because the node does not support `vmTrace`.
    vm_trace: (),
    transaction_hash: TransactionId,
}

/// Handles `trace_transaction`, which returns the call traces of one transaction.
pub(super) async fn transaction(mut call: Call<'_>) -> Answer {
    let id = TransactionId(call.arguments.required()?);
    let max_bytes = call.max_response_bytes();
    call.execute(move |backend| {
        none_if_not_found(trace_transaction(backend, id, max_bytes)).map_err(with_geth_state_wording)
    })
    .await
}

/// Handles `trace_block`, which returns the call traces of all transactions in a block.
pub(super) async fn block(mut call: Call<'_>) -> Answer {
    let at = call.arguments.required()?;
    let max_bytes = call.max_response_bytes();
    call.execute(move |backend| {
        none_if_not_found(trace_block(backend, at, max_bytes)).map_err(with_geth_state_wording)
    })
    .await
}

/// Handles `trace_filter`, which searches a range of blocks for call traces by sender or recipient.
pub(super) async fn filter(mut call: Call<'_>) -> Answer {
    let filter: TraceFilter = call.arguments.required()?;
    filter.check_size(call.limits().filter_values)?;
    let max_bytes = call.max_response_bytes();
    call.execute(move |backend| search(backend, &filter, max_bytes).map_err(with_geth_state_wording)).await
}

/// Handles `trace_replayBlockTransactions`, which re-executes a block and returns each transaction's call
/// traces or state changes.
pub(super) async fn replay(mut call: Call<'_>) -> Answer {
    let at = call.arguments.required()?;
    let types: Vec<TraceType> = call.arguments.required()?;
    if types.contains(&TraceType::VmTrace) {
        return Err(ApiError::new(ErrorCode::Unavailable, "vmTrace is not supported")
            .hint("debug_traceBlockByNumber returns the executed instructions"));
    }
    let max_bytes = call.max_response_bytes();
    call.execute(move |backend| {
        none_if_not_found(replay_block(backend, at, &types, max_bytes)).map_err(with_geth_state_wording)
    })
    .await
}

fn trace_transaction(
    backend: &dyn Backend,
    id: TransactionId,
    max_bytes: usize,
) -> Result<JsonList, ApiError> {
    let view = backend.transaction(id)?;
    let selection = TraceSelection { filter: &TraceFilter::default(), hidden_precompiles: None, max_bytes };
    let (_, tracer) = backend.execute_with_tracer(&Traced::Transaction(id), FlatTracer::new(selection, 0))?;
    let (Some(block_hash), Some(height), Some(index)) = (view.block_hash, view.height, view.index) else {
        return Err(chain_changed_error());
    };
    if backend.transaction(id)?.block_hash != Some(block_hash) {
        return Err(chain_changed_error());
    }
    let location = Location {
        block_hash: block_hash.0,
        block_number: height.0,
        transaction_hash: id,
        transaction_position: index,
    };
    let mut traces = JsonList::new(max_bytes);
    append(&mut traces, tracer, location)?;
    Ok(traces)
}

fn trace_block(backend: &dyn Backend, at: Reference, max_bytes: usize) -> Result<JsonList, ApiError> {
    let mut traces = JsonList::new(max_bytes);
    let selection = TraceSelection { filter: &TraceFilter::default(), hidden_precompiles: None, max_bytes };
    for_each_transaction(backend, &*load_block(backend, at)?, selection, 0, |mut location, _, tracer| {
        if at == Reference::Pending {
            location.block_hash = B256::ZERO;
        }
        append(&mut traces, tracer, location)
    })?;
    Ok(traces)
}

fn search(backend: &dyn Backend, filter: &TraceFilter, max_bytes: usize) -> Result<JsonList, ApiError> {
    let from = filter.from_block.unwrap_or(Reference::Earliest);
    let (from, to) = logs::resolve_range(backend, from, filter.to_block.unwrap_or_default())?;
    if to.0 - from.0 >= FILTER_BLOCKS {
        return Err(logs::split_range_error(&format!(
            "block range too large: the limit is {FILTER_BLOCKS} blocks"
        )));
    }
    let head = backend.heights().1;
    if to > head {
        return Err(logs::beyond_head_error(logs::BEYOND, to, head));
    }
    let started = Instant::now();
    let selection = TraceSelection { filter, hidden_precompiles: None, max_bytes };
    let mut traces = JsonList::new(max_bytes.saturating_sub(logs::ENVELOPE_BYTES));
    let mut match_count = 0;
    let mut previous_hash = None;
    for height in from.0..=to.0 {
        if match_count >= filter.page().end {
            break;
        }
        if started.elapsed() > FILTER_TIMEOUT {
            return Err(logs::split_range_error("query timeout exceeded"));
        }
        let block = backend.whole_block(BlockReference::Height(Height(height)))?;
        // Blocks are read by height, so a reorganisation could otherwise mix two branches into one result.
        if previous_hash.is_some_and(|hash| hash != block.header.parent) {
            return Err(chain_changed_error());
        }
        previous_hash = Some(block.hash());
        match_count =
            for_each_transaction(backend, &block, selection, match_count, |location, _, tracer| {
                let appended = append(&mut traces, tracer, location);
                if from < to { appended.map_err(logs::with_split_range_wording) } else { appended }
            })?;
    }
    Ok(traces)
}

fn replay_block(
    backend: &dyn Backend,
    at: Reference,
    types: &[TraceType],
    max_bytes: usize,
) -> Result<JsonList, ApiError> {
    let wants_trace = types.contains(&TraceType::Trace);
    let wants_state_diff = types.contains(&TraceType::StateDiff);
    let block = load_block(backend, at)?;
    let mut replays = JsonList::new(max_bytes);
    if block.transactions.is_empty() {
        return Ok(replays);
    }
    // The fork decides which addresses are precompiles. Naming an account keeps the whole allowlist from being read.
    let parent = BlockReference::Hash(block.header.parent);
    let fork = backend.rules(Some(Address::ZERO), Some(parent))?.settings.fork;
    let selection =
        TraceSelection { filter: &TraceFilter::default(), hidden_precompiles: Some(fork), max_bytes };
    for_each_transaction(backend, &block, selection, 0, |location, execution, tracer| {
        let mut traces = JsonList::new(max_bytes);
        if wants_trace {
            tracer.into_traces()?.try_for_each(|trace| traces.push(&trace))?;
        }
        replays.push(&Replay {
            output: &execution.output,
            state_diff: wants_state_diff.then(|| StateDiff::new(&execution.diff)),
            trace: traces,
            vm_trace: (),
            transaction_hash: location.transaction_hash,
        })
    })?;
    Ok(replays)
}

fn load_block(backend: &dyn Backend, at: Reference) -> Result<Arc<Block>, ApiError> {
    match at.resolve_unless_pending(backend) {
        Some(at) => backend.whole_block(at),
        None => Ok(backend.pending_block()?.0.into()),
    }
}

/// Executes the transactions of a block in order, and passes each result to `visit`. Stops at the first error.
/// Returns the number of matching traces, including the `earlier_matches` of previous blocks.
fn for_each_transaction(
    backend: &dyn Backend,
    block: &Block,
    selection: TraceSelection<'_>,
    earlier_matches: u64,
    mut visit: impl FnMut(Location, &Execution, FlatTracer<'_>) -> Result<(), ApiError>,
) -> Result<u64, ApiError> {
    let block_hash = block.hash().0;
    let block_number = block.height().0;
    let match_count = Cell::new(earlier_matches);
    let mut transaction_position = 0;
    let mut outcome = Ok(());
    let new_tracer = || FlatTracer::new(selection, match_count.get());
    backend.execute_block_with_tracer(block, &new_tracer, &mut |transaction_hash, execution, tracer| {
        let location = Location { block_hash, block_number, transaction_hash, transaction_position };
        transaction_position += 1;
        match_count.set(tracer.match_count());
        outcome = visit(location, &execution, tracer);
        outcome.is_ok() && match_count.get() < selection.filter.page().end
    })?;
    outcome.map(|()| match_count.get())
}

fn append(traces: &mut JsonList, tracer: FlatTracer<'_>, location: Location) -> Result<(), ApiError> {
    tracer.into_traces()?.try_for_each(|trace| traces.push(&LocatedTrace { trace, location }))
}
