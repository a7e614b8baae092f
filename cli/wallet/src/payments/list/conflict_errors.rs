//! Builds the errors for the [`conflicts`](super::conflicts) between a list and the journal.

use serde_json::{Value, json};
use synod_api::codes;
use synod_client::failure::{Exit, Failure};

use super::conflicts::Conflict;
use crate::payments::error::{
    MOST_DESCRIBED_ROWS, PaymentError, Remedy, amount_and_recipient, describe_equal_payment,
};
use crate::payments::journal::Journal;
use crate::payments::record::{PaymentKey, PaymentRef, Status};
use crate::tables::format_row_ranges;
use crate::text::{escape_and_quote, escape_and_truncate};

impl PaymentError {
    /// Builds the error for new rows whose recipients have a payment in `run` that the file no longer has.
    pub(crate) fn of_corrected_rows(journal: &Journal, run: &str, conflicts: &[Conflict<'_>]) -> Self {
        let reason = format!(
            "run {} has paid or pending rows that the file no longer has, and the list would pay their recipients \
             again in full",
            escape_and_quote(run)
        );
        let describe = |Conflict { entry, other }: &Conflict<'_>| {
            let old = journal.payment(*other);
            format!(
                "row {} may replace {} ({}, {}): {}",
                entry.row,
                describe_equal_payment(old),
                amount_and_recipient(old),
                journal.status(*other).label(),
                journal.id(*other)
            )
        };
        let mut others = conflicts.iter().map(|conflict| conflict.other);
        let pending = others.find(|key| journal.status(*key) == Status::Pending).map(|key| journal.id(key));
        let failure = failure(&reason, conflicts, describe).details(details(journal, conflicts));
        Self::new(failure, Remedy::RestoreRows { run: run.to_owned(), pending })
    }

    /// Builds the error for rows that would get the receipts of payments with other notes.
    pub(crate) fn of_changed_notes(journal: &Journal, run: &str, conflicts: &[Conflict<'_>]) -> Self {
        let reason = format!(
            "the list would show the receipts of payments that run {} has recorded with other notes",
            escape_and_quote(run)
        );
        let quote = |note: &str| escape_and_quote(&escape_and_truncate(note));
        let describe = |Conflict { entry, other }: &Conflict<'_>| {
            format!(
                "row {} says {}, but the equal payment says {} ({}): {}",
                entry.row,
                quote(&entry.note),
                quote(&journal.payment(*other).note),
                journal.status(*other).label(),
                journal.id(*other)
            )
        };
        let mut details = details(journal, conflicts);
        // The message shortens long notes, but the user must restore them exactly.
        let notes = conflicts.iter().map(|conflict| journal.payment(conflict.other).note.as_str());
        details["earlier_notes"] = notes.collect();
        Self::new(failure(&reason, conflicts, describe).details(details), Remedy::RestoreNotes)
    }

    /// Builds the error for a list that would pay a cancelled row, whose `earlier` transaction can still succeed.
    pub(crate) fn of_revivable_row(journal: &Journal, earlier: PaymentKey) -> Self {
        let record = journal.payment(earlier);
        let id = journal.id(earlier);
        let message = format!(
            "nothing was sent, because a row equals the cancelled {} ({}), whose earlier transaction can still succeed: {id}",
            describe_equal_payment(record),
            amount_and_recipient(record)
        );
        let meanwhile = "or leave out the row with that recipient and amount until then";
        let hint = match journal.slot_of(earlier).inclusion {
            Some(inclusion) => format!("wait until block {} is settled, {meanwhile}", inclusion.height),
            None => format!(
                "wait until a settled block has used the nonce {}, {meanwhile}; if no node holds that transaction, any \
                 other payment from this account uses its nonce",
                earlier.nonce
            ),
        };
        Failure::new(Exit::Indeterminate, codes::EQUAL_PAYMENT, message)
            .hint(hint)
            .details(json!({"others": [id.to_string()]}))
            .into()
    }

    /// Builds the error for owed rows that may have been paid under another name. There must be at least one.
    pub(crate) fn of_rows_paid_elsewhere(
        journal: &Journal,
        rows: Vec<(Conflict<'_>, PaymentRef)>,
        row_count: usize,
    ) -> Self {
        let (conflicts, records): (Vec<_>, Vec<_>) = rows.into_iter().unzip();
        let ids: Vec<_> = records.into_iter().map(|record| journal.id_of(record)).collect();
        let reason = "the list would pay owed rows, although equal payments have been recorded since";
        let describe = |Conflict { entry, other }: &Conflict<'_>| {
            let payment = journal.payment(*other);
            format!(
                "row {} sends {}, as does {} ({}): {}",
                entry.row,
                amount_and_recipient(payment),
                describe_equal_payment(payment),
                journal.status(*other).label(),
                journal.id(*other)
            )
        };
        let mut details = details(journal, &conflicts);
        details["id"] = ids[0].to_string().into();
        details["ids"] = ids.iter().map(ToString::to_string).collect();
        let remedy = Remedy::CancelOrResumeRow {
            row: conflicts[0].entry.row,
            id: ids[0],
            has_other_rows: row_count > 1,
            has_other_conflicts: conflicts.len() > 1,
        };
        Self::new(failure(reason, &conflicts, describe).details(details), remedy)
    }
}

fn failure(reason: &str, conflicts: &[Conflict<'_>], describe: impl Fn(&Conflict<'_>) -> String) -> Failure {
    let (described, omitted) = conflicts.split_at(conflicts.len().min(MOST_DESCRIBED_ROWS));
    let mut message = format!("nothing was sent, because {reason}:");
    for conflict in described {
        message += &format!("\n  {}", describe(conflict));
    }
    if !omitted.is_empty() {
        message +=
            &format!("\n  and {}", format_row_ranges(omitted.iter().map(|conflict| conflict.entry.row)));
    }
    Failure::new(Exit::Indeterminate, codes::EQUAL_PAYMENT, message)
}

fn details(journal: &Journal, conflicts: &[Conflict<'_>]) -> Value {
    let rows: Vec<_> = conflicts.iter().map(|conflict| conflict.entry.row).collect();
    let others: Vec<_> = conflicts.iter().map(|conflict| journal.id(conflict.other).to_string()).collect();
    json!({"rows": rows, "others": others})
}
