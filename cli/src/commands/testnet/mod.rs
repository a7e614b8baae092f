//! `synod testnet`: runs a local network of real nodes.
//!
//! - [`up`] starts and resets the network, using [`flags`], and prints a [`summary`].
//! - [`requested_ports`] makes sure that the network gets the ports of those flags.
//! - [`watchdog`] stops the network if `up --foreground` is killed.
//! - [`time`] moves the network's time forward.
//! - [`nodes`] shows, stops and starts nodes.
//! - [`logs`] prints the nodes' logs.
//! - [`fault`] injects faults into links and nodes.
//! - [`gateway`] checks the options of `--test-controls`, and runs its gateway.
//! - [`attack`] makes a member Byzantine.
//! - [`soak`] kills nodes under load.
//! - [`snapshot`] saves and restores the network.
//! - [`blocks`] produces blocks and [`faucet`] sends test coins, both from an account that [`payer`] selects.
//! - [`reorg`] replaces the last blocks of a mined chain.
//! - [`browser`] describes the network and its funded accounts to browser wallets.
//! - [`names`] publishes the wallet's account names to the explorer.

mod attack;
mod blocks;
mod browser;
mod container;
mod faucet;
mod fault;
mod flags;
mod gateway;
mod leader;
mod logs;
pub(crate) mod names;
mod nodes;
mod payer;
mod reorg;
mod requested_ports;
mod snapshot;
mod soak;
mod summary;
mod time;
mod up;
mod watchdog;

use std::path::PathBuf;

use clap::Subcommand;
use synod_api::client::Url;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_testnet::listen::Listen;
use synod_testnet::network::Testnet;

use crate::client::CallError;
use crate::context::Context;
use crate::testnet_errors::to_failure;

/// Run a local network of real nodes
#[derive(Debug, Subcommand)]
#[command(
    after_help = "Examples:\n  synod testnet up\n  synod testnet stop 2 --kill\n  synod testnet logs node0 --lines 50"
)]
pub(crate) enum TestnetCommand {
    Up(up::Up),
    Status(nodes::Status),
    Logs(logs::Logs),
    Stop(nodes::Stop),
    Start(nodes::Start),
    Join(nodes::Join),
    Down(nodes::Down),
    Reset(up::Reset),
    Snapshot(snapshot::Snapshot),
    Restore(snapshot::Restore),
    Mine(blocks::Mine),
    Reorg(reorg::Reorg),
    Time(time::Time),
    Faucet(faucet::Faucet),
    /// Inject faults into links and nodes, for a fixed time or until healed
    #[command(subcommand)]
    Fault(fault::Fault),
    Attack(attack::AttackCommand),
    Soak(soak::Soak),
    /// Run the fault proxy process (internal)
    #[command(hide = true)]
    Proxy {
        /// The test network's directory
        #[arg(long)]
        root: PathBuf,
    },
    /// Run the gateway process of --test-controls (internal)
    #[command(hide = true)]
    Gateway {
        /// The test network's directory
        #[arg(long)]
        root: PathBuf,
    },
    /// Run the watchdog process of --foreground (internal)
    #[command(hide = true)]
    Watchdog {
        /// The test network's directory
        #[arg(long)]
        root: PathBuf,
    },
}

impl TestnetCommand {
    /// Runs the selected `synod testnet` subcommand.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        let testnet = testnet(context)?;
        match self {
            Self::Fault(_) | Self::Attack(_) | Self::Soak(_) if Listen::read(testnet.root()).is_some() => {
                Err(Failure::failed(
                    codes::NOT_ON_LOOPBACK,
                    "faults can only be injected into a network on loopback",
                )
                .hint("start it again without --listen: synod testnet down && synod testnet up"))
            }
            Self::Up(up) => up.run(&testnet, context),
            Self::Status(status) => status.run(&testnet, context),
            Self::Logs(logs) => logs.run(&testnet, context),
            Self::Stop(stop) => stop.run(&testnet, context),
            Self::Start(start) => start.run(&testnet, context),
            Self::Join(join) => join.run(&testnet, context),
            Self::Down(down) => down.run(&testnet, context),
            Self::Reset(reset) => reset.run(&testnet, context),
            Self::Snapshot(snapshot) => snapshot.run(&testnet, context),
            Self::Restore(restore) => restore.run(&testnet, context),
            Self::Mine(mine) => mine.run(context),
            Self::Reorg(reorg) => reorg.run(&testnet, context),
            Self::Time(time) => time.run(&testnet, context),
            Self::Faucet(faucet) => faucet.run(context),
            Self::Fault(fault) => fault.run(&testnet, context),
            Self::Attack(attack) => attack.run(require_rpc_access(&testnet, context)?, context),
            Self::Soak(soak) => soak.run(require_rpc_access(&testnet, context)?, context),
            Self::Proxy { root } => fault::run_proxy(&root),
            Self::Gateway { root } => gateway::run(&root, context),
            Self::Watchdog { root } => watchdog::run(&root),
        }
    }
}

fn testnet(context: &Context) -> Outcome<Testnet> {
    let synod = std::env::current_exe().map_err(|error| {
        Failure::failed(codes::SYSTEM, format!("cannot find the path of this program: {error}"))
    })?;
    let testnet = Testnet::new(&synod, &context.home()?.testnet());
    let (Some(file), Ok(endpoints)) = (context.access.token_file(), testnet.endpoints()) else {
        return Ok(testnet);
    };
    // Ignore an invalid token file here, so that `down` still works. Commands that query a node report the
    // error.
    let tokens = endpoints.nodes.into_iter().filter_map(|node| {
        let url = context.access.apply(Url::parse(&node.rpc).ok()?).ok()?;
        Some((node.name, url.credentials()?.clone()))
    });
    Ok(testnet.with_tokens(file, tokens.collect()))
}

/// Fails if any node denies RPC access, so that an attack or a soak test does not start without valid tokens.
fn require_rpc_access<'a>(testnet: &'a Testnet, context: &Context) -> Outcome<&'a Testnet> {
    for answer in
        nodes::query_all_statuses(&testnet.endpoints().map_err(to_failure)?.nodes, nodes::TIMEOUT, context)?
    {
        if let Err(CallError::Denied(failure)) = answer {
            return Err(failure);
        }
    }
    Ok(testnet)
}
