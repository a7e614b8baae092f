//! Validates the configuration. Invalid or inconsistent values are rejected, and risky values produce
//! warnings.

use std::net::{SocketAddr, TcpListener};

use synod_api::recipient::UnsafeRecipient;
use synod_types::Genesis;

use super::{Config, ConfigError};
use crate::logging;
use crate::rpc::hosts;
use crate::rpc::limits::TrustedProxies;
use crate::rpc::tokens::Tokens;
use synod_network::{listen, memory_limit};

/// The number of configured peers below which a node without peer exchange warns that it is easy to eclipse
/// (rule P2P-11).
const ENOUGH_PEERS: usize = 3;

impl Config {
    /// Validates the settings that do not depend on the genesis.
    ///
    /// # Errors
    /// Fails with [`ConfigError::Value`] for the first invalid setting.
    pub fn check(&self) -> Result<(), ConfigError> {
        let demand = |holds: bool, key: &'static str, problem: &str| {
            holds.ok_or_else(|| ConfigError::Value { key, problem: problem.to_owned() })
        };
        let name_length = self.name.chars().count();
        demand((1..=64).contains(&name_length), "name", "must have 1 to 64 characters")?;
        self.check_threads()?;
        self.p2p.check()?;
        demand(
            !self.mining.enabled || self.mining.reward_to.is_some(),
            "mining.reward_to",
            "is needed when mining is enabled: the address that gets the rewards",
        )?;
        self.committee.check()?;
        self.check_storage()?;
        demand(self.sync.snapshot_beyond > 0, "sync.snapshot_beyond", "must be at least 1 block")?;
        demand(self.mining.threads <= 1024, "mining.threads", "at most 1024")?;
        if let Some((host, problem)) =
            self.rpc.hosts.iter().find_map(|host| Some((host, hosts::invalid_host_reason(host)?)))
        {
            return Err(ConfigError::Value { key: "rpc.hosts", problem: format!("{host:?} {problem}") });
        }
        for origin in &self.rpc.cors {
            let refused =
                |problem| ConfigError::Value { key: "rpc.cors", problem: format!("{origin:?} {problem}") };
            hosts::normalize_origin(origin).map_err(refused)?;
        }
        TrustedProxies::parse(&self.rpc.trusted_proxies)
            .map_err(|error| ConfigError::Value { key: "rpc.trusted_proxies", problem: error.to_string() })?;
        self.check_limits()?;
        logging::filter(&self.log.level)
            .map_err(|error| ConfigError::Value { key: "log.level", problem: error.to_string() })?;
        self.check_getwork(None)
    }

    fn check_getwork(&self, testnet: Option<bool>) -> Result<(), ConfigError> {
        let problem = self.getwork.problem(testnet);
        problem.map_or(Ok(()), |(key, problem)| Err(ConfigError::Value { key, problem }))
    }

    fn check_reward_accounts(&self, genesis: &Genesis) -> Result<(), ConfigError> {
        if self.mining.allow_unsafe_recipient {
            return Ok(());
        }
        let accounts =
            [("mining.reward_to", self.mining.reward_to), ("getwork.reward_to", self.getwork.reward_to)];
        for (key, account) in accounts {
            if let Some(reason) = account.and_then(|account| UnsafeRecipient::of(account, genesis.testnet)) {
                let problem = format!(
                    "{reason}; use an account of your own, or set `allow_unsafe_recipient = true` under [mining]"
                );
                return Err(ConfigError::Value { key, problem });
            }
        }
        Ok(())
    }

    /// Validates the settings that depend on the genesis. Only test networks may disable disk syncs or use a
    /// short getwork password, and a network with a committee cannot be mined.
    ///
    /// # Errors
    /// Fails with [`ConfigError::Value`] for the first invalid setting.
    pub fn check_with(&self, genesis: &Genesis) -> Result<(), ConfigError> {
        let mines = [("mining.enabled", self.mining.enabled), ("getwork.enabled", self.getwork.enabled)];
        if let Some((key, _)) =
            mines.into_iter().find(|(_, enabled)| *enabled && genesis.ordering.has_committee())
        {
            let problem = "must be false: a committee orders this network, and nothing is mined".to_owned();
            return Err(ConfigError::Value { key, problem });
        }
        self.check_getwork(Some(genesis.testnet))?;
        self.check_reward_accounts(genesis)?;
        if self.storage.sync || genesis.testnet {
            return Ok(());
        }
        let problem =
            "false can lose payments in a power failure, and is refused outside test networks".to_owned();
        Err(ConfigError::Value { key: "storage.sync", problem })
    }

    /// Checks that the listen addresses are available, by binding them in the node's startup order and
    /// releasing them.
    ///
    /// # Errors
    /// Fails with [`ConfigError::Value`] for the first address that cannot be bound.
    pub fn check_addresses(&self) -> Result<(), ConfigError> {
        let mut taken: Vec<(&str, TcpListener)> = Vec::new();
        let peer_listeners = listen::filter_supported_families(&self.p2p.listen).map_err(|first| {
            let problem =
                format!("cannot listen on {first}: this machine has no {}", listen::family_name(first));
            ConfigError::Value { key: "p2p.listen", problem }
        })?;
        for (key, address) in self.listeners() {
            if key == "p2p.listen" && !peer_listeners.contains(&address) {
                continue;
            }
            // Peers have separate listeners for IPv4 and IPv6.
            let bound =
                if key == "p2p.listen" { listen::bind_single_family(address) } else { listen::bind(address) };
            let listener = bound.map_err(|error| {
                let has_port = |(_, other): &&(&str, TcpListener)| {
                    other.local_addr().is_ok_and(|other| other.port() == address.port())
                };
                let advice = match taken.iter().find(has_port) {
                    Some((other, _)) => format!("{other} has this port already; choose another one"),
                    None if key == "web.listen" => web_port_advice(address),
                    None => "free the port or choose another one".to_owned(),
                };
                ConfigError::Value { key, problem: format!("cannot listen on {address}: {error}; {advice}") }
            })?;
            taken.push((key, listener));
        }
        Ok(())
    }

    /// Returns every address that the node listens on, with the name of its setting.
    pub fn listeners(&self) -> impl Iterator<Item = (&'static str, SocketAddr)> {
        let p2p = self.p2p.listen.iter().map(|address| ("p2p.listen", *address));
        let getwork = self.getwork.enabled.then_some(("getwork.listen", self.getwork.listen));
        [("web.listen", self.web.listen)]
            .into_iter()
            .chain(p2p)
            .chain([("rpc.listen", self.rpc.listen)])
            .chain(getwork)
    }

    /// Returns warnings about settings that are valid but that the operator should review.
    pub fn warnings(&self, genesis: &Genesis) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.rpc.trusted_proxies.iter().any(|entry| entry.ends_with("/0")) {
            let warning = "rpc.trusted_proxies trusts every address, so any client can evade the limits for one \
                           caller; list only your proxies";
            warnings.push(warning.to_owned());
        }
        if self.mining.reward_to.is_some_and(|address| address.is_zero()) {
            let warning = "the mining rewards go to the zero address, from which nobody can spend them; correct \
                           --reward-to, or mining.reward_to in node.toml";
            warnings.push(warning.to_owned());
        }
        let peers = self.p2p.peers.len();
        // The only peers of a small committee's member are the other members.
        let others = genesis.members.len().saturating_sub(1);
        let enough = if genesis.ordering.has_committee() { ENOUGH_PEERS.min(others) } else { ENOUGH_PEERS };
        let finds_peers = self.p2p.learn && genesis.members.iter().all(|member| member.name != self.name);
        if !genesis.testnet && !finds_peers && peers < enough {
            warnings.push(format!(
                "{peers} of the {enough} peers that a node should dial are configured: whoever controls \
                 all of them decides what this node sees; add to p2p.peers in node.toml, or with --peer"
            ));
        } else if !genesis.testnet && !genesis.ordering.has_committee() && peers == 0 && !self.mining.enabled
        {
            let warning = "this node does not mine, and has no configured peers: for blocks, add --mine, run `synod mine`, \
                           or let others join with `synod invite`";
            warnings.push(warning.to_owned());
        }
        if !genesis.testnet && !self.rpc.listen.ip().is_loopback() {
            let danger = match self.rpc.find_tokens_file() {
                Some(_) => "their tokens travel unencrypted: listen on loopback, behind a proxy with TLS",
                None => "anybody there may use this node, unless `synod node token` has named its callers",
            };
            warnings
                .push(format!("rpc.listen {} is reachable from other machines; {danger}", self.rpc.listen));
        }
        warnings.extend(self.storage.warnings());
        warnings.extend(memory_limit().and_then(|bytes| self.storage.cache_warning(bytes)));
        warnings.extend(self.rpc.find_tokens_file().and_then(Tokens::warning));
        let catalogue = self.rpc.catalogue.as_deref().map(crate::catalogue_file::read);
        warnings.extend(catalogue.and_then(Result::err).map(|problem| problem.warning));
        warnings
    }
}

/// The default port of the node's web server. Prometheus' node_exporter has the same default, so the two
/// often conflict.
const NODE_EXPORTER: u16 = 9100;

/// Returns the hint for a web port that is already in use.
pub(crate) fn web_port_advice(address: SocketAddr) -> String {
    let choose = "choose another web.listen in node.toml, or with --web-listen";
    match address.port() {
        NODE_EXPORTER => {
            format!("Prometheus' node_exporter has port {NODE_EXPORTER} by default, too: {choose}")
        }
        _ => choose.to_owned(),
    }
}
