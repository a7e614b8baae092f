//! Tests `--retry-now`, which retries a payment under its own name before a mined block is settled.

use serde_json::Value;

use crate::support::office::{Handling, Office, advice, person};
use crate::support::{Home, ask};

const NOW: &str = " --retry-now --timeout 1";

/// Runs `line` without mining, and returns the first listed payment.
fn leave_pending(office: &Office, line: &str) -> Value {
    assert_eq!(office.run_unmined(&office.home, &format!("{line} --wait submitted")).code, 0);
    office.listed().remove(0)
}

fn id(payment: &Value) -> &str {
    payment["id"].as_str().unwrap()
}

fn raw(office: &Office, payment: &Value) -> Value {
    ask(&office.rpc, "synod_transaction", vec![id(payment)].into()).unwrap()["transaction"]["raw"].take()
}

/// Retries the rent early, and then replaces the chain with one that has executed the first transaction.
/// Returns that payment and the bytes of its retry.
fn revive_first_transaction(office: &mut Office, rent: &str) -> (Value, Value) {
    office.back_up();
    let first = leave_pending(office, rent);
    let first_bytes = raw(office, &first);
    office.run_unmined(&office.home, &format!("wallet cancel {} --wait submitted", id(&first)));
    assert_eq!(office.received(), [0, 0, 0]);
    let retried = office.json(&format!("{rent} --retry-now"));
    let retry_bytes = raw(office, retried.pointer("/rows/0").unwrap_or(&retried));
    office.roll_back();
    ask(&office.rpc, "synod_submit", vec![first_bytes].into()).unwrap();
    office.received();
    (first, retry_bytes)
}

#[test]
fn a_retry_waits_for_the_cancellations_block_and_then_supersedes_the_payment() {
    let office = Office::open(true);
    let rent = office.send(0) + " --reference rent";
    let first = leave_pending(&office, &rent);
    let cancelled =
        office.run_unmined(&office.home, &format!("wallet cancel {} --wait submitted", id(&first)));
    assert!(
        cancelled
            .stdout
            .contains(&format!("cancellation of the payment of 0.000000000000000001 SYN to {}", person(0)))
    );
    let early = office.run_unmined(&office.home, &(rent.clone() + NOW));
    assert!(early.code == 5 && !early.stderr.contains("--retry-now"), "{early:?}");
    assert_eq!(office.received(), [0, 0, 0]);
    assert!(office.run("wallet payments").stdout.contains("resume ID --retry-now"));

    let retry = office.json(&format!("{rent} --retry-now"));
    assert_eq!((&retry["nonce"], &retry["resumed"]), (&1.into(), &false.into()));
    assert_eq!(office.json(&(rent.clone() + NOW))["id"], retry["id"]);
    let resume = format!("wallet resume {}", id(&first));
    assert_eq!(office.json(&(resume.clone() + NOW))["id"], retry["id"]);
    office.settle();
    assert_eq!(office.json(&resume)["id"], retry["id"]);
    assert_eq!(office.json(&rent)["id"], retry["id"]);
    assert!(office.listed().is_empty());
    assert_eq!(office.received(), [1, 0, 0]);
}

#[test]
fn a_corrected_list_does_not_wait_for_its_cancelled_rows() {
    let office = Office::open(true);
    office.handle(Handling::Loses);
    leave_pending(&office, &office.pay("march", &[0, 1]));
    office.handle(Handling::Forwards);
    office.json("wallet cancel --run march");
    let corrected = office.pay("march", &[0, 2]);
    assert!(office.json(&format!("{corrected} --dry-run"))["warnings"].to_string().contains("--retry-now"));
    assert_eq!(office.json(&format!("{corrected} --retry-now"))["paid"], 2);
    assert_eq!(office.json(&(corrected + NOW))["skipped"], 2);
    assert_eq!(office.received(), [1, 0, 1]);
}

#[test]
fn a_plain_payment_that_was_reported_as_submitted_is_retried_and_not_repeated() {
    let office = Office::open(true);
    office.handle(Handling::Loses);
    leave_pending(&office, &office.send(0));
    office.handle(Handling::Forwards);
    office.run_in(&Home::new(), &office.send(1));
    let retry = office.json(&(office.send(0) + " --retry-now"));
    assert_eq!(office.json(&(office.send(0) + NOW))["id"], retry["id"]);
    office.stops(&(office.send(0) + " --retry-now --again"), "usage");
    office.settle();
    assert!(office.listed().is_empty());
    assert_eq!(office.received(), [1, 1, 0]);
}

#[test]
fn a_failed_payment_is_retried_under_its_reference() {
    let office = Office::open(true);
    // The contract reverts in block 2, and accepts money in every other block.
    let deployed = office.json("contract deploy 0x6a43600214600857005bfe00600052600b6015f3 --from dev1");
    let contract = deployed["contract"].as_str().unwrap();
    let send =
        format!("wallet send --from dev1 --to {contract} 1wei --reference fee --force --gas-limit 50000");
    let failed = office.run(&send);
    assert!(failed.code == 3 && failed.stderr.contains("--retry-now") && !failed.stderr.contains("--again"));
    assert_eq!(office.run(&send).code, 3);
    let retry = office.json(&format!("{send} --retry-now"));
    assert_eq!(office.json(&send)["id"], retry["id"]);
    assert!(office.listed().is_empty());
    assert_eq!(office.json("wallet salvage --from dev1")["missing"], 0);
}

#[test]
fn no_early_retry_is_offered_if_an_equal_transaction_took_the_nonce() {
    let office = Office::open(true);
    let rent = office.send(0) + " --reference rent";
    office.handle(Handling::Loses);
    leave_pending(&office, &rent);
    office.handle(Handling::Forwards);
    office.run_in(&Home::new(), &office.send(0));
    office.follow(&office.stops(&(rent.clone() + NOW), "outcome_ambiguous"), "--not-paid");
    assert!(!office.stops(&(rent + NOW), "outcome_unknown")["hint"].to_string().contains("--retry-now"));
    assert_eq!(office.received(), [1, 0, 0]);
}

#[test]
fn the_next_command_reports_that_both_transactions_were_executed() {
    let mut office = Office::open(true);
    let rent = office.send(0) + " --reference rent";
    let (first, retry_bytes) = revive_first_transaction(&mut office, &rent);
    ask(&office.rpc, "synod_submit", vec![retry_bytes].into()).unwrap();
    office.settle();
    assert!(office.run("wallet balance dev1").stderr.contains("was made twice"));
    assert_eq!(office.json(&rent)["nonce"], 1);
    assert_eq!(office.listed()[0]["paid_twice"], true);
    office.json(&format!("wallet resume {}", id(&first)));
    assert!(!office.run("wallet balance dev1").stderr.contains("twice"));
    assert_eq!(office.received(), [2, 0, 0]);
}

#[test]
fn a_retry_becomes_needless_when_a_reorganisation_executes_the_original_transaction() {
    for cancels in [false, true] {
        let mut office = Office::open(true);
        let rent = office.send(0) + " --reference rent";
        let (first, _) = revive_first_transaction(&mut office, &rent);
        let told = office.run("wallet payments");
        assert!(told.stderr.contains("has revived") && told.stdout.contains("needless"), "{told:?}");
        if cancels {
            office.json(&format!("wallet cancel {}", id(&office.listed()[1])));
        }
        office.json(&office.send(1));
        assert_eq!(office.json(&rent)["id"], first["id"]);
        office.settle();
        assert!(office.listed().is_empty());
        assert_eq!(office.received(), [1, 1, 0]);
    }
}

#[test]
fn following_the_revival_warning_cancels_the_retry() {
    let mut office = Office::open(true);
    let rent = office.send(0) + " --reference rent";
    let (_, retry_bytes) = revive_first_transaction(&mut office, &rent);
    ask(&office.rpc, "synod_submit", vec![retry_bytes].into()).unwrap();
    let warning = office.run_unmined(&office.home, "wallet balance dev1").stderr;
    assert_eq!(office.run_replacement(advice(&warning, "wallet cancel").unwrap()).code, 0);
    office.settle();
    assert!(!office.run("wallet balance dev1").stderr.contains("wallet cancel"));
    assert_eq!(office.received(), [1, 0, 0]);
}

#[test]
fn a_needless_retry_is_not_reported_as_a_row_missing_from_the_file() {
    let mut office = Office::open(true);
    let march = office.pay("march", &[0]);
    revive_first_transaction(&mut office, &march);
    let repeated = office.run(&march);
    assert!(repeated.code == 0 && !repeated.stderr.contains("this file lacks"), "{repeated:?}");
    assert_eq!(office.received(), [1, 0, 0]);
}

#[test]
fn the_retry_command_in_wallet_payments_sends_the_whole_balance_left_after_a_cancellation() {
    let office = Office::open(true);
    let send_all = format!("wallet send --from dev1 --to {} all --reference move", person(0));
    let first = leave_pending(&office, &send_all);
    office.run_replacement(&format!("wallet cancel {}", id(&first)));
    assert_eq!(office.run(&format!("{send_all} --timeout 1")).code, 5);
    let listing = office.run("wallet payments").stdout;
    let resume = advice(&listing, "--retry-now").unwrap().replace("ID", id(&first));
    let retry = office.json(&resume);
    assert_eq!(retry["nonce"], 1);
    assert_eq!(office.json(&resume)["id"], retry["id"]);
    let receipt = office.json(&send_all);
    assert_eq!((&receipt["id"], &receipt["left"]), (&retry["id"], &"0".into()));
}
