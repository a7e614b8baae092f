//! Parses the command line. With `--json`, usage errors are reported as JSON too.

use std::ffi::OsString;
use std::io::IsTerminal;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ArgMatches, Command, Parser};
use synod_api::codes;
use synod_api::token::redacted;

use crate::amount;
use crate::failure::{Exit, Failure};
use crate::output::Output;
use crate::wallet::terminal::DiscardInputGuard;

/// Parses the command line, and prints any help text, version, usage error or warning about amounts.
///
/// # Errors
/// Returns the exit code if the process should exit without running a command.
pub(crate) fn parse<T: Parser>() -> Result<T, ExitCode> {
    let command = crate::help::arrange(T::command());
    let parsed = read(&command, std::env::args_os().collect()).and_then(|matches| {
        let output = Output::new(matches.get_flag("json"));
        amount::doubts(&command, &matches).iter().for_each(|doubt| output.warning(doubt));
        crate::node_flags::remember(&matches);
        T::from_arg_matches(&matches)
    });
    parsed.map_err(|error| {
        let has = |word: &str| std::env::args_os().any(|argument| argument == word);
        let wants_json = has("--json");
        let has_escape =
            std::env::args_os().any(|word| word.to_string_lossy().contains(['\x1b', '\u{9b}', '\r']));
        // After a mistyped `wallet import`, discard pending input, so that the shell does not execute a
        // pasted recovery phrase.
        let _left = (has("import") && std::io::stdin().is_terminal()).then_some(DiscardInputGuard);
        match error.kind() {
            ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => {
                // A closed pipe is not an error here.
                let _ = error.print();
                ExitCode::SUCCESS
            }
            _ if wants_json => {
                Output::new(true).failure(&mistake(&error));
                Exit::Usage.into()
            }
            _ if redacted(&error.to_string()) != error.to_string() || has_escape => {
                // clap's own message would reveal an RPC token, or pass an escape sequence to the terminal.
                Output::new(false).failure(&mistake(&error));
                Exit::Usage.into()
            }
            _ => {
                let _ = error.print();
                Exit::Usage.into()
            }
        }
    })
}

/// Parses a command line, accepting an amount's unit as a separate argument, as in `1 SYN`.
fn read(command: &Command, line: Vec<OsString>) -> Result<ArgMatches, clap::Error> {
    let words: Option<Vec<String>> = line.iter().map(|word| word.to_str().map(str::to_owned)).collect();
    let Some(words) = words else { return command.clone().try_get_matches_from(line) };
    let attempt = |words: Vec<String>| command.clone().try_get_matches_from(words);
    // At first, join units only after amount flags. Elsewhere, `100 SYN` may be two arguments: a token's
    // supply and its symbol.
    let error = match attempt(amount::join_units(&words, |before| amount::follows_flag(command, before))) {
        Err(error) => error,
        matches => return matches,
    };
    match error.kind() {
        ErrorKind::UnknownArgument => attempt(amount::join_any_units(&words)),
        ErrorKind::InvalidSubcommand => Err(with_places(error, command, &words)),
        ErrorKind::MissingRequiredArgument => {
            without_function(command).try_get_matches_from(words).or(Err(error))
        }
        _ => Err(error),
    }
}

/// Returns a copy of the argument parser in which `contract call` does not require a function name. The
/// command can then report a missing name itself, and list the contract's functions.
fn without_function(command: &Command) -> Command {
    let relax = |argument: clap::Arg| {
        if argument.get_id() == "function" { argument.required(false) } else { argument }
    };
    command
        .clone()
        .mut_subcommand("contract", |contract| contract.mut_subcommand("call", |call| call.mut_args(relax)))
}

/// Common wrong guesses at subcommand names, as (command group, guessed names, intended subcommand).
const SYNONYMS: [(&str, &[&str], &str); 4] = [
    ("wallet", &["restore", "recover"], "import"),
    ("chain", &["restore"], "import"),
    ("chain", &["backup", "snapshot"], "export"),
    ("contract", &["forget", "delete"], "remove"),
];
/// Subcommand names that can destroy data. If the user types one under the wrong parent command, the error
/// does not suggest the other commands of that name.
const DESTRUCTIVE: [&str; 3] = ["restore", "reset", "remove"];

/// Adds "did you mean" suggestions to an "unknown subcommand" error if the subcommand exists under another
/// parent command, such as `synod wallet send` for `synod send`.
fn with_places(mut error: clap::Error, command: &Command, words: &[String]) -> clap::Error {
    let group = words.iter().skip(1).map(String::as_str).find(|word| command.find_subcommand(word).is_some());
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else { return error };
    let mut places = places(command, word);
    // In another group, the same name may mean something else and destroy a chain or a key.
    let meant = SYNONYMS.iter().find(|(of, words, _)| group == Some(of) && words.contains(&word.as_str()));
    if let Some((group, _, meant)) = meant {
        places = vec![format!("synod {group} {meant}")];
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

fn places(command: &Command, word: &str) -> Vec<String> {
    let parts = command.get_subcommands().filter(|part| !part.is_hide_set());
    let below = parts.flat_map(|part| match part.get_name() == word {
        true => vec![word.to_owned()],
        false => places(part, word),
    });
    below.map(|rest| format!("{} {rest}", command.get_name())).collect()
}

fn mistake(error: &clap::Error) -> Failure {
    let text = error.render().to_string();
    let ends = ["Usage:", "For more information"];
    let told = text
        .lines()
        .take_while(|line| !ends.iter().any(|end| line.starts_with(end)) && !line.trim().starts_with("tip:"));
    let message = told.map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" ");
    let message = message.strip_prefix("error: ").unwrap_or(&message).to_owned();
    let failure = Failure::usage(codes::USAGE, message);
    match text.lines().find_map(|line| line.trim().strip_prefix("tip: ")) {
        Some(tip) => failure.hint(tip),
        None => failure.hint("add --help to see the command's arguments"),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::Synod;

    fn read(line: &str) -> Result<ArgMatches, clap::Error> {
        super::read(&Synod::command(), line.split(' ').map(OsString::from).collect())
    }

    #[test]
    fn a_unit_may_be_a_word_of_its_own() {
        for (line, argument, values) in [
            ("synod wallet send --from a --to b 1 SYN", "amount", &["1 SYN"][..]),
            ("synod wallet send --from a 3 gwei --to wei --tip 1 gwei", "tip", &["1 gwei"]),
            ("synod testnet faucet a 2.5 syn", "amount", &["2.5 syn"]),
            ("synod contract send vault --value 1 gwei --from a", "value", &["1 gwei"]),
            ("synod contract send vault --value=1 gwei --from a", "value", &["1 gwei"]),
            ("synod contract deploy Token.json --args 100 SYN --from a", "args", &["100", "SYN"]),
            ("synod wallet history --limit 5 wei", "account", &["wei"]),
        ] {
            let matches = read(line).unwrap();
            let leaf = matches.subcommand().unwrap().1.subcommand().unwrap().1;
            assert_eq!(leaf.get_raw(argument).unwrap().collect::<Vec<_>>(), values, "{line}");
        }
    }

    #[test]
    fn every_amount_gets_the_warning_about_its_point() {
        for line in [
            "synod wallet send --from a --to b 1.000",
            "synod wallet send --from a --to b 1 --max-fee 1.000 gwei",
            "synod wallet sign --from a --to b 1.000 --nonce 0",
            "synod testnet faucet a 1.000",
            "synod contract call vault f --value 1.000",
            "synod contract deploy 0x00 --from a --value 1.000",
            "synod init folder --reward 1.000",
        ] {
            let doubts = amount::doubts(&Synod::command(), &read(line).unwrap());
            assert!(doubts.len() == 1 && doubts[0].starts_with("the point in 1.000"), "{line}: {doubts:?}");
        }
    }

    #[test]
    fn a_command_in_the_wrong_place_is_shown_its_own() {
        for (line, meant) in [
            ("synod balance alice", "`synod wallet balance`"),
            ("synod send", "`synod wallet send` or `synod contract send`"),
            ("synod start", "`synod testnet up`"),
            ("synod stop", "`synod testnet down`"),
            ("synod wallet deploy", "`synod contract deploy`"),
            ("synod wallet restore bob", "`synod wallet import`"),
        ] {
            let failure = mistake(&read(line).unwrap_err());
            assert_eq!(failure.next_step(), Some(format!("did you mean {meant}?").as_str()));
        }
    }
}
