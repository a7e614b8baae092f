//! Tests that peers count a stalled member as absent, and that nothing else changes for it.

use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::explorer::web_address;
use super::health::{doctor, until_stalled};
use crate::support::browser::Browser;
use crate::support::disk::FaultyDisk;
use crate::support::net::{Net, PAY};
use crate::support::{call_rpc, report_skipped};

/// Returns a member as the node `witness` sees it.
fn member_status_seen_by(net: &Net, witness: usize, index: usize) -> Value {
    call_rpc(&net.rpc(witness), "synod_validators", json!([])).unwrap()["members"][index].take()
}

#[track_caller]
fn until_voting(net: &Net, witness: usize, count: u64) {
    let what = format!("node{witness} to count {count} members");
    net.until(&what, || net.metric(witness, "synod_members_voting") == Some(count));
}

#[track_caller]
fn assert_no_penalties(net: &Net) {
    for node in 0..4 {
        let metrics = net.metrics(node).unwrap();
        let penalty = metrics.lines().find(|line| line.starts_with("synod_network_demerits_total{"));
        assert_eq!(penalty, None, "at node{node}");
    }
}

/// Starts four members, and waits until node3 announces that its files with `part` in their paths hang.
fn with_stalled_member(ordering: &str, part: &str) -> (Net, FaultyDisk) {
    let (net, _) = Net::up(&["--ordering", ordering, "--nodes", "4"]);
    let disk = FaultyDisk::attach(&net, 3);
    net.pay(0);
    net.until_same_tip(&[0, 1, 2, 3]);
    disk.hang(part);
    net.pay(0);
    net.until("the notice", || member_status_seen_by(&net, 0, 3)["stalled"] == true);
    (net, disk)
}

#[test]
fn a_stalled_member_is_absent_in_every_report_until_it_recovers() {
    let (net, disk) = with_stalled_member("pbft", "/votes/");
    until_stalled(&net, 3, "ordering");
    assert_eq!(member_status_seen_by(&net, 0, 3)["votes"], true);
    let series = [r#"synod_member_voting{member="node3"}"#, "synod_members_lagging"];
    net.until("the metrics", || series.map(|name| net.metric(0, name)) == [Some(0); 2]);
    net.until("node1's report", || member_status_seen_by(&net, 0, 1)["connected_to"] == json!([0, 2]));
    net.until("the warning", || doctor(&net, 0).stdout.contains("check the disk of node3"));
    net.until_probe_passes(0, "voting");
    net.until_probe_fails(0, "to-stop", "node3 is stalled");
    for node in [0, 3] {
        let readiness = call_rpc(&net.rpc(node), "synod_readiness", json!([])).unwrap();
        assert_eq!(readiness["members"][3]["answer"], "not_connected");
    }
    if let Some(mut browser) = Browser::open(&format!("{}/#/ordering", web_address(&net, 0))) {
        browser.until("document.querySelector('.seat.stalled')?.textContent.includes('node3: stalled')");
    }

    // This read needs the stalled member's response.
    net.json(&["testnet", "stop", "2"]);
    net.until_probe_fails(0, "", "Not connected: node2. Stalled: node3");
    net.until("a read", || call_rpc(&net.rpc(0), "synod_readIndex", json!([])).is_ok());
    net.json(&["testnet", "start", "2"]);
    net.until("the notice on a new connection", || member_status_seen_by(&net, 2, 3)["stalled"] == true);

    disk.recover();
    until_voting(&net, 0, 4);
    net.until_probe_passes(0, "to-stop");
    assert_no_penalties(&net);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn under_every_ordering_a_change_may_remove_a_stalled_member_but_not_rely_on_it() {
    for ordering in ["pbft", "bpcon", "paxos", "fast-paxos", "zab", "epaxos"] {
        let (net, _disk) = with_stalled_member(ordering, "/blocks/");
        net.join();
        net.until("the newcomer to be told", || member_status_seen_by(&net, 4, 3)["stalled"] == true);
        let target = if ordering == "paxos" { "zab" } else { "paxos" };
        let switch = ["validator", "order", target, "--yes"];
        net.assert_fails_with(
            &[&switch[..], &["--remove", "1", "--remove", "2"]].concat(),
            "node3 does not respond",
        );
        net.json(&["validator", "add", "4"]);
        net.json(&["validator", "remove", "3"]);
        net.pay(4);
        until_voting(&net, 0, 4);
    }
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_stalled_member_gets_a_new_key_and_votes_with_it_after_its_recovery() {
    let (net, disk) = with_stalled_member("pbft", "/votes/");
    net.json(&["validator", "replace", "3"]);
    net.pay(0);
    disk.recover();
    until_voting(&net, 0, 4);
    net.json(&["testnet", "stop", "2"]);
    net.pay(0);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_pause_of_all_disks_is_a_lost_quorum_and_ends_without_penalties() {
    let (net, _) = Net::up(&[]);
    let disks = [0, 1, 2, 3].map(|node| FaultyDisk::attach(&net, node));
    net.join();
    net.pay(4);
    net.until_same_tip(&[0, 1, 2, 3]);
    disks.iter().for_each(|disk| disk.hang("/testnet/"));
    net.json(&[&PAY[..], &["--wait", "submitted", "--rpc", &net.rpc(4)]].concat());
    // A member notices the pause only when it writes. The primary writes its proposal, and at least one backup writes
    // its view change. That backup may hang before it has complained, and the others then have nothing to write.
    net.until_probe_fails(4, "", "but 3 are needed: no payment becomes final. Stalled: node");

    let paused_at = net.head(4).0;
    disks.iter().for_each(FaultyDisk::recover);
    net.until("the next block", || net.head(4).0 > paused_at);
    (0..5).for_each(|node| until_voting(&net, node, 4));
    assert_no_penalties(&net);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_hung_mempool_log_is_not_announced_and_does_not_hide_a_hung_journal() {
    let (net, _) = Net::up(&[]);
    let disk = FaultyDisk::attach(&net, 3);
    net.until_probe_passes(3, "voting");
    disk.hang("/pool.log");
    let submit = ["wallet", "send", "--from", "dev2", "--to", "dev5", "1", "--yes", "--rpc", &net.rpc(3)];
    std::thread::scope(|scope| {
        scope.spawn(|| net.synod(&submit));
        until_stalled(&net, 3, "submissions");
        net.pay(0);
        net.until_probe_passes(0, "to-stop");
        assert_eq!(member_status_seen_by(&net, 0, 3)["stalled"], false);

        disk.hang("/node3/");
        net.pay(0);
        net.until_probe_fails(0, "to-stop", "node3 is stalled");
        until_stalled(&net, 3, "submissions");
        disk.recover();
    });
    net.until_probe_passes(0, "to-stop");
    assert_no_penalties(&net);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_suspend_during_a_write_is_no_stall() {
    const WRITE_LIMIT: Duration = Duration::from_secs(15);
    const SUSPEND: Duration = Duration::from_secs(20);

    let (net, _) = Net::up(&[]);
    let disk = FaultyDisk::attach(&net, 3);
    net.until_probe_passes(0, "to-stop");
    let hung_at = Instant::now();
    disk.hang("/votes/");
    net.pay(0);
    net.json(&["testnet", "fault", "pause", "3"]);
    sleep(SUSPEND);
    net.json(&["testnet", "fault", "heal"]);
    net.until("the connection", || member_status_seen_by(&net, 0, 3)["votes"] == true);
    disk.recover();
    net.until_probe_passes(0, "to-stop");

    if hung_at.elapsed() >= SUSPEND + WRITE_LIMIT {
        return report_skipped("the machine was so slow that the write may have stalled without the suspend");
    }
    let log = std::fs::read_to_string(net.folder(3).join("logs/node.log")).unwrap();
    assert!(!log.contains("disk does not respond"), "{log}");
}

/// Creation code that spends all its gas on modular exponentiations, the slowest work for each unit of gas.
const ENDLESS_MODEXP: &str = concat!(
    "0x60205f5260206020526020604052",     // The three operands have 32 bytes each.
    "6002196060525f1960805260011960a052", // Their values are close to the maximum.
    "5b5f5f60c05f60055afa50601f56",       // An endless loop calls the precompile.
);

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_slowest_possible_block_is_not_reported_as_a_stall_or_as_follower_lag() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    net.join();
    net.pay(1);
    let height = net.head(1).0;
    let deploy = ["contract", "deploy", ENDLESS_MODEXP, "--from", "dev0", "--gas-limit", "100000000"];
    net.json(&[&deploy[..], &["--force", "--wait", "submitted"]].concat());
    net.until("the block", || {
        assert_eq!(member_status_seen_by(&net, 1, 0)["stalled"], false);
        assert_eq!(call_rpc(&net.rpc(1), "eth_syncing", json!([])).unwrap(), false);
        net.head(1).0 > height
    });
}
