//! Kills the leader under load, and measures how long finality stalls and whether any final payloads are
//! lost.
//!
//! The clients try the other members until a new leader accepts their payloads. A payload that was sent to
//! the old leader may already be decided, and is then ordered twice. Opaque payloads have no ids, so the
//! benchmark counts duplicates but cannot prevent them.

use std::time::{Duration, Instant};

use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};

use super::{Lane, LeaderConnection, Window, count_payloads_in_logs, send_closed_loop};
use crate::commands::bench::load::connection::Connection;
use crate::commands::bench::load::members::Members;
use crate::commands::bench::load::step::sleep_until;

/// The number of client connections during the failover test. Each has one request in flight.
const LANES: u32 = 16;
/// The duration of the load before the leader is killed.
const BEFORE: Duration = Duration::from_secs(1);
const AFTER: Duration = Duration::from_secs(5);

/// The measurements of a leader failover.
#[derive(Serialize)]
pub(super) struct Gap {
    /// How long the network stalled after the leader was killed, in milliseconds. It is measured as the
    /// longest interval between two successive responses.
    gap_ms: f64,
    sent: u64,
    /// The number of payloads that were acknowledged but are not in the logs of a quorum.
    lost: u64,
    /// The number of duplicate payloads, summed over all logs. Duplicates arise when a payload is resent
    /// after a lost response.
    twice: u64,
}

impl Gap {
    pub(super) fn line(&self) -> String {
        let Self { gap_ms, sent, lost, twice } = self;
        format!(
            "after the leader was killed, nothing was final for {gap_ms:.0} ms; of {sent} payloads, {lost} were lost and {twice} were ordered twice (over all logs)"
        )
    }
}

/// Puts the members under load, kills their leader, and measures the failover.
pub(super) fn measure(mut members: Members, quorum: usize) -> Outcome<Gap> {
    let begun = Instant::now() + Duration::from_millis(100);
    let window = Window { begun, from: begun, to: begun + BEFORE + AFTER };
    let urls = members.urls.clone();
    let leader = members.leader;
    let (lanes, killed) = std::thread::scope(|scope| {
        let sending: Vec<_> = (0..LANES)
            .map(|lane| {
                let urls = &urls;
                scope.spawn(move || {
                    let connection = Connection::open(&urls[leader])?;
                    let mut line = LeaderConnection { urls, at: leader, connection, keep_running: true };
                    send_closed_loop(&mut line, lane, LANES, LANES, window)
                })
            })
            .collect();
        sleep_until(begun + BEFORE)?;
        let killed = members.kill_leader()?;
        let lanes = sending.into_iter().map(|lane| lane.join().expect("a lane does not panic"));
        Ok::<_, Failure>((lanes.collect::<Outcome<Vec<Lane>>>()?, killed))
    })?;
    let gap = longest_gap_after(lanes.iter().flat_map(|lane| lane.answers.iter().copied()).collect(), killed)
        .ok_or_else(|| {
            Failure::failed(
                codes::BENCH,
                "no payload was final before the leader was killed, or none afterwards",
            )
        })?;
    let sent = lanes.iter().map(|lane| lane.sent).sum();
    members.wait_for_equal_heights()?;
    let found =
        count_payloads_in_logs(members.stop()?.iter().map(|node| node.folder.clone()), &lanes, quorum)?;
    Ok(Gap { gap_ms: gap.as_secs_f64() * 1e3, sent, lost: sent - found.counted, twice: found.twice })
}

/// Returns the longest interval between two successive responses that ends after `killed`.
fn longest_gap_after(mut answers: Vec<Instant>, killed: Instant) -> Option<Duration> {
    answers.sort_unstable();
    let gaps = answers.array_windows().filter(|[_, end]| *end > killed);
    gaps.map(|&[start, end]| end - start).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gap_is_the_longest_pause_between_responses_that_ends_after_the_leader_is_killed() {
        let start = Instant::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let answers = vec![at(0), at(900), at(1_300), at(1_310), at(1_000)];
        assert_eq!(longest_gap_after(answers, at(1_001)), Some(Duration::from_millis(300)));
        assert_eq!(longest_gap_after(vec![at(0), at(900)], at(1_000)), None);
    }
}
