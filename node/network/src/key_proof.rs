//! A node proves that it holds validator keys by signing its own name with each. No other node can use the proof.

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::signature::{self, Signature};
use synod_types::{PublicKey, SecretKey};

use super::name::PeerName;

/// The domain tag of the proof in a handshake.
pub(super) const HANDSHAKE_TAG: &[u8] = b"synod/pass/v1";

/// Validator keys, each with its signature of a node's name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyProof(Vec<(PublicKey, Signature)>);

impl KeyProof {
    /// The most keys in a proof: a node has a present and a next key.
    pub const KEYS: usize = 2;

    /// The proof that the node with this name shows in a handshake.
    pub fn new(genesis: B256, name: PeerName, keys: &[SecretKey]) -> Self {
        Self::with_tag(HANDSHAKE_TAG, genesis, name, keys)
    }

    /// A proof for the purpose that the domain tag names.
    pub fn with_tag(tag: &[u8], genesis: B256, name: PeerName, keys: &[SecretKey]) -> Self {
        let signed = signed_bytes(tag, genesis, name);
        Self(keys.iter().take(Self::KEYS).map(|key| (key.public(), key.sign(&signed))).collect())
    }

    /// The keys whose signatures are valid for this purpose, network and node.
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
