//! Exports the settled blocks of a data directory to an archive. The directory is only read, so the node may
//! keep running.
//!
//! Like an import, the export verifies parent links, certificates and proof of work. It executes no
//! transactions.
//!
//! An interrupted export must not leave an archive that looks whole. The end entry is therefore removed durably before the
//! first block is appended, and is written again only after the last block is durable.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{BufWriter, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Serialize;
use synod_consensus_core::committee::{Certificate, Succession};
use synod_consensus_core::pow::settlement::ReportedHeights;
use synod_files::write::sync_folder;
use synod_log::blocks::{ReadOnlyBlocks, Tip};
use synod_log::disk::{FileLock, RealDisk};
use synod_log::sealed::{SealedSegments, Summary};
use synod_types::{Block, Genesis, Height};

use super::check::VerifiedExtent;
use super::verifier::ChainVerifier;
use super::{Reached, node_error, rejected_block_error};
use crate::driver::committee::proofs::epoch_ends::{next_record, stored_ends};
use crate::driver::committee::proofs::sealed_certificates::all_in;
use crate::driver::storage::archive_file::{
    ArchiveError, ArchiveReader, BLOCK, CERTIFICATE, encode_end, encode_entry, encode_header, failed,
};
use crate::driver::storage::held;
use crate::driver::storage::watched::WatchedFiles;
use crate::home::{is_locked, read_genesis};
use crate::inspect::logs::{has_lost_blocks, known_height, read_blocks, read_certificates, read_headers};
use crate::is_mutant;

/// How many times an export re-reads a running node's logs while it waits for the latest blocks and their
/// finality certificates to be written. Attempts are `CERTIFICATE_PAUSE` apart.
const CERTIFICATE_TRIES: u32 = 8;
const CERTIFICATE_PAUSE: Duration = Duration::from_millis(250);
/// If more than this many blocks follow the last certificate, their certificates are considered lost rather
/// than delayed.
const UNCERTIFIED: u64 = 16;

/// The range of blocks to export. By default, all blocks that the archive does not yet contain are exported.
#[derive(Debug, Clone, Default)]
pub struct Selection {
    /// An earlier archive. If set, the export starts after that archive's last block.
    pub after: Option<PathBuf>,
    /// The height of the first block to export.
    pub from: Option<Height>,
    /// The height of the last block to export. On a chain with a validator committee, an archive must end
    /// with a finality certificate, so the export continues to the next block that has one.
    pub to: Option<Height>,
}

/// The result of an export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Exported {
    /// The number of blocks written.
    pub blocks: u64,
    /// The height of the archive's first block.
    pub first: Height,
    /// The height of the archive's last block. Less than `first` if the archive is empty.
    pub last: Height,
    /// The size of the archive file, in bytes.
    pub bytes: u64,
    /// The number of recent blocks that were omitted because no certificate covers them yet.
    pub uncertified: u64,
    /// The number of mined blocks that were omitted because they are not settled yet.
    pub unsettled: u64,
    /// The number of unsettled blocks that would be settled if the node were not isolated.
    pub withheld: u64,
}

/// Creates an archive at `path`, or appends to the existing archive there. The file is durable when the call
/// returns.
///
/// # Errors
/// Returns an [`ArchiveError`] if blocks cannot be read, verified or written. Blocks already written are
/// kept, and the next export resumes after them.
pub fn export_chain(
    folder: &Path,
    path: &Path,
    selection: &Selection,
    reached: Reached<'_>,
) -> Result<Exported, ArchiveError> {
    let genesis = read_genesis(folder).map_err(node_error)?;
    let mut source =
        ExportSource::read(folder, &genesis).map_err(|error| ArchiveError::Damaged(error.to_string()))?;
    let blocks = &source.blocks;
    let is_there = path.metadata().is_ok_and(|file| file.len() > 0);
    let end_of = |path: &Path| VerifiedExtent::of(ArchiveReader::open(path, genesis.hash())?, None, reached);
    let own = is_there.then(|| end_of(path)).transpose()?;
    let other = selection.after.as_deref().map(end_of).transpose()?;
    // The new archive would look like a good backup, although no import could pass the earlier one.
    if let Some(earlier) = selection.after.clone().filter(|_| other.is_some_and(|other| other.is_cut)) {
        let problem = "the archive is incomplete: repeat its export before you continue after it".to_owned();
        return Err(ArchiveError::Unreadable { path: earlier, problem });
    }
    // Resume after the output file's last verified block, or else after the archive given in
    // `selection.after`.
    let before = own.and_then(|own| own.last).or(other.and_then(|other| other.last));
    // An empty earlier archive ends before block 1. Starting at a pruned node's first block would leave a gap.
    let first = if selection.after.is_some() { Height(1) } else { blocks.heights().start };
    let from =
        before.map_or(selection.from.unwrap_or(first).max(Height(1)), |last| Height(last.height.0 + 1));
    let first_in_archive = own.and_then(|own| own.first).map_or(from, |first| first.height);
    if selection.from.is_some_and(|wanted| wanted.max(Height(1)) != first_in_archive) {
        return Err(ArchiveError::Missing(format!(
            "this archive continues at block {from}: leave out --from, or export to a new file"
        )));
    }
    source.check_continues_archive(from, before)?;
    let file =
        OpenOptions::new().write(true).create(true).truncate(false).open(path).map_err(failed(path))?;
    let _lock = FileLock::try_acquire(&file)
        .map_err(|_| failed(path)(std::io::Error::other("another export is writing it")))?;
    let mut out = ArchiveWriter::new(file, path, own, &genesis).map_err(failed(path))?;
    let wanted = selection.to.unwrap_or(Height(u64::MAX));
    let copied = source.write_blocks(from..=wanted, &genesis, &mut out, reached);
    if let Err(error @ ArchiveError::File { .. }) = copied {
        return Err(error);
    }
    let last = out.last.map_or(Height(from.0 - 1), |last| last.height);
    // Finish the file before reporting a fault of the node's chain, so that the verified blocks can be used.
    let bytes = out.finish().map_err(failed(path))?;
    let problem = match copied {
        Err(error) => Some(error.to_string()),
        Ok(()) => {
            let uncovered =
                || (wanted <= source.settled).then(|| format!("no certificate covers block {wanted}"));
            let shortfall = source.incomplete_export_message(last).or_else(uncovered);
            let has_lost_archived_blocks = source.is_cut && last > source.tip();
            if last < wanted || has_lost_archived_blocks { shortfall } else { None }
        }
    };
    if let Some(problem) = problem {
        return Err(ArchiveError::Incomplete { last, problem });
    }
    Ok(Exported {
        blocks: last.0 + 1 - from.0,
        first: first_in_archive,
        last,
        bytes,
        uncertified: if last < wanted { source.settled.0.saturating_sub(last.0) } else { 0 },
        unsettled: source.tip().min(wanted).0.saturating_sub(source.settled.max(last).0),
        withheld: source.settled_by_chain.min(wanted).0.saturating_sub(source.settled.max(last).0),
    })
}

/// A node's chain as it was when the export began.
struct ExportSource {
    blocks: ReadOnlyBlocks<RealDisk>,
    certificates: Option<CertificateReader>,
    ends: Vec<Succession>,
    /// The highest block that may be exported. With a validator committee, this is the tip. Under proof of
    /// work, it is the last block that the node reports as settled.
    settled: Height,
    /// The block that would be `settled` if the node were not isolated.
    settled_by_chain: Height,
    /// True if the block log is damaged, or ends below a height that the node is known to have reached.
    is_cut: bool,
    /// The first mined block whose header cannot be read. Only the earlier blocks count towards `settled`.
    unreadable_header: Option<Height>,
}

impl ExportSource {
    fn read(folder: &Path, genesis: &Genesis) -> Result<Self, ArchiveError> {
        // Read the certificates before the blocks, so that the blocks they refer to are already in the log.
        let mut certificates =
            genesis.ordering.has_committee().then(|| CertificateReader::read(folder)).transpose()?;
        let known = known_height(folder).0.max(certificates.as_ref().map_or(0, |all| all.newest));
        let mut blocks = read_blocks(folder)?.0;
        for _ in 0..CERTIFICATE_TRIES {
            // A running node may be writing, and a follower stores a certificate before its block.
            if is_locked(folder) && (blocks.damaged() > 0 || has_lost_blocks(&blocks, Height(known))) {
                std::thread::sleep(CERTIFICATE_PAUSE);
                blocks = read_blocks(folder)?.0;
            }
        }
        let tip = blocks.heights().end.0.saturating_sub(1);
        for _ in 0..CERTIFICATE_TRIES {
            if let Some(all) = certificates.as_mut().filter(|all| all.newest < tip) {
                std::thread::sleep(CERTIFICATE_PAUSE);
                *all = CertificateReader::read(folder)?;
            }
        }
        let is_cut = blocks.damaged() > 0 || blocks.ends_early() || has_lost_blocks(&blocks, Height(known));
        let ends = stored_ends(folder, genesis);
        let mut settled = Height(tip);
        let mut settled_by_chain = settled;
        let mut unreadable_header = None;
        if certificates.is_none() {
            let headers = read_headers(folder, &blocks);
            let (_, settlement) = WatchedFiles::open(folder, genesis, &headers);
            settled = ReportedHeights::new(settlement.heights(), held::read(folder, &headers)).get().settled;
            settled_by_chain = settlement.heights().settled;
            if settlement.height().0 < tip {
                unreadable_header = Some(Height(settlement.height().0 + 1));
            }
        }
        Ok(Self { blocks, certificates, ends, settled, settled_by_chain, is_cut, unreadable_header })
    }

    fn tip(&self) -> Height {
        Height(self.blocks.heights().end.0.saturating_sub(1))
    }

    /// Checks that the node stores the chain from height `from`, and that this chain continues the archive that
    /// ends at `before`.
    fn check_continues_archive(&self, from: Height, before: Option<Tip>) -> Result<(), ArchiveError> {
        let heights = self.blocks.heights();
        if from < heights.start {
            let problem = format!(
                "block {from} is pruned on this node, whose chain begins at {}: export from a node that \
                 has the block",
                heights.start
            );
            return Err(ArchiveError::Missing(problem));
        }
        let Some(before) = before else { return Ok(()) };
        let read = |height| {
            let problem = |error| format!("block {height} cannot be read: {error}");
            self.blocks
                .block_at(height)
                .map_err(|error| ArchiveError::Incomplete { last: before.height, problem: problem(error) })
        };
        let is_on_chain = match (heights.contains(&from), heights.contains(&before.height)) {
            (true, _) => read(from)?.parent == before.hash,
            (_, true) => read(before.height)?.block.hash == before.hash,
            // The node has just started from a snapshot of that height, and has no block to compare or export.
            _ if before.height == self.tip() => self.certificates.is_some() || self.is_cut,
            // The archive is longer than the chain, as after a rollback. A damaged log is reported later.
            _ => self.is_cut || is_mutant("export-accepts-shorter-chain"),
        };
        if is_on_chain {
            Ok(())
        } else {
            Err(ArchiveError::OtherBranch { last: before.height, tip: self.tip() })
        }
    }

    /// Returns an error message if the export stopped early, at height `last`, because the node has lost
    /// blocks or finality certificates.
    fn incomplete_export_message(&self, last: Height) -> Option<String> {
        if self.is_cut {
            let next = self.blocks.heights().end.max(Height(1));
            return Some(format!("the node's log is damaged, or lacks settled blocks, from block {next} on"));
        }
        if let Some(height) = self.unreadable_header {
            return Some(format!(
                "the header of block {height} cannot be read, so no later block counts as settled"
            ));
        }
        let certificates = self.certificates.as_ref().filter(|all| all.newest <= self.settled.0)?;
        let is_lost = last.0 < certificates.newest || self.settled.0 > last.0.saturating_add(UNCERTIFIED);
        is_lost.then(|| format!("the certificates of the blocks up to {} are missing", self.settled))
    }

    fn block(&self, height: Height) -> Result<Block, ArchiveError> {
        let stored = self
            .blocks
            .block_at(height)
            .map_err(|error| rejected_block_error(height, format!("cannot be read: {error}")))?;
        Block::from_bytes(&stored.bytes)
            .map_err(|error| rejected_block_error(height, format!("cannot be decoded: {error}")))
    }

    fn verifier(&self, from: Height, genesis: &Genesis) -> Result<ChainVerifier, ArchiveError> {
        let first = self.block(from)?;
        let base = Height(from.0.saturating_sub(first.commitment.position.slot.0));
        let stored = self.ends.iter().find(|end| end.next.base == base).map(|end| end.next.clone());
        let verifier = ChainVerifier::starting_at_parent_of(
            &first,
            Some(genesis),
            stored.or_else(|| next_record(&self.block(base).ok()?)),
        )?;
        if verifier.knows_rules() {
            Ok(verifier)
        } else {
            Err(rejected_block_error(from, "belongs to a committee whose record is lost"))
        }
    }

    /// Writes the blocks in `range` to the archive, omitting those that are not settled yet. If the last
    /// block lacks a finality certificate, writing continues up to the next block that has one.
    fn write_blocks(
        &mut self,
        range: std::ops::RangeInclusive<Height>,
        genesis: &Genesis,
        out: &mut ArchiveWriter,
        reached: Reached<'_>,
    ) -> Result<(), ArchiveError> {
        let from = *range.start();
        let wanted = self.settled.min(*range.end());
        if from > wanted {
            return Ok(());
        }
        let mut verifier = self.verifier(from, genesis)?;
        while verifier.proven < wanted && verifier.tip.height < self.settled {
            let height = Height(verifier.tip.height.0 + 1);
            let block = self.block(height)?;
            verifier.add_block(&block)?;
            out.write(BLOCK, &block.to_bytes())?;
            let of_end =
                || self.ends.iter().find(|end| end.next.base == height).map(|end| end.certificate.clone());
            let own = self.certificates.as_mut().and_then(|all| all.take(height)).or_else(of_end);
            if let Some(own) = own.filter(|own| own.statement.block_hash == verifier.tip.hash) {
                verifier.add_certificate(&own)?;
                out.write(CERTIFICATE, &own.to_bytes())?;
            }
            if verifier.proven == height {
                out.last = Some(verifier.tip);
                out.proven = out.written;
            }
            reached("exporting", height, wanted);
        }
        Ok(())
    }
}

struct ArchiveWriter {
    file: BufWriter<File>,
    path: PathBuf,
    /// The archive's last verified block.
    last: Option<Tip>,
    written: u64,
    /// The file offset after the last verified block. The finished archive is truncated here, because no
    /// certificate covers the later blocks.
    proven: u64,
}

impl ArchiveWriter {
    /// Prepares to append after the `existing` verified blocks of `file`, which has no end entry until it is finished.
    fn new(
        mut file: File,
        path: &Path,
        existing: Option<VerifiedExtent>,
        genesis: &Genesis,
    ) -> std::io::Result<Self> {
        let header = encode_header(genesis.hash());
        // An archive of version 1 would look whole after any entry, so it becomes version 2 before it changes.
        if existing.is_none() || !is_mutant("export-keeps-version-1") {
            file.write_all(&header)?;
            file.sync_all()?;
        }
        let written = existing.map_or(header.len() as u64, |existing| existing.offset);
        file.set_len(written)?;
        file.sync_all()?;
        file.seek(SeekFrom::Start(written))?;
        Ok(Self {
            file: BufWriter::with_capacity(1 << 20, file),
            path: path.to_owned(),
            last: existing.and_then(|existing| existing.last),
            written,
            proven: written,
        })
    }

    fn write(&mut self, kind: u8, bytes: &[u8]) -> Result<(), ArchiveError> {
        let entry = encode_entry(kind, bytes);
        self.written += entry.len() as u64;
        self.file.write_all(&entry).map_err(failed(&self.path))
    }

    fn finish(self) -> std::io::Result<u64> {
        let mut file = self.file.into_inner()?;
        file.set_len(self.proven)?;
        file.sync_all()?;

        file.seek(SeekFrom::Start(self.proven))?;
        file.write_all(&encode_end(self.last))?;
        file.sync_all()?;
        sync_folder(std::path::absolute(&self.path)?.parent().unwrap_or(&self.path))?;
        file.stream_position()
    }
}

/// Reads a data directory's certificates in ascending order of height.
struct CertificateReader {
    sealed: SealedSegments<RealDisk>,
    /// The log segments that have not been read yet, in descending order of height.
    ahead: Vec<Summary>,
    read: BTreeMap<Height, Certificate>,
    newest: u64,
}

impl CertificateReader {
    fn read(folder: &Path) -> Result<Self, ArchiveError> {
        let (sealed, tail, _) = read_certificates(folder)?;
        let read: BTreeMap<_, _> =
            tail.into_iter().map(|certificate| (certificate.statement.height, certificate)).collect();
        let mut ahead = sealed.summaries(<[Summary]>::to_vec);
        ahead.sort_by_key(|summary| std::cmp::Reverse(summary.low));
        let newest = ahead
            .iter()
            .map(|summary| summary.next - 1)
            .chain(read.keys().map(|height| height.0))
            .max()
            .unwrap_or(0);
        Ok(Self { sealed, ahead, read, newest })
    }

    fn take(&mut self, height: Height) -> Option<Certificate> {
        while let Some(summary) = self.ahead.pop_if(|summary| summary.low <= height.0) {
            let all = (summary.next > height.0).then(|| all_in(&self.sealed, &summary)).into_iter().flatten();
            self.read.extend(
                all.filter(|certificate| certificate.statement.height >= height)
                    .map(|certificate| (certificate.statement.height, certificate)),
            );
        }
        self.read.remove(&height)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::fs;

    use synod_types::mutant;

    use super::*;
    use crate::archive::{check_archive, import_chain};
    use crate::bench::growth::prepare_import;

    fn export(folder: &Path, archive: &Path) -> Result<Exported, ArchiveError> {
        export_chain(folder, archive, &Selection::default(), &|_, _, _| {})
    }

    fn looks_whole(archive: &Path) -> bool {
        !check_archive(archive, None, &|_, _, _| {}).unwrap().is_cut
    }

    #[test]
    fn an_export_does_not_continue_after_an_incomplete_archive() {
        let folder = tempfile::tempdir().unwrap();
        let (_, earlier) = prepare_import(folder.path(), 3, 1).unwrap();
        let [source, next] = ["source", "next"].map(|name| folder.path().join(name));
        let bytes = fs::read(&earlier).unwrap();
        fs::write(&earlier, &bytes[..bytes.len() - 1]).unwrap();
        let selection = Selection { after: Some(earlier.clone()), ..Selection::default() };
        let export_next = || export_chain(&source, &next, &selection, &|_, _, _| {});
        std::assert_matches!(export_next(), Err(ArchiveError::Unreadable { path, .. }) if path == earlier);
        assert!(!next.exists());

        export(&source, &earlier).unwrap();
        export_next().unwrap();
    }

    #[test]
    fn an_archive_of_either_version_looks_whole_only_after_an_append_has_finished() {
        let folder = tempfile::tempdir().unwrap();
        let (_, whole) = prepare_import(folder.path(), 3, 1).unwrap();
        let [source, archive] = ["source", "part"].map(|name| folder.path().join(name));
        let looks_whole_meanwhile = |version: u8| {
            let mut bytes = encode_header(read_genesis(&source).unwrap().hash());
            bytes[11] = version;
            if version == 2 {
                bytes.extend(encode_end(None));
            }
            fs::write(&archive, bytes).unwrap();
            assert!(looks_whole(&archive));
            let was_whole = Cell::new(false);
            let observe = |step: &str, _, _| {
                was_whole.set(was_whole.get() || (step == "exporting" && looks_whole(&archive)));
            };
            export_chain(&source, &archive, &Selection::default(), &observe).unwrap();
            was_whole.get()
        };
        for version in [1, 2] {
            assert!(!looks_whole_meanwhile(version));
            assert!(looks_whole(&archive) && fs::read(&archive).unwrap() == fs::read(&whole).unwrap());
        }
        assert!(mutant::with("export-keeps-version-1", || looks_whole_meanwhile(1)));
    }

    #[test]
    fn an_export_from_a_shorter_chain_fails_and_keeps_the_archive() {
        let folder = tempfile::tempdir().unwrap();
        let (_, archive) = prepare_import(folder.path(), 3, 1).unwrap();
        let other_folder = tempfile::tempdir().unwrap();
        let (shorter, part) = prepare_import(other_folder.path(), 1, 1).unwrap();
        import_chain(&shorter, &[part], &|_, _, _| {}).unwrap();

        let before = fs::read(&archive).unwrap();
        std::assert_matches!(export(&shorter, &archive), Err(ArchiveError::OtherBranch { .. }));
        assert!(fs::read(&archive).unwrap() == before);
        assert!(mutant::with("export-accepts-shorter-chain", || export(&shorter, &archive)).is_ok());
    }
}
