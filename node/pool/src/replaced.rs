//! Records which transaction replaced which, so that a query for a replaced transaction can point to its
//! replacement.
//!
//! Only the latest replacements are kept, and only in memory. A record is meaningful only for a transaction
//! that is neither in the mempool nor in a block.

use std::collections::BTreeMap;

use hashlink::LinkedHashMap;
use synod_types::{TransactionId, VerifiedTransaction};

use super::Pool;

/// The maximum number of replacements that are remembered.
pub(super) const REMEMBERED: usize = 10_000;
/// The maximum length of a chain of replacements that a lookup follows.
const STEPS: usize = 64;

/// A bounded map from each replaced transaction to its replacement, which has the same sender and nonce.
#[derive(Debug, Default)]
pub(super) struct Replaced {
    by: LinkedHashMap<TransactionId, TransactionId>,
}

impl Replaced {
    pub(super) fn note(&mut self, old: TransactionId, new: TransactionId) {
        self.by.replace(old, new);
        if self.by.len() > REMEMBERED {
            self.by.pop_front();
        }
    }

    /// Follows the chain of replacements from `id`, and returns the latest replacement.
    pub(super) fn latest_replacement(&self, id: TransactionId) -> Option<TransactionId> {
        let first = *self.by.get(&id)?;
        let next = |last: &TransactionId| self.by.get(last).copied();
        std::iter::successors(Some(first), next).take(STEPS).last()
    }
}

impl Pool {
    /// Removes replaced transactions from those read from `pool.log` at startup. For each sender and nonce,
    /// the last transaction is kept, even if it has expired, and the earlier ones are recorded as replaced.
    ///
    /// The fee and rate limits for replacements are not checked again, because the node has already told its
    /// clients that it accepted them.
    pub fn without_replaced(&mut self, logged: Vec<VerifiedTransaction>) -> Vec<VerifiedTransaction> {
        let sender_and_nonce =
            |transaction: &VerifiedTransaction| (transaction.sender(), transaction.body().nonce);
        let last: BTreeMap<_, _> =
            logged.iter().map(|transaction| (sender_and_nonce(transaction), transaction.id())).collect();
        let (kept, replaced): (Vec<_>, Vec<_>) = logged
            .into_iter()
            .partition(|transaction| last[&sender_and_nonce(transaction)] == transaction.id());
        for old in &replaced {
            self.replaced.note(old.id(), last[&sender_and_nonce(old)]);
        }
        kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_types::{B256, U256};

    #[test]
    fn only_recent_replacements_are_kept_and_a_lookup_follows_them_to_the_latest() {
        let id = |number: usize| TransactionId(B256::from(U256::from(number)));
        let mut replaced = Replaced::default();
        (0..REMEMBERED + 1).for_each(|number| replaced.note(id(2 * number), id(2 * number + 1)));
        assert_eq!(
            (replaced.latest_replacement(id(0)), replaced.latest_replacement(id(2))),
            (None, Some(id(3))),
            "the oldest is forgotten"
        );
        assert_eq!(replaced.by.len(), REMEMBERED);
        let mut replaced = Replaced::default();
        for (old, new) in [(2, 3), (3, 5), (3, 7)] {
            replaced.note(id(old), id(new));
        }
        assert_eq!((replaced.latest_replacement(id(2)), replaced.by.len()), (Some(id(7)), 2));
        // A reorganisation may undo a replacement. The search must not run in a circle then.
        replaced.note(id(7), id(3));
        assert!(replaced.latest_replacement(id(2)).is_some());
    }
}
