//! Builds and verifies Merkle multiproofs, which show that items are at given indexes of a list with a known
//! [`list_root`](crate::hash::list_root).
//!
//! A proof contains the hashes that cannot be computed from the items, ordered by level from the leaves
//! upwards, and from left to right.

use serde::Serialize;

use crate::hash::{leaves_of, level_above, root_with_length};
use crate::{B256, Bytes, codec};

/// Returns a Merkle multiproof for the values at `indexes`, which must be strictly increasing.
pub fn prove<T: Serialize>(values: &[T], indexes: &[u32]) -> Vec<B256> {
    let mut level = leaves_of(values, |value, bytes| codec::encode_into(bytes, value));
    let mut known = indexes.to_vec();
    let mut proof = Vec::new();
    while level.len() > 1 {
        let missing =
            known.iter().map(|index| index ^ 1).filter(|sibling| known.binary_search(sibling).is_err());
        proof.extend(missing.filter_map(|sibling| level.get(sibling as usize)));
        level = level_above(&level);
        known = parents(&known);
    }
    proof
}

/// Computes the root of a list of `length` entries from the `items` at `indexes` and their multiproof.
/// Returns `None` if there are no items, or if the arguments are inconsistent.
pub fn root(length: u32, indexes: &[u32], items: &[Bytes], proof: &[B256]) -> Option<B256> {
    if indexes.len() != items.len()
        || !indexes.is_sorted_by(|index, next| index < next)
        || *indexes.last()? >= length
    {
        return None;
    }
    let mut hashes = leaves_of(items, |item, bytes| bytes.extend_from_slice(item));
    let mut known = indexes.to_vec();
    let mut width = length;
    let mut proof = proof.iter();
    while width > 1 {
        let mut paired = Vec::new();
        for (index, hash) in known.iter().zip(hashes) {
            match index ^ 1 {
                sibling if sibling >= width || known.binary_search(&sibling).is_ok() => paired.push(hash),
                sibling if sibling < *index => paired.extend([*proof.next()?, hash]),
                _ => paired.extend([hash, *proof.next()?]),
            }
        }
        hashes = level_above(&paired);
        known = parents(&known);
        width = width.div_ceil(2);
    }
    proof.next().is_none().then(|| root_with_length(hashes[0], length.into()))
}

fn parents(indexes: &[u32]) -> Vec<u32> {
    let mut parents = Vec::from_iter(indexes.iter().map(|index| index / 2));
    parents.dedup();
    parents
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_of_any_subset_verifies_only_at_its_own_indexes() {
        for length in 1..=7 {
            let values = Vec::from_iter(0..length);
            let subset = |bits: u32| Vec::from_iter((0..=length).filter(|index| bits >> index & 1 == 1));
            for indexes in (1..1 << length).map(subset) {
                let items = Vec::from_iter(indexes.iter().map(|value| Bytes::from(codec::encode(value))));
                let proof = prove(&values, &indexes);
                let expected = Some(crate::hash::encoded_root(&values));
                for claimed in (0..2 << length).map(subset) {
                    assert_eq!(root(length, &claimed, &items, &proof) == expected, claimed == indexes);
                }
                assert_ne!(root(length + 1, &indexes, &items, &proof), expected);
            }
        }
    }
}
