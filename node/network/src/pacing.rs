//! Keeps this node's requests to one peer within the limits that the peer enforces (P2P-5).
//!
//! A peer serves [`REQUEST_SLOTS`] requests of this node at once, and limits their rate. It may penalise
//! requests beyond those limits, so the limits are part of the wire protocol. Every request therefore waits for a [`Turn`].
//!
//! Each [`Lane`] has one request in flight. Only two lanes carry long downloads from a running peer, so a slot always
//! remains for small queries, and a flood of one kind of request cannot crowd out the other kinds.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep;

use super::bucket::Bucket;
use super::config::{BYTES_PER_TOKEN, REQUEST_BURST, REQUEST_SLOTS, REQUESTS_PER_SECOND};
use super::error::RequestError;
use super::kind::Subject;
use super::lock::lock;

/// The peer frees a slot a moment after this node has seen the request end, so one slot stays unused.
const SLOTS: usize = REQUEST_SLOTS - 1;
/// The peer charges a response before this node receives it, so half of the burst stays unused.
const BURST: u32 = REQUEST_BURST / 2;
/// The margin covers a peer whose clock runs slower.
const PER_SECOND: u32 = REQUESTS_PER_SECOND - REQUESTS_PER_SECOND / 100;

/// A class of requests, which are sent one after another.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Lane {
    /// Requests whose responses may be large.
    Download(Subject),
    /// Requests whose responses are small, and which callers share.
    Query(Subject),
    /// Requests whose callers measure the peer's response time.
    Timed(Subject),
}

/// This node's view of a peer's limits.
pub(super) struct Pacer {
    lanes: Mutex<BTreeMap<Lane, Arc<Semaphore>>>,
    slots: Arc<Semaphore>,
    tokens: Mutex<Bucket>,
}

/// The right to send one request.
pub(super) struct Turn {
    pub(super) lane: Lane,
    /// Held until the response has arrived.
    pub(super) lane_permit: OwnedSemaphorePermit,
    /// Held until the peer has stopped working on the request.
    pub(super) slot: OwnedSemaphorePermit,
}

impl Lane {
    pub(super) fn subject(self) -> Subject {
        match self {
            Self::Download(subject) | Self::Query(subject) | Self::Timed(subject) => subject,
        }
    }
}

impl Pacer {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            lanes: Mutex::default(),
            slots: Arc::new(Semaphore::new(SLOTS)),
            tokens: Mutex::new(Bucket::new(BURST, PER_SECOND, now)),
        }
    }

    /// Waits until the peer accepts another request in this lane.
    ///
    /// # Errors
    /// Fails with [`RequestError::Busy`] if direct messages use up the rate for longer than `time_limit`.
    pub(super) async fn wait_for_turn(&self, lane: Lane, time_limit: Duration) -> Result<Turn, RequestError> {
        let queue = Arc::clone(lock(&self.lanes).entry(lane).or_insert_with(|| Arc::new(Semaphore::new(1))));
        let lane_permit = queue.acquire_owned().await.map_err(|_| RequestError::Stopped)?;
        let slot = Arc::clone(&self.slots).acquire_owned().await.map_err(|_| RequestError::Stopped)?;
        let deadline = Instant::now() + time_limit;
        while let Some(pause) = self.take_token() {
            if Instant::now() + pause > deadline {
                return Err(RequestError::Busy);
            }
            sleep(pause).await;
        }
        Ok(Turn { lane, lane_permit, slot })
    }

    /// Counts bytes for which the peer charges this node.
    pub(super) fn charge_bytes(&self, bytes: usize) {
        lock(&self.tokens).charge_fraction(bytes, BYTES_PER_TOKEN);
    }

    /// Takes a token, or returns the time until the next one.
    fn take_token(&self) -> Option<Duration> {
        let now = Instant::now();
        let mut tokens = lock(&self.tokens);
        if tokens.take(now) {
            return None;
        }
        Some(tokens.time_until_out_of_debt(now) + Duration::from_secs(1) / PER_SECOND)
    }
}

#[cfg(test)]
mod tests {
    use libp2p::futures::FutureExt;
    use synod_test_features::wait::DEADLINE;

    use super::*;

    #[tokio::test]
    async fn p2p_5_downloads_leave_a_slot_for_queries() {
        let pacer = Pacer::new(Instant::now());
        let try_turn = |lane| pacer.wait_for_turn(lane, DEADLINE).now_or_never();
        let _blocks = try_turn(Lane::Download(Subject::Sync)).unwrap();
        let _transactions = try_turn(Lane::Download(Subject::Pool)).unwrap();
        assert!(try_turn(Lane::Download(Subject::Sync)).is_none());
        let height = try_turn(Lane::Query(Subject::Sync)).unwrap();
        assert!(try_turn(Lane::Query(Subject::Members)).is_none());
        drop(height);
        assert!(try_turn(Lane::Query(Subject::Members)).is_some());
    }

    #[tokio::test]
    async fn p2p_5_a_request_waits_for_the_rate_that_responses_have_used() {
        let lane = Lane::Query(Subject::Members);
        let begun = Instant::now();
        let pacer = Pacer::new(begun);
        pacer.charge_bytes((BURST + PER_SECOND / 10) as usize * BYTES_PER_TOKEN);
        pacer.wait_for_turn(lane, DEADLINE).await.unwrap();
        assert!(begun.elapsed() >= Duration::from_millis(100));

        pacer.charge_bytes(3_600 * PER_SECOND as usize * BYTES_PER_TOKEN);
        assert_eq!(pacer.wait_for_turn(lane, DEADLINE).await.err(), Some(RequestError::Busy));
    }
}
