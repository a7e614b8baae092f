//! Checks an archive without a node.

use std::path::Path;

use serde::Serialize;
use synod_ledger::log::blocks::Tip;
use synod_types::{B256, Genesis, Height};

use super::proving::Prover;
use super::{Reached, refused};
use crate::driver::storage::archive_file::{Archive, ArchiveError, Entry};

/// The result of checking an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ArchiveCheck {
    /// The height of its first block.
    pub first: Height,
    /// That of its last proven one; below `first` if it has none.
    pub last: Height,
    /// Whether it ends within an entry, or with blocks that no certificate covers.
    pub is_cut: bool,
    /// Whether all signatures, or all targets of the work, were checked from the genesis on.
    pub is_proven: bool,
}

/// The hash of the genesis of an archive's network.
pub fn archive_network(path: &Path) -> Result<B256, ArchiveError> {
    Archive::open_any(path).map(|(_, genesis)| genesis)
}

/// Checks an archive's checksums and links, and that each epoch's end has a certificate. With the genesis it also checks
/// signatures or targets, unless the archive begins in a later epoch. Nothing is executed.
///
/// # Errors
/// [`ArchiveError`], for the first fault.
pub fn check_archive(
    path: &Path,
    genesis: Option<&Genesis>,
    reached: Reached<'_>,
) -> Result<ArchiveCheck, ArchiveError> {
    let network = genesis.map_or_else(|| archive_network(path), |genesis| Ok(genesis.hash()))?;
    let End { first, last, is_cut, is_proven, .. } =
        End::of(Archive::open(path, network)?, genesis, reached)?;
    let last = last.map_or(Height(0), |last| last.height);
    Ok(ArchiveCheck { first: first.unwrap_or(Height(1)), last, is_cut, is_proven })
}

/// How far an archive is proven.
#[derive(Clone, Copy, Default)]
pub(super) struct End {
    pub(in crate::driver) first: Option<Height>,
    /// Under a committee, the last block with a certificate.
    pub(in crate::driver) last: Option<Tip>,
    /// The end of that block's entries.
    pub(in crate::driver) offset: u64,
    is_cut: bool,
    is_proven: bool,
}

impl End {
    pub(in crate::driver) fn of(
        mut archive: Archive,
        genesis: Option<&Genesis>,
        reached: Reached<'_>,
    ) -> Result<Self, ArchiveError> {
        let mut end = Self { offset: archive.offset, ..Self::default() };
        let mut next = archive.next()?;
        let (first, mut prover) = match &next {
            Some(Entry::Block(block)) => (block.height(), Prover::before(block, genesis, None)?),
            Some(Entry::Certificate(one)) => return Err(refused(one.statement.height, "is missing")),
            None => return Ok(Self { is_cut: archive.is_cut, ..end }),
        };
        while let Some(entry) = next {
            match entry {
                Entry::Block(block) => prover.block(&block)?,
                Entry::Certificate(one) => prover.certificate(&one)?,
            }
            reached("checking", prover.tip.height, prover.tip.height);
            if prover.proven == prover.tip.height {
                end.first = Some(first);
                end.last = Some(prover.tip);
                end.offset = archive.offset;
            }
            next = archive.next()?;
        }
        Ok(Self {
            is_cut: archive.is_cut || end.offset < archive.offset,
            is_proven: prover.knows_rules(),
            ..end
        })
    }
}
