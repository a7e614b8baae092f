//! Parses tables of recipients and amounts, as spreadsheets export them.
//!
//! Parsing yields either the payments that the author meant, or errors with row numbers. Nothing is guessed:
//! a row with a payment is never skipped, and an ambiguous number is rejected. Every step recognises recipients with
//! `Reader::is_recipient` and numbers with `Reader::is_number`, so that no step overlooks a cell that another would pay.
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
use self::layout::Layout;
pub use self::number::Mark;
use self::number::{TableMark, is_mangled_address};
#[doc(hidden)]
pub use self::records::decode_text;
pub use self::records::read_text;
use self::records::{PAIRS, Record, records};
use self::titles::{NOTES, Role, has_any_word, is_like_a_symbol};
use crate::names::{address_in, trim_pasted};
use crate::text::amount::Units;
use crate::text::{escape_and_quote, escape_and_truncate};

const ONE_FORM: &str = "write all payments below any header, with the same separator and the same columns";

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
        let mut payments = Vec::new();
        let mut captions = Vec::new();
        for record in records(text, layout.separator).filter(|record| !layout.is_header(record)) {
            if layout.is_caption_or_comment(&record, self) {
                if let Some(unit) = record.cells().find_map(|cell| self.other_unit_in_caption(&layout, cell))
                {
                    let message = format!("this title may give the amounts the unit {}", quote(&unit));
                    let hint = "put the unit into the amounts' own title, or delete the row";
                    table.faults.add(record.number, Failure::usage(codes::FOREIGN_UNIT, message).hint(hint));
                }
                captions.push(record.number);
            } else if payments.len() < self.most_rows {
                payments.push(record);
            } else {
                let message = format!("the table has more than {} rows", self.most_rows);
                return Err(Failure::usage(codes::TOO_MANY_ROWS, message).hint("split it into several files"));
            }
        }
        if payments.is_empty() {
            return Err(layout::no_rows_error());
        }

        table.ignored = self.unread_columns(&layout, &payments);
        if !captions.is_empty() {
            table.ignored.push(format_row_ranges(captions));
        }
        self.parse_rows(&layout, payments, &mut table);
        Ok(table)
    }

    /// Adds each of the `payments` to the table's rows or to its errors.
    fn parse_rows(&self, layout: &Layout, payments: Vec<Record>, table: &mut Table) {
        let cells_in = |column| payments.iter().map(move |record| record.cell(column));
        let amounts = payments.iter().map(|record| (record.number, record.cell(layout.amount)));
        let mark = TableMark::detect(self.decimal, amounts);
        let counters: Vec<usize> =
            (0..layout.width).filter(|column| counts_rows(cells_in(*column))).collect();

        let mut rows_without_asset = Vec::new();
        for record in payments {
            let number = record.number;
            if let Err(failure) = self.check_shape(layout, &record) {
                table.faults.add(number, failure);
                continue;
            }
            let to =
                self.recipient_of_row(layout, &record).map_err(|failure| table.faults.add(number, failure));
            let amount =
                self.amount(layout, &record, mark).map_err(|failure| table.faults.add(number, failure));
            let (Ok(to), Ok(amount)) = (to, amount) else { continue };

            if table.doubt.is_none() {
                table.doubt =
                    self.doubt(layout, &record, &amount).map(|doubt| format!("row {number} {doubt}"));
            }
            if !amount.is_stated {
                rows_without_asset.push(number);
            }
            let [note, name] = [layout.note, layout.name]
                .map(|column| column.map_or("", |column| record.cell(column)).to_owned());
            let others = layout
                .other_cells(&record)
                .filter(|(column, _, cell)| !cell.is_empty() && !counters.contains(column));
            let cells = others.map(|(.., cell)| cell.to_owned()).collect();
            table.rows.push(Row { number, to, token: amount.token, amount: amount.value, note, name, cells });
        }

        // Do not assume the native coin beside tokens, because an empty cell may mean "as above".
        if table.rows.iter().any(|row| row.token.is_some()) {
            let message = "this row names no asset, but other rows name a token";
            let hint = "write SYN, or the token, in each row";
            for number in rows_without_asset {
                table.faults.add(number, Failure::usage(codes::BAD_ROW, message).hint(hint));
            }
        }
    }

    /// Describes the columns whose cells have no effect on the `payments`.
    fn unread_columns(&self, layout: &Layout, payments: &[Record]) -> Vec<String> {
        let cells = payments.iter().flat_map(|record| layout.other_cells(record));
        let unread = cells.filter(|(column, role, cell)| {
            matches!(role, Role::Ignored | Role::Note | Role::Payer)
                && ![layout.note, layout.name].contains(&Some(*column))
                && self.units.decimals_of(cell).is_none()
        });
        let columns: BTreeSet<usize> = unread.map(|(column, ..)| column).collect();
        columns.into_iter().map(|column| layout.header.describe_column(column)).collect()
    }

    /// Says why a valid amount may not be what its author meant.
    fn doubt(&self, layout: &Layout, record: &Record, amount: &Amount) -> Option<String> {
        let cell = record.cell(layout.amount);
        let next = layout.amount + 1;
        let is_before_note = layout.note == Some(next) || has_any_word(layout.header.cell(next), NOTES);
        if let Some(joined) = layout.rejoin_split_amount(record).filter(|_| is_before_note) {
            return Some(format!("pays {cell}; if it means {joined}, put that in quotes"));
        }
        if amount.may_be_rounded {
            return Some(format!("pays exactly {}, which a spreadsheet may have rounded", quote(cell)));
        }
        let (_, role, symbol) = layout.other_cells(record).find(|(column, ..)| *column == next)?;
        let is_foreign = is_like_a_symbol(symbol) && self.units.decimals_of(symbol).is_none();
        (role == Role::Ignored && is_foreign && !amount.is_stated).then(|| {
            let column = layout.header.describe_column(next);
            format!("pays {}, although {} in {column} may name a token", self.units.main(), quote(symbol))
        })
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
            let hint = "delete an unwanted row; otherwise remove the mark, or put another column first";
            let message = format!("this row begins with {mark}, so it may be commented out");
            return fault(codes::BAD_ROW, &message, hint);
        }
        if record.number < layout.first_row {
            let message =
                "this row looks like a payment, but is above the header or differs from the rows below";
            return fault(codes::BAD_ROW, message, ONE_FORM);
        }
        if layout.separator == PAIRS && !is_one_number(record.cell(layout.amount)) {
            return fault(codes::BAD_ROW, "this row has more than a recipient and an amount", ONE_FORM);
        }
        let filled = record.filled_width();
        let is_nft = || record.cells().any(|cell| Standard::of(cell) == Some(Standard::Nft));
        let fills_id = layout.has_unused_id && !is_nft() && record.cell(layout.amount + 1) != "0";
        if let Some(joined) = layout.rejoin_split_amount(record)
            && (record.width() > layout.width || fills_id)
        {
            let message = format!("the comma in {joined} splits it into two cells");
            return fault(codes::BAD_AMOUNT, &message, "put an amount with a comma in quotes");
        }
        if layout.has_header() && filled > layout.width {
            let message = format!("this row has {filled} cells, but the header has {}", layout.width);
            return fault(codes::BAD_ROW, &message, "put a cell that contains the separator in quotes");
        }
        let is_total =
            |cell| has_any_word(cell, "total totals subtotal sum summe gesamt gesamtsumme totale totaal");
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
            let may_name_recipient = layout.name_columns.contains(&column);
            let other = match meant_address(other_cell) {
                // Beside a column of addresses, a `wallet` column of addresses may well be the payer's.
                Some(_) if is_address_like(cell) => continue,
                // Whatever its title, this column may hold the contact's new address.
                Some(address) if role == Role::Ignored => self.recipient(&address)?,
                None if may_name_recipient && self.is_recipient(other_cell) => self.recipient(other_cell)?,
                _ => continue,
            };
            if other != to {
                let describe = |column, address| {
                    format!("{} means {}", layout.header.describe_column(column), format_address(address))
                };
                let message = format!("{}, but {}", describe(layout.to, &to), describe(column, &other));
                return Err(Failure::usage(codes::BAD_ROW, message).hint(
                    "check which address is right; then correct the row or the wallet's contact, or delete the \
                     column that is not to be paid",
                ));
            }
        }
        Ok(to)
    }

    fn recipient(&self, cell: &str) -> Outcome<Address> {
        let text = trim_pasted(cell).replacen("0X", "0x", 1);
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
        // Every name begins with a letter, so other cells need no lookup.
        let may_be_name = trim_pasted(cell).starts_with(char::is_alphabetic);
        let is_ambiguous = |failure: Failure| failure.code() == codes::AMBIGUOUS_NAME;
        is_address_like(cell) || may_be_name && self.recipient(cell).err().is_none_or(is_ambiguous)
    }

    /// Returns true if `cells` contains both a recipient and an amount.
    fn is_payment<'c>(&self, cells: impl Iterator<Item = &'c str> + Clone) -> bool {
        let mut cells = cells.map(|cell| cell.trim().trim_matches('"'));
        cells.clone().any(|cell| self.is_number(cell)) && cells.any(|cell| self.is_recipient(cell))
    }
}

/// Returns true if an amount in a space-separated table is clearly a single number. For example, `12 500` is
/// not, because it could be two cells. Nor is `,5`, whose comma could be a cell separator.
fn is_one_number(cell: &str) -> bool {
    let numbers = cell.split_whitespace().filter(|word| word.starts_with(char::is_numeric));
    numbers.count() <= 1 && !cell.starts_with(',')
}

fn is_address_like(cell: &str) -> bool {
    meant_address(cell).is_some()
}

/// Returns the text of the address that a cell is meant to hold, even a mistyped one, and adds a missing `0x`.
fn meant_address(cell: &str) -> Option<String> {
    let text = trim_pasted(cell);
    if text.len() == 40 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Some(format!("0x{text}"));
    }
    // A transaction id has 64 digits.
    let has_prefix = ["0x", "0X"].iter().any(|prefix| text.starts_with(prefix)) && text.len() < 64;
    (has_prefix && text.chars().all(char::is_alphanumeric) || is_mangled_address(&text)).then_some(text)
}

/// Shortens and quotes a cell's text for use in a message.
fn quote(cell: &str) -> String {
    escape_and_quote(&escape_and_truncate(cell))
}

/// Returns true if `cells` number all rows from 0 or from 1, in any order. Other numbers may be those of invoices.
fn counts_rows<'a>(cells: impl Iterator<Item = &'a str>) -> bool {
    let Ok(mut numbers) = cells.map(str::parse).collect::<Result<Vec<usize>, _>>() else { return false };
    numbers.sort_unstable();
    numbers.first().is_some_and(|first| *first <= 1)
        && numbers.array_windows().all(|[one, next]| next - one == 1)
}
