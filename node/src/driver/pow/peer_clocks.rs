//! Remembers the clocks of the connected peers, and stores the time that most of them have reached.
//!
//! `synod chain set-aside` runs while the node is stopped, and must not drop valid blocks because the local clock is
//! behind. Time only moves forward, so a clock that shows less than the stored time is behind most peers' clocks,
//! even if it was set back after the node stopped.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_api::diagnosis::PeersOnClock;
use synod_consensus_core::pow::ClockReading;
use synod_files::read;
use synod_network::PeerName;
use synod_types::UnixMillis;

use crate::driver::clock::Clock;

const FILE: &str = "peer-time.json";
const FILE_LIMIT: usize = 1_024;
/// The file is rewritten when the peers' time differs from the stored time by this much.
const WRITE_STEP_MS: u64 = 30_000;
/// The longest wait for the file. A disk that hangs must not hold up the readings.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);

/// The latest readings of the peers' clocks.
pub(in crate::driver) struct PeerClocks {
    path: PathBuf,
    clock: Clock,
    state: Mutex<ClockReadings>,
    /// Held while the file is written.
    writing: Arc<tokio::sync::Mutex<()>>,
}

struct ClockReadings {
    /// Each peer's wall clock minus the local monotonic clock. A jump of the local wall clock leaves it valid.
    offsets_ms: BTreeMap<PeerName, i64>,
    stored: Option<UnixMillis>,
}

#[derive(Serialize, Deserialize)]
struct StoredTime {
    time: UnixMillis,
}

/// Returns the time that most peers' clocks had reached when the node in `folder` last read them.
pub(in crate::driver) fn stored_time(folder: &Path) -> Option<UnixMillis> {
    read::read_json(&folder.join(FILE), FILE_LIMIT).ok().map(|stored: StoredTime| stored.time)
}

/// Returns true if the clock `now` is so far behind `peers_time` that it would defer the peers' blocks.
pub(in crate::driver) fn is_behind(
    now: UnixMillis,
    peers_time: UnixMillis,
    future_limit_seconds: u32,
) -> bool {
    peers_time.seconds().saturating_sub(now.seconds()) > u64::from(future_limit_seconds)
}

impl PeerClocks {
    pub(in crate::driver) fn open(folder: &Path, clock: Clock) -> Self {
        let state = Mutex::new(ClockReadings { offsets_ms: BTreeMap::new(), stored: stored_time(folder) });
        Self { path: folder.join(FILE), clock, state, writing: Arc::default() }
    }

    /// Records a reading that has just arrived, and stores the peers' time if that is due.
    pub(super) async fn record(self: &Arc<Self>, peer: PeerName, reading: ClockReading) {
        let peer_ms =
            reading.received.0.cast_signed().saturating_sub(reading.ahead_seconds().saturating_mul(1_000));
        self.state().offsets_ms.insert(peer, peer_ms.saturating_sub(self.monotonic_ms()));
        let store = async {
            let writing = Arc::clone(&self.writing).lock_owned().await;
            let clocks = Arc::clone(self);
            tokio::task::spawn_blocking(move || {
                clocks.store();
                drop(writing);
            })
            .await
        };
        // The next reading stores the time if this attempt has not.
        let _ = tokio::time::timeout(WRITE_TIMEOUT, store).await;
    }

    /// Forgets the peers that are no longer connected.
    pub(super) fn retain(&self, is_connected: impl Fn(PeerName) -> bool) {
        self.state().offsets_ms.retain(|peer, _| is_connected(*peer));
    }

    /// Returns the number of seconds by which a peer's clock is ahead of this node's.
    pub(in crate::driver) fn ahead_seconds(&self, peer: PeerName) -> Option<i64> {
        let peer_ms = self.state().offsets_ms.get(&peer)?.saturating_add(self.monotonic_ms());
        let ahead_ms = peer_ms.saturating_sub(self.clock.wall().0.cast_signed());
        Some(ahead_ms.saturating_add(500).div_euclid(1_000))
    }

    /// Returns what most of the connected peers say about this node's clock. Without a reading, the stored time can
    /// still show that the clock is behind.
    pub(super) fn assess_local_clock(&self, future_limit_seconds: u32) -> PeersOnClock {
        let is_behind = |time| is_behind(self.clock.wall(), time, future_limit_seconds);
        let stored = self.state().stored;
        match self.majority_time() {
            Some(time) if is_behind(time) => PeersOnClock::Behind,
            Some(_) => PeersOnClock::NotBehind,
            None if stored.is_some_and(is_behind) => PeersOnClock::BehindEarlierPeers,
            None => PeersOnClock::Unknown,
        }
    }

    /// Returns the latest time that more than half of the peers' clocks have reached.
    fn majority_time(&self) -> Option<UnixMillis> {
        let mut offsets_ms: Vec<i64> = self.state().offsets_ms.values().copied().collect();
        offsets_ms.sort_unstable();
        let offset_ms = offsets_ms[offsets_ms.len().checked_sub(1)? / 2];
        Some(UnixMillis(offset_ms.saturating_add(self.monotonic_ms()).max(0).cast_unsigned()))
    }

    fn store(&self) {
        let Some(time) = self.majority_time() else { return };
        if self.state().stored.is_some_and(|stored| stored.0.abs_diff(time.0) < WRITE_STEP_MS) {
            return;
        }
        let bytes = serde_json::to_vec(&StoredTime { time }).expect("a time always serializes");
        match synod_files::write::replace(&self.path, &bytes) {
            Ok(()) => self.state().stored = Some(time),
            Err(error) => tracing::warn!(%error, "cannot write {FILE}"),
        }
    }

    fn monotonic_ms(&self) -> i64 {
        (self.clock.now().0 / 1_000).cast_signed()
    }

    fn state(&self) -> MutexGuard<'_, ClockReadings> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use synod_test_features::async_wait::until;

    use super::*;

    const DAY_MS: u64 = 86_400_000;

    async fn report(clocks: &Arc<PeerClocks>, peer: u8, ahead_ms: u64) {
        let now = clocks.clock.wall();
        let reported = UnixMillis(now.0.saturating_add(ahead_ms));
        let reading = ClockReading { requested: now, reported, received: now };
        clocks.record(PeerName::from_bytes([peer; 32]), reading).await;
    }

    #[tokio::test]
    async fn only_a_majority_of_peers_marks_the_clock_as_behind_and_their_time_survives_a_restart() {
        let folder = tempfile::tempdir().unwrap();
        let open = || Arc::new(PeerClocks::open(folder.path(), Clock::start()));
        // The limit is far above any delay of the test.
        let assess = |clocks: &PeerClocks| clocks.assess_local_clock(3_600);
        let clocks = open();
        assert_eq!(assess(&clocks), PeersOnClock::Unknown);
        report(&clocks, 1, 0).await;
        report(&clocks, 2, u64::MAX).await;
        assert_eq!(assess(&clocks), PeersOnClock::NotBehind);
        assert_eq!(assess(&open()), PeersOnClock::Unknown);
        report(&clocks, 3, DAY_MS).await;
        assert_eq!(assess(&clocks), PeersOnClock::Behind);
        until("the stored time", async || {
            report(&clocks, 3, DAY_MS).await;
            assess(&open()) == PeersOnClock::BehindEarlierPeers
        })
        .await;
    }
}
