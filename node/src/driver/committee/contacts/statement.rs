//! A member's contact, signed with its validator key.

use serde::{Deserialize, Serialize};
use synod_consensus_core::committee::MemberIndex;
use synod_types::signature::{self, Signature};
use synod_types::{B256, Epoch, PublicKey, SecretKey, codec};

use crate::network::{Endpoint, PeerName};

/// The domain tag.
const TAG: &[u8] = b"synod/contact/v1";
/// The most addresses of one member.
pub(in crate::driver::committee) const ADDRESSES: usize = 4;
/// The longest address as text: the longest host name, with the parts around it.
const ADDRESS_LIMIT: usize = 280;

/// Where a member is reached, and whom it is connected to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver::committee) struct Contact {
    /// The member's validator key, which signs this contact.
    pub(in crate::driver::committee) member: PublicKey,
    /// The contact with the larger counter counts. The counter follows the clock, so that a member that lost
    /// its disk still continues above its earlier contacts.
    pub(in crate::driver::committee) counter: u64,
    /// Its network identity.
    #[serde(with = "codec::fixed")]
    peer: B256,
    /// Its addresses as multiaddresses. Those that this release cannot read are skipped.
    pub(in crate::driver::committee) addresses: Vec<String>,
    /// Whether the member has its memory of its promises, and so votes.
    pub(in crate::driver::committee) votes: bool,
    /// The members that it is connected to.
    pub(in crate::driver::committee) links: Links,
}

/// A set of members, by their index in one epoch: one bit each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver::committee) struct Links {
    epoch: Epoch,
    members: u64,
}

impl Links {
    /// No members.
    #[cfg(test)]
    pub(in crate::driver::committee) const fn none(epoch: Epoch) -> Self {
        Self { epoch, members: 0 }
    }

    pub(in crate::driver::committee) fn new(
        epoch: Epoch,
        members: impl Iterator<Item = MemberIndex>,
    ) -> Self {
        Self { epoch, members: members.fold(0, |bits, member| bits | 1 << (member.0 % 64)) }
    }

    /// The members' indexes, if they belong to this epoch.
    pub(in crate::driver::committee) fn in_epoch(self, epoch: Epoch) -> Option<Vec<u8>> {
        let members = (0..64).filter(|index| self.members & (1 << index) != 0);
        (self.epoch == epoch).then(|| members.collect())
    }
}

impl Contact {
    pub(in crate::driver::committee) fn new(
        member: PublicKey,
        peer: PeerName,
        addresses: Vec<String>,
        votes: bool,
        links: Links,
    ) -> Self {
        Self { member, counter: 0, peer: B256::new(*peer.as_bytes()), addresses, votes, links }
    }

    /// Its network identity.
    pub(in crate::driver::committee) fn peer(&self) -> PeerName {
        PeerName::from_bytes(self.peer.0)
    }

    /// Where to dial it.
    pub(in crate::driver::committee) fn endpoints(&self) -> Vec<Endpoint> {
        self.addresses.iter().filter_map(|address| address.parse().ok()).collect()
    }

    /// Its addresses, for display. Only valid ones are shown, because others may contain anything.
    pub(in crate::driver::committee) fn shown(&self) -> Vec<String> {
        self.endpoints().iter().map(ToString::to_string).collect()
    }

    /// Whether two contacts differ at most in their counter.
    pub(in crate::driver::committee) fn says_what(&self, other: &Self) -> bool {
        *self == Self { counter: self.counter, ..other.clone() }
    }

    /// Whether the peer and its addresses are the same. Only these are worth storing.
    pub(in crate::driver::committee) fn is_where(&self, other: &Self) -> bool {
        (self.peer, &self.addresses) == (other.peer, &other.addresses)
    }

    fn signed_bytes(&self, genesis: B256) -> Vec<u8> {
        [TAG, genesis.as_slice(), &codec::encode(self)].concat()
    }
}

/// A contact with its member's signature.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver::committee) struct SignedContact {
    pub(in crate::driver::committee) contact: Contact,
    signature: Signature,
}

impl SignedContact {
    pub(in crate::driver::committee) fn new(contact: Contact, key: &SecretKey, genesis: B256) -> Self {
        let signature = key.sign(&contact.signed_bytes(genesis));
        Self { contact, signature }
    }

    /// Whether it is within its limits, and the member signed it for this network.
    pub(in crate::driver::committee) fn is_valid(&self, genesis: B256) -> bool {
        let contact = &self.contact;
        contact.addresses.len() <= ADDRESSES
            && contact.addresses.iter().all(|address| address.len() <= ADDRESS_LIMIT)
            && signature::verify(&contact.member, &contact.signed_bytes(genesis), &self.signature)
    }
}
