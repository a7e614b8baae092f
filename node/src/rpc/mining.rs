//! The handlers of `synod_template` and `synod_solve`, for external miners.

use std::time::Duration;

use synod_api::types::{ApiError, ErrorCode};

use super::context::{Answer, Call, json};

/// The time after which a long poll fails if the backend has not responded. The backend normally responds
/// within 30 seconds.
const LONG_POLL_TIMEOUT: Duration = Duration::from_secs(35);

pub(super) async fn template(mut call: Call<'_>) -> Answer {
    let reward_to = call.arguments.address()?;
    let wait_for_change_of: Option<String> = call.arguments.optional()?;
    let client = call.client();
    let context = call.into_context()?;
    check_template_id(wait_for_change_of.as_deref().unwrap_or_default())?;
    let _place = match wait_for_change_of {
        Some(_) => Some(
            context.long_polls.take_one(client).ok_or_else(|| too_many_miners(context.long_polls.limit()))?,
        ),
        None => None,
    };
    let asking = context.backend.template(reward_to, wait_for_change_of);
    let answer = tokio::select! {
        answer = tokio::time::timeout(LONG_POLL_TIMEOUT, asking) => answer,
        () = context.stop.clone().shutdown() => return Err(stopping_error()),
    };
    answer.unwrap_or_else(|_| Err(ApiError::internal())).map(|view| json(&view))
}

pub(super) async fn solve(mut call: Call<'_>) -> Answer {
    let template_id: String = call.arguments.required()?;
    let extra_nonce = call.arguments.exact_number()?;
    let time = call.arguments.required()?;
    let nonce = call.arguments.required()?;
    let context = call.into_context()?;
    check_template_id(&template_id)?;
    context.backend.solve(template_id, extra_nonce, time, nonce).await.map(|view| json(&view))
}

fn check_template_id(id: &str) -> Result<(), ApiError> {
    if id.len() > 128 {
        return Err(ApiError::new(ErrorCode::Malformed, "no template has such an id"));
    }
    Ok(())
}

fn too_many_miners(limit: usize) -> ApiError {
    let message = format!(
        "too many miners are waiting for templates: at most {limit} may, and a remote caller gets at most half"
    );
    ApiError::new(ErrorCode::Busy, message)
        .hint("request work without wait_for_change_of, or use another node")
}

fn stopping_error() -> ApiError {
    ApiError::new(ErrorCode::Unavailable, "the node is stopping").hint("ask another node, or this one later")
}
