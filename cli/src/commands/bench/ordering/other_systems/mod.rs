//! Measures etcd and ZooKeeper for comparison, in the same run and with the same number of payloads in
//! flight. Payloads of the same length are written to the first server listed, and each is acknowledged when
//! a majority has it on disk.
//!
//! The comparison has two remaining differences. First, etcd and ZooKeeper receive one request per payload,
//! many at a time on each connection, as their own clients send them. Synod receives the payloads of one
//! connection in a single call. Second, etcd and ZooKeeper also apply the payloads to an in-memory map, while
//! Synod's benchmark members only append to a log.

mod etcd;
mod zookeeper;

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_log::bench::Percentiles;

use super::{LANES, OrderingResult, PAYLOAD, Window};
use crate::chart;
use crate::commands::bench::Micros;
use crate::progress::Progress;

/// The timeout for a response from etcd or ZooKeeper.
const TIMEOUT: Duration = Duration::from_mins(1);

/// The etcd and ZooKeeper clusters to measure for comparison.
#[derive(Debug, Args)]
pub(super) struct OtherSystems {
    /// Also measure the etcd cluster with these client addresses, leader first
    #[arg(long, value_name = "IP:PORT", value_delimiter = ',', requires = "all")]
    etcd: Vec<SocketAddr>,
    /// Also measure the ZooKeeper ensemble with these client addresses, leader first
    #[arg(long, value_name = "IP:PORT", value_delimiter = ',', requires = "all")]
    zookeeper: Vec<SocketAddr>,
}

/// The measurements of one comparison system, either etcd or ZooKeeper.
#[derive(Serialize)]
pub(super) struct OtherSystemResult {
    name: &'static str,
    members: usize,
    steps: Vec<OtherSystemStep>,
}

#[derive(Serialize)]
struct OtherSystemStep {
    in_flight: u32,
    committed_per_second: f64,
    /// The time from sending a write until its acknowledgement, in microseconds.
    final_after: Micros,
}

/// The latencies and the number of acknowledged writes of one task that writes to etcd or ZooKeeper.
#[derive(Default)]
struct WriteStats {
    times: Vec<Duration>,
    /// The number of payloads acknowledged during the measurement period.
    steady: u64,
}

impl WriteStats {
    fn record_response(&mut self, sent: Instant, window: Window) {
        let now = Instant::now();
        self.steady += u64::from((window.from..window.to).contains(&now));
        if sent >= window.from {
            self.times.push(now - sent);
        }
    }
}

/// A function that puts write load on one system until the measurement period ends. The slice has one entry
/// per connection: the number of payloads to keep in flight on it.
type Drive = fn(SocketAddr, &[u32], Window) -> Outcome<Vec<WriteStats>>;

impl OtherSystems {
    /// Measures each comparison system whose addresses the user specified.
    pub(super) fn measure(
        &self,
        in_flight: &[u32],
        steady: Duration,
        progress: &Progress,
    ) -> Outcome<Vec<OtherSystemResult>> {
        let all: [(_, &[SocketAddr], Drive); 2] = [
            ("etcd", &self.etcd, etcd::run_write_load as Drive),
            ("zookeeper", &self.zookeeper, zookeeper::run_write_load as Drive),
        ];
        let mut results = Vec::new();
        for (name, addresses, drive) in all {
            let Some(first) = addresses.first() else { continue };
            let mut steps = Vec::new();
            for number in in_flight {
                progress.set_message(format!("{name}: {number} payloads in flight"));
                steps.push(run_step(*first, *number, steady, drive)?);
            }
            results.push(OtherSystemResult { name, members: addresses.len(), steps });
        }
        Ok(results)
    }
}

fn run_step(address: SocketAddr, in_flight: u32, steady: Duration, drive: Drive) -> Outcome<OtherSystemStep> {
    let begun = Instant::now() + Duration::from_millis(100);
    let from = begun + (steady / 4).min(Duration::from_secs(2));
    let window = Window { begun, from, to: from + steady };
    let lanes = in_flight.min(LANES);
    let shares: Vec<u32> =
        (0..lanes).map(|lane| in_flight / lanes + u32::from(lane < in_flight % lanes)).collect();
    let written = drive(address, &shares, window)?;
    let acknowledged: u64 = written.iter().map(|writes| writes.steady).sum();
    Ok(OtherSystemStep {
        in_flight,
        committed_per_second: acknowledged as f64 / steady.as_secs_f64(),
        final_after: Percentiles::of(written.into_iter().flat_map(|writes| writes.times).collect()).into(),
    })
}

fn system_failure(name: &str, address: SocketAddr, problem: impl std::fmt::Display) -> Failure {
    Failure::failed(codes::BENCH, format!("{name} at {address}: {problem}"))
}

impl OtherSystemResult {
    /// Formats this system's rows of the results table.
    pub(super) fn rows(&self) -> String {
        let mut text = String::new();
        let ms = |micros: u128| micros as f64 / 1e3;
        for OtherSystemStep { in_flight, committed_per_second, final_after } in &self.steps {
            // Writing to a String cannot fail.
            let _ = writeln!(
                text,
                "{:<10} {:>7} {in_flight:>9} {committed_per_second:>10.0} {:>8.2} {:>8.2} {:>8.2}",
                self.name,
                self.members,
                ms(final_after.p50),
                ms(final_after.p95),
                ms(final_after.p99)
            );
        }
        text
    }

    /// Returns this system's series for the chart.
    pub(super) fn series(&self) -> chart::Series {
        let ms = |micros: u128| micros as f64 / 1e3;
        let point = |step: &OtherSystemStep| chart::Point {
            step: step.in_flight,
            per_second: step.committed_per_second,
            p50_ms: ms(step.final_after.p50),
            p99_ms: ms(step.final_after.p99),
        };
        let name = format!("{}, {} members", self.name, self.members);
        chart::Series { name, points: self.steps.iter().map(point).collect() }
    }
}

/// Compares each protocol with the better of etcd and ZooKeeper: throughput at the highest load, and latency
/// at the lowest load.
pub(super) fn format_comparison(orderings: &[OrderingResult], beside: &[OtherSystemResult]) -> String {
    let mut text = String::new();
    let steps = || beside.iter().flat_map(|system| system.steps.iter().map(move |step| (system.name, step)));
    let by_rate = |at: u32| {
        let there = steps().filter(|(_, step)| step.in_flight == at);
        there.max_by(|left, right| left.1.committed_per_second.total_cmp(&right.1.committed_per_second))
    };
    let by_time = |at: u32| {
        steps().filter(|(_, step)| step.in_flight == at).min_by_key(|(_, step)| step.final_after.p50)
    };
    let numbers: Vec<u32> = steps().map(|(_, step)| step.in_flight).collect();
    if let Some((name, best)) = numbers.iter().max().and_then(|most| by_rate(*most)) {
        let _ = write!(
            text,
            "at {} in flight, relative to the {:.0}/s of {name}:",
            best.in_flight, best.committed_per_second
        );
        for ordering in orderings {
            if let Some(step) = ordering.step_with_in_flight(best.in_flight) {
                let ratio = step.committed_per_second / best.committed_per_second.max(f64::MIN_POSITIVE);
                let _ = write!(text, " {} {ratio:.2}", ordering.protocol);
            }
        }
        text.push('\n');
    }
    if let Some((name, best)) = numbers.iter().min().and_then(|least| by_time(*least)) {
        let p50 = best.final_after.p50.max(1) as f64;
        let _ = write!(
            text,
            "at {} in flight, relative to the p50 of {name} ({:.2} ms):",
            best.in_flight,
            p50 / 1e3
        );
        for ordering in orderings {
            if let Some(step) = ordering.step_with_in_flight(best.in_flight) {
                let _ = write!(text, " {} {:.2}", ordering.protocol, step.final_after.p50 as f64 / p50);
            }
        }
        text.push('\n');
    }
    text
}

/// Returns the constant value that the benchmark stores with every write to etcd or ZooKeeper.
fn written_value() -> [u8; PAYLOAD] {
    [b'0'; PAYLOAD]
}
