//! Implements `eth_getLogs`. The block range is unlimited; only the results and the search time are limited.
//!
//! A range that this node does not have in full is rejected. An indexer would mistake a partial response for
//! a complete one, and never query those blocks again.
//!
//! Indexers split a range when an error says "query returned more than 10000 results", and repeat the request
//! after any other error. Every limit that a smaller range would avoid is therefore reported in those words. A
//! single block cannot be split, so only the maximum response size limits its logs.
//!
//! The ledger's index has a Bloom filter for each block with logs, so blocks without matches are cheap to
//! skip.

use std::time::{Duration, Instant};

use synod_api::types::{ApiError, BlockReference, ErrorCode, LogsRequest};
use synod_ledger::logs::{LogFilter, each_matching};
use synod_types::{BlockHash, Height};

use super::receipt::LogAnswer;
use super::reference::Reference;
use super::request::{Filter, Search, reversed_range_error};
use super::with_prefix;
use crate::rpc::backend::{Backend, pruned_block_error};
use crate::rpc::caller::Lane;
use crate::rpc::context::{Answer, Call, json_within, response_too_large_error};

/// The maximum number of logs in a response that covers several blocks. `MOST_BYTES` roughly limits their total
/// size before hex encoding doubles it.
pub(super) const MOST: usize = 10_000;
pub(super) const MOST_BYTES: usize = 6 * 1024 * 1024;
/// The time limit of one log query.
pub(super) const TIME: Duration = Duration::from_secs(10);
/// The part of the maximum response size that is left for the JSON-RPC object around a result. Without it, the
/// server would reject a result that barely fits, in words that no indexer recognises.
pub(super) const ENVELOPE_BYTES: usize = 256;
/// geth's error text for a block range that ends above the chain tip.
pub(super) const BEYOND: &str = "block range extends beyond current head block";
const FEWER_BLOCKS: &str = "ask for fewer blocks";

pub(super) async fn logs(mut call: Call<'_>) -> Answer {
    let filter: Filter = call.arguments.required()?;
    let search = filter.into_search(call.limits().filter_values)?;
    respond(call, search).await
}

/// Responds with all logs that match a filter.
pub(super) async fn respond(call: Call<'_>, search: Search) -> Answer {
    let steps = call.into_steps()?;
    let max_bytes = steps.max_response_bytes();
    steps.run_on(Lane::Reads, move |backend| find(backend, &search, max_bytes)?.into_json()).await
}

fn find(backend: &dyn Backend, search: &Search, max_bytes: usize) -> Result<Matches, ApiError> {
    if search.to == Reference::Pending {
        return find_up_to_pending(backend, search, max_bytes);
    }
    let (from, to) = resolve_range(backend, search.from, search.to)?;
    let mut matches = Matches::new(from == to, max_bytes);
    search_range(backend, search, from, to, &mut matches)?;
    Ok(matches)
}

/// Searches a range that ends with the pending block, whose logs have a zero block hash.
fn find_up_to_pending(backend: &dyn Backend, search: &Search, max_bytes: usize) -> Result<Matches, ApiError> {
    let (next, receipts) = backend.pending_block()?;
    let tip = Reference::Block(BlockReference::Height(Height(next.height().0.saturating_sub(1))));
    let is_alone =
        [Reference::Pending, Reference::Block(BlockReference::Height(next.height()))].contains(&search.from);
    let mut matches = Matches::new(is_alone, max_bytes);
    if !is_alone {
        let from = if search.from == Reference::default() { tip } else { search.from };
        let (from, to) = resolve_range(backend, from, tip)?;
        search_range(backend, search, from, to, &mut matches)?;
    }
    let filter =
        LogFilter { addresses: search.events.addresses.clone(), topics: search.events.topics.clone() };
    for log in each_matching(&filter, next.height(), BlockHash::default(), next.time(), &receipts) {
        matches.push(LogAnswer::from(&log))?;
    }
    Ok(matches)
}

fn search_range(
    backend: &dyn Backend,
    search: &Search,
    from: Height,
    to: Height,
    matches: &mut Matches,
) -> Result<(), ApiError> {
    let mut request = LogsRequest {
        filter: search.events.clone(),
        from_height: Some(from),
        to_height: Some(to),
        cursor: None,
        limit: Some(MOST as u32),
    };
    let begun = Instant::now();
    loop {
        let page = backend.logs(request.clone())?;
        // Each page is checked, since a reorganisation can make the chain shorter.
        if to > page.height {
            return Err(beyond_head_error(BEYOND, to, page.height));
        }
        for log in page.logs.into_iter().map(LogAnswer::from) {
            // The range is read by height, and another block may be there by now.
            if search.block_hash().is_none_or(|hash| log.is_in_block(hash.0)) {
                matches.push(log)?;
            }
        }
        request.cursor = page.next_cursor;
        if request.cursor.is_none() {
            return Ok(());
        }
        if from < to && begun.elapsed() > TIME {
            return Err(split_range_error("query timeout exceeded"));
        }
    }
}

/// The logs that a search has found so far.
struct Matches {
    logs: Vec<LogAnswer>,
    memory_bytes: usize,
    is_single_block: bool,
    max_response_bytes: usize,
}

impl Matches {
    fn new(is_single_block: bool, max_response_bytes: usize) -> Self {
        Self { logs: Vec::new(), memory_bytes: 0, is_single_block, max_response_bytes }
    }

    fn push(&mut self, log: LogAnswer) -> Result<(), ApiError> {
        self.memory_bytes += log.memory_bytes();
        self.logs.push(log);
        // A log's JSON is larger than the log, so this check rejects nothing that would fit.
        if self.memory_bytes > self.max_response_bytes {
            return Err(self.too_large_error());
        }
        if self.is_single_block {
            return Ok(());
        }
        if self.logs.len() > MOST {
            return Err(ApiError::new(ErrorCode::LimitExceeded, too_many_results()).hint(FEWER_BLOCKS));
        }
        if self.memory_bytes > MOST_BYTES {
            return Err(split_range_error(&format!("the events exceed {} MiB", MOST_BYTES >> 20)));
        }
        Ok(())
    }

    fn into_json(self) -> Answer {
        let most = self.max_response_bytes.saturating_sub(ENVELOPE_BYTES);
        json_within(&self.logs, most).map_err(|_| self.too_large_error())
    }

    fn too_large_error(&self) -> ApiError {
        let refusal = response_too_large_error(self.max_response_bytes);
        if self.is_single_block { refusal } else { with_split_range_wording(refusal) }
    }
}

/// Returns the error for a block that this node does not have yet.
pub(super) fn beyond_head_error(words: &str, asked: Height, head: Height) -> ApiError {
    ApiError::new(ErrorCode::Malformed, format!("{words}: requested {asked}, head {head}"))
        .hint("try again when this node has the block; eth_blockNumber returns its current height")
}

/// Returns the error for a limit that a smaller block range would avoid.
pub(super) fn split_range_error(reason: &str) -> ApiError {
    with_split_range_wording(ApiError::new(ErrorCode::LimitExceeded, reason).hint(FEWER_BLOCKS))
}

/// Prefixes an error with the words that make an indexer split its block range.
pub(super) fn with_split_range_wording(refusal: ApiError) -> ApiError {
    with_prefix(&format!("{} or reached another limit", too_many_results()), refusal)
}

fn too_many_results() -> String {
    format!("query returned more than {MOST} results")
}

/// Fails if a range begins below the lowest block that this node has. `earliest` asks for the whole chain, so
/// without this check a search would silently omit the missing blocks.
pub(super) fn require_unpruned(backend: &dyn Backend, from: Reference) -> Result<(), ApiError> {
    let first = match from {
        Reference::Earliest => Height(0),
        Reference::Block(BlockReference::Height(height)) => height,
        Reference::Block(_) | Reference::Pending => return Ok(()),
    };
    let lowest = backend.heights().0;
    if first < lowest { Err(pruned_block_error(lowest)) } else { Ok(()) }
}

/// Returns the first and last height of a block range, or an error if the range is reversed or if it begins
/// below the blocks that this node has.
pub(super) fn resolve_range(
    backend: &dyn Backend,
    from: Reference,
    to: Reference,
) -> Result<(Height, Height), ApiError> {
    require_unpruned(backend, from)?;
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

fn height_of(backend: &dyn Backend, reference: BlockReference) -> Result<Height, ApiError> {
    match reference {
        BlockReference::Height(height) => Ok(height),
        BlockReference::Genesis => Ok(Height(0)),
        BlockReference::Latest => Ok(backend.heights().1),
        BlockReference::Settled => Ok(backend.tips().borrow().settled.height),
        BlockReference::Safe | BlockReference::Hash(_) => {
            let block = backend.block_head(reference)?;
            // A block that left the chain has no events.
            backend.block_receipts(&block).map(|_| block.height())
        }
    }
}
