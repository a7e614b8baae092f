//! Finds the faults in a node's keys and block log that would stop its start, for `synod node --check`. Nothing is
//! written, so the node may be running.

use std::path::Path;

use synod_files::password::Password;
use synod_ledger::OpenError;
use synod_ledger::execution::genesis_block;
use synod_types::{Genesis, Height};

use super::logs::read_blocks;
use crate::config::Config;
use crate::driver::committee::seat::commands::has_vote_journal;
use crate::driver::error::NodeError;
use crate::driver::start::Node;
use crate::home::read_genesis;
use crate::identity::KeyPaths;

impl Node {
    /// Checks what [`Node::check`] leaves to the start itself. `password` decrypts the keys if they are encrypted.
    ///
    /// # Errors
    /// Fails if a key cannot be opened, if the node has a vote journal but no validator key to vote with, or if its
    /// blocks belong to another genesis.
    pub fn check_keys_and_blocks(config: &Config, password: Option<&Password>) -> Result<(), NodeError> {
        let genesis = read_genesis(&config.folder)?;
        let paths = KeyPaths::of(config);
        paths.check_identity_password(genesis.testnet, password)?;
        if genesis.ordering.has_committee() {
            paths.check_validator_key(genesis.testnet, password, has_vote_journal(&config.folder))?;
        }
        if has_blocks_of_other_network(&config.folder, &genesis) {
            return Err(OpenError::OtherNetwork.into());
        }
        Ok(())
    }
}

/// Returns true if block 1 has another parent than the genesis. A missing or damaged log does not stop a start, which
/// fetches the blocks from peers.
fn has_blocks_of_other_network(folder: &Path, genesis: &Genesis) -> bool {
    let Ok((blocks, _)) = read_blocks(folder) else { return false };
    blocks.heights().contains(&Height(1))
        && blocks.block_at(Height(1)).is_ok_and(|first| first.parent != genesis_block(genesis).hash())
}
