//! Measures a thread's CPU time, which does not depend on how busy the machine is.

use std::time::{Duration, Instant};

/// A stopwatch for the CPU time of the thread that created it.
pub(super) struct Clock {
    begun: Instant,
    on_processor: Option<Duration>,
}

impl Clock {
    pub(super) fn start() -> Self {
        Self { begun: Instant::now(), on_processor: thread_cpu_time() }
    }

    /// Returns the CPU time since the clock was started, or the wall-clock time if the system does not report
    /// CPU time.
    pub(super) fn elapsed_cpu_time(&self) -> Duration {
        let on_processor = self.on_processor.zip(thread_cpu_time());
        on_processor.map_or_else(|| self.begun.elapsed(), |(before, now)| now.saturating_sub(before))
    }
}

/// Returns the current thread's total CPU time, which Linux reports in nanoseconds.
fn thread_cpu_time() -> Option<Duration> {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    text.split_whitespace().next()?.parse().ok().map(Duration::from_nanos)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sleeping_thread_accumulates_almost_no_cpu_time() {
        let clock = Clock::start();
        std::thread::sleep(Duration::from_millis(50));
        let spent = clock.elapsed_cpu_time();
        assert!(clock.on_processor.is_none() || spent < Duration::from_millis(40), "{spent:?}");
    }
}
