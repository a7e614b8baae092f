//! Distributes the members' self-signed addresses and connection lists.
//!
//! A member that joined through another member's address must not depend on that member afterwards. Each
//! member therefore signs a [`Contact`](statement::Contact) record with its validator key. The record holds
//! its peer ID, up to four addresses, whether it votes, and which members it is connected to. Nodes exchange
//! these records over a dedicated protocol. They keep and relay the newest record of each current member, and
//! stay connected to the members ([`task`]).
//!
//! # Rules
//!
//! - A record is valid only if a current member signed it for this genesis. Other records are never stored,
//!   dialled or relayed.
//! - Of two records for one member, the record with the higher counter wins.
//! - Addresses that the operator configured are tried first.
//! - If `p2p.learn` is false, members publish their connections but not their addresses, so that nodes do not
//!   bypass the proxies between them.
//! - A loopback address is meaningless on another machine, so it is used only if the record was relayed
//!   entirely over loopback ([`book`]).

mod book;
#[cfg(test)]
mod golden;
mod statement;
mod task;
#[cfg(test)]
mod tests;

use synod_consensus_core::committee::MemberIndex;
use synod_network::{Endpoint, Network, PeerName};
use synod_types::B256;
use synod_types::committee::EpochRecord;

pub(crate) use self::book::Contacts;
use self::statement::{ADDRESSES, ConnectedMembers};
pub(in crate::driver) use self::task::ContactExchange;
use super::epoch::EpochState;
use super::seat::copies::waiting_members::WaitingMembers;
use super::seat::keys::OwnKeys;
use crate::config::P2pConfig;
use crate::port_mapping::NatStatus;

/// The keys, peer ID and addresses from which this node builds its own contact record.
pub(crate) struct OwnContact {
    keys: OwnKeys,
    peer: PeerName,
    addresses: Vec<String>,
    /// The status of the router's port mapping, or `None` if this node announces no addresses.
    nat: Option<NatStatus>,
}

impl OwnContact {
    pub(in crate::driver) fn new(
        keys: OwnKeys,
        config: &P2pConfig,
        network: &Network,
        nat: &NatStatus,
    ) -> Self {
        let places = if config.learn { announced_endpoints(config, network) } else { Vec::new() };
        let addresses = places.iter().map(ToString::to_string).collect();
        Self { keys, peer: network.name(), addresses, nat: config.learn.then(|| nat.clone()) }
    }

    /// Returns the addresses to announce, starting with the address that the router has mapped.
    fn current_addresses(&self) -> Vec<String> {
        let mapped = self.nat.as_ref().and_then(NatStatus::mapped_address);
        let mapped = mapped.map(|socket| Endpoint::from(socket).to_string());
        mapped.into_iter().chain(self.addresses.iter().cloned()).take(ADDRESSES).collect()
    }
}

/// Returns the addresses at which peers can reach this node: `p2p.announce` if it is set, or else the
/// non-wildcard listen addresses.
fn announced_endpoints(config: &P2pConfig, network: &Network) -> Vec<Endpoint> {
    let mut places = config.announced();
    if places.is_empty() {
        let listening = network.listening().iter().filter(|socket| !socket.ip().is_unspecified());
        places.extend(listening.map(|socket| Endpoint::from(*socket)));
        places.sort_by_key(|place| place.socket().is_some_and(|socket| socket.ip().is_loopback()));
    }
    places.truncate(ADDRESSES);
    places
}

/// Returns a member's peer ID: the peer that has proved in this epoch that it holds the member's key, or else the peer
/// that the member's contact record names.
pub(super) fn peer_of(current: &EpochState, contacts: &Contacts, index: MemberIndex) -> Option<PeerName> {
    let member = &current.committee().record().members[usize::from(index.0)];
    current.members.peer(index).or_else(|| Some(contacts.find(&member.key)?.peer()))
}

/// Returns the set of committee members that are connected to this node, and are neither stalled nor waiting.
fn connected_members(
    current: &EpochState,
    contacts: &Contacts,
    network: &Network,
    waiting_members: &WaitingMembers,
) -> ConnectedMembers {
    let committee = current.committee();
    let is_present = |index: &MemberIndex| {
        peer_of(current, contacts, *index).is_some_and(|peer| {
            network.is_connected(peer) && !network.is_stalled(peer) && !waiting_members.contains(peer)
        })
    };
    ConnectedMembers::new(committee.epoch(), committee.indexes().filter(is_present))
}

/// The genesis hash and committee against which contact records are verified.
#[derive(Clone, Copy)]
struct ContactVerifier<'a> {
    genesis: B256,
    record: &'a EpochRecord,
}

impl ContactVerifier<'_> {
    /// Returns true if a current member has validly signed the contact record.
    fn is_signed_by_member(&self, contact: &statement::SignedContact) -> bool {
        self.record.find(&contact.contact.member).is_some() && contact.is_valid(self.genesis)
    }
}
