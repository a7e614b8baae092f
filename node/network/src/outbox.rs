//! The send queue for one peer. It is first in, first out, and is bounded in both messages and bytes.
//!
//! A full queue drops messages by class: transactions in favour of blocks and votes, and blocks in favour of
//! votes (P2P-8). Among votes the oldest is dropped, because a newer vote from the same sender usually
//! supersedes it. The remaining messages keep their order across classes, since a protocol may depend on the
//! order of one sender's messages.
//!
//! While the link is down, only votes are queued, so a brief outage loses none of them. Larger messages would
//! be stale by the time the peer reconnects.

use super::config::KIB;
use super::kind::Class;
use alloy_primitives::Bytes;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;

/// The bounded send queue for one peer. It has many producers and a single writer task.
pub(super) struct Outbox {
    state: Mutex<State>,
    pushed: Notify,
    message_limit: usize,
    byte_limit: usize,
    quota: Option<Arc<SharedQuota>>,
    /// True once the peer has become trusted, so that the quota for untrusted peers no longer applies.
    has_left: AtomicBool,
}

/// The number of outgoing bytes that can always be queued for an untrusted peer, even if the quota shared by
/// all such peers is exhausted. Peers that exhaust the quota by never reading therefore cannot stop ordinary
/// blocks from reaching other peers.
const FLOOR: usize = 256 * KIB;

/// Limits the total bytes queued for all untrusted peers, so that many peers that never read cannot each fill
/// a whole queue.
#[derive(Debug)]
pub(super) struct SharedQuota {
    bytes: AtomicUsize,
    limit: usize,
}

impl SharedQuota {
    pub(super) fn new(limit: usize) -> Self {
        Self { bytes: AtomicUsize::new(0), limit }
    }

    fn has_capacity_for(&self, bytes: usize) -> bool {
        self.bytes.load(Ordering::Relaxed).saturating_add(bytes) <= self.limit
    }
}

/// A guard that counts one queued message against the quota for untrusted peers, until the message is written
/// or dropped.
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

/// A message queued for a peer. If the peer is untrusted, the message's bytes count against the send quota of
/// all untrusted peers until it has been written.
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

/// The result of queueing a message for a peer: whether it was queued, and the priority class of each message
/// that was dropped.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Pushed {
    pub(super) queued: bool,
    pub(super) dropped: Vec<Class>,
}

impl Outbox {
    /// Creates a queue with the given limits. `quota` is the additional limit shared by all untrusted peers.
    pub(super) fn new(message_limit: usize, byte_limit: usize, quota: Option<Arc<SharedQuota>>) -> Self {
        let state = Mutex::default();
        let pushed = Notify::new();
        let has_left = AtomicBool::new(false);
        Self { state, pushed, message_limit, byte_limit, quota, has_left }
    }

    /// Exempts the queue from the quota for untrusted peers, after the peer has become trusted.
    pub(super) fn exempt_from_quota(&self) {
        self.has_left.store(true, Ordering::Relaxed);
    }

    fn quota(&self) -> Option<&Arc<SharedQuota>> {
        if self.has_left.load(Ordering::Relaxed) { None } else { self.quota.as_ref() }
    }

    /// Queues a message, dropping less important messages if the queue is full.
    pub(super) fn push(&self, class: Class, message: Bytes) -> Pushed {
        let mut state = self.lock();
        let mut dropped = Vec::new();
        let is_modest = state.bytes + message.len() <= FLOOR;
        let is_over_quota =
            !is_modest && self.quota().is_some_and(|quota| !quota.has_capacity_for(message.len()));
        if ((is_over_quota || !state.up) && class != Class::Vote) || message.len() > self.byte_limit {
            return Pushed { queued: false, dropped: vec![class] };
        }
        while state.queue.len() >= self.message_limit || state.bytes + message.len() > self.byte_limit {
            let Some(victim) = state.eviction_index(class) else {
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

    /// Waits for the next message and removes it from the queue. Only one task may wait at a time.
    pub(super) async fn next(&self) -> Outgoing {
        loop {
            if let Some(message) = self.try_next() {
                return message;
            }
            self.pushed.notified().await;
        }
    }

    /// Removes and returns the next message, without waiting.
    pub(super) fn try_next(&self) -> Option<Outgoing> {
        let mut state = self.lock();
        let (_, message) = state.queue.pop_front()?;
        state.bytes -= message.data.len();
        Some(message)
    }

    /// Marks the peer as connected, so that the send queue accepts all messages. While the peer is
    /// disconnected, it accepts only votes.
    pub(super) fn open(&self) {
        self.lock().up = true;
    }

    /// Marks the link as down, and drops all queued messages except votes. Returns the classes of the dropped
    /// messages.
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

    /// Returns the number of queued messages.
    pub(super) fn len(&self) -> usize {
        self.lock().queue.len()
    }

    /// Locks the queue and ignores poisoning. No code that holds the lock can fail half-way, so the queue is
    /// always consistent.
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Returns the index of the message to evict from a full queue for a new message with the priority
    /// `class`. It picks the oldest message of the lowest priority, provided that priority is below `class`.
    /// A new vote may also evict the oldest vote.
    fn eviction_index(&self, class: Class) -> Option<usize> {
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
    fn p2p_8_the_queue_is_bounded_in_bytes() {
        let outbox = Outbox::new(100, 30, None);
        outbox.open();
        for number in 0..3 {
            assert!(outbox.push(Transaction, message(number)).queued);
        }
        assert_eq!(outbox.push(Block, vec![9; 25].into()).dropped, [Transaction; 3]);
        assert_eq!(outbox.push(Vote, vec![0; 31].into()), Pushed { queued: false, dropped: vec![Vote] });
    }

    #[test]
    fn p2p_8_messages_to_untrusted_peers_count_against_a_shared_quota_until_written() {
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
    fn p2p_8_untrusted_peers_that_do_not_read_cannot_block_ordinary_blocks_to_others() {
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
    fn a_closed_outbox_keeps_and_accepts_only_votes() {
        let outbox = full_of(&[Vote, Block, Vote]);
        assert_eq!(outbox.close(), [Block]);
        assert!(!outbox.push(Block, message(5)).queued);
        assert!(outbox.push(Vote, message(6)).queued);
        assert_eq!(drain(&outbox), [0, 2, 6]);
        assert_eq!(outbox.lock().bytes, 0);
    }
}
