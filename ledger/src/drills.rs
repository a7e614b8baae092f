//! Fixed test scenarios (drills) that detect the storage mutants, which are deliberately injected bugs.
//!
//! The simulator cannot check these rules, because its nodes do not use sled and never repair a log from a
//! peer. Each drill runs the production code, and returns true if its rule holds.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;

use synod_log::disk::{Faults, SimDisk};
use synod_log::{LogKind, LogOptions, Opened, Salt, create, open};
use synod_types::{Block, Height};

use crate::state::stored::Versions;
use crate::store::memory::MemoryPages;
use crate::store::{Pages as _, SledPages, StoreError};
use crate::testing::{extend, genesis, log_of};
use crate::{IndexFound, Ledger, MemoryHistory, Options, SimulatedIndex};

/// Checks that state checkpoints are atomic (STO-2). Simulates a crash after each disk operation in turn, and
/// returns true if no restart finds a partly written checkpoint.
pub fn a_checkpoint_is_atomic_across_crashes() -> bool {
    let (mut ledger, _) = Ledger::open(genesis(), MemoryHistory::default(), Options::new([1; 32]))
        .expect("an empty ledger opens");
    let blocks = extend(&mut ledger, 8, 0);
    (0..).map_while(|operations| accounts_survive_crash(&blocks, operations)).all(|is_whole| is_whole)
}

/// Simulates a crash after the given number of disk operations, and returns whether the stored accounts are
/// intact. Returns `None` if all writes finished before the crash point.
fn accounts_survive_crash(blocks: &[Block], operations: u64) -> Option<bool> {
    let disk = SimDisk::new(0);
    let simulated = Some(SimulatedIndex(disk.clone()));
    disk.set_faults(Faults { power_off_after: Some(operations), ..Faults::default() });
    let died = Ledger::open(
        genesis(),
        log_of(blocks),
        Options { layers: 1, checkpoint_every: 3, simulated, ..Options::new([1; 32]) },
    )
    .is_err();
    disk.kill();
    disk.set_faults(Faults::default());
    let is_whole = || {
        let versions =
            Versions::open(Arc::new(MemoryPages::open(&disk.folder("accounts")).ok()?), genesis().hash(), 0)
                .ok()?;
        Some(versions.newest().is_none_or(|newest| newest.items().all(|item| item.is_ok())))
    };
    died.then(|| is_whole().unwrap_or(false))
}

/// Returns true if an index built from a different branch than the block log is detected, and rolled back to
/// the fork point (STO-4).
pub fn an_index_of_another_branch_is_rolled_back() -> bool {
    let Ok(folder) = tempfile::tempdir() else { return false };
    let index = folder.path().join("index");
    let start = |log, index: Option<&Path>| {
        let options = Options {
            layers: 4,
            checkpoint_every: 3,
            index: index.map(Path::to_owned),
            ..Options::new([1; 32])
        };
        Ledger::open(genesis(), log, options)
    };
    let Ok((mut first, _)) = start(MemoryHistory::default(), Some(&index)) else { return false };
    let blocks = extend(&mut first, 12, 0);
    first.close();
    let Ok((mut other, _)) = start(log_of(&blocks[..2]), None) else { return false };
    let branch = [blocks[..2].to_vec(), extend(&mut other, 12, 1)].concat();
    let opened = catch_unwind(AssertUnwindSafe(|| start(log_of(&branch), Some(&index))));
    matches!(
        opened,
        Ok(Ok((ledger, report))) if ledger.recount_root() == ledger.head().commitment.state_root
            && report.index == IndexFound::Used { height: Height(2) }
    )
}

/// Returns true if the store rejects all operations after its first failure (STO-5).
pub fn a_failed_store_rejects_all_operations() -> bool {
    let stays_failed = || -> Result<bool, StoreError> {
        let Ok(folder) = tempfile::tempdir() else { return Ok(false) };
        let pages = SledPages::open(&folder.path().join("index"))?;
        pages.write(vec![(b"good".to_vec(), Some(b"page".to_vec()))])?;
        let failed: Result<(), _> = pages.run(|_| Err(StoreError::Damaged("by a drill")));
        Ok(failed.is_err() && pages.page(b"good").is_err() && pages.write(Vec::new()).is_err())
    };
    stays_failed() == Ok(true)
}

/// Returns true if a damaged log accepts only the original bytes as a repair (STO-1).
pub fn a_log_repair_accepts_only_the_original_bytes() -> bool {
    const LOST: u8 = 2;
    let disk = SimDisk::new(0);
    let options = LogOptions {
        kind: LogKind::Blocks,
        segment_bytes: 16 << 10,
        step_bytes: 4096,
        keeps: 0,
        salt: Salt([1; 16]),
    };
    let payload = |number: u8| vec![number; 100];
    let Ok(mut log) = create(disk.clone(), options, 0) else { return false };
    for number in 1..=3 {
        if log.append(&payload(number)).is_err() || log.commit().is_err() {
            return false;
        }
    }
    drop(log);
    let name = "0000000000.seg";
    let bytes = disk.bytes(name).unwrap_or_default();
    let Some(at) = bytes.windows(100).position(|window| window == payload(LOST)) else { return false };
    disk.flip(name, at as u64, 1);
    let Ok(Opened::Damaged(mut log)) = open(disk, options) else { return false };
    let Some(first) = log.damage().first().map(|damage| damage.first) else { return false };
    log.repair(first, &[&payload(LOST + 10)]).is_err() && log.repair(first, &[&payload(LOST)]).is_ok()
}

#[cfg(test)]
mod tests {
    use synod_types::mutant;

    type Drill = fn() -> bool;

    /// Checks that each drill passes normally and fails with its mutant enabled, as the mutation tests
    /// require.
    #[test]
    fn each_drill_passes_normally_and_fails_with_its_mutant() {
        let drills: [(&str, Drill); 4] = [
            ("sto-1-unchecked-repair", super::a_log_repair_accepts_only_the_original_bytes),
            ("sto-2-head-apart", super::a_checkpoint_is_atomic_across_crashes),
            ("sto-4-branch", super::an_index_of_another_branch_is_rolled_back),
            ("sto-5-go-on", super::a_failed_store_rejects_all_operations),
        ];
        for (id, holds) in drills {
            assert!(holds(), "{id}: the rule does not hold");
            assert!(!mutant::with(id, holds), "{id} lives");
        }
    }
}
