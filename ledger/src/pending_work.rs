//! Records which pending transactions a draft of the next block has executed, so that a later request continues the
//! draft instead of executing them again.
//!
//! A request continues a saved draft only if it would have begun with the same steps, under the same conditions. Its
//! result therefore equals that of a request that starts from an empty draft, and nothing has to be invalidated.

use synod_types::{BlockHash, Receipt, U256, VerifiedTransaction};

use crate::execution::DetachedDraft;
use crate::memory_use::{receipt_bytes, transaction_bytes};

/// Everything apart from the pending transactions that a draft's state can depend on.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Conditions {
    pub(crate) parent: BlockHash,
    pub(crate) base_fee: U256,
    pub(crate) time_seconds: u64,
    /// The terms of the caller's own transactions, or `None` if the request executes none.
    pub(crate) caller_terms: Option<CallerTerms>,
}

/// The terms under which the caller's own pending transactions run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CallerTerms {
    pub(crate) gas: u64,
    pub(crate) memory_bytes: usize,
    pub(crate) as_latest: bool,
}

/// The steps that led to a draft's state.
#[derive(Clone)]
pub(crate) struct PendingWork {
    conditions: Conditions,
    /// The first transactions of the next block, which were offered to the draft.
    block: Vec<VerifiedTransaction>,
    /// The caller's own pending transactions, up to the last one that was executed.
    waiting: Vec<VerifiedTransaction>,
    /// The part of the request's gas that the transactions in `waiting` have used.
    gas_spent: u64,
    has_read_time: bool,
    /// The memory that the transactions and their receipts use.
    bytes: usize,
}

/// A draft between two requests.
pub(crate) struct SavedDraft {
    pub(crate) work: PendingWork,
    pub(crate) draft: DetachedDraft,
}

impl PendingWork {
    pub(crate) fn new(conditions: Conditions) -> Self {
        Self {
            conditions,
            block: Vec::new(),
            waiting: Vec::new(),
            gas_spent: 0,
            has_read_time: false,
            bytes: 0,
        }
    }

    /// Returns true if a request that executes `block` and then `waiting` under `conditions` would begin with this work.
    pub(crate) fn is_start_of(
        &self,
        block: &[VerifiedTransaction],
        waiting: &[VerifiedTransaction],
        conditions: &Conditions,
    ) -> bool {
        let own = &self.conditions;
        let is_same_block = own.parent == conditions.parent
            && own.base_fee == conditions.base_fee
            && (!self.has_read_time || own.time_seconds == conditions.time_seconds);
        if !is_same_block {
            return false;
        }
        if self.waiting.is_empty() {
            return block.starts_with(&self.block);
        }
        own.caller_terms == conditions.caller_terms
            && block == self.block
            && waiting.starts_with(&self.waiting)
    }

    /// Hands the work to a request under `conditions`, for which [`Self::is_start_of`] is true.
    pub(crate) fn continue_under(self, conditions: Conditions) -> Self {
        Self { conditions, ..self }
    }

    /// Returns the transactions of the next block that have not been offered to the draft.
    pub(crate) fn rest_of_block<'a>(&self, block: &'a [VerifiedTransaction]) -> &'a [VerifiedTransaction] {
        &block[self.block.len()..]
    }

    /// Records that `transactions` were offered to the draft, and gave these `receipts`.
    pub(crate) fn record_block(&mut self, transactions: &[VerifiedTransaction], receipts: &[Receipt]) {
        self.block.extend_from_slice(transactions);
        self.bytes += bytes_of(transactions) + receipts.iter().map(receipt_bytes).sum::<usize>();
        #[cfg(test)]
        tests::count_executions(transactions.len());
    }

    /// Returns the number of the caller's transactions that need no further attention.
    pub(crate) fn waiting_done(&self) -> usize {
        self.waiting.len()
    }

    /// Records that the last of the caller's transactions `done` was executed, and used this much gas.
    pub(crate) fn record_waiting(&mut self, done: &[VerifiedTransaction], gas: u64) {
        let new = &done[self.waiting.len()..];
        self.waiting.extend_from_slice(new);
        self.bytes += bytes_of(new);
        self.gas_spent = self.gas_spent.saturating_add(gas);
        #[cfg(test)]
        tests::count_executions(1);
    }

    /// Records whether the VM that did the latest steps has read the block's timestamp.
    pub(crate) fn record_time_read(&mut self, has_read_time: bool) {
        self.has_read_time |= has_read_time;
    }

    pub(crate) fn gas_spent(&self) -> u64 {
        self.gas_spent
    }

    pub(crate) fn parent(&self) -> BlockHash {
        self.conditions.parent
    }

    /// Returns the number of steps.
    pub(crate) fn len(&self) -> usize {
        self.block.len() + self.waiting.len()
    }
}

impl SavedDraft {
    pub(crate) fn heap_bytes(&self) -> usize {
        self.work.bytes + self.draft.changes_bytes()
    }
}

fn bytes_of(transactions: &[VerifiedTransaction]) -> usize {
    transactions.iter().map(|verified| transaction_bytes(verified.transaction())).sum()
}

#[cfg(test)]
#[path = "pending_work_tests.rs"]
mod tests;
