//! Starts the ledger from the newest valid checkpoint, or from genesis, and replays the log after it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, RwLock};

use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use synod_types::{BlockHash, Genesis, Header, Height};
use synod_vm::Vm;

use crate::chain::{Ledger, UNPOISONED};
use crate::execution::{Beginning, Rules};
use crate::history::BlockHistory;
use crate::index::home::{Home, SimulatedIndex};
use crate::index::writer::Writer;
use crate::index::{Broken, Index};
use crate::recent::Extent;
use crate::replay::{Replayed, Source};
use crate::snapshot::{Base, Bases, SnapshotError};
use crate::store::{Alarm, StoreError};

/// With an index, the window and a checkpoint also end at these weights. A start replays the window and two checkpoints
/// at most.
const WINDOW_WEIGHT: usize = 16 << 20;
const CHECKPOINT_WEIGHT: usize = 32 << 20;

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

/// The heights up to which the past was given up on purpose. Whatever is missing above them is damage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Floor {
    /// Blocks and receipts are kept above this height.
    pub blocks: Height,
    /// The state is kept from this height on.
    pub state: Height,
}

impl Floor {
    /// The same, with nothing kept below a height. No state is kept below the blocks.
    #[must_use]
    pub fn at_least(self, height: Height) -> Self {
        let blocks = self.blocks.max(height);
        Self { blocks, state: self.state.max(blocks) }
    }
}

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

/// The result of a start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenReport {
    /// The head.
    pub height: Height,
    /// Its hash.
    pub hash: BlockHash,
    /// From which height the log was replayed.
    pub replayed_from: Height,
    /// The state of the index at the start.
    pub index: IndexFound,
}

/// The state of the index at a start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IndexFound {
    /// The ledger runs without an index.
    None,
    /// It is new, or has no checkpoint yet.
    Empty,
    /// It was used from its checkpoint on.
    Used {
        /// The checkpoint's height.
        height: Height,
    },
    /// It was unusable, and was made again from the log: its accounts, or all of it.
    Rebuilt {
        /// Why.
        reason: Unusable,
    },
}

/// Why an index cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unusable {
    /// It cannot be opened, or is damaged.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Its checkpoint is above the end of the log.
    #[error("the index is at height {height}, but the block log ends at {log}")]
    Newer {
        /// The index's height.
        height: Height,
        /// The log's height.
        log: Height,
    },
    /// Its checkpoint's block is not on the log's chain.
    #[error("at height {height} the index and the block log have different blocks")]
    OtherBranch {
        /// The checkpoint's height.
        height: Height,
    },
    /// A replay from its checkpoint does not give the head's state root.
    #[error("the replay from the index does not give the head's state root")]
    Root,
}

/// Why a ledger cannot start.
#[derive(Debug, thiserror::Error)]
pub enum OpenError<E> {
    /// The block log failed.
    #[error("the block log failed: {0}")]
    History(E),
    /// The log's first block belongs to another network.
    #[error(
        "the block log belongs to another network: use the folder of this genesis, or start with an empty one"
    )]
    OtherNetwork,
    /// The log begins at a snapshot that is missing.
    #[error(
        "the block log begins at height {0}, but the snapshot of that height is not in snapshots/: put it \
         back, or remove blocks/, index/ and snapshots/, and the node syncs again"
    )]
    NoBase(Height),
    /// The log begins at a snapshot that is needed but damaged.
    #[error(
        "the block log begins at a snapshot that is damaged ({0}): remove blocks/, index/ and snapshots/, \
         and the node syncs again"
    )]
    Base(SnapshotError),
    /// A block in the log does not follow from the previous one.
    #[error(
        "block {height} in the log does not follow from the previous block: {reason}; remove blocks/ and \
         index/, and the node syncs from peers"
    )]
    Broken {
        /// The block's height.
        height: Height,
        /// The problem.
        reason: String,
    },
    /// A new index cannot be created.
    #[error(transparent)]
    Index(StoreError),
    /// The index's folder cannot be moved aside.
    #[error("cannot move {} aside ({error}): move or remove it by hand, and the node rebuilds it", folder.display())]
    Folder {
        /// The folder.
        folder: PathBuf,
        /// The system's error.
        error: std::io::Error,
    },
}

impl<E> From<StoreError> for OpenError<E> {
    fn from(error: StoreError) -> Self {
        Self::Index(error)
    }
}

impl<H: BlockHistory> Ledger<H> {
    /// Opens the ledger of `genesis` over its block log. An unusable index is made again.
    ///
    /// # Errors
    /// [`OpenError`], which says what to do.
    pub fn open(
        genesis: Genesis,
        history: H,
        options: Options,
    ) -> Result<(Self, OpenReport), OpenError<H::Error>> {
        let rules = Rules::from(&genesis);
        let beginning = Beginning::new(genesis);
        let source = Source { rules: &rules, beginning: &beginning, history: &history, options: &options };
        let (index, replayed) = match options.home() {
            Some(home) => source.open_index(home).map(|(index, replayed)| (Some(index), replayed))?,
            None => (None, source.replay(None)?),
        };
        index.iter().for_each(|index| index.arm(&options.on_index_failure));
        let Replayed { state, trie, recent, writer, from, found } = replayed;
        let height = recent.head().height();
        let hash = recent.head().hash;
        let ledger = Self {
            beginning: Arc::new(beginning),
            rules: Arc::new(rules),
            randomness: ChaCha20Rng::from_seed(options.seed),
            tree_room: options.cache().tree,
            options: Arc::new(options),
            history: Arc::new(Mutex::new(history)),
            state,
            trie,
            vm: Vm::new(),
            recent: Arc::new(RwLock::new(recent)),
            index,
            writer,
        };
        Ok((ledger, OpenReport { height, hash, replayed_from: from, index: found }))
    }

    /// Makes the state at the log's tip again, after a rewind below the window. Returns the height from which the log
    /// was replayed.
    pub(crate) fn replay(&mut self) -> Result<Height, OpenError<H::Error>> {
        // Blocks that wait for a checkpoint may be leaving the chain, so the writer is stopped first.
        self.writer.take().into_iter().for_each(Writer::abandon);
        let history = self.history.lock().expect(UNPOISONED);
        let source = Source {
            rules: &self.rules,
            beginning: &self.beginning,
            history: &*history,
            options: &self.options,
        };
        let Replayed { state, trie, recent, writer, from, .. } = source.replay(self.index.as_ref())?;
        drop(history);
        self.state = state;
        self.trie = trie;
        self.writer = writer;
        *self.recent.write().expect(UNPOISONED) = recent;
        Ok(from)
    }
}

/// The reason why an index cannot be used, and whether its tables are the cause.
type FailedIndex<E> = (OpenError<E>, bool);

impl<H: BlockHistory> Source<'_, H> {
    /// Opens the index and replays the log. If that fails, the accounts are made again, and after that the whole index.
    fn open_index(&self, home: &dyn Home) -> Result<(Arc<Index>, Replayed), OpenError<H::Error>> {
        let mut discarded = None;
        let mut reason = None;
        loop {
            let (error, is_whole) = match self.try_index(home) {
                Ok((index, mut replayed)) => {
                    replayed.found = reason.map_or(replayed.found, |reason| IndexFound::Rebuilt { reason });
                    return Ok((index, replayed));
                }
                Err((error, is_whole)) => (error, is_whole || discarded.is_some()),
            };
            let found = match &error {
                _ if discarded == Some(true) => return Err(error),
                OpenError::Index(StoreError::Full) => return Err(error),
                OpenError::Index(error) => Unusable::Store(error.clone()),
                OpenError::Broken { .. } => Unusable::Root,
                _ => return Err(error),
            };
            let folder = self.options.index.clone().unwrap_or_default();
            home.discard(is_whole).map_err(|error| OpenError::Folder { folder, error })?;
            discarded = Some(is_whole);
            reason = reason.or(Some(found));
        }
    }

    fn try_index(&self, home: &dyn Home) -> Result<(Arc<Index>, Replayed), FailedIndex<H::Error>> {
        let index = Arc::new(Index::open(home, self.rules.genesis, self.options.cache().pages).map_err(
            |broken| match broken {
                Broken::Accounts(error) => (OpenError::Index(error), false),
                Broken::Tables(error) => (OpenError::Index(error), true),
            },
        )?);
        // A failed read of an account unwinds.
        let replayed = catch_unwind(AssertUnwindSafe(|| {
            let replayed = self.replay(Some(&index))?;
            self.expect_tables(&index).map(|()| replayed)
        }));
        if matches!(replayed, Ok(Err(OpenError::Index(StoreError::Table { .. }))))
            && index.remove_damaged() == Ok(true)
        {
            drop(index);
            return self.try_index(home);
        }
        match (replayed, index.failure().cloned()) {
            (Ok(Ok(replayed)), None) => Ok((index, replayed)),
            (Ok(Err(error)), None) => Err((error, false)),
            (Err(_), None) => Err((StoreError::Damaged("it panicked").into(), false)),
            (_, Some(failure)) => Err((failure.into(), index.lost_its_tables())),
        }
    }
}
