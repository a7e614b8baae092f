//! Tests `/ready/started`, `/ready/voting` and `/ready/to-stop` on real nodes, through `synod node --probe`.

use crate::support::net::Net;

fn three_members() -> Net {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3"]);
    net.until_probe_passes(0, "to-stop");
    net
}

#[test]
fn a_member_without_a_quorum_has_started_and_passes_no_other_probe() {
    let net = three_members();
    net.json(&["testnet", "down"]);
    assert_eq!(net.probe(0, "started").code, 4);
    net.json(&["testnet", "start", "0"]);
    net.until_probe_passes(0, "started");
    net.until_probe_fails(0, "", "1 of 3 members take part");
    net.until_probe_fails(0, "voting", "1 of 3 members take part");
    net.until_probe_fails(0, "to-stop", "node1 is not connected");
}

#[test]
fn a_rollout_halts_at_a_member_that_returns_without_its_journal_or_its_key() {
    let net = three_members();
    let aside = net.0.path().join("aside");
    for (name, reason) in [("validator.key", "not the key of a member"), ("votes", "is missing")] {
        let path = net.folder(2).join(name);
        net.json(&["testnet", "stop", "2"]);
        std::fs::rename(&path, &aside).unwrap();
        net.json(&["testnet", "start", "2"]);
        net.until_probe_passes(2, "");
        net.until_probe_fails(2, "voting", reason);
        net.until_probe_fails(0, "to-stop", "node2 does not vote");
        net.until_probe_passes(2, "to-stop");

        net.json(&["testnet", "stop", "2"]);
        std::fs::rename(&aside, &path).unwrap();
        net.json(&["testnet", "start", "2"]);
        net.until_probe_passes(2, "voting");
        net.until_probe_passes(0, "to-stop");
    }
}

#[test]
fn a_frozen_member_stops_counting_before_its_connection_ends() {
    let net = three_members();
    net.json(&["testnet", "fault", "pause", "2"]);
    assert_ne!(net.probe(0, "to-stop").code, 0);
    net.until_probe_fails(0, "to-stop", "node2");
    net.json(&["testnet", "fault", "heal"]);
    net.until_probe_passes(0, "to-stop");
}

#[test]
fn a_follower_and_a_proof_of_work_node_pass_every_probe() {
    let (committee, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    committee.json(&["testnet", "join"]);
    let (mined, _) = Net::up(&["--ordering", "pow", "--nodes", "1", "--mine", "0"]);
    for kind in ["started", "voting", "to-stop"] {
        committee.until_probe_passes(1, kind);
        mined.until_probe_passes(0, kind);
    }
}
