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
fn a_row_whose_note_was_removed_shows_the_earlier_note() {
    let fixture = WalletFixture::open(false);
    let path = |name: &str| fixture.home.folder().join(name);
    let pay = |note: &str| {
        std::fs::write(path("bills.csv"), format!("to,amount,note\n{},1 wei,{note}\n", person(0))).unwrap();
        "wallet pay bills.csv --from dev1 --run march --out paid.csv"
    };
    assert!(fixture.json(pay("invoice 17"))["rows"][0]["earlier_note"].is_null());
    let titles_of_0_7 = "row,to,name,amount,note,result,transaction,block,fee,asset,arrived,run,skipped\n";
    std::fs::write(path("paid.csv"), titles_of_0_7).unwrap();

    let row = fixture.json(pay(""))["rows"][0].take();
    assert_eq!([&row["note"], &row["earlier_note"]], ["", "invoice 17"]);
    let results = std::fs::read_to_string(path("paid.csv")).unwrap();
    assert!(results.contains(",,paid,") && results.ends_with(",yes,invoice 17\n"), "{results}");
}

#[test]
fn a_note_that_is_added_to_a_paid_row_causes_a_warning() {
    let fixture = WalletFixture::open(false);
    let march = fixture.write_list_command("march", &[0]);
    fixture.json(&march);
    let annotated = format!("to,amount,note\n{},1 wei,rent\n", person(0));
    std::fs::write(fixture.home.folder().join("march.csv"), annotated).unwrap();
    let result = fixture.json(&march);
    assert!(result["skipped"] == 1 && result["warnings"].to_string().contains("has no note"), "{result}");
}

#[test]
fn a_named_run_stops_if_it_is_repeated_with_the_token_flag_omitted_or_added() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    token::deploy(&net, "gold", RETURNS_FALSE);
    let recurring = write(&net, "bonus.csv", &format!("to,amount\n{},3\n{},4\n", person(0), person(1)));
    let other = write(&net, "other.csv", &format!("to,amount\n{},5\n", person(2)));
    let pay = |file: &str, run: &str, flags: &[&str]| {
        let line = [&["wallet", "pay", file, "--from", "dev5", "--run", run, "--json"], flags].concat();
        crate::support::ran(net.synod(&line))
    };
    let gold = ["--token", "gold"];

    pay(&recurring, "bonus", &gold).json();
    let stopped = pay(&recurring, "bonus", &[]);
    assert!(stopped.error_code(5) == "equal_payment" && stopped.stderr.contains("with --token gold"));
    assert_eq!(pay(&recurring, "bonus", &gold).json()["skipped"], 2);
    assert_eq!(pay(&other, "bonus", &[]).json()["paid"], 1);

    assert_eq!(pay(&recurring, "coins", &[]).json()["paid"], 2);
    assert!(pay(&recurring, "coins", &gold).stderr.contains("without --token"));
}
