//! The RPC methods for the operations of [`crate::test_network::controls`].

use std::time::Duration;

use synod_api::types::{ApiError, BlockReference, ErrorCode};
use synod_types::{Bytes, Transaction};

use super::backend::Backend;
use super::caller::Lane;
use super::context::{Answer, Call, json};
use crate::test_network::controls::{ChainState, DecidedBlock, GivenBlocks, Head, Operation};

/// How long `synod_test_propose` waits for the chain to grow.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn set_clock(mut call: Call<'_>) -> Answer {
    let secret = call.arguments.required()?;
    let ahead_ms = call.arguments.required()?;
    call.into_context()?.backend.test_operation(secret, Operation::SetClock { ahead_ms })?;
    Ok(json(&true))
}

pub(super) async fn check(mut call: Call<'_>) -> Answer {
    let secret = call.arguments.required()?;
    let address = call.arguments.address()?;
    let encoded: Option<Bytes> = call.arguments.optional()?;
    call.look_up(move |backend| {
        let transaction = encoded.map(|bytes| Transaction::from_bytes(&bytes).map(Box::new)).transpose();
        let transaction = transaction.map_err(|error| ApiError::from(&error))?;
        backend.test_operation(secret, Operation::Check(transaction))?;
        let head = Head::from(&backend.block_head(BlockReference::Latest)?);
        let nonce = backend.account(address, Some(BlockReference::Height(head.height)))?.nonce;
        Ok(ChainState { head, fees: backend.fees(), nonce })
    })
    .await
}

pub(super) async fn propose(mut call: Call<'_>) -> Answer {
    let secret = call.arguments.required()?;
    let blocks: GivenBlocks = call.arguments.required()?;
    let steps = call.into_steps()?;
    let is_standby = blocks.standby;
    let last_height = blocks.last_height();
    let propose = move |backend: &dyn Backend| backend.test_operation(secret, Operation::Propose(blocks));
    steps.run_on(Lane::Executions, propose).await?;
    if is_standby {
        return Ok(json(&()));
    }

    let mut tips = steps.context.backend.tips();
    while tips.borrow_and_update().settled.height < last_height {
        let has_grown = tokio::select! {
            changed = tokio::time::timeout(PROGRESS_TIMEOUT, tips.changed()) => matches!(changed, Ok(Ok(()))),
            () = steps.context.stop.clone().shutdown() => false,
        };
        if !has_grown {
            let message = "the committee has not decided the block yet; `synod doctor` shows why";
            return Err(ApiError::new(ErrorCode::NotReady, message));
        }
    }

    let describe = move |backend: &dyn Backend| {
        let block = backend.block_head(BlockReference::Height(last_height))?;
        let receipts = backend.block_receipts(&block)?;
        let outcomes = receipts.iter().map(|receipt| (receipt.transaction.0, receipt.succeeded)).collect();
        Ok(json(&DecidedBlock { head: Head::from(&block), outcomes }))
    };
    steps.run_on(Lane::LookUps, describe).await
}
