//! Recommends a larger `storage.cache` for the nodes whose state has outgrown it.

use std::collections::BTreeMap;

use synod_api::diagnosis::{Answer, Witness};
use synod_api::types::CacheView;
use synod_node::config::Size;

/// Returns one warning for each group of nodes that need the same change. A node of release 0.6.0 causes none.
pub(super) fn warnings(witnesses: &[Witness]) -> Vec<String> {
    let mut names_by_change = BTreeMap::<(u64, u64), Vec<&str>>::new();
    for witness in witnesses {
        if let Answer::Status(status) = &witness.answer
            && let Some(cache) = &status.cache
            && let Some(advised_bytes) = advised_bytes(cache)
        {
            names_by_change.entry((cache.bytes, advised_bytes)).or_default().push(&witness.name);
        }
    }
    let warning = |((bytes, advised_bytes), names): ((u64, u64), Vec<&str>)| {
        format!(
            "the state has outgrown the cache of {} at {}, which slows blocks down under load; if the machine has \
             the memory, set `cache = \"{}\"` under `[storage]` in node.toml, and restart the node",
            Size(bytes),
            names.join(", "),
            Size(advised_bytes)
        )
    };
    names_by_change.into_iter().map(warning).collect()
}

/// Returns a round size that lets the state grow by a quarter, or `None` if the state fits into the cache.
fn advised_bytes(cache: &CacheView) -> Option<u64> {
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
        advised_bytes(&cache).map(|bytes| Size(bytes).to_string())
    }

    #[test]
    fn only_a_state_that_does_not_fit_gets_a_larger_round_size() {
        assert_eq!(advice(256 << 20, 256 << 20), None);
        assert_eq!(advice(256 << 20, 330_000_000).as_deref(), Some("448 MiB"));
        assert_eq!(advice(2 << 30, 3_200_000_000).as_deref(), Some("4 GiB"));
        assert_eq!(advice(0, u64::MAX), None);
    }
}
