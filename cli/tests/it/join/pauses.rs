//! Tests a mined network after a pause, and with a wrong clock.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::init::{Node, start};
use crate::join::invitations::{Person, SHOP, words};
use crate::support::call_rpc;
use crate::support::net::Net;

const WEEK_SECONDS: u64 = 7 * 24 * 3_600;
const DIFFICULTY: u64 = 1 << 20;

impl Person {
    /// Creates a network in `ours` whose genesis is a week old, with a block interval of one second. The account
    /// `me` has money.
    fn init_a_week_ago(&self, forgives_pauses: bool) {
        let account = self.run("wallet new me").json()["address"].as_str().unwrap().to_owned();
        let time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() - WEEK_SECONDS;
        let rules = format!("--difficulty {DIFFICULTY} --spacing 1 --settled-depth 8 --time {time}");
        self.run(&format!("init draft {rules} --alloc {account}=100")).json();
        let text = std::fs::read_to_string(self.home.folder().join("draft/genesis.json")).unwrap();
        let mut genesis: Value = serde_json::from_str(&text).unwrap();
        assert_eq!(genesis["pow"]["forgive_pauses"], true);
        if !forgives_pauses {
            genesis["pow"].as_object_mut().unwrap().remove("forgive_pauses");
        }
        std::fs::write(self.home.folder().join("genesis.json"), genesis.to_string()).unwrap();
        self.run(&format!("init ours --genesis genesis.json {}", self.listen)).json();
    }

    fn start_own_node(&self) -> Node {
        let node = start(&self.home, "ours");
        self.until_status(|status| status["ready"] == true);
        node
    }

    fn own_rpc(&self) -> String {
        format!("http://{}", words(&self.listen)[1])
    }

    /// Returns a number from the Ethereum form of a block.
    fn block_field(&self, block: &str, field: &str) -> u64 {
        let block = call_rpc(&self.own_rpc(), "eth_getBlockByNumber", json!([block, false])).unwrap();
        u64::from_str_radix(&block[field].as_str().unwrap()[2..], 16).unwrap()
    }
}

fn has_warning(status: &Value, code: &str) -> bool {
    status["concerns"].as_array().into_iter().flatten().any(|concern| concern["code"] == code)
}

#[test]
fn difficulty_stays_near_its_level_after_a_week_without_blocks_also_on_restart_and_import() {
    let person = Person::new();
    person.init_a_week_ago(true);
    let mine = format!("mine --to {SHOP} --blocks 5 --priority normal --rpc {}", person.own_rpc());
    for _ in 0..2 {
        let _node = person.start_own_node();
        assert_eq!(person.run(&mine).code, 0);
        let difficulty = person.block_field("latest", "difficulty");
        assert!((DIFFICULTY / 4..DIFFICULTY * 6 / 10).contains(&difficulty), "{difficulty}");
    }
    person.run("chain export ours chain.archive").json();
    person.run("init copy --genesis genesis.json").json();
    person.run("chain import copy chain.archive").json();
}

#[test]
fn cheap_blocks_after_a_pause_settle_only_by_time_with_a_warning_and_free_no_nonce() {
    let person = Person::new();
    person.init_a_week_ago(false);
    let node = person.start_own_node();
    let rpc = format!("--rpc {}", person.own_rpc());
    let miner =
        Node(person.home.start(&words(&format!("mine --to {SHOP} --threads 1 --priority normal {rpc}"))));
    let deep = person.until_status(|status| has_warning(status, "low_work"));
    assert_eq!(deep["facts"]["settled_by_work_height"], "0");

    let warnings = |receipt: &Value| receipt["warnings"].to_string();
    let paid = person.run(&format!("wallet send --from me --to {SHOP} 7 --yes --wait final {rpc}")).json();
    assert_eq!(paid["status"], "settled");
    assert!(warnings(&paid).contains("settled only by time"), "{paid}");

    // If its block freed the nonce, the repeated command would retry the failed deployment with the next one.
    let deploy =
        format!("contract deploy 0xfe --from me --force --gas-limit 100000 --yes --wait final {rpc}");
    for _ in 0..2 {
        let failed = person.run(&deploy);
        assert_eq!(failed.code, 3, "{failed:?}");
    }
    let sender = json!([paid["from"], "pending"]);
    assert_eq!(call_rpc(&person.own_rpc(), "eth_getTransactionCount", sender).unwrap(), "0x2");

    drop(miner);
    let settled = person.block_field("finalized", "number");
    assert!(settled > paid["height"].as_u64().unwrap());
    drop(node);
    let _node = person.start_own_node();
    assert!(person.block_field("finalized", "number") >= settled);
}

#[test]
fn only_the_node_with_a_fast_clock_is_warned_about_its_clock_and_its_branch() {
    let (net, _) = Net::up(&["--ordering", "pow", "--nodes", "3", "--mine", "0", "--no-sync"]);
    let rpc = net.rpc(0);
    let status = |node| net.json(&["chain", "status", "--rpc", &net.rpc(node)]);
    net.json(&["testnet", "fault", "clock", "+10m", "0"]);
    net.until("the warning about the clock", || has_warning(&status(0), "clock"));

    let mined = net.synod(&["mine", "--to", "dev5", "--blocks", "1", "--priority", "normal", "--rpc", &rpc]);
    let output_text = String::from_utf8_lossy(&[mined.stdout, mined.stderr].concat()).into_owned();
    assert!(output_text.contains("ahead of those of other nodes"), "{output_text}");
    net.until("the warning about the branch", || has_warning(&status(0), "private_branch"));
    assert_eq!(status(0)["ready"], true);
    for node in [1, 2] {
        let status = status(node);
        assert!(!has_warning(&status, "clock") && !has_warning(&status, "clock_disputed"), "{status}");
    }
    let paid = net.json(&[
        "wallet",
        "send",
        "--from",
        "dev0",
        "--to",
        "dev1",
        "1",
        "--wait",
        "submitted",
        "--rpc",
        &rpc,
    ]);
    assert!(paid["warnings"].to_string().contains("no peer has this node's newest blocks"), "{paid}");
}
