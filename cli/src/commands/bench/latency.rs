//! `synod bench latency` measures the time to finality at ordinary loads, as a table for planning.
//!
//! Each round-trip time gets a new network with one non-voting node. In each step, the whole load goes to one node,
//! and a transfer's latency ends when that node reports its block as final.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use serde_json::json;
use synod_api::client::Url;
use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::failure::{Failure, Outcome};
use synod_node::config::{CommitteeConfig, Span};
use synod_types::genesis::Ordering;

use super::load::connection::Connection;
use super::load::network::Network;
use super::load::payers::{Payers, Terms};
use super::load::step::{Step, StepResult, check_nodes_agree, fetch_tip_height};
use super::{DiskSync, Figures, Micros, Scratch};
use crate::choice::committee_ordering_parser;
use crate::progress::Progress;

const SENDERS: u32 = 500;
/// The number of connections that carry the load.
const LANES: usize = 8;
/// The time that nodes need to measure a changed round-trip time.
const LONGEST_WARM_UP: Duration = Duration::from_secs(3);
/// The fewest transfers that a step must time.
const FEWEST_SAMPLES: u32 = 5;

/// Measure the time to finality at several loads and distances, at a member and at a non-voting node
#[derive(Debug, Args)]
#[command(
    after_help = "The benchmark starts its own networks.\n\nExamples:\n  synod bench latency\n  synod bench latency --ordering zab --rate 50,500 --round-trip 120\n  synod bench latency --rate 100 --round-trip 0 --block-interval 50ms"
)]
pub(crate) struct Latency {
    /// Ordering (consensus protocol) to measure
    #[arg(long, default_value = "pbft", value_parser = committee_ordering_parser())]
    protocol: Ordering,
    /// Transfers to send per second
    #[arg(long, value_delimiter = ',', default_values_t = [100, 600, 2_000], value_parser = clap::value_parser!(u32).range(1..=20_000))]
    rate: Vec<u32>,
    /// Round-trip times between the nodes, in milliseconds; 0 is plain loopback
    #[arg(long, value_name = "MS", value_delimiter = ',', default_values_t = [0, 50], value_parser = parse_round_trip_ms)]
    round_trip: Vec<u64>,
    /// The members' setting committee.block_interval, such as 50ms
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = parse_block_interval)]
    block_interval: Span,
    /// How long to measure each step, after a short warm-up
    #[arg(long = "for", default_value = "10", value_name = "TIME", value_parser = crate::duration::parse_bench_length)]
    length: Duration,
    /// Directory for the networks' files [default: a temporary directory]
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
}

#[derive(Serialize)]
struct LatencyTable {
    ordering: Ordering,
    block_interval_ms: u64,
    disk: DiskSync,
    rows: Vec<LatencyRow>,
}

/// The times to finality at one distance and load, in microseconds.
#[derive(Serialize)]
struct LatencyRow {
    round_trip_ms: u64,
    offered_per_second: u32,
    member: Micros,
    non_voting: Micros,
    /// The block rate while the member receives the load.
    blocks_per_second: f64,
}

impl Latency {
    /// Runs the benchmark.
    ///
    /// # Errors
    /// Fails if a step is too short, or if a network does not start or does not finalise every transfer.
    pub(super) fn measure(self, progress: &Progress) -> Outcome<Figures> {
        self.require_enough_samples()?;
        let scratch = Scratch::new(self.folder.clone())?;
        let disk = DiskSync::measure(&scratch)?;
        let mut rows = Vec::new();
        for round_trip_ms in self.round_trip.iter().copied() {
            rows.extend(self.measure_round_trip(&scratch, round_trip_ms, progress)?);
        }
        let table =
            LatencyTable { ordering: self.protocol, block_interval_ms: self.block_interval.ms(), disk, rows };
        Ok(Figures::new(&table, table.text()))
    }

    fn require_enough_samples(&self) -> Outcome<()> {
        let too_slow = |rate: &&u32| (self.length * **rate).as_secs() < FEWEST_SAMPLES.into();
        let Some(rate) = self.rate.iter().find(too_slow) else { return Ok(()) };
        let message = format!("at --rate {rate}, a step would time fewer than {FEWEST_SAMPLES} transfers");
        Err(Failure::usage(codes::USAGE, message)
            .hint(format!("give --for {} or more", FEWEST_SAMPLES.div_ceil(*rate))))
    }

    fn measure_round_trip(
        &self,
        scratch: &Scratch,
        round_trip_ms: u64,
        progress: &Progress,
    ) -> Outcome<Vec<LatencyRow>> {
        progress.set_message("starting the nodes");
        let round_trip = Duration::from_millis(round_trip_ms);
        let network =
            Network::start_with_non_voter(&scratch.path, self.protocol, round_trip, self.block_interval)?;
        let [member, non_voter] = network.nodes.last_chunk().expect("a member precedes the non-voting node");
        let mut connection = Connection::open(member)?;
        let status: StatusView = connection.call("synod_status", json!([]))?;
        let terms = Terms::of(&status, &mut connection)?;
        let mut payers = Payers::funded(SENDERS, &terms, &network)?;

        let mut rows = Vec::new();
        for rate in self.rate.iter().copied() {
            progress.set_message(format!("{rate} transfers a second, at a round trip of {round_trip_ms} ms"));
            let at_member = self.run_load_step(&network, member, &mut payers, &terms, rate)?;
            let at_non_voter = self.run_load_step(&network, non_voter, &mut payers, &terms, rate)?;
            rows.push(LatencyRow {
                round_trip_ms,
                offered_per_second: rate,
                blocks_per_second: at_member.blocks as f64 * f64::from(rate) / f64::from(at_member.sent),
                member: at_member.final_after,
                non_voting: at_non_voter.final_after,
            });
        }
        Ok(rows)
    }

    /// Sends one step's transfers to `node`, and waits until the whole network has them.
    fn run_load_step(
        &self,
        network: &Network,
        node: &Url,
        payers: &mut Payers,
        terms: &Terms,
        rate: u32,
    ) -> Outcome<StepResult> {
        let warm_up = self.length.min(LONGEST_WARM_UP);
        let count = (f64::from(rate) * (warm_up + self.length).as_secs_f64()) as u32 + 1;
        let (lanes, ids) = payers.sign_and_schedule_transfers(terms, rate, count, LANES);
        let step = Step {
            network: &Network::already_running(vec![node.clone()]),
            method: "synod_submit",
            rate,
            warm_up,
            steady: self.length,
            lanes,
            ids,
            first_lone: count,
        };
        let result = step.run()?;
        if result.counted < count {
            let message =
                format!("only {} of {count} transfers became final at {rate} per second", result.counted);
            return Err(Failure::failed(codes::BENCH, message).hint("choose a lower --rate"));
        }
        check_nodes_agree(network, fetch_tip_height(&mut Connection::open(node)?)?)?;
        Ok(result)
    }
}

/// Parses an interval that members accept with their default timeout.
fn parse_block_interval(text: &str) -> Result<Span, String> {
    let interval = Span(crate::duration::parse_any(text)?);
    let longest = Span::from_ms(CommitteeConfig::default().timeout.ms() / 2);
    if interval > longest {
        return Err(format!("{interval} is longer than {longest}; give a time such as 50ms"));
    }
    Ok(interval)
}

fn parse_round_trip_ms(text: &str) -> Result<u64, &'static str> {
    // Each direction gets half of the time, in whole milliseconds.
    match text.trim().trim_end_matches("ms").parse::<u64>() {
        Ok(ms @ 0..=2_000) if ms.is_multiple_of(2) => Ok(ms),
        _ => Err("give an even number of milliseconds, up to 2000"),
    }
}

impl LatencyTable {
    fn text(&self) -> String {
        let ms = |micros: u128| micros as f64 / 1e3;
        let mut lines = vec![
            format!("milliseconds until a transfer is final under {}", self.ordering),
            "round trip  transfers/s  blocks/s  member p50      p99  non-voting p50      p99".to_owned(),
        ];
        for row in &self.rows {
            lines.push(format!(
                "{:>10}{:>13}{:>10.0}{:>12.1}{:>9.1}{:>16.1}{:>9.1}",
                row.round_trip_ms,
                row.offered_per_second,
                row.blocks_per_second,
                ms(row.member.p50),
                ms(row.member.p99),
                ms(row.non_voting.p50),
                ms(row.non_voting.p99),
            ));
        }
        lines.push(self.disk.to_string());
        lines.join("\n")
    }
}
