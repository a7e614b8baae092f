//! Turns the node's own errors into refusals for the RPC: a stable code, one sentence, and what to do next.
//! None of them names a path (RPC-6). Errors of the pool and of the types are handled in [`crate::rpc`].

use std::fmt::Display;

use synod_ledger::NoState;
use synod_types::{BlockHash, Height};

use crate::driver::intake::Refused;
use crate::rpc::types::{BlockReference, ErrorCode, Refusal};

/// A fault of this node. The log has the details.
pub(super) fn internal(error: impl Display) -> Refusal {
    tracing::error!(%error, "an RPC request failed");
    Refusal::new(ErrorCode::Internal, "the node cannot read the data for this answer")
        .hint("see the node's log")
}

/// No such block.
pub(super) fn no_block(reference: &BlockReference) -> Refusal {
    Refusal::new(ErrorCode::NotFound, format!("there is no block {reference}"))
        .hint("`synod chain status` shows the height of the tip")
}

/// The block is below the lowest one that this node keeps.
pub(super) fn pruned(kept: Height) -> Refusal {
    Refusal::new(ErrorCode::Pruned, format!("pruned: this node keeps blocks from height {kept} on"))
        .hint("ask a node that has the whole chain")
        .details(serde_json::json!({ "first_height": kept }))
}

/// The state at a block that left the chain is not kept.
pub(super) fn not_on_best_chain(hash: BlockHash) -> Refusal {
    Refusal::new(
        ErrorCode::NotFound,
        format!("block {hash} is not on the best chain, so its state is not kept"),
    )
    .hint("ask for a height, or for `latest`")
}

/// The state at a height is not kept.
pub(super) fn no_state(error: NoState) -> Refusal {
    let code = match error {
        NoState::Pruned { .. } | NoState::Code(_) => ErrorCode::Pruned,
        NoState::Future { .. } => ErrorCode::NotFound,
        NoState::Unreadable { .. } => return internal(error),
    };
    Refusal::new(code, error.to_string()).hint("ask for `latest`, or for a height that is kept")
}

/// A submission was refused.
pub(super) fn submission(refused: &Refused) -> Refusal {
    match refused {
        Refused::Invalid(error) => error.into(),
        Refused::Pool { rejection, .. } => (&**rejection).into(),
        Refused::Busy(busy) => (*busy).into(),
        Refused::Overloaded => Refusal::new(ErrorCode::Busy, refused.to_string())
            .hint("send more slowly, and submit it again in a few seconds"),
        Refused::Stopping => Refusal::new(ErrorCode::NotReady, refused.to_string())
            .hint("submit the transaction to another node"),
    }
}
