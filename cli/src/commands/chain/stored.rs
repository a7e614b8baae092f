//! Implements `synod chain check`, `export` and `import`. These commands work directly on a node's data
//! directory and do not use RPC.

use std::fmt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_node::archive::{
    ArchiveCheck, Exported, Imported, Selection, archive_network, check_archive, export_chain, import_chain,
};
use synod_node::driver::{ArchiveError, NodeError};
use synod_node::home::{GENESIS_FILE, HomeError, read_genesis_file};
use synod_node::inspect::{FolderCheck, check_folder};
use synod_types::Height;

use crate::context::Context;
use crate::output::{count, row, shell_quote};
use crate::ownership::write_and_restore_owner;
use crate::progress::Progress;

/// Check a data directory or an archive for damage
///
/// In a data directory, reads everything that the node needs to start and to serve requests. Nothing is
/// modified, so the node may keep running. Checking an archive needs no node.
///
/// Exit code 6 means that damage was found.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod chain check /var/lib/synod\n  synod chain check node0\n  synod chain check chain.synod --genesis genesis.json"
)]
pub(crate) struct Check {
    /// Data directory, local node name (node0), or archive to check
    folder: PathBuf,
    /// Genesis to verify an archive against [default: genesis.json next to the archive, or the local
    /// network's genesis]
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
}

/// Export a node's settled blocks and their certificates to an archive
///
/// The node may keep running. If the archive exists, only the missing blocks are appended, so running the
/// same command every night maintains a backup of the chain.
///
/// Exit code 6 means that some settled blocks could not be read or verified, that the archive's last block is
/// not on the node's chain, or that the node is isolated and settles no further blocks. Without --from or --after, it
/// also means that the archive cannot restore a chain, because it lacks block 1. The blocks that were written are kept.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod chain export /var/lib/synod chain.synod\n  synod chain export node0 june.synod --after may.synod"
)]
pub(crate) struct Export {
    /// Data directory or local node name (node0) to export from
    folder: PathBuf,
    /// Archive file to create or append to
    archive: PathBuf,
    /// Start after the last block of this earlier archive
    #[arg(long, value_name = "ARCHIVE", conflicts_with = "from")]
    after: Option<PathBuf>,
    /// First block to export [default: the node's oldest block]
    #[arg(long, value_name = "HEIGHT")]
    from: Option<u64>,
    /// Last block to export; with a committee, rounded up to a certified block [default: the latest settled
    /// block]
    #[arg(long, value_name = "HEIGHT")]
    to: Option<u64>,
}

/// Import archives into the data directory of a stopped node
///
/// Only the genesis in the data directory is trusted: each certificate or proof of work is verified, and each
/// block is executed. If the node lacks the start of the chain, those blocks are also restored from the
/// archives.
///
/// Exit code 6 means that an archive is truncated or invalid. The blocks that were imported are kept.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod chain import /var/lib/synod chain.synod\n  synod chain import node3 may.synod june.synod"
)]
pub(crate) struct Import {
    /// Data directory or local node name (node0) to import into
    folder: PathBuf,
    /// Archive files to import, in any order
    #[arg(required = true, value_name = "ARCHIVE")]
    archives: Vec<PathBuf>,
}

/// Resolves an argument to a data directory. The argument may be the directory, its `node.toml`, or the name
/// of a node on the local network.
pub(super) fn resolve_data_directory(named: &Path, context: &Context) -> Outcome<PathBuf> {
    let testnet = context.home()?.testnet();
    let beside = if named.ends_with("node.toml") {
        named.parent().map(|folder| Path::new(".").join(folder))
    } else {
        None
    };
    let local = [testnet.join(named), testnet.join(format!("node{}", named.display()))];
    let mut candidates = [named.to_owned()].into_iter().chain(beside).chain(local);
    candidates
        .find(|folder| folder.join(GENESIS_FILE).is_file() && folder.join("node.toml").is_file())
        .ok_or_else(|| {
            Failure::usage(
                codes::NO_NODE_FOLDER,
                format!("{} is not a node's data directory", named.display()),
            )
            .hint(
                "the first argument must be the directory with node.toml and genesis.json, or a node of \
                 the local network, such as node0",
            )
        })
}

fn failure(error: &ArchiveError) -> Failure {
    let message = error.to_string();
    match error {
        ArchiveError::Node(NodeError::Home(HomeError::Locked(_))) => Failure::failed(
            codes::NODE_RUNNING,
            "the node is running, and an import needs exclusive access to its data directory",
        )
        .hint("stop the node first; on the local network: `synod testnet stop NODE`"),
        ArchiveError::Node(_) => Failure::failed(codes::UNREADABLE_FOLDER, message),
        ArchiveError::File { path, source } => Failure::file(path, source),
        ArchiveError::Unreadable { .. } => {
            Failure::new(Exit::Verification, codes::UNREADABLE_ARCHIVE, message)
        }
        ArchiveError::Refused { .. } | ArchiveError::OtherBranch { .. } => {
            Failure::new(Exit::Verification, codes::BLOCK_REFUSED, message)
        }
        ArchiveError::DiskFull(_) => Failure::failed(codes::DISK_FULL, message)
            .hint("free some space (or inodes: `df -i`), and run the same command again"),
        ArchiveError::Missing(_) => Failure::failed(codes::BLOCKS_MISSING, message),
        ArchiveError::Damaged(_) => Failure::new(Exit::Verification, codes::UNREADABLE_FOLDER, message),
        ArchiveError::Incomplete { .. } => {
            Failure::new(Exit::Verification, codes::INCOMPLETE_ARCHIVE, message)
        }
    }
}

fn progress_reporter(progress: &Progress) -> impl Fn(&str, Height, Height) {
    move |doing, height, last| match height.0 % 256 {
        1 if height < last => progress.set_message(format!("{doing} block {height} of {last}")),
        1 => progress.set_message(format!("{doing} block {height}")),
        _ => {}
    }
}

/// Wraps the result of a check, export or import to give it a human-readable `Display` form.
#[derive(Serialize)]
#[serde(transparent)]
struct StoredChainReport<T>(T);

impl Check {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        if self.genesis.is_some() || (self.folder.is_file() && !self.folder.ends_with("node.toml")) {
            return self.check_archive_file(context);
        }
        let folder = resolve_data_directory(&self.folder, context).map_err(|failure| {
            failure.hint(
                "pass the directory with node.toml and genesis.json, a node such as node0, or an \
                     archive",
            )
        })?;
        let progress = context.output.progress("checking");
        let checked = check_folder(&folder, &|name, done, all| {
            progress.set_message(format!("checking {name}/, {done} of {all}"));
        });
        drop(progress);
        let checked = StoredChainReport(checked.map_err(|error| failure(&error.into()))?);
        context.output.result(&checked);
        let Some(first) = checked.0.damaged.first() else { return Ok(()) };
        let hint = match (first.block, first.file.as_str()) {
            (Some(block), _) => format!(
                "a running node repairs a damaged block from its peers when the block is read: run \
                 `synod chain block {block}` against the node, and check again"
            ),
            (None, "node.toml" | "validator.key") => {
                "correct the file, or restore it from a backup".to_owned()
            }
            (None, "votes/") => {
                "restart the node; if it is a member, `synod doctor` then explains how to resume \
                 voting"
                    .to_owned()
            }
            (None, "index/accounts/") => format!(
                "stop the node, run `rm -r {}`, and start it again to rebuild the account state",
                shell_quote(folder.join("index/accounts").display().to_string())
            ),
            (None, "blocks/" | "certificates/") => {
                "restart the node: it fetches the lost data from its peers".to_owned()
            }
            (None, file) if file.starts_with("certificates/") && file.ends_with(".seg") => {
                "nothing needs to be done: later certificates cover these blocks".to_owned()
            }
            (None, _) => {
                "restart the node: it checks its files in the background, and repairs this file".to_owned()
            }
        };
        Err(Failure::new(Exit::Verification, codes::DAMAGED, "the data directory is damaged").hint(hint))
    }

    fn check_archive_file(&self, context: &Context) -> Outcome<()> {
        let path = &self.folder;
        let network = archive_network(path).map_err(|error| failure(&error))?;
        let nearby = [path.with_file_name(GENESIS_FILE), context.home()?.testnet().join(GENESIS_FILE)];
        let genesis = match &self.genesis {
            Some(file) => Some(
                read_genesis_file(file)
                    .map_err(|error| Failure::usage(codes::BAD_GENESIS, error.to_string()))?,
            ),
            None => nearby
                .iter()
                .filter_map(|file| read_genesis_file(file).ok())
                .find(|genesis| genesis.hash() == network),
        };
        let progress = context.output.progress("checking");
        let checked = StoredChainReport(
            check_archive(path, genesis.as_ref(), &progress_reporter(&progress))
                .map_err(|error| failure(&error))?,
        );
        drop(progress);
        if !checked.0.is_proven && checked.0.first <= checked.0.last {
            context.output.warning(match genesis {
                Some(_) => {
                    "the archive's signatures were not checked, because it begins after a change of the \
                     committee"
                }
                None => {
                    "the archive's signatures or difficulty were not checked: pass the network's genesis \
                     with --genesis"
                }
            });
        }
        context.output.result(&checked);
        if checked.0.is_cut {
            let failure =
                Failure::new(Exit::Verification, codes::INCOMPLETE_ARCHIVE, "the archive is truncated");
            return Err(failure.hint("export to the same archive again to complete it, or use another copy"));
        }
        Ok(())
    }
}

impl fmt::Display for StoredChainReport<ArchiveCheck> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ArchiveCheck { first, last, is_cut, .. } = self.0;
        let blocks = if last < first { "no blocks".to_owned() } else { format!("blocks {first} to {last}") };
        let verdict = if is_cut { "the rest is incomplete" } else { "nothing is damaged" };
        write!(formatter, "checked an archive with {blocks}: {verdict}")
    }
}

impl fmt::Display for StoredChainReport<FolderCheck> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FolderCheck { first, last, snapshots, damaged } = &self.0;
        for damage in damaged {
            row!(formatter, "{}: {}", damage.file, damage.problem)?;
        }
        let blocks = if last < first { "no blocks".to_owned() } else { format!("blocks {first} to {last}") };
        let verdict = if damaged.is_empty() {
            "nothing is damaged".to_owned()
        } else {
            count(damaged.len() as u64, "fault")
        };
        write!(formatter, "checked {blocks} and {}: {verdict}", count(*snapshots as u64, "snapshot"))
    }
}

impl Export {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        if let Some((from, to)) = self.from.zip(self.to).filter(|(from, to)| from > to) {
            let failure = Failure::usage(codes::REVERSED_RANGE, format!("--from {from} is above --to {to}"));
            return Err(failure.hint(format!("write --from {to} --to {from}")));
        }
        require_file_of_its_own(&self.archive)?;
        let folder = resolve_data_directory(&self.folder, context)?;
        let progress = context.output.progress("exporting");
        let selection = Selection { after: self.after, from: self.from.map(Height), to: self.to.map(Height) };
        let is_partial = selection.after.is_some() || selection.from.is_some();
        let exported = export_chain(&folder, &self.archive, &selection, &progress_reporter(&progress))
            .map_err(|error| match error {
                ArchiveError::Incomplete { .. } | ArchiveError::Damaged(_) => failure(&error).hint(format!(
                    "`synod chain check {}` says what to do; export again once the node has caught up, or from another node",
                    shell_quote(self.folder.display().to_string())
                )),
                ArchiveError::Refused { .. } => failure(&error).hint("cannot append to this archive; export to a new file"),
                ArchiveError::OtherBranch { last, tip } => {
                    failure(&error).hint(other_branch_hint(&self.folder, &self.archive, last > tip))
                }
                _ => failure(&error),
            })?;
        drop(progress);
        if exported.uncertified > 0 {
            let blocks = count(exported.uncertified, "newer block");
            context.output.warning(format!("skipped {blocks} without a certificate in this data directory"));
        }
        if exported.unsettled > 0 && exported.withheld == 0 {
            let blocks = count(exported.unsettled, "newer block");
            let message =
                format!("left out {blocks}; repeat this command later to add those that have settled");
            if self.to.is_some() {
                context.output.warning(message);
            } else {
                context.output.note(message);
            }
        }
        let exported = StoredChainReport(exported);
        context.output.result(&exported);
        require_nothing_withheld(exported.0.withheld)?;
        if is_partial { Ok(()) } else { require_restorable(exported.0.first, &self.folder, &self.archive) }
    }
}

/// Rejects an `archive` that cannot be synced and appended to, or that the command's own output would overwrite.
fn require_file_of_its_own(archive: &Path) -> Outcome<()> {
    let Ok(file) = archive.metadata() else { return Ok(()) };
    let is_written_by = |stream: &str| {
        Path::new(stream)
            .metadata()
            .is_ok_and(|output| (output.dev(), output.ino()) == (file.dev(), file.ino()))
    };
    if file.is_file() && !is_written_by("/dev/stdout") && !is_written_by("/dev/stderr") {
        return Ok(());
    }
    let message = format!(
        "{} cannot hold an archive: it is this command's output, or no regular file",
        archive.display()
    );
    Err(Failure::usage(codes::USAGE, message)
        .hint("name a file, such as chain.archive, and copy that file afterwards"))
}

/// Fails if the node's isolation has kept blocks out of the archive, because a nightly backup would otherwise stop growing
/// unnoticed.
fn require_nothing_withheld(withheld: u64) -> Outcome<()> {
    if withheld == 0 || (cfg!(test) && synod_types::mutant::active("export-hides-isolation")) {
        return Ok(());
    }
    let message = format!(
        "the archive lacks {}, because the node is isolated and settles no new blocks",
        count(withheld, "block")
    );
    Err(Failure::new(Exit::Verification, codes::INCOMPLETE_ARCHIVE, message).hint(
        "reconnect the node to a peer; if it is meant to run alone, set p2p.solo = true and restart it. Then export again",
    ))
}

/// Fails if an archive that should hold the whole chain has a `first` block above block 1.
fn require_restorable(first: Height, folder: &Path, archive: &Path) -> Outcome<()> {
    if first <= Height(1) {
        return Ok(());
    }
    let message = format!("the archive begins at block {first}, so it cannot restore a chain");
    Err(Failure::new(Exit::Verification, codes::INCOMPLETE_ARCHIVE, message).hint(format!(
        "export to a new file from a node that has block 1; if this part is all that you need, run: synod chain \
         export {} {} --from {first}",
        shell_quote(folder.display()),
        shell_quote(archive.display())
    )))
}

/// Says how to continue a backup whose archive ends on another branch. `is_longer` is true if the archive is longer
/// than the node's chain.
fn other_branch_hint(folder: &Path, archive: &Path, is_longer: bool) -> String {
    let stem = archive.file_stem().unwrap_or_default().to_string_lossy();
    let numbered = |number: u32| {
        archive
            .with_file_name(format!("{stem}-{number}"))
            .with_added_extension(archive.extension().unwrap_or_default())
    };
    let unused = (2..u32::MAX).map(numbered).find(|path| !path.exists()).unwrap_or_default();
    let cause = if is_longer {
        "if the node is still catching up, repeat this command later. Otherwise a rollback or a reorganisation has dropped"
    } else {
        "a rollback or a reorganisation has dropped"
    };
    format!(
        "{cause} the archive's last blocks, so export the whole chain to a new file: `synod chain export {} {}`",
        shell_quote(folder.display()),
        shell_quote(unused.display())
    )
}

impl fmt::Display for StoredChainReport<Exported> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Exported { blocks, first, last, bytes, .. } = self.0;
        if last < first {
            return write!(formatter, "the archive is empty: this node has no settled block from {first} on");
        }
        let written = count(blocks, "block");
        let size = bytes as f64 / 1e6;
        write!(formatter, "wrote {written}; the archive has blocks {first} to {last}, in {size:.1} MB")
    }
}

impl Import {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let folder = resolve_data_directory(&self.folder, context)?;
        let progress = context.output.progress("opening the node's chain");
        let imported = write_and_restore_owner(&folder, || {
            import_chain(&folder, &self.archives, &progress_reporter(&progress))
                .map_err(|error| failure(&error))
        })?;
        drop(progress);
        if imported.votes_outdated {
            context.output.warning(
                "this data directory is a restored copy: the member has signed blocks that the copy \
                 never held. Its vote journal was moved to votes.outdated, so the node follows the \
                 chain without voting until you run `synod validator rejoin`",
            );
        }
        if imported.lacks_beginning && imported.newer > 0 {
            context.output.warning(format_args!("{LACKS_BEGINNING}: {ADD_FIRST_ARCHIVE}"));
        }
        let imported = StoredChainReport(imported);
        context.output.result(&imported);
        require_complete_import(&imported.0)
    }
}

const LACKS_BEGINNING: &str = "older blocks can be restored only starting at block 1";
const ADD_FIRST_ARCHIVE: &str = "add the archive that begins there";

/// Fails if an archive was truncated, or if the archives could restore nothing.
fn require_complete_import(imported: &Imported) -> Outcome<()> {
    let incomplete = |message| Failure::new(Exit::Verification, codes::INCOMPLETE_ARCHIVE, message);
    let use_other_copy = "`synod chain check ARCHIVE` shows what an archive holds; use another copy of the archive, or \
                          export to it again, and repeat the import";
    if imported.is_cut {
        let message = "an archive is truncated, so the blocks at its end were not imported";
        return Err(incomplete(message).hint(use_other_copy));
    }
    if imported.height == Height(0) {
        return Err(incomplete("the archives hold no block").hint(use_other_copy));
    }
    if imported.lacks_beginning && imported.newer == 0 {
        return Err(incomplete(LACKS_BEGINNING).hint(ADD_FIRST_ARCHIVE));
    }
    Ok(())
}

impl fmt::Display for StoredChainReport<Imported> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Imported { newer, older, base_height, height, .. } = self.0;
        let older = if older > 0 { format!(" and {}", count(older, "older one")) } else { String::new() };
        write!(
            formatter,
            "imported {}{older}; the node has blocks {} to {height}",
            count(newer, "new block"),
            base_height.0 + 1
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_export_fails_with_both_remedies_if_isolation_withholds_blocks() {
        assert!(require_nothing_withheld(0).is_ok());
        let failure = require_nothing_withheld(1).expect_err("a block is withheld");
        let hint = failure.next_step().unwrap_or_default();
        assert!(hint.contains("reconnect") && hint.contains("p2p.solo"), "{hint}");
        assert!(synod_types::mutant::with("export-hides-isolation", || require_nothing_withheld(1)).is_ok());
    }
}
