//! How the connection to a peer behaved lately: the evidence from which the diagnosis names a bad link.
//!
//! Nodes ask each other short questions about once a second anyway, and the time until the answer is measured. Only
//! the bandwidth needs questions of its own (`probe`).

use super::config::KIB;
use libp2p::swarm::ConnectionError;
use std::collections::VecDeque;
use std::error::Error;
use std::io::{self, ErrorKind};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How many answers are remembered.
const ANSWERS: usize = 32;
/// The usual time is that of the latest answers, so that it soon follows a link that has changed.
const LATEST: usize = 16;
/// Timeouts follow the median of still fewer answers.
const RECENT: usize = 3;
/// Lost data delays single answers. If the late ones come in fewer runs than this, the usual time has changed instead.
const RUNS: usize = 3;
/// How many broken connections are remembered.
const EVENTS: usize = 64;
/// How long they are remembered.
const MEMORY: Duration = Duration::from_secs(30);
/// Questions and answers that are longer together are not measured, because their transfer takes time.
pub(super) const SHORT: usize = 4 * KIB;
/// An answer that comes this much after the usual time counts as late. TCP sends lost data again after 200 ms.
const LATE: Duration = Duration::from_millis(180);

/// A summary of the last half minute.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkHealth {
    /// How many answers were measured, at most 32.
    pub answers: u32,
    /// The median time from a question to its answer, in milliseconds, for the latest 16.
    pub answer_ms: u32,
    /// The same for the latest 3.
    pub recent_ms: u32,
    /// How many of the answers came at least 180 ms after the median, here and there, as after a loss.
    pub late: u32,
    /// How many connections ended because data arrived damaged.
    pub damaged: u32,
    /// How fast data reaches the peer, if the last probe found the link narrow.
    pub bytes_per_second: Option<u64>,
    /// Whether the last connection ended because nothing more came from the peer.
    pub fell_silent: bool,
    /// How often the peer connected again while it was still connected, as two machines with one key do.
    pub replaced: u32,
    /// Whether the peer has another genesis.
    pub is_foreign: bool,
    /// Whether the peer refused this node, because its network is closed.
    pub has_refused: bool,
}

/// The memory behind the summary.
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

/// Whether a connection ended because the data did not pass its checks: it was changed on the way.
pub(super) fn is_damage(cause: &ConnectionError) -> bool {
    // The encryption reports it, and each layer above wraps that error in its own.
    let causes = std::iter::successors(cause.source(), |&error| error.source());
    causes
        .filter_map(|error| error.downcast_ref::<io::Error>())
        .any(|error| error.kind() == ErrorKind::InvalidData)
}

impl Health {
    fn record(&self) -> MutexGuard<'_, Record> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A short question was answered.
    pub(super) fn answered(&self, after: Duration, now: Instant) {
        keep(&mut self.record().answers, (now, after), ANSWERS);
    }

    /// A connection ended because of damaged data.
    pub(super) fn damaged(&self, now: Instant) {
        keep(&mut self.record().damaged, now, EVENTS);
    }

    /// The peer connected again while it was still connected.
    pub(super) fn replaced(&self, now: Instant) {
        keep(&mut self.record().replaced, now, EVENTS);
    }

    /// The peer has another genesis.
    pub(super) fn found_foreign(&self) {
        self.record().is_foreign = true;
    }

    /// The peer did not admit this node. Returns whether that is news.
    pub(super) fn refused(&self) -> bool {
        !std::mem::replace(&mut self.record().has_refused, true)
    }

    /// A probe has ended, with the link's speed if it is narrow.
    pub(super) fn probed(&self, bytes_per_second: Option<u64>) {
        self.record().bytes_per_second = bytes_per_second;
    }

    /// A connection ended because nothing more came.
    pub(super) fn fell_silent(&self) {
        self.record().fell_silent = true;
    }

    /// The peer is connected again.
    pub(super) fn is_back(&self) {
        let mut record = self.record();
        record.fell_silent = false;
        record.is_foreign = false;
        record.has_refused = false;
    }

    /// What is known now.
    pub(super) fn summary(&self, now: Instant) -> LinkHealth {
        let record = self.record();
        let is_recent = |at: &Instant| now.saturating_duration_since(*at) < MEMORY;
        let answers: Vec<Duration> =
            record.answers.iter().filter(|(at, _)| is_recent(at)).map(|(_, after)| *after).collect();
        let median_of = |latest| {
            synod_types::median(&answers[answers.len().saturating_sub(latest)..]).unwrap_or_default()
        };
        let median = median_of(LATEST);
        LinkHealth {
            answers: count(answers.len()),
            answer_ms: u32::try_from(median.as_millis()).unwrap_or(u32::MAX),
            recent_ms: u32::try_from(median_of(RECENT).as_millis()).unwrap_or(u32::MAX),
            late: count(late(&answers, median + LATE)),
            damaged: count(record.damaged.iter().filter(|at| is_recent(at)).count()),
            bytes_per_second: record.bytes_per_second,
            fell_silent: record.fell_silent,
            replaced: count(record.replaced.iter().filter(|at| is_recent(at)).count()),
            is_foreign: record.is_foreign,
            has_refused: record.has_refused,
        }
    }
}

/// How many answers took at least `limit`, if they are scattered.
fn late(answers: &[Duration], limit: Duration) -> usize {
    let runs = answers.chunk_by(|one, next| (*one >= limit) == (*next >= limit));
    let late: Vec<usize> = runs.filter(|run| run[0] >= limit).map(<[Duration]>::len).collect();
    if late.len() >= RUNS { late.iter().sum() } else { 0 }
}

fn keep<T>(memory: &mut VecDeque<T>, event: T, limit: usize) {
    if memory.len() == limit {
        memory.pop_front();
    }
    memory.push_back(event);
}

fn count(number: usize) -> u32 {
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
            health.answered(Duration::from_millis(20 + late), start);
        }
        for _ in 0..100 {
            health.damaged(start);
        }
        health.replaced(start);
        health.found_foreign();
        health.fell_silent();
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
        health.is_back();
        assert_eq!(health.summary(at(31)), LinkHealth::default());
    }

    #[test]
    fn a_new_delay_is_not_taken_for_a_loss_when_it_begins_or_ends() {
        let health = Health::default();
        let now = Instant::now();
        let times = [[20; 32], [420; 32], [20; 32]].concat().into_iter();
        let usual: Vec<u32> = times
            .map(|ms| {
                health.answered(Duration::from_millis(ms), now);
                let summary = health.summary(now);
                assert_eq!(summary.late, 0);
                summary.answer_ms
            })
            .collect();
        assert_eq!([usual[31], usual[41], usual[63], usual[73]], [20, 420, 420, 20], "it follows soon");
    }

    #[test]
    fn only_changed_data_counts_as_damage() {
        let of = |kind: ErrorKind| {
            let inner = yamux::ConnectionError::Decode(yamux::FrameDecodeError::Io(kind.into()));
            is_damage(&ConnectionError::IO(io::Error::other(inner)))
        };
        assert!(of(ErrorKind::InvalidData));
        assert!(!of(ErrorKind::ConnectionReset) && !of(ErrorKind::UnexpectedEof));
        assert!(!is_damage(&ConnectionError::KeepAliveTimeout));
    }
}
