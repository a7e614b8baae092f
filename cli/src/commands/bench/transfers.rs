//! `synod bench transfers`: measures signed transfers from submission to finality, on real node processes.
//!
//! Many accounts pay each other, each through one node, at a fixed rate that does not depend on the
//! responses. The accounts are first funded from the dev accounts over RPC. All transfers are signed before a
//! load step begins, so signing is not measured. Separate accounts send occasional *lone* payments, which
//! show how the load affects an ordinary user.
//!
//! The signature verification limit is the median of five measurements before the load and five after it.
//! Besides verifying a transfer, a member hashes its bytes several times: for its id, the payload's digest,
//! the vote journal and the block log.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use serde_json::json;
use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::failure::{Failure, Outcome};
use synod_node::config::Size;
use synod_testnet::plan::MOST_NODES;
use synod_types::TransactionId;
use synod_types::genesis::Ordering;

use super::fee_rules::FeeRules;
use super::load::connection::Connection;
use super::load::holders::{self, Holders};
use super::load::lane::Item;
use super::load::network::Network;
use super::load::payers::{Payers, Terms};
use super::load::step::{Step, StepResult};
use super::load::storage_work;
use super::{DiskSync, Figures, Scratch};
use crate::context::Context;
use crate::progress::Progress;

/// The number of connections to each node.
const LANES: usize = 4;
/// The default number of members, which is also the fewest that PBFT allows.
const DEFAULT_NODES: usize = 4;
/// The total number of connections to a smaller network that the benchmark starts. Each connection waits for
/// the response to its batch, so [`LANES`] connections cannot saturate a member that has the machine to itself.
const SMALL_NETWORK_LANES: usize = 32;
/// The number of probe payments per second. They come from otherwise idle accounts, and measure the latency
/// that an ordinary user sees during the load.
const LONE_RATE: u32 = 4;
/// The number of accounts that send the payments used to sample latency during the load. The number is chosen
/// so that each account pays once every 30 seconds.
const LONE_SENDERS: u32 = 30 * LONE_RATE;
/// The number of times that signature throughput is sampled before the load, and again after it. Single
/// samples vary by a third on a shared machine.
const READINGS: usize = 5;
/// The number of transfers after which the nodes have begun to write checkpoints.
const WARM_UP_TRANSFERS: u32 = 120_000;

/// Measure the throughput and time to finality of signed transfers on a whole network
///
/// The benchmark's network has a higher fee target, block gas limit and RPC rate limit than the defaults. Its
/// nodes divide the cores among them, unless SYNOD_THREADS is set.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod bench transfers\n  synod bench transfers --rate 5000,15000 --for 60 --no-sync --json\n  synod bench transfers --token --rate 12000\n  synod bench transfers --nodes 1 --rate 40000 --for 10\n  synod bench transfers --accounts 1000000 --cache 1GiB --rate 15000\n  synod bench transfers --rpc http://127.0.0.1:8545"
)]
pub(crate) struct Transfers {
    /// Transfers to send per second; each value is one load step
    #[arg(long, value_delimiter = ',', default_values_t = [5_000, 10_000, 15_000, 20_000], value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    rate: Vec<u32>,
    /// How long to measure each step, after a warm-up
    #[arg(long = "for", default_value = "30", value_name = "TIME", value_parser = crate::duration::parse_bench_length)]
    length: Duration,
    /// Number of sending accounts
    #[arg(long, default_value_t = 4_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    senders: u32,
    /// Number of members; fewer than 4 run Paxos instead of PBFT [default: 4]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=MOST_NODES as i64))]
    nodes: Option<u8>,
    /// Add this many accounts to the state, and pay each of them in turn [default: the senders pay each other]
    #[arg(long, conflicts_with = "token", value_parser = clap::value_parser!(u32).range(1..=2_000_000))]
    accounts: Option<u32>,
    /// Each node's `storage.cache` [default: 256 MiB]
    #[arg(long, value_name = "SIZE", value_parser = super::parse_cache_size)]
    cache: Option<Size>,
    /// Send ERC-20 transfers in Ethereum transactions, instead of SYN in native transactions
    #[arg(long)]
    token: bool,
    /// Never sync to disk
    #[arg(long)]
    no_sync: bool,
    /// Directory for the network's files [default: a temporary directory]
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
}

#[derive(Serialize)]
struct TransfersResult {
    ordering: String,
    nodes: usize,
    /// True if the nodes sync to disk, or `None` if the benchmark did not start the network.
    synced: Option<bool>,
    senders: u32,
    /// The number of genesis accounts that receive the transfers, or `None` if the senders pay each other.
    accounts: Option<u32>,
    /// The first node's `storage.cache`, if the node reports it.
    cache_bytes: Option<u64>,
    /// The raised gas rules, or `None` if the benchmark did not start the network.
    rules: Option<FeeRules>,
    /// True if the load consists of ERC-20 token transfers.
    token: bool,
    #[serde(serialize_with = "crate::duration::serialize_as_seconds")]
    seconds: Duration,
    disk: DiskSync,
    steps: Vec<StepResult>,
    /// The highest throughput of any load step, in finalised transfers per second.
    best_per_second: f64,
    /// The throughput that the nodes would reach if they only verified signatures: the median of
    /// `limit_readings`. `None` if the benchmark did not start the network.
    limit_per_second: Option<f64>,
    /// The individual samples of signature verifications per second and node, taken before and after the
    /// load.
    limit_readings: Vec<f64>,
}

/// The sending accounts, which transfer either the native coin or a token.
enum Senders {
    Native(Payers),
    Token(Holders),
}

impl Senders {
    fn sign_and_schedule_transfers(
        &mut self,
        terms: &Terms,
        rate: u32,
        count: u32,
        lanes: usize,
    ) -> (Vec<Vec<Item>>, Vec<TransactionId>) {
        match self {
            Self::Native(payers) => payers.sign_and_schedule_transfers(terms, rate, count, lanes),
            Self::Token(holders) => holders.sign_and_schedule_transfers(terms, rate, count, lanes),
        }
    }
}

impl Transfers {
    /// Runs the benchmark.
    ///
    /// # Errors
    /// Fails if the network does not start, or if a node sends an invalid response.
    pub(super) fn measure(self, context: &Context, progress: &Progress) -> Outcome<Figures> {
        let scratch = Scratch::new(self.folder.clone())?;
        let disk = DiskSync::measure(&scratch)?;
        let named = context.nodes_from_rpc_option()?;
        if !named.is_empty() && (self.nodes.is_some() || self.accounts.is_some() || self.cache.is_some()) {
            let failure = Failure::usage(
                codes::BENCH,
                "--nodes, --accounts and --cache cannot change a running network",
            );
            return Err(
                failure.hint("omit --rpc and unset SYNOD_RPC, so that the benchmark starts a network")
            );
        }
        let nodes = self.nodes.map_or(DEFAULT_NODES, usize::from);
        let accounts = self.accounts.unwrap_or(0);
        let is_small = nodes < DEFAULT_NODES;
        let lanes_per_node = if is_small { SMALL_NETWORK_LANES.div_ceil(nodes) } else { LANES };
        let network = if named.is_empty() {
            progress.set_message("starting the members");
            let ordering = if is_small { Ordering::Paxos } else { Ordering::Pbft };
            Network::start_with_accounts(
                &scratch.path,
                ordering,
                Some(nodes),
                !self.no_sync,
                accounts,
                self.cache,
            )?
        } else {
            Network::already_running(named.iter().map(|node| node.url().clone()).collect())
        };
        let mut connection = Connection::open(&network.nodes[0])?;
        let status: StatusView = connection.call("synod_status", json!([]))?;
        if status.ordering == "pow" {
            let message = "nothing is ever final on a mined chain: this benchmark measures committees";
            return Err(Failure::usage(codes::ORDERING, message));
        }
        let terms = Terms::of(&status, &mut connection)?;
        progress.set_message("funding the paying accounts");
        let funded = |count, recipients: u32| {
            if self.token {
                Holders::funded(count, &terms, &network).map(Senders::Token)
            } else {
                Payers::funded(count, &terms, &network)
                    .map(|payers| Senders::Native(payers.with_genesis_recipients(recipients)))
            }
        };
        let mut payers = funded(self.senders, accounts)?;
        if accounts > 0 {
            // A node that has just built its genesis state still has the memory that this took.
            progress.set_message("restarting the members");
            network.restart()?;
            storage_work::await_preload(&network)?;
        }
        // Every node verifies every signature, and the local nodes share this machine's cores.
        let read_limit = || {
            let readings = if named.is_empty() { READINGS } else { 0 };
            (0..readings)
                .map(|_| signature_checks_per_second(self.token, &terms) / network.nodes.len() as f64)
                .collect::<Vec<_>>()
        };
        let mut limit_readings = read_limit();

        let mut steps = Vec::new();
        for rate in self.rate.iter().copied() {
            progress.set_message(format!("signing transfers for {rate} per second"));
            let steady = self.length;
            let warm_up = self.warm_up_duration(rate);
            let [count, lone] =
                [rate, LONE_RATE].map(|rate| (f64::from(rate) * (warm_up + steady).as_secs_f64()) as u32);
            let (mut lanes, mut ids) =
                payers.sign_and_schedule_transfers(&terms, rate, count, network.nodes.len() * lanes_per_node);
            let mut others = funded(lone.min(LONE_SENDERS), 0)?;
            let (mut lone_lanes, lone_ids) =
                others.sign_and_schedule_transfers(&terms, LONE_RATE, lone, network.nodes.len());
            lone_lanes.iter_mut().flatten().for_each(|item| item.number += count);
            lanes.extend(lone_lanes);
            ids.extend(lone_ids);
            progress.set_message(format!("{rate} transfers a second"));
            let method = if self.token { holders::SEND } else { "synod_submit" };
            let step =
                Step { network: &network, method, rate, warm_up, steady, lanes, ids, first_lone: count }
                    .run()?;
            let is_missing = step.lost + step.untaken > 0;
            steps.push(step);
            if is_missing {
                // A missing transfer leaves a nonce gap that blocks its sender's later transfers, so skip the
                // remaining steps.
                break;
            }
        }
        limit_readings.extend(read_limit());
        let whole: Vec<u64> = limit_readings.iter().map(|reading| *reading as u64).collect();
        let best = steps.iter().map(|step| step.committed_per_second).fold(0.0, f64::max);
        let result = TransfersResult {
            ordering: status.ordering,
            nodes: network.nodes.len(),
            synced: named.is_empty().then_some(!self.no_sync),
            senders: self.senders,
            accounts: self.accounts,
            cache_bytes: status.cache.map(|cache| cache.bytes),
            rules: named.is_empty().then(FeeRules::raised),
            token: self.token,
            seconds: self.length,
            disk,
            steps,
            best_per_second: best,
            limit_per_second: synod_types::median(&whole).map(|limit| limit as f64),
            limit_readings,
        };
        let lines: Vec<String> = result.steps.iter().map(StepResult::line).collect();
        let kept =
            result.steps.iter().filter(|step| step.kept_up()).map(|step| step.offered_per_second).max();
        let mut text = format!(
            "at most {best:.0} transfers final per second{}; {}\n{}\n{} under {}, {}; {}",
            result.limit_per_second.map_or_default(|limit| format!(
                ", {:.0} % of the {limit:.0} that {}",
                100.0 * best / limit,
                if self.token { "key recovery allows" } else { "signature checks allow" }
            )),
            kept.map_or("the network kept up with none of the rates".to_owned(), |rate| format!(
                "the network kept up with {rate} per second"
            )),
            lines.join("\n"),
            match result.synced {
                Some(_) if result.nodes == 1 => "1 node".to_owned(),
                Some(_) => format!("{} nodes", result.nodes),
                None => format!("sent to {} of a running network's nodes,", result.nodes),
            },
            result.ordering,
            match result.synced {
                Some(true) => "synced",
                Some(false) => "not synced",
                None => "sync setting unknown",
            },
            result.disk,
        );
        if accounts > 0 {
            text.push_str(&format!("\n{} senders paid {accounts} other accounts in turn", self.senders));
            if result
                .steps
                .iter()
                .filter_map(|step| step.storage.as_ref())
                .any(|work| !work.has_enough_checkpoints())
            {
                text.push_str("\na step had fewer than three checkpoints: for a steady figure, raise --for");
            }
        }
        if let Some(rules) = &result.rules {
            text.push_str(&format!("\n{rules}"));
        }
        Ok(Figures::new(&result, text))
    }

    /// Returns the length of the warm-up before a step of `rate` transfers per second.
    fn warm_up_duration(&self, rate: u32) -> Duration {
        if self.accounts.is_none() {
            return (self.length / 4).min(Duration::from_secs(2));
        }
        // A large state is faster than usual until its checkpoints begin.
        (Duration::from_secs(WARM_UP_TRANSFERS.into()) / rate).min(self.length / 2)
    }
}

/// Measures how many signatures all cores together can check per second. If `token` is set, measures
/// secp256k1 key recovery, as used for Ethereum transactions. Otherwise measures ed25519 batch verification,
/// as `bench verify` does.
fn signature_checks_per_second(token: bool, terms: &Terms) -> f64 {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let measure = || {
        if token {
            holders::recoveries_per_second(terms)
        } else {
            synod_ledger::bench::verifications_per_second(1_024, 8)
        }
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..cores).map(|_| scope.spawn(measure)).collect();
        threads.into_iter().map(|thread| thread.join().expect("checking does not panic")).sum()
    })
}
