//! The Otterscan methods that find a contract's creator, which the Ape framework uses.

use alloy_primitives::Address;
use serde::Serialize;
use synod_api::types::{ApiError, BlockReference, ErrorCode};
use synod_types::{Height, TransactionId};
use synod_vm::Status;
use synod_vm::tracer::{CallEnd, CallStart, Tracer};

use super::with_geth_state_wording;
use crate::rpc::backend::Backend;
use crate::rpc::context::{Answer, Call, json};

#[derive(Serialize)]
struct Creation {
    hash: TransactionId,
    /// The account or factory contract that created the contract.
    creator: Address,
}

/// Handles `ots_getApiLevel` of the Otterscan explorer's API, and returns level 0.
///
/// The Ape framework accepts any level. Otterscan itself needs methods that this node lacks, and the low
/// level makes it report that immediately.
pub(super) async fn api_level(call: Call<'_>) -> Answer {
    call.into_context().map(|_| json(&0))
}

pub(super) async fn creator(mut call: Call<'_>) -> Answer {
    let contract = call.arguments.required()?;
    call.execute(move |backend| find_creation(backend, contract).map_err(with_geth_state_wording)).await
}

/// Finds the transaction that created a contract. Code cannot be removed after its creating transaction
/// (EIP-6780), so a binary search finds the block.
fn find_creation(backend: &dyn Backend, contract: Address) -> Result<Option<Creation>, ApiError> {
    let at = |height| BlockReference::Height(Height(height));
    let has_code = |height| match backend.code(contract, Some(at(height))) {
        // Treat pruned state as having no code. If the search ends at a pruned height, it fails below.
        Err(refusal) if refusal.code == ErrorCode::Pruned => Ok(false),
        code => code.map(|code| code.code_hash.is_some()),
    };
    let mut without = 0;
    let mut with = backend.heights().1.0;
    if !has_code(with)? || has_code(without)? {
        return Ok(None);
    }
    while with - without > 1 {
        let middle = without.midpoint(with);
        if has_code(middle)? { with = middle } else { without = middle }
    }
    backend.code(contract, Some(at(without)))?;
    let tracer = || CreatorTracer { contract, found: None, before_calls: Vec::new() };
    let mut found = None;
    let block = backend.whole_block(at(with))?;
    backend.execute_block_with_tracer(&block, &tracer, &mut |hash, _, tracer: CreatorTracer| {
        found = tracer.found.map(|creator| Creation { hash, creator }).or(found.take());
        true
    })?;
    Ok(found)
}

/// A tracer that finds the creator of a contract, ignoring creations that are reverted.
pub(crate) struct CreatorTracer {
    contract: Address,
    found: Option<Address>,
    /// For each call on the call stack, the creator that had been found when the call started. That value is
    /// restored if the call reverts.
    before_calls: Vec<Option<Address>>,
}

impl Tracer for CreatorTracer {
    const STEPS: bool = false;

    fn enter(&mut self, start: &CallStart<'_>) {
        self.before_calls.push(self.found);
        if start.kind.is_creation() && start.address == self.contract {
            self.found = Some(start.caller);
        }
    }

    fn leave(&mut self, end: &CallEnd<'_>) {
        if let Some(before) = self.before_calls.pop()
            && end.status != Status::Success
        {
            self.found = before;
        }
    }
}
