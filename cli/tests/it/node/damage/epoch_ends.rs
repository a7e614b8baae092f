//! Tests recovery from losing the certificate of an epoch's last block, which no member can sign again.

use super::networks::remove;
use crate::chain::long_history::text;
use crate::support::net::Net;

/// Ends the epoch with a change of the chain rules, and waits until `nodes` have the certificate's second copy.
/// Returns the path of that copy within a data directory.
fn end_epoch(net: &Net, rule: &str, nodes: &[usize]) -> String {
    net.json(&["validator", "set", rule]);
    let file = format!("epochs/{}.synod", net.head(0).0);
    net.until("the second copies", || nodes.iter().all(|node| net.folder(*node).join(&file).exists()));
    file
}

#[test]
fn a_member_without_its_certificates_gets_the_end_of_an_epoch_from_a_peer() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--no-sync"]);
    net.json(&["validator", "order", "zab"]);
    let paid = net.pay(2);
    net.json(&["testnet", "stop", "2"]);
    ["certificates", "epochs"].iter().for_each(|name| remove(&net.folder(2).join(name)));
    let archive = net.0.path().join("chain.synod");
    let export = || net.synod(&["chain", "export", "2", text(&archive)]).status.code();
    assert_eq!(export(), Some(6));
    net.json(&["testnet", "start", "2"]);
    net.until("a whole backup", || {
        export() == Some(0) && net.json(&["chain", "check", text(&archive)])["last"] == paid["height"]
    });
}

#[test]
fn a_committee_continues_after_all_members_lose_their_certificates_at_the_end_of_an_epoch() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3", "--no-sync"]);
    let members = [0, 1, 2];
    let earlier_copy = end_epoch(&net, "block_gas=50000000", &members);
    end_epoch(&net, "block_gas=60000000", &members);
    net.json(&["testnet", "down"]);
    for member in members {
        remove(&net.folder(member).join("certificates"));
        // The latest epoch's copy must be enough.
        remove(&net.folder(member).join(&earlier_copy));
    }
    net.json(&["testnet", "up"]);
    net.pay(0);
}

#[test]
fn a_member_without_its_certificates_helps_a_lagging_member_into_the_next_epoch() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3", "--no-sync"]);
    net.json(&["testnet", "stop", "2"]);
    end_epoch(&net, "block_gas=50000000", &[0]);
    net.pay(0);
    net.json(&["testnet", "down"]);
    remove(&net.folder(0).join("certificates"));
    net.json(&["testnet", "start", "0"]);
    net.json(&["testnet", "start", "2"]);
    net.pay(2);
}
