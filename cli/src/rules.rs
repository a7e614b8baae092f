//! Parses and formats chain rules, peer ids and node names for the command line.

use synod_node::config::Size;
use synod_types::amount::format_gwei;
use synod_types::rules::{NodeId, Setting, Who, is_node_name};
use synod_types::{ForkName, U256};

use crate::duration;
use crate::output::escape_and_quote;
use crate::wallet::fees::parse_fee;

/// The help text that lists the chain rules which `synod validator set` can change.
pub(crate) const RULES: &str = "\
  closed=true|false                  only members and listed nodes may connect
  senders=all|listed                 who may send transactions
  deployers=all|listed               whose transactions may create contracts
  free=true|false                    whether transactions are free of charge
  base_fee_floor=1gwei               the minimum base fee per gas
  target_gas_per_second=50000000     the load above which the base fee rises
  fee_period_ms=2000                 the interval between base fee adjustments
  block_gas=100000000                the block gas limit
  block_bytes=4MiB                   the maximum size of a block
  block_transactions=10000           the transaction limit of a block
  transaction_gas=16777216|none      the maximum gas limit of a transaction
  fork=cancun|osaka                  the EVM fork (can only be upgraded)
  ethereum_transactions=true|false   whether Ethereum transactions are accepted
  code_bytes=64KiB                   the contract size limit (can only rise)";

/// Parses a chain rule given as `KEY=VALUE`. The value is validated independently of the other rules.
pub(crate) fn parse_setting(text: &str) -> Result<Setting, String> {
    let (key, value) = text.split_once('=').ok_or("write KEY=VALUE without spaces, such as closed=true")?;
    parse_setting_value(&key.trim().to_lowercase().replace('-', "_"), value)
}

/// Parses and validates `value` for the chain rule named `key`.
pub(crate) fn parse_setting_value(key: &str, value: &str) -> Result<Setting, String> {
    let value = &value.trim().to_lowercase();
    let small = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
    let setting = match key {
        "closed" => Setting::Closed(parse_yes_or_no(value)?),
        "free" => Setting::Free(parse_yes_or_no(value)?),
        "ethereum_transactions" => Setting::EthereumTransactions(parse_yes_or_no(value)?),
        "senders" => Setting::Senders(parse_who(value)?),
        "deployers" => Setting::Deployers(parse_who(value)?),
        "base_fee_floor" => match parse_fee(value)? {
            0 => return Err("for a network without fees, set free=true".to_owned()),
            wei => Setting::BaseFeeFloor(u64::try_from(wei).unwrap_or(u64::MAX)),
        },
        "target_gas_per_second" => Setting::TargetGasPerSecond(parse_number(value)?),
        "fee_period_ms" if value.ends_with(char::is_alphabetic) => {
            Setting::FeePeriodMs(u64::try_from(duration::parse_any(value)?.as_millis()).unwrap_or(u64::MAX))
        }
        "fee_period_ms" => Setting::FeePeriodMs(parse_number(value)?),
        "block_gas" => Setting::BlockGas(parse_number(value)?),
        "block_bytes" => Setting::BlockBytes(small(value.parse::<Size>()?.0)),
        "block_transactions" => Setting::BlockTransactions(small(parse_number(value)?)),
        "transaction_gas" => Setting::parse(key, &value.replace('_', ""))
            .ok_or("write a whole number in digits, such as 16777216, or none")?,
        "code_bytes" => Setting::CodeBytes(parse_code_bytes(value)?),
        "fork" => Setting::Fork(ForkName::from_name(value).ok_or("the forks are cancun and osaka")?),
        "mintable" => return Err("only the genesis decides whether money can be minted".to_owned()),
        "ordering" => return Err("`synod validator order` changes the ordering".to_owned()),
        _ => {
            let keys: Vec<&str> = RULES.lines().filter_map(|line| line.trim().split('=').next()).collect();
            return Err(format!(
                "there is no rule {}; the rules are {}",
                escape_and_quote(key),
                keys.join(", ")
            ));
        }
    };
    setting.check().map(|()| setting).map_err(|error| error.to_string())
}

/// Parses and checks a value of the rule `code_bytes`, such as `64KiB` or `65536`.
pub(crate) fn parse_code_bytes(text: &str) -> Result<u32, String> {
    let bytes = parse_number(text).or_else(|_| text.parse::<Size>().map(|size| size.0))?;
    let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
    Setting::CodeBytes(bytes).check().map_err(|error| error.to_string())?;
    Ok(bytes)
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

/// Formats a rule's value with its unit, in the syntax that [`parse_setting_value`] parses.
pub(crate) fn format_value(setting: Setting) -> String {
    match setting {
        Setting::BaseFeeFloor(wei) => format!("{}gwei", format_gwei(U256::from(wei))),
        Setting::BlockBytes(bytes) | Setting::CodeBytes(bytes) => {
            Size(bytes.into()).to_string().replace(' ', "")
        }
        other => other.value(),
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
        let examples = RULES.lines().filter_map(|line| line.trim().split([' ', '|']).next());
        let settings: Vec<Setting> = examples.map(|example| parse_setting(example).unwrap()).collect();
        let all = synod_types::rules::Settings::of(&synod_ledger::testing::genesis()).all();
        assert_eq!(
            settings.iter().map(|rule| rule.key()).collect::<Vec<_>>(),
            Vec::from_iter(all.into_iter().map(Setting::key))
        );
        for rule in settings {
            assert_eq!(parse_setting_value(rule.key(), &format_value(rule)), Ok(rule));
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
