//! Tests that no payment is made twice, despite lost responses, timeouts, killed processes, concurrent
//! commands and reorganisations.
//!
//! The fake node checks nonces and signatures itself, and the tests count the payments that it holds at the
//! end.

use std::io::{BufRead, BufReader};
use std::process::Child;
use std::time::Duration;

use serde_json::{Value, json};
use synod_test_features::wait::until;
use synod_types::amount::SYN;

use crate::support::deadline::{RunInTime, WaitInTime, with_kill_deadline};
use crate::support::net::Net;
use crate::support::node::{FakeNode, SubmitFault, genesis};
use crate::support::terminal::Terminal;
use crate::support::{Home, ran};

pub(super) const SEND: [&str; 8] = ["wallet", "send", "--json", "--from", "dev0", "--to", "dev1", "12.5"];
const PAID: u128 = 25 * SYN / 2;

pub(super) fn with_arguments<'a>(line: &[&'a str], more: &[&'a str]) -> Vec<&'a str> {
    [line, more].concat()
}

pub(super) fn id_of(value: &Value) -> String {
    value["id"].as_str().unwrap().to_owned()
}

/// Signs and submits a payment with the first nonce of dev0 in another home, at a fee that replaces any other.
fn sign_elsewhere(node: &FakeNode, amount: &str) -> Value {
    let other = Home::connected_to(node);
    other.run(&["wallet", "balance", "--json", "dev0"]).json();
    let line =
        format!("wallet sign --json --from dev0 --to dev1 {amount} --nonce 0 --max-fee 9gwei --tip 9gwei");
    let signed = other.run(&line.split(' ').collect::<Vec<_>>()).json();
    other.run(&["wallet", "submit", "--json", signed["raw"].as_str().unwrap(), "--wait", "submitted"]).json();
    signed
}

fn interrupt(child: &Child) {
    let sent = std::process::Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap();
    assert!(sent.success());
}

#[test]
fn send_signs_locally_waits_for_inclusion_and_prints_the_receipt() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let paid = home.run(&SEND).json();
    assert_eq!(paid["status"], "included");
    assert_eq!(paid["value"], "12500000000000000000");
    assert_eq!((&paid["depth"], &paid["nonce"], &paid["resumed"]), (&1.into(), &0.into(), &false.into()));
    assert_eq!(node.payments(), [(0, PAID)]);

    let output = home.run(&["wallet", "send", "--from", "dev0", "--to", "dev1", "1"]);
    assert_eq!(output.code, 0, "{output:?}");
    assert!(
        output.stdout.starts_with("✓ 1 SYN to dev1, in block 12, 1 of 6 confirmations\n"),
        "{}",
        output.stdout
    );
    assert!(output.stderr.contains("1 SYN (1000000000000000000 wei)"), "both forms: {}", output.stderr);
    assert!(!output.stderr.contains('\x1b') && !output.stdout.contains('\x1b'), "no colours off a terminal");
}

#[test]
fn wait_final_returns_only_once_the_payment_is_settled() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let child = home.start(&with_arguments(&SEND, &["--wait", "final"]));
    node.wait_for_submission(1);
    node.mine(98);
    node.mine(0);
    let paid = ran(child.output_in_time()).json();
    assert_eq!((&paid["status"], &paid["depth"]), (&"settled".into(), &100.into()));
}

#[test]
fn a_timeout_leaves_the_outcome_unknown_and_repeating_the_command_resumes_the_payment() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let first = home.run(&with_arguments(&SEND, &["--timeout", "1"])).error(5);
    assert_eq!((&first["code"], &first["details"]["reason"]), (&"still_pending".into(), &"no_block".into()));
    assert_eq!(home.unresolved().len(), 1);

    let resumed = home.run(&with_arguments(&SEND, &["--wait", "submitted"])).json();
    assert_eq!((&resumed["id"], &resumed["resumed"]), (&first["details"]["id"], &true.into()));
    node.mine(0);
    assert_eq!(node.payments(), [(0, PAID)]);
    // The first payment was reported, so the same command makes a new one.
    let next = home.run(&with_arguments(&SEND, &["--wait", "submitted"])).json();
    assert_eq!((&next["nonce"], &next["resumed"]), (&1.into(), &false.into()));
}

#[test]
fn a_payment_that_was_not_reported_is_resumed_even_when_it_is_final_and_others_followed() {
    for depth in [0, 200] {
        let node = FakeNode::start();
        let home = Home::connected_to(&node);
        assert_eq!(home.run_with_unwritable_stdout(&SEND).error_code(1), "output");
        node.mine(depth);
        home.run(&["wallet", "send", "--json", "--from", "dev0", "--to", "dev1", "3"]).json();
        let resumed = home.run(&["wallet", "send", "--from", "dev0", "--to", "dev1", "12.5"]);
        assert!(resumed.stdout.starts_with("✓ 12.5 SYN to dev1, in block 11"), "{resumed:?}");
        assert!(resumed.stderr.contains("resuming") && resumed.stderr.contains("--again"), "{resumed:?}");
        assert_eq!(node.payments(), [(0, PAID), (1, 3 * SYN)]);
        assert_eq!(home.run(&SEND).json()["nonce"], 2, "it is resumed only once");
    }
}

#[test]
fn an_equal_send_after_a_reported_payment_makes_a_new_payment_once_that_has_succeeded() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let submitted = with_arguments(&SEND, &["--wait", "submitted"]);
    home.run(&submitted).json();
    assert_eq!(home.run(&submitted).error_code(5), "equal_payment");
    node.mine(0);
    // The command succeeds, although the reader of its output has gone.
    assert_eq!(home.run_with_closed_stdout(&submitted).code, 0);
    node.mine(0);
    assert_eq!(home.run(&submitted).json()["resumed"], false);
    assert_eq!(node.payments(), [(0, PAID), (1, PAID), (2, PAID)]);
}

#[test]
fn again_makes_another_payment_and_its_hint_does_not_make_a_third() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run_with_unwritable_stdout(&SEND).error(1);
    let again = home.run_with_unwritable_stdout(&with_arguments(&SEND, &["--again"])).error(1);
    assert!(again["hint"].as_str().unwrap().contains("synod wallet resume 0x"), "{again}");
    assert_eq!(home.run(&SEND).json()["nonce"], 1);
    assert_eq!(node.payments(), [(0, PAID), (1, PAID)]);
}

#[test]
fn a_record_of_an_earlier_release_is_resumed_only_while_it_is_in_no_block() {
    for is_mined in [false, true] {
        let node = FakeNode::start();
        node.set_instant_mining(is_mined);
        let home = Home::connected_to(&node);
        let submitted = with_arguments(&SEND, &["--wait", "submitted"]);
        let signed = sign_elsewhere(&node, "12.5");
        let directory = format!(
            "wallet/outbox/{}/{}",
            &node.genesis().hash().to_string()[2..10],
            signed["from"].as_str().unwrap()
        );
        let directory = home.folder().join(directory);
        let record = json!({"version": 1, "id": signed["id"], "created_at": 1, "raw": signed["raw"]});
        std::fs::create_dir_all(&directory).unwrap();
        std::fs::write(directory.join("0.json"), record.to_string()).unwrap();
        assert_eq!(home.run(&submitted).json()["resumed"], !is_mined);
    }
}

#[test]
fn a_payment_is_not_repeated_after_the_node_prunes_its_block() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run_with_unwritable_stdout(&SEND).error(1);
    node.prune();
    assert_eq!(home.run(&SEND).error_code(5), "outcome_unknown");
    assert_eq!(home.run(&with_arguments(&SEND, &["--again"])).json()["nonce"], 1);
    // A script may still be repeating the first payment.
    assert_eq!(home.run(&SEND).error_code(5), "outcome_unknown");
}

#[test]
fn a_pruned_payment_stays_undecided_after_a_day_and_a_second_payment() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run_with_unwritable_stdout(&SEND).error(1);
    node.prune();
    node.set_clock_ahead(25);
    assert_eq!(home.run(&with_arguments(&SEND, &["--again"])).json()["nonce"], 1);
    assert_eq!(home.run(&SEND).error_code(5), "outcome_unknown");
}

#[test]
fn a_pruned_payment_that_has_expired_since_is_not_made_again() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run_with_unwritable_stdout(&with_arguments(&SEND, &["--valid-until", "12"])).error(1);
    node.mine(5);
    node.prune();
    assert_eq!(home.run(&SEND).error_code(5), "outcome_unknown");
}

#[test]
fn a_payment_that_is_pruned_while_its_command_waits_is_not_called_lost() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let waiting = home.start(&SEND);
    node.wait_for_submission(1);
    node.mine_and_prune();
    assert_eq!(ran(waiting.output_in_time()).error_code(5), "outcome_unknown");
    assert_eq!(home.run(&SEND).error_code(5), "outcome_unknown");
}

#[test]
fn the_faucet_resumes_a_payment_that_has_emptied_its_payer() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let faucet = ["testnet", "faucet", "--json", "dev9"];
    home.run_with_unwritable_stdout(&faucet).error(1);
    node.set_balance(synod_types::test_accounts::dev_accounts()[0].1, 0);
    assert_eq!(home.run(&faucet).json()["resumed"], true);
    assert_eq!(node.payments(), [(0, 100 * SYN)]);
}

#[test]
fn a_waiting_command_follows_a_bump_from_another_terminal() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let first = home.run_with_unwritable_stdout(&with_arguments(&SEND, &["--wait", "submitted"])).error(1);
    let mut child = home.start(&["wallet", "send", "--from", "dev0", "--to", "dev1", "12.5"]);
    let mut note = String::new();
    with_kill_deadline(child.id(), || {
        BufReader::new(child.stderr.as_mut().unwrap()).read_line(&mut note).unwrap()
    });
    assert!(note.starts_with("resuming"), "{note}");
    let bumped =
        home.run(&["wallet", "bump", "--json", &id_of(&first["details"]), "--wait", "submitted"]).json();
    node.mine(0);
    let waited = ran(child.output_in_time());
    assert!(waited.code == 0 && waited.stdout.contains(&id_of(&bumped)), "{waited:?}");
}

#[test]
fn a_missing_nonce_is_named_and_the_advice_fills_the_gap() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run(&["wallet", "balance", "--json", "dev0"]).json();
    let sign = |line: &str| home.run(&line.split_whitespace().collect::<Vec<_>>()).stdout;
    let late = sign("wallet sign --from dev0 --to dev1 1 --nonce 1 --max-fee 3gwei --tip 1gwei");
    let stuck = home.run(&["wallet", "submit", "--json", late.trim(), "--timeout", "1"]).error(5);
    let hint = stuck["hint"].as_str().unwrap();
    assert!(stuck["details"]["reason"] == "nonce_missing" && !hint.contains("bump"), "{stuck}");
    let advised = hint.split_once("`synod ").unwrap().1.split_once('|').unwrap().0;
    home.run(&["wallet", "submit", "--json", sign(advised).trim()]).json();
    assert_eq!(home.run(&["wallet", "submit", "--json", late.trim()]).json()["status"], "included");
}

#[test]
fn lost_responses_and_busy_nodes_cause_no_double_payment() {
    for faults in [
        vec![SubmitFault::RequestLost, SubmitFault::RequestLost],
        vec![SubmitFault::ResponseLost],
        vec![SubmitFault::Busy, SubmitFault::ResponseLost, SubmitFault::RequestLost],
        vec![SubmitFault::ResponseLost, SubmitFault::Busy, SubmitFault::Busy],
    ] {
        let node = FakeNode::start();
        node.set_submit_faults(&faults);
        let home = Home::connected_to(&node);
        let paid = home.run(&SEND).json();
        assert_eq!(paid["status"], "included", "{faults:?}");
        assert_eq!(node.payments(), [(0, PAID)], "{faults:?}");
    }
}

#[test]
fn a_rate_limit_on_submissions_is_named_and_leaves_the_payment_pending() {
    let node = FakeNode::start();
    node.set_submit_faults(&[SubmitFault::RateLimited; 100]);
    let error = Home::connected_to(&node).run(&[&SEND[..], &["--timeout", "1"]].concat()).error(5);
    let message = error["message"].as_str().unwrap();
    assert!(message.contains("may have been sent") && message.contains("HTTP 429"), "{error}");
}

#[test]
fn a_timeout_directly_after_a_lost_submission_says_that_it_may_have_been_sent() {
    let node = FakeNode::start();
    node.set_submit_faults(&[&[SubmitFault::Hold][..], &[SubmitFault::RequestLost; 100]].concat());
    let home = Home::connected_to(&node);
    let child = home.start(&[&SEND[..], &["--timeout", "1"]].concat());
    node.wait_for_hold();
    // The timeout expires meanwhile, so the wait ends with the first resubmission.
    std::thread::sleep(Duration::from_secs(1));
    node.release();
    let error = ran(child.output_in_time()).error(5);
    assert!(error["message"].as_str().unwrap().contains("may have been sent"), "{error}");
}

#[test]
fn a_rejected_payment_stays_owed_until_it_is_repeated() {
    for code in ["fee_too_low", "insufficient_funds", "pool_full", "nonce_too_low"] {
        let node = FakeNode::start();
        node.set_submit_faults(&[SubmitFault::Refuse(code)]);
        let home = Home::connected_to(&node);
        let error = home.run(&SEND).error(3);
        assert_eq!(error["code"], code);
        assert!(error["message"].as_str().unwrap().starts_with("the node reports: "), "{error}");
        assert_ne!(error["hint"].as_str().unwrap(), "a hint", "the hint follows from the code");
        assert_eq!(home.unresolved()[0]["state"], "rejected");
        assert_eq!(home.run(&SEND).json()["nonce"], 0);
        assert!(home.unresolved().is_empty());
    }
}

#[test]
fn a_process_killed_between_writing_and_submitting_is_resumed() {
    let node = FakeNode::start();
    node.set_submit_faults(&[SubmitFault::Hold]);
    let home = Home::connected_to(&node);
    node.kill_at_hold(home.start(&SEND));
    assert_eq!(home.unresolved().len(), 1, "it was on disk before it left");
    assert_eq!(node.payments(), [], "and the node never looked at it");

    let resumed = home.run(&SEND).json();
    assert_eq!(resumed["resumed"], true);
    assert_eq!(node.payments(), [(0, PAID)]);
}

#[test]
fn a_payment_that_a_killed_process_left_is_submitted_before_another_is_signed() {
    let node = FakeNode::start();
    node.set_submit_faults(&[SubmitFault::Hold]);
    let home = Home::connected_to(&node);
    node.kill_at_hold(home.start(&SEND));
    let other = home.run(&["wallet", "send", "--json", "--from", "dev0", "--to", "dev1", "3"]).json();
    assert_eq!(other["nonce"], 1);
    assert_eq!(node.payments(), [(0, PAID), (1, 3 * SYN)]);
}

#[test]
fn concurrent_processes_paying_from_one_account_get_consecutive_nonces() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let amounts = ["1", "2", "3", "4", "5"];
    let line = |amount| {
        ["wallet", "send", "--json", "--from", "dev0", "--to", "dev1", amount, "--wait", "submitted"]
    };
    let children: Vec<Child> = amounts.iter().map(|amount| home.start(&line(amount))).collect();
    for child in children {
        ran(child.output_in_time()).json();
    }
    let payments = node.payments();
    assert_eq!(payments.iter().map(|(nonce, _)| *nonce).collect::<Vec<_>>(), [0, 1, 2, 3, 4]);
    let mut values: Vec<u128> = payments.iter().map(|(_, value)| value / SYN).collect();
    values.sort_unstable();
    assert_eq!(values, [1, 2, 3, 4, 5]);
}

#[test]
fn concurrent_equal_sends_make_only_one_payment() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let line = with_arguments(&SEND, &["--timeout", "1"]);
    let children: Vec<Child> = (0..3).map(|_| home.start(&line)).collect();
    let id = |child: Child| {
        // A command that starts late finds the first one ended, and times out itself.
        let ended = ran(child.output_in_time());
        id_of(&ended.error(if ended.stderr.contains("payment_in_progress") { 1 } else { 5 })["details"])
    };
    let ids: Vec<String> = children.into_iter().map(id).collect();
    assert!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
    assert_eq!(node.payments(), [(0, PAID)]);
}

#[test]
fn a_transaction_lost_by_the_mempool_or_a_reorganisation_is_resubmitted() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let child = home.start(&SEND);
    node.wait_for_submission(1);
    node.forget_pool();
    node.wait_for_submission(2);
    node.mine(0);
    ran(child.output_in_time()).json();

    node.reorganise_everything();
    assert_eq!(node.payments(), []);
    home.run(&["wallet", "send", "--json", "--from", "dev0", "--to", "dev1", "3", "--wait", "submitted"])
        .json();
    assert_eq!(node.payments(), [(0, PAID), (1, 3 * SYN)]);
}

#[test]
fn a_payment_whose_nonce_was_used_elsewhere_fails_and_is_retried_with_the_next_nonce() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let child = home.start(&SEND);
    node.wait_for_submission(1);
    sign_elsewhere(&node, "3");
    node.mine(100);
    let lost = ran(child.output_in_time()).error(3);
    assert_eq!(lost["code"], "nonce_too_low");
    assert_eq!(home.unresolved()[0]["state"], "unpaid");
    assert_eq!(home.run(&with_arguments(&SEND, &["--wait", "submitted"])).json()["nonce"], 1);
}

#[test]
fn ctrl_c_prints_the_transaction_id_and_leaves_the_payment_pending() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let child = home.start(&SEND);
    node.wait_for_submission(1);
    interrupt(&child);
    let error = ran(child.output_in_time()).error(130);
    assert_eq!(error["code"], "interrupted");
    let id = error["details"]["id"].as_str().unwrap().to_owned();
    node.mine(0);
    assert_eq!(home.run(&["chain", "tx", "--json", &id]).json()["status"], "included");
    assert_eq!(id_of(&home.run(&SEND).json()), id);
}

#[test]
fn ctrl_c_during_a_resubmission_prints_the_transaction_id() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let send = with_arguments(&SEND, &["--reference", "rent", "--wait", "submitted"]);
    let id = id_of(&home.run(&send).json());
    node.forget_pool();
    for line in [send, vec!["wallet", "resume", "--json", &id]] {
        node.set_submit_faults(&[SubmitFault::Hold]);
        let child = home.start(&line);
        node.wait_for_hold();
        interrupt(&child);
        let error = ran(child.output_in_time()).error(130);
        node.release();
        assert_eq!(id_of(&error["details"]), id, "{error}");
    }
}

#[test]
fn a_signal_ends_the_prompt_that_follows_the_resubmission_of_another_payment() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3"]);
    let home = Home::new();
    let alice = home.run(&["wallet", "new", "alice", "--json"]).json();
    net.json(&["testnet", "faucet", alice["address"].as_str().unwrap()]);
    net.until_same_tip(&[0, 1, 2]);
    net.json(&["testnet", "stop", "1"]);
    net.json(&["testnet", "stop", "2"]);
    let (first_node, second_node) = (net.rpc(0), net.rpc(1));
    let send = ["wallet", "send", "--json", "--from", "alice", "--to", "dev1", "--rpc", &first_node];
    home.run(&with_arguments(&send, &["1", "--wait", "submitted"])).json();
    let rejected = home.run(&with_arguments(&send, &["2", "--max-fee", "1wei", "--tip", "0wei"])).error(3);
    let id = rejected["details"]["refused"].as_str().unwrap();

    // The second node's mempool lacks the first payment.
    net.json(&["testnet", "stop", "0"]);
    net.json(&["testnet", "start", "1"]);
    let mut resume = Terminal::run(&home, &["wallet", "resume", id, "--rpc", &second_node]);
    resume.answer("Password of alice", "");
    assert!(resume.shown.contains("submitted an earlier payment again"), "{}", resume.shown);
    resume.terminate();
    assert_eq!(resume.wait_for_exit().0, None, "{}", resume.shown);
}

#[test]
fn the_hint_for_a_rejected_second_payment_names_only_the_safe_retry() {
    for code in ["fee_too_low", "pool_full", "insufficient_funds", "expired"] {
        let node = FakeNode::start();
        let home = Home::connected_to(&node);
        node.set_submit_faults(&[SubmitFault::Refuse(code)]);
        let error = home.run(&with_arguments(&SEND, &["--again"])).error(3);
        let id = id_of(&home.unresolved()[0]);
        let hint = error["hint"].as_str().unwrap();
        assert!(hint.contains(&format!("`synod wallet resume {id}`")) && !hint.contains("repeat"), "{hint}");
        home.run(&["wallet", "resume", "--json", &id]).json();
        assert_eq!(node.payments(), [(0, PAID)]);
    }
}

#[test]
fn the_hint_for_a_rejected_bump_allows_another_bump() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let id = id_of(&home.run(&with_arguments(&SEND, &["--wait", "submitted"])).json());
    let bump = ["wallet", "bump", "--json", &id, "--wait", "submitted"];
    node.set_submit_faults(&[SubmitFault::Refuse("pool_full")]);
    let error = home.run(&bump).error(3);
    assert!(error["hint"].as_str().unwrap().starts_with("repeat the request"), "{error}");
    home.run(&bump).json();
    node.mine(0);
    assert_eq!(node.payments(), [(0, PAID)]);
}

#[test]
fn bump_and_cancel_replace_the_pending_transaction() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let first = home.run(&with_arguments(&SEND, &["--wait", "submitted"])).json();
    let bumped = home.run(&["wallet", "bump", "--json", &id_of(&first), "--wait", "submitted"]).json();
    assert_ne!(id_of(&first), id_of(&bumped));
    assert_eq!(node.payments(), [(0, PAID)]);

    let cancel = home.start(&["wallet", "cancel", "--json", &id_of(&bumped)]);
    node.wait_for_submission(3);
    node.mine(0);
    let cancelled = ran(cancel.output_in_time()).json();
    assert_eq!((&cancelled["value"], &cancelled["from"]), (&"0".into(), &cancelled["to"]));
    assert_eq!(node.payments(), [(0, 0)]);
    let late = home.run(&["wallet", "bump", "--json", &id_of(&first)]).error(3);
    assert_eq!(late["code"], "not_owed");

    // The node reports that the first payment was replaced. If it has lost that record, the wallet's own records show
    // it.
    for _ in 0..2 {
        let replaced = home.run(&["chain", "tx", "--json", &id_of(&first)]).error(1);
        assert_eq!(
            (&replaced["code"], &replaced["details"]["replaced_by"]),
            (&"replaced".into(), &cancelled["id"])
        );
        node.forget_replacements();
    }
    std::fs::remove_dir_all(home.folder().join("wallet")).unwrap();
    assert_eq!(home.run(&["chain", "tx", "--json", &id_of(&first)]).error_code(1), "not_found");
}

#[test]
fn a_transaction_signed_offline_is_submitted_once_and_only_to_its_own_network() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    std::fs::write(home.folder().join("genesis.json"), node.genesis().to_json()).unwrap();
    let sign = [
        "wallet",
        "sign",
        "--from",
        "dev2",
        "--to",
        "dev1",
        "1",
        "--nonce",
        "0",
        "--max-fee",
        "3gwei",
        "--tip",
        "1gwei",
        "--genesis",
        "genesis.json",
    ];
    let raw = home.run(&sign);
    assert!(raw.stdout.starts_with("0x") && raw.stdout.lines().count() == 1, "{raw:?}");
    let to_file = home.run(&with_arguments(&sign, &["--out", "payment.tx", "--json"])).json();
    assert_eq!(to_file["raw"], raw.stdout.trim());
    assert_eq!(
        home.run(&with_arguments(&sign, &["--out", "payment.tx", "--json"])).error_code(1),
        "file",
        "never overwritten"
    );
    assert_eq!(node.submission_count(), 0, "nothing left this home");

    let submitted = home.run(&["wallet", "submit", "--json", "payment.tx"]).json();
    assert_eq!((id_of(&submitted), &submitted["status"]), (id_of(&to_file), &"included".into()));
    let again = home.run_with_input(&["wallet", "submit", "--json", "-"], &raw.stdout).json();
    assert_eq!(id_of(&again), id_of(&to_file));
    assert_eq!(node.payments(), [(0, SYN)]);

    let foreign = FakeNode::of(genesis(true, 2));
    let elsewhere = Home::connected_to(&foreign);
    let refused = elsewhere.run(&["wallet", "submit", "--json", raw.stdout.trim()]);
    assert_eq!(refused.error_code(3), "bad_signature");
    assert_eq!(foreign.submission_count(), 0);
}

#[test]
fn another_network_is_refused_until_it_is_accepted_by_name() {
    let first = FakeNode::start();
    let second = FakeNode::of(genesis(true, 2));
    let home = Home::connected_to(&first);
    home.run(&["wallet", "balance", "--json", "dev0"]).json();
    let there = ["--rpc", &second.url()];
    let refused = home.run(&with_arguments(&SEND, &there)).error(6);
    assert_eq!(refused["code"], "wrong_network");
    assert_eq!(second.submission_count(), 0);
    let hash = second.genesis().hash().to_string();
    let wrong = "0x1111111111111111111111111111111111111111111111111111111111111111";
    assert_eq!(
        home.run(&with_arguments(&["wallet", "network", "--json", "--accept", wrong], &there)).error_code(6),
        "wrong_network"
    );
    let accept =
        |more: &[&str]| home.run(&[&["wallet", "network", "--json", "--accept"], more, &there].concat());
    assert_eq!(accept(&[&wrong[2..10], "--yes"]).error_code(6), "wrong_network");
    assert_eq!(accept(&[&hash[2..10]]).error_code(2), "confirmation_needed");
    assert_eq!(accept(&[&hash[2..10], "--yes"]).json(), accept(&[&hash]).json());
    home.run(&with_arguments(&SEND, &there)).json();
}

#[test]
fn dev_accounts_are_rejected_outside_test_networks() {
    let node = FakeNode::of(genesis(false, 1));
    let home = Home::connected_to(&node);
    assert_eq!(home.run(&SEND).error_code(2), "dev_account");
    home.run(&["wallet", "new", "--json", "alice"]).json();
    let to_dev = ["wallet", "send", "--json", "--from", "alice", "--to", "dev0", "1"];
    assert_eq!(home.run(&to_dev).error_code(2), "dev_account");
}

#[test]
fn insufficient_funds_are_reported_before_anything_is_signed() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let alice = home.run(&["wallet", "new", "--json", "alice"]).json();
    let address = synod_types::address::parse_address(alice["address"].as_str().unwrap()).unwrap();
    node.set_balance(address, SYN);
    // There is no password, and none is asked for.
    let mut send = home.command(&["wallet", "send", "--json", "--from", "alice", "--to", "dev1", "1"]);
    let error = ran(send.env_remove("SYNOD_PASSWORD_FILE").output_in_time()).error(3);
    assert_eq!(error["code"], "insufficient_funds");
    assert!(error["hint"].as_str().unwrap().contains("--from dev0 --to alice"));
    assert_eq!(home.unresolved().len(), 0);
    home.run(&["wallet", "send", "--json", "--from", "alice", "--to", "dev1", "0.9"]).json();
}

#[test]
fn dev0_is_not_told_to_fund_itself() {
    let node = FakeNode::start();
    let overdraft = ["wallet", "send", "--json", "--from", "dev0", "--to", "dev2", "1500000"];
    let error = Home::connected_to(&node).run(&overdraft).error(3);
    assert!(error["hint"].as_str().unwrap().contains("--from dev1 --to dev0"), "{error}");
}

#[test]
fn a_payment_that_the_node_cannot_simulate_needs_force_and_a_gas_limit() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    // A payment to a precompile runs code, so the command tries it out first.
    let built_in = "0x0000000000000000000000000000000000000004";
    let pay = ["wallet", "send", "--json", "--from", "dev0", "--to", built_in, "1"];
    for more in [&[][..], &["--force"], &["--gas-limit", "50000"]] {
        let refused = home.run(&with_arguments(&pay, more)).error(1);
        assert_eq!(refused["code"], "limit_exceeded", "{more:?}");
        assert!(refused["hint"].as_str().unwrap().contains("--force with --gas-limit"), "{refused}");
    }
    assert_eq!(node.payments(), []);
    home.run(&with_arguments(&pay, &["--force", "--gas-limit", "50000"])).json();
    assert_eq!(node.payments(), [(0, SYN)]);
}

#[test]
fn on_a_real_network_address_and_fee_are_shown_before_the_confirmation_prompt() {
    let node = FakeNode::of(genesis(false, 1));
    let home = Home::connected_to(&node);
    home.run(&["wallet", "new", "--json", "alice"]).json();
    let to = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
    let send = ["wallet", "send", "--from", "alice", "--to", to, "12.5"];
    // Without a terminal the command cannot ask. The refusal appears in place of the question.
    let refused = home.run(&send);
    let place = |text: &str| refused.stderr.find(text).unwrap_or_else(|| panic!("{text}: {refused:?}"));
    assert_eq!(refused.code, 2);
    assert!(
        place(to) < place("this needs your confirmation")
            && place("  fee      at most") < place("this needs your confirmation")
    );
    assert_eq!(node.payments(), []);
    let paid = home.run(&with_arguments(&send, &["--yes"]));
    assert_eq!((paid.code, paid.stderr.matches("  nonce    0 on ").count()), (0, 1), "{paid:?}");
    assert_eq!(node.payments(), [(0, PAID)]);
}

#[test]
fn an_equal_transaction_from_elsewhere_stops_the_payment_until_the_user_decides() {
    for (decision, equal_payments) in [("--paid", 1), ("--not-paid", 2)] {
        let node = FakeNode::start();
        node.set_instant_mining(false);
        let home = Home::connected_to(&node);
        home.run_with_unwritable_stdout(&with_arguments(&SEND, &["--wait", "submitted"])).error(1);
        let other = sign_elsewhere(&node, "12.5");
        node.mine(100);
        node.set_instant_mining(true);
        let stopped = home.run(&SEND).error(5);
        assert_eq!(stopped["details"]["other"], other["id"]);
        assert_eq!(home.unresolved()[0]["state"], "ambiguous");
        home.run(&["wallet", "send", "--json", "--from", "dev0", "--to", "dev1", "3"]).json();

        let advised =
            stopped["hint"].as_str().unwrap().split('`').find(|part| part.ends_with(decision)).unwrap();
        assert_eq!(home.run(&advised.split(' ').skip(1).collect::<Vec<_>>()).code, 0);
        assert_eq!(home.run(&SEND).json()["id"] == other["id"], decision == "--paid");
        assert_eq!(node.payments().iter().filter(|(_, value)| *value == PAID).count(), equal_payments);
        assert!(home.unresolved().is_empty());
    }
}

#[test]
fn a_reference_always_shows_the_same_payment_even_after_pruning() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let first = home.run(&with_arguments(&SEND, &["--reference", "rent-03"])).json();
    home.run(&with_arguments(&SEND, &["--reference", "rent-04"])).json();
    assert_eq!(node.payments(), [(0, PAID), (1, PAID)]);
    node.mine(100);
    node.prune();
    let repeated = home.run(&with_arguments(&SEND, &["--reference", "RENT-03"])).json();
    for field in ["id", "height", "fee"] {
        assert_eq!(repeated[field], first[field]);
    }
    assert_eq!(
        home.run(&with_arguments(&SEND[..7], &["3", "--reference", "rent-03"])).error_code(2),
        "reference_taken"
    );
    assert_eq!(node.submission_count(), 2);
}

#[test]
fn two_homes_never_sign_the_same_bytes() {
    for flags in [&[][..], &["--valid-until", "99", "--max-fee", "3gwei"]] {
        let [one, other] = [(); 2].map(|()| {
            id_of(&Home::connected_to(&FakeNode::start()).run(&with_arguments(&SEND, flags)).json())
        });
        assert_ne!(one, other);
    }
}

#[test]
fn a_payment_succeeds_if_one_node_accepts_it_while_another_rejects_it_or_hangs() {
    for fault in [SubmitFault::Refuse("fee_too_low"), SubmitFault::Hold] {
        let first = FakeNode::start();
        let second = FakeNode::start();
        let foreign = FakeNode::of(genesis(true, 2));
        first.set_submit_faults(&[fault; 100]);
        let nodes = [first.url(), foreign.url(), second.url()].join(",");
        assert_eq!(
            Home::connected_to(&first).run(&with_arguments(&SEND, &["--rpc", &nodes])).json()["status"],
            "included"
        );
        assert_eq!(second.payments(), [(0, PAID)]);
        assert_eq!(foreign.submission_count(), 0);
        first.release();
    }
}

#[test]
fn a_settled_payment_that_a_reorganisation_drops_is_reported_and_can_be_cancelled() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let line = with_arguments(&SEND, &["--reference", "rent"]);
    let id = id_of(&home.run(&line).json());
    node.mine(100);
    assert_eq!(home.run(&line).json()["status"], "settled");
    node.reorganise_everything();
    let stderr = home.run(&["wallet", "balance", "dev0"]).stderr;
    assert!(stderr.contains("a reorganisation has dropped") && stderr.contains(&id), "{stderr}");

    node.set_submit_faults(&[SubmitFault::Refuse("insufficient_funds")]);
    let blocked = home.run(&with_arguments(&SEND[..7], &["3"])).error(3);
    assert!(blocked["hint"].as_str().unwrap().contains(&format!("`synod wallet cancel {id}`")), "{blocked}");
    home.run(&["wallet", "cancel", "--json", &id]).json();
    home.run(&with_arguments(&SEND[..7], &["3"])).json();
    assert_eq!(node.payments(), [(0, 0), (1, 3 * SYN)]);
}

#[test]
fn a_pruned_payment_that_the_user_calls_paid_is_not_repeated() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run_with_unwritable_stdout(&SEND).error(1);
    node.prune();
    let id = id_of(&home.run(&SEND).error(5)["details"]);
    home.run(&["wallet", "resolve", "--json", &id, "--paid"]).json();
    assert_eq!(home.run(&SEND).json()["status"], "unknown");
    assert_eq!(node.submission_count(), 1);
    assert_eq!(home.run(&SEND).json()["nonce"], 1);
}

#[test]
fn a_failed_cancellation_does_not_make_another_homes_transaction_a_receipt() {
    let node = FakeNode::start();
    node.set_instant_mining(false);
    let home = Home::connected_to(&node);
    let other = id_of(&sign_elsewhere(&node, "12.5"));
    node.set_submit_faults(&[SubmitFault::Refuse("pool_full")]);
    home.run(&["wallet", "cancel", "--json", &other]).error(3);
    node.mine(100);
    assert_eq!(home.run(&with_arguments(&SEND, &["--wait", "submitted"])).json()["nonce"], 1);
}

#[test]
fn the_blocks_of_an_isolated_node_neither_settle_a_payment_nor_extend_its_timeout() {
    let node = FakeNode::of(genesis(false, 1));
    node.isolate();
    let home = Home::connected_to(&node);
    home.run(&["wallet", "new", "--json", "alice"]).json();
    let send = ["wallet", "send", "--json", "--from", "alice", "--to", "alice", "1"];
    let mut child = home.start(&with_arguments(&send, &["--wait", "final", "--timeout", "1"]));
    until("the command to time out although blocks arrive", || {
        node.mine(100);
        child.try_wait().unwrap().is_some()
    });
    let stopped = ran(child.output_in_time()).error(5);
    assert_eq!(stopped["details"]["reason"], "isolated", "{stopped}");
    let paid = home.run(&send).json();
    assert!(paid["status"] == "included" && paid["warnings"].to_string().contains("no peer"), "{paid}");
}

#[test]
fn the_next_wallet_command_reports_lost_blocks_and_rewards_once() {
    use synod_api::types::{LostReward, ReorganisationView};
    use synod_types::{Address, BlockHash, Height, U256, UnixMillis};

    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    for blocks in [3, 4] {
        node.report_reorganisation(ReorganisationView {
            time: UnixMillis(blocks),
            fork_height: Height(7),
            first_block: BlockHash::default(),
            last_block: BlockHash::default(),
            blocks,
            settled_blocks: 0,
            own_blocks: 2,
            transactions: 0,
            rewards: vec![LostReward { account: Address::ZERO, value: U256::from(10_u64.pow(19)) }],
        });
        let first = home.run(&["wallet", "balance", "dev0"]).stderr;
        assert!(
            first.contains(&format!("dropped {blocks} blocks")) && first.contains("lost 10 SYN"),
            "{first}"
        );
        assert_eq!(first.matches("reorganisation").count(), 1, "{first}");
        let second = home.run(&["wallet", "balance", "dev0"]);
        assert!(second.code == 0 && !second.stderr.contains("reorganisation"), "{}", second.stderr);
    }
}

#[test]
fn a_reconnected_node_settles_nothing_before_it_has_caught_up() {
    let node = FakeNode::of(genesis(false, 1));
    node.begin_reconnecting();
    let home = Home::connected_to(&node);
    home.run(&["wallet", "new", "--json", "alice"]).json();
    let send = ["wallet", "send", "--json", "--from", "alice", "--to", "alice", "1", "--reference", "rent"];
    let paid = home.run(&send).json();
    node.mine(100);
    let stopped = home.run(&with_arguments(&send, &["--wait", "final", "--timeout", "1"])).error(5);
    assert_eq!(stopped["details"]["reason"], "isolated");
    let shown = home.run(&["chain", "tx", "--json", paid["id"].as_str().unwrap()]).json();
    assert!(shown["warnings"].to_string().contains("no peer"), "{shown}");
    let printed = home.run(&["chain", "tx", paid["id"].as_str().unwrap()]).stderr;
    assert_eq!(printed.matches("no peer").count(), 1, "{printed}");
}

#[test]
fn a_settled_payment_that_a_reorganisation_dropped_can_be_cancelled() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let send = with_arguments(&SEND, &["--reference", "rent"]);
    home.run(&send).json();
    node.mine(100);
    let paid = home.run(&with_arguments(&send, &["--wait", "final"])).json();
    node.reorganise_everything();
    home.run(&["wallet", "cancel", "--json", paid["id"].as_str().unwrap()]).json();
    assert_eq!(node.payments(), [(0, 0)]);
}
