//! Tests what becomes of a list's names and units, and that `init` reads a table as `wallet pay` does.

use std::assert_matches;

use crate::support::contracts::ONE_NODE;
use crate::support::net::Net;
use crate::support::wallet_fixture::person;
use crate::support::{Home, ran};
use crate::wallet::bookkeeping::write;

#[test]
fn a_statement_of_one_token_has_one_row_for_a_payment_with_the_lists_name() {
    let (net, _) = Net::up(&[&ONE_NODE[..], &["--free"]].concat());
    let token = concat!(env!("CARGO_MANIFEST_DIR"), "/../vm/contracts/out/Token.json");
    net.json(&[
        "contract", "deploy", token, "--args", "Gold", "GLD", "9", "--from", "dev5", "--name", "gold",
    ]);
    let pay = |name: &str| {
        let text = format!("Name,Wallet,Amount (base units),Note\n{name},{},7,wage\n", person(0));
        let list = write(&net, "pay.csv", &text);
        ran(net
            .synod(&["wallet", "pay", &list, "--from", "dev5", "--token", "gold", "--run", "may", "--json"]))
    };
    assert_eq!(pay("Ann Lee").json()["rows"][0]["amount"], "7");
    // The name is part of the row's content.
    assert_eq!(pay("Ann Miller").error_code(2), "reference_taken");

    let statement = ran(net.synod(&["wallet", "history", "dev5", "--csv", "--token", "gold"])).stdout;
    let rows: Vec<_> = statement.lines().filter(|row| row.ends_with(",wage,may")).collect();
    assert_matches!(rows[..], [row] if row.contains(",Ann Lee,gold (GLD),"), "{statement}");
}

#[test]
fn init_rejects_a_commented_row_and_two_amount_columns() {
    let home = Home::new();
    let file = home.folder().join("alloc.csv");
    let directory = home.folder().join("network");
    for (text, problem) in [
        (format!("name,to,amount\nAnn,{},1\n# Sean,{},2\n", person(0), person(1)), "commented out"),
        (format!("to,amount,net amount\n{},2,1\n", person(0)), "hold amounts"),
    ] {
        std::fs::write(&file, text).unwrap();
        let ended = home.run(&["init", directory.to_str().unwrap(), "--alloc-file", file.to_str().unwrap()]);
        assert!(ended.code == 2 && ended.stderr.contains(problem), "{ended:?}");
    }
}

#[test]
fn init_reports_a_commented_entry_and_rejects_the_zero_address() {
    let home = Home::new();
    let file = home.folder().join("alloc.txt");
    let first = person(0);
    let second = person(1);
    let zero = synod_types::Address::ZERO;
    let cases = [
        (format!("# Founders, 2026 and later\n{first}=5\n#{second}=7\n"), 0, "skipped row 3,"),
        (format!("#17,{first},5\n#18,{second},7\n"), 2, "skipped rows 1-2,"),
        (format!("{zero}=5\n"), 2, "zero address"),
        (format!("to,amount\n{zero},5\n"), 2, "zero address"),
    ];
    for (number, (text, code, message)) in cases.into_iter().enumerate() {
        std::fs::write(&file, text).unwrap();
        let directory = home.folder().join(format!("network{number}"));
        let flags = ["--difficulty", "1000", "--alloc-file", file.to_str().unwrap()];
        let ended = home.run(&[&["init", directory.to_str().unwrap()], &flags[..]].concat());
        assert!(ended.code == code && ended.stderr.contains(message), "{ended:?}");
    }
}
