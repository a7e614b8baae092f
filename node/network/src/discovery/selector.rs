//! Peer selection as a pure state machine: [`Event`]s go in, and [`Action`]s come out (P2P-11).
//!
//! The invariant: nodes that could form one network with the addresses that they have heard do so within a minute.
//!
//! - **Diversity is a preference.** An outbound slot is *regular* if no older slot has its address group, and its source
//!   has supplied less than a quarter of the slots. Any other slot is *provisional*: it is never an anchor, and it is
//!   the first to be given up.
//! - **A node with full slots keeps dialling.** It prefers peers that none of its peers is connected to, since they may
//!   be in another part of a split network. The new peer stays for a short visit, and then the least valuable slot closes.
//! - **A configured peer is also dialled at learnt addresses**, under the same quotas and backoff as any other address.
//!   The driver keeps dialling its configured addresses.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use super::book::{Address, AddressBook, Candidate, Group};
use super::is_mutant;
use crate::{PeerAddress, PeerName, Scope};

/// The time between two [`Event::Tick`]s.
pub(super) const TICK: Duration = Duration::from_millis(500);
/// How many outbound peers a node wants.
pub(super) const OUTBOUND: usize = 8;
/// The most addresses that a peer may give for itself.
pub(super) const OWN_ADDRESSES: usize = 4;
/// How many regular slots one source may supply.
const OUTBOUND_PER_SOURCE: usize = OUTBOUND / 4;
/// This many of the oldest regular slots are never given up for a new peer.
const PROTECTED_SLOTS: usize = OUTBOUND / 2;
/// The most dials in flight.
const MAX_DIALS: usize = 24;
/// The most probes in flight.
const MAX_PROBES: usize = 16;
/// A dial that takes longer will probably time out, so it no longer reserves a slot.
const SLOW_DIAL: Duration = Duration::from_secs(2);
/// How long an extra connection stays, so that both sides can exchange addresses and their tips.
const VISIT: Duration = Duration::from_secs(5);
/// How often a node with full slots visits an arbitrary peer, and how long an evicted peer is not dialled.
const VISIT_PAUSE: Duration = Duration::from_secs(30);
/// The pause between two address requests to a peer doubles from one second up to this.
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
    /// Where the peer listens.
    pub(super) own: Vec<SocketAddr>,
    /// Where it has reached its peers.
    pub(super) others: Vec<Address>,
}

/// An input of the [`Selector`].
#[derive(Debug)]
pub(super) enum Event {
    /// Time has passed. `reserved` names the members and the configured peers, which the driver dials itself.
    Tick { connections: Vec<Connection>, reserved: BTreeSet<PeerName> },
    /// A peer has responded to [`Action::RequestAddresses`].
    Responded(Connection, Addresses),
    /// A peer has rejected that request, because it takes no part in the exchange.
    Rejected(PeerName),
    /// That request has failed or timed out.
    RequestFailed(PeerName),
    /// An [`Action::Dial`] has failed, or its connection has ended.
    Closed(Address),
    /// An [`Action::Probe`] has ended.
    Probed { address: Address, is_reached: bool },
}

/// An output of the [`Selector`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Dial(Address),
    /// Close the connection of an earlier dial. No [`Event::Closed`] follows.
    Evict(Address),
    /// Check that the peer proves its key at this address, without keeping the connection.
    Probe(Address),
    RequestAddresses(Connection),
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
    /// The peers named in its last response; `None` until it has responded.
    neighbours: Option<Vec<PeerName>>,
}

/// A dial or an outbound connection to a learnt address.
#[derive(Clone, Copy)]
struct Slot {
    address: Address,
    source: Group,
    since: Duration,
    is_provisional: bool,
}

/// The groups and sources that regular slots have used.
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
                self.update_connections(&connections, now);
                self.request_addresses(now, &mut actions);
                let quotas = self.classify_slots();
                self.update_anchors();
                self.dial(quotas, now, &mut actions);
                self.evict_surplus(now, &mut actions);
            }
            Event::Responded(from, addresses) => {
                self.schedule_request(from.address.name, now);
                self.learn(from, addresses, &mut actions);
            }
            Event::Rejected(name) => {
                self.schedule_request(name, now);
                self.book.withdraw(name, now);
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
                    self.book.reached(address);
                } else {
                    self.record_failure(address, now);
                }
            }
        }
        actions
    }

    /// The addresses to tell a peer of this scope: the verified ones of this node's connected peers.
    pub(super) fn addresses_for(&mut self, scope: Scope) -> Vec<Address> {
        self.book.sample(scope, |name| self.peers.contains_key(name))
    }

    /// Forgets all connections and requests, after the caller has ended them. The book stays.
    pub(super) fn suspend(&mut self) {
        self.peers.clear();
        self.dials.clear();
        self.slots.clear();
        self.probes.clear();
    }

    fn update_connections(&mut self, connections: &[Connection], now: Duration) {
        self.peers.retain(|_, peer| connections.contains(&peer.connection));
        for &connection in connections {
            let name = connection.address.name;
            let new =
                Peer { connection, request_at: Some(now), request_pause: Duration::ZERO, neighbours: None };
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

    fn schedule_request(&mut self, name: PeerName, now: Duration) {
        if let Some(peer) = self.peers.get_mut(&name) {
            peer.request_pause = (2 * peer.request_pause).clamp(2 * TICK, LONGEST_REQUEST_PAUSE);
            peer.request_at = Some(now + peer.request_pause);
        }
    }

    fn learn(&mut self, from: Connection, addresses: Addresses, actions: &mut Vec<Action>) {
        let teller = from.address;
        let mut neighbours = Vec::new();
        for address in addresses.others {
            if address.name != self.local && address.name != teller.name {
                self.book.add(address, teller);
                neighbours.push(address.name);
            }
        }
        if let Some(peer) = self.peers.get_mut(&teller.name) {
            peer.neighbours = Some(neighbours);
        }

        let mut claimed: BTreeSet<_> =
            addresses.own.into_iter().map(|socket| Address { socket, ..teller }).collect();
        if from.is_outbound {
            claimed.insert(teller);
        }
        claimed.retain(|address| self.book.add(*address, teller));
        if from.is_outbound {
            self.book.reached(teller);
        }
        // New addresses are checked before they are passed on, and so are those that the peer no longer claims.
        let mut verified = self.book.verified();
        verified.retain(|address| address.name == teller.name);
        for &address in claimed.symmetric_difference(&verified) {
            let of_peer = self.probes.iter().filter(|probe| probe.name == teller.name).count();
            if self.probes.len() < MAX_PROBES && of_peer < OWN_ADDRESSES && self.probes.insert(address) {
                actions.push(Action::Probe(address));
            }
        }
    }

    fn record_failure(&mut self, address: Address, now: Duration) {
        // A peer in the same house does not show that the internet can be reached.
        let is_online = self.peers.values().any(|peer| peer.connection.address.scope() >= address.scope());
        self.book.failed(address, now, is_online);
    }

    /// The outbound connections that the driver has opened to members and configured addresses.
    fn reserved_outbound(&self) -> impl Iterator<Item = Address> {
        let connections = self.reserved.iter().filter_map(|name| Some(self.peers.get(name)?.connection));
        let outbound =
            connections.filter(|connection| connection.is_outbound).map(|connection| connection.address);
        outbound.filter(|address| self.slots.iter().all(|slot| slot.address != *address))
    }

    /// How many slots the reserved peers leave for learnt addresses. One always remains, to join a split network.
    fn capacity(&self) -> usize {
        OUTBOUND.saturating_sub(self.reserved_outbound().count()).max(1)
    }

    /// Marks each slot as regular or provisional, the oldest first. Returns what the regular slots have used.
    fn classify_slots(&mut self) -> Quotas {
        let mut quotas = Quotas::default();
        quotas.groups.extend(self.reserved_outbound().map(|address| address.group()));
        for slot in &mut self.slots {
            let group = slot.address.group();
            if !quotas.groups.contains(&group) && !quotas.allow(slot.address, slot.source) {
                // Another source may have told the address since. The peer's own word does not lift its source's quota.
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

    /// The nodes that this node's peers are connected to. Blocks reach them without a connection of its own.
    fn indirect_peers(&self) -> BTreeSet<PeerName> {
        self.peers.values().filter_map(|peer| peer.neighbours.as_ref()).flatten().copied().collect()
    }

    /// Dials as many addresses as there are free slots, or else one to visit.
    fn dial(&mut self, mut quotas: Quotas, now: Duration, actions: &mut Vec<Action>) {
        let Some(mut free) = self.capacity().checked_sub(self.slots.len()) else { return };
        for dial in self.dials.iter().filter(|dial| now < dial.since + SLOW_DIAL) {
            quotas.take(dial.address, dial.source);
            free = free.saturating_sub(1);
        }
        let mut candidates: Vec<_> =
            self.book.candidates(now).filter(|one| self.may_dial(one.address, now)).collect();
        if free == 0 && !candidates.is_empty() {
            self.keep_worth_visiting(&mut candidates, &quotas, now);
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

    /// Keeps the candidates that could replace a provisional slot, or that may be in another part of the network.
    fn keep_worth_visiting(&mut self, candidates: &mut Vec<Candidate>, quotas: &Quotas, now: Duration) {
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

    /// An anchor, else an address within the quotas, else any: of a random source, the one that has waited longest.
    fn best_of(&mut self, candidates: &[Candidate], quotas: &Quotas) -> Option<Candidate> {
        let source_rank = self.book.shuffle::<Group>();
        let address_rank = self.book.shuffle::<Address>();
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

    /// Closes the least valuable slot after a visit: a provisional one before a regular one, then one whose peer stays
    /// connected indirectly, then the newest.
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

    /// Counts a regular slot, if the quotas allow one.
    fn take(&mut self, address: Address, source: Group) -> bool {
        if !self.allow(address, source) {
            return false;
        }
        self.groups.insert(address.group());
        *self.sources.entry(source).or_default() += 1;
        true
    }
}
