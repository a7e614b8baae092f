//! `synod sim play --check` with several files: marks each solution, and prints one row for each.

use std::fmt;
use std::path::Path;

use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_sim::scene::Puzzle;

use super::marking::Mark;
use crate::commands::sim::show::read_script_file;
use crate::context::Context;
use crate::output::escape_line;

/// The maximum number of characters in the explanation of a row, which may quote a student's line.
const EXPLANATION_LIMIT: usize = 300;

/// Marks every file, even after one that cannot be read.
///
/// # Errors
/// Fails with exit code 1 unless all files solve the puzzle.
pub(super) fn mark_all(puzzle: &Puzzle, files: &[&Path], context: &Context) -> Outcome<()> {
    let progress = context.output.progress("marking");
    let solutions: Vec<MarkedFile> = files.iter().map(|path| MarkedFile::of(puzzle, path)).collect();
    drop(progress);
    let unsolved = solutions.iter().filter(|solution| !solution.is_solved()).count();
    context.output.result_ignoring_closed_pipe(&MarkSheet { puzzle: &puzzle.name, solutions })?;
    if unsolved > 0 {
        let message = format!("the puzzle is not solved in {unsolved} of {} files", files.len());
        return Err(Failure::failed(codes::NOT_SOLVED, message)
            .hint("mark one file by itself to see all of its goals and its budget"));
    }
    Ok(())
}

#[derive(Serialize)]
struct MarkSheet<'a> {
    puzzle: &'a str,
    solutions: Vec<MarkedFile>,
}

#[derive(Serialize)]
struct MarkedFile {
    file: String,
    #[serde(flatten)]
    result: FileResult,
}

#[derive(Serialize)]
#[serde(untagged)]
enum FileResult {
    Marked(Mark),
    Unreadable { solved: bool, error: String },
}

impl MarkedFile {
    fn of(puzzle: &Puzzle, path: &Path) -> Self {
        let result = match read_script_file(path) {
            Ok(moves) => FileResult::Marked(Mark::of(puzzle.position(&moves))),
            Err(failure) => FileResult::Unreadable { solved: false, error: failure.to_string() },
        };
        Self { file: path.to_string_lossy().into_owned(), result }
    }

    fn is_solved(&self) -> bool {
        matches!(&self.result, FileResult::Marked(mark) if mark.verdict.solved)
    }
}

impl FileResult {
    /// Returns the result in a word or two, and its explanation.
    fn describe(&self) -> (&'static str, String) {
        match self {
            Self::Unreadable { error, .. } => ("unreadable", error.clone()),
            Self::Marked(Mark { refusal: Some(error), .. }) => ("illegal move", error.to_string()),
            Self::Marked(Mark { verdict, .. }) if verdict.solved => ("solved", String::new()),
            Self::Marked(Mark { verdict, advice, .. }) => {
                let unmet = verdict.goals.iter().filter(|goal| !goal.met);
                let mut reasons: Vec<String> = unmet.map(|goal| format!("not met: {}", goal.text)).collect();
                reasons.extend_from_slice(advice);
                ("not solved", reasons.join("; "))
            }
        }
    }
}

impl fmt::Display for MarkSheet<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let widths = self.solutions.iter().map(|solution| escape_line(&solution.file).chars().count());
        let width = widths.max().unwrap_or(0);
        for MarkedFile { file, result } in &self.solutions {
            let (outcome, explanation) = result.describe();
            let explanation: String = explanation.chars().take(EXPLANATION_LIMIT).collect();
            let row = format!("{:<width$}  {outcome:<12}  {}", escape_line(file), escape_line(&explanation));
            writeln!(formatter, "{}", row.trim_end())?;
        }
        let solved = self.solutions.iter().filter(|solution| solution.is_solved()).count();
        write!(formatter, "{}: solved in {solved} of {} files", self.puzzle, self.solutions.len())
    }
}
