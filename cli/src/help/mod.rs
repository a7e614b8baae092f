//! The help texts, and the corrections for a mistyped command line.
//!
//! Each command declares its flags and examples beside its code. The modules here apply to the whole tree of
//! commands, so that all commands follow the same conventions:
//!
//! - [`names`] gives flags of the same meaning the same name.
//! - [`groups`] lists a long set of subcommands under headings.
//! - [`short`] selects the flags that `-h` shows.
//! - [`examples`] fits the examples to the terminal.
//! - [`tips`] corrects common wrong guesses.
//!
//! The tree that [`apply_layout`] returns is used only to print help. A command never runs from it, so the
//! layout cannot change what a command line means.

mod examples;
mod groups;
pub(crate) mod names;
mod short;
#[cfg(test)]
mod tests;
pub(crate) mod tips;

use std::io::{self, IsTerminal, Write};

use clap::builder::StyledStr;
use clap::{Arg, Command};

use crate::output::allows_color;
use crate::wrap::{self, NO_BREAK};

/// The width of help texts that are written to a pipe or a file, unless `COLUMNS` is set.
const DEFAULT_WIDTH: usize = 100;
/// The maximum width of help texts in a terminal. Longer lines are hard to read.
const MAX_WIDTH: usize = 120;
/// The beginning of the clap template for every help text.
const INTRODUCTION: &str = "{about-with-newline}\n{usage-heading} {usage}\n\n";

/// Returns the width to which help texts are wrapped.
pub(crate) fn width() -> usize {
    if let Some(columns) = wrap::terminal_columns(io::stdout()) {
        return columns.min(MAX_WIDTH);
    }
    match std::env::var("COLUMNS").ok().and_then(|text| text.parse().ok()) {
        Some(0) => usize::MAX,
        Some(columns) => columns,
        None => DEFAULT_WIDTH,
    }
}

/// Applies the layout to the root command, and to the subcommands whose names `is_named` accepts. Laying out all commands
/// would take several times as long as printing one help text, so the others keep only their line in the list.
pub(crate) fn apply_layout(root: Command, is_named: &dyn Fn(&str) -> bool, width: usize) -> Command {
    let root = root.mut_args(group_if_global).term_width(width);
    let globals: Vec<Arg> = root.get_arguments().filter(|flag| flag.is_global_set()).cloned().collect();
    arrange_command(root, "", is_named, &globals, width)
}

/// Prints the help text that clap has made from an [arranged](apply_layout) command. A closed pipe is not an error.
pub(crate) fn print(help: &clap::Error) {
    let text = |is_terminal: bool| {
        let styled = help.render();
        let text = if is_terminal && allows_color() { styled.ansi().to_string() } else { styled.to_string() };
        text.replace(NO_BREAK, " ")
    };
    let _ = if help.use_stderr() {
        io::stderr().write_all(text(io::stderr().is_terminal()).as_bytes())
    } else {
        io::stdout().write_all(text(io::stdout().is_terminal()).as_bytes())
    };
}

fn group_if_global(argument: Arg) -> Arg {
    if argument.is_global_set() { argument.help_heading("Global options") } else { argument }
}

/// Lays out a command and the named ones below it. `path` is the command's name without `synod`, such as `wallet send`.
fn arrange_command(
    mut command: Command,
    path: &str,
    is_named: &dyn Fn(&str) -> bool,
    globals: &[Arg],
    width: usize,
) -> Command {
    command = command.mut_subcommands(|below| {
        if !is_named(below.get_name()) {
            return list_entry(&below);
        }
        let below_path = format!("{path} {}", below.get_name());
        // With its own copy of the global options, each command can omit other ones from `-h`.
        arrange_command(below.args(globals), below_path.trim_start(), is_named, globals, width)
    });
    command = command.mut_args(|argument| short::omit_if_rare(argument, path));

    let body = groups::template(&command, path, width).unwrap_or_else(|| "{all-args}".to_owned());
    let mut template = format!("{INTRODUCTION}{body}{{after-help}}");
    // clap would wrap the examples like prose, but it leaves the template as it is.
    let after_help = command.get_after_help().map_or_default(ToString::to_string);
    if let Some((heading, listed)) = after_help.split_once("\n  ") {
        template = format!("{template}\n{}", examples::wrap_command_lines(&format!("  {listed}"), width));
        command = command.after_help(heading.to_owned());
    }
    with_unbreakable_code_spans(command).help_template(template)
}

/// Returns a command with only what its parent's list of subcommands shows.
fn list_entry(command: &Command) -> Command {
    // clap accepts only a static name. The process ends once the help is printed.
    Command::new(&*command.get_name().to_owned().leak())
        .about(command.get_about().map_or_default(make_code_spans_unbreakable))
        .display_order(command.get_display_order())
        .hide(command.is_hide_set())
}

/// Keeps clap from breaking a line within backticks.
fn with_unbreakable_code_spans(mut command: Command) -> Command {
    if let Some(text) = command.get_about().map(make_code_spans_unbreakable) {
        command = command.about(text);
    }
    if let Some(text) = command.get_long_about().map(make_code_spans_unbreakable) {
        command = command.long_about(text);
    }
    if let Some(text) = command.get_after_help().map(make_code_spans_unbreakable) {
        command = command.after_help(text);
    }
    command.mut_args(|mut argument| {
        if let Some(text) = argument.get_help().map(make_code_spans_unbreakable) {
            argument = argument.help(text);
        }
        if let Some(text) = argument.get_long_help().map(make_code_spans_unbreakable) {
            argument = argument.long_help(text);
        }
        argument
    })
}

fn make_code_spans_unbreakable(text: &StyledStr) -> String {
    // Declared texts have no styles, so the slow search for escape sequences in `to_string` is unnecessary.
    let text = text.ansi().to_string();
    let words: Vec<String> =
        wrap::split_unquoted_spaces(&text, "`").iter().map(|word| word.replace(' ', NO_BREAK)).collect();
    words.join(" ")
}
