//! Tests payment lists, tokens and account statements on networks of real nodes.

use std::process::{Command, Stdio};
use std::time::Instant;

use serde_json::{Value, json};
use synod_api::client::{self, Url, http};
use synod_types::amount::{SYN, format_syn, parse_amount};
use synod_types::{Address, U256};

use crate::support::deadline::request_timeout;
use crate::support::net::Net;
use crate::support::node::FakeNode;
use crate::support::{Home, ran};

const SELLER: &str = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
const TOKEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../vm/contracts/out/Token.json");

pub(crate) fn successful_output(net: &Net, line: &[&str]) -> String {
    let ran = ran(net.synod(line));
    assert_eq!(ran.code, 0, "{line:?}: {ran:?}");
    ran.stdout + &ran.stderr
}

pub(crate) fn write(net: &Net, name: &str, text: &str) -> String {
    let path = net.0.path().join(name);
    std::fs::write(&path, text).unwrap();
    path.display().to_string()
}

/// The rows of a statement, by the titles of their columns.
pub(crate) fn statement(net: &Net, line: &[&str]) -> Vec<std::collections::BTreeMap<String, String>> {
    let ran = ran(net.synod(&[&["wallet", "history", "--csv"], line].concat()));
    assert_eq!(ran.code, 0, "{ran:?}");
    csv::Reader::from_reader(ran.stdout.as_bytes()).deserialize().map(Result::unwrap).collect()
}

/// Adds up the coins of an account's statement, checks each row's balance, and returns the last.
fn verify_statement_balances(net: &Net, account: &str) -> U256 {
    let mut balance = U256::ZERO;
    for row in statement(net, &[account]).iter().filter(|row| row["asset"] == "SYN") {
        let wei = |column: &str| parse_amount(row[column].trim_start_matches('-')).unwrap();
        balance =
            if row["amount"].starts_with('-') { balance - wei("amount") } else { balance + wei("amount") };
        balance -= wei("fee");
        assert_eq!(row["balance"], format_syn(balance), "{row:?}");
    }
    balance
}

fn balance_json(net: &Net, account: &str) -> Value {
    net.json(&["wallet", "balance", account])["accounts"][0].clone()
}

#[test]
fn tokens_are_paid_in_their_own_unit_and_statements_add_up() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3"]);
    let deploy = |symbol, name| {
        net.json(&[
            "contract", "deploy", TOKEN, "--args", "Coin", symbol, "1000", "--from", "dev0", "--name", name,
        ])
    };
    deploy("GLD", "gold");
    deploy("SYN", "fake");
    let stranger = deploy("=1+1", "stranger")["contract"].clone();
    net.json(&["wallet", "contact", "add", "seller", SELLER]);
    let send = |token, amount| {
        successful_output(
            &net,
            &["wallet", "send", "--from", "dev0", "--to", "seller", "--token", token, amount],
        )
    };
    let sent = send("gold", "12.5");
    assert!(sent.contains("✓ 12.5 GLD (gold) to seller") && sent.contains(SELLER), "{sent}");
    assert!(send("fake", "all").contains("✓ 1000 of token fake to seller"));
    successful_output(
        &net,
        &["wallet", "send", "--from", "dev0", "--to", "seller", "--token", "stranger", "1", "stranger"],
    );
    let by_symbol =
        ran(net.synod(&["wallet", "send", "--from", "dev0", "--to", "dev1", "--token", "GLD", "1"]));
    assert!(by_symbol.code == 1 && by_symbol.stderr.contains("--token gold"), "{by_symbol:?}");
    let raw =
        successful_output(&net, &["contract", "send", "gold", "transfer", "seller", "12", "--from", "dev0"]);
    assert!(raw.contains("this is 12e-18 GLD"), "{raw}");

    let refused = write(&net, "refused.csv", "to;amount\nseller;1\ngold;1\n");
    let refused =
        ran(net.synod(&["wallet", "pay", &refused, "--from", "dev0", "--token", "gold", "--run", "bonus"]));
    assert!(refused.code == 3 && refused.stderr.contains("row 3: this would fail"), "{refused:?}");
    let list = write(&net, "bonus.csv", "to;amount;note\nSeller;2,5 GLD;=bonus\ndev1;1;\n");
    assert_eq!(
        net.json(&["wallet", "pay", &list, "--from", "dev0", "--token", "gold", "--run", "bonus"])["paid"],
        2
    );
    // A contract that pays its balance to the seller, as an escrow does.
    let payer = format!("0x601d8060095f395ff35f5f5f5f4773{}5af100", &SELLER[2..]);
    net.json(&["contract", "deploy", &payer, "--value", "50", "--name", "payer", "--from", "dev0"]);
    net.json(&["contract", "send", "payer", "0x00000000", "--from", "dev0"]);

    let book = std::fs::read_dir(net.0.path().join("contracts")).unwrap().next().unwrap().unwrap().path();
    std::fs::remove_file(book.join("stranger.json")).unwrap();
    let seller = balance_json(&net, "seller");
    assert_eq!(seller["tokens"][1]["amount"], (15 * SYN + 12).to_string());
    assert_eq!(seller["other_tokens"], json!([stranger]));
    let history = successful_output(&net, &["wallet", "history", "seller"]);
    assert!(
        history.contains("+50 SYN  from payer") && history.contains("+2.5 GLD (gold)  from dev0"),
        "{history}"
    );
    // If dev0's member leads, each block adds a line of tips.
    let history = successful_output(&net, &["wallet", "history", "dev0", "--limit", "100"]);
    assert!(history.contains("to gold, a new contract  fee 0.00"), "{history}");

    for account in ["seller", "dev0"] {
        assert_eq!(
            balance_json(&net, account)["spendable"],
            verify_statement_balances(&net, account).to_string()
        );
    }
    let rows = statement(&net, &["dev0"]);
    let bonus = rows.iter().find(|row| row["kind"] == "token" && row["amount"] == "-2.5").unwrap();
    let cells = ["name", "asset", "balance", "note"].map(|column| bonus[column].as_str());
    assert_eq!(cells, ["seller", "gold (GLD)", "984.999999999999999988", "'=bonus"]);
    let last = rows.last().unwrap();
    let period = statement(&net, &["dev0", "--since", &last["time"], "--until", &last["time"]]);
    assert_eq!(period.iter().rfind(|row| row["kind"] != "closing"), Some(last));
    for (flag, date, balance) in [("--until", "2001-01", "0"), ("--since", "2999-01", "50")] {
        let quiet = statement(&net, &["seller", flag, date]);
        let coins = quiet.iter().filter(|row| row["asset"] == "SYN");
        let cells =
            Vec::from_iter(coins.map(|row| ["kind", "amount", "balance"].map(|column| row[column].as_str())));
        assert_eq!(cells, [["opening", "0", balance], ["closing", "0", balance]]);
    }

    let emptied = net.json(&["wallet", "send", "--from", "dev3", "--to", "seller", "all"]);
    assert_eq!((&emptied["left"], &balance_json(&net, "dev3")["spendable"]), (&json!("0"), &json!("0")));
    let roomy = successful_output(
        &net,
        &["wallet", "send", "--from", "dev4", "--to", "seller", "all", "--gas-limit", "22000"],
    );
    assert!(roomy.contains("0.000003 SYN of the fee were not used"), "{roomy}");
}

#[test]
fn a_history_that_does_not_add_up_to_the_balance_gives_no_statement() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let send = ["wallet", "send", "--from", "dev0", "--to", "dev1", "all", "--json"];
    home.run_with_unwritable_stdout(&send).error(1);
    node.set_balance(synod_types::test_accounts::dev_accounts()[0].1, 5);
    assert_eq!(home.run(&send).json()["resumed"], true);

    let history = home.run(&["wallet", "history", "dev0"]);
    assert!(history.stdout.contains("SYN  to dev1"), "{history:?}");
    let statement = home.run(&["wallet", "history", "dev0", "--csv"]);
    assert!(statement.code == 6 && statement.stdout.is_empty(), "{statement:?}");
}

/// The recipient of a row, whose amount is as many gwei as its number.
fn recipient(row: u64) -> Address {
    Address::left_padding_from(&(row + (1 << 32)).to_be_bytes())
}

/// Starts the same command `kills` times, and kills it at a moment that a seed chooses. Every tenth time, the node
/// that it talks to is killed with it.
fn pay_with_kills(rows: u64, kills: u64) {
    let (net, _) = Net::up(&[]);
    let text: String = (1..=rows).map(|row| format!("{},{row} gwei\n", recipient(row))).collect();
    let list = write(&net, "list.csv", &text);
    let rpc = net.rpc(1);
    let pay = ["wallet", "pay", &list, "--from", "dev0", "--run", "march", "--rpc", &rpc];
    let begun = Instant::now();
    successful_output(&net, &[&pay[..], &["--dry-run"]].concat());
    let mut longest = begun.elapsed();
    let mut seed = 40_u64;
    let nonce = || balance_json(&net, "dev0")["pending_nonce"].as_u64().unwrap();
    for kill in 1..=kills {
        let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
        command.args(pay).env("SYNOD_HOME", net.0.path()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut child = command.spawn().unwrap();
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        std::thread::sleep(longest.mul_f64(0.5 + (seed >> 54) as f64 / 2048.0));
        if kill % 10 == 0 {
            net.json(&["testnet", "stop", "1", "--kill"]);
        }
        child.kill().unwrap();
        child.wait().unwrap();
        if kill % 10 == 0 {
            net.json(&["testnet", "start", "1"]);
        }
        // The moments adapt, so that the kills are spread over the list on any machine.
        longest = longest.mul_f64(if nonce() * kills < kill * rows { 1.15 } else { 0.95 });
    }
    net.json(&pay);
    assert_eq!(account_at(&rpc, synod_types::test_accounts::dev_accounts()[0].1)["nonce"], rows);
    for row in 1..=rows {
        assert_eq!(account_at(&rpc, recipient(row))["balance"], format!("{row}000000000"), "row {row}");
    }
}

fn account_at(rpc: &str, address: Address) -> Value {
    let request = client::encode_request(1, "synod_account", json!([address]));
    let body = http::post(&Url::parse(rpc).unwrap(), &request, request_timeout()).unwrap();
    client::decode_response(&body).unwrap().unwrap()
}

#[test]
fn a_payment_list_pays_each_row_once_despite_killed_commands() {
    pay_with_kills(100, 4);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_payment_list_larger_than_the_mempool_pays_each_row_once_despite_killed_commands() {
    pay_with_kills(1_100, 4);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn every_recipient_is_paid_once_after_200_kills() {
    pay_with_kills(2_000, 200);
}
