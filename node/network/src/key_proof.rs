//! Proofs that a node holds validator keys. The node signs its own peer id with each key, so no other node
//! can reuse the proof.

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::signature::{self, Signature};
use synod_types::{PublicKey, SecretKey};

use super::name::PeerName;

/// The domain separation tag of the key proof in the admission handshake.
pub(super) const HANDSHAKE_TAG: &[u8] = b"synod/pass/v1";

/// A proof that a node holds validator keys: each key with its signature over the node's peer id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyProof(Vec<(PublicKey, Signature)>);

impl KeyProof {
    /// The maximum number of keys in a proof. A node has a current key and possibly a next key.
    pub const KEYS: usize = 2;

    /// Creates the key proof that the node `name` sends in the admission handshake.
    pub fn new(genesis: B256, name: PeerName, keys: &[SecretKey]) -> Self {
        Self::with_tag(HANDSHAKE_TAG, genesis, name, keys)
    }

    /// Creates a key proof under the given domain separation tag.
    pub fn with_tag(tag: &[u8], genesis: B256, name: PeerName, keys: &[SecretKey]) -> Self {
        let signed = signed_bytes(tag, genesis, name);
        Self(keys.iter().take(Self::KEYS).map(|key| (key.public(), key.sign(&signed))).collect())
    }

    /// Returns the keys whose signatures are valid for the given domain tag, genesis and peer id.
    pub fn proven(&self, tag: &[u8], genesis: B256, name: PeerName) -> Vec<PublicKey> {
        let signed = signed_bytes(tag, genesis, name);
        let valid =
            self.0.iter().take(Self::KEYS).filter(|(key, proof)| signature::verify(key, &signed, proof));
        valid.map(|(key, _)| *key).collect()
    }
}

fn signed_bytes(tag: &[u8], genesis: B256, name: PeerName) -> Vec<u8> {
    [tag, genesis.as_slice(), name.as_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_counts_only_for_the_purpose_the_peer_and_the_network_that_it_names() {
        let keys = [SecretKey::from_seed(&[1; 32])];
        let name = PeerName::from_bytes([2; 32]);
        let other = PeerName::from_bytes([3; 32]);
        let proof = KeyProof::new(B256::ZERO, name, &keys);
        assert_eq!(proof.proven(HANDSHAKE_TAG, B256::ZERO, name), [keys[0].public()]);
        assert_eq!(proof.proven(HANDSHAKE_TAG, B256::ZERO, other), []);
        assert_eq!(proof.proven(HANDSHAKE_TAG, B256::repeat_byte(1), name), []);
        assert_eq!(proof.proven(b"another purpose", B256::ZERO, name), []);
    }
}
