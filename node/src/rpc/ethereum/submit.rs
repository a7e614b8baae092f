//! Implements `eth_sendRawTransaction` and `eth_sendRawTransactionSync`, and the errors for unsupported
//! Ethereum methods.

use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::{Bytes, U64};
use synod_api::types::{ApiError, ErrorCode, SubmitOutcome};
use synod_types::codec::TRANSACTION_LIMIT;
use synod_types::ethereum::{EthereumError, EthereumTransaction};
use synod_types::transaction::TransactionError;
use synod_types::{Transaction, TransactionId};

use super::blocks::receipt_of;
use super::receipt::ReceiptAnswer;
use super::{with_geth_wording, with_prefix};
use crate::rpc::backend::Backend;
use crate::rpc::caller::Lane;
use crate::rpc::context::{Answer, Call, Steps, json, json_within};
use crate::rpc::submissions::Preparation;

/// The default timeout of `eth_sendRawTransactionSync`. Callers may request up to `LONGEST_WAIT`.
pub(super) const USUAL_WAIT: Duration = Duration::from_secs(20);
pub(super) const LONGEST_WAIT: Duration = Duration::from_mins(1);

pub(super) async fn raw_transaction(mut call: Call<'_>) -> Answer {
    let raw = call.arguments.bytes()?;
    let steps = call.into_steps()?;
    Ok(json(&submit_raw(&steps, raw).await?))
}

/// Handles `eth_sendRawTransactionSync` (EIP-7966), which submits a transaction and waits for its receipt.
pub(super) async fn raw_transaction_sync(mut call: Call<'_>) -> Answer {
    let raw = call.arguments.bytes()?;
    let millis = call.arguments.optional::<U64>()?.filter(|millis| !millis.is_zero());
    let wait = millis.map_or(USUAL_WAIT, |millis| Duration::from_millis(millis.to())).min(LONGEST_WAIT);
    let steps = call.into_steps()?;
    let id = submit_raw(&steps, raw).await?;
    let receipt = wait_for_receipt(&steps, id, wait).await.ok_or_else(|| {
        let sentence = format!(
            "the transaction was added to the mempool but was not included in a block within {} ms",
            wait.as_millis()
        );
        ApiError::new(ErrorCode::NotIncluded, sentence).details(id.to_string().into())
    })?;
    // The transaction has been executed, so bypass the bounded thread pools, which could reject this response
    // as busy.
    let available_bytes = steps.response_capacity_fn();
    let written = tokio::task::spawn_blocking(move || json_within(&receipt, available_bytes())).await;
    written.map_err(|_| ApiError::internal())?.map_err(|too_long| {
        too_long.hint(format!(
            "the transaction {id} is in a block; request its receipt with eth_getTransactionReceipt"
        ))
    })
}

async fn submit_raw(steps: &Steps<'_>, raw: Vec<u8>) -> Result<TransactionId, ApiError> {
    check_size(&raw)?;
    submit(steps, raw.len(), move || decode_raw_transaction(raw.into())).await
}

/// Decodes the parameter of `eth_sendRawTransaction`, and recovers its sender.
///
/// # Errors
/// Fails if the transaction is too large or malformed.
pub fn decode_raw_transaction(raw: Bytes) -> Result<EthereumTransaction, ApiError> {
    check_size(&raw)?;
    EthereumTransaction::from_raw(raw).map_err(decoding_error)
}

fn check_size(raw: &[u8]) -> Result<(), ApiError> {
    if raw.len() > TRANSACTION_LIMIT {
        let sentence = format!("a transaction is at most {TRANSACTION_LIMIT} bytes");
        return Err(with_geth_wording(ApiError::new(ErrorCode::TooLarge, sentence)));
    }
    Ok(())
}

/// Runs `build` on the recovery pool, and submits its transaction of about `bytes` bytes to the mempool. Fails
/// with "nonce too low" if the transaction is already in a block.
pub(super) async fn submit(
    steps: &Steps<'_>,
    bytes: usize,
    build: impl FnOnce() -> Result<EthereumTransaction, ApiError> + Send + 'static,
) -> Result<TransactionId, ApiError> {
    let backend = Arc::clone(&steps.context.backend);
    let prepare: Preparation = Box::new(move || {
        let signed = build()?;
        check_fields(&*backend, &signed)?;
        Ok(Box::pin(async move {
            backend.submit(Transaction::Ethereum(signed)).await.map_err(as_submission_error)
        }))
    });
    let submitted = steps.prepare_and_submit(bytes, prepare).await?;
    // A tool that reuses a nonce signs the same bytes again. Returning the hash would suggest that it has
    // paid a second time.
    if submitted.outcome == SubmitOutcome::Included {
        let refusal = ApiError::new(ErrorCode::NonceTooLow, "a block holds this transaction already")
            .hint("to pay once more, sign with the account's next nonce");
        return Err(as_submission_error(refusal));
    }
    Ok(submitted.id)
}

/// Rejects the invalid fields for which Ethereum tools expect a specific error message.
fn check_fields(backend: &dyn Backend, signed: &EthereumTransaction) -> Result<(), ApiError> {
    let request = signed.request();
    if !request.authorizations.is_empty() && !backend.chain().takes_authorizations {
        return Err(decoding_error(EthereumError::SetCode));
    }
    let tip = request.max_tip;
    let fee = request.max_fee;
    if tip > fee {
        let refusal = ApiError::from(&TransactionError::TipAboveFee { tip, fee });
        return Err(with_prefix("max priority fee per gas higher than max fee per gas", refusal));
    }
    Ok(())
}

/// Waits until the transaction is in a block, and returns its receipt, or `None` on timeout or shutdown.
///
/// The receipt is returned only once its block is durable. A failed lookup is retried at the next block.
pub(super) async fn wait_for_receipt(
    steps: &Steps<'_>,
    id: TransactionId,
    wait: Duration,
) -> Option<ReceiptAnswer> {
    let mut tips = steps.context.backend.tips();
    let found = async {
        loop {
            let tip = tips.borrow_and_update().head.height;
            let receipt =
                steps.run_on(Lane::Reads, move |backend| receipt_of(backend, id)).await.ok().flatten();
            if let Some(receipt) = receipt.filter(|receipt| receipt.height() <= tip) {
                return Some(receipt);
            }
            tips.changed().await.ok()?;
        }
    };
    tokio::select! {
        found = tokio::time::timeout(wait, found) => found.ok().flatten(),
        () = steps.context.stop.clone().shutdown() => None,
    }
}

/// Returns the error for an Ethereum transaction that is malformed or has an unsupported type.
pub(super) fn decoding_error(error: EthereumError) -> ApiError {
    let is_of_other_type =
        matches!(error, EthereumError::Blobs | EthereumError::SetCode | EthereumError::UnknownType(_));
    let refusal = ApiError::from(&TransactionError::from(error));
    if is_of_other_type { with_prefix("transaction type not supported", refusal) } else { refusal }
}

/// Rejects `eth_blobBaseFee`, because the chain does not support blob transactions.
pub(super) async fn reject_blob_base_fee(_: Call<'_>) -> Answer {
    Err(ApiError::new(ErrorCode::Unavailable, "this chain keeps no blobs (EIP-4844), so they have no price"))
}

/// Rejects `eth_getProof`, because the state is not stored in a Merkle-Patricia trie.
pub(super) async fn reject_get_proof(_: Call<'_>) -> Answer {
    let sentence = "this ledger's state tree has another form than Ethereum's, so there is no eth_getProof";
    Err(ApiError::new(ErrorCode::Unavailable, sentence).hint("synod_proof proves a balance"))
}

/// Prefixes the mempool's rejection with geth's wording. Unlike the VM, the mempool has its own words for nonces.
pub fn as_submission_error(refusal: ApiError) -> ApiError {
    match refusal.code {
        ErrorCode::NonceTooLow => with_prefix("nonce too low", refusal),
        ErrorCode::NonceTooHigh => with_prefix("nonce too high", refusal),
        _ => with_geth_wording(refusal),
    }
}
