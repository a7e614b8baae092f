//! Defines the RPC backend of a running node, on top of the ledger's reader, the mempool, the network and the
//! consensus status. The modules beside this one each implement one subject of the interface.

use std::sync::Arc;

use crossbeam_channel::Sender;
use synod_api::catalogue::{Catalogue, CatalogueStatus};
use synod_api::types::FeesView;
use synod_consensus_core::Status;
use synod_ledger::AccountProof;
use synod_network::Network;
use synod_types::{Address, Height, UnixMillis, transaction};
use tokio::sync::watch;

use super::peer_history::PeerHistory;
use super::test_secret::Secret;
use crate::blocking::Polled;
use crate::catalogue_file::CatalogueFile;
use crate::config::Config;
use crate::driver::chain::SharedChain;
use crate::driver::clock::Clock;
use crate::driver::committee::CommitteeBackend;
use crate::driver::intake::Intake;
use crate::driver::peers::PeerTable;
use crate::driver::pow::MiningBackend;
use crate::driver::stall::StallDetector;
use crate::port_mapping::NatStatus;
use crate::rpc::backend::Backend;

/// The suggested priority fee in wei per gas, which is enough for the next block while blocks are not full.
const SUGGESTED_TIP: u128 = 1_000_000_000;

/// A callback that asks the ledger's thread for an account proof at the chain tip. It returns `false` if the
/// thread is too busy.
pub(in crate::driver) type RequestProof = Box<dyn Fn(Address, Sender<AccountProof>) -> bool + Send + Sync>;

/// The RPC backend of a running node.
pub(in crate::driver) struct NodeBackend {
    /// The secret of the test controls, or `None` if this node has none.
    pub(in crate::driver) test_secret: Option<Secret>,
    pub(in crate::driver) config: Config,
    pub(in crate::driver) catalogue: CatalogueFile,
    /// The free space on the disk of the data directory.
    pub(in crate::driver) free_bytes: Polled<Option<u64>>,
    /// The memory of the machine or container, if it is known.
    pub(in crate::driver) memory_limit_bytes: Option<u64>,
    pub(in crate::driver) chain: Arc<SharedChain>,
    pub(in crate::driver) intake: Intake,
    pub(in crate::driver) network: Network,
    /// The connected peers' local IDs and announced chain heights.
    pub(in crate::driver) peers: PeerTable,
    pub(in crate::driver) peer_history: PeerHistory,
    pub(in crate::driver) nat: NatStatus,
    pub(in crate::driver) stalls: StallDetector,
    pub(in crate::driver) ordering: watch::Receiver<Status>,
    pub(in crate::driver) prove: RequestProof,
    pub(in crate::driver) rpc_backend: OrderingBackend,
    pub(in crate::driver) clock: Clock,
    pub(in crate::driver) started_at: UnixMillis,
}

/// The part of the RPC backend that is specific to either proof of work or committee consensus.
pub(in crate::driver) enum OrderingBackend {
    Mining(MiningBackend),
    Committee(Box<CommitteeBackend>),
}

impl OrderingBackend {
    pub(in crate::driver) fn mining(&self) -> Option<&MiningBackend> {
        match self {
            Self::Mining(rpc_backend) => Some(rpc_backend),
            Self::Committee(_) => None,
        }
    }

    pub(in crate::driver) fn committee(&self) -> Option<&CommitteeBackend> {
        match self {
            Self::Mining(_) => None,
            Self::Committee(rpc_backend) => Some(rpc_backend),
        }
    }
}

impl Backend for NodeBackend {
    fn genesis(&self) -> serde_json::Value {
        serde_json::to_value(&**self.chain.reader().genesis().with_initial_state())
            .expect("a genesis serializes")
    }

    fn genesis_bytes(&self) -> u64 {
        self.config.folder.join(crate::home::GENESIS_FILE).metadata().map_or(0, |file| file.len())
    }

    fn chain(&self) -> transaction::Chain {
        self.intake.pool.rules().chain()
    }

    fn fees(&self) -> FeesView {
        let head = self.chain.reader().head();
        let (height, next_base_fee) = self.intake.pool.height_and_base_fee();
        let rules = self.intake.pool.rules();
        FeesView {
            base_fee: head.commitment.base_fee,
            next_base_fee,
            suggested_tip: if rules.free { 0 } else { SUGGESTED_TIP },
            gas_target_per_second: rules.fees.target_gas_per_second,
            fork: rules.forks.at(Height(height.0.saturating_add(1))),
            transaction_gas: rules.limits.transaction_gas,
            height,
        }
    }

    fn shows_native_as_type_2(&self) -> bool {
        self.config.rpc.native_as_type_2
    }

    fn catalogue(&self) -> Arc<Catalogue> {
        self.catalogue.current()
    }

    fn catalogue_status(&self) -> CatalogueStatus {
        self.catalogue.status()
    }
}

impl NodeBackend {
    pub(super) fn genesis_hash(&self) -> synod_types::B256 {
        self.chain.reader().rules().genesis
    }
}
