//! Injects disk faults: failing syncs (S-D3), full disks (S-D4), wiped disks (S-C4), restores of old backups
//! (S-C5), and bit rot (S-D5).
//!
//! A failed sync ends the process (GEN-4). A full disk does not: the node stores no new blocks, keeps
//! responding, and continues once there is free space. Proof of work has no votes, so a node with a wiped or
//! outdated disk only has to sync the chain again, which A6 checks.

use super::chaos::Heal;
use super::{Event, World};
use crate::ledger::{DiskState, Ledger, SyncError};
use crate::swarm::Fault;
use crate::trace::TraceKind;

/// Milliseconds between two attempts to sync a full disk.
const RETRY_MS: u64 = 250;
/// How long a disk stays full, in milliseconds.
const FULL_MS: (u64, u64) = (500, 20_000);
/// The minimum chain height at which the simulator wipes, rolls back or corrupts a disk. Losing a shorter
/// chain would hardly test the node's resync.
const WORTH_LOSING: u64 = 3;

impl<L: Ledger> World<'_, L> {
    /// Syncs the block log. If that fails, it schedules another attempt or stops the node, and returns
    /// `false`.
    pub(super) fn sync(&mut self, node: usize) -> bool {
        if self.swarm.has(Fault::SyncError) && self.is_injecting_faults() && self.random.chance(10_000) {
            self.nodes[node].ledger.set_disk(DiskState::Failing);
        }
        match self.nodes[node].ledger.sync() {
            Ok(()) => true,
            Err(SyncError::Full) => {
                self.count_coverage("sync on a full disk");
                let event = Event::Synced { node: node as u8, run: self.nodes[node].run };
                self.scheduler.schedule(self.scheduler.now().plus_ms(RETRY_MS), event);
                false
            }
            Err(SyncError::Failed) => {
                self.count_coverage("sync error");
                self.stop_after_failed_sync(node)
            }
        }
    }

    /// Crashes a node whose disk sync has failed, and returns `false`. Under the deliberate bug that ignores
    /// failed syncs, retries the sync instead, and returns whether the retry reported success.
    fn stop_after_failed_sync(&mut self, node: usize) -> bool {
        let Some(replica) = self.nodes[node].replica.as_mut() else { return false };
        replica.stop("block log: sync failed: EIO".to_owned());
        if replica.stopped().is_none() {
            return self.nodes[node].ledger.sync().is_ok();
        }
        self.crash(node);
        false
    }

    pub(super) fn fill_disk(&mut self, node: usize) {
        if self.nodes[node].replica.is_none() || self.nodes[node].is_full {
            return;
        }
        self.count_coverage("disk full");
        self.trace
            .record_action(self.scheduler.now(), node, TraceKind::Other, |_| "has a full disk".to_owned());
        self.nodes[node].is_full = true;
        self.nodes[node].ledger.set_disk(DiskState::Full);
        let lasts = self.random.between(FULL_MS.0, FULL_MS.1);
        self.scheduler.schedule(self.scheduler.now().plus_ms(lasts), Event::Heal(Heal::Free(node)));
    }

    pub(super) fn free_disk(&mut self, node: usize) {
        self.trace.event(self.scheduler.now(), 14, node, 0);
        if !self.nodes[node].is_full {
            return;
        }
        self.nodes[node].is_full = false;
        self.nodes[node].ledger.set_disk(DiskState::Good);
        if self.nodes[node].syncing.is_some() {
            self.count_coverage("full disk freed while blocks wait");
        }
    }

    /// Checks that a node with a full disk can still read the blocks that were durable before.
    pub(super) fn check_full_disk(&mut self, node: usize) {
        if !self.nodes[node].is_full || self.nodes[node].replica.is_none() {
            return;
        }
        self.check_announced_block_survived(node);
    }

    /// Cuts a node's power, and restarts the node with an empty disk. This happens only once in a run.
    pub(super) fn wipe(&mut self, node: usize) {
        let height = self.facts.height(self.nodes[node].ledger.tip());
        let was = self.nodes.iter().any(|node| node.wiped_at.is_some());
        if was || height < WORTH_LOSING || self.nodes[node].replica.is_none() {
            return;
        }
        self.count_coverage("disk wiped");
        self.crash(node);
        self.nodes[node].has_image = false;
        self.nodes[node].ledger.drop_image();
        self.nodes[node].journal.drop_image();
        self.nodes[node].restore_image();
        self.nodes[node].wiped_at = Some(height);
    }

    /// Simulates a restore from an old backup, in two calls. The first call saves a copy of the node's disk.
    /// A later call crashes the node, and replaces its disk with that copy.
    pub(super) fn back_up_or_restore_disk(&mut self, node: usize) {
        let height = self.facts.height(self.nodes[node].ledger.tip());
        if self.nodes[node].replica.is_none() || height < WORTH_LOSING {
            return;
        }
        if !self.nodes[node].has_image {
            self.nodes[node].has_image = true;
            self.nodes[node].ledger.keep_image();
            return self.nodes[node].journal.keep_image();
        }
        self.count_coverage("disk rolled back");
        self.crash(node);
        self.nodes[node].restore_image();
    }

    /// Simulates bit rot: crashes a node, and flips one bit on its disk. If the node detects lost data, the
    /// simulator stops checking that it still has every block that it announced.
    pub(super) fn inject_bit_rot(&mut self, node: usize) {
        let height = self.facts.height(self.nodes[node].ledger.tip());
        if self.nodes[node].replica.is_none() || height < WORTH_LOSING {
            return;
        }
        self.count_coverage("disk rotted");
        self.crash(node);
        if self.nodes[node].ledger.rot(&mut self.random) {
            self.nodes[node].heaviest_announced = None;
        }
        self.collect_ledger_reports(node);
    }

    /// Records in the test coverage statistics that a node has resynced the chain after its disk was wiped.
    /// Called once all nodes' chains have converged (A6).
    pub(super) fn count_resync_after_wipe(&mut self) {
        if self.nodes.iter().any(|node| node.wiped_at.is_some()) {
            self.count_coverage("wiped disk filled again");
        }
    }
}
