//! Lets readers look up the chain's epochs, including the current and earlier committees and the rules in
//! force.

use std::borrow::Cow;

use synod_types::committee::EpochRecord;
use synod_types::{Block, Height};

use crate::block_log::BlockHistory;
use crate::execution::Rules;
use crate::execution::committee::{record_in_body, record_in_force};
use crate::reader::Reader;
use crate::recent::Executed;

/// The last block of an epoch, together with the record that defines the next epoch's committee. The block's
/// header commits to the record.
#[derive(Debug, Clone)]
pub struct EpochEnd {
    /// The epoch's last block.
    pub block: Block,
    /// The committee and consensus protocol of the next epoch.
    pub next: EpochRecord,
}

impl<H: BlockHistory> Reader<H> {
    /// Returns the epoch record (the committee) that applies to the block after `block`, or `None` under
    /// proof of work.
    pub fn record_after(&self, block: &Executed) -> Option<EpochRecord> {
        record_in_force(self.rules(), &block.view)
    }

    /// Returns the chain rules that apply to the block after `block`.
    pub fn rules_after(&self, block: &Executed) -> Cow<'_, Rules> {
        self.rules().in_force(&block.view)
    }

    /// Returns the chain rules that apply to the next block.
    pub fn next_rules(&self) -> Cow<'_, Rules> {
        self.rules_after(&self.head())
    }

    /// Returns the block that ended the previous epoch and thereby started the epoch that `record` describes.
    /// Returns `None` for the first epoch, or if the block is not in the log.
    ///
    /// # Errors
    /// Fails if the block log cannot be read.
    pub fn end_before(&self, record: &EpochRecord) -> Result<Option<EpochEnd>, H::Error> {
        if record.base == Height(0) {
            return Ok(None);
        }
        Ok(self.block_at(record.base)?.map(|block| EpochEnd { block, next: record.clone() }))
    }

    /// Returns the committee and consensus protocol of the epoch before the one that `record` describes.
    /// Returns `None` for the first epoch, or if the required blocks are not in the log.
    ///
    /// # Errors
    /// Fails if the block log cannot be read.
    pub fn record_before(&self, record: &EpochRecord) -> Result<Option<EpochRecord>, H::Error> {
        let Some(EpochEnd { block, .. }) = self.end_before(record)? else { return Ok(None) };
        let base = Height(block.height().0.saturating_sub(block.commitment.position.slot.0));
        if base == Height(0) {
            return Ok(self.rules().committee.clone());
        }
        let Some(end) = self.block_at(base)? else { return Ok(None) };
        let bodies = end.transactions.iter().map(synod_types::Transaction::body);
        Ok(record_in_body(bodies, end.commitment.next_committee, base))
    }
}
