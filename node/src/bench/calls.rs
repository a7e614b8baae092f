//! Tracks the benchmark's queued and proposed payloads, and the clients that are waiting for them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use alloy_primitives::{B256, Bytes};
use synod_api::types::{ApiError, ErrorCode};
use synod_consensus_core::Time;
use synod_consensus_core::committee::{MemberIndex, Payload};
use synod_log::bench::Percentiles;
use synod_network::Network;
use synod_types::Height;
use tokio::sync::oneshot;

use crate::driver::clock::Clock;
use crate::driver::committee::epoch::SharedEpoch;
use crate::driver::ordering::{DemandBoard, PendingSummary};
use crate::driver::storage::disk;
use crate::rpc::ordered::{OrderedView, Orders};

/// The size of one dummy item (payload) that a benchmark client submits for consensus, in bytes.
pub(crate) const PAYLOAD_BYTES: usize = 512;
/// The maximum total size of the queued payloads, in bytes.
const QUEUE_BYTES: usize = 128 << 20;
/// The maximum number of latency samples kept for the statistics. Each measures the time from a proposal to
/// its decision.
const LATENCY_SAMPLES: usize = 100_000;

type HeightReply = oneshot::Sender<Height>;

/// The benchmark's client requests, tracked from submission until they are final.
pub(super) struct ClientRequests {
    state: Mutex<RequestQueues>,
    board: DemandBoard,
    clock: Clock,
    own: Option<MemberIndex>,
    has_leader: bool,
}

#[derive(Default)]
struct RequestQueues {
    /// True if this member accepts payloads from clients.
    leads: bool,
    /// The time since which this node has been rejecting client requests because it is not the leader. Until
    /// the next consensus decision, the node reports these requests as waiting work, so that the leader
    /// timeout fires if the leader has failed.
    refused_since: Option<Time>,
    waiting: VecDeque<QueuedRequest>,
    waiting_bytes: usize,
    offered: BTreeMap<B256, ProposedRequests>,
    appended: BTreeMap<Height, Vec<HeightReply>>,
    /// The height up to which all entries of the consensus log are final.
    settled: Height,
    /// The proposal-to-decision latencies of this member's recent proposals.
    decided_after: VecDeque<std::time::Duration>,
}

/// Payloads that one client submitted together.
struct QueuedRequest {
    bytes: Bytes,
    since: Time,
    reply: HeightReply,
}

struct ProposedRequests {
    since: Instant,
    replies: Vec<HeightReply>,
}

impl ClientRequests {
    /// Creates an empty request queue. `first` is treated as the leader until the consensus protocol
    /// announces a leader.
    pub(super) fn new(
        board: DemandBoard,
        clock: Clock,
        own: Option<MemberIndex>,
        first: Option<MemberIndex>,
    ) -> Self {
        let state = RequestQueues { leads: own.is_some() && own == first, ..RequestQueues::default() };
        Self { state: Mutex::new(state), board, clock, own, has_leader: true }
    }

    /// Configures the request queue for a leaderless protocol, in which every member accepts payloads.
    pub(super) fn without_leader(mut self) -> Self {
        self.has_leader = false;
        self.state().leads = self.own.is_some();
        self
    }

    fn state(&self) -> MutexGuard<'_, RequestQueues> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Tells the consensus thread how many bytes of client requests are queued, and since when. The caller
    /// holds the state lock, so a stale report cannot overwrite a newer one.
    fn report(&self, state: &RequestQueues) {
        let oldest_since = state.waiting.front().map(|call| call.since).or(state.refused_since);
        self.board.write(PendingSummary {
            oldest_since,
            turn_since: oldest_since,
            bytes: state.waiting_bytes as u64,
        });
    }

    /// Tells the consensus thread how many bytes of client requests are queued, and since when.
    pub(super) fn report_demand(&self) {
        self.report(&self.state());
    }

    /// Queues a client's payloads. The returned receiver yields their height once they are final.
    ///
    /// # Errors
    /// Fails if another member is the leader or the queue is full.
    pub(super) fn submit(&self, bytes: Bytes) -> Result<oneshot::Receiver<Height>, ApiError> {
        let mut state = self.state();
        if !state.leads {
            if state.refused_since.is_none() {
                state.refused_since = Some(self.clock.now());
                self.report(&state);
            }
            return Err(
                ApiError::new(ErrorCode::NotReady, "another member leads").hint("submit it to the leader")
            );
        }
        if state.waiting_bytes + bytes.len() > QUEUE_BYTES {
            return Err(ApiError::new(ErrorCode::Busy, "too many payloads are waiting to be ordered")
                .hint("try again in a few seconds"));
        }
        let (reply, answer) = oneshot::channel();
        state.waiting_bytes += bytes.len();
        state.waiting.push_back(QueuedRequest { bytes, since: self.clock.now(), reply });
        self.report(&state);
        Ok(answer)
    }

    /// Builds a proposal from the queued client requests, in order and without splitting a request.
    pub(super) fn assemble(&self, max_bytes: usize, most: usize) -> Option<Payload> {
        let room = (max_bytes.saturating_sub(8) / PAYLOAD_BYTES).min(most) * PAYLOAD_BYTES;
        let mut content = self.clock.wall().0.to_be_bytes().to_vec();
        let mut replies = Vec::new();
        let mut state = self.state();
        content.reserve_exact(room.min(state.waiting_bytes));
        while let Some(call) = state.waiting.front()
            && content.len() - 8 + call.bytes.len() <= room
        {
            let Some(call) = state.waiting.pop_front() else { break };
            state.waiting_bytes -= call.bytes.len();
            content.extend_from_slice(&call.bytes);
            replies.push(call.reply);
        }
        self.report(&state);
        if replies.is_empty() {
            return None;
        }
        drop(state);
        let payload = Payload::new(content.into()).ok()?;
        let offer = ProposedRequests { since: Instant::now(), replies };
        self.state().offered.insert(payload.digest(), offer);
        Some(payload)
    }

    /// Records that the payload with this digest was decided at `height`.
    pub(super) fn note_decided(&self, digest: B256, height: Height) {
        let mut state = self.state();
        if state.refused_since.take().is_some() {
            self.report(&state);
        }
        let Some(offer) = state.offered.remove(&digest) else { return };
        if state.decided_after.len() == LATENCY_SAMPLES {
            state.decided_after.pop_front();
        }
        state.decided_after.push_back(offer.since.elapsed());
        if state.settled < height {
            state.appended.insert(height, offer.replies);
        } else {
            // Other members were faster, so the slot is already final.
            reply_with_height(height, offer.replies);
        }
    }

    /// Marks the consensus log as final up to `height`, and responds to the clients whose requests are in
    /// that part of the log.
    pub(super) fn finalise_up_to(&self, height: Height) {
        let mut state = self.state();
        state.settled = state.settled.max(height);
        let later = state.appended.split_off(&Height(height.0 + 1));
        let done = std::mem::replace(&mut state.appended, later);
        drop(state);
        done.into_iter().for_each(|(height, replies)| reply_with_height(height, replies));
    }

    /// Drops a proposed payload that will not be decided. Its clients are told to retry.
    pub(super) fn abandon_payload(&self, digest: B256) {
        self.state().offered.remove(&digest);
    }

    /// Records the new leader, and drops the queued client requests if this node is not that leader. Does
    /// nothing under a leaderless protocol, where every node accepts requests and a leader change concerns
    /// only the recovery of one proposal.
    pub(super) fn set_leader(&self, leader: u64) {
        if !self.has_leader {
            return;
        }
        let mut state = self.state();
        state.leads = self.own.is_some_and(|own| u64::from(own.0) == leader);
        state.refused_since = None;
        if !state.leads {
            state.waiting.clear();
            state.waiting_bytes = 0;
        }
        self.report(&state);
    }
}

fn reply_with_height(height: Height, replies: Vec<HeightReply>) {
    for reply in replies {
        // Clients may have disconnected.
        let _ = reply.send(height);
    }
}

/// The parts of the node that the RPC uses.
pub(super) struct RpcParts {
    pub(super) calls: Arc<ClientRequests>,
    pub(super) network: Network,
    pub(super) shared_epoch: SharedEpoch,
}

impl Orders for RpcParts {
    fn payload_bytes(&self) -> usize {
        PAYLOAD_BYTES
    }

    async fn order(&self, bytes: Bytes) -> Result<Height, ApiError> {
        let answer = self.calls.submit(bytes)?;
        answer.await.map_err(|_| {
            ApiError::new(ErrorCode::Busy, "the payload was not ordered before the view changed")
                .hint("try again")
        })
    }

    fn figures(&self) -> OrderedView {
        let state = self.calls.state();
        let times: Vec<_> = state.decided_after.iter().copied().collect();
        let leads = state.leads;
        let height = state.settled;
        drop(state);
        let others = self.shared_epoch.current().members.peers().len();
        let places = Percentiles::of(times);
        let (messages, bytes) = self.network.directly_sent();
        OrderedView {
            leads,
            members: others + 1,
            height,
            decided_after_p50: places.p50.as_micros() as u64,
            decided_after_p99: places.p99.as_micros() as u64,
            messages,
            bytes,
            syncs: disk::syncs(),
        }
    }
}
