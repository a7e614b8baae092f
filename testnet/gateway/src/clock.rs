//! Chooses the timestamps of blocks by the rules of Hardhat Network. All times are in seconds.
//!
//! A block gets the pinned time if there is one. Otherwise it gets the current time, but at least one second more
//! than its parent. The current time then continues from that block.

use std::path::Path;

use synod_api::types::ErrorCode;
use synod_node::test_network::controls::LATEST_SECONDS;
use synod_testnet::{plan, time};

use crate::request::{Outcome, RpcError};

/// The time as the tests have set it. Its methods take `now`, the time on the nodes' clocks.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Clock {
    /// How far the tests' time is ahead of the nodes' clocks.
    offset: i64,
    /// The exact time of the next block.
    pinned: Option<u64>,
    /// A fixed distance between blocks, which replaces the current time.
    pub(crate) interval: Option<u64>,
    /// How far the time was moved forward since the last block. It adds to `interval`.
    jump: u64,
}

impl Clock {
    pub(crate) fn current(&self, now: u64) -> u64 {
        now.saturating_add_signed(self.offset)
    }

    /// Returns the time of the block that follows a block with the time `parent`.
    pub(crate) fn next_block(&self, parent: u64, now: u64) -> u64 {
        let time = self.next_block_allowing_equal(parent, now);
        let is_chosen = self.pinned.is_some() || self.interval.is_some();
        if is_chosen { time } else { time.max(parent + 1) }
    }

    /// Like [`Self::next_block`], but the current time may be that of the parent.
    pub(crate) fn next_block_allowing_equal(&self, parent: u64, now: u64) -> u64 {
        let after_interval = |interval: u64| parent.saturating_add(interval).saturating_add(self.jump);
        self.pinned.or(self.interval.map(after_interval)).unwrap_or(self.current(now)).max(parent)
    }

    /// Returns true if a test has set or moved the time since the last block.
    pub(crate) fn was_moved(&self) -> bool {
        self.pinned.is_some() || self.jump > 0
    }

    /// Sets the exact time of the next block.
    pub(crate) fn pin(&mut self, time: u64, parent: u64) -> Outcome<()> {
        self.pinned = Some(check_range(check_order(time, parent)?)?);
        Ok(())
    }

    pub(crate) fn increase(&mut self, seconds: u64, now: u64) -> Outcome<()> {
        self.set(self.current(now).saturating_add(seconds), now)?;
        self.jump += seconds;
        Ok(())
    }

    /// Makes `time` the current time, which replaces a pinned time.
    pub(crate) fn move_to(&mut self, time: u64, parent: u64, now: u64) -> Outcome<()> {
        self.set(check_order(time, parent)?, now)?;
        self.pinned = None;
        self.jump = time - parent;
        Ok(())
    }

    /// Makes `time` the current time.
    pub(crate) fn set(&mut self, time: u64, now: u64) -> Outcome<()> {
        self.offset = check_range(time)?.cast_signed() - now.cast_signed();
        Ok(())
    }

    /// Records that a block with this time was made.
    pub(crate) fn note_block(&mut self, time: u64, now: u64) -> Outcome<()> {
        self.pinned = None;
        self.jump = 0;
        self.set(time, now)
    }
}

/// Returns the time on the nodes' clocks, in seconds. `synod testnet time` moves it too.
pub(crate) fn node_seconds(root: &Path) -> u64 {
    plan::now().0.saturating_add(time::stored_offset_ms(root).unwrap_or(0)) / 1_000
}

/// Rejects a time before that of the latest block, because a chain's time never goes back.
fn check_order(time: u64, parent: u64) -> Outcome<u64> {
    if time < parent {
        let message = format!("Timestamp {time} is lower than the previous block's timestamp {parent}");
        return Err(RpcError::new(ErrorCode::Malformed, message));
    }
    Ok(time)
}

/// Rejects a time that a block's header cannot store.
pub(crate) fn check_range(time: u64) -> Outcome<u64> {
    if time > LATEST_SECONDS {
        let message =
            format!("the timestamp {time} is too late: a block's time is at most {LATEST_SECONDS}, in 2106");
        return Err(RpcError::new(ErrorCode::Malformed, message));
    }
    Ok(time)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pinned_time_holds_for_one_block_and_the_time_continues_from_there() {
        let mut clock = Clock::default();
        clock.pin(101, 100).expect("it is after the parent");
        assert_eq!(clock.next_block(100, 500), 101);
        clock.note_block(101, 500).expect("it is in range");
        assert_eq!([clock.next_block(101, 500), clock.next_block(101, 507)], [102, 108]);
    }

    #[test]
    fn a_jump_adds_to_the_fixed_interval_of_one_block() {
        let mut clock = Clock { interval: Some(7), ..Clock::default() };
        clock.increase(60, 500).expect("it is in range");
        assert_eq!(clock.next_block(100, 500), 167);
        clock.note_block(167, 500).expect("it is in range");
        assert_eq!(clock.next_block(167, 500), 174);
    }

    #[test]
    fn a_time_that_goes_back_or_does_not_fit_a_header_is_rejected() {
        for time in [99, LATEST_SECONDS + 1] {
            assert!(Clock::default().pin(time, 100).is_err(), "{time}");
        }
    }
}
