//! Tests that, outside test networks, no new payment goes to a public test account or to the zero address unless the
//! user allows it, and that a signed payment is always finished.

use synod_types::Address;
use synod_types::test_accounts::{WELL_KNOWN, dev_accounts};
use synod_wallet::{Endpoint, ErrorKind, SYN, U256, Wallet};

use crate::support::node::{FakeNode, genesis};
use crate::support::wallet_fixture::person;
use crate::support::{Home, Ran};

const ALLOW: &str = "--allow-unsafe-recipient";

/// Returns a node of a real network, and a wallet of that network with the account alice.
fn real_network() -> (FakeNode, Home) {
    let node = FakeNode::of(genesis(false, 1));
    let home = Home::connected_to(&node);
    run(&home, "wallet new alice").json();
    run(&home, "wallet balance alice").json();
    (node, home)
}

fn run(home: &Home, line: &str) -> Ran {
    home.run(&Vec::from_iter(line.split(' ').chain(["--json"])))
}

fn write_list(home: &Home, recipients: &[Address]) {
    let rows: String = recipients.iter().map(|to| format!("{to},1\n")).collect();
    std::fs::write(home.folder().join("list.csv"), format!("to,amount\n{rows}")).unwrap();
}

#[test]
fn every_command_that_pays_refuses_an_unsafe_recipient_even_with_force() {
    let (node, home) = real_network();
    let token = person(1);
    for (to, code) in [
        (WELL_KNOWN[0], "dev_account"),
        (dev_accounts()[9].1, "dev_account"),
        ("0x8626f6940E2eb28930eFb4CeF49B2d1F2C9C1199".parse().unwrap(), "dev_account"),
        (Address::ZERO, "zero_address"),
    ] {
        write_list(&home, &[person(0), to]);
        let transfer = format!("0xa9059cbb{:0>64}{:064x}", alloy_primitives::hex::encode(to), 1);
        for line in [
            format!("wallet send --from alice --to {to} 1 --force --yes"),
            format!("wallet send --from alice --to {to} all --force"),
            format!("wallet sign --from alice --to {to} 1 --nonce 0 --max-fee 3gwei --tip 1gwei"),
            "wallet pay list.csv --from alice --run gifts --force".to_owned(),
            "wallet pay list.csv --from alice --dry-run".to_owned(),
            format!("contract send {to} --value 1 --from alice --force"),
            format!("contract send {token} {transfer} --from alice --force"),
            format!("mine --to {to} --blocks 1"),
        ] {
            let error = run(&home, &line).error(2);
            assert_eq!(error["code"], code, "{line}");
            assert!(error.to_string().contains(ALLOW), "{line}: {error}");
        }
    }
    assert_eq!((node.submission_count(), node.solution_count()), (0, 0));
}

#[test]
fn the_flag_allows_an_unsafe_recipient_and_is_not_needed_to_finish_the_payment() {
    let (node, home) = real_network();
    let to = WELL_KNOWN[0];
    write_list(&home, &[WELL_KNOWN[1], Address::ZERO]);
    let lines = [
        format!("wallet send --from alice --to {to} 2 --reference gift"),
        "wallet pay list.csv --from alice --run gifts".to_owned(),
    ];
    node.set_instant_mining(false);
    for line in &lines {
        run(&home, &format!("{line} {ALLOW} --wait submitted")).json();
    }
    node.forget_pool();
    node.set_instant_mining(true);
    for line in &lines {
        run(&home, line).json();
    }
    assert_eq!(node.payments().len(), 3);

    let sign = format!("wallet sign --from alice --to {to} 3 --nonce 3 --max-fee 3gwei --tip 1gwei {ALLOW}");
    let signed = run(&home, &sign).json();
    run(&home, &format!("wallet submit {}", signed["raw"].as_str().unwrap())).json();
    assert_eq!(node.payments().len(), 4);
}

#[test]
fn a_displaced_payment_or_row_is_signed_again_without_the_flag() {
    let to = WELL_KNOWN[0];
    for line in [
        &format!("wallet send --from alice --to {to} 1 --reference gift"),
        "wallet pay list.csv --from alice --run gifts",
    ] {
        let (node, home) = real_network();
        write_list(&home, &[to]);
        let other_home = Home::connected_to(&node);
        let sign =
            format!("wallet sign --from alice --to {} 7 --nonce 0 --max-fee 9gwei --tip 9gwei", person(0));
        let rival = run(&home, &sign).json();
        node.set_instant_mining(false);
        run(&home, &format!("{line} {ALLOW} --wait submitted")).json();
        node.set_instant_mining(true);
        run(&other_home, &format!("wallet submit {}", rival["raw"].as_str().unwrap())).json();
        node.mine(node.genesis().pow.settled_depth);

        run(&home, line).json();
        assert_eq!(node.payments(), [(0, 7 * SYN), (1, SYN)], "{line}");
    }
}

#[test]
fn the_library_refuses_a_new_payment_to_an_unsafe_recipient_but_reports_a_signed_one() {
    let (node, home) = real_network();
    let open = || {
        Wallet::open(home.folder(), &[Endpoint::new(&node.url()).unwrap()], node.genesis().hash()).unwrap()
    };
    let password = std::fs::read_to_string(home.folder().join("password")).unwrap();
    let key = open().key("alice", password.trim_end()).unwrap();
    let pay = |wallet: Wallet| wallet.pay_once(&key, "gift", Address::ZERO, U256::ONE);

    assert_eq!(pay(open()).unwrap_err().kind(), ErrorKind::InvalidInput);
    let tokens = open().pay_token_once(&key, "tokens", person(1), WELL_KNOWN[0], U256::ONE);
    assert_eq!(tokens.unwrap_err().code(), "dev_account");
    assert_eq!(node.submission_count(), 0);

    let receipt = std::thread::scope(|scope| {
        scope.spawn(|| {
            node.wait_for_submission(1);
            node.mine(node.genesis().pow.settled_depth);
        });
        pay(open().with_unsafe_recipients()).unwrap()
    });
    assert_eq!(pay(open()).unwrap(), receipt);
}

#[test]
fn an_allowance_for_a_public_key_is_refused_but_can_be_revoked() {
    let (_node, home) = real_network();
    let approve = |amount: u8| {
        let data = format!("0x095ea7b3{:0>64}{amount:064x}", alloy_primitives::hex::encode(WELL_KNOWN[0]));
        run(&home, &format!("contract send {} {data} --from alice --force", person(1)))
    };
    assert_eq!(approve(1).error_code(2), "dev_account");
    assert!(!approve(0).stderr.contains("dev_account"));
}
