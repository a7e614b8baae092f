//! Lists the commands with their arguments, flags, environment variables and named values, as the parser accepts them.

use std::collections::BTreeSet;

use clap::builder::PossibleValue;
use clap::{Arg, Command};

#[test]
fn released_commands_and_flags_still_exist() {
    let mut offered = BTreeSet::new();
    let mut hidden = BTreeSet::new();
    collect_commands_and_flags("synod", &synod_cli::command(), &mut offered, &mut hidden);
    super::assert_list_is_compatible("commands.txt", &offered, |entry| hidden.contains(entry));
}

/// Adds the entries of a command and of those below it. A global flag is listed once, at the command that declares it.
fn collect_commands_and_flags(
    path: &str,
    command: &Command,
    offered: &mut BTreeSet<String>,
    hidden: &mut BTreeSet<String>,
) {
    offered.insert(path.to_owned());
    let mut position = 0;
    for argument in command.get_arguments() {
        // Renaming a positional argument breaks no script, but moving it does.
        let names = if argument.is_positional() {
            position += 1;
            vec![format!("<argument {position}>")]
        } else {
            spellings(argument)
        };
        let entries = if argument.is_hide_set() { &mut *hidden } else { &mut *offered };
        for name in names {
            entries.insert(format!("{path} {name}"));
            entries.extend(named_values(argument).iter().map(|value| format!("{path} {name} = {value}")));
        }
        if let Some(variable) = argument.get_env() {
            entries.insert(format!("{path} ${}", variable.display()));
        }
    }
    for subcommand in command.get_subcommands() {
        for name in std::iter::once(subcommand.get_name()).chain(subcommand.get_all_aliases()) {
            let path = format!("{path} {name}");
            if subcommand.is_hide_set() {
                let mut below = BTreeSet::new();
                collect_commands_and_flags(&path, subcommand, &mut below, hidden);
                hidden.extend(below);
            } else {
                collect_commands_and_flags(&path, subcommand, offered, hidden);
            }
        }
    }
}

/// Returns a flag's long names and then its short names, with their dashes.
fn spellings(argument: &Arg) -> Vec<String> {
    let long = argument.get_long().into_iter().chain(argument.get_all_aliases().unwrap_or_default());
    let short = argument.get_short().into_iter().chain(argument.get_all_short_aliases().unwrap_or_default());
    long.map(|name| format!("--{name}")).chain(short.map(|letter| format!("-{letter}"))).collect()
}

fn named_values(argument: &Arg) -> Vec<String> {
    // For a switch, clap would return "true" and "false".
    if !argument.get_action().takes_values() {
        return Vec::new();
    }
    let values = argument.get_possible_values();
    values.iter().flat_map(PossibleValue::get_name_and_aliases).map(str::to_owned).collect()
}
