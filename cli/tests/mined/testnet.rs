//! Tests a small proof-of-work network of real processes. Its nodes are killed, partitioned and damaged, and
//! must lose nothing.

use std::io::Write as _;

use serde_json::Value;
use synod_test_features::wait::{DEADLINE, poll};

use crate::support::deadline::RunInTime;
use crate::support::net::{Net, logs, testnet_up_arguments};
use crate::support::socket::Subscriber;
use crate::support::{port_flags, ran};

#[test]
fn nodes_killed_under_load_restart_and_lose_no_data() {
    let (net, started) = Net::up(&["--ordering", "pow", "--nodes", "3", "--spacing", "1"]);
    assert_eq!(started["started"].as_array().unwrap().len(), 3);
    let kills = std::env::var("SYNOD_SOAK_KILLS").unwrap_or_else(|_| "3".to_owned());
    let mut soak = net.command(&["testnet", "soak", "--kills", &kills, "--payers", "2", "--json"]);
    let report = ran(soak.output_within(DEADLINE * kills.parse().unwrap())).json();
    assert_eq!(report["violations"], Value::Array(Vec::new()));
    assert!(report["kills"].as_u64().unwrap() >= kills.parse().unwrap());
    assert!(report["submitted"].as_u64().unwrap() > 0);
}

#[test]
fn a_partition_is_healed_and_the_losing_side_reorganises() {
    let (net, _) = Net::up(&["--ordering", "pow", "--spacing", "1", "--faults"]);
    net.until("the first blocks", || net.head(0).0 >= 1 && net.head(3).0 >= 1);
    net.json(&["testnet", "fault", "partition", "0,1", "2,3"]);
    // One node on each side, with a subscriber and a payment that only this side knows.
    let sides = [(0, "dev5", "dev6"), (3, "dev7", "dev8")];
    let mut subscribers = sides.map(|(node, ..)| Subscriber::subscribe_to_blocks(&net.rpc(node)));
    let timeout = DEADLINE.as_secs().to_string();
    let paid = sides.map(|(node, from, to)| {
        let send = ["wallet", "send", "--from", from, "--to", to, "1.5", "--timeout", &timeout];
        net.json(&[&send[..], &["--rpc", &net.rpc(node)]].concat())
    });
    let (before, _) = net.head(0);
    net.until("blocks on both sides", || net.head(0).0 > before + 1 && net.head(3).0 > before + 1);
    let parted = ran(net.synod(&["chain", "diff", "node0", "3", "--json"]));
    assert!(parted.code == 1 && parted.stderr.contains("chains_differ"), "{parted:?}");
    let found: Value = serde_json::from_str(&parted.stdout).unwrap();
    assert!(found["left"]["first_own_block"] != found["right"]["first_own_block"], "{found}");
    let fields = found["first_different_fields"].to_string();
    assert!(fields.contains("commitment.state_root"), "each side paid another miner: {found}");
    assert!(!found["accounts"].as_array().unwrap().is_empty(), "{found}");
    net.json(&["testnet", "fault", "heal"]);
    net.until("one chain", || {
        let heads: Vec<_> = (0..4).map(|node| net.head(node)).collect();
        heads.array_windows().all(|[previous, next]| previous == next)
    });
    // A new block may reach one of the two first; then one chain continues the other.
    net.until("no difference", || net.synod(&["chain", "diff", "0", "3"]).status.success());
    // The losing side's payment came back to the pool, and is in a block of the other branch.
    for payment in &paid {
        net.until("a payment in the chain of all", || {
            (0..4).all(|node| block_of(&net, node, payment).is_some())
        });
    }
    let mut left = 0;
    for ((subscriber, (node, ..)), payment) in subscribers.iter_mut().zip(sides).zip(&paid) {
        // The miners still compete, so the payment may have left the chain again for a moment.
        let new = poll(|| block_of(&net, node, payment)).expect("the payment is in a block");
        let old = payment["block_hash"].as_str().unwrap();
        subscriber.follow_to(|| net.head(node).1);
        if old != new {
            let was_notified = subscriber.reverted.iter().any(|block| block == old);
            assert!(was_notified, "who subscribes to node {node} hears that its payment's block left");
            left += 1;
        }
    }
    assert!(left >= 1, "one side lost");
    let reorganised = (0..4).any(|node| {
        let log = net.0.path().join(format!("testnet/node{node}/logs/node.log"));
        std::fs::read_to_string(log).unwrap().contains("switched to a branch with more work")
    });
    assert!(reorganised, "one side must have lost{}", logs(net.0.path()));
}

/// Returns the hash of the block that has this payment, if it is in the node's chain.
fn block_of(net: &Net, node: usize, payment: &Value) -> Option<String> {
    let id = payment["id"].as_str().unwrap();
    let shown = net.synod(&["chain", "tx", id, "--json", "--rpc", &net.rpc(node)]);
    let shown: Value = serde_json::from_slice(&shown.stdout).ok()?;
    let is_in_chain = shown["status"] == "included" || shown["status"] == "settled";
    is_in_chain.then(|| shown["block_hash"].as_str().unwrap().to_owned())
}

/// Errors name the damaged file, and the network can be repaired or deleted.
#[test]
fn a_damaged_test_network_is_repaired_or_the_error_names_the_damaged_file() {
    let net = Net::new();
    let ports = port_flags();
    let up = testnet_up_arguments(&["--ordering", "pow", "--nodes", "1", "--mine", "0"], &ports);
    let error = |arguments: &[&str]| {
        let output = net.synod(&[arguments, &["--json"]].concat());
        assert_eq!(output.status.code(), Some(1), "{arguments:?}");
        let error: Value = serde_json::from_slice(&output.stderr).unwrap();
        (error["error"]["code"].as_str().unwrap().to_owned(), error["error"]["message"].to_string())
    };
    // Two `testnet up` at once: the second waits, and finds the network running.
    let two = std::thread::scope(|scope| {
        let both = [(); 2].map(|()| scope.spawn(|| net.json(&up)));
        both.map(|thread| thread.join().unwrap())
    });
    let created: Vec<_> = two.iter().map(|started| started["created"].as_bool().unwrap()).collect();
    assert!(created.contains(&true) && created.contains(&false), "{two:?}");

    let root = net.0.path().join("testnet");
    std::fs::write(root.join("endpoints.json"), "{").unwrap();
    assert_eq!(error(&["testnet", "status"]).0, "damaged");
    assert_eq!(net.json(&["testnet", "down"])["nodes"][0], "node0");
    assert_eq!(net.json(&["testnet", "status"])["nodes"][0]["state"], "stopped");

    let config = root.join("node0/node.toml");
    let good = std::fs::read_to_string(&config).unwrap();
    std::fs::write(&config, good.replace("listen", "listne")).unwrap();
    let (code, message) = error(&["testnet", "start", "0"]);
    assert!(code == "node_died" && message.contains("listne") && message.contains("node.toml"), "{message}");
    std::fs::write(&config, good).unwrap();

    std::fs::write(root.join("network.json"), "{").unwrap();
    assert_eq!(error(&["testnet", "reset"]).0, "damaged");
    assert!(config.exists(), "nothing is deleted for a network whose shape is not known");
    net.json(&["testnet", "reset", "--only"]);
    assert!(!root.join("node0").exists());
}

/// Another server at a node's address is not mistaken for the node.
#[test]
fn a_node_whose_address_is_taken_says_so() {
    let (net, started) = Net::up(&["--ordering", "pow", "--nodes", "1", "--mine", "0"]);
    net.json(&["testnet", "stop", "0"]);
    let web = started["endpoints"]["nodes"][0]["web"].as_str().unwrap();
    let other = std::net::TcpListener::bind(web.strip_prefix("http://").unwrap()).unwrap();
    std::thread::spawn(move || {
        for stream in other.incoming() {
            let _ = stream.unwrap().write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
        }
    });
    let output = net.synod(&["testnet", "start", "0", "--json"]);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && stderr.contains("the web server cannot listen on"), "{output:?}");
}

#[test]
fn commands_without_a_network_say_how_to_start_one() {
    let net = Net::new();
    for arguments in [&["testnet", "status"][..], &["testnet", "stop", "0"], &["testnet", "fault", "heal"]] {
        let output = net.synod(arguments);
        assert_eq!(output.status.code(), Some(1), "{arguments:?}");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(stderr.contains("testnet up"), "{arguments:?}: {stderr}");
    }
}
