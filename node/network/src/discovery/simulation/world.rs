//! A simulated internet of hosts that each run a [`Selector`].
//!
//! The timings are a real node's worst case: a failed dial takes its whole timeout, and a broken connection
//! lingers until its idle timeout.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use alloy_primitives::B256;

use crate::config::Timeouts;
use crate::discovery::address::Address;
use crate::discovery::book::{AddressBook, BUCKET};
use crate::discovery::host_names::Resolved;
use crate::discovery::selector::{Action, Addresses, Connection, Event, Selector, TICK};
use crate::{Endpoint, PeerAddress, PeerName, Scope};

const CLOCKS: Timeouts = Timeouts::of(false);
/// How long a handshake with an unexpected peer takes. The address book can change in the meantime.
const SLOW_HANDSHAKE: Duration = Duration::from_secs(4);

/// How a host is attached to the internet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Uplink {
    pub(super) group: u8,
    /// The number of the host's address lease. Changing it gives the host new IP addresses.
    pub(super) lease: u8,
    pub(super) has_ipv4: bool,
    pub(super) has_ipv6: bool,
    /// True if the host is behind NAT, and therefore accepts no inbound connections.
    pub(super) is_behind_nat: bool,
    pub(super) is_online: bool,
    /// The host's side of a network partition. Only hosts on the same side reach each other.
    pub(super) side: u8,
}

pub(super) struct Host {
    pub(super) uplink: Uplink,
    /// True if the host is suspended. It then does not run, and its clock is stopped.
    pub(super) is_asleep: bool,
    /// True if the simulated host is an attacker. An attacker dials only its configured peer, advertises only
    /// other attackers, and stays reachable from both sides of a network partition.
    pub(super) is_attacker: bool,
    /// True if the host announces a dynamic DNS name, which always resolves to its current addresses.
    pub(super) has_host_name: bool,
    /// The only host that this host's firewall admits, if the firewall is on.
    pub(super) admits_only: Option<usize>,
    pub(super) selector: Selector,
    /// The part of the host's IP addresses that no other host has at the same time.
    host_number: u8,
    clock: Duration,
    inviter: Vec<Address>,
    redial_at: Duration,
    /// Every address that the host has received, recorded independently of its address book.
    heard: BTreeSet<Address>,
    /// The hosts whose names this host has received.
    heard_names: BTreeSet<usize>,
    /// The peers that have responded in place of another peer since the last check began.
    met_unexpectedly: BTreeSet<Address>,
    /// The scheduled events, each with its due time on the host's clock.
    pending: Vec<(Duration, Event)>,
}

#[derive(Clone, Copy)]
struct Link {
    from: Address,
    to: Address,
    is_learnt: bool,
    silent_for: Duration,
}

pub(super) struct World {
    pub(super) hosts: Vec<Host>,
    /// The open connections, keyed by the indexes of the dialling host and the listening host.
    links: BTreeMap<(usize, usize), Link>,
    seed: u64,
}

impl Uplink {
    /// Creates a simulated IPv4 internet connection that accepts inbound peers. `group` selects its /16
    /// address range.
    pub(super) fn accepting_inbound(group: u8) -> Self {
        Self {
            group,
            lease: 0,
            has_ipv4: true,
            has_ipv6: false,
            is_behind_nat: false,
            is_online: true,
            side: 0,
        }
    }

    pub(super) fn behind_nat(group: u8) -> Self {
        Self { is_behind_nat: true, ..Self::accepting_inbound(group) }
    }
}

impl World {
    pub(super) fn new(seed: u64) -> Self {
        Self { hosts: Vec::new(), links: BTreeMap::new(), seed }
    }

    /// Adds a host whose configured peer is the host `inviter`, at that host's current addresses. Returns the
    /// new host's index.
    pub(super) fn join(&mut self, uplink: Uplink, inviter: Option<usize>) -> usize {
        let index = self.hosts.len();
        let inviter = inviter.map_or_default(|inviter| self.addresses(inviter));
        self.hosts.push(Host {
            uplink,
            is_asleep: false,
            is_attacker: false,
            has_host_name: false,
            admits_only: None,
            host_number: index as u8,
            heard_names: BTreeSet::new(),
            met_unexpectedly: BTreeSet::new(),
            selector: self.selector(index, &inviter, AddressBook::default()),
            clock: Duration::ZERO,
            heard: inviter.iter().copied().collect(),
            inviter,
            redial_at: Duration::ZERO,
            pending: Vec::new(),
        });
        index
    }

    /// Restarts a host, which keeps only its stored address book.
    pub(super) fn restart(&mut self, index: usize) {
        self.close_links(|(from, to), _| from == index || to == index);
        let stored = self.hosts[index].selector.book.to_bytes(B256::ZERO);
        let book = AddressBook::from_bytes(&stored, B256::ZERO).unwrap();
        let selector = self.selector(index, &self.hosts[index].inviter, book);
        let host = &mut self.hosts[index];
        host.selector = selector;
        host.clock = Duration::ZERO;
        host.redial_at = Duration::ZERO;
        host.pending.clear();
    }

    /// Gives each of two hosts the IP addresses of the other.
    pub(super) fn swap_addresses(&mut self, one: usize, other: usize) {
        let Ok([one, other]) = self.hosts.get_disjoint_mut([one, other]) else { return };
        std::mem::swap(&mut one.host_number, &mut other.host_number);
        std::mem::swap(&mut one.uplink.group, &mut other.uplink.group);
        std::mem::swap(&mut one.uplink.lease, &mut other.uplink.lease);
    }

    pub(super) fn run(&mut self, seconds: u64) {
        for _ in 0..Duration::from_secs(seconds).as_millis() / TICK.as_millis() {
            for (ends, link) in self.links.clone() {
                let silent_for =
                    if self.is_link_routable(&link) { Duration::ZERO } else { link.silent_for + TICK };
                self.links.insert(ends, Link { silent_for, ..link });
            }
            self.close_links(|_, link| link.silent_for >= CLOCKS.dead);
            for index in 0..self.hosts.len() {
                if !self.hosts[index].is_asleep {
                    self.step(index);
                }
            }
        }
    }

    /// Runs the simulation for a minute, and checks that the network has reconnected. If a host knew an
    /// address or a name that led to another host at the start, the two must end up connected, directly or
    /// through other hosts. An outdated address does not count if a full address book evicts it before the
    /// host meets its new owner.
    pub(super) fn run_and_check_reconnection(&mut self) -> Result<(), String> {
        let mut possible = Vec::new();
        for (index, host) in self.hosts.iter().enumerate().filter(|(_, host)| !host.is_attacker) {
            let named = host.heard_names.iter().flat_map(|named| self.addresses(*named));
            for address in host.heard.iter().copied().chain(named) {
                let Some(found) = self.peer_at(index, address.socket) else { continue };
                let is_outdated = found != address;
                if !(is_outdated && self.may_have_evicted(index, address.socket)) {
                    possible.push((index, found, is_outdated));
                }
            }
        }
        self.hosts.iter_mut().for_each(|host| host.met_unexpectedly.clear());
        self.run(60);
        let networks = self.component_labels();
        for (from, found, is_outdated) in possible {
            let to = index_of(found);
            let is_forgotten = is_outdated
                && self.may_have_evicted(from, found.socket)
                && !self.hosts[from].met_unexpectedly.contains(&found);
            if networks[from] != networks[to] && !is_forgotten && !self.hosts[to].is_attacker {
                return Err(format!("host {from} could reach host {to}, but the networks are {networks:?}"));
            }
        }
        Ok(())
    }

    /// Returns the label of each host's connected component. Links through attackers do not count.
    pub(super) fn component_labels(&self) -> Vec<usize> {
        let mut labels: Vec<_> = (0..self.hosts.len()).collect();
        for (&(from, to), link) in &self.links {
            if self.is_link_routable(link) && !self.hosts[from].is_attacker && !self.hosts[to].is_attacker {
                let kept = labels[from];
                let merged = labels[to];
                for label in labels.iter_mut().filter(|label| **label == merged) {
                    *label = kept;
                }
            }
        }
        labels
    }

    pub(super) fn are_connected(&self, one: usize, other: usize) -> bool {
        self.link_between(one, other).is_some()
    }

    /// Returns the addresses of the attackers to which the host `index` has outbound connections.
    pub(super) fn outbound_attacker_addresses(&self, index: usize) -> Vec<Address> {
        let captured =
            self.links.iter().filter(|((from, to), _)| *from == index && self.hosts[*to].is_attacker);
        captured.map(|(_, link)| link.to).collect()
    }

    /// Returns true if the host `index` has received more addresses than fit in a bucket, has not stored `socket`
    /// under any peer's name, and does not dial it as the configured address of a disconnected peer.
    fn may_have_evicted(&self, index: usize, socket: SocketAddr) -> bool {
        let host = &self.hosts[index];
        let is_stored =
            host.selector.book.candidates(Duration::MAX).any(|known| known.address.socket == socket);
        let is_redialled = host
            .inviter
            .iter()
            .any(|address| address.socket == socket && !self.are_connected(index, index_of(*address)));
        host.heard.len() > BUCKET && !is_stored && !is_redialled
    }

    fn selector(&self, index: usize, inviter: &[Address], mut book: AddressBook) -> Selector {
        book.seed = (self.seed << 40) + ((index as u64) << 32);
        let configured: Vec<_> =
            inviter.iter().map(|address| PeerAddress::new(address.name, address.socket)).collect();
        Selector::new(name_of(index), &configured, book)
    }

    fn address(&self, index: usize, is_ipv4: bool) -> Option<Address> {
        let Uplink { group, lease, has_ipv4, has_ipv6, .. } = self.hosts[index].uplink;
        let number = self.hosts[index].host_number;
        let socket: SocketAddr = if is_ipv4 && has_ipv4 {
            ([20, group, number, lease], 30300).into()
        } else if !is_ipv4 && has_ipv6 {
            ([0x3fff, group.into(), number.into(), 0, 0, 0, 0, lease.into()], 30300).into()
        } else {
            return None;
        };
        Some(Address { name: name_of(index), socket })
    }

    fn addresses(&self, index: usize) -> Vec<Address> {
        [true, false].into_iter().filter_map(|is_ipv4| self.address(index, is_ipv4)).collect()
    }

    /// Returns the source address from which host `from` reaches `to`, or `None` if there is no route.
    fn route(&self, from: usize, to: Address) -> Option<Address> {
        let dialler = &self.hosts[from];
        let listener = &self.hosts[index_of(to)];
        let is_up = |host: &Host| host.uplink.is_online && !host.is_asleep;
        let is_same_side =
            dialler.uplink.side == listener.uplink.side || dialler.is_attacker || listener.is_attacker;
        let is_listening =
            !listener.uplink.is_behind_nat && self.address(index_of(to), to.socket.is_ipv4()) == Some(to);
        let is_admitted = listener.admits_only.is_none_or(|admitted| admitted == from);
        if !is_up(dialler) || !is_up(listener) || !is_same_side || !is_listening || !is_admitted {
            return None;
        }
        self.address(from, to.socket.is_ipv4())
    }

    /// Returns the host that responds when host `from` dials `socket`, whichever key the dialler expects.
    fn peer_at(&self, from: usize, socket: SocketAddr) -> Option<Address> {
        let mut addresses = (0..self.hosts.len()).filter_map(|index| self.address(index, socket.is_ipv4()));
        addresses
            .find(|address| address.socket == socket)
            .filter(|address| self.route(from, *address).is_some())
    }

    /// Tells host `index` if its dial to `dialled` reaches another host.
    fn report_unexpected_peer(&mut self, index: usize, dialled: Address) {
        if let Some(found) = self.peer_at(index, dialled.socket).filter(|found| found.name != dialled.name) {
            let host = &mut self.hosts[index];
            host.pending.push((host.clock + SLOW_HANDSHAKE, Event::OtherPeer { dialled, found: found.name }));
        }
    }

    fn is_link_routable(&self, link: &Link) -> bool {
        self.route(index_of(link.from), link.to) == Some(link.from)
    }

    fn link_between(&self, one: usize, other: usize) -> Option<&Link> {
        self.links.get(&(one, other)).or_else(|| self.links.get(&(other, one)))
    }

    fn connect(&mut self, index: usize, to: Address, is_learnt: bool) -> bool {
        if self.are_connected(index, index_of(to)) {
            return false;
        }
        self.report_unexpected_peer(index, to);
        let Some(from) = self.route(index, to) else { return false };
        self.links.insert((index, index_of(to)), Link { from, to, is_learnt, silent_for: Duration::ZERO });
        true
    }

    fn close_links(&mut self, is_closed: impl Fn((usize, usize), &Link) -> bool) {
        for ((from, _), link) in self.links.extract_if(.., |ends, link| is_closed(*ends, link)) {
            if link.is_learnt {
                self.hosts[from].pending.push((Duration::ZERO, Event::Closed(link.to)));
            }
        }
    }

    fn step(&mut self, index: usize) {
        self.hosts[index].clock += TICK;
        let now = self.hosts[index].clock;
        if now >= self.hosts[index].redial_at {
            self.hosts[index].redial_at = now + CLOCKS.connect + CLOCKS.redial_cap;
            for address in self.hosts[index].inviter.clone() {
                self.connect(index, address, false);
            }
        }
        if self.hosts[index].is_attacker {
            return;
        }
        let mut connections = Vec::new();
        for (&(from, to), link) in &self.links {
            if from == index {
                connections.push(Connection { address: link.to, is_outbound: true });
            } else if to == index {
                connections.push(Connection { address: link.from, is_outbound: false });
            }
        }
        let host = &mut self.hosts[index];
        let mut events: Vec<_> =
            host.pending.extract_if(.., |(at, _)| *at <= now).map(|(_, event)| event).collect();
        events.push(Event::Tick {
            connections,
            reserved: host.inviter.iter().map(|address| address.name).collect(),
        });
        for event in events {
            if let Event::OtherPeer { dialled, found } = &event {
                self.hosts[index].met_unexpectedly.insert(Address { name: *found, ..*dialled });
            }
            if let Event::Responded(from, addresses) = &event {
                let own = addresses.own.iter().map(|&socket| Address { socket, ..from.address });
                let others = addresses.others.iter().copied().filter(|other| other.name != name_of(index));
                self.hosts[index].heard.extend(own.chain(others));
                if !addresses.host_names.is_empty() {
                    self.hosts[index].heard_names.insert(index_of(from.address));
                }
            }
            for action in self.hosts[index].selector.handle(event, now) {
                if let Some((delay, event)) = self.carry_out(index, action) {
                    self.hosts[index].pending.push((now + delay, event));
                }
            }
        }
    }

    /// Simulates an action of the peer selector on host `index`. Returns the resulting event, if any, and the
    /// delay after which the selector receives it.
    fn carry_out(&mut self, index: usize, action: Action) -> Option<(Duration, Event)> {
        match action {
            Action::Dial(address) if self.connect(index, address, true) => None,
            Action::Dial(address) => Some((CLOCKS.connect, Event::Closed(address))),
            Action::Evict(address) => {
                self.links.remove(&(index, index_of(address)));
                None
            }
            Action::Probe(address) => {
                self.report_unexpected_peer(index, address);
                let is_reached = self.route(index, address).is_some();
                Some((if is_reached { TICK } else { CLOCKS.connect }, Event::Probed { address, is_reached }))
            }
            Action::Resolve(PeerAddress { name, endpoint }, _) => {
                if !self.hosts[index].uplink.is_online {
                    let failed = Resolved { peer: name, endpoint, sockets: Vec::new() };
                    return Some((CLOCKS.connect, Event::Resolved(failed)));
                }
                let sockets = self.sockets(name.as_bytes()[0].into());
                Some((TICK, Event::Resolved(Resolved { peer: name, endpoint, sockets })))
            }
            Action::RequestAddresses(connection) => {
                let peer = index_of(connection.address);
                if !self.link_between(index, peer).is_some_and(|link| self.is_link_routable(link)) {
                    return Some((CLOCKS.connect, Event::RequestFailed(connection.address.name)));
                }
                Some((TICK, Event::Responded(connection, self.response_of(peer))))
            }
        }
    }

    fn response_of(&mut self, index: usize) -> Addresses {
        let others = if self.hosts[index].is_attacker {
            let attackers = (0..self.hosts.len()).filter(|other| self.hosts[*other].is_attacker);
            attackers.flat_map(|attacker| self.addresses(attacker)).collect()
        } else {
            self.hosts[index].selector.addresses_for(Scope::Public)
        };
        let mut host_names = Vec::new();
        if self.hosts[index].has_host_name {
            let endpoint: Endpoint = format!("host{index}.example:30300").parse().unwrap();
            host_names.push((endpoint, self.sockets(index)));
        }
        Addresses { own: self.sockets(index), host_names, others }
    }

    fn sockets(&self, index: usize) -> Vec<SocketAddr> {
        self.addresses(index).iter().map(|address| address.socket).collect()
    }
}

fn name_of(index: usize) -> PeerName {
    PeerName::from_bytes([index as u8; 32])
}

fn index_of(address: Address) -> usize {
    address.name.as_bytes()[0].into()
}
