//! Parses the command line. With `--json`, usage errors are reported as JSON too.

use std::ffi::OsString;
use std::io::{IsTerminal, Write};
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgMatches, Command, Parser};
use synod_api::codes;
use synod_api::token::redacted;
use synod_client::failure::{Exit, Failure};

use crate::amount;
use crate::help::{self, tips};
use crate::output::{Output, wrap_for_terminal};
use crate::wallet::terminal::DiscardInputGuard;

/// Parses the command line, and prints any help text, version, usage error or warning about amounts.
///
/// `synod node` is first tried with the smaller parser `node_only`. Help and errors always come from the whole one.
///
/// # Errors
/// Returns the exit code if the process should exit without running a command.
pub(crate) fn parse<T: Parser>(node_only: fn() -> Command) -> Result<T, ExitCode> {
    let parse_with = |command: &Command| {
        let matches = parse_joining_units(command, std::env::args_os().collect())?;
        let output = Output::new(matches.get_flag("json"));
        amount::decimal_point_warnings(command, &matches).iter().for_each(|doubt| output.warning(doubt));
        crate::node_flags::save_from_matches(&matches);
        T::from_arg_matches(&matches)
    };
    if std::env::args_os().nth(1).is_some_and(|word| word == "node")
        && let Ok(parsed) = parse_with(&node_only())
    {
        return Ok(parsed);
    }

    let has = |word: &str| std::env::args_os().any(|argument| argument == word);
    // After a mistyped `wallet import`, discard pending input, so that the shell does not execute a
    // pasted recovery phrase.
    let discard_input = || DiscardInputGuard::when(has("import") && std::io::stdin().is_terminal());

    // The usual parser would find a help request too, but only after it has rendered the text without the layout.
    if ["--help", "-h", "help"].into_iter().any(has)
        && let Err(text) = parse_with_layout(accept_yes(T::command()))
        && text.kind() == ErrorKind::DisplayHelp
    {
        let _left = discard_input();
        help::print(&text);
        return Err(ExitCode::SUCCESS);
    }

    let command = accept_yes(T::command());
    let parsed = parse_with(&command);
    parsed.map_err(|error| {
        let wants_json = has("--json");
        let has_escape =
            std::env::args_os().any(|word| word.to_string_lossy().contains(['\x1b', '\u{9b}', '\r']));
        let _left = discard_input();
        match error.kind() {
            ErrorKind::DisplayHelp => {
                print_help(command);
                ExitCode::SUCCESS
            }
            ErrorKind::DisplayVersion => {
                // A closed pipe is not an error here.
                let _ = error.print();
                ExitCode::SUCCESS
            }
            _ if wants_json => {
                Output::new(true).failure(&usage_failure(&error));
                Exit::Usage.into()
            }
            ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
                print_help(command);
                Exit::Usage.into()
            }
            _ if redacted(&error.to_string()) != error.to_string() || has_escape => {
                // clap's own message would reveal an RPC token, or pass an escape sequence to the terminal.
                Output::new(false).failure(&usage_failure(&error));
                Exit::Usage.into()
            }
            _ => {
                print_usage_error(&error);
                Exit::Usage.into()
            }
        }
    })
}

/// Adds a hidden `--yes` without effect to each command that asks only for a password, or pays without a confirmation.
/// A script can then pass the flag to every command that might ask.
pub(crate) fn accept_yes(command: Command) -> Command {
    let has = |id: &str| command.get_arguments().any(|argument| argument.get_id() == id);
    let needs_flag = (has("password_file") || has("member_password_file") || has("wait")) && !has("yes");
    let flag = Arg::new("yes").long("yes").short('y').action(ArgAction::SetTrue).hide(true);
    let command = if needs_flag { command.arg(flag) } else { command };
    command.mut_subcommands(accept_yes)
}

/// Prints clap's error. It keeps its colours unless a line must be broken. A closed pipe is not an error here.
fn print_usage_error(error: &clap::Error) {
    let text = error.render().to_string();
    let broken = wrap_for_terminal(&text, std::io::stderr());
    let _ = if broken == text { error.print() } else { std::io::stderr().write_all(broken.as_bytes()) };
}

/// Prints the help text that the command line requests, by parsing the line again with the layout applied.
fn print_help(command: Command) {
    if let Err(text) = parse_with_layout(command) {
        help::print(&text);
    }
}

/// Parses the command line with the help layout applied. clap returns a help text as an error.
fn parse_with_layout(command: Command) -> Result<(), clap::Error> {
    let line: Vec<OsString> = std::env::args_os().collect();
    let arranged = help::apply_layout(command, &|name| line.iter().any(|word| word == name), help::width());
    parse_joining_units(&arranged, line).map(drop)
}

/// Parses a command line, accepting an amount's unit as a separate argument, as in `1 SYN`.
fn parse_joining_units(command: &Command, line: Vec<OsString>) -> Result<ArgMatches, clap::Error> {
    let words: Option<Vec<String>> = line.iter().map(|word| word.to_str().map(str::to_owned)).collect();
    let Some(words) = words else { return command.clone().try_get_matches_from(line) };
    let attempt = |words: Vec<String>| command.clone().try_get_matches_from(words);
    // At first, join units only after amount flags. Elsewhere, `100 SYN` may be two arguments: a token's
    // supply and its symbol.
    let error = match attempt(amount::join_units(&words, |before| {
        amount::ends_with_amount_flag_value(command, before)
    })) {
        Err(error) => error,
        matches => return matches,
    };
    match error.kind() {
        ErrorKind::UnknownArgument => attempt(amount::join_any_units(&words))
            .map_err(|error| tips::add_unknown_flag_tip(error, command, &words)),
        ErrorKind::InvalidSubcommand => Err(tips::add_unknown_subcommand_tip(error, command, &words)),
        ErrorKind::MissingRequiredArgument => {
            let relaxed = with_optional_function_name(command).try_get_matches_from(&words);
            relaxed.map_err(|_| tips::add_missing_argument_tip(error, &words))
        }
        _ => Err(error),
    }
}

/// Returns a copy of the argument parser in which `contract call` does not require a function name. The
/// command can then report a missing name itself, and list the contract's functions.
fn with_optional_function_name(command: &Command) -> Command {
    let relax = |argument: clap::Arg| {
        if argument.get_id() == "function" { argument.required(false) } else { argument }
    };
    command
        .clone()
        .mut_subcommand("contract", |contract| contract.mut_subcommand("call", |call| call.mut_args(relax)))
}

fn usage_failure(error: &clap::Error) -> Failure {
    let text = error.render().to_string();
    let ends = ["Usage:", "For more information"];
    let message_lines = text
        .lines()
        .take_while(|line| !ends.iter().any(|end| line.starts_with(end)) && !line.trim().starts_with("tip:"));
    let message = message_lines.map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" ");
    let message = message.strip_prefix("error: ").unwrap_or(&message).to_owned();
    let failure = Failure::usage(codes::USAGE, message);
    match text.lines().find_map(|line| line.trim().strip_prefix("tip: ")) {
        Some(tip) => failure.hint(tip),
        None => failure.hint("add --help to see the command's arguments"),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::Synod;

    fn read(line: &str) -> Result<ArgMatches, clap::Error> {
        super::parse_joining_units(&Synod::command(), line.split(' ').map(OsString::from).collect())
    }

    #[test]
    fn an_amounts_unit_is_accepted_as_a_separate_argument() {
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
    fn every_amount_argument_warns_about_an_ambiguous_decimal_point() {
        for line in [
            "synod wallet send --from a --to b 1.000",
            "synod wallet send --from a --to b 1 --max-fee 1.000 gwei",
            "synod wallet sign --from a --to b 1.000 --nonce 0",
            "synod testnet faucet a 1.000",
            "synod contract call vault f --value 1.000",
            "synod contract deploy 0x00 --from a --value 1.000",
            "synod init folder --reward 1.000",
        ] {
            let doubts = amount::decimal_point_warnings(&Synod::command(), &read(line).unwrap());
            assert!(doubts.len() == 1 && doubts[0].starts_with("the point in 1.000"), "{line}: {doubts:?}");
        }
    }

    #[test]
    fn a_commonly_guessed_unknown_flag_gets_a_tip_that_fits_the_command() {
        for (line, meant) in [
            ("synod testnet up --block-time 2", "--heartbeat"),
            ("synod testnet reset --block-time=2", "--spacing"),
            ("synod init folder --block-time 2", "--spacing"),
            ("synod node --block-time 2", "docs/sizing.md"),
            ("synod testnet up --port 9000", "--rpc-port"),
            ("synod node --port 9000", "--rpc-listen"),
            ("synod chain status --port 9000", "--rpc 8546"),
        ] {
            let error = read(line).unwrap_err();
            assert!(
                usage_failure(&error).next_step().is_some_and(|tip| tip.contains(meant)),
                "{line}: {error}"
            );
            assert!(!error.to_string().contains("--block-bytes"), "{error}");
        }
    }

    #[test]
    fn a_subcommand_under_the_wrong_parent_gets_the_correct_command_suggested() {
        for (line, meant) in [
            ("synod balance alice", "`synod wallet balance`"),
            ("synod send", "`synod wallet send` or `synod contract send`"),
            ("synod start", "`synod testnet up`"),
            ("synod stop", "`synod testnet down`"),
            ("synod wallet deploy", "`synod contract deploy`"),
            ("synod wallet restore bob", "`synod wallet import`"),
            ("synod wallet create bob", "`synod wallet new`"),
            ("synod validator list", "`synod chain validators`"),
        ] {
            let failure = usage_failure(&read(line).unwrap_err());
            assert_eq!(failure.next_step(), Some(format!("did you mean {meant}?").as_str()));
        }
    }
}
