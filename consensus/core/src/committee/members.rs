//! Defines the committee of one epoch, and how its members sign and verify statements.

use std::fmt;
use std::sync::Arc;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::committee::{EpochRecord, Quorums, RecordError, statement_bytes};
use synod_types::signature::TabledKey;
use synod_types::{Epoch, PublicKey, SecretKey, Signature, mutant};

use super::timestamps::Sizes;
use crate::protocol::Peer;

/// A member's index in the committee's member list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct MemberIndex(pub u8);

impl MemberIndex {
    /// Returns the peer ID by which the driver addresses this member.
    pub fn peer(self) -> Peer {
        Peer(self.0.into())
    }
}

impl fmt::Display for MemberIndex {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// The committee (validator set) of one epoch of one network. Clones share their data.
#[derive(Clone)]
pub struct Committee(Arc<CommitteeData>);

struct CommitteeData {
    genesis: B256,
    record: EpochRecord,
    quorums: Quorums,
    /// The members' public keys in index order, with precomputed tables for fast signature verification.
    keys: Vec<TabledKey>,
}

/// Omits the keys for brevity. A state machine's debug output contains the committee twice, and the epoch is
/// enough to identify it.
impl fmt::Debug for Committee {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "committee of {} in epoch {}", self.len(), self.epoch())
    }
}

impl Committee {
    /// Validates an epoch record, and creates its committee.
    pub fn new(genesis: B256, record: EpochRecord) -> Result<Self, RecordError> {
        let quorums = record.check()?;
        let keys = record.members.iter().map(|member| TabledKey::new(&member.key)).collect();
        Ok(Self(Arc::new(CommitteeData { genesis, record, quorums, keys })))
    }

    /// Returns the epoch in which this committee votes.
    pub fn epoch(&self) -> Epoch {
        self.0.record.epoch
    }

    /// Returns the genesis hash, which identifies the network.
    pub fn genesis(&self) -> B256 {
        self.0.genesis
    }

    /// Returns the epoch record that defines this committee.
    pub fn record(&self) -> &EpochRecord {
        &self.0.record
    }

    /// Returns the quorum size, q.
    pub fn quorum(&self) -> usize {
        self.0.quorums.quorum
    }

    /// Returns the number of faulty members that the committee tolerates, f.
    pub fn faults(&self) -> usize {
        self.0.quorums.faults
    }

    /// Returns the number of members and the quorum size.
    pub fn sizes(&self) -> Sizes {
        Sizes { members: self.len(), quorum: self.quorum() }
    }

    /// Returns the number of members, n.
    pub fn len(&self) -> usize {
        self.0.quorums.members
    }

    /// Always `false`, because a committee has members.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the committee has a member with this index.
    pub fn has(&self, member: MemberIndex) -> bool {
        usize::from(member.0) < self.len()
    }

    /// Returns the indexes of all members.
    pub fn indexes(&self) -> impl Iterator<Item = MemberIndex> + use<> {
        (0..self.len() as u8).map(MemberIndex)
    }

    /// Returns the member with the given peer ID, or `None` if the peer is not a member.
    pub fn member(&self, peer: Peer) -> Option<MemberIndex> {
        u8::try_from(peer.0).ok().map(MemberIndex).filter(|member| self.has(*member))
    }

    /// Returns the index of the member with the given public key.
    pub fn find(&self, key: &PublicKey) -> Option<MemberIndex> {
        let at = self.0.record.find(key)?;
        Some(MemberIndex(at as u8))
    }

    /// Returns the bytes to sign for a statement: the domain tag, genesis hash, epoch and content (CRY-4).
    pub fn signed_bytes(&self, tag: &'static [u8], content: &[u8]) -> Vec<u8> {
        let epoch = if mutant!("cry-4-no-epoch") { Epoch(0) } else { self.epoch() };
        statement_bytes(tag, self.0.genesis, epoch, content)
    }

    /// True if `signature` is a valid signature by `member` over the tagged content.
    pub fn verify(
        &self,
        member: MemberIndex,
        tag: &'static [u8],
        content: &[u8],
        signature: &Signature,
    ) -> bool {
        let Some(key) = self.0.keys.get(usize::from(member.0)) else { return false };
        key.verify(&self.signed_bytes(tag, content), signature)
    }
}

/// A member's signer: its index and its secret key.
#[derive(Debug, Clone)]
pub struct Signer {
    index: MemberIndex,
    key: SecretKey,
}

impl Signer {
    /// Creates the signer for the member that owns `key`. Returns `None` if the key is not in the committee.
    pub fn new(committee: &Committee, key: SecretKey) -> Option<Self> {
        committee.find(&key.public()).map(|index| Self { index, key })
    }

    /// Returns the signing member's index in the committee.
    pub fn index(&self) -> MemberIndex {
        self.index
    }

    /// Signs a statement.
    pub fn sign(&self, committee: &Committee, tag: &'static [u8], content: &[u8]) -> Signature {
        self.key.sign(&committee.signed_bytes(tag, content))
    }
}
