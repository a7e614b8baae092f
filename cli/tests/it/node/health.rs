//! Tests that nodes which run, but make no progress or have a wrong clock, do not look healthy.

use synod_api::client::{Url, http};

use crate::node::explorer::web_address;
use crate::support::deadline::request_timeout;
use crate::support::disk::FaultyDisk;
use crate::support::net::{Net, PAY};
use crate::support::{Home, Ran};

/// Runs `synod doctor` as an operator who knows only this node.
pub(super) fn doctor(net: &Net, node: usize) -> Ran {
    Home::new().run(&["doctor", "--rpc", &net.rpc(node)])
}

fn http_get(net: &Net, node: usize, path: &str) -> String {
    http::get(&Url::parse(&format!("{}{path}", web_address(net, node))).unwrap(), request_timeout()).unwrap()
}

/// Waits until the node reports its hung disk, and checks that every monitor agrees.
pub(super) fn until_stalled(net: &Net, node: usize, thread: &str) {
    let reason = format!("the disk of node{node} does not respond: the thread `{thread}`");
    net.until_probe_fails(node, "", &reason);
    assert_eq!(net.probe(node, "voting").code, 1);
    let examined = doctor(net, node);
    assert!(examined.code == 1 && examined.stderr.contains(&reason), "{examined:?}");
    assert_eq!(net.metric(node, "synod_ready"), Some(0));
    assert!(net.metric(node, "synod_stalled_seconds") >= Some(15));
    // An orchestrator must not restart the node.
    assert!(http_get(net, node, "/health").starts_with("HTTP/1.1 200"));
    assert_eq!(net.probe(node, "started").code, 0);
}

/// The block log stays locked during the write, so a status that needed the log would hang too.
#[test]
#[cfg_attr(not(all(target_os = "linux", target_env = "gnu")), ignore = "needs glibc")]
fn a_miner_reports_a_hung_write_to_its_block_log() {
    let (net, _) = Net::up(&["--ordering", "pow", "--nodes", "1"]);
    let disk = FaultyDisk::attach(&net, 0);
    disk.hang("/blocks/");
    until_stalled(&net, 0, "execution");
    disk.recover();
    net.until_probe_passes(0, "");
}

#[test]
#[cfg_attr(not(all(target_os = "linux", target_env = "gnu")), ignore = "needs glibc")]
fn a_node_that_cannot_store_a_clients_transaction_is_not_ready() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    let disk = FaultyDisk::attach(&net, 0);
    disk.hang("/pool.log");
    std::thread::scope(|scope| {
        scope.spawn(|| net.synod(&PAY));
        until_stalled(&net, 0, "submissions");
        disk.recover();
    });
    net.until_probe_passes(0, "");
}

#[test]
fn a_wrong_clock_is_a_warning_on_its_member_and_on_the_others() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--faults"]);
    net.json(&["testnet", "fault", "clock", "-330s", "2"]);
    let warning = "the clock of node2 is 5 minutes behind this node's";
    net.until("the others' warning", || doctor(&net, 0).stdout.contains(warning));
    assert!(net.metric(0, r#"synod_member_clock_skew_seconds{member="node2"}"#) >= Some(300));
    net.until("its own warning", || {
        let response = http_get(&net, 2, "/ready");
        response.starts_with("HTTP/1.1 200") && response.contains("this node's clock is 5 minutes behind")
    });
    net.json(&["testnet", "fault", "heal"]);
    net.until("the end of the warning", || !http_get(&net, 0, "/ready").contains("clock"));
}
