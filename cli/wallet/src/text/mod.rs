//! Helpers for parsing user input and formatting messages: amounts, dates, names, plurals and progress bars.

pub mod amount;
pub mod date;
pub mod name;
pub mod suggest;

use std::borrow::Cow;

pub use synod_api::shell::shell_quote;
pub use synod_files::escape::{escape_and_quote, escape_line};

/// The width of a progress bar, in characters.
const BAR: u64 = 24;

/// The number of characters after which a long name is truncated for display.
const BRIEF: usize = 50;

/// Formats a count with its noun in singular or plural, such as `1 node` or `4 nodes`.
pub fn count(number: impl Into<u64>, thing: &str) -> String {
    match number.into() {
        1 => format!("1 {thing}"),
        number => format!("{number} {thing}s"),
    }
}

/// Escapes untrusted text like [`escape_line`], and truncates it to fit on one terminal line. Text padded with
/// spaces could otherwise wrap and forge the next line of output.
pub fn escape_and_truncate(text: &str) -> Cow<'_, str> {
    let shown = escape_line(text);
    match shown.char_indices().nth(BRIEF) {
        Some((end, _)) => Cow::Owned(format!("{}…", &shown[..end])),
        None => shown,
    }
}

/// Formats a progress bar, such as `████░░░░ 2 of 4 rows`.
pub fn progress_bar(done: u64, all: u64, thing: &str) -> String {
    let full = (done.min(all) * BAR / all.max(1)) as usize;
    format!("{}{} {done} of {}", "█".repeat(full), "░".repeat(BAR as usize - full), count(all, thing))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_progress_bar_fills_and_never_overflows() {
        assert_eq!(progress_bar(0, 4, "block"), format!("{} 0 of 4 blocks", "░".repeat(24)));
        assert_eq!(progress_bar(1, 4, "block"), format!("{}{} 1 of 4 blocks", "█".repeat(6), "░".repeat(18)));
        assert_eq!(progress_bar(7, 5, "row"), format!("{} 7 of 5 rows", "█".repeat(24)));
    }
}
