//! The whole state at one block, to be read in the order of the tree's keys.

use std::collections::HashMap;
use std::sync::Arc;

use synod_types::{B256, Bytes};

use super::item::{Changes, Item};
use super::stored::Version;
use crate::store::StoreError;
use crate::trie::Leaf;

/// A stored version and the entries that differ from it. Unlike a view, it keeps no later changes in memory, however long
/// it is read.
#[doc(hidden)]
#[derive(Debug)]
pub struct Frozen {
    /// `None` if `newer` has everything.
    pub(super) rest: Option<Arc<Version>>,
    pub(super) newer: Changes,
    pub(super) stored: Option<Arc<Version>>,
    pub(super) code: HashMap<B256, Bytes>,
}

impl Frozen {
    /// Every leaf, in the order of the keys.
    pub(crate) fn items(&self) -> impl Iterator<Item = Result<(Leaf, Item), StoreError>> + '_ {
        let mut stored = self.rest.iter().flat_map(|version| version.items()).peekable();
        let mut newer = self.newer.iter().peekable();
        std::iter::from_fn(move || {
            loop {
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
