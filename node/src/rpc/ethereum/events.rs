//! A cache of the event logs of recent blocks, for subscriptions and filters.
//!
//! With the cache, each block's receipts are read only once for all subscribers. The cache also supplies the
//! logs of a reverted block, which must be sent again as `removed` although the block's receipts are gone.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_ledger::logs::{FoundLog, LogFilter, matching};
use synod_types::BlockHash;

use super::blocks::executed;
use super::receipt::LogAnswer;
use crate::rpc::backend::Backend;
use crate::rpc::types::{BlockReference, Event, EventKind, LogsFilter, Refusal};

/// The maximum number of blocks in the log cache. `BYTES` limits the size of their logs, but the newest block
/// is always kept.
const BLOCKS: usize = 256;
const BYTES: usize = 32 * 1024 * 1024;

/// A cache of the event logs of recent blocks, oldest first.
#[derive(Debug, Default)]
pub(super) struct RecentEvents(Mutex<Kept>);

#[derive(Debug, Default)]
struct Kept {
    blocks: VecDeque<(BlockHash, Arc<[FoundLog]>)>,
    bytes: usize,
}

impl RecentEvents {
    /// Returns the event logs to send to a subscriber when a block joins or leaves the chain. Only logs that
    /// match `filter` are included, and the first `skipped` of them are left out.
    ///
    /// `step` is the chain event for the block. It must have been queried with the same filter.
    pub(super) fn told<B: Backend>(
        &self,
        backend: &B,
        step: &Event,
        filter: &LogsFilter,
        skipped: usize,
    ) -> Result<impl Iterator<Item = LogAnswer> + use<B>, Refusal> {
        let hash = step.block.hash;
        let joins = step.kind == EventKind::Block;
        let events = match step.logs {
            None => Arc::default(),
            Some(_) if joins => self.of_joined(backend, hash)?,
            Some(_) => self.find(hash).unwrap_or_default(),
        };
        let matches =
            LogFilter { addresses: filter.addresses.clone(), topics: filter.topics.clone() }.matcher();
        let mut places = Vec::from_iter((0..events.len()).filter(|at| matches(&events[*at].log)));
        if !joins {
            places.reverse();
        }
        let answers = places.into_iter().skip(skipped).map(move |at| LogAnswer::from(&events[at]));
        Ok(answers.map(move |answer| if joins { answer } else { answer.removed() }))
    }

    fn of_joined<B: Backend>(&self, backend: &B, hash: BlockHash) -> Result<Arc<[FoundLog]>, Refusal> {
        if let Some(events) = self.find(hash) {
            return Ok(events);
        }
        // A block that has left the chain again has no receipts. Its events are not sent.
        let Some((block, receipts)) = executed(backend, BlockReference::Hash(hash))? else {
            return Ok(Arc::default());
        };
        let found = matching(&LogFilter::default(), block.height(), (hash, block.time()), &receipts);
        drop(receipts);
        let events: Arc<[FoundLog]> = found.into();
        self.kept().add(hash, Arc::clone(&events));
        Ok(events)
    }

    fn find(&self, hash: BlockHash) -> Option<Arc<[FoundLog]>> {
        let kept = self.kept();
        kept.blocks.iter().rev().find(|(block, _)| *block == hash).map(|(_, events)| Arc::clone(events))
    }

    fn kept(&self) -> MutexGuard<'_, Kept> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Kept {
    fn add(&mut self, hash: BlockHash, events: Arc<[FoundLog]>) {
        if self.blocks.iter().any(|(block, _)| *block == hash) {
            return;
        }
        self.bytes += size(&events);
        self.blocks.push_back((hash, events));
        while self.blocks.len() > BLOCKS || (self.bytes > BYTES && self.blocks.len() > 1) {
            let Some((_, oldest)) = self.blocks.pop_front() else { return };
            self.bytes -= size(&oldest);
        }
    }
}

fn size(events: &[FoundLog]) -> usize {
    events.iter().map(|one| size_of::<FoundLog>() + 32 * one.log.topics.len() + one.log.data.len()).sum()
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
    fn the_oldest_blocks_make_room() {
        let recent = RecentEvents::default();
        let third = BYTES / 3;
        for number in [1, 2, 2, 3, 4] {
            let (hash, events) = block(number, third);
            recent.kept().add(hash, events);
        }
        let kept = |number| recent.find(block(number, 0).0).is_some();
        assert_eq!([1, 2, 3, 4].map(kept), [false, false, true, true]);
        let kept = recent.kept();
        assert_eq!(kept.bytes, kept.blocks.iter().map(|(_, one)| size(one)).sum::<usize>());
    }
}
