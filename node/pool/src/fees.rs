//! Tracks the recent history of the base fee, which rises with load and falls over time. The history tells
//! how long a transaction has been able to pay the base fee.

use synod_types::UnixMillis;

/// The maximum number of earlier, higher base fees that the mempool remembers. The fee falls by at most one
/// eighth per step, so the history can cover a fall by a factor of several thousand.
const FALLS: usize = 64;

/// The current base fee and its earlier, higher values.
#[derive(Debug)]
pub(super) struct BaseFee {
    /// The next block's base fee, in wei per gas.
    now: u128,
    /// Earlier, higher base fees, each with the time at which it stopped applying. Entries are sorted by
    /// decreasing fee and increasing time. A fee that was later exceeded is irrelevant and is dropped.
    above: Vec<(u128, UnixMillis)>,
}

impl BaseFee {
    pub(super) fn new(now: u128) -> Self {
        Self { now, above: Vec::new() }
    }

    pub(super) fn current(&self) -> u128 {
        self.now
    }

    /// Records that the base fee changed to `fee` at `time`.
    pub(super) fn set(&mut self, fee: u128, time: UnixMillis) {
        let before = std::mem::replace(&mut self.now, fee);
        if before <= fee {
            self.above.retain(|(above, _)| *above > fee);
            return;
        }
        self.above.retain(|(above, _)| *above > before);
        self.above.push((before, time));
        let forgotten = self.above.len().saturating_sub(FALLS);
        self.above.drain(..forgotten);
    }

    /// Returns the time since which the base fee has been at most `max_fee`, or `None` if it is currently
    /// higher.
    pub(super) fn affordable_since(&self, max_fee: u128) -> Option<UnixMillis> {
        let too_dear = self.above.iter().rev().find(|(fee, _)| *fee > max_fee);
        (max_fee >= self.now).then(|| too_dear.map_or(UnixMillis(0), |(_, until)| *until))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_max_fee_is_sufficient_since_the_base_fee_last_fell_to_it() {
        let mut fee = BaseFee::new(10);
        let since = |fee: &BaseFee, max_fee| fee.affordable_since(max_fee).map(|since| since.0);
        assert_eq!((since(&fee, 9), since(&fee, 10)), (None, Some(0)));
        for (time, now) in [(1, 20), (2, 30), (3, 25), (4, 25), (5, 15)] {
            fee.set(now, UnixMillis(time));
        }
        let all: Vec<_> = [14, 15, 24, 25, 29, 30].map(|max_fee| since(&fee, max_fee)).into();
        assert_eq!(all, [None, Some(5), Some(5), Some(3), Some(3), Some(0)]);
        // A second peak replaces the lower fees before it, and keeps the higher ones.
        fee.set(28, UnixMillis(6));
        fee.set(12, UnixMillis(7));
        assert_eq!([12, 27, 28, 29, 30].map(|max_fee| since(&fee, max_fee)), [7, 7, 3, 3, 0].map(Some));
    }

    #[test]
    fn the_base_fee_history_is_bounded() {
        let mut fee = BaseFee::new(1_000);
        (0..900).for_each(|time| fee.set(999 - u128::from(time), UnixMillis(time)));
        assert_eq!(fee.above.len(), FALLS);
        assert_eq!(fee.affordable_since(100), Some(UnixMillis(899)));
    }
}
