//! Reads the compiled contracts in a build folder of Foundry or Hardhat.

use std::path::{Path, PathBuf};

use synod_api::catalogue::{BoundedAbi, CatalogueEntry, MAX_CONTRACTS};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read::{self as files, read_text};

use super::artifact::LENGTH_LIMIT;
use super::{catalogue_file, compiler};
use crate::home::directory_entries;

/// The build folders of Foundry and Hardhat inside a project.
const BUILD_FOLDERS: [&str; 2] = ["out", "artifacts"];
/// Folders that repeat the artifacts, or belong to other projects.
const SKIPPED_FOLDERS: [&str; 2] = ["build-info", "node_modules"];
/// The functions that mark Foundry's tests and scripts, which are never deployed.
const TOOL_MARKERS: [&str; 2] = ["IS_TEST", "IS_SCRIPT"];
/// The maximum number of files and folders that are visited.
const MAX_PATHS: usize = 50_000;

/// The deployable contracts of a build.
#[derive(Debug, Default)]
pub struct BuildFolder {
    /// The contracts, ordered by their artifacts' paths.
    pub contracts: Vec<CatalogueEntry>,
    /// A message for each file that could not be read.
    pub problems: Vec<String>,
}

impl BuildFolder {
    /// Reads a project's folder, a build folder, a single artifact or a catalogue.
    ///
    /// # Errors
    /// Fails if a folder cannot be listed, or holds too many files or contracts.
    pub fn read(path: &Path) -> Outcome<Self> {
        let mut build = Self::default();
        if path.is_file()
            && let Ok(catalogue) = catalogue_file::read(path)
        {
            build.contracts = catalogue.contracts().to_vec();
            return Ok(build);
        }
        for file in artifact_files(path)? {
            if let Err(problem) = build.read_artifact(&file) {
                build.problems.push(problem);
            }
            if build.contracts.len() > MAX_CONTRACTS {
                return Err(too_large(path, MAX_CONTRACTS, "contracts"));
            }
        }
        Ok(build)
    }

    fn read_artifact(&mut self, path: &Path) -> Result<(), String> {
        let in_file = |problem: String| format!("{}: {problem}", path.display());
        let text = read_text(path, LENGTH_LIMIT).map_err(|error| error.to_string())?;
        // Foundry adds the compiler's version or the profile if it builds a contract twice: `Box.0.8.30.json`.
        let file_name = path.file_name().unwrap_or_default().to_string_lossy();
        let stem = file_name.split('.').next().unwrap_or_default();
        let contracts = compiler::contracts(&files::json(&text), stem);
        for contract in contracts.map_err(|error| in_file(format!("its JSON is not valid: {error}")))? {
            if contract.runtime.digits.is_empty() || contract.runtime.is_internal_library() {
                continue;
            }
            let code = contract
                .runtime
                .pattern()
                .ok_or_else(|| in_file("its runtime code is not valid".to_owned()))?;
            let abi = BoundedAbi::try_from(contract.abi).map_err(in_file)?;
            if !TOOL_MARKERS.iter().any(|marker| abi.functions.contains_key(*marker)) {
                self.contracts.push(CatalogueEntry { name: contract.name.into(), code, abi });
            }
        }
        Ok(())
    }
}

fn artifact_files(path: &Path) -> Outcome<Vec<PathBuf>> {
    if !path.metadata().map_err(|error| Failure::file(path, &error))?.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut folders: Vec<_> =
        BUILD_FOLDERS.iter().map(|name| path.join(name)).filter(|folder| folder.is_dir()).collect();
    if folders.is_empty() {
        folders.push(path.to_owned());
    }
    let mut files = Vec::new();
    let mut visited = 0;
    while let Some(folder) = folders.pop() {
        for entry in directory_entries(&folder)? {
            visited += 1;
            if visited > MAX_PATHS {
                return Err(too_large(path, MAX_PATHS, "files"));
            }
            let name = entry.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if name.starts_with('.') || SKIPPED_FOLDERS.contains(&name.as_str()) {
                continue;
            }
            // A link to a folder could form a cycle.
            if entry.is_dir() && !entry.is_symlink() {
                folders.push(entry);
            } else if entry.is_file() && name.ends_with(".json") {
                files.push(entry);
            }
        }
    }
    files.sort();
    Ok(files)
}

fn too_large(path: &Path, limit: usize, things: &str) -> Failure {
    Failure::usage(codes::TOO_LARGE, format!("{} holds more than {limit} {things}", path.display()))
        .hint("name the build folder of one project: out for Foundry, or artifacts for Hardhat")
}
