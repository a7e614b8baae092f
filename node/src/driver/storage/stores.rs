//! Opens the snapshots and the ledger on top of an intact block log.

use std::sync::Arc;

use synod_ledger::block_log::LoggedHistory;
use synod_ledger::snapshot::{Bases, SnapshotError, Snapshots, Untrue};
use synod_ledger::{Alarm, DiscardNotice, Floor, IndexFound, Ledger, OpenError, Options};
use synod_log::blocks::{BlockLog, Tip};
use synod_types::{Genesis, Height};

use super::block_log::SharedBlocks;
use super::disk::{NodeDisk, open_disk};
use super::floor;
use crate::config::Config;
use crate::driver::clock::Clock;
use crate::driver::error::{NodeError, random_bytes};
use crate::driver::stop::StopHandle;

/// The name of the ledger index's directory. `INDEX_COPY` is the temporary index that an import builds.
pub(crate) const INDEX: &str = "index";
pub(crate) const INDEX_COPY: &str = "index.copy";
/// The number of blocks between ledger checkpoints, unless the blocks are large. Checkpoints are infrequent
/// because each syncs two files.
const CHECKPOINT_BLOCKS: usize = 256;

type Blocks = SharedBlocks<NodeDisk>;

/// A node's opened ledger, block log and snapshot store.
pub(crate) struct Stores {
    /// The ledger, with its state at the tip of the block log.
    pub(crate) ledger: Ledger<Blocks>,
    /// The block log, including reverted blocks.
    pub(crate) blocks: Blocks,
    /// The state snapshots. Under a committee, they are also served to newly joining nodes.
    pub(crate) snapshots: Arc<Snapshots<NodeDisk>>,
}

/// Opens the snapshot store and the ledger on top of an open block log.
pub(crate) fn open_stores(
    config: &Config,
    genesis: &Genesis,
    log: BlockLog<NodeDisk>,
    stop: &StopHandle,
) -> Result<Stores, NodeError> {
    replay(config, genesis, log, stop, synod_ledger::Progress::default())
}

/// Opens the snapshot store and the ledger like [`open_stores`], and reports the progress of replaying
/// blocks.
pub(in crate::driver) fn replay(
    config: &Config,
    genesis: &Genesis,
    mut log: BlockLog<NodeDisk>,
    stop: &StopHandle,
    on_progress: synod_ledger::Progress,
) -> Result<Stores, NodeError> {
    let stored = floor::read(&config.folder);
    let stop = stop.clone();
    let (snapshots, damaged) = open_snapshots(config, genesis)?;
    begin_at_snapshot(config, genesis, &snapshots, &mut log, stored)?;
    let blocks = SharedBlocks::new(LoggedHistory::new(log, genesis));
    let floor = stored.unwrap_or_else(|| floor::allowed(&config.storage, &blocks, Clock::start().wall()));
    let ledger = open_ledger_over_blocks(config, genesis, &blocks, INDEX, |options| Options {
        floor: Some(floor),
        snapshots: Bases::of(&snapshots),
        on_progress,
        // After an error, sled's in-memory state may be inconsistent. Only a restart, which rebuilds the
        // index, is safe (STO-5).
        on_index_failure: Alarm::new(move |error| stop.fail(format!("index/: {error}"))),
        ..options
    })?;
    let reader = ledger.reader();
    let lowered =
        Floor { blocks: floor.blocks.min(reader.base()), state: floor.state.min(reader.state_base()) };
    floor::write(&config.folder, lowered.at_least(blocks.base_height().unwrap_or_default()))?;
    // Remove damaged snapshots only now that the ledger has confirmed the genesis.
    damaged.into_iter().try_for_each(|height| snapshots.remove(height)).map_err(NodeError::Snapshots)?;
    Ok(Stores { ledger, blocks, snapshots })
}

/// Opens a ledger whose index is in the subdirectory `index` of the data directory. `adjust` may change the
/// ledger's options.
pub(crate) fn open_ledger(
    config: &Config,
    genesis: &Genesis,
    log: BlockLog<NodeDisk>,
    index: &str,
    adjust: impl FnOnce(Options) -> Options,
) -> Result<(Ledger<Blocks>, Blocks), NodeError> {
    let blocks = SharedBlocks::new(LoggedHistory::new(log, genesis));
    Ok((open_ledger_over_blocks(config, genesis, &blocks, index, adjust)?, blocks))
}

fn open_ledger_over_blocks(
    config: &Config,
    genesis: &Genesis,
    blocks: &Blocks,
    index: &str,
    adjust: impl FnOnce(Options) -> Options,
) -> Result<Ledger<Blocks>, NodeError> {
    let options = adjust(Options {
        threads: config.threads(),
        index: Some(config.folder.join(index)),
        checkpoint_every: CHECKPOINT_BLOCKS,
        cache_bytes: config.storage.cache_bytes(),
        // A rebuild can take hours, or be interrupted after the evidence is gone, so the reason is logged first.
        on_discard: DiscardNotice::new(|reason| {
            tracing::warn!(%reason, "the index is unusable: the node discards it, and rebuilds it from the blocks");
        }),
        ..Options::new(random_bytes()?)
    });
    let (ledger, report) = Ledger::open(genesis.clone(), blocks.clone(), options)?;
    if matches!(report.index, IndexFound::Rebuilt { .. }) {
        tracing::info!("the index was rebuilt");
    }
    if ledger.reader().has_old_account_format() {
        tracing::warn!(
            "the disk has too little space to convert index/accounts/ to a faster format: free some \
             space, and restart the node"
        );
    }
    tracing::debug!(height = %report.height, replayed_from = %report.replayed_from, "the state is rebuilt");
    Ok(ledger)
}

/// Opens the snapshot store. Also returns the heights of the snapshots whose manifests are damaged.
fn open_snapshots(
    config: &Config,
    genesis: &Genesis,
) -> Result<(Arc<Snapshots<NodeDisk>>, Vec<Height>), NodeError> {
    let disk = open_disk(&config.folder.join("snapshots"), config.storage.sync)?;
    let (snapshots, damaged) = Snapshots::open(disk, genesis).map_err(NodeError::Snapshots)?;
    // A wrong genesis.json must not cause all snapshots to be treated as damaged and removed.
    let is_foreign = |error: &_| matches!(error, SnapshotError::Untrue { reason: Untrue::OtherNetwork, .. });
    if snapshots.newest().is_none() && damaged.iter().any(is_foreign) {
        return Err(NodeError::Ledger(OpenError::OtherNetwork));
    }
    let damaged = damaged.into_iter().filter_map(|error| {
        tracing::warn!(%error, "a snapshot is damaged and is not used");
        if let SnapshotError::Untrue { height, .. } = error { Some(height) } else { None }
    });
    Ok((Arc::new(snapshots), damaged.collect()))
}

/// If the block log is empty and old blocks are recorded as pruned, makes the log start at a local snapshot
/// instead of the genesis. Prefers the newest snapshot at or below the pruned height, so that every block
/// that the node should keep is fetched again. A higher snapshot is used only if pruning is enabled.
fn begin_at_snapshot(
    config: &Config,
    genesis: &Genesis,
    snapshots: &Snapshots<NodeDisk>,
    log: &mut BlockLog<NodeDisk>,
    floor: Option<Floor>,
) -> Result<(), NodeError> {
    if config.sync.full_history {
        if let Some(base) = log.base()?.filter(|base| base.height > Height(0)) {
            tracing::warn!(
                base = %base.height,
                "this node began at a snapshot, but sync.full_history asks for the whole chain: fill it in with \
                 `synod chain import`; or, if a peer has the whole chain, move blocks/, index/ and snapshots/ away, and \
                 the node fetches it"
            );
        }
        return Ok(());
    }
    // An earlier release fetched snapshots without writing the `floor` file.
    let unknown = Height(if genesis.ordering.has_committee() { u64::MAX } else { 0 });
    let floor = floor.map_or(unknown, |floor| floor.blocks);
    let tip = log.tip().map_or(Height(0), |tip| tip.height);
    if floor <= tip || log.tip() != log.base()? {
        return Ok(());
    }
    let mut all = snapshots.manifests();
    all.retain(|manifest| manifest.height() > tip && (manifest.height() <= floor || config.storage.prunes()));
    // Prefer snapshots at or below the floor, and among those the closest.
    all.sort_by_key(|manifest| (manifest.height() > floor, manifest.height().0.abs_diff(floor.0)));
    if let Some(begun) = all.iter().find(|manifest| snapshots.verify(manifest.height()).is_ok()) {
        log.restart(Tip { height: begun.height(), hash: begun.hash() })?;
        log.commit()?;
        tracing::info!(height = %begun.height(), block = %begun.hash(), "this node's chain begins at a snapshot");
    }
    Ok(())
}
