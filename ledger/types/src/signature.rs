//! Verifies ed25519 signatures under the ZIP-215 rules, singly and in batches (CRY-1).
//!
//! ZIP-215 is cofactored, requires S < ℓ, and accepts non-canonical encodings of A and R, so batch and single
//! verification always agree. `ed25519-dalek` is used only for signing. Its three verification functions
//! disagree on crafted signatures, and a disagreement between nodes would split the chain.

mod batch;
mod precomputed;

use std::fmt;

use ed25519_zebra::{VerificationKey, VerificationKeyBytes};
use serde::{Deserialize, Serialize};

pub use self::batch::KnownKeys;
pub use self::precomputed::TabledKey;
use crate::codec::fixed;
use crate::keys::PublicKey;

/// An ed25519 signature, 64 bytes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Signature(#[serde(with = "fixed")] pub [u8; 64]);

impl fmt::Debug for Signature {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&alloy_primitives::hex::encode_prefixed(self.0))
    }
}

/// A signature to verify, together with its public key and message.
#[derive(Debug, Clone, Copy)]
pub struct Claim<'a> {
    /// The key of the claimed signer.
    pub key: PublicKey,
    /// The signed bytes.
    pub message: &'a [u8],
    /// The signature to verify.
    pub signature: Signature,
}

/// Returns whether `signature` by `key` of `message` is valid under ZIP-215.
pub fn verify(key: &PublicKey, message: &[u8], signature: &Signature) -> bool {
    ReadyKey::new(key).verify(message, signature)
}

/// A public key that is decompressed once, for verifying many signatures. If the key is not a valid curve
/// point, every signature is rejected.
#[derive(Debug, Clone, Copy)]
pub struct ReadyKey(Option<VerificationKey>);

impl ReadyKey {
    /// Decompresses `key` in preparation for verification.
    pub fn new(key: &PublicKey) -> Self {
        Self(VerificationKey::try_from(key.0).ok())
    }

    /// Returns true if `signature` of `message` is valid for this key. The result always equals that of
    /// [`verify`].
    pub fn verify(&self, message: &[u8], signature: &Signature) -> bool {
        let signature = ed25519_zebra::Signature::from_bytes(&signature.0);
        self.0.is_some_and(|key| key.verify(&signature, message).is_ok())
    }
}

/// Returns true if all signatures are valid according to `ed25519-zebra`'s batch verifier. `synod bench
/// verify` uses this as its baseline.
pub fn library_accepts(claims: &[Claim<'_>], randomness: &mut dyn rand_core::CryptoRng) -> bool {
    let mut verifier = ed25519_zebra::batch::Verifier::new();
    for claim in claims {
        let signature = ed25519_zebra::Signature::from_bytes(&claim.signature.0);
        verifier.queue((VerificationKeyBytes::from(claim.key.0), signature, &claim.message));
    }
    verifier.verify(randomness).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SecretKey;
    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng, SeedableRng};

    fn vectors(file: &str) -> serde_json::Value {
        let folder =
            std::env::var_os("SYNOD_VECTORS").expect("SYNOD_VECTORS names the folder of the vectors");
        let path = std::path::Path::new(&folder).join("ed25519").join(file);
        let text = std::fs::read_to_string(&path).expect("the vectors are readable");
        serde_json::from_str(&text).expect("the vectors are JSON")
    }

    fn bytes(value: &serde_json::Value) -> Vec<u8> {
        alloy_primitives::hex::decode(value.as_str().expect("hex text")).expect("hex")
    }

    /// Asserts that single verification, with and without precomputed tables, agrees with randomly composed
    /// batches.
    fn assert_verifiers_agree(claims: &[Claim<'_>], seed: u64) -> Vec<bool> {
        let mut rng = ChaCha20Rng::seed_from_u64(seed);
        let single: Vec<bool> =
            claims.iter().map(|claim| verify(&claim.key, claim.message, &claim.signature)).collect();
        let by_table =
            |claim: &Claim<'_>| TabledKey::new(&claim.key).verify_by_table(claim.message, &claim.signature);
        assert_eq!(claims.iter().map(by_table).collect::<Vec<_>>(), single);
        let known = KnownKeys::new(16);
        assert_eq!(known.verify_batch(claims, &mut rng), single);
        for _ in 0..20 {
            let chosen: Vec<usize> =
                (0..(rng.next_u32() % 40) + 1).map(|_| rng.next_u32() as usize % claims.len()).collect();
            let batch: Vec<Claim<'_>> = chosen.iter().map(|&index| claims[index]).collect();
            let expected: Vec<bool> = chosen.iter().map(|&index| single[index]).collect();
            assert_eq!(known.verify_batch(&batch, &mut rng), expected);
            assert_eq!(library_accepts(&batch, &mut rng), !expected.contains(&false));
        }
        single
    }

    #[test]
    #[ignore = "needs SYNOD_VECTORS"]
    fn cry_1_the_crafted_edge_cases_have_one_verdict_in_official_vectors() {
        let cases = vectors("speccheck_cases.json");
        let cases: Vec<(Vec<u8>, PublicKey, Signature)> = cases
            .as_array()
            .expect("a list")
            .iter()
            .map(|case| {
                let key = PublicKey(bytes(&case["pub_key"]).try_into().expect("32 bytes"));
                let signature = Signature(bytes(&case["signature"]).try_into().expect("64 bytes"));
                (bytes(&case["message"]), key, signature)
            })
            .collect();
        let mut mutated = cases.clone();
        for (index, (message, key, signature)) in cases.iter().enumerate() {
            let mut changed = *signature;
            changed.0[(index * 7) % 64] ^= 1 << (index % 8);
            mutated.push((message.clone(), *key, changed));
            let mut longer = message.clone();
            longer.push(0);
            mutated.push((longer, *key, *signature));
        }
        let claims: Vec<Claim<'_>> = mutated
            .iter()
            .map(|(message, key, signature)| Claim { key: *key, message, signature: *signature })
            .collect();
        let verdicts = assert_verifiers_agree(&claims, 1);
        // ZIP-215 accepts cases 0 to 5 and 9 to 11 of the collection, and refuses S out of range (6 to 8).
        let expected = [true, true, true, true, true, true, false, false, false, true, true, true];
        assert_eq!(verdicts[..12], expected);
    }

    #[test]
    #[ignore = "needs SYNOD_VECTORS"]
    fn cry_1_the_published_signatures_verify_and_the_bad_ones_do_not_in_official_vectors() {
        let suite = vectors("wycheproof_ed25519_test.json");
        let mut messages = Vec::new();
        for group in suite["testGroups"].as_array().expect("groups") {
            let key = bytes(&group["publicKey"]["pk"]);
            for test in group["tests"].as_array().expect("tests") {
                let Ok(signature) = <[u8; 64]>::try_from(bytes(&test["sig"])) else { continue };
                let key = PublicKey(key.clone().try_into().expect("32 bytes"));
                messages.push((bytes(&test["msg"]), key, Signature(signature), test["result"] == "valid"));
            }
        }
        assert!(messages.len() > 80);
        let claims: Vec<Claim<'_>> = messages
            .iter()
            .map(|(message, key, signature, _)| Claim { key: *key, message, signature: *signature })
            .collect();
        let verdicts = assert_verifiers_agree(&claims, 2);
        // RFC 8032 and ZIP-215 differ where R = (0, 1) is encoded with the sign bit of x set.
        let mut non_canonical_one = [0; 32];
        non_canonical_one[0] = 1;
        non_canonical_one[31] = 0x80;
        for ((_, _, signature, valid), verdict) in messages.iter().zip(verdicts) {
            assert_eq!(*valid || signature.0[..32] == non_canonical_one, verdict);
        }
    }

    #[test]
    #[ignore = "needs SYNOD_VECTORS"]
    fn cry_1_bernsteins_signatures_are_made_and_verified_in_official_vectors() {
        let folder =
            std::env::var_os("SYNOD_VECTORS").expect("SYNOD_VECTORS names the folder of the vectors");
        let path = std::path::Path::new(&folder).join("ed25519/sign.input");
        let text = std::fs::read_to_string(path).expect("readable");
        for line in text.lines() {
            let fields: Vec<Vec<u8>> = line
                .split(':')
                .take(4)
                .map(|field| alloy_primitives::hex::decode(field).expect("hex"))
                .collect();
            let key = SecretKey::from_seed(&fields[0][..32].try_into().expect("32 bytes"));
            assert_eq!(key.public().0, fields[1][..]);
            assert_eq!(key.sign(&fields[2]).0, fields[3][..64]);
            assert!(verify(&key.public(), &fields[2], &key.sign(&fields[2])));
        }
    }

    #[test]
    fn cry_1_one_bad_signature_in_a_batch_is_found_wherever_it_stands() {
        let key = SecretKey::from_seed(&[3; 32]);
        let messages: Vec<[u8; 4]> = (0..33u32).map(u32::to_be_bytes).collect();
        for bad in 0..messages.len() {
            let claims: Vec<Claim<'_>> = messages
                .iter()
                .enumerate()
                .map(|(index, message)| {
                    let mut signature = key.sign(message);
                    signature.0[0] ^= u8::from(index == bad);
                    Claim { key: key.public(), message, signature }
                })
                .collect();
            let verdicts =
                KnownKeys::default().verify_batch(&claims, &mut ChaCha20Rng::seed_from_u64(bad as u64));
            let refused: Vec<usize> = (0..verdicts.len()).filter(|&index| !verdicts[index]).collect();
            assert_eq!(refused, [bad]);
        }
    }
}
