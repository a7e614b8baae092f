//! Writes the settled blocks of a node's folder into an archive. It changes nothing there, so the node may run.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{BufWriter, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use serde::Serialize;
use synod_consensus_core::committee::Certificate;
use synod_ledger::disk::RealDisk;
use synod_ledger::log::blocks::{ReadOnlyBlocks, Tip};
use synod_ledger::log::shelf::{Shelf, Summary};
use synod_types::{Genesis, Height};

use super::file::{Archive, BLOCK, CERTIFICATE, Entry, beginning, entry};
use super::{ArchiveError, Reached, failed, of_node, refused};
use crate::driver::committee::old_certificates::all_in;
use crate::driver::inspect::logs::{read_blocks, read_certificates};
use crate::home::read_genesis;

/// The blocks to export. By default they are all that the archive lacks.
#[derive(Debug, Clone, Default)]
pub struct Selection {
    /// Only those after the last one of this archive.
    pub after: Option<PathBuf>,
    /// The first height.
    pub from: Option<Height>,
    /// The last height. Under a committee the archive ends at the first certified block from there on.
    pub to: Option<Height>,
}

/// The result of an export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Exported {
    /// How many blocks were written.
    pub blocks: u64,
    /// The height of the archive's first block.
    pub first: Height,
    /// That of its last one; below `first` if it has none.
    pub last: Height,
    /// The size of the file.
    pub bytes: u64,
}

/// Writes an archive, or continues the one at `path`. It is durable when this returns.
///
/// # Errors
/// [`ArchiveError`]. The blocks that were written stay, and the next export continues after them.
pub fn export_chain(
    folder: &Path,
    path: &Path,
    selection: &Selection,
    reached: Reached<'_>,
) -> Result<Exported, ArchiveError> {
    let genesis = read_genesis(folder).map_err(of_node)?;
    // Certificates first: the blocks that they name are in the log by then.
    let mut certificates = genesis.ordering.has_committee().then(|| Certified::read(folder)).transpose()?;
    let (blocks, _) = read_blocks(folder)?;
    let is_there = path.metadata().is_ok_and(|file| file.len() > 0);
    let own = is_there.then(|| End::of(path, &genesis)).transpose()?;
    let other = selection.after.as_ref().map(|after| End::of(after, &genesis)).transpose()?;
    let before = own.and_then(|own| own.last).or(other.and_then(|other| other.last));
    let from = before.map_or(selection.from.unwrap_or(blocks.heights().start).max(Height(1)), |last| {
        Height(last.height.0 + 1)
    });
    if selection
        .from
        .is_some_and(|wanted| wanted.max(Height(1)) != own.and_then(|own| own.first).unwrap_or(from))
    {
        return Err(ArchiveError::Missing(format!(
            "this archive goes on with block {from}: leave out --from, or name a new file"
        )));
    }
    check_joins(&blocks, from, before)?;
    let tip = blocks.heights().end.0.saturating_sub(1);
    let settled = match &certificates {
        Some(certificates) => certificates.newest.min(tip),
        None => tip.saturating_sub(genesis.pow.settled_depth.saturating_sub(1)),
    };
    let file =
        OpenOptions::new().write(true).create(true).truncate(false).open(path).map_err(failed(path))?;
    file.try_lock().map_err(|_| failed(path)(std::io::Error::other("another export is writing it")))?;
    let mut out = Output::new(file, own.map_or(0, |own| own.offset), &genesis).map_err(failed(path))?;
    let (wanted, mut last) = (selection.to.map_or(settled, |to| to.0), Height(from.0 - 1));
    for height in (from.0..=settled).map(Height) {
        if last.0 >= wanted {
            break;
        }
        let block = blocks.block_at(height).map_err(of_node)?;
        out.write(BLOCK, &block.bytes).map_err(failed(path))?;
        let own = certificates
            .as_mut()
            .and_then(|all| all.take(height))
            .filter(|own| own.statement.block_hash == block.block.hash);
        own.iter().try_for_each(|own| out.write(CERTIFICATE, &own.to_bytes())).map_err(failed(path))?;
        if own.is_some() || certificates.is_none() {
            (last, out.proven) = (height, out.written);
        }
        reached("exporting", height, Height(settled.min(wanted)));
    }
    let bytes = out.finish(path).map_err(failed(path))?;
    Ok(Exported {
        blocks: last.0 + 1 - from.0,
        first: own.and_then(|own| own.first).unwrap_or(from),
        last,
        bytes,
    })
}

/// Checks that the folder has the chain from `from` on, and that it is the chain of the archive that ends at `before`.
fn check_joins(
    blocks: &ReadOnlyBlocks<RealDisk>,
    from: Height,
    before: Option<Tip>,
) -> Result<(), ArchiveError> {
    let heights = blocks.heights();
    if from < heights.start {
        let problem = format!(
            "block {from} is pruned here, where the chain begins at {}: export from a node that has it",
            heights.start
        );
        return Err(ArchiveError::Missing(problem));
    }
    let Some(before) = before else { return Ok(()) };
    let ours = match (heights.contains(&from), heights.contains(&before.height)) {
        (true, _) => blocks.block_at(from).map_err(of_node)?.parent,
        (_, true) => blocks.block_at(before.height).map_err(of_node)?.block.hash,
        _ => before.hash,
    };
    let differs =
        || refused(before.height, "of the archive is not on this node's chain: export into a new file");
    (ours == before.hash).then_some(()).ok_or_else(differs)
}

/// How far an archive goes.
#[derive(Clone, Copy)]
struct End {
    first: Option<Height>,
    /// Under a committee, the last block with a certificate.
    last: Option<Tip>,
    /// The end of that block's entries.
    offset: u64,
}

impl End {
    fn of(path: &Path, genesis: &Genesis) -> Result<Self, ArchiveError> {
        let mut archive = Archive::open(path, genesis.hash())?;
        let (mut end, mut tip) = (Self { first: None, last: None, offset: archive.offset }, None);
        while let Some(entry) = archive.next()? {
            if let Entry::Block(block) = &entry {
                (end.first, tip) = (
                    end.first.or(Some(block.height())),
                    Some(Tip { height: block.height(), hash: block.hash() }),
                );
            }
            if matches!(entry, Entry::Certificate(_)) || !genesis.ordering.has_committee() {
                (end.last, end.offset) = (tip, archive.offset);
            }
        }
        Ok(Self { first: end.first.filter(|_| end.last.is_some()), ..end })
    }
}

struct Output {
    file: BufWriter<File>,
    written: u64,
    /// The archive is cut here at the end, because no certificate follows the later blocks.
    proven: u64,
}

impl Output {
    fn new(mut file: File, offset: u64, genesis: &Genesis) -> std::io::Result<Self> {
        file.set_len(offset)?;
        file.seek(SeekFrom::Start(offset))?;
        if offset == 0 {
            file.write_all(&beginning(genesis.hash()))?;
        }
        let written = file.stream_position()?;
        Ok(Self { file: BufWriter::with_capacity(1 << 20, file), written, proven: written })
    }

    fn write(&mut self, kind: u8, bytes: &[u8]) -> std::io::Result<()> {
        let entry = entry(kind, bytes);
        self.written += entry.len() as u64;
        self.file.write_all(&entry)
    }

    fn finish(self, path: &Path) -> std::io::Result<u64> {
        let file = self.file.into_inner()?;
        file.set_len(self.proven)?;
        file.sync_all()?;
        File::open(std::path::absolute(path)?.parent().unwrap_or(path))?.sync_all()?;
        Ok(self.proven)
    }
}

/// A folder's certificates, for a reader that asks for ascending heights.
struct Certified {
    shelf: Shelf<RealDisk>,
    /// The segments that were not read yet, the lowest last.
    ahead: Vec<Summary>,
    read: BTreeMap<Height, Certificate>,
    newest: u64,
}

impl Certified {
    fn read(folder: &Path) -> Result<Self, ArchiveError> {
        let (shelf, tail, _) = read_certificates(folder)?;
        let read: BTreeMap<_, _> = tail.into_iter().map(|one| (one.statement.height, one)).collect();
        let mut ahead = shelf.summaries(<[Summary]>::to_vec);
        ahead.sort_by_key(|summary| std::cmp::Reverse(summary.low));
        let newest =
            ahead.iter().map(|one| one.next - 1).chain(read.keys().map(|height| height.0)).max().unwrap_or(0);
        Ok(Self { shelf, ahead, read, newest })
    }

    fn take(&mut self, height: Height) -> Option<Certificate> {
        while let Some(summary) = self.ahead.pop_if(|summary| summary.low <= height.0) {
            let all = (summary.next > height.0).then(|| all_in(&self.shelf, &summary)).into_iter().flatten();
            self.read.extend(
                all.filter(|one| one.statement.height >= height).map(|one| (one.statement.height, one)),
            );
        }
        self.read.remove(&height)
    }
}
