//! Stream multiplexing with yamux and a bounded receive window.
//!
//! libp2p's own yamux wrapper does not expose the window size, so a fast peer could make one connection
//! buffer up to 1 GiB. This wrapper speaks the same protocol, sets the window, and gives closing a deadline.

use libp2p::core::muxing::{StreamMuxer, StreamMuxerEvent};
use libp2p::core::upgrade::{InboundConnectionUpgrade, OutboundConnectionUpgrade, UpgradeInfo};
use libp2p::futures::{AsyncRead, AsyncWrite};
use std::collections::VecDeque;
use std::future::{Ready, ready};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;
use std::{io, iter, pin::Pin};
use tokio::time::{Sleep, sleep};
use yamux::{Connection, ConnectionError, DEFAULT_CREDIT, Mode, Stream};

use super::backpressure::Backpressure;
use super::config::{KIB, MIB};

/// How many streams a peer may hold open on one connection. Honest peers need one for direct messages, one
/// each way for gossip, and some for requests.
pub(super) const STREAMS: usize = 32;
/// The total number of bytes by which a connection's streams may grow their receive windows beyond 256 KiB
/// each. It lets the transactions of a full block cross an intercontinental link in one round trip.
const GROWTH: usize = 4 * MIB;
/// The total receive window of one connection: the bytes that may be in flight or buffered for all of its
/// streams.
pub(super) const WINDOW: usize = STREAMS * DEFAULT_CREDIT as usize + GROWTH;

/// The maximum size of an outgoing yamux frame. Such a frame fits in one Noise message, and needs a quarter
/// of the system calls of the default size.
pub(super) const PIECE: usize = 60 * KIB;

/// How long a connection may take to close gracefully before its socket is dropped.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);

/// The libp2p upgrade that adds yamux multiplexing to an encrypted connection.
#[derive(Clone, Debug)]
pub(super) struct Multiplexer(yamux::Config);

impl Multiplexer {
    pub(super) fn new() -> Self {
        let mut config = yamux::Config::default();
        // The order matters: yamux refuses a window below 256 KiB for each stream.
        config.set_max_num_streams(STREAMS);
        config.set_max_connection_receive_window(Some(WINDOW));
        config.set_split_send_size(PIECE);
        Self(config)
    }
}

impl UpgradeInfo for Multiplexer {
    type Info = &'static str;
    type InfoIter = iter::Once<&'static str>;

    fn protocol_info(&self) -> Self::InfoIter {
        iter::once("/yamux/1.0.0")
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> InboundConnectionUpgrade<C> for Multiplexer {
    type Output = Muxer<C>;
    type Error = io::Error;
    type Future = Ready<io::Result<Muxer<C>>>;

    fn upgrade_inbound(self, socket: C, _: &'static str) -> Self::Future {
        ready(Ok(Muxer::new(socket, self.0, Mode::Server)))
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> OutboundConnectionUpgrade<C> for Multiplexer {
    type Output = Muxer<C>;
    type Error = io::Error;
    type Future = Ready<io::Result<Muxer<C>>>;

    fn upgrade_outbound(self, socket: C, _: &'static str) -> Self::Future {
        ready(Ok(Muxer::new(socket, self.0, Mode::Client)))
    }
}

/// A multiplexed yamux connection.
pub(super) struct Muxer<C> {
    connection: Connection<Backpressure<C>>,
    /// Inbound streams that have not been accepted yet, at most [`STREAMS`]. They must be buffered, because
    /// polling the connection for data also yields new streams.
    opened: VecDeque<Stream>,
    /// The waker of the task that is waiting for an inbound stream.
    waiting: Option<Waker>,
    close_deadline: Option<Pin<Box<Sleep>>>,
}

impl<C: AsyncRead + AsyncWrite + Unpin> Muxer<C> {
    fn new(socket: C, config: yamux::Config, mode: Mode) -> Self {
        Self {
            connection: Connection::new(Backpressure::new(socket), config, mode),
            opened: VecDeque::new(),
            waiting: None,
            close_deadline: None,
        }
    }

    fn poll_next_inbound(&mut self, context: &mut Context<'_>) -> Poll<Result<Stream, ConnectionError>> {
        let next = ready!(self.connection.poll_next_inbound(context));
        Poll::Ready(next.unwrap_or(Err(ConnectionError::Closed)))
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> StreamMuxer for Muxer<C> {
    type Substream = Stream;
    type Error = ConnectionError;

    fn poll_inbound(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Result<Stream, ConnectionError>> {
        if let Some(stream) = self.opened.pop_front() {
            return Poll::Ready(Ok(stream));
        }
        let next = self.poll_next_inbound(context);
        if next.is_pending() {
            self.waiting = Some(context.waker().clone());
        }
        next
    }

    fn poll_outbound(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Result<Stream, ConnectionError>> {
        self.connection.poll_new_outbound(context)
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<(), ConnectionError>> {
        if let Poll::Ready(closed) = self.connection.poll_close(context) {
            return Poll::Ready(closed);
        }
        // A graceful close waits for space in the send buffer, which a dead peer never frees. Meanwhile libp2p
        // would count the peer as connected, and would not dial it (P2P-13).
        let deadline = self.close_deadline.get_or_insert_with(|| Box::pin(sleep(CLOSE_TIMEOUT)));
        deadline.as_mut().poll(context).map(Ok)
    }

    fn poll(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Result<StreamMuxerEvent, ConnectionError>> {
        let stream = ready!(self.poll_next_inbound(context))?;
        // Dropping a stream that is one too many resets it.
        if self.opened.len() < STREAMS {
            self.opened.push_back(stream);
        }
        if let Some(waiting) = self.waiting.take() {
            waiting.wake();
        }
        // There may be more to read. The task is woken again, after the others.
        context.waker().wake_by_ref();
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::socket_pair;
    use libp2p::futures::AsyncReadExt;
    use libp2p::tcp::tokio::TcpStream as Socket;
    use std::future::poll_fn;
    use synod_test_features::wait::DEADLINE;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt};
    use tokio::net::TcpStream;

    const DATA: u8 = 0;
    const WINDOW_UPDATE: u8 = 1;
    const PING: u8 = 2;
    const SYN: u16 = 1;
    const ACK: u16 = 2;

    fn header(kind: u8, flags: u16, stream: u32, length: u32) -> [u8; 12] {
        let mut header = [0; 12];
        header[1] = kind;
        header[2..4].copy_from_slice(&flags.to_be_bytes());
        header[4..8].copy_from_slice(&stream.to_be_bytes());
        header[8..].copy_from_slice(&length.to_be_bytes());
        header
    }

    /// Starts a yamux server that reads everything from its first stream, and returns the client's socket.
    async fn eager_reader() -> TcpStream {
        let (socket, peer) = socket_pair().await;
        let mut muxer = Multiplexer::new().upgrade_inbound(Socket(socket), "/yamux/1.0.0").await.unwrap();
        tokio::spawn(async move {
            let mut stream = poll_fn(|context| Pin::new(&mut muxer).poll_inbound(context)).await.unwrap();
            tokio::spawn(async move {
                let mut buffer = vec![0; 65_536];
                while stream.read(&mut buffer).await.is_ok_and(|read| read > 0) {}
            });
            poll_fn(|context| Pin::new(&mut muxer).poll(context)).await.map(drop)
        });
        peer
    }

    /// Simulates a high-latency peer that sends as fast as its receive window allows, and checks that the
    /// window stays bounded. yamux enlarges a stream's window whenever it is used up within two round trips,
    /// by default up to 1 GiB.
    #[tokio::test]
    async fn p2p_7_the_window_of_a_fast_peer_from_far_away_grows_to_its_bound_and_no_further() {
        let mut peer = eager_reader().await;
        let mut credit = DEFAULT_CREDIT;
        let mut sent = 0_usize;
        let mut is_far = false;
        peer.write_all(&header(WINDOW_UPDATE, SYN, 1, 0)).await.unwrap();
        while sent < 16 * WINDOW {
            if is_far && credit > 0 {
                let length = credit.min(1 << 20);
                peer.write_all(&header(DATA, 0, 1, length)).await.unwrap();
                peer.write_all(&vec![0; length as usize]).await.unwrap();
                credit -= length;
                sent += length as usize;
                continue;
            }
            let mut heard = [0; 12];
            tokio::time::timeout(DEADLINE, peer.read_exact(&mut heard)).await.expect("a frame").unwrap();
            let length = u32::from_be_bytes(heard[8..].try_into().unwrap());
            match heard[1] {
                WINDOW_UPDATE => credit += length,
                PING if heard[2..4] == SYN.to_be_bytes() => {
                    tokio::time::sleep(Duration::from_millis(300)).await;
                    peer.write_all(&header(PING, ACK, 0, length)).await.unwrap();
                    is_far = true;
                }
                _ => {}
            }
            assert!(credit as usize <= DEFAULT_CREDIT as usize + GROWTH, "a window of {credit} bytes");
        }
    }

    #[tokio::test]
    async fn p2p_13_a_close_ends_although_the_peer_never_reads() {
        let (mut socket, _dead) = socket_pair().await;
        let filling = vec![0; MIB];
        while tokio::time::timeout(CLOSE_TIMEOUT, socket.write_all(&filling)).await.is_ok() {}
        let mut muxer = Multiplexer::new().upgrade_inbound(Socket(socket), "/yamux/1.0.0").await.unwrap();
        let closing = poll_fn(|context| Pin::new(&mut muxer).poll_close(context));
        tokio::time::timeout(DEADLINE, closing).await.expect("the close ends").unwrap();
    }

    #[test]
    fn p2p_7_a_connections_streams_hold_twelve_mebibytes_at_most() {
        assert_eq!(WINDOW, 12 * MIB);
    }
}
