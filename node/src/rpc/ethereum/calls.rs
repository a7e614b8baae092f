//! Trial runs of calls: `eth_call`, `eth_estimateGas`.

use alloy_primitives::{Bytes, U64, hex};
use synod_vm::Halt;

use super::overrides::{BlockObject, StateObject, overrides};
use super::reference::Reference;
use super::request::Unsigned;
use super::{at_block, beginning_with};
use crate::rpc::backend::{Backend, Trial};
use crate::rpc::context::{Answer, Call};
use crate::rpc::types::{ErrorCode, Refusal};

pub(super) async fn call<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let trial = trial(&mut call, Reference::default())?;
    call.execute(move |backend| {
        let tried = backend.call(&trial).map_err(at_block)?;
        if tried.succeeded { Ok(tried.output) } else { Err(failed(&tried.output, tried.reason)) }
    })
    .await
}

/// By default the sender's pending transactions run first, because scripts send the next one without waiting.
pub(super) async fn estimate_gas<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let trial = trial(&mut call, Reference::Pending)?;
    call.execute(move |backend| {
        let tried = backend.estimate_gas(&trial).map_err(at_block);
        let gas = tried.and_then(|tried| tried.gas.ok_or_else(|| failed(&tried.output, tried.reason)));
        gas.map(U64::from).map_err(|refusal| beyond_allowance(refusal, trial.call.gas_limit))
    })
    .await
}

/// Adds geth's words if an estimate failed because even the most gas that it may try is too little.
fn beyond_allowance(refusal: Refusal, gas: Option<u64>) -> Refusal {
    let ran_out = refusal.code == ErrorCode::Failed && refusal.message == Halt::OutOfGas.to_string();
    if !ran_out && refusal.code != ErrorCode::GasTooLow {
        return refusal;
    }
    let allowance = gas.map(|gas| format!(" ({gas})")).unwrap_or_default();
    beginning_with(&format!("gas required exceeds allowance{allowance}"), refusal)
}

/// The four parameters of both methods.
fn trial<B: Backend>(call: &mut Call<'_, B>, default: Reference) -> Result<Trial, Refusal> {
    let request: Unsigned = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or(default);
    let state: Option<StateObject> = call.arguments.optional()?;
    let block: Option<BlockObject> = call.arguments.optional()?;
    request.trial(at.made(call.backend()), overrides(state, block)?)
}

/// The refusal for a call that failed. Tools decode a contract's revert data by its ABI. Other failures have only a
/// reason.
fn failed(output: &Bytes, reason: Option<String>) -> Refusal {
    match reason {
        Some(reason) if output.is_empty() => Refusal::new(ErrorCode::Failed, reason),
        Some(reason) => reverted(output, format!("execution reverted: {reason}")),
        None => reverted(output, "execution reverted".to_owned()),
    }
}

fn reverted(output: &Bytes, message: String) -> Refusal {
    Refusal::new(ErrorCode::Reverted, message).details(hex::encode_prefixed(output).into())
}
