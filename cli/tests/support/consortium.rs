//! Runs a real committee and its followers, with the settings that `synod init` writes. Unlike a test network, it has
//! encrypted keys and heartbeat blocks, and the faults come from outside the nodes.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::Value;
use synod_api::client::{Url, http};
use synod_ledger::testing;
use synod_test_features::wait::poll;

use super::deadline::{RunInTime, request_timeout};
use super::process::Node;
use super::{Home, Ran, ports, ran};

/// The maximum number of nodes.
const NODE_LIMIT: usize = 16;
/// The genesis funds the wallet's account `alice`, and this many of [`testing::account`].
pub const FUNDED_ACCOUNTS: u64 = 16;

/// The nodes are numbered from 0, members first.
pub struct Consortium {
    /// This field precedes `home`, so that the processes end before their directories are removed.
    processes: Vec<Option<Node>>,
    pub home: Home,
    first_port: u16,
    peer_addresses: Vec<String>,
    fault_library: Option<PathBuf>,
}

impl Consortium {
    /// Creates the members' data directories, and starts no node.
    pub fn create(ordering: &str, members: usize) -> Self {
        let mut net = Self {
            processes: Vec::new(),
            home: Home::new(),
            first_port: ports(),
            peer_addresses: Vec::new(),
            fault_library: None,
        };
        net.home.run(&["wallet", "new", "alice", "--json"]).json();
        let mut init = net.home.command(&["init", "net", "--ordering", ordering, "--alloc", "alice=1000"]);
        init.args((0..FUNDED_ACCOUNTS).map(|number| format!("--alloc={}=1000", testing::account(number))));
        init.args((0..members).map(|node| format!("--node=node{node}={}", net.address(node))));
        net.add_nodes(init);
        net
    }

    /// Creates a follower that knows only the node `peer`, and returns its number.
    pub fn add_follower(&mut self, peer: usize) -> usize {
        let node = self.processes.len();
        let mut init =
            self.home.command(&["init", &format!("net/node{node}"), "--genesis", "net/genesis.json"]);
        init.args(["--address", &self.address(node), "--bootstrap", &self.peer_addresses[peer]]);
        self.add_nodes(init);
        node
    }

    /// Prepares the nodes that start from now on for [`Self::hang_volume`] and [`Self::drop_peer_traffic`]. Needs glibc.
    pub fn enable_faults(&mut self) {
        let library = self.home.folder().join("faults.so");
        let mut compile = Command::new("cc");
        compile.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures"));
        compile.args(["-shared", "-fPIC", "hung_volume.c", "firewall.c", "-o"]).arg(&library);
        let compiled = ran(compile.output_in_time());
        assert_eq!(compiled.code, 0, "{compiled:?}");
        self.fault_library = Some(library);
    }

    /// Starts all nodes, and waits until they serve clients and the members vote.
    pub fn start_all(&mut self) {
        for node in 0..self.processes.len() {
            self.start(node);
        }
        for node in 0..self.processes.len() {
            self.until("a ready node", || self.passes(node, "/ready/voting"));
        }
    }

    pub fn start(&mut self, node: usize) {
        let mut command = self.node_command(node);
        command.arg("--log-file").arg(self.log_file(node)).stdout(Stdio::null());
        if let Some(library) = &self.fault_library {
            command.env("LD_PRELOAD", library);
            command.env("HUNG_DISK", self.control_file(node, "hung"));
            command.env("BLOCKED_PORTS", self.control_file(node, "blocked"));
        }
        self.processes[node] = Some(Node(command.spawn().unwrap()));
    }

    pub fn stop(&mut self, node: usize) {
        assert_eq!(self.processes[node].take().unwrap().terminate(), 0);
    }

    pub fn crash(&mut self, node: usize) {
        self.processes[node] = None;
    }

    /// Blocks the node's calls on its data directory.
    pub fn hang_volume(&self, node: usize) {
        std::fs::write(self.control_file(node, "hung"), format!("/net/node{node}")).unwrap();
    }

    pub fn recover_volume(&self, node: usize) {
        std::fs::remove_file(self.control_file(node, "hung")).unwrap();
    }

    /// Drops the data of the node's peer connections that one of `listeners` has accepted.
    pub fn drop_peer_traffic(&self, node: usize, listeners: RangeInclusive<usize>) {
        let ports = format!("{} {}", self.port(*listeners.start()), self.port(*listeners.end()));
        std::fs::write(self.control_file(node, "blocked"), ports).unwrap();
    }

    /// Drops the data of all the node's peer connections.
    pub fn cut_off(&self, node: usize) {
        self.drop_peer_traffic(node, 0..=NODE_LIMIT - 1);
    }

    pub fn folder(&self, node: usize) -> PathBuf {
        self.home.folder().join(format!("net/node{node}"))
    }

    pub fn pid(&self, node: usize) -> u32 {
        self.processes[node].as_ref().unwrap().0.id()
    }

    /// Returns the address of a node's RPC, as `HOST:PORT`.
    pub fn rpc(&self, node: usize) -> String {
        self.address(NODE_LIMIT + node)
    }

    /// Returns the address of a node's web server, as `HOST:PORT`.
    pub fn web(&self, node: usize) -> String {
        self.address(2 * NODE_LIMIT + node)
    }

    /// Returns the whole response of a node's web server, or nothing if the node is down.
    pub fn get(&self, node: usize, path: &str) -> String {
        let url = Url::parse(&format!("{}{path}", self.web(node))).unwrap();
        http::get(&url, request_timeout()).unwrap_or_default()
    }

    pub fn passes(&self, node: usize, path: &str) -> bool {
        self.get(node, path).starts_with("HTTP/1.1 200")
    }

    /// Runs `synod node --probe` with these further arguments.
    pub fn probe(&self, node: usize, arguments: &[&str]) -> Ran {
        ran(self.node_command(node).arg("--probe").args(arguments).output_in_time())
    }

    /// Runs `synod node token`, and returns its result.
    pub fn token(&self, node: usize, arguments: &[&str]) -> Value {
        let mut command = self.home.command(&["node", "token", "--json", "--config"]);
        ran(command.arg(self.folder(node).join("node.toml")).args(arguments).output_in_time()).json()
    }

    /// Waits until a condition holds. A failure shows the nodes' logs.
    #[track_caller]
    pub fn until(&self, what: &str, mut holds: impl FnMut() -> bool) {
        assert!(poll(|| holds().then_some(())).is_some(), "timed out waiting for {what}{}", self.logs());
    }

    /// Returns the ends of the nodes' logs.
    pub fn logs(&self) -> String {
        super::net::logs_in(&self.home.folder().join("net"))
    }

    fn add_nodes(&mut self, mut init: Command) {
        let made = ran(init.arg("--json").output_in_time()).json();
        for node in made["nodes"].as_array().unwrap() {
            self.peer_addresses.push(node["address"].as_str().unwrap().to_owned());
            self.processes.push(None);
        }
    }

    fn node_command(&self, node: usize) -> Command {
        let mut command =
            self.home.command(&["node", "--rpc-listen", &self.rpc(node), "--web-listen", &self.web(node)]);
        command.arg("--config").arg(self.folder(node).join("node.toml"));
        command
    }

    fn log_file(&self, node: usize) -> PathBuf {
        self.folder(node).join("logs/node.log")
    }

    fn control_file(&self, node: usize, fault: &str) -> PathBuf {
        self.home.folder().join(format!("{fault}-{node}"))
    }

    fn address(&self, offset: usize) -> String {
        format!("127.0.0.1:{}", self.port(offset))
    }

    fn port(&self, offset: usize) -> usize {
        usize::from(self.first_port) + offset
    }
}
