//! Tests that the wallet reports accurately on non-standard tokens, dangerous recipients and contracts that
//! make payments, on a real network.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::{Value, json};
use synod_types::Address;
use synod_vm::bench::assembler::assemble;

use crate::support::falsifying_proxy::FalsifyingProxy;
use crate::support::net::Net;
use crate::support::token::{IGNORES, KEEPS_A_FEE, RETURNS_FALSE, SILENT, SILENT_WITH_FEE, balance, deploy};
use crate::support::{Ran, ran};
use crate::wallet::bookkeeping::{statement, successful_output, write};

const ANN: Address = Address::repeat_byte(0x11);

#[test]
fn payments_in_non_standard_tokens_report_their_real_outcome_and_are_not_repeated() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3", "--no-sync"]);
    no_transaction_that_succeeded_is_repeated(&net);
    a_failure_recorded_by_an_earlier_release_is_reevaluated(&net);
    assert_dangerous_recipients_get_warnings(&net);
    a_statement_names_the_real_payer(&net);

    net.json(&["validator", "allow", "account", "dev0"]);
    net.json(&["validator", "set", "senders=listed"]);
    assert_eq!(pay(&net, "SYN", &["--dry-run"]).error_code(3), "not_permitted");
    net.json(&["testnet", "stop", "1"]);
    net.json(&["testnet", "stop", "2"]);
    for line in [&["wallet", "balance", "dev5"][..], &["wallet", "history", "dev5", "--csv"]] {
        net.until("a node that is cut off gets a warning", || {
            successful_output(&net, line).contains("may be behind")
        });
    }
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_list_stops_after_an_unclear_outcome() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3", "--no-sync"]);
    let token = deploy(&net, "murky", SILENT_WITH_FEE);
    let list = write(&net, "list.csv", &format!("{ANN},10\n").repeat(1_100));
    let ended =
        ran(net.synod(&["wallet", "pay", &list, "--from", "dev5", "--token", "murky", "--run", "may"]));
    assert!(ended.code == 5 && ended.stderr.contains("1100 stayed unsent"), "{ended:?}");
    // At most a thousand rows are on their way at once.
    assert!(balance(&net, Some(token), ANN, None) <= 9_000);
}

#[test]
fn a_balance_and_a_history_page_do_not_read_all_earlier_payments() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    let token = deploy(&net, "taxed", KEEPS_A_FEE);
    let rows: String = (0..200).map(|row| format!("{ANN},{},invoice {row}.\n", 10 + row)).collect();
    let list = write(&net, "list.csv", &format!("to,amount,note\n{rows}"));
    net.json(&["wallet", "pay", &list, "--from", "dev5", "--token", "taxed", "--run", "may"]);
    assert_history_reads_only_the_notes_that_it_shows(&net);
    net.json(&["contract", "remove", "taxed"]);
    assert_balance_finds_a_token_from_one_transfer(&net, token);
}

fn assert_history_reads_only_the_notes_that_it_shows(net: &Net) {
    let entries = |folder| std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut files = entries(net.0.path().join("wallet/payments")).flat_map(entries);
    let journal =
        files.find(|path| path.extension().is_some_and(|extension| extension == "journal")).unwrap();
    let intact = std::fs::read_to_string(&journal).unwrap();
    // A command fails on the first payment's records if it reads them.
    std::fs::write(&journal, intact.replace("invoice 0.", "invoice 0!")).unwrap();
    let page = successful_output(net, &["wallet", "history", "dev5"]);
    assert!(page.contains("invoice 199.") && !page.contains("the notes are missing"), "{page}");
    let empty_period = successful_output(net, &["wallet", "history", "dev5", "--csv", "--since", "2999-01"]);
    assert!(!empty_period.contains("the notes are missing"), "{empty_period}");
    assert!(
        successful_output(net, &["wallet", "history", "dev5", "--csv"]).contains("the notes are missing")
    );
    std::fs::write(&journal, intact).unwrap();
}

fn assert_balance_finds_a_token_from_one_transfer(net: &Net, token: Address) {
    let proxy = FalsifyingProxy::in_front_of(net.rpc(0));
    let items = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&items);
    proxy.respond_with(move |call| {
        let response = call.forward()?;
        counted.fetch_add(response["items"].as_array().map_or(0, Vec::len), Ordering::Relaxed);
        Ok(response)
    });
    let balances = net.json(&["wallet", "balance", "dev5", "--rpc", &proxy.url]);
    assert_eq!(balances["accounts"][0]["other_tokens"], json!([token.to_string()]));
    assert_eq!(items.load(Ordering::Relaxed), 1);
}

fn pay(net: &Net, asset: &str, more: &[&str]) -> Ran {
    let list = write(net, "list.csv", &format!("to,amount,token\n{ANN},10,{asset}\n"));
    ran(net.synod(&[&["wallet", "pay", &list, "--from", "dev5", "--run", asset, "--json"], more].concat()))
}

fn no_transaction_that_succeeded_is_repeated(net: &Net) {
    for (name, behaviour, code, result, arrived) in [
        ("liar", RETURNS_FALSE, 0, "paid", Some("10")),
        ("taxed", KEEPS_A_FEE, 0, "paid", Some("9")),
        ("silent", SILENT, 0, "paid", Some("10")),
        ("deaf", IGNORES, 3, "failed", None),
        ("murky", SILENT_WITH_FEE, 5, "unclear", None),
    ] {
        deploy(net, name, behaviour);
        assert_eq!(pay(net, name, &["--dry-run"]).code == 3, name == "deaf");
        let [first, second] = [(); 2].map(|()| {
            let ended = pay(net, name, &["--force"]);
            let row = serde_json::from_str::<Value>(&ended.stdout).unwrap()["rows"][0].take();
            assert_eq!(
                (ended.code, row["result"].as_str(), row["arrived"].as_str()),
                (code, Some(result), arrived)
            );
            row["id"].clone()
        });
        assert_eq!(first, second, "{name}");
        let sent = ran(net.synod(&[
            "wallet", "send", "--from", "dev5", "--to", "dev6", "--token", name, "10", "--force", "--json",
        ]));
        assert_eq!(
            (sent.code, serde_json::from_str::<Value>(&sent.stdout).unwrap()["arrived"].as_str()),
            (code, arrived)
        );
    }
}

fn a_failure_recorded_by_an_earlier_release_is_reevaluated(net: &Net) {
    let paid = pay(net, "liar", &[]).json();
    let row = &paid["rows"][0];
    let transaction = net.json(&["chain", "tx", row["id"].as_str().unwrap()])["transaction"].take();
    let transfer = json!({"token": row["token"], "to": row["to"], "amount": row["amount"]});
    let nonce = &transaction["nonce"];
    let signed = json!({"signed": [{"nonce": nonce, "id": row["id"], "transfer": transfer, "gas": 1, "max_fee": "1", "max_tip": "1"}]});
    let taken = json!({"taken": [{"nonce": nonce, "id": row["id"], "height": 1, "fee": "1", "succeeded": false, "settled": true}]});
    let wallet = net.0.path().join("wallet");
    let lists = std::fs::read_dir(wallet.join("lists")).unwrap().next().unwrap().unwrap().path();
    std::fs::remove_dir_all(wallet.join("payments")).unwrap();
    std::fs::write(
        lists.join(format!("{}.jsonl", paid["from"].as_str().unwrap())),
        format!("{signed}\n{taken}\n"),
    )
    .unwrap();
    // That release had no runs, so its row counts as a transaction without a name.
    let list = write(net, "list.csv", &format!("to,amount,token\n{ANN},10,liar\n"));
    let stopped = ran(net.synod(&["wallet", "pay", &list, "--from", "dev5", "--run", "later", "--json"]));
    assert_eq!(stopped.error_code(5), "outcome_ambiguous");
    assert_eq!(balance(net, row["token"].as_str().unwrap().parse().ok(), ANN, None), 10);
}

fn assert_dangerous_recipients_get_warnings(net: &Net) {
    let send = |from, to: &str, amount| {
        successful_output(net, &["wallet", "send", "--from", from, "--to", to, "--token", "liar", amount])
    };
    let [real, alike] = ["1", "2"].map(|middle| format!("0x1234{}5678", middle.repeat(32)));
    assert!(!send("dev5", &real, "1").contains("looks like"));
    assert!(send("dev5", &alike, "0").contains(&format!("only looks like {real}")));
    let list = write(net, "list.csv", &format!("{alike},1\nliar,1\n{},1\n{real},1\n", Address::ZERO));
    let preview =
        successful_output(net, &["wallet", "pay", &list, "--from", "dev5", "--token", "liar", "--dry-run"]);
    for warning in ["only looks like", "the token's own contract", "the zero address"] {
        assert_eq!(preview.matches(warning).count(), 1, "{preview}");
    }
    let is_marked =
        || successful_output(net, &["wallet", "history", "dev5", "--limit", "1"]).contains("a third party");
    assert!(!is_marked());
    send("dev6", "dev5", "0");
    assert!(is_marked());
}

/// Money passes through a relay, and a second payment is reverted.
fn a_statement_names_the_real_payer(net: &Net) {
    let deploy = |name, source: String| {
        let code = assemble(&source);
        let bytes = format!("0x60{:02x}8060095f395ff3{}", code.len(), &code.to_string()[2..]);
        let made =
            net.json(&["contract", "deploy", &bytes, "--name", name, "--value", "1", "--from", "dev5"]);
        made["contract"].as_str().unwrap().to_owned()
    };
    let pass_on = |to: &str| format!("0 0 0 0 CALLVALUE {to} GAS CALL POP ");
    let relay = deploy("relay", pass_on(&ANN.to_string()));
    let undone = deploy("undone", pass_on(&ANN.to_string()) + "0 0 REVERT");
    deploy("shop", pass_on(&undone) + &pass_on(&relay));
    net.json(&["wallet", "send", "--from", "dev5", "--to", "shop", "3", "--gas-limit", "500000"]);
    let coins = |account: &str| {
        let rows = statement(net, &[account]).into_iter().filter(|row| row["kind"] == "contract");
        Vec::from_iter(rows.map(|row| format!("{} {}", row["amount"], row["name"])))
    };
    assert_eq!(coins(&ANN.to_string()), ["3 relay"]);
    assert_eq!(coins("relay"), ["1 dev5", "3 shop", "-3 "]);
}
