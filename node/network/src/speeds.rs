//! Remembers how fast peers have sent data, so that a download starts with the most promising peer.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::PeerName;

/// How long a measurement counts.
const LIFETIME: Duration = Duration::from_mins(2);
/// The maximum number of measurements, which is far more than a node has peers.
const CAPACITY: usize = 1024;
/// The rate assumed for a peer without a measurement, in bytes per second. Such a peer is tried after the
/// peers that are known to be fast, and before those that are known to be slow.
const ASSUMED_RATE: f64 = 250_000.0;
/// A transfer that is shorter in both time and size measures latency rather than speed.
const SHORTEST_TIME: Duration = Duration::from_secs(1);
const SHORTEST_BYTES: usize = 256 * 1024;

/// The recent speeds of peers.
#[derive(Default)]
pub(super) struct Speeds {
    by_peer: BTreeMap<PeerName, Measurement>,
    /// The end of the pause after the last expensive race, and the total rate during that race. The pause
    /// outlasts a download, because the next download shares the same link.
    pause: Option<(Instant, f64)>,
}

struct Measurement {
    time: Instant,
    /// The peer's rate in bytes per second.
    rate: f64,
    /// The rate of the peer that it failed to overtake, if that is how it was measured.
    winner_rate: Option<f64>,
}

impl Speeds {
    /// Sorts peers by descending speed. Peers without a measurement keep their order.
    pub(super) fn sort(&self, peers: &mut [PeerName], now: Instant) {
        let rate = |peer| self.find(peer, now).map_or(ASSUMED_RATE, |measured| measured.rate);
        peers.sort_by(|left, right| rate(*right).total_cmp(&rate(*left)));
    }

    /// Returns false if `peer` has recently lost against a download that was not much faster than `rate`.
    pub(super) fn may_challenge(&self, peer: PeerName, rate: f64, now: Instant) -> bool {
        let winner_rate = self.find(peer, now).and_then(|measured| measured.winner_rate);
        winner_rate.is_none_or(|winner_rate| rate <= winner_rate / 3.0)
    }

    pub(super) fn record_transfer(&mut self, peer: PeerName, bytes: usize, duration: Duration, now: Instant) {
        if duration >= SHORTEST_TIME || bytes >= SHORTEST_BYTES {
            let rate = bytes as f64 / duration.as_secs_f64().max(0.001);
            self.insert(peer, Measurement { time: now, rate, winner_rate: None });
        }
    }

    pub(super) fn record_loss(&mut self, peer: PeerName, rate: f64, winner_rate: f64, now: Instant) {
        self.insert(peer, Measurement { time: now, rate, winner_rate: Some(winner_rate) });
    }

    pub(super) fn pause_until(&mut self, end: Instant, race_rate: f64) {
        self.pause = Some((end, race_rate));
    }

    /// If challenges are paused, returns the total rate during the race that caused the pause.
    pub(super) fn race_rate_if_paused(&self, now: Instant) -> Option<f64> {
        self.pause.filter(|(end, _)| now < *end).map(|(_, race_rate)| race_rate)
    }

    fn find(&self, peer: PeerName, now: Instant) -> Option<&Measurement> {
        self.by_peer.get(&peer).filter(|measured| now < measured.time + LIFETIME)
    }

    fn insert(&mut self, peer: PeerName, measurement: Measurement) {
        if self.by_peer.len() >= CAPACITY {
            self.by_peer.clear();
        }
        self.by_peer.insert(peer, measurement);
    }
}
