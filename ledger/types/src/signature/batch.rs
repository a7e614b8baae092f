//! Implements ZIP-215 batch verification, with a cache of decompressed public keys.
//!
//! For signatures (R, s) by keys A, with challenges k and random 128-bit weights z, the batch equation is:
//!
//! ```text
//! [8] (Σ [z]R + Σ [z·k]A − [Σ z·s]B) = 0
//! ```
//!
//! `ed25519-zebra` checks the same equation, but computes each key's point again in every batch. That square
//! root is a third of the work, and accounts sign more than once. All curve arithmetic is
//! `curve25519-dalek`'s.

use std::sync::{Mutex, PoisonError};

use curve25519_dalek::constants::ED25519_BASEPOINT_POINT;
use curve25519_dalek::edwards::CompressedEdwardsY;
use curve25519_dalek::traits::{IsIdentity, VartimeMultiscalarMul};
use curve25519_dalek::{EdwardsPoint, Scalar};
use rand_core::CryptoRng;

use super::{Claim, verify};
use crate::hash::sha512;
use crate::keys::PublicKey;

/// The largest batch size for which signatures are verified individually, because batching would not be
/// faster.
const SINGLY: usize = 4;

/// A thread-safe cache of recent signers' decompressed public keys, at about 200 bytes per key.
///
/// The cache affects only speed. An attacker who floods it with new keys cannot change a verification result.
/// The `Default` value caches nothing.
#[derive(Debug, Default)]
pub struct KnownKeys(Box<[Mutex<Pair>]>);

/// One set of the two-way associative key cache, with the newer entry first.
type Pair = [Option<Box<(PublicKey, EdwardsPoint)>>; 2];

/// The decoded values that one signature contributes to the batch equation.
struct Term<'a> {
    /// The signature's index in the original batch.
    place: usize,
    claim: &'a Claim<'a>,
    a: EdwardsPoint,
    r: EdwardsPoint,
    s: Scalar,
    k: Scalar,
}

impl KnownKeys {
    /// Creates a cache that holds at most `keys` public keys.
    pub fn new(keys: usize) -> Self {
        Self((0..keys / 2).map(|_| Mutex::default()).collect())
    }

    /// Verifies a batch of signatures, and returns for each whether it is valid. Each result equals that of
    /// [`verify`], regardless of the rest of the batch.
    ///
    /// One equation covers the whole batch. If it fails, the batch is bisected down to single signatures.
    /// `randomness` supplies the equation's weights, and must be unpredictable to the signers.
    pub fn verify_batch(&self, claims: &[Claim<'_>], randomness: &mut dyn CryptoRng) -> Vec<bool> {
        if claims.len() <= SINGLY {
            return claims.iter().map(is_valid).collect();
        }
        // Group the signatures by key, so that each key is decompressed once and appears once in the
        // equation.
        let mut places: Vec<usize> = (0..claims.len()).collect();
        places.sort_unstable_by_key(|place| prefix(&claims[*place].key));
        let mut terms = Vec::with_capacity(claims.len());
        for places in places.chunk_by(|left, right| claims[*left].key == claims[*right].key) {
            let Some(a) = self.point(&claims[places[0]].key) else { continue };
            terms.extend(places.iter().filter_map(|place| Term::new(*place, &claims[*place], a)));
        }
        let mut verdicts = vec![false; claims.len()];
        verify_by_bisection(&terms, &mut verdicts, randomness);
        verdicts
    }

    /// Returns the key's decompressed curve point, using the cache. Returns `None` if the key is not a valid
    /// point.
    fn point(&self, key: &PublicKey) -> Option<EdwardsPoint> {
        let compute = || CompressedEdwardsY(key.0).decompress();
        let Some(at) = prefix(key).checked_rem(self.0.len() as u64) else { return compute() };
        let mut pair = self.0[at as usize].lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = pair.iter().flatten().find(|known| known.0 == *key) {
            return Some(known.1);
        }
        let point = compute()?;
        *pair = [Some(Box::new((*key, point))), pair[0].take()];
        Some(point)
    }
}

impl<'a> Term<'a> {
    fn new(place: usize, claim: &'a Claim<'a>, a: EdwardsPoint) -> Option<Self> {
        let (r, s, k) = decode_signature(claim)?;
        Some(Self { place, claim, a, r, s, k })
    }
}

/// Decodes a signature's R and s, and computes its challenge k. Returns `None` if R is not a curve point, or
/// if s is not below the group order.
pub(super) fn decode_signature(claim: &Claim<'_>) -> Option<(EdwardsPoint, Scalar, Scalar)> {
    let r = claim.signature.0.first_chunk::<32>()?;
    let s = claim.signature.0.last_chunk()?;
    let hash = sha512(&[r, &claim.key.0, claim.message]);
    let s = Scalar::from_canonical_bytes(*s).into_option()?;
    Some((CompressedEdwardsY(*r).decompress()?, s, Scalar::from_bytes_mod_order_wide(&hash)))
}

/// Verifies `terms` as a batch, bisecting on failure, and records each signature's result in `verdicts`.
fn verify_by_bisection(terms: &[Term<'_>], verdicts: &mut [bool], randomness: &mut dyn CryptoRng) {
    if terms.len() <= SINGLY {
        terms.iter().for_each(|term| verdicts[term.place] = is_valid(term.claim));
    } else if batch_equation_holds(terms, randomness) {
        terms.iter().for_each(|term| verdicts[term.place] = true);
    } else {
        let (first, second) = terms.split_at(terms.len() / 2);
        verify_by_bisection(first, verdicts, randomness);
        verify_by_bisection(second, verdicts, randomness);
    }
}

fn batch_equation_holds(terms: &[Term<'_>], randomness: &mut dyn CryptoRng) -> bool {
    let most = 2 * terms.len() + 1;
    let mut scalars = Vec::with_capacity(most);
    let mut points = Vec::with_capacity(most);
    let mut of_base = Scalar::ZERO;
    for of_one_key in terms.chunk_by(|left, right| left.claim.key == right.claim.key) {
        let mut of_key = Scalar::ZERO;
        for term in of_one_key {
            let mut weight = [0; 16];
            randomness.fill_bytes(&mut weight);
            let z = Scalar::from(u128::from_le_bytes(weight));
            of_base -= z * term.s;
            of_key += z * term.k;
            scalars.push(z);
            points.push(&term.r);
        }
        scalars.push(of_key);
        points.push(&of_one_key[0].a);
    }
    scalars.push(of_base);
    points.push(&ED25519_BASEPOINT_POINT);
    EdwardsPoint::vartime_multiscalar_mul(&scalars, points).mul_by_cofactor().is_identity()
}

fn is_valid(claim: &Claim<'_>) -> bool {
    verify(&claim.key, claim.message, &claim.signature)
}

fn prefix(key: &PublicKey) -> u64 {
    u64::from_le_bytes(key.0.as_chunks().0[0])
}

#[cfg(test)]
mod tests {
    use rand_chacha::ChaCha20Rng;
    use rand_core::SeedableRng;

    use super::*;
    use crate::SecretKey;

    const MESSAGE: &[u8] = b"a message";

    fn claims(signers: impl IntoIterator<Item = u8>) -> Vec<Claim<'static>> {
        let keys = signers.into_iter().map(|seed| SecretKey::from_seed(&[seed; 32]));
        keys.map(|key| Claim { key: key.public(), message: MESSAGE, signature: key.sign(MESSAGE) }).collect()
    }

    fn terms<'a>(claims: &'a [Claim<'a>]) -> Vec<Term<'a>> {
        let term = |claim: &'a Claim<'a>| Term::new(0, claim, KnownKeys::default().point(&claim.key)?);
        claims.iter().map(|claim| term(claim).expect("well formed")).collect()
    }

    /// Tests the batch equation directly, because the fallback to single verification would hide an equation
    /// that always fails.
    #[test]
    fn the_equation_holds_for_valid_signatures_of_repeated_keys() {
        let claims = claims([1, 1, 1, 2, 3, 3, 1]);
        assert!(batch_equation_holds(&terms(&claims), &mut ChaCha20Rng::seed_from_u64(1)));
    }

    /// The points are the test vector of curve25519-dalek's issue 934. On processors with AVX-512 IFMA, its version
    /// 5.0.0 adds them wrongly in the operation that the batch equation uses.
    #[test]
    fn the_vector_backend_computes_the_same_sum_as_plain_addition() {
        let points = [
            alloy_primitives::hex!("9fcf3efa6d9a76544361721c251451d40f9b8ddfb6e5fa7f2f259511cb593cdf"),
            alloy_primitives::hex!("bf3f1a1b1eeffe7b314612bc48d227fe6b4af13d7ee2e4abe3466ecda70ba0d0"),
            alloy_primitives::hex!("35d9a062e4f3baf9f2c050e43bd9acf67781133c5ce256e7f5abdc29419164de"),
        ];
        let points = points.map(|bytes| CompressedEdwardsY(bytes).decompress().expect("a valid point"));
        let plain_sum: EdwardsPoint = points.iter().sum();
        let vector_sum = EdwardsPoint::vartime_multiscalar_mul([Scalar::ONE; 3], points);
        assert_eq!(vector_sum.compress(), plain_sum.compress());
    }

    #[test]
    fn cry_1_two_errors_that_cancel_are_found_because_the_weights_differ() {
        let mut claims = claims([1, 1, 2, 3, 4, 5]);
        for (claim, error) in claims.iter_mut().zip([Scalar::ONE, -Scalar::ONE]) {
            let s = claim.signature.0.last_chunk_mut().expect("64 bytes");
            *s = (Scalar::from_bytes_mod_order(*s) + error).to_bytes();
        }
        let verdicts = KnownKeys::default().verify_batch(&claims, &mut ChaCha20Rng::seed_from_u64(1));
        assert_eq!(verdicts, [false, false, true, true, true, true]);
    }

    #[test]
    fn keys_that_collide_in_the_cache_get_their_own_points_and_only_two_stay_cached() {
        let known = KnownKeys::new(2);
        let claims = claims([1, 2, 1, 3, 2, 1]);
        // The negative of a key differs in its last bit alone.
        let mut negative = claims[5].key;
        negative.0[31] ^= 0x80;
        for key in claims.iter().map(|claim| claim.key).chain([negative]) {
            assert_eq!(known.point(&key), CompressedEdwardsY(key.0).decompress());
        }
        let kept: Vec<_> = known.0[0].lock().expect("a lock").iter().flatten().map(|entry| entry.0).collect();
        assert_eq!(kept, [negative, claims[5].key]);
    }
}
