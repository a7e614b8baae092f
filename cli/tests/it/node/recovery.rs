//! Tests the commands that work on real nodes' data directories, with restored backups, lost blocks and full
//! disks.

use std::path::Path;
use std::process::Command;

use serde_json::json;
use synod_api::types::ErrorCode;

use crate::support::call_rpc;
use crate::support::net::{Net, PAY};

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").arg(from).arg(to).status().unwrap().success());
}

#[test]
fn gen_3_chain_import_detects_an_outdated_vote_journal_and_keeps_a_current_one() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3"]);
    let path = |name: &str| net.0.path().join(name);
    // Without the third member, every certificate has the signature of node1.
    net.json(&["testnet", "stop", "2"]);
    net.pay(0);
    net.json(&["testnet", "stop", "1"]);
    for name in ["restored", "old-blocks"] {
        copy(&net.folder(1), &path(name));
    }
    net.json(&["testnet", "start", "1"]);
    for _ in 0..3 {
        net.pay(0);
    }
    net.json(&["testnet", "down"]);
    std::fs::remove_dir_all(path("old-blocks/votes")).unwrap();
    copy(&net.folder(1).join("votes"), &path("old-blocks/votes"));
    for lost in ["blocks", "index", "certificates"] {
        std::fs::remove_dir_all(net.folder(1).join(lost)).unwrap();
    }

    let archive = path("chain.synod").display().to_string();
    net.json(&["chain", "export", "node0", &archive]);
    for (folder, is_outdated) in
        [(path("restored"), true), (path("old-blocks"), false), (net.folder(1), false)]
    {
        let imported = net.json(&["chain", "import", folder.to_str().unwrap(), &archive]);
        assert_eq!(imported["votes_outdated"], is_outdated, "{folder:?}");
        assert_eq!(folder.join("votes").exists(), !is_outdated, "{folder:?}");
    }
}

#[test]
fn a_directory_without_blocks_has_no_state_to_carry_over() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    net.json(&["testnet", "down"]);
    let out = net.0.path().join("state.json");
    net.assert_fails_with(&["validator", "state", "node0", "--out", out.to_str().unwrap()], "no block");
    assert!(!out.exists());
}

#[test]
fn a_node_on_a_full_disk_does_not_claim_to_be_at_block_0() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    net.pay(0);
    let rpc = net.rpc(0);
    net.json(&["testnet", "fault", "disk", "0"]);
    net.until("the node to wait for free space", || {
        net.synod(&[&PAY[..], &["--timeout", "1"]].concat());
        call_rpc(&rpc, "synod_status", json!([]))
            .is_ok_and(|status| status["facts"]["serves_chain"] == "false")
    });
    assert_eq!(call_rpc(&rpc, "eth_blockNumber", json!([])).unwrap_err().code, ErrorCode::NotReady);
    let ask = |method| call_rpc(&rpc, method, json!([])).unwrap();
    let chain_id = ask("synod_status")["chain_id"].as_u64().unwrap();
    assert_eq!(ask("synod_genesis")["chain_id"], chain_id);
    assert_eq!(ask("eth_chainId"), format!("{chain_id:#x}"));
    assert!(ask("eth_syncing")["highestBlock"].is_string(), "a waiting node must not look up to date");
    assert!(call_rpc(&rpc, "eth_chainId", json!([])).is_ok());
    assert!(net.json(&["chain", "status"])["head"]["height"].as_u64() >= Some(1));
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn gen_3_a_restored_member_is_detected_when_its_peers_start_after_its_timeout() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3"]);
    let backup = net.0.path().join("backup");
    net.json(&["testnet", "stop", "1"]);
    copy(&net.folder(1), &backup);
    // Only the first blocks have the signature of node1, so the certificate that it catches up to proves nothing.
    for (stopped, started) in [("2", "1"), ("1", "2")] {
        net.json(&["testnet", "start", started]);
        net.json(&["testnet", "stop", stopped]);
        net.pay(0);
        net.pay(0);
    }
    net.json(&["testnet", "stop", "0"]);
    net.json(&["testnet", "stop", "2"]);
    std::fs::remove_dir_all(net.folder(1)).unwrap();
    copy(&backup, &net.folder(1));
    // As after a restore from a disk image, the node cannot tell that it is a copy.
    synod_node::driver::forget_journal_identity(&net.folder(1)).unwrap();

    net.json(&["testnet", "start", "1"]);
    // The protocol starts only when the wait for peers has timed out. Finding no leader, it then probes for a quorum.
    net.until_fact(1, "phase", "probing");
    net.json(&["testnet", "start", "0"]);
    net.until("the journal to be put aside", || net.folder(1).join("votes.outdated").exists());
}
