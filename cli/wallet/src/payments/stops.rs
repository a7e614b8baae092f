//! Builds the errors for requests that the engine has stopped because of other payments. Each error describes the first
//! conflict, and names the rows of the others.

use serde_json::{Value, json};
use synod_api::codes;
use synod_client::failure::{Exit, Failure};

use super::engine::{Engine, RequestKind};
use super::equality::EqualPayments;
use super::error::{PaymentError, Remedy, amount_and_recipient, describe_payment};
use super::journal::Journal;
use super::record::{Origin, Payment, PaymentRef, Status};
use crate::tables::format_row_ranges;
use crate::text::{date, escape_and_quote};

/// The maximum number of further rows that a message names.
const MOST_NAMED_ROWS: usize = 10;

/// An engine that has stopped, and its journal.
pub(super) struct Stopped<'a> {
    pub(super) engine: &'a Engine,
    pub(super) journal: &'a Journal,
}

impl Stopped<'_> {
    pub(super) fn reference_taken(&self) -> PaymentError {
        let (request, other) = self.first_conflict();
        let record = self.journal.record(other);
        let id = self.journal.id_of(other);
        let is_change = record.is_foreign() && record.call.committee_change().is_some();
        let is_reference = record.origin.as_ref().is_some_and(Origin::is_reference);
        let subject = match request.group() {
            None => "this reference belongs to".to_owned(),
            Some(_) if is_reference => "the name of this run belongs to".to_owned(),
            Some(_) => format!("the recipient of {} has other rows in this run, such as", self.rows()),
        };
        let message = format!("{subject} {} ({}): {id}", describe_payment(record), self.summary(other));
        let failure =
            Failure::usage(codes::REFERENCE_TAKEN, message).details(self.details(json!({"other": id})));
        let unpaid = self.journal.status_of(other).may_be_given_up().then_some(id);
        let remedy = match request.group() {
            _ if is_change => Remedy::InspectChange(id),
            Some(_) if is_reference => Remedy::RenameRun,
            Some(_) if record.origin.is_none() => Remedy::UseOtherFile,
            Some(_) => Remedy::RestoreRows { run: self.run(), unpaid },
            None => Remedy::FreeReference(unpaid),
        };
        PaymentError::new(failure, remedy)
    }

    pub(super) fn group_exchanged(&self) -> PaymentError {
        let (request, other) = self.first_conflict();
        let record = self.journal.record(other);
        let id = self.journal.id_of(other);
        let message = format!(
            "the file would pay {} in run {}, but lacks {} ({}), so an address or the token may have changed: {id}",
            self.rows(),
            escape_and_quote(&self.run()),
            describe_payment(record),
            self.summary(other)
        );
        let failure = Failure::new(Exit::Indeterminate, codes::EQUAL_PAYMENT, message);
        let remedy = if record.origin.is_none() {
            Remedy::UseOtherFile
        } else {
            Remedy::RestoreGroup {
                run: self.run(),
                unpaid: self.journal.status_of(other).may_be_given_up().then_some(id),
                has_other_token: request.call.amount_sent().token != record.call.amount_sent().token,
            }
        };
        PaymentError::new(failure.details(self.details(json!({"run": self.run()}))), remedy)
    }

    pub(super) fn equal_payment(&self) -> PaymentError {
        let (request, other) = self.first_conflict();
        let record = self.journal.record(other);
        let id = self.journal.id_of(other);
        let subject = if request.is_row() { self.rows() } else { "this".to_owned() };
        let message = format!(
            "{subject} may be a repeat of {}, which {}: {id}",
            describe_payment(record),
            self.state(other)
        );
        let failure = Failure::new(Exit::Indeterminate, codes::EQUAL_PAYMENT, message);
        let is_resumed =
            self.engine.request(0).is_some_and(|request| matches!(request.kind, RequestKind::Resume(_)));
        let may_repeat = !request.is_row() && !is_resumed;
        let is_finishable = record.is_wanted() || self.journal.status_of(other).is_made();
        let remedy = if is_finishable {
            let run =
                record.origin.as_ref().filter(|_| record.is_row() && !record.is_left_out && request.is_row());
            let is_made = self.journal.status_of(other).is_made();
            Remedy::FinishEqual { id, run: run.map(|origin| origin.run.clone()), is_made, may_repeat }
        } else {
            let has_ended = other.key().is_some_and(|key| self.journal.slot_of(key).inclusion.is_some());
            Remedy::AwaitEqual { id, has_ended, may_repeat }
        };
        PaymentError::new(failure.details(self.details(json!({"id": id}))), remedy)
    }

    pub(super) fn ambiguous(&self) -> PaymentError {
        let (index, other) = self.engine.conflicts()[0];
        let own = self.engine.record_of(index).expect("an ambiguous request has a record");
        let id = self.journal.id_of(own);
        let record = self.journal.record(own);
        let equal = EqualPayments::successes(self.journal).may_have_made(record);
        let newest = equal[0];
        let subject = if record.is_row() { self.rows() } else { "this payment".to_owned() };
        let older = match equal.len() - 1 {
            0 => String::new(),
            count => format!(" (and {count} older)"),
        };
        let message = format!(
            "{subject} may have been paid by {}{older}: {newest}",
            describe_payment(self.journal.record(other))
        );
        let rows: Vec<_> = self.row_numbers().collect();
        let details =
            json!({"id": id, "other": newest.id, "height": newest.height, "equal": equal, "ambiguous": rows});
        let failure = Failure::new(Exit::Indeterminate, codes::OUTCOME_AMBIGUOUS, message);
        let remedy = Remedy::Decide { id, run: (rows.len() > 1).then(|| self.run()) };
        PaymentError::new(failure.details(self.details(details)), remedy)
    }

    pub(super) fn name_used(&self) -> PaymentError {
        let requests = self.engine.unknown_names().iter().filter_map(|index| self.engine.request(*index));
        let rows: Vec<_> = requests.filter_map(|request| row_number(&request.payment)).collect();
        let subject = if rows.is_empty() {
            "this reference".to_owned()
        } else {
            format!("the recipient of {} in this run", format_rows(&rows))
        };
        let message = format!(
            "the ledger has already paid {subject}, but no node shows that transaction, so its amount is unknown"
        );
        let failure = Failure::new(Exit::Indeterminate, codes::OUTCOME_UNKNOWN, message);
        PaymentError::new(
            failure.details(json!({"unknown": rows})),
            Remedy::FindName { is_row: !rows.is_empty() },
        )
    }

    pub(super) fn cancelled(&self, payment: PaymentRef) -> PaymentError {
        let id = self.journal.id_of(payment);
        let failure =
            Failure::new(Exit::Refused, codes::CANCELLED, format!("the payment was cancelled: {id}"));
        let remedy =
            if self.journal.record(payment).origin.is_some() { Remedy::Reopen } else { Remedy::AsHinted };
        PaymentError::new(failure.details(json!({"id": id})), remedy)
    }

    fn first_conflict(&self) -> (&Payment, PaymentRef) {
        let (index, other) = self.engine.conflicts()[0];
        (&self.engine.request(index).expect("a conflict has a request").payment, other)
    }

    fn run(&self) -> String {
        self.engine.run().unwrap_or_default().to_owned()
    }

    fn row_numbers(&self) -> impl Iterator<Item = usize> {
        let requests = self.engine.conflicts().iter().filter_map(|(index, _)| self.engine.request(*index));
        requests.filter_map(|request| row_number(&request.payment))
    }

    /// Names the first conflict's row, and then the others, such as `row 2 (like rows 5-7)`.
    fn rows(&self) -> String {
        match Vec::from_iter(self.row_numbers())[..] {
            [] => "a row".to_owned(),
            [only] => format!("row {only}"),
            [first, ref others @ ..] => format!("row {first} (like {})", format_rows(others)),
        }
    }

    /// Adds all conflicts of a list to `details`.
    fn details(&self, mut details: Value) -> Value {
        let others = self.engine.conflicts().iter().map(|(_, other)| json!(self.journal.id_of(*other)));
        if self.row_numbers().next().is_some() {
            details["rows"] = self.row_numbers().collect();
            details["others"] = others.collect();
        }
        details
    }

    fn summary(&self, payment: PaymentRef) -> String {
        let record = self.journal.record(payment);
        let status = self.journal.status_of(payment);
        let label = match status {
            Status::Pending | Status::Failed(_)
                if !status.is_finally_unpaid() && !record.is_wanted() && !record.is_foreign() =>
            {
                "can still succeed"
            }
            _ => status.label(),
        };
        format!(
            "{}, {} UTC, {label}",
            amount_and_recipient(record),
            date::format_to_minute(record.created_at)
        )
    }

    fn state(&self, payment: PaymentRef) -> String {
        let record = self.journal.record(payment);
        match self.journal.status_of(payment) {
            Status::Paid(receipt) => format!("has meanwhile been paid, in block {}", receipt.height),
            Status::AssumedPaid => "counts as paid by your decision".to_owned(),
            Status::Pending | Status::Failed(_) if record.is_cancelled() => {
                "is cancelled, but can still succeed".to_owned()
            }
            Status::Pending => "is in no block, but can still succeed".to_owned(),
            Status::Unpaid | Status::Failed(_) => "is still owed".to_owned(),
            _ => "may have been paid".to_owned(),
        }
    }
}

fn row_number(payment: &Payment) -> Option<usize> {
    payment.origin.as_ref().filter(|_| payment.is_row())?.row
}

/// Formats row numbers as ranges, or counts them if they are many.
fn format_rows(rows: &[usize]) -> String {
    if rows.len() > MOST_NAMED_ROWS {
        return format!("{} rows from row {} on", rows.len(), rows[0]);
    }
    format_row_ranges(rows.iter().copied())
}
