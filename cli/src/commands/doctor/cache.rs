//! Recommends a larger `storage.cache` for the nodes whose state has outgrown it.

use std::collections::BTreeMap;

use synod_api::diagnosis::{Answer, Witness};
use synod_api::types::CacheView;
use synod_node::config::Size;

/// The memory that a node needs beyond its cache under ordinary load, in bytes.
const BEYOND_CACHE_BYTES: u64 = 1 << 30;

/// Returns one warning for each group of nodes that need the same change.
pub(super) fn warnings(witnesses: &[Witness]) -> Vec<String> {
    let mut names_by_change = BTreeMap::<(u64, String), Vec<&str>>::new();
    for witness in witnesses {
        if let Answer::Status(status) = &witness.answer
            && let Some(cache) = &status.cache
            && let Some(remedy) = remedy(cache)
        {
            names_by_change.entry((cache.bytes, remedy)).or_default().push(&witness.name);
        }
    }
    let warning = |((bytes, remedy), names): ((u64, String), Vec<&str>)| {
        format!(
            "the state has outgrown the cache of {} at {}, which slows blocks down under load; {remedy}",
            Size(bytes),
            names.join(", ")
        )
    };
    names_by_change.into_iter().map(warning).collect()
}

/// Returns what the operator should do, or `None` if the state fits into the cache.
fn remedy(cache: &CacheView) -> Option<String> {
    let advised_bytes = advised_cache_bytes(cache)?;
    let needed_memory_bytes = advised_bytes.saturating_add(BEYOND_CACHE_BYTES);
    let setting = format!(
        "set `cache = \"{}\"` under `[storage]` in node.toml, and restart the node",
        Size(advised_bytes)
    );
    Some(match cache.memory_limit_bytes {
        None => format!("if the machine has the memory, {setting}"),
        Some(limit) if limit >= needed_memory_bytes => setting,
        // The system would kill a node whose cache fills its container, which is worse than slow blocks.
        Some(limit) => format!(
            "a cache for the whole state needs a machine or container with {} MiB of memory instead of {} MiB, \
             so add memory before you raise `storage.cache`",
            needed_memory_bytes.div_ceil(1 << 20),
            limit >> 20
        ),
    })
}

/// Returns a round size that lets the state grow by a quarter, or `None` if the state fits into the cache.
fn advised_cache_bytes(cache: &CacheView) -> Option<u64> {
    if cache.needed_bytes <= cache.bytes {
        return None;
    }
    let with_growth = cache.needed_bytes.saturating_add(cache.needed_bytes / 4);
    // The result is at most a quarter above `with_growth`.
    let step = 1 << with_growth.ilog2().saturating_sub(2);
    with_growth.checked_next_multiple_of(step)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advice(bytes: u64, needed_bytes: u64) -> Option<String> {
        let cache = CacheView { bytes, needed_bytes, ..CacheView::default() };
        advised_cache_bytes(&cache).map(|bytes| Size(bytes).to_string())
    }

    #[test]
    fn a_larger_rounded_cache_size_is_advised_only_if_the_state_does_not_fit() {
        assert_eq!(advice(256 << 20, 256 << 20), None);
        assert_eq!(advice(256 << 20, 330_000_000).as_deref(), Some("448 MiB"));
        assert_eq!(advice(2 << 30, 3_200_000_000).as_deref(), Some("4 GiB"));
        assert_eq!(advice(0, u64::MAX), None);
    }

    #[test]
    fn no_cache_is_advised_that_would_fill_the_container() {
        let remedy_with = |memory_limit_bytes| {
            let cache = CacheView {
                bytes: 256 << 20,
                needed_bytes: 330_000_000,
                memory_limit_bytes,
                ..CacheView::default()
            };
            remedy(&cache).unwrap_or_default()
        };
        assert!(remedy_with(Some(1_472 << 20)).starts_with("set `cache = \"448 MiB\"`"));
        assert!(remedy_with(None).starts_with("if the machine has the memory, set `cache = \"448 MiB\"`"));
        let too_small = remedy_with(Some(512 << 20));
        assert!(too_small.contains("1472 MiB of memory instead of 512 MiB"), "{too_small}");
        assert!(!too_small.contains("cache = "), "{too_small}");
    }
}
