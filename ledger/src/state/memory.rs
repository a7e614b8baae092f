//! The state at the tip in memory, and the journal that views use to read older states.
//!
//! One owner changes the state, and any number of views read at the same time. The owner adds a change to the
//! journal *before* it changes the maps. A view reads the map *before* the journal. So if a view has read a
//! changed value, it always finds the change with the old value.

use std::sync::{Arc, OnceLock};

use synod_types::{Address, B256, Bytes};

use super::item::{Item, Name};
use super::maps::Maps;
use super::stored::Version;
use super::view::View;
use super::{Account, Diff, Entries, Record, RecordKey, System};
use crate::store::StoreError;

/// An entry of the journal: a block that was applied or undone.
#[derive(Debug)]
pub(super) struct Step {
    /// The changes. `None` for the first entry, where the state was loaded.
    pub(super) diff: Option<Arc<Diff>>,
    /// Whether the diff was undone.
    pub(super) reversed: bool,
    /// The system record after this entry.
    pub(super) system: System,
    /// The entry after this one.
    pub(super) next: OnceLock<Arc<Step>>,
}

/// A stored state with at most this many leaves is read as a whole at a start, which takes a fifth of a second.
const LOADED_AT_ONCE: u64 = 200_000;

/// The owner's handle.
#[derive(Debug)]
pub struct State {
    maps: Arc<Maps>,
    tip: Arc<Step>,
}

impl State {
    /// The state with these entries.
    pub fn new(entries: Entries) -> Self {
        let mut loading = Loading::default();
        entries.accounts.into_iter().for_each(|(address, account)| loading.account(address, account));
        entries.records.into_iter().for_each(|(key, record)| loading.record(key, Some(record)));
        entries.code.into_iter().for_each(|(hash, code)| loading.code(hash, code));
        loading.finish(entries.system)
    }

    /// The stored state, behind a cache of this size.
    pub(crate) fn over(version: Arc<Version>, room_bytes: usize) -> Result<Self, StoreError> {
        let Some(Item::System(system)) = version.item(&Name::System)? else {
            return Err(StoreError::Damaged("the accounts lack the system record"));
        };
        let mut loading = Loading::default();
        let is_complete = version.leaves() <= LOADED_AT_ONCE.min(room_bytes as u64 / 256);
        for entry in version.items().take_while(|_| is_complete) {
            loading.item(entry?.1);
        }
        Ok(Loading(loading.0.before(version, is_complete, room_bytes)).finish(system))
    }

    /// The version behind the cache.
    pub(crate) fn stored(&self) -> Option<Arc<Version>> {
        self.maps.stored()
    }

    /// Whether every account and record is in memory.
    pub(crate) fn is_complete(&self) -> bool {
        self.maps.rest().is_none()
    }

    /// Reads from a newer version from now on. If the cache is full, it keeps only what the diffs since then changed.
    pub(crate) fn follow(
        &self,
        version: Arc<Version>,
        room_bytes: usize,
        since: impl FnOnce() -> Vec<Arc<Diff>>,
    ) {
        self.maps.follow(version);
        if self.maps.is_full() {
            self.maps.evict(&since(), room_bytes);
        }
    }

    /// The current state. The view never changes.
    pub fn view(&self) -> View {
        View { maps: self.maps.clone(), step: self.tip.clone(), earlier: None }
    }

    /// Applies a block's diff.
    pub fn apply(&mut self, diff: Arc<Diff>) {
        self.advance(diff.clone(), false);
        self.maps.set_accounts(&diff.accounts, |change| &change.after);
        for change in &diff.records {
            self.maps.set_record(&change.key, change.after);
        }
        diff.code.iter().for_each(|(hash, code)| self.maps.set_code(*hash, code.clone()));
    }

    /// Undoes the last applied diff.
    pub fn revert(&mut self, diff: Arc<Diff>) {
        self.advance(diff.clone(), true);
        self.maps.set_accounts(&diff.accounts, |change| &change.before);
        for change in &diff.records {
            self.maps.set_record(&change.key, change.before);
        }
        // Another block may deploy the same code. It must be in that block's diff, or no checkpoint would store it.
        diff.code.iter().for_each(|(hash, _)| self.maps.remove_code(hash));
    }

    fn advance(&mut self, diff: Arc<Diff>, reversed: bool) {
        let (before, after) = if reversed { (diff.system.1, diff.system.0) } else { diff.system };
        assert_eq!(self.tip.system, before, "a diff is applied to the state that it was made from");
        let step = Arc::new(Step { diff: Some(diff), reversed, system: after, next: OnceLock::new() });
        self.tip.next.set(step.clone()).expect("only the owner links, and only at the tip");
        self.tip = step;
    }
}

/// A state that is being loaded. Later values replace earlier ones.
#[derive(Debug)]
pub struct Loading(Maps);

impl Default for Loading {
    fn default() -> Self {
        Self(Maps::empty())
    }
}

impl Loading {
    /// Sets an account. The empty account removes it.
    pub fn account(&mut self, address: Address, account: Account) {
        self.0.set_account(address, account);
    }

    /// Sets or removes a record.
    pub fn record(&mut self, key: RecordKey, record: Option<Record>) {
        self.0.set_record(&key, record);
    }

    /// Adds code.
    pub fn code(&mut self, hash: B256, code: Bytes) {
        self.0.set_code(hash, code);
    }

    /// Sets an account or a record.
    pub(crate) fn item(&mut self, item: Item) {
        match item {
            Item::Account(address, account) => self.account(address, account),
            Item::Record(key, record) => self.record(key, Some(record)),
            Item::System(_) => {}
        }
    }

    /// The finished state.
    pub fn finish(self, system: System) -> State {
        let tip = Step { diff: None, reversed: false, system, next: OnceLock::new() };
        State { maps: Arc::new(self.0), tip: Arc::new(tip) }
    }
}

impl Drop for Step {
    /// Drops a long journal one entry at a time. A view that was held for long may be the last owner of
    /// thousands of entries, and dropping them recursively would overflow the stack.
    fn drop(&mut self) {
        let mut next = self.next.take();
        while let Some(mut step) = next.and_then(Arc::into_inner) {
            next = step.next.take();
        }
    }
}
