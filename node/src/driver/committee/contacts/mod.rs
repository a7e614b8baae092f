//! The members' addresses and connections, which each one signs itself.
//!
//! A member that joined through one member's address must not depend on that one. So each member signs a
//! [`Contact`](statement::Contact) with its validator key. It holds the network identity, at most four addresses, whether the
//! member votes, and whom it is connected to. Nodes ask each other for contacts over a protocol of their own.
//! They keep the newest one of each current member, pass it on, and keep a connection to every member
//! ([`task`]).
//!
//! **Rules.** A contact counts only if a member of the current committee signed it for this genesis; of two,
//! the one with the larger counter. Nobody else's are stored, dialled or passed on. Addresses that the
//! operator configured are tried first. Where `p2p.learn` is false, members tell whom they are connected to
//! but not where they are, so that nodes do not go around the proxies between them. A loopback address names
//! another machine elsewhere, so it counts only if the contact came over loopback all the way from its
//! member ([`book`]).

mod book;
mod statement;
mod task;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use synod_consensus_core::committee::MemberIndex;
use synod_types::B256;
use synod_types::committee::EpochRecord;

pub(in crate::driver) use self::book::Contacts;
use self::statement::{ADDRESSES, Links};
pub(in crate::driver) use self::task::ContactExchange;
use super::epoch::Current;
use super::seat::keys::OwnKeys;
use crate::config::P2pConfig;
use crate::network::{Endpoint, Network, PeerName};
use crate::port_mapping::NatStatus;

/// The parts of this node's own contact.
pub(in crate::driver) struct Own {
    keys: OwnKeys,
    peer: PeerName,
    addresses: Vec<String>,
    /// `None` if this node announces nothing.
    nat: Option<NatStatus>,
}

impl Own {
    pub(in crate::driver) fn new(
        keys: OwnKeys,
        config: &P2pConfig,
        network: &Network,
        nat: &NatStatus,
    ) -> Self {
        let places = if config.learn { announced(config, network) } else { Vec::new() };
        let addresses = places.iter().map(ToString::to_string).collect();
        Self { keys, peer: network.name(), addresses, nat: config.learn.then(|| nat.clone()) }
    }

    /// The addresses to announce now. The one that the router has mapped comes first.
    fn current_addresses(&self) -> Vec<String> {
        let mapped = self.nat.as_ref().and_then(NatStatus::mapped_address);
        let mapped = mapped.map(|socket| Endpoint::from(socket).to_string());
        mapped.into_iter().chain(self.addresses.iter().cloned()).take(ADDRESSES).collect()
    }
}

/// Where others reach this node: `p2p.announce`, or else the addresses that it listens on, if they are
/// specific.
fn announced(config: &P2pConfig, network: &Network) -> Vec<Endpoint> {
    let mut places = config.announced();
    if places.is_empty() {
        let listening = network.listening().iter().filter(|socket| !socket.ip().is_unspecified());
        places.extend(listening.map(|socket| Endpoint::from(*socket)));
        places.sort_by_key(|place| place.socket().is_some_and(|socket| socket.ip().is_loopback()));
    }
    places.truncate(ADDRESSES);
    places
}

/// The members that this node is connected to: those that introduced themselves, and those whose contact
/// names a connected peer.
fn links(current: &Current, contacts: &Contacts, connected: &BTreeSet<PeerName>) -> Links {
    let committee = current.committee();
    let is_connected = |index: &MemberIndex| {
        let member = &committee.record().members[usize::from(index.0)];
        current.members.peer(*index).is_some()
            || contacts.find(&member.key).is_some_and(|contact| connected.contains(&contact.peer()))
    };
    Links::new(committee.epoch(), committee.indexes().filter(is_connected))
}

/// The genesis and the members that contacts are checked against.
#[derive(Clone, Copy)]
struct Rule<'a> {
    genesis: B256,
    record: &'a EpochRecord,
}

impl Rule<'_> {
    /// Whether a contact counts here.
    fn admits(&self, contact: &statement::SignedContact) -> bool {
        self.record.find(&contact.contact.member).is_some() && contact.is_valid(self.genesis)
    }
}
