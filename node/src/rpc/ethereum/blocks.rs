//! The Ethereum methods that return blocks, transactions and receipts.
//!
//! Tools request a receipt immediately after sending, and then wait seconds before polling again. Under a
//! committee, `eth_getTransactionReceipt` therefore waits up to 0.1 s if the transaction has just arrived and
//! is executable.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::{B256, U64};
use serde::Serialize;
use synod_api::types::{ApiError, BlockReference, TransactionStatusView};
use synod_ledger::SharedReceipts;
use synod_types::{Block, BlockHash, Receipt, Transaction, TransactionId};

use super::block::BlockAnswer;
use super::receipt::ReceiptAnswer;
use super::reference::Reference;
use super::submit::wait_for_receipt;
use super::transaction::{Inclusion, Style, TransactionAnswer, raw};
use super::{none_if_not_found, receipt};
use crate::rpc::backend::Backend;
use crate::rpc::caller::Lane;
use crate::rpc::context::{Answer, Call, json, json_within};

/// How long a receipt request waits for a block that is about to include the transaction.
const MOMENT: Duration = Duration::from_millis(100);
/// How long a receipt request waits until the transaction's block is durable.
const SYNC_WAIT: Duration = Duration::from_secs(5);

pub(super) async fn number(call: Call<'_>) -> Answer {
    let tip = call.into_context()?.backend.tips().borrow().head;
    Ok(json(&U64::from(tip.height.0)))
}

pub(super) async fn by_number(mut call: Call<'_>) -> Answer {
    let at = call.arguments.required()?;
    block_response(call, at).await
}

pub(super) async fn by_hash(mut call: Call<'_>) -> Answer {
    let at = hash_reference(call.arguments.required()?);
    block_response(call, at).await
}

async fn block_response(mut call: Call<'_>, at: Reference) -> Answer {
    let full = call.arguments.optional()?.unwrap_or(false);
    respond_with_block(call, at, move |block, hash, style| BlockAnswer::new(block, hash, full, style)).await
}

pub(super) async fn transaction_count_by_number(mut call: Call<'_>) -> Answer {
    let at = call.arguments.required()?;
    respond_with_block(call, at, |block, _, _| U64::from(block.transactions.len())).await
}

pub(super) async fn transaction_count_by_hash(mut call: Call<'_>) -> Answer {
    let at = hash_reference(call.arguments.required()?);
    respond_with_block(call, at, |block, _, _| U64::from(block.transactions.len())).await
}

/// Returns the uncle count of a block, which is always zero.
pub(super) async fn uncle_count(mut call: Call<'_>) -> Answer {
    let at: Reference = call.arguments.required()?;
    call.read(move |backend| {
        Ok(none_if_not_found(backend.block_head(at.resolve_pending_as_latest(backend)))?.map(|_| U64::ZERO))
    })
    .await
}

pub(super) async fn transaction_at(mut call: Call<'_>) -> Answer {
    let at = call.arguments.required()?;
    let index: U64 = call.arguments.required()?;
    respond_with_block(call, at, move |block, hash, style| {
        TransactionAnswer::in_block(block, hash, index.saturating_to(), style)
    })
    .await
}

pub(super) async fn raw_transaction_at(mut call: Call<'_>) -> Answer {
    let at = call.arguments.required()?;
    let index: U64 = call.arguments.required()?;
    respond_with_block(call, at, move |block, _, _| {
        block.transactions.get(index.saturating_to::<usize>()).map(raw)
    })
    .await
}

fn hash_reference(hash: B256) -> Reference {
    Reference::Block(BlockReference::Hash(BlockHash(hash)))
}

/// Looks up the block `at`, and responds with the value that the callback `describe` derives from it, or with
/// `null` if the block does not exist. The pending block is built on demand, and is passed to `describe` without
/// a hash.
async fn respond_with_block<T: Serialize>(
    call: Call<'_>,
    at: Reference,
    describe: impl FnOnce(&Block, Option<BlockHash>, Style) -> T + Send + 'static,
) -> Answer {
    let style = Style::of(call.backend());
    let Some(at) = at.resolve_unless_pending(call.backend()) else {
        return call.execute(move |backend| Ok(describe(&backend.pending_block()?.0, None, style))).await;
    };
    call.read(move |backend| {
        Ok(none_if_not_found(backend.whole_block(at))?
            .map(|block| describe(&block, Some(block.hash()), style)))
    })
    .await
}

pub(super) async fn transaction(mut call: Call<'_>) -> Answer {
    let id: TransactionId = call.arguments.required()?;
    call.look_up(move |backend| find_transaction(backend, id)).await
}

pub(super) async fn raw_transaction(mut call: Call<'_>) -> Answer {
    let id: TransactionId = call.arguments.required()?;
    call.look_up(move |backend| Ok(decode_transaction(&backend.transaction(id)?)?.as_ref().map(raw))).await
}

/// Looks up a transaction in the chain or in the mempool.
pub(super) fn find_transaction(
    backend: &dyn Backend,
    id: TransactionId,
) -> Result<Option<TransactionAnswer>, ApiError> {
    let found = backend.transaction(id)?;
    Ok(decode_transaction(&found)?.map(|transaction| {
        TransactionAnswer::new(&transaction, id, inclusion_of(&found), Style::of(backend))
    }))
}

fn decode_transaction(found: &TransactionStatusView) -> Result<Option<Transaction>, ApiError> {
    let transaction = found.transaction.as_ref().map(|view| Transaction::from_bytes(&view.raw));
    transaction.transpose().map_err(|_| ApiError::internal())
}

fn inclusion_of(found: &TransactionStatusView) -> Option<Inclusion> {
    let price = found.receipt.as_ref()?.effective_fee;
    Some(Inclusion {
        block: Some(found.block_hash?),
        height: found.height?,
        seconds: found.block_time?.seconds(),
        index: found.index?,
        price,
    })
}

/// Handles `eth_getTransactionReceipt`. It waits briefly if the transaction is about to be included, because
/// tools poll once right after sending and then only seconds later.
pub(super) async fn receipt(mut call: Call<'_>) -> Answer {
    let id: TransactionId = call.arguments.required()?;
    let steps = call.into_steps()?;
    let most = steps.max_response_bytes();
    let look = move |backend: &dyn Backend| {
        if backend.is_imminent(id) {
            return Ok(ControlFlow::Continue(MOMENT));
        }
        let receipt = receipt_of(backend, id)?;
        // Tools take a receipt as the end of a payment, so a power failure must not take it back.
        if receipt.as_ref().is_some_and(|receipt| receipt.height() > backend.tips().borrow().head.height) {
            return Ok(ControlFlow::Continue(SYNC_WAIT));
        }
        json_within(&receipt, most).map(ControlFlow::Break)
    };
    match steps.run_on(Lane::Reads, look).await? {
        ControlFlow::Break(answer) => Ok(answer),
        ControlFlow::Continue(wait) => {
            let receipt = wait_for_receipt(&steps, id, wait).await;
            steps.run_on(Lane::Reads, move |_| json_within(&receipt, most)).await
        }
    }
}

/// Returns a transaction's receipt, or `None` if the transaction is not in a block.
pub(super) fn receipt_of(
    backend: &dyn Backend,
    id: TransactionId,
) -> Result<Option<ReceiptAnswer>, ApiError> {
    let Some(Inclusion { height, index, .. }) = inclusion_of(&backend.transaction(id)?) else {
        return Ok(None);
    };
    let Some((block, receipts)) = block_with_receipts(backend, BlockReference::Height(height))? else {
        return Ok(None);
    };
    // After a reorganisation, another transaction may be there.
    let is_there = receipts.get(index as usize).is_some_and(|receipt| receipt.transaction == id);
    Ok(is_there.then(|| receipt::of_transaction(&block, &receipts, index, Style::of(backend))).flatten())
}

pub(super) async fn receipts(mut call: Call<'_>) -> Answer {
    let at: Reference = call.arguments.required()?;
    let style = Style::of(call.backend());
    let Some(at) = at.resolve_unless_pending(call.backend()) else {
        let of_next =
            move |(block, receipts): (Block, Vec<Receipt>)| receipt::of_block(&block, None, &receipts, style);
        return call.execute(move |backend| backend.pending_block().map(of_next)).await;
    };
    call.read(move |backend| {
        let executed = block_with_receipts(backend, at)?;
        Ok(executed.map(|(block, receipts)| receipt::of_block(&block, Some(block.hash()), &receipts, style)))
    })
    .await
}

/// Returns a block of the best chain together with its receipts.
pub(super) fn block_with_receipts(
    backend: &dyn Backend,
    at: BlockReference,
) -> Result<Option<(Arc<Block>, SharedReceipts)>, ApiError> {
    let Some(block) = none_if_not_found(backend.whole_block(at))? else { return Ok(None) };
    let receipts = none_if_not_found(backend.block_receipts(&block))?;
    Ok(receipts.map(|receipts| (block, receipts)))
}
