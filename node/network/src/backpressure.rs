//! Keeps the send queues below the multiplexer short.
//!
//! The kernel may accept megabytes that it cannot send yet, and the Noise layer another 192 KiB. Whatever they have
//! accepted is sent in order, so on a slow link a vote or a keep-alive would wait behind a download until the peer
//! gives up. Data that stays in the multiplexer takes turns with the other streams instead.

use libp2p::futures::{AsyncRead, AsyncWrite};
use libp2p::tcp::tokio::TcpStream;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// Limits the data that waits in the kernel without having been sent. Data in flight does not count, so the limit
/// does not slow down a fast link with a long round trip.
#[cfg(target_os = "linux")]
pub(super) fn limit_unsent_data(socket: TcpStream) -> TcpStream {
    const UNSENT_BYTES: u32 = 32 * 1024;
    if let Err(error) = socket2::SockRef::from(&socket.0).set_tcp_notsent_lowat(UNSENT_BYTES) {
        tracing::debug!(%error, "a socket's send queue could not be limited");
    }
    socket
}

/// Returns the socket unchanged, because `socket2` can limit unsent data only on Linux.
#[cfg(not(target_os = "linux"))]
pub(super) fn limit_unsent_data(socket: TcpStream) -> TcpStream {
    socket
}

/// A connection that accepts no more data until an unfinished flush has completed.
pub(super) struct Backpressure<C> {
    connection: C,
    is_flushing: bool,
}

impl<C> Backpressure<C> {
    pub(super) fn new(connection: C) -> Self {
        Self { connection, is_flushing: false }
    }
}

impl<C: AsyncRead + Unpin> AsyncRead for Backpressure<C> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.connection).poll_read(context, buffer)
    }
}

impl<C: AsyncWrite + Unpin> AsyncWrite for Backpressure<C> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.is_flushing {
            ready!(self.as_mut().poll_flush(context))?;
        }
        Pin::new(&mut self.connection).poll_write(context, data)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.connection).poll_flush(context);
        self.is_flushing = flushed.is_pending();
        flushed
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_close(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::socket_pair;
    use libp2p::futures::io::BufWriter;
    use libp2p::futures::{AsyncWriteExt, FutureExt};

    #[tokio::test]
    async fn a_buffering_layer_gets_no_more_data_while_the_socket_is_full() {
        let (near, _unread) = socket_pair().await;
        let mut connection = Backpressure::new(BufWriter::with_capacity(64 << 20, TcpStream(near)));
        connection.write_all(&vec![0; 32 << 20]).await.unwrap();
        assert!(connection.flush().now_or_never().is_none());
        assert!(connection.write(&[0]).now_or_never().is_none());
    }
}
