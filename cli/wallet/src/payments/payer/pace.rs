//! Derives timeouts and expected times from the pace of a mined network.
//!
//! The gaps between blocks are exponentially distributed, so one gap exceeds `k` mean gaps with probability `e^-k`.

use std::time::Duration;

use synod_api::types::StatusView;
use synod_client::check::GenesisSummary;
use synod_types::U256;

use crate::session::has_committee;

/// The number of mean gaps after which a wait for a block gives up. Twelve would keep the chance of a timeout within
/// 100 blocks below one in a thousand. The rest allows for a mean that is estimated from few blocks.
const TIMEOUT_GAPS: u32 = 16;
/// The node's estimate counts up to this many block intervals, so that a false one cannot make a wait endless.
const SLOWEST_INTERVALS: u64 = 120;

/// The pace at which a mined network produces and settles blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BlockPace {
    /// The expected gap between two blocks: the block interval, or the recent mean if that is longer.
    pub(super) gap_seconds: u32,
    pub(super) settled_depth: u64,
    spacing_seconds: u64,
    /// True if a miner is working for the node.
    has_miner: bool,
}

impl BlockPace {
    /// Returns `None` under a committee, and for a node whose status lacks the rules.
    pub(super) fn of_status(status: &StatusView) -> Option<Self> {
        if has_committee(status) {
            return None;
        }
        let fact = |name: &str| status.facts.get(name)?.parse::<u64>().ok();
        let recent_gap = lone_miner_seconds(status).max(fact(StatusView::RECENT_GAP)).unwrap_or_default();
        let has_miner = status.has_external_miner() || status.mining.as_ref().is_some_and(|own| own.enabled);
        Some(Self { has_miner, ..Self::new(fact("spacing_seconds")?, recent_gap, fact("settled_depth")?) })
    }

    pub(super) fn of_genesis(genesis: &GenesisSummary) -> Self {
        Self::new(genesis.spacing_seconds, 0, genesis.settled_depth)
    }

    fn new(spacing_seconds: u64, recent_gap_seconds: u64, settled_depth: u64) -> Self {
        let gap =
            recent_gap_seconds.clamp(spacing_seconds, spacing_seconds.saturating_mul(SLOWEST_INTERVALS));
        Self {
            gap_seconds: u32::try_from(gap).unwrap_or(u32::MAX),
            settled_depth,
            spacing_seconds,
            has_miner: false,
        }
    }

    /// Returns the time without a block that chance alone hardly ever explains.
    pub(super) fn timeout(self) -> Duration {
        // Just after a large miner has left, the recent gaps say nothing about the next one. A working miner will
        // find that block, so the wait allows for the slowest pace.
        let gap_seconds = if self.has_miner {
            self.spacing_seconds.saturating_mul(SLOWEST_INTERVALS)
        } else {
            self.gap_seconds.into()
        };
        Duration::from_secs(gap_seconds).saturating_mul(TIMEOUT_GAPS)
    }

    /// Returns the expected time for `blocks` more blocks.
    pub(super) fn seconds_for(self, blocks: u64) -> u64 {
        blocks.saturating_mul(self.gap_seconds.into())
    }
}

/// Returns the expected time for a block if the node's own miner is the only one.
fn lone_miner_seconds(status: &StatusView) -> Option<u64> {
    let own = status.mining.as_ref()?;
    if status.peers > 0 || status.has_external_miner() {
        return None;
    }
    Some(own.difficulty.checked_div(U256::from(own.hash_rate))?.saturating_to())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_for_a_hundred_blocks_times_out_by_chance_less_than_once_in_a_thousand() {
        for (spacing, real_gap) in [(1, 1), (30, 30), (600, 600), (30, 900)] {
            // The estimate of the real gap may be a fifth too low.
            let pace = BlockPace::new(spacing, real_gap * 4 / 5, 100);
            let one_gap = (-pace.timeout().as_secs_f64() / real_gap as f64).exp();
            assert!(101.0 * one_gap < 0.001, "{pace:?}");
        }
    }

    #[test]
    fn an_active_miner_extends_the_timeout_to_cover_a_thirtyfold_hash_rate_drop() {
        let pace = BlockPace::new(30, 30, 100);
        assert_eq!(pace.timeout().as_secs(), 480);
        assert!(BlockPace { has_miner: true, ..pace }.timeout().as_secs() >= 30 * 480);
    }

    #[test]
    fn a_nodes_block_gap_estimate_is_clamped_at_both_ends() {
        assert_eq!(BlockPace::new(30, 1, 100).gap_seconds, 30);
        assert_eq!(BlockPace::new(30, u64::MAX, 100).gap_seconds, 3_600);
    }
}
