//! The admission policy, which says which peers a closed network admits. The `handshake` module applies the policy.

use std::collections::BTreeSet;
use std::time::Duration;

use synod_types::{Epoch, PublicKey};

use super::key_proof::KeyProof;
use super::name::PeerName;

/// A sync-only peer is dropped when it has not answered a question for this long.
pub(super) const SYNC_ONLY_TIMEOUT: Duration = Duration::from_secs(20);

/// Whom a node admits, and what it shows to be admitted. The default is open, and shows nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AdmissionPolicy {
    /// The epoch from which the list is.
    pub epoch: Epoch,
    /// Whom it admits; `None` for everybody.
    pub guests: Option<Allowlist>,
    /// This node's proof of its validator keys.
    pub pass: KeyProof,
}

/// Whom a closed network admits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Allowlist {
    /// The listed nodes.
    pub nodes: BTreeSet<PeerName>,
    /// The members' keys.
    pub keys: BTreeSet<PublicKey>,
}

/// The result of the exchange.
#[derive(Clone, Debug, Default)]
pub(super) struct Outcome {
    /// The keys that the peer has proved to have.
    pub(super) keys: Vec<PublicKey>,
    /// The epoch that it claims, if it is sync-only.
    pub(super) sync_only_epoch: Option<Epoch>,
}

impl AdmissionPolicy {
    pub(super) fn admits(&self, peer: PeerName, keys: &[PublicKey]) -> bool {
        let lists =
            |list: &Allowlist| list.nodes.contains(&peer) || keys.iter().any(|key| list.keys.contains(key));
        self.guests.as_ref().is_none_or(lists)
    }

    /// Whether a connected peer would get the same role, admitted or sync-only, under this policy.
    pub(super) fn keeps_role(&self, peer: PeerName, outcome: &Outcome) -> bool {
        let is_admitted = self.admits(peer, &outcome.keys);
        outcome.sync_only_epoch.map_or(is_admitted, |theirs| !is_admitted && theirs > self.epoch)
    }
}
