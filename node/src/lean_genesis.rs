//! Loads a node's genesis such that a large genesis is parsed only once at startup, and does not stay in
//! memory afterwards.

use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_types::hash::sha256;
use synod_types::{B256, Genesis};

use crate::home::{GENESIS_FILE, HomeError, read_genesis};

/// The file size from which a genesis is cached. A smaller file is simply read whenever it is needed.
const LARGE_BYTES: u64 = 1 << 20;

/// The cache entry for the large genesis that this process read most recently.
struct CachedGenesis {
    /// The SHA-256 hash of the genesis file.
    file: B256,
    lean: Genesis,
    /// The complete genesis. It is kept only during startup, because a node's first start needs it several
    /// times.
    whole: Option<Arc<Genesis>>,
}

fn lock_cache() -> MutexGuard<'static, Option<CachedGenesis>> {
    static KNOWN: Mutex<Option<CachedGenesis>> = Mutex::new(None);
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Like [`read_genesis`], but returns a large genesis without its account entries. [`Genesis::with_initial_state`] loads
/// them on demand.
pub fn read(folder: &Path) -> Result<Genesis, HomeError> {
    let path = folder.join(GENESIS_FILE);
    let is_large = path
        .metadata()
        .is_ok_and(|file| (LARGE_BYTES..=crate::home::GENESIS_LIMIT as u64).contains(&file.len()));
    let Some(file) = is_large.then(|| std::fs::read(&path).ok()).flatten().map(|bytes| sha256(&[&bytes]))
    else {
        return read_genesis(folder);
    };
    if let Some(known) = lock_cache().as_ref().filter(|known| known.file == file) {
        return Ok(known.lean.clone());
    }
    let whole = Arc::new(read_genesis(folder)?);
    let folder = folder.to_owned();
    let hash = whole.hash();
    let lean = whole.without_initial_state(Arc::new(move || {
        let kept =
            lock_cache().as_ref().filter(|known| known.file == file).and_then(|known| known.whole.clone());
        let read = || read_genesis(&folder).ok().filter(|genesis| genesis.hash() == hash).map(Arc::new);
        kept.or_else(read).expect("genesis.json was changed or removed while the node runs")
    }));
    *lock_cache() = Some(CachedGenesis { file, lean: lean.clone(), whole: Some(whole) });
    Ok(lean)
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

    #[test]
    fn a_large_genesis_keeps_its_hash_and_block_after_its_accounts_are_dropped() {
        let folder = tempfile::tempdir().unwrap();
        let alloc =
            (0..30_000_u32).map(|number| (Address::left_padding_from(&number.to_be_bytes()), U256::ONE));
        let genesis = Genesis { alloc: alloc.collect(), ..synod_ledger::testing::genesis() };
        std::fs::write(folder.path().join(GENESIS_FILE), genesis.to_json()).unwrap();
        let lean = read(folder.path()).unwrap();
        clear_cache();
        assert_eq!(
            (lean.alloc.len(), lean.hash(), genesis_block(&lean)),
            (0, genesis.hash(), genesis_block(&genesis))
        );
    }
}
