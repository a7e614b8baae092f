//! Compares a payment list with the account's earlier payments, and explains which rows are skipped or may be
//! duplicates.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use serde_json::json;
use synod_api::codes;
use synod_api::types::AccountView;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::Address;
use synod_types::address::format_address;
use synod_wallet::payments::list::matching::{pending_twins, twins};
use synod_wallet::payments::list::{Entry, List, RunPayment};
use synod_wallet::payments::recipients::Recipients;
use synod_wallet::payments::record::{Obligation, Status};
use synod_wallet::tables::format_row_ranges;

use super::Paying;
use crate::output::{count, quote_if_ambiguous, shell_quote};
use crate::paying::hints::Rerun;

/// The maximum number of earlier payment batches (runs) that one message lists by name.
const NAMED_RUNS: usize = 3;

/// A report on the rows of a payment list that were skipped because identical payments were made earlier.
#[derive(Default)]
pub(super) struct Skipped {
    /// The output lines that explain which rows were skipped and why.
    pub(super) lines: Vec<String>,
    /// A command line that pays the rows that were skipped as already paid, and the numbers of those rows.
    pub(super) remedy: Option<(String, Vec<usize>)>,
}

impl Paying<'_> {
    /// Refuses to start a new batch of payments while an earlier batch has identical payments pending. The
    /// user may have mistyped the `--run` name when trying to resume the earlier batch, and would then pay
    /// twice.
    pub(super) fn require_no_pending_duplicate_run(
        &self,
        list: &List<'_>,
        account: &AccountView,
    ) -> Outcome<()> {
        if !list.is_new_run {
            return Ok(());
        }
        let Some(name) = self.command.run.as_ref() else {
            return Ok(());
        };
        let is_held = |payment: &RunPayment<'_>| payment.key.nonce < account.pending_nonce;
        let twins =
            pending_twins(list.payer.journal(), &list.entries, account.pending_nonce, self.command.force);
        let Some((_, first)) = twins.first() else { return Ok(()) };
        let run = &first.origin.run;
        let rows = Vec::from_iter(twins.iter().map(|(row, _)| *row));
        let message = format!(
            "{}: equal payments of {} are still pending, so the new run {} was not started",
            format_row_ranges(rows.clone()),
            format_run_names(twins.iter().map(|(_, twin)| *twin)),
            quote_if_ambiguous(name)
        );
        // Suggest the other run's name only for the same file. With a different file, it would pay the new
        // rows in the wrong run.
        let mut hint = if first.origin.list == list.origin.list {
            format!(
                "unless this money is owed twice, finish that run instead: `{}`",
                this_command_with_run(run)
            )
        } else {
            format!(
                "finish that run with its own file, and start this run only if it is a different \
                 list; `synod wallet runs {}` shows the pending run's rows",
                shell_quote(run)
            )
        };
        if !twins.iter().any(|(_, twin)| is_held(twin)) {
            hint += "; if you have abandoned that run, add --force, which gives up its equal rows";
        }
        Err(Failure::new(Exit::Indeterminate, codes::RUN_PENDING, message)
            .hint(hint)
            .details(json!({"run": run, "rows": rows})))
    }

    /// Refuses to continue a named run in other assets than it has so far, if a recipient recurs. The user has
    /// probably forgotten or changed `--token`, and every row would be paid again.
    pub(super) fn require_same_assets(&self, list: &mut List<'_>) -> Outcome<()> {
        if self.command.run.is_none() {
            return Ok(());
        }
        let run = &list.origin.run;
        let earlier = list.payer.store.rows_in_other_assets(run, &list.entries)?;
        let recipients: HashSet<_> = earlier.iter().map(|(transfer, _)| transfer.to).collect();
        let recurring: Vec<_> =
            list.entries.iter().filter(|entry| recipients.contains(&entry.transfer.to)).collect();
        if recurring.is_empty() {
            return Ok(());
        }
        let assets: BTreeSet<_> = earlier.iter().map(|(transfer, _)| transfer.token).collect();
        let names = assets.iter().map(|asset| self.asset_name(*asset)).collect::<Outcome<Vec<_>>>()?;
        let message = format!(
            "nothing was sent, because run {} has paid, pending or owed rows in {}, and {} would pay such a row's \
             recipient in another asset",
            quote_if_ambiguous(run),
            names.join(" and "),
            format_row_numbers(&recurring)
        );
        let earlier_form = match Vec::from_iter(&assets)[..] {
            [None] => "without --token".to_owned(),
            [Some(_)] => format!("with --token {}", shell_quote(&names[0])),
            _ => "with the run's own file and --token".to_owned(),
        };
        let mut hint = format!(
            "to continue that run, repeat the command {earlier_form}; if these are separate payments, use a new \
             --run name"
        );
        if earlier.iter().all(|(_, status)| status.may_be_given_up()) {
            hint += &format!(
                "; if those rows were a mistake, give them up with `synod wallet cancel --run {}`, and run the \
                 same command again",
                shell_quote(run)
            );
        }
        let tokens = Vec::from_iter(assets.iter().map(|asset| asset.as_ref().map(format_address)));
        let rows = Vec::from_iter(recurring.iter().map(|entry| entry.row));
        let details = json!({"run": run, "rows": rows, "tokens": tokens});
        Err(Failure::new(Exit::Indeterminate, codes::EQUAL_PAYMENT, message).hint(hint).details(details))
    }

    /// Returns `SYN`, or the name or address by which `--token` finds a token.
    fn asset_name(&self, token: Option<Address>) -> Outcome<String> {
        let Some(address) = token else { return Ok("SYN".to_owned()) };
        let name = self.payment.session.names.title(address)?;
        Ok(name.map_or_else(|| format_address(&address), |name| name.to_string()))
    }

    /// Returns warnings about a payment list: suspicious recipients, amounts that differ from earlier
    /// payments to the same recipient, and rows that `--again` only resumes instead of paying anew.
    pub(super) fn list_warnings(&self, list: &mut List<'_>, account: &AccountView) -> Outcome<Vec<String>> {
        let session = self.payment.session;
        let is_unpaid = |status| status == Status::Unpaid;
        let wanted = Vec::from_iter(list.rows_with_status(is_unpaid).iter().map(|entry| entry.transfer.to));
        let known = Recipients::collect(&session.node, account.address, &mut list.payer.store, &wanted)?;
        let due = list.rows_with_status(is_unpaid);
        let mut rows: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for Entry { row, transfer, .. } in &due {
            if let Some(warning) = known.warning(transfer.token, transfer.to) {
                rows.entry(warning).or_default().push(*row);
            }
        }
        let mut warnings = Vec::from_iter(
            rows.into_iter().map(|(warning, rows)| format!("{}: {warning}", format_row_ranges(rows))),
        );
        warnings.extend(changed_amounts_warning(list, &due, self.command.run.is_some()));
        warnings.extend(added_notes_warning(list));
        warnings.extend(self.duplicate_owed_rows_warning(list, &due));
        let begun = list.rows_with_status(|status| status != Status::Unpaid);
        if self.command.options.again && !begun.is_empty() {
            warnings.push(format!(
                "{}: this command only finishes {}, and makes no new payment for them; for a separate payment of every row, use a new name after --run",
                format_row_numbers(&begun), format_runs_that_paid(list, &begun)
            ));
        }
        let mut waiting = list.rows_with_status(|status| status == Status::Pending);
        waiting.retain(|entry| list.allows_early_retry(entry));
        if let Some(first) = waiting.first().and_then(|entry| list.payment(entry)) {
            warnings.push(format!(
                "{}: cancelled or displaced in a block that is not settled, so this command waits for that block; {}",
                format_row_numbers(&waiting),
                Rerun::ContinuesList.early_retry_advice(first.id)
            ));
        }
        warnings.extend(session.lag_warning());
        Ok(warnings)
    }

    /// Returns a warning about the rows of a named run that equal the owed rows of other runs.
    fn duplicate_owed_rows_warning(&self, list: &List<'_>, due: &[&Entry]) -> Option<String> {
        let run = self.command.run.as_ref()?;
        let journal = list.payer.journal();
        let unpaid = journal.needing_attention().filter(|payment| !journal.status_of(*payment).is_paid());
        let rows = unpaid
            .map(|payment| journal.record(payment))
            .filter(|record| record.is_row() && record.is_wanted() && !record.is_in_run(run));
        let owed: HashSet<_> = rows.map(|record| record.call.amount_sent()).collect();
        let equal: Vec<_> = due.iter().copied().filter(|entry| owed.contains(&entry.transfer)).collect();
        let consequence = if self.command.force { "which --force replaces" } else { "which stay owed" };
        (!equal.is_empty()).then(|| {
            format!(
                "{}: another run has equal unpaid rows, {consequence}; see `synod wallet payments`",
                format_row_numbers(&equal)
            )
        })
    }

    /// Warns if the run still owes rows that the file no longer has.
    pub(super) fn warn_of_left_out_rows(&self, list: &List<'_>) {
        let journal = list.payer.journal();
        let mut unpaid = journal.unpaid_in_run(&list.origin.run);
        // Such a record is cancelled already, or another record stands for the same row.
        unpaid.retain(|payment| journal.record(*payment).obligation != Obligation::GivenUp);
        let left_out = unpaid.len().saturating_sub(list.rows_with_status(|status| !status.is_paid()).len());
        if left_out > 0 {
            self.payment.warn(format!(
                "run {} has {} that this file lacks; if you have corrected or dropped such a row, cancel it, as \
                 `synod wallet payments` shows",
                quote_if_ambiguous(&list.origin.run),
                count(left_out as u64, "unpaid row")
            ));
        }
    }

    /// Describes the rows of a payment list that were skipped as already paid, and builds a command that
    /// would pay only those rows again.
    pub(super) fn skipped_rows(&self, list: &List<'_>) -> Skipped {
        let is_made = |entry: &&Entry| {
            matches!(list.status(entry), Status::Paid(_) | Status::AssumedPaid | Status::Pending)
        };
        let (others, mut own): (Vec<_>, Vec<_>) =
            list.entries.iter().partition(|entry| list.other_run(entry).is_some());
        own.retain(|entry| entry.is_skipped && is_made(entry));
        let (before, finished): (Vec<&Entry>, Vec<_>) =
            others.iter().copied().filter(is_made).partition(|entry| entry.is_skipped);
        let mut skipped = Skipped::default();
        for (entries, what) in [
            (&own, "already paid in"),
            (&before, "already paid by an equal payment in"),
            (&finished, "not paid again: an equal payment was already pending or owed in"),
        ] {
            if !entries.is_empty() {
                skipped.lines.push(format!(
                    "{} {what} {}",
                    format_row_numbers(entries),
                    format_runs_that_paid(list, entries)
                ));
            }
        }
        let rows = |entries: &[&Entry]| entries.iter().map(|entry| entry.row).collect();
        if self.command.run.is_none() && own.len() == list.entries.len() {
            skipped.remedy = Some((this_command_with_run(&list.unused_name), rows(&own)));
        } else if !others.is_empty() && others.iter().all(is_made) {
            skipped.remedy = Some((this_command_with_run(&list.origin.run), rows(&others)));
        }
        skipped
    }
}

/// Finds the unpaid rows that have the same recipient, token and amount as a payment in another run (named
/// batch of payments). Returns their row numbers, grouped by the most recent such run.
pub(super) fn duplicates_in_other_runs(list: &List<'_>) -> BTreeMap<String, Vec<usize>> {
    let mut rows: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    let unpaid: HashSet<_> =
        list.rows_with_status(|status| status == Status::Unpaid).iter().map(|entry| entry.row).collect();
    let twins = twins(list.payer.journal(), &list.entries, |payment| payment.origin.run != list.origin.run);
    for (row, twin) in twins.into_iter().filter(|(row, _)| unpaid.contains(row)) {
        rows.entry(twin.origin.run.clone()).or_default().push(row);
    }
    rows
}

/// Formats the entries' row numbers as ranges, such as `rows 2-5, 9`.
pub(super) fn format_row_numbers(entries: &[&Entry]) -> String {
    format_row_ranges(entries.iter().map(|entry| entry.row))
}

/// Formats the names of the payment batches (runs) that paid the given rows, such as `run march` or `runs
/// april, march`.
pub(super) fn format_runs_that_paid(list: &List<'_>, entries: &[&Entry]) -> String {
    format_run_names(entries.iter().filter_map(|entry| list.payment(entry)))
}

fn format_run_names<'a>(payments: impl Iterator<Item = RunPayment<'a>>) -> String {
    let all: BTreeSet<&str> = payments.map(|payment| payment.origin.run.as_str()).collect();
    let named = Vec::from_iter(all.iter().copied().take(NAMED_RUNS).map(quote_if_ambiguous)).join(", ");
    match all.len() {
        1 => format!("run {named}"),
        0..=NAMED_RUNS => format!("runs {named}"),
        _ => format!("runs {named} and others"),
    }
}

/// Returns a warning about rows whose amount appears to have been edited after payment. The wallet pays such
/// a row in full, not just the difference.
///
/// A row is flagged if its recipient has a recent payment that matches no row of the list. If the user has
/// named the run, and has thereby set it apart from earlier ones, only the pending payments of other runs are recent.
/// Otherwise, so are the payments of the current run, and of the last run that paid this recipient.
fn changed_amounts_warning(list: &List<'_>, due: &[&Entry], has_run_name: bool) -> Option<String> {
    let payee = |payment: &RunPayment<'_>| (payment.transfer.token, payment.transfer.to);
    let claimed: HashSet<_> = list.entries.iter().map(|entry| (entry.transfer, entry.payment)).collect();
    let is_listed = |payment: &RunPayment<'_>| {
        [None, Some(payment.key)].iter().any(|key| claimed.contains(&(payment.transfer, *key)))
    };
    let last: HashMap<_, _> = list
        .executed_or_executable_transfers()
        .map(|payment| (payee(&payment), &payment.origin.run))
        .collect();
    let is_recent = |payment: &RunPayment<'_>| {
        let is_own = payment.origin.run == list.origin.run;
        let is_pending = payment.status == Status::Pending;
        if has_run_name {
            return is_pending && !is_own;
        }
        is_pending || is_own || *last[&payee(payment)] == payment.origin.run
    };
    let unlisted: HashMap<_, _> = list
        .executed_or_executable_transfers()
        .filter(|payment| !is_listed(payment) && is_recent(payment))
        .map(|payment| (payee(&payment), payment))
        .collect();
    let changed = due
        .iter()
        .filter_map(|entry| Some((entry.row, *unlisted.get(&(entry.transfer.token, entry.transfer.to))?)));
    let (rows, earlier): (Vec<usize>, Vec<RunPayment<'_>>) = changed.unzip();
    let waits = earlier.iter().any(|payment| payment.status == Status::Pending);
    (!rows.is_empty()).then(|| {
        let rows = format_row_ranges(rows);
        let runs = format_run_names(earlier.into_iter());
        let paid = if waits { "may still pay" } else { "paid" };
        format!(
            "{rows}: an earlier list {paid} the same recipient another amount, in {runs}; the new amount \
             is also paid in full"
        )
    })
}

/// Returns a warning about the rows with a note that get the receipt of an equal payment without one. A note that
/// replaces another stops the list instead.
fn added_notes_warning(list: &List<'_>) -> Option<String> {
    let has_added_note =
        |entry: &&Entry| list.earlier_note(entry) == Some("") && list.other_run(entry).is_none();
    let rows: Vec<_> = list.entries.iter().filter(has_added_note).collect();
    (!rows.is_empty()).then(|| {
        format!(
            "{}: counted as an equal payment of this run that has no note; if such a row is owed in addition, put the \
             earlier row back into the file, and run the same command again",
            format_row_numbers(&rows)
        )
    })
}

/// Rebuilds the user's command line with a different `--run` name. Omits `--out`, so that the results file is
/// not overwritten, and hides URLs that contain passwords.
fn this_command_with_run(run: &str) -> String {
    let mut typed = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
    let mut words = vec!["synod".to_owned()];
    let mut last = Vec::new();
    while let Some(word) = typed.next() {
        match word.split('=').next().unwrap_or_default() {
            "--" => last.extend([word].into_iter().chain(typed.by_ref())),
            "--again" | "--dry-run" => {}
            "--run" | "--out" if word.contains('=') => {}
            "--run" | "--out" => drop(typed.next()),
            _ if word.contains("://") && word.contains('@') => {
                words.pop_if(|flag| flag == "--rpc");
                words.extend(["--rpc", "URL"].map(str::to_owned));
            }
            _ => words.push(word),
        }
    }
    words.extend(["--run", run].map(str::to_owned));
    Vec::from_iter(words.into_iter().chain(last).map(shell_quote)).join(" ")
}
