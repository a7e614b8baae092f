//! The node's clocks. Outside the pure crates, consensus time is read only here.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use synod_consensus_core::Time;
use synod_types::UnixMillis;

use crate::rpc::types::TestTimeView;
use crate::{faults, test_time};

/// A monotonic clock that starts at zero with the node, and the system's wall clock.
#[derive(Debug, Clone, Copy)]
pub(super) struct Clock {
    start: Instant,
}

impl Clock {
    /// A clock that starts now.
    pub(super) fn start() -> Self {
        Self { start: Instant::now() }
    }

    /// Monotonic time.
    pub(super) fn now(&self) -> Time {
        Time(u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX))
    }

    /// Wall time, as the system has it. A test network can shift it.
    pub(super) fn wall(&self) -> UnixMillis {
        let now = system_time();
        UnixMillis(
            now.0.saturating_add(test_time::view(now).ahead_ms).saturating_add_signed(faults::clock_ms()),
        )
    }

    /// How a test network's time was moved.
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
