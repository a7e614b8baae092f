//! Manages the files that a node keeps under every consensus protocol.
//!
//! - [`disk`] provides a locked directory with optional fault injection, and [`space`] checks the free space.
//! - [`block_log`] shares the block log between the ledger and its readers. [`open`] opens the log, and
//!   [`stores`] opens the ledger on top of it.
//! - [`cut`] truncates a damaged log, [`log_copy`] builds a repaired copy, and [`moved_log`] archives a log
//!   that is too far behind.
//! - [`lost_blocks`] records that blocks may have been lost.
//! - [`floor`] records the pruning heights, and [`headers`] keeps the headers of a miner's pruned blocks.
//! - [`records`] stores the consensus protocol's journal.
//! - [`archive_file`] defines the archive format.
//! - [`watched`] stores the blocks that a miner has settled by time, and [`watch_progress`] the time of later blocks.
//! - [`held`] stores the last settled blocks of a miner that may be on its own branch.
//! - [`set_aside`] lists the future blocks that the operator has dropped.
//! - [`jobs`] tracks failing background jobs.

pub(crate) mod archive_file;
pub(crate) mod block_log;
pub(super) mod cut;
pub(crate) mod disk;
pub(crate) mod floor;
pub(crate) mod headers;
pub(crate) mod held;
pub(super) mod jobs;
pub(super) mod log_copy;
pub(super) mod lost_blocks;
pub(super) mod moved_log;
pub(crate) mod open;
pub(super) mod records;
pub(super) mod set_aside;
pub(crate) mod space;
pub(crate) mod stores;
mod watch_progress;
pub(crate) mod watched;
