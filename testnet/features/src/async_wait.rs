//! Lets an async test wait for a future or a condition, and fails the test at the [`DEADLINE`].
//!
//! In each function, `what` names the awaited event in the failure's message.

use std::time::Duration;

use crate::wait::DEADLINE;

/// The pause after the first check of a condition, and the amount by which each further pause grows.
const PAUSE_STEP: Duration = Duration::from_millis(1);
/// The longest pause between two checks. It is short, because these checks start no process.
const LONGEST_PAUSE: Duration = Duration::from_millis(20);

/// Waits for a future.
pub async fn with_deadline<T>(what: &str, future: impl Future<Output = T>) -> T {
    tokio::time::timeout(DEADLINE, future).await.unwrap_or_else(|_| panic!("timed out waiting for {what}"))
}

/// Waits until a condition holds.
pub async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    until_some(what, async || holds().await.then_some(())).await;
}

/// Repeats `check` until it returns a value.
pub async fn until_some<T>(what: &str, mut check: impl AsyncFnMut() -> Option<T>) -> T {
    let polling = async {
        let mut pause = PAUSE_STEP;
        loop {
            if let Some(found) = check().await {
                return found;
            }
            tokio::time::sleep(pause).await;
            pause = LONGEST_PAUSE.min(pause + PAUSE_STEP);
        }
    };
    with_deadline(what, polling).await
}
