//! The node's configuration, which is stored in `node.toml`.
//!
//! The order of precedence is flags, environment variables, the file, and the defaults. Relative paths are
//! resolved against the file's directory. Unknown keys are errors, because a misspelt setting would otherwise
//! be ignored silently.
//!
//! [`load`] reads the file and the environment, [`settings`] applies flags, [`normalise`] normalises the values,
//! and [`check`] validates them. [`permits`] requests the features of a test network. [`KEYS`] describes each key for
//! the manual.

mod check;
mod committee;
mod keys;
mod limits;
mod load;
mod normalise;
mod p2p;
mod permits;
mod priority;
mod saved_peers;
mod settings;
mod span;
mod storage;
#[cfg(test)]
mod tests;
mod threads;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_types::Address;

pub(crate) use self::check::web_port_advice;
pub use self::committee::CommitteeConfig;
pub use self::keys::{KEYS, Key};
pub use self::limits::PoolConfig;
pub use self::load::{ConfigError, ValueError};
pub use self::p2p::P2pConfig;
pub use self::priority::{MINING_PRIORITY_VARIABLE, MiningPriority};
pub use self::saved_peers::save_peers;
pub use self::settings::Settings;
pub use self::span::Span;
pub use self::storage::{Keep, Size, StorageConfig};
pub use self::threads::{THREADS_VARIABLE, parse_threads, threads_from_environment};
use crate::address_text;
use crate::getwork::GetworkConfig;
use crate::rpc::tokens::DefaultTokensFile;

/// The complete configuration of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The node's display name.
    #[serde(default = "default_name")]
    pub name: String,
    /// The data directory, which holds `genesis.json`, the keys and the chain.
    #[serde(default = "default_folder")]
    pub folder: PathBuf,
    /// The number of cores for which the thread pools are sized, or `None` for all available cores.
    /// [`Config::threads()`] returns the effective value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threads: Option<usize>,
    /// The paths of keys that are outside the data directory.
    #[serde(default, skip_serializing_if = "KeysConfig::is_default")]
    pub keys: KeysConfig,
    /// The settings of the JSON-RPC server.
    #[serde(default)]
    pub rpc: RpcConfig,
    /// The settings of the mempool.
    #[serde(default, skip_serializing_if = "PoolConfig::is_default")]
    pub pool: PoolConfig,
    /// The settings of the peer-to-peer network.
    #[serde(default)]
    pub p2p: P2pConfig,
    /// The settings of the web server for metrics, health checks and the explorer.
    #[serde(default)]
    pub web: WebConfig,
    /// The settings of the built-in miner.
    #[serde(default)]
    pub mining: MiningConfig,
    /// The endpoint for `getwork` miners.
    #[serde(default)]
    pub getwork: GetworkConfig,
    /// A committee member's leader timeout and block proposal settings.
    #[serde(default, skip_serializing_if = "CommitteeConfig::is_default")]
    pub committee: CommitteeConfig,
    /// The settings for creating state snapshots and for syncing from them.
    #[serde(default)]
    pub sync: SyncConfig,
    /// The settings for disk syncs, the state cache and pruning.
    #[serde(default)]
    pub storage: StorageConfig,
    /// The log format and level.
    #[serde(default)]
    pub log: LogConfig,
}

/// The `[keys]` section of `node.toml`. The node only reads the files that it names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct KeysConfig {
    /// The file to use instead of `node.key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<PathBuf>,
    /// The file to use instead of `validator.key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validator: Option<PathBuf>,
    /// A file in which a replacement for the validator key may appear.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_validator: Option<PathBuf>,
}

impl KeysConfig {
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Resolves relative paths against `base`.
    pub(crate) fn resolve(&mut self, base: &Path) {
        for path in [&mut self.node, &mut self.validator, &mut self.next_validator].into_iter().flatten() {
            *path = base.join(&*path);
        }
    }
}

/// The `[rpc]` section of `node.toml`, which configures the JSON-RPC server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RpcConfig {
    /// The address for HTTP and WebSocket requests.
    pub listen: SocketAddr,
    /// Web origins whose pages may call the server; none by default.
    pub cors: Vec<String>,
    /// The host names under which this server may be called, in addition to `localhost` and IP addresses.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
    /// The file that lists the authorised callers and the hashes of their access tokens. If set, all other
    /// callers are rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tokens_file: Option<PathBuf>,
    /// The catalogue of ABIs that the node serves to the explorer and the CLI.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub catalogue: Option<PathBuf>,
    /// The IP addresses and subnets of the reverse proxies that may name their callers in `X-Forwarded-For`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub trusted_proxies: Vec<String>,
    /// The maximum number of connections that are served at once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_connections: Option<u32>,
    /// The maximum number of one caller's connections that are served at once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_connections_per_caller: Option<u32>,
    /// The maximum number of connections that wait because a connection limit is reached.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_queued_connections: Option<u32>,
    /// The maximum number of calls in a batch request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_batch: Option<u32>,
    /// The maximum number of concurrent calls per WebSocket connection.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_calls: Option<u32>,
    /// The maximum number of subscriptions per WebSocket connection.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_subscriptions: Option<u32>,
    /// The maximum number of contract addresses in a log filter, and of values for each topic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_filter_values: Option<u32>,
    /// The maximum size of a response over HTTP. The limit over WebSocket is a quarter of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_response_size: Option<Size>,
    /// The rate limit per remote machine, or per caller if access tokens are required. A value above the
    /// limit for loopback clients raises that limit too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub calls_per_second: Option<u32>,
    /// True if the Ethereum RPC methods present Synod's native (ed25519-signed) transactions as EIP-1559
    /// transactions (type 2) instead of type 0x53.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub native_as_type_2: bool,
    /// True if the node signs with a test network's well-known accounts even when the RPC is reachable beyond
    /// loopback. Only `synod testnet up` sets this; it is not read from the file.
    #[serde(skip)]
    pub unlock_test_accounts: bool,
    /// The `tokens.txt` beside the configuration file, which applies if `tokens_file` is not set.
    #[serde(skip)]
    pub default_tokens_file: DefaultTokensFile,
}

impl RpcConfig {
    /// Returns the tokens file that applies: the configured one, or else an existing `tokens.txt`. Reads the disk.
    pub fn find_tokens_file(&self) -> Option<&Path> {
        self.tokens_file.as_deref().or_else(|| self.default_tokens_file.find())
    }

    /// Returns true if the running node requires tokens by now. Does not read the disk.
    pub(crate) fn requires_tokens(&self) -> bool {
        self.tokens_file.is_some() || self.default_tokens_file.has_appeared()
    }
}

/// The `[web]` section of `node.toml`, which configures the server for metrics, health checks and the
/// explorer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct WebConfig {
    /// The listen address for `/metrics`, `/health`, `/ready` and the block explorer.
    pub listen: SocketAddr,
    /// Whether to serve the block explorer. By default it is served only if `listen` is a loopback address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub page: Option<bool>,
}

impl WebConfig {
    /// Returns true if the block explorer is served.
    pub fn has_page(&self) -> bool {
        self.page.unwrap_or(self.listen.ip().is_loopback())
    }
}

/// The `[mining]` section of `node.toml`, which configures the built-in miner.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct MiningConfig {
    /// True to run the built-in miner.
    pub enabled: bool,
    /// The number of mining threads. 0 is treated as 1.
    pub threads: usize,
    /// The scheduling priority of the mining threads. The default is not written, because earlier releases would
    /// reject the key.
    #[serde(skip_serializing_if = "MiningPriority::is_idle")]
    pub priority: MiningPriority,
    /// The account that gets the rewards; needed when mining is enabled.
    #[serde(with = "address_text", skip_serializing_if = "Option::is_none")]
    pub reward_to: Option<Address>,
    /// True to accept the zero address or a public test account for the rewards, outside test networks. The default
    /// is not written, because earlier releases would reject the key.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_unsafe_recipient: bool,
}

/// The `[sync]` section of `node.toml`, which configures state snapshots. Nodes exchange snapshots only in
/// networks with a committee.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SyncConfig {
    /// The number of blocks between two snapshots of the state; 0 turns snapshots off.
    pub snapshot_every: u64,
    /// A new node that prunes prefers a state snapshot if that lets it skip at least this many blocks.
    pub snapshot_beyond: u64,
    /// True to never start from a snapshot, even if no peer has the missing blocks.
    pub full_history: bool,
}

/// The `[log]` section of `node.toml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LogConfig {
    /// The log format: human-readable text or JSON.
    pub format: LogFormat,
    /// A filter such as `info` or `info,synod_network=debug`.
    pub level: String,
}

/// The output format of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            name: default_name(),
            folder: default_folder(),
            threads: None,
            keys: KeysConfig::default(),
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
            catalogue: None,
            trusted_proxies: Vec::new(),
            max_connections: None,
            max_connections_per_caller: None,
            max_queued_connections: None,
            max_batch: None,
            max_calls: None,
            max_subscriptions: None,
            max_filter_values: None,
            max_response_size: None,
            calls_per_second: None,
            native_as_type_2: false,
            unlock_test_accounts: false,
            default_tokens_file: DefaultTokensFile::default(),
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
