//! A token bucket. It limits the requests of a peer (P2P-5) or a client (RPC-1), in bursts and on average.

use std::time::{Duration, Instant};

/// A token is this many parts, so that slow refills lose nothing to rounding. One token a second is one part a
/// nanosecond.
const PARTS: i128 = 1_000_000_000;

/// Tokens grow back with time, up to a burst. The balance may go negative, because an answer's size is known
/// only afterwards.
#[derive(Debug)]
pub struct Bucket {
    parts: i128,
    burst: u32,
    per_second: u32,
    filled: Instant,
}

impl Bucket {
    /// A full bucket.
    pub fn new(burst: u32, per_second: u32, now: Instant) -> Self {
        Self { parts: i128::from(burst) * PARTS, burst, per_second, filled: now }
    }

    /// Whether a token is there. None is taken.
    pub fn has(&mut self, now: Instant) -> bool {
        self.fill(now);
        self.parts >= PARTS
    }

    /// Takes one token, if one is there.
    pub fn take(&mut self, now: Instant) -> bool {
        let has = self.has(now);
        self.charge(has.into());
        has
    }

    /// Takes one token, into debt if needed, and returns how long its taker must wait for it. Takes none if that is
    /// longer than `longest`.
    pub fn reserve(&mut self, now: Instant, longest: Duration) -> Option<Duration> {
        if self.take(now) {
            return Some(Duration::ZERO);
        }
        let nanos = (PARTS - self.parts).checked_div(self.per_second.into())?;
        let wait = Duration::from_nanos(u64::try_from(nanos).ok()?);
        (wait <= longest).then(|| {
            self.charge(1);
            wait
        })
    }

    /// Takes the cost of an answer, into debt if needed.
    pub(crate) fn charge(&mut self, tokens: u32) {
        self.parts -= i128::from(tokens) * PARTS;
    }

    /// The same for `amount / per_token` tokens.
    pub(crate) fn charge_fraction(&mut self, amount: usize, per_token: usize) {
        self.parts -= amount as i128 * PARTS / per_token as i128;
    }

    /// How long until the debt is paid. Zero if there is none.
    pub(crate) fn debt(&mut self, now: Instant) -> Duration {
        self.fill(now);
        let nanos = (-self.parts).checked_div(self.per_second.into()).unwrap_or(0);
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(0))
    }

    /// Whether it is full, and so equal to a new bucket.
    pub fn is_full(&mut self, now: Instant) -> bool {
        self.fill(now);
        self.parts >= i128::from(self.burst) * PARTS
    }

    fn fill(&mut self, now: Instant) {
        let nanos = u64::try_from(now.saturating_duration_since(self.filled).as_nanos()).unwrap_or(u64::MAX);
        let grown = i128::from(nanos) * i128::from(self.per_second);
        self.parts = (self.parts + grown).min(i128::from(self.burst) * PARTS);
        self.filled = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn p2p_5_a_burst_is_allowed_once_and_grows_back() {
        let start = Instant::now();
        let mut bucket = Bucket::new(3, 2, start);
        assert_eq!((0..5).filter(|_| bucket.take(start)).count(), 3);
        let later = start + Duration::from_millis(1100);
        assert_eq!((0..5).filter(|_| bucket.take(later)).count(), 2);
        let much_later = start + Duration::from_secs(1000);
        assert_eq!((0..5).filter(|_| bucket.take(much_later)).count(), 3);
    }

    #[test]
    fn p2p_5_a_large_answer_is_a_debt_to_wait_out() {
        let start = Instant::now();
        let mut bucket = Bucket::new(3, 2, start);
        assert!(bucket.take(start));
        (0..16).for_each(|_| bucket.charge_fraction(1, 4));
        assert!(!bucket.take(start + Duration::from_secs(1)));
        assert!(bucket.take(start + Duration::from_secs(2)));
    }

    #[test]
    fn p2p_5_a_debt_says_how_long_it_lasts() {
        let start = Instant::now();
        let mut bucket = Bucket::new(3, 2, start);
        bucket.charge(3);
        assert_eq!(bucket.debt(start), Duration::ZERO);
        bucket.charge(4);
        assert_eq!(bucket.debt(start), Duration::from_secs(2));
        assert_eq!(bucket.debt(start + Duration::from_secs(3)), Duration::ZERO);
    }
}
