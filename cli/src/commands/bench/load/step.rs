//! Runs one step of a load test: transactions at a fixed rate for a fixed time. The step measures how many of
//! them the chain included, and their time to finality.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use serde::Serialize;
use serde_json::json;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_log::bench::Percentiles;
use synod_types::TransactionId;

use super::super::Micros;
use super::connection::Connection;
use super::cpu_usage::{self, Busy};
use super::follower::Follower;
use super::lane::{self, Item, Sent};
use super::network::{Network, check_not_interrupted};
use super::storage_work::{self, StorageWork};

/// How long the benchmark waits for transactions that are not final yet. The timeout starts when the last
/// transaction was scheduled to be sent, and restarts with each block that contains one of the benchmark's
/// transactions.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);
/// The interval between the probe requests that measure RPC latency under load.
const BETWEEN_PROBES: Duration = Duration::from_millis(20);

/// The parameters and pre-signed transactions of one benchmark step, which sends transactions at a fixed rate
/// for a fixed time.
pub(crate) struct Step<'a> {
    /// The network under load.
    pub(crate) network: &'a Network,
    /// The RPC method used to submit each transaction.
    pub(crate) method: &'static str,
    /// The number of transactions to submit per second.
    pub(crate) rate: u32,
    /// The length of the warm-up period, which is not measured.
    pub(crate) warm_up: Duration,
    /// The length of the measurement period, which follows the warm-up.
    pub(crate) steady: Duration,
    /// The transactions to submit on each connection. Connection `c` goes to node `c` modulo the number of
    /// nodes.
    pub(crate) lanes: Vec<Vec<Item>>,
    /// The transaction ids, indexed by `Item::number`.
    pub(crate) ids: Vec<TransactionId>,
    /// The index in `ids` of the first probe payment; all later entries are probe payments too. Probe
    /// payments come from otherwise idle accounts, and measure the latency that an ordinary user sees during
    /// the load.
    pub(crate) first_lone: u32,
}

/// The throughput, latency and CPU use measured while sending transactions at one fixed rate.
#[derive(Debug, Serialize)]
pub(crate) struct StepResult {
    /// The number of transactions scheduled per second.
    pub(crate) offered_per_second: u32,
    /// The number of transactions finalised per second during the measurement period.
    pub(crate) committed_per_second: f64,
    /// The total number of transactions, including the warm-up.
    pub(crate) sent: u32,
    /// The number of transactions found in the chain's blocks afterwards.
    pub(crate) counted: u32,
    /// The number of duplicate inclusions of a transaction in the chain.
    pub(crate) twice: u32,
    /// The number of transactions that a node accepted but that are not in the chain.
    pub(crate) lost: u32,
    /// The number of transactions that no node accepted before the deadline, because the network could not
    /// sustain the rate.
    pub(crate) untaken: u32,
    /// The number of submissions that a node rejected temporarily. Each was retried.
    pub(crate) put_off: u32,
    /// The number of blocks that contain transactions of this load step.
    pub(crate) blocks: u64,
    /// The time from a transaction's scheduled submission until its block was final at the node that received
    /// it, in microseconds.
    pub(crate) final_after: Micros,
    /// The time to finality of the probe payments, in microseconds. Probe payments come from otherwise idle
    /// accounts, and show the latency that an ordinary user sees during the load.
    pub(crate) lone_after: Micros,
    /// The latency of a request that submits up to 100 transactions, in microseconds.
    pub(crate) submit_call: Micros,
    /// The latency of account queries during the load, in microseconds.
    pub(crate) rpc: Micros,
    /// Each node's CPU use during the measurement period.
    pub(crate) cpu: Vec<Cpu>,
    /// The load generator's own CPU use, in cores.
    pub(crate) load_cpu: f64,
    /// The members' CPU time per transfer, in total and by thread, or `None` if it could not be measured.
    pub(crate) busy: Option<Busy>,
    /// The work of the nodes' account databases, or `None` if a node does not report it.
    pub(crate) storage: Option<StorageWork>,
}

/// A node's CPU use.
#[derive(Debug, Serialize)]
pub(crate) struct Cpu {
    /// The node's name.
    pub(crate) node: String,
    /// The average number of cores that the node kept busy.
    pub(crate) processors: f64,
}

impl StepResult {
    /// Returns true if the network finalised at least 97% of the offered rate.
    pub(crate) fn kept_up(&self) -> bool {
        self.committed_per_second >= 0.97 * f64::from(self.offered_per_second)
    }

    /// Formats the measurements for the terminal.
    pub(crate) fn line(&self) -> String {
        let ms = |micros: u128| micros as f64 / 1e3;
        let nodes: f64 = self.cpu.iter().map(|usage| usage.processors).sum();
        let each: Vec<String> = self.cpu.iter().map(|usage| format!("{:.2}", usage.processors)).collect();
        let cpu = if each.is_empty() {
            format!("load {:.2}", self.load_cpu)
        } else {
            format!("nodes {nodes:.2} ({}), load {:.2}", each.join(" "), self.load_cpu)
        };
        let untaken = match self.untaken {
            0 => String::new(),
            untaken => format!(", {untaken} not accepted in time"),
        };
        let busy = self
            .busy
            .as_ref()
            .map_or("processor time per transfer: not available".to_owned(), Busy::to_string);
        let new_line = "\n                   ";
        let busy = busy.replace('\n', new_line);
        let storage = self.storage.as_ref().map_or_default(|work| format!("{new_line}{work}"));
        format!(
            "{:>7}/s offered: {:>8.0}/s final, p50 {:.1} ms, p99 {:.1} ms; {} of {} counted in {} \
             blocks, {} twice, {} lost{untaken}\n                   a lone payment p50 {:.1} ms, \
             longest {:.1} ms; {} temporary rejections\n                   submit p99 {:.1} ms, \
             other calls p50 {:.2} ms, p99 {:.1} ms; processors: {cpu}{storage}{new_line}{busy}",
            self.offered_per_second,
            self.committed_per_second,
            ms(self.final_after.p50),
            ms(self.final_after.p99),
            self.counted,
            self.sent,
            self.blocks,
            self.twice,
            self.lost,
            ms(self.lone_after.p50),
            ms(self.lone_after.max),
            self.put_off,
            ms(self.submit_call.p99),
            ms(self.rpc.p50),
            ms(self.rpc.p99),
        )
    }
}

/// The part of a `synod_block` response that lists the transaction ids.
#[derive(serde::Deserialize)]
pub(super) struct Block {
    pub(super) transactions: Vec<TransactionId>,
}

/// The result of searching the chain for the submitted transactions.
struct FinalTransactions {
    /// The height of each transaction's block, indexed by `Item::number`, or 0 if the transaction was not
    /// found.
    heights: Vec<u64>,
    twice: u32,
    blocks: u64,
}

impl Step<'_> {
    /// Submits the transactions at the configured rate, and returns the measured throughput and latency.
    ///
    /// # Errors
    /// Fails if a node does not respond, or rejects a transaction permanently.
    pub(crate) fn run(self) -> Outcome<StepResult> {
        let nodes = &self.network.nodes;
        let followers = nodes.iter().map(Follower::start).collect::<Outcome<Vec<_>>>()?;
        let mut reader = Connection::open(&nodes[0])?;
        let first = fetch_tip_height(&mut reader)? + 1;
        let begun = Instant::now() + Duration::from_millis(50);
        let from = begun + self.warm_up;
        let to = begun + self.warm_up + self.steady;
        let give_up = to + TIMEOUT;

        let mut threads_before = Vec::new();
        let mut threads_after = Vec::new();
        let mut storage_before = Vec::new();
        let mut storage_after = Vec::new();
        let (sent, probes, cpu, load_cpu) = std::thread::scope(|scope| {
            let sending: Vec<_> = self
                .lanes
                .iter()
                .enumerate()
                .map(|(number, items)| {
                    let url = &nodes[number % nodes.len()];
                    let method = self.method;
                    scope.spawn(move || -> Outcome<Sent> {
                        lane::submit(&mut Connection::open(url)?, method, items, begun, give_up)
                    })
                })
                .collect();
            let probing = scope.spawn(|| probe_rpc_latency(&mut Connection::open(&nodes[0])?, from, to));
            sleep_until(from)?;
            let nodes_before = self.network.cpu_times();
            let load_before = own_cpu_time();
            threads_before = cpu_usage::read_cpu_times(self.network);
            storage_before = storage_work::read_cache_statistics(self.network)?;
            sleep_until(to)?;
            let nodes_after = self.network.cpu_times();
            let load_after = own_cpu_time();
            threads_after = cpu_usage::read_cpu_times(self.network);
            storage_after = storage_work::read_cache_statistics(self.network)?;
            let share = |before: Duration, after: Duration| {
                after.saturating_sub(before).as_secs_f64() / self.steady.as_secs_f64()
            };
            let cpu: Vec<Cpu> = nodes_before
                .into_iter()
                .zip(nodes_after)
                .map(|((node, before), (_, after))| Cpu { node, processors: share(before, after) })
                .collect();
            let load_cpu = share(load_before, load_after);
            let sent = sending.into_iter().map(|lane| lane.join().expect("a lane does not panic"));
            let sent = sent.collect::<Outcome<Vec<_>>>()?;
            let probes = probing.join().expect("a probe does not panic")?;
            Ok::<_, Failure>((sent, probes, cpu, load_cpu))
        })?;

        let taken: u32 = sent.iter().map(|lane| lane.taken).sum();
        let counted = self.find_final_transactions(&mut reader, &followers[0], first, taken)?;
        check_nodes_agree(self.network, counted.heights.iter().max().copied().unwrap_or_default())?;
        // A transaction counts as final when the node that received it reports its block, as a client would
        // see it.
        let reported_at: Vec<HashMap<u64, Instant>> = followers
            .iter()
            .map(|follower| {
                follower.final_blocks().into_iter().map(|block| (block.height, block.at)).collect()
            })
            .collect();
        let mut times = Vec::with_capacity(self.ids.len());
        let mut lone = Vec::new();
        let mut steady = 0_u32;
        for (number, lane) in self.lanes.iter().enumerate() {
            let reported_at = &reported_at[number % nodes.len()];
            for item in lane {
                let Some(at) = reported_at.get(&counted.heights[item.number as usize]) else { continue };
                steady += u32::from((from..to).contains(at));
                if begun + item.due >= from {
                    let times = if item.number < self.first_lone { &mut times } else { &mut lone };
                    times.push(at.saturating_duration_since(begun + item.due));
                }
            }
        }
        let found = counted.heights.iter().filter(|height| **height > 0).count() as u32;
        let calls = sent.iter().flat_map(|lane| lane.calls.iter().copied()).collect();
        Ok(StepResult {
            offered_per_second: self.rate,
            committed_per_second: f64::from(steady) / self.steady.as_secs_f64(),
            sent: self.ids.len() as u32,
            counted: found,
            twice: counted.twice,
            lost: taken.saturating_sub(found),
            untaken: self.ids.len() as u32 - taken.max(found),
            put_off: sent.iter().map(|lane| lane.put_off).sum(),
            blocks: counted.blocks,
            final_after: Percentiles::of(times).into(),
            lone_after: Percentiles::of(lone).into(),
            submit_call: Percentiles::of(calls).into(),
            rpc: Percentiles::of(probes).into(),
            cpu,
            load_cpu,
            busy: Busy::between(&threads_before, &threads_after, self.steady, steady),
            storage: StorageWork::between(&storage_before, &storage_after, steady),
        })
    }

    /// Reads the final blocks from height `first` onwards, until all accepted transactions are found or the
    /// search times out.
    fn find_final_transactions(
        &self,
        reader: &mut Connection,
        follower: &Follower,
        first: u64,
        taken: u32,
    ) -> Outcome<FinalTransactions> {
        let numbers: HashMap<&TransactionId, usize> =
            self.ids.iter().enumerate().map(|(number, id)| (id, number)).collect();
        let mut counted = FinalTransactions { heights: vec![0; self.ids.len()], twice: 0, blocks: 0 };
        let mut next = first;
        let mut missing = taken;
        let mut news = Instant::now();
        while missing > 0 && news.elapsed() < TIMEOUT {
            check_not_interrupted()?;
            if follower.newest().is_none_or(|newest| newest.height < next) {
                std::thread::sleep(Duration::from_millis(20));
                continue;
            }
            let block: Block = reader.call("synod_block", json!([next, false]))?;
            let before = missing;
            for id in &block.transactions {
                let Some(number) = numbers.get(id) else { continue };
                if counted.heights[*number] == 0 {
                    counted.heights[*number] = next;
                    missing = missing.saturating_sub(1);
                } else {
                    counted.twice += 1;
                }
            }
            if missing < before {
                counted.blocks += 1;
                news = Instant::now();
            }
            next += 1;
        }
        Ok(counted)
    }
}

/// Checks that all nodes reach height `last` and have the same block there.
pub(crate) fn check_nodes_agree(network: &Network, last: u64) -> Outcome<()> {
    let mut hashes = Vec::new();
    for url in &network.nodes {
        let mut connection = Connection::open(url)?;
        let begun = Instant::now();
        while fetch_tip_height(&mut connection)? < last {
            if begun.elapsed() > TIMEOUT {
                return Err(Failure::failed(
                    codes::BENCH,
                    format!("the node at {url} did not reach height {last} in time"),
                ));
            }
            check_not_interrupted()?;
            std::thread::sleep(Duration::from_millis(20));
        }
        let block: serde_json::Value = connection.call("synod_block", json!([last, false]))?;
        hashes.push(block["hash"].clone());
    }
    if hashes.array_windows().any(|[previous, next]| previous != next) {
        return Err(Failure::failed(
            codes::BENCH,
            format!("the nodes hold different blocks at height {last}"),
        ));
    }
    Ok(())
}

pub(crate) fn fetch_tip_height(connection: &mut Connection) -> Outcome<u64> {
    let status: serde_json::Value = connection.call("synod_status", json!([]))?;
    Ok(status["head"]["height"].as_u64().unwrap_or_default())
}

/// Measures RPC latency under load, by sending an account query at regular intervals between `from` and `to`.
fn probe_rpc_latency(connection: &mut Connection, from: Instant, to: Instant) -> Outcome<Vec<Duration>> {
    sleep_until(from)?;
    let mut times = Vec::new();
    let mut due = from;
    while due < to {
        sleep_until(due)?;
        // Measure from the scheduled time, so that a slow call also counts against the calls that it delays.
        connection.call::<serde_json::Value>("synod_account", json!([synod_types::Address::ZERO]))?;
        times.push(due.elapsed());
        due += BETWEEN_PROBES;
    }
    Ok(times)
}

pub(crate) fn own_cpu_time() -> Duration {
    let pid = i32::try_from(std::process::id()).unwrap_or_default();
    synod_testnet::process::cpu_time(pid).unwrap_or_default()
}

pub(crate) fn sleep_until(at: Instant) -> Outcome<()> {
    loop {
        check_not_interrupted()?;
        let left = at.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Ok(());
        }
        std::thread::sleep(left.min(Duration::from_millis(100)));
    }
}
