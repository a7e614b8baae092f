//! Decodes a table file and splits it into rows of cells.

use std::io::Cursor;
use std::path::Path;

use csv::{ReaderBuilder, StringRecord};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read::{FileError, OtherEncoding, decode, read_bytes};

use super::quote;
use super::titles::normalise;

/// The separator value that selects the list format of Disperse, a batch payment app. Each line is `ADDRESS
/// 12.5` or `ADDRESS=12.5`.
pub(super) const PAIRS: u8 = b'=';

/// A row of a table, split into cells.
#[derive(Debug, Clone, Default)]
pub(super) struct Record {
    /// The row's number as a spreadsheet shows it, starting at 1.
    pub(super) number: usize,
    pub(super) cells: StringRecord,
}

/// Reads and decodes a table file of at most `limit` bytes.
///
/// # Errors
/// Fails if the file is unreadable, too large, or not text.
pub fn read_text(path: &Path, limit: usize) -> Outcome<String> {
    let bytes = read_bytes(path, limit).map_err(|error| match error {
        FileError::TooLarge { .. } => Failure::usage(codes::FILE_TOO_LONG, error.to_string()),
        error => error.into(),
    })?;
    decode_text(&bytes).map_err(|failure| failure.with_location(&path.display().to_string()))
}

/// Decodes a table as UTF-8 or UTF-16, falling back to Windows-1252, in which Excel saves CSV files.
///
/// # Errors
/// Fails if the bytes are not text.
#[doc(hidden)]
pub fn decode_text(bytes: &[u8]) -> Outcome<String> {
    if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xD0\xCF\x11\xE0") {
        return Err(
            Failure::failed(codes::FILE, "this is a spreadsheet's own format").hint("save the sheet as CSV")
        );
    }
    decode(bytes, OtherEncoding::Windows1252).map_err(|error| Failure::failed(codes::FILE, error.to_string()))
}

/// Returns the non-empty rows of `text`, whose lines must end with `\n`.
pub(super) fn records(text: &str, separator: u8) -> impl Iterator<Item = Record> {
    let mut lines = ReaderBuilder::new()
        .delimiter(separator)
        .has_headers(false)
        .flexible(true)
        .from_reader(Cursor::new(without_spaces_before_quotes(text, separator)))
        .into_records();
    let mut number = 0;
    let numbered = std::iter::from_fn(move || {
        let cells = lines.next()?.expect("a text in memory is UTF-8, and rows may have any length");
        // The CSV reader skips empty lines, but a spreadsheet's row numbers include them.
        let start =
            cells.position().and_then(|position| usize::try_from(position.byte()).ok()).unwrap_or_default();
        let bytes = lines.reader().get_ref().get_ref();
        number += 1 + bytes[start..].iter().take_while(|byte| **byte == b'\n').count();
        Some(Record { number, cells: if separator == PAIRS { split_at_first_space(cells) } else { cells } })
    });
    numbered.filter(|record| record.cells().any(|cell| !cell.is_empty()))
}

/// Removes the spaces before a cell's opening quote, which the CSV reader would otherwise take for text.
fn without_spaces_before_quotes(text: &str, separator: u8) -> Vec<u8> {
    let mut kept = Vec::with_capacity(text.len());
    let mut cell_start = 0;
    let mut is_quoted = false;
    for byte in text.bytes() {
        if byte == b'"' && kept[cell_start..].iter().rev().all(u8::is_ascii_whitespace) {
            kept.truncate(cell_start);
        }
        kept.push(byte);
        if byte == b'"' && kept[cell_start] == b'"' {
            is_quoted = !is_quoted;
        } else if !is_quoted && (byte == separator || byte == b'\n') {
            cell_start = kept.len();
        }
    }
    kept
}

/// Splits a line such as `ADDRESS 12.5` into two cells at its first space. A line that was already split at
/// an equals sign is returned unchanged.
fn split_at_first_space(cells: StringRecord) -> StringRecord {
    match cells.as_slice().trim().split_once(char::is_whitespace) {
        Some((first, rest)) if cells.len() == 1 => StringRecord::from(vec![first, rest]),
        _ => cells,
    }
}

impl Record {
    /// Returns the row's cells, with surrounding whitespace removed.
    pub(super) fn cells(&self) -> impl Iterator<Item = &str> + Clone {
        self.cells.iter().map(str::trim)
    }

    /// Returns the cell in `column`, or an empty string if the row is too short.
    pub(super) fn cell(&self, column: usize) -> &str {
        self.cells.get(column).unwrap_or_default().trim()
    }

    /// Returns the normalised titles of this header, without trailing empty cells.
    pub(super) fn titles(&self) -> Vec<String> {
        self.cells().take(self.filled_width()).map(normalise).collect()
    }

    /// Returns the columns of this header that have one of `titles`, in that order, ignoring case and punctuation.
    pub(super) fn columns_titled(&self, titles: &[&str]) -> Vec<usize> {
        let joined = |title: &str| normalise(title).replace(' ', "");
        let own: Vec<String> = self.cells().map(joined).collect();
        let positions = |title: String| Vec::from_iter((0..own.len()).filter(|column| own[*column] == title));
        titles.iter().map(|title| joined(title)).flat_map(positions).collect()
    }

    /// Names a column of this header for a message, as in `column "invoice"` or `column 3`.
    pub(super) fn describe_column(&self, column: usize) -> String {
        match self.cell(column) {
            "" => format!("column {}", column + 1),
            title => format!("column {}", quote(title)),
        }
    }

    /// Returns the number of cells in the row.
    pub(super) fn width(&self) -> usize {
        self.cells.len()
    }

    /// Returns the number of cells in the row, not counting trailing empty cells.
    pub(super) fn filled_width(&self) -> usize {
        (0..self.width()).rfind(|column| !self.cell(*column).is_empty()).map_or(0, |last| last + 1)
    }
}
