//! RPC types for proof-of-work reorganisations, in which a branch with more work replaces blocks of the
//! node's chain.

use std::fmt;

use serde::{Deserialize, Serialize};
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_types::{Address, BlockHash, Height, U256, UnixMillis};

use super::text;

/// The blocks that one reorganisation dropped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReorganisationView {
    /// When the blocks were dropped, by the node's clock.
    pub time: UnixMillis,
    /// The height of the last block that both branches share.
    pub fork_height: Height,
    /// The hash of the first dropped block.
    #[serde(with = "text")]
    pub first_block: BlockHash,
    /// The hash of the last dropped block. `synod_block` still serves the dropped blocks by hash.
    #[serde(with = "text")]
    pub last_block: BlockHash,
    /// The number of dropped blocks.
    pub blocks: u64,
    /// The number of dropped blocks that were deep enough to have been reported as settled.
    pub settled_blocks: u64,
    /// How many of the dropped blocks paid an account that mines through this node.
    pub own_blocks: u64,
    /// The number of transactions in the dropped blocks. The new branch may include them, too.
    pub transactions: u64,
    /// The lost rewards of the accounts that mine through this node.
    pub rewards: Vec<LostReward>,
}

/// The block rewards that one account lost in a reorganisation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostReward {
    /// The account that lost the rewards.
    #[serde(with = "text::checksummed")]
    pub account: Address,
    /// The sum of the rewards in wei, without tips.
    #[serde(with = "text")]
    pub value: U256,
}

impl ReorganisationView {
    /// Returns true if the reorganisation dropped settled blocks or blocks mined through this node, so that
    /// the operator should be warned.
    pub fn affects_node(&self) -> bool {
        self.own_blocks > 0 || self.settled_blocks > 0
    }
}

impl fmt::Display for ReorganisationView {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = if self.blocks == 1 { "block" } else { "blocks" };
        write!(
            formatter,
            "a reorganisation dropped {} {noun} after block {}",
            self.blocks, self.fork_height
        )?;
        if self.settled_blocks > 0 {
            write!(formatter, " ({} already settled)", self.settled_blocks)?;
        }
        if self.own_blocks > 0 {
            write!(formatter, ", {} mined through this node", self.own_blocks)?;
        }
        match self.transactions {
            0 => {}
            1 => write!(formatter, ", with 1 transaction")?,
            count => write!(formatter, ", with {count} transactions")?,
        }
        for LostReward { account, value } in &self.rewards {
            write!(formatter, "; {} lost {} SYN of rewards", format_address(account), format_syn(*value))?;
        }
        Ok(())
    }
}
