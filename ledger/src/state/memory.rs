//! Holds the current state in memory, together with the journal of diffs that lets views read older states.
//!
//! One writer changes the state while any number of views read it. The writer appends a change to the journal
//! *before* it updates the maps, and a view reads the maps *before* the journal. A view that has read a
//! changed value therefore always finds the old value in the journal.

use std::sync::{Arc, OnceLock};

use synod_types::{Address, B256, Bytes};

use super::item::{Item, Name};
use super::maps::{Maps, StateCache};
use super::stored::Version;
use super::view::View;
use super::{Account, Diff, Entries, Record, RecordKey, System};
use crate::store::StoreError;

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

/// The maximum number of state entries for which startup loads the whole state into memory. Loading that many
/// takes about 200 ms.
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

    /// Opens the state of the checkpoint `version`, with an in-memory cache of `room_bytes`.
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

    /// Returns a handle through which other threads can fill the state's cache.
    pub(crate) fn cache(&self) -> StateCache {
        StateCache(Arc::clone(&self.maps))
    }

    /// Makes cache misses read from `version`, a newer on-disk checkpoint of the state. If the cache is full,
    /// also evicts every entry that can be reloaded from there. `since` returns the diffs of the later
    /// blocks, whose entries must stay in memory.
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

    /// Returns an immutable view of the current state, which is unaffected by later changes.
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
        // Remove the code as well. If another block deploys the same code, it must appear in that block's
        // diff, or no checkpoint would store it.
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
        let tip = Step { diff: None, reversed: false, system, next: OnceLock::new() };
        State { maps: Arc::new(self.0), tip: Arc::new(tip) }
    }
}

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
