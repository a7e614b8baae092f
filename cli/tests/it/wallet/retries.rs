//! Tests when a payment that a mined block has ended may take a new nonce. Under the rule `payment_names`, a name may
//! do so at once. Every other payment waits until that block is settled.

use serde_json::Value;

use crate::support::wallet_fixture::{WalletFixture, person};
use crate::support::{Home, call_rpc};

fn id(payment: &Value) -> &str {
    payment["id"].as_str().unwrap()
}

/// Runs `line` without mining.
fn submit(fixture: &WalletFixture, line: &str) -> Value {
    fixture.run_unmined(&fixture.home, &format!("{line} --wait submitted --json")).json()
}

fn raw_transaction(fixture: &WalletFixture, payment: &Value) -> Value {
    call_rpc(&fixture.rpc, "synod_transaction", vec![id(payment)].into()).unwrap()["transaction"]["raw"]
        .take()
}

#[test]
fn only_a_name_under_the_rule_is_retried_before_its_rival_is_settled() {
    for (has_rule, flag) in [(true, "--reference rent"), (false, "--reference rent"), (true, "")] {
        let fixture =
            if has_rule { WalletFixture::open(true) } else { WalletFixture::open_without_names(true) };
        let line = format!("{} {flag}", fixture.send_command(0));
        let first = fixture.run_lost(&line);
        fixture.run_in(&Home::new(), &fixture.send_command(1));
        let resume = format!("wallet resume {}", id(&first));
        if !has_rule || flag.is_empty() {
            assert_eq!(fixture.run(&format!("{resume} --timeout 1")).code, 5);
            assert_eq!(fixture.balances_once_executed(), [0, 1, 0]);
            fixture.settle();
        }
        assert_eq!(fixture.json(&resume)["nonce"], 1);
        fixture.settle();
        assert!(fixture.listed_payments().is_empty());
        assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);
    }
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
    assert!(failed.code == 3 && !failed.stderr.contains("--again"));
    let retry = fixture.json(&send);
    assert_eq!(fixture.json(&send)["id"], retry["id"]);
    assert!(fixture.listed_payments().is_empty());
    assert_eq!(fixture.json("wallet salvage --from dev1")["missing"], 0);
}

#[test]
fn a_reorganisation_that_executes_the_first_transaction_does_not_let_its_retry_pay() {
    for is_retry_executed in [false, true] {
        let mut fixture = WalletFixture::open(true);
        let rent = fixture.send_command(0) + " --reference rent";
        fixture.back_up();
        let first = submit(&fixture, &rent);
        let mut transactions = vec![raw_transaction(&fixture, &first)];
        fixture.run_replacement(&format!("wallet cancel {}", id(&first)));
        let retry = fixture.json(&format!("{rent} --reopen"));
        if is_retry_executed {
            transactions.push(raw_transaction(&fixture, &retry));
        }
        fixture.roll_back();
        for raw in transactions {
            call_rpc(&fixture.rpc, "synod_submit", vec![raw].into()).unwrap();
        }
        fixture.settle();

        assert_eq!(fixture.json(&rent)["id"], first["id"]);
        fixture.json(&fixture.send_command(1));
        fixture.settle();
        assert!(fixture.listed_payments().is_empty());
        assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);
    }
}

#[test]
fn a_reopened_request_for_all_coins_sends_what_its_cancellation_has_left() {
    let fixture = WalletFixture::open(true);
    let send_all = format!("wallet send --from dev1 --to {} all --reference move", person(0));
    let first = submit(&fixture, &send_all);
    fixture.run_replacement(&format!("wallet cancel {}", id(&first)));
    let resume = format!("wallet resume {} --reopen", id(&first));
    let retry = fixture.json(&resume);
    assert_eq!(retry["nonce"], 1);
    assert_eq!(fixture.json(&resume)["id"], retry["id"]);
    let receipt = fixture.json(&send_all);
    assert_eq!((&receipt["id"], &receipt["left"]), (&retry["id"], &"0".into()));
}
