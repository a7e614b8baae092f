//! Tests what the wallet tells the user before a payment that may be unwanted, and how it presents its records.

use serde_json::Value;

use crate::support::Home;
use crate::support::net::Net;
use crate::support::node::FakeNode;
use crate::support::wallet_fixture::{ProxyMode, WalletFixture, find_quoted_command, person};

fn id(payment: &Value) -> &str {
    payment["id"].as_str().unwrap()
}

fn has_warning(result: &Value, words: &str) -> bool {
    result["warnings"].to_string().contains(words)
}

#[test]
fn finishing_a_salvage_does_not_accept_the_gaps_of_an_incomplete_journal() {
    let fixture = WalletFixture::open_without_names(false);
    fixture.run_in(&Home::new(), &fixture.send_command(1));
    fixture.set_proxy_mode(ProxyMode::HidesHistory);
    fixture.expect_error_code("wallet salvage --from dev1", "journal_incomplete");
    fixture.expect_error_code("wallet salvage --from dev1 --finish", "journal_incomplete");
    fixture.expect_error_code(&(fixture.send_command(0) + " --reference rent"), "journal_incomplete");
}

#[test]
fn released_rows_are_named_before_anything_is_signed() {
    let fixture = WalletFixture::open(false);
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    fixture.expect_error_code(&fixture.write_list_command("march", &[0, 1]), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    assert!(has_warning(
        &fixture.json(&(fixture.write_list_command("bonus", &[2]) + " --dry-run")),
        "row 3 of run"
    ));
    // The draft is the last thing that the user sees before the confirmation.
    let stderr = fixture.run(&fixture.send_command(2)).stderr;
    assert!(stderr.find("row 3 of run").unwrap() < stderr.find("  amount ").unwrap(), "{stderr}");
}

#[test]
fn the_hint_for_a_rejected_row_says_only_once_to_run_the_command_again() {
    let fixture = WalletFixture::open(false);
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    let hint =
        fixture.expect_error_code(&fixture.write_list_command("march", &[0]), "insufficient_funds")["hint"]
            .to_string();
    assert!(hint.contains("run the same command again") && !hint.contains("repeat"), "{hint}");
}

#[test]
fn a_send_that_equals_a_cancelled_row_is_not_told_to_resume_it() {
    let fixture = WalletFixture::open(false);
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&(fixture.write_list_command("march", &[0]) + " --wait submitted"));
    fixture.json("wallet cancel --run march --wait submitted");
    let hint = fixture.expect_error_code(&fixture.send_command(0), "equal_payment")["hint"].to_string();
    assert!(hint.contains("wait until a settled block") && !hint.contains("resume"), "{hint}");
}

#[test]
fn submitting_an_old_transaction_says_when_it_was_executed() {
    let fixture = WalletFixture::open(false);
    fixture.listed_payments();
    fixture.json("wallet sign --from dev1 --to dev2 1 --nonce 0 --max-fee 9gwei --tip 1gwei --out rent.tx");
    assert_eq!(fixture.json("wallet submit rent.tx")["already_executed"], Value::Null);
    let repeated = fixture.json("wallet submit rent.tx");
    assert!(repeated["already_executed"] == true && repeated["executed_at"].is_u64(), "{repeated}");
    assert!(
        fixture
            .run_in(&Home::new(), &format!("wallet submit {}/rent.tx", fixture.home.folder().display()))
            .stdout
            .contains("UTC, before this command")
    );
}

#[test]
fn a_unique_prefix_stands_for_an_id() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let send = ["wallet", "send", "--from", "dev0", "--to", "dev1", "7", "--wait", "submitted", "--json"];
    let sent = home.run(&send).json();
    let other = if id(&sent).starts_with("0x0") { "0x1000" } else { "0x0000" };
    assert_eq!(home.run(&["wallet", "cancel", other, "--json"]).error_code(1), "unknown_transaction");
    assert_eq!(home.run(&["wallet", "cancel", &id(&sent)[..4]]).code, 2);
    let resumed = home.run(&["wallet", "resume", &id(&sent)[..10], "--wait", "submitted", "--json"]).json();
    assert_eq!(resumed["id"], sent["id"]);
    node.set_instant_mining(true);
    let cancelled = home.run(&["wallet", "cancel", &id(&sent)[2..10]]).stdout;
    assert!(cancelled.starts_with("✓ cancelled the payment of 7 SYN to dev1"), "{cancelled}");
}

#[test]
fn a_prefix_of_several_ids_selects_nothing() {
    let fixture = WalletFixture::open(false);
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    // Among this many ids, two share their first four digits, except in one of 10^13 runs.
    fixture.expect_error_code(&fixture.write_list_command("march", &[0; 2_000]), "insufficient_funds");
    let listed = fixture.home.run(&["wallet", "payments", "--json", "--rpc", &fixture.rpc]).json();
    let mut prefixes = Vec::from_iter(listed["payments"].as_array().unwrap().iter().map(|row| &id(row)[..6]));
    prefixes.sort_unstable();
    let shared = prefixes.windows(2).find(|pair| pair[0] == pair[1]).unwrap();
    fixture.expect_error_code(&format!("wallet cancel {}", shared[0]), "usage");
}

#[test]
fn without_a_node_the_journal_is_shown_as_unchecked() {
    let fixture = WalletFixture::open(false);
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&(fixture.write_list_command("march", &[0]) + " --wait submitted"));
    let [closed, ..] = crate::support::process::ports();
    let payments = fixture.json(&format!("wallet payments --rpc {closed}"));
    assert!(payments["unchecked"] == true && payments["payments"][0]["state"] == "pending", "{payments}");
    let runs = fixture.run(&format!("wallet runs march --rpc {closed}"));
    assert!(runs.stdout.contains("1 pending") && runs.stderr.contains("unchecked"), "{runs:?}");
}

#[test]
fn the_funding_hint_sends_enough() {
    let fixture = WalletFixture::open(false);
    let send = format!("wallet send --from dev1 --to {} 1234567", person(0));
    let hint = fixture.expect_error_code(&send, "insufficient_funds")["hint"].take();
    fixture.json(hint.as_str().unwrap().split_once("synod ").unwrap().1);
    fixture.json(&send);
}

#[test]
fn a_rejection_states_its_amounts_in_syn() {
    let fixture = WalletFixture::open(false);
    fixture.listed_payments();
    fixture
        .json("wallet sign --from dev1 --to dev2 2000000 --nonce 0 --max-fee 9gwei --tip 1gwei --out all.tx");
    let message =
        fixture.expect_error_code("wallet submit all.tx", "insufficient_funds")["message"].to_string();
    assert!(message.contains("has 1000000 SYN") && !message.contains("wei"), "{message}");
}

#[test]
fn the_salvage_hint_does_not_repeat_the_pruned_node() {
    let fixture = WalletFixture::open_without_names(false);
    fixture.run_in(&Home::new(), &fixture.send_command(1));
    fixture.set_proxy_mode(ProxyMode::HidesHistory);
    fixture.expect_error_code("wallet salvage --from dev1", "journal_incomplete");
    let send = format!("{} --reference rent --rpc {}", fixture.send_command(0), fixture.proxy.url);
    let hint = fixture.expect_error_code(&send, "journal_incomplete")["hint"].take();
    assert!(find_quoted_command(hint.as_str().unwrap(), "salvage").unwrap().ends_with("--rpc URL"), "{hint}");
}

#[test]
fn the_listing_does_not_call_a_dropped_row_owed() {
    let fixture = WalletFixture::open(false);
    fixture.run_rejected(&fixture.write_list_command("march", &[1, 0]), 0);
    assert!(has_warning(&fixture.json(&fixture.write_list_command("march", &[1])), "if you have dropped"));
    let listing = fixture.run("wallet payments").stdout;
    assert!(listing.contains("dropped") && !listing.contains("still owed"), "{listing}");
}

#[test]
fn blocks_on_demand_do_not_stop_a_payment_from_their_account() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    for (reference, nonce) in [("first", 2), ("second", 5)] {
        net.json(&["testnet", "mine", "2"]);
        let paid =
            net.json(&["wallet", "send", "--from", "dev9", "--to", "dev1", "1", "--reference", reference]);
        assert_eq!(paid["nonce"], nonce);
    }
}

#[test]
fn a_bump_of_a_cancellation_names_the_cancelled_payment() {
    let fixture = WalletFixture::open(true);
    let unmined =
        |line: &str| fixture.run_unmined(&fixture.home, &format!("{line} --wait submitted --json")).json();
    let payment = unmined(&fixture.send_command(0));
    let cancellation = unmined(&format!("wallet cancel {}", id(&payment)));
    let shown =
        fixture.run_unmined(&fixture.home, &format!("wallet bump {} --wait submitted", id(&cancellation)));
    assert!(shown.stdout.starts_with("✓ cancellation of the payment of"), "{shown:?}");
}

#[test]
fn a_taken_reference_names_its_payment() {
    let fixture = WalletFixture::open(false);
    let paid = fixture.json(&(fixture.send_command(0) + " --reference rent"));
    let refused =
        fixture.expect_error_code(&(fixture.send_command(1) + " --reference rent"), "reference_taken");
    assert_eq!(refused["details"]["other"], paid["id"]);
    assert!(refused["message"].to_string().contains(&person(0).to_string()), "{refused}");
}
