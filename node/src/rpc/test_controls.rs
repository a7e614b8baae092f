//! The RPC methods for the operations of [`crate::test_controls`].

use std::time::Duration;

use synod_api::types::{ErrorCode, Refusal};

use super::backend::Backend;
use super::caller::Lane;
use super::context::{Answer, Call, json};
use crate::test_controls::{GivenBlocks, Operation};

/// How long `synod_test_propose` waits for the chain to grow.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn set_clock<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let secret = call.arguments.required()?;
    let ahead_ms = call.arguments.required()?;
    call.into_context()?.backend.test_operation(secret, Operation::SetClock { ahead_ms })?;
    Ok(json(&true))
}

pub(super) async fn propose<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let secret = call.arguments.required()?;
    let blocks: GivenBlocks = call.arguments.required()?;
    let steps = call.into_steps()?;
    let is_standby = blocks.standby;
    let last_height = blocks.last_height();
    let propose = move |backend: &B| backend.test_operation(secret, Operation::Propose(blocks));
    steps.run_on(Lane::Executions, propose).await?;

    let mut tips = steps.context.backend.tips();
    while !is_standby && tips.borrow_and_update().settled.height < last_height {
        let has_grown = tokio::select! {
            changed = tokio::time::timeout(PROGRESS_TIMEOUT, tips.changed()) => matches!(changed, Ok(Ok(()))),
            () = steps.context.stop.clone().shutdown() => false,
        };
        if !has_grown {
            let message = "the committee has not decided the block yet; `synod doctor` shows why";
            return Err(Refusal::new(ErrorCode::NotReady, message));
        }
    }
    Ok(json(&true))
}
