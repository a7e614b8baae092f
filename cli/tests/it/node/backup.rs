//! Restores a member from exactly the files that `docs/backups.md` lists.

use std::path::Path;

use serde_json::json;

use crate::repository::architecture::root;
use crate::support::consortium::Consortium;
use crate::support::{call_rpc, retry_until_ready};

#[test]
fn a_member_restored_from_the_listed_files_serves_its_clients_and_votes_again() {
    let mut net = Consortium::create("paxos", 3);
    let token = net.token(0, &["alice"])["token"].take();
    let url = format!("http://{}@{}", token.as_str().unwrap(), net.rpc(0));
    let run = |net: &Consortium, line: &str| {
        let words: Vec<&str> = line.split(' ').chain(["--json", "--rpc", &url]).collect();
        retry_until_ready(|| net.home.run(&words)).json()
    };
    let pay = "wallet send --from alice --to 0x0000000000000000000000000000000000001001 --yes";
    net.start_all();
    let paid = run(&net, &format!("{pay} 1"));
    let peer_id = run(&net, "chain status")["peer_id"].take();
    (0..3).for_each(|node| net.stop(node));

    let backup = net.home.folder().join("backup");
    copy_listed_files(&net.folder(0), &backup);
    run(&net, "chain export net/node0 chain.synod");
    std::fs::remove_dir_all(net.folder(0)).unwrap();
    std::fs::rename(backup, net.folder(0)).unwrap();
    run(&net, "chain import net/node0 chain.synod");

    // The other members are still down, so everything must come from the backup.
    net.start(0);
    net.until("the restored node", || net.passes(0, "/ready/started"));
    assert_eq!(run(&net, "chain status")["peer_id"], peer_id);
    assert_eq!(call_rpc(&url, "synod_transaction", json!([paid["id"]])).unwrap()["status"], "included");

    net.start(1);
    net.start(2);
    net.until("a quorum", || (0..3).all(|node| net.passes(node, "/ready")));
    let signers = "--member net/node0 --member net/node1 --member-password-file password";
    run(&net, &format!("validator rejoin node0 --folder net/node0 --out change.json {signers}"));
    run(&net, "validator submit change.json --from alice --yes");
    net.until("a quorum with the restored member", || net.passes(2, "/ready/to-stop"));
    net.stop(2);
    assert_eq!(run(&net, &format!("{pay} 2"))["status"], "settled");
}

fn copy_listed_files(from: &Path, to: &Path) {
    let manual = std::fs::read_to_string(root().join("docs/backups.md")).unwrap();
    let list = manual.split("\n\n").find(|paragraph| paragraph.starts_with("Back up `node.toml`")).unwrap();
    let patterns: Vec<&str> = list.split('`').skip(1).step_by(2).collect();
    std::fs::create_dir(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        if patterns.iter().any(|pattern| matches_pattern(&name, pattern)) {
            std::fs::copy(from.join(&name), to.join(&name)).unwrap();
        }
    }
}

fn matches_pattern(name: &str, pattern: &str) -> bool {
    match pattern.split_once('*') {
        Some((start, end)) => name.starts_with(start) && name.ends_with(end),
        None => name == pattern,
    }
}
