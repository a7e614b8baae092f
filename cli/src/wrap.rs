//! Breaks lines without cutting a hash or a command.

use std::os::fd::AsFd;

/// The indentation of a hash or a command that [`keep_whole`] moves to the next line.
const INDENTATION: &str = "    ";
/// The number of hexadecimal digits in an address. Hashes and keys have more.
const ADDRESS_DIGITS: usize = 40;

/// Returns the number of columns, if `stream` is a terminal that knows its size.
pub(crate) fn terminal_columns(stream: impl AsFd) -> Option<usize> {
    let columns = usize::from(rustix::termios::tcgetwinsize(stream).ok()?.ws_col);
    (columns > 0).then_some(columns)
}

/// Splits `text` at each space that is not between two of the same character in `quotes`. Consecutive spaces
/// give empty words, so joining the words restores the text.
pub(crate) fn words<'a>(text: &'a str, quotes: &str) -> Vec<&'a str> {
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

/// Moves each hash, address or command that a terminal of `columns` would cut to the next line, if it fits there.
/// The terminal wraps the remaining text itself, so tables keep their shape.
pub(crate) fn keep_whole(text: &str, columns: usize) -> String {
    let lines: Vec<String> = text.split('\n').map(|line| keep_whole_in_line(line, columns)).collect();
    lines.join("\n")
}

fn keep_whole_in_line(line: &str, columns: usize) -> String {
    // A command without backticks runs to the end of the line. A line break within it would run only a part of
    // the pasted command, so the command moves as a whole, and only if a colon marks its beginning.
    let mut pieces = words(line, "`");
    let command = match pieces.iter().position(|word| *word == "synod") {
        Some(at) if at > 0 && pieces[at - 1].ends_with(':') => Some(pieces.split_off(at).join(" ")),
        Some(_) => return line.to_owned(),
        None => None,
    };
    pieces.extend(command.as_deref());

    let mut result = String::new();
    let mut column = 0;
    for (index, piece) in pieces.into_iter().enumerate() {
        if index > 0 {
            result.push(' ');
            column += 1;
        }
        let length = piece.chars().count();
        let is_cut = column % columns + length > columns;
        if is_cut && must_stay_whole(piece) && INDENTATION.len() + length <= columns {
            result.truncate(result.trim_end().len());
            result.push('\n');
            result.push_str(INDENTATION);
            column = INDENTATION.len();
        }
        result.push_str(piece);
        column += length;
    }
    result
}

fn must_stay_whole(piece: &str) -> bool {
    let mut digit_runs = piece.split(|letter: char| !letter.is_ascii_hexdigit());
    piece.contains("synod ") || digit_runs.any(|digits| digits.len() >= ADDRESS_DIGITS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hash_that_the_margin_would_cut_moves_to_the_next_line() {
        let hash = format!("0x{}", "ab".repeat(32));
        let line = format!("to alice  block 1, final  {hash}\n");
        assert_eq!(keep_whole(&line, 80), format!("to alice  block 1, final\n    {hash}\n"));
        assert_eq!(keep_whole(&line, 100), line);
        assert_eq!(keep_whole(&line, 60), line, "the hash fits on no line");
    }

    #[test]
    fn a_command_moves_as_a_whole_and_gets_no_line_break() {
        let quoted = "the nodes have stopped; run `synod testnet up` now";
        assert_eq!(keep_whole(quoted, 40), "the nodes have stopped; run\n    `synod testnet up` now");
        let after_colon = "the nodes have stopped; run: synod testnet up";
        assert_eq!(keep_whole(after_colon, 40), "the nodes have stopped; run:\n    synod testnet up");
        let bare = format!("SYNOD_HOME=other synod chain tx 0x{}", "ab".repeat(32));
        assert_eq!(keep_whole(&bare, 80), bare);
    }
}
