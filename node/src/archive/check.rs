//! Verifies a chain archive without running a node.

use std::path::Path;

use serde::Serialize;
use synod_log::blocks::Tip;
use synod_types::{B256, BlockHash, Genesis, Height};

use super::verifier::ChainVerifier;
use super::{Reached, rejected_block_error};
use crate::driver::storage::archive_file::{ArchiveEntry, ArchiveError, ArchiveReader};

/// The result of checking an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ArchiveCheck {
    /// The height of the archive's first block.
    pub first: Height,
    /// The height of the archive's last verified block. Less than `first` if there is none.
    pub last: Height,
    /// The hash of the archive's first block, if that block was verified.
    pub first_hash: Option<BlockHash>,
    /// The hash of the archive's last verified block.
    pub last_hash: Option<BlockHash>,
    /// True if the archive is truncated: it ends inside an entry, without its end entry, or with blocks that no
    /// certificate covers.
    pub is_cut: bool,
    /// True if all certificate signatures, or all proof-of-work targets, were verified starting from the
    /// genesis.
    pub is_proven: bool,
}

/// Returns the genesis hash of the network that an archive belongs to.
pub fn archive_network(path: &Path) -> Result<B256, ArchiveError> {
    ArchiveReader::open_any(path).map(|(_, genesis)| genesis)
}

/// Verifies a chain archive without executing transactions. Checks the checksums and parent hashes, and that
/// each block that changes the committee has a finality certificate. If `genesis` is given, also verifies the
/// proof-of-work targets or the certificates' signatures. Signatures cannot be verified if the archive starts
/// after the genesis committee was changed.
///
/// # Errors
/// Returns an [`ArchiveError`] for the first problem found.
pub fn check_archive(
    path: &Path,
    genesis: Option<&Genesis>,
    reached: Reached<'_>,
) -> Result<ArchiveCheck, ArchiveError> {
    let network = genesis.map_or_else(|| archive_network(path), |genesis| Ok(genesis.hash()))?;
    let VerifiedExtent { first, last, is_cut, is_proven, .. } =
        VerifiedExtent::of(ArchiveReader::open(path, network)?, genesis, reached)?;
    Ok(ArchiveCheck {
        first: first.map_or(Height(1), |first| first.height),
        last: last.map_or(Height(0), |last| last.height),
        first_hash: first.map(|first| first.hash),
        last_hash: last.map(|last| last.hash),
        is_cut,
        is_proven,
    })
}

/// The extent of the verified part of an archive.
#[derive(Clone, Copy, Default)]
pub(super) struct VerifiedExtent {
    pub(crate) first: Option<Tip>,
    /// The last verified block. Under a committee, this is the last block that has a certificate.
    pub(crate) last: Option<Tip>,
    /// The file offset just after the entries of the last verified block.
    pub(crate) offset: u64,
    pub(super) is_cut: bool,
    is_proven: bool,
}

impl VerifiedExtent {
    pub(crate) fn of(
        mut archive: ArchiveReader,
        genesis: Option<&Genesis>,
        reached: Reached<'_>,
    ) -> Result<Self, ArchiveError> {
        let mut end = Self { offset: archive.offset, ..Self::default() };
        let mut next = archive.next()?;
        let (first, mut verifier) = match &next {
            Some(ArchiveEntry::Block(block)) => {
                let first = Tip { height: block.height(), hash: block.hash() };
                (first, ChainVerifier::starting_at_parent_of(block, genesis, None)?)
            }
            Some(ArchiveEntry::Certificate(certificate)) => {
                return Err(rejected_block_error(certificate.statement.height, "is missing"));
            }
            None => return Ok(Self { is_cut: archive.is_cut, ..end }),
        };
        while let Some(entry) = next {
            match entry {
                ArchiveEntry::Block(block) => verifier.add_block(&block)?,
                ArchiveEntry::Certificate(certificate) => verifier.add_certificate(&certificate)?,
            }
            reached("checking", verifier.tip.height, verifier.tip.height);
            if verifier.proven == verifier.tip.height {
                end.first = Some(first);
                end.last = Some(verifier.tip);
                end.offset = archive.offset;
            }
            next = archive.next()?;
        }
        Ok(Self {
            is_cut: archive.is_cut || end.offset < archive.offset,
            is_proven: verifier.knows_rules(),
            ..end
        })
    }
}
