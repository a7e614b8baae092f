//! Writes tables for spreadsheets to open.
//!
//! A spreadsheet runs a cell that begins with `=`, `+`, `-` or `@` as a formula, even in quotes, and makes a number or
//! a date of `007` and `1/2`. A stranger chooses a token's symbol, so such texts get an apostrophe in front.
//!
//! Spreadsheets may split at commas, semicolons and tabs all at once. So a text with any of them is quoted, which the
//! `csv` crate does only for the separator in use.

use super::Mark;
use crate::text::shown;

/// A cell of a table.
#[derive(Debug, Clone, Copy)]
pub enum Cell<'a> {
    /// A word, an address or a time that the wallet has made.
    Own(&'a str),
    /// A number with a decimal point, or nothing.
    Number(&'a str),
    /// A text from a user or a contract.
    Text(&'a str),
}

/// One row, with its line end. With decimal commas, semicolons separate the cells.
pub fn line<'a>(cells: impl IntoIterator<Item = Cell<'a>>, mark: Mark) -> String {
    let written = |cell| match cell {
        Cell::Own(own) => own.to_owned(),
        Cell::Number(number) => number.replace('.', &mark.sign().to_string()),
        Cell::Text(text) => as_text(text),
    };
    let cells: Vec<String> = cells.into_iter().map(written).collect();
    cells.join(if mark == Mark::Point { "," } else { ";" }) + "\n"
}

/// A whole table as its file. Excel reads text beyond ASCII only after a byte order mark, which many scripts stumble over.
pub fn file(mut lines: String) -> String {
    if !lines.is_ascii() {
        lines.insert(0, '\u{feff}');
    }
    lines
}

fn as_text(text: &str) -> String {
    let lines: Vec<_> = text.split('\n').map(|line| shown(&line.replace('\t', " ")).into_owned()).collect();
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
    fn texts_stay_texts_and_numbers_stay_numbers() {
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
                line([Cell::Text(text), Cell::Number("-1.5")], Mark::Point),
                format!("{written},-1.5\n")
            );
        }
        assert_eq!(line([Cell::Number("-1.5"), Cell::Text("v1.5")], Mark::Comma), "-1,5;v1.5\n");
    }
}
