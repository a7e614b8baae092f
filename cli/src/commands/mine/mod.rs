//! `synod mine` is a standalone miner that gets its work from a node over RPC.
//!
//! - [`follow`] runs a thread that long-polls the first responsive node for block templates.
//! - [`main_loop`] is the main loop, which feeds the mining threads, submits their solutions and prints progress.
//! - [`report`] defines the output.
//!
//! A solution counts as accepted once its block is on the node's chain. Once mining has begun, the miner
//! waits out every restart or error of a node. It exits only if its only node rejects the access token or has
//! an invalid certificate, or if a template or a solution is invalid.

mod follow;
mod main_loop;
mod report;

use std::sync::atomic::Ordering;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Duration;

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_miner::{Kernel, Miner, Settings, Share};
use synod_node::config::{MINING_PRIORITY_VARIABLE, MiningPriority};
use synod_types::B256;
use synod_types::address::format_address;

use self::follow::{Event, Follower};
use self::main_loop::MiningLoop;
use self::report::Started;
use crate::client::{Node, interrupt};
use crate::context::Context;
use crate::mining::earnings::Earnings;
use crate::recipient::RecipientFlag;
use crate::testnet_errors::reset_hint;

/// The polling interval for the node's status, which is also the timeout of each status request.
const STATUS_INTERVAL: Duration = Duration::from_secs(2);

/// Mine blocks for a node over RPC
///
/// Shows the hash rate, the accepted and stale blocks, the expected time to the next block, and your share of
/// the network's hash rate. Also shows the account's earnings and when they become spendable. With --json,
/// prints one object per line.
///
/// With several nodes in --rpc, mines for the first node that responds, and fails over to the others while it
/// is down.
///
/// Press Ctrl-C to stop and print a summary. Ctrl-Z pauses mining, and `fg` resumes it.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod mine --threads 2 --to alice\n  synod mine --to alice --rpc http://10.0.0.1:8545,http://10.0.0.2:8545\n\nOther SHA-256d miners work without this command if\nnode.toml has `enabled = true` under [getwork], as on\ntest networks:\n  minerd -a sha256d -o http://127.0.0.1:9332 -u synod -p synod\nIf the user name is an address, it gets the rewards."
)]
pub(crate) struct Mine {
    /// Account that receives the rewards (name or address)
    #[arg(long, value_name = "ACCOUNT")]
    to: String,
    /// Number of mining threads
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=1024))]
    threads: u16,
    /// Percentage of time that each thread spends mining
    #[arg(long, default_value_t = 100, value_name = "PERCENT", value_parser = clap::value_parser!(u32).range(1..=100))]
    share: u32,
    /// `idle` uses only the CPU time that other programs leave; `normal` shares the CPU with them
    #[arg(long, default_value = "idle", env = MINING_PRIORITY_VARIABLE, hide_env_values = true)]
    priority: MiningPriority,
    /// Stop after mining this many blocks
    #[arg(long, value_name = "COUNT")]
    blocks: Option<u64>,
    #[command(flatten)]
    recipient_flag: RecipientFlag,
}

impl Mine {
    /// Mines until Ctrl-C, or until the requested number of blocks has been found.
    ///
    /// # Errors
    /// Fails if no node provides a block template, or if the mining threads cannot be started.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.read_only_session()?;
        if session.network_has_committee() {
            let message = format!(
                "a committee orders this network ({}), so there is nothing to mine",
                session.status.ordering
            );
            let hint = if session.network.testnet {
                format!(
                    "payments become final without mining; for a mined network, {}",
                    reset_hint("--ordering pow")
                )
            } else {
                "payments become final without mining; members earn the tips".to_owned()
            };
            return Err(Failure::failed(codes::NO_MINING, message).hint(hint));
        }
        let nodes = context.nodes()?;
        let reward_to = session.names.account(&self.to)?.address;
        self.recipient_flag.check(reward_to, session.network.testnet)?;
        if reward_to.is_zero() {
            context.output.warning("the rewards go to the zero address, from which nobody can spend them");
        }
        interrupt::start_catching_signals();
        let (events, received) = sync_channel(64);
        let kernel = Kernel::best();
        let share = Share::per_mille(self.share * 10);
        let polite = self.priority.is_idle();
        let settings = Settings { kernel, threads: usize::from(self.threads), polite, share };
        let reports = events.clone();
        // The loop below never waits for the miner, so the channel is full only when the loop has ended.
        let miner = Miner::start(settings, move |report| drop(reports.try_send(Event::Search(report))))
            .map_err(|error| Failure::failed(codes::MINER, error.to_string()))?;
        report::print_event(
            context,
            None,
            &Started {
                event: "started",
                reward_to: format_address(&reward_to),
                threads: self.threads,
                kernel: kernel.name(),
                nodes: nodes.iter().map(|node| node.url().to_string()).collect(),
            },
        );
        let genesis_hash = session.network.genesis_hash;
        let earnings = || nodes.iter().find_map(|node| Earnings::fetch(node, genesis_hash, reward_to));
        let mut mined = std::thread::scope(|scope| {
            let earned = events.clone();
            let first = &nodes[0];
            scope.spawn(move || {
                while earned.send(Event::Earnings(earnings())).is_ok()
                    && first.pause(Earnings::INTERVAL).is_ok()
                {}
            });
            let statuses = events.clone();
            scope.spawn(|| follow_status(&nodes, genesis_hash, statuses));
            let follower = Follower { nodes: &nodes, genesis_hash, reward_to, events };
            scope.spawn(move || follower.run());
            let mut mining_loop = MiningLoop::new(context, &nodes, &miner, reward_to);
            mining_loop.report_notices(&session.node, session.status.clone());
            let outcome = mining_loop.run(&received, self.blocks);
            // Stop the polling threads, whose requests watch this flag.
            interrupt::flag().store(true, Ordering::Relaxed);
            drop(received);
            outcome.map(|()| mining_loop.totals())
        })?;
        // Clear the flag, or it would also cancel the final earnings request.
        interrupt::flag().store(false, Ordering::Relaxed);
        miner.clear();
        mined.earnings = earnings();
        context.output.result(&mined);
        Ok(())
    }
}

/// Sends the status of the first responsive node to the main loop at intervals, until the miner stops.
fn follow_status(nodes: &[Node], genesis_hash: B256, events: SyncSender<Event>) {
    while nodes[0].pause(STATUS_INTERVAL).is_ok() {
        let mut statuses = nodes
            .iter()
            .enumerate()
            .filter_map(|(index, node)| Some((index, node.status_within(STATUS_INTERVAL).ok()?)));
        let Some((index, status)) = statuses.find(|(_, status)| status.genesis_hash == genesis_hash) else {
            continue;
        };
        if events.send(Event::Status(index, Box::new(status))).is_err() {
            return;
        }
    }
}
