//! Opens the snapshots and the ledger on a whole block log.

use std::sync::Arc;

use synod_ledger::history::LoggedHistory;
use synod_ledger::log::blocks::BlockLog;
use synod_ledger::snapshot::{Bases, BeginError, Snapshots, begin_above};
use synod_ledger::{Alarm, IndexFound, Ledger, Options};
use synod_types::{Genesis, Height};

use super::{NodeError, random};
use crate::config::Config;
use crate::driver::stop::Stop;
use crate::driver::storage::disk::{NodeDisk, open_disk};
use crate::driver::storage::history::SharedBlocks;

/// The index's folder, and that of one that an import is making.
pub(in crate::driver) const INDEX: &str = "index";
pub(in crate::driver) const INDEX_COPY: &str = "index.copy";
/// A checkpoint syncs two files, so it is written for this many blocks, unless they are large.
const CHECKPOINT_BLOCKS: usize = 256;

type Blocks = SharedBlocks<NodeDisk>;

/// The opened stores.
pub(in crate::driver) struct Stores {
    /// The ledger.
    pub(in crate::driver) ledger: Ledger<Blocks>,
    /// Every block in the log.
    pub(in crate::driver) blocks: Blocks,
    /// Snapshots of the state. Those of a committee are also for nodes that join late.
    pub(in crate::driver) snapshots: Arc<Snapshots<NodeDisk>>,
}

/// Opens what a node keeps beside its block log, then the ledger.
pub(in crate::driver) fn open_stores(
    config: &Config,
    genesis: &Genesis,
    log: BlockLog<NodeDisk>,
    stop: &Stop,
) -> Result<Stores, NodeError> {
    replay(config, genesis, log, stop, synod_ledger::Progress::default())
}

/// As [`open_stores`], and reports how far the replay is.
pub(super) fn replay(
    config: &Config,
    genesis: &Genesis,
    mut log: BlockLog<NodeDisk>,
    stop: &Stop,
    on_progress: synod_ledger::Progress,
) -> Result<Stores, NodeError> {
    let (snapshots, stop) = (Arc::new(open_snapshots(config, genesis, &mut log)?), stop.clone());
    let (ledger, blocks) = open_ledger(config, genesis, log, INDEX, |options| Options {
        snapshots: Bases::of(&snapshots),
        on_progress,
        // After an error sled's memory may be half changed. Only a restart, which rebuilds the index, is safe
        // (STO-5).
        on_index_failure: Alarm::new(move |error| stop.fail(format!("index/: {error}"))),
        ..options
    })?;
    Ok(Stores { ledger, blocks, snapshots })
}

/// Opens a ledger with its index in this folder of the node's. `adjust` may change its options.
pub(in crate::driver) fn open_ledger(
    config: &Config,
    genesis: &Genesis,
    log: BlockLog<NodeDisk>,
    index: &str,
    adjust: impl FnOnce(Options) -> Options,
) -> Result<(Ledger<Blocks>, Blocks), NodeError> {
    let blocks = SharedBlocks::new(LoggedHistory::new(log, genesis));
    let options = adjust(Options {
        index: Some(config.folder.join(index)),
        checkpoint_every: CHECKPOINT_BLOCKS,
        cache_bytes: config.storage.cache_bytes(),
        ..Options::new(random()?)
    });
    let (ledger, report) = Ledger::open(genesis.clone(), blocks.clone(), options)?;
    if let IndexFound::Rebuilt { reason } = &report.index {
        tracing::warn!(%reason, "the index was unusable, and was made again");
    }
    tracing::info!(?report, "the state is rebuilt");
    Ok((ledger, blocks))
}

/// Opens the snapshots. A committee's log without blocks begins at the highest one.
fn open_snapshots(
    config: &Config,
    genesis: &Genesis,
    log: &mut BlockLog<NodeDisk>,
) -> Result<Snapshots<NodeDisk>, NodeError> {
    let disk = open_disk(&config.folder.join("snapshots"), config.storage.sync)?;
    let (snapshots, damaged) = Snapshots::open(disk, genesis).map_err(BeginError::from)?;
    for error in damaged {
        tracing::warn!(%error, "a snapshot is damaged and is not used");
    }
    if config.sync.full_history {
        if let Some(base) = log.base()?.filter(|base| base.height > Height(0)) {
            tracing::warn!(
                base = %base.height,
                "this node began at a snapshot, but sync.full_history asks for the whole chain: fill it in with \
                 `synod chain import`; or remove blocks/, index/ and snapshots/, and the node fetches it"
            );
        }
        return Ok(snapshots);
    }
    let has_no_blocks = log.tip().is_none() || log.tip() == log.base()?;
    if genesis.ordering.has_committee()
        && has_no_blocks
        && let Some(begun) = begin_above(&snapshots, log)?
    {
        tracing::info!(height = %begun.height(), block = %begun.hash(), "this node's chain begins at a snapshot");
    }
    Ok(snapshots)
}
