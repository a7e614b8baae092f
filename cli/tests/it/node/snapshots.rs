//! Tests real nodes that join late. If they prune, or if no peer has the blocks, they start from a state snapshot,
//! and report which blocks they lack.

use serde_json::{Value, json};

use crate::support::net::Net;

fn status(net: &Net, node: usize) -> Value {
    net.json(&["chain", "status", "--rpc", &net.rpc(node)])
}

/// The height above which a node has blocks; `None` while it does not answer.
pub(crate) fn base_height(net: &Net, node: usize) -> Option<u64> {
    let asked = net.synod(&["chain", "status", "--json", "--rpc", &net.rpc(node)]);
    serde_json::from_slice::<Value>(&asked.stdout).ok()?["base_height"].as_u64()
}

/// Test networks have few blocks. So a node makes a snapshot every 4 blocks, and prefers one if it prunes and is 4
/// blocks behind.
pub(crate) fn use_short_snapshot_interval(net: &Net, node: usize) {
    let path = net.folder(node).join("node.toml");
    let text = std::fs::read_to_string(&path).unwrap();
    let small = text
        .replace("snapshot_every = 10000", "snapshot_every = 4")
        .replace("snapshot_beyond = 10000", "snapshot_beyond = 4");
    assert_ne!(small, text);
    std::fs::write(path, small).unwrap();
}

/// Enables pruning, so that the node prefers a snapshot. The node keeps more blocks than a test makes.
pub(crate) fn enable_pruning(net: &Net, node: usize) {
    let path = net.folder(node).join("node.toml");
    let text = std::fs::read_to_string(&path).unwrap();
    assert!(text.contains("[storage]"));
    std::fs::write(path, text.replace("[storage]", "[storage]\nkeep = \"100000 blocks\"")).unwrap();
}

/// Any of these nodes may serve the snapshot, and a node that has only an older one serves that.
fn until_all_have_snapshot_8(net: &Net, nodes: &[usize]) {
    for node in nodes {
        net.until(&format!("snapshot 8 at node{node}"), || status(net, *node)["snapshot_height"] == json!(8));
    }
}

fn delete_node_directories(net: &Net, node: usize, folders: &[&str]) {
    for lost in folders {
        std::fs::remove_dir_all(net.folder(node).join(lost)).unwrap();
    }
}

fn balance(net: &Net, node: usize) -> Value {
    net.json(&["wallet", "balance", "dev5", "--rpc", &net.rpc(node)])["accounts"].clone()
}

#[test]
fn a_pruning_member_without_its_blocks_syncs_from_a_snapshot_and_reports_the_missing_history() {
    let (net, _) = Net::up(&[]);
    for node in 0..4 {
        net.json(&["testnet", "stop", &node.to_string()]);
        use_short_snapshot_interval(&net, node);
        net.json(&["testnet", "start", &node.to_string()]);
    }
    net.pay(0);
    // A fifth member, so that the proof leads over two committees.
    net.join();
    net.json(&["validator", "add", "4"]);
    net.until("the fifth votes", || status(&net, 4)["facts"]["votes"] == "true");
    net.json(&["testnet", "stop", "4"]);
    use_short_snapshot_interval(&net, 4);
    enable_pruning(&net, 4);
    while net.head(0).0 < 10 {
        net.pay(0);
    }
    until_all_have_snapshot_8(&net, &[0, 1, 2, 3]);
    assert_eq!(status(&net, 0)["base_height"], json!(0));

    delete_node_directories(&net, 4, &["blocks", "index", "certificates"]);
    net.json(&["testnet", "start", "4"]);
    // The node restarts from the snapshot, and does not answer until then.
    net.until("the snapshot at the fifth", || base_height(&net, 4) == Some(8));
    net.until_same_tip(&[0, 1, 2, 3, 4]);
    assert_eq!(balance(&net, 4), balance(&net, 0));
    // Another member stops. Four of five must vote, so this payment needs the restored one.
    net.json(&["testnet", "stop", "3"]);
    net.pay(0);
    net.json(&["testnet", "start", "3"]);

    let old = net.error(&["chain", "block", "3", "--rpc", &net.rpc(4)]);
    assert_eq!(old["code"], "pruned", "{old}");
    assert!(old["message"].as_str().unwrap().contains("keeps blocks from height 9 on"), "{old}");
    net.json(&["chain", "block", "9", "--rpc", &net.rpc(4)]);
    let shown = net.synod(&["chain", "status", "--rpc", &net.rpc(4)]);
    let shown = String::from_utf8(shown.stdout).unwrap();
    assert!(shown.contains("blocks   from 9 on; this node has pruned the earlier ones"), "{shown}");
    // Its proofs can be verified with the genesis alone, over the committees before its first block.
    let proof = net.0.path().join("proof.json").display().to_string();
    let genesis = net.0.path().join("testnet/genesis.json").display().to_string();
    net.json(&["chain", "proof", "dev5", "--out", &proof, "--rpc", &net.rpc(4)]);
    net.json(&["chain", "verify", &proof, "--genesis", &genesis, "--account", "dev5"]);

    // After a restart without its index, it starts from the snapshot (STO-4).
    net.json(&["testnet", "stop", "4"]);
    delete_node_directories(&net, 4, &["index"]);
    net.json(&["testnet", "start", "4"]);
    net.pay(0);
    net.until_same_tip(&[0, 1, 2, 3, 4]);
    assert_eq!((&status(&net, 4)["base_height"], balance(&net, 4)), (&json!(8), balance(&net, 0)));
    let history = net.json(&["wallet", "history", "dev5", "--rpc", &net.rpc(4)]);
    assert_eq!(history["base_height"], json!(8), "what is missing is said: {history}");

    // If no peer has the missing blocks any more, a node takes a snapshot, however few blocks that saves (GEN-13).
    for node in 0..4 {
        net.json(&["testnet", "stop", &node.to_string()]);
    }
    delete_node_directories(&net, 3, &["blocks", "index", "certificates", "snapshots"]);
    enable_pruning(&net, 3);
    let path = net.folder(3).join("node.toml");
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(path, text.replace("snapshot_beyond = 4", "snapshot_beyond = 1000000")).unwrap();
    net.json(&["testnet", "start", "3"]);
    net.until("a snapshot from the one who has no blocks", || {
        base_height(&net, 3).is_some_and(|base| base >= 8)
    });
    for node in 0..3 {
        net.json(&["testnet", "start", &node.to_string()]);
    }
    net.pay(0);
    net.until_same_tip(&[0, 1, 2, 3, 4]);
    assert_eq!(balance(&net, 3), balance(&net, 0));
}

/// Returns a committee in which only node0 has block 1, node1 has begun at a snapshot, and node2 is stopped and has no
/// blocks. No node except node1 prunes.
fn committee_with_one_whole_chain() -> Net {
    let (net, _) = Net::up(&["--ordering", "paxos"]);
    net.json(&["testnet", "down"]);
    (0..3).for_each(|node| use_short_snapshot_interval(&net, node));
    enable_pruning(&net, 1);
    net.json(&["testnet", "up"]);
    while net.head(0).0 < 10 {
        net.pay(0);
    }
    until_all_have_snapshot_8(&net, &[0]);
    for node in [1, 2] {
        net.json(&["testnet", "stop", &node.to_string()]);
        delete_node_directories(&net, node, &["blocks", "index", "certificates", "snapshots", "votes"]);
    }
    net.json(&["testnet", "start", "1"]);
    net.until("the snapshot at node1", || base_height(&net, 1) == Some(8));
    net.until_same_tip(&[0, 1]);
    net
}

#[test]
fn a_member_that_does_not_prune_fetches_all_blocks_if_one_peer_has_them() {
    let net = committee_with_one_whole_chain();
    net.json(&["testnet", "start", "2"]);
    net.until_same_tip(&[0, 1, 2]);
    assert_eq!(base_height(&net, 2), Some(0));
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_member_that_does_not_prune_begins_where_the_longest_remaining_history_begins() {
    let (net, _) = Net::up(&["--ordering", "paxos"]);
    net.json(&["testnet", "down"]);
    (0..3).for_each(|node| use_short_snapshot_interval(&net, node));
    net.json(&["testnet", "up"]);
    while net.head(0).0 < 10 {
        net.pay(0);
    }
    until_all_have_snapshot_8(&net, &[0, 2]);
    // node1 prunes only until it has begun at snapshot 8.
    net.json(&["testnet", "stop", "1"]);
    let settings = std::fs::read(net.folder(1).join("node.toml")).unwrap();
    delete_node_directories(&net, 1, &["blocks", "index", "certificates", "snapshots", "votes"]);
    enable_pruning(&net, 1);
    net.json(&["testnet", "start", "1"]);
    net.until("the snapshot at node1", || base_height(&net, 1) == Some(8));
    net.json(&["testnet", "stop", "1"]);
    std::fs::write(net.folder(1).join("node.toml"), settings).unwrap();
    net.json(&["testnet", "start", "1"]);
    while net.head(0).0 < 14 {
        net.pay(0);
    }
    net.until("a newer snapshot at node1", || status(&net, 1)["snapshot_height"].as_u64() > Some(8));

    net.json(&["testnet", "stop", "2"]);
    delete_node_directories(&net, 2, &["blocks", "index", "certificates", "snapshots", "votes"]);
    net.json(&["testnet", "stop", "0"]);
    net.json(&["testnet", "start", "2"]);
    net.until_same_tip(&[1, 2]);
    assert_eq!(base_height(&net, 2), Some(8));
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_member_that_does_not_prune_retries_an_absent_member_before_it_uses_a_snapshot() {
    let net = committee_with_one_whole_chain();
    net.json(&["testnet", "stop", "0"]);
    net.json(&["testnet", "start", "2"]);
    net.until("the snapshot at node2", || base_height(&net, 2) == Some(8));
    net.until_same_tip(&[1, 2]);
    let log = std::fs::read_to_string(net.folder(2).join("logs/node.log")).unwrap();
    assert!(log.contains("retries the silent and unconnected members"), "{log}");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn members_under_crash_tolerant_protocols_also_sync_from_a_snapshot() {
    for ordering in ["paxos", "zab"] {
        let (net, _) = Net::up(&["--ordering", ordering]);
        for node in 0..3 {
            net.json(&["testnet", "stop", &node.to_string()]);
            use_short_snapshot_interval(&net, node);
            net.json(&["testnet", "start", &node.to_string()]);
        }
        while net.head(0).0 < 10 {
            net.pay(0);
        }
        until_all_have_snapshot_8(&net, &[0, 1]);
        // The member loses its blocks and certificates, and keeps its votes.
        net.json(&["testnet", "stop", "2"]);
        delete_node_directories(&net, 2, &["blocks", "index", "certificates"]);
        enable_pruning(&net, 2);
        // With its floor it would fetch all blocks again.
        std::fs::remove_file(net.folder(2).join("floor")).unwrap();
        net.json(&["testnet", "start", "2"]);
        net.until("the snapshot at the third", || base_height(&net, 2).is_some_and(|base| base >= 8));
        net.until_same_tip(&[0, 1, 2]);
        assert_eq!(balance(&net, 2), balance(&net, 0), "{ordering}");
        // Another member stops. Two of three must vote, so this payment needs the restored one.
        net.json(&["testnet", "stop", "0"]);
        net.pay(2);
        net.json(&["testnet", "start", "0"]);
        net.until_same_tip(&[0, 1, 2]);
        assert_eq!(base_height(&net, 0), Some(0), "{ordering}: nobody else began anew");
    }
}
