//! Tests Fast Paxos with real processes. Any member can get its client's payment decided without the leader,
//! and other members take over a payment if its proposer or the leader crashes.

use serde_json::json;

use crate::support::majority;
use crate::support::net::{Net, PAY};

#[test]
fn payments_commit_on_the_fast_path_and_continue_after_the_leader_is_killed() {
    let (net, started) = Net::up(&["--ordering", "fast-paxos"]);
    assert_eq!(started["endpoints"]["nodes"].as_array().unwrap().len(), 4, "{started}");
    let leader = majority::leader(&net, 0);
    net.until("an open round", || net.json(&["chain", "status"])["waits_for"] == "transactions");
    for payment in 0..8 {
        net.pay(payment % 4);
    }
    // On a busy machine, the leader may have settled every payment so far.
    net.until("a decision without the leader", || {
        let has_fast_decision = net.numeric_ordering_fact(0, "fast_decisions") > 0;
        if !has_fast_decision {
            net.pay(1);
        }
        has_fast_decision
    });
    let status_output = net.synod(&["chain", "status", "--rpc", &net.rpc(0)]);
    let status_output = String::from_utf8_lossy(&status_output.stdout).into_owned();
    assert!(
        status_output.contains("fast-paxos: ballot ")
            && status_output.contains("in one exchange of messages"),
        "{status_output}"
    );
    let certificate = net.json(&["chain", "certificate", "1"]);
    assert_eq!((&certificate["quorum"], &certificate["assumes"]), (&json!(3), &json!(majority::ASSUMED)));

    net.json(&["testnet", "stop", &leader.to_string(), "--kill"]);
    for other in (0..4).filter(|node| *node != leader) {
        net.pay(other);
    }
    net.json(&["testnet", "start", &leader.to_string()]);
    net.until_same_tip(&[0, 1, 2, 3]);
}

/// The client's own member is gone before anybody decided.
#[test]
fn a_payment_whose_member_dies_is_proposed_by_another() {
    let (net, _) = Net::up(&["--ordering", "fast-paxos"]);
    net.pay(1);
    net.until_same_tip(&[0, 1, 2, 3]);
    // Without a quorum nothing is decided; all three that are left learn of the payment.
    net.json(&["testnet", "stop", "2"]);
    net.json(&["testnet", "stop", "3"]);
    let stuck = net.synod(&[&PAY[..], &["--json", "--timeout", "2", "--rpc", &net.rpc(1)]].concat());
    assert_eq!(stuck.status.code(), Some(5), "{stuck:?}");
    net.until("node0 to learn of the payment", || {
        net.json(&["chain", "status", "--rpc", &net.rpc(0)])["mempool"]["transactions"] == 1
    });
    net.json(&["testnet", "stop", "1", "--kill"]);
    for node in ["2", "3"] {
        net.json(&["testnet", "start", node]);
    }
    let paid =
        || net.json(&["wallet", "history", "dev5", "--rpc", &net.rpc(0)])["items"].as_array().map(Vec::len);
    net.until("the payment that its member left behind", || paid() == Some(2));
    net.json(&["testnet", "start", "1"]);
    net.until_same_tip(&[0, 1, 2, 3]);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn members_under_fast_paxos_survive_a_soak() {
    Net::up(&["--ordering", "fast-paxos"]).0.assert_survives_soak();
}

/// Of three, all must answer for a decision without the leader: with one away, the leader settles every slot.
#[test]
#[ignore = "long: .ci/long runs it"]
fn an_offline_member_catches_up_across_a_finished_epoch() {
    majority::assert_catches_up_across_finished_epoch("fast-paxos");
}
