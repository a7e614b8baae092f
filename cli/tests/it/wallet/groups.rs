//! Tests the edits that a run accepts or stops. The rows with one recipient and token form a *group*, whose content
//! is fixed while any of its rows is paid or can still succeed.

use serde_json::{Value, json};

use crate::support::Home;
use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};

/// A person, an amount in wei, and a note.
type Row = (u8, u8, &'static str);

/// Writes a list, and returns the command that pays it in `run` from any home.
pub(super) fn pay(fixture: &WalletFixture, run: &str, rows: &[Row]) -> String {
    let line = |(to, amount, note): &Row| format!("{},{amount} wei,{note}\n", person(*to));
    pay_text(fixture, run, &format!("to,amount,note\n{}", rows.iter().map(line).collect::<String>()))
}

fn pay_text(fixture: &WalletFixture, run: &str, text: &str) -> String {
    let path = fixture.home.folder().join("list.csv");
    std::fs::write(&path, text).unwrap();
    format!("wallet pay {} --from dev1 --run {run}", path.display())
}

/// Checks that a command and its dry run stop at `rows`, within 12 lines and with at most three commands.
#[track_caller]
pub(super) fn expect_stop(fixture: &WalletFixture, command: &str, code: &str, rows: &[usize]) -> Value {
    let preview = fixture.run(&format!("{command} --dry-run"));
    let shown = fixture.run(command);
    assert_eq!(preview.code, shown.code);
    assert!(shown.stderr.lines().count() <= 12 && shown.stderr.matches("`synod ").count() <= 3, "{shown:?}");
    let stop = fixture.expect_error_code(command, code);
    assert_eq!(stop["details"]["rows"], json!(rows));
    stop
}

#[test]
fn only_a_dry_run_needs_no_run_name() {
    let fixture = WalletFixture::open(false);
    let unnamed = fixture.write_list_command("march", &[0]).replace(" --run march", "");
    fixture.expect_error_code(&unnamed, "usage");
    assert_eq!(fixture.json(&format!("{unnamed} --dry-run"))["rows"][0]["result"], "unpaid");
    assert_eq!(fixture.balances_once_executed(), [0, 0, 0]);
}

#[test]
fn any_edit_of_a_paid_group_stops_the_whole_list_on_every_machine() {
    let fixture = WalletFixture::open(false);
    let [rent, fee, other] = [(0, 5, "rent"), (0, 7, "fee"), (1, 1, "")];
    fixture.json(&pay(&fixture, "march", &[rent, fee]));
    for edited in [
        &[other, rent, (0, 8, "fee")][..],
        &[other, rent, (0, 7, "deposit")],
        &[other, rent, (0, 7, "")],
        &[other, rent, fee, fee],
        &[other, fee],
    ] {
        let command = pay(&fixture, "MARCH", edited);
        let stop = expect_stop(&fixture, &command, "reference_taken", &Vec::from_iter(3..edited.len() + 2));
        assert!(!stop["hint"].to_string().contains("cancel"), "{stop}");
        assert_eq!(
            fixture.run_in(&Home::new(), &format!("{command} --json")).error_code(2),
            "reference_taken"
        );
    }
    assert_eq!(fixture.balances_once_executed(), [12, 0, 0]);

    assert_eq!(fixture.json(&pay(&fixture, "march", &[fee, other, rent]))["paid"], 1);
    assert_eq!(fixture.json(&pay(&fixture, "april", &[fee]))["paid"], 1);
    assert_eq!(fixture.balances_once_executed(), [19, 1, 0]);
}

#[test]
fn content_ignores_order_titles_spelling_and_a_counting_column_but_no_other_cell() {
    let fixture = WalletFixture::open(false);
    let to = person(0);
    let march = |text: String| pay_text(&fixture, "march", &text);
    fixture.json(&march(format!("to,amount,note,invoice\n{to},5 wei,rent,A7\n{to},5 wei,rent,A8\n")));
    for same in [
        format!("bill,purpose,amount,to,empty\nA8,rent,5wei,{to},\nA7,rent,0.000000005 gwei,{to},\n"),
        format!("no,to,amount,note,invoice\n2,{to},5 wei,rent,A7\n1,{to},5 wei,rent,A8\n"),
        format!("no,to,amount,note,invoice\n0,{to},5 wei,rent,A7\n1,{to},5 wei,rent,A8\n"),
    ] {
        assert_eq!(fixture.json(&march(same))["skipped"], 2);
    }
    for other in [
        format!("to,amount,note,invoice\n{to},5 wei,rent,A7\n{to},5 wei,rent,A9\n"),
        format!("no,to,amount,note,invoice\n2,{to},5 wei,rent,A7\n3,{to},5 wei,rent,A8\n"),
    ] {
        fixture.expect_error_code(&march(other), "reference_taken");
    }
    assert_eq!(fixture.balances_once_executed(), [10, 0, 0]);
}

#[test]
fn an_edit_replaces_a_group_and_drops_its_surplus_rows_once_none_can_succeed() {
    for is_mined in [false, true] {
        let fixture = WalletFixture::open(is_mined);
        let original = [(0, 30, ""), (0, 40, "")];
        fixture.run_lost(&pay(&fixture, "march", &original));
        let corrected = pay(&fixture, "march", &[(0, 33, "")]);
        expect_stop(&fixture, &corrected, "reference_taken", &[2]);

        let laptop = Home::new();
        for to in [1, 2] {
            fixture.run_in(&laptop, &fixture.send_command(to));
        }
        if is_mined {
            expect_stop(&fixture, &corrected, "reference_taken", &[2]);
            fixture.settle();
        }
        fixture.json(&corrected);
        assert!(fixture.listed_payments().is_empty());
        expect_stop(&fixture, &pay(&fixture, "march", &original), "reference_taken", &[2, 3]);
        assert_eq!(fixture.balances_once_executed(), [33, 1, 1]);
    }
}

#[test]
fn a_file_may_add_or_lack_groups_but_not_both() {
    let fixture = WalletFixture::open(false);
    let march = |people: &[u8]| pay(&fixture, "march", &Vec::from_iter(people.iter().map(|to| (*to, 1, ""))));
    fixture.json(&march(&[0]));
    assert_eq!(fixture.json(&march(&[1, 0]))["paid"], 1);
    assert_eq!(fixture.json(&march(&[1]))["skipped"], 1);

    let moved = march(&[1, 2]);
    let stop = expect_stop(&fixture, &moved, "equal_payment", &[3]);
    assert_eq!(fixture.run_hinted_command(&stop, "wallet runs")["runs"][0]["results"], json!({"paid": 2}));
    assert_eq!(fixture.run_in(&Home::new(), &format!("{moved} --json")).error_code(5), "equal_payment");
    assert_eq!(fixture.balances_once_executed(), [1, 1, 0]);
}

#[test]
fn a_wrong_address_can_be_exchanged_once_its_cancellation_is_settled() {
    let fixture = WalletFixture::open(true);
    fixture.run_lost(&fixture.write_list_command("march", &[0]));
    let corrected = fixture.write_list_command("march", &[1]);
    fixture.run_hinted_command(&expect_stop(&fixture, &corrected, "equal_payment", &[2]), "wallet cancel");
    expect_stop(&fixture, &corrected, "equal_payment", &[2]);
    fixture.settle();
    fixture.json(&corrected);
    assert_eq!(fixture.balances_once_executed(), [0, 1, 0]);
}

#[test]
fn a_run_with_only_owed_rows_stops_if_its_asset_changes() {
    let fixture = WalletFixture::open(false);
    let token = concat!(env!("CARGO_MANIFEST_DIR"), "/../vm/contracts/out/Token.json");
    let deploy = format!("contract deploy '{token}' --args Gold GLD 1000 --from dev1 --name gold");
    let gold = fixture.json(&deploy)["contract"].as_str().unwrap().parse().unwrap();
    let command = pay_text(&fixture, "bonus", &format!("to,amount\n{},3\n", person(0)));
    fixture.set_proxy_mode(ProxyMode::Rejects(gold));
    fixture.expect_error_code(&format!("{command} --token gold"), "insufficient_funds");
    fixture.set_proxy_mode(ProxyMode::Forwards);
    fixture.json(&fixture.send_command(2));

    let stop = expect_stop(&fixture, &command, "equal_payment", &[2]);
    assert!(stop["hint"].to_string().contains("check --token"), "{stop}");
    fixture.json(&format!("{command} --token gold --dry-run"));
    fixture.run_hinted_command(&stop, "wallet cancel");
    assert_eq!(fixture.json(&command)["paid"], 1);
}

#[test]
fn a_new_run_stops_briefly_at_the_many_rows_that_another_run_owes() {
    let fixture = WalletFixture::open(false);
    let people = Vec::from_iter(0..30);
    fixture.run_lost(&fixture.write_list_command("march", &people));
    let april = fixture.write_list_command("april", &people) + " --force";
    let stop = expect_stop(&fixture, &april, "equal_payment", &Vec::from_iter(2..32));
    fixture.run_hinted_command(&stop, "wallet resume --run");
    assert_eq!(fixture.json(&april)["paid"], 30);
    assert_eq!(fixture.balances_once_executed(), [2, 2, 2]);
}

#[test]
fn resuming_a_run_pays_the_owed_rows_of_its_latest_accepted_file() {
    let fixture = WalletFixture::open(false);
    fixture.run_lost(&fixture.write_list_command("march", &[0, 1, 2]));
    fixture.run_lost(&fixture.write_list_command("march", &[0, 2]));
    fixture.expect_error_code(&fixture.write_list_command("march", &[0, 0, 1]), "reference_taken");
    std::fs::remove_file(fixture.home.folder().join("march.csv")).unwrap();
    for _ in 0..2 {
        assert_eq!(fixture.json("wallet resume --run march")["rows"].as_array().unwrap().len(), 2);
        assert_eq!(fixture.balances_once_executed(), [1, 0, 1]);
    }
}

/// Leaves run `march` owing 100 wei to the first person, who then gets 10 wei by hand. Returns the corrected list.
fn correct_a_row_that_was_paid_by_hand(fixture: &WalletFixture) -> String {
    fixture.run_rejected(&pay(fixture, "march", &[(0, 100, "")]), 0);
    fixture.json(&format!("wallet send --from dev1 --to {} 10wei", person(0)));
    pay(fixture, "march", &[(0, 10, "")])
}

#[test]
fn a_corrected_row_stops_at_a_payment_by_hand_and_is_decided_only_in_its_new_version() {
    for (decision, balance) in [("--paid", 10), ("--not-paid", 20)] {
        let fixture = WalletFixture::open(false);
        let corrected = correct_a_row_that_was_paid_by_hand(&fixture);
        expect_stop(&fixture, &corrected, "outcome_ambiguous", &[2]);
        fixture.json(&format!("wallet resolve --run march {decision}"));
        assert_eq!(
            fixture.listed_payments().len(),
            1,
            "the accepted version stays owed until the file is repeated"
        );
        fixture.json(&corrected);
        assert!(fixture.listed_payments().is_empty());
        assert_eq!(fixture.balances_once_executed(), [balance, 0, 0]);
    }
}

#[test]
fn a_decision_goes_to_the_version_that_has_stopped_last() {
    let fixture = WalletFixture::open(false);
    let corrected = correct_a_row_that_was_paid_by_hand(&fixture);
    fixture.expect_error_code(&corrected, "outcome_ambiguous");
    fixture.json(&format!("wallet send --from dev1 --to {} 100wei --again", person(0)));
    let restored = pay(&fixture, "march", &[(0, 100, "")]);
    fixture.expect_error_code(&restored, "outcome_ambiguous");
    fixture.json("wallet resolve --run march --paid");
    assert_eq!(fixture.json(&restored)["skipped"], 1);
    assert_eq!(fixture.balances_once_executed(), [110, 0, 0]);
}

#[test]
fn an_ambiguous_dry_run_offers_no_decision_that_it_has_not_recorded() {
    let fixture = WalletFixture::open(false);
    let dry_run = correct_a_row_that_was_paid_by_hand(&fixture) + " --dry-run";
    let hint = fixture.expect_error_code(&dry_run, "outcome_ambiguous")["hint"].to_string();
    assert!(hint.contains("without --dry-run") && !hint.contains("resolve"), "{hint}");
}

#[test]
fn a_cancelled_row_does_not_hide_that_another_machine_has_paid_its_recipient() {
    let fixture = WalletFixture::open(false);
    fixture.run_rejected(&pay(&fixture, "march", &[(0, 100, "")]), 0);
    fixture.json("wallet cancel --run march");
    assert_eq!(fixture.run_in(&Home::new(), &pay(&fixture, "march", &[(0, 10, "")])).code, 0);
    expect_stop(&fixture, &pay(&fixture, "march", &[(1, 10, "")]), "equal_payment", &[2]);
    assert_eq!(fixture.balances_once_executed(), [10, 0, 0]);
}
