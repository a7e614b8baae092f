//! Captures the whole state at one block, for iteration in the key order of the state tree.

use std::collections::HashMap;
use std::sync::Arc;

use synod_types::{B256, Bytes};

use super::item::{Changes, Item};
use super::stored::Version;
use crate::store::StoreError;
use crate::trie::Leaf;

/// An immutable copy of the state at one block, made of an on-disk checkpoint and the entries that differ
/// from it.
///
/// Use it for long tasks, such as writing a snapshot. A `View` would keep the changes of all later blocks in
/// memory for as long as it is held.
#[derive(Debug)]
pub struct Frozen {
    /// The on-disk state from which all entries are read that are not in `newer`, the in-memory entries. This
    /// is `None` if the whole state is in memory.
    pub(super) rest: Option<Arc<Version>>,
    pub(super) newer: Changes,
    pub(super) stored: Option<Arc<Version>>,
    pub(super) code: HashMap<B256, Bytes>,
}

impl Frozen {
    /// Iterates over all entries of the state with their tree leaves, in key order.
    pub(crate) fn items(&self) -> impl Iterator<Item = Result<(Leaf, Item), StoreError>> + '_ {
        let mut stored = self.rest.iter().flat_map(|version| version.items()).peekable();
        let mut newer = self.newer.iter().peekable();
        std::iter::from_fn(move || {
            loop {
                // Merge the two sorted streams. For equal keys, the newer entry replaces or removes the
                // stored entry.
                let Some((next, _)) = newer.peek() else { return stored.next() };
                if let Some(older) =
                    stored.next_if(|older| !matches!(older, Ok((leaf, _)) if leaf.key >= *next))
                {
                    return Some(older);
                }
                let (key, item) = newer.next()?;
                stored.next_if(|older| matches!(older, Ok((leaf, _)) if leaf.key == *key));
                if let Some((item, value)) = item.as_ref().and_then(|item| Some((item, item.value_hash()?))) {
                    return Some(Ok((Leaf { key: *key, value }, item.clone())));
                }
            }
        })
    }

    pub(crate) fn code(&self, hash: &B256) -> Result<Option<Bytes>, StoreError> {
        match (self.code.get(hash), &self.stored) {
            (None, Some(stored)) => stored.code(hash),
            (code, _) => Ok(code.cloned()),
        }
    }
}
