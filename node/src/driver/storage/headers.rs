//! Reads and writes the `headers` file, which keeps the headers of a proof-of-work node's pruned blocks from
//! height 1 on. Every startup needs them.
//!
//! The file needs no checksum, because each header contains its parent's hash and the block log contains the
//! last header's hash. Missing headers are restored from the tables of the removed segments, or from peers.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::FileExt;
use std::path::Path;

use synod_files::write::sync_folder;
use synod_log::blocks::Tip;
use synod_types::block::HEADER_LENGTH;
use synod_types::{Header, Height};

use super::disk::failed;
use crate::driver::error::NodeError;

pub(crate) const HEADERS: &str = "headers";

/// Returns true if `headers`, which must already be hash-linked, run from height 1 exactly to block `base`.
pub(crate) fn end_at(headers: &[Header], base: Tip) -> bool {
    headers.len() as u64 == base.height.0 && headers.last().is_some_and(|last| last.hash() == base.hash)
}

/// Appends headers from `more` up to block `base`, stopping at the first header that does not link to its
/// predecessor.
pub(in crate::driver) fn extend(headers: &mut Vec<Header>, base: Tip, more: impl Iterator<Item = Header>) {
    for header in more.take((base.height.0 as usize).saturating_sub(headers.len())) {
        if headers.last().is_some_and(|last| last.hash() != header.parent) {
            break;
        }
        headers.push(header);
    }
}

/// Reads the headers of pruned blocks, up to block `base`, from the `headers` file. Where the file ends or is
/// damaged, continues with `in_tables`, which looks up a header in the block log's index tables. Also returns
/// how many headers came from the file.
pub(crate) fn read(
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
    if !end_at(&headers, base) {
        // Drop the last header, because no child confirms its hash.
        headers.pop();
    }
    let stored = headers.len();
    extend(&mut headers, base, (stored as u64 + 1..).map(Height).map_while(in_tables));
    (headers, stored)
}

/// Writes `headers` to the file after its first `skipped` headers, and syncs the file.
pub(in crate::driver) fn write(folder: &Path, skipped: u64, headers: &[Header]) -> Result<(), NodeError> {
    let path = folder.join(HEADERS);
    let bytes = headers.iter().flat_map(|header| header.to_bytes()).collect::<Vec<_>>();
    let write = || {
        let file = File::options().write(true).create(true).truncate(false).open(&path)?;
        file.write_all_at(&bytes, skipped * HEADER_LENGTH as u64)?;
        file.sync_all()?;
        sync_folder(folder)
    };
    if headers.is_empty() { Ok(()) } else { write().map_err(failed(&path)) }
}
