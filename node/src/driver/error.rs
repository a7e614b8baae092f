//! Defines the errors that prevent a node from starting.

use std::path::PathBuf;

use synod_consensus_core::agreement::UnknownOrdering;
use synod_consensus_core::committee::RecordError;
use synod_consensus_core::pow::RulesError;
use synod_ledger::OpenError;
use synod_ledger::block_log::HistoryError;
use synod_ledger::snapshot::SnapshotError;
use synod_log::LogError;
use synod_log::blocks::BlockLogError;
use synod_miner::MinerError;
use synod_network::{AddressError, NetworkError};
use synod_pool::journal::JournalError;
use synod_types::genesis::Ordering;

use crate::config::ConfigError;
use crate::getwork::GetworkError;
use crate::home::HomeError;
use crate::identity::IdentityError;
use crate::rpc::ServerError;
use crate::test_network::permit::AttackRefused;
use crate::web::WebError;

/// An error that prevents a node from starting.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// `node.toml` is unreadable or invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The data directory cannot be opened.
    #[error(transparent)]
    Home(#[from] HomeError),
    /// One of the node's key files cannot be used.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The genesis has no valid rules for proof of work.
    #[error(transparent)]
    Rules(#[from] RulesError),
    /// The genesis does not define a valid committee.
    #[error("genesis.json: members: {0}")]
    Committee(#[from] RecordError),
    /// The committee uses a consensus protocol that this build does not know.
    #[error(transparent)]
    UnknownOrdering(#[from] UnknownOrdering),
    /// This program does not support the consensus protocol in the genesis.
    #[error("genesis.json: ordering: this program does not run {0}")]
    Ordering(Ordering),
    /// The certificate log cannot be read or written.
    #[error("certificates/: {0}")]
    Certificates(synod_log::LogError),
    /// A directory cannot be created, locked or accessed.
    #[error("{path}: {problem}")]
    Folder {
        /// The path of the directory.
        path: PathBuf,
        /// A description of the failure.
        problem: String,
    },
    /// The block log cannot be read or written.
    #[error("blocks/: {0}")]
    BlockLog(#[from] BlockLogError),
    /// The block log is damaged before its end, and cannot be repaired from peers.
    #[error("blocks/: damaged in its middle, and not repaired: {0}")]
    Damaged(String),
    /// The ledger cannot be opened from the block log.
    #[error("blocks/: {0}")]
    Ledger(#[from] OpenError<HistoryError>),
    /// The snapshots cannot be opened.
    #[error("snapshots/: {0}")]
    Snapshots(#[source] SnapshotError),
    /// A stored block cannot be read.
    #[error("blocks/: {0}")]
    History(#[from] HistoryError),
    /// A proof-of-work node has lost the headers of blocks that it pruned.
    #[error(
        "blocks/: the chain's headers cannot be read ({0}): restore a backup; or, if a peer has the chain, move \
         blocks/, index/ and snapshots/ away, and the node syncs again, without the blocks that only this node has"
    )]
    Headers(HistoryError),
    /// The consensus protocol's journal cannot be read.
    #[error("votes/: {0}")]
    Records(#[from] RecordsError),
    /// A member's vote journal cannot be initialised.
    #[error("votes/: {0}")]
    Memory(String),
    /// The mempool's `pool.log` cannot be used.
    #[error(transparent)]
    Pool(#[from] JournalError),
    /// The requested Byzantine test behaviour is not allowed on this node.
    #[error(transparent)]
    Attack(#[from] AttackRefused),
    /// A configured peer address is invalid.
    #[error("node.toml: p2p.peers: {0}")]
    Peer(#[from] AddressError),
    /// The peer-to-peer network failed to start.
    #[error(transparent)]
    Network(#[from] NetworkError),
    /// The miner failed to start.
    #[error(transparent)]
    Miner(#[from] MinerError),
    /// The RPC server failed to start.
    #[error(transparent)]
    Rpc(#[from] ServerError),
    /// The `getwork` server for external miners failed to start.
    #[error(transparent)]
    Getwork(#[from] GetworkError),
    /// The web server failed to start.
    #[error(transparent)]
    Web(#[from] WebError),
    /// The operating system could not provide a thread or randomness.
    #[error("the operating system could not provide a thread or random data: {0}")]
    System(std::io::Error),
}

impl NodeError {
    /// Returns true if a full disk could have caused this error.
    pub(crate) fn may_be_disk_full(&self) -> bool {
        if let Self::Home(HomeError::File { source, .. })
        | Self::Identity(IdentityError::File { source, .. }) = self
        {
            return source.kind() == std::io::ErrorKind::StorageFull;
        }
        matches!(
            self,
            Self::Certificates(_)
                | Self::Folder { .. }
                | Self::BlockLog(_)
                | Self::Ledger(_)
                | Self::Snapshots(_)
                | Self::History(_)
                | Self::Records(_)
                | Self::Memory(_)
                | Self::Pool(_)
        )
    }
}

/// Returns the message of a caught panic.
pub fn panic_message(panic: &(dyn std::any::Any + Send)) -> &str {
    if let Some(message) = panic.downcast_ref::<String>() {
        return message;
    }
    panic.downcast_ref::<&str>().copied().unwrap_or("without a message")
}

pub(crate) fn random_bytes<const N: usize>() -> Result<[u8; N], NodeError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| NodeError::System(std::io::Error::other(error)))?;
    Ok(bytes)
}

/// An error from opening the consensus protocol's journal.
#[derive(Debug, thiserror::Error)]
pub enum RecordsError {
    /// The log cannot be read or written.
    #[error(transparent)]
    Log(#[from] LogError),
    /// Records in the middle of the vote journal are corrupt, so this node no longer knows how it voted (rule
    /// GEN-3).
    #[error("the vote journal is damaged in its middle: {0}")]
    Damaged(String),
    /// A journal record has a valid checksum but cannot be decoded, which means that another version of Synod
    /// wrote it.
    #[error("the vote journal holds records that this version cannot read: {0}")]
    Undecodable(String),
}

impl RecordsError {
    /// Returns true if the journal's files are corrupt, as opposed to an I/O error or a version mismatch.
    pub(super) fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged(_) | Self::Log(LogError::Unreadable { .. } | LogError::Exists { .. }))
    }
}
