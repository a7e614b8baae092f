//! Measures the work of the nodes' account databases, from two readings of their status.

use std::fmt;
use std::time::{Duration, Instant};

use serde::Serialize;
use serde_json::json;
use synod_api::types::{CacheView, StatusView};
use synod_client::failure::Outcome;

use super::connection::Connection;
use super::network::{Network, check_not_interrupted};

/// A large state's cost lies mostly in its checkpoints, so a period with fewer than this misjudges it.
const STEADY_CHECKPOINTS: u64 = 3;
/// The longest wait for the nodes' preloads. A load that starts earlier shows more missed pages.
const PRELOAD_TIMEOUT: Duration = Duration::from_mins(2);

/// The work of an account database during a measurement period.
#[derive(Debug, Serialize)]
pub(crate) struct StorageWork {
    /// The lowest number of checkpoints that a node has written.
    checkpoints: u64,
    /// The mean over all nodes.
    buckets_written_per_transfer: f64,
    /// The mean over all nodes.
    pages_missed_per_transfer: f64,
}

/// Takes a reading of each node. The list is empty if any node does not report its cache.
///
/// # Errors
/// Fails if a node does not respond.
pub(super) fn read_cache_statistics(network: &Network) -> Outcome<Vec<CacheView>> {
    let mut readings = Vec::new();
    for url in &network.nodes {
        let status: StatusView = Connection::open(url)?.call("synod_status", json!([]))?;
        let Some(cache) = status.cache else { return Ok(Vec::new()) };
        readings.push(cache);
    }
    Ok(readings)
}

/// Waits until the nodes have filled their caches after their start.
///
/// # Errors
/// Fails if a node does not respond.
pub(crate) fn await_preload(network: &Network) -> Outcome<()> {
    let begun = Instant::now();
    while read_cache_statistics(network)?.iter().any(|cache| cache.preloading)
        && begun.elapsed() < PRELOAD_TIMEOUT
    {
        check_not_interrupted()?;
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}

impl StorageWork {
    /// Compares the readings from both ends of a period in which `transfers` became final. Returns `None` if
    /// readings are missing, or if no transfer became final.
    pub(super) fn between(before: &[CacheView], after: &[CacheView], transfers: u32) -> Option<Self> {
        if transfers == 0 {
            return None;
        }
        let increases = |counter: fn(&CacheView) -> u64| {
            before
                .iter()
                .zip(after)
                .map(move |(before, after)| counter(after).saturating_sub(counter(before)))
        };
        let per_transfer =
            |counter| increases(counter).sum::<u64>() as f64 / after.len() as f64 / f64::from(transfers);
        Some(Self {
            checkpoints: increases(|cache| cache.checkpoints).min()?,
            buckets_written_per_transfer: per_transfer(|cache| cache.buckets_written),
            pages_missed_per_transfer: per_transfer(|cache| cache.pages_missed),
        })
    }

    pub(crate) fn has_enough_checkpoints(&self) -> bool {
        self.checkpoints >= STEADY_CHECKPOINTS
    }
}

impl fmt::Display for StorageWork {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "checkpoints: {}; {:.2} buckets written and {:.2} pages missed per transfer and member",
            self.checkpoints, self.buckets_written_per_transfer, self.pages_missed_per_transfer
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reading(checkpoints: u64, buckets_written: u64, pages_missed: u64) -> CacheView {
        CacheView { checkpoints, buckets_written, pages_missed, ..CacheView::default() }
    }

    #[test]
    fn the_node_with_the_fewest_checkpoints_decides_whether_a_period_is_steady() {
        let before = [reading(1, 100, 50), reading(1, 100, 50)];
        let after = [reading(4, 200, 50), reading(3, 150, 70)];
        let work = StorageWork::between(&before, &after, 100).expect("both readings exist");
        let expected = "checkpoints: 2; 0.75 buckets written and 0.10 pages missed per transfer and member";
        assert_eq!((work.to_string().as_str(), work.has_enough_checkpoints()), (expected, false));
        assert!(StorageWork::between(&[], &[], 100).is_none());
    }
}
