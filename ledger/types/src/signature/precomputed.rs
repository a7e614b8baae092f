//! Speeds up single-signature verification for frequently used keys, such as those of committee members.
//!
//! The equation is that of ZIP-215, `[8]([s]B − [k]A − R) = 0`. With precomputed multiples of B and A, each
//! product is a sum of 43 points and needs no doubling. All inputs are public, so the code need not be
//! constant-time. `curve25519-dalek` provides the curve arithmetic.
//!
//! Votes arrive one at a time and always use the same few keys, so a table of 220 kB for each member pays
//! off. Other single signatures are verified with `ed25519-zebra`. Tests check that it agrees with this
//! verifier and with the batch verifier on crafted signatures.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{LazyLock, OnceLock};

use curve25519_dalek::constants::ED25519_BASEPOINT_POINT;
use curve25519_dalek::edwards::CompressedEdwardsY;
use curve25519_dalek::traits::{Identity, IsIdentity};
use curve25519_dalek::{EdwardsPoint, Scalar};

use super::batch::decode_signature;
use super::{Claim, ReadyKey, Signature};
use crate::keys::PublicKey;

/// The window width for scalar multiplication, in bits. Each signed digit lies between −`HALF` and `HALF`.
const BITS: usize = 6;
const HALF: usize = 1 << (BITS - 1);
/// The number of signed digits in a 253-bit scalar, with space in the last digit for a carry.
const DIGITS: usize = 253 / BITS + 1;
/// The number of ordinary signature verifications with one public key after which a lookup table is built to
/// speed up the rest. This many verifications take about twice as long as building the table.
const PLAIN_CHECKS: u32 = 16;

static BASE: LazyLock<Multiples> = LazyLock::new(|| Multiples::of(ED25519_BASEPOINT_POINT));

/// A public key that builds a 220 kB table of precomputed multiples once it is used often. The table speeds
/// up verification without changing its results.
#[derive(Debug)]
pub struct TabledKey {
    key: PublicKey,
    plain: ReadyKey,
    checks: AtomicU32,
    /// The lazily built table of the key's multiples, which is `None` if the key is not a valid curve point.
    table: OnceLock<Option<Multiples>>,
}

impl TabledKey {
    /// Prepares `key` for signature verification. The table of precomputed multiples is built later, if the
    /// key is used often.
    pub fn new(key: &PublicKey) -> Self {
        Self { key: *key, plain: ReadyKey::new(key), checks: AtomicU32::new(0), table: OnceLock::new() }
    }

    /// Returns true if `signature` of `message` is valid for this key. The result always equals that of
    /// [`verify`](super::verify).
    pub fn verify(&self, message: &[u8], signature: &Signature) -> bool {
        if self.table.get().is_none() && self.checks.fetch_add(1, Ordering::Relaxed) < PLAIN_CHECKS {
            return self.plain.verify(message, signature);
        }
        self.verify_by_table(message, signature)
    }

    pub(super) fn verify_by_table(&self, message: &[u8], signature: &Signature) -> bool {
        let make = || CompressedEdwardsY(self.key.0).decompress().map(Multiples::of);
        let Some(table) = self.table.get_or_init(make) else { return false };
        let Some((r, s, k)) = decode_signature(&Claim { key: self.key, message, signature: *signature })
        else {
            return false;
        };
        (BASE.times(&s) - table.times(&k) - r).mul_by_cofactor().is_identity()
    }
}

/// The precomputed multiples of a curve point P: `d · 2^(BITS·i) · P` for each digit position i and each d
/// from 1 to [`HALF`].
#[derive(Debug)]
struct Multiples(Vec<EdwardsPoint>);

impl Multiples {
    fn of(mut unit: EdwardsPoint) -> Self {
        let mut all = Vec::with_capacity(DIGITS * HALF);
        for _ in 0..DIGITS {
            all.extend(std::iter::successors(Some(unit), |last| Some(last + unit)).take(HALF));
            unit = all[all.len() - 1] + all[all.len() - 1];
        }
        Self(all)
    }

    fn times(&self, scalar: &Scalar) -> EdwardsPoint {
        // Copy all table entries before adding them, so that their memory loads overlap.
        let digits = digits(scalar);
        let terms: [_; DIGITS] = std::array::from_fn(|place| {
            self.0[place * HALF + usize::from(digits[place].unsigned_abs()).saturating_sub(1)]
        });
        terms.iter().zip(digits).fold(EdwardsPoint::identity(), |sum, (term, digit)| match digit {
            ..0 => sum - *term,
            0 => sum,
            1.. => sum + *term,
        })
    }
}

/// Splits a scalar into signed digits of `BITS` bits, least significant first.
fn digits(scalar: &Scalar) -> [i8; DIGITS] {
    let byte = |at: usize| scalar.as_bytes().get(at).copied().unwrap_or(0);
    let mut carry = 0;
    std::array::from_fn(|place| {
        let at = place * BITS / 8;
        let shift = place * BITS % 8;
        let bits = u16::from_le_bytes([byte(at), byte(at + 1)]) >> shift;
        let digit = (bits % (1 << BITS)) as i8 + carry;
        carry = i8::from(digit > HALF as i8);
        digit - (carry << BITS)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SecretKey;

    #[test]
    fn products_equal_the_librarys_for_every_digit_at_every_place() {
        let point = ED25519_BASEPOINT_POINT * Scalar::from(77_u8);
        let table = Multiples::of(point);
        let filled = (0..=u8::MAX).map(|byte| Scalar::from_bytes_mod_order([byte; 32]));
        let powers = std::iter::successors(Some(Scalar::ONE), |last| Some(last + last)).take(253);
        for scalar in filled.chain(powers.flat_map(|power| [power, power - Scalar::ONE, -power])) {
            assert_eq!(table.times(&scalar), point * scalar);
        }
    }

    #[test]
    fn a_key_gives_the_same_verdicts_before_and_after_it_has_its_table() {
        let secret = SecretKey::from_seed(&[7; 32]);
        let key = TabledKey::new(&secret.public());
        for number in 0..PLAIN_CHECKS {
            let signature = secret.sign(&number.to_be_bytes());
            assert!(key.verify(&number.to_be_bytes(), &signature));
            assert!(!key.verify(b"another message", &signature));
        }
        assert!(key.table.get().is_some());
    }
}
