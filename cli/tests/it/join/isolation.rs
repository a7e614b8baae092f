//! Tests that a proof-of-work node reports the loss of its peers, and what it lost in a reorganisation.

use crate::init::{Node, start};
use crate::join::invitations::{Person, SHOP, wait_for_json_line, words};

const OTHER_MINER: &str = "0x0000000000000000000000000000000000001234";

impl Person {
    /// Runs a command against this person's node, and returns its JSON lines.
    fn run_against_own_node(&self, line: &str) -> crate::support::Ran {
        self.run(&format!("{line} --rpc {}", words(&self.listen)[1]))
    }
}

#[test]
fn a_founder_is_isolated_once_its_first_peer_has_left_until_it_is_declared_solo() {
    let founder = Person::new();
    let friend = Person::new();
    let (node, invitation) = founder.create_network();
    friend.run(&format!("init unused --invitation {invitation}")).json();
    assert_eq!(founder.until_status(|status| status["peers"] == 0)["isolated"], false);

    let (joined, _) = friend.join(&invitation, "ready");
    assert_eq!(friend.run("chain peers").json()["peers"].as_array().unwrap().len(), 1);
    let folder = founder.home.folder().join("ours");
    founder.until_status(|_| folder.join("peers.seen").exists());
    drop(joined);
    drop(node);
    let _ = std::fs::remove_file(folder.join("peers.dat"));

    let node = start(&founder.home, "ours");
    assert_eq!(founder.until_status(|status| status["ready"] == true)["isolated"], true);
    assert_eq!(founder.run_against_own_node("doctor").error_code(1), "isolated");
    let mined = founder.run_against_own_node(&format!("mine --to {SHOP} --blocks 1"));
    assert!(mined.code == 0 && mined.stdout.contains("has no peer"), "{mined:?}");
    drop(node);

    let settings = std::fs::read_to_string(folder.join("node.toml")).unwrap();
    std::fs::write(folder.join("node.toml"), settings.replace("[p2p]", "[p2p]\nsolo = true")).unwrap();
    let _node = start(&founder.home, "ours");
    assert_eq!(founder.until_status(|_| true)["isolated"], false);
    founder.run_against_own_node("doctor").json();
}

#[test]
fn join_and_doctor_report_the_rewards_and_payments_of_a_branch_that_was_mined_before_a_restart() {
    let founder = Person::new();
    let friend = Person::new();
    let account = friend.run("wallet new me").json()["address"].as_str().unwrap().to_owned();
    let (node, invitation) = founder.create_network_with_flags(&format!("--alloc {account}=100"));
    drop(friend.join(&format!("{invitation} --reward-to {SHOP}"), "earnings"));
    assert_eq!(founder.run_against_own_node(&format!("mine --to {OTHER_MINER} --blocks 8")).code, 0);
    drop(node);

    let (joined, _) = friend.join(&invitation, "joined");
    friend.until_status(|status| status["isolated"] == true);
    let sent = friend.run(&format!("wallet send --from me --to {SHOP} 7 --yes --wait submitted")).json();
    let payment = sent["id"].as_str().unwrap();
    assert_eq!(friend.run(&format!("mine --to {SHOP} --blocks 3")).code, 0);
    drop(joined);

    let _node = start(&founder.home, "ours");
    let mut joined = Node(friend.home.start(&words(&format!("join {invitation} --json"))));
    let report = wait_for_json_line(&mut joined, |line| line["event"] == "reorganisation");
    assert_eq!(report["own_blocks"], 3);
    assert_eq!(report["payments"][0]["id"], payment);
    friend.until_status(|status| {
        status["head"]["height"].as_u64() >= Some(8) && status["mempool"]["transactions"] == 1
    });
    let diagnosis = format!("{:?}", friend.home.run(&["doctor"]));
    assert!(diagnosis.contains(&format!("{SHOP} lost 15 SYN")), "{diagnosis}");
    assert!(diagnosis.contains(&format!("synod wallet cancel {payment}")), "{diagnosis}");
    friend.run(&format!("wallet cancel {payment} --wait submitted")).json();
}

#[test]
fn a_port_that_the_test_network_holds_is_freed_by_the_hint() {
    let (net, _) = crate::support::net::Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    let founder = Person::new();
    founder.run(&format!("init ours --difficulty 2 {}", founder.listen)).json();
    let config = founder.home.folder().join("ours/node.toml").display().to_string();
    let taken = net.rpc(0).replace("http://", "");
    let password = founder.home.folder().join("password").display().to_string();
    let check =
        ["node", "--check", "--config", &config, "--password-file", &password, "--rpc-listen", &taken];
    let hint = net.error(&check)["hint"].to_string();
    net.json(&words(hint.split('`').nth(1).unwrap())[1..]);
    net.json(&check);
}
