//! The shared test for all crash-tolerant consensus protocols: two of three members continue without their
//! leader.

use serde_json::{Value, json};

use super::net::{Net, PAY};

/// The assumption about the members.
pub const ASSUMED: &str = "members crash but do not lie";

/// Three members pay, prove, lose their leader, lose one more, and recover. At the end there are three blocks.
pub fn assert_survives_leader_loss(ordering: &str) -> Net {
    let (net, started) = Net::up(&["--ordering", ordering]);
    assert_eq!(started["endpoints"]["nodes"].as_array().unwrap().len(), 3, "{started}");
    net.pay(0);
    assert_proofs_state_the_fault_model(&net);

    let leader = leader(&net, 0);
    let one = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    net.json(&["testnet", "stop", &leader.to_string(), "--kill"]);
    net.pay(one);
    assert_ne!(self::leader(&net, one), leader);

    // One of three members cannot decide. The pending payment is not lost.
    net.json(&["testnet", "stop", &other.to_string()]);
    let stuck = net.synod(&[&PAY[..], &["--json", "--timeout", "2", "--rpc", &net.rpc(one)]].concat());
    assert_eq!(stuck.status.code(), Some(5), "{stuck:?}");
    let balance = ["wallet", "balance", "dev5", "--linearizable", "--json"];
    let read = net.synod(&[&balance[..], &["--rpc", &net.rpc(one)]].concat());
    assert!(!read.status.success(), "no quorum told its height: {read:?}");
    let output_text =
        String::from_utf8_lossy(&read.stderr).into_owned() + &String::from_utf8_lossy(&read.stdout);
    assert!(output_text.contains("1 of 3 members reported their height, but 2 are needed"), "{output_text}");
    net.json(&["testnet", "start", &leader.to_string()]);
    net.until("the payment that waited", || net.head(one).0 >= 3);
    net.json(&["testnet", "start", &other.to_string()]);
    net.until_same_tip(&[0, 1, 2]);
    assert_eq!(net.head(other).0, 3);
    for node in 0..3 {
        let read = net.json(&[&balance[..4], &["--rpc", &net.rpc(node)]].concat());
        assert_eq!(read["height"], 3, "{read}");
    }
    net
}

/// The leader that a node reports, as soon as there is one.
pub fn leader(net: &Net, node: usize) -> usize {
    let mut leader = None;
    net.until("a leader", || {
        leader = net.ordering_fact(node, "leader").parse().ok();
        leader.is_some()
    });
    leader.unwrap()
}

/// Certificates and proofs name their assumption about the members.
fn assert_proofs_state_the_fault_model(net: &Net) {
    let certificate = net.json(&["chain", "certificate", "1"]);
    assert_eq!((&certificate["quorum"], &certificate["assumes"]), (&json!(2), &json!(ASSUMED)));
    let path = |name: &str| net.0.path().join(name).display().to_string();
    let proof = path("proof.json");
    let genesis = path("testnet/genesis.json");
    net.json(&["chain", "proof", "dev5", "--out", &proof]);
    let verify = ["chain", "verify", proof.as_str(), "--genesis", genesis.as_str()];
    let verified: Value = net.json(&[&verify[..], &["--account", "dev5"]].concat());
    assert_eq!(verified["assumes"], ASSUMED, "{verified}");
    let members = net.json(&["chain", "validators"]);
    assert_eq!((&members["faults"], &members["quorum"]), (&json!(1), &json!(2)), "{members}");
}

/// A member is down while the committee adds another one. When it restarts, its epoch is over.
pub fn assert_catches_up_across_finished_epoch(ordering: &str) {
    let (net, _) = Net::up(&["--ordering", ordering, "--nodes", "3"]);
    net.pay(0);
    net.until_same_tip(&[0, 1, 2]);
    net.json(&["testnet", "stop", "1", "--kill"]);
    net.pay(0);
    net.join();
    let added = net.json(&["validator", "add", "3", "--rpc", &net.rpc(0)]);
    assert_eq!((&added["epoch"], &added["quorum"]), (&json!(1), &json!(3)), "{added}");
    net.until_fact(3, "votes", "true");
    net.pay(3);
    net.json(&["testnet", "start", "1"]);
    net.until_fact(1, "epoch", "1");
    net.until_fact(1, "votes", "true");
    net.until_same_tip(&[0, 1, 2, 3]);
    // Another member stops. Three of four must vote, so this payment needs the restarted one.
    net.json(&["testnet", "stop", "2"]);
    net.pay(1);
    net.until_same_tip(&[0, 1, 3]);
}
