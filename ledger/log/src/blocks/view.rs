//! Tracks the chain that the log's committed records describe, and validates the records staged on top of it.

use super::index::BlockIndex;
use super::record::{Record, Tip};
use super::{BlockLogError, place};
use crate::{FrameNumber, LogError};
use synod_types::{BlockHash, Height};

/// The in-memory state that results from replaying the log: the tip, the current chain, and an index of
/// blocks by hash.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct View {
    index: BlockIndex,
    tip: Option<Tip>,
    /// The frame in which the chain last restarted from a snapshot.
    restarted: Option<FrameNumber>,
}

impl View {
    /// Creates an empty view that continues from `tip`, the last block of the sealed segments.
    pub(super) fn above(tip: Option<Tip>) -> Self {
        let mut view = Self { tip, ..Self::default() };
        view.index.rewind_to(tip.map_or(0, |tip| tip.height.0 + 1));
        view
    }
    pub(super) fn tip(&self) -> Option<Tip> {
        self.tip
    }

    pub(super) fn index(&self) -> &BlockIndex {
        &self.index
    }

    pub(super) fn restart_frame(&self) -> Option<FrameNumber> {
        self.restarted
    }

    /// Applies a frame's records to the view, and calls `visit` after each record is applied. Both startup and
    /// commit use this function, so they always produce the same state.
    pub(super) fn replay_with_visitor(
        &mut self,
        frame: FrameNumber,
        payload: &[u8],
        visit: &mut dyn FnMut(&Record<'_>),
    ) -> Result<(), BlockLogError> {
        let records = Record::decode_all(payload).ok_or(BlockLogError::Undecodable { frame })?;
        for (at, record) in records {
            self.apply(frame, at, &record)?;
            visit(&record);
        }
        Ok(())
    }

    /// Validates one record and applies it to the view.
    ///
    /// A pruned log may start at any height, so the first record is accepted unchecked, and a rewind may
    /// target a block below the first stored block. Every later record must be consistent with the chain.
    fn apply(&mut self, frame: FrameNumber, at: usize, record: &Record<'_>) -> Result<(), BlockLogError> {
        match record {
            Record::Appended { block, .. } => {
                check_follows(self.tip, record)?;
                if self.tip.is_none() {
                    self.index.rewind_to(block.height.0);
                }
                self.index.append(block.hash, place(frame, at));
            }
            Record::Rewound(to) => {
                let next = next_height(*to)?;
                let held = next > self.index.first_height() && next <= self.index.next_height();
                if held && !self.index.is_on_chain(to.height.0, to.hash) {
                    return Err(out_of_order_error(
                        *to,
                        "the rewind leads to a block that is not on the chain",
                    ));
                }
                if next > self.index.next_height() && self.tip.is_some() {
                    return Err(out_of_order_error(*to, "the rewind leads above the tip"));
                }
                self.index.rewind_to(next);
            }
            Record::Restarted(from) => {
                // Clear the chain first, because the new base may be at a height inside the chain but on
                // another branch.
                self.index.rewind_to(0);
                self.index.rewind_to(next_height(*from)?);
                self.restarted = Some(frame);
            }
        }
        self.tip = Some(record.tip());
        Ok(())
    }

    pub(super) fn is_on_chain(&self, block: Tip) -> bool {
        self.tip == Some(block) || self.index.is_on_chain(block.height.0, block.hash)
    }

    pub(super) fn trim_below(&mut self, floor: FrameNumber) {
        self.index.trim_below(floor);
    }
}

/// Records that are not committed yet.
#[derive(Debug, Default)]
pub(super) struct Staged {
    payload: Vec<u8>,
    tip: Option<Tip>,
    /// The parent of the log's very first block, while that first block is still uncommitted.
    base: Option<Tip>,
    /// The lowest height that the uncommitted records change. Committed blocks below this height stay on the
    /// chain, and the blocks in `above` follow them.
    kept_below: Option<u64>,
    above: Vec<Tip>,
    restarted: bool,
}

impl Staged {
    pub(super) fn is_empty(&self) -> bool {
        self.payload.is_empty()
    }

    pub(super) fn payload(&self) -> &[u8] {
        &self.payload
    }

    /// Validates the record against the staged chain, and stages it. `is_sealed` is true if the record
    /// rewinds to a block of the committed chain that is in a sealed segment.
    pub(super) fn add(
        &mut self,
        view: &View,
        record: &Record<'_>,
        limit: usize,
        is_sealed: bool,
    ) -> Result<(), BlockLogError> {
        let tip = if self.is_empty() { view.tip() } else { self.tip };
        match record {
            Record::Appended { .. } => check_follows(tip, record)?,
            Record::Rewound(to) => self.check_rewind(view, tip, *to, is_sealed)?,
            Record::Restarted(from) => {
                next_height(*from)?;
            }
        }
        let base = match (record, tip) {
            (Record::Appended { block, parent, .. }, None) => parent_tip(*block, *parent),
            _ => self.base,
        };
        let before = self.payload.len();
        record.encode(&mut self.payload);
        if self.payload.len() > limit {
            let length = self.payload.len();
            self.payload.truncate(before);
            return Err(LogError::TooLarge { length, limit }.into());
        }
        self.base = base;
        self.update_staged_chain(view, record);
        Ok(())
    }

    fn update_staged_chain(&mut self, view: &View, record: &Record<'_>) {
        let start = *self.kept_below.get_or_insert(view.index().next_height());
        match record {
            Record::Appended { block, .. } => self.above.push(*block),
            Record::Rewound(to) => {
                self.above.retain(|block| block.height <= to.height);
                self.kept_below = Some(start.min(to.height.0 + 1));
            }
            Record::Restarted(_) => {
                self.above.clear();
                self.restarted = true;
            }
        }
        self.tip = Some(record.tip());
    }

    fn check_rewind(
        &self,
        view: &View,
        tip: Option<Tip>,
        to: Tip,
        is_sealed: bool,
    ) -> Result<(), BlockLogError> {
        let next = next_height(to)?;
        let Some(tip) = tip else { return Err(out_of_order_error(to, "there is nothing to rewind")) };
        if to.height > tip.height {
            return Err(out_of_order_error(to, "the rewind leads above the tip"));
        }
        let in_view = !self.restarted && self.kept_below.is_none_or(|start| to.height.0 < start);
        let known = tip == to || self.above.contains(&to) || (in_view && (is_sealed || view.is_on_chain(to)));
        // The block below the first one is not in the log, so its hash cannot be checked here.
        let base = in_view && next == view.index().first_height();
        if known || base || self.base == Some(to) {
            Ok(())
        } else if in_view && next < view.index().first_height() {
            Err(BlockLogError::Trimmed { floor: Height(view.index().first_height()) })
        } else {
            Err(out_of_order_error(to, "the rewind leads to a block that is not on the chain"))
        }
    }
}

fn check_follows(tip: Option<Tip>, record: &Record<'_>) -> Result<(), BlockLogError> {
    let (Some(tip), Record::Appended { block, parent, .. }) = (tip, record) else { return Ok(()) };
    if *parent != tip.hash {
        return Err(out_of_order_error(*block, "its parent is not the tip"));
    }
    if tip.height.next() != Some(block.height) {
        return Err(out_of_order_error(*block, "its height is not one above the tip"));
    }
    Ok(())
}

fn parent_tip(block: Tip, parent: BlockHash) -> Option<Tip> {
    Some(Tip { height: Height(block.height.0.checked_sub(1)?), hash: parent })
}

fn next_height(tip: Tip) -> Result<u64, BlockLogError> {
    Ok(tip.height.next().ok_or(out_of_order_error(tip, "there is no height above it"))?.0)
}

fn out_of_order_error(tip: Tip, why: &'static str) -> BlockLogError {
    BlockLogError::Disordered { height: tip.height, why }
}
