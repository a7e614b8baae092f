//! A socket, plain or with TLS, whose reads end at a deadline, or when the caller gives up.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rustls::{ClientConnection, StreamOwned};

use super::{TlsError, Url};

/// How often a blocked read checks the deadline and the caller's flag.
const SLICE: Duration = Duration::from_millis(100);

/// Why a request has no answer.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// Nothing listens there, so nothing was sent.
    #[error("{0}")]
    Connect(io::Error),
    /// The URL's token would cross a network unencrypted, so nothing was sent.
    #[error("no token is sent over plain HTTP beyond loopback")]
    Exposed,
    /// The handshake failed, so nothing was sent.
    #[error("no secure connection: {0}")]
    Tls(#[from] TlsError),
    /// The request was turned away for its token, or for having none.
    #[error("it demands a valid token (HTTP 401)")]
    Unauthorized,
    /// A proxy got no answer from its node; the request may have been sent.
    #[error("its proxy cannot reach it (HTTP {0})")]
    Gateway(String),
    /// A proxy refused the request for its size, so the node did not get it.
    #[error("HTTP 413: the request is too large")]
    TooLarge,
    /// The connection broke; the request may have been sent.
    #[error("the connection broke: {0}")]
    Broken(io::Error),
    /// No answer in time.
    #[error("no answer within {} s", .0.as_secs())]
    Timeout(Duration),
    /// The caller gave up.
    #[error("interrupted")]
    Interrupted,
    /// The answer is not HTTP, or not from a node.
    #[error("the answer is not from a Synod node: {0}")]
    Answer(String),
}

/// How long one exchange may take.
#[derive(Debug, Clone, Copy)]
pub struct Patience<'a> {
    begun: Instant,
    timeout: Duration,
    interrupted: Option<&'a AtomicBool>,
}

impl<'a> Patience<'a> {
    /// So long from now on.
    pub fn of(timeout: Duration) -> Self {
        Self { begun: Instant::now(), timeout, interrupted: None }
    }

    /// The same, but only until this flag is set.
    #[must_use]
    pub fn unless(self, interrupted: &'a AtomicBool) -> Self {
        Self { interrupted: Some(interrupted), ..self }
    }

    /// Repeats a step that waits for one slice, until it has a result.
    fn wait_for<T>(self, mut step: impl FnMut() -> io::Result<T>) -> Result<T, HttpError> {
        loop {
            if self.interrupted.is_some_and(|flag| flag.load(Ordering::Relaxed)) {
                return Err(HttpError::Interrupted);
            }
            match step() {
                Ok(result) => return Ok(result),
                Err(error) if !is_pause(&error) => return Err(HttpError::Broken(error)),
                Err(_) if self.begun.elapsed() < self.timeout => {}
                Err(_) => return Err(HttpError::Timeout(self.timeout)),
            }
        }
    }
}

#[derive(Debug)]
pub(super) enum Socket {
    Plain(TcpStream),
    Secure(Box<StreamOwned<ClientConnection, TcpStream>>),
}

impl Socket {
    pub(super) fn connect(url: &Url, patience: Patience<'_>) -> Result<Self, HttpError> {
        if url.would_expose_credentials() {
            return Err(HttpError::Exposed);
        }
        let session = url.roots().map(|roots| roots.session(url.host())).transpose()?;
        let connected = url.connect(patience.timeout).and_then(|stream| {
            stream.set_nodelay(true)?;
            stream.set_read_timeout(Some(SLICE))?;
            stream.set_write_timeout(Some(patience.timeout))?;
            Ok(stream)
        });
        let mut stream = connected.map_err(HttpError::Connect)?;
        let Some(mut session) = session else { return Ok(Self::Plain(stream)) };
        while session.is_handshaking() {
            patience.wait_for(|| session.complete_io(&mut stream)).map_err(of_handshake)?;
        }
        Ok(Self::Secure(Box::new(StreamOwned::new(session, stream))))
    }

    pub(super) fn write(&mut self, parts: &[&[u8]]) -> Result<(), HttpError> {
        let written = match self {
            Self::Plain(stream) => stream.write_all(&parts.concat()),
            Self::Secure(stream) => stream.write_all(&parts.concat()).and_then(|()| stream.flush()),
        };
        written.map_err(HttpError::Broken)
    }

    /// Reads at least one byte, or none at the end of the stream.
    pub(super) fn read(&mut self, bytes: &mut [u8], patience: Patience<'_>) -> Result<usize, HttpError> {
        patience.wait_for(|| match self {
            Self::Plain(stream) => stream.read(bytes),
            Self::Secure(stream) => stream.read(bytes),
        })
    }

    pub(super) fn fill(&mut self, mut bytes: &mut [u8], patience: Patience<'_>) -> Result<(), HttpError> {
        while !bytes.is_empty() {
            match self.read(bytes, patience)? {
                0 => return Err(cut_short()),
                length => bytes = &mut bytes[length..],
            }
        }
        Ok(())
    }
}

fn of_handshake(error: HttpError) -> HttpError {
    let HttpError::Broken(error) = error else { return error };
    error.downcast::<rustls::Error>().map_or_else(HttpError::Connect, |error| HttpError::Tls(error.into()))
}

pub(super) fn cut_short() -> HttpError {
    HttpError::Broken(ErrorKind::UnexpectedEof.into())
}

fn is_pause(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted)
}
