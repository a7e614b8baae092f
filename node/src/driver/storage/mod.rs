//! The logs that a node keeps under every ordering, their repair, and the wait on a full disk.
//!
//! - [`disk`]: a locked folder, with the faults that a test network may switch on.
//! - [`history`]: the block log, shared by the ledger and its readers.
//! - [`open`]: opens it. [`keeper`]: seals and scrubs its old segments, and the index's tables.
//! - [`snapshots`]: makes snapshots. [`prune`]: removes the past below them, up to the [`floor`].
//! - [`headers`]: those of the blocks that a miner has removed.
//! - [`jobs`]: the background jobs that are failing.
//! - [`past`]: blocks that have left the log.
//! - [`records`]: ordering's journal.
//! - [`repair`]: cuts a damaged tail, and mends a damaged old segment.
//! - [`space`]: waits while the disk is full.
//!
//! Certificates and evidence exist only under a committee, and are in [`super::committee`].

pub(super) mod disk;
pub(super) mod floor;
pub(super) mod headers;
pub(super) mod history;
pub(super) mod jobs;
pub(super) mod keeper;
pub(super) mod open;
pub(super) mod past;
mod prune;
pub(super) mod records;
pub(super) mod repair;
pub(super) mod snapshots;
pub(super) mod space;
