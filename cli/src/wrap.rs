//! Breaks lines between words, without cutting a command.

use std::os::fd::AsFd;

/// The indentation at which a table's row continues.
const MOVED_INDENTATION: usize = 4;
/// The column beyond which a gap no longer counts as the end of a row's label.
const MAX_LABEL_COLUMNS: usize = 24;
/// The programs whose commands are printed without backticks.
const PROGRAMS: [&str; 4] = ["synod", "cargo", "minerd", "export"];
/// The units that stay on the line of their amount.
const UNITS: [&str; 3] = ["SYN", "gwei", "wei"];

/// Returns the number of columns, if `stream` is a terminal that knows its size.
pub(crate) fn terminal_columns(stream: impl AsFd) -> Option<usize> {
    let columns = usize::from(rustix::termios::tcgetwinsize(stream).ok()?.ws_col);
    (columns > 0).then_some(columns)
}

/// Splits `text` at each space that is not between two of the same character in `quotes`. Consecutive spaces
/// give empty words, so joining the words restores the text.
pub(crate) fn split_unquoted_spaces<'a>(text: &'a str, quotes: &str) -> Vec<&'a str> {
    let mut words = Vec::new();
    let mut start = 0;
    let mut open_quote: Option<char> = None;
    for (at, letter) in text.char_indices() {
        match open_quote {
            Some(quote) if quote == letter => open_quote = None,
            None if quotes.contains(letter) => open_quote = Some(letter),
            None if letter == ' ' => {
                words.push(&text[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    words.push(&text[start..]);
    words
}

/// Joins words into lines of at most `width` characters. A longer word gets a line of its own.
pub(crate) fn fill(words: &[impl AsRef<str>], width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in words {
        let word: &str = word.as_ref();
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < width => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

/// Breaks the lines of `text` that a terminal of `columns` would break in the middle of a word. A word or a command
/// that fits on no line stays whole, and the terminal wraps it, so that it can still be copied.
pub(crate) fn wrap_to_columns(text: &str, columns: usize) -> String {
    let lines: Vec<String> = text.split('\n').map(|line| break_line(line, columns)).collect();
    lines.join("\n")
}

fn break_line(line: &str, columns: usize) -> String {
    if line.chars().count() <= columns {
        return line.to_owned();
    }
    let Some(pieces) = unbreakable_pieces(line) else { return line.to_owned() };
    let is_table_row = line.trim().split("  ").filter(|cell| !cell.is_empty()).count() > 2;
    let indentation = if is_table_row { MOVED_INDENTATION } else { hanging_indentation(line) };

    // A word never moves to the left of its own line, which would destroy a tree.
    let margin = line.len() - line.trim_start().len();

    let mut result = String::new();
    let mut column = 0;
    for (index, piece) in pieces.iter().enumerate() {
        if index > 0 {
            result.push(' ');
            column += 1;
        }
        let length = piece.chars().count();
        // A full line is at column `columns`, and one that the terminal has wrapped is beyond it.
        let used = if column > columns + 1 { (column - 1) % columns + 1 } else { column };
        let is_cut = length > 0 && used + length > columns;
        let may_move = !result.trim().is_empty();
        if is_cut && may_move && margin + length <= columns {
            column = indentation.min(columns - length);
            result.truncate(result.trim_end().len());
            result.push('\n');
            result.push_str(&" ".repeat(column));
        }
        result.push_str(piece);
        column += length;
    }
    result
}

/// Splits a line at the spaces where it may be broken. Returns `None` if the whole line may be a command.
fn unbreakable_pieces(line: &str) -> Option<Vec<String>> {
    let mut words = split_unquoted_spaces(line, "`");
    // A command without backticks runs to the end of the line. A line break within it would run only a part of
    // the pasted command, so the command moves as a whole, and only if a colon marks its beginning.
    let first_word = words.iter().position(|word| !word.is_empty())?;
    let follows_colon = |at: usize| at > 0 && words[at - 1].ends_with(':');
    let begins_command = |at: &usize| {
        words[*at] == "synod" || PROGRAMS.contains(&words[*at]) && (*at == first_word || follows_colon(*at))
    };
    let command = match (0..words.len()).find(begins_command) {
        Some(at) if follows_colon(at) => Some(words.split_off(at).join(" ")),
        Some(_) => return None,
        None => None,
    };

    let mut pieces: Vec<String> = Vec::new();
    for word in words {
        let is_unit = UNITS.contains(&word.trim_end_matches(|letter: char| letter.is_ascii_punctuation()));
        match pieces.last_mut() {
            Some(amount) if is_unit && amount.ends_with(|letter: char| letter.is_ascii_digit()) => {
                amount.push(' ');
                amount.push_str(word);
            }
            _ => pieces.push(word.to_owned()),
        }
    }
    pieces.extend(command);
    Some(pieces)
}

/// Returns the column at which a broken line continues: below its text, if it begins with a label.
fn hanging_indentation(line: &str) -> usize {
    let text = line.trim_start();
    let margin = line.len() - text.len();
    let after_label = match (text.split_once("  "), text.split_once(' ')) {
        (Some((_, rest)), _) => Some(rest.trim_start()),
        (None, Some((label, rest))) if label.ends_with(':') => Some(rest),
        _ => None,
    };
    let column = after_label.map(|rest| line.chars().count() - rest.chars().count());
    column.filter(|column| *column <= MAX_LABEL_COLUMNS).unwrap_or(margin + 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_breaks_between_words_and_continues_below_its_label() {
        let hint = " hint: ask the node at http://127.0.0.1:8545 for 12.5 SYN, and wait";
        assert_eq!(
            wrap_to_columns(hint, 38),
            " hint: ask the node at\n       http://127.0.0.1:8545 for\n       12.5 SYN, and wait"
        );
        assert_eq!(
            wrap_to_columns("  reason   the stock is empty", 23),
            "  reason   the stock is\n           empty"
        );
        assert_eq!(wrap_to_columns(hint, hint.len()), hint);
    }

    #[test]
    fn breaking_loses_no_word_and_leaves_no_line_too_long() {
        let text = "warning: the wallet cannot tell whether `synod wallet send` has paid 1.25 SYN to alice or to bob";
        for columns in 19..text.len() {
            let broken = wrap_to_columns(text, columns);
            assert!(broken.lines().all(|line| line.len() <= columns), "{columns}: {broken}");
            assert!(broken.split_whitespace().eq(text.split_whitespace()), "{columns}: {broken}");
            assert!(broken.contains("`synod wallet send`") && broken.contains("1.25 SYN"), "{broken}");
        }
    }

    #[test]
    fn a_row_of_a_table_breaks_between_words_and_before_a_hash() {
        let row = "  immature   10 SYN  can be spent in part from block 101";
        assert_eq!(wrap_to_columns(row, 44), "  immature   10 SYN  can be spent in part\n    from block 101");
        let hash = format!("0x{}", "ab".repeat(32));
        let line = format!("to alice  block 1, final  {hash}\n");
        assert_eq!(wrap_to_columns(&line, 80), format!("to alice  block 1, final\n    {hash}\n"));
        assert_eq!(wrap_to_columns(&line, 100), line);
        assert_eq!(wrap_to_columns(&line, 60), line, "the hash fits on no line");
    }

    #[test]
    fn a_command_moves_as_a_whole_and_gets_no_line_break() {
        let quoted = "the nodes have stopped; run `synod testnet up` now";
        assert_eq!(wrap_to_columns(quoted, 40), "the nodes have stopped; run\n  `synod testnet up` now");
        let after_colon = "the nodes have stopped; run: synod testnet up";
        assert_eq!(wrap_to_columns(after_colon, 40), "the nodes have stopped; run:\n  synod testnet up");
        for bare in [
            "SYNOD_HOME=other synod chain tx 0x0123456789 --json",
            "  minerd -a sha256d -o http://127.0.0.1:9332 -u miner",
            "export PATH=\"/a directory with a long name/bin:$PATH\"",
        ] {
            assert_eq!(wrap_to_columns(bare, 40), bare);
        }
    }
}
