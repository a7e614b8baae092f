//! Tracks how far each peer's mempool has been read, and decides when its next step is due.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use synod_network::{PeerInfo, PeerName, RequestError};

use super::messages::IdPage;
use super::step::SyncStepResult;

/// The delay before polling a peer again after it had no new transactions that could be admitted.
pub(super) const PAUSE: Duration = Duration::from_secs(1);
/// After a poll that found nothing, the pause is at least this multiple of the poll's duration, up to [`REST`].
/// Polls are slow when the link is full, and would then take bandwidth from a download.
const PAUSE_PER_POLL: u32 = 4;
/// The delay before requesting the next page of a peer's pending transaction IDs, if the previous page held
/// only known transactions.
const STEP: Duration = Duration::from_millis(100);
/// The delay before retrying a peer that did not respond.
const REST: Duration = Duration::from_secs(5);
/// The initial interval between full passes over a peer's mempool. It doubles after each pass that finds
/// nothing, up to `LONGEST_ROUND`.
pub(super) const ROUND: Duration = Duration::from_secs(15);
pub(super) const LONGEST_ROUND: Duration = Duration::from_mins(8);

/// The progress of mempool synchronisation with one connected peer.
#[derive(Debug)]
pub(super) struct PeerSync {
    /// The age of the connection when it was last checked. A smaller age later on means that the peer has
    /// reconnected.
    connected_for: Duration,
    /// The start of the step in flight, if there is one.
    pub(super) asked_at: Option<Instant>,
    /// The part of the last page of IDs that has not been dealt with yet.
    pub(super) unread: Option<IdPage>,
    /// The sync cursor: the arrival sequence number up to which the peer's mempool has been read.
    pub(super) cursor: u64,
    pub(super) next: Instant,
    pub(super) round_ends: Instant,
    pub(super) round: Duration,
    /// True if the current pass over the peer's mempool has found any new transaction.
    found_new: bool,
    /// True if every transaction last fetched from this peer was new. Gossip is evidently not delivering
    /// them, so the next fetch skips the usual wait for gossip.
    pub(super) is_fruitful: bool,
}

impl PeerSync {
    pub(super) fn new(connected_for: Duration, now: Instant) -> Self {
        Self {
            connected_for,
            asked_at: None,
            unread: None,
            cursor: 0,
            next: now,
            round_ends: now + ROUND,
            round: ROUND,
            found_new: false,
            is_fruitful: false,
        }
    }

    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.asked_at.is_none() && self.next <= now
    }

    /// Records how far the peer's mempool was read, and schedules the next request. That request is immediate
    /// only if new transactions were admitted.
    pub(super) fn advance(&mut self, turn: &SyncStepResult, now: Instant) {
        self.cursor = turn.cursor;
        self.found_new |= turn.admitted > 0;
        self.is_fruitful = turn.admitted > 0 && turn.admitted == turn.fetched && !turn.reached_end;
        let pause = match turn {
            SyncStepResult { reached_end: true, .. } => PAUSE,
            SyncStepResult { admitted: 1.., .. } => Duration::ZERO,
            SyncStepResult { fetched: 0, .. } => STEP,
            _ => PAUSE,
        };
        self.next = now + pause;
        if turn.reached_end && self.round_ends <= now {
            self.round = if self.found_new { ROUND } else { (self.round * 2).min(LONGEST_ROUND) };
            self.cursor = 0;
            self.found_new = false;
            self.round_ends = now + self.round;
        }
    }
}

/// Updates the per-peer state to match the connected peers. A reconnected peer's mempool is read again from
/// the start.
pub(super) fn track_connected_peers(syncs: &mut BTreeMap<PeerName, PeerSync>, peers: &[PeerInfo]) {
    let now = Instant::now();
    syncs.retain(|name, _| peers.iter().any(|info| info.name == *name));
    for info in peers {
        let sync = syncs.entry(info.name).or_insert_with(|| PeerSync::new(info.connected_for, now));
        if info.connected_for < sync.connected_for {
            *sync = PeerSync { asked_at: sync.asked_at, ..PeerSync::new(info.connected_for, now) };
        }
        sync.connected_for = info.connected_for;
    }
}

pub(super) fn finish_step(sync: &mut PeerSync, turn: Result<(SyncStepResult, IdPage), RequestError>) {
    let now = Instant::now();
    let duration = sync.asked_at.take().map_or(Duration::ZERO, |asked_at| now - asked_at);
    match turn {
        Ok((turn, listing)) => {
            sync.advance(&turn, now);
            if listing.entries.is_empty() {
                // An idle node then sends its polls together with its other periodic requests.
                let tick = sync.next.min(synod_network::ticks::next(PAUSE));
                sync.next = tick.max(now + (PAUSE_PER_POLL * duration).min(REST));
            }
            sync.unread = listing.remainder(&turn);
        }
        Err(_) => sync.next = now + REST,
    }
}
