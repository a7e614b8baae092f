//! Provides the node's clocks. The deterministic crates never read the time, and all time that consensus uses
//! comes from this module.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use synod_consensus_core::Time;
use synod_types::UnixMillis;

use crate::rpc::types::TestTimeView;
use crate::{faults, test_time};

/// A monotonic clock that starts at zero when the node starts, together with the system's wall clock.
#[derive(Debug, Clone, Copy)]
pub(super) struct Clock {
    start: Instant,
}

impl Clock {
    /// Creates a clock whose monotonic time starts now.
    pub(super) fn start() -> Self {
        Self { start: Instant::now() }
    }

    /// Returns the monotonic time since the clock was started.
    pub(super) fn now(&self) -> Time {
        Time(u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX))
    }

    /// Returns the wall-clock time, including any offset set on a test network.
    pub(super) fn wall(&self) -> UnixMillis {
        let now = system_time();
        UnixMillis(
            now.0
                .saturating_add(test_time::view(now).ahead_ms)
                .saturating_add_signed(faults::clock_offset_ms()),
        )
    }

    /// Returns the adjustment that a test network has applied to the wall clock.
    pub(super) fn test_time(&self) -> TestTimeView {
        test_time::view(system_time())
    }

    /// Converts `time` to the system's monotonic clock.
    pub(super) fn instant(&self, time: Time) -> Instant {
        self.start + Duration::from_micros(time.0)
    }
}

fn system_time() -> UnixMillis {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    UnixMillis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
