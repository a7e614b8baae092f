//! Ends a connection whose peer has vanished (P2P-13).
//!
//! A lost host, or a firewall that forgets a connection, closes no socket. The kernel would retransmit for a
//! quarter of an hour. Every peer sends keep-alives, so a socket on which nothing arrives is dead. Silence is
//! measured below the encryption and the streams, because on a slow link a keep-alive can wait for a long time
//! behind the data of other streams.
//!
//! TCP's own timeouts would not do: they differ between systems, and miss a frozen process or a stalled
//! proxy.

use libp2p::futures::{AsyncRead, AsyncWrite};
use libp2p::tcp::tokio::TcpStream;
use socket2::SockRef;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep};

/// How often the unread data is examined within the silence limit.
const CHECKS: u32 = 4;
/// The amount of unread data up to which new arrivals are noticed.
const PEEK_BYTES: usize = 256 * 1024;

/// A TCP socket whose reads and writes fail with `TimedOut` once the peer has been silent for too long.
pub(super) struct WatchedSocket {
    socket: TcpStream,
    silence_limit: Duration,
    received_at: Instant,
    /// The amount of unread data at the last check, or 0 after a read.
    unread_bytes: usize,
    /// Wakes the connection's task. It is rearmed only when it expires, which keeps reads cheap.
    timer: Pin<Box<Sleep>>,
}

impl WatchedSocket {
    pub(super) fn new(socket: TcpStream, silence_limit: Duration) -> Self {
        let timer = Box::pin(sleep(silence_limit / CHECKS));
        Self { socket, silence_limit, received_at: Instant::now(), unread_bytes: 0, timer }
    }

    fn poll_silence(&mut self, context: &mut Context<'_>) -> Poll<io::Error> {
        loop {
            ready!(self.timer.as_mut().poll(context));
            let now = Instant::now();
            let socket = SockRef::from(&self.socket.0);
            // New unread data means that this process has not read, and not that the peer is silent. Old unread
            // data proves nothing: yamux stops reading while a write is blocked, so it would hide a dead link.
            let unread_bytes = socket.peek(Vec::with_capacity(PEEK_BYTES).spare_capacity_mut()).unwrap_or(0);
            if unread_bytes > self.unread_bytes {
                self.unread_bytes = unread_bytes;
                self.received_at = now;
            }
            let deadline = self.received_at + self.silence_limit;
            if deadline > now {
                self.timer.as_mut().reset(deadline.min(now + self.silence_limit / CHECKS));
                continue;
            }
            // Discard the unsent data when the socket is dropped. If that fails, the kernel discards it later.
            let _ = socket.set_linger(Some(Duration::ZERO));
            let reason = format!("nothing arrived for {:?}", self.silence_limit);
            return Poll::Ready(io::Error::new(io::ErrorKind::TimedOut, reason));
        }
    }
}

impl AsyncRead for WatchedSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let read = Pin::new(&mut self.socket).poll_read(context, buffer);
        if read.is_pending() {
            return self.poll_silence(context).map(Err);
        }
        self.received_at = Instant::now();
        self.unread_bytes = 0;
        read
    }
}

impl AsyncWrite for WatchedSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write(context, data);
        // yamux stops reading while it cannot send a reply, so a blocked write must notice the silence too.
        if written.is_pending() {
            return self.poll_silence(context).map(Err);
        }
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_close(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::socket_pair;
    use libp2p::futures::{AsyncReadExt, AsyncWriteExt};
    use std::future::poll_fn;
    use synod_test_features::wait::DEADLINE;
    use tokio::io::AsyncWriteExt as _;
    use tokio::time::timeout;

    const LIMIT: Duration = Duration::from_millis(50);

    #[tokio::test]
    async fn p2p_13_reads_and_blocked_writes_fail_when_the_peer_is_silent() {
        let (near, _silent) = socket_pair().await;
        let mut socket = WatchedSocket::new(TcpStream(near), LIMIT);
        let written = timeout(DEADLINE, socket.write_all(&vec![0; 64 << 20])).await.unwrap();
        assert_eq!(written.unwrap_err().kind(), io::ErrorKind::TimedOut);
        let read = timeout(DEADLINE, socket.read(&mut [0])).await.unwrap();
        assert_eq!(read.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn a_peer_whose_data_has_arrived_during_a_pause_of_this_process_is_not_silent() {
        let (near, mut far) = socket_pair().await;
        far.write_all(b"alive").await.unwrap();
        near.readable().await.unwrap();
        let mut socket = WatchedSocket::new(TcpStream(near), DEADLINE);
        socket.received_at -= DEADLINE;
        socket.timer.as_mut().reset(Instant::now());
        assert!(timeout(LIMIT, poll_fn(|context| socket.poll_silence(context))).await.is_err());
    }

    #[tokio::test]
    async fn p2p_13_old_unread_data_does_not_keep_a_blocked_socket_alive() {
        let (near, mut far) = socket_pair().await;
        far.write_all(b"the last words").await.unwrap();
        near.readable().await.unwrap();
        let mut socket = WatchedSocket::new(TcpStream(near), LIMIT);
        let written = timeout(DEADLINE, socket.write_all(&vec![0; 64 << 20])).await.unwrap();
        assert_eq!(written.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
