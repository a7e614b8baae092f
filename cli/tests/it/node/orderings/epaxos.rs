//! Tests EPaxos with real processes. Each member proposes its own clients' payments, two of three members
//! continue without the third, and the committee grows and changes its consensus protocol.

use serde_json::json;

use crate::support::majority;
use crate::support::net::Net;

#[test]
fn every_member_proposes_and_payments_continue_across_member_and_protocol_changes() {
    let (net, started) = Net::up(&["--ordering", "epaxos"]);
    assert_eq!(started["endpoints"]["nodes"].as_array().unwrap().len(), 3, "{started}");
    for node in 0..3 {
        net.pay(node);
        let own =
            net.numeric_ordering_fact(node, "fast_commits") + net.numeric_ordering_fact(node, "slow_commits");
        assert!(own > 0, "node{node} proposed its own client's payment");
    }
    let status_output = net.synod(&["chain", "status", "--rpc", &net.rpc(0)]);
    let status_output = String::from_utf8_lossy(&status_output.stdout).into_owned();
    assert!(
        status_output.contains("epaxos: no leader") && status_output.contains("in one exchange of messages"),
        "{status_output}"
    );
    let certificate = net.json(&["chain", "certificate", "1"]);
    assert_eq!((&certificate["quorum"], &certificate["assumes"]), (&json!(2), &json!(majority::ASSUMED)));

    net.json(&["testnet", "stop", "2", "--kill"]);
    net.pay(0);
    net.pay(1);
    net.json(&["testnet", "start", "2"]);
    net.until_same_tip(&[0, 1, 2]);
    net.pay(2);

    // A payment through a node without a vote, which then gets one.
    net.join();
    net.pay(3);
    let added = net.json(&["validator", "add", "3"]);
    assert_eq!((&added["epoch"], &added["quorum"]), (&json!(1), &json!(3)), "{added}");
    net.until_fact(3, "votes", "true");
    net.pay(3);
    for ordering in ["pbft", "epaxos"] {
        let changed = net.json(&["validator", "order", ordering]);
        assert_eq!(changed["ordering"], ordering, "{changed}");
        net.pay(1);
    }
    net.until_same_tip(&[0, 1, 2, 3]);
}
