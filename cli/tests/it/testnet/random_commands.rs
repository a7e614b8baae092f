//! Runs a seeded random sequence of `testnet` commands, with killed processes, occupied ports and awkward
//! paths. After each step, the commands' output must match reality: the running processes, their ports, their
//! options and their time.
//!
//! The test identifies its processes by their working directory, independently of how the commands track
//! them.
//!
//! `SYNOD_WALKS` sets the number of seeds, which is one by default.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use synod_testnet::process::{Signal, is_paused, signal};
use synod_types::hash::sha256;

use crate::support::deadline::RunInTime;
use crate::support::net::Net;
use crate::support::{Ran, call_rpc, ports, ran};

const HOMES: [&str; 4] = ["os=linux", "it's a \"home\"", "node", "--größe $HOME"];
const STEPS: [fn(&mut Walk); 14] = [
    Walk::down,
    Walk::stop_and_start,
    Walk::kill_a_node,
    Walk::kill_the_start_command,
    Walk::pause,
    Walk::start_with_occupied_port,
    Walk::change_rpc_port,
    Walk::up_with_conflicting_option,
    Walk::join,
    Walk::move_time,
    Walk::save_and_restore,
    Walk::corrupt_a_pid_file,
    Walk::rename,
    Walk::delete,
];

struct Walk {
    net: Net,
    dice: u64,
    home: PathBuf,
    ports: u16,
    rpc_port: u16,
    chain_id: u64,
    ordering: &'static str,
    nodes: usize,
    running: BTreeSet<usize>,
    ahead_ms: u64,
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn the_output_of_random_testnet_commands_matches_the_running_processes() {
    let number = |name| std::env::var(name).map_or(1, |text| text.parse::<u64>().unwrap());
    for seed in (number("SYNOD_WALK_SEED")..).take(number("SYNOD_WALKS") as usize) {
        eprintln!("replay: SYNOD_WALK_SEED={seed} cargo test -p synod-cli --test it random_commands::");
        let mut walk = Walk::new(seed);
        let mut steps = STEPS.to_vec();
        while !steps.is_empty() {
            steps.swap_remove(walk.random_below(steps.len()))(&mut walk);
            walk.assert_status_matches_model();
        }
        walk.down();
        walk.until_all_have_ended();
    }
}

impl Walk {
    fn new(seed: u64) -> Self {
        let net = Net::new();
        let ports = ports();
        let home = net.0.path().join(HOMES[0]);
        let ordering = ["zab", "pow", "paxos"][seed as usize % 3];
        let running = BTreeSet::new();
        let mut walk = Self {
            net,
            dice: seed,
            home,
            ports,
            rpc_port: ports,
            chain_id: 7,
            ordering,
            nodes: 2,
            running,
            ahead_ms: 0,
        };
        walk.create_network();
        walk
    }

    fn create_network(&mut self) {
        let Self { ordering, chain_id, rpc_port, ports, .. } = *self;
        let [p2p, web, getwork] = [8, 32, 40].map(|at| ports + at);
        let idle = if ordering == "pow" { "--mine 0" } else { "" };
        self.assert_creates_network(&format!(
            "up --ordering {ordering} {idle} --nodes 2 --no-sync --chain-id {chain_id} --rpc-port {rpc_port} \
             --p2p-port {p2p} --web-port {web} --getwork-port {getwork}"
        ));
    }

    fn assert_creates_network(&mut self, line: &str) {
        // A reset asks before it deletes a snapshot.
        let consent = if line.starts_with("reset") { " --yes" } else { "" };
        assert_eq!(self.run(&format!("{line}{consent}")).json()["created"], true);
        self.nodes = 2;
        self.running = [0, 1].into();
        self.ahead_ms = 0;
    }

    fn up(&mut self) {
        let stopped: Vec<usize> = (0..self.nodes).filter(|node| self.running.insert(*node)).collect();
        assert_eq!(self.run("up").json()["started"], node_names(stopped));
    }

    fn down(&mut self) {
        let line = ["down", "down --kill"][self.random_below(2)];
        assert_eq!(self.run(line).json()["nodes"], node_names(std::mem::take(&mut self.running)));
    }

    fn stop_and_start(&mut self) {
        let to_stop = self.random_below(self.nodes);
        let to_start = self.random_below(self.nodes);
        assert_eq!(
            self.run(&format!("stop {to_stop}")).json()["state"] == "stopped",
            self.running.remove(&to_stop)
        );
        self.run(&format!("start {to_start}")).json();
        self.running.insert(to_start);
    }

    fn kill_a_node(&mut self) {
        self.up();
        let node = self.random_below(self.nodes);
        signal(self.node_processes()[&node], Signal::KILL);
        let folder = self.home.join(format!("testnet/node{node}"));
        self.net.until("its end", || !synod_node::home::is_locked(&folder));
        self.running.remove(&node);
    }

    fn kill_the_start_command(&mut self) {
        self.down();
        let mut start = self.command("start 1").stdout(Stdio::null()).spawn().unwrap();
        self.net.until("a node", || !self.node_processes().is_empty());
        start.kill().unwrap();
        start.wait().unwrap();
        self.running.insert(1);
        self.down();
    }

    fn begin_a_pause(&mut self) {
        self.up();
        self.run("fault pause 1").json();
        self.net.until("the pause", || is_paused(self.node_processes()[&1]));
        assert_eq!(self.run("status").json()["nodes"][1]["state"], "unresponsive");
    }

    fn pause(&mut self) {
        self.begin_a_pause();
        assert_eq!(self.run("up").error_code(1), "paused");
        assert_eq!(self.run("down").json()["ended_faults"], json!(["pause"]));
        self.running.clear();
    }

    fn start_with_occupied_port(&mut self) {
        self.down();
        let address = format!("127.0.0.1:{}", self.rpc_port);
        let other = TcpListener::bind(&address).unwrap();
        let started = self.run("up").json();
        assert_eq!(started["moved"][0]["from"], address);
        self.check_node(0, started["moved"][0]["to"].as_str().unwrap());
        drop(other);
        self.run("down").json();
        self.net.until("a free port", || TcpStream::connect(&address).is_err());
        self.up();
    }

    /// The first node gets the port of the second one.
    fn change_rpc_port(&mut self) {
        self.rpc_port += 1;
        let line = format!("up --rpc-port {}", self.rpc_port);
        if self.running.is_empty() {
            self.run(&line).json();
        } else {
            self.hinted_commands(&line).iter().for_each(|line| drop(self.run(line).json()));
        }
        self.running = (0..self.nodes).collect();
    }

    fn up_with_conflicting_option(&mut self) {
        let other = ["--faults", "--seed 5", "--native-as-type-2", "--fork cancun"][self.random_below(4)];
        self.hinted_commands(&format!("up {other}"));
        assert_eq!(self.run("reset --nodes 99 --yes").error_code(2), "node_count");
        self.assert_status_matches_model();
        self.chain_id += 1;
        let line = format!("up {other} --chain-id {}", self.chain_id);
        self.assert_creates_network(&self.hinted_commands(&line).pop().unwrap());
        assert_eq!(self.run(&line).json()["started"], json!([]));
    }

    fn join(&mut self) {
        assert_eq!(self.run("join").json()["nodes"], node_names([self.nodes]));
        self.running.insert(self.nodes);
        self.nodes += 1;
    }

    fn move_time(&mut self) {
        self.ahead_ms += 86_400_000;
        assert_eq!(self.run("time +1d").json()["ahead_ms"], self.ahead_ms);
    }

    fn save_and_restore(&mut self) {
        let saved = self.ahead_ms;
        self.run("snapshot saved").json();
        self.move_time();
        self.assert_status_matches_model();
        self.run("restore saved").json();
        self.running = (0..self.nodes).collect();
        self.ahead_ms = saved;
    }

    /// The file names another node, which must not get the signal.
    fn corrupt_a_pid_file(&mut self) {
        self.up();
        std::fs::write(self.home.join("testnet/node0/node.pid"), self.node_processes()[&1].to_string())
            .unwrap();
        assert_eq!(self.run("stop 0 --kill").json()["state"], "stopped");
        self.running.remove(&0);
    }

    fn rename(&mut self) {
        self.up();
        let name = HOMES[1 + self.random_below(3)];
        let old = std::mem::replace(&mut self.home, self.net.0.path().join(name));
        std::fs::rename(old, &self.home).unwrap();
        self.running.clear();
        if self.random_below(2) == 0 { self.up() } else { drop(self.run("down").json()) }
    }

    fn delete(&mut self) {
        self.begin_a_pause();
        self.net.until("the deletion", || std::fs::remove_dir_all(&self.home).is_ok());
        self.until_all_have_ended();
        // An exiting process leaves the list before its sockets are closed, and `up` would avoid their ports.
        let rpc_ports = self.rpc_port..self.rpc_port + self.nodes as u16;
        let is_free = |port| TcpStream::connect(("127.0.0.1", port)).is_err();
        self.net.until("free ports", || rpc_ports.clone().all(is_free));
        self.create_network();
    }

    fn assert_status_matches_model(&self) {
        let processes = self.node_processes();
        let status = self.run("status").json();
        assert!(processes.keys().eq(&self.running), "{processes:?} run, and {:?} should", self.running);
        assert_eq!(status["nodes"].as_array().unwrap().len(), self.nodes);
        for node in 0..self.nodes {
            let reported = &status["nodes"][node];
            let url = format!("http://127.0.0.1:{}", self.rpc_port + node as u16);
            assert_eq!((&reported["pid"], &reported["rpc"]), (&json!(processes.get(&node)), &json!(url)));
            assert_eq!(reported["state"] != "stopped", self.running.contains(&node));
            if self.running.contains(&node) {
                self.check_node(node, &url);
            }
        }
    }

    fn check_node(&self, node: usize, url: &str) {
        let status = call_rpc(url, "synod_status", json!([])).unwrap();
        assert_eq!(
            json!([
                status["name"],
                status["chain_id"],
                status["ordering"],
                status["test_time"]["ahead_ms"].as_u64().unwrap_or(0)
            ]),
            json!([format!("node{node}"), self.chain_id, self.ordering, self.ahead_ms])
        );
    }

    /// The commands in the hint of a line that must be refused.
    fn hinted_commands(&self, line: &str) -> Vec<String> {
        let refusal = self.run(line).error(1);
        let commands = refusal["hint"].as_str().unwrap().rsplit(": ").next().unwrap().split(" && ");
        commands.map(|command| command.strip_prefix("synod testnet ").unwrap().to_owned()).collect()
    }

    fn until_all_have_ended(&self) {
        self.net.until("the end of all processes", || self.processes().is_empty());
    }

    fn processes(&self) -> Vec<i32> {
        let own = self.net.0.path().canonicalize().unwrap();
        let is_own = |process: &Path| process.join("cwd").read_link().is_ok_and(|folder| folder == own);
        let all = std::fs::read_dir("/proc").unwrap().flatten().filter(|entry| is_own(&entry.path()));
        all.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
    }

    /// The process of each node that runs, by the node's number.
    fn node_processes(&self) -> BTreeMap<usize, i32> {
        let numbered = |pid| {
            let line = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).ok()?;
            Some((line.split_once("/node.toml")?.0.rsplit("node").next()?.parse().ok()?, pid))
        };
        self.processes().into_iter().filter_map(numbered).collect()
    }

    #[allow(clippy::print_stderr, reason = "a failure shows the steps before it")]
    fn command(&self, line: &str) -> Command {
        eprintln!("$ synod testnet {line}");
        let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
        command.arg("testnet").args(line.split_whitespace()).arg("--json").current_dir(self.net.0.path());
        command.env_clear().envs(crate::support::node_environment()).env("SYNOD_HOME", &self.home);
        command.env("SYNOD_RPC_LISTEN", format!("127.0.0.1:{}", self.ports + 50));
        command
    }

    fn run(&self, line: &str) -> Ran {
        ran(self.command(line).output_in_time())
    }

    fn random_below(&mut self, bound: usize) -> usize {
        self.dice = u64::from_be_bytes(sha256(&[&self.dice.to_be_bytes()])[..8].try_into().unwrap());
        self.dice as usize % bound
    }
}

impl Drop for Walk {
    fn drop(&mut self) {
        self.processes().into_iter().for_each(|pid| signal(pid, Signal::KILL));
    }
}

fn node_names(nodes: impl IntoIterator<Item = usize>) -> Value {
    nodes.into_iter().map(|node| format!("node{node}")).collect()
}
