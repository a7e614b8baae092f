//! Tests BPCon with real processes: payments continue without the primary, and both the members and the
//! consensus protocol can change.

use serde_json::{Value, json};
use synod_api::types::{ContradictionView, EvidenceView};
use synod_consensus_core::bpcon::evidence::of_votes;
use synod_consensus_core::bpcon::messages::{Ballot, Choice, Phase, Vote};
use synod_consensus_core::committee::{Committee, EpochRecord, Signer};
use synod_node::home::read_genesis;
use synod_node::identity::open_validator;
use synod_types::{B256, Height, Slot, codec};

use crate::support::net::Net;

#[test]
fn a_committee_under_bpcon_survives_its_primary_and_changes_its_members_and_its_ordering() {
    let (net, started) = Net::up(&["--ordering", "bpcon"]);
    assert_eq!(started["endpoints"]["nodes"].as_array().unwrap().len(), 4, "{started}");
    for payment in 0..4 {
        net.pay(payment);
    }
    let certificate = net.json(&["chain", "certificate", "1"]);
    assert_eq!(
        (&certificate["quorum"], &certificate["assumes"]),
        (&json!(3), &Value::Null),
        "members may lie"
    );
    let status_output = net.synod(&["chain", "status", "--rpc", &net.rpc(0)]);
    let status_output = String::from_utf8_lossy(&status_output.stdout).into_owned();
    assert!(
        status_output.contains("bpcon: ballot ") && status_output.contains(", primary member "),
        "{status_output}"
    );

    let ballot = net.numeric_ordering_fact(1, "ballot");
    let primary = net.numeric_ordering_fact(1, "primary") as usize;
    net.json(&["testnet", "stop", &primary.to_string(), "--kill"]);
    let other = (primary + 1) % 4;
    net.pay(other);
    assert!(net.numeric_ordering_fact(other, "ballot") > ballot);
    // The fifth member votes before the killed one is back, which then comes through an epoch that is over.
    net.join();
    let added = net.json(&["validator", "add", "4", "--rpc", &net.rpc(other)]);
    assert_eq!((&added["epoch"], &added["quorum"]), (&json!(1), &json!(4)), "{added}");
    net.until_fact(4, "votes", "true");
    net.pay(4);
    net.json(&["testnet", "start", &primary.to_string()]);
    net.until_fact(primary, "epoch", "1");
    net.until_same_tip(&[0, 1, 2, 3, 4]);

    for (ordering, epoch) in [("pbft", "2"), ("bpcon", "3")] {
        let changed = net.json(&["validator", "order", ordering, "--rpc", &net.rpc(other)]);
        assert_eq!(changed["ordering"], ordering, "{changed}");
        net.pay(primary);
        net.until_fact(4, "epoch", epoch);
    }
    net.until_same_tip(&[0, 1, 2, 3, 4]);
    assert_eq!(net.json(&["chain", "evidence"]), json!([]), "nobody lied");
    // A folder is read while its node runs.
    let folder = net.0.path().join("testnet/node3").display().to_string();
    net.until("all certificates in the audit", || {
        let audited = net.json(&["chain", "audit", "0", "node1", &folder]);
        assert_eq!(audited["liars"], json!([]), "{audited}");
        audited["agreed"]["height"] == net.head(0).0
    });
    assert_evidence_spreads_to_all_members(&net);
}

/// Only node3 saw that member 1 lied. All others learn it, and refuse an ordering under which nobody may lie.
fn assert_evidence_spreads_to_all_members(net: &Net) {
    net.json(&["testnet", "stop", "3"]);
    let testnet = net.0.path().join("testnet");
    let genesis = read_genesis(&testnet.join("node3")).unwrap();
    let committee = Committee::new(genesis.hash(), EpochRecord::first(&genesis).unwrap()).unwrap();
    let key = open_validator(&testnet.join("node1"), true, None).unwrap().unwrap();
    let signer = Signer::new(&committee, key.clone()).unwrap();
    let vote = |digest| {
        let choice = Choice { view: Ballot(0), slot: Slot(1), digest };
        Vote::new(&committee, &signer, Phase::Accept, choice)
    };
    let evidence = of_votes(&vote(None), &vote(Some(B256::ZERO)));
    let view = EvidenceView::Contradiction(ContradictionView {
        id: evidence.id(),
        epoch: 0,
        member: 1,
        name: "node1".to_owned(),
        key: Some(key.public()),
        proves: "sent two votes".to_owned(),
        height: Height(1),
        seen_ms: 0,
        evidence: codec::encode(&evidence).into(),
    });
    let folder = testnet.join("node3/evidence");
    std::fs::create_dir(&folder).unwrap();
    std::fs::write(folder.join("epoch-0-member-1-a.json"), serde_json::to_vec(&view).unwrap()).unwrap();
    net.json(&["testnet", "start", "3"]);
    for node in [0, 2, 4] {
        let ask = || net.json(&["chain", "evidence", "--rpc", &net.rpc(node)]);
        net.until("evidence from node3", || ask() != json!([]));
        let evidence = ask();
        assert_eq!(evidence[0]["proves"], "sent two ACCEPTED votes for slot 1 of view 0", "{evidence}");
        let statements = &evidence[0]["statements"];
        assert_eq!(statements[0]["fields"]["payload"], "none", "{evidence}");
        assert_eq!(statements[1]["fields"]["payload"], B256::ZERO.to_string(), "{evidence}");
    }
    let refused = net.synod(&["validator", "order", "zab", "--json"]);
    let stderr = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(
        stderr.contains("zab is safe only if no member is Byzantine, and node1 sent two ACCEPTED"),
        "{stderr}"
    );
}
