//! Collects the problems of a table, so that its writer can mend all of them at once.

use serde_json::json;
use synod_client::failure::{Failure, Outcome};

use crate::text::count;

/// How many faults are told in words. The rows of the others are named, and `--json` has all.
const TOLD: usize = 200;

/// Failures, each with its row.
#[derive(Debug, Default)]
pub struct Faults(Vec<(usize, Failure)>);

impl Faults {
    /// Adds the problem of a row.
    pub fn add(&mut self, row: usize, failure: Failure) {
        self.0.push((row, failure));
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Refuses the table in `file` if it has a fault.
    ///
    /// # Errors
    /// One failure that names all faults, with the code of the first.
    pub fn demand_none(mut self, file: &str) -> Outcome<()> {
        self.0.sort_by_key(|(row, _)| *row);
        let Some((_, first)) = self.0.first() else { return Ok(()) };
        let mut message = format!("{file} has {}, so nothing was done:", count(self.0.len() as u64, "fault"));
        let (told, untold) = self.0.split_at(self.0.len().min(TOLD));
        let mut hints: Vec<&str> = Vec::new();
        for (row, failure) in told {
            message += &format!("\n  row {row}: {failure}");
            // A hint is given once, beside the first fault that it mends.
            if let Some(hint) = failure.next_step().filter(|hint| !hints.contains(hint)) {
                message += &format!("\n    {hint}");
                hints.push(hint);
            }
        }
        if !untold.is_empty() {
            message += &format!("\n  and more in {}", ranges(untold.iter().map(|(row, _)| *row)));
        }
        let detail = |(row, failure): &(usize, Failure)| json!({"row": row, "code": failure.code(), "message": failure.to_string(), "hint": failure.next_step()});
        Err(Failure::new(first.exit(), first.code().to_owned(), message)
            .hint("mend these rows, and run the command again")
            .details(json!({"faults": self.0.iter().map(detail).collect::<Vec<_>>()})))
    }
}

/// Rising numbers of rows as text: `row 2`, `rows 2-5, 9`.
pub fn ranges(rows: impl IntoIterator<Item = usize>) -> String {
    let mut rows: Vec<usize> = rows.into_iter().collect();
    rows.dedup();
    let told = |run: &[usize]| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => run[0].to_string(),
    };
    let runs: Vec<String> = rows.chunk_by(|row, next| row + 1 == *next).map(told).collect();
    format!("{} {}", if rows.len() == 1 { "row" } else { "rows" }, runs.join(", "))
}
