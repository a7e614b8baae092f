//! Matches the rows of a payment list with earlier payments. This module does no I/O, so the model checker
//! runs it, too.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};

use super::runs::Scope;
use super::{Entry, RunPayment};
use crate::payments::journal::Journal;
use crate::payments::record::{Obligation, Payment, PaymentKey, PaymentRef, Status};
use crate::tokens::asset::Transfer;

/// Finds the payments that a list's rows already have. The store loads the candidates.
pub(crate) struct RowMatcher<'a> {
    pub(crate) journal: &'a Journal,
    pub(crate) run: &'a str,
    pub(crate) scope: Scope<'a>,
    /// The transfers that an unfinished repeat of a list has started to pay again.
    pub(crate) repeating: &'a BTreeSet<Transfer>,
}

/// How far a row has come.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RowProgress {
    /// The row needs another command, or a decision.
    Stalled,
    /// A node has accepted the row, which will probably execute.
    Submitted,
    Made,
}

impl RowProgress {
    /// Returns `None` for a row that was given up or superseded.
    fn of(journal: &Journal, payment: PaymentRef) -> Option<Self> {
        let record = journal.record(payment);
        let status = journal.status_of(payment);
        match payment {
            _ if record.is_superseded => None,
            _ if status.is_paid() || status.has_succeeded() => Some(Self::Made),
            _ if !record.is_wanted() => None,
            PaymentRef::Signed(key)
                if status == Status::Pending && !journal.is_rejected(key) && !journal.is_displaced(key) =>
            {
                Some(Self::Submitted)
            }
            _ => Some(Self::Stalled),
        }
    }
}

impl RowMatcher<'_> {
    /// Returns true if `payment` may stand for an equal row of the list.
    pub(crate) fn may_match_row(&self, payment: &Payment) -> bool {
        let Some(origin) = &payment.origin else { return false };
        match self.scope {
            Scope::Run(_) => origin.run == self.run,
            _ if origin.is_single() => false,
            Scope::All => !payment.is_repeated,
            Scope::Again => !payment.is_repeated && self.repeating.contains(&payment.call.amount_sent()),
        }
    }

    /// Returns an unfinished row that may have been deleted from the file, unless an equal row was deleted instead
    /// that is further along. In that case, matching would give the unfinished row the other's receipt.
    pub(crate) fn find_possibly_deleted_row(&self, entries: &[Entry]) -> Option<PaymentRef> {
        let journal = self.journal;
        let mut row_counts: HashMap<Transfer, usize> = HashMap::new();
        for entry in entries {
            *row_counts.entry(entry.transfer).or_default() += 1;
        }
        let mut equal: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for payment in journal.all() {
            let record = journal.record(payment);
            if let (Some(origin), Some(transfer)) = (&record.origin, record.call.transfer())
                && self.may_match_row(record)
                && row_counts.contains_key(&transfer)
                && let Some(progress) = RowProgress::of(journal, payment)
            {
                equal.entry((&origin.run, transfer)).or_default().push((progress, payment));
            }
        }
        equal.into_iter().find_map(|((_, transfer), payments)| {
            let (least, payment) = *payments.iter().min()?;
            let is_mixed = payments.iter().any(|(progress, _)| *progress != least);
            (is_mixed && payments.len() > row_counts[&transfer]).then_some(payment)
        })
    }

    /// Returns a row that has the note of a cancelled payment, and the equal payment that is no longer in the file,
    /// but whose receipt the list would show instead. `renamed` must come from [`payments_with_changed_notes`].
    ///
    /// The row cannot simply be paid, because the user may have cancelled it as a duplicate of that payment.
    pub(crate) fn find_cancelled_row<'e>(
        &self,
        entries: &'e [Entry],
        renamed: &[PaymentKey],
    ) -> Option<(&'e Entry, PaymentKey)> {
        let journal = self.journal;
        let mut deleted = HashMap::new();
        for payment in renamed.iter().filter_map(|key| RunPayment::new(journal, *key)) {
            deleted.insert((&payment.origin.run, payment.transfer), payment.key);
        }
        let mut live = HashSet::new();
        let mut cancelled = HashMap::new();
        for payment in journal.all().filter(|payment| self.may_match_row(journal.record(*payment))) {
            let record = journal.record(payment);
            let (Some(origin), Some(transfer)) = (&record.origin, record.call.transfer()) else { continue };
            if RowProgress::of(journal, payment).is_some() {
                live.insert((transfer, &record.note));
            } else if record.obligation == Obligation::GivenUp
                && let Some(other) = deleted.get(&(&origin.run, transfer))
            {
                cancelled.insert((transfer, &record.note), *other);
            }
        }
        cancelled.retain(|row, _| !live.contains(row));
        entries.iter().find_map(|entry| Some((entry, *cancelled.get(&(entry.transfer, &entry.note))?)))
    }

    /// Matches each row of the list with an earlier, identical payment within the scope. Returns the number of
    /// rows that were matched.
    pub(crate) fn assign_payments(&self, entries: &mut [Entry]) -> usize {
        let mut equal: HashMap<Transfer, (Vec<RunPayment<'_>>, Vec<usize>)> = HashMap::new();
        let bound = RunPayment::executed_or_executable(self.journal)
            .rev()
            .filter(|payment| self.may_match_row(payment.record));
        let (cancelled, wanted): (Vec<_>, Vec<_>) = bound.partition(RunPayment::is_being_cancelled);
        for payment in wanted {
            equal.entry(payment.transfer).or_default().0.push(payment);
        }
        for (index, entry) in entries.iter().enumerate() {
            equal.entry(entry.transfer).and_modify(|(_, indexes)| indexes.push(index));
        }
        let mut debts: HashMap<Transfer, usize> = HashMap::new();
        for debt in self
            .journal
            .unpaid_in_run(self.run)
            .into_iter()
            .filter(|debt| self.journal.is_wanted_and_retryable(*debt))
        {
            *debts.entry(self.journal.record(debt).call.amount_sent()).or_default() += 1;
        }
        let pairs: Vec<_> = equal
            .into_values()
            .flat_map(|(payments, indexes)| self.pair_rows_with_payments(payments, indexes, entries, &debts))
            .collect();
        for entry in entries.iter_mut() {
            entry.payment = None;
            entry.is_skipped = false;
        }
        for (index, key) in &pairs {
            let entry = &mut entries[*index];
            entry.payment = Some(*key);
            entry.is_skipped = !matches!(self.journal.status(*key), Status::Pending | Status::Failed(_));
        }
        pairs.len() + self.assign_cancelled_payments(entries, cancelled)
    }

    /// Pairs list rows (`indexes`) one-to-one with earlier `payments`, where all have the same token,
    /// recipient and amount. `payments` must be sorted newest first.
    fn pair_rows_with_payments(
        &self,
        mut payments: Vec<RunPayment<'_>>,
        mut indexes: Vec<usize>,
        entries: &[Entry],
        debts: &HashMap<Transfer, usize>,
    ) -> Vec<(usize, PaymentKey)> {
        let mut rows_by_note: HashMap<&str, VecDeque<usize>> = HashMap::new();
        for index in &indexes {
            rows_by_note.entry(&entries[*index].note).or_default().push_back(*index);
        }
        payments.sort_by_key(|payment| {
            let has_row = rows_by_note.contains_key(payment.record.note.as_str());
            (payment.origin.run != self.run, !payment.status.is_paid(), !has_row)
        });
        // The run's own debts come before the receipts of other runs.
        let own = payments.iter().filter(|payment| payment.origin.run == self.run).count();
        let owed = debts.get(&payments[0].transfer).copied().unwrap_or_default();
        payments.truncate(own.clamp(indexes.len().saturating_sub(owed), indexes.len()));
        payments.sort_by_key(|payment| payment.key);
        let mut pairs = HashMap::new();
        // The notes tell which of several equal invoices were paid.
        payments.retain(|payment| {
            let index = rows_by_note.get_mut(payment.record.note.as_str()).and_then(VecDeque::pop_front);
            if let Some(index) = index {
                pairs.insert(index, payment.key);
            }
            index.is_none()
        });
        indexes.retain(|index| !pairs.contains_key(index));
        indexes.into_iter().zip(payments.iter().map(|payment| payment.key)).chain(pairs).collect()
    }
}

/// Returns the made or wanted payments that stand for a row, although no equal row has their note.
pub(crate) fn payments_with_changed_notes(journal: &Journal, entries: &[Entry]) -> Vec<PaymentKey> {
    let is_renamed =
        |entry: &&Entry| entry.payment.is_some_and(|key| journal.payment(key).note != entry.note);
    let mut renamed: Vec<_> = entries.iter().filter(is_renamed).filter_map(|entry| entry.payment).collect();
    if renamed.is_empty() {
        return renamed;
    }
    let rows: HashSet<_> = entries.iter().map(|entry| (entry.transfer, &entry.note)).collect();
    renamed.retain(|key| {
        let record = journal.payment(*key);
        !rows.contains(&(record.call.amount_sent(), &record.note))
            && RowProgress::of(journal, PaymentRef::Signed(*key)).is_some()
    });
    renamed
}

/// Pairs the number of each unpaid row with the most recent equal payment that satisfies `fits`.
pub fn twins<'a>(
    journal: &'a Journal,
    entries: &[Entry],
    fits: impl Fn(&RunPayment<'_>) -> bool,
) -> Vec<(usize, RunPayment<'a>)> {
    let fitting = RunPayment::executed_or_executable(journal).filter(|payment| fits(payment));
    let newest: HashMap<_, _> = fitting.map(|payment| (payment.transfer, payment)).collect();
    let due = entries.iter().filter(|entry| entry.payment.is_none());
    due.filter_map(|entry| Some((entry.row, *newest.get(&entry.transfer)?))).collect()
}

/// Returns the pending payments that keep a new run from starting, because its name may be mistyped. A forced
/// run ignores the payments from `pending_nonce` onwards, which the node cannot execute.
pub fn pending_twins<'a>(
    journal: &'a Journal,
    entries: &[Entry],
    pending_nonce: u64,
    is_forced: bool,
) -> Vec<(usize, RunPayment<'a>)> {
    twins(journal, entries, |payment| {
        let is_cancelled = payment.record.obligation == Obligation::GivenUp
            && journal.slot_of(payment.key).inclusion.is_some();
        payment.status == Status::Pending
            && !is_cancelled
            && (payment.key.nonce < pending_nonce || !is_forced)
    })
}
