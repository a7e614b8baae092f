//! Tests that the commands which show a chain's data reject a node of another network than the wallet's.

use crate::support::Home;
use crate::support::contracts::ONE_NODE;
use crate::support::net::{Net, PAY};
use crate::support::node::{FakeNode, genesis};

#[test]
fn a_node_of_another_network_is_rejected_once_the_wallet_has_a_network() {
    let (net, _) = Net::up(&ONE_NODE);
    let paid = net.json(&PAY);
    let home = Home::new();
    let run =
        |line: &str| home.run(&[&Vec::from_iter(line.split(' '))[..], &["--rpc", &net.rpc(0)]].concat());
    let transaction = format!("chain tx {}", paid["id"].as_str().unwrap());
    let reads = [
        &transaction,
        &format!("{transaction} --unchecked"),
        "chain block",
        "chain certificate",
        "chain validators",
        "chain peers",
        "chain evidence",
    ];
    for line in reads {
        assert_eq!(run(line).code, 0, "{line} needs no pinned network");
    }

    let own = FakeNode::of(genesis(false, 1));
    home.run(&["wallet", "balance", "--json", "--rpc", &own.url()]).json();
    for line in reads.into_iter().chain(["chain watch", "chain rules"]) {
        assert_eq!(run(&format!("{line} --json")).error_code(6), "wrong_network", "{line}");
    }
    let status = run("chain status");
    assert!(status.code == 0 && status.stderr.contains("but the wallet uses"), "{status:?}");
    assert!(run("chain status --json").json()["warnings"][0].to_string().contains("but the wallet uses"));

    let hint = run("chain block --json").error(6)["hint"].take();
    let (_, accept) = hint.as_str().unwrap().split_once("synod ").unwrap();
    assert_eq!(home.run(&Vec::from_iter(accept.split(' '))).code, 0, "{accept}");
    assert_eq!(run(&format!("{transaction} --json")).json()["checked"], true);
}
