//! Tests what followers report and serve, depending on the nodes that they reach.

use serde_json::json;
use synod_node::config::{Config, P2pConfig};

use super::explorer::web_address;
use super::health::doctor;
use crate::support::browser::Browser;
use crate::support::disk::FaultyDisk;
use crate::support::net::{Net, PAY};
use crate::support::{call_rpc, ran};

/// The node of [`network_with_chained_followers`] that connects the other follower to the only member.
const GATEWAY: usize = 1;
const INNER: usize = 2;

/// Adds the follower with the number `node`, and edits its settings.
fn add_follower(net: &Net, node: usize, edit: impl FnOnce(&mut P2pConfig)) {
    net.join();
    net.json(&["testnet", "stop", &node.to_string()]);
    let path = net.folder(node).join("node.toml");
    let mut config = Config::load(&path).unwrap();
    config.folder = ".".into();
    edit(&mut config.p2p);
    std::fs::write(&path, config.to_toml()).unwrap();
    net.json(&["testnet", "start", &node.to_string()]);
}

fn network_with_chained_followers() -> Net {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    net.join();
    add_follower(&net, INNER, |p2p| {
        p2p.learn = false;
        p2p.peers.remove(0);
    });
    net
}

#[test]
fn a_follower_behind_a_follower_is_ready_and_blames_no_member() {
    let net = network_with_chained_followers();
    let rpc = net.rpc(INNER);
    net.pay(INNER);
    net.until_probe_passes(INNER, "");
    net.until("the warning", || doctor(&net, INNER).stdout.contains("cannot see the members"));
    assert_eq!(net.metric(INNER, "synod_members_voting"), None);
    if let Some(mut browser) = Browser::open(&format!("{}/#/ordering", web_address(&net, INNER))) {
        browser.until("document.querySelector('.seat.unseen')?.textContent.includes('node0: not visible')");
    }

    assert!(call_rpc(&rpc, "synod_readIndex", json!([])).unwrap_err().message.contains("query a member"));
    let file = net.0.path().join("change.json").display().to_string();
    let made = ran(net.synod(&["validator", "set", "block_gas=50000000", "--out", &file, "--rpc", &rpc]));
    assert!(made.code == 0 && !made.stderr.contains("does not respond"), "{made:?}");
    net.assert_fails_with(&["validator", "submit", &file, "--rpc", &rpc], "query a member");

    net.json(&["testnet", "stop", "0"]);
    net.json(&[&PAY[..], &["--wait", "submitted", "--rpc", &rpc]].concat());
    net.until_probe_fails(INNER, "", "a payment has waited");

    net.json(&["testnet", "stop", &GATEWAY.to_string()]);
    net.until_probe_fails(INNER, "", "its peers are disconnected");
    let examined = doctor(&net, INNER);
    assert!(examined.code == 1 && examined.stderr.contains("cannot see the members"), "{examined:?}");
    assert_eq!(net.metric(INNER, "synod_members_voting"), Some(0));
}

#[test]
fn a_follower_behind_a_follower_recovers_a_lost_certificate_on_an_idle_chain() {
    let net = network_with_chained_followers();
    let status = || call_rpc(&net.rpc(INNER), "synod_status", json!([])).unwrap();
    net.pay(INNER);
    net.json(&["testnet", "stop", "0"]);
    net.json(&["testnet", "stop", &INNER.to_string()]);
    std::fs::remove_dir_all(net.folder(INNER).join("certificates")).unwrap();
    net.json(&["testnet", "start", &INNER.to_string()]);
    net.until("the block is final again", || status()["settled_height"] == 1);
}

/// The gateway relays the block's certificate, but cannot store or serve the block.
#[test]
#[cfg_attr(not(all(target_os = "linux", target_env = "gnu")), ignore = "needs glibc")]
fn a_follower_that_cannot_fetch_one_block_is_behind_in_every_report() {
    let net = network_with_chained_followers();
    let disk = FaultyDisk::attach(&net, GATEWAY);
    net.pay(INNER);
    disk.hang("/blocks/");
    net.pay(0);
    let syncing = || call_rpc(&net.rpc(INNER), "eth_syncing", json!([])).unwrap();
    net.until("eth_syncing", || syncing() != false);
    assert!(net.probe(INNER, "").stderr.contains("the node is behind"));
    let examined = doctor(&net, INNER);
    assert!(examined.code == 1 && examined.stderr.contains("catching up"), "{examined:?}");

    disk.recover();
    net.until_probe_passes(INNER, "");
    assert_eq!(syncing(), false);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_follower_of_seven_members_serves_reads_and_changes() {
    let (net, _) = Net::up(&["--nodes", "7"]);
    add_follower(&net, 7, |p2p| p2p.peers.truncate(1));
    let rpc = net.rpc(7);
    net.until("all members", || net.metric(7, "synod_members_connected") == Some(7));
    net.until("a read", || call_rpc(&rpc, "synod_readIndex", json!([])).is_ok());
    net.json(&["validator", "set", "block_gas=50000000", "--rpc", &rpc]);
}
