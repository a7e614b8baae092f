//! Implements linearisable reads, which see every block that was final before they started. The node queries
//! the members for their heights, and waits until it has reached the resulting height itself
//! ([`synod_consensus_core::committee::reads`]).
//!
//! Only one round of requests is in flight at a time. Reads that arrive during a round cannot use it, and
//! share the next round. A round ends with its quorum, when distant members may not have responded yet. The network
//! sends such a member the next request as soon as the open one has ended, and never passes the open one's response to
//! a later round ([`Network::query`]). Each member therefore has one request at a time, however many readers there are.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use alloy_primitives::Bytes;
use synod_api::types::{ApiError, ErrorCode};
use synod_consensus_core::committee::{MemberIndex, ReadRound, Stand};
use synod_network::{Demerit, Network, PeerName, Subject};
use synod_types::{Height, codec};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::catch_up::queries::SyncRequest;
use super::epoch::{EpochHistory, EpochState, SharedEpoch, StoredEpochs};
use crate::driver::chain::SharedChain;

/// The maximum number of queued linearisable reads.
const WAITING: usize = 4_096;
/// The timeout of a linearisable read. Within this time, a quorum of validators must report their chain
/// heights, and this node must catch up with them.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before a linearisable read asks a validator for its height again, if it gave no usable response.
const PAUSE: Duration = Duration::from_millis(50);

type ReadIndexResult = Result<Height, ApiError>;

/// The queue of linearisable reads that are waiting for a read index. Clones share their state.
pub(in crate::driver) struct LinearisableReads(Arc<ReadService>);

struct ReadService {
    shared_epoch: SharedEpoch,
    epochs: StoredEpochs,
    chain: Arc<SharedChain>,
    network: Network,
    queue: Mutex<ReadQueue>,
}

#[derive(Default)]
struct ReadQueue {
    waiting: VecDeque<oneshot::Sender<ReadIndexResult>>,
    /// True while a task is processing the queued reads.
    is_served: bool,
}

/// A guard held by the task that processes the read queue. If the task panics, the queued reads fail, and the
/// next read starts a new task.
struct ResetOnPanic<'a>(&'a Mutex<ReadQueue>);

impl Drop for ResetOnPanic<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            *self.0.lock().unwrap_or_else(PoisonError::into_inner) = ReadQueue::default();
        }
    }
}

impl Clone for LinearisableReads {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

/// Returns this node's epoch, voting status and height, in response to [`SyncRequest::Stand`].
pub(super) fn own_status(shared_epoch: &SharedEpoch, epochs: &impl EpochHistory) -> Stand {
    let current = shared_epoch.current();
    // The tip normally covers everything that this node has signed, but it can be below the certificates
    // after the block log was truncated.
    let certified = epochs.newest().map_or(Height(0), |newest| newest.statement.height);
    Stand {
        epoch: current.epoch(),
        votes: current.config.signer().is_some(),
        height: epochs.tip().max(certified),
    }
}

impl LinearisableReads {
    pub(in crate::driver) fn new(
        shared_epoch: SharedEpoch,
        epochs: StoredEpochs,
        chain: Arc<SharedChain>,
        network: Network,
    ) -> Self {
        Self(Arc::new(ReadService { shared_epoch, epochs, chain, network, queue: Mutex::default() }))
    }

    /// Returns a read index: a certified height that this node has reached, and that covers every block that
    /// was final on any node at the time of the call.
    ///
    /// # Errors
    /// Fails with `busy` if too many reads are queued, and with `not_ready` if no quorum responds or this
    /// node does not catch up in time.
    pub(in crate::driver) async fn index(&self) -> ReadIndexResult {
        let (reply, verdict) = oneshot::channel();
        let must_serve = {
            let mut queue = self.queue();
            if queue.waiting.len() >= WAITING {
                return Err(ApiError::new(ErrorCode::Busy, "too many reads are already waiting")
                    .hint("try again in a few seconds"));
            }
            queue.waiting.push_back(reply);
            !std::mem::replace(&mut queue.is_served, true)
        };
        if must_serve {
            let reads = self.clone();
            crate::tasks::spawn(async move { reads.serve().await });
        }
        verdict.await.unwrap_or_else(|_| Err(ApiError::internal()))
    }

    fn queue(&self) -> MutexGuard<'_, ReadQueue> {
        self.0.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Obtains a read index for each batch of queued reads, until the queue is empty.
    async fn serve(&self) {
        let _served = ResetOnPanic(&self.0.queue);
        loop {
            let readers = {
                let mut queue = self.queue();
                queue.is_served = !queue.waiting.is_empty();
                std::mem::take(&mut queue.waiting)
            };
            if readers.is_empty() {
                return;
            }
            let verdict = self.query_until_quorum(Instant::now() + TIMEOUT).await;
            for reader in readers {
                // Readers may have disconnected.
                let _ = reader.send(verdict.clone());
            }
        }
    }

    /// Queries the members until a quorum responds within one epoch and this node has reached the reported
    /// height, or until the deadline passes.
    async fn query_until_quorum(&self, until: Instant) -> ReadIndexResult {
        loop {
            let current = self.0.shared_epoch.current();
            let mut round = ReadRound::new(current.committee().clone());
            if let Some(height) = self.run_round(&current, &mut round, until).await
                && !self.has_epoch_ended(&current)
            {
                return Ok(height);
            }
            if Instant::now() + PAUSE >= until {
                return Err(self.timeout_error(&round));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Returns true if this node's chain has moved past the epoch whose members were queried. The next
    /// committee may have certified blocks that those members do not know of.
    fn has_epoch_ended(&self, asked: &EpochState) -> bool {
        let reader = self.0.chain.reader();
        reader.record_after(&reader.head()).is_none_or(|record| record.epoch > asked.epoch())
    }

    /// Runs one attempt at a linearisable read. Asks every validator for its chain height, derives the
    /// required height from a quorum's responses, and waits until this node's chain is final up to that
    /// height.
    async fn run_round(
        &self,
        current: &Arc<EpochState>,
        round: &mut ReadRound,
        until: Instant,
    ) -> Option<Height> {
        let mut tips = self.0.chain.tips();
        let mut requests = JoinSet::new();
        let request_after = |pause, member| {
            let network = self.0.network.clone();
            let current = Arc::clone(current);
            async move {
                if let Some(pause) = pause {
                    tokio::time::sleep(pause).await;
                }
                (member, request_status(&network, &current, member).await)
            }
        };
        for member in current.committee().indexes() {
            if current.config.me() == Some(member) {
                round.count(member, own_status(&self.0.shared_epoch, &self.0.epochs));
            } else {
                requests.spawn(request_after(None, member));
            }
        }
        loop {
            let settled = tips.borrow_and_update().settled.height;
            if round.height().is_some_and(|height| settled >= height) {
                return Some(settled);
            }
            let is_outdated = !Arc::ptr_eq(current, &self.0.shared_epoch.current());
            if round.height().is_none() && (requests.is_empty() || is_outdated) {
                return None;
            }
            tokio::select! {
                Some(Ok((member, stand))) = requests.join_next() => {
                    let counted_before = round.answers();
                    if let Some(stand) = stand {
                        round.count(member, stand);
                    }
                    // The retry cannot wait for the next round, because a silent member keeps this round open.
                    if round.answers() == counted_before {
                        requests.spawn(request_after(Some(PAUSE), member));
                    }
                }
                moved = timeout_at(until, tips.changed()) => if !matches!(moved, Ok(Ok(()))) {
                    return None;
                },
            }
        }
    }

    fn timeout_error(&self, round: &ReadRound) -> ApiError {
        let committee = self.0.shared_epoch.current().committee().clone();
        let sentence = match round.height() {
            Some(height) => {
                format!("this node has not reached block {height} yet, and a quorum of members has")
            }
            None => format!(
                "{} of {} members reported their height, but {} are needed",
                round.answers(),
                committee.len(),
                committee.quorum()
            ),
        };
        ApiError::new(ErrorCode::NotReady, sentence).hint("try again, or query another node")
    }
}

/// Requests a member's epoch, voting status and height.
async fn request_status(network: &Network, current: &EpochState, member: MemberIndex) -> Option<Stand> {
    let peer = current.members.peer(member)?;
    let response = network.query(peer, Subject::Sync, status_request()).await.ok()?;
    decode_status(network, peer, &response)
}

pub(super) fn status_request() -> Bytes {
    codec::encode(&SyncRequest::Stand).into()
}

/// Decodes the response to a [`status_request`], and penalises the peer if it is malformed.
pub(super) fn decode_status(network: &Network, peer: PeerName, response: &[u8]) -> Option<Stand> {
    let stand = codec::decode::<Stand, 64>(response).ok();
    if stand.is_none() {
        network.demote(peer, Demerit::Invalid);
    }
    stand
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_fails_the_waiting_reads_and_resets_the_queue() {
        let (reader, mut verdict) = oneshot::channel();
        let queue = Mutex::new(ReadQueue { waiting: [reader].into(), is_served: true });
        let panicked = std::panic::catch_unwind(|| {
            let _served = ResetOnPanic(&queue);
            panic!("on purpose");
        });
        assert!(panicked.is_err());
        assert_eq!(verdict.try_recv(), Err(oneshot::error::TryRecvError::Closed));
        assert!(!queue.lock().unwrap().is_served);
    }
}
