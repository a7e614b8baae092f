//! Imports archives into the data directory of a stopped node. Only the directory's genesis is trusted.
//!
//! The archives are read twice. The first pass verifies certificates or proof of work, so that no forged
//! block ever enters the log. The second pass executes the blocks, with all the checks of a running node.
//!
//! If the node lacks its earliest blocks, a new log and index are built from the archives and the node's own
//! blocks. They replace the old log and index once they are complete.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use serde::Serialize;
use synod_consensus_core::committee::{Certificate, Committee};
use synod_ledger::{AlreadyVerified, AppendError, Floor, Ledger, OpenError, Reader};
use synod_log::blocks::{OpenedBlocks, begin_copy, finish_replacement, forget_replaced, replace_by_copy};
use synod_log::disk::{Folders, RealFolders};
use synod_pool::verify::Verifier;
use synod_types::{B256, Block, Genesis, Height, Transaction};

use super::verifier::ChainVerifier;
use super::{Reached, node_error, rejected_block_error};
use crate::config::Config;
use crate::driver::check_ahead::execute_while_verifying;
use crate::driver::committee::proofs::certificates::{CertificateStore, GROUP, open_certificates};
use crate::driver::committee::seat::imported::{ChainEnd, LatestSignatures};
use crate::driver::error::{NodeError, panic_message};
use crate::driver::stop::StopHandle;
use crate::driver::storage::archive_file::{ArchiveEntry, ArchiveError, ArchiveReader};
use crate::driver::storage::block_log::{BLOCKS, SharedBlocks, open_log};
use crate::driver::storage::disk::NodeDisk;
use crate::driver::storage::open::open_own_log;
use crate::driver::storage::stores::{INDEX, INDEX_COPY, open_ledger, open_stores};
use crate::driver::storage::{floor, space};
use crate::home::Home;

/// The maximum number of imported blocks per disk sync. A sync also happens after `GROUP_TRANSACTIONS`
/// transactions.
const GROUP_BLOCKS: u64 = 256;
const GROUP_TRANSACTIONS: usize = 2_000;
/// The maximum number of blocks read ahead for signature verification. `AHEAD_BYTES` limits the size of their
/// transactions.
const AHEAD_BLOCKS: usize = 8_192;
const AHEAD_BYTES: usize = 8 << 20;

type Blocks = SharedBlocks<NodeDisk>;

/// The result of an import.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Imported {
    /// The number of blocks added above the node's previous tip.
    pub newer: u64,
    /// The number of blocks added below the node's oldest block.
    pub older: u64,
    /// The height above which the node now stores all blocks.
    pub base_height: Height,
    /// The height of the node's tip after the import.
    pub height: Height,
    /// True if an archive ends inside an entry, without its end entry, or with blocks that no certificate covers.
    /// Its verified blocks were imported.
    pub is_cut: bool,
    /// True if the archives contain blocks older than the node's oldest block, which could not be imported
    /// because the archives do not start at block 1.
    pub lacks_beginning: bool,
    /// True if the archives show that this validator has signed blocks that its data directory does not know
    /// of, as happens after restoring an old backup. The outdated vote journal was then moved aside, so that
    /// the node does not vote with it.
    pub votes_outdated: bool,
}

/// Imports archives, which may overlap and may be listed in any order.
///
/// # Errors
/// Returns an [`ArchiveError`] if an archive is invalid or the blocks cannot be stored. Blocks already
/// imported are kept, and repeating the call resumes after them.
pub fn import_chain(
    folder: &Path,
    paths: &[PathBuf],
    reached: Reached<'_>,
) -> Result<Imported, ArchiveError> {
    let home = Home::open(folder).map_err(node_error)?;
    // The ledger panics when it cannot read its index, which also happens when the disk is full.
    let outcome = catch_unwind(AssertUnwindSafe(|| import_into(&home, paths, reached)));
    let error = match outcome {
        Ok(Ok(imported)) => return Ok(imported),
        Ok(Err(error)) => error,
        Err(panic) => node_error(NodeError::Folder {
            path: folder.to_owned(),
            problem: panic_message(&*panic).to_owned(),
        }),
    };
    let is_disk_full =
        matches!(&error, ArchiveError::Node(error) if error.may_be_disk_full()) && space::is_full(folder);
    remove_temporary_ledger(folder);
    Err(if is_disk_full { ArchiveError::DiskFull(folder.to_owned()) } else { error })
}

/// Removes the temporary log and index of a failed import. If that fails too, the node's next start removes them.
fn remove_temporary_ledger(folder: &Path) {
    let folders = RealFolders(folder.to_owned());
    let _ = finish_replacement(&folders, BLOCKS);
    let _ = folders.remove_folder(INDEX_COPY);
}

fn import_into(home: &Home, paths: &[PathBuf], reached: Reached<'_>) -> Result<Imported, ArchiveError> {
    let folder = home.folder();
    let genesis = home.genesis();
    let config = Config::read(&folder.join("node.toml")).map_err(node_error)?;
    let archives = Archives::sorted_by_first_block(paths, genesis, config.threads())?;
    let log = open_own_log(&config, genesis, &mut |_| {})?;
    let stores = open_stores(&config, genesis, log, &StopHandle::new())?;
    let certificates =
        genesis.ordering.has_committee().then(|| open_certificates(folder, config.storage.sync));
    let certificates = certificates.transpose()?.map(|(certificates, _)| certificates);
    let base = stores.ledger.reader().base();
    let tip = stores.ledger.head().height();
    let end = chain_end(&stores.ledger.reader(), certificates.as_ref())?;
    let retire_if_outdated = |signatures: LatestSignatures| {
        end.as_ref().map_or(Ok(false), |end| signatures.retire_journal_if_outdated(folder, end))
    };
    // If there are no older blocks to restore, extend the node's ledger in place.
    if base == Height(0) || archives.first != Height(1) {
        let mut target = ImportTarget::new(stores.ledger, stores.blocks, certificates);
        let VerifiedArchives { height: proven, is_cut, signatures } =
            archives.verify(&target.ledger.reader(), None, reached)?;
        let votes_outdated = retire_if_outdated(signatures)?;
        target.import_blocks(&archives, proven, reached)?;
        target.close()?;
        let lacks_beginning = archives.first <= base;
        return Ok(Imported {
            newer: proven.0 - tip.0,
            older: 0,
            base_height: base,
            height: proven,
            is_cut,
            lacks_beginning,
            votes_outdated,
        });
    }
    let folders = RealFolders(config.folder.clone());
    let own = stores.ledger.reader();
    // The log is append-only, so restoring older blocks means rebuilding it from block 1 in a copy.
    let mut target = ImportTarget::temporary(&config, genesis, certificates)?;
    let VerifiedArchives { height: proven, is_cut, signatures } =
        archives.verify(&target.ledger.reader(), Some(&own), reached)?;
    let votes_outdated = retire_if_outdated(signatures)?;
    if proven < base {
        let problem = format!(
            "the archives end at block {proven}, and this node begins at {}: add an archive with the blocks between",
            base.0 + 1
        );
        return Err(ArchiveError::Missing(problem));
    }
    target.import_blocks(&archives, proven, reached)?;
    for height in (proven.0 + 1..=tip.0).map(Height) {
        target.append(
            &own.block_at(height)
                .map_err(node_error)?
                .ok_or_else(|| rejected_block_error(height, "is missing here"))?,
            &(),
        )?;
        reached("copying the node's own blocks", height, tip);
    }
    target.commit()?;
    target.close()?;
    drop((own, stores));
    floor::write(&config.folder, Floor::default())?;
    // Remove the old index first. After a crash during these steps, the next startup rebuilds the index from
    // whichever log it finds.
    folders
        .remove_folder(INDEX)
        .and_then(|()| folders.sync())
        .map_err(|error| node_error(NodeError::BlockLog(error.into())))?;
    replace_by_copy(&folders, BLOCKS)
        .and_then(|()| Ok(folders.move_folder(INDEX_COPY, INDEX)?))
        .map_err(node_error)?;
    forget_replaced(&folders, BLOCKS).map_err(node_error)?;
    let height = proven.max(tip);
    Ok(Imported {
        newer: height.0 - tip.0,
        older: base.0,
        height,
        is_cut,
        votes_outdated,
        ..Imported::default()
    })
}

/// Returns the committee, height and time at the end of the node's own chain, or `None` under proof of work.
fn chain_end(
    reader: &Reader<Blocks>,
    certificates: Option<&CertificateStore<NodeDisk>>,
) -> Result<Option<ChainEnd>, NodeError> {
    let head = reader.head();
    let Some(record) = reader.record_after(&head) else { return Ok(None) };
    let certified = certificates.and_then(CertificateStore::newest).map(|newest| newest.statement.height);
    Ok(Some(ChainEnd {
        committee: Committee::new(reader.rules().genesis, record)?,
        height: head.height().max(certified.unwrap_or_default()),
        time: head.time(),
    }))
}

/// The result of the verification pass over the archives.
struct VerifiedArchives {
    /// The height of the last verified block.
    height: Height,
    /// True if unverifiable or truncated data follows the last verified block.
    is_cut: bool,
    signatures: LatestSignatures,
}

/// The archive files to import, sorted by the height of their first block.
struct Archives {
    paths: Vec<PathBuf>,
    genesis: B256,
    /// True if a complete archive ends with a certificate.
    has_committee: bool,
    first: Height,
    /// The number of threads that verify the signatures in the archives.
    threads: usize,
}

impl Archives {
    fn sorted_by_first_block(
        paths: &[PathBuf],
        genesis: &Genesis,
        threads: usize,
    ) -> Result<Self, ArchiveError> {
        let has_committee = genesis.ordering.has_committee();
        let genesis = genesis.hash();
        let mut found = Vec::new();
        for path in paths {
            let first =
                if let Some(ArchiveEntry::Block(block)) = ArchiveReader::open(path, genesis)?.next()? {
                    block.height().0
                } else {
                    u64::MAX
                };
            found.push((Height(first), path.clone()));
        }
        found.sort();
        let first = found.first().map_or(Height(u64::MAX), |(first, _)| *first);
        Ok(Self {
            paths: found.into_iter().map(|(_, path)| path).collect(),
            genesis,
            has_committee,
            first,
            threads,
        })
    }

    /// Calls `each` for every entry of every archive. Returns true if any archive is truncated.
    fn for_each_entry(
        &self,
        mut each: impl FnMut(ArchiveEntry) -> Result<(), ArchiveError>,
    ) -> Result<bool, ArchiveError> {
        let mut is_cut = false;
        for path in &self.paths {
            let mut archive = ArchiveReader::open(path, self.genesis)?;
            let mut ends_with_block = false;
            while let Some(entry) = archive.next()? {
                ends_with_block = matches!(entry, ArchiveEntry::Block(_));
                each(entry)?;
            }
            is_cut |= archive.is_cut || (self.has_committee && ends_with_block);
        }
        Ok(is_cut)
    }

    /// Verifies the archived blocks above the head of `target`, the ledger being imported into. If `target`
    /// is a temporary ledger, `own` is the node's existing one. Fails if an archived block differs from the
    /// block that the node already has at that height.
    fn verify(
        &self,
        target: &Reader<Blocks>,
        own: Option<&Reader<Blocks>>,
        reached: Reached<'_>,
    ) -> Result<VerifiedArchives, ArchiveError> {
        let mut verifier = ChainVerifier::above_head(target, self.threads)?;
        let is_cut = self.for_each_entry(|entry| match entry {
            ArchiveEntry::Certificate(certificate) if certificate.statement.height <= verifier.proven => {
                Ok(())
            }
            ArchiveEntry::Certificate(certificate) if certificate.statement.height < verifier.tip.height => {
                Ok(())
            }
            ArchiveEntry::Certificate(certificate) => verifier.add_certificate(&certificate),
            ArchiveEntry::Block(block) => {
                let height = block.height();
                let next = verifier.tip.height.0 + 1;
                reached("checking", height, height);
                if own
                    .unwrap_or(target)
                    .header_at(height)
                    .map_err(node_error)?
                    .is_some_and(|header| header != block.header)
                {
                    return Err(rejected_block_error(
                        height,
                        "differs from this node's: the archive belongs to another branch",
                    ));
                }
                if height.0 > next {
                    let problem = format!(
                        "blocks {next} to {} are missing: add the archive that has them",
                        height.0 - 1
                    );
                    return Err(ArchiveError::Missing(problem));
                }
                if height.0 == next { verifier.add_block(&block) } else { Ok(()) }
            }
        })?;
        verifier.check_deferred()?;
        Ok(VerifiedArchives {
            height: verifier.proven,
            is_cut: is_cut || verifier.proven < verifier.tip.height,
            signatures: verifier.signatures,
        })
    }
}

/// The ledger and logs into which blocks are imported.
struct ImportTarget {
    ledger: Ledger<Blocks>,
    blocks: Blocks,
    certificates: Option<CertificateStore<NodeDisk>>,
    /// The certificates and the transaction count of the blocks appended since the last commit.
    group: (Vec<Certificate>, usize),
}

impl ImportTarget {
    fn new(ledger: Ledger<Blocks>, blocks: Blocks, certificates: Option<CertificateStore<NodeDisk>>) -> Self {
        Self { ledger, blocks, certificates, group: Default::default() }
    }

    /// Creates an empty temporary ledger, which will replace the node's own ledger after the import.
    fn temporary(
        config: &Config,
        genesis: &Genesis,
        certificates: Option<CertificateStore<NodeDisk>>,
    ) -> Result<Self, ArchiveError> {
        let copy = begin_copy(&RealFolders(config.folder.clone()), BLOCKS).map_err(node_error)?;
        let OpenedBlocks::Whole(log, _) = open_log(config, genesis, &copy, &mut |_| {})? else {
            return Err(node_error(NodeError::Damaged(
                "a new log cannot be read back: check the disk".to_owned(),
            )));
        };
        let (ledger, blocks) = open_ledger(config, genesis, log, INDEX_COPY, |options| options)?;
        Ok(Self::new(ledger, blocks, certificates))
    }

    fn import_blocks(
        &mut self,
        archives: &Archives,
        proven: Height,
        reached: Reached<'_>,
    ) -> Result<(), ArchiveError> {
        let threads = archives.threads;
        let verifier = Verifier::start(threads, self.ledger.rules().chain_for_signatures())
            .map_err(NodeError::System)?;
        let mut head = self.ledger.head().height();
        let mut ahead = Vec::new();
        let mut bytes = 0;
        let prefetcher = self.ledger.reader().prefetcher();
        let mut execute = |ahead: Vec<(Block, Option<Certificate>)>| {
            let append = |checked: &dyn AlreadyVerified| {
                for (block, certificate) in &ahead {
                    reached("executing", block.height(), proven);
                    self.append(block, checked)?;
                    self.group.0.extend(certificate.clone());
                }
                Ok::<_, ArchiveError>(())
            };
            execute_while_verifying(
                ahead.iter().map(|(block, _)| block),
                |batch| verifier.verify(batch),
                &prefetcher,
                append,
            )
        };
        archives.for_each_entry(|entry| {
            match entry {
                // No certificate or proof of work covers the blocks above `proven`, so they could hold
                // payments that the network never made.
                ArchiveEntry::Block(block) if block.height().0 == head.0 + 1 && block.height() <= proven => {
                    if ahead.len() >= AHEAD_BLOCKS || bytes >= AHEAD_BYTES {
                        execute(std::mem::take(&mut ahead))?;
                        bytes = 0;
                    }
                    head = block.height();
                    bytes += block.transactions.iter().map(Transaction::encoded_length).sum::<usize>();
                    ahead.push((*block, None));
                }
                ArchiveEntry::Certificate(found) if found.statement.height == head => {
                    if let Some((_, certificate)) = ahead.last_mut() {
                        certificate.get_or_insert(found);
                    }
                }
                _ => {}
            }
            Ok(())
        })?;
        execute(ahead)?;
        self.commit()
    }

    fn append(&mut self, block: &Block, checked: &dyn AlreadyVerified) -> Result<(), ArchiveError> {
        if block.height().0.is_multiple_of(GROUP_BLOCKS) || self.group.1 >= GROUP_TRANSACTIONS {
            self.commit()?;
        }
        self.group.1 += block.transactions.len();
        match self.ledger.append(block, checked) {
            Ok(_) => Ok(()),
            Err(AppendError::Refused(reason)) => {
                Err(rejected_block_error(block.height(), format!("is invalid: {reason}")))
            }
            Err(AppendError::History(error)) => Err(node_error(error)),
        }
    }

    /// Makes the imported blocks and their finality certificates durable. Certificates are written first,
    /// because they are harder to recover after a crash: peers can supply a missing block, but a former
    /// committee will not sign its last block again.
    fn commit(&mut self) -> Result<(), ArchiveError> {
        let (group, _) = std::mem::take(&mut self.group);
        if let Some(certificates) = &self.certificates {
            let stored = group.chunks(GROUP).try_for_each(|group| certificates.store_all_durably(group));
            stored.and_then(|()| certificates.seal_next()).map_err(NodeError::Certificates)?;
        }
        self.ledger.commit().map_err(node_error)?;
        if let Some(error) = self.ledger.index_failure() {
            return Err(node_error(OpenError::Index(error.clone())));
        }
        self.blocks.seal().map_err(node_error)
    }

    /// Waits for the index's last checkpoints. Without this check, an import would report success although the
    /// disk had filled up, and the node's next start would have to rebuild the index.
    fn close(self) -> Result<(), ArchiveError> {
        self.ledger.try_close().map_err(|error| node_error(OpenError::Index(error)))
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::bench::growth::prepare_import;

    #[test]
    fn an_import_fails_if_its_final_checkpoint_cannot_be_written_and_succeeds_when_repeated() {
        // Some of these blocks leave the ledger's window, but too few for a checkpoint before the final one.
        const BLOCKS: u64 = 300;
        let folder = tempfile::tempdir().unwrap();
        let (target, archive) = prepare_import(folder.path(), BLOCKS as usize, 1).unwrap();
        let archives = [archive];
        let break_index = |step: &str, height: Height, _| {
            if step == "executing" && height == Height(BLOCKS) {
                std::fs::remove_dir_all(target.join(INDEX).join("past")).unwrap();
            }
        };
        let error = import_chain(&target, &archives, &break_index).unwrap_err();
        assert_matches!(error, ArchiveError::Node(NodeError::Ledger(OpenError::Index(_))));

        let repeated = import_chain(&target, &archives, &|_, _, _| {}).unwrap();
        assert_eq!((repeated.newer, repeated.height), (0, Height(BLOCKS)));
    }
}
