//! Tests committee changes with real processes: members join, leave, and return after losing their disks.
//! Proofs remain valid from the genesis through all epochs.

use serde_json::{Value, json};

use crate::support::net::Net;

fn committee() -> Net {
    Net::up(&[]).0
}

#[test]
fn members_are_added_and_removed_and_proofs_verify_across_all_epochs() {
    let net = committee();
    net.pay(0);
    assert_eq!(net.json(&["testnet", "join"])["nodes"][0], "node4");
    net.pay(0);
    net.until_fact(4, "decided", "2");
    assert_eq!(net.ordering_fact(4, "votes"), "false");
    let added = net.json(&["validator", "add", "4"]);
    assert_eq!((&added["epoch"], &added["quorum"]), (&json!(1), &json!(4)), "{added}");
    net.until_fact(4, "votes", "true");
    net.pay(0);
    assert_eq!(net.assert_fails_with(&["validator", "add", "4"], "is a member already")["exit"], 2);

    // The first primary leaves. Any three of the four remaining members can continue, including the new one.
    let removed = net.json(&["validator", "remove", "0"]);
    assert_eq!((&removed["epoch"], &removed["faults"]), (&json!(2), &json!(1)), "{removed}");
    net.until_fact(0, "epoch", "2");
    assert_eq!(net.ordering_fact(0, "votes"), "false");
    net.json(&["testnet", "stop", "1"]);
    let rpc = net.rpc(2);
    net.pay(2);
    net.until_same_tip(&[0, 2, 3, 4]);
    assert_eq!(
        net.assert_fails_with(&["validator", "remove", "4", "--rpc", &rpc], "needs at least 4 members")["exit"],
        3
    );

    // A member that was down at the end of an epoch catches up, and votes in the current one.
    let again = net.json(&["validator", "add", "0", "--rpc", &rpc]);
    assert_eq!(again["epoch"], 3, "{again}");
    net.json(&["testnet", "start", "1"]);
    net.until_fact(1, "epoch", "3");
    net.until_same_tip(&[0, 1, 2, 3, 4]);

    // A member without its blocks goes through every epoch again. It still has its votes.
    net.json(&["testnet", "stop", "2"]);
    for lost in ["blocks", "index"] {
        std::fs::remove_dir_all(net.0.path().join("testnet/node2").join(lost)).unwrap();
    }
    net.json(&["testnet", "start", "2"]);
    net.until_fact(2, "epoch", "3");
    net.until_fact(2, "votes", "true");
    net.until_same_tip(&[0, 1, 2, 3, 4]);

    // All members stop, and restart in the same epoch.
    net.json(&["testnet", "down", "--kill"]);
    net.json(&["testnet", "up"]);
    net.pay(0);
    net.until_fact(1, "votes", "true");

    let folder = net.0.path();
    let path = |name: &str| folder.join(name).display().to_string();
    let proof = path("proof.json");
    let genesis = path("testnet/genesis.json");
    net.json(&["chain", "proof", "dev1", "--out", &proof]);
    net.json(&["testnet", "down"]);
    let verify = ["chain", "verify", proof.as_str(), "--genesis", genesis.as_str()];
    let verified = net.json(&verify);
    assert_eq!((&verified["because"], &verified["epoch"]), (&json!("certificate"), &json!(3)), "{verified}");
    let whole: Value = serde_json::from_str(&std::fs::read_to_string(&proof).unwrap()).unwrap();
    let tampered = |change: &dyn Fn(&mut Vec<Value>)| {
        let mut proof_of_it = whole.clone();
        change(proof_of_it["epochs"].as_array_mut().unwrap());
        std::fs::write(&proof, proof_of_it.to_string()).unwrap();
        let error = net.error(&verify);
        assert_eq!(error["exit"], 6);
        error.to_string()
    };
    let lacking = tampered(&|epochs| drop(epochs.pop()));
    assert!(lacking.contains("not one of epoch 2"), "{lacking}");
    let swapped = tampered(&|epochs| epochs.swap(0, 1));
    assert!(swapped.contains("epoch 0"), "{swapped}");
    let none = tampered(&Vec::clear);
    assert!(none.contains("not one of epoch 0"), "{none}");
    for at in [30, 400, 900, 1_500, 2_000] {
        let flipped = tampered(&|epochs| {
            let text = epochs[1].as_str().unwrap().to_owned();
            let digit = if text.as_bytes()[at] == b'0' { "1" } else { "0" };
            epochs[1] = json!(format!("{}{digit}{}", &text[..at], &text[at + 1..]));
        });
        assert!(flipped.contains("proof_refuted"), "{at}: {flipped}");
    }
}

#[test]
fn a_member_that_lost_its_disk_votes_again_after_the_committee_readmits_it() {
    let net = committee();
    net.pay(0);
    assert_eq!(net.assert_fails_with(&["validator", "rejoin", "3"], "still has its vote journal")["exit"], 3);
    net.json(&["testnet", "stop", "3", "--kill"]);
    let folder = net.0.path().join("testnet/node3");
    for lost in ["votes", "blocks", "certificates", "index", "follower"] {
        let _ = std::fs::remove_dir_all(folder.join(lost));
    }
    let _ = std::fs::remove_file(folder.join("pool.log"));
    // Two of four members may both lag, so their heights are not enough to restore the member's votes.
    net.json(&["testnet", "stop", "2"]);
    let alone = net.synod(&["validator", "rejoin", "3", "--json", "--rpc", &net.rpc(0)]);
    assert!(!alone.status.success(), "{alone:?}");
    let stderr = String::from_utf8_lossy(&alone.stderr).into_owned();
    assert!(stderr.contains("of 4 members reported their height, but 3 are needed"), "{stderr}");
    assert!(!folder.join("votes").exists());
    net.json(&["testnet", "start", "2"]);
    net.pay(0);
    net.json(&["testnet", "start", "3"]);
    net.until_same_tip(&[0, 3]);
    assert_eq!(net.ordering_fact(3, "votes"), "false");
    let back = net.json(&["validator", "rejoin", "3"]);
    assert_eq!(back["epoch"], 1, "{back}");
    net.until_fact(3, "votes", "true");
    let members = net.json(&["chain", "validators"])["members"].clone();
    assert_eq!(members[3]["incarnation"], 1, "{members}");
    // Its vote counts: the committee decides without one of the others.
    net.json(&["testnet", "stop", "2"]);
    net.pay(0);
    net.until_same_tip(&[0, 1, 3]);
}

#[test]
fn a_change_file_collects_signatures_until_a_quorum_approves_it() {
    let net = committee();
    net.pay(0);
    net.join();
    let file = net.0.path().join("change.json").display().to_string();
    let node = |index: usize| net.0.path().join(format!("testnet/node{index}")).display().to_string();
    let proposed = net.json(&["validator", "add", "4", "--out", &file, "--member", &node(0)]);
    assert_eq!((&proposed["approvals"], &proposed["quorum"]), (&json!(1), &json!(3)), "{proposed}");
    assert_eq!(net.assert_fails_with(&["validator", "submit", &file], "too_few_approvals")["exit"], 3);
    assert_eq!(
        net.assert_fails_with(&["validator", "sign", &file, "--member", &node(4)], "no member")["exit"],
        1
    );
    let proposal = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, proposal.replace("node4", "mallory")).unwrap();
    assert_eq!(
        net.assert_fails_with(&["validator", "sign", &file, "--member", &node(1)], "signature")["exit"],
        3
    );
    std::fs::write(&file, proposal).unwrap();
    net.json(&["validator", "sign", &file, "--member", &node(2), "--member", &node(3)]);

    // The command gives up for want of a quorum. The change takes effect later, and the same command then reports it.
    let submit = ["validator", "submit", &file, "--from", "dev2"];
    for away in ["2", "3"] {
        net.json(&["testnet", "stop", away]);
    }
    net.until("the others to be missed", || {
        net.json(&["chain", "status"])["concerns"][0]["code"] == "no_quorum"
    });
    let stuck = net.assert_fails_with(&[&submit[..], &["--timeout", "1", "--force"]].concat(), "no quorum");
    assert!(stuck["exit"] == 5 && !stuck.to_string().contains("bump"), "{stuck}");
    let pending = net.json(&["chain", "tx", stuck["details"]["id"].as_str().unwrap()]);
    assert_eq!(pending["reason"], "the committee has no quorum");
    net.json(&["testnet", "up"]);
    net.until_fact(0, "epoch", "1");
    let changed = net.json(&submit);
    assert_eq!(changed["resumed"], true, "{changed}");
    assert_eq!((&changed["epoch"], &changed["approvals"]), (&json!(1), &json!(3)), "{changed}");
    assert_eq!(net.assert_fails_with(&["validator", "submit", &file], "was made already")["exit"], 3);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_committee_survives_a_soak() {
    committee().assert_survives_soak();
}
