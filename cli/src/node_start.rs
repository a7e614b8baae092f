//! Reads what a node needs in order to start, and converts the errors of its start into CLI failures.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::keyfile::KeyFileError;
use synod_files::read::FileError;
use synod_network::PeerName;
use synod_node::config::{Config, ConfigError};
use synod_node::driver::NodeError;
use synod_node::home::{self, HomeError};
use synod_node::identity::{IdentityError, KeyPaths};
use synod_node::run::RunError;
use synod_types::Genesis;
use synod_wallet::home::Home;

use crate::client::local_node::LocalNode;
use crate::output::shell_quote;
use crate::setup::lost_key::{new_key_advice, wrong_password_hint};
use crate::wallet::password::Password;

/// The hint shown after a configuration error.
pub(crate) const CHECK: &str =
    "after a change, check the file without starting the node: synod node --check --config FILE";

/// Reads a node's configuration and its genesis.
pub(crate) fn read_config_and_genesis(path: &Path) -> Outcome<(Config, Genesis)> {
    let config = Config::read(path).map_err(|error| failure(&error.into()))?;
    let genesis = synod_node::lean_genesis::read(&config.folder)
        .map_err(|error| failure(&NodeError::from(error).into()))?;
    Ok((config, genesis))
}

/// Decrypts the node key of a production node, and returns its peer id.
pub(crate) fn decrypt_peer_id(config: &Config, password: &Password) -> Outcome<PeerName> {
    let key = KeyPaths::of(config).open_identity_key(false, &[0; 32], Some(password));
    Ok(PeerName::from_bytes(key.map_err(|error| failure(&NodeError::from(error).into()))?.public().0))
}

/// Converts a node error into a CLI failure with a stable code. Configuration errors are usage errors,
/// because retrying without a change cannot succeed.
pub(crate) fn failure(error: &RunError) -> Failure {
    let message = error.to_string();
    let start = match error {
        RunError::Config(ConfigError::File(FileError::Read { .. })) => {
            let step = match LocalNode::of_wallet().and_then(|node| node.config_path()) {
                Some(file) => format!("your node's file is {}", shell_quote(file.display())),
                None => "`synod init FOLDER` creates one".to_owned(),
            };
            return Failure::usage(codes::CONFIG, message)
                .hint(format!("specify the node's configuration file with --config FILE; {step}"));
        }
        RunError::Config(ConfigError::Environment { variable, .. }) => {
            return Failure::usage(codes::CONFIG, message)
                .hint(format!("correct or unset the environment variable {variable}"));
        }
        RunError::Config(_) | RunError::Logging(_) => return config_failure(message),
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
                "if genesis.json is missing, copy it from another node of the network; `synod init FOLDER` would \
                 found a new network",
            )
        }
        NodeError::Home(HomeError::File { .. }) | NodeError::Folder { .. } => {
            Failure::failed(codes::FILE, message).hint(
                "check that the node's user can write to the data directory, and that the disk is \
                     not full",
            )
        }
        NodeError::Home(HomeError::Locked(_)) => Failure::failed(codes::NODE_RUNNING, message),
        NodeError::Identity(IdentityError::Sealed { source: KeyFileError::Password, path }) => {
            Failure::failed(codes::WRONG_PASSWORD, message).hint(wrong_password_hint(path))
        }
        NodeError::Identity(
            IdentityError::Missing(path) | IdentityError::Form(path) | IdentityError::Sealed { path, .. },
        ) => Failure::usage(codes::NODE_KEY, message).hint(format!("without a backup, {}", new_key_advice(path))),
        NodeError::Identity(IdentityError::Plain(path)) => {
            Failure::usage(codes::NODE_KEY, message).hint(new_key_advice(path))
        }
        NodeError::Identity(IdentityError::PasswordNeeded(_)) => {
            Failure::usage(codes::PASSWORD_NEEDED, message)
        }
        NodeError::Identity(_) => Failure::usage(codes::NODE_KEY, message),
        NodeError::Config(_) | NodeError::Peer(_) => config_failure(message),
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
pub(crate) fn with_testnet_hint(failure: Failure, config: &Config) -> Failure {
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

fn config_failure(message: String) -> Failure {
    Failure::usage(codes::CONFIG, message).hint(CHECK)
}
