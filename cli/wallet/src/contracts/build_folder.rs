//! Reads the compiled contracts and interfaces of a Foundry or Hardhat project.
//!
//! Hardhat 3 needs more than its `artifacts`. Ignition deploys the production profile, and a later
//! `hardhat compile` replaces those artifacts, so the deployed build remains only in Ignition's own folder. The
//! libraries and interfaces of npm packages get no artifacts, and appear only in the compiler's whole output.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::Value;
use synod_api::catalogue::{BoundedAbi, CatalogueEntry, MAX_CONTRACTS, NamedAbi};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read::{self as files, read_text};

use super::artifact::LENGTH_LIMIT;
use super::catalogue_file;
use super::compiler::{self, Found};
use crate::home::directory_entries;

const HARDHAT_FOLDER: &str = "artifacts";
/// The build folders of Foundry and Hardhat inside a project.
const BUILD_FOLDERS: [&str; 2] = ["out", HARDHAT_FOLDER];
const IGNITION_FOLDER: &str = "ignition/deployments";
/// The end of the name of a file with the compiler's whole output, in a `build-info` folder.
const OUTPUT_SUFFIX: &str = ".output.json";
/// The functions that mark Foundry's tests and scripts, which are never deployed.
const TOOL_MARKERS: [&str; 2] = ["IS_TEST", "IS_SCRIPT"];
/// The names of the large interfaces of Foundry's cheat codes, which no chain has.
const CHEAT_CODES: [&str; 2] = ["Vm", "VmSafe"];
/// The maximum number of files and folders that are visited in one build folder.
const MAX_PATHS: usize = 50_000;

/// The ABIs of a build.
#[derive(Debug, Default)]
pub struct BuildFolder {
    /// The deployable contracts.
    pub contracts: Vec<CatalogueEntry>,
    /// The ABIs without code: those of interfaces, abstract contracts and internal libraries.
    pub interfaces: Vec<NamedAbi>,
    /// A message for each file or contract that could not be read.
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
            build.interfaces = catalogue.interfaces().to_vec();
            return Ok(build);
        }
        let (mut outputs, artifacts): (Vec<_>, Vec<_>) =
            artifact_files(path)?.into_iter().partition(|file| is_compiler_output(file));
        outputs.sort_by_cached_key(|file| Reverse(file.metadata().and_then(|file| file.modified()).ok()));
        for file in artifacts.iter().chain(&outputs) {
            if let Err(problem) = build.read_artifact(file) {
                build.problems.push(problem);
            }
            if build.contracts.len().max(build.interfaces.len()) > MAX_CONTRACTS {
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
        let contracts = compiler::parse_contracts(&files::json(&text), stem);
        let mut contracts = contracts.map_err(|error| in_file(format!("its JSON is not valid: {error}")))?;
        // Hardhat keeps an old output for as long as any of its contracts is current, so an output only fills gaps.
        if is_compiler_output(path) {
            let interfaces = self.interfaces.iter().map(|interface| &*interface.name);
            let known: BTreeSet<&str> =
                self.contracts.iter().map(|contract| &*contract.name).chain(interfaces).collect();
            contracts.retain(|contract| !known.contains(contract.name.as_str()));
        }
        for contract in contracts {
            if let Err(problem) = self.add(contract) {
                self.problems.push(in_file(problem));
            }
        }
        Ok(())
    }

    fn add(&mut self, found: Found) -> Result<(), String> {
        let items = found.abi.as_array().map_or(&[][..], Vec::as_slice);
        let is_marker = |item: &Value| item["name"].as_str().is_some_and(|name| TOOL_MARKERS.contains(&name));
        let has_code = !found.runtime.digits.is_empty() && !found.runtime.is_internal_library();
        // A list in another JSON file is no ABI.
        let declares_anything = items.iter().any(|item| item["inputs"].is_array());
        let is_useless_interface = !declares_anything || CHEAT_CODES.contains(&found.name.as_str());
        if items.iter().any(is_marker) || !has_code && is_useless_interface {
            return Ok(());
        }
        let abi = BoundedAbi::try_from(found.abi).map_err(|error| error.to_string())?;
        let name = found.name.into();
        if !has_code {
            let interface = NamedAbi { name, abi };
            if !self.interfaces.contains(&interface) {
                self.interfaces.push(interface);
            }
            return Ok(());
        }
        let code = found.runtime.pattern().ok_or("its runtime code is not valid")?;
        // The current build is read first, and so takes precedence over an earlier deployment of the same code.
        if !self.contracts.iter().any(|known| known.name == name && known.code == code) {
            self.contracts.push(CatalogueEntry { name, code, abi });
        }
        Ok(())
    }
}

fn is_compiler_output(file: &Path) -> bool {
    file.to_string_lossy().ends_with(OUTPUT_SUFFIX)
}

fn artifact_files(path: &Path) -> Outcome<Vec<PathBuf>> {
    if !path.metadata().map_err(|error| Failure::file(path, &error))?.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut folders: Vec<_> =
        BUILD_FOLDERS.iter().map(|name| path.join(name)).filter(|folder| folder.is_dir()).collect();
    if !folders.is_empty() {
        folders.push(path.join(IGNITION_FOLDER));
    } else if path.canonicalize().is_ok_and(|path| path.ends_with(HARDHAT_FOLDER)) {
        folders = vec![path.to_owned(), path.join("..").join(IGNITION_FOLDER)];
    } else {
        folders.push(path.to_owned());
    }
    let mut files = Vec::new();
    for folder in folders.iter().filter(|folder| folder.is_dir()) {
        files.extend(json_files(folder)?);
    }
    Ok(files)
}

fn json_files(root: &Path) -> Outcome<Vec<PathBuf>> {
    let mut folders = vec![root.to_owned()];
    let mut files = Vec::new();
    let mut visited = 0;
    while let Some(folder) = folders.pop() {
        // The other files of a build-info folder hold sources, or repeat the artifacts.
        let suffix = if folder != root && folder.ends_with("build-info") { OUTPUT_SUFFIX } else { ".json" };
        for entry in directory_entries(&folder)? {
            visited += 1;
            if visited > MAX_PATHS {
                return Err(too_large(root, MAX_PATHS, "files"));
            }
            let name = entry.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if name.starts_with('.') || name == "node_modules" {
                continue;
            }
            // A link to a folder could form a cycle.
            if entry.is_dir() && !entry.is_symlink() {
                folders.push(entry);
            } else if entry.is_file() && name.ends_with(suffix) {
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

#[cfg(test)]
mod tests {
    use alloy_json_abi::JsonAbi;
    use serde_json::json;

    use super::*;

    fn artifact(name: &str, declaration: &str, code: &str) -> Value {
        json!({ "contractName": name, "abi": JsonAbi::parse([declaration]).unwrap(), "deployedBytecode": code })
    }

    #[test]
    fn reading_a_hardhat_project_includes_deployed_builds_and_package_libraries() {
        let library =
            artifact("Sums", "error Overdrawn()", &format!("73{}301460806040525f5ffd", "00".repeat(20)));
        let outdated = artifact("Shop", "function buy(uint8 outdated)", "0x6001");
        let project = tempfile::tempdir().unwrap();
        for (path, content) in [
            ("artifacts/contracts/Shop.json", artifact("Shop", "function buy(uint8 amount)", "0x6001")),
            ("artifacts/contracts/IShop.json", artifact("IShop", "event Sold()", "0x")),
            ("artifacts/contracts/Vm.json", artifact("Vm", "function startBroadcast()", "0x")),
            ("artifacts/list.json", json!([1, { "name": "no ABI" }])),
            (
                "artifacts/build-info/1.output.json",
                json!({ "output": { "contracts": { "a.sol": { "Sums": library, "Shop": outdated } } } }),
            ),
            (
                "ignition/deployments/a/artifacts/M#Shop.json",
                artifact("Shop", "function buy(uint8 n)", "0x6001"),
            ),
            (
                "ignition/deployments/b/artifacts/M#Shop.json",
                artifact("Shop", "function buy(uint8 n)", "0x6002"),
            ),
        ] {
            let path = project.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, content.to_string()).unwrap();
        }
        for folder in ["", "artifacts"] {
            let build = BuildFolder::read(&project.path().join(folder)).unwrap();
            let parameter =
                |contract: &CatalogueEntry| contract.abi.functions["buy"][0].inputs[0].name.clone();
            assert_eq!(build.contracts.iter().map(parameter).collect::<Vec<_>>(), ["amount", "n"]);
            assert_eq!(
                build.interfaces.iter().map(|interface| &*interface.name).collect::<Vec<_>>(),
                ["IShop", "Sums"]
            );
            assert_eq!(build.problems, Vec::<String>::new());
        }
    }
}
