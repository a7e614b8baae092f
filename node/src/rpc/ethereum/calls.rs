//! The Ethereum methods that simulate a call: `eth_call`, `eth_estimateGas` and `eth_createAccessList`.

use alloy_primitives::{B256, Bytes, U64, U256, hex};
use serde::Serialize;
use synod_api::types::{AccessView, ApiError, BlockReference, ErrorCode, HaltKind};
use synod_types::claim::{CLAIM_ADDRESS, Claim};
use synod_vm::Status;
use synod_vm::tracer::Accessed;

use super::overrides::{BlockObject, StateObject, overrides};
use super::reference::Reference;
use super::request::Unsigned;
use super::transaction::AccessAnswer;
use super::{with_geth_state_wording, with_prefix};
use crate::rpc::backend::{Backend, Simulation, Traced};
use crate::rpc::context::{Answer, Call};

/// The maximum number of times that `eth_createAccessList` executes a call while waiting for the list to
/// stabilise. Several executions can be needed, because applying a list changes the gas costs, which may
/// change what the call accesses.
const MOST_RUNS: usize = 4;

pub(super) async fn call(mut call: Call<'_>) -> Answer {
    let simulation = parse_simulated_call(&mut call, Some(BlockReference::Latest), true)?;
    let failed_calls = call.failed_calls();
    call.execute(move |backend| {
        output_of(backend, &simulation)
            .inspect_err(|refusal| failed_calls.record("eth_call", backend, &simulation, refusal))
    })
    .await
}

fn output_of(backend: &dyn Backend, simulation: &Simulation) -> Result<Bytes, ApiError> {
    let outcome = backend.call(simulation).map_err(with_geth_state_wording)?;
    if outcome.succeeded {
        Ok(outcome.output)
    } else {
        Err(failed_call_error(&outcome.output, outcome.reason))
    }
}

/// Handles `eth_estimateGas`. If no block is given, the sender's pending transactions run first, because
/// scripts send transactions without waiting for earlier ones.
pub(super) async fn estimate_gas(mut call: Call<'_>) -> Answer {
    let simulation = parse_simulated_call(&mut call, None, true)?;
    let failed_calls = call.failed_calls();
    call.execute(move |backend| {
        let gas = estimate(backend, &simulation).map(U64::from);
        gas.inspect_err(|refusal| failed_calls.record("eth_estimateGas", backend, &simulation, refusal))
    })
    .await
}

/// Estimates the gas limit of a call, and reports failures in geth's wording.
pub(super) fn estimate(backend: &dyn Backend, simulation: &Simulation) -> Result<u64, ApiError> {
    let outcome = backend.estimate_gas(simulation).map_err(with_geth_state_wording);
    let lacks_gas = match &outcome {
        Ok(estimate) => estimate.halt == Some(HaltKind::OutOfGas),
        Err(refusal) => refusal.code == ErrorCode::GasTooLow,
    };
    let gas = outcome
        .and_then(|outcome| outcome.gas.ok_or_else(|| failed_call_error(&outcome.output, outcome.reason)));
    gas.map_err(|refusal| {
        if lacks_gas {
            with_gas_allowance_prefix(refusal, backend.estimate_ceiling(simulation))
        } else {
            refusal
        }
    })
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Listed {
    access_list: Vec<AccessAnswer>,
    gas_used: U64,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

/// Handles `eth_createAccessList`, which returns the accounts and slots that a call accesses, and the gas
/// used with that list. A failing call also gets a list. If no block is given, the sender's pending
/// transactions run first.
pub(super) async fn access_list(mut call: Call<'_>) -> Answer {
    let mut simulation = parse_simulated_call(&mut call, None, false)?;
    call.execute(move |backend| {
        let entries = simulation.call.access_list.iter();
        let claim = Claim::find_among(entries.map(|entry| (entry.address, entry.slots.first().copied())));
        let mut runs = 0;
        loop {
            let what = Traced::Simulation(Box::new(simulation.clone()));
            let (execution, accessed) =
                backend.execute_with_tracer(&what, Accessed::default()).map_err(with_geth_state_wording)?;
            let view = |(address, slots): (_, Vec<U256>)| AccessView {
                address,
                slots: slots.into_iter().map(B256::from).collect(),
            };
            let mut found: Vec<_> = accessed.access_list().into_iter().map(view).collect();
            if let Some(claim) = claim {
                put_claim_first(&mut found, claim);
            }
            runs += 1;
            if found == simulation.call.access_list || runs == MOST_RUNS {
                let answer = |AccessView { address, slots }| AccessAnswer { address, storage_keys: slots };
                let access_list = simulation.call.access_list.into_iter().map(answer).collect();
                return Ok(Listed {
                    access_list,
                    gas_used: U64::from(execution.gas_used),
                    error: geth_error_text(execution.status),
                });
            }
            simulation.call.access_list = found;
        }
    })
    .await
}

/// Moves the claim to the front of its entry. The accessed keys are sorted, so another key could otherwise become the
/// claim, and the transaction would pay under another name.
fn put_claim_first(access_list: &mut [AccessView], claim: Claim) {
    if let Some(entry) = access_list.iter_mut().find(|entry| entry.address == CLAIM_ADDRESS) {
        entry.slots.sort_by_key(|key| *key != claim.0);
    }
}

/// Returns geth's error text for a failed execution, or `None` on success.
pub(super) fn geth_error_text(status: Status) -> Option<String> {
    match status {
        Status::Success => None,
        Status::Revert => Some("execution reverted".to_owned()),
        Status::Halt(halt) => Some(halt.to_string()),
    }
}

/// Prefixes geth's wording to the error of an estimate that lacked gas even at the highest allowed limit.
fn with_gas_allowance_prefix(refusal: ApiError, gas: u64) -> ApiError {
    with_prefix(&format!("gas required exceeds allowance ({gas})"), refusal)
}

/// Parses the parameters of a simulated call: the call, the block, the state overrides and, if
/// `overrides_block` is set, the block overrides.
fn parse_simulated_call(
    call: &mut Call<'_>,
    default: Option<BlockReference>,
    overrides_block: bool,
) -> Result<Simulation, ApiError> {
    let request: Unsigned = call.arguments.required()?;
    let at: Option<Reference> = call.arguments.optional()?;
    let state: Option<StateObject> = call.arguments.optional()?;
    let block: Option<BlockObject> = if overrides_block { call.arguments.optional()? } else { None };
    match at {
        Some(at) => request.into_simulation_at(at, overrides(state, block)?, call.backend()),
        None => {
            request.check_chain(call.backend().chain().id)?;
            request.into_simulation(default, overrides(state, block)?)
        }
    }
}

/// Builds the error for a failed call. A revert includes its data, which tools decode with the contract's
/// ABI. Other failures have only a reason.
fn failed_call_error(output: &Bytes, reason: Option<String>) -> ApiError {
    match reason {
        Some(reason) if output.is_empty() => ApiError::new(ErrorCode::Failed, reason),
        Some(reason) => revert_error(output, format!("execution reverted: {reason}")),
        None => revert_error(output, "execution reverted".to_owned()),
    }
}

fn revert_error(output: &Bytes, message: String) -> ApiError {
    ApiError::new(ErrorCode::Reverted, message).details(hex::encode_prefixed(output).into())
}
