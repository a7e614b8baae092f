//! Peer selection as a pure state machine that takes [`Event`]s and returns [`Action`]s (P2P-11).
//!
//! Invariant: nodes that could form one network with the addresses that they have learnt do so within a
//! minute. The address book is bounded, so it may evict an outdated address before its new owner is found. A node
//! tries two outdated addresses a second, so one that knows more than about a hundred needs longer. It does not
//! try the outdated addresses of a peer whose last response rejected peer exchange.
//!
//! - **Diversity is preferred, not required.** An outbound slot is *regular* if no older slot has its address
//!   group, and its source has supplied less than a quarter of the slots. Any other slot is *provisional*: it
//!   is never an anchor, and it is evicted first.
//! - **A node with full slots keeps dialling.** It prefers peers that none of its peers is connected to,
//!   since they may be in another partition of the network. The extra connection stays for a short *visit*,
//!   and then the least valuable slot is closed.
//! - **A configured peer is also dialled at learnt addresses**, under the same quotas and back-off as any
//!   other address. The driver keeps dialling the peer's configured addresses.
//! - **An address can change hands.** If another peer responds at an address, that peer becomes an ordinary
//!   candidate, under the quotas of the address's source. A node does not dial its connected peers, and rarely
//!   dials their peers (*indirect* peers), so a continuous *sweep* probes the former addresses of both.
//! - **A peer's host names outlast its connection.** They are resolved again while the peer is disconnected.
//!
//! Two machines that know only each other and swap addresses need a third node, or a new invitation, to meet
//! again.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use super::address::{Address, Group};
use super::book::{AddressBook, Candidate};
use super::host_names::Resolved;
use super::is_mutant;
use crate::{Endpoint, PeerAddress, PeerName, Scope};

/// The time between two [`Event::Tick`]s.
pub(super) const TICK: Duration = Duration::from_millis(500);
/// The target number of outbound peers.
pub(super) const OUTBOUND: usize = 8;
/// The maximum number of addresses that a peer may advertise for itself.
pub(super) const OWN_ADDRESSES: usize = 4;
/// The preferred maximum of outbound connections to addresses that were learnt from peers in one IP range.
/// Connections beyond this quota are closed first.
const OUTBOUND_PER_SOURCE: usize = OUTBOUND / 4;
/// How many of the oldest outbound connections are never closed to make room for a new peer. Only connections
/// within the quotas per IP range get this protection.
const PROTECTED_SLOTS: usize = OUTBOUND / 2;
/// The maximum number of concurrent dials.
const MAX_DIALS: usize = 24;
/// The maximum number of concurrent feeler connections that verify the addresses of connected peers.
const MAX_PROBES: usize = 16;
/// The time between two probes of an address, for as long as it remains a former address.
const SWEEP_PAUSE: Duration = Duration::from_secs(20);
/// How long the source of a dialled or probed address is remembered. It exceeds the timeout of either attempt.
const ATTEMPT_LIFETIME: Duration = Duration::from_secs(30);
/// The maximum number of concurrent lookups of host names.
const MAX_LOOKUPS: usize = 8;
/// The time after which a pending dial no longer counts towards the target number of outbound peers, because
/// it will probably time out.
const SLOW_DIAL: Duration = Duration::from_secs(2);
/// How long a connection beyond the outbound limit is kept, so that both sides can exchange addresses and
/// chain tips.
const VISIT: Duration = Duration::from_secs(5);
/// How often a node that already has enough outbound peers briefly connects to one more, to detect a network
/// partition. It is also the time before an evicted peer may be dialled again.
const VISIT_PAUSE: Duration = Duration::from_secs(30);
/// The maximum interval between address requests to one peer. The interval starts at one second and doubles.
const LONGEST_REQUEST_PAUSE: Duration = Duration::from_secs(15);

/// An established connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Connection {
    pub(super) address: Address,
    pub(super) is_outbound: bool,
}

/// A peer's response to an address request, with host names resolved.
#[derive(Debug)]
pub(super) struct Addresses {
    /// The addresses on which the responding peer listens.
    pub(super) own: Vec<SocketAddr>,
    /// The responding peer's host names, each with those addresses in `own` to which it resolved.
    pub(super) host_names: Vec<(Endpoint, Vec<SocketAddr>)>,
    /// The addresses at which the responding peer has reached its own peers.
    pub(super) others: Vec<Address>,
}

/// An input of the [`Selector`].
#[derive(Debug)]
pub(super) enum Event {
    /// A periodic timer tick, with the node's current connections. `reserved` lists the committee members and
    /// configured peers, which the node dials independently of peer discovery.
    Tick { connections: Vec<Connection>, reserved: BTreeSet<PeerName> },
    /// A peer has responded to [`Action::RequestAddresses`].
    Responded(Connection, Addresses),
    /// A peer has rejected an address request, because it does not take part in peer exchange.
    Rejected(PeerName),
    /// An address request has failed or timed out.
    RequestFailed(PeerName),
    /// An [`Action::Dial`] has failed, or its connection has ended.
    Closed(Address),
    /// The connection attempt that [`Action::Probe`] started to verify an address has ended.
    Probed { address: Address, is_reached: bool },
    /// The peer `found` has responded to a dial or a probe that was meant for another peer. The failure of that
    /// attempt is a separate event.
    OtherPeer { dialled: Address, found: PeerName },
    /// An [`Action::Resolve`] has ended.
    Resolved(Resolved),
}

/// An output of the [`Selector`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Dial(Address),
    /// Close the connection of an earlier dial. No [`Event::Closed`] follows.
    Evict(Address),
    /// Check that the peer authenticates at this address, and then close the connection.
    Probe(Address),
    RequestAddresses(Connection),
    /// Look up a host name that the peer announced in this scope.
    Resolve(PeerAddress, Scope),
}

/// The state of peer selection.
pub(super) struct Selector {
    pub(super) book: AddressBook,
    local: PeerName,
    configured: BTreeMap<PeerName, Configured>,
    reserved: BTreeSet<PeerName>,
    peers: BTreeMap<PeerName, Peer>,
    /// The dials in flight.
    dials: Vec<Slot>,
    /// The outbound connections to learnt addresses, the oldest first.
    slots: Vec<Slot>,
    probes: BTreeSet<Address>,
    /// The former addresses of connected and indirect peers, each with the time at which its probe is due.
    sweep: BTreeMap<Address, Duration>,
    /// The recent dials and probes. The limits on their rates also bound this map.
    attempts: BTreeMap<Address, Attempt>,
    lookups_in_flight: usize,
    next_arbitrary_visit: Duration,
    ticks: u64,
}

#[derive(Default)]
struct Configured {
    sockets: Vec<SocketAddr>,
    last_connected: Duration,
}

/// A connected peer.
struct Peer {
    connection: Connection,
    /// When to request addresses; `None` while a request is in flight.
    request_at: Option<Duration>,
    request_pause: Duration,
    /// The addresses of other peers in this peer's last address response, or `None` if it has not responded or
    /// has rejected a request since.
    neighbours: Option<Vec<Address>>,
    /// The peer's own addresses in its last address response.
    claimed: BTreeSet<Address>,
}

/// A pending or established outbound connection to an address learnt through peer exchange.
#[derive(Clone, Copy)]
struct Slot {
    address: Address,
    source: Group,
    since: Duration,
    is_provisional: bool,
}

/// The start of a dial or a probe. The address book may evict the address, and so forget its source, before an
/// unexpected peer responds there.
struct Attempt {
    source: Group,
    since: Duration,
}

/// Counters that spread the outbound connections over many IP ranges. They record which ranges already have a
/// connection, and how many of the connected addresses were learnt from each range.
#[derive(Default)]
struct Quotas {
    groups: BTreeSet<Group>,
    sources: BTreeMap<Group, usize>,
}

impl Selector {
    pub(super) fn new(local: PeerName, configured_peers: &[PeerAddress], book: AddressBook) -> Self {
        let mut configured = BTreeMap::<PeerName, Configured>::new();
        for peer in configured_peers {
            configured.entry(peer.name).or_default().sockets.extend(peer.endpoint.socket());
        }
        Self {
            book,
            local,
            configured,
            reserved: BTreeSet::new(),
            peers: BTreeMap::new(),
            dials: Vec::new(),
            slots: Vec::new(),
            probes: BTreeSet::new(),
            sweep: BTreeMap::new(),
            attempts: BTreeMap::new(),
            lookups_in_flight: 0,
            next_arbitrary_visit: VISIT_PAUSE,
            ticks: 0,
        }
    }

    /// Handles an event. `now` is the time since the node started.
    pub(super) fn handle(&mut self, event: Event, now: Duration) -> Vec<Action> {
        let mut actions = Vec::new();
        match event {
            Event::Tick { connections, reserved } => {
                self.ticks += 1;
                self.reserved = reserved;
                self.attempts.retain(|_, attempt| now < attempt.since + ATTEMPT_LIFETIME);
                self.update_connections(&connections, now);
                self.request_addresses(now, &mut actions);
                self.resolve_host_names(now, &mut actions);
                let quotas = self.apply_ip_range_quotas();
                self.update_anchors();
                self.dial(quotas, now, &mut actions);
                self.sweep_former_addresses(now, &mut actions);
                self.evict_surplus(now, &mut actions);
            }
            Event::Responded(from, addresses) => {
                self.schedule_request(from.address.name, now);
                if !is_mutant("peers-remember-rejections") {
                    self.book.forget_rejections(from.address.name);
                }
                self.learn_addresses(from, addresses, &mut actions);
            }
            Event::Rejected(name) => {
                self.schedule_request(name, now);
                if let Some(peer) = self.peers.get_mut(&name)
                    && !is_mutant("peers-ignore-late-rejection")
                {
                    peer.neighbours = None;
                }
                self.book.stop_advertising_and_back_off(name, now);
                self.book.host_names.retain_announced(name, |_| false);
                let evicted = self.slots.extract_if(.., |slot| slot.address.name == name);
                actions.extend(evicted.map(|slot| Action::Evict(slot.address)));
            }
            Event::RequestFailed(name) => self.schedule_request(name, now),
            Event::Closed(address) => {
                self.dials.retain(|dial| dial.address != address);
                self.slots.retain(|slot| slot.address != address);
                self.record_failure(address, now);
            }
            Event::Probed { address, is_reached } => {
                self.probes.remove(&address);
                if is_reached {
                    self.book.record_reached(address);
                } else {
                    self.record_failure(address, now);
                }
            }
            Event::OtherPeer { dialled, found } => self.learn_unexpected_peer(dialled, found, now),
            Event::Resolved(resolved) => {
                self.lookups_in_flight = self.lookups_in_flight.saturating_sub(1);
                let is_online = self.is_online_in(resolved.endpoint.scope().unwrap_or(Scope::Public));
                self.book.add_resolved(&resolved, now, is_online);
            }
        }
        self.record_attempts(&actions, now);
        actions
    }

    /// Returns the addresses to share with a peer in `scope`, which are the verified addresses of this node's
    /// connected peers.
    pub(super) fn addresses_for(&mut self, scope: Scope) -> Vec<Address> {
        self.book.sample(scope, |name| self.peers.contains_key(name))
    }

    /// Forgets all connections and requests after the caller has closed them. The address book is kept.
    pub(super) fn clear_connections_and_requests(&mut self) {
        self.peers.clear();
        self.dials.clear();
        self.slots.clear();
        self.probes.clear();
        self.sweep.clear();
        self.attempts.clear();
        self.lookups_in_flight = 0;
    }

    fn update_connections(&mut self, connections: &[Connection], now: Duration) {
        self.peers.retain(|_, peer| connections.contains(&peer.connection));
        for &connection in connections {
            let name = connection.address.name;
            let new = Peer {
                connection,
                request_at: Some(now),
                request_pause: Duration::ZERO,
                neighbours: None,
                claimed: BTreeSet::new(),
            };
            self.peers.entry(name).or_insert(new);
            if let Some(configured) = self.configured.get_mut(&name) {
                configured.last_connected = now;
            }
        }
        let is_established =
            |dial: &mut Slot| connections.contains(&Connection { address: dial.address, is_outbound: true });
        for dial in self.dials.extract_if(.., is_established) {
            self.slots.push(Slot { since: now, ..dial });
        }
    }

    fn request_addresses(&mut self, now: Duration, actions: &mut Vec<Action>) {
        for peer in self.peers.values_mut() {
            if peer.request_at.is_some_and(|at| at <= now) {
                peer.request_at = None;
                actions.push(Action::RequestAddresses(peer.connection));
            }
        }
    }

    fn resolve_host_names(&mut self, now: Duration, actions: &mut Vec<Action>) {
        while self.lookups_in_flight < MAX_LOOKUPS && !is_mutant("peers-forget-host-names") {
            let is_missing = |name: &PeerName| *name != self.local && !self.peers.contains_key(name);
            let Some(due) = self.book.host_names.take_due(now, is_missing) else { return };
            actions.push(Action::Resolve(PeerAddress::new(due.peer, due.endpoint.clone()), due.origin.scope));
            self.lookups_in_flight += 1;
        }
    }

    fn schedule_request(&mut self, name: PeerName, now: Duration) {
        if let Some(peer) = self.peers.get_mut(&name) {
            peer.request_pause = (2 * peer.request_pause).clamp(2 * TICK, LONGEST_REQUEST_PAUSE);
            peer.request_at = Some(now + peer.request_pause);
        }
    }

    fn learn_addresses(&mut self, from: Connection, addresses: Addresses, actions: &mut Vec<Action>) {
        let advertiser = from.address;
        let mut neighbours = Vec::new();
        for address in addresses.others {
            if address.name != self.local && address.name != advertiser.name {
                self.book.add(address, advertiser);
                neighbours.push(address);
            }
        }

        let mut claimed: BTreeSet<_> =
            addresses.own.into_iter().map(|socket| Address { socket, ..advertiser }).collect();
        if from.is_outbound {
            claimed.insert(advertiser);
        }
        claimed.retain(|address| self.book.add(*address, advertiser));
        if let Some(peer) = self.peers.get_mut(&advertiser.name) {
            peer.neighbours = Some(neighbours);
            peer.claimed.clone_from(&claimed);
        }
        if from.is_outbound {
            self.book.record_reached(advertiser);
        }
        self.book.set_host_names(advertiser, addresses.host_names);
        // New addresses are checked before they are passed on, and so are those that the peer no longer claims.
        let mut verified = self.book.verified();
        verified.retain(|address| address.name == advertiser.name);
        for &address in claimed.symmetric_difference(&verified) {
            let of_peer = self.probes.iter().filter(|probe| probe.name == advertiser.name).count();
            if self.probes.len() < MAX_PROBES && of_peer < OWN_ADDRESSES && self.probes.insert(address) {
                actions.push(Action::Probe(address));
            }
        }
    }

    /// Probes one former address, because an unknown peer may have taken it over.
    ///
    /// These probes do not count towards [`MAX_PROBES`], which peers behind NAT can exhaust. Their number is
    /// bounded because only one starts in each tick, and each ends within the request timeout.
    fn sweep_former_addresses(&mut self, now: Duration, actions: &mut Vec<Action>) {
        let mut former = self.former_addresses(now);
        let due_at = |address: &Address| self.sweep.get(address).copied().unwrap_or(now);
        self.sweep = former.iter().map(|candidate| (candidate.address, due_at(&candidate.address))).collect();
        if self.probes.len() >= MAX_PROBES && is_mutant("peers-sweep-shares-limit") {
            return;
        }
        former
            .retain(|Candidate { address, .. }| self.sweep[address] <= now && !self.probes.contains(address));
        // The source is chosen at random, so that the dead addresses of a few sources cannot delay all others.
        let source_rank = self.book.random_sort_key_fn::<Group>();
        let next = former.iter().min_by_key(|candidate| {
            let rank =
                if is_mutant("peers-sweep-ignores-sources") { 0 } else { source_rank(&candidate.source) };
            (rank, self.sweep[&candidate.address])
        });
        if let Some(&Candidate { address, .. }) = next {
            let pause = if is_mutant("peers-sweep-without-pause") { Duration::ZERO } else { SWEEP_PAUSE };
            self.sweep.insert(address, now + pause);
            actions.push(Action::Probe(address));
        }
    }

    /// Returns the stored addresses that a connected peer no longer claims, and those of indirect peers that no
    /// connected peer lists.
    ///
    /// Peers that reject peer exchange are left out, because a successful probe would end their back-off and
    /// make this node advertise them again.
    fn former_addresses(&self, now: Duration) -> Vec<Candidate> {
        let indirect = self.indirect_peers();
        let listed: BTreeSet<Address> = self.indirect_addresses().collect();
        let is_former = |&Candidate { address, has_rejected, .. }: &Candidate| match self
            .peers
            .get(&address.name)
        {
            Some(peer) => {
                let has_responded = peer.neighbours.is_some();
                has_responded && !peer.claimed.contains(&address) && !is_mutant("peers-skip-former-addresses")
            }
            None => {
                indirect.contains(&address.name)
                    && !listed.contains(&address)
                    && self.may_dial(address, now)
                    && (!has_rejected || is_mutant("peers-sweep-rejecting"))
                    && !is_mutant("peers-skip-indirect-addresses")
            }
        };
        self.book.candidates(Duration::MAX).filter(is_former).collect()
    }

    fn record_attempts(&mut self, actions: &[Action], now: Duration) {
        for action in actions {
            if let Action::Dial(address) | Action::Probe(address) = action
                && let Some(source) = self.book.sources_of(*address).next()
                && !is_mutant("peers-forget-attempts")
            {
                self.attempts.insert(*address, Attempt { source, since: now });
            }
        }
    }

    fn learn_unexpected_peer(&mut self, dialled: Address, found: PeerName, now: Duration) {
        if found == self.local || is_mutant("peers-ignore-other-peer") {
            return;
        }
        let source_of_attempt = self.attempts.get(&dialled).map(|attempt| attempt.source);
        let source = match self.book.sources_of(dialled).next().or(source_of_attempt) {
            Some(source) => source,
            None if self.configured.contains_key(&dialled.name) => dialled.group(),
            None => return,
        };
        self.book.add_unexpected_peer(dialled, found, source, now);
    }

    fn record_failure(&mut self, address: Address, now: Duration) {
        self.book.record_failure_at(address, now, self.is_online_in(address.scope()));
    }

    /// Returns true if a connection proves that addresses in `scope` are reachable. A peer on the local network
    /// proves nothing about the internet.
    fn is_online_in(&self, scope: Scope) -> bool {
        self.peers.values().any(|peer| peer.connection.address.scope() >= scope)
    }

    /// Returns the outbound connections to committee members and configured peers, which are opened
    /// independently of peer discovery.
    fn reserved_outbound(&self) -> impl Iterator<Item = Address> {
        let connections = self.reserved.iter().filter_map(|name| Some(self.peers.get(name)?.connection));
        let outbound =
            connections.filter(|connection| connection.is_outbound).map(|connection| connection.address);
        outbound.filter(|address| self.slots.iter().all(|slot| slot.address != *address))
    }

    /// Returns how many outbound connections peer discovery may keep: the target number minus those to
    /// committee members and configured peers. The result is at least 1, so that a partitioned network can
    /// merge.
    fn capacity(&self) -> usize {
        OUTBOUND.saturating_sub(self.reserved_outbound().count()).max(1)
    }

    /// Checks the outbound connections, oldest first, against the quotas per IP range. A connection that
    /// exceeds a quota is marked as provisional, so it is closed first. Returns the quota usage of the other
    /// connections.
    fn apply_ip_range_quotas(&mut self) -> Quotas {
        let mut quotas = Quotas::default();
        quotas.groups.extend(self.reserved_outbound().map(|address| address.group()));
        for slot in &mut self.slots {
            let group = slot.address.group();
            if !quotas.groups.contains(&group) && !quotas.allow(slot.address, slot.source) {
                // Another source may have advertised the address since. The peer's own advertisement does not
                // count, or it could bypass the quota.
                let is_usable = |source: &Group| *source != group && quotas.allow(slot.address, *source);
                slot.source = self.book.sources_of(slot.address).find(is_usable).unwrap_or(slot.source);
            }
            slot.is_provisional = !quotas.take(slot.address, slot.source);
        }
        quotas
    }

    fn update_anchors(&mut self) {
        let mut regular = Vec::new();
        let mut provisional = Vec::new();
        for slot in &self.slots {
            if slot.is_provisional && !is_mutant("peers-provisional-anchor") {
                provisional.push(slot.address);
            } else if self.peers.get(&slot.address.name).is_some_and(|peer| peer.neighbours.is_some()) {
                regular.push(slot.address);
            }
        }
        self.book.set_anchors(regular, &provisional);
    }

    /// Returns the peers of this node's peers. Blocks reach these nodes without a direct connection.
    fn indirect_peers(&self) -> BTreeSet<PeerName> {
        self.indirect_addresses().map(|address| address.name).collect()
    }

    /// Returns the addresses at which this node's peers have reached their own peers.
    fn indirect_addresses(&self) -> impl Iterator<Item = Address> {
        self.peers.values().filter_map(|peer| peer.neighbours.as_ref()).flatten().copied()
    }

    /// Dials as many addresses as are needed to reach the target number of outbound peers. If the target is
    /// already met, dials at most one address for a temporary extra connection.
    fn dial(&mut self, mut quotas: Quotas, now: Duration, actions: &mut Vec<Action>) {
        let Some(mut free) = self.capacity().checked_sub(self.slots.len()) else { return };
        for dial in self.dials.iter().filter(|dial| now < dial.since + SLOW_DIAL) {
            quotas.take(dial.address, dial.source);
            free = free.saturating_sub(1);
        }
        let mut candidates: Vec<_> =
            self.book.candidates(now).filter(|candidate| self.may_dial(candidate.address, now)).collect();
        if free == 0 && !candidates.is_empty() {
            self.retain_extra_dial_candidates(&mut candidates, &quotas, now);
        }
        for _ in 0..free.max(1).min(MAX_DIALS - self.dials.len()) {
            let Some(Candidate { address, source, .. }) = self.best_of(&candidates, &quotas) else { return };
            let is_provisional = !quotas.take(address, source);
            candidates.retain(|candidate| candidate.address.name != address.name);
            self.dials.push(Slot { address, source, since: now, is_provisional });
            actions.push(Action::Dial(address));
        }
    }

    fn may_dial(&self, address: Address, now: Duration) -> bool {
        if self.peers.contains_key(&address.name) || address.name == self.local {
            return false;
        }
        let is_left_to_driver = match self.configured.get(&address.name) {
            // The configured addresses get a head start.
            Some(configured) => {
                configured.sockets.contains(&address.socket)
                    || now < configured.last_connected + SLOW_DIAL
                    || is_mutant("peers-configured-only")
            }
            None => self.reserved.contains(&address.name),
        };
        // A dead or forged address of a peer delays its other addresses only briefly.
        let blocks = |slot: &Slot| {
            slot.address.name == address.name && (slot.address == address || now < slot.since + SLOW_DIAL)
        };
        !is_left_to_driver && !self.dials.iter().chain(&self.slots).any(blocks)
    }

    /// Filters the dial candidates of a node that already has enough outbound peers. A candidate is kept if
    /// it may be in another network partition, or if it could replace a connection that exceeds the quotas
    /// per IP range.
    fn retain_extra_dial_candidates(
        &mut self,
        candidates: &mut Vec<Candidate>,
        quotas: &Quotas,
        now: Duration,
    ) {
        if is_mutant("peers-no-visits") {
            return candidates.clear();
        }
        // Peers may give false lists of their neighbours, so now and then any address is visited.
        if now >= self.next_arbitrary_visit {
            self.next_arbitrary_visit = now + VISIT_PAUSE;
            return;
        }
        let indirect = self.indirect_peers();
        let has_provisional = self.slots.iter().any(|slot| slot.is_provisional);
        candidates.retain(|candidate| {
            !indirect.contains(&candidate.address.name)
                || (has_provisional && quotas.allow(candidate.address, candidate.source))
        });
    }

    /// Picks the next address to dial. Peers remembered from before a restart (anchors) come first, then
    /// addresses within the quotas per IP range, then all others.
    ///
    /// To break a tie, one of the IP ranges that advertised the addresses is chosen at random, and its
    /// longest-waiting address wins.
    fn best_of(&mut self, candidates: &[Candidate], quotas: &Quotas) -> Option<Candidate> {
        let source_rank = self.book.random_sort_key_fn::<Group>();
        let address_rank = self.book.random_sort_key_fn::<Address>();
        // Every fourth tick has no preference, so that a stream of new, dead addresses cannot starve the others.
        let has_preference = !self.ticks.is_multiple_of(4);
        let is_regular = |candidate: &Candidate| quotas.allow(candidate.address, candidate.source);
        let rank = |candidate: &Candidate| {
            let is_preferred = has_preference && is_regular(candidate);
            let is_promising = is_preferred && !candidate.has_failed;
            (
                is_promising && self.book.is_anchor(&candidate.address),
                is_promising,
                is_preferred,
                source_rank(&candidate.source),
                Reverse(candidate.due_since),
                address_rank(&candidate.address),
            )
        };
        let is_strict = is_mutant("peers-strict-quotas");
        candidates.iter().copied().filter(|candidate| !is_strict || is_regular(candidate)).max_by_key(rank)
    }

    /// Closes one outbound connection once the node has had more than its target number for the duration
    /// `VISIT`.
    ///
    /// The first choice is a connection that exceeds the quotas per IP range. The next is a peer that stays
    /// reachable through another peer, and the last is the newest connection.
    fn evict_surplus(&mut self, now: Duration, actions: &mut Vec<Action>) {
        let capacity = self.capacity();
        if self.slots.get(capacity).is_none_or(|visit| now < visit.since + VISIT) {
            return;
        }
        let indirect = self.indirect_peers();
        let regular =
            self.slots.iter().filter(|slot| !slot.is_provisional).skip(PROTECTED_SLOTS.min(capacity / 2));
        let provisional = self.slots.iter().filter(|slot| slot.is_provisional);
        let worst = regular.chain(provisional).max_by_key(|slot| {
            let goes_first = slot.is_provisional && !is_mutant("peers-provisional-stays");
            (goes_first, indirect.contains(&slot.address.name), slot.since)
        });
        if let Some(&Slot { address, .. }) = worst {
            self.slots.retain(|slot| slot.address != address);
            self.book.postpone(address.name, now + VISIT_PAUSE);
            actions.push(Action::Evict(address));
        }
    }
}

impl Quotas {
    fn allow(&self, address: Address, source: Group) -> bool {
        let supplied = self.sources.get(&source).copied().unwrap_or(0);
        supplied < OUTBOUND_PER_SOURCE && !self.groups.contains(&address.group())
    }

    /// Counts an outbound connection against the quotas of its own IP range and of `source`, the range that
    /// advertised it. Returns false and counts nothing if either quota is exhausted.
    fn take(&mut self, address: Address, source: Group) -> bool {
        if !self.allow(address, source) {
            return false;
        }
        self.groups.insert(address.group());
        *self.sources.entry(source).or_default() += 1;
        true
    }
}
