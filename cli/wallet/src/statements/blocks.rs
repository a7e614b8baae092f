//! Looks up block timestamps, and maps a statement's time period to a range of block heights.

use std::collections::BTreeMap;

use synod_api::types::{BlockReference, HistoryItem};
use synod_client::failure::Outcome;
use synod_types::{Height, UnixMillis};

use crate::session::Session;
use crate::text::date;

/// The number of blocks in the median-time-past rule. A mined block's timestamp may precede its parent's, but
/// not the median of this many ancestors.
const MEDIAN_SPAN: u64 = 11;

/// A node's range of available blocks, with a cache of their timestamps.
pub(super) struct Blocks<'a> {
    session: &'a Session,
    /// The height of the last block that the node has pruned, or 0 if it has the whole chain.
    pub(super) base: u64,
    pub(super) tip: u64,
    times: BTreeMap<u64, UnixMillis>,
}

impl<'a> Blocks<'a> {
    pub(super) fn new(session: &'a Session, base: Height, tip: Height) -> Self {
        Self { session, base: base.0, tip: tip.0, times: BTreeMap::new() }
    }

    /// Caches the timestamp of the block that contains a history entry.
    pub(super) fn cache_timestamp(&mut self, item: &HistoryItem) {
        self.times.insert(item.height.0, item.time);
    }

    pub(super) fn time(&mut self, height: u64) -> Outcome<UnixMillis> {
        if let Some(time) = self.times.get(&height) {
            return Ok(*time);
        }
        let block = self.session.node.block(BlockReference::Height(Height(height)), false)?;
        Ok(*self.times.entry(height).or_insert(block.time))
    }

    /// Returns the first height above `base` whose timestamp is at least `millis`, or `tip + 1` if there is
    /// none. Once such a block exists, later blocks cannot change the result, whatever their timestamps.
    pub(super) fn first_height_since(&mut self, millis: i64) -> Outcome<u64> {
        let mut low = self.base.saturating_add(1);
        let mut first = self.tip.saturating_add(1);
        match millis {
            i64::MIN => return Ok(low),
            i64::MAX => return Ok(first),
            _ => {}
        }
        while low < first {
            let middle = low.midpoint(first);
            if self.is_at_or_after(middle, millis)? { first = middle } else { low = middle + 1 }
        }
        // Mined timestamps are not monotonic, so the binary search may have missed an earlier match nearby.
        let span = if self.session.network_has_committee() { 0 } else { MEDIAN_SPAN };
        let mut height = first - 1;
        while height > self.base && first - height <= span {
            if self.is_at_or_after(height, millis)? {
                first = height;
            }
            height -= 1;
        }
        Ok(first)
    }

    /// Extends a search by timestamp to `self.base`, the node's last pruned block. Returns `self.base` if it
    /// directly precedes `first` and its timestamp is also at least `millis`; otherwise returns `first`.
    ///
    /// This step is separate from `first_height_since`, because a pruned node reports that block's timestamp only on
    /// the last history page.
    pub(super) fn extend_to_pruned_base(&mut self, first: u64, millis: i64) -> Outcome<u64> {
        let is_earlier =
            first - 1 == self.base && (millis == i64::MIN || self.is_at_or_after(self.base, millis)?);
        Ok(if is_earlier { self.base } else { first })
    }

    fn is_at_or_after(&mut self, height: u64, millis: i64) -> Outcome<bool> {
        Ok(date::to_signed_millis(self.time(height)?) >= millis)
    }
}
