//! What a node reports about itself while it repairs its block log or waits for free disk space.

use std::sync::Arc;

use synod_api::types::{BlockSummary, Concern, MempoolSummary, PeerView, StatusView};
use synod_ledger::execution::genesis_block;
use synod_network::{Network, PeerName};
use synod_types::{Block, Genesis, Height, U256, UnixMillis};
use tokio::sync::watch;

use crate::config::{Config, RpcConfig};
use crate::driver::clock::Clock;
use crate::driver::peers::PeerTable;
use crate::driver::views;
use crate::rpc::not_ready::NotReady;

pub(in crate::driver) struct WaitingNode {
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
    started_at: UnixMillis,
}

impl WaitingNode {
    pub(in crate::driver) fn new(
        config: &Config,
        genesis: &Genesis,
        peer: PeerName,
        network: Option<Network>,
        reason: watch::Receiver<String>,
    ) -> Self {
        let head = views::summary(&genesis_block(genesis));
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
}

impl NotReady for WaitingNode {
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
            peers: u32::try_from(self.peers().len()).unwrap_or(u32::MAX),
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
            reason: Some(self.reason()),
            concerns: self.concerns.clone(),
            links: Vec::new(),
            clock: Clock::start().wall(),
        }
    }

    fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    fn peers(&self) -> Vec<PeerView> {
        self.network.as_ref().map_or_default(|network| PeerTable::default().views(network, |_| None))
    }

    fn reason(&self) -> String {
        self.reason.borrow().clone()
    }
}
