//! Defines the faults that the simulated disk can inject, and the possible effects of a power failure.

use std::collections::BTreeSet;

/// The faults that the simulated disk injects. By default there are none.
#[derive(Debug, Clone, Default)]
pub struct Faults {
    /// The sequence numbers of the syncs that fail with EIO, counted from 1 since the machine's creation
    /// (S-D3).
    pub failing_syncs: BTreeSet<u64>,
    /// The sequence numbers (from 1) of the writes that fail with EIO after writing a random prefix.
    pub failing_writes: BTreeSet<u64>,
    /// The sequence numbers (from 1) of the writes that report a full disk after writing a random prefix
    /// (S-D4).
    pub short_writes: BTreeSet<u64>,
    /// The probability that a sync fails, in parts per million.
    pub sync_failures_per_million: u64,
    /// The probability that a write fails, in parts per million.
    pub write_failures_per_million: u64,
    /// The total capacity of the disk, in bytes. Writes that would exceed it report a full disk (S-D4).
    pub capacity_bytes: Option<u64>,
    /// The number of disk operations, counted since the machine's creation, after which the power fails
    /// (S-C1, S-D1, S-D2).
    pub power_off_after: Option<u64>,
}

/// The effect of a simulated power failure on unsynced writes and directory changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PowerCut {
    /// All unsynced changes are lost.
    LoseUnsynced,
    /// All changes survive, whether or not they were synced.
    KeepUnsynced,
    /// Each unsynced change is randomly kept, lost or partly applied, and writes take effect in random order.
    Tear,
}
