//! Names the precompiled contracts.

use synod_types::Address;

/// The names of the precompiles at the addresses 1 to 17.
const NAMES: [&str; 17] = [
    "ecrecover",
    "sha256",
    "ripemd160",
    "identity",
    "modexp",
    "bn254_add",
    "bn254_mul",
    "bn254_pairing",
    "blake2f",
    "point_evaluation",
    "bls12_g1_add",
    "bls12_g1_msm",
    "bls12_g2_add",
    "bls12_g2_msm",
    "bls12_pairing",
    "bls12_map_g1",
    "bls12_map_g2",
];

/// Returns the name of the precompile that the newest fork has at `address`.
pub fn precompile_name(address: Address) -> Option<&'static str> {
    match *address.as_slice().strip_prefix(&[0; 18])? {
        [0, number] => NAMES.get(usize::from(number).checked_sub(1)?).copied(),
        [1, 0] => Some("p256_verify"),
        _ => None,
    }
}
