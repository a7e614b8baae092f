//! The handlers of the `synod_` methods for the node's status, blocks, accounts and transactions.

use std::sync::Arc;

use alloy_primitives::hex::encode_prefixed;
use synod_api::types::{ApiError, ErrorCode, InclusionView, NonceUsesPage};
use synod_types::codec::TRANSACTION_LIMIT;
use synod_types::{Height, Transaction};

use super::backend::Backend;
use super::caller::Lane;
use super::context::{Answer, Call, json, json_within, response_too_large_error};

/// The advice for a genesis that is too large for a response.
pub(super) const COPY_GENESIS: &str = "copy genesis.json from a node's data directory";

pub(super) async fn status(call: Call<'_>) -> Answer {
    Ok(json(&call.into_context()?.backend.status()))
}

pub(super) async fn genesis(call: Call<'_>) -> Answer {
    let steps = call.into_steps()?;
    let kept = Arc::clone(&steps.context.genesis);
    let most = steps.context.limits.response_bytes as usize;
    let read = move |backend: &dyn Backend| {
        // Allow a larger file, because it may contain whitespace that the response omits.
        let may_fit = backend.genesis_bytes() <= 2 * most as u64;
        let answer =
            if may_fit { json_within(&backend.genesis(), most) } else { Err(response_too_large_error(most)) };
        answer.map_err(|refusal| refusal.hint(COPY_GENESIS))
    };
    steps.run_on(Lane::Reads, move |backend| kept.get_or_init(|| read(backend)).clone()).await
}

pub(super) async fn fees(call: Call<'_>) -> Answer {
    Ok(json(&call.into_context()?.backend.fees()))
}

pub(super) async fn peers(call: Call<'_>) -> Answer {
    Ok(json(&call.into_context()?.backend.peers()))
}

pub(super) async fn account(mut call: Call<'_>) -> Answer {
    let address = call.arguments.address()?;
    let at = call.arguments.optional()?;
    call.look_up(move |backend| backend.account(address, at)).await
}

pub(super) async fn history(mut call: Call<'_>) -> Answer {
    let address = call.arguments.address()?;
    let cursor: Option<String> = call.arguments.optional()?;
    let limit = call.arguments.next_count()?;
    let kinds = call.arguments.optional()?.unwrap_or_default();
    if cursor.as_ref().is_some_and(|cursor| cursor.len() > 256) {
        return Err(ApiError::new(ErrorCode::Malformed, "the cursor was not issued by this node"));
    }
    call.read(move |backend| backend.history(address, cursor.as_deref(), limit, kinds)).await
}

pub(super) async fn nonce_uses(mut call: Call<'_>) -> Answer {
    let sender = call.arguments.address()?;
    let nonces: Vec<u64> = call.arguments.required()?;
    let cursor: Option<String> = call.arguments.optional()?;
    if nonces.len() > NonceUsesPage::MAX_NONCES {
        let message = format!("a request may name at most {} nonces", NonceUsesPage::MAX_NONCES);
        return Err(ApiError::new(ErrorCode::LimitExceeded, message).hint("split the request"));
    }
    call.read(move |backend| backend.nonce_uses(sender, &nonces, cursor.as_deref())).await
}

pub(super) async fn transaction(mut call: Call<'_>) -> Answer {
    let id = call.arguments.transaction_id()?;
    call.look_up(move |backend| backend.transaction(id)).await
}

pub(super) async fn block(mut call: Call<'_>) -> Answer {
    let reference = call.arguments.required()?;
    let full = call.arguments.optional()?.unwrap_or(false);
    call.read(move |backend| backend.block(reference, full)).await
}

pub(super) async fn headers(mut call: Call<'_>) -> Answer {
    let from = Height(call.arguments.required()?);
    let count = call.arguments.next_count()?;
    call.read(move |backend| {
        let headers = backend.headers(from, count)?;
        Ok(headers.iter().map(encode_prefixed).collect::<Vec<_>>())
    })
    .await
}

pub(super) async fn active_blocks(mut call: Call<'_>) -> Answer {
    let count = call.arguments.next_count()?;
    let below = call.arguments.optional()?.map(Height);
    call.read(move |backend| backend.active_blocks(count, below)).await
}

pub(super) async fn proof(mut call: Call<'_>) -> Answer {
    let address = call.arguments.address()?;
    let with_epochs = call.arguments.optional()?.unwrap_or(true);
    call.read(move |backend| backend.proof(address, with_epochs)).await
}

pub(super) async fn inclusion(mut call: Call<'_>) -> Answer {
    let reference = call.arguments.required()?;
    let indexes = call.arguments.required()?;
    call.read(move |backend| {
        let block = backend.whole_block(reference)?;
        let receipts = backend.block_receipts(&block)?;
        if receipts.len() != block.transactions.len() {
            return Err(ApiError::new(ErrorCode::NotFound, "this node does not have the block's receipts"));
        }
        Ok(InclusionView::new(&block, &receipts, indexes, backend.covering_certificate(block.height())))
    })
    .await
}

pub(super) async fn pool(mut call: Call<'_>) -> Answer {
    let sender = call.arguments.optional_address()?;
    call.read(move |backend| backend.pool(sender)).await
}

pub(super) async fn submit(mut call: Call<'_>) -> Answer {
    let bytes = call.arguments.bytes()?;
    let steps = call.into_steps()?;
    if bytes.len() > TRANSACTION_LIMIT {
        let sentence = format!("a transaction is at most {TRANSACTION_LIMIT} bytes");
        return Err(ApiError::new(ErrorCode::TooLarge, sentence));
    }
    let transaction = Transaction::from_bytes(&bytes).map_err(|error| ApiError::from(&error))?;
    steps.submit(transaction, bytes.len()).await.map(|view| json(&view))
}
