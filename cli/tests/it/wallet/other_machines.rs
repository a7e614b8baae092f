//! Tests that a name pays once if it is repeated on another machine, or with and without its reference.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::{Value, json};
use synod_api::types::{ErrorCode, Refusal};
use synod_types::ethereum::{Authorization, EthereumKey, EthereumKind, EthereumRequest};
use synod_types::{Address, Bytes, Gas, Transaction, U256};

use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};
use crate::support::{Home, call_rpc};

fn reference_command(fixture: &WalletFixture, to: u8, reference: &str) -> String {
    format!("{} --reference {reference}", fixture.send_command(to))
}

/// Runs a command on a machine that has never paid before.
fn json_elsewhere(fixture: &WalletFixture, line: &str) -> Value {
    fixture.run_in(&Home::new(), &format!("{line} --json")).json()
}

fn submit_elsewhere(fixture: &WalletFixture, line: &str) -> Value {
    fixture.run_unmined(&Home::new(), &format!("{line} --wait submitted --json")).json()
}

fn lose_wallet(fixture: &WalletFixture) {
    std::fs::remove_dir_all(fixture.home.folder().join("wallet")).unwrap();
}

fn valid_until(fixture: &WalletFixture, payment: &Value) -> Value {
    call_rpc(&fixture.rpc, "synod_transaction", json!([payment["id"]])).unwrap()["transaction"]["valid_until"]
        .take()
}

#[test]
fn a_reference_from_another_machine_shows_its_receipt_and_another_reference_needs_no_decision() {
    for is_mined in [false, true] {
        let fixture = WalletFixture::open(is_mined);
        let march = json_elsewhere(&fixture, &reference_command(&fixture, 0, "Rent-March"));

        let repeated = fixture.json(&reference_command(&fixture, 0, "rent-march"));
        assert_eq!([&repeated["id"], &repeated["resumed"]], [&march["id"], &json!(true)]);
        assert_eq!(fixture.json(&reference_command(&fixture, 0, "rent-april"))["resumed"], false);
        fixture.expect_error_code(&reference_command(&fixture, 1, "rent-march"), "reference_taken");
        assert_eq!(fixture.balances_once_executed(), [2, 0, 0]);
        assert!(fixture.listed_payments().is_empty());
    }
}

#[test]
fn a_paid_reference_shows_its_receipt_although_the_account_is_empty() {
    let fixture = WalletFixture::open(false);
    let sweep = reference_command(&fixture, 0, "closing").replace("1wei", "all");
    let large = reference_command(&fixture, 1, "house").replace("1wei", "900000");
    let paid = [&large, &sweep].map(|line| json_elsewhere(&fixture, line)["id"].take());
    assert_eq!([&large, &sweep].map(|line| fixture.json(line)["id"].take()), paid);
}

#[test]
fn a_reference_is_awaited_even_behind_a_nonce_gap() {
    let fixture = WalletFixture::open(false);
    let rent = reference_command(&fixture, 0, "rent");
    let laptop = Home::new();
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.run_in(&laptop, &(fixture.send_command(1) + " --wait submitted"));
    // The laptop submits its lost payment again, which is lost again, and its reference waits behind that nonce.
    fixture.proxy.respond_with(|call| {
        match call.params[0].as_str().and_then(|raw| raw.parse::<Bytes>().ok()) {
            Some(raw) if Transaction::from_bytes(&raw).is_ok_and(|sent| sent.body().nonce == 0) => {
                Ok(json!({"id": synod_types::B256::ZERO, "outcome": "pending"}))
            }
            _ => call.forward(),
        }
    });
    let pending = fixture.run_in(&laptop, &format!("{rent} --wait submitted --json")).json();
    assert_eq!(pending["nonce"], 1);

    fixture.set_proxy_mode(ProxyMode::Forwards);
    assert_eq!(fixture.json(&rent)["id"], pending["id"]);
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn the_tag_follows_a_bump_and_a_resumed_retry_but_not_a_cancellation() {
    let fixture = WalletFixture::open(true);
    let rent = reference_command(&fixture, 0, "rent");
    let unmined =
        |line: &str| fixture.run_unmined(&fixture.home, &format!("{line} --wait submitted --json")).json();
    let first = unmined(&rent);
    let tag = valid_until(&fixture, &first);
    assert!(tag.as_str().unwrap().parse::<u64>().unwrap() >= 1 << 56, "{tag}");
    let bumped = unmined(&format!("wallet bump {}", first["id"].as_str().unwrap()));
    assert_eq!(valid_until(&fixture, &bumped), tag);
    let cancellation =
        submit_elsewhere(&fixture, &format!("wallet cancel {}", bumped["id"].as_str().unwrap()));
    assert_eq!(valid_until(&fixture, &cancellation), Value::Null);
    fixture.settle();

    let retried = fixture.json(&format!("wallet resume {}", bumped["id"].as_str().unwrap()));
    assert_eq!(valid_until(&fixture, &retried), tag);
    assert_eq!(json_elsewhere(&fixture, &rent)["id"], retried["id"]);
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn an_owed_reference_that_another_machine_has_paid_is_not_resumed_as_a_payment() {
    let fixture = WalletFixture::open(false);
    let rent = reference_command(&fixture, 0, "rent");
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    let rejected = fixture.expect_error_code(&rent, "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    json_elsewhere(&fixture, &fixture.send_command(1));
    let paid = json_elsewhere(&fixture, &rent);

    let resume = format!("wallet resume {}", rejected["details"]["refused"].as_str().unwrap());
    assert_eq!(fixture.json(&resume)["id"], paid["id"]);
    assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);
    assert!(fixture.listed_payments().is_empty());
}

#[test]
fn a_reference_that_two_machines_have_paid_unseen_is_reported() {
    let fixture = WalletFixture::open(false);
    let rent = reference_command(&fixture, 0, "rent");
    // This wallet signs the reference for nonce 1, but a node withholds both its transactions.
    let withheld = Arc::new(std::sync::Mutex::new(Value::Null));
    let last = Arc::clone(&withheld);
    fixture.proxy.respond_with(move |call| match call.method {
        "synod_submit" => {
            *last.lock().unwrap() = call.params[0].clone();
            Ok(json!({"id": synod_types::B256::ZERO, "outcome": "pending"}))
        }
        _ => call.forward(),
    });
    fixture.json(&(fixture.send_command(1) + " --wait submitted"));
    fixture.json(&format!("{rent} --wait submitted"));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    json_elsewhere(&fixture, &rent);
    call_rpc(&fixture.rpc, "synod_submit", json!([*withheld.lock().unwrap()])).unwrap();
    assert_eq!(fixture.balances_once_executed(), [2, 0, 0]);

    for report in [fixture.json(&rent), json_elsewhere(&fixture, &rent)] {
        assert_eq!(report["warnings"].to_string().matches("was made twice").count(), 1, "{report}");
    }
}

#[test]
fn a_run_stops_after_the_loss_of_the_journal_until_its_transactions_are_dismissed_for_good() {
    let fixture = WalletFixture::open(false);
    // With this many transactions, the wallet asks for one proof for each block.
    fixture.json(&fixture.write_list_command("february", &[3; 12]));
    let march = fixture.write_list_command("march", &[0, 1]);
    fixture.json(&march);
    lose_wallet(&fixture);
    assert_eq!(fixture.json(&format!("{march} --dry-run"))["rows"][0]["result"], "ambiguous");
    let stopped = fixture.expect_error_code(&march, "outcome_ambiguous");
    fixture.run_hinted_command(&stopped, "--paid");
    fixture.json(&march);
    assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);

    json_elsewhere(&fixture, &fixture.send_command(2));
    // The reference fetches the equal transaction, which must not stop the plain payment.
    fixture.json(&reference_command(&fixture, 1, "travel"));
    fixture.json(&fixture.send_command(2));
    let stopped = fixture.expect_error_code(&reference_command(&fixture, 2, "bonus"), "outcome_ambiguous");
    fixture.run_hinted_command(&stopped, "--finish");
    json_elsewhere(&fixture, &fixture.send_command(0));
    fixture.json("wallet salvage --from dev1");
    fixture.json(&fixture.write_list_command("april", &[2]));
    fixture.expect_error_code(&fixture.write_list_command("may", &[0]), "outcome_ambiguous");
    assert_eq!(fixture.balances_once_executed(), [2, 2, 3]);
}

#[test]
fn a_pending_row_is_not_submitted_again_after_another_machine_has_paid_it() {
    for (decision, balances) in [("wallet cancel", [0, 1, 0]), ("--not-paid", [0, 2, 0])] {
        let fixture = WalletFixture::open(false);
        fixture.set_proxy_mode(ProxyMode::Loses);
        fixture.json(&(fixture.write_list_command("march", &[0, 1]) + " --wait submitted"));
        fixture.set_proxy_mode(ProxyMode::Forwards);
        json_elsewhere(&fixture, &fixture.send_command(1));

        let stopped = fixture.expect_error_code(&fixture.write_list_command("march", &[1]), "equal_payment");
        let id = stopped["details"]["id"].as_str().unwrap();
        fixture.expect_error_code(&format!("wallet resume {id}"), "equal_payment");
        fixture.expect_error_code(&format!("wallet bump {id}"), "equal_payment");
        fixture.run_hinted_command(&stopped, decision);
        if decision == "--not-paid" {
            fixture.json(&format!("wallet resume {id}"));
        }
        assert_eq!(fixture.balances_once_executed(), balances);
    }
}

#[test]
fn no_other_command_submits_a_lost_reference_that_another_machine_has_paid() {
    let fixture = WalletFixture::open(false);
    let rent = reference_command(&fixture, 0, "rent");
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&(fixture.send_command(1) + " --wait submitted"));
    let lost = fixture.json(&format!("{rent} --wait submitted"));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    let paid = json_elsewhere(&fixture, &rent);

    fixture.expect_error_code(&format!("wallet bump {}", lost["id"].as_str().unwrap()), "equal_payment");
    let warnings = fixture.json(&fixture.send_command(2))["warnings"].to_string();
    assert!(warnings.contains("another machine may have made"), "{warnings}");
    assert_eq!(fixture.json(&rent)["id"], paid["id"]);
    assert_eq!(fixture.balances_once_executed(), [1, 0, 1]);
}

#[test]
fn a_lost_reference_is_not_submitted_again_while_the_transaction_that_may_have_paid_it_is_pending_or_hidden()
{
    for is_hidden in [false, true] {
        let fixture = WalletFixture::open(true);
        let rent = reference_command(&fixture, 0, "rent");
        fixture.set_proxy_mode(ProxyMode::Loses);
        fixture.json(&(fixture.send_command(1) + " --wait submitted"));
        let lost = fixture.json(&format!("{rent} --wait submitted"));
        fixture.set_proxy_mode(ProxyMode::Forwards);
        submit_elsewhere(&fixture, &rent);
        let bump = format!("wallet bump {} --wait submitted --json", lost["id"].as_str().unwrap());
        if is_hidden {
            fixture.settle();
            fixture.set_proxy_mode(ProxyMode::HidesHistory);
            fixture.expect_error_code(&rent, "journal_incomplete");
        }
        let code = if is_hidden { "journal_incomplete" } else { "equal_payment" };
        assert_eq!(fixture.run_unmined(&fixture.home, &bump).error_code(5), code);
        fixture.json(&fixture.send_command(2));
        assert_eq!(fixture.balances_once_executed(), [1, 0, 1]);
    }
}

#[test]
fn a_lost_reference_is_not_submitted_again_if_only_one_of_the_two_transactions_has_a_tag() {
    const UNTAGGED: &str = "--valid-until 1000000";
    for (flag_here, flag_elsewhere) in [(UNTAGGED, ""), ("", UNTAGGED)] {
        let fixture = WalletFixture::open(false);
        let rent = reference_command(&fixture, 0, "rent");
        fixture.set_proxy_mode(ProxyMode::Loses);
        fixture.json(&(fixture.send_command(1) + " --wait submitted"));
        let lost = fixture.json(&format!("{rent} {flag_here} --wait submitted"));
        fixture.set_proxy_mode(ProxyMode::Forwards);
        json_elsewhere(&fixture, &format!("{rent} {flag_elsewhere}"));

        fixture.expect_error_code(&format!("wallet bump {}", lost["id"].as_str().unwrap()), "equal_payment");
        fixture.json("wallet salvage --from dev1 --finish");
        fixture.json(&reference_command(&fixture, 2, "other"));
        assert_eq!(fixture.balances_once_executed(), [1, 0, 1]);
    }
}

#[test]
fn a_lost_reference_is_submitted_again_if_the_other_machine_has_paid_something_else() {
    let fixture = WalletFixture::open(false);
    json_elsewhere(&fixture, &fixture.send_command(2));
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&(reference_command(&fixture, 0, "rent") + " --wait submitted"));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json(&fixture.send_command(1));
    assert_eq!(fixture.balances_once_executed(), [1, 1, 1]);
}

#[test]
fn a_payment_that_is_only_assumed_to_be_made_does_not_explain_its_nonce() {
    let fixture = WalletFixture::open(false);
    let rent = reference_command(&fixture, 0, "rent");
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&(fixture.send_command(1) + " --wait submitted"));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    let paid = json_elsewhere(&fixture, &rent);
    fixture.set_proxy_mode(ProxyMode::HidesHistory);
    fixture.json(&fixture.send_command(2));
    fixture.expect_error_code(&rent, "journal_incomplete");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    assert_eq!(fixture.json(&rent)["id"], paid["id"]);
}

#[test]
fn a_request_for_all_coins_does_not_get_the_receipt_of_an_amount() {
    let fixture = WalletFixture::open(false);
    let closing = reference_command(&fixture, 0, "closing");
    json_elsewhere(&fixture, &format!("{closing} --tip 3gwei --max-fee 3gwei"));
    fixture.expect_error_code(&closing.replace("1wei", "all"), "reference_taken");
}

#[test]
fn dismissing_the_transactions_does_not_accept_those_that_no_node_shows() {
    let fixture = WalletFixture::open(false);
    fixture.json(&fixture.send_command(1));
    json_elsewhere(&fixture, &fixture.send_command(0));
    fixture.set_proxy_mode(ProxyMode::HidesHistory);
    fixture.expect_error_code("wallet salvage --from dev1 --finish", "journal_incomplete");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.expect_error_code(&fixture.write_list_command("march", &[0]), "outcome_ambiguous");
}

#[test]
fn a_dry_run_that_has_fetched_transactions_leaves_nothing_behind_for_a_rollback() {
    let mut fixture = WalletFixture::open(false);
    fixture.back_up();
    json_elsewhere(&fixture, &fixture.send_command(1));
    fixture.json(&(fixture.write_list_command("march", &[2]) + " --dry-run"));
    fixture.roll_back();
    assert_eq!(fixture.json(&fixture.send_command(0))["nonce"], 0);
}

#[test]
fn a_name_stops_until_any_node_explains_every_nonce() {
    for is_mined in [false, true] {
        let fixture = WalletFixture::open(is_mined);
        let rent = reference_command(&fixture, 0, "rent");
        let paid = json_elsewhere(&fixture, &rent);
        fixture.set_proxy_mode(ProxyMode::HidesHistory);
        fixture.expect_error_code(&rent, "journal_incomplete");
        fixture.expect_error_code(&fixture.write_list_command("march", &[1]), "journal_incomplete");
        fixture.json(&fixture.send_command(2));

        let both_nodes = format!("{rent} --rpc {},{}", fixture.proxy.url, fixture.rpc);
        assert_eq!(fixture.json(&both_nodes)["id"], paid["id"]);
        fixture.json(&fixture.write_list_command("march", &[1]));
        assert_eq!(fixture.balances_once_executed(), [1, 1, 1]);
    }
}

#[test]
fn the_risk_of_missing_transactions_is_accepted_once_and_only_for_those() {
    let fixture = WalletFixture::open(false);
    json_elsewhere(&fixture, &fixture.send_command(2));
    fixture.set_proxy_mode(ProxyMode::HidesHistory);
    let stopped = fixture.expect_error_code(&reference_command(&fixture, 0, "march"), "journal_incomplete");
    fixture.run_hinted_command(&stopped, "--accept-risk");
    fixture.json(&reference_command(&fixture, 0, "march"));
    fixture.json(&reference_command(&fixture, 0, "april"));

    json_elsewhere(&fixture, &fixture.send_command(2));
    fixture.expect_error_code(&reference_command(&fixture, 0, "may"), "journal_incomplete");
}

#[test]
fn a_node_without_the_lookup_by_nonce_is_searched_through_the_history() {
    let fixture = WalletFixture::open(false);
    let rent = reference_command(&fixture, 0, "rent");
    let paid = json_elsewhere(&fixture, &rent);
    fixture.proxy.respond_with(|call| match call.method {
        "synod_nonce_uses" => Err(Refusal::new(ErrorCode::MethodNotFound, "no such method")),
        _ => call.forward(),
    });
    assert_eq!(fixture.json(&rent)["id"], paid["id"]);
}

#[test]
fn the_nonces_of_an_earlier_network_stop_a_new_name_until_the_user_decides() {
    for decision in ["--link", "--separate", "--accept-risk"] {
        let mut fixture = WalletFixture::open(true);
        let sender =
            fixture.json(&(reference_command(&fixture, 0, "march") + " --wait final"))["from"].take();
        fixture.replace_network(|genesis| {
            genesis["contracts"][sender.as_str().unwrap()] = json!({"nonce": 1, "code": "0x"});
        });
        let hash = fixture.json("chain status")["genesis_hash"].take();
        fixture.json(&format!("wallet network --accept {}", hash.as_str().unwrap()));
        if decision == "--accept-risk" {
            lose_wallet(&fixture);
        }

        let april = reference_command(&fixture, 0, "april");
        fixture.run_hinted_command(&fixture.expect_error_code(&april, "journal_incomplete"), decision);
        fixture.json(&april);
        fixture.json(&fixture.write_list_command("may", &[1]));
        assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);
    }
}

#[test]
fn a_nonce_that_an_authorization_has_used_needs_no_decision() {
    let fixture = WalletFixture::open(false);
    let [owner, sponsor] = [0x17, 0x18].map(|byte| EthereumKey::from_bytes(&[byte; 32]).unwrap());
    for key in [&owner, &sponsor] {
        fixture.json(&format!("wallet send --from dev1 --to {} 5", key.address()));
    }
    let chain_id = fixture.json("chain status")["chain_id"].as_u64().unwrap();
    // The owner's transaction uses nonces 0 and 1, and the sponsor's uses the owner's nonce 2.
    for (sender, authorized_nonce) in [(&owner, 1), (&sponsor, 2)] {
        let request = EthereumRequest {
            kind: EthereumKind::SetCode,
            chain_id: Some(chain_id),
            nonce: 0,
            max_tip: 1_000_000_000,
            max_fee: 9_000_000_000,
            gas_limit: Gas(100_000),
            to: Some(person(2)),
            value: U256::ZERO,
            data: Bytes::new(),
            access_list: Vec::new(),
            authorizations: vec![Authorization::signed(chain_id, Address::ZERO, authorized_nonce, &owner)],
        };
        let raw = request.sign(sender).raw().clone();
        call_rpc(&fixture.rpc, "eth_sendRawTransactionSync", json!([raw])).unwrap();
    }
    fixture.settle();
    std::fs::write(fixture.home.folder().join("owner.key"), "17".repeat(32)).unwrap();
    std::fs::write(fixture.home.folder().join("password"), "a password that is long enough").unwrap();
    let import = "wallet import owner --kind ethereum --password-file password --from-file owner.key";
    fixture.json(import);

    let send =
        format!("wallet send --from owner --to {} 1wei --reference rent --password-file password", person(0));
    assert_eq!(fixture.json(&send)["nonce"], 3);
    // An Ethereum transaction has no tag.
    lose_wallet(&fixture);
    fixture.json(import);
    fixture.expect_error_code(&send, "outcome_ambiguous");
}

#[test]
fn a_reference_that_is_added_to_the_repeat_of_an_unshown_payment_shares_its_nonce() {
    let fixture = WalletFixture::open(true);
    let timed_out = fixture.run_unmined(&fixture.home, &(fixture.send_command(0) + " --timeout 1"));
    assert_eq!(timed_out.code, 5);
    let rent = reference_command(&fixture, 0, "rent");
    fixture.run_hinted_command(&fixture.expect_error_code(&rent, "outcome_ambiguous"), "--paid");
    assert_eq!(fixture.json(&rent)["nonce"], 0);
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn a_dropped_reference_stops_until_its_success_was_shown() {
    let fixture = WalletFixture::open(true);
    let rent = reference_command(&fixture, 0, "rent");
    assert_eq!(fixture.run_unmined(&fixture.home, &format!("{rent} --timeout 1")).code, 5);
    fixture.settle();
    let stopped = fixture.expect_error_code(&fixture.send_command(0), "equal_payment");
    fixture.json(&(fixture.send_command(0) + " --again"));
    assert_eq!(fixture.run_hinted_command(&stopped, "resume")["nonce"], 0);
    fixture.json(&fixture.send_command(0));
    assert_eq!(fixture.balances_once_executed(), [3, 0, 0]);
}

#[test]
fn a_reference_from_a_complete_journal_needs_at_most_one_request_more_than_a_plain_payment() {
    let fixture = WalletFixture::open(false);
    fixture.json(&reference_command(&fixture, 0, "first"));
    let count_until_submission = |line: &str| {
        let count = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&count);
        fixture.proxy.respond_with(move |call| {
            counter.fetch_add(1, Ordering::SeqCst);
            call.forward()
        });
        fixture.json(&format!("{line} --wait submitted"));
        let requests = count.load(Ordering::SeqCst);
        fixture.json(&fixture.send_command(2));
        requests
    };
    let plain = count_until_submission(&fixture.send_command(1));
    let named = count_until_submission(&reference_command(&fixture, 0, "second"));
    assert!(named <= plain + 1, "{named} requests instead of {plain}");
}
