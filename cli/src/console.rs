//! Prints the `console.log` messages of contracts. No proof covers them, so each is marked as unverified.

use synod_api::types::{ConsoleMessage, ConsoleOutput, TraceView};
use synod_client::failure::Outcome;

use crate::output::{Output, count, escape_line};

/// The maximum number of messages that are printed as text.
const MAX_SHOWN: usize = 200;

/// Formats messages as the rows of a receipt. If the whole call `has_failed`, no message is marked as undone.
pub(crate) fn rows(messages: &[ConsoleMessage], has_failed: bool) -> Vec<String> {
    let row = |logged: &ConsoleMessage| {
        let undone = if logged.undone && !has_failed { " (undone)" } else { "" };
        format!("  console  (unverified) {}{undone}", escape_line(&logged.message))
    };
    let mut rows: Vec<String> = messages.iter().take(MAX_SHOWN).map(row).collect();
    if messages.len() > MAX_SHOWN {
        let omitted = count((messages.len() - MAX_SHOWN) as u64, "more message");
        rows.push(format!("           and {omitted}; --json lists them"));
    }
    rows
}

/// Returns the reason why messages and inner payments may be missing from a trace.
pub(crate) fn trace_problem(trace: &Outcome<TraceView>) -> Option<String> {
    match trace {
        Err(failure) => Some(failure.to_string()),
        Ok(trace) if trace.omitted > 0 || trace.lacks_data => {
            Some("the trace reached its size limit".to_owned())
        }
        Ok(_) => None,
    }
}

/// Formats the messages of a simulation like [`rows`].
pub(crate) fn simulated_rows(console: &ConsoleOutput, has_failed: bool) -> Vec<String> {
    let mut rows = rows(&console.console_logs, has_failed);
    if console.console_truncated {
        rows.push(
            "           the node omitted later messages, because they reached its size limit".to_owned(),
        );
    }
    rows
}

/// Prints the messages of a simulation on stderr, where they do not disturb a script that reads the result.
pub(crate) fn print_simulated(output: &Output, console: &ConsoleOutput, has_failed: bool) {
    for row in simulated_rows(console, has_failed) {
        output.note(row);
    }
}
