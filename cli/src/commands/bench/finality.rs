//! `synod bench finality`: measures the time from submitting a single transfer until its block has a
//! certificate.
//!
//! The benchmark runs real node processes, once with disk syncs and once without. It also reports the disk's
//! raw sync time.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use serde_json::{Value, json};
use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::failure::{Failure, Outcome};
use synod_log::bench::Percentiles;
use synod_types::U256;
use synod_types::address::address_of;
use synod_types::genesis::Ordering;
use synod_types::test_accounts::dev_key;

use super::load::connection::Connection;
use super::load::follower::Follower;
use super::load::network::{Network, check_not_interrupted};
use super::load::payers::Terms;
use super::{DiskSync, Figures, Micros, Scratch};
use crate::choice::committee_ordering_parser;
use crate::progress::Progress;

/// The timeout for one transfer to become final.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The interval between checks of whether a transfer is final. The interval does not affect the measured
/// latency, because the node's notification of each final block is timestamped on arrival.
const PAUSE: Duration = Duration::from_micros(200);

/// Measure a single transfer's latency from RPC submission to finality
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod bench finality\n  synod bench finality --ordering paxos --transfers 1000 --json"
)]
pub(crate) struct Finality {
    /// Ordering (consensus protocol) to measure
    #[arg(long, default_value = "pbft", value_parser = committee_ordering_parser())]
    protocol: Ordering,
    /// Number of members [default: enough for one fault: 4 under pbft, bpcon and fast-paxos, 3 under the others]
    #[arg(long, value_parser = clap::value_parser!(u8).range(3..=16))]
    nodes: Option<u8>,
    /// Number of transfers; they are sent one at a time, to each node in turn
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    transfers: u32,
    /// Directory for the network's files [default: a temporary directory]
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
}

#[derive(Serialize)]
struct FinalityResult {
    ordering: &'static str,
    nodes: usize,
    transfers: u32,
    disk: DiskSync,
    synced: Measured,
    unsynced: Measured,
}

/// The measurements of one network, which ran either with or without disk syncs.
#[derive(Serialize)]
struct Measured {
    /// The time from starting the processes until all nodes were ready, in milliseconds.
    ready_ms: u128,
    /// The time to finality of the first transfer, with cold caches, in microseconds.
    first_us: u128,
    /// The time to finality of all transfers after the first, in microseconds.
    final_us: Micros,
}

impl Measured {
    fn report_line(&self, name: &str) -> String {
        let ms = |us: u128| format!("{}.{:02}", us / 1000, us % 1000 / 10);
        format!(
            "{name:<11} p50 {} ms, p95 {} ms, p99 {} ms, longest {} ms; ready after {} ms, the first {} ms later",
            ms(self.final_us.p50),
            ms(self.final_us.p95),
            ms(self.final_us.p99),
            ms(self.final_us.max),
            self.ready_ms,
            ms(self.first_us),
        )
    }
}

impl Finality {
    /// Runs the benchmark.
    ///
    /// # Errors
    /// Fails if the network does not start, or if a node sends an invalid response.
    pub(super) fn measure(self, progress: &Progress) -> Outcome<Figures> {
        let scratch = Scratch::new(self.folder.clone())?;
        let disk = DiskSync::measure(&scratch)?;
        let (nodes, synced) = self.measure_with_sync_mode(&scratch, true, progress)?;
        let (_, unsynced) = self.measure_with_sync_mode(&scratch, false, progress)?;
        let ordering = self.protocol.name();
        let transfers = self.transfers;
        let result = FinalityResult { ordering, nodes, transfers, disk, synced, unsynced };
        let text = format!(
            "a lone transfer is final under {ordering}, {nodes} nodes, {transfers} one after the other:\n{}\n{}\n{}",
            result.synced.report_line("synced"),
            result.unsynced.report_line("not synced"),
            result.disk,
        );
        Ok(Figures::new(&result, text))
    }

    fn measure_with_sync_mode(
        &self,
        scratch: &Scratch,
        sync: bool,
        progress: &Progress,
    ) -> Outcome<(usize, Measured)> {
        let name = if sync { "synced" } else { "unsynced" };
        progress.set_message(format!("starting the members, {name}"));
        let folder = scratch.path.join(name);
        let begun = Instant::now();
        let network = Network::start(&folder, self.protocol, self.nodes.map(usize::from), sync)?;
        let ready_ms = begun.elapsed().as_millis();
        let mut members = network.nodes.iter().map(Member::new).collect::<Outcome<Vec<_>>>()?;
        let status: StatusView = members[0].connection.call("synod_status", json!([]))?;
        let terms = Terms::of(&status, &mut members[0].connection)?;
        let from = dev_key(0);
        let to = address_of(&dev_key(1).public());
        let mut times = Vec::with_capacity(self.transfers as usize);
        for number in 0..=self.transfers {
            check_not_interrupted()?;
            progress.set_message(format!("{name}: transfer {number} of {}", self.transfers));
            let (_, transfer) = terms.transfer(&from, u64::from(number), to, U256::from(1));
            let member = number as usize % network.nodes.len();
            let time = members[member].time_to_finality(&transfer.to_bytes())?;
            times.push(time);
            for other in &members {
                // Work that other nodes still do for this transfer must not slow down the next one.
                other.wait_for_block_above(u64::from(number))?;
            }
        }
        let first_us = times.remove(0).as_micros();
        Ok((network.nodes.len(), Measured { ready_ms, first_us, final_us: Percentiles::of(times).into() }))
    }
}

/// An RPC connection to one node, and a subscription to its final blocks.
struct Member {
    connection: Connection,
    follower: Follower,
}

impl Member {
    fn new(url: &synod_api::client::Url) -> Outcome<Self> {
        Ok(Self { connection: Connection::open(url)?, follower: Follower::start(url)? })
    }

    /// Submits a transfer, and returns the time until the node reports its block as final. No other
    /// transaction may be in flight.
    fn time_to_finality(&mut self, transfer: &[u8]) -> Outcome<Duration> {
        let before = self.height();
        let hex = alloy_primitives::hex::encode_prefixed(transfer);
        let begun = Instant::now();
        let _: Value = self.connection.call("synod_submit", json!([hex]))?;
        let at = self.wait_for_block_above(before)?;
        Ok(at.saturating_duration_since(begun))
    }

    fn height(&self) -> u64 {
        self.follower.newest().map_or(0, |settled| settled.height)
    }

    /// Waits for a certified block above this height, and returns the time at which the node reported it.
    fn wait_for_block_above(&self, height: u64) -> Outcome<Instant> {
        let begun = Instant::now();
        loop {
            let settled = self.follower.newest().filter(|settled| settled.height > height);
            if let Some(settled) = settled {
                return Ok(settled.at);
            }
            if begun.elapsed() > TIMEOUT {
                let message = format!("a transfer is not final after {TIMEOUT:?}");
                return Err(Failure::failed(codes::BENCH, message));
            }
            std::thread::sleep(PAUSE);
        }
    }
}
