//! Tests the interrupted `--again` of a list that shares a row with another file.

use serde_json::json;

use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};

/// Writes a list, and returns its command without `--run`.
fn write_list(fixture: &WalletFixture, name: &str, people: &[u8]) -> String {
    fixture.write_list_command(name, people).replace(&format!(" --run {name}"), "")
}

/// Returns a fixture, and the command of a list whose repeat has paid person 0, but not person 2.
fn with_interrupted_repeat() -> (WalletFixture, String) {
    let fixture = WalletFixture::open(false);
    let rent = write_list(&fixture, "rent", &[0, 2]);
    fixture.set_proxy_mode(ProxyMode::Rejects(person(2)));
    fixture.expect_error_code(&format!("{rent} --again"), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    assert_eq!(fixture.balances_once_executed(), [1, 0, 0]);
    (fixture, rent)
}

#[test]
fn an_interrupted_repeat_stops_if_another_file_has_finished_one_of_its_rows() {
    for flag in [" --again", ""] {
        let (fixture, rent) = with_interrupted_repeat();
        fixture.json(&(write_list(&fixture, "fees", &[0, 1]) + flag));

        let renamed = write_list(&fixture, "renamed", &[0, 2]);
        for command in [format!("{rent} --again --dry-run"), format!("{renamed} --again")] {
            let stop = fixture.expect_error_code(&command, "equal_payment");
            assert_eq!(stop["details"]["rows"], json!([2]));
            assert!(stop["hint"].as_str().unwrap().contains("without --again"), "{stop}");
        }
        fixture.json(&rent);
        assert_eq!(fixture.balances_once_executed(), [1, 1, 1]);
        fixture.json(&format!("{rent} --again"));
        assert_eq!(fixture.balances_once_executed(), [2, 1, 2]);
    }
}

#[test]
fn a_repeat_that_a_copy_has_finished_can_be_paid_once_more_under_a_new_run() {
    let (fixture, rent) = with_interrupted_repeat();
    fixture.json(&format!("{} --again", write_list(&fixture, "copy", &[0, 2])));
    fixture
        .expect_error_code(&format!("{} --again", rent.replace("rent.csv", "./rent.csv")), "equal_payment");
    fixture.json(&format!("{rent} --run april"));
    assert_eq!(fixture.balances_once_executed(), [2, 0, 2]);
    fixture.json(&format!("{rent} --again"));
    assert_eq!(fixture.balances_once_executed(), [3, 0, 3]);
}

#[test]
fn an_interrupted_repeat_that_another_file_has_finished_stops_after_a_rename_and_in_a_pipe() {
    for is_piped in [false, true] {
        let (fixture, _) = with_interrupted_repeat();
        fixture.json(&format!("{} --again", write_list(&fixture, "all", &[0, 1, 2])));
        let renamed = write_list(&fixture, "renamed", &[2, 0]);
        // The fixture's shell puts `synod` before the line.
        let piped = "--version >/dev/null; cat rent.csv | synod wallet pay /dev/stdin --from dev1";
        let command = |flags: &str| format!("{}{flags}", if is_piped { piped } else { &renamed });
        fixture.expect_error_code(&command(" --again"), "equal_payment");
        fixture.json(&command(""));
        assert_eq!(fixture.balances_once_executed(), [1, 1, 1]);
        fixture.json(&command(" --again"));
        assert_eq!(fixture.balances_once_executed(), [2, 1, 2]);
    }
}

#[test]
fn a_renamed_file_continues_its_repeat_and_then_begins_the_next() {
    let (fixture, rent) = with_interrupted_repeat();
    let folder = fixture.home.folder();
    std::fs::rename(folder.join("rent.csv"), folder.join("renamed.csv")).unwrap();
    for paid in [1, 2] {
        fixture.json(&format!("{} --again", rent.replace("rent.csv", "renamed.csv")));
        assert_eq!(fixture.balances_once_executed(), [paid, 0, paid]);
    }
}

#[test]
fn an_interrupted_repeat_pays_an_added_row_that_an_older_list_has_paid() {
    let fixture = WalletFixture::open(false);
    fixture.json(&write_list(&fixture, "rent", &[0, 1, 2]));
    fixture.set_proxy_mode(ProxyMode::Rejects(person(2)));
    fixture.expect_error_code(
        &format!("{} --again", write_list(&fixture, "rent", &[0, 2])),
        "insufficient_funds",
    );
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json(&format!("{} --again", write_list(&fixture, "rent", &[0, 1, 2])));
    assert_eq!(fixture.balances_once_executed(), [2, 2, 2]);
}

#[test]
fn finishing_a_repeat_keeps_open_its_cancelled_row_while_another_file_is_unfinished() {
    let fixture = WalletFixture::open(false);
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    fixture.expect_error_code(
        &format!("{} --again", write_list(&fixture, "rent", &[1, 0, 2])),
        "insufficient_funds",
    );
    fixture.set_proxy_mode(ProxyMode::Forwards);
    // While the first row is pending, the cancellation would race with it.
    assert_eq!(fixture.balances_once_executed(), [0, 1, 0]);
    fixture.json(&format!(
        "wallet cancel --run {}",
        fixture.listed_payments()[0]["reference"].as_str().unwrap()
    ));
    fixture.set_proxy_mode(ProxyMode::Rejects(person(2)));
    fixture.expect_error_code(
        &format!("{} --again", write_list(&fixture, "moved", &[0, 2])),
        "insufficient_funds",
    );
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json(&format!("{} --again", write_list(&fixture, "fees", &[2])));
    fixture.json(&format!("{} --again", write_list(&fixture, "rent", &[1])));

    let renamed = write_list(&fixture, "renamed", &[0, 2]);
    fixture.expect_error_code(&format!("{renamed} --again"), "equal_payment");
    fixture.json(&renamed);
    assert_eq!(fixture.balances_once_executed(), [1, 1, 1]);
}
