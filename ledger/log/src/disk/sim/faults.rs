//! Defines the faults that the simulated disk can inject, and the possible effects of a power failure.

use std::collections::BTreeSet;

/// The faults that the simulated disk injects. By default there are none.
#[derive(Debug, Clone, Default)]
pub struct Faults {
    /// Selects the syncs that fail with EIO, by number: 1 is the first sync since the simulated disk was
    /// created (fault S-D3).
    pub failing_syncs: BTreeSet<u64>,
    /// Selects the writes that store only a random prefix of their bytes and then fail with EIO. Writes are
    /// numbered from 1.
    pub failing_writes: BTreeSet<u64>,
    /// Selects the writes that store only a random prefix of their bytes and then report a full disk (fault
    /// S-D4). Writes are numbered from 1.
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
