//! The RPC backend of a node that is repairing its block log or waiting for free disk space. It reports the
//! node's identity, and responds to all other requests with a `not_ready` error that gives the reason.

use std::sync::Arc;

use synod_ledger::SharedReceipts;
use synod_ledger::execution::genesis_block;
use synod_types::block::HEADER_LENGTH;
use synod_types::transaction::Chain;
use synod_types::{Address, B256, Block, Genesis, Height, Transaction, TransactionId, U256, UnixMillis};
use synod_vm::Execution;
use synod_vm::tracer::Tracer;
use tokio::sync::{broadcast, watch};

use crate::config::{Config, RpcConfig};
use crate::driver::clock::Clock;
use crate::driver::peers::PeerTable;
use crate::driver::views;
use crate::network::{Network, PeerName};
use crate::rpc::backend::{Backend, ChangesQuery, Pending, TemplateBase, Tips, Traced, Trial};
use crate::rpc::types::{
    AccountView, BlockReference, BlockSummary, BlockView, CallView, CodeView, Concern, Cursor, ErrorCode,
    EstimateView, Event, FeesView, HistoryPage, LogsPage, LogsRequest, MempoolSummary, PeerView, PoolView,
    ProofView, Refusal, SolveView, StatusView, StorageView, SubmitView, TemplateView, TraceView,
    TransactionStatusView,
};

/// The RPC methods whose responses do not depend on chain data.
const WITHOUT_CHAIN: [&str; 12] = [
    "rpc.discover",
    "synod_status",
    "synod_genesis",
    "synod_peers",
    "eth_accounts",
    "eth_chainId",
    "eth_syncing",
    "net_listening",
    "net_peerCount",
    "net_version",
    "web3_clientVersion",
    "web3_sha3",
];

pub(in crate::driver) struct RepairBackend {
    name: String,
    configured_peers: usize,
    rpc_settings: RpcConfig,
    genesis: Arc<Genesis>,
    head: BlockSummary,
    peer: PeerName,
    /// The network handle, or `None` if the node is waiting without networking.
    network: Option<Network>,
    concerns: Vec<Concern>,
    reason: watch::Receiver<String>,
    tips: watch::Sender<Tips>,
    base: watch::Sender<Option<TemplateBase>>,
    arrivals: broadcast::Sender<TransactionId>,
    started_at: UnixMillis,
}

impl RepairBackend {
    pub(in crate::driver) fn new(
        config: &Config,
        genesis: &Genesis,
        peer: PeerName,
        network: Option<Network>,
        reason: watch::Receiver<String>,
    ) -> Self {
        let head = views::summary(&genesis_block(genesis));
        let start = Cursor { height: head.height, hash: head.hash };
        Self {
            name: config.name.clone(),
            configured_peers: config.p2p.peers.len(),
            rpc_settings: config.rpc.clone(),
            genesis: Arc::new(genesis.clone()),
            head,
            peer,
            network,
            concerns: Vec::new(),
            reason,
            tips: watch::channel(Tips { head: start, settled: start }).0,
            base: watch::channel(None).0,
            arrivals: broadcast::Sender::new(1),
            started_at: Clock::start().wall(),
        }
    }

    /// Adds a problem to report in the node's status.
    pub(in crate::driver) fn with_concern(mut self, concern: Concern) -> Self {
        self.concerns.push(concern);
        self
    }

    /// Reports `block`, if given, as the chain head in the node's status.
    pub(in crate::driver) fn with_head(mut self, block: Option<Block>) -> Self {
        if let Some(block) = block {
            self.head = views::summary(&block);
        }
        self
    }

    fn connected_peers(&self) -> Vec<PeerView> {
        self.network.as_ref().map(|network| PeerTable::default().views(network, |_| None)).unwrap_or_default()
    }

    fn not_ready_error(&self) -> Refusal {
        Refusal::new(ErrorCode::NotReady, format!("the node is not ready: {}", *self.reason.borrow()))
            .hint("use another node, or wait: `synod doctor` shows this node's progress")
    }

    fn not_ready<T>(&self) -> Result<T, Refusal> {
        Err(self.not_ready_error())
    }
}

impl Backend for RepairBackend {
    fn check_available(&self, method: &str) -> Result<(), Refusal> {
        if WITHOUT_CHAIN.contains(&method) { Ok(()) } else { self.not_ready() }
    }

    /// Returns the node's status. The reported head is the genesis block unless the last stored block is
    /// known.
    fn status(&self) -> StatusView {
        StatusView {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            commit: synod_types::version::commit().map(str::to_owned),
            name: self.name.clone(),
            chain_id: self.genesis.chain_id,
            genesis_hash: self.genesis.hash(),
            ordering: self.genesis.ordering.name().to_owned(),
            facts: [(StatusView::SERVES_CHAIN.to_owned(), false.to_string())].into(),
            waits_for: String::new(),
            testnet: self.genesis.testnet,
            peer_id: self.peer.to_string(),
            head: self.head.clone(),
            safe_height: Height(0),
            settled_height: Height(0),
            base_height: Height(0),
            state_height: None,
            snapshot_height: None,
            settled_reversals: 0,
            base_fee: u128::from(self.genesis.fees.base_fee_floor),
            work: U256::ZERO,
            peers: u32::try_from(self.connected_peers().len()).unwrap_or(u32::MAX),
            configured_peers: u32::try_from(self.configured_peers).unwrap_or(u32::MAX),
            isolated: false,
            reorganisations: Vec::new(),
            reach: None,
            mempool: MempoolSummary::default(),
            mining: None,
            syncing: None,
            started_at: self.started_at,
            tokens: self.rpc_settings.requires_tokens(),
            test_time: self.genesis.testnet.then(|| Clock::start().test_time()),
            cache: None,
            ready: false,
            reason: Some(self.reason.borrow().clone()),
            concerns: self.concerns.clone(),
            links: Vec::new(),
            clock: Clock::start().wall(),
        }
    }

    /// Always reports the node as lagging, because it serves no blocks yet and does not know the network's
    /// height.
    fn lags_behind(&self) -> Option<Height> {
        Some(Height(1))
    }

    fn genesis(&self) -> serde_json::Value {
        serde_json::to_value(&**self.genesis.with_initial_state()).expect("a genesis serializes")
    }

    fn fees(&self) -> FeesView {
        let floor = u128::from(self.genesis.fees.base_fee_floor);
        FeesView {
            base_fee: floor,
            next_base_fee: floor,
            suggested_tip: 0,
            gas_target_per_second: self.genesis.fees.target_gas_per_second,
            fork: self.genesis.forks().at(Height(1)),
            transaction_gas: self.genesis.limits.transaction_gas,
            height: Height(0),
        }
    }

    fn peers(&self) -> Vec<PeerView> {
        self.connected_peers()
    }

    fn tips(&self) -> watch::Receiver<Tips> {
        self.tips.subscribe()
    }

    fn template_base(&self) -> watch::Receiver<Option<TemplateBase>> {
        self.base.subscribe()
    }

    fn chain(&self) -> Chain {
        Chain::from(&*self.genesis)
    }

    fn arrivals(&self) -> broadcast::Receiver<TransactionId> {
        self.arrivals.subscribe()
    }

    fn account(&self, _: Address, _: Option<BlockReference>) -> Result<AccountView, Refusal> {
        self.not_ready()
    }

    fn transaction(&self, _: TransactionId) -> Result<TransactionStatusView, Refusal> {
        self.not_ready()
    }

    fn block(&self, _: BlockReference, _: bool) -> Result<BlockView, Refusal> {
        self.not_ready()
    }

    fn whole_block(&self, _: BlockReference) -> Result<Arc<Block>, Refusal> {
        self.not_ready()
    }

    fn block_head(&self, _: BlockReference) -> Result<Block, Refusal> {
        self.not_ready()
    }

    fn block_receipts(&self, _: &Block) -> Result<SharedReceipts, Refusal> {
        self.not_ready()
    }

    fn headers(&self, _: Height, _: u32) -> Result<Vec<[u8; HEADER_LENGTH]>, Refusal> {
        self.not_ready()
    }

    fn history(&self, _: Address, _: Option<&str>, _: u32) -> Result<HistoryPage, Refusal> {
        self.not_ready()
    }

    fn proof(&self, _: Address) -> Result<ProofView, Refusal> {
        self.not_ready()
    }

    fn pool(&self, _: Option<Address>) -> Result<PoolView, Refusal> {
        self.not_ready()
    }

    fn pending(&self, _: Option<Address>, _: usize) -> Result<Pending, Refusal> {
        self.not_ready()
    }

    fn call(&self, _: &Trial) -> Result<CallView, Refusal> {
        self.not_ready()
    }

    fn estimate_gas(&self, _: &Trial) -> Result<EstimateView, Refusal> {
        self.not_ready()
    }

    fn watch<T: Tracer>(&self, _: &Traced, _: T) -> Result<(Execution, T), Refusal> {
        self.not_ready()
    }

    fn trace(&self, _: TransactionId) -> Result<TraceView, Refusal> {
        self.not_ready()
    }

    fn logs(&self, _: LogsRequest) -> Result<LogsPage, Refusal> {
        self.not_ready()
    }

    fn code(&self, _: Address, _: Option<BlockReference>) -> Result<CodeView, Refusal> {
        self.not_ready()
    }

    fn storage(&self, _: Address, _: B256, _: Option<BlockReference>) -> Result<StorageView, Refusal> {
        self.not_ready()
    }

    fn changes(&self, _: ChangesQuery) -> Result<Vec<Event>, Refusal> {
        self.not_ready()
    }

    async fn submit(&self, _: Transaction) -> Result<SubmitView, Refusal> {
        self.not_ready()
    }

    async fn template(&self, _: Address, _: Option<String>) -> Result<TemplateView, Refusal> {
        self.not_ready()
    }

    async fn solve(&self, _: String, _: u64, _: u32, _: u32) -> Result<SolveView, Refusal> {
        self.not_ready()
    }
}
