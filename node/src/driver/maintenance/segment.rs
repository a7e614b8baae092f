//! Repairs a sealed segment of the block log with blocks from peers, without discarding any intact block.
//!
//! Normally the segment is rewritten byte for byte. That is impossible if a lost frame held a reverted block
//! or a rewind record, or if the segment's table is also lost. In those cases, the chain from that segment on
//! is copied into a second log.

use std::collections::BTreeMap;

use synod_ledger::BlockHistory;
use synod_ledger::block_log::header_of;
use synod_log::LogError;
use synod_log::blocks::{Fetched, Tip, begin_copy, repair_segment};
use synod_log::disk::RealFolders;
use synod_types::{Genesis, Height};

use super::peers::{BlockRefetcher, RepairClient};
use crate::config::Config;
use crate::driver::storage::block_log::{BLOCKS, SharedBlocks};
use crate::driver::storage::disk::{NodeDisk, rename_durably};
use crate::driver::storage::jobs::JobError;
use crate::driver::storage::log_copy::{REPAIRED, catch_up, not_sent, open, share_below};
use crate::driver::storage::space;

pub(in crate::driver) enum RepairOutcome {
    InPlace,
    /// The segment could not be repaired in place, so a repaired copy of the block log was written. The log
    /// must be reopened to switch to the copy.
    InCopy,
}

/// Checks a sealed segment and its index table, and repairs any damage.
pub(in crate::driver) fn repair(
    config: &Config,
    genesis: &Genesis,
    blocks: &SharedBlocks<NodeDisk>,
    segment: u32,
    peers: &RepairClient,
) -> Result<RepairOutcome, JobError> {
    let sealed = blocks.sealed().expect("a node's block log seals its segments");
    let Some(summary) = sealed.summary(segment) else { return Ok(RepairOutcome::InPlace) };
    if segment < sealed.floor().segment {
        return Ok(RepairOutcome::InPlace);
    }
    // If the segment itself is intact, at most its derived table needs to be replaced.
    if let Ok(table) = sealed.check(&summary) {
        table.iter().try_for_each(|table| sealed.replace_table(&summary, table))?;
        return Ok(RepairOutcome::InPlace);
    }
    space::ensure_free(&config.folder, summary.bytes.into())?;
    let mut refetch = BlockRefetcher::new(peers, genesis);
    let mut has_left = false;
    let mut wanted = Height(0);
    let repaired = repair_segment(&sealed, &summary, &mut |height, head| {
        let header = header_of(head).ok()?;
        has_left = blocks.header_at(height).ok()? != Some(header);
        wanted = height;
        let bytes = (!has_left).then(|| refetch.block(height, &header))??.to_bytes().into();
        Some(Fetched { block: Tip { height, hash: header.hash() }, parent: header.parent, bytes })
    });
    let lost_headers = match repaired {
        Ok(true) => {
            tracing::warn!(segment, "an old segment was damaged, and was fetched again");
            return Ok(RepairOutcome::InPlace);
        }
        Ok(false) if !has_left => return Err(not_sent(wanted)),
        Ok(false) | Err(LogError::WrongRepair { .. }) => BTreeMap::new(),
        Err(LogError::Unreadable { .. }) => {
            refetch.headers_in(&summary).ok_or_else(|| not_sent(Height(summary.low)))?
        }
        Err(error) => return Err(error.into()),
    };
    // The copy continues from the previous segment, which must therefore be intact.
    if segment > 0 && matches!(repair(config, genesis, blocks, segment - 1, peers)?, RepairOutcome::InCopy) {
        return Ok(RepairOutcome::InCopy);
    }
    let mut fetch = |height| {
        let header =
            blocks.header_at(height).ok().flatten().or_else(|| lost_headers.get(&height).copied())?;
        refetch.block(height, &header)
    };
    space::ensure_free(
        &config.folder,
        u64::from(sealed.boundary().segment - segment + 4) * u64::from(summary.bytes),
    )?;
    let copy = begin_copy(&RealFolders(config.folder.clone()), BLOCKS)?;
    share_below(&config.folder.join(BLOCKS), &config.folder.join(&copy), segment)?;
    let keep_running = || !peers.stop.is_stopping();
    catch_up(open(config, genesis, &copy)?, blocks, &mut fetch, &keep_running)?;
    rename_durably(&config.folder.join(copy), &config.folder.join(REPAIRED))?;
    tracing::warn!(
        segment,
        "an old segment was damaged: the chain was copied to a new log, without reverted blocks"
    );
    Ok(RepairOutcome::InCopy)
}
