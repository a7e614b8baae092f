//! Reads tables of recipients and amounts, as spreadsheets save them.
//!
//! A table gives the payments that its writer meant, or faults that name their rows. Nothing is guessed: no row with a
//! payment is passed over, and a number that can be read in two ways is refused.
//!
//! - [`mod@records`]: the encoding, the separator, and the cells of each row.
//! - [`layout`]: the header, and the columns of recipients, amounts and notes.
//! - [`number`]: amounts with decimal commas, thousands and units.
//! - [`faults`]: the problems, by row.
//! - [`mod@write`]: tables for spreadsheets to open.

mod faults;
mod layout;
mod number;
mod records;
#[cfg(test)]
mod tests;
pub(crate) mod write;

use std::cell::RefCell;
use std::collections::HashMap;

use synod_types::{Address, U256};

pub(crate) use self::faults::{Faults, ranges};
use self::layout::{Layout, is_total};
pub(crate) use self::number::Mark;
use self::number::{Marks, Number, is_mangled_address};
pub(crate) use self::records::read_text;
use self::records::{Record, records};
use crate::amount::Units;
use crate::failure::{Failure, Outcome};
use crate::output::{briefly, in_quotes};
use crate::wallet::names::{address_in, as_meant};

/// One payment of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Row {
    /// Its row, as a spreadsheet counts them: from 1, with titles and empty rows.
    pub(crate) number: usize,
    /// The recipient.
    pub(crate) to: Address,
    /// The amount, in the smallest unit.
    pub(crate) amount: U256,
    /// The note; empty if there is none.
    pub(crate) note: String,
}

/// The content of a table.
#[derive(Debug, Default)]
pub(crate) struct Table {
    /// The rows without a fault.
    pub(crate) rows: Vec<Row>,
    /// The problems of the others.
    pub(crate) faults: Faults,
    /// A warning about an amount that may be meant otherwise.
    pub(crate) doubt: Option<String>,
}

/// Reads tables.
pub(crate) struct Reader<'a> {
    units: &'a Units,
    decimal: Option<Mark>,
    most_rows: usize,
    resolve: &'a dyn Fn(&str) -> Outcome<Address>,
    /// The names that were resolved so far; each costs a look at the wallet's files.
    resolved: RefCell<HashMap<String, Outcome<Address>>>,
}

/// A row whose amount waits for the table's decimal mark.
struct Candidate {
    number: usize,
    to: Option<Address>,
    amount: Number,
    note: String,
}

impl<'a> Reader<'a> {
    /// A reader of amounts in `units`. `decimal` is the flag `--decimal`, and `resolve` turns a name into its address.
    pub(crate) fn new(
        units: &'a Units,
        decimal: Option<Mark>,
        most_rows: usize,
        resolve: &'a dyn Fn(&str) -> Outcome<Address>,
    ) -> Self {
        Self { units, decimal, most_rows, resolve, resolved: RefCell::default() }
    }

    /// Reads the text of a table.
    ///
    /// # Errors
    /// When its columns are not clear, or it has no rows or too many.
    pub(crate) fn read(&self, text: &str) -> Outcome<Table> {
        let layout = Layout::find(text, self)?;
        let rows = || records(text, layout.separator).filter(|record| layout.holds_a_payment(record));
        if rows().nth(self.most_rows).is_some() {
            let message = format!("it has more than {} rows", self.most_rows);
            return Err(Failure::usage("too_many_rows", message).hint("split it into several files"));
        }
        let mut table = Table::default();
        let candidates: Vec<Candidate> =
            rows().filter_map(|row| self.candidate(&layout, &row, &mut table)).collect();
        if candidates.is_empty() && table.faults.is_empty() {
            return Err(layout::no_rows());
        }
        let marks = Marks::of(self.decimal, candidates.iter().map(|row| (row.number, &row.amount)));
        for Candidate { number, to, amount, note } in candidates {
            match amount.value(&marks) {
                Ok(amount) => table.rows.extend(to.map(|to| Row { number, to, amount, note })),
                Err(failure) => table.faults.add(number, failure),
            }
        }
        Ok(table)
    }

    fn candidate(&self, layout: &Layout, record: &Record, table: &mut Table) -> Option<Candidate> {
        let number = record.number;
        if let Err(failure) = self.check_shape(layout, record) {
            table.faults.add(number, failure);
            return None;
        }
        if table.doubt.is_none() && layout.note == Some(layout.amount + 1) {
            table.doubt = layout.split_amount(record).map(|joined| {
                format!(
                    "row {number} pays {}; if it means {joined}, put that in quotes",
                    record.cell(layout.amount)
                )
            });
        }
        let to =
            self.recipient(record.cell(layout.to)).map_err(|failure| table.faults.add(number, failure)).ok();
        let units = [layout.unit.as_str(), layout.units.map_or("", |column| record.cell(column))];
        let amount = Number::read(record.cell(layout.amount), &units, self.units);
        let amount = amount.map_err(|failure| table.faults.add(number, failure)).ok()?;
        let note = layout.note.map_or("", |column| record.cell(column)).to_owned();
        Some(Candidate { number, to, amount, note })
    }

    /// Refuses a row whose cells are not where the columns are, or that is no payment.
    fn check_shape(&self, layout: &Layout, record: &Record) -> Outcome<()> {
        let fault = |code, message: &str, hint: &str| Err(Failure::usage(code, message).hint(hint));
        let lines_inside = record.cells().flat_map(|cell| cell.lines().skip(1));
        if lines_inside.into_iter().any(|line| self.is_payment(line.split(char::from(layout.separator)))) {
            return fault(
                "bad_row",
                "a quote is not closed, so the next rows are inside a cell",
                "close the quote",
            );
        }
        if record.number < layout.first_row {
            return fault(
                "bad_row",
                "it looks like a payment, but is above the header",
                "move the header up",
            );
        }
        let (filled, split) = (record.filled_width(), layout.split_amount(record));
        if let Some(joined) = split.filter(|_| record.width() > layout.width) {
            let message = format!("the comma in {joined} splits it into two cells");
            return fault("bad_amount", &message, "put an amount with a comma in quotes");
        }
        if layout.has_header && filled > layout.width {
            let message = format!("it has {filled} cells, but the header has {}", layout.width);
            return fault("bad_row", &message, "put a cell that contains the separator in quotes");
        }
        if record.cells().any(is_total) && !self.is_recipient(record.cell(layout.to)) {
            return fault("total_row", "it is a row of totals, not a payment", "delete rows of totals");
        }
        Ok(())
    }

    fn recipient(&self, cell: &str) -> Outcome<Address> {
        let text = as_meant(cell);
        if text.is_empty() {
            return Err(Failure::usage("bad_row", "it has no recipient; is it a row of totals?")
                .hint("delete rows that are no payments"));
        }
        if is_mangled_address(&text) {
            let message = format!("{} is an address that the spreadsheet turned into a number", quote(&text));
            return Err(Failure::usage("bad_address", message).hint(
                "format the column of addresses as text, and paste them again: their digits are lost",
            ));
        }
        // Spreadsheets capitalise the first letter of a cell, and names have no capitals.
        let name = || {
            let mut resolved = self.resolved.borrow_mut();
            resolved.entry(text.to_ascii_lowercase()).or_insert_with_key(|name| (self.resolve)(name)).clone()
        };
        address_in(&text)?.map_or_else(name, Ok)
    }

    /// Whether a cell is meant as a recipient, even if it is mistyped or mangled.
    fn is_recipient(&self, cell: &str) -> bool {
        is_address_like(cell)
            || cell.starts_with(|first: char| first.is_ascii_alphabetic()) && self.recipient(cell).is_ok()
    }

    /// Whether some cells hold a recipient and an amount.
    fn is_payment<'c>(&self, cells: impl Iterator<Item = &'c str> + Clone) -> bool {
        let mut cells = cells.map(|cell| cell.trim().trim_matches('"'));
        cells.clone().any(|cell| Number::is_one(cell, self.units))
            && cells.any(|cell| self.is_recipient(cell))
    }
}

fn is_address_like(cell: &str) -> bool {
    let text = as_meant(cell);
    text.starts_with("0x") && text.chars().all(char::is_alphanumeric) || is_mangled_address(&text)
}

/// A cell's text for a message.
fn quote(cell: &str) -> String {
    in_quotes(&briefly(cell))
}
