//! Tests that a name pays once if it is repeated on another machine, or with and without its reference.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::{Value, json};
use synod_api::types::{ApiError, ErrorCode};
use synod_types::ethereum::{Authorization, EthereumKey, EthereumKind, EthereumRequest};
use synod_types::{Address, Bytes, Gas, Transaction, U256};

use super::groups::pay;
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

/// Returns the access list of a payment's transaction, which holds its claim.
fn access_list(fixture: &WalletFixture, payment: &Value) -> Value {
    let lookup = call_rpc(&fixture.rpc, "synod_transaction", json!([payment["id"]])).unwrap();
    let raw: Bytes = lookup["transaction"]["raw"].as_str().unwrap().parse().unwrap();
    json!(Transaction::from_bytes(&raw).unwrap().body().access_list)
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
fn the_claim_follows_a_bump_and_a_resumed_retry_but_not_a_cancellation() {
    let fixture = WalletFixture::open(true);
    let rent = reference_command(&fixture, 0, "rent");
    let unmined =
        |line: &str| fixture.run_unmined(&fixture.home, &format!("{line} --wait submitted --json")).json();
    let first = unmined(&rent);
    let claim = access_list(&fixture, &first);
    assert_ne!(claim, json!([]));
    let bumped = unmined(&format!("wallet bump {}", first["id"].as_str().unwrap()));
    assert_eq!(access_list(&fixture, &bumped), claim);
    let cancellation =
        submit_elsewhere(&fixture, &format!("wallet cancel {}", bumped["id"].as_str().unwrap()));
    assert_eq!(access_list(&fixture, &cancellation), json!([]));
    fixture.settle();

    let retried = fixture.json(&format!("wallet resume {}", bumped["id"].as_str().unwrap()));
    assert_eq!(access_list(&fixture, &retried), claim);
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
fn without_the_rule_a_reference_that_two_machines_have_paid_unseen_is_reported() {
    let fixture = WalletFixture::open_without_names(false);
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
fn two_homes_pay_each_row_of_a_run_once() {
    for fixture in [WalletFixture::open(true), WalletFixture::open_without_names(false)] {
        // With this many transactions, the wallet asks for one proof for each block.
        json_elsewhere(&fixture, &pay(&fixture, "february", &[(3, 1, ""); 12]));
        let rows = [(0, 1, ""), (0, 1, ""), (1, 1, "")];
        fixture.run_lost(&pay(&fixture, "march", &rows));
        json_elsewhere(&fixture, &pay(&fixture, "march", &rows[..2]));

        let march = pay(&fixture, "march", &rows);
        fixture.json(&march);
        assert_eq!(json_elsewhere(&fixture, &march)["skipped"], 3);
        assert_eq!(fixture.balances_once_executed(), [2, 1, 0]);
        fixture.settle();
        assert!(fixture.listed_payments().is_empty());
    }
}

#[test]
fn a_used_name_without_its_transaction_stops_but_an_unused_name_is_paid() {
    let fixture = WalletFixture::open(false);
    let lines = [reference_command(&fixture, 0, "rent"), pay(&fixture, "march", &[(1, 1, "")])];
    for line in &lines {
        json_elsewhere(&fixture, line);
    }
    fixture.set_proxy_mode(ProxyMode::HidesHistory);
    for line in [&lines[0], &lines[1], &format!("{} --dry-run", lines[1])] {
        fixture.expect_error_code(line, "outcome_unknown");
    }
    fixture.json(&reference_command(&fixture, 2, "travel"));

    fixture.set_proxy_mode(ProxyMode::Forwards);
    assert_eq!(fixture.json(&lines[0])["resumed"], true);
    assert_eq!(fixture.json(&lines[1])["skipped"], 1);
    assert_eq!(fixture.balances_once_executed(), [1, 1, 1]);
}

#[test]
fn a_transaction_without_a_name_is_dismissed_for_all_references_for_one_run_or_for_good() {
    let fixture = WalletFixture::open(false);
    json_elsewhere(&fixture, &fixture.send_command(0));
    let dismiss_and_pay = |line: &str, word: &str| {
        let hint = fixture.expect_error_code(line, "outcome_ambiguous");
        fixture.run_hinted_command(&hint, word);
        fixture.json(line);
    };
    dismiss_and_pay(&reference_command(&fixture, 0, "first"), "--not-paid");
    fixture.json(&reference_command(&fixture, 0, "second"));
    dismiss_and_pay(&fixture.write_list_command("march", &[0]), "--not-paid");
    let april = fixture.write_list_command("april", &[0]);
    fixture.expect_error_code(&april, "outcome_ambiguous");
    fixture.json("wallet salvage --from dev1 --finish");
    fixture.json(&april);
    fixture.json(&fixture.write_list_command("may", &[0]));
    fixture.json(&fixture.send_command(0));
    assert_eq!(fixture.balances_once_executed(), [7, 0, 0]);

    json_elsewhere(&fixture, &fixture.send_command(0));
    fixture.expect_error_code(&fixture.write_list_command("june", &[0]), "outcome_ambiguous");
}

#[test]
fn a_dry_run_without_the_password_says_that_it_cannot_tell_which_rows_are_paid() {
    let fixture = WalletFixture::open(false);
    let import = "wallet import owner --kind ethereum --password-file password --from-file owner.key";
    let march = pay(&fixture, "march", &[(0, 1, "")]).replace("dev1", "owner");
    let laptop = Home::new();
    for home in [&fixture.home, &laptop] {
        std::fs::write(home.folder().join("owner.key"), "17".repeat(32)).unwrap();
        assert_eq!(fixture.run_in(home, import).code, 0);
    }
    fixture.json("wallet send --from dev1 --to owner 5");
    assert_eq!(fixture.run_in(&laptop, &format!("{march} --password-file password")).code, 0);

    let preview = fixture.json(&format!("{march} --dry-run"));
    assert!(preview["warnings"].to_string().contains("cannot tell which rows"), "{preview}");
    assert_eq!(fixture.json(&format!("{march} --password-file password"))["skipped"], 1);
}

#[test]
fn a_pending_row_is_not_submitted_again_after_another_machine_has_paid_it() {
    for (decision, balances) in [("--paid", [0, 1, 0]), ("--not-paid", [0, 2, 0])] {
        let fixture = WalletFixture::open(false);
        fixture.set_proxy_mode(ProxyMode::Loses);
        fixture.json(&(fixture.write_list_command("march", &[0, 1]) + " --wait submitted"));
        fixture.set_proxy_mode(ProxyMode::Forwards);
        json_elsewhere(&fixture, &fixture.send_command(1));

        let stopped =
            fixture.expect_error_code(&fixture.write_list_command("march", &[1]), "outcome_ambiguous");
        let id = stopped["details"]["id"].as_str().unwrap();
        fixture.expect_error_code(&format!("wallet resume {id}"), "outcome_ambiguous");
        fixture.expect_error_code(&format!("wallet bump {id}"), "outcome_ambiguous");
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

    fixture.json(&fixture.send_command(2));
    assert_eq!(fixture.json(&format!("wallet bump {}", lost["id"].as_str().unwrap()))["id"], paid["id"]);
    assert_eq!(fixture.json(&rent)["id"], paid["id"]);
    assert_eq!(fixture.balances_once_executed(), [1, 0, 1]);
}

#[test]
fn a_lost_reference_is_not_submitted_again_while_the_transaction_that_may_have_paid_it_is_pending_or_hidden()
{
    for is_hidden in [false, true] {
        let fixture = WalletFixture::open_without_names(true);
        let rent = reference_command(&fixture, 0, "rent");
        fixture.set_proxy_mode(ProxyMode::Loses);
        fixture.json(&(fixture.send_command(1) + " --wait submitted"));
        let lost = fixture.json(&format!("{rent} --wait submitted"));
        fixture.set_proxy_mode(ProxyMode::Forwards);
        submit_elsewhere(&fixture, &rent);
        let bump = format!("wallet bump {} --wait submitted", lost["id"].as_str().unwrap());
        if is_hidden {
            fixture.settle();
            fixture.set_proxy_mode(ProxyMode::HidesHistory);
            fixture.expect_error_code(&rent, "journal_incomplete");
            fixture.expect_error_code(&bump, "journal_incomplete");
        } else {
            let bumped = fixture.run_unmined(&fixture.home, &format!("{bump} --json")).json();
            assert_eq!(bumped["nonce"], 0, "the other machine's transaction is replaced");
        }
        fixture.json(&fixture.send_command(2));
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
    let fixture = WalletFixture::open_without_names(false);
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
    let fixture = WalletFixture::open_without_names(false);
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
fn without_the_rule_a_name_stops_until_any_node_explains_every_nonce() {
    for is_mined in [false, true] {
        let fixture = WalletFixture::open_without_names(is_mined);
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
    let fixture = WalletFixture::open_without_names(false);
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
fn a_rejected_lookup_by_nonce_gives_neither_a_receipt_nor_a_second_payment() {
    let fixture = WalletFixture::open(false);
    let rent = reference_command(&fixture, 0, "rent");
    let paid = json_elsewhere(&fixture, &rent);
    fixture.proxy.respond_with(|call| match call.method {
        "synod_nonce_uses" => Err(ApiError::new(ErrorCode::MethodNotFound, "no such method")),
        _ => call.forward(),
    });
    let repeated = fixture.run(&format!("{rent} --timeout 1"));
    assert_ne!(repeated.code, 0, "{repeated:?}");

    fixture.proxy.respond_with(|call| call.forward());
    assert_eq!(fixture.json(&rent)["id"], paid["id"]);
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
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
    // An Ethereum transaction carries a claim, too.
    lose_wallet(&fixture);
    fixture.json(import);
    assert_eq!(fixture.json(&send)["nonce"], 3);
}

#[test]
fn a_reference_that_is_added_to_the_repeat_of_an_unshown_payment_stops_unless_it_is_separate() {
    let fixture = WalletFixture::open(true);
    let timed_out = fixture.run_unmined(&fixture.home, &(fixture.send_command(0) + " --timeout 1"));
    assert_eq!(timed_out.code, 5);
    let rent = reference_command(&fixture, 0, "rent");
    fixture.expect_error_code(&rent, "equal_payment");
    fixture.settle();
    fixture.expect_error_code(&rent, "equal_payment");
    for _ in 0..2 {
        assert_eq!(fixture.json(&format!("{rent} --again"))["nonce"], 1);
    }
    assert_eq!(fixture.balances_once_executed(), [2, 0, 0]);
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
