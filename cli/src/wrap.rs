//! Breaks lines between words, without cutting a command.

use std::os::fd::AsFd;

use textwrap::{Options, WordSplitter};

/// The no-break space, which stands for each space of a quoted command until the text is wrapped. It is never
/// printed, because a shell would not split a pasted command at it.
pub(crate) const NO_BREAK: &str = "\u{a0}";
/// The labels of messages. A broken message continues below its text.
const LABELS: [&str; 3] = ["error: ", "warning: ", " hint: "];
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

/// Joins words into lines of a given width. A word may contain spaces, and a longer word gets a line of its own.
pub(crate) fn fill<'a>(words: &[impl AsRef<str>], options: impl Into<Options<'a>>) -> Vec<String> {
    let words: Vec<String> = words.iter().map(|word| word.as_ref().replace(' ', NO_BREAK)).collect();
    let options = options.into().break_words(false).word_splitter(WordSplitter::NoHyphenation);
    textwrap::wrap(&words.join(" "), options).iter().map(|line| line.replace(NO_BREAK, " ")).collect()
}

/// Breaks the lines of `text` that a terminal of `columns` would break in the middle of a word. A word or a command
/// that fits on no line stays whole, and the terminal wraps it, so that it can still be copied.
pub(crate) fn wrap_to_columns(text: &str, columns: usize) -> String {
    let lines: Vec<String> = text.split('\n').map(|line| break_line(line, columns)).collect();
    lines.join("\n")
}

fn break_line(line: &str, columns: usize) -> String {
    let text = line.trim_start();
    let pieces = if textwrap::core::display_width(line) > columns { unbreakable_pieces(text) } else { None };
    let Some(pieces) = pieces else { return line.to_owned() };
    let margin = &line[..line.len() - text.len()];
    let label = LABELS.iter().find(|label| line.starts_with(**label));
    let indentation = " ".repeat(label.map_or(margin.len() + 2, |label| label.len()));
    fill(&pieces, Options::new(columns).initial_indent(margin).subsequent_indent(&indentation)).join("\n")
}

/// Splits a line at the spaces where it may be broken. Returns `None` if the whole line may be a command.
fn unbreakable_pieces(line: &str) -> Option<Vec<String>> {
    let mut words = split_unquoted_spaces(line, "`");
    // A command without backticks runs to the end of the line. A line break within it would run only a part of
    // the pasted command, so the command moves as a whole, and only if a colon marks its beginning.
    let follows_colon = |at: usize| at > 0 && words[at - 1].ends_with(':');
    let begins_command = |at: &usize| {
        words[*at] == "synod" || PROGRAMS.contains(&words[*at]) && (*at == 0 || follows_colon(*at))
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
        assert_eq!(wrap_to_columns(hint, hint.len()), hint);
    }

    #[test]
    fn breaking_loses_no_word_and_leaves_no_line_too_long() {
        let text = "warning: the wallet cannot tell whether `synod wallet send` has paid 1.25 SYN to alice or to bob";
        for columns in 28..text.len() {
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
        assert_eq!(wrap_to_columns(&line, 80), format!("to alice  block 1, final\n  {hash}\n"));
        assert_eq!(wrap_to_columns(&line, 100), line);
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
