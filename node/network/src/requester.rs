//! Sends requests, and reads their responses. [`request`](super::request) is the serving side.
//!
//! A request occupies one of the peer's slots until the peer has responded, even if the caller has given up. Each
//! request therefore runs in a task of its own, which keeps its [`Turn`] for that long. Callers that wait for a turn
//! with equal queries share one request, so any number of them costs the peer one slot.

use std::sync::Arc;
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use libp2p::Stream;
use libp2p::futures::{AsyncReadExt, FutureExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::config::{KIB, REQUEST_LIMIT, RESPONSE_LIMIT};
use super::driver::Command;
use super::error::RequestError;
use super::frame::{self, FrameError, Status};
use super::handle::Network;
use super::health::SHORT;
use super::kind::{Demerit, Subject};
use super::link::Link;
use super::metrics::{Carrier, Metrics};
use super::name::PeerName;
use super::pacing::{Lane, Turn};
use super::streams::Opening;
use super::transfer::{Progress, is_download, run_unless_contended, stall_limit};

/// A response up to this size is read to its end even if no caller waits for it.
const SMALL_RESPONSE: usize = 8 * KIB;

type ResponseResult = Result<Response, RequestError>;

/// A peer's response.
pub(super) struct Response {
    pub(super) data: Bytes,
    /// The time from sending the request, which excludes the wait for a turn.
    pub(super) round_trip: Duration,
}

impl Network {
    /// Sends a sync request to a connected peer, and waits for the response.
    ///
    /// # Errors
    /// Fails with a [`RequestError`]. After any error, the request can be retried at another peer.
    pub async fn request(&self, peer: PeerName, query: Bytes) -> Result<Bytes, RequestError> {
        self.request_about(peer, Subject::Sync, query).await
    }

    /// Sends a request of the kind `subject` to a connected peer, and waits for the response. Requests of one kind
    /// go to a peer one after another.
    ///
    /// # Errors
    /// Fails with a [`RequestError`], which is `Unsupported` if the peer's release does not know this kind of
    /// request.
    pub async fn request_about(
        &self,
        peer: PeerName,
        subject: Subject,
        query: Bytes,
    ) -> Result<Bytes, RequestError> {
        if is_download(subject) {
            self.download_from(peer, subject, query, Arc::default()).await
        } else {
            self.query(peer, subject, query).await
        }
    }

    /// Like [`Network::request_about`], for a request whose response is small. The request does not wait behind
    /// downloads. Callers with equal queries may share a request, but only one that is sent after their calls began.
    ///
    /// # Errors
    /// Fails with a [`RequestError`].
    pub async fn query(&self, peer: PeerName, subject: Subject, query: Bytes) -> Result<Bytes, RequestError> {
        let link = self.link_for(peer, &query)?;
        let request = self.clone().send_query(Arc::clone(&link), subject, query.clone());
        link.unsent_queries.join_or_insert(subject, query, request.boxed()).await
    }

    async fn send_query(
        self,
        link: Arc<Link>,
        subject: Subject,
        query: Bytes,
    ) -> Result<Bytes, RequestError> {
        let turn = link.pacer.wait_for_turn(Lane::Query(subject), self.0.time_limit).await;
        // A later caller must not join, because the peer may respond before that call begins. A linearisable read
        // would then miss the blocks in between.
        link.unsent_queries.remove(subject, &query);
        let peer = link.name;
        let response = timeout(self.0.time_limit, self.exchange(link, turn?, query, Arc::default())).await;
        self.record_response_or_timeout(peer, subject, response.ok())
    }

    /// Requests a response that may be large. Only a lack of progress ends the request, unless other downloads wait.
    pub(super) async fn download_from(
        &self,
        peer: PeerName,
        subject: Subject,
        query: Bytes,
        progress: Arc<Progress>,
    ) -> Result<Bytes, RequestError> {
        let link = self.link_for(peer, &query)?;
        let turn = link.pacer.wait_for_turn(Lane::Download(subject), self.0.time_limit).await?;
        // The timeout starts only after these waits, because the peer is not to blame for this node's other requests.
        let downloads =
            if subject == Subject::Pool { &self.0.asking_for_transactions } else { &self.0.asking };
        let _permit = downloads.acquire().await.map_err(|_| RequestError::Stopped)?;
        let response = self.exchange(link, turn, query, progress);
        self.record_response_or_timeout(
            peer,
            subject,
            run_unless_contended(downloads, self.0.time_limit, response).await,
        )
    }

    /// Like [`Network::query`], for a caller with a short timeout of its own. The request is not shared, and does not
    /// wait behind shared ones.
    ///
    /// # Errors
    /// Fails with a [`RequestError`].
    pub async fn query_unshared(
        &self,
        peer: PeerName,
        subject: Subject,
        query: Bytes,
    ) -> Result<Bytes, RequestError> {
        let response = self.request_with_caller_timeout(peer, subject, query, Arc::default()).await;
        self.record_response_or_timeout(peer, subject, Some(response))
    }

    /// Sends a request whose caller sets the timeout. The peer is not penalised for missing it.
    pub(super) async fn request_with_caller_timeout(
        &self,
        peer: PeerName,
        subject: Subject,
        query: Bytes,
        progress: Arc<Progress>,
    ) -> ResponseResult {
        let link = self.link_for(peer, &query)?;
        let turn = link.pacer.wait_for_turn(Lane::Timed(subject), self.0.time_limit).await?;
        self.exchange(link, turn, query, progress).await
    }

    fn link_for(&self, peer: PeerName, query: &[u8]) -> Result<Arc<Link>, RequestError> {
        if query.len() > REQUEST_LIMIT {
            return Err(RequestError::TooLarge { bytes: query.len(), limit: REQUEST_LIMIT });
        }
        if self.0.commands.is_closed() {
            return Err(RequestError::Stopped);
        }
        self.0.links.find(&peer).ok_or(RequestError::NotConnected)
    }

    async fn exchange(
        &self,
        link: Arc<Link>,
        turn: Turn,
        query: Bytes,
        progress: Arc<Progress>,
    ) -> ResponseResult {
        // A peer gives up on a request after one timeout. Waiting longer here ensures that its slot is free.
        let time_limit = stall_limit(turn.lane.subject(), self.0.time_limit).max(2 * self.0.time_limit);
        let commands = self.0.commands.clone();
        let metrics = self.0.metrics.clone();
        let exchange = Exchange { link, lane: turn.lane, query, progress, time_limit, commands, metrics };
        let (caller, response) = oneshot::channel();
        tokio::spawn(async move { exchange.link.run_until_disconnected(exchange.run(turn, caller)).await });
        response.await.unwrap_or(Err(RequestError::NotConnected))
    }

    /// Counts a response, or penalises a timeout, which `None` stands for.
    fn record_response_or_timeout(
        &self,
        peer: PeerName,
        subject: Subject,
        result: Option<ResponseResult>,
    ) -> Result<Bytes, RequestError> {
        let result = result.unwrap_or(Err(RequestError::TimedOut));
        match &result {
            Ok(response) => self.0.metrics.received(Carrier::Response, response.data.len()),
            // On a slow link, a clock request waits behind the blocks that this node has asked for.
            Err(RequestError::TimedOut) if subject != Subject::Clock => self.demote(peer, Demerit::Slow),
            Err(_) => {}
        }
        result.map(|response| response.data)
    }
}

/// The task that sends one request and reads its response.
struct Exchange {
    link: Arc<Link>,
    lane: Lane,
    query: Bytes,
    progress: Arc<Progress>,
    /// How long each step may make no progress.
    time_limit: Duration,
    commands: mpsc::Sender<Command>,
    metrics: Metrics,
}

impl Exchange {
    async fn run(&self, turn: Turn, mut caller: oneshot::Sender<ResponseResult>) {
        let mut stream = match self.open().await {
            Ok(stream) => stream,
            Err(error) => return drop(caller.send(Err(error))),
        };
        let is_download = matches!(self.lane, Lane::Download(_));
        if is_download && caller.is_closed() {
            return;
        }
        let begun = Instant::now();
        let transfer = Box::pin(self.transfer(&mut stream, &mut caller));
        let result =
            if is_download { self.link.long_downloads.track(transfer).await } else { transfer.await };
        let frame = match result {
            Ok(frame) => frame,
            Err(error) => return drop(caller.send(Err(error))),
        };
        let response = decode(&frame).map(|data| self.note_response(data, begun));
        drop(frame);
        drop(turn.lane_permit);
        drop(caller.send(response));
        // The peer closes the stream just before it frees the slot.
        let _ = timeout(self.time_limit, stream.read(&mut [0])).await;
        drop(turn.slot);
    }

    async fn open(&self) -> Result<Stream, RequestError> {
        let (waiter, stream) = oneshot::channel();
        let command = Command::Open(self.link.name, Opening { subject: self.lane.subject(), waiter });
        self.commands.send(command).await.map_err(|_| RequestError::Stopped)?;
        let opened = timeout(self.time_limit, stream).await.map_err(|_| RequestError::TimedOut)?;
        opened.map_err(|_| RequestError::NotConnected)?.ok_or(RequestError::Unsupported)
    }

    /// Writes the request, and reads the response's frame. A large response is abandoned when the caller leaves.
    /// That cannot be done earlier, because the peer notices a reset only while it reads or writes.
    async fn transfer(
        &self,
        stream: &mut Stream,
        caller: &mut oneshot::Sender<ResponseResult>,
    ) -> Result<Bytes, RequestError> {
        self.metrics.sent(Carrier::Request, self.query.len());
        let mut buffer = Vec::with_capacity(4 + self.query.len());
        frame::append(&mut buffer, &self.query);
        frame::write(stream, &buffer, self.time_limit).await?;
        let length = frame::read_length(stream, 1 + RESPONSE_LIMIT, self.time_limit).await?;
        self.link.pacer.charge_bytes(length);
        let mut counted = self.progress.start_counting(stream, length);
        tokio::select! {
            body = frame::read_body(&mut counted, length, self.time_limit) => Ok(body?.into()),
            () = caller.closed(), if length > SMALL_RESPONSE => Err(RequestError::Stopped),
        }
    }

    fn note_response(&self, data: Bytes, begun: Instant) -> Response {
        let now = Instant::now();
        let round_trip = now - begun;
        self.link.record_response_time(now);
        if self.query.len() + data.len() <= SHORT {
            self.link.health.record_round_trip(round_trip, now);
        }
        Response { data, round_trip }
    }
}

fn decode(frame: &Bytes) -> Result<Bytes, RequestError> {
    let status = frame.first().copied();
    if status == Some(Status::Here as u8) {
        Ok(frame.slice(1..))
    } else if status == Some(Status::Busy as u8) {
        Err(RequestError::Busy)
    } else if status == Some(Status::Refused as u8) {
        Err(RequestError::Refused)
    } else {
        Err(RequestError::Broken(format!("unknown status {status:?}")))
    }
}

impl From<FrameError> for RequestError {
    fn from(error: FrameError) -> Self {
        match error {
            FrameError::Stalled(_) => Self::TimedOut,
            other => Self::Broken(other.to_string()),
        }
    }
}
