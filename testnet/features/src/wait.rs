//! Blocks a test until a condition holds. Async tests use [`crate::async_wait`].
//!
//! A test waits for an event, such as a condition, a line of output or the end of a process, and never for a fixed
//! time. The deadline only turns a hang into a failure with a message.

use std::time::{Duration, Instant};

/// The longest wait for one event. A busy or stalled machine must not reach it.
pub const DEADLINE: Duration = Duration::from_mins(5);

/// The pause after the first check of a condition, and the amount by which each further pause grows.
const PAUSE_STEP: Duration = Duration::from_millis(15);
/// The longest pause between two checks. Most checks start a process, which takes CPU time from the nodes.
const LONGEST_PAUSE: Duration = Duration::from_millis(200);

/// Waits until a condition holds. `what` names the condition in the failure's message.
#[track_caller]
pub fn until(what: &str, mut holds: impl FnMut() -> bool) {
    assert!(poll(|| holds().then_some(())).is_some(), "timed out waiting for {what}");
}

/// Repeats `check` until it returns a value. Returns `None` at the deadline, so that the caller can add details to
/// the failure's message.
pub fn poll<T>(mut check: impl FnMut() -> Option<T>) -> Option<T> {
    let begun = Instant::now();
    let mut pause = PAUSE_STEP;
    loop {
        let found = check();
        if found.is_some() || begun.elapsed() > DEADLINE {
            return found;
        }
        std::thread::sleep(pause);
        pause = LONGEST_PAUSE.min(pause + PAUSE_STEP);
    }
}
