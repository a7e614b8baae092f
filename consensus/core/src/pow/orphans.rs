//! Buffers blocks that cannot be validated yet, because their parent is unknown (POW-8) or their timestamp is
//! too far ahead (POW-3).
//!
//! The blocks are kept only in memory, with a per-peer limit and a total limit. Dropping a block is harmless,
//! because its header is requested again when the peer reports its tip.

use std::collections::BTreeMap;

use synod_types::{BlockHash, mutant};

use super::body::Body;
use super::header::HashedHeader;
use crate::protocol::Peer;

/// A received header, with its body if the message had one.
#[derive(Debug, Clone)]
pub(super) struct ReceivedHeader {
    pub(super) header: HashedHeader,
    pub(super) body: Option<Body>,
    /// The peer that sent the header, or `None` for this node's own miner.
    pub(super) from: Option<Peer>,
    /// True if the header is a response to a request, and false if it arrived by gossip.
    pub(super) asked: bool,
}

/// A bounded buffer of received headers, indexed by a key of type `K`.
#[derive(Debug)]
struct HeaderBuffer<K> {
    waiting: BTreeMap<(K, BlockHash), ReceivedHeader>,
    by_peer: BTreeMap<Option<Peer>, usize>,
    bound: usize,
    bound_per_peer: usize,
}

impl<K: Ord + Copy> HeaderBuffer<K> {
    fn new(bound: usize, bound_per_peer: usize) -> Self {
        Self { waiting: BTreeMap::new(), by_peer: BTreeMap::new(), bound, bound_per_peer }
    }

    /// Buffers a received header. Returns `false` if the total or per-peer limit has been reached.
    fn insert(&mut self, key: K, received: ReceivedHeader) -> bool {
        let hash = received.header.hash();
        if self.waiting.contains_key(&(key, hash)) {
            return true;
        }
        let of_peer = self.by_peer.get(&received.from).copied().unwrap_or(0);
        let is_full = self.waiting.len() >= self.bound || of_peer >= self.bound_per_peer;
        if is_full && !mutant!("pow-8-unbounded-orphans") {
            return false;
        }
        *self.by_peer.entry(received.from).or_default() += 1;
        self.waiting.insert((key, hash), received);
        true
    }

    fn remove_where(&mut self, gone: impl Fn(&K, &ReceivedHeader) -> bool) -> Vec<ReceivedHeader> {
        let keys: Vec<(K, BlockHash)> = self
            .waiting
            .iter()
            .filter(|((key, _), received)| gone(key, received))
            .map(|(key, _)| *key)
            .collect();
        keys.into_iter().filter_map(|key| self.remove(key)).collect()
    }

    fn remove(&mut self, key: (K, BlockHash)) -> Option<ReceivedHeader> {
        let received = self.waiting.remove(&key)?;
        if let Some(count) = self.by_peer.get_mut(&received.from) {
            *count -= 1;
            if *count == 0 {
                self.by_peer.remove(&received.from);
            }
        }
        Some(received)
    }
}

/// The received headers that cannot be validated yet, because their parent is unknown or their timestamp is
/// in the future.
#[derive(Debug)]
pub(super) struct OrphanPool {
    by_parent: HeaderBuffer<BlockHash>,
    by_time: HeaderBuffer<u32>,
}

impl OrphanPool {
    /// Creates empty buffers for orphan headers and future headers. Each buffer holds at most `bound`
    /// headers, and at most `bound_per_peer` from one peer.
    pub(super) fn new(bound: usize, bound_per_peer: usize) -> Self {
        Self {
            by_parent: HeaderBuffer::new(bound, bound_per_peer),
            by_time: HeaderBuffer::new(bound, bound_per_peer),
        }
    }

    /// Buffers a header whose parent is unknown.
    pub(super) fn insert(&mut self, received: ReceivedHeader) -> bool {
        self.by_parent.insert(received.header.parent(), received)
    }

    /// Buffers a header whose timestamp is too far in the future.
    pub(super) fn insert_future(&mut self, received: ReceivedHeader) -> bool {
        self.by_time.insert(received.header.header().time, received)
    }

    /// Removes and returns the orphans that were waiting for `parent`.
    pub(super) fn take_children(&mut self, parent: BlockHash) -> Vec<ReceivedHeader> {
        let range = (parent, BlockHash::default())..;
        let keys: Vec<_> = self
            .by_parent
            .waiting
            .range(range)
            .map(|(key, _)| *key)
            .take_while(|key| key.0 == parent)
            .collect();
        keys.into_iter().filter_map(|key| self.by_parent.remove(key)).collect()
    }

    /// Removes and returns the future headers whose timestamps are at most `seconds`.
    pub(super) fn take_due(&mut self, seconds: u64) -> Vec<ReceivedHeader> {
        self.by_time.remove_where(|time, _| u64::from(*time) <= seconds)
    }

    /// Returns the earliest timestamp among the buffered future headers, in seconds.
    pub(super) fn earliest_future_timestamp(&self) -> Option<u32> {
        self.by_time.waiting.keys().next().map(|(time, _)| *time)
    }

    /// Drops all buffered headers from a peer.
    pub(super) fn forget(&mut self, peer: Peer) {
        self.by_parent.remove_where(|_, received| received.from == Some(peer));
        self.by_time.remove_where(|_, received| received.from == Some(peer));
    }

    /// Returns the number of headers that are waiting for their parent.
    pub(super) fn len(&self) -> usize {
        self.by_parent.waiting.len()
    }
}
