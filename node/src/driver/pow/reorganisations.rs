//! Records what reorganisations cost this node's miners, for the status.
//!
//! A block counts as this node's if it pays an account that mines through this node. The accounts and the records are kept in
//! a file, because a laptop is often restarted between mining a branch and losing it. Losing the file loses only reports.
//!
//! The last 64 such accounts count, and the reported loss includes block rewards but not tips. The status
//! lists up to 16 reorganisations for one day, under `reorganisations`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use synod_api::types::{LostReward, ReorganisationView};
use synod_files::read;
use synod_types::genesis::ProofOfWork;
use synod_types::{Address, Block, BlockHash, Height, U256, UnixMillis};

const FILE: &str = "reorganisations.json";
const FILE_LIMIT: usize = 1024 * 1024;
const RECORD_LIMIT: usize = 16;
const MINER_LIMIT: usize = 64;
/// How long a reorganisation is shown in the node's status, in milliseconds.
const REPORTED_MS: u64 = 24 * 60 * 60 * 1_000;

/// A persistent record of recent reorganisations. Only the ledger's thread writes its file.
pub(in crate::driver) struct ReorganisationLog {
    path: PathBuf,
    state: Mutex<ReorganisationHistory>,
}

#[derive(Default, Serialize, Deserialize)]
struct ReorganisationHistory {
    /// The accounts that mine through this node, the most recent first.
    miners: Vec<Address>,
    /// The recorded reorganisations, newest first.
    records: Vec<ReorganisationView>,
    #[serde(skip)]
    is_unsaved: bool,
    /// The number of reorganisations since startup that reverted settled blocks.
    #[serde(skip)]
    settled_reversals: u64,
}

impl ReorganisationLog {
    /// Loads `reorganisations.json` from a data directory. A missing or damaged file is treated as empty.
    pub(in crate::driver) fn open(folder: &Path) -> Self {
        let path = folder.join(FILE);
        let state = read::read_json(&path, FILE_LIMIT).unwrap_or_default();
        Self { path, state: Mutex::new(state) }
    }

    /// Records an account that mines through this node.
    pub(super) fn note_miner(&self, account: Address) {
        let mut state = self.state();
        state.is_unsaved |= !state.miners.contains(&account);
        state.miners.retain(|known| *known != account);
        state.miners.insert(0, account);
        state.miners.truncate(MINER_LIMIT);
    }

    /// Records a reorganisation that reverted `blocks`, which must be ordered newest first. Returns its
    /// description, unless there are no blocks.
    pub(in crate::driver) fn note_dropped(
        &self,
        blocks: &[Block],
        rules: &ProofOfWork,
        settled: Height,
        time: UnixMillis,
    ) -> Option<ReorganisationView> {
        let oldest = blocks.last()?;
        let mut state = self.state();
        let mut own_blocks = 0;
        let mut rewards: BTreeMap<Address, U256> = BTreeMap::new();
        for block in blocks.iter().filter(|block| state.miners.contains(&block.commitment.fee_recipient)) {
            own_blocks += 1;
            let sum = rewards.entry(block.commitment.fee_recipient).or_default();
            *sum = sum.saturating_add(rules.reward_at(block.height().0));
        }
        let record = ReorganisationView {
            time,
            fork_height: Height(oldest.height().0.saturating_sub(1)),
            first_block: oldest.hash(),
            last_block: blocks[0].hash(),
            blocks: blocks.len() as u64,
            settled_blocks: blocks.iter().filter(|block| block.height() <= settled).count() as u64,
            own_blocks,
            transactions: blocks.iter().map(|block| block.transactions.len() as u64).sum(),
            rewards: rewards.into_iter().map(|(account, value)| LostReward { account, value }).collect(),
        };
        if record.settled_blocks > 0 {
            state.settled_reversals += 1;
            tracing::error!(
                depth = record.blocks,
                "SETTLED BLOCKS WERE REVERSED: a branch with more work replaced them"
            );
        }
        if record.affects_node() || record.transactions > 0 {
            state.insert(record.clone());
        }
        Some(record)
    }

    /// Forgets each reorganisation whose first reverted block has returned to the best chain, according to `is_best`.
    pub(in crate::driver) fn forget_undone(&self, is_best: impl Fn(Height, BlockHash) -> bool) {
        let mut state = self.state();
        let count = state.records.len();
        state
            .records
            .retain(|record| !is_best(Height(record.fork_height.0.saturating_add(1)), record.first_block));
        state.is_unsaved |= state.records.len() != count;
    }

    /// Writes the reorganisation history and the miners' addresses to disk, if they have changed. Any
    /// template request can add an address, so this is called only once per block to keep clients from
    /// forcing disk syncs.
    pub(in crate::driver) fn save(&self) {
        let mut state = self.state();
        if !std::mem::take(&mut state.is_unsaved) {
            return;
        }
        let bytes = serde_json::to_vec(&*state).expect("the records always serialize");
        drop(state);
        if let Err(error) = synod_files::write::replace(&self.path, &bytes) {
            tracing::warn!(%error, "cannot write {FILE}");
        }
    }

    /// Returns the reorganisations of the last 24 hours, newest first.
    pub(super) fn recent(&self, now: UnixMillis) -> Vec<ReorganisationView> {
        self.state().records.iter().filter(|record| is_recent(record, now)).cloned().collect()
    }

    /// Returns the number of reorganisations since startup that reverted settled blocks.
    pub(super) fn settled_reversals(&self) -> u64 {
        self.state().settled_reversals
    }

    fn state(&self) -> MutexGuard<'_, ReorganisationHistory> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ReorganisationHistory {
    fn insert(&mut self, record: ReorganisationView) {
        self.records.retain(|old| is_recent(old, record.time) && old.first_block != record.first_block);
        if self.records.len() >= RECORD_LIMIT {
            // Everyday races for a single block must not push a deep reorganisation out.
            let older_half = RECORD_LIMIT / 2..self.records.len();
            if let Some(smallest) = older_half.rev().min_by_key(|index| self.records[*index].blocks) {
                self.records.remove(smallest);
            }
        }
        self.records.insert(0, record);
        self.is_unsaved = true;
    }
}

fn is_recent(record: &ReorganisationView, now: UnixMillis) -> bool {
    now.0.saturating_sub(record.time.0) < REPORTED_MS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::unmined_block;

    #[test]
    fn a_deep_reorganisation_is_reported_for_a_day_despite_many_small_ones() {
        let folder = tempfile::tempdir().unwrap();
        let log = ReorganisationLog::open(folder.path());
        let mut block = unmined_block();
        log.note_miner(block.commitment.fee_recipient);
        for time in 0..40 {
            block.header.nonce += 1;
            let blocks = vec![block.clone(); if time == 0 { 9 } else { 1 }];
            log.note_dropped(&blocks, &ProofOfWork::testnet(0x207f_ffff), Height(0), UnixMillis(time));
        }
        let deepest = |now| log.recent(UnixMillis(now)).iter().map(|record| record.own_blocks).max();
        assert_eq!(log.recent(UnixMillis(40)).len(), RECORD_LIMIT);
        assert_eq!(deepest(40), Some(9));
        assert_eq!(deepest(REPORTED_MS), Some(1));
    }
}
