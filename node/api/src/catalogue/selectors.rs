//! Finds declarations by their selectors. The index names only the ABIs to parse, so it is smaller than their text.

use std::hash::{DefaultHasher, Hash, Hasher};

use alloy_json_abi::{AbiItem, JsonAbi};

use super::BoundedAbi;

/// The maximum number of different declarations that are kept for one selector.
const MAX_DECLARATIONS: usize = 4;

/// The entries, sorted by selector and then by the position of their ABIs.
#[derive(Debug)]
pub(super) struct SelectorIndex(Box<[Entry]>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    selector_hash: u64,
    abi_position: usize,
    /// Equal for declarations that differ only in the names of their parameters.
    encoding_hash: u64,
}

impl SelectorIndex {
    /// Indexes ABIs in their order of preference.
    pub(super) fn new<'a>(abis: impl Iterator<Item = &'a BoundedAbi>) -> Self {
        let mut entries = Vec::new();
        for (abi_position, abi) in abis.enumerate() {
            for item in abi.parse().items() {
                if let Some(selector) = selector_of(&item) {
                    let selector_hash = hash(&selector[..]);
                    entries.push(Entry { selector_hash, abi_position, encoding_hash: encoding_hash(&item) });
                }
            }
        }
        entries.sort_unstable();
        // The entries that were kept for the current selector.
        let mut kept: Vec<Entry> = Vec::new();
        entries.retain(|entry| {
            kept.retain(|earlier| earlier.selector_hash == entry.selector_hash);
            let is_repeated = kept.iter().any(|earlier| earlier.encoding_hash == entry.encoding_hash);
            if is_repeated || kept.len() == MAX_DECLARATIONS {
                return false;
            }
            kept.push(*entry);
            true
        });
        Self(entries.into())
    }

    /// Returns the declarations with `selector`. `abi_at` returns the indexed ABI at a position.
    pub(super) fn find<'a>(
        &self,
        selector: &[u8],
        abi_at: impl Fn(usize) -> Option<&'a BoundedAbi>,
    ) -> JsonAbi {
        let selector_hash = hash(selector);
        let first = self.0.partition_point(|entry| entry.selector_hash < selector_hash);
        let entries = self.0[first..].iter().take_while(|entry| entry.selector_hash == selector_hash);
        let declaration = |entry: &Entry| {
            abi_at(entry.abi_position)?.parse().into_items().find(|item| {
                encoding_hash(item) == entry.encoding_hash && selector_of(item).as_deref() == Some(selector)
            })
        };
        entries.filter_map(declaration).collect()
    }
}

fn selector_of(item: &AbiItem<'_>) -> Option<Vec<u8>> {
    match item {
        AbiItem::Function(function) => Some(function.selector().to_vec()),
        AbiItem::Error(error) => Some(error.selector().to_vec()),
        AbiItem::Event(event) => Some(event.selector().to_vec()),
        _ => None,
    }
}

fn encoding_hash(item: &AbiItem<'_>) -> u64 {
    match item {
        AbiItem::Function(function) => hash(&function.signature_with_outputs()),
        AbiItem::Error(error) => hash(&error.signature()),
        AbiItem::Event(event) => {
            let indexed: Vec<bool> = event.inputs.iter().map(|input| input.indexed).collect();
            hash(&(event.signature(), indexed, event.anonymous))
        }
        _ => 0,
    }
}

fn hash(value: &(impl Hash + ?Sized)) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
