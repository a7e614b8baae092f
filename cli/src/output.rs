//! The CLI's output. A command writes its result to stdout, and everything else to stderr.
//!
//! With `--json`, stdout carries a single object, or one object per line for streams, and stderr carries only
//! an error object. Colours and spinners appear only on a terminal, and `NO_COLOR` turns colours off. Only on a
//! terminal, long lines are broken between words.

use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_client::observer::{self, Observer};
use synod_files::escape::{escape_json, escape_multiline};
pub(crate) use synod_wallet::text::{count, escape_and_quote, escape_and_truncate, escape_line, shell_quote};

use crate::node_flags::with_node_flags;
use crate::progress::Progress;
use crate::wrap;

/// True once a write to stderr has failed.
static HAS_STDERR_FAILED: AtomicBool = AtomicBool::new(false);

/// The output settings of one CLI invocation: JSON or text, coloured or plain.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Output {
    json: bool,
    color: bool,
    live: bool,
    is_muted: bool,
}

impl Output {
    /// Creates the output. Colours and spinners depend on whether stderr is a terminal, and on `NO_COLOR` and
    /// `TERM`.
    pub(crate) fn new(json: bool) -> Self {
        let terminal = io::stderr().is_terminal();
        Self {
            json,
            color: terminal && allows_color(),
            live: terminal && !json && !is_dumb_terminal(),
            is_muted: false,
        }
    }

    /// Returns a copy that suppresses results, notes and warnings, for a command that runs inside another
    /// command.
    pub(crate) fn muted(self) -> Self {
        Self { json: true, is_muted: true, ..self }
    }

    /// Returns true if `--json` was given.
    pub(crate) fn is_json(&self) -> bool {
        self.json
    }

    /// Prints a result, as JSON with `--json` and as text otherwise.
    pub(crate) fn result<T: Serialize + Display>(&self, result: &T) {
        if !self.is_muted {
            write_line_or_exit(&mut io::stdout().lock(), &self.render(result));
        }
    }

    /// Prints a result without exiting if stdout is a closed pipe. Commands use this when they have work left
    /// after printing.
    ///
    /// # Errors
    /// Fails on any other write error.
    pub(crate) fn result_ignoring_closed_pipe<T: Serialize + Display>(&self, result: &T) -> Outcome<()> {
        self.try_print_result(result).map(drop)
    }

    /// Prints a result, and returns true if both it and the command's warnings were written. Returns false if stdout
    /// is a closed pipe, if a write to stderr has failed, or if this output is muted.
    ///
    /// # Errors
    /// Fails on any other error of stdout.
    pub(crate) fn try_print_result<T: Serialize + Display>(&self, result: &T) -> Outcome<bool> {
        if self.is_muted {
            return Ok(false);
        }
        match write_line(&mut io::stdout().lock(), &self.render(result)) {
            Ok(()) => Ok(!HAS_STDERR_FAILED.load(Ordering::Relaxed)),
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
            Err(error) => Err(Failure::failed(codes::OUTPUT, format!("cannot write the output: {error}"))),
        }
    }

    fn render<T: Serialize + Display>(&self, result: &T) -> String {
        if self.json {
            json_line(result)
        } else {
            wrap_for_terminal(&escape_multiline(&result.to_string()), io::stdout())
        }
    }

    /// Prints one object of a JSON stream on its own line.
    pub(crate) fn print_json_line<T: Serialize>(&self, object: &T) {
        write_line_or_exit(&mut io::stdout().lock(), &json_line(object));
    }

    /// Prints text to stdout verbatim, for results such as a script or a document.
    pub(crate) fn text(&self, text: &str) {
        write_line_or_exit(&mut io::stdout().lock(), text);
    }

    /// Prints a note to stderr, unless `--json` was given.
    pub(crate) fn note(&self, note: impl Display) {
        if !self.json {
            write_stderr_line(&wrap_for_terminal(&escape_multiline(&note.to_string()), io::stderr()));
        }
    }

    /// Prints a warning to stderr, unless `--json` was given.
    pub(crate) fn warning(&self, warning: impl Display) {
        if !self.json {
            self.print_labelled("warning:", "1;33", &with_node_flags(&warning.to_string()));
        }
    }

    /// Prints a failure on stderr. If stderr cannot be written, the exit code still reports it.
    pub(crate) fn failure(&self, failure: &Failure) {
        let hint = failure.next_step().map(with_node_flags);
        if self.json {
            let mut object = failure.to_json();
            object["error"]["hint"] = hint.into();
            return write_stderr_line(&escape_json(&object.to_string()));
        }
        self.print_labelled("error:", "1;31", &failure.to_string());
        if let Some(hint) = &hint {
            self.print_labelled(" hint:", "1;36", hint);
        }
    }

    /// Prints a line to stderr that begins with a coloured label, such as `error:`.
    fn print_labelled(&self, mark: &str, style: &str, text: &str) {
        // The colour codes take no columns, so they are added last.
        let line = wrap_for_terminal(&format!("{mark} {}", escape_multiline(text)), io::stderr());
        write_stderr_line(&line.replacen(mark, &self.paint(mark, style), 1));
    }

    /// Starts a spinner on stderr. The spinner is hidden if stderr is not a terminal.
    pub(crate) fn progress(&self, message: impl Into<String>) -> Progress {
        Progress::new(self.live, self.color, message.into())
    }

    fn paint(&self, text: &str, style: &str) -> String {
        if self.color { format!("\x1b[{style}m{text}\x1b[0m") } else { text.to_owned() }
    }
}

impl Observer for Output {
    fn note(&self, note: &dyn Display) {
        Self::note(self, with_node_flags(&note.to_string()));
    }

    fn warning(&self, warning: &dyn Display) {
        Self::warning(self, warning);
    }

    fn progress(&self, message: &str) -> Box<dyn observer::Progress> {
        Box::new(Self::progress(self, message))
    }
}

/// Like `writeln!`, but escapes control characters, so that untrusted text from a node or a file cannot forge
/// extra lines.
macro_rules! row {
    ($formatter:expr, $($text:tt)*) => {
        writeln!($formatter, "{}", $crate::output::escape_line(&format!($($text)*)))
    };
}
pub(crate) use row;

/// Formats a name for use in a list. The name is quoted if it contains spaces or punctuation that could make
/// it look like two names.
pub(crate) fn quote_if_ambiguous(name: &str) -> String {
    let is_one_word = name.chars().all(|letter| letter.is_alphanumeric() || "-_.".contains(letter));
    if is_one_word { name.to_owned() } else { escape_and_quote(name) }
}

/// Returns true unless the environment turns colours off.
pub(crate) fn allows_color() -> bool {
    std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()) && !is_dumb_terminal()
}

fn is_dumb_terminal() -> bool {
    std::env::var_os("TERM").is_some_and(|value| value == "dumb")
}

/// Breaks long lines between words, if `stream` is a terminal.
pub(crate) fn wrap_for_terminal(text: &str, stream: impl AsFd) -> String {
    match wrap::terminal_columns(stream) {
        Some(columns) => wrap::wrap_to_columns(text, columns),
        None => text.to_owned(),
    }
}

fn json_line(object: &impl Serialize) -> String {
    escape_json(&serde_json::to_string(object).expect("what we print always serializes")).into_owned()
}

/// Writes a result with a final newline. If the pipe is closed, as with `| head`, the process exits
/// successfully. Any other write error, such as a full disk, is reported with exit code 1.
fn write_line_or_exit(to: &mut impl Write, text: &str) {
    match write_line(to, text) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => std::process::exit(0),
        Err(error) => {
            write_stderr_line(&format!("error: cannot write the output: {error}"));
            std::process::exit(synod_client::failure::Exit::Failed as i32);
        }
    }
}

/// Writes a line to stderr. A write error is recorded, but does not stop the command.
fn write_stderr_line(text: &str) {
    if write_line(&mut io::stderr().lock(), text).is_err() {
        HAS_STDERR_FAILED.store(true, Ordering::Relaxed);
    }
}

fn write_line(to: &mut impl Write, text: &str) -> io::Result<()> {
    let end = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
    to.write_all([text, end].concat().as_bytes())?;
    to.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_truncated_and_quoted_so_they_cannot_forge_a_line_or_a_second_name() {
        let forged = format!("Box{}amount   0 SYN", " ".repeat(60));
        assert_eq!(escape_and_truncate(&forged), format!("Box{}…", " ".repeat(47)));
        assert_eq!(escape_and_truncate("Box"), "Box");
        for (name, expected) in [
            ("node-1.paris", "node-1.paris"),
            ("Zürich", "Zürich"),
            ("नई दिल्ली", "\"नई दिल्ली\""),
            ("a, remove b", "\"a, remove b\""),
            ("a\" \u{202e}", "\"a\\\" \\u{202e}\""),
        ] {
            assert_eq!(quote_if_ambiguous(name), expected);
        }
    }
}
