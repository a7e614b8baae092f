//! Tests changes to the chain rules with real processes: closed networks, account allowlists, free
//! transactions and minting.

use serde_json::{Value, json};

use crate::node::snapshots::{base_height, enable_pruning, use_short_snapshot_interval};
use crate::support::net::Net;
use crate::support::ran;

/// Init code of a contract that does nothing.
const EMPTY_CONTRACT: &str = "0x60015ff3";

/// Runs the command at the end of a hint, with `guest` for the name that it leaves open.
#[track_caller]
fn run_hinted_command(net: &Net, hint: &str) {
    net.follow_hint(&hint.replace("NAME", "guest"));
}

fn peer_count(net: &Net, node: usize) -> u64 {
    net.json(&["chain", "status", "--rpc", &net.rpc(node)])["peers"].as_u64().unwrap()
}

/// Waits until a node says that it is refused, and returns its hint.
fn wait_for_rejection_hint(net: &Net, node: usize) -> String {
    let doctor = ["doctor", "--rpc", &net.rpc(node), "--json"].map(str::to_owned);
    let error = || {
        let stderr = net.synod(&doctor.each_ref().map(String::as_str)).stderr;
        serde_json::from_slice::<Value>(&stderr).unwrap_or_default()["error"].clone()
    };
    net.until("the refusal", || error()["code"] == "not_listed");
    error()["hint"].as_str().unwrap().to_owned()
}

#[test]
fn a_closed_network_exchanges_no_data_with_unlisted_or_denied_nodes() {
    let (net, _) = Net::up(&[]);
    net.join();
    net.pay(0);
    net.until_same_tip(&[0, 4]);
    let closed = net.synod(&["validator", "set", "closed=true", "--yes"]);
    let stderr = String::from_utf8(closed.stderr).unwrap();
    assert!(
        closed.status.success() && stderr.contains("will be cut off") && stderr.contains("require no token"),
        "{stderr}"
    );

    let hint = wait_for_rejection_hint(&net, 4);
    let log = net.folder(4).join("logs/node.log");
    net.until("the hint in the log", || std::fs::read_to_string(&log).unwrap().contains(&hint));
    // Each member closes its connection when it reaches the new epoch.
    (0..4).for_each(|member| net.until_fact(member, "epoch", "1"));
    net.until("no peer", || peer_count(&net, 4) == 0);
    let height = net.head(4).0;
    let pay = [
        "wallet",
        "send",
        "--from",
        "dev7",
        "--to",
        "dev8",
        "1",
        "--wait",
        "submitted",
        "--rpc",
        &net.rpc(4),
    ]
    .map(str::to_owned);
    let waiting = net.json(&pay.each_ref().map(String::as_str))["id"].as_str().unwrap().to_owned();
    net.pay(0);
    net.pay(1);
    assert_eq!((net.head(4).0, peer_count(&net, 4)), (height, 0));
    assert_eq!(
        crate::support::call_rpc(&net.rpc(0), "synod_transaction", json!([waiting])).unwrap()["status"],
        "unknown"
    );

    run_hinted_command(&net, &hint);
    net.until_same_tip(&[0, 4]);
    let other = synod_types::rules::NodeId([7; 32]).to_string();
    assert_eq!(net.error(&["validator", "allow", "node", "guest", "--peer", &other])["code"], "name_taken");
    net.json(&["validator", "deny", "node", "guest"]);
    wait_for_rejection_hint(&net, 4);
    // A node that joins is listed by itself, and as a member it needs no entry.
    net.join();
    net.until_same_tip(&[0, 5]);
    net.json(&["validator", "add", "5"]);
    net.json(&["validator", "deny", "node", "5"]);
    net.pay(5);
    assert_eq!(peer_count(&net, 4), 0);
}

#[test]
fn a_node_that_joins_a_closed_network_without_a_quorum_is_listed_by_the_hinted_command() {
    let (net, _) = Net::up(&["--closed"]);
    net.pay(0);
    for member in ["2", "3"] {
        net.json(&["testnet", "stop", member]);
    }
    let refused = ran(net.synod(&["testnet", "join", "--json"]));
    assert_eq!(refused.error_code(3), "not_ready");

    net.json(&["testnet", "start", "2"]);
    net.follow_hint(refused.error(3)["hint"].as_str().unwrap());
    net.until_same_tip(&[0, 4]);
}

#[test]
fn a_fee_free_network_rejects_unlisted_senders_and_accepts_listed_ones_without_funds() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--free", "--mintable"]);
    net.json(&["wallet", "send", "--from", "dev1", "--to", "dev2", "all"]);
    assert_eq!(net.error(&["validator", "set", "free=false", "--from", "dev1"])["code"], "no_way_back");
    // The account that carries the change is not listed.
    net.json(&["validator", "set", "senders=listed"]);
    let pay = ["wallet", "send", "--from", "dev1", "--to", "dev2", "0"];
    let refusal = net.error(&pay);
    assert_eq!(refusal["code"], "not_permitted", "{refusal}");
    run_hinted_command(&net, refusal["hint"].as_str().unwrap());
    assert_eq!(net.json(&pay)["fee"], "0");

    let code = net.0.path().join("empty.bin");
    std::fs::write(&code, EMPTY_CONTRACT).unwrap();
    let deploy = ["contract", "deploy", code.to_str().unwrap(), "--from", "dev1"];
    let refusal = net.error(&deploy);
    run_hinted_command(&net, refusal["hint"].as_str().unwrap_or_else(|| panic!("{refusal}")));
    net.json(&deploy);

    net.json(&["validator", "mint", "2.5", "--to", "dev1"]);
    let rules = net.json(&["chain", "rules"]);
    assert_eq!((&rules["issued"], &rules["burnt"]), (&json!("2500000000000000000"), &json!("0")), "{rules}");
    assert_eq!(rules["supply"], "20000002500000000000000000");
    let history = String::from_utf8(net.synod(&["wallet", "history", "dev1"]).stdout).unwrap();
    assert!(history.contains("+2.5 SYN  minted by the committee"), "{history}");

    // Without a quorum a payment waits, and can be cancelled at price 0.
    for node in ["1", "2"] {
        net.json(&["testnet", "stop", node]);
    }
    let late = ["wallet", "send", "--from", "dev1", "--to", "dev2", "1", "--wait", "submitted"];
    net.json(&late);
    let id = net.json(&[&late[..], &["--again"]].concat())["id"].as_str().unwrap().to_owned();
    assert_eq!(net.error(&["wallet", "bump", &id])["code"], "no_fees");
    let cancel = net.json(&["wallet", "cancel", &id, "--wait", "submitted"]);
    let status = crate::support::call_rpc(&net.rpc(0), "synod_transaction", json!([cancel["id"]])).unwrap();
    assert_eq!(
        (&status["status"], &status["transaction"]["max_fee"]),
        (&json!("pending"), &json!("0")),
        "{status}"
    );
}

/// Node 3 follows. It is off while the rules change, and afterwards the members that it knows are down.
#[test]
#[ignore = "long: .ci/long runs it"]
fn a_follower_that_was_off_catches_up_from_unknown_peers_by_blocks_and_by_snapshot() {
    let (net, _) = Net::up(&["--ordering", "zab", "--closed", "--fork", "cancun"]);
    for _ in 3..5 {
        net.join();
    }
    net.until_same_tip(&[0, 3, 4]);
    for node in [3, 4] {
        net.json(&["testnet", "stop", &node.to_string()]);
        use_short_snapshot_interval(&net, node);
    }
    net.json(&["testnet", "start", "4"]);

    net.json(&["validator", "add", "4"]);
    net.json(&["validator", "set", "fork=osaka", "block_gas=30000000"]);
    net.json(&["validator", "set", "base_fee_floor=3gwei"]);
    net.json(&["validator", "set", "ethereum_transactions=false"]);
    net.json(&["validator", "allow", "account", "dev1", "dev2"]);
    while net.head(0).0 < 9 {
        net.pay(0);
    }
    net.until_same_tip(&[0, 4]);
    net.until("a snapshot", || {
        net.json(&["chain", "status", "--rpc", &net.rpc(4)])["snapshot_height"] == json!(8)
    });
    let rules = net.json(&["chain", "rules"]);
    assert_eq!((&rules["fork"], &rules["since"]["fork"]), (&json!("osaka"), &json!(5)), "{rules}");
    assert_eq!(net.json(&["chain", "rules", "--at", "4"])["fork"], "cancun");
    for node in ["0", "1", "2"] {
        net.json(&["testnet", "stop", node]);
    }

    enable_pruning(&net, 3);
    let folder = net.0.path().join("testnet/node3");
    let settings = std::fs::read_to_string(folder.join("node.toml")).unwrap();
    for (beyond, first_block) in [("1000000", 0), ("4", 8)] {
        // Without its blocks, it knows only the members of the genesis.
        for lost in ["blocks", "index", "certificates", "snapshots"] {
            let _ = std::fs::remove_dir_all(folder.join(lost));
        }
        let changed = settings.replace("snapshot_beyond = 4", &format!("snapshot_beyond = {beyond}"));
        std::fs::write(folder.join("node.toml"), changed).unwrap();
        net.json(&["testnet", "start", "3"]);
        net.until("its first block", || base_height(&net, 3) == Some(first_block));
        net.until_same_tip(&[3, 4]);
        assert_eq!(net.json(&["chain", "rules", "--rpc", &net.rpc(3)]), rules);
        net.json(&["testnet", "stop", "3"]);
    }
}
