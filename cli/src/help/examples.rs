//! Fits the examples of a help text to the terminal. A long command continues after a backslash, so it can still
//! be pasted into a shell.

use crate::wrap;

/// The end of a line that the next line continues.
const CONTINUED: &str = " \\\n";
/// How much deeper a continuation is indented than the command's first line.
const HANGING: &str = "  ";

/// Wraps each line of `text` that is a `synod` command, and leaves the other lines as they are.
pub(super) fn wrap_command_lines(text: &str, width: usize) -> String {
    let joined = text.replace(CONTINUED, " ");
    let lines: Vec<String> = joined.lines().map(|line| wrap_if_command(line, width)).collect();
    lines.join("\n")
}

fn wrap_if_command(line: &str, width: usize) -> String {
    let command = line.trim_start();
    if !command.starts_with("synod ") {
        return line.to_owned();
    }
    let indentation = &line[..line.len() - command.len()];
    let mut words = wrap::split_unquoted_spaces(command, "'\"");
    words.retain(|word| !word.is_empty());
    let whole = format!("{indentation}{}", words.join(" "));
    if whole.chars().count() <= width {
        return whole;
    }
    let available = width.saturating_sub(indentation.len() + HANGING.len() + " \\".len());
    let lines = wrap::fill(&join_flags_with_values(&words, available), available);
    format!("{indentation}{}", lines.join(&format!("{CONTINUED}{indentation}{HANGING}")))
}

/// Joins each flag with its value, if both fit into `width`.
fn join_flags_with_values(words: &[&str], width: usize) -> Vec<String> {
    let mut joined: Vec<String> = Vec::new();
    for word in words {
        match joined.last_mut() {
            Some(last) if takes_as_value(last, word) && last.len() + word.len() < width => {
                last.push(' ');
                last.push_str(word);
            }
            _ => joined.push((*word).to_owned()),
        }
    }
    joined
}

fn takes_as_value(flag: &str, word: &str) -> bool {
    flag.starts_with("--") && !flag.contains(' ') && !word.starts_with("--")
}
