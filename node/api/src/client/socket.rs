//! A socket whose reads end at a deadline, or when the caller gives up.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::Url;

/// How often a blocked read checks the deadline and the caller's flag.
const SLICE: Duration = Duration::from_millis(100);

/// Why a request has no answer.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// Nothing listens there, so nothing was sent.
    #[error("{0}")]
    Connect(io::Error),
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
}

#[derive(Debug)]
pub(super) struct Socket(TcpStream);

impl Socket {
    pub(super) fn connect(url: &Url, patience: Patience<'_>) -> Result<Self, HttpError> {
        let connected = url.connect(patience.timeout).and_then(|stream| {
            stream.set_nodelay(true)?;
            stream.set_read_timeout(Some(SLICE))?;
            stream.set_write_timeout(Some(patience.timeout))?;
            Ok(Self(stream))
        });
        connected.map_err(HttpError::Connect)
    }

    pub(super) fn write(&mut self, parts: &[&[u8]]) -> Result<(), HttpError> {
        self.0.write_all(&parts.concat()).map_err(HttpError::Broken)
    }

    /// Reads at least one byte, or none at the end of the stream.
    pub(super) fn read(&mut self, bytes: &mut [u8], patience: Patience<'_>) -> Result<usize, HttpError> {
        loop {
            if patience.interrupted.is_some_and(|flag| flag.load(Ordering::Relaxed)) {
                return Err(HttpError::Interrupted);
            }
            match self.0.read(bytes) {
                Ok(length) => return Ok(length),
                Err(error) if !is_pause(&error) => return Err(HttpError::Broken(error)),
                Err(_) if patience.begun.elapsed() < patience.timeout => {}
                Err(_) => return Err(HttpError::Timeout(patience.timeout)),
            }
        }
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

pub(super) fn cut_short() -> HttpError {
    HttpError::Broken(ErrorKind::UnexpectedEof.into())
}

fn is_pause(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted)
}
