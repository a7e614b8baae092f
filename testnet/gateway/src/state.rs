//! The gateway's state, which all connections share.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use synod_api::types::ErrorCode;
use synod_node::lean_genesis;
use synod_node::rpc::ethereum::{Style, hardhat_keys};
use synod_node::test_network::controls::ChainState;
use synod_testnet::network::Testnet;
use synod_types::Address;
use synod_types::ethereum::EthereumKey;
use synod_types::transaction::Chain;

use crate::clock::{Clock, node_seconds};
use crate::filters::Filters;
use crate::held::Held;
use crate::members::Members;
use crate::request::{Outcome, RpcError};
use crate::snapshots::Snapshots;
use crate::watch_feed::WatchFeed;

/// Hardhat's helpers refuse a node unless its version begins with `anvil` or `hardhat`.
pub(crate) const CLIENT_VERSION: &str = concat!("anvil-compatible/synod/", env!("CARGO_PKG_VERSION"));

pub(crate) struct Gateway {
    pub(crate) testnet: Testnet,
    pub(crate) members: Members,
    /// The chain's id and genesis hash, and how the nodes show its transactions.
    pub(crate) style: Style,
    /// The keys of the accounts for which the gateway signs.
    pub(crate) keys: Vec<EthereumKey>,
    /// The sender of the latest transaction, and the state that its next one will probably find.
    pub(crate) expected_state: Option<(Address, ChainState)>,
    pub(crate) clock: Clock,
    pub(crate) held: Held,
    pub(crate) automine: bool,
    pub(crate) interval_mining: Option<IntervalMining>,
    pub(crate) snapshots: Snapshots,
    pub(crate) filters: Filters,
    pub(crate) watch_feed: WatchFeed,
}

/// The schedule of the blocks that are made without a request.
pub(crate) struct IntervalMining {
    /// The possible pauses between two blocks, in milliseconds.
    pub(crate) pause_ms: RangeInclusive<u64>,
    pub(crate) due: Instant,
}

impl Gateway {
    /// Connects to the nodes. The process that starts the gateway holds the network's lock meanwhile.
    pub(crate) fn open(testnet: Testnet, wallet_paths: Vec<PathBuf>) -> Outcome<Self> {
        let genesis = lean_genesis::read(testnet.root())
            .map_err(|error| RpcError::new(ErrorCode::Internal, error.to_string()))?;
        let style =
            Style { chain: Chain::from(&genesis), native_as_type_2: testnet.options()?.native_as_type_2 };
        let mut members = Members::new(testnet.root())?;
        let head = members.head()?;
        let snapshots = Snapshots::new(&testnet, wallet_paths, head)?;

        let mut clock = Clock::default();
        let now = node_seconds(testnet.root());
        clock.set(now.max(head.time.seconds()), now)?;
        Ok(Self {
            testnet,
            members,
            style,
            keys: hardhat_keys().collect(),
            expected_state: None,
            clock,
            held: Held::default(),
            automine: true,
            interval_mining: None,
            snapshots,
            filters: Filters::default(),
            watch_feed: WatchFeed::default(),
        })
    }

    /// Returns the time on the nodes' clocks, in seconds.
    pub(crate) fn now(&self) -> u64 {
        node_seconds(self.testnet.root())
    }

    /// Sends the subscribers what is new. Call this after each change, before a revert can remove a block.
    pub(crate) fn notify_subscribers(&mut self) {
        self.filters.notify_subscribers(&mut self.members);
    }
}

impl IntervalMining {
    /// Schedules the next block after a random pause. A pause of 0 means no blocks.
    pub(crate) fn starting_now(pause_ms: RangeInclusive<u64>) -> Option<Self> {
        let (shortest, longest) = pause_ms.clone().into_inner();
        let pause = shortest + getrandom::u64().unwrap_or(0) % (longest - shortest + 1);
        (longest > 0).then(|| Self { pause_ms, due: Instant::now() + Duration::from_millis(pause) })
    }
}
