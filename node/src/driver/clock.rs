//! Provides the node's clocks. The deterministic crates never read the time, and all time that consensus uses
//! comes from this module.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use synod_api::types::TestTimeView;
use synod_consensus_core::Time;
use synod_types::UnixMillis;

use crate::test_network::{self, faults};

/// The smallest change of the wall clock against the monotonic clock that counts as a jump, in milliseconds.
const JUMP_MS: u64 = 2_000;

/// A monotonic clock that starts at zero when the node starts, together with the system's wall clock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Clock {
    start: Instant,
}

impl Clock {
    /// Creates a clock whose monotonic time starts now.
    pub(crate) fn start() -> Self {
        Self { start: Instant::now() }
    }

    /// Returns the monotonic time since the clock was started.
    pub(crate) fn now(&self) -> Time {
        Time(u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX))
    }

    /// Returns the wall-clock time, including any offset set on a test network.
    pub(crate) fn wall(&self) -> UnixMillis {
        let (wall, ahead_ms) = self.wall_and_test_offset();
        UnixMillis(wall.0.saturating_add(ahead_ms))
    }

    /// Returns the wall-clock time without the offset of a test network, and that offset in milliseconds.
    pub(super) fn wall_and_test_offset(&self) -> (UnixMillis, u64) {
        let now = system_time();
        let wall = UnixMillis(now.0.saturating_add_signed(faults::clock_offset_ms()));
        (wall, test_network::clock::view(now).ahead_ms)
    }

    /// Returns the adjustment that a test network has applied to the wall clock.
    pub(super) fn test_time(&self) -> TestTimeView {
        test_network::clock::view(system_time())
    }

    /// Converts `time` to the system's monotonic clock.
    pub(super) fn instant(&self, time: Time) -> Instant {
        self.start + Duration::from_micros(time.0)
    }
}

/// Notices when the wall clock is set, or when the machine has been suspended.
pub(super) struct JumpDetector {
    clock: Clock,
    known_offset_ms: u64,
}

impl JumpDetector {
    pub(super) fn new(clock: Clock) -> Self {
        Self { clock, known_offset_ms: wall_offset_ms(clock) }
    }

    /// True if the wall clock has jumped since the detector was created or reset.
    pub(super) fn has_jumped(&self) -> bool {
        wall_offset_ms(self.clock).abs_diff(self.known_offset_ms) >= JUMP_MS
    }

    /// Accepts the wall clock's current setting.
    pub(super) fn reset(&mut self) {
        self.known_offset_ms = wall_offset_ms(self.clock);
    }
}

fn wall_offset_ms(clock: Clock) -> u64 {
    clock.wall().0.saturating_sub(clock.now().0 / 1_000)
}

fn system_time() -> UnixMillis {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    UnixMillis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
