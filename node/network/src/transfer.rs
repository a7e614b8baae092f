//! Keeps slow transfers from starving other peers.
//!
//! The deadline of a transfer measures lack of progress (`frame`), so a large transfer on a slow link can take
//! minutes. Meanwhile it holds a part of a capacity that all peers share, such as memory or request slots. A
//! few peers could trickle data to hold all of it. A slow transfer therefore continues only while some of that
//! capacity is free.

use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::sleep;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs `transfer`. Abandons it and returns `None` if `capacity` is exhausted after the `guaranteed` time.
pub(super) async fn unless_contended<T>(
    capacity: &Semaphore,
    guaranteed: Duration,
    transfer: impl Future<Output = T>,
) -> Option<T> {
    let contended = async {
        sleep(guaranteed).await;
        // A waiting task takes all free permits, even if it needs more.
        while capacity.available_permits() > 0 {
            sleep(CHECK_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        done = transfer => Some(done),
        () = contended => None,
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::tests::DEADLINE;
    use std::future::pending;
    use tokio::time::timeout;

    #[tokio::test]
    async fn a_slow_transfer_continues_until_another_one_waits_for_its_capacity() {
        let capacity = Semaphore::new(10);
        let held = capacity.acquire_many(7).await.unwrap();
        let slow = sleep(Duration::from_millis(50));
        assert_eq!(unless_contended(&capacity, Duration::ZERO, slow).await, Some(()));

        let endless = async {
            assert_eq!(unless_contended(&capacity, Duration::ZERO, pending::<()>()).await, None);
            drop(held);
        };
        let both = async { tokio::join!(endless, capacity.acquire_many(7)) };
        assert!(timeout(DEADLINE, both).await.is_ok());
    }
}
