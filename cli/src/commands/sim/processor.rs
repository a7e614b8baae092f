//! Measures a thread's CPU time, which does not depend on how busy the machine is.

use std::time::{Duration, Instant};

/// A stopwatch for the CPU time of the thread that created it.
pub(super) struct Clock {
    begun: Instant,
    on_processor: Option<Duration>,
}

impl Clock {
    pub(super) fn start() -> Self {
        Self { begun: Instant::now(), on_processor: on_processor() }
    }

    /// Returns the CPU time since the clock was started, or the wall-clock time if the system does not report
    /// CPU time.
    pub(super) fn spent(&self) -> Duration {
        let on_processor = self.on_processor.zip(on_processor());
        on_processor.map_or_else(|| self.begun.elapsed(), |(before, now)| now.saturating_sub(before))
    }
}

/// Returns the current thread's total CPU time, which Linux reports in nanoseconds.
fn on_processor() -> Option<Duration> {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    text.split_whitespace().next()?.parse().ok().map(Duration::from_nanos)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_that_sleeps_is_on_no_processor() {
        let clock = Clock::start();
        std::thread::sleep(Duration::from_millis(50));
        let spent = clock.spent();
        assert!(clock.on_processor.is_none() || spent < Duration::from_millis(40), "{spent:?}");
    }
}
