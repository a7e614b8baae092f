//! Tests how a binary with mutants identifies itself and its mutants. The tests' binary is such a build.

use std::collections::BTreeSet;

use crate::repository::architecture::{collect_rust_files, root};
use crate::support::Home;

#[test]
fn the_version_says_that_the_build_has_mutants() {
    assert!(Home::new().run(&["--version"]).stdout.contains("with mutants"));
}

#[test]
fn an_unknown_mutant_is_rejected_by_every_mode() {
    let home = Home::new();
    for mode in ["show pbft", "--seed 1", "--seeds 0..1", "--protocol pbft --twins --case 0"] {
        let line = format!("sim {mode} --mutant pbft-7-carry --json");
        let error = home.run(&line.split(' ').collect::<Vec<_>>()).error(2).to_string();
        assert!(error.contains("unknown_mutant") && error.contains("pbft-7-carry-nothing"), "{error}");
    }
    assert_eq!(home.run(&["sim", "show", "signed-generals", "--mutant", "lsp-2-no-relay"]).code, 7);
}

/// With `SYNOD_REWRITE_DOCS`, this writes the list again.
#[test]
fn generated_names_are_those_in_the_code() {
    let mut files = Vec::new();
    for folder in ["consensus", "ledger", "node", "testnet/src", "vm"] {
        collect_rust_files(&root().join(folder), &mut files);
    }
    let mut names = BTreeSet::new();
    for file in files {
        for call in std::fs::read_to_string(file).unwrap().split("mutant!(\"").skip(1) {
            names.insert(format!("{}\n", call.split('"').next().unwrap()));
        }
    }
    let names: String = names.into_iter().collect();
    let path = root().join("cli/src/commands/sim/mutant_names.txt");
    if std::env::var_os("SYNOD_REWRITE_DOCS").is_some() {
        std::fs::write(&path, &names).unwrap();
    }
    assert!(
        std::fs::read_to_string(path).unwrap() == names,
        "the list of mutants is outdated; this rewrites it:\n\
         SYNOD_REWRITE_DOCS=1 cargo test -p synod-cli --test it mutants::generated"
    );
}
