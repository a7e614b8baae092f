//! Verifies transaction signatures in batches, once per process, and under a single validity rule (CRY-1).
//!
//! The mempool verifies incoming transactions, and the results can be kept in a [`VerifiedCache`], so most
//! transactions of a block are already verified. The cache is keyed by the hash of *all* transaction bytes,
//! because the id does not cover the signature. A block that contains a known transaction with an invalid
//! signature must be rejected, just as it is by a node that never saw the valid transaction.
//!
//! Verification ignores which transaction types the current rules allow. The type is checked separately, so
//! cached results stay valid when the rules change.

use hashlink::LinkedHashMap;
use rand_core::CryptoRng;
use synod_types::hash::sha256;
use synod_types::signature::KnownKeys;
use synod_types::transaction::{TransactionError, verify_transactions};
use synod_types::{B256, Transaction, VerifiedTransaction};

use crate::execution::Rules;

/// A source of transactions whose signatures have already been verified, such as the mempool.
pub trait AlreadyVerified {
    /// Returns the verified form of `transaction`, if an identical transaction with the same signature was
    /// verified before.
    fn verified(&self, transaction: &Transaction) -> Option<VerifiedTransaction>;
}

/// Treats no transaction as already verified, so that every signature is checked.
impl AlreadyVerified for () {
    fn verified(&self, _: &Transaction) -> Option<VerifiedTransaction> {
        None
    }
}

/// A bounded cache of recently verified transactions, which evicts the oldest entry first.
#[derive(Debug, Clone)]
pub struct VerifiedCache {
    capacity: usize,
    known: LinkedHashMap<B256, VerifiedTransaction>,
}

impl VerifiedCache {
    /// Creates a cache for at most `capacity` transactions.
    pub fn new(capacity: usize) -> Self {
        Self { capacity, known: LinkedHashMap::new() }
    }

    /// Adds a verified transaction, evicting the oldest entry if the cache is full.
    pub fn insert(&mut self, transaction: VerifiedTransaction) {
        self.known.replace(digest(transaction.transaction()), transaction);
        if self.known.len() > self.capacity {
            self.known.pop_front();
        }
    }

    /// Returns the number of cached transactions.
    pub fn len(&self) -> usize {
        self.known.len()
    }

    /// Returns true if the cache is empty.
    pub fn is_empty(&self) -> bool {
        self.known.is_empty()
    }
}

impl AlreadyVerified for VerifiedCache {
    fn verified(&self, transaction: &Transaction) -> Option<VerifiedTransaction> {
        self.known.get(&digest(transaction)).cloned()
    }
}

fn digest(transaction: &Transaction) -> B256 {
    sha256(&[b"synod/verified/v1", &transaction.to_bytes()])
}

/// Verifies the format and signature of each transaction, and returns the results in order. Transactions in
/// `remembered`, a cache of verified transactions, are not checked again. The others are checked in one
/// batch.
pub fn verify<R: CryptoRng>(
    transactions: &[Transaction],
    rules: &Rules,
    remembered: &dyn AlreadyVerified,
    randomness: &mut R,
) -> Vec<Result<VerifiedTransaction, TransactionError>> {
    let known: Vec<_> = transactions.iter().map(|transaction| remembered.verified(transaction)).collect();
    let unknown = transactions.iter().zip(&known).filter(|(_, known)| known.is_none());
    let unknown: Vec<_> = unknown.map(|(transaction, _)| transaction).collect();
    let mut verdicts =
        verify_transactions(&unknown, &rules.chain(), &KnownKeys::default(), randomness).into_iter();
    let mut next = || verdicts.next().expect("one verdict for each unknown transaction");
    known.into_iter().map(|known| known.map_or_else(&mut next, Ok)).collect()
}

#[cfg(test)]
mod tests {
    use rand_core::SeedableRng;
    use synod_types::Genesis;

    use super::*;
    use crate::testing::{genesis, key, transfer};

    fn rules() -> (Genesis, Rules) {
        let genesis = genesis();
        let rules = Rules::from(&genesis);
        (genesis, rules)
    }

    /// Checks that a cached transaction does not validate a copy with the same id but an invalid signature.
    #[test]
    fn cry_3_a_cached_transaction_with_another_signature_is_verified_again() {
        let (_, rules) = rules();
        let good = transfer(&rules, &key(1), 0, key(2).public(), 5);
        let mut cache = VerifiedCache::new(10);
        cache.insert(good.clone());
        let Transaction::Native(mut signed) = good.transaction().clone() else { unreachable!() };
        signed.signature.0[3] ^= 1;
        let offered = vec![good.transaction().clone(), Transaction::Native(signed)];
        let mut randomness = rand_chacha::ChaCha20Rng::seed_from_u64(1);
        let verdicts = verify(&offered, &rules, &cache, &mut randomness);
        assert_eq!(verdicts, [Ok(good), Err(TransactionError::BadSignature)]);
    }

    #[test]
    fn the_cache_evicts_the_oldest_transaction_first() {
        let (_, rules) = rules();
        let all: Vec<_> = (0..5).map(|nonce| transfer(&rules, &key(1), nonce, key(2).public(), 5)).collect();
        let mut cache = VerifiedCache::new(3);
        all.iter().chain(&all).take(7).cloned().for_each(|transaction| cache.insert(transaction));
        assert_eq!(cache.len(), 3);
        assert!(cache.verified(all[2].transaction()).is_none());
        assert!(cache.verified(all[1].transaction()).is_some());
    }
}
