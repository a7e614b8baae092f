//! Ends a connection whose peer has vanished (P2P-13).
//!
//! A lost host, or a firewall that forgets a connection, closes no socket. The kernel would retransmit for a
//! quarter of an hour. Every peer sends keep-alives, so a socket on which nothing arrives is dead. Silence is
//! measured below the encryption and the streams, because on a slow link a keep-alive can wait for a long time
//! behind the data of other streams.

use libp2p::futures::{AsyncRead, AsyncWrite};
use libp2p::tcp::tokio::TcpStream;
use socket2::SockRef;
use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep};

/// A TCP socket whose reads and writes fail with `TimedOut` once the peer has been silent for too long.
pub(super) struct WatchedSocket {
    socket: TcpStream,
    silence_limit: Duration,
    received_at: Instant,
    /// Wakes the connection's task. It is rearmed only when it expires, which keeps reads cheap.
    timer: Pin<Box<Sleep>>,
}

impl WatchedSocket {
    pub(super) fn new(socket: TcpStream, silence_limit: Duration) -> Self {
        Self { socket, silence_limit, received_at: Instant::now(), timer: Box::pin(sleep(silence_limit)) }
    }

    fn poll_silence(&mut self, context: &mut Context<'_>) -> Poll<io::Error> {
        loop {
            ready!(self.timer.as_mut().poll(context));
            let now = Instant::now();
            let socket = SockRef::from(&self.socket.0);
            // Unread data means that this process has stalled, and not the peer.
            if matches!(socket.peek(&mut [MaybeUninit::uninit()]), Ok(1)) {
                self.received_at = now;
            }
            let deadline = self.received_at + self.silence_limit;
            if deadline > now {
                self.timer.as_mut().reset(deadline);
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
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::tests::{DEADLINE, socket_pair};
    use libp2p::futures::{AsyncReadExt, AsyncWriteExt};
    use std::future::poll_fn;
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
    async fn a_peer_whose_data_is_still_unread_is_not_silent() {
        let (near, mut far) = socket_pair().await;
        far.write_all(b"alive").await.unwrap();
        near.readable().await.unwrap();
        let mut socket = WatchedSocket::new(TcpStream(near), LIMIT);
        assert!(timeout(4 * LIMIT, poll_fn(|context| socket.poll_silence(context))).await.is_err());
    }
}
