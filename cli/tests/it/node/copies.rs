//! Tests members whose data directories were moved, or restored from copies (GEN-3).

use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::health::doctor;
use crate::support::net::Net;
use crate::support::{call_rpc, ran};

fn move_directory(net: &Net, node: usize) {
    net.restore(node, &net.back_up(node));
}

fn three_paxos_members() -> Net {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3"]);
    net.pay(0);
    net.until_same_tip(&[0, 1, 2]);
    net
}

/// Restores node1 from before a payment that only node0 and node1 have signed, and starts node1 and node2.
fn restore_beside_lagging_member(net: &Net, prepare: impl FnOnce(&Path)) {
    net.json(&["testnet", "stop", "1"]);
    let backup = net.back_up(1);
    prepare(&backup);
    net.json(&["testnet", "start", "1"]);
    net.json(&["testnet", "stop", "2"]);
    net.pay(0);
    net.json(&["testnet", "down"]);
    net.restore(1, &backup);
    net.json(&["testnet", "start", "2"]);
    net.json(&["testnet", "start", "1"]);
}

#[test]
fn gen_3_a_restored_member_waits_for_the_only_witness_and_counts_as_absent() {
    let net = three_paxos_members();
    restore_beside_lagging_member(&net, |_| ());

    net.until_probe_fails(1, "voting", "may be outdated: it waits for node0 (no response)");
    assert_eq!(net.ordering_fact(1, "votes"), "false");
    net.until_probe_fails(2, "to-stop", "node1 does not vote");
    net.until("the advice", || doctor(&net, 2).stderr.contains("node1 waits for the other members"));
    let readiness = call_rpc(&net.rpc(2), "synod_readiness", json!([])).unwrap();
    assert_eq!(readiness["members"][1]["votes"], false);

    net.json(&["testnet", "start", "0"]);
    net.until_fact(1, "no_vote", "outdated");
    assert!(net.folder(1).join("votes.outdated").is_dir());
}

#[test]
fn gen_3_a_member_that_crashed_and_was_restored_over_its_files_waits() {
    let net = three_paxos_members();
    net.json(&["testnet", "stop", "1"]);
    let backup = net.back_up(1);
    net.json(&["testnet", "start", "1"]);
    net.json(&["testnet", "stop", "2"]);
    net.pay(0);
    net.json(&["testnet", "stop", "1", "--kill"]);
    net.json(&["testnet", "down"]);
    assert!(
        Command::new("cp").arg("-a").arg(backup.join(".")).arg(net.folder(1)).status().unwrap().success()
    );
    net.json(&["testnet", "start", "2"]);
    net.json(&["testnet", "start", "1"]);

    net.until_fact(1, "no_vote", "copied");
    net.json(&["testnet", "start", "0"]);
    net.until_fact(1, "no_vote", "outdated");
}

#[test]
fn the_doctor_finds_a_fork_between_chains_of_different_lengths() {
    let net = three_paxos_members();
    // Without its identity, the backup is as undetectable as a disk image.
    restore_beside_lagging_member(&net, |backup| {
        synod_node::driver::forget_journal_identity(backup).unwrap();
    });
    for _ in 0..2 {
        net.json(&["wallet", "send", "--from", "dev3", "--to", "dev4", "1", "--again", "--rpc", &net.rpc(2)]);
    }
    // On its own port and without peers, node0 keeps its branch.
    let original = std::fs::read_to_string(net.folder(0).join("node.toml")).unwrap();
    let mut settings: toml::Table = original.parse().unwrap();
    settings["p2p"] = toml::toml! { listen = ["127.0.0.1:0"] learn = false }.into();
    std::fs::write(net.folder(0).join("node.toml"), settings.to_string()).unwrap();
    net.json(&["testnet", "start", "0"]);

    let nodes = format!("{},{}", net.rpc(2), net.rpc(0));
    let error = ran(net.synod(&["doctor", "--json", "--rpc", &nodes]));
    assert!(error.code == 1 && error.stderr.contains("forked at block 2 or before"), "{error:?}");

    // Once node0 has connected and stopped, a member of the other branch knows of the fork by itself.
    net.json(&["testnet", "stop", "0"]);
    std::fs::write(net.folder(0).join("node.toml"), original).unwrap();
    ran(net.synod(&["testnet", "start", "0"]));
    net.until("the fork", || doctor(&net, 2).stderr.contains("and a peer has block"));
    let report = doctor(&net, 2);
    assert!(report.code == 1 && !report.stderr.contains("remove"), "{report:?}");
}

#[test]
fn gen_3_a_moved_member_votes_without_a_quorum_of_the_others_only_after_its_operator_confirms() {
    let net = three_paxos_members();
    net.json(&["testnet", "stop", "0"]);
    net.json(&["testnet", "stop", "1"]);
    move_directory(&net, 1);
    net.json(&["testnet", "start", "1"]);
    net.until_fact(1, "no_vote", "copied");

    let config = net.folder(1).join("node.toml").display().to_string();
    let error = net.error(&["node", "confirm-move", "1-1", "--config", &config]);
    assert_eq!(error["code"], "journal_copied");
    let command = error["hint"].as_str().unwrap().split('`').nth(1).unwrap();
    let identity = command.split(' ').nth(3).unwrap();
    assert!(doctor(&net, 1).stderr.contains(identity));
    net.follow_hint(command);
    net.until_probe_passes(1, "voting");
    net.pay(2);
}

#[test]
fn gen_3_a_committee_whose_members_have_all_moved_votes_again_and_repeated_moves_are_reported() {
    let net = three_paxos_members();
    for is_repeated in [false, true] {
        net.json(&["testnet", "down"]);
        (0..3).for_each(|node| move_directory(&net, node));
        net.json(&["testnet", "up"]);
        (0..3).for_each(|node| net.until_probe_passes(node, "voting"));
        net.pay(0);
        let report = doctor(&net, 0);
        assert_eq!((report.stdout + &report.stderr).contains("changes at every start"), is_repeated);
    }
}
