//! A TCP listener that retries failed accepts and logs them at a limited rate.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use synod_network::listen::bind;
use tokio::net::TcpStream;

/// The pause after a failed accept. Other connections may have closed by then, and freed their descriptors.
const PAUSE: Duration = Duration::from_millis(100);
/// Failed accepts are logged at most this often.
const LOG_PAUSE: Duration = Duration::from_mins(1);

/// A TCP listener that retries failed accepts.
#[derive(Debug)]
pub(crate) struct Listener {
    /// The listener's name in the log.
    name: &'static str,
    inner: tokio::net::TcpListener,
    address: SocketAddr,
    logged_at: Option<Instant>,
}

impl Listener {
    /// Binds the listener. Must be called inside a tokio runtime.
    ///
    /// # Errors
    /// Fails if the address is in use or does not belong to this machine.
    pub(crate) fn open(name: &'static str, address: SocketAddr) -> io::Result<Self> {
        let listener = bind(address)?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        Ok(Self { name, inner: tokio::net::TcpListener::from_std(listener)?, address, logged_at: None })
    }

    /// Returns the address to which the listener is bound.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Waits for the next connection, and returns it with the client's IP address.
    pub(crate) async fn accept(&mut self) -> (TcpStream, IpAddr) {
        loop {
            match self.inner.accept().await {
                Ok((socket, peer)) => return (socket, peer.ip().to_canonical()),
                Err(error) => {
                    if self.logged_at.is_none_or(|at| at.elapsed() >= LOG_PAUSE) {
                        self.logged_at = Some(Instant::now());
                        tracing::warn!(listener = self.name, %error, "a connection could not be accepted");
                    }
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }
}
