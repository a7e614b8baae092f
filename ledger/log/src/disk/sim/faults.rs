//! The faults of the simulated disk, and the effect of a power cut.

use std::collections::BTreeSet;

/// The faults to inject. The default is none.
#[derive(Debug, Clone, Default)]
pub struct Faults {
    /// Syncs that fail with EIO, by their number since the machine's creation, from 1 (S-D3).
    pub failing_syncs: BTreeSet<u64>,
    /// Writes that fail with EIO after an arbitrary prefix, by number from 1.
    pub failing_writes: BTreeSet<u64>,
    /// Writes that find the disk full after an arbitrary prefix, by number from 1 (S-D4).
    pub short_writes: BTreeSet<u64>,
    /// How often a sync fails, per million.
    pub sync_failures_per_million: u64,
    /// How often a write fails, per million.
    pub write_failures_per_million: u64,
    /// The capacity for all files together, in bytes. Beyond it the disk is full (S-D4).
    pub capacity_bytes: Option<u64>,
    /// The power fails after this many operations since the machine's creation (S-C1, S-D1, S-D2).
    pub power_off_after: Option<u64>,
}

/// Which unsynced writes and names remain after a power cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PowerCut {
    /// Nothing unsynced survives.
    LoseUnsynced,
    /// Everything written survives, synced or not.
    KeepUnsynced,
    /// Each write and name is kept, lost or torn at random, in any order.
    Tear,
}
