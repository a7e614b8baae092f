//! Blocks, the transactions in them, and their receipts.

use alloy_primitives::{B256, U64};
use synod_types::{Block, BlockHash, Receipt, Transaction, TransactionId};

use super::block::BlockAnswer;
use super::reference::Reference;
use super::transaction::{Place, TransactionAnswer};
use super::{if_found, receipt};
use crate::rpc::backend::Backend;
use crate::rpc::context::{Answer, Call, json};
use crate::rpc::types::{BlockReference, Refusal, TransactionStatusView};

pub(super) async fn number<B: Backend>(call: Call<'_, B>) -> Answer {
    let tip = call.context()?.backend.tips().borrow().head;
    Ok(json(&U64::from(tip.height.0)))
}

pub(super) async fn by_number<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let at: Reference = call.arguments.required()?;
    let full = call.arguments.optional()?.unwrap_or(false);
    call.read(move |backend| match at.made(backend) {
        Some(at) => whole(backend, at, full),
        None => next(backend).map(Some),
    })
    .await
}

pub(super) async fn by_hash<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let hash: B256 = call.arguments.required()?;
    let full = call.arguments.optional()?.unwrap_or(false);
    call.read(move |backend| whole(backend, BlockReference::Hash(BlockHash(hash)), full)).await
}

fn whole<B: Backend>(backend: &B, at: BlockReference, full: bool) -> Result<Option<BlockAnswer>, Refusal> {
    let block = if_found(backend.whole_block(at))?;
    Ok(block.map(|block| BlockAnswer::new(&block, full, backend.chain())))
}

fn next<B: Backend>(backend: &B) -> Result<BlockAnswer, Refusal> {
    let head = backend.whole_block(BlockReference::Latest)?;
    Ok(BlockAnswer::next(&head, backend.fees().next_base_fee, backend.status().clock))
}

pub(super) async fn transactions_by_number<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let at: Reference = call.arguments.required()?;
    call.read(move |backend| at.made(backend).map_or(Ok(Some(U64::ZERO)), |at| count(backend, at))).await
}

pub(super) async fn transactions_by_hash<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let hash: B256 = call.arguments.required()?;
    call.read(move |backend| count(backend, BlockReference::Hash(BlockHash(hash)))).await
}

fn count<B: Backend>(backend: &B, at: BlockReference) -> Result<Option<U64>, Refusal> {
    let block = if_found(backend.whole_block(at))?;
    Ok(block.map(|block| U64::from(block.transactions.len())))
}

/// No block has uncles.
pub(super) async fn uncles<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let at: Reference = call.arguments.required()?;
    call.read(move |backend| Ok(if_found(backend.whole_block(at.state(backend)))?.map(|_| U64::ZERO))).await
}

pub(super) async fn transaction_at<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let at: Reference = call.arguments.required()?;
    let index: U64 = call.arguments.required()?;
    call.read(move |backend| {
        let Some(at) = at.made(backend) else { return Ok(None) };
        let Some(block) = if_found(backend.whole_block(at))? else { return Ok(None) };
        let index = u32::try_from(index.to::<u64>()).unwrap_or(u32::MAX);
        Ok(TransactionAnswer::in_block(&block, index, backend.chain()))
    })
    .await
}

pub(super) async fn transaction<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let id: TransactionId = call.arguments.required()?;
    call.look_up(move |backend| known_transaction(backend, id)).await
}

/// A transaction of a block or of the pool.
pub(super) fn known_transaction<B: Backend>(
    backend: &B,
    id: TransactionId,
) -> Result<Option<TransactionAnswer>, Refusal> {
    let found = backend.transaction(id)?;
    let Some(view) = &found.transaction else { return Ok(None) };
    let transaction = Transaction::from_bytes(&view.raw).map_err(|_| Refusal::internal())?;
    Ok(Some(TransactionAnswer::new(&transaction, id, place_of(&found), backend.chain().id)))
}

fn place_of(found: &TransactionStatusView) -> Option<Place> {
    let price = found.receipt.as_ref()?.effective_fee;
    Some(Place {
        block: found.block_hash?,
        height: found.height?,
        seconds: found.block_time?.seconds(),
        index: found.index?,
        price,
    })
}

pub(super) async fn receipt<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let id: TransactionId = call.arguments.required()?;
    call.read(move |backend| {
        let found = backend.transaction(id)?;
        let Some(Place { height, index, .. }) = place_of(&found) else { return Ok(None) };
        let Some((block, receipts)) = executed(backend, BlockReference::Height(height))? else {
            return Ok(None);
        };
        // After a reorganisation, another transaction may be there.
        let is_there = receipts.get(index as usize).is_some_and(|receipt| receipt.transaction == id);
        Ok(is_there.then(|| receipt::of_transaction(&block, &receipts, index)).flatten())
    })
    .await
}

pub(super) async fn receipts<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let at: Reference = call.arguments.required()?;
    call.read(move |backend| {
        let Some(at) = at.made(backend) else { return Ok(None) };
        let executed = executed(backend, at)?;
        Ok(executed.map(|(block, receipts)| receipt::of_block(&block, &receipts)))
    })
    .await
}

/// A block of the best chain and its receipts.
pub(super) fn executed<B: Backend>(
    backend: &B,
    at: BlockReference,
) -> Result<Option<(Block, Vec<Receipt>)>, Refusal> {
    let Some(block) = if_found(backend.whole_block(at))? else { return Ok(None) };
    let receipts = if_found(backend.block_receipts(&block))?;
    Ok(receipts.map(|receipts| (block, receipts)))
}
