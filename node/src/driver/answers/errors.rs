//! Converts the node's errors into RPC errors, each with a stable code, a one-sentence message and a hint. No
//! error reveals a file path (RPC-6). Errors from the mempool and the core types are handled in
//! [`crate::rpc`].

use std::fmt::Display;

use synod_api::types::{ApiError, BlockReference, ErrorCode};
use synod_ledger::NoState;
use synod_types::BlockHash;

use crate::driver::intake::SubmitError;

/// Logs an internal failure, and returns a generic RPC error that omits the details.
pub(super) fn internal(error: impl Display) -> ApiError {
    tracing::error!(%error, "an RPC request failed");
    ApiError::new(ErrorCode::Internal, "the node cannot read the data for this request")
        .hint("see the node's log")
}

/// Returns the RPC error for an unknown block.
pub(super) fn no_block(reference: &BlockReference) -> ApiError {
    ApiError::new(ErrorCode::NotFound, format!("there is no block {reference}"))
        .hint("`synod chain status` shows the height of the tip")
}

/// Returns the RPC error for a state query at a block that is no longer on the best chain.
pub(super) fn not_on_best_chain(hash: BlockHash) -> ApiError {
    ApiError::new(
        ErrorCode::NotFound,
        format!("block {hash} is not on the best chain, so its state is not kept"),
    )
    .hint("query by height, or use `latest`")
}

/// Returns the RPC error for a height whose state is not available.
pub(super) fn no_state(error: NoState) -> ApiError {
    let code = match error {
        NoState::Pruned { .. } | NoState::Code(_) => ErrorCode::Pruned,
        NoState::Future { .. } => ErrorCode::NotFound,
        NoState::Unreadable { .. } => return internal(error),
    };
    ApiError::new(code, error.to_string()).hint("query `latest`, or a height whose state this node keeps")
}

/// Returns the RPC error for a rejected transaction submission.
pub(super) fn submission_error(refused: &SubmitError) -> ApiError {
    match refused {
        SubmitError::Invalid(error) => error.into(),
        SubmitError::Pool { rejection, .. } => (&**rejection).into(),
        SubmitError::Busy(busy) => (*busy).into(),
        SubmitError::Overloaded => ApiError::new(ErrorCode::Busy, refused.to_string())
            .hint("send more slowly, and submit the transaction again in a few seconds"),
        SubmitError::Stopping => ApiError::new(ErrorCode::NotReady, refused.to_string())
            .hint("submit the transaction to another node"),
    }
}
