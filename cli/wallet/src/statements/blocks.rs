//! The times of blocks, and the blocks of a period.

use std::collections::BTreeMap;

use synod_api::types::{BlockReference, HistoryItem};
use synod_client::failure::Outcome;
use synod_client::node::Settle;
use synod_types::{Height, UnixMillis};

use crate::session::Session;
use crate::text::date;

/// A mined block's time may be before its parent's, but not before the median of this many.
const MEDIAN_SPAN: u64 = 11;

/// The blocks of a node.
pub(super) struct Blocks<'a> {
    session: &'a Session,
    /// The last block that it has pruned, or the genesis.
    pub(super) base: u64,
    pub(super) tip: u64,
    times: BTreeMap<u64, UnixMillis>,
}

impl<'a> Blocks<'a> {
    pub(super) fn new(session: &'a Session, base: Height, tip: Height) -> Self {
        Self { session, base: base.0, tip: tip.0, times: BTreeMap::new() }
    }

    /// Notes the time of an item's block.
    pub(super) fn learn(&mut self, item: &HistoryItem) {
        self.times.insert(item.height.0, item.time);
    }

    pub(super) fn time(&mut self, height: u64) -> Outcome<UnixMillis> {
        if let Some(time) = self.times.get(&height) {
            return Ok(*time);
        }
        let block = self.session.node.block(BlockReference::Height(Height(height)), false).settle()?;
        Ok(*self.times.entry(height).or_insert(block.time))
    }

    /// The first block above the base whose time has reached `millis`, or the one after the tip. Later blocks do not
    /// change it, whatever their times are.
    pub(super) fn first_from(&mut self, millis: i64) -> Outcome<u64> {
        let mut low = self.base.saturating_add(1);
        let mut first = self.tip.saturating_add(1);
        match millis {
            i64::MIN => return Ok(low),
            i64::MAX => return Ok(first),
            _ => {}
        }
        while low < first {
            let middle = low.midpoint(first);
            if self.has_reached(middle, millis)? { first = middle } else { low = middle + 1 }
        }
        let span = if self.session.network_has_committee() { 0 } else { MEDIAN_SPAN };
        let mut height = first - 1;
        while height > self.base && first - height <= span {
            if self.has_reached(height, millis)? {
                first = height;
            }
            height -= 1;
        }
        Ok(first)
    }

    /// Moves such a `first` block down to the base, if that has reached `millis`, too. A pruned node tells the time of
    /// its base only at the end of the history.
    pub(super) fn or_base(&mut self, first: u64, millis: i64) -> Outcome<u64> {
        let is_earlier =
            first - 1 == self.base && (millis == i64::MIN || self.has_reached(self.base, millis)?);
        Ok(if is_earlier { self.base } else { first })
    }

    fn has_reached(&mut self, height: u64, millis: i64) -> Outcome<bool> {
        Ok(date::millis(self.time(height)?) >= millis)
    }
}
