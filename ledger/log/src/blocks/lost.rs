//! Restores lost blocks in a damaged log from peers' copies. The node uses none of these ways any more.
//!
//! **Which blocks are lost** follows from hashes alone. Each block names its parent, from the last good
//! frame's tip downwards. So the height and hash of the first missing block are known, and the peer that
//! sends it need not be trusted.
//!
//! **In place.** If the lost frames held just the chain between their neighbours (perhaps with one rewind in
//! front), their bytes can be rebuilt, and the chain of frame hashes confirms every one of them.
//!
//! **As a copy.** A lost frame may have held a block that soon left the chain, and no peer has it. Then the
//! chain is written to another folder, block by block, without the blocks that had left it.
//!
//! **As a shorter copy.** Under a committee nothing leaves the chain, and the blocks after the damage come
//! back with their certificates, as for a node that was offline. So only the chain below the damage is
//! copied.

use std::collections::BTreeMap;

use synod_types::{BlockHash, Bytes, Height};

use super::damaged::{DamagedBlockLog, LostBlocks};
use super::record::{Record, Tip};
use super::{BlockLog, BlockLogError};
use crate::disk::Disk;
use crate::{LogError, LogOptions};

/// When a chain is copied, about this many bytes are committed together.
const GROUP_BYTES: usize = 1 << 20;

/// A replacement for a lost block. The caller has checked that its bytes match its hash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetched {
    /// Its height and hash.
    pub block: Tip,
    /// The hash of the block below it.
    pub parent: BlockHash,
    /// Its encoding.
    pub bytes: Bytes,
}

/// Fetched blocks by hash.
pub type FetchedBlocks = BTreeMap<BlockHash, Fetched>;

impl<D: Disk> DamagedBlockLog<D> {
    /// Walks down the chain from `from` and returns the first block that the log does not hold; `None` when
    /// it holds all of them.
    #[deprecated(
        note = "cut a damaged tail with `cut_at_damage`, and mend an old segment with `mend_segment`"
    )]
    pub fn first_lost(&self, from: Tip) -> Option<Tip> {
        let mut at = from;
        while let Some(below) = self.held_below(at) {
            at = below;
        }
        (!self.is_base(at)).then_some(at)
    }

    /// Restores, in place, every lost run whose records follow from its neighbours and the fetched blocks.
    /// Returns true when nothing is lost any more.
    ///
    /// # Errors
    /// The disk's.
    #[deprecated(
        note = "cut a damaged tail with `cut_at_damage`, and mend an old segment with `mend_segment`"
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

    /// Writes the chain that ends at the log's last good tip into an empty folder.
    ///
    /// # Errors
    /// [`BlockLogError::StillLost`], or the disk's.
    #[deprecated(
        note = "cut a damaged tail with `cut_at_damage`, and mend an old segment with `mend_segment`"
    )]
    pub fn copy_chain<T: Disk>(
        &self,
        into: T,
        options: LogOptions,
        fetched: &FetchedBlocks,
    ) -> Result<(), BlockLogError> {
        self.copy_down_from(self.tip(), into, options, fetched)
    }

    /// Writes the chain below the first damage into an empty folder and returns its tip; `None` when no block
    /// precedes the damage.
    ///
    /// # Errors
    /// The disk's.
    #[deprecated(
        note = "cut a damaged tail with `cut_at_damage`, and mend an old segment with `mend_segment`"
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
            at = Some(self.below(tip, fetched).ok_or(BlockLogError::StillLost { height: tip.height })?);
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

    /// The records of the run, if it led from the tip before it to the block on which the log continues.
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
                    branch = self.below(tip, fetched);
                    branch
                }
                _ => {
                    blocks.push(at);
                    let below = self.below(at, fetched);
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

    /// The block below this one, if the log or the fetched blocks tell.
    fn below(&self, tip: Tip, fetched: &FetchedBlocks) -> Option<Tip> {
        let given = || {
            fetched.get(&tip.hash).and_then(|given| {
                Some(Tip { height: Height(tip.height.0.checked_sub(1)?), hash: given.parent })
            })
        };
        self.held_below(tip).or_else(given)
    }

    fn content(&self, tip: Tip, fetched: &FetchedBlocks) -> Result<(BlockHash, Bytes), BlockLogError> {
        if let Some(stored) = self.held(tip.hash)? {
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
