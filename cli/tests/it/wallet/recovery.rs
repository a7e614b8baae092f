//! Tests the wallet after a rollback, on a network that has carried over its state, and with a damaged journal.

use serde_json::{Value, json};

use crate::support::office::{Handling, Office};
use crate::support::{Home, ask};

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
fn known_references_and_runs_are_blocked_on_a_new_network_until_it_is_linked_or_separated() {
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
fn new_references_and_runs_are_blocked_if_a_salvage_cannot_find_the_lost_payments() {
    let office = Office::open(false);
    office.json(&(office.send(0) + " --reference first"));
    zero_the_journal(&office);
    office.handle(Handling::HidesHistory);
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
fn after_a_salvage_equal_rows_of_different_runs_are_not_resolved_together() {
    let office = Office::open(false);
    office.json(&office.pay("march", &[0, 1]));
    office.json(&office.pay("april", &[0]));
    zero_the_journal(&office);
    office.json("wallet salvage --from dev1");

    let april = office.pay("april", &[0, 1]);
    let stopped = office.stops(&april, "outcome_ambiguous");
    assert!(!stopped["hint"].to_string().contains("--run april --paid"), "{stopped}");
    // Row 3 equals only a transaction of March, but the run has paid row 2.
    assert!(stopped["message"].to_string().contains("row 2 has the newest equal transaction"), "{stopped}");
    office.stops("wallet resolve --run april --paid", "mixed_rows");
    office.stops(&office.send(1).replace("1wei", "all"), "outcome_ambiguous");
    office.follow(&stopped, "--paid");
    let stopped = office.stops(&april, "outcome_ambiguous");
    assert!(!stopped["hint"].to_string().contains("--run april --paid"), "{stopped}");
    office.follow(&stopped, "--run april --not-paid");
    office.json(&april);
    assert_eq!(office.received(), [2, 2, 0]);
}

#[test]
fn after_a_salvage_one_decision_covers_all_equal_transactions() {
    let office = Office::open(false);
    let rent = |month: &str| format!("{} --reference {month}", office.send(0));
    let [march, april, may] = ["march", "april", "may"].map(|month| office.json(&rent(month))["id"].take());
    zero_the_journal(&office);
    office.json("wallet salvage --from dev1");
    let equal_ids = |stopped: &Value| {
        Vec::from_iter(
            stopped["details"]["equal"].as_array().unwrap().iter().map(|equal| equal["id"].clone()),
        )
    };

    let june = office.stops(&rent("june"), "outcome_ambiguous");
    assert_eq!(equal_ids(&june), [may.clone(), april.clone(), march.clone()]);
    assert_eq!(june["message"].to_string().matches(" UTC").count(), 3);
    office.follow(&june, "--not-paid");
    office.json(&rent("june"));

    let stopped = office.stops(&rent("march"), "outcome_ambiguous");
    let resolve = format!("wallet resolve {} --paid", stopped["details"]["id"].as_str().unwrap());
    office.stops(&format!("{resolve} 0x{}", "1".repeat(64)), "nothing_to_resolve");
    office.json(&format!("{resolve} {}", &march.as_str().unwrap()[..12]));
    assert_eq!(office.json(&rent("march"))["id"], march);
    assert_eq!(equal_ids(&office.stops(&rent("april"), "outcome_ambiguous")), [may, april.clone()]);
    office.json(&format!("wallet resolve {} --paid", april.as_str().unwrap()));
    assert_eq!(office.json(&rent("april"))["id"], april);
    assert!(office.listed().is_empty());
    assert_eq!(office.received(), [4, 0, 0]);
}

#[test]
fn a_node_that_is_known_to_lag_reconciles_nothing() {
    let office = Office::open(false);
    office.json(&office.send(0));
    let proofs = || std::fs::read_dir(office.home.folder().join("wallet/proven")).unwrap().count();
    let before = proofs();
    office.proxy.answers(|call| match call.method {
        "synod_status" => call.with("/reason", "it is cut off".into()),
        _ => call.truth(),
    });
    office.stops("wallet reconcile", "chain_behind");
    assert!(before > 0 && proofs() == before);
}

#[test]
fn a_lost_payment_that_has_executed_after_all_stops_an_equal_send() {
    let mut office = Office::open(false);
    office.back_up();
    let paid = office.json(&office.send(0));
    let raw = office.json(&format!("chain tx {}", paid["id"].as_str().unwrap()))["transaction"]["raw"].take();
    office.roll_back();
    office.json("wallet reconcile");
    ask(&office.rpc, "synod_submit", vec![raw].into()).unwrap();
    office.settle();

    let stopped = office.stops(&office.send(0), "equal_payment");
    office.json(&(office.send(0) + " --again"));
    assert_eq!(office.follow(&stopped, "resume")["id"], paid["id"]);
    assert_eq!(office.received(), [2, 0, 0]);
}

#[test]
fn after_a_salvage_one_decision_unblocks_all_rows_of_a_new_list() {
    let office = Office::open(false);
    office.json(&office.pay("february", &[0, 1, 2]));
    zero_the_journal(&office);
    office.json("wallet salvage --from dev1");

    let march = office.pay("march", &[0, 2]);
    let preview = office.run(&format!("{march} --dry-run")).stdout;
    assert!(preview.contains("2 rows that may have been paid") && !preview.contains("to pay:"), "{preview}");
    assert!(office.listed().is_empty());
    let stopped = office.stops(&march, "outcome_ambiguous");
    assert!(stopped["message"].to_string().contains("row 3 has the newest equal transaction"), "{stopped}");
    assert!(stopped["hint"].to_string().contains("only if no old command will be repeated"), "{stopped}");
    office.follow(&stopped, "--run march --not-paid");
    office.json(&march);
    assert_eq!(office.received(), [2, 1, 2]);

    office.follow(&stopped, "--finish");
    let april = office.pay("april", &[1]) + " --dry-run";
    assert_eq!(office.json(&april)["rows"][0]["result"], "unpaid");
    office.json("wallet salvage --from dev1");
    assert_eq!(office.json(&april)["rows"][0]["result"], "ambiguous");
}

#[test]
fn a_dry_run_stops_like_the_real_run_if_the_journal_is_incomplete() {
    let office = Office::open(false);
    office.run_in(&Home::new(), &office.send(1));
    office.handle(Handling::HidesHistory);
    office.stops("wallet salvage --from dev1", "journal_incomplete");
    office.stops(&(office.pay("march", &[2]) + " --dry-run"), "journal_incomplete");
}

#[test]
fn a_transaction_that_the_wallet_has_only_bumped_or_submitted_is_salvaged() {
    for verb in ["bump", "submit"] {
        let office = Office::open(true);
        let rent = office.send(0) + " --reference rent";
        let stuck = office.run_unmined(&Home::new(), &format!("{rent} --wait submitted --json")).json();
        let id = stuck["id"].as_str().unwrap();
        let lookup = office.run_unmined(&office.home, &format!("chain tx {id} --json")).json();
        let argument = if verb == "bump" { id } else { lookup["transaction"]["raw"].as_str().unwrap() };
        let line = format!("wallet {verb} {argument} --wait submitted");
        assert_eq!(office.run_unmined(&office.home, &line).code, 0);
        office.settle();
        if verb == "bump" {
            let preview = office.json(&(office.pay("march", &[0]) + " --dry-run"));
            assert!(preview["warnings"].to_string().contains("wallet salvage"), "{preview}");
        }

        office.json("wallet salvage --from dev1");
        office.follow(&office.stops(&rent, "outcome_ambiguous"), "--paid");
        office.json(&rent);
        assert_eq!(office.received(), [1, 0, 0]);
    }
}
