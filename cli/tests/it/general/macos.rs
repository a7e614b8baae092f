//! Tests the differences of macOS that Linux can imitate.

use std::path::Path;

use crate::support::net::Net;
use crate::support::shell::Shell;
use crate::support::{find_on_path, port_flags, report_skipped};

#[test]
fn a_test_network_needs_neither_proc_nor_socket_tuning() {
    if find_on_path("ps").is_none() {
        return report_skipped("a test network without /proc needs `ps`");
    }
    let net = Net::new();
    let mut shell = Shell::with_synod(net.0.path());
    if cfg!(target_os = "linux") {
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/restricted_system.c");
        let compiler = find_on_path("cc").unwrap();
        shell.run(&format!("'{}' -shared -fPIC -o restricted.so '{source}'", compiler.display()));
        shell.run("export LD_PRELOAD=\"$PWD/restricted.so\"");
    }
    shell.run(&format!("synod testnet up --ordering paxos --nodes 3 --faults {}", port_flags().join(" ")));
    shell.run("synod wallet send --from dev0 --to dev1 1");

    shell.run("synod testnet fault pause 2");
    let pid = std::fs::read_to_string(net.folder(2).join("node.pid")).unwrap().trim().parse().unwrap();
    net.until("the pause", || synod_testnet::process::is_paused(pid));
    assert!(shell.run_to_exit_code("synod testnet start 2", 1).contains("paused"));

    std::fs::remove_file(net.folder(1).join("node.pid")).unwrap();
    assert!(shell.run("synod testnet down").contains("node0, node1, node2"));
}

#[test]
fn a_home_directory_with_the_metadata_files_of_macos_works_unchanged() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    let mut shell = Shell::with_synod(net.0.path());
    let token = concat!(env!("CARGO_MANIFEST_DIR"), "/../vm/contracts/out/Token.json");
    shell.run(&format!("synod contract deploy '{token}' --args Gold GLD 1000 --from dev0"));
    shell.run("synod wallet new alice");
    shell.run("synod wallet send --from dev0 --to alice 1 --reference rent");
    shell.run("synod testnet snapshot first");
    let queries = [
        "synod contract list",
        "synod contract call token symbol",
        "synod wallet list",
        "synod wallet payments",
        "synod chain evidence",
    ];
    let before = queries.map(|query| shell.run(query));

    shell.run("synod testnet down");
    add_metadata_files(net.0.path());
    shell.run("synod chain check testnet/node0");
    shell.run("synod testnet up");
    assert_eq!(queries.map(|query| shell.run(query)), before);
    shell.run("synod wallet send --from dev0 --to alice 2 --reference repairs");
    shell.run("synod testnet restore first");
}

fn add_metadata_files(directory: &Path) {
    const CONTENTS: &[u8] = b"\x00\x05\x16\x07\xff";
    let entries: Vec<_> = std::fs::read_dir(directory).unwrap().map(Result::unwrap).collect();
    for entry in entries {
        if entry.path().is_dir() {
            add_metadata_files(&entry.path());
        }
        std::fs::write(directory.join(format!("._{}", entry.file_name().display())), CONTENTS).unwrap();
    }
    std::fs::write(directory.join(".DS_Store"), CONTENTS).unwrap();
}
