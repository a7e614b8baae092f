//! The addresses that peer discovery works with, and the groups into which it divides them.
//!
//! An address group is a public /16 subnet for IPv4, or a /32 subnet for IPv6. Each peer with a private
//! address is a group of its own.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{PeerName, Scope};

/// An address or a host name is forgotten when it has failed for this long while the node was online.
pub(super) const EXPIRY: Duration = Duration::from_hours(168);

/// A peer id with a socket address. Host names are resolved before they enter the address book.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Address {
    pub(super) name: PeerName,
    pub(super) socket: SocketAddr,
}

/// A range of addresses that one party could easily control: a public IPv4 /16 or IPv6 /32. In a private
/// network, each peer is its own group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Group {
    V4(u32),
    V6(u128),
    Local(PeerName),
}

/// Who advertised an address, which determines the quota that it counts against and the IP ranges that it may
/// be in.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Origin {
    pub(super) source: Group,
    pub(super) scope: Scope,
}

impl Address {
    /// Returns the origin of everything that the peer at this address advertises.
    pub(super) fn as_origin(&self) -> Origin {
        Origin { source: self.group(), scope: self.scope() }
    }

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
