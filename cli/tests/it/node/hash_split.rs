//! Tests a committee whose halves compute different block hashes: the alarm, and the procedure "Members compute
//! different hashes" in `docs/recovery.md`.
//!
//! The rebuilt members fetch the final blocks from their peers, and execute the uncertified blocks again from
//! the votes that they kept. No member therefore has to rejoin, and no payment is lost.

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::test_accounts::dev_key;
use synod_types::{Bytes, Gas, Genesis, NativeTransaction, Transaction, U256};

use crate::support::call_rpc;
use crate::support::deadline::RunInTime;
use crate::support::net::Net;

const MEMBERS: [usize; 4] = [0, 1, 2, 3];
/// The members that run the other build.
const DIFFERING: [usize; 2] = [2, 3];

/// Returns a copy of the binary that words one failure of a committee change differently. The words are part
/// of a format string, because the optimiser can turn a plain literal into instructions.
fn binary_with_different_receipts(net: &Net) -> PathBuf {
    let path = net.0.path().join("synod");
    // Child processes write the file. If this process did, a concurrent fork could keep it open and unexecutable.
    let script =
        r#"LC_ALL=C sed 's/bytes follow the value/bytes follow the VALUE/g' "$0" >"$1" && chmod +x "$1""#;
    let made =
        Command::new("sh").args(["-c", script, env!("CARGO_BIN_EXE_synod")]).arg(&path).output_in_time();
    assert!(made.status.success(), "{made:?}");
    path
}

/// Submits a committee change that fails because of trailing bytes.
fn send_failing_change(net: &Net, genesis: &Genesis, nonce: u64) {
    let key = dev_key(3);
    let transaction = NativeTransaction {
        chain_id: genesis.chain_id,
        sender: key.public(),
        nonce,
        max_fee: 1_000_000_000_000,
        max_tip: 1_000_000_000,
        gas_limit: Gas(700_000),
        to: Some(COMMITTEE_ADDRESS),
        value: U256::ZERO,
        data: Bytes::from_static(&[0; 35]),
        access_list: Vec::new(),
        valid_until: None,
    };
    let raw = Bytes::from(Transaction::Native(transaction.sign(genesis.hash(), &key)).to_bytes());
    net.until("the mempool to admit it", || call_rpc(&net.rpc(0), "synod_submit", json!([raw])).is_ok());
}

/// Starts a committee of two builds, and makes `depth` different blocks. Also returns the first one's height.
fn network_with_hash_split(ordering: &str, depth: u64) -> (Net, u64) {
    let (net, _) = Net::up(&["--ordering", ordering, "--nodes", "4"]);
    // Give each transaction its own block. The change also ends an epoch, which the rebuilt members must pass
    // through without losing their votes.
    net.json(&["validator", "set", "block_transactions=1", "--yes"]);
    let other_build = binary_with_different_receipts(&net);
    for node in DIFFERING {
        let number = node.to_string();
        net.until_probe_passes(node, "to-stop");
        net.json(&["testnet", "stop", &number]);
        let mut start = Command::new(&other_build);
        let started =
            start.args(["testnet", "start", &number]).env("SYNOD_HOME", net.0.path()).output_in_time();
        assert!(started.status.success(), "{started:?}");
        net.until_probe_passes(node, "voting");
    }
    net.pay(0);
    net.until_same_tip(&MEMBERS);

    let genesis = std::fs::read_to_string(net.folder(0).join("genesis.json")).unwrap();
    let genesis = Genesis::from_json(&genesis).unwrap();
    send_failing_change(&net, &genesis, 0);
    let mut height = 0;
    net.until("the alarm", || {
        height = net.metric(0, "synod_hash_split_height").unwrap_or(0);
        height > 0
    });
    for nonce in 1..depth {
        send_failing_change(&net, &genesis, nonce);
    }
    net.until("the uncertified blocks", || net.head(0).0 + 1 >= height + depth);
    (net, height)
}

fn assert_split_is_reported(net: &Net, height: u64) {
    for node in MEMBERS {
        let others = if DIFFERING.contains(&node) { "node0 and node1" } else { "node2 and node3" };
        for kind in ["", "voting", "to-stop"] {
            net.until_probe_fails(node, kind, &format!("{others} attested another hash for block {height}"));
        }
        let log = std::fs::read_to_string(net.folder(node).join("logs/node.log")).unwrap();
        assert!(log.contains("a member attests another block hash"), "{log}");
    }
    let diagnosis = net.assert_fails_with(&["doctor"], &format!("attested another hash for block {height}"));
    assert_eq!(diagnosis["code"], "hash_split");
}

/// Follows the manual's procedure.
fn run_recovery_procedure(net: &Net, height: u64) {
    net.json(&["testnet", "down"]);
    for node in MEMBERS {
        let folder = net.folder(node).display().to_string();
        let audit = net.json(&["chain", "audit", &folder]);
        assert!(audit["nodes"][0]["certified"].as_u64().unwrap() < height, "{audit}");
    }
    for node in DIFFERING {
        for name in ["blocks", "index"] {
            std::fs::remove_dir_all(net.folder(node).join(name)).unwrap();
        }
    }
    net.json(&["testnet", "up"]);
}

fn assert_split_is_repaired(ordering: &str, depth: u64) {
    let (net, height) = network_with_hash_split(ordering, depth);
    assert_split_is_reported(&net, height);
    let (tip, hash) = net.head(0);
    run_recovery_procedure(&net, height);
    for node in MEMBERS {
        net.until("the kept blocks to become final", || {
            net.metric(node, "synod_settled_height") >= Some(tip)
        });
        net.until_probe_passes(node, "voting");
        assert_eq!(
            call_rpc(&net.rpc(node), "synod_block", json!([tip])).unwrap()["hash"],
            Value::from(&*hash)
        );
        assert_eq!(call_rpc(&net.rpc(node), "synod_evidence", json!([])).unwrap(), json!([]));
    }
    net.pay(3);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "patching the binary would break its code signature")]
fn gen_21_a_split_is_reported_and_repaired_from_the_kept_votes() {
    assert_split_is_repaired("pbft", 3);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn shallow_and_deep_splits_are_repaired_under_pbft() {
    assert_split_is_repaired("pbft", 1);
    assert_split_is_repaired("pbft", 256);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn shallow_and_deep_splits_are_repaired_under_bpcon() {
    assert_split_is_repaired("bpcon", 1);
    assert_split_is_repaired("bpcon", 256);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn shallow_and_deep_splits_are_repaired_under_paxos() {
    assert_split_is_repaired("paxos", 1);
    assert_split_is_repaired("paxos", 256);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn shallow_and_deep_splits_are_repaired_under_fast_paxos() {
    assert_split_is_repaired("fast-paxos", 1);
    assert_split_is_repaired("fast-paxos", 256);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn shallow_and_deep_splits_are_repaired_under_zab() {
    assert_split_is_repaired("zab", 1);
    assert_split_is_repaired("zab", 256);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn shallow_and_deep_splits_are_repaired_under_epaxos() {
    assert_split_is_repaired("epaxos", 1);
    assert_split_is_repaired("epaxos", 256);
}
