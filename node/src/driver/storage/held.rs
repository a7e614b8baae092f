//! Reads and writes `held.json`, which holds the last settled blocks of a miner that may be on its own branch (POW-20).
//!
//! The chain does not show which blocks were mined in isolation. Without the file, a restart would settle them. The
//! file exists only while settling is held.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_consensus_core::pow::settlement::SettledHeights;
use synod_files::read;
use synod_types::{BlockHash, Header, Height};

use super::watch_progress::WatchedBlock;

pub(in crate::driver) const FILE: &str = "held.json";
const FILE_LIMIT: usize = 4 * 1024;

/// The blocks at the held heights. A block is missing if the node has pruned it.
#[derive(Default, Serialize, Deserialize)]
struct HeldBlocks {
    safe: Option<WatchedBlock>,
    settled: Option<WatchedBlock>,
    settled_by_work: Option<WatchedBlock>,
}

/// Returns the heights at which settling was held, on the chain whose `headers` begin at height 1. A damaged file,
/// or a block that has left the chain, gives the height 0.
pub(crate) fn read(folder: &Path, headers: &[Header]) -> Option<SettledHeights> {
    let path = folder.join(FILE);
    if !path.exists() {
        return None;
    }
    let blocks: HeldBlocks = read::read_json(&path, FILE_LIMIT).unwrap_or_default();
    let height =
        |block: Option<WatchedBlock>| block.and_then(|block| block.height_in(headers)).unwrap_or_default();
    Some(SettledHeights {
        safe: height(blocks.safe),
        settled: height(blocks.settled),
        settled_by_work: height(blocks.settled_by_work),
    })
}

/// Durably stores the held heights, or removes the file if there are none. `hash_at` returns the hash of the chain's
/// block at a height.
pub(in crate::driver) fn write(
    folder: &Path,
    held: Option<SettledHeights>,
    hash_at: impl Fn(Height) -> Option<BlockHash>,
) -> io::Result<()> {
    let path = folder.join(FILE);
    let Some(held) = held else {
        return if path.exists() { std::fs::remove_file(path) } else { Ok(()) };
    };
    let block = |height| Some(WatchedBlock { height, hash: hash_at(height)? });
    let blocks = HeldBlocks {
        safe: block(held.safe),
        settled: block(held.settled),
        settled_by_work: block(held.settled_by_work),
    };
    synod_files::write::replace(&path, &serde_json::to_vec(&blocks).expect("the blocks always serialize"))
}
