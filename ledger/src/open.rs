//! Opens the ledger by loading the newest valid checkpoint, or the genesis, and replaying the later blocks
//! from the log.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, RwLock};

use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use synod_types::Genesis;
use synod_vm::Vm;

use crate::block_cache::{self, BlockCache};
use crate::block_log::BlockHistory;
use crate::chain::Ledger;
use crate::execution::{Beginning, Rules};
pub use crate::index::Floor;
use crate::index::home::Home;
use crate::index::writer::Writer;
use crate::index::{Broken, Index};
pub use crate::open_report::{IndexFound, OpenError, OpenReport, Unusable};
pub use crate::options::{Options, Progress};
use crate::prefetch::{PreloadScope, Workers};
use crate::replay::{Replayed, Source};
use crate::store::StoreError;
use crate::vm_pool::VmPool;

impl<H: BlockHistory> Ledger<H> {
    /// Opens the ledger of the network `genesis` on the given block log. An unusable index is rebuilt
    /// automatically.
    ///
    /// # Errors
    /// Fails with an [`OpenError`], whose message describes the remedy.
    pub fn open(
        genesis: Genesis,
        history: H,
        options: Options,
    ) -> Result<(Self, OpenReport), OpenError<H::Error>> {
        let rules = Rules::from(&genesis);
        let beginning = Beginning::new(genesis);
        let source = Source { rules: &rules, beginning: &beginning, history: &history, options: &options };
        let (index, replayed) = match options.index_location() {
            Some(home) => source.open_index(home).map(|(index, replayed)| (Some(index), replayed))?,
            None => (None, source.replay(None)?),
        };
        index.iter().for_each(|index| index.set_failure_alarm(&options.on_index_failure));
        let Replayed { state, tree, recent, mut writer, from, found } = replayed;
        // A checkpoint holds the index's lock, for which the steps above would have waited.
        writer.iter_mut().for_each(Writer::resume);
        let height = recent.head().height();
        let hash = recent.head().hash;
        let mut workers = Workers::default();
        workers.start_if_needed(&tree, &options);
        workers.begin_preload(state.cache(), PreloadScope::All);
        let ledger = Self {
            beginning: Arc::new(beginning),
            rules: Arc::new(rules),
            randomness: ChaCha20Rng::from_seed(options.seed),
            block_cache: BlockCache::new(block_cache::share_of(options.cache_bytes)),
            options: Arc::new(options),
            history: Arc::new(Mutex::new(history)),
            state,
            tree,
            workers,
            vm: Vm::new(),
            reader_vms: VmPool::default(),
            recent: Arc::new(RwLock::new(recent)),
            index,
            writer,
        };
        Ok((ledger, OpenReport { height, hash, replayed_from: from, index: found }))
    }
}

/// An error from loading the index. The flag is true if the whole index must be rebuilt, and false if
/// rebuilding the account database may be enough.
type FailedIndex<E> = (OpenError<E>, bool);

impl<H: BlockHistory> Source<'_, H> {
    /// Opens the on-disk index, and replays the newer blocks from the block log. On failure, discards the
    /// index's account database and retries. If that also fails, discards the whole index and retries once
    /// more.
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
            // Give up if even a new index has failed, or if discarding the index cannot help, as with a full
            // disk.
            let found = match &error {
                _ if discarded == Some(true) => return Err(error),
                OpenError::Index(StoreError::Full) => return Err(error),
                OpenError::Index(error) => Unusable::Store(error.clone()),
                OpenError::Broken { .. } => Unusable::Root,
                // Wrong accounts can cause wrong receipts, but the tables cannot.
                OpenError::ReceiptsDiffer(_) if discarded.is_none() => Unusable::Root,
                _ => return Err(error),
            };
            self.options.on_discard.report(&found);
            let folder = self.options.index.clone().unwrap_or_default();
            home.discard(is_whole).map_err(|error| OpenError::Folder { folder, error })?;
            discarded = Some(is_whole);
            reason = reason.or(Some(found));
        }
    }

    fn try_index(&self, home: &dyn Home) -> Result<(Arc<Index>, Replayed), FailedIndex<H::Error>> {
        let state_cache_bytes = self.options.cache_bytes - block_cache::share_of(self.options.cache_bytes);
        let index =
            Arc::new(Index::open(home, self.rules.genesis, state_cache_bytes).map_err(
                |broken| match broken {
                    Broken::Accounts(error) => (OpenError::Index(error), false),
                    Broken::Tables(error) => (OpenError::Index(error), true),
                },
            )?);
        // A failed account read unwinds. Catch it, so that the index can be rebuilt.
        let replayed = catch_unwind(AssertUnwindSafe(|| {
            let replayed = self.replay(Some(&index))?;
            self.schedule_missing_table_rebuild(&index).map(|()| replayed)
        }));
        // A damaged table does not require a whole new index. Delete its file and retry, so that it is
        // treated as lost.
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
            (_, Some(failure)) => Err((failure.into(), index.has_table_failure())),
        }
    }
}
