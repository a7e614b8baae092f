//! Defines a member's contact record, which is signed with its validator key.

use serde::{Deserialize, Serialize};
use synod_consensus_core::committee::MemberIndex;
use synod_network::{Endpoint, PeerName};
use synod_types::signature::{self, Signature};
use synod_types::{B256, Epoch, PublicKey, SecretKey, codec};

/// The domain separation tag for signatures on contact records.
const TAG: &[u8] = b"synod/contact/v1";
/// The maximum number of addresses in one member's contact record.
pub(in crate::driver::committee) const ADDRESSES: usize = 4;
/// The maximum length of an address in text form, which fits a multiaddress with the longest possible host
/// name.
const ADDRESS_LIMIT: usize = 280;

/// A member's contact record: its network addresses and the members that it is connected to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver::committee) struct Contact {
    /// The member's validator key, which signs this contact.
    pub(in crate::driver::committee) member: PublicKey,
    /// The version of the contact record; a higher counter supersedes a lower one. The counter is at least
    /// the Unix time in milliseconds, so a member that has lost its disk can still supersede its earlier
    /// records.
    pub(in crate::driver::committee) counter: u64,
    /// The member's peer ID.
    #[serde(with = "codec::fixed")]
    peer: B256,
    /// The member's multiaddresses. Addresses that this release cannot parse are ignored.
    pub(in crate::driver::committee) addresses: Vec<String>,
    /// True if the member has its vote journal and is therefore voting.
    pub(in crate::driver::committee) votes: bool,
    /// The other members that this member is connected to.
    pub(in crate::driver::committee) links: ConnectedMembers,
}

/// A bit set of committee members, indexed by their positions in one epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver::committee) struct ConnectedMembers {
    epoch: Epoch,
    members: u64,
}

impl ConnectedMembers {
    /// Returns an empty set of members.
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

    /// Returns the members' indexes, or `None` if the set belongs to a different epoch.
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
        links: ConnectedMembers,
    ) -> Self {
        Self { member, counter: 0, peer: B256::new(*peer.as_bytes()), addresses, votes, links }
    }

    /// Returns the member's peer ID.
    pub(in crate::driver::committee) fn peer(&self) -> PeerName {
        PeerName::from_bytes(self.peer.0)
    }

    /// Returns the endpoints at which the member can be dialled.
    pub(in crate::driver::committee) fn endpoints(&self) -> Vec<Endpoint> {
        self.addresses.iter().filter_map(|address| address.parse().ok()).collect()
    }

    /// Returns the member's addresses for display. Invalid addresses are omitted, because they may contain
    /// arbitrary text.
    pub(in crate::driver::committee) fn display_addresses(&self) -> Vec<String> {
        self.endpoints().iter().map(ToString::to_string).collect()
    }

    /// Returns true if two contact records are equal apart from their counters.
    pub(in crate::driver::committee) fn has_same_content(&self, other: &Self) -> bool {
        *self == Self { counter: self.counter, ..other.clone() }
    }

    /// Returns true if two contact records have the same peer ID and addresses. Only changes to these fields
    /// need to be saved.
    pub(in crate::driver::committee) fn has_same_location(&self, other: &Self) -> bool {
        (self.peer, &self.addresses) == (other.peer, &other.addresses)
    }

    fn signed_bytes(&self, genesis: B256) -> Vec<u8> {
        [TAG, genesis.as_slice(), &codec::encode(self)].concat()
    }
}

/// A contact record with its member's signature.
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

    /// Returns true if the contact record is within the size limits and the member signed it for this
    /// network.
    pub(in crate::driver::committee) fn is_valid(&self, genesis: B256) -> bool {
        let contact = &self.contact;
        contact.addresses.len() <= ADDRESSES
            && contact.addresses.iter().all(|address| address.len() <= ADDRESS_LIMIT)
            && signature::verify(&contact.member, &contact.signed_bytes(genesis), &self.signature)
    }
}
