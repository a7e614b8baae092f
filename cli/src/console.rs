//! Prints the `console.log` messages of contracts. No proof covers them, so each is marked as unverified.

use synod_api::types::{ConsoleMessage, ConsoleOutput};

use crate::output::{Output, count, shown};

/// The maximum number of messages that are printed as text.
const MAX_SHOWN: usize = 200;

/// Formats messages as the rows of a receipt.
pub(crate) fn rows(messages: &[ConsoleMessage]) -> Vec<String> {
    let row = |logged: &ConsoleMessage| {
        let undone = if logged.undone { " (undone)" } else { "" };
        format!("  console  (unverified) {}{undone}", shown(&logged.message))
    };
    let mut rows: Vec<String> = messages.iter().take(MAX_SHOWN).map(row).collect();
    if messages.len() > MAX_SHOWN {
        let omitted = count((messages.len() - MAX_SHOWN) as u64, "more message");
        rows.push(format!("           and {omitted}; --json lists all"));
    }
    rows
}

/// Prints the messages of a simulation on stderr, where they do not disturb a script that reads the result.
pub(crate) fn print_simulated(output: &Output, console: &ConsoleOutput) {
    for row in rows(&console.console_logs) {
        output.note(row);
    }
    if console.console_truncated {
        output.note("           the node omitted later messages, because they reached its size limit");
    }
}
