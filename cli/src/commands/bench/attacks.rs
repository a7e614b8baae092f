//! `synod bench attacks`: measures payments under load while the initial leader is Byzantine.
//!
//! A baseline run with honest members comes first. Each kind of attack then runs on a new network of four
//! members. The load is sent to the honest members.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use serde_json::json;
use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::failure::{Failure, Outcome};
use synod_log::bench::Percentiles;
use synod_node::test_network::attack::Attack;
use synod_testnet::process;
use synod_testnet::soak::leads;
use synod_types::genesis::Ordering;

use super::load::closed_loop::{self, TimedTransfer};
use super::load::connection::Connection;
use super::load::network::Network;
use super::load::payers::{Payers, Terms};
use super::load::step::{check_nodes_agree, fetch_tip_height, sleep_until};
use super::{Figures, Micros, Scratch};
use crate::choice::attack_parser as kinds;
use crate::choice::one_of;
use crate::progress::Progress;
use crate::testnet_errors::to_failure;

/// The time allowed for the honest members to replace a Byzantine leader. Latency percentiles exclude this
/// initial period.
const FIRST_CHANGE: Duration = Duration::from_secs(3);

/// Measure payments under load with a Byzantine leader, for each kind of attack
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod bench attacks\n  synod bench attacks --ordering bpcon --only censor,slow --for 60"
)]
pub(crate) struct Attacks {
    /// Ordering (consensus protocol) to measure
    #[arg(long, default_value = "pbft", value_parser = one_of([Ordering::Pbft, Ordering::Bpcon], Ordering::name))]
    protocol: Ordering,
    /// Run only these kinds of attack, separated by commas
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = kinds())]
    only: Vec<Attack>,
    /// Number of transfers in flight
    #[arg(long, default_value_t = 1_024, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    in_flight: u32,
    /// Duration of each attack
    #[arg(long = "for", default_value = "10", value_name = "TIME", value_parser = crate::duration::parse_bench_length)]
    length: Duration,
    /// Directory for the network's files [default: a temporary directory]
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
}

#[derive(Serialize)]
struct AttacksResult<'a> {
    ordering: &'a str,
    in_flight: u32,
    #[serde(serialize_with = "crate::duration::serialize_as_seconds")]
    seconds: Duration,
    runs: Vec<Run>,
}

/// The measurements for one kind of attack.
#[derive(Serialize)]
struct Run {
    kind: &'static str,
    /// The number of transfers finalised per second, averaged over the whole run.
    per_second: f64,
    /// The transfers' time to finality in microseconds, excluding the first 3 s (or the first half of a short
    /// run).
    final_after: Micros,
    /// The longest time to finality of any transfer.
    longest_ms: u128,
    lost: usize,
    leader_changes: u64,
    /// The highest memory use of an honest member. Without `/proc`, only the use at the end counts.
    memory_bytes: u64,
}

impl Attacks {
    /// Runs the baseline and each selected attack.
    ///
    /// # Errors
    /// Fails if a network does not start, or if the honest members disagree.
    pub(super) fn measure(self, progress: &Progress) -> Outcome<Figures> {
        let scratch = Scratch::new(self.folder.clone())?;
        let kinds = if self.only.is_empty() { &Attack::ALL[..] } else { &self.only };
        let mut runs = Vec::new();
        for attack in std::iter::once(None).chain(kinds.iter().copied().map(Some)) {
            progress.set_message(attack.map_or("no attack", Attack::name));
            runs.push(self.run(attack, &scratch.path)?);
        }
        let lines: Vec<String> = runs.iter().map(|run| run.report_line(&runs[0])).collect();
        let text = format!(
            "attack        final/s  share  p50 ms  p99 ms  longest ms  lost  new leaders  memory MB\n{}\n\
             4 members under {}, {} transfers in flight, {} s each; p50 and p99 leave out the first change of leader",
            lines.join("\n"),
            self.protocol,
            self.in_flight,
            self.length.as_secs_f64()
        );
        let result = AttacksResult {
            ordering: self.protocol.name(),
            in_flight: self.in_flight,
            seconds: self.length,
            runs,
        };
        Ok(Figures::new(&result, text))
    }

    fn run(&self, attack: Option<Attack>, folder: &Path) -> Outcome<Run> {
        let network = Network::start(folder, self.protocol, None, true)?;
        let (testnet, nodes) = network.started_testnet().expect("it was started here");
        let mut connection = Connection::open(&network.nodes[0])?;
        let terms = Terms::of(&connection.call("synod_status", json!([]))?, &mut connection)?;
        let payers = Payers::funded(self.in_flight, &terms, &network)?;
        let (first_term, leader) = current_view_and_leader(&mut connection)?;
        let mut nodes = nodes.to_vec();
        let mut urls = network.nodes.clone();
        let liar = nodes.remove(leader);
        urls.remove(leader);
        if let Some(attack) = attack {
            testnet.attack(&liar.name, attack).map_err(to_failure)?;
        }
        // False sync responses only matter to a member that lags, so one honest member is stopped for a
        // while.
        let absent = if attack == Some(Attack::LyingSync) { nodes.last() } else { None };
        let loaded = &urls[..urls.len() - usize::from(absent.is_some())];
        let begun = Instant::now();
        let length = self.length;
        let timed: Vec<TimedTransfer> = std::thread::scope(|scope| {
            let terms = &terms;
            let shares = payers.keys.chunks(payers.keys.len().div_ceil(loaded.len()));
            let keep = |(url, share)| {
                scope.spawn(move || closed_loop::run_closed_loop(url, share, terms, begun + length))
            };
            let windows: Vec<_> = loaded.iter().zip(shares).map(keep).collect();
            if let Some(absent) = absent {
                testnet.stop(&absent.name, false).map_err(to_failure)?;
                sleep_until(begun + length / 4)?;
                testnet.start(&absent.name).map_err(to_failure)?;
            }
            let all = windows.into_iter().map(|window| window.join().expect("a load does not panic"));
            all.collect::<Outcome<Vec<_>>>().map(|all| all.into_iter().flatten().collect())
        })?;
        let mut connection = Connection::open(&urls[0])?;
        check_nodes_agree(&Network::already_running(urls), fetch_tip_height(&mut connection)?)?;
        let wait =
            |transfer: &TimedTransfer| Some(transfer.settled?.saturating_duration_since(transfer.submitted));
        let later =
            timed.iter().filter(|transfer| transfer.submitted >= begun + FIRST_CHANGE.min(length / 2));
        let in_time = timed.iter().filter(|transfer| transfer.settled.is_some_and(|at| at <= begun + length));
        let memory = nodes
            .iter()
            .filter_map(process::running_pid)
            .filter_map(|pid| process::peak_memory(pid).or_else(|| process::resident_memory(pid)));
        Ok(Run {
            kind: attack.map_or("none", Attack::name),
            per_second: in_time.count() as f64 / length.as_secs_f64(),
            final_after: Percentiles::of(later.filter_map(wait).collect()).into(),
            longest_ms: timed.iter().filter_map(wait).max().unwrap_or_default().as_millis(),
            lost: timed.iter().filter(|transfer| transfer.settled.is_none()).count(),
            leader_changes: current_view_and_leader(&mut connection)?.0.saturating_sub(first_term),
            memory_bytes: memory.max().unwrap_or(0),
        })
    }
}

/// Returns the node's current view or ballot number, and the index of its leader.
fn current_view_and_leader(connection: &mut Connection) -> Outcome<(u64, usize)> {
    let status: StatusView = connection.call("synod_status", json!([]))?;
    let (term, leader) =
        leads(&status.facts).ok_or_else(|| Failure::failed(codes::BENCH, "the committee has no leader"))?;
    Ok((term, leader as usize))
}

impl Run {
    fn report_line(&self, honest: &Self) -> String {
        let Self { kind, per_second, final_after, longest_ms, lost, leader_changes, memory_bytes } = self;
        let share = 100.0 * per_second / honest.per_second.max(1.0);
        let p50 = final_after.p50 / 1_000;
        let p99 = final_after.p99 / 1_000;
        let memory = memory_bytes / 1_000_000;
        format!(
            "{kind:<13}{per_second:>8.0}{share:>5.0} %{p50:>8}{p99:>8}{longest_ms:>12}{lost:>6}{leader_changes:>13}{memory:>11}"
        )
    }
}
