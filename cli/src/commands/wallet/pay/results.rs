//! Reports the results of a payment list, as text or as JSON.
//!
//! In JSON, a row's `skipped` is true if an earlier command handled the row. `total` sums all rows, or only
//! the SYN rows if there are several assets. `ignored` names the ignored parts of the file.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;
use synod_api::codes;
use synod_client::Check;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::Epoch;
use synod_types::address::format_address;
use synod_wallet::payments::draft::Wei;
use synod_wallet::payments::error::PaymentError;
use synod_wallet::payments::list::{Entry, List};
use synod_wallet::payments::record::{Inclusion, PaymentRef, Status};
use synod_wallet::tokens::TokenAmount;
use synod_wallet::tokens::asset::{Total, Transfer, sum_by_asset};

use super::summary::Summary;
use super::{Paying, format_row_numbers};
use crate::client::checks::verification_note;
use crate::formats::describe_finality;
use crate::output::{count, quote_if_ambiguous, shell_quote};
use crate::paying::hints::step_before_rerun;

/// One row of a payment list and its result, as shown in the JSON output.
#[derive(Debug, Serialize)]
struct Line<'a> {
    row: usize,
    to: String,
    name: Option<String>,
    /// The token's contract address, or `None` for SYN.
    token: Option<String>,
    /// The amount to pay, in the asset's smallest unit.
    amount: String,
    /// The token amount that the recipient actually received, in the smallest unit.
    arrived: Option<String>,
    note: &'a str,
    /// The row's status: `unpaid`, `pending`, `paid`, `failed`, `cancelled`, `unclear`, `ambiguous` or `unknown`.
    result: &'static str,
    /// True if the row was skipped because an earlier command already processed it.
    skipped: bool,
    /// The name of the batch (`--run`) that this row's payment belongs to.
    run: &'a str,
    id: Option<String>,
    height: Option<u64>,
    fee: Option<Wei>,
    /// True if the row was cancelled earlier, and this command pays it after all.
    was_cancelled: bool,
}

/// The output fields that a dry run and a real run of `wallet pay` have in common.
#[derive(Serialize)]
pub(super) struct Overview<'a> {
    from: String,
    run: &'a str,
    /// The total of all rows, if they are all in the same token.
    token: Option<TokenAmount>,
    rows: Vec<Line<'a>>,
    /// The total of all rows, in the smallest unit. If the list mixes assets, only the SYN rows count.
    total: String,
    totals: Vec<Total>,
    /// The numbers of the rows to pay that duplicate a payment in an earlier batch (run), keyed by the name
    /// of the most recent such batch.
    equal_rows: &'a BTreeMap<String, Vec<usize>>,
    ignored: &'a [String],
    warnings: Vec<String>,
}

/// The output of `synod wallet pay`.
#[derive(Serialize)]
pub(super) struct Results<'a> {
    #[serde(flatten)]
    overview: Overview<'a>,
    #[serde(flatten)]
    pub(super) check: Check,
    /// The number of rows that this command paid, excluding skipped rows.
    paid: usize,
    skipped: usize,
    /// The total fees of the rows that this command did not skip.
    fee: Wei,
    #[serde(skip)]
    headline: String,
    #[serde(skip)]
    arrivals: Option<String>,
    #[serde(skip)]
    skipped_rows: Option<String>,
    /// True if the run had already paid all rows, which suggests that the user has reused its name by mistake.
    #[serde(skip)]
    was_finished: bool,
}

impl<'a> Line<'a> {
    fn new(paying: &Paying<'_>, list: &'a List<'_>, entry: &'a Entry) -> Self {
        let status = list.status(entry);
        let inclusion = status.inclusion();
        let name = paying.payment.session.names.title(entry.transfer.to).ok().flatten();
        Self {
            row: entry.row,
            to: format_address(&entry.transfer.to),
            name: name.map(|name| name.to_string()),
            amount: entry.transfer.amount.to_string(),
            note: &entry.request.note,
            result: list.result(entry),
            token: entry.transfer.token.as_ref().map(format_address),
            arrived: inclusion.and_then(Inclusion::tokens_received).map(|amount| amount.to_string()),
            run: &list.run,
            skipped: entry.is_skipped,
            id: list.id(entry).map(|id| id.to_string()),
            height: inclusion.map(|inclusion| inclusion.height.0),
            fee: inclusion.map(|inclusion| Wei(inclusion.fee)),
            was_cancelled: entry.is_reopened,
        }
    }
}

impl<'a> Overview<'a> {
    pub(super) fn new(paying: &Paying<'_>, list: &'a List<'_>, summary: &'a Summary<'_>) -> Self {
        let all = sum_by_asset(list.entries.iter().map(|entry| entry.transfer));
        let total = all.get(&paying.main).copied().unwrap_or_default();
        let rows = if paying.payment.context.output.is_json() {
            list.entries.iter().map(|entry| Line::new(paying, list, entry)).collect()
        } else {
            Vec::new()
        };
        Self {
            from: format_address(&paying.signer.account().address),
            run: &list.run,
            token: paying.assets.of(paying.main).token().map(|token| token.amount_with_metadata(total)),
            rows,
            total: total.to_string(),
            totals: paying.assets.totals(&all),
            equal_rows: &summary.equal,
            ignored: &summary.ignored,
            warnings: [summary.warnings.clone(), paying.payment.session.node.take_warnings()].concat(),
        }
    }
}

impl<'a> Results<'a> {
    pub(super) fn new(paying: &Paying<'_>, list: &'a List<'_>, summary: &'a Summary<'_>) -> Self {
        let mut sent = list.rows_with_status(|status| matches!(status, Status::Paid(_) | Status::Pending));
        sent.retain(|entry| !entry.is_skipped && !is_rejected(list, entry));
        let own = || list.entries.iter().filter(|entry| !entry.is_skipped).map(|entry| list.status(entry));
        let mut skipped = list.rows_with_status(|status| status.is_paid() || status == Status::Pending);
        skipped.retain(|entry| entry.is_skipped);
        let describe = || {
            format!("{} already paid in run {}", format_row_numbers(&skipped), quote_if_ambiguous(&list.run))
        };
        Self {
            overview: Overview::new(paying, list, summary),
            check: list_verification(paying, list),
            paid: own().filter(|status| status.is_paid()).count(),
            skipped: list.entries.len() - own().count(),
            fee: Wei(own().filter_map(Status::inclusion).map(|inclusion| inclusion.fee).sum()),
            headline: headline(paying, list, &sent),
            arrivals: describe_received_amount_mismatches(paying, list),
            skipped_rows: (!skipped.is_empty()).then(describe),
            was_finished: skipped.len() == list.entries.len(),
        }
    }
}

/// Stops a list that has a row which may have been paid, before its summary and its confirmation.
pub(super) fn require_no_undecided_row(list: &List<'_>) -> Outcome<()> {
    let is_undecided = |status| matches!(status, Status::Ambiguous(_) | Status::Unknown);
    if list.rows_with_status(is_undecided).is_empty() { Ok(()) } else { require_all_rows_succeeded(list) }
}

/// Ends a dry run with the error that the real command would give for its cancelled rows.
pub(super) fn require_no_cancelled_row(list: &List<'_>) -> Outcome<()> {
    if list.entries.iter().any(|entry| entry.is_cancelled) {
        require_all_rows_succeeded(list)
    } else {
        Ok(())
    }
}

/// Returns an error if any row failed, is cancelled, or has an uncertain outcome. The message lists all such rows. Uncertain
/// outcomes take precedence over failures in the error code.
pub(super) fn require_all_rows_succeeded(list: &List<'_>) -> Outcome<()> {
    const BY_HAND: &str = "a successful transaction is never sent again: if such a row is still owed, pay it from a file \
         with only that row, with a new name after --run";
    let ambiguous = list.rows_with_status(|status| matches!(status, Status::Ambiguous(_)));
    let unknown = list.rows_with_status(|status| status == Status::Unknown);
    let unclear = list.rows_with_status(|status| matches!(status, Status::Unclear(_)));
    let unmoved = list.rows_with_status(|status| matches!(status, Status::Unmoved(_)));
    let failed = list.rows_with_status(|status| matches!(status, Status::Failed(_)));
    let unpaid = list.rows_with_status(|status| status == Status::Unpaid);
    let cancelled: Vec<_> = list.entries.iter().filter(|entry| entry.is_cancelled).collect();
    let traced = |entry: &Entry, next: &str| {
        let id = list.status(entry).inclusion().map_or_default(|inclusion| inclusion.id.to_string());
        format!("`synod contract trace {id}` shows why; {next}")
    };
    let first_ambiguous =
        ambiguous.first().and_then(|entry| PaymentError::of_status(list.payer.journal(), entry.payment?));
    let (exit, code, hint) = match [&unknown, &unclear, &unmoved, &failed].map(|rows| rows.first()) {
        _ if first_ambiguous.is_some() => {
            let step = first_ambiguous.as_ref().and_then(step_before_rerun).unwrap_or_default();
            (Exit::Indeterminate, codes::OUTCOME_AMBIGUOUS, format!("{step}; then run the same command again"))
        }
        [Some(first), ..] if first.payment.is_some_and(|key| list.payer.journal().slot_of(key).is_carried_over) => {
            let run = shell_quote(&list.run);
            let hint = format!(
                "their nonces were used on the linked earlier network; check the recipients' balances, and run \
                 `synod wallet resolve --run {run} --paid` or `synod wallet resolve --run {run} --not-paid`; \
                 `synod wallet payments` lists the rows' ids"
            );
            (Exit::Indeterminate, codes::OUTCOME_UNKNOWN, hint)
        }
        [Some(_), ..] => (
            Exit::Indeterminate,
            codes::OUTCOME_UNKNOWN,
            "run the same command with --rpc and a node that has all blocks; if there is none, `synod wallet payments` says how to decide".to_owned(),
        ),
        [_, Some(first), ..] => (Exit::Indeterminate, codes::OUTCOME_UNCLEAR, traced(first, BY_HAND)),
        [_, _, Some(first), None] => (Exit::Refused, codes::TRANSACTION_FAILED, traced(first, BY_HAND)),
        [.., Some(first)] => {
            let journal = list.payer.journal();
            let must_wait = failed.iter().filter_map(|entry| entry.payment).any(|key| !journal.allows_retry(PaymentRef::Signed(key)));
            let when = if must_wait { ", once their blocks are settled" } else { "" };
            let next = format!("repeating the command retries only the failed rows{when}");
            (Exit::Refused, codes::TRANSACTION_FAILED, traced(first, &next))
        }
        _ if !cancelled.is_empty() => {
            let hint = "to pay such a row after all, repeat the command with --reopen; otherwise nothing needs to be done";
            (Exit::Refused, codes::CANCELLED, hint.to_owned())
        }
        _ => return Ok(()),
    };
    let parts = [
        (ambiguous, "may have been paid: an equal transaction from elsewhere was executed"),
        (unknown, "may have been paid, in blocks that this node does not have"),
        (
            unclear,
            "may have been paid: the transaction succeeded, but it is unclear whether the tokens arrived",
        ),
        (unmoved, "moved no tokens, although the transaction succeeded"),
        (failed, "failed in a block; the fee was still paid"),
        (cancelled, "stayed cancelled"),
        (unpaid, "stayed unsent"),
    ];
    let parts = parts
        .iter()
        .filter(|(rows, _)| !rows.is_empty())
        .map(|(rows, what)| format!("{} {what}", format_row_numbers(rows)));
    let rows = |word| {
        Vec::from_iter(list.entries.iter().filter(|entry| list.result(entry) == word).map(|entry| entry.row))
    };
    let details = serde_json::json!({"failed": rows("failed"), "unknown": rows("unknown"), "unclear": rows("unclear"), "ambiguous": rows("ambiguous"), "cancelled": rows("cancelled")});
    let mut message = Vec::from_iter(parts).join("; ");
    if let Some(error) = first_ambiguous {
        message += &format!("\nrow {}: {}", rows("ambiguous")[0], error.failure);
    }
    Err(Failure::new(exit, code, message).hint(hint).details(details))
}

/// Returns true for a pending row whose transaction the nodes have rejected, and that was not submitted again.
fn is_rejected(list: &List<'_>, entry: &Entry) -> bool {
    let is_pending = list.status(entry) == Status::Pending;
    is_pending && entry.payment.is_some_and(|key| list.payer.journal().latest_attempt(key).is_rejected)
}

/// Describes the rows whose recipients received a different amount than was sent, such as `9 GLD of 10 GLD,
/// in row 2`.
fn describe_received_amount_mismatches(paying: &Paying<'_>, list: &List<'_>) -> Option<String> {
    let differing = list.entries.iter().filter_map(|entry| {
        let amount = list.status(entry).inclusion()?.tokens_received()?;
        (amount != entry.transfer.amount).then_some((entry, Transfer { amount, ..entry.transfer }))
    });
    let (entries, arrived): (Vec<&Entry>, Vec<Transfer>) = differing.unzip();
    let [arrived, sent] =
        [sum_by_asset(arrived.into_iter()), sum_by_asset(entries.iter().map(|entry| entry.transfer))]
            .map(|sums| paying.assets.format_sums(&sums));
    (!entries.is_empty()).then(|| format!("{arrived} of {sent}, in {}", format_row_numbers(&entries)))
}

/// Returns the first line of the results, such as `12.5 SYN in 3 rows, in blocks 4 to 5, final`.
fn headline(paying: &Paying<'_>, list: &List<'_>, sent: &[&Entry]) -> String {
    let amount = paying.assets.format_sums(&sum_by_asset(sent.iter().map(|entry| entry.transfer)));
    let inclusion = |entry: &&Entry| {
        if let Status::Paid(inclusion) = list.status(entry) { Some(inclusion) } else { None }
    };
    let Some(all) = sent.iter().map(inclusion).collect::<Option<Vec<_>>>() else {
        return format!("✓ {amount} in {}, submitted", count(sent.len() as u64, "row"));
    };
    let (Some(first), Some(last)) = (
        all.iter().min_by_key(|inclusion| inclusion.height),
        all.iter().max_by_key(|inclusion| inclusion.height),
    ) else {
        return "nothing was paid now".to_owned();
    };
    let blocks = if first.height == last.height {
        format!("block {}", first.height)
    } else {
        format!("blocks {} to {}", first.height, last.height)
    };
    let session = paying.payment.session;
    let depth = session.node.transaction(last.id).ok().and_then(|view| view.depth).unwrap_or(1);
    let finality = describe_finality(
        depth,
        list.payer.engine().counts_as_settled(*last),
        session.network_has_committee(),
    );
    format!("✓ {amount} in {}, in {blocks}, {finality}", count(sent.len() as u64, "row"))
}

/// Returns the light client's verification result for a payment list. The list counts as verified only if the
/// outcome of every row has been proven.
fn list_verification(paying: &Paying<'_>, list: &List<'_>) -> Check {
    let node = &paying.payment.session.node;
    match list
        .entries
        .iter()
        .find(|entry| !list.status(entry).inclusion().is_some_and(|inclusion| inclusion.checked))
    {
        Some(entry) if node.verifies_responses() => {
            Check::Unproven(format!("row {} has no outcome yet, or was paid without checks", entry.row))
        }
        _ => node.check_relying_on_epochs_through(Epoch(u64::MAX)),
    }
}

impl fmt::Display for Results<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let remark = if self.check.is_proven() { verification_note(&self.check) } else { String::new() };
        writeln!(formatter, "{}{remark}", self.headline)?;
        if !self.fee.0.is_zero() {
            writeln!(formatter, "  fee      {}", self.fee)?;
        }
        if let Some(arrivals) = &self.arrivals {
            writeln!(formatter, "  arrived  {arrivals}")?;
        }
        if let Some(rows) = &self.skipped_rows {
            writeln!(formatter, "  skipped  {rows}")?;
        }
        if self.was_finished {
            writeln!(
                formatter,
                "if these payments are owed again, such as next month, pay them under a new --run name"
            )?;
        }
        Ok(())
    }
}
