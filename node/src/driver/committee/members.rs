//! Maps connected peers to committee members.
//!
//! A node has two keys: the network key authenticates connections, and the validator key signs votes. To link
//! them, a member sends an *introduction* on each new connection, in which it signs the network, the epoch
//! and its peer ID with its validator key (P2P-12). Consensus messages from a peer are ignored until it has
//! introduced itself. If two connections introduce themselves as the same member, the node raises an alarm:
//! either the key is in use in two places, or there is a proxy in between.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use synod_consensus_core::committee::{Committee, MemberIndex, Signer};
use synod_network::PeerName;
use synod_types::{Epoch, Signature};
use tokio::sync::Notify;

/// The minimum interval between two requests from one member that the leader prioritise a transaction. More
/// frequent requests are ignored. An honest member waits at least half of its leader timeout before sending
/// one.
const URGING_PAUSE: Duration = Duration::from_millis(40);
/// The domain separation tag for the signature that links a peer ID to a member.
const TAG: &[u8] = b"synod/introduction/v1";

/// A member's signed statement that a peer ID belongs to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Introduction {
    /// The epoch in which the statement was signed. It determines the committee against which the signature
    /// is verified.
    pub(super) epoch: Epoch,
    member: MemberIndex,
    signature: Signature,
}

impl Introduction {
    /// Creates a signed statement that the peer ID `peer` belongs to the committee member `signer`.
    pub(super) fn new(committee: &Committee, signer: &Signer, peer: PeerName) -> Self {
        let epoch = committee.epoch();
        Self { epoch, member: signer.index(), signature: signer.sign(committee, TAG, peer.as_bytes()) }
    }

    /// Returns the member's index if its signature is valid for this peer ID.
    fn verified_member(&self, committee: &Committee, peer: PeerName) -> Option<MemberIndex> {
        let is_signed = committee.verify(self.member, TAG, peer.as_bytes(), &self.signature);
        is_signed.then_some(self.member)
    }
}

/// The mapping between connected peers and committee members. Clones share their state.
#[derive(Debug, Clone)]
pub(crate) struct MemberPeers {
    committee: Committee,
    table: Arc<Mutex<MemberTable>>,
    introduced: Arc<Notify>,
}

#[derive(Debug, Default)]
struct MemberTable {
    peers: BTreeMap<MemberIndex, PeerName>,
    members: BTreeMap<PeerName, MemberIndex>,
    /// The latest self-reported status of each connected member.
    claims: BTreeMap<PeerName, MemberClaims>,
    /// The time at which each member last asked this node to prioritise a transaction.
    urged_at: BTreeMap<MemberIndex, Instant>,
}

/// The reason why a peer's claim to be a committee member was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IntroductionError {
    /// The member's signature over the peer ID is invalid.
    Forged,
    /// Another connected peer has already identified itself as this member.
    Twin,
}

impl MemberPeers {
    pub(super) fn new(committee: Committee) -> Self {
        Self { committee, table: Arc::default(), introduced: Arc::default() }
    }

    fn table(&self) -> MutexGuard<'_, MemberTable> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Verifies a peer's proof that it is a committee member, and records the mapping. Returns `None` if the
    /// peer is already known.
    pub(super) fn register_introduction(
        &self,
        peer: PeerName,
        introduction: &Introduction,
    ) -> Result<Option<MemberIndex>, IntroductionError> {
        if self.table().members.contains_key(&peer) {
            return Ok(None);
        }
        // Unsigned votes are attributed by connection, so without this signature any peer could vote as a
        // member.
        let Some(member) = introduction.verified_member(&self.committee, peer) else {
            return Err(IntroductionError::Forged);
        };
        let mut table = self.table();
        // Two nodes with one key have separate vote journals, so this node could get conflicting votes from
        // one member if it accepted both connections.
        if table.peers.contains_key(&member) {
            return Err(IntroductionError::Twin);
        }
        table.peers.insert(member, peer);
        table.members.insert(peer, member);
        self.introduced.notify_one();
        Ok(Some(member))
    }

    /// Waits until a member has introduced itself since the previous call. Only one task may call this.
    pub(super) async fn next_introduction(&self) {
        self.introduced.notified().await;
    }

    /// Removes a disconnected peer, and returns its member index if it was a member.
    pub(super) fn remove_peer(&self, peer: PeerName) -> Option<MemberIndex> {
        let mut table = self.table();
        let member = table.members.remove(&peer)?;
        table.peers.remove(&member);
        table.claims.remove(&peer);
        Some(member)
    }

    /// Returns the member index of a connected peer.
    pub(super) fn member(&self, peer: PeerName) -> Option<MemberIndex> {
        self.table().members.get(&peer).copied()
    }

    /// Stores a peer's self-reported status, if the peer is a member.
    pub(super) fn record_claims(&self, peer: PeerName, claims: MemberClaims) {
        let mut table = self.table();
        if table.members.contains_key(&peer) {
            table.claims.insert(peer, claims);
        }
    }

    pub(super) fn claims(&self, peer: PeerName) -> Option<MemberClaims> {
        self.table().claims.get(&peer).copied()
    }

    /// Returns true if every other member reports that it is connected to the whole committee and to no node
    /// outside it. `size` is the number of members.
    pub(super) fn form_closed_mesh(&self, size: usize) -> bool {
        let table = self.table();
        let complete = table.claims.values().filter(|it| it.reaches >= size as u64 && !it.has_others);
        complete.count() + 1 >= size
    }

    /// Rate-limits requests to prioritise a transaction. Returns the peer's member index, or `None` if the
    /// peer is not a member or its last request was too recent.
    pub(super) fn take_priority_permit(&self, peer: PeerName, now: Instant) -> Option<MemberIndex> {
        let mut table = self.table();
        let member = *table.members.get(&peer)?;
        if table.urged_at.get(&member).is_some_and(|at| now < *at + URGING_PAUSE) {
            return None;
        }
        table.urged_at.insert(member, now);
        Some(member)
    }

    /// Returns the peer ID of a connected member.
    pub(super) fn peer(&self, member: MemberIndex) -> Option<PeerName> {
        self.table().peers.get(&member).copied()
    }

    /// Returns the peer IDs of all connected members.
    pub(crate) fn peers(&self) -> Vec<PeerName> {
        self.table().members.keys().copied().collect()
    }
}

/// The timeout, disk latency and connection count that a committee member reports about itself. The values
/// are not verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct MemberClaims {
    /// The member's minimum leader timeout, in milliseconds.
    pub(super) timeout_ms: u64,
    /// The time that the member needs to sync its vote journal, in milliseconds.
    pub(super) sync_ms: u64,
    /// The number of members that the member is connected to, including itself.
    pub(super) reaches: u64,
    /// True if the member is connected to a node outside the committee.
    pub(super) has_others: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::committee::fixture::Four;

    fn peer(byte: u8) -> PeerName {
        PeerName::from_bytes([byte; 32])
    }

    #[test]
    fn p2p_12_a_peer_is_registered_as_a_member_only_with_that_members_signature_over_its_id() {
        let four = Four::new(1);
        let members = MemberPeers::new(four.committee.clone());
        let own = Introduction::new(&four.committee, &four.signers[2], peer(7));
        assert_eq!(
            members.register_introduction(peer(8), &own),
            Err(IntroductionError::Forged),
            "copied from another peer"
        );
        let elsewhere = Four::new(2);
        let foreign = Introduction::new(&elsewhere.committee, &elsewhere.signers[2], peer(7));
        assert_eq!(
            members.register_introduction(peer(7), &foreign),
            Err(IntroductionError::Forged),
            "from another network"
        );
        let as_another = Introduction { member: MemberIndex(1), ..own.clone() };
        assert_eq!(members.register_introduction(peer(7), &as_another), Err(IntroductionError::Forged));
        let nobody = Introduction { member: MemberIndex(9), ..own.clone() };
        assert_eq!(members.register_introduction(peer(7), &nobody), Err(IntroductionError::Forged));
        assert_eq!(members.member(peer(7)), None);
        assert_eq!(members.register_introduction(peer(7), &own), Ok(Some(MemberIndex(2))));
        assert_eq!(
            (members.member(peer(7)), members.peer(MemberIndex(2))),
            (Some(MemberIndex(2)), Some(peer(7)))
        );
    }

    #[test]
    fn p2p_12_a_second_connection_of_a_member_is_rejected_until_the_first_closes() {
        let four = Four::new(1);
        let members = MemberPeers::new(four.committee.clone());
        let introduction = |name| Introduction::new(&four.committee, &four.signers[0], name);
        assert_eq!(members.register_introduction(peer(1), &introduction(peer(1))), Ok(Some(MemberIndex(0))));
        assert_eq!(members.register_introduction(peer(1), &introduction(peer(1))), Ok(None));
        assert_eq!(
            members.register_introduction(peer(2), &introduction(peer(2))),
            Err(IntroductionError::Twin)
        );
        assert_eq!(members.remove_peer(peer(2)), None);
        assert_eq!(members.remove_peer(peer(1)), Some(MemberIndex(0)));
        assert_eq!(members.register_introduction(peer(2), &introduction(peer(2))), Ok(Some(MemberIndex(0))));
        assert_eq!(members.peers(), [peer(2)]);
    }
}
