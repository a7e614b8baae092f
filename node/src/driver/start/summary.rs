//! Logs what a person wants to know about a node that has started: its network, its explorer and its miner.

use std::net::{Ipv4Addr, SocketAddr};

use synod_types::Genesis;
use synod_types::address::format_address;

use crate::config::Config;

/// Logs the summary. `web` is the address on which the web server listens.
pub(super) fn log(config: &Config, genesis: &Genesis, mut web: SocketAddr) {
    let kind = if genesis.testnet { "test network" } else { "network" };
    tracing::info!("{kind} {}, genesis {}", genesis.chain_id, genesis.hash());
    if config.web.has_page() {
        if web.ip().is_unspecified() {
            web.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        tracing::info!("the explorer is at http://{web}");
    }
    if genesis.ordering.has_committee() {
        return;
    }
    match config.mining.reward_to {
        Some(account) if config.mining.enabled => {
            let threads = match config.mining.threads {
                0 | 1 => "1 thread".to_owned(),
                count => format!("{count} threads"),
            };
            tracing::info!("mining with {threads}; the rewards go to {}", format_address(&account));
        }
        _ => tracing::info!("this node does not mine"),
    }
}
