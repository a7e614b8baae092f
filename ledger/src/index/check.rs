//! Reads a whole index without changing it, for `synod chain check`. Its owner may be running.

use std::cmp::Reverse;
use std::path::Path;
use std::sync::Arc;

use synod_types::{B256, Height};

use super::Floor;
use super::sorted_tables::{Part, read_name};
use super::table::Table;
use crate::disk::{Disk, RealDisk};
use crate::snapshot::named_code;
use crate::state::stored::Versions;
use crate::store::{SledPages, StoreError};

/// The files of a table set with their ranges and levels, in the order in which a start takes them.
fn listed(disk: &RealDisk, set: &str) -> Vec<((u64, u64, u8), String)> {
    let files = disk.list().unwrap_or_default().into_iter();
    let mut found: Vec<_> =
        files.filter_map(|file| Some((read_name(file.strip_prefix(set)?)?, file))).collect();
    found.sort_by_key(|((first, last, _), _)| (*first, Reverse(*last)));
    found
}

/// The last block in the tables of the index in a folder.
pub fn indexed_height(index: &Path) -> Option<Height> {
    let disk = RealDisk::open_to_read(&index.join("past")).ok()?;
    listed(&disk, "receipts").iter().map(|((_, last, _), _)| Height(*last)).max()
}

/// The tables that are damaged, or missing above the floor: each one's name, and its problem.
pub fn check_tables(index: &Path, genesis: B256, floor: Option<Floor>) -> Vec<(String, String)> {
    let Ok(disk) = RealDisk::open_to_read(&index.join("past")) else { return Vec::new() };
    let mut faults = Vec::new();
    for (set, lowest) in [("receipts", floor.map(|it| it.blocks.0)), ("state", floor.map(|it| it.state.0))] {
        let mut next = lowest;
        for (range @ (first, last, _), file) in listed(&disk, set) {
            if let Some(next) = next.filter(|next| *next < first) {
                faults.push((format!("{set}.{next}-{}", first - 1), "this table is missing".to_owned()));
            }
            next = next.max(Some(last + 1));
            // Its owner may have merged it meanwhile.
            let Ok(opened) = disk.open(&file) else { continue };
            if Part::new(Table::open(Box::new(opened), &genesis).ok(), range).verify(&|| true).is_err() {
                faults.push((file, "this table cannot be read".to_owned()));
            }
        }
    }
    faults
}

/// Reads every account, slot and piece of code. sled writes to whatever it opens, so the folder must be a copy.
///
/// # Errors
/// The first damage.
pub fn check_accounts(copy: &Path, genesis: B256) -> Result<(), StoreError> {
    let versions = Versions::open(Arc::new(SledPages::open(copy)?), genesis, 0)?;
    let Some(version) = versions.newest() else { return Ok(()) };
    for entry in version.items() {
        if let Some(hash) = named_code(&entry?.1) {
            version.code(&hash)?.ok_or(StoreError::Damaged("the code of an account is missing"))?;
        }
    }
    Ok(())
}
