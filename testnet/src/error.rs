//! The errors of a local network; each message says what to do.

use std::path::PathBuf;

/// An error of a command on a local network.
#[derive(Debug, thiserror::Error)]
pub enum TestnetError {
    /// The number of nodes is out of range.
    #[error("{wanted} nodes are not possible: a local network has 1 to {most}")]
    NodeCount {
        /// The requested number.
        wanted: usize,
        /// The largest network.
        most: usize,
    },
    /// There are too few nodes for a committee.
    #[error(transparent)]
    Committee(#[from] synod_consensus::committee::QuorumError),
    /// No port could be bound.
    #[error(
        "no free port from {0} upwards: stop the programs that use these ports, or choose others with --rpc-port"
    )]
    NoPort(u16),
    /// The system gave no random bytes.
    #[error("the operating system gives no random bytes: {0}")]
    Entropy(String),
    /// A file could not be read or written.
    #[error("{path}: {source}")]
    File {
        /// The file.
        path: PathBuf,
        /// The reason.
        source: std::io::Error,
    },
    /// A file of the network is damaged.
    #[error(
        "{path}: {problem}; delete the network with `synod testnet reset --only`, and make a new one with `synod testnet up`"
    )]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The problem.
        problem: String,
    },
    /// There is no network.
    #[error("there is no test network in {0}; start one with ./testnet/up.sh or `synod testnet up`")]
    NoNetwork(PathBuf),
    /// Another command is using the network.
    #[error("another `synod testnet` command is using {0}; wait until it ends")]
    Busy(PathBuf),
    /// The network has no such node.
    #[error("there is no node {wanted:?}; the nodes are {known}")]
    NoSuchNode {
        /// The requested name.
        wanted: String,
        /// The names of all nodes.
        known: String,
    },
    /// The network's nodes are stopped.
    #[error("the network is not running")]
    NotRunning,
    /// The network was started without a proxy.
    #[error("this network was made without --faults, so its links cannot be cut")]
    NoProxy,
    /// The proxy failed, or refused a command.
    #[error("the fault proxy: {0}")]
    Proxy(String),
    /// A process could not be started.
    #[error("cannot start {name}: {source}")]
    Spawn {
        /// The node's name.
        name: String,
        /// The reason.
        source: std::io::Error,
    },
    /// A node ended instead of getting ready.
    #[error("{name} stopped before it was ready; {log} ends with:\n{tail}")]
    Died {
        /// The node's name.
        name: String,
        /// Its log.
        log: PathBuf,
        /// The log's last lines.
        tail: String,
    },
    /// A node did not get ready or stop in time.
    #[error("{name} did not {what} within {seconds} s; see {log}")]
    Slow {
        /// The node's name.
        name: String,
        /// The action that took too long.
        what: &'static str,
        /// The time limit.
        seconds: u64,
        /// Its log.
        log: PathBuf,
    },
    /// A node's process is out of this command's reach.
    #[error("cannot stop {name}: {problem}")]
    NotStopped {
        /// The node's name.
        name: String,
        /// The reason, and what to do.
        problem: String,
    },
    /// A node's process is stopped by a signal.
    #[error(
        "{name} is paused; continue it with `synod testnet fault heal pause`, or with `kill -CONT {pid}`"
    )]
    Paused {
        /// The node's name.
        name: String,
        /// Its process.
        pid: i32,
    },
    /// The time cannot be moved so far.
    #[error("a test network can be at most {0} years ahead; name how far to move it, such as +7d")]
    TooFar(u64),
    /// A snapshot cannot have this name.
    #[error("{0:?} is no name for a snapshot: use a to z, 0 to 9, - and _, and at most 64 characters")]
    SnapshotName(String),
    /// There is a snapshot of this name already.
    #[error(
        "there is a snapshot {0} already; choose another name, or delete it with `synod testnet snapshot --delete {0}`"
    )]
    SnapshotExists(String),
    /// There is no such snapshot.
    #[error("there is no snapshot {wanted:?}; {known}")]
    NoSnapshot {
        /// The requested name.
        wanted: String,
        /// The names of all snapshots, as a sentence.
        known: String,
    },
    /// A snapshot cannot be restored.
    #[error("the snapshot {name} cannot be restored: {problem}")]
    SnapshotUnusable {
        /// Its name.
        name: String,
        /// The reason.
        problem: String,
    },
    /// The disk has too little space.
    #[error("this needs {needed} MiB on the disk, and {free} MiB are free")]
    NoSpace {
        /// The needed space in MiB.
        needed: u64,
        /// The free space in MiB.
        free: u64,
    },
    /// The network did not start on a snapshot, so its chain was put back.
    #[error("the chain is as it was before, because the snapshot did not work: {0}")]
    NotRestored(Box<TestnetError>),
    /// The user interrupted the command.
    #[error("interrupted; nothing was changed")]
    Interrupted,
    /// A command on the network failed.
    #[error("synod {command}: {problem}")]
    Command {
        /// Its arguments.
        command: String,
        /// The error message.
        problem: String,
    },
    /// A node's RPC answered with an error, or not at all.
    #[error("{node}: {problem}")]
    Rpc {
        /// The node's name.
        node: String,
        /// The error message.
        problem: String,
    },
}
