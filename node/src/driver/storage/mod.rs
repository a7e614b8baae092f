//! The files that a node keeps under every ordering.
//!
//! - [`disk`]: a locked folder, with the faults that a test network may switch on. [`space`]: the room on it.
//! - [`block_log`]: shared by the ledger and its readers. [`open`] opens it, and [`stores`] the ledger on it.
//! - [`cut`], [`log_copy`], [`moved_log`]: a log whose tail is damaged, that was mended, or that is too far behind.
//!   [`lost_blocks`]: notes that blocks may be gone.
//! - [`floor`]: how far the past is pruned. [`headers`]: those of the blocks that a miner has removed.
//! - [`records`]: ordering's journal. [`archive_file`]: the format of archives.
//! - [`jobs`]: the background jobs that are failing.

pub(super) mod archive_file;
pub(super) mod block_log;
pub(super) mod cut;
pub(super) mod disk;
pub(super) mod floor;
pub(super) mod headers;
pub(super) mod jobs;
pub(super) mod log_copy;
pub(super) mod lost_blocks;
pub(super) mod moved_log;
pub(super) mod open;
pub(super) mod records;
pub(super) mod space;
pub(super) mod stores;
