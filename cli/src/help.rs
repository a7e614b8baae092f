//! The layout of the help texts: global options have their own heading, and lines are wrapped to the terminal.

use std::io::IsTerminal;

use clap::{Arg, Command};

/// The width of help texts that are written to a pipe or a file, unless `COLUMNS` is set.
const DEFAULT_WIDTH: usize = 100;
/// The maximum width of help texts in a terminal. Longer lines are hard to read.
const MAX_WIDTH: usize = 120;
/// The clap template for a help text without its examples. The examples are appended separately, so that clap
/// does not wrap them.
const TEMPLATE: &str = "{before-help}{about-with-newline}\n{usage-heading} {usage}\n\n{all-args}{after-help}";

/// Applies the layout to the root command and all its subcommands.
pub(crate) fn arrange(root: Command) -> Command {
    let root = with_unwrapped_examples(root.mut_args(group_if_global));
    if std::io::stdout().is_terminal() {
        return root.max_term_width(MAX_WIDTH);
    }
    let columns = std::env::var("COLUMNS").ok().and_then(|text| text.parse().ok());
    root.term_width(columns.unwrap_or(DEFAULT_WIDTH))
}

fn group_if_global(argument: Arg) -> Arg {
    if argument.is_global_set() { argument.help_heading("Global options") } else { argument }
}

/// Moves the examples into the help template, which clap does not wrap. A wrapped command could not be pasted into a shell.
fn with_unwrapped_examples(command: Command) -> Command {
    let command = command.mut_subcommands(with_unwrapped_examples);
    let text = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    match text.split_once("\n  ") {
        Some((introduction, examples)) if command.get_after_long_help().is_none() => {
            command.after_help(introduction.to_owned()).help_template(format!("{TEMPLATE}\n  {examples}"))
        }
        _ => command,
    }
}
