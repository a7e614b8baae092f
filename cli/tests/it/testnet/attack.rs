//! Tests a Byzantine member on a real network. The honest members continue, collect evidence where possible,
//! and readmit the member only on request.

use serde_json::{Value, json};

use crate::support;
use crate::support::net::Net;

#[test]
fn a_byzantine_member_stops_no_payment_and_has_no_vote_afterwards() {
    let (net, _) = Net::up(&[]);
    net.pay(1);

    leader_is_proven_faulty_or_replaced(&net, "censor");

    // Without --for it lies until it is stopped. More liars than the committee tolerates are refused.
    let lied = net.json(&["testnet", "attack", "3", "equivocate"]);
    assert_eq!((&lied["node"], &lied["kind"]), (&json!("node3"), &json!("equivocate")));
    net.until("the doctor to name the liar", || {
        net.pay(1);
        String::from_utf8_lossy(&net.synod(&["doctor"]).stdout).contains("node3 has misbehaved")
    });
    net.until("evidence in the metrics", || (0..2).any(|node| net.metric(node, "synod_evidence") > Some(0)));
    let refusal = |line: &[&str]| support::ran(net.synod(&[line, &["--json"]].concat())).error_code(3);
    assert_eq!(refusal(&["testnet", "attack", "2", "silent"]), "not_tolerated");
    assert_eq!(refusal(&["validator", "rejoin", "3"]), "still_lies");

    // An ordinary start never gives the vote back, only the committee does.
    net.json(&["testnet", "down"]);
    net.json(&["testnet", "up"]);
    assert_eq!(net.ordering_fact(3, "votes"), "false");
    net.until_same_tip(&[0, 1, 2, 3]);
    let doctor = String::from_utf8(net.synod(&["doctor"]).stdout).unwrap();
    assert!(
        doctor.lines().nth(1).unwrap().contains("node3 has misbehaved") && !doctor.contains("rejoin"),
        "{doctor}"
    );
    let members = || ["connected", "voting"].map(|kind| net.metric(3, &format!("synod_members_{kind}")));
    net.until("the metrics to miss one vote", || members() == [Some(4), Some(3)]);
    assert_eq!(net.metric(3, r#"synod_member_voting{member="node3"}"#), Some(0));
    net.json(&["validator", "rejoin", "3"]);
    net.until_fact(3, "votes", "true");

    // A network that is no test network has no liars.
    net.json(&["testnet", "down"]);
    let genesis = net.0.path().join("testnet/node3/genesis.json");
    let mut real: Value = serde_json::from_str(&std::fs::read_to_string(&genesis).unwrap()).unwrap();
    real["testnet"] = json!(false);
    std::fs::write(&genesis, real.to_string()).unwrap();
    // Such a network would first refuse the test account that receives the rewards.
    let config = genesis.with_file_name("node.toml");
    let settings = std::fs::read_to_string(&config).unwrap();
    std::fs::write(&config, settings.replace("\n[mining]\n", "\n[mining]\nallow_unsafe_recipient = true\n"))
        .unwrap();
    assert_eq!(refusal(&["testnet", "attack", "3", "silent"]), "no_attack");
    let config = net.0.path().join("testnet/node3/node.toml").display().to_string();
    assert_eq!(refusal(&["node", "--attack", "silent", "--config", &config]), "no_attack");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_leader_that_withholds_or_stuffs_its_proposals_is_replaced() {
    let (net, _) = Net::up(&[]);
    net.pay(1);
    leader_is_proven_faulty_or_replaced(&net, "withhold,stuffing");
}

/// Lets the leader equivocate under load, which must leave evidence. The attacks in the list `kinds` follow, and
/// each must cost the leader its role.
fn leader_is_proven_faulty_or_replaced(net: &Net, kinds: &str) {
    let kinds = format!("equivocate,{kinds}");
    let shown = net.json(&["testnet", "attack", "--all", "--only", &kinds, "--for", "1s"]);
    let drills = shown["drills"].as_array().unwrap();
    assert_eq!(drills.len(), kinds.split(',').count(), "{shown}");
    for drill in drills {
        assert_eq!(drill["lost"], 0, "{drill}");
        assert!(drill["payments"].as_u64() > Some(0), "{drill}");
    }
    let liar = format!("{} ", drills[0]["liar"].as_str().unwrap());
    let proven = drills[0]["evidence"].as_array().unwrap();
    assert!(!proven.is_empty() && proven.iter().all(|proof| proof.as_str().unwrap().starts_with(&liar)));
    let is_replaced = |drill: &Value| drill["leader_changes"].as_u64() > Some(0);
    assert!(drills[1..].iter().all(is_replaced), "{shown}");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn two_byzantine_members_fork_the_chain_and_the_audit_identifies_them() {
    let (net, _) = Net::up(&[]);
    net.pay(1);
    net.until_same_tip(&[0, 1, 2, 3]);
    assert_eq!(
        support::ran(net.synod(&["testnet", "attack", "--split", "--json"])).error_code(3),
        "not_tolerated"
    );
    let split = net.json(&["testnet", "attack", "--split", "--force"]);
    assert_eq!((&split["height"], &split["liars"]), (&json!(2), &json!(["node0", "node1"])), "{split}");

    // The honest members' folders prove it to anybody.
    let audit = net.synod(&["chain", "audit", "node2", "node3"]);
    assert!(
        String::from_utf8_lossy(&audit.stderr).contains("height 2: node0, node1 signed both"),
        "{audit:?}"
    );
    net.json(&["testnet", "restore", split["snapshot"].as_str().unwrap()]);
    net.pay(2);
    net.until_same_tip(&[0, 1, 2, 3]);
}
