//! Implements linearisable reads, which see every block that was final before they started. The node queries
//! the members for their heights, and waits until it has reached the resulting height itself
//! ([`synod_consensus_core::committee::reads`]).
//!
//! Only one round of requests is in flight at a time. Reads that arrive during a round cannot use it, and
//! share the next round. Each member therefore gets one request per round, however many readers there are.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use alloy_primitives::Bytes;
use synod_consensus_core::committee::{MemberIndex, ReadRound, Stand};
use synod_types::{Height, codec};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::catch_up::queries::Query;
use super::epoch::{Current, Epochs, Known, Now};
use crate::driver::chain::Chain;
use crate::network::{Demerit, Network};
use crate::rpc::types::{ErrorCode, Refusal};

/// The maximum number of queued linearisable reads.
const WAITING: usize = 4_096;
/// The timeout of a linearisable read. Within this time, a quorum of validators must report their chain
/// heights, and this node must catch up with them.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before a linearisable read asks the validators for their heights again, if fewer than a quorum
/// responded.
const PAUSE: Duration = Duration::from_millis(50);

type Verdict = Result<Height, Refusal>;

/// The queue of linearisable reads that are waiting for a read index. Clones share their state.
pub(in crate::driver) struct Reads(Arc<Inner>);

struct Inner {
    now: Now,
    epochs: Epochs,
    chain: Arc<Chain>,
    network: Network,
    queue: Mutex<Queue>,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<oneshot::Sender<Verdict>>,
    /// True while a task is processing the queued reads.
    is_served: bool,
}

/// A guard held by the task that processes the read queue. If the task panics, the queued reads fail, and the
/// next read starts a new task.
struct Served<'a>(&'a Mutex<Queue>);

impl Drop for Served<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Queue::default();
        }
    }
}

impl Clone for Reads {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

/// Returns this node's epoch, voting status and height, in response to [`Query::Stand`].
pub(super) fn stand(now: &Now, epochs: &impl Known) -> Stand {
    let current = now.current();
    // The tip normally covers everything that this node has signed, but it can be below the certificates
    // after the block log was truncated.
    let certified = epochs.newest().map_or(Height(0), |newest| newest.statement.height);
    Stand {
        epoch: current.epoch(),
        votes: current.config.signer().is_some(),
        height: epochs.tip().max(certified),
    }
}

impl Reads {
    pub(in crate::driver) fn new(now: Now, epochs: Epochs, chain: Arc<Chain>, network: Network) -> Self {
        Self(Arc::new(Inner { now, epochs, chain, network, queue: Mutex::default() }))
    }

    /// Returns a read index: a certified height that this node has reached, and that covers every block that
    /// was final on any node at the time of the call.
    ///
    /// # Errors
    /// Fails with `busy` if too many reads are queued, and with `not_ready` if no quorum responds or this
    /// node does not catch up in time.
    pub(in crate::driver) async fn index(&self) -> Verdict {
        let (reply, verdict) = oneshot::channel();
        let must_serve = {
            let mut queue = self.queue();
            if queue.waiting.len() >= WAITING {
                return Err(Refusal::new(ErrorCode::Busy, "too many reads are already waiting")
                    .hint("try again in a few seconds"));
            }
            queue.waiting.push_back(reply);
            !std::mem::replace(&mut queue.is_served, true)
        };
        if must_serve {
            let reads = self.clone();
            crate::tasks::spawn(async move { reads.serve().await });
        }
        verdict.await.unwrap_or_else(|_| Err(Refusal::internal()))
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.0.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Obtains a read index for each batch of queued reads, until the queue is empty.
    async fn serve(&self) {
        let _served = Served(&self.0.queue);
        loop {
            let readers = {
                let mut queue = self.queue();
                queue.is_served = !queue.waiting.is_empty();
                std::mem::take(&mut queue.waiting)
            };
            if readers.is_empty() {
                return;
            }
            let verdict = self.rounds(Instant::now() + TIMEOUT).await;
            for reader in readers {
                // Readers may have disconnected.
                let _ = reader.send(verdict.clone());
            }
        }
    }

    /// Queries the members until a quorum responds within one epoch and this node has reached the reported
    /// height, or until the deadline passes.
    async fn rounds(&self, until: Instant) -> Verdict {
        loop {
            let current = self.0.now.current();
            let mut round = ReadRound::new(current.committee().clone());
            if let Some(height) = self.round(&current, &mut round, until).await
                && !self.has_ended(&current)
            {
                return Ok(height);
            }
            if Instant::now() + PAUSE >= until {
                return Err(self.refusal(&round));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Returns true if this node's chain has moved past the epoch whose members were queried. The next
    /// committee may have certified blocks that those members do not know of.
    fn has_ended(&self, asked: &Current) -> bool {
        let reader = self.0.chain.reader();
        reader.record_after(&reader.head()).is_none_or(|record| record.epoch > asked.epoch())
    }

    /// Runs one attempt at a linearisable read. Asks every validator for its chain height, derives the
    /// required height from a quorum's responses, and waits until this node's chain is final up to that
    /// height.
    async fn round(&self, current: &Arc<Current>, round: &mut ReadRound, until: Instant) -> Option<Height> {
        let mut tips = self.0.chain.tips();
        let mut answers = JoinSet::new();
        for member in current.committee().indexes() {
            if current.config.me() == Some(member) {
                round.count(member, stand(&self.0.now, &self.0.epochs));
            } else {
                let network = self.0.network.clone();
                let current = Arc::clone(current);
                answers.spawn(async move { ask_stand(&network, &current, member).await });
            }
        }
        loop {
            let settled = tips.borrow_and_update().settled.height;
            if round.height().is_some_and(|height| settled >= height) {
                return Some(settled);
            }
            let has_all = answers.is_empty();
            if has_all && round.height().is_none() {
                return None;
            }
            tokio::select! {
                answer = answers.join_next(), if !has_all => if let Some(Ok(Some((member, stand)))) = answer {
                    round.count(member, stand);
                },
                moved = timeout_at(until, tips.changed()) => if !matches!(moved, Ok(Ok(()))) {
                    return None;
                },
            }
        }
    }

    fn refusal(&self, round: &ReadRound) -> Refusal {
        let committee = self.0.now.current().committee().clone();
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
        Refusal::new(ErrorCode::NotReady, sentence).hint("try again, or query another node")
    }
}

/// Requests a member's epoch, voting status and height.
pub(super) async fn ask_stand(
    network: &Network,
    current: &Current,
    member: MemberIndex,
) -> Option<(MemberIndex, Stand)> {
    let peer = current.members.peer(member)?;
    let answer = network.request(peer, Bytes::from(codec::encode(&Query::Stand))).await.ok()?;
    match codec::decode::<Stand, 64>(&answer) {
        Ok(stand) => Some((member, stand)),
        Err(_) => {
            network.demote(peer, Demerit::Invalid);
            None
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn after_a_panic_readers_are_refused_and_the_next_one_is_served() {
        let (reader, mut verdict) = oneshot::channel();
        let queue = Mutex::new(Queue { waiting: [reader].into(), is_served: true });
        let panicked = std::panic::catch_unwind(|| {
            let _served = Served(&queue);
            panic!("on purpose");
        });
        assert!(panicked.is_err());
        assert_eq!(verdict.try_recv(), Err(oneshot::error::TryRecvError::Closed));
        assert!(!queue.lock().unwrap().is_served);
    }
}
