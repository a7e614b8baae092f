//! The queue of messages to one peer: first in, first out, bounded in messages and bytes. When it is full, it
//! drops by class.
//!
//! Transactions make room for blocks and votes, and blocks for votes (P2P-8). Among votes the oldest is
//! dropped, because a newer vote by the same sender usually replaces it. The other messages keep their order
//! across classes, since a protocol may depend on the order of one sender's messages. While the link is down,
//! only votes are queued, so that a link that returns within moments loses none. Larger messages would be
//! stale when the peer comes back.

use super::config::KIB;
use super::kind::Class;
use alloy_primitives::Bytes;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// The queue. Senders share it with the one task that writes.
pub(super) struct Outbox {
    state: Mutex<State>,
    pushed: Notify,
    message_limit: usize,
    byte_limit: usize,
    quota: Option<Arc<SharedQuota>>,
    /// Whether the shared limit no longer applies.
    has_left: AtomicBool,
}

/// This much may always wait for a stranger, however much waits for the others. So peers that ask and do not
/// read cannot keep ordinary blocks from other strangers.
const FLOOR: usize = 256 * KIB;

/// Counts what waits for all strangers together, so that many peers that ask and do not read cannot fill a
/// whole queue each.
#[derive(Debug)]
pub(super) struct SharedQuota {
    bytes: AtomicUsize,
    limit: usize,
}

impl SharedQuota {
    pub(super) fn new(limit: usize) -> Self {
        Self { bytes: AtomicUsize::new(0), limit }
    }

    fn has_room_for(&self, bytes: usize) -> bool {
        self.bytes.load(Ordering::Relaxed).saturating_add(bytes) <= self.limit
    }
}

/// The bytes of one message that waits for a stranger. They are given back when it is written or dropped.
#[derive(Debug)]
pub(super) struct Share {
    quota: Arc<SharedQuota>,
    bytes: usize,
}

impl Share {
    fn of(quota: &Arc<SharedQuota>, bytes: usize) -> Self {
        quota.bytes.fetch_add(bytes, Ordering::Relaxed);
        Self { quota: Arc::clone(quota), bytes }
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.quota.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// An outgoing message. It is held until it is written.
#[derive(Debug)]
pub(super) struct Outgoing {
    pub(super) data: Bytes,
    _share: Option<Share>,
}

#[derive(Default)]
struct State {
    queue: VecDeque<(Class, Outgoing)>,
    bytes: usize,
    up: bool,
}

/// The result of a push: whether the message was queued, and the classes of those that were dropped to make
/// room.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Pushed {
    pub(super) queued: bool,
    pub(super) dropped: Vec<Class>,
}

impl Outbox {
    /// A queue with these limits. A stranger's queue also counts towards the shared limit.
    pub(super) fn new(message_limit: usize, byte_limit: usize, quota: Option<Arc<SharedQuota>>) -> Self {
        let state = Mutex::default();
        let pushed = Notify::new();
        let has_left = AtomicBool::new(false);
        Self { state, pushed, message_limit, byte_limit, quota, has_left }
    }

    /// The peer is no longer a stranger.
    pub(super) fn leave_quota(&self) {
        self.has_left.store(true, Ordering::Relaxed);
    }

    fn quota(&self) -> Option<&Arc<SharedQuota>> {
        self.quota.as_ref().filter(|_| !self.has_left.load(Ordering::Relaxed))
    }

    /// Queues a message, and makes room for it if needed.
    pub(super) fn push(&self, class: Class, message: Bytes) -> Pushed {
        let mut state = self.lock();
        let mut dropped = Vec::new();
        let is_modest = state.bytes + message.len() <= FLOOR;
        let is_over_quota =
            !is_modest && self.quota().is_some_and(|quota| !quota.has_room_for(message.len()));
        if ((is_over_quota || !state.up) && class != Class::Vote) || message.len() > self.byte_limit {
            return Pushed { queued: false, dropped: vec![class] };
        }
        while state.queue.len() >= self.message_limit || state.bytes + message.len() > self.byte_limit {
            let Some(victim) = state.victim(class) else {
                dropped.push(class);
                return Pushed { queued: false, dropped };
            };
            dropped.push(state.remove(victim));
        }
        state.bytes += message.len();
        let share = self.quota().map(|quota| Share::of(quota, message.len()));
        state.queue.push_back((class, Outgoing { data: message, _share: share }));
        drop(state);
        self.pushed.notify_one();
        Pushed { queued: true, dropped }
    }

    /// The next message, as soon as there is one. Only one task may wait here.
    pub(super) async fn next(&self) -> Outgoing {
        loop {
            if let Some(message) = self.try_next() {
                return message;
            }
            self.pushed.notified().await;
        }
    }

    /// The next message, if there is one now.
    pub(super) fn try_next(&self) -> Option<Outgoing> {
        let mut state = self.lock();
        let (_, message) = state.queue.pop_front()?;
        state.bytes -= message.data.len();
        Some(message)
    }

    /// The link is up: messages of every class are queued.
    pub(super) fn open(&self) {
        self.lock().up = true;
    }

    /// The link is down: everything except votes is dropped. Returns the classes of the dropped messages.
    pub(super) fn close(&self) -> Vec<Class> {
        let mut state = self.lock();
        state.up = false;
        let (votes, others) =
            std::mem::take(&mut state.queue).into_iter().partition(|(class, _)| *class == Class::Vote);
        state.queue = votes;
        state.bytes = state.queue.iter().map(|(_, message)| message.data.len()).sum();
        let others: VecDeque<(Class, Outgoing)> = others;
        others.into_iter().map(|(class, _)| class).collect()
    }

    /// How many messages wait.
    pub(super) fn len(&self) -> usize {
        self.lock().queue.len()
    }

    /// No code that holds this lock can fail half-way, so the queue is intact even if the lock is poisoned.
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// The message to drop for one of `class`: the oldest of the lowest class below it. For a vote it may
    /// also be the oldest vote.
    fn victim(&self, class: Class) -> Option<usize> {
        let (position, lowest) = self
            .queue
            .iter()
            .enumerate()
            .map(|(at, (class, _))| (at, *class))
            .min_by_key(|(at, class)| (*class, *at))?;
        (lowest < class || class == Class::Vote).then_some(position)
    }

    fn remove(&mut self, position: usize) -> Class {
        let (class, message) = self.queue.remove(position).expect("the victim is in the queue");
        self.bytes -= message.data.len();
        class
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use Class::{Block, Transaction, Vote};

    fn message(byte: u8) -> Bytes {
        vec![byte; 10].into()
    }

    fn drain(outbox: &Outbox) -> Vec<u8> {
        std::iter::from_fn(|| outbox.try_next()).map(|message| message.data[0]).collect()
    }

    fn full_of(classes: &[Class]) -> Outbox {
        let outbox = Outbox::new(3, 30, None);
        outbox.open();
        for (number, class) in classes.iter().enumerate() {
            assert!(outbox.push(*class, message(number as u8)).queued);
        }
        outbox
    }

    #[test]
    fn order_is_kept_across_classes() {
        assert_eq!(drain(&full_of(&[Vote, Transaction, Block])), [0, 1, 2]);
    }

    #[test]
    fn p2p_8_a_full_queue_drops_transactions_then_blocks_then_the_oldest_vote() {
        let outbox = full_of(&[Block, Transaction, Vote]);
        assert_eq!(
            outbox.push(Transaction, message(7)),
            Pushed { queued: false, dropped: vec![Transaction] }
        );
        assert_eq!(outbox.push(Vote, message(8)), Pushed { queued: true, dropped: vec![Transaction] });
        assert_eq!(outbox.push(Block, message(9)), Pushed { queued: false, dropped: vec![Block] });
        assert_eq!(outbox.push(Vote, message(10)), Pushed { queued: true, dropped: vec![Block] });
        assert_eq!(outbox.push(Vote, message(11)), Pushed { queued: true, dropped: vec![Vote] });
        assert_eq!(drain(&outbox), [8, 10, 11]);
    }

    #[test]
    fn p2p_8_bytes_are_bounded_too() {
        let outbox = Outbox::new(100, 30, None);
        outbox.open();
        for number in 0..3 {
            assert!(outbox.push(Transaction, message(number)).queued);
        }
        assert_eq!(outbox.push(Block, vec![9; 25].into()).dropped, [Transaction; 3]);
        assert_eq!(outbox.push(Vote, vec![0; 31].into()), Pushed { queued: false, dropped: vec![Vote] });
    }

    #[test]
    fn p2p_8_what_waits_for_all_strangers_is_bounded_until_it_is_written() {
        const LONG: usize = 2 * FLOOR;
        let long = || Bytes::from(vec![1; LONG]);
        let quota = Arc::new(SharedQuota::new(2 * LONG));
        let strangers = [0, 1].map(|_| Outbox::new(9, 9 * LONG, Some(Arc::clone(&quota))));
        strangers.iter().for_each(Outbox::open);
        assert!(strangers[0].push(Block, long()).queued);
        assert!(strangers[1].push(Block, long()).queued);
        assert_eq!(strangers[1].push(Block, long()), Pushed { queued: false, dropped: vec![Block] });
        assert!(strangers[1].push(Vote, message(4)).queued, "the shared limit does not apply to votes");
        let being_written = strangers[1].try_next();
        assert!(!strangers[0].push(Block, long()).queued, "a message that is being written still counts");
        drop(being_written);
        strangers[1].close();
        drop(strangers[1].try_next());
        assert!(strangers[0].push(Block, long()).queued);
        drop(strangers);
        assert_eq!(quota.bytes.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn p2p_8_a_crowd_that_does_not_read_keeps_no_other_stranger_from_ordinary_blocks() {
        let quota = Arc::new(SharedQuota::new(FLOOR));
        let [hog, other] = [0, 1].map(|_| Outbox::new(9, 9 * FLOOR, Some(Arc::clone(&quota))));
        hog.open();
        other.open();
        assert!(hog.push(Block, vec![0; FLOOR].into()).queued);
        assert!(!hog.push(Block, message(1)).queued);
        assert!(other.push(Block, vec![0; FLOOR - 10].into()).queued);
        assert!(other.push(Block, message(2)).queued);
        assert!(!other.push(Block, message(3)).queued);
    }

    #[test]
    fn a_broken_link_keeps_votes_alone() {
        let outbox = full_of(&[Vote, Block, Vote]);
        assert_eq!(outbox.close(), [Block]);
        assert!(!outbox.push(Block, message(5)).queued);
        assert!(outbox.push(Vote, message(6)).queued);
        assert_eq!(drain(&outbox), [0, 2, 6]);
        assert_eq!(outbox.lock().bytes, 0);
    }
}
