//! The admission policy, which says which peers a closed network admits. The `handshake` module applies the policy.

use std::collections::BTreeSet;
use std::time::Duration;

use synod_types::{Epoch, PublicKey};

use super::key_proof::KeyProof;
use super::name::PeerName;

/// How long a sync-only peer may go without responding before it is disconnected. Such a peer is not on the
/// allowlist, and is connected only so that this node can fetch blocks from it.
pub(super) const SYNC_ONLY_TIMEOUT: Duration = Duration::from_secs(20);

/// The allowlist of peers that may connect to this node, and the proof of validator keys that this node
/// presents to its peers. The default admits all peers and proves no keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AdmissionPolicy {
    /// The epoch that the allowlist belongs to.
    pub epoch: Epoch,
    /// The allowlist, or `None` to admit all peers.
    pub guests: Option<Allowlist>,
    /// This node's proof that it holds its validator keys.
    pub pass: KeyProof,
}

/// The peers that a closed (permissioned) network admits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Allowlist {
    /// The peer ids of the allowlisted nodes.
    pub nodes: BTreeSet<PeerName>,
    /// The validator keys of the committee members.
    pub keys: BTreeSet<PublicKey>,
}

/// The result of a successful admission handshake.
#[derive(Clone, Debug, Default)]
pub(super) struct Outcome {
    /// The validator keys that the peer has proven to hold.
    pub(super) keys: Vec<PublicKey>,
    /// Set if the peer is not on the allowlist, but stays connected so that this node can sync from it. The
    /// value is the epoch that the peer claims to have reached, which is later than this node's.
    pub(super) sync_only_epoch: Option<Epoch>,
}

impl AdmissionPolicy {
    pub(super) fn admits(&self, peer: PeerName, keys: &[PublicKey]) -> bool {
        let lists =
            |list: &Allowlist| list.nodes.contains(&peer) || keys.iter().any(|key| list.keys.contains(key));
        self.guests.as_ref().is_none_or(lists)
    }

    /// Returns true if this policy would leave a connected peer's access unchanged. A peer is either fully
    /// admitted, or connected only so that this node can sync from it.
    pub(super) fn leaves_access_unchanged(&self, peer: PeerName, outcome: &Outcome) -> bool {
        let is_admitted = self.admits(peer, &outcome.keys);
        outcome.sync_only_epoch.map_or(is_admitted, |theirs| !is_admitted && theirs > self.epoch)
    }
}
