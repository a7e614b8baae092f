//! Remembers the blocks that the ledger has rejected as invalid (POW-7). The newest entries survive a
//! restart.

use std::hash::{BuildHasherDefault, DefaultHasher};

use hashlink::LinkedHashSet;
use synod_types::BlockHash;

use super::config::Limits;
use super::messages::Record;

/// Returns the journal records that are still needed after a restart. The driver may drop all other records,
/// so that the journal does not grow without bound.
pub fn live_records(records: Vec<Record>, limits: &Limits) -> Vec<Record> {
    let mut invalid_blocks = InvalidBlocks::new(limits.invalid_blocks);
    for Record::InvalidBlock { block_hash } in records {
        invalid_blocks.insert(block_hash);
    }
    invalid_blocks.into_hashes().map(|block_hash| Record::InvalidBlock { block_hash }).collect()
}

/// A bounded set of invalid block hashes, which evicts the oldest entry first.
#[derive(Debug)]
pub(super) struct InvalidBlocks {
    /// The hasher is fixed, because this crate uses no entropy.
    members: LinkedHashSet<BlockHash, BuildHasherDefault<DefaultHasher>>,
    bound: usize,
}

impl InvalidBlocks {
    pub(super) fn new(bound: usize) -> Self {
        Self { members: LinkedHashSet::default(), bound }
    }

    pub(super) fn insert(&mut self, hash: BlockHash) {
        self.members.replace(hash);
        if self.members.len() > self.bound {
            self.members.pop_front();
        }
    }

    /// Returns the invalid block hashes, oldest first.
    fn into_hashes(self) -> impl Iterator<Item = BlockHash> {
        self.members.into_iter()
    }

    pub(super) fn contains(&self, hash: BlockHash) -> bool {
        !self.members.is_empty() && self.members.contains(&hash)
    }

    pub(super) fn len(&self) -> usize {
        self.members.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloy_primitives::B256;

    #[test]
    fn pow_7_compaction_keeps_only_the_newest_records_without_duplicates() {
        let record = |byte| Record::InvalidBlock { block_hash: BlockHash(B256::repeat_byte(byte)) };
        let limits = Limits { invalid_blocks: 3, ..Limits::default() };
        let live = live_records([1, 2, 2, 3, 4, 1, 5].map(record).to_vec(), &limits);
        assert_eq!(live, [4, 1, 5].map(record));
        assert_eq!(live_records(live.clone(), &limits), live);
    }
}
