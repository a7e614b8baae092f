//! Tests committee changes that are passed around as files for signing: the status of a change, and what its
//! signers are shown.

use serde_json::Value;

use crate::support::deadline::RunInTime;
use crate::support::net::Net;
use crate::support::{Ran, ran, retry_until_ready, unwritable_output};

/// Runs `synod validator`. Words that end in `.json` or `.key` are files in the home.
fn validator(net: &Net, line: &str) -> Ran {
    let resolve_path = |word: &str| {
        if word.ends_with(".json") || word.ends_with(".key") {
            net.0.path().join(word).display().to_string()
        } else {
            word.to_owned()
        }
    };
    let words: Vec<String> = format!("validator {line}").split(' ').map(resolve_path).collect();
    ran(net.synod(&words.iter().map(String::as_str).collect::<Vec<_>>()))
}

#[track_caller]
fn validator_json(net: &Net, line: &str) -> Value {
    retry_until_ready(|| validator(net, &format!("{line} --json"))).json()
}

#[test]
fn a_change_file_reports_its_state_and_is_overwritten_only_once_it_is_finished() {
    let (net, _) = Net::up(&["--ordering", "zab", "--mintable"]);
    assert_eq!(validator_json(&net, "mint 5 --to dev5 --out made.json")["state"], "pending");
    validator_json(&net, "mint 6 --to dev5 --out void.json");
    validator_json(&net, "mint 7 --to dev5 --out repeated.json");
    for kept in ["made.json", "testnet/node1/validator.key"] {
        let before = std::fs::read(net.0.path().join(kept)).unwrap();
        assert_eq!(validator(&net, &format!("mint 8 --to dev5 --json --out {kept}")).error_code(1), "exists");
        assert_eq!(std::fs::read(net.0.path().join(kept)).unwrap(), before);
    }
    let key = net.0.path().join("testnet/node1/node.key").display().to_string();
    assert_eq!(ran(net.synod(&["chain", "proof", "dev0", "--json", "--out", &key])).error_code(1), "exists");
    let one = net.0.path().join("testnet/node0").display().to_string();
    assert_eq!(
        validator_json(&net, &format!("mint 5 --to dev5 --out made.json --member {one}"))["approvals"],
        3
    );
    validator_json(&net, "mint 9 --to dev5 --out void.json --overwrite");

    validator_json(&net, "submit made.json");
    net.pay(0);
    validator_json(&net, "mint 7 --to dev5");
    // The signatures of this file fit no change of this network.
    let foreign = std::fs::read_to_string(net.0.path().join("made.json")).unwrap().replace("node0", "paris");
    std::fs::write(net.0.path().join("foreign.json"), foreign).unwrap();
    assert_eq!(validator(&net, "submit foreign.json --json").error(3)["details"]["state"], "unknown");
    assert_eq!(validator(&net, "mint 1 --to dev5 --out foreign.json --json").error_code(1), "exists");
    for (file, state, may_repeat) in
        [("made", "made", false), ("void", "void", true), ("repeated", "void", false)]
    {
        for command in ["sign", "submit"] {
            let error = validator(&net, &format!("{command} {file}.json --json")).error(3);
            assert_eq!(error["details"]["state"], state, "{error}");
            assert_eq!(error["hint"].as_str().unwrap().contains("make it again"), may_repeat, "{error}");
        }
        validator_json(&net, &format!("mint 1 --to dev5 --out {file}.json"));
    }
}

#[test]
fn a_mint_that_loses_a_race_closes_no_earlier_mint_that_its_sender_has_not_seen() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--mintable"]);
    let senders = ["dev4", "dev5"];
    let mint = |sender| {
        net.command(&["validator", "mint", "5", "--to", sender, "--from", sender, "--force", "--json"])
    };
    let unseen =
        |sender| net.json(&["wallet", "payments", "--from", sender])["payments"].as_array().unwrap().len();
    for sender in senders {
        retry_until_ready(|| ran(mint(sender).output_to(unwritable_output()))).error(1);
        assert_eq!(unseen(sender), 1);
    }
    net.json(&["testnet", "time", "+2d"]);

    for node in ["1", "2"] {
        net.json(&["testnet", "stop", node]);
    }
    let mut codes_and_unseen = std::thread::scope(|scope| {
        let race = |sender| (ran(mint(sender).arg("--again").output_in_time()).code, sender);
        let racing = senders.map(|sender| scope.spawn(move || race(sender)));
        net.until("both to wait", || net.json(&["chain", "status"])["mempool"]["transactions"] == 2);
        net.json(&["testnet", "up"]);
        racing.map(|thread| thread.join().unwrap()).map(|(code, sender)| (code, unseen(sender)))
    });
    codes_and_unseen.sort_unstable();
    // Only the winner has printed a result, whose warning names its earlier mint.
    assert_eq!(codes_and_unseen, [(0, 0), (3, 1)]);
}

#[test]
fn of_two_racing_submitters_of_a_mint_one_is_told_it_was_made_and_both_can_submit_later_changes() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--mintable"]);
    validator_json(&net, "set senders=listed");
    let mint = "mint 5 --to dev9 --force --json --from";
    ["1", "2"].iter().for_each(|node| drop(net.json(&["testnet", "stop", node])));
    std::thread::scope(|scope| {
        let race = |from| validator(&net, &format!("{mint} {from}"));
        let racing = ["dev4", "dev5"].map(|from| scope.spawn(move || race(from)));
        net.until("both to wait", || net.json(&["chain", "status"])["mempool"]["transactions"] == 2);
        net.json(&["testnet", "up"]);
        let mut ends = racing.map(|thread| thread.join().unwrap());
        ends.sort_by_key(|end| end.code);
        assert_eq!((ends[0].code, &ends[1].error(3)["details"]["state"]), (0, &"made".into()), "{ends:?}");
    });
    validator_json(&net, "allow account dev7 --from dev4");
    validator_json(&net, "allow account dev8 --from dev5");
}

fn listed_nodes(net: &Net) -> Vec<String> {
    let rules = net.json(&["chain", "rules"]);
    rules["nodes"].as_array().unwrap().iter().map(|node| node["name"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn each_step_of_a_removal_from_a_closed_network_shows_that_the_node_is_denied() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--closed"]);
    validator_json(&net, "allow node 1");
    validator_json(&net, "allow node 2");
    for step in ["remove 2 --out change.json", "sign change.json", "submit change.json"] {
        let output = retry_until_ready(|| validator(&net, &format!("{step} --json")));
        assert_eq!(output.json()["what"], "remove node2, deny the node node2", "{output:?}");
        assert!(!output.stderr.contains("still listed"), "{output:?}");
    }
    assert_eq!(listed_nodes(&net), ["node1"]);
    net.until("the disconnection", || net.json(&["chain", "status", "--rpc", &net.rpc(2)])["peers"] == 0);
}

#[test]
fn a_switch_or_a_replacement_denies_only_the_nodes_that_leave() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--closed"]);
    net.join();
    validator_json(&net, "allow node 1");
    validator_json(&net, "allow node 2");
    let next = net.json(&["validator", "key", net.folder(1).to_str().unwrap(), "--next"]);
    let same_node = format!("replace 1 --key {} --out same.json --overwrite", next["key"].as_str().unwrap());
    net.until("the next key", || validator_json(&net, &same_node)["what"] == "replace the key of node1");

    let other_key =
        synod_node::identity::open_validator(&net.folder(3), true, None).unwrap().unwrap().public();
    validator_json(&net, &format!("replace 1 --key {other_key}"));
    assert_eq!(listed_nodes(&net), ["node2", "node3"]);
    validator_json(&net, "order zab --remove 2");
    assert_eq!(listed_nodes(&net), ["node3"]);
}

#[test]
fn a_founding_member_that_stays_as_a_follower_is_added_to_the_allowlist() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--closed"]);
    net.until("the peer id", || net.json(&["chain", "validators"])["members"][2]["peer_id"].is_string());
    validator_json(&net, "remove 2 --keep-follower");
    assert_eq!(listed_nodes(&net), ["node2"]);
    net.pay(0);
    net.until_same_tip(&[0, 2]);
}

#[test]
fn each_step_of_a_removal_that_keeps_the_follower_warns_that_it_stays_on_the_allowlist() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--closed"]);
    validator_json(&net, "allow node 2");
    for step in ["remove 2 --keep-follower --out change.json", "sign change.json", "submit change.json"] {
        let output = validator(&net, step);
        assert!(output.code == 0 && output.stderr.contains("synod validator deny node node2"), "{output:?}");
    }
    validator_json(&net, "deny node node2");
}
