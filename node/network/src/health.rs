//! Recent statistics of the link to each peer, from which the diagnosis identifies bad links.
//!
//! Nodes exchange small requests about once per second anyway, so their round-trip times are measured
//! passively. Only the bandwidth measurement needs requests of its own (`probe`).

use super::config::KIB;
use libp2p::swarm::ConnectionError;
use std::collections::VecDeque;
use std::error::Error;
use std::io::{self, ErrorKind};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The number of round-trip samples kept per peer.
const ANSWERS: usize = 32;
/// The number of latest samples from which the typical round-trip time is computed. It is small, so that the
/// value adapts quickly.
const LATEST: usize = 16;
/// The number of latest round-trip samples whose median is used to calculate timeouts.
const RECENT: usize = 3;
/// Late responses from a peer count as packet loss only if they occur in at least this many separate bursts.
/// Fewer bursts suggest that the link's latency has changed instead.
const RUNS: usize = 3;
/// The maximum number of events of each kind that are remembered per peer. The kinds are connections broken
/// by corrupt data, and connections displaced by a new one from the same peer.
const EVENTS: usize = 64;
/// How long round-trip samples and connection failures count towards a link's statistics.
const MEMORY: Duration = Duration::from_secs(30);
/// The maximum combined size of a request and its response for a round-trip sample. Larger transfers would
/// distort the measurement.
pub(super) const SHORT: usize = 4 * KIB;
/// The delay beyond the median round-trip time at which a response counts as late. TCP retransmits lost data
/// after 200 ms.
const LATE: Duration = Duration::from_millis(180);

/// The statistics of the link to a peer over the last 30 seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkHealth {
    /// The number of measured round trips, at most 32.
    pub answers: u32,
    /// The median of the latest 16 round-trip times, in milliseconds.
    pub answer_ms: u32,
    /// The median of the latest 3 round-trip times, in milliseconds.
    pub recent_ms: u32,
    /// The number of sporadic responses that took at least 180 ms longer than the median, which suggests
    /// packet loss.
    pub late: u32,
    /// The number of connections that ended because corrupt data arrived.
    pub damaged: u32,
    /// The throughput to the peer, if the last probe found the bandwidth to be low.
    pub bytes_per_second: Option<u64>,
    /// True if the last connection ended because the peer stopped sending data.
    pub fell_silent: bool,
    /// The number of times that the peer reconnected while still connected, which happens when two machines
    /// share a node key.
    pub replaced: u32,
    /// Whether the peer has another genesis.
    pub is_foreign: bool,
    /// True if the peer rejected this node because this node is not on its allowlist.
    pub has_refused: bool,
}

/// The recorded measurements of one link, from which `LinkHealth` is computed.
#[derive(Default)]
pub(super) struct Health(Mutex<Record>);

#[derive(Default)]
struct Record {
    answers: VecDeque<(Instant, Duration)>,
    damaged: VecDeque<Instant>,
    replaced: VecDeque<Instant>,
    is_foreign: bool,
    has_refused: bool,
    bytes_per_second: Option<u64>,
    fell_silent: bool,
}

/// Returns true if a connection ended because data failed its integrity check, which means that it was
/// altered in transit.
pub(super) fn is_data_corruption(cause: &ConnectionError) -> bool {
    has_kind(cause, ErrorKind::InvalidData)
}

/// Returns true if a connection ended because nothing arrived on its socket.
pub(super) fn is_idle_timeout(cause: &ConnectionError) -> bool {
    has_kind(cause, ErrorKind::TimedOut)
}

fn has_kind(cause: &ConnectionError, kind: ErrorKind) -> bool {
    // A low layer reports the failure, and each layer above wraps that error in its own.
    let causes = std::iter::successors(cause.source(), |&error| error.source());
    causes.filter_map(|error| error.downcast_ref::<io::Error>()).any(|error| error.kind() == kind)
}

impl Health {
    fn lock_record(&self) -> MutexGuard<'_, Record> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the round-trip time of a small request.
    pub(super) fn record_round_trip(&self, after: Duration, now: Instant) {
        push_bounded(&mut self.lock_record().answers, (now, after), ANSWERS);
    }

    /// Records that a connection ended because of corrupt data.
    pub(super) fn record_corruption(&self, now: Instant) {
        push_bounded(&mut self.lock_record().damaged, now, EVENTS);
    }

    /// Records that the peer reconnected while it was still connected.
    pub(super) fn record_connection_replaced(&self, now: Instant) {
        push_bounded(&mut self.lock_record().replaced, now, EVENTS);
    }

    /// Records that the peer has a different genesis.
    pub(super) fn record_other_genesis(&self) {
        self.lock_record().is_foreign = true;
    }

    /// Records that the peer did not admit this node. Returns true if that was not already recorded.
    pub(super) fn record_refusal(&self) -> bool {
        !std::mem::replace(&mut self.lock_record().has_refused, true)
    }

    /// Records the result of a bandwidth probe: the measured speed if it is low, and otherwise `None`.
    pub(super) fn record_probe(&self, bytes_per_second: Option<u64>) {
        self.lock_record().bytes_per_second = bytes_per_second;
    }

    /// Records that a connection ended because the peer stopped sending data.
    pub(super) fn record_silence(&self) {
        self.lock_record().fell_silent = true;
    }

    /// Clears the reasons for the last disconnection, after the peer has reconnected.
    pub(super) fn record_reconnection(&self) {
        let mut record = self.lock_record();
        record.fell_silent = false;
        record.is_foreign = false;
        record.has_refused = false;
    }

    /// Returns the link's statistics as of `now`.
    pub(super) fn summary(&self, now: Instant) -> LinkHealth {
        let record = self.lock_record();
        let is_recent = |at: &Instant| now.saturating_duration_since(*at) < MEMORY;
        let answers: Vec<Duration> =
            record.answers.iter().filter(|(at, _)| is_recent(at)).map(|(_, after)| *after).collect();
        let median_of = |latest| {
            synod_types::median(&answers[answers.len().saturating_sub(latest)..]).unwrap_or_default()
        };
        let median = median_of(LATEST);
        LinkHealth {
            answers: saturating_u32(answers.len()),
            answer_ms: u32::try_from(median.as_millis()).unwrap_or(u32::MAX),
            recent_ms: u32::try_from(median_of(RECENT).as_millis()).unwrap_or(u32::MAX),
            late: saturating_u32(count_late_responses(&answers, median + LATE)),
            damaged: saturating_u32(record.damaged.iter().filter(|at| is_recent(at)).count()),
            bytes_per_second: record.bytes_per_second,
            fell_silent: record.fell_silent,
            replaced: saturating_u32(record.replaced.iter().filter(|at| is_recent(at)).count()),
            is_foreign: record.is_foreign,
            has_refused: record.has_refused,
        }
    }
}

/// Returns the number of round trips that took at least `limit`, or 0 if they occurred in fewer than `RUNS`
/// separate bursts.
fn count_late_responses(answers: &[Duration], limit: Duration) -> usize {
    let runs = answers.chunk_by(|previous, next| (*previous >= limit) == (*next >= limit));
    let late: Vec<usize> = runs.filter(|run| run[0] >= limit).map(<[Duration]>::len).collect();
    if late.len() >= RUNS { late.iter().sum() } else { 0 }
}

fn push_bounded<T>(memory: &mut VecDeque<T>, event: T, limit: usize) {
    if memory.len() == limit {
        memory.pop_front();
    }
    memory.push_back(event);
}

fn saturating_u32(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_covers_the_last_half_minute() {
        let health = Health::default();
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for answer in 0..100 {
            let late = if answer % 10 == 0 { 220 } else { 0 };
            health.record_round_trip(Duration::from_millis(20 + late), start);
        }
        for _ in 0..100 {
            health.record_corruption(start);
        }
        health.record_connection_replaced(start);
        health.record_other_genesis();
        health.record_silence();
        let expected = LinkHealth {
            answers: 32,
            answer_ms: 20,
            late: 3,
            damaged: 64,
            bytes_per_second: None,
            fell_silent: true,
            recent_ms: 20,
            replaced: 1,
            is_foreign: true,
            has_refused: false,
        };
        assert_eq!(health.summary(at(29)), expected);
        health.record_reconnection();
        assert_eq!(health.summary(at(31)), LinkHealth::default());
    }

    #[test]
    fn a_lasting_change_of_latency_is_not_counted_as_packet_loss() {
        let health = Health::default();
        let now = Instant::now();
        let times = [[20; 32], [420; 32], [20; 32]].concat().into_iter();
        let usual: Vec<u32> = times
            .map(|ms| {
                health.record_round_trip(Duration::from_millis(ms), now);
                let summary = health.summary(now);
                assert_eq!(summary.late, 0);
                summary.answer_ms
            })
            .collect();
        assert_eq!([usual[31], usual[41], usual[63], usual[73]], [20, 420, 420, 20], "it follows soon");
    }

    #[test]
    fn only_corrupt_data_errors_count_as_link_damage() {
        let of = |kind: ErrorKind| {
            let inner = yamux::ConnectionError::Decode(yamux::FrameDecodeError::Io(kind.into()));
            is_data_corruption(&ConnectionError::IO(io::Error::other(inner)))
        };
        assert!(of(ErrorKind::InvalidData));
        assert!(!of(ErrorKind::ConnectionReset) && !of(ErrorKind::UnexpectedEof));
        assert!(!is_data_corruption(&ConnectionError::KeepAliveTimeout));
    }
}
