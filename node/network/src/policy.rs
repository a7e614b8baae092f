//! The admission policy, which says which peers a closed network admits. The `handshake` module applies the policy.

use std::collections::BTreeSet;
use std::time::Duration;

use synod_types::{Epoch, PublicKey};

use super::key_proof::KeyProof;
use super::name::PeerName;

/// How long a sync-only peer (one that is not admitted, but serves blocks) may go without responding to a
/// request before it is dropped.
pub(super) const SYNC_ONLY_TIMEOUT: Duration = Duration::from_secs(20);

/// The peers that a node admits, and the proof with which it requests admission. The default admits all peers
/// and has an empty proof.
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
    /// The later epoch that the peer claims, if the peer is not admitted and is kept only to sync from.
    pub(super) sync_only_epoch: Option<Epoch>,
}

impl AdmissionPolicy {
    pub(super) fn admits(&self, peer: PeerName, keys: &[PublicKey]) -> bool {
        let lists =
            |list: &Allowlist| list.nodes.contains(&peer) || keys.iter().any(|key| list.keys.contains(key));
        self.guests.as_ref().is_none_or(lists)
    }

    /// Returns true if a connected peer would keep its role (admitted or sync-only) under this policy.
    pub(super) fn keeps_role(&self, peer: PeerName, outcome: &Outcome) -> bool {
        let is_admitted = self.admits(peer, &outcome.keys);
        outcome.sync_only_epoch.map_or(is_admitted, |theirs| !is_admitted && theirs > self.epoch)
    }
}
