//! The `synod` CLI, a single binary for the node, the wallet and all tools. This file declares and dispatches
//! the top-level commands, which are implemented in `commands`.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.

mod amount;
mod chart;
mod choice;
mod client;
mod closed_stdout;
mod commands;
mod committee;
mod console;
mod context;
mod decoder;
mod duration;
mod formats;
mod genesis;
mod help;
#[cfg(test)]
mod hint_tests;
mod members;
mod mining;
mod node_flags;
mod node_start;
mod notices;
mod output;
mod output_file;
mod ownership;
mod paying;
mod progress;
mod reachability;
mod recipient;
mod review;
mod rules;
mod settings;
mod setup;
mod signature_backend;
mod testnet_errors;
mod unwritable_home;
mod usage;
mod wallet;
mod wrap;

use std::io::IsTerminal;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::sync::LazyLock;

use clap::{Args, CommandFactory, Parser, Subcommand};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_node::driver::panic_message;
use synod_wallet::home::Home;

use crate::client::access::Access;
use crate::client::checks::Checking;
use crate::client::local_node::{self, LocalNode};
use crate::context::Context;
use crate::output::Output;
use crate::wallet::terminal::DiscardInputGuard;

/// A Byzantine-tolerant blockchain node: one ledger, every way to agree on it
#[derive(Debug, Parser)]
#[command(name = "synod", version = version(), arg_required_else_help = true)]
#[command(mut_subcommands = help::names::unify_flag_names)]
#[command(
    after_help = "Start a local network with ./testnet/up.sh, then:\n  synod wallet new alice\n  synod wallet send --from dev0 --to alice 12.5"
)]
struct Synod {
    #[command(flatten)]
    options: Options,
    #[command(subcommand)]
    command: Command,
}

/// The global options, which every command accepts.
#[derive(Debug, Args)]
struct Options {
    /// Print the result or error as one JSON object instead of text
    #[arg(long, global = true)]
    json: bool,
    /// Node to query, as http://HOST:PORT or https://HOST; given a comma-separated list, the first node that
    /// responds
    #[arg(
        long,
        global = true,
        env = "SYNOD_RPC",
        hide_env_values = true,
        value_name = "URL",
        value_delimiter = ','
    )]
    rpc: Vec<String>,
    #[command(flatten)]
    access: Access,
    #[command(flatten)]
    checking: Checking,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Manage keys, check balances and make payments
    #[command(
        subcommand,
        after_help = "Examples:\n  synod wallet new alice\n  synod wallet send --from dev0 --to alice 12.5\n  synod wallet balance alice"
    )]
    Wallet(commands::wallet::Wallet),
    /// Inspect the chain's status, blocks, transactions and proofs
    #[command(subcommand, after_help = "Examples:\n  synod chain status\n  synod chain block latest")]
    Chain(commands::chain::Chain),
    /// Deploy and call contracts, and read their events and traces
    #[command(
        subcommand,
        after_help = "Examples:\n  synod contract list\n  synod contract call token balanceOf alice"
    )]
    Contract(commands::contract::Contract),
    Mine(commands::mine::Mine),
    Init(Box<commands::init::Init>),
    Invite(commands::invite::Invite),
    Join(Box<commands::join::Join>),
    Node(commands::node::NodeCommand),
    #[command(subcommand)]
    Validator(Box<commands::validator::Validator>),
    #[command(subcommand)]
    Testnet(commands::testnet::TestnetCommand),
    Sim(commands::sim::Sim),
    #[command(subcommand)]
    Bench(commands::bench::Bench),
    #[command(subcommand)]
    Vm(commands::vm::VmCommand),
    Doctor(commands::doctor::Doctor),
    Completions(commands::completions::Completions),
    Manual(commands::manual::Manual),
}

impl Command {
    /// Returns true if, without `--rpc`, the command should query the local node that `init` or `join` set up.
    /// `wallet network` should not, because it must be able to switch the wallet to a different network.
    fn queries_local_node(&self) -> bool {
        !matches!(
            self,
            Self::Testnet(_)
                | Self::Bench(_)
                | Self::Validator(_)
                | Self::Wallet(commands::wallet::Wallet::Network(_))
        )
    }
}

/// Returns the parser of the command line, for the test that lists all commands and flags.
pub fn command() -> clap::Command {
    Synod::command()
}

/// Returns a parser that knows only `synod node`. Building all commands would be a large part of a node's start, which a
/// test network repeats at every revert.
fn node_only_command() -> clap::Command {
    let node = commands::node::NodeCommand::augment_args(clap::Command::new("node"));
    Options::augment_args(clap::Command::new("synod")).subcommand(node)
}

/// Parses the command line, runs the selected command, and returns its exit code.
pub fn run() -> ExitCode {
    if let Some(commit) = option_env!("SYNOD_COMMIT") {
        synod_types::version::set_commit(commit);
    }
    let synod = match usage::parse::<Synod>(node_only_command) {
        Ok(synod) => synod,
        Err(exit) => return exit,
    };
    let mut rpc = synod.options.rpc;
    let access =
        synod.options.access.with_named_nodes(&rpc, node_flags::is_on_command_line("--rpc-token-file"));
    let names_no_node = rpc.iter().all(String::is_empty);
    let prefers_local_node = names_no_node && synod.command.queries_local_node();
    let may_need_local_node =
        prefers_local_node || (names_no_node && matches!(synod.command, Command::Validator(_)));
    if prefers_local_node {
        rpc.extend(LocalNode::of_wallet().and_then(LocalNode::running_url));
    }
    let mut context = Context::new(Output::new(synod.options.json), rpc, access, synod.options.checking);
    if matches!(synod.command, Command::Doctor(_) | Command::Bench(_)) {
        context = context.bypassing_gateway();
    }
    if let Some(warning) = Home::tilde_directory_warning() {
        context.output.warning(warning);
    }
    let may_change_names =
        matches!(synod.command, Command::Wallet(_) | Command::Contract(_) | Command::Testnet(_));
    let outcome = run_catching_panic(|| match synod.command {
        Command::Wallet(command) => command.run(&context),
        Command::Chain(command) => command.run(&context),
        Command::Contract(command) => command.run(&context),
        Command::Mine(command) => command.run(&context),
        Command::Init(command) => command.run(&context),
        Command::Invite(command) => command.run(&context),
        Command::Join(command) => command.run(&context),
        Command::Node(command) => command.run(&context),
        Command::Validator(command) => command.run(&context),
        Command::Testnet(command) => command.run(&context),
        Command::Sim(command) => command.run(&context),
        Command::Bench(command) => command.run(&context),
        Command::Vm(command) => command.run(&context),
        Command::Doctor(command) => command.run(&context),
        Command::Completions(command) => command.run(Synod::command(), &context),
        Command::Manual(command) => command.run(Synod::command(), &context),
    });
    if may_change_names {
        commands::testnet::names::update_names_file(&context);
    }
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(mut failure) => {
            if may_need_local_node {
                failure = local_node::with_own_node_hint(failure);
            }
            failure = unwritable_home::with_hint(failure);
            // If several lines were pasted at a password prompt, discard the rest so that the shell does not
            // execute them.
            let is_of_password = matches!(failure.code(), codes::WRONG_PASSWORD | codes::PASSWORD_MISMATCH);
            let _left = DiscardInputGuard::when(is_of_password && std::io::stdin().is_terminal());
            context.output.failure(&failure);
            failure.exit().into()
        }
    }
}

/// Runs `command` and converts a panic into an error message. If the ledger cannot read its database, it
/// panics without printing anything, so the user would otherwise see no explanation.
fn run_catching_panic(command: impl FnOnce() -> Outcome<()>) -> Outcome<()> {
    catch_unwind(AssertUnwindSafe(command)).unwrap_or_else(|panic| {
        let message = format!("the command stopped unexpectedly: {}", panic_message(&*panic));
        Err(Failure::failed(codes::PANIC, message)
            .hint("check the disk and its free space; if they are fine, report this as a bug"))
    })
}

fn version() -> &'static str {
    static VERSION: LazyLock<String> = LazyLock::new(|| {
        let mutants = if synod_sim::HAS_MUTANTS { ", with mutants (for tests only)" } else { "" };
        format!(
            "{} built with {}{mutants}, signature back end: {}",
            synod_types::version::release_with_commit(),
            env!("SYNOD_COMPILER"),
            signature_backend::describe()
        )
    });
    &VERSION
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_panic_becomes_a_failure_with_its_message() {
        let outcome = run_catching_panic(|| std::panic::resume_unwind(Box::new("no space left".to_owned())));
        assert!(outcome.is_err_and(|failure| failure.to_string().contains("no space left")));
    }

    #[test]
    fn a_command_that_asks_only_for_a_password_accepts_yes() {
        for line in [
            "synod wallet bump 0x1234 --yes",
            "synod wallet cancel --run may -y",
            "synod wallet new ann --yes",
        ] {
            usage::accept_yes(Synod::command()).try_get_matches_from(line.split(' ')).expect(line);
        }
    }

    /// Every command's help text ends with an example.
    #[test]
    fn every_command_and_group_has_an_example() {
        fn collect_without_example(command: &clap::Command, path: &str, found: &mut Vec<String>) {
            let path = format!("{path} {}", command.get_name());
            if command.is_hide_set() || command.get_name() == "help" {
                return;
            }
            command.get_subcommands().for_each(|part| collect_without_example(part, &path, found));
            if !command.get_after_help().is_some_and(|text| text.to_string().contains(&path[1..])) {
                found.push(path);
            }
        }
        let mut found = Vec::new();
        collect_without_example(&Synod::command(), "", &mut found);
        assert_eq!(found, Vec::<String>::new());
    }
}
