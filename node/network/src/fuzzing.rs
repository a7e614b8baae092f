//! Gives the fuzz targets in `testnet/fuzz` access to this crate's private decoders. Nothing here opens a
//! socket. The functions are `#[inline]`, so only a crate that calls them compiles them.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use alloy_primitives::B256;
use libp2p::futures::{AsyncRead, AsyncWrite};
use tokio::sync::watch;

pub use crate::discovery::fuzzing::address_response;
use crate::frame::Hello;
use crate::{AdmissionPolicy, PeerName, handshake};

/// The timeout for each frame. It is never reached, because all bytes are ready.
const TIME_LIMIT: Duration = Duration::from_mins(1);

/// The result of opening a direct stream.
#[derive(Debug)]
pub struct Opening {
    /// The frames that the node sent.
    pub sent: Vec<u8>,
    /// True if the node keeps the connection.
    pub is_kept: bool,
}

/// Decodes and re-encodes the body of a hello frame.
#[inline]
pub fn hello(bytes: &[u8]) -> Option<Vec<u8>> {
    Hello::decode(bytes).ok().map(|hello| hello.encode())
}

/// Exchanges hellos and performs the admission handshake, with a peer that sends `received` and then closes
/// the stream.
#[inline]
pub async fn open_stream(received: &[u8], genesis: B256, peer: PeerName, policy: AdmissionPolicy) -> Opening {
    let mut stream = Recorded { received, sent: Vec::new() };
    let (_sender, policy) = watch::channel(policy);
    let is_kept = Hello::ours(genesis).exchange(&mut stream, TIME_LIMIT).await.is_ok()
        && handshake::exchange(&mut stream, &policy, genesis, peer, TIME_LIMIT).await.is_ok();
    Opening { sent: stream.sent, is_kept }
}

/// A stream that reads from a slice, and records what is written to it.
struct Recorded<'a> {
    received: &'a [u8],
    sent: Vec<u8>,
}

impl AsyncRead for Recorded<'_> {
    #[inline]
    fn poll_read(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        Poll::Ready(io::Read::read(&mut self.received, buffer))
    }
}

impl AsyncWrite for Recorded<'_> {
    #[inline]
    fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.sent.extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    #[inline]
    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    #[inline]
    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
