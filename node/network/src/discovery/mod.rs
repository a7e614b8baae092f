//! Peer exchange: a node requests addresses from its peers, and maintains eight outbound connections
//! (P2P-11).
//!
//! The [`selector`] makes all decisions, and this module carries them out on the network. A response contains
//! the peer's own addresses, and the addresses at which it has reached its peers. Unsolicited addresses are
//! never accepted. A [`feeler`] verifies a peer's own addresses before they are shared, and [`Scope`]
//! determines which addresses may be shared with which peers.
//!
//! A peer that rejects the request is not advertised, and loses its outbound slot. This keeps committee
//! members and nodes behind a test network's proxies out of the exchange.

mod address;
mod book;
mod feeler;
pub(crate) mod fuzzing;
#[cfg(test)]
mod golden;
mod host_names;
#[cfg(test)]
mod model;
mod selector;
#[cfg(test)]
mod simulation;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::net::{Ipv4Addr, SocketAddr};
use std::slice;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use synod_types::codec;
use tokio::sync::{oneshot, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{MissedTickBehavior, timeout};

use self::address::Address;
pub use self::book::AddressBook;
use self::book::BUCKET;
use self::host_names::Resolved;
use self::selector::{Action, Addresses, Connection, Event, OWN_ADDRESSES, Selector, TICK};
use crate::driver::{Command, OtherPeer};
use crate::lookup::{Lookup, Source};
use crate::request::Query;
use crate::{Endpoint, Network, PeerAddress, PeerInfo, RequestError, Scope, Subject, interface_addresses};

const ANSWER_LIMIT: usize = 8 * 1024;

/// The wire format of a peer exchange response. The request has no content.
#[derive(Serialize, Deserialize)]
struct Answer {
    /// The addresses on which the responding peer listens. The receiver replaces an unspecified IP address,
    /// such as `0.0.0.0`, with the IP address from which that peer is connected.
    own: Vec<String>,
    others: Vec<Address>,
}

/// Runs peer discovery: passes network events to the peer [`Selector`], and performs the dials and requests
/// that it decides on.
struct Discovery {
    network: Network,
    selector: Selector,
    announced: Vec<Endpoint>,
    lookup: Lookup,
    begun: Instant,
    /// The task that tracks each dial and its connection. Aborting the task closes the connection.
    dials: BTreeMap<Address, AbortHandle>,
    jobs: JoinSet<Event>,
}

impl Network {
    /// Runs peer exchange and dials discovered peers until the future is dropped. It is active only while
    /// [`Network::allow_discovery`] permits it and the network is open to all peers. The serialised address
    /// book is sent to `stored` whenever it changes.
    pub async fn discover(
        self,
        mut book: AddressBook,
        announced: Vec<Endpoint>,
        stored: watch::Sender<Vec<u8>>,
    ) {
        book.seed = RandomState::new().hash_one(self.name());
        let mut queries = self.0.services.register(Subject::Peers);
        let mut other_peers = self.0.other_peers.subscribe();
        let lookup = self.0.lookup.clone();
        let genesis = self.0.genesis;
        let mut last = book.to_bytes(genesis);
        let mut discovery = Discovery {
            selector: Selector::new(self.name(), &self.0.configured, book),
            network: self,
            announced,
            lookup,
            begun: Instant::now(),
            dials: BTreeMap::new(),
            jobs: JoinSet::new(),
        };
        let [mut ticks, mut saves] = [TICK, 4 * TICK].map(tokio::time::interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        saves.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = ticks.tick() => discovery.tick(),
                Some(query) = queries.recv() => discovery.answer(query),
                Ok(other) = other_peers.recv() => discovery.record_unexpected_peer(other),
                Some(done) = discovery.jobs.join_next() => if let Ok(event) = done {
                    discovery.handle(event);
                },
                _ = saves.tick() => {
                    let bytes = discovery.selector.book.to_bytes(genesis);
                    if bytes != last {
                        tracing::debug!(addresses = discovery.selector.book.len(), "the address book has changed");
                        stored.send_replace(bytes.clone());
                        last = bytes;
                    }
                }
            }
        }
    }

    /// Turns peer exchange on or off. It is off initially, and committee members leave it off.
    pub fn allow_discovery(&self, is_allowed: bool) {
        self.0.may_discover.store(is_allowed, Ordering::Relaxed);
    }

    /// Sets the public address that a router forwards to this node. Peers learn the address with their next
    /// address request.
    pub fn set_mapped_address(&self, address: Option<SocketAddr>) {
        self.0.mapped_address.send_replace(address);
    }

    /// Returns the number of peers in the address book that were reachable at the last attempt, or `None` if
    /// peer exchange is off.
    pub fn reachable_peers(&self) -> Option<usize> {
        *self.0.reachable_peers.borrow()
    }
}

impl Discovery {
    fn is_on(&self) -> bool {
        self.network.0.may_discover.load(Ordering::Relaxed) && self.network.0.policy.borrow().guests.is_none()
    }

    fn tick(&mut self) {
        if !self.is_on() {
            self.network.0.reachable_peers.send_replace(None);
            self.jobs = JoinSet::new();
            self.dials.clear();
            self.selector.clear_connections_and_requests();
            return;
        }
        let reachable: BTreeSet<_> =
            self.selector.book.verified().iter().map(|address| address.name).collect();
        self.network.0.reachable_peers.send_replace(Some(reachable.len()));
        let connections = self.network.peers().iter().map(connection_of).collect();
        self.handle(Event::Tick { connections, reserved: self.network.0.links.trusted() });
    }

    fn record_unexpected_peer(&mut self, OtherPeer { expected, socket, found }: OtherPeer) {
        if self.is_on() {
            self.handle(Event::OtherPeer { dialled: Address { name: expected, socket }, found });
        }
    }

    fn handle(&mut self, event: Event) {
        if let Event::Closed(address) = &event {
            self.dials.remove(address);
        }
        for action in self.selector.handle(event, self.begun.elapsed()) {
            self.carry_out(action);
        }
    }

    fn carry_out(&mut self, action: Action) {
        match action {
            Action::Dial(address) => {
                let (lease, ended) = oneshot::channel();
                let command = Command::DialLearnt { name: address.name, socket: address.socket, lease };
                // A full queue drops the lease, which counts as a failed dial.
                let _ = self.network.0.commands.try_send(command);
                let job = self.jobs.spawn(async move {
                    let _ = ended.await;
                    Event::Closed(address)
                });
                self.dials.insert(address, job);
            }
            Action::Evict(address) => {
                if let Some(job) = self.dials.remove(&address) {
                    job.abort();
                }
            }
            Action::Probe(address) => {
                let network = self.network.clone();
                self.jobs.spawn(async move {
                    Event::Probed { address, is_reached: probe(&network, address).await }
                });
            }
            Action::Resolve(PeerAddress { name, endpoint }, scope) => {
                let lookup = self.lookup.clone();
                let time_limit = self.network.0.time_limit;
                self.jobs.spawn(async move {
                    let sockets = lookup
                        .resolve_dialable(slice::from_ref(&endpoint), Source::Peer(scope), time_limit)
                        .await;
                    Event::Resolved(Resolved { peer: name, endpoint, sockets })
                });
            }
            Action::RequestAddresses(connection) => {
                let network = self.network.clone();
                let peer = connection.address.name;
                self.jobs.spawn(async move {
                    match request_addresses(&network, connection.address).await {
                        Ok(addresses) => Event::Responded(connection, addresses),
                        Err(RequestError::Unsupported | RequestError::Refused) => Event::Rejected(peer),
                        Err(error) => {
                            tracing::debug!(%peer, %error, "an address request failed");
                            Event::RequestFailed(peer)
                        }
                    }
                });
            }
        }
    }

    fn answer(&mut self, query: Query) {
        let peer = self.network.0.links.find(&query.from).and_then(|link| link.info());
        let Some(peer) = peer else { return };
        if !self.is_on() {
            return;
        }
        // Sampling reads the whole book, so charge the peer as much as for the largest response.
        self.network.charge_answer(peer.name, crate::RESPONSE_LIMIT);
        let scope = connection_of(&peer).address.scope();
        let own = own_addresses(&self.extra_advertised_endpoints(scope), self.network.listening(), scope);
        query.reply.send(codec::encode(&Answer { own, others: self.selector.addresses_for(scope) }).into());
    }

    /// Returns the additional addresses of this node to advertise to a peer, which the peer cannot infer from
    /// its connection.
    ///
    /// The public address that the router forwards comes first, followed by those in `p2p.announce`. If that
    /// setting is empty, one public address of each IP family is used instead, so that a peer connected over
    /// IPv4 also learns the IPv6 address.
    fn extra_advertised_endpoints(&self, scope: Scope) -> Vec<Endpoint> {
        let mapped = *self.network.0.mapped_address.borrow();
        let mut addresses: Vec<_> = mapped.map(Endpoint::from).into_iter().collect();
        addresses.extend(self.announced.iter().cloned());
        if self.announced.is_empty() && scope != Scope::Loopback {
            for listener in self.network.listening().iter().filter(|listener| listener.ip().is_unspecified())
            {
                let public = interface_addresses(*listener)
                    .into_iter()
                    .find(|socket| Scope::Public.may_share(*socket));
                addresses.extend(public.map(Endpoint::from));
            }
        }
        addresses
    }
}

fn connection_of(peer: &PeerInfo) -> Connection {
    Connection { address: Address { name: peer.name, socket: peer.address }, is_outbound: peer.outbound }
}

/// Returns true if the mutant (deliberate bug) `id` is enabled, which happens only in this crate's tests.
fn is_mutant(id: &str) -> bool {
    cfg!(test) && synod_types::mutant::active(id)
}

/// Returns the addresses that this node advertises to a peer in `scope`. For a private listen address, a
/// public peer learns only the port, because a router may forward that port.
fn own_addresses(announced: &[Endpoint], listening: &[SocketAddr], scope: Scope) -> Vec<String> {
    let announced =
        announced.iter().filter(|endpoint| endpoint.socket().is_none_or(|socket| scope.may_share(socket)));
    let listening = listening.iter().filter_map(|&socket| {
        if scope.may_share(socket) {
            Some(socket)
        } else if socket.ip().is_loopback() {
            None
        } else {
            Some(SocketAddr::from((Ipv4Addr::UNSPECIFIED, socket.port())))
        }
    });
    let mut all: Vec<_> =
        announced.map(Endpoint::to_string).chain(listening.map(|socket| socket.to_string())).collect();
    all.dedup();
    all.truncate(OWN_ADDRESSES);
    all
}

/// Returns true if the expected peer authenticates at `address`. Reports any other peer that does.
async fn probe(network: &Network, address: Address) -> bool {
    let Ok(Some(found)) = timeout(network.0.time_limit, feeler::identify(address.socket)).await else {
        return false;
    };
    if found != address.name {
        // The send fails only if discovery has ended.
        let _ =
            network.0.other_peers.send(OtherPeer { expected: address.name, socket: address.socket, found });
    }
    found == address.name
}

async fn request_addresses(network: &Network, peer: Address) -> Result<Addresses, RequestError> {
    let time_limit = network.0.time_limit;
    let answer = timeout(
        time_limit,
        network.request_with_caller_timeout(
            peer.name,
            Subject::Peers,
            Default::default(),
            Default::default(),
        ),
    )
    .await;
    let answer = codec::decode::<Answer, ANSWER_LIMIT>(&answer.unwrap_or(Err(RequestError::TimedOut))?.data);
    let Answer { own, mut others } = answer.map_err(|error| RequestError::Broken(error.to_string()))?;
    others.truncate(BUCKET);
    Ok(Addresses { others, ..resolve(&own, peer.socket, &network.0.lookup, time_limit).await })
}

/// Resolves the listen addresses that the peer connected from `from` advertises for itself. Drops addresses
/// that the peer may not advertise, such as a private address from a public peer.
async fn resolve(own: &[String], from: SocketAddr, lookup: &Lookup, time_limit: Duration) -> Addresses {
    let complete = |endpoint: Endpoint| match endpoint.socket() {
        Some(socket) if socket.ip().is_unspecified() => SocketAddr::new(from.ip(), socket.port()).into(),
        _ => endpoint,
    };
    let source = Source::Peer(Scope::of_peer(from.ip()));
    let mut addresses = Addresses { own: Vec::new(), host_names: Vec::new(), others: Vec::new() };
    for endpoint in own.iter().take(OWN_ADDRESSES).filter_map(|text| text.parse().ok()).map(complete) {
        let mut sockets = lookup.resolve_dialable(slice::from_ref(&endpoint), source, time_limit).await;
        sockets.truncate(OWN_ADDRESSES);
        addresses.own.extend(&sockets);
        if endpoint.host_name().is_some() {
            addresses.host_names.push((endpoint, sockets));
        }
    }
    addresses
}

#[cfg(test)]
mod tests {
    use synod_test_features::wait::DEADLINE;

    use super::*;

    #[tokio::test]
    async fn private_addresses_are_neither_sent_to_nor_accepted_from_a_public_peer_even_as_host_names() {
        let socket = |text: &str| text.parse::<SocketAddr>().unwrap();
        let announced = ["paris.example:1", "10.0.0.5:2"].map(|text| text.parse().unwrap());
        let own = own_addresses(&announced, &["10.0.0.5:3", "127.0.0.1:4"].map(socket), Scope::Public);
        assert_eq!(own, ["/dns/paris.example/tcp/1", "0.0.0.0:3"]);
        let found = ["10.0.0.5:1", "127.0.0.1:1", "169.254.1.1:1", "192.0.2.1:1"].map(socket);
        let lookup = Lookup::with(move |_, _| async move { Ok(found.to_vec()) });
        let taken = resolve(&own, socket("203.0.113.5:9"), &lookup, DEADLINE).await;
        assert_eq!(taken.own, ["192.0.2.1:1", "203.0.113.5:3"].map(socket));
    }
}
