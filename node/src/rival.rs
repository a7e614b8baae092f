//! Builds a competing branch of a mined chain in a data directory of its own, for `synod testnet reorg`.

use std::path::Path;

use synod_ledger::Ledger;
use synod_ledger::execution::Proposal;
use synod_types::{Address, Block, Height, UnixMillis};

use crate::config::Config;
use crate::driver::error::NodeError;
use crate::driver::stop::StopHandle;
use crate::driver::storage::block_log::SharedBlocks;
use crate::driver::storage::disk::NodeDisk;
use crate::driver::storage::open::open_own_log;
use crate::driver::storage::stores::open_stores;
use crate::home::Home;
use crate::inspect::logs::read_blocks;

/// The ledger of a stopped node, which shares another node's chain up to a fork and then gets blocks of its own.
pub struct RivalBranch {
    ledger: Ledger<SharedBlocks<NodeDisk>>,
    home: Home,
}

impl RivalBranch {
    /// Fills the new data directory of `config` with the blocks up to `fork` from the data directory `source`,
    /// whose node may be running.
    ///
    /// # Errors
    /// Fails if `source` lacks a block, or if the new data directory cannot be written.
    pub fn fork(config: &Config, source: &Path, fork: Height) -> Result<Self, NodeError> {
        let home = Home::open(&config.folder)?;
        let log = open_own_log(config, home.genesis(), &mut |_| {})?;
        let ledger = open_stores(config, home.genesis(), log, &StopHandle::new())?.ledger;
        let mut branch = Self { ledger, home };
        let blocks = read_blocks(source).map_err(|error| problem_in(source, error))?.0;
        for height in (1..=fork.0).map(Height) {
            let stored = blocks.block_at(height).map_err(|error| problem_in(source, error))?;
            branch.append(&Block::from_bytes(&stored.bytes).map_err(|error| problem_in(source, error))?)?;
        }
        Ok(branch)
    }

    /// Builds the branch's next block, without transactions and without its proof of work.
    pub fn empty_block(&mut self, time: UnixMillis, bits: u32, reward_to: Address) -> Block {
        let proposal =
            Proposal { time, proposer: reward_to, fee_recipient: reward_to, transactions: Vec::new() };
        self.ledger.build(proposal, bits).block
    }

    /// Appends a solved block.
    ///
    /// # Errors
    /// Fails if the block is invalid or cannot be written.
    pub fn append(&mut self, block: &Block) -> Result<(), NodeError> {
        self.ledger.append(block, &()).map_err(|error| problem_in(self.home.folder(), error))?;
        self.ledger.commit().map_err(|error| problem_in(self.home.folder(), error))?;
        Ok(())
    }
}

fn problem_in(folder: &Path, error: impl std::fmt::Display) -> NodeError {
    NodeError::Folder { path: folder.to_owned(), problem: error.to_string() }
}
