//! Checks the signatures of later blocks while the ledger executes earlier ones. Small blocks share a batch.
//! The state that a verified batch names is prefetched while the batch waits.

use std::cell::RefCell;

use synod_ledger::{AlreadyVerified, Prefetcher};
use synod_pool::verify::Verdicts;
use synod_types::{Block, Transaction, VerifiedTransaction};

/// The number of transactions in one signature verification batch. At most `BATCHES_AHEAD` batches wait for
/// the ledger, so that their prefetched state is not evicted before it is used.
const BATCH: usize = 4_096;
const BATCHES_AHEAD: usize = 2;

/// Precomputed signature verification results, in the order in which the ledger requests them. The ledger
/// itself verifies any transaction that has no matching result.
pub(super) struct PrecomputedVerdicts<I>(RefCell<I>);

impl<I> PrecomputedVerdicts<I> {
    pub(super) fn new(verdicts: impl IntoIterator<IntoIter = I>) -> Self {
        Self(RefCell::new(verdicts.into_iter()))
    }
}

impl<E, I: Iterator<Item = Result<VerifiedTransaction, E>>> AlreadyVerified for PrecomputedVerdicts<I> {
    fn verified(&self, transaction: &Transaction) -> Option<VerifiedTransaction> {
        // Results are matched by position. Without the comparison, one skipped request would let a
        // transaction pass with another transaction's result.
        self.0.borrow_mut().next()?.ok().filter(|checked| checked.transaction() == transaction)
    }
}

/// Calls `execute`, which must append `blocks` in order, while another thread verifies their transactions'
/// signatures and passes the transactions to `prefetcher`.
pub(crate) fn execute_while_verifying<'a, T>(
    blocks: impl Iterator<Item = &'a Block> + Send,
    verify: impl Fn(Vec<Transaction>) -> Verdicts + Send,
    prefetcher: &Prefetcher,
    execute: impl FnOnce(&dyn AlreadyVerified) -> T,
) -> T {
    let (sender, batches) = crossbeam_channel::bounded(BATCHES_AHEAD);
    let check = move || {
        let mut transactions = blocks.flat_map(|block| &block.transactions).cloned().peekable();
        while transactions.peek().is_some() {
            let verdicts = verify(transactions.by_ref().take(BATCH).collect());
            prefetcher.hint(verdicts.iter().flatten());
            if sender.send(verdicts).is_err() {
                return;
            }
        }
    };
    std::thread::scope(|scope| {
        // If the thread cannot be spawned, the ledger verifies all signatures itself.
        let _thread = std::thread::Builder::new().spawn_scoped(scope, check);
        execute(&PrecomputedVerdicts::new(batches.into_iter().flatten()))
    })
}

#[cfg(test)]
mod tests {
    use synod_ledger::execution::{Rules, genesis_block};
    use synod_ledger::testing::{genesis, key, unsigned};
    use synod_pool::verify::Verifier;
    use synod_types::Address;

    use super::*;

    #[test]
    fn a_forged_signature_is_not_marked_verified_and_an_early_return_stops_the_thread() {
        let rules = Rules::from(&genesis());
        let mut block = genesis_block(&genesis());
        let payment = unsigned(&rules, key(1).public(), 0, Address::ZERO, 1).sign(rules.genesis, &key(1));
        let mut forged = payment.clone();
        forged.signature.0[40] ^= 1;
        let [payment, forged] = [payment, forged].map(Transaction::Native);
        block.transactions = vec![payment.clone(); BATCH];
        block.transactions[1] = forged.clone();
        let verifier = Verifier::start(1, rules.chain_for_signatures()).expect("a thread starts");
        let ask = |checked: &dyn AlreadyVerified| {
            [&payment, &forged, &forged, &payment].map(|transaction| checked.verified(transaction).is_some())
        };
        assert_eq!(
            execute_while_verifying(
                std::iter::repeat(&block),
                |batch| verifier.verify(batch),
                &Prefetcher::default(),
                ask
            ),
            [true, false, false, true]
        );
    }
}
