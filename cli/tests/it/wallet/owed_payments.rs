//! Tests what the wallet does when the user follows a rejection or a reorganisation with another command.

use serde_json::Value;
use synod_test_features::wait::until;
use synod_wallet::{Endpoint, ErrorKind, U256, Wallet};

use crate::support::node::FakeNode;
use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};
use crate::support::{Home, call_rpc};

/// Returns a fixture whose run "march" has stopped at its first row. The other two wait in the mempool.
fn with_stopped_run(is_mined: bool) -> WalletFixture {
    let fixture = WalletFixture::open(is_mined);
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    fixture.expect_error_code(&fixture.write_list_command("march", &[0, 1, 2]), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture
}

fn id(payment: &Value) -> &str {
    payment["id"].as_str().unwrap()
}

#[test]
fn an_owed_row_stops_an_equal_send_and_needs_a_decision_once_that_was_made_anyway() {
    for (is_mined, decision, expected) in [(false, "--not-paid", [2, 1, 1]), (true, "--paid", [1, 1, 1])] {
        let fixture = with_stopped_run(is_mined);
        fixture.expect_error_code(&fixture.send_command(0), "equal_payment");
        let warnings = fixture.json(&(fixture.send_command(0) + " --again"))["warnings"].to_string();
        assert!(warnings.contains("rows 3-4"), "{warnings}");
        fixture.settle();
        fixture.expect_error_code(&fixture.send_command(1), "equal_payment");

        let march = fixture.write_list_command("march", &[0, 1, 2]);
        fixture.run_hinted_command(&fixture.expect_error_code(&march, "outcome_ambiguous"), decision);
        fixture.json(&march);
        assert_eq!(fixture.balances_once_executed(), expected);
        assert!(fixture.listed_payments().is_empty());
    }
}

#[test]
fn a_stopped_run_is_cancelled_without_releasing_a_row() {
    for is_mined in [false, true] {
        let fixture = with_stopped_run(is_mined);
        let listed = fixture.listed_payments();
        fixture.expect_error_code(&format!("wallet cancel {}", id(&listed[2])), "would_release");
        let stopped =
            fixture.expect_error_code(&format!("wallet cancel {}", id(&listed[1])), "would_release");
        fixture.run_hinted_command(&stopped, "--run");
        fixture.settle();
        assert_eq!(fixture.balances_once_executed(), [0, 0, 0]);
        assert!(fixture.listed_payments().is_empty());
    }
}

#[test]
fn displaced_rows_stay_owed_until_they_are_resumed_or_cancelled() {
    let fixture = WalletFixture::open(false);
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&(fixture.write_list_command("bonus", &[0, 1]) + " --wait submitted"));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json(&(fixture.send_command(2) + " --reference first"));
    fixture.json(&(fixture.send_command(2) + " --reference second"));

    fixture
        .run_hinted_command(&fixture.expect_error_code(&fixture.send_command(0), "equal_payment"), "resume");
    let [owed] = &fixture.listed_payments()[..] else { panic!("one row is owed") };
    fixture.set_proxy_mode(ProxyMode::Loses);
    assert_eq!(fixture.json(&format!("wallet cancel {}", id(owed)))["cancelled"][0]["row"], 3);
    assert!(fixture.listed_payments().is_empty());
    assert_eq!(fixture.balances_once_executed(), [1, 0, 2]);
    let runs = fixture.run("wallet runs").stdout;
    assert!(runs.contains("1 paid, 1 unpaid") && !runs.contains("first"), "{runs}");
}

#[test]
fn a_dropped_payment_stops_its_repeat_even_after_it_is_mined_again() {
    let mut fixture = WalletFixture::open(true);
    fixture.back_up();
    let paid = fixture.json(&fixture.send_command(0));
    let raw = fixture.json(&format!("chain tx {}", id(&paid)))["transaction"]["raw"].take();
    fixture.roll_back();
    fixture.settle();
    assert!(fixture.run("wallet balance dev1").stderr.contains("has dropped"));
    call_rpc(&fixture.rpc, "synod_submit", vec![raw].into()).unwrap();
    fixture.settle();

    let stopped = fixture.expect_error_code(&fixture.send_command(0), "equal_payment");
    assert_eq!(fixture.run_hinted_command(&stopped, "resume")["id"], paid["id"]);
    fixture.json(&fixture.send_command(0));
    assert_eq!(fixture.balances_once_executed(), [2, 0, 0]);
}

#[test]
fn a_repeat_after_a_mined_cancellation_says_how_long_it_must_wait() {
    let fixture = WalletFixture::open(true);
    let send = fixture.send_command(0) + " --timeout 1";
    fixture.set_proxy_mode(ProxyMode::Loses);
    let pending = fixture.expect_error_code(&send, "still_pending");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json(&format!("wallet cancel {}", id(&pending["details"])));
    let hint = fixture.expect_error_code(&send, "outcome_unknown")["hint"].to_string();
    assert!(hint.contains("more blocks"), "{hint}");
    fixture.settle();
    fixture.json(&fixture.send_command(0));
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn a_cancelled_deployment_can_be_repeated_under_its_name() {
    let fixture = WalletFixture::open(false);
    let deploy = "contract deploy 0x600160005360016000f3 --from dev1 --name one --reference release";
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&format!("{deploy} --wait submitted"));
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json("wallet cancel --run release");
    assert_eq!(fixture.json(&format!("{deploy} --reopen"))["name"], "one");
    fixture.expect_error_code(&format!("{deploy}-2"), "name_taken");
}

#[test]
fn a_program_learns_that_its_waiting_payment_was_cancelled() {
    let fixture = WalletFixture::open(false);
    let hash = fixture.json("chain status")["genesis_hash"].as_str().unwrap().parse().unwrap();
    let open = |url: &str| Wallet::open(fixture.home.folder(), &[Endpoint::new(url).unwrap()], hash).unwrap();
    let [program, operator] = [open(&fixture.proxy.url), open(&fixture.rpc)];
    let key = program.key("dev1", "").unwrap();
    fixture.set_proxy_mode(ProxyMode::Loses);
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| program.pay_once(&key, "invoice", person(0), U256::from(1)));
        until("the payment", || !operator.payments(key.address()).unwrap().is_empty());
        operator.cancel(&key, operator.payments(key.address()).unwrap()[0].id).unwrap();
        assert_eq!(waiting.join().unwrap().unwrap_err().kind(), ErrorKind::Cancelled);
    });
    let repeated = program.pay_once(&key, "invoice", person(0), U256::from(1));
    assert_eq!(repeated.unwrap_err().kind(), ErrorKind::Cancelled);
    assert_eq!(fixture.balances_once_executed(), [0, 0, 0]);
}

#[test]
fn a_transaction_is_looked_up_at_every_node() {
    let [first, second] = [FakeNode::start(), FakeNode::start()];
    first.mine(5);
    let home = Home::connected_to(&second);
    let paid = home.run(&["wallet", "send", "--json", "--from", "dev0", "--to", "dev1", "1"]).json();
    let both = format!("{},{}", first.url(), second.url());
    assert_eq!(home.run(&["chain", "tx", "--json", id(&paid), "--rpc", &both]).json()["status"], "included");
}

#[test]
fn an_outdated_id_cancels_nothing_and_resuming_undoes_no_cancellation() {
    let fixture = WalletFixture::open(false);
    let invoice = fixture.send_command(0) + " --reference invoice --wait submitted";
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    let first = fixture.expect_error_code(&invoice, "insufficient_funds")["details"]["refused"].take();
    fixture.json(&fixture.send_command(1));
    fixture.set_proxy_mode(ProxyMode::Loses);
    let second = fixture.json(&invoice);
    fixture.expect_error_code(&format!("wallet cancel {}", first.as_str().unwrap()), "not_owed");

    fixture.json(&format!("wallet cancel {} --wait submitted", id(&second)));
    assert_eq!(fixture.listed_payments()[0]["state"], "cancelling");
    fixture.expect_error_code(&format!("wallet resume {}", id(&second)), "cancelled");
}
