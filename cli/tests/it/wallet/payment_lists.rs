//! Tests that no row of a payment list is paid twice, despite killed processes, edits, concurrent commands,
//! reorganisations and pruning.
//!
//! Each row has a unique amount, so the fake node's payments show which rows were paid, and how often.

use serde_json::{Value, json};
use synod_types::amount::SYN;

use crate::support::deadline::WaitInTime;
use crate::support::node::{FakeNode, SubmitFault, genesis};
use crate::support::wallet_fixture::person;
use crate::support::{Home, Ran, ran};

const TO: &str = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
const PAY: [&str; 6] = ["wallet", "pay", "list.csv", "--from", "dev0", "--json"];

/// Writes a list in which each amount has its own recipient.
fn write_list(home: &Home, amounts: &[u128]) {
    let row = |amount: &u128| format!("{},{amount},note {amount}\n", person(*amount as u8 % 100));
    let rows: String = amounts.iter().map(row).collect();
    std::fs::write(home.folder().join("list.csv"), format!("to,amount,note\n{rows}")).unwrap();
}

fn node_and_home_with_list(amounts: &[u128]) -> (FakeNode, Home) {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    write_list(&home, amounts);
    (node, home)
}

fn pay(home: &Home, more: &[&str]) -> Ran {
    home.run(&arguments(more))
}

/// Returns the command with `more` flags. Its run is `march` unless they name another.
fn arguments<'a>(more: &[&'a str]) -> Vec<&'a str> {
    let run: &[&str] = if more.contains(&"--run") { &[] } else { &["--run", "march"] };
    [&PAY, run, more].concat()
}

/// The amounts of all payments so far, in whole coins, rising.
fn paid_amounts(node: &FakeNode) -> Vec<u128> {
    let mut amounts: Vec<u128> = node.payments().iter().map(|(_, wei)| wei / SYN).collect();
    amounts.sort_unstable();
    amounts
}

/// Kills the command when the node has taken `taken` of its transactions. The others are signed, and lost.
fn kill_after_submissions(node: &FakeNode, home: &Home, taken: usize, more: &[&str]) {
    node.set_submit_faults(&[vec![SubmitFault::Normal; taken], vec![SubmitFault::Hold]].concat());
    node.kill_at_hold(home.start(&arguments(more)));
}

fn row_counts(result: &Value) -> [&Value; 2] {
    [&result["paid"], &result["skipped"]]
}

#[test]
fn a_run_skips_its_paid_rows_in_any_order_and_another_run_pays_them_again() {
    let (node, home) = node_and_home_with_list(&[1, 2, 2]);
    let preview = pay(&home, &["--dry-run"]).json();
    assert_eq!((&preview["total"], &preview["repeated_rows"]), (&json!((5 * SYN).to_string()), &json!([4])));
    assert_eq!((&preview["rows"][0]["to"], node.submission_count()), (&json!(person(1).to_string()), 0));
    assert_eq!(row_counts(&pay(&home, &[]).json()), [3, 0]);

    write_list(&home, &[2, 3, 2, 1]);
    let output = home.run(&[&PAY[..5], &["--run", "march"]].concat());
    assert!(output.stderr.contains("3 rows paid before, and skipped"), "{output:?}");
    assert_eq!(paid_amounts(&node), [1, 2, 2, 3]);

    write_list(&home, &[1, 4]);
    assert_eq!(row_counts(&pay(&home, &["--run", "april", "--out", "out.csv"]).json()), [2, 0]);
    assert_eq!(paid_amounts(&node), [1, 1, 2, 2, 3, 4]);
    let out = std::fs::read_to_string(home.folder().join("out.csv")).unwrap();
    assert!(out.lines().nth(2).unwrap().starts_with(&format!("3,{},,4,note 4,paid,0x", person(4))), "{out}");
    assert_eq!(pay(&home, &["--out", "list.csv"]).error_code(1), "file");
}

#[test]
fn nothing_is_paid_if_a_row_is_invalid_or_funds_or_confirmation_are_missing() {
    let (node, home) = node_and_home_with_list(&[1, 2_000_000]);
    assert_eq!(pay(&home, &[]).error_code(3), "insufficient_funds");
    std::fs::write(home.folder().join("list.csv"), format!("to,amount\n{TO},1\nnobody,2\n{TO},x\n")).unwrap();
    assert_eq!(pay(&home, &[]).error(1)["details"]["faults"].as_array().unwrap().len(), 2);
    assert_eq!(node.submission_count(), 0);

    let node = FakeNode::of(genesis(false, 2));
    let home = Home::connected_to(&node);
    write_list(&home, &[1]);
    home.run(&["wallet", "new", "alice", "--json"]).json();
    let asked = home.run(&["wallet", "pay", "list.csv", "--from", "alice", "--run", "march"]);
    assert!(
        asked.code == 2 && asked.stderr.contains(&person(1).to_string()) && asked.stderr.contains("--yes"),
        "{asked:?}"
    );
    assert_eq!(node.submission_count(), 0);
}

#[test]
fn repeating_a_killed_command_finishes_the_list() {
    let (node, home) = node_and_home_with_list(&[1, 2, 3]);
    kill_after_submissions(&node, &home, 1, &[]);
    assert_eq!(row_counts(&pay(&home, &[]).json()), [2, 1]);
    assert_eq!(paid_amounts(&node), [1, 2, 3]);
}

#[test]
fn a_row_that_was_signed_and_then_deleted_is_not_paid() {
    let (node, home) = node_and_home_with_list(&[1, 2, 3, 4, 5]);
    kill_after_submissions(&node, &home, 1, &[]);
    write_list(&home, &[1, 4]);
    pay(&home, &[]).json();
    // Empty payments take the free nonces.
    assert_eq!(paid_amounts(&node), [0, 0, 1, 4]);
    write_list(&home, &[1, 2, 3, 4, 5]);
    pay(&home, &[]).json();
    assert_eq!(paid_amounts(&node), [0, 0, 1, 2, 3, 4, 5]);
}

#[test]
fn a_row_that_bump_has_paid_under_another_id_is_not_paid_again() {
    let (node, home) = node_and_home_with_list(&[1, 2]);
    node.set_instant_mining(false);
    let submitted = pay(&home, &["--wait", "submitted"]).json();
    let id = submitted["rows"][0]["id"].as_str().unwrap();
    let bumped = home.run(&["wallet", "bump", id, "--wait", "submitted", "--json"]).json();
    let raised = pay(&home, &["--wait", "submitted", "--max-fee", "9gwei"]).json();
    assert_ne!(raised["rows"][1]["id"], submitted["rows"][1]["id"]);
    node.mine(100);
    assert_eq!(pay(&home, &[]).json()["rows"][0]["id"], bumped["id"]);
    assert_eq!(paid_amounts(&node), [1, 2]);
}

#[test]
fn each_row_is_paid_once_despite_a_lost_mempool_lost_responses_and_a_reorganisation() {
    let (node, home) = node_and_home_with_list(&[1, 2, 3]);
    node.set_instant_mining(false);
    node.set_submit_faults(&[SubmitFault::ResponseLost, SubmitFault::Busy, SubmitFault::RequestLost]);
    let child = home.start(&arguments(&["--wait", "final"]));
    node.wait_for_pool(3);
    node.forget_pool();
    node.wait_for_pool(3);
    node.mine(0);
    node.reorganise_everything();
    node.wait_for_pool(3);
    node.mine(100);
    assert_eq!(row_counts(&ran(child.output_in_time()).json()), [3, 0]);
    assert_eq!(node.payments(), [(0, SYN), (1, 2 * SYN), (2, 3 * SYN)]);
}

#[test]
fn a_row_is_not_paid_again_after_the_node_prunes_its_block() {
    let (node, home) = node_and_home_with_list(&[1]);
    pay(&home, &[]).json();
    write_list(&home, &[1, 2, 3]);
    kill_after_submissions(&node, &home, 1, &[]);
    node.prune();
    let stopped = pay(&home, &[]);
    assert!(stopped.code == 5 && stopped.stderr.contains("outcome_unknown"), "{stopped:?}");
    let listed = home.run(&["wallet", "payments", "--json"]).json();
    assert_eq!(listed["payments"][0]["state"], "unknown");
    home.run(&["wallet", "resolve", listed["payments"][0]["id"].as_str().unwrap(), "--paid", "--json"])
        .json();
    assert_eq!(row_counts(&pay(&home, &[]).json()), [1, 2]);
    assert_eq!(node.nonce_of(synod_types::test_accounts::dev_accounts()[0].1), 3);
}

#[test]
fn a_new_run_pays_every_row_but_waits_for_equal_rows_of_another() {
    let (node, home) = node_and_home_with_list(&[1, 2]);
    node.set_instant_mining(false);
    pay(&home, &["--run", "march", "--wait", "submitted"]).json();
    write_list(&home, &[1, 3]);
    assert_eq!(pay(&home, &["--run", "March", "--dry-run"]).error_code(5), "equal_payment");
    let stopped = pay(&home, &["--run", "april", "--force"]).error(5);
    assert!(stopped["hint"].as_str().unwrap().contains("`synod wallet resume --run march`"), "{stopped}");
    assert_eq!(
        home.run(&["wallet", "runs", "march", "--json"]).json()["runs"][0]["rows"][1]["result"],
        "pending"
    );
    node.mine(100);
    node.set_instant_mining(true);
    assert_eq!(pay(&home, &["--run", "april", "--dry-run"]).json()["equal_rows"], json!({"march": [2]}));
    for expected in [[2, 0], [0, 2]] {
        assert_eq!(row_counts(&pay(&home, &["--run", "april"]).json()), expected);
    }
    assert_eq!(paid_amounts(&node), [1, 1, 2, 3]);
}

#[test]
fn the_results_file_marks_skipped_rows_and_is_not_overwritten_by_a_dry_run() {
    let (node, home) = node_and_home_with_list(&[1]);
    pay(&home, &["--run", "märz"]).json();
    write_list(&home, &[1, 2]);
    let out = |more: &[&str]| {
        pay(&home, &[&["--out", "out.csv"], more].concat()).json();
        std::fs::read_to_string(home.folder().join("out.csv")).unwrap()
    };
    let record = out(&["--run", "märz"]);
    assert!(
        record.starts_with('\u{feff}')
            && record.matches(",paid,").count() == 2
            && record.matches(",yes").count() == 1,
        "{record}"
    );
    assert_eq!(out(&["--run", "april", "--dry-run"]), record);
    assert_eq!(pay(&home, &["--out", "out.csv", "--run", "april"]).error_code(1), "file");
    assert_eq!(paid_amounts(&node), [1, 2]);
    assert_eq!(out(&["--run", "MÄRZ"]).matches(",yes").count(), 2, "a run rewrites its own results");
}

#[test]
fn a_dry_run_offers_each_column_shows_names_and_suspects_base_units() {
    let (_node, home) = node_and_home_with_list(&[]);
    let list = format!("Name,Wallet,Amount,Rest\nAnn Lee,{},{},600\n", person(1), 5 * SYN);
    std::fs::write(home.folder().join("list.csv"), list).unwrap();
    let preview = |more: &[&str]| home.run(&[&PAY[..5], &["--dry-run"], more].concat());

    let ambiguous = preview(&[]);
    let command = "synod wallet pay list.csv --from dev0 --dry-run --amount-column Rest";
    assert!(ambiguous.code == 2 && ambiguous.stderr.contains(command), "{ambiguous:?}");
    let rest = preview(&["--amount-column", "Rest"]);
    assert!(rest.stdout.contains("600 SYN") && rest.stdout.contains("\"Ann Lee\""), "{rest:?}");
    let in_wei = preview(&["--amount-column", "Amount"]);
    assert!(in_wei.stderr.contains("`amount (base units)`"), "{in_wei:?}");
}

#[test]
fn a_dry_run_warns_of_a_row_with_the_amount_0() {
    let (_node, home) = node_and_home_with_list(&[0, 2]);
    let warnings = pay(&home, &["--dry-run"]).json()["warnings"].to_string();
    assert!(warnings.contains("row 2: the amount is 0"), "{warnings}");
}

#[test]
fn only_a_payment_whose_command_has_ended_is_resumed() {
    let (node, home) = node_and_home_with_list(&[]);
    node.set_instant_mining(false);
    let send =
        ["wallet", "send", "--from", "dev0", "--to", TO, "1", "--json", "--wait", "submitted", "--again"];
    let mut first = home.start(&send[..8]);
    node.wait_for_pool(1);
    let [equal, again] = [home.run(&send[..10]), home.run(&send)];
    first.kill().unwrap();
    first.wait().unwrap();
    assert_eq!(equal.error_code(1), "payment_in_progress");
    assert_eq!(again.json()["resumed"], false);
    assert_eq!(home.run(&send[..10]).json()["id"], equal.error(1)["details"]["id"]);
    assert_eq!(paid_amounts(&node), [1, 1]);
}
