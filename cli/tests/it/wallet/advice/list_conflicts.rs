//! Tests the stops of a list that contradicts the journal, and follows each hint for each possible truth.

use serde_json::{Value, json};

use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};

/// A person, an amount in wei, and a note.
type Row = (u8, u8, &'static str);

/// Writes a list, and returns the command that pays it in `run`.
fn pay(fixture: &WalletFixture, run: &str, rows: &[Row]) -> String {
    let line = |(to, amount, note): &Row| format!("{},{amount} wei,{note}\n", person(*to));
    let text = format!("to,amount,note\n{}", rows.iter().map(line).collect::<String>());
    std::fs::write(fixture.home.folder().join("list.csv"), text).unwrap();
    format!("wallet pay list.csv --from dev1 --run {run}")
}

/// Checks that a command and its dry run stop at these rows.
#[track_caller]
fn expect_stop(fixture: &WalletFixture, command: &str, rows: &[usize]) -> Value {
    fixture.expect_error_code(&format!("{command} --dry-run"), "equal_payment");
    let stop = fixture.expect_error_code(command, "equal_payment");
    assert_eq!(stop["details"]["rows"], json!(rows));
    stop
}

/// Runs a list while the node rejects the payments to one person.
fn run_short(fixture: &WalletFixture, command: &str, rejected: u8) {
    fixture.set_proxy_mode(ProxyMode::Rejects(person(rejected)));
    fixture.expect_error_code(command, "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
}

#[test]
fn a_corrected_amount_stops_until_the_old_row_is_back() {
    let fixture = WalletFixture::open(false);
    fixture.json(&pay(&fixture, "march", &[(0, 30, ""), (1, 20, "first")]));
    let edited = [(0, 33, ""), (1, 7, "second")];
    let stop = expect_stop(&fixture, &pay(&fixture, "MARCH", &edited), &[2, 3]);
    assert!(!stop["hint"].to_string().contains("cancel"), "{stop}");
    assert_eq!(
        fixture.run_hinted_command(&stop, "wallet runs")["runs"][0]["rows"].as_array().unwrap().len(),
        2
    );

    // The first row is a correction, and the second is another invoice.
    fixture.json(&pay(&fixture, "march", &[(0, 30, ""), (0, 3, ""), (1, 20, "first"), (1, 7, "second")]));
    assert_eq!(fixture.balances_once_executed(), [33, 27, 0]);
    // The file is another month's.
    fixture.json(&pay(&fixture, "april", &edited));
    assert_eq!(fixture.balances_once_executed(), [66, 34, 0]);
}

#[test]
fn a_pending_row_can_be_corrected_after_its_cancellation_but_not_changed_back() {
    let fixture = WalletFixture::open(false);
    run_short(&fixture, &pay(&fixture, "march", &[(0, 30, "")]), 0);
    let corrected = pay(&fixture, "march", &[(0, 33, "")]);
    fixture.run_hinted_command(&expect_stop(&fixture, &corrected, &[2]), "wallet cancel");
    fixture.json(&corrected);
    expect_stop(&fixture, &pay(&fixture, "march", &[(0, 30, "")]), &[2]);
    assert_eq!(fixture.balances_once_executed(), [33, 0, 0]);
}

#[test]
fn a_trimmed_and_reordered_list_pays_the_remaining_rows_of_a_recipient() {
    for is_first_row_paid_earlier in [false, true] {
        let fixture = WalletFixture::open(false);
        if is_first_row_paid_earlier {
            fixture.json(&pay(&fixture, "march", &[(0, 5, "a")]));
        }
        run_short(&fixture, &pay(&fixture, "march", &[(0, 5, "a"), (1, 1, "b"), (0, 7, "c")]), 1);
        assert_eq!(fixture.balances_once_executed(), [5, 0, 0]);
        // Cancelling takes the nonces away, so both rows must be signed again.
        fixture.json("wallet cancel --run march");
        fixture.json(&pay(&fixture, "march", &[(2, 1, "d"), (0, 7, "c"), (1, 1, "b")]));
        assert_eq!(fixture.balances_once_executed(), [12, 1, 1]);
    }
}

#[test]
fn a_changed_note_stops_until_it_is_restored_or_both_rows_are_kept_or_the_run_is_new() {
    let fixture = WalletFixture::open(false);
    let [first, second] = [(0, 5, "invoice 17"), (0, 5, "invoice 18")];
    fixture.json(&pay(&fixture, "march", &[first]));
    let stop = expect_stop(&fixture, &pay(&fixture, "march", &[(1, 1, "other"), second]), &[3]);
    assert_eq!(stop["details"]["earlier_notes"], json!(["invoice 17"]));
    assert!(stop["hint"].to_string().contains("new --run name"), "{stop}");

    for same_debt in [first, (0, 5, "")] {
        assert_eq!(fixture.json(&pay(&fixture, "march", &[same_debt]))["skipped"], 1);
    }
    assert_eq!(fixture.json(&pay(&fixture, "march", &[second, first]))["paid"], 1);
    assert_eq!(fixture.json(&pay(&fixture, "april", &[second]))["paid"], 1);
    assert_eq!(fixture.balances_once_executed(), [15, 0, 0]);
}

#[test]
fn equal_rows_are_compared_with_the_notes_of_all_their_payments() {
    let fixture = WalletFixture::open(false);
    let row = |note| (0, 5, note);
    fixture.json(&pay(&fixture, "march", &["rent", "fee", "fee"].map(row)));
    assert_eq!(fixture.json(&pay(&fixture, "march", &["fee", "rent"].map(row)))["skipped"], 2);
    expect_stop(&fixture, &pay(&fixture, "march", &["rent", "fee", "deposit"].map(row)), &[4]);
}

#[test]
fn an_owed_row_that_was_paid_under_another_name_is_cancelled_or_resumed() {
    for (is_mined, is_owed_too) in [(false, false), (false, true), (true, false), (true, true)] {
        let fixture = WalletFixture::open(is_mined);
        let rows = [(0, 1, "paid"), (1, 1, "urgent")];
        let march = pay(&fixture, "march", &rows);
        run_short(&fixture, &march, 1);
        fixture.json(&(fixture.send_command(1) + " --reference by-hand"));
        fixture.settle();

        expect_stop(&fixture, "wallet pay list.csv --from dev1", &[3]);
        let stop = expect_stop(&fixture, &march, &[3]);
        assert!(stop["message"].to_string().contains("by-hand"), "{stop}");
        if is_owed_too {
            fixture.run_hinted_command(&stop, "wallet resume");
        } else {
            fixture.run_hinted_command(&stop, "wallet cancel");
            pay(&fixture, "march", &rows[..1]);
        }
        fixture.json(&march);
        assert_eq!(fixture.balances_once_executed(), [1, 1 + usize::from(is_owed_too), 0]);
    }
}

#[test]
fn many_owed_rows_that_next_months_run_equals_can_be_paid_under_a_new_name() {
    let fixture = WalletFixture::open(false);
    let rows = [(0, 1, ""), (0, 2, "")];
    fixture.json(&pay(&fixture, "february", &rows));
    run_short(&fixture, &pay(&fixture, "march", &rows), 0);
    // Other payments take the rows' nonces, and the rows stay owed.
    fixture.json(&fixture.send_command(2));
    fixture.json(&fixture.send_command(2));
    fixture.json(&pay(&fixture, "april", &rows));
    let stop = expect_stop(&fixture, &pay(&fixture, "march", &rows), &[2, 3]);
    assert!(stop["hint"].to_string().contains("new --run name"), "{stop}");
    fixture.json("wallet cancel --run march");
    fixture.json(&pay(&fixture, "march-rest", &rows));
    assert_eq!(fixture.balances_once_executed(), [9, 0, 2]);
}

#[test]
fn a_run_with_only_owed_rows_stops_if_its_asset_changes() {
    let fixture = WalletFixture::open(false);
    let token = concat!(env!("CARGO_MANIFEST_DIR"), "/../vm/contracts/out/Token.json");
    let deploy = format!("contract deploy '{token}' --args Gold GLD 1000 --from dev1 --name gold");
    let gold = fixture.json(&deploy)["contract"].as_str().unwrap().parse().unwrap();
    std::fs::write(fixture.home.folder().join("bonus.csv"), format!("to,amount\n{},3\n", person(0))).unwrap();
    let command = "wallet pay bonus.csv --from dev1 --run bonus";
    fixture.set_proxy_mode(ProxyMode::Rejects(gold));
    fixture.expect_error_code(&format!("{command} --token gold"), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json(&fixture.send_command(2));

    let stop = expect_stop(&fixture, command, &[2]);
    assert!(stop["hint"].to_string().contains("with --token gold"), "{stop}");
    fixture.json(&format!("{command} --token gold --dry-run"));
    fixture.run_hinted_command(&stop, "wallet cancel");
    assert_eq!(fixture.json(command)["paid"], 1);
}
