//! Converts the errors of a local test network into CLI failures, for `synod testnet` and `synod bench`.

use std::path::Path;

use synod_api::codes;
use synod_client::failure::{Exit, Failure};
use synod_node::config::Config;
use synod_testnet::error::TestnetError;

/// Converts a test network error into a CLI failure with a stable code and, where possible, a hint.
pub(crate) fn to_failure(error: TestnetError) -> Failure {
    let message = error.to_string();
    match error {
        TestnetError::NodeCount { .. } => Failure::usage(codes::NODE_COUNT, message),
        TestnetError::ImportedAccounts(_) => Failure::usage(codes::BAD_ALLOC, message)
            .hint("correct the file of --alloc-file; its balances add to those of the test accounts"),
        TestnetError::NoSuchNode { .. } => Failure::usage(codes::NO_SUCH_NODE, message),
        TestnetError::NoNetwork(_) => Failure::failed(codes::NO_NETWORK, message),
        TestnetError::NotRunning => {
            Failure::failed(codes::NOT_RUNNING, message).hint("start it with `synod testnet up`")
        }
        TestnetError::NoProxy => Failure::failed(codes::NO_PROXY, message).hint(reset_hint("--faults")),
        TestnetError::Committee(_) => Failure::failed(codes::TESTNET, message)
            .hint("with --ordering paxos, zab or pow, even a single node runs"),
        TestnetError::NotStopped { .. } => Failure::failed(codes::NOT_STOPPED, message),
        TestnetError::Paused { .. } => Failure::failed(codes::PAUSED, message),
        TestnetError::TooFar(_) => Failure::usage(codes::TOO_FAR, message),
        TestnetError::Rpc { .. } => Failure::new(Exit::Unreachable, codes::UNREACHABLE, message),
        TestnetError::Died { ref log, .. } if failed_to_bind_port(log) => {
            Failure::failed(codes::NODE_DIED, message)
                .hint("if another program uses the port, `synod testnet up` chooses a free one")
        }
        TestnetError::Died { .. } => Failure::failed(codes::NODE_DIED, message),
        TestnetError::Busy(_) => Failure::failed(codes::BUSY, message),
        TestnetError::WalletInUse => Failure::failed(codes::BUSY, message)
            .hint("wait until that command ends, or stop it with Ctrl-C; then repeat this command"),
        TestnetError::NoPort(_) => Failure::failed(codes::NO_PORT, message),
        TestnetError::GatewayPort { .. } => Failure::failed(codes::NO_PORT, message)
            .hint("stop the program that has the port, such as anvil or another test network, or choose another port with --rpc-port"),
        TestnetError::PortTwice { .. } => Failure::usage(codes::CONFIG, message),
        TestnetError::File { .. } => Failure::failed(codes::FILE, message),
        TestnetError::Damaged { .. } => Failure::failed(codes::DAMAGED, message),
        TestnetError::Slow { .. } => Failure::failed(codes::TOO_SLOW, message),
        TestnetError::Proxy(_) => Failure::failed(codes::PROXY, message),
        TestnetError::SnapshotName(_) => Failure::usage(codes::BAD_NAME, message),
        TestnetError::SnapshotExists(_) => Failure::failed(codes::NAME_TAKEN, message),
        TestnetError::NoSnapshot { .. } => Failure::usage(codes::NO_SNAPSHOT, message),
        TestnetError::SnapshotUnusable { .. } => Failure::failed(codes::SNAPSHOT_UNUSABLE, message),
        TestnetError::NoSpace { .. } => Failure::failed(codes::NO_SPACE, message)
            .hint("free some space on the disk, or give up a saved state with `synod testnet snapshot --delete NAME`"),
        TestnetError::NotRestored(_) => Failure::failed(codes::NOT_RESTORED, message),
        TestnetError::Interrupted => Failure::new(Exit::Interrupted, codes::INTERRUPTED, message),
        _ => Failure::failed(codes::TESTNET, message),
    }
}

/// Returns a hint to recreate the network with `synod testnet reset` and the given flags.
pub(crate) fn reset_hint(flags: &str) -> String {
    format!(
        "make a new one, which keeps the other options and deletes the chain: synod testnet reset {flags}"
    )
}

/// Returns true if the stopped node that wrote `log`, in the folder `logs` of its data directory, cannot bind a port.
fn failed_to_bind_port(log: &Path) -> bool {
    let Some(logs) = log.parent() else { return false };
    Config::read_with_env(&logs.with_file_name("node.toml"), |_| None)
        .is_ok_and(|config| config.check_addresses().is_err())
}
