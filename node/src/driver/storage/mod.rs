//! The logs that a node keeps under every ordering, their repair, and the wait on a full disk.
//!
//! - [`disk`]: a locked folder, with the faults that a test network may switch on.
//! - [`history`]: the block log, shared by the ledger and its readers.
//! - [`open`]: opens it. [`keeper`]: shelves, checks and mends its old segments.
//! - [`snapshots`]: makes snapshots. [`prune`]: removes the past below them.
//! - [`past`]: blocks that have left a committee's log.
//! - [`records`]: ordering's journal.
//! - [`repair`]: mends a block log that is damaged in its middle, before the node starts.
//! - [`space`]: waits while the disk is full.
//!
//! Certificates and evidence exist only under a committee, and are in [`super::committee`].

pub(super) mod disk;
pub(super) mod history;
pub(super) mod keeper;
pub(super) mod open;
pub(super) mod past;
mod prune;
pub(super) mod records;
pub(super) mod repair;
mod snapshots;
pub(super) mod space;
