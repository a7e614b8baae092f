//! Reads and writes `set-aside.json`, which lists the first block of each branch that the operator has set aside.
//!
//! Reverted blocks stay in the block log, and a starting node returns to them if they have the most work. Without
//! this list, the next start would therefore undo the operator's decision. The blocks remain valid, so the node
//! accepts them if a peer sends them once their time has come.

use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_files::read;
use synod_types::{BlockHash, Header, Height};

use super::disk::failed;
use crate::driver::error::NodeError;

const FILE: &str = "set-aside.json";
const FILE_LIMIT: usize = 128 * 1024;
/// The maximum number of listed blocks. A starting node considers no more reverted blocks than this.
const BLOCK_LIMIT: usize = 1_024;
/// The number of new blocks by which the transactions of the dropped blocks have had their chance.
const RETURN_BLOCKS: u64 = 6;

#[derive(Default, Serialize, Deserialize)]
struct SetAside {
    /// The first block of each branch, the latest first.
    blocks: Vec<BlockHash>,
    /// The height to which the chain was last rewound.
    fork_height: Option<Height>,
}

/// Durably adds blocks to the list, and forgets the oldest entries beyond its limit.
pub(in crate::driver) fn add(
    folder: &Path,
    fork_height: Height,
    mut blocks: Vec<BlockHash>,
) -> Result<(), NodeError> {
    blocks.extend(read(folder).blocks);
    blocks.truncate(BLOCK_LIMIT);
    let path = folder.join(FILE);
    let stored = SetAside { blocks, fork_height: Some(fork_height) };
    let bytes = serde_json::to_vec(&stored).expect("hashes always serialize");
    synod_files::write::replace(&path, &bytes).map_err(failed(&path))
}

/// Returns true if `pool.log` may still hold transactions of blocks that were set aside, when the chain ends at `tip`.
pub(in crate::driver) fn is_recent(folder: &Path, tip: Height) -> bool {
    read(folder).fork_height.is_some_and(|fork| tip.0.saturating_sub(fork.0) < RETURN_BLOCKS)
}

/// Removes the listed blocks from `reverted`. Their descendants then have no parent, and are ignored too.
pub(in crate::driver) fn remove_from(folder: &Path, reverted: &mut Vec<Header>) {
    let listed = read(folder).blocks;
    reverted.retain(|header| !listed.contains(&header.hash()));
}

/// A missing or damaged file is treated as empty.
fn read(folder: &Path) -> SetAside {
    read::read_json(&folder.join(FILE), FILE_LIMIT).unwrap_or_default()
}
