//! Ends a request at its deadline, or when the caller cancels it.

use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::HttpError;

/// How often a blocked caller checks the deadline and the cancellation flag.
pub(super) const SLICE: Duration = Duration::from_millis(100);
/// A step that should block for one `SLICE` and takes this long shows that the process was suspended.
const SUSPENSION: Duration = Duration::from_secs(1);

/// The deadline of one request, with an optional cancellation flag.
#[derive(Debug, Clone, Copy)]
pub struct RequestTimeout<'a> {
    begun: Instant,
    timeout: Duration,
    interrupted: Option<&'a AtomicBool>,
}

impl<'a> RequestTimeout<'a> {
    /// Creates a deadline that expires `timeout` from now.
    pub fn of(timeout: Duration) -> Self {
        Self { begun: Instant::now(), timeout, interrupted: None }
    }

    /// Adds a flag that cancels the request when set.
    #[must_use]
    pub fn with_cancel_flag(self, interrupted: &'a AtomicBool) -> Self {
        Self { interrupted: Some(interrupted), ..self }
    }

    pub(super) fn check_not_cancelled(self) -> Result<(), HttpError> {
        if self.interrupted.is_some_and(|flag| flag.load(Ordering::Relaxed)) {
            return Err(HttpError::Interrupted);
        }
        Ok(())
    }

    /// Retries an operation that blocks for at most [`SLICE`], until it finishes, the deadline passes or the caller
    /// cancels.
    ///
    /// The time for which this process is suspended, for example by Ctrl-Z, does not count. Otherwise the request
    /// would time out as soon as the process continues, even if the response has arrived.
    pub(super) fn retry_until_deadline<T>(
        self,
        mut step: impl FnMut() -> io::Result<T>,
    ) -> Result<T, HttpError> {
        let mut suspended = Duration::ZERO;
        loop {
            self.check_not_cancelled()?;
            let step_begun = Instant::now();
            match step() {
                Ok(result) => return Ok(result),
                Err(error) if !is_retryable(&error) => return Err(HttpError::Broken(error)),
                Err(_) => {}
            }
            let step_time = step_begun.elapsed();
            if step_time >= SUSPENSION {
                suspended += step_time - SLICE;
            }
            if self.begun.elapsed().saturating_sub(suspended) >= self.timeout {
                return Err(HttpError::Timeout(self.timeout));
            }
        }
    }
}

fn is_retryable(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suspension_of_the_process_does_not_use_up_the_timeout() {
        let mut has_blocked = false;
        let result = RequestTimeout::of(SUSPENSION).retry_until_deadline(|| {
            if has_blocked {
                return Ok(());
            }
            has_blocked = true;
            std::thread::sleep(SUSPENSION);
            Err(ErrorKind::Interrupted.into())
        });
        std::assert_matches!(result, Ok(()));
    }
}
