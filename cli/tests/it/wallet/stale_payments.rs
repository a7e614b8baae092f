//! Tests that `--again` closes a stale payment, a day-old success that the wallet has never shown, only after it has
//! printed a warning that names that payment.

use serde_json::Value;

use super::payments::{SEND, with_arguments};
use crate::support::Home;
use crate::support::node::FakeNode;

#[test]
fn paying_again_closes_an_old_success_only_with_a_printed_result() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let again = with_arguments(&SEND, &["--again"]);
    home.run_with_unwritable_stdout(&SEND).error(1);
    node.set_clock_ahead(25);
    home.run_with_unwritable_stdout(&again).error(1);
    let listed =
        || home.run(&["wallet", "payments", "--json"]).json()["payments"].as_array().unwrap().clone();
    let unseen = listed();
    assert_eq!(unseen.len(), 2, "{unseen:?}");

    let warnings = home.run(&again).json()["warnings"].to_string();
    for payment in unseen {
        assert!(warnings.contains(payment["id"].as_str().unwrap()), "{warnings}");
    }
    assert!(listed().is_empty());
    assert_eq!(home.run(&SEND).json()["nonce"], 3);
}

#[test]
fn paying_again_closes_no_more_payments_than_its_warnings_can_name() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let again = with_arguments(&SEND, &["--again"]);
    // The client keeps 100 warnings.
    let unseen = 101;
    for _ in 0..unseen {
        home.run_with_unwritable_stdout(&again).error(1);
    }
    node.set_clock_ahead(25);
    let warnings = home.run(&again).json()["warnings"].to_string();
    let named = warnings.matches("is separate from this payment").count();
    let open = home.run(&["wallet", "payments", "--json"]).json()["payments"].as_array().unwrap().len();
    assert!(named > 0, "{warnings}");
    assert_eq!(named + open, unseen);
}

#[test]
fn paying_again_closes_no_payment_whose_warning_is_crowded_out_by_others() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run_with_unwritable_stdout(&SEND).error(1);
    let listed = || home.run(&["wallet", "payments", "--json"]).json()["payments"].take();
    let unseen = listed()[0]["id"].as_str().unwrap().to_owned();
    node.set_clock_ahead(25);

    // Each of these payments expires, which causes a warning. The client keeps 100 warnings.
    node.set_instant_mining(false);
    for amount in 1..=100 {
        let amount = amount.to_string();
        let send = ["wallet", "send", "--json", "--from", "dev0", "--to", "dev2", &amount];
        home.run(&with_arguments(&send, &["--wait", "submitted", "--valid-until", "1000"])).json();
    }
    node.forget_pool();
    node.mine(2_000);
    node.set_instant_mining(true);

    let warnings = home.run(&with_arguments(&SEND, &["--again"])).json()["warnings"].to_string();
    assert!(!warnings.contains(&unseen), "{warnings}");
    assert!(listed().to_string().contains(&unseen));
}

#[test]
fn paying_again_closes_only_the_new_payment_if_its_warning_is_lost() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run_with_unwritable_stdout(&SEND).error(1);
    let open_ids = || -> Vec<Value> {
        let listed = home.run(&["wallet", "payments", "--json"]).json();
        listed["payments"].as_array().unwrap().iter().map(|payment| payment["id"].clone()).collect()
    };
    let unseen = open_ids();
    assert_eq!(unseen.len(), 1);
    node.set_clock_ahead(25);

    // With --json, the warning is part of the result. Otherwise, it goes to stderr.
    let mut again = with_arguments(&SEND, &["--again"]);
    assert_eq!(home.run_with_closed_stdout(&again).code, 0);
    assert_eq!(open_ids(), unseen);
    again.retain(|word| *word != "--json");
    assert_eq!(home.run_with_unwritable_stderr(&again).code, 0);
    assert_eq!(open_ids(), unseen);
    assert_eq!(home.run(&again).code, 0);
    assert!(open_ids().is_empty());
}
