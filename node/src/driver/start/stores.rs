//! Opens the snapshots and the ledger on a whole block log.

use std::sync::Arc;

use synod_ledger::history::LoggedHistory;
use synod_ledger::log::blocks::BlockLog;
use synod_ledger::snapshot::{Base, BeginError, Snapshots, begin_above};
use synod_ledger::{Alarm, IndexFound, Ledger, Options};
use synod_types::{Genesis, Header, Height};

use super::{NodeError, random};
use crate::config::Config;
use crate::driver::stop::Stop;
use crate::driver::storage::disk::{NodeDisk, open_disk};
use crate::driver::storage::history::SharedBlocks;

/// The opened stores.
pub(in crate::driver) struct Stores {
    /// The ledger.
    pub(in crate::driver) ledger: Ledger<SharedBlocks<NodeDisk>>,
    /// Every block in the log.
    pub(in crate::driver) blocks: SharedBlocks<NodeDisk>,
    /// State snapshots for nodes that join late. Only committees have them, because only their heights are
    /// final.
    pub(in crate::driver) snapshots: Option<Arc<Snapshots<NodeDisk>>>,
}

/// Opens what a node keeps beside its block log, then the ledger.
pub(in crate::driver) fn open_stores(
    config: &Config,
    genesis: &Genesis,
    log: BlockLog<NodeDisk>,
    headers: &mut Vec<Header>,
    stop: &Stop,
) -> Result<Stores, NodeError> {
    replay(config, genesis, log, headers, stop, synod_ledger::Progress::default())
}

/// As [`open_stores`], and reports how far the replay is.
pub(super) fn replay(
    config: &Config,
    genesis: &Genesis,
    mut log: BlockLog<NodeDisk>,
    headers: &mut Vec<Header>,
    stop: &Stop,
    on_progress: synod_ledger::Progress,
) -> Result<Stores, NodeError> {
    let snapshots = match genesis.ordering.has_committee() {
        true => Some(Arc::new(open_snapshots(config, genesis, &mut log, headers)?)),
        false => None,
    };
    let base = log.base()?.zip(snapshots.as_ref()).and_then(|(base, snapshots)| Base::at(snapshots, base));
    let blocks = SharedBlocks::new(LoggedHistory::new(log, genesis));
    let stop = stop.clone();
    let options = Options {
        index: Some(config.folder.join("index")),
        base,
        on_progress,
        // After an error sled's memory may be half changed. Only a restart, which rebuilds the index, is safe
        // (STO-5).
        on_index_failure: Alarm::new(move |error| stop.fail(format!("index/: {error}"))),
        ..Options::new(random()?)
    };
    let (ledger, report) = Ledger::open(genesis.clone(), blocks.clone(), options)?;
    if let IndexFound::Rebuilt { reason } = &report.index {
        tracing::warn!(%reason, "the index was unusable: it was moved to index.aside and rebuilt");
    }
    tracing::info!(?report, "the state is rebuilt");
    Ok(Stores { ledger, blocks, snapshots })
}

/// Opens the snapshots. A log without blocks begins at the highest one.
fn open_snapshots(
    config: &Config,
    genesis: &Genesis,
    log: &mut BlockLog<NodeDisk>,
    headers: &mut Vec<Header>,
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
                "this node began at a snapshot, but sync.full_history asks for the whole chain: remove \
                 blocks/, index/ and snapshots/, and the node fetches it"
            );
        }
        return Ok(snapshots);
    }
    let has_no_blocks = log.tip().is_none() || log.tip() == log.base()?;
    if has_no_blocks && let Some(begun) = begin_above(&snapshots, log)? {
        headers.clear();
        tracing::info!(height = %begun.height(), block = %begun.hash(), "this node's chain begins at a \
                                                                         snapshot");
    }
    Ok(snapshots)
}
