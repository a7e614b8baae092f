//! The handlers of the `synod_` methods for contracts. Methods that execute code have their own thread pool,
//! so they never delay other reads.

use synod_api::types::{ApiError, AuthorizationView, BlockReference, ErrorCode, LogsFilter, LogsRequest};
use synod_ledger::overrides::{BlockOverride, Overrides};
use synod_types::Address;
use synod_vm::fork::OSAKA;

use super::backend::Simulation;
use super::context::{Answer, Call};

/// The maximum number of topics in a contract event.
const TOPICS: usize = 4;

pub(super) async fn call(mut call: Call<'_>) -> Answer {
    let simulation = Simulation {
        call: call.arguments.required()?,
        at: call.arguments.optional()?,
        overrides: call.arguments.optional()?.map(with_time),
        explains_inner_halt: true,
        ..Simulation::default()
    };
    call.execute(move |backend| backend.call(&simulation)).await
}

pub(super) async fn estimate_gas(mut call: Call<'_>) -> Answer {
    let simulation = Simulation {
        call: call.arguments.required()?,
        at: call.arguments.optional()?,
        overrides: call.arguments.optional()?.map(with_time),
        explains_inner_halt: true,
        explains_failed_estimate: true,
        ..Simulation::default()
    };
    call.execute(move |backend| backend.estimate_gas(&simulation)).await
}

/// Returns the overrides that give a simulated call this block time, in seconds.
fn with_time(seconds: u64) -> Overrides {
    Overrides {
        block: BlockOverride { time_seconds: Some(seconds), ..BlockOverride::default() },
        ..Overrides::default()
    }
}

pub(super) async fn trace(mut call: Call<'_>) -> Answer {
    let id = call.arguments.transaction_id()?;
    call.execute(move |backend| backend.trace(id)).await
}

/// Handles `synod_authorizations`, which lists a transaction's EIP-7702 authorisations. It runs on the thread
/// pool for contract execution, because recovering hundreds of signers is as costly as running code.
pub(super) async fn authorizations(mut call: Call<'_>) -> Answer {
    let id = call.arguments.transaction_id()?;
    call.execute(move |backend| {
        let view = backend.transaction(id)?;
        if view.transaction.is_none() {
            return Err(ApiError::new(ErrorCode::NotFound, "this node does not know the transaction"));
        }
        Ok(AuthorizationView::list(&view, |account, height| {
            let code = backend.code(account, Some(BlockReference::Height(height))).ok()?.code;
            Some(OSAKA.delegate(&code).unwrap_or(Address::ZERO))
        }))
    })
    .await
}

pub(super) async fn logs(mut call: Call<'_>) -> Answer {
    let request: LogsRequest = call.arguments.required()?;
    check_filter_limits(&request.filter, call.limits().filter_values)?;
    if request.cursor.as_ref().is_some_and(|cursor| cursor.len() > 64) {
        return Err(ApiError::new(ErrorCode::Malformed, "the cursor was not issued by this node"));
    }
    call.read(move |backend| backend.logs(request)).await
}

pub(super) async fn code(mut call: Call<'_>) -> Answer {
    let address = call.arguments.address()?;
    let at = call.arguments.optional()?;
    call.look_up(move |backend| backend.code(address, at)).await
}

pub(super) async fn storage(mut call: Call<'_>) -> Answer {
    let address = call.arguments.address()?;
    let slot = call.arguments.required()?;
    let at = call.arguments.optional()?;
    call.look_up(move |backend| backend.storage(address, slot, at)).await
}

/// Rejects a log filter with too many topics, or with more than `most` addresses or values for one topic.
pub(super) fn check_filter_limits(filter: &LogsFilter, most: usize) -> Result<(), ApiError> {
    if filter.topics.len() > TOPICS {
        return Err(ApiError::new(ErrorCode::Malformed, "an event has at most 4 topics"));
    }
    let longest = filter.topics.iter().map(Vec::len).chain([filter.addresses.len()]).max().unwrap_or(0);
    if longest > most {
        return Err(too_many_values_error(format!(
            "a filter names at most {most} contracts, and as many values of a topic"
        )));
    }
    Ok(())
}

pub(super) fn too_many_values_error(sentence: String) -> ApiError {
    ApiError::new(ErrorCode::LimitExceeded, sentence)
        .hint("split it, or raise rpc.max_filter_values in node.toml")
}

/// Returns the memory that a log filter's addresses and topics occupy, in bytes.
pub(super) fn filter_bytes(filter: &LogsFilter) -> usize {
    size_of_val(&filter.addresses[..])
        + filter.topics.iter().map(|topic| size_of_val(&topic[..])).sum::<usize>()
}
