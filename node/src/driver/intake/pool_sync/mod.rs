//! Synchronises the mempool with peers, fetching the pending transactions that gossip did not deliver.
//!
//! Gossip sends each transaction once, so an offline node misses it, and a full queue or a busy receiver
//! drops it. Every node therefore lists its peers' pending transactions in their arrival order, and fetches
//! those that it lacks. The receiver sets the pace: it requests the next *piece* of at most 1 MiB only after
//! admitting the previous piece. Transactions that it could not admit (its chain may be lagging) are listed
//! again in the next pass over that peer's mempool.
//!
//! On a slow link, gossip may be seconds behind. A node therefore starts fetching only if none of the missing
//! transactions arrives by gossip within a short time. Nothing else may cross such a link twice either: a page of
//! IDs is kept until it is used up, and a transaction is requested from a second peer only if the first is slow.
//!
//! A peer with a lower per-sender limit drops the end of a sender's long queue. The mempool signals when such
//! a peer can accept more (`node/pool/src/nonce_window.rs`). These transactions are pushed without a request,
//! because the leader timeout is shorter than the polling interval.
//!
//! Announcing a transaction that stays pending for more than a second costs 40 bytes for each peer.
//!
//! This file has the task that drives the synchronisation. [`schedule`] decides when a peer is due, and [`step`]
//! fetches from that peer. [`serving`] is the other side of the exchange, whose [`messages`] both share.

pub(super) mod messages;
mod schedule;
mod serving;
mod step;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use synod_network::{Class, Network, PeerName, RequestError};
use tokio::task::{AbortHandle, JoinSet};

use self::messages::{IdPage, PIECE_BYTES};
use self::schedule::{PeerSync, finish_step, track_connected_peers};
pub(super) use self::serving::answer;
use self::step::{RequestedIds, SyncStep, SyncStepResult};
use super::batches::BATCH_BYTES;
use super::{EncodeBatch, Intake};
use crate::driver::stop::StopHandle;

/// The number of peers that are queried concurrently, not counting slow steps.
const TURNS: usize = 3;
/// A step that takes longer than this lets another peer's step begin, so that slow peers do not hold up others.
const SLOW_TURN: Duration = Duration::from_secs(2);
/// The maximum number of concurrent steps, including slow ones. It is below the network's limit on requests.
const ALL_TURNS: usize = 6;
/// How often the list of connected peers is read.
const TICK: Duration = Duration::from_millis(250);

/// A peer, and the result of one step of mempool sync with that peer.
type FinishedStep = (PeerName, Result<(SyncStepResult, IdPage), RequestError>);

/// The task that fetches missing transactions from peers' mempools.
pub(super) struct PoolSync {
    pub(super) intake: Intake,
    pub(super) network: Network,
    pub(super) encode: EncodeBatch,
    pub(super) has_committee: bool,
    pub(super) stop: StopHandle,
}

impl PoolSync {
    /// Starts the mempool synchronisation task. Must be called inside a tokio runtime.
    pub(super) fn spawn(self) -> AbortHandle {
        tokio::spawn(self.run()).abort_handle()
    }

    async fn run(self) {
        let mut syncs = BTreeMap::<PeerName, PeerSync>::new();
        let mut turns = JoinSet::<(PeerName, Result<(SyncStepResult, IdPage), RequestError>)>::new();
        let under_way = RequestedIds::default();
        let mut ticks = synod_network::ticks::interval(TICK);
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                () = self.intake.pool.wait_for_resends() => self.resend(),
                Some(Ok((peer, turn))) = turns.join_next() => {
                    if let Some(sync) = syncs.get_mut(&peer) {
                        finish_step(sync, turn);
                    }
                }
                _ = self.stop.stopped() => return,
            }
            let peers = self.network.peers();
            track_connected_peers(&mut syncs, &peers);
            self.start_due_steps(&mut syncs, &under_way, &mut turns);
        }
    }

    /// Starts the next step of mempool sync with each peer that is due, beginning with the most overdue.
    fn start_due_steps(
        &self,
        syncs: &mut BTreeMap<PeerName, PeerSync>,
        under_way: &RequestedIds,
        turns: &mut JoinSet<FinishedStep>,
    ) {
        let now = Instant::now();
        let is_quick = |sync: &&PeerSync| sync.asked_at.is_some_and(|asked_at| now < asked_at + SLOW_TURN);
        let mut quick_turns = syncs.values().filter(is_quick).count();
        let mut due: Vec<_> = syncs.iter_mut().filter(|(_, sync)| sync.is_due(now)).collect();
        due.sort_by_key(|(_, sync)| sync.next);
        let has_room = self.intake.pool.has_capacity_for(PIECE_BYTES);
        for (peer, sync) in due {
            if has_room && quick_turns < TURNS && turns.len() < ALL_TURNS {
                quick_turns += 1;
                sync.asked_at = Some(now);
                let step = SyncStep {
                    intake: self.intake.clone(),
                    network: self.network.clone(),
                    under_way: under_way.clone(),
                    peer: *peer,
                    after: sync.cursor,
                    is_eager: sync.is_fruitful,
                };
                let unread = sync.unread.take();
                turns.spawn(async move { (step.peer, step.run(unread).await) });
            }
        }
    }

    /// Resends to every peer the transactions that it may have dropped because their nonces were too far
    /// ahead. The senders' account nonces have since advanced, so peers can now accept them.
    fn resend(&self) {
        let pool = &self.intake.pool;
        let due = pool.lock().take_resends(pool.clock.wall(), PIECE_BYTES);
        let mut due = due.iter().map(|verified| Bytes::from(verified.transaction().to_bytes())).peekable();
        // Proof of work has no leader timeout, so normal polling is fast enough there.
        while self.has_committee
            && let Some(first) = due.next()
        {
            let mut bytes = first.len();
            let mut batch = vec![first];
            while let Some(next) = due.next_if(|next| bytes + next.len() <= BATCH_BYTES) {
                bytes += next.len();
                batch.push(next);
            }
            let message = (self.encode)(batch);
            for peer in self.network.peers() {
                self.network.send(peer.name, Class::Transaction, message.clone());
            }
        }
    }
}
