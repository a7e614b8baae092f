//! Tests `/ready/started`, `/ready/voting` and `/ready/to-stop` on real nodes, through `synod node --probe`.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::Path;

use crate::support::consortium::Consortium;
use crate::support::net::Net;
use crate::support::{Ran, ran};

fn three_members() -> Net {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "3"]);
    net.until_probe_passes(0, "to-stop");
    net
}

#[test]
fn a_member_without_a_quorum_has_started_and_passes_no_other_probe() {
    let net = three_members();
    net.json(&["testnet", "down"]);
    assert_eq!(net.probe(0, "started").code, 4);
    net.json(&["testnet", "start", "0"]);
    net.until_probe_passes(0, "started");
    net.until_probe_fails(0, "", "1 of 3 members take part");
    net.until_probe_fails(0, "voting", "1 of 3 members take part");
    net.until_probe_fails(0, "to-stop", "node1 is not connected");
}

#[test]
fn a_rollout_halts_at_a_member_that_returns_without_its_journal_or_its_key() {
    let net = three_members();
    let aside = net.0.path().join("aside");
    for (name, reason) in [("validator.key", "not the key of a member"), ("votes", "is missing")] {
        let path = net.folder(2).join(name);
        net.json(&["testnet", "stop", "2"]);
        std::fs::rename(&path, &aside).unwrap();
        net.json(&["testnet", "start", "2"]);
        net.until_probe_passes(2, "");
        net.until_probe_fails(2, "voting", reason);
        net.until_probe_fails(0, "to-stop", "node2 does not vote");
        net.until_probe_passes(2, "to-stop");

        net.json(&["testnet", "stop", "2"]);
        std::fs::rename(&aside, &path).unwrap();
        net.json(&["testnet", "start", "2"]);
        net.until_probe_passes(2, "voting");
        net.until_probe_passes(0, "to-stop");
    }
}

#[test]
fn a_frozen_member_stops_counting_before_its_connection_ends() {
    let net = three_members();
    net.json(&["testnet", "fault", "pause", "2"]);
    assert_ne!(net.probe(0, "to-stop").code, 0);
    net.until_probe_fails(0, "to-stop", "node2");
    net.json(&["testnet", "fault", "heal"]);
    net.until_probe_passes(0, "to-stop");
}

#[test]
fn a_proof_of_work_node_passes_every_probe() {
    let (mined, _) = Net::up(&["--ordering", "pow", "--nodes", "1", "--mine", "0"]);
    for kind in ["started", "voting", "to-stop"] {
        mined.until_probe_passes(0, kind);
    }
}

/// Probes the web address `web` with the configuration file in `folder`.
fn probe_at(net: &Net, folder: &Path, web: &str, kind: &[&str]) -> Ran {
    let config = folder.join("node.toml");
    let line = ["node", "--config", config.to_str().unwrap(), "--web-listen", web, "--probe"];
    ran(net.synod(&[&line[..], kind].concat()))
}

fn web_address(net: &Net, node: usize) -> String {
    let config = synod_node::config::Config::read(&net.folder(node).join("node.toml")).unwrap();
    config.web.listen.to_string()
}

#[test]
fn another_nodes_response_passes_no_probe() {
    let net = three_members();
    let other = web_address(&net, 0);
    let assert_fails = |reason: &str| {
        for kind in [&[][..], &["started"], &["voting"], &["to-stop"]] {
            let probed = probe_at(&net, &net.folder(1), &other, kind);
            assert!(probed.code == 4 && probed.stderr.contains(reason), "{probed:?}");
        }
    };
    assert_fails("is not the node that runs in");
    net.json(&["testnet", "stop", "1"]);
    assert_fails("no node runs in");
}

#[test]
fn a_copy_of_a_running_nodes_directory_fails_and_a_missing_directory_is_not_checked() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    let copy = net.0.path().join("copy");
    std::fs::create_dir(&copy).unwrap();
    for name in ["node.toml", "lock"] {
        std::fs::copy(net.folder(0).join(name), copy.join(name)).unwrap();
    }
    let web = web_address(&net, 0);
    assert_eq!(probe_at(&net, &copy, &web, &["started"]).code, 4);

    std::fs::write(copy.join("node.toml"), "folder = \"on-another-machine\"\n").unwrap();
    let probed = probe_at(&net, &copy, &web, &["started"]);
    assert!(probed.code == 0 && probed.stderr.contains("cannot check which node responds"), "{probed:?}");
}

#[test]
fn a_responder_without_an_identity_passes_only_while_the_directory_is_locked() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let web = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nready\n").unwrap();
        }
    });
    let net = Net::new();
    let folder = net.0.path();
    std::fs::write(folder.join("node.toml"), "").unwrap();
    assert_eq!(probe_at(&net, folder, &web, &[]).code, 4);
    // If a node cannot store its id, the lock file still holds the id of an earlier node.
    std::fs::write(folder.join("lock"), "c0ffee").unwrap();
    assert_eq!(probe_at(&net, folder, &web, &[]).code, 4);
    let lock = std::fs::File::open(folder.join("lock")).unwrap();
    lock.lock().unwrap();
    assert_eq!(probe_at(&net, folder, &web, &[]).code, 0);
}

#[test]
fn a_node_with_tokens_gives_its_reason_only_to_a_probe_with_a_token() {
    let mut net = Consortium::create("paxos", 3);
    let token = net.token(0, &["alice"])["token"].take();
    let token = token.as_str().unwrap();
    net.start(0);
    net.until("the start", || net.passes(0, "/ready/started"));
    let probe = |kind: &str, token_file: &str| {
        std::fs::write(net.home.folder().join("token"), token_file).unwrap();
        net.probe(0, &[kind, "--rpc-token-file", "token"])
    };
    let has_reason = |probed: Ran| {
        assert!(probed.code == 1 && !probed.stderr.contains(token), "{probed:?}");
        probed.stderr.contains("node1 is not connected")
    };
    assert!(has_reason(probe("to-stop", token)));
    assert!(has_reason(probe("to-stop", &format!("http://{} {token}", net.rpc(0)))));
    assert!(has_reason(net.probe(0, &["to-stop", "--rpc", &format!("http://{token}@{}", net.rpc(0))])));

    assert!(!has_reason(net.probe(0, &["to-stop"])));
    assert!(!has_reason(probe("to-stop", &format!("http://{} {token}", net.rpc(1)))));
    net.token(0, &["alice", "--withdraw"]);
    assert!(!has_reason(probe("to-stop", token)));
    assert_eq!(probe("started", "").code, 0, "an unusable token file does not change the verdict");
}
