//! Divides the state's part of the configured cache among its three users, by what the state needs.
//!
//! The verified pages of the stored state come first, because a missing page costs a disk read and the hashing
//! of all its entries. The in-memory state tree comes next, because a missing path is rebuilt from a page. The
//! maps of values get the rest, because a missing value is only looked up in a page.

/// The memory that a cached page needs for each entry beyond its stored size, for the hashes of its groups.
const PAGE_OVERHEAD_BYTES: u64 = 18;
/// The most that an entry adds to a stored page. The rest of a checkpoint's size is contract code.
const LARGEST_ENTRY_BYTES: u64 = 90;
/// The average memory use of a cached account, including the hash map's spare capacity.
pub(super) const ACCOUNT_BYTES: usize = 112;
/// The state tree and the maps each keep an eighth of the cache, up to this size. The entries that are in
/// constant use, and their code, then stay in memory however large the state is.
const LARGEST_RESERVE_BYTES: u64 = 64 << 20;
/// A checkpoint's pages are cached beside the pages that they replace, until no reader uses the older checkpoint.
/// These copies may exceed the cache by a quarter of it, up to this size.
const LARGEST_COPIES_BYTES: u64 = 128 << 20;
/// Hints may grow the state tree beyond its share by a quarter of the cache, up to this size.
const LARGEST_HINT_BYTES: u64 = 64 << 20;

/// The shares of the cache for a state of one size, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CacheShares {
    pub(crate) pages: usize,
    /// The space beyond the cache for the pages of a checkpoint that is being written.
    pub(crate) page_copies: usize,
    pub(crate) tree: usize,
    /// The space beyond the cache for paths that no block needs yet.
    pub(crate) hinted_paths: usize,
    pub(crate) maps: usize,
    /// The part of the pages that fits, from 0 to [`Self::ALL_PAGES`].
    pub(crate) fitting_pages: usize,
    /// The size of a cache that would hold the whole state.
    pub(crate) needed: u64,
}

impl CacheShares {
    /// The value of `fitting_pages` if all pages fit. It equals the number of values of a key's first byte.
    pub(crate) const ALL_PAGES: usize = 256;

    /// Divides `cache_bytes` for a state of `leaves` entries, whose checkpoint has the size `stored_bytes`.
    pub(crate) fn new(cache_bytes: usize, leaves: u64, stored_bytes: u64) -> Self {
        let cache = cache_bytes as u64;
        // No disk holds this many, and the products below cannot overflow.
        let leaves = leaves.min(1 << 40);
        let page_bytes = stored_bytes.min(leaves * LARGEST_ENTRY_BYTES) + leaves * PAGE_OVERHEAD_BYTES;
        // The page cache keeps up to an eighth of its memory free.
        let needed_pages = (page_bytes / 7 * 8).max(1);
        let needed_tree = leaves * crate::trie::BYTES_PER_LEAF as u64;
        let reserve = (cache / 8).min(LARGEST_RESERVE_BYTES);

        let pages = needed_pages.min(cache - 2 * reserve);
        // The tree's reserve also holds the entries that were created after the checkpoint.
        let tree = (needed_tree + reserve).min(cache - pages - reserve);
        Self {
            pages: pages as usize,
            page_copies: (cache / 4).min(LARGEST_COPIES_BYTES) as usize,
            tree: tree as usize,
            hinted_paths: (cache / 4).min(LARGEST_HINT_BYTES) as usize,
            maps: (cache - pages - tree) as usize,
            fitting_pages: (pages * Self::ALL_PAGES as u64 / needed_pages) as usize,
            needed: needed_pages + needed_tree + leaves * ACCOUNT_BYTES as u64,
        }
    }
}

/// Returns the size to which a full share is reduced. Evicting only the excess keeps most of the content, and
/// evicting a quarter keeps evictions rare.
pub(crate) fn size_after_eviction(share_bytes: usize) -> usize {
    share_bytes / 4 * 3
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEFAULT: usize = crate::Options::CACHE_BYTES;

    fn for_accounts(cache_bytes: usize, accounts: u64) -> CacheShares {
        CacheShares::new(cache_bytes, accounts, 35 * accounts)
    }

    #[test]
    fn the_default_cache_holds_the_pages_and_the_tree_of_a_million_accounts() {
        let shares = for_accounts(DEFAULT, 1_000_000);
        assert_eq!(shares.fitting_pages, CacheShares::ALL_PAGES);
        assert!(shares.tree >= 140_000_000 && shares.maps < 112_000_000, "{shares:?}");
        assert!(for_accounts(1 << 30, 1_000_000).maps >= 112_000_000);
    }

    #[test]
    fn the_tree_and_maps_keep_their_minimum_share_when_the_pages_do_not_fit() {
        let shares = for_accounts(DEFAULT, 10_000_000);
        assert_eq!((shares.tree, shares.maps), (DEFAULT / 8, DEFAULT / 8));
        assert_eq!(shares.fitting_pages, CacheShares::ALL_PAGES / 3);
    }

    #[test]
    fn contract_code_takes_no_space_from_the_tree() {
        assert!(CacheShares::new(DEFAULT, 1_000, 1 << 30).pages < 200_000);
    }

    #[test]
    fn the_shares_add_up_to_the_cache() {
        for cache_bytes in [0, 1, 8_000, DEFAULT, 1 << 40] {
            for leaves in [0, 1, 1_000_000, u64::MAX] {
                let shares = CacheShares::new(cache_bytes, leaves, leaves.saturating_mul(35));
                assert_eq!(shares.pages + shares.tree + shares.maps, cache_bytes);
            }
        }
    }
}
