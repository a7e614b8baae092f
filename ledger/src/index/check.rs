//! Verifies a whole index without modifying it, for `synod chain check`. The node may be running at the same
//! time.

use std::cmp::Reverse;
use std::path::Path;
use std::sync::Arc;

use synod_log::disk::{Disk, RealDisk};
use synod_types::{Address, B256, Height};

use super::Floor;
use super::sorted_tables::{Part, parse_file_name};
use super::table::Table;
use crate::snapshot::named_code;
use crate::state::stored::Versions;
use crate::state::{Account, State, StateRead};
use crate::store::{SledPages, StoreError};

/// Lists the index table files of one kind (`set` is `receipts` or `state`), in the order in which startup
/// opens them. Each file comes with its first and last block height and its compaction level.
fn list_table_files(disk: &RealDisk, set: &str) -> Vec<((u64, u64, u8), String)> {
    let files = disk.list().unwrap_or_default().into_iter();
    let mut found: Vec<_> =
        files.filter_map(|file| Some((parse_file_name(file.strip_prefix(set)?)?, file))).collect();
    found.sort_by_key(|((first, last, _), _)| (*first, Reverse(*last)));
    found
}

/// Returns the height of the last block covered by the tables in the directory `index`.
pub fn indexed_height(index: &Path) -> Option<Height> {
    let disk = RealDisk::open_to_read(&index.join("past")).ok()?;
    list_table_files(&disk, "receipts").iter().map(|((_, last, _), _)| Height(*last)).max()
}

/// Verifies all index tables, and returns the name and problem of each damaged or missing table. `floor`
/// gives the heights up to which data was pruned; tables below them are not reported as missing.
pub fn check_tables(index: &Path, genesis: B256, floor: Option<Floor>) -> Vec<(String, String)> {
    let Ok(disk) = RealDisk::open_to_read(&index.join("past")) else { return Vec::new() };
    let mut faults = Vec::new();
    for (set, lowest) in [("receipts", floor.map(|it| it.blocks.0)), ("state", floor.map(|it| it.state.0))] {
        let mut next = lowest;
        for (range @ (first, last, _), file) in list_table_files(&disk, set) {
            if let Some(next) = next.filter(|next| *next < first) {
                faults.push((format!("{set}.{next}-{}", first - 1), "this table is missing".to_owned()));
            }
            next = next.max(Some(last + 1));
            // A running node may have merged the table and deleted its file in the meantime.
            let Ok(opened) = disk.open(&file) else { continue };
            if Part::new(Table::open(Box::new(opened), &genesis).ok(), range).verify(&|| true).is_err() {
                faults.push((file, "this table cannot be read".to_owned()));
            }
        }
    }
    faults
}

/// Verifies the stored state by reading every account, storage slot and contract code. sled modifies any
/// database that it opens, so `copy` must be a copy of the directory.
///
/// # Errors
/// Fails with the first damage found.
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

/// Reads an account from sled alone, without the block log or the tables. Returns the height of the checkpoint and
/// the account, or `None` if the database has no checkpoint. `copy` must be a copy, as for [`check_accounts`].
///
/// # Errors
/// Fails if the database cannot be opened.
pub fn stored_account(
    copy: &Path,
    genesis: B256,
    address: &Address,
) -> Result<Option<(Height, Account)>, StoreError> {
    let versions = Versions::open(Arc::new(SledPages::open(copy)?), genesis, 0)?;
    let Some(version) = versions.newest() else { return Ok(None) };
    let height = version.height();
    let account = State::from_checkpoint(version)?.view().account(address);
    Ok(Some((height, account)))
}
