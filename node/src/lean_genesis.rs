//! Loads a node's genesis such that a large genesis is parsed only once at startup, and does not stay in
//! memory afterwards.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use synod_ledger::execution::Beginning;
use synod_types::Genesis;

use crate::allocator;
use crate::home::{GENESIS_FILE, GENESIS_LIMIT, HomeError, read_genesis};

/// The file size from which a genesis is cached. A smaller file is simply read whenever it is needed.
const LARGE_BYTES: u64 = 1 << 20;

/// The cache entry for the large genesis that this process read most recently.
struct CachedGenesis {
    file: FileVersion,
    lean: Genesis,
    /// The complete genesis. It is kept only during startup, because a node's first start needs it several
    /// times.
    whole: Option<Arc<Genesis>>,
}

/// Identifies a file's content without reading it. Every write changes the time, which users cannot set.
#[derive(Clone, Copy, PartialEq, Eq)]
struct FileVersion {
    device: u64,
    inode: u64,
    length: u64,
    changed_seconds: i64,
    changed_nanoseconds: i64,
}

impl FileVersion {
    fn of(file: &Metadata) -> Self {
        Self {
            device: file.dev(),
            inode: file.ino(),
            length: file.len(),
            changed_seconds: file.ctime(),
            changed_nanoseconds: file.ctime_nsec(),
        }
    }
}

fn lock_cache() -> MutexGuard<'static, Option<CachedGenesis>> {
    static KNOWN: Mutex<Option<CachedGenesis>> = Mutex::new(None);
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Like [`read_genesis`], but returns a large genesis without its account entries. [`Genesis::with_initial_state`] loads
/// them on demand.
pub fn read(folder: &Path) -> Result<Genesis, HomeError> {
    let file = match folder.join(GENESIS_FILE).metadata() {
        Ok(file) if (LARGE_BYTES..=GENESIS_LIMIT as u64).contains(&file.len()) => FileVersion::of(&file),
        _ => return read_genesis(folder),
    };
    if let Some(known) = lock_cache().as_ref().filter(|known| known.file == file) {
        return Ok(known.lean.clone());
    }
    let whole = Arc::new(read_genesis(folder)?);
    let folder = folder.to_owned();
    // Hashing a large genesis is slow, so the callback gets the hash that the lean copy computes anyway.
    let hash = Arc::new(OnceLock::new());
    let expected_hash = Arc::clone(&hash);
    let lean = whole.without_initial_state(Arc::new(move || {
        let kept =
            lock_cache().as_ref().filter(|known| known.file == file).and_then(|known| known.whole.clone());
        let is_unchanged = |genesis: &Genesis| expected_hash.get() == Some(&genesis.hash());
        let read = || read_genesis(&folder).ok().filter(is_unchanged).map(Arc::new);
        kept.or_else(read).expect("genesis.json was changed or removed while the node runs")
    }));
    hash.get_or_init(|| lean.hash());
    *lock_cache() = Some(CachedGenesis { file, lean: lean.clone(), whole: Some(whole) });
    Ok(lean)
}

/// Computes block 0 of a large genesis on a thread of its own. Startup rarely needs that block, but a client's first
/// request for it would otherwise have to parse the file again, and take seconds.
pub(crate) fn compute_block_in_background(beginning: Arc<Beginning>) -> std::io::Result<()> {
    if beginning.genesis().left_out.is_some() {
        std::thread::Builder::new().name("genesis".to_owned()).spawn(move || {
            beginning.block();
            allocator::release_free_memory();
        })?;
    }
    Ok(())
}

/// Frees the cached complete genesis, once the node has started.
pub(crate) fn clear_cache() {
    lock_cache().iter_mut().for_each(|known| known.whole = None);
}

#[cfg(test)]
mod tests {
    use synod_ledger::execution::genesis_block;
    use synod_types::{Address, U256};

    use super::*;

    fn large_genesis(balance: U256) -> Genesis {
        let alloc =
            (0..30_000_u32).map(|number| (Address::left_padding_from(&number.to_be_bytes()), balance));
        Genesis { alloc: alloc.collect(), ..synod_ledger::testing::genesis() }
    }

    #[test]
    fn a_large_genesis_keeps_its_hash_and_block_after_its_accounts_are_dropped() {
        let folder = tempfile::tempdir().unwrap();
        let genesis = large_genesis(U256::ONE);
        std::fs::write(folder.path().join(GENESIS_FILE), genesis.to_json()).unwrap();
        let lean = read(folder.path()).unwrap();
        clear_cache();
        assert_eq!(
            (lean.alloc.len(), lean.hash(), genesis_block(&lean)),
            (0, genesis.hash(), genesis_block(&genesis))
        );
    }

    #[test]
    fn a_large_genesis_is_read_again_after_it_is_replaced_by_one_of_the_same_length() {
        let folder = tempfile::tempdir().unwrap();
        for balance in [1_u8, 2] {
            let genesis = large_genesis(U256::from(balance));
            let draft = folder.path().join("draft");
            std::fs::write(&draft, genesis.to_json()).unwrap();
            std::fs::rename(&draft, folder.path().join(GENESIS_FILE)).unwrap();
            assert_eq!(read(folder.path()).unwrap().hash(), genesis.hash());
        }
    }
}
