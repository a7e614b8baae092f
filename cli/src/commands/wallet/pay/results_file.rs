//! Writes the CSV file of `wallet pay --out`, which lists each row with its result.

use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, write_private};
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
    pub(super) fn write_preview(&self, paying: &Paying<'_>, list: &List<'_>) -> Outcome<Option<String>> {
        let mut rows = csv::Reader::from_path(&self.0).into_iter().flat_map(csv::Reader::into_records);
        if rows.all(|row| row.is_ok_and(|row| row.get(TRANSACTION) == Some(""))) {
            return self.write(paying, list).map(|()| None);
        }
        Ok(Some(format!("{} records payments, so a dry run leaves it unchanged", self.0.display())))
    }

    /// Writes every row of the list with its current status.
    pub(super) fn write(&self, paying: &Paying<'_>, list: &List<'_>) -> Outcome<()> {
        let mut text = TITLES[..2].concat() + "\n";
        text.extend(list.entries.iter().map(|entry| format_result_row(paying, list, entry)));
        write_private(&self.0, add_bom_if_needed(text).as_bytes(), Existing::Replace)
            .map_err(|error| Failure::file(&self.0, &error))
    }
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
        Cell::Own(&id.map(|id| id.to_string()).unwrap_or_default()),
        Cell::Number(&inclusion.map(|inclusion| inclusion.height.to_string()).unwrap_or_default()),
        Cell::Number(&inclusion.map(|inclusion| format_syn(inclusion.fee)).unwrap_or_default()),
        Cell::Own(&transfer.token.as_ref().map_or_else(|| "SYN".to_owned(), format_address)),
        Cell::Number(
            &inclusion
                .and_then(Inclusion::tokens_received)
                .map(|amount| asset.format_without_unit(amount))
                .unwrap_or_default(),
        ),
        Cell::Text(&list.run),
        Cell::Own(if entry.is_skipped { "yes" } else { "no" }),
    ];
    format_csv_row(cells, Mark::Point)
}
