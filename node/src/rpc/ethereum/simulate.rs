//! Implements `eth_simulateV1`, which simulates a sequence of blocks whose calls build on each other.
//! [`synod_ledger::simulated_blocks`] executes the calls.

use alloy_primitives::{Bytes, U64};
use serde::{Deserialize, Serialize};
use synod_api::types::{ApiError, ErrorCode, revert_reason};
use synod_ledger::logs::{FoundLog, LogPlace};
use synod_ledger::simulated_blocks::{Plan, PlannedBlock, PlannedCall, SimulatedBlock};
use synod_types::{BlockHash, Height, Log, TransactionId, UnixMillis};
use synod_vm::{Execution, Status};

use super::block::{BlockAnswer, Transactions};
use super::calls::geth_error_text;
use super::overrides::{BlockObject, StateObject, overrides};
use super::receipt::LogAnswer;
use super::reference::Reference;
use super::request::Unsigned;
use super::transaction::{Inclusion, TransactionAnswer};
use super::with_geth_state_wording;
use crate::rpc::context::{Answer, Call};

/// The error code that the `eth_simulateV1` specification assigns to a call that halted.
const HALTED: i32 = -32015;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Request {
    block_state_calls: Vec<BlockRequest>,
    trace_transfers: Option<bool>,
    validation: Option<bool>,
    return_full_transactions: Option<bool>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct BlockRequest {
    block_overrides: Option<BlockObject>,
    state_overrides: Option<StateObject>,
    calls: Option<Vec<Unsigned>>,
}

#[derive(Debug, Serialize)]
struct BlockResult {
    #[serde(flatten)]
    block: BlockAnswer,
    calls: Vec<CallResult>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct CallResult {
    status: U64,
    return_data: Bytes,
    gas_used: U64,
    logs: Vec<LogAnswer>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<CallFailure>,
}

#[derive(Debug, Serialize)]
struct CallFailure {
    code: i32,
    message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<Bytes>,
}

pub(super) async fn simulate(mut call: Call<'_>) -> Answer {
    let request: Request = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or_default();
    if request.block_state_calls.is_empty() {
        return Err(ApiError::new(ErrorCode::Malformed, "empty input: blockStateCalls needs a block"));
    }
    let chain_id = call.backend().chain().id;
    let mut calls = request.block_state_calls.iter().flat_map(|block| block.calls.iter().flatten());
    calls.try_for_each(|request| request.check_chain(chain_id))?;
    let plan = Plan {
        blocks: request.block_state_calls.into_iter().map(plan_block).collect::<Result<_, _>>()?,
        validates: request.validation.unwrap_or(false),
        traces_transfers: request.trace_transfers.unwrap_or(false),
    };
    let full = request.return_full_transactions.unwrap_or(false);
    call.execute(move |backend| {
        let blocks =
            backend.simulate(&plan, at.resolve_unless_pending(backend)).map_err(with_geth_state_wording)?;
        Ok(blocks.iter().map(|block| block_result(block, full)).collect::<Vec<_>>())
    })
    .await
}

fn plan_block(block: BlockRequest) -> Result<PlannedBlock, ApiError> {
    let call = |call: Unsigned| {
        let simulation = call.into_simulation(None, None)?;
        Ok(PlannedCall {
            call: simulation.to_vm_transaction(0),
            nonce: simulation.call.nonce,
            gas_limit: simulation.call.gas_limit,
        })
    };
    Ok(PlannedBlock {
        overrides: overrides(block.state_overrides, block.block_overrides)?.unwrap_or_default(),
        calls: block.calls.into_iter().flatten().map(call).collect::<Result<_, ApiError>>()?,
    })
}

fn block_result(simulated: &SimulatedBlock, full: bool) -> BlockResult {
    let block = &simulated.block;
    let block_hash = BlockHash(simulated.hash);
    let height = Height(block.number);
    let seconds = block.time_seconds;
    let mut calls = Vec::new();
    let mut whole = Vec::new();
    let mut log_indexes = 0..;
    for (index, executed) in (0..).zip(&simulated.calls) {
        let log = |(log, log_index): (&alloy_primitives::Log, u32)| {
            LogAnswer::from(&FoundLog {
                place: LogPlace { height, index: log_index },
                block_hash,
                time: UnixMillis(seconds.saturating_mul(1000)),
                transaction: TransactionId(executed.hash),
                transaction_index: index,
                log: Log { address: log.address, topics: log.topics().to_vec(), data: log.data.data.clone() },
            })
        };
        calls.push(call_result(
            &executed.execution,
            executed.execution.logs.iter().zip(&mut log_indexes).map(log).collect(),
        ));
        if full {
            let price = synod_vm::gas::effective_price(
                block.base_fee,
                executed.call.max_tip_per_gas,
                executed.call.max_fee_per_gas,
            );
            let inclusion =
                Inclusion { block: Some(block_hash), height, seconds, index, price: price.saturating_to() };
            whole.push(TransactionAnswer::simulated(
                &executed.call,
                executed.hash,
                inclusion,
                block.chain_id,
            ));
        }
    }
    let hashes = || {
        Transactions::Hashes(simulated.calls.iter().map(|executed| TransactionId(executed.hash)).collect())
    };
    BlockResult {
        block: BlockAnswer::simulated(simulated, if full { Transactions::Whole(whole) } else { hashes() }),
        calls,
    }
}

fn call_result(execution: &Execution, logs: Vec<LogAnswer>) -> CallResult {
    let output = &execution.output;
    let error = geth_error_text(execution.status).map(|message| match execution.status {
        Status::Revert => CallFailure {
            code: ErrorCode::Reverted.number(),
            message: revert_reason(output).map(|reason| format!("{message}: {reason}")).unwrap_or(message),
            data: Some(output.clone()),
        },
        _ => CallFailure { code: HALTED, message, data: None },
    });
    CallResult {
        status: U64::from(u8::from(error.is_none())),
        return_data: output.clone(),
        gas_used: U64::from(execution.gas_used),
        logs,
        error,
    }
}
