//! The settings of a running ledger: the size of its window, its cache, and the location of its index.

use std::path::PathBuf;
use std::sync::Arc;

use synod_types::{Header, Height};

use crate::index::home::{Home, SimulatedIndex};
use crate::index::writer::Writer;
use crate::index::{Floor, Index};
use crate::recent::Extent;
use crate::snapshot::{Base, Bases};
use crate::store::Alarm;

/// With an index, the window and a checkpoint also end at these weights. A start replays the window and two checkpoints
/// at most.
const WINDOW_WEIGHT: usize = 16 << 20;
const CHECKPOINT_WEIGHT: usize = 32 << 20;

/// How a ledger is run.
#[derive(Debug, Clone)]
pub struct Options {
    /// How many blocks can be rewound in memory. With an index they are fewer if they are large.
    pub layers: usize,
    /// A checkpoint is written when this many blocks have left the window, or fewer large ones.
    pub checkpoint_every: usize,
    /// The folder for checkpoints and indexes. Without it, the ledger replays its log at every start, and
    /// finds only the transactions and receipts of the window.
    pub index: Option<PathBuf>,
    /// An index on a simulated machine, in place of the folder.
    #[doc(hidden)]
    pub simulated: Option<SimulatedIndex>,
    /// The memory for accounts, slots, code and the state tree, in bytes. Without an index all of them are in memory.
    pub cache_bytes: usize,
    /// Further snapshots. Lost accounts are made again from the newest one.
    pub snapshots: Bases,
    /// The snapshot at which the block log begins, if it does not begin at genesis.
    pub base: Option<Base>,
    /// How far down the tables must reach. Without it, the past begins wherever they do.
    pub floor: Option<Floor>,
    /// Called with the index's first failure. The index is not used afterwards. The caller must stop the
    /// ledger, and the next start rebuilds the index (STO-5).
    pub on_index_failure: Alarm,
    /// Reports the progress of replays, when the ledger opens and when it rewinds below its window.
    pub on_progress: Progress,
    /// Random bytes for checking signatures in batches.
    pub seed: [u8; 32],
}

/// The shares of the cache, in bytes.
pub(crate) struct Cache {
    pub(crate) state: usize,
    pub(crate) tree: usize,
    pub(crate) pages: usize,
}

impl Options {
    /// The default size of the cache.
    pub const CACHE_BYTES: usize = 256 << 20;
    /// 256 layers and a checkpoint for every 64 blocks, without an index.
    pub fn new(seed: [u8; 32]) -> Self {
        Self {
            layers: 256,
            checkpoint_every: 64,
            index: None,
            simulated: None,
            cache_bytes: Self::CACHE_BYTES,
            snapshots: Bases::default(),
            base: None,
            floor: None,
            on_index_failure: Alarm::default(),
            on_progress: Progress::default(),
            seed,
        }
    }

    pub(crate) fn cache(&self) -> Cache {
        let eighth = self.cache_bytes / 8;
        Cache { state: 2 * eighth, tree: 2 * eighth, pages: 4 * eighth }
    }

    pub(crate) fn home(&self) -> Option<&dyn Home> {
        self.simulated.as_ref().map(|home| home as _).or(self.index.as_ref().map(|home| home as _))
    }

    pub(crate) fn window(&self) -> Extent {
        Extent { blocks: self.layers, weight: if self.home().is_some() { WINDOW_WEIGHT } else { usize::MAX } }
    }

    pub(crate) fn writer(&self, index: &Arc<Index>) -> Writer {
        let every = Extent { blocks: self.checkpoint_every, weight: CHECKPOINT_WEIGHT };
        Writer::start(index, every, self.simulated.is_none())
    }

    pub(crate) fn all_snapshots(&self) -> impl Iterator<Item = Base> {
        self.base.clone().into_iter().chain(self.snapshots.list())
    }

    /// A header that a snapshot has for `BLOCKHASH`.
    pub(crate) fn header_in_snapshots(&self, height: Height) -> Option<Header> {
        self.all_snapshots().find_map(|snapshot| snapshot.manifest.header_at(height).copied())
    }
}

/// Reports how far a replay is: the block that it has reached, and the last block.
#[derive(Clone, Default)]
pub struct Progress(Option<Arc<dyn Fn(Height, Height) + Send + Sync>>);

impl Progress {
    /// Calls `tell` for every replayed block.
    pub fn new(tell: impl Fn(Height, Height) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(tell)))
    }

    pub(crate) fn tell(&self, reached: Height, last: Height) {
        if let Some(tell) = &self.0 {
            tell(reached, last);
        }
    }
}

impl std::fmt::Debug for Progress {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Progress")
    }
}
