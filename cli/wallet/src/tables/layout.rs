//! Detects a table's separator, its header, and the columns of recipients, amounts and notes.
//!
//! With a header, columns are identified by their titles. Without a header, they are identified by their
//! content, and only if exactly one column holds recipients and exactly one holds numbers.

use std::collections::BTreeSet;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};

use super::assets::Standard;
use super::number::Number;
use super::records::{PAIRS, Record, records};
use super::titles::{Role, Titles, names_smallest_unit, units_in};
use super::{Reader, is_address_like, quote};
use crate::names::trim_pasted;

/// The candidate cell separators, in order of preference. The comma comes late, because files with other
/// separators may contain unquoted commas.
const SEPARATORS: [u8; 4] = [b'\t', b';', b',', PAIRS];
/// The number of leading rows that are examined to detect the header, the separator and the recipient column.
const SAMPLE: usize = 100;
const TOTALS: [&str; 9] =
    ["total", "totals", "subtotal", "sum", "summe", "gesamt", "gesamtsumme", "totale", "totaal"];
/// The marks with which people comment out a row.
const COMMENT_MARKS: [&str; 10] = ["#", "//", ";", "--", "/*", "%", "REM ", "<!--", "'#", "＃"];
const ADD_A_HEADER: &str =
    "put a header above the payments, with the titles to, amount and, optionally, note";

/// The detected structure of a table. Column indices start at 0.
#[derive(Debug, Default)]
pub(super) struct Layout {
    pub(super) separator: u8,
    pub(super) header: Option<Record>,
    /// The number of the first row that may be a payment.
    pub(super) first_row: usize,
    /// The expected number of cells per row, taken from the header or else from the first payment.
    pub(super) width: usize,
    pub(super) to: usize,
    /// The other columns with a recipient's title. They may hold labels, but must not name another account.
    pub(super) other_recipients: Vec<usize>,
    /// The columns with the recipient's name, most likely first. They must not name another account either.
    pub(super) names: Vec<usize>,
    /// The columns that describe the payer.
    pub(super) payers: Vec<usize>,
    pub(super) amount: usize,
    pub(super) note: Option<usize>,
    /// The meaning of each column of the payment list, such as note or token address, where it is known.
    roles: Vec<Role>,
    /// The units named in the amount column's title, as in `Amount (gwei)`.
    pub(super) units: Vec<String>,
    /// True if the amount column's title says that the amounts are in the asset's smallest unit.
    pub(super) is_in_smallest_unit: bool,
    /// True if the column after the amount holds row numbers. In that case, `12,5` in a comma-separated file
    /// is the amount 12 in row 5, and not 12.5 written with a decimal comma.
    pub(super) has_row_numbers: bool,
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
        let headers = likely.flat_map(|(separator, sample)| {
            let rows = sample.iter().enumerate().filter(|(_, row)| !has_address_and_number(row));
            rows.filter_map(move |(at, row)| {
                Some((Titles::of(row).header_rank()?, *separator, &sample[at..]))
            })
        });
        match headers.min_by_key(|(rank, ..)| *rank) {
            Some((_, separator, rows)) => Self::of_header(separator, &rows[0], &rows[1..], reader),
            None => Self::of_content(text, best.0, &best.1, reader),
        }
    }

    /// Returns true if `row` is the header or a repetition of it.
    pub(super) fn is_header(&self, row: &Record) -> bool {
        !row.cell(self.to).starts_with("0x")
            && self.header.as_ref().is_some_and(|header| Titles::of(header) == Titles::of(row))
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
        let columns =
            (0..row.width().max(self.roles.len())).filter(|column| ![self.to, self.amount].contains(column));
        columns.map(|column| {
            (column, self.roles.get(column).copied().unwrap_or(Role::Ignored), row.cell(column))
        })
    }

    /// Returns true if any column has the given role.
    pub(super) fn has_role(&self, role: Role) -> bool {
        self.roles.contains(&role)
    }

    /// Returns a column's title, if it has one.
    pub(super) fn title(&self, column: usize) -> Option<&str> {
        self.header.as_ref().map(|header| header.cell(column)).filter(|title| !title.is_empty())
    }

    /// Names a column for a message, as in `column "invoice"` or `column 3`.
    pub(super) fn describe_column(&self, column: usize) -> String {
        format!("column {}", self.title(column).map_or_else(|| (column + 1).to_string(), quote))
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

    fn of_header(separator: u8, header: &Record, below: &[Record], reader: &Reader<'_>) -> Outcome<Self> {
        let titles = Titles::of(header);
        let to = find_recipient_column(&titles, header, below, reader)?;
        let amount = find_amount_column(&titles, header, below, reader)?;
        let mut other_recipients = titles.recipient_columns();
        other_recipients.retain(|column| *column != to);
        let roles = Vec::from_iter((0..header.filled_width()).map(|column| titles.role(column)));
        Ok(Self {
            separator,
            header: Some(header.clone()),
            first_row: header.number + 1,
            width: header.width(),
            to,
            other_recipients,
            names: titles.name_columns(),
            payers: Titles::with_camel_case_split(header).payer_columns(),
            amount,
            note: roles.iter().position(|role| *role == Role::Note),
            roles,
            units: units_in(header.cell(amount), reader.units),
            is_in_smallest_unit: names_smallest_unit(header.cell(amount)),
            has_row_numbers: has_row_number_column(header, below, amount),
        })
    }

    fn of_content(text: &str, separator: u8, sample: &[Record], reader: &Reader<'_>) -> Outcome<Self> {
        let is_number = |cell: &str| Number::looks_like_amount(cell, reader.units);
        let first = sample.iter().find(|row| reader.is_payment(row.cells())).ok_or_else(no_rows_error)?;
        if Standard::of(first.cell(0)).is_some() && is_address_like(first.cell(2)) {
            // This is the Safe wallet's CSV format, without its header.
            let roles = vec![Role::Standard, Role::Contract];
            let first_row = sample[0].number;
            return Ok(Self {
                separator,
                first_row,
                width: first.width(),
                to: 2,
                amount: 3,
                roles,
                ..Self::default()
            });
        }
        let columns = |test: &dyn Fn(&str) -> bool| {
            Vec::from_iter((0..first.width()).filter(|at| test(first.cell(*at))))
        };
        let addresses = Some(columns(&is_address_like)).filter(|found| !found.is_empty());
        let recipients = addresses.unwrap_or_else(|| columns(&|cell| reader.is_recipient(cell)));
        let [to] = recipients[..] else {
            let without_header =
                || ambiguous_columns_error(first, &recipients, "recipients").hint(ADD_A_HEADER);
            return Err(unknown_header_error(sample, first, reader).unwrap_or_else(without_header));
        };
        let mut numbers = BTreeSet::new();
        let mut texts = BTreeSet::new();
        for row in records(text, separator).skip_while(|row| row.number < first.number).take(reader.most_rows)
        {
            for (column, cell) in row
                .cells()
                .enumerate()
                .filter(|(column, cell)| *column != to && reader.units.decimals_of(cell).is_none())
            {
                if is_number(cell) { &mut numbers } else { &mut texts }.insert(column);
            }
            if numbers.len() > 1 {
                let columns = Vec::from_iter(numbers);
                let without_header = || {
                    ambiguous_columns_error(&row, &columns, "numbers, and there is no header")
                        .hint(ADD_A_HEADER)
                };
                return Err(unknown_header_error(sample, first, reader).unwrap_or_else(without_header));
            }
        }
        let amount = numbers.first().copied().ok_or_else(no_rows_error)?;
        let above = Vec::from_iter(sample.iter().take_while(|row| row.number < first.number));
        // A row with a mistyped recipient or amount must be reported, not skipped as a caption.
        let is_faulty = |row: &&&Record| is_number(row.cell(amount)) || is_address_like(row.cell(to));
        let first_row = above.iter().find(is_faulty).map_or(first.number, |row| row.number);
        let titles =
            above.iter().rfind(|row| row.number < first_row && (separator != PAIRS || row.cell(0) != "#"));
        if let Some(row) = titles.filter(|row| !row.cell(to).is_empty() && !row.cell(amount).is_empty()) {
            let to = quote(row.cell(to));
            let amount = quote(row.cell(amount));
            let message =
                format!("row {}: {to} and {amount} are neither a payment nor known titles", row.number);
            return Err(Failure::usage(codes::BAD_TABLE, message).hint("call these columns to and amount"));
        }
        let note = texts.into_iter().rfind(|column| *column != amount);
        Ok(Self { separator, first_row, width: first.width(), to, amount, note, ..Self::default() })
    }
}

/// Chooses the column of recipients by its title and by the sample of rows `below` the header. The content matters,
/// because a `recipient` column may hold people's names, and an `address` column postal addresses.
fn find_recipient_column(
    titles: &Titles,
    header: &Record,
    below: &[Record],
    reader: &Reader<'_>,
) -> Outcome<usize> {
    let tests: [&dyn Fn(&str) -> bool; 2] = [&is_address_like, &|cell| reader.is_recipient(cell)];
    for test in tests {
        for mut columns in titles.recipient_columns_by_priority() {
            columns.retain(|column| below.iter().any(|row| test(row.cell(*column))));
            match columns[..] {
                [] => {}
                [column] => return Ok(column),
                _ => {
                    return Err(rival_titles_error(header, columns, "recipients")
                        .hint("keep one of these columns, and rename or delete the rest"));
                }
            }
        }
    }
    Ok(titles.recipient_columns()[0])
}

/// Chooses the column of amounts, and fails if another one could be meant.
fn find_amount_column(
    titles: &Titles,
    header: &Record,
    below: &[Record],
    reader: &Reader<'_>,
) -> Outcome<usize> {
    let mut columns = titles.amount_columns();
    if let [amount] = columns[..] {
        // A column such as `Amount in words` is no rival, but one that is empty in the sample may be.
        let holds_only_text = |column: usize| {
            let mut cells =
                below.iter().map(|row| row.cell(column)).filter(|cell| !cell.is_empty()).peekable();
            cells.peek().is_some() && cells.all(|cell| !cell.contains(char::is_numeric))
        };
        let holds_numbers = |column: usize| {
            let mut cells = below.iter().map(|row| row.cell(column));
            cells.any(|cell| Number::looks_like_amount(cell, reader.units) && !is_date(cell))
        };
        let mut rivals = BTreeSet::new();
        for titles in [titles, &Titles::with_camel_case_split(header)] {
            let by_title = titles.rival_amount_columns(amount, reader.units);
            rivals.extend(by_title.into_iter().filter(|column| !holds_only_text(*column)));
            rivals
                .extend(titles.sum_columns(reader.units).into_iter().filter(|column| holds_numbers(*column)));
        }
        rivals.remove(&amount);
        columns.extend(rivals);
    }
    match columns[..] {
        [amount] => Ok(amount),
        _ => Err(rival_titles_error(header, columns, "amounts")
            .hint("keep the column to pay, and delete the others or give them a title such as info")),
    }
}

/// Returns true for a date such as `2026-03-31` or `31.3.26`, but not for the amount `1.234.567`.
fn is_date(cell: &str) -> bool {
    let parts: Vec<&str> = cell.split(['-', '/', '.']).collect();
    matches!(parts[..], [first, middle, _] if !first.is_empty() && middle.len() <= 2)
}

fn rival_titles_error(header: &Record, mut columns: Vec<usize>, content: &str) -> Failure {
    columns.sort_unstable();
    let titles: Vec<_> = columns.iter().map(|column| quote(header.cell(*column))).collect();
    ambiguous_columns_error(header, &columns, &format!("{content}: {}", titles.join(" and ")))
}

/// Returns true if a cell contains a word such as "total" or "sum", which marks a row of totals.
pub(super) fn is_total(cell: &str) -> bool {
    cell.split(|character: char| !character.is_alphabetic())
        .any(|word| TOTALS.iter().any(|total| word.eq_ignore_ascii_case(total)))
}

/// Returns the error for a table that contains no payments.
pub(super) fn no_rows_error() -> Failure {
    Failure::usage(codes::BAD_TABLE, "no row has a recipient and an amount").hint(
        "write a header with the titles to, amount and, optionally, note, followed by one payment \
             per row",
    )
}

/// Returns true if the column after the amount holds row numbers, and not the fractions of amounts that were
/// split at a decimal comma.
///
/// The column must have an integer in every row. In addition, either those integers count up, or some amount
/// has a decimal point.
fn has_row_number_column(header: &Record, rows: &[Record], amount: usize) -> bool {
    let number = |row: &Record| {
        if row.width() != header.width() {
            return None;
        }
        row.cell(amount + 1).parse::<u32>().ok()
    };
    let Some(numbers) = rows.iter().map(number).collect::<Option<Vec<_>>>() else { return false };
    let counts_up = numbers.windows(2).all(|pair| pair[0].checked_add(1) == Some(pair[1]));
    let has_decimal_point = rows.iter().any(|row| row.cell(amount).contains('.'));
    numbers.len() > 1 && (has_decimal_point || counts_up && numbers[0] <= 1)
}

/// Returns an error that lists the unrecognised titles, if the row above the `first` payment looks like a
/// header.
fn unknown_header_error(sample: &[Record], first: &Record, reader: &Reader<'_>) -> Option<Failure> {
    /// The maximum number of column titles listed in the error message.
    const NAMED: usize = 12;
    let header = sample.iter().rfind(|row| row.number < first.number)?;
    let titles: Vec<&str> = header.cells().filter(|cell| !cell.is_empty()).collect();
    if titles.len() < 2
        || titles.iter().any(|cell| is_address_like(cell) || Number::looks_like_amount(cell, reader.units))
    {
        return None;
    }
    let found: Vec<String> = titles.into_iter().take(NAMED).map(quote).collect();
    let message = format!(
        "row {}: the header has the titles {}, but it needs \"to\" (or \"address\", \"recipient\") and \"amount\"",
        header.number,
        found.join(", ")
    );
    Some(
        Failure::usage(codes::BAD_TABLE, message)
            .hint("give the recipients' column the title to, and the column to pay the title amount"),
    )
}

fn has_address_and_number(row: &Record) -> bool {
    let mut words =
        row.cells().flat_map(|cell| cell.split(|character: char| !character.is_ascii_alphanumeric()));
    // A mistyped address counts, too.
    let is_address = |word: &str| word.bytes().filter(u8::is_ascii_hexdigit).count() > 30;
    words.clone().any(is_address)
        && words.any(|word| !is_address(word) && word.bytes().any(|byte| byte.is_ascii_digit()))
}

fn ambiguous_columns_error(row: &Record, columns: &[usize], content: &str) -> Failure {
    let columns: Vec<String> = columns.iter().map(|column| (column + 1).to_string()).collect();
    let message = format!("row {}: several columns ({}) hold {content}", row.number, columns.join(" and "));
    Failure::usage(codes::BAD_TABLE, message)
}
