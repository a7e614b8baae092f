//! Peer identities: the peer id (`PeerName`), the network key, and the peer's address.
//!
//! A node's network identity is a dedicated ed25519 key, never a validator key. The peer id consists of the
//! 32 bytes of the public key, and is written in libp2p's `12D3KooW…` form. Other kinds of libp2p identity
//! are rejected, so every id has the same length and exactly one spelling.

use super::endpoint::Endpoint;
use super::error::AddressError;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId, identity};
use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;

/// The bytes before the key in an ed25519 peer id: identity multihash, 36 bytes, key type 1, 32 bytes.
const PEER_ID_PREFIX: [u8; 6] = [0x00, 0x24, 0x08, 0x01, 0x12, 0x20];

/// A peer id: the 32 bytes of the peer's public ed25519 network key. It is displayed in libp2p's form
/// (`12D3KooW…`).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub struct PeerName([u8; 32]);

impl PeerName {
    /// Creates a peer id without validation. If the bytes are not a public key, no peer can ever connect with
    /// this id.
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Returns the bytes of the peer's public key.
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// Converts a libp2p `PeerId`. Returns `None` unless the id holds an ed25519 key.
    pub(super) fn of(id: &PeerId) -> Option<Self> {
        id.to_bytes().strip_prefix(&PEER_ID_PREFIX)?.try_into().ok().map(Self)
    }

    /// Converts the name to a libp2p `PeerId`.
    pub(super) fn peer_id(&self) -> PeerId {
        let bytes = [&PEER_ID_PREFIX[..], &self.0[..]].concat();
        PeerId::from_bytes(&bytes).expect("prefix and 32 bytes are a well-formed identity multihash")
    }
}

impl fmt::Display for PeerName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.peer_id().fmt(f)
    }
}

impl fmt::Debug for PeerName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PeerName({self})")
    }
}

impl FromStr for PeerName {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let id = PeerId::from_str(text).map_err(|_| AddressError::NotAName(text.to_owned()))?;
        Self::of(&id).ok_or_else(|| AddressError::NotEd25519(text.to_owned()))
    }
}

/// The secret ed25519 key of a node's network identity. It signs only the handshakes of connections.
#[derive(Clone)]
pub struct NetworkKey(identity::ed25519::Keypair);

impl NetworkKey {
    /// Creates a network key from its 32-byte secret seed.
    pub fn from_bytes(mut secret: [u8; 32]) -> Self {
        let secret = identity::ed25519::SecretKey::try_from_bytes(&mut secret)
            .expect("any 32 bytes are an ed25519 secret seed");
        Self(identity::ed25519::Keypair::from(secret))
    }

    /// Returns the 32-byte secret seed, which is stored in the node's key file.
    pub fn to_bytes(&self) -> [u8; 32] {
        self.0.secret().as_ref().try_into().expect("an ed25519 secret seed has 32 bytes")
    }

    /// Returns the peer id that corresponds to this key.
    pub fn name(&self) -> PeerName {
        PeerName(self.0.public().to_bytes())
    }

    pub(super) fn keypair(&self) -> identity::Keypair {
        identity::Keypair::from(self.0.clone())
    }
}

impl fmt::Debug for NetworkKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NetworkKey(of {})", self.name())
    }
}

/// A network address together with the expected peer id, such as `/ip4/127.0.0.1/tcp/30300/p2p/12D3KooW…` or
/// `/dns4/paris.example/tcp/30300/p2p/12D3KooW…`.
///
/// The address may belong to a proxy. A configured address is never replaced by an address that the peer
/// advertises.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct PeerAddress {
    /// The id with which the peer must authenticate.
    pub name: PeerName,
    /// The host and port at which to dial the peer.
    pub endpoint: Endpoint,
}

impl PeerAddress {
    /// Creates a peer address from a peer id and an endpoint.
    pub fn new(name: PeerName, endpoint: impl Into<Endpoint>) -> Self {
        Self { name, endpoint: endpoint.into() }
    }
}

impl fmt::Display for PeerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/p2p/{}", self.endpoint, self.name)
    }
}

impl FromStr for PeerAddress {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let refused = || AddressError::NotAnAddress(text.to_owned());
        let mut address = Multiaddr::from_str(text.trim()).map_err(|_| refused())?;
        let Some(Protocol::P2p(id)) = address.pop() else {
            return Err(AddressError::NoName(text.to_owned()));
        };
        let name = PeerName::of(&id).ok_or_else(|| AddressError::NotEd25519(text.to_owned()))?;
        let endpoint = Endpoint::of(&address).ok_or_else(refused)?;
        Ok(Self { name, endpoint })
    }
}

/// Converts a socket address to a multiaddress such as `/ip4/…/tcp/…`.
pub(super) fn multiaddr(socket: SocketAddr) -> Multiaddr {
    Multiaddr::from(socket.ip()).with(Protocol::Tcp(socket.port()))
}

/// Extracts the socket address from a multiaddress that begins with an IP address and a TCP port.
pub(super) fn socket(address: &Multiaddr) -> Option<SocketAddr> {
    let mut parts = address.iter();
    let ip = match parts.next()? {
        Protocol::Ip4(ip) => ip.into(),
        Protocol::Ip6(ip) => ip.into(),
        _ => return None,
    };
    match parts.next()? {
        Protocol::Tcp(port) => Some(SocketAddr::new(ip, port)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn a_peer_name_round_trips_through_text_and_its_libp2p_id() {
        let key = NetworkKey::from_bytes([7; 32]);
        let name = key.name();
        assert_eq!(PeerName::of(&key.keypair().public().to_peer_id()), Some(name));
        assert_eq!(name.peer_id(), key.keypair().public().to_peer_id());
        assert_eq!(name.to_string().parse::<PeerName>().unwrap(), name);
        assert!(name.to_string().starts_with("12D3KooW"));
        assert_eq!(NetworkKey::from_bytes(key.to_bytes()).name(), name);
    }

    #[test]
    fn a_peer_address_round_trips_through_text_and_parse_errors_give_the_reason() {
        let name = NetworkKey::from_bytes([8; 32]).name();
        for place in ["127.0.0.1:30300", "[::1]:4", "/dns4/example.org/tcp/1"] {
            let address = PeerAddress::new(name, place.parse::<Endpoint>().unwrap());
            assert_eq!(address.to_string().parse::<PeerAddress>().unwrap(), address);
        }
        let bad = |text: &str| text.parse::<PeerAddress>().unwrap_err();
        assert_matches!(bad("127.0.0.1:30300"), AddressError::NotAnAddress(_));
        assert_matches!(bad("/ip4/127.0.0.1/tcp/30300"), AddressError::NoName(_));
        assert_matches!(bad(&format!("/ip4/1.2.3.4/udp/1/p2p/{name}")), AddressError::NotAnAddress(_));
        assert_matches!(bad(&format!("/dns4/10.1/tcp/1/p2p/{name}")), AddressError::NotAnAddress(_));
        assert_matches!(bad(&format!("/ip4/1.2.3.4/tcp/1/ws/p2p/{name}")), AddressError::NotAnAddress(_));
        let rsa_like = "/ip4/1.2.3.4/tcp/1/p2p/QmcgpsyWgH8Y8ajJz1Cu72KnS5uo2Aa2LpzU7kinSupNKC";
        assert_matches!(bad(rsa_like), AddressError::NotEd25519(_));
    }
}
