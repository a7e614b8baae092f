//! Keeps a problem that recurs at every dial from filling the log.

use std::collections::HashMap;
use std::time::{Duration, Instant};

/// The minimum interval between two equal log messages.
const INTERVAL: Duration = Duration::from_secs(30);
/// The maximum number of different messages in one interval.
const CAPACITY: usize = 256;

/// The messages that were logged recently.
#[derive(Default)]
pub(super) struct RecentMessages(HashMap<String, Instant>);

impl RecentMessages {
    /// Returns true if `message` should be logged now.
    pub(super) fn should_log(&mut self, message: &str, now: Instant) -> bool {
        self.0.retain(|_, logged_at| now < *logged_at + INTERVAL);
        if self.0.len() >= CAPACITY || self.0.contains_key(message) {
            return false;
        }
        self.0.insert(message.to_owned(), now);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_logged_once_in_an_interval_and_the_table_is_bounded() {
        let mut recent = RecentMessages::default();
        let now = Instant::now();
        assert!(recent.should_log("unreachable", now));
        assert!(!recent.should_log("unreachable", now + INTERVAL / 2));
        let others = (0..2 * CAPACITY).filter(|number| recent.should_log(&number.to_string(), now));
        assert_eq!(others.count(), CAPACITY - 1);
        assert!(recent.should_log("unreachable", now + INTERVAL));
    }
}
