//! Tests the options and calls of the wallet and client libraries against a real node.

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use serde_json::json;
use synod_client::Client;
use synod_client::types::BlockReference;
use synod_types::{Bytes, Transaction};
use synod_wallet::{B256, Decision, Endpoint, ErrorKind, Failure, GWEI, PaymentState, Receipt, U256, Wallet};

use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};
use crate::support::{Home, tls};

fn genesis_hash(fixture: &WalletFixture) -> B256 {
    fixture.json("chain status")["genesis_hash"].as_str().unwrap().parse().unwrap()
}

/// Opens a wallet that reaches the node through the fixture's proxy.
fn open_wallet(fixture: &WalletFixture, home: &Path) -> Wallet {
    Wallet::open(home, &[Endpoint::new(&fixture.proxy.url).unwrap()], genesis_hash(fixture)).unwrap()
}

fn connect(fixture: &WalletFixture) -> Client {
    Client::connect(&[Endpoint::new(&fixture.rpc).unwrap()], genesis_hash(fixture)).unwrap()
}

/// Pays 1 wei to the first person.
fn pay_invoice(wallet: &Wallet) -> Result<Receipt, Failure> {
    wallet.pay_once(&wallet.key("dev1", "").unwrap(), "invoice", person(0), U256::ONE)
}

/// Leaves a pending payment in the fixture's wallet, whose transaction no node has. Returns the timeout's error.
fn leave_lost_payment_pending(fixture: &WalletFixture) -> Failure {
    let wallet = open_wallet(fixture, fixture.home.folder()).with_timeout(Duration::from_secs(1));
    fixture.set_proxy_mode(ProxyMode::Loses);
    let failure = pay_invoice(&wallet).unwrap_err();
    fixture.set_proxy_mode(ProxyMode::Forwards);
    failure
}

/// Makes the fixture's proxy falsify the result of every executed transaction.
fn report_transactions_as_failed(fixture: &WalletFixture) {
    fixture.proxy.respond_with(|call| match call.method {
        "synod_transaction" => call.forward_with_field("/receipt/succeeded", json!(false)),
        _ => call.forward(),
    });
}

#[test]
fn a_payment_carries_the_chosen_tip_fee_cap_and_gas_limit() {
    let fixture = WalletFixture::open(false);
    let wallet = open_wallet(&fixture, fixture.home.folder());
    let receipt =
        pay_invoice(&wallet.with_tip(3 * GWEI).with_max_fee(70 * GWEI).with_gas_limit(54_321)).unwrap();

    let sent = connect(&fixture).transaction(receipt.id).unwrap().value.transaction.unwrap();
    assert_eq!(sent.max_tip, 3 * GWEI);
    assert_eq!(sent.max_fee, 70 * GWEI);
    assert_eq!(sent.gas_limit, 54_321);
}

#[test]
fn impossible_fee_options_pay_nothing() {
    let fixture = WalletFixture::open(false);
    let open = || open_wallet(&fixture, fixture.home.folder());
    assert_eq!(
        pay_invoice(&open().with_tip(3 * GWEI).with_max_fee(GWEI)).unwrap_err().code(),
        "tip_above_fee"
    );
    assert_eq!(pay_invoice(&open().with_gas_limit(25_299)).unwrap_err().code(), "gas_too_low");
    assert!(fixture.listed_payments().is_empty());
    assert_eq!(fixture.balances_once_executed(), [0, 0, 0]);
}

#[test]
fn a_payment_that_has_timed_out_is_resumed_by_its_reference() {
    let fixture = WalletFixture::open(false);
    let failure = leave_lost_payment_pending(&fixture);
    assert_eq!(failure.kind(), ErrorKind::Pending);
    assert!(failure.to_string().contains("no progress for 1 s"), "{failure}");

    pay_invoice(&open_wallet(&fixture, fixture.home.folder())).unwrap();
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn the_operators_decision_determines_whether_an_ambiguous_payment_is_made_again() {
    for (decision, total) in [(Decision::Paid, 1), (Decision::NotPaid, 2)] {
        let fixture = WalletFixture::open(false);
        leave_lost_payment_pending(&fixture);
        let other = fixture.run_in(&Home::new(), &(fixture.send_command(0) + " --json")).json();

        let wallet = open_wallet(&fixture, fixture.home.folder());
        let account = wallet.address("dev1").unwrap();
        assert_eq!(pay_invoice(&wallet).unwrap_err().kind(), ErrorKind::Ambiguous);
        let listed = wallet.payments(account).unwrap();
        assert_eq!(listed[0].state, PaymentState::Ambiguous);

        wallet.resolve(account, listed[0].id, decision).unwrap();
        let receipt = pay_invoice(&wallet).unwrap();
        assert_eq!(other["id"] == receipt.id.to_string(), decision == Decision::Paid);
        assert_eq!(fixture.balances_once_executed(), [total, 0, 0]);
    }
}

#[test]
fn a_wallet_without_its_home_directory_returns_the_receipt_of_a_paid_reference() {
    let fixture = WalletFixture::open(false);
    let paid = pay_invoice(&open_wallet(&fixture, fixture.home.folder())).unwrap();
    let restored_home = Home::new();
    assert_eq!(pay_invoice(&open_wallet(&fixture, restored_home.folder())).unwrap(), paid);
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn a_wallet_returns_each_warning_once() {
    let fixture = WalletFixture::open(false);
    fixture.proxy.respond_with(|call| match call.method {
        "synod_fees" => call.forward_with_field("/suggested_tip", "900000000000".into()),
        _ => call.forward(),
    });
    let wallet = open_wallet(&fixture, fixture.home.folder());
    pay_invoice(&wallet).unwrap();
    let warnings = wallet.take_warnings();
    assert!(warnings.iter().any(|warning| warning.contains("which is capped")), "{warnings:?}");
    assert!(wallet.take_warnings().is_empty());
}

#[test]
fn a_client_warns_once_about_a_node_that_gave_a_false_response() {
    let fixture = WalletFixture::open(false);
    let receipt = pay_invoice(&open_wallet(&fixture, fixture.home.folder())).unwrap();
    let nodes = [Endpoint::new(&fixture.proxy.url).unwrap(), Endpoint::new(&fixture.rpc).unwrap()];
    let client = Client::connect(&nodes, genesis_hash(&fixture)).unwrap();
    assert!(client.take_warnings().is_empty());

    report_transactions_as_failed(&fixture);
    let transaction = client.transaction(receipt.id).unwrap();
    transaction.check.demand().unwrap();
    assert!(transaction.value.receipt.unwrap().succeeded);

    let warnings = client.take_warnings();
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].contains(&format!("{} gave a false answer", fixture.proxy.url)), "{warnings:?}");
    assert!(client.take_warnings().is_empty());

    client.transaction(receipt.id).unwrap();
    assert!(client.take_warnings().is_empty(), "later calls skip the faulty node");
}

#[test]
fn a_false_response_of_the_only_node_fails_with_a_hint_for_programs() {
    let fixture = WalletFixture::open(false);
    let receipt = pay_invoice(&open_wallet(&fixture, fixture.home.folder())).unwrap();
    let client =
        Client::connect(&[Endpoint::new(&fixture.proxy.url).unwrap()], genesis_hash(&fixture)).unwrap();

    report_transactions_as_failed(&fixture);
    let failure = client.transaction(receipt.id).unwrap_err();
    assert_eq!(failure.kind(), ErrorKind::FalseResponse);
    assert_eq!(failure.next_step(), Some("try again, or use another node"));
}

#[test]
fn a_client_submits_a_transaction_and_reads_its_proven_results() {
    let fixture = WalletFixture::open(false);
    let client = connect(&fixture);
    let withheld = Arc::new(OnceLock::<Bytes>::new());
    let seen_by_proxy = Arc::clone(&withheld);
    fixture.proxy.respond_with(move |call| {
        if call.method != "synod_submit" {
            return call.forward();
        }
        seen_by_proxy.get_or_init(|| call.params[0].as_str().unwrap().parse().unwrap());
        Ok(json!({"id": B256::ZERO, "outcome": "pending"}))
    });
    let wallet = open_wallet(&fixture, fixture.home.folder()).with_timeout(Duration::from_secs(1));
    pay_invoice(&wallet).unwrap_err();
    let transaction = Transaction::from_bytes(withheld.get().unwrap()).unwrap();

    let submitted = client.submit(&transaction).unwrap();
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
    fixture.set_proxy_mode(ProxyMode::Forwards);
    let receipt = pay_invoice(&open_wallet(&fixture, fixture.home.folder())).unwrap();
    assert_eq!(receipt.id, submitted.id);

    assert!(client.status().unwrap().head.height >= receipt.height);
    assert!(client.block(BlockReference::Height(receipt.height)).unwrap().check.is_proven());
    let account = client.account(person(0)).unwrap();
    assert!(account.check.is_proven());
    assert_eq!(account.value.balance, U256::ONE);
}

#[test]
fn a_client_trusts_a_self_signed_certificate_only_if_it_is_given() {
    let fixture = WalletFixture::open(false);
    let hash = genesis_hash(&fixture);
    let port = tls::proxy(fixture.rpc.replace("http://", ""));
    let endpoint = Endpoint::new(&format!("https://localhost:{port}")).unwrap();
    assert!(Client::connect(std::slice::from_ref(&endpoint), hash).is_err());

    let certificate = std::fs::read_to_string(tls::CERTIFICATE).unwrap();
    let client = Client::connect(&[endpoint.with_certificates(&certificate).unwrap()], hash).unwrap();
    assert_eq!(client.status().unwrap().genesis_hash, hash);
}
