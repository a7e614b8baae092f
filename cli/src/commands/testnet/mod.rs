//! `synod testnet`: runs a local network of real nodes.
//!
//! - [`up`]: starts and resets the network, with its [`flags`].
//! - [`time`]: moves its time forward.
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
mod container;
mod faucet;
mod fault;
mod flags;
mod logs;
pub(crate) mod names;
mod nodes;
mod payer;
mod snapshot;
mod soak;
mod time;
mod up;

use std::path::PathBuf;

use clap::Subcommand;
use synod_api::client::Url;
use synod_testnet::error::TestnetError;
use synod_testnet::listen::Listen;
use synod_testnet::network::Testnet;

pub(crate) use self::attack::kinds;
pub(crate) use self::flags::anew;
use crate::client::CallError;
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
    Time(time::Time),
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
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        let testnet = testnet(context)?;
        match self {
            Self::Fault(_) | Self::Attack(_) | Self::Soak(_) if Listen::read(testnet.root()).is_some() => {
                Err(Failure::failed(
                    "not_on_loopback",
                    "only a network on loopback can have faults on purpose",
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
            Self::Time(time) => time.run(&testnet, context),
            Self::Faucet(faucet) => faucet.run(context),
            Self::Fault(fault) => fault.run(&testnet, context),
            Self::Attack(attack) => attack.run(admitted(&testnet, context)?, context),
            Self::Soak(soak) => soak.run(admitted(&testnet, context)?, context),
            Self::Proxy { root } => fault::run_proxy(&root),
        }
    }
}

fn testnet(context: &Context) -> Outcome<Testnet> {
    let synod = std::env::current_exe().map_err(|error| {
        Failure::failed("system", format!("cannot find the path of this program: {error}"))
    })?;
    let testnet = Testnet::new(&synod, &context.home()?.testnet());
    let (Some(file), Ok(endpoints)) = (context.access.token_file(), testnet.endpoints()) else {
        return Ok(testnet);
    };
    // A wrong file is reported by the commands that need an answer. `down` must work without.
    let tokens = endpoints.nodes.into_iter().filter_map(|node| {
        let url = context.access.apply(Url::parse(&node.rpc).ok()?).ok()?;
        Some((node.name, url.credentials()?.clone()))
    });
    Ok(testnet.with_tokens(file, tokens.collect()))
}

/// Refuses to begin an attack or a soak if a node does not admit this command.
fn admitted<'a>(testnet: &'a Testnet, context: &Context) -> Outcome<&'a Testnet> {
    for answer in nodes::ask_all(&testnet.endpoints().map_err(failure)?.nodes, nodes::PATIENCE, context)? {
        if let Err(CallError::Denied(failure)) = answer {
            return Err(failure);
        }
    }
    Ok(testnet)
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
        TestnetError::NoProxy => Failure::failed("no_proxy", message).hint(anew("--faults")),
        TestnetError::Committee(_) => Failure::failed("testnet", message)
            .hint("with --ordering paxos, zab or pow, even a single node runs"),
        TestnetError::NotStopped { .. } => Failure::failed("not_stopped", message),
        TestnetError::Paused { .. } => Failure::failed("paused", message),
        TestnetError::TooFar(_) => Failure::usage("too_far", message),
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
