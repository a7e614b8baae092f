//! Invitation codes, which encode a genesis hash and a few peers as one alphanumeric string.
//!
//! A code is `synod1` followed by the base58 encoding of the hash, the peers and a checksum. Each peer is
//! encoded as its id, a two-byte length, and its multiaddress.

use std::fmt;
use std::str::FromStr;

use alloy_primitives::B256;
use libp2p::Multiaddr;
use synod_types::hash::sha256;

use crate::{Endpoint, PeerAddress, PeerName, Scope};

const PREFIX: &str = "synod1";
const CHECKSUM: usize = 4;
/// The maximum length of an invitation code. It is enough for four host names of maximum length.
const LENGTH_LIMIT: usize = 2_000;

/// The information that a new node needs to join a network. It contains no secret.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Invitation {
    /// The network's genesis hash.
    pub genesis: B256,
    /// One to [`Invitation::PEERS`] peer addresses, starting with the inviting node's address.
    pub peers: Vec<PeerAddress>,
}

/// The reason why an invitation code is invalid.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvitationError {
    /// The text does not start with the invitation prefix.
    #[error("an invitation is a code that begins with {PREFIX}; `synod invite` prints it")]
    NotAnInvitation,
    /// The code has a wrong checksum or malformed content.
    #[error("the invitation is cut short or mistyped; copy the whole code again")]
    Damaged,
    /// The code contains a link-local, multicast or reserved address, or port 0.
    #[error("the invitation names {0}, which is not a valid peer address; ask for another invitation")]
    Address(Endpoint),
}

impl Invitation {
    /// The maximum number of peers in an invitation.
    pub const PEERS: usize = 4;

    /// Returns the addresses that an invited node adds to its configured peers: all except the
    /// [host names of third parties](Self::third_party_names).
    pub fn configured_peers(&self) -> impl Iterator<Item = &PeerAddress> {
        self.peers.iter().filter(|peer| !self.is_third_party_name(peer))
    }

    /// Returns the host names of peers other than the inviter.
    ///
    /// The inviter cannot vouch for the future addresses of these names. They belong in the address book, which
    /// checks their scope at each dial, so that their owners cannot direct a node into its private network.
    pub fn third_party_names(&self) -> impl Iterator<Item = &PeerAddress> {
        self.peers.iter().filter(|peer| self.is_third_party_name(peer))
    }

    fn is_third_party_name(&self, peer: &PeerAddress) -> bool {
        peer.endpoint.host_name().is_some()
            && self.peers.first().is_some_and(|inviter| inviter.name != peer.name)
    }

    fn decode(text: &str) -> Option<Self> {
        let bytes = (text.len() <= LENGTH_LIMIT).then(|| bs58::decode(text).into_vec())?.ok()?;
        let (body, checksum) = bytes.split_last_chunk::<CHECKSUM>()?;
        let (genesis, mut rest) = body.split_first_chunk::<32>()?;
        if !sha256(&[body]).starts_with(checksum) {
            return None;
        }
        let mut peers = Vec::new();
        while !rest.is_empty() {
            let name = PeerName::from_bytes(rest.split_off(..32)?.try_into().ok()?);
            let length = u16::from_be_bytes(rest.split_off(..2)?.try_into().ok()?);
            let address = Multiaddr::try_from(rest.split_off(..usize::from(length))?.to_vec()).ok()?;
            peers.push(PeerAddress::new(name, Endpoint::of(&address)?));
        }
        (1..=Self::PEERS).contains(&peers.len()).then(|| Self { genesis: genesis.into(), peers })
    }
}

impl fmt::Display for Invitation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bytes = self.genesis.to_vec();
        for peer in &self.peers {
            let address = peer.endpoint.multiaddr().to_vec();
            bytes.extend(peer.name.as_bytes());
            bytes.extend((address.len() as u16).to_be_bytes());
            bytes.extend(address);
        }
        let checksum = sha256(&[&bytes]);
        bytes.extend(&checksum[..CHECKSUM]);
        write!(formatter, "{PREFIX}{}", bs58::encode(bytes).into_string())
    }
}

impl FromStr for Invitation {
    type Err = InvitationError;

    fn from_str(text: &str) -> Result<Self, InvitationError> {
        // Chats add quotes, full stops and line breaks, and may capitalise the first letter.
        let word: String = text.chars().filter(char::is_ascii_alphanumeric).collect();
        let parts =
            word.split_at_checked(PREFIX.len()).filter(|(prefix, _)| prefix.eq_ignore_ascii_case(PREFIX));
        let (_, rest) = parts.ok_or(InvitationError::NotAnInvitation)?;
        let invitation = Self::decode(rest).ok_or(InvitationError::Damaged)?;
        match invitation.peers.iter().find(|peer| peer.endpoint.scope().is_none()) {
            Some(peer) => Err(InvitationError::Address(peer.endpoint.clone())),
            None => Ok(invitation),
        }
    }
}

impl Endpoint {
    /// Returns the network scope from which the endpoint is reachable, or `None` if it is not a valid peer
    /// address. A host name is classified by its suffix.
    pub fn scope(&self) -> Option<Scope> {
        let scope = match self.host_name().map(|name| name.trim_end_matches('.')) {
            None => Scope::of(self.socket()?.ip())?,
            Some("localhost") => Scope::Loopback,
            Some(name) => match name.rsplit_once('.') {
                None | Some((_, "local" | "lan" | "internal" | "arpa")) => Scope::Private,
                Some(_) => Scope::Public,
            },
        };
        (self.port() != 0).then_some(scope)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn invitation(addresses: &[&str]) -> Invitation {
        let peer = |text: &&str| PeerAddress {
            name: PeerName::from_bytes([7; 32]),
            endpoint: text.parse().unwrap(),
        };
        Invitation { genesis: B256::repeat_byte(1), peers: addresses.iter().map(peer).collect() }
    }

    #[test]
    fn an_invitation_parses_despite_quotes_and_line_breaks_and_corruption_is_detected() {
        let sent = invitation(&["192.0.2.1:30300", "[2001:db8::1]:1", "paris.example:2"]);
        let word = sent.to_string();
        assert_eq!(format!("“S{}\n\u{200b}{}”.", &word[1..70], &word[70..]).parse(), Ok(sent));
        for at in PREFIX.len()..word.len() {
            let other = if word[at..].starts_with('x') { "y" } else { "x" };
            for damaged in [&word[..at], &[&word[..at], other, &word[at + 1..]].concat()] {
                assert_eq!(damaged.parse::<Invitation>(), Err(InvitationError::Damaged));
            }
        }
        for refused in [&[][..], &["192.0.2.1:1"; 5], &["169.254.1.1:1"], &["paris.example:0"]] {
            assert!(invitation(refused).to_string().parse::<Invitation>().is_err(), "{refused:?}");
        }
    }
}
