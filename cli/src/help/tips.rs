//! Corrects common wrong guesses at commands and flags. clap suggests the nearest spelling, which can mean
//! something else: `--block-bytes` for `--block-time`.

use clap::Command;
use clap::error::{ContextKind, ContextValue};

use crate::node_flags::queries_node;

/// Wrong guesses at subcommands, as (command group, guessed names, intended command).
const SYNONYMS: [(&str, &[&str], &str); 6] = [
    ("wallet", &["create", "generate"], "wallet new"),
    ("wallet", &["restore", "recover"], "wallet import"),
    ("chain", &["restore"], "chain import"),
    ("chain", &["backup", "snapshot"], "chain export"),
    ("contract", &["forget", "delete"], "contract remove"),
    ("validator", &["list", "status"], "chain validators"),
];
/// Subcommand names that can destroy data. If the user types one under the wrong parent command, the error
/// does not suggest the other commands of that name.
const DESTRUCTIVE: [&str; 3] = ["restore", "reset", "remove"];

/// Wrong guesses at flags, as (guess, a flag that the command must have, tip). The first match applies.
const FLAG_TIPS: [(&str, &str, &str); 6] = [
    (
        "--block-time",
        "heartbeat",
        "use `--heartbeat 1s` for a committee's empty blocks, or `--spacing 5` under proof of work",
    ),
    (
        "--block-time",
        "spacing",
        "use `--spacing 5` under proof of work; for a committee, see \"Block time\" in docs/sizing.md",
    ),
    (
        "--block-time",
        "rpc-listen",
        "the genesis sets it under proof of work; for a committee, see \"Block time\" in docs/sizing.md",
    ),
    (
        "--port",
        "rpc-port",
        "use --rpc-port for clients, --p2p-port for peers, or --web-port for the explorer",
    ),
    (
        "--port",
        "rpc-listen",
        "give IP:PORT to --rpc-listen for clients, --p2p-listen for peers, or --web-listen for the explorer",
    ),
    ("--port", "rpc", "select the node with --rpc, such as `--rpc 8546`"),
];

/// Replaces the suggestion of an "unexpected argument" error, if the flag is a common wrong guess.
pub(crate) fn add_unknown_flag_tip(mut error: clap::Error, root: &Command, words: &[String]) -> clap::Error {
    let Some(ContextValue::String(typed)) = error.get(ContextKind::InvalidArg) else { return error };
    let mut command = root;
    let mut path = Vec::new();
    for word in words.iter().skip(1) {
        if let Some(below) = command.find_subcommand(word) {
            command = below;
            path.push(below.get_name());
        }
    }
    let has_flag = |flag: &str| match flag {
        "rpc" => queries_node(&path.join(" ")),
        _ => command.get_arguments().any(|argument| argument.get_long() == Some(flag)),
    };
    let found = FLAG_TIPS.into_iter().find(|&(guess, flag, _)| guess == typed.as_str() && has_flag(flag));
    if let Some((_, _, tip)) = found {
        error.remove(ContextKind::SuggestedArg);
        // The usage line includes the flag that clap suggested.
        error.remove(ContextKind::Usage);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

/// Adds a tip to a "missing argument" error, if the user has probably meant a command that needs none.
pub(crate) fn add_missing_argument_tip(mut error: clap::Error, words: &[String]) -> clap::Error {
    let tip = words.array_windows().find_map(|[first, second]| match (first.as_str(), second.as_str()) {
        ("testnet", "stop") => Some("`synod testnet down` stops all nodes"),
        ("testnet", "start") => Some("`synod testnet up` starts all nodes"),
        _ => None,
    });
    if let Some(tip) = tip {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

/// Adds "did you mean" suggestions to an "unknown subcommand" error if the subcommand exists under another
/// parent command, such as `synod wallet send` for `synod send`.
pub(crate) fn add_unknown_subcommand_tip(
    mut error: clap::Error,
    command: &Command,
    words: &[String],
) -> clap::Error {
    let group = words.iter().skip(1).map(String::as_str).find(|word| command.find_subcommand(word).is_some());
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else { return error };
    let mut places = command_paths_ending_in(command, word);
    // In another group, the same name may mean something else and destroy a chain or a key.
    let meant = SYNONYMS.iter().find(|(of, words, _)| group == Some(of) && words.contains(&word.as_str()));
    if let Some((_, _, meant)) = meant {
        places = vec![format!("synod {meant}")];
    } else if group.is_some() && DESTRUCTIVE.contains(&word.as_str()) {
        places.clear();
    } else if group.is_none() && word == "start" {
        // `testnet start` and `testnet stop` are for one node of an existing network.
        places = vec!["synod testnet up".to_owned()];
    } else if group.is_none() && word == "stop" {
        places = vec!["synod testnet down".to_owned()];
    } else if word == "restore" {
        places.insert(0, "synod wallet import".to_owned());
    }
    let places: Vec<String> = places.iter().map(|place| format!("`{place}`")).collect();
    if !places.is_empty() {
        let tip = format!("did you mean {}?", places.join(" or "));
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

fn command_paths_ending_in(command: &Command, word: &str) -> Vec<String> {
    let parts = command.get_subcommands().filter(|part| !part.is_hide_set());
    let below = parts.flat_map(|part| {
        if part.get_name() == word { vec![word.to_owned()] } else { command_paths_ending_in(part, word) }
    });
    below.map(|rest| format!("{} {rest}", command.get_name())).collect()
}
