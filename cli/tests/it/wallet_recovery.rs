//! Tests the wallet after a rollback, on a network that has carried over its state, and with a damaged journal.

use serde_json::{Value, json};

use crate::support::office::Office;

fn zero_the_journal(office: &Office) {
    let entries = |directory| std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut files = entries(office.home.folder().join("wallet/payments")).flat_map(entries);
    let journal = files.find(|path| path.extension().unwrap() == "journal").unwrap();
    std::fs::write(&journal, vec![0; journal.metadata().unwrap().len() as usize]).unwrap();
}

#[test]
fn a_rollback_stops_the_account_until_the_journal_is_reconciled() {
    let mut office = Office::open(false);
    let kept = office.send(0) + " --reference kept";
    let lost = office.send(1) + " --reference lost";
    office.json(&kept);
    office.back_up();
    office.json(&lost);
    office.roll_back();
    office.stops(&format!("{lost} --timeout 1"), "chain_behind");
    office.settle();
    office.settle();
    office.stops(&office.pay("march", &[2]), "rolled_back");

    let reconciled = office.follow(&office.stops(&lost, "rolled_back"), "reconcile");
    let [payment] = &reconciled["payments"].as_array().unwrap()[..] else { panic!("{reconciled}") };
    assert_eq!([&payment["reference"], &payment["state"]], ["lost", "lost"]);
    assert_eq!(office.json(&lost)["nonce"], 1);
    assert_eq!(office.json(&kept)["resumed"], true);
    assert_eq!(office.received(), [1, 1, 0]);
}

#[test]
fn names_stop_on_a_new_network_until_it_is_linked_or_separated() {
    for decision in ["--link", "--separate"] {
        let mut office = Office::open(true);
        let confirmed = office.pay("march", &[0]);
        let unconfirmed = office.send(1) + " --reference unconfirmed";
        let left_behind = office.send(2) + " --reference left-behind";
        office.json(&confirmed);
        office.settle();
        office.json(&unconfirmed);
        let sender = office.json(&left_behind)["from"].take();
        office.begin_network(|genesis| {
            genesis["contracts"][sender.as_str().unwrap()] = json!({"nonce": 2, "code": "0x"});
        });
        let hash = office.json("chain status")["genesis_hash"].take();
        office.json(&format!("wallet network --accept {}", hash.as_str().unwrap()));

        office.stops("wallet pay march.csv --from dev1", "earlier_network");
        office.stops(&office.send(2), "earlier_network");
        office.stops(&unconfirmed, "earlier_network");
        office.follow(&office.stops(&confirmed, "earlier_network"), decision);
        if decision == "--link" {
            assert_eq!(
                Vec::from_iter(office.listed().iter().map(|payment| &payment["state"])),
                ["unknown", "unpaid"]
            );
            office.follow(&office.stops(&unconfirmed, "outcome_unknown"), "--paid");
        }
        for command in [confirmed, unconfirmed, left_behind] {
            office.json(&command);
        }
        assert_eq!(office.received(), if decision == "--link" { [0, 0, 1] } else { [1, 1, 1] });
        assert!(office.listed().is_empty());
    }
}

#[test]
fn after_a_salvage_an_equal_request_needs_a_decision() {
    let office = Office::open(false);
    let invoice = office.send(0) + " --reference invoice";
    let paid = office.json(&invoice);
    office.json(&office.pay("march", &[1]));
    zero_the_journal(&office);
    assert_eq!(office.follow(&office.stops(&invoice, "journal_damaged"), "salvage")["fetched"], 2);

    office.follow(&office.stops(&invoice, "outcome_ambiguous"), "--paid");
    assert_eq!(office.json(&invoice)["id"], paid["id"]);
    let april = office.pay("april", &[0, 1, 2]);
    office.follow(&office.stops(&april, "outcome_ambiguous"), "--not-paid");
    office.json(&april);
    assert_eq!(office.received(), [2, 2, 1]);
    office.json("wallet salvage --from dev1 --finish");
    office.json(&office.pay("may", &[1]));
}

#[test]
fn unknown_names_stop_if_no_node_shows_the_lost_payments() {
    let office = Office::open(false);
    office.json(&(office.send(0) + " --reference first"));
    zero_the_journal(&office);
    office.proxy.answers(|call| match call.method {
        "synod_history" => call.with("/items", Value::Array(Vec::new())),
        _ => call.truth(),
    });
    office.stops("wallet salvage --from dev1", "journal_incomplete");
    let second = office.send(1) + " --reference second";
    office.stops(&second, "journal_incomplete");
    office.stops(&office.pay("march", &[2]), "journal_incomplete");
    office.json("wallet salvage --from dev1 --accept-risk");
    office.json("wallet salvage --from dev1 --finish");
    office.json(&second);
    assert_eq!(office.received(), [1, 1, 0]);
}

#[test]
fn after_a_salvage_every_equal_transaction_is_offered_and_months_are_not_mixed() {
    let office = Office::open(false);
    let march = office.json(&office.pay("march", &[0, 1]));
    let april = office.json(&office.pay("april", &[0]));
    zero_the_journal(&office);
    office.json("wallet salvage --from dev1");

    office.stops(&office.pay("april", &[0, 1]), "outcome_ambiguous");
    office.stops("wallet resolve --run april --paid", "mixed_rows");
    office.stops(&office.send(1).replace("1wei", "all"), "outcome_ambiguous");
    let invoice = office.send(0) + " --reference invoice";
    for run in [april, march] {
        let stopped = office.stops(&invoice, "outcome_ambiguous");
        assert_eq!(stopped["details"]["other"], run["rows"][0]["id"]);
        office.follow(&stopped, "--not-paid");
    }
    office.json(&invoice);
    assert_eq!(office.received(), [3, 1, 0]);
}
