//! Implements `eth_getLogs`. The block range is unlimited; only the results and the search time are limited.
//!
//! A range that this node does not have in full is rejected. An indexer would mistake a partial response for
//! a complete one, and never query those blocks again.
//!
//! The ledger's index has a Bloom filter for each block with logs, so blocks without matches are cheap to
//! skip.

use std::time::{Duration, Instant};

use synod_ledger::logs::{LogFilter, each_matching};
use synod_types::{BlockHash, Height};

use super::receipt::LogAnswer;
use super::reference::Reference;
use super::request::{Filter, Search, reversed_range_error};
use crate::rpc::backend::{Backend, pruned_block_error};
use crate::rpc::context::{Answer, Call};
use crate::rpc::types::{BlockReference, ErrorCode, LogsRequest, Refusal};

/// The maximum number of logs in one `eth_getLogs` response. `MOST_BYTES` roughly limits their total size
/// before hex encoding doubles it.
pub(super) const MOST: usize = 10_000;
pub(super) const MOST_BYTES: usize = 6 * 1024 * 1024;
/// The time limit of one log query.
pub(super) const TIME: Duration = Duration::from_secs(10);
/// geth's error text for a block range that ends above the chain tip.
pub(super) const BEYOND: &str = "block range extends beyond current head block";

pub(super) async fn logs<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let filter: Filter = call.arguments.required()?;
    let search = filter.into_search(call.limits().filter_values)?;
    call.read(move |backend| find(backend, &search)).await
}

/// Returns all logs that match a filter. Logs of the pending block have a zero block hash.
pub(super) fn find<B: Backend>(backend: &B, search: &Search) -> Result<Vec<LogAnswer>, Refusal> {
    if search.to != Reference::Pending {
        return search_range(backend, search);
    }
    let (next, receipts) = backend.pending_block()?;
    let tip = Reference::Block(BlockReference::Height(Height(next.height().0.saturating_sub(1))));
    let is_alone =
        [Reference::Pending, Reference::Block(BlockReference::Height(next.height()))].contains(&search.from);
    let from = if search.from == Reference::default() { tip } else { search.from };
    let mut found = if is_alone {
        Vec::new()
    } else {
        search_range(backend, &Search { from, to: tip, ..search.clone() })?
    };
    let filter =
        LogFilter { addresses: search.events.addresses.clone(), topics: search.events.topics.clone() };
    let expected = each_matching(&filter, next.height(), BlockHash::default(), next.time(), &receipts);
    found.extend(expected.take(MOST + 1).map(|log| LogAnswer::from(&log)));
    check_size(found.len(), found.iter().map(LogAnswer::memory_bytes).sum()).map(|()| found)
}

fn search_range<B: Backend>(backend: &B, search: &Search) -> Result<Vec<LogAnswer>, Refusal> {
    let (from, to) = resolve_range(backend, search.from, search.to)?;
    let mut request = LogsRequest {
        filter: search.events.clone(),
        from_height: Some(from),
        to_height: Some(to),
        cursor: None,
        limit: Some(MOST as u32),
    };
    let begun = Instant::now();
    let mut found = Vec::new();
    let mut bytes = 0;
    loop {
        let page = backend.logs(request.clone())?;
        // Each page is checked, since a reorganisation can make the chain shorter.
        if to > page.height {
            return Err(beyond_head_error(BEYOND, to, page.height));
        }
        let logs: Vec<LogAnswer> = page.logs.into_iter().map(LogAnswer::from).collect();
        bytes += logs.iter().map(LogAnswer::memory_bytes).sum::<usize>();
        found.extend(logs);
        check_size(found.len(), bytes)?;
        request.cursor = page.next_cursor;
        if request.cursor.is_none() {
            break;
        }
        if begun.elapsed() > TIME {
            return Err(too_many_results_error("query timeout exceeded"));
        }
    }
    // The range was read by height, and another block may be there by now.
    if let Some(hash) = search.block_hash() {
        found.retain(|log| log.is_in_block(hash.0));
    }
    Ok(found)
}

/// Returns the error for a block that this node does not have yet.
pub(super) fn beyond_head_error(words: &str, asked: Height, head: Height) -> Refusal {
    Refusal::new(ErrorCode::Malformed, format!("{words}: requested {asked}, head {head}"))
        .hint("try again when this node has the block; eth_blockNumber returns its current height")
}

fn check_size(events: usize, bytes: usize) -> Result<(), Refusal> {
    if events > MOST || bytes > MOST_BYTES {
        return Err(too_many_results_error(&format!("query returned more than {MOST} results")));
    }
    Ok(())
}

/// Returns the error that tells an indexer to narrow its block range.
pub(super) fn too_many_results_error(words: &str) -> Refusal {
    Refusal::new(ErrorCode::LimitExceeded, words).hint("ask for fewer blocks")
}

/// Returns the first and last height of a block range, or an error if the range is reversed or if it begins at
/// `earliest` on a node that lacks early blocks.
pub(super) fn resolve_range<B: Backend>(
    backend: &B,
    from: Reference,
    to: Reference,
) -> Result<(Height, Height), Refusal> {
    // A search from `earliest` asks for the whole chain. Without this check, it would silently omit the blocks below
    // the lowest one that this node has.
    let lowest = backend.heights().0;
    if from == Reference::Earliest && lowest > Height(0) {
        return Err(pruned_block_error(lowest));
    }
    // Resolve `from` before `to`, so that a block that arrives in between cannot invert the range.
    let from = height_of(backend, from.resolve_pending_as_latest(backend))?;
    let to = height_of(backend, to.resolve_pending_as_latest(backend))?;
    let head = backend.heights().1;
    if from > to {
        return Err(if from > head {
            beyond_head_error(BEYOND, from, head)
        } else {
            reversed_range_error(from, to)
        });
    }
    Ok((from, to))
}

fn height_of<B: Backend>(backend: &B, reference: BlockReference) -> Result<Height, Refusal> {
    match reference {
        BlockReference::Height(height) => Ok(height),
        BlockReference::Genesis => Ok(Height(0)),
        BlockReference::Latest => Ok(backend.heights().1),
        BlockReference::Settled => Ok(backend.tips().borrow().settled.height),
        BlockReference::Safe | BlockReference::Hash(_) => {
            let block = backend.whole_block(reference)?;
            // A block that left the chain has no events.
            backend.block_receipts(&block).map(|_| block.height())
        }
    }
}
