//! The address book, which stores the addresses that peers have advertised and the results of dialling them
//! (P2P-11).
//!
//! As in Bitcoin Core, an address is filed under its *source*: the address group of the peer that advertised
//! it. Each source has one small bucket, so a source gains nothing by advertising more addresses.
//!
//! Unlike Bitcoin Core, the book assumes a network of a few nodes, where any address may be the last one that
//! works. Addresses are therefore retried often, and are evicted only to free space or after a week of
//! failures. The caller supplies the time and the random seed, so the book is deterministic.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::SocketAddr;
use std::time::Duration;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::codec;
use synod_types::hash::sha256;

use super::address::{Address, EXPIRY, Group, Origin};
use super::host_names::{HostName, HostNames, Resolved};
use super::is_mutant;
use crate::{Endpoint, Invitation, PeerAddress, PeerName, Scope};

/// The number of outbound peers that are remembered and dialled first after a restart. These peers are called
/// anchors.
const ANCHORS: usize = 2;
/// The maximum number of buckets in the address book. Each bucket holds the addresses that were advertised by
/// peers in one IP range, such as an IPv4 /16.
pub(super) const BUCKETS: usize = 64;
/// The maximum number of peer addresses in one bucket of the address book, and in one peer exchange response.
pub(super) const BUCKET: usize = 32;
/// When a bucket is full, addresses with this many failures in a row are evicted first.
const FAILING: u32 = 3;
/// The amount by which each failed dial increases the back-off of an address.
const BACKOFF: Duration = Duration::from_secs(2);
const LONGEST_BACKOFF: Duration = Duration::from_secs(20);
/// The maximum back-off for a peer that accepts connections but rejects peer exchange.
const LONGEST_REFUSAL_BACKOFF: Duration = Duration::from_mins(10);

/// An address that may be dialled now.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate {
    pub(super) address: Address,
    pub(super) source: Group,
    /// True if the last dial to this address failed.
    pub(super) has_failed: bool,
    /// True if the peer has rejected peer exchange since it last responded, or was last reached here.
    pub(super) has_rejected: bool,
    /// The time at which the address's back-off ended.
    pub(super) due_since: Duration,
}

/// The result of this node's own dials to an address. Variants are ordered from least to most valuable.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
enum State {
    Unverified,
    /// The address was reachable once, but the last attempt failed.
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
    /// The time since which every dial has failed while this node was online.
    #[serde(skip)]
    failing_since: Option<Duration>,
    #[serde(skip)]
    refusal_backoff: Duration,
    /// True if the peer has responded in place of another peer, and no dial to it has had a result since.
    #[serde(skip)]
    is_unexpected: bool,
}

impl Entry {
    fn new(address: Address) -> Self {
        Self {
            address,
            state: State::Unverified,
            failures: 0,
            retry_at: Duration::ZERO,
            failing_since: None,
            refusal_backoff: Duration::ZERO,
            is_unexpected: false,
        }
    }

    /// Returns true if a new address may replace this entry in a full bucket. An unexpected peer is kept,
    /// because it may be this node's only link to another partition of the network.
    fn is_replaceable(&self) -> bool {
        self.state != State::Reached && (!self.is_unexpected || is_mutant("peers-evict-other-peer"))
    }

    /// Records that the peer is not at this address now.
    fn mark_absent(&mut self) {
        self.state = self.state.min(State::Lost);
        self.is_unexpected = false;
    }
}

/// The addresses of peers that a node has learnt.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct AddressBook {
    buckets: BTreeMap<Group, Vec<Entry>>,
    anchors: Vec<Address>,
    /// Stored after the other fields, and only if there are any, as earlier releases did not have them.
    #[serde(skip)]
    pub(super) host_names: HostNames,
    #[serde(skip)]
    pub(super) seed: u64,
}

impl AddressBook {
    /// The maximum size of a serialised address book, in bytes.
    pub const LIMIT: usize = 512 * 1024;

    /// Decodes a stored address book. Returns `None` if the data is corrupt or belongs to another network.
    pub fn from_bytes(bytes: &[u8], genesis: B256) -> Option<Self> {
        let (checksum, body) = bytes.split_first_chunk::<32>()?;
        if sha256(&[genesis.as_slice(), body]).0 != *checksum {
            return None;
        }
        match codec::decode::<(Self, HostNames), { AddressBook::LIMIT }>(body) {
            Ok((book, host_names)) => Some(Self { host_names, ..book }),
            Err(_) => codec::decode::<Self, { AddressBook::LIMIT }>(body).ok(),
        }
    }

    /// Encodes the address book for storage.
    pub fn to_bytes(&self, genesis: B256) -> Vec<u8> {
        let mut body = codec::encode(self);
        if self.host_names.iter().next().is_some() {
            body.extend(codec::encode(&self.host_names));
        }
        [sha256(&[genesis.as_slice(), &body]).as_slice(), &body].concat()
    }

    /// Returns the peers that were reachable at the last attempt.
    pub fn reachable(&self) -> Vec<PeerAddress> {
        self.verified().iter().map(|address| PeerAddress::new(address.name, address.socket)).collect()
    }

    /// Returns the peers like [`AddressBook::reachable`], but an address is replaced by the peer's host name if
    /// that name leads to the address. A peer's host names come before its other addresses.
    pub fn reachable_by_name(&self) -> Vec<PeerAddress> {
        let mut peers = Vec::new();
        for address in self.verified() {
            // An invited node would refuse a public name that resolves to a private address.
            let host_name = self.host_names.iter().find(|known| {
                known.peer == address.name
                    && known.sockets.contains(&address.socket)
                    && known.endpoint.scope() <= Some(address.scope())
            });
            let endpoint = host_name.map_or(address.socket.into(), |known| known.endpoint.clone());
            peers.push(PeerAddress { name: address.name, endpoint });
        }
        peers.sort_by_cached_key(|peer| (peer.name, peer.endpoint.socket(), peer.endpoint.clone()));
        peers.dedup();
        peers
    }

    /// Stores the host names that an invitation passes on from [third parties](Invitation::third_party_names).
    pub fn add_invitation(&mut self, invitation: &Invitation) {
        let Some(inviter) = invitation.peers.first() else { return };
        for peer in invitation.third_party_names() {
            let scope = peer.endpoint.scope().unwrap_or(Scope::Public);
            let origin = Origin { source: Group::Local(inviter.name), scope };
            self.add_host_name(HostName::new(peer.name, peer.endpoint.clone(), origin, Vec::new()));
        }
    }

    /// Replaces the host names of the peer `advertiser` with those that it has just announced.
    pub(super) fn set_host_names(
        &mut self,
        advertiser: Address,
        announced: Vec<(Endpoint, Vec<SocketAddr>)>,
    ) {
        let is_announced = |endpoint: &Endpoint| announced.iter().any(|(name, _)| name == endpoint);
        self.host_names.retain_announced(advertiser.name, is_announced);
        for (endpoint, sockets) in announced {
            self.add_host_name(HostName::new(advertiser.name, endpoint, advertiser.as_origin(), sockets));
        }
    }

    fn add_host_name(&mut self, host_name: HostName) {
        // A lost address counts too, because a name is needed most while its peer is away.
        let entries = self.buckets.values().flatten().filter(|entry| entry.state != State::Unverified);
        let once_reached: BTreeSet<Address> = entries.map(|entry| entry.address).collect();
        self.host_names.add(host_name, |known| {
            known.sockets.iter().any(|&socket| once_reached.contains(&Address { name: known.peer, socket }))
        });
    }

    /// Adds the addresses to which a stored host name has resolved.
    pub(super) fn add_resolved(&mut self, resolved: &Resolved, now: Duration, is_online: bool) {
        let Some(origin) = self.host_names.record_lookup_result(resolved, now, is_online) else { return };
        for &socket in &resolved.sockets {
            self.add_from(Address { name: resolved.peer, socket }, origin);
        }
    }

    /// Adds the peer `found`, which responded at the address `dialled` in place of the expected peer.
    ///
    /// The new address is filed under `source`, the source of `dialled`. If it were its own source, one
    /// informant could escape its quota by advertising addresses with wrong keys.
    pub(super) fn add_unexpected_peer(
        &mut self,
        dialled: Address,
        found: PeerName,
        source: Group,
        now: Duration,
    ) {
        let address = Address { name: found, ..dialled };
        if let Some(bucket) = self.buckets.get_mut(&source) {
            if let Some(entry) = bucket.iter_mut().find(|entry| entry.address == address) {
                entry.is_unexpected = !is_mutant("peers-evict-stored-other-peer");
                return;
            }
            // A host that shows a new key at each dial must not fill the bucket.
            bucket.retain(|entry| entry.address.socket != dialled.socket || entry.address == dialled);
        }
        // If the bucket is full of reachable addresses, the new address must be able to replace `dialled`.
        if !is_mutant("peers-keep-replaced-peer") {
            self.entries_of(dialled).for_each(Entry::mark_absent);
        }
        self.add_from(address, Origin { source, scope: dialled.scope() });
        if let Some(entry) = self.buckets.get_mut(&source).and_then(|bucket| bucket.last_mut())
            && entry.address == address
        {
            entry.is_unexpected = true;
            // A host that shows a new key at each dial must not be dialled in a tight loop.
            entry.retry_at = now + BACKOFF;
        }
    }

    pub(super) fn verified(&self) -> BTreeSet<Address> {
        let reached = self.buckets.values().flatten().filter(|entry| entry.state == State::Reached);
        reached.map(|entry| entry.address).collect()
    }

    pub(super) fn len(&self) -> usize {
        self.buckets.values().map(Vec::len).sum()
    }

    /// Returns a function that gives each value a pseudo-random sort key. Every call yields a new order.
    pub(super) fn random_sort_key_fn<T: Hash>(&mut self) -> impl Fn(&T) -> u64 + use<T> {
        self.seed = self.seed.wrapping_add(1);
        let seed = self.seed;
        move |value| {
            let mut hasher = DefaultHasher::new();
            (seed, value).hash(&mut hasher);
            hasher.finish()
        }
    }

    /// Adds an address that the peer `advertiser` advertised to the address book.
    ///
    /// Returns false if `advertiser` may not advertise such an address, as when a public peer advertises a
    /// private one. Also returns false if the bucket for `advertiser`'s IP range has no replaceable
    /// address.
    pub(super) fn add(&mut self, address: Address, advertiser: Address) -> bool {
        self.add_from(address, advertiser.as_origin())
    }

    fn add_from(&mut self, address: Address, Origin { source, scope }: Origin) -> bool {
        if !scope.may_share(address.socket) {
            return false;
        }
        if self.buckets.len() >= BUCKETS && !self.buckets.contains_key(&source) {
            self.evict_bucket();
        }
        let bucket = self.buckets.entry(source).or_default();
        if bucket.iter().any(|entry| entry.address == address) {
            return true;
        }
        if bucket.len() >= BUCKET {
            let replaceable = (0..bucket.len()).filter(|at| bucket[*at].is_replaceable());
            let value = |at: &usize| (bucket[*at].failures < FAILING, bucket[*at].state);
            let Some(worst) = replaceable.min_by_key(value) else { return false };
            bucket.remove(worst);
        }
        bucket.push(Entry::new(address));
        true
    }

    /// Removes a random bucket of addresses from the address book. Prefers a bucket that holds neither a
    /// reachable address nor an anchor (a peer to dial first after a restart).
    fn evict_bucket(&mut self) {
        let rank = self.random_sort_key_fn::<Group>();
        let value = |entry: &Entry| (self.anchors.contains(&entry.address), entry.state);
        let worst =
            self.buckets.iter().min_by_key(|(source, bucket)| (bucket.iter().map(value).max(), rank(source)));
        if let Some(source) = worst.map(|(source, _)| *source) {
            self.buckets.remove(&source);
        }
    }

    /// Records that the peer was reached and authenticated at this address.
    pub(super) fn record_reached(&mut self, address: Address) {
        for entry in self.entries_of(address) {
            *entry = Entry { state: State::Reached, ..Entry::new(address) };
        }
    }

    /// Records that a dial to `address` failed, or that its connection closed.
    ///
    /// An address that keeps failing for [`EXPIRY`] is forgotten. If this node is offline, the failure says
    /// nothing about the address, so that period starts again.
    pub(super) fn record_failure_at(&mut self, address: Address, now: Duration, is_online: bool) {
        let longest = if is_mutant("peers-long-backoff") { LONGEST_REFUSAL_BACKOFF } else { LONGEST_BACKOFF };
        let mut has_expired = false;
        for entry in self.entries_of(address) {
            entry.mark_absent();
            entry.failures = entry.failures.saturating_add(1);
            entry.retry_at = now + (BACKOFF * entry.failures).min(longest);
            entry.failing_since = if is_online { entry.failing_since.or(Some(now)) } else { None };
            has_expired |= entry.failing_since.is_some_and(|since| now >= since + EXPIRY);
            has_expired |= entry.state == State::Unverified
                && entry.failures >= FAILING
                && is_mutant("peers-forget-early");
        }
        if has_expired {
            for bucket in self.buckets.values_mut() {
                bucket.retain(|entry| entry.address != address);
            }
        }
    }

    /// Prevents dials to a peer before the time `until`.
    pub(super) fn postpone(&mut self, name: PeerName, until: Duration) {
        for entry in self.buckets.values_mut().flatten().filter(|entry| entry.address.name == name) {
            entry.retry_at = entry.retry_at.max(until);
        }
    }

    /// Stops advertising a peer that rejects peer exchange, and doubles the back-off for dialling it.
    pub(super) fn stop_advertising_and_back_off(&mut self, name: PeerName, now: Duration) {
        for entry in self.buckets.values_mut().flatten().filter(|entry| entry.address.name == name) {
            entry.state = State::Unverified;
            entry.is_unexpected = false;
            entry.refusal_backoff = (2 * entry.refusal_backoff).clamp(BACKOFF, LONGEST_REFUSAL_BACKOFF);
            entry.retry_at = now + entry.refusal_backoff;
        }
    }

    /// Records that a peer takes part in peer exchange again, which holds for all of its addresses.
    pub(super) fn forget_rejections(&mut self, name: PeerName) {
        for entry in self.buckets.values_mut().flatten().filter(|entry| entry.address.name == name) {
            entry.refusal_backoff = Duration::ZERO;
        }
    }

    /// Chooses the anchors: the outbound peers to dial first after a restart.
    ///
    /// The anchors are taken from the start of `regular`, the peers within the limits on connections per IP
    /// range. If those are too few, earlier anchors are kept, unless they are in `provisional`, the peers
    /// that exceed the limits.
    pub(super) fn set_anchors(&mut self, mut regular: Vec<Address>, provisional: &[Address]) {
        self.anchors.retain(|anchor| !regular.contains(anchor) && !provisional.contains(anchor));
        regular.append(&mut self.anchors);
        regular.truncate(ANCHORS);
        self.anchors = regular;
    }

    pub(super) fn is_anchor(&self, address: &Address) -> bool {
        self.anchors.contains(address)
    }

    /// Returns a random sample of the addresses that this node has reached, for sending to a peer. An address
    /// is included only if its owner satisfies `is_wanted`, and if it may be shared with a recipient in
    /// `scope` (loopback, private or public).
    pub(super) fn sample(&mut self, scope: Scope, is_wanted: impl Fn(&PeerName) -> bool) -> Vec<Address> {
        let mut all: Vec<_> = self.verified().into_iter().collect();
        all.retain(|address| scope.may_share(address.socket) && is_wanted(&address.name));
        all.sort_by_cached_key(self.random_sort_key_fn());
        all.truncate(BUCKET);
        all
    }

    /// Returns the IP ranges, such as IPv4 /16s, of the peers that advertised `address`.
    pub(super) fn sources_of(&self, address: Address) -> impl Iterator<Item = Group> {
        let buckets = self
            .buckets
            .iter()
            .filter(move |(_, bucket)| bucket.iter().any(|entry| entry.address == address));
        buckets.map(|(source, _)| *source)
    }

    /// Returns the addresses that may be dialled now because their back-off has ended. An address that peers
    /// in several IP ranges advertised appears once for each range.
    pub(super) fn candidates(&self, now: Duration) -> impl Iterator<Item = Candidate> {
        self.buckets.iter().flat_map(move |(source, bucket)| {
            bucket.iter().filter(move |entry| entry.retry_at <= now).map(|entry| Candidate {
                address: entry.address,
                source: *source,
                has_failed: entry.failures > 0,
                has_rejected: !entry.refusal_backoff.is_zero(),
                due_since: entry.retry_at,
            })
        })
    }

    fn entries_of(&mut self, address: Address) -> impl Iterator<Item = &mut Entry> {
        self.buckets.values_mut().flatten().filter(move |entry| entry.address == address)
    }
}
