//! `synod node`: runs a node, or checks its configuration.
//!
//! [`mod@probe`] checks a running node. The subcommands [`password`] and [`token`] manage its keys and its callers,
//! and [`confirm_move`] its vote journal.

mod confirm_move;
mod password;
mod paths;
mod probe;
mod token;

use std::fmt;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_node::config::{Config, LogFormat};
use synod_node::driver::{Node, NodeError};
use synod_node::home;
use synod_node::identity::KeyPaths;
use synod_node::run::{self, RunError};
use synod_node::test_network::attack::Attack;
use synod_types::Genesis;

use self::probe::{ProbeKind, probe};
use crate::choice::attack_parser;
use crate::client::local_address::local_url;
use crate::client::local_node;
use crate::context::Context;
use crate::node_start::{CHECK, failure, read_config_and_genesis, with_testnet_hint};
use crate::output::{count, escape_line, shell_quote};
use crate::ownership::write_and_restore_owner;
use crate::settings::SettingsOptions;
use crate::wallet::password::PasswordSource;

/// Run a node
///
/// The node runs until SIGINT, SIGTERM or SIGHUP, then flushes its data to disk and exits with code 0 within 5
/// seconds. A second SIGINT or SIGTERM ends it immediately. If the node detects a fork, it exits with code 8, and
/// restarting does not help.
///
/// Settings come from the configuration file that `synod init` creates. Environment variables
/// (SYNOD_RPC_LISTEN, SYNOD_P2P_LISTEN, SYNOD_WEB_LISTEN, SYNOD_PEERS, SYNOD_P2P_ANNOUNCE, SYNOD_RPC_HOSTS,
/// SYNOD_MINE, SYNOD_MINE_PRIORITY, SYNOD_REWARD_TO, SYNOD_THREADS, SYNOD_LOG) override the file, and flags
/// override both.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod node --config node.toml --check\n  synod node --config node.toml --probe\n  synod node --config node.toml --probe to-stop\n  synod node --config node.toml --mine 2 --reward-to alice\n  synod node --config node.toml --password-file /run/secrets/node --log-format json",
    args_conflicts_with_subcommands = true
)]
pub(crate) struct NodeCommand {
    /// The node's configuration file; relative paths in it are resolved from the file's directory
    #[arg(long, value_name = "FILE", default_value = "node.toml")]
    config: PathBuf,
    /// Check whether the node would start, without starting it; needs the password of encrypted keys
    #[arg(long)]
    check: bool,
    /// Check whether this data directory's node is ready; exits with 0 if it is, 1 if it is not, and 4 if it does not
    /// respond. Without KIND, checks that the node serves clients
    #[arg(long, value_name = "KIND", ignore_case = true, conflicts_with = "check")]
    probe: Option<Option<ProbeKind>>,
    /// Serve the explorer on non-loopback addresses too (internal, for `synod testnet up` and the container
    /// deployments)
    #[arg(long, hide = true)]
    page: bool,
    /// Sign with a test network's well-known accounts on non-loopback addresses too (internal, for `synod
    /// testnet up`)
    #[arg(long, hide = true)]
    unlock_test_accounts: bool,
    /// Log to this file instead of standard error; a regular file is rotated at 10 MiB, and the last five are kept
    #[arg(long, value_name = "FILE")]
    log_file: Option<PathBuf>,
    /// Act as a Byzantine member of a local test network (internal, for `synod testnet attack`)
    #[arg(long, hide = true, value_name = "KIND", value_parser = attack_parser())]
    attack: Option<Attack>,
    #[command(flatten)]
    password: PasswordSource,
    #[command(flatten)]
    settings: SettingsOptions,
    #[command(subcommand)]
    other: Option<Other>,
}

/// The subcommands of `synod node`, which manage a node without running it.
#[derive(Debug, Subcommand)]
enum Other {
    Password(password::ChangePassword),
    Token(token::Token),
    ConfirmMove(confirm_move::ConfirmMove),
}

#[derive(Debug, Serialize)]
struct ConfigCheckReport {
    config: String,
    name: String,
    chain_id: u64,
    genesis_hash: String,
    rpc: String,
    mining: bool,
    peers: usize,
    warnings: Vec<String>,
}

impl NodeCommand {
    /// Runs the node, or checks or probes it, depending on the flags.
    ///
    /// # Errors
    /// Fails if the node cannot start, or stops because of an error.
    pub(crate) fn run(self, context: &Context) -> Outcome<()> {
        match self.other {
            Some(Other::Password(command)) => return command.run(context),
            Some(Other::Token(command)) => return command.run(context),
            Some(Other::ConfirmMove(command)) => return command.run(context),
            None => {}
        }
        if let Some(kind) = self.probe {
            let mut config = Config::read(&self.config).map_err(|error| failure(&error.into()))?;
            config.web.listen = self.settings.web_listen.unwrap_or(config.web.listen);
            config.rpc.listen = self.settings.rpc_listen.unwrap_or(config.rpc.listen);
            return probe(context, &config, kind);
        }
        let check = self.check;
        let failure = |error: &RunError| {
            let failure = failure(error);
            // With --check, the hint to use --check is useless.
            if check { failure.without_hint(CHECK) } else { failure }
        };
        let (mut config, genesis) = read_config_and_genesis(&self.config)
            .map_err(|failure| if check { failure.without_hint(CHECK) } else { failure })?;
        let mut options = self.settings;
        options.recipient_flag.allow_unsafe_recipient |= config.mining.allow_unsafe_recipient;
        options.reward_account_from_env(context, genesis.testnet)?;
        let mut settings = options.resolve(context, genesis.testnet)?;
        if context.output.is_json() {
            // The log goes to standard error, where a caller that passed --json expects only JSON.
            settings.log_format.get_or_insert(LogFormat::Json);
        }
        config.apply(settings);
        config.p2p.attack = self.attack;
        config.rpc.unlock_test_accounts = self.unlock_test_accounts;
        config.web.page = config.web.page.or(self.page.then_some(true));
        config.check().map_err(|error| failure(&error.into()))?;
        Node::check(&config).map_err(|error| failure(&error.into()))?;
        if context.access.has_token_file() && config.rpc.find_tokens_file().is_none() {
            context.output.warning(
                "this node admits everybody: --rpc-token-file is for its clients, and `synod node token NAME` guards it",
            );
        }
        if !genesis.testnet && Config::exposes_password(&self.config) {
            let path = shell_quote(self.config.display());
            context.output.warning(format_args!(
                "everybody may read the miners' password in {path}; run `chmod 600 {path}`"
            ));
        }
        if let Some(log_file) = &self.log_file {
            paths::require_harmless_log_file(log_file, &self.config, &config)?;
        }
        let sealed = KeyPaths::of(&config)
            .needs_password()
            .map_err(|error| failure(&NodeError::from(error).into()))?;
        let key = KeyPaths::of(&config).identity_key();
        let password = sealed.then(|| self.password.read_existing("the node's key", &key)).transpose()?;
        if self.check {
            Node::check_keys_and_blocks(&config, password.as_ref())
                .map_err(|error| failure(&error.into()))?;
            self.log_file
                .iter()
                .chain([&config.folder])
                .try_for_each(|path| paths::require_writable(path))?;
            let mut checked = ConfigCheckReport::new(&self.config, &config, &genesis);
            if home::is_locked(&config.folder) {
                checked.warnings.push(
                    "a node is running in this data directory, so its listen addresses were not \
                         checked"
                        .to_owned(),
                );
            } else {
                config.check_addresses().map_err(|error| {
                    with_testnet_hint(Failure::failed(codes::CANNOT_LISTEN, error.to_string()), &config)
                })?;
            }
            for warning in &checked.warnings {
                context.output.warning(warning);
            }
            context.output.result(&checked);
            return Ok(());
        }
        if let Err(failure) =
            local_node::update(genesis.hash(), &config.folder, &local_url(config.rpc.listen))
        {
            context.output.warning(format_args!("the wallet will need --rpc to find this node: {failure}"));
        }
        write_and_restore_owner(&config.folder, || {
            // Test network nodes run in the background, and must not outlive their data directory.
            if genesis.testnet {
                run::exit_when_data_dir_disappears(&config.folder).map_err(|error| failure(&error))?;
            }
            run::run(config.clone(), password, self.log_file.as_deref())
                .map_err(|error| with_testnet_hint(failure(&error), &config))
        })
    }
}

impl ConfigCheckReport {
    fn new(path: &Path, config: &Config, genesis: &Genesis) -> Self {
        Self {
            config: path.display().to_string(),
            name: config.name.clone(),
            chain_id: genesis.chain_id,
            genesis_hash: genesis.hash().to_string(),
            rpc: format!("http://{}", config.rpc.listen),
            mining: config.mining.enabled,
            peers: config.p2p.peers.len(),
            warnings: [config.warnings(genesis), KeyPaths::of(config).exposure_warnings()].concat(),
        }
    }
}

impl fmt::Display for ConfigCheckReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "✓ {} is valid", self.config)?;
        writeln!(formatter, "  chain {}\n  genesis {}", self.chain_id, self.genesis_hash)?;
        let mining = if self.mining { "mines" } else { "does not mine" };
        let peers = count(self.peers as u64, "peer");
        write!(formatter, "  {} answers at {}, {mining} and dials {peers}", escape_line(&self.name), self.rpc)
    }
}
