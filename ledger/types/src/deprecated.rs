//! Deprecated items from the first release (97e80b5), kept as thin wrappers around their replacements.

#![allow(deprecated)]

use rand_core::CryptoRng;

use crate::hash::{self, sha256};
use crate::signature::{Claim, KnownKeys};
use crate::transaction::{Chain, TransactionError};
use crate::{B256, NativeTransaction, SignedNative, Transaction, VerifiedTransaction};

/// Returns the Merkle leaf hash of one list item.
#[deprecated(since = "0.3.0", note = "use `list_root`")]
pub fn list_leaf(item: &[u8]) -> B256 {
    sha256(&[hash::LEAF_TAG, item])
}

/// Returns the [`list_root`](hash::list_root) of a list, given its leaf hashes.
#[deprecated(since = "0.3.0", note = "use `list_root`")]
pub fn root_of_leaves(leaves: Vec<B256>) -> B256 {
    hash::root_from_leaf_hashes(leaves)
}

/// Verifies a batch of signatures, and returns for each whether it is valid.
#[deprecated(since = "0.3.0", note = "use `KnownKeys::verify_batch`")]
pub fn verify_batch<R: CryptoRng>(claims: &[Claim<'_>], randomness: &mut R) -> Vec<bool> {
    KnownKeys::new(0).verify_batch(claims, randomness)
}

/// A native transaction whose fields have been validated, but whose signature has not.
#[deprecated(since = "0.3.0", note = "use `verify_transactions`")]
#[derive(Debug, Clone)]
pub struct UnverifiedTransaction {
    signed: SignedNative,
    signed_bytes: Vec<u8>,
}

impl UnverifiedTransaction {
    /// Returns the key, message and signature that remain to be verified.
    pub fn claim(&self) -> Claim<'_> {
        let SignedNative { transaction, signature } = &self.signed;
        Claim { key: transaction.sender, message: &self.signed_bytes, signature: *signature }
    }
}

impl Transaction {
    /// Returns the unsigned fields of a transaction in Synod's native format.
    ///
    /// # Panics
    /// Panics for a transaction in Ethereum's format. Networks created by Synod's first release never contain
    /// such transactions.
    #[deprecated(since = "0.3.0", note = "use `body`, which every kind of transaction has")]
    pub fn native(&self) -> &NativeTransaction {
        match self {
            Self::Native(signed) => &signed.transaction,
            Self::Ethereum(_) => panic!("an Ethereum transaction has no native body: use `body`"),
        }
    }

    /// Validates the transaction's fields, without checking its signature or the state.
    ///
    /// # Errors
    /// Fails with a [`TransactionError`], which is [`TransactionError::NativeOnly`] for an Ethereum
    /// transaction.
    #[deprecated(since = "0.3.0", note = "use `verify` or `verify_transactions`")]
    #[doc(hidden)]
    pub fn check_form(self, chain_id: u64, genesis: B256) -> Result<UnverifiedTransaction, TransactionError> {
        self.check_fields(&Chain::native(chain_id, genesis))?;
        let Self::Native(signed) = self else { return Err(TransactionError::NativeOnly) };
        Ok(UnverifiedTransaction { signed_bytes: signed.transaction.signed_bytes(genesis), signed })
    }
}

impl VerifiedTransaction {
    /// Returns the content of a native transaction.
    ///
    /// # Panics
    /// Panics for an Ethereum transaction, like [`Transaction::native`].
    #[deprecated(since = "0.3.0", note = "use `body`, which every kind of transaction has")]
    pub fn native(&self) -> &NativeTransaction {
        self.transaction().native()
    }
}

#[cfg(test)]
mod tests {
    use rand_core::SeedableRng;

    use super::*;
    use crate::{Bytes, Gas, SecretKey, U256};

    #[test]
    fn root_of_leaves_equals_list_root_of_the_same_items() {
        for length in 0..6 {
            let items: Vec<[u8; 1]> = (0..length).map(|item| [item]).collect();
            let leaves = items.iter().map(|item| list_leaf(item)).collect();
            assert_eq!(root_of_leaves(leaves), hash::list_root(&items), "{length}");
        }
    }

    #[test]
    fn a_transaction_is_checked_in_two_steps_as_in_the_first_release() {
        let key = SecretKey::from_seed(&[1; 32]);
        let genesis = B256::repeat_byte(2);
        let native = NativeTransaction {
            chain_id: 7,
            sender: key.public(),
            nonce: 3,
            max_fee: 2,
            max_tip: 1,
            gas_limit: Gas(21_000),
            to: None,
            value: U256::ZERO,
            data: Bytes::new(),
            access_list: Vec::new(),
            valid_until: None,
        };
        let signed = Transaction::Native(native.clone().sign(genesis, &key));
        assert_eq!(signed.native(), &native);
        assert!(matches!(signed.clone().check_form(8, genesis), Err(TransactionError::WrongChain { .. })));
        let forms = [genesis, B256::ZERO].map(|genesis| signed.clone().check_form(7, genesis).unwrap());
        let claims: Vec<_> = forms.iter().cycle().take(10).map(UnverifiedTransaction::claim).collect();
        let verdicts = verify_batch(&claims, &mut rand_chacha::ChaCha20Rng::seed_from_u64(1));
        assert_eq!(verdicts, [true, false].repeat(5));
    }
}
