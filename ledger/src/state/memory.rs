//! Holds the current state in memory, together with the journal of diffs that lets views read older states.
//!
//! One writer changes the state while any number of views read it. The writer appends a change to the journal
//! *before* it updates the maps, and a view reads the maps *before* the journal. A view that has read a
//! changed value therefore always finds the old value in the journal.

use std::sync::{Arc, OnceLock};

use synod_types::{Address, B256, Bytes};

use super::item::{Item, Name};
use super::journal::Step;
use super::maps::{Checkpoint, Maps, StateCache};
use super::stored::Version;
use super::view::View;
use super::{Account, Diff, Entries, Record, RecordKey, System};
use crate::store::StoreError;

/// The maximum number of state entries for which startup loads the whole state into memory. Loading that many
/// takes about 200 ms. A larger state is loaded in the background (`prefetch/preload.rs`).
const LOADED_AT_ONCE: u64 = 200_000;

/// The writable handle to the current state. Readers use immutable views of it.
#[derive(Debug)]
pub struct State {
    maps: Arc<Maps>,
    tip: Arc<Step>,
}

impl State {
    /// Creates an in-memory state that contains `entries`.
    pub fn new(entries: Entries) -> Self {
        let mut loading = Loading::default();
        entries.accounts.into_iter().for_each(|(address, account)| loading.account(address, account));
        entries.records.into_iter().for_each(|(key, record)| loading.record(key, Some(record)));
        entries.code.into_iter().for_each(|(hash, code)| loading.code(hash, code));
        loading.finish(entries.system)
    }

    /// Opens the state of the checkpoint `version`, with an in-memory cache in front of it.
    pub(crate) fn from_checkpoint(version: Arc<Version>) -> Result<Self, StoreError> {
        let Some(Item::System(system)) = version.item(&Name::System)? else {
            return Err(StoreError::Damaged("the accounts lack the system record"));
        };
        let mut loading = Loading::default();
        let is_complete = version.leaf_count() <= LOADED_AT_ONCE.min(version.shares().maps as u64 / 256);
        for entry in version.items().take_while(|_| is_complete) {
            loading.item(entry?.1);
        }
        let tip = Step::first(system);
        let maps = loading.0.into_cache_of(Checkpoint { version, step: Arc::clone(&tip) }, is_complete);
        Ok(Self { maps: Arc::new(maps), tip })
    }

    /// Returns a handle through which other threads can fill the state's cache.
    pub(crate) fn cache(&self) -> StateCache {
        StateCache(Arc::clone(&self.maps))
    }

    /// Makes cache misses read from `version`, a newer on-disk checkpoint of the state in `written`. If the cache
    /// is full, also evicts the excess from the entries that can be reloaded from there. `since` returns the diffs
    /// of the later blocks, whose entries must stay in memory.
    pub(crate) fn switch_to_checkpoint(
        &self,
        version: Arc<Version>,
        written: &View,
        since: impl FnOnce() -> Vec<Arc<Diff>>,
    ) {
        self.maps.switch_to_checkpoint(Checkpoint { version, step: Arc::clone(&written.step) });
        if self.maps.is_full() {
            self.maps.evict(&since(), self.maps.size_after_eviction());
        }
    }

    /// Returns an immutable view of the current state, which is unaffected by later changes.
    pub fn view(&self) -> View {
        View { maps: self.maps.clone(), step: self.tip.clone(), earlier: None }
    }

    /// Applies a block's diff.
    pub fn apply(&mut self, diff: Arc<Diff>) {
        self.append_to_journal(diff.clone(), false);
        self.maps.set_accounts(&diff.accounts, |change| &change.after);
        for change in &diff.records {
            self.maps.set_record(&change.key, change.after);
        }
        diff.code.iter().for_each(|(hash, code)| self.maps.set_code(*hash, code.clone()));
    }

    /// Undoes the last applied diff.
    pub fn revert(&mut self, diff: Arc<Diff>) {
        self.append_to_journal(diff.clone(), true);
        self.maps.set_accounts(&diff.accounts, |change| &change.before);
        for change in &diff.records {
            self.maps.set_record(&change.key, change.before);
        }
        // Remove the code as well. If another block deploys the same code, it must appear in that block's
        // diff, or no checkpoint would store it.
        diff.code.iter().for_each(|(hash, _)| self.maps.remove_code(hash));
    }

    fn append_to_journal(&mut self, diff: Arc<Diff>, reversed: bool) {
        let (before, after) = if reversed { (diff.system.1, diff.system.0) } else { diff.system };
        assert_eq!(self.tip.system, before, "a diff is applied to the state that it was made from");
        let step = Arc::new(Step { diff: Some(diff), reversed, system: after, next: OnceLock::new() });
        self.tip.next.set(step.clone()).expect("only the owner links, and only at the tip");
        self.tip = step;
    }
}

/// A builder that loads entries into a new in-memory state. Setting a key again replaces its value.
#[derive(Debug)]
pub struct Loading(Maps);

impl Default for Loading {
    fn default() -> Self {
        Self(Maps::empty())
    }
}

impl Loading {
    /// Sets the account at `address`. An empty account removes the entry.
    pub fn account(&mut self, address: Address, account: Account) {
        self.0.set_account(address, account);
    }

    /// Sets a storage slot or a mining reward that is not yet spendable. Removes the entry if `record` is
    /// `None`.
    pub fn record(&mut self, key: RecordKey, record: Option<Record>) {
        self.0.set_record(&key, record);
    }

    /// Adds contract code under its hash.
    pub fn code(&mut self, hash: B256, code: Bytes) {
        self.0.set_code(hash, code);
    }

    /// Adds an account, storage slot or mining reward to the state being loaded. An `Item::System` (base fee
    /// and supply totals) is ignored, because `finish` receives that value separately.
    pub(crate) fn item(&mut self, item: Item) {
        match item {
            Item::Account(address, account) => self.account(address, account),
            Item::Record(key, record) => self.record(key, Some(record)),
            Item::System(_) => {}
        }
    }

    /// Returns the loaded state, with `system` as its base fee and coin supply totals.
    pub fn finish(self, system: System) -> State {
        State { maps: Arc::new(self.0), tip: Step::first(system) }
    }
}
