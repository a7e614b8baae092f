//! Tests a committee of real processes whose members do not initially know all of each other's addresses.

use serde_json::json;
use synod_node::config::Config;

use crate::support::net::Net;

/// Removes all peers but one from the settings of a stopped node.
fn forget_all_peers_but_one(net: &Net, node: usize) {
    let path = net.0.path().join(format!("testnet/node{node}/node.toml"));
    let mut config = Config::load(&path).unwrap();
    config.folder = ".".into();
    config.p2p.peers.truncate(1);
    std::fs::write(&path, config.to_toml()).unwrap();
}

/// The pairs of members that are not connected, as sentences.
fn disconnected_member_pairs(net: &Net, node: usize) -> Vec<String> {
    let shown = net.json(&["chain", "peers", "--rpc", &net.rpc(node)]);
    let all_have_reported =
        shown["members"].as_array().unwrap().iter().all(|member| !member["connected_to"].is_null());
    let apart = shown["apart"].as_array().unwrap().iter().map(|text| text.as_str().unwrap().to_owned());
    if all_have_reported { apart.collect() } else { vec!["somebody has not told yet".to_owned()] }
}

#[test]
fn a_member_with_one_configured_peer_learns_the_others_and_survives_losing_that_peer() {
    let (net, _) = Net::up(&[]);
    net.pay(0);
    net.join();
    net.json(&["testnet", "stop", "4"]);
    forget_all_peers_but_one(&net, 4);
    net.json(&["testnet", "start", "4"]);
    net.until_fact(4, "decided", "1");
    net.json(&["validator", "add", "4"]);
    net.until_fact(4, "votes", "true");
    net.until("connections between all members", || disconnected_member_pairs(&net, 4).is_empty());

    // Four of five members run, and four must vote. The stopped one is the only peer in the new member's settings.
    net.json(&["testnet", "stop", "0", "--kill"]);
    net.pay(4);
    net.until_same_tip(&[1, 2, 3, 4]);

    // The learnt addresses survive a restart, so the member connects although the peer in its settings is down.
    net.json(&["testnet", "stop", "4", "--kill"]);
    net.json(&["testnet", "start", "4"]);
    net.pay(4);
    // Until the others' next reports, they seem connected to the member that is down.
    net.until("today's connections", || {
        let members = net.json(&["chain", "peers", "--rpc", &net.rpc(4)])["members"].clone();
        members[0]["state"] == "not_heard" && members[1]["state"] == "connected"
    });
}

/// The new member knows one other member and does not announce its own address, as behind a firewall.
#[test]
fn submitting_a_change_file_warns_about_members_that_are_not_connected() {
    let (net, _) = Net::up(&[]);
    net.join();
    net.json(&["testnet", "stop", "4"]);
    forget_all_peers_but_one(&net, 4);
    let path = net.0.path().join("testnet/node4/node.toml");
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, text.replace("[p2p]\n", "[p2p]\nlearn = false\n")).unwrap();
    net.json(&["testnet", "start", "4"]);
    let file = net.0.path().join("change.json").display().to_string();
    net.json(&["validator", "add", "4", "--out", &file]);
    let submitted = net.synod(&["validator", "submit", &file]);
    let stderr = String::from_utf8_lossy(&submitted.stderr);
    assert!(
        submitted.status.success() && stderr.contains("node1 and node4 are not connected"),
        "{submitted:?}"
    );
    assert!(!stderr.contains("node0 and node4"), "{stderr}");
}

#[test]
fn members_behind_the_proxies_of_a_test_network_are_not_dialled_past_them() {
    let (net, _) = Net::up(&["--faults"]);
    net.until("everybody's word", || disconnected_member_pairs(&net, 0).is_empty());
    let members = net.json(&["chain", "peers"])["members"].clone();
    assert!(members.as_array().unwrap().iter().all(|member| member["addresses"] == json!([])), "{members}");
    net.json(&["testnet", "fault", "partition", "0,1", "2,3"]);
    net.until("a parted committee", || {
        let members = net.json(&["chain", "peers"])["members"].clone();
        members[2]["state"] == "not_heard" && members[3]["state"] == "not_heard"
    });
    net.json(&["testnet", "fault", "heal"]);
    net.until("a whole committee", || disconnected_member_pairs(&net, 0).is_empty());
}
