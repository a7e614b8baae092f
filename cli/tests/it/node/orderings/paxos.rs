//! Tests Multi-Paxos with real processes: a majority orders transactions, and certificates state their fault
//! assumption.

use crate::support::majority;
use crate::support::net::Net;

#[test]
#[ignore = "long: .ci/long runs it"]
fn two_of_three_members_continue_without_their_leader_and_proofs_state_the_fault_model() {
    majority::assert_survives_leader_loss("paxos");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn members_under_paxos_survive_a_soak() {
    Net::up(&["--ordering", "paxos"]).0.assert_survives_soak();
}

#[test]
fn an_offline_member_catches_up_across_a_finished_epoch() {
    majority::assert_catches_up_across_finished_epoch("paxos");
}

#[test]
fn the_node_alias_leader_resolves_to_the_current_leader_after_each_election() {
    let (net, _) = Net::up(&["--ordering", "paxos"]);
    net.pay(0);
    let first = net.numeric_ordering_fact(0, "leader") as usize;
    assert_eq!(net.json(&["testnet", "stop", "leader", "--kill"])["nodes"][0], format!("node{first}"));
    let survivor = (first + 1) % 3;
    net.pay(survivor);
    let second = net.numeric_ordering_fact(survivor, "leader") as usize;
    assert_eq!(net.json(&["testnet", "logs", "leader"])["nodes"][0]["name"], format!("node{second}"));
    net.json(&["testnet", "fault", "crash", "leader"]);
    net.until("the second leader to stop", || {
        net.json(&["testnet", "status"])["nodes"][second]["state"] == "stopped"
    });
}
