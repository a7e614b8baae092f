//! The error type for operations on a local test network.

use std::path::PathBuf;

/// An error from an operation on a local test network.
#[derive(Debug, thiserror::Error)]
pub enum TestnetError {
    /// The number of nodes is out of range.
    #[error("{wanted} nodes are not possible: a local network has 1 to {most}")]
    NodeCount {
        /// The requested number of nodes.
        wanted: usize,
        /// The maximum number of nodes.
        most: usize,
    },
    /// There are too few nodes for a committee.
    #[error(transparent)]
    Committee(#[from] synod_consensus_core::committee::QuorumError),
    /// The imported accounts make the genesis invalid.
    #[error("the imported accounts do not fit into the genesis: {0}")]
    ImportedAccounts(String),
    /// No port could be bound.
    #[error(
        "no free port from {0} upwards: stop the programs that use these ports, or choose others with --rpc-port"
    )]
    NoPort(u16),
    /// A node's settings were edited to a port that the network already uses.
    #[error(
        "{path}: another node or link of this network uses port {port}; choose another port in that file"
    )]
    PortTwice {
        /// The path of the edited `node.toml`.
        path: PathBuf,
        /// The port.
        port: u16,
    },
    /// The operating system's random number generator failed.
    #[error("cannot get random bytes from the operating system: {0}")]
    Entropy(String),
    /// A file could not be read or written.
    #[error("{path}: {source}")]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// A file of the network is damaged.
    #[error(
        "{path}: {problem}; repair the file, or delete the network with its chain and snapshots: `synod testnet reset \
         --only`, and then `synod testnet up`"
    )]
    Damaged {
        /// The path of the damaged file.
        path: PathBuf,
        /// A description of the damage.
        problem: String,
    },
    /// No test network exists in the given directory.
    #[error("there is no test network in {0}; start one with ./testnet/up.sh or `synod testnet up`")]
    NoNetwork(PathBuf),
    /// Another command is using the network.
    #[error("another `synod testnet` command is using {0}; wait until it ends")]
    Busy(PathBuf),
    /// A command is using the wallet's records, so they cannot be copied or replaced.
    #[error(
        "another command is using the wallet's payment records, which are saved and restored with the network"
    )]
    WalletInUse,
    /// The network has no such node.
    #[error("there is no node {wanted:?}; the nodes are {known}")]
    NoSuchNode {
        /// The requested node name.
        wanted: String,
        /// The names of all nodes.
        known: String,
    },
    /// The network's nodes are stopped.
    #[error("the network is not running")]
    NotRunning,
    /// The network was created without the fault proxy, so link faults are unavailable.
    #[error("this network was made without --faults, so its links cannot be cut")]
    NoProxy,
    /// The fault proxy failed, or rejected a command.
    #[error("the fault proxy: {0}")]
    Proxy(String),
    /// The gateway of the test controls failed.
    #[error("the gateway: {0}")]
    Gateway(String),
    /// The gateway's port cannot be bound.
    #[error("the gateway of --test-controls cannot listen on port {port}: {source}")]
    GatewayPort {
        /// The port.
        port: u16,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// A process could not be started.
    #[error("cannot start {name}: {source}")]
    Spawn {
        /// The node's name.
        name: String,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// A node's process exited before it became ready.
    #[error("{name} stopped before it was ready; {log} ends with:\n{tail}")]
    Died {
        /// The node's name.
        name: String,
        /// The path of the node's log file.
        log: PathBuf,
        /// The last lines of the node's log.
        tail: String,
    },
    /// A node did not get ready or stop in time.
    #[error("{name} did not {what} within {seconds} s; see {log}")]
    Slow {
        /// The node's name.
        name: String,
        /// The action that took too long.
        what: &'static str,
        /// The timeout that expired, in seconds.
        seconds: u64,
        /// The path of the node's log file.
        log: PathBuf,
    },
    /// A node could not be stopped, because its process cannot be found or signalled.
    #[error("cannot stop {name}: {problem}")]
    NotStopped {
        /// The node's name.
        name: String,
        /// The reason why the node could not be stopped, with advice for the user.
        problem: String,
    },
    /// A node's process is suspended, for example by SIGSTOP.
    #[error(
        "{name} is paused; continue it with `synod testnet fault heal pause`, or with `kill -CONT {pid}`"
    )]
    Paused {
        /// The node's name.
        name: String,
        /// The node's process id.
        pid: i32,
    },
    /// The command would move the test network's clock too far ahead of real time. The value is the maximum
    /// offset, in years.
    #[error("a test network can be at most {0} years ahead; specify how far to move the time, such as +7d")]
    TooFar(u64),
    /// The snapshot name is invalid.
    #[error(
        "{0:?} is not a valid name for a snapshot: use a to z, 0 to 9, - and _, and at most 64 characters"
    )]
    SnapshotName(String),
    /// A snapshot with this name already exists.
    #[error(
        "there is a snapshot {0} already; choose another name, or give up the state that it holds with `synod testnet snapshot --delete {0}`"
    )]
    SnapshotExists(String),
    /// There is no such snapshot.
    #[error("there is no snapshot {wanted:?}; {known}")]
    NoSnapshot {
        /// The requested snapshot name.
        wanted: String,
        /// The names of all snapshots, as a sentence.
        known: String,
    },
    /// A snapshot cannot be restored.
    #[error("the snapshot {name} cannot be restored: {problem}")]
    SnapshotUnusable {
        /// The snapshot's name.
        name: String,
        /// The reason why the snapshot cannot be restored.
        problem: String,
    },
    /// The disk has too little space.
    #[error("not enough disk space: {needed} MiB are needed, but only {free} MiB are free")]
    NoSpace {
        /// The needed space in MiB.
        needed: u64,
        /// The free space in MiB.
        free: u64,
    },
    /// The network failed to start from a snapshot, so the restore was rolled back.
    #[error("the chain is as it was before, because the snapshot did not work: {0}")]
    NotRestored(Box<TestnetError>),
    /// The user interrupted the command.
    #[error("interrupted; nothing was changed")]
    Interrupted,
    /// The temporary node of a reorganisation failed.
    #[error("cannot build the competing branch: {0}")]
    Rival(String),
    /// A `synod` command that was run against the network failed.
    #[error("synod {command}: {problem}")]
    Command {
        /// The arguments of the failed command.
        command: String,
        /// The error message.
        problem: String,
    },
    /// An RPC call to a node returned an error or got no response.
    #[error("{node}: {problem}")]
    Rpc {
        /// The node's name.
        node: String,
        /// The error message.
        problem: String,
    },
}
