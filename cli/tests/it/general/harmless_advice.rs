//! Tests that the advice after a mistake keeps a node's keys, chain and network, and that following it works.

use std::fs;

use crate::support::contracts::ONE_NODE;
use crate::support::deadline::RunInTime;
use crate::support::net::Net;
use crate::support::process::{init_arguments, ports, start, until};
use crate::support::{Home, port_flags, ran};

const ZERO_ADDRESS: &str = "0x0000000000000000000000000000000000000000";

fn error_hint(home: &Home, line: &[&str], exit: i32) -> String {
    home.run(line).error(exit)["hint"].as_str().unwrap().to_owned()
}

#[test]
fn a_repeated_init_says_how_to_start_the_existing_node() {
    let home = Home::new();
    let ports = ports();
    let line = init_arguments("ours", &ports, &["--difficulty", "1000"]);
    home.run(&line).json();
    assert!(error_hint(&home, &line, 1).starts_with("start it with `synod node --config ours/node.toml`"));
}

#[test]
fn a_miner_without_its_password_gets_a_new_key_on_the_same_network() {
    let home = Home::new();
    let ports = ports();
    let made = home.run(&init_arguments("ours", &ports, &["--difficulty", "1000"])).json();
    fs::write(home.folder().join("wrong"), "battery staple\n").unwrap();
    let node = ["node", "--json", "--config", "ours/node.toml"];
    let advice =
        "`synod init NEW_FOLDER --genesis ours/genesis.json`, and move NEW_FOLDER/node.key to ours/node.key";
    assert!(error_hint(&home, &[&node[..], &["--password-file", "wrong"]].concat(), 1).contains(advice));
    fs::remove_file(home.folder().join("ours/node.key")).unwrap();
    assert!(error_hint(&home, &node, 2).contains(advice));

    home.run(&["init", "spare", "--genesis", "ours/genesis.json", "--json"]).json();
    fs::rename(home.folder().join("spare/node.key"), home.folder().join("ours/node.key")).unwrap();
    let _node = start(&home, "ours");
    let status = until(&home, &["chain", "status", "--json", "--rpc", &ports[0]], |_| true);
    assert_eq!(status["genesis_hash"], made["genesis_hash"]);
}

#[test]
fn a_member_is_told_to_replace_its_key_after_losing_its_password_but_not_its_node_key() {
    let home = Home::new();
    let nodes = ["--node=a=127.0.0.1:1", "--node=b=127.0.0.1:2", "--node=c=127.0.0.1:3"];
    home.run(&[&["init", "ours", "--json", "--ordering", "paxos"][..], &nodes].concat()).json();
    fs::write(home.folder().join("wrong"), "battery staple\n").unwrap();
    let advice = error_hint(&home, &["node", "password", "ours/a", "--json", "--password-file", "wrong"], 1);
    assert!(advice.contains("--genesis ours/a/genesis.json") && advice.contains("Replace a key"), "{advice}");
    fs::remove_file(home.folder().join("ours/a/node.key")).unwrap();
    let advice = error_hint(&home, &["node", "--json", "--check", "--config", "ours/a/node.toml"], 2);
    assert!(
        advice.contains("--genesis ours/a/genesis.json") && advice.contains("keeps its seat"),
        "{advice}"
    );
}

#[test]
fn rewards_to_the_zero_address_need_a_flag_which_node_toml_remembers() {
    let home = Home::new();
    let ports = ports();
    let line =
        init_arguments("ours", &ports, &["--difficulty", "1000", "--mine", "1", "--reward-to", ZERO_ADDRESS]);
    assert_eq!(home.run(&line).error_code(2), "zero_address");
    let created = home.run(&[&line[..], &["--allow-unsafe-recipient"]].concat()).json();
    assert!(created["warnings"].to_string().contains("zero address"));
    let check = ["node", "--json", "--check", "--config", "ours/node.toml"];
    home.run(&check).json();

    let path = home.folder().join("ours/node.toml");
    let unconfirmed = fs::read_to_string(&path).unwrap().replace("allow_unsafe_recipient = true", "");
    for address in [ZERO_ADDRESS.to_owned(), synod_types::test_accounts::WELL_KNOWN[0].to_string()] {
        fs::write(&path, unconfirmed.replace(ZERO_ADDRESS, &address)).unwrap();
        assert!(home.run(&check).error(2)["message"].to_string().contains("allow_unsafe_recipient"));
    }
}

#[test]
fn a_home_that_cannot_be_created_names_its_variable() {
    let home = Home::new();
    fs::write(home.folder().join("file"), "").unwrap();
    for line in [&["wallet", "new", "alice", "--json"][..], &["testnet", "up", "--json"]] {
        let ended =
            ran(home.command(line).env("SYNOD_HOME", home.folder().join("file/home")).output_in_time());
        assert!(ended.error(1)["hint"].to_string().contains("SYNOD_HOME"), "{ended:?}");
    }
}

#[test]
fn testnet_stop_without_a_node_suggests_the_command_that_stops_all() {
    let ended = Home::new().run(&["testnet", "stop"]);
    assert!(ended.code == 2 && ended.stderr.contains("synod testnet down"), "{ended:?}");
}

#[test]
fn a_test_network_keeps_the_ports_that_were_edited_in_a_node_toml() {
    let (net, started) = Net::up(&["--ordering", "paxos", "--nodes", "2", "--no-sync"]);
    net.json(&["testnet", "down"]);
    let file = net.folder(0).join("node.toml");
    let mut settings = fs::read_to_string(&file).unwrap();
    let mut edited = Vec::new();
    for kind in ["rpc", "p2p"] {
        let old: u16 = started["endpoints"]["nodes"][0][kind]
            .as_str()
            .unwrap()
            .rsplit(':')
            .next()
            .unwrap()
            .parse()
            .unwrap();
        edited.push(format!("127.0.0.1:{}", old + 5));
        settings = settings.replace(&format!("127.0.0.1:{old}"), &edited[edited.len() - 1]);
    }
    let taken = net.rpc(1).replace("http://", "");
    fs::write(&file, settings.replace(&edited[0], &taken)).unwrap();
    net.assert_fails_with(&["testnet", "up"], "choose another port in that file");
    fs::write(&file, settings).unwrap();
    for _ in 0..2 {
        let node = net.json(&["testnet", "up"])["endpoints"]["nodes"][0].take();
        assert_eq!([&node["rpc"], &node["p2p"]], [&format!("http://{}", edited[0]), &edited[1]]);
        net.pay(0);
        net.json(&["testnet", "down"]);
    }
}

#[test]
fn reset_creates_a_missing_network_and_up_exports_the_path_only_if_the_shell_needs_it() {
    let net = Net::new();
    let ports = port_flags();
    let ports: Vec<&str> = ports.iter().map(String::as_str).collect();
    net.json(&[&["testnet", "reset"], &ONE_NODE[..], &ports].concat());
    let directory = std::path::Path::new(env!("CARGO_BIN_EXE_synod")).parent().unwrap();
    for (path, is_needed) in [(directory, false), (net.0.path(), true)] {
        let printed = ran(net.command(&["testnet", "up"]).env("PATH", path).output_in_time()).stdout;
        assert_eq!(printed.contains("export PATH"), is_needed, "{printed}");
    }
}

#[test]
fn checking_a_puzzle_warns_if_an_undisturbed_run_solves_it() {
    let home = Home::new();
    let puzzle = "protocol paxos with 3 members\ntimeout 0\nrun\nsubmit A to 0\ngoal 0 decided A\n\
                  goal 2 decided nothing\nbudget crash 1\nsolution\ncrash 2\nrun\n";
    fs::write(home.folder().join("own.puzzle"), puzzle).unwrap();
    let warnings = |puzzle| home.run(&["sim", "play", puzzle, "--check", "--json"]).json()["warnings"].take();
    assert!(warnings("own.puzzle").to_string().contains("`run` alone solves"));
    assert!(warnings("small-quorums").is_null());
}
