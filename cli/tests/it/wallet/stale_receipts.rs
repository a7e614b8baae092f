//! Tests that a command does not succeed with the receipt of an earlier debt, unless it says so.

use crate::support::net::Net;
use crate::support::token::{self, RETURNS_FALSE};
use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};
use crate::wallet::bookkeeping::write;

/// Returns a fixture whose plain payment to person 0 has timed out, and was then mined.
fn with_unseen_payment() -> WalletFixture {
    let fixture = WalletFixture::open(true);
    fixture.set_proxy_mode(ProxyMode::Forwards);
    assert_eq!(fixture.run_unmined(&fixture.home, &(fixture.send_command(0) + " --timeout 1")).code, 5);
    fixture.settle();
    fixture
}

#[test]
fn an_unseen_payment_is_resumed_for_a_day() {
    let fixture = with_unseen_payment();
    fixture.advance_clock_hours(23);
    assert_eq!(fixture.json(&fixture.send_command(0))["resumed"], true);
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
}

#[test]
fn after_a_day_an_equal_send_stops_until_the_unseen_payment_is_resumed_or_repeated() {
    for uses_again in [false, true] {
        let fixture = with_unseen_payment();
        fixture.advance_clock_hours(25);
        fixture.expect_error_code(&fixture.send_command(0), "equal_payment");
        let stopped = fixture.expect_error_code(&fixture.send_command(0), "equal_payment");
        if uses_again {
            fixture.json(&(fixture.send_command(0) + " --again"));
        } else {
            assert_eq!(fixture.run_hinted_command(&stopped, "wallet resume")["id"], stopped["details"]["id"]);
        }
        assert!(fixture.listed_payments().is_empty());
        assert_eq!(fixture.json(&fixture.send_command(0))["resumed"], false);
        assert_eq!(fixture.balances_once_executed()[0], 2 + usize::from(uses_again));
    }
}

#[test]
fn a_late_cancellation_says_that_the_payment_was_made() {
    let fixture = with_unseen_payment();
    let cancel = format!("wallet cancel {}", fixture.listed_payments()[0]["id"].as_str().unwrap());
    let refused = fixture.expect_error_code(&cancel, "already_included");
    assert!(refused["message"].to_string().contains("the payment was made"), "{refused}");
    assert_eq!(fixture.run_hinted_command(&refused, "wallet resume")["succeeded"], true);
}

#[test]
fn a_named_run_stops_if_it_is_repeated_with_the_token_flag_omitted_or_added() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    token::deploy(&net, "gold", RETURNS_FALSE);
    let recurring = write(&net, "bonus.csv", &format!("to,amount\n{},3\n{},4\n", person(0), person(1)));
    let pay = |file: &str, run: &str, flags: &[&str]| {
        let line = [&["wallet", "pay", file, "--from", "dev5", "--run", run, "--json"], flags].concat();
        crate::support::ran(net.synod(&line))
    };
    let gold = ["--token", "gold"];

    pay(&recurring, "bonus", &gold).json();
    let stopped = pay(&recurring, "bonus", &[]);
    assert!(stopped.error_code(5) == "equal_payment" && stopped.stderr.contains("check --token"));
    assert_eq!(pay(&recurring, "bonus", &gold).json()["skipped"], 2);

    assert_eq!(pay(&recurring, "coins", &[]).json()["paid"], 2);
    assert!(pay(&recurring, "coins", &gold).stderr.contains("check --token"));
}
