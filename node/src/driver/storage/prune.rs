//! Removes the past that `storage.keep` and `storage.keep_state` do not ask for.
//!
//! Blocks go only below two snapshots that were read back from the disk and checked (GEN-13). The index forgets first.
//! From then on the node says that these blocks are pruned. The logs follow, by whole segments, and keep the 256 headers
//! that contracts in the first kept block could read.

use synod_ledger::snapshot::SnapshotError;
use synod_types::Height;

use super::snapshots::{HEADERS, Making};
use crate::config::Keep;
use crate::driver::start::NodeError;

impl Making {
    pub(super) fn prune(&mut self) -> Result<(), NodeError> {
        let wanted = self.last_unwanted(self.keep);
        let floor = match wanted > self.chain.reader().base() {
            true => wanted.min(self.second_snapshot()?),
            false => Height(0),
        };
        let reader = self.chain.reader();
        let (base, state) = (reader.base(), self.last_unwanted(self.keep_state));
        // Each step renames files, so a step is at least a fiftieth of what is kept.
        let is_worth = |floor: Height, from: Height| {
            floor.0.saturating_sub(from.0) * 50 > reader.head().height().0.saturating_sub(floor.0)
        };
        let may_go = |floor| self.committee.as_ref().map_or(Ok(true), |committee| committee.keep_ends(floor));
        let floor = if is_worth(floor, base) && may_go(floor)? { floor } else { Height(0) };
        let state = if is_worth(state, reader.state_base()) { state } else { Height(0) };
        if floor.max(state) > Height(0) {
            reader.forget_below(floor, state);
        }
        if self.keep == Keep::Everything || base.0 <= HEADERS {
            return Ok(());
        }
        // The index may be ahead of the snapshots, if it was made again from the newest one.
        let kept = Height(base.min(self.second_snapshot()?).0.saturating_sub(HEADERS));
        let before = self.chain.blocks().base_height();
        match self.chain.blocks().shrink(kept) {
            Err(error) if error.is_no_space() => return Ok(()),
            shrunk => shrunk?,
        }
        if self.chain.blocks().base_height() != before {
            tracing::info!(pruned = %base, "old blocks were removed");
        }
        self.committee.as_ref().map_or(Ok(()), |committee| committee.remove_below(kept))
    }

    /// The highest settled block that need not be kept; 0 if all must.
    fn last_unwanted(&self, keep: Keep) -> Height {
        let (reader, settled) = (self.chain.reader(), self.chain.settled_height());
        let span = match keep {
            Keep::Everything => return Height(0),
            Keep::Blocks(blocks) => {
                return Height(reader.head().height().0.saturating_sub(blocks)).min(settled);
            }
            Keep::Time(span) => span,
        };
        // Neither a wrong clock here nor a wrong time in a block is enough to remove anything early.
        let limit = self.clock.wall().min(reader.head().time()).0.saturating_sub(span.ms()) / 1000;
        let is_old = |height| {
            self.chain.header_at(Height(height)).is_some_and(|header| u64::from(header.time) < limit)
        };
        let (mut old, mut young) = (reader.base().0, settled.0 + 1);
        while old + 1 < young {
            let middle = old.midpoint(young);
            *(if is_old(middle) { &mut old } else { &mut young }) = middle;
        }
        Height(old)
    }

    /// The height of the second newest snapshot that is whole and on the chain; 0 without two. Damaged ones are removed.
    fn second_snapshot(&mut self) -> Result<Height, NodeError> {
        let failed = |error: SnapshotError| NodeError::Snapshots(error.into());
        let (mut good, all) = (Vec::new(), self.snapshots.manifests());
        self.verified.retain(|height| all.iter().any(|manifest| manifest.height() == *height));
        for manifest in
            all.iter().rev().filter(|manifest| self.chain.is_best(manifest.height(), manifest.hash()))
        {
            let height = manifest.height();
            match self
                .verified
                .contains(&height)
                .then_some(())
                .map_or_else(|| self.snapshots.verify(height), Ok)
            {
                Ok(()) => good.push(height),
                Err(error @ SnapshotError::Disk(_)) => return Err(failed(error)),
                Err(error) => {
                    tracing::warn!(%error, "a snapshot is damaged, and is removed");
                    self.snapshots.remove(height).map_err(failed)?;
                }
            }
            if good.len() == 2 {
                break;
            }
        }
        self.verified.extend(&good);
        Ok(good.get(1).copied().unwrap_or(Height(0)))
    }
}
