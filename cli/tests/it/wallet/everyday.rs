//! Tests what everyday commands show and refuse. The checks share one network, because its start takes the most time.

use crate::support::contracts::ONE_NODE;
use crate::support::net::Net;
use crate::wallet::bookkeeping::{statement, successful_output};

const TOKEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../vm/contracts/out/Token.json");
/// Creates a contract whose code is STOP.
const PAYABLE: &str = "0x60018060095f395ff300";

#[test]
fn everyday_commands_do_not_mislead() {
    let (net, _) = Net::up(&ONE_NODE);
    assert_tokens_are_moved_before_all_coins(&net);
    assert_a_reference_selects_a_proof(&net);
    assert_a_deposit_at_creation_is_listed_once(&net);
}

fn assert_tokens_are_moved_before_all_coins(net: &Net) {
    net.json(&[
        "contract", "deploy", TOKEN, "--args", "Gold", "GLD", "9", "--from", "dev5", "--name", "gold",
    ]);
    let send_all = ["wallet", "send", "--from", "dev5", "--to", "dev6", "all"];
    let refused = net.error(&send_all);
    assert_eq!(refused["code"], "tokens_left");

    let command = refused["hint"].as_str().unwrap().rsplit_once("synod ").unwrap().1;
    let shown = successful_output(net, &Vec::from_iter(command.split(' ')));
    let line = |title: &str| shown.lines().find(|line| line.trim_start().starts_with(title)).unwrap();
    assert!(line("amount ").ends_with("GLD (gold)") && line("to ").contains("dev6"), "{shown}");
    assert_eq!(net.json(&send_all)["left"], "0");
}

fn assert_a_reference_selects_a_proof(net: &Net) {
    let pay =
        |from| net.json(&["wallet", "send", "--from", from, "--to", "dev2", "1", "--reference", "rent"]);
    let file = net.0.path().join("proof.json").display().to_string();
    let proof = ["chain", "proof", "--payment", "rent", "--out", &file];
    assert_eq!(net.error(&proof)["code"], "unknown_transaction");
    assert_eq!(pay("dev0")["id"], net.json(&proof)["id"]);
    let without_flag = net.error(&["chain", "proof", "rent"]);
    assert!(without_flag["hint"].as_str().unwrap().contains("chain proof --payment rent"), "{without_flag}");

    let second = pay("dev1");
    assert_eq!(net.error(&proof)["code"], "several_runs");
    assert_eq!(net.json(&[&proof[..], &["--from", "dev1"]].concat())["id"], second["id"]);
}

fn assert_a_deposit_at_creation_is_listed_once(net: &Net) {
    net.json(&["contract", "deploy", PAYABLE, "--value", "37", "--name", "box", "--from", "dev1"]);
    for (account, amount) in [("box", "+37 SYN"), ("dev1", "-37 SYN")] {
        let history = successful_output(net, &["wallet", "history", account]);
        assert_eq!(history.matches(amount).count(), 1, "{history}");
    }
    assert_eq!(statement(net, &["box"]).last().unwrap()["balance"], "37");
    let only_page = net.json(&["wallet", "history", "box", "--limit", "1"]);
    assert!(only_page["next_cursor"].is_null(), "{only_page}");
}
