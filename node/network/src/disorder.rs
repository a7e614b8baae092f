//! Fault injection for test networks, which delivers short messages twice or out of order.
//!
//! TCP delivers each byte once and in order, so a proxy between two nodes cannot inject these faults. They
//! are instead applied to complete frames after reading. Long messages, such as blocks, are not affected.

use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

use alloy_primitives::Bytes;
use tokio::sync::OwnedSemaphorePermit;

use super::config::KIB;

/// The size of the largest message that may be duplicated or reordered.
const SHORT: usize = 4 * KIB;

static DUPLICATE: AtomicU8 = AtomicU8::new(0);
static REORDER: AtomicU8 = AtomicU8::new(0);
static COUNT: AtomicU64 = AtomicU64::new(0);

/// Sets the duplication and reordering percentages ([`rates`]) for the whole process.
pub fn set(duplicate: u8, reorder: u8) {
    DUPLICATE.store(duplicate, Ordering::Relaxed);
    REORDER.store(reorder, Ordering::Relaxed);
}

/// Returns the percentage of short messages that are duplicated, and the percentage that are reordered.
pub fn rates() -> (u8, u8) {
    (DUPLICATE.load(Ordering::Relaxed), REORDER.load(Ordering::Relaxed))
}

/// Returns the number of messages that were duplicated or reordered since the process started.
pub fn count() -> u64 {
    COUNT.load(Ordering::Relaxed)
}

/// A received message, with the permit that counts its bytes against the receive budget.
pub(super) type Message = (Bytes, OwnedSemaphorePermit);

/// Duplicates and reorders the messages from one peer.
#[derive(Default)]
pub(super) struct Disorder {
    /// A message that is held back until the next message has been delivered.
    late: Option<Message>,
    seed: RandomState,
    rolls: u64,
}

impl Disorder {
    /// Returns true if message duplication and reordering are both off, and no message is still being delayed
    /// for reordering.
    pub(super) fn is_off(&self) -> bool {
        self.late.is_none() && rates() == (0, 0)
    }

    /// Takes a received message, and returns the messages to deliver now, in order.
    pub(super) fn disturb(&mut self, message: Message, duplicate: u8, reorder: u8) -> Vec<Message> {
        let is_short = message.0.len() <= SHORT;
        if is_short && self.late.is_none() && self.chance(reorder) {
            COUNT.fetch_add(1, Ordering::Relaxed);
            self.late = Some(message);
            return Vec::new();
        }
        let mut passed = Vec::with_capacity(3);
        let (data, mut share) = message;
        if is_short && self.chance(duplicate) {
            COUNT.fetch_add(1, Ordering::Relaxed);
            let half = share.num_permits() / 2;
            passed.extend(share.split(half).map(|half| (data.clone(), half)));
        }
        passed.push((data, share));
        passed.extend(self.late.take());
        passed
    }

    /// Returns the message that is being delayed to simulate reordering, if any. Called when the peer has
    /// gone idle, so that the message is not delayed forever.
    pub(super) fn take_delayed(&mut self) -> Option<Message> {
        self.late.take()
    }

    fn chance(&mut self, percent: u8) -> bool {
        self.rolls += 1;
        self.seed.hash_one(self.rolls) % 100 < u64::from(percent)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::sync::Semaphore;

    use super::*;

    #[test]
    fn nothing_is_lost_whatever_is_delivered_twice_or_late() {
        let budget = Arc::new(Semaphore::new(1_000_000));
        let message = |text: String| {
            let share = Arc::clone(&budget).try_acquire_many_owned(text.len() as u32).unwrap();
            (Bytes::from(text.into_bytes()), share)
        };
        let run = |(duplicate, reorder), texts: &[&str]| {
            let mut disorder = Disorder::default();
            let passed = texts
                .iter()
                .flat_map(|text| disorder.disturb(message((*text).to_owned()), duplicate, reorder));
            let mut passed: Vec<Message> = passed.collect();
            passed.extend(disorder.take_delayed());
            passed.into_iter().map(|(data, _)| String::from_utf8(data.to_vec()).unwrap()).collect::<Vec<_>>()
        };
        assert_eq!(run((0, 0), &["a", "b", "c"]), ["a", "b", "c"]);
        assert_eq!(run((100, 0), &["a", "b"]), ["a", "a", "b", "b"]);
        assert_eq!(run((0, 100), &["a", "b", "c", "d", "e"]), ["b", "a", "d", "c", "e"]);
        let long = "x".repeat(SHORT + 1);
        assert_eq!(run((100, 100), &[long.as_str(), "a"]), [long.as_str(), "a"]);
        assert_eq!(budget.available_permits(), 1_000_000);
    }
}
