//! Chooses the timestamps of blocks by the rules of Hardhat Network. All times are in seconds.
//!
//! A block gets the pinned time if there is one. Otherwise it gets the current time, but at least one second more
//! than its parent. The current time then continues from that block.

use synod_api::types::ErrorCode;
use synod_node::test_controls::LATEST_SECONDS;

use super::request::{Outcome, RpcError};

/// The time as the tests have set it. Its methods take `now`, the time on the nodes' clocks.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Clock {
    /// How far the tests' time is ahead of the nodes' clocks.
    offset: i64,
    /// The exact time of the next block.
    pinned: Option<u64>,
    /// A fixed distance between blocks, which replaces the current time.
    pub(super) interval: Option<u64>,
}

impl Clock {
    pub(super) fn current(&self, now: u64) -> u64 {
        now.saturating_add_signed(self.offset)
    }

    /// Returns the time of the block that follows a block with the time `parent`.
    pub(super) fn next_block(&self, parent: u64, now: u64) -> u64 {
        let unpinned = self.interval.map_or(self.current(now), |interval| parent.saturating_add(interval));
        self.pinned.unwrap_or(unpinned).max(parent + 1)
    }

    pub(super) fn pin(&mut self, time: u64, parent: u64) -> Outcome<()> {
        if time <= parent {
            let relation = if time == parent { "equal to" } else { "lower than" };
            let message = format!("Timestamp {time} is {relation} the previous block's timestamp {parent}");
            return Err(RpcError::new(ErrorCode::Malformed, message));
        }
        self.pinned = Some(check_range(time)?);
        Ok(())
    }

    /// Makes `time` the current time.
    pub(super) fn set(&mut self, time: u64, now: u64) -> Outcome<()> {
        self.offset = check_range(time)?.cast_signed() - now.cast_signed();
        Ok(())
    }

    /// Records that a block with this time was made.
    pub(super) fn note_block(&mut self, time: u64, now: u64) -> Outcome<()> {
        self.pinned = None;
        self.set(time, now)
    }
}

/// Rejects a time that a block's header cannot store.
pub(super) fn check_range(time: u64) -> Outcome<u64> {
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
    fn a_time_that_does_not_rise_or_does_not_fit_a_header_is_rejected() {
        for time in [99, 100, LATEST_SECONDS + 1] {
            assert!(Clock::default().pin(time, 100).is_err(), "{time}");
        }
    }
}
