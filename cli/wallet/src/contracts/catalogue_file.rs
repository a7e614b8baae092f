//! Reads and updates the file of a catalogue of ABIs.

use std::fs::File;
use std::path::Path;

use synod_api::catalogue::{Catalogue, CatalogueEntry, MAX_FILE_BYTES, NamedAbi};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read::read_text;
use synod_files::write::{Existing, write_public};

const REPLACE_HINT: &str = "to discard its content, import a build with --replace";

/// The result of [`update`].
#[derive(Debug)]
pub struct CatalogueUpdate {
    /// The names of the contracts that were not in the catalogue before.
    pub added: Vec<String>,
    /// The number of interfaces that were not in the catalogue before.
    pub added_interfaces: usize,
    /// The number of contracts in the catalogue now.
    pub total: usize,
}

/// Reads a catalogue. A missing or empty file is an empty catalogue.
///
/// # Errors
/// Fails if the file is unreadable or invalid.
pub fn read(path: &Path) -> Outcome<Catalogue> {
    if !path.exists() {
        return Ok(Catalogue::default());
    }
    let damaged = |problem: String| Failure::failed(codes::CATALOGUE_DAMAGED, problem).hint(REPLACE_HINT);
    let text = read_text(path, MAX_FILE_BYTES).map_err(|error| damaged(error.to_string()))?;
    if text.is_empty() {
        return Ok(Catalogue::default());
    }
    Catalogue::from_json(&text).map_err(|error| damaged(format!("{}: {error}", path.display())))
}

/// Adds contracts and interfaces to a catalogue. `existing` decides what happens to those that it already has.
///
/// # Errors
/// Fails, and leaves the file unchanged, if it cannot be read or written, or would exceed a limit.
pub fn update(
    path: &Path,
    contracts: Vec<CatalogueEntry>,
    interfaces: Vec<NamedAbi>,
    existing: Existing,
) -> Outcome<CatalogueUpdate> {
    let file_error = |error| Failure::file(path, &error);
    // The file is replaced by a rename, so concurrent commands lock its folder instead. Some network file
    // systems cannot lock a folder; a lost update there only needs another import.
    let absolute = path.canonicalize().or_else(|_| std::path::absolute(path)).map_err(file_error)?;
    let folder = File::open(absolute.parent().unwrap_or(&absolute)).map_err(file_error)?;
    let _ = folder.lock();

    let mut catalogue = match existing {
        Existing::Keep => read(path)?,
        Existing::Replace => Catalogue::default(),
    };
    let mut added = Vec::new();
    for contract in contracts {
        let name = contract.name.to_string();
        if catalogue.insert(contract) {
            added.push(name);
        }
    }
    let mut added_interfaces = 0;
    for interface in interfaces {
        added_interfaces += usize::from(catalogue.insert_interface(interface));
    }
    if !added.is_empty() || added_interfaces > 0 {
        let text = catalogue.to_json().map_err(|error| {
            Failure::failed(codes::CATALOGUE_FULL, format!("{} is full: {error}", path.display()))
                .hint(REPLACE_HINT)
        })?;
        write_public(&absolute, text.as_bytes(), Existing::Replace).map_err(file_error)?;
    }
    Ok(CatalogueUpdate { added, added_interfaces, total: catalogue.contracts().len() })
}
