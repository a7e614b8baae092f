//! Implements precompiles 11 to 17, the operations on the BLS12-381 curve (EIP-2537).
//!
//! A base field element is encoded as 64 big-endian bytes, and must be below the modulus. An extension field
//! element is two base elements, with the real part first. A point is x followed by y, and the point at
//! infinity is all zeros. Inputs must have exactly the required length.

use crate::gas::charge;
use crate::halt::Halt;
use ark_bls12_381::{Bls12_381, Fq, Fr};
use ark_ec::hashing::curve_maps::wb::{WBConfig, WBMap};
use ark_ec::hashing::map_to_curve_hasher::MapToCurve;
use ark_ec::pairing::Pairing;
use ark_ec::short_weierstrass::{Affine, Projective};
use ark_ec::{AffineRepr, CurveGroup, VariableBaseMSM};
use ark_ff::{BigInt, BigInteger, Field, One, PrimeField, Zero};

type G1 = ark_bls12_381::g1::Config;
type G2 = ark_bls12_381::g2::Config;

const ELEMENT_BYTES: usize = 64;
/// The number of leading zero bytes that pad a 48-byte field element to 64 bytes.
const PADDING_BYTES: usize = 16;
const SCALAR_BYTES: usize = 32;
const PAIRING_GAS: u64 = 37_700;
const PAIR_GAS: u64 = 32_600;

/// A BLS12-381 group (G1 or G2), with its encoded sizes and its gas costs from EIP-2537.
trait Group: WBConfig<ScalarField = Fr, BaseField: Field<BasePrimeField = Fq>> {
    const COORDINATE_BYTES: usize;
    const POINT_BYTES: usize = 2 * Self::COORDINATE_BYTES;
    const ADD_GAS: u64;
    const MULTIPLY_GAS: u64;
    const MAP_GAS: u64;
    /// The discount factors for multi-scalar multiplication in thousandths, indexed by the number of terms
    /// minus one. The last factor also applies to larger inputs.
    const DISCOUNTS: [u16; 128];
}

impl Group for G1 {
    const COORDINATE_BYTES: usize = ELEMENT_BYTES;
    const ADD_GAS: u64 = 375;
    const MULTIPLY_GAS: u64 = 12_000;
    const MAP_GAS: u64 = 5_500;
    const DISCOUNTS: [u16; 128] = [
        1000, 949, 848, 797, 764, 750, 738, 728, 719, 712, 705, 698, 692, 687, 682, 677, 673, 669, 665, 661,
        658, 654, 651, 648, 645, 642, 640, 637, 635, 632, 630, 627, 625, 623, 621, 619, 617, 615, 613, 611,
        609, 608, 606, 604, 603, 601, 599, 598, 596, 595, 593, 592, 591, 589, 588, 586, 585, 584, 582, 581,
        580, 579, 577, 576, 575, 574, 573, 572, 570, 569, 568, 567, 566, 565, 564, 563, 562, 561, 560, 559,
        558, 557, 556, 555, 554, 553, 552, 551, 550, 549, 548, 547, 547, 546, 545, 544, 543, 542, 541, 540,
        540, 539, 538, 537, 536, 536, 535, 534, 533, 532, 532, 531, 530, 529, 528, 528, 527, 526, 525, 525,
        524, 523, 522, 522, 521, 520, 520, 519,
    ];
}

impl Group for G2 {
    const COORDINATE_BYTES: usize = 2 * ELEMENT_BYTES;
    const ADD_GAS: u64 = 600;
    const MULTIPLY_GAS: u64 = 22_500;
    const MAP_GAS: u64 = 23_800;
    const DISCOUNTS: [u16; 128] = [
        1000, 1000, 923, 884, 855, 832, 812, 796, 782, 770, 759, 749, 740, 732, 724, 717, 711, 704, 699, 693,
        688, 683, 679, 674, 670, 666, 663, 659, 655, 652, 649, 646, 643, 640, 637, 634, 632, 629, 627, 624,
        622, 620, 618, 615, 613, 611, 609, 607, 606, 604, 602, 600, 598, 597, 595, 593, 592, 590, 589, 587,
        586, 584, 583, 582, 580, 579, 578, 576, 575, 574, 573, 571, 570, 569, 568, 567, 566, 565, 563, 562,
        561, 560, 559, 558, 557, 556, 555, 554, 553, 552, 552, 551, 550, 549, 548, 547, 546, 545, 545, 544,
        543, 542, 541, 541, 540, 539, 538, 537, 537, 536, 535, 535, 534, 533, 532, 532, 531, 530, 530, 529,
        528, 528, 527, 526, 526, 525, 524, 524,
    ];
}

/// Defines a non-generic function for each precompile. The table of precompiles is a constant, so a generic
/// function in it would be compiled again, with all its curve arithmetic, in every crate that names a fork.
macro_rules! instantiate {
    ($($name:ident = $generic:expr;)*) => {$(
        #[inline(never)]
        pub(super) fn $name(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
            $generic(input, gas, output)
        }
    )*};
}

instantiate! {
    add_g1 = add::<G1>;
    add_g2 = add::<G2>;
    map_g1 = map_to_curve::<G1>;
    map_g2 = map_to_curve::<G2>;
    sum_of_multiples_g1 = multi_scalar_mul::<G1>;
    sum_of_multiples_g2 = multi_scalar_mul::<G2>;
}

/// Runs the point addition precompile. The points must be on the curve, but need not be in the subgroup.
fn add<G: Group>(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let left = charge(gas, G::ADD_GAS)?;
    if input.len() != 2 * G::POINT_BYTES {
        return Err(Halt::PrecompileFailed);
    }
    let (a, b) = input.split_at(G::POINT_BYTES);
    encode_point::<G>((decode_curve_point::<G>(a)? + decode_curve_point::<G>(b)?).into_affine(), output);
    Ok(left)
}

/// Runs the multi-scalar multiplication precompile. The scalars may exceed the group order.
fn multi_scalar_mul<G: Group>(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let terms = exact_chunks(input, G::POINT_BYTES + SCALAR_BYTES)?;
    let discount = u64::from(G::DISCOUNTS[terms.len().min(G::DISCOUNTS.len()) - 1]);
    let left = charge(gas, (terms.len() as u64).saturating_mul(G::MULTIPLY_GAS * discount) / 1_000)?;
    let mut points = Vec::new();
    let mut factors = Vec::new();
    for term in terms {
        let (point, factor) = term.split_at(G::POINT_BYTES);
        points.push(decode_subgroup_point::<G>(point)?);
        factors.push(Fr::from_be_bytes_mod_order(factor));
    }
    let sum = match (&points[..], &factors[..]) {
        ([point], [factor]) => *point * factor,
        _ => Projective::<G>::msm_unchecked(&points, &factors),
    };
    encode_point::<G>(sum.into_affine(), output);
    Ok(left)
}

/// Runs the BLS12-381 pairing check, which outputs 1 if the product of the pairings is one, and 0 otherwise.
pub(super) fn pairing(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let pairs = exact_chunks(input, G1::POINT_BYTES + G2::POINT_BYTES)?;
    let left = charge(gas, PAIRING_GAS + PAIR_GAS * pairs.len() as u64)?;
    let mut left_points = Vec::new();
    let mut right_points = Vec::new();
    for pair in pairs {
        let (a, b) = pair.split_at(G1::POINT_BYTES);
        let a = decode_subgroup_point::<G1>(a)?;
        let b = decode_subgroup_point::<G2>(b)?;
        // Infinity on either side contributes a factor of one.
        if !a.is_zero() && !b.is_zero() {
            left_points.push(a);
            right_points.push(b);
        }
    }
    let is_one = Bls12_381::multi_pairing(left_points, right_points).0.is_one();
    output.resize(31, 0);
    output.push(u8::from(is_one));
    Ok(left)
}

/// Maps an element of the field to a point of the subgroup (RFC 9380).
fn map_to_curve<G: Group>(input: &[u8], gas: u64, output: &mut Vec<u8>) -> Result<u64, Halt> {
    let left = charge(gas, G::MAP_GAS)?;
    if input.len() != G::COORDINATE_BYTES {
        return Err(Halt::PrecompileFailed);
    }
    let point = WBMap::<G>::map_to_curve(coordinate::<G>(input)?).map_err(|_| Halt::PrecompileFailed)?;
    encode_point::<G>(point.clear_cofactor(), output);
    Ok(left)
}

/// Splits the input into chunks of `length` bytes. Fails if the input is empty, or is not a multiple of that
/// length.
fn exact_chunks(input: &[u8], length: usize) -> Result<std::slice::ChunksExact<'_, u8>, Halt> {
    let fits = !input.is_empty() && input.len().is_multiple_of(length);
    if fits { Ok(input.chunks_exact(length)) } else { Err(Halt::PrecompileFailed) }
}

fn decode_subgroup_point<G: Group>(bytes: &[u8]) -> Result<Affine<G>, Halt> {
    let point = decode_curve_point::<G>(bytes)?;
    let is_in = point.is_zero() || point.is_in_correct_subgroup_assuming_on_curve();
    if is_in { Ok(point) } else { Err(Halt::PrecompileFailed) }
}

fn decode_curve_point<G: Group>(bytes: &[u8]) -> Result<Affine<G>, Halt> {
    let (x, y) = bytes.split_at(G::COORDINATE_BYTES);
    let x = coordinate::<G>(x)?;
    let y = coordinate::<G>(y)?;
    if x.is_zero() && y.is_zero() {
        return Ok(Affine::zero());
    }
    let point = Affine::new_unchecked(x, y);
    if point.is_on_curve() { Ok(point) } else { Err(Halt::PrecompileFailed) }
}

fn coordinate<G: Group>(bytes: &[u8]) -> Result<G::BaseField, Halt> {
    let elements: Option<Vec<Fq>> = bytes.as_chunks::<ELEMENT_BYTES>().0.iter().map(element).collect();
    elements.and_then(G::BaseField::from_base_prime_field_elems).ok_or(Halt::PrecompileFailed)
}

fn element(bytes: &[u8; ELEMENT_BYTES]) -> Option<Fq> {
    let digits = bytes.strip_prefix(&[0; PADDING_BYTES])?;
    let mut limbs = [0u64; 6];
    for (limb, chunk) in limbs.iter_mut().rev().zip(digits.as_chunks().0) {
        *limb = u64::from_be_bytes(*chunk);
    }
    Fq::from_bigint(BigInt(limbs))
}

fn encode_point<G: Group>(point: Affine<G>, output: &mut Vec<u8>) {
    let Some((x, y)) = point.xy() else { return output.resize(G::POINT_BYTES, 0) };
    for element in x.to_base_prime_field_elements().chain(y.to_base_prime_field_elements()) {
        output.extend_from_slice(&[0; PADDING_BYTES]);
        output.extend_from_slice(&element.into_bigint().to_bytes_be());
    }
}
