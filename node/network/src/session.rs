//! The session task, which exchanges direct messages with one peer over one connection: first the hello, then
//! frames in both directions until either side closes.
//!
//! The session reports `Connected` only when three conditions hold, so that the node sees each peer's events
//! in a well-defined order:
//!
//! - Both hellos were valid, and the [`handshake`] admitted the peer.
//! - The peer has subscribed to the gossip topics, or has failed to do so for a moment.
//! - The peer's previous session, if any, has reported `Disconnected`.
//!
//! While the node's event queue is full, the session stops reading. The peer's send queue then fills up and
//! drops messages by class. A session also ends if its stream stalls while the rest of the connection
//! still works.
//!
//! Reading also pauses while the peer exceeds its request limit. Dropping the requests would cause timeouts
//! during a fast sync, and the peer would penalise this node. The pause delays the peer's other messages too,
//! for at most half of the time after which a silent connection counts as dead.

use super::config::{KIB, MESSAGE_LIMIT, Timeouts};
use super::disorder::{Disorder, Message};
use super::event::{Budget, EventSender, NetworkEvent};
use super::frame::{self, FrameError, Hello};
use super::handshake;
use super::link::Link;
use super::metrics::{Carrier, Metrics};
use super::name::PeerName;
use super::outbox::Outgoing;
use super::policy::{AdmissionPolicy, Outcome};
use super::session_end::End;
use super::transfer::run_unless_contended;
use libp2p::Stream;
use libp2p::futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

/// The approximate number of bytes up to which small queued messages are combined into one write.
const GATHER: usize = 64 * KIB;
/// How many times longer than a read a write may stand still. The peer reads a message in pieces of 60 KiB, but
/// lets the writer continue only after it has read 128 KiB or more.
const WRITE_STALL_FACTOR: u32 = 4;
/// How long a session may take at shutdown to send what is queued.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(500);

/// The state of the task that exchanges direct messages with one peer.
pub(super) struct Session {
    pub(super) link: Arc<Link>,
    pub(super) address: SocketAddr,
    pub(super) outbound: bool,
    pub(super) hello: Hello,
    pub(super) policy: watch::Receiver<AdmissionPolicy>,
    /// Notifies the driver when the peer is admitted, so that the driver enables gossip with the peer.
    pub(super) admitted: mpsc::Sender<PeerName>,
    pub(super) clocks: Timeouts,
    pub(super) to_node: EventSender,
    /// The byte budget for unprocessed messages, shared by all trusted or by all untrusted peers.
    pub(super) budget: Budget,
    pub(super) metrics: Metrics,
    /// Resolves when the peer's earlier session has ended.
    pub(super) predecessor: Option<oneshot::Receiver<()>>,
    /// Dropped when this session ends, which lets the peer's next session start.
    pub(super) over: oneshot::Sender<()>,
}

/// Signals that end a session.
pub(super) struct Ending {
    /// Resolves when the driver wants this session to end.
    pub(super) cancel: oneshot::Receiver<()>,
    /// Turns true when the node shuts down.
    pub(super) shutdown: watch::Receiver<bool>,
}

impl Session {
    /// Runs the session, and returns the reason why it ended.
    pub(super) async fn run(mut self, mut stream: Stream, mut ending: Ending) -> End {
        let theirs = tokio::select! {
            theirs = self.run_handshake(&mut stream) => theirs,
            end = ending.wait_without_drain() => return end,
        };
        let (theirs, outcome) = match theirs {
            Ok(theirs) => theirs,
            Err(end) => return end,
        };
        if let Some(earlier) = self.predecessor.take() {
            // An error also means that the earlier session has ended.
            let _ = earlier.await;
        }
        self.link.mark_connected(self.address, self.outbound, theirs.agent, outcome);
        let end = self.run_connected(stream, &mut ending).await;
        self.close_link();
        drop(self.over);
        end
    }

    /// Marks the link as down, after which only votes are queued for the peer.
    fn close_link(&self) {
        self.link.mark_disconnected();
        for class in self.link.outbox.close() {
            self.metrics.dropped(class, "disconnected");
        }
    }

    /// Performs the handshake, and waits briefly for the peer's gossip subscriptions. Gossip therefore normally
    /// reaches the peer as soon as it is reported as connected. The wait is skipped for a peer that is kept
    /// only to sync from, because it gets no gossip.
    async fn run_handshake(&self, stream: &mut Stream) -> Result<(Hello, Outcome), End> {
        let theirs = self.hello.exchange(stream, self.clocks.hello).await?;
        let genesis = self.hello.genesis;
        let peer = self.link.name;
        let outcome = handshake::exchange(stream, &self.policy, genesis, peer, self.clocks.hello).await?;
        if outcome.sync_only_epoch.is_some() {
            return Ok((theirs, outcome));
        }
        self.admitted.send(self.link.name).await.map_err(|_| End::Shutdown)?;
        // Votes must not depend on gossip.
        let _ = timeout(self.clocks.subscriptions, self.link.wait_until_subscribed()).await;
        Ok((theirs, outcome))
    }

    /// Reports `Connected`, exchanges messages until the session ends, and then reports `Disconnected`.
    async fn run_connected(&self, stream: Stream, ending: &mut Ending) -> End {
        let peer = self.link.name;
        let event = NetworkEvent::Connected { peer, address: self.address, outbound: self.outbound };
        tokio::select! {
            delivered = self.to_node.deliver(event, Some(&self.link.waiting)) => if delivered.is_err() { return End::Shutdown },
            end = ending.wait_without_drain() => return end,
        }
        self.metrics.adjust_peer_count(self.outbound, 1);
        let end = self.exchange_messages(stream, ending).await;
        self.metrics.adjust_peer_count(self.outbound, -1);
        // After `Disconnected`, the node must not be able to send to the dead link.
        self.close_link();
        let event = NetworkEvent::Disconnected { peer };
        if matches!(end, End::Shutdown) {
            self.to_node.try_deliver(event);
        } else if self.to_node.deliver(event, Some(&self.link.waiting)).await.is_err() {
            return End::Shutdown;
        }
        end
    }

    /// Reads and writes messages until either direction ends or the session is cancelled.
    async fn exchange_messages(&self, stream: Stream, ending: &mut Ending) -> End {
        let (reader, writer) = stream.split();
        let shutdown = ending.shutdown.clone();
        let end = tokio::select! {
            end = self.read(reader) => end,
            end = self.write(writer, shutdown) => end,
            end = ending.wait_with_drain() => end,
        };
        if *ending.shutdown.borrow() { End::Shutdown } else { end }
    }

    async fn read(&self, mut stream: impl AsyncRead + Unpin) -> End {
        let mut disorder = Disorder::default();
        loop {
            match self.read_one(&mut stream, &mut disorder).await {
                Ok(true) => {}
                Ok(false) => return End::Shutdown,
                Err(error) => return error.into(),
            }
        }
    }

    /// Reads one frame and delivers it. Returns `false` if the node has dropped the event receiver.
    async fn read_one(
        &self,
        stream: &mut (impl AsyncRead + Unpin),
        disorder: &mut Disorder,
    ) -> Result<bool, FrameError> {
        self.pause_if_over_rate().await;
        let length = frame::read_length(stream, MESSAGE_LIMIT, Duration::MAX);
        let length = self.link.long_downloads.wait_with_extended_timeout(self.clocks.stalled, length).await;
        let length = length.ok_or(FrameError::Stalled(self.clocks.stalled))??;
        if length == 0 {
            let Some(late) = disorder.take_delayed() else { return Ok(true) };
            return Ok(self.deliver(late).await);
        }
        let share = self.budget.take(length).await;
        let time_limit = self.clocks.stalled;
        let reading = frame::read_body_with_progress(stream, length, time_limit, |bytes| {
            self.link.set_receiving_bytes(bytes);
        });
        let read = run_unless_contended(share.semaphore(), time_limit, reading).await;
        self.link.set_receiving_bytes(0);
        let data = read.ok_or(FrameError::Stalled(time_limit))??;
        self.metrics.received(Carrier::Direct, length);
        if disorder.is_off() {
            return Ok(self.deliver((data.into(), share)).await);
        }
        let (duplicate, reorder) = crate::disorder::rates();
        for message in disorder.disturb((data.into(), share), duplicate, reorder) {
            if !self.deliver(message).await {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn deliver(&self, (data, share): Message) -> bool {
        let link = &self.link;
        self.to_node.deliver_message(link.name, data, share, &link.waiting).await.is_ok()
    }

    /// Pauses reading while the peer exceeds its request rate (rule P2P-5). The requests are delayed rather
    /// than lost, so a new node can fetch a long chain without timeouts. The pause is always too short for
    /// the peer to consider this node dead.
    async fn pause_if_over_rate(&self) {
        let debt = self.link.rate_limit_delay();
        if !debt.is_zero() {
            self.metrics.record_read_pause();
            sleep(debt.min(self.clocks.dead / 2)).await;
        }
    }

    async fn write(&self, mut stream: impl AsyncWrite + Unpin, mut shutdown: watch::Receiver<bool>) -> End {
        let mut buffer = Vec::new();
        loop {
            let (leaving, gathered) = self.fill_write_buffer(&mut buffer, &mut shutdown).await;
            let long = gathered.last().filter(|last| is_long(last)).map(|last| &last.data[..]);
            for bytes in [&buffer[..]].into_iter().chain(long) {
                if let Err(error) =
                    frame::write(&mut stream, bytes, WRITE_STALL_FACTOR * self.clocks.stalled).await
                {
                    return error.into();
                }
            }
            if leaving && self.link.outbox.len() == 0 {
                // The connection is closed next, so an error changes nothing.
                let _ = stream.close().await;
                // A connection that closes now can lose what the peer has not read. So the session lasts until the peer
                // ends its side, or `DRAIN_TIMEOUT` has passed.
                return std::future::pending().await;
            }
        }
    }

    /// Fills the write buffer with queued messages, or with a keep-alive frame if the queue stays empty. A
    /// long message ends the batch: only its length prefix is buffered, and the caller writes its body
    /// directly.
    ///
    /// Returns whether the node is shutting down, and the batched messages. The caller keeps the messages
    /// until they are written, so that they still count against the send quota.
    async fn fill_write_buffer(
        &self,
        buffer: &mut Vec<u8>,
        shutdown: &mut watch::Receiver<bool>,
    ) -> (bool, Vec<Outgoing>) {
        buffer.clear();
        let mut leaving = false;
        let mut gathered = Vec::new();
        tokio::select! {
            biased;
            _ = shutdown.wait_for(|leaving| *leaving) => leaving = true,
            first = timeout(self.clocks.alive, self.link.outbox.next()) => match first {
                Ok(message) => self.append_message(buffer, message, &mut gathered),
                Err(_) => frame::append(buffer, &[]),
            }
        }
        while buffer.len() < GATHER && !gathered.last().is_some_and(is_long) {
            let Some(message) = self.link.outbox.try_next() else { break };
            self.append_message(buffer, message, &mut gathered);
        }
        (leaving, gathered)
    }

    fn append_message(&self, buffer: &mut Vec<u8>, message: Outgoing, gathered: &mut Vec<Outgoing>) {
        self.metrics.sent(Carrier::Direct, message.data.len());
        let append = if is_long(&message) { frame::append_length } else { frame::append };
        append(buffer, &message.data);
        gathered.push(message);
    }
}

/// Returns true if a message is large enough to be written directly instead of being copied into the write
/// buffer.
fn is_long(message: &Outgoing) -> bool {
    message.data.len() >= GATHER
}

impl Ending {
    /// Resolves when the driver or a shutdown ends the session.
    async fn wait_without_drain(&mut self) -> End {
        tokio::select! {
            _ = &mut self.cancel => End::Cancelled,
            _ = self.shutdown.wait_for(|leaving| *leaving) => End::Shutdown,
        }
    }

    /// Resolves when the session is cancelled or the node shuts down. On shutdown, it first gives the session
    /// time to send its queued messages.
    async fn wait_with_drain(&mut self) -> End {
        let end = self.wait_without_drain().await;
        if matches!(end, End::Shutdown) {
            sleep(DRAIN_TIMEOUT).await;
        }
        end
    }
}
