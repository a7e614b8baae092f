//! Remembers the branches that reorganisations have abandoned, so that filters and subscriptions can report
//! their events as removed. The ledger keeps receipts only for the best chain.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_api::types::{ApiError, Cursor, ErrorCode};
use synod_ledger::logs::{FoundLog, LogFilter, matching};
use synod_types::{Block, BlockHash, Receipt};

use crate::rpc::changes::{self, BlockTree, Step};
use crate::rpc::log_cache::{self, LogCache};

/// The maximum number of abandoned branches that are remembered.
const MAX_BRANCHES: usize = 1_024;

/// The tips and the event logs of recently abandoned branches.
#[derive(Default)]
pub(super) struct AbandonedBranches {
    tips: Mutex<AbandonedTips>,
    logs: LogCache,
}

#[derive(Default)]
struct AbandonedTips {
    /// The number of earlier tips that are no longer in `recent`.
    forgotten: u64,
    recent: VecDeque<Cursor>,
}

impl AbandonedBranches {
    /// Records a branch that is about to be reverted. `blocks` yields its blocks and their receipts from the tip
    /// down, and is read only as far as the cache has capacity.
    pub(super) fn record(&self, tip: Cursor, blocks: impl Iterator<Item = (Block, Vec<Receipt>)>) {
        let mut bytes = 0;
        for (block, receipts) in blocks.take(log_cache::MAX_BLOCKS) {
            let hash = block.hash();
            let logs = matching(&LogFilter::default(), block.height(), (hash, block.time()), &receipts);
            bytes += log_cache::size(&logs);
            if bytes > log_cache::MAX_BYTES {
                break;
            }
            if !logs.is_empty() {
                self.logs.insert(hash, logs.into());
            }
        }
        let mut tips = self.tips();
        tips.recent.push_back(tip);
        if tips.recent.len() > MAX_BRANCHES {
            tips.recent.pop_front();
            tips.forgotten += 1;
        }
    }

    /// Returns the number of branches that have been recorded.
    pub(super) fn count(&self) -> u64 {
        let tips = self.tips();
        tips.forgotten + tips.recent.len() as u64
    }

    /// Returns the logs of a reverted block.
    pub(super) fn logs(&self, block: BlockHash) -> Option<Arc<[FoundLog]>> {
        self.logs.get(block)
    }

    /// Returns up to `limit` steps from `after` towards the first abandoned tip that the client has not visited,
    /// or no steps if it has visited all.
    ///
    /// # Errors
    /// Fails with `cursor_too_old` if that branch is forgotten or too long.
    pub(super) fn steps_to_next_abandoned_tip(
        &self,
        tree: &impl BlockTree,
        after: Cursor,
        limit: usize,
        visited: &mut u64,
    ) -> Result<Vec<Step>, ApiError> {
        while let Some(tip) = self.tip(*visited)? {
            if tip != after {
                return changes::steps_to(tree, after, tip, log_cache::MAX_BLOCKS, limit);
            }
            *visited += 1;
        }
        Ok(Vec::new())
    }

    fn tip(&self, number: u64) -> Result<Option<Cursor>, ApiError> {
        let tips = self.tips();
        let index = number.checked_sub(tips.forgotten).ok_or_else(|| {
            ApiError::new(
                ErrorCode::CursorTooOld,
                "too many reorganisations happened since the client last read",
            )
        })?;
        Ok(tips.recent.get(index as usize).copied())
    }

    fn tips(&self) -> MutexGuard<'_, AbandonedTips> {
        self.tips.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
