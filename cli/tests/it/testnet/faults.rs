//! Tests the faults that `synod testnet fault` injects into real nodes: `synod doctor` diagnoses them, and
//! they can be ended.

use serde_json::json;

use crate::support::net::{Net, PAY};

const SLOW_LINK: &str = "answers take long";
const NARROW_LINK: &str = "the connection is narrow";
/// On a busy machine, some links are really slow, so these warnings can be true without any injected fault.
const WARNINGS_UNDER_LOAD: [&str; 3] = [SLOW_LINK, NARROW_LINK, "data is lost and sent again"];

/// The exit code of `synod doctor`, and its output.
fn doctor(net: &Net) -> (i32, String) {
    let output = net.synod(&["doctor"]);
    let text = [output.stdout, output.stderr].concat();
    (output.status.code().unwrap(), String::from_utf8(text).unwrap())
}

fn inject_fault(net: &Net, line: &str) {
    let words: Vec<&str> = ["testnet", "fault"].into_iter().chain(line.split_whitespace()).collect();
    net.json(&words);
}

fn until_doctor_reports(net: &Net, sentences: &[&str]) {
    net.until(&format!("{sentences:?}"), || {
        let (_, text) = doctor(net);
        sentences.iter().all(|sentence| text.contains(sentence))
    });
}

/// Returns true if `synod doctor` reports `warning` for this pair of nodes, possibly among other pairs. A warning
/// names only its first three pairs, so only the pairs with node0 are certain to appear on a busy machine.
fn doctor_warns(net: &Net, warning: &str, pair: &str) -> bool {
    let (_, text) = doctor(net);
    text.lines().any(|line| line.contains(warning) && line.contains(pair))
}

fn until_healthy(net: &Net) {
    let is_caused_by_load = |line: &str| WARNINGS_UNDER_LOAD.iter().any(|warning| line.contains(warning));
    net.until("a healthy network", || {
        let (code, text) = doctor(net);
        code == 0 && text.lines().filter(|line| line.contains('!')).all(is_caused_by_load)
    });
}

#[test]
fn doctor_names_each_fault_and_calls_a_healed_network_healthy() {
    let (net, _) = Net::up(&["--faults"]);
    until_healthy(&net);

    // A narrow link shows although the chain is idle.
    inject_fault(&net, "bandwidth 256kbit/s 0-3");
    let is_narrow = || doctor_warns(&net, NARROW_LINK, "node0 and node3");
    net.until("a warning about the narrow link", is_narrow);
    inject_fault(&net, "heal bandwidth");

    // Faults in different places do not hide each other.
    for line in ["cut 0:1", "delay 0.3s 0-2", "corrupt 5% 1-2", "reorder 50 2", "clock +1h 3", "disk 1"] {
        inject_fault(&net, line);
    }
    until_doctor_reports(
        &net,
        &[
            "not from node0 to node1",
            "all members are running, so repair the connections between them",
            SLOW_LINK,
            "data arrives damaged between node1 and node2",
            "node2 gets messages twice or out of order",
            "the clock of node3 is 60 minutes ahead",
            "the disk of node1 has 0 MB left",
        ],
    );
    let is_slow = || doctor_warns(&net, SLOW_LINK, "node0 and node2");
    net.until("a warning about the slow link", is_slow);
    let shown = net.json(&["testnet", "fault", "show"]);
    assert_eq!(shown["faults"].as_array().unwrap().len(), 6, "{shown}");
    assert_eq!(shown["rules"], json!([[0, 1, "hold"], [0, 2, { "delay": 300 }], [2, 0, { "delay": 300 }]]));
    inject_fault(&net, "heal cut delay corrupt reorder clock");

    // A payment needs room for its journal. The node waits for it, and continues when there is some.
    let refused = net.synod(&[&PAY[..], &["--rpc", &net.rpc(1), "--timeout", "2"]].concat());
    assert!(!refused.status.success(), "{refused:?}");
    until_doctor_reports(&net, &["the disk of node1 is full, so the node waits until space is freed"]);
    assert_eq!(["synod_disk_free_bytes", "synod_ready"].map(|name| net.metric(1, name)), [Some(0); 2]);
    net.until("another node to be ready", || net.metric(0, "synod_ready") == Some(1));
    inject_fault(&net, "heal");
    net.pay(1);

    inject_fault(&net, "crash 2");
    inject_fault(&net, "pause 3");
    until_doctor_reports(&net, &["node2 is down", "node3 does not answer, but still accepts connections"]);
    inject_fault(&net, "heal crash pause");
    inject_fault(&net, "pause 3 --for 1s");
    net.until("the pause to end by itself", || {
        net.json(&["testnet", "fault", "show"])["faults"] == json!([])
    });
    net.until("the end of the warning about the narrow link", || !is_narrow());
    net.until("the end of the warning about the slow link", || !is_slow());
    until_healthy(&net);
    net.pay(3);
}
