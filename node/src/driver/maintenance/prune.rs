//! Removes the past that `storage.keep` and `storage.keep_state` do not ask for.
//!
//! Blocks go only below two snapshots that were read back from the disk and checked (GEN-13). The floor rises first, and the
//! index follows it. From then on the node says that these blocks are pruned. The logs follow by whole segments. They keep
//! the 256 headers that contracts in the first kept block could read, and the blocks since the *base snapshot*: the newest one
//! that is not above the floor. From there the whole index can be made again.

use synod_ledger::Floor;
use synod_types::Height;

use super::snapshots::{HEADERS, SnapshotMaker};
use crate::driver::storage::jobs::Failed;
use crate::driver::storage::{floor, headers};

impl SnapshotMaker {
    pub(super) fn prune(&mut self) -> Result<(), Failed> {
        if !self.config.storage.prunes() && self.config.storage.keep_state.is_none() {
            return Ok(());
        }
        let allowed = floor::allowed(&self.config.storage, self.chain.blocks(), self.clock.wall());
        let reader = self.chain.reader().clone();
        let usable = self.usable();
        let limit = self.chain.settled_height().min(Height(reader.checkpoint().0.saturating_sub(1)));
        let second_snapshot = usable.iter().nth_back(1).copied().unwrap_or_default();
        let unwanted = allowed.blocks.min(limit).min(second_snapshot);
        // Each step renames files, so a step is at least a fiftieth of what is kept.
        let step = |from: Height, to: Height| {
            if to.0.saturating_sub(from.0) * 50 > self.above(to) { to } else { from }
        };
        let blocks = step(self.floor.blocks, unwanted);
        let next = Floor { blocks, state: step(self.floor.state, allowed.state.min(limit)).max(blocks) };
        if self.base_snapshot(blocks).is_none() && self.tried_base.replace(blocks) != Some(blocks) {
            // Pruning goes on without it, because it may be the only way to get room.
            match self.make(blocks) {
                Ok(()) => return Ok(()),
                Err(error) => {
                    tracing::warn!(%error, "a lost index could not be rebuilt down to block {blocks}");
                }
            }
        }
        if next != self.floor {
            self.committee.iter().try_for_each(|committee| committee.keep_ends(blocks))?;
            floor::raise(&self.config.folder, next)?;
            self.floor = next;
        }
        reader.forget_below(next.blocks, next.state);
        let kept = Height(blocks.min(unwanted).min(reader.base()).0.saturating_sub(HEADERS));
        self.remove_below(kept.min(self.base_snapshot(blocks).unwrap_or(kept)))?;
        self.thin_out()
    }

    /// How many blocks are above a height.
    fn above(&self, height: Height) -> u64 {
        self.chain.reader().head().height().0.saturating_sub(height.0)
    }

    fn log_base(&self) -> Height {
        self.chain.blocks().base_height().unwrap_or_default()
    }

    /// The snapshots that are checked and on the log's chain, lowest first.
    fn usable(&self) -> Vec<Height> {
        let is_best = |height: &Height| {
            self.snapshots
                .manifest(*height)
                .is_some_and(|manifest| self.chain.is_best(*height, manifest.hash()))
        };
        self.verified.range(self.log_base()..).copied().filter(is_best).collect()
    }

    /// The height of the base snapshot for a floor, or of the genesis, unless it would keep too many blocks.
    fn base_snapshot(&self, floor: Height) -> Option<Height> {
        let near = self.config.sync.snapshot_every.saturating_mul(2);
        let genesis = (self.log_base() == Height(0) && floor.0 <= near).then_some(Height(0));
        let nearest = self.usable().into_iter().rfind(|height| *height <= floor);
        nearest.filter(|height| floor.0 - height.0 <= near.max(self.above(floor) / 3)).or(genesis)
    }

    fn remove_below(&self, kept: Height) -> Result<(), Failed> {
        let blocks = self.chain.blocks();
        let before = self.log_base();
        let lows = blocks.sealed().map(|sealed| {
            sealed.summaries(|all| all.iter().map(|one| one.low).filter(|low| *low <= kept.0).max())
        });
        if let Some(first) = lows.flatten().filter(|first| *first > before.0 + 1) {
            if self.committee.is_none() {
                let removed: Option<Vec<_>> =
                    (before.0 + 1..first).map(|at| self.chain.header_at(Height(at))).collect();
                headers::write(
                    &self.config.folder,
                    before.0,
                    &removed.ok_or("their headers cannot be read")?,
                )?;
            }
            blocks.shrink(Height(first))?;
            tracing::info!(pruned = %self.log_base(), "old blocks were removed");
        }
        Ok(self.committee.iter().try_for_each(|committee| committee.remove_below(kept))?)
    }

    /// Removes all snapshots but the two newest, the base snapshot, and the one at which the log begins. A node that prunes
    /// also keeps one in each quarter of its blocks, as its next base snapshots.
    pub(super) fn thin_out(&self) -> Result<(), Failed> {
        let heights: Vec<Height> =
            self.snapshots.manifests().iter().map(|manifest| manifest.height()).collect();
        let floor = self.floor.blocks;
        let base = self.base_snapshot(self.floor.blocks);
        let mut below: Option<Height> = None;
        for three in heights.windows(3) {
            let height = three[0];
            let next = three[1];
            let is_needed_later = self.config.storage.prunes()
                && height > floor
                && below.is_none_or(|below| next.0 - below.0 > self.above(floor) / 4);
            let may_be_base =
                height <= floor && base.is_none_or(|base| base <= height) && height > self.log_base();
            if is_needed_later || may_be_base || height == self.log_base() {
                below = Some(height);
            } else {
                self.snapshots.remove(height)?;
            }
        }
        Ok(())
    }
}
