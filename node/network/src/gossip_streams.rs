//! Notices a gossip stream that has failed while its connection works, and schedules a new connection (P2P-13).
//!
//! Gossipsub closes an inbound stream on which it cannot decode a frame, and reports nothing. The sender never reads
//! from that stream, so it does not notice either, and all its later gossip is lost. [`WatchedMuxer`] sees the failure
//! from either end. Only a new connection repairs it for good, because gossipsub reopens a stream at most four times.
//! Reconnecting interrupts votes, so [`Reconnections`] allows that once a minute for each peer.

use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use libp2p::PeerId;
use libp2p::core::muxing::{StreamMuxer, StreamMuxerEvent};
use libp2p::futures::{AsyncRead, AsyncWrite};
use libp2p::swarm::ConnectionId;
use tokio::sync::mpsc;

use super::name::PeerName;

/// The minimum interval between two reconnections to one peer.
const INTERVAL: Duration = Duration::from_mins(1);
/// The start of gossipsub's protocol names.
const GOSSIP_PROTOCOL: &[u8] = b"/meshsub/";
/// Each side names a stream's protocol within this many bytes. Anything that begins later is data.
const NAME_BYTES: usize = 32;
/// The negotiation of a stream's protocol has ended before this many bytes are written.
const NEGOTIATION_BYTES: usize = 256;

/// The connections whose gossip has failed, and the peers that were reconnected recently.
#[derive(Default)]
pub(super) struct Reconnections {
    failed: BTreeMap<PeerName, ConnectionId>,
    last: BTreeMap<PeerName, Instant>,
}

impl Reconnections {
    pub(super) fn note_failure(&mut self, peer: PeerName, connection: ConnectionId) {
        self.failed.insert(peer, connection);
    }

    /// Returns the connections to close now. Forgets those that are no longer active.
    pub(super) fn take_due(
        &mut self,
        now: Instant,
        mut is_active: impl FnMut(&PeerName, ConnectionId) -> bool,
    ) -> Vec<(PeerName, ConnectionId)> {
        self.last.retain(|_, time| now < *time + INTERVAL);
        self.failed.retain(|peer, connection| is_active(peer, *connection));
        let due: Vec<_> = self.failed.extract_if(.., |peer, _| !self.last.contains_key(peer)).collect();
        self.last.extend(due.iter().map(|(peer, _)| (*peer, now)));
        due
    }
}

/// A multiplexer that reports its peer when a gossip stream fails.
pub(super) struct WatchedMuxer<M> {
    muxer: M,
    peer: PeerId,
    failures: mpsc::Sender<PeerId>,
}

/// A stream of a [`WatchedMuxer`].
pub(super) struct WatchedStream<S> {
    stream: S,
    peer: PeerId,
    failures: mpsc::Sender<PeerId>,
    written: usize,
    /// True for a gossip stream until it has ended, or its failure has been reported.
    is_watched: bool,
}

impl<M> WatchedMuxer<M> {
    pub(super) fn new(muxer: M, peer: PeerId, failures: mpsc::Sender<PeerId>) -> Self {
        Self { muxer, peer, failures }
    }

    fn watch<S>(&self, stream: S) -> WatchedStream<S> {
        WatchedStream {
            stream,
            peer: self.peer,
            failures: self.failures.clone(),
            written: 0,
            is_watched: false,
        }
    }
}

impl<M: StreamMuxer<Substream: Unpin> + Unpin> StreamMuxer for WatchedMuxer<M> {
    type Substream = WatchedStream<M::Substream>;
    type Error = M::Error;

    fn poll_inbound(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Result<Self::Substream, M::Error>> {
        Pin::new(&mut self.muxer).poll_inbound(context).map_ok(|stream| self.watch(stream))
    }

    fn poll_outbound(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Result<Self::Substream, M::Error>> {
        Pin::new(&mut self.muxer).poll_outbound(context).map_ok(|stream| self.watch(stream))
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<(), M::Error>> {
        Pin::new(&mut self.muxer).poll_close(context)
    }

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<StreamMuxerEvent, M::Error>> {
        Pin::new(&mut self.muxer).poll(context)
    }
}

impl<S> WatchedStream<S> {
    fn report_failure(&mut self) {
        // If the queue is full, the next write reports the failure again.
        self.is_watched = self.failures.try_send(self.peer).is_err();
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for WatchedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        // A sender that ends its stream opens another one by itself.
        if matches!(read, Poll::Ready(Ok(0) | Err(_))) {
            self.is_watched = false;
        }
        read
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for WatchedStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.written < NAME_BYTES {
            self.is_watched |=
                data.windows(GOSSIP_PROTOCOL.len()).take(NAME_BYTES).any(|name| name == GOSSIP_PROTOCOL);
        }
        let is_sending_gossip = self.is_watched && self.written >= NEGOTIATION_BYTES;
        let written = Pin::new(&mut self.stream).poll_write(context, data)?;
        if let Poll::Ready(bytes) = written {
            self.written = self.written.saturating_add(bytes);
        }
        // The receiver writes nothing to a gossip stream, so reading loses no data, and shows whether it has closed.
        if is_sending_gossip
            && matches!(Pin::new(&mut self.stream).poll_read(context, &mut [0]), Poll::Ready(Ok(0)))
        {
            self.report_failure();
        }
        written.map(Ok)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.is_watched {
            self.report_failure();
        }
        Pin::new(&mut self.stream).poll_close(context)
    }
}

#[cfg(test)]
mod tests {
    use libp2p::futures::{AsyncReadExt, AsyncWriteExt};
    use libp2p::tcp::tokio::TcpStream;

    use super::*;
    use crate::tests::socket_pair;

    const GOSSIP: &[u8] = b"\x13/multistream/1.0.0\n\x0f/meshsub/1.3.0\n";
    const SYNC: &[u8] = b"\x13/multistream/1.0.0\n\x17/synod/aaaaaaaa/sync/1\n";

    /// Returns a stream that has named its protocol, the stream's other end, and the reported failures.
    async fn negotiated(protocol: &[u8]) -> (WatchedStream<TcpStream>, TcpStream, mpsc::Receiver<PeerId>) {
        let (near, far) = socket_pair().await;
        let (sender, failures) = mpsc::channel(1);
        let mut stream = WatchedMuxer::new((), PeerId::random(), sender).watch(TcpStream(near));
        stream.write_all(protocol).await.unwrap();
        (stream, TcpStream(far), failures)
    }

    #[tokio::test]
    async fn p2p_13_a_sender_notices_that_the_receiver_has_closed_its_gossip_stream() {
        for (protocol, is_reported) in [(GOSSIP, true), (SYNC, false)] {
            let (mut stream, mut far, mut failures) = negotiated(protocol).await;
            for _ in 0..3 {
                stream.write_all(&GOSSIP_PROTOCOL.repeat(NEGOTIATION_BYTES)).await.unwrap();
            }
            assert!(failures.try_recv().is_err());
            far.close().await.unwrap();
            stream.stream.0.readable().await.unwrap();
            stream.write_all(b"lost").await.unwrap();
            assert_eq!(failures.try_recv().is_ok(), is_reported);
        }
    }

    #[tokio::test]
    async fn p2p_13_a_stream_that_its_sender_has_ended_is_no_failure() {
        let (mut stream, mut far, mut failures) = negotiated(GOSSIP).await;
        far.close().await.unwrap();
        assert_eq!(stream.read(&mut [0]).await.unwrap(), 0);
        stream.close().await.unwrap();
        assert!(failures.try_recv().is_err());
    }

    #[test]
    fn p2p_13_a_peer_is_reconnected_once_a_minute_and_only_after_a_failure() {
        let peer = PeerName::from_bytes([1; 32]);
        let [first, second, third] = [1, 2, 3].map(ConnectionId::new_unchecked);
        let start = Instant::now();
        let mut reconnections = Reconnections::default();
        assert_eq!(reconnections.take_due(start, |_, _| true), []);
        reconnections.note_failure(peer, first);
        assert_eq!(reconnections.take_due(start, |_, _| true), [(peer, first)]);
        reconnections.note_failure(peer, second);
        assert_eq!(reconnections.take_due(start + INTERVAL / 2, |_, _| true), []);
        assert_eq!(reconnections.take_due(start + INTERVAL, |_, _| true), [(peer, second)]);
        reconnections.note_failure(peer, third);
        assert_eq!(reconnections.take_due(start + 2 * INTERVAL, |_, _| false), []);
    }
}
