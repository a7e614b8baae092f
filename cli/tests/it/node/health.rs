//! Tests that nodes which run, but make no progress or have a wrong clock, do not look healthy.

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};
use synod_api::client::{Url, http};

use crate::node::explorer::web;
use crate::support::browser::Browser;
use crate::support::deadline::{RunInTime, request_timeout};
use crate::support::net::{Net, PAY};
use crate::support::{Home, Ran, ask, ran};

/// The disk of one node, parts of which can hang.
struct FaultyDisk {
    control: PathBuf,
}

impl FaultyDisk {
    /// Restarts a node with the library `hung_disk.c`.
    fn attach(net: &Net, node: usize) -> Self {
        let library = net.0.path().join("hung_disk.so");
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/hung_disk.c");
        let compiled =
            ran(Command::new("cc").args(["-shared", "-fPIC", source, "-o"]).arg(&library).output_in_time());
        assert_eq!(compiled.code, 0, "{compiled:?}");
        let control = net.0.path().join("hung");
        net.json(&["testnet", "stop", &node.to_string()]);
        let mut start = net.command(&["testnet", "start", &node.to_string(), "--json"]);
        ran(start.env("LD_PRELOAD", library).env("HUNG_DISK", &control).output_in_time()).json();
        Self { control }
    }

    /// Blocks the writes and syncs of all files whose paths contain `part`.
    fn hang(&self, part: &str) {
        std::fs::write(&self.control, part).unwrap();
    }

    fn recover(&self) {
        std::fs::remove_file(&self.control).unwrap();
    }
}

/// Runs `synod doctor` as an operator who knows only this node.
fn doctor(net: &Net, node: usize) -> Ran {
    Home::new().run(&["doctor", "--rpc", &net.rpc(node)])
}

/// Returns a member as the node `witness` sees it.
fn member(net: &Net, witness: usize, index: usize) -> Value {
    ask(&net.rpc(witness), "synod_validators", json!([])).unwrap()["members"][index].take()
}

fn http_get(net: &Net, node: usize, path: &str) -> String {
    http::get(&Url::parse(&format!("{}{path}", web(net, node))).unwrap(), request_timeout()).unwrap()
}

/// Waits until the node reports its hung disk, and checks that every monitor agrees.
fn until_stalled(net: &Net, node: usize, thread: &str) {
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

#[test]
#[cfg_attr(not(all(target_os = "linux", target_env = "gnu")), ignore = "needs glibc")]
fn a_member_with_a_hung_disk_is_not_ready_and_lagging_until_the_disk_recovers() {
    let (net, _) = Net::up(&[]);
    let disk = FaultyDisk::attach(&net, 3);
    net.pay(0);
    net.agree(&[0, 1, 2, 3]);
    disk.hang("/votes/");
    net.pay(0);
    net.pay(0);
    until_stalled(&net, 3, "ordering");

    net.until("node3 to be lagging", || member(&net, 0, 3)["lagging"] == true);
    assert_eq!(member(&net, 0, 3)["votes"], true);
    assert_eq!(member(&net, 0, 1)["lagging"], false);
    let series = [r#"synod_member_voting{member="node3"}"#, "synod_members_voting", "synod_members_lagging"];
    assert_eq!(series.map(|name| net.metric(0, name)), [0, 3, 1].map(Some));
    net.until("the warning", || doctor(&net, 0).stdout.contains("! node3 is connected, but lagging"));
    net.until_probe_passes(0, "voting");
    assert!(!http_get(&net, 0, "/ready").contains("lagging"));
    if let Some(mut browser) = Browser::open(&format!("{}/#/ordering", web(&net, 0))) {
        browser.until("document.querySelector('.seat.lagging')?.textContent.includes('node3: lagging')");
        browser.until("document.querySelector('#notices').innerText.includes('lagging')");
    }

    disk.recover();
    net.until_probe_passes(3, "voting");
    net.until("node3 to count again", || net.metric(0, series[0]) == Some(1));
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
