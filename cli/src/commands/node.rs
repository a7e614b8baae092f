//! `synod node`: runs a node, or checks its configuration.

use std::fmt;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde::Serialize;
use synod_api::codes;
use synod_node::attack::Attack;
use synod_node::config::{Config, ConfigError, LogFormat};
use synod_node::driver::{Node, NodeError};
use synod_node::files::FileError;
use synod_node::home::{self, HomeError};
use synod_node::identity::{IdentityError, KeyPaths};
use synod_node::keyfile::KeyFileError;
use synod_node::network::PeerName;
use synod_node::run::{self, RunError};
use synod_types::Genesis;

use super::local_address::local_url;
use super::node_probe::{ProbeKind, probe};
use super::settings::SettingsOptions;
use super::testnet::kinds;
use crate::client::local_node::{self, LocalNode};
use crate::context::Context;
use crate::failure::{Exit, Failure, Outcome};
use crate::home::Home;
use crate::output::{count, shell_word, shown};
use crate::ownership::keeping_owner;
use crate::wallet::password::{Password, PasswordSource};

/// Run a node
///
/// The node runs until SIGINT or SIGTERM, then flushes its data to disk and exits with code 0 within 5
/// seconds. A second signal ends it immediately. If the node detects a fork, it exits with code 8, and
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
    /// Check whether the node would start, without starting it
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
    /// Log to this file instead of standard error; it is rotated at 10 MiB, and the last five files are kept
    #[arg(long, value_name = "FILE")]
    log_file: Option<PathBuf>,
    /// Act as a Byzantine member of a local test network (internal, for `synod testnet attack`)
    #[arg(long, hide = true, value_name = "KIND", value_parser = kinds())]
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
    Password(super::node_password::ChangePassword),
    Token(super::node_token::Token),
}

/// The hint shown after a configuration error.
const CHECK: &str =
    "after a change, check the file without starting the node: synod node --check --config FILE";

#[derive(Debug, Serialize)]
struct Checked {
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
            None => {}
        }
        if let Some(kind) = self.probe {
            let config = Config::read(&self.config).map_err(|error| failure(&error.into()))?;
            return probe(
                context,
                &config.folder,
                self.settings.web_listen.unwrap_or(config.web.listen),
                kind,
            );
        }
        let check = self.check;
        let failure = |error: &RunError| {
            let failure = failure(error);
            // With --check, the hint to use --check is useless.
            if check { failure.without_hint(CHECK) } else { failure }
        };
        let (mut config, genesis) = read(&self.config)
            .map_err(|failure| if check { failure.without_hint(CHECK) } else { failure })?;
        let mut settings = self.settings.resolve(context, genesis.testnet)?;
        if context.output.is_json() {
            // The log goes to standard error, where a caller that passed --json expects only JSON.
            settings.log_format.get_or_insert(LogFormat::Json);
        }
        super::settings::reward_variable(context, genesis.testnet)?;
        config.apply(settings);
        config.p2p.attack = self.attack;
        config.rpc.unlock_test_accounts = self.unlock_test_accounts;
        config.web.page = config.web.page.or(self.page.then_some(true));
        config.check().map_err(|error| failure(&error.into()))?;
        Node::check(&config).map_err(|error| failure(&error.into()))?;
        if context.access.has_token_file() && config.rpc.tokens_file.is_none() {
            context.output.warning(
                "this node admits everybody: --rpc-token-file is for its clients, and `synod node token NAME` guards it",
            );
        }
        if !genesis.testnet && Config::exposes_password(&self.config) {
            let path = shell_word(self.config.display());
            context.output.warning(format_args!(
                "everybody may read the miners' password in {path}; run `chmod 600 {path}`"
            ));
        }
        if self.check {
            let mut checked = Checked::new(&self.config, &config, &genesis);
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
        let sealed = KeyPaths::of(&config)
            .needs_password()
            .map_err(|error| failure(&NodeError::from(error).into()))?;
        let password = sealed.then(|| self.password.ask("the node's key")).transpose()?;
        if let Err(failure) =
            local_node::update(genesis.hash(), &config.folder, &local_url(config.rpc.listen))
        {
            context.output.warning(format_args!("the wallet will need --rpc to find this node: {failure}"));
        }
        keeping_owner(&config.folder, || {
            // Test network nodes run in the background, and must not outlive their data directory.
            if genesis.testnet {
                run::end_with_folder(&config.folder).map_err(|error| failure(&error))?;
            }
            run::run(config.clone(), password, self.log_file.as_deref())
                .map_err(|error| with_testnet_hint(failure(&error), &config))
        })
    }
}

/// Reads a node's configuration and its genesis.
pub(super) fn read(path: &Path) -> Outcome<(Config, Genesis)> {
    let config = Config::read(path).map_err(|error| failure(&error.into()))?;
    let genesis = synod_node::lean_genesis::read(&config.folder)
        .map_err(|error| failure(&NodeError::from(error).into()))?;
    Ok((config, genesis))
}

/// Decrypts the node key of a production node, and returns its peer id.
pub(super) fn peer_name(config: &Config, password: &Password) -> Outcome<PeerName> {
    let key = KeyPaths::of(config).open_node(false, &[0; 32], Some(password));
    Ok(PeerName::from_bytes(key.map_err(|error| failure(&NodeError::from(error).into()))?.public().0))
}

/// Converts a node error into a CLI failure with a stable code. Configuration errors are usage errors,
/// because retrying without a change cannot succeed.
pub(super) fn failure(error: &RunError) -> Failure {
    let message = error.to_string();
    let start = match error {
        RunError::Config(ConfigError::File(FileError::Read { .. })) => {
            let step = match LocalNode::of_wallet().and_then(|node| node.config()) {
                Some(file) => format!("your node's file is {}", shell_word(file.display())),
                None => "`synod init FOLDER` creates one".to_owned(),
            };
            return Failure::usage(codes::CONFIG, message)
                .hint(format!("specify the node's configuration file with --config FILE; {step}"));
        }
        RunError::Config(ConfigError::Environment { variable, .. }) => {
            return Failure::usage(codes::CONFIG, message)
                .hint(format!("correct or unset the environment variable {variable}"));
        }
        RunError::Config(_) | RunError::Logging(_) => return misconfigured(message),
        RunError::System(_) | RunError::Stopped(_) => return Failure::failed(codes::NODE, message),
        RunError::Forked(_) => {
            return Failure::new(Exit::Forked, codes::FORKED, message)
                .hint("a restart does not help: follow \"After a fork\" in docs/recovery.md");
        }
        RunError::Start(start) => start,
    };
    match start {
        NodeError::Home(HomeError::Genesis { .. } | HomeError::Text(_) | HomeError::Ethereum(_))
        | NodeError::Rules(_) => Failure::usage(codes::GENESIS, message)
            .hint("all nodes of a network have the same genesis.json: copy it from another node"),
        NodeError::Home(HomeError::File { source, .. }) if source.kind() == ErrorKind::NotFound => {
            Failure::failed(codes::FILE, message).hint(
                "create a data directory, including genesis.json and node.toml, with `synod init \
                     FOLDER`",
            )
        }
        NodeError::Home(HomeError::File { .. }) | NodeError::Folder { .. } => {
            Failure::failed(codes::FILE, message).hint(
                "check that the node's user can write to the data directory, and that the disk is \
                     not full",
            )
        }
        NodeError::Home(HomeError::Locked(_)) => Failure::failed(codes::NODE_RUNNING, message),
        NodeError::Identity(IdentityError::Sealed { source: KeyFileError::Password, .. }) => {
            Failure::failed(codes::WRONG_PASSWORD, message)
        }
        NodeError::Identity(IdentityError::PasswordNeeded(_)) => {
            Failure::usage(codes::PASSWORD_NEEDED, message)
        }
        NodeError::Identity(_) => Failure::usage(codes::NODE_KEY, message),
        NodeError::Config(_) | NodeError::Peer(_) => misconfigured(message),
        NodeError::Network(_) | NodeError::Rpc(_) | NodeError::Getwork(_) | NodeError::Web(_) => {
            Failure::failed(codes::CANNOT_LISTEN, message)
        }
        NodeError::Attack(_) => Failure::new(Exit::Refused, codes::NO_ATTACK, message),
        NodeError::Damaged(_) => Failure::new(Exit::Failed, codes::BLOCKS_DAMAGED, message),
        _ => Failure::failed(codes::NODE, message),
    }
}

/// Adds a hint to a `cannot_listen` failure if a running node of the local test network occupies one of the
/// ports in `config`.
pub(super) fn with_testnet_hint(failure: Failure, config: &Config) -> Failure {
    if failure.code() != codes::CANNOT_LISTEN {
        return failure;
    }
    let wanted: Vec<u16> = config.listeners().map(|(_, address)| address.port()).collect();
    let holds_port = |folder: PathBuf| {
        let Ok(other) = Config::read(&folder.join("node.toml")) else { return false };
        home::is_locked(&folder) && other.listeners().any(|(_, address)| wanted.contains(&address.port()))
    };
    let Some(nodes) = Home::locate().ok().and_then(|home| home.testnet().read_dir().ok()) else {
        return failure;
    };
    if nodes.flatten().map(|entry| entry.path()).any(holds_port) {
        return failure.hint("your local test network holds this port; stop it with `synod testnet down`");
    }
    failure
}

fn misconfigured(message: String) -> Failure {
    Failure::usage(codes::CONFIG, message).hint(CHECK)
}

impl Checked {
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

impl fmt::Display for Checked {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "✓ {} is valid", self.config)?;
        writeln!(formatter, "  chain {}\n  genesis {}", self.chain_id, self.genesis_hash)?;
        let mining = if self.mining { "mines" } else { "does not mine" };
        let peers = count(self.peers as u64, "peer");
        write!(formatter, "  {} answers at {}, {mining} and dials {peers}", shown(&self.name), self.rpc)
    }
}
