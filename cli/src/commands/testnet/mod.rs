//! `synod testnet`: runs a local network of real nodes.
//!
//! - [`up`]: starts and resets the network.
//! - [`nodes`]: shows, stops and starts its nodes.
//! - [`logs`]: shows their logs.
//! - [`fault`]: breaks its links and nodes on purpose.
//! - [`attack`]: makes a member lie.
//! - [`soak`]: kills nodes under load.
//! - [`snapshot`]: saves the network, and goes back to what was saved.
//! - [`blocks`], [`faucet`]: make blocks and give test money, with the accounts of [`payer`].
//! - [`browser`]: the network as wallets in browsers take it. [`names`]: the wallet's names, for the page.

mod attack;
mod blocks;
mod browser;
mod faucet;
mod fault;
mod logs;
pub(crate) mod names;
mod nodes;
mod payer;
mod snapshot;
mod soak;
mod up;

use std::path::PathBuf;

use clap::Subcommand;
use synod_node::config::Config;
use synod_testnet::error::TestnetError;
use synod_testnet::folder::read_endpoints;
use synod_testnet::network::Testnet;

pub(crate) use self::attack::kinds;
use crate::context::Context;
use crate::failure::{Exit, Failure, Outcome};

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
    Faucet(faucet::Faucet),
    /// Break links and nodes on purpose, for a time or until healed
    #[command(subcommand)]
    Fault(fault::Fault),
    Attack(attack::AttackCommand),
    Soak(soak::Soak),
    /// The proxy process for links with faults
    #[command(hide = true)]
    Proxy {
        /// The network's folder
        #[arg(long)]
        root: PathBuf,
    },
}

impl TestnetCommand {
    /// Runs the command.
    ///
    /// # Errors
    /// The network's errors.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        let testnet = testnet(context)?;
        match self {
            Self::Up(up) => {
                up.run(&testnet, context)?;
                attack::remind(&testnet, context);
                Ok(())
            }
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
            Self::Faucet(faucet) => faucet.run(context),
            Self::Fault(fault) => fault.run(&testnet, context),
            Self::Attack(attack) => attack.run(without_tokens(&testnet)?, context),
            Self::Soak(soak) => soak.run(without_tokens(&testnet)?, context),
            Self::Proxy { root } => fault::run_proxy(&root),
        }
    }
}

fn testnet(context: &Context) -> Outcome<Testnet> {
    let synod = std::env::current_exe().map_err(|error| {
        Failure::failed("system", format!("cannot find the path of this program: {error}"))
    })?;
    Ok(Testnet::new(&synod, &context.home()?.testnet()))
}

/// Refuses a network with a node that demands tokens. Attacks and soaks send none.
fn without_tokens(testnet: &Testnet) -> Outcome<&Testnet> {
    let nodes = read_endpoints(testnet.root()).map_err(failure)?.nodes;
    let mut settings = nodes.iter().map(|node| node.folder.join("node.toml"));
    match settings.find(|file| Config::read(file).is_ok_and(|config| config.rpc.tokens_file.is_some())) {
        None => Ok(testnet),
        Some(file) => Err(Failure::failed("unauthorized", "a node demands tokens, and this command sends none")
            .hint(format!(
                "remove `tokens_file` from {} and the other nodes' settings; then: synod testnet down && synod testnet up",
                file.display()
            ))),
    }
}

/// Turns a network's error into a command's failure.
pub(super) fn failure(error: TestnetError) -> Failure {
    let message = error.to_string();
    match error {
        TestnetError::NodeCount { .. } => Failure::usage("node_count", message),
        TestnetError::NoSuchNode { .. } => Failure::usage("no_such_node", message),
        TestnetError::NoNetwork(_) => Failure::failed("no_network", message),
        TestnetError::NotRunning => {
            Failure::failed("not_running", message).hint("start it with `synod testnet up`")
        }
        TestnetError::NoProxy => Failure::failed("no_proxy", message)
            .hint("make a new one (this deletes its chain): synod testnet reset --only && synod testnet up --faults"),
        TestnetError::Rpc { .. } => Failure::new(Exit::Unreachable, "unreachable", message),
        TestnetError::Died { ref tail, .. } if tail.contains("cannot listen on") => {
            Failure::failed("node_died", message)
                .hint("if another program uses the port, `synod testnet up` chooses a free one")
        }
        TestnetError::Died { .. } => Failure::failed("node_died", message),
        TestnetError::Busy(_) => Failure::failed("busy", message),
        TestnetError::NoPort(_) => Failure::failed("no_port", message),
        TestnetError::File { .. } => Failure::failed("file", message),
        TestnetError::Damaged { .. } => Failure::failed("damaged", message),
        TestnetError::Slow { .. } => Failure::failed("too_slow", message),
        TestnetError::Proxy(_) => Failure::failed("proxy", message),
        TestnetError::SnapshotName(_) => Failure::usage("bad_name", message),
        TestnetError::SnapshotExists(_) => Failure::failed("name_taken", message),
        TestnetError::NoSnapshot { .. } => Failure::usage("no_snapshot", message),
        TestnetError::SnapshotUnusable { .. } => Failure::failed("snapshot_unusable", message),
        TestnetError::NoSpace { .. } => Failure::failed("no_space", message)
            .hint("`synod testnet snapshot --delete NAME` deletes a snapshot"),
        TestnetError::NotRestored(_) => Failure::failed("not_restored", message),
        TestnetError::Interrupted => Failure::new(Exit::Interrupted, "interrupted", message),
        _ => Failure::failed("testnet", message),
    }
}
