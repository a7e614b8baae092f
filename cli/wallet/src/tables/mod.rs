//! Parses tables of recipients and amounts, as spreadsheets export them.
//!
//! Parsing yields either the payments that the author meant, or errors with row numbers. Nothing is guessed:
//! a row with a payment is never skipped, and an ambiguous number is rejected.
//!
//! - [`mod@records`] decodes the file and splits it into rows and cells.
//! - [`layout`] finds the separator, the header, and the columns of recipients, amounts and notes.
//! - [`columns`] chooses among the columns under a header.
//! - [`titles`] interprets column titles.
//! - [`assets`] determines the asset and unit of each row.
//! - [`number`] parses amounts with decimal commas, thousands separators and units.
//! - [`faults`] collects errors by row.
//! - [`mod@write`] writes CSV files that spreadsheets can open safely.

mod assets;
mod columns;
mod faults;
mod layout;
mod number;
#[cfg(test)]
mod property;
mod records;
#[cfg(test)]
mod tests;
mod titles;
pub mod write;

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::address::format_address;
use synod_types::{Address, U256};

pub use self::assets::Tokens;
use self::assets::{Amount, Standard};
pub use self::faults::{Faults, format_row_ranges};
use self::layout::{Layout, is_total};
pub use self::number::Mark;
use self::number::{Marks, Number, is_mangled_address};
#[doc(hidden)]
pub use self::records::decode_text;
pub use self::records::read_text;
use self::records::{PAIRS, Record, records};
use self::titles::{Role, is_like_a_symbol, names_smallest_unit};
use crate::names::{address_in, trim_pasted};
use crate::text::amount::Units;
use crate::text::{escape_and_quote, escape_and_truncate};

const ONE_FORM: &str = "write all rows with the same separator and the same columns";

/// One payment parsed from a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// The row number as a spreadsheet shows it: starting at 1, and counting headers and empty rows.
    pub number: usize,
    /// The recipient's address.
    pub to: Address,
    /// The token's contract address, or `None` for the native coin.
    pub token: Option<Address>,
    /// The amount, in the asset's smallest unit.
    pub amount: U256,
    /// The payment's note, or an empty string.
    pub note: String,
    /// What the table calls the recipient, or an empty string. The name never selects an account.
    pub name: String,
    /// The non-empty cells other than the recipient, the amount and a number that only counts the rows.
    pub cells: Vec<String>,
}

/// The result of parsing a table of payments.
#[derive(Debug, Default)]
pub struct Table {
    /// The rows that were parsed successfully.
    pub rows: Vec<Row>,
    /// The errors in the rows that could not be parsed.
    pub faults: Faults,
    /// A warning about the first amount in the table that may have been misread, for example because a
    /// spreadsheet rounded it or a decimal comma split it.
    pub doubt: Option<String>,
    /// Descriptions of the columns and caption rows that were ignored, such as `column "invoice"` or `rows
    /// 1-2`.
    pub ignored: Vec<String>,
    /// True unless the amounts' title says that they are in the smallest unit.
    pub is_in_whole_units: bool,
}

/// A parser for tables of payments.
pub struct Reader<'a> {
    units: &'a Units,
    tokens: Option<&'a Tokens<'a>>,
    decimal: Option<Mark>,
    most_rows: usize,
    /// The title of the column to pay, if the user has chosen one.
    amount_title: Option<&'a str>,
    resolve: &'a dyn Fn(&str) -> Outcome<Address>,
    /// A cache of resolved account names, because each lookup reads the wallet's files.
    resolved: RefCell<HashMap<String, Outcome<Address>>>,
}

/// A parsed row whose amount cannot be evaluated until the table's decimal mark is known.
struct Candidate {
    number: usize,
    amount: Amount,
    /// The row with all its further cells and without its amount, or `None` if its recipient is invalid.
    row: Option<Row>,
}

impl<'a> Reader<'a> {
    /// Creates a parser for amounts in `units`. `decimal` is the value of `--decimal`, and `resolve` maps an
    /// account name to its address.
    pub fn new(
        units: &'a Units,
        decimal: Option<Mark>,
        most_rows: usize,
        resolve: &'a dyn Fn(&str) -> Outcome<Address>,
    ) -> Self {
        let resolved = RefCell::default();
        Self { units, tokens: None, decimal, most_rows, amount_title: None, resolve, resolved }
    }

    /// Allows rows to pay in tokens, which are looked up through `tokens`.
    pub fn with_tokens(self, tokens: &'a Tokens<'a>) -> Self {
        Self { tokens: Some(tokens), ..self }
    }

    /// Pays the column with this title, whichever other columns hold numbers.
    pub fn with_amount_column(self, amount_title: Option<&'a str>) -> Self {
        Self { amount_title, ..self }
    }

    /// Parses the text of a table. Errors in individual rows are collected in the result.
    ///
    /// # Errors
    /// Fails if the columns cannot be identified, or if the table has no rows or too many.
    pub fn read(&self, text: &str) -> Outcome<Table> {
        let layout = Layout::detect(text, self)?;
        let mut table = Table { is_in_whole_units: !layout.is_in_smallest_unit, ..Table::default() };
        let candidates = self.parse_rows(text, &layout, &mut table)?;
        if candidates.is_empty() && table.faults.is_empty() {
            return Err(layout::no_rows_error());
        }
        let marks =
            Marks::detect(self.decimal, candidates.iter().map(|row| (row.number, &row.amount.number)));
        let has_tokens = candidates.iter().any(|row| row.amount.token.is_some());
        for Candidate { number, amount, row } in candidates {
            match amount.number.value(&marks) {
                // Do not assume the native coin, because an empty cell may mean "as above".
                Ok(_) if has_tokens && !amount.is_stated => {
                    let message = "this row names no asset, but other rows name a token";
                    let hint = "write SYN, or the token, in each row";
                    table.faults.add(number, Failure::usage(codes::BAD_ROW, message).hint(hint));
                }
                Ok(amount) => table.rows.extend(row.map(|row| Row { amount, ..row })),
                Err(failure) => table.faults.add(number, failure),
            }
        }
        remove_meaningless_cells(&mut table.rows);
        Ok(table)
    }

    /// Parses every row, and records errors and ignored columns in `table`.
    fn parse_rows(&self, text: &str, layout: &Layout, table: &mut Table) -> Outcome<Vec<Candidate>> {
        let mut candidates = Vec::<Candidate>::new();
        let mut remarks = Vec::new();
        let mut columns = BTreeSet::new();
        let mut rows = 0;
        let mut other_unit = None;
        for row in records(text, layout.separator).filter(|row| !layout.is_header(row)) {
            if layout.is_caption_or_comment(&row, self) {
                other_unit =
                    other_unit.or_else(|| Some((row.number, self.check_caption_unit(layout, &row).err()?)));
                if !layout.is_in_smallest_unit && row.cells().any(names_smallest_unit) {
                    let message = "this title may give the amounts another unit";
                    let hint = "call the amounts' column `amount (base units)`, or delete the row";
                    table.faults.add(row.number, Failure::usage(codes::FOREIGN_UNIT, message).hint(hint));
                }
                remarks.push(row.number);
                continue;
            }
            rows += 1;
            if rows > self.most_rows {
                let message = format!("the table has more than {} rows", self.most_rows);
                return Err(Failure::usage(codes::TOO_MANY_ROWS, message).hint("split it into several files"));
            }
            let unread = layout.other_cells(&row).filter(|(column, role, cell)| {
                matches!(role, Role::Ignored | Role::Note | Role::Payer)
                    && layout.note != Some(*column)
                    && Self::name_column(layout, &row) != Some(*column)
                    && self.units.decimals_of(cell).is_none()
            });
            columns.extend(unread.map(|(column, ..)| column));
            candidates.extend(self.parse_row(layout, &row, table));
        }
        // A unit in a caption is harmless if the header or a column states the asset of every row.
        let has_column = layout.roles.contains(&Role::Asset) || layout.roles.contains(&Role::Contract);
        let are_stated =
            !layout.units.is_empty() || has_column && candidates.iter().all(|row| row.amount.is_stated);
        if let Some((number, failure)) = other_unit
            && !are_stated
        {
            table.faults.add(number, failure);
        }
        table.ignored = columns.into_iter().map(|column| layout.header.describe_column(column)).collect();
        if !remarks.is_empty() {
            table.ignored.push(format_row_ranges(remarks));
        }
        Ok(candidates)
    }

    fn parse_row(&self, layout: &Layout, record: &Record, table: &mut Table) -> Option<Candidate> {
        let number = record.number;
        if let Err(failure) = self.check_shape(layout, record) {
            table.faults.add(number, failure);
            return None;
        }
        let to =
            self.recipient_of_row(layout, record).map_err(|failure| table.faults.add(number, failure)).ok();
        let amount = self.amount(layout, record).map_err(|failure| table.faults.add(number, failure)).ok()?;
        if table.doubt.is_none() {
            table.doubt = self.doubt(layout, record, &amount).map(|doubt| format!("row {number} {doubt}"));
        }
        let note = layout.note.map_or("", |column| record.cell(column)).to_owned();
        let name = Self::name_column(layout, record).map_or("", |column| record.cell(column)).to_owned();
        let cells = layout.other_cells(record).map(|(.., cell)| cell.to_owned()).collect();
        let row = to.map(|to| Row { number, to, token: amount.token, amount: U256::ZERO, note, name, cells });
        Some(Candidate { number, amount, row })
    }

    /// Says why a valid amount may not be what its author meant.
    fn doubt(&self, layout: &Layout, record: &Record, amount: &Amount) -> Option<String> {
        let cell = record.cell(layout.amount);
        let next = layout.amount + 1;
        if let Some(joined) = layout.rejoin_split_amount(record).filter(|_| layout.note == Some(next)) {
            return Some(format!("pays {cell}; if it means {joined}, put that in quotes"));
        }
        if amount.number.may_be_rounded(cell) {
            return Some(format!("pays exactly {}, which a spreadsheet may have rounded", quote(cell)));
        }
        let (_, role, symbol) = layout.other_cells(record).find(|(column, ..)| *column == next)?;
        let is_foreign = is_like_a_symbol(symbol) && self.units.decimals_of(symbol).is_none();
        (role == Role::Ignored && is_foreign && !amount.is_stated).then(|| {
            let column = layout.header.describe_column(next);
            format!("pays {}, although {} in {column} may name a token", self.units.main(), quote(symbol))
        })
    }

    /// Returns the column with the recipient's name: one with a title such as `name`, or else a `recipient` column of labels.
    fn name_column(layout: &Layout, record: &Record) -> Option<usize> {
        let holds_label = |column: &usize| {
            layout.title(*column).is_some_and(|title| !title.to_lowercase().contains("address"))
                && !is_address_like(record.cell(*column))
        };
        layout.names.first().copied().or_else(|| layout.other_recipients.iter().copied().find(holds_label))
    }

    /// Rejects a row whose cells do not line up with the table's columns, or that is not a payment.
    fn check_shape(&self, layout: &Layout, record: &Record) -> Outcome<()> {
        let fault = |code, message: &str, hint: &str| Err(Failure::usage(code, message).hint(hint));
        let lines_inside = record.cells().flat_map(|cell| cell.lines().skip(1));
        if lines_inside.into_iter().any(|line| self.is_payment(line.split(char::from(layout.separator)))) {
            let message = "a quote is not closed, so the next rows are inside a cell";
            return fault(codes::BAD_ROW, message, "close the quote");
        }
        // Paying the row could pay someone who has left, and skipping it could drop an invoice such as `#17`.
        if let Some(mark) = layout.comment_mark(record, self) {
            return fault(
                codes::BAD_ROW,
                &format!("this row begins with {mark}, so it may be commented out"),
                "delete a row that is not wanted; otherwise remove the mark, or put another column first",
            );
        }
        if record.number < layout.first_row && layout.has_header() {
            let message = "this row looks like a payment, but is above the header";
            return fault(codes::BAD_ROW, message, "move the header up, or delete the row");
        }
        if record.number < layout.first_row {
            let message = "this row looks like a payment, but has another form than the rows below";
            return fault(codes::BAD_ROW, message, ONE_FORM);
        }
        if layout.separator == PAIRS && !is_one_number(record.cell(layout.amount)) {
            return fault(codes::BAD_ROW, "this row has more than a recipient and an amount", ONE_FORM);
        }
        let filled = record.filled_width();
        let split = layout.rejoin_split_amount(record);
        // In Safe's format, the cell after the amount is an NFT id. Fungible transfers leave it empty unless
        // the file numbers its rows, so digits there indicate a split amount.
        let is_fungible = |(_, role, cell)| {
            role == Role::Standard && Standard::of(cell).is_some_and(|kind| kind != Standard::Nft)
        };
        let fills_id = !layout.has_row_numbers
            && layout.other_cells(record).any(is_fungible)
            && layout.title(layout.amount + 1).is_none_or(|title| title.eq_ignore_ascii_case("id"))
            && record.cell(layout.amount + 1) != "0";
        if let Some(joined) = split
            && (record.width() > layout.width || fills_id)
        {
            let message = format!("the comma in {joined} splits it into two cells");
            return fault(codes::BAD_AMOUNT, &message, "put an amount with a comma in quotes");
        }
        if layout.has_header() && filled > layout.width {
            let message = format!("this row has {filled} cells, but the header has {}", layout.width);
            return fault(codes::BAD_ROW, &message, "put a cell that contains the separator in quotes");
        }
        if record.cells().any(is_total) && !self.is_recipient(record.cell(layout.to)) {
            let message = "this is a row of totals, not a payment";
            return fault(codes::TOTAL_ROW, message, "delete rows of totals");
        }
        Ok(())
    }

    /// Returns a row's recipient. Fails if the row also names another account by a name that the wallet knows, or has
    /// an address that differs from its name's.
    fn recipient_of_row(&self, layout: &Layout, record: &Record) -> Outcome<Address> {
        let cell = record.cell(layout.to);
        let to = self.recipient(cell)?;
        for (column, role, other_cell) in layout.other_cells(record) {
            // Beside a standard column of addresses, a `wallet` column of addresses may well be the payer's.
            let other_address = address_with_optional_prefix(other_cell);
            if is_address_like(cell) && (other_address.is_some() || is_address_like(other_cell)) {
                continue;
            }
            let has_no_meaning = role == Role::Ignored && layout.note != Some(column);
            // The only column of addresses may be the approvers', beside a column of the recipients' names.
            let names_recipient = layout.other_recipients.contains(&column)
                || layout.names.contains(&column)
                || layout.is_recipient_untitled && has_no_meaning;
            let other = match other_address {
                // Whatever its title, this column may hold the contact's new address.
                Some(address) if names_recipient || has_no_meaning => self.recipient(&address)?,
                None if names_recipient && self.is_recipient(other_cell) => self.recipient(other_cell)?,
                _ => continue,
            };
            if other != to {
                let message = format!(
                    "{} means {}, but {} means {}",
                    layout.header.describe_column(layout.to),
                    format_address(&to),
                    layout.header.describe_column(column),
                    format_address(&other)
                );
                return Err(Failure::usage(codes::BAD_ROW, message).hint(
                    "check which address is right; then correct the row or the wallet's contact, or delete the \
                     column that is not to be paid",
                ));
            }
        }
        Ok(to)
    }

    fn recipient(&self, cell: &str) -> Outcome<Address> {
        let text = trim_pasted(cell);
        if text.is_empty() {
            return Err(Failure::usage(codes::BAD_ROW, "this row has no recipient; is it a row of totals?")
                .hint("delete rows that are not payments"));
        }
        if is_mangled_address(&text) {
            let message = format!("{} is an address that the spreadsheet turned into a number", quote(&text));
            return Err(Failure::usage(codes::BAD_ADDRESS, message).hint(
                "format the column of addresses as text, and paste them again: their digits are lost",
            ));
        }
        // Spreadsheets capitalise the first letter of a cell, but account names are always lower case.
        let name = || {
            let mut resolved = self.resolved.borrow_mut();
            resolved.entry(text.to_ascii_lowercase()).or_insert_with_key(|name| (self.resolve)(name)).clone()
        };
        address_in(&text)?.map_or_else(name, Ok)
    }

    /// Returns true if a cell is meant as a recipient, even if the address is mistyped or was converted to a
    /// number.
    fn is_recipient(&self, cell: &str) -> bool {
        is_address_like(cell)
            || cell.starts_with(|first: char| first.is_ascii_alphabetic()) && self.recipient(cell).is_ok()
    }

    /// Returns true if `cells` contains both a recipient and an amount.
    fn is_payment<'c>(&self, cells: impl Iterator<Item = &'c str> + Clone) -> bool {
        let mut cells = cells.map(|cell| cell.trim().trim_matches('"'));
        cells.clone().any(|cell| Number::looks_like_amount(cell, self.units))
            && cells.any(|cell| self.is_recipient(cell))
    }
}

/// Returns true if an amount in a space-separated table is clearly a single number. For example, `12 500` is
/// not, because it could be two cells. Nor is `,5`, whose comma could be a cell separator.
fn is_one_number(cell: &str) -> bool {
    let numbers = cell.split_whitespace().filter(|word| word.starts_with(char::is_numeric));
    numbers.count() <= 1 && !cell.starts_with(',')
}

fn is_address_like(cell: &str) -> bool {
    let text = trim_pasted(cell);
    text.starts_with("0x") && text.chars().all(char::is_alphanumeric) || is_mangled_address(&text)
}

/// Returns the text of the address that a cell is meant to hold, and adds a missing `0x`.
fn address_with_optional_prefix(cell: &str) -> Option<String> {
    let text = trim_pasted(cell);
    if text.len() == 40 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Some(format!("0x{text}"));
    }
    // A transaction id is no address, but an address that lacks a digit is a mistyped one.
    let is_address = is_address_like(cell) && (is_mangled_address(&text) || (38..=46).contains(&text.len()));
    is_address.then_some(text)
}

/// Shortens and quotes a cell's text for use in a message.
fn quote(cell: &str) -> String {
    escape_and_quote(&escape_and_truncate(cell))
}

/// Removes the empty cells of each row, and those of the columns that only count the rows.
fn remove_meaningless_cells(rows: &mut [Row]) {
    for column in 0..rows.first().map_or(0, |row| row.cells.len()) {
        if counts_rows(rows.iter().map(|row| row.cells.get(column).map_or("", String::as_str))) {
            rows.iter_mut().for_each(|row| row.cells[column].clear());
        }
    }
    rows.iter_mut().for_each(|row| row.cells.retain(|cell| !cell.is_empty()));
}

/// Returns true if `cells` number all rows from 0 or from 1, in any order. Other numbers may be those of invoices.
fn counts_rows<'a>(cells: impl Iterator<Item = &'a str>) -> bool {
    let Ok(mut numbers) = cells.map(str::parse).collect::<Result<Vec<usize>, _>>() else { return false };
    numbers.sort_unstable();
    numbers.first().is_some_and(|first| *first <= 1)
        && numbers.array_windows().all(|[one, next]| next - one == 1)
}
