//! Writes CSV files that spreadsheets can open safely.
//!
//! A spreadsheet evaluates a cell that begins with `=`, `+`, `-` or `@` as a formula, even in quotes, and
//! converts `007` or `1/2` to a number or a date. Text such as a token's symbol comes from untrusted parties,
//! so these cells are prefixed with an apostrophe.
//!
//! Spreadsheets may split at commas, semicolons and tabs all at once. Tabs are therefore replaced with
//! spaces, and text with a comma or a semicolon is quoted. The `csv` crate would quote only for the separator
//! in use.
//!
//! Files are in UTF-8, and begin with a byte order mark for Excel if they contain non-ASCII text.

use super::Mark;
use crate::text::escape_line;

/// A cell to write to a CSV file. The variant determines how the cell is escaped.
#[derive(Debug, Clone, Copy)]
pub enum Cell<'a> {
    /// Trusted text that the wallet generated, such as an address or a time. It is written verbatim.
    Own(&'a str),
    /// A number that uses a decimal point, or an empty string. The point is converted to the file's decimal
    /// mark.
    Number(&'a str),
    /// Untrusted text from a user or a contract, which must be escaped.
    Text(&'a str),
}

/// Formats one CSV row, including its newline. With a decimal comma, the cells are separated by semicolons.
pub fn format_csv_row<'a>(cells: impl IntoIterator<Item = Cell<'a>>, mark: Mark) -> String {
    let written = |cell| match cell {
        Cell::Own(own) => own.to_owned(),
        Cell::Number(number) => number.replace('.', &mark.as_char().to_string()),
        Cell::Text(text) => escape_text_cell(text),
    };
    let cells: Vec<String> = cells.into_iter().map(written).collect();
    cells.join(if mark == Mark::Point { "," } else { ";" }) + "\n"
}

/// Finishes a CSV file by adding a byte order mark if it contains non-ASCII text. Excel needs the mark to
/// read such text, but it is omitted otherwise because it confuses many scripts.
pub fn add_bom_if_needed(mut lines: String) -> String {
    if !lines.is_ascii() {
        lines.insert(0, '\u{feff}');
    }
    lines
}

fn escape_text_cell(text: &str) -> String {
    let lines: Vec<_> =
        text.split('\n').map(|line| escape_line(&line.replace('\t', " ")).into_owned()).collect();
    let text = lines.join("\n");
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
    let is_number = text.contains(|digit: char| digit.is_ascii_digit())
        && !text.contains(|letter: char| letter.is_alphabetic() && !letter.eq_ignore_ascii_case(&'e'));
    let text = if is_formula || is_number { format!("'{text}") } else { text };
    if text.contains([',', ';', '"', '\n']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cells_are_escaped_against_formula_injection_and_numbers_are_not() {
        for (text, written) in [
            ("Miete für März", "Miete für März"),
            ("=1+1", "'=1+1"),
            ("\t@SUM(A1)", "' @SUM(A1)"),
            ("-bonus", "'-bonus"),
            ("+49 30", "'+49 30"),
            ("007", "'007"),
            ("a;=1+1", "\"a;=1+1\""),
            ("say \"hi\"\n=2", "\"say \"\"hi\"\"\n=2\""),
            ("a\r=1\u{202e}", "a\\r=1\\u{202e}"),
        ] {
            assert_eq!(
                format_csv_row([Cell::Text(text), Cell::Number("-1.5")], Mark::Point),
                format!("{written},-1.5\n")
            );
        }
        assert_eq!(format_csv_row([Cell::Number("-1.5"), Cell::Text("v1.5")], Mark::Comma), "-1,5;v1.5\n");
    }
}
