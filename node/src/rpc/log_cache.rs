//! A bounded cache of the event logs of whole blocks.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_ledger::logs::FoundLog;
use synod_types::BlockHash;

/// The maximum number of blocks in a cache.
pub(crate) const MAX_BLOCKS: usize = 1_024;
/// The maximum size of a cache's logs. The block that was inserted last is kept even if it is larger.
pub(crate) const MAX_BYTES: usize = 32 * 1024 * 1024;

/// The event logs of some blocks. The block that was inserted first is evicted first.
#[derive(Debug, Default)]
pub(crate) struct LogCache(Mutex<CachedBlocks>);

#[derive(Debug, Default)]
struct CachedBlocks {
    blocks: VecDeque<(BlockHash, Arc<[FoundLog]>)>,
    bytes: usize,
}

impl LogCache {
    pub(crate) fn get(&self, hash: BlockHash) -> Option<Arc<[FoundLog]>> {
        let cached = self.lock();
        cached.blocks.iter().rev().find(|(block, _)| *block == hash).map(|(_, logs)| Arc::clone(logs))
    }

    pub(crate) fn insert(&self, hash: BlockHash, logs: Arc<[FoundLog]>) {
        let mut cached = self.lock();
        match cached.blocks.iter().position(|(block, _)| *block == hash) {
            Some(index) => drop(cached.blocks.remove(index)),
            None => cached.bytes += size(&logs),
        }
        cached.blocks.push_back((hash, logs));
        while cached.blocks.len() > MAX_BLOCKS || (cached.bytes > MAX_BYTES && cached.blocks.len() > 1) {
            let Some((_, oldest)) = cached.blocks.pop_front() else { return };
            cached.bytes -= size(&oldest);
        }
    }

    fn lock(&self) -> MutexGuard<'_, CachedBlocks> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the memory that a block's logs occupy.
pub(crate) fn size(logs: &[FoundLog]) -> usize {
    logs.iter().map(|found| size_of::<FoundLog>() + 32 * found.log.topics.len() + found.log.data.len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_ledger::logs::LogPlace;
    use synod_types::{Address, B256, Bytes, Height, Log, TransactionId, UnixMillis};

    fn block(number: u8, bytes: usize) -> (BlockHash, Arc<[FoundLog]>) {
        let hash = BlockHash(B256::repeat_byte(number));
        let log = Log { address: Address::ZERO, topics: Vec::new(), data: Bytes::from(vec![0; bytes]) };
        let place = LogPlace { height: Height(u64::from(number)), index: 0 };
        let time = UnixMillis(0);
        let transaction = TransactionId::default();
        let event = FoundLog { place, block_hash: hash, time, transaction, transaction_index: 0, log };
        (hash, Arc::new([event]))
    }

    #[test]
    fn a_full_cache_evicts_the_oldest_blocks() {
        let cache = LogCache::default();
        let third = MAX_BYTES / 3;
        for number in [1, 2, 2, 3, 4] {
            let (hash, events) = block(number, third);
            cache.insert(hash, events);
        }
        let kept = |number| cache.get(block(number, 0).0).is_some();
        assert_eq!([1, 2, 3, 4].map(kept), [false, false, true, true]);
        let kept = cache.lock();
        assert_eq!(kept.bytes, kept.blocks.iter().map(|(_, logs)| size(logs)).sum::<usize>());
    }
}
