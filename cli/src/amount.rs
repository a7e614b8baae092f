//! Amounts on the command line: units in a word of their own, and points that may separate thousands.

use clap::{ArgMatches, Command};

/// The words that are taken for units, in any case.
const UNITS: [&str; 3] = ["syn", "gwei", "wei"];
/// The value names of the arguments that are amounts.
const VALUE_NAMES: [&str; 2] = ["AMOUNT", "FEE"];

/// Joins each number with the unit in the next word: `1 SYN`. `is_amount` gets the words up to the number, and may forbid it.
pub(crate) fn join_units(words: &[String], is_amount: impl Fn(&[String]) -> bool) -> Vec<String> {
    let mut joined: Vec<String> = Vec::new();
    for word in words {
        let is_unit = UNITS.iter().any(|unit| word.eq_ignore_ascii_case(unit)) && is_amount(&joined);
        match joined.last_mut().filter(|last| is_unit && ends_with_number(last)) {
            Some(number) => *number = format!("{number} {word}"),
            None => joined.push(word.clone()),
        }
    }
    joined
}

/// `1.5`, `--value=1.5` or `alice=1.5`.
fn ends_with_number(word: &str) -> bool {
    let number = word.rsplit('=').next().unwrap_or(word);
    number.starts_with(|first: char| first.is_ascii_digit())
        && number.chars().all(|character| character.is_ascii_digit() || "._,".contains(character))
}

/// Whether the last word is the value of a flag that takes an amount, in `command` or below it.
pub(crate) fn follows_flag(command: &Command, words: &[String]) -> bool {
    let flag = match words {
        [.., last] if last.starts_with("--") => last.split('=').next(),
        [.., flag, _] => Some(flag.as_str()),
        _ => None,
    };
    flag.and_then(|flag| flag.strip_prefix("--")).is_some_and(|flag| has_flag(command, flag))
}

fn has_flag(command: &Command, flag: &str) -> bool {
    amounts(command).any(|argument| argument.get_long() == Some(flag))
        || command.get_subcommands().any(|part| has_flag(part, flag))
}

fn amounts(command: &Command) -> impl Iterator<Item = &clap::Arg> {
    command.get_arguments().filter(|argument| {
        argument
            .get_value_names()
            .is_some_and(|names| names.iter().any(|name| VALUE_NAMES.contains(&name.as_str())))
    })
}

/// A warning for each amount of a command line whose point may be meant as a thousands separator.
pub(crate) fn doubts(command: &Command, matches: &ArgMatches) -> Vec<String> {
    let typed = amounts(command).filter_map(|argument| matches.get_raw(argument.get_id().as_str())).flatten();
    let mut found: Vec<String> = typed.filter_map(|amount| doubt(amount.to_str()?)).collect();
    if let Some((name, matches)) = matches.subcommand() {
        found.extend(command.find_subcommand(name).into_iter().flat_map(|part| doubts(part, matches)));
    }
    found
}

/// A warning if the point in an amount may be a thousands separator: `1.000`, `250.000 SYN`, `1.500e18`.
pub(crate) fn doubt(amount: &str) -> Option<String> {
    let amount = amount.trim();
    let (whole, rest) = amount.trim_start_matches('-').split_once('.')?;
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let is_doubtful = (1..=3).contains(&whole.len())
        && digits(whole) == whole.len()
        && !whole.starts_with('0')
        && digits(rest) == 3;
    is_doubtful.then(|| {
        format!("the point in {amount} is read as a decimal point; write thousands without separators")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_amount_that_may_be_thousands_is_told_from_a_fraction() {
        for amount in ["1.000", "250.500", "250.000 SYN", "1.000gwei", "1.500e18", "-1.000syn"] {
            assert!(doubt(amount).is_some(), "{amount}");
        }
        for amount in ["0.125", "12.5", "1000.000", "1.0000", "1.5e18", "1000"] {
            assert_eq!(doubt(amount), None, "{amount}");
        }
    }
}
