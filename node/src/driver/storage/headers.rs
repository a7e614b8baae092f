//! The file `headers`: those of the blocks that a miner has removed, from height 1 on. Each start needs them.
//!
//! Each header names the one below, and the log names the last one, so the file needs no checksum. What it lacks comes from
//! the tables of the removed segments, or from peers.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::FileExt;
use std::path::Path;

use synod_files::write::sync_folder;
use synod_ledger::log::blocks::Tip;
use synod_types::block::HEADER_LENGTH;
use synod_types::{Header, Height};

use super::disk::failed;
use crate::driver::error::NodeError;

pub(in crate::driver) const HEADERS: &str = "headers";

/// Whether these are the headers up to a block, if each follows the one before.
pub(in crate::driver) fn reach(headers: &[Header], base: Tip) -> bool {
    headers.len() as u64 == base.height.0 && headers.last().is_some_and(|last| last.hash() == base.hash)
}

/// Adds headers up to `base`, for as long as each follows the one before.
pub(in crate::driver) fn extend(headers: &mut Vec<Header>, base: Tip, more: impl Iterator<Item = Header>) {
    for header in more.take((base.height.0 as usize).saturating_sub(headers.len())) {
        if headers.last().is_some_and(|last| last.hash() != header.parent) {
            break;
        }
        headers.push(header);
    }
}

/// The file's headers up to `base` or to its first damage, continued from the tables. Also returns how many the file had.
pub(in crate::driver) fn read(
    folder: &Path,
    base: Tip,
    in_tables: impl Fn(Height) -> Option<Header>,
) -> (Vec<Header>, usize) {
    let mut bytes = Vec::new();
    let mut headers = Vec::new();
    let length = base.height.0.saturating_mul(HEADER_LENGTH as u64);
    // A failed read counts as damage at that place.
    let _short = File::open(folder.join(HEADERS)).and_then(|file| file.take(length).read_to_end(&mut bytes));
    extend(&mut headers, base, bytes.as_chunks().0.iter().map(Header::from_bytes));
    if !reach(&headers, base) {
        // Nothing confirms the last one.
        headers.pop();
    }
    let stored = headers.len();
    extend(&mut headers, base, (stored as u64 + 1..).map(Height).map_while(in_tables));
    (headers, stored)
}

/// Writes the headers that follow the first `skipped` ones, durably.
pub(in crate::driver) fn write(folder: &Path, skipped: u64, headers: &[Header]) -> Result<(), NodeError> {
    let path = folder.join(HEADERS);
    let bytes = headers.iter().flat_map(|one| one.to_bytes()).collect::<Vec<_>>();
    let write = || {
        let file = File::options().write(true).create(true).truncate(false).open(&path)?;
        file.write_all_at(&bytes, skipped * HEADER_LENGTH as u64)?;
        file.sync_all()?;
        sync_folder(folder)
    };
    if headers.is_empty() { Ok(()) } else { write().map_err(failed(&path)) }
}
