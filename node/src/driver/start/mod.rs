//! Starts a node's parts in the order in which they need each other, and stops them in reverse.

mod progress;

use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use prometheus_client::registry::Registry;
use synod_consensus::Status;
use synod_consensus::agreement::{Agreement, UnknownOrdering};
use synod_consensus::committee::RecordError;
use synod_consensus::pow::{ProofOfWork, Rules, RulesError};
use synod_ledger::disk::RealFolders;
use synod_ledger::history::{HistoryError, LoggedHistory};
use synod_ledger::log::blocks::{BlockLog, BlockLogError, OpenedBlocks, finish_replacement, forget_replaced};
use synod_ledger::log::{LogOptions, Salt};
use synod_ledger::snapshot::{Base, BeginError, Snapshots, begin_above};
use synod_ledger::{Alarm, IndexFound, Ledger, OpenError, Options};
use synod_types::genesis::Ordering;
use synod_types::{Genesis, Header, Height, SecretKey};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use self::progress::Progress;
use super::chain::Chain;
use super::clock::Clock;
use super::committee::{self, CommitteeSide};
use super::execution::Command;
use super::guard::Guard;
use super::ordering::{self, DemandBoard, Inbox, Inputs};
use super::peers::PeerTable;
use super::pow::{self, MiningSide};
use super::stop::{Reason, Stop};
use crate::attack::{Attack, AttackRefused};
use crate::config::{Config, ConfigError};
use crate::driver::answers::{MinersFigures, NodeFigures};
use crate::driver::answers::{NodeBackend, Prove};
use crate::driver::intake::{self, Intake};
use crate::driver::storage::disk::{NodeDisk, open_disk};
use crate::driver::storage::history::{BLOCKS, HeaderChain, SharedBlocks};
use crate::driver::storage::records::RecordsError;
use crate::driver::storage::repair::{Repair, cut};
use crate::driver::storage::space;
use crate::faults;
use crate::getwork::{GetworkError, GetworkServer};
use crate::home::{Home, HomeError};
use crate::identity::{self, IdentityError, Password};
use crate::mempool::journal::{JournalError, PoolLog};
use crate::miner::MinerError;
use crate::network::{self, AddressError, NetworkConfig, NetworkError, NetworkKey, NetworkLimits};
use crate::rpc::{Backend, RpcConfig, RpcLimits, RpcServer, ServerError, TemplateBase};
use crate::serving::descriptors::Shares;
use crate::web::{Page, Readiness, ReadyView, WebError, WebServer};

/// Why a node does not start. Each sentence says what to do.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// node.toml.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The node's folder.
    #[error(transparent)]
    Home(#[from] HomeError),
    /// The node's key.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The genesis has no valid rules for proof of work.
    #[error(transparent)]
    Rules(#[from] RulesError),
    /// The genesis names no committee.
    #[error("genesis.json: members: {0}")]
    Committee(#[from] RecordError),
    /// The committee's record names an ordering of another build.
    #[error(transparent)]
    UnknownOrdering(#[from] UnknownOrdering),
    /// This program does not run the ordering.
    #[error("genesis.json: ordering: this program does not run {0}")]
    Ordering(Ordering),
    /// The certificates' log.
    #[error("certificates/: {0}")]
    Certificates(synod_ledger::log::LogError),
    /// A folder cannot be made or locked.
    #[error("{path}: {problem}")]
    Folder {
        /// The folder.
        path: PathBuf,
        /// The problem.
        problem: String,
    },
    /// The block log.
    #[error("blocks/: {0}")]
    BlockLog(#[from] BlockLogError),
    /// The block log is damaged in its middle, and cannot be repaired from peers.
    #[error("blocks/: damaged in its middle, and not repaired: {0}")]
    Damaged(String),
    /// The ledger does not start from its log.
    #[error("blocks/: {0}")]
    Ledger(#[from] OpenError<HistoryError>),
    /// The snapshots, or the block log that begins at one.
    #[error(transparent)]
    Snapshots(#[from] BeginError),
    /// A stored block cannot be read.
    #[error("blocks/: {0}")]
    History(#[from] HistoryError),
    /// Ordering's journal.
    #[error("votes/: {0}")]
    Records(#[from] RecordsError),
    /// A member's memory cannot be begun.
    #[error("votes/: {0}")]
    Memory(String),
    /// The pool log.
    #[error(transparent)]
    Pool(#[from] JournalError),
    /// The node may not attack.
    #[error(transparent)]
    Attack(#[from] AttackRefused),
    /// A configured peer.
    #[error("node.toml: p2p.peers: {0}")]
    Peer(#[from] AddressError),
    /// The network.
    #[error(transparent)]
    Network(#[from] NetworkError),
    /// The miner.
    #[error(transparent)]
    Miner(#[from] MinerError),
    /// The RPC server.
    #[error(transparent)]
    Rpc(#[from] ServerError),
    /// The endpoint for miners.
    #[error(transparent)]
    Getwork(#[from] GetworkError),
    /// The web server.
    #[error(transparent)]
    Web(#[from] WebError),
    /// The system.
    #[error("the system has no thread or no randomness left: {0}")]
    System(std::io::Error),
}

impl NodeError {
    /// Whether a full disk can be the cause.
    pub(crate) fn is_of_a_disk(&self) -> bool {
        matches!(
            self,
            Self::Certificates(_)
                | Self::Folder { .. }
                | Self::BlockLog(_)
                | Self::Ledger(_)
                | Self::Snapshots(_)
                | Self::History(_)
                | Self::Records(_)
                | Self::Memory(_)
                | Self::Pool(_)
        )
    }
}

/// A running node.
pub struct Node {
    stop: Stop,
    home: Home,
    pub(super) network: network::Network,
    rpc: RpcServer,
    getwork: Option<GetworkServer>,
    web: WebServer,
    /// Ends when all of the node's threads have ended, and names those that panicked.
    guard: JoinHandle<Vec<String>>,
}

/// How long a failed node may take to stop: its other parts may wait for the broken one.
const FAILED_PATIENCE: Duration = Duration::from_secs(20);

/// The opened stores.
pub(super) struct Stores {
    /// The ledger.
    pub(super) ledger: Ledger<SharedBlocks<NodeDisk>>,
    /// Every block in the log.
    pub(super) blocks: SharedBlocks<NodeDisk>,
    /// State snapshots for nodes that join late. Only committees have them, because only their heights are
    /// final.
    pub(super) snapshots: Option<Arc<Snapshots<NodeDisk>>>,
}

/// Everything that is needed to start ordering.
pub(super) struct Parts<'a> {
    pub(super) config: &'a Config,
    pub(super) genesis: &'a Genesis,
    pub(super) stores: Stores,
    /// The chain's headers, from height 1.
    pub(super) headers: Vec<Header>,
    /// The chain as readers see it.
    pub(super) chain: &'a Arc<Chain<NodeDisk>>,
    pub(super) intake: &'a Intake,
    pub(super) network: &'a network::Network,
    /// Messages from peers.
    pub(super) events: network::NetworkEvents,
    /// The peers' numbers and heights.
    pub(super) peers: &'a PeerTable,
    pub(super) clock: Clock,
    /// Ends the node.
    pub(super) stop: &'a Stop,
}

/// A node that starts.
pub type Starting = std::pin::Pin<Box<dyn Future<Output = Result<Node, NodeError>> + Send>>;

/// A running ordering.
pub(super) struct Running {
    pub(super) status: watch::Receiver<Status>,
    /// Asks the ledger's thread for proofs.
    pub(super) prove: Prove,
    /// Only under proof of work.
    pub(super) mining: Option<MiningSide>,
    /// Only under a committee.
    pub(super) committee: Option<CommitteeSide<NodeDisk>>,
    /// The block that mining templates build on.
    pub(super) base: watch::Receiver<Option<TemplateBase>>,
    pub(super) threads: Vec<JoinHandle<()>>,
    /// Tasks that run until the node stops, with names for the log.
    pub(super) tasks: Vec<(&'static str, AbortHandle)>,
}

/// The queues into ordering. The pool needs them before ordering starts.
enum Lane {
    Pow(Inputs<ProofOfWork>, Inbox<ProofOfWork>),
    Committee(Inputs<Agreement>, Inbox<Agreement>),
}

impl Lane {
    fn new(ordering: Ordering) -> Result<Self, NodeError> {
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

    fn demand(&self) -> DemandBoard {
        match self {
            Self::Pow(inputs, _) => inputs.demand.clone(),
            Self::Committee(inputs, _) => inputs.demand.clone(),
        }
    }
}

/// Asks the ledger's thread for a proof.
pub(super) fn prove_through<T: Send + 'static>(commands: crossbeam_channel::Sender<Command<T>>) -> Prove {
    Box::new(move |address, reply| commands.try_send(Command::Prove { address, reply }).is_ok())
}

impl Node {
    /// Checks a configuration and the node's folder without starting anything: `synod node --check`.
    ///
    /// # Errors
    /// The first thing that would keep the node from starting.
    pub fn check(config: &Config) -> Result<(), NodeError> {
        let genesis = crate::home::read_genesis(&config.folder)?;
        config.check_with(&genesis)?;
        if !faults::are_possible(config, &genesis) && faults::has_switches(&config.folder) {
            let problem =
                "only a test network that listens on loopback alone can have faults on purpose: remove \
                           this file"
                    .to_owned();
            return Err(NodeError::Folder { path: config.folder.join(faults::FILE), problem });
        }
        match genesis.ordering {
            Ordering::Pow => {
                let block = synod_ledger::execution::genesis_block(&genesis);
                Rules::new(&genesis.pow, &block.header)?;
            }
            _ => {
                committee::first_committee(&genesis)?;
            }
        }
        peer_addresses(config)?;
        if config.p2p.attack.is_some() {
            Attack::check(config, &genesis)?;
        }
        identity::check(&config.folder, genesis.testnet)?;
        Ok(())
    }

    /// Starts a node in the current tokio runtime. The password decrypts its key, if that is encrypted.
    ///
    /// # Errors
    /// [`NodeError`].
    // The body of an `async fn` is compiled in each crate that awaits it, and this one reaches the whole node.
    #[inline(never)]
    pub fn start(config: Config, password: Option<Password>) -> Starting {
        Box::pin(Self::start_parts(config, password))
    }

    async fn start_parts(config: Config, password: Option<Password>) -> Result<Self, NodeError> {
        Self::check(&config)?;
        let home = Home::open(&config.folder)?;
        let genesis = home.genesis().clone();
        if faults::are_possible(&config, &genesis) {
            faults::refresh(&config.folder);
        }
        let (clock, stop, progress) = (Clock::start(), Stop::new(), Progress::new());
        let shares = Shares::now(config.getwork.enabled);
        let page = Page::of(&config, genesis.testnet);
        let web = WebServer::start(config.web.listen, shares.web, page, Arc::default(), progress.readiness())
            .await?;
        let mut registry = Registry::default();
        let key = identity::open(&config.folder, genesis.testnet, &random()?, password.as_ref())?;
        for warning in config.warnings(&genesis) {
            tracing::warn!("{warning}");
        }

        let opening =
            Opening { config: &config, home: &home, genesis: &genesis, key: &key, web: &web, shares };
        let (log, mut headers) = opening.block_log(&progress).await?;
        progress.say("opening the ledger");
        let stores = replay(&config, &genesis, log, &mut headers, &stop, progress.replaying())?;
        progress.say("connecting to peers");
        let snapshots = stores.snapshots.clone();
        let chain = Arc::new(Chain::new(stores.ledger.reader(), stores.blocks.clone(), &headers));
        let (network, events) = network::start(opening.network()?, &mut registry).await?;
        let lane = Lane::new(genesis.ordering)?;
        let (log, recovered) =
            PoolLog::open(&config.folder.join("pool.log"), genesis.hash(), config.storage.sync)?;
        let head = stores.ledger.head();
        let (intake, intake_workers) = Intake::start(intake::Parts {
            genesis: &genesis,
            log,
            head: &head,
            network: &network,
            board: lane.demand(),
            clock,
            stop: &stop,
        })
        .map_err(NodeError::System)?;
        let restored = intake.restore(recovered.transactions);
        tracing::info!(height = %head.height(), block = %head.hash, restored, "the ledger is open");

        let peers = PeerTable::default();
        let parts = Parts {
            config: &config,
            genesis: &genesis,
            stores,
            headers,
            chain: &chain,
            intake: &intake,
            network: &network,
            events,
            peers: &peers,
            clock,
            stop: &stop,
        };
        let running = match lane {
            Lane::Pow(inputs, inbox) => pow::start(parts, inputs, inbox)?,
            Lane::Committee(inputs, inbox) => {
                let validator = identity::open_validator(&config.folder, genesis.testnet, password.as_ref())?;
                committee::start(parts, validator, inputs, inbox)?
            }
        };
        let backend = Arc::new(NodeBackend {
            config: config.clone(),
            chain,
            snapshots,
            intake,
            network: network.clone(),
            peers,
            ordering: running.status,
            prove: running.prove,
            mining: running.mining,
            committee: running.committee,
            base: running.base,
            clock,
            started_at: clock.wall(),
        });

        let rpc = RpcServer::start(opening.rpc(), Arc::clone(&backend)).await?;
        let getwork = serve_getwork(&config, shares, &backend).await?;
        let readiness: Readiness = {
            let backend = Arc::clone(&backend);
            Arc::new(move || {
                let status = backend.status();
                let others = status.concerns.iter().filter(|concern| !concern.stops);
                let warnings =
                    others.map(|concern| format!("{}; {}", concern.sentence, concern.hint)).collect();
                ReadyView { reason: status.reason, warnings }
            })
        };
        registry.register_collector(Box::new(NodeFigures(Arc::clone(&backend))));
        if let Some(getwork) = &getwork {
            registry.register_collector(Box::new(MinersFigures(getwork.figures())));
        }
        web.show(Arc::new(registry), readiness);
        web.connect_page(rpc.page());

        if faults::are_possible(&config, &genesis) {
            let (folder, stop) = (config.folder.clone(), stop.clone());
            tokio::spawn(async move {
                tokio::select! {
                    () = faults::follow(&folder) => {}
                    _ = stop.stopped() => {}
                }
            });
        }
        let (probing, stopping) = (network.clone(), stop.clone());
        tokio::spawn(async move {
            tokio::select! {
                () = probing.probe_links() => {}
                _ = stopping.stopped() => {}
            }
        });
        let mut guard = Guard::default();
        guard.threads(running.threads.into_iter().chain(intake_workers.threads));
        running.tasks.into_iter().for_each(|(name, task)| guard.task(name, task));
        let checking = Arc::clone(&backend);
        guard.other("the pool of threads that check signatures", move || {
            checking.intake.signatures.is_whole()
        });
        if let Some(mining) = &backend.mining {
            mining.guard(&mut guard);
        }
        guard.task("the task that fetches waiting transactions from peers", intake_workers.pool_sync);
        guard.task("the RPC server", rpc.accepting());
        guard.task("the web server", web.accepting());
        if let Some(getwork) = &getwork {
            guard.task("the server for miners", getwork.accepting());
        }
        let guard = guard.start(stop.clone()).map_err(NodeError::System)?;
        home.write_pid()?;
        tracing::info!(name = %config.name, rpc = %rpc.address(), peer = %network.name(), "the node is up");
        Ok(Self { stop, home, network, rpc, getwork, web, guard })
    }

    /// Asks the node to end.
    pub fn stopper(&self) -> impl Fn() + Send + 'static {
        let stop = self.stop.clone();
        move || stop.ask()
    }

    /// Runs until the node is asked to stop or must stop, then takes it down.
    pub async fn run(self) -> Reason {
        let reason = self.stop.stopped().await;
        tracing::info!(?reason, "stopping");
        let ending = self.end();
        let panicked = match &reason {
            Reason::Failed(_) => tokio::time::timeout(FAILED_PATIENCE, ending).await.unwrap_or_else(|_| {
                tracing::error!(
                    "some parts did not stop after the failure: the process exits without waiting for them"
                );
                Vec::new()
            }),
            Reason::Asked | Reason::Again => ending.await,
        };
        tracing::info!("stopped");
        match panicked.into_iter().next() {
            // The thread may not have written everything, so this is no clean end.
            Some(panicked) if !matches!(reason, Reason::Failed(_)) => Reason::Failed(panicked),
            _ => reason,
        }
    }

    /// Takes everything down, and returns which threads panicked.
    async fn end(self) -> Vec<String> {
        self.rpc.stop().await;
        if let Some(getwork) = self.getwork {
            getwork.stop().await;
        }
        self.web.stop().await;
        self.network.shutdown().await;
        let guard = self.guard;
        let panicked = tokio::task::spawn_blocking(move || guard.join()).await;
        let panicked = panicked.ok().and_then(Result::ok).unwrap_or_default();
        for panicked in &panicked {
            tracing::error!("{panicked}");
        }
        // With a full disk, the process goes on and waits. It could not write this file again.
        let goes_on = match self.stop.stopped().await {
            Reason::Again => true,
            Reason::Failed(_) => space::is_full(self.home.folder()),
            Reason::Asked => false,
        };
        if !goes_on {
            self.home.remove_pid();
        }
        panicked
    }
}

pub(super) fn random<const N: usize>() -> Result<[u8; N], NodeError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| NodeError::System(std::io::Error::other(error)))?;
    Ok(bytes)
}

/// Everything that is needed to open and repair the block log.
#[derive(Clone, Copy)]
pub(super) struct Opening<'a> {
    pub(super) config: &'a Config,
    pub(super) home: &'a Home,
    pub(super) genesis: &'a Genesis,
    pub(super) key: &'a SecretKey,
    /// Tells monitors how far the start is.
    pub(super) web: &'a WebServer,
    /// How many connections each server may have.
    pub(super) shares: Shares,
}

impl Opening<'_> {
    /// The network's settings, for a repair too.
    pub(super) fn network(self) -> Result<NetworkConfig, NodeError> {
        let limits = NetworkLimits { pending: self.shares.pending, ..NetworkLimits::default() };
        Ok(NetworkConfig { limits, ..network_config(self.config, self.genesis, self.key)? })
    }

    /// The RPC's settings, for a repair too.
    pub(super) fn rpc(self) -> RpcConfig {
        let settings = &self.config.rpc;
        RpcConfig {
            cors: settings.cors.clone(),
            hosts: settings.hosts.clone(),
            limits: RpcLimits::default().with_connections(self.shares.rpc),
            ..RpcConfig::new(settings.listen)
        }
    }

    /// Opens the block log and reads its chain's headers. A log that is damaged in its middle is first
    /// repaired from peers or, under a committee, cut before the damage.
    async fn block_log(self, progress: &Progress) -> Result<(BlockLog<NodeDisk>, Vec<Header>), NodeError> {
        let (config, has_committee) = (self.config, self.genesis.ordering.has_committee());
        let (folders, folder) = (RealFolders(config.folder.clone()), config.folder.join(BLOCKS));
        finish_replacement(&folders, BLOCKS)?;
        loop {
            let options = LogOptions::blocks(Salt(random()?));
            let (disk, mut headers) = (open_disk(&folder, config.storage.sync)?, HeaderChain::default());
            let mut reading = progress.reading(&folder);
            let opened = BlockLog::open_and_show(disk, options, &mut |record| {
                reading.follow(record);
                headers.follow(record);
            })?;
            match opened {
                OpenedBlocks::Whole(log, report) => {
                    tracing::info!(?report, "the block log is whole");
                    match has_committee {
                        true => cut::forget_when_as_high(config, &log, options)?,
                        false => forget_replaced(&folders, BLOCKS)?,
                    }
                    return Ok((log, headers.finish()?));
                }
                OpenedBlocks::Damaged(damaged) if has_committee => {
                    cut::cut_before_damage(config, damaged, options)?;
                }
                OpenedBlocks::Damaged(damaged) => {
                    Box::pin(Repair { opening: self, options }.run(damaged)).await?;
                    self.web.show(Arc::default(), progress.readiness());
                }
            }
        }
    }
}

/// Opens what a node keeps beside its block log, then the ledger.
pub(super) fn open_stores(
    config: &Config,
    genesis: &Genesis,
    log: BlockLog<NodeDisk>,
    headers: &mut Vec<Header>,
    stop: &Stop,
) -> Result<Stores, NodeError> {
    replay(config, genesis, log, headers, stop, synod_ledger::Progress::default())
}

/// As [`open_stores`], and reports how far the replay is.
fn replay(
    config: &Config,
    genesis: &Genesis,
    mut log: BlockLog<NodeDisk>,
    headers: &mut Vec<Header>,
    stop: &Stop,
    on_progress: synod_ledger::Progress,
) -> Result<Stores, NodeError> {
    let snapshots = match genesis.ordering.has_committee() {
        true => Some(Arc::new(open_snapshots(config, genesis, &mut log, headers)?)),
        false => None,
    };
    let base = log.base()?.zip(snapshots.as_ref()).and_then(|(base, snapshots)| Base::at(snapshots, base));
    let blocks = SharedBlocks::new(LoggedHistory::new(log, genesis));
    let stop = stop.clone();
    let options = Options {
        index: Some(config.folder.join("index")),
        base,
        on_progress,
        // After an error sled's memory may be half changed. Only a restart, which rebuilds the index, is safe
        // (STO-5).
        on_index_failure: Alarm::new(move |error| stop.fail(format!("index/: {error}"))),
        ..Options::new(random()?)
    };
    let (ledger, report) = Ledger::open(genesis.clone(), blocks.clone(), options)?;
    if let IndexFound::Rebuilt { reason } = &report.index {
        tracing::warn!(%reason, "the index was unusable: it was moved to index.aside and rebuilt");
    }
    tracing::info!(?report, "the state is rebuilt");
    Ok(Stores { ledger, blocks, snapshots })
}

/// Opens the snapshots. If one is above the block log's tip, the log begins at it.
fn open_snapshots(
    config: &Config,
    genesis: &Genesis,
    log: &mut BlockLog<NodeDisk>,
    headers: &mut Vec<Header>,
) -> Result<Snapshots<NodeDisk>, NodeError> {
    let disk = open_disk(&config.folder.join("snapshots"), config.storage.sync)?;
    let (snapshots, damaged) = Snapshots::open(disk, genesis).map_err(BeginError::from)?;
    for error in damaged {
        tracing::warn!(%error, "a snapshot is damaged and is not used");
    }
    if config.sync.full_history {
        if let Some(base) = log.base()?.filter(|base| base.height > Height(0)) {
            tracing::warn!(
                base = %base.height,
                "this node began at a snapshot, but sync.full_history asks for the whole chain: remove \
                 blocks/, index/ and snapshots/, and the node fetches it"
            );
        }
        return Ok(snapshots);
    }
    if let Some(begun) = begin_above(&snapshots, log)? {
        headers.clear();
        tracing::info!(height = %begun.height(), block = %begun.hash(), "this node's chain begins at a \
                                                                         snapshot");
    }
    Ok(snapshots)
}

fn peer_addresses(config: &Config) -> Result<Vec<network::PeerAddress>, NodeError> {
    config.p2p.peers.iter().map(|text| text.parse().map_err(NodeError::Peer)).collect()
}

pub(super) fn network_config(
    config: &Config,
    genesis: &Genesis,
    key: &SecretKey,
) -> Result<NetworkConfig, NodeError> {
    Ok(NetworkConfig {
        genesis: genesis.hash(),
        key: NetworkKey::from_bytes(*key.seed()),
        listen: config.p2p.listen.clone(),
        peers: peer_addresses(config)?,
        reserved: Vec::new(),
        limits: NetworkLimits::default(),
        testnet: genesis.testnet,
    })
}

async fn serve_getwork<B: Backend>(
    config: &Config,
    shares: Shares,
    backend: &Arc<B>,
) -> Result<Option<GetworkServer>, NodeError> {
    if !config.getwork.enabled {
        return Ok(None);
    }
    let reward_to = config.getwork.reward_to.or(config.mining.reward_to);
    let first_extra_nonce = u64::from_be_bytes(random::<8>()?);
    let (config, connections) = (&config.getwork, shares.getwork);
    let server =
        GetworkServer::start(config, reward_to, first_extra_nonce, connections, Arc::clone(backend)).await?;
    tracing::info!(address = %server.address(), user = %config.user, "getwork: ready for miners");
    Ok(Some(server))
}
