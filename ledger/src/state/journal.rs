//! The journal of state changes, a linked list from older to newer entries. An entry is freed once neither a view
//! nor the last checkpoint precedes it.

use std::sync::{Arc, OnceLock};

use super::{Diff, System};

/// An entry in the linked journal of state changes, which records that a block was applied or undone.
#[derive(Debug)]
pub(super) struct Step {
    /// The block's state changes, or `None` for the initial entry that represents the loaded state.
    pub(super) diff: Option<Arc<Diff>>,
    /// True if this entry undid the diff instead of applying it.
    pub(super) reversed: bool,
    /// The base fee and coin supply totals after this state change.
    pub(super) system: System,
    /// The next newer journal entry, which is set when the state changes again.
    pub(super) next: OnceLock<Arc<Step>>,
}

impl Step {
    /// Returns the entry that represents a loaded state.
    pub(super) fn first(system: System) -> Arc<Self> {
        Arc::new(Self { diff: None, reversed: false, system, next: OnceLock::new() })
    }

    /// Iterates over the diffs recorded after this entry, oldest first, each with a flag that is true if the
    /// diff was undone.
    pub(super) fn later_diffs(&self) -> impl Iterator<Item = (&Diff, bool)> {
        let mut step = self;
        std::iter::from_fn(move || {
            step = step.next.get()?;
            Some((step.diff.as_deref().expect(ONLY_THE_FIRST), step.reversed))
        })
    }
}

pub(super) const ONLY_THE_FIRST: &str = "only the journal's first entry has no diff";

impl Drop for Step {
    /// Drops the linked list of state changes iteratively. A long-lived state view may be the last owner of
    /// thousands of list entries, and dropping them recursively would overflow the stack.
    fn drop(&mut self) {
        let mut next = self.next.take();
        while let Some(mut step) = next.and_then(Arc::into_inner) {
            next = step.next.take();
        }
    }
}
