//! `synod bench ordering`: measures how fast a committee orders opaque payloads, without executing anything.
//!
//! The benchmark runs the production consensus code: the state machine, its thread, the vote journal, the
//! direct streams, message checks and attestations. This process sends payloads to the leader over RPC, and
//! each call returns when its payloads are final. Under a Byzantine-tolerant protocol, final means certified.
//! Under a crash-tolerant protocol, it means decided and durable at the leader. Afterwards, the benchmark
//! stops the members and reads all their logs to find lost and duplicate payloads.
//!
//! - [`gap`] measures how long finality stalls after the leader is killed.
//! - [`all`] compares all protocols under the same load, in a table and a chart.

mod all;
mod gap;
mod other_systems;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use alloy_primitives::B256;
use clap::Args;
use serde::Serialize;
use serde_json::{Value, json};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_log::bench::Percentiles;
use synod_node::config::Config;
use synod_node::rpc::ordered::OrderedView;
use synod_types::committee::{FaultModel, Quorums, fault_model, usual_members};
use synod_types::genesis::Ordering;

use super::load::connection::Connection;
use super::load::members::Members;
use super::load::network::check_not_interrupted;
use super::load::step::{Cpu, own_cpu_time, sleep_until};
use super::{DiskSync, Figures, Micros, Scratch};
use crate::choice::committee_ordering_parser;
use crate::progress::Progress;
use synod_api::client::Url;

/// The size in bytes of each payload, the dummy request that this benchmark submits to the consensus
/// protocol.
const PAYLOAD: usize = 512;
/// The maximum number of RPC connections over which the benchmark submits its requests.
const LANES: u32 = 32;
// The maximum number of payloads per call. More would exceed the request size limit (RPC-1).
const CALL: usize = 1_000;
/// How long the benchmark waits for unanswered requests after the measurement period ends.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Measure how fast a committee orders opaque payloads of 512 bytes
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod bench ordering --ordering pbft\n  synod bench ordering --ordering zab --nodes 3\n  synod bench ordering --all --svg orderings.svg\n  synod bench ordering --ordering pbft --rate 60000 --in-flight 1,64 --for 60 --no-sync --json"
)]
pub(crate) struct OrderingBench {
    /// Ordering (consensus protocol) to measure
    #[arg(long, default_value = "pbft", value_parser = committee_ordering_parser())]
    protocol: Ordering,
    /// Measure all committee protocols in turn, each with enough members for one fault, and print one table
    #[arg(long, conflicts_with_all = ["protocol", "nodes", "rate", "only_rates"])]
    all: bool,
    /// Also write the results of --all to this file as an SVG chart
    #[arg(long, value_name = "FILE", requires = "all")]
    svg: Option<PathBuf>,
    #[command(flatten)]
    beside: other_systems::OtherSystems,
    /// Afterwards, kill the leader under load and measure how long finality stalls
    #[arg(long)]
    kill_leader: bool,
    /// Number of members [default: enough for one fault: 4 under pbft, bpcon and fast-paxos, 3 under the others]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=16))]
    nodes: Option<u8>,
    /// Payloads to send per second, without waiting for responses; each value is one load step
    #[arg(long, value_delimiter = ',', default_values_t = [20_000, 60_000, 120_000], value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    rate: Vec<u32>,
    /// Payloads to keep in flight; each value is one load step
    #[arg(long, value_delimiter = ',', default_values_t = [1, 64, 256, 1024], value_parser = clap::value_parser!(u32).range(1..=30_000))]
    in_flight: Vec<u32>,
    /// Run only the --rate steps, and skip the --in-flight steps
    #[arg(long, conflicts_with = "in_flight")]
    only_rates: bool,
    /// How long to measure each step, after a short warm-up
    #[arg(long = "for", default_value = "30", value_name = "TIME", value_parser = crate::duration::parse_bench_length)]
    length: Duration,
    /// Never sync to disk
    #[arg(long)]
    no_sync: bool,
    /// Directory for the members' files [default: a temporary directory]
    #[arg(long, value_name = "FOLDER")]
    folder: Option<PathBuf>,
}

/// Run one member process for `synod bench ordering` (internal)
#[derive(Debug, Args)]
pub(crate) struct Member {
    /// Path to the member's node.toml
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
}

#[derive(Serialize)]
struct OrderingResult {
    protocol: Ordering,
    members: usize,
    payload_bytes: usize,
    synced: bool,
    #[serde(serialize_with = "crate::duration::serialize_as_seconds")]
    seconds: Duration,
    #[serde(skip_serializing_if = "Option::is_none")]
    disk: Option<DiskSync>,
    steps: Vec<StepResult>,
    /// The highest throughput at any of the measured load levels, in finalised requests per second.
    best_per_second: f64,
    /// The failover time and the numbers of lost and duplicated requests after the leader was killed. `None`
    /// without `--kill-leader`.
    #[serde(skip_serializing_if = "Option::is_none")]
    leader_killed: Option<gap::Gap>,
}

/// The load that the benchmark applies: a fixed request rate, or a fixed number of outstanding requests.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
enum Load {
    /// Open loop: send this many payloads per second.
    PerSecond(u32),
    /// Closed loop: keep this many payloads in flight.
    InFlight(u32),
}

#[derive(Serialize)]
struct StepResult {
    load: Load,
    /// The number of payloads finalised per second during the measurement period.
    committed_per_second: f64,
    /// The total number of payloads sent, including the warm-up.
    sent: u64,
    /// The number of submitted payloads (benchmark requests) that were found afterwards in the logs of at
    /// least a quorum of validators.
    counted: u64,
    /// The number of duplicate payloads within a member's log, summed over all members.
    twice: u64,
    /// The number of payloads that were sent but not found in the logs of a quorum.
    lost: u64,
    /// The number of payloads in each member's log, by member index.
    held: Vec<u64>,
    /// For each validator, the number of consensus decisions that are missing from its log because it fell
    /// behind and jumped ahead to a later certified decision.
    skipped: Vec<u64>,
    /// The number of consensus decisions (log slots). Each decision orders one batch of requests.
    slots: u64,
    /// The time from a request's scheduled submission until the response confirmed it as final, in
    /// microseconds.
    final_after: Micros,
    /// The median time from the leader's proposal to its decision, in microseconds.
    decided_after_p50: u64,
    decided_after_p99: u64,
    /// The average number of messages, bytes and disk syncs per consensus decision, summed over all
    /// validators. `None` if nothing was decided.
    decision: Option<Decision>,
    cpu: Vec<Cpu>,
    load_cpu: f64,
}

/// The average batch size and cost of one consensus decision during the measurement period. Messages, bytes
/// and disk syncs are summed over all validators.
#[derive(Serialize)]
struct Decision {
    payloads: f64,
    messages: f64,
    bytes: f64,
    syncs: f64,
}

/// The request counts and latencies measured on one of the benchmark's RPC connections.
#[derive(Default)]
struct Lane {
    sent: u64,
    /// The latency of each request that was scheduled to be sent during the measurement period.
    times: Vec<Duration>,
    /// The number of payloads that became final during the measurement period.
    steady: u64,
    /// The arrival time of each successful response.
    answers: Vec<Instant>,
}

/// A connection to the current leader, which can switch to another member.
struct LeaderConnection<'a> {
    urls: &'a [Url],
    at: usize,
    connection: Connection,
    /// True if, after a connection error, the benchmark should try the other validators instead of failing.
    keep_running: bool,
}

impl LeaderConnection<'_> {
    fn switch_to_next_member(&mut self) -> Outcome<()> {
        self.at = (self.at + 1) % self.urls.len();
        self.connection = Connection::open(&self.urls[self.at])?;
        Ok(())
    }
}

/// The schedule of a load step. The warm-up starts at `begun`, and the measurement period is `from..to`.
#[derive(Clone, Copy)]
struct Window {
    begun: Instant,
    from: Instant,
    to: Instant,
}

impl Member {
    /// Runs the member until it is told to shut down.
    ///
    /// # Errors
    /// Fails if the member cannot start, or stops because of an error.
    pub(super) fn run(self) -> Outcome<()> {
        let failed = |error: &dyn std::fmt::Display| Failure::failed(codes::BENCH, error.to_string());
        let config = Config::read(&self.config).map_err(|error| failed(&error))?;
        let log = config.folder.join("logs").join("node.log");
        synod_node::run::run_opaque(config, &log).map_err(|error| failed(&error))
    }
}

impl OrderingBench {
    /// Runs the benchmark.
    ///
    /// # Errors
    /// Fails if the members do not start, or send an invalid response.
    pub(super) fn measure(self, progress: &Progress) -> Outcome<Figures> {
        if let Some(path) = &self.svg {
            crate::chart::FILE.require_replaceable(path)?;
        }
        let scratch = Scratch::new(self.folder.clone())?;
        let disk = DiskSync::measure(&scratch)?;
        if self.all {
            return self.measure_all(&scratch, disk, progress);
        }
        let in_flight = if self.only_rates { &[][..] } else { &self.in_flight };
        let in_flight = in_flight.iter().map(|number| Load::InFlight(*number));
        let loads: Vec<Load> = in_flight.chain(self.rate.iter().map(|rate| Load::PerSecond(*rate))).collect();
        let mut result = self.measure_ordering(&scratch, self.protocol, &loads, progress)?;
        let lines: Vec<String> = result.steps.iter().map(StepResult::report_line).collect();
        let text = format!(
            "at most {:.0} payloads of {PAYLOAD} bytes final per second\n{}\n{} members under {}, {}; {disk}",
            result.best_per_second,
            lines.join("\n"),
            result.members,
            result.protocol,
            if result.synced { "synced" } else { "not synced" },
        ) + &result.leader_killed.as_ref().map_or_default(|gap| format!("\n{}", gap.line()));
        result.disk = Some(disk);
        Ok(Figures::new(&result, text))
    }

    fn measure_ordering(
        &self,
        scratch: &Scratch,
        ordering: Ordering,
        loads: &[Load],
        progress: &Progress,
    ) -> Outcome<OrderingResult> {
        let model = fault_model(ordering).unwrap_or(FaultModel::Byzantine);
        let nodes = self.nodes.map_or_else(|| usual_members(ordering), usize::from);
        let quorums = Quorums::new(nodes, model)
            .map_err(|error| Failure::usage(codes::COMMITTEE, error.to_string()))?;
        let mut steps = Vec::new();
        for load in loads {
            progress.set_message(format!("{ordering}: {}", load.title()));
            // Start a new network for each step, so that one step's files do not slow down the next step.
            let members = Members::start(&scratch.path, ordering, nodes, !self.no_sync)?;
            steps.push(self.run_step(members, *load, quorums.quorum)?);
        }
        let leader_killed = if self.kill_leader {
            progress.set_message(format!("{ordering}: without its leader"));
            let members = Members::start(&scratch.path, ordering, nodes, !self.no_sync)?;
            Some(gap::measure(members, quorums.quorum)?)
        } else {
            None
        };
        Ok(OrderingResult {
            leader_killed,
            protocol: ordering,
            members: nodes,
            payload_bytes: PAYLOAD,
            synced: !self.no_sync,
            seconds: self.length,
            disk: None,
            best_per_second: steps.iter().map(|step| step.committed_per_second).fold(0.0, f64::max),
            steps,
        })
    }

    fn run_step(&self, mut members: Members, load: Load, quorum: usize) -> Outcome<StepResult> {
        let steady = self.length;
        let begun = Instant::now() + Duration::from_millis(100);
        let from = begun + (steady / 4).min(Duration::from_secs(2));
        let window = Window { begun, from, to: from + steady };
        let lanes = match load {
            Load::PerSecond(_) => LANES,
            Load::InFlight(number) => number.min(LANES),
        };
        let (sent, cpu, load_cpu, views) = std::thread::scope(|scope| {
            let sending: Vec<_> = (0..lanes)
                .map(|lane| {
                    let urls = &members.urls;
                    let leader = members.leader;
                    scope.spawn(move || {
                        let connection = Connection::open(&urls[leader])?;
                        let mut line = LeaderConnection { urls, at: leader, connection, keep_running: false };
                        match load {
                            Load::PerSecond(rate) => send_at_fixed_rate(&mut line, lane, lanes, rate, window),
                            Load::InFlight(number) => {
                                send_closed_loop(&mut line, lane, lanes, number, window)
                            }
                        }
                    })
                })
                .collect();
            sleep_until(from)?;
            let before = (members.cpu_times(), own_cpu_time());
            let views_before = members.query_statuses()?;
            sleep_until(window.to)?;
            let after = (members.cpu_times(), own_cpu_time());
            let views = (views_before, members.query_statuses()?);
            let share =
                |before: Duration, after: Duration| (after - before).as_secs_f64() / steady.as_secs_f64();
            let nodes = before.0.into_iter().zip(after.0);
            let cpu = nodes
                .map(|((node, before), (_, after))| Cpu {
                    node,
                    processors: share(before, after.max(before)),
                })
                .collect::<Vec<_>>();
            let sent = sending.into_iter().map(|lane| lane.join().expect("a lane does not panic"));
            Ok::<_, Failure>((sent.collect::<Outcome<Vec<Lane>>>()?, cpu, share(before.1, after.1), views))
        })?;
        let figures: OrderedView =
            Connection::open(&members.urls[members.leader])?.call("synod_ordered", json!([]))?;
        let total: u64 = sent.iter().map(|lane| lane.sent).sum();
        members.wait_for_equal_heights()?;
        let found =
            count_payloads_in_logs(members.stop()?.iter().map(|node| node.folder.clone()), &sent, quorum)?;
        let final_in_time: u64 = sent.iter().map(|lane| lane.steady).sum();
        Ok(StepResult {
            load,
            committed_per_second: final_in_time as f64 / steady.as_secs_f64(),
            sent: total,
            counted: found.counted,
            twice: found.twice,
            lost: total - found.counted,
            held: found.held,
            skipped: found.skipped,
            slots: found.slots,
            final_after: Percentiles::of(sent.into_iter().flat_map(|lane| lane.times).collect()).into(),
            decided_after_p50: figures.decided_after_p50,
            decided_after_p99: figures.decided_after_p99,
            decision: Decision::of(&views.0, &views.1, final_in_time),
            cpu,
            load_cpu,
        })
    }
}

impl Decision {
    fn of(before: &[OrderedView], after: &[OrderedView], payloads: u64) -> Option<Self> {
        let sum = |views: &[OrderedView], of: fn(&OrderedView) -> u64| views.iter().map(of).sum::<u64>();
        let height = |views: &[OrderedView]| views.iter().map(|view| view.height.0).max().unwrap_or_default();
        let slots = height(after).checked_sub(height(before)).filter(|slots| *slots > 0)? as f64;
        let each = |of| sum(after, of).saturating_sub(sum(before, of)) as f64 / slots;
        Some(Self {
            payloads: payloads as f64 / slots,
            messages: each(|view| view.messages),
            bytes: each(|view| view.bytes),
            syncs: each(|view| view.syncs),
        })
    }
}

impl Load {
    fn title(self) -> String {
        match self {
            Self::PerSecond(rate) => format!("{rate} payloads a second"),
            Self::InFlight(number) => format!("{number} payloads in flight"),
        }
    }
}

impl OrderingResult {
    /// Returns the result of the load step that kept `number` payloads in flight.
    fn step_with_in_flight(&self, number: u32) -> Option<&StepResult> {
        self.steps.iter().find(|step| matches!(step.load, Load::InFlight(in_flight) if in_flight == number))
    }
}

impl StepResult {
    fn report_line(&self) -> String {
        let ms = |micros: u128| micros as f64 / 1e3;
        let nodes: f64 = self.cpu.iter().map(|usage| usage.processors).sum();
        let each: Vec<String> = self.cpu.iter().map(|usage| format!("{:.2}", usage.processors)).collect();
        format!(
            "{:>26}: {:>8.0}/s final, p50 {:.1} ms, p99 {:.1} ms; decided {:.1} ms after the proposal (p99 {:.1} ms)\n{:>28}{} of {} counted in {} slots, {} twice, {} lost; processors: members {nodes:.2} ({}), load {:.2}",
            self.load.title(),
            self.committed_per_second,
            ms(self.final_after.p50),
            ms(self.final_after.p99),
            ms(self.decided_after_p50.into()),
            ms(self.decided_after_p99.into()),
            "",
            self.counted,
            self.sent,
            self.slots,
            self.twice,
            self.lost,
            each.join(" "),
            self.load_cpu,
        ) + &self.lagging_members_line()
    }

    /// Returns a line for the report that lists the validators that fell behind and skipped consensus
    /// decisions, or an empty string. The line matters because those validators did not sustain the reported
    /// throughput.
    fn lagging_members_line(&self) -> String {
        let skipped = self.skipped.iter().enumerate().filter(|(_, slots)| **slots > 0);
        let each: Vec<String> = skipped
            .map(|(member, slots)| format!("member {member} fell behind and skipped {slots} slots"))
            .collect();
        if each.is_empty() { String::new() } else { format!("\n{:>28}{}", "", each.join(", ")) }
    }
}

/// Sends this connection's share of `rate` payloads per second. Each call carries all payloads that are due,
/// and waits for the response. If a slow committee delays later payloads, the delay counts towards their
/// latency.
fn send_at_fixed_rate(
    line: &mut LeaderConnection<'_>,
    lane: u32,
    lanes: u32,
    rate: u32,
    window: Window,
) -> Outcome<Lane> {
    let mut done = Lane::default();
    let due = |number: u64| {
        let place = number * u64::from(lanes) + u64::from(lane);
        window.begun + Duration::from_secs_f64(place as f64 / f64::from(rate))
    };
    let mut late = false;
    while due(done.sent) < window.to && !late {
        sleep_until(due(done.sent))?;
        let now = Instant::now();
        let waiting = (0..CALL as u64).map(|more| due(done.sent + more));
        let waiting: Vec<Instant> = waiting.take_while(|due| *due <= now && *due < window.to).collect();
        done.send(line, lane, &waiting, window)?;
        late = Instant::now() > window.to + TIMEOUT;
    }
    Ok(done)
}

/// Keeps this connection's share of `number` payloads in flight, by sending the next batch as soon as the
/// previous batch is final.
fn send_closed_loop(
    line: &mut LeaderConnection<'_>,
    lane: u32,
    lanes: u32,
    number: u32,
    window: Window,
) -> Outcome<Lane> {
    let mut done = Lane::default();
    let own = number / lanes + u32::from(lane < number % lanes);
    sleep_until(window.begun)?;
    while Instant::now() < window.to {
        let waiting = vec![Instant::now(); (own as usize).min(CALL)];
        done.send(line, lane, &waiting, window)?;
    }
    Ok(done)
}

impl Lane {
    /// Sends one payload for each time in `due`, and waits until all are final.
    fn send(
        &mut self,
        line: &mut LeaderConnection<'_>,
        lane: u32,
        due: &[Instant],
        window: Window,
    ) -> Outcome<()> {
        let mut body = Vec::with_capacity(due.len() * PAYLOAD * 2 + 100);
        body.extend_from_slice(br#"{"jsonrpc":"2.0","id":1,"method":"synod_order","params":["0x"#);
        let numbers = (self.sent..).take(due.len());
        numbers.for_each(|number| write_payload(&mut body, lane, number));
        body.extend_from_slice(br#""]}"#);
        self.sent += due.len() as u64;
        loop {
            check_not_interrupted()?;
            let answer = match line.connection.post(&body) {
                Err(_) if line.keep_running && Instant::now() < window.to + TIMEOUT => {
                    line.switch_to_next_member()?;
                    std::thread::sleep(Duration::from_millis(1));
                    continue;
                }
                answer => answer?,
            };
            let answer: Value = serde_json::from_slice(&answer).map_err(|error| {
                Failure::failed(codes::BENCH, format!("cannot parse a response: {error}"))
            })?;
            if answer.get("result").is_some() {
                break;
            }
            let refusal = answer["error"].to_string();
            // After `not_ready`, another member may be the leader. After `busy`, retry with the same member.
            let is_elsewhere = refusal.contains("\"not_ready\"");
            if !(is_elsewhere || refusal.contains("\"busy\"")) || Instant::now() > window.to + TIMEOUT {
                return Err(Failure::failed(codes::BENCH, format!("the node rejected a payload: {refusal}")));
            }
            if is_elsewhere {
                line.switch_to_next_member()?;
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        let now = Instant::now();
        self.answers.push(now);
        if (window.from..window.to).contains(&now) {
            self.steady += due.len() as u64;
        }
        let measured = due.iter().filter(|due| **due >= window.from);
        self.times.extend(measured.map(|due| now - *due));
        Ok(())
    }
}

/// Appends a payload in hex: the connection's index, the payload's sequence number, and zero padding.
fn write_payload(body: &mut Vec<u8>, lane: u32, number: u64) {
    let end = body.len() + 2 * PAYLOAD;
    body.extend_from_slice(format!("{lane:08x}{number:016x}").as_bytes());
    // Pad in a single copy, because the load generator shares the CPU with the members.
    body.extend_from_slice(&[b'0'; 2 * PAYLOAD][..end - body.len()]);
}

/// The result of reading the validators' logs after the benchmark: the numbers of stored and duplicated
/// requests, and of consensus decisions.
struct LogCounts {
    counted: u64,
    twice: u64,
    held: Vec<u64>,
    skipped: Vec<u64>,
    slots: u64,
}

/// The record of one consensus decision, combined from the logs of all validators.
#[derive(Default)]
struct Decided {
    digest: Option<B256>,
    /// The number of validators whose logs lack this decision, because they fell behind and jumped ahead to a
    /// later certified decision.
    skipped: usize,
}

/// Reads all validators' logs, checks that they agree, and counts the submitted requests that a quorum has
/// stored. A lagging validator that skipped a request still counts towards the quorum, because it holds the
/// certificate of a later decision instead.
fn count_payloads_in_logs(
    folders: impl Iterator<Item = PathBuf>,
    sent: &[Lane],
    quorum: usize,
) -> Outcome<LogCounts> {
    // For each payload, how many members hold it, and in which slot.
    let mut holders: Vec<Vec<(usize, usize)>> =
        sent.iter().map(|lane| vec![(0, 0); lane.sent as usize]).collect();
    let mut twice = 0;
    let mut held = Vec::new();
    let mut skipped = Vec::new();
    let mut slots = Vec::<Decided>::new();
    for folder in folders {
        let mut seen: Vec<Vec<bool>> = sent.iter().map(|lane| vec![false; lane.sent as usize]).collect();
        let mut own = 0;
        let mut lacks = 0;
        let mut slot = 0;
        let read = synod_node::bench::ordered_log(&folder, |content| {
            let here = slot;
            slot += 1;
            slots.resize_with(slots.len().max(slot), Decided::default);
            let Some(content) = content else {
                slots[here].skipped += 1;
                lacks += 1;
                return Ok(());
            };
            let digest = synod_types::hash::sha256(&[content]);
            if *slots[here].digest.get_or_insert(digest) != digest {
                return Err(format!("slot {slot} differs"));
            }
            for payload in content.as_chunks::<PAYLOAD>().0 {
                let (lane, number) = lane_and_number_of(payload).ok_or("a payload that was not sent")?;
                let strange = || format!("payload {number} of lane {lane} was not sent");
                let mark = seen.get_mut(lane).and_then(|lane| lane.get_mut(number)).ok_or_else(strange)?;
                if std::mem::replace(mark, true) {
                    twice += 1;
                } else {
                    holders[lane][number] = (holders[lane][number].0 + 1, here);
                    own += 1;
                }
            }
            Ok(())
        });
        read.map_err(|error| Failure::failed(codes::BENCH, format!("{}: {error}", folder.display())))?;
        held.push(own);
        skipped.push(lacks);
    }
    let is_counted =
        |(holders, slot): &&(usize, usize)| *holders > 0 && holders + slots[*slot].skipped >= quorum;
    let counted = holders.iter().flatten().filter(is_counted).count() as u64;
    Ok(LogCounts { counted, twice, held, skipped, slots: slots.len() as u64 })
}

fn lane_and_number_of(payload: &[u8]) -> Option<(usize, usize)> {
    let (lane, rest) = payload.split_first_chunk::<4>()?;
    let number = u64::from_be_bytes(*rest.first_chunk::<8>()?);
    Some((u32::from_be_bytes(*lane) as usize, usize::try_from(number).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_payload_has_the_fixed_length_and_encodes_its_lane_and_number() {
        let mut digits = b"ab".to_vec();
        write_payload(&mut digits, 7, 123_456);
        let bytes = alloy_primitives::hex::decode(&digits[2..]).unwrap();
        assert_eq!((bytes.len(), lane_and_number_of(&bytes)), (PAYLOAD, Some((7, 123_456))));
    }
}
