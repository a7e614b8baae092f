//! Logs what a person wants to know about a starting node: its network, its chain, its explorer and its miner.

use std::net::{Ipv4Addr, SocketAddr};

use synod_network::PeerName;
use synod_types::address::format_address;
use synod_types::{Genesis, Height};

use crate::config::Config;
use crate::logging;

/// Logs the node's first line.
pub(super) fn log_start(config: &Config, genesis: &Genesis) {
    let kind = if genesis.testnet { "test network" } else { "network" };
    tracing::info!(
        "starting {}, a node of {kind} {}, genesis {}",
        config.name,
        genesis.chain_id,
        genesis.hash()
    );
}

/// Logs the height of the stored chain, and the number of pending transactions that were restored.
pub(super) fn log_chain(height: Height, restored: usize) {
    let pending = match restored {
        0 => String::new(),
        1 => ", and 1 transaction is still pending".to_owned(),
        count => format!(", and {count} transactions are still pending"),
    };
    match height {
        Height(0) => tracing::info!("this node has no blocks yet{pending}"),
        _ => tracing::info!("this node's chain ends at block {height}{pending}"),
    }
}

/// Logs that startup is complete.
pub(super) fn log_startup_complete(config: &Config, rpc: SocketAddr, peer: PeerName) {
    if logging::logs_to_terminal() {
        tracing::info!(
            "the node is up, and serves wallets at http://{}; Ctrl-C stops it",
            locally_reachable_address(rpc)
        );
    } else {
        tracing::info!(name = %config.name, %rpc, %peer, "the node is up");
    }
}

/// Logs the explorer and the miner. `web` is the address on which the web server listens.
pub(super) fn log_services(config: &Config, genesis: &Genesis, web: SocketAddr) {
    if config.web.has_page() {
        tracing::info!("the explorer is at http://{}", locally_reachable_address(web));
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

/// Returns the address at which this machine reaches a listener.
fn locally_reachable_address(mut listener: SocketAddr) -> SocketAddr {
    if listener.ip().is_unspecified() {
        listener.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    listener
}
