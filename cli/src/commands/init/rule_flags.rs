//! Derives the flags of `synod init` that only set a chain rule from the declarations of the rules.

use std::sync::LazyLock;

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use synod_types::Genesis;
use synod_types::rules::{Flag, RULES, Rule, Setting, Settings};

use super::consortium::{RULES_GROUP, RULES_HEADING};
use crate::rules::{format_value, parse_value, value_name};

/// The flag of each rule, in the order of [`RULES`]. Clap accepts only static names.
static FLAG_NAMES: LazyLock<Vec<String>> = LazyLock::new(|| RULES.iter().map(Rule::flag_name).collect());

/// The rules that the user has set with derived flags. The id of each flag is the rule's key.
#[derive(Debug, Default, PartialEq)]
pub(super) struct RuleFlags(Vec<Setting>);

impl RuleFlags {
    /// Gives a new genesis the default rules of a new network, overridden by these flags.
    pub(super) fn apply(&self, genesis: &mut Genesis) {
        let mut settings = Settings::of_new_network();
        for setting in &self.0 {
            settings.set(*setting);
        }
        settings.write_to(genesis);
    }
}

impl Args for RuleFlags {
    fn augment_args(command: Command) -> Command {
        let defaults = Settings::of_new_network().all().into_iter();
        command.args(defaults.zip(FLAG_NAMES.iter()).filter_map(|(default, name)| flag(default, name)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for RuleFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = |rule: &Rule| match rule.flag {
            Flag::Value => matches.get_one(rule.key).copied(),
            Flag::Off(_) if matches.get_flag(rule.key) => Setting::parse(rule.key, "false"),
            Flag::Off(_) | Flag::Custom(_) => None,
        };
        Ok(Self(RULES.iter().filter_map(given).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0.extend(Self::from_arg_matches(matches)?.0);
        Ok(())
    }
}

/// Returns the flag of the rule that has this default, or `None` if another module defines the flag.
fn flag(default: Setting, name: &'static str) -> Option<Arg> {
    let rule = default.rule();
    let flag = Arg::new(rule.key).long(name).group(RULES_GROUP).help_heading(RULES_HEADING);
    match rule.flag {
        Flag::Value => {
            let parser = move |text: &str| parse_value(rule, text);
            Some(flag.value_name(value_name(rule.unit)).value_parser(parser).help(value_help(default)))
        }
        Flag::Off(help) => Some(flag.action(ArgAction::SetTrue).help(help)),
        Flag::Custom(_) => None,
    }
}

/// Returns the help of a flag that takes a value: the rule's meaning, its range and its default.
fn value_help(default: Setting) -> String {
    let rule = default.rule();
    let (initial, rest) = rule.meaning.split_at(1);
    let end = |number: &u64| Setting::parse(rule.key, &number.to_string()).map_or_default(format_value);
    let range =
        rule.range.as_ref().map(|range| format!(", from {} to {}", end(range.start()), end(range.end())));
    format!(
        "{}{rest}{} [default: {}]",
        initial.to_uppercase(),
        range.unwrap_or_default(),
        format_value(default)
    )
}
