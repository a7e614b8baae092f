//! Parsers for arguments whose value comes from a fixed list. Matching is case-insensitive, so `PBFT` equals
//! `pbft`.

use std::ffi::OsStr;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, Command};
use synod_node::test_network::attack::Attack;
use synod_types::ForkName;
use synod_types::genesis::Ordering;

/// A clap value parser that selects a value by name. Help texts, errors and shell completions list the names.
#[derive(Debug, Clone)]
pub(crate) struct Choice<T>(Vec<(PossibleValue, T)>);

/// Returns a parser that accepts the name of any of `values`. The names must be in lower case.
pub(crate) fn one_of<T: Copy, N: Into<PossibleValue>>(
    values: impl IntoIterator<Item = T>,
    name: impl Fn(T) -> N,
) -> Choice<T> {
    Choice(values.into_iter().map(|value| (with_paxos_alias(name(value).into()), value)).collect())
}

/// The manual calls the protocol `paxos` by its full name, so every list of protocols accepts that name too.
fn with_paxos_alias(name: PossibleValue) -> PossibleValue {
    if name.get_name() == Ordering::Paxos.name() { name.alias("multi-paxos") } else { name }
}

/// Returns a parser for attack names. The help text describes each attack.
pub(crate) fn attack_parser() -> Choice<Attack> {
    one_of(Attack::ALL, |attack| PossibleValue::new(attack.name()).help(attack.does()))
}

/// Returns a parser for a command-line value that must be one of the strings in `words`.
pub(crate) fn word_of(words: impl IntoIterator<Item = &'static str>) -> Choice<String> {
    Choice(words.into_iter().map(|word| (word.into(), word.to_owned())).collect())
}

/// Returns a parser for the name of any ordering (consensus protocol).
pub(crate) fn ordering_parser() -> Choice<Ordering> {
    one_of(Ordering::ALL, Ordering::name)
}

pub(crate) fn fork_parser() -> Choice<ForkName> {
    one_of(ForkName::ALL, ForkName::name)
}

/// Returns a parser for the name of a committee-based consensus protocol, which excludes proof of work.
pub(crate) fn committee_ordering_parser() -> Choice<Ordering> {
    one_of(Ordering::ALL.into_iter().filter(|ordering| ordering.has_committee()), Ordering::name)
}

impl<T: Clone + Send + Sync + 'static> TypedValueParser for Choice<T> {
    type Value = T;

    fn parse_ref(&self, command: &Command, argument: Option<&Arg>, typed: &OsStr) -> Result<T, clap::Error> {
        let word = typed.to_string_lossy();
        let found = self.0.iter().find(|(name, _)| name.matches(&word, true));
        found.map(|(_, value)| value.clone()).ok_or_else(|| {
            // Clap's own error lists the names, and suggests the nearest.
            let names = PossibleValuesParser::new(self.0.iter().map(|(name, _)| name.clone()));
            names.parse_ref(command, argument, typed).expect_err("no name equals the word")
        })
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(self.0.iter().map(|(name, _)| name.clone())))
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;
    use clap::builder::ValueParser;

    use super::*;

    fn command_with(parser: impl Into<ValueParser>, ignore_case: bool) -> Command {
        Command::new("synod").arg(Arg::new("word").value_parser(parser.into()).ignore_case(ignore_case))
    }

    #[test]
    fn names_parse_case_insensitively_and_a_typo_is_rejected_with_a_suggestion() {
        let read =
            |word| command_with(committee_ordering_parser(), false).try_get_matches_from(["synod", word]);
        for (word, meant) in [
            ("ZAB", Ordering::Zab),
            ("Fast-Paxos", Ordering::FastPaxos),
            ("EPaxos", Ordering::EPaxos),
            ("Multi-Paxos", Ordering::Paxos),
        ] {
            assert_eq!(read(word).unwrap().get_one::<Ordering>("word"), Some(&meant));
        }
        assert!(read("pow").is_err());
        let message = read("paxso").unwrap_err().to_string();
        assert!(
            message.contains("possible values: pbft, paxos") && message.contains("exists: 'paxos'"),
            "{message}"
        );
    }

    #[test]
    fn every_argument_with_fixed_values_accepts_upper_case() {
        fn walk(command: &Command, tried: &mut usize) {
            for argument in command.get_arguments().filter(|argument| argument.get_action().takes_values()) {
                for name in argument.get_possible_values() {
                    let word = name.get_name().to_uppercase();
                    let alone =
                        command_with(argument.get_value_parser().clone(), argument.is_ignore_case_set());
                    let is_taken = alone.try_get_matches_from(["synod", &word]).is_ok();
                    assert!(is_taken, "{} refuses {word} for {}", command.get_name(), argument.get_id());
                    *tried += 1;
                }
            }
            command.get_subcommands().for_each(|part| walk(part, tried));
        }
        let mut tried = 0;
        walk(&crate::Synod::command(), &mut tried);
        assert!(tried > 100, "only {tried} words were found");
    }
}
