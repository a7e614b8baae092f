//! Proves that a snapshot's block is final, to a node that knows only the genesis. The proof holds the
//! succession of committees, a certificate by the last of them, and the headers that link the certified block
//! to the snapshot's.

use serde::{Deserialize, Serialize};
use synod_consensus_core::committee::{Certificate, EpochRecord, Succession, succession};
use synod_types::{BlockHash, Genesis, Header, Height, codec};

/// The maximum encoded size of a snapshot's finality proof, which is enough for thousands of epochs.
const PROOF_LIMIT: usize = 4 * 1024 * 1024;
/// The maximum number of headers in a snapshot's finality proof. The headers link the snapshot's block to a
/// later block that has a certificate.
pub(in crate::driver) const LINKS: u64 = 1_024;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotProof {
    /// The proofs of all committee changes before the certificate's epoch, oldest first.
    pub(crate) ends: Vec<Succession>,
    /// The certificate of the snapshot's block or of a descendant.
    pub(crate) certificate: Certificate,
    /// The headers after the snapshot's block up to the certified block, in ascending order.
    pub(crate) headers: Vec<Header>,
}

impl SnapshotProof {
    /// Returns the proof's canonical encoding.
    pub(in crate::driver) fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Decodes a proof from its canonical encoding.
    pub(in crate::driver) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        codec::decode::<Self, PROOF_LIMIT>(bytes).ok()
    }

    /// Returns true if the proof shows that the given block is final on the network of `genesis`.
    pub(crate) fn proves(&self, genesis: &Genesis, height: Height, hash: BlockHash) -> bool {
        let Some(first) = EpochRecord::first(genesis) else { return false };
        let certified = self.certificate.statement;
        let is_linked = certified.height.0.checked_sub(height.0) == Some(self.headers.len() as u64);
        if !is_linked || self.headers.len() as u64 > LINKS {
            return false;
        }
        let mut expected = certified.block_hash;
        for header in self.headers.iter().rev() {
            if header.hash() != expected {
                return false;
            }
            expected = header.parent;
        }
        // Without this link, any real certificate would vouch for a snapshot with invented balances.
        if expected != hash {
            return false;
        }
        let committee = succession::follow_all(genesis.hash(), first, &self.ends);
        committee.is_ok_and(|committee| self.certificate.verify(&committee).is_ok())
    }
}
