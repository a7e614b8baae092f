//! A token bucket, which limits both the burst size and the average rate of requests from a peer (P2P-5) or
//! an RPC client (RPC-1).

use std::time::{Duration, Instant};

/// The fixed-point scale of the token bucket: its balance is counted in billionths of a token. At this scale,
/// the refill in each nanosecond is a whole number, so nothing is lost to rounding.
const PARTS: i128 = 1_000_000_000;

/// A token bucket that refills at a constant rate up to its burst size. The balance may become negative,
/// because the cost of a response is known only after it is built.
#[derive(Debug)]
pub struct Bucket {
    parts: i128,
    burst: u32,
    per_second: u32,
    filled: Instant,
}

impl Bucket {
    /// Creates a full bucket.
    pub fn new(burst: u32, per_second: u32, now: Instant) -> Self {
        Self { parts: i128::from(burst) * PARTS, burst, per_second, filled: now }
    }

    /// Returns true if a token is available, without taking it.
    pub fn has_token(&mut self, now: Instant) -> bool {
        self.refill(now);
        self.parts >= PARTS
    }

    /// Takes one token if available, and returns whether it did.
    pub fn take(&mut self, now: Instant) -> bool {
        self.take_keeping_reserve(0, now)
    }

    /// Takes one token if `reserve` tokens remain afterwards, and returns whether it did.
    pub(crate) fn take_keeping_reserve(&mut self, reserve: u32, now: Instant) -> bool {
        self.refill(now);
        let has = self.parts >= (i128::from(reserve) + 1) * PARTS;
        self.charge(has.into());
        has
    }

    /// Reserves one token, and returns how long the caller must wait for it. Returns `None` and reserves
    /// nothing if the wait would exceed `longest`.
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

    /// Deducts `tokens`, even if the balance becomes negative.
    pub(crate) fn charge(&mut self, tokens: u32) {
        self.parts -= i128::from(tokens) * PARTS;
    }

    /// Deducts `amount / per_token` tokens without rounding, even if the balance becomes negative.
    pub(crate) fn charge_fraction(&mut self, amount: usize, per_token: usize) {
        self.parts -= amount as i128 * PARTS / per_token as i128;
    }

    /// Returns the time until the balance is no longer negative, or zero if it is not negative now.
    pub(crate) fn time_until_out_of_debt(&mut self, now: Instant) -> Duration {
        self.refill(now);
        let nanos = (-self.parts).checked_div(self.per_second.into()).unwrap_or(0);
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(0))
    }

    /// Returns true if the bucket is full, and therefore equivalent to a new bucket.
    pub fn is_full(&mut self, now: Instant) -> bool {
        self.refill(now);
        self.parts >= i128::from(self.burst) * PARTS
    }

    fn refill(&mut self, now: Instant) {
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
    fn p2p_5_tokens_allow_one_burst_and_refill_over_time() {
        let start = Instant::now();
        let mut bucket = Bucket::new(3, 2, start);
        assert_eq!((0..5).filter(|_| bucket.take(start)).count(), 3);
        let later = start + Duration::from_millis(1100);
        assert_eq!((0..5).filter(|_| bucket.take(later)).count(), 2);
        let much_later = start + Duration::from_secs(1000);
        assert_eq!((0..5).filter(|_| bucket.take(much_later)).count(), 3);
    }

    #[test]
    fn p2p_5_an_overdrawn_bucket_gives_no_token_until_it_has_refilled() {
        let start = Instant::now();
        let mut bucket = Bucket::new(3, 2, start);
        assert!(bucket.take(start));
        (0..16).for_each(|_| bucket.charge_fraction(1, 4));
        assert!(!bucket.take(start + Duration::from_secs(1)));
        assert!(bucket.take(start + Duration::from_secs(2)));
    }

    #[test]
    fn p2p_5_debt_returns_the_time_until_an_overdraft_is_repaid() {
        let start = Instant::now();
        let mut bucket = Bucket::new(3, 2, start);
        bucket.charge(3);
        assert_eq!(bucket.time_until_out_of_debt(start), Duration::ZERO);
        bucket.charge(4);
        assert_eq!(bucket.time_until_out_of_debt(start), Duration::from_secs(2));
        assert_eq!(bucket.time_until_out_of_debt(start + Duration::from_secs(3)), Duration::ZERO);
    }
}
