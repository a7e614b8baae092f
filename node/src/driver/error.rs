//! Why a node does not start.

use std::path::PathBuf;

use synod_consensus_core::agreement::UnknownOrdering;
use synod_consensus_core::committee::RecordError;
use synod_consensus_core::pow::RulesError;
use synod_ledger::OpenError;
use synod_ledger::history::HistoryError;
use synod_ledger::log::LogError;
use synod_ledger::log::blocks::BlockLogError;
use synod_ledger::snapshot::BeginError;
use synod_types::genesis::Ordering;

use crate::attack::AttackRefused;
use crate::config::ConfigError;
use crate::getwork::GetworkError;
use crate::home::HomeError;
use crate::identity::IdentityError;
use crate::mempool::journal::JournalError;
use crate::miner::MinerError;
use crate::network::{AddressError, NetworkError};
use crate::rpc::ServerError;
use crate::web::WebError;

/// Why a node does not start. Each sentence says what to do.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// node.toml.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The node's folder.
    #[error(transparent)]
    Home(#[from] HomeError),
    /// The node's key.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The genesis has no valid rules for proof of work.
    #[error(transparent)]
    Rules(#[from] RulesError),
    /// The genesis names no committee.
    #[error("genesis.json: members: {0}")]
    Committee(#[from] RecordError),
    /// The committee's record names an ordering of another build.
    #[error(transparent)]
    UnknownOrdering(#[from] UnknownOrdering),
    /// This program does not run the ordering.
    #[error("genesis.json: ordering: this program does not run {0}")]
    Ordering(Ordering),
    /// The certificates' log.
    #[error("certificates/: {0}")]
    Certificates(synod_ledger::log::LogError),
    /// A folder cannot be made or locked.
    #[error("{path}: {problem}")]
    Folder {
        /// The folder.
        path: PathBuf,
        /// The problem.
        problem: String,
    },
    /// The block log.
    #[error("blocks/: {0}")]
    BlockLog(#[from] BlockLogError),
    /// The block log is damaged in its middle, and cannot be repaired from peers.
    #[error("blocks/: damaged in its middle, and not repaired: {0}")]
    Damaged(String),
    /// The ledger does not start from its log.
    #[error("blocks/: {0}")]
    Ledger(#[from] OpenError<HistoryError>),
    /// The snapshots, or the block log that begins at one.
    #[error(transparent)]
    Snapshots(#[from] BeginError),
    /// A stored block cannot be read.
    #[error("blocks/: {0}")]
    History(#[from] HistoryError),
    /// A miner has pruned blocks, and has lost their headers since.
    #[error(
        "blocks/: the chain's headers cannot be read ({0}): remove blocks/, index/ and snapshots/, and the node syncs again"
    )]
    Headers(HistoryError),
    /// Ordering's journal.
    #[error("votes/: {0}")]
    Records(#[from] RecordsError),
    /// A member's vote journal cannot be begun.
    #[error("votes/: {0}")]
    Memory(String),
    /// The pool log.
    #[error(transparent)]
    Pool(#[from] JournalError),
    /// The node may not attack.
    #[error(transparent)]
    Attack(#[from] AttackRefused),
    /// A configured peer.
    #[error("node.toml: p2p.peers: {0}")]
    Peer(#[from] AddressError),
    /// The network.
    #[error(transparent)]
    Network(#[from] NetworkError),
    /// The miner.
    #[error(transparent)]
    Miner(#[from] MinerError),
    /// The RPC server.
    #[error(transparent)]
    Rpc(#[from] ServerError),
    /// The endpoint for miners.
    #[error(transparent)]
    Getwork(#[from] GetworkError),
    /// The web server.
    #[error(transparent)]
    Web(#[from] WebError),
    /// The system.
    #[error("the system has no thread or no randomness left: {0}")]
    System(std::io::Error),
}

impl NodeError {
    /// Whether a full disk can be the cause.
    pub(crate) fn is_of_a_disk(&self) -> bool {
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

/// The message of a caught panic.
pub fn panic_message(panic: &(dyn std::any::Any + Send)) -> &str {
    if let Some(message) = panic.downcast_ref::<String>() {
        return message;
    }
    panic.downcast_ref::<&str>().copied().unwrap_or("without a message")
}

pub(super) fn random<const N: usize>() -> Result<[u8; N], NodeError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| NodeError::System(std::io::Error::other(error)))?;
    Ok(bytes)
}

/// Why the journal cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum RecordsError {
    /// The log cannot be read or written.
    #[error(transparent)]
    Log(#[from] LogError),
    /// Frames in its middle are damaged, so this node no longer knows what it promised (GEN-3).
    #[error("the votes log is damaged in its middle: {0}")]
    Damaged(String),
    /// A frame passed its checks but holds no records: another version wrote it.
    #[error("the votes log holds records that this version cannot read: {0}")]
    Undecodable(String),
}

impl RecordsError {
    /// Whether the files are damaged, rather than the disk or the version wrong.
    pub(super) fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged(_) | Self::Log(LogError::Unreadable { .. } | LogError::Exists { .. }))
    }
}
