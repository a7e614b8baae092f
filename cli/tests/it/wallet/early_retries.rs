//! Tests `--retry-now`, which retries a payment under its own name before a mined block is settled.

use serde_json::Value;

use crate::support::wallet_fixture::{ProxyMode, WalletFixture, find_quoted_command, person};
use crate::support::{Home, call_rpc};

const NOW: &str = " --retry-now --timeout 1";

/// Runs `line` without mining, and returns the first listed payment.
fn leave_pending(fixture: &WalletFixture, line: &str) -> Value {
    assert_eq!(fixture.run_unmined(&fixture.home, &format!("{line} --wait submitted")).code, 0);
    fixture.listed_payments().remove(0)
}

fn id(payment: &Value) -> &str {
    payment["id"].as_str().unwrap()
}

fn raw_transaction(fixture: &WalletFixture, payment: &Value) -> Value {
    call_rpc(&fixture.rpc, "synod_transaction", vec![id(payment)].into()).unwrap()["transaction"]["raw"]
        .take()
}

/// Retries the rent early, and then replaces the chain with one that has executed the first transaction.
/// Returns that payment and the bytes of its retry.
fn revive_first_transaction(fixture: &mut WalletFixture, rent: &str) -> (Value, Value) {
    fixture.back_up();
    let first = leave_pending(fixture, rent);
    let first_bytes = raw_transaction(fixture, &first);
    fixture.run_unmined(&fixture.home, &format!("wallet cancel {} --wait submitted", id(&first)));
    assert_eq!(fixture.balances_once_executed(), [0, 0, 0]);
    let retried = fixture.json(&format!("{rent} --retry-now"));
    let retry_bytes = raw_transaction(fixture, retried.pointer("/rows/0").unwrap_or(&retried));
    fixture.roll_back();
    call_rpc(&fixture.rpc, "synod_submit", vec![first_bytes].into()).unwrap();
    fixture.balances_once_executed();
    (first, retry_bytes)
}

#[test]
fn a_retry_waits_for_the_cancellations_block_and_then_supersedes_the_payment() {
    let fixture = WalletFixture::open(true);
    let rent = fixture.send_command(0) + " --reference rent";
    let first = leave_pending(&fixture, &rent);
    let cancelled =
        fixture.run_unmined(&fixture.home, &format!("wallet cancel {} --wait submitted", id(&first)));
    assert!(
        cancelled
            .stdout
            .contains(&format!("cancellation of the payment of 0.000000000000000001 SYN to {}", person(0)))
    );
    let early = fixture.run_unmined(&fixture.home, &(rent.clone() + NOW));
    assert!(early.code == 5 && !early.stderr.contains("--retry-now"), "{early:?}");
    assert_eq!(fixture.balances_once_executed(), [0, 0, 0]);
    assert!(fixture.run("wallet payments").stdout.contains("resume ID --retry-now"));

    let retry = fixture.json(&format!("{rent} --retry-now"));
    assert_eq!((&retry["nonce"], &retry["resumed"]), (&1.into(), &false.into()));
    assert_eq!(fixture.json(&(rent.clone() + NOW))["id"], retry["id"]);
    let resume = format!("wallet resume {}", id(&first));
    assert_eq!(fixture.json(&(resume.clone() + NOW))["id"], retry["id"]);
    fixture.settle();
    assert_eq!(fixture.json(&resume)["id"], retry["id"]);
    assert_eq!(fixture.json(&rent)["id"], retry["id"]);
    assert!(fixture.listed_payments().is_empty());
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn a_corrected_list_does_not_wait_for_its_cancelled_rows() {
    let fixture = WalletFixture::open(true);
    fixture.set_proxy_mode(ProxyMode::Loses);
    leave_pending(&fixture, &fixture.write_list_command("march", &[0, 1]));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json("wallet cancel --run march");
    let corrected = fixture.write_list_command("march", &[0, 2]);
    assert!(fixture.json(&format!("{corrected} --dry-run"))["warnings"].to_string().contains("--retry-now"));
    assert_eq!(fixture.json(&format!("{corrected} --retry-now"))["paid"], 2);
    assert_eq!(fixture.json(&(corrected + NOW))["skipped"], 2);
    assert_eq!(fixture.balances_once_executed(), [1, 0, 1]);
}

/// Cancels the pending rows of the run `march`, which pay person 0, has their early retries rejected, and cancels those too.
/// Returns the first payment.
fn cancel_early_retries(fixture: &WalletFixture, march: &str) -> Value {
    fixture.set_proxy_mode(ProxyMode::Loses);
    let first = leave_pending(fixture, march);
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json("wallet cancel --run march");
    reject_and_cancel_early_retries(fixture, march);
    first
}

fn reject_and_cancel_early_retries(fixture: &WalletFixture, march: &str) {
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    fixture.expect_error_code(&format!("{march} --retry-now"), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json("wallet cancel --run march");
}

#[test]
fn another_list_waits_for_the_first_transaction_of_a_cancelled_retry() {
    let fixture = WalletFixture::open(true);
    let first = cancel_early_retries(&fixture, &fixture.write_list_command("march", &[0]));
    fixture.write_list_command("edited", &[0, 1]);
    let edited = "wallet pay edited.csv --from dev1";
    for line in [&format!("{edited} --dry-run"), edited] {
        let stopped = fixture.expect_error_code(line, "equal_payment");
        assert_eq!(stopped["details"]["others"][0], first["id"]);
        assert!(stopped["hint"].to_string().contains("is settled"), "{stopped}");
    }
    fixture.settle();
    assert_eq!(fixture.json(edited)["paid"], 2);
    assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);
}

#[test]
fn a_run_does_not_continue_a_cancelled_retry_whose_note_and_place_have_changed() {
    let fixture = WalletFixture::open(true);
    cancel_early_retries(&fixture, &fixture.write_list_command("march", &[0]));
    let rows = format!("to,amount,note\n{},1 wei,\n{},1 wei,moved\n", person(1), person(0));
    std::fs::write(fixture.home.folder().join("moved.csv"), rows).unwrap();
    let moved = "wallet pay moved.csv --from dev1 --run march";
    assert!(fixture.expect_error_code(moved, "equal_payment").to_string().contains("can still succeed"));
    let continued = fixture.run(&fixture.write_list_command("march", &[0]));
    assert!(continued.code == 0 && continued.stderr.contains("would pay twice"), "{continued:?}");
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

/// Writes a list of equal invoices to person 0, and returns the command that pays it in the run `march`.
fn write_invoices(fixture: &WalletFixture, notes: &[&str]) -> &'static str {
    let rows: String = notes.iter().map(|note| format!("{},1 wei,{note}\n", person(0))).collect();
    std::fs::write(fixture.home.folder().join("bills.csv"), format!("to,amount,note\n{rows}")).unwrap();
    "wallet pay bills.csv --from dev1 --run march"
}

/// Pays only the second invoice, and checks that the cancelled retry of the first still stops an equal row.
fn assert_second_invoice_leaves_first_retry_alone(fixture: &WalletFixture) {
    fixture.json(write_invoices(fixture, &["second"]));
    fixture.write_list_command("other", &[0, 0]);
    let stopped = fixture.expect_error_code("wallet pay other.csv --from dev1", "equal_payment");
    assert!(stopped.to_string().contains("the cancelled row 2 "), "{stopped}");
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn a_row_continues_the_cancelled_retry_with_its_note_rather_than_the_one_in_its_place() {
    let fixture = WalletFixture::open(true);
    cancel_early_retries(&fixture, write_invoices(&fixture, &["first", "second"]));
    assert_second_invoice_leaves_first_retry_alone(&fixture);
}

/// Leaves the first invoice with a cancelled early retry, and the second one owed.
fn cancel_first_invoice_and_owe_second(fixture: &WalletFixture) {
    cancel_early_retries(fixture, write_invoices(fixture, &["first"]));
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    fixture.expect_error_code(write_invoices(fixture, &["first", "second"]), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    let listed = fixture.listed_payments();
    let first = listed.iter().rfind(|payment| payment["row"] == 2).unwrap();
    fixture.json(&format!("wallet cancel {} --release", id(first)));
}

#[test]
fn an_owed_row_does_not_continue_the_cancelled_retry_in_its_place() {
    let fixture = WalletFixture::open(true);
    cancel_first_invoice_and_owe_second(&fixture);
    assert_second_invoice_leaves_first_retry_alone(&fixture);
}

#[test]
fn a_row_continues_the_cancelled_retry_with_its_note_rather_than_an_equal_owed_row() {
    let fixture = WalletFixture::open(true);
    cancel_first_invoice_and_owe_second(&fixture);
    fixture.json(write_invoices(&fixture, &["first"]));
    assert!(fixture.listed_payments().iter().any(|payment| payment["row"] == 3));
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn a_plain_payment_that_was_reported_as_submitted_is_retried_and_not_repeated() {
    let fixture = WalletFixture::open(true);
    fixture.set_proxy_mode(ProxyMode::Loses);
    leave_pending(&fixture, &fixture.send_command(0));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.run_in(&Home::new(), &fixture.send_command(1));
    let retry = fixture.json(&(fixture.send_command(0) + " --retry-now"));
    assert_eq!(fixture.json(&(fixture.send_command(0) + NOW))["id"], retry["id"]);
    fixture.expect_error_code(&(fixture.send_command(0) + " --retry-now --again"), "usage");
    fixture.settle();
    assert!(fixture.listed_payments().is_empty());
    assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);
}

#[test]
fn a_failed_payment_is_retried_under_its_reference() {
    let fixture = WalletFixture::open(true);
    // The contract reverts in block 2, and accepts money in every other block.
    let deployed = fixture.json("contract deploy 0x6a43600214600857005bfe00600052600b6015f3 --from dev1");
    let contract = deployed["contract"].as_str().unwrap();
    let send =
        format!("wallet send --from dev1 --to {contract} 1wei --reference fee --force --gas-limit 50000");
    let failed = fixture.run(&send);
    assert!(failed.code == 3 && failed.stderr.contains("--retry-now") && !failed.stderr.contains("--again"));
    assert_eq!(fixture.run(&send).code, 3);
    let retry = fixture.json(&format!("{send} --retry-now"));
    assert_eq!(fixture.json(&send)["id"], retry["id"]);
    assert!(fixture.listed_payments().is_empty());
    assert_eq!(fixture.json("wallet salvage --from dev1")["missing"], 0);
}

#[test]
fn no_early_retry_is_offered_if_an_equal_transaction_took_the_nonce() {
    let fixture = WalletFixture::open(true);
    let rent = fixture.send_command(0) + " --reference rent";
    fixture.set_proxy_mode(ProxyMode::Loses);
    leave_pending(&fixture, &rent);
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.run_in(&Home::new(), &fixture.send_command(0));
    fixture.run_hinted_command(
        &fixture.expect_error_code(&(rent.clone() + NOW), "outcome_ambiguous"),
        "--not-paid",
    );
    assert!(
        !fixture.expect_error_code(&(rent + NOW), "outcome_unknown")["hint"]
            .to_string()
            .contains("--retry-now")
    );
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn the_next_command_reports_that_both_transactions_were_executed() {
    let mut fixture = WalletFixture::open(true);
    let rent = fixture.send_command(0) + " --reference rent";
    let (first, retry_bytes) = revive_first_transaction(&mut fixture, &rent);
    call_rpc(&fixture.rpc, "synod_submit", vec![retry_bytes].into()).unwrap();
    fixture.settle();
    assert!(fixture.run("wallet balance dev1").stderr.contains("was made twice"));
    assert_eq!(fixture.json(&rent)["nonce"], 1);
    assert_eq!(fixture.listed_payments()[0]["paid_twice"], true);
    fixture.json(&format!("wallet resume {}", id(&first)));
    assert!(!fixture.run("wallet balance dev1").stderr.contains("twice"));
    assert_eq!(fixture.balances_once_executed(), [2, 0, 0]);
}

#[test]
fn a_retry_becomes_needless_when_a_reorganisation_executes_the_original_transaction() {
    for cancels in [false, true] {
        let mut fixture = WalletFixture::open(true);
        let rent = fixture.send_command(0) + " --reference rent";
        let (first, _) = revive_first_transaction(&mut fixture, &rent);
        let output = fixture.run("wallet payments");
        assert!(output.stderr.contains("has revived") && output.stdout.contains("needless"), "{output:?}");
        if cancels {
            fixture.json(&format!("wallet cancel {}", id(&fixture.listed_payments()[1])));
        }
        fixture.json(&fixture.send_command(1));
        assert_eq!(fixture.json(&rent)["id"], first["id"]);
        fixture.settle();
        assert!(fixture.listed_payments().is_empty());
        assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);
    }
}

#[test]
fn following_the_revival_warning_cancels_the_retry() {
    let mut fixture = WalletFixture::open(true);
    let rent = fixture.send_command(0) + " --reference rent";
    let (_, retry_bytes) = revive_first_transaction(&mut fixture, &rent);
    call_rpc(&fixture.rpc, "synod_submit", vec![retry_bytes].into()).unwrap();
    let warning = fixture.run_unmined(&fixture.home, "wallet balance dev1").stderr;
    assert_eq!(fixture.run_replacement(find_quoted_command(&warning, "wallet cancel").unwrap()).code, 0);
    fixture.settle();
    assert!(!fixture.run("wallet balance dev1").stderr.contains("wallet cancel"));
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn the_revival_warning_offers_no_cancellation_of_a_rejected_and_cancelled_retry() {
    let mut fixture = WalletFixture::open(true);
    let march = fixture.write_list_command("march", &[0]);
    fixture.back_up();
    let first_bytes = raw_transaction(&fixture, &leave_pending(&fixture, &march));
    fixture.run_unmined(&fixture.home, "wallet cancel --run march --wait submitted");
    assert_eq!(fixture.balances_once_executed(), [0, 0, 0]);
    reject_and_cancel_early_retries(&fixture, &march);
    fixture.roll_back();
    call_rpc(&fixture.rpc, "synod_submit", vec![first_bytes].into()).unwrap();
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);

    let warning = fixture.run("wallet balance dev1").stderr;
    assert!(warning.contains("has revived") && !warning.contains("wallet cancel"), "{warning}");
}

#[test]
fn a_needless_retry_is_not_reported_as_a_row_missing_from_the_file() {
    let mut fixture = WalletFixture::open(true);
    let march = fixture.write_list_command("march", &[0]);
    revive_first_transaction(&mut fixture, &march);
    let repeated = fixture.run(&march);
    assert!(repeated.code == 0 && !repeated.stderr.contains("this file lacks"), "{repeated:?}");
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn the_retry_command_in_wallet_payments_sends_the_whole_balance_left_after_a_cancellation() {
    let fixture = WalletFixture::open(true);
    let send_all = format!("wallet send --from dev1 --to {} all --reference move", person(0));
    let first = leave_pending(&fixture, &send_all);
    fixture.run_replacement(&format!("wallet cancel {}", id(&first)));
    assert_eq!(fixture.run(&format!("{send_all} --timeout 1")).code, 5);
    let listing = fixture.run("wallet payments").stdout;
    let resume = find_quoted_command(&listing, "--retry-now").unwrap().replace("ID", id(&first));
    let retry = fixture.json(&resume);
    assert_eq!(retry["nonce"], 1);
    assert_eq!(fixture.json(&resume)["id"], retry["id"]);
    let receipt = fixture.json(&send_all);
    assert_eq!((&receipt["id"], &receipt["left"]), (&retry["id"], &"0".into()));
}
