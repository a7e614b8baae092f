//! Finds the amounts on a command line. The CLI uses this to accept a unit that is typed as a separate
//! argument, and to warn about a decimal point that may have been meant as a thousands separator.

use clap::{ArgMatches, Command};
pub(crate) use synod_wallet::text::amount::*;

/// The clap value names that mark an argument as an amount.
const VALUE_NAMES: [&str; 2] = ["AMOUNT", "FEE"];

/// Returns true if the last command-line argument in `words` is the value of a flag that takes an amount. The
/// flags of `command` and of all its subcommands are considered.
pub(crate) fn ends_with_amount_flag_value(command: &Command, words: &[String]) -> bool {
    let flag = match words {
        [.., last] if last.starts_with("--") => last.split('=').next(),
        [.., flag, _] => Some(flag.as_str()),
        _ => None,
    };
    flag.and_then(|flag| flag.strip_prefix("--")).is_some_and(|flag| has_flag(command, flag))
}

fn has_flag(command: &Command, flag: &str) -> bool {
    amount_arguments(command).any(|argument| argument.get_long() == Some(flag))
        || command.get_subcommands().any(|part| has_flag(part, flag))
}

fn amount_arguments(command: &Command) -> impl Iterator<Item = &clap::Arg> {
    command.get_arguments().filter(|argument| {
        argument
            .get_value_names()
            .is_some_and(|names| names.iter().any(|name| VALUE_NAMES.contains(&name.as_str())))
    })
}

/// Returns a warning for each amount on the command line whose decimal point may have been meant as a
/// thousands separator.
pub(crate) fn decimal_point_warnings(command: &Command, matches: &ArgMatches) -> Vec<String> {
    let typed = amount_arguments(command)
        .filter_map(|argument| matches.get_raw(argument.get_id().as_str()))
        .flatten();
    let mut found: Vec<String> = typed.filter_map(|amount| ambiguity_warning(amount.to_str()?)).collect();
    if let Some((name, matches)) = matches.subcommand() {
        found.extend(
            command.find_subcommand(name).into_iter().flat_map(|part| decimal_point_warnings(part, matches)),
        );
    }
    found
}
