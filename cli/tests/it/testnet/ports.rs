//! Tests a network that competes with other programs for its ports.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;

use synod_testnet::network::Testnet;

use crate::support::net::{Net, testnet_up_arguments};
use crate::support::port_flags;

#[test]
fn a_node_is_started_again_while_it_loses_a_port_that_is_free_again_afterwards() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    net.json(&["testnet", "down"]);
    // For its first four starts, the node's web server takes the RPC's port, as a competing network's node would.
    let rpc = net.rpc(0).replace("http://", "");
    let program = net.0.path().join("competing-synod");
    let script = format!(
        "#!/bin/sh\n\
         echo >> \"$0.starts\"\n\
         [ \"$(wc -l < \"$0.starts\")\" -gt 4 ] || export SYNOD_WEB_LISTEN={rpc}\n\
         SYNOD_HOME='{}' exec '{}' \"$@\"\n",
        net.0.path().display(),
        env!("CARGO_BIN_EXE_synod")
    );
    // Another test's child process could inherit a file that this process writes, and running it would then fail.
    let source = program.with_extension("txt");
    fs::write(&source, script).unwrap();
    assert!(std::process::Command::new("cp").arg(&source).arg(&program).status().unwrap().success());
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();

    let testnet = Testnet::new(&program, &net.0.path().join("testnet"));
    assert_eq!(testnet.up(&testnet.options().unwrap()).unwrap().started, ["node0"]);
    assert!(fs::read_to_string(program.with_extension("starts")).unwrap().lines().count() >= 5);

    // The next start finds that port taken by node0.
    fs::write(program.with_extension("starts"), "\n\n\n").unwrap();
    assert_eq!(testnet.join().unwrap().name, "node1");
}

#[test]
fn a_requested_port_that_is_taken_fails_the_command_and_changes_nothing() {
    let net = Net::new();
    let ports = port_flags();
    let up = testnet_up_arguments(&["--ordering", "pow", "--nodes", "1", "--mine", "0"], &ports);
    let reset = [&["testnet", "reset"], &up[2..]].concat();
    let assert_each_port_is_required = |line: &[&str]| {
        for flag in ports.chunks(2) {
            let _other = TcpListener::bind(format!("127.0.0.1:{}", flag[1])).unwrap();
            assert_eq!(net.assert_fails_with(line, &flag.join(" "))["code"], "no_port");
        }
    };
    assert_each_port_is_required(&up);
    let created = net.json(&up);
    assert_eq!(created["created"], true);
    net.json(&["testnet", "down"]);
    assert_each_port_is_required(&up);
    assert_each_port_is_required(&reset);

    // Without the flag, the node moves. A running network that has moved does not satisfy the flag either.
    let _other = TcpListener::bind(format!("127.0.0.1:{}", ports[1])).unwrap();
    let moved = net.json(&["testnet", "up"]);
    assert_eq!(moved["endpoints"]["genesis_hash"], created["endpoints"]["genesis_hash"]);
    assert_eq!(moved["moved"][0]["name"], "node0");
    assert_eq!(net.error(&up)["code"], "no_port");
}

#[test]
fn the_ports_of_the_running_network_do_not_count_as_taken() {
    let net = Net::new();
    let ports = port_flags();
    let up = testnet_up_arguments(&["--ordering", "paxos", "--nodes", "1"], &ports);
    net.json(&up);
    assert_eq!(net.json(&up)["created"], false);
    assert_eq!(net.json(&[&["testnet", "reset"], &up[2..]].concat())["created"], true);
}
