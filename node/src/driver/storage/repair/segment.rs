//! Mends a sealed segment with blocks from peers. No good block is cut for it.
//!
//! The segment is written again byte for byte. That is impossible if a lost frame held a block that has left the chain, or a
//! rewind, or if its table is lost, too. Then the chain from that segment on is copied into a second log, which shares the older
//! files. The next start adds the blocks that have come since, and puts the copy in the log's place.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use synod_ledger::disk::{Folders, RealFolders};
use synod_ledger::history::header_of;
use synod_ledger::log::LogError;
use synod_ledger::log::blocks::{
    Fetched, OpenedBlocks, Tip, begin_copy, forget_replaced, mend_segment, replace_by_copy,
};
use synod_ledger::{BlockHistory, LoggedHistory};
use synod_types::{Block, Genesis, Height};

use super::Peers;
use super::peers::Refetch;
use crate::config::Config;
use crate::driver::start::NodeError;
use crate::driver::storage::disk::{NodeDisk, rename_durably};
use crate::driver::storage::history::{BLOCKS, SharedBlocks};
use crate::driver::storage::jobs::Failed;
use crate::driver::storage::open::open_log;
use crate::driver::storage::space;

/// A copy that waits for the next start.
const MENDED: &str = "blocks.mended";
/// A copy commits about this many bytes together.
const GROUP_BYTES: usize = 1 << 20;

pub(in crate::driver) enum Mended {
    InPlace,
    /// The log must be opened again.
    InCopy,
}

/// Checks a sealed segment and its table, and mends what is damaged.
pub(in crate::driver) fn mend(
    config: &Config,
    genesis: &Genesis,
    blocks: &SharedBlocks<NodeDisk>,
    segment: u32,
    peers: &Peers,
) -> Result<Mended, Failed> {
    let shelf = blocks.shelf().expect("a node's block log has a shelf");
    let Some(summary) = shelf.summary(segment).filter(|_| segment >= shelf.floor().segment) else {
        return Ok(Mended::InPlace);
    };
    if let Ok(table) = shelf.check(&summary) {
        table.iter().try_for_each(|table| shelf.replace_table(&summary, table))?;
        return Ok(Mended::InPlace);
    }
    space::ask_for(&config.folder, summary.bytes.into())?;
    let (mut refetch, mut has_left, mut wanted) = (Refetch::new(peers, genesis), false, Height(0));
    let mended = mend_segment(&shelf, &summary, &mut |height, head| {
        let header = header_of(head).ok()?;
        (wanted, has_left) = (height, blocks.header_at(height).ok()? != Some(header));
        let bytes = (!has_left).then(|| refetch.block(height, &header))??.to_bytes().into();
        Some(Fetched { block: Tip { height, hash: header.hash() }, parent: header.parent, bytes })
    });
    let lost_headers = match mended {
        Ok(true) => {
            tracing::warn!(segment, "an old segment was damaged, and was fetched again");
            return Ok(Mended::InPlace);
        }
        Ok(false) if !has_left => return Err(not_sent(wanted)),
        Ok(false) | Err(LogError::WrongRepair { .. }) => BTreeMap::new(),
        Err(LogError::Unreadable { .. }) => {
            refetch.headers_in(&summary).ok_or_else(|| not_sent(Height(summary.low)))?
        }
        Err(error) => return Err(error.into()),
    };
    // The copy goes on from the segment before, which must be whole.
    if segment > 0 && matches!(mend(config, genesis, blocks, segment - 1, peers)?, Mended::InCopy) {
        return Ok(Mended::InCopy);
    }
    let mut fetch = |height| {
        let header =
            blocks.header_at(height).ok().flatten().or_else(|| lost_headers.get(&height).copied())?;
        refetch.block(height, &header)
    };
    space::ask_for(&config.folder, u64::from(shelf.seam().segment - segment + 4) * u64::from(summary.bytes))?;
    let copy = begin_copy(&RealFolders(config.folder.clone()), BLOCKS)?;
    share_below(&config.folder.join(BLOCKS), &config.folder.join(&copy), segment)?;
    let goes_on = || !peers.stop.is_stopping();
    catch_up(open(config, genesis, &copy)?, blocks, &mut fetch, &goes_on)?;
    rename_durably(&config.folder.join(copy), &config.folder.join(MENDED))?;
    tracing::warn!(
        segment,
        "an old segment was damaged: the chain was copied, without the blocks that had left it"
    );
    Ok(Mended::InCopy)
}

/// Replaces the log by a mended copy, if there is one. The log must be closed.
pub(in crate::driver) fn adopt_copy(config: &Config, genesis: &Genesis) -> Result<(), NodeError> {
    let (home, mended) = (RealFolders(config.folder.clone()), config.folder.join(MENDED));
    if !mended.is_dir() {
        return Ok(());
    }
    let complete =
        || catch_up(open(config, genesis, MENDED)?, &open(config, genesis, BLOCKS)?, &mut |_| None, &|| true);
    if let Err(error) = complete() {
        tracing::warn!(%error, "the mended copy of the block log cannot be used, and is made again");
        return home.remove_folder(MENDED).map_err(|error| NodeError::BlockLog(error.into()));
    }
    super::cut::keep_earlier_aside(config)?;
    rename_durably(&mended, &config.folder.join(begin_copy(&home, BLOCKS)?))?;
    replace_by_copy(&home, BLOCKS)?;
    Ok(forget_replaced(&home, BLOCKS)?)
}

fn not_sent(height: Height) -> Failed {
    format!("block {height} is damaged, and no connected peer has sent it").into()
}

fn open(config: &Config, genesis: &Genesis, name: &str) -> Result<SharedBlocks<NodeDisk>, Failed> {
    match open_log(config, genesis, name, &mut |_| {})? {
        OpenedBlocks::Whole(log, _) => Ok(SharedBlocks::new(LoggedHistory::new(log, genesis))),
        OpenedBlocks::Damaged(_) => Err("another segment is damaged, too".into()),
    }
}

/// Makes a log of the segments below one. Files that never change again are linked.
fn share_below(log: &Path, copy: &Path, segment: u32) -> std::io::Result<()> {
    let duplicate = |name: &str| {
        fs::copy(log.join(name), copy.join(name)).and_then(|_| fs::File::open(copy.join(name))?.sync_all())
    };
    fs::create_dir(copy)?;
    for entry in fs::read_dir(log)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let number = name.split_once('.').and_then(|(number, _)| number.parse::<u32>().ok());
        let Some(number) = number.filter(|number| *number < segment) else { continue };
        if number + 1 == segment || fs::hard_link(log.join(&name), copy.join(&name)).is_err() {
            duplicate(&name)?;
        }
    }
    // The marker comes last, because pruning may have removed segments meanwhile.
    ["shelf", "marker"].into_iter().try_for_each(duplicate)?;
    fs::File::open(copy)?.sync_all()
}

/// Gives `copy` the chain of `log`. `fetch` supplies the blocks that cannot be read there.
fn catch_up(
    mut copy: SharedBlocks<NodeDisk>,
    log: &SharedBlocks<NodeDisk>,
    fetch: &mut dyn FnMut(Height) -> Option<Block>,
    goes_on: &dyn Fn() -> bool,
) -> Result<(), Failed> {
    let base = log.base_height().unwrap_or_default();
    let (mut shared, mut staged) = (copy.height().min(log.height()).max(base), 0);
    while shared > base && copy.header_at(shared)? != log.header_at(shared)? {
        shared.0 -= 1;
    }
    if shared < copy.height() {
        copy.rewind(shared)?;
    }
    for height in (shared.0 + 1..=log.height().0).map(Height) {
        goes_on().then_some(()).ok_or("the node stops")?;
        let block = log.block_at(height).ok().flatten().or_else(|| fetch(height));
        let block = block.ok_or_else(|| not_sent(height))?;
        copy.append(&block)?;
        staged += block.to_bytes().len();
        if staged > GROUP_BYTES {
            copy.commit().and_then(|_| copy.shelve())?;
            staged = 0;
        }
    }
    Ok(copy.commit().map(drop)?)
}
