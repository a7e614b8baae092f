//! The state: accounts, storage, code, immature rewards, and the totals that must balance.
//!
//! **One copy and a journal.** Memory holds the state at the tip once, in sharded maps. With an index they are a
//! bounded cache in front of the accounts in sled (`stored`). Each block's [`Diff`]
//! stores the values before and after its changes. A [`View`] is a place in the journal of these diffs. It
//! reads the map, then corrects the value with the first later change of the same key. A read at the tip is
//! one look-up; a read d blocks below it also searches d diffs.
//!
//! This design undoes changes downwards from the tip, instead of merging layers upwards into a base. Merging
//! would have to copy what readers hold, or make them wait. Here an old diff is dropped with the last reader
//! that needs it. A reorganisation only adds entries to the journal, so a view of a branch that was left
//! stays valid.
//!
//! **What the state root covers.** Every account, storage slot and immature reward and the [`System`] record
//! are leaves of the state tree. Their keys are tagged and hashed ([`leaves`]). Code is covered through its
//! account.

mod account;
mod diff;
mod frozen;
pub(crate) mod item;
pub mod leaves;
mod maps;
mod memory;
pub(crate) mod stored;
#[cfg(test)]
mod tests;
mod view;

pub use account::{Account, Reward, System};
pub use diff::{AccountChange, Diff, DiffBuilder, Record, RecordChange, RecordKey};
pub use frozen::Frozen;
pub use memory::{Loading, State};
use synod_types::{Address, B256, Bytes, Height, U256};
pub(crate) use view::HistoricalValues;
pub use view::{Entries, View};

/// Reads the state at one block.
pub trait StateRead {
    /// The account. An absent one is the empty account.
    fn account(&self, address: &Address) -> Account;
    /// The accounts of these sorted addresses. This is faster than single look-ups, because their waits for
    /// memory overlap.
    fn accounts(&self, sorted: &[Address]) -> Vec<Account> {
        sorted.iter().map(|address| self.account(address)).collect()
    }
    /// A storage slot. An absent one is zero.
    fn slot(&self, address: &Address, slot: &B256) -> U256;
    /// The code with this hash.
    fn code(&self, hash: &B256) -> Option<Bytes>;
    /// The reward of the block at `height`, while it is immature.
    fn reward(&self, height: Height) -> Option<Reward>;
    /// The totals and the fee meter.
    fn system(&self) -> System;
}
