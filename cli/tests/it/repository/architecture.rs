//! Checks the architecture: packages depend on each other in one direction only, the deterministic packages use no
//! runtime, network or store, and the builds have the features that they should.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Each package's folder and name, with the packages of ours that it may depend on. Names are without `synod-`.
pub(crate) const PACKAGES: [(&str, &str, &str); 19] = [
    ("ledger/types", "types", ""),
    ("ledger/hostile", "hostile", "types"),
    ("ledger/log", "log", "types"),
    ("vm", "vm", "types"),
    ("ledger", "ledger", "types hostile log vm"),
    ("consensus/core", "consensus-core", "types"),
    ("consensus/sim", "sim", "types consensus-core"),
    ("node/api", "api", "types"),
    ("node/files", "files", "types"),
    ("node/miner", "miner", "types"),
    ("node/network", "network", "types"),
    ("node/pool", "pool", "types vm consensus-core api files"),
    ("node", "node", "types vm ledger consensus-core api files miner network pool log"),
    ("cli/client", "client", "types consensus-core api files"),
    ("cli/wallet", "wallet", "types api files client"),
    ("testnet", "testnet", "types ledger consensus-core sim api files node client log network pool"),
    ("testnet/fuzz", "fuzz", "types hostile ledger consensus-core api network node client wallet log"),
    ("testnet/gateway", "gateway", "types api node testnet"),
    (
        "cli",
        "cli",
        "types vm ledger consensus-core sim api files node testnet gateway client wallet log miner network pool",
    ),
];

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

fn manifest(folder: &str) -> toml::Table {
    std::fs::read_to_string(root().join(folder).join("Cargo.toml")).unwrap().parse().unwrap()
}

/// The names under `[dependencies]` of a crate's manifest.
fn dependencies(folder: &str) -> Vec<String> {
    manifest(folder)["dependencies"].as_table().unwrap().keys().cloned().collect()
}

/// The Rust files under a folder.
pub(crate) fn collect_rust_files(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect_rust_files(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Each package that cargo builds for this selection, with its version and its features.
fn built_packages(selection: &str) -> BTreeSet<String> {
    let mut tree = Command::new(env!("CARGO"));
    tree.args(["tree", "--locked", "--prefix", "none", "--format", "{p} [{f}]"]).args(selection.split(' '));
    let output = tree.current_dir(root()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines()
        .filter(|line| !line.is_empty())
        .map(|line| line.trim_end_matches(" (*)").to_owned())
        .collect()
}

#[test]
fn crates_depend_only_on_their_allowed_lower_layers() {
    let members = manifest(".")["workspace"]["members"].as_array().unwrap().len();
    assert_eq!(members, PACKAGES.len() + 1, "the table lists every package but testnet/features");
    for (folder, _, allowed) in PACKAGES {
        for name in dependencies(folder).iter().filter_map(|name| name.strip_prefix("synod-")) {
            assert!(
                allowed.split(' ').any(|allowed_name| allowed_name == name),
                "{folder} must not depend on synod-{name}"
            );
        }
    }
}

#[test]
fn the_pure_crates_depend_on_no_async_runtime_network_or_storage_library() {
    for folder in ["ledger/types", "consensus/core", "consensus/sim", "vm"] {
        for name in dependencies(folder) {
            let impure = ["tokio", "libp2p", "sled", "rand", "getrandom", "crossbeam-channel", "tracing"];
            assert!(!impure.contains(&name.as_str()), "{folder} must not depend on {name}");
        }
    }
}

#[test]
fn the_client_libraries_depend_on_neither_the_node_nor_the_cli() {
    for package in built_packages("--package synod-wallet --edges normal") {
        assert!(
            !["libp2p", "sled ", "clap", "tokio "].iter().any(|name| package.starts_with(name)),
            "{package}"
        );
    }
}

#[test]
fn sled_is_used_in_one_file_and_libp2p_in_one_crate() {
    let mut files = Vec::new();
    for (folder, ..) in PACKAGES {
        collect_rust_files(&root().join(folder).join("src"), &mut files);
    }
    for file in files {
        let text = std::fs::read_to_string(&file).unwrap();
        let code: String = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
        let name = file.strip_prefix(root()).unwrap().display().to_string();
        assert!(!code.contains("sled::") || name == "ledger/src/store.rs", "{name} names sled");
        assert!(!code.contains("libp2p::") || name.starts_with("node/network/"), "{name} names libp2p");
    }
}

#[test]
fn error_codes_come_from_their_table() {
    let mut files = Vec::new();
    for folder in ["cli/src", "cli/client/src", "cli/wallet/src", "node/api/src", "node/src"] {
        collect_rust_files(&root().join(folder), &mut files);
    }
    for file in files.iter().filter(|file| !file.to_string_lossy().ends_with("tests.rs")) {
        let text = std::fs::read_to_string(file).unwrap();
        let shipped = text.split("mod tests {").next().unwrap();
        for (constructor, position) in
            [("Failure::failed(", 0), ("Failure::usage(", 0), ("Failure::new(", 1), ("Concern::new(", 0)]
        {
            for arguments in shipped.split(constructor).skip(1) {
                let code = arguments.split(',').nth(position).unwrap_or_default().trim();
                assert!(
                    !code.starts_with('"'),
                    "{}: declare {code} in node/api/src/codes.rs",
                    file.display()
                );
            }
        }
    }
}

#[test]
fn every_package_can_be_published() {
    let workspace = manifest(".");
    // `cargo package` refuses a dependency that has a path and no version.
    for (_, name, _) in PACKAGES.iter().filter(|(folder, ..)| !["cli", "testnet/fuzz"].contains(folder)) {
        let version = workspace["workspace"]["dependencies"][format!("synod-{name}")].get("version");
        assert_eq!(version.and_then(toml::Value::as_str), Some(env!("CARGO_PKG_VERSION")), "{name}");
    }
}

#[test]
fn the_shipped_build_has_no_mutants_no_revm_and_no_fuzz_targets() {
    // `up.sh` selects the workspace, and `cargo install` the command, which has no other features.
    let shipped = built_packages("--workspace --edges normal,build");
    let tested = built_packages("--workspace");
    for word in ["mutants", "revm v", "[targets]"] {
        let found = |all: &BTreeSet<String>| all.iter().find(|package| package.contains(word)).cloned();
        assert_eq!(found(&shipped), None);
        assert!(found(&tested).is_some(), "the tests have {word}");
    }
}

#[test]
#[ignore = "asks cargo about every crate: .ci/run runs it"]
fn the_tests_of_one_crate_reuse_the_build_of_the_workspace() {
    let all = built_packages("--workspace");
    for (folder, name, _) in PACKAGES {
        let alone = built_packages(&format!("--package synod-{name}"));
        let again: Vec<_> = alone.difference(&all).collect();
        assert!(
            again.is_empty(),
            "`cargo test -p synod-{name}` builds these with fewer features than the workspace does: {again:#?}\n\
             `cargo tree -e features -i NAME` shows which library asks for more. Add that library to \
             testnet/features/Cargo.toml. For a crate of ours, name the feature in {folder}'s dev-dependencies."
        );
    }
}
