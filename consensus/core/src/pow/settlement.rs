//! Decides which blocks a node reports as *safe* and as *settled* (POW-16).
//!
//! Depth alone proves little after a pause: the difficulty falls, a hundred blocks take seconds, and two older
//! blocks outweigh them. A block at the required depth `d` therefore also needs one of these:
//!
//! - **Work.** The block and its descendants have the work of `d / 2` blocks at the block's *level*, and the same
//!   holds for all its ancestors. The level is the highest recent difficulty up to the block. A difficulty stays
//!   recent until the chain has added a hundred times as much work, so neither cheap blocks nor false timestamps
//!   can make the node forget it. It stays in force even longer while blocks follow each other much faster than
//!   intended, because their difficulty then understates the hash power.
//! - **Time.** This node has watched the network mine on top of the block for `d` intervals. That lets a group
//!   that has really become smaller settle its payments, but it is weaker evidence, so clients warn about it.
//!   The time adds up across restarts ([`WatchProgress`]), and counts only between blocks of one run.
//!
//! The result is only a report, and never affects the choice of branch (POW-14). The reported heights fall only
//! in a reorganisation.
//!
//! With the default rules, the work of 50 blocks takes about 42 hours after the hash power has fallen a
//! hundredfold. While blocks are settled only by time, the status has a `settled_by_work_height` below its
//! settled height.

mod estimates;
mod hold;

use std::collections::VecDeque;

use alloy_primitives::U256;
use synod_types::genesis::ProofOfWork as Parameters;
use synod_types::{Header, Height, UnixMillis, mutant};

pub use self::hold::ReportedHeights;
use super::compact::Work;
use super::header::work_of;
use crate::time::Time;

/// The depth of the `safe` block.
pub const SAFE_DEPTH: u64 = 6;

/// The difficulty may fall by this factor before it delays settling. Ordinary fluctuations stay within it.
const TOLERATED_FALL: u64 = 2;
/// A block's difficulty is recent until the chain has added this many times its work.
const RECENT_WORK_BLOCKS: u64 = 100;
/// A gap between two blocks is short if this many such gaps fit into the block interval. By chance, that holds
/// for about a fifth of all gaps.
const SHORT_GAPS_PER_INTERVAL: u64 = 4;
/// The maximum number of gaps after a block that decide whether the chain was racing at that block.
const RACING_WINDOW: u64 = 32;
/// The wait for one block counts as watched mining for at most this many intervals. Otherwise a node that idles
/// through a pause would count the whole pause.
const WATCHED_INTERVALS_PER_BLOCK: u64 = 3;
/// A block that is older than this when it arrives was downloaded from history, and not watched being mined.
const FRESH_SECONDS: u64 = 3_600;
/// The number of steps in which the watched time is measured. It bounds the memory for waiting blocks.
const WATCH_STEPS: u64 = 100;

/// The work of the best chain at each height, and the rule that settles its blocks.
#[derive(Debug)]
pub struct Settlement {
    spacing_seconds: u64,
    half_life_seconds: u64,
    /// False on a test network, where depth alone settles a block.
    needs_work: bool,
    /// One entry for each height, starting at the genesis block.
    totals: Vec<ChainTotals>,
    settled: DepthRule,
    safe: DepthRule,
    /// The time for which this node has watched the network mine, including earlier runs.
    watched_ms: u64,
    last_block_at: Option<Time>,
}

/// The heights that a node reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SettledHeights {
    /// The last safe block.
    pub safe: Height,
    /// The last settled block.
    pub settled: Height,
    /// The last block that is settled by work. Settled blocks above it were only watched for long enough.
    pub settled_by_work: Height,
}

/// The heights up to which this node has watched the mining for long enough. They cannot be derived from the
/// chain, so a node must store them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct WatchedHeights {
    /// The last block that was watched for [`SAFE_DEPTH`] intervals.
    pub safe: Height,
    /// The last block that was watched for as many intervals as the settled depth.
    pub settled: Height,
}

/// The time for which a node has watched its newest blocks. A node stores it, because it may never run for the
/// whole required time at once.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct WatchProgress {
    /// The total time for which the node has watched the network mine.
    pub watched_ms: u64,
    /// The blocks that have been watched for long enough.
    pub completed: WatchedHeights,
    /// The blocks that are still being watched to become safe, oldest first.
    pub safe: Vec<Arrival>,
    /// The blocks that are still being watched to become settled, oldest first.
    pub settled: Vec<Arrival>,
}

/// The sums over a block and its ancestors.
#[derive(Debug, Clone, Copy)]
struct ChainTotals {
    work: Work,
    short_gaps: u32,
    /// The block's own timestamp.
    time: u32,
}

/// Applies the rule for one depth.
#[derive(Debug)]
struct DepthRule {
    depth: u64,
    /// For each block that has enough work on top, from height 1: the height of the block that sets its level.
    levels: Vec<u32>,
    watched_height: u64,
    /// The blocks that are still being watched, oldest first.
    arrivals: VecDeque<Arrival>,
}

/// All blocks up to `height` had arrived when the node had watched for `watched_ms`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Arrival {
    /// The height of the newest of these blocks.
    pub height: u64,
    /// The node's total watched time at their arrival.
    pub watched_ms: u64,
}

impl Settlement {
    /// Creates the state at startup. `chain` holds the best chain's headers from height 1.
    pub fn new(parameters: &Parameters, is_testnet: bool, genesis: &Header, chain: &[Header]) -> Self {
        let mut settlement = Self {
            spacing_seconds: parameters.spacing_seconds.into(),
            half_life_seconds: parameters.half_life_seconds.into(),
            needs_work: !is_testnet && !mutant!("pow-16-depth-alone"),
            totals: vec![ChainTotals { work: Work::default(), short_gaps: 0, time: genesis.time }],
            settled: DepthRule::new(parameters.settled_depth),
            safe: DepthRule::new(SAFE_DEPTH),
            watched_ms: 0,
            last_block_at: None,
        };
        for header in chain {
            settlement.add_totals(header);
        }
        settlement.advance();
        settlement
    }

    /// Restores the heights that [`Settlement::watched`] returned for this chain before a restart.
    pub fn restore(&mut self, watched: WatchedHeights) {
        self.safe.watched_height = watched.safe.0.min(self.tip());
        self.settled.watched_height = watched.settled.0.min(self.tip());
    }

    /// Continues from the state that [`Settlement::progress`] returned before a restart. The caller must have
    /// removed the blocks that are no longer on the chain. Call this before any block is appended.
    pub fn resume(&mut self, progress: &WatchProgress) {
        let tip = self.tip();
        self.watched_ms = progress.watched_ms;
        self.safe.resume(progress.completed.safe, &progress.safe, tip);
        self.settled.resume(progress.completed.settled, &progress.settled, tip);
        self.advance();
    }

    /// Returns the time for which the newest blocks have been watched, or `None` on a test network, where time
    /// settles nothing.
    pub fn progress(&self) -> Option<WatchProgress> {
        if !self.needs_work {
            return None;
        }
        Some(WatchProgress {
            watched_ms: self.watched_ms,
            completed: self.watched_heights(),
            safe: self.safe.arrivals.iter().copied().collect(),
            settled: self.settled.arrivals.iter().copied().collect(),
        })
    }

    /// Adds the next block of the best chain. `now` and `wall` are the node's monotonic and wall clocks.
    pub fn append(&mut self, header: &Header, now: Time, wall: UnixMillis) {
        // Without this condition, the time spent on downloading old blocks would count as watched mining, and
        // could settle a branch on which nobody mines.
        let is_fresh = u64::from(header.time) + FRESH_SECONDS >= wall.seconds();
        if let Some(previous) = self.last_block_at.replace(now)
            && is_fresh
        {
            let limit_ms = WATCHED_INTERVALS_PER_BLOCK * self.spacing_seconds * 1_000;
            self.watched_ms = self.watched_ms.saturating_add(now.ms_since(previous).min(limit_ms));
        }
        self.add_totals(header);
        self.advance();
    }

    /// Removes all blocks above `height`.
    pub fn rewind(&mut self, height: Height) {
        self.totals.truncate(height.0 as usize + 1);
        self.safe.rewind(height.0);
        self.settled.rewind(height.0);
    }

    /// Returns the heights that the node reports.
    pub fn heights(&self) -> SettledHeights {
        SettledHeights {
            safe: self.reported_height(&self.safe),
            settled: self.reported_height(&self.settled),
            settled_by_work: self.height_settled_by_work(&self.settled),
        }
    }

    /// Returns the watched heights if a reported height depends on them. The node must store them before it
    /// reports that height, or the height would fall at the next restart.
    pub fn watched(&self) -> Option<WatchedHeights> {
        let is_needed = |rule| self.reported_height(rule) > self.height_settled_by_work(rule);
        if !is_needed(&self.safe) && !is_needed(&self.settled) {
            return None;
        }
        Some(self.watched_heights())
    }

    /// Returns the number of blocks that have the settled depth, but not enough work on top.
    pub fn blocks_lacking_work(&self) -> u64 {
        self.settled.highest_deep_enough(self.tip()) - self.height_settled_by_work(&self.settled).0
    }

    /// Returns the height of the last block.
    pub fn height(&self) -> Height {
        Height(self.tip())
    }

    /// Returns the cumulative work up to `height`, or `None` above the last block.
    pub fn work_at(&self, height: Height) -> Option<Work> {
        Some(self.totals.get(usize::try_from(height.0).ok()?)?.work)
    }

    fn tip(&self) -> u64 {
        self.totals.len() as u64 - 1
    }

    fn watched_heights(&self) -> WatchedHeights {
        WatchedHeights {
            safe: Height(self.safe.watched_height),
            settled: Height(self.settled.watched_height),
        }
    }

    fn height_settled_by_work(&self, rule: &DepthRule) -> Height {
        Height(if self.needs_work { rule.levels.len() as u64 } else { rule.highest_deep_enough(self.tip()) })
    }

    fn reported_height(&self, rule: &DepthRule) -> Height {
        let by_time = rule.watched_height.min(rule.highest_deep_enough(self.tip()));
        self.height_settled_by_work(rule).max(Height(by_time))
    }

    fn add_totals(&mut self, header: &Header) {
        let parent = self.totals[self.totals.len() - 1];
        let gap_seconds = u64::from(header.time.saturating_sub(parent.time));
        let is_short = gap_seconds * SHORT_GAPS_PER_INTERVAL < self.spacing_seconds;
        self.totals.push(ChainTotals {
            work: parent.work.plus(work_of(header)),
            short_gaps: parent.short_gaps + u32::from(is_short),
            time: header.time,
        });
    }

    fn advance(&mut self) {
        if !self.needs_work {
            return;
        }
        let arrival = Arrival { height: self.tip(), watched_ms: self.watched_ms };
        for rule in [&mut self.safe, &mut self.settled] {
            rule.advance_by_work(&self.totals);
            rule.advance_by_time(arrival, self.spacing_seconds);
        }
    }
}

impl DepthRule {
    fn new(depth: u64) -> Self {
        Self { depth: depth.max(1), levels: Vec::new(), watched_height: 0, arrivals: VecDeque::new() }
    }

    /// Returns the height of the last block that is deep enough. The tip has depth 1.
    fn highest_deep_enough(&self, tip: u64) -> u64 {
        tip.saturating_sub(self.depth - 1)
    }

    fn advance_by_work(&mut self, totals: &[ChainTotals]) {
        let tip = totals.len() - 1;
        let block_work = |height: usize| totals[height].work.minus(totals[height - 1].work);
        let work_from = |height: usize| totals[tip].work.minus(totals[height - 1].work).0;
        let is_recent = |height: &usize| {
            work_from(*height) < block_work(*height).0.saturating_mul(U256::from(RECENT_WORK_BLOCKS))
        };
        let window = (self.depth - 1).min(RACING_WINDOW) as usize;
        for height in self.levels.len() + 1..=self.highest_deep_enough(tip as u64) as usize {
            let short_gaps = totals[height + window].short_gaps - totals[height].short_gaps;
            let is_racing = 2 * short_gaps as usize > window && !mutant!("pow-16-level-forgotten");
            let inherited = self.levels.last().map_or(height, |level| *level as usize);
            let level = if block_work(height) >= block_work(inherited) {
                height
            } else if is_racing || is_recent(&inherited) {
                inherited
            } else {
                let recent = (inherited + 1..height).filter(is_recent).chain([height]);
                recent.max_by_key(|height| block_work(*height)).unwrap_or(height)
            };
            let required =
                block_work(level).0.saturating_mul(U256::from(self.depth)) / U256::from(TOLERATED_FALL);
            if work_from(height) < required {
                return;
            }
            self.levels.push(u32::try_from(level).expect("a chain takes centuries to reach 2^32 blocks"));
        }
    }

    fn advance_by_time(&mut self, newest: Arrival, spacing_seconds: u64) {
        let required_ms = self.depth * spacing_seconds * 1_000;
        let step = |arrival: &Arrival| arrival.watched_ms / (required_ms / WATCH_STEPS).max(1);
        // Blocks of one step share the latest of their arrival times, so that none settles early.
        self.arrivals.pop_back_if(|last| step(last) == step(&newest));
        self.arrivals.push_back(newest);
        let is_over =
            |arrival: &mut Arrival| newest.watched_ms.saturating_sub(arrival.watched_ms) >= required_ms;
        while let Some(arrival) = self.arrivals.pop_front_if(is_over) {
            self.watched_height = self.watched_height.max(arrival.height);
        }
    }

    fn resume(&mut self, completed: Height, arrivals: &[Arrival], tip: u64) {
        self.watched_height = self.watched_height.max(completed.0.min(tip));
        self.arrivals = arrivals.iter().copied().filter(|arrival| arrival.height <= tip).collect();
    }

    fn rewind(&mut self, tip: u64) {
        self.levels.truncate(self.highest_deep_enough(tip) as usize);
        // The blocks that replace the reverted ones have not been watched.
        self.watched_height = self.watched_height.min(tip);
        for arrival in &mut self.arrivals {
            arrival.height = arrival.height.min(tip);
        }
    }
}

#[cfg(test)]
#[path = "settlement_tests.rs"]
mod tests;
