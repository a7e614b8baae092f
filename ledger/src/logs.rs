//! Searches a range of blocks for contract events (logs) by address and topics.
//!
//! Each block's commitment contains a bloom filter of its events, and receipts are read only for blocks whose
//! filter matches. Results are paginated. A page ends after [`PAGE_BLOCKS`] blocks, after [`PAGE_READS`]
//! blocks were read from disk, or at the requested number of events, and it says where the next page begins
//! (RPC-3). The index also lists the blocks in which each contract emitted events, so a page for a few
//! contracts may span the whole chain.

use std::sync::Arc;

use alloy_primitives::{Bloom, keccak256};
use synod_types::{Address, B256, Block, BlockHash, Height, Log, Receipt, TransactionId, UnixMillis};

use crate::block_cache::SharedReceipts;
use crate::block_log::BlockHistory;
use crate::reader::Reader;
use crate::store::StoreError;

/// The maximum number of blocks that are examined for one page of events.
pub const PAGE_BLOCKS: u64 = 1_000;
/// The maximum number of blocks that are read from disk for one page of events. The bloom filter of a busy
/// block matches everything, so without this limit even an empty page could require reading [`PAGE_BLOCKS`]
/// full blocks.
pub const PAGE_READS: usize = 100;
/// The maximum number of contracts in a filter for which the per-contract index is used. With more contracts,
/// scanning the bloom filters is faster.
const FEW_CONTRACTS: usize = 32;
/// The bloom filters of two blocks are read in one scan if their heights differ by at most this much. Skipping so
/// few filters is cheaper than another search of the table.
const SCANNED_GAP: u64 = 16;
/// The maximum number of events in one page of results.
pub const PAGE_LOGS: usize = 10_000;
/// The maximum size of the event data in one page of results, in bytes. The page's last event may exceed the
/// limit.
pub const PAGE_BYTES: usize = 4 * 1024 * 1024;

/// A filter that selects contract events by address and topics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogFilter {
    /// The contracts whose events match. An empty list matches any contract.
    pub addresses: Vec<Address>,
    /// The accepted values for each topic position. An empty list matches any value.
    pub topics: Vec<Vec<B256>>,
}

impl LogFilter {
    /// Returns true if a block with this bloom filter may contain a matching event.
    pub fn may_match(&self, bloom: &Bloom) -> bool {
        !bloom.is_zero() && BloomQuery::of(self).may_match(bloom)
    }

    /// Returns true if the event matches the filter.
    pub fn matches(&self, log: &Log) -> bool {
        self.matcher()(log)
    }

    /// Returns a predicate that efficiently tests many events against the filter. A filter may contain
    /// thousands of values, so they are sorted once for binary search.
    pub fn matcher(&self) -> impl Fn(&Log) -> bool + use<> {
        let Self { mut addresses, mut topics } = self.clone();
        addresses.sort_unstable();
        topics.iter_mut().for_each(|values| values.sort_unstable());
        move |log| {
            let fits = |(wanted, topic): (&Vec<B256>, &B256)| {
                wanted.is_empty() || wanted.binary_search(topic).is_ok()
            };
            (addresses.is_empty() || addresses.binary_search(&log.address).is_ok())
                && topics.len() <= log.topics.len()
                && topics.iter().zip(&log.topics).all(fits)
        }
    }
}

/// The three bloom filter bits of each address and topic in an event filter. A filter may contain thousands
/// of values, so they are hashed once per query instead of once per block.
struct BloomQuery(Vec<Vec<[u16; 3]>>);

impl BloomQuery {
    fn of(filter: &LogFilter) -> Self {
        let bits = |value: &[u8]| {
            let hash = keccak256(value);
            [0, 2, 4].map(|at| u16::from_be_bytes([hash[at], hash[at + 1]]) % 2048)
        };
        let addresses = filter.addresses.iter().map(|address| bits(address.as_slice())).collect();
        let topics =
            filter.topics.iter().map(|topic| topic.iter().map(|value| bits(value.as_slice())).collect());
        Self(topics.chain([addresses]).collect())
    }

    fn may_match(&self, bloom: &Bloom) -> bool {
        let is_set = |bit: &u16| bloom[255 - usize::from(bit / 8)] & (1 << (bit % 8)) != 0;
        let has_any = |values: &Vec<[u16; 3]>| values.iter().any(|bits| bits.iter().all(is_set));
        !bloom.is_zero() && self.0.iter().all(|values| values.is_empty() || has_any(values))
    }
}

/// The position of an event in the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPlace {
    /// The block's height.
    pub height: Height,
    /// The zero-based index of the event among all events of its block.
    pub index: u32,
}

/// An event that matched a filter, with its block and transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundLog {
    /// The event's position in the chain.
    pub place: LogPlace,
    /// The hash of the block that contains the event.
    pub block_hash: BlockHash,
    /// The block's timestamp.
    pub time: UnixMillis,
    /// The id of the transaction that emitted the event.
    pub transaction: TransactionId,
    /// The index of the emitting transaction in its block.
    pub transaction_index: u32,
    /// The event's contract address, topics and data.
    pub log: Log,
}

/// A page of events, oldest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogsPage {
    /// The matching events, oldest first.
    pub logs: Vec<FoundLog>,
    /// The position at which the next page begins, or `None` if the whole range has been searched.
    pub next: Option<LogPlace>,
}

/// An error from searching for events.
#[derive(Debug, thiserror::Error)]
pub enum LogsError {
    /// Reading the on-disk index failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Reading the block log failed.
    #[error("the block log failed: {0}")]
    History(String),
    /// The requested range starts below the oldest retained block, whose height is given.
    #[error("blocks below height {0} are pruned: this node keeps blocks from there on")]
    Pruned(Height),
    /// The index does not cover the given height yet, because it is being rebuilt after a reorganisation.
    #[error("the receipts at height {0} are not indexed yet: try again in a few seconds")]
    NotIndexed(Height),
}

/// Returns the events of one block that match `filter`, with their positions.
pub fn matching(
    filter: &LogFilter,
    height: Height,
    block: (BlockHash, UnixMillis),
    receipts: &[Receipt],
) -> Vec<FoundLog> {
    let (hash, time) = block;
    each_matching(filter, height, hash, time, receipts).collect()
}

/// Iterates lazily over the events of one block that match `filter`.
pub fn each_matching<'a>(
    filter: &LogFilter,
    height: Height,
    block_hash: BlockHash,
    time: UnixMillis,
    receipts: &'a [Receipt],
) -> impl Iterator<Item = FoundLog> + use<'a> {
    let matches = filter.matcher();
    let all = (0..)
        .zip(receipts)
        .flat_map(|(index, receipt)| receipt.logs.iter().map(move |log| (index, receipt, log)));
    let found = (0..).zip(all).filter(move |(_, (_, _, log))| matches(log));
    found.map(move |(index, (transaction_index, receipt, log))| FoundLog {
        place: LogPlace { height, index },
        block_hash,
        time,
        transaction: receipt.transaction,
        transaction_index,
        log: log.clone(),
    })
}

impl<H: BlockHistory> Reader<H> {
    /// Returns one page of up to `limit` events that match `filter`, searching from position `from` to height
    /// `to` (capped at the head).
    pub fn logs(
        &self,
        filter: &LogFilter,
        from: LogPlace,
        to: Height,
        limit: usize,
    ) -> Result<LogsPage, LogsError> {
        let base = self.base();
        if base > Height(0) && from.height <= base {
            return Err(LogsError::Pruned(Height(base.0.saturating_add(1))));
        }
        // Capture the in-memory blocks first. Everything below them is already in the index, so the two
        // sources leave no gap.
        let mut recent = self.recent_blocks();
        // The head comes from the same capture. A block that is appended meanwhile would be in neither source.
        let head = recent.first().expect("the head is always in memory").height();
        recent.retain(|block| block.has_receipts());
        recent.reverse();
        let to = to.min(head);
        let below = recent.first().map_or(Height(head.0 + 1), |lowest| lowest.height());
        let query = BloomQuery::of(filter);
        let (indexed, last) = self.indexed_candidates(filter, &query, from.height, to, below)?;
        let kept = recent.iter().filter(|block| (from.height..=last).contains(&block.height()));
        let kept = kept.filter(|block| query.may_match(&block.commitment.logs_bloom));
        let mut page = Page { from, limit: limit.clamp(1, PAGE_LOGS), logs: Vec::new(), bytes: 0 };
        for (reads, height) in indexed.into_iter().enumerate() {
            if reads == PAGE_READS {
                return Ok(LogsPage { logs: page.logs, next: Some(LogPlace { height, index: 0 }) });
            }
            let (block, receipts) = self.indexed_receipts(height)?;
            if let Some(next) =
                page.add_logs(each_matching(filter, height, block.hash(), block.time(), &receipts))
            {
                return Ok(LogsPage { logs: page.logs, next: Some(next) });
            }
        }
        for block in kept {
            let found = each_matching(filter, block.height(), block.hash, block.time(), &block.receipts);
            if let Some(next) = page.add_logs(found) {
                return Ok(LogsPage { logs: page.logs, next: Some(next) });
            }
        }
        let next = (last < to).then(|| LogPlace { height: Height(last.0 + 1), index: 0 });
        Ok(LogsPage { logs: page.logs, next })
    }

    /// Searches the on-disk index for blocks in `from..=to` that may have events matching `filter`. Blocks
    /// from height `below` onwards are skipped, because the caller searches them in memory.
    ///
    /// Returns the candidates' heights, and the height at which this page of search results ends.
    fn indexed_candidates(
        &self,
        filter: &LogFilter,
        query: &BloomQuery,
        from: Height,
        to: Height,
        below: Height,
    ) -> Result<(Vec<Height>, Height), LogsError> {
        let by_contract = (1..=FEW_CONTRACTS).contains(&filter.addresses.len());
        let last = if by_contract { to } else { Height(from.0.saturating_add(PAGE_BLOCKS - 1)).min(to) };
        let Some(top) = below.0.checked_sub(1).map(|top| Height(top).min(last)).filter(|top| from <= *top)
        else {
            return Ok((Vec::new(), last));
        };
        let index = self.index().filter(|index| index.height() >= top).ok_or(LogsError::NotIndexed(top))?;
        let may_match = |bloom: &Bloom| query.may_match(bloom);
        if !by_contract {
            return Ok((index.blocks_with_bloom(from, top, may_match)?, last));
        }
        let mut heights = Vec::new();
        for contract in &filter.addresses {
            heights.extend(index.blocks_with_events(contract, from, top, PAGE_BLOCKS as usize)?);
        }
        heights.sort_unstable();
        heights.dedup();
        let last = heights.get(PAGE_BLOCKS as usize - 1).copied().unwrap_or(last);
        heights.truncate(PAGE_BLOCKS as usize);
        // Each of these blocks has an event of a wanted contract, so only a topic can rule it out.
        if filter.topics.iter().all(Vec::is_empty) {
            return Ok((heights, last));
        }
        let mut found = Vec::new();
        for nearby in heights.chunk_by(|lower, higher| higher.0 - lower.0 <= SCANNED_GAP) {
            if found.len() > PAGE_READS {
                break;
            }
            let matching = index.blocks_with_bloom(nearby[0], nearby[nearby.len() - 1], may_match)?;
            found.extend(matching.into_iter().filter(|height| nearby.binary_search(height).is_ok()));
        }
        Ok((found, last))
    }

    fn indexed_receipts(&self, height: Height) -> Result<(Arc<Block>, SharedReceipts), LogsError> {
        let block = self.cached_block_at(height).map_err(|error| LogsError::History(error.to_string()))?;
        let block = block.ok_or(LogsError::NotIndexed(height))?;
        // A scan reads each block once, so caching its receipts would only cost their hash and evict others.
        let receipts = self.receipts(height)?.ok_or(LogsError::NotIndexed(height))?;
        Ok((block, receipts.into()))
    }
}

/// Collects matching events until the page's count or size limit is reached.
struct Page {
    from: LogPlace,
    limit: usize,
    logs: Vec<FoundLog>,
    bytes: usize,
}

impl Page {
    /// Adds a block's matching events to the page. If the page fills up, returns the position of the first
    /// event that did not fit.
    fn add_logs(&mut self, found: impl Iterator<Item = FoundLog>) -> Option<LogPlace> {
        for log in found.filter(|log| log.place >= self.from) {
            if self.logs.len() == self.limit || self.bytes > PAGE_BYTES {
                return Some(log.place);
            }
            self.bytes += log.log.data.len();
            self.logs.push(log);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use synod_types::receipt::logs_bloom;
    use synod_types::{Bytes, Gas};

    use super::*;

    fn log(address: u8, topics: &[u8]) -> Log {
        let topics = topics.iter().map(|topic| B256::repeat_byte(*topic)).collect();
        Log { address: Address::repeat_byte(address), topics, data: Bytes::new() }
    }

    fn filter(addresses: &[u8], topics: &[&[u8]]) -> LogFilter {
        LogFilter {
            addresses: addresses.iter().map(|byte| Address::repeat_byte(*byte)).collect(),
            topics: topics
                .iter()
                .map(|any| any.iter().map(|byte| B256::repeat_byte(*byte)).collect())
                .collect(),
        }
    }

    /// Checks that a filter matches by contract and by each topic, and rejects events that have too few
    /// topics.
    #[test]
    fn a_log_filter_matches_by_contract_and_by_each_topic() {
        let seen = log(1, &[2, 3]);
        let passing = [
            filter(&[], &[]),
            filter(&[9, 1], &[]),
            filter(&[], &[&[2]]),
            filter(&[1], &[&[], &[4, 3]]),
            filter(&[], &[&[], &[]]),
        ];
        let failing = [
            filter(&[9], &[]),
            filter(&[], &[&[3]]),
            filter(&[1], &[&[2], &[2]]),
            filter(&[], &[&[2], &[3], &[]]),
        ];
        let receipt = Receipt {
            transaction: TransactionId::default(),
            succeeded: true,
            gas_used: Gas(0),
            effective_fee: 0,
            created: None,
            output: Bytes::new(),
            logs: vec![seen.clone()],
        };
        let bloom = logs_bloom(std::slice::from_ref(&receipt));
        for log_filter in passing {
            assert!(log_filter.matches(&seen) && log_filter.may_match(&bloom), "{log_filter:?}");
        }
        for log_filter in failing {
            assert!(!log_filter.matches(&seen), "{log_filter:?}");
        }
        assert!(!filter(&[9], &[]).may_match(&bloom));
        assert!(!filter(&[], &[]).may_match(&Bloom::ZERO));
    }
}
