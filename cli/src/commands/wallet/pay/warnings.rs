//! Finds what the user should know about a list before and after paying it. None of it stops the command.

use std::collections::BTreeMap;

use synod_api::types::AccountView;
use synod_client::failure::Outcome;
use synod_wallet::payments::list::{Entry, List};
use synod_wallet::payments::recipients::Recipients;
use synod_wallet::payments::record::Status;
use synod_wallet::tables::format_row_ranges;

use super::{Paying, format_row_numbers};
use crate::output::{count, quote_if_ambiguous};

impl Paying<'_> {
    /// Returns warnings about suspicious recipients, amounts of 0, and rows that must wait for a block to be settled.
    pub(super) fn list_warnings(&self, list: &mut List<'_>, account: &AccountView) -> Outcome<Vec<String>> {
        let session = self.payment.session;
        let is_unpaid = |status| status == Status::Unpaid;
        let wanted = Vec::from_iter(list.rows_with_status(is_unpaid).iter().map(|entry| entry.transfer.to));
        let known = Recipients::collect(&session.node, account.address, &mut list.payer.store, &wanted)?;
        let mut rows: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for Entry { row, transfer, .. } in list.rows_with_status(is_unpaid) {
            if let Some(warning) = known.warning(transfer.token, transfer.to) {
                rows.entry(warning).or_default().push(*row);
            }
        }
        let mut warnings = Vec::from_iter(
            rows.into_iter().map(|(warning, rows)| format!("{}: {warning}", format_row_ranges(rows))),
        );

        // Skipping these rows would change the names of their recipients' other rows in a run that has begun.
        let mut zero_rows = list.rows_with_status(is_unpaid);
        zero_rows.retain(|entry| entry.transfer.amount.is_zero());
        if !zero_rows.is_empty() {
            warnings.push(format!(
                "{}: the amount is 0, but each row costs a fee; delete such rows before a run begins",
                format_row_numbers(&zero_rows)
            ));
        }

        let mut waiting = list.rows_with_status(|status| status == Status::Pending);
        waiting.retain(|entry| {
            entry.payment.is_some_and(|key| list.payer.journal().slot_of(key).inclusion.is_some())
        });
        if !waiting.is_empty() {
            warnings.push(format!(
                "{}: cancelled or displaced in a block that is not settled, so this command waits for that block",
                format_row_numbers(&waiting)
            ));
        }
        warnings.extend(session.lag_warning());
        Ok(warnings)
    }

    /// Warns if the run still owes rows that its latest file lacks.
    pub(super) fn warn_of_left_out_rows(&self, list: &List<'_>) {
        let journal = list.payer.journal();
        let unpaid = journal.unpaid_in_run(&list.run).into_iter().map(|payment| journal.record(payment));
        let left_out = unpaid.filter(|row| row.is_left_out && row.is_wanted()).count();
        if left_out > 0 {
            self.payment.warn(format!(
                "run {} has {} that its file lacks; if you have dropped such a row, cancel it, as `synod wallet \
                 payments` shows",
                quote_if_ambiguous(&list.run),
                count(left_out as u64, "unpaid row")
            ));
        }
    }
}
