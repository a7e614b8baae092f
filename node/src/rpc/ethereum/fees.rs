//! The Ethereum methods for gas prices: `eth_gasPrice`, `eth_maxPriorityFeePerGas` and `eth_feeHistory`.

use alloy_primitives::{U64, U128};
use serde::Serialize;
use synod_api::types::{ApiError, BlockReference, ErrorCode};
use synod_ledger::SharedReceipts;
use synod_types::{Block, Commitment, Height, Receipt};

use super::logs::beyond_head_error;
use super::none_if_not_found;
use super::reference::Reference;
use crate::rpc::backend::Backend;
use crate::rpc::context::{Answer, Call, json, json_within};

/// The maximum number of blocks in an `eth_feeHistory` response. The limit is low because an old block is read
/// in full.
pub(super) const MOST_BLOCKS: u64 = 128;
/// The maximum number of reward percentiles in an `eth_feeHistory` request.
pub(super) const MOST_PERCENTILES: usize = 100;
/// The limits on a fee history that is computed without a reader thread. They keep the response small, and the async
/// executor free for other calls.
const MOST_PERCENTILES_IN_MEMORY: usize = 8;
const MOST_RECEIPTS_IN_MEMORY: usize = 16_384;

/// Handles `eth_gasPrice`, which returns the next block's base fee plus the suggested tip.
pub(super) async fn gas_price(call: Call<'_>) -> Answer {
    let fees = call.into_context()?.backend.fees();
    Ok(json(&U128::from(fees.next_base_fee.saturating_add(fees.suggested_tip))))
}

pub(super) async fn tip(call: Call<'_>) -> Answer {
    Ok(json(&U128::from(call.into_context()?.backend.fees().suggested_tip)))
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct History {
    oldest_block: U64,
    /// The base fee of each block in the range, followed by that of the next block.
    base_fee_per_gas: Vec<U128>,
    gas_used_ratio: Vec<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reward: Option<Vec<Vec<U128>>>,
}

impl History {
    fn new(oldest: u64, percentiles: Option<&[f64]>) -> Self {
        Self { oldest_block: U64::from(oldest), reward: percentiles.map(|_| Vec::new()), ..Self::default() }
    }

    fn push_block(&mut self, block: &Commitment, receipts: &[Receipt], percentiles: Option<&[f64]>) {
        if let (Some(reward), Some(percentiles)) = (&mut self.reward, percentiles) {
            reward.push(tips_at_percentiles(block, receipts, percentiles));
        }
        self.base_fee_per_gas.push(U128::from(block.base_fee));
        self.gas_used_ratio.push(block.gas_used.0 as f64 / block.gas_limit.0.max(1) as f64);
    }
}

pub(super) async fn history(mut call: Call<'_>) -> Answer {
    let count: U64 = call.arguments.required()?;
    let newest: Reference = call.arguments.required()?;
    let percentiles: Option<Vec<f64>> = call.arguments.optional()?;
    let is_sorted = |list: &Vec<f64>| {
        list.is_sorted() && list.iter().all(|percentile| (0.0..=100.0).contains(percentile))
    };
    if percentiles.as_ref().is_some_and(|list| list.len() > MOST_PERCENTILES || !is_sorted(list)) {
        let sentence = "percentiles must be at most 100 numbers from 0 to 100, in ascending order";
        return Err(ApiError::new(ErrorCode::Malformed, sentence));
    }
    let newest = newest.resolve_unless_pending(call.backend());
    // Wallets request the newest blocks before each payment. A thread hand-off would cost more than that response.
    if let Some(history) = fee_history_from_memory(call.backend(), count.to(), newest, percentiles.as_deref())
    {
        let max_response_bytes = call.into_steps()?.max_response_bytes();
        return json_within(&history, max_response_bytes);
    }
    call.read(move |backend| read_fee_history(backend, count.to(), newest, percentiles.as_deref())).await
}

/// Returns the result of [`read_fee_history`] without blocking, or `None` if that needs the disk or much work.
fn fee_history_from_memory(
    backend: &dyn Backend,
    count: u64,
    newest: Option<BlockReference>,
    percentiles: Option<&[f64]>,
) -> Option<History> {
    let (lowest, head) = backend.heights();
    let newest = match newest? {
        BlockReference::Latest => head,
        BlockReference::Height(height) if (lowest..=head).contains(&height) => height,
        _ => return None,
    };
    if count == 0 || percentiles.is_some_and(|list| list.len() > MOST_PERCENTILES_IN_MEMORY) {
        return None;
    }
    let oldest = oldest_height(newest, count, lowest);
    let mut blocks = backend.blocks_in_memory(oldest..=head.0.min(newest.0.saturating_add(1)))?;
    let above = blocks.pop_if(|block| block.height() > newest);
    if blocks.iter().map(|block| block.receipts.len()).sum::<usize>() > MOST_RECEIPTS_IN_MEMORY {
        return None;
    }
    let mut history = History::new(oldest, percentiles);
    for block in &blocks {
        history.push_block(&block.commitment, &block.receipts, percentiles);
    }
    let next = above.map_or_else(|| backend.fees().next_base_fee, |block| block.commitment.base_fee);
    history.base_fee_per_gas.push(U128::from(next));
    Some(history)
}

fn read_fee_history(
    backend: &dyn Backend,
    count: u64,
    newest: Option<BlockReference>,
    percentiles: Option<&[f64]>,
) -> Result<History, ApiError> {
    let (lowest, head) = backend.heights();
    if let Some(BlockReference::Height(newest)) = newest
        && newest > head
    {
        return Err(beyond_head_error("request beyond head block", newest, head));
    }
    if count == 0 {
        return Ok(History::default());
    }
    let (newest, mut next) = match newest {
        Some(newest) => (backend.block_head(newest)?.height(), None),
        None => backend.pending_block().map(|next| (next.0.height(), Some(next)))?,
    };
    let oldest = oldest_height(newest, count, lowest);
    let mut history = History::new(oldest, percentiles);
    for height in oldest..=newest.0 {
        let at = BlockReference::Height(Height(height));
        let found = match next.take_if(|_| height == newest.0) {
            None if percentiles.is_some() => head_with_receipts(backend, at)?,
            None => Some((backend.block_head(at)?, Vec::new().into())),
            Some((block, receipts)) => Some((block, receipts.into())),
        };
        let Some((block, receipts)) = found else { break };
        history.push_block(&block.commitment, &receipts, percentiles);
    }
    let above = BlockReference::Height(Height(newest.0.saturating_add(1)));
    let next = backend.block_head(above).map(|block| block.commitment.base_fee);
    history.base_fee_per_gas.push(U128::from(next.unwrap_or_else(|_| backend.fees().next_base_fee)));
    Ok(history)
}

fn oldest_height(newest: Height, count: u64, lowest: Height) -> u64 {
    newest.0.saturating_add(1).saturating_sub(count.min(MOST_BLOCKS)).max(lowest.0)
}

fn head_with_receipts(
    backend: &dyn Backend,
    at: BlockReference,
) -> Result<Option<(Block, SharedReceipts)>, ApiError> {
    let Some(block) = none_if_not_found(backend.block_head(at))? else { return Ok(None) };
    let receipts = none_if_not_found(backend.block_receipts(&block))?;
    Ok(receipts.map(|receipts| (block, receipts)))
}

/// Returns the tip paid at each percentile of a block's transactions, weighted by gas used.
fn tips_at_percentiles(block: &Commitment, receipts: &[Receipt], percentiles: &[f64]) -> Vec<U128> {
    let base_fee = block.base_fee;
    // Most transactions pay the same price as their neighbours, so merging those leaves little to sort.
    let tip_and_gas = |equal: &[Receipt]| {
        let gas = equal.iter().map(|receipt| receipt.gas_used.0).sum();
        (equal[0].effective_fee.saturating_sub(base_fee), gas)
    };
    let mut paid: Vec<(u128, u64)> =
        receipts.chunk_by(|left, right| left.effective_fee == right.effective_fee).map(tip_and_gas).collect();
    paid.sort_unstable();
    let all = block.gas_used.0 as f64;
    let highest = paid.last().map_or(0, |(tip, _)| *tip);
    let mut below = 0_u64;
    let mut rest = paid.iter().peekable();
    let at = |percentile: &f64| {
        let wanted = all * percentile / 100.0;
        while let Some((_, gas)) = rest.peek()
            && ((below + gas) as f64) < wanted
        {
            below += gas;
            rest.next();
        }
        U128::from(rest.peek().map_or(highest, |(tip, _)| *tip))
    };
    percentiles.iter().map(at).collect()
}
