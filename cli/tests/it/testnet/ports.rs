//! Tests a network that competes with other programs for its ports.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use synod_testnet::network::Testnet;

use crate::support::net::Net;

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
