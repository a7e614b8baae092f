//! Reads the blocks and accounts of one node for `synod chain diff`, and notices when its chain changes.

use std::collections::BTreeSet;

use synod_api::codes;
use synod_api::types::{
    AccountView, BlockReference, BlockTransactions, BlockView, Cursor, ErrorCode, StatusView,
};
use synod_client::failure::{Failure, Outcome};
use synod_types::{Address, BlockHash, Height};

use crate::client::locate::locate_named;
use crate::client::{CallError, Node};
use crate::context::Context;

/// The number of recent blocks on each node that are scanned for accounts to compare.
const BLOCKS_LOOKED_AT: u64 = 32;

/// One of the two compared nodes, with the status that it had when the comparison started.
pub(super) struct ComparedNode {
    pub(super) name: String,
    pub(super) status: StatusView,
    node: Node,
}

/// The reason why a comparison has no result.
pub(super) enum CompareError {
    /// A node may have reorganised or pruned its chain during the comparison, so another attempt can succeed.
    Transient(Failure),
    Permanent(Failure),
}

impl ComparedNode {
    pub(super) fn new(text: &str, context: &Context) -> Outcome<Self> {
        let (name, located) = locate_named(text, &context.home()?, &context.access)?;
        let node = Node::new(located);
        let status = node.status()?;
        Ok(Self { name, status, node })
    }

    pub(super) fn refresh_status(&mut self) -> Outcome<()> {
        self.status = self.node.status()?;
        Ok(())
    }

    pub(super) fn tip(&self) -> Cursor {
        Cursor { height: self.status.head.height, hash: self.status.head.hash }
    }

    /// Returns the height of the last pruned block, or 0. This is the lowest height whose hash is known.
    pub(super) fn base(&self) -> Height {
        self.status.base_height
    }

    pub(super) fn has_pruned_state_at(&self, height: Height) -> bool {
        self.status.state_height.is_some_and(|oldest| height < oldest)
    }

    pub(super) fn require_same_branch(&self) -> Result<(), CompareError> {
        let tip = self.tip();
        if self.hash_at(tip.height)? != tip.hash {
            return Err(self.reorganised(&format!("block {} was replaced", tip.height)));
        }
        Ok(())
    }

    /// Returns the hash of a block between the base and the tip, inclusive.
    pub(super) fn hash_at(&self, height: Height) -> Result<BlockHash, CompareError> {
        let is_pruned = height > Height(0) && height == self.base();
        if !is_pruned {
            return Ok(self.block(height, false)?.hash);
        }
        // A node that has just started from a snapshot has no block above its base.
        let child = self.first_block_after(height)?;
        Ok(child.map_or(self.tip().hash, |child| child.header.parent))
    }

    pub(super) fn first_block_after(&self, height: Height) -> Result<Option<BlockView>, CompareError> {
        if height >= self.tip().height {
            return Ok(None);
        }
        self.block(Height(height.0 + 1), false).map(Some)
    }

    pub(super) fn account_at(&self, address: Address, block: Cursor) -> Result<AccountView, CompareError> {
        let account = self.node.account_at(address, BlockReference::Height(block.height));
        let account = account.map_err(|error| self.classify(error))?;
        // Without this check, an account from another branch would make a correct node look faulty. The check
        // of the tip is not enough, because the node may have returned to its first branch by then.
        if account.block_hash != block.hash {
            return Err(self.reorganised(&format!("block {} was replaced", block.height)));
        }
        Ok(account)
    }

    /// Returns the senders, recipients and fee recipients of the last stored blocks from `first` to `last`.
    pub(super) fn accounts_touched_in(
        &self,
        first: Height,
        last: Height,
    ) -> Result<BTreeSet<Address>, CompareError> {
        let first_recent = first.0.max(last.0.saturating_sub(BLOCKS_LOOKED_AT));
        let is_stored = |height: &Height| self.base() == Height(0) || *height > self.base();
        let mut touched = BTreeSet::new();
        for height in (first_recent..=last.0).map(Height).filter(is_stored) {
            let block = self.block(height, true)?;
            touched.insert(block.commitment.fee_recipient);
            if let BlockTransactions::Full(transactions) = block.transactions {
                touched.extend(
                    transactions
                        .iter()
                        .flat_map(|transaction| [Some(transaction.sender), transaction.to])
                        .flatten(),
                );
            }
        }
        Ok(touched)
    }

    fn block(&self, height: Height, full: bool) -> Result<BlockView, CompareError> {
        self.node.block(BlockReference::Height(height), full).map_err(|error| self.classify(error))
    }

    fn classify(&self, error: CallError) -> CompareError {
        let CallError::Refused(refusal) = &error else {
            return CompareError::Permanent(error.into());
        };
        match refusal.code {
            // No request is for a height above the tip. But a node undoes its old branch before it executes the
            // new one, so its chain is shorter for a moment.
            ErrorCode::NotFound => self.reorganised(&format!("the node reports: {}", refusal.message)),
            // The node may have pruned since it reported its status. A reorganisation can also interrupt the
            // read of an old state, which the node reports as an internal error.
            ErrorCode::Pruned | ErrorCode::Internal => {
                CompareError::Transient(Failure::from(error).with_location(&self.name))
            }
            _ => CompareError::Permanent(Failure::from(error).with_location(&self.name)),
        }
    }

    fn reorganised(&self, sign: &str) -> CompareError {
        let message = format!("the chain of {} changed during the comparison: {sign}", self.name);
        let failure = Failure::failed(codes::BUSY, message);
        CompareError::Transient(failure.hint("try again; the node's log shows its reorganisations"))
    }
}
