//! Tests that nodes can join by invitation and keep running without the inviter, and that a test network runs
//! with the container flags.

use std::io::{BufRead, BufReader};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::init::{Node, start, until};
use crate::support::deadline::{RunInTime, with_kill_deadline};
use crate::support::{self, Home, Ran};

pub(crate) const SHOP: &str = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
const HARDHAT: &str = "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266";

/// Somebody with a home and ports of their own.
pub(crate) struct Person {
    pub(crate) home: Home,
    pub(crate) listen: String,
}

pub(crate) fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

impl Person {
    pub(crate) fn new() -> Self {
        let [rpc, p2p, web] = [(); 3].map(|()| synod_network::ports::unused().unwrap());
        Self {
            home: Home::new(),
            listen: format!("--rpc-listen {rpc} --p2p-listen {p2p} --web-listen {web}"),
        }
    }

    pub(crate) fn run(&self, line: &str) -> Ran {
        self.home.run(&words(&format!("{line} --json")))
    }

    /// Makes and starts a network. Returns its node and an invitation.
    pub(crate) fn create_network(&self) -> (Node, String) {
        self.create_network_with_flags("")
    }

    /// The same with further flags for `synod init`.
    pub(crate) fn create_network_with_flags(&self, flags: &str) -> (Node, String) {
        self.run(&format!("init ours --difficulty 2 {flags} {}", self.listen)).json();
        assert_eq!(self.run("node --probe --config ours/node.toml").error_code(4), "unreachable");
        let node = start(&self.home, "ours");
        until(&self.home, &words("node --probe --config ours/node.toml --json"), |probe| {
            probe["ready"] == true
        });
        (node, self.home.run(&words("invite --config ours/node.toml")).stdout)
    }

    /// Joins, and waits for the first event of this kind.
    pub(crate) fn join(&self, arguments: &str, event: &str) -> (Node, Value) {
        let mut node = Node(self.home.start(&words(&format!("join {arguments} {} --json", self.listen))));
        let found = wait_for_json_line(&mut node, |line| line["event"] == event);
        (node, found)
    }

    /// Waits until the address book on disk has so many reached peers. `folder` gets the genesis hash.
    fn until_peers_are_stored(&self, folder: impl Fn(&str) -> String, peers: usize) {
        self.until_status(|status| {
            let genesis = status["genesis_hash"].as_str().unwrap();
            let folder = self.home.folder().join(folder(genesis));
            synod_node::discovery::read_book(&folder, genesis.parse().unwrap()).reachable().len() >= peers
        });
    }

    pub(crate) fn until_status(&self, holds: impl Fn(&Value) -> bool) -> Value {
        until(&self.home, &["chain", "status", "--json", "--rpc", words(&self.listen)[1]], holds)
    }
}

pub(crate) fn wait_for_json_line(process: &mut Node, fits: impl Fn(&Value) -> bool) -> Value {
    let lines = BufReader::new(process.0.stdout.take().unwrap()).lines();
    let mut events = lines.map(|line| serde_json::from_str(&line.unwrap()).unwrap());
    let found = with_kill_deadline(process.0.id(), || events.find(fits));
    found.unwrap_or_else(|| panic!("{:?}", std::io::read_to_string(process.0.stderr.take().unwrap())))
}

/// The last person mines a block, and all others get it.
fn mine_block_and_wait_for_all(people: &[Person]) {
    let miner = people.last().unwrap();
    assert_eq!(miner.run(&format!("mine --to {SHOP} --blocks 1")).code, 0);
    let tip = miner.until_status(|_| true)["head"]["hash"].clone();
    for person in people {
        person.until_status(|status| status["head"]["hash"] == tip);
    }
}

/// Returns how long the survivors have needed for a common new tip.
fn time_agreement_after_founder_stops(count: usize) -> Duration {
    let founder = Person::new();
    let (first, invitation) = founder.create_network();
    let people: Vec<Person> = (0..count).map(|_| Person::new()).collect();
    let join_all =
        || -> Vec<Node> { people.iter().map(|person| person.join(&invitation, "joined").0).collect() };
    let mut nodes = join_all();
    for person in &people {
        person.until_peers_are_stored(|genesis| format!("networks/{}", &genesis[2..10]), count.min(4));
    }
    // Two random peers join the inviter. The same order 25 times has a chance below 2^-60.
    let peers = || founder.run("invite --config ours/node.toml").json()["peers"].take();
    founder.until_peers_are_stored(|_| "ours".to_owned(), 3);
    let named = peers();
    assert!(named.as_array().unwrap().len() == 3 && (0..24).any(|_| peers() != named), "{named}");
    drop(first);
    nodes.drain(..count / 3);
    let killed = Instant::now();
    mine_block_and_wait_for_all(&people[count / 3..]);
    let needed = killed.elapsed();
    drop(nodes);
    let _nodes = join_all();
    for person in &people {
        person.until_status(|status| status["head"]["height"] != 0);
    }
    mine_block_and_wait_for_all(&people);
    needed
}

#[test]
fn three_nodes_keep_agreeing_on_new_blocks_after_the_founder_stops() {
    time_agreement_after_founder_stops(3);
}

#[test]
#[ignore = "long: .ci/long runs it"]
#[allow(clippy::print_stdout)]
fn thirty_nodes_keep_agreeing_on_new_blocks_after_the_founder_stops() {
    let needed = time_agreement_after_founder_stops(30);
    println!("one tip after {needed:?}");
    assert!(needed < Duration::from_secs(30));
}

#[test]
fn a_newer_invitation_is_saved() {
    let founder = Person::new();
    let guest = Person::new();
    let (_node, invitation) = founder.create_network();
    drop(guest.join(&format!("{invitation} mine"), "joined"));
    let moved = synod_network::ports::unused().unwrap();
    let newer = founder.run(&format!("invite --config ours/node.toml --address {moved}")).json();
    drop(guest.join(&format!("{} mine", newer["invitation"].as_str().unwrap()), "joined"));
    let saved =
        synod_node::config::Config::read(&guest.home.folder().join("mine/node.toml")).unwrap().p2p.peers;
    assert_eq!(saved.len(), 2, "{saved:?}");
    assert_eq!(saved[0], newer["peers"][0]);
}

#[test]
fn an_invitation_passes_on_a_peers_host_name_which_outlasts_the_inviter() {
    let [founder, friend, guest] = [(); 3].map(|()| Person::new());
    let (node, invitation) = founder.create_network();
    let (_, port) = words(&friend.listen)[3].rsplit_once(':').unwrap();
    let _friend = friend.join(&format!("{invitation} --p2p-announce localhost:{port}"), "ready");
    let invitation = until(&founder.home, &words("invite --config ours/node.toml --json"), |invited| {
        invited["peers"].to_string().contains(&format!("/dns/localhost/tcp/{port}"))
    });
    drop(node);

    let _guest = guest.join(&format!("{} new", invitation["invitation"].as_str().unwrap()), "ready");
    // A configured name would be dialled wherever its owner points it.
    let settings = std::fs::read_to_string(guest.home.folder().join("new/node.toml")).unwrap();
    assert!(!settings.contains("/dns/localhost"), "{settings}");
}

#[test]
fn invite_warns_of_an_address_whose_family_has_no_listener() {
    let founder = Person::new();
    founder.run(&format!("init ours --difficulty 2 {}", founder.listen)).json();
    let invited = founder.home.run(&words("invite --config ours/node.toml --address [::1]:30300"));
    assert!(invited.stderr.contains("[::1]:30300 will not work"), "{}", invited.stderr);
}

#[test]
fn the_hints_of_join_lead_to_a_node_that_can_invite() {
    let founder = Person::new();
    let guest = Person::new();
    let (_first, invitation) = founder.create_network();
    let hint =
        |flags: &str, code| guest.run(&format!("join {invitation} {flags}")).error(code)["hint"].to_string();
    std::fs::copy(founder.home.folder().join("ours/genesis.json"), guest.home.folder().join("genesis.json"))
        .unwrap();
    assert!(hint(".", 2).contains("--genesis"));
    let on_taken_ports = format!("new --genesis genesis.json {}", founder.listen);
    assert!(hint(&format!("{on_taken_ports} --mine 1"), 2).contains("wallet new"));
    let with_variable = |line: &str, account: &str| {
        support::ran(
            guest.home.command(&words(line)).arg("--json").env("SYNOD_REWARD_TO", account).output_in_time(),
        )
    };
    let join = format!("join {invitation} {on_taken_ports} --mine 1");
    assert!(with_variable(&join, SHOP).error(1)["hint"].to_string().contains("--p2p-listen"));
    for line in [&join, "node --check --config new/node.toml"] {
        assert_eq!(with_variable(line, HARDHAT).error_code(2), "dev_account");
    }
    let _node = guest.join(&format!("{invitation} new --mine 0"), "ready");
    let listen = words(&guest.listen);
    let invited = guest.run(&format!("invite --config new/node.toml --rpc {}", listen[1])).json();
    assert!(invited["peers"][0].to_string().contains(&listen[3].replace(':', "/tcp/")), "{invited}");
}

#[test]
fn a_closed_network_admits_a_node_only_after_the_printed_commands_are_run() {
    let founder = Person::new();
    let guest = Person::new();
    let [a, b, c, rpc, other_rpc] = [(); 5].map(|()| synod_network::ports::unused().unwrap());
    founder.run("wallet new alice").json();
    founder
        .run(&format!(
            "init . --ordering paxos --closed --alloc alice=9 --node a={a} --node b={b} --node c={c}"
        ))
        .json();
    let invitation = founder.home.run(&words("invite --config a/node.toml")).stdout;
    let _members = [("a", rpc), ("b", other_rpc)].map(|(name, rpc)| {
        let listen = format!("--rpc-listen {rpc} --web-listen 127.0.0.1:0");
        Node(
            founder
                .home
                .start(&words(&format!("node --config {name}/node.toml --log-file {name}/log {listen}"))),
        )
    });
    until(&founder.home, &words(&format!("chain status --rpc {rpc} --json")), |status| {
        status["ready"] == true
    });
    assert_eq!(guest.run(&format!("init mine --invitation {invitation}")).error_code(1), "closed_network");
    guest.run("init other --difficulty 2").json();
    let wrong = guest.run(&format!("init mine --invitation {invitation} --genesis other/genesis.json"));
    assert_eq!(wrong.error_code(6), "wrong_network");

    std::fs::copy(founder.home.folder().join("genesis.json"), guest.home.folder().join("copy")).unwrap();
    let (node, refused) = guest.join(&format!("{invitation} mine --genesis copy"), "refused");
    let allow = refused["message"]
        .as_str()
        .unwrap()
        .split_once("synod ")
        .unwrap()
        .1
        .replace("FOLDER", "a --member b");
    founder.run(&format!("{allow} --rpc {rpc} --member-password-file password")).json();
    support::retry_until_ready(|| {
        founder.run(&format!("validator submit change.json --from alice --yes --rpc {rpc}"))
    })
    .json();
    let status = guest.until_status(|status| status["peers"] == 2);
    assert_eq!(status["reach"]["reachable_peers"], Value::Null);
    assert_eq!(node.terminate(), 0);
    let checked = guest.home.run(&words("node --check --config mine/node.toml"));
    assert!(checked.code == 0 && !format!("{checked:?}").contains("p2p.peers"), "{checked:?}");

    let other = format!(r#"{{"chain_id":1,"genesis_hash":"0x{:064}","testnet":true}}"#, 1);
    std::fs::write(guest.home.folder().join("wallet/network.json"), other).unwrap();
    let (_node, joined) = guest.join(&format!("{invitation} mine"), "joined");
    let switch = format!("{} --json", joined["switch_wallet"].as_str().unwrap());
    until(&guest.home, &words(&switch)[1..], |_| true);
    guest.run(&format!("wallet balance {SHOP}")).json();
}

#[test]
fn a_foreground_test_network_logs_to_stdout_and_stops_with_its_command() {
    let home = Home::new();
    let ports = support::port_flags();
    let flags = words("--foreground --ordering paxos --nodes 1 --no-sync --json");
    let mut front = Node(home.start(&support::net::testnet_up_arguments(&flags, &ports)));
    wait_for_json_line(&mut front, |line| {
        line["line"].as_str().is_some_and(|line| line.contains("the node is up"))
    });
    assert_eq!(home.run(&words("testnet up --listen 0.0.0.0 --json")).error_code(1), "other_options");
    assert_eq!(front.terminate(), 0);
    assert!(!synod_node::home::is_locked(&home.folder().join("testnet/node0")));
}
