//! `synod bench node`: measures a complete proof-of-work node on this machine, over its RPC.
//!
//! - The time from a solution to a block. It starts when an external miner submits the solution. It ends when
//!   the miner receives the next template, after the block has been executed and synced. The latency of both
//!   calls is included.
//! - The effect of mining on RPC latency. The benchmark compares an idle node with a node that mines on every
//!   core.

use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::path::Path;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_api::types::{BlockReference, SolveOutcome, TemplateView};
use synod_client::failure::{Failure, Outcome};
use synod_consensus_core::pow::Target;
use synod_log::bench::Percentiles;
use synod_miner::{Kernel, NONCES, Puzzle, measure};
use synod_network::ports::unused;
use synod_node::config::{Config, MiningConfig, P2pConfig, RpcConfig, StorageConfig, SyncConfig, WebConfig};
use synod_node::driver::Node as RunningNode;
use synod_types::genesis::{Genesis, ProofOfWork};
use synod_types::{Address, B256, U256, UnixMillis};

use super::{Figures, Micros, Scratch};
use crate::client::Node;
use crate::client::locate::Located;
use crate::progress::Progress;
use synod_api::client::Url;

/// The account that receives the mining rewards.
const MINER: Address = Address::repeat_byte(9);
/// The timeout for the node to start mining or to provide its first block template.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The pause between two proof-of-work solutions that the benchmark submits. Block timestamps are whole
/// seconds, and must be later than the median of the last eleven blocks. With more than five blocks per
/// second, the node would have to delay the next block template until its clock passed that median.
const BETWEEN_SOLUTIONS: Duration = Duration::from_millis(250);
/// The number of warm-up blocks that are mined before timing starts. A block's timestamp must be later than
/// the median of the last eleven blocks. In a shorter chain, that median is so recent that the node must
/// delay new block templates, which would distort the measurement.
const YOUNG: u32 = 12;

/// Measure a mining node: the time from a solution to a block, and RPC latency while mining
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod bench node --blocks 50 --json")]
pub(crate) struct NodeBench {
    /// Number of solutions to submit, a quarter of a second apart
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    blocks: u32,
    /// Number of RPC calls to make to the idle node, and again to the mining node
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    calls: u32,
    /// Do not sync to disk
    #[arg(long)]
    no_sync: bool,
}

#[derive(Serialize)]
struct NodeResult {
    blocks: u32,
    /// The time from submitting a solution until the next block template arrives, in microseconds.
    solution_to_block: Micros,
    calls: u32,
    mining_threads: usize,
    mined_meanwhile: u64,
    /// The latency of an RPC call while the node is not mining, in microseconds.
    rpc_idle: Micros,
    rpc_mining: Micros,
    synced: bool,
}

impl NodeBench {
    /// Runs the benchmark.
    ///
    /// # Errors
    /// Fails if the node does not start, or sends an invalid response.
    pub(super) fn measure(self, progress: &Progress) -> Outcome<Figures> {
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let scratch = Scratch::new(None)?;
        let idle = scratch.path.join("idle");
        let mining = scratch.path.join("mining");

        progress.set_message("submitting solutions");
        // About a thousand hashes per block, at a difficulty that stays constant.
        let easy = ProofOfWork {
            half_life_seconds: 1_000_000,
            future_limit_seconds: 7_200,
            ..ProofOfWork::testnet(compact_target_for(1_000.0))
        };
        let node = Started::new(&idle, easy, 0, !self.no_sync)?;
        let solution_to_block = node.measure_solutions(self.blocks)?;
        progress.set_message("calls to an idle node");
        let (rpc_idle, _) = node.measure_rpc_calls(self.calls)?;
        node.stop();

        progress.set_message("calls to a node that mines");
        let rate = measure(Kernel::best(), cores, Duration::from_millis(100)).per_second();
        let node = Started::new(
            &mining,
            ProofOfWork::testnet(compact_target_for(2.0 * rate)),
            cores,
            !self.no_sync,
        )?;
        node.wait_until_mining()?;
        let (rpc_mining, mined_meanwhile) = node.measure_rpc_calls(self.calls)?;
        node.stop();

        let result = NodeResult {
            blocks: self.blocks,
            solution_to_block,
            calls: self.calls,
            mining_threads: cores,
            mined_meanwhile,
            rpc_idle,
            rpc_mining,
            synced: !self.no_sync,
        };
        let milliseconds = |micros: u128| micros as f64 / 1_000.0;
        let of = |micros: &Micros| {
            let [p50, p99, max] = [micros.p50, micros.p99, micros.max].map(milliseconds);
            format!("p50 {p50:.2} ms, p99 {p99:.2} ms, longest {max:.2} ms")
        };
        let text = format!(
            "from a solution to the next template: {} ({} blocks, {})\n\
             a call to the idle node: {}\n\
             a call while it mines on {cores} threads: {} ({mined_meanwhile} blocks mined meanwhile)",
            of(&result.solution_to_block),
            self.blocks,
            if result.synced { "synced" } else { "not synced" },
            of(&result.rpc_idle),
            of(&result.rpc_mining),
        );
        Ok(Figures::new(&result, text))
    }
}

/// Returns the compact encoding of a target that takes `hashes` hashes on average to meet.
fn compact_target_for(hashes: f64) -> u32 {
    Target::at_least_one(U256::MAX / U256::from(hashes.max(2.0) as u64)).to_compact()
}

/// A node that runs inside this process, and an RPC client for it.
struct Started {
    runtime: tokio::runtime::Runtime,
    stop: Box<dyn FnOnce() + Send>,
    running: tokio::task::JoinHandle<synod_node::driver::Reason>,
    client: Node,
}

impl Started {
    fn new(folder: &Path, pow: ProofOfWork, threads: usize, sync: bool) -> Outcome<Self> {
        let failed = |error: &dyn std::fmt::Display| Failure::failed(codes::BENCH, error.to_string());
        std::fs::create_dir_all(folder).map_err(|error| Failure::file(folder, &error))?;
        let path = folder.join("genesis.json");
        std::fs::write(&path, genesis(pow).to_json()).map_err(|error| Failure::file(&path, &error))?;
        let [rpc, p2p, web] = free_addresses().map_err(|error| failed(&error))?;
        let config = Config {
            name: "bench".to_owned(),
            folder: folder.to_owned(),
            threads: synod_node::config::threads_from_environment().map_err(|error| failed(&error))?,
            keys: Default::default(),
            rpc: RpcConfig { listen: rpc, ..RpcConfig::default() },
            pool: Default::default(),
            p2p: P2pConfig { listen: vec![p2p], ..P2pConfig::default() },
            web: WebConfig { listen: web, ..WebConfig::default() },
            mining: MiningConfig {
                enabled: threads > 0,
                threads: threads.max(1),
                reward_to: Some(MINER),
                ..MiningConfig::default()
            },
            getwork: Default::default(),
            committee: synod_node::config::CommitteeConfig::default(),
            sync: SyncConfig::default(),
            storage: StorageConfig { sync, ..StorageConfig::default() },
            log: Default::default(),
        };
        let runtime = config.runtime().map_err(|error| failed(&error))?;
        let node = runtime.block_on(RunningNode::start(config, None)).map_err(|error| failed(&error))?;
        let stop = Box::new(node.stopper());
        let running = runtime.spawn(node.run());
        let url = Url::parse(&format!("http://{rpc}")).map_err(|error| failed(&error))?;
        let client =
            Node::new(Located { url, how_to_start: "the benchmark starts this node itself".to_owned() });
        Ok(Self { runtime, stop, running, client })
    }

    fn stop(self) {
        (self.stop)();
        // The measurements are complete, so the node's exit reason does not matter.
        let _ = self.runtime.block_on(self.running);
    }

    /// Submits `count` proof-of-work solutions after a warm-up, and measures the time from each submission
    /// until the next block template arrives.
    fn measure_solutions(&self, count: u32) -> Outcome<Micros> {
        let begun = Instant::now();
        let mut template = loop {
            match self.client.template(MINER, None) {
                Ok(template) => break template,
                Err(error) if begun.elapsed() > TIMEOUT => return Err(error.into()),
                Err(_) => self.client.pause(Duration::from_millis(20))?,
            }
        };
        let mut times = Vec::new();
        for number in 0..YOUNG + count {
            let nonce = find_nonce(&template)?;
            let client = &self.client;
            let (begun, (following, came)) = std::thread::scope(|scope| -> Outcome<_> {
                // As with a real miner, the long poll is open before the solution is found.
                let waiting = scope.spawn(|| (wait_for_new_template(client, &template), Instant::now()));
                std::thread::sleep(Duration::from_millis(2));
                let begun = Instant::now();
                let view = client.submit_solution(&template.template_id, 0, template.min_time, nonce)?;
                if view.outcome != SolveOutcome::Accepted {
                    let reason = view.reason.unwrap_or_default();
                    return Err(Failure::failed(
                        codes::BENCH,
                        format!("the node rejected a solution: {reason}"),
                    ));
                }
                Ok((begun, waiting.join().expect("waiting does not panic")))
            })?;
            template = following?;
            if number >= YOUNG {
                times.push(came.saturating_duration_since(begun));
            }
            self.client.pause(BETWEEN_SOLUTIONS)?;
        }
        Ok(Percentiles::of(times).into())
    }

    fn wait_until_mining(&self) -> Outcome<()> {
        let begun = Instant::now();
        while self.client.status()?.mining.is_none_or(|mining| mining.hash_rate == 0) {
            if begun.elapsed() > TIMEOUT {
                return Err(Failure::failed(
                    codes::BENCH,
                    "the node did not begin to mine in time".to_owned(),
                ));
            }
            self.client.pause(Duration::from_millis(100))?;
        }
        Ok(())
    }

    /// Times `count` RPC calls that rotate among three methods. Each call opens a new connection, as the CLI
    /// does. Also returns the number of blocks mined meanwhile.
    fn measure_rpc_calls(&self, count: u32) -> Outcome<(Micros, u64)> {
        let before = self.client.status()?.head.height.0;
        let mut times = Vec::new();
        for number in 0..count {
            let begun = Instant::now();
            match number % 3 {
                0 => self.client.status().map(|_| ())?,
                1 => self.client.account(MINER).map(|_| ())?,
                _ => self.client.block(BlockReference::Latest, false).map(|_| ())?,
            }
            times.push(begun.elapsed());
        }
        let after = self.client.status()?.head.height.0;
        Ok((Percentiles::of(times).into(), after - before))
    }
}

/// Waits for a block template whose parent differs from that of `template`.
fn wait_for_new_template(client: &Node, template: &TemplateView) -> Outcome<TemplateView> {
    let mut last = template.template_id.clone();
    loop {
        let next = client.template(MINER, Some(&last))?;
        if next.parent != template.parent {
            return Ok(next);
        }
        last = next.template_id;
    }
}

/// Finds a nonce that solves the template with an extra nonce of zero and an unchanged timestamp.
fn find_nonce(template: &TemplateView) -> Outcome<u32> {
    let strange = || Failure::failed(codes::BENCH, "the template cannot be solved".to_owned());
    let mut header: [u8; 80] = template.header.as_ref().try_into().map_err(|_| strange())?;
    let (rest, _) = template.commitment.split_last_chunk::<8>().ok_or_else(strange)?;
    let commitment = synod_types::hash::sha256(&[rest, &0_u64.to_be_bytes()]);
    header[36..68].copy_from_slice(commitment.as_slice());
    let mut found = None;
    Kernel::best().scan(&Puzzle::new(&header, template.target.into()), 0..NONCES, &mut |nonce| {
        found = Some(nonce);
        ControlFlow::Break(())
    });
    found.ok_or_else(strange)
}

fn genesis(pow: ProofOfWork) -> Genesis {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    Genesis {
        chain_id: 1_337,
        salt: B256::repeat_byte(1),
        time: UnixMillis(u64::try_from(now.as_millis()).unwrap_or(u64::MAX)),
        pow,
        payment_names: true,
        ..Genesis::for_tests()
    }
}

/// Returns three local addresses with free ports.
fn free_addresses() -> std::io::Result<[SocketAddr; 3]> {
    Ok([unused()?, unused()?, unused()?])
}
