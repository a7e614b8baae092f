//! Checks what a new user reads first: the help, and the output of `testnet up`, `status` and `reset`.

use serde_json::Value;

use crate::support::net::{Net, testnet_up_arguments};
use crate::support::{Home, port_flags, ran};

/// Runs a command that must succeed, and returns its text.
fn successful_output(net: &Net, arguments: &[&str]) -> String {
    let ended = ran(net.synod(arguments));
    assert_eq!(ended.code, 0, "{ended:?}");
    for line in ended.stdout.lines().filter(|line| line.contains("0x") || line.contains(": synod ")) {
        assert!(line.chars().count() <= 80, "a hash or a command would be cut: {line}");
    }
    ended.stdout
}

/// The first `synod` command in `output` that follows `label`, as arguments.
fn suggested_command<'a>(output: &'a str, label: &str) -> Vec<&'a str> {
    let (_, rest) = output.split_once(&format!("{label}: synod ")).unwrap();
    rest.lines().next().unwrap().split(' ').collect()
}

#[test]
fn the_help_is_printed_with_its_layout_and_with_plain_spaces() {
    let home = Home::new();
    let requested = home.run(&["chain", "-h"]);
    assert!(requested.code == 0 && requested.stdout.contains("\nEveryday use:\n  status "), "{requested:?}");
    assert!(requested.stdout.contains("`synod chain verify`"), "{requested:?}");
    let incomplete = home.run(&["chain"]);
    assert_eq!((incomplete.code, incomplete.stderr), (2, requested.stdout));
    assert!(!home.run(&["init", "-h"]).stdout.contains("--half-life"));
    assert!(home.run(&["init", "--help"]).stdout.contains("--half-life"));
}

#[test]
fn up_status_and_reset_name_the_ordering_and_reset_prints_only_what_has_changed() {
    let net = Net::new();
    let created = successful_output(
        &net,
        &testnet_up_arguments(&["--protocol", "multi-paxos", "--n", "1"], &port_flags()),
    );
    assert!(created.contains("(consensus protocol): paxos\n"), "{created}");
    net.json(&suggested_command(&created, "Try"));
    assert!(successful_output(&net, &["testnet", "status"]).contains("(consensus protocol): paxos"));

    let reset =
        successful_output(&net, &["testnet", "reset", "--ordering", "pow", "--mine", "0", "--nodes", "1"]);
    assert!(reset.contains("  changed: --ordering pow --mine 0\n"), "{reset}");
    assert!(reset.contains("minerd") && !reset.contains("dev1") && !reset.contains("Try"), "{reset}");
    let repeated = successful_output(&net, &["testnet", "reset"]);
    assert!(!repeated.contains("changed") && !repeated.contains("minerd"), "{repeated}");

    net.json(&["testnet", "down"]);
    assert_eq!(net.json(&["testnet", "status"])["ordering"], "pow");
    assert!(successful_output(&net, &["testnet", "up"]).contains("(consensus protocol): pow\n"));
}

#[test]
fn testnet_up_suggests_a_command_that_prints_the_private_keys_of_funded_accounts() {
    let net = Net::new();
    let created = successful_output(
        &net,
        &testnet_up_arguments(&["--ordering", "paxos", "--nodes", "1"], &port_flags()),
    );
    let command = suggested_command(&created, "private keys");
    net.assert_fails_with(&["wallet", "export", "dev0"], &command.join(" "));
    let listed = net.json(&command);
    let account = &listed["ethereum_accounts"][9];
    let key = account["private_key"].as_str().unwrap();
    assert!(successful_output(&net, &command).contains(key));
    assert_eq!(net.json(&["testnet", "status"])["ethereum_accounts"], Value::Null);

    let home = Home::new();
    let imported = home.run_with_input(&["wallet", "import", "tester", "--kind", "ethereum", "--json"], key);
    assert_eq!(imported.json()["address"], account["address"]);
    let rpc = net.rpc(0);
    home.run(&["wallet", "send", "--from", "tester", "--to", "dev0", "1", "--rpc", &rpc, "--json"]).json();
}

#[test]
fn no_key_is_printed_without_a_test_network() {
    let node = crate::support::node::FakeNode::start();
    let refused = Home::connected_to(&node).run(&["testnet", "status", "--keys", "--json"]);
    assert_eq!(refused.error_code(1), "no_network");
    assert_eq!(refused.stdout, "");
}
