//! Writes the CSV file of `wallet pay --out`, which lists each row with its result.

use std::collections::HashSet;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, write_private};
use synod_types::TransactionId;
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_wallet::payments::list::{Entry, List};
use synod_wallet::payments::record::Inclusion;
use synod_wallet::tables::Mark;
use synod_wallet::tables::write::{Cell, add_bom_if_needed, format_csv_row};

use super::Paying;

/// The column titles of the `--out` results file, in the groups that releases have appended. A file that lacks the
/// last groups is also recognised as a results file. The last group is no longer written.
const TITLES: [&str; 3] =
    ["row,to,name,amount,note,result,transaction,block,fee", ",asset,arrived,run,skipped", ",earlier_note"];
/// The zero-based index of the `transaction` column in the `--out` results file.
const TRANSACTION: usize = 6;

/// The path of the results file given with `--out`.
pub(super) struct ResultsFile(PathBuf);

impl ResultsFile {
    /// Checks that the results of `wallet pay` may be written to `path`. An existing file is accepted only if
    /// it is empty or holds earlier results, and is not the `input` list itself.
    pub(super) fn at_checked_path(path: &Path, input: &Path) -> Outcome<Self> {
        let Ok(existing) = path.canonicalize() else { return Ok(Self(path.to_owned())) };
        let mut first = String::new();
        let mut read = || BufReader::new(File::open(&existing)?.take(200)).read_line(&mut first);
        let is_readable = existing.is_file() && read().is_ok();
        let titles = first.trim_start_matches('\u{feff}').trim_end_matches('\n');
        let has_titles = (1..=TITLES.len()).any(|groups| titles == TITLES[..groups].concat());
        let is_results = is_readable && (first.is_empty() || has_titles);
        if is_results && input.canonicalize().ok().as_ref() != Some(&existing) {
            return Ok(Self(existing));
        }
        Err(Failure::failed(
            codes::FILE,
            format!("{} exists, and --out replaces only its own results", path.display()),
        )
        .hint("choose another file with --out"))
    }

    /// Writes the results file before any row is paid. If the file already records payments, leaves it
    /// unchanged and returns a warning.
    ///
    /// # Errors
    /// Except in a dry run, fails if those payments belong to another run, whose results would be lost.
    pub(super) fn write_preview(&self, paying: &Paying<'_>, list: &List<'_>) -> Outcome<Option<String>> {
        let rows = csv::Reader::from_path(&self.0).into_iter().flat_map(csv::Reader::into_byte_records);
        // A damaged row counts as a payment.
        let cells = rows.map(|row| Some(String::from_utf8_lossy(row.ok()?.get(TRANSACTION)?).into_owned()));
        let recorded: Vec<Option<String>> = cells.filter(|id| id.as_deref() != Some("")).collect();
        if recorded.is_empty() {
            return self.write(paying, list).map(|()| None);
        }

        let path = self.0.display();
        let own = transactions_of_run(list);
        if recorded.iter().flatten().any(|id| id.parse().is_ok_and(|id| own.contains(&id))) {
            return Ok(Some(format!("{path} records payments, so a dry run leaves it unchanged")));
        }
        let message = format!("{path} holds the results of another run, which --out never replaces");
        if paying.command.dry_run {
            return Ok(Some(message));
        }
        Err(Failure::failed(codes::FILE, message).hint("nothing was paid; choose another file with --out"))
    }

    /// Writes every row of the list with its current status.
    pub(super) fn write(&self, paying: &Paying<'_>, list: &List<'_>) -> Outcome<()> {
        let mut text = TITLES[..2].concat() + "\n";
        text.extend(list.entries.iter().map(|entry| format_result_row(paying, list, entry)));
        write_private(&self.0, add_bom_if_needed(text).as_bytes(), Existing::Replace)
            .map_err(|error| Failure::file(&self.0, &error))
    }
}

/// Returns the ids of all transactions of the list's run. A run's name is not enough to recognise its results, because
/// another account or network may have a run with the same name.
fn transactions_of_run(list: &List<'_>) -> HashSet<TransactionId> {
    let mut ids: HashSet<_> = list.entries.iter().filter_map(|entry| list.id(entry)).collect();
    for slot in list.payer.journal().slots() {
        if slot.payments.iter().any(|payment| payment.is_in_run(&list.run)) {
            ids.extend(slot.attempts.iter().map(|attempt| attempt.id));
        }
    }
    ids
}

fn format_result_row(paying: &Paying<'_>, list: &List<'_>, entry: &Entry) -> String {
    let status = list.status(entry);
    let transfer = entry.transfer;
    let asset = paying.assets.of(transfer.token);
    let inclusion = status.inclusion();
    let name = paying.payment.session.names.title(transfer.to).ok().flatten();
    let id = list.id(entry);
    let cells = [
        Cell::Number(&entry.row.to_string()),
        Cell::Own(&format_address(&transfer.to)),
        Cell::Text(name.as_ref().map_or(&entry.request.recipient_name, AsRef::as_ref)),
        Cell::Number(&asset.format_without_unit(transfer.amount)),
        Cell::Text(&entry.request.note),
        Cell::Own(list.result(entry)),
        Cell::Own(&id.map_or_default(|id| id.to_string())),
        Cell::Number(&inclusion.map_or_default(|inclusion| inclusion.height.to_string())),
        Cell::Number(&inclusion.map_or_default(|inclusion| format_syn(inclusion.fee))),
        Cell::Own(&transfer.token.as_ref().map_or_else(|| "SYN".to_owned(), format_address)),
        Cell::Number(
            &inclusion
                .and_then(Inclusion::tokens_received)
                .map_or_default(|amount| asset.format_without_unit(amount)),
        ),
        Cell::Text(&list.run),
        Cell::Own(if entry.is_skipped { "yes" } else { "no" }),
    ];
    format_csv_row(cells, Mark::Point)
}
