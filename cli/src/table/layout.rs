//! Finds a table's separator, its header, and the columns that matter.
//!
//! With a header, the columns are known by their titles. Without one, they are known by their content, and only if
//! exactly one column holds recipients and exactly one holds numbers.

use std::collections::BTreeSet;

use super::number::{Number, is_currency};
use super::records::{Record, records};
use super::{Reader, is_address_like, quote};
use crate::amount::is_coin_unit;
use crate::failure::{Failure, Outcome};
use crate::wallet::names::as_meant;

/// Commas come last, because the cells of other files may contain them without quotes.
const SEPARATORS: [u8; 3] = [b'\t', b';', b','];
/// How many rows are searched for the header, and examined for the separator and the recipients.
const SAMPLE: usize = 100;
/// The titles of the recipients' column, in the order of preference.
const RECIPIENTS: [&str; 6] =
    ["to", "address", "recipient", "to address", "recipient address", "wallet address"];
const NOTES: [&str; 2] = ["note", "notes"];
/// The titles of a column that gives each amount's unit.
const UNITS: [&str; 4] = ["unit", "currency", "asset", "token"];
const TOTALS: [&str; 9] =
    ["total", "totals", "subtotal", "sum", "summe", "gesamt", "gesamtsumme", "totale", "totaal"];
const ADD_A_HEADER: &str =
    "put a header above the payments, with the titles to, amount and, if you like, note";

/// The places of a table's parts. Columns count from 0.
#[derive(Debug, Default)]
pub(super) struct Layout {
    pub(super) separator: u8,
    pub(super) has_header: bool,
    /// The number of the first row that may be a payment.
    pub(super) first_row: usize,
    /// The rows above that which look like payments.
    misplaced: Vec<usize>,
    /// The cells of the header, or of the first payment.
    pub(super) width: usize,
    pub(super) to: usize,
    pub(super) amount: usize,
    pub(super) note: Option<usize>,
    /// The column that gives each amount's unit.
    pub(super) units: Option<usize>,
    /// The unit in the title of the amounts, as in `Amount (gwei)`; or nothing.
    pub(super) unit: String,
}

impl Layout {
    /// Examines a table.
    ///
    /// # Errors
    /// When its columns are not clear.
    pub(super) fn find(text: &str, reader: &Reader<'_>) -> Outcome<Self> {
        let samples = SEPARATORS
            .map(|separator| (separator, records(text, separator).take(SAMPLE).collect::<Vec<_>>()));
        for (separator, sample) in &samples {
            if let Some(header) = sample.iter().position(is_header) {
                return Self::of_header(sample, header, reader)
                    .map(|layout| Self { separator: *separator, ..layout });
            }
        }
        let payments = |sample: &[Record]| sample.iter().filter(|row| reader.is_payment(row.cells())).count();
        let best = samples.iter().rev().max_by_key(|(_, sample)| payments(sample));
        match best.filter(|(_, sample)| payments(sample) > 0) {
            Some((separator, sample)) => Self::of_content(text, *separator, sample, reader),
            None => Err(no_rows()),
        }
    }

    /// Whether a row is meant as a payment. Titles, comments and a repeated header are not.
    pub(super) fn holds_a_payment(&self, row: &Record) -> bool {
        if row.number < self.first_row {
            return self.misplaced.contains(&row.number);
        }
        let first = row.cell(0);
        let is_remark = (first.starts_with("# ") || first.starts_with("```")) && row.filled_width() == 1;
        let is_header_again = row.cell(self.amount).starts_with(['a', 'A']) && is_header(row);
        !is_remark && !is_header_again
    }

    /// The amount that a row means if a comma without quotes has split it: `12,50` or `1,234.50`.
    pub(super) fn split_amount(&self, row: &Record) -> Option<String> {
        let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let (whole, next) = (row.cell(self.amount), row.cell(self.amount + 1));
        let digits = next.split(['.', ' ']).next().unwrap_or_default();
        let is_split = self.separator == b',' && is_digits(whole) && is_digits(digits) && digits.len() <= 3;
        is_split.then(|| format!("{whole},{}", crate::output::briefly(next)))
    }

    fn of_header(sample: &[Record], at: usize, reader: &Reader<'_>) -> Outcome<Self> {
        let (above, header, below) = (&sample[..at], &sample[at], &sample[at + 1..]);
        let titles: Vec<String> = header.cells().map(title).collect();
        let titled = |names: &[&str]| -> Vec<usize> {
            let columns =
                |name: &&str| Vec::from_iter((0..titles.len()).filter(|column| titles[*column] == *name));
            names.iter().flat_map(columns).collect()
        };
        let mut amounts = titled(&["amount"]);
        if amounts.is_empty() {
            amounts.extend((0..titles.len()).filter(|column| is_amount(&titles[*column])));
        }
        // A table may have a person's name as `recipient`, or a street as `address`.
        let mut recipients = titled(&RECIPIENTS);
        let tests: [&dyn Fn(&str) -> bool; 2] = [&is_address_like, &|cell| reader.is_recipient(cell)];
        let holding = |test: &dyn Fn(&str) -> bool| {
            Vec::from_iter(
                recipients.iter().copied().filter(|column| below.iter().any(|row| test(row.cell(*column)))),
            )
        };
        recipients =
            tests.into_iter().map(holding).find(|found| !found.is_empty()).unwrap_or(vec![recipients[0]]);
        let only =
            |columns: Vec<usize>, content: &str| match columns[..] {
                [column] => Ok(column),
                _ => Err(several(header, &columns, content)
                    .hint("keep one of them, or give the others other titles")),
            };
        let amount = only(amounts, "amounts")?;
        Ok(Self {
            has_header: true,
            first_row: header.number + 1,
            misplaced: above
                .iter()
                .filter(|row| reader.is_payment(row.cells()))
                .map(|row| row.number)
                .collect(),
            width: header.width(),
            to: only(recipients, "recipients")?,
            amount,
            note: titled(&NOTES).first().copied(),
            units: titled(&UNITS).first().copied(),
            unit: unit_in(header.cell(amount), reader),
            ..Self::default()
        })
    }

    fn of_content(text: &str, separator: u8, sample: &[Record], reader: &Reader<'_>) -> Outcome<Self> {
        let is_number = |cell: &str| Number::is_one(cell, reader.units);
        let first = sample.iter().find(|row| reader.is_payment(row.cells())).ok_or_else(no_rows)?;
        let columns = |test: &dyn Fn(&str) -> bool| {
            Vec::from_iter((0..first.width()).filter(|at| test(first.cell(*at))))
        };
        let addresses = Some(columns(&is_address_like)).filter(|found| !found.is_empty());
        let recipients = addresses.unwrap_or_else(|| columns(&|cell| reader.is_recipient(cell)));
        let [to] = recipients[..] else {
            return Err(several(first, &recipients, "recipients").hint(ADD_A_HEADER));
        };
        let (mut numbers, mut texts) = (BTreeSet::new(), BTreeSet::new());
        for row in records(text, separator).skip_while(|row| row.number < first.number).take(reader.most_rows)
        {
            for (column, cell) in
                row.cells().enumerate().filter(|(column, cell)| *column != to && !cell.is_empty())
            {
                if is_number(cell) { &mut numbers } else { &mut texts }.insert(column);
            }
            if numbers.len() > 1 {
                let columns = Vec::from_iter(numbers);
                return Err(several(&row, &columns, "numbers, and there is no header").hint(ADD_A_HEADER));
            }
        }
        let amount = numbers.first().copied().ok_or_else(no_rows)?;
        let is_unit =
            |cell: &str| is_currency(cell) || !cell.is_empty() && reader.units.places(cell).is_some();
        let units = Some(amount + 1).filter(|column| is_unit(first.cell(*column)));
        let above = Vec::from_iter(sample.iter().take_while(|row| row.number < first.number));
        // A row with a mistyped recipient or amount is no title.
        let is_faulty = |row: &&&Record| is_number(row.cell(amount)) || is_address_like(row.cell(to));
        let first_row = above.iter().find(is_faulty).map_or(first.number, |row| row.number);
        let titles = above.iter().rfind(|row| row.number < first_row);
        if let Some(row) = titles.filter(|row| !row.cell(to).is_empty() && !row.cell(amount).is_empty()) {
            let (to, amount) = (quote(row.cell(to)), quote(row.cell(amount)));
            let message =
                format!("row {}: {to} and {amount} are neither a payment nor known titles", row.number);
            return Err(Failure::usage("bad_table", message).hint("call these columns to and amount"));
        }
        let note = texts.into_iter().rfind(|column| *column != amount && Some(*column) != units);
        Ok(Self { separator, first_row, width: first.width(), to, amount, note, units, ..Self::default() })
    }
}

/// Whether a cell says that its row is one of totals.
pub(super) fn is_total(cell: &str) -> bool {
    cell.split(|character: char| !character.is_alphabetic())
        .any(|word| TOTALS.iter().any(|total| word.eq_ignore_ascii_case(total)))
}

/// The failure for a table without payments.
pub(super) fn no_rows() -> Failure {
    Failure::usage("bad_table", "no row has a recipient and an amount")
        .hint("write a header with the titles to, amount and, if you like, note; and one payment in each row below it")
}

fn is_header(row: &Record) -> bool {
    // With the wrong separator, a cell holds several titles.
    let titles = row.cells().filter(|cell| !cell.contains(['\t', ';', ','])).map(title);
    titles.clone().any(|title| is_amount(&title))
        && titles.into_iter().any(|title| RECIPIENTS.contains(&title.as_str()))
}

fn is_amount(title: &str) -> bool {
    title.split(' ').next() == Some("amount")
}

/// A cell's words in lower case.
fn title(cell: &str) -> String {
    words(&as_meant(cell).to_lowercase()).collect::<Vec<_>>().join(" ")
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    let is_between = |character: char| character.is_whitespace() || "_-:.*/#\"()[]".contains(character);
    text.split(is_between).filter(|word| !word.is_empty())
}

/// The unit in a title such as `Amount (gwei)` or `Amount in EUR`, known or foreign.
fn unit_in(title: &str, reader: &Reader<'_>) -> String {
    let is_in_capitals = !title.contains(char::is_lowercase);
    let is_code =
        |word: &str| !is_in_capitals && word.len() > 2 && word.bytes().all(|byte| byte.is_ascii_uppercase());
    let is_unit = |word: &&str| {
        reader.units.places(word).is_some() || is_coin_unit(word) || is_currency(word) || is_code(word)
    };
    words(title).skip(1).find(is_unit).unwrap_or_default().to_owned()
}

fn several(row: &Record, columns: &[usize], content: &str) -> Failure {
    let columns: Vec<String> = columns.iter().map(|column| (column + 1).to_string()).collect();
    let message = format!("row {}: several columns ({}) hold {content}", row.number, columns.join(" and "));
    Failure::usage("bad_table", message)
}
