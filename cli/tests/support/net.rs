//! Runs a test network of real processes in its own directory.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};
use synod_api::client::{self, Url, http};
use synod_test_features::wait::{DEADLINE, poll};
use synod_types::test_accounts::WELL_KNOWN;

use super::deadline::{RunInTime, request_timeout};
use super::{Ran, node_environment, port_flags, ran, retry_until_ready};

/// A payment. `--rpc` selects the node.
pub const PAY: [&str; 8] = ["wallet", "send", "--from", "dev1", "--to", "dev5", "1", "--yes"];

/// A network in a folder of its own, taken down with the test, and the height of the last payment.
pub struct Net(pub tempfile::TempDir, AtomicU64);

impl Net {
    /// A folder without a network.
    pub fn new() -> Self {
        Self(tempfile::tempdir().unwrap(), AtomicU64::new(0))
    }

    pub fn up(arguments: &[&str]) -> (Self, Value) {
        let net = Self::new();
        let started = net.json(&testnet_up_arguments(arguments, &port_flags()));
        (net, started)
    }

    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
        command.args(arguments).env("SYNOD_HOME", self.0.path()).env_remove("SYNOD_RPC");
        command.envs(node_environment());
        command
    }

    #[track_caller]
    pub fn synod(&self, arguments: &[&str]) -> Output {
        self.command(arguments).output_in_time()
    }

    /// The error of a command that must fail, with its exit code added as `exit`.
    #[track_caller]
    pub fn error(&self, arguments: &[&str]) -> Value {
        let output = self.synod(&[arguments, &["--json"]].concat());
        assert!(!output.status.success(), "{output:?}");
        let last = serde_json::Deserializer::from_slice(&output.stderr).into_iter::<Value>().last();
        let mut error = last.and_then(Result::ok).unwrap_or_else(|| panic!("{output:?}"))["error"].take();
        error["exit"] = output.status.code().into();
        error
    }

    /// Checks that a command fails, and that its error has these words. Returns the error.
    #[track_caller]
    pub fn assert_fails_with(&self, arguments: &[&str], words: &str) -> Value {
        let error = self.error(arguments);
        assert!(error.to_string().contains(words), "{error}");
        error
    }

    /// The result of a command that must succeed. A change of the committee is repeated until enough members are
    /// ready for it.
    #[track_caller]
    pub fn json(&self, arguments: &[&str]) -> Value {
        let ended = retry_until_ready(|| ran(self.synod(&[arguments, &["--json"]].concat())));
        let Ran { code, stdout, stderr } = ended;
        assert_eq!(code, 0, "{arguments:?}: {stderr}{stdout}{}", logs(self.0.path()));
        serde_json::from_str(&stdout).unwrap_or_else(|error| panic!("{arguments:?}: {error}: {stdout}"))
    }

    /// Runs the command at the end of a hint.
    #[track_caller]
    pub fn follow_hint(&self, hint: &str) {
        let command = hint.rsplit_once("synod ").unwrap_or_else(|| panic!("no command in {hint}")).1;
        self.json(&command.split(' ').collect::<Vec<_>>());
    }

    /// Adds one node with `synod testnet join`.
    ///
    /// On a closed network, the command can start the node and then find too few members ready to list it.
    /// Repeating it, as [`Self::json`] does, would start a second node.
    #[track_caller]
    pub fn join(&self) {
        let ended = ran(self.synod(&["testnet", "join", "--json"]));
        if ended.is_refused_as_not_ready() {
            // Warnings may precede the error.
            let last: Value = serde_json::from_str(ended.stderr.lines().last().unwrap()).unwrap();
            self.follow_hint(last["error"]["hint"].as_str().unwrap());
        } else {
            assert_eq!(ended.code, 0, "{ended:?}{}", logs(self.0.path()));
        }
    }

    pub fn rpc(&self, node: usize) -> String {
        let text = std::fs::read_to_string(self.0.path().join("testnet/endpoints.json")).unwrap();
        let endpoints: Value = serde_json::from_str(&text).unwrap();
        endpoints["nodes"][node]["rpc"].as_str().unwrap().to_owned()
    }

    /// A node's `/metrics`, if the node responds.
    pub fn metrics(&self, node: usize) -> Option<String> {
        let text = std::fs::read_to_string(self.0.path().join("testnet/endpoints.json")).unwrap();
        let endpoints: Value = serde_json::from_str(&text).unwrap();
        let url =
            Url::parse(&format!("{}/metrics", endpoints["nodes"][node]["web"].as_str().unwrap())).unwrap();
        http::get(&url, request_timeout()).ok()
    }

    /// The value of a series in a node's `/metrics`.
    pub fn metric(&self, node: usize, series: &str) -> Option<u64> {
        let page = self.metrics(node)?;
        page.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok())
    }

    /// Runs `synod node --probe` for a node. `kind` is empty, or the probe's name.
    pub fn probe(&self, node: usize, kind: &str) -> Ran {
        let mut command = self.command(&["node", "--probe"]);
        command.args(kind.split_whitespace()).arg("--config").arg(self.folder(node).join("node.toml"));
        ran(command.output_in_time())
    }

    #[track_caller]
    pub fn until_probe_passes(&self, node: usize, kind: &str) {
        self.until(&format!("node{node} to pass the probe {kind:?}"), || self.probe(node, kind).code == 0);
    }

    #[track_caller]
    pub fn until_probe_fails(&self, node: usize, kind: &str, reason: &str) {
        self.until(&format!("node{node} to fail the probe {kind:?} with {reason:?}"), || {
            let probed = self.probe(node, kind);
            probed.code == 1 && probed.stderr.contains(reason)
        });
    }

    /// Waits for a node's status. Tests poll it often, so this calls the RPC instead of starting the CLI.
    #[track_caller]
    fn status(&self, node: usize) -> Value {
        let url = Url::parse(&self.rpc(node)).unwrap();
        let request = client::encode_request(1, "synod_status", json!([]));
        let status = poll(|| {
            let response = http::post(&url, &request, request_timeout()).ok()?;
            client::decode_response::<Value>(&response).unwrap().ok()
        });
        status.unwrap_or_else(|| panic!("node{node} does not respond{}", logs(self.0.path())))
    }

    pub fn head(&self, node: usize) -> (u64, String) {
        let head = &self.status(node)["head"];
        (head["height"].as_u64().unwrap(), head["hash"].as_str().unwrap().to_owned())
    }

    /// Makes a payment through a node. It must be final when the command returns. The node supplies the nonce, so it
    /// must first have the block with the previous payment.
    #[track_caller]
    pub fn pay(&self, node: usize) -> Value {
        self.pay_with_command(node, &PAY)
    }

    /// The same with another command line than [`PAY`].
    #[track_caller]
    pub fn pay_with_command(&self, node: usize, words: &[&str]) -> Value {
        self.until("the payment before", || self.head(node).0 >= self.1.load(Ordering::Relaxed));
        let paid = self.json(&[words, &["--rpc", &self.rpc(node)]].concat());
        assert_eq!((&paid["status"], &paid["succeeded"]), (&json!("settled"), &json!(true)), "{paid}");
        self.1.store(paid["height"].as_u64().unwrap(), Ordering::Relaxed);
        paid
    }

    /// Adds `count` blocks. Each is a payment, so on a busy machine a single command could exceed its deadline.
    #[track_caller]
    pub fn add_blocks(&self, count: u64) {
        const BLOCKS_PER_COMMAND: u64 = 20;
        let mut remaining = count;
        while remaining > 0 {
            let blocks = remaining.min(BLOCKS_PER_COMMAND);
            self.json(&["testnet", "mine", &blocks.to_string()]);
            remaining -= blocks;
        }
    }

    /// One of the facts that a node reports about its ordering.
    pub fn ordering_fact(&self, node: usize, name: &str) -> String {
        self.status(node)["facts"][name].as_str().unwrap_or_default().to_owned()
    }

    /// A fact that is a number.
    pub fn numeric_ordering_fact(&self, node: usize, fact: &str) -> u64 {
        self.ordering_fact(node, fact).parse().unwrap()
    }

    pub fn folder(&self, node: usize) -> PathBuf {
        self.0.path().join(format!("testnet/node{node}"))
    }

    /// Copies a stopped node's data directory, as a backup of its machine does.
    pub fn back_up(&self, node: usize) -> PathBuf {
        let copy = self.0.path().join(format!("copy{node}"));
        assert!(Command::new("cp").arg("-a").arg(self.folder(node)).arg(&copy).status().unwrap().success());
        copy
    }

    /// Replaces a stopped node's data directory with `backup`.
    pub fn restore(&self, node: usize, backup: &Path) {
        std::fs::remove_dir_all(self.folder(node)).unwrap();
        std::fs::rename(backup, self.folder(node)).unwrap();
    }

    pub fn until_fact(&self, node: usize, name: &str, value: &str) {
        self.until(&format!("node{node}: {name} {value}"), || self.ordering_fact(node, name) == value);
    }

    /// A short soak of a committee: kills under load, a kill of all members at once, a pause, an outage, a lost disk.
    #[track_caller]
    pub fn assert_survives_soak(&self) {
        let report = self.soak_committee(2, &[]);
        assert_eq!(report["violations"], json!([]), "{report}");
        let found = &report["committee"];
        assert!(found["reads"].as_u64() > Some(0), "{report}");
        assert_eq!(found["gaps_ms"].as_array().unwrap().len(), 2, "{report}");
        assert_eq!(found["disk_regained"], true, "{report}");
        assert!(report["acknowledged"].as_u64().unwrap() > 0, "{report}");
    }

    /// Runs a committee's soak test, and returns its report. Each round of the soak gets a whole deadline.
    pub fn soak_committee(&self, leader_kills: u32, flags: &[&str]) -> Value {
        // The soak also kills all members, pauses one, loses the quorum, and deletes a member's data.
        let rounds = leader_kills + 4;
        let mut soak = self.command(&["testnet", "soak", "--pause", "1", "--outage", "1", "--json"]);
        soak.args(["--kills", &leader_kills.to_string()]).args(flags);
        let ended = ran(soak.output_within(DEADLINE * rounds));
        assert_eq!(ended.code, 0, "{ended:?}{}", logs(self.0.path()));
        ended.json()
    }

    /// Fills the disk of node 0 in a network with `--faults`, and waits until the node has paused for free space.
    pub fn pause_for_a_full_disk(&self) {
        self.json(&["testnet", "fault", "disk", "0"]);
        self.until("the fault", || self.metric(0, "synod_disk_free_bytes") == Some(0));
        // The node notices the full disk only when a file must grow, here the journal of its mempool.
        let url = Url::parse(&self.rpc(0)).unwrap();
        let transaction = json!({ "from": WELL_KNOWN[0], "to": WELL_KNOWN[1] });
        let request = client::encode_request(1, "eth_sendTransaction", json!([transaction]));
        self.until("the pause", || {
            // The node closes its connections when it begins to pause.
            let _may_fail = http::post(&url, &request, request_timeout());
            self.ordering_fact(0, "serves_chain") == "false"
        });
    }

    /// Waits until these nodes have the same tip.
    pub fn until_same_tip(&self, nodes: &[usize]) {
        self.until("one tip", || {
            let heads: Vec<_> = nodes.iter().map(|node| self.head(*node)).collect();
            heads.array_windows().all(|[previous, next]| previous == next)
        });
    }

    /// Waits until a condition holds. A failure shows the nodes' logs.
    #[track_caller]
    pub fn until(&self, what: &str, mut holds: impl FnMut() -> bool) {
        let has_held = poll(|| holds().then_some(())).is_some();
        assert!(has_held, "timed out waiting for {what}{}", logs(self.0.path()));
    }
}

/// `synod testnet up` on ports of its own.
pub fn testnet_up_arguments<'a>(arguments: &[&'a str], ports: &'a [String]) -> Vec<&'a str> {
    let ports = ports.iter().map(String::as_str);
    ["testnet", "up"].into_iter().chain(arguments.iter().copied()).chain(ports).collect()
}

impl Drop for Net {
    fn drop(&mut self) {
        self.synod(&["testnet", "down", "--kill"]);
    }
}

/// The ends of the nodes' logs, for a failure's message.
pub fn logs(home: &Path) -> String {
    logs_in(&home.join("testnet"))
}

/// Like [`logs`], for the data directories in `network`.
pub fn logs_in(network: &Path) -> String {
    let mut text = String::new();
    for node in 0..16 {
        let path = network.join(format!("node{node}/logs/node.log"));
        if let Ok(log) = std::fs::read_to_string(path) {
            let lines: Vec<&str> = log.lines().collect();
            text += &format!("\n== node{node}\n{}", lines[lines.len().saturating_sub(15)..].join("\n"));
        }
    }
    text
}
