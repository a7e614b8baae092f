//! Parses tables of recipients and amounts, as spreadsheets export them.
//!
//! Parsing yields either the payments that the author meant, or errors with row numbers. Nothing is guessed:
//! a row with a payment is never skipped, and an ambiguous number is rejected.
//!
//! - [`mod@records`] decodes the file and splits it into rows and cells.
//! - [`layout`] finds the separator, the header, and the columns of recipients, amounts and notes.
//! - [`titles`] interprets column titles.
//! - [`assets`] determines the asset and unit of each row.
//! - [`number`] parses amounts with decimal commas, thousands separators and units.
//! - [`faults`] collects errors by row.
//! - [`mod@write`] writes CSV files that spreadsheets can open safely.

mod assets;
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
}

/// A parser for tables of payments.
pub struct Reader<'a> {
    units: &'a Units,
    tokens: Option<&'a Tokens<'a>>,
    decimal: Option<Mark>,
    most_rows: usize,
    /// True if the caller uses [`Row::name`] and [`Row::cells`]. The column of names is then not reported as ignored.
    keeps_names: bool,
    resolve: &'a dyn Fn(&str) -> Outcome<Address>,
    /// A cache of resolved account names, because each lookup reads the wallet's files.
    resolved: RefCell<HashMap<String, Outcome<Address>>>,
}

/// A parsed row whose amount cannot be evaluated until the table's decimal mark is known.
struct Candidate {
    number: usize,
    to: Option<Address>,
    amount: Amount,
    note: String,
    name: String,
    /// The non-empty cells other than the recipient and the amount, each with its column.
    cells: Vec<(usize, String)>,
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
        Self {
            units,
            tokens: None,
            decimal,
            most_rows,
            keeps_names: false,
            resolve,
            resolved: RefCell::default(),
        }
    }

    /// Allows rows to pay in tokens, which are looked up through `tokens`.
    pub fn with_tokens(self, tokens: &'a Tokens<'a>) -> Self {
        Self { tokens: Some(tokens), ..self }
    }

    /// Reads what the table calls each recipient into [`Row::name`], and all further cells into [`Row::cells`].
    pub fn with_names(self) -> Self {
        Self { keeps_names: true, ..self }
    }

    /// Parses the text of a table. Errors in individual rows are collected in the result.
    ///
    /// # Errors
    /// Fails if the columns cannot be identified, or if the table has no rows or too many.
    pub fn read(&self, text: &str) -> Outcome<Table> {
        let layout = Layout::detect(text, self)?;
        let mut table = Table::default();
        let candidates = self.parse_rows(text, &layout, &mut table)?;
        if candidates.is_empty() && table.faults.is_empty() {
            return Err(layout::no_rows_error());
        }
        let marks =
            Marks::detect(self.decimal, candidates.iter().map(|row| (row.number, &row.amount.number)));
        let has_tokens = candidates.iter().any(|row| row.amount.token.is_some());
        let counting = counting_columns(&candidates);
        for Candidate { number, to, amount, note, name, cells } in candidates {
            let cells = cells
                .into_iter()
                .filter(|(column, _)| !counting.contains(column))
                .map(|(_, cell)| cell)
                .collect();
            let token = amount.token;
            match amount.number.value(&marks) {
                // Do not assume the native coin, because an empty cell may mean "as above".
                Ok(_) if has_tokens && !amount.is_stated => {
                    let failure = Failure::usage(
                        codes::BAD_ROW,
                        "this row names no asset, but other rows name a token",
                    );
                    table.faults.add(number, failure.hint("write SYN, or the token, in each row"));
                }
                Ok(amount) => {
                    table.rows.extend(to.map(|to| Row { number, to, token, amount, note, name, cells }));
                }
                Err(failure) => table.faults.add(number, failure),
            }
        }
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
                    let failure =
                        Failure::usage(codes::FOREIGN_UNIT, "this title may give the amounts another unit");
                    table.faults.add(
                        row.number,
                        failure.hint("call the amounts' column `amount (base units)`, or delete the row"),
                    );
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
                matches!(role, Role::Ignored | Role::Note)
                    && layout.note != Some(*column)
                    && self.name_column(layout, &row) != Some(*column)
                    && self.units.decimals_of(cell).is_none()
            });
            columns.extend(unread.map(|(column, ..)| column));
            candidates.extend(self.parse_row(layout, &row, table));
        }
        // A unit in a caption is harmless if the header or a column states the asset of every row.
        let has_column = layout.has_role(Role::Asset) || layout.has_role(Role::Contract);
        let are_stated =
            !layout.units.is_empty() || has_column && candidates.iter().all(|row| row.amount.is_stated);
        if let Some((number, failure)) = other_unit
            && !are_stated
        {
            table.faults.add(number, failure);
        }
        table.ignored = columns.into_iter().map(|column| layout.describe_column(column)).collect();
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
        if table.doubt.is_none() && layout.note == Some(layout.amount + 1) {
            table.doubt = layout.rejoin_split_amount(record).map(|joined| {
                format!(
                    "row {number} pays {}; if it means {joined}, put that in quotes",
                    record.cell(layout.amount)
                )
            });
        }
        let to =
            self.recipient_of_row(layout, record).map_err(|failure| table.faults.add(number, failure)).ok();
        let amount = self.amount(layout, record).map_err(|failure| table.faults.add(number, failure)).ok()?;
        let cell = record.cell(layout.amount);
        if table.doubt.is_none() && amount.number.may_be_rounded(cell) {
            table.doubt = Some(format!(
                "row {number} pays exactly {}, which a spreadsheet may have rounded",
                quote(cell)
            ));
        }
        let next = layout
            .other_cells(record)
            .find(|(column, role, _)| *column == layout.amount + 1 && *role == Role::Ignored);
        if let Some((column, _, cell)) = next.filter(|(.., cell)| {
            !amount.is_stated && is_like_a_symbol(cell) && self.units.decimals_of(cell).is_none()
        }) {
            table.doubt.get_or_insert_with(|| {
                format!(
                    "row {number} pays {}, although {} in {} may name a token",
                    self.units.main(),
                    quote(cell),
                    layout.describe_column(column)
                )
            });
        }
        let note = layout.note.map_or("", |column| record.cell(column)).to_owned();
        let name = self.name_column(layout, record).map_or("", |column| record.cell(column)).to_owned();
        let filled = layout.other_cells(record).filter(|(.., cell)| self.keeps_names && !cell.is_empty());
        let cells = filled.map(|(column, _, cell)| (column, cell.to_owned())).collect();
        Some(Candidate { number, to, amount, note, name, cells })
    }

    /// Returns the column with the recipient's name: one with a title such as `name`, or else a `recipient` column of labels.
    fn name_column(&self, layout: &Layout, record: &Record) -> Option<usize> {
        if !self.keeps_names {
            return None;
        }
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
            return fault(
                codes::BAD_ROW,
                "a quote is not closed, so the next rows are inside a cell",
                "close the quote",
            );
        }
        // Paying the row could pay someone who has left, and skipping it could drop an invoice such as `#17`.
        if let Some(mark) = layout.comment_mark(record, self) {
            return fault(
                codes::BAD_ROW,
                &format!("this row begins with {mark}, so it may be commented out"),
                "delete a row that is not wanted; otherwise remove the mark, or put another column first",
            );
        }
        if record.number < layout.first_row {
            return match layout.header {
                Some(_) => fault(
                    codes::BAD_ROW,
                    "this row looks like a payment, but is above the header",
                    "move the header up, or delete the row",
                ),
                None => fault(
                    codes::BAD_ROW,
                    "this row looks like a payment, but has another form than the rows below",
                    ONE_FORM,
                ),
            };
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
        if layout.header.is_some() && filled > layout.width {
            let message = format!("this row has {filled} cells, but the header has {}", layout.width);
            return fault(codes::BAD_ROW, &message, "put a cell that contains the separator in quotes");
        }
        if record.cells().any(is_total) && !self.is_recipient(record.cell(layout.to)) {
            return fault(
                codes::TOTAL_ROW,
                "this is a row of totals, not a payment",
                "delete rows of totals",
            );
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
            let names_recipient = layout.other_recipients.contains(&column) || layout.names.contains(&column);
            let has_no_meaning =
                role == Role::Ignored && layout.note != Some(column) && !layout.payers.contains(&column);
            let other = match other_address {
                // Whatever its title, this column may hold the contact's new address.
                Some(address) if names_recipient || has_no_meaning => self.recipient(&address)?,
                None if names_recipient && self.is_recipient(other_cell) => self.recipient(other_cell)?,
                _ => continue,
            };
            if other != to {
                let message = format!(
                    "{} means {}, but {} means {}",
                    layout.describe_column(layout.to),
                    format_address(&to),
                    layout.describe_column(column),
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

/// Returns the columns that number all rows from 0 or from 1, in any order. Other numbers may be those of invoices.
fn counting_columns(rows: &[Candidate]) -> Vec<usize> {
    let counts_rows = |column: &usize| {
        let number =
            |row: &Candidate| row.cells.iter().find(|(own, _)| own == column)?.1.parse::<usize>().ok();
        let Some(mut numbers) = rows.iter().map(number).collect::<Option<Vec<_>>>() else { return false };
        numbers.sort_unstable();
        numbers[0] <= 1 && numbers.array_windows().all(|[one, next]| next - one == 1)
    };
    rows.first()
        .into_iter()
        .flat_map(|row| &row.cells)
        .map(|(column, _)| *column)
        .filter(counts_rows)
        .collect()
}
