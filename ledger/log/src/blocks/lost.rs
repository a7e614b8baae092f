//! Restores the lost blocks of a damaged log from peers' copies. These methods are deprecated, and the node
//! does not use them.
//!
//! The lost blocks are identified by following parent hashes down from the tip of the last intact frame. This
//! gives the height and hash of the first missing block, so the peer that sends it need not be trusted. There
//! are three repair strategies.
//!
//! **In place.** If the lost frames held only the chain between their neighbours (possibly preceded by one
//! rewind), their bytes can be rebuilt. The hash chain of the frames verifies the result.
//!
//! **As a copy.** A lost frame may have held a block that was soon reorganised away, and that no peer has. In
//! that case the current chain is copied block by block to another directory, without the stale blocks.
//!
//! **As a shorter copy.** Under a committee there are no reorganisations, so only the chain below the damage
//! is copied. The node then fetches the later blocks with their certificates, as if it had been offline.

use std::collections::BTreeMap;

use synod_types::{BlockHash, Bytes, Height};

use super::damaged::{DamagedBlockLog, LostBlocks};
use super::record::{Record, Tip};
use super::{BlockLog, BlockLogError};
use crate::disk::Disk;
use crate::{LogError, LogOptions};

/// The approximate number of bytes per commit when a chain is copied.
const GROUP_BYTES: usize = 1 << 20;

/// A peer's copy of a block that was lost to corruption of the log. The caller has checked that its bytes
/// match its hash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetched {
    /// The block's height and hash.
    pub block: Tip,
    /// The hash of the parent block.
    pub parent: BlockHash,
    /// The encoded block.
    pub bytes: Bytes,
}

/// Replacement blocks fetched from peers, keyed by hash.
pub type FetchedBlocks = BTreeMap<BlockHash, Fetched>;

impl<D: Disk> DamagedBlockLog<D> {
    /// Follows parent hashes down from `from`, and returns the first block that is missing from the log, if
    /// any.
    #[deprecated(
        note = "truncate a damaged tail with `cut_at_damage`, and repair an old segment with `repair_segment`"
    )]
    pub fn first_lost(&self, from: Tip) -> Option<Tip> {
        let mut at = from;
        while let Some(below) = self.intact_parent(at) {
            at = below;
        }
        (!self.is_base(at)).then_some(at)
    }

    /// Rewrites in place every damaged range whose records can be reconstructed from the neighbouring frames
    /// and the `fetched` blocks. Returns true if no damage remains.
    ///
    /// # Errors
    /// Fails on a disk error.
    #[deprecated(
        note = "truncate a damaged tail with `cut_at_damage`, and repair an old segment with `repair_segment`"
    )]
    pub fn repair_in_place(&mut self, fetched: &FetchedBlocks) -> Result<bool, BlockLogError> {
        for lost in self.lost().to_vec() {
            let Some(records) = self.lost_records(&lost, fetched)? else { continue };
            let Some(payloads) = self.frames().divide(lost.first, &records)? else { continue };
            match self.write_back(lost.first, &payloads) {
                Err(BlockLogError::Log(LogError::WrongRepair { .. })) => {}
                written => written?,
            }
        }
        Ok(self.lost().is_empty())
    }

    /// Copies the chain up to the log's last intact tip into an empty directory.
    ///
    /// # Errors
    /// Fails with [`BlockLogError::StillLost`] if a block is missing, or on a disk error.
    #[deprecated(
        note = "truncate a damaged tail with `cut_at_damage`, and repair an old segment with `repair_segment`"
    )]
    pub fn copy_chain<T: Disk>(
        &self,
        into: T,
        options: LogOptions,
        fetched: &FetchedBlocks,
    ) -> Result<(), BlockLogError> {
        self.copy_down_from(self.tip(), into, options, fetched)
    }

    /// Copies the chain below the first damaged frame into an empty directory. Returns the tip of the copy,
    /// or `None` if no block precedes the damage.
    ///
    /// # Errors
    /// Fails on a disk error.
    #[deprecated(
        note = "truncate a damaged tail with `cut_at_damage`, and repair an old segment with `repair_segment`"
    )]
    pub fn copy_before_damage<T: Disk>(
        &self,
        into: T,
        options: LogOptions,
    ) -> Result<Option<Tip>, BlockLogError> {
        let end = self.lost().first().map_or(self.tip(), |lost| lost.after);
        self.copy_down_from(end, into, options, &FetchedBlocks::new())?;
        Ok(end)
    }

    fn copy_down_from<T: Disk>(
        &self,
        end: Option<Tip>,
        into: T,
        options: LogOptions,
        fetched: &FetchedBlocks,
    ) -> Result<(), BlockLogError> {
        let mut chain = Vec::new();
        let mut at = end;
        while let Some(tip) = at.filter(|tip| !self.is_base(*tip)) {
            chain.push(tip);
            at = Some(self.parent_of(tip, fetched).ok_or(BlockLogError::StillLost { height: tip.height })?);
        }
        let mut log = BlockLog::create(into, options)?;
        if let Some(base) = at.filter(|base| self.is_snapshot(*base)) {
            log.restart(base)?;
        }
        let mut staged = 0;
        for tip in chain.into_iter().rev() {
            let (parent, bytes) = self.content(tip, fetched)?;
            if staged > 0 && staged + bytes.len() > GROUP_BYTES {
                log.commit()?;
                staged = 0;
            }
            match log.append(tip, parent, &bytes) {
                Err(BlockLogError::Log(LogError::TooLarge { .. })) => {
                    log.commit()?;
                    log.append(tip, parent, &bytes)?;
                    staged = 0;
                }
                appended => appended?,
            }
            staged += bytes.len();
        }
        log.commit()?;
        Ok(())
    }

    /// Reconstructs the encoded records of a range of damaged frames. Assumes that they took the shortest
    /// path from the chain tip before the damage (`lost.after`) to the tip after it (`lost.up_to`). Returns
    /// `None` if a required block is unknown.
    fn lost_records(
        &self,
        lost: &LostBlocks,
        fetched: &FetchedBlocks,
    ) -> Result<Option<Vec<Vec<u8>>>, BlockLogError> {
        let Some(mut at) = lost.up_to else { return Ok(None) };
        let mut branch = lost.after;
        let mut blocks = Vec::new();
        loop {
            let below = match branch {
                Some(tip) if tip == at => break,
                None if self.is_base(at) => break,
                Some(tip) if tip.height >= at.height => {
                    branch = self.parent_of(tip, fetched);
                    branch
                }
                _ => {
                    blocks.push(at);
                    let below = self.parent_of(at, fetched);
                    at = below.unwrap_or(at);
                    below
                }
            };
            if below.is_none() {
                return Ok(None);
            }
        }
        let mut records = Vec::new();
        if branch != lost.after {
            records.push(encoded(&Record::Rewound(at)));
        }
        for block in blocks.into_iter().rev() {
            let (parent, bytes) = self.content(block, fetched)?;
            records.push(encoded(&Record::Appended { block, parent, bytes: &bytes }));
        }
        Ok(Some(records))
    }

    /// Returns the parent of block `tip`, if `tip` is in the log or among the `fetched` blocks.
    fn parent_of(&self, tip: Tip, fetched: &FetchedBlocks) -> Option<Tip> {
        let given = || {
            fetched.get(&tip.hash).and_then(|given| {
                Some(Tip { height: Height(tip.height.0.checked_sub(1)?), hash: given.parent })
            })
        };
        self.intact_parent(tip).or_else(given)
    }

    fn content(&self, tip: Tip, fetched: &FetchedBlocks) -> Result<(BlockHash, Bytes), BlockLogError> {
        if let Some(stored) = self.intact_block(tip.hash)? {
            return Ok((stored.parent, stored.bytes.into()));
        }
        let given = fetched.get(&tip.hash).ok_or(BlockLogError::StillLost { height: tip.height })?;
        Ok((given.parent, given.bytes.clone()))
    }
}

fn encoded(record: &Record<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    record.encode(&mut bytes);
    bytes
}
