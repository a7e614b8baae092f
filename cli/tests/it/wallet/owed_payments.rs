//! Tests what the wallet does when the user follows a rejection or a reorganisation with another command.

use serde_json::Value;
use synod_wallet::{Endpoint, ErrorKind, U256, Wallet};

use crate::support::deadline::until;
use crate::support::node::FakeNode;
use crate::support::office::{Handling, Office, person};
use crate::support::{Home, ask};

/// Returns an office whose run "march" has stopped at its first row. The other two wait in the mempool.
fn with_stopped_run(is_mined: bool) -> Office {
    let office = Office::open(is_mined);
    office.handle(Handling::Rejects(person(0)));
    office.stops(&office.pay("march", &[0, 1, 2]), "insufficient_funds");
    office.handle(Handling::Forwards);
    office
}

fn id(payment: &Value) -> &str {
    payment["id"].as_str().unwrap()
}

#[test]
fn a_manual_payment_counts_as_its_owed_row_and_a_new_run_needs_a_decision_on_equal_rows() {
    for (is_mined, decision, expected) in [(false, "--not-paid", [2, 2, 2]), (true, "--paid", [2, 1, 1])] {
        let office = with_stopped_run(is_mined);
        let warnings = office.json(&office.send(0))["warnings"].to_string();
        assert!(warnings.contains("counts as row 2") && warnings.contains("rows 3-4"), "{warnings}");
        office.settle();
        office.stops(&office.send(1), "equal_payment");

        let april = office.pay("april", &[0, 1, 2]);
        let stopped = office.stops(&april, "outcome_ambiguous");
        assert_eq!(office.received(), [1, 1, 1]);
        office.follow(&stopped, decision);
        office.json(&april);
        office.json(&office.pay("march", &[0, 1, 2]));
        assert_eq!(office.received(), expected);
        assert!(office.listed().is_empty());
    }
}

#[test]
fn a_stopped_run_is_cancelled_without_releasing_a_row() {
    for is_mined in [false, true] {
        let office = with_stopped_run(is_mined);
        let listed = office.listed();
        office.stops(&format!("wallet cancel {}", id(&listed[2])), "would_release");
        let stopped = office.stops(&format!("wallet cancel {}", id(&listed[1])), "would_release");
        office.follow(&stopped, "--run");
        office.settle();
        assert_eq!(office.received(), [0, 0, 0]);
        assert!(office.listed().is_empty());
    }
}

#[test]
fn displaced_rows_stay_owed_until_they_are_resumed_or_cancelled() {
    let office = Office::open(false);
    office.handle(Handling::Loses);
    office.json(&(office.pay("bonus", &[0, 1]) + " --wait submitted"));
    office.handle(Handling::Forwards);
    office.json(&(office.send(2) + " --reference first"));
    office.json(&(office.send(2) + " --reference second"));

    office.follow(&office.stops(&office.send(0), "equal_payment"), "resume");
    let [owed] = &office.listed()[..] else { panic!("one row is owed") };
    office.handle(Handling::Loses);
    assert_eq!(office.json(&format!("wallet cancel {}", id(owed)))["cancelled"][0]["row"], 3);
    assert!(office.listed().is_empty());
    assert_eq!(office.received(), [1, 0, 2]);
    let runs = office.run("wallet runs").stdout;
    assert!(runs.contains("1 paid, 1 unpaid") && !runs.contains("first"), "{runs}");
}

#[test]
fn a_dropped_payment_stops_its_repeat_even_after_it_is_mined_again() {
    let mut office = Office::open(true);
    office.back_up();
    let paid = office.json(&office.send(0));
    let raw = office.json(&format!("chain tx {}", id(&paid)))["transaction"]["raw"].take();
    office.roll_back();
    office.settle();
    assert!(office.run("wallet balance dev1").stderr.contains("has dropped"));
    ask(&office.rpc, "synod_submit", vec![raw].into()).unwrap();
    office.settle();

    let stopped = office.stops(&office.send(0), "equal_payment");
    assert_eq!(office.follow(&stopped, "resume")["id"], paid["id"]);
    office.json(&office.send(0));
    assert_eq!(office.received(), [2, 0, 0]);
}

#[test]
fn a_repeat_after_a_mined_cancellation_says_how_long_it_must_wait() {
    let office = Office::open(true);
    let send = office.send(0) + " --timeout 1";
    office.handle(Handling::Loses);
    let pending = office.stops(&send, "still_pending");
    office.handle(Handling::Forwards);
    office.json(&format!("wallet cancel {}", id(&pending["details"])));
    let hint = office.stops(&send, "outcome_unknown")["hint"].to_string();
    assert!(hint.contains("more blocks") && hint.contains("--retry-now") && hint.contains("twice"), "{hint}");
    office.json(&(office.send(0) + " --retry-now"));
    assert_eq!(office.received(), [1, 0, 0]);
}

#[test]
fn a_cancelled_deployment_can_be_repeated_under_its_name() {
    let office = Office::open(false);
    let deploy = "contract deploy 0x600160005360016000f3 --from dev1 --name one --reference release";
    office.handle(Handling::Loses);
    office.json(&format!("{deploy} --wait submitted"));
    office.handle(Handling::Forwards);
    office.json("wallet cancel --run release");
    assert_eq!(office.json(deploy)["name"], "one");
    office.stops(&format!("{deploy}-2"), "name_taken");
}

#[test]
fn a_program_learns_that_its_waiting_payment_was_cancelled() {
    let office = Office::open(false);
    let hash = office.json("chain status")["genesis_hash"].as_str().unwrap().parse().unwrap();
    let open = |url: &str| Wallet::open(office.home.folder(), &[Endpoint::new(url).unwrap()], hash).unwrap();
    let [program, operator] = [open(&office.proxy.url), open(&office.rpc)];
    let key = program.key("dev1", "").unwrap();
    office.handle(Handling::Loses);
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| program.pay_once(&key, "invoice", person(0), U256::from(1)));
        until("the payment", || !operator.payments(key.address()).unwrap().is_empty());
        operator.cancel(&key, operator.payments(key.address()).unwrap()[0].id).unwrap();
        assert_eq!(waiting.join().unwrap().unwrap_err().kind(), ErrorKind::Cancelled);
    });
    assert_eq!(office.received(), [0, 0, 0]);
}

#[test]
fn a_transaction_is_looked_up_at_every_node() {
    let [first, second] = [FakeNode::start(), FakeNode::start()];
    first.mine(5);
    let home = Home::beside(&second);
    let paid = home.run(&["wallet", "send", "--json", "--from", "dev0", "--to", "dev1", "1"]).json();
    let both = format!("{},{}", first.url(), second.url());
    assert_eq!(home.run(&["chain", "tx", "--json", id(&paid), "--rpc", &both]).json()["status"], "included");
}

#[test]
fn an_outdated_id_cancels_nothing_and_resuming_undoes_no_cancellation() {
    let office = Office::open(false);
    let invoice = office.send(0) + " --reference invoice --wait submitted";
    office.handle(Handling::Rejects(person(0)));
    let first = office.stops(&invoice, "insufficient_funds")["details"]["refused"].take();
    office.json(&office.send(1));
    office.stops(&(office.send(2) + " --reference invoice"), "reference_taken");
    office.handle(Handling::Loses);
    let second = office.json(&invoice);
    office.stops(&format!("wallet cancel {}", first.as_str().unwrap()), "not_owed");

    office.json(&format!("wallet cancel {} --wait submitted", id(&second)));
    assert_eq!(office.listed()[0]["state"], "cancelling");
    office.stops(&format!("wallet resume {}", id(&second)), "not_owed");
}

#[test]
fn a_list_without_a_name_pays_its_owed_row_although_an_older_run_has_paid_an_equal_one() {
    let office = Office::open(false);
    office.json(&office.pay("march", &[0]));
    office.handle(Handling::Rejects(person(0)));
    office.stops(&office.pay("april", &[0]), "insufficient_funds");
    office.handle(Handling::Forwards);
    office.json(&office.send(1));
    office.json("wallet pay april.csv --from dev1");
    assert_eq!(office.received(), [2, 1, 0]);
}
