//! Tests that `synod node --check` finds the faults in a node's files that keep it from starting or voting.

use std::fs;

use crate::support::consortium::Consortium;
use crate::support::deadline::RunInTime;
use crate::support::net::Net;
use crate::support::ran;

#[test]
fn the_check_opens_both_keys_with_the_password() {
    let net = Consortium::create("paxos", 3);
    let rpc = net.rpc(0);
    let web = net.web(0);
    let listeners = ["--rpc-listen", &rpc, "--web-listen", &web];
    let line = [&["node", "--check", "--json", "--config", "net/node0/node.toml"], &listeners[..]].concat();
    let check = |flags: &[&str]| net.home.run(&[&line[..], flags].concat());
    check(&[]).json();
    fs::write(net.home.folder().join("other"), "battery staple\n").unwrap();
    assert_eq!(check(&["--password-file", "other"]).error_code(1), "wrong_password");
    let without_password = net.home.command(&line).env_remove("SYNOD_PASSWORD_FILE").output_in_time();
    assert_eq!(ran(without_password).error_code(2), "password_needed");

    let key = net.folder(0).join("validator.key");
    net.home.run(&["validator", "key", "keys", "--password-file", "other", "--json"]).json();
    fs::rename(net.home.folder().join("keys/validator.key"), &key).unwrap();
    assert_eq!(check(&[]).error_code(1), "wrong_password");
    fs::write(&key, "damaged").unwrap();
    assert_eq!(check(&[]).error_code(2), "node_key");
    fs::remove_file(&key).unwrap();
    assert_eq!(check(&[]).error_code(2), "node_key");
    fs::remove_dir_all(net.folder(0).join("votes")).unwrap();
    check(&[]).json();
}

#[test]
fn the_check_rejects_a_genesis_that_the_stored_blocks_do_not_continue() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    net.pay(0);
    net.json(&["testnet", "down"]);
    let config = net.folder(0).join("node.toml");
    let check = ["node", "--check", "--config", config.to_str().unwrap()];
    net.json(&check);

    let mut genesis = synod_node::home::read_genesis(&net.folder(0)).unwrap();
    genesis.chain_id += 1;
    fs::write(net.folder(0).join("genesis.json"), genesis.to_json()).unwrap();
    net.assert_fails_with(&check, "another network");
}
