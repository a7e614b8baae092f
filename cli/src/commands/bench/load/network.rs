//! The network under test: either a temporary network that the benchmark starts and deletes, or an existing
//! network.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_network::ports::block;
use synod_node::config::{Size, Span};
use synod_testnet::folder::{Endpoint, Folder};
use synod_testnet::network::Testnet;
use synod_testnet::plan::{Options, Plan};
use synod_testnet::process;
use synod_testnet::proxy::{self, Effect, Fault, Order};
use synod_types::committee::usual_members;
use synod_types::genesis::Ordering;

use super::recipients;
use crate::client::interrupt;
use synod_api::client::Url;

/// The nodes' RPC rate limit. The default limit would cap the load on a network with few members.
const CALLS_PER_SECOND: u32 = 1_000_000;
/// The timeout for nodes with a large genesis to become ready.
const LARGE_START_TIMEOUT: Duration = Duration::from_mins(10);

/// The network under load.
pub(crate) struct Network {
    /// The RPC address of each node that receives load.
    pub(crate) nodes: Vec<Url>,
    own: Option<TemporaryNetwork>,
}

/// A temporary network that the benchmark started. It is deleted on drop.
struct TemporaryNetwork {
    testnet: Testnet,
    endpoints: Vec<Endpoint>,
}

impl Network {
    /// Starts a committee of `nodes` members in `folder`, by default enough to tolerate one fault. The
    /// members run the current executable.
    ///
    /// # Errors
    /// Fails if the members do not start.
    pub(crate) fn start(
        folder: &Path,
        ordering: Ordering,
        nodes: Option<usize>,
        sync: bool,
    ) -> Outcome<Self> {
        Self::start_with_accounts(folder, ordering, nodes, sync, 0, None)
    }

    /// Like [`Network::start`], but adds `accounts` [`recipients`] to the genesis, and sets `storage.cache`.
    ///
    /// # Errors
    /// Fails if the members do not start.
    pub(crate) fn start_with_accounts(
        folder: &Path,
        ordering: Ordering,
        nodes: Option<usize>,
        sync: bool,
        accounts: u32,
        cache: Option<Size>,
    ) -> Outcome<Self> {
        let options =
            bench_testnet_options(ordering, nodes.unwrap_or_else(|| usual_members(ordering)), sync)?;
        let own = TemporaryNetwork::create(folder, &options, |plan| {
            plan.genesis.alloc.extend(recipients::balances(accounts));
            for node in &mut plan.nodes {
                node.config.storage.cache = cache;
            }
        })?;
        if accounts > 0 {
            own.start_large()?;
        }
        Self::up(own, &options)
    }

    /// Starts a committee that tolerates one fault, followed by one non-voting node. Every link between two nodes
    /// gets the additional `round_trip`.
    ///
    /// # Errors
    /// Fails if the nodes or the fault proxy do not start.
    pub(crate) fn start_with_non_voter(
        folder: &Path,
        ordering: Ordering,
        round_trip: Duration,
        block_interval: Span,
    ) -> Outcome<Self> {
        let members = usual_members(ordering);
        let options =
            Options { faults: !round_trip.is_zero(), ..bench_testnet_options(ordering, members + 1, true)? };
        // A node that joined later would bypass the fault proxy.
        let mut links = Vec::new();
        let own = TemporaryNetwork::create(folder, &options, |plan| {
            plan.genesis.members.truncate(members);
            links.extend(plan.links.iter().map(|link| (link.from, link.to)));
            for node in &mut plan.nodes {
                node.config.committee.block_interval = block_interval;
            }
        })?;
        let network = Self::up(own, &options)?;
        if let Some((testnet, _)) = network.started_testnet()
            && options.faults
        {
            let effect = Effect::Delay(round_trip.as_millis() as u64 / 2);
            let fault =
                Fault { name: "delay".to_owned(), effect, links, nodes: Vec::new(), ends_in_ms: None };
            proxy::command(testnet.fault_control().map_err(start_failure)?, &Order::Begin(fault))
                .map_err(start_failure)?;
        }
        Ok(network)
    }

    fn up(mut own: TemporaryNetwork, options: &Options) -> Outcome<Self> {
        own.endpoints = own.testnet.up(options).map_err(start_failure)?.endpoints.nodes;
        let urls = own.endpoints.iter().map(|node| Url::parse(&node.rpc));
        let nodes = urls
            .collect::<Result<_, _>>()
            .map_err(|error| Failure::failed(codes::BENCH, error.to_string()))?;
        Ok(Self { nodes, own: Some(own) })
    }

    /// Restarts the nodes that the benchmark started.
    ///
    /// # Errors
    /// Fails if a node does not stop or start.
    pub(crate) fn restart(&self) -> Outcome<()> {
        let Some(own) = &self.own else { return Ok(()) };
        own.testnet.down(false).map_err(start_failure)?;
        own.start_large()
    }

    /// Targets a network that is already running at these RPC addresses.
    pub(crate) fn already_running(nodes: Vec<Url>) -> Self {
        interrupt::start_catching_signals();
        Self { nodes, own: None }
    }

    /// Returns the test network and its nodes, or `None` if the benchmark did not start the network.
    pub(crate) fn started_testnet(&self) -> Option<(&Testnet, &[Endpoint])> {
        self.own.as_ref().map(|own| (&own.testnet, &own.endpoints[..]))
    }

    /// Returns each node's name and the CPU time that it has used so far. The list is empty if the benchmark
    /// did not start the network.
    pub(crate) fn cpu_times(&self) -> Vec<(String, Duration)> {
        let endpoints = self.own.iter().flat_map(|own| &own.endpoints);
        let time = |node: &Endpoint| process::running_pid(node).and_then(process::cpu_time);
        endpoints.map(|node| (node.name.clone(), time(node).unwrap_or_default())).collect()
    }
}

impl TemporaryNetwork {
    /// Writes the files of a new network below `folder`, after `adjust` has changed its plan.
    fn create(folder: &Path, options: &Options, adjust: impl FnOnce(&mut Plan)) -> Outcome<Self> {
        // From here on, Ctrl-C must stop the processes.
        interrupt::start_catching_signals();
        let testnet = Testnet::new(&current_executable()?, &folder.join("testnet"));
        let endpoints = write_files(testnet.root(), options, adjust)?;
        Ok(Self { testnet, endpoints })
    }

    /// Starts all nodes and waits until they are ready. With a large genesis, this can take longer than
    /// [`Testnet::up`] waits.
    fn start_large(&self) -> Outcome<()> {
        let synod = current_executable()?;
        let mut children = Vec::new();
        for node in &self.endpoints {
            children.push((process::start(&synod, node).map_err(start_failure)?, node));
        }
        let begun = Instant::now();
        while !self.endpoints.iter().all(process::is_ready) {
            for (child, node) in &mut children {
                if matches!(child.try_wait(), Ok(Some(_))) {
                    // For a node that has exited, this call fails at once with the end of its log.
                    process::wait_ready(child, node).map_err(start_failure)?;
                }
            }
            if begun.elapsed() > LARGE_START_TIMEOUT {
                let failure = Failure::failed(codes::BENCH, "the nodes did not load the state in time");
                return Err(failure.hint("choose fewer --accounts or --nodes"));
            }
            check_not_interrupted()?;
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(())
    }
}

impl Drop for TemporaryNetwork {
    fn drop(&mut self) {
        // Cleanup is best effort: leftovers stay in a temporary directory.
        let _ = self.testnet.remove();
    }
}

/// Returns the options for a test network whose mempools are large enough for any benchmark load.
///
/// # Errors
/// Fails if no ports are free.
pub(crate) fn bench_testnet_options(ordering: Ordering, nodes: usize, sync: bool) -> Outcome<Options> {
    let first = first_free_port()?;
    Ok(Options {
        nodes,
        mining_threads: 0,
        rpc_port: first,
        p2p_port: first + 16,
        web_port: first + 32,
        getwork_port: first + 48,
        sync,
        roomy: true,
        ..Options::new(ordering)
    })
}

fn write_files(root: &Path, options: &Options, adjust: impl FnOnce(&mut Plan)) -> Outcome<Vec<Endpoint>> {
    let folder = Folder::lock(root).map_err(start_failure)?;
    if folder.has_network() {
        let failure =
            Failure::failed(codes::BENCH, format!("{} already holds a test network", root.display()));
        return Err(failure.hint("choose another --folder; deleting that directory would destroy its chain"));
    }
    folder.clear_leftovers().map_err(start_failure)?;
    let mut plan = Plan::new(options).map_err(start_failure)?;
    adjust(&mut plan);
    for node in &mut plan.nodes {
        node.config.rpc.calls_per_second = Some(CALLS_PER_SECOND);
    }
    Ok(folder.write(&plan, options).map_err(start_failure)?.nodes)
}

fn current_executable() -> Outcome<PathBuf> {
    std::env::current_exe().map_err(|error| {
        Failure::failed(codes::BENCH, format!("cannot find the path of this program: {error}"))
    })
}

/// Finds a range of free ports for the nodes, and returns its first port.
fn first_free_port() -> Outcome<u16> {
    block().map_err(|error| Failure::failed(codes::BENCH, format!("no free ports for the nodes: {error}")))
}

fn start_failure(error: synod_testnet::error::TestnetError) -> Failure {
    Failure::failed(codes::BENCH, format!("the network did not start: {error}"))
}

/// Checks whether the benchmark has been interrupted.
///
/// # Errors
/// Fails if the user has pressed Ctrl-C.
pub(crate) fn check_not_interrupted() -> Outcome<()> {
    if interrupt::flag().load(std::sync::atomic::Ordering::Relaxed) {
        return Err(crate::client::CallError::Interrupted.into());
    }
    Ok(())
}
