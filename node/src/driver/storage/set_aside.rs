//! Reads and writes `set-aside.json`, which lists the first block of each branch that the operator has set aside.
//!
//! Reverted blocks stay in the block log, and a starting node returns to them if they have the most work. Without
//! this list, the next start would therefore undo the operator's decision. The blocks remain valid, so the node
//! accepts them if a peer sends them once their time has come.

use std::path::Path;

use synod_types::{BlockHash, Header};

use super::disk::failed;
use crate::driver::error::NodeError;
use crate::files;

const FILE: &str = "set-aside.json";
const FILE_LIMIT: usize = 128 * 1024;
/// The maximum number of listed blocks. A starting node considers no more reverted blocks than this.
const BLOCK_LIMIT: usize = 1_024;

/// Durably adds blocks to the list, and forgets the oldest entries beyond its limit.
pub(in crate::driver) fn add(folder: &Path, mut blocks: Vec<BlockHash>) -> Result<(), NodeError> {
    blocks.extend(read(folder));
    blocks.truncate(BLOCK_LIMIT);
    let path = folder.join(FILE);
    let bytes = serde_json::to_vec(&blocks).expect("hashes always serialize");
    synod_files::write::replace(&path, &bytes).map_err(failed(&path))
}

/// Removes the listed blocks from `reverted`. Their descendants then have no parent, and are ignored too.
pub(in crate::driver) fn remove_from(folder: &Path, reverted: &mut Vec<Header>) {
    let listed = read(folder);
    reverted.retain(|header| !listed.contains(&header.hash()));
}

/// A missing or damaged file is treated as empty.
fn read(folder: &Path) -> Vec<BlockHash> {
    files::read_json(&folder.join(FILE), FILE_LIMIT).unwrap_or_default()
}
