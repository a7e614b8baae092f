//! A TCP socket, with or without TLS, whose reads end at a deadline or when the caller cancels them.

use std::cell::Cell;
use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rustls::{ClientConnection, StreamOwned};

use super::{TlsError, Url};

/// How often a blocked read checks the deadline and the cancellation flag.
const SLICE: Duration = Duration::from_millis(100);
/// A read that should block for one `SLICE` and takes this long shows that the process was suspended.
const SUSPENSION: Duration = Duration::from_secs(1);

thread_local! {
    /// The total time for which this thread was suspended during reads. A request may need several reads, and
    /// each of them has its own copy of the [`RequestTimeout`].
    static SUSPENDED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// The reason why an HTTP request failed.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The connection could not be opened, so nothing was sent.
    #[error("{0}")]
    Connect(io::Error),
    /// The URL's token would cross a network unencrypted, so nothing was sent.
    #[error("no token is sent over plain HTTP beyond loopback")]
    Exposed,
    /// The TLS handshake failed, so nothing was sent.
    #[error("no secure connection: {0}")]
    Tls(#[from] TlsError),
    /// The server rejected the request because the access token is missing or invalid.
    #[error("it demands a valid token (HTTP 401)")]
    Unauthorized,
    /// A proxy got no response from the node. The request may have been delivered.
    #[error("its proxy cannot reach it (HTTP {0})")]
    Gateway(String),
    /// A proxy rejected the request as too large, so the node did not receive it.
    #[error("HTTP 413: the request is too large")]
    TooLarge,
    /// The connection broke; the request may have been sent.
    #[error("the connection broke: {0}")]
    Broken(io::Error),
    /// No response arrived before the timeout.
    #[error("no answer within {} s", .0.as_secs())]
    Timeout(Duration),
    /// The caller cancelled the request.
    #[error("interrupted")]
    Interrupted,
    /// The response is not valid HTTP, or does not come from a Synod node.
    #[error("the answer is not from a Synod node: {0}")]
    Answer(String),
}

/// The deadline of one request, with an optional cancellation flag.
#[derive(Debug, Clone, Copy)]
pub struct RequestTimeout<'a> {
    begun: Instant,
    /// The value of [`SUSPENDED`] when the request began.
    suspended_before: Duration,
    timeout: Duration,
    interrupted: Option<&'a AtomicBool>,
}

impl<'a> RequestTimeout<'a> {
    /// Creates a deadline that expires `timeout` from now.
    pub fn of(timeout: Duration) -> Self {
        Self { begun: Instant::now(), suspended_before: SUSPENDED.get(), timeout, interrupted: None }
    }

    /// Adds a flag that cancels the request when set.
    #[must_use]
    pub fn with_cancel_flag(self, interrupted: &'a AtomicBool) -> Self {
        Self { interrupted: Some(interrupted), ..self }
    }

    /// Retries an I/O operation that blocks for at most `SLICE`, until it finishes, the deadline passes or
    /// the caller cancels.
    ///
    /// The time for which this process is suspended, for example by Ctrl-Z, does not count. Otherwise the request
    /// would time out as soon as the process continues, even if the response has arrived.
    pub(super) fn retry_until_deadline<T>(
        self,
        mut step: impl FnMut() -> io::Result<T>,
    ) -> Result<T, HttpError> {
        loop {
            if self.interrupted.is_some_and(|flag| flag.load(Ordering::Relaxed)) {
                return Err(HttpError::Interrupted);
            }
            let step_begun = Instant::now();
            match step() {
                Ok(result) => return Ok(result),
                Err(error) if !is_retryable(&error) => return Err(HttpError::Broken(error)),
                Err(_) => {}
            }
            let step_time = step_begun.elapsed();
            if step_time >= SUSPENSION {
                SUSPENDED.set(SUSPENDED.get() + step_time - SLICE);
            }
            let suspended = SUSPENDED.get().saturating_sub(self.suspended_before);
            if self.begun.elapsed().saturating_sub(suspended) >= self.timeout {
                return Err(HttpError::Timeout(self.timeout));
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
    pub(super) fn connect(url: &Url, time_limit: RequestTimeout<'_>) -> Result<Self, HttpError> {
        if url.would_expose_credentials() {
            return Err(HttpError::Exposed);
        }
        let session = url.roots().map(|roots| roots.session(url.host())).transpose()?;
        let connected = url.connect(time_limit.timeout).and_then(|stream| {
            stream.set_nodelay(true)?;
            stream.set_read_timeout(Some(SLICE))?;
            stream.set_write_timeout(Some(time_limit.timeout))?;
            Ok(stream)
        });
        let mut stream = connected.map_err(HttpError::Connect)?;
        let Some(mut session) = session else { return Ok(Self::Plain(stream)) };
        while session.is_handshaking() {
            time_limit
                .retry_until_deadline(|| session.complete_io(&mut stream))
                .map_err(classify_handshake_error)?;
        }
        Ok(Self::Secure(Box::new(StreamOwned::new(session, stream))))
    }

    pub(super) fn send(&mut self, bytes: &[u8]) -> Result<(), HttpError> {
        self.write_all(bytes).and_then(|()| self.flush()).map_err(HttpError::Broken)
    }

    /// Reads at least one byte into `buffer`. Returns 0 at the end of the stream.
    pub(super) fn receive(
        &mut self,
        buffer: &mut [u8],
        time_limit: RequestTimeout<'_>,
    ) -> Result<usize, HttpError> {
        time_limit.retry_until_deadline(|| self.read(buffer))
    }
}

/// A read blocks for at most [`SLICE`]. It then fails with `WouldBlock`, as it does after a signal.
impl Read for Socket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = match self {
            Self::Plain(stream) => stream.read(buffer),
            Self::Secure(stream) => stream.read(buffer),
        };
        read.map_err(|error| if is_retryable(&error) { ErrorKind::WouldBlock.into() } else { error })
    }
}

impl Write for Socket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(stream) => stream.write(bytes),
            Self::Secure(stream) => stream.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(stream) => stream.flush(),
            Self::Secure(stream) => stream.flush(),
        }
    }
}

fn classify_handshake_error(error: HttpError) -> HttpError {
    let HttpError::Broken(error) = error else { return error };
    error.downcast::<rustls::Error>().map_or_else(HttpError::Connect, |error| HttpError::Tls(error.into()))
}

/// Returns the error for a URL or a token that no request can carry. Nothing was sent.
pub(super) fn invalid_request_error(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> HttpError {
    HttpError::Connect(io::Error::new(ErrorKind::InvalidInput, error))
}

pub(super) fn unexpected_eof_error() -> HttpError {
    HttpError::Broken(ErrorKind::UnexpectedEof.into())
}

fn is_retryable(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a read that blocks once, for `pause`, and then succeeds.
    fn read_after(pause: Duration) -> impl FnMut() -> io::Result<()> {
        let mut has_blocked = false;
        move || {
            if has_blocked {
                return Ok(());
            }
            has_blocked = true;
            std::thread::sleep(pause);
            Err(ErrorKind::Interrupted.into())
        }
    }

    #[test]
    fn a_suspension_of_the_process_does_not_use_up_the_timeout_of_any_read() {
        let time_limit = RequestTimeout::of(SUSPENSION);
        let first = time_limit.retry_until_deadline(read_after(SUSPENSION));
        assert!(first.is_ok(), "{first:?}");
        let second = time_limit.retry_until_deadline(read_after(Duration::ZERO));
        assert!(second.is_ok(), "{second:?}");
    }

    #[test]
    fn a_suspension_does_not_extend_a_later_request() {
        SUSPENDED.set(Duration::from_secs(3_600));
        let time_limit = RequestTimeout::of(SLICE / 2);
        std::thread::sleep(SLICE);
        let result = time_limit.retry_until_deadline(read_after(Duration::ZERO));
        assert!(matches!(result, Err(HttpError::Timeout(_))), "{result:?}");
    }
}
