//! Tests the test network features that anvil users expect: a faucet, blocks on demand, and restoring
//! snapshots.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use serde_json::{Value, json};
use synod_files::wallet_lock;
use synod_test_features::wait::until;
use synod_testnet::wallet_copy::WalletLock;
use synod_wallet::{Endpoint, U256, Wallet};

use crate::support;
use crate::support::Home;
use crate::support::deadline::WaitInTime;
use crate::support::net::Net;
use crate::support::node::FakeNode;
use crate::support::wallet_fixture::{WalletFixture, person};

/// An account that Hardhat and anvil fund.
const HARDHAT: &str = "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266";
const SYN: u128 = 1_000_000_000_000_000_000;

/// The spendable SYN of an account.
fn balance(net: &Net, account: &str) -> u128 {
    let balances = net.json(&["wallet", "balance", account]);
    balances["accounts"][0]["spendable"].as_str().unwrap().parse::<u128>().unwrap() / SYN
}

#[test]
fn restoring_a_network_snapshot_is_all_or_nothing() {
    let (net, started) = Net::up(&[]);
    let given = net.json(&["testnet", "faucet", HARDHAT, "5"]);
    assert_eq!(given["balance"], (1_000_005 * SYN).to_string());
    net.until_same_tip(&[0, 1, 2, 3]);
    let saved = net.json(&["testnet", "snapshot", "funded"]);
    assert_eq!(
        (&saved["height"], &saved["nodes"]),
        (&json!(1), &json!(["node0", "node1", "node2", "node3"]))
    );
    assert_eq!(net.error(&["testnet", "snapshot", "funded"])["code"], "name_taken");
    for name in ["a/b", "..", "", "Upper", &"a".repeat(65)] {
        assert_eq!(net.error(&["testnet", "snapshot", name])["code"], "bad_name", "{name}");
    }
    assert_eq!(net.error(&["testnet", "restore", "fundde"])["code"], "no_snapshot");

    // A payment, a contract, and blocks on an idle committee, all after the snapshot.
    let pay = |to: &str| net.json(&["wallet", "send", "--from", "dev1", "--to", to, "7", "--yes"]);
    assert_eq!(pay("dev5")["height"], 2);
    let token = concat!(env!("CARGO_MANIFEST_DIR"), "/../vm/contracts/out/Token.json");
    let deploy = ["contract", "deploy", token, "--args", "Gold", "GLD", "1000", "--from", "dev2", "--yes"];
    net.json(&deploy);
    assert_eq!(net.json(&["testnet", "mine", "3"])["height"], 6);
    net.until_same_tip(&[0, 1, 2, 3]);

    // A node that is stopped on purpose stays so when the others start again after a copy.
    net.json(&["testnet", "stop", "3"]);
    assert_eq!(net.json(&["testnet", "snapshot", "later"])["height"], 6);
    let states = net.json(&["testnet", "status"]);
    let states: Vec<&Value> = states["nodes"].as_array().unwrap().iter().map(|node| &node["state"]).collect();
    assert_eq!(states, ["ready", "ready", "ready", "stopped"]);
    let listed = net.json(&["testnet", "snapshot"]);
    let names: Vec<&Value> =
        listed["snapshots"].as_array().unwrap().iter().map(|snapshot| &snapshot["name"]).collect();
    assert_eq!(names, ["funded", "later"]);

    // On this snapshot, one node does not start. The present chain comes back.
    let snapshots = net.0.path().join("testnet/snapshots");
    let settings = snapshots.join("later/testnet/node1/node.toml");
    let good = std::fs::read_to_string(&settings).unwrap();
    std::fs::write(&settings, good.replace("listen", "listne")).unwrap();
    assert_eq!(net.assert_fails_with(&["testnet", "restore", "later"], "listne")["code"], "not_restored");
    assert_eq!((net.head(0).0, balance(&net, "dev5")), (6, 1_000_007));
    std::fs::remove_dir_all(snapshots.join("later/testnet/node1")).unwrap();
    assert_eq!(
        net.assert_fails_with(&["testnet", "restore", "later"], "node1 is missing")["code"],
        "snapshot_unusable"
    );

    let restored = net.json(&["testnet", "restore", "funded"]);
    assert_eq!(restored["height"], 1);
    net.until_same_tip(&[0, 1, 2, 3]);
    assert_eq!((net.head(0).0, balance(&net, "dev5"), balance(&net, HARDHAT)), (1, 1_000_000, 1_000_005));
    // The wallet does not repeat the payment to dev5, and the contract's name is free again.
    assert_eq!(pay("dev6")["height"], 2);
    assert_eq!((balance(&net, "dev5"), balance(&net, "dev6")), (1_000_000, 1_000_007));
    assert_eq!(net.json(&deploy)["name"], "token");

    // As if the command had ended right after the start of the nodes: the next one keeps the chain on which they run.
    let list = net.0.path().join("testnet/exchange.json");
    std::fs::write(&list, r#"[{"path": "testnet/node0", "existed": false}]"#).unwrap();
    net.json(&["testnet", "snapshot", "--delete", "later"]);
    assert_eq!(balance(&net, "dev6"), 1_000_007);
    let left: Vec<PathBuf> =
        std::fs::read_dir(&snapshots).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert_eq!(left, [snapshots.join("funded")]);
    for name in ["incoming", "replaced", "exchange.json"] {
        assert!(!net.0.path().join("testnet").join(name).exists(), "{name}");
    }
    // What MetaMask gets names this chain and a node of it.
    let chain = net.json(&["testnet", "status"])["ethereum_chain"].clone();
    let id = started["endpoints"]["chain_id"].as_u64().unwrap();
    assert_eq!(chain["chainId"], format!("{id:#x}"));
    assert_eq!(chain["rpcUrls"][0], format!("{}/{id}", net.rpc(0)));
    for reset in [&["testnet", "reset"][..], &["testnet", "reset", "--only"]] {
        assert_eq!(net.assert_fails_with(reset, "1 snapshot (funded)")["code"], "confirmation_needed");
        assert!(snapshots.join("funded").exists());
    }
    net.json(&["testnet", "reset", "--only", "--yes"]);
    assert!(!snapshots.exists());
}

#[test]
fn a_network_is_neither_saved_nor_restored_while_a_command_uses_the_wallet() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    net.json(&["testnet", "snapshot", "saved"]);

    let _command = wallet_lock::shared(&net.0.path().join("testnet")).unwrap();
    for arguments in [["testnet", "restore", "saved"], ["testnet", "snapshot", "later"]] {
        assert_eq!(net.assert_fails_with(&arguments, "payment records")["code"], "busy");
    }
}

#[test]
fn a_killed_restore_is_not_rolled_back_while_a_command_uses_the_wallet() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    net.json(&["testnet", "down"]);
    let root = net.0.path().join("testnet");
    let records = net.0.path().join("records");
    std::fs::write(&records, "restored").unwrap();
    std::fs::write(root.join("exchange.json"), r#"[{"path": "records", "existed": false}]"#).unwrap();

    let command = wallet_lock::shared(&root).unwrap();
    assert_eq!(net.assert_fails_with(&["testnet", "down"], "payment records")["code"], "busy");
    assert!(records.exists());

    drop(command);
    net.json(&["testnet", "down"]);
    assert!(!records.exists());
}

#[test]
fn the_library_locks_the_wallet_only_during_a_payment() {
    let fixture = WalletFixture::open(false);
    let genesis_hash = fixture.json("chain status")["genesis_hash"].as_str().unwrap().parse().unwrap();
    let nodes = [Endpoint::new(&fixture.proxy.url).unwrap()];
    let wallet = Wallet::open(fixture.home.folder(), &nodes, genesis_hash).unwrap();
    let root = fixture.home.folder().join("testnet");
    std::fs::create_dir_all(&root).unwrap();

    let was_locked = Arc::new(OnceLock::new());
    let seen_by_proxy = Arc::clone(&was_locked);
    let root_for_proxy = root.clone();
    fixture.proxy.respond_with(move |call| {
        if call.method == "synod_submit" {
            seen_by_proxy.get_or_init(|| WalletLock::try_exclusive(&root_for_proxy).is_err());
        }
        call.forward()
    });
    wallet.pay_once(&wallet.key("dev1", "").unwrap(), "invoice", person(0), U256::ONE).unwrap();
    assert_eq!(was_locked.get(), Some(&true));
    until("the lock to be free", || WalletLock::try_exclusive(&root).is_ok());
}

#[test]
fn a_command_that_only_reads_contracts_does_not_lock_the_wallet() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    // A command that took the lock would wait until the test's deadline.
    let _restore = WalletLock::try_exclusive(&net.0.path().join("testnet")).unwrap();
    net.json(&["contract", "list"]);
}

#[test]
fn testnet_mine_waits_for_the_miners_blocks_under_proof_of_work() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let mut child = home.start(&["testnet", "mine", "3", "--json"]);
    until("the command to end", || {
        node.mine(0);
        child.try_wait().unwrap().is_some()
    });
    let made = support::ran(child.output_in_time()).json();
    assert!(made["height"].as_u64() >= Some(13), "{made}");
}

#[test]
fn only_a_test_network_has_a_faucet() {
    let node = FakeNode::of(support::node::genesis(false, 1));
    let ran = Home::connected_to(&node).run(&["testnet", "faucet", HARDHAT, "--json"]);
    assert_eq!(ran.error_code(1), "no_testnet");
    assert_eq!(node.submission_count(), 0);
}
