//! Chooses the columns of a table that has a header, from their titles and the cells of all rows.
//!
//! No list of suspicious titles can be complete, so every second column of numbers is a *rival* of the amounts, unless
//! it is known to be harmless. Only the user can decide between rivals.

use std::collections::BTreeMap;

use serde_json::json;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};

use super::number::format_total;
use super::records::Record;
use super::titles::{Titles, is_closed_status, is_like_a_symbol};
use super::{Reader, address_with_optional_prefix, counts_rows, format_row_ranges, is_address_like, quote};

/// The maximum number of columns or statuses that an error lists.
const MOST_LISTED: usize = 20;

/// A header and the rows below it.
pub(super) struct Columns<'a> {
    pub(super) header: &'a Record,
    pub(super) titles: &'a Titles,
    pub(super) rows: Vec<Record>,
    pub(super) reader: &'a Reader<'a>,
}

impl Columns<'_> {
    /// Chooses the column of recipients. The content matters, because a `recipient` column may hold people's names,
    /// and an `address` column postal addresses.
    pub(super) fn recipient(&self) -> Outcome<usize> {
        let tests: [&dyn Fn(&str) -> bool; 2] = [&is_address_like, &|cell| self.reader.is_recipient(cell)];
        for test in tests {
            for mut columns in self.titles.recipient_columns() {
                columns.retain(|column| self.cells(*column).any(test));
                if !columns.is_empty() {
                    return self.only_recipient(&columns);
                }
            }
        }
        if let Some(column) = self.titles.recipient_columns().concat().first() {
            return Ok(*column);
        }

        let mut columns = self.titles.possible_recipient_columns();
        columns.retain(|column| self.cells(*column).any(|cell| address_with_optional_prefix(cell).is_some()));
        self.only_recipient(&columns)
    }

    /// Chooses the column of amounts, and fails if another column could be meant.
    pub(super) fn amount(&self, to: usize) -> Outcome<usize> {
        if let Some(title) = self.reader.amount_title {
            let problem = match self.titles.columns_titled(title)[..] {
                [column] if column != to => return Ok(column),
                [] => "no column has the title",
                [_] => "the recipients are under the title",
                _ => "several columns have the title",
            };
            return Err(self.choice_error(&format!("{problem} {}", quote(title)), self.with_numbers(to)));
        }

        let titled = self.titles.amount_columns();
        let is_harmless = |column: usize| {
            // A 0, or a 1 in the only row, could be an amount.
            let can_count = column == 0 || self.rows.len() > 1 && self.cells(column).all(|cell| cell != "0");
            self.titles.is_label(column) || can_count && counts_rows(self.cells(column))
        };
        let mut candidates = self.with_numbers(to);
        candidates.retain(|column| titled.contains(column) || !is_harmless(*column));
        match (&titled[..], &candidates[..]) {
            ([column, ..], []) => Ok(*column),
            (_, [column]) if titled.contains(column) => Ok(*column),
            (_, [] | [_]) => Err(self.choice_error("no column of numbers is called amount", candidates)),
            _ => Err(self.choice_error("several columns may hold amounts", candidates)),
        }
    }

    /// Rejects a table whose rows differ in their status, or whose status says that nothing is owed.
    pub(super) fn require_open_status(&self) -> Outcome<()> {
        for column in self.titles.status_columns() {
            let title = self.header.cell(column);
            let mut statuses: BTreeMap<String, Vec<usize>> = BTreeMap::new();
            for row in &self.rows {
                statuses.entry(row.cell(column).to_lowercase()).or_default().push(row.number);
            }
            // Under a title such as `Paid`, numbers other than 0 and 1 are amounts, which `Self::amount` checks.
            let has_flags = self.cells(column).all(|cell| ["", "0", "1"].contains(&cell));
            let has_amounts =
                !title.to_lowercase().contains("status") && self.has_numbers(column) && !has_flags;
            let is_open =
                statuses.len() < 2 && !statuses.keys().any(|status| is_closed_status(title, status));
            if has_amounts || is_open {
                continue;
            }

            let mut message = format!("by column {}, some rows may not be owed:", quote(title));
            for (status, rows) in statuses.into_iter().take(MOST_LISTED) {
                message += &format!("\n  {} in {}", quote(&status), format_row_ranges(rows));
            }
            return Err(Failure::usage(codes::BAD_TABLE, message)
                .hint("delete the rows that are paid or cancelled; if all other rows are owed, give this column another title, such as info"));
        }
        Ok(())
    }

    /// Returns true if the column after the amount holds row numbers, and not the fractions of amounts that were split at
    /// a decimal comma: it has only integers, and either they count the rows, or some amount has a decimal point.
    pub(super) fn has_row_numbers_after(&self, amount: usize) -> bool {
        let has_integers =
            self.rows.len() > 1 && self.cells(amount + 1).all(|cell| cell.parse::<u32>().is_ok());
        has_integers
            && (counts_rows(self.cells(amount + 1)) || self.cells(amount).any(|cell| cell.contains('.')))
    }

    fn only_recipient(&self, columns: &[usize]) -> Outcome<usize> {
        let titles: Vec<_> = columns.iter().map(|column| self.header.describe_column(*column)).collect();
        let problem = match columns {
            [column] => return Ok(*column),
            [] => "no column has the title \"to\", or holds the recipients' addresses".to_owned(),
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

    fn with_numbers(&self, to: usize) -> Vec<usize> {
        (0..self.header.width()).filter(|column| *column != to && self.has_numbers(*column)).collect()
    }

    /// Returns true if a cell is meant as an amount, even in a form that cannot be paid, such as `600,-`, `600 UNI` or a
    /// formula.
    fn has_numbers(&self, column: usize) -> bool {
        let is_titled_amount = self.header.cell(column).to_lowercase().contains("amount");
        self.cells(column).any(|cell| {
            let number = cell
                .rsplit_once(' ')
                .filter(|(_, unit)| is_like_a_symbol(unit))
                .map_or(cell, |(number, _)| number);
            let has_digit = cell.contains(|character: char| character.is_ascii_digit());
            self.reader.is_amount_of_any_asset(cell)
                || self.reader.is_amount_of_any_asset(number.trim_end_matches(['.', ',', '-']))
                || has_digit && (is_titled_amount || cell.starts_with('='))
        })
    }

    fn cells(&self, column: usize) -> impl Iterator<Item = &str> {
        self.rows.iter().map(move |row| row.cell(column))
    }
}
