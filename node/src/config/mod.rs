//! `node.toml`: the settings of one node.
//!
//! Flags win over the environment, the environment over the file, the file over the defaults. Relative
//! paths start at the file's own folder. Unknown keys are errors: otherwise a misspelt setting would silently have no
//! effect.
//!
//! [`load`] reads the file and the environment, [`settings`] applies flags, [`normal`] tidies the values, and [`check`]
//! refuses those that cannot work. [`KEYS`] is the table that the manual shows.

mod check;
mod committee;
mod keys;
mod limits;
mod load;
mod normal;
mod p2p;
mod saved_peers;
mod settings;
mod span;
mod storage;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use synod_types::Address;
use synod_types::address::{format_address, parse_address};

pub(crate) use self::check::web_port_advice;
pub use self::committee::CommitteeConfig;
pub use self::keys::{KEYS, Key};
pub use self::limits::PoolConfig;
pub use self::load::ConfigError;
pub use self::p2p::P2pConfig;
#[doc(hidden)]
pub use self::saved_peers::save_peers;
pub use self::settings::Settings;
pub use self::span::Span;
pub use self::storage::{Keep, Size, StorageConfig};
use crate::address_text;
use crate::getwork::GetworkConfig;

/// The whole configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The name of this node, for people.
    #[serde(default = "default_name")]
    pub name: String,
    /// The folder with `genesis.json`, the keys and the data.
    #[serde(default = "default_folder")]
    pub folder: PathBuf,
    /// The JSON-RPC server.
    #[serde(default)]
    pub rpc: RpcConfig,
    /// The pool of waiting transactions.
    #[serde(default, skip_serializing_if = "PoolConfig::is_default")]
    pub pool: PoolConfig,
    /// Peers.
    #[serde(default)]
    pub p2p: P2pConfig,
    /// Metrics and health.
    #[serde(default)]
    pub web: WebConfig,
    /// The node's own miner.
    #[serde(default)]
    pub mining: MiningConfig,
    /// The endpoint for `getwork` miners.
    #[serde(default)]
    pub getwork: GetworkConfig,
    /// A member's timeout, and its policy as a proposer.
    #[serde(default, skip_serializing_if = "CommitteeConfig::is_default")]
    pub committee: CommitteeConfig,
    /// How a node that is behind catches up, and the snapshots that it makes for others.
    #[serde(default)]
    pub sync: SyncConfig,
    /// Disks.
    #[serde(default)]
    pub storage: StorageConfig,
    /// Logging.
    #[serde(default)]
    pub log: LogConfig,
}

/// `[rpc]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RpcConfig {
    /// The address for HTTP and WebSocket requests.
    pub listen: SocketAddr,
    /// Web origins whose pages may call the server; none by default.
    pub cors: Vec<String>,
    /// Host names under which this server may be called, beside `localhost` and IP addresses.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
    /// The file with the callers and the hashes of their tokens. With it, nobody else is admitted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tokens_file: Option<PathBuf>,
    /// The most calls in a batch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_batch: Option<u32>,
    /// The most calls of one WebSocket in progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_calls: Option<u32>,
    /// The most subscriptions of one WebSocket.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_subscriptions: Option<u32>,
    /// The most contracts in a filter, and the most values of each of its topics.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_filter_values: Option<u32>,
    /// The calls a second of each other machine or, with tokens, of each caller.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub calls_per_second: Option<u32>,
    /// Whether Ethereum's methods show native transactions with type 2 instead of 0x53.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub native_as_type_2: bool,
    /// Whether a test network's well-known accounts sign beyond loopback, too. No file sets it, only `synod testnet up`.
    #[serde(skip)]
    pub unlock_test_accounts: bool,
}

/// `[web]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct WebConfig {
    /// The address of `/metrics`, `/health`, `/ready` and the page about the chain.
    pub listen: SocketAddr,
    /// Whether the page about the chain is served. By default it is if `listen` is a loopback address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub page: Option<bool>,
}

impl WebConfig {
    /// Whether the page is served.
    pub fn has_page(&self) -> bool {
        self.page.unwrap_or(self.listen.ip().is_loopback())
    }
}

/// `[mining]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct MiningConfig {
    /// Whether this node mines by itself.
    pub enabled: bool,
    /// How many threads mine; 0 means one.
    pub threads: usize,
    /// The account that gets the rewards; needed when mining is enabled.
    #[serde(with = "address_text", skip_serializing_if = "Option::is_none")]
    pub reward_to: Option<Address>,
}

/// `[sync]`. Only networks with a committee pass snapshots on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SyncConfig {
    /// The number of blocks between two snapshots of the state; 0 turns snapshots off.
    pub snapshot_every: u64,
    /// A node without blocks starts from a peer's snapshot, if that saves at least this many.
    pub snapshot_beyond: u64,
    /// Whether this node fetches and keeps the whole chain instead.
    pub full_history: bool,
}

/// `[log]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LogConfig {
    /// Text for people or JSON for machines.
    pub format: LogFormat,
    /// A filter such as `info` or `info,synod_node::network=debug`.
    pub level: String,
}

/// How a log line is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// For people.
    Text,
    /// One JSON object a line.
    Json,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            name: default_name(),
            folder: default_folder(),
            rpc: RpcConfig::default(),
            pool: PoolConfig::default(),
            p2p: P2pConfig::default(),
            web: WebConfig::default(),
            mining: MiningConfig::default(),
            getwork: GetworkConfig::default(),
            committee: CommitteeConfig::default(),
            sync: SyncConfig::default(),
            storage: StorageConfig::default(),
            log: LogConfig::default(),
        }
    }
}

impl Default for RpcConfig {
    fn default() -> Self {
        Self {
            listen: loopback(8545),
            cors: Vec::new(),
            hosts: Vec::new(),
            tokens_file: None,
            max_batch: None,
            max_calls: None,
            max_subscriptions: None,
            max_filter_values: None,
            calls_per_second: None,
            native_as_type_2: false,
            unlock_test_accounts: false,
        }
    }
}

impl Default for WebConfig {
    fn default() -> Self {
        Self { listen: loopback(9100), page: None }
    }
}

impl Default for SyncConfig {
    fn default() -> Self {
        Self { snapshot_every: 10_000, snapshot_beyond: 10_000, full_history: false }
    }
}

impl Default for LogConfig {
    fn default() -> Self {
        Self { format: LogFormat::Text, level: "info".to_owned() }
    }
}

fn default_name() -> String {
    "synod".to_owned()
}

fn default_folder() -> PathBuf {
    PathBuf::from(".")
}

fn loopback(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}
