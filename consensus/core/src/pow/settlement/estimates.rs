//! Estimates the pace of the blocks, and how long deep blocks will lack work. Both estimates are only shown to
//! users or set their timeouts, and no rule depends on them.

use alloy_primitives::U256;

use super::{RECENT_WORK_BLOCKS, Settlement, TOLERATED_FALL};

/// The number of recent blocks from which the pace and the hash rate are estimated.
const SAMPLED_BLOCKS: usize = 32;
/// Fewer gaps than this say too little about the pace.
const FEWEST_GAPS: usize = 4;
/// The longest gap of a sample is a pause if it exceeds this many intervals. Several such gaps show slow mining.
const LONE_PAUSE_INTERVALS: u64 = 16;
/// A gap of more intervals than this is always a pause.
const PAUSE_INTERVALS: u64 = 120;

/// The sums over some recent blocks, without those that followed a pause.
struct PaceSample {
    blocks: u64,
    seconds: u64,
    work: U256,
}

impl Settlement {
    /// Returns the mean gap between the recent blocks without pauses, or `None` if there are too few blocks.
    pub fn recent_gap_seconds(&self) -> Option<u64> {
        let sample = self.sample_above(0)?;
        Some(sample.seconds / sample.blocks)
    }

    /// Estimates for how many seconds the network must mine at its current hash rate until every deep block has
    /// enough work on top. Returns `None` if no block lacks work.
    pub fn low_work_seconds(&self) -> Option<u64> {
        if self.blocks_lacking_work() == 0 {
            return None;
        }
        let work_per_interval = self.work_per_interval();
        let mut missing = self.work_until_level_falls(work_per_interval);
        if missing.is_zero() {
            missing = self.work_until_difficulty_recovers();
        }
        let seconds = missing.saturating_mul(U256::from(self.spacing_seconds)) / work_per_interval;
        Some(seconds.saturating_to::<u64>().max(self.spacing_seconds))
    }

    /// Returns the work after which no difficulty that the current miners cannot sustain is recent any more.
    fn work_until_level_falls(&self, work_per_interval: U256) -> U256 {
        let sustainable = work_per_interval.saturating_mul(U256::from(TOLERATED_FALL));
        let too_difficult = self.heights_from_level().filter(|height| self.block_work(*height) > sustainable);
        let missing = |height| {
            let recent_work = self.block_work(height).saturating_mul(U256::from(RECENT_WORK_BLOCKS));
            recent_work.saturating_sub(self.work_from(height))
        };
        too_difficult.map(missing).max().unwrap_or_default()
    }

    /// Returns the work that raises the difficulty close enough to its level, and then covers the cheap blocks.
    fn work_until_difficulty_recovers(&self) -> U256 {
        let level = self.heights_from_level().map(|height| self.block_work(height)).max().unwrap_or_default();
        let sufficient = level / U256::from(TOLERATED_FALL);
        let rise = sufficient.saturating_sub(self.block_work(self.totals.len() - 1));
        // Fast blocks double the difficulty in one half-life's worth of blocks. Their work is the rise times that
        // number, divided by ln 2.
        let rising_blocks = self.half_life_seconds * 3 / 2 / self.spacing_seconds.max(1);
        let deep_height = self.settled.highest_deep_enough(self.tip()) as usize;
        let cover = sufficient.saturating_mul(U256::from(self.settled.depth));
        let missing_cover = cover.saturating_sub(self.work_from(deep_height));
        rise.saturating_mul(U256::from(rising_blocks)).saturating_add(missing_cover)
    }

    /// Estimates the work that the current miners do in one block interval. The result is at least 1.
    fn work_per_interval(&self) -> U256 {
        let tip = self.totals.len() - 1;
        let tip_work = self.block_work(tip);
        // Blocks from before the fall of the difficulty would overstate the hash rate.
        let is_before_fall =
            |height: &usize| self.block_work(*height) > tip_work.saturating_mul(U256::from(TOLERATED_FALL));
        let fall_height = (1..=tip).rev().take(SAMPLED_BLOCKS).find(is_before_fall);
        let work = match self.sample_above(fall_height.unwrap_or_default()) {
            Some(PaceSample { work, seconds, .. }) => {
                work.saturating_mul(U256::from(self.spacing_seconds)) / U256::from(seconds.max(1))
            }
            None => tip_work,
        };
        work.max(U256::from(1))
    }

    /// Sums up the recent blocks above `height`.
    fn sample_above(&self, height: usize) -> Option<PaceSample> {
        let gap_seconds =
            |height: usize| u64::from(self.totals[height].time.saturating_sub(self.totals[height - 1].time));
        // Nobody need have mined between the genesis and block 1.
        let recent = (height.max(1) + 1..self.totals.len()).rev().take(SAMPLED_BLOCKS);
        let mut heights: Vec<usize> =
            recent.filter(|height| gap_seconds(*height) <= PAUSE_INTERVALS * self.spacing_seconds).collect();
        heights.sort_by_key(|height| gap_seconds(*height));
        heights.pop_if(|longest| gap_seconds(*longest) > LONE_PAUSE_INTERVALS * self.spacing_seconds);
        if heights.len() < FEWEST_GAPS {
            return None;
        }
        Some(PaceSample {
            blocks: heights.len() as u64,
            seconds: heights.iter().copied().map(gap_seconds).sum(),
            work: heights
                .iter()
                .map(|height| self.block_work(*height))
                .fold(U256::ZERO, U256::saturating_add),
        })
    }

    /// Returns the heights from the block that sets the current level up to the tip.
    fn heights_from_level(&self) -> std::ops::Range<usize> {
        self.settled.levels.last().map_or(1, |level| *level as usize)..self.totals.len()
    }

    fn block_work(&self, height: usize) -> U256 {
        self.totals[height].work.minus(self.totals[height - 1].work).0
    }

    /// Returns the work of the block at `height` and its descendants.
    fn work_from(&self, height: usize) -> U256 {
        self.totals[self.totals.len() - 1].work.minus(self.totals[height - 1].work).0
    }
}
