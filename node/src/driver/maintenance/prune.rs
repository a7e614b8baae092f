//! Prunes the blocks and historical state that `storage.keep` and `storage.keep_state` do not require.
//!
//! Blocks are removed only below two snapshots that have been read back from disk and verified (GEN-13).
//! First the *floor* (the pruning height) is raised, and the index follows. From then on, the node reports
//! those blocks as pruned. The logs are then trimmed in whole segments. They keep the 256 headers that
//! contracts in the first retained block could read, and all blocks since the *base snapshot*, which is the
//! newest snapshot at or below the floor. The whole index can be rebuilt from that snapshot.
//!
//! Above the floor, the newest two snapshots and up to eight older ones are kept. The last two or three
//! segments of 16 MiB always stay, as do the last block and certificate of each epoch, with which new nodes
//! verify the committee's changes. A syncing peer requests pruned blocks from other nodes. Keeping fewer than
//! 1,000 blocks causes a warning at startup and in `synod node --check`.

use synod_ledger::Floor;
use synod_types::Height;

use super::snapshots::{HEADERS, SnapshotMaker};
use crate::driver::storage::jobs::JobError;
use crate::driver::storage::{floor, headers};

impl SnapshotMaker {
    pub(super) fn prune(&mut self) -> Result<(), JobError> {
        if !self.config.storage.prunes() && self.config.storage.keep_state.is_none() {
            return Ok(());
        }
        let allowed = floor::allowed(&self.config.storage, self.chain.blocks(), self.clock.wall());
        let reader = self.chain.reader().clone();
        let usable = self.usable_snapshots();
        // A reorganisation cannot go below pruned blocks, and blocks with little work on top may yet be replaced.
        let limit = self
            .chain
            .maintenance_heights()
            .settled_by_work
            .min(Height(reader.checkpoint().0.saturating_sub(1)));
        // Never prune beyond the second-newest verified snapshot, so that one damaged snapshot is survivable.
        let second_snapshot = usable.iter().nth_back(1).copied().unwrap_or_default();
        let unwanted = allowed.blocks.min(limit).min(second_snapshot);
        // Raising the floor renames files, so raise it only in steps of at least a fiftieth of the retained
        // blocks.
        let step = |from: Height, to: Height| {
            if to.0.saturating_sub(from.0) * 50 > self.blocks_above(to) { to } else { from }
        };
        let blocks = step(self.floor.blocks, unwanted);
        let next = Floor { blocks, state: step(self.floor.state, allowed.state.min(limit)).max(blocks) };
        if self.base_snapshot(blocks).is_none() && self.tried_base.replace(blocks) != Some(blocks) {
            // Create a base snapshot at the new floor. If that fails, prune anyway, because pruning may be
            // the only way to free up space.
            match self.create_snapshot(blocks) {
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
        self.prune_below(kept.min(self.base_snapshot(blocks).unwrap_or(kept)))?;
        self.remove_unneeded_snapshots()
    }

    /// Returns the number of blocks above `height`.
    fn blocks_above(&self, height: Height) -> u64 {
        self.chain.reader().head().height().0.saturating_sub(height.0)
    }

    fn log_base(&self) -> Height {
        self.chain.blocks().base_height().unwrap_or_default()
    }

    /// Returns the heights of the snapshots that have been verified and whose blocks are on this node's best
    /// chain, in ascending order.
    fn usable_snapshots(&self) -> Vec<Height> {
        let is_best = |height: &Height| {
            self.snapshots
                .manifest(*height)
                .is_some_and(|manifest| self.chain.is_on_best_chain(*height, manifest.hash()))
        };
        self.verified.range(self.log_base()..).copied().filter(is_best).collect()
    }

    /// Returns the height of the snapshot from which the index could be rebuilt after pruning up to `floor`.
    /// This is the newest snapshot at or below `floor`, or else the genesis. All blocks after that snapshot
    /// must be kept, so the result is `None` if it is too old.
    fn base_snapshot(&self, floor: Height) -> Option<Height> {
        let near = self.config.sync.snapshot_every.saturating_mul(2);
        let genesis = (self.log_base() == Height(0) && floor.0 <= near).then_some(Height(0));
        let nearest = self.usable_snapshots().into_iter().rfind(|height| *height <= floor);
        nearest.filter(|height| floor.0 - height.0 <= near.max(self.blocks_above(floor) / 3)).or(genesis)
    }

    fn prune_below(&self, kept: Height) -> Result<(), JobError> {
        let blocks = self.chain.blocks();
        let before = self.log_base();
        let lows = blocks.sealed().map(|sealed| {
            sealed.summaries(|all| all.iter().map(|summary| summary.low).filter(|low| *low <= kept.0).max())
        });
        if let Some(first) = lows.flatten().filter(|first| *first > before.0 + 1) {
            // Proof of work needs every header, so save the headers before their blocks are removed.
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

    /// Removes unneeded snapshots. These are kept:
    ///
    /// - The two newest snapshots.
    /// - The snapshot from which a lost index would be rebuilt.
    /// - The snapshot at the start of the block log.
    /// - On a pruning node, one snapshot per quarter of the retained blocks, to rebuild from after further
    ///   pruning.
    pub(super) fn remove_unneeded_snapshots(&self) -> Result<(), JobError> {
        let heights: Vec<Height> =
            self.snapshots.manifests().iter().map(|manifest| manifest.height()).collect();
        let floor = self.floor.blocks;
        let base = self.base_snapshot(self.floor.blocks);
        let mut below: Option<Height> = None;
        for &[height, next, _] in heights.array_windows() {
            let is_needed_later = self.config.storage.prunes()
                && height > floor
                && below.is_none_or(|below| next.0 - below.0 > self.blocks_above(floor) / 4);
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
