//! Starts a node's components in dependency order. [`node`] stops them in reverse order.
//!
//! | thread | when | work |
//! |---|---|---|
//! | `verify-N` | always, sized by `threads` | verifies transaction signatures |
//! | `prefetch` | a large state, sized by `threads` | loads the state of upcoming blocks |
//! | `genesis` | a large genesis | computes block 0, and ends |
//! | `submissions` | always | admits clients' transactions, and writes `pool.log` |
//! | `batches` | always | gossips clients' transactions |
//! | `wire` | always | decodes and checks peers' messages |
//! | `ordering` | always | steps the protocol, and writes its journal |
//! | `execution` | always | executes, appends and syncs blocks |
//! | `checkpoints` | always | writes the ledger's index |
//! | `guard` | always | stops the node when a thread or task has died; notices stalled threads |
//! | `mine-N` | when mining | searches for a nonce |
//! | `certificates` | committee | writes certificates |
//! | `replies` | committee | sends certificates to peers that are behind |
//! | `fetch`, `serving` | committee | fetch blocks and snapshots from peers, and serve them |
//! | `snapshots` | always | creates snapshots, and prunes older data |
//! | `scrubber` | always | seals, checks and repairs old segments |
//! | `tables` | always | checks the index's tables, and rebuilds damaged ones |
//! | `catalogue` | once the RPC needs a catalogue's file | reads the catalogue of ABIs |
//! | `twin` | a Byzantine test member | runs a second node with the member's key |
//!
//! The network and the RPC, web and `getwork` servers run as tokio tasks. Further tasks synchronise the
//! mempool, probe links, map ports, record the first peer, log warnings, measure free space, and read a test network's fault
//! switches. A committee adds tasks that exchange the members' addresses, poll peers for evidence, announce this node's
//! height and its stalls, measure latencies, check that this node keeps up, look for lagging members and wrong clocks,
//! watch for a replacement key, check for a restored backup, and look for members that wait with a copied vote
//! journal. [`crate::run`]
//! starts the process-level threads.
//!
//! - [`opening`] opens the block log, and [`progress`] reports the progress of startup.
//! - [`recovery`] fetches lost data that the ledger needs, while [`waiting`] keeps the servers responding.
//! - [`committee`] and [`pow`] start consensus from its [`parts`].
//! - [`twin`] runs the second node of a Byzantine test member.
//! - [`servers`] starts the RPC and `getwork` servers.
//! - [`summary`] tells the operator what the starting node does.

mod committee;
mod node;
mod opening;
mod parts;
mod pow;
mod progress;
mod recovery;
mod servers;
mod summary;
mod twin;
pub(super) mod waiting;

use std::sync::Arc;

use prometheus_client::registry::Registry;
use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::pow::{ProofOfWork, Rules};
use synod_files::password::Password;
use synod_ledger::state::StateRead;
use synod_network::Network;
use synod_pool::Changed;
use synod_pool::journal::{JournalError, PoolLog};
use synod_types::genesis::Ordering;
use synod_types::{Address, Genesis, Height, SecretKey, Transaction};

pub use self::node::Node;
pub(crate) use self::opening::network_config;
use self::opening::{StartupContext, peer_addresses};
use self::parts::{ConsensusHandles, ConsensusParts, ConsensusWorkers};
use self::progress::StartupProgress;
use self::servers::NodeServers;
use super::answers::{NodeBackend, PeerHistory, TestSecret, hold_settling_on_own_branch, log_warnings};
use super::chain::SharedChain;
use super::clock::Clock;
use super::committee::changes::allowlist;
use super::committee::proofs::epoch_ends::first_committee;
use super::committee::seat::keys::OwnKeys;
use super::committee::wire::encode_transaction_batch;
use super::error::{NodeError, random_bytes};
use super::intake::{self, Intake, IntakeWorkers};
use super::ordering::{self, DemandBoard, OrderingInbox, OrderingInputs};
use super::peers::PeerTable;
use super::shared::NodeHandles;
use super::stall::StallDetector;
use super::stop::{StopHandle, spawn_until_stop};
use super::storage::disk::rename_durably;
use super::storage::set_aside;
use super::storage::stores::Stores;
use super::supervisor::Supervisor;
use crate::catalogue_file::CatalogueFile;
use crate::config::Config;
use crate::free_space::poll_free_bytes;
use crate::home::Home;
use crate::identity::KeyPaths;
use crate::lean_genesis;
use crate::port_mapping::{NatStatus, PortMapper};
use crate::serving::descriptors::Shares;
use crate::test_network::clock::poll_offset_file;
use crate::test_network::faults;
use crate::test_network::permit::Permit;
use crate::web::WebServer;

/// A starting node leaves the transactions of a reverted block out of the mempool if the chain is this many blocks
/// higher. They have had their chance, and their senders may have given them up.
const REVERTED_BLOCK_AGE: u64 = 100;

/// A future that resolves to the running node once startup is complete.
pub type Starting = std::pin::Pin<Box<dyn Future<Output = Result<Node, NodeError>> + Send>>;

impl Node {
    /// Checks a configuration and its data directory without starting anything, as `synod node --check` does.
    ///
    /// # Errors
    /// Returns the first problem found that would prevent the node from starting.
    pub fn check(config: &Config) -> Result<(), NodeError> {
        let genesis = lean_genesis::read(&config.folder)?;
        config.check_with(&genesis)?;
        if config.loopback_permit(&genesis).is_none() && faults::has_fault_file(&config.folder) {
            let problem =
                "fault injection is allowed only on a test network that listens on loopback alone: \
                 remove this file"
                    .to_owned();
            return Err(NodeError::Folder { path: config.folder.join(faults::FILE), problem });
        }
        match genesis.ordering {
            Ordering::Pow => {
                let block = synod_ledger::execution::genesis_block(&genesis);
                Rules::new(&genesis.pow, &block.header)?;
            }
            _ => {
                first_committee(&genesis)?;
            }
        }
        peer_addresses(config)?;
        config.byzantine_member(&genesis)?;
        KeyPaths::of(config).check(genesis.testnet)?;
        Ok(())
    }

    /// Starts a node in the current tokio runtime. `password` decrypts the node's keys if they are encrypted.
    ///
    /// # Errors
    /// The future returns a [`NodeError`] if any component fails to start.
    // This is not an `async fn`, whose body would be compiled in every crate that awaits it and would pull in
    // the whole node.
    #[inline(never)]
    pub fn start(config: Config, password: Option<Password>) -> Starting {
        Box::pin(Self::start_parts(config, password))
    }

    async fn start_parts(config: Config, password: Option<Password>) -> Result<Self, NodeError> {
        Self::check(&config)?;
        let startup = Startup::begin(&config, password.as_ref()).await?;
        let genesis = &startup.genesis;
        let clock = startup.clock;
        let stop = startup.stop.clone();

        let keys = startup.validator_keys(password.as_ref())?;
        let (stores, headers) = startup.open_ledger(&keys).await?;
        lean_genesis::compute_block_in_background(stores.ledger.reader().beginning())
            .map_err(NodeError::System)?;
        let chain = Arc::new(SharedChain::new(
            stores.ledger.reader(),
            stores.blocks.clone(),
            &headers,
            &config.folder,
        ));

        let mut settings = startup.context().network()?;
        settings.door = allowlist::at_start(&chain, settings.key.name(), &keys);
        let mut registry = Registry::default();
        let (network, events) = synod_network::start(settings, &mut registry).await?;

        let queues = OrderingQueues::new(genesis.ordering)?;
        let (intake, intake_workers) = startup.start_intake(&stores, &network, queues.demand())?;

        let nat = NatStatus::new(config.p2p.map_port);
        let shared = NodeHandles { chain, intake, network, nat, peers: PeerTable::default(), clock, stop };
        let parts = ConsensusParts { config: &config, genesis, shared: &shared, stores, headers, events };
        let (running, workers) = queues.start(parts, keys).inspect_err(|_| shared.stop.abandon_startup())?;

        let backend = Arc::new(startup.backend(&shared, running));
        let servers = NodeServers::start(startup.context(), Arc::clone(&backend), registry).await;
        startup.spawn_background_tasks(&shared, &backend);

        let supervisor = supervise_components(&backend, workers, intake_workers);
        startup.finish(shared.network, shared.nat, servers, supervisor).await
    }
}

/// The state of a node during startup. Its methods are the startup phases, in order.
struct Startup<'a> {
    config: &'a Config,
    genesis: Genesis,
    key: SecretKey,
    clock: Clock,
    stop: StopHandle,
    progress: StartupProgress,
    /// The maximum number of connections for each of the node's servers, such as RPC and web.
    shares: Shares,
    web: WebServer,
    /// The locked data directory. This must be the last field, so that a failed start releases the lock last.
    home: Home,
}

impl<'a> Startup<'a> {
    /// Locks the data directory, starts the web server so that monitors can see the progress, and opens the
    /// node's key.
    async fn begin(config: &'a Config, password: Option<&Password>) -> Result<Self, NodeError> {
        let home = Home::open_with_genesis(&config.folder, lean_genesis::read(&config.folder)?)?;
        let genesis = home.genesis().clone();
        if let Some(permit) = config.loopback_permit(&genesis) {
            faults::refresh(permit, &config.folder);
        }
        let clock = Clock::start();
        let stop = StopHandle::new();
        let progress = StartupProgress::new();
        let shares = config.connection_limits();
        let web = WebServer::of_node(
            config,
            genesis.testnet,
            shares,
            home.create_instance_id(),
            progress.readiness(),
        )?;
        let key_paths = KeyPaths::of(config);
        let key = key_paths.open_identity_key(genesis.testnet, &random_bytes()?, password)?;
        summary::log_start(config, &genesis);
        if let Err(error) = key_paths.record() {
            tracing::warn!(%error, "the key paths cannot be recorded, so commands may not find the keys");
        }
        for warning in config.warnings(&genesis).into_iter().chain(key_paths.exposure_warnings()) {
            tracing::warn!("{warning}");
        }
        Ok(Self { config, genesis, key, clock, stop, progress, shares, web, home })
    }

    fn context(&self) -> StartupContext<'_> {
        let Self { config, home, genesis, key, web, shares, .. } = self;
        StartupContext { config, home, genesis, key, web, shares: *shares }
    }

    /// Opens the validator keys. A proof-of-work node has none.
    fn validator_keys(&self, password: Option<&Password>) -> Result<OwnKeys, NodeError> {
        if !self.genesis.ordering.has_committee() {
            return Ok(OwnKeys::default());
        }
        OwnKeys::open(KeyPaths::of(self.config), self.genesis.testnet, password)
    }

    /// Starts transaction admission, and restores the mempool from `pool.log` and from reverted blocks.
    fn start_intake(
        &self,
        stores: &Stores,
        network: &Network,
        board: DemandBoard,
    ) -> Result<(Intake, IntakeWorkers), NodeError> {
        let Self { config, genesis, stop, .. } = self;
        let path = config.folder.join("pool.log");
        let open = || PoolLog::open(&path, genesis.hash(), config.storage.sync);
        let (log, recovered) = match open() {
            // The ledger has confirmed that the data directory belongs to this chain, so the file's header
            // must be damaged.
            Err(JournalError::OtherChain) if stores.ledger.head().height().0 > 0 => {
                tracing::warn!(
                    "the beginning of pool.log is damaged: its transactions must be submitted again"
                );
                rename_durably(&path, &path.with_extension("aside"))?;
                open()?
            }
            opened => opened?,
        };
        let head = stores.ledger.head();
        let limits = config.pool.limits();
        let encode = encode_transaction_batch;
        let parts = intake::IntakeParts {
            genesis,
            threads: config.threads(),
            limits,
            log,
            head: &head,
            network,
            encode,
            board,
            clock: self.clock,
            stop,
        };
        let (intake, workers) = Intake::start(parts).map_err(NodeError::System)?;
        let next_nonce = |sender: &Address| head.view.account(sender).nonce;
        let logged = recovered.into_unfinished(next_nonce);
        let reverted = self.reverted_transactions(stores, head.height(), next_nonce);
        if !reverted.is_empty() || set_aside::is_recent(&config.folder, head.height()) {
            // One of these payments may spend what another of them brings, so the usual check of funds would drop it.
            let verify = |transactions| intake.signatures.verify(transactions).into_iter().flatten();
            let submitted = verify(logged.clone()).collect();
            let submitted = intake.pool.lock().without_replaced(submitted);
            // The logged ones come first, so that they keep their nonces unless a reverted one offers a higher fee.
            let returning = submitted.into_iter().chain(verify(reverted)).collect();
            intake.pool.reset(&head.view, head.height(), &[], returning, Changed::Unknown);
            intake.demand.report();
        }
        let restored = intake.restore(logged);
        tracing::debug!(height = %head.height(), block = %head.hash, restored, "the ledger is open");
        summary::log_chain(head.height(), restored);
        Ok((intake, workers))
    }

    /// Returns the transactions of recently reverted blocks whose nonces are still unused (POW-9).
    ///
    /// `pool.log` may drop a transaction as soon as it is mined, so a reverted block can hold the only copy of an
    /// acknowledged transaction. The block stays in the block log, so no crash during the reorganisation loses it.
    fn reverted_transactions(
        &self,
        stores: &Stores,
        tip: Height,
        next_nonce: impl Fn(&Address) -> u64,
    ) -> Vec<Transaction> {
        if self.genesis.ordering.has_committee() {
            return Vec::new();
        }
        // Damage to blocks that are not on the chain must not keep the node from starting.
        let headers = stores.blocks.undone().unwrap_or_default();
        headers
            .iter()
            .filter_map(|header| stores.blocks.any_block(header.hash()).ok().flatten())
            .filter(|block| tip.0.saturating_sub(block.height().0) < REVERTED_BLOCK_AGE)
            .flat_map(|block| block.transactions)
            .filter(|transaction| transaction.body().nonce >= next_nonce(&transaction.sender()))
            .collect()
    }

    fn backend(&self, shared: &NodeHandles, running: ConsensusHandles) -> NodeBackend {
        NodeBackend {
            test_secret: TestSecret::load(self.config, &self.genesis),
            catalogue: CatalogueFile::new(
                self.config.rpc.catalogue.clone(),
                &self.config.folder,
                self.genesis.testnet,
            ),
            free_bytes: poll_free_bytes(&self.config.folder),
            memory_limit_bytes: synod_network::memory_limit(),
            config: self.config.clone(),
            chain: Arc::clone(&shared.chain),
            intake: shared.intake.clone(),
            network: shared.network.clone(),
            peers: shared.peers.clone(),
            peer_history: PeerHistory::open(
                &self.config.folder,
                self.genesis.hash(),
                shared.network.clone(),
                shared.peers.clone(),
            ),
            nat: shared.nat.clone(),
            stalls: StallDetector::default(),
            ordering: running.status,
            prove: running.prove,
            rpc_backend: running.rpc_backend,
            clock: self.clock,
            started_at: self.clock.wall(),
        }
    }

    /// Starts the non-essential background tasks, which are not supervised.
    fn spawn_background_tasks(&self, shared: &NodeHandles, backend: &Arc<NodeBackend>) {
        spawn_until_stop(self.stop.clone(), log_warnings(Arc::downgrade(backend)));
        spawn_until_stop(self.stop.clone(), backend.peer_history.clone().record_first_peer());
        if !self.genesis.ordering.has_committee() && !self.genesis.testnet {
            spawn_until_stop(self.stop.clone(), hold_settling_on_own_branch(Arc::downgrade(backend)));
        }
        let network = &shared.network;
        let chain = Arc::downgrade(&shared.chain);
        let height = move || chain.upgrade().map_or_default(|chain| chain.reader().head().height());
        let file = self.config.folder.join(crate::home::GENESIS_FILE);
        spawn_until_stop(self.stop.clone(), network.clone().serve_genesis(file, height));
        if let Some(task) = crate::discovery::peer_exchange_task(self.config, &self.genesis, network) {
            spawn_until_stop(self.stop.clone(), task);
        }
        let folder = &self.config.folder;
        if let Some(permit) = Permit::new(&self.genesis) {
            spawn_until_stop(self.stop.clone(), poll_offset_file(permit, folder.clone()));
        }
        if let Some(permit) = self.config.loopback_permit(&self.genesis) {
            spawn_until_stop(self.stop.clone(), faults::poll_fault_file(permit, folder.clone()));
        }
        if self.genesis.ordering.has_committee() {
            let stalls = backend.stalls.clone();
            let announcer = network.clone().announce_stalls(move || stalls.blocks_consensus());
            spawn_until_stop(self.stop.clone(), announcer);
        }
        let network = network.clone();
        spawn_until_stop(self.stop.clone(), async move { network.probe_links().await });
    }

    /// Completes startup by starting the supervisor thread and writing the PID file. If the servers failed to
    /// start, shuts down the other components instead.
    async fn finish(
        self,
        network: Network,
        nat: NatStatus,
        servers: Result<NodeServers, NodeError>,
        mut supervisor: Supervisor,
    ) -> Result<Node, NodeError> {
        supervisor.add_task("the web server", self.web.accept_task_handle());
        if let Ok(servers) = &servers {
            servers.supervise(&mut supervisor);
        }
        let supervisor = supervisor.start(self.stop.clone()).map_err(NodeError::System)?;
        let announced = servers.and_then(|servers| {
            self.home.write_pid()?;
            Ok(servers)
        });
        let servers = match announced {
            Ok(servers) => servers,
            Err(error) => {
                node::abandon(&self.stop, &network, supervisor).await;
                return Err(error);
            }
        };
        lean_genesis::clear_cache();
        summary::log_services(self.config, &self.genesis, self.web.address());
        summary::log_startup_complete(self.config, servers.rpc.address(), network.name());
        let port_mapper =
            PortMapper::start(self.config.p2p.map_port, &self.config.folder, network.clone(), nat);
        Ok(Node {
            port_mapper,
            stop: self.stop,
            home: self.home,
            network,
            servers,
            web: self.web,
            supervisor,
        })
    }
}

/// Creates a supervisor for the threads and tasks of consensus, transaction admission and mining.
fn supervise_components(
    backend: &NodeBackend,
    ordering: ConsensusWorkers,
    intake: IntakeWorkers,
) -> Supervisor {
    let mut supervisor = Supervisor::new(backend.stalls.clone());
    supervisor.add_threads(ordering.threads.into_iter().chain(intake.threads));
    ordering.tasks.into_iter().for_each(|(name, task)| supervisor.add_task(name, task));
    let signatures = Arc::clone(&backend.intake.signatures);
    supervisor
        .add_component("the pool of threads that check signatures", move || signatures.are_threads_running());
    if let Some(mining) = backend.rpc_backend.mining() {
        mining.supervise(&mut supervisor);
    }
    supervisor.add_task("the task that fetches pending transactions from peers", intake.pool_sync);
    supervisor
}

/// The consensus thread's input queues. They are created early, because the mempool needs them before that
/// thread starts.
pub(super) enum OrderingQueues {
    Pow(OrderingInputs<ProofOfWork>, OrderingInbox<ProofOfWork>),
    Committee(OrderingInputs<Agreement>, OrderingInbox<Agreement>),
}

impl OrderingQueues {
    pub(super) fn new(ordering: Ordering) -> Result<Self, NodeError> {
        match ordering {
            Ordering::Pow => {
                let (inputs, inbox) = ordering::queues();
                Ok(Self::Pow(inputs, inbox))
            }
            Ordering::Pbft
            | Ordering::Paxos
            | Ordering::Zab
            | Ordering::FastPaxos
            | Ordering::Bpcon
            | Ordering::EPaxos => {
                let (inputs, inbox) = ordering::queues();
                Ok(Self::Committee(inputs, inbox))
            }
            unknown => Err(NodeError::Ordering(unknown)),
        }
    }

    pub(super) fn demand(&self) -> DemandBoard {
        match self {
            Self::Pow(inputs, _) => inputs.demand.clone(),
            Self::Committee(inputs, _) => inputs.demand.clone(),
        }
    }

    /// Starts the consensus protocol that reads these queues.
    pub(super) fn start(
        self,
        parts: ConsensusParts<'_>,
        keys: OwnKeys,
    ) -> Result<(ConsensusHandles, ConsensusWorkers), NodeError> {
        match self {
            Self::Pow(inputs, inbox) => pow::start(parts, inputs, inbox),
            Self::Committee(inputs, inbox) => committee::start(parts, keys, inputs, inbox),
        }
    }
}
