//! Applies command-line flags to the configuration. Flags take precedence over environment variables and the
//! file.

use std::net::SocketAddr;

use synod_types::Address;

use super::{Config, LogFormat};

/// The settings given as command-line flags. `None` or an empty list keeps the value from the environment or
/// the file.
#[derive(Debug, Clone, Default)]
pub struct Settings {
    /// Overrides the setting `name`.
    pub name: Option<String>,
    /// Overrides the setting `threads`.
    pub threads: Option<usize>,
    /// Overrides the setting `rpc.listen`.
    pub rpc: Option<SocketAddr>,
    /// Overrides the setting `rpc.cors`.
    pub cors: Vec<String>,
    /// Overrides the setting `rpc.hosts`.
    pub hosts: Vec<String>,
    /// Overrides the setting `p2p.listen`.
    pub p2p: Vec<SocketAddr>,
    /// Overrides the setting `p2p.peers`.
    pub peers: Vec<String>,
    /// Overrides the setting `p2p.announce`.
    pub announce: Vec<String>,
    /// Turns `p2p.map_port` on.
    pub map_port: bool,
    /// Overrides the setting `web.listen`.
    pub web: Option<SocketAddr>,
    /// Overrides `mining.threads` and enables mining. 0 disables mining.
    pub mine: Option<usize>,
    /// Overrides the setting `mining.reward_to`.
    pub reward_to: Option<Address>,
    /// Turns `mining.allow_unsafe_recipient` on.
    pub allow_unsafe_recipient: bool,
    /// Overrides `getwork.listen` and enables the getwork server.
    pub getwork: Option<SocketAddr>,
    /// Overrides the setting `log.format`.
    pub log_format: Option<LogFormat>,
    /// Overrides the setting `log.level`.
    pub log_level: Option<String>,
}

impl Config {
    /// Overrides the configuration with the values given as flags.
    pub fn apply(&mut self, settings: Settings) {
        let Settings {
            name,
            threads,
            rpc,
            cors,
            hosts,
            p2p,
            peers,
            announce,
            map_port,
            web,
            mine,
            reward_to,
            allow_unsafe_recipient,
            getwork,
            log_format,
            log_level,
        } = settings;
        self.name = name.unwrap_or_else(|| std::mem::take(&mut self.name));
        self.threads = threads.or(self.threads);
        self.rpc.listen = rpc.unwrap_or(self.rpc.listen);
        self.p2p.map_port |= map_port;
        self.web.listen = web.unwrap_or(self.web.listen);
        self.log.format = log_format.unwrap_or(self.log.format);
        self.log.level = log_level.unwrap_or_else(|| std::mem::take(&mut self.log.level));
        self.mining.reward_to = reward_to.or(self.mining.reward_to);
        self.mining.allow_unsafe_recipient |= allow_unsafe_recipient;
        if let Some(listen) = getwork {
            self.getwork.enabled = true;
            self.getwork.listen = listen;
        }
        if let Some(threads) = mine {
            self.mining.enabled = threads > 0;
            self.mining.threads = threads;
        }
        for (list, given) in [
            (&mut self.rpc.cors, cors),
            (&mut self.rpc.hosts, hosts),
            (&mut self.p2p.peers, peers),
            (&mut self.p2p.announce, announce),
        ] {
            if !given.is_empty() {
                *list = given;
            }
        }
        if !p2p.is_empty() {
            self.p2p.listen = p2p;
        }
        self.normalise();
    }
}
