//! Tests the wallet after a rollback, on a network that has carried over its state, and with a damaged journal.

use serde_json::{Value, json};

use super::groups::expect_stop;
use crate::support::wallet_fixture::{ProxyMode, WalletFixture};
use crate::support::{Home, call_rpc};

fn zero_the_journal(fixture: &WalletFixture) {
    let entries = |directory| std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut files = entries(fixture.home.folder().join("wallet/payments")).flat_map(entries);
    let journal = files.find(|path| path.extension().unwrap() == "journal").unwrap();
    std::fs::write(&journal, vec![0; journal.metadata().unwrap().len() as usize]).unwrap();
}

/// Pays 1 wei to each person without a name, and then salvages the journal. Returns the transactions' ids.
fn salvage_plain_payments<const N: usize>(fixture: &WalletFixture, people: [u8; N]) -> [Value; N] {
    let ids = people.map(|to| fixture.json(&fixture.send_command(to))["id"].take());
    zero_the_journal(fixture);
    fixture.json("wallet salvage --from dev1");
    ids
}

#[test]
fn a_rollback_stops_the_account_until_the_journal_is_reconciled() {
    let mut fixture = WalletFixture::open(false);
    let kept = fixture.send_command(0) + " --reference kept";
    let lost = fixture.send_command(1) + " --reference lost";
    fixture.json(&kept);
    fixture.back_up();
    fixture.json(&lost);
    fixture.roll_back();
    fixture.expect_error_code(&format!("{lost} --timeout 1"), "chain_behind");
    fixture.settle();
    fixture.settle();
    fixture.expect_error_code(&fixture.write_list_command("march", &[2]), "rolled_back");

    let reconciled =
        fixture.run_hinted_command(&fixture.expect_error_code(&lost, "rolled_back"), "reconcile");
    let [payment] = &reconciled["payments"].as_array().unwrap()[..] else { panic!("{reconciled}") };
    assert_eq!([&payment["reference"], &payment["state"]], ["lost", "lost"]);
    assert_eq!(fixture.json(&lost)["nonce"], 1);
    assert_eq!(fixture.json(&kept)["resumed"], true);
    assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);
}

#[test]
fn known_references_and_runs_are_blocked_on_a_new_network_until_it_is_linked_or_separated() {
    for decision in ["--link", "--separate"] {
        let mut fixture = WalletFixture::open(true);
        let confirmed = fixture.write_list_command("march", &[0]);
        let unconfirmed = fixture.send_command(1) + " --reference unconfirmed";
        let left_behind = fixture.send_command(2) + " --reference left-behind";
        fixture.json(&confirmed);
        fixture.settle();
        fixture.json(&unconfirmed);
        let sender = fixture.json(&left_behind)["from"].take();
        fixture.replace_network(|genesis| {
            genesis["contracts"][sender.as_str().unwrap()] = json!({"nonce": 2, "code": "0x"});
        });
        let hash = fixture.json("chain status")["genesis_hash"].take();
        fixture.json(&format!("wallet network --accept {}", hash.as_str().unwrap()));

        fixture.expect_error_code(&fixture.send_command(2), "earlier_network");
        fixture.expect_error_code(&unconfirmed, "earlier_network");
        fixture.run_hinted_command(&fixture.expect_error_code(&confirmed, "earlier_network"), decision);
        if decision == "--link" {
            assert_eq!(
                Vec::from_iter(fixture.listed_payments().iter().map(|payment| &payment["state"])),
                ["unknown", "unpaid"]
            );
            fixture.run_hinted_command(&fixture.expect_error_code(&unconfirmed, "outcome_unknown"), "--paid");
        }
        for command in [confirmed, unconfirmed, left_behind] {
            fixture.json(&command);
        }
        assert_eq!(
            fixture.balances_once_executed(),
            if decision == "--link" { [0, 0, 1] } else { [1, 1, 1] }
        );
        assert!(fixture.listed_payments().is_empty());
    }
}

#[test]
fn after_a_salvage_names_show_their_receipts_and_a_request_that_equals_a_plain_payment_needs_a_decision() {
    let fixture = WalletFixture::open(false);
    let invoice = fixture.send_command(0) + " --reference invoice";
    let march = fixture.write_list_command("march", &[1]);
    let paid = fixture.json(&invoice);
    fixture.json(&march);
    fixture.json(&fixture.send_command(2));
    zero_the_journal(&fixture);
    let damaged = fixture.expect_error_code(&invoice, "journal_damaged");
    assert_eq!(fixture.run_hinted_command(&damaged, "salvage")["fetched"], 3);

    assert_eq!(fixture.json(&invoice)["id"], paid["id"]);
    assert_eq!(fixture.json(&march)["skipped"], 1);
    fixture.expect_error_code(&fixture.send_command(2), "outcome_ambiguous");
    let april = fixture.write_list_command("april", &[0, 1, 2]);
    let stopped = fixture.expect_error_code(&april, "outcome_ambiguous");
    assert_eq!(stopped["details"]["rows"], json!([4]));
    fixture.run_hinted_command(&stopped, "--not-paid");
    fixture.json(&april);
    assert_eq!(fixture.balances_once_executed(), [2, 2, 2]);
}

#[test]
fn without_the_rule_new_references_and_runs_are_blocked_if_a_salvage_cannot_find_the_lost_payments() {
    let fixture = WalletFixture::open_without_names(false);
    fixture.json(&(fixture.send_command(0) + " --reference first"));
    zero_the_journal(&fixture);
    fixture.set_proxy_mode(ProxyMode::HidesHistory);
    fixture.expect_error_code("wallet salvage --from dev1", "journal_incomplete");
    let second = fixture.send_command(1) + " --reference second";
    fixture.expect_error_code(&second, "journal_incomplete");
    fixture.expect_error_code(&fixture.write_list_command("march", &[2]), "journal_incomplete");
    fixture.json("wallet salvage --from dev1 --accept-risk");
    fixture.json("wallet salvage --from dev1 --finish");
    fixture.json(&second);
    assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);
}

#[test]
fn a_half_paid_run_is_not_resolved_with_the_last_rows_of_the_month_before() {
    let fixture = WalletFixture::open(false);
    salvage_plain_payments(&fixture, [0, 1, 2, 0]);
    let april = fixture.write_list_command("april", &[0, 1, 2]);
    let stopped = fixture.expect_error_code(&april, "outcome_ambiguous");
    fixture.expect_error_code("wallet resolve --run april --paid", "mixed_rows");

    fixture.json(&format!("wallet resolve {} --paid", stopped["details"]["id"].as_str().unwrap()));
    fixture.expect_error_code("wallet resolve --run april --paid", "mixed_rows");
}

#[test]
fn a_half_paid_run_whose_first_rows_are_equal_is_not_resolved_with_the_month_before() {
    let fixture = WalletFixture::open(false);
    salvage_plain_payments(&fixture, [0, 0, 1, 0]);
    let april = fixture.write_list_command("april", &[0, 0, 1]);
    fixture.expect_error_code(&april, "outcome_ambiguous");
    fixture.expect_error_code("wallet resolve --run april --paid", "mixed_rows");
}

#[test]
fn a_payment_by_hand_does_not_let_the_other_rows_take_the_month_before() {
    let fixture = WalletFixture::open(false);
    salvage_plain_payments(&fixture, [0, 1, 2]);
    fixture.expect_error_code(&fixture.write_list_command("april", &[0, 1, 2]), "outcome_ambiguous");
    fixture.json(&(fixture.send_command(0) + " --again"));
    fixture.expect_error_code("wallet resolve --run april --paid", "mixed_rows");
}

#[test]
fn a_run_is_not_resolved_with_the_rows_of_an_earlier_month_that_was_paid_late() {
    let fixture = WalletFixture::open(false);
    salvage_plain_payments(&fixture, [0, 1, 2]);
    let march = fixture.write_list_command("march", &[0, 1, 2]);
    fixture.expect_error_code(&fixture.write_list_command("april", &[0, 1, 2]), "outcome_ambiguous");
    fixture.expect_error_code(&march, "outcome_ambiguous");
    fixture.json("wallet resolve --run march --not-paid");
    fixture.json(&march);

    fixture.json(&(fixture.send_command(0) + " --again"));
    fixture.expect_error_code("wallet resolve --run april --paid", "mixed_rows");
}

#[test]
fn the_first_rows_of_a_run_are_resolved_together_although_a_later_row_equals_one_of_them() {
    let fixture = WalletFixture::open(false);
    salvage_plain_payments(&fixture, [0, 1]);
    let april = fixture.write_list_command("april", &[0, 1, 0]);
    fixture.expect_error_code(&april, "outcome_ambiguous");
    fixture.json("wallet resolve --run april --paid");
    fixture.json(&april);
    assert_eq!(fixture.balances_once_executed(), [2, 1, 0]);
}

#[test]
fn after_a_salvage_rows_that_equal_scattered_transactions_are_not_resolved_together() {
    let fixture = WalletFixture::open(false);
    salvage_plain_payments(&fixture, [1, 2, 0]);
    let april = fixture.write_list_command("april", &[0, 1]);
    let stopped = fixture.expect_error_code(&april, "outcome_ambiguous");
    fixture.expect_error_code("wallet resolve --run april --paid", "mixed_rows");
    fixture.expect_error_code(&fixture.send_command(1).replace("1wei", "all"), "outcome_ambiguous");

    let resolve = format!("wallet resolve {} --paid", stopped["details"]["id"].as_str().unwrap());
    assert_eq!(fixture.run(&resolve).stderr.matches(" UTC").count(), 2, "both dates are shown");
    fixture.run_hinted_command(&fixture.expect_error_code(&april, "outcome_ambiguous"), "--not-paid");
    fixture.json(&april);
    assert_eq!(fixture.balances_once_executed(), [1, 2, 1]);
}

#[test]
fn after_a_salvage_one_decision_covers_all_equal_transactions() {
    let fixture = WalletFixture::open(false);
    let rent = |month: &str| format!("{} --reference {month}", fixture.send_command(0));
    let [march, april, may] = salvage_plain_payments(&fixture, [0; 3]);
    let equal_ids = |stopped: &Value| -> Value {
        stopped["details"]["equal"].as_array().unwrap().iter().map(|equal| equal["id"].clone()).collect()
    };

    let stopped = fixture.expect_error_code(&rent("march"), "outcome_ambiguous");
    assert_eq!(equal_ids(&stopped), json!([may, april, march]));
    let resolve = format!("wallet resolve {} --paid", stopped["details"]["id"].as_str().unwrap());
    fixture.expect_error_code(&format!("{resolve} 0x{}", "1".repeat(64)), "nothing_to_resolve");
    fixture.json(&format!("{resolve} {}", &march.as_str().unwrap()[..12]));
    assert_eq!(fixture.json(&rent("march"))["id"], march);

    let june = fixture.expect_error_code(&rent("june"), "outcome_ambiguous");
    assert_eq!(equal_ids(&june), json!([may, april]));
    fixture.run_hinted_command(&june, "--not-paid");
    fixture.json(&rent("june"));
    assert!(fixture.listed_payments().is_empty());
    assert_eq!(fixture.balances_once_executed(), [4, 0, 0]);
}

#[test]
fn a_node_that_is_known_to_lag_reconciles_nothing() {
    let fixture = WalletFixture::open(false);
    fixture.json(&fixture.send_command(0));
    let proofs = || std::fs::read_dir(fixture.home.folder().join("wallet/proven")).unwrap().count();
    let before = proofs();
    fixture.proxy.respond_with(|call| match call.method {
        "synod_status" => call.forward_with_field("/reason", "it is cut off".into()),
        _ => call.forward(),
    });
    fixture.expect_error_code("wallet reconcile", "chain_behind");
    assert!(before > 0 && proofs() == before);
}

#[test]
fn a_lost_payment_that_has_executed_after_all_stops_an_equal_send() {
    let mut fixture = WalletFixture::open(false);
    fixture.back_up();
    let paid = fixture.json(&fixture.send_command(0));
    let raw =
        fixture.json(&format!("chain tx {}", paid["id"].as_str().unwrap()))["transaction"]["raw"].take();
    fixture.roll_back();
    fixture.json("wallet reconcile");
    call_rpc(&fixture.rpc, "synod_submit", vec![raw].into()).unwrap();
    fixture.settle();

    let stopped = fixture.expect_error_code(&fixture.send_command(0), "equal_payment");
    fixture.json(&(fixture.send_command(0) + " --again"));
    assert_eq!(fixture.run_hinted_command(&stopped, "resume")["id"], paid["id"]);
    assert_eq!(fixture.balances_once_executed(), [2, 0, 0]);
}

#[test]
fn after_a_salvage_one_decision_unblocks_all_rows_of_a_new_list() {
    let fixture = WalletFixture::open(false);
    salvage_plain_payments(&fixture, [0, 1, 2]);
    let march = fixture.write_list_command("march", &[0, 2]);
    fixture.expect_error_code(&format!("{march} --dry-run"), "outcome_ambiguous");
    assert!(fixture.listed_payments().is_empty());
    let stopped = expect_stop(&fixture, &march, "outcome_ambiguous", &[2, 3]);
    fixture.run_hinted_command(&stopped, "--run march --not-paid");
    fixture.json(&march);
    assert_eq!(fixture.balances_once_executed(), [2, 1, 2]);

    // The first would let an old list pay again, and the second would leave a new one unpaid.
    let hint = stopped["hint"].as_str().unwrap();
    assert!(!hint.contains("--finish") && !hint.contains("--run march --paid"), "{hint}");
    fixture.json("wallet salvage --from dev1 --finish");
    let april = fixture.write_list_command("april", &[1]) + " --dry-run";
    assert_eq!(fixture.json(&april)["rows"][0]["result"], "unpaid");
    fixture.json("wallet salvage --from dev1");
    assert_eq!(fixture.json(&april)["rows"][0]["result"], "unpaid");
}

#[test]
fn a_dry_run_stops_like_the_real_run_if_the_journal_is_incomplete() {
    let fixture = WalletFixture::open_without_names(false);
    fixture.run_in(&Home::new(), &fixture.send_command(1));
    fixture.set_proxy_mode(ProxyMode::HidesHistory);
    fixture.expect_error_code("wallet salvage --from dev1", "journal_incomplete");
    fixture
        .expect_error_code(&(fixture.write_list_command("march", &[2]) + " --dry-run"), "journal_incomplete");
}

#[test]
fn a_transaction_that_the_wallet_has_only_bumped_or_submitted_is_compared_with_a_name() {
    for verb in ["bump", "submit"] {
        let fixture = WalletFixture::open(true);
        let rent = fixture.send_command(0) + " --reference rent";
        let plain = fixture.send_command(0) + " --wait submitted --json";
        let stuck = fixture.run_unmined(&Home::new(), &plain).json();
        let id = stuck["id"].as_str().unwrap();
        let lookup = fixture.run_unmined(&fixture.home, &format!("chain tx {id} --json")).json();
        let argument = if verb == "bump" { id } else { lookup["transaction"]["raw"].as_str().unwrap() };
        let line = format!("wallet {verb} {argument} --wait submitted");
        assert_eq!(fixture.run_unmined(&fixture.home, &line).code, 0);
        fixture.settle();
        fixture.run_hinted_command(&fixture.expect_error_code(&rent, "outcome_ambiguous"), "--paid");
        fixture.json(&rent);
        assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
    }
}
