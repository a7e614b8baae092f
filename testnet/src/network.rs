//! The operations on a whole test network: creating, starting, stopping, inspecting and deleting it.
//!
//! If a node cannot be stopped, for example because another user started it, stopping and deleting fail
//! without changing anything.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::{Duration, Instant};

use serde::Serialize;
use synod_api::client::Credentials;
use synod_node::home::is_locked;
use synod_node::test_network::attack::Attack;

use crate::error::TestnetError;
use crate::folder::{Endpoint, Endpoints, Folder, Network, read_endpoints, read_genesis};
use crate::listen::Listen;
use crate::plan::{ImportedAccounts, Options, Plan};
use crate::ports::{self, Moved};
use crate::process::{self, State};
use crate::{gateway_process, proxy};

/// A handle to a test network on this machine.
#[derive(Debug)]
pub struct Testnet {
    synod: PathBuf,
    root: PathBuf,
    /// The path of the RPC token file, and each node's token by node name.
    tokens: Option<(PathBuf, BTreeMap<String, Credentials>)>,
}

/// The result of starting a test network.
#[derive(Debug, Clone, Serialize)]
pub struct Started {
    /// The addresses of the nodes.
    pub endpoints: Endpoints,
    /// The names of the nodes that this call started, which excludes nodes that were already running.
    pub started: Vec<String>,
    /// True if this call created the network.
    pub created: bool,
    /// The time from the start of the first process until the last node was ready, in milliseconds.
    pub ready_ms: u64,
    /// The nodes that got new ports because other programs use the old ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub moved: Vec<Moved>,
}

/// The time limit for newly started nodes to connect to each other.
const CONNECT_GRACE_PERIOD: Duration = Duration::from_secs(5);
/// The maximum number of attempts to start nodes whose ports are taken during startup.
const PORT_ATTEMPTS: usize = 12;

/// The process state of one node, as `synod testnet status` shows it.
#[derive(Debug, Clone, Serialize)]
pub struct NodeStatus {
    /// The node's name and addresses.
    #[serde(flatten)]
    pub endpoint: Endpoint,
    /// The node's state: `ready`, `starting`, `unresponsive` or `stopped`.
    pub state: &'static str,
    /// The node's process id, if known.
    pub pid: Option<i32>,
}

impl Testnet {
    /// Returns a handle to the network in the directory `root`, whose nodes run the executable `synod`.
    pub fn new(synod: &Path, root: &Path) -> Self {
        // Make the path absolute, because it is stored and later commands may run in another working
        // directory.
        let root = std::path::absolute(root).unwrap_or_else(|_| root.to_owned());
        Self { synod: synod.to_owned(), root, tokens: None }
    }

    /// Adds RPC tokens for nodes that require them. `by_name` maps node names to the tokens read from `file`.
    #[must_use]
    pub fn with_tokens(self, file: PathBuf, by_name: BTreeMap<String, Credentials>) -> Self {
        Self { tokens: Some((file, by_name)), ..self }
    }

    /// Returns the network's endpoints, with each node's RPC token attached.
    ///
    /// # Errors
    /// Fails if `endpoints.json` is missing ([`TestnetError::NoNetwork`]) or damaged.
    pub fn endpoints(&self) -> Result<Endpoints, TestnetError> {
        Ok(self.add_tokens(read_endpoints(&self.root)?))
    }

    fn add_tokens(&self, mut endpoints: Endpoints) -> Endpoints {
        for node in &mut endpoints.nodes {
            node.token = self.tokens.as_ref().and_then(|(_, tokens)| tokens.get(&node.name).cloned());
        }
        endpoints
    }

    /// Returns the network's directory.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Locks the network's directory, and cleans up after an interrupted snapshot restore or revert.
    ///
    /// # Errors
    /// Fails if another command keeps the lock, or if the cleanup fails.
    pub fn lock(&self) -> Result<Folder, TestnetError> {
        let folder = Folder::lock(&self.root)?;
        gateway_process::finish_revert(&self.root)?;
        self.recover_interrupted_restore(&folder)?;
        Ok(folder)
    }

    /// Locks the test network's directory before nodes are started. If the directory was moved, also kills
    /// the nodes that were started at its old path. Those nodes would soon exit by themselves, and must not
    /// be mistaken for running ones. Then adopts the addresses that the user has edited.
    fn lock_to_start(&self) -> Result<Folder, TestnetError> {
        let folder = self.lock()?;
        if folder.has_moved() {
            self.stop_all(&folder, true)?;
            folder.write_endpoints(&folder.endpoints()?)?;
        }
        if folder.has_network() {
            Self::adopt_edited_ports(&folder)?;
        }
        Ok(folder)
    }

    fn adopt_edited_ports(folder: &Folder) -> Result<(), TestnetError> {
        let mut network = folder.network()?;
        let mut endpoints = folder.endpoints()?;
        let targets = |network: &Network| Vec::from_iter(network.links.iter().map(|link| link.target));
        let old_targets = targets(&network);
        if !ports::adopt_edited_addresses(folder.root(), &mut endpoints, &mut network)? {
            return Ok(());
        }
        if targets(&network) != old_targets {
            stop_proxy(folder, &mut network)?;
        }
        folder.write_network(&network)?;
        folder.write_endpoints(&endpoints)
    }

    /// Reassigns the nodes' ports, starting from the base ports in `wanted`. Nodes that once moved because of
    /// a port conflict get their original ports back if those are free. If any node is running, changes
    /// nothing and returns false.
    ///
    /// # Errors
    /// Fails if there is no network, no port is free, or a file cannot be read or written.
    pub fn set_ports(&self, wanted: &Options) -> Result<bool, TestnetError> {
        let folder = self.lock_to_start()?;
        let mut network = folder.network()?;
        let mut endpoints = folder.endpoints()?;
        if endpoints.nodes.iter().any(|node| process::running_pid(node).is_some() || is_locked(&node.folder))
        {
            return Ok(false);
        }
        stop_proxy(&folder, &mut network)?;
        if wanted.rpc_port != network.options.rpc_port {
            gateway_process::stop(&self.root)?;
            gateway_process::require_port(&self.root, wanted)?;
        }
        if ports::reassign_from_base_ports(folder.root(), &mut endpoints, &mut network, wanted)? {
            folder.write_endpoints(&endpoints)?;
            folder.write_network(&network)?;
        }
        Ok(true)
    }

    /// Starts every node that is not running. If there is no network yet, creates one from `options` first.
    ///
    /// # Errors
    /// Returns a [`TestnetError`] if the network cannot be created or a node does not start. Nodes that did
    /// start keep running.
    pub fn up(&self, options: &Options) -> Result<Started, TestnetError> {
        let folder = self.lock_to_start()?;
        let created = !folder.has_network();
        if created {
            gateway_process::require_port(&self.root, options)?;
            folder.clear_leftovers()?;
            folder.write(&Plan::new(options)?, options)?;
        }
        self.start_all(&folder, created, &[])
    }

    /// Creates a network without starting it.
    ///
    /// # Errors
    /// Fails if the network's files cannot be written.
    pub fn make(&self, options: &Options) -> Result<Endpoints, TestnetError> {
        let folder = self.lock()?;
        if !folder.has_network() {
            folder.clear_leftovers()?;
        }
        folder.write(&Plan::new(options)?, options)
    }

    /// Starts every node that is not running, except those named in `left_out`.
    pub(crate) fn start_all(
        &self,
        folder: &Folder,
        created: bool,
        left_out: &[String],
    ) -> Result<Started, TestnetError> {
        Self::adopt_edited_ports(folder)?;
        let mut endpoints = self.add_tokens(folder.endpoints()?);
        let options = folder.network()?.options;
        gateway_process::require_port(&self.root, &options)?;
        Self::end_orphaned_faults(folder)?;
        // A paused node is an error, but must not keep the others from starting.
        let mut paused = None;
        for node in &endpoints.nodes {
            match process::prepare_start(node) {
                Err(error) if process::running_pid(node).is_some_and(process::is_paused) => {
                    paused = Some(error);
                }
                needs_start => drop(needs_start?),
            }
        }
        let begun = Instant::now();
        let mut started = Vec::new();
        let mut moved = Vec::new();
        let is_wanted =
            |node: &&Endpoint| !left_out.contains(&node.name) && process::running_pid(node).is_none();
        for attempt in 1.. {
            moved.extend(Self::replace_taken_ports(folder, &mut endpoints)?);
            let outcome = self
                .start_proxy(folder)
                .and_then(|()| self.start_nodes(endpoints.nodes.iter().filter(is_wanted), &mut started));
            match outcome {
                // The ports were free a moment ago, but another network or an outgoing connection may have taken one.
                Err(error) if ports::is_conflict(&error) && attempt < PORT_ATTEMPTS => ports::back_off(),
                outcome => {
                    outcome?;
                    break;
                }
            }
        }
        paused.map_or(Ok(()), Err)?;
        started.sort();
        wait_until_nodes_connected(&endpoints, left_out);
        if options.test_controls
            && let Some(address) = gateway_process::start(&self.synod, &self.root)?
        {
            endpoints.gateway = Some(format!("http://{address}"));
            folder.write_endpoints(&endpoints)?;
        }
        Ok(Started { started, created, ready_ms: milliseconds(begun.elapsed()), moved, endpoints })
    }

    /// Starts nodes that are stopped, waits for all of them, and adds those that became ready to `started`. Returns the
    /// first failure.
    pub(crate) fn start_nodes<'a>(
        &self,
        nodes: impl Iterator<Item = &'a Endpoint>,
        started: &mut Vec<String>,
    ) -> Result<(), TestnetError> {
        let mut children: Vec<(Child, &Endpoint)> = Vec::new();
        for node in nodes {
            children.push((process::start(&self.synod, node)?, node));
        }
        let mut outcome = Ok(());
        for (child, node) in &mut children {
            match process::wait_ready(child, node) {
                Ok(()) => started.push(node.name.clone()),
                Err(error) => outcome = outcome.and(Err(error)),
            }
        }
        outcome
    }

    /// Finds new ports for stopped nodes whose ports other programs use.
    fn replace_taken_ports(folder: &Folder, endpoints: &mut Endpoints) -> Result<Vec<Moved>, TestnetError> {
        let stopped = endpoints.nodes.iter().filter(|node| process::running_pid(node).is_none());
        let stopped: Vec<String> = stopped.map(|node| node.name.clone()).collect();
        let mut network = folder.network()?;
        let moved = ports::reassign_taken_ports(folder.root(), endpoints, &mut network, &stopped)?;
        if !moved.is_empty() {
            stop_proxy(folder, &mut network)?;
            folder.write_network(&network)?;
        }
        folder.write_endpoints(endpoints)?;
        Ok(moved)
    }

    /// Starts the fault proxy if the network's links pass through it. Call this before starting any node.
    fn start_proxy(&self, folder: &Folder) -> Result<(), TestnetError> {
        let mut network = folder.network()?;
        if network.proxy(folder.root()).is_some_and(proxy::answers) {
            return Ok(());
        }
        Self::end_orphaned_faults(folder)?;
        if network.links.is_empty() { Ok(()) } else { self.launch_proxy(folder, &mut network).map(drop) }
    }

    /// If the fault-injection proxy has died, ends the faults that it had applied to nodes, such as pauses
    /// and clock offsets.
    fn end_orphaned_faults(folder: &Folder) -> Result<(), TestnetError> {
        let network = folder.network()?;
        if network.proxy_control.is_some() && !network.proxy(folder.root()).is_some_and(proxy::answers) {
            proxy::forget(folder.root());
        }
        Ok(())
    }

    fn launch_proxy(&self, folder: &Folder, network: &mut Network) -> Result<SocketAddr, TestnetError> {
        let control = proxy::start(&self.synod, folder.root())?;
        network.proxy_control = Some(control);
        network.proxy_root = Some(folder.root().to_owned());
        folder.write_network(network)?;
        Ok(control)
    }

    /// Returns the address at which the fault-injection proxy accepts commands. In a network created without
    /// `--faults`, the proxy carries no traffic and is needed only for faults such as pausing a node, so this
    /// method starts it on demand.
    ///
    /// # Errors
    /// Fails if the network is stopped ([`TestnetError::NotRunning`]), or if the proxy cannot be started.
    pub fn fault_control(&self) -> Result<SocketAddr, TestnetError> {
        let folder = self.lock()?;
        let mut network = folder.network()?;
        let is_proxied = !network.links.is_empty();
        if let Some(control) =
            network.proxy(folder.root()).filter(|control| is_proxied || proxy::answers(*control))
        {
            return Ok(control);
        }
        let runs = folder.endpoints()?.nodes.iter().any(|node| process::running_pid(node).is_some());
        if is_proxied || !runs {
            return Err(TestnetError::NotRunning);
        }
        self.launch_proxy(&folder, &mut network)
    }

    /// Adds a node to the network and starts it. The node follows the chain, and votes only once the
    /// committee adds it as a member.
    ///
    /// # Errors
    /// Fails if the network has too many nodes, or if the new node does not become ready.
    pub fn join(&self) -> Result<Endpoint, TestnetError> {
        let folder = self.lock_to_start()?;
        let node = folder.add_node()?;
        let mut child = process::start(&self.synod, &node)?;
        match process::wait_ready(&mut child, &node) {
            // Another network has taken a port. Start the node as `up` does, which moves it to free ports.
            Err(error) if ports::is_conflict(&error) => {
                let mut left_out = stopped_nodes(&folder.endpoints()?);
                left_out.retain(|name| *name != node.name);
                find(self.start_all(&folder, false, &left_out)?.endpoints, &node.name)
            }
            ready => ready.map(|()| node),
        }
    }

    /// Starts one node, unless it is already running.
    ///
    /// # Errors
    /// Fails if the node does not exist or does not become ready.
    pub fn start(&self, name: &str) -> Result<Endpoint, TestnetError> {
        let folder = self.lock_to_start()?;
        self.start_proxy_if_any(&folder)?;
        let node = find(self.add_tokens(folder.endpoints()?), name)?;
        if process::prepare_start(&node)? {
            let mut child = process::start(&self.synod, &node)?;
            process::wait_ready(&mut child, &node)?;
        }
        Ok(node)
    }

    /// Restarts one node as a Byzantine member, which runs `attack` until it is stopped.
    ///
    /// # Errors
    /// Fails if the node does not exist or does not become ready.
    pub fn attack(&self, name: &str, attack: Attack) -> Result<Endpoint, TestnetError> {
        let folder = self.lock()?;
        self.start_proxy_if_any(&folder)?;
        let node = find(self.add_tokens(folder.endpoints()?), name)?;
        process::stop(&node, false)?;
        let mut child = process::start_with(&self.synod, &node, &["--attack", attack.name()])?;
        process::wait_ready(&mut child, &node)?;
        Ok(node)
    }

    fn start_proxy_if_any(&self, folder: &Folder) -> Result<(), TestnetError> {
        if folder.has_network() { self.start_proxy(folder) } else { Ok(()) }
    }

    /// Stops one node, with SIGKILL if `kill` is set. Returns false if the node was not running.
    ///
    /// # Errors
    /// Fails if the node does not exist or does not stop.
    pub fn stop(&self, name: &str, kill: bool) -> Result<bool, TestnetError> {
        let folder = self.lock()?;
        process::stop(&find(folder.endpoints()?, name)?, kill)
    }

    /// Stops every node, the fault proxy and the gateway, but keeps all data. Returns the names of the nodes that were
    /// running.
    ///
    /// # Errors
    /// Fails if a node does not stop.
    pub fn down(&self, kill: bool) -> Result<Vec<String>, TestnetError> {
        let folder = self.lock()?;
        folder.endpoints()?;
        let stopped = self.stop_all(&folder, kill)?;
        Listen::store(&self.root, None)?;
        Ok(stopped)
    }

    /// Returns true if any node of the network is running.
    pub fn is_running(&self) -> bool {
        self.endpoints().is_ok_and(|endpoints| endpoints.nodes.iter().any(|node| is_locked(&node.folder)))
    }

    /// Stops every node, the proxy and the gateway. Returns the names of the nodes that were running.
    pub(crate) fn stop_all(&self, folder: &Folder, kill: bool) -> Result<Vec<String>, TestnetError> {
        // Check every node first, so that nothing is stopped if any node cannot be stopped.
        let nodes = folder.nodes_at_hand();
        for node in &nodes {
            process::stoppable_pid(node)?;
        }
        // Stop the proxy first, because it restarts a node when a crash fault ends. Skip it if `network.json`
        // is damaged, so that the network can still be deleted.
        if let Ok(mut network) = folder.network() {
            stop_proxy(folder, &mut network)?;
        }
        gateway_process::stop(folder.root())?;
        process::stop_all(&nodes, kill)
    }

    /// Runs a `synod` command with this network's executable and home directory, and waits for it to exit.
    ///
    /// # Errors
    /// Returns [`TestnetError::Command`] with the command's error output if it fails.
    pub fn synod(&self, arguments: &[&str]) -> Result<(), TestnetError> {
        let failed = |problem: String| TestnetError::Command { command: arguments.join(" "), problem };
        let mut command = std::process::Command::new(&self.synod);
        command.args(arguments).env_remove("SYNOD_RPC");
        if let Some(home) = self.root.parent() {
            command.env("SYNOD_HOME", home);
        }
        // Without `SYNOD_RPC`, the command would take another node's token for that of this network.
        match &self.tokens {
            Some((file, by_name)) if !by_name.is_empty() => command.env("SYNOD_RPC_TOKEN_FILE", file),
            _ => command.env_remove("SYNOD_RPC_TOKEN_FILE"),
        };
        let output = command.output().map_err(|error| failed(error.to_string()))?;
        if output.status.success() {
            return Ok(());
        }
        Err(failed(String::from_utf8_lossy(&output.stderr).into_owned()))
    }

    /// Returns the options with which the network was created, without its [imported accounts](Self::imported_accounts).
    ///
    /// # Errors
    /// Fails if `network.json` is missing ([`TestnetError::NoNetwork`]) or damaged.
    pub fn options(&self) -> Result<Options, TestnetError> {
        Ok(Folder::read_network(&self.root)?.options)
    }

    /// Returns the accounts that were imported into the network. This reads the whole genesis.
    ///
    /// # Errors
    /// Fails if there is no network ([`TestnetError::NoNetwork`]), or if its files are damaged.
    pub fn imported_accounts(&self) -> Result<ImportedAccounts, TestnetError> {
        let options = self.options()?;
        // A reset deletes every copy of the genesis, so one damaged file must not lose the accounts.
        let genesis = read_genesis(&self.root).or_else(|_| read_genesis(&self.root.join("node0")))?;
        Ok(ImportedAccounts::of_genesis(genesis, &options))
    }

    /// Stops and deletes the network. The next `up` creates a new chain.
    ///
    /// # Errors
    /// Fails if a node does not stop, or if a file cannot be removed.
    pub fn remove(&self) -> Result<(), TestnetError> {
        let folder = Folder::lock(&self.root)?;
        if !folder.has_network() && folder.nodes_at_hand().is_empty() && !folder.has_snapshots() {
            return Err(TestnetError::NoNetwork(self.root.clone()));
        }
        self.stop_all(&folder, true)?;
        folder.clear()
    }

    /// Queries the state of all nodes in parallel.
    ///
    /// # Errors
    /// Fails with [`TestnetError::NoNetwork`] if there is no network.
    pub fn status(&self) -> Result<Vec<NodeStatus>, TestnetError> {
        let nodes = self.endpoints()?.nodes;
        Ok(std::thread::scope(|scope| {
            let asked: Vec<_> = nodes.into_iter().map(|node| scope.spawn(|| node_status(node))).collect();
            asked.into_iter().map(|thread| thread.join().expect("asking does not panic")).collect()
        }))
    }

    /// Looks up a node by its name, such as `node2`, or by its number alone.
    ///
    /// # Errors
    /// Fails with [`TestnetError::NoSuchNode`] if there is no such node.
    pub fn find(&self, name: &str) -> Result<Endpoint, TestnetError> {
        find(self.endpoints()?, name)
    }
}

/// Waits until the nodes are connected to each other, so that payments and `synod doctor` work right after the start.
fn wait_until_nodes_connected(endpoints: &Endpoints, left_out: &[String]) {
    let begun = Instant::now();
    let nodes: Vec<&Endpoint> =
        endpoints.nodes.iter().filter(|node| !left_out.contains(&node.name)).collect();
    let until = |time_limit: Duration, holds: fn(&Endpoint) -> bool| {
        while begun.elapsed() < time_limit && !nodes.iter().all(|node| holds(node)) {
            std::thread::sleep(Duration::from_millis(10));
        }
    };
    until(CONNECT_GRACE_PERIOD, process::is_ready);
    // The last members connect a little later than the first quorum. Keep this wait short, because a member
    // that lost its vote journal reports a problem indefinitely.
    until(CONNECT_GRACE_PERIOD / 5, process::is_calm);
}

/// Stops this network's fault proxy, if it is running.
fn stop_proxy(folder: &Folder, network: &mut Network) -> Result<(), TestnetError> {
    let control = network.proxy(folder.root());
    if network.proxy_control.take().is_none() {
        return Ok(());
    }
    if let Some(control) = control {
        proxy::stop(control);
    }
    // If the proxy was killed earlier, its node faults are still in effect.
    proxy::forget(folder.root());
    folder.write_network(network)
}

pub(crate) fn stopped_nodes(endpoints: &Endpoints) -> Vec<String> {
    let stopped =
        endpoints.nodes.iter().filter(|node| crate::node_pid::listening_pid(&node.folder).is_none());
    stopped.map(|node| node.name.clone()).collect()
}

fn find(endpoints: Endpoints, name: &str) -> Result<Endpoint, TestnetError> {
    let nodes = endpoints.nodes;
    let known = nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ");
    let full =
        if name.bytes().all(|byte| byte.is_ascii_digit()) { format!("node{name}") } else { name.to_owned() };
    nodes
        .into_iter()
        .find(|node| node.name == full)
        .ok_or_else(|| TestnetError::NoSuchNode { wanted: name.to_owned(), known })
}

fn node_status(endpoint: Endpoint) -> NodeStatus {
    let (state, pid) = match process::state(&endpoint) {
        // The node is running but its process is not visible, for example because it is in another container.
        State::Stopped if is_locked(&endpoint.folder) && process::is_ready(&endpoint) => ("ready", None),
        State::Unresponsive(pid) => ("unresponsive", Some(pid)),
        State::Stopped => ("stopped", None),
        State::Starting(pid) => ("starting", Some(pid)),
        State::Ready(pid) => ("ready", Some(pid)),
    };
    NodeStatus { endpoint, state, pid }
}

pub(crate) fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
