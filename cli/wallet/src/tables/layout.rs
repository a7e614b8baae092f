//! Detects a table's separator, its header, and the columns of recipients, amounts and notes.
//!
//! With a header, [`columns`] identifies the columns. Without a header, they are identified by their
//! content, and only if exactly one column holds recipients and exactly one holds numbers.

use std::collections::BTreeSet;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};

use super::assets::Standard;
use super::records::{PAIRS, Record, records};
use super::titles::{RECEIVERS, RECIPIENTS, Role, is_amount_title};
use super::{Reader, columns, is_address_like};
use crate::names::trim_pasted;

/// The candidate cell separators, in order of preference. The comma comes late, because files with other
/// separators may contain unquoted commas.
const SEPARATORS: [u8; 4] = [b'\t', b';', b',', PAIRS];
/// The number of leading rows that are examined to detect the header and the separator.
const SAMPLE: usize = 100;
/// The columns of the Safe wallet's CSV format, whose files may lack the header.
const SAFE_TITLES: [&str; 5] = ["token_type", "token_address", "receiver", "amount", "id"];
/// The marks with which people comment out a row.
const COMMENT_MARKS: [&str; 10] = ["#", "//", ";", "--", "/*", "%", "REM ", "<!--", "'#", "＃"];

/// The detected structure of a table. Column indices start at 0.
#[derive(Debug, Default)]
pub(super) struct Layout {
    pub(super) separator: u8,
    /// The header, which has no cells if the table lacks one.
    pub(super) header: Record,
    /// The number of the first row that may be a payment.
    pub(super) first_row: usize,
    /// The expected number of cells per row, taken from the header or else from the first payment.
    pub(super) width: usize,
    pub(super) to: usize,
    /// The column with the table's own name for the recipient.
    pub(super) name: Option<usize>,
    /// The columns that may name the recipient. They may hold labels, but must not name another account.
    pub(super) name_columns: Vec<usize>,
    pub(super) amount: usize,
    pub(super) note: Option<usize>,
    /// The meaning of each column of the payment list, such as note or token address, where it is known.
    pub(super) roles: Vec<Role>,
    /// The units named in the amount column's title, as in `Amount (gwei)`.
    pub(super) units: Vec<String>,
    /// True if the amount column's title says that the amounts are in the asset's smallest unit.
    pub(super) is_in_smallest_unit: bool,
    /// True if the header or a column states the asset of every row, so that a unit in a caption is harmless.
    pub(super) states_every_asset: bool,
    /// True if the column after the amount is the NFT id of Safe's format, and does not number the rows. Other transfers
    /// leave that id empty, so digits there are the fraction of an amount that was split at its comma.
    pub(super) has_unused_id: bool,
}

impl Layout {
    /// Detects the layout of the table in `text`.
    ///
    /// # Errors
    /// Fails if the recipient and amount columns cannot be identified unambiguously.
    pub(super) fn detect(text: &str, reader: &Reader<'_>) -> Outcome<Self> {
        let samples = SEPARATORS
            .map(|separator| (separator, records(text, separator).take(SAMPLE).collect::<Vec<_>>()));
        let payments = |sample: &[Record]| sample.iter().filter(|row| reader.is_payment(row.cells())).count();
        let best =
            samples.iter().rev().max_by_key(|(_, sample)| payments(sample)).ok_or_else(no_rows_error)?;
        // Any sentence splits at a space, so consider that separator only if it yields the most payments.
        let likely = samples.iter().filter(|(separator, _)| *separator != PAIRS || best.0 == PAIRS);
        let mut rows = likely.flat_map(|(separator, sample)| sample.iter().map(|row| (*separator, row)));
        if let Some((separator, header)) = rows.find(|(_, row)| has_standard_titles(row, reader)) {
            return columns::layout(text, separator, header, reader);
        }

        let (separator, sample) = (best.0, &best.1);
        let first = sample.iter().find(|row| reader.is_payment(row.cells())).ok_or_else(no_rows_error)?;
        let above = &sample[..sample.partition_point(|row| row.number < first.number)];
        let is_comment = |row: &Record| separator == PAIRS && row.cell(0) == "#";
        match above.iter().rfind(|row| !is_comment(row) && has_titles_for(row, first, reader)) {
            Some(header) => columns::layout(text, separator, header, reader),
            None if reader.amount_title.is_some() => Err(no_header_error(first, "a title was chosen")),
            None => Self::of_content(text, separator, above, first, reader),
        }
    }

    /// Returns true if `row` is the header or a repetition of it.
    pub(super) fn is_header(&self, row: &Record) -> bool {
        self.has_header() && !is_address_like(row.cell(self.to)) && self.header.titles() == row.titles()
    }

    pub(super) fn has_header(&self) -> bool {
        self.header.width() > 0
    }

    /// Returns true if `row` is a caption or a comment, which the parser skips. A row that contains a
    /// recipient and a number is never skipped, even if it uses a different separator, because it may be a
    /// payment.
    pub(super) fn is_caption_or_comment(&self, row: &Record, reader: &Reader<'_>) -> bool {
        let first = row.cell(0);
        let is_comment =
            ["# ", "// ", "```"].iter().any(|mark| first.starts_with(mark)) && row.filled_width() == 1;
        (is_comment || row.number < self.first_row)
            && !has_address_and_number(row)
            && !reader.is_payment(row.cells().flat_map(|cell| cell.split(SEPARATORS.map(char::from))))
            && !reader.is_payment(first.splitn(2, ' '))
    }

    /// Returns the mark with which `row` begins, if the row may have been commented out.
    pub(super) fn comment_mark(&self, row: &Record, reader: &Reader<'_>) -> Option<&'static str> {
        let (column, cell) = row.cells().enumerate().find(|(_, cell)| !cell.is_empty())?;
        let cell = trim_pasted(cell);
        let mark = COMMENT_MARKS.into_iter().find(|mark| cell.starts_with(mark))?;
        // Dashes alone are a common placeholder for an empty cell.
        if cell.chars().all(|character| character == '-') {
            return None;
        }
        // A recipient such as `#N/A` is a spreadsheet's error, and is reported as an unknown name.
        let rest = cell[mark.len()..].trim();
        (column != self.to || rest.is_empty() || reader.is_recipient(rest)).then_some(mark)
    }

    /// Returns the cells of `row` other than the recipient and the amount, each with its column index and
    /// role.
    pub(super) fn other_cells<'r>(&self, row: &'r Record) -> impl Iterator<Item = (usize, Role, &'r str)> {
        let role = |column: usize| self.roles.get(column).copied().unwrap_or(Role::Ignored);
        let columns =
            (0..row.width().max(self.width)).filter(|column| ![self.to, self.amount].contains(column));
        columns.map(move |column| (column, role(column), row.cell(column)))
    }

    /// Returns a column's title, if it has one.
    pub(super) fn title(&self, column: usize) -> Option<&str> {
        Some(self.header.cell(column)).filter(|title| !title.is_empty())
    }

    /// Returns the rejoined amount if an unquoted comma may have split it into two cells, as in `12,50` or
    /// `1,234.50`.
    pub(super) fn rejoin_split_amount(&self, row: &Record) -> Option<String> {
        let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let whole = row.cell(self.amount);
        let next = row.cell(self.amount + 1);
        let digits = next.split(['.', ' ']).next().unwrap_or_default();
        let is_split = self.separator == b',' && is_digits(whole) && is_digits(digits) && digits.len() <= 3;
        is_split.then(|| format!("{whole},{}", crate::text::escape_and_truncate(next)))
    }

    fn of_content(
        text: &str,
        separator: u8,
        above: &[Record],
        first: &Record,
        reader: &Reader<'_>,
    ) -> Outcome<Self> {
        if Standard::of(first.cell(0)).is_some() && is_address_like(first.cell(2)) {
            let header = Record { number: 0, cells: SAFE_TITLES.into_iter().collect() };
            return columns::layout(text, separator, &header, reader);
        }

        let has_address = first.cells().any(is_address_like);
        let is_recipient = |cell| if has_address { is_address_like(cell) } else { reader.is_recipient(cell) };
        let recipients = Vec::from_iter((0..first.width()).filter(|at| is_recipient(first.cell(*at))));
        let [to] = recipients[..] else {
            return Err(no_header_error(first, "several columns hold recipients"));
        };

        let mut numbers = BTreeSet::new();
        let mut texts = BTreeSet::new();
        let rows = records(text, separator).skip(above.len());
        for row in rows.take(reader.most_rows) {
            for (column, cell) in row.cells().enumerate() {
                if column != to && reader.units.decimals_of(cell).is_none() {
                    if reader.is_remark(cell) { &mut texts } else { &mut numbers }.insert(column);
                }
            }
            if numbers.len() > 1 {
                return Err(no_header_error(&row, "several columns hold numbers"));
            }
        }
        let amount = numbers.first().copied().ok_or_else(no_rows_error)?;
        // A row with a mistyped recipient or amount must be reported, not skipped as a caption.
        let is_faulty =
            |row: &&Record| reader.is_number(row.cell(amount)) || reader.is_recipient(row.cell(to));
        let first_row = above.iter().find(is_faulty).unwrap_or(first).number;
        let note = texts.into_iter().rfind(|column| *column != amount);
        Ok(Self { separator, first_row, width: first.width(), to, amount, note, ..Self::default() })
    }
}

/// Returns true if `row` has a title for recipients, and one for amounts that is standard or chosen by the user.
fn has_standard_titles(row: &Record, reader: &Reader<'_>) -> bool {
    let has_chosen_title = !row.columns_titled(reader.amount_title.as_slice()).is_empty();
    // A cover line such as `To:,Accounts,Total amount:,15` is no header.
    let has_amount_title = row.titles().iter().any(|title| is_amount_title(title))
        && !row.cells().any(|cell| reader.is_number(cell));
    !has_address_and_number(row)
        && !row.columns_titled(&[RECIPIENTS, RECEIVERS].concat()).is_empty()
        && (has_chosen_title || has_amount_title)
}

/// Returns true if `row` has titles above both a recipient and a number of the `first` payment.
fn has_titles_for(row: &Record, first: &Record, reader: &Reader<'_>) -> bool {
    let titled =
        || row.cells().zip(first.cells()).filter(|(title, _)| !title.is_empty() && !reader.is_number(title));
    !row.cells().any(|cell| reader.is_recipient(cell))
        && titled().any(|(_, cell)| reader.is_number(cell))
        && titled().any(|(_, cell)| reader.is_recipient(cell))
}

/// Returns the error for a table that contains no payments.
pub(super) fn no_rows_error() -> Failure {
    Failure::usage(codes::BAD_TABLE, "no row has a recipient and an amount")
        .hint("write a header with the titles to, amount and, optionally, note, and then one payment per row")
}

fn has_address_and_number(row: &Record) -> bool {
    let mut words =
        row.cells().flat_map(|cell| cell.split(|character: char| !character.is_ascii_alphanumeric()));
    // A mistyped address counts, too.
    let is_address = |word: &str| word.bytes().filter(u8::is_ascii_hexdigit).count() > 30;
    words.clone().any(is_address)
        && words.any(|word| !is_address(word) && word.bytes().any(|byte| byte.is_ascii_digit()))
}

fn no_header_error(row: &Record, problem: &str) -> Failure {
    Failure::usage(codes::BAD_TABLE, format!("row {}: {problem}, and there is no header", row.number))
        .hint("put a header above the payments, with the titles to, amount and, optionally, note")
}
