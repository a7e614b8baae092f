//! Opens the block log at startup. The network and RPC settings are built here too, because a repair may need
//! them before the node has started.

use synod_log::blocks::BlockLog;
use synod_log::{LogOptions, Salt};
use synod_network::{NetworkConfig, NetworkKey, NetworkLimits, PeerAddress};
use synod_types::{Genesis, SecretKey};

use super::progress::StartupProgress;
use crate::config::Config;
use crate::driver::error::{NodeError, random_bytes};
use crate::driver::storage::block_log::BLOCKS;
use crate::driver::storage::cut;
use crate::driver::storage::disk::NodeDisk;
use crate::driver::storage::open::open_own_log;
use crate::home::Home;
use crate::rpc::RpcConfig;
use crate::serving::descriptors::Shares;
use crate::web::WebServer;

/// Everything that is needed to open and repair the block log.
#[derive(Clone, Copy)]
pub(in crate::driver) struct StartupContext<'a> {
    pub(in crate::driver) config: &'a Config,
    pub(in crate::driver) home: &'a Home,
    pub(in crate::driver) genesis: &'a Genesis,
    pub(in crate::driver) key: &'a SecretKey,
    /// The web server, which reports the progress of startup to monitors.
    pub(in crate::driver) web: &'a WebServer,
    /// The maximum number of connections for each of the node's servers, such as RPC and web.
    pub(in crate::driver) shares: Shares,
}

impl StartupContext<'_> {
    /// Returns the network settings, which are also used during a repair at startup.
    pub(in crate::driver) fn network(self) -> Result<NetworkConfig, NodeError> {
        let limits = NetworkLimits {
            pending: self.shares.pending,
            per_subnet: self.config.p2p.max_per_subnet,
            ..NetworkLimits::default()
        };
        Ok(NetworkConfig { limits, ..network_config(self.config, self.genesis, self.key)? })
    }

    /// Returns the RPC server's settings, which are also used during a repair at startup.
    pub(in crate::driver) fn rpc(self) -> RpcConfig {
        let settings = &self.config.rpc;
        let mut limits = settings.limits();
        limits.queued_connections = self.shares.rpc_queue;
        RpcConfig {
            cors: settings.cors.clone(),
            testnet: self.genesis.testnet,
            hosts: settings.hosts.clone(),
            tokens: self.web.tokens(),
            trusted_proxies: settings.proxies(),
            limits: limits.with_connections(self.shares.rpc).with_threads(self.config.threads()),
            ..RpcConfig::new(settings.listen)
        }
    }

    /// Opens the block log.
    pub(super) fn block_log(self, progress: &StartupProgress) -> Result<BlockLog<NodeDisk>, NodeError> {
        let log = open_own_log(
            self.config,
            self.genesis,
            &mut progress.log_reading_callback(&self.config.folder.join(BLOCKS)),
        )?;
        cut::remove_aside_if_caught_up(self.config, &log, LogOptions::blocks(Salt(random_bytes()?)))?;
        Ok(log)
    }
}

pub(crate) fn network_config(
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
        door: Default::default(),
        limits: NetworkLimits::default(),
        testnet: genesis.testnet,
    })
}

pub(super) fn peer_addresses(config: &Config) -> Result<Vec<PeerAddress>, NodeError> {
    config.p2p.peers.iter().map(|text| text.parse().map_err(NodeError::Peer)).collect()
}
