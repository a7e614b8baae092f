//! Tests that `synod doctor` diagnoses operational problems on real processes: lost members and vote
//! journals, ports in use, copied home directories, and incomplete networks.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::support::net::{Net, PAY, testnet_up_arguments};
use crate::support::port_flags;

/// The command's exit code, and its output on both streams.
fn exit_code_and_output(net: &Net, arguments: &[&str]) -> (i32, String) {
    let output = net.synod(arguments);
    let text = [output.stdout, output.stderr].concat();
    (output.status.code().unwrap(), String::from_utf8(text).unwrap())
}

fn wipe_node_data(net: &Net, node: usize) {
    net.json(&["testnet", "stop", &node.to_string(), "--kill"]);
    let folder = net.0.path().join(format!("testnet/node{node}"));
    for lost in ["votes", "blocks", "certificates", "index", "follower", "snapshots"] {
        let _ = std::fs::remove_dir_all(folder.join(lost));
    }
    let _ = std::fs::remove_file(folder.join("pool.log"));
    net.json(&["testnet", "start", &node.to_string()]);
}

#[test]
fn after_a_quorum_loses_its_vote_journals_a_new_network_starts_from_the_certified_balances() {
    let (net, _) = Net::up(&[]);
    net.json(&[
        "wallet",
        "send",
        "--from",
        "dev1",
        "--to",
        "0x00000000000000000000000000000000000000aa",
        "12.5",
        "--yes",
    ]);
    wipe_node_data(&net, 3);
    net.until("the member that lost its vote to say so", || {
        let (code, text) = exit_code_and_output(&net, &["doctor", "--rpc", &net.rpc(3)]);
        code == 1
            && text.contains("this node is member node3 and does not vote")
            && text.contains("rejoin node3")
    });
    wipe_node_data(&net, 2);
    net.until("doctor to say that it is over", || {
        let (code, text) = exit_code_and_output(&net, &["doctor"]);
        code == 1 && text.contains("can never decide again") && text.contains("synod validator balances")
    });

    let file = net.0.path().join("balances.txt").display().to_string();
    let running = exit_code_and_output(&net, &["validator", "balances", "0", "--out", &file]);
    assert!(running.0 == 1 && running.1.contains("stop it first"), "{running:?}");
    net.json(&["testnet", "down"]);
    let written = net.json(&["validator", "balances", "0", "--out", &file]);
    assert!(written["height"] == 1 && written["signers"].as_u64() >= Some(3), "{written}");
    let text = std::fs::read_to_string(&file).unwrap();
    assert!(text.contains("=12500000000000000000wei\n"), "{text}");
    let again = exit_code_and_output(&net, &["validator", "balances", "1", "--out", &file]);
    assert_ne!(again.0, 0, "a file that is there stays: {again:?}");

    std::fs::write(net.0.path().join("password"), "correct horse\n").unwrap();
    let folder = net.0.path().join("next");
    let password = net.0.path().join("password");
    let folder = folder.display().to_string();
    let password = password.display().to_string();
    let init = ["init", &folder, "--ordering", "pbft", "--alloc-file", &file, "--password-file", &password];
    let nodes = ["a", "b", "c", "d"]
        .map(|name| format!("{name}=127.0.0.1:3{}", 1000 + u32::from(name.as_bytes()[0])));
    let nodes = nodes.iter().flat_map(|node| ["--node", node.as_str()]);
    net.json(&init.into_iter().chain(nodes).collect::<Vec<_>>());
    let genesis: Value =
        serde_json::from_str(&std::fs::read_to_string(Path::new(&folder).join("genesis.json")).unwrap())
            .unwrap();
    let alloc: Vec<&Value> = genesis["alloc"].as_object().unwrap().values().collect();
    assert_eq!(alloc, ["12500000000000000000"], "{genesis}");
}

#[test]
fn validator_remove_rejects_a_number_that_could_mean_two_members() {
    let (net, _) = Net::up(&[]);
    for name in ["node4", "node5"] {
        net.join();
        net.json(&["validator", "add", name]);
    }
    net.json(&["validator", "remove", "node0"]);
    net.until("the next epoch", || net.json(&["chain", "validators"])["epoch"] == 3);
    let (code, text) = exit_code_and_output(&net, &["validator", "remove", "3", "--yes"]);
    assert!(code == 2 && text.contains("node3 or node4"), "{text}");
    let (code, text) = exit_code_and_output(&net, &["mine", "--to", "dev0"]);
    assert!(code == 1 && text.contains("a committee orders this network"), "{text}");
}

#[test]
fn a_payment_never_goes_to_another_homes_network() {
    let ports = port_flags();
    let own = Net::new();
    let other = Net::new();
    let line = testnet_up_arguments(&["--ordering", "pow", "--nodes", "1", "--mine", "0"], &ports);
    own.json(&line);
    own.json(&["testnet", "down"]);
    other.json(&line);
    for named in [&[][..], &["--rpc", &own.rpc(0)]] {
        let refused = own.synod(&[&PAY[..], named, &["--json"]].concat());
        assert_eq!(refused.status.code(), Some(6), "{refused:?}");
        assert!(String::from_utf8_lossy(&refused.stderr).contains("wrong_network"), "{refused:?}");
    }
    let (_, text) = exit_code_and_output(&own, &["doctor"]);
    assert!(text.contains("another network answers there"), "{text}");

    // Its own network comes up beside the other one, on free ports.
    let started = own.json(&["testnet", "up"]);
    assert!(!started["moved"].as_array().unwrap().is_empty(), "{started}");
    assert_eq!(own.json(&["chain", "status"])["genesis_hash"], started["endpoints"]["genesis_hash"]);
}

#[test]
fn a_copied_home_runs_its_own_nodes() {
    let (first, _) = Net::up(&["--ordering", "pow", "--nodes", "2", "--mine", "0"]);
    let copy = Net::new();
    let mut command = Command::new("cp");
    command.arg("-r").arg(first.0.path().join("testnet")).arg(copy.0.path());
    // A running node may rename a temporary file that `cp` has already listed.
    first.until("a complete copy", || command.status().unwrap().success());
    // The original is running, and the copy's files contain its process ids.
    assert_eq!(copy.json(&["testnet", "status"])["nodes"][0]["state"], "stopped");
    assert_eq!(copy.json(&["testnet", "down"])["nodes"], json!([]));
    assert_eq!(first.json(&["testnet", "status"])["nodes"][0]["state"], "ready");
    first.json(&["testnet", "down"]);
    let started = copy.json(&["testnet", "up"]);
    let folder = started["endpoints"]["nodes"][1]["folder"].as_str().unwrap();
    assert!(Path::new(folder).starts_with(copy.0.path()), "{started}");
    assert_eq!(first.json(&["testnet", "status"])["nodes"][1]["state"], "stopped");
}

#[test]
fn testnet_up_recovers_from_an_interrupted_creation_and_explains_a_mismatched_network() {
    let net = Net::new();
    let ports = port_flags();
    let line = testnet_up_arguments(&["--ordering", "pow", "--nodes", "1", "--mine", "0"], &ports);
    // An earlier `testnet up` was interrupted while it made the folders.
    let root = net.0.path().join("testnet");
    std::fs::create_dir_all(root.join("node0")).unwrap();
    std::fs::write(root.join("node0/node.key"), "half").unwrap();
    net.json(&line);
    net.json(&["testnet", "down"]);
    let (code, text) = exit_code_and_output(&net, &["testnet", "up", "--ordering", "pbft"]);
    assert!(code == 1 && text.contains("made with pow, not with pbft"), "{text}");
    assert_eq!(
        net.json(&["testnet", "status"])["nodes"][0]["state"],
        "stopped",
        "it was not started silently"
    );

    // If `network.json` is lost, `testnet up` does not delete the chain, and its advice works.
    net.json(&["testnet", "up"]);
    net.json(&["testnet", "down"]);
    std::fs::remove_file(root.join("network.json")).unwrap();
    let (code, text) = exit_code_and_output(&net, &line);
    assert!(code == 1 && text.contains("synod testnet reset --only"), "{text}");
    net.json(&["testnet", "reset", "--only"]);
    net.json(&line);
}
