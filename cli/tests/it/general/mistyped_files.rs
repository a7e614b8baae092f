//! Tests that a command destroys no file that its user has named by mistake.

use std::fs;
use std::path::Path;

use crate::support::Home;
use crate::support::net::Net;

/// Runs `line` with `file` as its last argument, and checks that the command fails and leaves the file as it was.
#[track_caller]
fn assert_is_kept(net: &Net, line: &str, file: &Path) {
    let before = fs::read(file).unwrap();
    let words: Vec<&str> = line.split(' ').chain([file.to_str().unwrap()]).collect();
    assert_eq!(net.error(&words)["code"], "exists", "{line}");
    assert!(fs::read(file).unwrap() == before, "{line}");
}

#[test]
fn proofs_and_logs_replace_no_archive_and_no_file_of_a_node() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    net.pay(0);
    let [archive, proof] = ["chain.synod", "proof.json"].map(|name| net.0.path().join(name));
    net.json(&["chain", "export", "node0", archive.to_str().unwrap()]);
    let [config, genesis, key] =
        ["node.toml", "genesis.json", "node.key"].map(|name| net.folder(0).join(name));
    for file in [&archive, &config, &genesis, &key] {
        assert_is_kept(&net, "chain proof dev0 --out", file);
        assert_is_kept(&net, &format!("node --config {} --log-file", config.display()), file);
    }
    for file in [&archive, &key] {
        assert_is_kept(&net, "validator set block_bytes=1MiB --overwrite --out", file);
    }
    for account in ["dev0", "dev1"] {
        net.json(&["chain", "proof", account, "--out", proof.to_str().unwrap()]);
    }
}

#[test]
fn a_picture_replaces_only_an_earlier_picture_of_its_kind() {
    let net = Net::new();
    let logo = net.0.path().join("logo.svg");
    fs::write(&logo, "<svg xmlns=\"http://www.w3.org/2000/svg\"></svg>").unwrap();
    for line in
        ["bench ordering --all --svg", "sim regions --svg", "sim show pbft --svg", "sim show pbft --html"]
    {
        assert_is_kept(&net, line, &logo);
    }
    let [svg, html] = ["scene.svg", "scene.html"].map(|name| net.0.path().join(name).display().to_string());
    for scene in ["pbft", "paxos"] {
        assert!(net.synod(&["sim", "show", scene, "--svg", &svg, "--html", &html]).status.success());
    }
}

#[test]
fn a_benchmark_leaves_a_directory_with_other_files_as_it_was() {
    let home = Home::new();
    let folder = home.folder().join("data");
    fs::create_dir_all(folder.join("log")).unwrap();
    home.run(&["bench", "log", "--commits", "1", "--folder", "data", "--json"]).json();
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    assert_eq!(fs::read_dir(folder.join("log")).unwrap().count(), 0);
}
