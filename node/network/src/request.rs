//! Serves peers' requests. Each request uses its own stream, with one frame in each direction.
//! [`requester`](super::requester) is the sending side.
//!
//! The server bounds its work before it starts. A request needs a token from the peer's rate limiter and one of that
//! peer's slots. Untrusted peers also share a pool of slots, which cannot crowd out a member's requests. Any other
//! request immediately gets a "busy" response. A request may be up to 64 KiB (P2P-5). The response's size is charged
//! to the rate limiter afterwards, so a peer gets large responses less often.

use super::config::{BYTES_PER_TOKEN, KIB, REQUEST_LIMIT, RESPONSE_LIMIT};
use super::event::{EventSender, NetworkEvent, Reply};
use super::frame::{self, FrameError, Status};
use super::kind::Subject;
use super::link::Link;
use super::lock::lock;
use super::metrics::{Carrier, Metrics};
use super::name::PeerName;
use super::sample;
use super::stall_notice::StallNotice;
use super::transfer::{run_unless_contended, stall_limit};
use alloy_primitives::Bytes;
use libp2p::futures::{AsyncRead, AsyncWrite, AsyncWriteExt};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::timeout;

/// The size of the pieces in which a response is written. The receiver sees only whole pieces, so on a slow link
/// they must be small for it to measure the sender's speed.
const RESPONSE_PIECE: usize = 8 * KIB;

/// A request that is handled inside this crate instead of by the node.
pub(super) struct Query {
    pub(super) from: PeerName,
    pub(super) data: Bytes,
    pub(super) reply: Reply,
}

/// The state with which this crate responds to requests without involving the node.
#[derive(Default)]
pub(super) struct Services {
    /// The channels to the handlers of peer exchange and genesis download.
    handlers: Mutex<BTreeMap<Subject, mpsc::Sender<Query>>>,
    /// True while this node announces a stall.
    pub(super) is_stalled: AtomicBool,
}

impl Services {
    /// Registers the handler for one kind of request, and returns the channel on which those requests arrive.
    pub(super) fn register(&self, subject: Subject) -> mpsc::Receiver<Query> {
        let (sender, queries) = mpsc::channel(1);
        lock(&self.handlers).insert(subject, sender);
        queries
    }
}

/// A request that is being served.
pub(super) struct Serving {
    pub(super) subject: Subject,
    pub(super) link: Arc<Link>,
    pub(super) to_node: EventSender,
    pub(super) services: Arc<Services>,
    pub(super) metrics: Metrics,
    pub(super) time_limit: Duration,
    /// True if this node had a long download running when the request arrived.
    pub(super) is_downloading: bool,
    pub(super) slots: Slots,
}

/// The slots that a request holds while it is served.
pub(super) struct Slots {
    _own: OwnedSemaphorePermit,
    /// The slot in the pool that untrusted peers share.
    shared: Option<OwnedSemaphorePermit>,
}

/// The reason why a request gets no [`Slots`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum NoSlot {
    /// The peer has exceeded its own rate or slots.
    OwnLimit,
    /// Other peers hold the shared slots.
    PoolFull,
}

impl Slots {
    pub(super) fn take(link: &Link, pool: &Arc<Semaphore>) -> Result<Self, NoSlot> {
        if !link.take_request_token() {
            return Err(NoSlot::OwnLimit);
        }
        let own = Arc::clone(&link.serving).try_acquire_owned().map_err(|_| NoSlot::OwnLimit)?;
        if link.is_trusted() {
            return Ok(Self { _own: own, shared: None });
        }
        let shared = Arc::clone(pool).try_acquire_owned().map_err(|_| NoSlot::PoolFull)?;
        Ok(Self { _own: own, shared: Some(shared) })
    }
}

impl Serving {
    /// Reads a peer's request, obtains the node's response, and writes it. A slow peer cannot tie up the
    /// shared slots.
    pub(super) async fn run(self, stream: impl AsyncRead + AsyncWrite + Unpin) -> Result<(), FrameError> {
        let serving = async { self.link.run_until_disconnected(self.serve(stream)).await.unwrap_or(Ok(())) };
        let Some(shared) = &self.slots.shared else { return serving.await };
        let served = run_unless_contended(shared.semaphore(), self.time_limit, serving).await;
        served.unwrap_or(Err(FrameError::Stalled(self.time_limit)))
    }

    async fn serve(&self, mut stream: impl AsyncRead + AsyncWrite + Unpin) -> Result<(), FrameError> {
        let length = frame::read_length(&mut stream, REQUEST_LIMIT, self.time_limit).await?;
        let query = frame::read_body(&mut stream, length, self.time_limit).await?;
        self.metrics.received(Carrier::Request, length);
        let answer = timeout(self.time_limit, self.call_handler(query.into())).await;
        let body = match answer.map_err(|_| FrameError::Stalled(self.time_limit))? {
            Some(answer) => frame::encode_response(Status::Here, &answer),
            None => frame::encode_response(Status::Refused, &Bytes::new()),
        };
        self.metrics.sent(Carrier::Response, body.len());
        let cost = body.len() / BYTES_PER_TOKEN;
        self.link.charge(u32::try_from(cost).unwrap_or(u32::MAX));
        reply(&mut stream, body, stall_limit(self.subject, self.time_limit)).await
    }

    /// Passes a request to its handler and returns the response. Returns `None` if the handler rejects the
    /// request or returns too much data.
    async fn call_handler(&self, data: Bytes) -> Option<Bytes> {
        if self.subject == Subject::Probe {
            // A bandwidth measurement begins with an empty probe, and its padding would slow down the download.
            if data.is_empty() && self.is_downloading {
                return None;
            }
            return Some(sample::response(&data));
        }
        if self.subject == Subject::Stall {
            self.link.record_stall_notice(StallNotice::from_bytes(&data)?);
            return Some(Bytes::new());
        }
        // Peers count the responses to these requests before a member stops or the committee changes. If a stalled
        // node responded, they could approve a step that halts the chain.
        let is_roll_call = matches!(self.subject, Subject::Seats | Subject::Readiness);
        if is_roll_call && self.services.is_stalled.load(Ordering::Relaxed) {
            return None;
        }
        let (reply, answer) = Reply::new();
        if matches!(self.subject, Subject::Peers | Subject::Genesis) {
            let service = lock(&self.services.handlers).get(&self.subject)?.clone();
            service.send(Query { from: self.link.name, data, reply }).await.ok()?;
            return answer.await.ok();
        }
        let event = NetworkEvent::Request { from: self.link.name, subject: self.subject, data, reply };
        self.to_node.deliver(event, None).await.ok()?;
        let answer = answer.await.ok()?;
        if answer.len() > RESPONSE_LIMIT {
            tracing::error!(
                bytes = answer.len(),
                limit = RESPONSE_LIMIT,
                "an answer is too long, and was not sent"
            );
            return None;
        }
        Some(answer)
    }
}

/// Responds to a request with the "busy" status.
pub(super) async fn reply_busy(
    mut stream: impl AsyncWrite + Unpin,
    time_limit: Duration,
) -> Result<(), FrameError> {
    reply(&mut stream, frame::encode_response(Status::Busy, &Bytes::new()), time_limit).await
}

async fn reply(
    stream: &mut (impl AsyncWrite + Unpin),
    body: Vec<u8>,
    time_limit: Duration,
) -> Result<(), FrameError> {
    let mut buffer = Vec::with_capacity(4 + body.len());
    frame::append(&mut buffer, &body);
    drop(body);
    for piece in buffer.chunks(RESPONSE_PIECE) {
        frame::write(stream, piece, time_limit).await?;
    }
    // The stream ends here either way.
    let _ = timeout(time_limit, stream.close()).await;
    Ok(())
}
