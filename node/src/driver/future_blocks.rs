//! Sets aside the blocks that a proof-of-work node mined or accepted while its clock was fast.
//!
//! Once the clock is corrected, no block can follow them until their time has come. Dropping them is the operator's
//! decision, because a clock that is behind looks the same from the inside. It therefore works only on the data
//! directory of a stopped node, and is refused if most peers have said that the clock is behind.
//!
//! The steps are ordered so that a crash loses nothing, and the command can be repeated: the transactions go to
//! `pool.log`, the branch is listed as set aside, and only then is the chain rewound.

use std::collections::BTreeSet;
use std::path::Path;

use synod_api::types::ReorganisationView;
use synod_consensus_core::pow::header::is_too_early;
use synod_ledger::{BlockHistory, RewindError};
use synod_pool::journal::PoolLog;
use synod_types::{BlockHash, Header, Height, Transaction, UnixMillis};

use super::answers::PEERS_SEEN_FILE;
use super::chain::SharedChain;
use super::clock::Clock;
use super::error::NodeError;
use super::pow::peer_clocks;
use super::pow::reorganisations::ReorganisationLog;
use super::stop::StopHandle;
use super::storage::open::open_own_log;
use super::storage::stores::{Stores, open_stores};
use super::storage::{headers, set_aside};
use crate::config::Config;
use crate::home::Home;

/// The reason why future blocks were not set aside.
#[derive(Debug, thiserror::Error)]
pub enum SetAsideError {
    /// The data directory cannot be opened, read or written.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The network has a committee.
    #[error("a committee orders this network, so its blocks are final and cannot be set aside")]
    Committee,
    /// The network is a test network.
    #[error("this is a test network, whose time can be moved forward instead")]
    Testnet,
    /// The local clock is behind the time that most peers had reached.
    #[error("this machine's clock is behind those of most peers, so the blocks may be valid")]
    ClockBehind {
        /// The least number of seconds by which the clock is behind.
        seconds: u64,
    },
    /// The genesis is dated in the future.
    #[error("the network's genesis is dated in the future, so dropping blocks cannot help")]
    FutureGenesis,
    /// The node has pruned data that the rewind needs.
    #[error(
        "this node has pruned blocks or state that it needs to return to the block before the future blocks"
    )]
    Pruned,
}

/// The future blocks at the end of a stopped node's chain. The data directory is locked while this value exists.
pub struct FutureBlocks {
    config: Config,
    chain: SharedChain,
    stores: Stores,
    /// The height and hash of the last block that stays.
    fork_height: Height,
    fork: BlockHash,
    now: UnixMillis,
    /// This must be the last field, so that the lock is released last.
    home: Home,
}

impl FutureBlocks {
    /// Finds the first block that is dated after this machine's clock. Returns `None` if there is no such block.
    ///
    /// # Errors
    /// Fails if the node is running, or if the blocks must not be set aside.
    pub fn find(folder: &Path) -> Result<Option<Self>, SetAsideError> {
        let home = Home::open(folder).map_err(NodeError::from)?;
        let genesis = home.genesis();
        if genesis.ordering.has_committee() {
            return Err(SetAsideError::Committee);
        }
        if genesis.testnet {
            return Err(SetAsideError::Testnet);
        }
        let now = Clock::start().wall();
        let limit = genesis.pow.future_limit_seconds;
        if let Some(peers_time) = peer_clocks::stored_time(folder)
            && peer_clocks::is_behind(now, peers_time, limit)
        {
            return Err(SetAsideError::ClockBehind { seconds: peers_time.seconds() - now.seconds() });
        }
        if genesis.time.seconds() > now.seconds() + u64::from(limit) {
            return Err(SetAsideError::FutureGenesis);
        }

        let config = Config::read(&folder.join("node.toml")).map_err(NodeError::from)?;
        let log = open_own_log(&config, genesis, &mut |_| {})?;
        let stores = open_stores(&config, genesis, log, &StopHandle::new())?;
        let headers = all_headers(folder, &stores)?;
        let Some(kept) = headers.iter().position(|header| is_too_early(header.time, now.seconds(), limit))
        else {
            return Ok(None);
        };
        let chain = SharedChain::new(stores.ledger.reader(), stores.blocks.clone(), &headers, folder);
        let fork_height = Height(kept as u64);
        Ok(Some(Self { config, chain, stores, fork_height, fork: headers[kept].parent, now, home }))
    }

    /// Returns the number of blocks that would be dropped.
    pub fn block_count(&self) -> u64 {
        self.stores.ledger.head().height().0 - self.fork_height.0
    }

    /// Returns how many of those blocks the node has reported as settled.
    pub fn settled_block_count(&self) -> u64 {
        self.chain.settled_height().0.saturating_sub(self.fork_height.0)
    }

    /// Returns the number of seconds by which the last block is ahead of this machine's clock.
    pub fn ahead_seconds(&self) -> u64 {
        self.stores.ledger.head().time().seconds().saturating_sub(self.now.seconds())
    }

    /// Returns true if the node has had peers, but has no record of their clocks, as after an older release.
    pub fn lacks_peer_time(&self) -> bool {
        let folder = self.home.folder();
        folder.join(PEERS_SEEN_FILE).exists() && peer_clocks::stored_time(folder).is_none()
    }

    /// Returns true if the node has never had a peer, whose clock could have confirmed this machine's.
    pub fn has_never_had_peers(&self) -> bool {
        let folder = self.home.folder();
        !folder.join(PEERS_SEEN_FILE).exists() && peer_clocks::stored_time(folder).is_none()
    }

    /// Drops the blocks as a reorganisation does, and keeps their transactions for the mempool.
    ///
    /// # Errors
    /// Fails if the data directory cannot be read or written.
    pub fn set_aside(mut self) -> Result<ReorganisationView, SetAsideError> {
        let settled = self.chain.settled_height();
        self.save_transactions_to_pool_log()?;
        set_aside::add(self.home.folder(), self.fork_height, self.first_future_blocks())?;
        let rewound = self.stores.ledger.rewind(&self.fork).map_err(|error| match error {
            RewindError::BelowKept => SetAsideError::Pruned,
            error => self.folder_error(error).into(),
        })?;

        // The status omits a reorganisation whose blocks are still on the chain, so it can be recorded first.
        let reorganisations = ReorganisationLog::open(self.home.folder());
        let dropped =
            reorganisations.note_dropped(&rewound.blocks, &self.home.genesis().pow, settled, self.now);
        reorganisations.save();
        self.stores.ledger.commit().map_err(NodeError::from)?;
        self.chain.on_rewound(self.fork_height);
        self.chain.on_committed();
        Ok(dropped.expect("at least one block is dated in the future"))
    }

    /// Appends the blocks' transactions to `pool.log`, from which the node fills its mempool at startup.
    fn save_transactions_to_pool_log(&self) -> Result<(), SetAsideError> {
        let path = self.home.folder().join("pool.log");
        let (mut log, _) = PoolLog::open(&path, self.home.genesis().hash(), self.config.storage.sync)
            .map_err(NodeError::from)?;
        let reader = self.stores.ledger.reader();
        for height in (self.fork_height.0 + 1..=reader.head().height().0).map(Height) {
            let block = reader.block_at(height).map_err(NodeError::from)?.ok_or(SetAsideError::Pruned)?;
            let transactions: Vec<_> = block.transactions.iter().map(Transaction::to_bytes).collect();
            if !transactions.is_empty() {
                log.append(&transactions).map_err(NodeError::from)?;
            }
        }
        Ok(())
    }

    /// Returns the first future block of the chain, and of each reverted branch. Such a branch would otherwise take
    /// the place of the dropped blocks.
    fn first_future_blocks(&self) -> Vec<BlockHash> {
        let limit = self.home.genesis().pow.future_limit_seconds;
        // A starting node also ignores the reverted blocks if it cannot read them.
        let mut reverted = self.stores.blocks.undone().unwrap_or_default();
        reverted.retain(|header| is_too_early(header.time, self.now.seconds(), limit));
        let hashes: BTreeSet<_> = reverted.iter().map(Header::hash).collect();
        let firsts = reverted.iter().filter(|header| !hashes.contains(&header.parent)).map(Header::hash);
        self.chain.hash_at(Height(self.fork_height.0 + 1)).into_iter().chain(firsts).collect()
    }

    fn folder_error(&self, problem: impl std::fmt::Display) -> NodeError {
        NodeError::Folder { path: self.home.folder().to_owned(), problem: problem.to_string() }
    }
}

/// Returns the chain's headers from height 1, including those of pruned blocks.
fn all_headers(folder: &Path, stores: &Stores) -> Result<Vec<Header>, NodeError> {
    let blocks = &stores.blocks;
    let Some(base) = blocks.base() else { return blocks.headers().map_err(NodeError::Headers) };
    let (pruned, _) = headers::read(folder, base, |height| blocks.header_at(height).ok()?);
    if !headers::end_at(&pruned, base) {
        let problem = "the headers of pruned blocks are lost: start the node, which fetches them".to_owned();
        return Err(NodeError::Folder { path: folder.to_owned(), problem });
    }
    blocks.headers_after(pruned).map_err(NodeError::Headers)
}
