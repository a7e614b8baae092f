//! The settings of a running ledger: the size of its window, its cache, and the location of its index.

use std::num::NonZero;
use std::path::PathBuf;
use std::sync::Arc;

use synod_types::{Header, Height};

use crate::index::home::{Home, SimulatedIndex};
use crate::index::writer::Writer;
use crate::index::{Floor, Index};
use crate::open_report::Unusable;
use crate::recent::Extent;
use crate::snapshot::{Base, Bases};
use crate::store::Alarm;

/// The maximum total weight (estimated replay cost) of the recent blocks that are held in memory before they
/// are passed to the on-disk index.
///
/// This limit and `CHECKPOINT_WEIGHT` bound the startup time, because a restart replays at most these recent
/// blocks and the blocks of two unwritten checkpoints.
const WINDOW_WEIGHT: usize = 16 << 20;
const CHECKPOINT_WEIGHT: usize = 32 << 20;
/// The greatest weight that a restart replays.
pub(crate) const REPLAY_WEIGHT: usize = WINDOW_WEIGHT + 2 * CHECKPOINT_WEIGHT;

/// The settings for opening and running a ledger.
#[derive(Debug, Clone)]
pub struct Options {
    /// The number of recent blocks that can be rewound in memory. With an index, fewer blocks are kept if
    /// they are large.
    pub layers: usize,
    /// The number of blocks between two writes of the state to the on-disk index (checkpoints). Large blocks
    /// trigger a checkpoint sooner.
    pub checkpoint_every: usize,
    /// The directory for checkpoints and index tables. If `None`, the ledger replays the whole log at every
    /// startup, and can look up only recent transactions and receipts.
    pub index: Option<PathBuf>,
    /// A simulated disk that stores the index instead of the `index` directory.
    pub simulated: Option<SimulatedIndex>,
    /// The cache size for accounts, storage slots, code, the state tree and decoded blocks, in bytes. Without an
    /// index, the whole state stays in memory.
    pub cache_bytes: usize,
    /// The number of threads that prefetch a large state, and the most threads that hash one block's changes.
    /// The default is the number of available cores.
    pub threads: usize,
    /// The available state snapshots, other than the snapshot at which the block log begins (`base`). If the
    /// account database is lost, it is rebuilt from the newest snapshot.
    pub snapshots: Bases,
    /// The snapshot at which the block log begins, if it does not begin at genesis.
    pub base: Option<Base>,
    /// The heights up to which history was deliberately pruned. Index tables that are missing above these
    /// heights count as lost, and are rebuilt. If `None`, the history starts at the oldest existing table.
    pub floor: Option<Floor>,
    /// The callback for the index's first failure, after which the index is unusable. The caller must stop
    /// the ledger, and the next startup rebuilds the index (STO-5).
    pub on_index_failure: Alarm,
    /// The callback for an unusable index, which is called before the index is discarded and rebuilt.
    pub on_discard: DiscardNotice,
    /// The callback that reports the progress of block replays, at startup and during deep rewinds.
    pub on_progress: Progress,
    /// The random seed for batch signature verification.
    pub seed: [u8; 32],
}

impl Options {
    /// The default cache size, in bytes.
    pub const CACHE_BYTES: usize = 256 << 20;
    /// Returns the default options: 256 rewindable blocks, a checkpoint every 64 blocks, and no on-disk
    /// index.
    pub fn new(seed: [u8; 32]) -> Self {
        Self {
            layers: 256,
            checkpoint_every: 64,
            index: None,
            simulated: None,
            cache_bytes: Self::CACHE_BYTES,
            threads: std::thread::available_parallelism().map_or(1, NonZero::get),
            snapshots: Bases::default(),
            base: None,
            floor: None,
            on_index_failure: Alarm::default(),
            on_discard: DiscardNotice::default(),
            on_progress: Progress::default(),
            seed,
        }
    }

    pub(crate) fn index_location(&self) -> Option<&dyn Home> {
        self.simulated.as_ref().map(|home| home as _).or(self.index.as_ref().map(|home| home as _))
    }

    pub(crate) fn recent_block_limits(&self) -> Extent {
        Extent {
            blocks: self.layers,
            weight: if self.index_location().is_some() { WINDOW_WEIGHT } else { usize::MAX },
        }
    }

    pub(crate) fn start_index_writer(&self, index: &Arc<Index>) -> Writer {
        let every = Extent { blocks: self.checkpoint_every, weight: CHECKPOINT_WEIGHT };
        Writer::start(index, every, self.simulated.is_none())
    }

    pub(crate) fn all_snapshots(&self) -> impl Iterator<Item = Base> {
        self.base.clone().into_iter().chain(self.snapshots.list())
    }

    /// Looks up the block header at `height` in the state snapshots. Each snapshot includes the headers
    /// before its block, because the `BLOCKHASH` opcode needs them.
    pub(crate) fn header_in_snapshots(&self, height: Height) -> Option<Header> {
        self.all_snapshots().find_map(|snapshot| snapshot.manifest.header_at(height).copied())
    }
}

/// A callback that reports the progress of a block replay, with the current and the final height.
#[derive(Clone, Default)]
pub struct Progress(Option<Arc<dyn Fn(Height, Height) + Send + Sync>>);

impl Progress {
    /// Creates a progress reporter that calls `callback` after every replayed block.
    pub fn new(callback: impl Fn(Height, Height) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(callback)))
    }

    pub(crate) fn report(&self, reached: Height, last: Height) {
        if let Some(callback) = &self.0 {
            callback(reached, last);
        }
    }
}

impl std::fmt::Debug for Progress {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Progress")
    }
}

/// A callback that receives the reason why stored index data is about to be discarded.
#[derive(Clone)]
pub struct DiscardNotice(Arc<dyn Fn(&Unusable) + Send + Sync>);

impl DiscardNotice {
    /// Creates a callback that passes each reason to `report`.
    pub fn new(report: impl Fn(&Unusable) + Send + Sync + 'static) -> Self {
        Self(Arc::new(report))
    }

    pub(crate) fn report(&self, reason: &Unusable) {
        (self.0)(reason);
    }
}

impl Default for DiscardNotice {
    fn default() -> Self {
        Self::new(|_| {})
    }
}

impl std::fmt::Debug for DiscardNotice {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("DiscardNotice")
    }
}
