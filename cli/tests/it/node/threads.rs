//! Tests the setting `threads` on real nodes, by counting their verification threads.

use std::fs;
use std::process::Command;

use crate::support::deadline::RunInTime;
use crate::support::net::{Net, testnet_up_arguments};
use crate::support::port_flags;

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn nodes_divide_the_cores_unless_their_threads_are_set() {
    let net = Net::new();
    let ports = port_flags();
    let start = |threads: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
        command.args(testnet_up_arguments(&["--ordering", "paxos", "--nodes", "3", "--no-sync"], &ports));
        command.env_clear().env("SYNOD_HOME", net.0.path()).env("SYNOD_THREADS", threads);
        let output = command.output_in_time();
        assert!(output.status.success(), "{output:?}");
    };
    start("16");
    net.until("the count from the environment", || verification_threads(&net, 0) == 16);
    net.pay(0);
    net.json(&["testnet", "down"]);

    for (node, threads) in [(0, 1), (1, 5)] {
        // If the first start had stored a count, the node would reject the duplicate key.
        let path = net.folder(node).join("node.toml");
        let stored = fs::read_to_string(&path).unwrap();
        fs::write(&path, format!("threads = {threads}\n{stored}")).unwrap();
    }
    start("");
    let share = synod_node::config::Config::default().threads().div_ceil(3);
    net.until("the counts from the files, and a share of the cores", || {
        [0, 1, 2].map(|node| verification_threads(&net, node)) == [1, 5, share]
    });
    net.pay(0);
}

#[test]
fn an_invalid_thread_count_variable_is_named_in_the_error_instead_of_the_config_files() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    net.pay(0);
    net.json(&["testnet", "down"]);
    let run = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
        command.args(arguments).current_dir(net.folder(0));
        command.env_clear().env("SYNOD_HOME", net.0.path()).env("SYNOD_THREADS", "0");
        command.output().unwrap()
    };

    for unaffected in [
        &["chain", "check", "."][..],
        &["validator", "balances", ".", "--out", "balances.txt"],
        &["node", "token", "--config", "node.toml", "shop"],
    ] {
        let output = run(unaffected);
        assert!(output.status.success(), "{unaffected:?}: {output:?}");
    }

    let started = run(&["node", "--config", "node.toml"]);
    let message = String::from_utf8_lossy(&started.stderr);
    assert!(message.contains("unset the environment variable SYNOD_THREADS"), "{message}");
}

fn verification_threads(net: &Net, node: usize) -> usize {
    let pid = fs::read_to_string(net.folder(node).join("node.pid")).unwrap();
    let tasks = fs::read_dir(format!("/proc/{}/task", pid.trim())).unwrap();
    let names = tasks.flatten().filter_map(|task| fs::read_to_string(task.path().join("comm")).ok());
    names.filter(|name| name.starts_with("verify-")).count()
}
