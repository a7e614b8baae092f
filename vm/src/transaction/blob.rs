//! Computes the blob base fee, and validates blob transactions (EIP-4844, type 3).

use super::{Blobs, Block, InvalidTransaction, Transaction};
use crate::fork::{CANCUN, Fork};
use crate::gas;
use alloy_primitives::U256;

/// The first byte of a versioned hash: the KZG version.
const HASH_VERSION: u8 = 1;

impl Blobs {
    /// Returns the total blob gas of the transaction's blobs.
    pub(super) fn gas(&self) -> U256 {
        U256::from(self.hashes.len()) * U256::from(gas::BLOB)
    }
}

/// Checks the blobs of a type 3 transaction. Other transactions pass.
pub(super) fn check(transaction: &Transaction, block: &Block) -> Result<(), InvalidTransaction> {
    let Some(blobs) = &transaction.blobs else { return Ok(()) };
    if transaction.to.is_none() {
        return Err(InvalidTransaction::BlobsCreate);
    }
    if blobs.hashes.is_empty() {
        return Err(InvalidTransaction::NoBlobs);
    }
    let count = blobs.hashes.len();
    let limit = block.rules().blobs_per_transaction;
    if count > limit {
        return Err(InvalidTransaction::TooManyBlobs { count, limit });
    }
    if blobs.hashes.iter().any(|hash| hash[0] != HASH_VERSION) {
        return Err(InvalidTransaction::BlobHashVersion);
    }
    let max_fee = blobs.max_fee_per_gas;
    let base_fee = block.blob_base_fee;
    if max_fee < base_fee {
        return Err(InvalidTransaction::BlobFeeTooLow { max_fee, base_fee });
    }
    Ok(())
}

/// Returns the blob base fee under Cancun's parameters (see [`Fork::blob_base_fee`]).
pub fn blob_base_fee(excess_blob_gas: u64) -> U256 {
    CANCUN.blob_base_fee(excess_blob_gas)
}

impl Fork {
    /// Returns the blob base fee in wei for the given excess blob gas.
    ///
    /// The fee is e^(excess / fraction), approximated by an integer Taylor series (`fake_exponential` in
    /// EIP-4844, with a minimum fee of 1). The result saturates far above any payable fee.
    pub fn blob_base_fee(&self, excess_blob_gas: u64) -> U256 {
        let fraction = self.blob_fee_update_fraction;
        let excess = U256::from(excess_blob_gas);
        let mut sum = U256::ZERO;
        let mut term = fraction;
        let mut n = U256::ONE;
        while !term.is_zero() {
            sum = sum.saturating_add(term);
            let Some(product) = term.checked_mul(excess) else { return U256::MAX };
            term = product / (fraction * n);
            n += U256::ONE;
        }
        sum / fraction
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Values from EIP-4844: without excess the fee is 1, and it starts to grow after 2,314,057.
    #[test]
    fn blob_base_fee_grows_exponentially() {
        let fees = [(0, 1), (2_314_057, 1), (2_314_058, 2), (10 * 1024 * 1024, 23)];
        for (excess, fee) in fees {
            assert_eq!(blob_base_fee(excess), U256::from(fee), "{excess}");
        }
        assert_eq!(blob_base_fee(u64::MAX), U256::MAX);
    }
}
