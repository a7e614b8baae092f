//! Chooses the columns of a table that has a header, from their titles and the cells of all rows.
//!
//! No list of suspicious titles can be complete, so every second column of numbers is a *rival* of the amounts, unless
//! it is known to be harmless. Only the user can decide between rivals.

use std::collections::{BTreeMap, HashSet};

use serde_json::json;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};

use super::layout::Layout;
use super::number::format_total;
use super::records::{Record, records};
use super::titles::{
    self, AMOUNT_DETAILS, NAMES, NOTES, RECEIVERS, RECIPIENTS, Role, has_any_word, list_contains_word,
};
use super::{Reader, counts_rows, format_row_ranges, is_address_like, quote};

/// The maximum number of columns or statuses that an error lists.
const MOST_LISTED: usize = 20;

/// A header and the rows below it.
struct Columns<'a> {
    header: &'a Record,
    titles: Vec<String>,
    rows: Vec<Record>,
    reader: &'a Reader<'a>,
}

/// Returns the layout of the table that begins with `header`.
pub(super) fn layout(text: &str, separator: u8, header: &Record, reader: &Reader<'_>) -> Outcome<Layout> {
    if ["result", "transaction", "block"].iter().all(|title| !header.columns_titled(&[title]).is_empty()) {
        let message = "this file holds the results of a run, and is no list of payments";
        let hint = "pay the original list; `synod wallet resume --run NAME` pays what a run still owes";
        return Err(Failure::usage(codes::BAD_TABLE, message).hint(hint));
    }

    // The parser reports a row with too many cells, whose columns are shifted.
    let fits_header = |row: &Record| (2..=header.width()).contains(&row.filled_width());
    let rows = records(text, separator)
        .filter(|row| row.number > header.number && fits_header(row) && !row.cells().eq(header.cells()));
    let titles = header.cells().map(titles::normalise).collect();
    let mut columns = Columns { header, titles, rows: rows.take(reader.most_rows).collect(), reader };
    let to = columns.recipient()?;
    // It also reports a row of totals, which would count twice here.
    columns.rows.retain(|row| reader.is_recipient(row.cell(to)));
    columns.require_open_status()?;
    let amount = columns.amount(to)?;

    let title = header.cell(amount);
    let mut units = titles::units_in(title, reader);
    // The user's choice vouches for an unknown word such as `Wages`, but not for a foreign unit.
    if reader.amount_title.is_some() {
        units.retain(|word| titles::is_written_as_unit(word, title, reader));
    }
    let roles: Vec<Role> = columns.titles.iter().map(|title| Role::of(title)).collect();
    let states_assets = |(column, role): (usize, &Role)| {
        *role == Role::Contract || *role == Role::Asset && !columns.cells(column).any(str::is_empty)
    };
    let mut name_columns = header.columns_titled(&[NAMES, RECIPIENTS, RECEIVERS].concat());
    let name = name_columns.iter().copied().find(|column| {
        *column != to
            && !columns.titles[*column].contains("address")
            && !columns.cells(*column).any(is_address_like)
    });
    // The only column of addresses may be the approvers', beside a column of the recipients' names.
    if header.columns_titled(&[RECIPIENTS, RECEIVERS].concat()).is_empty() {
        name_columns.extend((0..roles.len()).filter(|column| roles[*column] == Role::Ignored));
    }
    Ok(Layout {
        separator,
        header: header.clone(),
        first_row: header.number + 1,
        width: header.width(),
        to,
        name,
        name_columns,
        amount,
        note: roles.iter().position(|role| *role == Role::Note),
        states_every_asset: !units.is_empty() || roles.iter().enumerate().any(states_assets),
        has_unused_id: roles.contains(&Role::Standard) && columns.is_unused_id(amount + 1),
        roles,
        units,
        is_in_smallest_unit: titles::names_smallest_unit(title),
    })
}

impl Columns<'_> {
    /// Chooses the column of recipients. The content matters, because a `recipient` column may hold people's names,
    /// and an `address` column postal addresses.
    fn recipient(&self) -> Outcome<usize> {
        let titled = [RECIPIENTS, RECEIVERS].map(|titles| self.header.columns_titled(titles));
        let tests: [&dyn Fn(&str) -> bool; 2] = [&is_address_like, &|cell| self.reader.is_recipient(cell)];
        for test in tests {
            for mut columns in titled.clone() {
                columns.retain(|column| self.cells(*column).any(test));
                if !columns.is_empty() {
                    let column = self.only_recipient(&columns)?;
                    columns.extend(self.rival_recipients(column));
                    return self.only_recipient(&columns);
                }
            }
        }
        if let Some(column) = titled.concat().first() {
            return Ok(*column);
        }

        let is_neutral = |title: &str| Role::of(title) == Role::Ignored && !has_any_word(title, NOTES);
        let mut columns = self.titled(|title| is_neutral(title) || !titles::excludes_recipients(title));
        columns.retain(|column| self.cells(*column).any(is_address_like));
        // A column with a doubtful title is never paid, but it keeps another column from being the only one.
        if columns.iter().all(|column| !is_neutral(&self.titles[*column])) {
            columns.clear();
        }
        // An address that repeats is more likely an approver or a contract, beside names that the wallet does not know.
        if let [column] = columns[..]
            && self.used_column_count() > 2
        {
            let mut seen = HashSet::new();
            if !self
                .cells(column)
                .filter(|cell| is_address_like(cell))
                .all(|cell| seen.insert(cell.to_lowercase()))
            {
                columns.clear();
            }
        }
        self.only_recipient(&columns)
    }

    /// Returns the columns whose titles may name the recipients as well as that of `chosen` does, and whose addresses
    /// differ from it. A `wallet` column beside `to` is no rival, because it is commonly the payer's.
    fn rival_recipients(&self, chosen: usize) -> Vec<usize> {
        let is_vague = self.header.columns_titled(&["address", "wallet address", "wallet"]).contains(&chosen);
        let mut rivals = if is_vague {
            self.header.columns_titled(&[RECEIVERS, NAMES].concat())
        } else {
            self.header.columns_titled(&["receiver", "receiver address"])
        };
        rivals.retain(|rival| {
            self.rows.iter().any(|row| {
                let cells = [row.cell(chosen), row.cell(*rival)];
                cells.into_iter().all(is_address_like) && !cells[0].eq_ignore_ascii_case(cells[1])
            })
        });
        rivals
    }

    /// Chooses the column of amounts, and fails if another column could be meant.
    fn amount(&self, to: usize) -> Outcome<usize> {
        // The column with the clearest title is the one to pay, even if it is empty.
        let tests: [fn(&str) -> bool; 3] =
            [|title| title == "amount", |title| has_any_word(title, "amount"), titles::is_amount_title];
        let titled = tests.into_iter().map(|test| self.titled(test)).find(|found| !found.is_empty());
        let titled = titled.unwrap_or_default();
        let mut candidates = Vec::from_iter(0..self.titles.len());
        candidates.retain(|column| {
            let is_amount =
                |cell: &str| self.titles[*column].contains("amount") && cell.contains(char::is_numeric);
            *column != to && self.cells(*column).any(|cell| self.reader.is_number(cell) || is_amount(cell))
        });
        if let Some(title) = self.reader.amount_title {
            let problem = match self.header.columns_titled(&[title])[..] {
                [column] if column != to => return Ok(column),
                [] => "no column has the title",
                [_] => "the recipients are under the title",
                _ => "several columns have the title",
            };
            return Err(self.choice_error(&format!("{problem} {}", quote(title)), candidates));
        }

        candidates.retain(|column| titled.contains(column) || !self.is_harmless(*column));
        // An empty `Due` means that nothing is owed, so it must not yield to the numbers in another column.
        if candidates.iter().any(|column| titled.contains(column)) {
            let mut rivals = self.titled(|title| !AMOUNT_DETAILS.contains(&title));
            rivals.retain(|column| titled.contains(column) || self.may_say_nothing_is_owed(*column));
            candidates.extend(rivals);
            candidates.sort_unstable();
            candidates.dedup();
        }
        match (&titled[..], &candidates[..]) {
            ([column, ..], []) => Ok(*column),
            (_, [column]) if titles::is_closed_status(&self.titles[*column]) => {
                Err(self.choice_error("these amounts may have been paid already", candidates))
            }
            (_, [column]) if titled.contains(column) => Ok(*column),
            (_, [] | [_]) => Err(self.choice_error("no column of numbers is called amount", candidates)),
            _ => Err(self.choice_error("several columns may hold amounts", candidates)),
        }
    }

    /// Returns true if a column is blank, and has a title such as `Due` or `Balance`.
    fn may_say_nothing_is_owed(&self, column: usize) -> bool {
        let is_blank =
            |cell: &str| cell.is_empty() || list_contains_word("- -- – — n/a n.a. #n/a nil none", cell);
        titles::describes_debt(&self.titles[column]) && self.cells(column).all(is_blank)
    }

    /// Returns true if a column's numbers label or count the rows, or are part of a remark such as `10 GB`.
    fn is_harmless(&self, column: usize) -> bool {
        let title = &self.titles[column];
        // A 0, or a 1 in the only row, could be an amount.
        let can_count = column == 0 || self.rows.len() > 1 && self.cells(column).all(|cell| cell != "0");
        // Amounts such as 1 and 2 under `Paid` only happen to count the rows, unlike those under `Payment #`.
        let may_be_money = titles::may_describe_money(title) && !self.header.cell(column).contains('#');
        titles::is_label(title)
            || list_contains_word(NOTES, title) && self.cells(column).all(|cell| self.reader.is_remark(cell))
            || can_count && !may_be_money && counts_rows(self.cells(column))
    }

    /// Returns true if a column with a title such as `Paid` marks a row as paid. Every entry does, except for partial
    /// payments, which [`Self::amount`] checks. They must be valid amounts, and at least one must differ from 1.
    fn has_set_flag(&self, column: usize) -> bool {
        let title = &self.titles[column];
        let value = |cell: &str| cell.replace(',', ".").parse::<f64>().ok();
        let is_unset =
            |cell: &str| value(cell) == Some(0.0) || list_contains_word("no n n/a false - –", cell);
        let is_one = |cell: &str| value(cell) == Some(1.0) && !["1,000", "1.000"].contains(&cell);
        let entries = || self.cells(column).filter(|cell| !cell.is_empty() && !is_unset(cell));

        let may_hold_amounts = has_any_word(title, "paid settled refunded")
            && !has_any_word(title, "date on at")
            && !titles::is_label(title);
        let are_amounts = entries().all(|cell| self.reader.has_known_unit(cell) == Some(true));
        let are_partial_payments = may_hold_amounts && are_amounts && !entries().all(is_one);
        entries().next().is_some() && !are_partial_payments
    }

    /// Returns true if a column with a title such as `Invoice paid` says "yes" in a row.
    fn confirms_payment(&self, column: usize) -> bool {
        let title = &self.titles[column];
        let is_yes = |cell: &str| list_contains_word("yes y true x ✓ ✔ ✅", cell);
        // Under `To be paid`, "yes" in every row closes none.
        let is_all_open = !titles::is_closed_status(title) && self.cells(column).all(is_yes);
        titles::words(title).any(titles::is_closed_word) && self.cells(column).any(is_yes) && !is_all_open
    }

    /// Returns true if a column holds the ids of earlier transactions. 32-byte values in every row may be references
    /// instead, unless the title says otherwise.
    fn has_transaction_ids(&self, column: usize) -> bool {
        let names_transaction = has_any_word(&self.titles[column], "tx txn transaction transactionid");
        self.cells(column).any(is_hash) && (names_transaction || !self.cells(column).all(is_hash))
    }

    /// Returns true if a column's cells say that some rows may not be owed.
    fn may_close_rows(&self, column: usize) -> bool {
        let title = &self.titles[column];
        if titles::is_flag_title(title) {
            return self.has_set_flag(column);
        }
        let is_free_text = has_any_word(title, NOTES) || has_any_word(title, "info name");
        if !is_free_text && (self.confirms_payment(column) || self.has_transaction_ids(column)) {
            return true;
        }

        let statuses = || self.cells(column).map(str::to_lowercase);
        let has_closed_status = || statuses().any(|status| titles::is_closed_status(&status));
        let is_status = title.contains("status")
            || title == "result"
            || has_any_word(title, "state") && has_closed_status()
            || !is_free_text && self.cells(column).any(titles::is_closing_mark);
        is_status && (statuses().collect::<HashSet<_>>().len() > 1 || has_closed_status())
    }

    /// Rejects a table whose rows differ in their status, or whose status says that nothing is owed.
    fn require_open_status(&self) -> Outcome<()> {
        let Some(column) = (0..self.titles.len()).find(|column| self.may_close_rows(*column)) else {
            return Ok(());
        };
        let mut statuses: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for row in &self.rows {
            statuses.entry(row.cell(column).to_lowercase()).or_default().push(row.number);
        }

        let title = self.header.cell(column);
        let mut message = format!("by column {}, some rows may not be owed:", quote(title));
        for (status, rows) in statuses.into_iter().take(MOST_LISTED) {
            message += &format!("\n  {} in {}", quote(&status), format_row_ranges(rows));
        }
        Err(Failure::usage(codes::BAD_TABLE, message)
            .hint("delete the rows that are paid or cancelled; if all other rows are owed, give this column another title, such as info"))
    }

    /// Returns true if `column`, which follows the amount, is an id that does not number the rows. Row numbers are
    /// integers that count the rows, or stand beside an amount with a decimal point.
    fn is_unused_id(&self, column: usize) -> bool {
        let has_integers = self.rows.len() > 1 && self.cells(column).all(|cell| cell.parse::<u32>().is_ok());
        let follows_point = self.cells(column - 1).any(|cell| cell.contains('.'));
        let numbers_rows = has_integers && (counts_rows(self.cells(column)) || follows_point);
        ["", "id"].contains(&self.header.cell(column).to_lowercase().as_str()) && !numbers_rows
    }

    fn only_recipient(&self, columns: &[usize]) -> Outcome<usize> {
        let titles: Vec<_> = columns.iter().map(|column| self.header.describe_column(*column)).collect();
        let problem = match columns {
            [column] => return Ok(*column),
            [] => "no column has the title \"to\", or holds a different address in each row".to_owned(),
            _ => format!("several columns hold recipients: {}", titles.join(" and ")),
        };
        Err(Failure::usage(codes::BAD_TABLE, format!("row {}: {problem}", self.header.number))
            .hint("give only the recipients' column the title to, and other addresses a title such as info"))
    }

    /// Lists the `candidates` with their totals. The details have their titles, so that a caller can offer the choice.
    fn choice_error(&self, problem: &str, candidates: Vec<usize>) -> Failure {
        let mut message = format!("row {}: {problem}", self.header.number);
        let mut details = Vec::new();
        for column in candidates.into_iter().take(MOST_LISTED) {
            let total = format_total(self.cells(column), self.reader.decimal);
            let shown = total.as_deref().unwrap_or("unclear");
            message += &format!("\n  {}: total {shown}", self.header.describe_column(column));
            details.push(json!({"title": self.header.cell(column), "total": total}));
        }
        Failure::usage(codes::BAD_TABLE, message)
            .hint("give the column to pay the title amount, and delete the other columns of numbers")
            .details(json!({"amount_columns": details}))
    }

    /// Counts the columns that have a title or a cell, unlike the column after a trailing separator.
    fn used_column_count(&self) -> usize {
        let is_used = |column: &usize| {
            !self.header.cell(*column).is_empty() || self.cells(*column).any(|cell| !cell.is_empty())
        };
        (0..self.titles.len()).filter(is_used).count()
    }

    fn titled(&self, test: impl Fn(&str) -> bool) -> Vec<usize> {
        (0..self.titles.len()).filter(|column| test(&self.titles[*column])).collect()
    }

    fn cells(&self, column: usize) -> impl Iterator<Item = &str> {
        self.rows.iter().map(move |row| row.cell(column))
    }
}

/// Returns true if `cell` has 32 bytes in hexadecimal, as a transaction id does.
fn is_hash(cell: &str) -> bool {
    let digits = cell.strip_prefix("0x").unwrap_or(cell);
    digits.len() == 64 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
}
