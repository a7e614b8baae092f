//! The handlers of the `synod_` methods for committees, certificates and chain rules.

use synod_types::Epoch;

use super::context::{Answer, Call, json};

pub(super) async fn validators(call: Call<'_>) -> Answer {
    call.into_context()?.backend.validators().map(|view| json(&view))
}

pub(super) async fn rules(mut call: Call<'_>) -> Answer {
    let only = call.arguments.optional_address()?;
    let at = call.arguments.optional()?;
    call.read(move |backend| backend.rules(only, at)).await
}

pub(super) async fn certificate(mut call: Call<'_>) -> Answer {
    let at = call.arguments.optional()?;
    call.read(move |backend| backend.certificate(at)).await
}

pub(super) async fn epochs(mut call: Call<'_>) -> Answer {
    let first: u64 = call.arguments.required()?;
    let end = first.saturating_add(call.arguments.next_count()?.into());
    call.read(move |backend| backend.epoch_ends(Epoch(first)..Epoch(end))).await
}

pub(super) async fn evidence(call: Call<'_>) -> Answer {
    call.read(|backend| backend.evidence()).await
}

pub(super) async fn recent(call: Call<'_>) -> Answer {
    call.read(|backend| Ok(backend.recent())).await
}

pub(super) async fn readiness(call: Call<'_>) -> Answer {
    call.into_context()?.backend.readiness().await.map(|view| json(&view))
}

pub(super) async fn read_index(call: Call<'_>) -> Answer {
    call.into_context()?.backend.read_index().await.map(|view| json(&view))
}
