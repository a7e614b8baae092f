//! Measures the CPU time of the nodes' threads, from two readings of Linux's `/proc`.
//!
//! Threads are grouped by name, without a trailing number. A thread that exits disappears from `/proc`, but its
//! time remains in its process's total. The time that no remaining thread explains is reported as [`EXITED`].
//! The row for exited threads also absorbs the rounding of each thread's time to 10 ms.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use serde::Serialize;
use synod_testnet::process::{self, ThreadTime};

use super::network::Network;

/// The name under which the time of exited threads is reported.
const EXITED: &str = "(exited)";

/// The CPU time that one node and its threads have used so far.
pub(super) struct Reading {
    total: Duration,
    threads: BTreeMap<i32, ThreadTime>,
}

/// The members' CPU use during a measurement period.
#[derive(Debug, Serialize)]
pub(crate) struct Busy {
    /// The CPU use of a member's whole process.
    total: Usage,
    /// The CPU use of each group of threads, highest first. Idle groups are omitted.
    threads: Vec<ThreadGroup>,
}

#[derive(Debug, Serialize)]
struct ThreadGroup {
    name: String,
    #[serde(flatten)]
    usage: Usage,
}

/// CPU use as the mean over all members, and at the member where it is highest.
#[derive(Debug, Serialize)]
struct Usage {
    mean_us_per_transfer: f64,
    mean_cores: f64,
    busiest_us_per_transfer: f64,
    busiest_cores: f64,
}

/// Takes a reading of each node. The list is empty if the benchmark did not start the network, or if any
/// node's times are unavailable, as on a system without `/proc`.
pub(super) fn read_cpu_times(network: &Network) -> Vec<Reading> {
    let Some((_, nodes)) = network.started_testnet() else { return Vec::new() };
    let readings = nodes.iter().map(|node| {
        let pid = process::running_pid(node)?;
        Some(Reading { threads: process::thread_times(pid)?, total: process::cpu_time(pid)? })
    });
    readings.collect::<Option<Vec<_>>>().unwrap_or_default()
}

impl Busy {
    /// Compares the readings from both ends of a `period` in which `transfers` became final. Returns `None` if
    /// readings are missing, or if no transfer became final.
    pub(super) fn between(
        before: &[Reading],
        after: &[Reading],
        period: Duration,
        transfers: u32,
    ) -> Option<Self> {
        if before.is_empty() || after.is_empty() || transfers == 0 {
            return None;
        }
        let members: Vec<BTreeMap<&str, Duration>> =
            before.iter().zip(after).map(|(before, after)| after.cpu_time_by_group_since(before)).collect();
        let names: BTreeSet<&str> = members.iter().flat_map(|groups| groups.keys().copied()).collect();
        let mut threads = Vec::new();
        for name in names {
            let times: Vec<Duration> =
                members.iter().map(|groups| groups.get(name).copied().unwrap_or_default()).collect();
            threads.push(ThreadGroup { name: name.to_owned(), usage: Usage::of(&times, period, transfers) });
        }
        threads.sort_by(|left, right| right.usage.mean_cores.total_cmp(&left.usage.mean_cores));
        let totals: Vec<Duration> = before
            .iter()
            .zip(after)
            .map(|(before, after)| after.total.saturating_sub(before.total))
            .collect();
        Some(Self { total: Usage::of(&totals, period, transfers), threads })
    }
}

impl Reading {
    /// Returns the CPU time that each group of threads has used since the reading `before`.
    fn cpu_time_by_group_since(&self, before: &Self) -> BTreeMap<&str, Duration> {
        let mut groups: BTreeMap<&str, Duration> = BTreeMap::new();
        let mut unexplained = self.total.saturating_sub(before.total);
        for (id, thread) in &self.threads {
            let earlier = before.threads.get(id).map_or(Duration::ZERO, |thread| thread.time);
            let used = thread.time.saturating_sub(earlier);
            let name = thread.name.trim_end_matches(|last: char| last.is_ascii_digit() || last == '-');
            *groups.entry(name).or_default() += used;
            unexplained = unexplained.saturating_sub(used);
        }
        groups.insert(EXITED, unexplained);
        groups.retain(|_, time| !time.is_zero());
        groups
    }
}

impl Usage {
    /// Summarises `times`, which has one entry for each member.
    fn of(times: &[Duration], period: Duration, transfers: u32) -> Self {
        let mean = times.iter().sum::<Duration>().as_secs_f64() / times.len() as f64;
        let busiest = times.iter().max().map_or(0.0, Duration::as_secs_f64);
        Self {
            mean_us_per_transfer: mean * 1e6 / f64::from(transfers),
            mean_cores: mean / period.as_secs_f64(),
            busiest_us_per_transfer: busiest * 1e6 / f64::from(transfers),
            busiest_cores: busiest / period.as_secs_f64(),
        }
    }
}

impl fmt::Display for Busy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            formatter,
            "{:.1} µs of processor time per transfer and member",
            self.total.mean_us_per_transfer
        )?;
        writeln!(formatter, "{:16}{:>25}{:>25}", "", "mean of the members", "busiest member")?;
        writeln!(formatter, "{0:16}{1:>14}{2:>11}{1:>14}{2:>11}", "threads", "µs/transfer", "of a core")?;
        for group in &self.threads {
            writeln!(formatter, "{:16}{}", group.name, group.usage)?;
        }
        write!(formatter, "{:16}{}", "all", self.total)
    }
}

impl fmt::Display for Usage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:>14.2}{:>9.1} %", self.mean_us_per_transfer, 100.0 * self.mean_cores)?;
        write!(formatter, "{:>14.2}{:>9.1} %", self.busiest_us_per_transfer, 100.0 * self.busiest_cores)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PERIOD: Duration = Duration::from_secs(16);

    fn reading(total_seconds: u64, threads: &[(i32, &str, u64)]) -> Reading {
        let threads = threads.iter().map(|&(id, name, seconds)| {
            (id, ThreadTime { name: name.to_owned(), time: Duration::from_secs(seconds) })
        });
        Reading { total: Duration::from_secs(total_seconds), threads: threads.collect() }
    }

    #[test]
    fn cpu_time_of_pools_new_threads_and_exited_threads_adds_up_to_the_process_total() {
        let before = [reading(9, &[(1, "verify-0", 1), (2, "start", 5), (3, "log", 3)]), reading(0, &[])];
        let after = [
            reading(19, &[(1, "verify-0", 6), (3, "log", 3), (4, "verify-11", 3)]),
            reading(4, &[(7, "verify-0", 4)]),
        ];
        let busy = Busy::between(&before, &after, PERIOD, 1_000_000).expect("both readings exist");
        let rows: Vec<_> = busy
            .threads
            .iter()
            .map(|group| (group.name.as_str(), group.usage.mean_us_per_transfer, group.usage.busiest_cores))
            .collect();
        assert_eq!(rows, [("verify", 6.0, 0.5), (EXITED, 1.0, 0.125)]);
        assert!(busy.to_string().starts_with("7.0 µs"), "{busy}");
    }

    #[test]
    fn nothing_is_reported_without_readings_or_transfers() {
        let readings = [reading(1, &[])];
        assert!(Busy::between(&[], &readings, PERIOD, 1).is_none());
        assert!(Busy::between(&readings, &[], PERIOD, 1).is_none());
        assert!(Busy::between(&readings, &readings, PERIOD, 0).is_none());
    }
}
