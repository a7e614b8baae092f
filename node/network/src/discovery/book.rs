//! The address book, and the choice of outbound peers (P2P-11). Time and the seed are inputs.
//!
//! As in Bitcoin Core, an address is filed under the group of the peer that told it: its *source*. Each source has one small
//! bucket and a quarter of the outbound slots, so it gains nothing by offering more addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::codec;
use synod_types::hash::sha256;

use crate::{PeerAddress, PeerName, Scope};

/// How many outbound peers a node wants.
pub(super) const OUTBOUND: usize = 8;
/// How many of them may come from one source.
const OUTBOUND_PER_SOURCE: usize = OUTBOUND / 4;
/// How many of them are dialled first after a restart.
const ANCHORS: usize = 2;
/// The most sources.
pub(super) const BUCKETS: usize = 64;
/// The most addresses from one source, and in one answer.
pub(super) const BUCKET: usize = 32;
/// An address that was never reached is forgotten after this many failures.
const ATTEMPTS: u32 = 3;
/// Each failure adds this much to the pause before the next attempt.
const BACKOFF: Duration = Duration::from_secs(2);
const LONGEST_BACKOFF: Duration = Duration::from_secs(600);

/// A peer at a socket. Host names are resolved before they get here.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Address {
    pub(super) name: PeerName,
    pub(super) socket: SocketAddr,
}

/// Addresses that one party may easily hold: a public /16 or /32. In a private network each peer is a group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Group {
    V4(u32),
    V6(u128),
    Local(PeerName),
}

impl Address {
    pub(super) fn scope(&self) -> Scope {
        Scope::of_peer(self.socket.ip())
    }

    pub(super) fn group(&self) -> Group {
        match self.socket.ip().to_canonical() {
            _ if self.scope() != Scope::Public => Group::Local(self.name),
            IpAddr::V4(ip) => Group::V4(ip.to_bits() >> 16),
            IpAddr::V6(ip) => Group::V6(ip.to_bits() >> 96),
        }
    }
}

/// An outbound connection or dial.
#[derive(Clone, Copy, Debug)]
pub(super) struct Slot {
    pub(super) address: Address,
    /// `None` for a configured peer or a member.
    pub(super) source: Option<Group>,
}

/// This node's own experience with an address, the least valuable first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
enum State {
    Unverified,
    /// It was reached once, but not at the last attempt.
    Lost,
    Reached,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    address: Address,
    state: State,
    #[serde(skip)]
    failures: u32,
    #[serde(skip)]
    retry_at: Duration,
}

/// The addresses of peers that a node has learnt.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct AddressBook {
    buckets: BTreeMap<Group, Vec<Entry>>,
    anchors: Vec<Address>,
    #[serde(skip)]
    pub(super) seed: u64,
}

impl AddressBook {
    /// No stored book has more bytes.
    pub const LIMIT: usize = 512 * 1024;

    /// Reads a stored book. `None` if it is damaged, or of another network.
    pub fn from_bytes(bytes: &[u8], genesis: B256) -> Option<Self> {
        let (checksum, body) = bytes.split_first_chunk::<32>()?;
        let book = codec::decode::<Self, { AddressBook::LIMIT }>(body).ok();
        book.filter(|_| sha256(&[genesis.as_slice(), body]).0 == *checksum)
    }

    pub(super) fn to_bytes(&self, genesis: B256) -> Vec<u8> {
        let body = codec::encode(self);
        [sha256(&[genesis.as_slice(), &body]).as_slice(), &body].concat()
    }

    /// The peers that this node has reached at its last attempt.
    pub fn reachable(&self) -> Vec<PeerAddress> {
        self.verified().iter().map(|address| PeerAddress::new(address.name, address.socket)).collect()
    }

    pub(super) fn verified(&self) -> BTreeSet<Address> {
        let reached = self.buckets.values().flatten().filter(|entry| entry.state == State::Reached);
        reached.map(|entry| entry.address).collect()
    }

    pub(super) fn len(&self) -> usize {
        self.buckets.values().map(Vec::len).sum()
    }

    /// A new random order: the rank of each value in it.
    fn shuffle<T: Hash>(&mut self) -> impl Fn(&T) -> u64 + use<T> {
        self.seed = self.seed.wrapping_add(1);
        let seed = self.seed;
        move |value| {
            let mut hasher = DefaultHasher::new();
            (seed, value).hash(&mut hasher);
            hasher.finish()
        }
    }

    /// Files an address that `teller` has told. Returns false if that peer may not tell it, or has no room left.
    pub(super) fn add(&mut self, address: Address, teller: Address) -> bool {
        if !teller.scope().may_share(address.socket) {
            return false;
        }
        let source = teller.group();
        if self.buckets.len() >= BUCKETS && !self.buckets.contains_key(&source) {
            self.evict_bucket();
        }
        let bucket = self.buckets.entry(source).or_default();
        if bucket.iter().any(|entry| entry.address == address) {
            return true;
        }
        if bucket.len() >= BUCKET {
            let replaceable = (0..bucket.len()).filter(|at| bucket[*at].state != State::Reached);
            let Some(worst) = replaceable.min_by_key(|at| bucket[*at].state) else { return false };
            bucket.remove(worst);
        }
        bucket.push(Entry { address, state: State::Unverified, failures: 0, retry_at: Duration::ZERO });
        true
    }

    /// Forgets a random source, if possible one without an anchor and without a reachable address.
    fn evict_bucket(&mut self) {
        let rank = self.shuffle::<Group>();
        let value = |entry: &Entry| (self.anchors.contains(&entry.address), entry.state);
        let worst =
            self.buckets.iter().min_by_key(|(source, bucket)| (bucket.iter().map(value).max(), rank(source)));
        if let Some(source) = worst.map(|(source, _)| *source) {
            self.buckets.remove(&source);
        }
    }

    /// Records that the peer has proved its key at this address.
    pub(super) fn reached(&mut self, address: Address) {
        for entry in self.buckets.values_mut().flatten().filter(|entry| entry.address == address) {
            (entry.state, entry.failures, entry.retry_at) = (State::Reached, 0, Duration::ZERO);
        }
    }

    /// Records that a dial has failed, or a connection has ended.
    pub(super) fn failed(&mut self, address: Address, now: Duration) {
        for bucket in self.buckets.values_mut() {
            for entry in bucket.iter_mut().filter(|entry| entry.address == address) {
                entry.state = entry.state.min(State::Lost);
                entry.failures = entry.failures.saturating_add(1);
                entry.retry_at = now + (BACKOFF * entry.failures).min(LONGEST_BACKOFF);
            }
            bucket.retain(|entry| entry.state != State::Unverified || entry.failures < ATTEMPTS);
        }
    }

    /// Stops passing a peer on, because it takes no part in the exchange.
    pub(super) fn withdraw(&mut self, name: PeerName) {
        for entry in self.buckets.values_mut().flatten().filter(|entry| entry.address.name == name) {
            entry.state = State::Unverified;
        }
    }

    /// Makes the first of these connected peers the anchors. Earlier anchors stay while there are too few.
    pub(super) fn set_anchors(&mut self, mut connected: Vec<Address>) {
        self.anchors.retain(|anchor| !connected.contains(anchor));
        connected.append(&mut self.anchors);
        connected.truncate(ANCHORS);
        self.anchors = connected;
    }

    /// Random addresses that this node has reached, and that a peer of this scope may hear.
    pub(super) fn sample(&mut self, scope: Scope) -> Vec<Address> {
        let mut all: Vec<_> =
            self.verified().into_iter().filter(|address| scope.may_share(address.socket)).collect();
        all.sort_by_cached_key(self.shuffle());
        all.truncate(BUCKET);
        all
    }

    /// The next peer to dial beside `outbound`: an anchor, or else a random address of a random source.
    pub(super) fn choose(
        &mut self,
        outbound: &[Slot],
        excluded: &BTreeSet<PeerName>,
        now: Duration,
    ) -> Option<Slot> {
        if outbound.len() >= OUTBOUND {
            return None;
        }
        let (source_rank, address_rank) = (self.shuffle::<Group>(), self.shuffle::<Address>());
        let has_quota = |source: &Group| {
            outbound.iter().filter(|slot| slot.source == Some(*source)).count() < OUTBOUND_PER_SOURCE
        };
        let is_free = |address: &Address| {
            !excluded.contains(&address.name)
                && outbound
                    .iter()
                    .all(|slot| slot.address.name != address.name && slot.address.group() != address.group())
        };
        self.buckets
            .iter()
            .filter(|(source, _)| has_quota(source))
            .flat_map(|(source, bucket)| bucket.iter().map(move |entry| (source, entry)))
            .filter(|(_, entry)| entry.retry_at <= now && is_free(&entry.address))
            .max_by_key(|(source, entry)| {
                (self.anchors.contains(&entry.address), source_rank(source), address_rank(&entry.address))
            })
            .map(|(source, entry)| Slot { address: entry.address, source: Some(*source) })
    }
}
