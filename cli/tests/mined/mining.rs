//! Tests `synod mine` against a fake node that checks every solution, and tests its report of the blocks that
//! a real chain accepted.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use serde_json::Value;

use crate::support::browser::Browser;
use crate::support::deadline::{WaitInTime, with_kill_deadline};
use crate::support::net::Net;
use crate::support::node::FakeNode;
use crate::support::{Home, ran};

fn json_lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn found_blocks_are_printed_as_json_lines() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let mined = home.run(&["mine", "--json", "--to", "dev3", "--blocks", "3", "--threads", "2"]);
    assert_eq!(mined.code, 0, "{mined:?}");
    let events = json_lines(&mined.stdout);
    let found: Vec<&Value> = events.iter().filter(|event| event["event"] == "found").collect();
    assert_eq!(found.iter().map(|event| event["height"].as_u64().unwrap()).collect::<Vec<_>>(), [11, 12, 13]);
    assert_eq!(found[0]["pays"], "5000000000000000000");
    let last = events.last().unwrap();
    assert_eq!((&last["event"], &last["blocks"]), (&"stopped".into(), &3.into()));
    let dev3 = home.run(&["wallet", "balance", "--json", "dev3"]).json();
    assert_eq!(last["reward_to"], dev3["accounts"][0]["address"]);
    assert_eq!(node.solution_count(), 3);
}

#[test]
fn a_running_miner_survives_rpc_errors_except_a_rejected_access_token() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let mine = || home.run(&["mine", "--json", "--to", "dev3", "--blocks", "1"]);
    node.refuse_mining(&["unavailable", "method_not_found"]);
    let mined = mine();
    assert_eq!((mined.code, node.solution_count()), (0, 1), "{mined:?}");
    node.refuse_mining(&["unauthorized"]);
    assert_ne!(mine().code, 0);
}

#[test]
fn the_status_shows_whether_an_external_miner_is_running() {
    let (net, _) =
        Net::up(&["--ordering", "pow", "--nodes", "1", "--mine", "0", "--spacing", "1", "--no-sync"]);
    let has_miner = || net.json(&["chain", "status"])["facts"]["external_miner"] == "true";
    assert!(!has_miner());
    let mut command = net.command(&["mine", "--to", "dev5", "--share", "1"]);
    let mut miner = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    net.until("the miner", has_miner);
    miner.kill().unwrap();
    miner.wait().unwrap();
    net.until("the end of the miner", || !has_miner());
}

#[test]
fn ctrl_c_stops_the_miner_and_prints_a_summary() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let child = home.start(&["mine", "--json", "--to", "dev3"]);
    node.wait_for_solution();
    let sent = std::process::Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap();
    assert!(sent.success());
    let mined = ran(child.output_in_time());
    assert_eq!(mined.code, 0, "{mined:?}");
    assert_eq!(json_lines(&mined.stdout).last().unwrap()["event"], "stopped");
}

#[test]
fn a_miner_waits_for_a_clock_that_was_set_back_and_says_so() {
    let (net, _) =
        Net::up(&["--ordering", "pow", "--nodes", "1", "--mine", "0", "--spacing", "1", "--no-sync"]);
    let mine = ["mine", "--to", "dev5", "--blocks", "1"];
    let status = || net.json(&["chain", "status"]);
    let tomorrow = status()["clock"].as_u64().map(|now| now + 86_400_000);
    net.json(&["testnet", "fault", "clock", "+24h", "0"]);
    net.until("the wrong clock", || status()["clock"].as_u64() >= tomorrow);
    assert!(net.synod(&mine).status.success());
    let height = net.head(0).0;
    net.json(&["testnet", "fault", "heal"]);
    net.until("the concern", || status()["concerns"][0]["code"] == "chain_time");
    let illness = ran(net.synod(&["doctor", "--json"])).error(1);

    let mut miner = net.command(&mine).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stderr_lines = BufReader::new(miner.stderr.take().unwrap()).lines();
    let explains_the_wait =
        |line: std::io::Result<String>| line.unwrap().contains("no block can be made for another");
    assert!(with_kill_deadline(miner.id(), || stderr_lines.any(explains_the_wait)));
    let advice = illness["hint"].as_str().unwrap().split('`').nth(1).unwrap();
    net.json(&advice.split(' ').skip(1).collect::<Vec<_>>());
    assert!(miner.wait_in_time().success() && net.head(0).0 > height);
}

#[test]
fn the_commands_in_the_testnet_guide_run_and_cause_the_described_reorganisation() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    let page = include_str!("../../../docs/testnet.md");
    let blocks = page.split("```sh\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let mut tips = None;
    for line in blocks.flat_map(str::lines) {
        let words = line.split(" #").next().unwrap().split_whitespace().skip(1);
        let own = |word: &str| {
            ["8545", "8546"]
                .iter()
                .position(|port| *port == word)
                .map_or(word.to_owned(), |node| net.rpc(node))
        };
        let words: Vec<String> = words.map(own).collect();
        if line.contains("heal") {
            tips = Some((net.head(0), net.head(1)));
        }
        let output = net.synod(&words.iter().map(String::as_str).collect::<Vec<_>>());
        assert!(output.status.success(), "{line}: {output:?}");
    }
    let (short, long) = tips.unwrap();
    assert!(short.0 >= 2 && long.0 >= 4 && short != long);
    net.until("the reorganisation", || net.head(0) == long);
}

#[test]
fn the_miner_and_the_explorer_show_an_accounts_mining_rewards() {
    let (net, up) =
        Net::up(&["--ordering", "pow", "--nodes", "1", "--mine", "0", "--spacing", "1", "--no-sync"]);
    let mine =
        |flags: &[&str]| ran(net.synod(&[&["mine", "--to", "dev5", "--blocks", "1"], flags].concat())).stdout;
    assert!(
        mine(&[])
            .contains("earned 5 SYN; 5 SYN are immature, and can be spent by block 101 (in about 100 s)")
    );
    let last = json_lines(&mine(&["--json"])).pop().unwrap();
    assert_eq!(last["earnings"]["earned"], "10000000000000000000");
    let [web, account] =
        [&up["endpoints"]["nodes"][0]["web"], &last["reward_to"]].map(|text| text.as_str().unwrap());
    let Some(mut browser) = Browser::open(&format!("{web}/#/account/{account}")) else { return };
    browser.until_text("Earned by mining");
    browser.until_text("in part by block 101 (in about 99 s), in full by block 102");
    browser.allow_downloads(net.0.path());
    browser.click("button", "Download the statement");
    browser.until_text("includes 10 SYN of immature rewards");
}
