//! Pastes printed hints into a shell, where they must work unchanged.

use crate::support::net::Net;
use crate::support::process::ports;
use crate::support::shell::{Shell, printed_command};
use crate::support::{port_flags, ran};

const ONE_NODE: [&str; 5] = ["--ordering", "paxos", "--nodes", "1", "--no-sync"];
const BALANCE: &str = "synod wallet balance 0x305498f8e08BC65DBacb4514475E01AFbE03f575";
const WRONG_NETWORK: i32 = 6;
const UNREACHABLE: i32 = 4;

#[test]
fn printed_commands_switch_the_wallet_between_a_test_network_and_a_new_network() {
    let (net, _) = Net::up(&ONE_NODE);
    let mut shell = Shell::with_synod(net.0.path());
    shell.run(BALANCE);
    shell.run("synod testnet down");
    let rpc = net.rpc(0).replace("http://", "");
    let [other_rpc, p2p, web] = ports();
    let founded = shell.run(&format!(
        "synod init 'our chain' --difficulty 1000000 --rpc-listen {rpc} --p2p-listen {p2p} --web-listen {web}"
    ));
    let switch = printed_command(&founded, "synod wallet network");
    assert!(shell.run("synod wallet network").starts_with("test network"), "init must not switch the wallet");

    let too_early = shell.run_to_exit_code(switch, UNREACHABLE);
    let mut node = Shell::with_synod(net.0.path());
    node.run_in_foreground(printed_command(&too_early, "synod node"), "the node is up");
    let refusal = shell.run_to_exit_code(BALANCE, WRONG_NETWORK);
    assert_eq!(printed_command(&refusal, "synod "), switch);
    shell.run(switch);
    assert!(shell.run(BALANCE).contains("of network"));

    // The wallet follows the node to another directory and another port.
    drop(node);
    shell.run("mv 'our chain' moved");
    let mut node = Shell::with_synod(net.0.path());
    node.run_in_foreground(
        &format!("synod node --config moved/node.toml --rpc-listen {other_rpc}"),
        "the node is up",
    );
    shell.run(switch);
    assert!(shell.run(BALANCE).contains("of network"));

    let restarted = shell.run("synod testnet up");
    drop(node);
    assert!(shell.run_to_exit_code(BALANCE, WRONG_NETWORK).contains("moved/node.toml"));
    shell.run(printed_command(&restarted, "synod wallet network"));
    assert!(shell.run(BALANCE).contains("of test network"));
}

#[test]
fn hints_keep_the_node_that_the_command_line_names() {
    let (own, _) = Net::up(&ONE_NODE);
    let (other, _) = Net::up(&ONE_NODE);
    let rpc = other.rpc(0);
    let mut shell = Shell::with_synod(own.0.path());
    shell.run(BALANCE);

    let with_token = rpc.replace("://", "://user:secret@");
    let refusal = shell.run_to_exit_code(&format!("{BALANCE} --rpc {with_token}"), WRONG_NETWORK);
    assert!(!refusal.contains("secret"), "{refusal}");
    shell.run(printed_command(&refusal, "synod "));

    let sent = shell.run(&format!("synod --rpc {rpc} wallet send --from dev0 --to dev1 7 --wait submitted"));
    other.until("the payment's block", || other.head(0).0 > 0);
    assert!(shell.run(printed_command(&sent, "synod chain tx")).contains("7 SYN"));
}

#[test]
fn checked_reads_need_no_pinned_genesis_hash_on_the_homes_own_test_network() {
    let (net, _) = Net::up(&ONE_NODE);
    let other_home = Net::new();
    let rpc = net.rpc(0);
    let paid = other_home.json(&["wallet", "send", "--from", "dev0", "--to", "dev1", "1", "--rpc", &rpc]);
    let show = ["chain", "tx", paid["id"].as_str().unwrap(), "--checked", "--rpc", &rpc];
    assert_eq!(net.json(&show)["checked"], true);
    Net::new().assert_fails_with(&show, "wallet network --accept");
}

#[test]
fn hardhats_chain_id_lists_hardhats_accounts() {
    let flags = [&ONE_NODE[..], &["--chain-id", "31337"]].concat();
    let started = ran(Net::new().synod(&crate::support::net::testnet_up_arguments(&flags, &port_flags())));
    assert!(started.stdout.contains("0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266"), "{started:?}");
}

#[test]
fn a_fault_proxy_that_cannot_start_says_why() {
    let missing = tempfile::tempdir().unwrap();
    let error =
        synod_testnet::proxy::start(env!("CARGO_BIN_EXE_synod").as_ref(), missing.path()).unwrap_err();
    assert!(error.to_string().contains(missing.path().to_str().unwrap()), "{error}");
}
