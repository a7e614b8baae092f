//! Peer exchange: a node asks its peers for addresses, and keeps eight outbound connections (P2P-11).
//!
//! An answer holds the peer's own addresses, and some that it has reached. Nothing is taken unasked. A [`feeler`] checks a
//! peer's own addresses before they are passed on. [`Scope`] says which addresses may travel, and the [`book`] chooses whom
//! to dial. A learnt peer has the limits of any stranger.
//!
//! A peer that refuses the question is not passed on, and keeps no outbound slot. So members, nodes behind a test network's
//! proxies and older releases stay out of the exchange. A configured peer is never connected at a learnt address.

mod book;
mod feeler;
#[cfg(test)]
mod model;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use synod_types::codec;
use tokio::sync::{oneshot, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{MissedTickBehavior, timeout};

pub use self::book::AddressBook;
use self::book::{Address, BUCKET, Slot};
use crate::driver::Command;
use crate::lookup::{Lookup, Source};
use crate::request::Question;
use crate::{Endpoint, Network, PeerInfo, PeerName, RequestError, Scope, Subject};

const TICK: Duration = Duration::from_millis(500);
/// The pause between two questions to a peer doubles from one second up to this.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// How often one of the reached addresses is checked again.
const FEELER_PAUSE: Duration = Duration::from_secs(30);
/// The most feelers in flight.
const FEELERS: usize = 16;
/// The most addresses that a peer may give for itself.
const OWN_ADDRESSES: usize = 4;
const ANSWER_LIMIT: usize = 8 * 1024;

/// The answer on the wire. The question is empty.
#[derive(Serialize, Deserialize)]
struct Answer {
    /// Where the sender listens. An unspecified IP address stands for the one that its connection comes from.
    own: Vec<String>,
    others: Vec<Address>,
}

/// An answer with its host names resolved.
struct Told {
    own: Vec<SocketAddr>,
    others: Vec<Address>,
}

/// The end of a background job.
enum Done {
    Asked(PeerInfo, Result<Told, RequestError>),
    Feeler { address: Address, is_reached: bool },
    Connection(Address),
}

/// When to ask a connected peer.
#[derive(Default)]
struct Schedule {
    due: Duration,
    pause: Duration,
    has_answered: bool,
}

struct Discovery {
    network: Network,
    book: AddressBook,
    announced: Vec<Endpoint>,
    begun: Instant,
    schedules: BTreeMap<PeerName, Schedule>,
    /// The learnt outbound peers, the oldest first. Aborting the job closes the connection.
    slots: Vec<(Slot, AbortHandle)>,
    feelers: BTreeSet<Address>,
    next_feeler: Duration,
    jobs: JoinSet<Done>,
}

impl Network {
    /// Exchanges addresses and dials learnt peers, until it is dropped. It acts only while [`Network::allow_discovery`] lets
    /// it, and the network is open. `stored` gets the book's bytes whenever they change.
    pub async fn discover(
        self,
        mut book: AddressBook,
        announced: Vec<Endpoint>,
        stored: watch::Sender<Vec<u8>>,
    ) {
        book.seed = RandomState::new().hash_one(self.name());
        let (mut questions, genesis) = (self.0.services.register(Subject::Peers), self.0.genesis);
        let mut last = book.to_bytes(genesis);
        let mut discovery = Discovery {
            network: self,
            book,
            announced,
            begun: Instant::now(),
            schedules: BTreeMap::new(),
            slots: Vec::new(),
            feelers: BTreeSet::new(),
            next_feeler: FEELER_PAUSE,
            jobs: JoinSet::new(),
        };
        let [mut ticks, mut saves] = [TICK, 4 * TICK].map(tokio::time::interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        saves.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = ticks.tick() => discovery.tick(),
                Some(question) = questions.recv() => discovery.answer(question),
                Some(done) = discovery.jobs.join_next() => if let Ok(done) = done {
                    discovery.finish(done);
                },
                _ = saves.tick() => {
                    let bytes = discovery.book.to_bytes(genesis);
                    if bytes != last {
                        tracing::debug!(addresses = discovery.book.len(), "the address book has changed");
                        stored.send_replace(bytes.clone());
                        last = bytes;
                    }
                }
            }
        }
    }

    /// Turns peer exchange on or off. It is off at first, and for a committee's members.
    pub fn allow_discovery(&self, is_allowed: bool) {
        self.0.may_discover.store(is_allowed, Ordering::Relaxed);
    }

    /// How many peers of the address book answered at the last attempt; `None` without peer exchange.
    pub fn reachable_peers(&self) -> Option<usize> {
        *self.0.reachable_peers.borrow()
    }
}

impl Discovery {
    fn is_on(&self) -> bool {
        self.network.0.may_discover.load(Ordering::Relaxed) && self.network.0.policy.borrow().guests.is_none()
    }

    fn tick(&mut self) {
        let reachable =
            || self.book.verified().iter().map(|address| address.name).collect::<BTreeSet<_>>().len();
        self.network.0.reachable_peers.send_replace(self.is_on().then(reachable));
        if !self.is_on() {
            self.jobs = JoinSet::new();
            self.slots.clear();
            self.feelers.clear();
            self.schedules.clear();
            return;
        }
        let (peers, now) = (self.network.peers(), self.begun.elapsed());
        self.ask_due(&peers, now);
        self.fill_slots(&peers, now);
        let has_answered =
            |address: &Address| self.schedules.get(&address.name).is_some_and(|one| one.has_answered);
        self.book.set_anchors(self.slots.iter().map(|(slot, _)| slot.address).filter(has_answered).collect());
        if now >= self.next_feeler {
            self.next_feeler = now + FEELER_PAUSE;
            let sample = self.book.sample(Scope::Loopback);
            if let Some(address) = sample.iter().find(|address| !self.network.is_connected(address.name)) {
                self.send_feeler(*address);
            }
        }
    }

    fn ask_due(&mut self, peers: &[PeerInfo], now: Duration) {
        self.schedules.retain(|name, _| peers.iter().any(|peer| peer.name == *name));
        for peer in peers {
            let schedule = self.schedules.entry(peer.name).or_default();
            if schedule.due <= now {
                // The answer sets the next time.
                schedule.due = Duration::MAX;
                let (network, peer) = (self.network.clone(), peer.clone());
                self.jobs.spawn(async move {
                    let told = ask(&network, &peer).await;
                    Done::Asked(peer, told)
                });
            }
        }
    }

    fn fill_slots(&mut self, peers: &[PeerInfo], now: Duration) {
        let excluded =
            self.network.links().iter().map(|link| link.name).chain([self.network.name()]).collect();
        let configured = peers.iter().filter(|peer| peer.outbound && peer.trusted);
        let configured = configured.map(|peer| Slot { address: address_of(peer), source: None });
        let mut outbound: Vec<Slot> = configured.chain(self.slots.iter().map(|(slot, _)| *slot)).collect();
        while let Some(slot) = self.book.choose(&outbound, &excluded, now) {
            let (Address { name, socket }, (lease, ended)) = (slot.address, oneshot::channel());
            // A full queue drops the lease, which counts as a failed dial.
            let _ = self.network.0.commands.try_send(Command::DialLearnt { name, socket, lease });
            let job = self.jobs.spawn(async move {
                let _ = ended.await;
                Done::Connection(slot.address)
            });
            self.slots.push((slot, job));
            outbound.push(slot);
        }
    }

    /// Checks an address, unless too many checks are in flight: in all, or for this peer.
    fn send_feeler(&mut self, address: Address) {
        let of_peer = self.feelers.iter().filter(|other| other.name == address.name).count();
        if self.feelers.len() < FEELERS && of_peer < OWN_ADDRESSES && self.feelers.insert(address) {
            let reaching = timeout(self.network.0.patience, feeler::reaches(address));
            self.jobs.spawn(async move { Done::Feeler { address, is_reached: reaching.await == Ok(true) } });
        }
    }

    fn answer(&mut self, question: Question) {
        let peer = self.network.0.links.find(&question.from).and_then(|link| link.info());
        let Some(peer) = peer.filter(|_| self.is_on()) else { return };
        // The sample reads the whole book, so it costs the peer as much as a long answer.
        self.network.charge_answer(peer.name, crate::RESPONSE_LIMIT);
        let scope = address_of(&peer).scope();
        let own = own_addresses(&self.announced, self.network.listening(), scope);
        question.reply.send(codec::encode(&Answer { own, others: self.book.sample(scope) }).into());
    }

    fn finish(&mut self, done: Done) {
        let now = self.begun.elapsed();
        match done {
            Done::Feeler { address, is_reached } => {
                self.feelers.remove(&address);
                if is_reached { self.book.reached(address) } else { self.book.failed(address, now) }
            }
            Done::Connection(address) => self.free_slot(address.name),
            Done::Asked(peer, told) => {
                let is_offered = !matches!(told, Err(RequestError::Unsupported));
                if let Some(schedule) = self.schedules.get_mut(&peer.name).filter(|_| is_offered) {
                    let pause = (2 * schedule.pause).clamp(2 * TICK, LONGEST_PAUSE);
                    *schedule = Schedule { due: now + pause, pause, has_answered: told.is_ok() };
                }
                match told {
                    Ok(told) => self.learn(&peer, told),
                    Err(RequestError::Unsupported | RequestError::Refused) => {
                        self.book.withdraw(peer.name);
                        self.free_slot(peer.name);
                    }
                    Err(error) => tracing::debug!(peer = %peer.name, %error, "a peer told no addresses"),
                }
            }
        }
    }

    fn free_slot(&mut self, name: PeerName) {
        for (slot, job) in self.slots.extract_if(.., |(slot, _)| slot.address.name == name) {
            job.abort();
            self.book.failed(slot.address, self.begun.elapsed());
        }
    }

    fn learn(&mut self, peer: &PeerInfo, told: Told) {
        let teller = address_of(peer);
        for address in told.others.into_iter().filter(|address| address.name != self.network.name()) {
            self.book.add(address, teller);
        }
        if peer.outbound {
            self.book.add(teller, teller);
            self.book.reached(teller);
        }
        let verified = self.book.verified();
        for address in told.own.into_iter().map(|socket| Address { name: peer.name, socket }) {
            if self.book.add(address, teller) && !verified.contains(&address) {
                self.send_feeler(address);
            }
        }
    }
}

fn address_of(peer: &PeerInfo) -> Address {
    Address { name: peer.name, socket: peer.address }
}

/// This node's addresses for a peer of this scope. Of a private listener, a public peer hears only the port: a router may
/// forward it.
fn own_addresses(announced: &[Endpoint], listening: &[SocketAddr], scope: Scope) -> Vec<String> {
    let announced = announced.iter().filter(|one| one.socket().is_none_or(|socket| scope.may_share(socket)));
    let listening = listening.iter().filter_map(|&socket| match scope.may_share(socket) {
        true => Some(socket),
        false => (!socket.ip().is_loopback()).then(|| (Ipv4Addr::UNSPECIFIED, socket.port()).into()),
    });
    let all = announced.map(Endpoint::to_string).chain(listening.map(|socket| socket.to_string()));
    all.take(OWN_ADDRESSES).collect()
}

async fn ask(network: &Network, peer: &PeerInfo) -> Result<Told, RequestError> {
    let patience = network.0.patience;
    let answer = timeout(patience, network.ask(peer.name, Subject::Peers, &[])).await;
    let answer = codec::decode::<Answer, ANSWER_LIMIT>(&answer.unwrap_or(Err(RequestError::TimedOut))?);
    let Answer { own, mut others } = answer.map_err(|error| RequestError::Broken(error.to_string()))?;
    others.truncate(BUCKET);
    Ok(Told { own: resolve(&own, peer.address, &Lookup::system(), patience).await, others })
}

/// The sockets behind the addresses that the peer at `from` gives for itself, as far as it may name them.
async fn resolve(own: &[String], from: SocketAddr, lookup: &Lookup, patience: Duration) -> Vec<SocketAddr> {
    let complete = |endpoint: Endpoint| match endpoint.socket() {
        Some(socket) if socket.ip().is_unspecified() => SocketAddr::new(from.ip(), socket.port()).into(),
        _ => endpoint,
    };
    let own: Vec<_> =
        own.iter().take(OWN_ADDRESSES).filter_map(|text| text.parse().ok()).map(complete).collect();
    lookup.sockets(&own, Source::Peer(Scope::of_peer(from.ip())), patience).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_public_peer_neither_hears_nor_names_a_private_address_even_through_a_host_name() {
        let socket = |text: &str| text.parse::<SocketAddr>().unwrap();
        let announced = ["paris.example:1", "10.0.0.5:2"].map(|text| text.parse().unwrap());
        let own = own_addresses(&announced, &["10.0.0.5:3", "127.0.0.1:4"].map(socket), Scope::Public);
        assert_eq!(own, ["/dns/paris.example/tcp/1", "0.0.0.0:3"]);
        let found = ["10.0.0.5:1", "127.0.0.1:1", "169.254.1.1:1", "192.0.2.1:1"].map(socket);
        let lookup = Lookup::with(move |_, _| async move { Ok(found.to_vec()) });
        let taken = resolve(&own, socket("203.0.113.5:9"), &lookup, LONGEST_PAUSE).await;
        assert_eq!(taken, ["192.0.2.1:1", "203.0.113.5:3"].map(socket));
    }
}
