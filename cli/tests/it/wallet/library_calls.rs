//! Tests the options and calls of the wallet and client libraries against a real node.

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use serde_json::json;
use synod_client::Client;
use synod_client::types::BlockReference;
use synod_types::{Bytes, Transaction};
use synod_wallet::{B256, Decision, Endpoint, ErrorKind, Failure, GWEI, PaymentState, Receipt, U256, Wallet};

use crate::support::office::{Handling, Office, person};
use crate::support::{Home, tls};

fn genesis_hash(office: &Office) -> B256 {
    office.json("chain status")["genesis_hash"].as_str().unwrap().parse().unwrap()
}

/// Opens a wallet that reaches the node through the office's proxy.
fn open_wallet(office: &Office, home: &Path) -> Wallet {
    Wallet::open(home, &[Endpoint::new(&office.proxy.url).unwrap()], genesis_hash(office)).unwrap()
}

fn connect(office: &Office) -> Client {
    Client::connect(&[Endpoint::new(&office.rpc).unwrap()], genesis_hash(office)).unwrap()
}

/// Pays 1 wei to the first person.
fn pay_invoice(wallet: &Wallet) -> Result<Receipt, Failure> {
    wallet.pay_once(&wallet.key("dev1", "").unwrap(), "invoice", person(0), U256::ONE)
}

/// Leaves a pending payment in the office's wallet, whose transaction no node has. Returns the timeout's error.
fn lose_invoice(office: &Office) -> Failure {
    let wallet = open_wallet(office, office.home.folder()).with_timeout(Duration::from_secs(1));
    office.handle(Handling::Loses);
    let failure = pay_invoice(&wallet).unwrap_err();
    office.handle(Handling::Forwards);
    failure
}

/// Makes the office's proxy falsify the result of every executed transaction.
fn report_transactions_as_failed(office: &Office) {
    office.proxy.answers(|call| match call.method {
        "synod_transaction" => call.with("/receipt/succeeded", json!(false)),
        _ => call.truth(),
    });
}

#[test]
fn a_payment_carries_the_chosen_tip_fee_cap_and_gas_limit() {
    let office = Office::open(false);
    let wallet = open_wallet(&office, office.home.folder());
    let receipt =
        pay_invoice(&wallet.with_tip(3 * GWEI).with_max_fee(70 * GWEI).with_gas_limit(54_321)).unwrap();

    let sent = connect(&office).transaction(receipt.id).unwrap().value.transaction.unwrap();
    assert_eq!(sent.max_tip, 3 * GWEI);
    assert_eq!(sent.max_fee, 70 * GWEI);
    assert_eq!(sent.gas_limit, 54_321);
}

#[test]
fn impossible_fee_options_pay_nothing() {
    let office = Office::open(false);
    let open = || open_wallet(&office, office.home.folder());
    assert_eq!(
        pay_invoice(&open().with_tip(3 * GWEI).with_max_fee(GWEI)).unwrap_err().code(),
        "tip_above_fee"
    );
    assert_eq!(pay_invoice(&open().with_gas_limit(20_999)).unwrap_err().code(), "gas_too_low");
    assert!(office.listed().is_empty());
    assert_eq!(office.received(), [0, 0, 0]);
}

#[test]
fn a_payment_that_has_timed_out_is_resumed_by_its_reference() {
    let office = Office::open(false);
    let failure = lose_invoice(&office);
    assert_eq!(failure.kind(), ErrorKind::Pending);
    assert!(failure.to_string().contains("no progress for 1 s"), "{failure}");

    pay_invoice(&open_wallet(&office, office.home.folder())).unwrap();
    assert_eq!(office.received(), [1, 0, 0]);
}

#[test]
fn the_operators_decision_determines_whether_an_ambiguous_payment_is_made_again() {
    for (decision, total) in [(Decision::Paid, 1), (Decision::NotPaid, 2)] {
        let office = Office::open(false);
        lose_invoice(&office);
        let other_home = Home::new();
        let other = pay_invoice(&open_wallet(&office, other_home.folder())).unwrap();

        let wallet = open_wallet(&office, office.home.folder());
        let account = wallet.address("dev1").unwrap();
        assert_eq!(pay_invoice(&wallet).unwrap_err().kind(), ErrorKind::Ambiguous);
        let listed = wallet.payments(account).unwrap();
        assert_eq!(listed[0].state, PaymentState::Ambiguous);

        wallet.resolve(account, listed[0].id, decision).unwrap();
        let receipt = pay_invoice(&wallet).unwrap();
        assert_eq!(receipt.id == other.id, decision == Decision::Paid);
        assert_eq!(office.received(), [total, 0, 0]);
    }
}

#[test]
fn a_wallet_returns_each_warning_once() {
    let office = Office::open(false);
    pay_invoice(&open_wallet(&office, office.home.folder())).unwrap();

    let restored_home = Home::new();
    let restored = open_wallet(&office, restored_home.folder());
    pay_invoice(&restored).unwrap();
    let warnings = restored.take_warnings();
    assert!(warnings.iter().any(|warning| warning.contains("this wallet has not recorded")), "{warnings:?}");
    assert!(restored.take_warnings().is_empty());
}

#[test]
fn a_client_warns_once_about_a_node_that_gave_a_false_response() {
    let office = Office::open(false);
    let receipt = pay_invoice(&open_wallet(&office, office.home.folder())).unwrap();
    let nodes = [Endpoint::new(&office.proxy.url).unwrap(), Endpoint::new(&office.rpc).unwrap()];
    let client = Client::connect(&nodes, genesis_hash(&office)).unwrap();
    assert!(client.take_warnings().is_empty());

    report_transactions_as_failed(&office);
    let transaction = client.transaction(receipt.id).unwrap();
    transaction.check.demand().unwrap();
    assert!(transaction.value.receipt.unwrap().succeeded);

    let warnings = client.take_warnings();
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].contains(&format!("{} gave a false answer", office.proxy.url)), "{warnings:?}");
    assert!(client.take_warnings().is_empty());

    client.transaction(receipt.id).unwrap();
    assert!(client.take_warnings().is_empty(), "later calls skip the faulty node");
}

#[test]
fn a_false_response_of_the_only_node_fails_with_a_hint_for_programs() {
    let office = Office::open(false);
    let receipt = pay_invoice(&open_wallet(&office, office.home.folder())).unwrap();
    let client =
        Client::connect(&[Endpoint::new(&office.proxy.url).unwrap()], genesis_hash(&office)).unwrap();

    report_transactions_as_failed(&office);
    let failure = client.transaction(receipt.id).unwrap_err();
    assert_eq!(failure.kind(), ErrorKind::FalseResponse);
    assert_eq!(failure.next_step(), Some("try again, or use another node"));
}

#[test]
fn a_client_submits_a_transaction_and_reads_its_proven_results() {
    let office = Office::open(false);
    let client = connect(&office);
    let withheld = Arc::new(OnceLock::<Bytes>::new());
    let seen_by_proxy = Arc::clone(&withheld);
    office.proxy.answers(move |call| {
        if call.method != "synod_submit" {
            return call.truth();
        }
        seen_by_proxy.get_or_init(|| call.params[0].as_str().unwrap().parse().unwrap());
        Ok(json!({"id": B256::ZERO, "outcome": "pending"}))
    });
    let wallet = open_wallet(&office, office.home.folder()).with_timeout(Duration::from_secs(1));
    pay_invoice(&wallet).unwrap_err();
    let transaction = Transaction::from_bytes(withheld.get().unwrap()).unwrap();

    let submitted = client.submit(&transaction).unwrap();
    assert_eq!(office.received(), [1, 0, 0]);
    office.handle(Handling::Forwards);
    let receipt = pay_invoice(&open_wallet(&office, office.home.folder())).unwrap();
    assert_eq!(receipt.id, submitted.id);

    assert!(client.status().unwrap().head.height >= receipt.height);
    assert!(client.block(BlockReference::Height(receipt.height)).unwrap().check.is_proven());
    let account = client.account(person(0)).unwrap();
    assert!(account.check.is_proven());
    assert_eq!(account.value.balance, U256::ONE);
}

#[test]
fn a_client_trusts_a_self_signed_certificate_only_if_it_is_given() {
    let office = Office::open(false);
    let hash = genesis_hash(&office);
    let port = tls::proxy(office.rpc.replace("http://", ""));
    let endpoint = Endpoint::new(&format!("https://localhost:{port}")).unwrap();
    assert!(Client::connect(std::slice::from_ref(&endpoint), hash).is_err());

    let certificate = std::fs::read_to_string(tls::CERTIFICATE).unwrap();
    let client = Client::connect(&[endpoint.with_certificates(&certificate).unwrap()], hash).unwrap();
    assert_eq!(client.status().unwrap().genesis_hash, hash);
}
