//! Collects the errors in a table's rows, so that the user can fix all of them at once.

use std::collections::HashMap;

use serde_json::json;
use synod_client::failure::{Failure, Outcome};

use crate::text::count;

/// The maximum number of row errors that are printed in full. For the rest, only the row numbers are listed;
/// `--json` includes every error.
const MAX_LISTED: usize = 200;
/// The maximum number of equal errors that are printed one by one.
const MAX_REPEATED: usize = 3;

/// The errors found in a table, each with its row number.
#[derive(Debug, Default)]
pub struct Faults(Vec<(usize, Failure)>);

impl Faults {
    /// Records an error in the given row.
    pub fn add(&mut self, row: usize, failure: Failure) {
        self.0.push((row, failure));
    }

    /// Returns true if no errors have been recorded.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Rejects the table in `file` if any of its rows has an error.
    ///
    /// # Errors
    /// Returns one failure that lists all row errors, and carries the code of the first.
    pub fn demand_none(mut self, file: &str) -> Outcome<()> {
        self.0.sort_by_key(|(row, _)| *row);
        let Some((_, first)) = self.0.first() else { return Ok(()) };
        let mut message = format!("{file} has {}, so nothing was done:", count(self.0.len() as u64, "fault"));
        let mut equal_rows: HashMap<String, Vec<usize>> = HashMap::new();
        for (row, failure) in &self.0 {
            equal_rows.entry(without_numbers(failure)).or_default().push(*row);
        }
        let mut distinct = self.0.iter().filter_map(|(row, failure)| {
            let rows = &equal_rows[&without_numbers(failure)];
            let repeats = if rows.len() > MAX_REPEATED { &rows[1..] } else { &[] };
            (repeats.is_empty() || rows[0] == *row).then_some((*row, failure, repeats))
        });

        let mut hints: Vec<&str> = Vec::new();
        for (row, failure, repeats) in distinct.by_ref().take(MAX_LISTED) {
            message += &format!("\n  row {row}: {failure}");
            if !repeats.is_empty() {
                let rows = format_row_ranges(repeats.iter().copied());
                message += &format!("\n    and {} more like it, in {rows}", repeats.len());
            }
            // Print each hint only once, below the first error to which it applies.
            if let Some(hint) = failure.next_step().filter(|hint| !hints.contains(hint)) {
                message += &format!("\n    {hint}");
                hints.push(hint);
            }
        }
        let omitted: Vec<usize> = distinct.map(|(row, ..)| row).collect();
        if !omitted.is_empty() {
            message += &format!("\n  and more in {}", format_row_ranges(omitted));
        }
        let detail = |(row, failure): &(usize, Failure)| json!({"row": row, "code": failure.code(), "message": failure.to_string(), "hint": failure.next_step()});
        Err(Failure::new(first.exit(), first.code().to_owned(), message)
            .hint("fix these rows, and run the command again")
            .details(json!({"faults": self.0.iter().map(detail).collect::<Vec<_>>()})))
    }
}

/// Returns an error's message without its numbers, so that one mistake in rows with different amounts is one error.
/// Names and addresses keep their digits.
fn without_numbers(failure: &Failure) -> String {
    let is_number = |word: &str| {
        let word = word.trim_start_matches(|sign: char| !sign.is_alphanumeric());
        word.starts_with(char::is_numeric) && !word.starts_with("0x")
    };
    failure.to_string().split(' ').filter(|word| !is_number(word)).collect()
}

/// Formats ascending row numbers as ranges, such as `row 2` or `rows 2-5, 9`.
pub fn format_row_ranges(rows: impl IntoIterator<Item = usize>) -> String {
    let mut rows: Vec<usize> = rows.into_iter().collect();
    rows.dedup();
    let format_range = |run: &[usize]| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => run[0].to_string(),
    };
    let runs: Vec<String> = rows.chunk_by(|row, next| row + 1 == *next).map(format_range).collect();
    format!("{} {}", if rows.len() == 1 { "row" } else { "rows" }, runs.join(", "))
}
