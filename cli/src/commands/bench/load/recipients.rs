//! The genesis accounts that make a benchmark's state large, and that receive its transfers.
//!
//! The addresses are hashes, so consecutive recipients are far apart in the state tree and on disk.

use synod_types::hash::sha256;
use synod_types::{Address, U256};

/// Returns the genesis balances of `count` recipients.
pub(super) fn balances(count: u32) -> impl Iterator<Item = (Address, U256)> {
    (0..u64::from(count)).map(|index| (address(index), U256::ONE))
}

/// Returns the address of the recipient with this index.
pub(super) fn address(index: u64) -> Address {
    Address::from_word(sha256(&[b"synod/bench/recipient/v1", &index.to_be_bytes()]))
}
