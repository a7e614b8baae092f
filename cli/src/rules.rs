//! Parses and formats chain rules, peer ids and node names for the command line.

use synod_node::config::Size;
use synod_types::amount::format_gwei;
use synod_types::rules::{NodeId, RULES, Rule, Setting, Settings, Unit, Who, is_node_name};
use synod_types::{ForkName, U256};

use crate::duration;
use crate::output::escape_and_quote;
use crate::wallet::fees::parse_fee;

/// Returns the help text that lists the chain rules which `synod validator set` can change.
pub(crate) fn rules_help() -> String {
    let line = |default: Setting| {
        let example = format!("{}={}", default.key(), example_values(default));
        format!("  {example:<34} {}", default.rule().meaning)
    };
    Settings::of_new_network().all().into_iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Returns all values of a rule that has few, and otherwise an example.
fn example_values(default: Setting) -> String {
    match default.rule().unit {
        Unit::Switch => "true|false".to_owned(),
        Unit::Accounts => "all|listed".to_owned(),
        Unit::Fork => ForkName::ALL.map(ForkName::name).join("|"),
        Unit::OptionalGas => "16777216|none".to_owned(),
        Unit::Count | Unit::Gas | Unit::Fee | Unit::Millis | Unit::Bytes => format_value(default),
    }
}

/// Returns the placeholder for a value in the help of a flag.
pub(crate) fn value_name(unit: Unit) -> &'static str {
    match unit {
        Unit::Switch | Unit::Accounts | Unit::Fork => "VALUE",
        Unit::Count => "COUNT",
        Unit::Gas | Unit::OptionalGas => "GAS",
        Unit::Fee => "FEE",
        Unit::Millis => "MS",
        Unit::Bytes => "SIZE",
    }
}

/// Parses a chain rule given as `KEY=VALUE`. The value is validated independently of the other rules.
pub(crate) fn parse_setting(text: &str) -> Result<Setting, String> {
    let (key, value) = text.split_once('=').ok_or("write KEY=VALUE without spaces, such as closed=true")?;
    let key = key.trim().to_lowercase().replace('-', "_");
    if let Some(rule) = RULES.iter().find(|rule| rule.key == key) {
        return parse_value(rule, value);
    }
    Err(match key.as_str() {
        "mintable" => "only the genesis decides whether money can be minted".to_owned(),
        "ordering" => "`synod validator order` changes the ordering".to_owned(),
        _ => {
            let keys: Vec<&str> = RULES.iter().map(|rule| rule.key).collect();
            format!("there is no rule {}; the rules are {}", escape_and_quote(&key), keys.join(", "))
        }
    })
}

/// Parses and validates a value of `rule`, as a user writes it.
pub(crate) fn parse_value(rule: &Rule, value: &str) -> Result<Setting, String> {
    let value = &value.trim().to_lowercase();
    let number = |number: u128| match rule.check_number(u64::try_from(number).unwrap_or(u64::MAX)) {
        Ok(()) => Ok(number.to_string()),
        Err(error) => Err(error.to_string()),
    };
    let canonical = match rule.unit {
        Unit::Switch => parse_yes_or_no(value)?.to_string(),
        Unit::Accounts => parse_who(value)?.to_string(),
        Unit::Fork => ForkName::from_name(value).ok_or("the forks are cancun and osaka")?.to_string(),
        Unit::Fee => match parse_fee(value).map_err(|error| error.to_string())? {
            0 => return Err("for a network without fees, set free=true".to_owned()),
            wei => number(wei)?,
        },
        Unit::Bytes => number(parse_bytes(value)?.into())?,
        Unit::Millis if value.ends_with(char::is_alphabetic) => {
            number(duration::parse_any(value)?.as_millis())?
        }
        Unit::OptionalGas if value == "none" => value.clone(),
        Unit::OptionalGas => number(parse_number(value).map_err(|error| error + ", or none")?.into())?,
        Unit::Count | Unit::Gas | Unit::Millis => number(parse_number(value)?.into())?,
    };
    Ok(Setting::parse(rule.key, &canonical).expect("a rule's unit and range fit its type"))
}

/// Parses and checks a value of the rule `code_bytes`, such as `64KiB` or `65536`.
pub(crate) fn parse_code_bytes(text: &str) -> Result<u32, String> {
    let bytes = u32::try_from(parse_bytes(text)?).unwrap_or(u32::MAX);
    Setting::CodeBytes(bytes).check().map_err(|error| error.to_string())?;
    Ok(bytes)
}

fn parse_bytes(value: &str) -> Result<u64, String> {
    parse_number(value)
        .or_else(|_| value.parse::<Size>().map(|size| size.0).map_err(|error| error.to_string()))
}

fn parse_yes_or_no(value: &str) -> Result<bool, String> {
    match value {
        "true" | "yes" | "on" => Ok(true),
        "false" | "no" | "off" => Ok(false),
        _ => Err("write true or false".to_owned()),
    }
}

fn parse_who(value: &str) -> Result<Who, String> {
    value
        .parse()
        .map_err(|()| "write all or listed; `synod validator allow account` lists an account".to_owned())
}

fn parse_number(value: &str) -> Result<u64, String> {
    value.replace('_', "").parse().map_err(|_| "write a whole number in digits, such as 30000000".to_owned())
}

/// Formats a rule's value with its unit, in the syntax that [`parse_value`] parses.
pub(crate) fn format_value(setting: Setting) -> String {
    match (setting.rule().unit, setting.number()) {
        (Unit::Fee, Some(wei)) => format!("{}gwei", format_gwei(U256::from(wei))),
        (Unit::Bytes, Some(bytes)) => Size(bytes).to_string().replace(' ', ""),
        _ => setting.value(),
    }
}

/// Parses a peer id, given alone or as the last part of a peer address.
pub(crate) fn parse_peer(text: &str) -> Result<NodeId, String> {
    let id = text.trim().trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    id.parse()
        .map_err(|error| format!("{error}; `synod init` prints it, and so does the log of a refused node"))
}

/// Parses the name of a node on the network's allowlist.
pub(crate) fn parse_node_name(text: &str) -> Result<String, String> {
    if parse_peer(text).is_ok() {
        return Err("give the node's name here; `synod chain rules` shows the listed ones, and a new one needs --peer ID".to_owned());
    }
    if is_node_name(text) {
        Ok(text.to_owned())
    } else {
        Err("a node's name has 1 to 32 ASCII letters, digits, -, _ or .".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rule_in_the_help_round_trips_through_formatting_and_parsing() {
        let help = rules_help();
        assert_eq!(help.lines().count(), RULES.len());
        for line in help.lines() {
            let setting = parse_setting(line.trim().split([' ', '|']).next().unwrap()).unwrap();
            assert_eq!(parse_value(setting.rule(), &format_value(setting)), Ok(setting));
        }
    }

    #[test]
    fn both_ends_of_each_range_fit_the_type_of_their_rule() {
        for rule in RULES {
            for end in rule.range.iter().flat_map(|range| [range.start(), range.end()]) {
                let setting = Setting::parse(rule.key, &end.to_string()).unwrap();
                assert_eq!(parse_value(rule, &format_value(setting)), Ok(setting));
            }
        }
    }

    #[test]
    fn rule_values_are_parsed_with_units_separators_and_any_letter_case() {
        for (text, meant) in [
            ("Block-Gas=30_000_000", Setting::BlockGas(30_000_000)),
            ("code_bytes=48KiB", Setting::CodeBytes(49_152)),
            ("code_bytes=30000", Setting::CodeBytes(30_000)),
            ("transaction_gas=None", Setting::TransactionGas(None)),
            ("closed=Yes", Setting::Closed(true)),
            ("fee_period_ms=5s", Setting::FeePeriodMs(5_000)),
            ("base_fee_floor=7wei", Setting::BaseFeeFloor(7)),
        ] {
            assert_eq!(parse_setting(text), Ok(meant));
        }
        for (text, cause) in [
            ("base_fee_floor=2", "unit is missing"),
            ("base_fee_floor=0wei", "free=true"),
            ("block_gas=30.000.000", "whole number"),
            ("block_bytes=8GiB", "must be from"),
            ("code_bytes=65537", "must be from"),
            ("code_bytes=23KiB", "must be from"),
            ("gas=5", "the rules are closed, senders"),
        ] {
            assert!(parse_setting(text).unwrap_err().contains(cause), "{text}");
        }
    }
}
